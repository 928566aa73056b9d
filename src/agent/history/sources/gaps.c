/*
 * The times in which this agent may have missed something: while it was down, stalled or in a minority. The entry of a
 * gap is written at its end, and has its start as `earliest_ms`.
 *
 * A gap stays *open* until the store has had a complete comparison that began after it. A change that comes meanwhile
 * may have happened at any time in the gap.
 */
#include "agent/history/sources/state.h"

#include "agent/history/journal.h"
#include "base/time.h"
#include "module/host.h"
#include "module/kv/reserved.h"
#include "module/kv_hidden.h"

#include <inttypes.h>

/* A shorter stall or delay is within the usual difference of two clocks. `bruit why` tells of each stall. */
#define GAP_MIN_MS 1000

/* How soon after the end of a sync its line is written. */
#define SYNC_POLL (100 * BRUIT_MILLISECOND)

/* September 2001. The stamps of a library member that was never told the time count from 0. */
#define STAMP_MIN_MS UINT64_C(1000000000000)

static void add_agent_entry(struct br_agent *agent, const char *action, uint64_t earliest_ms, const char *detail)
{
    br_history_add(agent, &(struct br_history_entry){.kind = BR_HISTORY_AGENT,
                                                     .action = br_bytes_string(action),
                                                     .member = br_bytes_string(agent->options.name),
                                                     .earliest_ms = earliest_ms,
                                                     .detail = br_bytes_string(detail)});
}

static bool is_gap_open(const struct br_sources *sources)
{
    return sources->gaps.minority_since_ms != 0 ||
           br_kv_reserved_fresh_since(br_kv_of(sources->agent->engine)) < sources->gaps.ended_at;
}

/* A partition is noticed only after a while, so the last complete comparison is the last time that is certain. */
static void extend_gap(struct br_sources *sources)
{
    bruit_time now = br_agent_now(sources->agent);
    bruit_time age = br_time_since(br_kv_reserved_fresh_since(br_kv_of(sources->agent->engine)), now);
    if (!is_gap_open(sources))
        sources->gaps.since_ms = br_wall_ms() - age / BRUIT_MILLISECOND;
    sources->gaps.ended_at = now;
}

uint64_t br_gaps_open_since_ms(const struct br_sources *sources)
{
    bool is_founder = sources->gaps.was_alone && sources->gaps.met_ms == 0;
    return is_gap_open(sources) && !is_founder ? sources->gaps.since_ms : 0;
}

/*
 * Gossip comes late too, and without a gap of ours: a partition may heal before anybody notices it.
 * A writer whose clock is behind looks the same, but the range then still contains the true time.
 */
uint64_t br_gaps_earliest_ms(const struct br_sources *sources, const struct br_kv_observed *change, uint64_t now_ms)
{
    if (change->cause == BR_KV_BY_OWN_WRITE || change->cause == BR_KV_BY_EXPIRY)
        return 0;
    uint64_t earliest_ms = change->stamp / BRUIT_MILLISECOND;
    if (change->stamp == 0) { /* the value is gone, and its delete is forgotten */
        earliest_ms = change->before.stamp / BRUIT_MILLISECOND;
        if (is_gap_open(sources) && sources->gaps.since_ms > earliest_ms)
            earliest_ms = sources->gaps.since_ms;
    } else if (earliest_ms + GAP_MIN_MS > now_ms) {
        return 0;
    }
    return earliest_ms >= STAMP_MIN_MS && earliest_ms < now_ms ? earliest_ms : 0;
}

/* ------------------------------------------------------------------ the sync after the start */

/* A store that is alone is synced too, and may meet its cluster much later. */
static bool has_compared(struct br_gaps *gaps, const struct bruit_engine *engine)
{
    if (!bruit_kv_is_synced(engine))
        return false;
    bool has_peer = br_kv_has_peer(br_kv_of(engine));
    gaps->was_alone |= !has_peer;
    if (has_peer && gaps->met_ms == 0)
        gaps->met_ms = br_wall_ms();
    return !gaps->was_alone || br_kv_reserved_fresh_since(br_kv_of(engine)) != 0 ||
           (has_peer && !br_kv_is_catching_up(engine));
}

static void on_sync_timer(uv_timer_t *timer);

/* The first member of a cluster has waited for nothing, so it gets the line only if the others had something. */
static void review_sync(struct br_sources *sources)
{
    struct br_gaps *gaps = &sources->gaps;
    char detail[80];
    if (!gaps->is_syncing)
        return;
    if (!has_compared(gaps, sources->agent->engine)) {
        if (br_kv_has_peer(br_kv_of(sources->agent->engine))) /* the end of a comparison has no event */
            br_agent_ensure_timer(sources->agent, &gaps->timer, on_sync_timer, SYNC_POLL);
        return;
    }
    gaps->is_syncing = false;
    br_history_note_absent_members(sources->agent);
    /* The count is not all that the journal has missed: an older release may have run on this disk meanwhile. */
    bool is_founder = gaps->was_empty && gaps->was_alone;
    (void)snprintf(detail, sizeof detail, "%s %" PRIu64 " %s%s%s",
                   gaps->was_empty ? "its first sync brought" : "it brought", gaps->synced_count,
                   gaps->was_empty ? "record" : "change", gaps->synced_count == 1 ? "" : "s",
                   gaps->was_empty ? "" : " that the disk lacked");
    if (!is_founder || gaps->synced_count > 0)
        add_agent_entry(sources->agent, "synced", is_founder ? 0 : gaps->started_ms, detail);
}

static void on_sync_timer(uv_timer_t *timer)
{
    review_sync(br_sources_of(timer->data));
}

bool br_gaps_is_first_sync(const struct br_sources *sources)
{
    return sources->gaps.is_syncing && sources->gaps.was_empty && !bruit_kv_is_synced(sources->agent->engine);
}

/* For a store that was alone, the sync is only what the others had written before they met. */
bool br_gaps_absorb(struct br_sources *sources, const struct br_kv_observed *change)
{
    struct br_gaps *gaps = &sources->gaps;
    review_sync(sources);
    if (!gaps->is_syncing || change->cause == BR_KV_BY_OWN_WRITE || change->cause == BR_KV_BY_EXPIRY ||
        (gaps->was_alone && (change->cause == BR_KV_BY_WRITE || change->stamp / BRUIT_MILLISECOND > gaps->met_ms)))
        return false;
    gaps->synced_count++;
    return gaps->was_empty;
}

/* ------------------------------------------------------------------ minorities and stalls */

static void note_minority(struct br_sources *sources, bool is_minority)
{
    struct br_gaps *gaps = &sources->gaps;
    struct bruit_reach reach;
    char detail[64];
    if (is_minority == (gaps->minority_since_ms != 0))
        return;
    bruit_reach_get(sources->agent->engine, &reach);
    (void)snprintf(detail, sizeof detail, "it reaches %u of %u members", reach.reached, reach.total);
    extend_gap(sources);
    /* The last comparison may have been with a member on our side of the partition. */
    if (is_minority && gaps->since_ms > br_wall_ms() - BR_NOTICE_MS)
        gaps->since_ms = br_wall_ms() - BR_NOTICE_MS;
    add_agent_entry(sources->agent, is_minority ? "minority" : "majority", gaps->minority_since_ms, detail);
    gaps->minority_since_ms = is_minority ? br_wall_ms() : 0;
}

void br_gaps_on_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct br_sources *sources = br_sources_of(agent);
    if (sources->agent == NULL)
        return;
    review_sync(sources);
    br_returns_on_event(sources, event);
    if (event->type == BRUIT_EVENT_CUT_OFF)
        note_minority(sources, event->changes != 0);
}

/* The engine tells only its modules of a stall. This one has nothing else to do, and its state is a pointer. */
static void on_stall(void *self, bruit_time gap)
{
    struct br_sources *sources = *(struct br_sources **)self;
    uint64_t gap_ms = gap / BRUIT_MILLISECOND, since_ms = br_wall_ms() - gap_ms;
    if (sources == NULL || gap_ms < GAP_MIN_MS)
        return;
    extend_gap(sources);
    add_agent_entry(sources->agent, "stalled", since_ms, "");
}

static int init_gaps_module(void *self, struct bruit_host *host)
{
    (void)self;
    return bruit_host_hooks(host,
                            &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks), .on_stall = on_stall});
}

const struct bruit_module br_gaps_module = {.struct_size = sizeof br_gaps_module,
                                            .name = "history",
                                            .state_size = sizeof(struct br_sources *),
                                            .init = init_gaps_module};

/* ------------------------------------------------------------------ start and stop */

void br_gaps_open(struct br_sources *sources)
{
    struct br_agent *agent = sources->agent;
    struct bruit_kv_stat stat;
    *(struct br_sources **)bruit_engine_module(agent->engine, &br_gaps_module) = sources;
    sources->gaps = (struct br_gaps){.is_syncing = true,
                                     .was_empty = bruit_kv_stat(agent->engine, &stat) == 0 &&
                                                  stat.keys + br_kv_count_reserved(agent->engine) == 0,
                                     .why_stopped = "",
                                     .started_ms = br_wall_ms(),
                                     .since_ms = br_history_last_ms(agent),
                                     .ended_at = br_agent_now(agent)};
    add_agent_entry(agent, "started", sources->gaps.since_ms, "release " BRUIT_VERSION);
}

void br_gaps_stop(struct br_sources *sources)
{
    const struct br_agent *agent = sources->agent;
    const char *detail = agent->rpc == NULL                   ? "its start has failed"
                         : agent->exit_code == BR_EXIT_UNSENT ? "it could not hand over all that only it had"
                                                              : sources->gaps.why_stopped;
    add_agent_entry(sources->agent, "stopped", 0, detail);
    *(struct br_sources **)bruit_engine_module(sources->agent->engine, &br_gaps_module) = NULL;
}
