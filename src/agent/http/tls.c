/* Credentials for HTTPS; see tls.h. */
#include "agent/http/tls.h"

#include "agent/disk/file.h"
#include "agent/http/crls.h"
#include "agent/http/gnutls.h"
#include "agent/syntax/json.h"
#include "base/check.h"
#include "base/siphash.h"

#include <dirent.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

/* Folders within ca_path. Links to folders are not followed, so this only bounds the stack. */
#define FOLDER_DEPTH_MAX 16

/* A handshake takes two round trips. */
#define TRIAL_STEPS_MAX 8

struct br_tls {
    size_t references;
    void *credentials;
    struct br_blob authorities; /* the text of their files, with the CRLs */
    bool verifies_clients, has_damaged_crl;
    time_t valid_from, valid_until;
    struct br_expiry expiry;

    char *certificate_path, *key_path, *authorities_path; /* owned; the last may be NULL */
    int depth_max;                                        /* of folders within `authorities_path` */
    uint64_t digest;
};

/* Reads a file of PEM blocks. The reader of JSON files is bounded, and wipes the text afterwards. */
static int read_pem(struct br_json_file *file, const char *flag, const char *path, const char *block,
                    char why[BR_WHY_MAX])
{
    if (path == NULL || path[0] == 0)
        return br_why(why, BRUIT_EINVAL, "-https-addr needs %s", flag);
    int error = br_json_file_read(file, path, why);
    if (error != 0)
        return br_why(why, error, "%s: %s", flag, why);
    const char *text = br_blob_string(&file->text);
    if (strstr(text, block) == NULL)
        return br_why(why, BRUIT_EINVAL, "%s %.300s is no PEM file with a line that ends in '%s'", flag, path, block);
    if (strstr(block, "KEY") != NULL &&
        (strstr(text, "BEGIN ENCRYPTED") != NULL || strstr(text, "4,ENCRYPTED") != NULL))
        return br_why(why, BRUIT_EINVAL, "%s %.300s has a passphrase: remove it with `openssl pkey`", flag, path);
    return 0;
}

static struct br_gnutls_datum datum_of(const struct br_json_file *file)
{
    return (struct br_gnutls_datum){file->text.data, (unsigned)file->text.size};
}

/* Reads the dates of the first certificate, and adds those of all to the expiry. Returns 0 or an error of GnuTLS. */
static int read_dates(struct br_tls *tls, const struct br_gnutls_datum *chain)
{
    void **certificates = NULL;
    unsigned count = 0;
    int result = br_gnutls.x509_crt_list_import2(&certificates, &count, chain, BR_GNUTLS_X509_FMT_PEM, 0);
    if (result < 0)
        return result;
    for (unsigned i = count; i-- > 0;) {
        tls->valid_from = br_gnutls.x509_crt_get_activation_time(certificates[i]);
        tls->valid_until = br_gnutls.x509_crt_get_expiration_time(certificates[i]);
        if (tls->valid_until != (time_t)-1)
            br_expiry_add(&tls->expiry, tls->valid_from, tls->valid_until);
        br_gnutls.x509_crt_deinit(certificates[i]);
    }
    (*br_gnutls.free)((void *)certificates);
    return 0;
}

/* A file of authorities may keep old ones beside their successors, so only the last to expire locks all clients out. */
static void add_dates_of_authorities(struct br_tls *tls)
{
    const struct br_gnutls_datum text = {tls->authorities.data, (unsigned)tls->authorities.size};
    void **certificates = NULL;
    unsigned count = 0;
    time_t last_from = 0, last_until = 0;
    if (br_gnutls.x509_crt_list_import2(&certificates, &count, &text, BR_GNUTLS_X509_FMT_PEM, 0) < 0)
        return; /* GnuTLS trusts those that it can read, and we know no dates */
    for (unsigned i = 0; i < count; i++) {
        time_t until = br_gnutls.x509_crt_get_expiration_time(certificates[i]);
        if (until > last_until) {
            last_from = br_gnutls.x509_crt_get_activation_time(certificates[i]);
            last_until = until;
        }
        br_gnutls.x509_crt_deinit(certificates[i]);
    }
    (*br_gnutls.free)((void *)certificates);
    if (last_until > 0)
        br_expiry_add(&tls->expiry, last_from, last_until);
}

static int load_certificate(struct br_tls *tls, char why[BR_WHY_MAX])
{
    struct br_json_file chain = {.root = NULL}, key = {.root = NULL};
    int error = read_pem(&chain, "-https-cert-file", tls->certificate_path, "BEGIN CERTIFICATE-----", why);
    if (error == 0)
        error = read_pem(&key, "-https-key-file", tls->key_path, "PRIVATE KEY-----", why);
    struct br_gnutls_datum chain_text = datum_of(&chain), key_text = datum_of(&key);
    int result = error != 0 ? 0 : read_dates(tls, &chain_text);
    if (result < 0)
        error = br_why(why, BRUIT_EINVAL, "-https-cert-file %.300s is damaged: %s", tls->certificate_path,
                       br_gnutls.strerror(result));
    if (error == 0)
        result =
            br_gnutls.certificate_set_x509_key_mem(tls->credentials, &chain_text, &key_text, BR_GNUTLS_X509_FMT_PEM);
    if (error == 0 && result < 0)
        error =
            br_why(why, BRUIT_EINVAL, "-https-key-file %.300s is not the key of the first certificate in %.300s: %s",
                   tls->key_path, tls->certificate_path, br_gnutls.strerror(result));
    br_json_file_release(&chain);
    br_json_file_release(&key);
    return error;
}

static bool has_only_crls(struct br_json_file *file)
{
    const char *text = br_blob_string(&file->text);
    return strstr(text, BR_CRL_LABEL) != NULL && strstr(text, "BEGIN CERTIFICATE") == NULL;
}

static int load_authorities(struct br_tls *tls, const char *path, char why[BR_WHY_MAX])
{
    struct br_json_file file = {.root = NULL};
    int error = read_pem(&file, "-https-client-ca-file", path, "BEGIN CERTIFICATE-----", why);
    struct br_gnutls_datum text = datum_of(&file);
    int count =
        error != 0 ? 0 : br_gnutls.certificate_set_x509_trust_mem(tls->credentials, &text, BR_GNUTLS_X509_FMT_PEM);
    if (error == 0 && count <= 0)
        error = br_why(why, BRUIT_EINVAL, "-https-client-ca-file %.300s is damaged: %s", path,
                       count < 0 ? br_gnutls.strerror(count) : "it has no valid certificate");
    tls->verifies_clients |= error == 0;
    if (error == BRUIT_EINVAL && has_only_crls(&file))
        error = 0; /* another file of the folder may have their authority */
    if (error == 0)
        br_blob_add(&tls->authorities, br_blob_bytes(&file.text));
    br_json_file_release(&file);
    return tls->authorities.failed ? br_why(why, BRUIT_ENOMEM, "out of memory") : error;
}

/*
 * Loads each file of a folder, and of the folders within it down to `depth_max`. In those, a file without a
 * certificate or CRL is skipped, since its authority is then only not trusted.
 */
static int load_folder(struct br_tls *tls, struct br_config_files *files, const char *path, int depth, int depth_max,
                       char why[BR_WHY_MAX])
{
    struct dirent **entries;
    br_config_note_input(files, path);
    int error = 0, count = scandir(path, &entries, NULL, alphasort);
    if (count < 0)
        return depth == 0 ? load_authorities(tls, path, why) : 0;
    for (int i = 0; i < count; i++) {
        struct br_blob joined = BR_BLOB_EMPTY;
        struct stat status;
        br_blob_printf(&joined, "%s/%s", path, entries[i]->d_name);
        const char *child = br_blob_string(&joined);
        bool may_descend = depth < depth_max && !br_word_is_one_of(entries[i]->d_name, ".|..");
        bool exists = stat(child, &status) == 0;
        if (!exists || S_ISREG(status.st_mode)) /* a link may get its target later */
            br_config_note_input(files, child);
        if (error == 0 && (exists ? S_ISREG(status.st_mode) : !br_file_is_absent(child))) {
            error = load_authorities(tls, child, why);
            error = depth > 0 && error != BRUIT_ENOMEM ? 0 : error;
        } else if (error == 0 && may_descend && lstat(child, &status) == 0 && S_ISDIR(status.st_mode)) {
            error = load_folder(tls, files, child, depth + 1, depth_max, why);
        }
        br_blob_release(&joined);
        free(entries[i]);
    }
    free(entries);
    return error;
}

static int load_all_authorities(struct br_tls *tls, struct br_config_files *files, char why[BR_WHY_MAX])
{
    const char *path = tls->authorities_path;
    int error = load_folder(tls, files, path, 0, tls->depth_max, why);
    if (error != 0)
        return error;
    if (!tls->verifies_clients)
        return br_why(why, BRUIT_EINVAL, "-https-client-ca-file %.300s %s", path,
                      tls->authorities.size > 0 ? "has only CRLs: add the certificate of their authority"
                                                : "is a directory without a file");
    add_dates_of_authorities(tls);
    error = br_crls_apply(tls->credentials, br_blob_bytes(&tls->authorities));
    tls->has_damaged_crl = error == BRUIT_EFORMAT;
    return error == BRUIT_ENOMEM ? br_why(why, error, "out of memory") : 0;
}

/* Adds the text of a file, or of all files that load_folder() reads in a folder. What cannot be read adds nothing. */
static void digest_path(uint64_t *digest, const char *path, int depth_left)
{
    struct dirent **entries;
    struct br_json_file file = {.root = NULL};
    struct stat status;
    int count = depth_left < 0 ? -1 : scandir(path, &entries, NULL, alphasort);
    for (int i = 0; i < count; i++) {
        struct br_blob joined = BR_BLOB_EMPTY;
        br_blob_printf(&joined, "%s/%s", path, entries[i]->d_name);
        const char *child = br_blob_string(&joined);
        if (!br_word_is_one_of(entries[i]->d_name, ".|..") && lstat(child, &status) == 0)
            digest_path(digest, child, S_ISDIR(status.st_mode) ? depth_left - 1 : -1);
        br_blob_release(&joined);
        free(entries[i]);
    }
    if (count >= 0)
        free(entries);
    /* A pipe would block, and could not be read again. */
    if (stat(path, &status) == 0 && S_ISREG(status.st_mode) &&
        br_json_file_read(&file, path, (char[BR_WHY_MAX]){0}) == 0)
        *digest = br_siphash13_salted(*digest, br_blob_bytes(&file.text));
    br_json_file_release(&file);
}

uint64_t br_tls_digest_now(const struct br_tls *tls)
{
    uint64_t digest = 0;
    digest_path(&digest, tls->certificate_path, -1);
    digest_path(&digest, tls->key_path, -1);
    if (tls->authorities_path != NULL)
        digest_path(&digest, tls->authorities_path, tls->depth_max);
    return digest;
}

uint64_t br_tls_digest(const struct br_tls *tls)
{
    return tls->digest;
}

/* Returns NULL without memory. */
static struct br_tls *new_tls(const char *certificate, const char *key, const char *authorities, int depth_max)
{
    struct br_tls *tls = calloc(1, sizeof *tls);
    if (tls == NULL || br_gnutls.certificate_allocate_credentials(&tls->credentials) < 0) {
        free(tls);
        return NULL;
    }
    tls->references = 1;
    tls->expiry = BR_EXPIRY_NONE;
    tls->depth_max = depth_max;
    tls->certificate_path = strdup(certificate != NULL ? certificate : "");
    tls->key_path = strdup(key != NULL ? key : "");
    tls->authorities_path = authorities != NULL ? strdup(authorities) : NULL;
    if (tls->certificate_path != NULL && tls->key_path != NULL &&
        (authorities == NULL || tls->authorities_path != NULL))
        return tls;
    br_tls_release(tls);
    return NULL;
}

/* Takes over `tls`. The digest comes first, so a file that changes meanwhile is read again at the next look. */
static int load_files(struct br_tls **out, struct br_tls *tls, struct br_config_files *files, char why[BR_WHY_MAX])
{
    if (tls == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    tls->digest = br_tls_digest_now(tls);
    int error = load_certificate(tls, why);
    /* An empty path is an error too: an unset variable in a script must not open the server. */
    if (error == 0 && tls->authorities_path != NULL)
        error = load_all_authorities(tls, files, why);
    if (error != 0) {
        br_tls_release(tls);
        return error;
    }
    *out = tls;
    return 0;
}

int br_tls_load(struct br_tls **out, const struct br_options *options, struct br_config_files *files,
                char why[BR_WHY_MAX])
{
    if (options->https_cert_file != NULL)
        br_config_note_input(files, options->https_cert_file);
    if (options->https_key_file != NULL)
        br_config_note_input(files, options->https_key_file);
    int error = br_gnutls_load(why);
    if (error != 0)
        return error;
    /* Consul's ca_path includes its subfolders. That of -https-client-ca-file does not: they may hold retired ones. */
    int depth_max = options->consul != NULL ? FOLDER_DEPTH_MAX : 0;
    return load_files(
        out, new_tls(options->https_cert_file, options->https_key_file, options->https_client_ca_file, depth_max),
        files, why);
}

int br_tls_load_again(struct br_tls **out, const struct br_tls *old, char why[BR_WHY_MAX])
{
    struct br_config_files unused = {0};
    struct br_tls *tls = new_tls(old->certificate_path, old->key_path, old->authorities_path, old->depth_max);
    int error = load_files(out, tls, &unused, why);
    br_config_release(&unused);
    return error;
}

const struct br_expiry *br_tls_expiry(const struct br_tls *tls)
{
    return &tls->expiry;
}

time_t br_tls_valid_from(const struct br_tls *tls)
{
    return tls->valid_from;
}

int br_tls_check_dates(const struct br_tls *tls, char why[BR_WHY_MAX])
{
    char date[32] = "";
    struct tm parts;
    time_t now = time(NULL);
    bool is_early = now < tls->valid_from, is_late = tls->valid_until != (time_t)-1 && now > tls->valid_until;
    if (!is_early && !is_late)
        return 0;
    if (gmtime_r(is_early ? &tls->valid_from : &tls->valid_until, &parts) != NULL)
        (void)strftime(date, sizeof date, "%Y-%m-%d %H:%M:%S UTC", &parts);
    return br_why(why, BRUIT_EINVAL, "the certificate of -https-cert-file %s %s: %s",
                  is_early ? "is not valid before" : "expired at", date,
                  is_early ? "check this host's clock" : "renew it");
}

int br_tls_check_crls(const struct br_tls *tls, char why[BR_WHY_MAX])
{
    if (!tls->has_damaged_crl)
        return 0;
    return br_why(why, BRUIT_EINVAL,
                  "a CRL in -https-client-ca-file is damaged, so HTTPS admits no client of its CA, and none at all if "
                  "it names no CA of that file: replace the CRL, or remove it");
}

/* Returns 0 or an error of GnuTLS. */
static int open_trial_session(void **session, unsigned role, const struct br_tls *tls, int fd)
{
    /* %COMPAT makes our client ignore the certificate's key usage, as Go and OpenSSL do. */
    const char *priorities = role == BR_GNUTLS_CLIENT ? "NORMAL:%COMPAT" : BR_TLS_PRIORITIES;
    int result = br_gnutls.init(session, role | BR_GNUTLS_NONBLOCK);
    if (result >= 0)
        result = br_gnutls.priority_set_direct(*session, priorities, NULL);
    if (result >= 0)
        result = br_gnutls.credentials_set(*session, BR_GNUTLS_CRD_CERTIFICATE, tls->credentials);
    if (result >= 0)
        br_gnutls.transport_set_int2(*session, fd, fd);
    return result;
}

/* Lets a client and a server take turns. Returns 0, or the first error of GnuTLS. */
static int run_trial_handshake(void *const sessions[2])
{
    int results[2] = {BR_GNUTLS_E_AGAIN, BR_GNUTLS_E_AGAIN};
    for (int step = 0; step < 2 * TRIAL_STEPS_MAX; step++) {
        int *result = &results[step % 2];
        if (*result == BR_GNUTLS_E_AGAIN)
            *result = br_gnutls.handshake(sessions[step % 2]);
        if (*result < 0 && *result != BR_GNUTLS_E_AGAIN)
            return *result;
    }
    return results[1];
}

int br_tls_try_handshake(const struct br_tls *tls, char why[BR_WHY_MAX])
{
    void *sessions[2] = {NULL, NULL};
    int ends[2];
    if (uv_socketpair(SOCK_STREAM, 0, ends, UV_NONBLOCK_PIPE, UV_NONBLOCK_PIPE) != 0)
        return 0; /* a lack of descriptors says nothing about the certificate */
    int result = open_trial_session(&sessions[0], BR_GNUTLS_CLIENT, tls, ends[0]);
    if (result >= 0)
        result = open_trial_session(&sessions[1], BR_GNUTLS_SERVER, tls, ends[1]);
    if (result >= 0)
        result = run_trial_handshake(sessions);
    for (size_t i = 0; i < 2; i++) {
        if (sessions[i] != NULL)
            br_gnutls.deinit(sessions[i]);
        (void)close(ends[i]);
    }
    if (result >= 0)
        return 0;
    return br_why(why, BRUIT_EINVAL,
                  "no handshake succeeds with the certificate of -https-cert-file (%s): issue one with an RSA key "
                  "of 2,048 bits or more, or with a key on the curve P-256",
                  br_gnutls.strerror(result));
}

struct br_tls *br_tls_attach(struct br_tls *tls, void *session)
{
    /* As in Go, a certificate that names its purposes must name that of a client (RFC 5280, section 4.2.1.12). */
    static const struct br_gnutls_typed_datum purpose = {BR_GNUTLS_DT_KEY_PURPOSE_OID, "1.3.6.1.5.5.7.3.2", 0};
    BR_ASSERT(tls->references > 0);
    if (br_gnutls.credentials_set(session, BR_GNUTLS_CRD_CERTIFICATE, tls->credentials) < 0)
        return NULL;
    if (br_tls_verifies_clients(tls)) {
        br_gnutls.certificate_server_set_request(session, BR_GNUTLS_CERT_REQUIRE);
        br_gnutls.session_set_verify_cert2(session, &purpose, 1, 0);
    }
    return br_tls_hold(tls);
}

struct br_tls *br_tls_hold(struct br_tls *tls)
{
    tls->references++;
    return tls;
}

void br_tls_release(struct br_tls *tls)
{
    if (tls == NULL || --tls->references > 0)
        return;
    br_gnutls.certificate_free_credentials(tls->credentials);
    br_blob_release(&tls->authorities);
    free(tls->certificate_path);
    free(tls->key_path);
    free(tls->authorities_path);
    free(tls);
}

bool br_tls_verifies_clients(const struct br_tls *tls)
{
    return tls->verifies_clients;
}

bool br_tls_has_same_clients(const struct br_tls *a, const struct br_tls *b)
{
    return a == b || br_bytes_equal(br_blob_bytes(&a->authorities), br_blob_bytes(&b->authorities));
}

void br_tls_send(void *session, struct bruit_bytes text)
{
    (void)br_gnutls.record_send(session, text.data, text.size); /* the client may have gone */
}
