/*
 * The stop of a member that has seeds and has met nobody yet (H28; docs/internals/decisions/0126-last-join.md).
 *
 * Nobody else can have what it has accepted. So it asks the driver for the addresses of its seeds, and dials them
 * (dials.c). Until one answers, its seeds count as a cluster that is out of reach, unless it is one of them. A flush
 * waits for the driver's own joins instead, and dials the seeds only to find out whether it is one of them.
 */
#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "engine/engine.h"
#include "module/host.h"

/* A seed that is up answers well within this. For one that is silent, a burst of user events pauses so long. */
#define FIRST_JOIN_TIME BRUIT_SECOND

void bruit_seeds_expect(struct bruit_engine *engine)
{
    engine->last_lookup = engine->last_lookup == BR_LAST_LOOKUP_NONE ? BR_LAST_LOOKUP_PROMISED : engine->last_lookup;
}

bool br_is_unjoined(const struct bruit_engine *engine)
{
    return !engine->seeds.had_company && (engine->last_lookup != BR_LAST_LOOKUP_NONE || engine->seeds.count > 0);
}

bool br_host_is_unjoined(const struct bruit_host *host)
{
    return br_is_unjoined(host->engine);
}

bool br_host_is_no_seed(const struct bruit_host *host)
{
    const struct bruit_engine *engine = host->engine;
    return !br_founding_is_own_seed(engine) && (engine->last_lookup != BR_LAST_LOOKUP_NONE || engine->seeds.count > 0);
}

bool br_host_is_about_to_join(const struct bruit_host *host)
{
    const struct bruit_engine *engine = host->engine;
    if (!br_is_unjoined(engine) || engine->last_lookup == BR_LAST_LOOKUP_NONE)
        return false;
    return br_time_since(engine->search.started_at, engine->core.now) < FIRST_JOIN_TIME &&
           (engine->search.asked_count == 0 || br_search_is_asking(engine));
}

void br_host_set_on_founding(struct bruit_host *host, void (*on_founding)(void *self))
{
    host->on_founding = on_founding;
}

/* A member that starts together with us is no latecomer, and neither is one for which our flush waits. */
void br_unjoined_found_cluster(struct bruit_engine *engine)
{
    if (!br_is_unjoined(engine) || br_host_is_about_to_join(&(struct bruit_host){.engine = engine}) ||
        bruit_is_flushing(engine))
        return;
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].on_founding != NULL)
            engine->hosts[i].on_founding(engine->hosts[i].state);
}

void bruit_seeds_offer(struct bruit_engine *engine, const struct bruit_addr *addrs, size_t count, bool is_last,
                       bruit_time now)
{
    br_engine_input(engine, now);
    if (engine->leave_stage != BR_LEAVE_HANDOVER || engine->last_lookup != BR_LAST_LOOKUP_ASKED ||
        !br_is_unjoined(engine))
        return;
    for (size_t i = 0; i < count && engine->stop.dials.count < BRUIT_SEEDS_MAX; i++)
        if ((addrs[i].size == 4 || addrs[i].size == 16) && addrs[i].port != 0)
            br_dials_add_seed(engine, br_addr_unmapped(&addrs[i]), (struct br_identity){0});
    if (is_last)
        engine->last_lookup = BR_LAST_LOOKUP_DONE;
    engine->stop.deadline = engine->core.now;
}

void br_unjoined_ask_seeds(struct bruit_engine *engine)
{
    BR_ASSERT(br_is_unjoined(engine));
    if (engine->last_lookup != BR_LAST_LOOKUP_PROMISED)
        return;
    for (uint32_t i = 0; i < engine->search.asked_count; i++) /* the lookup may fail, although earlier ones did not */
        br_dials_add_seed(engine, engine->search.asked[i].addr, (struct br_identity){0});
    if (!bruit_is_stopping(engine))
        return;
    engine->last_lookup = BR_LAST_LOOKUP_ASKED;
    (void)br_event_push(engine, &(struct bruit_event){.type = BRUIT_EVENT_SEEDS_DUE}); /* or the stop times out */
}

bool br_unjoined_would_fail(const struct bruit_engine *engine)
{
    if (!br_is_unjoined(engine) || engine->stop.dials.is_own_seed)
        return false;
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].handover.count > 0 && !engine->hosts[i].is_kept)
            return true;
    return false;
}
