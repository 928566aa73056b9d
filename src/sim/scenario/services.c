/*
 * Services in a scenario. With `modules service`, each process offers one service, which has the name of its node and
 * is always healthy. `tied` ties it to the process, and `withdraw` ends it.
 * The check "answers" asks for them.
 */
#include "base/time.h"
#include "sim/scenario/record.h"
#include "sim/scenario/run.h"

#include <bruit/kv.h>
#include <bruit/service.h>

#include <string.h>

void br_scenario_offer(struct bruit_engine *engine, uint8_t flags, bruit_time now)
{
    char name[BRUIT_NAME_MAX + 1];
    struct bruit_bytes own = bruit_member_name(engine, bruit_member_self(engine));
    (void)snprintf(name, sizeof name, "%.*s", (int)own.size, (const char *)own.data);
    struct bruit_service service = {.struct_size = sizeof service, .id = name, .name = name};
    service.flags = flags & BR_OFFER_TIED ? BRUIT_SERVICE_TIED : 0;
    if (flags & BR_OFFER_WILL_JOIN)
        (void)bruit_kv_expect_join(engine, true, now); /* the caller has checked for the module */
    if (flags & BR_OFFER_WITHDRAWN)
        (void)bruit_service_remove(engine, name, now); /* the process may have had no memory to put it */
    else if (bruit_engine_module(engine, &bruit_service_module) != NULL)
        (void)bruit_service_put(engine, &service, now); /* without memory this life offers nothing */
}

const char *br_offer_name(const struct br_run *run, uint32_t node, char name[BRUIT_NAME_MAX + 1])
{
    struct bruit_bytes bytes = bruit_sim_name(run->sim, node);
    memcpy(name, bytes.data, bytes.size);
    name[bytes.size] = 0;
    return name;
}

const struct bruit_instance *br_offer_find(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    char name[BRUIT_NAME_MAX + 1];
    return bruit_service_find(bruit_sim_engine(run->sim, observer), bruit_sim_name(run->sim, subject),
                              br_offer_name(run, subject, name));
}

bool br_run_is_tied(const struct br_run *run, uint32_t node)
{
    return br_scenario_has(run->scenario, &run->scenario->tied, run->scenario->config.seed, node) &&
           !br_scenario_is_serf(run->scenario, node);
}

static void change_offer(struct br_run *run, uint32_t node, uint8_t flags)
{
    bruit_time now = bruit_sim_clock(run->sim, node);
    if (run->recorder != NULL)
        br_recorder_offer(run->recorder, node, flags, now);
    br_scenario_offer(bruit_sim_engine(run->sim, node), flags, now);
    bruit_sim_kick(run->sim, node);
}

void br_run_offer(struct br_run *run, uint32_t node, bool will_join)
{
    run->nodes[node].withdrawn = 0;
    if (br_run_has_module(run, node, &bruit_kv_module))
        change_offer(run, node, (will_join ? BR_OFFER_WILL_JOIN : 0) | (br_run_is_tied(run, node) ? BR_OFFER_TIED : 0));
}

void br_run_withdraw(struct br_run *run, uint32_t node)
{
    if (!br_run_has_module(run, node, &bruit_service_module) || run->nodes[node].withdrawn != 0)
        return;
    run->nodes[node].withdrawn = br_time_max(br_run_now(run), 1);
    change_offer(run, node, BR_OFFER_WITHDRAWN);
}
