/*
 * The last dials of a stop that holds something and finds no taker: to its seeds, and to the members that have failed.
 *
 * Any of them may run again without our knowing. One that answers joins us, and can take over. A member that has failed
 * in silence may also run behind a partition, so it can fail the stop, unless its port refuses the connection.
 */
#include "base/array.h"
#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "engine/engine.h"
#include "module/host.h"

/* A host accepts or refuses within a round trip. A member without anybody to hand over to waits no longer than this. */
#define DIAL_OPEN_TIME (500 * BRUIT_MILLISECOND)
/* A process has this long for each further step: its answer, and the refutation by which we list it again. */
#define DIAL_ANSWER_TIME BRUIT_SECOND
/* The last member of a large cluster must not run out of descriptors. */
#define DIALS_OPEN_MAX 32
/* Workers take the low ports of a range. These come first, so that a silent host does not use all dials up. */
#define LOW_PORTS 8

enum dial_rank { DIAL_SILENT_MEMBER, DIAL_USUAL, DIAL_HIGH_PORT };

struct br_dial {
    struct bruit_addr addr;
    struct br_identity expected; /* nobody, for a seed that has never answered */
    bruit_time silent_since;     /* BRUIT_NEVER: it has ended, it is back, or it is only a seed */
    bool is_seed;
    bool is_made;
};

void br_dials_fini(struct bruit_engine *engine)
{
    struct br_dials *dials = &engine->stop.dials;
    br_alloc_free(&engine->core.alloc, dials->items, dials->capacity * sizeof *dials->items);
}

static struct br_dial *find_dial(const struct br_dials *dials, const struct bruit_addr *addr, uint64_t name)
{
    for (uint32_t i = 0; i < dials->count; i++)
        if (dials->items[i].expected.name == name && br_addr_equal(&dials->items[i].addr, addr))
            return &dials->items[i];
    return NULL;
}

/* Returns NULL without memory. */
static struct br_dial *plan_dial(struct bruit_engine *engine, const struct bruit_addr *addr,
                                 struct br_identity expected)
{
    BR_ASSERT(bruit_is_flushing(engine));
    struct br_dials *dials = &engine->stop.dials;
    struct br_dial *known = find_dial(dials, addr, expected.name);
    if (known != NULL)
        return known;
    struct br_dial *items =
        br_array_reserve(&engine->core.alloc, dials->items, &dials->capacity, dials->count + 1, sizeof *items);
    if (items == NULL)
        return NULL;
    dials->items = items;
    items[dials->count] = (struct br_dial){.addr = *addr, .expected = expected, .silent_since = BRUIT_NEVER};
    return &items[dials->count++];
}

void br_dials_add(struct bruit_engine *engine, struct br_identity member, bruit_time silent_since)
{
    struct br_dial *dial = plan_dial(engine, &member.addr, member);
    bruit_time *since = dial != NULL ? &dial->silent_since : &engine->stop.unreached_at;
    *since = br_time_min(*since, silent_since);
}

void br_host_note_failed(struct bruit_host *host, struct bruit_bytes name, const struct bruit_addr *addr,
                         bruit_time silent_since)
{
    br_dials_add(host->engine, br_identity_of(name, addr), silent_since);
}

static bool is_our_addr(const struct bruit_engine *engine, const struct bruit_addr *addr)
{
    struct bruit_addr home = br_core_addr(&engine->core, engine->core.self);
    return br_addr_equal(addr, &home);
}

void br_dials_add_seed(struct bruit_engine *engine, struct bruit_addr addr, struct br_identity last_seen)
{
    if (is_our_addr(engine, &addr) || is_our_addr(engine, &last_seen.addr)) {
        engine->stop.dials.is_own_seed = true;
        return;
    }
    struct br_dial *dial = plan_dial(engine, &addr, last_seen);
    if (dial != NULL) /* otherwise the log still says what we hold */
        dial->is_seed = true;
}

void br_dials_add_seeds(struct bruit_engine *engine)
{
    for (uint32_t i = 0; i < engine->seeds.count; i++)
        br_dials_add_seed(engine, engine->seeds.items[i].addr, engine->seeds.items[i].last_seen);
}

void br_dials_review(struct bruit_engine *engine, uint32_t slot)
{
    struct bruit_member member;
    if (!bruit_is_flushing(engine) || bruit_member_get(engine, slot, &member) != 0 || member.is_self ||
        member.state == BRUIT_SUSPECT)
        return;
    struct br_identity identity = br_identity_of(member.name, &member.addr);
    struct br_dial *known = find_dial(&engine->stop.dials, &identity.addr, identity.name);
    if (br_absent_is_silent(engine, slot)) {
        br_dials_add(engine, identity, member.since);
        if (member.since >= engine->stop.began_at) /* it should have taken over, and has not confirmed */
            engine->owes_others_at = engine->core.now;
    } else if (known != NULL) {
        known->silent_since = BRUIT_NEVER;
    }
}

bruit_time br_dials_silent_since(const struct bruit_engine *engine)
{
    const struct br_dials *dials = &engine->stop.dials;
    bruit_time since = BRUIT_NEVER;
    for (uint32_t i = 0; i < dials->count; i++)
        since = br_time_min(since, dials->items[i].silent_since);
    return since;
}

static enum dial_rank rank_of_dial(const struct bruit_engine *engine, const struct br_dial *dial)
{
    struct bruit_addr lower = dial->addr;
    lower.port = (uint16_t)(lower.port - LOW_PORTS);
    if (dial->silent_since != BRUIT_NEVER)
        return DIAL_SILENT_MEMBER;
    bool is_high =
        bruit_seeds_are_one(engine, &lower, &dial->addr) && find_dial(&engine->stop.dials, &lower, 0) != NULL;
    return is_high ? DIAL_HIGH_PORT : DIAL_USUAL;
}

static void make_dials(struct bruit_engine *engine, enum dial_rank rank)
{
    struct br_dials *dials = &engine->stop.dials;
    uint32_t open_max = rank == DIAL_HIGH_PORT ? DIALS_OPEN_MAX / 2 : DIALS_OPEN_MAX; /* lookups may add more seeds */
    for (uint32_t i = 0; i < dials->count && dials->open < open_max; i++) {
        struct br_dial *dial = &dials->items[i];
        if (dial->is_made || rank_of_dial(engine, dial) > rank)
            continue;
        struct br_look look = {.expected = dial->expected, .index = i, .flags = dial->is_seed, .reason = BR_LOOK_STOP};
        dial->is_made = br_stream_look(engine, &dial->addr, &look) == 0; /* without memory: at the next look */
        dials->open += dial->is_made;
    }
}

/* A join of the program counts too, because a job may publish and stop before that has brought it anybody. */
static bool may_bring_members(const struct br_stream *stream)
{
    return stream->stage != BR_STREAM_CLOSED &&
           (stream->purpose == BR_STREAM_JOIN || stream->reason == BR_SYNC_RECONNECT ||
            (stream->purpose == BR_STREAM_LOOK && stream->look.reason != BR_LOOK_PORT));
}

bool br_dials_is_join_unanswered(const struct bruit_engine *engine)
{
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        const struct br_stream *stream = engine->streams.items[i];
        if (may_bring_members(stream) && stream->purpose != BR_STREAM_LOOK && stream->stage != BR_STREAM_OPENING)
            return true;
    }
    return false;
}

bool br_dials_go_on(struct bruit_engine *engine, uint64_t *progress)
{
    BR_ASSERT(bruit_is_flushing(engine));
    bruit_time until = engine->stop.dials.listed_by;
    bool is_under_way = br_is_unjoined(engine) && engine->last_lookup == BR_LAST_LOOKUP_ASKED;
    if (is_under_way)
        until = br_time_max(until, br_time_add(engine->stop.began_at, DIAL_OPEN_TIME));
    make_dials(engine, DIAL_SILENT_MEMBER); /* first, because the result of the stop depends on them */
    make_dials(engine, DIAL_USUAL);
    make_dials(engine, DIAL_HIGH_PORT);
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        const struct br_stream *stream = engine->streams.items[i];
        if (!may_bring_members(stream))
            continue;
        bruit_time moved_at = br_time_max(stream->began_at, stream->heard_at);
        bool is_opening = stream->stage == BR_STREAM_OPENING;
        until = br_time_max(until, br_time_add(moved_at, is_opening ? DIAL_OPEN_TIME : DIAL_ANSWER_TIME));
        *progress += stream->in_size;
        is_under_way = true;
    }
    return engine->core.now < until || (is_under_way && br_unjoined_would_fail(engine));
}

void br_dials_looked(struct bruit_engine *engine, const struct br_look *look, int error)
{
    struct br_dials *dials = &engine->stop.dials;
    BR_ASSERT(look->index < dials->count);
    BR_ASSERT(dials->open > 0);
    struct br_dial *dial = &dials->items[look->index];
    dials->open--;
    if (error == BRUIT_EREFUSED)
        dial->silent_since = BRUIT_NEVER;
    dials->is_own_seed |= error == 0 && dial->is_seed && !look->has_news && is_our_addr(engine, &look->answerer.addr);
    if (error != 0 || !look->has_news || !bruit_is_flushing(engine))
        return;
    if (!bruit_is_stopping(engine) && br_is_unjoined(engine)) /* only the program's join has the flags that it wants */
        return;
    (void)br_stream_sync(engine, &dial->addr); /* without memory, the log says what we hold */
    dials->listed_by = br_time_add(engine->core.now, DIAL_ANSWER_TIME);
    engine->stop.progress_at = engine->core.now;
}
