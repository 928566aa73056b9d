/*
 * The peers of a store, and the messages between them. docs/spec/wire/kv.md has the formats.
 *
 *     replication/message.c   peers, sending, and dispatching what arrives
 *     replication/link.c      large messages travel on links where the peer has them
 *
 * The other files of replication/ build on these two:
 *
 *     publish.h       how a new write spreads
 *     sync.h          anti-entropy repairs what a member has missed
 *     gossip_loss.h   repairs soon after a partition too short to fail a member
 *     flush.h         a graceful shutdown flushes our writes to a peer that stays
 */
#ifndef BR_MODULE_KV_REPLICATION_H
#define BR_MODULE_KV_REPLICATION_H

#include "module/kv/store/map.h"

#include <bruit/kv.h>
#include <bruit/module.h>

struct br_kv;

/* ---- message.c ---- */

/* The first byte of all our messages. */
#define BR_KV_MESSAGE 0xB1

/* The flags of a session. */
enum {
    BR_KV_ANSWER = 1,  /* answers a question of the receiver */
    BR_KV_LAST = 2,    /* the answer is complete: what it lacks is not available now */
    BR_KV_TURN = 4,    /* asks the receiver to start a comparison with the sender */
    BR_KV_PUSH = 8,    /* sent without a question */
    BR_KV_STALE = 16,  /* the sender may hold deleted values of forgotten actors (upgrade.c) */
    BR_KV_FORGOT = 32, /* the sender descends from a store that has forgotten actors */
    BR_KV_NEW = 64,    /* the sender cannot know whether BR_KV_FORGOT applies to it */
    BR_KV_BULK = 128,  /* the sender of this question welcomes a larger answer */

    BR_KV_WHO = 128, /* in the question BR_KV_DIGEST: the sender can read BR_KV_WITH_ACTOR */

    /* In answers, three of these bits have another meaning. */
    BR_KV_UNSYNCED = 4,     /* the sender is catching up */
    BR_KV_HAS_SOURCE = 128, /* the sender has found a synced peer; without BR_KV_UNSYNCED: br_kv_sync_fetches_all() */
    BR_KV_HELD_BACK = 8,    /* with BR_KV_UNSYNCED: the sender is empty, and cannot ask its cluster */
    BR_KV_IN_DOUBT = 16,    /* in a pong: the sender knows of a store that it could not compare with */
    BR_KV_LOST_SOURCE = 32, /* with BR_KV_IN_DOUBT: that store belongs to a member that has failed */
    BR_KV_ACCEPTS = 64,     /* in a pong: the sender is incomplete, but serves, and has no obstacle */

    /* In the question BR_KV_DIGEST: the sender stops. If the receiver does too, its answer lacks BR_KV_LAST. */
    BR_KV_STOPPING = 2,
};

bruit_node br_kv_self(const struct br_kv *kv);
struct bruit_bytes br_kv_own_name(const struct br_kv *kv);
/* A peer is another live member that carries the module. These return 0 if there is none. */
bruit_node br_kv_peer(const struct br_kv *kv, struct bruit_bytes name);
bruit_node br_kv_next_peer(const struct br_kv *kv, bruit_node previous);
/* The uplink, if we have one and it is a peer. */
bruit_node br_kv_random_peer(struct br_kv *kv);
/* Is any member listed as failed that failed at `since` or later? */
bool br_kv_has_failed_member(const struct br_kv *kv, bruit_time since);
/* How long a failed member or a silent seed may still return: reconnect_timeout. */
bruit_time br_kv_forgetting_time(const struct br_kv *kv);
/* A peer that does not hold large values must never be sent one: it would refuse the write. */
bool br_kv_holds_large_values(const struct br_kv *kv, bruit_node peer);

/*
 * Writes type, kind, session and our name: at most BR_KV_BEGIN_MAX bytes. The peer needs the name, because it cannot
 * answer to the source address of a stream.
 */
void br_kv_begin_session(struct br_kv *kv, struct br_writer *w, enum br_kv_kind kind, uint32_t id, uint8_t flags);
void br_kv_begin_extension(struct br_writer *w, enum br_kv_extension extension, struct bruit_bytes name);
#define BR_KV_BEGIN_MAX 288

void br_kv_write_clock(const struct br_kv *kv, struct br_writer *w);
void br_kv_read_clock(struct br_kv *kv, bruit_node from, struct br_reader *r);

/* What follows a BR_KV_DIGEST, behind the wall time. */
struct br_kv_trailer {
    uint64_t archive; /* its sum */
    uint64_t actor;   /* the sender's, or 0 before its first write */
};
void br_kv_write_trailer(const struct br_kv *kv, struct br_writer *w);
struct br_kv_trailer br_kv_read_trailer(struct br_kv *kv, bruit_node from, struct br_reader *r);
/* In a BR_KV_CONTEXT, this byte and the sum of our archive precede the context. */
#define BR_KV_WITH_ARCHIVE 2
/* Then this byte and the newest write that we have received from the member's actor, if there is one. */
#define BR_KV_WITH_HEARD 3
/* Then this byte and our actor, if we have written and the question has the flag BR_KV_WHO. */
#define BR_KV_WITH_ACTOR 4
void br_kv_write_context_head(const struct br_kv *kv, struct br_writer *w, struct br_kv_trailer question,
                              uint8_t flags);
/* Reads these into the current comparison. */
void br_kv_read_context_head(struct br_kv *kv, struct br_reader *r);
/* Reads the head outside a comparison. Returns the sum of the archive. */
uint64_t br_kv_read_archive_of_head(struct br_reader *r);
/* A digest with its trailer, or with the head of a context. */
#define BR_KV_DIGEST_MAX 96

/* Sends a datagram; a longer message on a link or a stream. Returns 0, or the error of the host. */
int br_kv_send(struct br_kv *kv, bruit_node to, struct bruit_bytes message);
int br_kv_send_addr(struct br_kv *kv, const struct bruit_addr *to, struct bruit_bytes message);
/* Sends a BR_KV_DIGEST once. With the flag BR_KV_TURN, the peer compares with us if its store differs. */
void br_kv_send_digest(struct br_kv *kv, bruit_node to, uint32_t id, uint8_t flags, struct br_kv_digest ours);

/* Gossips a message to all peers. Returns 0 without a peer or without memory. */
bruit_handle br_kv_broadcast(struct br_kv *kv, struct bruit_bytes message);
/* Ends the broadcasts that have waited in a backlog for too long. */
void br_kv_expire_broadcasts(struct br_kv *kv);
/* A member joins. Ends the broadcasts that have waited because all others were gone. */
void br_kv_drop_unheard_broadcasts(struct br_kv *kv);

/* The hook on_message. */
void br_kv_on_message(void *self, struct bruit_bytes message, struct bruit_bytes body, const struct bruit_addr *from);
/* Handles a message of our type. `sender` is the other end of its link, or 0. */
void br_kv_dispatch(struct br_kv *kv, bruit_node sender, struct bruit_bytes message);

/* ---- link.c ---- */

/* More bytes go unasked only over a wide line (link/trial.c): the peer may be getting them from another. */
#define BR_KV_UNASKED_MAX 8192

void br_kv_link_hooks(struct bruit_hooks *hooks);
/* A peer has sent `last_size` bytes, and will send more. Opens a link if they did not fit into a datagram. */
void br_kv_expect_large(struct br_kv *kv, bruit_node from, size_t last_size);
/*
 * Should we delay a question for values, because a message of this peer is still arriving, or one of another peer while
 * the line from this one is thin? The question would fetch the same values again. `asked_at` is the time of the
 * caller's last new question. Call this again after BR_KV_HOLD.
 */
bool br_kv_holds_question(struct br_kv *kv, bruit_node peer, bruit_time asked_at);
#define BR_KV_HOLD (20 * BRUIT_MILLISECOND)

#endif
