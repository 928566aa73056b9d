/*
 * Direct messages (<bruit/direct.h>). The module uses the public <bruit/module.h> alone.
 *
 * A *call* is a message or a request. Its *reply* is the receipt or the answer. Both travel in pieces, in a lane of
 * their own, so a large call holds up no reply. The receiver reserves memory at the first piece, or refuses at once.
 *
 *     a call:  queued -> sent -> ended, until its event is out        queued again if the link ended before it was read
 *
 * Links are limited, so the members with calls take *turns*. A member gives its turn back when its calls have ended,
 * and starts no more after a second if others wait. A plain memberlist program gets one stream at a time instead.
 *
 * One timer covers timeouts, turns and retries. Each expiry visits all calls, so expiries are 10 ms apart.
 *
 *     calls.c  our calls and their ends     inbox.c  their calls     peers.c  turns and sending     module.c  hooks
 *     stop.c   the orderly stop             verify.c  the whole-structure check
 */
#ifndef BR_MODULE_DIRECT_STATE_H
#define BR_MODULE_DIRECT_STATE_H

#include "base/list.h"
#include "base/plain.h"

#include <bruit/direct.h>

/* docs/spec/wire/direct.md */
enum br_direct_frame {
    BR_DIRECT_MESSAGE,
    BR_DIRECT_REQUEST,
    BR_DIRECT_CALL_MORE,
    BR_DIRECT_REPLY,
    BR_DIRECT_REPLY_MORE,
    BR_DIRECT_ABANDON,
    BR_DIRECT_MARK,
    BR_DIRECT_ECHO,
};
enum br_direct_status { BR_DIRECT_TAKEN, BR_DIRECT_NOT_LISTENING, BR_DIRECT_FULL, BR_DIRECT_FAILED };
#define BR_DIRECT_FRAME_MAX 16368 /* four fit into a record of a link */

#define BR_DIRECT_TIMEOUT_MAX (86400 * BRUIT_SECOND)
#define BR_DIRECT_RETRY (10 * BRUIT_MILLISECOND)

/* A call or a reply, ours or theirs. */
struct br_parcel {
    struct br_list link;
    bruit_time deadline;    /* of a call */
    struct bruit_addr addr; /* their call: the sender's */
    uint32_t session;       /* their call: the one that it came in; 0 from a plain program */
    uint32_t id;
    uint32_t size;
    uint32_t offset; /* bytes sent, or received */
    int status;      /* our reply: enum br_direct_status. Our ended call, and their reply: the error */
    uint16_t name_size;
    uint8_t type;   /* MESSAGE, REQUEST or REPLY */
    uint8_t data[]; /* the payload; in their call, the sender's name follows */
};

struct br_direct_load {
    size_t count;
    size_t bytes;
};

enum br_direct_turn { BR_DIRECT_IDLE, BR_DIRECT_WAITS, BR_DIRECT_RUNS };

struct br_direct_peer {
    struct br_list link; /* in `peers` */
    struct br_list line; /* WAITS: in `waiting` */
    struct br_list queued;
    struct br_list sent; /* wholly or in part */
    struct br_list replies;
    struct br_parcel *call_out; /* in `sent`, with pieces to go; or NULL */
    struct br_parcel *call_in;  /* incomplete, or NULL */
    struct br_parcel *reply_in; /* incomplete, or NULL */
    struct br_direct_load call_load;
    struct br_direct_load reply_load;
    bruit_time turn_began;
    bruit_time last_ended; /* when its last call ended */
    bruit_node node;
    uint32_t session; /* changes when the link ends, so that a late reply cannot meet another call */
    uint8_t turn;     /* enum br_direct_turn */
    bool is_self;
    bool owes_abandon; /* a call has ended half sent, and takes room in their inbox */
    bool is_streaming; /* a stream to a plain program is open; `sent` has its call, unless that has timed out */

    /* stop.c */
    struct br_list unanswered; /* an empty parcel for each request that the program has taken */
    uint32_t unanswered_added;
    uint32_t answers; /* given since `answers_since`, or not sent by then */
    bruit_time answers_since;
    uint64_t dropped_answers; /* our answers that were lost with this peer's link during our shutdown */
    bruit_time sent_at;       /* of our last piece */
    uint32_t pieces;          /* that we have sent */
    uint32_t marked;          /* the number in our last mark */
    uint32_t confirmed;       /* the number in their last echo */
    uint32_t their_mark;
    bool owes_echo;
    bool has_echoed; /* we have sent an echo on this link */
};

struct br_direct {
    struct bruit_host *host;
    struct br_direct_peer **by_node;
    size_t node_capacity;
    struct br_list peers; /* those that have sent us a call are first */
    struct br_list waiting;
    struct br_list inbox;
    struct br_list ended;    /* our calls, or their replies, for which the events had no room */
    struct br_parcel *taken; /* lent to the program, or NULL */
    struct br_direct_load call_load;
    struct br_direct_load reply_load;
    struct br_direct_load inbox_load; /* with incomplete calls */
    bruit_time deadline;
    uint32_t running; /* turns */
    uint32_t last_id;
    uint32_t last_session;
    bool is_listening;
    /*
     * How many of our answers we have dropped during our shutdown, because the member that asked had become
     * unreachable. It may still wait for them, so the shutdown reports them as undelivered.
     */
    uint64_t dropped_answers;
    bool is_stopping;
    bruit_time stop_began;
    bool is_leaving; /* the hand-over of a leave has ended */
    bool owes_event; /* BRUIT_EVENT_DIRECT */
};

#define BR_PARCEL_OF(item) BR_LIST_OF(item, struct br_parcel, link)

/* ---- module.c ---- */

/* The state, with an input begun at `now`; NULL if the engine has no direct module. */
struct br_direct *br_direct_enter(struct bruit_engine *engine, bruit_time now);
void br_direct_wake(struct br_direct *d, bruit_time at);
void br_direct_take_frame(struct br_direct *d, struct br_direct_peer *peer, struct bruit_bytes frame);

/* With room for `size` bytes and the name; NULL without memory. */
struct br_parcel *br_parcel_new(struct br_direct *d, enum br_direct_frame type, uint32_t id, size_t size,
                                struct bruit_bytes name);
/* Also takes it out of its list. NULL is allowed. */
void br_parcel_free(struct br_direct *d, struct br_parcel *parcel);
/* Adds a piece that has come. False if the piece is too long. */
bool br_parcel_fill(struct br_parcel *parcel, struct bruit_bytes piece);

/* ---- peers.c ---- */

struct br_direct_peer *br_direct_peer_find(const struct br_direct *d, bruit_node node);
/* Finds or adds it; NULL without memory. */
struct br_direct_peer *br_direct_peer_get(struct br_direct *d, bruit_node node);
/* Forgets the replies and the incomplete parcels of a link. */
void br_direct_peer_reset(struct br_direct *d, struct br_direct_peer *peer);
/* The peer has no calls. */
void br_direct_peer_free(struct br_direct *d, struct br_direct_peer *peer);
/* Queues and sends a reply. Returns 0, BRUIT_EFULL or BRUIT_ENOMEM. */
int br_direct_reply(struct br_direct *d, struct br_direct_peer *peer, uint32_t id, enum br_direct_status status,
                    struct bruit_bytes payload);
/* Sends what can go, and passes turns on. Call it after each change of a peer. */
void br_direct_advance(struct br_direct *d, struct br_direct_peer *peer);
void br_direct_end_turn(struct br_direct *d, struct br_direct_peer *peer);

/* ---- calls.c ---- */

void br_direct_call_end(struct br_direct *d, struct br_direct_peer *peer, struct br_parcel *call, int error);
void br_direct_calls_end(struct br_direct *d, struct br_direct_peer *peer, struct br_list *calls, int error);
void br_direct_calls_expire(struct br_direct *d, struct br_direct_peer *peer);
void br_direct_report_ended(struct br_direct *d);
void br_direct_reply_begin(struct br_direct *d, struct br_direct_peer *peer, uint32_t id, uint32_t status,
                           uint32_t size);
/* `peer->reply_in` is complete. */
void br_direct_reply_complete(struct br_direct *d, struct br_direct_peer *peer);

/* ---- inbox.c ---- */

void br_direct_call_begin(struct br_direct *d, struct br_direct_peer *peer, enum br_direct_frame type, uint32_t id,
                          uint32_t timeout_ms, uint32_t size);
/* `peer->call_in` is complete. */
void br_direct_call_complete(struct br_direct *d, struct br_direct_peer *peer);
void br_direct_call_abandon(struct br_direct *d, struct br_direct_peer *peer);
/* A plain program's user message. False if it is not taken. */
bool br_direct_take_plain(void *self, struct bruit_bytes message, const struct bruit_addr *from);
/* Drops what has expired, and repeats an event that had no room. */
void br_direct_inbox_review(struct br_direct *d);
/* Refuses the calls in the inbox whose senders wait for a reply. */
void br_direct_refuse_inbox(struct br_direct *d);

/* ---- stop.c ---- */

/* The hooks. */
void br_direct_on_stop(void *self, enum bruit_stop_kind kind);
void br_direct_hand_over(void *self, struct bruit_handover *out);
/* The program has taken a request; its answer is queued; the link has ended, and takes no answer any more. */
void br_direct_note_request(struct br_direct *d, struct br_direct_peer *peer, const struct br_parcel *call);
void br_direct_note_answer(struct br_direct *d, struct br_direct_peer *peer, uint32_t id);
void br_direct_forget_answers(struct br_direct *d, struct br_direct_peer *peer);
/* Of the answers that were dropped during our stop, those for which this member may still wait. */
uint64_t br_direct_missed_answers(const struct br_direct *d, const struct br_direct_peer *peer);
/* A mark or an echo has come. */
void br_direct_take_mark(struct br_direct *d, struct br_direct_peer *peer, struct bruit_bytes frame);
/* Sends the echo if one is owed, and the link has room. */
void br_direct_send_echo(struct br_direct *d, struct br_direct_peer *peer);

/* ---- verify.c ---- */

/* Asserts, and returns how many items it has visited. */
size_t br_direct_verify(const struct br_direct *d);

#endif
