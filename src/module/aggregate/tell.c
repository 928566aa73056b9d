/*
 * Exact aggregates: how the published values reach all members.
 *
 * Telling. Everybody who hears of a new value tells it TELL_TIMES times, to FANOUT random peers a round, as much as
 * fits into a datagram, the least told values first. A value that changes again meanwhile is told as it is now, so a
 * node never sends more than FANOUT_MAX datagrams a round, however fast its values change. With a fixed number of
 * copies push gossip misses a part e^-TELL_TIMES of the members (Demers et al. 1987): 1 in 400 for 6. For them there is
 * comparing.
 *
 * Comparing. Every compare_interval a node compares what it holds with one random peer:
 *
 *     SUMMARY   ->                     one hash of all that we hold
 *               <-  BUCKETS            only if theirs is another one: 128 hashes
 *     HAVE      ->                     owners and versions in the buckets that differ
 *               <-  TELL, WANT         what we lack; what they lack
 *     TELL      ->
 *
 * If nothing differs that is one datagram of some 30 bytes an interval. Large messages go over a stream. Neither side
 * keeps any state between these messages, except that the one which sent HAVE notes the time: once all parts of the
 * answer have come, it knows everything that the other one knew then.
 *
 * Forged records. Each owner numbers its changes, and above these versions stands an epoch (store.h). If
 * somebody holds a record about us that we did not make, forged or from a former life, we publish our values again in a
 * higher epoch. A record whose epoch is too far ahead is refused and counted, unless it comes from the owner itself,
 * from its own address, which is believed in any epoch. So a forged epoch that somebody accepted, since it knew nothing
 * of the owner yet, is corrected by the owner's next answer.
 */
#include "module/aggregate/state.h"

#include "base/time.h"
#include "module/aggregate_hidden.h"
#include "module/host.h"

#include <bruit/error.h>

#define TELL_TIMES 6
#define FANOUT 2

/* With much news at once, as when a cluster starts, there is one more peer a round for each so many values. */
#define NEWS_PER_PEER 200
#define FANOUT_MAX 6

/* What needs more datagrams than this goes over a stream. */
#define DATAGRAMS_MAX 4

/*
 * The most large answers (all but a summary) that we give in a second, and the most bytes after which we give no more.
 * Otherwise a forged question of 40 bytes would make us send all that we hold to the member whose name it bears.
 */
#define ANSWERS_MAX 32
#define ANSWERED_MAX 262144

/* A seed may get our first question before it lists us. We repeat it after this time, and ask others after a second. */
#define FIRST_PAUSE (20 * BRUIT_MILLISECOND)
#define FIRST_PEER_TIME BRUIT_SECOND

/* The delay between comparisons while much is missing. */
#define COMPARE_SOON (200 * BRUIT_MILLISECOND)

/* After so many rounds without a change, a store that holds only loads compares as rarely as agents publish them. */
#define QUIET_ROUNDS 3
#define QUIET_FACTOR 12

#define HURRY 4

/* That is the case when an answer has brought more than one in this many of all values. */
#define MUCH_PART 10

#define BITS_OF(mask, bucket) ((mask)[(bucket) / 8] >> ((bucket) % 8) & 1)

void br_aggregate_tell_init(struct br_aggregate *a)
{
    a->telling.tell_at = BRUIT_NEVER;
    a->telling.compare_at = BRUIT_NEVER;
}

bruit_time br_aggregate_tell_deadline(const struct br_aggregate *a)
{
    return br_time_min(a->telling.tell_at, a->telling.compare_at);
}

/* ------------------------------------------------------------------ telling news */

static void end_quiet_interval(struct br_aggregate *a)
{
    struct br_aggregate_telling *t = &a->telling;
    if (t->quiet_rounds == QUIET_ROUNDS && t->compare_at != BRUIT_NEVER)
        t->compare_at =
            br_time_min(t->compare_at, br_time_add(bruit_host_now(a->host), a->options.compare_interval));
    t->quiet_rounds = 0;
}

void br_aggregate_tell_soon(struct br_aggregate *a)
{
    struct br_aggregate_telling *t = &a->telling;
    bruit_time now = bruit_host_now(a->host);
    if (a->store.hash != t->compared_hash)
        end_quiet_interval(a);
    if (t->tell_at != BRUIT_NEVER || a->store.news_count == 0 || t->compare_at == BRUIT_NEVER)
        return;
    /* At once, unless the last round was less than an interval ago. */
    bruit_time interval = br_time_mul(a->options.tell_interval, br_host_slowness(a->host));
    bruit_time next = t->told_at == 0 ? now : br_time_add(t->told_at, interval);
    t->tell_at = br_time_max(now, next);
}

static void tell_one(struct br_aggregate *a, bruit_node to)
{
    struct br_writer w;
    br_aggregate_begin_ours(a, &w, a->buffer, a->room, BR_AGGREGATE_TELL);
    br_write_u8(&w, 0);
    if (br_aggregate_tell(&a->store, &w, TELL_TIMES) > 0)
        br_aggregate_send(a, to, &w);
}

static void tell_round(struct br_aggregate *a)
{
    struct br_aggregate_telling *t = &a->telling;
    bruit_node last = 0;
    t->told_at = bruit_host_now(a->host);
    uint32_t fanout = FANOUT + a->store.news_count / NEWS_PER_PEER;
    for (unsigned i = 0; i < fanout && i < FANOUT_MAX && a->store.news_count > 0; i++) {
        bruit_node to = br_aggregate_draw(a, last);
        if (to == 0)
            break;
        tell_one(a, to);
        last = to;
    }
    t->tell_at = BRUIT_NEVER;
    br_aggregate_tell_soon(a);
}

/* ------------------------------------------------------------------ comparing: what we say */

static bruit_time around(struct br_aggregate *a, bruit_time interval)
{
    return interval - interval / 4 + bruit_host_random_below(a->host, interval / 2);
}

void br_aggregate_compare_soon(struct br_aggregate *a)
{
    bruit_time soon = br_time_add(bruit_host_now(a->host), bruit_host_random_below(a->host, COMPARE_SOON));
    a->telling.compare_at = br_time_min(a->telling.compare_at, soon);
}

void br_aggregate_peers_changed(struct br_aggregate *a, bruit_node node)
{
    struct br_aggregate_telling *t = &a->telling;
    bool is_alone = a->store.count < 2;
    end_quiet_interval(a);
    if (is_alone) {
        t->compare_at = t->tell_at = BRUIT_NEVER;
        t->has_compared = false;
        return;
    }
    if (!t->has_compared && bruit_host_is_peer(a->host, node) && br_host_is_join_target(a->host, node))
        t->comparison = (struct br_aggregate_comparison){.with = node};
    if (t->compare_at != BRUIT_NEVER)
        return;
    t->confirmed = t->compare_at = bruit_host_now(a->host);
    br_aggregate_tell_soon(a);
}

bool br_aggregate_awaits_comparison(const struct bruit_engine *engine)
{
    const struct br_aggregate *a = bruit_engine_module(engine, &bruit_aggregate_module);
    return a != NULL && a->store.count >= 2 && !a->telling.has_compared;
}

static void begin_comparison(struct br_aggregate *a, bruit_node with)
{
    a->telling.comparison = (struct br_aggregate_comparison){.with = with, .began = bruit_host_now(a->host)};
}

static void send_summary(struct br_aggregate *a, bruit_node to)
{
    struct br_writer w;
    br_aggregate_begin_ours(a, &w, a->buffer, a->room, BR_AGGREGATE_SUMMARY);
    br_aggregate_write_summary(&w, a->store.hash, a->store.count);
    br_aggregate_send(a, to, &w);
}

static bool holds_only_loads(const struct br_aggregate_store *s)
{
    for (uint32_t i = 0; i < s->count; i++) {
        const struct br_aggregate_owner *owner = br_aggregate_owner(s, s->order[i]);
        for (uint32_t slot = 0; slot < owner->slot_count; slot++)
            if (owner->slots[slot].kind != BR_AGGREGATE_NOTHING &&
                !br_bytes_equal(br_aggregate_slot_name(&owner->slots[slot]),
                                br_bytes_text(BRUIT_AGGREGATE_LOAD)))
                return false;
    }
    return true;
}

static bruit_time next_compare_interval(struct br_aggregate *a)
{
    struct br_aggregate_telling *t = &a->telling;
    t->quiet_rounds =
        a->store.hash == t->compared_hash ? t->quiet_rounds + (t->quiet_rounds < QUIET_ROUNDS) : 0;
    t->compared_hash = a->store.hash;
    if (a->store.incomplete > 0)
        return a->options.compare_interval / HURRY;
    bool is_unused = t->quiet_rounds == QUIET_ROUNDS && holds_only_loads(&a->store);
    return a->options.compare_interval * (is_unused ? QUIET_FACTOR : 1);
}

static bool send_have(struct br_aggregate *a, bruit_node to, const uint8_t *mask);

/*
 * Readers wait for this one, so it skips the summary, to which an equal peer would not answer. It goes to our seed,
 * because any other peer may be as new as we are. The pause doubles, so that the answer fits into it on any line.
 */
static void first_round(struct br_aggregate *a)
{
    struct br_aggregate_telling *t = &a->telling;
    uint8_t all[BR_AGGREGATE_MASK_SIZE];
    bruit_time waited = br_time_since(t->confirmed, bruit_host_now(a->host));
    bool keeps_peer = waited < FIRST_PEER_TIME && bruit_host_is_peer(a->host, t->comparison.with);
    bruit_node to = keeps_peer ? t->comparison.with : br_aggregate_draw(a, 0);
    bruit_time longest = br_time_mul(a->options.compare_interval, br_host_slowness(a->host));
    t->compare_at = br_time_add(bruit_host_now(a->host), br_time_min(br_time_max(waited, FIRST_PAUSE), longest));
    memset(all, 0xff, sizeof all);
    begin_comparison(a, to);
    if (to != 0 && !send_have(a, to, all))
        send_summary(a, to); /* the buckets that differ may fit into one message */
}

static void compare_round(struct br_aggregate *a)
{
    bruit_node to = br_aggregate_draw(a, 0);
    bruit_time interval = next_compare_interval(a);
    interval = br_time_max(interval, br_time_mul(br_time_min(interval, a->options.compare_interval),
                                                 br_host_slowness(a->host)));
    a->telling.compare_at = br_time_add(bruit_host_now(a->host), around(a, interval));
    if (to != 0)
        send_summary(a, to);
}

void br_aggregate_tell_on_time(struct br_aggregate *a)
{
    bruit_time now = bruit_host_now(a->host);
    if (a->telling.tell_at <= now)
        tell_round(a);
    if (a->telling.compare_at <= now)
        (a->telling.has_compared ? compare_round : first_round)(a);
}

/* May another large answer be given? */
static bool may_send_values(struct br_aggregate *a)
{
    struct br_aggregate_telling *t = &a->telling;
    bruit_time now = bruit_host_now(a->host);
    if (br_time_since(t->answers_since, now) >= BRUIT_SECOND) {
        t->answers_since = now;
        t->answers = 0;
        t->answers_from = a->stats.bytes_out;
    }
    return a->stats.bytes_out - t->answers_from < ANSWERED_MAX && t->answers++ < ANSWERS_MAX;
}

void br_aggregate_on_summary(struct br_aggregate *a, const struct br_aggregate_message *message,
                             bruit_node sender)
{
    struct br_writer w;
    a->stats.compared++;
    if (message->hash == a->store.hash) {
        a->stats.equal++;
        if (a->store.incomplete == 0)
            a->telling.confirmed = bruit_host_now(a->host);
        return;
    }
    if (!may_send_values(a))
        return;
    br_aggregate_begin_ours(a, &w, a->buffer, a->room, BR_AGGREGATE_BUCKET_HASHES);
    for (unsigned i = 0; i < BR_AGGREGATE_BUCKETS; i++)
        br_write_u32(&w, a->store.buckets[i]);
    br_aggregate_send(a, sender, &w);
}

/* ------------------------------------------------------------------ large messages */

/* A message that is written in parts: into datagrams, or, when it is long, into one stream. */
struct parts {
    struct br_aggregate *a;
    struct br_writer w;
    bruit_node to;
    uint8_t *buffer; /* ours, or the host's memory for a stream */
    size_t size;
    uint32_t sent;
};

static int open_parts(struct parts *p, struct br_aggregate *a, bruit_node to, size_t bytes)
{
    *p = (struct parts){.a = a, .to = to, .buffer = a->buffer, .size = a->room};
    if (bytes <= DATAGRAMS_MAX * a->room)
        return 0;
    p->size = bytes + BRUIT_NAME_MAX + 64;
    if (p->size > BRUIT_STREAM_MESSAGE_MAX)
        p->size = BRUIT_STREAM_MESSAGE_MAX;
    p->buffer = bruit_host_resize(a->host, NULL, 0, p->size);
    return p->buffer == NULL ? BRUIT_ENOMEM : 0;
}

static void send_part(struct parts *p)
{
    struct bruit_member member;
    if (p->buffer == p->a->buffer) {
        br_aggregate_send(p->a, p->to, &p->w);
        return;
    }
    if (!bruit_host_is_peer(p->a->host, p->to) ||
        bruit_member_get(bruit_host_engine(p->a->host), p->to, &member) != 0)
        return;
    if (bruit_host_send_stream(p->a->host, &member.addr, br_writer_bytes(&p->w)) == 0) {
        p->a->stats.streams_out++;
        p->a->stats.bytes_out += br_writer_size(&p->w);
    }
}

static void close_parts(struct parts *p)
{
    if (p->buffer != p->a->buffer)
        (void)bruit_host_resize(p->a->host, p->buffer, p->size, 0); /* frees */
}

/* ------------------------------------------------------------------ HAVE */

/* All owners of the buckets in `mask` that published anything. */
static size_t have_size(const struct br_aggregate *a, const uint8_t *mask)
{
    size_t size = 0;
    for (uint32_t i = 0; i < a->store.count; i++) {
        const struct br_aggregate_owner *owner = br_aggregate_owner(&a->store, a->store.order[i]);
        if (BITS_OF(mask, br_aggregate_bucket_of(owner)) != 0)
            size += 12u + owner->name_size; /* versions and epochs of usual sizes; a hint, not a bound */
    }
    return size;
}

static void begin_have(struct parts *p, size_t *mask_at)
{
    static const uint8_t nothing[BR_AGGREGATE_MASK_SIZE] = {0};
    br_aggregate_begin_ours(p->a, &p->w, p->buffer, p->size, BR_AGGREGATE_HAVE);
    *mask_at = br_writer_size(&p->w);
    br_write_bytes(&p->w, br_bytes(nothing, sizeof nothing));
}

/* Writes the entries of a bucket. False: they do not fit, and none is written. */
static bool write_bucket(struct parts *p, unsigned bucket, size_t mask_at)
{
    const struct br_aggregate_store *s = &p->a->store;
    size_t before = br_writer_size(&p->w);
    uint32_t end = br_aggregate_bucket_start(s, bucket + 1);
    for (uint32_t i = br_aggregate_bucket_start(s, bucket); i < end; i++) {
        const struct br_aggregate_owner *owner = br_aggregate_owner(s, s->order[i]);
        if (owner->complete > 0)
            br_aggregate_write_entry(&p->w, &(struct br_aggregate_entry){br_aggregate_owner_name(owner),
                                                                         owner->epoch, owner->complete});
    }
    if (p->w.failed) {
        br_writer_rewind(&p->w, before);
        return false;
    }
    p->w.start[mask_at + bucket / 8] |= (uint8_t)(1u << bucket % 8);
    return true;
}

/* Returns whether all buckets of `mask` were sent. */
static bool send_have(struct br_aggregate *a, bruit_node to, const uint8_t *mask)
{
    struct parts p;
    size_t mask_at;
    bool is_all = true;
    uint32_t buckets = 0;
    if (open_parts(&p, a, to, have_size(a, mask)) != 0)
        return false;
    begin_have(&p, &mask_at);
    for (unsigned bucket = 0; bucket < BR_AGGREGATE_BUCKETS; bucket++) {
        if (BITS_OF(mask, bucket) == 0)
            continue;
        bool fits = write_bucket(&p, bucket, mask_at);
        if (!fits && buckets > 0 && ++p.sent < 2 * DATAGRAMS_MAX) { /* the next datagram */
            send_part(&p);
            begin_have(&p, &mask_at);
            buckets = 0;
            fits = write_bucket(&p, bucket, mask_at);
        }
        buckets += fits ? 1 : 0;
        is_all = is_all && fits;
    }
    if (buckets > 0)
        send_part(&p);
    is_all = is_all && p.sent == 0; /* we could not tell the answers to two messages apart */
    close_parts(&p);
    return is_all;
}

void br_aggregate_on_buckets(struct br_aggregate *a, const struct br_aggregate_message *message,
                             bruit_node sender)
{
    uint8_t mask[BR_AGGREGATE_MASK_SIZE] = {0};
    if (!may_send_values(a))
        return;
    for (unsigned i = 0; i < BR_AGGREGATE_BUCKETS; i++)
        if (br_aggregate_bucket(message->buckets, i) != a->store.buckets[i])
            mask[i / 8] |= (uint8_t)(1u << i % 8);
    begin_comparison(a, sender);
    if (!send_have(a, sender, mask))
        a->telling.comparison.with = 0;
}

/* ------------------------------------------------------------------ answering */

/* What somebody lacks: owners, and from where on. */
struct lack {
    bruit_node node;
    uint64_t epoch;
    uint64_t complete;
};

struct lacks {
    struct lack *items;
    uint32_t count;
    uint32_t capacity;
};

static void begin_answer(struct parts *p, size_t *part_at)
{
    br_aggregate_begin_ours(p->a, &p->w, p->buffer, p->size, BR_AGGREGATE_TELL);
    *part_at = br_writer_size(&p->w);
    br_write_u8(&p->w, BR_AGGREGATE_PART_MORE);
}

/* The size of the answer, found by writing it into our buffer owner by owner. */
static size_t answer_size(struct br_aggregate *a, const struct lacks *lacks)
{
    uint8_t buffer[BR_AGGREGATE_SLOTS * (BR_AGGREGATE_NAME_MAX + BR_AGGREGATE_TEXT_MAX + 16) +
                   BRUIT_NAME_MAX + 64];
    size_t size = 0;
    for (uint32_t i = 0; i < lacks->count; i++) {
        struct br_writer w;
        br_writer_init(&w, buffer, sizeof buffer);
        (void)br_aggregate_write_newer(br_aggregate_owner(&a->store, lacks->items[i].node), &w,
                                       lacks->items[i].epoch, lacks->items[i].complete); /* all of it fits */
        size += br_writer_size(&w);
    }
    return size;
}

/* Sends what they lack, in parts if need be. An empty answer says that they lack nothing. */
static void send_lacking(struct br_aggregate *a, bruit_node to, const struct lacks *lacks)
{
    struct parts p;
    size_t part_at;
    if (open_parts(&p, a, to, answer_size(a, lacks)) != 0)
        return;
    begin_answer(&p, &part_at);
    for (uint32_t i = 0; i < lacks->count; i++) {
        struct lack from = lacks->items[i];
        const struct br_aggregate_owner *owner = br_aggregate_owner(&a->store, from.node);
        for (unsigned tries = 0; tries < 2 * BR_AGGREGATE_SLOTS; tries++) {
            if (br_aggregate_write_newer(owner, &p.w, from.epoch, from.complete))
                break;
            /* What fitted of it is in this part; the next part tells it again from where it began. */
            p.sent++;
            send_part(&p);
            struct bruit_bytes groups = br_bytes(p.w.start + part_at + 1, br_writer_size(&p.w) - part_at - 1);
            struct br_aggregate_group group;
            while (br_aggregate_next_group(&groups, &group))
                if (br_bytes_equal(group.owner, br_aggregate_owner_name(owner))) {
                    from.epoch = group.epoch;
                    from.complete = group.to;
                }
            begin_answer(&p, &part_at);
        }
    }
    p.sent++;
    br_write_u8_at(&p.w, part_at, p.sent < BR_AGGREGATE_PART_MORE ? (uint8_t)p.sent : BR_AGGREGATE_PART_MORE);
    send_part(&p);
    close_parts(&p);
}

static void send_want(struct br_aggregate *a, bruit_node to, const struct lacks *lacks)
{
    struct parts p;
    if (lacks->count == 0 || open_parts(&p, a, to, lacks->count * (size_t)40) != 0)
        return;
    br_aggregate_begin_ours(a, &p.w, p.buffer, p.size, BR_AGGREGATE_WANT);
    for (uint32_t i = 0; i < lacks->count; i++) {
        const struct br_aggregate_owner *owner = br_aggregate_owner(&a->store, lacks->items[i].node);
        size_t before = br_writer_size(&p.w);
        br_aggregate_write_entry(&p.w, &(struct br_aggregate_entry){br_aggregate_owner_name(owner),
                                                                    owner->epoch, owner->complete});
        if (p.w.failed) { /* the rest comes with another comparison */
            br_writer_rewind(&p.w, before);
            break;
        }
    }
    send_part(&p);
    close_parts(&p);
    begin_comparison(a, to);
}

static int open_lacks(struct br_aggregate *a, struct lacks *lacks)
{
    *lacks = (struct lacks){.capacity = a->store.count};
    lacks->items = bruit_host_resize(a->host, NULL, 0, lacks->capacity * sizeof *lacks->items);
    return lacks->items == NULL ? BRUIT_ENOMEM : 0;
}

static void close_lacks(struct br_aggregate *a, struct lacks *lacks)
{
    (void)bruit_host_resize(a->host, lacks->items, lacks->capacity * sizeof *lacks->items, 0); /* frees */
}

static void add_lack(struct lacks *lacks, bruit_node node, uint64_t epoch, uint64_t complete)
{
    if (lacks->count < lacks->capacity) /* always true, since no owner is in it twice */
        lacks->items[lacks->count++] = (struct lack){node, epoch, complete};
}

/* ------------------------------------------------------------------ forged records */

/*
 * Somebody holds a record about us that we did not make: publishes our values in the next epoch. After the last epoch
 * comes the first. It is so far below that others accept it only from us, which corrects the last one.
 */
static void override(struct br_aggregate *a, bruit_node self, uint64_t epoch)
{
    const struct br_aggregate_owner *owner = br_aggregate_owner(&a->store, self);
    if (!br_aggregate_is_likely(owner, epoch)) {
        bruit_host_drop(a->host, BRUIT_DROP_AGGREGATE_EPOCH);
        if (owner->complete > 0)
            return;
        epoch = 0; /* but that there is nothing of ours has to be said */
    }
    epoch = epoch > owner->epoch ? epoch : owner->epoch;
    if (br_aggregate_renew(&a->store, self, epoch == BR_AGGREGATE_EPOCH_MAX ? 1 : epoch + 1,
                           bruit_host_now(a->host)) != 0)
        return; /* no memory: whoever holds it will say so again */
    a->stats.overrides++;
    br_aggregate_tell_soon(a);
}

static bool is_ahead(const struct br_aggregate_owner *owner, uint64_t epoch, uint64_t version)
{
    return epoch > owner->epoch || (epoch == owner->epoch && version > owner->complete);
}

/* Have we never published this version in this epoch? */
static bool is_made_up(const struct br_aggregate_owner *self, uint64_t epoch, uint64_t version)
{
    return is_ahead(self, epoch, version) || (self->complete == 0 && version > 0);
}

/* May we accept this epoch from its sender? Counts it if not. */
static bool is_believed(struct br_aggregate *a, const struct br_aggregate_owner *owner, uint64_t epoch,
                        bool is_own_word)
{
    if (br_aggregate_is_likely(owner, epoch) || (is_own_word && epoch <= BR_AGGREGATE_EPOCH_MAX))
        return true;
    bruit_host_drop(a->host, BRUIT_DROP_AGGREGATE_EPOCH);
    return false;
}

static bruit_node counted(const struct br_aggregate *a, struct bruit_bytes name)
{
    bruit_node node = bruit_member_find(bruit_host_engine(a->host), name);
    const struct br_aggregate_owner *owner = br_aggregate_owner(&a->store, node);
    return owner != NULL && owner->is_counted ? node : 0;
}

/* ------------------------------------------------------------------ HAVE and WANT arrive */

/*
 * The owner that an entry of a list is about; 0 when it is no peer of ours, or was in this list before. So a list that
 * repeats itself costs no more than an honest one.
 */
static bruit_node listed(struct br_aggregate *a, struct bruit_bytes name)
{
    bruit_node node = counted(a, name);
    struct br_aggregate_owner *owner = br_aggregate_owner(&a->store, node);
    if (node == 0 || owner->listed == a->telling.listing)
        return 0;
    owner->listed = a->telling.listing;
    return node;
}

/* Compares what the sender has of an owner with what we have, and notes what either side lacks. */
static void sort_entry(struct br_aggregate *a, bruit_node node, const struct br_aggregate_entry *entry,
                       bruit_node sender, struct lacks *theirs, struct lacks *ours)
{
    const struct br_aggregate_owner *owner = br_aggregate_owner(&a->store, node);
    bool is_self = node == bruit_member_self(bruit_host_engine(a->host));
    if (is_self && is_made_up(owner, entry->epoch, entry->complete)) {
        override(a, node, entry->epoch);
        add_lack(theirs, node, 0, 0); /* all that is ours, whatever they think they have */
    } else if (is_ahead(owner, entry->epoch, entry->complete)) {
        if (is_believed(a, owner, entry->epoch, node == sender))
            add_lack(ours, node, 0, 0);
    } else if (owner->complete > 0 && (entry->epoch != owner->epoch || entry->complete != owner->complete)) {
        add_lack(theirs, node, entry->epoch, entry->complete);
    }
}

static void sort_entries(struct br_aggregate *a, struct bruit_bytes list, bruit_node sender,
                         struct lacks *theirs, struct lacks *ours)
{
    struct br_aggregate_entry entry;
    a->telling.listing++;
    while (br_aggregate_next_entry(&list, &entry)) {
        bruit_node node = listed(a, entry.owner);
        if (node != 0)
            sort_entry(a, node, &entry, sender, theirs, ours);
    }
}

/* Owners that belong into the buckets of the message and are not in its list: the sender has nothing of them. */
static void add_unlisted(struct br_aggregate *a, const uint8_t *mask, struct lacks *lacks)
{
    for (uint32_t i = 0; i < a->store.count; i++) {
        bruit_node node = a->store.order[i];
        const struct br_aggregate_owner *owner = br_aggregate_owner(&a->store, node);
        if (owner->complete > 0 && owner->listed != a->telling.listing &&
            BITS_OF(mask, br_aggregate_bucket_of(owner)) != 0)
            add_lack(lacks, node, 0, 0);
    }
}

void br_aggregate_on_have(struct br_aggregate *a, const struct br_aggregate_message *message,
                          bruit_node sender)
{
    struct lacks theirs;
    struct lacks ours;
    if (!may_send_values(a) || a->store.count == 0 || open_lacks(a, &theirs) != 0)
        return;
    if (open_lacks(a, &ours) == 0) {
        sort_entries(a, message->list, sender, &theirs, &ours);
        add_unlisted(a, message->mask.data, &theirs);
        send_lacking(a, sender, &theirs);
        send_want(a, sender, &ours);
        close_lacks(a, &ours);
    }
    close_lacks(a, &theirs);
}

void br_aggregate_on_want(struct br_aggregate *a, const struct br_aggregate_message *message,
                          bruit_node sender)
{
    struct lacks lacks;
    struct bruit_bytes list = message->list;
    struct br_aggregate_entry entry;
    if (!may_send_values(a) || a->store.count == 0 || open_lacks(a, &lacks) != 0)
        return;
    a->telling.listing++;
    while (br_aggregate_next_entry(&list, &entry)) {
        bruit_node node = listed(a, entry.owner);
        if (node != 0)
            add_lack(&lacks, node, entry.epoch, entry.complete);
    }
    send_lacking(a, sender, &lacks);
    close_lacks(a, &lacks);
}

/* ------------------------------------------------------------------ TELL arrives */

/* An owner uses a lower epoch than the one we hold, since it does not remember its former life: tells it. */
static void remind(struct br_aggregate *a, bruit_node owner)
{
    struct lack lack = {.node = owner};
    if (may_send_values(a))
        send_lacking(a, owner, &(struct lacks){.items = &lack, .count = 1, .capacity = 1});
}

static bool is_same_addr(const struct bruit_addr *x, const struct bruit_addr *y)
{
    return x->port == y->port && x->size == y->size && memcmp(x->ip, y->ip, sizeof x->ip) == 0;
}

static bool is_at_home(const struct br_aggregate *a, bruit_node node, const struct bruit_addr *from)
{
    struct bruit_member member;
    return bruit_member_get(bruit_host_engine(a->host), node, &member) == 0 &&
           is_same_addr(&member.addr, from);
}

/* Has the owner itself shown that the epoch we hold was forged, since it cannot have reached it? */
static bool is_taken_back(const struct br_aggregate_owner *owner, uint64_t epoch)
{
    return owner->epoch > epoch && owner->epoch - epoch > BR_AGGREGATE_EPOCH_STEP;
}

static uint32_t bits_in(uint32_t bits)
{
    return (uint32_t)__builtin_popcount(bits);
}

/* Takes over the records of one owner. Returns how many values changed; they are news that was told `told` times. */
static uint32_t take_group(struct br_aggregate *a, bruit_node node, const struct br_aggregate_group *group,
                           unsigned told)
{
    int32_t changed = br_aggregate_take(&a->store, node, group, bruit_host_now(a->host));
    if (changed == BRUIT_ENOMEM) {
        bruit_host_drop(a->host, BRUIT_DROP_AGGREGATE_FULL);
        return 0;
    }
    a->stats.records_taken += bits_in((uint32_t)changed);
    a->stats.records_known += group->count - bits_in((uint32_t)changed);
    if (told < TELL_TIMES)
        br_aggregate_note_news(&a->store, node, (uint32_t)changed, told);
    return bits_in((uint32_t)changed);
}

static uint32_t hear_group(struct br_aggregate *a, const struct br_aggregate_group *group, bruit_node sender,
                           const struct bruit_addr *from, unsigned told)
{
    bruit_node node = counted(a, group->owner);
    if (node == 0) {
        a->stats.records_unknown += group->count;
        return 0;
    }
    struct br_aggregate_owner *owner = br_aggregate_owner(&a->store, node);
    if (node == bruit_member_self(bruit_host_engine(a->host))) {
        if (is_made_up(owner, group->epoch, group->to))
            override(a, node, group->epoch);
        return 0;
    }
    bool is_own_word = sender == node && is_at_home(a, node, from);
    if (!is_believed(a, owner, group->epoch, is_own_word))
        return 0;
    if (is_own_word && is_taken_back(owner, group->epoch))
        br_aggregate_restart(&a->store, owner, group->epoch);
    else if (group->epoch < owner->epoch && sender == node)
        remind(a, node);
    return take_group(a, node, group, told);
}

/* All parts of the answer have come: we have everything that the peer had when we asked. */
static void end_comparison(struct br_aggregate *a)
{
    struct br_aggregate_comparison *c = &a->telling.comparison;
    a->telling.has_compared = true;
    if (a->store.incomplete == 0)
        a->telling.confirmed = br_time_max(a->telling.confirmed, c->began);
    /* Much was missing: a newcomer, or a partition that has healed. Others have more of it. */
    if (c->changed * MUCH_PART > a->store.held + 4 * MUCH_PART)
        br_aggregate_compare_soon(a);
    c->with = 0;
}

/*
 * What a comparison brings is told on half as often as other news, since others may have missed it, too. What comes
 * over a stream is not told on: so much is missing only to a new member.
 */
static unsigned told_before(const struct br_aggregate *a, const struct br_aggregate_message *message)
{
    if (message->number == 0)
        return 0;
    return message->list.size <= a->room ? TELL_TIMES / 2 : TELL_TIMES;
}

void br_aggregate_on_tell(struct br_aggregate *a, const struct br_aggregate_message *message,
                          bruit_node sender, const struct bruit_addr *from)
{
    struct br_aggregate_comparison *c = &a->telling.comparison;
    struct bruit_bytes list = message->list;
    struct br_aggregate_group group;
    uint32_t changed = 0;
    while (br_aggregate_next_group(&list, &group))
        changed += hear_group(a, &group, sender, from, told_before(a, message));
    br_aggregate_tell_soon(a);
    if (message->number == 0 || c->with != sender)
        return;
    c->parts++;
    c->changed += changed;
    if (message->number == c->parts)
        end_comparison(a);
}
