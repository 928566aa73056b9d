/*
 * Seeds that have not answered; see engine/search.h.
 *
 * Members that have only met each other must not take their stores for the cluster's while such a seed may hold more.
 * A seed counts until it answers, becomes a member, or has left the seeds that we keep. There is no timer.
 *
 * A member that we know only by hearsay (search.h) ends nothing: it may be dead, and have had a store. Once we know its
 * capabilities, the modules wait for it themselves.
 */
#include "base/check.h"
#include "codec/addr.h"
#include "engine/engine.h"

/* A seed counts until the next round has had its result, with this much to spare. */
#define UNHEARD_SLACK (30 * BRUIT_SECOND)

static void forget_unheard(struct bruit_engine *engine, const struct bruit_addr *addr)
{
    struct br_unheard_seed *all = engine->search.unheard;
    struct bruit_addr plain = br_addr_unmapped(addr);
    for (size_t i = 0; all != NULL && i < BR_UNHEARD_SEEDS_MAX; i++)
        if (br_addr_equal(&all[i].addr, &plain))
            all[i].until = 0;
}

/* Without kept seeds there are no rounds, so the last result stands. */
static enum br_unheard weight_of_seed(const struct bruit_engine *engine, const struct br_unheard_seed *seed)
{
    bool has_rounds = engine->seeds.round_at != BRUIT_NEVER;
    if (seed->until <= (has_rounds ? engine->core.now : 0))
        return BR_UNHEARD_NONE;
    return seed->is_down ? BR_UNHEARD_DOWN : BR_UNHEARD_SILENT;
}

/* The place of a seed that weighs least; NULL without memory. */
static struct br_unheard_seed *make_unheard_room(struct bruit_engine *engine)
{
    struct br_search *search = &engine->search;
    if (search->unheard == NULL)
        search->unheard = br_alloc_array(&engine->core.alloc, BR_UNHEARD_SEEDS_MAX, sizeof *search->unheard);
    struct br_unheard_seed *least = search->unheard;
    for (size_t i = 1; least != NULL && i < BR_UNHEARD_SEEDS_MAX; i++)
        if (weight_of_seed(engine, &search->unheard[i]) < weight_of_seed(engine, least))
            least = &search->unheard[i];
    return least;
}

static bool is_address_of_member(const struct bruit_engine *engine, const struct bruit_addr *addr)
{
    const struct br_core *core = &engine->core;
    for (uint32_t place = 0; place < core->view.count; place++) {
        uint32_t slot = core->view.order[place];
        struct bruit_addr member = br_core_addr(core, slot);
        if (br_view_is_live(&core->view, slot) && br_addr_equal(&member, addr) && !br_census_is_hearsay(engine, slot))
            return true;
    }
    return false;
}

static bool is_loopback(const struct bruit_addr *addr)
{
    static const uint8_t loopback6[16] = {[15] = 1};
    return addr->size == 4 ? addr->ip[0] == 127 : memcmp(addr->ip, loopback6, sizeof loopback6) == 0;
}

/*
 * A name often has addresses at which no member will ever listen: those of the other IP family, and the loopback
 * address that a host gives to its own name. Their refusal does not show a member that is down.
 */
static bool is_in_our_network(const struct br_core *core, const struct bruit_addr *addr)
{
    struct bruit_addr own = br_core_addr(core, core->self);
    own = br_addr_unmapped(&own);
    return own.size == addr->size && is_loopback(&own) == is_loopback(addr);
}

void br_unheard_note(struct bruit_engine *engine, const struct bruit_addr *addr, bool is_down)
{
    const struct br_core *core = &engine->core;
    forget_unheard(engine, addr);
    struct br_unheard_seed *seed = make_unheard_room(engine);
    bruit_time round = br_time_add(core->config.stream_timeout, br_time_mul(core->config.retry_interval, 2));
    if (seed != NULL)
        *seed = (struct br_unheard_seed){.addr = *addr,
                                         .until = br_time_add(core->now, br_time_add(round, UNHEARD_SLACK)),
                                         .is_down = is_down};
}

void br_unheard_note_contact(struct bruit_engine *engine, const struct br_stream *stream, int error)
{
    const struct br_core *core = &engine->core;
    struct bruit_addr addr = br_addr_unmapped(&stream->peer);
    BR_ASSERT(stream->purpose == BR_STREAM_JOIN || stream->purpose == BR_STREAM_LOOK);
    if (stream->purpose == BR_STREAM_LOOK && stream->look.reason != BR_LOOK_SEED)
        return;
    forget_unheard(engine, &addr);
    /* After an open connection, any other error is an answer: an obstacle, or another cluster. */
    if (error == 0 || (stream->has_opened && error != BRUIT_ETIMEOUT) || is_address_of_member(engine, &addr))
        return;
    if (error == BRUIT_EREFUSED && !is_in_our_network(core, &addr))
        return;
    br_unheard_note(engine, &addr, error == BRUIT_EREFUSED);
}

void br_unheard_note_member(struct bruit_engine *engine, uint32_t slot)
{
    if (engine->search.unheard == NULL)
        return;
    struct bruit_addr addr = br_core_addr(&engine->core, slot);
    forget_unheard(engine, &addr);
}

/* An attempt asks a remembered member, which is no seed. */
static bool is_asking_seeds(const struct bruit_engine *engine)
{
    for (size_t i = 0; i < BR_JOIN_PLACES; i++)
        if (engine->join.requests[i].pending > 0 && !engine->join.requests[i].is_attempt)
            return true;
    for (uint32_t i = 0; i < engine->seeds.count; i++)
        if (engine->seeds.items[i].is_due || engine->seeds.items[i].is_looking)
            return true;
    return false;
}

bool br_host_is_asking_anybody(const struct bruit_host *host)
{
    return br_search_is_asking(host->engine) || is_asking_seeds(host->engine);
}

enum br_unheard br_host_unheard(const struct bruit_host *host, br_seed_test_fn is_given_up)
{
    const struct bruit_engine *engine = host->engine;
    const struct br_unheard_seed *all = engine->search.unheard;
    enum br_unheard most = BR_UNHEARD_NONE;
    if (is_asking_seeds(engine) || br_search_obstacle(engine).until > engine->core.now)
        return BR_UNHEARD_SILENT;
    for (size_t i = 0; all != NULL && i < BR_UNHEARD_SEEDS_MAX; i++)
        if (weight_of_seed(engine, &all[i]) > most && !is_given_up(engine, &all[i].addr))
            most = weight_of_seed(engine, &all[i]);
    return most;
}

void br_unheard_fini(struct bruit_engine *engine)
{
    struct br_unheard_seed *all = engine->search.unheard;
    if (all != NULL)
        br_alloc_free(&engine->core.alloc, all, BR_UNHEARD_SEEDS_MAX * sizeof *all);
}
