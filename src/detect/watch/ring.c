/*
 * Link monitoring: which members we monitor, and the entry points for all inputs and outputs. watch.h explains the
 * words.
 */
#include "base/check.h"
#include "base/num.h"
#include "codec/addr.h"
#include "detect/watch/quorum.h"
#include "member/process.h"

#include <string.h>

#define WINDOW_MIN (2 * BRUIT_SECOND)
#define WINDOW_FAST (300 * BRUIT_MILLISECOND)
/*
 * Our window lasts at least so many round trips. A connection gets a quarter of it, and on a slow network would
 * otherwise time out before it opens.
 */
#define WINDOW_ROUND_TRIPS 6
#define STEP_MAX (100 * BRUIT_MILLISECOND)
#define BEAT_INTERVAL (200 * BRUIT_MILLISECOND)
/*
 * We wait so long before we choose new successors, or a burst of joins would make us dial for each of them. The first
 * one gets its link at once. Otherwise we could not tell the end of a short job from a partition, and would refuse
 * writes.
 */
#define RELINK_DELAY (20 * BRUIT_MILLISECOND)
/* Our queue must hold one step of 256 confirmations, each with a ping and five asks. */
#define WATCH_SENDS_MAX 4096
#define WATCH_ACTS_MAX 1024
#define WATCH_QUEUES_KEPT 16
/* So many small datagrams fit into a socket's usual buffer. Further members hear of a restart by gossip alone. */
#define ANNOUNCEMENTS_MAX 256
/* For this long after a link was closed, a quorum check takes refused connections for crashes. When many members
 * crash, our check may have to wait for those of several others. */
#define CRASH_MEMORY (30 * BRUIT_SECOND)
/* A link that breaks younger than this is no sign of a firewall. A process that dies before it has read our hello
 * resets the link, while keepalive needs a second to break one. */
#define YOUNG_LINK (500 * BRUIT_MILLISECOND)
/*
 * We begin at most so many indirect probes for others. In a partition, they ask us about 128 members within a
 * quarter of the window.
 */
#define ASKS_PER_SECOND 512

/*
 * By default we take a sixth of the profile's shortest suspicion, which is 5 s in a WAN. If the program has
 * lengthened its suspicions, the window grows in proportion.
 */
static bruit_time window_of(const struct bruit_config *config)
{
    if (config->watch_window != 0)
        return config->watch_window;
    bruit_time usual = config->profile_suspicion;
    bruit_time window = config->watch == BRUIT_WATCH_FAST ? WINDOW_FAST : br_time_max(WINDOW_MIN, usual / 6);
    bruit_time own = br_time_mul(config->probe_interval, config->suspicion_mult);
    /* The last questions before a declaration take parts of the window, and would outlast a short suspicion. */
    if (config->watch == BRUIT_WATCH_CRASHES && own < window)
        return br_time_max(own, WINDOW_FAST / 3);
    return usual < 1000 || own <= usual ? window : br_time_mul(window / 1000, own / (usual / 1000));
}

void br_watch_init(struct br_watch *w, struct br_core *core, struct br_links *links)
{
    *w = (struct br_watch){.core = core,
                           .links = links,
                           .window_min = window_of(&core->config),
                           .deadline = BRUIT_NEVER,
                           .relink_at = BRUIT_NEVER,
                           .second_at = BRUIT_NEVER,
                           .beat_at = BRUIT_NEVER,
                           .recall_at = BRUIT_NEVER,
                           .tree = {.tick_at = BRUIT_NEVER},
                           .roll = {.step_at = BRUIT_NEVER, .fail_at = BRUIT_NEVER}};
    w->window = w->window_min;
    w->step = br_time_min(STEP_MAX, w->window / 6);
    br_rng_init(&w->rng, core->config.seed, "watch");
    w->seq = br_seq_watch_base((uint32_t)br_rng_u64(&w->rng));
    w->last_number = (uint32_t)br_rng_u64(&w->rng);
    br_token_bucket_init(&w->asks, ASKS_PER_SECOND, BR_CONFIRMS_MAX, core->now);
    br_ring_init(&w->acts, &core->alloc, sizeof(struct br_watch_act), WATCH_ACTS_MAX);
    br_ring_init(&w->sends, &core->alloc, sizeof(struct br_send), WATCH_SENDS_MAX);
    br_failures_init(w);
    br_restarts_init(w);
}

void br_watch_fini(struct br_watch *w)
{
    br_failures_fini(w);
    br_tree_fini(w);
    br_quorum_stop(w);
    br_alloc_free(&w->core->alloc, w->exams, w->exam_capacity * sizeof *w->exams);
    br_ring_fini(&w->restarts);
    br_ring_fini(&w->acts);
    br_ring_fini(&w->sends);
}

/*
 * Sends the announcement of our restart to each member directly. This process ends after one round of gossip, all
 * of which a partition may swallow. And among Serf agents, our next process may be faster than the gossip, and its
 * new run ID would then be taken for a crash.
 */
static void announce_to_all(struct br_watch *w)
{
    const struct br_view *view = &w->core->view;
    for (uint32_t place = 0; place < view->count && place < ANNOUNCEMENTS_MAX; place++) {
        uint32_t slot = view->order[place];
        if (slot != w->core->self && br_view_is_live(view, slot))
            br_watch_send(w, (struct br_send){.kind = BR_SEND_OWN_ALIVE, .slot = slot});
    }
}

void br_watch_stop(struct br_watch *w, bool restarts)
{
    BR_ASSERT(!br_watch_is_on(w));
    if (restarts)
        announce_to_all(w);
    br_confirm_abandon(w);
    br_quorum_stop(w);
    br_links_end_all(w->links, BR_LINK_WATCH, restarts);
    w->successors[0] = w->successors[1] = 0;
    w->deadline = BRUIT_NEVER;
}

/* A window grows no longer than the shortest suspicion, because the probes decide by then. */
static bruit_time grow_window(const struct br_watch *w, bruit_time window, bruit_time wanted)
{
    const struct bruit_config *config = &w->core->config;
    if (wanted <= window)
        return window;
    bruit_time most = br_num_suspicion_timeout(config->suspicion_mult, w->core->view.count, config->probe_interval);
    return br_time_max(window, br_time_min(wanted, most));
}

bruit_time br_watch_window_for(const struct br_watch *w, unsigned doublings)
{
    BR_ASSERT(doublings <= BR_PATIENCE_MAX);
    return grow_window(w, w->window, br_time_mul(w->window, 1u << doublings));
}

/* The second longest round trip counts, because one late ack shows a pause of its sender, and no slow link. */
bruit_time br_watch_round_trip(const struct br_watch *w)
{
    bruit_time longest = 0, second = 0;
    for (unsigned i = 0; i < BR_ROUND_TRIPS_KEPT; i++) {
        second = br_time_max(second, br_time_min(longest, w->round_trips[i]));
        longest = br_time_max(longest, w->round_trips[i]);
    }
    return second;
}

bruit_time br_watch_answer_time(const struct br_watch *w)
{
    return br_time_max(w->step, br_time_min(br_watch_round_trip(w) / 2 * 3, w->window / 2));
}

void br_watch_probe_answered(struct br_watch *w, bruit_time round_trip)
{
    memmove(w->round_trips + 1, w->round_trips, sizeof w->round_trips - sizeof w->round_trips[0]);
    w->round_trips[0] = round_trip;
    w->window = grow_window(w, w->window_min, br_time_mul(br_watch_round_trip(w), WINDOW_ROUND_TRIPS));
}

bool br_watch_takes_part(const struct br_watch *w, uint32_t slot)
{
    const struct br_view *view = &w->core->view;
    return br_view_is_known(view, slot) && slot != w->core->self && br_view_is_live(view, slot) &&
           br_has_trait(w->core, slot, BRUIT_TRAIT_WATCHING);
}

/* ---- the ring ---- */

uint64_t br_watch_ring_place(const struct br_core *core, uint32_t slot)
{
    return br_roster_name_id(core->roster, br_roster_name_of(core->roster, core->view.record[slot]));
}

/* The subtractions wrap around, and so give the distance ahead of us on the ring. */
bool br_watch_is_nearer(const struct br_core *core, uint32_t slot, uint32_t other)
{
    uint64_t self = br_watch_ring_place(core, core->self);
    return other == 0 || br_watch_ring_place(core, slot) - self < br_watch_ring_place(core, other) - self;
}

static void link_with(struct br_watch *w, uint32_t slot)
{
    if (br_watch_takes_part(w, slot) && br_links_want(w->links, slot, BR_LINK_WATCH, 0) != 0)
        br_watch_set_timer(w, &w->relink_at, w->window);
}

static void relink(struct br_watch *w)
{
    const struct br_view *view = &w->core->view;
    uint32_t next[2] = {0, 0};
    for (uint32_t slot = 1; slot < view->used; slot++) {
        if (!br_watch_takes_part(w, slot) || !br_watch_is_nearer(w->core, slot, next[1]))
            continue;
        next[1] = slot;
        if (br_watch_is_nearer(w->core, slot, next[0])) {
            next[1] = next[0];
            next[0] = slot;
        }
    }
    w->relink_at = BRUIT_NEVER;
    for (unsigned i = 0; i < 2; i++)
        if (w->successors[i] != next[0] && w->successors[i] != next[1])
            (void)br_links_release(w->links, w->successors[i], BR_LINK_WATCH, 0);
    w->successors[0] = next[0];
    w->successors[1] = next[1];
    link_with(w, next[0]);
    if (next[1] != 0 && w->second_at == BRUIT_NEVER)
        br_watch_set_timer(w, &w->second_at, BR_LINK_STAGGER); /* see link/stagger.c */
    if (w->core->config.watch == BRUIT_WATCH_FAST && next[0] != 0 && w->beat_at == BRUIT_NEVER)
        br_watch_set_timer(w, &w->beat_at, br_rng_time_below(&w->rng, BEAT_INTERVAL));
    br_failures_retarget(w);
}

static bool is_listed_as_crashed(const struct br_watch *w, uint32_t slot)
{
    const struct br_view *view = &w->core->view;
    return view->state[slot] == BRUIT_DEAD && br_cause_kind(view->cause[slot]) == BRUIT_CAUSE_CRASHED;
}

void br_watch_member_changed(struct br_watch *w, uint32_t slot)
{
    if (!br_watch_is_on(w) || slot == w->core->self)
        return;
    br_confirm_member_changed(w, slot);
    br_quorum_forget(w, slot);
    br_restarts_member_changed(w, slot);
    br_tree_member_changed(w, slot);
    if (is_listed_as_crashed(w, slot))
        w->core->view.has_answered[slot] = false;
    if (br_view_is_live(&w->core->view, slot) || is_listed_as_crashed(w, slot))
        br_watch_review_cut(w);
    bool is_successor = slot == w->successors[0] || slot == w->successors[1];
    if (is_successor && !br_watch_takes_part(w, slot))
        br_watch_set_timer(w, &w->relink_at, 0); /* its failure must reach our next successor */
    else if (!is_successor && w->relink_at == BRUIT_NEVER && br_watch_takes_part(w, slot) &&
             (!br_watch_takes_part(w, w->successors[1]) || br_watch_is_nearer(w->core, slot, w->successors[1])))
        br_watch_set_timer(w, &w->relink_at, w->successors[0] == 0 ? 0 : RELINK_DELAY);
}

static void beat(struct br_watch *w)
{
    bool is_late = br_time_since(w->beat_at, w->core->now) > BEAT_INTERVAL / 2;
    if (!is_late)
        br_watch_hint(w, w->beaten, 0, "it has not answered a ping");
    w->beaten = br_watch_takes_part(w, w->successors[0]) ? w->successors[0] : 0;
    w->beat_at = BRUIT_NEVER;
    if (w->successors[0] != 0)
        br_watch_set_timer(w, &w->beat_at, BEAT_INTERVAL);
    if (w->beaten != 0)
        br_watch_ping(w, w->beaten);
}

/* ---- members that may come back ---- */

/*
 * We ping members that have just failed, because SWIM probes no failed member, and link monitoring fails one long
 * before a suspicion would. Otherwise the sides of a short partition would wait for a reconnect, and so would a
 * crashed member that returns without seeds.
 */
#define RECALL_DRAWS 3
#define RECALL_INTERVAL BRUIT_SECOND
/* The first sync makes the members of each side refute their failures, and a later one carries the refutations. */
#define RETURNER_SYNCS 3

static bool is_missed(const struct br_watch *w, uint32_t slot)
{
    const struct br_view *view = &w->core->view;
    if (view->state[slot] != BRUIT_DEAD)
        return br_watch_is_absent(w, slot);
    return br_cause_is_examined(view->cause[slot]) &&
           br_time_since(view->since[slot], w->core->now) <= w->core->config.gossip_to_the_dead;
}

void br_watch_recall(struct br_watch *w)
{
    w->recall_until = br_time_add(w->core->now, w->core->config.gossip_to_the_dead);
    if (w->recall_at == BRUIT_NEVER)
        br_watch_set_timer(w, &w->recall_at, br_rng_time_below(&w->rng, RECALL_INTERVAL));
}

void br_watch_sync_soon(struct br_watch *w, uint32_t slot)
{
    if (w->core->now >= w->sync_after && br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_SYNC, .slot = slot}))
        w->sync_after = br_time_add(w->core->now, RECALL_INTERVAL);
}

void br_watch_note_return(struct br_watch *w, uint32_t slot)
{
    if (!br_watch_is_on(w))
        return;
    w->returner = slot;
    w->returner_syncs = RETURNER_SYNCS;
    br_watch_recall(w);
}

/* We may be the only member of our side that reaches the returner. The members behind it then need our syncs. */
static void sync_with_returner(struct br_watch *w)
{
    if (w->returner_syncs == 0)
        return;
    w->returner_syncs--;
    if (w->core->view.state_count[BRUIT_DEAD] > 0)
        br_watch_sync_soon(w, w->returner);
}

static void ping_the_missed(struct br_watch *w)
{
    const struct br_view *view = &w->core->view;
    sync_with_returner(w);
    for (unsigned i = 0; i < RECALL_DRAWS; i++) {
        /* In a minority we ping the absent in turn. We fail them within seconds, and a random choice might miss
         * one that is back. */
        uint32_t place = br_quorum_is_cut_off(w) ? w->recall_turn++ : br_rng_below(&w->rng, view->count);
        uint32_t slot = view->order[place % view->count];
        if (is_missed(w, slot))
            br_watch_ping(w, slot);
    }
    w->recall_at = BRUIT_NEVER;
    if (w->core->now < w->recall_until || br_quorum_is_cut_off(w))
        br_watch_set_timer(w, &w->recall_at, RECALL_INTERVAL);
}

/* This holds only for one window. Otherwise a member that was wrongly declared crashed could never refute where
 * our pings to it are lost. */
bool br_watch_has_just_crashed(const struct br_watch *w, uint32_t slot)
{
    const struct br_view *view = &w->core->view;
    return is_listed_as_crashed(w, slot) && !view->has_answered[slot] &&
           br_time_since(view->since[slot], w->core->now) < w->window;
}

bool br_watch_doubts_alive(struct br_watch *w, uint32_t slot, uint32_t relay)
{
    if (!br_watch_is_on(w) || !br_watch_has_just_crashed(w, slot))
        return false;
    uint32_t seq = br_watch_seq(w, slot, true);
    br_watch_ping_as(w, slot, seq);
    if (relay != 0 && relay != slot && relay != w->core->self)
        br_watch_ping_through(w, slot, relay, seq);
    return true;
}

/* ---- inputs ---- */

/* For a member that is already absent, only a closed link counts: we know that it is silent, but even a minority
 * may declare a crash. */
static void examine(struct br_watch *w, uint32_t slot, bruit_time since, uint32_t evidence, const char *why)
{
    if (evidence == 0 && !br_core_watches_silence(w->core))
        return;
    if (br_watch_is_on(w) && br_watch_takes_part(w, slot) && (evidence != 0 || !br_watch_is_absent(w, slot)))
        (void)br_confirm_begin(w, slot, since, evidence, why); /* without room, SWIM decides */
}

void br_watch_hint(struct br_watch *w, uint32_t slot, uint32_t evidence, const char *why)
{
    examine(w, slot, w->core->now, evidence, why);
}

void br_watch_link_closed(struct br_watch *w, uint32_t slot)
{
    bruit_time memory = br_time_max(CRASH_MEMORY, br_time_mul(w->window, 2)); /* a quorum check takes a window */
    w->crash_until = br_time_add(w->core->now, memory);
    br_watch_hint(w, slot, BRUIT_EVIDENCE_CLOSED, "its link was closed");
}

void br_watch_link_broken(struct br_watch *w, uint32_t slot, bruit_time age)
{
    if (age >= YOUNG_LINK)
        w->crash_until = 0;
    br_watch_hint(w, slot, 0, "its link has failed");
}

/*
 * A member may pause for the time in which a link breaks, plus the window. If a hint comes after less `silence`
 * than that time, the window starts later by the difference. We add a step, because the last ping before the
 * decision is that old.
 */
static void examine_after(struct br_watch *w, uint32_t slot, bruit_time silence, const char *why)
{
    bool may_pause = w->core->config.watch != BRUIT_WATCH_FAST && !br_process_is_restarting(w->core, slot);
    bruit_time lead = may_pause ? br_time_since(silence, BR_LINK_NOTICE + w->step) : 0;
    examine(w, slot, br_time_add(w->core->now, lead), 0, why);
}

void br_watch_probe_failed(struct br_watch *w, uint32_t slot)
{
    examine_after(w, slot, w->core->config.probe_interval, "it has failed a probe");
}

/* In a large cluster, each member of a side that returns would ping everybody. */
void br_watch_check_paths(struct br_watch *w)
{
    if (!br_is_large_cluster(w->core) && br_tree_is_possible(w))
        br_quorum_begin(w, true);
}

void br_watch_name_claimed(struct br_watch *w, uint32_t slot)
{
    examine_after(w, slot, 0, "another address claims its name");
}

uint32_t br_watch_ack(struct br_watch *w, uint32_t seq)
{
    uint32_t slot = br_watch_slot_of(w, seq);
    bool is_fresh = (seq - w->seq) & BR_SEQ_WATCH_FRESH, is_relayed = (seq - w->seq) & BR_SEQ_WATCH_RELAYED;
    if (!br_core_keeps_lives(w->core) || !br_view_is_listed(&w->core->view, slot))
        return 0;
    if (!br_watch_is_on(w))
        return slot;
    if (slot == w->beaten)
        w->beaten = 0;
    bool is_first = br_confirm_acked(w, slot, is_relayed ? seq - BR_SEQ_WATCH_RELAYED : seq, is_relayed);
    if (is_relayed && (is_first || br_quorum_is_silent(w, slot)))
        br_uplink_note_bridged(&w->core->view, slot);
    if (is_fresh && is_listed_as_crashed(w, slot))
        w->core->view.has_answered[slot] = true;
    br_quorum_ack(w, slot, is_relayed);
    if (is_missed(w, slot))
        br_watch_sync_soon(w, slot);
    return slot;
}

void br_watch_dial_ended(struct br_watch *w, uint32_t slot, uint32_t number, int error, bool was_open)
{
    BR_ASSERT(w->dials > 0);
    w->dials--;
    if (error == 0 && br_tree_uplink(w) == 0)
        br_tree_vouch(w, slot, 0, 1);
    if (number == BR_QUORUM_DIAL)
        br_quorum_dial_ended(w, slot, error, was_open);
    else
        br_confirm_dial_ended(w, slot, number, error, was_open);
}

/* We answer to the sender's known address, and probe only known members. So a forged note cannot make us send to
 * another host. */
bool br_watch_note(struct br_watch *w, const struct br_note *note)
{
    const struct br_view *view = &w->core->view;
    uint32_t from = br_view_find_text(view, note->from);
    uint32_t subject = note->subject.size == 0 ? 0 : br_view_find_text(view, note->subject);
    if (!br_watch_is_on(w))
        return false;
    if (note->kind == BR_NOTE_BEACON && from != 0 && from != w->core->self) {
        br_beacon_take(w, from, note);
        return false;
    }
    if (!br_watch_takes_part(w, from)) {
        br_core_drop(w->core, BRUIT_DROP_WATCH_STRANGER);
        return false;
    }
    if (note->kind == BR_NOTE_ASK && subject != 0)
        br_confirm_ask(w, from, subject, note);
    if (note->kind == BR_NOTE_REPORT && subject != 0)
        br_confirm_report(w, from, subject, note);
    if (note->kind == BR_NOTE_CALL)
        br_quorum_heard(w, from, note->flag == 1, note->number & BR_CALL_SHARES);
    if (note->kind == BR_NOTE_COUNT)
        br_quorum_counted(w, note);
    if (note->kind == BR_NOTE_RECEIPT)
        br_failures_received(w, from, note->number);
    if (note->kind != BR_NOTE_VERDICTS)
        return false;
    br_watch_send(w, (struct br_send){.kind = BR_SEND_WATCH_NOTE,
                                      .slot = from,
                                      .seq = note->number,
                                      .token = br_note_token(BR_NOTE_RECEIPT, 0)});
    return true;
}

void br_watch_tick(struct br_watch *w)
{
    bruit_time now = w->core->now;
    if (w->deadline > now)
        return;
    w->deadline = BRUIT_NEVER;
    if (!br_watch_is_on(w))
        return;
    if (w->relink_at <= now)
        relink(w);
    if (w->second_at <= now) {
        w->second_at = BRUIT_NEVER;
        link_with(w, w->successors[1]);
    }
    if (w->beat_at <= now)
        beat(w);
    if (w->recall_at <= now)
        ping_the_missed(w);
    bruit_time next = br_quorum_tick(w);
    next = br_time_min(next, br_tree_tick(w));
    next = br_time_min(next, br_confirm_tick(w));
    next = br_time_min(next, br_restarts_tick(w));
    next = br_time_min(next, br_time_min(br_failures_tick(w), w->second_at));
    next = br_time_min(next, br_time_min(w->relink_at, br_time_min(w->beat_at, w->recall_at)));
    w->deadline = br_time_min(w->deadline, next);
}

/* ---- outputs ---- */

bool br_watch_act(struct br_watch *w, struct br_watch_act act)
{
    struct br_watch_act *place = br_ring_push(&w->acts);
    if (place != NULL)
        *place = act;
    return place != NULL;
}

/*
 * After a link was closed we wait longer for a connection, because only its refusal tells a crash from silence. A
 * distant member refuses late, and our round trips do not show a few distant members.
 */
bool br_watch_dial(struct br_watch *w, uint32_t slot, uint32_t number)
{
    BR_ASSERT(slot != 0);
    BR_ASSERT(slot != w->core->self);
    bruit_time patience = br_time_max(br_watch_dial_time(w), br_watch_has_seen_crash(w) ? w->window / 2 : 0);
    struct br_watch_act act = {
        .kind = BR_WATCH_DIAL, .slot = slot, .number = number, .until = br_time_add(w->core->now, patience)};
    if (w->dials == BR_WATCH_DIALS_MAX || !br_watch_act(w, act))
        return false;
    w->dials++;
    return true;
}

bool br_watch_next_act(struct br_watch *w, struct br_watch_act *out)
{
    const struct br_watch_act *first = br_ring_front(&w->acts);
    if (first == NULL)
        return false;
    *out = *first;
    br_ring_pop(&w->acts);
    br_ring_trim(&w->acts, WATCH_QUEUES_KEPT);
    return true;
}

void br_watch_send(struct br_watch *w, struct br_send send)
{
    struct br_send *place = br_ring_push(&w->sends);
    if (place == NULL)
        br_core_drop(w->core, BRUIT_DROP_WATCH_FULL);
    else
        *place = send;
}

void br_watch_ping_through(struct br_watch *w, uint32_t slot, uint32_t relay, uint32_t seq)
{
    BR_ASSERT(br_watch_slot_of(w, seq) == slot);
    br_watch_send(
        w, (struct br_send){.kind = BR_SEND_INDIRECT, .slot = relay, .about = slot, .seq = seq + BR_SEQ_WATCH_RELAYED});
}

void br_watch_ping(struct br_watch *w, uint32_t slot)
{
    br_watch_ping_as(w, slot, br_watch_seq(w, slot, false));
}

void br_watch_ping_as(struct br_watch *w, uint32_t slot, uint32_t seq)
{
    BR_ASSERT(slot != 0);
    BR_ASSERT(slot != w->core->self);
    br_watch_send(w, (struct br_send){.kind = BR_SEND_WATCH_PING, .slot = slot, .seq = seq});
}

bool br_watch_next_send(struct br_watch *w, struct br_send *out)
{
    const struct br_view *view = &w->core->view;
    bool has_one = br_failures_next_send(w, out);
    for (const struct br_send *first; !has_one && (first = br_ring_front(&w->sends)) != NULL;) {
        *out = *first;
        has_one = br_view_is_listed(view, out->slot) && (out->about == 0 || br_view_is_listed(view, out->about));
        br_ring_pop(&w->sends);
        br_ring_trim(&w->sends, WATCH_QUEUES_KEPT);
    }
    if (has_one)
        out->to = br_core_addr(w->core, out->slot);
    return has_one;
}

void br_watch_write(struct br_watch *w, const struct br_send *send, struct br_writer *writer, size_t room)
{
    const struct br_core *core = w->core;
    BR_ASSERT(send->kind == BR_SEND_WATCH_NOTE);
    struct br_note note = {.kind = (uint8_t)send->token,
                           .flag = (uint8_t)(send->token >> 8),
                           .number = send->seq,
                           .silence_ms = send->silence_ms,
                           .from = br_core_name(core, core->self)};
    if (send->about != 0) {
        note.subject = br_core_name(core, send->about);
        note.addr = br_core_addr(core, send->about);
    }
    if (note.kind == BR_NOTE_VERDICTS)
        br_failures_write(w, send->seq, writer, room);
    else if (note.kind == BR_NOTE_COUNT)
        br_quorum_count_write(w, &note, writer, room);
    else if (note.kind == BR_NOTE_BEACON)
        br_beacon_write(w, send, &note, writer, room);
    else
        br_note_encode(writer, &note);
}
