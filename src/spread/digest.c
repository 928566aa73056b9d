/* Heartbeat gossip; see digest.h. */
#include "spread/digest.h"

#include "base/check.h"
#include "base/num.h"
#include "base/time.h"

#include <string.h>

/* The largest entry without content: block type and flags, id, three numbers of five bytes, tag. */
#define ENTRY_MAX 27
/* Bytes before the heartbeats of a bucket: when its index takes one byte, and at most. */
#define BUCKET_HEAD 8
#define BUCKET_HEAD_MAX 10
/* The largest header of a message. */
#define HEADER (ENTRY_MAX + 2)
/* A round's message may have this many bytes, however small the budget is. */
#define DIGEST_ROUND_MIN 160

/*
 * The part of the budget that is for our own rounds, in sixteenths: less when they are answered, since then we answer
 * others' rounds, too. An answer takes some 0.6 of what it answers, and rounds of others come in bursts.
 */
#define SHARES 16u
#define ROUNDS_ANSWERED 9u
#define ROUNDS_UNANSWERED 14u
/*
 * Answers and news may spend at once what they are allowed in this many seconds: 52 kB at 2 kB/s. Mostly they use less
 * than they may, so the budget is full when a hundred members start together and each has to learn 99 identities. With
 * 4 seconds that took 18 s, and members called each other dead meanwhile.
 */
#define ANSWER_SECONDS 60

static bool is_digest_answered(const struct br_digest *d)
{
    return d->core->config.heartbeat.mode != BRUIT_HEARTBEAT_PUSH;
}

/* Bytes a second for answers and news. */
static uint64_t answer_rate(const struct br_digest *d)
{
    unsigned rounds = is_digest_answered(d) ? ROUNDS_ANSWERED : ROUNDS_UNANSWERED;
    return (uint64_t)d->core->config.heartbeat.rate * (SHARES - rounds) / SHARES;
}

void br_digest_init(struct br_digest *d, struct br_core *core, bruit_time now)
{
    const struct bruit_heartbeat_config *config = &core->config.heartbeat;
    *d = (struct br_digest){.core = core, .next_round = BRUIT_NEVER};
    br_rng_init(&d->rng, core->config.seed, "heartbeat");
    d->cursor = br_rng_u64(&d->rng);
    br_token_bucket_init(&d->answer_budget, answer_rate(d), answer_rate(d) * ANSWER_SECONDS, now);
    if (core->config.detector == BRUIT_DETECTOR_HEARTBEAT)
        d->next_round = br_time_add(now, br_rng_time_below(&d->rng, config->interval));
}

void br_digest_fini(struct br_digest *d)
{
    br_alloc_free(&d->core->alloc, d->order, d->capacity * sizeof *d->order);
    d->order = NULL;
    d->capacity = d->count = 0;
}

/* ---- members ---- */

int br_digest_reserve(struct br_digest *d, uint32_t capacity)
{
    if (capacity <= d->capacity)
        return 0;
    uint32_t *order =
        br_alloc_resize(&d->core->alloc, d->order, d->capacity * sizeof *order, capacity * sizeof *order);
    if (order == NULL)
        return BRUIT_ENOMEM;
    d->order = order;
    d->capacity = capacity;
    return 0;
}

static uint64_t id_of(const struct br_core *core, uint32_t slot)
{
    return br_roster_name_id(core->roster, br_roster_name_of(core->roster, core->view.record[slot]));
}

/* The first place whose id is not below `id`. */
static uint32_t digest_position(const struct br_digest *d, uint64_t id)
{
    uint32_t low = 0;
    uint32_t high = d->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (id_of(d->core, d->order[middle]) < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

uint32_t br_digest_find(const struct br_digest *d, uint64_t id)
{
    uint32_t place = digest_position(d, id);
    return place < d->count && id_of(d->core, d->order[place]) == id ? d->order[place] : 0;
}

void br_digest_insert(struct br_digest *d, uint32_t slot)
{
    uint32_t place = digest_position(d, id_of(d->core, slot));
    BR_ASSERT(d->count < d->capacity);
    memmove(d->order + place + 1, d->order + place, (d->count - place) * sizeof *d->order);
    d->order[place] = slot;
    d->count++;
}

void br_digest_remove(struct br_digest *d, uint32_t slot)
{
    uint32_t place = digest_position(d, id_of(d->core, slot));
    while (place < d->count && d->order[place] != slot)
        place++;
    BR_ASSERT(place < d->count);
    d->count--;
    memmove(d->order + place, d->order + place + 1, (d->count - place) * sizeof *d->order);
    for (uint32_t i = 0; i < d->news_count; i++)
        if (d->news[i].slot == slot)
            d->news[i--] = d->news[--d->news_count];
}

/* Sifts down the heap with the greatest id on top. */
static void sift(const struct br_core *core, uint32_t *heap, uint32_t at, uint32_t count)
{
    uint32_t slot = heap[at];
    uint64_t id = id_of(core, slot);
    for (uint32_t child; (child = 2 * at + 1) < count; at = child) {
        if (child + 1 < count && id_of(core, heap[child]) < id_of(core, heap[child + 1]))
            child++;
        if (id_of(core, heap[child]) <= id)
            break;
        heap[at] = heap[child];
    }
    heap[at] = slot;
}

void br_digest_sort(struct br_digest *d)
{
    const struct br_view *view = &d->core->view;
    BR_ASSERT(view->count <= d->capacity);
    d->count = view->count;
    memcpy(d->order, view->order, d->count * sizeof *d->order);
    for (uint32_t i = d->count / 2; i-- > 0;)
        sift(d->core, d->order, i, d->count);
    for (uint32_t last = d->count; last > 1;) {
        uint32_t greatest = d->order[0];
        d->order[0] = d->order[--last];
        d->order[last] = greatest;
        sift(d->core, d->order, 0, last);
    }
}

/* ---- news ---- */

void br_digest_tell(struct br_digest *d, uint32_t slot)
{
    for (uint32_t i = 0; i < d->news_count; i++)
        if (d->news[i].slot == slot) {
            d->news[i].told = 0;
            return;
        }
    if (d->news_count < BR_DIGEST_NEWS_MAX)
        d->news[d->news_count++] = (struct br_digest_news){slot, 0};
}

void br_digest_forget_news(struct br_digest *d)
{
    d->news_count = 0;
}

struct br_heartbeat_entry br_digest_entry(const struct br_core *core, uint32_t slot)
{
    const struct br_view *view = &core->view;
    uint32_t version = core->pulse.version[slot];
    return (struct br_heartbeat_entry){
        .id = id_of(core, slot),
        .generation = view->incarnation[slot],
        .heartbeat = core->pulse.heartbeat[slot],
        .version = version,
        .tag = version == 0 ? 0 : br_pulse_tag(view, slot),
        .flags = view->state[slot] == BRUIT_LEFT ? BR_HEARTBEAT_LEFT : 0,
    };
}

/* What was told least comes first. */
void br_digest_write_news(struct br_digest *d, struct br_writer *w, size_t room)
{
    uint32_t limit = br_num_retransmit_limit(d->core->config.retransmit_mult, d->core->view.count);
    uint32_t kept = 0;
    for (uint32_t told = 0; told < limit && room >= ENTRY_MAX; told++) {
        for (uint32_t i = 0; i < d->news_count && room >= ENTRY_MAX; i++) {
            if (d->news[i].told != told)
                continue;
            struct br_heartbeat_entry entry = br_digest_entry(d->core, d->news[i].slot);
            size_t before = br_writer_size(w);
            br_heartbeat_entry_encode(w, &entry);
            room -= br_writer_size(w) - before;
            d->news[i].told = told + limit + 1; /* above `limit`: written into this message already */
        }
    }
    for (uint32_t i = 0; i < d->news_count; i++) {
        struct br_digest_news news = d->news[i];
        if (news.told > limit)
            news.told -= limit;
        if (news.told < limit)
            d->news[kept++] = news;
    }
    d->news_count = kept;
}

/* ---- buckets ---- */

static uint64_t first_id(const struct br_heartbeat_bucket *bucket)
{
    return bucket->depth == 0 ? 0 : (uint64_t)bucket->index << (64 - bucket->depth);
}

static bool is_in_bucket(const struct br_heartbeat_bucket *bucket, uint64_t id)
{
    return bucket->depth == 0 || id >> (64 - bucket->depth) == bucket->index;
}

uint32_t br_digest_size(const struct br_digest *d, const struct br_heartbeat_bucket *bucket)
{
    struct br_heartbeat_bucket next = {.depth = bucket->depth, .index = bucket->index + 1};
    bool is_last = next.index >> bucket->depth != 0;
    return (is_last ? d->count : digest_position(d, first_id(&next))) - digest_position(d, first_id(bucket));
}

bool br_digest_run(const struct br_digest *d, const struct br_heartbeat_bucket *bucket, bool whole,
                   struct br_digest_run *out)
{
    const struct br_core *core = d->core;
    out->count = 0;
    for (uint32_t place = digest_position(d, first_id(bucket)); place < d->count; place++) {
        uint32_t slot = d->order[place];
        if (!is_in_bucket(bucket, id_of(core, slot)))
            break;
        if (!whole && core->view.state[slot] == BRUIT_LEFT)
            continue;
        if (out->count == BR_HEARTBEAT_BUCKET_MAX)
            return false;
        out->slots[out->count++] = slot;
    }
    return true;
}

/* Over all that both sides must agree on, so that the place in the run is enough to say who is meant. */
static uint32_t checksum(const struct br_digest *d, const struct br_digest_run *run)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < run->count; i++)
        sum ^= br_pulse_digest(&d->core->pulse, &d->core->view, run->slots[i], run->counters[i]);
    return (uint32_t)(sum ^ sum >> 32);
}

/* Writes the heartbeats of `run` into a bucket, by place. */
static void fill_from_run(const struct br_digest *d, const struct br_digest_run *run,
                          struct br_heartbeat_bucket *out)
{
    out->count = (uint8_t)run->count;
    out->checksum = checksum(d, run);
    memset(out->set, 0, sizeof out->set);
    for (uint32_t i = 0; i < run->count; i++)
        if (run->counters[i] != 0) {
            br_heartbeat_bucket_add(out, i);
            out->residues[i] = br_heartbeat_residue(out, run->counters[i]);
        }
}

bool br_digest_read(const struct br_digest *d, const struct br_heartbeat_bucket *theirs,
                    struct br_digest_run *out)
{
    if (!br_digest_run(d, theirs, false, out) || out->count != theirs->count)
        return false;
    for (uint32_t i = 0; i < out->count; i++) {
        uint32_t known = d->core->pulse.heartbeat[out->slots[i]];
        out->counters[i] =
            br_heartbeat_bucket_has(theirs, i) ? br_heartbeat_whole(theirs, theirs->residues[i], known) : 0;
    }
    return checksum(d, out) == theirs->checksum;
}

bool br_digest_newer(const struct br_digest *d, const struct br_heartbeat_bucket *theirs, bool is_digest,
                     struct br_digest_run *run, struct br_heartbeat_bucket *out)
{
    const struct br_core *core = d->core;
    bool is_any = false;
    for (uint32_t i = 0; i < run->count; i++) {
        uint32_t slot = run->slots[i];
        bool is_newer = core->view.state[slot] == BRUIT_ALIVE &&
                        core->pulse.heartbeat[slot] > run->counters[i] &&
                        (is_digest || run->counters[i] != 0);
        run->counters[i] = is_newer ? core->pulse.heartbeat[slot] : 0;
        is_any = is_any || is_newer;
    }
    *out = (struct br_heartbeat_bucket){
        .depth = theirs->depth, .index = theirs->index, .is_wide = theirs->is_wide};
    fill_from_run(d, run, out);
    return is_any;
}

static uint8_t depth_of(const struct br_digest *d)
{
    uint8_t depth = 0;
    while (d->core->view.state_count[BRUIT_ALIVE] >> depth > BR_DIGEST_BUCKET &&
           depth < BR_HEARTBEAT_DEPTH_MAX)
        depth++;
    return depth;
}

/* The size of a bucket in a message; perhaps a byte or two too many. */
static size_t bucket_size(const struct br_heartbeat_bucket *bucket)
{
    return BUCKET_HEAD_MAX + (size_t)bucket->count * (bucket->is_wide ? 2 : 1);
}

/* Says nothing of dead members: others may have heard heartbeats that we did not hear, or did not believe. */
static void fill_bucket(const struct br_digest *d, struct br_heartbeat_bucket *bucket)
{
    struct br_digest_run run;
    bucket->count = 0;
    if (!br_digest_run(d, bucket, false, &run))
        return;
    for (uint32_t i = 0; i < run.count; i++) {
        uint32_t slot = run.slots[i];
        run.counters[i] = d->core->view.state[slot] == BRUIT_ALIVE ? d->core->pulse.heartbeat[slot] : 0;
    }
    fill_from_run(d, &run, bucket);
}

/* ---- rounds ---- */

/* How many bytes of the budget one message of a round may have. */
static size_t share(const struct br_digest *d)
{
    const struct bruit_heartbeat_config *config = &d->core->config.heartbeat;
    uint64_t bytes = br_time_mul(config->interval, config->rate) / BRUIT_SECOND;
    bytes = bytes * (is_digest_answered(d) ? ROUNDS_ANSWERED : ROUNDS_UNANSWERED) / SHARES / config->nodes;
    return bytes < DIGEST_ROUND_MIN ? DIGEST_ROUND_MIN : bytes > UINT16_MAX ? UINT16_MAX : (size_t)bytes;
}

/* How long it takes to mention every member with `width` bytes for each heartbeat; 0: one message has room for all. */
static bruit_time cycle(const struct br_digest *d, unsigned width)
{
    const struct bruit_heartbeat_config *config = &d->core->config.heartbeat;
    uint64_t buckets = UINT64_C(1) << depth_of(d);
    uint64_t size = BUCKET_HEAD + (uint64_t)d->count * width / buckets;
    uint64_t reach = (share(d) - HEADER) / size;
    if (buckets <= reach)
        return 0;
    return br_time_mul(config->interval, buckets) / ((reach > 0 ? reach : 1) * config->nodes);
}

/*
 * Do heartbeats need two bytes each? One byte is enough as long as the receiver is at most 127 heartbeats behind. The
 * last member hears of a heartbeat after some eight cycles, or 13 when a fifth of all datagrams are lost (measured with
 * 1,000 members).
 */
static bool is_wide(const struct br_digest *d)
{
    return cycle(d, 1) > 6 * d->core->config.heartbeat.interval;
}

/*
 * With push or pull alone a contact informs only one side, so news takes twice as long, and a member may hear nothing
 * for some rounds. Two intervals are added for that: among 100 members with one contact a round nobody was convicted
 * falsely in four minutes, where one interval more convicted 4 to 15.
 */
bruit_time br_digest_cycle(const struct br_digest *d)
{
    const struct bruit_heartbeat_config *config = &d->core->config.heartbeat;
    bruit_time once = cycle(d, is_wide(d) ? 2 : 1);
    if (config->mode == BRUIT_HEARTBEAT_PUSH_PULL)
        return once;
    return 2 * once + 2 * config->interval / config->nodes;
}

/*
 * Writes buckets from where the last message stopped, until there is no more room or all have been written. Empty ones
 * are written, too, since the other side may know members in them.
 */
static void write_buckets(struct br_digest *d, struct br_writer *w, size_t room)
{
    uint8_t depth = depth_of(d);
    struct br_heartbeat_bucket bucket = {.depth = depth, .is_wide = is_wide(d)};
    size_t end = br_writer_size(w) + room;
    for (uint32_t i = 0; i < UINT32_C(1) << depth; i++) {
        bucket.index = depth == 0 ? 0 : (uint32_t)(d->cursor >> (64 - depth));
        fill_bucket(d, &bucket);
        if (br_writer_size(w) + bucket_size(&bucket) > end)
            return;
        br_heartbeat_counters_encode(w, &bucket);
        if (depth > 0)
            d->cursor = (uint64_t)(bucket.index + 1) << (64 - depth);
    }
}

static bool is_slot_dead(const void *context, uint32_t slot)
{
    const struct br_core *core = context;
    return slot != core->self && core->view.state[slot] == BRUIT_DEAD &&
           br_time_since(core->view.since[slot], core->now) <= core->config.gossip_to_the_dead;
}

/*
 * Chooses k live members; and a dead one with the probability dead / (live + 1), as Cassandra does, so that two halves
 * of a cluster find each other again after a partition.
 */
static void choose_digest_targets(struct br_digest *d)
{
    const struct br_core *core = d->core;
    const struct br_view *view = &core->view;
    d->target_next = 0;
    d->target_count = br_pick(view, &d->rng, core->config.heartbeat.nodes, br_is_other_alive, core, d->targets);
    uint32_t dead = view->state_count[BRUIT_DEAD];
    if (dead > 0 && br_rng_below(&d->rng, view->state_count[BRUIT_ALIVE] + 1) < dead)
        d->target_count += br_pick(view, &d->rng, 1, is_slot_dead, core, d->targets + d->target_count);
}

bool br_digest_tick(struct br_digest *d, bruit_time now)
{
    if (d->next_round > now)
        return false;
    bruit_time interval = d->core->config.heartbeat.interval;
    d->next_round = br_time_add(d->next_round, interval);
    if (d->next_round <= now) /* we were late by a round or more */
        d->next_round = br_time_add(now, interval);
    d->rounds++;
    choose_digest_targets(d);
    return true;
}

void br_digest_hurry(struct br_digest *d, bruit_time now)
{
    d->next_round = br_time_min(d->next_round, now);
}

void br_digest_stop(struct br_digest *d)
{
    d->next_round = BRUIT_NEVER;
    d->target_count = d->target_next = 0;
}

bool br_digest_next(struct br_digest *d, struct br_send *send)
{
    while (d->target_next < d->target_count) {
        uint32_t slot = d->targets[d->target_next++];
        if (!br_view_is_listed(&d->core->view, slot))
            continue;
        *send = (struct br_send){.kind = BR_SEND_HEARTBEAT, .slot = slot, .to = br_core_addr(d->core, slot)};
        return true;
    }
    return false;
}

static enum br_heartbeat_kind kind_of(const struct br_digest *d)
{
    switch (d->core->config.heartbeat.mode) {
    case BRUIT_HEARTBEAT_PUSH: return BR_HEARTBEAT_ACK2;
    case BRUIT_HEARTBEAT_PULL: return BR_HEARTBEAT_PULL;
    default: return BR_HEARTBEAT_SYN;
    }
}

/*
 * With push alone nobody asks us for what differs in a bucket. So each message has the entries of this many members, by
 * turns.
 */
#define PUSHED_ENTRIES 4

static void write_some(struct br_digest *d, struct br_writer *w, size_t room)
{
    uint32_t place = digest_position(d, d->cursor);
    for (uint32_t i = 0; i < PUSHED_ENTRIES && i < d->count && room >= ENTRY_MAX; i++) {
        uint32_t slot = d->order[(place + i) % d->count];
        struct br_heartbeat_entry entry = br_digest_entry(d->core, slot);
        if (d->core->view.state[slot] != BRUIT_DEAD)
            br_heartbeat_entry_encode(w, &entry);
        room -= ENTRY_MAX;
    }
}

/*
 * A live target gets the digest; a dead one only our own entry and what we know of it. News is paid from the budget of
 * answers and gets the room that the digest leaves, so that heartbeats are not crowded out when many members join.
 */
void br_digest_write(struct br_digest *d, struct br_writer *w, uint32_t slot, size_t room)
{
    struct br_heartbeat_entry self = br_digest_entry(d->core, d->core->self);
    bool is_alive = d->core->view.state[slot] == BRUIT_ALIVE;
    size_t most = is_alive ? share(d) : DIGEST_ROUND_MIN;
    size_t afford = br_digest_afford(d, d->core->now);
    if (most > room / 4 * 3)
        most = room / 4 * 3; /* even with a large budget, a part of the datagram is for news */
    room = room < most + afford ? room : most + afford;
    br_heartbeat_header_encode(w, kind_of(d), &self);
    size_t used = br_writer_size(w);
    if (used + most < room)
        br_digest_write_news(d, w, room - used - most);
    br_digest_spend(d, br_writer_size(w) - used);
    if (!is_alive) {
        struct br_heartbeat_entry entry = br_digest_entry(d->core, slot);
        br_heartbeat_entry_encode(w, &entry);
        return;
    }
    size_t end = br_writer_size(w) + most - used;
    if (!is_digest_answered(d))
        write_some(d, w, end - br_writer_size(w));
    if (br_writer_size(w) < end)
        write_buckets(d, w, end - br_writer_size(w));
}

/* ---- answers ---- */

size_t br_digest_afford(struct br_digest *d, bruit_time now)
{
    br_token_bucket_fill(&d->answer_budget, now);
    return (size_t)d->answer_budget.level;
}

/* Never below 0: an answer may be somewhat longer than what could be afforded, and rounds must not pay for it. */
void br_digest_spend(struct br_digest *d, size_t size)
{
    size_t level = (size_t)d->answer_budget.level;
    br_token_bucket_take(&d->answer_budget, size < level ? size : level);
}
