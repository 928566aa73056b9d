/*
 * Which seeds have answered, and which have not; see engine/search.h.
 *
 * Members that have only met each other must not take their stores for the cluster's while an unheard seed may hold
 * more. A seed is unheard until it answers, becomes a member, or has left the seeds that we keep. There is no timer.
 *
 * A member that we know only by hearsay (search.h) ends nothing: it may be dead, and have had a store. Once we know its
 * capabilities, the modules wait for it themselves.
 */
#include "base/array.h"
#include "base/check.h"
#include "codec/addr.h"
#include "engine/engine.h"

/* A result counts until the next round has had its own, with this much to spare. */
#define UNHEARD_SLACK (30 * BRUIT_SECOND)

static struct br_asked_seed *find_asked_seed(const struct bruit_engine *engine, const struct bruit_addr *addr)
{
    struct bruit_addr plain = br_addr_unmapped(addr);
    for (uint32_t i = 0; i < engine->search.asked_count; i++)
        if (br_addr_equal(&engine->search.asked[i].addr, &plain))
            return &engine->search.asked[i];
    return NULL;
}

/* Without kept seeds there are no rounds, so the last result stands. A member is not asked again. */
static bool is_result_outdated(const struct bruit_engine *engine, const struct br_asked_seed *seed)
{
    const struct bruit_config *config = &engine->core.config;
    bruit_time round = br_time_add(config->stream_timeout, br_time_mul(config->retry_interval, 2));
    return seed->state != BR_SEED_MET && engine->seeds.round_at != BRUIT_NEVER &&
           br_time_since(seed->since, engine->core.now) >= br_time_add(round, UNHEARD_SLACK);
}

static enum br_seed_state weight_of_seed(const struct bruit_engine *engine, const struct br_asked_seed *seed)
{
    return is_result_outdated(engine, seed) ? BR_SEED_APART : seed->state;
}

/* A new place, or that of a seed which weighs least; NULL without memory. */
static struct br_asked_seed *make_asked_room(struct bruit_engine *engine)
{
    struct br_search *search = &engine->search;
    struct br_asked_seed *least = search->asked;
    if (search->asked_count < BR_ASKED_SEEDS_MAX) {
        struct br_asked_seed *all = br_array_reserve(&engine->core.alloc, search->asked, &search->asked_capacity,
                                                     search->asked_count + 1, sizeof *all);
        search->asked = all != NULL ? all : search->asked;
        return all != NULL ? &all[search->asked_count++] : NULL;
    }
    for (uint32_t i = 1; i < search->asked_count; i++)
        if (weight_of_seed(engine, &search->asked[i]) < weight_of_seed(engine, least))
            least = &search->asked[i];
    return least;
}

/* The live member at this address that we know by more than hearsay, or 0. */
static uint32_t find_member_at(const struct bruit_engine *engine, const struct bruit_addr *addr)
{
    const struct br_core *core = &engine->core;
    for (uint32_t place = 0; place < core->view.count; place++) {
        uint32_t slot = core->view.order[place];
        struct bruit_addr member = br_core_addr(core, slot);
        if (br_view_is_live(&core->view, slot) && br_addr_equal(&member, addr) && !br_census_is_hearsay(engine, slot))
            return slot;
    }
    return 0;
}

/*
 * A name often has addresses at which no member will ever listen: those of the other IP family, and the loopback
 * address that a host gives to its own name. Their refusal does not show a member that is down.
 */
static bool is_in_our_network(const struct br_core *core, const struct bruit_addr *addr)
{
    struct bruit_addr own = br_core_addr(core, core->self);
    return own.size == addr->size && br_addr_is_loopback(&own) == br_addr_is_loopback(addr);
}

void br_unheard_note(struct bruit_engine *engine, const struct bruit_addr *addr, enum br_seed_state state)
{
    struct br_asked_seed *seed = find_asked_seed(engine, addr);
    if (seed != NULL && (state == BR_SEED_ASKED || (state == BR_SEED_MET && seed->state == BR_SEED_MET)))
        return;
    if (seed != NULL || (seed = make_asked_room(engine)) != NULL)
        *seed = (struct br_asked_seed){.addr = *addr, .since = engine->core.now, .state = state};
}

static enum br_seed_state state_after_contact(const struct bruit_engine *engine, const struct br_stream *stream,
                                              int error)
{
    struct bruit_addr addr = br_addr_unmapped(&stream->peer);
    if (error == 0 || find_member_at(engine, &addr) != 0)
        return BR_SEED_MET;
    /* After an open connection, any other error is an answer: an obstacle, or another cluster. */
    if (br_connection_has_opened(stream->connection) && error != BRUIT_ETIMEOUT)
        return BR_SEED_APART;
    if (error == BRUIT_EREFUSED)
        return is_in_our_network(&engine->core, &addr) ? BR_SEED_DOWN : BR_SEED_APART;
    return BR_SEED_SILENT;
}

void br_unheard_note_contact(struct bruit_engine *engine, const struct br_stream *stream, int error)
{
    struct bruit_addr addr = br_addr_unmapped(&stream->peer);
    BR_ASSERT(stream->purpose == BR_STREAM_JOIN || stream->purpose == BR_STREAM_LOOK);
    if (stream->purpose == BR_STREAM_LOOK && stream->look.reason != BR_LOOK_SEED)
        return;
    enum br_seed_state state = state_after_contact(engine, stream, error);
    if (state >= BR_SEED_DOWN ||
        find_asked_seed(engine, &addr) != NULL) /* a remembered member that answers is no seed */
        br_unheard_note(engine, &addr, state);
}

void br_unheard_note_member(struct bruit_engine *engine, uint32_t slot)
{
    if (engine->search.asked_count == 0)
        return;
    struct bruit_addr addr = br_core_addr(&engine->core, slot);
    if (find_asked_seed(engine, &addr) != NULL)
        br_unheard_note(engine, &addr, BR_SEED_MET);
}

void br_unheard_note_gone(struct bruit_engine *engine, uint32_t slot)
{
    struct bruit_addr addr = br_core_addr(&engine->core, slot);
    struct br_asked_seed *seed = find_asked_seed(engine, &addr);
    if (seed != NULL && seed->state == BR_SEED_MET && find_member_at(engine, &addr) == 0)
        br_unheard_note(engine, &addr, BR_SEED_APART);
}

/* A seed that was a member is called again and again once it is gone. Only the results of those calls count. */
static bool is_being_asked_first(const struct br_seed *seed)
{
    return (seed->is_due || seed->is_looking) && seed->last_seen.addr.size == 0;
}

/* Is a kept seed about to be asked, being asked, or being joined? */
static bool is_asking_seeds(const struct bruit_engine *engine)
{
    for (uint32_t i = 0; i < engine->seeds.count; i++)
        if (is_being_asked_first(&engine->seeds.items[i]))
            return true;
    return engine->seeds.request != 0;
}

bool br_host_is_asking_anybody(const struct bruit_host *host)
{
    return br_search_is_asking(host->engine) || is_asking_seeds(host->engine);
}

/* The port that stands for the range of `addr`: the first that was met, or else the first. NULL without one. */
static const struct br_asked_seed *find_leading_port(const struct bruit_engine *engine, const struct bruit_addr *addr)
{
    const struct br_asked_seed *first = NULL;
    for (uint32_t i = 0; engine->seeds.range_count > 0 && i < engine->search.asked_count; i++) {
        const struct br_asked_seed *port = &engine->search.asked[i];
        if (!bruit_seeds_are_one(engine, &port->addr, addr) || is_result_outdated(engine, port))
            continue;
        if (port->state == BR_SEED_MET)
            return port;
        first = first != NULL ? first : port;
    }
    return first;
}

static bool is_further_port(const struct bruit_engine *engine, const struct bruit_addr *addr)
{
    const struct br_asked_seed *leading = find_leading_port(engine, addr);
    return leading != NULL && leading->addr.port != addr->port;
}

enum br_unheard br_host_unheard(const struct bruit_host *host, br_seed_test_fn is_given_up)
{
    const struct bruit_engine *engine = host->engine;
    enum br_unheard most = BR_UNHEARD_NONE;
    if (is_asking_seeds(engine) || br_search_obstacle(engine).until > engine->core.now)
        return BR_UNHEARD_SILENT;
    for (uint32_t i = 0; i < engine->search.asked_count && most != BR_UNHEARD_SILENT; i++) {
        const struct br_asked_seed *seed = &engine->search.asked[i];
        if (seed->state == BR_SEED_DOWN && is_further_port(engine, &seed->addr))
            continue;
        if (weight_of_seed(engine, seed) >= BR_SEED_DOWN && !is_given_up(engine, &seed->addr))
            most = seed->state == BR_SEED_DOWN ? BR_UNHEARD_DOWN : BR_UNHEARD_SILENT;
    }
    return most;
}

struct br_seed_tally br_host_tally_seeds(const struct bruit_host *host, bruit_time since)
{
    const struct bruit_engine *engine = host->engine;
    bruit_time looked_up_at = br_search_obstacle(engine).until;
    struct br_seed_tally tally = {.settled_at = br_time_min(looked_up_at, br_time_add(since, BR_SEED_PATIENCE))};
    for (uint32_t i = 0; i < engine->search.asked_count; i++) {
        const struct br_asked_seed *seed = &engine->search.asked[i];
        if (is_result_outdated(engine, seed))
            continue;
        if (seed->state == BR_SEED_ASKED)
            tally.settled_at = br_time_max(tally.settled_at, br_time_add(seed->since, BR_SEED_PATIENCE));
        if (is_further_port(engine, &seed->addr))
            continue;
        tally.met += seed->state == BR_SEED_MET;
        tally.count += seed->state == BR_SEED_MET || is_in_our_network(&engine->core, &seed->addr);
    }
    for (uint32_t i = 0; i < engine->seeds.count; i++) {
        const struct br_seed *seed = &engine->seeds.items[i];
        if (find_asked_seed(engine, &seed->addr) != NULL || is_further_port(engine, &seed->addr))
            continue;
        if (is_being_asked_first(seed))
            tally.settled_at = BRUIT_NEVER;
        tally.met += seed->last_seen.addr.size != 0; /* it was a member before its turn came */
        tally.count++;
    }
    if (engine->seeds.request != 0) /* a seed has answered a look with news, and we are joining it */
        tally.settled_at = BRUIT_NEVER;
    return tally;
}

bruit_time br_host_seed_met_at(const struct bruit_host *host)
{
    const struct br_search *search = &host->engine->search;
    bruit_time latest = 0;
    for (uint32_t i = 0; i < search->asked_count; i++)
        if (search->asked[i].state == BR_SEED_MET)
            latest = br_time_max(latest, search->asked[i].since);
    return latest;
}

bool br_host_next_answering_seed(const struct bruit_host *host, uint32_t *position, struct br_answering_seed *out)
{
    const struct bruit_engine *engine = host->engine;
    while (*position < engine->seeds.count) {
        const struct br_seed *seed = &engine->seeds.items[(*position)++];
        const struct br_asked_seed *asked = find_asked_seed(engine, &seed->addr);
        if (seed->last_seen.addr.size == 0 || asked == NULL || asked->state != BR_SEED_MET)
            continue;
        *out =
            (struct br_answering_seed){seed->addr, seed->last_seen.addr, find_member_at(engine, &seed->last_seen.addr)};
        if (out->node != engine->core.self)
            return true;
    }
    return false;
}

void br_unheard_fini(struct bruit_engine *engine)
{
    struct br_search *search = &engine->search;
    br_alloc_free(&engine->core.alloc, search->asked, search->asked_capacity * sizeof *search->asked);
}
