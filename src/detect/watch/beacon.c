/* The contents of beacons (tree.h). message.h has their bytes. */
#include "base/check.h"
#include "detect/watch/parts.h"

/* Members whose sums are equal have nothing to tell each other, and need no connection. */
static uint32_t sum_of_members(struct br_watch *w)
{
    const struct br_view *view = &w->core->view;
    struct br_tree *tree = &w->tree;
    if (tree->summed_view == view->checksum)
        return tree->sum;
    tree->summed_view = view->checksum;
    tree->sum = 0;
    for (uint32_t place = 0; place < view->count; place++)
        if (br_view_is_live(view, view->order[place]))
            tree->sum ^= (uint32_t)br_view_digest(view, view->order[place]);
    return tree->sum;
}

static uint8_t eighths_of(const struct br_watch *w, bruit_time duration)
{
    return (uint8_t)br_time_min(8 * duration / br_uplink_interval(w->core), UINT8_MAX);
}

static void queue_beacon(struct br_watch *w, uint32_t slot, bool is_answer, uint32_t first_vouched)
{
    br_watch_send(w, (struct br_send){.kind = BR_SEND_WATCH_NOTE,
                                      .slot = slot,
                                      .seq = first_vouched,
                                      .token = br_note_token(BR_NOTE_BEACON, is_answer ? BR_BEACON_ANSWER : 0)});
}

void br_beacon_send(struct br_watch *w, uint32_t slot, bool is_answer)
{
    BR_ASSERT(slot != w->core->self);
    queue_beacon(w, slot, is_answer, 1);
}

static void write_vouches(struct br_watch *w, const struct br_send *send, struct br_writer *writer, size_t room)
{
    const struct br_core *core = w->core;
    bruit_time patience = br_tree_patience(w);
    for (uint32_t slot = send->seq; slot < w->tree.capacity; slot++) {
        const struct br_tree_peer *peer = &w->tree.peers[slot];
        bruit_time age = core->now - peer->vouched_at;
        if (peer->vouched_at == 0 || age > patience || eighths_of(w, age) == UINT8_MAX ||
            !br_view_is_listed(&core->view, slot))
            continue;
        struct br_vouch vouch = {br_core_name(core, slot), eighths_of(w, age), peer->depth};
        if (br_writer_size(writer) + BR_VOUCH_OVERHEAD + vouch.name.size > room) {
            queue_beacon(w, send->slot, false, slot + (slot == send->seq)); /* a name that never fits is left out */
            return;
        }
        br_vouch_write(writer, &vouch);
    }
}

void br_beacon_write(struct br_watch *w, const struct br_send *send, struct br_note *note, struct br_writer *writer,
                     size_t room)
{
    struct br_tree *tree = &w->tree;
    bool is_upward = send->slot == br_tree_uplink(w) && !(note->flag & BR_BEACON_ANSWER);
    note->number = sum_of_members(w);
    note->beacon = (struct br_beacon){.route = tree->route,
                                      .flags = note->flag | (br_tree_accepts_connections(w) ? BR_BEACON_ACCEPTS : 0),
                                      .left = eighths_of(w, br_time_since(w->core->now, tree->until))};
    if (br_tree_uplink(w) == 0)
        note->beacon.route.stamp = br_tree_own_stamp(w);
    if (is_upward) {
        note->beacon.flags |= BR_BEACON_UPWARD | (br_tree_is_needed(w) ? BR_BEACON_NEEDS_TREE : 0) |
                              (tree->has_failed_dial ? BR_BEACON_DIAL_FAILED : 0);
        tree->has_failed_dial = false;
    }
    br_note_encode(writer, note);
    if (is_upward)
        write_vouches(w, send, writer, room);
}

static void take_from_below(struct br_watch *w, uint32_t from, const struct br_note *note)
{
    struct br_tree *tree = &w->tree;
    struct br_vouch vouch;
    struct br_reader r;
    br_tree_vouch(w, from, 0, note->beacon.route.hops);
    br_reader_init(&r, note->vouches);
    while (br_vouch_read(&r, &vouch))
        br_tree_vouch(w, br_view_find_text(&w->core->view, vouch.name), vouch.age * br_uplink_interval(w->core) / 8,
                      vouch.depth);
    if (note->beacon.flags & BR_BEACON_NEEDS_TREE)
        tree->needed_at = w->core->now;
    if (note->beacon.flags & BR_BEACON_DIAL_FAILED)
        tree->accepted_at = 0;
    if (note->number != sum_of_members(w))
        tree->differing = from;
}

/* A long list of vouches gets several answers, but costs one connection. */
static void take_sum_of_uplink(struct br_watch *w, uint32_t sum)
{
    bool has_compared = w->tree.uplink_differs;
    w->tree.uplink_differs = sum != sum_of_members(w);
    if (w->tree.uplink_differs && !has_compared)
        (void)br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_COMPARE, .slot = br_tree_uplink(w)});
}

void br_beacon_take(struct br_watch *w, uint32_t from, const struct br_note *note)
{
    BR_ASSERT(note->kind == BR_NOTE_BEACON);
    BR_ASSERT(from != w->core->self);
    bool is_answer = note->beacon.flags & BR_BEACON_ANSWER;
    /* The sender must hear that we list it as failed. Or it knows traits that we have missed, and without a tree we
     * would not answer, so that its root would fail us. */
    if (w->core->view.state[from] == BRUIT_DEAD || (w->tree.peers == NULL && !br_tree_is_possible(w)))
        br_watch_sync_soon(w, from);
    if (!br_view_is_live(&w->core->view, from) || !br_tree_take_route(w, from, &note->beacon))
        return;
    if (!is_answer)
        br_beacon_send(w, from, true);
    if (note->beacon.flags & BR_BEACON_UPWARD)
        take_from_below(w, from, note);
    else if (is_answer && br_tree_uplink(w) == 0) /* It lives, though it has not chosen us as its uplink yet. */
        br_tree_vouch(w, from, 0, w->tree.peers[from].depth);
    else if (is_answer && from == br_tree_uplink(w))
        take_sum_of_uplink(w, note->number);
}
