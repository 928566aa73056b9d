/*
 * The frames inside a TLS connection between members (docs/spec/wire/tls.md).
 *
 *     frame    type:u8  size:u24  body[size]
 *     hello    size:u8 name  size:u8 label  ledger  size:u8 pattern  mode:u8  size:u8 sample  [count:u8 sums[8]...]
 *     update   count:u8 keys...  (size:u32 note)...
 *     key      generation:u32  id:u32  age_ms:u64  flags:u8  secret[32]  ledger
 *     ledger   count:u8  (authority[32] digest[32])...
 *
 * A *ledger* sums up notes: for each authority, a digest of the IDs of the notes that it has signed, or zeros. Readers
 * skip unknown frames, and the bytes after a hello.
 */
#ifndef BR_CODEC_TLS_CONTROL_H
#define BR_CODEC_TLS_CONTROL_H

#include "base/bytes.h"

#include <bruit/tls.h>

enum br_control_type {
    BR_CONTROL_DATA,    /* bytes of the stream or link */
    BR_CONTROL_HELLO,   /* the first frame of each side */
    BR_CONTROL_UPDATE,  /* the second one; again on a link whenever notes or keys change */
    BR_CONTROL_REFUSAL, /* u8: enum br_tls_refusal. The last frame, unless 5 and our label announce a proof */
    BR_CONTROL_TOKEN,   /* the record of a signed token; before an update */
    BR_CONTROL_PROOF,   /* the note that bans the receiver. It follows the refusal */
};

enum br_tls_refusal {
    BR_REFUSAL_OTHER,
    BR_REFUSAL_NAME,
    BR_REFUSAL_REVOKED,
    BR_REFUSAL_LABEL,
    BR_REFUSAL_STRANGER,   /* the dialler wanted another member */
    BR_REFUSAL_NOTES,      /* a note was forged, or found no room */
    BR_REFUSAL_AUTHORITY,  /* it was dropped after the handshake had begun */
    BR_REFUSAL_MODE,       /* one side requires TLS, and the other does not send with it */
    BR_REFUSAL_GOSSIP_KEY, /* one side sends with a gossip key, or with none, and the other cannot read that */
    BR_REFUSAL_COUNT,
};

#define BR_CONTROL_HEAD 4
#define BR_LEDGER_ENTRY (2 * (size_t)BRUIT_TLS_MARK_SIZE)
#define BR_LEDGER_SIZE_MAX (BRUIT_TLS_AUTHORITIES_MAX * BR_LEDGER_ENTRY)
#define BR_KEY_SECRET_SIZE 32
#define BR_KEY_SIZE_MAX (18 + BR_KEY_SECRET_SIZE + BR_LEDGER_SIZE_MAX)
/* 35 years. No arithmetic on ages overflows below it. */
#define BR_KEY_AGE_MAX_MS (UINT64_C(1) << 40)
#define BR_UPDATE_KEYS_MAX 2
/* A hello has a sum for each part of the signed tokens, so that one difference does not make a peer send them all. */
#define BR_TOKEN_BUCKETS 32
#define BR_TOKEN_SUM_SIZE 8
/* A revoked host can ask for a proof with each handshake, and both must fit into what a stranger may send. */
#define BR_PROOF_SIZE_MAX 49152
/* Of any frame but an update, a token, a proof and data. Half of it is room for later releases. */
#define BR_CONTROL_SIZE_MAX 4096
#define BR_UPDATE_SIZE_MAX \
    (1 + BR_UPDATE_KEYS_MAX * BR_KEY_SIZE_MAX + 4 * (size_t)BRUIT_TLS_NOTES_MAX + BRUIT_TLS_NOTES_SIZE_MAX)

struct br_tls_hello {
    struct bruit_bytes name;
    struct bruit_bytes label;
    struct bruit_bytes ledger; /* with all authorities that the sender trusts */
    struct bruit_bytes pattern;
    uint8_t mode;                  /* enum bruit_tls_mode */
    struct bruit_bytes sample;     /* at `accept`: a frame as the sender writes it without TLS */
    struct bruit_bytes token_sums; /* missing sums are zero */
};

struct br_tls_key {
    uint32_t generation;
    uint32_t id;
    uint64_t age_ms;
    bool is_exposed; /* one of its holders admits certificates that another does not */
    bool is_urgent;  /* its maker admits fewer certificates than before, so the older keys must go soon */
    struct bruit_bytes secret;
    struct bruit_bytes ledger; /* of the notes under which it was made, without zeros */
};

struct br_tls_update {
    struct br_tls_key keys[BR_UPDATE_KEYS_MAX]; /* the one in use, then a newer one */
    uint8_t key_count;
    struct bruit_bytes notes; /* for br_tls_update_next_note() */
};

/* Each decoder returns 0, or BRUIT_EFORMAT. What it fills points into `body`. */
int br_tls_hello_decode(struct br_tls_hello *out, struct bruit_bytes body);
void br_tls_hello_encode(struct br_writer *w, const struct br_tls_hello *hello);

int br_tls_update_decode(struct br_tls_update *out, struct bruit_bytes body);
/* Writes the keys. br_tls_update_write_note() follows for each note. */
void br_tls_update_encode(struct br_writer *w, const struct br_tls_update *update);
void br_tls_update_write_note(struct br_writer *w, struct bruit_bytes note);
/* `r` reads `notes`. False after the last. */
bool br_tls_update_next_note(struct br_reader *r, struct bruit_bytes *note);

/* The digest that a ledger has for this authority; NULL if it lacks the authority. */
const uint8_t *br_ledger_find(struct bruit_bytes ledger, const uint8_t *authority);

/* A byte that counts items of `item_size`, and the items. The writer fails if there are too many. */
struct bruit_bytes br_read_counted(struct br_reader *r, size_t item_size);
void br_write_counted(struct br_writer *w, struct bruit_bytes items, size_t item_size);

#endif
