/*
 * OpenSSL's types under their own names, so that the compiler tells a key from a certificate, and the build still
 * needs no OpenSSL. OPENSSL_STACK stands for each STACK_OF(). tests/cipher/declarations.py compiles this beside the
 * real headers.
 */
#ifndef BR_CIPHER_TYPES_H
#define BR_CIPHER_TYPES_H

/*
 * The version in the names of OpenSSL's libraries: that of the system's headers, or 3 if the build has none.
 * -DBRUIT_OPENSSL_VERSION=4 chooses another. Debian keeps configuration.h by processor, and opensslv.h needs it.
 */
#if !defined(BRUIT_OPENSSL_VERSION) && __has_include(<openssl/configuration.h>)
#include <openssl/opensslv.h>
#define BRUIT_OPENSSL_VERSION OPENSSL_SHLIB_VERSION
#elif !defined(BRUIT_OPENSSL_VERSION)
#define BRUIT_OPENSSL_VERSION 3
#endif

#define BR_OPENSSL_QUOTE(version) #version
#define BR_OPENSSL_TEXT(version) BR_OPENSSL_QUOTE(version)
/* `name` is "ssl" or "crypto". Both macros need base/loader/library.h. */
#define BR_OPENSSL_FILE(name) BR_LIBRARY_FILE(name, BR_OPENSSL_TEXT(BRUIT_OPENSSL_VERSION))
#define BR_OPENSSL_MISSING(name) \
    "OpenSSL's " BR_LIBRARY_MISSING(BR_OPENSSL_FILE(name), "libssl" BR_OPENSSL_TEXT(BRUIT_OPENSSL_VERSION))

typedef struct asn1_string_st ASN1_BIT_STRING;
typedef struct asn1_string_st ASN1_INTEGER;
typedef struct asn1_string_st ASN1_OCTET_STRING;
typedef struct asn1_string_st ASN1_STRING;
typedef struct asn1_string_st ASN1_TIME;
typedef struct bignum_st BIGNUM;
typedef struct bio_st BIO;
typedef struct bio_method_st BIO_METHOD;
typedef struct conf_st CONF;
typedef struct engine_st ENGINE;
typedef struct evp_cipher_st EVP_CIPHER;
typedef struct evp_cipher_ctx_st EVP_CIPHER_CTX;
typedef struct evp_md_st EVP_MD;
typedef struct evp_md_ctx_st EVP_MD_CTX;
typedef struct evp_pkey_st EVP_PKEY;
typedef struct evp_pkey_ctx_st EVP_PKEY_CTX;
typedef struct GENERAL_NAME_st GENERAL_NAME;
typedef struct stack_st OPENSSL_STACK;
typedef struct ossl_lib_ctx_st OSSL_LIB_CTX;
typedef struct ssl_st SSL;
typedef struct ssl_ctx_st SSL_CTX;
typedef struct ssl_method_st SSL_METHOD;
typedef struct x509_st X509;
typedef struct v3_ext_ctx X509V3_CTX;
typedef struct X509_crl_st X509_CRL;
typedef struct X509_extension_st X509_EXTENSION;
typedef struct X509_name_st X509_NAME;
typedef struct X509_req_st X509_REQ;
typedef struct x509_revoked_st X509_REVOKED;
typedef struct x509_store_st X509_STORE;
typedef struct x509_store_ctx_st X509_STORE_CTX;
typedef struct X509_VERIFY_PARAM_st X509_VERIFY_PARAM;

#endif
