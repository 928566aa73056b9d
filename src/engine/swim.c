/*
 * SWIM as the detector of an engine (detect/detector.h): routes pings, acks and claims to detect/swim/ and claim.c,
 * and turns their timeouts into claims.
 */
#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "codec/heartbeat.h"
#include "engine/engine.h"
#include "member/pick.h"

/* Before a verdict, so many other members are asked for the refutation. */
#define OTHERS_ASKED_MAX 6
/* All running suspicions share this number, so that a mass failure causes no flood. */
#define OTHERS_ASKED_IN_ALL 48
/* With each comparison, we tell an uplink of so many suspects. It hears that from all its sites. */
#define SUSPECTS_TOLD_MAX 2
/* Type byte, keys, numbers and two names, rounded up. */
#define GOODBYE_SIZE_MAX (2 * BRUIT_NAME_MAX + 96)

/* ---- messages ---- */

static int malformed(struct bruit_engine *engine)
{
    br_core_drop(&engine->core, BRUIT_DROP_MALFORMED);
    return 0;
}

static bool cares_for_peers(const struct bruit_engine *engine)
{
    return engine->core.capabilities != 0 || br_core_keeps_lives(&engine->core);
}

/* Takes over what a ping or ack says of its sender, if the packet came from the address of the member itself. */
static void learn_from_sender(struct bruit_engine *engine, uint32_t slot, uint8_t capabilities, struct br_life life)
{
    if (slot == 0 || slot == engine->core.self)
        return;
    struct bruit_addr home = br_core_addr(&engine->core, slot);
    if (!br_addr_equal(&home, engine->packet_from))
        return;
    if (engine->core.capabilities != 0)
        br_claim_own_capabilities(engine, slot, capabilities);
    br_life_heard(engine, slot, BR_HEARD_MEMBER, life);
}

/*
 * Acks go to the advertised port, so a member behind a NAT that changes ports gets none and cannot learn why. A nack to
 * the port that the NAT has chosen does arrive. A member that our datagrams reach has a forwarded port, and needs none.
 */
static void tell_of_changed_port(struct bruit_engine *engine, const struct br_ping *ping)
{
    const struct br_core *core = &engine->core;
    uint8_t space[16];
    struct br_writer w;
    if (engine->packet_from->port == ping->source_port || ping->capabilities == 0)
        return;
    uint32_t slot = br_view_find_text(&core->view, ping->source_node);
    if (slot != 0 && core->view.state[slot] == BRUIT_ALIVE) {
        struct bruit_addr home = br_core_addr(core, slot);
        if (!br_path_is_silent(&engine->path, &home))
            return;
    }
    BR_TRACE(&core->tracer, port_changed, .node = ping->source_node, .from = *engine->packet_from);
    br_writer_init(&w, space, sizeof space);
    br_nack_encode(&w, &(struct br_nack){BR_SEQ_PORT_CHANGED});
    br_engine_send_raw(engine, engine->packet_from, br_heartbeat_id(ping->source_node), br_bytes(NULL, 0),
                       br_writer_bytes(&w));
}

static int take_ping(struct bruit_engine *engine, struct bruit_bytes body)
{
    struct br_ping ping;
    if (br_ping_decode(&ping, body) != 0)
        return malformed(engine);
    if (br_answer_ping(&engine->answer, &ping, engine->packet_from) == BRUIT_DROP_NONE) /* else it has counted a drop */
        tell_of_changed_port(engine, &ping);
    engine->is_address_lost = false; /* pings go to the address that we advertise */
    br_name_note_ping(engine, ping.node);
    br_attempts_note_caller(engine, &ping);
    if (!cares_for_peers(engine))
        return 0;
    uint32_t slot = br_view_find_text(&engine->core.view, ping.source_node);
    learn_from_sender(engine, slot, ping.capabilities, (struct br_life){ping.life, ping.more});
    return 0;
}

static int take_indirect_ping(struct bruit_engine *engine, struct bruit_bytes body)
{
    struct br_indirect_ping request;
    if (br_indirect_ping_decode(&request, body) != 0)
        return malformed(engine);
    engine->answer.round_trip = br_watch_is_on(&engine->watch) ? br_watch_round_trip(&engine->watch) : 0;
    (void)br_answer_indirect(&engine->answer, &request, engine->packet_from, engine->core.now); /* likewise */
    return 0;
}

static void tell_non_peer(struct bruit_engine *engine, uint32_t slot, const struct br_ack *ack)
{
    for (size_t i = 0; i < engine->host_count; i++) {
        const struct bruit_host *host = &engine->hosts[i];
        if (host->hooks.on_non_peer != NULL && (ack->capabilities & host->module->capability) == 0)
            host->hooks.on_non_peer(host->state, slot);
    }
}

static void tell_ack(struct bruit_engine *engine, uint32_t slot, bruit_time rtt, const struct br_ack *ack)
{
    for (size_t i = 0; i < engine->host_count; i++) {
        const struct bruit_host *host = &engine->hosts[i];
        if (host->module->on_ack != NULL)
            host->module->on_ack(host->state, slot, rtt, ack->payload);
    }
    tell_non_peer(engine, slot, ack);
}

static bool take_census_ack(struct bruit_engine *engine, const struct br_ack *ack)
{
    uint32_t slot = br_census_target(engine, ack->seq);
    if (slot == 0)
        return false;
    learn_from_sender(engine, slot, ack->capabilities, (struct br_life){ack->life, ack->more});
    br_census_answered(engine, slot);
    br_life_reached(engine, slot);
    return true;
}

/* The packet at hand has an ack of `target`. Finding its sender takes a pass over the view, which a mesh is spared. */
static void note_relay(struct bruit_engine *engine, uint32_t target)
{
    uint32_t sender = br_uplink_is_needed(&engine->core.view) ? br_engine_member_at(engine, engine->packet_from) : 0;
    if (sender != target)
        br_uplink_note_relay(&engine->core, sender);
}

/* A suspect that answers has not heard of the suspicion, whose gossip may have been lost in a short cut. */
static bool take_watch_ack(struct bruit_engine *engine, const struct br_ack *ack)
{
    const struct br_core *core = &engine->core;
    uint32_t slot = br_watch_ack(&engine->watch, ack->seq);
    if (slot == 0)
        return false;
    struct bruit_addr addr = br_core_addr(core, slot);
    if (core->view.state[slot] == BRUIT_SUSPECT)
        br_hearsay_ask_to_refute(engine, br_core_name(core, slot), &addr, core->view.incarnation[slot]);
    /* We may have ignored its refutation (br_watch_doubts_alive()). The member, or the relay, repeats it. */
    if (core->view.state[slot] == BRUIT_DEAD && br_cause_kind(core->view.cause[slot]) == BRUIT_CAUSE_CRASHED &&
        core->view.has_answered[slot])
        br_hearsay_ask_to_refute(engine, br_core_name(core, slot), engine->packet_from, core->view.incarnation[slot]);
    if (br_view_is_live(&core->view, slot) && br_addr_equal(&addr, engine->packet_from)) {
        learn_from_sender(engine, slot, ack->capabilities, (struct br_life){ack->life, ack->more});
        br_life_answered(engine, slot, ack->life);
        tell_non_peer(engine, slot, ack);
    } else if (br_view_is_live(&core->view, slot)) {
        br_life_reached(engine, slot);
        note_relay(engine, slot);
    }
    return true;
}

/* The end of a partition can give us an uplink too. Only a later probe shows that paths are really missing. */
static void note_bridged_probe(struct bruit_engine *engine, uint32_t slot)
{
    br_uplink_note_bridged(&engine->core.view, slot);
    if (engine->core.view.uplinks.turn <= BR_UPLINKS || !br_uplink_reaches_few(&engine->core.view))
        return;
    br_tree_begin(&engine->watch);
    br_engine_watch_settle(engine);
}

/*
 * Modules get no round trip above probe_timeout, but those are the ones that the window needs. An ack from another
 * address has come through a relay.
 */
static void learn_path_from_ack(struct bruit_engine *engine, uint32_t slot, bruit_time rtt)
{
    struct bruit_addr addr = br_core_addr(&engine->core, slot);
    bool is_own = br_addr_equal(&addr, engine->packet_from);
    if (is_own || rtt != 0)
        br_uplink_note_direct(&engine->core, false);
    else
        note_bridged_probe(engine, slot);
    if (!is_own)
        return;
    br_tree_probed(&engine->watch, slot, true);
    br_path_acked(&engine->path, slot);
    if (!engine->probe.stalled)
        br_watch_probe_answered(&engine->watch, br_time_since(engine->probe.sent, engine->core.now));
}

/* Returns false if the owner of the number (member/ping.h) knows of no such ping. */
static bool take_ack_by_range(struct bruit_engine *engine, const struct br_ack *ack)
{
    return ack->seq >= BR_SEQ_PATH_FIRST     ? br_path_ack(&engine->path, ack->seq, engine->packet_from)
           : ack->seq >= BR_SEQ_METER_FIRST  ? br_meter_take_ack(engine, ack->seq)
           : ack->seq >= BR_SEQ_CENSUS_FIRST ? take_census_ack(engine, ack)
                                             : take_watch_ack(engine, ack);
}

static int take_ack(struct bruit_engine *engine, struct bruit_bytes body)
{
    struct br_ack ack;
    uint32_t slot;
    bruit_time rtt;
    if (br_ack_decode(&ack, body) != 0)
        return malformed(engine);
    /* The first ack ends the probe. Later ones count too, or we would never find a spare uplink. */
    if (ack.seq == engine->probe.seq)
        note_relay(engine, engine->probe.slot);
    if (!br_probe_ack(&engine->probe, ack.seq, engine->core.now, &slot, &rtt)) {
        if (!br_answer_ack(&engine->answer, ack.seq, engine->core.now) && !take_ack_by_range(engine, &ack))
            br_core_drop(&engine->core, BRUIT_DROP_UNKNOWN_ACK);
        br_engine_watch_settle(engine);
        return 0;
    }
    learn_path_from_ack(engine, slot, rtt);
    if (engine->meter.on_probed != NULL && !engine->probe.stalled)
        engine->meter.on_probed(engine->meter.distances, slot, br_time_since(engine->probe.sent, engine->core.now));
    if (cares_for_peers(engine))
        learn_from_sender(engine, slot, ack.capabilities, (struct br_life){ack.life, ack.more});
    br_life_reached(engine, slot);
    if (rtt == 0)
        return 0;
    if (engine->core.capabilities != 0) /* no relay was asked, so it is the member's ack from whichever address */
        br_claim_own_capabilities(engine, slot, ack.capabilities);
    br_path_acked(&engine->path, slot);
    br_life_answered(engine, slot, ack.life);
    tell_ack(engine, slot, rtt, &ack);
    return 0;
}

static int take_nack(struct bruit_engine *engine, struct bruit_bytes body)
{
    struct br_nack nack;
    if (br_nack_decode(&nack, body) != 0)
        return malformed(engine);
    if (nack.seq == BR_SEQ_PORT_CHANGED)
        BR_TRACE(&engine->core.tracer, own_port_changed, .from = *engine->packet_from);
    else if (!br_probe_nack(&engine->probe, nack.seq))
        br_core_drop(&engine->core, BRUIT_DROP_UNKNOWN_ACK);
    return 0;
}

static bool is_about_sender(const struct bruit_engine *engine, const struct br_alive *alive)
{
    struct bruit_addr addr;
    return br_addr_make(&addr, alive->addr, alive->port) == 0 && addr.port == engine->packet_from->port &&
           br_addr_same_host(&addr, engine->packet_from);
}

/*
 * Others bring the refutation of a member that has failed our last probe, in which even relays were silent. It ends
 * our confirmation before that can begin a quorum check, so we would never learn that we reach few members.
 */
static void note_distant_refutation(struct bruit_engine *engine, uint32_t slot, const struct br_alive *alive)
{
    const struct br_probe_verdict *last = &engine->probe.verdict;
    if (slot == last->slot && last->nacks < last->relays && alive->incarnation > last->incarnation &&
        engine->core.view.state[slot] == BRUIT_SUSPECT)
        br_watch_check_paths(&engine->watch);
}

static int take_alive(struct bruit_engine *engine, struct bruit_bytes body)
{
    struct br_alive alive;
    if (br_alive_decode(&alive, body) != 0)
        return malformed(engine);
    const struct br_view *view = &engine->core.view;
    uint32_t slot = br_view_find_text(view, alive.node);
    bool is_hearsay = !is_about_sender(engine, &alive);
    bool is_live = slot != 0 && br_view_is_live(view, slot);
    if (is_hearsay ? !is_live && br_hearsay_is_stale(engine, &alive, NULL)
                   : br_hearsay_is_late_move(engine, slot, &alive))
        return 0;
    if (slot != 0 && is_hearsay)
        br_hearsay_follow_move(engine, slot, &alive);
    if (is_live && is_hearsay)
        note_distant_refutation(engine, slot, &alive);
    bool was_unreachable =
        slot != 0 && view->state[slot] == BRUIT_DEAD && br_cause_kind(view->cause[slot]) == BRUIT_CAUSE_UNREACHABLE;
    int status = br_claim_alive_of(engine, slot, &alive);
    if (was_unreachable && !is_hearsay && br_view_is_live(view, slot))
        br_watch_note_return(&engine->watch, slot);
    return status;
}

static int take_suspect(struct bruit_engine *engine, struct bruit_bytes body)
{
    struct br_suspect suspect;
    if (br_suspect_decode(&suspect, body) != 0)
        return malformed(engine);
    br_hearsay_pass_suspicion_on(engine, &suspect);
    int status = br_claim_suspect(engine, &suspect);
    br_hearsay_answer_suspicion(engine, &suspect);
    return status;
}

static int take_dead(struct bruit_engine *engine, struct bruit_bytes body)
{
    struct br_dead dead;
    return br_dead_decode(&dead, body) != 0 ? malformed(engine) : br_claim_dead(engine, &dead);
}

static bool is_foreign_to_swim(uint8_t type)
{
    return type == BR_HEARTBEAT;
}

static int take_swim_message(struct bruit_engine *engine, enum br_message_type type, struct bruit_bytes body)
{
    switch (type) {
    case BR_PING: return take_ping(engine, body);
    case BR_INDIRECT_PING: return take_indirect_ping(engine, body);
    case BR_ACK: return take_ack(engine, body);
    case BR_NACK: return take_nack(engine, body);
    case BR_ALIVE: return take_alive(engine, body);
    case BR_SUSPECT: return take_suspect(engine, body);
    case BR_DEAD: return take_dead(engine, body);
    case BR_WATCH: return br_engine_watch_take(engine, body);
    default: br_engine_other_detector(engine, engine->packet_from, false); return 0;
    }
}

/* ---- time ---- */

static void accuse(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    const struct br_probe_verdict *verdict = &engine->probe.verdict;
    BR_ASSERT_SLOW(verdict->slot != core->self);
    struct br_suspect suspect = {.incarnation = verdict->incarnation,
                                 .node = br_core_name(core, verdict->slot),
                                 .from = br_core_name(core, core->self)};
    if (br_watch_is_absent(&engine->watch, verdict->slot))
        return;
    if (verdict->is_held && br_core_watches(core))
        suspect.cause = BRUIT_CAUSE_STALLED;
    else if (!engine->probe.stalled) /* A stall may be a jump of our clock, which has cut the probe short. */
        br_watch_probe_failed(&engine->watch, verdict->slot);
    (void)br_claim_suspect(engine, &suspect); /* without memory: the next round will accuse it again */
}

static void tell_silence(struct bruit_engine *engine, uint32_t slot)
{
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].on_silence != NULL)
            engine->hosts[i].on_silence(engine->hosts[i].state, slot);
}

/* The root of the tree hears the member in our place. So the member counts as reached while the root has a majority. */
static void note_missing_path(struct bruit_engine *engine, uint32_t slot)
{
    br_uplink_note_bridged(&engine->core.view, slot);
    br_tree_probed(&engine->watch, slot, false);
    if (engine->core.view.state[slot] == BRUIT_ALIVE && !engine->watch.tree.route.lacks_majority)
        br_life_reached(engine, slot);
}

static void tick_probe(struct bruit_engine *engine)
{
    if (br_probe_is_late(&engine->probe, engine->core.now))
        tell_silence(engine, engine->probe.slot);
    for (;;) {
        switch (br_probe_tick(&engine->probe, engine->core.now)) {
        case BR_PROBE_NOTHING: return;
        case BR_PROBE_ROUND_ENDED:
            br_claim_reap(engine);
            br_probe_round_begin(&engine->probe);
            break;
        case BR_PROBE_NO_PATH: note_missing_path(engine, engine->probe.slot); break;
        case BR_PROBE_FAILED: accuse(engine); break;
        }
    }
}

static bool may_hold_refutation(const void *context, uint32_t slot)
{
    const struct br_watch *w = context;
    return br_watch_takes_part(w, slot) && w->core->view.state[slot] == BRUIT_ALIVE;
}

/* Our own path to the suspect may be broken. Whoever holds the refutation answers with it (stale_gossip.c). */
static void ask_others_last_time(struct bruit_engine *engine, uint32_t slot)
{
    const struct br_core *core = &engine->core;
    uint32_t others[OTHERS_ASKED_MAX];
    BR_ASSERT(engine->suspicion.count > 0);
    uint32_t share = OTHERS_ASKED_IN_ALL / engine->suspicion.count;
    uint32_t count = br_pick(&core->view, &engine->watch.rng, share < OTHERS_ASKED_MAX ? share : OTHERS_ASKED_MAX,
                             may_hold_refutation, &engine->watch, others);
    for (uint32_t i = 0; i < count; i++) {
        struct bruit_addr addr = br_core_addr(core, others[i]);
        br_hearsay_ask_to_refute(engine, br_core_name(core, slot), &addr, core->view.incarnation[slot]);
    }
}

/*
 * We may have missed the refutation because our lines to others are broken. The suspect then repeats it to us. The
 * successor of an announced restart may know nobody yet, so its refutation has to travel with an ack.
 *
 * A suspect that does not watch answers by gossip, so perhaps too late. It is asked all the same, because a refutation
 * that Serf has passed on does not say that its member watches.
 */
static bool ask_suspect_last_time(struct bruit_engine *engine, uint32_t slot)
{
    const struct br_core *core = &engine->core;
    bruit_time delay = br_watch_answer_time(&engine->watch);
    if (!br_watch_is_on(&engine->watch) ||
        !br_suspicion_adjourn(&engine->suspicion, slot, br_time_add(core->now, delay)))
        return false;
    if (br_process_is_restarting(core, slot)) {
        br_watch_ping(&engine->watch, slot); /* output.c adds the accusation */
        return true;
    }
    struct bruit_addr addr = br_core_addr(core, slot);
    br_hearsay_ask_to_refute(engine, br_core_name(core, slot), &addr, core->view.incarnation[slot]);
    ask_others_last_time(engine, slot);
    return true;
}

/*
 * In bad local health we may have missed the refutation. With watching, our gossip of a suspicion that nobody has
 * confirmed may have been lost in a short partition. And Serf would believe a minority's verdict.
 */
static bool is_verdict_quiet(const struct bruit_engine *engine, const struct br_suspicion_entry *ended)
{
    bool is_watching = br_watch_is_on(&engine->watch);
    if (is_watching && br_watch_is_minority(&engine->watch))
        return true;
    return !ended->has_verdict && (engine->awareness.score > 0 || (is_watching && ended->confirmations == 0));
}

/* Declares suspects dead that have not refuted in time (section 6.4). */
static void tick_suspicion(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    uint32_t slot;
    while ((slot = br_suspicion_first_due(&engine->suspicion, core->now)) != 0) {
        const struct br_suspicion_entry due = engine->suspicion.entries[core->view.suspicion[slot]];
        BR_ASSERT(due.slot == slot);
        /* In an uplink tree we leave the suspect to the root. We act only if the root seems to have forgotten it. */
        bruit_time limit = br_time_add(core->view.since[slot], 3 * br_tree_patience(&engine->watch));
        if (core->view.uplinks.is_tree && !due.has_verdict && core->now < limit) {
            br_suspicion_postpone(&engine->suspicion, slot, limit);
            continue;
        }
        if (ask_suspect_last_time(engine, slot))
            continue;
        br_suspicion_cancel(&engine->suspicion, slot);
        core->counters.degraded_timeouts += due.confirmations < due.k;
        if (br_watch_is_absent(&engine->watch, slot)) { /* the absent fail together */
            br_suspicion_start(&engine->suspicion, slot, br_core_name(core, core->self), core->now);
            return;
        }
        BR_TRACE(&core->tracer, suspicion_expired, .node = br_core_name(core, slot),
                 .confirmations = due.confirmations);
        enum br_telling telling = is_verdict_quiet(engine, &due) ? BR_TELL_SUSPECT : BR_TELL_DEAD;
        if (br_claim_verdict(engine, slot, due.cause, telling) == 0)
            continue;
        /* No memory to tell others: the suspicion starts again, in the entry that has just become free. */
        br_suspicion_start(&engine->suspicion, slot, br_core_name(core, core->self), core->now);
        return;
    }
}

static bool is_other_suspect(const void *context, uint32_t slot)
{
    return br_is_other_live(context, slot) && !br_is_other_alive(context, slot);
}

/*
 * The sums of a partial sync do not show suspicions, and ours may have reached nobody while we had no uplink. The
 * uplink tells the suspect, or answers with the refutation that it holds.
 */
static void tell_uplink_of_suspects(struct bruit_engine *engine, uint32_t uplink)
{
    const struct br_core *core = &engine->core;
    struct bruit_addr to = br_core_addr(core, uplink);
    uint32_t suspects[SUSPECTS_TOLD_MAX];
    uint32_t count = br_pick(&core->view, &engine->watch.rng, SUSPECTS_TOLD_MAX, is_other_suspect, core, suspects);
    for (uint32_t i = 0; i < count; i++)
        br_hearsay_ask_to_refute(engine, br_core_name(core, suspects[i]), &to, core->view.incarnation[suspects[i]]);
}

/* A member that understands no partial sync would get our whole state each second, so periodic syncs must do. */
void br_engine_compare_members(struct bruit_engine *engine, uint32_t slot)
{
    if (br_has_trait(&engine->core, slot, BRUIT_TRAIT_PARTIAL_SYNCS)) /* without memory: in the next interval */
        (void)br_stream_partial(engine, slot, br_sums_count(&engine->core.view, true), br_bytes(NULL, 0));
}

static void tick_uplink(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    uint32_t slot = br_uplink_tick(core);
    if (slot == 0 || core->leaving)
        return;
    if (!core->view.uplinks.is_tree) { /* in a tree, beacons say when the members differ */
        if (engine->suspicion.count > 0)
            tell_uplink_of_suspects(engine, slot);
        br_engine_compare_members(engine, slot);
    }
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].hooks.on_uplink != NULL)
            engine->hosts[i].hooks.on_uplink(engine->hosts[i].state, slot);
}

static void tick_swim(struct bruit_engine *engine)
{
    tick_suspicion(engine);
    tick_probe(engine);
    br_answer_tick(&engine->answer, engine->core.now);
    br_engine_watch_tick(engine);
    tick_uplink(engine);
}

static bruit_time swim_deadline(const struct bruit_engine *engine)
{
    bruit_time next = br_time_min(br_probe_deadline(&engine->probe), br_suspicion_deadline(&engine->suspicion));
    next = br_time_min(next, br_uplink_deadline(&engine->core.view));
    return br_time_min(br_time_min(next, engine->watch.deadline), br_answer_deadline(&engine->answer));
}

/* A busy machine is always a little late, so the threshold is a good part of the time that a member has to answer. */
static bruit_time swim_stall_threshold(const struct bruit_config *config)
{
    return config->probe_interval == 0 ? BRUIT_NEVER : config->probe_timeout / 2;
}

static void stall_swim(struct bruit_engine *engine, bruit_time gap)
{
    br_awareness_apply(&engine->awareness, 1);
    br_probe_delay(&engine->probe, gap);
    br_suspicion_delay(&engine->suspicion, gap);
    br_answer_delay(&engine->answer, gap);
    br_streams_note_stall(engine);
}

/* ---- ourselves ---- */

/*
 * Gossip may spend all copies of the goodbye on members beyond a cut. Only members that run bruit get a direct copy,
 * because Serf reports a failure if the goodbye overtakes the leave intent.
 */
static void say_goodbye_directly(struct bruit_engine *engine, const struct br_dead *goodbye)
{
    const struct br_core *core = &engine->core;
    uint8_t buffer[GOODBYE_SIZE_MAX];
    struct br_writer w;
    br_writer_init(&w, buffer, sizeof buffer);
    br_dead_encode(&w, goodbye);
    BR_ASSERT(!w.failed);
    for (uint32_t place = 0; place < core->view.count && !br_ring_is_full(&engine->raw_sends); place++) {
        uint32_t slot = core->view.order[place];
        if (slot == core->self || !br_view_is_live(&core->view, slot) || !br_process_is_bruit(core, slot) ||
            br_watch_is_absent(&engine->watch, slot))
            continue;
        struct bruit_addr to = br_core_addr(core, slot);
        br_engine_send_raw(engine, &to, br_heartbeat_id(br_core_name(core, slot)), br_bytes(NULL, 0),
                           br_writer_bytes(&w));
    }
}

static int leave_swim(struct bruit_engine *engine)
{
    const struct br_core *core = &engine->core;
    struct bruit_bytes name = br_core_name(core, core->self);
    struct br_dead goodbye = {.incarnation = core->view.incarnation[core->self],
                              .node = name,
                              .from = name,
                              .life = br_core_own_life(core).word};
    if (br_core_watches(core))
        say_goodbye_directly(engine, &goodbye);
    br_watch_stop(&engine->watch, false);
    return br_claim_dead(engine, &goodbye);
}

static br_ticket follow_rumour(struct bruit_engine *engine)
{
    const struct br_core *core = &engine->core;
    return br_gossip_watch(&engine->gossip, br_roster_name_of(core->roster, core->view.record[core->self]));
}

static br_ticket next_told_rumour(struct bruit_engine *engine)
{
    return br_gossip_next_done(&engine->gossip);
}

/* ---- members ---- */

static int reserve_swim(struct bruit_engine *engine, uint32_t slots)
{
    (void)engine;
    (void)slots;
    return 0;
}

static void preload_swim(struct bruit_engine *engine, uint32_t from)
{
    (void)engine;
    (void)from;
}

/*
 * A member that is alone keeps its rumours. They take the life and the cause from the view when they are sent, and a
 * goodbye without its life would end a successor.
 */
static void forget_swim(struct bruit_engine *engine, uint32_t slot)
{
    const struct br_core *core = &engine->core;
    BR_ASSERT(core->view.suspicion[slot] == 0);
    br_gossip_drop(&engine->gossip, br_roster_name_of(core->roster, core->view.record[slot]));
}

const struct br_detector br_swim_detector = {
    .name = "swim",
    .needs_syncs = true,
    .has_lives = true,
    .is_foreign = is_foreign_to_swim,
    .take = take_swim_message,
    .deadline = swim_deadline,
    .tick = tick_swim,
    .stall_threshold = swim_stall_threshold,
    .stall = stall_swim,
    .announce = br_claim_alive_self,
    .leave = leave_swim,
    .follow = follow_rumour,
    .next_told = next_told_rumour,
    .write_state = br_exchange_write,
    .reserve = reserve_swim,
    .preload = preload_swim,
    .forget = forget_swim,
};
