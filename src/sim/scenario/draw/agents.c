/*
 * Seeds that run what users run: the agent's defaults, all its modules and a disk. Each agent offers a service, some
 * own keys, and some publish, before and between the incidents of incidents.c.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "sim/scenario/draw/fleet.h"
#include "sim/scenario/script.h"

#include <string.h>

/* ---- settings ---- */

/* Most clusters are in one data center, whose network is sound until something happens to it. */
static void draw_site(struct br_draw *d)
{
    if (d->is_beyond_mixed && br_rng_below(&d->distance, 10) == 0) { /* such round trips need a longer window */
        say(d, "profile wan\nlatency %ums\n", 150 + br_rng_below(&d->distance, 251));
        return;
    }
    if (one_in(d, 6)) {
        br_draw_network(d);
        return;
    }
    if (one_in(d, 4))
        say(d, "loss 0.%u%%\n", between(d, 1, 9));
    if (one_in(d, 4))
        say(d, "latency %ums\n", between(d, 1, 20));
}

/* A rollout that is half done. Timing stays the same everywhere, as the manual asks. */
static void draw_mixed_settings(struct br_draw *d)
{
    static const char *const settings[] = {
        "watch off",      "watch off",      "watch fast",           "has_store no",          "has_store no",
        "compression no", "gossip_nodes 1", "packet_size_max 1152", "push_pull_interval 10s"};
    for (uint32_t count = between(d, 1, 2); count > 0; count--) {
        say(d, "node ");
        br_draw_nodes(d);
        say(d, " %s\n", settings[below(d, sizeof settings / sizeof settings[0])]);
    }
}

/* The manual advises to shorten these where names never return. The defaults outlast every seed. */
static void draw_timeouts(struct br_draw *d)
{
    static const char *const names[] = {"cut_off_timeout", "reconnect_timeout", "tombstone_timeout", "service_grace"};
    static const uint32_t seconds[] = {0, 5, 20, 60};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (br_rng_below(&d->timeouts, 12) == 0)
            say(d, "%s %us\n", names[i], seconds[br_rng_below(&d->timeouts, 4)]);
}

/* A random `node` line may name no node, or a later one may replace it. The parser refuses such a line. */
static void drop_idle_settings(struct br_draw *d)
{
    struct br_scenario *scenario = NULL;
    struct br_scenario_error error;
    while (br_scenario_parse(&scenario, br_bytes(d->text, d->size), &error) != 0 && error.line > 0) {
        char *line = d->text;
        for (uint32_t i = 1; i < error.line; i++)
            line = strchr(line, '\n') + 1;
        BR_ASSERT(strncmp(line, "node ", 5) == 0);
        size_t size = strcspn(line, "\n") + 1;
        memmove(line, line + size, strlen(line + size) + 1);
        d->size -= size;
    }
    br_scenario_free(scenario);
}

static void draw_settings(struct br_draw *d)
{
    say(d, "nodes %u\nlike agent\n", d->nodes);
    if (d->nodes % 2 == 1)
        say(d, "tied 50%%\n");
    draw_site(d);
    if (d->is_beyond_mixed)
        draw_timeouts(d);
    d->has_keys = one_in(d, 5);
    if (d->has_keys)
        say(d, "keys 000102030405060708090a0b0c0d0e0f\n");
    if (one_in(d, 6))
        draw_mixed_settings(d);
    if (d->nodes >= 3 && one_in(d, 5)) {
        say(d, "node n%u..n%u", between(d, 2, d->nodes - 1), d->nodes - 1);
        say(d, " %s\n", one_in(d, 2) ? "like serf" : "watch off");
    }
    drop_idle_settings(d);
}

/* Returns whether the agents have seeds. n0 and n1 are then among them. */
static bool draw_start(struct br_draw *d)
{
    static const uint32_t errors[] = {5, 20, 300, 7200};
    bool has_seeds = one_in(d, 2);
    if (one_in(d, 6)) {
        say(d, "at 0s wall n%u", node(d));
        say(d, " %s", one_in(d, 2) ? "ahead" : "behind");
        say(d, " %us\n", errors[below(d, 4)]);
    }
    if (has_seeds)
        say(d, "at 0s seed all with n0..n%u\n", d->nodes < 3 ? 1 : between(d, 1, 2));
    if (has_seeds || one_in(d, 2))
        say(d, "begin stopped\nat 100ms start all over %ums\n", between(d, 0, 3000));
    return has_seeds;
}

/*
 * Stores stay incomplete only if a seed is silent from their first start on, so no later incident can bring that about.
 * An owner is away meanwhile until its key is hidden, and then has the time to show it again.
 */
static void begin_without_a_seed(struct br_fleet *f)
{
    say(f->draw, "at 0s partition n1 for 200s\nat 45s put n0 early v owned\n");
    say(f->draw, "at 50s stop n0\nat 110s restart n0\n");
    f->now = 240000;
}

/* ---- what programs do ---- */

void br_draw_write(struct br_fleet *f, uint32_t place)
{
    struct br_draw *d = f->draw;
    uint32_t number = f->writes++;
    say(d, "at %ums put n%u k%u v%u", f->now, f->nodes[place], one_in(d, 8) ? below(d, number + 1) : number, number);
    switch (below(d, 8)) {
    case 0:
    case 1: say(d, "\n"); break;
    case 2: say(d, " ttl %us\n", between(d, 2, 60)); break;
    case 3: say(d, " ttl %us\n", between(d, 60, 600)); break;
    case 4: say(d, " owned by n%u\n", f->nodes[below(d, f->count)]); break;
    default: say(d, " owned\n"); break;
    }
}

void br_draw_messages(struct br_fleet *f, uint32_t place)
{
    struct br_draw *d = f->draw;
    uint32_t every = between(d, 200, 3000);
    say(d, "at %ums publish n%u t%u", f->now, f->nodes[place], below(d, 2));
    say(d, " %u", one_in(d, 6) ? between(d, 2000, 40000) : between(d, 1, 500));
    say(d, " every %ums for %ums\n", every, every * between(d, 1, 20));
}

/* ---- the whole ---- */

/* Incidents that overlap, that meet what the last one has left, and that find the cluster at rest. */
static uint32_t draw_pause(struct br_draw *d)
{
    static const uint32_t longest[] = {2000, 15000, 15000, 70000};
    return between(d, 0, longest[below(d, 4)]);
}

void br_draw_end(struct br_fleet *f)
{
    struct br_draw *d = f->draw;
    say(d, "at %ums calm\n", f->now);
    for (uint32_t place = 0; place < f->count; place++)
        if (f->is_down[place] && !one_in(d, 3)) {
            f->now += between(d, 0, 3000);
            br_draw_return(f, place);
        }
    f->now += draw_pause(d);
    if (one_in(d, 2))
        br_draw_messages(f, below(d, f->count));
    say(d, "settle 90s\n");
}

void br_draw_agents(struct br_draw *d)
{
    d->nodes = one_in(d, 10) ? between(d, 9, BR_FLEET_MAX) : between(d, 2, 8);
    d->zones = 1;
    d->timeout = 500;
    d->has_events = true;
    struct br_fleet f = {.draw = d, .now = 6000, .count = d->nodes, .next_node = d->nodes};
    for (uint32_t place = 0; place < f.count; place++)
        f.nodes[place] = place;
    draw_settings(d);
    if (draw_start(d) && d->nodes >= 4 && d->nodes <= 8 && br_rng_below(&d->distance, 6) == 0)
        begin_without_a_seed(&f);
    for (uint32_t writes = between(d, 2, 5); writes > 0; writes--)
        br_draw_write(&f, below(d, f.count));
    f.now += between(d, 2000, 20000);
    for (uint32_t incidents = between(d, 1, 5); incidents > 0; incidents--) {
        if (one_in(d, 3))
            br_draw_messages(&f, below(d, f.count));
        br_draw_incident(&f);
        if (one_in(d, 3))
            br_draw_write(&f, below(d, f.count));
        f.now += draw_pause(d);
    }
    if (f.now % 8 == 0 && f.count <= 8)
        br_draw_loss_of_disks(&f);
    else if (f.now % 8 == 1)
        br_draw_far_newcomer(&f);
    br_draw_end(&f);
}
