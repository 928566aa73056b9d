/*
 * A new life removes the values that an earlier life of its name has owned. Others cannot: after a quick restart the
 * name was never gone, and only the owner knows whether it has found its disk. No clock takes part.
 *
 *     a value that we own and that                  has ended
 *     is on our disk                                if no restart was announced, or a predecessor has ended it
 *     arrives, and its owner wrote it itself        always, unless a disk has failed in this row of restarts
 *     arrives, and names a life                     unless that life is ours, or announced restarts lead from it to us
 *     arrives, and names none                       if the first sync of this row of restarts brings it
 *
 * An ended value is only hidden until we know that the name is ours, because the life that we take for earlier may
 * still run at another address. We know that once we are synced and no cut could hide a winner of a vote for the name.
 *
 * bruit_announce_restart() writes the record "r". The next process deletes it when it begins to serve: when it is
 * synced, or writes a value that it owns. A leave deletes it too, but a start that fails leaves "r" to the next one. A
 * write names no life if its writer is of an older release or knew none, or if it has come through an older store.
 *
 * A failed disk must not turn an announced restart into a crash, nor the reverse. So "r" is written, with a mark, and
 * deleted during an outage too, because a full disk mostly takes so small a change. Both are repeated whenever larger
 * writes have failed, which may have taken them along. Only "r" keeps values. The cluster's word does not, because a
 * member that has slept may repeat the announcement of a life that has since crashed or said goodbye. For the same
 * reason a process with a disk takes over only a life whose values it keeps. It still waits for the cluster's word,
 * because the disk may be a copy. A process without a disk has only that word, and takes over the first life it hears.
 *
 * The cluster passes a life on only while it remembers the predecessor. A process that comes later, or meets nobody,
 * keeps the number that it has drawn. So a row of announced restarts can have many lives, and a value that names any of
 * them may still be on its way. "r" has the last one, and a second record the earlier ones.
 *
 * An announced restart changes no verdict: the next process judges each value as this one would have. So "r" passes on
 * all that the table asks for, and follows each change until the process ends. While the disk may have "r", an ended
 * value is stored with BR_KV_ENDED. BR_KV_HIDDEN alone proves nothing, because release 0.3 stores what a peer has sent
 * with the value.
 */
#include "base/check.h"
#include "module/hearsay.h"
#include "module/kv/core.h"

/* No hook tells us when the name is known to be ours. The others show our earlier life's values until then. */
#define SYNC_REVIEW_EVERY (100 * BRUIT_MILLISECOND)
/* A cut may last for hours. */
#define NAME_REVIEW_EVERY BRUIT_SECOND
/* Others must fail us before they give our name away. A stall is measured from our next timer, so it seems shorter. */
#define NAME_LOSS_TIME (2 * BRUIT_SECOND)
/* In the record "r", above the 24 bits of a life. */
#define WRITTEN_IN_OUTAGE (UINT32_C(1) << 31)
/* There: the row of restarts has not had its first sync. */
#define WRITTEN_UNSYNCED (UINT32_C(1) << 29)
/* There, the life of a process that does not watch. 0 would keep the values of any life. */
#define NO_LIFE (UINT32_C(1) << 30)
/* The earlier lives, the predecessor's and the first. */
#define KEPT_LIVES_MAX (BR_KV_LIVES_MAX + 2)

static bruit_node own_node(const struct br_kv *kv)
{
    return bruit_member_self(bruit_host_engine(kv->host));
}

void br_kv_lives_init(struct br_kv *kv)
{
    kv->lives.first = br_host_life(kv->host, own_node(kv));
    kv->lives.doubted_since = kv->lives.reviewed_at = BRUIT_NEVER;
}

/* ------------------------------------------------------------------ deleting */

/* A rival needs time to claim the name when a cut ends. The short doubt of an ordinary start must not cost as much. */
static void review_name(struct br_kv *kv)
{
    struct br_kv_lives *lives = &kv->lives;
    bruit_time now = br_kv_now(kv), grace = kv->options.owner_grace, rival_at = br_host_rival_heard_at(kv->host);
    lives->reviewed_at = now;
    if (br_host_is_name_held(kv->host) || br_status_may_lose_name(bruit_host_engine(kv->host))) {
        lives->doubted_since = br_time_min(lives->doubted_since, now);
        lives->sure_at = br_time_add(now + 1, rival_at != 0 ? grace : br_time_min(grace, now - lives->doubted_since));
    } else if (rival_at != 0) {
        lives->sure_at = br_time_max(lives->sure_at, br_time_add(rival_at, grace));
        if (lives->sure_at > now) /* nobody tells us of the rival unasked, except by the chance of a sync */
            br_host_ask_rival(kv->host);
    }
    if (lives->sure_at <= now)
        lives->doubted_since = BRUIT_NEVER;
}

/* We have asked nobody meanwhile. In a longer stall, a rival may even have won the name back. */
void br_kv_lives_on_stall(struct br_kv *kv, bruit_time gap)
{
    struct br_kv_lives *lives = &kv->lives;
    bruit_time now = br_kv_now(kv);
    if (gap >= NAME_LOSS_TIME && br_host_rival_heard_at(kv->host) != 0)
        lives->sure_at = br_time_add(now, kv->options.owner_grace);
    else if (lives->sure_at > br_time_since(gap, now))
        lives->sure_at = br_time_add(lives->sure_at, gap);
}

bruit_time br_kv_lives_wait_to_delete(struct br_kv *kv)
{
    if (kv->lives.reviewed_at != br_kv_now(kv)) /* also before the sync, which may come with the end of a cut */
        review_name(kv);
    if (br_kv_catchup_may_learn_more(kv)) /* a source may tell of a cut, or of a rival */
        return SYNC_REVIEW_EVERY;
    return kv->lives.sure_at > br_kv_now(kv) ? NAME_REVIEW_EVERY : 0;
}

/* ------------------------------------------------------------------ the record "r" */

/* Release 0.3 has a time here, before which values have ended. It reads a life as a time in 1970, and keeps all. */
int br_kv_lives_load(struct br_kv *kv, struct bruit_bytes value)
{
    if (value.size != 9 || value.data[0] != BR_KV_VERSION)
        return BRUIT_EFORMAT;
    uint64_t number = br_load_u64(value.data + 1);
    uint32_t word = number <= UINT32_MAX ? (uint32_t)number : 0;
    kv->lives.predecessor = word & ~(WRITTEN_IN_OUTAGE | WRITTEN_UNSYNCED);
    kv->lives.continues_unsynced = (word & WRITTEN_UNSYNCED) != 0;
    kv->lives.lacks_own_writes = (word & WRITTEN_IN_OUTAGE) != 0;
    kv->lives.is_continued = kv->lives.is_unused = true;
    br_host_follow_restart(kv->host);
    return 0;
}

int br_kv_lives_load_earlier(struct br_kv *kv, const struct br_kv_dot *dots, uint32_t count)
{
    if (count > BR_KV_LIVES_MAX)
        return BRUIT_EFORMAT;
    for (uint32_t i = 0; i < count; i++)
        kv->lives.earlier[i] = (uint32_t)dots[i].counter;
    kv->lives.earlier_count = count;
    return 0;
}

static bool is_among_lives(const uint32_t *numbers, uint32_t count, uint32_t number)
{
    for (uint32_t i = 0; i < count; i++)
        if (numbers[i] == number)
            return true;
    return false;
}

/* An older release did not note its life, or there were too many. */
static bool keeps_any_life(const struct br_kv_lives *lives)
{
    return lives->is_continued && lives->predecessor == 0;
}

static uint32_t noted_life(uint32_t number)
{
    return number != 0 ? number : NO_LIFE;
}

static bool keeps_life(const struct br_kv_lives *lives, uint32_t number)
{
    uint32_t noted = noted_life(number);
    return keeps_any_life(lives) || noted == lives->first || noted == lives->predecessor ||
           is_among_lives(lives->earlier, lives->earlier_count, noted);
}

bool br_kv_lives_may_take_over(const void *self, uint32_t number)
{
    const struct br_kv *kv = self;
    BR_ASSERT(number != 0);
    if (kv->disk.state == BR_KV_DISK_NONE) /* After a second change, values for the life in between would end. */
        return br_host_life(kv->host, own_node(kv)) == kv->lives.first;
    return kv->lives.is_continued && keeps_life(&kv->lives, number);
}

/* Fills `out` with the lives whose values we keep, except `present`. Returns their number. */
static uint32_t list_kept_lives(const struct br_kv_lives *lives, uint32_t present, uint32_t out[KEPT_LIVES_MAX])
{
    const uint32_t recent[] = {lives->predecessor, lives->first};
    uint32_t count = lives->earlier_count;
    memcpy(out, lives->earlier, count * sizeof *out);
    for (size_t i = 0; i < 2; i++)
        if (recent[i] != 0 && recent[i] != present && !is_among_lives(out, count, recent[i]))
            out[count++] = recent[i];
    return count;
}

/* Until then, a value that a comparison brings may be from before the crash, or the empty disk, that began the row. */
static bool awaits_first_sync(const struct br_kv_lives *lives)
{
    return (!lives->is_continued || lives->continues_unsynced) && !lives->has_first_sync_ended;
}

/* A store that has given up serves, but has had no sync until it has compared with another. */
static bool is_before_sync(const struct br_kv *kv)
{
    return kv->catchup.is_awaited || (kv->catchup.has_given_up && !kv->lives.has_compared);
}

/* The content of "r". No sync proves that the writes of an outage are back, because their holder may be away. */
static uint32_t restart_word(const struct br_kv *kv)
{
    const struct br_kv_lives *lives = &kv->lives;
    bool is_unsynced = awaits_first_sync(lives) && is_before_sync(kv);
    bool lacks_writes = lives->lacks_own_writes || br_kv_disk_is_failed(&kv->disk);
    return noted_life(br_host_life(kv->host, own_node(kv))) | (is_unsynced ? WRITTEN_UNSYNCED : 0) |
           (lacks_writes ? WRITTEN_IN_OUTAGE : 0);
}

void br_kv_lives_save(struct br_kv *kv)
{
    struct br_kv_lives *lives = &kv->lives;
    uint8_t bytes[9] = {BR_KV_VERSION};
    uint32_t kept[KEPT_LIVES_MAX], word = restart_word(kv);
    uint32_t marks = word & (WRITTEN_IN_OUTAGE | WRITTEN_UNSYNCED);
    bool involves_record = lives->is_continued || lives->is_restarting || lives->saved_word != 0;
    if (lives->is_unused || (br_kv_disk_is_failed(&kv->disk) && !involves_record))
        return;
    uint32_t count = list_kept_lives(lives, word ^ marks, kept);
    bool is_known = !keeps_any_life(lives) && count <= BR_KV_LIVES_MAX;
    br_store_u64(bytes + 1, is_known ? word : marks);
    lives->saved_word = lives->is_restarting ? word : 0;
    if (lives->is_restarting)
        br_kv_disk_save_lives(&kv->disk, kept, is_known ? count : 0, br_bytes(bytes, sizeof bytes));
    else
        br_kv_disk_save_lives(&kv->disk, kept, 0, br_bytes(NULL, 0));
}

void br_kv_lives_on_serving(struct br_kv *kv)
{
    if (!kv->lives.is_unused)
        return;
    kv->lives.is_unused = false;
    br_kv_lives_save(kv);
}

void br_kv_lives_on_leave(struct br_kv *kv)
{
    struct br_kv_lives *lives = &kv->lives;
    bool has_record = lives->is_unused || lives->is_restarting;
    lives->is_unused = lives->is_restarting = lives->has_announced = false;
    if (has_record)
        br_kv_lives_save(kv);
}

/* Release 0.3 keeps all values if it finds "r". So a new life writes that only once a value may be its own. */
static bool may_own(const struct br_kv *kv)
{
    bool may_be_named = kv->lives.first != 0 && (kv->has_joined || br_kv_has_peer(kv));
    return kv->lives.is_continued || !is_before_sync(kv) || may_be_named;
}

/* The engine runs on after an announcement: it may still meet its cluster, take a life over, or lose its disk. */
static void review_announcement(struct br_kv *kv, bool owns)
{
    struct br_kv_lives *lives = &kv->lives;
    if (!lives->has_announced)
        return;
    lives->is_restarting |= owns || may_own(kv);
    if (lives->is_restarting && lives->saved_word != restart_word(kv))
        br_kv_lives_save(kv);
}

static uint32_t absence_of_own(const struct br_kv *kv, uint32_t sibling)
{
    return br_kv_sibling_absence(br_kv_store_sibling(&kv->store, sibling));
}

static void store_as_ended(struct br_kv *kv, uint32_t sibling)
{
    if (!(absence_of_own(kv, sibling) & BR_KV_ENDED) && !br_kv_set_absence(kv, sibling, BR_KV_HIDDEN | BR_KV_ENDED))
        kv->lives.has_unmarked = true;
}

bool br_kv_lives_mark_ended(struct br_kv *kv)
{
    const struct br_kv_store *s = &kv->store;
    bool owns = false;
    uint32_t cursor = 0;
    kv->lives.has_unmarked = false;
    for (uint32_t at;
         (at = br_kv_store_walk_owned(s, &cursor, br_kv_own_name(kv))) != BR_KV_NONE;)
        if (br_kv_store_sibling(s, at)->is_expired)
            store_as_ended(kv, at);
        else
            owns = true;
    return owns;
}

void br_kv_lives_on_restart(struct br_kv *kv)
{
    bool owns = br_kv_lives_mark_ended(kv);
    if (kv->lives.has_unmarked)
        bruit_host_trace(kv->host, BRUIT_TRACE_WARN,
                         "The disk has not noted yet that some owned values of an earlier life have ended. If this "
                         "process ends now, the next one shows them again");
    kv->lives.has_announced = true;
    kv->lives.is_restarting = owns || may_own(kv);
    kv->lives.is_unused = false;
    br_kv_lives_save(kv);
}

struct br_kv_owner_life br_kv_named_life(const struct br_kv *kv, uint32_t sibling)
{
    const struct br_kv_pending *pending = br_kv_sibling_pending(br_kv_store_sibling(&kv->store, sibling));
    if (pending == NULL)
        return (struct br_kv_owner_life){0};
    return br_kv_read_owner_life(pending->past, pending->count, br_kv_store_dot(&kv->store, sibling));
}

/* A peer took us for failed. Without room, the disk stays behind. */
static void reveal_own(struct br_kv *kv, uint32_t sibling)
{
    uint32_t absence = absence_of_own(kv, sibling);
    if (absence != 0 && !br_kv_set_absence(kv, sibling, 0) && absence & BR_KV_HIDDEN)
        (void)br_kv_store_reveal(&kv->store, sibling); /* without memory it stays hidden */
}

/* Releases 0.1 and 0.2 announced no restart, and kept what they owned. An upgrade must not take it away. */
void br_kv_lives_start(struct br_kv *kv)
{
    const struct br_kv_store *s = &kv->store;
    kv->lives.is_continued |= kv->upgrade.old_record != NULL;
    if (!kv->lives.is_continued) /* a crash has come between the two records */
        kv->lives.earlier_count = 0;
    uint32_t cursor = 0;
    for (uint32_t at;
         (at = br_kv_store_walk_owned(s, &cursor, br_kv_own_name(kv))) != BR_KV_NONE;)
        if (!kv->lives.is_continued || absence_of_own(kv, at) & BR_KV_ENDED)
            br_kv_expiry_end_own(kv, at);
        else
            reveal_own(kv, at);
}

/* ------------------------------------------------------------------ writes */

/*
 * A write for a member that has failed is meant for whichever process comes back, so it names no life. One that has
 * left does not come back, so its values end, however late they are written.
 */
struct br_kv_owner_life br_kv_life_of_owner(const struct br_kv *kv, struct bruit_bytes owner)
{
    const struct bruit_engine *engine = bruit_host_engine(kv->host);
    struct bruit_member member;
    if (bruit_member_get(engine, bruit_member_find(engine, owner), &member) != 0 ||
        (!member.is_self && member.state == BRUIT_DEAD))
        return (struct br_kv_owner_life){0};
    return (struct br_kv_owner_life){.number = br_host_life(kv->host, member.node),
                                     .is_writer = member.is_self};
}

/* A store that has given up may catch up for a day. It serves meanwhile, so others write for this very process. */
void br_kv_lives_review_first_sync(struct br_kv *kv, bool has_compared)
{
    struct br_kv_lives *lives = &kv->lives;
    lives->has_compared |= has_compared;
    lives->has_first_sync_ended |= lives->has_compared && (!kv->catchup.is_active || kv->catchup.has_given_up);
    review_announcement(kv, false);
}

/* The others may fail us from now on, and what they then write for us names no life. */
void br_kv_lives_on_separation(struct br_kv *kv)
{
    if (!kv->catchup.is_active && !kv->lives.has_first_sync_ended)
        br_kv_lives_review_first_sync(kv, true);
}

static bool is_of_earlier_life(const struct br_kv *kv, const struct br_kv_write *write, bool is_fresh)
{
    const struct br_kv_lives *lives = &kv->lives;
    struct br_kv_owner_life named = br_kv_read_owner_life(write->past, write->past_count, write->dot);
    if (named.is_writer)
        return !(lives->lacks_own_writes && keeps_life(lives, named.number));
    if (keeps_life(lives, named.number))
        return false;
    /* A process that does not watch has no life, so whichever is named is not its own. */
    if (named.number != 0 &&
        bruit_member_succession(bruit_host_engine(kv->host), own_node(kv), named.number) != BRUIT_PROCESS_SAME)
        return true;
    /* It names no life, or one that we have taken over without a disk. */
    return !is_fresh && awaits_first_sync(lives);
}

void br_kv_lives_on_write(struct br_kv *kv, const struct br_kv_write *write, bool is_fresh)
{
    BR_ASSERT(kv->is_started);
    if (write->life != BR_KV_OWNED)
        return;
    const struct br_kv_store *s = &kv->store;
    uint32_t key = br_kv_store_find(s, write->key);
    uint32_t at = key == BR_KV_NONE ? BR_KV_NONE : br_kv_store_find_dot(s, key, write->dot);
    if (at == BR_KV_NONE || !br_bytes_equal(br_kv_store_owner(s, at), br_kv_own_name(kv)))
        return;
    if (!is_of_earlier_life(kv, write, is_fresh)) {
        reveal_own(kv, at);
        review_announcement(kv, true);
        return;
    }
    br_kv_expiry_end_own(kv, at);
    if (kv->lives.is_unused || kv->lives.has_announced || kv->handover.is_restart)
        store_as_ended(kv, at);
}
