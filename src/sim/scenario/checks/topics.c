/*
 * Topics: each running member gets each message once, in its publisher's order, or is told that it missed some.
 *
 * The check notes every message where it is published, and reads on every node. Every fourth node reads only once a
 * second, so that its cursor can be overrun. A reader may pass over a message only if it was published before the
 * reader's process began, or directly behind a gap that may concern any topic. Every other gap must count exactly the
 * messages that are missing, and topic_gaps.c judges its reason. When all has been calm for a while, every member must
 * have reached every message that a running member has, every message of a publisher that stopped in good order, and
 * every message that it has heard of. On a network that stays broken, that holds among the members that have a path to
 * each other (topic_paths.c).
 */
#include "sim/scenario/checks/topic_truth.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/siphash.h"
#include "base/time.h"
#include "engine/engine.h"
#include "sim/scenario/truth.h"
#include "sim/world/process.h"

#include <bruit/status.h>

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define SPREAD_AFTER (60 * BRUIT_SECOND)

static int begin(struct br_run *run, void **state)
{
    if (!br_scenario_carries(run->scenario, &bruit_topic_module))
        return 0;
    struct br_topic_truth *topics = *state = calloc(1, sizeof *topics + run->capacity * sizeof(struct br_true_reader));
    if (topics == NULL)
        return BRUIT_ENOMEM;
    br_alloc_init(&topics->alloc, NULL, 0);
    topics->healthy_since = BRUIT_NEVER;
    topics->node_count = run->capacity;
    for (uint32_t node = 0; node < run->capacity; node++)
        bruit_topic_options_default(&topics->readers[node].least);
    return 0;
}

static void end(void *state)
{
    struct br_topic_truth *topics = state;
    if (topics == NULL)
        return;
    for (uint32_t i = 0; i < topics->count; i++) {
        const struct br_true_feed *feed = &topics->feeds[i];
        br_alloc_free(&topics->alloc, feed->messages, feed->capacity * sizeof *feed->messages);
        br_alloc_free(&topics->alloc, feed->at, topics->node_count * sizeof *feed->at);
    }
    br_alloc_free(&topics->alloc, topics->feeds, topics->capacity * sizeof *topics->feeds);
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    struct br_topic_truth *topics = state;
    if (topics == NULL)
        return;
    bruit_time now = br_run_now(run);
    struct bruit_topic_message none;
    uint64_t cursor = 0; /* a replay, because the check must also see the messages from before this start */
    (void)bruit_topic_next(bruit_sim_engine(run->sim, node), &cursor, br_bytes(NULL, 0), &none);
    topics->readers[node] = (struct br_true_reader){
        .cursor = cursor, .excused_at = now, .read_at = now, .looked_at = now, .least = topics->readers[node].least};
    for (uint32_t i = 0; i < topics->count; i++)
        topics->feeds[i].at[node] = (struct br_true_progress){0};
    size_t memory_max = bruit_sim_engine(run->sim, node)->core.config.memory_max;
    if (memory_max != 0 && memory_max / 4 < topics->readers[node].least.keep_bytes)
        topics->readers[node].least.keep_bytes = memory_max / 4;
}

void br_run_note_limits(struct br_run *run, uint32_t node)
{
    struct br_topic_truth *topics = run->check_state[br_check_id_topics];
    if (topics == NULL)
        return;
    struct bruit_topic_options now = br_run_topic_options(run, node), *least = &topics->readers[node].least;
    least->keep_time = br_time_min(least->keep_time, now.keep_time);
    least->keep_bytes = now.keep_bytes < least->keep_bytes ? now.keep_bytes : least->keep_bytes;
    least->feeds_max = now.feeds_max < least->feeds_max ? now.feeds_max : least->feeds_max;
}

/* ---- what is published ---- */

static struct br_true_feed *find_feed(const struct br_topic_truth *topics, uint64_t id)
{
    for (uint32_t i = topics->count; i > 0; i--)
        if (topics->feeds[i - 1].id == id)
            return &topics->feeds[i - 1];
    return NULL;
}

static struct br_true_feed *add_feed(struct br_topic_truth *topics, uint64_t id, uint32_t publisher)
{
    struct br_true_feed *feeds =
        br_array_reserve(&topics->alloc, topics->feeds, &topics->capacity, topics->count + 1, sizeof *feeds);
    if (feeds == NULL)
        return NULL;
    topics->feeds = feeds;
    feeds[topics->count] = (struct br_true_feed){
        .id = id,
        .publisher = publisher,
        .at = br_alloc_array(&topics->alloc, topics->node_count, sizeof(struct br_true_progress))};
    return feeds[topics->count].at == NULL ? NULL : &feeds[topics->count++];
}

static uint64_t hash_of(const struct bruit_topic_message *m)
{
    static const uint8_t key[16] = {0};
    return br_siphash13(key, m->payload) ^ 3 * br_siphash13(key, m->topic) ^ 5 * br_siphash13(key, m->publisher);
}

void br_run_note_published(struct br_run *run, uint32_t node)
{
    struct br_topic_truth *topics = run->check_state[br_check_id_topics];
    struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_topic_message m;
    uint64_t cursor = bruit_topic_newest(engine) - 1;
    if (topics == NULL || !bruit_topic_next(engine, &cursor, br_bytes(NULL, 0), &m))
        return;
    struct br_true_feed *feed = find_feed(topics, m.feed);
    struct br_true_message *messages = NULL;
    if (feed != NULL || (feed = add_feed(topics, m.feed, node)) != NULL)
        messages = br_array_reserve(&topics->alloc, feed->messages, &feed->capacity, feed->count + 1, sizeof *messages);
    if (messages == NULL) {
        br_run_stop_for_memory(run);
        return;
    }
    feed->messages = messages;
    messages[feed->count++] =
        (struct br_true_message){.time = br_run_now(run), .hash = hash_of(&m), .size = (uint32_t)m.payload.size};
    topics->bytes += m.payload.size + BR_TRUTH_ENTRY_COST;
}

void br_run_note_condemned(struct br_run *run, const struct bruit_topic_message *m)
{
    const struct br_topic_truth *topics = run->check_state[br_check_id_topics];
    struct br_true_feed *feed = topics == NULL ? NULL : find_feed(topics, m->feed);
    if (feed != NULL && m->number > 0 && m->number <= feed->count)
        feed->messages[m->number - 1].is_condemned = true;
}

/* ---- what is read ---- */

/* A machine that is paused with all its clocks "may take them for older than itself". */
static bool is_excused(const struct br_run *run, const struct br_topic_truth *topics, uint32_t node,
                       const struct br_true_message *message)
{
    bruit_time error = br_time_add(br_truth_unfelt_time(run, node), br_truth_unnoticed_clock_error(run));
    return message->time <= topics->readers[node].excused_at ||
           message->time <= br_time_add(run->nodes[node].started, error);
}

/* Moves a reader to the message `last`, and returns the size of what it has passed. */
static uint64_t pass_to(const struct br_run *run, struct br_true_feed *feed, uint32_t node, uint64_t last,
                        bool is_expired)
{
    bool is_stopping = run->nodes[node].has_left || run->nodes[node].has_announced;
    uint64_t bytes = 0;
    for (uint32_t *passed = &feed->at[node].passed; *passed < last && *passed < feed->count; ++*passed) {
        struct br_true_message *message = &feed->messages[*passed];
        message->is_spread |= !is_expired && node != feed->publisher && !is_stopping;
        bytes += message->size + BR_TRUTH_ENTRY_COST;
        feed->moved_at = br_run_now(run);
    }
    feed->at[node].is_overrun = false;
    return bytes;
}

/* Returns what is wrong with a message or a gap, or NULL. */
static const char *judge_read(const struct br_run *run, const struct br_topic_truth *topics, uint32_t node,
                              const struct bruit_topic_message *m, uint64_t *bytes)
{
    struct br_true_feed *feed = find_feed(topics, m->feed);
    uint64_t last = m->gap == BRUIT_GAP_NONE ? m->number : m->number + m->lost - 1;
    if (feed == NULL || m->number == 0 || last < m->number || last > feed->count)
        return "which nobody has published";
    struct br_true_progress before = feed->at[node];
    *bytes += pass_to(run, feed, node, last, m->gap == BRUIT_GAP_EXPIRED);
    if (m->number - 1 > before.passed && !before.is_overrun &&
        !is_excused(run, topics, node, &feed->messages[m->number - 2]))
        return "but neither the message before it nor a gap";
    if (m->number <= before.passed && !br_truth_may_repeat(run, topics, node, feed, m))
        return m->gap == BRUIT_GAP_NONE ? "a second time, or after a later one"
                                        : "as a gap, but it has had that message or its gap";
    if (m->gap != BRUIT_GAP_NONE)
        return m->number <= before.passed ? NULL : br_truth_judge_gap(run, topics, node, feed, m);
    return feed->messages[last - 1].hash == hash_of(m) ? NULL : "with other bytes than were published";
}

/* An overrun stands for what the engine has had up to now, and for nothing that comes later. */
static uint64_t end_overrun(const struct br_run *run, struct br_topic_truth *topics, uint32_t node)
{
    struct bruit_topic_feed listed;
    uint64_t bytes = 0;
    for (size_t i = 0; bruit_topic_feed_get(bruit_sim_engine(run->sim, node), i, &listed); i++) {
        struct br_true_feed *feed = find_feed(topics, listed.id);
        if (feed != NULL && feed->at[node].is_overrun)
            bytes += pass_to(run, feed, node, listed.head, false);
    }
    for (uint32_t i = 0; i < topics->count; i++) /* the engine has forgotten these, or never knew them */
        if (topics->feeds[i].at[node].is_overrun && topics->count > 1024)
            bytes += pass_to(run, &topics->feeds[i], node, topics->feeds[i].count, false);
        else
            topics->feeds[i].at[node].is_overrun = false;
    return bytes;
}

static void report_general_gap(struct br_run *run, uint32_t node, enum bruit_gap gap, const char *wrong)
{
    if (wrong != NULL && !run->is_forgeable)
        br_run_find(run, &br_check_topics, "n%u reads the gap \"%s\", %s", (unsigned)node, bruit_gap_text(gap), wrong);
}

static void read_all(struct br_run *run, struct br_topic_truth *topics, uint32_t node)
{
    struct br_true_reader *reader = &topics->readers[node];
    struct bruit_topic_message m;
    uint64_t bytes = 0;
    bool is_overrun = false;
    while (bruit_topic_next(bruit_sim_engine(run->sim, node), &reader->cursor, br_bytes(NULL, 0), &m)) {
        const char *wrong = NULL;
        reader->read_at = br_run_now(run);
        br_run_applies(run, &br_check_topics);
        if (m.gap == BRUIT_GAP_OVERRUN) {
            is_overrun = true;
            for (uint32_t i = 0; i < topics->count; i++)
                topics->feeds[i].at[node].is_overrun = true;
        } else if (m.gap == BRUIT_GAP_UNKNOWN) {
            reader->excused_at = reader->read_at;
            report_general_gap(run, node, m.gap, br_truth_judge_unknown(run, topics));
        } else {
            wrong = judge_read(run, topics, node, &m, &bytes);
        }
        if (wrong != NULL && !run->is_forgeable)
            br_run_find(run, &br_check_topics, "n%u reads message %" PRIu64 " of %.*s, %s", (unsigned)node, m.number,
                        (int)m.publisher.size, (const char *)m.publisher.data, wrong);
    }
    if (is_overrun) {
        bytes += end_overrun(run, topics, node);
        report_general_gap(run, node, BRUIT_GAP_OVERRUN, br_truth_judge_overrun(run, topics, node, bytes));
        if (br_truth_judge_unknown(run, topics) == NULL) /* the overrun may have taken that gap's place */
            reader->excused_at = reader->read_at;
    }
    reader->looked_at = br_run_now(run);
}

static bool is_listed_as_live(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    int belief = bruit_sim_belief(run->sim, observer, subject);
    return belief == BRUIT_ALIVE || belief == BRUIT_SUSPECT;
}

static void on_event(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    struct br_topic_truth *topics = state;
    if (event->type == BRUIT_EVENT_TOPIC && node % 4 != 3)
        read_all(run, topics, node);
    if (topics != NULL && event->type == BRUIT_EVENT_LEAVE_DONE) {
        topics->readers[node].has_owned_up |= event->error != 0;
        for (uint32_t i = 0; i < topics->count; i++)
            for (uint32_t other = 0; other < run->count && topics->feeds[i].publisher == node; other++)
                topics->feeds[i].at[other].was_live_at_stop = is_listed_as_live(run, node, other);
    }
}

static void on_trace(struct br_run *run, void *state, uint32_t node, const struct bruit_trace_record *record)
{
    struct br_topic_truth *topics = state;
    char text[500];
    (void)run;
    if (topics == NULL || record->id != br_trace_id_stops_holding)
        return;
    (void)bruit_trace_text(record, text, sizeof text);
    topics->readers[node].has_owned_up = strstr(text, "messages on topics") != NULL;
}

/* ---- the end of a process ---- */

/* "Silence does not prove that a member is down": one that has run all along counts while it is listed as failed. */
static bool may_inherit_feed(const struct br_run *run, const struct br_true_feed *feed, uint32_t other)
{
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, feed->publisher);
    struct bruit_status_member member;
    if (bruit_sim_belief(run->sim, feed->publisher, other) == BRUIT_ALIVE)
        return true;
    return run->nodes[other].last_stopped == BRUIT_NEVER && br_run_is_member(run, other) &&
           bruit_status_find(engine, bruit_sim_name(run->sim, other), &member) == 0 &&
           member.status == BRUIT_STATUS_FAILED;
}

/* The publisher can have relied on a process only if that has ended after the publisher's stop began. */
static void note_vanished(const struct br_run *run, struct br_true_feed *feed, uint32_t passed)
{
    const struct bruit_engine *publisher = feed->is_ended ? NULL : bruit_sim_engine(run->sim, feed->publisher);
    if (passed > feed->vanished)
        feed->vanished = passed;
    if (passed > feed->lost_by_heirs && (publisher == NULL || bruit_is_stopping(publisher)))
        feed->lost_by_heirs = passed;
}

/* "It had spread long before" the stop of `holder`, which may have had no link to the reader. */
static bool counts_as_spread(const struct br_run *run, const struct br_true_feed *feed, uint32_t holder,
                             uint32_t reader)
{
    bruit_time clear_since =
        run->truth == NULL ? run->network_well_since : br_truth_pair(run, holder, reader)->clear_since;
    return feed->count > 0 && br_time_add(feed->messages[feed->count - 1].time, SPREAD_AFTER) < br_run_now(run) &&
           bruit_sim_belief(run->sim, holder, reader) == BRUIT_ALIVE &&
           !br_truth_has_lasted(run, clear_since, BR_TRUTH_REPAIR_TIME);
}

/* A process lingers after its stop is done, and may still be joined. */
static bool has_come_after_stop(const struct br_run *run, const struct br_true_feed *feed, uint32_t other)
{
    return is_listed_as_live(run, feed->publisher, other) && !feed->at[other].was_live_at_stop;
}

static void on_stop(struct br_run *run, void *state, uint32_t node)
{
    struct br_topic_truth *topics = state;
    if (topics == NULL)
        return;
    read_all(run, topics, node);
    topics->has_lacked_memory |= br_truth_has_lacked_memory(run, node);
    bool is_orderly = run->nodes[node].has_ended_in_order && !topics->readers[node].has_owned_up;
    topics->has_left_feeds_behind |= !is_orderly && br_truth_stops_with_many_feeds(run, topics, node);
    for (uint32_t i = 0; i < topics->count; i++) {
        struct br_true_feed *feed = &topics->feeds[i];
        if (feed->publisher != node || feed->is_ended) {
            if (!is_orderly) /* with a judge, it may hold more than it has read */
                note_vanished(run, feed, run->nodes[node].judges[0] != NULL ? feed->count : feed->at[node].passed);
            for (uint32_t other = 0; other < run->count && feed->at[node].passed == feed->count; other++)
                feed->at[other].is_heir &= other == node || !counts_as_spread(run, feed, node, other);
            continue;
        }
        struct bruit_topic_feed listed = br_truth_listed(run, node, feed->id);
        feed->expired = feed->count - (uint32_t)listed.kept;
        feed->is_ended = true;
        feed->is_handed_over = is_orderly;
        for (uint32_t other = 0; other < run->count; other++)
            feed->at[other].is_heir = is_orderly && may_inherit_feed(run, feed, other) &&
                                      !counts_as_spread(run, feed, node, other) &&
                                      !has_come_after_stop(run, feed, other);
    }
}

/* ---- what must have come ---- */

/*
 * The manual names no deadline, so the links of the settings get the time that they need for all that was published.
 * A message may pass through every node, and a node may have to send it to all others.
 */
static bruit_time delivery_time(const struct br_run *run, const struct br_topic_truth *topics)
{
    uint64_t bandwidth = run->scenario->config.bandwidth_up;
    bruit_time one_link = br_time_mul(br_truth_round_trip_max(run), topics->bytes / BR_SIM_STREAM_WINDOW);
    if (bandwidth > 0)
        one_link = br_time_max(one_link, br_time_mul(BRUIT_SECOND, topics->bytes / bandwidth));
    return br_time_add(BR_TRUTH_REPAIR_TIME, br_time_mul(one_link, run->count));
}

/* Returns the newest message up to `number` that `node` should have reached by now, and has not; or 0. */
static uint32_t overdue(const struct br_run *run, const struct br_topic_truth *topics, const struct br_true_feed *feed,
                        uint32_t node, uint32_t number, bruit_time allowed)
{
    uint32_t passed = feed->at[node].passed;
    while (number > passed && !br_truth_has_lasted(run, feed->messages[number - 1].time, allowed))
        number--;
    return number <= passed || is_excused(run, topics, node, &feed->messages[number - 1]) ? 0 : number;
}

/* What is due to one reader now. */
struct due {
    bruit_time allowed; /* for the way of a message */
    bruit_time since;   /* no fault has hindered it since */
    uint64_t island;    /* the holders that count, by bit; 0: all */
};

static void expect_held(struct br_run *run, struct br_topic_truth *topics, const struct br_true_feed *feed,
                        uint32_t node, const struct due *due)
{
    struct br_true_reader *reader = &topics->readers[node];
    for (uint32_t holder = 0; holder < run->count && !reader->is_reported; holder++) {
        uint32_t number = overdue(run, topics, feed, node, feed->at[holder].passed_in_round[1], due->allowed);
        if (number == 0 || (due->island != 0 && !(due->island >> holder & 1)) || !br_run_is_member(run, holder) ||
            run->nodes[holder].is_odd || bruit_sim_belief(run->sim, node, holder) != BRUIT_ALIVE)
            continue;
        reader->is_reported = true;
        br_run_find_as(run, &br_check_topics, BR_OUTCOME_STUCK,
                       "n%u has had neither message %u of n%u nor a gap, but n%u has", (unsigned)node, (unsigned)number,
                       (unsigned)feed->publisher, (unsigned)holder);
    }
}

/* "One that stops in good order waits until a neighbour that stays has them, or says that it could not." */
static void expect_handed_over(struct br_run *run, struct br_topic_truth *topics, const struct br_true_feed *feed,
                               uint32_t node, const struct due *due)
{
    struct br_true_reader *reader = &topics->readers[node];
    uint32_t number = overdue(run, topics, feed, node, feed->count, due->allowed);
    if (!feed->at[node].is_heir || number <= feed->lost_by_heirs || reader->is_reported)
        return;
    /* A revocation ends a member as a crash does, and so does the loss of its name or address. */
    for (uint32_t holder = 0; holder < run->count; holder++)
        if ((run->nodes[holder].is_banned || run->nodes[holder].is_odd) && feed->at[holder].passed >= number)
            return;
    reader->is_reported = true;
    br_run_find(run, &br_check_topics,
                "n%u has had neither message %u of n%u nor a gap, though n%u stopped in good order", (unsigned)node,
                (unsigned)number, (unsigned)feed->publisher, (unsigned)feed->publisher);
}

/* A member that has heard of a message waits as long as messages are kept, and anew if a neighbour moves on. */
static void expect_heard_of(struct br_run *run, struct br_topic_truth *topics, const struct br_true_feed *feed,
                            uint32_t node, const struct due *due)
{
    struct br_true_reader *reader = &topics->readers[node];
    uint64_t heard = feed->at[node].heard;
    bruit_time since = br_time_max(due->since, br_time_max(feed->at[node].heard_at, feed->moved_at));
    bruit_time wait = br_time_add(br_run_topic_options(run, node).keep_time, due->allowed);
    if (heard <= feed->at[node].passed || heard > feed->count || reader->is_reported ||
        !br_truth_has_lasted(run, since, wait) || is_excused(run, topics, node, &feed->messages[heard - 1]))
        return;
    reader->is_reported = true;
    br_run_find(run, &br_check_topics, "n%u has had neither message %u of n%u nor a gap, though it has heard of it",
                (unsigned)node, (unsigned)heard, (unsigned)feed->publisher);
}

/* What must have come is judged in rounds, so that what a member had in the last one has had its time to travel. */
static bool is_round(const struct br_run *run)
{
    return br_run_now(run) % BR_TRUTH_TRAVEL_TIME < BRUIT_SECOND;
}

static void note_heard(const struct br_run *run, struct br_true_feed *feed, uint32_t node)
{
    struct br_true_progress *at = &feed->at[node];
    uint64_t heard = at->passed < feed->count && br_truth_runs(run, node) ? br_truth_heard_of(run, node, feed->id) : 0;
    if (heard != at->heard)
        at->heard_at = br_run_now(run);
    at->heard = heard;
}

static void note_progress(struct br_run *run, struct br_topic_truth *topics)
{
    for (uint32_t node = 0; node < run->count; node++) {
        if (node % 4 == 3 && bruit_sim_condition(run->sim, node) == BRUIT_SIM_RUNNING)
            read_all(run, topics, node);
        else if (run->nodes[node].well_since != BRUIT_NEVER) /* an event would have told it of anything */
            topics->readers[node].looked_at = br_run_now(run);
        for (uint32_t i = 0; i < topics->count; i++) {
            struct br_true_progress *at = &topics->feeds[i].at[node];
            note_heard(run, &topics->feeds[i], node);
            at->passed_at[1] = at->passed_at[0];
            at->passed_at[0] = at->passed;
            if (is_round(run)) {
                at->passed_in_round[1] = at->passed_in_round[0];
                at->passed_in_round[0] = at->passed;
            }
        }
    }
}

/* A host without a process takes no part in the delivery, so a fault of it or of its paths excuses nothing. */
static bruit_time calm_since(const struct br_run *run)
{
    bruit_time since = run->truth == NULL ? BRUIT_NEVER : 0;
    for (uint32_t a = 0; a < run->count && since != BRUIT_NEVER; a++) {
        if (!br_truth_runs(run, a))
            continue;
        since = br_time_max(since, br_time_max(run->nodes[a].well_since, run->nodes[a].proxy_dead_until));
        for (uint32_t b = 0; b < a; b++)
            if (br_truth_runs(run, b))
                since = br_time_max(since, br_truth_pair(run, a, b)->clear_since);
    }
    return br_time_min(since, br_run_calm_since(run));
}

static bool is_bruit_member(const struct br_run *run, uint32_t node)
{
    return br_run_is_member(run, node) && !br_scenario_is_serf(run->scenario, node);
}

/* Also the messages that its program has not read yet. */
static uint32_t count_had(const struct br_run *run, const struct br_true_feed *feed, uint32_t node)
{
    uint64_t head = br_truth_listed(run, node, feed->id).head;
    return head > feed->count ? feed->count : head > feed->at[node].passed ? (uint32_t)head : feed->at[node].passed;
}

uint32_t br_run_unserved_reader(const struct br_run *run)
{
    const struct br_topic_truth *topics = run->check_state[br_check_id_topics];
    for (uint32_t i = 0; topics != NULL && i < topics->count; i++) {
        const struct br_true_feed *feed = &topics->feeds[i];
        uint32_t held = 0;
        for (uint32_t node = 0; node < run->count; node++)
            if (br_run_is_member(run, node) && count_had(run, feed, node) > held)
                held = count_had(run, feed, node);
        for (uint32_t node = 0; node < run->count; node++) {
            uint32_t owed = feed->at[node].is_heir && feed->count > feed->lost_by_heirs ? feed->count : held;
            if (is_bruit_member(run, node) && owed > count_had(run, feed, node) &&
                !is_excused(run, topics, node, &feed->messages[owed - 1]))
                return node;
        }
    }
    return BRUIT_SIM_NOBODY;
}

/* A message that does not fit waits, and its gap comes only when the neighbours have dropped it. */
static bool has_met_memory_max(const struct br_run *run, const struct br_topic_truth *topics, uint32_t node)
{
    return br_truth_has_lacked_memory(run, node) &&
           topics->bytes > bruit_sim_engine(run->sim, node)->core.config.memory_max / 4;
}

/* A slow program may still be working through its verdicts. */
static bool is_able(const struct br_run *run, const struct br_topic_truth *topics, uint32_t node)
{
    bool is_busy =
        run->nodes[node].judges[0] != NULL && topics->readers[node].read_at + BR_TRUTH_REPAIR_TIME > br_run_now(run);
    return is_bruit_member(run, node) && !run->nodes[node].is_odd && !is_busy && !has_met_memory_max(run, topics, node);
}

/* What a publisher has handed over is due only if no member is outside the island: that member may be the heir. */
static void expect_all(struct br_run *run, struct br_topic_truth *topics, uint32_t node, const struct due *due)
{
    bool reaches_all = true;
    for (uint32_t other = 0; other < run->count && due->island != 0; other++)
        reaches_all &= due->island >> other & 1 || !br_truth_runs(run, other);
    for (uint32_t i = 0; i < topics->count; i++) {
        expect_held(run, topics, &topics->feeds[i], node, due);
        if (reaches_all)
            expect_handed_over(run, topics, &topics->feeds[i], node, due);
        expect_heard_of(run, topics, &topics->feeds[i], node, due);
    }
}

static void look_along_paths(struct br_run *run, struct br_topic_truth *topics)
{
    uint64_t able = 0;
    for (uint32_t node = 0; node < run->count; node++)
        able |= (uint64_t)is_able(run, topics, node) << node;
    br_truth_follow_paths(run, topics, able);
    for (uint32_t node = 0; node < run->count; node++) {
        const struct br_true_paths *paths = &topics->readers[node].paths;
        struct due due = {.allowed = br_time_add(delivery_time(run, topics), paths->hops * BR_TRUTH_SEARCH_TIME),
                          .since = br_time_max(paths->since, br_time_min(run->slow_verdict_at, br_run_now(run))),
                          .island = paths->island};
        if (!br_truth_has_lasted(run, due.since, due.allowed))
            continue;
        br_run_applies(run, &br_check_topics);
        if (is_round(run))
            expect_all(run, topics, node, &due);
    }
}

static void look(struct br_run *run, void *state)
{
    struct br_topic_truth *topics = state;
    bruit_time now = br_run_now(run);
    if (topics == NULL)
        return;
    note_progress(run, topics);
    bruit_time calm = calm_since(run);
    if (calm == BRUIT_NEVER || !br_run_agrees(run))
        topics->healthy_since = BRUIT_NEVER;
    else if (topics->healthy_since == BRUIT_NEVER)
        topics->healthy_since = now;
    bruit_time since = br_time_max(topics->healthy_since, br_time_max(calm, run->changed));
    /* A message waits for each verdict on its way, also those of other members. */
    since = br_time_max(since, br_time_min(run->slow_verdict_at, now));
    if (topics->count == 0 || run->is_forgeable || br_run_do_streams_time_out(run))
        return;
    if (run->truth != NULL)
        look_along_paths(run, topics);
    if (!br_truth_has_lasted(run, since, delivery_time(run, topics)))
        return;
    if (br_truth_has_lasted(run, topics->feeds[0].messages[0].time, BR_TRUTH_REPAIR_TIME))
        br_run_applies(run, &br_check_topics);
    if (!is_round(run))
        return;
    for (uint32_t node = 0; node < run->count; node++)
        if (is_able(run, topics, node))
            expect_all(run, topics, node, &(struct due){.allowed = delivery_time(run, topics), .since = since});
}

const struct br_check br_check_topics = {
    .name = "topics",
    .sentence = "each member gets each message once and in order, or a gap",
    .begin = begin,
    .end = end,
    .on_start = on_start,
    .on_event = on_event,
    .on_trace = on_trace,
    .on_stop = on_stop,
    .look = look,
};
