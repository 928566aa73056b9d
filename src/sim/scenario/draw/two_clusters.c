/* Seeds with two clusters that must stay apart, while names and addresses move between them. */
#include "sim/scenario/draw/draw.h"

/* The first `border` nodes are one cluster, the rest another. The first node of each is its seed. */
static void draw_move(struct br_draw *d, uint32_t border)
{
    uint32_t first = node(d), last = first < border ? border - 1 : d->nodes - 1;
    switch (below(d, 6)) {
    case 0: say(d, "replace n%u by n%u\n", first, last); break; /* a new name at a known address */
    case 3: say(d, "replace n%u by n%u\n", first, node(d)); break;
    case 4: say(d, "restart n%u%s\n", first, one_in(d, 2) ? " without state" : ""); break;
    case 1: say(d, "restart n%u at new address\n", first); break;
    case 2: say(d, "restart n%u..n%u without state at new address\n", first, between(d, first, last)); break;
    default: br_draw_fault(d); break;
    }
}

void br_draw_two_clusters(struct br_draw *d)
{
    d->nodes = between(d, 3, 8);
    d->timeout = 500;
    say(d, "nodes %u\n", d->nodes);
    if (one_in(d, 2))
        say(d, "%s\n", one_in(d, 2) ? "like agent" : "modules status kv service");
    br_draw_watch(d);
    br_draw_network(d);
    uint32_t border = between(d, 2, d->nodes - 1), now = between(d, 1000, 20000);
    say(d, "begin stopped\nretry_interval %us\n", 5 * between(d, 1, 6));
    say(d, "at 0s seed n0..n%u with n0\n", border - 1);
    say(d, "at 0s seed n%u..n%u with n%u\n", border, d->nodes - 1, border);
    say(d, "at 100ms start all over %ums\n", between(d, 0, 5000));
    /* The other cluster gets the address of a member: while gossip goes there, or when only reconnects do. */
    say(d, "at %ums kill n1\n", now);
    now += between(d, 0, one_in(d, 2) ? 5000 : 100000);
    say(d, "at %ums replace n1 by n%u\n", now, d->nodes - 1);
    say(d, "at %ums ", now + between(d, 0, 3000));
    say(d, "meta n%u \"news\"\n", node(d));
    now += between(d, 3000, 90000);
    say(d, "at %ums start n1\n", now);
    for (uint32_t moves = between(d, 1, 8); moves > 0; moves--) {
        now += between(d, 0, 20000);
        say(d, "at %ums ", now);
        draw_move(d, border);
    }
    now += between(d, 0, 60000);
    say(d, "at %ums calm\nat %ums start all\n", now, now + 1000);
    say(d, "settle 90s\n");
}
