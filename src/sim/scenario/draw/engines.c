/* Seeds with any settings of the engine, and faults that come independently. */
#include "sim/scenario/draw/draw.h"

struct choice {
    const char *format; /* of one number */
    uint32_t values[5];
    uint32_t count;
};

static const struct choice engine_choices[] = {
    {"indirect_checks %u\n", {0, 1, 2, 3, 4}, 5},          {"suspicion_mult %u\n", {2, 3, 4, 5, 6}, 5},
    {"suspicion_max_mult %u\n", {1, 2, 4, 6}, 4},          {"awareness_max %u\n", {1, 2, 4, 8}, 4},
    {"gossip_interval %ums\n", {0, 50, 100, 200, 500}, 5}, {"gossip_nodes %u\n", {1, 2, 3, 4, 5}, 5},
    {"retransmit_mult %u\n", {1, 2, 3, 4, 6}, 5},          {"gossip_to_the_dead %us\n", {5, 15, 30, 60}, 4},
    {"push_pull_interval %us\n", {5, 10, 15, 30, 60}, 5},  {"dead_reclaim %us\n", {0, 10, 30}, 3},
    {"packet_size_max %u\n", {1152, 1400, 8000}, 3},       {"early_sync_budget %u\n", {0, 4096, 32768}, 3},
};

static void draw_engine(struct br_draw *d)
{
    static const char *const profiles[] = {"lan", "lan", "lan", "local", "local", "wan"};
    uint32_t profile = below(d, 6);
    say(d, "profile %s\n", profiles[profile]);
    d->timeout = profile < 3 ? 500 : profile < 5 ? 200 : 3000;
    if (one_in(d, 3)) {
        static const uint32_t intervals[] = {200, 500, 1000, 2000};
        uint32_t interval = intervals[below(d, 4)];
        d->timeout = interval / (2 + 2 * below(d, 2));
        say(d, "probe_interval %ums\nprobe_timeout %ums\n", interval, d->timeout);
    }
    for (size_t i = 0; i < sizeof engine_choices / sizeof engine_choices[0]; i++)
        if (one_in(d, 5)) {
            const struct choice *c = &engine_choices[i];
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
            say(d, c->format, c->values[below(d, c->count)]);
#pragma GCC diagnostic pop
        }
    br_draw_watch(d);
    if (one_in(d, 4))
        say(d, "stream_pings %s\n", one_in(d, 2) ? "no" : "yes");
    if (one_in(d, 6))
        say(d, "compression yes\n");
    if (one_in(d, 6))
        say(d, "label \"swarm\"\n");
    d->has_keys = one_in(d, 8);
    if (d->has_keys)
        say(d, "keys 000102030405060708090a0b0c0d0e0f\n");
    d->has_events = one_in(d, 3);
    if (d->has_events)
        say(d, "modules status event query coord\n");
}

/* Independent faults hardly ever meet within a second: a node joins, and at once leaves or changes its metadata. */
static void draw_short_visit(struct br_draw *d, uint32_t at)
{
    uint32_t visitor = node(d);
    if (one_in(d, 2))
        say(d, "at %ums delay %ums of n%u datagrams for 2s\n", at, between(d, 10, 500), visitor);
    say(d, "at %ums restart n%u%s\n", at, visitor, one_in(d, 2) ? " without state" : "");
    at += between(d, 1, 1000);
    if (one_in(d, 4))
        say(d, "at %ums meta n%u \"new\"\n", at, visitor);
    else
        say(d, "at %ums leave n%u\n", at, visitor);
}

void br_draw_engines(struct br_draw *d)
{
    d->nodes = one_in(d, 10) ? between(d, 17, 40) : between(d, 2, 16);
    say(d, "nodes %u\n", d->nodes);
    draw_engine(d);
    br_draw_network(d);
    if (one_in(d, 3))
        say(d, "begin stopped\nat 100ms start all over %ums\n", between(d, 0, 5000));
    uint32_t faults = between(d, 1, 12), now = 5000;
    for (uint32_t i = 0; i < faults; i++) {
        now += between(d, 0, 15000);
        say(d, "at %ums ", now);
        br_draw_fault(d);
    }
    now += between(d, 0, 30000);
    say(d, "at %ums calm\n", now);
    if (!one_in(d, 3)) /* the rest stays away, and must be found out */
        say(d, "at %ums start all\n", now + 1000);
    if (one_in(d, 2))
        draw_short_visit(d, between(d, 2000, now - 2000));
    if (d->nodes <= 6 && one_in(d, 3)) /* a larger cluster takes too long to be probed alone */
        say(d, "at %ums unplug n%u for 200s\n", now + 20000, node(d));
    say(d, "settle 90s\n");
}
