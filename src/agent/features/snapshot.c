/*
 * Keeps members and clocks in the file of -snapshot, or else in DATA-DIR/members.state (docs/spec/wire/serf.md
 * section 12.5). rejoin.c hands those members to the engine after a restart.
 */
#include "agent/features/list.h"

#include "agent/disk/snapshot.h"
#include "agent/history/journal.h"
#include "agent/dropin/takeover.h"
#include "agent/metrics/feature.h"
#include "module/partition/remembered.h"
#include "text/why.h"

#include <errno.h>
#include <unistd.h>

/*
 * The member clock also moves without events. Serf saves it every 500 ms; at rest we do so ten times less often. A
 * push/pull restores what a crash loses.
 */
#define IDLE_FLUSH (10 * BR_SNAPSHOT_FLUSH)

#define FILE_NAME "members.state"

struct snapshot {
    struct br_snapshot *file; /* NULL without -snapshot and -data-dir */
    struct br_blob path;      /* in -data-dir */
    bool may_await_return;    /* awaits_return() is worth its walk over all members */
    uv_timer_t flush_timer;
};

struct br_snapshot *br_agent_snapshot(const struct br_agent *agent)
{
    return ((struct snapshot *)br_feature_state(agent, &br_feature_snapshot))->file;
}

/* Reads the file. With -snapshot it restores the clocks, so that old events and queries are not delivered again. */
static int open_snapshot(struct br_agent *agent)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    const struct br_options *options = &agent->options;
    const char *path = options->snapshot;
    if (path == NULL && !br_options_has_data(options))
        return 0;
    if (path == NULL) {
        br_blob_printf(&snapshot->path, "%s/" FILE_NAME, options->data_dir);
        path = br_blob_string(&snapshot->path);
        /* A failed first start in Consul's data_dir does not count, and the members that it met may be Consul's. */
        if (options->consul != NULL && br_takeover_is_first(agent) && unlink(path) != 0 && errno != ENOENT)
            return br_why_errno(agent->why, "remove", path);
    }
    int error = br_snapshot_open(&snapshot->file, path, options->rejoin, &agent->log, agent->why);
    if (error != 0)
        return error;
    br_snapshot_use_disk(snapshot->file, &agent->disk);
    br_snapshot_reap(snapshot->file, options->reconnect_timeout);
    br_history_recall_snapshot(agent, snapshot->file);
    struct br_snapshot_clocks clocks = br_snapshot_clocks(snapshot->file);
    bruit_status_witness(agent->engine, clocks.member);
    if (options->snapshot == NULL)
        return 0;
    bruit_event_witness(agent->engine, clocks.event);
    bruit_query_witness(agent->engine, clocks.query);
    bruit_event_ignore_before(agent->engine, clocks.event + 1); /* an overflow to 0 has no effect */
    bruit_query_ignore_before(agent->engine, clocks.query + 1);
    return 0;
}

/* Appends the member clock to the snapshot, if there is a snapshot and the clock has moved. */
static void save_member_clock(struct br_agent *agent)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    struct bruit_status_counts counts;
    if (snapshot->file == NULL)
        return;
    bruit_status_counts(agent->engine, &counts);
    if (counts.member_time > 0)
        br_snapshot_member_clock(snapshot->file, counts.member_time - 1, br_agent_now(agent));
}

static void save_fate(struct br_agent *agent, const struct br_remembered *member)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    bruit_time now = br_agent_now(agent);
    snapshot->may_await_return |= member->fate.is_discounted && !member->has_failed;
    br_snapshot_set_fate(snapshot->file, member->name, member->fate, now);
    br_snapshot_set_loss(snapshot->file, member->name, member->loss_age, now);
    br_snapshot_set_timeout(snapshot->file, member->name, member->timeout_s, now);
    br_snapshot_set_status_time(snapshot->file, member->name, member->status_time, now);
    br_snapshot_set_server(snapshot->file, member->name, member->is_server, now);
    br_snapshot_set_zone(snapshot->file, member->name, member->zone, now);
}

/* The cause of a failure may come later than the failure, and a member stops counting without an event. */
static void save_fates(struct br_agent *agent)
{
    struct br_remembered member;
    while (br_agent_snapshot(agent) != NULL && br_remembered_next_changed(agent->engine, &member))
        save_fate(agent, &member);
}

/*
 * The engine has found out which of the remembered members have failed or left while we were down, or a
 * peer has named failed members that we have never met.
 */
static void save_listing(struct br_agent *agent, struct br_snapshot *file)
{
    uint8_t copy[BRUIT_NAME_MAX];
    struct br_remembered member;
    for (size_t i = br_snapshot_count(file); i-- > 0;) { /* backwards, because the last one fills a gap */
        struct bruit_bytes name = br_snapshot_name(file, i);
        memcpy(copy, name.data, name.size);
        name.data = copy;
        if (br_bytes_equal(name, br_agent_self(agent).name) || br_snapshot_member(file, i)->fate.is_own)
            continue;
        if (!br_remembered_find(agent->engine, name, &member))
            br_snapshot_forget(file, name, br_agent_now(agent));
        else if (member.has_failed && br_snapshot_member(file, i)->failed_at_s == 0)
            br_snapshot_failed(file, name, &member.addr, br_agent_now(agent));
    }
    for (size_t position = 0; br_remembered_next(agent->engine, &position, &member);) {
        if (member.has_failed)
            br_snapshot_add_failed(file, member.name, &member.addr, member.age, br_agent_now(agent));
        save_fate(agent, &member);
    }
    (void)br_snapshot_flush(file, br_agent_now(agent)); /* the fates decide who counts after a crash */
}

/* The return of a member from an announced restart is no event, unless it has failed meanwhile. */
static bool awaits_return(const struct br_snapshot *file)
{
    for (size_t i = 0; i < br_snapshot_count(file); i++)
        if (br_snapshot_member(file, i)->failed_at_s == 0 && br_snapshot_member(file, i)->fate.is_discounted)
            return true;
    return false;
}

/* Writes the buffered lines. The timer slows down when there are none, and no return is to be expected. */
static void on_snapshot_timer(uv_timer_t *timer)
{
    struct snapshot *snapshot = br_feature_state(timer->data, &br_feature_snapshot);
    BR_ASSERT(snapshot->file != NULL);
    save_member_clock(timer->data);
    save_fates(timer->data);
    bruit_time compaction = br_snapshot_take_compaction_time(snapshot->file);
    if (compaction > 0)
        br_measure(timer->data, BR_COUNTED_SNAPSHOT_COMPACT, br_bytes_text(""), compaction);
    snapshot->may_await_return = snapshot->may_await_return && awaits_return(snapshot->file);
    bool is_busy = br_snapshot_flush(snapshot->file, br_agent_now(timer->data)) || snapshot->may_await_return;
    br_agent_start_timer(timer->data, timer, on_snapshot_timer, is_busy ? BR_SNAPSHOT_FLUSH : IDLE_FLUSH);
}

/* Appends a change of a member, or the clock of a user event or query, to the snapshot. */
static void save_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    struct bruit_status_member member;
    struct br_remembered remembered;
    struct bruit_user_event user;
    struct bruit_query query;
    if (snapshot->file == NULL)
        return;
    bruit_time now = br_agent_now(agent);
    if (bruit_status_event(event, &member) == 0) {
        if (event->changes == BRUIT_MEMBER_JOIN)
            br_snapshot_alive(snapshot->file, member.name, &member.addr, now);
        else if (event->changes == BRUIT_MEMBER_FAILED)
            br_snapshot_failed(snapshot->file, member.name, &member.addr, now);
        else if (event->changes == BRUIT_MEMBER_LEAVE)
            br_snapshot_not_alive(snapshot->file, member.name, now);
        else if (event->changes == BRUIT_MEMBER_REAP)
            br_snapshot_forget(snapshot->file, member.name, now);
        if (member.is_self)
            br_snapshot_set_fate(snapshot->file, member.name, (struct br_fate){.is_own = true}, now);
        if (br_remembered_find(agent->engine, member.name, &remembered))
            save_fate(agent, &remembered);
        save_member_clock(agent);
    } else if (event->type == BRUIT_EVENT_STATUS_LISTED) {
        save_listing(agent, snapshot->file);
    } else if (event->type == BRUIT_EVENT_CUT_OFF) {
        save_fates(agent);
    } else if (agent->options.snapshot == NULL) {
        return;
    } else if (bruit_event_read(event, &user) == 0) {
        br_snapshot_event_clock(snapshot->file, user.ltime, now);
    } else if (bruit_query_read(event, &query) == 0) {
        br_snapshot_query_clock(snapshot->file, query.ltime, now);
    } else {
        return;
    }
    br_measure(agent, BR_COUNTED_SNAPSHOT_APPEND, br_bytes_text(""), br_agent_now(agent) - now);
    if (uv_timer_get_due_in(&snapshot->flush_timer) * BRUIT_MILLISECOND > BR_SNAPSHOT_FLUSH)
        br_agent_start_timer(agent, &snapshot->flush_timer, on_snapshot_timer, BR_SNAPSHOT_FLUSH);
}

/* Records our graceful leave, so that the next start does not rejoin. */
static void save_leave(struct br_agent *agent)
{
    if (br_agent_snapshot(agent) != NULL)
        br_snapshot_leave(br_agent_snapshot(agent), br_agent_now(agent));
}

static void start_snapshot(struct br_agent *agent)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    if (snapshot->file != NULL)
        br_agent_start_timer(agent, &snapshot->flush_timer, on_snapshot_timer, BR_SNAPSHOT_FLUSH);
}

/* Writes the last clock and the buffered lines to the disk, and closes the file. */
static void stop_snapshot(struct br_agent *agent)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    save_member_clock(agent);
    save_fates(agent);
    if (snapshot->file != NULL)
        br_snapshot_finish(snapshot->file);
}

static void fini_snapshot(struct br_agent *agent)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    br_snapshot_close(snapshot->file);
    br_blob_release(&snapshot->path);
}

const struct br_feature br_feature_snapshot = {
    .state_size = sizeof(struct snapshot),
    .open = open_snapshot,
    .start = start_snapshot,
    .engine_event = save_event,
    .leave = save_leave,
    .stop = stop_snapshot,
    .fini = fini_snapshot,
};
