/* Signatures for notes; see sign.h. revocation.c checks them. */
#include "cipher/sign.h"

#include "base/bytes.h"
#include "base/check.h"
#include "cipher/libssl.h"

#include <limits.h>

#define SIGNER_CHAIN_SIZE_MAX 16384
#define NID_COMMON_NAME 13

struct br_signer {
    struct br_ssl ssl; /* without a context, a cipher or a transport */
    EVP_PKEY *key;
    uint8_t chain[SIGNER_CHAIN_SIZE_MAX];
    size_t chain_size;
    uint8_t mark[BRUIT_TLS_MARK_SIZE];
    uint8_t *crl; /* in DER */
    struct br_ssl_identity member;
    bool has_issued_member, has_member_of_group;
};

const char *br_signer_open(struct br_signer **out)
{
    struct br_ssl found = {0};
    *out = NULL;
    const char *missing = br_ssl_load(&found);
    if (missing != NULL)
        return missing;
    *out = found.CRYPTO_zalloc(sizeof **out, "", 0);
    if (*out == NULL)
        return "out of memory";
    (*out)->ssl = found;
    (*out)->ssl.epoch = br_ssl_new_epoch(&found);
    return (*out)->ssl.epoch == NULL ? "out of memory" : NULL;
}

void br_signer_close(struct br_signer *signer)
{
    if (signer == NULL)
        return;
    signer->ssl.ASN1_TIME_free(signer->ssl.epoch);
    br_ssl_free_certificates(&signer->ssl, signer->ssl.files.roots);
    signer->ssl.X509_free(signer->ssl.signer);
    signer->ssl.EVP_PKEY_free(signer->key);
    signer->ssl.CRYPTO_free(signer->crl, "", 0);
    signer->ssl.CRYPTO_free(signer->member.names, "", 0);
    signer->ssl.CRYPTO_free(signer, "", 0);
}

static bool add_to_chain(struct br_signer *signer, const X509 *certificate)
{
    uint8_t *end = signer->chain + signer->chain_size;
    int size = signer->ssl.i2d_X509(certificate, NULL);
    if (size <= 0 || (size_t)size > sizeof signer->chain - signer->chain_size)
        return false;
    signer->chain_size += (size_t)size;
    return signer->ssl.i2d_X509(certificate, &end) == size && br_ssl_mark_key(&signer->ssl, certificate, signer->mark);
}

/* A note carries one certificate: that of the issuer of `crl`, or without one that of our key. */
static const char *take_chain(struct br_signer *signer, struct bruit_bytes certificates, X509_CRL *crl)
{
    const struct br_ssl *ssl = &signer->ssl;
    OPENSSL_STACK *list = br_ssl_read_certificates(ssl, certificates);
    int count = ssl->OPENSSL_sk_num(list), first = 0;
    const char *wrong = NULL;
    BR_ASSERT(signer->chain_size == 0);
    for (; first < count; first++) {
        X509 *certificate = ssl->OPENSSL_sk_value(list, first);
        if ((crl != NULL ? ssl->X509_CRL_verify(crl, ssl->X509_get0_pubkey(certificate))
                         : ssl->X509_check_private_key(certificate, signer->key)) == 1)
            break;
    }
    if (first >= count)
        wrong = count < 1     ? "the signer's file has no certificate in PEM, or a damaged one"
                : crl != NULL ? "no certificate in the signer's file has signed the CRL"
                              : "no certificate in the signer's file belongs to the key";
    else if (!add_to_chain(signer, ssl->OPENSSL_sk_value(list, first)))
        wrong = "the signer's certificate is too large";
    br_ssl_free_certificates(ssl, list);
    ssl->ERR_clear_error();
    return wrong;
}

const char *br_signer_take_key(struct br_signer *signer, struct bruit_bytes certificates, struct bruit_bytes key)
{
    const struct br_ssl *ssl = &signer->ssl;
    BIO *bio = br_ssl_open_pem(ssl, key);
    BR_ASSERT(signer->key == NULL);
    signer->key = bio == NULL ? NULL : ssl->PEM_read_bio_PrivateKey(bio, NULL, NULL, NULL);
    (void)ssl->BIO_free(bio);
    return signer->key == NULL ? "the signer's key is not in PEM, or the password is wrong"
                               : take_chain(signer, certificates, NULL);
}

const char *br_signer_take_crl(struct br_signer *signer, struct bruit_bytes certificates, struct bruit_bytes crl,
                               struct bruit_bytes *der)
{
    const struct br_ssl *ssl = &signer->ssl;
    const uint8_t *rest = crl.data;
    BR_ASSERT(signer->crl == NULL);
    X509_CRL *list = crl.size == 0 ? NULL : ssl->d2i_X509_CRL(NULL, &rest, (long)crl.size);
    bool is_single = rest == crl.data + crl.size;
    if (list == NULL) {
        BIO *bio = br_ssl_open_pem(ssl, crl);
        list = bio == NULL ? NULL : ssl->PEM_read_bio_X509_CRL(bio, NULL, NULL, NULL);
        is_single = br_ssl_count_in_pem(crl, " CRL-----") <= 2 && br_ssl_has_whole_blocks(crl);
        (void)ssl->BIO_free(bio);
    }
    int size = list == NULL ? 0 : ssl->i2d_X509_CRL(list, &signer->crl);
    *der = br_bytes(signer->crl, size > 0 ? (size_t)size : 0);
    const char *wrong = size <= 0    ? "the file has no CRL, neither in PEM nor in DER"
                        : !is_single ? "the file has several CRLs, or a damaged rest: give each in a file of its own"
                        : !br_ssl_is_complete_crl(ssl, list)
                            ? "the CRL is a delta, is indirect, is only for some reasons or for authorities, or has "
                              "an unknown critical extension: give a complete one"
                            : take_chain(signer, certificates, list);
    ssl->X509_CRL_free(list);
    return wrong;
}

struct bruit_bytes br_signer_chain(const struct br_signer *signer)
{
    return br_bytes(signer->chain, signer->chain_size);
}

const uint8_t *br_signer_mark(const struct br_signer *signer)
{
    return signer->mark;
}

const char *br_signer_sign(const struct br_signer *signer, struct bruit_bytes text,
                           uint8_t signature[BR_SIGNATURE_SIZE_MAX], size_t *size)
{
    const struct br_ssl *ssl = &signer->ssl;
    BR_ASSERT(signer->key != NULL);
    EVP_MD_CTX *context = ssl->EVP_MD_CTX_new();
    *size = BR_SIGNATURE_SIZE_MAX;
    bool is_signed =
        context != NULL &&
        ssl->EVP_DigestSignInit(context, NULL, br_ssl_digest_for(ssl, signer->key), NULL, signer->key) == 1 &&
        ssl->EVP_DigestSign(context, signature, size, text.data, text.size) == 1;
    ssl->EVP_MD_CTX_free(context);
    return is_signed ? NULL : "OpenSSL cannot sign with this key and SHA-256: use an administrator's certificate";
}

const char *br_signer_trust(struct br_signer *signer, struct bruit_bytes authorities)
{
    struct br_ssl *ssl = &signer->ssl;
    BR_ASSERT(signer->key != NULL && ssl->files.roots == NULL);
    ssl->files.roots = br_ssl_read_certificates(ssl, authorities);
    if (ssl->OPENSSL_sk_num(ssl->files.roots) < 1)
        return "the file of the old CA has no certificate in PEM, or a damaged one";
    X509 *own = ssl->d2i_X509(NULL, &(const uint8_t *){signer->chain}, (long)signer->chain_size);
    if (own != NULL && ssl->OPENSSL_sk_push(ssl->files.roots, own) > 0)
        return NULL;
    ssl->X509_free(own);
    return "out of memory";
}

bool br_signer_verify(struct br_signer *signer, const struct bruit_tls_proof *proof)
{
    BR_ASSERT(!proof->is_crl);
    return br_ssl_verify_note(&signer->ssl, proof, &(struct bruit_tls_crl){0}) == 0;
}

struct br_signer_label br_signer_label_of(struct br_signer *signer, const struct bruit_tls_proof *proof)
{
    struct br_ssl *ssl = &signer->ssl;
    struct br_signer_label label = {.name = ""};
    const X509 *certificate = br_ssl_read_signer(ssl, proof->chain);
    if (certificate != NULL && br_ssl_mark_key(ssl, certificate, label.key)) /* without a name it writes nothing */
        (void)ssl->X509_NAME_get_text_by_NID(ssl->X509_get_subject_name(certificate), NID_COMMON_NAME, label.name,
                                             sizeof label.name);
    ssl->ERR_clear_error();
    return label;
}

/* Do signatures lead from the first certificate up to `key`? The list may have any order, and foreign certificates. */
static bool is_below_key(const struct br_ssl *ssl, const OPENSSL_STACK *list, EVP_PKEY *key)
{
    int count = ssl->OPENSSL_sk_num(list);
    unsigned reached = 1;
    BR_ASSERT(count >= 1 && count <= BR_SSL_CHAIN_MAX);
    for (int round = 0; round < count; round++)
        for (int i = 0; i < count; i++) {
            X509 *certificate = ssl->OPENSSL_sk_value(list, i);
            if (!(reached >> i & 1))
                continue;
            if (ssl->X509_verify(certificate, key) == 1)
                return true;
            for (int k = 1; k < count; k++)
                if (ssl->X509_verify(certificate, ssl->X509_get0_pubkey(ssl->OPENSSL_sk_value(list, k))) == 1)
                    reached |= 1u << k;
        }
    return false;
}

/* A group's host gives its certificate no subject, and the dates of its issuer. */
static bool is_dated_by_invitation(const struct br_ssl *ssl, const OPENSSL_STACK *chain)
{
    const X509 *own = ssl->OPENSSL_sk_value(chain, 0);
    bool is_shared = false;
    for (int i = 1; i < ssl->OPENSSL_sk_num(chain); i++)
        is_shared |= br_ssl_seconds_of(ssl, ssl->X509_get0_notBefore(own)) ==
                     br_ssl_seconds_of(ssl, ssl->X509_get0_notBefore(ssl->OPENSSL_sk_value(chain, i)));
    return is_shared && ssl->X509_NAME_get_text_by_NID(ssl->X509_get_subject_name(own), NID_COMMON_NAME, NULL, 0) < 0;
}

const char *br_signer_identify(struct br_signer *signer, struct bruit_bytes pem, struct bruit_tls_identity *out)
{
    const struct br_ssl *ssl = &signer->ssl;
    OPENSSL_STACK *list = br_ssl_read_certificates(ssl, pem);
    const char *wrong = NULL;
    BR_ASSERT(signer->member.names == NULL);
    if (!br_ssl_identify(ssl, list, NULL, &signer->member))
        wrong = "it needs 1 to 6 undamaged certificates in PEM";
    else if (ssl->X509_check_ca(ssl->OPENSSL_sk_value(list, 0)) != 0)
        wrong = "it is an authority's, or can issue others as one does, so no member can have it: give the member's "
                "own. Only a CRL bans an issuer";
    else if (br_ssl_has_second_leaf(ssl, list))
        wrong = "it has several members' certificates: repeat the command for each, in a file of its own";
    *out = br_ssl_describe(ssl, &signer->member);
    signer->has_member_of_group = wrong == NULL && is_dated_by_invitation(ssl, list);
    signer->has_issued_member = wrong == NULL && signer->key != NULL && is_below_key(ssl, list, signer->key);
    br_ssl_free_certificates(ssl, list);
    ssl->ERR_clear_error();
    return wrong;
}

void br_signer_visit_further_names(struct br_signer *signer, struct bruit_bytes pem, br_signer_name_fn *visit,
                                   void *context)
{
    const struct br_ssl *ssl = &signer->ssl;
    OPENSSL_STACK *list = br_ssl_read_certificates(ssl, pem);
    X509 *first = ssl->OPENSSL_sk_value(list, 0);
    OPENSSL_STACK *names = first == NULL ? NULL : ssl->X509_get_ext_d2i(first, BR_NID_subject_alt_name, NULL, NULL);
    for (int i = 1, type; i < ssl->OPENSSL_sk_num(names); i++) {
        const ASN1_STRING *value = ssl->GENERAL_NAME_get0_value(ssl->OPENSSL_sk_value(names, i), &type);
        if (type == BR_GEN_DNS || type == BR_GEN_IPADD)
            visit(context, type == BR_GEN_IPADD, br_ssl_bytes_of_string(ssl, value));
    }
    ssl->GENERAL_NAMES_free(names);
    br_ssl_free_certificates(ssl, list);
    ssl->ERR_clear_error();
}

const char *br_signer_mark_authorities(struct br_signer *signer, struct bruit_bytes pem,
                                       uint8_t marks[BRUIT_TLS_AUTHORITIES_MAX][BRUIT_TLS_MARK_SIZE], size_t *count)
{
    const struct br_ssl *ssl = &signer->ssl;
    OPENSSL_STACK *list = br_ssl_read_certificates(ssl, pem);
    const char *wrong = NULL;
    int root_count = 0;
    if (!br_ssl_identify(ssl, list, NULL, &signer->member))
        wrong = "the file needs 1 to 6 undamaged certificates in PEM";
    else if (br_ssl_describe(ssl, &signer->member).lasts == 0)
        wrong = "this CA has expired: make a new one with \"bruit tls ca -out=new\"";
    for (*count = 0; wrong == NULL && (int)*count < ssl->OPENSSL_sk_num(list); ++*count) {
        X509 *certificate = ssl->OPENSSL_sk_value(list, (int)*count);
        root_count += ssl->X509_verify(certificate, ssl->X509_get0_pubkey(certificate)) == 1;
        if (ssl->X509_check_ca(certificate) == 0 || !br_ssl_mark_key(ssl, certificate, marks[*count]))
            wrong = "the file has a certificate that is no CA's: give the new ca.pem";
        else if (root_count > 1)
            wrong = "the file has several CAs: give the new one alone";
    }
    br_ssl_free_certificates(ssl, list);
    ssl->ERR_clear_error();
    return wrong;
}

struct bruit_tls_identity br_signer_describe(const struct br_signer *signer)
{
    return br_ssl_describe(&signer->ssl, &signer->member);
}

bool br_signer_has_untrusted_root(const struct br_signer *signer, struct bruit_bytes pem, struct bruit_bytes trusted)
{
    const struct br_ssl *ssl = &signer->ssl;
    OPENSSL_STACK *list = br_ssl_read_certificates(ssl, pem);
    bool has_untrusted_root = false, has_trusted_intermediate = false;
    for (int i = 0; i < ssl->OPENSSL_sk_num(list); i++) {
        X509 *certificate = ssl->OPENSSL_sk_value(list, i);
        uint8_t mark[BRUIT_TLS_MARK_SIZE];
        bool is_root = ssl->X509_verify(certificate, ssl->X509_get0_pubkey(certificate)) == 1;
        bool is_marked = br_ssl_mark_key(ssl, certificate, mark), is_trusted = false;
        for (size_t at = 0; is_marked && at + sizeof mark <= trusted.size; at += sizeof mark)
            is_trusted |= memcmp(trusted.data + at, mark, sizeof mark) == 0;
        has_untrusted_root |= is_root && !is_trusted;
        has_trusted_intermediate |= !is_root && is_trusted;
    }
    br_ssl_free_certificates(ssl, list);
    ssl->ERR_clear_error();
    return has_untrusted_root && !has_trusted_intermediate;
}

bool br_signer_has_issued(const struct br_signer *signer)
{
    return signer->has_issued_member;
}

bool br_signer_is_of_group(const struct br_signer *signer)
{
    return signer->has_member_of_group;
}
