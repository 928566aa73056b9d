/*
 * Claims: handles alive, suspect, dead and left messages about members (docs/spec/wire/memberlist.md sections 6.3
 * to 6.6 and 9.3).
 *
 * Each claim is first checked for validity and access, then looked up in the transition table. Then the verdict is
 * applied: reserve memory, queue the rumour, change the state, start or stop timers, inform modules and program.
 * Claims from gossip, syncs and our own detector all come through here.
 *
 * Differences from memberlist: an alive with incarnation 0 can never become alive, so it creates no record. Versions
 * that could not be merged later are refused at once (section 12 item 2).
 */
#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "codec/network/ranges.h"
#include "engine/engine.h"
#include "member/large_cluster.h"
#include "engine/veto.h"
#include "member/cause.h"
#include "member/transition.h"

/* ---- who belongs ---- */

/*
 * May the source of the packet and the address in the alive be in this cluster? (Section 6.3, steps 0, 4 and 5.) If we
 * listed a member that we may not dial, we would accuse it at each probe.
 */
static bool is_welcome(struct bruit_engine *engine, const struct br_alive *alive)
{
    const struct bruit_config *config = &engine->core.config;
    struct bruit_addr addr;
    if (config->cidr_count == 0 && !engine->sources.is_limited)
        return true;
    if (br_addr_make(&addr, alive->addr, alive->port) != 0)
        return false;
    if (config->cidr_count == 0)
        return bruit_sources_admit(engine, &addr);
    return br_ranges_have(config->cidrs, config->cidr_count, &addr) &&
           (engine->packet_from == NULL || br_ranges_have(config->cidrs, config->cidr_count, engine->packet_from));
}

static bool is_vetoed(struct bruit_engine *engine, const struct br_alive *alive)
{
    const char *why = engine->env.check_member == NULL ? NULL : br_veto_member(engine, alive);
    if (why == NULL)
        return false;
    BR_TRACE(&engine->core.tracer, member_vetoed, .name = alive->node, .why = why);
    br_core_drop(&engine->core, BRUIT_DROP_VETOED);
    return true;
}

/* Applies the allowed addresses and the program's veto, and counts a refusal. */
static inline bool admit_member(struct bruit_engine *engine, const struct br_alive *alive)
{
    if (BR_UNLIKELY(engine->tls != NULL) && br_tls_bans_name(engine->tls, alive->node)) {
        br_core_drop(&engine->core, BRUIT_DROP_REVOKED);
        return false;
    }
    if (is_welcome(engine, alive))
        return BR_LIKELY(engine->env.check_member == NULL) || !is_vetoed(engine, alive);
    br_core_drop(&engine->core, BRUIT_DROP_NOT_ALLOWED);
    return false;
}

/*
 * Could a push/pull with this member's versions in it be merged with ours? If not, each later sync would fail for
 * everybody who took the member in.
 */
static bool is_compatible(const struct br_core *core, const struct br_alive *alive)
{
    const struct bruit_config *c = &core->config;
    const uint8_t *vsn = alive->vsn.data;
    return c->delegate_current >= vsn[BR_VSN_DMIN] && c->delegate_current <= vsn[BR_VSN_DMAX] &&
           vsn[BR_VSN_DCUR] >= c->delegate_min && vsn[BR_VSN_DCUR] <= c->delegate_max &&
           c->protocol >= vsn[BR_VSN_PMIN] && c->protocol <= vsn[BR_VSN_PMAX] &&
           vsn[BR_VSN_PCUR] >= BR_PROTOCOL_MIN && vsn[BR_VSN_PCUR] <= BR_PROTOCOL_MAX;
}

/* ---- carrying out ---- */

static bool is_self(const struct bruit_engine *engine, uint32_t slot)
{
    return slot == engine->core.self;
}

static uint32_t name_number(const struct bruit_engine *engine, uint32_t slot)
{
    return br_roster_name_of(engine->core.roster, engine->core.view.record[slot]);
}

static void believe(struct bruit_engine *engine, uint32_t slot, enum bruit_state state, uint32_t incarnation)
{
    BR_ASSERT(br_transition_is_allowed((enum bruit_state)engine->core.view.state[slot], state));
    br_view_believe(&engine->core.view, slot, state, incarnation, engine->core.now);
}

/*
 * The answer to an accusation is a greater incarnation (section 6.6). There is none above the largest number. Then we
 * keep silent and wait to be forgotten: if we wrapped to 0, nobody would ever believe us again.
 */
static int refute(struct bruit_engine *engine, uint32_t accused, const char *what, struct bruit_bytes from,
                  uint8_t cause)
{
    BR_ASSERT(!engine->core.leaving);
    struct br_core *core = &engine->core;
    uint32_t slot = core->self;
    if (core->is_address_gone)
        return 0; /* the accuser is right: nobody reaches us there */
    if (accused == UINT32_MAX || core->incarnation == UINT32_MAX) {
        BR_TRACE(&core->tracer, cannot_refute, .from = from);
        br_core_drop(core, BRUIT_DROP_INCARNATION_MAX);
        return 0;
    }
    uint32_t incarnation = (accused > core->incarnation ? accused : core->incarnation) + 1;
    int status = br_gossip_refute(&engine->gossip, core->view.record[slot], incarnation, core->now);
    if (status != 0)
        return status;
    BR_TRACE(&core->tracer, refuting, .what = what, .from = from, .theirs = accused, .ours = incarnation);
    core->incarnation = incarnation;
    br_awareness_apply(&engine->awareness, BR_AWARENESS_REFUTED);
    br_engine_watch_refuted(engine, cause);
    br_view_believe(&core->view, slot, (enum bruit_state)core->view.state[slot], incarnation, core->now);
    return 0;
}

static int refute_failure(struct bruit_engine *engine, uint32_t accused, const char *what, struct bruit_bytes from,
                          uint8_t cause)
{
    engine->address_evidence.accusations++;
    return refute(engine, accused, what, from, cause);
}

/* ---- capabilities ---- */

static void tell_peer(struct bruit_engine *engine, uint32_t slot)
{
    br_successors_forget_peers(&engine->gossip.successors);
    br_hosts_told(engine, slot, BRUIT_CHANGE_PEER);
}

void br_claim_own_capabilities(struct bruit_engine *engine, uint32_t slot, uint8_t capabilities)
{
    struct br_view *view = &engine->core.view;
    if (!br_view_is_live(view, slot) || is_self(engine, slot))
        return;
    br_unheard_note_member(engine, slot);
    if (view->capabilities[slot] == capabilities)
        return;
    br_view_set_capabilities(view, slot, capabilities);
    tell_peer(engine, slot);
}

void br_claim_forget_capabilities(struct bruit_engine *engine, uint32_t slot)
{
    br_view_set_capabilities(&engine->core.view, slot, 0);
    tell_peer(engine, slot);
}

/*
 * After a probe round the member itself has told us. From then on others can only tell us what is out of date; and
 * where members exchange their states more often than they probe each other, old news would circulate for ever.
 */
static bool has_spoken(const struct br_core *core, uint32_t slot)
{
    bruit_time round = br_time_mul(core->config.probe_interval, core->view.count);
    return round > 0 && br_time_since(core->view.since[slot], core->now) > round;
}

void br_claim_capabilities(struct bruit_engine *engine, uint32_t slot, uint32_t incarnation,
                           uint8_t capabilities)
{
    const struct br_core *core = &engine->core;
    if (slot == 0 || capabilities == 0 || core->capabilities == 0 ||
        core->view.incarnation[slot] != incarnation || has_spoken(core, slot))
        return;
    br_claim_own_capabilities(engine, slot, core->view.capabilities[slot] | capabilities);
}

/* ---- alive ---- */

bool br_claim_may_have_ended(const struct bruit_engine *engine, uint32_t slot)
{
    const struct br_core *core = &engine->core;
    return !is_self(engine, slot) && (core->view.state[slot] != BRUIT_ALIVE || br_process_is_restarting(core, slot) ||
                                      br_watch_is_absent(&engine->watch, slot));
}

void br_claim_conflict(struct bruit_engine *engine, uint32_t slot, const struct br_alive *alive)
{
    BR_ASSERT_SLOW(br_view_is_listed(&engine->core.view, slot));
    struct bruit_event event = {.type = BRUIT_EVENT_CONFLICT, .node = slot};
    (void)br_addr_make(&event.addr, alive->addr, alive->port); /* checked: 4 or 16 bytes */
    struct bruit_addr ours = br_core_addr(&engine->core, slot);
    /* Heartbeats report our own name only when its other holder has been heard already. */
    bool needs_look = is_self(engine, slot) && engine->core.config.detector == BRUIT_DETECTOR_SWIM;
    if (needs_look || br_claim_may_have_ended(engine, slot))
        BR_TRACE(&engine->core.tracer, move_deferred, .name = alive->node, .ours = ours, .theirs = event.addr);
    else
        BR_TRACE(&engine->core.tracer, conflict, .name = alive->node, .ours = ours, .theirs = event.addr);
    br_core_drop(&engine->core, BRUIT_DROP_NAME_CONFLICT);
    (void)br_event_push(engine, &event); /* counted already; a full queue loses the repetition */
    if (needs_look) {
        br_name_claimed(engine, &event.addr);
        return;
    }
    /* The claimant asks again only until the others have given it the name. If we are later, we must ask them. */
    if (engine->core.view.state[slot] == BRUIT_DEAD && engine->core.config.dead_reclaim > 0)
        br_sync_doubt(&engine->sync, br_successors_first(&engine->gossip.successors), engine->core.now);
    br_watch_name_claimed(&engine->watch, slot);
    br_claimant_note(engine, slot, &event.addr);
    br_hosts_conflict(engine, slot, &event.addr);
}

/*
 * May this name move to another address (section 6.3 step 5)? At once if its holder left, crashed, or failed after it
 * had announced a restart, and after a while if it failed otherwise. That holds in a minority too, or the last of two
 * could never take its partner back. A readmitted name need not wait either: we may still list its old host.
 */
bool br_claim_may_move(const struct bruit_engine *engine, uint32_t slot)
{
    const struct br_core *core = &engine->core;
    if (core->view.state[slot] != BRUIT_DEAD)
        return core->view.state[slot] == BRUIT_LEFT;
    bool is_overdue = core->config.dead_reclaim > 0 &&
                      br_time_since(core->view.since[slot], core->now) > core->config.dead_reclaim;
    enum bruit_cause cause = br_cause_kind(core->view.cause[slot]);
    return is_overdue || cause == BRUIT_CAUSE_CRASHED || cause == BRUIT_CAUSE_RESTARTED ||
           br_process_is_restarting(core, slot) ||
           (engine->tls != NULL && br_tls_readmits_name(engine->tls, br_core_name(core, slot)));
}

/* A name we did not know: a dead record at a random place of the probe round (section 6.3 step 4). */
uint32_t br_claim_add(struct bruit_engine *engine, uint32_t record)
{
    struct br_view *view = &engine->core.view;
    uint32_t known = view->count;
    uint32_t slot = br_view_add(view, record);
    if (slot != 0 && known > 0)
        br_view_swap(view, br_rng_below(&engine->rng, known), known);
    return slot;
}

/* All that can fail, before anything changes: the identity's record, room in the view, and the rumour. */
static int prepare_alive(struct bruit_engine *engine, uint32_t slot, const struct br_alive *alive,
                         enum br_join_kind kind, uint32_t *record)
{
    struct br_core *core = &engine->core;
    *record = br_roster_intern(core->roster, alive);
    if (*record == 0)
        return BRUIT_ENOMEM;
    int status = slot == 0 ? br_view_reserve(&core->view, *record) : 0;
    if (status == 0)
        status = slot == 0 ? br_joins_gossip(engine, kind, *record, alive->incarnation)
                           : br_gossip_alive(&engine->gossip, *record, alive->incarnation, core->now);
    if (status != 0)
        br_roster_drop(core->roster, *record);
    return status;
}

/*
 * Whoever is new, comes back, or has a new incarnation may be another program than the one that we knew at this
 * address, so the capabilities are taken from the alive. Go members drop that key when they pass an alive on; then the
 * member's next ping or ack tells us again, unless a link keeps them with the life. Returns whether they have changed.
 */
static bool replace_capabilities(struct bruit_engine *engine, uint32_t slot, const struct br_alive *alive)
{
    struct br_core *core = &engine->core;
    uint8_t capabilities = core->capabilities == 0 ? 0 : alive->capabilities;
    if (is_self(engine, slot) || core->view.capabilities[slot] == capabilities ||
        (capabilities == 0 && br_view_is_live(&core->view, slot) && br_has_trait(core, slot, BRUIT_TRAIT_LINKS) &&
         br_life_is_kept_by_link(engine, slot, br_alive_life(alive))))
        return false;
    br_view_set_capabilities(&core->view, slot, capabilities);
    return true;
}

/* What modules and program are told when this member becomes alive with this identity. */
static uint32_t changes_with(const struct br_core *core, uint32_t slot, const struct br_alive *alive)
{
    uint32_t changes = br_transition_change((enum bruit_state)core->view.state[slot], BRUIT_ALIVE);
    bool same_meta = br_bytes_equal(br_fragment_meta(br_core_fragment(core, slot)), alive->meta);
    return same_meta || changes & BRUIT_CHANGE_JOINED ? changes : changes | BRUIT_CHANGE_UPDATED;
}

/* The verdict BECOME of an alive: identity, belief, rumour, and whoever wants to know. */
static int become_alive(struct bruit_engine *engine, uint32_t slot, const struct br_alive *alive)
{
    BR_ASSERT_SLOW(alive->vsn.size == BR_VSN_SIZE);
    BR_ASSERT_SLOW(alive->meta.size <= BRUIT_META_MAX);
    struct br_core *core = &engine->core;
    uint32_t record;
    struct br_life life = br_alive_life(alive); /* our own alive points into the record that is replaced below */
    enum br_join_kind kind = slot == 0 ? br_joins_classify(engine, alive) : BR_JOIN_PLAIN;
    int status = prepare_alive(engine, slot, alive, kind, &record);
    if (status != 0)
        return status;
    if (slot != 0 && br_process_step(core, slot, BR_HEARD_ALIVE, life) == BR_PROCESS_END)
        br_life_end(engine, slot);
    uint64_t checksum_before = core->view.checksum;
    if (slot == 0) {
        br_roster_hold(core->roster, record);
        slot = br_claim_add(engine, record);
        BR_ASSERT(slot != 0); /* reserved */
    }
    bool has_new_capabilities = replace_capabilities(engine, slot, alive);
    uint32_t changes = changes_with(core, slot, alive);
    if (core->view.state[slot] == BRUIT_SUSPECT)
        BR_TRACE(&core->tracer, cleared, .node = alive->node, .incarnation = alive->incarnation);
    br_suspicion_cancel(&engine->suspicion, slot);
    br_view_identify(&core->view, slot, record);
    if (changes & BRUIT_CHANGE_JOINED)
        br_process_forget(core, slot);
    believe(engine, slot, BRUIT_ALIVE, alive->incarnation);
    bool was_absent = br_watch_is_absent(&engine->watch, slot);
    core->view.cause[slot] = 0;
    core->view.has_answered[slot] = false;
    bool lacked_life = !br_has_trait(core, slot, BRUIT_TRAIT_LINKS) && !(changes & BRUIT_CHANGE_JOINED);
    br_life_store(engine, slot, BR_HEARD_ALIVE, life);
    core->counters.alive++;
    br_successors_follow(&engine->gossip.successors, slot, checksum_before);
    br_sync_grant(&engine->sync, engine->gossip.saved_bytes);
    engine->gossip.saved_bytes = 0;
    if (changes & BRUIT_CHANGE_JOINED && !is_self(engine, slot))
        br_joins_repair(engine, kind);
    br_engine_member_changed(engine, slot);
    br_hosts_changed(engine, slot, changes);
    if (was_absent && changes == 0)
        br_hosts_told(engine, slot, BRUIT_CHANGE_EVIDENCE);
    if (has_new_capabilities || (lacked_life && br_has_trait(core, slot, BRUIT_TRAIT_LINKS)))
        tell_peer(engine, slot);
    br_life_meet(engine, slot);
    br_life_tell_modules(engine, slot);
    return 0;
}

/* Somebody tells us who we are. The address was compared before. */
static int alive_about_self(struct bruit_engine *engine, const struct br_alive *alive)
{
    const struct br_core *core = &engine->core;
    uint32_t known = br_alive_life(alive).word;
    enum br_relation relation = br_relation_of(alive->incarnation, core->incarnation);
    bool differs =
        br_process_is_mistaken(core, known) || !br_fragment_matches_alive(br_core_fragment(core, core->self), alive);
    if (br_process_meet_announcement(&engine->core, known))
        relation = BR_NEWER; /* however old it is, the others must hear that we follow it */
    enum br_verdict verdict = br_transition_self(
        BRUIT_ALIVE, relation, (enum bruit_state)core->view.state[core->self], core->leaving, differs);
    return verdict == BR_REFUTE ? refute(engine, alive->incarnation, "an alive", alive->node, 0) : 0;
}

void br_claim_suspected_predecessor(struct bruit_engine *engine, const struct br_alive *alive)
{
    const struct br_core *core = &engine->core;
    if (br_process_is_last_word(0, br_alive_life(alive)) &&
        br_fragment_same_address(br_core_fragment(core, core->self), alive))
        (void)alive_about_self(engine, alive); /* without memory, the next sync repeats it */
}

static int alive_about_known(struct bruit_engine *engine, uint32_t slot, const struct br_alive *alive)
{
    const struct br_core *core = &engine->core;
    bool moves = !br_fragment_same_address(br_core_fragment(core, slot), alive);
    if (BR_UNLIKELY(moves) && (is_self(engine, slot) || !br_claim_may_move(engine, slot))) {
        if (is_welcome(engine, alive) && !(is_self(engine, slot) && core->leaving) &&
            !is_vetoed(engine, alive))
            br_claim_conflict(engine, slot, alive);
        return 0;
    }
    if (is_self(engine, slot))
        return alive_about_self(engine, alive);
    enum br_relation relation = br_relation_of(alive->incarnation, core->view.incarnation[slot]);
    enum br_verdict verdict = br_transition(BRUIT_ALIVE, relation, (enum bruit_state)core->view.state[slot]);
    if (!moves && (verdict != BR_BECOME || br_hearsay_may_precede_crash(engine, slot, alive)))
        return 0;
    return admit_member(engine, alive) ? become_alive(engine, slot, alive) : 0;
}

static int alive_about_unknown(struct bruit_engine *engine, const struct br_alive *alive)
{
    struct br_core *core = &engine->core;
    if (alive->incarnation == 0 || !admit_member(engine, alive))
        return 0;
    if (core->view.count >= core->config.members_max) {
        br_core_drop(core, BRUIT_DROP_MEMBERS_FULL);
        return 0;
    }
    return become_alive(engine, 0, alive);
}

/* Fills in a missing port and cuts the versions to six bytes; false when the alive must not be used. */
static bool normalize_alive(struct br_core *core, struct br_alive *alive)
{
    if (alive->port == 0 || core->config.protocol == 1)
        alive->port = core->config.bind_port;
    if (BR_UNLIKELY(!br_alive_is_sane(alive) || !is_compatible(core, alive) ||
                    alive->meta.size > BRUIT_META_MAX)) {
        br_core_drop(core, BRUIT_DROP_BAD_ALIVE);
        return false;
    }
    alive->vsn.size =
        BR_VSN_SIZE; /* further bytes mean nothing to us, and memberlist would not pass them on */
    return true;
}

bool br_claim_is_fit(struct bruit_engine *engine, struct br_alive *alive)
{
    return normalize_alive(&engine->core, alive) && admit_member(engine, alive);
}

int br_claim_alive_of(struct bruit_engine *engine, uint32_t slot, struct br_alive *alive)
{
    BR_ASSERT_SLOW(slot == 0 || br_bytes_equal(br_core_name(&engine->core, slot), alive->node));
    if (!normalize_alive(&engine->core, alive))
        return 0;
    int status = slot == 0 ? alive_about_unknown(engine, alive) : alive_about_known(engine, slot, alive);
    /* Not from an alive about another member of the same name at another address. */
    bool has_own_keys =
        alive->capabilities != 0 || br_life_has_trait(br_alive_life(alive), BRUIT_TRAIT_LINKS);
    if (BR_UNLIKELY(has_own_keys) && slot != 0 &&
        br_fragment_same_address(br_core_fragment(&engine->core, slot), alive)) {
        br_claim_capabilities(engine, slot, alive->incarnation, alive->capabilities);
        if (br_view_is_live(&engine->core.view, slot) && engine->core.view.incarnation[slot] == alive->incarnation)
            br_life_heard(engine, slot, has_spoken(&engine->core, slot) ? BR_HEARD_LATE_COPY : BR_HEARD_COPY,
                          br_alive_life(alive));
    }
    return status;
}

/* Sets `self` before anybody is told of us, so that modules can see who is meant. */
static int add_own_record(struct bruit_engine *engine, const struct br_alive *identity)
{
    struct br_core *core = &engine->core;
    uint32_t record = br_roster_intern(core->roster, identity);
    if (record == 0)
        return BRUIT_ENOMEM;
    core->self = br_claim_add(engine, record);
    if (core->self != 0)
        return 0;
    br_roster_drop(core->roster, record);
    return BRUIT_ENOMEM;
}

int br_claim_self(struct bruit_engine *engine, const struct br_alive *identity)
{
    if (engine->core.self == 0 && is_vetoed(engine, identity))
        return BRUIT_EINVAL;
    return engine->detector->announce(engine, identity);
}

int br_claim_alive_self(struct bruit_engine *engine, const struct br_alive *identity)
{
    struct br_core *core = &engine->core;
    struct br_alive alive = *identity;
    if (core->incarnation == UINT32_MAX)
        return BRUIT_EFULL;
    alive.incarnation = core->incarnation + 1;
    int status = core->self == 0 ? add_own_record(engine, &alive) : 0;
    if (status == 0)
        status = become_alive(engine, core->self, &alive);
    if (status == 0)
        core->incarnation = alive.incarnation;
    return status;
}

/* ---- suspect ---- */

static void note_stall(struct br_core *core, uint32_t slot, const struct br_suspect *suspect)
{
    if (br_cause_kind(suspect->cause) == BRUIT_CAUSE_STALLED)
        core->view.cause[slot] |= BRUIT_CAUSE_STALLED;
}

/* A large minority keeps no rumours about the absent: see tell_absence() in watch.c. */
static int tell_suspicion(struct bruit_engine *engine, uint32_t slot, const struct br_suspect *suspect)
{
    if (br_watch_is_absent(&engine->watch, slot) && br_is_mass_failure(&engine->core))
        return 0;
    return br_gossip_suspect(&engine->gossip, name_number(engine, slot), suspect->incarnation, suspect->from,
                             engine->core.now);
}

static int become_suspect(struct bruit_engine *engine, uint32_t slot, const struct br_suspect *suspect)
{
    BR_ASSERT(!is_self(engine, slot));
    BR_ASSERT(br_view_is_live(&engine->core.view, slot));
    BR_ASSERT_SLOW(suspect->incarnation >= engine->core.view.incarnation[slot]);
    struct br_core *core = &engine->core;
    int status = br_suspicion_reserve(&engine->suspicion);
    if (status == 0)
        status = tell_suspicion(engine, slot, suspect);
    if (status != 0)
        return status;
    BR_TRACE(&core->tracer, suspected, .node = suspect->node, .from = suspect->from,
             .incarnation = suspect->incarnation);
    bool was_suspect = core->view.state[slot] == BRUIT_SUSPECT;
    br_view_believe(&core->view, slot, BRUIT_SUSPECT, suspect->incarnation, core->now);
    note_stall(core, slot, suspect);
    core->counters.suspect++;
    br_suspicion_start(&engine->suspicion, slot, suspect->from, core->now);
    br_carry_suspicion(engine, slot);
    if (!was_suspect)
        br_hosts_changed(engine, slot, BRUIT_CHANGE_SUSPECTED);
    return 0;
}

static int confirm_suspect(struct bruit_engine *engine, uint32_t slot, const struct br_suspect *suspect)
{
    BR_ASSERT_SLOW(engine->core.view.state[slot] == BRUIT_SUSPECT);
    struct br_core *core = &engine->core;
    uint32_t from = 0;
    note_stall(core, slot, suspect);
    int status = br_gossip_reserve(&engine->gossip);
    /* With the accuser's name interned now, queueing the rumour cannot fail after the suspicion was confirmed. */
    if (status == 0 && suspect->from.size > 0 &&
        (from = br_roster_name_intern(core->roster, suspect->from)) == 0)
        status = BRUIT_ENOMEM;
    if (status == 0 && br_suspicion_confirm(&engine->suspicion, slot, suspect->from, core->now)) {
        BR_TRACE(&core->tracer, confirmed, .node = suspect->node, .from = suspect->from);
        status = tell_suspicion(engine, slot, suspect);
    }
    if (from != 0)
        br_roster_name_drop(core->roster, from);
    return status;
}

static enum br_verdict verdict_of(const struct bruit_engine *engine, uint32_t slot, enum bruit_state claim,
                                  uint32_t incarnation)
{
    const struct br_core *core = &engine->core;
    enum bruit_state state = (enum bruit_state)core->view.state[slot];
    enum br_relation relation = br_relation_of(incarnation, core->view.incarnation[slot]);
    if (is_self(engine, slot))
        return br_transition_self(claim, relation, state, core->leaving, true);
    return br_transition(claim, relation, state);
}

/*
 * A higher incarnation shows that the suspicion which we hold was refuted. memberlist counts the new one as a
 * confirmation, which may end the old one at once.
 */
static bool has_missed_refutation(const struct bruit_engine *engine, uint32_t slot, const struct br_suspect *suspect)
{
    return br_watch_is_on(&engine->watch) && suspect->incarnation > engine->core.view.incarnation[slot];
}

int br_claim_suspect(struct bruit_engine *engine, const struct br_suspect *suspect)
{
    uint32_t slot = br_view_find_text(&engine->core.view, suspect->node);
    if (slot == 0 || suspect->from.size > BRUIT_NAME_MAX)
        return 0;
    switch (verdict_of(engine, slot, BRUIT_SUSPECT, suspect->incarnation)) {
    case BR_BECOME: return become_suspect(engine, slot, suspect);
    case BR_CONFIRM:
        return has_missed_refutation(engine, slot, suspect) ? become_suspect(engine, slot, suspect)
                                                            : confirm_suspect(engine, slot, suspect);
    case BR_REFUTE: return refute_failure(engine, suspect->incarnation, "a suspect", suspect->from, suspect->cause);
    case BR_IGNORE: break;
    }
    return 0;
}

/* ---- dead and left ---- */

static int tell_verdict(struct bruit_engine *engine, uint32_t slot, const struct br_dead *dead,
                        enum br_telling telling)
{
    uint32_t name = name_number(engine, slot);
    if (telling == BR_TELL_NOTHING)
        return 0;
    if (telling == BR_TELL_SUSPECT)
        return br_gossip_suspect(&engine->gossip, name, dead->incarnation, dead->from, engine->core.now);
    return br_gossip_dead(&engine->gossip, name, dead->incarnation, dead->from, engine->core.now);
}

/* A verdict without a cause keeps what the suspicion had found. */
static void set_cause(struct bruit_engine *engine, uint32_t slot, const struct br_dead *dead)
{
    struct br_core *core = &engine->core;
    if (dead->cause != 0)
        core->view.cause[slot] = dead->cause;
    uint8_t cause = core->view.cause[slot];
    enum bruit_cause kind = br_cause_kind(cause);
    char text[BR_EVIDENCE_TEXT_MAX];
    if (kind != BRUIT_CAUSE_NONE)
        BR_TRACE(&core->tracer, cause, .node = dead->node, .cause = bruit_cause_text(kind),
                 .from = dead->from,
                 .evidence = br_bytes_string(br_evidence_format(kind, br_cause_evidence(cause), text)));
}

static int become_dead(struct bruit_engine *engine, uint32_t slot, const struct br_dead *dead,
                       enum bruit_state state, enum br_telling telling)
{
    BR_ASSERT(!is_self(engine, slot) || engine->core.leaving);
    BR_ASSERT_SLOW(dead->incarnation >= engine->core.view.incarnation[slot]);
    /* If neither side can reach the other's address, no accusation arrives. Then the last member falls silent. */
    if (!engine->address_evidence.was_pinged && state == BRUIT_DEAD &&
        br_cause_kind(dead->cause) != BRUIT_CAUSE_CRASHED && br_view_live_count(&engine->core.view) == 2)
        engine->address_evidence.accusations = BR_ACCUSATIONS_UNREACHED;
    struct br_core *core = &engine->core;
    uint64_t checksum_before = core->view.checksum;
    int status = tell_verdict(engine, slot, dead, telling);
    if (status != 0)
        return status;
    uint32_t changes = br_transition_change((enum bruit_state)core->view.state[slot], state);
    BR_TRACE(&core->tracer, declared, .node = dead->node, .what = state == BRUIT_LEFT ? "gone" : "dead",
             .incarnation = dead->incarnation, .from = dead->from);
    br_suspicion_cancel(&engine->suspicion, slot);
    believe(engine, slot, state, dead->incarnation);
    core->view.is_life_over[slot] = false;
    if (state == BRUIT_DEAD) {
        set_cause(engine, slot, dead);
    } else {
        core->view.cause[slot] = 0;
        br_process_note_goodbye(core, slot, dead->life);
    }
    core->counters.dead++;
    br_successors_follow(&engine->gossip.successors, slot, checksum_before);
    br_engine_member_changed(engine, slot);
    if (telling == BR_TELL_DEAD && br_cause_is_examined(core->view.cause[slot]))
        br_watch_failure_taken(&engine->watch, slot, dead->from);
    br_hosts_changed(engine, slot, changes);
    return 0;
}

/* Serf members drop the cause and the life when they pass a verdict or goodbye on, and their copy may be the first. */
static void learn_cause(struct bruit_engine *engine, uint32_t slot, const struct br_dead *dead)
{
    const struct br_view *view = &engine->core.view;
    if (view->state[slot] == BRUIT_LEFT && br_bytes_equal(dead->node, dead->from))
        br_process_note_goodbye(&engine->core, slot, dead->life);
    if (view->state[slot] != BRUIT_DEAD || view->incarnation[slot] != dead->incarnation ||
        !br_cause_is_examined(dead->cause) || br_cause_is_examined(view->cause[slot]))
        return;
    set_cause(engine, slot, dead);
    br_watch_failure_taken(&engine->watch, slot, dead->from);
    br_hosts_told(engine, slot, BRUIT_CHANGE_EVIDENCE);
}

/*
 * A verdict of silence may come from the other side of a partition, so it only shortens our own suspicion
 * (docs/internals/decisions/0099-verdicts-shorten-suspicions.md). That of a dead host has long been running by then.
 */
static int take_verdict_of_silence(struct bruit_engine *engine, uint32_t slot, const struct br_dead *dead)
{
    const struct br_view *view = &engine->core.view;
    if (view->state[slot] != BRUIT_SUSPECT || view->incarnation[slot] != dead->incarnation) {
        int status = become_suspect(engine, slot, &(struct br_suspect){dead->incarnation, dead->node, dead->from, 0});
        if (status != 0)
            return status;
    }
    /* In an uplink tree, the suspicion has come down the same way, up to one comparison less before the verdict. */
    bruit_time least = engine->watch.window / 4;
    if (view->uplinks.is_tree)
        least = br_time_max(least, br_tree_suspicion_time(&engine->watch) - br_uplink_interval(&engine->core));
    if (!br_suspicion_take_verdict(&engine->suspicion, slot, dead->cause, least))
        return 0;
    return become_dead(engine, slot, dead, BRUIT_DEAD, BR_TELL_DEAD);
}

/* The verdict or goodbye may be about an earlier process. */
static bool is_doubtful(const struct bruit_engine *engine, uint32_t slot, const struct br_dead *dead)
{
    return br_process_step(&engine->core, slot, BR_HEARD_VERDICT, (struct br_life){.word = dead->life}) ==
           BR_PROCESS_DOUBT;
}

int br_claim_dead(struct bruit_engine *engine, const struct br_dead *claim)
{
    struct br_dead dead = *claim;
    uint32_t slot = br_view_find_text(&engine->core.view, dead.node);
    if (slot == 0 || dead.from.size > BRUIT_NAME_MAX)
        return 0;
    dead.cause = br_cause_on_wire(dead.cause);
    enum bruit_state state = br_bytes_equal(dead.node, dead.from) ? BRUIT_LEFT : BRUIT_DEAD;
    if (!is_self(engine, slot) && is_doubtful(engine, slot, &dead))
        return br_claim_suspect(engine, &(struct br_suspect){dead.incarnation, dead.node, dead.from, 0});
    switch (verdict_of(engine, slot, state, dead.incarnation)) {
    case BR_BECOME:
        if (state == BRUIT_DEAD && br_cause_kind(dead.cause) != BRUIT_CAUSE_CRASHED && br_watch_is_on(&engine->watch))
            return take_verdict_of_silence(engine, slot, &dead);
        return become_dead(engine, slot, &dead, state, BR_TELL_DEAD);
    case BR_REFUTE: return refute_failure(engine, dead.incarnation, "a dead", dead.from, dead.cause);
    case BR_CONFIRM:
    case BR_IGNORE:
        learn_cause(engine, slot, &dead);
        br_hearsay_examine_outdated_crash(engine, slot, &dead);
        break;
    }
    return 0;
}

int br_claim_verdict(struct bruit_engine *engine, uint32_t slot, uint8_t cause, enum br_telling telling)
{
    const struct br_core *core = &engine->core;
    BR_ASSERT(!is_self(engine, slot));
    BR_ASSERT(br_view_is_live(&core->view, slot));
    struct br_dead dead = {.incarnation = core->view.incarnation[slot],
                           .node = br_core_name(core, slot),
                           .from = br_core_name(core, core->self),
                           .cause = cause};
    return become_dead(engine, slot, &dead, BRUIT_DEAD, telling);
}

void br_claim_revive(struct bruit_engine *engine, uint32_t slot)
{
    struct br_core *core = &engine->core;
    BR_ASSERT(core->view.state[slot] == BRUIT_DEAD);
    uint64_t checksum_before = core->view.checksum;
    believe(engine, slot, BRUIT_ALIVE, core->view.incarnation[slot]);
    core->view.cause[slot] = 0;
    br_successors_follow(&engine->gossip.successors, slot, checksum_before);
    br_hosts_changed(engine, slot, BRUIT_CHANGE_JOINED);
}

/* ---- reaping ---- */

static bool is_reapable(const struct br_core *core, uint32_t slot)
{
    return core->view.state[slot] >= BRUIT_DEAD &&
           br_time_since(core->view.since[slot], core->now) > core->config.gossip_to_the_dead;
}

/*
 * Unlike memberlist, we keep ourselves in our own table after we have left: programs ask who they are until the end.
 */
void br_claim_reap(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    for (uint32_t place = 0; place < core->view.count;) {
        uint32_t slot = core->view.order[place];
        if (is_self(engine, slot) || !is_reapable(core, slot)) {
            place++;
            continue;
        }
        br_hosts_changed(engine, slot, BRUIT_CHANGE_FORGOTTEN);
        engine->detector->forget(engine, slot);
        br_view_remove(&core->view, slot);
        /* The same members may return in other slots, and the view would have the same checksum again. */
        engine->gossip.successors.checksum = 0;
    }
}
