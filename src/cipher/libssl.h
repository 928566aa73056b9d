/*
 * The functions and constants of libssl and libcrypto that <bruit/tls.h> needs. They are declared here, so the build
 * needs no OpenSSL. tests/cipher/declarations.py compares them with OpenSSL's headers.
 */
#ifndef BR_CIPHER_LIBSSL_H
#define BR_CIPHER_LIBSSL_H

#include "cipher/expiry.h"
#include "cipher/types.h"

#include <bruit/tls.h>

typedef int br_ssl_password_fn(char *, int, int, void *);

#define BR_SSL_FUNCTIONS(X)                                                                             \
    X(void *, CRYPTO_zalloc, (size_t, const char *, int))                                               \
    X(void, CRYPTO_free, (void *, const char *, int))                                                   \
    X(unsigned long, ERR_peek_last_error, (void))                                                       \
    X(void, ERR_clear_error, (void))                                                                    \
    X(OPENSSL_STACK *, OPENSSL_sk_new_null, (void))                                                     \
    X(int, OPENSSL_sk_push, (OPENSSL_STACK *, const void *))                                            \
    X(void, OPENSSL_sk_free, (OPENSSL_STACK *))                                                         \
    X(int, OPENSSL_sk_num, (const OPENSSL_STACK *))                                                     \
    X(void *, OPENSSL_sk_value, (const OPENSSL_STACK *, int))                                           \
    X(BIO *, BIO_new_mem_buf, (const void *, int))                                                      \
    X(BIO *, BIO_new, (const BIO_METHOD *))                                                             \
    X(BIO_METHOD *, BIO_meth_new, (int, const char *))                                                  \
    X(void, BIO_meth_free, (BIO_METHOD *))                                                              \
    X(int, BIO_meth_set_read, (BIO_METHOD *, int (*)(BIO *, char *, int)))                              \
    X(int, BIO_meth_set_write, (BIO_METHOD *, int (*)(BIO *, const char *, int)))                       \
    X(int, BIO_meth_set_ctrl, (BIO_METHOD *, long (*)(BIO *, int, long, void *)))                       \
    X(void, BIO_set_data, (BIO *, void *))                                                              \
    X(void *, BIO_get_data, (BIO *))                                                                    \
    X(void, BIO_set_init, (BIO *, int))                                                                 \
    X(void, BIO_set_flags, (BIO *, int))                                                                \
    X(void, BIO_clear_flags, (BIO *, int))                                                              \
    X(int, BIO_free, (BIO *))                                                                           \
    X(X509 *, PEM_read_bio_X509, (BIO *, X509 **, br_ssl_password_fn *, void *))                        \
    X(EVP_PKEY *, PEM_read_bio_PrivateKey, (BIO *, EVP_PKEY **, br_ssl_password_fn *, void *))          \
    X(void, EVP_PKEY_free, (EVP_PKEY *))                                                                \
    X(int, EVP_PKEY_is_a, (const EVP_PKEY *, const char *))                                             \
    X(const EVP_MD *, EVP_sha256, (void))                                                               \
    X(int, EVP_Digest, (const void *, size_t, uint8_t *, unsigned *, const EVP_MD *, ENGINE *))         \
    X(EVP_MD_CTX *, EVP_MD_CTX_new, (void))                                                             \
    X(void, EVP_MD_CTX_free, (EVP_MD_CTX *))                                                            \
    X(int, EVP_DigestVerifyInit, (EVP_MD_CTX *, EVP_PKEY_CTX **, const EVP_MD *, ENGINE *, EVP_PKEY *)) \
    X(int, EVP_DigestVerify, (EVP_MD_CTX *, const uint8_t *, size_t, const uint8_t *, size_t))          \
    X(const uint8_t *, ASN1_STRING_get0_data, (const ASN1_STRING *))                                    \
    X(int, ASN1_STRING_length, (const ASN1_STRING *))                                                   \
    X(void, ASN1_STRING_free, (ASN1_STRING *))                                                          \
    X(int, ASN1_TIME_diff, (int *, int *, const ASN1_TIME *, const ASN1_TIME *))                        \
    X(X509 *, d2i_X509, (X509 **, const uint8_t **, long))                                              \
    X(void, X509_free, (X509 *))                                                                        \
    X(int, X509_check_ca, (X509 *))                                                                     \
    X(int, X509_self_signed, (X509 *, int))                                                             \
    X(int, X509_subject_name_cmp, (const X509 *, const X509 *))                                         \
    X(X509_NAME *, X509_get_subject_name, (const X509 *))                                               \
    X(int, X509_NAME_get_text_by_NID, (const X509_NAME *, int, char *, int))                            \
    X(int, X509_verify, (X509 *, EVP_PKEY *))                                                           \
    X(int, X509_pubkey_digest, (const X509 *, const EVP_MD *, uint8_t *, unsigned *))                   \
    X(EVP_PKEY *, X509_get0_pubkey, (const X509 *))                                                     \
    X(ASN1_BIT_STRING *, X509_get0_pubkey_bitstr, (const X509 *))                                       \
    X(size_t, EVP_PKEY_get1_encoded_public_key, (EVP_PKEY *, uint8_t **))                               \
    X(const ASN1_INTEGER *, X509_get0_serialNumber, (const X509 *))                                     \
    X(const ASN1_TIME *, X509_get0_notAfter, (const X509 *))                                            \
    X(const ASN1_TIME *, X509_get0_notBefore, (const X509 *))                                           \
    X(void *, X509_get_ext_d2i, (const X509 *, int, int *, int *))                                      \
    X(void *, GENERAL_NAME_get0_value, (const GENERAL_NAME *, int *))                                   \
    X(void, GENERAL_NAMES_free, (OPENSSL_STACK *))                                                      \
    X(int, X509_STORE_add_cert, (X509_STORE *, X509 *))                                                 \
    X(X509_STORE_CTX *, X509_STORE_CTX_new, (void))                                                     \
    X(void, X509_STORE_CTX_free, (X509_STORE_CTX *))                                                    \
    X(int, X509_STORE_CTX_init, (X509_STORE_CTX *, X509_STORE *, X509 *, OPENSSL_STACK *))              \
    X(int, X509_STORE_CTX_set_purpose, (X509_STORE_CTX *, int))                                         \
    X(int, X509_STORE_CTX_get_error, (const X509_STORE_CTX *))                                          \
    X(void, X509_STORE_CTX_set_error, (X509_STORE_CTX *, int))                                          \
    X(int, X509_check_issued, (X509 *, X509 *))                                                         \
    X(OPENSSL_STACK *, X509_STORE_CTX_get0_chain, (const X509_STORE_CTX *))                             \
    X(OPENSSL_STACK *, X509_STORE_CTX_get1_chain, (const X509_STORE_CTX *))                             \
    X(void, X509_STORE_CTX_set0_verified_chain, (X509_STORE_CTX *, OPENSSL_STACK *))                    \
    X(X509 *, X509_STORE_CTX_get0_cert, (const X509_STORE_CTX *))                                       \
    X(OPENSSL_STACK *, X509_STORE_CTX_get0_untrusted, (const X509_STORE_CTX *))                         \
    X(X509_VERIFY_PARAM *, X509_STORE_CTX_get0_param, (const X509_STORE_CTX *))                         \
    X(int, X509_VERIFY_PARAM_set1, (X509_VERIFY_PARAM *, const X509_VERIFY_PARAM *))                    \
    X(int, X509_VERIFY_PARAM_set_flags, (X509_VERIFY_PARAM *, unsigned long))                           \
    X(void, X509_VERIFY_PARAM_set_auth_level, (X509_VERIFY_PARAM *, int))                               \
    X(void, X509_STORE_CTX_set0_trusted_stack, (X509_STORE_CTX *, OPENSSL_STACK *))                     \
    X(int, X509_verify_cert, (X509_STORE_CTX *))                                                        \
    X(X509_CRL *, d2i_X509_CRL, (X509_CRL **, const uint8_t **, long))                                  \
    X(void, X509_CRL_free, (X509_CRL *))                                                                \
    X(void *, X509_CRL_get_ext_d2i, (const X509_CRL *, int, int *, int *))                              \
    X(int, X509_CRL_verify, (X509_CRL *, EVP_PKEY *))                                                   \
    X(int, X509_CRL_get_ext_by_critical, (const X509_CRL *, int, int))                                  \
    X(int, X509_CRL_get_ext_by_NID, (const X509_CRL *, int, int))                                       \
    X(X509_EXTENSION *, X509_CRL_get_ext, (const X509_CRL *, int))                                      \
    X(ASN1_OCTET_STRING *, X509_EXTENSION_get_data, (X509_EXTENSION *))                                 \
    X(const ASN1_TIME *, X509_CRL_get0_lastUpdate, (const X509_CRL *))                                  \
    X(OPENSSL_STACK *, X509_CRL_get_REVOKED, (X509_CRL *))                                              \
    X(const ASN1_INTEGER *, X509_REVOKED_get0_serialNumber, (const X509_REVOKED *))                     \
    X(ASN1_TIME *, ASN1_TIME_new, (void))                                                               \
    X(int, ASN1_TIME_set_string, (ASN1_TIME *, const char *))                                           \
    X(void, ASN1_TIME_free, (ASN1_TIME *))                                                              \
    X(int, EVP_DigestSignInit, (EVP_MD_CTX *, EVP_PKEY_CTX **, const EVP_MD *, ENGINE *, EVP_PKEY *))   \
    X(int, EVP_DigestSign, (EVP_MD_CTX *, uint8_t *, size_t *, const uint8_t *, size_t))                \
    X(int, X509_check_private_key, (const X509 *, const EVP_PKEY *))                                    \
    X(int, i2d_X509, (const X509 *, uint8_t **))                                                        \
    X(int, i2d_X509_CRL, (const X509_CRL *, uint8_t **))                                                \
    X(X509_CRL *, PEM_read_bio_X509_CRL, (BIO *, X509_CRL **, br_ssl_password_fn *, void *))            \
    X(const SSL_METHOD *, TLS_method, (void))                                                           \
    X(SSL_CTX *, SSL_CTX_new, (const SSL_METHOD *))                                                     \
    X(void, SSL_CTX_free, (SSL_CTX *))                                                                  \
    X(long, SSL_CTX_ctrl, (SSL_CTX *, int, long, void *))                                               \
    X(int, SSL_CTX_set_num_tickets, (SSL_CTX *, size_t))                                                \
    X(int, SSL_CTX_set_ciphersuites, (SSL_CTX *, const char *))                                         \
    X(void, SSL_CTX_set_security_level, (SSL_CTX *, int))                                               \
    X(void, SSL_CTX_set_verify, (SSL_CTX *, int, int (*)(int, X509_STORE_CTX *)))                       \
    X(void, SSL_CTX_set_verify_depth, (SSL_CTX *, int))                                                 \
    X(void, SSL_CTX_set_cert_verify_callback, (SSL_CTX *, int (*)(X509_STORE_CTX *, void *), void *))   \
    X(X509_STORE *, SSL_CTX_get_cert_store, (const SSL_CTX *))                                          \
    X(int, SSL_CTX_use_cert_and_key, (SSL_CTX *, X509 *, EVP_PKEY *, OPENSSL_STACK *, int))             \
    X(SSL *, SSL_new, (SSL_CTX *))                                                                      \
    X(void, SSL_free, (SSL *))                                                                          \
    X(void, SSL_set_bio, (SSL *, BIO *, BIO *))                                                         \
    X(void, SSL_set_connect_state, (SSL *))                                                             \
    X(void, SSL_set_accept_state, (SSL *))                                                              \
    X(int, SSL_read, (SSL *, void *, int))                                                              \
    X(int, SSL_write, (SSL *, const void *, int))                                                       \
    X(int, SSL_key_update, (SSL *, int))                                                                \
    X(int, SSL_get_error, (const SSL *, int))                                                           \
    X(int, SSL_has_pending, (const SSL *))                                                              \
    X(int, SSL_is_init_finished, (const SSL *))                                                         \
    X(long, SSL_get_verify_result, (const SSL *))                                                       \
    X(OPENSSL_STACK *, SSL_get_peer_cert_chain, (const SSL *))                                          \
    X(OPENSSL_STACK *, SSL_get0_verified_chain, (const SSL *))

/* They are part of OpenSSL's ABI. Each gets the prefix BR_. */
#define BR_SSL_CONSTANTS(X)                             \
    X(BIO_CTRL_FLUSH, 11)                               \
    X(BIO_FLAGS_READ, 0x1)                              \
    X(BIO_FLAGS_SHOULD_RETRY, 0x8)                      \
    X(BIO_TYPE_SOURCE_SINK, 0x400)                      \
    X(ERR_REASON_MASK, 0x7fffff)                        \
    X(GEN_DNS, 2)                                       \
    X(GEN_IPADD, 7)                                     \
    X(GEN_URI, 6)                                       \
    X(NID_crl_number, 88)                               \
    X(NID_delta_crl, 140)                               \
    X(NID_issuing_distribution_point, 770)              \
    X(NID_subject_alt_name, 85)                         \
    X(PEM_R_NO_START_LINE, 108)                         \
    X(POINT_CONVERSION_UNCOMPRESSED, 4)                 \
    X(SSL_AD_BAD_CERTIFICATE, 42)                       \
    X(SSL_AD_CERTIFICATE_EXPIRED, 45)                   \
    X(SSL_AD_CERTIFICATE_UNKNOWN, 46)                   \
    X(SSL_AD_DECRYPT_ERROR, 51)                         \
    X(SSL_AD_REASON_OFFSET, 1000)                       \
    X(SSL_AD_UNKNOWN_CA, 48)                            \
    X(SSL_AD_UNSUPPORTED_CERTIFICATE, 43)               \
    X(SSL_CTRL_MODE, 33)                                \
    X(SSL_CTRL_SET_GROUPS_LIST, 92)                     \
    X(SSL_CTRL_SET_MAX_CERT_LIST, 51)                   \
    X(SSL_CTRL_SET_MIN_PROTO_VERSION, 123)              \
    X(SSL_CTRL_SET_READ_AHEAD, 41)                      \
    X(SSL_CTRL_SET_SESS_CACHE_MODE, 44)                 \
    X(SSL_ERROR_WANT_READ, 2)                           \
    X(SSL_KEY_UPDATE_NOT_REQUESTED, 0)                  \
    X(SSL_MODE_NO_AUTO_CHAIN, 0x8)                      \
    X(SSL_MODE_RELEASE_BUFFERS, 0x10)                   \
    X(SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE, 199)     \
    X(SSL_VERIFY_FAIL_IF_NO_PEER_CERT, 2)               \
    X(SSL_VERIFY_PEER, 1)                               \
    X(SSL3_RT_MAX_PLAIN_LENGTH, 16384)                  \
    X(TLS1_3_VERSION, 0x304)                            \
    X(X509_PURPOSE_SSL_CLIENT, 1)                       \
    X(X509_PURPOSE_SSL_SERVER, 2)                       \
    X(X509_V_ERR_AKID_ISSUER_SERIAL_MISMATCH, 31)       \
    X(X509_V_ERR_CA_KEY_TOO_SMALL, 67)                  \
    X(X509_V_ERR_CA_MD_TOO_WEAK, 68)                    \
    X(X509_V_ERR_CERT_HAS_EXPIRED, 10)                  \
    X(X509_V_ERR_CERT_NOT_YET_VALID, 9)                 \
    X(X509_V_ERR_CERT_SIGNATURE_FAILURE, 7)             \
    X(X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT, 18)       \
    X(X509_V_ERR_EE_KEY_TOO_SMALL, 66)                  \
    X(X509_V_ERR_EXCLUDED_VIOLATION, 48)                \
    X(X509_V_ERR_INVALID_NON_CA, 37)                    \
    X(X509_V_ERR_INVALID_PURPOSE, 26)                   \
    X(X509_V_ERR_PERMITTED_VIOLATION, 47)               \
    X(X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN, 19)         \
    X(X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT, 2)          \
    X(X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY, 20) \
    X(X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE, 21)   \
    X(X509_V_ERR_UNSPECIFIED, 1)                        \
    X(X509_V_FLAG_PARTIAL_CHAIN, 0x80000)

#define BR_SSL_ENUMERATOR(name, value) BR_##name = (value),
enum { BR_SSL_CONSTANTS(BR_SSL_ENUMERATOR) };
#undef BR_SSL_ENUMERATOR

/* Certificates in a chain, with its authority. */
#define BR_SSL_CHAIN_MAX 6

/* The memory behind a struct bruit_tls_identity. */
struct br_ssl_identity {
    uint8_t *names; /* owned */
    size_t names_size;
    uint8_t marks[2 * BR_SSL_CHAIN_MAX * BRUIT_TLS_MARK_SIZE];
    size_t marks_size;
    struct br_expiry expiry; /* of all certificates of the chain */
    uint64_t valid_from;     /* of the first, in seconds since 1970 */
};

/* What three files give. */
struct br_ssl_files {
    SSL_CTX *context;
    OPENSSL_STACK *roots;   /* the authorities' certificates */
    OPENSSL_STACK *anchors; /* borrowed from it: the intermediates whose issuers it lacks */
    struct br_ssl_identity self;
    uint8_t authorities[BRUIT_TLS_AUTHORITIES_MAX * BRUIT_TLS_MARK_SIZE];
    size_t authorities_size;
};

struct br_ssl {
#define BR_SSL_MEMBER(result, name, parameters) result(*name) parameters;
    BR_SSL_FUNCTIONS(BR_SSL_MEMBER)
#undef BR_SSL_MEMBER
    struct bruit_cipher cipher;
    struct br_ssl_files files;
    uint64_t renewals;     /* of `files` */
    BIO_METHOD *transport; /* of sessions */
    ASN1_TIME *epoch;      /* 1970 */
    uint8_t *serials;      /* of the last CRL */
    X509 *signer;          /* the certificate of the last note, and the SHA-256 of its chain */
    uint8_t signer_digest[BRUIT_TLS_MARK_SIZE];
};

/* ---- tls.c ---- */

/* Fills in the functions. Returns NULL, or a sentence that says what to install. */
const char *br_ssl_load(struct br_ssl *ssl);
/* The first certificate of `chain` in DER, or NULL. It belongs to `ssl`, and lasts until the next call. */
X509 *br_ssl_read_signer(struct br_ssl *ssl, struct bruit_bytes chain);
/* A new value for `epoch`, or NULL without memory. */
ASN1_TIME *br_ssl_new_epoch(const struct br_ssl *ssl);

/* ---- pem.c ---- */

size_t br_ssl_count_in_pem(struct bruit_bytes pem, const char *text);
bool br_ssl_has_whole_blocks(struct bruit_bytes pem);
/* Returns NULL, or a sentence about a block that OpenSSL skips in silence, so that an operator would rely on it. */
const char *br_ssl_find_skipped_blocks(struct bruit_bytes pem);

/* ---- x509.c ---- */

/* A BIO that borrows `pem`, or NULL; and a stack of its certificates, or NULL if damaged. The caller frees them. */
BIO *br_ssl_open_pem(const struct br_ssl *ssl, struct bruit_bytes pem);
OPENSSL_STACK *br_ssl_read_certificates(const struct br_ssl *ssl, struct bruit_bytes pem);
void br_ssl_free_certificates(const struct br_ssl *ssl, OPENSSL_STACK *list); /* which may be NULL */
/* Does a stack have two certificates that are no authority's? Only the first would count. */
bool br_ssl_has_second_leaf(const struct br_ssl *ssl, const OPENSSL_STACK *chain);
bool br_ssl_mark_key(const struct br_ssl *ssl, const X509 *certificate, uint8_t *out);

int br_ssl_read_files(struct br_ssl *ssl, const struct bruit_tls_pem *pem, struct br_ssl_files *out, const char **why);
void br_ssl_free_files(const struct br_ssl *ssl, struct br_ssl_files *files);
/* It verifies nothing. `roots`, or NULL, may extend the expiry. The caller frees out->names, also after false. */
bool br_ssl_identify(const struct br_ssl *ssl, const OPENSSL_STACK *chain, const OPENSSL_STACK *roots,
                     struct br_ssl_identity *out);
/* Verifies the peer of a finished handshake by the present files. The caller frees out->names, also after false. */
bool br_ssl_verify_peer(const struct br_ssl *ssl, const SSL *connection, bool is_dialler, struct br_ssl_identity *out);
struct bruit_tls_identity br_ssl_describe(const struct br_ssl *ssl, const struct br_ssl_identity *identity);
bruit_time br_ssl_authority_lasts(void *context, const uint8_t mark[BRUIT_TLS_MARK_SIZE]);
/* The sentence for an X509_V_ERR, about our own certificate or the peer's. */
const char *br_ssl_verify_text(long error, bool is_ours);

int64_t br_ssl_seconds_of(const struct br_ssl *ssl, const ASN1_TIME *moment);
struct bruit_bytes br_ssl_bytes_of_string(const struct br_ssl *ssl, const ASN1_STRING *string);
bool br_ssl_mark_serial(const struct br_ssl *ssl, const uint8_t *issuer, const ASN1_INTEGER *serial, uint8_t *out);
bool br_ssl_has_key(const struct br_ssl *ssl, const X509 *certificate, const uint8_t *key);
X509 *br_ssl_find_listed_issuer(const struct br_ssl *ssl, const OPENSSL_STACK *listed, X509 *certificate);

/* ---- revocation.c ---- */

/* False for what may be a delta or a part, which must not replace the whole. */
bool br_ssl_is_complete_crl(const struct br_ssl *ssl, const X509_CRL *crl);
/* The digest with which this key signs a note. */
const EVP_MD *br_ssl_digest_for(const struct br_ssl *ssl, const EVP_PKEY *key);
int br_ssl_verify_note(void *context, const struct bruit_tls_proof *proof, struct bruit_tls_crl *crl);

#endif
