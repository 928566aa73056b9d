/*
 * What short-lived members leave behind. Two simulated members stay, and each pod joins, registers a service and
 * leaves. Prints the memory and the stored bytes of one that stayed, beside those of a cluster without pods.
 *
 *     pods [COUNT]      default 100,000
 *
 * Time is compressed: five pods come each second, and members that have left are remembered for 2 s instead of a
 * day. The pods compare no stores, which would cost them each a copy of the archive.
 */
#include <bruit/kv.h>
#include <bruit/service.h>
#include <bruit/sim.h>
#include <bruit/stats.h>
#include <bruit/status.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define STAYERS 2
#define STEP (100 * BRUIT_MILLISECOND)
/* So many pods are leaving at any time. */
#define LEAVING 10

static void require(int status)
{
    if (status == 0)
        return;
    (void)fprintf(stderr, "pods: %s\n", bruit_strerror(status));
    exit(1);
}

static int configure_node(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_config *config)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module,
                                                         &bruit_service_module};
    (void)context;
    (void)sim;
    config->modules = modules;
    config->module_count = sizeof modules / sizeof modules[0];
    config->has_store = node < STAYERS;
    config->gossip_to_the_dead = BRUIT_SECOND;
    return 0;
}

static void on_start(void *context, struct bruit_sim *sim, uint32_t node, struct bruit_engine *engine)
{
    struct bruit_status_options status;
    struct bruit_kv_options kv;
    (void)context;
    (void)sim;
    bruit_status_options_default(&status);
    status.tombstone_timeout = 2 * BRUIT_SECOND;
    status.reap_interval = BRUIT_SECOND;
    require(bruit_status_configure(engine, &status));
    bruit_kv_options_default(&kv);
    kv.sync_interval = node < STAYERS ? kv.sync_interval : 0;
    require(bruit_kv_configure(engine, &kv));
}

static int on_load(void *stored, struct bruit_sim *sim, uint32_t node, struct bruit_engine *engine,
                   struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    (void)sim;
    (void)node;
    *(uint64_t *)stored += space.size + key.size + value.size;
    return bruit_kv_load(engine, key, value);
}

static void run_pod(struct bruit_sim *sim)
{
    struct bruit_service web = {.struct_size = sizeof web, .id = "web", .name = "web", .port = 80};
    uint32_t pod, seed = 0;
    require(bruit_sim_add(sim, NULL, &pod));
    require(bruit_sim_start(sim, pod));
    require(bruit_sim_join(sim, pod, &seed, 1, NULL));
    bruit_sim_run(sim, STEP);
    require(bruit_service_put(bruit_sim_engine(sim, pod), &web, bruit_sim_clock(sim, pod)));
    bruit_sim_kick(sim, pod);
    bruit_sim_run(sim, STEP);
    require(bruit_sim_leave(sim, pod, BRUIT_SECOND));
    if (pod >= STAYERS + LEAVING)
        bruit_sim_kill(sim, pod - LEAVING);
}

static void measure(uint32_t pods)
{
    struct bruit_sim_config config;
    struct bruit_sim *sim;
    struct bruit_stats stats;
    struct bruit_kv_stat kv;
    uint64_t stored = 0;
    bruit_sim_config_default(&config);
    config.nodes = STAYERS;
    config.configure = configure_node;
    config.on_start = on_start;
    config.on_load = on_load;
    config.context = &stored;
    require(bruit_sim_new(&sim, &config, NULL, 0));
    require(bruit_sim_preload(sim));
    for (uint32_t i = 0; i < pods; i++)
        run_pod(sim);
    bruit_sim_run(sim, 10 * BRUIT_SECOND);
    for (uint32_t pod = STAYERS; pod < bruit_sim_count(sim); pod++)
        bruit_sim_kill(sim, pod);
    bruit_sim_run(sim, 600 * BRUIT_SECOND);
    bruit_stats_get(bruit_sim_engine(sim, 0), &stats);
    require(bruit_kv_stat(bruit_sim_engine(sim, 0), &kv));
    bruit_sim_kill(sim, 0);
    require(bruit_sim_restart(sim, 0, true));
    printf("| %" PRIu32 " | %" PRIu64 " | %" PRIu64 " | %" PRIu64 " | %" PRIu64 " |\n", pods,
           kv.actors + kv.archived, kv.bytes, stats.memory / 1000, stored / 1000);
    bruit_sim_free(sim);
}

int main(int argc, char **argv)
{
    unsigned long pods = argc > 1 ? strtoul(argv[1], NULL, 10) : 100000;
    if (argc > 2 || pods == 0 || pods > 1000000) {
        (void)fprintf(stderr, "usage: pods [COUNT], 1 to 1000000\n");
        return 1;
    }
    printf(
        "| pods | writers known | bytes of keys and values | memory, kB | records, kB |\n|---|---|---|---|---|\n");
    measure(0);
    measure((uint32_t)pods);
    return 0;
}
