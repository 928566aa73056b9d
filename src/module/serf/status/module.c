/*
 * Serf's member status: a module based on the engine's membership (docs/spec/wire/serf.md, sections 4 to 6 and
 * 13).
 *
 * The member table (member_table.h), the *roll* in identifiers, is Serf's list of members. It follows what the
 * engine finds out (joined, failed, left, updated) and what members announce of themselves (join and leave
 * intents: intent.c). A member that stops answering after it has announced that it leaves has *left*; one that
 * just stops has *failed*.
 *
 * Timers, which run only while they have something to do:
 *   reap        every reap_interval: erases members that failed or left long ago, and old intents; and adds members for
 *               which there was no memory when they joined, and events for which there was no room
 *   reconnect   every reconnect_interval: with some probability, one state exchange with a failed member
 *   prune       erases a leaving member, broadcast_timeout + leave_propagate_delay after that was asked for
 *   remind      tells a live member that it is said to have left (stale_leaves.c)
 *   goodbye     ends the wait for our own leave intent to be told: shortly after it was, or after broadcast_timeout
 *   removals    the same for the intent of each force-leave (force_leave.c)
 *
 * Unlike Serf, we wait for a prune with a timer, where Serf sleeps while it holds the lock on its members; and the
 * numbers of kept intents and of former members are bounded.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "base/time.h"
#include "codec/serf.h"
#include "module/serf/status/core.h"

static struct bruit_status_member describe_status(const struct br_status *s, uint32_t entry)
{
    struct bruit_status_member member;
    br_roll_describe(&s->roll, entry, &member);
    return member;
}

/* ------------------------------------------------------------------ telling the program and the log */

/* The event's data is a copy of the member, its name and its metadata, since the member may be gone when it is read. */
#define EVENT_SIZE_MAX (sizeof(struct bruit_status_member) + BRUIT_NAME_MAX + BRUIT_META_MAX)

static int queue_event(struct br_status *s, uint32_t entry, uint32_t change)
{
    uint8_t data[EVENT_SIZE_MAX];
    struct bruit_status_member member = describe_status(s, entry);
    if (change == BRUIT_MEMBER_FAILED && member.status != BRUIT_STATUS_FAILED) {
        member.status = BRUIT_STATUS_FAILED;
        member.cause = (enum bruit_cause)s->roll.entries[entry].last_cause;
    }
    if (member.meta.size > BRUIT_META_MAX)
        member.meta.size = BRUIT_META_MAX;
    struct br_writer w;
    br_writer_init(&w, data, sizeof data);
    br_write_bytes(&w, br_bytes(&member, sizeof member));
    br_write_bytes(&w, member.name);
    br_write_bytes(&w, member.meta);
    BR_ASSERT_SLOW(!w.failed);
    struct bruit_event event = {.type = BRUIT_EVENT_STATUS,
                                .node = s->roll.entries[entry].node,
                                .changes = change,
                                .data = br_writer_bytes(&w)};
    return bruit_host_emit(s->host, &event);
}

/*
 * Queues the untold changes of a member, in the order that ends with its present status. Changes that find no room
 * wait for the reap timer, so a program never gets an update or a failure without the join before it.
 */
static void emit_untold(struct br_status *s, uint32_t entry)
{
    static const uint8_t orders[2][5] = {
        {BRUIT_MEMBER_FAILED, BRUIT_MEMBER_LEAVE, BRUIT_MEMBER_JOIN, BRUIT_MEMBER_UPDATE, BRUIT_MEMBER_REAP},
        {BRUIT_MEMBER_JOIN, BRUIT_MEMBER_UPDATE, BRUIT_MEMBER_FAILED, BRUIT_MEMBER_LEAVE, BRUIT_MEMBER_REAP},
    };
    struct br_roll_entry *e = &s->roll.entries[entry];
    const uint8_t *order = orders[e->status >= BRUIT_STATUS_LEFT];
    for (size_t i = 0; i < sizeof orders[0]; i++) {
        if (e->untold & order[i] && queue_event(s, entry, order[i]) != 0) {
            s->has_untold = true;
            br_status_arm_timers(s);
            return;
        }
        e->untold &= (uint8_t)~order[i];
    }
}

static void emit_status(struct br_status *s, uint32_t entry, uint8_t change)
{
    struct br_roll_entry *e = &s->roll.entries[entry];
    if (change == BRUIT_MEMBER_FAILED)
        e->untold &= (uint8_t)~BRUIT_MEMBER_LEAVE; /* an earlier leave would be reported after this failure */
    e->untold |= change;
    br_stored_note(s, entry);
    br_reach_review_soon(s);
    emit_untold(s, entry);
    if (e->untold != 0)
        br_host_event_lost(s->host, br_roll_name(&s->roll, entry));
}

static void emit_all_untold(struct br_status *s)
{
    if (!s->has_untold)
        return;
    s->has_untold = false;
    for (uint32_t i = 0; i < s->roll.used; i++)
        emit_untold(s, i);
}

static void report_join(struct br_status *s, uint32_t entry)
{
    struct bruit_status_member member = describe_status(s, entry);
    BR_TRACE(s->tracer, member_join, .name = member.name, .ip = member.addr);
    br_timeout_tag_check(s, entry);
    emit_status(s, entry, BRUIT_MEMBER_JOIN);
}

void br_status_report_leave(struct br_status *s, uint32_t entry, bool forced)
{
    BR_ASSERT_SLOW(s->roll.entries[entry].status == BRUIT_STATUS_LEFT);
    struct bruit_status_member member = describe_status(s, entry);
    if (forced)
        BR_TRACE(s->tracer, member_leave_forced, .name = member.name, .ip = member.addr);
    else
        BR_TRACE(s->tracer, member_leave, .name = member.name, .ip = member.addr);
    emit_status(s, entry, BRUIT_MEMBER_LEAVE);
}

static void report_failed(struct br_status *s, uint32_t entry)
{
    struct bruit_status_member member = describe_status(s, entry);
    BR_TRACE(s->tracer, member_failed, .name = member.name, .ip = member.addr);
    s->roll.entries[entry].last_cause = member.cause & 7;
    emit_status(s, entry, BRUIT_MEMBER_FAILED);
}

static void report_update(struct br_status *s, uint32_t entry)
{
    BR_TRACE(s->tracer, member_update, .name = br_roll_name(&s->roll, entry));
    br_timeout_tag_check(s, entry);
    emit_status(s, entry, BRUIT_MEMBER_UPDATE);
}

/* ------------------------------------------------------------------ the timers' grids */

static void arm(bruit_time *timer, bruit_time now, bruit_time interval)
{
    if (*timer == BRUIT_NEVER && interval != 0)
        *timer = br_time_add(now, interval);
}

void br_status_arm_timers(struct br_status *s)
{
    const uint32_t *count = s->roll.count;
    if (count[BRUIT_STATUS_FAILED] > 0)
        arm(&s->reconnect_at, bruit_host_now(s->host), s->options.reconnect_interval);
    if (count[BRUIT_STATUS_FAILED] > 0 || count[BRUIT_STATUS_LEFT] > 0 || s->intents.count > 0 || s->pruned.count > 0 ||
        s->is_behind || s->has_untold)
        arm(&s->reap_at, bruit_host_now(s->host), s->options.reap_interval);
}

/* ------------------------------------------------------------------ erasing */

static void set_prune(struct br_status *s, uint32_t entry, bruit_time at)
{
    bruit_time *prune_at = &s->roll.entries[entry].prune_at;
    if (*prune_at != BRUIT_NEVER)
        s->prune_count--;
    if (at != BRUIT_NEVER)
        s->prune_count++;
    *prune_at = at;
}

static void erase(struct br_status *s, uint32_t entry, bool forced)
{
    struct bruit_status_member member = describe_status(s, entry);
    if (forced) {
        BR_TRACE(s->tracer, member_reap_forced, .name = member.name, .ip = member.addr);
        br_reach_note_pruned(s, entry);
    } else {
        BR_TRACE(s->tracer, member_reap, .name = member.name);
    }
    emit_status(s, entry, BRUIT_MEMBER_REAP);
    set_prune(s, entry, BRUIT_NEVER);
    br_stored_forget(s, member.name);
    br_roll_erase(&s->roll, entry);
}

void br_status_cancel_prune(struct br_status *s, uint32_t entry)
{
    set_prune(s, entry, BRUIT_NEVER);
}

/* Section 5.8: a member that is still leaving gets the time to be seen to leave. */
void br_status_prune(struct br_status *s, uint32_t entry)
{
    if (s->roll.entries[entry].status == BRUIT_STATUS_LEAVING) {
        bruit_time wait = br_time_add(s->options.broadcast_timeout, s->options.leave_propagate_delay);
        set_prune(s, entry, br_time_add(bruit_host_now(s->host), wait));
        return;
    }
    erase(s, entry, true);
}

static void prune_due(struct br_status *s, bruit_time now)
{
    for (uint32_t i = 0; i < s->roll.used && s->prune_count > 0; i++) {
        struct br_roll_entry *entry = &s->roll.entries[i];
        if (!entry->used || entry->prune_at > now)
            continue;
        set_prune(s, i, BRUIT_NEVER);
        if (entry->status == BRUIT_STATUS_LEAVING || entry->status == BRUIT_STATUS_LEFT)
            erase(s, i, true);
    }
}

/* ------------------------------------------------------------------ what the engine finds out */

/* Section 5.2: an intent that came before its member gives it its first status time. */
static void apply_recent_intent(struct br_status *s, uint32_t entry)
{
    const struct br_intent *intent = br_intents_find(&s->intents, br_roll_name(&s->roll, entry));
    if (intent == NULL)
        return;
    s->roll.entries[entry].status_time = intent->time;
    s->roll.entries[entry].is_time_synced = !intent->is_leave; /* a kept join may come from a sync */
    if (intent->is_leave) {
        br_status_set_leaving(s, entry);
        br_stale_leave_member_joined(s, entry);
    }
}

/* A member that has left is listed as alive again. With the same run ID that may be stale gossip. Another run ID
 * proves a new process. */
static void confirm_other_life(struct br_status *s, uint32_t entry, bruit_node node)
{
    struct br_roll_entry *e = &s->roll.entries[entry];
    if (e->copy != NULL && bruit_member_succession(s->roll.engine, node, e->copy->life) == BRUIT_PROCESS_REPLACED)
        e->is_unconfirmed = false;
}

/* Section 5.3. The status time of a returning member is kept. */
void br_status_add_member(struct br_status *s, bruit_node node)
{
    struct bruit_member member;
    if (bruit_member_get(s->roll.engine, node, &member) != 0)
        return;
    uint32_t entry = br_roll_find(&s->roll, member.name);
    bool is_new = entry == BR_ROLL_NONE;
    if (is_new) {
        entry = br_roll_add(&s->roll, node);
    } else {
        if (s->roll.entries[entry].status == BRUIT_STATUS_FAILED)
            br_host_note_return(s->host, s->roll.entries[entry].leave_time);
        confirm_other_life(s, entry, node);
    }
    if (entry == BR_ROLL_NONE || br_roll_bind(&s->roll, entry, node) != 0) {
        BR_TRACE(s->tracer, event_lost, .name = member.name);
        s->is_behind = true;
        br_status_arm_timers(s);
        return;
    }
    br_roll_set_status(&s->roll, entry, BRUIT_STATUS_ALIVE);
    s->roll.entries[entry].leave_time = 0;
    br_reach_member_listed(s, entry);
    set_prune(s, entry, BRUIT_NEVER);
    if (is_new)
        apply_recent_intent(s, entry);
    report_join(s, entry);
}

/* Adds the members that joined while there was no memory for them. The engine tells us of each only once. */
static void catch_up(struct br_status *s)
{
    struct bruit_member member;
    if (!s->is_behind)
        return;
    s->is_behind = false;
    for (bruit_node node = 0; (node = br_host_next_live(s->host, node, &member)) != 0;)
        if (br_roll_of_node(&s->roll, node) == BR_ROLL_NONE)
            br_status_add_member(s, node);
}

/* A member that has left, and that only gossip has revived, is reported as left again when it fails. But a crash
 * proves that a process ran after the leave, so that is reported as failed. */
static bool is_still_left(const struct br_status *s, const struct br_roll_entry *e)
{
    struct bruit_member member;
    return e->is_unconfirmed &&
           (bruit_member_get(s->roll.engine, e->node, &member) != 0 || member.cause != BRUIT_CAUSE_CRASHED);
}

/* If a new process has replaced the one that left, the leave must not make a later failure of the new one count as
 * left. */
static bool has_been_replaced(const struct br_status *s, const struct br_roll_entry *e)
{
    struct bruit_member member;
    return bruit_member_get(s->roll.engine, e->node, &member) == 0 && member.cause == BRUIT_CAUSE_RESTARTED;
}

/*
 * Section 5.4: what was announced decides between left and failed. Unlike Serf we also count memberlist's leave
 * message, because it can overtake the leave intent. And a member that left stays left if only the sync of a stale
 * peer has revived it.
 */
static void member_gone(struct br_status *s, uint32_t entry, bool said_goodbye)
{
    struct br_roll_entry *e = &s->roll.entries[entry];
    if (e->status != BRUIT_STATUS_LEAVING && e->status != BRUIT_STATUS_ALIVE)
        return;
    e->is_superseded &= !said_goodbye;
    bool announced = said_goodbye || is_still_left(s, e) || e->status == BRUIT_STATUS_LEAVING;
    br_roll_set_status(&s->roll, entry, announced ? BRUIT_STATUS_LEFT : BRUIT_STATUS_FAILED);
    e->leave_time = bruit_host_now(s->host);
    e->is_unconfirmed &= !has_been_replaced(s, e);
    if (!announced)
        br_reach_member_failed(s, entry);
    if (announced)
        br_status_report_leave(s, entry, false);
    else
        report_failed(s, entry);
    br_status_arm_timers(s);
}

/*
 * The engine forgets a member, but it stays in the table for a day. There may be as many such members as the
 * engine may know in all; otherwise somebody who lets made-up names come and go would fill our memory and every
 * state exchange. When there are too many, a random one is erased, which is most likely a made-up one as well.
 */
static void keep_on_roll(struct br_status *s, uint32_t entry)
{
    BR_ASSERT_SLOW(s->roll.entries[entry].status >= BRUIT_STATUS_LEFT);
    uint32_t other = entry;
    s->roll.entries[entry].is_unconfirmed = s->roll.entries[entry].status == BRUIT_STATUS_LEFT;
    if (br_roll_kept(&s->roll) >= bruit_host_config(s->host)->members_max) {
        while (!br_roll_is_kept(&s->roll, other))
            other = (uint32_t)bruit_host_random_below(s->host, s->roll.used);
        erase(s, other, false);
    }
    bool is_life_over = br_host_goodbye_life(s->host, s->roll.entries[entry].node) != 0;
    if (br_roll_unbind(&s->roll, entry) != 0)
        erase(s, entry, false);
    else
        s->roll.entries[entry].copy->is_life_over = is_life_over;
}

bool br_status_knows_nobody(const struct br_status *s)
{
    size_t self = br_host_self(s->host).state <= BRUIT_SUSPECT ? 1 : 0;
    return bruit_member_alive_count(s->roll.engine) == self;
}

/* The last other member is gone, so our broadcasts would never end. We let the timers end the waits for them,
 * because a hook must not change members. */
static void expire_waits(struct br_status *s)
{
    if (s->goodbye != 0)
        s->goodbye_deadline = bruit_host_now(s->host);
    br_force_leaves_expire(s);
}

static void status_on_member(void *self, bruit_node node, uint32_t changes)
{
    struct br_status *s = self;
    /* A member that refutes a suspicion is alive, even after a prune. */
    bool was_pruned = changes & BRUIT_CHANGE_CLEARED && br_roll_of_node(&s->roll, node) == BR_ROLL_NONE;
    if (changes & BRUIT_CHANGE_JOINED &&
        br_roll_find(&s->roll, bruit_member_name(s->roll.engine, node)) != BR_ROLL_NONE)
        br_host_member_returned(s->host);
    if (changes & BRUIT_CHANGE_JOINED || was_pruned)
        br_status_add_member(s, node);
    if (changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT) && br_status_knows_nobody(s))
        expire_waits(s);
    uint32_t entry = br_roll_of_node(&s->roll, node);
    if (entry == BR_ROLL_NONE)
        return;
    if (changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT))
        member_gone(s, entry, (changes & BRUIT_CHANGE_LEFT) != 0);
    else if (changes & BRUIT_CHANGE_UPDATED && s->roll.entries[entry].status < BRUIT_STATUS_LEFT)
        report_update(s, entry);
    s->reach.may_miss_live |= (changes & BRUIT_CHANGE_EVIDENCE) && !br_status_is_self(s, entry);
    if (!br_status_is_self(s, entry) || changes & BRUIT_CHANGE_EVIDENCE)
        br_reach_review_soon(s);
    if (changes & BRUIT_CHANGE_EVIDENCE && s->roll.entries[entry].status == BRUIT_STATUS_FAILED)
        br_stored_note(s, entry);
    if (changes & BRUIT_CHANGE_FORGOTTEN)
        keep_on_roll(s, entry);
    else if (changes & (BRUIT_CHANGE_CLEARED | BRUIT_CHANGE_UPDATED))
        s->roll.entries[entry].is_unconfirmed = false;
}

static void status_on_ack(void *self, bruit_node node, bruit_time rtt, struct bruit_bytes payload)
{
    struct br_status *s = self;
    uint32_t entry = br_roll_of_node(&s->roll, node);
    (void)rtt;
    (void)payload;
    if (entry == BR_ROLL_NONE) {
        br_stale_leave_member_answered(s, node);
        return;
    }
    s->roll.entries[entry].is_unconfirmed = false;
}

/* ------------------------------------------------------------------ joining and leaving */

static void on_joined(void *self, uint32_t contacted, uint32_t flags)
{
    (void)flags;
    if (contacted > 0)
        br_status_announce(self);
}

static bool is_anybody_else_alive(const struct br_status *s)
{
    uint32_t self = br_roll_of_node(&s->roll, bruit_member_self(s->roll.engine));
    bool is_alive = self != BR_ROLL_NONE && s->roll.entries[self].status == BRUIT_STATUS_ALIVE;
    return s->roll.count[BRUIT_STATUS_ALIVE] > (is_alive ? 1u : 0u);
}

/*
 * Serf reports a member as failed if memberlist's leave message comes before the intent, while bruit reports it as
 * left (member_gone()). A member of unknown traits may be Serf. So may a failed one that still gets our gossip.
 */
static bool may_anybody_need_intent(const struct br_status *s)
{
    for (uint32_t i = 0; i < s->roll.used; i++) {
        const struct br_roll_entry *e = &s->roll.entries[i];
        if (e->used && e->status != BRUIT_STATUS_LEFT && e->node != 0 &&
            !bruit_member_has_trait(s->roll.engine, e->node, BRUIT_TRAIT_MORE_TRAITS))
            return true;
    }
    return false;
}

/* Section 5.10, steps 2 to 4. True: the engine must wait with memberlist's leave message until our intent is
 * gossiped. */
static bool status_on_leave(void *self)
{
    struct br_status *s = self;
    uint8_t buffer[BR_STATUS_INTENT_SIZE_MAX];
    br_stored_forget_all(s);
    s->leaving = true;
    struct bruit_bytes message = br_status_make_leave(s, buffer, br_host_self(s->host).name, false);
    if (!is_anybody_else_alive(s))
        return false;
    bruit_handle intent = bruit_host_broadcast(s->host, message, 0);
    if (!may_anybody_need_intent(s))
        return false;
    s->goodbye = intent;
    s->goodbye_deadline = br_time_add(bruit_host_now(s->host), s->options.broadcast_timeout);
    return s->goodbye != 0;
}

static void end_goodbye(struct br_status *s)
{
    BR_ASSERT(s->leaving);
    s->goodbye = 0;
    s->goodbye_deadline = BRUIT_NEVER;
    bruit_host_leave_ready(s->host);
}

/*
 * memberlist's leave message follows the last transmission of our leave intent after this time. Serf handles
 * waiting messages newest first. If it had both at once, it would report us as failed.
 */
#define INTENT_LEAD (100 * BRUIT_MILLISECOND)

static void on_broadcast_done(void *self, bruit_handle handle, int status)
{
    struct br_status *s = self;
    (void)status; /* a broadcast that was given up has ended too */
    if (handle == s->goodbye)
        s->goodbye_deadline = br_time_min(s->goodbye_deadline, br_time_add(bruit_host_now(s->host), INTENT_LEAD));
    br_force_leaves_broadcast_done(s, handle);
}

/* ------------------------------------------------------------------ time */

static bruit_time status_deadline(const void *self)
{
    const struct br_status *s = self;
    bruit_time next = br_time_min(s->goodbye_deadline, br_time_min(s->reap_at, s->reconnect_at));
    next = br_time_min(next, br_time_min(s->reach.review_at, s->remind_at));
    next = br_time_min(next, br_time_min(br_rejoin_deadline(s), s->stored.save_at));
    next = br_time_min(next, br_time_min(br_status_listing_deadline(s), s->tally.sample_at));
    next = br_time_min(next, br_force_leaves_deadline(s));
    for (uint32_t i = 0; i < s->roll.used && s->prune_count > 0; i++)
        if (s->roll.entries[i].used)
            next = br_time_min(next, s->roll.entries[i].prune_at);
    return next;
}

/* How long a member that has failed or left stays in the table. A time that the program chooses always holds. */
static bruit_time retention_of(const struct br_status *s, uint32_t entry)
{
    const struct bruit_env *env = br_host_env(s->host);
    bool has_left = s->roll.entries[entry].status == BRUIT_STATUS_LEFT;
    bruit_time usual =
        has_left ? s->options.tombstone_timeout : br_status_shorten_timeout(s, br_timeout_tag_seconds(s, entry));
    bruit_time kept = br_reach_must_remember(s, entry) ? BRUIT_NEVER : usual;
    if (env->reconnect_timeout == NULL)
        return kept;
    struct bruit_status_member gone = describe_status(s, entry);
    struct bruit_member member = {.state = has_left ? BRUIT_LEFT : BRUIT_DEAD,
                                  .since = gone.leave_time,
                                  .name = gone.name,
                                  .meta = gone.meta,
                                  .addr = gone.addr,
                                  .is_self = gone.is_self};
    memcpy(member.versions, gone.versions, sizeof member.versions);
    bruit_time chosen = env->reconnect_timeout(env->context, &member, usual);
    return chosen == usual ? kept : chosen;
}

static bool is_expired(const struct br_status *s, uint32_t index)
{
    const struct br_roll_entry *entry = &s->roll.entries[index];
    return (entry->status == BRUIT_STATUS_FAILED || entry->status == BRUIT_STATUS_LEFT) &&
           br_time_since(entry->leave_time, bruit_host_now(s->host)) > retention_of(s, index);
}

static void reap(struct br_status *s)
{
    catch_up(s);
    emit_all_untold(s);
    br_tally_review(s);
    for (uint32_t i = 0; i < s->roll.used; i++)
        if (s->roll.entries[i].used && is_expired(s, i))
            erase(s, i, false);
    if (bruit_host_now(s->host) > s->options.intent_timeout)
        br_intents_expire(&s->intents, bruit_host_now(s->host) - s->options.intent_timeout);
    br_intents_expire(&s->pruned, br_time_since(s->options.tombstone_timeout, bruit_host_now(s->host)));
}

void br_status_reconnect(struct br_status *s, uint32_t entry)
{
    BR_ASSERT(s->roll.entries[entry].status == BRUIT_STATUS_FAILED);
    struct bruit_status_member member = describe_status(s, entry);
    BR_TRACE(s->tracer, reconnecting, .name = member.name, .addr = member.addr);
    (void)br_host_reconnect(s->host, member.name, &member.addr); /* there is a next time */
}

/* The nth of the failed members. */
static uint32_t failed_at(const struct br_status *s, uint64_t n)
{
    BR_ASSERT(n < s->roll.count[BRUIT_STATUS_FAILED]);
    for (uint32_t i = 0;; i++) {
        const struct br_roll_entry *entry = &s->roll.entries[i];
        if (entry->used && entry->status == BRUIT_STATUS_FAILED && n-- == 0)
            return i;
    }
}

/*
 * Section 13. Each member tries with a probability of failed / alive, so that the whole cluster makes about one attempt
 * for each failed member.
 */
static void reconnect(struct br_status *s)
{
    br_status_dismiss_revoked(s); /* without memory, a revoked member may have failed instead of leaving */
    uint64_t failed = s->roll.count[BRUIT_STATUS_FAILED];
    uint64_t rest = br_roll_count(&s->roll) - failed - s->roll.count[BRUIT_STATUS_LEFT];
    if (failed == 0 || (rest > 0 && bruit_host_random_below(s->host, rest) >= failed))
        return;
    br_status_reconnect(s, failed_at(s, bruit_host_random_below(s->host, failed)));
}

static bool is_due(bruit_time *timer, bruit_time now)
{
    if (*timer > now)
        return false;
    *timer = BRUIT_NEVER;
    return true;
}

static void status_on_time(void *self)
{
    struct br_status *s = self;
    bruit_time now = bruit_host_now(s->host);
    if (is_due(&s->goodbye_deadline, now))
        end_goodbye(s);
    br_force_leaves_tick(s);
    prune_due(s, now);
    if (is_due(&s->remind_at, now))
        br_stale_leave_review(s);
    if (is_due(&s->reap_at, now))
        reap(s);
    if (is_due(&s->reconnect_at, now))
        reconnect(s);
    br_rejoin_tick(s);
    if (br_status_listing_deadline(s) <= now)
        br_status_announce_listing(s);
    if (s->reach.review_at <= now) {
        br_reach_review(s);
        br_stored_review_soon(s);
    }
    br_tally_tick(s);
    if (s->stored.save_at <= now)
        br_stored_save(s);
    br_status_arm_timers(s);
}

/* ------------------------------------------------------------------ start and end */

void bruit_status_options_default(struct bruit_status_options *options)
{
    *options = (struct bruit_status_options){
        .struct_size = sizeof *options,
        .reconnect_interval = 30 * BRUIT_SECOND,
        .reconnect_timeout = 24 * 3600 * BRUIT_SECOND,
        .tombstone_timeout = 24 * 3600 * BRUIT_SECOND,
        .reap_interval = 15 * BRUIT_SECOND,
        .intent_timeout = 300 * BRUIT_SECOND,
        .broadcast_timeout = 5 * BRUIT_SECOND,
        .leave_propagate_delay = BRUIT_SECOND,
        .cut_off_timeout = 900 * BRUIT_SECOND,
    };
}

static int status_init(void *self, struct bruit_host *host)
{
    struct br_status *s = self;
    struct br_alloc *alloc = br_host_alloc(host);
    uint8_t key[16];
    br_store_u64(key, bruit_host_random(host));
    br_store_u64(key + 8, bruit_host_random(host));
    s->host = host;
    s->tracer = br_host_tracer(host);
    bruit_status_options_default(&s->options);
    br_host_set_recall(host, br_reach_recall);
    s->is_newcomer = true;
    br_host_set_count_keeper(host, &br_reach_keeper);
    br_host_set_on_reached(host, br_reach_member_answered);
    br_host_set_on_revocation(host, br_status_dismiss_revoked);
    br_lamport_init(&s->clock);
    br_roll_init(&s->roll, alloc, bruit_host_engine(host), key);
    br_intents_init(&s->intents, alloc, key);
    br_intents_init(&s->pruned, alloc, key);
    br_namelist_init(&s->left, alloc, key);
    s->goodbye_deadline = s->reap_at = s->reconnect_at = s->reach.review_at = BRUIT_NEVER;
    s->remind_at = s->stored.save_at = s->tally.sample_at = BRUIT_NEVER;
    for (size_t i = 0; i < BR_FORCE_LEAVES_MAX; i++)
        s->removals[i].deadline = BRUIT_NEVER;
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .on_process = br_status_on_process,
                                                        .on_stop = br_status_on_stop,
                                                        .on_flush = br_status_on_flush});
}

static void status_fini(void *self)
{
    struct br_status *s = self;
    br_rejoin_fini(s);
    br_roll_fini(&s->roll);
    br_intents_fini(&s->intents);
    br_intents_fini(&s->pruned);
    br_namelist_fini(&s->left);
}

static const uint8_t status_message_types[] = {BR_SERF_LEAVE, BR_SERF_JOIN};
static const char *const status_section_keys[] = {"LTime",     "LeftMembers", "StatusLTimes",
                                                  "Unreached", "Missing",     "Fates"};

const struct bruit_module bruit_status_module = {
    .struct_size = sizeof bruit_status_module,
    .name = "status",
    .state_size = sizeof(struct br_status),
    .message_types = status_message_types,
    .message_type_count = sizeof status_message_types,
    .section_keys = status_section_keys,
    .section_key_count = sizeof status_section_keys / sizeof status_section_keys[0],
    .init = status_init,
    .fini = status_fini,
    .on_member = status_on_member,
    .on_ack = status_on_ack,
    .on_message = br_status_on_message,
    .on_broadcast_done = on_broadcast_done,
    .export_section = br_status_export_section,
    .merge_sections = br_status_merge_sections,
    .deadline = status_deadline,
    .on_time = status_on_time,
    .on_joined = on_joined,
    .on_leave = status_on_leave,
};
