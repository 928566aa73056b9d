/*
 * Heartbeat gossip: who is told what, and at what cost (anti-entropy by digests: van Renesse, Dumitriu, Gough, Thomas:
 * "Efficient reconciliation and flow control for anti-entropy protocols", 2008, known as Scuttlebutt).
 *
 * Each round sends a message to k live members, and now and then to a dead one. It contains, in this order and as far
 * as its share of the byte budget allows:
 *
 *   news      entries of members that have changed lately. Each is told a few times, like rumours (spread/gossip.h).
 *   buckets   the heartbeats of all live members. Members are grouped into buckets by their ids. For each member a
 *             bucket has one byte of its heartbeat; the receiver works out the rest from the heartbeat it knows. A
 *             checksum over the members and their whole heartbeats tells whether both sides agree. If they do not, they
 *             exchange entries. With some 400 members or more at 2 kB/s there is no room for all buckets, and the next
 *             message goes on where this one stopped.
 *
 * What the other side answers is described in codec/heartbeat.h. Answers have a budget of their own, so that nobody can
 * use up what our own rounds need.
 *
 * Members are kept in the order of their ids, so that a bucket is a run of them. That takes 4 bytes a member, and 8 a
 * name for the ids in the roster.
 *
 * Timer: the next round, on a grid of config.heartbeat.interval with a random phase.
 */
#ifndef BR_SPREAD_DIGEST_H
#define BR_SPREAD_DIGEST_H

#include "base/rng.h"
#include "base/token_bucket.h"
#include "codec/heartbeat.h"
#include "codec/packet.h"
#include "member/core.h"
#include "member/pick.h"
#include "member/send.h"

/* The most entries of news that wait to be told. What is beyond is found some rounds later, by the checksums. */
#define BR_DIGEST_NEWS_MAX 256

/*
 * Buckets have 16 to 32 members on average. Larger ones would cost less as long as nothing changes, and more for each
 * change, which makes the whole bucket travel as entries.
 */
#define BR_DIGEST_BUCKET 32

/*
 * Our own news, a goodbye or new metadata, counts as told after 3 rounds: 3 times k members know it, and tell others.
 */
#define BR_DIGEST_TOLD 3

struct br_digest_news {
    uint32_t slot;
    uint32_t told; /* how often */
};

struct br_digest {
    struct br_core *core;
    struct br_rng rng;
    uint32_t *order; /* slots of all members, by id */
    uint32_t count;
    uint32_t capacity;
    bruit_time next_round; /* BRUIT_NEVER: after we have left */
    uint64_t cursor;       /* the id at which the next round's buckets begin */
    uint32_t targets[BR_PICK_MAX + 1];
    uint32_t target_count;
    uint32_t target_next;
    struct br_digest_news news[BR_DIGEST_NEWS_MAX];
    uint32_t news_count;
    struct br_token_bucket answer_budget; /* bytes that answers and news may cost */
    uint64_t rounds;                      /* so far */
};

void br_digest_init(struct br_digest *d, struct br_core *core, bruit_time now);
void br_digest_fini(struct br_digest *d);

/* ---- members ---- */

/* Room for `capacity` members: 0, or BRUIT_ENOMEM. */
int br_digest_reserve(struct br_digest *d, uint32_t capacity);
/* Adds a member of the view; takes out one that is to be forgotten. Cost: moves half of the order on average. */
void br_digest_insert(struct br_digest *d, uint32_t slot);
void br_digest_remove(struct br_digest *d, uint32_t slot);
/* Takes over all members of the view at once. */
void br_digest_sort(struct br_digest *d);
/* The slot with this id, or 0. */
uint32_t br_digest_find(const struct br_digest *d, uint64_t id);

/* Something about this member has changed: its entry is news. */
void br_digest_tell(struct br_digest *d, uint32_t slot);
void br_digest_forget_news(struct br_digest *d);

/* ---- buckets ---- */

/*
 * The members of a bucket in the order of their ids: all of them, or, with `whole` false, those that have not left.
 * False when there are more than 255.
 *
 * A member that we declared dead stays in its bucket until it is forgotten. That verdict is ours alone, and must not
 * change our checksum: otherwise one false verdict would make all heartbeats of the bucket travel as entries, which
 * takes much longer, and leads to more false verdicts. (With 1,000 members at 2 kB/s that never ended.)
 */
struct br_digest_run {
    uint32_t slots[BR_HEARTBEAT_BUCKET_MAX];
    uint32_t counters[BR_HEARTBEAT_BUCKET_MAX]; /* their heartbeats; 0: nothing is said */
    uint32_t count;
};
bool br_digest_run(const struct br_digest *d, const struct br_heartbeat_bucket *bucket, bool whole,
                   struct br_digest_run *out);
/* How many members a bucket has, those that left included. Cheap. */
uint32_t br_digest_size(const struct br_digest *d, const struct br_heartbeat_bucket *bucket);
/* The members and heartbeats of a bucket that somebody sent; false when its checksum is not ours. */
bool br_digest_read(const struct br_digest *d, const struct br_heartbeat_bucket *theirs,
                    struct br_digest_run *out);
/*
 * The answer to such a bucket: the greater heartbeats that we know; false when there are none. In a `digest`, the
 * bucket of a round, no heartbeat means that the sender holds the member dead, so ours is news to it. In an answer it
 * only means that the sender had nothing newer than we did.
 */
bool br_digest_newer(const struct br_digest *d, const struct br_heartbeat_bucket *theirs, bool is_digest,
                     struct br_digest_run *run, struct br_heartbeat_bucket *out);

/* ---- rounds ---- */

static inline bruit_time br_digest_deadline(const struct br_digest *d)
{
    return d->next_round;
}
/* True: a round begins, and its targets have been chosen. */
bool br_digest_tick(struct br_digest *d, bruit_time now);
/* How long it takes until our rounds have mentioned every member; 0: one round is enough. */
bruit_time br_digest_cycle(const struct br_digest *d);
/* Lets the next round begin at `now` at the latest. */
void br_digest_hurry(struct br_digest *d, bruit_time now);
void br_digest_stop(struct br_digest *d);

/* The next target (BR_SEND_HEARTBEAT); false when the round is over. */
bool br_digest_next(struct br_digest *d, struct br_send *send);
/* Writes the message for that target, at most `room` bytes. */
void br_digest_write(struct br_digest *d, struct br_writer *w, uint32_t slot, size_t room);

/* ---- answers ---- */

/* How many bytes an answer may have now, datagram included; and takes from the budget what one had. */
size_t br_digest_afford(struct br_digest *d, bruit_time now);
void br_digest_spend(struct br_digest *d, size_t size);

/* The entry of a member, numbers only. */
struct br_heartbeat_entry br_digest_entry(const struct br_core *core, uint32_t slot);
/* News, as far as it fits into `room`; each entry is thereby told once more. */
void br_digest_write_news(struct br_digest *d, struct br_writer *w, size_t room);

#endif
