/*
 * The part of GnuTLS's ABI that HTTPS uses. The library comes with libmicrohttpd, at run time.
 * tests/agent/http/test_library.c compares the constants with the header.
 */
#ifndef BR_AGENT_HTTP_GNUTLS_H
#define BR_AGENT_HTTP_GNUTLS_H

#include "text/value.h"

#include <sys/types.h>
#include <time.h>

#define BR_GNUTLS_CONSTANTS(X)         \
    X(SERVER, 1)                       \
    X(CLIENT, 2)                       \
    X(NONBLOCK, 8)                     \
    X(E_AGAIN, -28)                    \
    X(CRD_CERTIFICATE, 1)              \
    X(X509_FMT_PEM, 1)                 \
    X(CERT_REQUIRE, 2)                 \
    X(DT_KEY_PURPOSE_OID, 2)           \
    X(TLS1_3, 5)                       \
    X(HANDSHAKE_CLIENT_HELLO, 1)       \
    X(HANDSHAKE_SERVER_HELLO, 2)       \
    X(HANDSHAKE_CERTIFICATE_PKT, 11)   \
    X(CERT_REVOKED, 1 << 5)            \
    X(CERT_SIGNER_NOT_FOUND, 1 << 6)   \
    X(CERT_NOT_ACTIVATED, 1 << 9)      \
    X(CERT_EXPIRED, 1 << 10)           \
    X(CERT_SIGNATURE_FAILURE, 1 << 11) \
    X(VERIFY_DISABLE_CA_SIGN, 1)       \
    X(CERT_PURPOSE_MISMATCH, 1 << 18)  \
    X(AL_FATAL, 2)                     \
    X(A_HANDSHAKE_FAILURE, 40)         \
    X(A_BAD_CERTIFICATE, 42)           \
    X(A_UNSUPPORTED_CERTIFICATE, 43)   \
    X(A_CERTIFICATE_REVOKED, 44)       \
    X(A_CERTIFICATE_EXPIRED, 45)       \
    X(A_UNKNOWN_CA, 48)                \
    X(A_CERTIFICATE_REQUIRED, 116)

#define BR_GNUTLS_ENUMERATOR(name, value) BR_GNUTLS_##name = (value),
enum { BR_GNUTLS_CONSTANTS(BR_GNUTLS_ENUMERATOR) };

struct br_gnutls_datum {
    const uint8_t *data;
    unsigned size;
};

struct br_gnutls_typed_datum {
    int type;
    const char *data;
    unsigned size;
};

/* Sessions, credentials, certificates, CRLs and trust lists are opaque pointers. */
struct br_gnutls {
    int (*certificate_allocate_credentials)(void **);
    void (*certificate_free_credentials)(void *);
    int (*certificate_set_x509_key_mem)(void *, const struct br_gnutls_datum *, const struct br_gnutls_datum *, int);
    int (*certificate_set_x509_trust_mem)(void *, const struct br_gnutls_datum *, int);
    void (*certificate_get_trust_list)(void *, void **);
    void (*certificate_server_set_request)(void *, int);
    const struct br_gnutls_datum *(*certificate_get_peers)(void *, unsigned *);
    int (*credentials_set)(void *, int, void *);
    int (*init)(void **, unsigned);
    void (*deinit)(void *);
    int (*priority_set_direct)(void *, const char *, const char **);
    void (*transport_set_int2)(void *, int, int);
    void (*transport_set_pull_function)(void *, ssize_t (*)(void *, void *, size_t));
    int (*handshake)(void *);
    int (*handshake_get_last_in)(void *);
    int (*handshake_get_last_out)(void *);
    int (*protocol_get_version)(void *);
    void (*session_set_verify_cert2)(void *, const struct br_gnutls_typed_datum *, unsigned, unsigned);
    unsigned (*session_get_verify_cert_status)(void *);
    int (*alert_get)(void *);
    const char *(*alert_get_name)(int);
    int (*alert_send)(void *, int, int);
    ssize_t (*record_send)(void *, const void *, size_t);
    int (*x509_crt_list_import2)(void ***, unsigned *, const struct br_gnutls_datum *, int, unsigned);
    time_t (*x509_crt_get_activation_time)(void *);
    time_t (*x509_crt_get_expiration_time)(void *);
    unsigned (*x509_crt_check_issuer)(void *, void *);
    int (*x509_crt_check_revocation)(void *, void *const *, unsigned);
    int (*x509_crt_get_raw_dn)(void *, struct br_gnutls_datum *);
    void (*x509_crt_deinit)(void *);
    int (*x509_crl_init)(void **);
    int (*x509_crl_import)(void *, const struct br_gnutls_datum *, int);
    unsigned (*x509_crl_check_issuer)(void *, void *);
    int (*x509_crl_verify)(void *, void *const *, unsigned, unsigned, unsigned *);
    void (*x509_crl_deinit)(void *);
    int (*x509_trust_list_add_crls)(void *, void *const *, unsigned, unsigned, unsigned);
    int (*x509_trust_list_remove_cas)(void *, void *const *, unsigned);
    void (**free)(void *); /* a variable of the library */
    const char *(*strerror)(int);
};

extern struct br_gnutls br_gnutls;

/* Fills br_gnutls from the GnuTLS that libmicrohttpd uses. Returns 0, or BRUIT_ENOSYS with a sentence in `why`. */
int br_gnutls_load(char why[BR_WHY_MAX]);

#endif
