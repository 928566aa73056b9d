/*
 * The values of owners that are away (docs/internals/decisions/0086-verdicts-only-hide.md).
 *
 * A verdict may be wrong in ways that its holder cannot notice, so it never writes. Each member only hides the values
 * of an owner that it takes for gone, and shows them again when that owner is back. Each absent owner has a phase:
 *
 *     phase       begins when the owner                             its values
 *     GRACE       fails or leaves, or a value finds it unlisted     stay as they are
 *     ENDED       has been in GRACE for owner_grace                 are hidden
 *     GIVEN_UP    has ENDED for reconnect_timeout, and is unlisted  are deleted in turn (expiry.c)
 *     RETURNED    is alive again                                    show if they belong to its life; see stays_hidden()
 *     BACK        has RETURNED for owner_grace                      show if it is synced, having deleted old ones
 *
 * The grace begins anew in a minority and after a stall, so that a member does not deny what it merely cannot know.
 * It is counted for a member without values too, so that one that comes late is hidden when the others would be.
 *
 * A new process deletes the values of its predecessor, unless it has no store, like a Serf agent. Each member then
 * hides them, whether or not it has missed the owner in between. The name may be only borrowed, so nobody deletes them.
 *
 * That a member is listed as left is a belief too: the leave may be forced, inferred, or that of another life. So it
 * only hides, like a verdict. Besides GIVEN_UP, which bounds the memory, two facts delete a hidden value:
 *
 *   - A goodbye has named the life that the value names. Such a life cannot go on.
 *   - Our own program forces the owner to leave. That is a write, made at once, and no other member repeats it.
 *
 * Any other value that comes after its owner's end may be of a life that we have missed, so it begins another grace.
 *
 * Each copy of a value carries its *absence* (codec/kv.h): whether it is hidden, how long its phase has lasted, and
 * whether its life has said goodbye. So the next process goes on from the disk, and a peer from a hidden value that it
 * gets from us. Only time in which a process has missed the owner counts, so no wall clock is needed.
 *
 * absent.c moves the owners through their phases. lives.c decides about the values that we own.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "module/hearsay.h"
#include "module/kv/absent.h"
#include "module/kv/core.h"

#include <bruit/status.h>

/* Limits of one tick: values hidden or shown, and slots searched. */
#define CHANGE_BUDGET 256
#define WALK_BUDGET 4096

static uint32_t held_absence(const struct br_kv *kv, uint32_t sibling)
{
    return br_kv_sibling_absence(br_kv_store_sibling(&kv->store, sibling));
}

static bool is_value_given_up(const struct br_kv *kv, const struct br_kv_absent_owner *owner, uint32_t sibling)
{
    bool has_said_goodbye = held_absence(kv, sibling) & BR_KV_LEFT;
    return owner->phase == OWNER_GIVEN_UP ||
           (owner->phase != OWNER_GRACE && has_said_goodbye && br_kv_absent_may_delete(kv, owner));
}

bruit_time br_kv_owners_given_up_since(struct br_kv *kv, uint32_t sibling)
{
    uint32_t index;
    struct br_kv_absent_owner *owner = br_kv_absent_find(kv, br_kv_store_owner(&kv->store, sibling), &index);
    if (owner == NULL)
        return BRUIT_NEVER;
    br_kv_absent_review(kv, owner);
    return is_value_given_up(kv, owner, sibling) ? owner->since : BRUIT_NEVER;
}

bool br_kv_owners_is_forced_out(const struct br_kv *kv, uint32_t sibling)
{
    uint32_t index;
    const struct br_kv_absent_owner *owner = br_kv_absent_find(kv, br_kv_store_owner(&kv->store, sibling), &index);
    return owner != NULL && owner->is_forced && held_absence(kv, sibling) & BR_KV_HIDDEN &&
           br_kv_absent_may_delete(kv, owner);
}

/* ------------------------------------------------------------------ values */

bool br_kv_set_absence(struct br_kv *kv, uint32_t sibling, uint32_t absence)
{
    struct br_kv_store *s = &kv->store;
    struct br_kv_before before;
    BR_ASSERT(kv->is_started && br_kv_store_sibling(s, sibling)->life == BR_KV_OWNED);
    struct bruit_bytes key = br_kv_store_name(s, br_kv_store_sibling(s, sibling)->key);
    uint32_t changes = absence ^ held_absence(kv, sibling);
    if (!br_kv_disk_has_room(&kv->disk, key, BR_KV_RECORD_MORE))
        return false;
    if (changes & BR_KV_HIDDEN &&
        (absence & BR_KV_HIDDEN ? br_kv_store_expire(s, sibling) : br_kv_store_reveal(s, sibling)) != 0)
        return false;
    br_kv_store_note_absence(s, sibling, absence);
    br_kv_disk_before_change(&kv->disk, key, &before);
    br_kv_disk_after_change(&kv->disk, key, &before);
    if (br_kv_store_cover_attributes(s))
        br_kv_disk_save_context(&kv->disk);
    br_kv_notify_watchers(kv);
    return true;
}

static bruit_node owner_node(const struct br_kv *kv, uint32_t sibling)
{
    return bruit_member_find(bruit_host_engine(kv->host), br_kv_store_owner(&kv->store, sibling));
}

/* When we heard the life that the value names say goodbye, or BRUIT_NEVER. */
static bruit_time goodbye_time_of(const struct br_kv *kv, uint32_t sibling)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    uint32_t life = br_kv_named_life(kv, sibling).number;
    struct bruit_member member;
    if (bruit_member_get(engine, owner_node(kv, sibling), &member) != 0)
        return br_status_goodbye_time(engine, br_kv_store_owner(&kv->store, sibling), life);
    return life != 0 && br_host_goodbye_life(kv->host, member.node) == life ? member.since : BRUIT_NEVER;
}

/* Does the live owner seem to have no store, while the value was meant for another process? */
static bool seems_orphaned(const struct br_kv *kv, uint32_t sibling)
{
    bruit_node node = owner_node(kv, sibling);
    if (bruit_host_is_peer(kv->host, node))
        return false;
    struct br_kv_owner_life named = br_kv_named_life(kv, sibling);
    return (named.is_writer || (named.number != 0 && kv->lives.first != 0)) &&
           bruit_member_succession(bruit_host_engine(kv->host), node, named.number) != BRUIT_PROCESS_SAME;
}

/* Could the value of a live owner be hidden, now or when the owner has answered? */
static bool is_value_in_question(const struct br_kv *kv, uint32_t sibling)
{
    return held_absence(kv, sibling) != 0 || seems_orphaned(kv, sibling);
}

/*
 * The life in the view may be old news from a member that slept, so the owner must have answered. A successor continues
 * an announced life even without its disk. Then the life is the same, but the value has ended, and only a comparison
 * after that answer brings the delete.
 */
static bool stays_hidden(const struct br_kv *kv, const struct br_kv_absent_owner *owner, uint32_t sibling)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    bruit_node node = owner_node(kv, sibling);
    struct br_kv_owner_life named = br_kv_named_life(kv, sibling);
    bool lacks_answer = !owner->is_synced && bruit_host_is_peer(kv->host, node);
    bool is_hearsay = !owner->is_synced && br_host_awaits_answer(kv->host, node);
    /* An owner that has written a value without a life had none, so it is not the one that has failed with one. */
    uint32_t life = named.number != 0 || named.is_writer ? named.number : owner->life;
    bool may_lack_delete = owner->is_synced && owner->phase == OWNER_RETURNED && kv->sync.fresh_since < owner->since;
    if (bruit_member_succession(engine, node, life) == BRUIT_PROCESS_SAME)
        return is_hearsay || ((lacks_answer || may_lack_delete) && br_host_is_continued(kv->host, node));
    return lacks_answer || owner->phase == OWNER_RETURNED;
}

/* Without watching we cannot tell a successor from old news of the life that the value names. */
static bool has_successor(const struct br_kv *kv, uint32_t sibling)
{
    return kv->lives.first != 0 && bruit_member_succession(bruit_host_engine(kv->host), owner_node(kv, sibling),
                                                           br_kv_named_life(kv, sibling).number) != BRUIT_PROCESS_SAME;
}

/*
 * Other values may begin the owner's grace anew, or hold it up, but one whose life has said goodbye has had its own.
 * If only the disk knows of that goodbye, it came before our start.
 */
static bool has_outlasted_goodbye(const struct br_kv *kv, const struct br_kv_absent_owner *owner, uint32_t sibling,
                                  uint32_t held)
{
    bruit_time since = goodbye_time_of(kv, sibling);
    if (since == BRUIT_NEVER && (owner->had_left || !(held & BR_KV_LEFT)))
        return false;
    since = br_time_max(since == BRUIT_NEVER ? owner->left_at : since, kv->owners.awake_since);
    return br_time_since(since, br_kv_now(kv)) >= kv->options.owner_grace;
}

/* The absence that the value must have in the phase of its owner, if it has had `held`. */
static uint32_t absence_in_phase(const struct br_kv *kv, const struct br_kv_absent_owner *owner, uint32_t sibling,
                                 uint32_t held)
{
    uint32_t left = goodbye_time_of(kv, sibling) != BRUIT_NEVER ? BR_KV_LEFT : held & BR_KV_LEFT;
    uint32_t hidden = held & BR_KV_HIDDEN ? held & (BR_KV_HIDDEN | BR_KV_ABSENT_SECONDS) : 0;
    switch (owner->phase) {
    case OWNER_GRACE:
        if (hidden == 0 && has_outlasted_goodbye(kv, owner, sibling, held))
            return left | BR_KV_HIDDEN;
        return left | (hidden != 0 ? hidden : owner->noted);
    case OWNER_ENDED: return left | BR_KV_HIDDEN | owner->noted;
    case OWNER_GIVEN_UP: return left | BR_KV_HIDDEN | hidden;
    case OWNER_RETURNED:
    case OWNER_BACK: break;
    }
    if (left != 0 && has_successor(kv, sibling))
        return left | BR_KV_HIDDEN; /* a successor takes no goodbye back */
    if (seems_orphaned(kv, sibling))
        return hidden != 0 || br_host_lacks_module(kv->host, owner_node(kv, sibling)) ? BR_KV_HIDDEN : 0;
    return hidden != 0 && stays_hidden(kv, owner, sibling) ? BR_KV_HIDDEN : 0;
}

/* The entry of the value's owner. It is added, with the absence of the value, unless both are in order. */
static struct br_kv_absent_owner *follow_owner_of(struct br_kv *kv, uint32_t sibling)
{
    struct bruit_bytes name = br_kv_store_owner(&kv->store, sibling);
    uint32_t index, absence = held_absence(kv, sibling);
    struct br_kv_absent_owner *owner = br_kv_absent_find(kv, name, &index);
    if (owner != NULL || br_bytes_equal(name, br_kv_own_name(kv)))
        return owner;
    bool is_alive = br_kv_is_owner_alive(kv, name);
    if (is_alive && !is_value_in_question(kv, sibling))
        return NULL;
    owner = br_kv_absent_add(kv, name, index,
                             is_alive ? OWNER_RETURNED : absence & BR_KV_HIDDEN ? OWNER_ENDED : OWNER_GRACE);
    if (owner != NULL && !is_alive) {
        br_kv_absent_carry(kv, owner, absence & BR_KV_ABSENT_SECONDS);
        owner->had_left = (absence & BR_KV_LEFT) != 0;
    }
    if (owner != NULL && kv->sync.equal_at != 0) /* before that, we may have met only its successor */
        owner->life = br_kv_life_of_owner(kv, name).number;
    return owner;
}

/* The same for any slot of a sibling. */
static struct br_kv_absent_owner *owner_in_slot(struct br_kv *kv, uint32_t slot)
{
    const struct br_kv_sibling *value = br_kv_store_sibling(&kv->store, slot);
    return value->key != BR_KV_NONE && value->life == BR_KV_OWNED ? follow_owner_of(kv, slot) : NULL;
}

/* All values of an owner share its phase, so the one with the shortest absence decides. */
static void limit_to_absence(struct br_kv *kv, struct br_kv_absent_owner *owner, uint32_t absence)
{
    BR_ASSERT(owner->phase < OWNER_RETURNED);
    enum owner_phase phase = absence & BR_KV_HIDDEN ? OWNER_ENDED : OWNER_GRACE;
    uint32_t seconds = absence & BR_KV_ABSENT_SECONDS;
    owner->had_left &= (absence & BR_KV_LEFT) != 0;
    if (phase < owner->phase) {
        br_kv_absent_enter_phase(kv, owner, phase);
        br_kv_absent_carry(kv, owner, seconds);
    } else if (phase == owner->phase && seconds < (phase == OWNER_GRACE ? owner->carried : owner->noted)) {
        br_kv_absent_count_from(kv, owner, seconds);
    }
}

/* Returns whether the value had to change. */
static bool apply_owner_phase(struct br_kv *kv, struct br_kv_absent_owner *owner, uint32_t sibling, uint32_t held)
{
    uint32_t absence = absence_in_phase(kv, owner, sibling, held);
    bool changes = absence != held_absence(kv, sibling);
    owner->has_values = true;
    owner->is_bare = false;
    if (owner->phase >= OWNER_RETURNED && !owner->is_synced && !owner->is_awaited &&
        (absence != 0 || seems_orphaned(kv, sibling))) {
        owner->is_awaited = true;
        kv->owners.review_at = 0;
    }
    if (owner->phase == OWNER_RETURNED && owner->is_synced && absence == BR_KV_HIDDEN &&
        !seems_orphaned(kv, sibling)) {
        owner->has_waiting_value = true;
        br_kv_owners_walk_by(kv, ASK_EVERY);
    }
    if (owner->phase == OWNER_GRACE && !owner->had_left && (absence & (BR_KV_LEFT | BR_KV_HIDDEN)) == BR_KV_LEFT)
        br_kv_owners_walk_by(kv, ASK_EVERY); /* for has_outlasted_goodbye() */
    if (changes && !br_kv_set_absence(kv, sibling, absence))
        br_kv_owners_walk_by(kv, WALK_AGAIN);
    if (is_value_given_up(kv, owner, sibling))
        br_kv_expiry_plan_removal(kv, sibling, owner->since);
    return changes;
}

/* The owner's answer was about the values that it had. It may have got ours since, and be unable to delete it yet. */
static void ask_again(struct br_kv *kv, struct br_kv_absent_owner *owner)
{
    bool is_due = owner->has_waiting_value && br_kv_absent_time(kv, owner) >= ASK_EVERY;
    bruit_node node = is_due ? br_kv_peer(kv, br_buf_bytes(owner->name)) : 0;
    owner->has_waiting_value = false;
    if (node == 0)
        return;
    owner->is_asked_again = true;
    br_kv_ping(kv, node);
}

static void end_walk(struct br_kv *kv)
{
    struct br_kv_owners *o = &kv->owners;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < o->count; i++) {
        ask_again(kv, &o->absent[i]);
        o->absent[i].is_bare = !o->absent[i].has_values;
        if (o->absent[i].has_values || o->absent[i].phase == OWNER_GRACE)
            o->absent[kept++] = o->absent[i];
        else
            br_buf_drop(kv->alloc, o->absent[i].name);
    }
    o->count = kept;
    o->cursor = BR_KV_NONE;
    if (kept > 0)
        br_kv_owners_walk_by(kv, TIDY_EVERY);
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
        struct br_kv_absent_owner *owner = owner_in_slot(kv, sibling);
        if (owner != NULL && (owner->phase != OWNER_BACK || is_value_in_question(kv, sibling)))
            changes += apply_owner_phase(kv, owner, sibling, held_absence(kv, sibling));
    }
}

/* ------------------------------------------------------------------ inputs */

/* The entry is new, but the grace has begun with the goodbye. */
static void count_from_goodbye(struct br_kv *kv, struct br_kv_absent_owner *owner, bruit_time goodbye)
{
    bruit_time age = br_time_min(br_time_since(goodbye, br_kv_now(kv)), kv->options.owner_grace);
    if (owner->phase == OWNER_GRACE && age > br_kv_absent_time(kv, owner))
        br_kv_absent_count_from(kv, owner, (uint32_t)br_time_min(age / BRUIT_SECOND, BR_KV_ABSENT_SECONDS));
    br_kv_absent_review(kv, owner);
}

/* Of a peer's absence we take only that the value is hidden, and for how long. */
void br_kv_owners_on_value(struct br_kv *kv, uint32_t sibling)
{
    uint32_t known_count = kv->owners.count;
    struct br_kv_absent_owner *owner = follow_owner_of(kv, sibling);
    uint32_t absence = held_absence(kv, sibling) & ~BR_KV_LEFT;
    if (owner == NULL)
        return;
    /* The sender has counted an end that we have not. So the life that we know may be a later one. */
    if (absence & BR_KV_HIDDEN && (owner->phase == OWNER_GRACE || owner->phase >= OWNER_RETURNED) &&
        br_kv_named_life(kv, sibling).number == 0)
        owner->life = 0;
    bruit_time goodbye = goodbye_time_of(kv, sibling);
    if (goodbye != BRUIT_NEVER && kv->owners.count > known_count)
        count_from_goodbye(kv, owner, goodbye);
    if (goodbye == BRUIT_NEVER && owner->phase == OWNER_GRACE && kv->owners.count == known_count)
        owner->had_left = false; /* no value prolongs a grace that is running, also if a predecessor has begun it */
    else if (goodbye == BRUIT_NEVER && owner->phase < OWNER_RETURNED)
        limit_to_absence(kv, owner, absence & BR_KV_HIDDEN ? absence : 0);
    (void)apply_owner_phase(kv, owner, sibling, absence);
}

/* Many Serf agents may join at once, so one walk serves all of a second. */
static void look_for_orphans(struct br_kv *kv, bruit_node node)
{
    if (kv->store.owned_count > 0 && !bruit_host_is_peer(kv->host, node))
        br_kv_owners_walk_by(kv, REVIEW_EVERY);
}

static bool has_hidden_value(struct br_kv *kv, struct bruit_bytes name)
{
    uint32_t cursor = 0;
    for (uint32_t at; (at = br_kv_store_walk_owned(&kv->store, &cursor, name)) != BR_KV_NONE;)
        if (held_absence(kv, at) & BR_KV_HIDDEN)
            return true;
    return false;
}

/* Any member may own a value that has yet to reach us, so the grace of each is counted. */
static void begin_grace(struct br_kv *kv, bruit_node node, bool has_left)
{
    struct bruit_bytes name = bruit_member_name(bruit_host_engine(kv->host), node);
    uint32_t index, life = br_host_life(kv->host, node);
    struct br_kv_absent_owner *owner = br_kv_absent_find(kv, name, &index);
    bruit_time review_at = br_time_min(kv->owners.review_at, br_time_add(br_kv_now(kv), REVIEW_EVERY));
    /* Hidden values belong to the life that failed first. A successor's failure must not replace that life. */
    if (owner != NULL && owner->life != life && has_hidden_value(kv, name))
        life = owner->life;
    if (owner == NULL && (owner = br_kv_absent_add(kv, name, index, OWNER_GRACE)) == NULL)
        return;
    owner->life = life;
    owner->had_left = false;
    if (has_left)
        owner->left_at = br_kv_now(kv);
    owner->has_failed = owner->has_values = true;
    owner->is_bare = kv->store.owned_count == 0;
    if (owner->phase != OWNER_ENDED)
        br_kv_absent_enter_phase(kv, owner, OWNER_GRACE);
    if (owner->is_bare) /* thousands may fail in a row, and each review looks at all of them */
        kv->owners.review_at = review_at;
    else if (has_left) /* the disk is to keep the goodbye */
        br_kv_owners_walk_by(kv, 0);
}

void br_kv_owners_on_member(struct br_kv *kv, bruit_node node, uint32_t changes)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_bytes name = bruit_member_name(engine, node);
    uint32_t index;
    struct br_kv_absent_owner *owner = br_kv_absent_find(kv, name, &index);
    bool is_self = node == bruit_member_self(engine); /* then a cut may have begun or ended */
    if (is_self && changes & BRUIT_CHANGE_EVIDENCE)
        kv->owners.cut_changed_at = br_kv_now(kv);
    if (is_self ? kv->owners.count > 0 : owner != NULL && changes & BRUIT_CHANGE_JOINED)
        kv->owners.review_at = 0;
    if (!is_self && changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_PEER))
        look_for_orphans(kv, node);
    if (!is_self && changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT))
        begin_grace(kv, node, changes & BRUIT_CHANGE_LEFT);
}

void br_kv_owners_on_force_leave(void *self, struct bruit_bytes name)
{
    struct br_kv *kv = self;
    uint32_t index, cursor = 0;
    struct br_kv_absent_owner *owner = br_kv_absent_find(kv, name, &index);
    if (owner == NULL || br_kv_is_owner_alive(kv, name) || !br_kv_absent_may_delete(kv, owner))
        return;
    owner->is_forced = true;
    for (uint32_t at; (at = br_kv_store_walk_owned(&kv->store, &cursor, name)) != BR_KV_NONE;)
        if (held_absence(kv, at) & BR_KV_HIDDEN)
            br_kv_expiry_remove(kv, at);
}

void br_kv_owners_on_process(void *self, bruit_node node)
{
    struct br_kv *kv = self;
    uint32_t index;
    if (br_kv_absent_find(kv, bruit_member_name(bruit_host_engine(kv->host), node), &index) != NULL)
        br_kv_owners_walk_by(kv, 0);
    else
        look_for_orphans(kv, node);
}

void br_kv_owners_on_pong(struct br_kv *kv, bruit_node from, bool is_settled)
{
    uint32_t index;
    struct br_kv_absent_owner *owner =
        br_kv_absent_find(kv, bruit_member_name(bruit_host_engine(kv->host), from), &index);
    if (owner != NULL && owner->is_asked_again && !is_settled) {
        owner->is_synced = false;
        br_kv_absent_enter_phase(kv, owner, OWNER_RETURNED);
    }
    if (owner == NULL || !owner->is_awaited || !is_settled)
        return;
    owner->is_synced = true;
    owner->is_awaited = false;
    br_kv_absent_enter_phase(kv, owner, OWNER_RETURNED);
    if (br_host_is_continued(kv->host, from))
        br_kv_sync_soon(kv, from, 0);
}

void br_kv_owners_on_compared(struct br_kv *kv)
{
    for (uint32_t i = 0; i < kv->owners.count; i++)
        if (kv->owners.absent[i].phase == OWNER_RETURNED && kv->owners.absent[i].is_synced)
            br_kv_owners_walk_by(kv, 0);
}

/*
 * A stall counts in no phase. After a short one the long phase goes on where it was, because a host that stalls often
 * must still forget. So does the wait after a return, or such a host would never show the values again.
 */
void br_kv_owners_on_stall(struct br_kv *kv, bruit_time gap)
{
    kv->owners.awake_since = br_kv_now(kv);
    for (uint32_t i = 0; i < kv->owners.count; i++) {
        struct br_kv_absent_owner *owner = &kv->owners.absent[i];
        bool may_have_missed_return = gap >= kv->options.owner_grace;
        if (owner->phase == OWNER_GIVEN_UP && may_have_missed_return)
            br_kv_absent_enter_phase(kv, owner, OWNER_ENDED);
        owner->since = br_time_min(br_time_add(owner->since, gap), br_kv_now(kv));
        if (owner->phase == OWNER_RETURNED && !may_have_missed_return)
            continue;
        if (owner->phase != OWNER_ENDED)
            br_kv_absent_count_from(kv, owner, 0);
        else if (may_have_missed_return)
            br_kv_absent_count_from(kv, owner, br_kv_absent_seconds(kv, owner));
    }
}

void br_kv_owners_start(struct br_kv *kv)
{
    kv->owners.awake_since = br_kv_now(kv);
    for (uint32_t slot = 0; slot < kv->store.siblings.used && kv->store.owned_count > 0; slot++) {
        struct br_kv_absent_owner *owner = owner_in_slot(kv, slot);
        if (owner != NULL && owner->phase < OWNER_RETURNED)
            limit_to_absence(kv, owner, held_absence(kv, slot));
    }
}

/* No tick may follow, so this walks over all values at once. */
void br_kv_owners_on_restart(struct br_kv *kv)
{
    br_kv_absent_review_all(kv);
    for (uint32_t slot = 0; slot < kv->store.siblings.used && kv->owners.count > 0; slot++) {
        struct br_kv_absent_owner *owner = owner_in_slot(kv, slot);
        if (owner == NULL)
            continue;
        owner->noted = br_kv_absent_seconds(kv, owner);
        (void)apply_owner_phase(kv, owner, slot, held_absence(kv, slot));
    }
}

bruit_time br_kv_owners_deadline(const struct br_kv *kv)
{
    return kv->owners.cursor != BR_KV_NONE ? 0 : br_time_min(kv->owners.review_at, kv->owners.walk_at);
}

void br_kv_owners_tick(struct br_kv *kv)
{
    struct br_kv_owners *o = &kv->owners;
    if (o->review_at <= br_kv_now(kv))
        br_kv_absent_review_all(kv);
    if (o->cursor == BR_KV_NONE && o->walk_at <= br_kv_now(kv)) {
        o->cursor = 0;
        o->walk_at = BRUIT_NEVER;
        for (uint32_t i = 0; i < o->count; i++)
            o->absent[i].has_values = false;
    }
    if (o->cursor != BR_KV_NONE)
        continue_walk(kv);
}

/* Each phase follows from the view and has its timer, and the values show it unless a walk is to come. */
void br_kv_owners_verify(const struct br_kv *kv)
{
    const struct br_kv_owners *o = &kv->owners;
    bool is_walking = o->cursor != BR_KV_NONE || o->walk_at <= br_kv_now(kv);
    BR_ASSERT((o->absent == NULL) == (o->capacity == 0));
    BR_ASSERT(o->count == 0 || o->review_at <= br_time_add(br_kv_now(kv), TIDY_EVERY));
    BR_ASSERT(o->count == 0 || is_walking || o->walk_at <= br_time_add(br_kv_now(kv), TIDY_EVERY));
    for (uint32_t i = 0; i < o->count; i++) {
        const struct br_kv_absent_owner *owner = &o->absent[i];
        struct bruit_bytes name = br_buf_bytes(owner->name);
        BR_ASSERT(i == 0 || br_bytes_compare(br_buf_bytes(owner[-1].name), name) < 0);
        BR_ASSERT(owner->carried <= owner->noted);
        BR_ASSERT(owner->phase >= OWNER_RETURNED || !(owner->is_synced || owner->is_awaited));
        BR_ASSERT(!owner->is_synced || !owner->is_awaited);
        BR_ASSERT(o->review_at == 0 || !br_kv_is_owner_alive(kv, name) || owner->phase >= OWNER_RETURNED);
        BR_ASSERT(!owner->is_awaited || o->review_at <= br_time_add(br_kv_now(kv), ASK_EVERY));
        BR_ASSERT(owner->phase != OWNER_GRACE || o->review_at <= br_time_add(br_kv_now(kv), REVIEW_EVERY));
    }
    for (uint32_t slot = 0, index; slot < kv->store.siblings.used && kv->is_started; slot++) {
        const struct br_kv_sibling *value = br_kv_store_sibling(&kv->store, slot);
        if (value->key == BR_KV_NONE || value->life != BR_KV_OWNED)
            continue;
        struct bruit_bytes name = br_kv_store_owner(&kv->store, slot);
        const struct br_kv_absent_owner *owner = br_kv_absent_find(kv, name, &index);
        bool is_ended = owner != NULL && (owner->phase == OWNER_ENDED || owner->phase == OWNER_GIVEN_UP);
        BR_ASSERT(owner != NULL || is_walking || o->walk_at != BRUIT_NEVER || br_kv_is_owner_alive(kv, name) ||
                  br_bytes_equal(name, br_kv_own_name(kv)));
        BR_ASSERT(!is_ended || is_walking || value->is_expired || o->walk_at <= br_kv_now(kv) + WALK_AGAIN);
    }
}
