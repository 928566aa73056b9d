/*
 * The option -snapshot: keeps members and clocks in a file, and rejoins those members after a restart
 * (docs/internals/wire/serf.md section 12.5).
 */
#include "agent/features/list.h"

#include "agent/disk/snapshot.h"

#include <stdlib.h>

/*
 * The member clock also moves without events. Serf saves it every 500 ms; at rest we do so ten times less often. A
 * push/pull restores what a crash loses.
 */
#define IDLE_FLUSH (10 * BR_SNAPSHOT_FLUSH)

struct snapshot {
    struct br_snapshot *file; /* NULL without -snapshot */
    uv_timer_t flush_timer, rejoin_timer;
    bruit_time rejoin_waited;
    struct previous_member {
        char *name, *addr;
    } * previous; /* the other members at the start, in the order in which we try them */
    size_t previous_count, tried_count;
};

/* Copies the other members out of the file, in random order, so that a restarted cluster spreads its joins. */
static int copy_previous_members(struct snapshot *snapshot, struct bruit_bytes self)
{
    size_t count = br_snapshot_count(snapshot->file), random = 0;
    struct previous_member *list = snapshot->previous = calloc(count + 1, sizeof *list);
    for (size_t i = 0; i < count && list != NULL; i++) {
        struct bruit_bytes name = br_snapshot_name(snapshot->file, i);
        if (br_bytes_equal(name, self))
            continue;
        (void)bruit_entropy_os(NULL, (uint8_t *)&random, sizeof random); /* any order works */
        size_t place = random % (snapshot->previous_count + 1);
        list[snapshot->previous_count++] = list[place];
        list[place].name = strndup((const char *)name.data, name.size);
        list[place].addr = strdup(br_snapshot_addr(snapshot->file, i));
        if (list[place].name == NULL || list[place].addr == NULL)
            return BRUIT_ENOMEM;
    }
    return list == NULL ? BRUIT_ENOMEM : 0;
}

/* Reads the file, and restores the clocks so that old events and queries are not delivered again. */
static int open_snapshot(struct br_agent *agent)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    const struct br_options *options = &agent->options;
    if (options->snapshot == NULL)
        return 0;
    int error =
        br_snapshot_open(&snapshot->file, options->snapshot, options->rejoin, &agent->log, agent->why);
    if (error != 0)
        return error;
    br_snapshot_use_disk(snapshot->file, &agent->disk);
    struct br_snapshot_clocks clocks = br_snapshot_clocks(snapshot->file);
    bruit_status_witness(agent->engine, clocks.member);
    bruit_event_witness(agent->engine, clocks.event);
    bruit_query_witness(agent->engine, clocks.query);
    bruit_event_ignore_before(agent->engine, clocks.event + 1); /* an overflow to 0 has no effect */
    bruit_query_ignore_before(agent->engine, clocks.query + 1);
    return copy_previous_members(snapshot, br_bytes_string(options->name));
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

/* Writes the buffered lines. The timer slows down when there are none. */
static void on_snapshot_timer(uv_timer_t *timer)
{
    struct snapshot *snapshot = br_feature_state(timer->data, &br_feature_snapshot);
    BR_ASSERT(snapshot->file != NULL);
    save_member_clock(timer->data);
    bruit_time compaction = br_snapshot_take_compaction_time(snapshot->file);
    if (compaction > 0)
        br_measure_duration(timer->data, "serf.snapshot.compact", br_bytes_text(""), compaction);
    bool has_written = br_snapshot_flush(snapshot->file, br_agent_now(timer->data));
    br_agent_start_timer(timer->data, timer, on_snapshot_timer, has_written ? BR_SNAPSHOT_FLUSH : IDLE_FLUSH);
}

/* Appends a change of a member, or the clock of a user event or query, to the snapshot. */
static void save_event(struct br_agent *agent, const struct bruit_event *event)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    struct bruit_status_member member;
    struct bruit_user_event user;
    struct bruit_query query;
    if (snapshot->file == NULL)
        return;
    bruit_time now = br_agent_now(agent);
    if (bruit_status_event(event, &member) == 0) {
        if (event->changes == BRUIT_MEMBER_JOIN)
            br_snapshot_alive(snapshot->file, member.name, &member.addr, now);
        else if (event->changes == BRUIT_MEMBER_LEAVE || event->changes == BRUIT_MEMBER_FAILED)
            br_snapshot_not_alive(snapshot->file, member.name, now);
        save_member_clock(agent);
    } else if (bruit_event_read(event, &user) == 0) {
        br_snapshot_event_clock(snapshot->file, user.ltime, now);
    } else if (bruit_query_read(event, &query) == 0) {
        br_snapshot_query_clock(snapshot->file, query.ltime, now);
    } else {
        return;
    }
    br_measure_duration(agent, "serf.snapshot.appendLine", br_bytes_text(""), br_agent_now(agent) - now);
    if (uv_timer_get_due_in(&snapshot->flush_timer) * BRUIT_MILLISECOND > BR_SNAPSHOT_FLUSH)
        br_agent_start_timer(agent, &snapshot->flush_timer, on_snapshot_timer, BR_SNAPSHOT_FLUSH);
}

/* Records our graceful leave, so that the next start does not rejoin. */
static void save_leave(struct br_agent *agent)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    if (snapshot->file != NULL)
        br_snapshot_leave(snapshot->file, br_agent_now(agent));
}

static void log_rejoin(struct br_agent *agent, const char *action, const struct previous_member *member)
{
    br_log(&agent->log, BRUIT_TRACE_INFO, "serf", "%s previously known node: %s: %s", action,
           BR_ESCAPED(br_bytes_string(member->name)), BR_ESCAPED(br_bytes_string(member->addr)));
}

static void on_rejoin_timer(uv_timer_t *timer);

/* Whether another round over the previous members is useful. They are given up as late as failed members are. */
static bool should_repeat_rejoin(const struct br_agent *agent, const struct snapshot *snapshot)
{
    return bruit_member_alive_count(agent->engine) <= 1 &&
           snapshot->rejoin_waited < agent->options.reconnect_timeout;
}

/* Ends the rejoin, or goes on with the next member. After the last one it pauses: the network may come up later. */
static void on_rejoin_done(struct br_agent *agent, const struct br_join_result *result)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    bruit_time delay = 0;
    BR_ASSERT(snapshot->tried_count < snapshot->previous_count);
    if (result->has_joined) {
        log_rejoin(agent, "Re-joined to", &snapshot->previous[snapshot->tried_count]);
        return;
    }
    if (++snapshot->tried_count == snapshot->previous_count) {
        br_log(&agent->log, BRUIT_TRACE_WARN, "serf", "Failed to re-join any previously known node");
        if (!should_repeat_rejoin(agent, snapshot))
            return;
        snapshot->tried_count = 0;
        delay = br_join_retry_delay(agent, &snapshot->rejoin_waited);
    }
    br_agent_start_timer(agent, &snapshot->rejoin_timer, on_rejoin_timer, delay);
}

/* Tries to join the next of the previous members. The events that we missed are replayed. */
static void rejoin_next_member(struct br_agent *agent)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    const struct previous_member *member = &snapshot->previous[snapshot->tried_count];
    const char *addr = member->addr;
    if (agent->state >= BR_AGENT_LEAVING)
        return;
    log_rejoin(agent, "Attempting re-join to", member);
    br_join_start(agent,
                  &(struct br_join){&addr, 1, .replay = true, .done = on_rejoin_done, .is_retried = true});
}

static void on_rejoin_timer(uv_timer_t *timer)
{
    rejoin_next_member(timer->data);
}

/* Starts the periodic flush, and the rejoin in the background. */
static void start_snapshot(struct br_agent *agent)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    if (snapshot->file != NULL)
        br_agent_start_timer(agent, &snapshot->flush_timer, on_snapshot_timer, BR_SNAPSHOT_FLUSH);
    if (snapshot->previous_count > 0)
        rejoin_next_member(agent);
}

/* Writes the last clock and the buffered lines to the disk, and closes the file. */
static void stop_snapshot(struct br_agent *agent)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    save_member_clock(agent);
    if (snapshot->file != NULL)
        br_snapshot_finish(snapshot->file);
}

static void fini_snapshot(struct br_agent *agent)
{
    struct snapshot *snapshot = br_feature_state(agent, &br_feature_snapshot);
    br_snapshot_close(snapshot->file);
    for (size_t i = 0; i < snapshot->previous_count; i++) {
        free(snapshot->previous[i].name);
        free(snapshot->previous[i].addr);
    }
    free(snapshot->previous);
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
