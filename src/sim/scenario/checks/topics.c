/*
 * Topics: each running member gets each message once, in its publisher's order, or is told that it missed some.
 *
 * The check notes every message where it is published, and reads on every node. Every fourth node reads only once a
 * second, so that its cursor can be overrun. A reader may pass over a message only if it was published before the
 * reader's process began, or before a gap that may concern any topic. When all has been calm for a while, every member
 * must have reached every message that a running member has. And a gap needs a reason: in a healthy cluster with room
 * for all messages, there is none.
 */
#include "sim/scenario/topics.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/siphash.h"

#include <inttypes.h>
#include <stdlib.h>

/* A link may wait 19 s before it dials again, after an attempt of 15 s. */
#define REPAIR_TIME (45 * BRUIT_SECOND)
/* A member may give up the rest of an old message at any time. Each neighbour waits a second before it follows. */
#define GAP_TRAVEL_TIME (5 * BRUIT_SECOND)

struct published {
    bruit_time time;
    uint64_t hash;
};

struct true_feed {
    uint64_t id;
    uint32_t publisher;
    struct published *messages;
    uint32_t count;
    uint32_t capacity;
    uint32_t *passed; /* by node: the messages that its present process has read or missed */
};

struct reader {
    uint64_t cursor;
    bruit_time excused_at; /* messages that were published before this time may be passed over */
    bruit_time read_at;
    bruit_time gap_at; /* when it last read a gap */
    bool is_reported;
};

struct topics {
    struct br_alloc alloc;
    struct true_feed *feeds;
    uint32_t count;
    uint32_t capacity;
    uint64_t bytes;           /* of all messages */
    bruit_time healthy_since; /* all is calm, and all agree; BRUIT_NEVER: not so */
    uint32_t node_count;
    struct reader readers[];
};

static int begin(struct br_run *run, void **state)
{
    if (!br_scenario_carries(run->scenario, &bruit_topic_module))
        return 0;
    struct topics *topics = *state = calloc(1, sizeof *topics + run->capacity * sizeof(struct reader));
    if (topics == NULL)
        return BRUIT_ENOMEM;
    br_alloc_init(&topics->alloc, NULL, 0);
    topics->healthy_since = BRUIT_NEVER;
    topics->node_count = run->capacity;
    return 0;
}

static void end(void *state)
{
    struct topics *topics = state;
    if (topics == NULL)
        return;
    for (uint32_t i = 0; i < topics->count; i++) {
        const struct true_feed *feed = &topics->feeds[i];
        br_alloc_free(&topics->alloc, feed->messages, feed->capacity * sizeof *feed->messages);
        br_alloc_free(&topics->alloc, feed->passed, topics->node_count * sizeof *feed->passed);
    }
    br_alloc_free(&topics->alloc, topics->feeds, topics->capacity * sizeof *topics->feeds);
}

static void on_start(struct br_run *run, void *state, uint32_t node)
{
    struct topics *topics = state;
    if (topics == NULL)
        return;
    uint64_t cursor = bruit_topic_newest(bruit_sim_engine(run->sim, node));
    topics->readers[node] =
        (struct reader){.cursor = cursor, .excused_at = br_run_now(run), .read_at = br_run_now(run)};
    for (uint32_t i = 0; i < topics->count; i++)
        topics->feeds[i].passed[node] = 0;
}

/* ---- what is published ---- */

static struct true_feed *find_feed(const struct topics *topics, uint64_t id)
{
    for (uint32_t i = topics->count; i > 0; i--)
        if (topics->feeds[i - 1].id == id)
            return &topics->feeds[i - 1];
    return NULL;
}

static struct true_feed *add_feed(struct topics *topics, uint64_t id, uint32_t publisher)
{
    struct true_feed *feeds =
        br_array_reserve(&topics->alloc, topics->feeds, &topics->capacity, topics->count + 1, sizeof *feeds);
    if (feeds == NULL)
        return NULL;
    topics->feeds = feeds;
    feeds[topics->count] =
        (struct true_feed){.id = id,
                           .publisher = publisher,
                           .passed = br_alloc_array(&topics->alloc, topics->node_count, sizeof(uint32_t))};
    return feeds[topics->count].passed == NULL ? NULL : &feeds[topics->count++];
}

static uint64_t hash_of(const struct bruit_topic_message *m)
{
    static const uint8_t key[16] = {0};
    return br_siphash13(key, m->payload) ^ 3 * br_siphash13(key, m->topic) ^
           5 * br_siphash13(key, m->publisher);
}

void br_run_note_published(struct br_run *run, uint32_t node)
{
    struct topics *topics = run->check_state[BR_CHECK_TOPICS];
    struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    struct bruit_topic_message m;
    uint64_t cursor = bruit_topic_newest(engine) - 1;
    if (topics == NULL || !bruit_topic_next(engine, &cursor, br_bytes(NULL, 0), &m))
        return;
    struct true_feed *feed = find_feed(topics, m.feed);
    struct published *messages = NULL;
    if (feed != NULL || (feed = add_feed(topics, m.feed, node)) != NULL)
        messages = br_array_reserve(&topics->alloc, feed->messages, &feed->capacity, feed->count + 1,
                                    sizeof *messages);
    if (messages == NULL) {
        br_run_stop_for_memory(run);
        return;
    }
    feed->messages = messages;
    messages[feed->count++] = (struct published){br_run_now(run), hash_of(&m)};
    topics->bytes += m.payload.size + 128;
}

/* ---- what is read ---- */

static bool is_excused(const struct reader *reader, const struct true_feed *feed, uint64_t number)
{
    return feed->messages[number - 1].time <= reader->excused_at;
}

static bool is_healthy_since(const struct br_run *run, const struct topics *topics, bruit_time time)
{
    return topics->healthy_since <= time && br_run_still_since(run) <= time;
}

/* Could a fault, a limit or a verdict have cost this message? */
static bool has_reason(const struct br_run *run, const struct topics *topics, const struct published *message,
                       enum bruit_gap gap)
{
    bool has_judge = false, is_tight = false, is_full = false;
    for (uint32_t node = 0; node < run->count; node++) {
        struct bruit_topic_options options = br_run_topic_options(run, node);
        has_judge |= run->nodes[node].judge != NULL;
        is_tight |= options.keep_bytes < topics->bytes || options.keep_time < REPAIR_TIME;
        is_full |= options.feeds_max < topics->count;
    }
    if (gap != BRUIT_GAP_EXPIRED)
        return gap == BRUIT_GAP_IGNORED ? has_judge : is_full;
    return is_tight || is_full || !run->has_fair_network || message->time < REPAIR_TIME ||
           !is_healthy_since(run, topics, message->time - REPAIR_TIME);
}

/* Returns what is wrong with a message or a gap, or NULL. */
static const char *judge_read(const struct br_run *run, const struct topics *topics, uint32_t node,
                              const struct bruit_topic_message *m)
{
    struct true_feed *feed = find_feed(topics, m->feed);
    uint64_t last = m->gap == BRUIT_GAP_NONE ? m->number : m->number + m->lost - 1;
    if (feed == NULL || m->number == 0 || last < m->number || last > feed->count)
        return "which nobody has published";
    uint32_t passed = feed->passed[node];
    feed->passed[node] = last > passed ? (uint32_t)last : passed;
    if (m->number - 1 > passed && !is_excused(&topics->readers[node], feed, m->number - 1))
        return "but neither the message before it nor a gap";
    if (m->gap != BRUIT_GAP_NONE)
        return has_reason(run, topics, &feed->messages[last - 1], m->gap) ? NULL
                                                                          : "as a gap, without any reason";
    if (m->number <= passed)
        return "a second time, or after a later one";
    return feed->messages[last - 1].hash == hash_of(m) ? NULL : "with other bytes than were published";
}

static void read_all(struct br_run *run, struct topics *topics, uint32_t node)
{
    struct reader *reader = &topics->readers[node];
    struct bruit_topic_message m;
    while (bruit_topic_next(bruit_sim_engine(run->sim, node), &reader->cursor, br_bytes(NULL, 0), &m)) {
        bool is_general = m.gap == BRUIT_GAP_OVERRUN || m.gap == BRUIT_GAP_UNKNOWN;
        const char *wrong = is_general ? NULL : judge_read(run, topics, node, &m);
        reader->read_at = br_run_now(run);
        if (m.gap == BRUIT_GAP_EXPIRED)
            reader->gap_at = reader->read_at;
        if (is_general)
            reader->excused_at = reader->read_at;
        if (wrong != NULL && !run->is_forgeable)
            br_run_find(run, &br_check_topics, "n%u reads message %" PRIu64 " of %.*s, %s", (unsigned)node,
                        m.number, (int)m.publisher.size, (const char *)m.publisher.data, wrong);
    }
}

static void on_event(struct br_run *run, void *state, uint32_t node, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_TOPIC && node % 4 != 3)
        read_all(run, state, node);
}

/* ---- what must have come ---- */

static void expect_feed(struct br_run *run, struct topics *topics, const struct true_feed *feed,
                        uint32_t node)
{
    struct reader *reader = &topics->readers[node];
    for (uint32_t holder = 0; holder < run->count && !reader->is_reported; holder++) {
        uint32_t number = feed->passed[holder];
        while (number > feed->passed[node] && feed->messages[number - 1].time + REPAIR_TIME > br_run_now(run))
            number--;
        if (number <= feed->passed[node] || is_excused(reader, feed, number) ||
            topics->readers[holder].gap_at + GAP_TRAVEL_TIME > br_run_now(run) ||
            !br_run_is_member(run, holder) || run->nodes[holder].is_odd ||
            bruit_sim_belief(run->sim, node, holder) != BRUIT_ALIVE)
            continue;
        reader->is_reported = true;
        br_run_find(run, &br_check_topics, "n%u has had neither message %u of n%u nor a gap, but n%u has",
                    (unsigned)node, (unsigned)number, (unsigned)feed->publisher, (unsigned)holder);
    }
}

static void look(struct br_run *run, void *state)
{
    struct topics *topics = state;
    bruit_time now = br_run_now(run);
    if (topics == NULL)
        return;
    for (uint32_t node = 3; node < run->count; node += 4)
        if (bruit_sim_condition(run->sim, node) == BRUIT_SIM_RUNNING)
            read_all(run, topics, node);
    if (br_run_calm_since(run) == BRUIT_NEVER || !br_run_agrees(run))
        topics->healthy_since = BRUIT_NEVER;
    else if (topics->healthy_since == BRUIT_NEVER)
        topics->healthy_since = now;
    if (now < REPAIR_TIME || now / BRUIT_SECOND % 5 != 0 || !is_healthy_since(run, topics, now - REPAIR_TIME))
        return;
    for (uint32_t node = 0; node < run->count; node++) {
        /* A slow program may still be working through its verdicts. */
        bool is_busy = run->nodes[node].judge != NULL && topics->readers[node].read_at + REPAIR_TIME > now;
        if (!br_run_is_member(run, node) || run->nodes[node].is_odd || is_busy || run->is_forgeable)
            continue;
        for (uint32_t i = 0; i < topics->count; i++)
            expect_feed(run, topics, &topics->feeds[i], node);
    }
}

const struct br_check br_check_topics = {
    .name = "topics",
    .sentence = "each member gets each message once and in order, or a gap",
    .begin = begin,
    .end = end,
    .on_start = on_start,
    .on_event = on_event,
    .look = look,
};
