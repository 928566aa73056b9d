/*
 * Seeds whose network is a random connected graph: offices that reach some other offices, each with sites that reach
 * only their office. Some lines are slow, and some are far. A member or a line is lost, and comes back.
 *
 * As with hubs.c, the network stays to the end, and the scenario states what must hold. It takes that from the graph
 * alone: members that paths connect never fail each other, and all others do.
 */
#include "base/check.h"
#include "sim/scenario/draw/draw.h"

#define OFFICES_MAX 5
#define GRAPH_NODES_MAX 64
#define SETTLED 60000 /* ms; by then all have joined, and have their uplinks */
#define HOP_TIME 1500 /* ms that data may take for each hop of the longest path */
/* A first message opens a link at each end of its way. With TLS, each takes about eight round trips of a far line. */
#define FAR_LINKS_TIME 4000

/* Sets of nodes have a bit for each. */
struct graph {
    uint64_t neighbours[GRAPH_NODES_MAX];
    uint64_t all;
    bool has_far_lines;
};

static uint64_t bit(uint32_t node)
{
    return UINT64_C(1) << node;
}

static uint64_t range(uint32_t first, uint32_t count)
{
    return (bit(count) - 1) << first;
}

static uint32_t one_of(struct br_draw *d, uint64_t set)
{
    BR_ASSERT(set != 0);
    uint32_t node;
    do
        node = below(d, d->nodes);
    while (!(set & bit(node)));
    return node;
}

static void say_set(struct br_draw *d, const char *before, uint64_t set)
{
    BR_ASSERT(set != 0);
    for (uint32_t first = 0, last; first < d->nodes; first = last + 1) {
        for (last = first; set & bit(first) && set & bit(last + 1);)
            last++;
        if (set & bit(first)) {
            say(d, last == first ? "%sn%u" : "%sn%u..n%u", before, first, last);
            before = ",";
        }
    }
}

/* ---- the graph ---- */

static void connect_sets(struct graph *g, uint64_t some, uint64_t others)
{
    for (uint32_t node = 0; node < GRAPH_NODES_MAX; node++)
        g->neighbours[node] |= ((some & bit(node) ? others : 0) | (others & bit(node) ? some : 0)) & ~bit(node);
}

/* Returns the nodes of `among` that paths within it connect with `node`. Raises `*hops` to the longest of them. */
static uint64_t component_of(const struct graph *g, uint64_t among, uint32_t node, uint32_t *hops)
{
    uint64_t found = bit(node);
    for (uint32_t step = 1;; step++) {
        uint64_t more = found;
        for (uint32_t i = 0; i < GRAPH_NODES_MAX; i++)
            more |= found & bit(i) ? g->neighbours[i] & among : 0;
        if (more == found)
            return found;
        found = more;
        *hops = step > *hops ? step : *hops;
    }
}

static uint32_t longest_path(const struct graph *g, uint64_t among)
{
    uint32_t hops = 1;
    for (uint32_t node = 0; node < GRAPH_NODES_MAX; node++)
        if (among & bit(node))
            (void)component_of(g, among, node, &hops);
    return hops;
}

/* Each member names the members above it as its seeds, as far as it reaches them, or else those of its own office. */
static void draw_office(struct br_draw *d, struct graph *g, uint64_t office, uint64_t above)
{
    uint64_t gateways = office;
    connect_sets(g, office, office);
    if (above != 0 && one_in(d, 3)) {
        gateways = bit(one_of(d, office));
        above = bit(one_of(d, above));
    }
    connect_sets(g, gateways, above);
    say_set(d, "at 0s seed ", gateways);
    say_set(d, " with ", above != 0 ? above : office);
    say(d, "\n");
    if (gateways == office)
        return;
    say_set(d, "at 0s seed ", office & ~gateways);
    say_set(d, " with ", office);
    say(d, "\n");
}

static void draw_sites(struct br_draw *d, struct graph *g, uint64_t sites, uint64_t office)
{
    connect_sets(g, sites, office);
    say_set(d, "at 0s seed ", sites);
    say_set(d, " with ", office);
    say(d, "\n");
    if (one_in(d, 4)) {
        g->has_far_lines = true;
        say_set(d, "at 0s delay 100ms of ", sites);
        say(d, "\n");
    }
    if (one_in(d, 4)) {
        say_set(d, "at 0s bandwidth ", sites);
        say(d, " 32000\n");
    }
}

static void draw_graph(struct br_draw *d, struct graph *g)
{
    uint64_t offices[OFFICES_MAX], sites[OFFICES_MAX];
    uint32_t count = between(d, 2, OFFICES_MAX);
    bool is_chain = one_in(d, 2);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t size = between(d, 1, 3), site_count = between(d, i == 0 || i == count - 1, one_in(d, 6) ? 9 : 4);
        offices[i] = range(d->nodes, size);
        sites[i] = range(d->nodes + size, site_count);
        d->nodes += size + site_count;
    }
    g->all = range(0, d->nodes);
    say(d, "nodes %u\nlike agent\nlatency %ums\n", d->nodes, between(d, 1, 25));
    if (one_in(d, 4))
        say(d, "tls require\n");
    for (uint32_t i = 0; i < count; i++) {
        draw_office(d, g, offices[i], i == 0 ? 0 : offices[is_chain ? i - 1 : below(d, i)]);
        if (sites[i] != 0)
            draw_sites(d, g, sites[i], offices[i]);
    }
    for (uint32_t extra = one_in(d, 2) ? between(d, 1, 3) : 0; extra > 0; extra--) {
        uint64_t end = bit(node(d));
        connect_sets(g, end, bit(node(d)));
    }
}

static void say_cuts(struct br_draw *d, const struct graph *g, uint32_t at)
{
    for (uint32_t node = 0; node < d->nodes; node++) {
        uint64_t beyond = g->all & ~g->neighbours[node] & ~range(0, node + 1);
        if (beyond == 0)
            continue;
        say(d, "at %us cut between n%u", at, node);
        say_set(d, " and ", beyond);
        say(d, "\n");
    }
}

/* ---- what must hold ---- */

/* One of these members writes. It must find a second holder, and all of them must show the write. */
static void draw_write(struct br_draw *d, const struct graph *g, uint32_t at, uint64_t among)
{
    uint32_t writer = one_of(d, among);
    say(d, "at %ums put n%u k%u v ack 2\n", at, writer, at);
    say(d, "at %ums expect acknowledged at n%u within %ums\n", at, writer, HOP_TIME);
    say(d, "at %ums expect values k%u 1", at, at);
    say_set(d, " at ", among);
    say(d, " within %ums\n", HOP_TIME * longest_path(g, among));
}

/* `g` is the graph without what is lost, and `running` are the members that can tell. `extra` is in seconds. */
static void say_outcome(struct br_draw *d, const struct graph *g, uint64_t running, uint32_t at, uint32_t back,
                        uint32_t extra)
{
    /* The root waits 2 s more for each level, and a declaration takes another to come down (M107). */
    uint32_t hops = longest_path(g, g->all);
    extra += hops > 4 ? 3 * (hops - 4) : 0;
    for (uint64_t left = running; left != 0;) {
        uint64_t side = component_of(g, running, one_of(d, left), &hops);
        left &= ~side;
        if (side != g->all) {
            say(d, "at %ums expect", at);
            say_set(d, " ", g->all & ~side);
            say_set(d, " gone at ", side);
            say(d, " within %us\n", (side == running ? 20 : 30) + extra);
        }
        if ((side & (side - 1)) == 0)
            continue;
        say_set(d, "never failed ", side);
        say_set(d, " at ", side);
        say(d, " until %ums\n", side == g->all ? back + 100000 : back);
        if (side == running)
            draw_write(d, g, back - 15000, side);
    }
}

/* Returns when the incident is over. */
static uint32_t draw_incident(struct br_draw *d, struct graph g, uint32_t at)
{
    static const char *const endings[] = {"kill", "stop", "leave"};
    uint32_t length = between(d, 45000, 60000), kind = below(d, 7), victim = node(d);
    uint64_t running = g.all;
    if (kind < 3) {
        say(d, "at %ums %s n%u\nat %ums restart n%u\n", at, endings[kind], victim, at + length, victim);
        running &= ~bit(victim);
    } else if (kind == 3) {
        say(d, "at %ums freeze n%u for %ums\n", at, victim, length);
        running &= ~bit(victim);
    } else {
        uint64_t lost = kind == 4 ? g.neighbours[victim] : bit(one_of(d, g.neighbours[victim]));
        say(d, "at %ums cut between n%u", at, victim);
        say_set(d, " and ", lost);
        say(d, " for %ums\n", length);
        g.neighbours[victim] &= ~lost;
        for (uint32_t node = 0; node < d->nodes; node++)
            g.neighbours[node] &= lost & bit(node) ? ~bit(victim) : g.all;
    }
    say_outcome(d, &g, running, at, at + length, kind == 1 ? 7 : 0); /* `stop` adds the shortest suspicion (L5) */
    return at + length;
}

void br_draw_graphs(struct br_draw *d)
{
    struct graph g = {0};
    draw_graph(d, &g);
    uint32_t start = below(d, 3);
    if (start == 0)
        say(d, "begin stopped\nat 100ms start all over %ums\n", between(d, 0, 5000));
    say_cuts(d, &g, start == 1 ? 10 : 0);
    uint32_t at = SETTLED + between(d, 15000, 25000);
    say(d, "never failed all until %ums\n", at);
    draw_write(d, &g, SETTLED, g.all);
    uint32_t publisher = node(d);
    say(d, "at %ums publish n%u t0 %u\n", SETTLED, publisher, between(d, 1, 2000));
    say(d, "at %ums expect messages 1 within %ums\n", SETTLED,
        HOP_TIME * longest_path(&g, g.all) + (g.has_far_lines ? FAR_LINKS_TIME : 0));
    say(d, "at %ums expect service all passing stays %ums\n", SETTLED, at - SETTLED);
    uint32_t back = draw_incident(d, g, at);
    say(d, "at %ums expect one view within 60s\n", back);
    say(d, "never failed all from %ums\n", back + 70000);
    say(d, "at %ums expect service all passing stays 15s\n", back + 70000);
    draw_write(d, &g, back + 70000, g.all);
    say(d, "for %ums\n", back + 90000);
}
