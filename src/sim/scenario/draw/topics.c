/* Seeds that publish on topics during faults. */
#include "sim/scenario/draw/draw.h"

/* Limits that the story reaches, on all nodes or on one, and programs that judge. */
static void draw_topic_limits(struct br_draw *d)
{
    static const uint32_t times[] = {1, 3, 10, 60, 120}, sizes[] = {64, 256, 2048, 32768};
    if (!one_in(d, 3)) {
        say(d, "at 0s keep all %us", times[below(d, 5)]);
        say(d, " %uKiB\n", sizes[below(d, 4)]);
    }
    if (one_in(d, 3)) {
        say(d, "at 0s keep ");
        br_draw_nodes(d);
        say(d, " %us", times[below(d, 5)]);
        say(d, " %uKiB", sizes[below(d, 4)]);
        say(d, " feeds %u\n", between(d, 1, 4));
    }
    if (one_in(d, 4)) {
        say(d, "at 0s judge ");
        br_draw_nodes(d);
        say(d, " t refuse %u%%", below(d, 10));
        say(d, " after %ums\n", one_in(d, 2) ? 0 : between(d, 1, 1500));
    }
}

/* Many small messages, some of several pieces, or a few large ones; by one node or by several. */
static void draw_publishing(struct br_draw *d, uint32_t at)
{
    static const uint32_t sizes[] = {200, 2000, 40000, 400000}, counts[] = {40, 30, 8, 2};
    uint32_t kind = one_in(d, 8) ? 3 : below(d, 3), first = node(d), every = between(d, 1, 1500);
    uint32_t last = kind < 2 && first + 2 < d->nodes && one_in(d, 3) ? first + 2 : first;
    say(d, "at %ums publish n%u..n%u t%u", at, first, last, below(d, 3));
    say(d, " %u", between(d, kind == 3 ? 262144 : 0, sizes[kind]));
    say(d, " every %ums for %ums\n", every, every * between(d, 1, counts[kind]));
}

static void draw_topic_fault(struct br_draw *d)
{
    switch (below(d, 10)) {
    case 0: say(d, "kill 50%%\n"); break;
    case 1:
        say(d, "memory n%u", node(d));
        say(d, " %u%%", between(d, 1, 50));
        say(d, " for %ums\n", between(d, 200, 20000));
        break;
    case 2:
    case 3:
    case 4: br_draw_process(d); break;
    case 5:
    case 6: br_draw_slowness(d); break;
    default: br_draw_link(d); break;
    }
}

/* Each fault comes while somebody publishes. The last messages come when all has long been calm. */
void br_draw_topics(struct br_draw *d)
{
    uint32_t now = 1000;
    d->nodes = one_in(d, 8) ? between(d, 13, 30) : between(d, 2, 12);
    d->timeout = 500;
    say(d, "nodes %u\nmodules status topic\n", d->nodes);
    br_draw_watch(d);
    br_draw_network(d);
    draw_topic_limits(d);
    for (uint32_t faults = between(d, 1, 6); faults > 0; faults--) {
        draw_publishing(d, now);
        now += between(d, 0, one_in(d, 3) ? 50 : 5000);
        say(d, "at %ums ", now);
        draw_topic_fault(d);
        now += between(d, 0, 5000);
    }
    now += between(d, 0, 30000);
    say(d, "at %ums calm\n", now);
    if (!one_in(d, 3))
        say(d, "at %ums start all\n", now + 1000);
    if (one_in(d, 2))
        draw_publishing(d, now + (one_in(d, 2) ? 1000 : 70000));
    say(d, "settle 90s\n");
}
