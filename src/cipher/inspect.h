/*
 * What the agent must know of a note before it brings that into the cluster. Members never judge a peer's notes by
 * this: it depends on the date and on their own files, and they would disagree. revocation.c has the code.
 */
#ifndef BR_CIPHER_INSPECT_H
#define BR_CIPHER_INSPECT_H

#include <bruit/tls.h>

#define BR_NOTE_FACTS_MARKS_MAX 12

struct br_note_facts {
    /* Of the signer's certificate, and of the listed authorities above it. */
    uint8_t marks[BR_NOTE_FACTS_MARKS_MAX * BRUIT_TLS_MARK_SIZE];
    size_t marks_size;
    int64_t valid_from; /* of the signer's certificate, in seconds since 1970 */
    int64_t expires;    /* the first of all those certificates */

    bool has_scope;                     /* it is a CRL with an issuing distribution point */
    uint8_t scope[BRUIT_TLS_MARK_SIZE]; /* the SHA-256 of that extension, or zeros */
};

/* `provider` is from bruit_tls_openssl(), and has verified `proof`. Returns false without memory. */
bool br_ssl_inspect_note(const struct bruit_tls_provider *provider, const struct bruit_tls_proof *proof,
                         struct br_note_facts *out);

#endif
