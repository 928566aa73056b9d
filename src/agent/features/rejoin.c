/*
 * Finds the cluster again after a restart, through the members of the snapshot (docs/internals/wire/serf.md section
 * 12.5).
 *
 * A *round* tries each member that we do not know as alive or left. It goes on after a success, because members that
 * restart together would otherwise form islands. Rounds are repeated while we are alone. Members that stay unknown are
 * listed as failed, so the status module goes on reconnecting to them.
 */
#include "agent/features/list.h"

#include "agent/catalog/feature.h"
#include "agent/disk/snapshot.h"
#include "codec/addr.h"

#include <stdio.h>
#include <stdlib.h>

/* The next attempt starts after this time, even if the previous one has not ended: a dead host answers nothing. */
#define ATTEMPT_PAUSE (100 * BRUIT_MILLISECOND)
#define ATTEMPTS_MAX 32

/* The unknown members are listed as failed after this time at the latest. */
#define LISTING_DELAY (10 * BRUIT_SECOND)

struct previous_member {
    char *name, *addr;
    uint64_t failed_at_s; /* 0: it was alive */
};

struct rejoin {
    uv_timer_t attempt_timer, listing_timer;
    struct previous_member *members; /* in the order in which we try them */
    size_t count, tried_count, attempt_count;
    bruit_time waited;
    bool has_joined, has_listed;
};

/* Another name at our address is our own former one. */
static bool is_ourselves(const struct br_agent *agent, struct bruit_bytes name, const char *addr)
{
    struct bruit_member self = br_agent_self(agent);
    struct bruit_addr own = br_addr_unmapped(&self.addr);
    char text[BRUIT_ADDR_TEXT_MAX];
    br_addr_format(&own, text);
    return br_bytes_equal(name, self.name) || strcmp(addr, text) == 0;
}

/* Inserts the snapshot's members that were alive, or those that had failed, at random places after the others. */
static int copy_previous_members(struct br_agent *agent, struct rejoin *rejoin, bool have_failed)
{
    const struct br_snapshot *file = br_agent_snapshot(agent);
    size_t first = rejoin->count, random = 0;
    for (size_t i = 0; i < br_snapshot_count(file); i++) {
        struct bruit_bytes name = br_snapshot_name(file, i);
        uint64_t failed_at_s = br_snapshot_failed_at(file, i);
        if ((failed_at_s != 0) != have_failed || is_ourselves(agent, name, br_snapshot_addr(file, i)))
            continue;
        /* A restarted cluster so spreads its joins. Any order works. */
        (void)bruit_entropy_os(NULL, (uint8_t *)&random, sizeof random);
        struct previous_member *place = &rejoin->members[first + random % (rejoin->count - first + 1)];
        rejoin->members[rejoin->count++] = *place;
        *place = (struct previous_member){strndup((const char *)name.data, name.size),
                                          strdup(br_snapshot_addr(file, i)), failed_at_s};
        if (place->name == NULL || place->addr == NULL)
            return BRUIT_ENOMEM;
    }
    return 0;
}

static int open_rejoin(struct br_agent *agent)
{
    struct rejoin *rejoin = br_feature_state(agent, &br_feature_rejoin);
    if (br_agent_snapshot(agent) == NULL)
        return 0;
    rejoin->members = calloc(br_snapshot_count(br_agent_snapshot(agent)) + 1, sizeof *rejoin->members);
    int error = rejoin->members == NULL ? BRUIT_ENOMEM : copy_previous_members(agent, rejoin, false);
    return error != 0 ? error : copy_previous_members(agent, rejoin, true);
}

bool br_rejoin_has_members(const struct br_agent *agent)
{
    return ((const struct rejoin *)br_feature_state(agent, &br_feature_rejoin))->count > 0;
}

static enum bruit_status status_of_previous(const struct br_agent *agent,
                                            const struct previous_member *member)
{
    struct bruit_status_member known;
    return bruit_status_find(agent->engine, br_bytes_string(member->name), &known) == 0 ? known.status
                                                                                        : BRUIT_STATUS_NONE;
}

static void list_as_failed(struct br_agent *agent, const struct previous_member *member)
{
    struct bruit_bytes name = br_bytes_string(member->name);
    struct bruit_addr addr;
    bruit_time now = br_agent_now(agent);
    bruit_time age = member->failed_at_s == 0 ? 0 : br_snapshot_age(member->failed_at_s);
    if (status_of_previous(agent, member) != BRUIT_STATUS_NONE || br_addr_parse(&addr, member->addr, 0) != 0)
        return;
    int error = bruit_status_remember(agent->engine, name, &addr, age, now);
    if (error == BRUIT_ECHANGED) /* it has left meanwhile */
        br_snapshot_forget(br_agent_snapshot(agent), name, now);
    else if (error == 0 && member->failed_at_s == 0)
        br_snapshot_failed(br_agent_snapshot(agent), name, &addr, now);
}

static void list_unknown_members(struct br_agent *agent)
{
    struct rejoin *rejoin = br_feature_state(agent, &br_feature_rejoin);
    if (rejoin->has_listed || agent->state >= BR_AGENT_LEAVING)
        return;
    rejoin->has_listed = true;
    for (size_t i = 0; i < rejoin->count; i++)
        list_as_failed(agent, &rejoin->members[i]);
    br_agent_refresh_catalog(agent);
    br_agent_kick(agent);
}

static void on_listing_timer(uv_timer_t *timer)
{
    list_unknown_members(timer->data);
}

static void log_rejoin(struct br_agent *agent, const char *action, const struct previous_member *member)
{
    br_log(&agent->log, BRUIT_TRACE_INFO, "serf", "%s previously known node: %s: %s", action,
           BR_ESCAPED(br_bytes_string(member->name)), BR_ESCAPED(br_bytes_string(member->addr)));
}

static void on_attempt_timer(uv_timer_t *timer);

static void on_rejoin_done(struct br_agent *agent, const struct br_join_result *result)
{
    struct rejoin *rejoin = br_feature_state(agent, &br_feature_rejoin);
    BR_ASSERT(result->id < rejoin->count);
    rejoin->attempt_count--;
    rejoin->has_joined |= result->has_joined;
    if (result->has_joined)
        log_rejoin(agent, "Re-joined to", &rejoin->members[result->id]);
    br_agent_start_timer(agent, &rejoin->attempt_timer, on_attempt_timer, 0);
}

/* Once we have joined, reconnects are enough for the members that had failed, which may be many. */
static bool is_worth_an_attempt(const struct br_agent *agent, const struct rejoin *rejoin,
                                const struct previous_member *member)
{
    enum bruit_status status = status_of_previous(agent, member);
    if (!rejoin->has_joined)
        return status != BRUIT_STATUS_LEFT;
    return member->failed_at_s == 0 && (status == BRUIT_STATUS_NONE || status == BRUIT_STATUS_FAILED);
}

/* Another round may follow, because the network may come up later. Members are given up as late as failed ones are. */
static void end_round(struct br_agent *agent, struct rejoin *rejoin)
{
    list_unknown_members(agent);
    if (rejoin->has_joined)
        return;
    br_log(&agent->log, BRUIT_TRACE_WARN, "serf", "Failed to re-join any previously known node");
    if (rejoin->members[0].failed_at_s != 0) /* all had failed, so this is what we knew before */
        br_readiness_drop_lead(agent, BR_LEAD_REJOIN);
    br_readiness_note_silence(agent);
    if (bruit_member_alive_count(agent->engine) > 1 || rejoin->waited >= agent->options.reconnect_timeout)
        return;
    rejoin->tried_count = 0;
    br_agent_start_timer(agent, &rejoin->attempt_timer, on_attempt_timer,
                         br_join_retry_delay(agent, &rejoin->waited));
}

/* Only -snapshot restores the clock of the events, and so can replay just those that we have missed. */
static void start_attempt(struct br_agent *agent, struct rejoin *rejoin, size_t index)
{
    char text[BR_JOIN_NAME_SIZE_MAX + 1];
    const char *target = text;
    (void)snprintf(text, sizeof text, "%s/%s", rejoin->members[index].name, rejoin->members[index].addr);
    log_rejoin(agent, "Attempting re-join to", &rejoin->members[index]);
    rejoin->attempt_count++;
    br_agent_start_timer(agent, &rejoin->attempt_timer, on_attempt_timer, ATTEMPT_PAUSE);
    br_join_start(agent, &(struct br_join){.names = &target,
                                           .count = 1,
                                           .replay = agent->options.snapshot != NULL || agent->options.replay,
                                           .done = on_rejoin_done,
                                           .id = index,
                                           .is_retried = true,
                                           .expects_names = true});
}

static void continue_round(struct br_agent *agent)
{
    struct rejoin *rejoin = br_feature_state(agent, &br_feature_rejoin);
    if (agent->state >= BR_AGENT_LEAVING || rejoin->attempt_count == ATTEMPTS_MAX)
        return;
    while (rejoin->tried_count < rejoin->count &&
           !is_worth_an_attempt(agent, rejoin, &rejoin->members[rejoin->tried_count]))
        rejoin->tried_count++;
    if (rejoin->tried_count < rejoin->count)
        start_attempt(agent, rejoin, rejoin->tried_count++);
    else if (rejoin->attempt_count == 0)
        end_round(agent, rejoin);
}

static void on_attempt_timer(uv_timer_t *timer)
{
    continue_round(timer->data);
}

static void start_rejoin(struct br_agent *agent)
{
    struct rejoin *rejoin = br_feature_state(agent, &br_feature_rejoin);
    if (rejoin->count == 0)
        return;
    br_agent_start_timer(agent, &rejoin->listing_timer, on_listing_timer, LISTING_DELAY);
    continue_round(agent);
}

static void fini_rejoin(struct br_agent *agent)
{
    struct rejoin *rejoin = br_feature_state(agent, &br_feature_rejoin);
    for (size_t i = 0; i < rejoin->count; i++) {
        free(rejoin->members[i].name);
        free(rejoin->members[i].addr);
    }
    free(rejoin->members);
}

const struct br_feature br_feature_rejoin = {
    .state_size = sizeof(struct rejoin),
    .open = open_rejoin,
    .start = start_rejoin,
    .fini = fini_rejoin,
};
