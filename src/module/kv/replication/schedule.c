/* When the next comparison begins, and with which peer. sync.c carries it out. */
#include "base/array.h"
#include "base/check.h"
#include "module/kv/core.h"
#include "module/kv/store/edit.h"
#include "module/kv_hidden.h"

/* The first delay after an incomplete comparison. */
#define AGAIN (1 * BRUIT_SECOND)
/* We wait so long before we take our turn, or we would fetch keys that the peer is pushing over a stream. */
#define TURN_DELAY (200 * BRUIT_MILLISECOND)
/* We wait so long before we compare because of a gap: messages under way usually fill it. */
#define GAP_DELAY BRUIT_SECOND
/* A store that has never seen a write compares so much less often. Peers with data still find it. */
#define UNUSED_FACTOR 30
/* We compare in quick succession for so long after a peer was silent, or one member in HURRY_SHARE has failed. */
#define HURRY_TIME (10 * BRUIT_SECOND)
#define HURRY_SHARE 8
/* Between comparisons with peers that came together. BR_KV_MEETINGS_MAX of them fit into the 5 s of a backup. */
#define MEETING_DELAY (100 * BRUIT_MILLISECOND)
/* After so many failed comparisons with a peer that has joined, we stop trying, or we would count as behind for
 * ever. Its keys reach us through the other members. */
#define MEETING_TRIES 3
/* Offers about a peer that we have left to others usually arrive within this time. */
#define OFFERS_USUAL (3 * BRUIT_SECOND)
/*
 * If we leave the anti-entropy with a newcomer to other members, `bruit backup` makes up for it during this time.
 * Afterwards we have compared with three random peers, which will have had the newcomer's keys.
 */
#define OFFERS_SURE(kv) ((kv)->options.sync_interval / 2 * 9)

static void plan_sync(struct br_kv *kv, bruit_time delay)
{
    kv->sync.at = br_time_min(kv->sync.at, br_time_add(br_kv_now(kv), delay));
}

void br_kv_sync_soon(struct br_kv *kv, bruit_node node, bruit_time delay)
{
    if (kv->options.sync_interval == 0)
        return;
    if (node != 0)
        kv->sync.next = node;
    plan_sync(kv, delay + bruit_host_random_below(kv->host, delay + 1));
}

void br_kv_sync_turn(struct br_kv *kv, bruit_node node)
{
    kv->sync.next = node;
    kv->sync.next_is_turn = true;
    plan_sync(kv, TURN_DELAY);
}

/* The usual interval, a quarter more or less, so that members do not fall into step. */
static bruit_time usual_interval(struct br_kv *kv)
{
    bruit_time interval = kv->options.sync_interval;
    if (!kv->sync.is_in_use)
        interval = br_time_mul(interval, UNUSED_FACTOR);
    return interval - interval / 4 + bruit_host_random_below(kv->host, interval / 2 + 1);
}

void br_kv_sync_wake(struct br_kv *kv)
{
    if (kv->sync.is_in_use)
        return;
    kv->sync.is_in_use = true;
    br_kv_sync_soon(kv, 0, kv->options.sync_interval / 2);
}

/* A full store always has gaps. It keeps the backoff of its failed comparisons, or it would compare every second. */
void br_kv_sync_gap(struct br_kv *kv, bruit_node node, struct br_kv_dot dot)
{
    br_kv_health_on_dot(kv, dot);
    if (kv->health.limit == BRUIT_KV_LIMIT_NONE || kv->sync.failures == 0)
        br_kv_sync_soon(kv, node, GAP_DELAY);
}

/*
 * Gossip from a hub reaches few of its sites, so they fetch the writes. A comparison that still waits for its first
 * answer gives way, because we probably do not reach that peer, unless we have a source. A full store keeps its backoff
 * here too. A store for which the program waits chooses its own peers: if writes arrived each second, they would count
 * as progress, and it would never give up.
 */
void br_kv_sync_on_uplink(void *self, bruit_node node)
{
    struct br_kv *kv = self;
    struct br_kv_sync *sync = &kv->sync;
    bool gives_way = sync->node != node && !(br_kv_catchup_flags(kv) & BR_KV_HAS_SOURCE);
    bool is_free = sync->state == BR_KV_SYNC_IDLE || (sync->state == BR_KV_SYNC_DIGEST && gives_way);
    bruit_node turn = sync->next_is_turn ? sync->next : 0;
    if (is_free && kv->options.sync_interval != 0 && !br_kv_catchup_is_awaited(kv) && !kv->is_leaving &&
        (kv->health.limit == BRUIT_KV_LIMIT_NONE || sync->failures == 0) && bruit_host_is_peer(kv->host, node))
        br_kv_sync_with(kv, node);
    /* We fetch a site's large values only in our turn. It offers that once a second too, so we might drop each one. */
    if (turn != 0 && turn != node && sync->next == 0)
        br_kv_sync_turn(kv, turn);
    if (sync->node == node && sync->cause != BR_KV_SYNC_TURN)
        sync->cause = BR_KV_SYNC_UPLINK;
}

/*
 * We cannot meet most peers, and get their keys through the uplink. So a comparison with it counts as a try with each
 * of them. One is not enough: their keys need time to reach the uplink, and we meet the peers in reach meanwhile.
 * An uplink that knows that it lacks keys stands for nobody, except for a store that is as incomplete.
 */
void br_kv_sync_count_uplink(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    uint8_t lacks_keys = br_kv_catchup_has_given_up(kv) ? BR_KV_HAS_SOURCE : BR_KV_HAS_SOURCE | BR_KV_UNSYNCED;
    if (sync->cause != BR_KV_SYNC_UPLINK || (sync->peer_flags & lacks_keys))
        return;
    for (size_t i = 0; i < BR_KV_MEETINGS_MAX; i++)
        sync->meetings[i].tries += sync->meetings[i].tries < MEETING_TRIES;
    for (bruit_node node = 1; node < sync->rest_count; node++)
        sync->rest[node] = br_time_min(sync->rest[node], br_time_add(br_kv_now(kv), OFFERS_USUAL));
}

/* Gossip that goes to dead members is lost. When they are many, comparisons must carry the writes for a while. */
static void hurry(struct br_kv *kv)
{
    if (!kv->sync.is_in_use)
        return;
    kv->sync.hurry_until = br_time_add(br_kv_now(kv), HURRY_TIME);
    br_kv_sync_soon(kv, 0, GAP_DELAY / 2);
}

static void count_failed_member(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    if (br_time_since(sync->failed_at, br_kv_now(kv)) > HURRY_TIME)
        sync->failed_members = 0;
    sync->failed_at = br_kv_now(kv);
    if (++sync->failed_members * (uint64_t)HURRY_SHARE > bruit_member_alive_count(bruit_host_engine(kv->host)))
        hurry(kv);
}

static bool is_meeting_due(const struct br_kv *kv, const struct br_kv_meeting *meeting)
{
    bool is_under_way = kv->sync.state != BR_KV_SYNC_IDLE && kv->sync.node == meeting->node;
    return meeting->node != 0 && (meeting->tries < MEETING_TRIES || is_under_way) &&
           bruit_host_is_peer(kv->host, meeting->node);
}

/* The due one with the fewest tries, or NULL. */
static const struct br_kv_meeting *next_meeting(const struct br_kv *kv)
{
    const struct br_kv_meeting *all = kv->sync.meetings, *next = NULL;
    for (size_t i = 0; i < BR_KV_MEETINGS_MAX; i++)
        if (is_meeting_due(kv, &all[i]) && (next == NULL || all[i].tries < next->tries))
            next = &all[i];
    return next;
}

static struct br_kv_meeting *find_meeting(struct br_kv *kv, bruit_node node)
{
    for (size_t i = 0; i < BR_KV_MEETINGS_MAX && node != 0; i++)
        if (kv->sync.meetings[i].node == node)
            return &kv->sync.meetings[i];
    return NULL;
}

/* Returns false without memory. */
static bool leave_out(struct br_kv *kv, bruit_node node, bruit_time until)
{
    bruit_time *rest = br_array_reserve(kv->alloc, kv->sync.rest, &kv->sync.rest_count, node + 1, sizeof *rest);
    if (rest == NULL)
        return false;
    kv->sync.rest = rest;
    rest[node] = br_time_max(rest[node], until);
    return true;
}

bruit_node br_kv_sync_first_of_rest(const struct br_kv *kv)
{
    for (bruit_node node = 1; node < kv->sync.rest_count; node++)
        if (kv->sync.rest[node] > br_kv_now(kv) && bruit_host_is_peer(kv->host, node))
            return node;
    return 0;
}

/* Without a free place this is reservoir sampling, so that members that start together do not all choose the same
 * peers. */
static void add_meeting(struct br_kv *kv, bruit_node node)
{
    struct br_kv_sync *sync = &kv->sync;
    struct br_kv_meeting *place = find_meeting(kv, node);
    for (size_t i = 0; i < BR_KV_MEETINGS_MAX && place == NULL; i++)
        if (!is_meeting_due(kv, &sync->meetings[i])) {
            place = &sync->meetings[i];
            sync->crowd_count = 0;
        }
    if (place == NULL) {
        uint64_t drawn = bruit_host_random_below(kv->host, BR_KV_MEETINGS_MAX + (uint64_t)++sync->crowd_count);
        bruit_node left_out = drawn < BR_KV_MEETINGS_MAX ? sync->meetings[drawn].node : node;
        (void)leave_out(kv, left_out, BRUIT_NEVER); /* without memory, a backup relies on the sample */
        if (drawn >= BR_KV_MEETINGS_MAX)
            return;
        place = &sync->meetings[drawn];
    }
    *place = (struct br_kv_meeting){.node = node};
    if (node < sync->rest_count)
        sync->rest[node] = 0;
}

bool br_kv_sync_has_meetings(const struct br_kv *kv)
{
    return next_meeting(kv) != NULL;
}

/*
 * Our store was empty when it met these peers, so it may lack all their keys. Returns the meeting with the fewest
 * tries that may still bring them, or NULL. Alike peers count too while peers outside the sample are left, because
 * we reach those only after all meetings.
 */
static const struct br_kv_meeting *doubtful_meeting(const struct br_kv *kv)
{
    const struct br_kv_meeting *all = kv->sync.meetings, *next = NULL;
    for (size_t i = 0; i < BR_KV_MEETINGS_MAX && kv->sync.met_while_empty; i++)
        if (is_meeting_due(kv, &all[i]) && (!all[i].is_alike || br_kv_sync_first_of_rest(kv) != 0) &&
            (next == NULL || all[i].tries < next->tries))
            next = &all[i];
    return next;
}

bool br_kv_may_lack_all(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    return kv != NULL && doubtful_meeting(kv) != NULL;
}

/* The same meeting, if a client waits for it. */
static const struct br_kv_meeting *awaited_meeting(const struct br_kv *kv)
{
    return kv->sync.is_rest_wanted && !br_kv_catchup_is_active(kv) && !kv->is_leaving ? doubtful_meeting(kv) : NULL;
}

bool br_kv_sync_fetches_all(const struct br_kv *kv)
{
    const struct br_kv_sync *sync = &kv->sync;
    return sync->state == BR_KV_SYNC_WALK && sync->digest.key_count > sync->ours.key_count &&
           doubtful_meeting(kv) != NULL;
}

/*
 * Has the peer as many keys as we have, and no writer that is new to us? We know a writer if its base is above 0.
 * One write is not enough, because gossip from a cluster that we have just met brings the latest writes without the
 * older keys. But beside busy disks no comparison may complete and raise a base, and a client would wait for ever.
 * So one write is enough once we have walked the tree of a peer with the same writers.
 */
static bool is_peer_alike(const struct br_kv *kv)
{
    const struct br_kv_context *ours = &kv->store.context, *theirs = &kv->sync.theirs;
    bool is_walked = kv->sync.digest.actors == kv->sync.walked_actors;
    for (uint32_t i = 0; i < theirs->slot_count; i++) {
        if (!theirs->actors[i].is_used)
            continue;
        uint64_t id = theirs->actors[i].id;
        uint64_t known = is_walked ? br_kv_context_last(ours, id) : br_kv_context_base(ours, id);
        if (known == 0 && br_kv_context_last(theirs, id) > 0)
            return false;
    }
    return kv->sync.digest.key_count == kv->store.live_keys;
}

/*
 * Puts off the walk of the hash tree with a new peer that has as many keys as we have, and no writer unknown to us,
 * while a client waits for the first anti-entropy with others. While services keep changing, no two stores are equal,
 * and each walk would cost that client most of a second (decision 0140).
 */
bool br_kv_sync_defer_meeting(struct br_kv *kv)
{
    struct br_kv_meeting *meeting = find_meeting(kv, kv->sync.node);
    if (meeting == NULL || meeting->tries == 0 || meeting->is_alike || !is_peer_alike(kv))
        return false;
    meeting->is_alike = true;
    if (awaited_meeting(kv) == NULL || br_kv_sync_first_of_rest(kv) != 0)
        return false;
    meeting->tries--;
    return true;
}

bool br_kv_has_caught_up(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    return kv != NULL && br_kv_catchup_is_done(kv);
}

/* Adds a meeting with the next peer that the sample has left out, unless another meeting is due. */
static void take_from_rest(struct br_kv *kv)
{
    bruit_node node = next_meeting(kv) == NULL ? br_kv_sync_first_of_rest(kv) : 0;
    if (node != 0)
        add_meeting(kv, node);
    kv->sync.is_rest_wanted = next_meeting(kv) != NULL;
}

/* Plans nothing during the initial sync or a shutdown, which choose their own peers, or in the backoff after a
 * comparison that could not get the peer's writes. Only an awaited meeting ignores that backoff. */
void br_kv_sync_plan_meeting(struct br_kv *kv)
{
    if (kv->sync.is_rest_wanted)
        take_from_rest(kv);
    const struct br_kv_meeting *next = next_meeting(kv);
    bruit_time delay = kv->sync.is_rest_wanted ? 0 : MEETING_DELAY;
    if (next != NULL && !br_kv_catchup_is_active(kv) && !kv->is_leaving &&
        (kv->sync.failures == 0 || kv->sync.lacks_nothing))
        br_kv_sync_soon(kv, 0, next->tries == 0 ? delay : AGAIN);
    const struct br_kv_meeting *awaited = awaited_meeting(kv);
    if (awaited != NULL) /* the first try may have been part of the initial sync */
        plan_sync(kv, awaited->tries <= 1 ? 0 : AGAIN);
}

void br_kv_compare_with_rest(struct bruit_engine *engine, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL || (br_kv_sync_first_of_rest(kv) == 0 && doubtful_meeting(kv) == NULL))
        return;
    bruit_host_input(kv->host, now);
    kv->sync.is_rest_wanted = true;
    br_kv_sync_plan_meeting(kv);
}

void br_kv_sync_end_meeting(struct br_kv *kv)
{
    struct br_kv_meeting *meeting = find_meeting(kv, kv->sync.node);
    if (meeting != NULL && meeting->tries > 0)
        meeting->node = 0;
}

static bool has_more_peers_than(const struct br_kv *kv, uint64_t count)
{
    bruit_node node = br_kv_next_peer(kv, 0);
    while (node != 0 && count-- > 0)
        node = br_kv_next_peer(kv, node);
    return node != 0;
}

/*
 * The hash of the peer's name gives a cluster size above which we leave it to others: we meet it with the chance
 * BR_KV_ASKERS / peers. One join is reported several times, and each report must get the same result.
 */
static bool is_left_to_others(struct br_kv *kv, bruit_node node)
{
    uint32_t drawn = (uint32_t)br_kv_table_hash(&kv->store, bruit_member_name(bruit_host_engine(kv->host), node)) | 1;
    return kv->options.sync_interval != 0 && !br_kv_catchup_is_active(kv) && find_meeting(kv, node) == NULL &&
           has_more_peers_than(kv, ((uint64_t)BR_KV_ASKERS << 32) / drawn);
}

/*
 * Chooses the dots to offer after this comparison. In a meeting: those that we lack. In our initial sync: those that
 * the peer lacks. Otherwise: offered ones that we lack. We begin at a random actor, so members offer different ones.
 */
void br_kv_sync_find_news(struct br_kv *kv)
{
    struct br_kv_sync *sync = &kv->sync;
    bool is_new = br_kv_catchup_is_active(kv), is_meeting = is_new || find_meeting(kv, sync->node) != NULL;
    const struct br_kv_context *newer = is_new ? &kv->store.context : &sync->theirs;
    const struct br_kv_context *older = is_new ? &sync->theirs : &kv->store.context;
    if ((!is_meeting && kv->feeds.count == 0) || !has_more_peers_than(kv, BR_KV_ASKERS))
        return;
    for (uint32_t i = 0, count = 0; i < newer->actor_count && count < BR_KV_NEWS_MAX; i++) {
        const struct br_kv_actor *actor = &newer->actors[newer->order[(sync->salt / 2 + i) % newer->actor_count]];
        struct br_kv_dot dot = {actor->id, is_meeting ? actor->base : br_kv_feed_newest(kv, actor->id)};
        if (dot.counter > 0 && !br_kv_context_covers_all(older, dot))
            sync->news[count++] = dot;
    }
}

/* We plan a comparison with a new or returning peer, because each side has probably missed writes of the other. */
void br_kv_sync_member(struct br_kv *kv, bruit_node node, uint32_t changes)
{
    if (changes & BRUIT_CHANGE_FAILED)
        count_failed_member(kv);
    if (!(changes & (BRUIT_CHANGE_PEER | BRUIT_CHANGE_JOINED)) || !bruit_host_is_peer(kv->host, node))
        return;
    kv->sync.met_while_empty = (kv->sync.met_while_empty && br_kv_sync_has_meetings(kv)) ||
                               (!br_kv_catchup_is_active(kv) && br_kv_catchup_is_store_empty(kv));
    if (is_left_to_others(kv, node) && leave_out(kv, node, br_time_add(br_kv_now(kv), OFFERS_SURE(kv)))) {
        kv->sync.awaits_offers_until = br_time_add(br_kv_now(kv), OFFERS_USUAL);
        plan_sync(kv, kv->options.sync_interval); /* a store without peers has planned none */
        return;
    }
    kv->sync.met_at = br_kv_now(kv);
    kv->sync.lacks_nothing = false;
    if (kv->options.sync_interval != 0)
        add_meeting(kv, node);
    br_kv_sync_soon(kv, node, 500 * BRUIT_MILLISECOND);
}

/* The repeated question keeps its number, so that a slow answer to the first one still counts. */
void br_kv_sync_on_first_answer(struct br_kv *kv, bruit_node node)
{
    /* If the peer still listed our name at its former address when we asked, its answer has gone there. */
    bool is_misdirected = kv->sync.state == BR_KV_SYNC_DIGEST && br_host_is_name_held(kv->host);
    if (!(br_kv_sync_is_unanswered(kv) || is_misdirected) || kv->sync.node != node)
        return;
    kv->sync.questions->attempts = 0;
    kv->sync.questions->repeat_at = br_kv_now(kv);
}

/*
 * A meeting for which a client waits goes first. In a busy cluster, gaps and turns name another peer all the time,
 * and would starve that client.
 */
bruit_node br_kv_sync_planned_peer(const struct br_kv *kv)
{
    const struct br_kv_meeting *awaited = awaited_meeting(kv);
    return awaited != NULL ? awaited->node : kv->sync.next;
}

void br_kv_sync_choose_peer(struct br_kv *kv, bruit_node named)
{
    struct br_kv_sync *sync = &kv->sync;
    const struct br_kv_meeting *due = br_kv_catchup_is_active(kv) ? NULL : next_meeting(kv);
    if (named != 0 && bruit_host_is_peer(kv->host, named)) {
        sync->node = named;
        sync->cause = sync->next_is_turn && named == sync->next ? BR_KV_SYNC_TURN : BR_KV_SYNC_NAMED;
    } else if (due != NULL) {
        sync->node = due->node;
        sync->cause = BR_KV_SYNC_NAMED;
    } else {
        /*
         * During a flood we prefer a peer of our zone. Writes under way make far stores differ, and each member
         * would fetch them across the line once more.
         */
        bool stays_near = kv->flood.targets != NULL && br_kv_now(kv) >= sync->hurry_until && br_kv_floods_by_zone(kv);
        sync->node = stays_near ? br_kv_random_near_peer(kv) : br_kv_random_peer(kv);
        sync->cause = BR_KV_SYNC_DRAWN;
    }
    struct br_kv_meeting *meeting = find_meeting(kv, sync->node);
    if (meeting != NULL)
        meeting->tries++;
    sync->at = BRUIT_NEVER;
    if (sync->next != 0 && sync->next != named) {
        plan_sync(kv, GAP_DELAY); /* that peer comes after the awaited meetings */
        return;
    }
    sync->next = 0;
    sync->next_is_turn = false;
}

/*
 * We back off exponentially. Most obstacles pass soon, but a full store fails every time, and would keep its peers
 * busy.
 */
static bruit_time retry_delay(struct br_kv *kv)
{
    BR_ASSERT(kv->sync.failures > 0);
    bruit_time delay = AGAIN << (kv->sync.failures < 8 ? kv->sync.failures - 1 : 7);
    bruit_time most = br_time_mul(kv->options.sync_interval, 6);
    delay = br_time_min(delay, most);
    return delay + bruit_host_random_below(kv->host, delay + 1);
}

void br_kv_sync_plan_next(struct br_kv *kv)
{
    if (kv->options.sync_interval != 0)
        plan_sync(kv, kv->sync.failures == 0 ? usual_interval(kv) : retry_delay(kv));
    br_kv_sync_plan_meeting(kv);
    if (kv->sync.was_ignored)
        hurry(kv);
    else if (kv->sync.failures == 0 && br_kv_now(kv) < kv->sync.hurry_until)
        br_kv_sync_soon(kv, 0, GAP_DELAY / 2);
}
