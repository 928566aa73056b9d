/*
 * Failure detection at the root of the uplink tree (tree.h).
 *
 * A word needs up to one interval for each level on its way to the root, and a refutation as long. So both times grow
 * with the height of the tree. At a single hub they allow the same pause as link monitoring does (M39).
 */
#include "base/check.h"
#include "base/num.h"
#include "detect/watch/parts.h"
#include "member/pick.h"
#include "member/process.h"
#include "member/reach.h"

/* The root has at most so many connections open to overdue members, or a lost office would cost it hundreds. */
#define OVERDUE_DIALS_MAX 16

/* May the member's last word still be on its ordinary way to us? */
static bool is_current(const struct br_watch *w, const struct br_tree_peer *peer)
{
    return peer->vouched_at != 0 && w->core->now - peer->vouched_at < (peer->depth + 1u) * br_uplink_interval(w->core);
}

/* We tell our uplink at once of a member that has just come to us, because the root may be about to suspect it. */
void br_tree_vouch(struct br_watch *w, uint32_t slot, bruit_time age, uint8_t depth)
{
    bruit_time at = br_time_since(age, w->core->now);
    if (slot == 0 || slot >= w->tree.capacity || at <= w->tree.peers[slot].vouched_at)
        return;
    struct br_tree_peer *peer = &w->tree.peers[slot];
    if (!is_current(w, peer))
        br_tree_owe(w, br_tree_uplink(w));
    peer->vouched_at = at;
    peer->depth = depth;
}

bruit_time br_tree_suspicion_time(const struct br_watch *w)
{
    return br_time_max(w->tree.route.height, 1) * br_uplink_interval(w->core);
}

bruit_time br_tree_patience(const struct br_watch *w)
{
    return br_time_max(w->window, 2 * br_uplink_interval(w->core)) + 2 * w->step + 2 * br_tree_suspicion_time(w);
}

static bool is_judged(const struct br_watch *w, uint32_t slot)
{
    return br_view_is_listed(&w->core->view, slot) && br_is_other_live(w->core, slot);
}

/*
 * Counts the tree, and returns how much longer than usual we wait. Without a majority the fault may be our own. And
 * while a member restarts, nobody vouches for those behind it either.
 */
static bruit_time survey(struct br_watch *w)
{
    const struct br_core *core = w->core;
    struct br_route *route = &w->tree.route;
    uint32_t present = 1;
    bool has_restart = false;
    route->height = 1;
    for (uint32_t slot = 1; slot < w->tree.capacity; slot++) {
        if (!is_judged(w, slot))
            continue;
        const struct br_tree_peer *peer = &w->tree.peers[slot];
        present += is_current(w, peer);
        has_restart |= br_process_is_restarting(core, slot);
        route->height = peer->depth > route->height ? peer->depth : route->height;
    }
    route->lacks_majority = !br_is_majority(present, br_view_live_count(&core->view));
    bruit_time restart =
        br_num_suspicion_timeout(core->config.suspicion_mult, core->view.count, core->config.probe_interval);
    return (route->lacks_majority ? w->window : 0) + (has_restart ? restart : 0);
}

/* Beacons are datagrams, so we also dial: a firewall may let the member's connections pass, and nothing else. */
static void ask_overdue(struct br_watch *w, uint32_t slot)
{
    w->tree.peers[slot].is_owed |= w->tree.peers[slot].is_neighbour;
    if (!w->tree.route.lacks_majority && w->dials < OVERDUE_DIALS_MAX)
        (void)br_watch_dial(w, slot, BR_QUORUM_DIAL);
}

bruit_time br_tree_judge(struct br_watch *w)
{
    BR_ASSERT(br_tree_uplink(w) == 0);
    const struct br_view *view = &w->core->view;
    bruit_time now = w->core->now, next = BRUIT_NEVER, extra = survey(w);
    bruit_time suspicion = br_tree_suspicion_time(w), patience = br_tree_patience(w) + extra;
    for (uint32_t slot = 1; slot < w->tree.capacity; slot++) {
        if (!is_judged(w, slot))
            continue;
        bool is_suspect = view->state[slot] == BRUIT_SUSPECT;
        bruit_time heard = br_time_max(w->tree.peers[slot].vouched_at, w->tree.answered_at);
        /* A join or a refutation is a sign of life too. */
        bruit_time due = is_suspect ? br_time_max(heard + patience, view->since[slot] + suspicion)
                                    : br_time_max(heard, view->since[slot]) + patience - suspicion;
        if (!is_current(w, &w->tree.peers[slot]))
            ask_overdue(w, slot);
        if (due > now) {
            next = br_time_min(next, due);
            continue;
        }
        BR_TRACE(&w->core->tracer, examining, .node = br_core_name(w->core, slot),
                 .why = "no member of the uplink tree has heard from it");
        (void)br_watch_act(w, (struct br_watch_act){.kind = is_suspect ? BR_WATCH_DECLARE : BR_WATCH_SUSPECT,
                                                    .slot = slot,
                                                    .is_private = w->tree.route.lacks_majority});
    }
    return next;
}
