/*
 * The table of the owners that are away, and the phase of each. owners.c describes the phases, and applies them to the
 * values. Nothing here looks at a value.
 */
#include "module/kv/absent.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/check.h"
#include "module/hearsay.h"
#include "module/kv/core.h"

#include <bruit/status.h>

#define ABSENT_MAX 65536

/* The values note the time of their phase whenever our own count has doubled, within these bounds in seconds. */
#define NOTE_MIN 2
#define NOTE_MAX 3600

/* ------------------------------------------------------------------ the table */

struct br_kv_absent_owner *br_kv_absent_find(const struct br_kv *kv, struct bruit_bytes name, uint32_t *index)
{
    uint32_t low = 0, high = kv->owners.count;
    while (low < high) {
        *index = low + (high - low) / 2;
        int order = br_bytes_compare(br_buf_bytes(kv->owners.absent[*index].name), name);
        if (order == 0)
            return &kv->owners.absent[*index];
        if (order < 0)
            low = *index + 1;
        else
            high = *index;
    }
    *index = low;
    return NULL;
}

void br_kv_owners_walk_by(struct br_kv *kv, bruit_time delay)
{
    kv->owners.walk_at = br_time_min(kv->owners.walk_at, br_time_add(br_kv_now(kv), delay));
}

void br_kv_absent_enter_phase(struct br_kv *kv, struct br_kv_absent_owner *owner, enum owner_phase phase)
{
    owner->phase = phase;
    owner->since = br_kv_now(kv);
    owner->carried = owner->noted = 0;
    owner->has_waiting_value = owner->is_asked_again = false;
    if (phase < OWNER_RETURNED)
        owner->is_synced = owner->is_awaited = false;
    kv->owners.review_at = 0;
    br_kv_owners_walk_by(kv, phase == OWNER_GRACE ? TIDY_EVERY : 0);
}

struct br_kv_absent_owner *br_kv_absent_add(struct br_kv *kv, struct bruit_bytes name, uint32_t index,
                                            enum owner_phase phase)
{
    struct br_kv_owners *o = &kv->owners;
    BR_ASSERT(index <= o->count);
    void *more = o->count == ABSENT_MAX
                     ? NULL
                     : br_array_reserve(kv->alloc, o->absent, &o->capacity, o->count + 1, sizeof *o->absent);
    o->absent = more != NULL ? more : o->absent;
    struct br_buf *copy = more != NULL ? br_buf_new(kv->alloc, name) : NULL;
    if (copy == NULL) {
        br_kv_owners_walk_by(kv, o->count == ABSENT_MAX ? TIDY_EVERY : WALK_AGAIN); /* the grace waits for it */
        return NULL;
    }
    struct br_kv_absent_owner *owner = &o->absent[index];
    memmove(owner + 1, owner, (o->count++ - index) * sizeof *owner);
    *owner = (struct br_kv_absent_owner){.name = copy, .has_values = true};
    br_kv_absent_enter_phase(kv, owner, phase);
    return owner;
}

void br_kv_owners_init(struct br_kv *kv)
{
    kv->owners = (struct br_kv_owners){.review_at = BRUIT_NEVER, .walk_at = BRUIT_NEVER, .cursor = BR_KV_NONE};
}

void br_kv_owners_fini(struct br_kv *kv)
{
    struct br_kv_owners *o = &kv->owners;
    while (o->count > 0)
        br_buf_drop(kv->alloc, o->absent[--o->count].name);
    br_alloc_free(kv->alloc, o->absent, o->capacity * sizeof *o->absent);
    o->absent = NULL;
    o->capacity = 0;
}

/* ------------------------------------------------------------------ phases */

bool br_kv_is_owner_alive(const struct br_kv *kv, struct bruit_bytes name)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_member member;
    return bruit_member_get(engine, bruit_member_find(engine, name), &member) == 0 &&
           (member.state == BRUIT_ALIVE || member.state == BRUIT_SUSPECT);
}

/* Without the status module, only the view knows of a leave. */
static bool is_owner_listed(const struct br_kv *kv, struct bruit_bytes name)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_status_member listed;
    struct bruit_member member;
    return bruit_status_find(engine, name, &listed) == 0 ||
           (bruit_member_get(engine, bruit_member_find(engine, name), &member) == 0 && member.state == BRUIT_LEFT);
}

bruit_time br_kv_absent_time(const struct br_kv *kv, const struct br_kv_absent_owner *owner)
{
    return br_time_add(owner->carried * BRUIT_SECOND, br_time_since(owner->since, br_kv_now(kv)));
}

static bool has_phase_lasted(const struct br_kv *kv, const struct br_kv_absent_owner *owner, bruit_time duration)
{
    return br_kv_absent_time(kv, owner) >= duration;
}

uint32_t br_kv_absent_seconds(const struct br_kv *kv, const struct br_kv_absent_owner *owner)
{
    return (uint32_t)br_time_min(br_kv_absent_time(kv, owner) / BRUIT_SECOND, BR_KV_ABSENT_SECONDS);
}

/* The owner may have been back while we were down, asleep or cut off. So we see the last eighth without a break. */
static uint32_t count_after_break(const struct br_kv *kv, const struct br_kv_absent_owner *owner, uint32_t seconds)
{
    bruit_time most = br_kv_forgetting_time(kv) - br_kv_forgetting_time(kv) / 8;
    return owner->phase == OWNER_ENDED ? (uint32_t)br_time_min(seconds, most / BRUIT_SECOND) : seconds;
}

void br_kv_absent_count_from(struct br_kv *kv, struct br_kv_absent_owner *owner, uint32_t seconds)
{
    seconds = count_after_break(kv, owner, seconds);
    if (seconds != owner->noted)
        br_kv_owners_walk_by(kv, 0);
    owner->carried = owner->noted = seconds;
    owner->since = br_kv_now(kv);
}

/* Each note writes all values of the owner again. With these steps, a crash loses at most half of our count. */
static void note_time_in_phase(struct br_kv *kv, struct br_kv_absent_owner *owner)
{
    BR_ASSERT(owner->carried <= owner->noted);
    uint32_t step = owner->noted - owner->carried, seconds = br_kv_absent_seconds(kv, owner);
    if (seconds < owner->noted + (step < NOTE_MIN ? NOTE_MIN : step < NOTE_MAX ? step : NOTE_MAX))
        return;
    owner->noted = seconds;
    br_kv_owners_walk_by(kv, 0);
}

void br_kv_absent_carry(const struct br_kv *kv, struct br_kv_absent_owner *owner, uint32_t seconds)
{
    owner->carried = owner->noted = count_after_break(kv, owner, seconds);
}

bool br_kv_absent_may_delete(const struct br_kv *kv, const struct br_kv_absent_owner *owner)
{
    return !kv->catchup.is_awaited && !br_kv_is_in_minority(kv) &&
           !br_status_is_name_contested(bruit_host_engine(kv->host), br_buf_bytes(owner->name));
}

/* We count the time ourselves. The status table may forget early: by a prune, or by a wrong wall clock at a start. */
static void review_ended_owner(struct br_kv *kv, struct br_kv_absent_owner *owner, bool is_forgotten)
{
    BR_ASSERT(owner->phase == OWNER_ENDED || owner->phase == OWNER_GIVEN_UP);
    bool is_overdue = owner->phase == OWNER_GIVEN_UP || has_phase_lasted(kv, owner, br_kv_forgetting_time(kv));
    bool is_given_up = is_forgotten && is_overdue && br_kv_absent_may_delete(kv, owner);
    if (is_given_up != (owner->phase == OWNER_GIVEN_UP))
        br_kv_absent_enter_phase(kv, owner, is_given_up ? OWNER_GIVEN_UP : OWNER_ENDED);
}

/*
 * With probes alone, a cut may end before we have failed enough members to know of it. But the relays of our probes are
 * silent too meanwhile, which soon gives us the worst local health.
 */
static bool may_be_in_minority(const struct br_kv *kv)
{
    struct bruit_stats stats;
    bruit_stats_get(bruit_host_engine(kv->host), &stats);
    return br_kv_is_in_minority(kv) ||
           (stats.health > 0 && stats.health + 1 == bruit_host_config(kv->host)->awareness_max);
}

static void review_missing_owner(struct br_kv *kv, struct br_kv_absent_owner *owner)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_bytes name = br_buf_bytes(owner->name);
    bool is_listed = is_owner_listed(kv, name);
    /* Until we know the cluster, an owner that we have never heard of may well be alive. */
    bool is_stranger = !is_listed && !owner->was_listed && !owner->has_failed && !owner->had_left &&
                       (kv->catchup.is_active || bruit_member_alive_count(engine) <= 1) &&
                       !br_status_is_pruned(engine, name);
    struct bruit_status_member listed;
    if (bruit_status_find(engine, name, &listed) == 0) /* the table may forget it, or its prune, within the grace */
        owner->has_ended = listed.status == BRUIT_STATUS_LEFT || listed.cause == BRUIT_CAUSE_CRASHED;
    else
        owner->has_ended |= br_status_is_pruned(engine, name);
    bool is_in_doubt = is_stranger || (!owner->had_left && !owner->has_ended && bruit_status_is_in_doubt(engine, name));
    owner->was_listed |= is_listed;
    if (owner->was_held && owner->phase == OWNER_GRACE) /* the cut may have ended only since the last review */
        owner->since = br_time_max(owner->since, kv->owners.cut_changed_at);
    owner->was_held = is_in_doubt && may_be_in_minority(kv);
    is_in_doubt &= !owner->is_bare; /* there is nothing to hide, so no proof is worth its pings */
    /* In a majority the grace runs on while we wait for the answers that end the doubt. */
    if (is_stranger || owner->was_held)
        br_kv_absent_count_from(kv, owner, is_stranger || owner->phase != OWNER_GRACE ? owner->noted : 0);
    else if (is_in_doubt && owner->phase == OWNER_GRACE)
        br_status_hasten_proof(kv->host, br_time_since(br_kv_absent_time(kv, owner), kv->options.owner_grace));
    /* An owner that has crashed or was forced out is not in doubt, but a minority would still miss its return. */
    uint32_t seconds = br_kv_absent_seconds(kv, owner);
    if (count_after_break(kv, owner, seconds) < seconds && may_be_in_minority(kv))
        br_kv_absent_count_from(kv, owner, seconds);
    if (owner->phase == OWNER_GRACE && !is_in_doubt && has_phase_lasted(kv, owner, kv->options.owner_grace))
        br_kv_absent_enter_phase(kv, owner, OWNER_ENDED);
    if (owner->phase != OWNER_GRACE)
        review_ended_owner(kv, owner, !is_listed && !is_stranger);
    if (!owner->is_bare)
        note_time_in_phase(kv, owner);
}

static bool is_wait_over(const struct br_kv *kv, const struct br_kv_absent_owner *owner)
{
    return owner->phase == OWNER_RETURNED && has_phase_lasted(kv, owner, kv->options.owner_grace);
}

/* Its word that it is synced is 30 s old when the values show. They would then stay for another grace. */
static bool may_owner_have_ended(const struct br_kv *kv, const struct br_kv_absent_owner *owner)
{
    return br_host_may_have_ended(kv->host, bruit_member_find(bruit_host_engine(kv->host), br_buf_bytes(owner->name)));
}

void br_kv_absent_review(struct br_kv *kv, struct br_kv_absent_owner *owner)
{
    bool is_alive = br_kv_is_owner_alive(kv, br_buf_bytes(owner->name));
    if (is_alive != (owner->phase >= OWNER_RETURNED)) {
        owner->was_listed = owner->has_ended = owner->had_left = owner->was_held = owner->is_forced = false;
        br_kv_absent_enter_phase(kv, owner, is_alive ? OWNER_RETURNED : OWNER_GRACE);
    }
    if (!is_alive)
        review_missing_owner(kv, owner);
    else if (is_wait_over(kv, owner) && !may_owner_have_ended(kv, owner))
        br_kv_absent_enter_phase(kv, owner, OWNER_BACK);
    bruit_node node = owner->is_awaited ? bruit_member_find(bruit_host_engine(kv->host), br_buf_bytes(owner->name)) : 0;
    if (node != 0)
        br_host_ask_for_answer(kv->host, node);
    if (node != 0 && bruit_host_is_peer(kv->host, node))
        br_kv_ping(kv, node);
}

/*
 * Only the owner knows whether it has removed the values of its earlier lives, so no timeout can replace its answer.
 * If that is late, our line to it may be down. A draw walks over all members, so `drawn` serves a whole review.
 */
static void ask_through_relay(struct br_kv *kv, const struct br_kv_absent_owner *owner, bruit_node *drawn)
{
    bool is_late = owner->is_awaited && (owner->phase == OWNER_BACK || has_phase_lasted(kv, owner, ASK_EVERY));
    bruit_node node = is_late ? br_kv_peer(kv, br_buf_bytes(owner->name)) : 0;
    if (node == 0)
        return;
    if (*drawn == 0)
        *drawn = br_kv_random_peer(kv);
    bruit_node relay = *drawn != node ? *drawn : br_kv_next_peer(kv, node);
    if (relay == 0)
        relay = br_kv_next_peer(kv, 0);
    if (relay != node)
        br_kv_ping_through(kv, relay, node);
}

void br_kv_absent_review_all(struct br_kv *kv)
{
    bruit_time now = br_kv_now(kv), next = BRUIT_NEVER;
    bruit_node drawn = 0;
    for (uint32_t i = 0; i < kv->owners.count; i++) {
        struct br_kv_absent_owner *owner = &kv->owners.absent[i];
        br_kv_absent_review(kv, owner);
        ask_through_relay(kv, owner, &drawn);
        bruit_time end = br_time_add(owner->since, kv->options.owner_grace);
        bool is_waiting = owner->phase == OWNER_GRACE || owner->phase == OWNER_RETURNED;
        bool is_open = owner->phase == OWNER_GRACE || is_wait_over(kv, owner);
        bruit_time pause = is_open ? REVIEW_EVERY : owner->is_awaited ? ASK_EVERY : TIDY_EVERY;
        next = br_time_min(next, br_time_add(now, pause));
        next = is_waiting && end > now ? br_time_min(next, end) : next;
    }
    kv->owners.review_at = next;
}
