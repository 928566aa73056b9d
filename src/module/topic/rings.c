/*
 * The choice of neighbours. The members that take links stand on four rings: three in the order of a hash of their
 * names, and one in the order of their addresses, because near addresses are often near machines. Each member wants
 * the next one on both sides of each ring. So the graph is connected without any negotiation.
 *
 * The members of a zone stand together on each ring. So at most eight links leave a zone, however large it is.
 *
 * If a message misses a member, then some member that has the message cannot reach a neighbour. That member raises the
 * *alarm*, which spreads in hellos. During an alarm, members look for each other outside the rings (anti_entropy.c).
 * Members with heartbeats do neither, and their rings ignore zones (br_topic_has_heartbeats()).
 *
 * A member that turns out to lack this module is stepped over. If a neighbour cannot be reached, or has no room for a
 * feed that we miss, we also want the member behind it. A member without feeds wants nobody, unless those with feeds
 * may be unable to reach it.
 */
#include "base/array.h"
#include "base/check.h"
#include "base/plain.h"
#include "base/rng.h"
#include "module/topic/parts.h"

#define RINGS_WANTED_MAX (BR_TOPIC_SIDES + 4)
/* We visit at most so many members at once. One is too few, because a dial to an unreachable member hangs. */
#define RINGS_VISITS_MAX 4
/* We wait so long before we search the rings again. Members change in bursts, and each search looks at all of them. */
#define RINGS_DELAY (10 * BR_TOPIC_MS)
#define RINGS_RETRY BR_TOPIC_SECOND
/* How long a member that has forgotten all its feeds greets a new neighbour, which may have missed them. */
#define RINGS_GREETING_TIME (10 * BRUIT_SECOND)
/*
 * We wait so long for a session with a neighbour before we raise the alarm. A crashed one is usually
 * declared failed by then, and would otherwise make everybody compare for nothing.
 */
#define RINGS_ALARM_DELAY (5 * BR_TOPIC_SECOND)
/* How long an alarm lasts. The member that has raised it renews it at half time. */
#define RINGS_ALARM_TIME (120 * BR_TOPIC_SECOND)

/* FNV-1a. It is part of the wire, because members must agree on the rings. */
static uint64_t ring_hash(struct bruit_bytes name)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (size_t i = 0; i < name.size; i++)
        hash = (hash ^ name.data[i]) * UINT64_C(0x100000001b3);
    return hash;
}

uint64_t br_topic_zone_of(const struct br_topic *t, bruit_node node)
{
    struct bruit_bytes zone = bruit_member_zone(bruit_host_engine(t->host), node);
    return zone.size == 0 ? 0 : ring_hash(zone);
}

static void ring_keys_of(const struct bruit_member *member, uint64_t zone, struct br_topic_key *keys)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    const struct bruit_addr *addr = &member->addr;
    uint64_t hash = ring_hash(member->name);
    for (uint64_t ring = 0; ring < BR_TOPIC_SIDES / 2; ring++) {
        uint64_t salt = ring * UINT64_C(0x9e3779b97f4a7c15);
        keys[ring] = (struct br_topic_key){br_mix64(zone + salt), br_mix64(hash + salt)};
    }
    bool is_mapped = addr->size == 16 && memcmp(addr->ip, mapped, sizeof mapped) == 0;
    if (addr->size == 4 || is_mapped)
        keys[0].member = (uint64_t)br_load_u32(addr->ip + (is_mapped ? 12 : 0)) << 32 | (uint64_t)addr->port << 16;
    else /* the site and the subnet */
        keys[0].member = br_load_u64(addr->ip) << 16;
    keys[0].member |= keys[1].member & 0xffff;
}

/* ---- the nearest members ---- */

static struct br_topic_key ring_distance(struct br_topic_key from, struct br_topic_key to)
{
    return (struct br_topic_key){to.zone - from.zone - (to.member < from.member), to.member - from.member};
}

static bool is_longer_distance(struct br_topic_key a, struct br_topic_key b)
{
    return a.zone != b.zone ? a.zone > b.zone : a.member > b.member;
}

static bool insert_near(struct br_topic_near *near, struct br_topic_key distance, bruit_node node)
{
    unsigned at = BR_TOPIC_NEAR;
    for (; at > 0 && (near[at - 1].node == 0 || is_longer_distance(near[at - 1].distance, distance)); at--)
        if (at < BR_TOPIC_NEAR)
            near[at] = near[at - 1];
    if (at < BR_TOPIC_NEAR)
        near[at] = (struct br_topic_near){distance, node};
    return at < BR_TOPIC_NEAR;
}

bool br_topic_stands_on_rings(const struct br_topic *t, bruit_node node)
{
    if (t->stop.is_on && !bruit_host_is_staying(t->host, node))
        return false;
    return bruit_host_can_link(t->host, node) && !(node < t->lacks_capacity && t->lacks[node]);
}

/* During an alarm, rings without zones must do the repair wherever digests cannot. */
static bool sorts_by_zone(const struct br_topic *t)
{
    return !br_topic_has_heartbeats(t) && (t->alarm_until == 0 || !br_is_plain_cluster(bruit_host_config(t->host)));
}

/* Returns whether the member is among the nearest. */
static bool consider_member(struct br_topic *t, bruit_node node)
{
    struct bruit_member member;
    struct br_topic_key keys[BR_TOPIC_SIDES / 2];
    bool is_near = false;
    if (!br_topic_stands_on_rings(t, node) || bruit_member_get(bruit_host_engine(t->host), node, &member) != 0)
        return false;
    ring_keys_of(&member, sorts_by_zone(t) ? br_topic_zone_of(t, node) : 0, keys);
    for (size_t ring = 0; ring < BR_TOPIC_SIDES / 2; ring++) {
        is_near |= insert_near(t->near[2 * ring], ring_distance(t->own_keys[ring], keys[ring]), node);
        is_near |= insert_near(t->near[2 * ring + 1], ring_distance(keys[ring], t->own_keys[ring]), node);
    }
    return is_near;
}

static void search_rings(struct br_topic *t)
{
    const struct bruit_engine *engine = bruit_host_engine(t->host);
    struct bruit_member self;
    int status = bruit_member_get(engine, bruit_member_self(engine), &self);
    BR_ASSERT(status == 0);
    t->zone = br_topic_zone_of(t, bruit_member_self(engine));
    ring_keys_of(&self, sorts_by_zone(t) ? t->zone : 0, t->own_keys);
    memset(t->near, 0, sizeof t->near);
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;)
        (void)consider_member(t, node);
    t->has_rings = true;
    t->are_rings_stale = false;
}

static bool is_among_nearest(const struct br_topic *t, bruit_node node)
{
    for (size_t side = 0; side < BR_TOPIC_SIDES; side++)
        for (size_t rank = 0; rank < BR_TOPIC_NEAR; rank++)
            if (t->near[side][rank].node == node)
                return true;
    return false;
}

static bool is_own_move_to_another_zone(const struct br_topic *t, bruit_node node)
{
    return node == bruit_member_self(bruit_host_engine(t->host)) && br_topic_zone_of(t, node) != t->zone;
}

static void place_member(struct br_topic *t, bruit_node node)
{
    if (!t->has_rings)
        return;
    t->are_rings_stale |= is_among_nearest(t, node) || is_own_move_to_another_zone(t, node);
    if (t->are_rings_stale || consider_member(t, node))
        br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, br_topic_now(t) + RINGS_DELAY);
}

void br_topic_on_member(void *self, bruit_node node, uint32_t changes)
{
    struct br_topic *t = self;
    /* A member that restarts unnoticed, perhaps with the module now, causes BRUIT_CHANGE_PEER or an update. */
    if (!(changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_UPDATED | BRUIT_CHANGE_PEER | BRUIT_CHANGE_FAILED |
                     BRUIT_CHANGE_LEFT | BRUIT_CHANGE_FORGOTTEN)))
        return;
    struct br_topic_peer *peer = br_topic_peer_find(t, node);
    if (peer != NULL)
        peer->zone = br_topic_zone_of(t, node);
    if (node < t->lacks_capacity)
        t->lacks[node] = false;
    place_member(t, node);
}

void br_topic_on_process(void *self, bruit_node node)
{
    struct br_topic *t = self;
    if (t->has_rings && is_own_move_to_another_zone(t, node))
        place_member(t, node);
}

void br_topic_set_lacks(struct br_topic *t, bruit_node node, bool lacks)
{
    uint8_t *marks = lacks ? br_array_reserve(&t->alloc, t->lacks, &t->lacks_capacity, node + 1, 1) : NULL;
    if (marks != NULL) /* without memory, we dial the member again */
        t->lacks = marks;
    if (node >= t->lacks_capacity || t->lacks[node] == lacks)
        return;
    t->lacks[node] = lacks;
    place_member(t, node);
}

/* ---- the alarm ---- */

void br_topic_raise_alarm(struct br_topic *t, int64_t duration)
{
    int64_t now = br_topic_now(t);
    /*
     * We ignore a small extension. It may be the echo of our own hello, which two members would pass to and fro for
     * ever.
     */
    if (now + duration < br_topic_later(t->alarm_until, now) + RINGS_ALARM_TIME / 4)
        return;
    t->are_rings_stale |= t->alarm_until == 0;
    t->alarm_until = now + duration;
    br_topic_greet_all(t);
    br_topic_plan_comparison(t);
}

bool br_topic_distrusts_rings(const struct br_topic *t)
{
    return t->alarm_until != 0 || bruit_host_uplink(t->host) != 0;
}

static bool is_unreached(const struct br_topic *t, bruit_node node)
{
    const struct br_topic_peer *peer = br_topic_peer_find(t, node);
    struct bruit_member member;
    if ((t->feeds.count == 0 && !t->has_horizon) || peer == NULL || br_topic_is_open(peer) ||
        br_topic_now(t) < peer->since + RINGS_ALARM_DELAY || !br_topic_stands_on_rings(t, node))
        return false;
    /* We do not count a member that restarts or is suspected, because nobody else would reach it either. */
    return bruit_host_is_staying(t->host, node) && bruit_member_get(bruit_host_engine(t->host), node, &member) == 0 &&
           member.state == BRUIT_ALIVE;
}

/*
 * Raises the alarm while we cannot reach a neighbour. A detour of our own would not do: the
 * neighbour may know of no feed, and so dial nobody, while the members that can reach the neighbour see no fault.
 */
static void review_alarm(struct br_topic *t)
{
    int64_t now = br_topic_now(t);
    if (!is_unreached(t, t->unreached))
        t->unreached = 0;
    for (size_t side = 0; side < BR_TOPIC_SIDES && t->unreached == 0; side++)
        if (is_unreached(t, t->nearest[side]))
            t->unreached = t->nearest[side];
    int64_t ask_at = t->alarm_until - RINGS_ALARM_TIME / 2;
    if (t->unreached != 0 && now >= ask_at)
        br_topic_raise_alarm(t, RINGS_ALARM_TIME);
    else if (t->unreached != 0)
        br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, ask_at);
    if (t->alarm_until > now) {
        br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, t->alarm_until);
    } else if (t->alarm_until != 0) {
        t->alarm_until = 0;
        t->are_rings_stale = true;
    }
}

/* ---- wants ---- */

struct ring_wants {
    bruit_node nodes[RINGS_WANTED_MAX + RINGS_VISITS_MAX + 2]; /* and `unreached`, and the uplink */
    unsigned count;
};

static bool is_in_wants(const struct ring_wants *wants, bruit_node node)
{
    for (unsigned i = 0; i < wants->count; i++)
        if (wants->nodes[i] == node)
            return true;
    return false;
}

static void add_ring_want(struct ring_wants *wants, bruit_node node)
{
    BR_ASSERT(wants->count < sizeof wants->nodes / sizeof *wants->nodes);
    if (node != 0 && !is_in_wants(wants, node))
        wants->nodes[wants->count++] = node;
}

/* Do we still wait for a session with this neighbour? If no link has reached it, it may have missed the feeds that
 * we have forgotten, although it was never declared failed. */
static bool is_unanswered(const struct br_topic *t, bruit_node node)
{
    const struct br_topic_peer *peer = br_topic_peer_find(t, node);
    return peer != NULL && peer->we_want && !br_topic_is_open(peer);
}

static bool needs_session(struct br_topic *t, bruit_node node)
{
    struct bruit_member member;
    if (t->feeds.count > 0 || (t->stop.is_on && t->has_horizon)) /* a member that stops must pass its horizon on */
        return true;
    int64_t until = t->awake_until;
    if (t->has_horizon && is_unanswered(t, node))
        until = br_topic_now(t) + (int64_t)RINGS_GREETING_TIME;
    if (t->has_horizon && bruit_member_get(bruit_host_engine(t->host), node, &member) == 0)
        until = br_topic_later(until, (int64_t)(member.since + RINGS_GREETING_TIME - t->started));
    if (until <= br_topic_now(t))
        return false;
    br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, until);
    return true;
}

static struct ring_wants list_ring_wants(struct br_topic *t)
{
    struct ring_wants wants = {0};
    bool is_served[BR_TOPIC_SIDES] = {0};
    for (size_t rank = 0; rank < BR_TOPIC_NEAR; rank++)
        for (size_t side = 0; side < BR_TOPIC_SIDES && wants.count < RINGS_WANTED_MAX; side++) {
            bruit_node node = t->near[side][rank].node;
            if (is_served[side] || node == 0)
                continue;
            const struct br_topic_peer *peer = br_topic_peer_find(t, node);
            is_served[side] = peer == NULL || !(peer->has_failed || peer->lacks_feed);
            if (needs_session(t, node))
                add_ring_want(&wants, node);
        }
    add_ring_want(&wants, t->unreached); /* or we would not see the fault end */
    for (uint8_t i = 0; i < t->peer_end && t->feeds.count > 0 && br_topic_distrusts_rings(t); i++)
        if (t->peers[i].visit != 0 && br_topic_stands_on_rings(t, t->peers[i].node))
            add_ring_want(&wants, t->peers[i].node);
    bruit_node uplink = bruit_host_uplink(t->host); /* in a stop, perhaps the only heir within reach */
    if (t->stop.is_on && br_topic_stands_on_rings(t, uplink) && needs_session(t, uplink))
        add_ring_want(&wants, uplink);
    return wants;
}

/* We ask for the link in each call, because the engine forgets that we want it when the member fails. */
static bool want_neighbour(struct br_topic *t, bruit_node node)
{
    struct br_topic_peer *peer = br_topic_peer_find(t, node);
    int status = bruit_host_link_open(t->host, node);
    if (status == BRUIT_ENOENT) {
        br_topic_set_lacks(t, node, true);
        return false;
    }
    if (peer == NULL && (status != 0 || (peer = br_topic_peer_new(t, node)) == NULL)) {
        bruit_host_link_close(t->host, node);
        return false;
    }
    peer->owes_hello |= !peer->we_want;
    peer->we_want = true;
    if (!br_topic_is_open(peer) && peer->since + RINGS_ALARM_DELAY > br_topic_now(t))
        br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, peer->since + RINGS_ALARM_DELAY);
    if (peer->greet_at > br_topic_now(t)) {
        br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, peer->greet_at);
    } else if (peer->greet_at != 0) {
        peer->greet_at = 0;
        peer->owes_hello = true;
    }
    return status == 0;
}

static void release_neighbour(struct br_topic *t, struct br_topic_peer *peer)
{
    bruit_host_link_close(t->host, peer->node);
    peer->we_want = false;
    peer->visit = 0;
    peer->owes_hello = true;
    if (peer->session == BR_TOPIC_SESSION_DOWN)
        br_topic_peer_reset(t, peer);
}

/* A visit that has not got through ranks below all that have. Otherwise the older one ranks lower. */
static uint64_t visit_rank(const struct br_topic *t, const struct br_topic_peer *peer)
{
    return peer->visit + (br_topic_is_open(peer) ? t->visits : 0);
}

static void limit_visits(struct br_topic *t)
{
    struct br_topic_peer *worst = NULL;
    unsigned count = 0;
    for (struct br_topic_peer *peer = t->peers; peer < t->peers + t->peer_end; peer++)
        if (peer->visit != 0 && (count++ == 0 || visit_rank(t, peer) < visit_rank(t, worst)))
            worst = peer;
    if (count == RINGS_VISITS_MAX)
        worst->visit = 0;
}

void br_topic_visit(struct br_topic *t, bruit_node node)
{
    struct br_topic_peer *peer = br_topic_peer_find(t, node);
    bool is_under_way = peer != NULL && (br_topic_is_open(peer) || peer->visit != 0);
    if (is_under_way || !br_topic_stands_on_rings(t, node))
        return;
    (void)want_neighbour(t, node); /* if that fails, the next comparison tries again */
    if ((peer = br_topic_peer_find(t, node)) == NULL)
        return;
    limit_visits(t);
    peer->visit = ++t->visits;
    peer->owes_hello = true; /* also in the pause after a refusal */
    br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, 0);
}

/* A member also becomes our neighbour, without a join, when those between us go. We keep sessions for a while
 * then, so that it hears of our forgotten feeds. */
static void note_new_neighbours(struct br_topic *t)
{
    for (size_t side = 0; side < BR_TOPIC_SIDES; side++) {
        if (t->has_horizon && t->nearest[side] != t->near[side][0].node)
            t->awake_until = br_topic_later(t->awake_until, br_topic_now(t) + (int64_t)RINGS_GREETING_TIME);
        t->nearest[side] = t->near[side][0].node;
    }
}

void br_topic_choose_neighbours(struct br_topic *t)
{
    if (t->is_leaving) /* we can open no link any more, so we keep those that we have */
        return;
    review_alarm(t);
    if (!t->has_rings || t->are_rings_stale)
        search_rings(t);
    note_new_neighbours(t);
    struct ring_wants wants = list_ring_wants(t);
    for (uint8_t i = 0; i < t->peer_end; i++)
        if (t->peers[i].we_want && !is_in_wants(&wants, t->peers[i].node))
            release_neighbour(t, &t->peers[i]);
    for (unsigned i = 0; i < wants.count; i++)
        if (!want_neighbour(t, wants.nodes[i]))
            br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, br_topic_now(t) + RINGS_RETRY);
}
