/*
 * *Catching up* is the initial sync after a start. This file decides when a store is *synced*: when an empty
 * answer means that there is nothing.
 *
 * A store catches up from the moment at which it joins somebody, or expects to, until it is *complete*. That takes a
 * finished comparison with a complete store. Or the store founds the cluster, because no other can be complete:
 *
 *     it has compared with every peer, itself or through others (contacts.c), all of them are catching up, none lists
 *         more members than we do, and there is no doubt
 *     it has joined members, and each has answered that it lacks the module, and there is no doubt; with one,
 *         it gives up at once, unless a member that runs bruit has failed meanwhile
 *     it is alone without a doubt, and neither the program nor the engine has anybody left to ask
 *     it is alone without a doubt, and all members that it knew have left; if its disk says so, its seeds get 2 s
 *
 * doubt.c says what a doubt is, sources.c with whom the store compares, and disk_marks.c what its disk says
 * of all this.
 *
 * The program waits until the store is complete, or *gives up*. A store that has given up serves, still catches up,
 * and tells its peers so. It gives up as soon as more waiting is unlikely to bring anything:
 *
 *     each seed has answered, has a closed port, or was silent for 2 s; no synced peer is known; and
 *         it has compared with a peer that serves, or with all peers while most of its seeds are members
 *     BR_KV_GIVE_UP has passed without progress, not counting the time in which we were stalled, or our name was
 *         held at another address
 *
 * An empty store does not give up while it is *held back*; obstacle.c says when that is.
 *
 * *Progress* is keys that arrive, or the first answer of a synced peer. For a store without a source, it is also a
 * peer that still waits for its own. That peer has a source, and so waits for no other newcomer: two stores cannot
 * keep each other waiting.
 *
 * The program sees "not synced" only if it or the engine expects a join. An agent that has served for a week must not
 * stop because somebody joins it to another one.
 */
#include "member/reach.h"
#include "module/kv/initial_sync/contacts.h"
#include "module/kv_hidden.h"
#include "module/search.h"

#include <bruit/gate.h>

/* Most joins begin with a lookup of the seeds' names, which is an obstacle. If it ends within this time, we do not
 * restart BR_KV_GIVE_UP for it. */
#define USUAL_LOOKUP (2 * BRUIT_SECOND)
/* How long we wait for the other seeds after the first has answered. Members that run answer well within this;
 * waiting for a dead host would take stream_timeout. */
#define FIRST_ANSWERS BRUIT_SECOND
/* The longest time between rounds of pings after a store has given up. It may stay incomplete for a day. */
#define GIVEN_UP_ROUND (5 * BRUIT_SECOND)
/* After so many comparisons that had to leave keys out, we accept the result. A busy peer always has a key that
 * waits for its disk, and a full store never completes a comparison. */
#define WALKS_MAX 3

static void forget_peers(struct br_kv *kv)
{
    struct br_kv_catchup *c = kv->catchup;
    br_alloc_free(kv->alloc, c->contacts, c->contact_count * sizeof *c->contacts);
    c->contacts = NULL;
    c->contact_count = 0;
    br_kv_doubt_fini(kv);
}

/* Records of services do not count. Members write them at each start and newcomers exchange them, so they do not
 * show that a store has the keys of its cluster. */
bool br_kv_catchup_is_store_empty(const struct br_kv *kv)
{
    return br_kv_next_shown(kv, br_bytes_text(""), br_bytes_text("")).size == 0;
}

void br_kv_catchup_begin(struct br_kv *kv)
{
    struct br_kv_catchup *c = kv->catchup;
    if (c->phase != BR_KV_PHASE_IDLE || kv->options.sync_interval == 0)
        return;
    *c = (struct br_kv_catchup){.new_meetings = br_kv_catchup_has_met_current(kv) ? BR_KV_NEW_MEETINGS_MAX : 0,
                                .was_incomplete = c->was_incomplete,
                                .has_waited = c->has_waited,
                                .is_ignorant =
                                    !bruit_host_config(kv->host)->start_empty && br_kv_catchup_is_store_empty(kv),
                                .give_up_at = br_time_add(br_kv_now(kv), BR_KV_GIVE_UP),
                                .begun_at = br_kv_now(kv),
                                .round_at = BRUIT_NEVER};
    br_kv_phase_enter(kv, BR_KV_PHASE_BACKGROUND);
}

/* The count of live members alone would miss a single peer after our own leave, when it no longer includes us. */
bool br_kv_knows_others(const struct br_kv *kv)
{
    return bruit_member_alive_count(bruit_host_engine(kv->host)) > 1 || br_kv_next_peer(kv, 0) != 0;
}

/* From now on the program is told that the store is not synced, unless it has caught up before. */
static void await_catchup(struct br_kv *kv)
{
    struct br_kv_catchup *c = kv->catchup;
    br_kv_catchup_begin(kv);
    if (c->phase == BR_KV_PHASE_GAVE_UP) {
        br_kv_catchup_on_progress(kv);
        c->withheld_until = 0;
        br_kv_phase_enter(kv, BR_KV_PHASE_AWAITED_AGAIN);
    } else if (c->phase == BR_KV_PHASE_BACKGROUND) {
        br_kv_phase_enter(kv, BR_KV_PHASE_AWAITED);
    }
    if (br_kv_knows_others(kv) || kv->has_joined)
        c->round_at = br_kv_now(kv);
}

static void become_synced(struct br_kv *kv, enum br_kv_phase next)
{
    if (br_kv_catchup_is_awaited(kv)) { /* without memory for the event, the program finds out when it reads */
        (void)br_host_conclude(kv->host, &(struct bruit_event){.type = BRUIT_EVENT_KV_SYNCED});
        kv->catchup->has_waited = true;
    }
    br_kv_phase_enter(kv, next);
}

static void end_wait(struct br_kv *kv, enum br_kv_phase next)
{
    br_host_census_end(kv->host);
    become_synced(kv, next);
}

static void end_catchup(struct br_kv *kv, enum br_kv_phase next)
{
    kv->catchup->needs_server = false;
    forget_peers(kv);
    end_wait(kv, next);
    kv->sync.met_while_empty = br_kv_catchup_is_store_empty(kv); /* our source may be as new as we are */
    br_kv_unmark_if_complete(kv);
    br_kv_health_review_room(kv);
    br_kv_sync_plan_meeting(kv);
}

/*
 * No member that we reach has a store. That ends the program's wait. But the store stays incomplete if there is a
 * sign of a store out of reach, or if it has given up before and is now merely alone.
 */
static void end_as_only_store(struct br_kv *kv)
{
    struct br_kv_catchup *c = kv->catchup;
    if (br_kv_can_doubt(kv) && br_kv_doubt_flags(kv) != 0) {
        if (!br_kv_catchup_has_given_up(kv))
            BR_TRACE(kv->tracer, kv_unsynced, .waited = br_time_since(c->begun_at, br_kv_now(kv)));
        c->round_at = br_time_add(br_kv_now(kv), BR_KV_HELD_ROUND); /* we poll: a doubt may end without a hook */
        br_kv_catchup_mark_disk(kv);
        become_synced(kv, BR_KV_PHASE_GAVE_UP); /* the census keeps its answers, and asks only new members */
    } else if (br_kv_catchup_has_given_up(kv) && !br_kv_knows_others(kv)) {
        end_wait(kv, BR_KV_PHASE_GAVE_UP);
    } else {
        end_catchup(kv, BR_KV_PHASE_IDLE);
    }
}

/* ------------------------------------------------------------------ what we learn */

static void on_search_news(void *self, enum br_search_news news)
{
    struct br_kv *kv = self;
    struct br_kv_catchup *c = kv->catchup;
    switch (news) {
    case BR_SEARCH_BEGUN:
        /* A store that has given up and has peers goes on serving, because the caller may be a newcomer. */
        if (!br_kv_catchup_has_given_up(kv) || br_kv_next_peer(kv, 0) == 0)
            await_catchup(kv);
        c->search = BR_KV_SEARCH_ASKING;
        break;
    case BR_SEARCH_SILENT:
    case BR_SEARCH_FUTILE:
        if (c->search == BR_KV_SEARCH_ASKING)
            c->search = news == BR_SEARCH_SILENT ? BR_KV_SEARCH_UNANSWERED : BR_KV_SEARCH_OVER;
        break;
    case BR_SEARCH_ANSWERED: c->wants_next = true; break;
    case BR_SEARCH_NO_ADDRESS: br_kv_catchup_on_progress(kv); break; /* the names may be about to get new ones */
    }
}

/* Is this a lone store that serves keys which no other member has? The engine then refuses a cluster in which
 * another member has our name, because losing the vote on the name would end the keys. That does not apply if the
 * program joins right after its start: it may have moved with its disk, and waits for its name like any other
 * member. */
static bool is_alone_with_keys(const void *self, bool has_dialled)
{
    const struct br_kv *kv = self;
    bool is_starting = !kv->catchup->has_waited && br_time_since(kv->owned.awake_since, br_kv_now(kv)) < BR_KV_GIVE_UP;
    return !br_kv_catchup_is_awaited(kv) && !(has_dialled && is_starting) && !br_kv_knows_others(kv) &&
           !br_kv_catchup_is_store_empty(kv) && !br_kv_has_failed_member(kv, 0);
}

int br_kv_catchup_init(struct br_kv *kv)
{
    kv->catchup = bruit_host_resize(kv->host, NULL, 0, sizeof *kv->catchup);
    if (kv->catchup == NULL)
        return BRUIT_ENOMEM;
    *kv->catchup = (struct br_kv_catchup){.phase = BR_KV_PHASE_IDLE};
    br_host_set_is_sole_keeper(kv->host, is_alone_with_keys);
    br_host_follow_search(kv->host, on_search_news);
    return 0;
}

void br_kv_catchup_fini(struct br_kv *kv)
{
    if (kv->catchup == NULL)
        return;
    forget_peers(kv);
    br_alloc_free(kv->alloc, kv->catchup, sizeof *kv->catchup);
}

/* Should the engine ask the members whether they have a store? Gossip does not always tell. So while we have no
 * peer, it goes on asking even after the store has given up. */
bool br_kv_takes_census(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    return br_kv_catchup_is_awaited(kv) ||
           (c->phase == BR_KV_PHASE_GAVE_UP && kv->has_joined && br_kv_next_peer(kv, 0) == 0);
}

bool br_kv_has_source(const struct br_kv *kv)
{
    return kv->catchup->source != 0 && bruit_host_is_peer(kv->host, kv->catchup->source);
}

void br_kv_catchup_on_progress(struct br_kv *kv)
{
    kv->catchup->give_up_at = br_time_add(br_kv_now(kv), BR_KV_GIVE_UP);
}

/* A pause of this process does not count towards BR_KV_GIVE_UP, because no answer could reach us in it. */
void br_kv_catchup_on_stall(struct br_kv *kv, bruit_time gap)
{
    kv->catchup->give_up_at = br_time_add(kv->catchup->give_up_at, gap);
    kv->catchup->withheld_until = 0;
}

/* We do not wait for the key if its value may be too large for our store: the peer would withhold it for ever. */
void br_kv_catchup_on_withheld(struct br_kv *kv, uint64_t hash)
{
    bool may_be_too_large =
        br_kv_holds_large_values(kv, kv->sync.node) && kv->store.limits.value_max == BRUIT_KV_VALUE_MAX;
    if (br_kv_catchup_is_active(kv) && !may_be_too_large && !(kv->sync.peer_flags & BR_KV_UNSYNCED))
        br_kv_withheld_note(&kv->catchup->withheld, &kv->store, hash);
}

void br_kv_catchup_on_compared(struct br_kv *kv, bool is_complete, bool is_walked)
{
    struct br_kv_catchup *c = kv->catchup;
    bool is_source = !(kv->sync.peer_flags & BR_KV_UNSYNCED);
    bool is_current = !(kv->sync.peer_flags & (BR_KV_NEW | BR_KV_STALE));
    if (is_complete && !br_kv_catchup_has_met_current(kv))
        c->new_meetings = is_current ? BR_KV_NEW_MEETINGS_MAX : c->new_meetings + 1;
    if (!br_kv_catchup_is_active(kv)) {
        if (is_complete && is_source)
            br_kv_phase_enter(kv, BR_KV_PHASE_COMPLETE);
        br_kv_unmark_if_complete(kv);
        return;
    }
    /* The first failed comparison with a source counts as progress. A source that falls silent in the middle has
     * used up BR_KV_GIVE_UP, and we would give up before we have tried the other peers. */
    struct br_kv_contact *failed = is_complete ? NULL : br_kv_contact_of(kv, kv->sync.node);
    if (kv->sync.has_brought_keys || (failed != NULL && failed->is_synced && !failed->has_failed))
        br_kv_catchup_on_progress(kv);
    if (failed != NULL)
        failed->has_failed = true;
    /* We are not synced before we have the member list, because the records of unknown members are hidden. The
     * next round compares again. */
    if (br_host_awaits_members(kv->host)) {
        br_host_ask_for_list(kv->host, kv->sync.node); /* our join may wait for a dead host */
        return;
    }
    br_kv_contacts_require_list(kv, is_source);
    if ((br_kv_catchup_is_awaited(kv) || c->has_required_list) && br_host_knows_only_rumours(kv->host)) {
        br_host_ask_for_list(kv->host, kv->sync.node);
        return;
    }
    c->walks += is_walked && !is_complete;
    if (is_walked && is_source && br_kv_withheld_review(&c->withheld)) {
        if (c->withheld_until == 0)
            c->withheld_until = br_time_add(br_kv_now(kv), BR_KV_GIVE_UP);
        c->give_up_at = br_time_min(c->give_up_at, c->withheld_until); /* other keys that arrive are no progress now */
        return;
    }
    if (!is_complete && !(is_walked && c->walks >= WALKS_MAX))
        return;
    if (is_source) {
        end_catchup(kv, BR_KV_PHASE_COMPLETE);
        return;
    }
    br_kv_contacts_note_compared(kv);
    c->wants_next = true;
}

bool br_kv_catchup_has_met_current(const struct br_kv *kv)
{
    return kv->catchup->new_meetings == BR_KV_NEW_MEETINGS_MAX;
}

bool br_kv_catchup_may_learn_more(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    bool has_met_lately = br_time_since(kv->sync.met_at, br_kv_now(kv)) < 2 * GIVEN_UP_ROUND;
    return c->phase == BR_KV_PHASE_GAVE_UP ? c->is_ignorant && (has_met_lately || br_kv_has_source(kv))
                                           : br_kv_catchup_is_awaited(kv);
}

uint8_t br_kv_catchup_flags(const struct br_kv *kv)
{
    if (!br_kv_catchup_is_active(kv) && kv->health.limit != BRUIT_KV_LIMIT_NONE)
        return BR_KV_UNSYNCED; /* a store that has refused keys must not become a newcomer's source */
    if (!br_kv_catchup_is_active(kv))
        return br_kv_sync_fetches_all(kv) ? BR_KV_HAS_SOURCE : 0;
    if (br_kv_has_source(kv))
        return BR_KV_UNSYNCED | BR_KV_HAS_SOURCE;
    return br_kv_obstacle_holds_peers(kv) ? BR_KV_UNSYNCED | BR_KV_HELD_BACK : BR_KV_UNSYNCED;
}

uint8_t br_kv_catchup_pong_flags(const struct br_kv *kv)
{
    return br_kv_catchup_flags(kv) | br_kv_doubt_flags(kv) | br_kv_obstacle_acceptance(kv);
}

/* ------------------------------------------------------------------ the end of the wait */

static bool has_nobody_to_ask(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    bool is_searching = c->search == BR_KV_SEARCH_ASKING || c->search == BR_KV_SEARCH_UNANSWERED;
    return br_kv_catchup_is_awaited(kv) && (!c->is_expected || br_kv_is_last_member(kv)) && !is_searching &&
           !kv->has_joined;
}

/* Even the last member of a cluster waits briefly for its seeds, because those who left may be back with newer
 * keys. If the program expects a join but has named no seed yet, the wait has not begun. */
static bruit_time last_member_synced_at(const struct br_kv *kv)
{
    struct br_seed_tally seeds = br_host_tally_seeds(kv->host, kv->catchup->begun_at);
    return kv->catchup->is_expected && seeds.count == 0 && seeds.settled_at == 0 ? BRUIT_NEVER : seeds.settled_at;
}

/* When a store counts as synced that has nobody to ask, and no peer that knows more. */
static bruit_time alone_synced_at(const struct br_kv *kv)
{
    if (br_kv_doubt_flags(kv) != 0)
        return BRUIT_NEVER;
    return br_time_max(br_kv_obstacle_until(kv), br_kv_is_last_member(kv) ? last_member_synced_at(kv) : 0);
}

/* When the store gives up. BR_KV_GIVE_UP starts anew at the end of an obstacle, because the seeds could not answer
 * before. */
static bruit_time given_up_at(const struct br_kv *kv)
{
    bruit_time until = br_kv_obstacle_until(kv);
    if (kv->catchup->phase == BR_KV_PHASE_GAVE_UP)
        return BRUIT_NEVER;
    bool was_delayed = until > br_time_add(kv->catchup->begun_at, USUAL_LOOKUP);
    return br_time_max(kv->catchup->give_up_at, was_delayed ? br_time_add(until, BR_KV_GIVE_UP) : 0);
}

/* Could a member that seems to lack the module still turn out to have it? */
static bool awaits_census(const struct br_kv *kv)
{
    return br_kv_takes_census(kv) && !br_host_census_is_complete(kv->host);
}

/* The first seed to answer may have no store while a slower one has. So we wait briefly for joins that are under
 * way. */
static bool awaits_first_answers(const struct br_kv *kv)
{
    return br_time_since(kv->catchup->begun_at, br_kv_now(kv)) < FIRST_ANSWERS && br_host_is_asking_anybody(kv->host);
}

/* Do we know that no other member has a store? */
static bool is_only_store(const struct br_kv *kv)
{
    bool awaits_return = kv->catchup->has_lost_store && br_kv_catchup_is_awaited(kv) && br_kv_doubt_flags(kv) != 0;
    if (br_kv_next_peer(kv, 0) != 0 || awaits_census(kv) || awaits_return || kv->catchup->needs_server)
        return false;
    return (kv->has_joined && br_kv_knows_others(kv) && !awaits_first_answers(kv)) ||
           (has_nobody_to_ask(kv) && alone_synced_at(kv) <= br_kv_now(kv));
}

/*
 * May the store give up early? The seeds must have had their time, and we must have the keys of all members in
 * reach. If only a peer misses a seed, we wait until that peer serves, because its seed may be about to answer.
 */
static bool has_asked_enough(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    if (!br_kv_catchup_is_awaited(kv) || br_kv_has_source(kv) || awaits_census(kv) || br_kv_obstacle_stands(kv))
        return false;
    struct br_seed_tally seeds = br_host_tally_seeds(kv->host, c->begun_at);
    if (seeds.settled_at > br_kv_now(kv) || br_kv_obstacle_is_at_seed(kv))
        return false;
    bool has_copied = c->acceptor != 0 && !br_kv_contact_peek(kv, c->acceptor).has_source;
    return has_copied ||
           (br_is_majority(seeds.met, seeds.count) && br_kv_doubt_flags(kv) != 0 && br_kv_contacts_are_compared(kv));
}

/* ------------------------------------------------------------------ rounds */

static bool is_fetching(const struct br_kv *kv)
{
    return kv->sync.state != BR_KV_SYNC_IDLE && kv->sync.state != BR_KV_SYNC_DIGEST &&
           !(kv->sync.peer_flags & BR_KV_UNSYNCED);
}

bruit_time br_kv_catchup_deadline(const struct br_kv *kv)
{
    const struct br_kv_catchup *c = kv->catchup;
    if (br_kv_should_be_marked_last(kv) != kv->disk.is_last)
        return 0;
    if (!br_kv_catchup_is_active(kv) || is_fetching(kv)) /* the comparison has time limits of its own */
        return BRUIT_NEVER;
    bruit_time end = br_time_min(given_up_at(kv), br_kv_obstacle_next_warning(kv));
    if (has_nobody_to_ask(kv) && !br_kv_knows_others(kv))
        end = br_time_min(end, alone_synced_at(kv));
    /* The engine's search can move `end` into the past. We return 0 then, or the engine would conclude that this
     * process was paused. */
    return c->wants_next || end <= br_kv_now(kv) ? 0 : br_time_min(c->round_at, end);
}

static void give_up(struct br_kv *kv, bruit_time waited)
{
    struct br_kv_catchup *c = kv->catchup;
    kv->has_joined = false;
    if (!br_kv_catchup_is_awaited(kv) && !c->is_ignorant) {
        end_catchup(kv, BR_KV_PHASE_IDLE);
        return;
    }
    BR_TRACE(kv->tracer, kv_unsynced, .waited = waited);
    c->source = 0;
    c->round_at = br_time_min(c->round_at, br_time_add(br_kv_now(kv), BR_KV_ROUND));
    end_wait(kv, BR_KV_PHASE_GAVE_UP);
}

/* A store that has given up and is alone becomes complete when no member is listed as failed any more. We poll for
 * that, because no hook reports the force-leave of a member that only the disk knew. */
static void review_alone(struct br_kv *kv)
{
    struct br_kv_catchup *c = kv->catchup;
    bool has_lost_all = c->phase == BR_KV_PHASE_GAVE_UP && (c->search != BR_KV_SEARCH_NONE || c->contacts != NULL);
    c->round_at = has_lost_all ? br_time_add(br_kv_now(kv), BR_KV_HELD_ROUND) : BRUIT_NEVER;
    if (has_lost_all && !br_kv_has_failed_member(kv, 0) && br_kv_doubt_flags(kv) == 0)
        end_catchup(kv, BR_KV_PHASE_IDLE);
}

/* The time until the next round of pings. After a give-up, rounds are quick again when a seed has just appeared:
 * that may make all stores complete, and a backup may be waiting for it. */
static bruit_time time_of_round(const struct br_kv *kv)
{
    bruit_time calm = br_time_since(br_host_seed_met_at(kv->host), br_kv_now(kv));
    if (kv->catchup->phase == BR_KV_PHASE_GAVE_UP)
        return br_time_min(br_time_max(calm / 2, BR_KV_ROUND), GIVEN_UP_ROUND);
    return br_kv_obstacle_told_from(kv) <= br_kv_now(kv) ? BR_KV_HELD_ROUND : BR_KV_ROUND;
}

void br_kv_catchup_tick(struct br_kv *kv)
{
    struct br_kv_catchup *c = kv->catchup;
    bruit_time now = br_kv_now(kv);
    br_kv_review_last_mark(kv);
    if (br_kv_catchup_deadline(kv) > now)
        return;
    c->wants_next = false;
    if (br_host_is_name_held(kv->host)) /* the peers are not silent: their answers go to our former address */
        c->give_up_at = br_time_add(now, BR_KV_GIVE_UP);
    br_kv_obstacle_warn(kv);
    br_kv_catchup_mark_disk(kv);
    if (is_only_store(kv)) {
        end_as_only_store(kv);
    } else if (given_up_at(kv) <= now) {
        give_up(kv, BR_KV_GIVE_UP);
    } else if (!br_kv_knows_others(kv)) {
        review_alone(kv);
    } else if (br_kv_contacts_compare_next(kv) && !awaits_census(kv) && alone_synced_at(kv) <= now) {
        end_catchup(kv, BR_KV_PHASE_COMPLETE);
    } else if (has_asked_enough(kv)) {
        give_up(kv, br_time_since(c->begun_at, now));
    } else if (c->round_at <= now) {
        c->round_at = br_time_add(now, time_of_round(kv));
        if (!c->seeds_go_first && c->source == 0 && awaits_census(kv))
            br_host_census_round(kv->host);
        br_kv_contacts_ping_round(kv);
    }
}

/* ------------------------------------------------------------------ the program */

int bruit_kv_expect_join(struct bruit_engine *engine, bool is_expected, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return BRUIT_ENOENT;
    bruit_host_input(kv->host, now);
    if (is_expected) {
        await_catchup(kv);
        kv->catchup->is_expected = true;
        return 0;
    }
    kv->catchup->is_expected = false;
    if (br_kv_catchup_is_active(kv) && is_only_store(kv))
        end_as_only_store(kv);
    return 0;
}

bool br_kv_await_server(struct bruit_engine *engine, bool has_served, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    bruit_host_input(kv->host, now);
    bool has_had_writes = kv->store.context.actor_count > 0; /* a disk gets its mark only with the first write */
    if (kv->is_loaded && (has_served || (has_had_writes && !kv->catchup->was_incomplete) || kv->disk.marked_limit != 0))
        return false;
    await_catchup(kv);
    return kv->catchup->needs_server = br_kv_catchup_is_awaited(kv);
}

void br_kv_note_server(struct bruit_engine *engine, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    if (!kv->catchup->needs_server)
        return;
    bruit_host_input(kv->host, now);
    kv->catchup->needs_server = false;
    kv->catchup->round_at = now;
    br_kv_catchup_on_progress(kv); /* or the store would give up before it has asked that server */
}

void bruit_kv_join_ended(struct bruit_engine *engine, bruit_time now)
{
    struct br_kv *kv = br_kv_of(engine);
    if (kv == NULL)
        return;
    bruit_host_input(kv->host, now);
    if (kv->catchup->is_expected && !br_kv_catchup_is_awaited(kv) && br_kv_contacts_has_compared_any(kv))
        return; /* a dead seed has delayed the end of this join, and the store has already waited for it */
    br_kv_catchup_begin(kv);
    enum br_kv_phase before = kv->catchup->phase;
    await_catchup(kv);
    if (!br_kv_catchup_is_active(kv) || !is_only_store(kv))
        return;
    br_kv_phase_enter(kv, before); /* if the program never saw the store unsynced, it gets no event */
    end_as_only_store(kv);
}

bool bruit_kv_is_synced(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    return kv == NULL || !br_kv_catchup_is_awaited(kv);
}

bool bruit_kv_is_complete(const struct bruit_engine *engine)
{
    const struct br_kv *kv = br_kv_of(engine);
    if (bruit_gate(engine, BRUIT_READ_KEY, br_bytes(NULL, 0), BRUIT_READ_EMPTY) != 0)
        return false;
    return kv == NULL || (!br_kv_catchup_is_awaited(kv) && !br_kv_catchup_has_given_up(kv));
}

bool bruit_kv_can_answer(const struct bruit_engine *engine, struct bruit_bytes name, bool is_prefix)
{
    const struct br_kv *kv = br_kv_of(engine);
    struct bruit_kv_entry entry;
    if (kv != NULL && br_host_has_lost_name(kv->host))
        return false;
    if (bruit_kv_is_synced(engine))
        return true;
    if (kv->disk.marked_limit != 0) /* the disk does not say which of its values we knew to be outdated */
        return false;
    if (!is_prefix)
        return bruit_kv_get(engine, name, 0, &entry) == 0;
    bool has_only_disk = kv->is_loaded && kv->catchup->search == BR_KV_SEARCH_UNANSWERED && !kv->catchup->is_expected &&
                         !br_kv_knows_others(kv);
    return has_only_disk && bruit_kv_list(engine, name, br_bytes_text(""), &entry);
}
