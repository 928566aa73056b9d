/*
 * Full state exchange: see sync.h.
 */
#include "spread/sync.h"

#include "base/check.h"
#include "base/num.h"
#include "base/text.h"
#include "base/time.h"
#include "member/pick.h"

/* The budget of this many seconds can be spent at once: a few exchanges in a row at up to some 200 members. */
#define BURST_SECONDS 4

/* About what an entry takes, its part of the header and of the stream included: to estimate the cost. */
#define ENTRY_SIZE_GUESS 96

void br_sync_init(struct br_sync *sync, struct br_core *core, bruit_time now)
{
    bruit_time interval = core->config.push_pull_interval;
    uint64_t rate = core->config.early_sync_budget;
    *sync = (struct br_sync){.core = core, .early_at = BRUIT_NEVER, .periodic_at = BRUIT_NEVER};
    br_rng_init(&sync->rng, core->config.seed, "sync");
    br_token_bucket_init(&sync->early_budget, rate, rate * BURST_SECONDS, now);
    if (interval > 0) /* one whole interval after a random part of one */
        sync->periodic_at = br_time_add(now, interval + br_rng_time_below(&sync->rng, interval));
}

/* ---- when ---- */

static bruit_time early_delay(struct br_sync *sync)
{
    bruit_time delay = sync->core->config.early_sync_delay;
    return delay + br_rng_time_below(&sync->rng, delay + 1);
}

void br_sync_heard_join(struct br_sync *sync, bool late, bruit_time now)
{
    if (sync->core->config.early_sync_budget == 0)
        return;
    if (late)
        sync->early_owed = BR_SYNC_EARLY_MAX;
    else if (sync->early_owed < BR_SYNC_EARLY_MAX)
        sync->early_owed++;
    if (sync->early_at == BRUIT_NEVER)
        sync->early_at = br_time_add(now, early_delay(sync));
}

void br_sync_doubt(struct br_sync *sync, uint32_t slot, bruit_time now)
{
    if (sync->core->config.early_sync_budget == 0 || slot == 0)
        return;
    sync->doubted = slot;
    sync->owes_document = true;
    if (sync->early_owed == 0)
        sync->early_owed = 1;
    if (sync->early_at == BRUIT_NEVER)
        sync->early_at = br_time_add(now, early_delay(sync));
}

bruit_time br_sync_deadline(const struct br_sync *sync)
{
    return br_time_min(sync->periodic_at, sync->early_at);
}

static uint32_t partner(struct br_sync *sync)
{
    uint32_t slot = 0;
    (void)br_pick(&sync->core->view, &sync->rng, 1, br_is_other_alive, sync->core, &slot);
    return slot;
}

/*
 * The next partner, going through all members in the order of our probe round: so nobody comes twice in a burst, and
 * everybody has another order.
 */
static uint32_t next_partner(struct br_sync *sync)
{
    const struct br_view *view = &sync->core->view;
    for (uint32_t i = 0; i < view->count; i++) {
        uint32_t slot = view->order[sync->walk++ % view->count];
        if (br_is_other_alive(sync->core, slot))
            return slot;
    }
    return 0;
}

static uint32_t early_partner(struct br_sync *sync)
{
    uint32_t doubted = sync->doubted;
    sync->doubted = 0;
    if (doubted != 0 && br_view_is_known(&sync->core->view, doubted) && br_is_other_alive(sync->core, doubted))
        return doubted;
    return next_partner(sync);
}

/* Our state in one direction, and about as much in the other. */
static uint64_t cost_guess(const struct br_sync *sync)
{
    return 2 * ((uint64_t)sync->core->view.count * ENTRY_SIZE_GUESS + sync->doc_size);
}

static bool pay_early(struct br_sync *sync, uint64_t cost)
{
    if ((int64_t)cost <= sync->early_budget.level)
        br_token_bucket_take(&sync->early_budget, cost);
    else if (cost <= sync->granted)
        sync->granted -= cost;
    else
        return false;
    return true;
}

/*
 * An exchange that we cannot pay for is put off. One that the budget can never cover is dropped: then the periodic
 * exchanges have to do.
 */
static uint32_t tick_early(struct br_sync *sync, bruit_time now)
{
    BR_ASSERT(sync->early_owed > 0);
    br_token_bucket_fill(&sync->early_budget, now);
    uint64_t cost = cost_guess(sync);
    bool is_paid = pay_early(sync, cost);
    if (is_paid)
        sync->early_owed--;
    else if (cost > sync->early_budget.burst)
        sync->early_owed = 0;
    sync->owes_document &= sync->early_owed > 0;
    sync->early_at = sync->early_owed == 0 ? BRUIT_NEVER : br_time_add(now, early_delay(sync));
    return is_paid ? early_partner(sync) : 0;
}

static uint32_t tick_periodic(struct br_sync *sync, bruit_time now)
{
    bruit_time interval =
        br_num_push_pull_scale(sync->core->config.push_pull_interval, sync->core->view.count);
    sync->periodic_at = br_time_add(now, interval);
    return partner(sync);
}

uint32_t br_sync_tick(struct br_sync *sync, bruit_time now)
{
    uint32_t slot = 0;
    if (sync->early_at <= now)
        slot = tick_early(sync, now);
    if (slot == 0 && sync->periodic_at <= now)
        slot = tick_periodic(sync, now);
    BR_ASSERT_SLOW(slot == 0 || br_is_other_alive(sync->core, slot));
    return slot;
}

/* ---- what is said ---- */

/*
 * The next member by slot, which is the order of all that is written here. Slots and their memory are given out as
 * members become known, so going through them in order suits the processor's cache. Whoever learns the members from our
 * message has them in the same order afterwards, and finds those of the next message quickly (engine/exchange.c).
 *
 * With 10,000 members an exchange takes a third less time than in the order of the probe round, and compresses better.
 */
static inline uint32_t next_listed(const struct br_view *view, uint32_t slot)
{
    if (view->count + 1 == view->used) /* no slot is free */
        return slot + 1;
    do
        slot++;
    while (slot < view->used && !br_view_is_listed(view, slot));
    return slot;
}

/* Type byte and a map of seven keys with their largest values, but without the sums and what it has for each member. */
#define HEADER_SIZE_MAX 176

/* The bytes of "More" for each member. A reader takes any width. */
static unsigned more_width(const struct br_core *core)
{
    return (core->more | core->more_heard) > UINT8_MAX ? 2 : 1;
}

static size_t header_size_per_member(const struct br_core *core)
{
    return (core->capabilities != 0 ? 1u : 0u) + (br_core_keeps_lives(core) ? 4u : 0u) +
           (br_core_own_life(core).more != 0 ? more_width(core) : 0u);
}

/* The same among the members of `part`; NULL: all. */
static inline uint32_t next_carried(const struct br_view *view, const struct br_part *part, uint32_t slot)
{
    do
        slot = next_listed(view, slot);
    while (slot < view->used && part != NULL && !br_part_has(part, view, slot));
    return slot;
}

size_t br_sync_size(const struct br_core *core, const struct br_part *part, size_t user_size)
{
    const struct br_view *view = &core->view;
    size_t size = HEADER_SIZE_MAX + user_size + (part != NULL ? part->ours.size : 0);
    for (uint32_t slot = next_carried(view, part, 0); slot < view->used;
         slot = next_carried(view, part, slot))
        size +=
            header_size_per_member(core) +
            br_fragment_entry_size(br_core_fragment(core, slot), view->incarnation[slot], view->state[slot]);
    return size;
}

/*
 * The header, with the capabilities and lives of all members in the order of their entries. They are collected at the
 * end of the writer's buffer, which is not written to until later.
 */
static void write_pushpull_header(struct br_writer *w, const struct br_core *core, const struct br_part *part,
                                  struct br_pushpull_header *header)
{
    const struct br_view *view = &core->view;
    size_t room = (size_t)(w->end - w->at);
    size_t size = header_size_per_member(core) * header->nodes;
    bool fits = room >= HEADER_SIZE_MAX + header->sums.size + 2 * size;
    uint8_t *at = fits ? w->end - size : NULL;
    if (fits && core->capabilities != 0) {
        header->capabilities = br_bytes(at, header->nodes);
        for (uint32_t slot = next_carried(view, part, 0); slot < view->used;
             slot = next_carried(view, part, slot))
            *at++ = view->capabilities[slot];
    }
    if (fits && br_core_keeps_lives(core)) {
        header->lives = br_bytes(at, 4 * (size_t)header->nodes);
        for (uint32_t slot = next_carried(view, part, 0); slot < view->used;
             slot = next_carried(view, part, slot), at += 4)
            br_store_u32(at, br_core_life(core, slot).word);
    }
    if (fits && br_core_own_life(core).more != 0) {
        header->mores = br_bytes(at, more_width(core) * (size_t)header->nodes);
        for (uint32_t slot = next_carried(view, part, 0); slot < view->used;
             slot = next_carried(view, part, slot))
            for (unsigned byte = more_width(core); byte-- > 0;)
                *at++ = (uint8_t)(br_core_life(core, slot).more >> 8 * byte);
    }
    br_pushpull_header_encode(w, header);
}

static uint32_t count_carried(const struct br_view *view, const struct br_part *part)
{
    uint32_t count = 0;
    if (part == NULL)
        return view->count;
    for (uint32_t slot = next_carried(view, part, 0); slot < view->used;
         slot = next_carried(view, part, slot))
        count++;
    return count;
}

/* A minority gossips no failures of the absent. Whoever has us as its uplink would take them from a partial sync. */
static uint8_t state_in_entry(const struct br_view *view, const struct br_part *part, uint32_t slot)
{
    bool is_withheld = part != NULL && view->state[slot] == BRUIT_DEAD &&
                       br_cause_evidence(view->cause[slot]) == BRUIT_EVIDENCE_ABSENT;
    return is_withheld ? BRUIT_SUSPECT : view->state[slot];
}

void br_sync_write(struct br_writer *w, const struct br_core *core, const struct br_part *part, bool join,
                   struct bruit_bytes datacenter, struct bruit_bytes user_state)
{
    const struct br_view *view = &core->view;
    struct br_pushpull_header header = {.nodes = count_carried(view, part),
                                        .user_state_size = (uint32_t)user_state.size,
                                        .join = join,
                                        .datacenter = datacenter,
                                        .sums = part != NULL ? part->ours : br_bytes(NULL, 0)};
    write_pushpull_header(w, core, part, &header);
    for (uint32_t slot = next_carried(view, part, 0); slot < view->used;
         slot = next_carried(view, part, slot))
        br_fragment_write_entry(w, br_core_fragment(core, slot), view->incarnation[slot],
                                state_in_entry(view, part, slot));
    br_write_bytes(w, user_state);
}

/* ---- may it be merged? ---- */

void br_versions_init(struct br_versions *versions)
{
    *versions = (struct br_versions){
        .protocol_max_min = 255, .protocol_low = 255, .delegate_max_min = 255, .delegate_low = 255};
}

static uint8_t min_u8(uint8_t a, uint8_t b)
{
    return a < b ? a : b;
}

static uint8_t max_u8(uint8_t a, uint8_t b)
{
    return a > b ? a : b;
}

void br_versions_add(struct br_versions *v, struct bruit_bytes vsn, bool alive)
{
    static const uint8_t none[BR_VSN_SIZE] = {0};
    const uint8_t *speaks = vsn.size < BR_VSN_SIZE ? none : vsn.data;
    bool is_whole = alive && vsn.size >= BR_VSN_SIZE;
    if (v->last_is_whole == is_whole && memcmp(v->last, speaks, BR_VSN_SIZE) == 0 && v->has_last)
        return; /* as for nearly all members */
    memcpy(v->last, speaks, BR_VSN_SIZE);
    v->last_is_whole = is_whole;
    v->has_last = true;
    v->protocol_low = min_u8(v->protocol_low, speaks[BR_VSN_PCUR]);
    v->protocol_high = max_u8(v->protocol_high, speaks[BR_VSN_PCUR]);
    v->delegate_low = min_u8(v->delegate_low, speaks[BR_VSN_DCUR]);
    v->delegate_high = max_u8(v->delegate_high, speaks[BR_VSN_DCUR]);
    if (!is_whole)
        return;
    v->protocol_min_max = max_u8(v->protocol_min_max, speaks[BR_VSN_PMIN]);
    v->protocol_max_min = min_u8(v->protocol_max_min, speaks[BR_VSN_PMAX]);
    v->delegate_min_max = max_u8(v->delegate_min_max, speaks[BR_VSN_DMIN]);
    v->delegate_max_min = min_u8(v->delegate_max_min, speaks[BR_VSN_DMAX]);
}

bool br_versions_fit(struct br_versions *v, const struct br_core *core)
{
    const struct br_view *view = &core->view;
    for (uint32_t slot = next_listed(view, 0); slot < view->used; slot = next_listed(view, slot))
        br_versions_add(v, br_fragment_vsn(br_core_fragment(core, slot)), view->state[slot] == BRUIT_ALIVE);
    return v->protocol_min_max <= v->protocol_low && v->protocol_high <= v->protocol_max_min &&
           v->delegate_min_max <= v->delegate_low && v->delegate_high <= v->delegate_max_min;
}

/* ---- why not? ---- */

/* The versions of a member in one layer, in the order of the wire. */
struct version_range {
    uint8_t min;
    uint8_t max;
    uint8_t current;
};

static struct version_range range_at(struct bruit_bytes vsn, size_t first)
{
    BR_ASSERT_SLOW(first + 2 < BR_VSN_SIZE);
    if (vsn.size < BR_VSN_SIZE)
        return (struct version_range){0};
    return (struct version_range){vsn.data[first], vsn.data[first + 1], vsn.data[first + 2]};
}

static bool understands(struct version_range listener, struct version_range speaker)
{
    return speaker.current >= listener.min && speaker.current <= listener.max;
}

static void write_range(struct br_text *text, const char *before, struct version_range range)
{
    br_text_string(text, before);
    br_text_u64(text, range.current);
    br_text_string(text, " (understands ");
    br_text_u64(text, range.min);
    br_text_string(text, " to ");
    br_text_u64(text, range.max);
    br_text_char(text, ')');
}

/* Writes nothing if the member fits with us. */
static void explain_entry(struct br_text *text, const struct br_core *core, const struct br_entry *entry)
{
    for (size_t first = BR_VSN_PMIN; first <= BR_VSN_DMIN; first += BR_VSN_DMIN) {
        struct version_range ours = range_at(br_fragment_vsn(br_core_fragment(core, core->self)), first);
        struct version_range theirs = range_at(entry->alive.vsn, first);
        if (understands(ours, theirs) && (entry->state != BR_ENTRY_ALIVE || understands(theirs, ours)))
            continue;
        br_text_string(text, "member '");
        br_text_escaped(text, entry->alive.node);
        write_range(text, first == BR_VSN_PMIN ? "' speaks protocol version " : "' speaks delegate version ",
                    theirs);
        write_range(text, ", this member ", ours);
        return;
    }
}

void br_versions_explain(const struct br_core *core, struct bruit_bytes body, char *buffer, size_t size)
{
    struct br_pushpull_reader reader;
    struct br_text text;
    struct br_reader r;
    br_pushpull_reader_init(&reader);
    br_text_init(&text, buffer, size);
    br_reader_init(&r, body);
    while (text.size == 0) {
        struct br_entry entry;
        struct bruit_bytes state;
        size_t consumed = 0;
        int step = br_pushpull_read(&reader, br_reader_rest(&r), &consumed, &entry, &state);
        (void)br_read_bytes(&r, consumed);
        if (step == BR_PUSHPULL_ENTRY)
            explain_entry(&text, core, &entry);
        else if (step < 0 || step == BR_PUSHPULL_NEED_MORE || step == BR_PUSHPULL_DONE)
            br_text_string(&text, "all members fit with this one, but some do not understand each other");
    }
    (void)br_text_end(&text); /* a long name may cut it */
}
