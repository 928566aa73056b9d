/* Signs the notes of <bruit/tls.h>, for `bruit revoke`. OpenSSL's libssl is loaded for it. */
#ifndef BR_CIPHER_SIGN_H
#define BR_CIPHER_SIGN_H

#include <bruit/tls.h>

/* That of an RSA key of 16,384 bits. */
#define BR_SIGNATURE_SIZE_MAX 2048

struct br_signer;

/* All functions that can fail return NULL, or a static sentence. Close *out in any case. */
const char *br_signer_open(struct br_signer **out);
void br_signer_close(struct br_signer *signer);

/*
 * Each takes `certificates` in PEM, of which the signer is the one that belongs to the key, or that has signed the CRL.
 * OpenSSL asks at the terminal for the password of a key that has one.
 */
const char *br_signer_take_key(struct br_signer *signer, struct bruit_bytes certificates, struct bruit_bytes key);
/* `crl` is in PEM or DER. Sets *der, which the signer owns. */
const char *br_signer_take_crl(struct br_signer *signer, struct bruit_bytes certificates, struct bruit_bytes crl,
                               struct bruit_bytes *der);

/* The certificates in DER, the signer's first. */
struct bruit_bytes br_signer_chain(const struct br_signer *signer);
/* The mark of the signer's key. */
const uint8_t *br_signer_mark(const struct br_signer *signer);

/* Needs a key. */
const char *br_signer_sign(const struct br_signer *signer, struct bruit_bytes text,
                           uint8_t signature[BR_SIGNATURE_SIZE_MAX], size_t *size);

/* Needs a key. br_signer_verify() then accepts what a member would that trusts these CAs and the signer. */
const char *br_signer_trust(struct br_signer *signer, struct bruit_bytes authorities);
bool br_signer_verify(struct br_signer *signer, const struct bruit_tls_proof *proof);

/* Who has signed a proof. The issuer of a certificate chooses its name, so only the key tells signers apart. */
struct br_signer_label {
    uint8_t key[BRUIT_TLS_MARK_SIZE];
    char name[65]; /* the common name, which is foreign text; or empty */
};
/* It verifies nothing. The label is all zero if the certificate is unreadable. */
struct br_signer_label br_signer_label_of(struct br_signer *signer, const struct bruit_tls_proof *proof);

/* The names and marks of the first certificate in `pem`, which must be no authority's. The signer owns them. */
const char *br_signer_identify(struct br_signer *signer, struct bruit_bytes pem, struct bruit_tls_identity *out);

/* Visits the DNS names and addresses of the first certificate in `pem`, but not its first, which is the member's. */
typedef void br_signer_name_fn(void *context, bool is_address, struct bruit_bytes name);
void br_signer_visit_further_names(struct br_signer *signer, struct bruit_bytes pem, br_signer_name_fn *visit,
                                   void *context);

/* The marks of a CA and of its intermediates in `pem`, none of which has expired. */
const char *br_signer_mark_authorities(struct br_signer *signer, struct bruit_bytes pem,
                                       uint8_t marks[BRUIT_TLS_AUTHORITIES_MAX][BRUIT_TLS_MARK_SIZE], size_t *count);

/* After br_signer_mark_authorities(): the start of the first certificate, and how long all of them last. */
struct bruit_tls_identity br_signer_describe(const struct br_signer *signer);

/*
 * Has `pem` a root that a member with these trusted marks would not accept? A member that trusts an intermediate of
 * `pem` needs no root.
 */
bool br_signer_has_untrusted_root(const struct br_signer *signer, struct bruit_bytes pem, struct bruit_bytes trusted);

/* After br_signer_identify(): has the signer's key signed one of those certificates? */
bool br_signer_has_issued(const struct br_signer *signer);
/* After br_signer_identify(): has the member's certificate the dates of a group's invitation? */
bool br_signer_is_of_group(const struct br_signer *signer);

#endif
