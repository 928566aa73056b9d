/*
 * Heartbeat gossip: carries out what an entry says of a member (docs/spec/heartbeats.md).
 *
 * detect/heartbeat/silence.h compares the numbers of the entry with ours. What follows from that depends on who is
 * meant:
 *
 *     a known member     what is newer is believed; what is older is corrected in the answer
 *     an unknown one     is added once we have its identity, unless the entry is old news of a member that died
 *     we ourselves       if the entry claims more than we have said, we take a greater generation
 *
 * Content that we lack is asked for in the answer (answer.c), and taken over when it comes (content.c).
 */
#include "base/check.h"
#include "base/time.h"
#include "engine/heartbeat/core.h"

#define REFUSED_QUIET (60 * BRUIT_SECOND)

/* ---- a known member ---- */

/*
 * A member that we declared dead or have forgotten sends us a message, but its heartbeat has hardly gone on: a virtual
 * machine was paused together with its clock, or the member lost its counter. It is alive, yet other members cannot
 * tell its heartbeats from old ones that arrive late. So we answer with the heartbeat that we would expect. The member
 * sees that this is more than it ever said and takes a new generation, which everybody believes at once.
 */
static void wake(struct br_heartbeat_exchange *x, uint32_t generation, uint32_t heartbeat, bruit_time silence)
{
    if (x->kind != BR_HEARTBEAT_DELTA) /* which is never answered */
        br_heartbeat_answer_with(
            x, &(struct br_heartbeat_entry){
                   .id = x->sender,
                   .generation = generation,
                   .heartbeat = br_heartbeat_expected(&x->engine->heartbeat, heartbeat, silence),
                   .version = 1}); /* not 0: we know its identity; see claim_self() */
}

/* Below `require`, a revoked host still reaches us. No claim brings it back, as none would add it (engine/claim.c). */
static bool refuse_if_revoked(struct bruit_engine *engine, uint32_t slot)
{
    struct br_core *core = &engine->core;
    if (BR_LIKELY(engine->tls == NULL) || br_view_is_live(&core->view, slot) ||
        !br_tls_bans_name(engine->tls, br_core_name(core, slot)))
        return false;
    br_core_drop(core, BRUIT_DROP_REVOKED);
    return true;
}

/* A heartbeat of a known member came. A greater one of a dead member brings it back, if it is great enough. */
static void hear_heartbeat(struct br_heartbeat_exchange *x, uint32_t slot, uint32_t heartbeat)
{
    struct bruit_engine *engine = x->engine;
    struct br_core *core = &engine->core;
    uint32_t known = core->pulse.heartbeat[slot];
    bool was_dead = core->view.state[slot] == BRUIT_DEAD;
    if (heartbeat <= known || (was_dead && refuse_if_revoked(engine, slot)))
        return;
    if (was_dead && !br_heartbeat_lives(&engine->heartbeat, slot, heartbeat)) {
        if (br_digest_find(&engine->digest, x->sender) == slot)
            wake(x, core->view.incarnation[slot], known, br_heartbeat_silence(&engine->heartbeat, slot));
        return;
    }
    core->pulse.heartbeat[slot] = heartbeat;
    br_heartbeat_arrived(&engine->heartbeat, slot);
    if (was_dead)
        br_heartbeat_become(engine, slot, BRUIT_ALIVE);
}

/* The member was restarted. That is believed whatever its state was, and the content of its former life is dropped. */
static void be_reborn(struct bruit_engine *engine, uint32_t slot, const struct br_heartbeat_entry *entry)
{
    BR_ASSERT_SLOW(entry->generation != engine->core.view.incarnation[slot]);
    struct br_core *core = &engine->core;
    BR_TRACE(&core->tracer, reborn, .node = br_core_name(core, slot), .generation = entry->generation);
    core->pulse.heartbeat[slot] = entry->heartbeat;
    core->pulse.version[slot] = 0;
    br_items_forget(&core->items, slot);
    br_view_believe(&core->view, slot, (enum bruit_state)core->view.state[slot], entry->generation,
                    core->now);
    br_heartbeat_begin(&engine->heartbeat, slot);
    if (core->view.state[slot] == BRUIT_ALIVE)
        br_digest_tell(&engine->digest, slot);
    if (!(entry->flags & BR_HEARTBEAT_LEFT))
        br_heartbeat_become(engine, slot, BRUIT_ALIVE);
    else if (core->view.state[slot] == BRUIT_ALIVE)
        br_heartbeat_become(engine, slot, BRUIT_LEFT);
}

/* Has the owner dropped tombstones that we never got? Then its entry replaces all items that we have. */
static bool is_behind_floor(const struct br_core *core, uint32_t slot, const struct br_heartbeat_entry *entry)
{
    uint32_t version = core->pulse.version[slot];
    const struct br_items_owner *owner = br_items_find(&core->items, slot);
    return entry->flags & BR_HEARTBEAT_RESET && version > 0 && version < entry->floor && owner != NULL &&
           entry->floor > owner->floor;
}

/*
 * The content of a known member: takes it over if it is in the entry, or asks for it if the entry shows that we lack
 * some.
 */
static int judge_content(struct br_heartbeat_exchange *x, uint32_t slot,
                         const struct br_heartbeat_entry *entry)
{
    const struct br_core *core = &x->engine->core;
    if (entry->generation != core->view.incarnation[slot])
        return 0;
    uint32_t version = core->pulse.version[slot];
    bool differs = entry->version == version && entry->tag != 0 && version != 0 &&
                   entry->tag != br_pulse_tag(&core->view, slot) &&
                   entry->heartbeat >= core->pulse.heartbeat[slot];
    bool resets = is_behind_floor(core, slot, entry);
    if (resets && entry->version < entry->floor) {
        /* The entry does not have all items, or is a lie: start again from nothing. */
        br_heartbeat_forget_content(x->engine, slot);
        br_heartbeat_want(x, entry, 0);
        return 0;
    }
    if (entry->flags & BR_HEARTBEAT_IDENTITY && differs)
        return br_heartbeat_take_identity(x->engine, slot, entry);
    if (entry->flags & (BR_HEARTBEAT_IDENTITY | BR_HEARTBEAT_ITEMS) && (entry->version > version || resets)) {
        if (version == 0 && !(entry->flags & BR_HEARTBEAT_IDENTITY))
            return 0; /* items of a life whose identity we do not have yet */
        return br_heartbeat_take_content(x->engine, slot, entry);
    }
    if (entry->version > version)
        br_heartbeat_want(x, entry, version);
    else if (differs)
        br_heartbeat_want(x, entry, 0); /* two members of one name: find out who the other one is */
    return 0;
}

/*
 * Counts a forged claim. If the member itself made it, the log says so: the member is kept out for a while and cannot
 * know why.
 */
static void refuse_entry(struct br_heartbeat_exchange *x, uint32_t slot,
                         const struct br_heartbeat_entry *entry)
{
    struct bruit_engine *engine = x->engine;
    struct br_core *core = &engine->core;
    uint32_t known = core->view.incarnation[slot];
    br_core_drop(core, BRUIT_DROP_HEARTBEAT_FORGED);
    if (entry->id != x->sender || entry->generation == known || core->now < engine->refused_quiet_until)
        return;
    engine->refused_quiet_until = br_time_add(core->now, REFUSED_QUIET);
    BR_TRACE(&core->tracer, generation_refused, .node = br_core_name(core, slot),
             .generation = entry->generation, .known = known);
}

static int claim_known(struct br_heartbeat_exchange *x, uint32_t slot, const struct br_heartbeat_entry *entry)
{
    BR_ASSERT_SLOW(slot != x->engine->core.self);
    BR_ASSERT_SLOW(slot < x->engine->core.pulse.capacity);
    struct bruit_engine *engine = x->engine;
    struct br_core *core = &engine->core;
    switch (br_heartbeat_relation(&engine->heartbeat, slot, entry)) {
    case BR_HEARTBEAT_FORGED: refuse_entry(x, slot, entry); return 0;
    case BR_HEARTBEAT_OLDER: br_heartbeat_correct(x, slot, entry); break;
    case BR_HEARTBEAT_REBORN:
        if (refuse_if_revoked(engine, slot))
            return 0;
        be_reborn(engine, slot, entry);
        break;
    case BR_HEARTBEAT_GONE: br_heartbeat_become(engine, slot, BRUIT_LEFT); break;
    case BR_HEARTBEAT_NEWER: hear_heartbeat(x, slot, entry->heartbeat); break;
    case BR_HEARTBEAT_SAME: break;
    }
    int status = judge_content(x, slot, entry);
    if (status == 0 && entry->generation == core->view.incarnation[slot] &&
        entry->version < core->pulse.version[slot] && entry->heartbeat >= core->pulse.heartbeat[slot])
        br_heartbeat_correct(x, slot, entry); /* not done above, since the heartbeat was not older */
    return status;
}

/* ---- ourselves ---- */

/* Somebody claims more of us than we have said, from a former life of ours or by lying: takes a greater generation. */
static void defend(struct bruit_engine *engine, const struct br_heartbeat_entry *entry)
{
    struct br_core *core = &engine->core;
    uint32_t generation = br_heartbeat_outbid(&engine->heartbeat, entry->generation);
    if (generation == 0)
        return;
    BR_TRACE(&core->tracer, generation_raised, .theirs = entry->generation, .heartbeat = entry->heartbeat,
             .ours = generation);
    core->incarnation = generation;
    br_view_believe(&core->view, core->self, (enum bruit_state)core->view.state[core->self], generation,
                    core->now);
    br_digest_tell(&engine->digest, core->self);
    br_event_end(engine, &(struct bruit_event){.type = BRUIT_EVENT_GENERATION, .node = core->self});
}

/*
 * The entry says that our name lives at another address. That may be a former life of ours. But if we have outbid such
 * a claim already, somebody else is alive with our name (detect/heartbeat/silence.h): then program and log are told,
 * and the one of the two that started later gives way. False: that is us.
 */
static bool may_outbid(struct bruit_engine *engine, const struct br_alive *other)
{
    struct br_heartbeat *hb = &engine->heartbeat;
    if (br_heartbeat_is_contested(hb)) {
        br_claim_conflict(engine, engine->core.self, other);
        if (br_heartbeat_is_young(hb))
            return false;
    }
    br_heartbeat_contest(hb);
    return true;
}

/* Does the entry claim more of us than we have said? A different identity counts only with our latest version. */
static bool knows_more(const struct br_core *core, const struct br_heartbeat_entry *entry)
{
    uint32_t version = core->pulse.version[core->self];
    bool is_other = entry->tag != 0 && entry->tag != br_pulse_tag(&core->view, core->self);
    if (entry->generation != core->incarnation)
        return entry->generation > core->incarnation;
    return entry->heartbeat > core->pulse.heartbeat[core->self] || entry->flags & BR_HEARTBEAT_LEFT ||
           entry->version > version || (entry->version == version && is_other);
}

static void claim_self(struct br_heartbeat_exchange *x, const struct br_heartbeat_entry *entry)
{
    struct bruit_engine *engine = x->engine;
    struct br_core *core = &engine->core;
    struct br_alive identity = entry->identity;
    bool is_other = entry->tag != 0 && entry->tag != br_pulse_tag(&core->view, core->self);
    if (core->leaving)
        return;
    if (entry->generation > BR_HEARTBEAT_GENERATION_MAX) {
        br_core_drop(core, BRUIT_DROP_HEARTBEAT_FORGED);
    } else if (!knows_more(core, entry)) {
        br_heartbeat_correct(x, core->self, entry);
    } else if (entry->flags & BR_HEARTBEAT_IDENTITY) {
        if (!br_claim_is_fit(engine, &identity) ||
            br_fragment_same_address(br_core_fragment(core, core->self), &identity) ||
            may_outbid(engine, &identity))
            defend(engine, entry);
    } else if (is_other && br_heartbeat_is_contested(&engine->heartbeat)) {
        br_heartbeat_want(x, entry, 0); /* first find out whether that is another member */
    } else if (entry->version == 0 && br_heartbeat_is_contested(&engine->heartbeat) &&
               br_heartbeat_is_young(&engine->heartbeat)) {
        /* The sender does not know the identity behind its claim. Wait for somebody who does. */
    } else {
        defend(engine, entry);
    }
}

/* ---- somebody unknown ---- */

/*
 * An entry that is older than the grave of its member: may the member be added all the same? Not if the entry is old
 * news. If the member itself sent it, it is told how to be believed; see wake(). But if that would take too many
 * generations, the numbers in the grave were forged by somebody, and the member is added at once.
 */
static bool may_rise(struct br_heartbeat_exchange *x, const struct br_heartbeat_entry *entry,
                     const struct br_grave *grave)
{
    bool is_itself = entry->id == x->sender;
    if (is_itself && grave->generation - entry->generation > BR_HEARTBEAT_GENERATION_STEP)
        return true;
    br_core_drop(&x->engine->core, BRUIT_DROP_HEARTBEAT_BURIED);
    if (is_itself)
        wake(x, grave->generation, grave->heartbeat, br_time_since(grave->since, x->engine->core.now));
    return false;
}

static int add_member(struct bruit_engine *engine, const struct br_heartbeat_entry *entry,
                      const struct br_alive *identity)
{
    BR_ASSERT_SLOW(entry->generation > 0);
    struct br_core *core = &engine->core;
    uint32_t record = br_roster_intern(core->roster, identity);
    uint32_t slot = record == 0 ? 0 : br_heartbeat_add(engine, record, entry->generation, entry->heartbeat);
    if (slot == 0) {
        if (record != 0)
            br_roster_drop(core->roster, record);
        return BRUIT_ENOMEM;
    }
    int status = entry->flags & BR_HEARTBEAT_ITEMS ? br_heartbeat_take_items(engine, slot, entry) : 0;
    core->pulse.version[slot] = status == 0 ? entry->version : 0;
    br_digest_tell(&engine->digest, slot);
    br_hosts_changed(engine, slot, BRUIT_CHANGE_JOINED);
    br_claim_own_capabilities(engine, slot, identity->capabilities);
    br_life_follow_version(engine, slot);
    return status == BRUIT_EFULL ? 0 : status;
}

static int claim_unknown(struct br_heartbeat_exchange *x, const struct br_heartbeat_entry *entry)
{
    struct br_core *core = &x->engine->core;
    struct br_alive identity = entry->identity;
    const struct br_grave *grave = br_heartbeat_grave(&x->engine->heartbeat, entry);
    if (grave != NULL && !may_rise(x, entry, grave))
        return 0;
    if (entry->generation == 0 || entry->generation > BR_HEARTBEAT_GENERATION_MAX) {
        br_core_drop(core, BRUIT_DROP_HEARTBEAT_FORGED);
        return 0;
    }
    if (entry->flags & BR_HEARTBEAT_LEFT)
        return 0;
    if (!(entry->flags & BR_HEARTBEAT_IDENTITY)) {
        br_heartbeat_want(x, entry, 0);
        return 0;
    }
    if (!br_claim_is_fit(x->engine, &identity))
        return 0;
    if (core->view.count >= core->config.members_max) {
        br_core_drop(core, BRUIT_DROP_MEMBERS_FULL);
        return 0;
    }
    return add_member(x->engine, entry, &identity);
}

/* ---- claims ---- */

int br_heartbeat_claim(struct br_heartbeat_exchange *x, const struct br_heartbeat_entry *entry)
{
    uint32_t slot = br_digest_find(&x->engine->digest, entry->id);
    if (entry->flags & BR_HEARTBEAT_IDENTITY && br_heartbeat_id(entry->identity.node) != entry->id) {
        br_core_drop(&x->engine->core, BRUIT_DROP_BAD_ALIVE);
        return 0;
    }
    if (entry->flags & BR_HEARTBEAT_WANTED) {
        br_heartbeat_answer_wanted(x, slot, entry);
        return 0;
    }
    if (x->kind == BR_HEARTBEAT_PULL) { /* they only ask */
        if (slot != 0)
            br_heartbeat_correct(x, slot, entry);
        return 0;
    }
    if (slot == 0)
        return claim_unknown(x, entry);
    if (slot != x->engine->core.self)
        return claim_known(x, slot, entry);
    claim_self(x, entry);
    return 0;
}

void br_heartbeat_claim_counter(struct br_heartbeat_exchange *x, uint32_t slot, uint32_t heartbeat)
{
    struct bruit_engine *engine = x->engine;
    const struct br_core *core = &engine->core;
    const struct br_heartbeat_entry claim = {.generation = core->view.incarnation[slot],
                                             .heartbeat = heartbeat,
                                             .version = core->pulse.version[slot]};
    if (heartbeat <= core->pulse.heartbeat[slot])
        return;
    if (slot == core->self)
        claim_self(x, &claim);
    else if (br_heartbeat_relation(&engine->heartbeat, slot, &claim) == BR_HEARTBEAT_NEWER)
        hear_heartbeat(x, slot, heartbeat);
    else
        br_core_drop(&engine->core, BRUIT_DROP_HEARTBEAT_FORGED);
}
