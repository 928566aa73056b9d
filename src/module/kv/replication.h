/*
 * How writes travel between members. docs/spec/wire/kv.md has the formats.
 *
 *     replication/message.c         peers, sending, and dispatching what arrives
 *     replication/link.c            large messages travel on links where the peer has them
 *     replication/gossip.c          single writes: broadcast, or announced and fetched; acknowledgements
 *     replication/publish.c         chooses the way of our write by the load
 *     replication/flood.c           under load: batches of all writers along a spanning tree (flood.h)
 *     replication/spanning_tree.c   under load: the shape of that tree
 *     replication/bursts.c          under load, beside older releases: offers our bursts, and pulls those of others
 *     replication/log.c             under load: keeps the writes of the last seconds for both
 *     replication/schedule.c        comparison with a peer: when, and with which one
 *     replication/ping.c            comparison with a peer: finds one that answers
 *     replication/gossip_loss.c     repairs soon after a partition too short to fail a member (gossip_loss.h)
 *     replication/sync.c            comparison with a peer: its course
 *     replication/questions.c       comparison with a peer: asks and repeats the questions (questions.h)
 *     replication/sync_reply.c      comparison with a peer: handles the answers, and pushes what the peer lacks
 *     replication/sync_archive.c    comparison with a peer: the archives
 *     replication/parallel_fetch.c  comparison with a peer: fetches a part of the missing keys from other peers
 *     replication/shutdown.c        graceful shutdown: flushes our writes to a peer that stays (shutdown.h)
 *     replication/serve.c           comparison with a peer: answers its questions
 *
 * A *comparison* is one session of anti-entropy. A *meeting* is the comparison that is due with a peer that has
 * joined or returned.
 */
#ifndef BR_MODULE_KV_REPLICATION_H
#define BR_MODULE_KV_REPLICATION_H

#include "base/buf.h"
#include "base/ring.h"
#include "module/broadcast_log.h"
#include "module/kv/actor_forks.h"
#include "module/kv/questions.h"
#include "module/kv/store/map.h"

#include <bruit/kv.h>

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
    BR_KV_HAS_SOURCE = 128, /* with BR_KV_UNSYNCED: the sender has found a synced peer */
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
bruit_node br_kv_random_peer(struct br_kv *kv);
/* Is any member listed as failed that failed at `since` or later? */
bool br_kv_has_failed_member(const struct br_kv *kv, bruit_time since);
/* How long a failed member or a silent seed may still return: reconnect_timeout. */
bruit_time br_kv_forgetting_time(const struct br_kv *kv);
/* A peer that does not hold large values must never be sent one: older releases would reject the whole message. */
bool br_kv_holds_large_values(const struct br_kv *kv, bruit_node peer);

/*
 * Writes type, kind, session and our name: at most BR_KV_BEGIN_MAX bytes. The peer needs the name, because it cannot
 * answer to the source address of a stream.
 */
void br_kv_begin_session(struct br_kv *kv, struct br_writer *w, enum br_kv_kind kind, uint32_t id,
                         uint8_t flags);
void br_kv_begin_extension(struct br_writer *w, enum br_kv_extension extension, struct bruit_bytes name);
#define BR_KV_BEGIN_MAX 288

void br_kv_write_clock(const struct br_kv *kv, struct br_writer *w);
void br_kv_read_clock(struct br_kv *kv, bruit_node from, struct br_reader *r);

/* What each release has added to the end of a BR_KV_DIGEST: 0.2 the wall time, 0.3 the sum of the archive. */
struct br_kv_trailer {
    uint32_t actors_max; /* the most actors that the sender's release can read in a context */
    bool has_archive;
    uint64_t archive;
    uint64_t actor; /* the sender's, or 0 before its first write */
};
void br_kv_write_trailer(const struct br_kv *kv, struct br_writer *w);
struct br_kv_trailer br_kv_read_trailer(struct br_kv *kv, bruit_node from, struct br_reader *r);
/* In a BR_KV_CONTEXT to a member that has sent its sum, this byte and our sum precede the context. */
#define BR_KV_WITH_ARCHIVE 2
/* Then this byte and the newest write that we have received from the member's actor, if there is one. */
#define BR_KV_WITH_HEARD 3
/* Then this byte and our actor, if we have written and the question has the flag BR_KV_WHO. */
#define BR_KV_WITH_ACTOR 4
void br_kv_write_context_head(const struct br_kv *kv, struct br_writer *w, struct br_kv_trailer question,
                              uint8_t flags);
/* Reads these into the current comparison. */
void br_kv_read_context_head(struct br_kv *kv, struct br_reader *r);
/* Reads the head outside a comparison. Returns whether it has the sum of an archive. */
bool br_kv_read_archive_of_head(struct br_reader *r, uint64_t *sum);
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
void br_kv_on_message(void *self, struct bruit_bytes message, struct bruit_bytes body,
                      const struct bruit_addr *from);
/* Handles a message of our type. `sender` is the other end of its link, or 0. */
void br_kv_dispatch(struct br_kv *kv, bruit_node sender, struct bruit_bytes message);

/* ---- link.c ---- */

void br_kv_link_hooks(struct bruit_hooks *hooks);
/* A peer has sent `last_size` bytes, and will send more. Opens a link if they did not fit into a datagram. */
void br_kv_expect_large(struct br_kv *kv, bruit_node from, size_t last_size);
/*
 * Should we delay a question for values, because an earlier answer of this peer is still arriving? On a slow
 * network the question would fetch the same values again. `asked_at` is the time of the caller's last new
 * question. Call this again after BR_KV_HOLD.
 */
bool br_kv_holds_question(struct br_kv *kv, bruit_node peer, bruit_time asked_at);
#define BR_KV_HOLD (20 * BRUIT_MILLISECOND)

/* ---- gossip.c ---- */

/* Fetches of large values that are remembered: about those of one second. */
#define BR_KV_FETCHES_MAX 64

struct br_kv_fetch {
    struct br_kv_dot dot;
    bruit_time at;
};

struct br_kv_gossip {
    struct br_told sent;
    struct br_kv_fetch fetches[BR_KV_FETCHES_MAX]; /* a ring */
    uint32_t fetch_next;
    bruit_handle newest;   /* our last broadcast */
    bruit_handle expiring; /* the broadcasts up to this one end at `expire_at` */
    bruit_time expire_at;
};

/* An item is an encoded write with its key. Its memory is reserved before the store changes, and filled after. */
struct br_buf *br_kv_item_space(struct br_kv *kv, const struct br_kv_put *put);
void br_kv_item_fill(struct br_buf *item, const struct br_kv_write *write);
struct bruit_bytes br_kv_item_bytes(const struct br_buf *item);

/* Does `peer` hold a value as large as this one? */
bool br_kv_item_suits(const struct br_kv *kv, struct bruit_bytes item, bruit_node peer);
/* Is its value above BR_KV_SMALL_VALUE_MAX? */
bool br_kv_item_is_huge(struct bruit_bytes item);
bool br_kv_fits_datagram(const struct br_kv *kv, struct bruit_bytes item);
/* Broadcasts our write, or announces it if it does not fit into a datagram. */
void br_kv_gossip_write(struct br_kv *kv, struct br_kv_dot dot, struct br_buf *item);
void br_kv_announce_write(struct br_kv *kv, struct br_kv_dot dot, struct bruit_bytes key, size_t size);
/* Sends a write to one peer, which acknowledges it with the number `ack`. */
int br_kv_send_write(struct br_kv *kv, bruit_node to, struct br_buf *item, uint64_t ack);
void br_kv_send_ack(struct br_kv *kv, const struct bruit_addr *to, uint64_t ack, struct br_kv_dot dot,
                    uint8_t status);

void br_kv_on_write(struct br_kv *kv, struct br_reader *r, struct bruit_bytes message);
void br_kv_on_announce(struct br_kv *kv, struct br_reader *r);
void br_kv_on_ack(struct br_kv *kv, struct br_reader *r);

/* ---- log.c ---- */

/* Bytes of a batch, or of an answer with BR_KV_BULK. Merging them takes a few milliseconds. */
#define BR_KV_BULK_MAX 262144

/* A receiver asks for larger answers only while they arrive within this time, so slow links do not time out. */
#define BR_KV_QUICK (300 * BRUIT_MILLISECOND)

/*
 * The log keeps a write so long. Its ttl stands still meanwhile, so the value may expire this much later at a
 * receiver.
 */
#define BR_KV_LOG_RETENTION (4 * BRUIT_SECOND)

struct br_kv_log {
    struct br_ring segments; /* the oldest first */
    size_t size;             /* their memory */
    uint64_t first;          /* the *position* of the oldest one; positions count segments from 1 */
    uint64_t sent;           /* a flood has sent the segments before this position, so they take no more writes */
};

void br_kv_log_init(struct br_kv *kv);
void br_kv_log_fini(struct br_kv *kv);
void br_kv_log_verify(const struct br_kv *kv);
/* Copies an exposed write into the log. Returns false without memory or without a peer. */
bool br_kv_log_append(struct br_kv *kv, struct br_kv_dot dot, struct bruit_bytes item);
/* The same for a flood. `source` has sent the write, or is ourselves. `following`: the bytes behind it in its batch. */
bool br_kv_log_queue(struct br_kv *kv, bruit_node source, struct bruit_bytes item, size_t following);
uint64_t br_kv_log_end(const struct br_kv *kv);
bruit_time br_kv_log_deadline(const struct br_kv *kv);
void br_kv_log_expire(struct br_kv *kv);
void br_kv_on_pull(struct br_kv *kv, bruit_node from, struct br_reader *r);

/* ---- publish.c ---- */

/* Measures whether writes come faster than gossip should carry them. */
struct br_kv_pace {
    bruit_time busy_until;
    bool is_burst;
};

struct br_kv_paces {
    struct br_kv_pace small, large; /* separate, so that a burst of large values does not delay small ones */
    struct br_kv_pace shared;       /* the small writes of all members */
};

/* Sends our exposed write to the others. */
void br_kv_publish(struct br_kv *kv, struct br_kv_dot dot, struct br_buf *item);
/* Counts a new write of any member. Returns whether gossip has no room for it. */
bool br_kv_count_load(struct br_kv *kv, struct bruit_bytes item);

/* ---- bursts.c ---- */

struct br_kv_feeds {
    struct br_kv_feed *items; /* owned; one for each actor with a current burst */
    uint32_t count;
    uint32_t capacity;
    bruit_time due_at; /* no feed has a timer before this */
};

void br_kv_feeds_fini(struct br_kv *kv);
void br_kv_feeds_tick(struct br_kv *kv);
void br_kv_feeds_verify(const struct br_kv *kv);
/* Offers our write, which is in the log. Returns false at the limit of feeds or without memory. */
bool br_kv_feed_write(struct br_kv *kv, struct br_kv_dot dot, struct br_buf *item);
/* Tells all peers that they can pull the writes up to `dot` from us. */
void br_kv_broadcast_offer(struct br_kv *kv, struct br_kv_dot dot);
/* Are we pulling the writes of this actor? And does any feed know of writes that we lack? */
bool br_kv_is_following(const struct br_kv *kv, uint64_t actor);
bool br_kv_feeds_are_behind(const struct br_kv *kv);
void br_kv_on_offer(struct br_kv *kv, bruit_node from, struct br_reader *r);
void br_kv_on_batch(struct br_kv *kv, bruit_node from, struct br_reader *r);

/* ---- schedule.c, sync.c and sync_reply.c ---- */

/* Bytes of one message of a comparison. A key that is larger is sent alone. */
#define BR_KV_CHUNK 49152

/* Paths and keys in one question. */
#define BR_KV_PATHS_MAX 128
#define BR_KV_WANTS_MAX 256

/* We answer with a list for up to so many keys: at 10 bytes a key, it is about as short as a branch of 70 bytes. */
#define BR_KV_LEAF_KEYS 8
/* With BR_KV_BULK: a peer that lacks many keys needs the lists anyway, and saves a level of the tree. Older releases
 * remember 16,384 keys, which the lists of one answer must not exceed. */
#define BR_KV_BULK_LEAF_KEYS 120

#define BR_KV_MIRRORS_MAX 3

/* The tag of an item of BR_KV_LEAVES. Keys that a half leaf omits do not count as deleted. */
enum { BR_KV_IS_BRANCH, BR_KV_IS_LEAF, BR_KV_IS_HALF_LEAF };

/* sync.c has the transitions. */
enum br_kv_sync_state {
    BR_KV_SYNC_IDLE,
    BR_KV_SYNC_DIGEST, /* asked for the peer's digest and context */
    BR_KV_SYNC_WALK,   /* has the peer's context, and asks for what differs */
};

/* How the peer of a comparison was chosen. */
enum br_kv_sync_cause {
    BR_KV_SYNC_DRAWN, /* at random */
    BR_KV_SYNC_NAMED, /* the peer has joined, or has what we lack */
    BR_KV_SYNC_TURN,  /* the peer asked for the comparison, so we do not ask for one in return */
};

/*
 * If more peers than this join at once, we compare with a random sample of them. Each of them does the same, in
 * both directions, and such an epidemic reaches 10,000 members in about 11 rounds (log3 n + ln ln n). That is only
 * likely, so a caller that must be sure of all keys, such as a backup, calls br_kv_compare_with_rest(). If every
 * store compared with the rest, n members that start together would need n * n comparisons.
 */
#define BR_KV_MEETINGS_MAX 16

/* A peer that has joined or returned, and with which no comparison has been completed since. */
struct br_kv_meeting {
    bruit_node node; /* 0: a free place */
    uint32_t tries;  /* comparisons that have begun since */
    bool is_alike;   /* the peer has shown as many records as we have, and no writer that is new to us */
};

struct br_kv_sync {
    enum br_kv_sync_state state;

    /* The current comparison. */
    bruit_node node;
    enum br_kv_sync_cause cause;
    uint64_t salt;
    bruit_time end_at;
    bool is_incomplete; /* a key could not be merged, so the contexts must not be joined */
    bool is_in_archive; /* `paths` belong to the archive; the keys follow */
    bool lacks_archive; /* a part of the peer's archive is left for the next comparison */
    bool has_brought_keys;
    bruit_time archive_at;

    /* Both sides at its beginning. */
    uint32_t life;               /* the peer's */
    uint8_t peer_flags;          /* of its first answer */
    struct br_kv_context theirs; /* from BR_KV_SYNC_WALK on */
    struct br_kv_digest digest;  /* the peer's */
    struct br_kv_digest ours;
    bool has_archive;                    /* the peer is of release 0.3 or later */
    uint64_t their_archive, our_archive; /* their sums */
    struct br_kv_heard heard;            /* what the peer has of our actor */
    struct br_kv_heard heard_of_peer;    /* what we had of its actor, before its keys brought newer writes */

    /* Its remaining work. All arrays are owned. */
    struct br_kv_path *paths; /* a stack of paths that differ */
    uint32_t path_count;
    uint32_t path_capacity;
    struct br_kv_wanted *wanted;
    uint32_t wanted_count;
    uint32_t wanted_capacity;
    uint8_t *push; /* an unfinished message with keys that the peer lacks */
    size_t push_size;
    size_t push_capacity;
    size_t pushed;    /* bytes sent so far */
    uint32_t refused; /* keys that did not fit into the store */

    /* Its questions. */
    struct br_kv_question *questions;                       /* owned; the open ones, the oldest first */
    struct br_kv_supplier suppliers[1 + BR_KV_MIRRORS_MAX]; /* the peer, then the mirrors */
    uint32_t mirror_count;
    uint32_t id; /* of the newest question */
    bruit_time asked_at;
    bruit_time resume_at;  /* BRUIT_NEVER: only an answer allows a further question */
    bruit_time round_trip; /* of the peer's quickest answer */
    uint64_t fetched_keys, fetched_bytes;

    /* The next comparison. */
    bruit_time at;   /* BRUIT_NEVER: none is planned */
    bruit_node next; /* 0: a random peer */
    bool next_is_turn;
    bruit_time hurry_until;
    bruit_time failed_at;    /* when a member last failed */
    uint32_t failed_members; /* that have failed in a row, each within HURRY_TIME of the last */
    struct br_kv_meeting meetings[BR_KV_MEETINGS_MAX];
    bool met_while_empty; /* some meetings were due while our store counted as complete, but had no key */
    uint32_t crowd_count; /* peers that have found `meetings` full, since it last had room */
    bruit_node rest_first, rest_last; /* the peers that the sample has left out lie between these; 0, 0: none */
    bool is_rest_wanted;              /* a client waits: those peers now go into `meetings`, one after another */

    /* Earlier comparisons. */
    enum bruit_kv_sync result; /* of the last one */
    uint32_t failures;         /* incomplete ones in a row */
    bool lacks_nothing;        /* the last one has left us with all writes of its peer, and no peer has come since */
    bool was_ignored;          /* the last one began with a peer that did not answer */
    bool is_in_use;            /* we or a peer have had a write */
    bruit_node yielded_to;     /* the last newcomer that we asked to compare with us instead */
    uint64_t yielded_keys;     /* the keys that the newcomer had then */
    uint64_t walked_actors;    /* the digest of the peer's writers, in the last walk that had to leave keys out */
    bruit_time differed_at;    /* when a peer's digest last differed from ours */
    bruit_time met_at;         /* when a peer last joined or returned */
    bruit_time began_at;       /* of the last one, or of the present one */
    bruit_time fresh_since;    /* the beginning of the last complete one */
    bruit_time equal_at;       /* and its end */
    uint64_t count;            /* complete ones */
};

void br_kv_sync_init(struct br_kv *kv);
/* Ends the present comparison without a result, and frees its memory. */
void br_kv_sync_release(struct br_kv *kv);
/* Plans a comparison with `node` (0: any peer) after one to two times `delay`. */
void br_kv_sync_soon(struct br_kv *kv, bruit_node node, bruit_time delay);
/* We lack writes of an actor up to `dot`, which `node` (0: some peer) has. Plans a comparison. */
void br_kv_sync_gap(struct br_kv *kv, bruit_node node, struct br_kv_dot dot);
/* We or a peer have data: ends the long interval of an unused store. */
void br_kv_sync_wake(struct br_kv *kv);
/* Begins a comparison with `node` now. One that is under way ends. */
void br_kv_sync_with(struct br_kv *kv, bruit_node node);
/* Has the peer ignored the first question of this comparison? */
bool br_kv_sync_is_unanswered(const struct br_kv *kv);
/* `node` has answered a ping for the first time. If our comparison still waits for its digest, we ask again at
 * once, with all attempts. */
void br_kv_sync_on_first_answer(struct br_kv *kv, bruit_node node);
/* Plans the comparison that `node` has asked for. */
void br_kv_sync_turn(struct br_kv *kv, bruit_node node);
/* A comparison has ended. Plans the next one: soon after a failure, otherwise after the usual interval. */
void br_kv_sync_plan_next(struct br_kv *kv);
/* Sets `node` and `cause` of the comparison that begins now, and resets `at`. `node` 0: there is no peer. */
void br_kv_sync_choose_peer(struct br_kv *kv, bruit_node named);
/* The peer for the planned comparison, or 0 for any. */
bruit_node br_kv_sync_planned_peer(const struct br_kv *kv);
void br_kv_sync_member(struct br_kv *kv, bruit_node node, uint32_t changes);
/* Is a comparison still due with a peer that has joined or returned? */
bool br_kv_sync_has_meetings(const struct br_kv *kv);
/* Plans that comparison, if there is one. */
void br_kv_sync_plan_meeting(struct br_kv *kv);
/* The peer's context has come. Returns true if the comparison must end here, and leave its walk for later. */
bool br_kv_sync_defer_meeting(struct br_kv *kv);
/* Ends the meeting with the peer of the present comparison. If the peer has joined again since the comparison
 * began, the meeting stays due. */
void br_kv_sync_end_meeting(struct br_kv *kv);
bruit_time br_kv_sync_deadline(const struct br_kv *kv);
void br_kv_sync_tick(struct br_kv *kv);
/* Handles an answer or a push. `r` stands behind the name. */
void br_kv_sync_answer(struct br_kv *kv, enum br_kv_kind kind, const struct br_kv_session *session,
                       bruit_node from, struct br_reader *r);

void br_kv_sync_queue_path(struct br_kv *kv, struct br_kv_path path);
void br_kv_sync_queue_key(struct br_kv *kv, struct br_kv_wanted wanted);
/* Has gossip, a burst or a push brought this key since the peer listed it? */
bool br_kv_sync_has_arrived(const struct br_kv *kv, const struct br_kv_wanted *wanted);
/* These handle the items of BR_KV_LEAVES and BR_KV_KEYS. They count malformed input and return false. They remove
 * what is answered from `question`, which is NULL for keys that come outside a comparison. */
bool br_kv_sync_read_paths(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question);
bool br_kv_sync_read_keys(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question, bool forward);
bool br_kv_read_keys(struct br_kv *kv, struct br_reader *r,
                     void (*on_key)(struct br_kv *kv, struct br_kv_state *key, void *context), void *context);
/* Sends `push`. */
void br_kv_push_flush(struct br_kv *kv);

/* ---- sync_archive.c ---- */

/* Writes the answers to the items of `r` that fit into `w`. */
void br_kv_archive_answer(const struct br_kv *kv, struct br_reader *r, struct br_writer *w);
void br_kv_archive_write_question(const struct br_kv *kv, struct br_writer *w, struct br_kv_path path);
/* Counts malformed input and returns false. */
bool br_kv_archive_read_answer(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question);
/* Should the comparison go on to the keys now? */
bool br_kv_archive_is_late(const struct br_kv *kv);

/* ---- ping.c ---- */

void br_kv_ping(struct br_kv *kv, bruit_node to);
/* Our whole answer to a ping. */
void br_kv_write_pong(struct br_kv *kv, struct br_writer *w, bruit_node asker);
void br_kv_on_relay(struct br_kv *kv, bruit_node from, struct br_reader *r);
/* Pings some random peers. The first that answers replaces the silent peer of the comparison. */
void br_kv_search_peer(struct br_kv *kv);
/* A peer has answered a ping. `r` stands at the number of live members that the peer lists, which old releases
 * omit. */
void br_kv_on_pong(struct br_kv *kv, bruit_node from, uint8_t flags, struct br_reader *r);

/* ---- parallel_fetch.c ---- */

/* Do both members have the same tag `zone`, or both none? */
bool br_kv_share_zone(const struct br_kv *kv, bruit_node a, bruit_node b);
/* Draws up to `most` peers from the zone of `member` (0: from all zones), but not the peer of the comparison. */
uint32_t br_kv_draw_from_zone(struct br_kv *kv, bruit_node member, bruit_node *drawn, uint32_t most);
/* Does the comparison have more to fetch than one answer brings? */
bool br_kv_lacks_much(const struct br_kv *kv);
/* Chooses mirrors for the current comparison, if it has none and we lack many of the peer's keys. */
void br_kv_mirrors_choose(struct br_kv *kv);
/* Asks each mirror that has room for up to `share` of the wanted keys. Returns whether it has asked any. */
bool br_kv_mirrors_ask(struct br_kv *kv, uint32_t share);
void br_kv_mirrors_on_keys(struct br_kv *kv, struct br_reader *r, struct br_kv_question *question);

/* ---- serve.c ---- */

/* Questions that wait for the budget or the disk, each of at most BR_KV_CHUNK bytes. */
#define BR_KV_PARKED_MAX 16

struct br_kv_parked {
    struct br_buf *message; /* held */
    bruit_node node;
    uint64_t id;
    uint64_t round; /* each peer gets one answer in a round */
};

struct br_kv_server {
    struct br_kv_parked parked[BR_KV_PARKED_MAX]; /* by round */
    uint32_t parked_count;
    bruit_time parked_at; /* the last attempt to answer them */
};

void br_kv_serve_fini(struct br_kv *kv);
/* Answers a question now, or parks it. */
void br_kv_serve(struct br_kv *kv, bruit_node from, const struct br_kv_session *session,
                 struct bruit_bytes message);
bruit_time br_kv_serve_deadline(const struct br_kv *kv);
void br_kv_serve_tick(struct br_kv *kv);

struct br_kv_digest br_kv_own_digest(const struct br_kv *kv, uint64_t salt);

/* An item of BR_KV_KEYS: the siblings that the peer lacks, and those of the peer that are gone here. */
struct br_kv_key_delta {
    uint32_t key; /* or BR_KV_NONE */
    struct bruit_bytes name;
    const struct br_kv_dot *gone;
    uint32_t gone_count;
    uint32_t siblings[BR_KV_SIBLINGS_MAX];
    uint32_t sibling_count;
};
/* Does `peer` hold values as large as these? If not, it is reported as a member that refuses writes. */
bool br_kv_key_delta_suits(struct br_kv *kv, const struct br_kv_key_delta *delta, bruit_node peer);
/* An upper bound of its encoded size. */
size_t br_kv_key_delta_size(const struct br_kv *kv, const struct br_kv_key_delta *delta);
void br_kv_write_key_delta(const struct br_kv *kv, struct br_writer *w, const struct br_kv_key_delta *delta);

#endif
