/*
 * The parent of each feed, and the gaps.
 *
 * A member without a parent takes the first neighbour that is ahead, so each feed gets a tree of fastest paths. While
 * a neighbour is ahead, that position is our *goal*. If the parent does not bring us there in time, the neighbour that
 * is most ahead replaces it. So a stopped parent is left behind long before anybody suspects it. If no neighbour keeps
 * the next message, we skip to the first one that is kept, and report the gap.
 *
 * A far neighbour (route.h) gets more time as a parent, and waits longer to become one. On a thin line its haves
 * overtake the pieces, so it is always ahead, and a second copy would only make the line slower.
 *
 * Only a neighbour behind a wide line (link/trial.c) replaces a parent whose bytes still arrive.
 *
 * A neighbour with little memory can be the first to have a message and the first to drop it. So we do not follow its
 * gap while another neighbour may still bring the message.
 */
#include "base/check.h"
#include "module/host.h"
#include "module/topic/route.h"

/*
 * How long we wait for a goal: from a parent that sends nothing at all, and from one that is slow. With the delay of
 * an announcement, both stay below a second. They double with each change that does not help, because then our own
 * link is probably the slow one, and each change makes the old parent's last pieces come twice.
 */
#define TREE_SILENT_PATIENCE (250 * BR_TOPIC_MS)
#define TREE_SLOW_PATIENCE (600 * BR_TOPIC_MS)
#define TREE_DOUBLINGS_MAX 5
/* We try the lines of so many neighbours, and begin so long before we would leave the parent. */
#define TREE_TRIALS_MAX 3
#define TREE_TRIAL_LEAD (40 * BR_TOPIC_MS)
/* Until a trial ends, we assume a line of 256 kbit/s. */
#define TREE_TRIAL_ASSUMED (250 * BR_TOPIC_MS)
/*
 * Behind a thin line, we wait for the parent's next piece for the time of so many trials. Pieces come in records as
 * large as 8 trials, and several parents may share the line.
 */
#define TREE_SILENT_TRIALS 12
#define TREE_ARRIVING_TRIALS 96
/* How long we wait for a neighbour that still keeps what the others have dropped. */
#define TREE_SKIP_PATIENCE BR_TOPIC_SECOND
/*
 * How long we wait for another copy of a rejected message, for the rest of a dead publisher's message, and for a
 * message that may be on its way to another neighbour.
 */
#define TREE_LONG_PATIENCE (5 * BR_TOPIC_SECOND)
#define TREE_RETRY (100 * BR_TOPIC_MS)
/* We review feeds together, at most this often, or each feed would wake the process by itself. */
#define TREE_REVIEW_STEP (10 * BR_TOPIC_MS)

static void ask_neighbour(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer)
{
    if (peer == BR_TOPIC_NO_PARENT || !br_topic_is_open(&t->peers[peer]))
        return;
    feed->edges[peer].owes_ask = true;
    br_topic_wake(t, feed, peer);
}

void br_topic_adopt(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer)
{
    BR_ASSERT(peer == BR_TOPIC_NO_PARENT || br_topic_is_open(&t->peers[peer]));
    BR_ASSERT(!feed->is_own);
    ask_neighbour(t, feed, feed->parent);
    feed->parent = peer;
    feed->wait_since = feed->adopted_at = br_topic_now(t);
    feed->held_until = 0;
    feed->room_due = 0;
    feed->follows_gap = false;
    br_topic_set_toll(t, feed);
    ask_neighbour(t, feed, peer);
}

void br_topic_note_new_route(struct br_topic *t, struct br_topic_feed *feed)
{
    feed->wait_since = br_topic_now(t);
    if (feed->switches < TREE_DOUBLINGS_MAX)
        feed->switches++;
}

void br_topic_orphan(struct br_topic *t, struct br_topic_feed *feed)
{
    feed->parent = BR_TOPIC_NO_PARENT;
    feed->wait_since = br_topic_now(t);
    br_topic_ask_all(t, feed);
}

void br_topic_ask_all(struct br_topic *t, struct br_topic_feed *feed)
{
    for (uint8_t i = 0; i < t->peer_end; i++)
        ask_neighbour(t, feed, i);
}

void br_topic_hold(struct br_topic *t, struct br_topic_feed *feed, uint32_t size)
{
    br_topic_adopt(t, feed, BR_TOPIC_NO_PARENT);
    t->short_at = br_topic_now(t);
    feed->held_until = t->short_at + TREE_RETRY;
    feed->room_due = size;
}

bool br_topic_skip(struct br_topic *t, struct br_topic_feed *feed, uint64_t head, int64_t born, enum bruit_gap gap)
{
    BR_ASSERT(gap == BRUIT_GAP_EXPIRED || gap == BRUIT_GAP_REFUSED);
    BR_ASSERT(head > feed->head);
    bool is_owed = feed->has_readers || !(br_topic_is_before_start(t, born) || br_topic_has_known(t, feed->id, head));
    if (feed->waiting.count > 0 || (is_owed && !br_topic_log_gap(t, feed, gap, head - feed->head, born)))
        return false;
    br_topic_drop_pending(t, feed);
    while (br_ring_pop(&feed->kept)) /* the log still has them, for our readers */
        continue;
    br_ring_trim(&feed->kept, 0);
    feed->head = feed->skipped = head;
    feed->skipped_as_refused = gap == BRUIT_GAP_REFUSED;
    feed->lost_born = br_topic_later(feed->lost_born, born);
    br_topic_spread(t, feed);
    return true;
}

/* ---- reviews ---- */

/* What the neighbours offer beyond our position. */
struct tree_choice {
    uint32_t servers; /* by bit: all from which `server` is chosen */
    uint8_t best;     /* the one that is most ahead */
    uint8_t server;   /* the best among those that keep our next piece and may become the parent */
    uint8_t skipper;  /* among those that have dropped it, the one that keeps the oldest message */
    bool has_spoiled;
    bool has_keeper;  /* one keeps our next piece, though it may be slow or busy */
    bool has_hopeful; /* one that is not our child may still get that piece */
};

/*
 * We prefer the lowest rank: near neighbours first, and far ones in their turn. A near one that lacks our goal, as
 * our near parent does, comes last: it probably waits for the same entry, so we would gain nothing.
 */
static int64_t server_rank(const struct br_topic *t, const struct br_topic_feed *feed, uint8_t peer)
{
    if (br_topic_is_far(t, peer))
        return br_topic_entry_delay(t, peer);
    bool has_near_parent = feed->parent != BR_TOPIC_NO_PARENT && !br_topic_is_far(t, feed->parent);
    return has_near_parent && feed->edges[peer].offer < feed->goal ? INT64_MAX : -1;
}

static bool is_better_server(const struct br_topic *t, const struct br_topic_feed *feed, uint8_t a, uint8_t b)
{
    int64_t rank_a = server_rank(t, feed, a), rank_b = server_rank(t, feed, b);
    return rank_a != rank_b ? rank_a < rank_b : feed->edges[a].offer > feed->edges[b].offer;
}

static struct tree_choice survey_edges(const struct br_topic *t, const struct br_topic_feed *feed)
{
    struct tree_choice c = {.best = BR_TOPIC_NO_PARENT, .server = BR_TOPIC_NO_PARENT, .skipper = BR_TOPIC_NO_PARENT};
    const struct br_topic_edge *edges = feed->edges;
    uint64_t got = br_topic_got(feed);
    for (uint8_t i = 0; i < t->peer_end; i++) {
        if (edges[i].offer <= got) {
            c.has_hopeful |= t->peers[i].node != 0 && !t->peers[i].has_failed && edges[i].mode != BR_TOPIC_PUSH;
            continue;
        }
        c.has_keeper |= edges[i].floor <= got;
        if (c.best == BR_TOPIC_NO_PARENT || edges[i].offer > edges[c.best].offer)
            c.best = i;
        if (edges[i].floor > got) {
            if (c.skipper == BR_TOPIC_NO_PARENT || edges[i].floor < edges[c.skipper].floor)
                c.skipper = i;
        } else if (edges[i].is_spoiled && feed->rejected == br_topic_messages_at(got) + 1) {
            c.has_spoiled = true;
        } else if (!edges[i].has_failed && i != feed->parent) {
            c.servers |= UINT32_C(1) << i;
            c.server = c.server == BR_TOPIC_NO_PARENT || is_better_server(t, feed, i, c.server) ? i : c.server;
        }
    }
    return c;
}

/* The functions below return when the feed needs the next review: the present time if it has changed. */

/* No neighbour has more of the partial message. */
static int64_t await_rest(struct br_topic *t, struct br_topic_feed *feed)
{
    int64_t now = br_topic_now(t), stalled = now - feed->progress_at;
    bool is_in_the_way =
        stalled >= TREE_LONG_PATIENCE && now - t->short_at < 2 * BR_TOPIC_SECOND && br_topic_feed_is_ended(t, feed);
    if ((stalled >= t->keep_time || is_in_the_way) &&
        br_topic_skip(t, feed, feed->partial->number, br_topic_latest_birth(t, feed->partial), BRUIT_GAP_EXPIRED))
        return now;
    return now + BR_TOPIC_SECOND;
}

/*
 * We have heard of messages that no neighbour offers now. Their holders may only be out of reach, so we wait for as
 * long as messages are kept.
 */
static int64_t await_announced(struct br_topic *t, struct br_topic_feed *feed)
{
    int64_t now = br_topic_now(t), due = br_topic_later(feed->latest_born, feed->wait_since) + t->keep_time;
    if (now < due)
        return due;
    return br_topic_skip(t, feed, feed->newest, feed->latest_born, BRUIT_GAP_EXPIRED) ? now : now + TREE_RETRY;
}

/*
 * We wait in the same way for messages that we dropped after a rejection. If they were forged, the publisher has
 * yet to use their numbers. So we skip those early only if the publisher has ended.
 */
static int64_t await_dropped(struct br_topic *t, struct br_topic_feed *feed)
{
    int64_t now = br_topic_now(t);
    if (now - feed->wait_since >= TREE_LONG_PATIENCE && br_topic_feed_is_ended(t, feed) &&
        br_topic_skip(t, feed, feed->dropped, feed->latest_born, BRUIT_GAP_EXPIRED))
        return now;
    return br_topic_earlier(await_announced(t, feed), now + BR_TOPIC_SECOND);
}

static int64_t refuse_messages(struct br_topic *t, struct br_topic_feed *feed, uint64_t offer)
{
    int64_t now = br_topic_now(t);
    uint64_t head = br_topic_messages_at(offer + BR_TOPIC_POSITION_STEP - 1);
    if (feed->parent != BR_TOPIC_NO_PARENT)
        br_topic_adopt(t, feed, BR_TOPIC_NO_PARENT);
    head = head < BR_TOPIC_NUMBER_MAX ? head : BR_TOPIC_NUMBER_MAX;
    return br_topic_skip(t, feed, head, feed->latest_born, BRUIT_GAP_REFUSED) ? now : now + TREE_RETRY;
}

/* Until when another neighbour may still bring what `dropper` has dropped. */
static int64_t hope_ends(const struct br_topic_feed *feed, const struct tree_choice *c,
                         const struct br_topic_edge *dropper)
{
    int64_t since = br_topic_later(dropper->lost_born, feed->hope_at);
    if (c->has_keeper)
        return br_topic_later(since, feed->wait_since) + TREE_LONG_PATIENCE;
    return c->has_hopeful ? since + TREE_LONG_PATIENCE : INT64_MIN;
}

/* Only neighbours that have dropped our next piece can become the parent. */
static int64_t await_or_skip(struct br_topic *t, struct br_topic_feed *feed, const struct tree_choice *c)
{
    int64_t now = br_topic_now(t);
    const struct br_topic_edge *edge = &feed->edges[c->skipper];
    const struct br_topic_edge *parent = feed->parent == BR_TOPIC_NO_PARENT ? NULL : &feed->edges[feed->parent];
    bool is_outrun = parent != NULL && parent->offer > parent->floor;
    bool is_history = !feed->has_readers && br_topic_is_before_start(t, edge->lost_born);
    int64_t due = feed->wait_since + TREE_SKIP_PATIENCE;
    if (is_history)
        due = c->has_hopeful || c->has_keeper ? feed->wait_since + TREE_SILENT_PATIENCE : now;
    else if (is_outrun) /* if we have skipped already, we are too slow: waiting would lose more */
        due = feed->follows_gap ? now : hope_ends(feed, c, parent);
    else
        due = br_topic_later(due, hope_ends(feed, c, edge));
    /* We leave a parent whose later pieces we cannot use. The other neighbours then announce at once. */
    if (now < due && is_outrun) {
        br_topic_orphan(t, feed);
        return now;
    }
    if (now < due)
        return due;
    uint8_t next = is_outrun ? feed->parent : c->skipper;
    edge = &feed->edges[next];
    enum bruit_gap gap = edge->is_refused ? BRUIT_GAP_REFUSED : BRUIT_GAP_EXPIRED;
    if (!br_topic_skip(t, feed, br_topic_messages_at(edge->floor), edge->lost_born, gap))
        return now + TREE_RETRY;
    br_topic_adopt(t, feed, next);
    feed->follows_gap = !is_history;
    return now;
}

/* A neighbour that has refused the feed will never bring it, so we also open a session with the next member on its
 * ring. */
static void look_behind_refusals(struct br_topic *t, const struct br_topic_feed *feed)
{
    for (uint8_t i = 0; i < t->peer_end; i++) {
        if (!feed->edges[i].is_refused || t->peers[i].lacks_feed)
            continue;
        t->peers[i].lacks_feed = true;
        br_topic_set_timer(t, BR_TOPIC_TIMER_RINGS, 0);
    }
}

/* We have no parent that keeps our next piece. */
static int64_t seek_parent(struct br_topic *t, struct br_topic_feed *feed, const struct tree_choice *c)
{
    int64_t now = br_topic_now(t);
    if (c->server != BR_TOPIC_NO_PARENT) {
        int64_t due = feed->wait_since + br_topic_entry_delay(t, c->server);
        if (now < due && br_topic_is_across(t, c->server) && !t->peers[c->server].is_stopping)
            return due;
        br_topic_adopt(t, feed, c->server);
        return now;
    }
    /*
     * No other copy of a rejected message has come, so we ask its sender again, which may keep later messages too.
     * If we could skip instead, we ask only once. Otherwise a neighbour that sends other bytes each time could
     * hold up the feed for ever.
     */
    bool may_refetch = c->has_spoiled && (c->skipper == BR_TOPIC_NO_PARENT || !feed->has_refetched);
    if (may_refetch && now >= feed->wait_since + TREE_LONG_PATIENCE) {
        for (uint8_t i = 0; i < t->peer_end; i++)
            feed->edges[i].is_spoiled = false;
        feed->has_refetched = true;
        return now;
    }
    if (c->skipper == BR_TOPIC_NO_PARENT)
        return now + BR_TOPIC_SECOND;
    look_behind_refusals(t, feed);
    return await_or_skip(t, feed, c);
}

/*
 * The neighbour that should replace a late parent: the best one behind a wide line. If there is none, our own line is
 * probably the thin one, and the old parent's last pieces would come twice. `took` then tells how thin it is.
 */
static uint8_t find_wide_server(struct br_topic *t, const struct br_topic_feed *feed, uint32_t servers, int64_t *took)
{
    *took = 0;
    for (unsigned tried = 0; tried < TREE_TRIALS_MAX && servers != 0; tried++) {
        uint8_t best = BR_TOPIC_NO_PARENT;
        for (uint8_t i = 0; i < t->peer_end; i++)
            if (servers >> i & 1 && (best == BR_TOPIC_NO_PARENT || is_better_server(t, feed, i, best)))
                best = i;
        servers ^= UINT32_C(1) << best;
        bruit_time line = br_host_try_line(t->host, t->peers[best].node, BR_LINE_IN);
        if (line == 0)
            return best;
        int64_t time = line == BRUIT_NEVER ? TREE_TRIAL_ASSUMED : (int64_t)line;
        *took = tried == 0 ? time : br_topic_earlier(*took, time);
    }
    return BR_TOPIC_NO_PARENT;
}

static int64_t judge_parent(struct br_topic *t, struct br_topic_feed *feed, const struct tree_choice *c)
{
    BR_ASSERT(feed->parent < t->peer_end);
    int64_t now = br_topic_now(t), factor = INT64_C(1) << feed->switches;
    int64_t heard = br_topic_later(feed->wait_since, t->peers[feed->parent].piece_at);
    int64_t trip = br_topic_later(br_topic_far_trip(t, feed->parent), br_topic_far_trip(t, c->server));
    int64_t allowance = 2 * trip + br_topic_entry_delay(t, c->server); /* two trips repair a lost packet */
    int64_t due = br_topic_earlier(heard + (TREE_SILENT_PATIENCE + allowance) * factor,
                                   feed->wait_since + (TREE_SLOW_PATIENCE + 2 * allowance) * factor);
    uint32_t slow_cost = br_topic_cost(t, feed);
    if (c->server == BR_TOPIC_NO_PARENT) /* no other candidate: we ask all again, and answers clear `has_failed` */
        due = heard + (TREE_SKIP_PATIENCE + allowance) * factor;
    int64_t try_at = due - TREE_TRIAL_LEAD - 2 * trip, took;
    if (now < try_at)
        return try_at;
    uint8_t server = find_wide_server(t, feed, c->servers, &took);
    if (server == BR_TOPIC_NO_PARENT) {
        bruit_node parent = t->peers[feed->parent].node;
        bool is_arriving = br_host_is_receiving_slowly(t->host, parent);
        if (took == 0 && (is_arriving || br_host_is_line_thin(t->host, parent, BR_LINE_IN)))
            took = TREE_TRIAL_ASSUMED;
        due = br_topic_later(due, heard + took * (is_arriving ? TREE_ARRIVING_TRIALS : TREE_SILENT_TRIALS));
        server = c->server;
    }
    if (now < due)
        return br_topic_earlier(due, now + TREE_TRIAL_LEAD / 2);
    t->stats.parent_changes++;
    if (feed->switches < TREE_DOUBLINGS_MAX)
        feed->switches++;
    feed->edges[feed->parent].has_failed = true;
    if (server == BR_TOPIC_NO_PARENT) {
        br_topic_orphan(t, feed);
        return now;
    }
    br_topic_adopt(t, feed, server);
    br_topic_undercut(t, feed, slow_cost);
    return now;
}

static int64_t review_feed(struct br_topic *t, struct br_topic_feed *feed)
{
    int64_t now = br_topic_now(t);
    struct tree_choice c = survey_edges(t, feed);
    uint64_t got = br_topic_got(feed);
    if (c.best == BR_TOPIC_NO_PARENT) {
        feed->goal = 0;
        feed->switches = 0;
        feed->follows_gap = false;
        if (feed->partial != NULL)
            return await_rest(t, feed);
        if (feed->dropped > br_topic_messages_at(got))
            return await_dropped(t, feed);
        return feed->newest > br_topic_messages_at(got) ? await_announced(t, feed) : BR_TOPIC_NEVER;
    }
    if (got >= feed->goal) {
        feed->behind_since = feed->goal == 0 ? now : feed->wait_since;
        feed->goal = feed->edges[c.best].offer;
        feed->wait_since = now;
        /*
         * If our route crosses a long line, we lower our patience only in steps. A thin line stays full until we
         * have caught up, and another change of parent would add a second copy to it.
         */
        feed->switches = (uint8_t)(feed->cost > 0 && feed->switches > 0 ? feed->switches - 1 : 0);
    }
    if (feed->partial == NULL && !br_topic_feed_admit(t, feed))
        return refuse_messages(t, feed, feed->edges[c.best].offer);
    if (now < feed->held_until || (feed->held_until != 0 && !br_topic_has_room(t, feed->room_due))) {
        t->short_at = now;
        return now + TREE_RETRY;
    }
    if (feed->parent == BR_TOPIC_NO_PARENT || feed->edges[feed->parent].floor > got)
        return seek_parent(t, feed, &c);
    return judge_parent(t, feed, &c);
}

void br_topic_review(struct br_topic *t, struct br_topic_feed *feed)
{
    if (feed->is_own || t->stop.is_on) {
        br_list_remove(&feed->in_watched);
        return;
    }
    do
        feed->due = review_feed(t, feed);
    while (feed->due <= br_topic_now(t));
    if (feed->due == BR_TOPIC_NEVER) {
        br_list_remove(&feed->in_watched);
        return;
    }
    if (br_list_is_empty(&feed->in_watched))
        br_list_push_back(&t->watched, &feed->in_watched);
    br_topic_set_timer(t, BR_TOPIC_TIMER_REVIEW, (feed->due / TREE_REVIEW_STEP + 1) * TREE_REVIEW_STEP);
}

void br_topic_review_due(struct br_topic *t)
{
    BR_LIST_EACH_SAFE(link, &t->watched) {
        struct br_topic_feed *feed = BR_LIST_OF(link, struct br_topic_feed, in_watched);
        if (feed->due <= br_topic_now(t))
            br_topic_review(t, feed);
        else
            br_topic_set_timer(t, BR_TOPIC_TIMER_REVIEW, (feed->due / TREE_REVIEW_STEP + 1) * TREE_REVIEW_STEP);
    }
}
