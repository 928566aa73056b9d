/*
 * Who may found a cluster (J108); see module/search.h.
 *
 * A member that meets nobody cannot tell a first start from a firewall. At a first start its seeds are new too, so it
 * leaves the founding to them. Only a seed, or a member whose seeds have no address, has nobody to leave it to.
 */
#include "codec/addr.h"
#include "engine/engine.h"

/* Debian resolves a host's own name to 127.0.1.1, where a member that is bound to another address does not listen. */
static bool leads_home(const struct bruit_addr *seed, const struct bruit_addr *home)
{
    return br_addr_equal(seed, home) ||
           (seed->port == home->port && br_addr_is_loopback(seed) && !br_addr_is_loopback(home));
}

/* A seed may be another address of ours. A look at it tells that, and so does a join that has brought no company. */
bool br_founding_is_own_seed(const struct bruit_engine *engine)
{
    struct bruit_addr home = br_core_addr(&engine->core, engine->core.self);
    for (uint32_t i = 0; i < engine->seeds.count; i++) {
        const struct br_seed *seed = &engine->seeds.items[i];
        if (leads_home(&seed->addr, &home) || br_addr_equal(&seed->last_seen.addr, &home))
            return true;
    }
    for (uint32_t i = 0; i < engine->search.asked_count; i++) {
        const struct br_asked_seed *seed = &engine->search.asked[i];
        if (leads_home(&seed->addr, &home) || (seed->state == BR_SEED_MET && !engine->seeds.had_company))
            return true;
    }
    return false;
}

bool br_host_leaves_founding_to_seeds(const struct bruit_host *host)
{
    const struct bruit_engine *engine = host->engine;
    return (engine->search.asked_count > 0 || engine->seeds.count > 0) && !br_founding_is_own_seed(engine);
}

bool br_host_has_met_anybody(const struct bruit_host *host)
{
    return host->engine->seeds.had_company;
}

/* A cache of DNS may have given the addresses of hosts that are gone. They would keep all their successors waiting. */
void br_founding_forget_addresses(struct bruit_engine *engine)
{
    if (engine->search.asked_count == 0 || engine->seeds.had_company || br_founding_is_own_seed(engine))
        return;
    engine->search.asked_count = 0;
    br_search_tell(engine, BR_SEARCH_NO_ADDRESS);
}
