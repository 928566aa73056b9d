/*
 * Sessions. Other modules open links too, so two members exchange feeds only while one of them wants the other as a
 * neighbour. Each side sends a hello when it begins a session and when its wish changes. After the other side's hello
 * it announces all its feeds, which is the whole reconciliation.
 *
 * A hello also carries the losses that no feed can tell of. A *notice* is a time: messages that were born before it may
 * be missing. It spreads to all members, and each reports BRUIT_GAP_UNKNOWN.
 */
#include "base/check.h"
#include "module/topic/parts.h"

/* The limit of sessions that only the other member wants. It keeps slots free for the neighbours that we choose. */
#define SESSION_GUESTS_MAX (BR_TOPIC_PEERS_MAX - BR_TOPIC_SIDES - 4)
/* A member without feeds keeps its sessions this long, to pass a notice or a mark on. A dead link ends sooner. */
#define SESSION_NOTICE_TIME (30 * BR_TOPIC_SECOND)
/* After this time we greet a member again that had no room, or has not answered. */
#define SESSION_GREETING_PAUSE (5 * BR_TOPIC_SECOND)
/* The same for a member without room while we stop. Many members that stop together may queue for one that stays. */
#define SESSION_STOP_PAUSE (200 * BR_TOPIC_MS)

/* A guest keeps its slot at least so long and two round trips, in which its haves come. */
#define SESSION_STAY_MIN (50 * BR_TOPIC_MS)
/* A guest that still catches up keeps its slot at most so long while others wait. It resumes at the next piece. */
#define SESSION_STAY_MAX (10 * BR_TOPIC_SECOND)

#define MAY_BECOME(state) (1u << BR_TOPIC_SESSION_##state)

/* An open session must pass through close_session(), which clears its edges, before it goes down. */
static const unsigned next_sessions[] = {
    [BR_TOPIC_SESSION_DOWN] = MAY_BECOME(LINKED),
    [BR_TOPIC_SESSION_LINKED] = MAY_BECOME(GREETED) | MAY_BECOME(HEARD) | MAY_BECOME(DOWN),
    [BR_TOPIC_SESSION_GREETED] = MAY_BECOME(MUTUAL) | MAY_BECOME(LINKED),
    [BR_TOPIC_SESSION_HEARD] = MAY_BECOME(MUTUAL) | MAY_BECOME(LINKED),
    [BR_TOPIC_SESSION_MUTUAL] = MAY_BECOME(GREETED),
};

void br_topic_session_enter(struct br_topic_peer *peer, enum br_topic_session next)
{
    BR_ASSERT(next == peer->session || (next_sessions[peer->session] & 1u << next));
    peer->session = next;
}

static bool has_greeted(const struct br_topic_peer *peer)
{
    return peer->session == BR_TOPIC_SESSION_GREETED || peer->session == BR_TOPIC_SESSION_MUTUAL;
}

struct br_topic_peer *br_topic_peer_find(const struct br_topic *t, bruit_node node)
{
    for (uint8_t i = 0; i < t->peer_end && node != 0; i++)
        if (t->peers[i].node == node)
            return &t->peers[i];
    return NULL;
}

struct br_topic_peer *br_topic_peer_new(struct br_topic *t, bruit_node node)
{
    BR_ASSERT(node != 0);
    BR_ASSERT_SLOW(br_topic_peer_find(t, node) == NULL);
    uint8_t i = 0;
    while (i < t->peer_end && t->peers[i].node != 0)
        i++;
    if (t->peers == NULL)
        t->peers = br_alloc_array(&t->alloc, BR_TOPIC_PEERS_MAX, sizeof *t->peers);
    if (t->peers == NULL || i == BR_TOPIC_PEERS_MAX)
        return NULL;
    if (i == t->peer_end)
        t->peer_end++;
    t->peers[i] = (struct br_topic_peer){.node = node, .zone = br_topic_zone_of(t, node), .owes_hello = true};
    t->peers[i].since = br_topic_now(t);
    if (bruit_host_link_is_up(t->host, node))
        br_topic_session_enter(&t->peers[i], BR_TOPIC_SESSION_LINKED);
    br_list_init(&t->peers[i].turns);
    return &t->peers[i];
}

static void close_session(struct br_topic *t, struct br_topic_peer *peer)
{
    uint8_t index = (uint8_t)(peer - t->peers);
    if (!br_topic_is_open(peer))
        return;
    br_topic_session_enter(peer, has_greeted(peer) ? BR_TOPIC_SESSION_GREETED : BR_TOPIC_SESSION_LINKED);
    peer->since = br_topic_now(t);
    for (uint32_t i = 0; i < t->feeds.count; i++) {
        struct br_topic_feed *feed = br_topic_feed_at(t, i);
        struct br_topic_edge *edge = &feed->edges[index];
        br_topic_note_held(t, feed, index);
        br_list_remove(&edge->turn);
        *edge = (struct br_topic_edge){0};
        br_list_init(&edge->turn);
        if (feed->parent == index)
            br_topic_orphan(t, feed);
        br_topic_review(t, feed);
    }
}

static void open_session(struct br_topic *t, struct br_topic_peer *peer)
{
    BR_ASSERT(!br_topic_is_open(peer));
    uint8_t index = (uint8_t)(peer - t->peers);
    br_topic_session_enter(peer, has_greeted(peer) ? BR_TOPIC_SESSION_MUTUAL : BR_TOPIC_SESSION_HEARD);
    peer->round_trip = (int64_t)bruit_host_link_round_trip(t->host, peer->node);
    peer->since = br_topic_now(t);
    peer->greet_at = 0;
    peer->owes_hello |= t->stop.is_on; /* our greeting may be from before the stop */
    for (uint32_t i = 0; i < t->feeds.count; i++) {
        struct br_topic_feed *feed = br_topic_feed_at(t, i);
        BR_ASSERT(!feed->edges[index].is_named);
        /*
         * If the feed has only one message, we owe no have: send.c sends a small message itself, which saves a
         * round trip.
         */
        feed->edges[index].owes_ask = feed->head != 1 || feed->owed > 0;
        br_topic_wake(t, feed, index);
        if (feed->head == 1)
            br_topic_spread(t, feed);
    }
    if (peer->has_failed)
        br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, 0);
    peer->has_failed = false;
}

void br_topic_peer_reset(struct br_topic *t, struct br_topic_peer *peer)
{
    close_session(t, peer);
    if (has_greeted(peer))
        br_topic_session_enter(peer, BR_TOPIC_SESSION_LINKED);
    peer->they_want = peer->is_blocked = false;
    peer->is_stopping = peer->says_heir = peer->lacks_feed = false;
    peer->visit = 0;
    peer->owes_hello = true;
    if (!peer->we_want) {
        peer->node = 0;
        br_topic_session_enter(peer, BR_TOPIC_SESSION_DOWN);
    }
}

/* ---- notices ---- */

void br_topic_greet_all(struct br_topic *t)
{
    t->awake_until = br_topic_now(t) + SESSION_NOTICE_TIME;
    br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, 0);
    for (uint8_t i = 0; i < t->peer_end; i++)
        t->peers[i].owes_hello |= has_greeted(&t->peers[i]);
}

/* May a notice with this time be our own, come back from a neighbour? Every hello repeats it, and its time drifts
 * on the way. If ours was from before our start and gave no gap, a time after our start is no echo. */
static bool may_be_echo(const struct br_topic *t, int64_t time)
{
    return t->has_notice && time <= t->notice + br_topic_slack(t, t->notice) && (t->notice_covers > 0 || time < 0);
}

/* We delay the gap until the slack has passed. A slightly later notice is ignored as an echo, so the gap must
 * cover its messages too. */
void br_topic_raise_notice(struct br_topic *t, int64_t time)
{
    if (may_be_echo(t, time) && time <= t->notice_covers)
        return;
    if (t->owes_notice_gap)
        br_topic_report_notice(t);
    t->has_notice = true;
    t->notice = time;
    br_topic_greet_all(t);
    if (br_topic_is_before_start(t, time))
        return;
    t->notice_covers = br_topic_later(br_topic_now(t), time + BR_TOPIC_SECOND + 10 * BR_TOPIC_MS);
    t->owes_notice_gap = true;
    t->timers[BR_TOPIC_TIMER_NOTICE] = BR_TOPIC_NEVER;
    br_topic_set_timer(t, BR_TOPIC_TIMER_NOTICE, t->notice_covers);
}

void br_topic_report_notice(struct br_topic *t)
{
    int64_t born = t->notice + br_topic_slack(t, t->notice);
    if (t->owes_notice_gap && br_topic_log_gap(t, NULL, BRUIT_GAP_UNKNOWN, 0, born))
        t->owes_notice_gap = false;
    if (t->owes_notice_gap)
        br_topic_set_timer(t, BR_TOPIC_TIMER_NOTICE, br_topic_now(t) + BR_TOPIC_SECOND);
}

/* ---- hellos ---- */

struct br_topic_hello br_topic_news(const struct br_topic *t)
{
    int64_t now = br_topic_now(t), alarm = br_topic_later(t->alarm_until - now, 0);
    return (struct br_topic_hello){.has_forgotten = t->has_horizon,
                                   .forgotten = br_topic_tell_of(t, &t->horizon),
                                   .has_notice = t->has_notice,
                                   .notice_age = now - t->notice,
                                   .alarm_seconds = (uint8_t)(alarm / BR_TOPIC_SECOND)};
}

void br_topic_take_news(struct br_topic *t, const struct br_topic_hello *hello)
{
    if (hello->has_forgotten)
        br_topic_take_forgotten(t, hello->forgotten);
    if (hello->has_notice && !may_be_echo(t, br_topic_now(t) - hello->notice_age))
        br_topic_raise_notice(t, br_topic_now(t) - hello->notice_age);
    br_topic_raise_alarm(t, hello->alarm_seconds * BR_TOPIC_SECOND);
}

static int refuse_session(struct br_topic *t, bruit_node node)
{
    struct br_topic_hello hello = {.is_full = true, .is_stopping = t->stop.is_on};
    return br_topic_send(t, node, &(struct br_topic_frame){.type = BR_TOPIC_HELLO, .hello = hello});
}

/* A guest with heartbeats has no digests to find what it misses afterwards, and one that stops needs us as heir. */
static bool may_give_way(const struct br_topic *t, uint8_t index)
{
    const struct br_topic_peer *peer = &t->peers[index];
    int64_t stay = br_topic_now(t) - peer->since;
    for (uint32_t i = 0; i < t->feeds.count && stay < SESSION_STAY_MAX; i++) {
        const struct br_topic_feed *feed = br_topic_feed_at(t, i);
        if (feed->edges[index].offer > br_topic_got(feed) || feed->edges[index].from < br_topic_offer(feed))
            return false;
    }
    return br_topic_is_open(peer) && !peer->we_want && !peer->is_stopping &&
           stay >= SESSION_STAY_MIN + 2 * peer->round_trip && !br_topic_has_heartbeats(t);
}

/* A hub has more sites than slots, so they take turns at its feeds: the guest that has stayed longest goes. */
static bool displace_guest(struct br_topic *t)
{
    struct br_topic_peer *oldest = NULL;
    for (uint8_t i = 0; i < t->peer_end && t->feeds.count > 0 && !t->stop.is_on; i++)
        if ((oldest == NULL || t->peers[i].since < oldest->since) && may_give_way(t, i))
            oldest = &t->peers[i];
    if (oldest == NULL || refuse_session(t, oldest->node) != 0)
        return false;
    br_topic_peer_reset(t, oldest);
    return true;
}

static struct br_topic_peer *admit_guest(struct br_topic *t, bruit_node node)
{
    unsigned guests = 0;
    for (uint8_t i = 0; i < t->peer_end; i++)
        guests += t->peers[i].node != 0 && !t->peers[i].we_want;
    struct br_topic_peer *peer = guests < SESSION_GUESTS_MAX ? br_topic_peer_new(t, node) : NULL;
    if (peer != NULL || (displace_guest(t) && (peer = br_topic_peer_new(t, node)) != NULL))
        return peer;
    bruit_host_drop(t->host, BRUIT_DROP_LINK_REFUSED);
    (void)refuse_session(t, node); /* if the refusal is lost too, the member greets us again */
    return NULL;
}

static void take_session_refusal(struct br_topic *t, struct br_topic_peer *peer)
{
    if (peer->node == bruit_host_uplink(t->host))
        br_topic_ask_spare(t);
    br_topic_peer_reset(t, peer);
    peer->owes_hello = false;
    peer->has_failed = true;
    peer->greet_at = br_topic_now(t) + (t->stop.is_on ? SESSION_STOP_PAUSE : SESSION_GREETING_PAUSE);
    br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, 0);
}

void br_topic_take_hello(struct br_topic *t, bruit_node node, const struct br_topic_hello *hello)
{
    struct br_topic_peer *peer = br_topic_peer_find(t, node);
    if (peer == NULL && hello->wants && !hello->is_full)
        peer = admit_guest(t, node);
    if (peer == NULL)
        return;
    br_topic_take_stop_flags(t, peer, hello);
    if (hello->is_full) {
        take_session_refusal(t, peer);
        return;
    }
    br_topic_take_news(t, hello);
    /* We answer a member that has begun anew, or that we have not greeted. Its session opens only with our hello. */
    peer->owes_hello |= (hello->is_first && br_topic_is_open(peer)) || !has_greeted(peer);
    if (hello->is_first)
        close_session(t, peer);
    peer->they_want = hello->wants;
    if (!peer->we_want && !peer->they_want && !peer->owes_hello)
        br_topic_peer_reset(t, peer);
    else if (!br_topic_is_open(peer))
        open_session(t, peer);
}

int br_topic_send_hello(struct br_topic *t, struct br_topic_peer *peer)
{
    BR_ASSERT(peer->session != BR_TOPIC_SESSION_DOWN);
    int64_t now = br_topic_now(t);
    struct br_topic_frame frame = {.type = BR_TOPIC_HELLO, .hello = br_topic_news(t)};
    frame.hello.is_first = peer->session != BR_TOPIC_SESSION_MUTUAL;
    frame.hello.wants = peer->we_want;
    frame.hello.is_stopping = t->stop.is_on;
    frame.hello.is_heir = peer->is_stopping && !t->stop.is_on;
    int status = br_topic_send_marks(t, peer->node);
    if (status == 0)
        status = br_topic_send(t, peer->node, &frame);
    if (status != 0)
        return status;
    br_topic_session_enter(peer, br_topic_is_open(peer) ? BR_TOPIC_SESSION_MUTUAL : BR_TOPIC_SESSION_GREETED);
    peer->owes_hello = false;
    if (peer->we_want && !br_topic_is_open(peer)) {
        peer->greet_at = now + SESSION_GREETING_PAUSE;
        br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, peer->greet_at);
    }
    if (!peer->we_want && !peer->they_want)
        br_topic_peer_reset(t, peer);
    return 0;
}
