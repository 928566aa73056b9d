/*
 * A note: a signed revocation (docs/spec/wire/tls.md). This file has its bytes; the provider checks the signature.
 *
 *     note    "bruit note 1\n"  is_crl:u8  authority[32]  size:u32  body[size]  size:u16  signature[size]  chain
 *     order   nonce[16]  size:u8 pattern  size:u8 name  count:u8 marks[32]...  lift:u8  count:u8 notes[32]...
 *             and if lift is 1: valid_from:u64
 *     crl     issuer[32]  signed part
 *
 * The body is an order or a CRL. The *text* of a note is all before the size of the signature. Of an order it is what
 * is signed. Its SHA-256 is the ID: a signature has several valid forms, so it must not count. The issuer of a CRL must
 * count, because it decides what is banned. Else an intermediate could sign its root's CRL, and take that one's place.
 */
#ifndef BR_CODEC_TLS_NOTE_H
#define BR_CODEC_TLS_NOTE_H

#include "base/bytes.h"

#include <bruit/tls.h>

/* A nonce is `series[8] count:u64`. An order replaces one that differs from it only by a lower count. */
#define BR_ORDER_NONCE_SIZE 16
#define BR_ORDER_SERIES_SIZE 8
/* The size of an order's note. Whoever passes one on can pad its chain, but not until the others find no room. */
#define BR_ORDER_NOTE_SIZE_MAX 8192

/* From this many notes on, the agent warns that the table fills up. The remedy, a change of CA, takes time. */
#define BR_NOTES_WARNING_PERCENT 75

/*
 * Either lift ends the earlier notes that the order lists. It names them, so it never ends one that it did not know.
 * A readmission carries the keys that stay banned itself: a repeat elsewhere may delete the notes that it lists.
 */
enum br_lift {
    BR_LIFT_NAME = 1, /* a readmission: the order bans its name only for certificates from before `valid_from` */
    BR_LIFT_ALL = 2,
};

struct br_order {
    struct bruit_bytes nonce;   /* the same ban can be given again after it was lifted */
    struct bruit_bytes pattern; /* of the cluster: the name means nothing in one with other names */
    struct bruit_bytes name;    /* banned or readmitted, unless it is empty */
    struct bruit_bytes marks;   /* banned */
    uint8_t lift;               /* enum br_lift, or 0 */
    struct bruit_bytes lifted;  /* IDs of notes */
    uint64_t valid_from;        /* with BR_LIFT_NAME, in seconds since 1970; otherwise 0 */
};

struct br_tls_note {
    struct bruit_tls_proof proof;
    struct bruit_bytes text;
    struct br_order order;  /* all zero in a CRL */
    struct bruit_bytes crl; /* the body, which begins with the mark of the issuer; empty in an order */
};

/* Returns 0, or BRUIT_EFORMAT. `out` points into `bytes`. */
int br_tls_note_decode(struct br_tls_note *out, struct bruit_bytes bytes);

/* These write the text of a note, which br_tls_note_finish() completes. */
void br_tls_note_write_order(struct br_writer *w, const uint8_t *authority, const struct br_order *order);
void br_tls_note_write_crl(struct br_writer *w, const uint8_t *authority, const uint8_t *issuer,
                           struct bruit_bytes crl);
void br_tls_note_finish(struct br_writer *w, struct bruit_bytes signature, struct bruit_bytes chain);

/* Is `one` an order that replaces `other`? */
bool br_tls_note_repeats(const struct br_tls_note *one, const struct br_tls_note *other);

/* Is `mark` among `marks`? */
bool br_marks_have(struct bruit_bytes marks, const uint8_t *mark);

/*
 * The record of a signed token has the form of a note whose `is_crl` is 2, which br_tls_note_decode() refuses:
 *
 *     body    hash[32]  size:u8 name  rights
 */
struct br_token_record {
    struct bruit_bytes bytes; /* all of it: at most BR_ORDER_NOTE_SIZE_MAX */
    struct bruit_tls_proof proof;
    const uint8_t *hash; /* the SHA-256 of the secret */
    struct bruit_bytes name;
    struct bruit_bytes rights; /* such as "write key:a/ read key:b/"; empty in a removal */
};

/* A CA signs so many tokens, with the removed ones. The rest of the table is for a second CA, and for removals. */
#define BR_TOKENS_MAX 16384
#define BR_TOKEN_RECORDS_MAX 65536
/* Of the records in one request to an agent, whose loop waits while it verifies them. */
#define BR_TOKEN_BATCH_SIZE_MAX 65536

/* Returns 0, or BRUIT_EFORMAT. `out` points into `bytes`. */
int br_token_record_decode(struct br_token_record *out, struct bruit_bytes bytes);
/* Writes the text with the hash, name and rights of `record`. br_tls_note_finish() completes it. */
void br_token_record_write(struct br_writer *w, const uint8_t *authority, const struct br_token_record *record);

static inline bool br_token_record_removes(const struct br_token_record *record)
{
    return record->rights.size == 0;
}

#endif
