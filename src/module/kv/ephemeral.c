/*
 * Ephemeral keys (docs/spec/ephemeral-keys.md). Identifiers call their values *owned*. Such a value names a
 * member, its owner, and the *life* of that member, which is its run ID. The *absence* of a value is the set of
 * flags that say whether it is hidden, and why. A *goodbye* is a leave message.
 *
 * Readers filter. Whether a value shows is a function of the member list, and no write:
 *
 *     the owner is listed                                                 the value
 *     as live, with the run ID that the value names                       shows
 *     as live, with another run ID                                        is hidden
 *     as live, and the value names no run ID or the owner lacks the trait shows
 *     otherwise, for less than owner_grace, or while we are unsynced      stays as it is
 *     otherwise                                                           is hidden
 *
 * Only delete_value() deletes, and only what is hidden. Hiding sets the alarm of a value, and showing clears it.
 *
 * The trait BRUIT_TRAIT_FILTERING says that a member filters, and that all its values name one run ID. Members with
 * heartbeats tell no traits, and one that migrates withdraws this one. The section "our own values" serves them.
 *
 * Nothing is stored for an owner. A walk over the store judges all values again after each change of the member list.
 */
#include "base/check.h"
#include "module/kv/core.h"
#include "module/kv_hidden.h"
#include "module/partition/lookup.h"

/* Limits of one tick: values that change, and slots searched. */
#define CHANGE_BUDGET 256
#define WALK_BUDGET 4096
/* Many members may change at once, and one walk serves them all. */
#define WALK_DELAY (50 * BRUIT_MILLISECOND)
/* We poll at this interval, because no hook says that the disk's queue has room again, that we are synced, or that
 * our name is free. */
#define RETRY BRUIT_SECOND

/* What the member list says of a value. */
enum sight { SIGHT_SHOWN, SIGHT_UNCHANGED, SIGHT_HIDDEN };

static const struct bruit_engine *engine_of(const struct br_kv *kv)
{
    return bruit_host_engine(kv->host);
}

uint32_t br_kv_run_id(const struct br_kv *kv)
{
    return br_host_life(kv->host, bruit_member_self(engine_of(kv)));
}

static bool is_owned_slot(const struct br_kv *kv, uint32_t slot)
{
    const struct br_kv_sibling *value = br_kv_store_sibling(&kv->store, slot);
    return value->key != BR_KV_NONE && value->life == BR_KV_OWNED;
}

static bool has_our_name(const struct br_kv *kv, uint32_t sibling)
{
    return br_bytes_equal(br_kv_store_owner(&kv->store, sibling), br_kv_own_name(kv));
}

static uint32_t absence_of(const struct br_kv *kv, uint32_t sibling)
{
    return br_kv_sibling_absence(br_kv_store_sibling(&kv->store, sibling));
}

static struct br_kv_owner_life named_life(const struct br_kv *kv, uint32_t sibling)
{
    const struct br_kv_pending *pending = br_kv_sibling_pending(br_kv_store_sibling(&kv->store, sibling));
    if (pending == NULL)
        return (struct br_kv_owner_life){0};
    return br_kv_read_owner_life(pending->past, pending->count, br_kv_store_dot(&kv->store, sibling));
}

/* The member of this name if it is alive or suspect, or 0. */
static bruit_node find_live_owner(const struct br_kv *kv, struct bruit_bytes name)
{
    struct bruit_member member;
    bool is_known = bruit_member_get(engine_of(kv), bruit_member_find(engine_of(kv), name), &member) == 0;
    return is_known && (member.state == BRUIT_ALIVE || member.state == BRUIT_SUSPECT) ? member.node : 0;
}

static void walk_by(struct br_kv *kv, bruit_time time)
{
    kv->owned.walk_at = br_time_min(kv->owned.walk_at, time);
}

static void walk_after(struct br_kv *kv, bruit_time delay)
{
    walk_by(kv, br_time_add(br_kv_now(kv), delay));
}

/* ------------------------------------------------------------------ showing */

static enum sight sight_with_live_owner(const struct br_kv *kv, uint32_t sibling, bruit_node owner)
{
    struct br_kv_owner_life named = named_life(kv, sibling);
    if (named.number != 0 && named.number == br_host_life(kv->host, owner))
        return SIGHT_SHOWN;
    if (bruit_host_is_peer(kv->host, owner)) {
        bool has_one_life = bruit_member_has_trait(engine_of(kv), owner, BRUIT_TRAIT_FILTERING);
        return named.number != 0 && (has_one_life || absence_of(kv, sibling) & BR_KV_LEFT) ? SIGHT_HIDDEN : SIGHT_SHOWN;
    }
    if (named.number == 0 && !named.is_writer)
        return SIGHT_SHOWN;
    /* The owner is live, but not known to have a store. If it has none, it will never delete the value of its
     * earlier process, so we hide that. But gossip through Serf agents drops a member's list of modules, so we
     * wait until we are sure. */
    return br_host_lacks_module(kv->host, owner) ? SIGHT_HIDDEN : SIGHT_UNCHANGED;
}

bool br_kv_ephemeral_is_outlived(const struct br_kv *kv, uint32_t sibling)
{
    bruit_node owner = find_live_owner(kv, br_kv_store_owner(&kv->store, sibling));
    return owner != 0 && sight_with_live_owner(kv, sibling, owner) == SIGHT_HIDDEN;
}

/* When we hide the values of an owner that is not live. The grace starts anew after our own start or pause, in
 * which we could not have heard of its return. */
static bruit_time end_of_grace(const struct br_kv *kv, struct bruit_bytes name)
{
    struct bruit_member member;
    struct bruit_status_member listed;
    bruit_time gone_since = 0;
    if (bruit_member_get(engine_of(kv), bruit_member_find(engine_of(kv), name), &member) == 0)
        gone_since = member.since;
    else if (bruit_status_find(engine_of(kv), name, &listed) == 0)
        gone_since = listed.leave_time;
    return br_time_add(br_time_max(gone_since, kv->owned.awake_since), kv->options.owner_grace);
}

static enum sight sight_of(struct br_kv *kv, uint32_t sibling)
{
    struct bruit_bytes name = br_kv_store_owner(&kv->store, sibling);
    bruit_node owner = find_live_owner(kv, name);
    if (owner != 0) {
        enum sight sight = sight_with_live_owner(kv, sibling, owner);
        if (sight == SIGHT_UNCHANGED)
            br_host_ask_for_answer(kv->host, owner);
        return sight;
    }
    bruit_time end = end_of_grace(kv, name);
    if (end <= br_kv_now(kv) && !br_kv_catchup_is_awaited(kv))
        return SIGHT_HIDDEN;
    walk_by(kv, end > br_kv_now(kv) ? end : br_time_add(br_kv_now(kv), RETRY));
    return SIGHT_UNCHANGED;
}

/* Has the process that owns the value sent a leave message? The state "left" is not enough, because force-leave
 * also sets it, and the owner may still run. */
static bool has_said_goodbye(const struct br_kv *kv, uint32_t sibling)
{
    struct bruit_bytes name = br_kv_store_owner(&kv->store, sibling);
    uint32_t life = named_life(kv, sibling).number;
    bruit_node node = bruit_member_find(engine_of(kv), name);
    return life != 0 && (node != 0 ? br_host_goodbye_life(kv->host, node) == life
                                   : br_status_has_said_goodbye(engine_of(kv), name, life));
}

/* The flags for a value of another owner. BR_KV_LEFT stays on the value, because the member list forgets the leave
 * message when a new process takes the name. */
static uint32_t absence_for_reader(struct br_kv *kv, uint32_t sibling)
{
    enum sight sight = sight_of(kv, sibling);
    if (sight == SIGHT_SHOWN)
        return 0;
    uint32_t absence = absence_of(kv, sibling) & (BR_KV_HIDDEN | BR_KV_LEFT);
    return absence | (sight == SIGHT_HIDDEN ? BR_KV_HIDDEN : 0) | (has_said_goodbye(kv, sibling) ? BR_KV_LEFT : 0);
}

/* The flags for a value that has our name. BR_KV_ENDED tells our next process not to adopt the value. */
static uint32_t absence_for_owner(const struct br_kv *kv, uint32_t sibling)
{
    uint32_t life = named_life(kv, sibling).number;
    bool has_ended = absence_of(kv, sibling) & BR_KV_ENDED || (life != 0 && kv->owned.migrates_until == 0);
    return has_ended && (life == 0 || life != br_kv_run_id(kv)) ? BR_KV_HIDDEN | BR_KV_ENDED : 0;
}

/* Readers see the change at once. If the disk's queue has no room for the record, a later walk writes it. */
static void set_absence(struct br_kv *kv, uint32_t sibling, uint32_t absence)
{
    struct br_kv_store *s = &kv->store;
    struct br_kv_before before;
    struct bruit_bytes key = br_kv_store_name(s, br_kv_store_sibling(s, sibling)->key);
    int status = absence & BR_KV_HIDDEN ? br_kv_store_expire(s, sibling) : br_kv_store_reveal(s, sibling);
    br_kv_notify_watchers(kv);
    if (status != 0 || !br_kv_disk_has_room(&kv->disk, key, BR_KV_RECORD_MORE)) {
        br_kv_store_note_absence(s, sibling, absence | BR_KV_UNSAVED);
        kv->owned.has_unsaved = true;
        walk_after(kv, RETRY);
        return;
    }
    br_kv_store_note_absence(s, sibling, absence);
    br_kv_disk_before_change(&kv->disk, key, &before);
    br_kv_disk_after_change(&kv->disk, key, &before);
    if (br_kv_store_cover_attributes(s))
        br_kv_disk_save_context(&kv->disk);
}

/* ------------------------------------------------------------------ deleting */

/* Each caller has one of the causes that invariant 5 of docs/spec/contract.md lists. */
static void delete_value(struct br_kv *kv, uint32_t sibling)
{
    BR_ASSERT(absence_of(kv, sibling) & BR_KV_HIDDEN);
    br_kv_expiry_remove(kv, sibling);
}

/* If hidden values take a quarter of the store, their owner deletes them early. A program that crashes in a loop,
 * with new keys each time, would otherwise fill the store within a day. */
static bool is_short_of_room(const struct br_kv_store *s)
{
    return s->hidden.own_count > 0 &&
           (s->hidden.count >= s->limits.keys_max / 4 || s->hidden.bytes >= s->limits.bytes_max / 4);
}

/* The member that is first by rendezvous hashing deletes after `delay`. The others wait longer and usually get its
 * delete, or every member of the cluster would write one. */
static void set_deletion_alarm(struct br_kv *kv, uint32_t sibling, bruit_time delay)
{
    bruit_time half = kv->options.owner_grace / 2;
    if (!br_kv_expiry_is_first_in_turn(kv, sibling))
        delay = br_time_add(delay, half + bruit_host_random_below(kv->host, half + 1));
    if (br_kv_store_set_alarm(&kv->store, sibling, br_time_add(br_kv_now(kv), delay)) != 0)
        walk_after(kv, RETRY);
}

static void clear_deletion_alarm(struct br_kv *kv, uint32_t sibling)
{
    (void)br_kv_store_set_alarm(&kv->store, sibling, BRUIT_NEVER); /* that needs no memory */
}

/* The value keeps the timeout of an owner that has crashed, because the member list forgets that owner before the
 * delete is due. Returns whether the timeout has changed. */
static bool note_crash_timeout(struct br_kv *kv, uint32_t sibling)
{
    uint8_t *place = br_kv_sibling_crash_timeout(br_kv_store_sibling(&kv->store, sibling));
    uint32_t held = br_load_u32(place), life = named_life(kv, sibling).number;
    uint32_t seconds = br_status_crash_timeout_s(engine_of(kv), br_kv_store_owner(&kv->store, sibling), life, held);
    br_store_u32(place, seconds);
    return seconds != held;
}

/* The reconnect_timeout of E15 and E16. */
static bruit_time timeout_of_value(const struct br_kv *kv, uint32_t sibling)
{
    uint32_t seconds = br_load_u32(br_kv_sibling_crash_timeout(br_kv_store_sibling(&kv->store, sibling)));
    return br_time_min(br_kv_forgetting_time(kv), seconds == 0 ? BRUIT_NEVER : seconds * BRUIT_SECOND);
}

/* Hides or shows the value, and sets or clears its alarm. Returns whether it had to change. */
static bool judge_value(struct br_kv *kv, uint32_t sibling)
{
    uint32_t held = absence_of(kv, sibling);
    uint32_t absence = has_our_name(kv, sibling) ? absence_for_owner(kv, sibling) : absence_for_reader(kv, sibling);
    if (absence != held)
        set_absence(kv, sibling, absence);
    bool is_hidden = absence & absence_of(kv, sibling) & BR_KV_HIDDEN;
    bool has_new_delay = note_crash_timeout(kv, sibling) || absence & ~held & BR_KV_LEFT;
    if (!is_hidden)
        clear_deletion_alarm(kv, sibling);
    else if (has_new_delay || !br_kv_store_has_alarm(&kv->store, sibling))
        set_deletion_alarm(kv, sibling, absence & BR_KV_LEFT ? kv->options.owner_grace : timeout_of_value(kv, sibling));
    if (is_hidden && is_short_of_room(&kv->store))
        walk_after(kv, RETRY);
    return absence != held;
}

/* Could the owner have returned without our knowledge, for example while we were paused or in a minority? Then we
 * must not delete its values yet: the news needs time to reach us, and the owner may be down again by then. */
static bool may_have_missed_return(const struct br_kv *kv, uint32_t sibling)
{
    struct bruit_bytes owner = br_kv_store_owner(&kv->store, sibling);
    bruit_time now = br_kv_now(kv), wait = 2 * kv->options.owner_grace;
    return br_host_is_name_held(kv->host) || br_time_since(kv->owned.awake_since, now) < wait ||
           br_time_since(kv->owned.sure_since, now) < br_time_max(wait, timeout_of_value(kv, sibling) / 8) ||
           (find_live_owner(kv, owner) == 0 && bruit_status_is_in_doubt(engine_of(kv), owner));
}

void br_kv_ephemeral_on_alarm(struct br_kv *kv, uint32_t sibling)
{
    bruit_time waited = timeout_of_value(kv, sibling);
    (void)judge_value(kv, sibling); /* the member list may be ahead of the walk */
    uint32_t absence = absence_of(kv, sibling);
    if (!br_kv_store_has_alarm(&kv->store, sibling) || timeout_of_value(kv, sibling) > waited)
        return;
    if (br_kv_catchup_is_awaited(kv) || (!(absence & BR_KV_LEFT) && may_have_missed_return(kv, sibling)))
        set_deletion_alarm(kv, sibling, kv->options.owner_grace / 2 + RETRY);
    else
        delete_value(kv, sibling);
}

struct br_kv_abandoned br_kv_count_abandoned(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    struct br_kv_abandoned sum = {0};
    for (uint32_t slot = 0; kv != NULL && kv->store.hidden.count > 0 && slot < kv->store.siblings.used; slot++) {
        if (!is_owned_slot(kv, slot) || !(absence_of(kv, slot) & BR_KV_HIDDEN))
            continue;
        const struct br_kv_sibling *value = br_kv_store_sibling(&kv->store, slot);
        struct bruit_bytes owner = br_kv_store_owner(&kv->store, slot);
        if (!br_bytes_equal(owner, sum.owner) && find_live_owner(kv, owner) != 0)
            continue;
        sum.count++;
        sum.bytes += br_kv_store_name(&kv->store, value->key).size + value->value_size + owner.size;
        sum.owner = owner;
    }
    return sum;
}

/* We set BR_KV_LEFT as for a leave message. If the disk has no room for the delete now, the alarm then repeats it. */
void br_kv_ephemeral_on_force_leave(void *self, struct bruit_bytes name)
{
    struct br_kv *kv = self;
    uint32_t cursor = 0;
    if (br_kv_catchup_is_awaited(kv) || br_kv_is_in_minority(kv) || find_live_owner(kv, name) != 0)
        return;
    for (uint32_t at; (at = br_kv_store_walk_owned(&kv->store, &cursor, name)) != BR_KV_NONE;)
        if (absence_of(kv, at) & BR_KV_HIDDEN) {
            br_kv_store_note_absence(&kv->store, at, BR_KV_LEFT | BR_KV_UNSAVED);
            delete_value(kv, at);
        }
}

/* ------------------------------------------------------------------ our own values */

/* False with heartbeats, which tell no traits, and while a peer migrates. */
static bool do_all_peers_filter(const struct br_kv *kv)
{
    for (bruit_node node = 0; (node = br_kv_next_peer(kv, node)) != 0;)
        if (!bruit_member_has_trait(engine_of(kv), node, BRUIT_TRAIT_FILTERING))
            return false;
    return true;
}

struct br_kv_owner_life br_kv_life_of_owner(const struct br_kv *kv, struct bruit_bytes owner)
{
    bruit_node node = bruit_member_find(engine_of(kv), owner);
    bool is_writer = node == bruit_member_self(engine_of(kv));
    return (struct br_kv_owner_life){.number = node != 0 ? br_host_life(kv->host, node) : 0, .is_writer = is_writer};
}

/* May we delete or rewrite the values that have our name? Not while another process may hold the name, or while we
 * may lack deletes that a rewrite would undo. */
static bool is_in_charge(const struct br_kv *kv)
{
    return !kv->is_leaving && !br_kv_catchup_may_learn_more(kv) && !bruit_is_cut_off(engine_of(kv)) &&
           !br_host_is_name_held(kv->host);
}

/*
 * After a change of `watch`, or on an old disk, our ephemeral keys may carry earlier run IDs, and we *migrate* them: we
 * write them again under the present one. Meanwhile we do not advertise BRUIT_TRAIT_FILTERING, or other members would
 * hide the keys that we have yet to rewrite. We too treat the keys of any run ID under our name as ours.
 */
void br_kv_ephemeral_set_migrating(struct br_kv *kv, bool is_migrating)
{
    if (br_host_set_trait(kv->host, BRUIT_TRAIT_FILTERING, !is_migrating) == 0 || is_migrating)
        kv->owned.migrates_until = is_migrating ? BRUIT_NEVER : 0;
}

static void prolong_migration(struct br_kv *kv)
{
    if (kv->owned.migrates_until != 0)
        kv->owned.migrates_until = BRUIT_NEVER;
}

/* Writes a value of ours again, under our present run ID. Returns 0, or the error of the write. */
static int renew_value(struct br_kv *kv, uint32_t sibling)
{
    const struct br_kv_store *s = &kv->store;
    struct br_kv_dot dot = br_kv_store_dot(s, sibling);
    struct br_kv_put put = {.key = br_kv_store_name(s, br_kv_store_sibling(s, sibling)->key),
                            .value = br_kv_store_value(s, sibling),
                            .life = BR_KV_OWNED,
                            .owner = br_kv_own_name(kv),
                            .owner_life = {.number = br_kv_run_id(kv), .is_writer = true},
                            .hlc = br_kv_actor_stamp(kv),
                            .replaces = &dot,
                            .replaces_count = 1};
    return br_kv_put_local(kv, &put);
}

/* Deletes or renews a value of our name if readers would otherwise show the wrong thing. Returns whether it has. */
static bool tend_own_value(struct br_kv *kv, uint32_t sibling, bool do_peers_filter)
{
    uint32_t life = named_life(kv, sibling).number, absence = absence_of(kv, sibling);
    bool must_renew = !(absence & BR_KV_ENDED) && life != br_kv_run_id(kv);
    bool readers_would_show = life == 0 || !do_peers_filter, lacks_room = is_short_of_room(&kv->store);
    bool must_delete = absence & BR_KV_ENDED && absence & BR_KV_HIDDEN && (readers_would_show || lacks_room);
    if (!must_renew && !must_delete)
        return false;
    walk_after(kv, RETRY);
    if (must_renew)
        prolong_migration(kv);
    /* In a minority we delete only for lack of room, even after cut_off_timeout: the process that wrote the value
     * may still run on the other side of the partition. */
    if (!is_in_charge(kv) || (must_delete && !lacks_room && br_kv_is_in_minority(kv)))
        return false;
    if (must_delete)
        delete_value(kv, sibling);
    else
        (void)renew_value(kv, sibling); /* the next walk tries again */
    return true;
}

/* Call this before a walk, which prolongs the migration if it finds a value to rewrite. The migration ends
 * owner_grace after the last rewrite, so that readers have the new values before they filter by run ID. */
static void review_migration(struct br_kv *kv)
{
    struct br_kv_ephemeral *o = &kv->owned;
    if (o->migrates_until == 0)
        return;
    walk_after(kv, RETRY);
    if (!is_in_charge(kv))
        prolong_migration(kv);
    else if (o->migrates_until == BRUIT_NEVER)
        o->migrates_until = br_time_add(br_kv_now(kv), kv->options.owner_grace);
    else if (o->migrates_until <= br_kv_now(kv))
        br_kv_ephemeral_set_migrating(kv, false);
}

/*
 * A peer has sent a value with our name. If it names no run ID, we take it for that of an earlier process in two
 * cases. The first is that our initial sync brings it. The second is that our own member wrote it and we did not
 * have it; but after an announced restart, our disk may just have missed that write.
 */
void br_kv_ephemeral_on_write(struct br_kv *kv, const struct br_kv_write *write, bool is_fresh)
{
    BR_ASSERT(kv->is_started);
    uint32_t key = write->life == BR_KV_OWNED ? br_kv_store_find(&kv->store, write->key) : BR_KV_NONE;
    uint32_t at = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_find_dot(&kv->store, key, write->dot);
    if (at == BR_KV_NONE || !has_our_name(kv, at))
        return;
    struct br_kv_owner_life named = named_life(kv, at);
    bool is_in_first_sync = kv->owned.awaits_first_sync && (named.is_writer || !is_fresh);
    if (named.number == 0 && (is_in_first_sync || (named.is_writer && !kv->owned.is_continued)))
        set_absence(kv, at, BR_KV_HIDDEN | BR_KV_ENDED);
    if (named.number != br_kv_run_id(kv))
        prolong_migration(kv);
    if (named.number != br_kv_run_id(kv) || absence_of(kv, at) & BR_KV_ENDED)
        walk_after(kv, WALK_DELAY);
}

bool br_kv_ephemeral_is_disk_behind(const struct br_kv *kv)
{
    return kv->store.hidden.own_count > 0 && (kv->owned.has_unsaved || kv->owned.cursor != BR_KV_NONE);
}

/* ------------------------------------------------------------------ inputs */

void br_kv_ephemeral_init(struct br_kv *kv)
{
    kv->owned = (struct br_kv_ephemeral){.walk_at = BRUIT_NEVER, .cursor = BR_KV_NONE, .awaits_first_sync = true};
}

/* Releases 0.1 and 0.2 kept their ephemeral keys over any restart, and wrote no record "r". We treat their disk
 * like one of an announced restart, or the upgrade would delete those keys. */
void br_kv_ephemeral_start(struct br_kv *kv)
{
    struct br_kv_ephemeral *o = &kv->owned;
    uint32_t cursor = 0;
    o->awake_since = br_kv_now(kv);
    o->is_continued |= kv->upgrade.old_record != NULL;
    o->awaits_first_sync &= kv->upgrade.old_record == NULL;
    if (!o->is_continued) /* the disk may list earlier run IDs, although no restart was announced */
        br_kv_ephemeral_set_migrating(kv, false);
    for (uint32_t at; (at = br_kv_store_walk_owned(&kv->store, &cursor, br_kv_own_name(kv))) != BR_KV_NONE;) {
        uint32_t life = named_life(kv, at).number;
        if (!o->is_continued && !(absence_of(kv, at) & BR_KV_ENDED))
            set_absence(kv, at, BR_KV_HIDDEN | BR_KV_ENDED);
        else if (!(absence_of(kv, at) & BR_KV_ENDED) && life != 0 && life != br_kv_run_id(kv))
            br_kv_ephemeral_set_migrating(kv, true);
        (void)judge_value(kv, at);
    }
    br_kv_ephemeral_on_members(kv);
}

/* A peer's value comes with the peer's flags. We keep only BR_KV_HIDDEN: with the others, the peer's belief about
 * the owner could make us delete the value. */
void br_kv_ephemeral_on_value(struct br_kv *kv, uint32_t sibling)
{
    if (absence_of(kv, sibling) & ~BR_KV_HIDDEN)
        br_kv_store_note_absence(&kv->store, sibling, BR_KV_UNSAVED);
    (void)judge_value(kv, sibling);
}

/* We delete the record only now, so that a start which fails before it serves leaves the run ID to the next start. */
void br_kv_ephemeral_on_serving(struct br_kv *kv)
{
    if (kv->owned.record == BR_KV_RESTART_FOUND)
        br_kv_ephemeral_on_leave(kv);
}

static void review_doubts(struct br_kv *kv)
{
    bool has_doubt = br_kv_catchup_is_awaited(kv) || br_kv_is_in_minority(kv);
    kv->owned.sure_since = has_doubt ? BRUIT_NEVER : br_time_min(kv->owned.sure_since, br_kv_now(kv));
}

void br_kv_ephemeral_on_members(struct br_kv *kv)
{
    review_doubts(kv);
    if (kv->store.owned_count > 0 || kv->owned.migrates_until != 0)
        walk_after(kv, WALK_DELAY);
}

/* A long pause may really be a jump of our clock, which would make all deletes due early. So their timers start
 * anew. */
void br_kv_ephemeral_on_stall(struct br_kv *kv, bruit_time gap)
{
    bool is_long = gap >= kv->options.owner_grace && kv->store.hidden.count > 0;
    kv->owned.awake_since = br_kv_now(kv);
    for (uint32_t slot = 0; is_long && slot < kv->store.siblings.used; slot++)
        if (is_owned_slot(kv, slot))
            clear_deletion_alarm(kv, slot);
    br_kv_ephemeral_on_members(kv);
}

static void continue_walk(struct br_kv *kv)
{
    struct br_kv_ephemeral *o = &kv->owned;
    bool do_peers_filter = do_all_peers_filter(kv);
    for (uint32_t slots = 0, changes = 0; slots < WALK_BUDGET && changes < CHANGE_BUDGET; slots++) {
        if (kv->store.owned_count == 0 || o->cursor >= kv->store.siblings.used) {
            o->cursor = BR_KV_NONE;
            return;
        }
        uint32_t slot = o->cursor++;
        if (!is_owned_slot(kv, slot))
            continue;
        changes += judge_value(kv, slot);
        changes += has_our_name(kv, slot) && tend_own_value(kv, slot, do_peers_filter);
    }
}

bruit_time br_kv_ephemeral_deadline(const struct br_kv *kv)
{
    const struct br_kv_ephemeral *o = &kv->owned;
    bool begins_to_serve = o->record == BR_KV_RESTART_FOUND && !br_kv_catchup_is_awaited(kv);
    return begins_to_serve || o->cursor != BR_KV_NONE ? 0 : o->walk_at;
}

void br_kv_ephemeral_tick(struct br_kv *kv)
{
    struct br_kv_ephemeral *o = &kv->owned;
    review_doubts(kv);
    br_kv_ephemeral_review_first_sync(kv);
    if (!br_kv_catchup_is_awaited(kv))
        br_kv_ephemeral_on_serving(kv);
    if (o->cursor == BR_KV_NONE && o->walk_at <= br_kv_now(kv)) {
        o->cursor = 0;
        o->walk_at = BRUIT_NEVER;
        o->has_unsaved = false;
        review_migration(kv);
    }
    if (o->cursor != BR_KV_NONE)
        continue_walk(kv);
}

/* A value that shows has no alarm, so nothing can delete it. A hidden one has an alarm, unless a walk is to come. */
void br_kv_ephemeral_verify(const struct br_kv *kv)
{
    bool awaits_walk = kv->owned.cursor != BR_KV_NONE || kv->owned.walk_at != BRUIT_NEVER;
    BR_ASSERT(!kv->owned.has_unsaved || awaits_walk);
    for (uint32_t slot = 0; kv->is_started && slot < kv->store.siblings.used; slot++) {
        if (!is_owned_slot(kv, slot))
            continue;
        bool has_alarm = br_kv_store_has_alarm(&kv->store, slot);
        BR_ASSERT(absence_of(kv, slot) & BR_KV_HIDDEN ? has_alarm || awaits_walk : !has_alarm);
    }
}
