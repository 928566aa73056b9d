/*
 * The datagrams of link monitoring (docs/spec/wire/watch.md), called *notes* in identifiers. They go only to
 * members that take part in it. watch.h explains the other words.
 *
 *     49  kind:u8  number:u32  from:name  and by kind:
 *
 *     ASK       flag:u8  subject:name                    the flag: the subject has refused our connection
 *     REPORT    finding:u8  subject:name  silence:u32    in milliseconds; `number` is that of the ask
 *               [port:u16  ip:name]                      where the witness knows the subject
 *     CALL      flag:u8                                  the flag: the sender is in a minority so far
 *     VERDICTS  (incarnation:u32  life:u32  cause:u8  subject:name  accuser:name)*
 *     RECEIPT                                            `number` is that of the verdicts
 *     COUNT     parts:u8  hash:u32*                      the present whose hash modulo `parts` is `number`
 *     BEACON    flags:u8  root:u64  stamp:u32  rank:u16  hops:u8  height:u8  left:u8
 *               (member:name  age:u8  depth:u8)*         `number` is a sum of the live members; see tree.h
 *
 * A name is its size in one byte, and its bytes. A reader ignores further bytes, and kinds that it does not know.
 */
#ifndef BR_DETECT_WATCH_MESSAGE_H
#define BR_DETECT_WATCH_MESSAGE_H

#include "codec/memberlist.h"

enum br_note_kind {
    BR_NOTE_ASK,
    BR_NOTE_REPORT,
    BR_NOTE_CALL,
    BR_NOTE_VERDICTS,
    BR_NOTE_RECEIPT,
    BR_NOTE_COUNT,
    BR_NOTE_BEACON,
};

/* A bit in the number of BR_NOTE_CALL: if the sender finds no majority, it will send its list of those who
 * answered. */
#define BR_CALL_SHARES 1u
/* The most hashes in one BR_NOTE_COUNT. The receiver searches all of them for each member. */
#define BR_COUNT_HASHES_MAX 512

/* What an indirect prober has found. */
enum br_prober_finding {
    BR_FOUND_NO_REPORT,
    BR_FOUND_NOTHING_YET,
    BR_FOUND_SILENT,
    BR_FOUND_REFUSED,
    BR_FOUND_HELD, /* a connection opens, and no ack comes */
    BR_FOUND_ALIVE,
};

enum br_beacon_flag {
    BR_BEACON_ANSWER = 1,       /* it answers a beacon, and gets no answer itself */
    BR_BEACON_UPWARD = 2,       /* the receiver is the sender's uplink */
    BR_BEACON_NEEDS_TREE = 4,   /* the sender, or a member behind it, reaches few peers */
    BR_BEACON_ACCEPTS = 8,      /* the sender has accepted a connection */
    BR_BEACON_DIAL_FAILED = 16, /* the sender could not dial the receiver */
    BR_BEACON_MINORITY = 32,    /* only on the wire, for br_route.lacks_majority */
};

/* A member's way to the root of its tree, and what that root has said. */
struct br_route {
    uint64_t root;  /* the hash of its name */
    uint32_t stamp; /* the root's clock when it said this */
    uint16_t rank;  /* of two roots, the one with the higher rank stays */
    uint8_t hops;   /* from the member to the root */
    uint8_t height; /* the most hops that any member has */
    bool lacks_majority;
};

/* Its times are in eighths of an interval. */
struct br_beacon {
    struct br_route route;
    uint8_t flags;
    uint8_t left; /* until the tree ends */
};

/* A member behind the sender of a beacon. */
struct br_vouch {
    struct bruit_bytes name;
    uint8_t age; /* of its last word */
    uint8_t depth;
};

#define BR_VOUCH_OVERHEAD 3

struct br_note {
    struct br_beacon beacon;
    struct bruit_bytes vouches; /* of a beacon, encoded */
    struct bruit_bytes from;
    struct bruit_bytes subject;
    struct bruit_bytes verdicts; /* encoded */
    struct bruit_bytes hashes;   /* of a count, encoded */
    struct bruit_addr addr;      /* of the subject of a report; empty if it advertises no valid one */
    uint32_t number;
    uint32_t silence_ms;
    uint8_t kind;
    uint8_t flag; /* or the finding, or the parts */
};

/* Returns 0, or BRUIT_EFORMAT. `body` follows the type byte. */
int br_note_decode(struct br_note *out, struct bruit_bytes body);
/* Writes all but the verdicts, the hashes and the vouches, which the caller appends. */
void br_note_encode(struct br_writer *w, const struct br_note *note);

/* False at the end, or if the reader has failed. */
bool br_verdict_read(struct br_reader *r, struct br_dead *out);
void br_verdict_write(struct br_writer *w, const struct br_dead *verdict);
bool br_vouch_read(struct br_reader *r, struct br_vouch *out);
void br_vouch_write(struct br_writer *w, const struct br_vouch *vouch);

#endif
