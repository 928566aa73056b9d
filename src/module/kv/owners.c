/*
 * The values of owners that are away (docs/internals/decisions/0086-verdicts-only-hide.md).
 *
 * A verdict may be wrong in ways that its holder cannot notice, so it never writes. Each member only hides the values
 * of an owner that it takes for gone, and shows them again when that owner is back. Each absent owner has a phase:
 *
 *     phase       begins when the owner                             its values
 *     GRACE       fails or leaves, or a value finds it unlisted     stay as they are
 *     ENDED       has been in GRACE for owner_grace                 are hidden
 *     GIVEN_UP    has ENDED, and has left or has been forgotten     are deleted in turn (expiry.c)
 *     RETURNED    is alive again                                    show if they belong to its life
 *     BACK        has RETURNED for owner_grace                      show; a new life has deleted the old ones by now
 *
 * The grace begins anew in a minority and after a stall, so that a member does not deny what it merely cannot know.
 * A hidden value stays so on the disk and for a peer that gets it from us. Otherwise each restart and each newcomer
 * would show it for another grace. lives.c decides about the values that we own.
 */
#include "base/array.h"
#include "base/bytes.h"
#include "base/check.h"
#include "module/hearsay.h"
#include "module/kv/core.h"

#include <bruit/status.h>

/* Limits of one tick: values hidden or shown, and slots searched. */
#define CHANGE_BUDGET 256
#define WALK_BUDGET 4096
#define ABSENT_MAX 65536
/* No hook tells us when a failure is no longer in doubt, so we ask this often during a grace. */
#define REVIEW_EVERY BRUIT_SECOND
/* Afterwards nothing is urgent. A walk this often also drops the owners whose values are gone. */
#define TIDY_EVERY (30 * BRUIT_SECOND)
/* Without room on the disk or in memory, a walk is repeated after this time. */
#define WALK_AGAIN (200 * BRUIT_MILLISECOND)

enum owner_phase { OWNER_GRACE, OWNER_ENDED, OWNER_GIVEN_UP, OWNER_RETURNED, OWNER_BACK };

struct br_kv_absent_owner {
    struct br_buf *name; /* held */
    bruit_time since;    /* the start of the phase */
    enum owner_phase phase;
    uint32_t life;   /* the last that we have known, or 0; a value that names none belongs to it */
    bool has_failed; /* or left, before our eyes */
    bool was_listed; /* it has had a status during this absence */
    bool has_left;   /* that was its status at the last look */
    bool has_news;   /* a value has come since it went, so our knowledge of its end may be outdated */
    bool has_values; /* the present walk has met one */
};

/* ------------------------------------------------------------------ the table */

/* Sets `index` to the place that the name has or would have. */
static struct br_kv_absent_owner *find_absent_owner(const struct br_kv *kv, struct bruit_bytes name,
                                                    uint32_t *index)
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

static void walk_by(struct br_kv *kv, bruit_time delay)
{
    kv->owners.walk_at = br_time_min(kv->owners.walk_at, br_time_add(br_kv_now(kv), delay));
}

static void enter_owner_phase(struct br_kv *kv, struct br_kv_absent_owner *owner, enum owner_phase phase)
{
    owner->phase = phase;
    owner->since = br_kv_now(kv);
    kv->owners.review_at = 0;
    walk_by(kv, phase == OWNER_GRACE ? TIDY_EVERY : 0);
}

/* NULL without room. A later walk then tries again. */
static struct br_kv_absent_owner *add_absent_owner(struct br_kv *kv, struct bruit_bytes name, uint32_t index,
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
        walk_by(kv, TIDY_EVERY);
        return NULL;
    }
    struct br_kv_absent_owner *owner = &o->absent[index];
    memmove(owner + 1, owner, (o->count++ - index) * sizeof *owner);
    *owner = (struct br_kv_absent_owner){.name = copy, .has_values = true};
    enter_owner_phase(kv, owner, phase);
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

static bool is_owner_alive(const struct br_kv *kv, struct bruit_bytes name)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_member member;
    return bruit_member_get(engine, bruit_member_find(engine, name), &member) == 0 &&
           (member.state == BRUIT_ALIVE || member.state == BRUIT_SUSPECT);
}

/* Without the status module, only the view knows of a leave. */
static enum bruit_status status_of_owner(const struct br_kv *kv, struct bruit_bytes name)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_status_member listed;
    struct bruit_member member;
    if (bruit_status_find(engine, name, &listed) == 0)
        return br_status_is_left_by_hearsay(engine, name) ? BRUIT_STATUS_FAILED : listed.status;
    bool has_left = bruit_member_get(engine, bruit_member_find(engine, name), &member) == 0 &&
                    member.state == BRUIT_LEFT;
    return has_left ? BRUIT_STATUS_LEFT : BRUIT_STATUS_NONE;
}

static bool has_phase_lasted(const struct br_kv *kv, const struct br_kv_absent_owner *owner, bruit_time duration)
{
    return br_time_since(owner->since, br_kv_now(kv)) >= duration;
}

/* Without the status module nobody remembers a member, so the time is that of its default. */
static bruit_time forgetting_time(const struct br_kv *kv)
{
    bruit_time timeout = bruit_status_reconnect_timeout(bruit_host_engine(kv->host));
    return timeout != 0 ? timeout : BRUIT_SECOND * 24 * 3600;
}

static void review_ended_owner(struct br_kv *kv, struct br_kv_absent_owner *owner, enum bruit_status status)
{
    BR_ASSERT(owner->phase == OWNER_ENDED || owner->phase == OWNER_GIVEN_UP);
    bool is_unlisted = status == BRUIT_STATUS_NONE;
    /* The age of a failure from before our start comes from the wall clock, so then we count the time ourselves. */
    bool is_forgotten = is_unlisted && owner->was_listed && owner->has_failed;
    bool is_written_off = status == BRUIT_STATUS_LEFT || is_forgotten;
    bool is_overdue = owner->phase == OWNER_GIVEN_UP || has_phase_lasted(kv, owner, forgetting_time(kv));
    bool is_given_up =
        !br_kv_is_in_minority(kv) && ((is_written_off && !owner->has_news) || (is_unlisted && is_overdue));
    if (is_given_up != (owner->phase == OWNER_GIVEN_UP))
        enter_owner_phase(kv, owner, is_given_up ? OWNER_GIVEN_UP : OWNER_ENDED);
}

/* A crash that we saw before our restart was never in doubt, so its grace runs on. A wrong wall clock only hides. */
static void resume_grace(const struct br_kv *kv, struct br_kv_absent_owner *owner)
{
    struct bruit_status_member listed;
    if (owner->phase == OWNER_GRACE && !owner->has_failed && !owner->has_news &&
        bruit_status_find(bruit_host_engine(kv->host), br_buf_bytes(owner->name), &listed) == 0 &&
        listed.status == BRUIT_STATUS_FAILED && listed.cause == BRUIT_CAUSE_CRASHED)
        owner->since = br_time_min(owner->since, listed.leave_time);
}

static void review_missing_owner(struct br_kv *kv, struct br_kv_absent_owner *owner)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_bytes name = br_buf_bytes(owner->name);
    enum bruit_status status = status_of_owner(kv, name);
    bool is_listed = status != BRUIT_STATUS_NONE;
    /* Until we know the cluster, an owner that we have never heard of may well be alive. */
    bool is_stranger = !is_listed && !owner->was_listed && !owner->has_failed &&
                       (kv->catchup.is_active || !br_kv_has_peer(kv));
    bool is_in_doubt = is_stranger || bruit_status_is_in_doubt(engine, name);
    if (is_listed && !owner->was_listed)
        resume_grace(kv, owner);
    owner->was_listed |= is_listed;
    if (status == BRUIT_STATUS_LEFT && !owner->has_left) /* a leave covers the values that we have by then */
        owner->has_news = false;
    owner->has_left = status == BRUIT_STATUS_LEFT;
    /* In a majority the grace runs on while we wait for the answers that end the doubt. */
    if (is_stranger || (is_in_doubt && br_kv_is_in_minority(kv)))
        owner->since = br_kv_now(kv);
    if (owner->phase == OWNER_GRACE && !is_in_doubt && has_phase_lasted(kv, owner, kv->options.owner_grace))
        enter_owner_phase(kv, owner, OWNER_ENDED);
    if (owner->phase != OWNER_GRACE)
        review_ended_owner(kv, owner, status);
}

static void review_owner(struct br_kv *kv, struct br_kv_absent_owner *owner)
{
    bool is_alive = is_owner_alive(kv, br_buf_bytes(owner->name));
    if (is_alive != (owner->phase >= OWNER_RETURNED)) {
        owner->was_listed = owner->has_news = false;
        enter_owner_phase(kv, owner, is_alive ? OWNER_RETURNED : OWNER_GRACE);
    }
    if (!is_alive)
        review_missing_owner(kv, owner);
    else if (owner->phase == OWNER_RETURNED && has_phase_lasted(kv, owner, kv->options.owner_grace))
        enter_owner_phase(kv, owner, OWNER_BACK);
}

static void review_owners(struct br_kv *kv)
{
    bruit_time now = br_kv_now(kv), next = BRUIT_NEVER;
    for (uint32_t i = 0; i < kv->owners.count; i++) {
        struct br_kv_absent_owner *owner = &kv->owners.absent[i];
        review_owner(kv, owner);
        bruit_time end = br_time_add(owner->since, kv->options.owner_grace);
        bool is_waiting = owner->phase == OWNER_GRACE || owner->phase == OWNER_RETURNED;
        next = br_time_min(next, br_time_add(now, owner->phase == OWNER_GRACE ? REVIEW_EVERY : TIDY_EVERY));
        next = is_waiting && end > now ? br_time_min(next, end) : next;
    }
    kv->owners.review_at = next;
}

bruit_time br_kv_owners_given_up_since(struct br_kv *kv, struct bruit_bytes name)
{
    uint32_t index;
    struct br_kv_absent_owner *owner = find_absent_owner(kv, name, &index);
    if (owner == NULL)
        return BRUIT_NEVER;
    review_owner(kv, owner);
    return owner->phase == OWNER_GIVEN_UP ? owner->since : BRUIT_NEVER;
}

/* ------------------------------------------------------------------ values */

bool br_kv_set_hidden(struct br_kv *kv, uint32_t sibling, bool is_hidden)
{
    struct br_kv_store *s = &kv->store;
    struct br_kv_before before;
    BR_ASSERT(kv->is_started && br_kv_store_sibling(s, sibling)->life == BR_KV_OWNED);
    struct bruit_bytes key = br_kv_store_name(s, br_kv_store_sibling(s, sibling)->key);
    if (!br_kv_disk_has_room(&kv->disk, key, BR_KV_RECORD_MORE) ||
        (is_hidden ? br_kv_store_expire(s, sibling) : br_kv_store_reveal(s, sibling)) != 0)
        return false;
    br_kv_disk_before_change(&kv->disk, key, &before);
    br_kv_disk_after_change(&kv->disk, key, &before);
    if (br_kv_store_cover_attributes(s))
        br_kv_disk_save_context(&kv->disk);
    br_kv_notify_watchers(kv);
    return true;
}

static bool must_hide(const struct br_kv *kv, const struct br_kv_absent_owner *owner, uint32_t sibling)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    bool is_hidden = br_kv_store_sibling(&kv->store, sibling)->is_expired;
    switch (owner->phase) {
    case OWNER_GRACE: return is_hidden;
    case OWNER_ENDED:
    case OWNER_GIVEN_UP: return true;
    case OWNER_BACK: return false;
    case OWNER_RETURNED: break;
    }
    uint32_t named = br_kv_named_life(kv, sibling);
    return is_hidden && bruit_member_succession(engine, bruit_member_find(engine, br_buf_bytes(owner->name)),
                                                named != 0 ? named : owner->life) != BRUIT_PROCESS_SAME;
}

/* The entry of the value's owner. It is added unless the owner is alive and the value shows. */
static struct br_kv_absent_owner *follow_owner_of(struct br_kv *kv, uint32_t sibling)
{
    struct bruit_bytes name = br_kv_store_owner(&kv->store, sibling);
    uint32_t index;
    struct br_kv_absent_owner *owner = find_absent_owner(kv, name, &index);
    if (owner != NULL || br_bytes_equal(name, br_kv_own_name(kv)))
        return owner;
    bool is_alive = is_owner_alive(kv, name);
    if (is_alive && !br_kv_store_sibling(&kv->store, sibling)->is_expired)
        return NULL;
    owner = add_absent_owner(kv, name, index, is_alive ? OWNER_RETURNED : OWNER_GRACE);
    if (owner != NULL && kv->sync.equal_at != 0) /* before that, we may have met only its successor */
        owner->life = br_kv_life_of_owner(kv, name).number;
    return owner;
}

/* Returns whether the value had to change. */
static bool apply_owner_phase(struct br_kv *kv, struct br_kv_absent_owner *owner, uint32_t sibling)
{
    bool is_hidden = must_hide(kv, owner, sibling);
    bool changes = is_hidden != br_kv_store_sibling(&kv->store, sibling)->is_expired;
    owner->has_values = true;
    if (changes && !br_kv_set_hidden(kv, sibling, is_hidden))
        walk_by(kv, WALK_AGAIN);
    if (owner->phase == OWNER_GIVEN_UP)
        br_kv_expiry_plan_removal(kv, sibling, owner->since);
    return changes;
}

static void end_walk(struct br_kv *kv)
{
    struct br_kv_owners *o = &kv->owners;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < o->count; i++) {
        if (o->absent[i].has_values)
            o->absent[kept++] = o->absent[i];
        else
            br_buf_drop(kv->alloc, o->absent[i].name);
    }
    o->count = kept;
    o->cursor = BR_KV_NONE;
    if (kept > 0)
        walk_by(kv, TIDY_EVERY);
    else
        br_kv_owners_fini(kv);
}

/* An owner that is BACK keeps its entry only if a value could not be shown. */
static void continue_walk(struct br_kv *kv)
{
    struct br_kv_owners *o = &kv->owners;
    uint32_t changes = 0;
    for (uint32_t slots = 0; slots < WALK_BUDGET && changes < CHANGE_BUDGET; slots++) {
        if (kv->store.owned_count == 0 || o->cursor >= kv->store.siblings.used) {
            end_walk(kv);
            return;
        }
        uint32_t sibling = o->cursor++;
        const struct br_kv_sibling *value = br_kv_store_sibling(&kv->store, sibling);
        struct br_kv_absent_owner *owner =
            value->key != BR_KV_NONE && value->life == BR_KV_OWNED ? follow_owner_of(kv, sibling) : NULL;
        if (owner != NULL && (owner->phase != OWNER_BACK || value->is_expired))
            changes += apply_owner_phase(kv, owner, sibling);
    }
}

/* ------------------------------------------------------------------ inputs */

/* The value may be of a life that we have missed. If it still shows at its source, it also begins another grace. */
void br_kv_owners_on_value(struct br_kv *kv, uint32_t sibling)
{
    struct br_kv_absent_owner *owner = follow_owner_of(kv, sibling);
    if (owner == NULL)
        return;
    if (owner->phase < OWNER_RETURNED) {
        bool is_hidden = br_kv_store_sibling(&kv->store, sibling)->is_expired;
        owner->has_news = true;
        owner->has_left = status_of_owner(kv, br_buf_bytes(owner->name)) == BRUIT_STATUS_LEFT;
        if (owner->phase != OWNER_GRACE)
            enter_owner_phase(kv, owner, is_hidden ? OWNER_ENDED : OWNER_GRACE);
    }
    (void)apply_owner_phase(kv, owner, sibling);
}

void br_kv_owners_on_member(struct br_kv *kv, bruit_node node, uint32_t changes)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_bytes name = bruit_member_name(engine, node);
    uint32_t index;
    struct br_kv_absent_owner *owner = find_absent_owner(kv, name, &index);
    bool is_self = node == bruit_member_self(engine); /* then a cut may have begun or ended */
    if (is_self ? kv->owners.count > 0 : owner != NULL && changes & BRUIT_CHANGE_JOINED)
        kv->owners.review_at = 0;
    if (is_self || kv->store.owned_count == 0 || !(changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT)))
        return;
    if (owner == NULL)
        owner = add_absent_owner(kv, name, index, OWNER_GRACE);
    if (owner == NULL)
        return;
    owner->life = br_host_life(kv->host, node);
    owner->has_news = false;
    owner->has_failed = owner->has_values = true;
    if (owner->phase != OWNER_ENDED)
        enter_owner_phase(kv, owner, OWNER_GRACE);
}

void br_kv_owners_on_process(void *self, bruit_node node)
{
    struct br_kv *kv = self;
    uint32_t index;
    if (find_absent_owner(kv, bruit_member_name(bruit_host_engine(kv->host), node), &index) != NULL)
        walk_by(kv, 0);
}

/* A host that stalls often must still forget, so the long phase goes on. */
void br_kv_owners_on_stall(struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->owners.count; i++)
        if (kv->owners.absent[i].phase != OWNER_ENDED)
            kv->owners.absent[i].since = br_kv_now(kv);
}

void br_kv_owners_start(struct br_kv *kv)
{
    if (kv->store.owned_count > 0)
        walk_by(kv, 0);
}

bruit_time br_kv_owners_deadline(const struct br_kv *kv)
{
    return kv->owners.cursor != BR_KV_NONE ? 0 : br_time_min(kv->owners.review_at, kv->owners.walk_at);
}

void br_kv_owners_tick(struct br_kv *kv)
{
    struct br_kv_owners *o = &kv->owners;
    if (o->review_at <= br_kv_now(kv))
        review_owners(kv);
    if (o->cursor == BR_KV_NONE && o->walk_at <= br_kv_now(kv)) {
        o->cursor = 0;
        o->walk_at = BRUIT_NEVER;
        for (uint32_t i = 0; i < o->count; i++)
            o->absent[i].has_values = false;
    }
    if (o->cursor != BR_KV_NONE)
        continue_walk(kv);
}
