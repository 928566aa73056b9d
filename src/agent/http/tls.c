/* Credentials for HTTPS; see tls.h. */
#include "agent/http/tls.h"

#include "agent/config/json.h"
#include "agent/http/library.h"
#include "base/check.h"
#include "driver/disk/library.h"

#include <dirent.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#define ENUMERATOR(name, value) GNUTLS_##name = (value),
enum { BR_GNUTLS_CONSTANTS(ENUMERATOR) };

struct datum {
    const uint8_t *data;
    unsigned size;
};

struct typed_datum {
    int type;
    const char *data;
    unsigned size;
};

static struct gnutls {
    int (*certificate_allocate_credentials)(void **);
    void (*certificate_free_credentials)(void *);
    int (*certificate_set_x509_key_mem)(void *, const struct datum *, const struct datum *, int);
    int (*certificate_set_x509_trust_mem)(void *, const struct datum *, int);
    void (*certificate_server_set_request)(void *, int);
    int (*credentials_set)(void *, int, void *);
    void (*session_set_verify_cert2)(void *, const struct typed_datum *, unsigned, unsigned);
    ssize_t (*record_send)(void *, const void *, size_t);
    int (*x509_crt_list_import2)(void ***, unsigned *, const struct datum *, int, unsigned);
    time_t (*x509_crt_get_activation_time)(void *);
    time_t (*x509_crt_get_expiration_time)(void *);
    void (*x509_crt_deinit)(void *);
    void (**free)(void *); /* a variable of the library */
    const char *(*strerror)(int);
} gnutls;

/* clang-format off */
#define FUNCTION(name) {"gnutls_" #name, offsetof(struct gnutls, name)}
/* clang-format on */

struct br_tls {
    size_t references;
    void *credentials;
    struct br_blob authorities; /* the text of their file; empty if clients need no certificate */
    time_t valid_from, valid_until;
};

/* Finds the GnuTLS that libmicrohttpd uses. */
static int load_gnutls(char why[BR_WHY_MAX])
{
    const struct br_library_function functions[] = {
        FUNCTION(certificate_allocate_credentials),
        FUNCTION(certificate_free_credentials),
        FUNCTION(certificate_set_x509_key_mem),
        FUNCTION(certificate_set_x509_trust_mem),
        FUNCTION(certificate_server_set_request),
        FUNCTION(credentials_set),
        FUNCTION(session_set_verify_cert2),
        FUNCTION(record_send),
        FUNCTION(x509_crt_list_import2),
        FUNCTION(x509_crt_get_activation_time),
        FUNCTION(x509_crt_get_expiration_time),
        FUNCTION(x509_crt_deinit),
        FUNCTION(free),
        FUNCTION(strerror), /* last: it marks a complete table */
        {0},
    };
    if (gnutls.strerror != NULL)
        return 0;
    int error = br_mhd_load(why);
    if (error == 0 && !br_library_resolve(br_mhd.library, functions, &gnutls))
        return br_why(
            why, BRUIT_ENOSYS,
            "-https-addr needs a libmicrohttpd that was built with GnuTLS (%s): install your distribution's",
            dlerror());
    return error;
}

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
        return br_why(why, BRUIT_EINVAL, "%s %.300s is no PEM file with a line that ends in '%s'", flag, path,
                      block);
    if (strstr(block, "KEY") != NULL &&
        (strstr(text, "BEGIN ENCRYPTED") != NULL || strstr(text, "4,ENCRYPTED") != NULL))
        return br_why(why, BRUIT_EINVAL, "%s %.300s has a passphrase: remove it with `openssl pkey`", flag,
                      path);
    return 0;
}

static struct datum datum_of(const struct br_json_file *file)
{
    return (struct datum){file->text.data, (unsigned)file->text.size};
}

/* Reads the dates of the first certificate. Returns 0 or an error of GnuTLS. */
static int read_dates(struct br_tls *tls, const struct datum *chain)
{
    void **certificates = NULL;
    unsigned count = 0;
    int result = gnutls.x509_crt_list_import2(&certificates, &count, chain, GNUTLS_X509_FMT_PEM, 0);
    if (result < 0)
        return result;
    for (unsigned i = count; i-- > 0;) {
        tls->valid_from = gnutls.x509_crt_get_activation_time(certificates[i]);
        tls->valid_until = gnutls.x509_crt_get_expiration_time(certificates[i]);
        gnutls.x509_crt_deinit(certificates[i]);
    }
    (*gnutls.free)((void *)certificates);
    return 0;
}

static int load_certificate(struct br_tls *tls, const struct br_options *options, char why[BR_WHY_MAX])
{
    struct br_json_file chain = {.root = NULL}, key = {.root = NULL};
    int error = read_pem(&chain, "-https-cert-file", options->https_cert_file, "BEGIN CERTIFICATE-----", why);
    if (error == 0)
        error = read_pem(&key, "-https-key-file", options->https_key_file, "PRIVATE KEY-----", why);
    struct datum chain_text = datum_of(&chain), key_text = datum_of(&key);
    int result = error != 0 ? 0 : read_dates(tls, &chain_text);
    if (result < 0)
        error = br_why(why, BRUIT_EINVAL, "-https-cert-file %.300s is damaged: %s", options->https_cert_file,
                       gnutls.strerror(result));
    if (error == 0)
        result = gnutls.certificate_set_x509_key_mem(tls->credentials, &chain_text, &key_text,
                                                     GNUTLS_X509_FMT_PEM);
    if (error == 0 && result < 0)
        error = br_why(why, BRUIT_EINVAL,
                       "-https-key-file %.300s is not the key of the first certificate in %.300s: %s",
                       options->https_key_file, options->https_cert_file, gnutls.strerror(result));
    br_json_file_release(&chain);
    br_json_file_release(&key);
    return error;
}

static int load_authorities(struct br_tls *tls, const char *path, char why[BR_WHY_MAX])
{
    struct br_json_file file = {.root = NULL};
    int error = read_pem(&file, "-https-client-ca-file", path, "BEGIN CERTIFICATE-----", why);
    struct datum text = datum_of(&file);
    int count =
        error != 0 ? 0 : gnutls.certificate_set_x509_trust_mem(tls->credentials, &text, GNUTLS_X509_FMT_PEM);
    if (error == 0 && count <= 0)
        error = br_why(why, BRUIT_EINVAL, "-https-client-ca-file %.300s is damaged: %s", path,
                       count < 0 ? gnutls.strerror(count) : "it has no valid certificate");
    if (error == 0)
        br_blob_add(&tls->authorities, br_blob_bytes(&file.text));
    br_json_file_release(&file);
    return tls->authorities.failed ? br_why(why, BRUIT_ENOMEM, "out of memory") : error;
}

/* Loads a file of authorities, or each file of a directory. */
static int load_all_authorities(struct br_tls *tls, const char *path, char why[BR_WHY_MAX])
{
    struct dirent **entries;
    int error = 0, count = scandir(path, &entries, NULL, alphasort);
    if (count < 0)
        return load_authorities(tls, path, why);
    for (int i = 0; i < count; i++) {
        struct br_blob file = BR_BLOB_EMPTY;
        struct stat status;
        br_blob_printf(&file, "%s/%s", path, entries[i]->d_name);
        if (error == 0 && stat(br_blob_string(&file), &status) == 0 && S_ISREG(status.st_mode))
            error = load_authorities(tls, br_blob_string(&file), why);
        br_blob_release(&file);
        free(entries[i]);
    }
    free(entries);
    if (error == 0 && !br_tls_verifies_clients(tls))
        return br_why(why, BRUIT_EINVAL, "-https-client-ca-file %.300s is a directory without a file", path);
    return error;
}

int br_tls_load(struct br_tls **out, const struct br_options *options, char why[BR_WHY_MAX])
{
    int error = load_gnutls(why);
    if (error != 0)
        return error;
    struct br_tls *tls = calloc(1, sizeof *tls);
    if (tls == NULL || gnutls.certificate_allocate_credentials(&tls->credentials) < 0) {
        free(tls);
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    }
    tls->references = 1;
    error = load_certificate(tls, options, why);
    /* An empty path is an error too: an unset variable in a script must not open the server. */
    if (error == 0 && options->https_client_ca_file != NULL)
        error = load_all_authorities(tls, options->https_client_ca_file, why);
    if (error != 0) {
        br_tls_release(tls);
        return error;
    }
    *out = tls;
    return 0;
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
                  is_early ? "check this host's clock" : "renew it, and reload");
}

struct br_tls *br_tls_attach(struct br_tls *tls, void *session)
{
    /* As in Go, a certificate that names its purposes must name that of a client (RFC 5280, section 4.2.1.12). */
    static const struct typed_datum purpose = {GNUTLS_DT_KEY_PURPOSE_OID, "1.3.6.1.5.5.7.3.2", 0};
    BR_ASSERT(tls->references > 0);
    if (gnutls.credentials_set(session, GNUTLS_CRD_CERTIFICATE, tls->credentials) < 0)
        return NULL;
    if (br_tls_verifies_clients(tls)) {
        gnutls.certificate_server_set_request(session, GNUTLS_CERT_REQUIRE);
        gnutls.session_set_verify_cert2(session, &purpose, 1, 0);
    }
    tls->references++;
    return tls;
}

void br_tls_release(struct br_tls *tls)
{
    if (tls == NULL || --tls->references > 0)
        return;
    gnutls.certificate_free_credentials(tls->credentials);
    br_blob_release(&tls->authorities);
    free(tls);
}

bool br_tls_verifies_clients(const struct br_tls *tls)
{
    return tls->authorities.size > 0;
}

bool br_tls_has_same_clients(const struct br_tls *a, const struct br_tls *b)
{
    return a == b || br_bytes_equal(br_blob_bytes(&a->authorities), br_blob_bytes(&b->authorities));
}

void br_tls_send(void *session, struct bruit_bytes text)
{
    (void)gnutls.record_send(session, text.data, text.size); /* the client may have gone */
}
