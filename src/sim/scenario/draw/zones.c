/*
 * Seeds whose agents stand in zones, far from each other and at times short of bandwidth. They publish, and write with
 * `ack-zones`, during the faults of whole zones and the incidents of incidents.c.
 */
#include "sim/scenario/draw/fleet.h"

/* Regions, or a zone for each host. Returns whether all agents have the tag. */
static bool draw_settings(struct br_draw *d)
{
    d->nodes = one_in(d, 8) ? between(d, 10, BR_FLEET_MAX) : between(d, 4, 9);
    d->zones = one_in(d, 10) ? d->nodes : between(d, 2, 4);
    d->timeout = 500;
    d->has_events = true;
    say(d, "nodes %u\nlike agent\nzones %u\n", d->nodes, d->zones);
    say(d, "across latency %ums\n", between(d, 10, 160));
    if (one_in(d, 2))
        say(d, "across loss 0.%u%%\n", between(d, 1, 9));
    if (one_in(d, 3))
        say(d, "node 50%% has_store no\n");
    bool are_all_tagged = !one_in(d, 5);
    say(d, "tagged %s\nat 0s seed all with all\n", are_all_tagged ? "all" : "70%");
    if (one_in(d, 2))
        say(d, "begin stopped\nat 100ms start all over %ums\n", between(d, 0, 3000));
    return are_all_tagged;
}

static void draw_acked_write(struct br_fleet *f, uint32_t at)
{
    struct br_draw *d = f->draw;
    say(d, "at %ums put n%u z%u v", at, f->nodes[below(d, f->count)], f->writes++);
    if (one_in(d, 3))
        say(d, " ack %u", between(d, 2, 4));
    say(d, " ack-zones %u\n", one_in(d, 2) ? 2 : between(d, 1, d->zones));
}

/* The limit is an action, because with the setting `bandwidth` no check would demand convergence. */
static void narrow_a_zone(struct br_fleet *f)
{
    struct br_draw *d = f->draw;
    say(d, "at %ums bandwidth zone%u", f->now, below(d, d->zones));
    say(d, " %uKiB", 32u << below(d, 5));
    say(d, " for %us\n", between(d, 5, 40));
    say(d, "at %ums publish n%u t0", f->now, f->nodes[below(d, f->count)]);
    say(d, " %u every 200ms for 4s\n", between(d, 1000, 30000));
}

static void draw_zone_fault(struct br_fleet *f)
{
    struct br_draw *d = f->draw;
    uint32_t zone = below(d, d->zones), length = between(d, 500, 30000);
    say(d, "at %ums ", f->now);
    switch (below(d, 4)) {
    case 0: say(d, "partition zone%u for %ums\n", zone, length); break;
    case 1: say(d, "cut between zone%u and zone%u for %ums\n", zone, (zone + 1) % d->zones, length); break;
    case 2: say(d, "cut of zone%u datagrams for %ums\n", zone, length); break;
    default: say(d, "restart zone%u after %ums\n", zone, length); break;
    }
    f->now += length;
}

void br_draw_zones(struct br_draw *d)
{
    bool are_all_tagged = draw_settings(d);
    struct br_fleet f = {.draw = d, .now = 21000, .count = d->nodes, .next_node = d->nodes};
    for (uint32_t place = 0; place < f.count; place++)
        f.nodes[place] = place;
    if (are_all_tagged) /* or an engine that acknowledges nothing would pass */
        say(d, "at 15s put n0 first v ack-zones %u\nat 15s expect acknowledged at n0 within 5s\n", d->zones);
    for (uint32_t incidents = between(d, 1, 4); incidents > 0; incidents--) {
        if (one_in(d, 2))
            narrow_a_zone(&f);
        else
            br_draw_messages(&f, below(d, f.count));
        br_draw_write(&f, below(d, f.count));
        draw_acked_write(&f, f.now - between(d, 0, 300));
        draw_acked_write(&f, f.now + between(d, 0, 5000));
        if (one_in(d, 2))
            draw_zone_fault(&f);
        else
            br_draw_incident(&f);
        draw_acked_write(&f, f.now);
        f.now += between(d, 0, 20000);
    }
    br_draw_end(&f);
}
