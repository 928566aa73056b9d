/* Which kind of scenario a seed is; see draw.h. */
#include "sim/scenario/draw/draw.h"

#include <inttypes.h>

typedef void (*kind_fn)(struct br_draw *d);

/* By the last digit, so that a few seeds in a row have every kind. What users run gets half. */
static const kind_fn kinds[10] = {
    br_draw_two_clusters, br_draw_engines, br_draw_agents,  br_draw_engines, br_draw_agents,
    br_draw_agents,       br_draw_agents,  br_draw_engines, br_draw_agents,  br_draw_topics,
};

size_t br_swarm_text(uint64_t seed, char text[BR_SWARM_TEXT_MAX])
{
    struct br_draw d = {.text = text, .is_beyond_mixed = seed >= BR_SWARM_AGENT_SEEDS};
    d.has_only_agents = d.is_beyond_mixed && seed < BR_SWARM_TLS_SEEDS;
    br_rng_init(&d.rng, seed, "swarm");
    br_rng_init(&d.distance, seed, "distance");
    br_rng_init(&d.timeouts, seed, "timeouts");
    say(&d, "seed %" PRIu64 "\n", seed);
    if (seed >= BR_SWARM_GRAPH_SEEDS)
        br_draw_graphs(&d);
    else if (seed >= BR_SWARM_HUB_SEEDS)
        br_draw_hubs(&d);
    else if (seed >= BR_SWARM_ZONE_SEEDS)
        br_draw_zones(&d);
    else if (seed >= BR_SWARM_TLS_SEEDS)
        br_draw_tls(&d);
    else if (seed >= BR_SWARM_AGENT_SEEDS)
        br_draw_agents(&d);
    else if (seed >= BR_SWARM_TOPIC_SEEDS)
        br_draw_topics(&d);
    else
        kinds[seed % 10](&d);
    return d.size;
}
