/*
 * Hands the members of the snapshot to the engine, which joins them again (module/partition/remembered.h). snapshot.c
 * keeps the file up to date.
 */
#include "agent/features/list.h"

#include "agent/catalog/feature.h"
#include "agent/disk/snapshot.h"
#include "codec/addr.h"
#include "module/partition/remembered.h"

#include <stdio.h>

/* Only -snapshot restores the clock of the events, and so can replay just those that we have missed. */
static bool replays_events(const struct br_agent *agent)
{
    return agent->options.snapshot != NULL || agent->options.replay;
}

static void on_host_join_done(struct br_agent *agent, const struct br_join_result *result)
{
    (void)agent, (void)result; /* br_join_start() has logged it */
}

/* Agents write only IP addresses to the snapshot, but Serf also reads a host name there. */
static void join_host(struct br_agent *agent, struct bruit_bytes name, const char *host)
{
    char text[BR_JOIN_NAME_SIZE_MAX + 1];
    const char *target = text;
    (void)snprintf(text, sizeof text, "%.*s/%s", (int)name.size, (const char *)name.data, host); /* may be cut */
    br_join_start(agent, &(struct br_join){.names = &target,
                                           .count = 1,
                                           .replay = replays_events(agent),
                                           .done = on_host_join_done,
                                           .expects_names = true});
}

static int add_previous_member(struct br_agent *agent, const struct br_snapshot *file, size_t index)
{
    const struct br_known_member *known = br_snapshot_member(file, index);
    struct br_remembered member = {.name = br_snapshot_name(file, index),
                                   .zone = br_known_zone(known),
                                   .has_failed = known->failed_at_s != 0,
                                   .age = known->failed_at_s == 0 ? 0 : br_snapshot_age(known->failed_at_s),
                                   .loss_age = known->lost_at_s == 0 ? 0 : br_snapshot_age(known->lost_at_s),
                                   .fate = known->fate,
                                   .is_server = known->is_server,
                                   .timeout_s = known->timeout_s,
                                   .status_time = known->status_time};
    if (member.name.size == 0)
        return 0;
    if (br_addr_parse(&member.addr, known->addr, bruit_uv_bound(agent->uv).port) == 0)
        return br_remembered_add(agent->engine, &member);
    join_host(agent, member.name, known->addr);
    return 0;
}

/*
 * The index of the member that has written the file last, or the count. In a file without that mark it is
 * the only live member without the time of a join. A file of -snapshot may be Serf's, which has no such times.
 */
static size_t find_last_writer(const struct br_agent *agent, const struct br_snapshot *file)
{
    size_t guess = 0, guess_count = 0;
    for (size_t i = 0; i < br_snapshot_count(file); i++) {
        const struct br_known_member *known = br_snapshot_member(file, i);
        if (known->failed_at_s == 0 && known->fate.is_own)
            return i;
        if (known->failed_at_s == 0 && known->status_time == 0) {
            guess = i;
            guess_count++;
        }
    }
    return guess_count == 1 && agent->options.snapshot == NULL ? guess : br_snapshot_count(file);
}

/* With the time of a failure, the file forgets our former name after reconnect_timeout. */
static void retire_former_self(struct br_agent *agent, struct br_snapshot *file)
{
    struct bruit_addr addr;
    size_t index = find_last_writer(agent, file);
    if (index == br_snapshot_count(file) || br_bytes_equal(br_snapshot_name(file, index), br_agent_self(agent).name) ||
        br_addr_parse(&addr, br_snapshot_member(file, index)->addr, bruit_uv_bound(agent->uv).port) != 0)
        return;
    br_snapshot_failed(file, br_snapshot_name(file, index), &addr, br_agent_now(agent));
    br_snapshot_set_fate(file, br_snapshot_name(file, index), (struct br_fate){.is_own = true}, br_agent_now(agent));
}

static void start_rejoin(struct br_agent *agent)
{
    struct br_snapshot *file = br_agent_snapshot(agent);
    if (file == NULL)
        return;
    retire_former_self(agent, file);
    int error =
        br_remembered_begin(agent->engine, replays_events(agent) ? 0 : BRUIT_JOIN_IGNORE_OLD, br_agent_now(agent));
    for (size_t i = 0; i < br_snapshot_count(file) && error != BRUIT_ENOMEM; i++)
        error = add_previous_member(agent, file, i);
    if (error == BRUIT_ENOMEM)
        BR_LOG(agent, ERROR, "Not all previously known nodes are joined: %s", br_agent_strerror(error));
}

static void on_rejoin_event(struct br_agent *agent, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_STATUS_LISTED)
        br_agent_refresh_catalog(agent);
}

const struct br_feature br_feature_rejoin = {.start = start_rejoin, .engine_event = on_rejoin_event};
