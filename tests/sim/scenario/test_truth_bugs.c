/*
 * Each check of what users read finds the bug that it is there for, in a story that expects nothing by itself.
 *
 * docs/spec/promises.md says which promise each bug breaks.
 */
#include "detect/watch/parts.h"
#include "engine/engine.h"
#include "member/reach.h"
#include "module/partition/lookup.h"
#include "module/kv/core.h"
#include "module/kv/initial_sync/state.h"
#include "module/service/core.h"
#include "module/topic/parts.h"
#include "sim/scenario/swarm/swarm.h"
#include "support/planted.h"

#include <bruit/status.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum bug {
    NO_BUG,
    CRASHES_LEAVE,         /* a member that fails is shown as left */
    LEAVE_STICKS,          /* so is one that has left in an earlier life, and only that one */
    SILENCE_IS_CRASH,      /* an examination that finds only silence gives the cause "crashed" */
    SILENCE_IS_STALL,      /* or "stalled" */
    SILENCE_IS_RESTART,    /* or "restarted" */
    FORGETS_THE_STALL,     /* a suspicion drops the finding that connections open */
    STALL_IS_SILENCE,      /* programs read "unreachable" for "stalled" */
    CRASH_IS_SILENCE,      /* the evidence of a crash gives the cause "unreachable" */
    FORGETS_RESTARTS,      /* an announced restart is taken for a crash */
    BELIEVES_HEARSAY,      /* a stale view brings back a member that has failed long ago */
    COUNTS_THE_STOPPED,    /* members that left or announced a restart count as out of reach */
    ALWAYS_IN_MAJORITY,    /* every member believes that it has a majority */
    HIDES_FAILURES,        /* modules are not told that a member has failed */
    HIDES_JOINS,           /* programs are not told that one has joined again */
    TRUSTS_ONE_WATCHER,    /* one report of a watcher fails a member, without witnesses */
    HAS_SHORT_WINDOW,      /* silence counts after half of the window */
    HAS_LONG_WINDOW,       /* or only after twice the window */
    MISSES_CLOSED_LINKS,   /* nobody examines a member whose link has ended */
    WAITS_FOR_THE_STALLED, /* a suspicion of a process that hangs never ends */
    SPARES_DEAD_HOSTS,     /* the services of a dead host get the grace of a restart */
    RENEWS_TTL,            /* a value goes to the disk and to a newcomer with its whole ttl */
    HIDES_EARLY,           /* an owned value ends 27 s after the verdict */
    HIDES_LATE,            /* or 33 s after it */
    SERVES_THE_DEAD,       /* the services of a failed member go on passing */
    NEVER_RENEWS,          /* those of a member that has returned stay critical */
    NEVER_EXPIRES,         /* no owned value ends by itself */
    CUTS_VALUES,           /* a read lacks the last byte of the value */
    EXPIRES_EARLY,         /* a read lacks a value in the last 40 s of its time */
    NEVER_REVEALS,         /* a hidden value stays so when its owner is back */
    FORGETS_EARLY,         /* a hidden value is deleted long before reconnect_timeout */
    SUCCESSOR_DELETES,     /* a new process deletes what its name owns, although all readers filter */
    PROLONGS_FIRST_SYNC,   /* each comparison counts as the first sync, and ends the values that it brings */
    OPENING_USES_UP,       /* a process uses an announced restart up before it serves */
    ONLY_SYNC_USES_UP,     /* or not yet when it writes a value that it owns */
    KEEPS_EARLIER_LIFE,    /* a new process keeps the values that its crashed predecessor has owned */
    IGNORES_ITS_NOTE,      /* it does not read on its disk that its predecessor has announced the restart */
    STALE_IS_CRITICAL,     /* a stale read shows the services behind a cut as critical */
    TRUSTS_OLD_RECORDS,    /* a cut makes the service of an ended process pass again for stale reads */
    VERDICT_DELETES,       /* the store takes a failed owner for one that has left */
    STOPS_AT_ONCE,         /* a stop waits for neither writes nor messages */
    FORGETS_ITS_DUTY,      /* a stop logs only the member's own writes */
    ENDS_IN_SILENCE,       /* a member that takes itself for alone logs nothing */
    SAYS_STORES_EQUAL,     /* comparisons find no difference, so what gossip has missed stays missing */
    SYNCED_AT_ONCE,        /* a store counts as synced from its start */
    HAS_NO_DOUBTS,         /* a new member begins an empty store although its seed has not answered */
    MARKS_NO_DISK,         /* a restart makes a store forget that it is incomplete */
    FORGETS_REFUSALS,      /* any comparison makes a store complete that has refused keys */
};

static bool has_had_absence, has_had_failure, has_had_leave; /* in this run */

/* ------------------------------------------------------------------ the bugs */

PLANT(void, br_hosts_changed, struct bruit_engine *engine, uint32_t slot, uint32_t changes)
{
    has_had_leave |= (changes & BRUIT_CHANGE_LEFT) != 0;
    bool is_wrong = (planted_bug == CRASHES_LEAVE || (planted_bug == LEAVE_STICKS && has_had_leave)) &&
                    changes == BRUIT_CHANGE_FAILED;
    if (planted_bug != HIDES_FAILURES || changes != BRUIT_CHANGE_FAILED)
        __real_br_hosts_changed(engine, slot, is_wrong ? BRUIT_CHANGE_LEFT : changes);
}

PLANT(int, br_native_host_emit, struct bruit_host *host, const struct bruit_event *event)
{
    bool is_status = event->type == BRUIT_EVENT_STATUS;
    has_had_failure |= is_status && event->changes == BRUIT_MEMBER_FAILED;
    if (planted_bug == HIDES_JOINS && has_had_failure && is_status && event->changes == BRUIT_MEMBER_JOIN)
        return 0;
    return __real_br_native_host_emit(host, event);
}

PLANT(bool, br_watch_act, struct br_watch *w, struct br_watch_act act)
{
    static const uint8_t causes[] = {[SILENCE_IS_CRASH] = BRUIT_CAUSE_CRASHED,
                                     [SILENCE_IS_STALL] = BRUIT_CAUSE_STALLED,
                                     [SILENCE_IS_RESTART] = BRUIT_CAUSE_RESTARTED};
    if (act.kind == BR_WATCH_DECLARE && planted_bug >= SILENCE_IS_CRASH && planted_bug <= SILENCE_IS_RESTART)
        act.cause = causes[planted_bug];
    if (act.kind == BR_WATCH_DECLARE && planted_bug == CRASH_IS_SILENCE)
        act.cause = BRUIT_CAUSE_UNREACHABLE;
    return __real_br_watch_act(w, act);
}

PLANT(int, br_claim_suspect, struct bruit_engine *engine, const struct br_suspect *suspect)
{
    struct br_suspect told = *suspect;
    if (planted_bug == FORGETS_THE_STALL)
        told.cause = BRUIT_CAUSE_NONE;
    return __real_br_claim_suspect(engine, &told);
}

PLANT(uint32_t, br_suspicion_first_due, const struct br_suspicion *s, bruit_time now)
{
    uint32_t slot;
    while ((slot = __real_br_suspicion_first_due(s, now)) != 0 && planted_bug == WAITS_FOR_THE_STALLED)
        br_suspicion_cancel((struct br_suspicion *)s, slot);
    return slot;
}

PLANT(int, br_native_status_event, const struct bruit_event *event, struct bruit_status_member *out)
{
    int status = __real_br_native_status_event(event, out);
    if (planted_bug == STALL_IS_SILENCE && status == 0 && out->cause == BRUIT_CAUSE_STALLED)
        out->cause = BRUIT_CAUSE_UNREACHABLE;
    return status;
}

PLANT(void, br_engine_watch_link_down, struct bruit_engine *engine, const struct br_link_report *report)
{
    if (planted_bug != MISSES_CLOSED_LINKS)
        __real_br_engine_watch_link_down(engine, report);
    if (planted_bug == FORGETS_RESTARTS && report->end == BR_LINK_END_RESTART)
        (void)br_claim_verdict(engine, report->slot, BRUIT_CAUSE_CRASHED, BR_TELL_NOTHING);
}

PLANT(bool, br_hearsay_is_stale, struct bruit_engine *engine, struct br_alive *alive, const struct bruit_addr *partner)
{
    return planted_bug != BELIEVES_HEARSAY && __real_br_hearsay_is_stale(engine, alive, partner);
}

PLANT(enum br_standing, br_standing_of, enum bruit_state state, uint8_t cause, bool is_settled)
{
    enum br_standing standing = __real_br_standing_of(state, cause, is_settled);
    return planted_bug == COUNTS_THE_STOPPED && standing == BR_UNCOUNTED ? BR_OUT_OF_REACH : standing;
}

PLANT(bool, br_is_majority, uint32_t reached, uint32_t total)
{
    return planted_bug == ALWAYS_IN_MAJORITY || __real_br_is_majority(reached, total);
}

PLANT(void, br_confirm_report, struct br_watch *w, uint32_t from, uint32_t subject, const struct br_note *note)
{
    if (planted_bug != TRUSTS_ONE_WATCHER) {
        __real_br_confirm_report(w, from, subject, note);
        return;
    }
    uint8_t cause = br_cause_make(BRUIT_CAUSE_UNREACHABLE, 0);
    (void)br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_DECLARE, .slot = subject, .cause = cause});
}

PLANT(bruit_time, br_watch_window_for, const struct br_watch *w, unsigned doublings)
{
    doublings += planted_bug == HAS_LONG_WINDOW;
    return __real_br_watch_window_for(w, doublings) / (planted_bug == HAS_SHORT_WINDOW ? 2 : 1);
}

PLANT(bool, br_host_is_restarting, const struct bruit_host *host, bruit_node node)
{
    return planted_bug == SPARES_DEAD_HOSTS || __real_br_host_is_restarting(host, node);
}

PLANT(void, br_kv_store_export, const struct br_kv_store *s, uint32_t sibling, bruit_time now,
      struct br_kv_write *write, struct br_kv_past *past)
{
    __real_br_kv_store_export(s, sibling, now, write, past);
    if (planted_bug == RENEWS_TTL && write->ttl_ms > 1)
        write->ttl_ms = 60000;
}

PLANT(enum bruit_presence, br_service_presence, const struct br_services *services,
      const struct bruit_status_member *member)
{
    has_had_absence |= services->absence_count > 0;
    bool is_self = br_bytes_equal(member->name, br_host_self(services->host).name);
    if (planted_bug == NEVER_RENEWS && has_had_absence && !is_self)
        return BRUIT_ABSENT;
    if (planted_bug == TRUSTS_OLD_RECORDS && services->cut_since != BRUIT_NEVER &&
        member->status == BRUIT_STATUS_FAILED)
        return BRUIT_OUT_OF_REACH;
    return planted_bug == SERVES_THE_DEAD ? BRUIT_PRESENT : __real_br_service_presence(services, member);
}

PLANT(const struct bruit_instance *, bruit_service_find, struct bruit_engine *engine, struct bruit_bytes member,
      const char *id)
{
    static struct bruit_instance wrong;
    const struct bruit_instance *instance = __real_bruit_service_find(engine, member, id);
    if (planted_bug != STALE_IS_CRITICAL || instance == NULL)
        return instance;
    wrong = *instance;
    wrong.last_health = wrong.health;
    return &wrong;
}

PLANT(void, br_kv_ephemeral_on_write, struct br_kv *kv, const struct br_kv_write *write, bool is_fresh)
{
    if (planted_bug != KEEPS_EARLIER_LIFE)
        __real_br_kv_ephemeral_on_write(kv, write, is_fresh);
}

PLANT(int, br_kv_ephemeral_load, struct br_kv *kv, struct bruit_bytes value)
{
    return planted_bug == IGNORES_ITS_NOTE ? 0 : __real_br_kv_ephemeral_load(kv, value);
}

PLANT(bruit_time, br_kv_ephemeral_deadline, const struct br_kv *kv)
{
    return planted_bug == NEVER_EXPIRES ? BRUIT_NEVER : __real_br_kv_ephemeral_deadline(kv);
}

PLANT(void, br_kv_ephemeral_tick, struct br_kv *kv)
{
    if (planted_bug != NEVER_EXPIRES)
        __real_br_kv_ephemeral_tick(kv);
}

PLANT(uint32_t, br_host_goodbye_life, const struct bruit_host *host, bruit_node node)
{
    return planted_bug == VERDICT_DELETES ? br_host_life(host, node) : __real_br_host_goodbye_life(host, node);
}

PLANT(bruit_time, br_kv_forgetting_time, const struct br_kv *kv)
{
    return planted_bug == FORGETS_EARLY ? 30 * BRUIT_SECOND : __real_br_kv_forgetting_time(kv);
}

PLANT(bool, bruit_member_has_trait, const struct bruit_engine *engine, bruit_node node, enum bruit_trait trait)
{
    bool is_hidden = planted_bug == SUCCESSOR_DELETES && trait == BRUIT_TRAIT_FILTERING;
    return (!is_hidden || node == bruit_member_self(engine)) && __real_bruit_member_has_trait(engine, node, trait);
}

PLANT(void, br_kv_ephemeral_start, struct br_kv *kv)
{
    if (planted_bug == HIDES_EARLY || planted_bug == HIDES_LATE)
        kv->options.owner_grace = (planted_bug == HIDES_EARLY ? 27 : 33) * BRUIT_SECOND;
    kv->owned.is_continued |= planted_bug == KEEPS_EARLIER_LIFE;
    __real_br_kv_ephemeral_start(kv);
    if (planted_bug == OPENING_USES_UP)
        br_kv_ephemeral_on_serving(kv);
}

PLANT(void, br_kv_ephemeral_on_serving, struct br_kv *kv)
{
    if (planted_bug != ONLY_SYNC_USES_UP)
        __real_br_kv_ephemeral_on_serving(kv);
}

PLANT(void, br_kv_ephemeral_on_compared, struct br_kv *kv)
{
    if (planted_bug != PROLONGS_FIRST_SYNC)
        __real_br_kv_ephemeral_on_compared(kv);
}

PLANT(void, br_kv_ephemeral_on_separation, struct br_kv *kv)
{
    if (planted_bug != PROLONGS_FIRST_SYNC)
        __real_br_kv_ephemeral_on_separation(kv);
}

PLANT(int, br_native_kv_get, const struct bruit_engine *engine, struct bruit_bytes key, uint32_t sibling,
      struct bruit_kv_entry *out)
{
    int status = __real_br_native_kv_get(engine, key, sibling, out);
    if (planted_bug == CUTS_VALUES && status == 0 && out->value.size > 0)
        out->value.size--;
    if (planted_bug == EXPIRES_EARLY && status == 0 && out->ttl > 0 && out->ttl < 40 * BRUIT_SECOND)
        return BRUIT_ENOENT;
    return status;
}

PLANT(int, br_kv_store_reveal, struct br_kv_store *s, uint32_t sibling)
{
    return planted_bug == NEVER_REVEALS ? BRUIT_ENOMEM : __real_br_kv_store_reveal(s, sibling);
}

PLANT(void, br_kv_hand_over, void *self, struct bruit_handover *out)
{
    if (planted_bug != STOPS_AT_ONCE)
        __real_br_kv_hand_over(self, out);
    const struct br_kv *kv = self;
    if ((planted_bug == FORGETS_ITS_DUTY && kv->handover.unconfirmed == 0) ||
        (planted_bug == ENDS_IN_SILENCE && !out->has_unreached && !br_host_does_anybody_stay(kv->host))) {
        out->count = 0;
        bruit_host_note_held(kv->host, 0, NULL);
    }
}

PLANT(void, br_topic_hand_over, void *self, struct bruit_handover *out)
{
    if (planted_bug != STOPS_AT_ONCE)
        __real_br_topic_hand_over(self, out);
}

PLANT(uint64_t, br_kv_store_root, const struct br_kv_store *s)
{
    return planted_bug == SAYS_STORES_EQUAL ? 17 : __real_br_kv_store_root(s);
}

PLANT(bool, bruit_kv_is_synced, const struct bruit_engine *engine)
{
    return planted_bug == SYNCED_AT_ONCE || __real_bruit_kv_is_synced(engine);
}

PLANT(uint8_t, br_kv_doubt_flags, const struct br_kv *kv)
{
    return planted_bug == HAS_NO_DOUBTS ? 0 : __real_br_kv_doubt_flags(kv);
}

PLANT(void, br_kv_disk_mark_incomplete, struct br_kv_disk *disk)
{
    if (planted_bug != MARKS_NO_DISK)
        __real_br_kv_disk_mark_incomplete(disk);
}

PLANT(void, br_kv_health_synced, struct br_kv *kv, bruit_node node, bool is_peer_complete)
{
    if (planted_bug == FORGETS_REFUSALS) { /* thoroughly, or the whole-structure check would find it first */
        kv->health.limit = BRUIT_KV_LIMIT_NONE;
        kv->health.has_refused_more = false;
        memset(kv->health.refused, 0, sizeof kv->health.refused);
        br_kv_health_review_room(kv);
    }
    __real_br_kv_health_synced(kv, node, is_peer_complete);
}

/* ------------------------------------------------------------------ finding them */

struct proof {
    enum bug bug;
    const char *check;
    const char *story; /* of three nodes like agents, unless it says otherwise */
};

#define SESSION "for 30s\nat 5s put n1 session x ttl 1m\n"

static const struct proof proofs[] = {
    {CRASHES_LEAVE, "causes", "at 12s kill n0"},
    {LEAVE_STICKS, "causes", "at 12s leave n0\nat 20s restart n0\nat 90s pause n0 for 30s"},
    {SILENCE_IS_CRASH, "causes", "at 12s partition n0 for 30s"},
    {SILENCE_IS_STALL, "causes", "at 12s partition n0 for 30s"},
    {SILENCE_IS_RESTART, "causes", "at 12s partition n0 for 30s"},
    {FORGETS_THE_STALL, "causes", "at 12s pause n0 for 30s"},
    {STALL_IS_SILENCE, "causes", "at 12s pause n0 for 30s"},
    {CRASH_IS_SILENCE, "causes", "at 12s kill n0"},
    {FORGETS_RESTARTS, "accuracy", "at 12s stop n0\nat 14s restart n0"},
    {ALWAYS_IN_MAJORITY, "answers", "at 12s partition n0 for 30s"},
    {ALWAYS_IN_MAJORITY, "minority", "for 300s\nat 12s pause n1,n2"},
    {HAS_SHORT_WINDOW, "answers", "for 30s\nat 20s partition n0 for 2800ms"},
    {BELIEVES_HEARSAY, "revival", "at 12s pause n0 for 140s\nat 82s kill n1"},
    {HIDES_FAILURES, "restarts", "at 12s restart n0"},
    {HIDES_FAILURES, "restarts", "at 12s restart n0\nat 20s cpu n2 1us"},
    {HIDES_JOINS, "restarts", "watch off\nat 12s restart n0 after 20s"},
    {COUNTS_THE_STOPPED, "majority", "at 12s stop n0\nat 20s stop n1"},
    {COUNTS_THE_STOPPED, "majority", "nodes 2\nfor 30s\nat 12s stop n0"},
    {ALWAYS_IN_MAJORITY, "minority", "at 12s partition n0 for 30s"},
    {ALWAYS_IN_MAJORITY, "minority", "nodes 2\nfor 30s\nat 12s partition n0\nat 12s kill n0"},
    {TRUSTS_ONE_WATCHER, "watching", "at 12s cut between n0 and n1 for 1m"},
    {TRUSTS_ONE_WATCHER, "watching", "watch off\nnode all watch on\nat 12s cut between n0 and n1 for 1m"},
    {TRUSTS_ONE_WATCHER, "accuracy", "nodes 5\nat 12s cut between n0 and n1 for 1m"},
    {HAS_SHORT_WINDOW, "accuracy", "for 20s\nat 12s freeze n0 for 2890ms"},
    {MISSES_CLOSED_LINKS, "completeness", "for 20s\nat 12s kill n0"},
    {HAS_LONG_WINDOW, "completeness", "nodes 5\nfor 20s\nat 12s partition n0\nat 12s kill n0"},
    {WAITS_FOR_THE_STALLED, "completeness", "for 30s\nat 12s stop n0"},
    /* A member that still runs is gone too. */
    {WAITS_FOR_THE_STALLED, "completeness", "for 120s\nat 12s pause n0"},
    {SERVES_THE_DEAD, "outage", "for 30s\nat 12s pause n0"},
    {SERVES_THE_DEAD, "outage", "for 30s\nat 12s partition n0"},
    {NEVER_EXPIRES, "lifetimes", "for 60s\nat 5s put n1 lease x owned\nat 12s pause n1"},
    {HIDES_LATE, "lifetimes", "for 60s\nat 5s put n1 lease x owned\nat 12s partition n1"},
    {SPARES_DEAD_HOSTS, "outage", "for 30s\nat 12s freeze n0\nat 12s kill n0"},
    {RENEWS_TTL, "lifetimes",
     "for 80s\nat 5s put n1 session x ttl 1m\nat 40s restart n0 without state\n"
     "at 50s kill n1"},
    {HIDES_EARLY, "lifetimes", "for 50s\nat 5s put n1 lease x owned\nat 12s kill n1"},
    {HIDES_LATE, "lifetimes", "for 50s\nat 5s put n1 lease x owned\nat 12s kill n1"},
    {SERVES_THE_DEAD, "outage", "at 12s kill n0"},
    /* Without watching a restart has no grace, so the second after the verdict is too late. */
    {SERVES_THE_DEAD, "outage", "watch off\nfor 20s\nat 12s stop n0"},
    {NEVER_RENEWS, "renewal", "at 12s restart n0 after 10s"},
    {CUTS_VALUES, "keys", "for 10s\nat 5s put n1 colour red\nat 6s put n2 colour blue"},
    /* A wrong clock excuses only as much as it has gained since the write, or since the owner was lost. */
    {EXPIRES_EARLY, "keys", SESSION "at 6s clock n2 back 1ms\nat 7s clock n2 drift 1%\nat 1h clock n2 forward 1h"},
    {EXPIRES_EARLY, "keys", SESSION "at 1s clock n2 forward 1h\nat 6s clock n0 forward 10s"},
    {EXPIRES_EARLY, "keys", SESSION "at 6s wall n2 ahead 1h\nat 8s wall n0 ahead 10s\nat 9s restart n0"},
    {NEVER_REVEALS, "lifetimes", "at 5s put n1 lease x owned\nat 12s partition n1 for 45s"},
    {NEVER_EXPIRES, "lifetimes", "at 5s put n1 lease x owned\nat 12s kill n1"},
    {OPENING_USES_UP, "lifetimes",
     "at 5s put n1 lease x owned\nat 12s stop n1\nat 13s partition n1 for 6s\n"
     "at 14s restart n1\nat 17s restart n1 after 4s"},
    {ONLY_SYNC_USES_UP, "lifetimes",
     "at 5s put n1 lease x owned\nat 12s stop n1\nat 13s partition n1 for 6s\n"
     "at 14s restart n1\nat 15s put n1 other y owned\nat 17s restart n1 after 4s"},
    {KEEPS_EARLIER_LIFE, "lifetimes", "at 5s put n1 lease x owned\nat 12s restart n1"},
    {KEEPS_EARLIER_LIFE, "lifetimes", "at 5s put n1 lease x owned\nat 12s restart n1 after 40s"},
    /* A value that names no life must end too, if the disk or the first sync brings it. */
    {KEEPS_EARLIER_LIFE, "lifetimes", "node n1 watch off\nat 5s put n2 lease x owned by n1\nat 12s restart n1 alone"},
    {KEEPS_EARLIER_LIFE, "lifetimes",
     "node n1 watch off\nat 5s put n2 lease x owned by n1\n"
     "at 12s restart n1 without state"},
    /* An owner that has long been in touch with other stores has no first sync left to excuse it. */
    {PROLONGS_FIRST_SYNC, "lifetimes",
     "node n0 watch off\nat 100s partition n0 for 20s\n"
     "at 101s put n1 lease x owned by n0"},
    {IGNORES_ITS_NOTE, "lifetimes", "at 5s put n1 lease x owned\nat 12s stop n1\nat 14s restart n1"},
    {STALE_IS_CRITICAL, "answers", "at 12s partition n0 for 30s"},
    {TRUSTS_OLD_RECORDS, "outage", "at 12s kill n0\nat 80s partition n1 for 30s"},
    {FORGETS_EARLY, "lifetimes", "at 5s put n1 lease x owned\nat 12s partition n1 for 140s"},
    {SUCCESSOR_DELETES, "lifetimes", "at 5s put n0 lease x owned by n1\nat 12s restart n1"},
    {SUCCESSOR_DELETES, "lifetimes",
     "at 5s put n0 lease x owned by n1\nat 9s clone n1\n"
     "at 10s partition n1 for 150s\nat 60s restart n3 without state"},
    {VERDICT_DELETES, "lifetimes", "at 5s put n1 lease x owned\nat 12s partition n1 for 140s"},
    /* A force-leave deletes only what is hidden already. */
    {NEVER_REVEALS, "lifetimes",
     "at 5s put n1 lease x owned\nat 12s partition n1 for 60s\n"
     "at 20s force-leave n1 by n0"},
    {STOPS_AT_ONCE, "handover",
     "at 11s bandwidth n0 10kB\nat 12s publish n0 rules 50kB\n"
     "at 12200ms put n0 colour red\nat 12200ms stop n0"},
    {FORGETS_ITS_DUTY, "handover", "at 12s partition n2\nat 20s put n0 colour red\nat 21s leave n0\nat 35s leave n1"},
    {ENDS_IN_SILENCE, "handover",
     "at 10s restart n2 after 5s\nat 12s partition n2\nat 20s leave n1\n"
     "at 30s put n0 colour red\nat 31s leave n0"},
    {STOPS_AT_ONCE, "topics", "at 11s bandwidth n0 375kB\nat 12s publish n0 rules 1MiB\nat 12s stop n0"},
    {SYNCED_AT_ONCE, "synced", "without keys\nfor 20s\nat 5s put n1 colour red\nat 11999ms restart n0 without state"},
    {SAYS_STORES_EQUAL, "replication", "at 12s partition n0 for 20s\nat 13s put n1 colour red"},
    {SYNCED_AT_ONCE, "synced", "at 5s put n1 colour red\nat 11999ms restart n0 without state"},
    {HAS_NO_DOUBTS, "complete",
     "at 5s put n0 colour red\nat 10s kill all\nat 12s restart n1 without state join n0\n"
     "at 13s restart n2 without state join n1"},
    {MARKS_NO_DISK, "complete",
     "at 5s put n0 colour red\nat 10s partition n0\nat 12s restart n1,n2 without state\n"
     "at 50s put n1 size 1\nat 60s restart n1,n2"},
    {FORGETS_REFUSALS, "complete",
     "at 2s kill n2\nat 4s memory n1 100% for 5s\nat 5s put n0 colour red\n"
     "at 8s kill n0\nat 12s restart n2 without state join n1"},
};

static bool has_line(const char *story, const char *start)
{
    for (const char *at = story; (at = strstr(at, start)) != NULL; at++)
        if (at == story || at[-1] == '\n')
            return true;
    return false;
}

/* A bug often trips several checks, and the first would end the run. So only the one of the proof is heard. */
static uint64_t judge(const struct proof *proof, enum bug bug, struct br_judgement *verdict)
{
    char text[BR_SWARM_TEXT_MAX];
    size_t check = 0;
    while (strcmp(br_checks[check]->name, proof->check) != 0)
        check++;
    (void)snprintf(text, sizeof text, "%slike agent\nat 0s seed all with all\n%s%s\n",
                   has_line(proof->story, "nodes ") ? "" : "nodes 3\n",
                   has_line(proof->story, "for ") ? "" : "for 200s\n", proof->story);
    planted_bug = (int)bug;
    has_had_absence = has_had_failure = has_had_leave = false;
    br_swarm_judge_without(br_bytes(text, strlen(text)), ~(UINT64_C(1) << check), verdict);
    return verdict->coverage.checks[check].wrong_seconds;
}

/* In a story with overlapping faults, a bug that only spoils a hint shows in the wrong seconds. */
static void test_the_check_fails_the_story_only_with_the_bug(void **state)
{
    const struct proof *proof = *state;
    struct br_judgement verdict;
    uint64_t usual_seconds = judge(proof, NO_BUG, &verdict);
    assert_string_equal(verdict.text, "");
    uint64_t wrong_seconds = judge(proof, proof->bug, &verdict);
    printf("%s: %s (%u wrong seconds)\n", proof->story, verdict.text, (unsigned)wrong_seconds);
    if (verdict.outcome == BR_OUTCOME_GOOD) {
        assert_true(wrong_seconds > usual_seconds);
        return;
    }
    assert_string_equal(verdict.check, proof->check);
    if (proof->bug == SERVES_THE_DEAD || proof->bug == NEVER_EXPIRES || proof->bug == NEVER_RENEWS)
        assert_int_equal(verdict.outcome, BR_OUTCOME_STUCK); /* these only fail to act */
}

int main(void)
{
    struct CMUnitTest tests[sizeof proofs / sizeof *proofs];
    for (size_t i = 0; i < sizeof proofs / sizeof *proofs; i++)
        tests[i] = (struct CMUnitTest){.name = proofs[i].check,
                                       .test_func = test_the_check_fails_the_story_only_with_the_bug,
                                       .initial_state = (void *)&proofs[i]};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
