/*
 * Forms the uplink tree (tree.h), much as the spanning tree protocol of bridges does (IEEE 802.1D).
 *
 * Each member begins as a root. It takes as uplink any neighbour that has a better root, or a shorter way to the same
 * one. A member whose uplink falls silent becomes a root again. Whenever its root or its distance changes, it tells
 * all its neighbours.
 *
 * Timers: a beacon to the uplink in each interval, repeated while it is unanswered; the end of the tree.
 */
#include "base/array.h"
#include "base/check.h"
#include "detect/watch/parts.h"

/* The tree ends so many intervals after the last member has needed it. */
#define TREE_LINGER 15
/* A beacon of a tree that ends sooner begins none here. Otherwise members would keep bringing each other back. */
#define LEFT_MIN 5
/* We repeat an unanswered beacon after so many steps. */
#define RETRY_STEPS 3
/* At one step we send so many beacons to members that are no neighbours. That takes less than 256 kbit/s. */
#define SEARCHES_A_STEP 24
/* We assume this height until each member is vouched for, because a new tree needs time to find all paths. */
#define FIRST_HEIGHT 3
/* We refuse the stamps of a lost route that are up to a minute older than ours. A new process has others. */
#define STALE_STAMPS 600
#define STAMP_UNIT (100 * BRUIT_MILLISECOND)

/* The highest bit of a root's rank. The others count its neighbours. */
#define RANK_MAJORITY 0x8000u

uint32_t br_tree_uplink(const struct br_watch *w)
{
    return w->core->view.uplinks.slots[0];
}

bool br_tree_is_needed(const struct br_watch *w)
{
    return br_uplink_reaches_few(&w->core->view) || w->core->now < w->tree.needed_at + 2 * br_uplink_interval(w->core);
}

bool br_tree_accepts_connections(const struct br_watch *w)
{
    return w->tree.accepted_at != 0 && w->tree.accepted_at + w->window >= w->tree.began_at;
}

static bool has_peer(const struct br_watch *w, uint32_t slot)
{
    return slot < w->tree.capacity && slot != w->core->self && br_view_is_listed(&w->core->view, slot);
}

/* ---- when beacons are due ---- */

static void tick_within(struct br_watch *w, bruit_time delay)
{
    if (w->tree.tick_at > w->core->now + delay)
        br_watch_set_timer(w, &w->tree.tick_at, delay);
}

void br_tree_owe(struct br_watch *w, uint32_t slot)
{
    if (!has_peer(w, slot))
        return;
    w->tree.peers[slot].is_owed = true;
    tick_within(w, w->step);
}

static void owe_all(struct br_watch *w, bool only_neighbours)
{
    for (uint32_t slot = 1; slot < w->tree.capacity; slot++)
        if (w->tree.peers[slot].is_neighbour || !only_neighbours)
            br_tree_owe(w, slot);
}

static void send_owed_beacons(struct br_watch *w)
{
    struct br_tree *tree = &w->tree;
    unsigned searches = 0;
    for (uint32_t i = 0, first = tree->cursor; i < tree->capacity; i++) {
        uint32_t slot = (first + i) % tree->capacity;
        struct br_tree_peer *peer = &tree->peers[slot];
        if (peer->is_owed && !peer->is_neighbour && searches++ >= SEARCHES_A_STEP) {
            tick_within(w, w->step);
        } else if (peer->is_owed) {
            tree->cursor = peer->is_neighbour ? tree->cursor : slot + 1;
            peer->is_owed = false;
            if (has_peer(w, slot))
                br_beacon_send(w, slot, false);
        }
    }
}

/* ---- the route ---- */

/*
 * A hub makes the best root: it keeps the tree low, and has the lines for it. Neighbours count twice if we accept
 * connections, because they would dial us. A minority ranks lowest, or its declarations would flow down to the
 * majority when the partition ends.
 */
static uint16_t own_rank(const struct br_watch *w)
{
    uint32_t neighbours = 0;
    for (uint32_t slot = 1; slot < w->tree.capacity && neighbours < RANK_MAJORITY / 2 - 1; slot++)
        neighbours += w->tree.peers[slot].is_neighbour && br_watch_takes_part(w, slot);
    return (uint16_t)((br_watch_is_minority(w) ? 0 : RANK_MAJORITY) | neighbours << br_tree_accepts_connections(w));
}

/* We need a margin, or two members of a hub would take the root from each other with each join. */
static bool would_be_better_root(const struct br_watch *w)
{
    unsigned theirs = w->tree.route.rank & ~RANK_MAJORITY;
    return (own_rank(w) & ~RANK_MAJORITY) > theirs + theirs / 4 + 2;
}

static bool outranks(const struct br_route *a, const struct br_route *b)
{
    return a->rank != b->rank ? a->rank > b->rank : a->root > b->root;
}

uint32_t br_tree_own_stamp(const struct br_watch *w)
{
    return w->seq + (uint32_t)(w->core->now / STAMP_UNIT);
}

/* Until they are vouched for, the other members may be as deep as the old tree was high. */
static void become_root(struct br_watch *w)
{
    struct br_tree *tree = &w->tree;
    BR_ASSERT(tree->peers != NULL);
    tree->lost = tree->route;
    tree->route = (struct br_route){
        .root = br_watch_ring_place(w->core, w->core->self), .rank = own_rank(w), .height = tree->lost.height};
    for (uint32_t slot = 1; slot < tree->capacity; slot++)
        tree->peers[slot].depth = tree->lost.height;
    w->core->view.uplinks.slots[0] = 0;
    owe_all(w, true);
}

static void follow(struct br_watch *w, const struct br_beacon *beacon)
{
    struct br_tree *tree = &w->tree;
    BR_ASSERT(br_tree_uplink(w) != 0);
    struct br_route route = beacon->route;
    if (route.root == br_watch_ring_place(w->core, w->core->self) || route.hops++ == UINT8_MAX) { /* a loop */
        become_root(w);
        return;
    }
    if (route.root != tree->route.root && outranks(&tree->route, &route))
        tree->lost = tree->route;
    if (route.root != tree->route.root || route.hops != tree->route.hops)
        owe_all(w, true);
    if (route.stamp != tree->route.stamp)
        tree->stamped_at = w->core->now;
    tree->route = route;
    tree->uplink_flags = beacon->flags;
    tree->until = br_time_max(tree->until, w->core->now + beacon->left * br_uplink_interval(w->core) / 8);
}

/* Among equal ways we prefer a neighbour that accepts connections, because we dial our uplink. */
static bool is_better(const struct br_watch *w, const struct br_beacon *beacon)
{
    const struct br_tree *tree = &w->tree;
    const struct br_route *route = &beacon->route;
    if (route->root == tree->lost.root && tree->lost.stamp - route->stamp < STALE_STAMPS)
        return false;
    if (route->root != tree->route.root)
        return route->root != br_watch_ring_place(w->core, w->core->self) && outranks(route, &tree->route);
    return route->hops + 1 < tree->route.hops ||
           (route->hops + 1 == tree->route.hops && beacon->flags & ~tree->uplink_flags & BR_BEACON_ACCEPTS);
}

/* ---- the beginning and the end ---- */

static bool reserve_peers(struct br_watch *w)
{
    struct br_tree *tree = &w->tree;
    struct br_tree_peer *peers =
        br_array_reserve(&w->core->alloc, tree->peers, &tree->capacity, w->core->view.used, sizeof *peers);
    tree->peers = peers != NULL ? peers : tree->peers;
    return peers != NULL;
}

/*
 * One member that cannot take part may be the only path between two that can, and their roots would fail each other.
 */
bool br_tree_is_possible(const struct br_watch *w)
{
    return br_watch_is_on(w) && br_all_have_trait(w->core, BRUIT_TRAIT_UPLINK_TREE, 0);
}

static void open_tree(struct br_watch *w, bruit_time duration)
{
    struct br_tree *tree = &w->tree;
    struct br_uplinks *uplinks = &w->core->view.uplinks;
    if (tree->peers != NULL || !br_tree_is_possible(w) || !reserve_peers(w))
        return;
    BR_TRACE(&w->core->tracer, tree_begun, .name = br_core_name(w->core, w->core->self));
    /* All members begin together, and must not come to their hub in step. */
    tree->beat_at = w->core->now + 1 + br_rng_time_below(&w->rng, br_uplink_interval(w->core));
    *uplinks = (struct br_uplinks){.score = uplinks->score, .compare_at = tree->beat_at, .is_tree = true};
    tree->began_at = tree->answered_at = w->core->now;
    tree->until = w->core->now + duration;
    tree->route = (struct br_route){.height = FIRST_HEIGHT};
    /* If our own quorum check begins the tree, we know our neighbours, and their beacons go first. */
    for (uint32_t slot = 1; slot < tree->capacity && w->roll.sparse_at != 0; slot++)
        tree->peers[slot].is_neighbour = br_quorum_has_direct_answer(w, slot);
    become_root(w);
    owe_all(w, false);
    tick_within(w, 0); /* the others may be about to fail members that they have no path to */
    br_confirm_abandon(w);
    br_quorum_abandon(w);
}

void br_tree_begin(struct br_watch *w)
{
    open_tree(w, TREE_LINGER * br_uplink_interval(w->core));
}

void br_tree_fini(struct br_watch *w)
{
    br_alloc_free(&w->core->alloc, w->tree.peers, w->tree.capacity * sizeof *w->tree.peers);
    w->tree = (struct br_tree){.tick_at = BRUIT_NEVER, .accepted_at = w->tree.accepted_at};
}

static void close_tree(struct br_watch *w)
{
    br_tree_fini(w);
    w->core->view.uplinks.is_tree = false;
    if (!br_uplink_reaches_few(&w->core->view))
        br_uplink_end(w->core);
}

/* ---- inputs ---- */

/* The member may be a new process, or have new paths. So we look for it, unless it is no longer live. */
void br_tree_member_changed(struct br_watch *w, uint32_t slot)
{
    if (w->tree.peers == NULL)
        return;
    bool is_live = br_view_is_live(&w->core->view, slot);
    if (!reserve_peers(w) || (is_live && !br_has_trait(w->core, slot, BRUIT_TRAIT_UPLINK_TREE)))
        close_tree(w);
    else if (br_watch_takes_part(w, slot))
        br_tree_owe(w, slot);
    else if (slot == br_tree_uplink(w) && !is_live)
        become_root(w);
}

void br_tree_probed(struct br_watch *w, uint32_t slot, bool has_answered)
{
    uint32_t *slots = w->core->view.uplinks.slots;
    if (!has_peer(w, slot) || slot == slots[0])
        return;
    if (has_answered) {
        br_tree_owe(w, slot); /* it may have a better route by now */
        return;
    }
    w->tree.peers[slot].is_neighbour = false;
    slots[1] = slots[1] == slot ? 0 : slots[1];
}

void br_tree_dial_failed(struct br_watch *w, uint32_t slot)
{
    if (w->tree.peers == NULL || slot != br_tree_uplink(w)) {
        br_uplink_drop(&w->core->view, slot);
        return;
    }
    w->tree.has_failed_dial = true;
    /*
     * We keep an uplink that answers beacons, so only the spare can tell us of joins and failures. We dial it only if
     * there is news, because each connection makes it the better root, and each new root is dialled again.
     */
    if (w->tree.uplink_differs)
        (void)br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_COMPARE, .slot = w->core->view.uplinks.slots[1]});
}

/* Only an answer proves a path in both directions. So we ask the sender of any other beacon before we rely on it. */
bool br_tree_take_route(struct br_watch *w, uint32_t from, const struct br_beacon *beacon)
{
    struct br_tree *tree = &w->tree;
    uint32_t *slots = w->core->view.uplinks.slots;
    BR_ASSERT(from != 0);
    bool is_answer = beacon->flags & BR_BEACON_ANSWER;
    if (beacon->left >= 8 * LEFT_MIN)
        open_tree(w, beacon->left * br_uplink_interval(w->core) / 8);
    if (!has_peer(w, from))
        return false;
    tree->peers[from].is_neighbour |= is_answer;
    bool is_wanted = from != slots[0] && is_better(w, beacon);
    if (!is_answer && (is_wanted || !tree->peers[from].is_neighbour))
        br_tree_owe(w, from);
    if (is_answer && is_wanted) {
        slots[1] = slots[1] == from ? slots[0] : slots[1];
        slots[0] = from;
        br_tree_owe(w, from);
    }
    if (from == slots[0]) {
        tree->answered_at = is_answer ? w->core->now : tree->answered_at;
        follow(w, beacon);
    } else if (is_answer && (slots[1] == 0 || !br_view_is_live(&w->core->view, slots[1]))) {
        slots[1] = from; /* The root needs a spare too, or it would offer its writes to members out of its reach. */
    }
    return true;
}

/* ---- time ---- */

/* A route whose stamp stands still runs in a loop. */
static void review_uplink(struct br_watch *w)
{
    struct br_tree *tree = &w->tree;
    bruit_time now = w->core->now, interval = br_uplink_interval(w->core);
    bruit_time silence = now - tree->answered_at, overdue = interval + RETRY_STEPS * w->step;
    if (silence >= br_time_max(w->window, 2 * interval) || now - tree->stamped_at > br_tree_patience(w) ||
        would_be_better_root(w)) {
        become_root(w);
        return;
    }
    if (silence >= overdue)
        br_tree_owe(w, br_tree_uplink(w));
}

static void beat_tree(struct br_watch *w)
{
    struct br_tree *tree = &w->tree;
    tree->beat_at = w->core->now + br_uplink_interval(w->core);
    tree->uplink_differs = false;
    if (tree->route.lacks_majority) /* the way to the others may be a path that we do not know yet */
        owe_all(w, false);
    br_tree_owe(w, br_tree_uplink(w));
    if (br_tree_uplink(w) != 0 && br_tree_uplink(w) != tree->dialled) { /* it learns from this that it can be dialled */
        tree->dialled = br_tree_uplink(w);
        BR_TRACE(&w->core->tracer, uplink, .name = br_core_name(w->core, tree->dialled));
        (void)br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_COMPARE, .slot = tree->dialled});
    }
    if (br_tree_uplink(w) == 0 && br_tree_is_needed(w))
        tree->until = w->core->now + TREE_LINGER * br_uplink_interval(w->core);
}

/*
 * We were stalled for `gap` and could hear nobody, so that time does not count as silence. The time before it still
 * does, or a root that stalls every few seconds would never fail anybody.
 */
static void excuse_stall(struct br_watch *w, bruit_time gap)
{
    struct br_tree *tree = &w->tree;
    bruit_time now = w->core->now;
    tree->answered_at = br_time_min(tree->answered_at + gap, now);
    tree->stamped_at = br_time_min(tree->stamped_at + gap, now);
    /* After so long, our neighbours may have forgotten us, and would ignore our beacons. */
    for (uint32_t slot = 1; slot < tree->capacity && gap > w->core->config.gossip_to_the_dead; slot++)
        if (tree->peers[slot].is_neighbour)
            (void)br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_SYNC, .slot = slot});
    for (uint32_t slot = 1; slot < tree->capacity && br_tree_uplink(w) == 0; slot++)
        if (tree->peers[slot].vouched_at != 0)
            tree->peers[slot].vouched_at = br_time_min(tree->peers[slot].vouched_at + gap, now);
}

bruit_time br_tree_tick(struct br_watch *w)
{
    struct br_tree *tree = &w->tree;
    bruit_time now = w->core->now;
    if (tree->tick_at > now)
        return tree->tick_at;
    BR_ASSERT(tree->peers != NULL);
    if (now - tree->tick_at > RETRY_STEPS * w->step)
        excuse_stall(w, now - tree->tick_at);
    if (br_tree_uplink(w) != 0)
        review_uplink(w);
    bruit_time next = now + RETRY_STEPS * w->step;
    if (br_tree_uplink(w) == 0) {
        tree->route.rank = own_rank(w);
        next = br_time_min(next, br_tree_judge(w));
    }
    if (tree->beat_at <= now)
        beat_tree(w);
    tree->tick_at = br_time_min(next, tree->beat_at);
    if (tree->until <= now)
        close_tree(w);
    else
        send_owed_beacons(w);
    return tree->tick_at;
}
