/*
 * Heartbeat gossip at rest, among real engines in the simulator: traffic, silence and memory by the number of
 * members, which no command of bruit-sim shows.
 *
 *     bench-heartbeat N ...     bytes, messages and silences, for each N
 */
#include <bruit/bruit.h>
#include <bruit/sim.h>

#include <stdio.h>
#include <stdlib.h>

#define WARM_UP (120 * BRUIT_SECOND) /* a twelfth of it beyond 2,000 members */

static struct bruit_sim *world_of(uint32_t nodes)
{
    struct bruit_sim_config config;
    struct bruit_sim *sim = NULL;
    char why[200] = "";
    bruit_sim_config_default(&config);
    config.nodes = nodes;
    config.engine.detector = BRUIT_DETECTOR_HEARTBEAT;
    if (bruit_sim_new(&sim, &config, why, sizeof why) != 0 || bruit_sim_preload(sim) != 0) {
        fprintf(stderr, "bench-heartbeat: no world of %u nodes: %s\n", (unsigned)nodes, why);
        exit(1);
    }
    return sim;
}

static void measure(uint32_t nodes)
{
    struct bruit_sim_stats before, after;
    struct bruit_sim *sim = world_of(nodes);
    bruit_sim_run(sim, nodes > 2000 ? WARM_UP / 12 : WARM_UP);
    bruit_sim_stats_get(sim, &before);
    bruit_time watched = nodes > 2000 ? 10 * BRUIT_SECOND : 60 * BRUIT_SECOND;
    bruit_sim_run(sim, watched);
    bruit_sim_stats_get(sim, &after);
    double share = (double)nodes * (double)(watched / BRUIT_SECOND);
    double silence = 0, longest = 0, limit = 0;
    const struct bruit_engine *engine = bruit_sim_engine(sim, 0);
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;) {
        struct bruit_heartbeat_info info;
        if (node == bruit_member_self(engine) || bruit_heartbeat_get(engine, node, &info) != 0)
            continue;
        double s = (double)info.silence / 1e9;
        silence += s / (nodes - 1);
        limit += (double)info.limit / 1e9 / (nodes - 1);
        longest = s > longest ? s : longest;
    }
    struct bruit_stats stats;
    bruit_stats_get(engine, &stats);
    printf("%6u  %7.0f  %6.2f  %9.2f  %8.2f  %7.2f  %10.0f\n", (unsigned)nodes,
           (double)(after.bytes_sent - before.bytes_sent) / share,
           (double)(after.datagrams_sent - before.datagrams_sent) / share, silence, longest, limit,
           (double)stats.memory / nodes);
    fflush(stdout);
    bruit_sim_free(sim);
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        fprintf(stderr, "usage: bench-heartbeat N ...\n");
        return 1;
    }
    printf(" nodes  bytes/s  msgs/s  silence s  longest  limit s  memory/member\n");
    for (int i = 1; i < argc; i++)
        measure((uint32_t)strtoul(argv[i], NULL, 10));
    return 0;
}
