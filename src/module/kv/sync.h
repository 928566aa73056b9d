/*
 * Anti-entropy. A *comparison* is one session of it. A *meeting* is the comparison that is due with a peer that has
 * joined or returned. The files are in replication/:
 *
 *     schedule.c       when we compare, and with which peer
 *     ping.c           finds a peer that answers
 *     sync.c           the course of a comparison
 *     questions.c      asks and repeats our questions (questions.h)
 *     sync_reply.c     handles the answers, and pushes what the peer lacks
 *     sync_archive.c   compares the archives
 *     mirrors.c        fetches a part of the missing keys from other peers
 *     serve.c          answers the questions of a peer
 */
#ifndef BR_MODULE_KV_SYNC_H
#define BR_MODULE_KV_SYNC_H

#include "module/kv/actor_forks.h"
#include "module/kv/questions.h"
#include "module/kv/replication.h"

/* ---- schedule.c, sync.c and sync_reply.c ---- */

/* Bytes of one message of a comparison. A key that is larger is sent alone. */
#define BR_KV_CHUNK 49152

/* Paths and keys in one question. */
#define BR_KV_PATHS_MAX 128
#define BR_KV_WANTS_MAX 256

/* We answer with a list for up to so many keys: at 10 bytes a key, it is about as short as a branch of 70 bytes. */
#define BR_KV_LEAF_KEYS 8
/* With BR_KV_BULK: a peer that lacks many keys needs the lists anyway, and saves a level of the tree. The asker must
 * remember all keys in the lists of one answer. */
#define BR_KV_BULK_LEAF_KEYS 120

/* After so many refusals the store is full. The comparison then skips new keys, but still finds deletes. */
#define BR_KV_REFUSALS_MAX 64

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
    BR_KV_SYNC_DRAWN,  /* at random */
    BR_KV_SYNC_NAMED,  /* the peer has joined, or has what we lack */
    BR_KV_SYNC_TURN,   /* the peer asked for the comparison, so we do not ask for one in return */
    BR_KV_SYNC_UPLINK, /* the peer is an uplink */
};

/*
 * If more peers than this join at once, we compare with a random sample of them. Each of them does the same, in
 * both directions, and such an epidemic reaches 10,000 members in about 11 rounds (log3 n + ln ln n). That is only
 * likely, so a caller that must be sure of all keys, such as a backup, calls br_kv_compare_with_rest(). If every
 * store compared with the rest, n members that start together would need n * n comparisons.
 */
#define BR_KV_MEETINGS_MAX 16

/*
 * About so many members compare with a peer that has joined or returned, and offer what it has brought to the others
 * (decision 0151). If all did, a join would cost that peer the square of the cluster. Build with -DBR_KV_ASKERS=2 to
 * try this among the few members of a randomised simulation.
 */
#ifndef BR_KV_ASKERS
#define BR_KV_ASKERS 16
#endif

/* Offers after one comparison. A member that lacks any of them fetches all; some may be writes that were under way. */
#define BR_KV_NEWS_MAX 4

/* A peer that has joined or returned, and with which no comparison has been completed since. */
struct br_kv_meeting {
    bruit_node node; /* 0: a free place */
    uint32_t tries;  /* comparisons that have begun since, and those that an uplink has stood for */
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
    uint64_t their_archive, our_archive; /* their sums */
    struct br_kv_heard heard;            /* what the peer has of our actor */
    struct br_kv_heard heard_of_peer;    /* what we had of its actor, before its keys brought newer writes */

    struct br_kv_dot news[BR_KV_NEWS_MAX]; /* one side lacked these writes, and the cluster may too; actor 0: none */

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
    bruit_time *rest;     /* owned; by node: until then we owe a client the meeting that we have left out */
    uint32_t rest_count;
    bool is_rest_wanted;            /* a client waits: those peers now go into `meetings`, one after another */
    bruit_time awaits_offers_until; /* we have left a new peer to other members, and count as behind meanwhile */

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
    bruit_time absent_at;      /* the end of a stall or a minority that no comparison has made up for; or 0 */
};

void br_kv_sync_init(struct br_kv *kv);
void br_kv_sync_note_absence(struct br_kv *kv);
/* After a comparison that has seen all of the peer's keys. */
void br_kv_sync_review_absence(struct br_kv *kv);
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
/* The hook on_uplink. */
void br_kv_sync_on_uplink(void *self, bruit_node node);
/* The present comparison has left us with all writes of its peer. If that is an uplink, it stands for other peers. */
void br_kv_sync_count_uplink(struct br_kv *kv);
/* Do we fetch from a peer with more keys, after we have met new peers with an empty store? */
bool br_kv_sync_fetches_all(const struct br_kv *kv);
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
/* A peer whose meeting we have left out, and still owe a client; or 0. Cost: a pass over the members. */
bruit_node br_kv_sync_first_of_rest(const struct br_kv *kv);
/* The peer's context has come. Sets `news`. */
void br_kv_sync_find_news(struct br_kv *kv);
/* The peer's context has come. Returns true if the comparison must end here, and leave its walk for later. */
bool br_kv_sync_defer_meeting(struct br_kv *kv);
/* Ends the meeting with the peer of the present comparison. If the peer has joined again since the comparison
 * began, the meeting stays due. */
void br_kv_sync_end_meeting(struct br_kv *kv);
bruit_time br_kv_sync_deadline(const struct br_kv *kv);
void br_kv_sync_tick(struct br_kv *kv);
/* Handles an answer or a push. `r` stands behind the name. */
void br_kv_sync_answer(struct br_kv *kv, enum br_kv_kind kind, const struct br_kv_session *session, bruit_node from,
                       struct br_reader *r);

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
void br_kv_write_pong(struct br_kv *kv, struct br_writer *w);
/* Pings some random peers. The first that answers replaces the silent peer of the comparison. */
void br_kv_search_peer(struct br_kv *kv);
/* A peer has answered a ping. `r` stands at the number of live members that the peer lists. */
void br_kv_on_pong(struct br_kv *kv, bruit_node from, uint8_t flags, struct br_reader *r);

/* ---- mirrors.c ---- */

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
void br_kv_serve(struct br_kv *kv, bruit_node from, const struct br_kv_session *session, struct bruit_bytes message);
bruit_time br_kv_serve_deadline(const struct br_kv *kv);
void br_kv_serve_tick(struct br_kv *kv);

struct br_kv_digest br_kv_own_digest(struct br_kv *kv, uint64_t salt);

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
