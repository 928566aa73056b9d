/* Keys and certificates from libcrypto; see issue.h. */
#include "agent/invitation/issue.h"

#include "agent/common/text.h"
#include "base/bytes.h"
#include "base/loader/library.h"
#include "cipher/types.h"
#include "text/file.h"
#include "text/libc.h"
#include "text/spelling.h"

#include <bruit/cipher.h>

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

/* Declared here, so the build needs no OpenSSL. */
#define CRYPTO_FUNCTIONS(X)                                                                                            \
    X(EVP_PKEY *, EVP_PKEY_Q_keygen, (OSSL_LIB_CTX *, const char *, const char *, ...))                                \
    X(void, EVP_PKEY_free, (EVP_PKEY *))                                                                               \
    X(X509 *, PEM_read_X509, (FILE *, X509 **, void *, void *))                                                        \
    X(EVP_PKEY *, PEM_read_PrivateKey, (FILE *, EVP_PKEY **, void *, void *))                                          \
    X(int, PEM_write_X509, (FILE *, const X509 *))                                                                     \
    X(int, PEM_write_PrivateKey, (FILE *, const EVP_PKEY *, const EVP_CIPHER *, const uint8_t *, int, void *, void *)) \
    X(int, ASN1_INTEGER_set_uint64, (ASN1_INTEGER *, uint64_t))                                                        \
    X(int, ASN1_TIME_diff, (int *, int *, const ASN1_TIME *, const ASN1_TIME *))                                       \
    X(void, ASN1_TIME_free, (ASN1_TIME *))                                                                             \
    X(X509 *, d2i_X509, (X509 **, const uint8_t **, long))                                                             \
    X(char *, X509_NAME_oneline, (const X509_NAME *, char *, int))                                                     \
    X(X509 *, X509_new, (void))                                                                                        \
    X(void, X509_free, (X509 *))                                                                                       \
    X(int, X509_check_ca, (X509 *))                                                                                    \
    X(int, X509_check_issued, (X509 *, X509 *))                                                                        \
    X(int, X509_check_private_key, (const X509 *, const EVP_PKEY *))                                                   \
    X(int, X509_set_version, (X509 *, long))                                                                           \
    X(int, X509_set_pubkey, (X509 *, EVP_PKEY *))                                                                      \
    X(int, X509_set_issuer_name, (X509 *, const X509_NAME *))                                                          \
    X(X509_NAME *, X509_get_subject_name, (const X509 *))                                                              \
    X(ASN1_INTEGER *, X509_get_serialNumber, (X509 *))                                                                 \
    X(ASN1_TIME *, X509_getm_notBefore, (const X509 *))                                                                \
    X(ASN1_TIME *, X509_getm_notAfter, (const X509 *))                                                                 \
    X(int, X509_set1_notBefore, (X509 *, const ASN1_TIME *))                                                           \
    X(int, X509_set1_notAfter, (X509 *, const ASN1_TIME *))                                                            \
    X(ASN1_TIME *, X509_time_adj_ex, (ASN1_TIME *, int, long, time_t *))                                               \
    X(int, X509_NAME_add_entry_by_txt, (X509_NAME *, const char *, int, const uint8_t *, int, int, int))               \
    X(void, X509V3_set_ctx, (X509V3_CTX *, X509 *, X509 *, X509_REQ *, X509_CRL *, int))                               \
    X(X509_EXTENSION *, X509V3_EXT_nconf, (CONF *, X509V3_CTX *, const char *, const char *))                          \
    X(int, X509_add_ext, (X509 *, X509_EXTENSION *, int))                                                              \
    X(void, X509_EXTENSION_free, (X509_EXTENSION *))                                                                   \
    X(int, EVP_PKEY_get_bn_param, (const EVP_PKEY *, const char *, BIGNUM **))                                         \
    X(int, EVP_PKEY_get_raw_private_key, (const EVP_PKEY *, uint8_t *, size_t *))                                      \
    X(int, BN_num_bits, (const BIGNUM *))                                                                              \
    X(int, BN_bn2binpad, (const BIGNUM *, uint8_t *, int))                                                             \
    X(void, BN_clear_free, (BIGNUM *))                                                                                 \
    X(const EVP_MD *, EVP_sha512, (void))                                                                              \
    X(uint8_t *, HMAC, (const EVP_MD *, const void *, int, const uint8_t *, size_t, uint8_t *, unsigned *))            \
    X(EVP_PKEY *, d2i_AutoPrivateKey, (EVP_PKEY **, const uint8_t **, long))                                           \
    X(X509_CRL *, X509_CRL_new, (void))                                                                                \
    X(void, X509_CRL_free, (X509_CRL *))                                                                               \
    X(int, X509_CRL_set_issuer_name, (X509_CRL *, const X509_NAME *))                                                  \
    X(int, X509_CRL_set1_lastUpdate, (X509_CRL *, const ASN1_TIME *))                                                  \
    X(int, X509_CRL_add0_revoked, (X509_CRL *, X509_REVOKED *))                                                        \
    X(int, X509_CRL_sign, (X509_CRL *, EVP_PKEY *, const EVP_MD *))                                                    \
    X(X509_REVOKED *, d2i_X509_REVOKED, (X509_REVOKED **, const uint8_t **, long))                                     \
    X(void, X509_REVOKED_free, (X509_REVOKED *))                                                                       \
    X(int, PEM_write_X509_CRL, (FILE *, const X509_CRL *))                                                             \
    X(int, X509_sign, (X509 *, EVP_PKEY *, const EVP_MD *))

/* Constants of OpenSSL's headers, which are part of its ABI. */
#define VERSION_3 2
#define TEXT_UTF8 0x1000

#define COMMON_NAME_MAX 64
#define DNS_NAME_MAX 253
#define SECRET_SIZE_MAX 2048 /* the private exponent of RSA with 16,384 bits */
#define P256_SIZE 32
/* All invitations of a group have this serial number, so one CRL ends them without any record of them. */
#define INVITATION_SERIAL 1
#define INTERMEDIATES_MAX 4
/* A host whose clock is behind must accept a certificate that was just made. */
#define BACKDATED_SECONDS 3600

static struct libcrypto {
#define MEMBER(result, name, parameters) result(*name) parameters; /* NOLINT(bugprone-macro-parentheses) */
    CRYPTO_FUNCTIONS(MEMBER)
#undef MEMBER
} crypto;

struct key_pair {
    X509 *certificate;
    EVP_PKEY *key;
    X509 *above[INTERMEDIATES_MAX]; /* the intermediates that follow the certificate in its file */
};

__attribute__((format(printf, 2, 3))) static bool refuse(struct br_issue *issue, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(issue->why, sizeof issue->why, BR_SPELLED(format), arguments); /* may be cut */
    va_end(arguments);
    return false;
}

static bool load_libcrypto(struct br_issue *issue)
{
    struct br_library library = BR_LIBRARY_OPEN(BR_OPENSSL_FILE("crypto"));
#define BIND(result, name, parameters) BR_LIBRARY_BIND(library, crypto.name, name)
    CRYPTO_FUNCTIONS(BIND)
#undef BIND
    return !library.failed || refuse(issue, "certificates need " BR_OPENSSL_MISSING("crypto"));
}

/* ---- names ---- */

bool br_issue_place(struct br_issue *issue, const char *format, ...)
{
    struct br_blob stem = BR_BLOB_EMPTY;
    struct stat about;
    BR_BLOB_FORMAT(&stem, format);
    /* A path that is cut here is too long for open() as well. */
    (void)snprintf(issue->file, PATH_MAX, "%s.pem", br_blob_string(&stem));
    (void)snprintf(issue->key_file, PATH_MAX, "%s-key.pem", br_blob_string(&stem));
    br_blob_release(&stem);
    const char *taken = lstat(issue->file, &about) == 0       ? issue->file
                        : lstat(issue->key_file, &about) == 0 ? issue->key_file
                                                              : NULL;
    return taken == NULL || refuse(issue, "%s already exists", taken);
}

/* OpenSSL takes all names as one text, in which a comma would begin another name. */
bool br_issue_add_name(struct br_issue *issue, const char *kind, const char *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    struct in6_addr address;
    const char *rest = name + (strncmp(name, "*.", 2) == 0 ? 2 : 0);
    if (strcmp(kind, "IP") == 0) {
        if (inet_pton(AF_INET, name, &address) != 1 && inet_pton(AF_INET6, name, &address) != 1)
            return refuse(issue, "\"%s\" is no IP address", name);
    } else if (rest[0] == 0 || rest[0] == '.' || rest[strspn(rest, allowed)] != 0 || strstr(rest, "..") != NULL ||
               rest[strlen(rest) - 1] == '.' || strlen(name) > DNS_NAME_MAX) {
        return refuse(issue,
                      "\"%.300s\" is no DNS name: use at most 253 letters, digits, - and _, with single dots "
                      "between them",
                      name);
    }
    bool is_constraint = issue->authority_file == NULL;
    bool is_critical = is_constraint || issue->role == BR_ISSUE_GROUP_HOST; /* RFC 5280 wants that without a subject */
    const char *start = issue->names.size > 0 ? "," : is_critical ? "critical," : "";
    br_blob_printf(&issue->names, "%s%s%s:%s", start, is_constraint ? "permitted;" : "", kind, name);
    return true;
}

bool br_issue_is_in_domain(const char *name, const char *domain)
{
    size_t size = strlen(name), tail = strlen(domain);
    return size > tail && name[size - tail - 1] == '.' && strcasecmp(name + size - tail, domain) == 0;
}

bool br_issue_add_plain_name(struct br_issue *issue, const char *domain)
{
    return br_issue_is_in_domain(issue->subject, domain) || br_issue_add_name(issue, "DNS", issue->subject);
}

bool br_issue_add_further_names(struct br_issue *issue, const char *domain, struct br_values dns_names,
                                struct br_values ips)
{
    for (size_t i = 0; i < dns_names.count; i++) {
        const char *name = dns_names.items[i];
        bool is_in_domain = br_issue_is_in_domain(name, domain);
        size_t size = strlen(issue->subject);
        if (is_in_domain && strlen(name) == size + 1 + strlen(domain) && strncasecmp(name, issue->subject, size) == 0)
            continue; /* it has that one anyway */
        if (is_in_domain)
            return refuse(issue,
                          "-dns=%.300s would admit a second member, whom a revocation of %.128s would miss: "
                          "choose a name outside %.300s",
                          name, issue->subject, domain);
        if (!br_issue_add_name(issue, "DNS", name))
            return false;
    }
    for (size_t i = 0; i < ips.count; i++)
        if (!br_issue_add_name(issue, "IP", ips.items[i]))
            return false;
    return true;
}

/* Puts the tag and the size of DER before `hex`, which has two digits for each byte. */
static void wrap_in_der(struct br_blob *hex, unsigned tag)
{
    struct br_blob outer = {.failed = hex->failed};
    size_t size = hex->size / 2;
    br_blob_printf(&outer, "%02x%s%0*zx%s", tag,
                   size > 0xff   ? "82"
                   : size > 0x7f ? "81"
                                 : "",
                   size > 0xff ? 4 : 2, size, br_blob_string(hex));
    br_blob_release(hex);
    *hex = outer;
}

/*
 * Name constraints (RFC 5280, 4.2.1.10) leave each kind of name free that they do not mention. Every subject is
 * excluded, because curl would take the common name "web1" for that host. OpenSSL's text form cannot say so, hence DER.
 * Go refuses such an extension if it is critical; OpenSSL and Go enforce the constraints either way.
 */
bool br_issue_confine(struct br_issue *issue, const char *domain)
{
    enum { SEQUENCE = 0x30, DNS_NAME = 0x82, PERMITTED = 0xa0 };
    struct br_blob hex = BR_BLOB_EMPTY;
    if (!br_issue_add_name(issue, "DNS", domain))
        return false;
    br_blob_printf(&hex, "%02x", '.');
    for (const char *c = domain; *c != 0; c++)
        br_blob_printf(&hex, "%02x", *c);
    wrap_in_der(&hex, DNS_NAME);
    wrap_in_der(&hex, SEQUENCE);
    br_blob_text(&hex, "30098607696e76616c6964"   /* URIs only of the host "invalid" */
                       "30098107696e76616c6964"); /* and mail addresses */
    wrap_in_der(&hex, PERMITTED);
    br_blob_printf(&hex,
                   "a136"           /* excluded: */
                   "3004a4023000"   /* every subject */
                   "300a8708%016d"  /* 0.0.0.0/0 */
                   "30228720%064d", /* ::/0 */
                   0, 0);
    wrap_in_der(&hex, SEQUENCE);
    issue->names.size = 0;
    br_blob_printf(&issue->names, "DER:%s", br_blob_string(&hex));
    issue->names.failed |= hex.failed;
    br_blob_release(&hex);
    return true;
}

bool br_issue_name_subject(struct bruit_bytes certificate, char out[BR_WHY_MAX])
{
    struct br_issue issue;
    const uint8_t *rest = certificate.data;
    X509 *parsed = load_libcrypto(&issue) ? crypto.d2i_X509(NULL, &rest, (long)certificate.size) : NULL;
    if (parsed == NULL)
        return false;
    bool is_named = crypto.X509_NAME_oneline(crypto.X509_get_subject_name(parsed), out, BR_WHY_MAX) != NULL;
    crypto.X509_free(parsed);
    if (is_named && strncmp(out, "/CN=", 4) == 0 && strchr(out + 1, '/') == NULL)
        memmove(out, out + 4, strlen(out + 4) + 1);
    return is_named && out[0] != 0;
}

/* ---- the authority ---- */

/* The stream reads from `text`. A key may come from a password manager's pipe, which takes its time. */
static FILE *open_input(struct br_issue *issue, const char *path, struct br_blob *text)
{
    if (issue->authority_pem != NULL)
        br_blob_add(text, br_blob_bytes(issue->authority_pem));
    else if (br_await_text_file(text, path, issue->why) != 0)
        return NULL;
    br_blob_text(text, "\n"); /* not every fmemopen() takes an empty text */
    FILE *file = text->failed ? NULL : fmemopen(text->data, text->size, "r");
    if (file == NULL)
        (void)refuse(issue, "out of memory");
    return file;
}

static bool outlasts(X509 *one, X509 *other)
{
    int days = 0, seconds = 0;
    return crypto.ASN1_TIME_diff(&days, &seconds, crypto.X509_getm_notAfter(other), crypto.X509_getm_notAfter(one)) &&
           (days > 0 || seconds > 0);
}

/* Returns the longest-lived authority in the file that has issued `issued`, or without that has `key`; or NULL. */
static X509 *find_authority(FILE *file, X509 *issued, EVP_PKEY *key)
{
    X509 *best = NULL;
    for (X509 *one; (one = crypto.PEM_read_X509(file, NULL, NULL, NULL)) != NULL;) {
        bool is_better =
            crypto.X509_check_ca(one) == 1 && (best == NULL || outlasts(one, best)) &&
            (issued != NULL ? crypto.X509_check_issued(one, issued) == 0 : crypto.X509_check_private_key(one, key));
        crypto.X509_free(is_better ? best : one);
        best = is_better ? one : best;
    }
    return best;
}

/* A certificate is good only while its whole chain is. The days become 0 if this authority has expired. */
static void end_with_authority(struct br_issue *issue, X509 *authority)
{
    int days = 0, seconds = 0;
    (void)crypto.ASN1_TIME_diff(&days, &seconds, NULL, crypto.X509_getm_notAfter(authority));
    if (days >= issue->days)
        return;
    issue->days = days < 0 ? 0 : days + (seconds > 0);
    issue->is_shortened = true;
}

/* A peer may trust only the root, so a member must show the certificates between. */
static void find_intermediates(struct br_issue *issue, FILE *file, EVP_PKEY *key, struct key_pair *own)
{
    X509 *last = NULL;
    for (size_t count = 0; fseek(file, 0, SEEK_SET) == 0; own->above[count++] = last) {
        last = find_authority(file, last, key);
        if (last != NULL)
            end_with_authority(issue, last);
        if (last == NULL || count == INTERMEDIATES_MAX || crypto.X509_check_issued(last, last) == 0) {
            crypto.X509_free(last);
            return;
        }
    }
}

/* While an authority is replaced or extended, the file has both. OpenSSL asks for a key's password, if it has one. */
static bool read_authority(struct br_issue *issue, struct key_pair *out, struct key_pair *own)
{
    struct br_blob key = BR_BLOB_EMPTY, certificates = BR_BLOB_EMPTY;
    FILE *key_file = open_input(issue, issue->authority_key_file, &key);
    if (key_file != NULL) {
        out->key = crypto.PEM_read_PrivateKey(key_file, NULL, NULL, NULL);
        (void)fclose(key_file);
    }
    br_secret_release(&key);
    if (out->key == NULL)
        return key_file != NULL &&
               refuse(issue, "%s has no private key in PEM, or the password is wrong", issue->authority_key_file);
    FILE *file = open_input(issue, issue->authority_file, &certificates);
    if (file != NULL) {
        out->certificate = find_authority(file, NULL, out->key);
        find_intermediates(issue, file, out->key, own);
        (void)fclose(file);
    }
    br_secret_release(&certificates); /* the file may have the key too */
    if (file == NULL)
        return false;
    if (out->certificate == NULL)
        return refuse(issue, "%s has no authority with the key in %s", issue->authority_file,
                      issue->authority_key_file);
    return issue->days > 0 || refuse(issue, "the authority in %s has expired: make a new one", issue->authority_file);
}

/* ---- a group's CA ---- */

/* Writes the secret number of a key, which its file's format and password do not alter. Returns its size, or 0. */
static size_t read_secret(const EVP_PKEY *key, uint8_t out[SECRET_SIZE_MAX])
{
    BIGNUM *number = NULL;
    size_t size = SECRET_SIZE_MAX;
    if (crypto.EVP_PKEY_get_bn_param(key, "priv", &number) != 1 && crypto.EVP_PKEY_get_bn_param(key, "d", &number) != 1)
        return crypto.EVP_PKEY_get_raw_private_key(key, out, &size) == 1 ? size : 0;
    size = ((size_t)crypto.BN_num_bits(number) + 7) / 8;
    bool is_read = size <= SECRET_SIZE_MAX && crypto.BN_bn2binpad(number, out, (int)size) > 0;
    crypto.BN_clear_free(number);
    return is_read ? size : 0;
}

/* Returns the key, or NULL. A change here would make the existing groups irrevocable (wire/invitation.md). */
static EVP_PKEY *derive_group_key(const EVP_PKEY *ca_key, const char *group, char name[COMMON_NAME_MAX + 1])
{
    enum { NUMBER_AT = 7 };
    uint8_t secret[SECRET_SIZE_MAX], digest[2 * P256_SIZE] = {0};
    /* clang-format off */
    /* An ECPrivateKey (RFC 5915): the version, the number, and the OID of P-256. */
    uint8_t der[] = {0x30, 49, 2, 1, 1, 4, P256_SIZE, [NUMBER_AT + P256_SIZE] = 0xa0, 10, 6, 8,
                     0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7};
    /* clang-format on */
    size_t size = read_secret(ca_key, secret);
    (void)snprintf(name, COMMON_NAME_MAX + 1, "bruit group %s", group);
    bool is_good =
        size > 0 && crypto.HMAC(crypto.EVP_sha512(), secret, (int)size, (uint8_t *)name, strlen(name), digest, NULL);
    (void)snprintf(name, COMMON_NAME_MAX + 1, "group %s %016" PRIx64, group, br_load_u64(digest + P256_SIZE));
    digest[0] &= 0x7f; /* the number must be below the order of the curve */
    memcpy(der + NUMBER_AT, digest, P256_SIZE);
    EVP_PKEY *key = is_good ? crypto.d2i_AutoPrivateKey(NULL, &(const uint8_t *){der}, sizeof der) : NULL;
    explicit_bzero(secret, sizeof secret);
    explicit_bzero(digest, sizeof digest);
    explicit_bzero(der, sizeof der);
    return key;
}

static bool print_group_crl(FILE *file, const struct key_pair *group)
{
    /* An entry of a CRL in DER: the serial number, revoked since 1970. */
    static const uint8_t der[] = {
        0x30, 18, 2, 1, INVITATION_SERIAL, 0x17, 13, '7', '0', '0', '1', '0', '1', '0', '0', '0', '0', '0', '0', 'Z'};
    X509_CRL *crl = crypto.X509_CRL_new();
    X509_REVOKED *entry = crypto.d2i_X509_REVOKED(NULL, &(const uint8_t *){der}, sizeof der);
    ASN1_TIME *now = crypto.X509_time_adj_ex(NULL, 0, 0, NULL);
    bool is_good = crl != NULL && now != NULL && entry != NULL && crypto.X509_CRL_add0_revoked(crl, entry) == 1;
    if (!is_good)
        crypto.X509_REVOKED_free(entry);
    is_good = is_good && crypto.X509_CRL_set_issuer_name(crl, crypto.X509_get_subject_name(group->certificate)) == 1 &&
              crypto.X509_CRL_set1_lastUpdate(crl, now) == 1 && crypto.X509_CRL_sign(crl, group->key, NULL) > 0 &&
              crypto.PEM_write_X509_CRL(file, crl) == 1;
    crypto.ASN1_TIME_free(now);
    crypto.X509_CRL_free(crl);
    return is_good;
}

/* ---- the certificate ---- */

static bool add_extensions(struct br_issue *issue, X509 *certificate, X509 *issuer)
{
    bool is_invitation = issue->role == BR_ISSUE_GROUP_INVITATION, is_added = !issue->names.failed;
    bool is_authority = certificate == issuer || issue->role == BR_ISSUE_GROUP || is_invitation;
    const char *const extensions[][3] = {
        /* its name, its value for an authority, and that for others */
        {"basicConstraints", is_invitation ? "critical,CA:TRUE,pathlen:0" : "critical,CA:TRUE", "critical,CA:FALSE"},
        {"keyUsage", is_invitation ? "critical,keyCertSign" : "critical,digitalSignature,keyCertSign,cRLSign",
         "critical,digitalSignature"},
        {"extendedKeyUsage", "", issue->is_client_only ? "clientAuth" : "serverAuth,clientAuth"},
        {"subjectKeyIdentifier", "hash", "hash"},
        {"authorityKeyIdentifier", certificate == issuer ? "" : "keyid,issuer", "keyid,issuer"},
        {"nameConstraints", br_blob_string(&issue->names), ""},
        {"subjectAltName", "", br_blob_string(&issue->names)},
    };
    void *context[32] = {0}; /* an X509V3_CTX, which has eight words in OpenSSL 3 */
    crypto.X509V3_set_ctx((void *)context, issuer, certificate, NULL, NULL, 0);
    for (size_t i = 0; i < sizeof extensions / sizeof extensions[0] && is_added; i++) {
        const char *value = extensions[i][is_authority ? 1 : 2];
        if (value[0] == 0)
            continue;
        X509_EXTENSION *extension = crypto.X509V3_EXT_nconf(NULL, (void *)context, extensions[i][0], value);
        is_added = extension != NULL && crypto.X509_add_ext(certificate, extension, -1) == 1;
        crypto.X509_EXTENSION_free(extension);
    }
    return is_added;
}

/* A group's host issues its certificate while it boots, when its clock may still be hours ahead. */
static bool set_dates(const struct br_issue *issue, X509 *made, X509 *issuer)
{
    if (issue->role == BR_ISSUE_GROUP_HOST)
        return crypto.X509_set1_notBefore(made, crypto.X509_getm_notBefore(issuer)) == 1 &&
               crypto.X509_set1_notAfter(made, crypto.X509_getm_notAfter(issuer)) == 1;
    return crypto.X509_time_adj_ex(crypto.X509_getm_notBefore(made), 0, -BACKDATED_SECONDS, NULL) != NULL &&
           crypto.X509_time_adj_ex(crypto.X509_getm_notAfter(made), (int)issue->days, 0, NULL) != NULL;
}

/* `issuer` is `own` for an authority, whose name has its serial number so that no two are alike. */
static bool make_pair(struct br_issue *issue, struct key_pair *own, const struct key_pair *issuer)
{
    char name[COMMON_NAME_MAX + 1];
    uint64_t serial = INVITATION_SERIAL;
    X509 *made = own->certificate = crypto.X509_new();
    bool is_made =
        issue->role == BR_ISSUE_GROUP_INVITATION || bruit_entropy_os(NULL, (uint8_t *)&serial, sizeof serial) == 0;
    (void)snprintf(name, sizeof name, own == issuer ? "%s %016" PRIx64 : "%s", issue->subject, serial);
    own->key = issue->role == BR_ISSUE_GROUP ? derive_group_key(issuer->key, issue->subject, name)
                                             : crypto.EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    is_made = is_made && made != NULL && own->key != NULL;
    if (is_made && issue->role != BR_ISSUE_GROUP_HOST)
        is_made = crypto.X509_NAME_add_entry_by_txt(crypto.X509_get_subject_name(made), "CN", TEXT_UTF8,
                                                    (uint8_t *)name, -1, -1, 0);
    is_made = is_made && crypto.X509_set_version(made, VERSION_3) == 1 && crypto.X509_set_pubkey(made, own->key) == 1 &&
              crypto.ASN1_INTEGER_set_uint64(crypto.X509_get_serialNumber(made), serial) == 1 &&
              crypto.X509_set_issuer_name(made, crypto.X509_get_subject_name(issuer->certificate)) == 1 &&
              set_dates(issue, made, issuer->certificate) && add_extensions(issue, made, issuer->certificate) &&
              crypto.X509_sign(made, issuer->key, NULL) > 0;
    return is_made || refuse(issue, "OpenSSL could not make or sign the certificate");
}

/* ---- the files ---- */

static bool print_pem(FILE *file, const struct key_pair *pair, bool is_key)
{
    bool is_written = (is_key ? crypto.PEM_write_PrivateKey(file, pair->key, NULL, NULL, 0, NULL, NULL)
                              : crypto.PEM_write_X509(file, pair->certificate)) == 1;
    for (size_t i = 0; !is_key && i < INTERMEDIATES_MAX && pair->above[i] != NULL; i++)
        is_written = is_written && crypto.PEM_write_X509(file, pair->above[i]) == 1;
    return is_written && fflush(file) == 0;
}

static bool write_pem(struct br_issue *issue, const struct key_pair *pair, bool is_key)
{
    const char *path = is_key ? issue->key_file : issue->file;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, is_key ? 0600 : 0644);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w");
    bool is_written = file != NULL && print_pem(file, pair, is_key) && fsync(fd) == 0;
    if (!is_written)
        (void)refuse(issue, "write %s: %s", path, strerror(errno));
    if (fd >= 0)
        (void)(file != NULL ? fclose(file) : close(fd)); /* fsync() has told any error */
    if (fd >= 0 && !is_written)
        (void)unlink(path);
    return is_written;
}

static bool append_pem(struct br_issue *issue, const struct key_pair *pair, struct br_blob *pem)
{
    char *text = NULL;
    size_t size = 0;
    FILE *file = open_memstream(&text, &size);
    bool is_written = file != NULL && print_pem(file, pair, false) && print_pem(file, pair, true) &&
                      (issue->role != BR_ISSUE_GROUP || print_group_crl(file, pair));
    if (file != NULL && fclose(file) == 0) {
        br_blob_add(pem, br_bytes(text, size));
        explicit_bzero(text, size);
    }
    free(text);
    return (is_written && !pem->failed) || refuse(issue, "out of memory");
}

/* Into the files, if `pem` is NULL. */
static bool write_pair(struct br_issue *issue, struct key_pair *own, struct key_pair *authority, struct br_blob *pem)
{
    bool is_authority = issue->authority_file == NULL;
    if ((!is_authority && !read_authority(issue, authority, own)) ||
        !make_pair(issue, own, is_authority ? own : authority))
        return false;
    if (pem != NULL)
        return append_pem(issue, own, pem);
    if (!write_pem(issue, own, true))
        return false;
    if (write_pem(issue, own, false))
        return true;
    (void)unlink(issue->key_file);
    return false;
}

bool br_issue_write(struct br_issue *issue)
{
    return br_issue_make(issue, NULL);
}

bool br_issue_make(struct br_issue *issue, struct br_blob *pem)
{
    struct key_pair own = {.key = NULL}, authority = {.key = NULL};
    bool is_written = false;
    if (issue->days < 1 || issue->days > BR_ISSUE_DAYS_MAX) {
        (void)refuse(issue, "-days must be 1 to %d", BR_ISSUE_DAYS_MAX);
    } else if (load_libcrypto(issue)) {
        is_written = write_pair(issue, &own, &authority, pem);
        crypto.X509_free(own.certificate);
        crypto.X509_free(authority.certificate);
        for (size_t i = 0; i < INTERMEDIATES_MAX; i++)
            crypto.X509_free(own.above[i]);
        crypto.EVP_PKEY_free(own.key);
        crypto.EVP_PKEY_free(authority.key);
    }
    br_blob_release(&issue->names);
    return is_written;
}
