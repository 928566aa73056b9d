/*
 * The functions and constants of libssl and libcrypto that <bruit/tls.h> needs. They are declared here, so the build
 * needs no OpenSSL. tests/cipher/declarations.py compares them with OpenSSL's headers.
 */
#ifndef BR_CIPHER_LIBSSL_H
#define BR_CIPHER_LIBSSL_H

#include "cipher/expiry.h"

#include <bruit/tls.h>

typedef void br_ssl_free_fn(void *);
typedef int br_ssl_password_fn(char *, int, int, void *);

/* OpenSSL's objects are all `void *` here. */
#define BR_SSL_FUNCTIONS(X)                                                                        \
    X(void *, CRYPTO_zalloc, (size_t, const char *, int))                                          \
    X(void, CRYPTO_free, (void *, const char *, int))                                              \
    X(unsigned long, ERR_peek_last_error, (void))                                                  \
    X(void, ERR_clear_error, (void))                                                               \
    X(void *, OPENSSL_sk_new_null, (void))                                                         \
    X(int, OPENSSL_sk_push, (void *, const void *))                                                \
    X(void, OPENSSL_sk_free, (void *))                                                             \
    X(int, OPENSSL_sk_num, (const void *))                                                         \
    X(void *, OPENSSL_sk_value, (const void *, int))                                               \
    X(void, OPENSSL_sk_pop_free, (void *, br_ssl_free_fn *))                                       \
    X(void *, BIO_new_mem_buf, (const void *, int))                                                \
    X(void *, BIO_new, (const void *))                                                             \
    X(void *, BIO_meth_new, (int, const char *))                                                   \
    X(void, BIO_meth_free, (void *))                                                               \
    X(int, BIO_meth_set_read, (void *, int (*)(void *, char *, int)))                              \
    X(int, BIO_meth_set_write, (void *, int (*)(void *, const char *, int)))                       \
    X(int, BIO_meth_set_ctrl, (void *, long (*)(void *, int, long, void *)))                       \
    X(void, BIO_set_data, (void *, void *))                                                        \
    X(void *, BIO_get_data, (void *))                                                              \
    X(void, BIO_set_init, (void *, int))                                                           \
    X(void, BIO_set_flags, (void *, int))                                                          \
    X(void, BIO_clear_flags, (void *, int))                                                        \
    X(int, BIO_free, (void *))                                                                     \
    X(void *, PEM_read_bio_X509, (void *, void *, br_ssl_password_fn *, void *))                   \
    X(void *, PEM_read_bio_PrivateKey, (void *, void *, br_ssl_password_fn *, void *))             \
    X(void, EVP_PKEY_free, (void *))                                                               \
    X(int, EVP_PKEY_is_a, (const void *, const char *))                                            \
    X(const void *, EVP_sha256, (void))                                                            \
    X(int, EVP_Digest, (const void *, size_t, uint8_t *, unsigned *, const void *, void *))        \
    X(void *, EVP_MD_CTX_new, (void))                                                              \
    X(void, EVP_MD_CTX_free, (void *))                                                             \
    X(int, EVP_DigestVerifyInit, (void *, void *, const void *, void *, void *))                   \
    X(int, EVP_DigestVerify, (void *, const uint8_t *, size_t, const uint8_t *, size_t))           \
    X(const uint8_t *, ASN1_STRING_get0_data, (const void *))                                      \
    X(int, ASN1_STRING_length, (const void *))                                                     \
    X(void, ASN1_STRING_free, (void *))                                                            \
    X(int, ASN1_TIME_diff, (int *, int *, const void *, const void *))                             \
    X(void *, d2i_X509, (void *, const uint8_t **, long))                                          \
    X(void, X509_free, (void *))                                                                   \
    X(int, X509_check_ca, (void *))                                                                \
    X(int, X509_self_signed, (void *, int))                                                        \
    X(int, X509_subject_name_cmp, (const void *, const void *))                                    \
    X(void *, X509_get_subject_name, (const void *))                                               \
    X(int, X509_NAME_get_text_by_NID, (const void *, int, char *, int))                            \
    X(int, X509_verify, (void *, void *))                                                          \
    X(int, X509_pubkey_digest, (const void *, const void *, uint8_t *, unsigned *))                \
    X(void *, X509_get0_pubkey, (const void *))                                                    \
    X(void *, X509_get0_pubkey_bitstr, (const void *))                                             \
    X(size_t, EVP_PKEY_get1_encoded_public_key, (void *, uint8_t **))                              \
    X(const void *, X509_get0_serialNumber, (const void *))                                        \
    X(const void *, X509_get0_notAfter, (const void *))                                            \
    X(const void *, X509_get0_notBefore, (const void *))                                           \
    X(void *, X509_get_ext_d2i, (const void *, int, int *, int *))                                 \
    X(void *, GENERAL_NAME_get0_value, (const void *, int *))                                      \
    X(void, GENERAL_NAMES_free, (void *))                                                          \
    X(int, X509_STORE_add_cert, (void *, void *))                                                  \
    X(void *, X509_STORE_CTX_new, (void))                                                          \
    X(void, X509_STORE_CTX_free, (void *))                                                         \
    X(int, X509_STORE_CTX_init, (void *, void *, void *, void *))                                  \
    X(int, X509_STORE_CTX_set_purpose, (void *, int))                                              \
    X(int, X509_STORE_CTX_get_error, (const void *))                                               \
    X(void, X509_STORE_CTX_set_error, (void *, int))                                               \
    X(int, X509_check_issued, (void *, void *))                                                    \
    X(void *, X509_STORE_CTX_get0_chain, (const void *))                                           \
    X(void *, X509_STORE_CTX_get1_chain, (const void *))                                           \
    X(void, X509_STORE_CTX_set0_verified_chain, (void *, void *))                                  \
    X(void *, X509_STORE_CTX_get0_cert, (const void *))                                            \
    X(void *, X509_STORE_CTX_get0_untrusted, (const void *))                                       \
    X(void *, X509_STORE_CTX_get0_param, (const void *))                                           \
    X(int, X509_VERIFY_PARAM_set1, (void *, const void *))                                         \
    X(int, X509_VERIFY_PARAM_set_flags, (void *, unsigned long))                                   \
    X(void, X509_VERIFY_PARAM_set_auth_level, (void *, int))                                       \
    X(void, X509_STORE_CTX_set0_trusted_stack, (void *, void *))                                   \
    X(int, X509_verify_cert, (void *))                                                             \
    X(void *, d2i_X509_CRL, (void *, const uint8_t **, long))                                      \
    X(void, X509_CRL_free, (void *))                                                               \
    X(void *, X509_CRL_get_ext_d2i, (const void *, int, int *, int *))                             \
    X(int, X509_CRL_verify, (void *, void *))                                                      \
    X(int, X509_CRL_get_ext_by_critical, (const void *, int, int))                                 \
    X(int, X509_CRL_get_ext_by_NID, (const void *, int, int))                                      \
    X(void *, X509_CRL_get_ext, (const void *, int))                                               \
    X(void *, X509_EXTENSION_get_data, (void *))                                                   \
    X(const void *, X509_CRL_get0_lastUpdate, (const void *))                                      \
    X(void *, X509_CRL_get_REVOKED, (void *))                                                      \
    X(const void *, X509_REVOKED_get0_serialNumber, (const void *))                                \
    X(void *, ASN1_TIME_new, (void))                                                               \
    X(int, ASN1_TIME_set_string, (void *, const char *))                                           \
    X(void, ASN1_TIME_free, (void *))                                                              \
    X(int, EVP_DigestSignInit, (void *, void *, const void *, void *, void *))                     \
    X(int, EVP_DigestSign, (void *, uint8_t *, size_t *, const uint8_t *, size_t))                 \
    X(int, X509_check_private_key, (const void *, const void *))                                   \
    X(int, i2d_X509, (const void *, uint8_t **))                                                   \
    X(int, i2d_X509_CRL, (const void *, uint8_t **))                                               \
    X(void *, PEM_read_bio_X509_CRL, (void *, void *, br_ssl_password_fn *, void *))               \
    X(const void *, TLS_method, (void))                                                            \
    X(void *, SSL_CTX_new, (const void *))                                                         \
    X(void, SSL_CTX_free, (void *))                                                                \
    X(long, SSL_CTX_ctrl, (void *, int, long, void *))                                             \
    X(int, SSL_CTX_set_num_tickets, (void *, size_t))                                              \
    X(int, SSL_CTX_set_ciphersuites, (void *, const char *))                                       \
    X(void, SSL_CTX_set_security_level, (void *, int))                                             \
    X(void, SSL_CTX_set_verify, (void *, int, int (*)(int, void *)))                               \
    X(void, SSL_CTX_set_verify_depth, (void *, int))                                               \
    X(void, SSL_CTX_set_cert_verify_callback, (void *, int (*)(void *, void *), void *))           \
    X(void *, SSL_CTX_get_cert_store, (const void *))                                              \
    X(int, SSL_CTX_use_cert_and_key, (void *, void *, void *, void *, int))                        \
    X(void *, SSL_new, (void *))                                                                   \
    X(void, SSL_free, (void *))                                                                    \
    X(void, SSL_set_bio, (void *, void *, void *))                                                 \
    X(void, SSL_set_connect_state, (void *))                                                       \
    X(void, SSL_set_accept_state, (void *))                                                        \
    X(int, SSL_read, (void *, void *, int))                                                        \
    X(int, SSL_write, (void *, const void *, int))                                                 \
    X(int, SSL_key_update, (void *, int))                                                          \
    X(int, SSL_get_error, (const void *, int))                                                     \
    X(int, SSL_has_pending, (const void *))                                                        \
    X(int, SSL_is_init_finished, (const void *))                                                   \
    X(long, SSL_get_verify_result, (const void *))                                                 \
    X(void *, SSL_get_peer_cert_chain, (const void *))                                             \
    X(void *, SSL_get0_verified_chain, (const void *))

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
    void *context; /* the one SSL_CTX */
    void *roots;   /* a stack of the authorities' certificates */
    void *anchors; /* borrowed from it: the intermediates whose issuers it lacks */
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
    uint64_t renewals; /* of `files` */
    void *transport;  /* the BIO_METHOD of sessions */
    void *epoch;      /* 1970, as an ASN1_TIME */
    uint8_t *serials; /* of the last CRL */
    void *signer;     /* the certificate of the last note, and the SHA-256 of its chain */
    uint8_t signer_digest[BRUIT_TLS_MARK_SIZE];
};

/* ---- tls.c ---- */

/* Fills in the functions. */
bool br_ssl_load(struct br_ssl *ssl);
/* The first certificate of `chain` in DER, or NULL. It belongs to `ssl`, and lasts until the next call. */
void *br_ssl_read_signer(struct br_ssl *ssl, struct bruit_bytes chain);
/* A new value for `epoch`, or NULL without memory. */
void *br_ssl_new_epoch(const struct br_ssl *ssl);
#define BR_SSL_MISSING \
    "TLS needs OpenSSL's libssl, version 3 or 4, which was not found (on Debian: apt-get install libssl3)"

/* ---- pem.c ---- */

size_t br_ssl_count_in_pem(struct bruit_bytes pem, const char *text);
bool br_ssl_has_whole_blocks(struct bruit_bytes pem);
/* Returns NULL, or a sentence about a block that OpenSSL skips in silence, so that an operator would rely on it. */
const char *br_ssl_find_skipped_blocks(struct bruit_bytes pem);

/* ---- x509.c ---- */

/* A BIO that borrows `pem`, or NULL; and a stack of its certificates, or NULL if damaged. The caller frees them. */
void *br_ssl_open_pem(const struct br_ssl *ssl, struct bruit_bytes pem);
void *br_ssl_read_certificates(const struct br_ssl *ssl, struct bruit_bytes pem);
/* Does a stack have two certificates that are no authority's? Only the first would count. */
bool br_ssl_has_second_leaf(const struct br_ssl *ssl, const void *chain);
bool br_ssl_mark_key(const struct br_ssl *ssl, const void *certificate, uint8_t *out);

int br_ssl_read_files(struct br_ssl *ssl, const struct bruit_tls_pem *pem, struct br_ssl_files *out, const char **why);
void br_ssl_free_files(const struct br_ssl *ssl, struct br_ssl_files *files);
/* It verifies nothing. `roots`, or NULL, may extend the expiry. The caller frees out->names, also after false. */
bool br_ssl_identify(const struct br_ssl *ssl, const void *chain, const void *roots, struct br_ssl_identity *out);
/* Verifies the peer of a finished handshake by the present files. The caller frees out->names, also after false. */
bool br_ssl_verify_peer(const struct br_ssl *ssl, const void *connection, bool is_dialler, struct br_ssl_identity *out);
struct bruit_tls_identity br_ssl_describe(const struct br_ssl *ssl, const struct br_ssl_identity *identity);
bruit_time br_ssl_authority_lasts(void *context, const uint8_t mark[BRUIT_TLS_MARK_SIZE]);
/* The sentence for an X509_V_ERR, about our own certificate or the peer's. */
const char *br_ssl_verify_text(long error, bool is_ours);

int64_t br_ssl_seconds_of(const struct br_ssl *ssl, const void *moment);
struct bruit_bytes br_ssl_bytes_of_string(const struct br_ssl *ssl, const void *string);
bool br_ssl_mark_serial(const struct br_ssl *ssl, const uint8_t *issuer, const void *serial, uint8_t *out);
bool br_ssl_has_key(const struct br_ssl *ssl, const void *certificate, const uint8_t *key);
void *br_ssl_find_listed_issuer(const struct br_ssl *ssl, const void *listed, void *certificate);

/* ---- revocation.c ---- */

/* False for what may be a delta or a part, which must not replace the whole. */
bool br_ssl_is_complete_crl(const struct br_ssl *ssl, const void *crl);
/* The digest with which this key signs a note. */
const void *br_ssl_digest_for(const struct br_ssl *ssl, const void *key);
int br_ssl_verify_note(void *context, const struct bruit_tls_proof *proof, struct bruit_tls_crl *crl);

#endif
