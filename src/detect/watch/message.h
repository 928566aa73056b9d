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
 *
 * A name is its size in one byte, and its bytes. A reader ignores further bytes, and kinds that it does not know.
 */
#ifndef BR_DETECT_WATCH_MESSAGE_H
#define BR_DETECT_WATCH_MESSAGE_H

#include "codec/memberlist.h"

enum br_note_kind { BR_NOTE_ASK, BR_NOTE_REPORT, BR_NOTE_CALL, BR_NOTE_VERDICTS, BR_NOTE_RECEIPT, BR_NOTE_COUNT };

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

struct br_note {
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
/* Writes all but the verdicts and the hashes, which the caller appends. */
void br_note_encode(struct br_writer *w, const struct br_note *note);

/* False at the end, or if the reader has failed. */
bool br_verdict_read(struct br_reader *r, struct br_dead *out);
void br_verdict_write(struct br_writer *w, const struct br_dead *verdict);

#endif
