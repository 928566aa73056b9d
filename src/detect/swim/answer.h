/*
 * Answers to probes: the ack to a ping; and as a relay, the ping to the target, and the ack or nack to whoever asked
 * (docs/spec/wire/memberlist.md 2.2, 7.3 and 12 item 20).
 *
 * Anybody is answered, member or not. Answers wait in a bounded ring until they are sent. When it is full a further
 * ping is not answered, and counted (BRUIT_DROP_ANSWERS_FULL); likewise for pings to be relayed
 * (BRUIT_DROP_RELAYS_FULL).
 *
 * An ack goes to the address that the ping names. With config.strict_relay it does so only when that is the known
 * address of the member that the ping names, and otherwise to where the datagram came from; and we relay pings only to
 * known members at their known addresses.
 *
 * Timer: the nack of each relayed ping, one probe timeout after the request.
 */
#ifndef BR_DETECT_SWIM_ANSWER_H
#define BR_DETECT_SWIM_ANSWER_H

#include "base/ring.h"
#include "codec/memberlist.h"
#include "member/core.h"
#include "member/send.h"

#define BR_ANSWER_MAX 1024
#define BR_ANSWER_RELAYS_MAX 256

/* One ping that we send for somebody else. */
struct br_relay {
    bruit_time deadline;
    uint64_t their_name_id; /* as in struct br_send */
    struct bruit_addr to; /* who asked */
    uint32_t seq;         /* ours */
    uint32_t their_seq;
    uint32_t their_slot; /* or 0 */
    uint32_t name;       /* the target's, held in the roster; 0: the request named nobody */
    bool nack;           /* wanted */
    bool done;
};

struct br_answer {
    struct br_core *core;
    struct br_ring sends; /* struct br_send */
    /* struct br_relay. Sequence numbers and deadlines ascend, so the ring is both an index and a queue. */
    struct br_ring relays;
    uint32_t seq; /* of the next relayed ping; odd */
    bruit_time round_trip; /* as watching has measured it, or 0; a relay on slow links waits longer */
};

void br_answer_init(struct br_answer *a, struct br_core *core);
void br_answer_fini(struct br_answer *a);

/* A ping came: BRUIT_DROP_NONE, or why it is not answered, which has been counted. */
enum bruit_drop br_answer_ping(struct br_answer *a, const struct br_ping *ping,
                               const struct bruit_addr *from);

/* A request to relay a ping came; returns as above. */
enum bruit_drop br_answer_indirect(struct br_answer *a, const struct br_indirect_ping *request,
                                   const struct bruit_addr *from, bruit_time now);

/* An ack came that is not for a probe of ours. True: it answers a relayed ping, and is passed on. */
bool br_answer_ack(struct br_answer *a, uint32_t seq, bruit_time now);

/* The name of the target for the relayed ping with this sequence number; empty when the request named nobody. */
struct bruit_bytes br_answer_relayed_name(const struct br_answer *a, uint32_t seq);

/* The next message to send: BR_SEND_ACK, BR_SEND_NACK or BR_SEND_RELAYED; false when there is none. */
bool br_answer_next(struct br_answer *a, struct br_send *send);

bruit_time br_answer_deadline(const struct br_answer *a);
void br_answer_tick(struct br_answer *a, bruit_time now);

/* We were stalled for `gap`: the targets of relayed pings have that much more time to answer. */
void br_answer_delay(struct br_answer *a, bruit_time gap);

#endif
