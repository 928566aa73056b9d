/*
 * Compares the expectations of a scenario with the state of the cluster.
 *
 * An expectation is checked from its time on until it is true, within its time limit, and then for as long as it must
 * stay true. It is judged at the very instants at which these times begin and end, and in between after each moment at
 * which something happens. That would cost a large run too much, so there it is judged every 100 ms, and a belief that
 * must stay also when a node is told of a change. Prohibitions are checked at each event and trace record.
 */
#include "base/bytes.h"
#include "base/check.h"
#include "base/time.h"
#include "sim/scenario/run.h"
#include "sim/scenario/topics.h"
#include "sim/scenario/truth.h"

#include <bruit/event.h>
#include <bruit/kv.h>
#include <bruit/query.h>
#include <bruit/status.h>
#include <bruit/topic.h>

#include <inttypes.h>

#define WHY_MAX 200
#define JUDGE_EVERY (100 * BRUIT_MILLISECOND)

static const char *state_name(int state)
{
    static const char *const names[] = {"alive", "suspect", "dead", "left"};
    return state >= 0 && state < 4 ? names[state] : "unknown";
}

bool br_run_is_observer(const struct br_run_statement *st, uint32_t node)
{
    return st->observers == NULL || st->observers[node] != 0;
}

static bool fits(uint32_t wanted, int state)
{
    switch (wanted) {
    case BR_STATE_UNKNOWN: return state < 0;
    case BR_STATE_GONE: return state < 0 || state >= BRUIT_DEAD;
    case BR_STATE_HERE: return state == BRUIT_ALIVE || state == BRUIT_SUSPECT;
    default: return state == (int)wanted;
    }
}

static const char *hint_for(uint32_t wanted, int state)
{
    if (state >= 0 || (wanted != BRUIT_DEAD && wanted != BRUIT_LEFT))
        return "";
    return " (members forget the dead after gossip_to_the_dead: expect \"gone\", which is dead, left or unknown)";
}

/* ------------------------------------------------------------------ does it hold now? */

static bool holds_state(const struct br_run_statement *st, char why[WHY_MAX])
{
    BR_ASSERT(st->subjects != NULL);
    const struct br_run *run = st->run;
    for (uint32_t o = 0; o < run->count; o++) {
        if (!br_run_is_observer(st, o) || !br_run_is_member(run, o))
            continue;
        for (uint32_t x = 0; x < run->count; x++) {
            int state = !st->subjects[x] || br_run_have_one_name(run, x, o) ? -2 : bruit_sim_belief(run->sim, o, x);
            if (state == -2 || fits(st->statement->number, state))
                continue;
            (void)snprintf(why, WHY_MAX, "to n%u, n%u is %s%s", (unsigned)o, (unsigned)x, state_name(state),
                           hint_for(st->statement->number, state));
            return false;
        }
    }
    return true;
}

uint32_t br_run_first_departing(const struct br_run *run)
{
    for (uint32_t node = 0; node < run->count; node++)
        if (bruit_sim_engine(run->sim, node) != NULL && !br_run_is_member(run, node))
            return node;
    return BRUIT_SIM_NOBODY;
}

static bool has_running_namesake(const struct br_run *run, uint32_t node)
{
    for (uint32_t i = 0; i < run->count && run->scenario->clones > 0; i++)
        if (i != node && br_run_have_one_name(run, i, node) && bruit_sim_engine(run->sim, i) != NULL)
            return true;
    return false;
}

/* Costs one look-up for each pair, so it runs only for a finding. */
static void explain_dissent(const struct br_run *run, char why[WHY_MAX])
{
    uint32_t departing = br_run_first_departing(run);
    if (departing != BRUIT_SIM_NOBODY) {
        (void)snprintf(why, WHY_MAX, "n%u is still leaving or stopping", (unsigned)departing);
        return;
    }
    (void)snprintf(why, WHY_MAX, "two processes have one name, or some know a member that no node is");
    for (uint32_t o = 0; o < run->count; o++)
        for (uint32_t x = 0; x < run->count && bruit_sim_engine(run->sim, o) != NULL; x++) {
            int state = bruit_sim_belief(run->sim, o, x);
            bool runs = bruit_sim_engine(run->sim, x) != NULL;
            if (o == x || (runs ? state == BRUIT_ALIVE : state != BRUIT_ALIVE && state != BRUIT_SUSPECT) ||
                (!runs && has_running_namesake(run, x)))
                continue;
            (void)snprintf(why, WHY_MAX, "to n%u, n%u is %s, and it %s", (unsigned)o, (unsigned)x, state_name(state),
                           runs ? "runs" : "does not run");
            return;
        }
}

static size_t queued_by_modules(const struct bruit_engine *engine)
{
    size_t count = 0;
    if (bruit_engine_module(engine, &bruit_event_module) != NULL)
        count += bruit_event_queued(engine);
    if (bruit_engine_module(engine, &bruit_query_module) != NULL)
        count += bruit_query_queued(engine);
    if (bruit_engine_module(engine, &bruit_status_module) != NULL)
        count += bruit_status_queued(engine);
    return count;
}

static bool holds_of_stats(const struct br_run_statement *st, char why[WHY_MAX])
{
    const struct br_run *run = st->run;
    const struct br_statement *s = st->statement;
    struct bruit_stats stats;
    for (uint32_t o = 0; o < run->count; o++) {
        if (!br_run_is_observer(st, o) || !br_run_is_member(run, o))
            continue;
        bruit_stats_get(bruit_sim_engine(run->sim, o), &stats);
        /* Its own birth is news that somebody alone keeps for the first who comes. */
        bool is_alone = bruit_member_alive_count(bruit_sim_engine(run->sim, o)) == 1;
        size_t queued = (is_alone ? 0 : stats.rumours) + queued_by_modules(bruit_sim_engine(run->sim, o));
        if (s->verb == BR_EXPECT_QUIET && queued > 0) {
            (void)snprintf(why, WHY_MAX, "n%u has %zu rumours and events to tell", (unsigned)o, queued);
            return false;
        }
        if (s->verb == BR_EXPECT_MEMORY && stats.memory >= s->size) {
            (void)snprintf(why, WHY_MAX, "n%u holds %" PRIu64 " bytes", (unsigned)o, stats.memory);
            return false;
        }
    }
    return true;
}

/* In all processes of the observers so far. */
static uint64_t count_drops(const struct br_run_statement *st)
{
    const struct br_run *run = st->run;
    uint64_t sum = 0;
    for (uint32_t o = 0; o < run->count; o++) {
        struct bruit_stats stats = {0};
        if (!br_run_is_observer(st, o))
            continue;
        if (bruit_sim_engine(run->sim, o) != NULL)
            bruit_stats_get(bruit_sim_engine(run->sim, o), &stats);
        sum += stats.drops[st->statement->number] + run->nodes[o].ended_drops[st->statement->number];
    }
    return sum;
}

static const char *hint_for_request(const struct br_run_statement *st, uint32_t node)
{
    if (st->statement->verb == BR_EXPECT_HEARD && st->subjects[node] == BR_RUN_HEARD_TOO_EARLY)
        return ", which heard it only before the time of this line; use the time of the event, and \"within\"";
    if (st->statement->verb == BR_EXPECT_ANSWERED && !st->run->nodes[node].is_asking)
        return ", whose present process has started no query, or was refused the last";
    if (st->statement->verb == BR_EXPECT_REFUSED)
        return ", whose engine has refused no request";
    if (st->statement->verb == BR_EXPECT_ACKNOWLEDGED)
        return ", whose process has made no put with ack, or lacks holders; only \"tagged\" nodes count for a zone";
    return "";
}

/* The first node that owes an answer to the last query of `node`, or BRUIT_SIM_NOBODY. */
static uint32_t first_awaited(const struct br_run *run, uint32_t node)
{
    for (uint32_t i = 0; i < run->count && run->nodes[node].is_asking; i++)
        if (run->nodes[node].awaited[i])
            return i;
    return BRUIT_SIM_NOBODY;
}

/* Each of the nodes has heard the event, has its answers, was refused something. */
static bool holds_of_requests(const struct br_run_statement *st, char why[WHY_MAX])
{
    const struct br_run *run = st->run;
    for (uint32_t o = 0; o < run->count; o++) {
        const struct br_run_node *node = &run->nodes[o];
        if (!br_run_is_observer(st, o) || !br_run_is_member(run, o))
            continue;
        bool is_so = st->statement->verb == BR_EXPECT_HEARD          ? st->subjects[o] == BR_RUN_HEARD_IN_TIME
                     : st->statement->verb == BR_EXPECT_ANSWERED     ? node->is_answered
                     : st->statement->verb == BR_EXPECT_ACKNOWLEDGED ? node->is_acknowledged
                                                                     : node->refused > 0;
        if (is_so)
            continue;
        uint32_t silent = st->statement->verb == BR_EXPECT_ANSWERED ? first_awaited(run, o) : BRUIT_SIM_NOBODY;
        if (silent != BRUIT_SIM_NOBODY)
            (void)snprintf(why, WHY_MAX, "not at n%u, which lacks the answer of n%u", (unsigned)o, (unsigned)silent);
        else
            (void)snprintf(why, WHY_MAX, "not at n%u%s", (unsigned)o, hint_for_request(st, o));
        return false;
    }
    return true;
}

static bool holds_values(const struct br_run_statement *st, char why[WHY_MAX])
{
    const struct br_run *run = st->run;
    struct bruit_bytes key = {st->statement->text, st->statement->text_size};
    for (uint32_t o = 0; o < run->count; o++) {
        struct bruit_kv_entry entry;
        bool is_serf =
            br_scenario_carries(run->scenario, &bruit_kv_module) && !br_run_has_module(run, o, &bruit_kv_module);
        if (!br_run_is_observer(st, o) || !br_run_is_member(run, o) || is_serf)
            continue;
        uint32_t count = bruit_kv_get(bruit_sim_engine(run->sim, o), key, 0, &entry) == 0 ? entry.sibling_count : 0;
        if (count == st->statement->number)
            continue;
        if (count == 0)
            (void)snprintf(why, WHY_MAX, "n%u has no value", (unsigned)o);
        else
            (void)snprintf(why, WHY_MAX, "the number of values at n%u is %u", (unsigned)o, (unsigned)count);
        return false;
    }
    return true;
}

static bool holds(const struct br_run_statement *st, char why[WHY_MAX])
{
    switch (st->statement->verb) {
    case BR_EXPECT_ONE_VIEW:
        return br_run_first_departing(st->run) == BRUIT_SIM_NOBODY && bruit_sim_all_agree(st->run->sim, NULL);
    case BR_EXPECT_STATE: return holds_state(st, why);
    case BR_EXPECT_LISTED:
    case BR_EXPECT_SERVICE: return br_run_lists_hold(st, why, WHY_MAX);
    case BR_EXPECT_VALUES: return holds_values(st, why);
    case BR_EXPECT_MESSAGES:
    case BR_EXPECT_GAP: return br_run_topic_holds(st, why, WHY_MAX);
    case BR_EXPECT_HEARD:
    case BR_EXPECT_ANSWERED:
    case BR_EXPECT_ACKNOWLEDGED:
    case BR_EXPECT_REFUSED: return holds_of_requests(st, why);
    case BR_EXPECT_DROP: (void)snprintf(why, WHY_MAX, "nobody did"); return count_drops(st) > 0;
    case BR_EXPECT_TRACE:
        (void)snprintf(why, WHY_MAX, "nobody wrote it from the time of this line on");
        return st->is_seen;
    default: return holds_of_stats(st, why);
    }
}

/* ------------------------------------------------------------------ expectations */

static bool is_expectation(const struct br_run_statement *st)
{
    return st->statement->verb >= BR_EXPECT_ONE_VIEW && st->statement->verb <= BR_EXPECT_REFUSED;
}

/* With `within`, these wait for a counter to rise. Without, they ask whether it ever has. */
static bool awaits_counter(const struct br_statement *s)
{
    return (s->verb == BR_EXPECT_DROP || s->verb == BR_EXPECT_REFUSED) && s->within > 0;
}

static bool has_each_a_new_refusal(const struct br_run_statement *st)
{
    uint32_t observers = 0, fresh = 0;
    for (uint32_t o = 0; o < st->run->count; o++) {
        struct br_run_node *node = &st->run->nodes[o];
        if (node->refused > node->refused_read)
            node->refused_at = br_run_now(st->run);
        node->refused_read = node->refused;
        bool is_fresh = node->refused > 0 && node->refused_at >= st->statement->at;
        if (!br_run_is_observer(st, o) || !br_run_is_member(st->run, o))
            continue;
        observers++;
        fresh += is_fresh;
    }
    return observers > 0 && fresh == observers;
}

/* Reads the counters. One observer's drop is enough. */
static bool has_counter_risen(struct br_run_statement *st)
{
    if (st->statement->verb == BR_EXPECT_REFUSED)
        return has_each_a_new_refusal(st);
    uint64_t before = st->counter;
    st->counter = count_drops(st);
    return st->counter > before;
}

/* An expectation without a name is about any request of the kind. */
static bool is_requested(const struct br_run_statement *st, enum br_verb verb, const struct bruit_module *module)
{
    const struct br_scenario *scenario = st->run->scenario;
    struct bruit_bytes name = br_bytes(st->statement->text, st->statement->text_size);
    for (uint32_t i = 0; i < scenario->statement_count && br_scenario_carries(scenario, module); i++) {
        const struct br_statement *s = &scenario->statements[i];
        if (s->verb == verb && s->at <= br_run_now(st->run) &&
            (name.size == 0 ||
             br_bytes_equal(br_bytes(s->text, verb == BR_ACT_PUT ? (size_t)s->size : s->text_size), name)))
            return true;
    }
    return false;
}

/* This also keeps shrink.c from removing the request, because the expectation would then fail in other words. */
static const char *hint_of_missing_request(const struct br_run_statement *st)
{
    switch (st->statement->verb) {
    case BR_EXPECT_VALUES:
        return is_requested(st, BR_ACT_PUT, &bruit_kv_module) ? "" : "; it needs the module kv and an earlier put";
    case BR_EXPECT_HEARD:
        return is_requested(st, BR_ACT_EVENT, &bruit_event_module) ? "" : "; it needs the module and such an event";
    case BR_EXPECT_MESSAGES:
    case BR_EXPECT_GAP:
        return is_requested(st, BR_ACT_PUBLISH, &bruit_topic_module) ? "" : "; it needs an earlier publish";
    default: return "";
    }
}

static const char *hint_of_pause(const struct br_run_statement *st)
{
    bool is_of_each = st->statement->verb != BR_EXPECT_ONE_VIEW && st->statement->verb != BR_EXPECT_DROP &&
                      st->statement->verb != BR_EXPECT_TRACE && st->statement->verb != BR_EXPECT_MEMORY;
    for (uint32_t node = 0; node < st->run->count && is_of_each; node++)
        if (br_run_is_observer(st, node) && bruit_sim_condition(st->run->sim, node) == BRUIT_SIM_PAUSED &&
            br_run_has_subject(st, node))
            return "; a paused node counts too, unless \"at\" names only others";
    return "";
}

#define CUT_SHORT "is not so yet, and the run ends before \"within\" is over (make \"for\" longer)"

static void disappointed(struct br_run_statement *st, const char *what, const char *why)
{
    BR_ASSERT(!st->is_over);
    st->is_over = st->has_effect = true;
    br_run_find_line(st->run, st->statement, BR_OUTCOME_STUCK, "what was expected %s: %s%s%s", what, why,
                     hint_of_missing_request(st), hint_of_pause(st));
}

static void judge(struct br_run_statement *st, bool is_end)
{
    const struct br_statement *s = st->statement;
    bruit_time now = br_run_now(st->run);
    char why[WHY_MAX];
    bool held_before = st->held_since != BRUIT_NEVER;
    if (now < s->at) {
        if (is_end)
            disappointed(st, "comes after the end of the run", "make \"for\" longer");
        return;
    }
    st->has_begun = true;
    bool is_held = st->is_seen || holds(st, why), is_due = is_end || now >= s->at + s->within;
    if (!is_held && (held_before || is_due)) {
        if (s->verb == BR_EXPECT_ONE_VIEW)
            explain_dissent(st->run, why);
        if (!held_before && now < s->at + s->within)
            disappointed(st, CUT_SHORT, why);
        else
            disappointed(st, held_before ? "did not last" : "is not so", why);
        return;
    }
    if (awaits_counter(s) && !held_before) {
        bool has_new_case = has_counter_risen(st);
        bool is_met_by_old = is_held && br_run_has_witness(st);
        st->is_seen = is_met_by_old && s->verb == BR_EXPECT_DROP; /* a refusal is asked of each, also at the deadline */
        is_held = is_held && has_new_case;
        if (is_met_by_old)
            st->hindrance = "only what happened before its time meets it; leave \"within\" out if that is meant";
        if (is_met_by_old && !is_held && is_end && now < s->at + s->within) {
            disappointed(st, CUT_SHORT, "there is only a case from before its time");
            return;
        }
    }
    /* What is true only because nobody is there to say otherwise is not met. At its deadline it gets a warning. */
    bool has_witness = is_held && br_run_has_witness(st);
    if (is_end && !has_witness && !held_before && !st->is_seen && now < s->at + s->within) {
        disappointed(st, "is not so yet, and the run ends before \"within\" is over", "no observer runs at the end");
        return;
    }
    if (has_witness && !held_before) {
        st->held_since = now;
        st->has_effect = true;
    }
    st->was_unobserved |= held_before && !has_witness && now - st->held_since < s->stays;
    st->is_over = st->held_since == BRUIT_NEVER ? is_due : now - st->held_since >= s->stays;
}

void br_run_judge(struct br_run *run, bool is_end)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        struct br_run_statement *st = &run->statements[i];
        br_run_note_observers(st);
        if (awaits_counter(st->statement) && br_run_now(run) < st->statement->at)
            (void)has_counter_risen(st); /* what has risen by now is old */
        if (is_expectation(st) && !st->is_over && (is_end || br_run_now(run) >= st->statement->at))
            judge(st, is_end);
    }
}

static bool is_pending(const struct br_run_statement *st)
{
    return st->has_begun && !st->is_over;
}

static bool is_about_beliefs(const struct br_run_statement *st)
{
    return st->statement->verb == BR_EXPECT_STATE || st->statement->verb == BR_EXPECT_ONE_VIEW;
}

void br_run_judge_moment(struct br_run *run)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        struct br_run_statement *st = &run->statements[i];
        if (is_pending(st) && (run->has_news || !(is_about_beliefs(st) || br_run_lists_still_hold(st))))
            judge(st, false);
    }
    run->has_news = false;
}

static bool is_staying_belief(const struct br_run_statement *st)
{
    return is_about_beliefs(st) && is_pending(st) && st->held_since != BRUIT_NEVER;
}

static void judge_staying_beliefs(struct bruit_sim *sim, void *context)
{
    struct br_run *run = context;
    (void)sim;
    for (uint32_t i = 0; i < run->scenario->statement_count && run->has_news; i++)
        if (is_staying_belief(&run->statements[i]))
            judge(&run->statements[i], false);
    run->has_news = false;
}

void br_run_judge_process(struct br_run *run)
{
    run->has_news = true;
    if (run->capacity <= BR_TRUTH_NODES_MAX) /* each moment is judged anyway */
        return;
    for (uint32_t i = 0; i < run->scenario->statement_count; i++)
        if (is_staying_belief(&run->statements[i])) {
            /* After the other actions of this moment. Without memory, the next tick judges. */
            (void)bruit_sim_at(run->sim, br_run_now(run), judge_staying_beliefs, run);
            return;
        }
}

bruit_time br_run_undecided_until(const struct br_run *run)
{
    bruit_time until = 0;
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        const struct br_statement *s = run->statements[i].statement;
        bool is_endless = s->verb >= BR_NEVER_CHANGE && s->until == BRUIT_NEVER;
        if (!is_expectation(&run->statements[i]))
            until = br_time_max(until, br_time_max(is_endless ? 0 : br_statement_end(s), 1)); /* at least one step */
    }
    return until;
}

bool br_run_is_decided(const struct br_run *run)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++)
        if (is_expectation(&run->statements[i]) && !run->statements[i].is_over)
            return false;
    return true;
}

bool br_run_has_pending(const struct br_run *run)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++)
        if (is_pending(&run->statements[i]))
            return true;
    return false;
}

bruit_time br_run_next_judging(const struct br_run *run)
{
    bruit_time next = BRUIT_NEVER, tick = (br_run_now(run) / JUDGE_EVERY + 1) * JUDGE_EVERY;
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        const struct br_run_statement *st = &run->statements[i];
        const struct br_statement *s = st->statement;
        /* A prohibition may be over before the next look, and a counter is read just before its time. */
        bruit_time start = s->verb >= BR_NEVER_CHANGE ? br_time_max(s->at, 1)
                           : awaits_counter(s)        ? br_time_since(1, s->at)
                                                      : 0;
        if (start > br_run_now(run))
            next = br_time_min(next, start);
        if (!is_expectation(st) || st->is_over)
            continue;
        bruit_time end = st->held_since == BRUIT_NEVER ? s->at + s->within : st->held_since + s->stays;
        next = br_time_min(next, st->has_begun ? br_time_min(end, tick) : s->at);
    }
    return br_time_max(next, br_run_now(run));
}

/* Events name a member, and `first` is the first node with that name. Its clones have it too. */
static bool is_name_of_subject(const struct br_run_statement *st, uint32_t first)
{
    const struct br_run *run = st->run;
    for (uint32_t i = run->scenario->config.nodes; i < run->count; i++)
        if (st->subjects[i] && bruit_sim_named(run->sim, bruit_sim_name(run->sim, i)) == first)
            return true;
    return st->subjects[first];
}

/* One look-up tells whether this change may end a belief that must stay. */
static bool may_end_belief(const struct br_run_statement *st, uint32_t node, uint32_t about)
{
    if (!is_staying_belief(st) || about == BRUIT_SIM_NOBODY || about == node || !br_run_is_observer(st, node))
        return false;
    int state = bruit_sim_belief(st->run->sim, node, about);
    if (st->statement->verb == BR_EXPECT_STATE)
        return is_name_of_subject(st, about) && !fits(st->statement->number, state);
    return !fits(bruit_sim_engine(st->run->sim, about) != NULL ? (uint32_t)BRUIT_ALIVE : BR_STATE_GONE, state);
}

/* ------------------------------------------------------------------ what must never be */

static bool is_in_time(const struct br_run *run, const struct br_statement *s)
{
    bruit_time now = br_run_now(run);
    return now >= s->at && now < s->until;
}

void br_run_judge_told(struct br_run *run, uint32_t node, const struct br_told_change *told)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        struct br_run_statement *st = &run->statements[i];
        const struct br_statement *s = st->statement;
        if (may_end_belief(st, node, told->about))
            judge(st, false);
        if (s->verb != BR_NEVER_CHANGE || !(told->changes & s->number) || told->about == BRUIT_SIM_NOBODY)
            continue;
        if (!is_name_of_subject(st, told->about) || !br_run_is_observer(st, node) || !is_in_time(run, s) ||
            br_run_have_one_name(run, node, told->about))
            continue;
        st->has_effect = true; /* also at a process that is leaving */
        br_run_find_line(run, s, BR_OUTCOME_WRONG, "n%u was told: n%u %s (incarnation %u)", (unsigned)node,
                         (unsigned)told->about, s->word, (unsigned)told->member.incarnation);
    }
}

void br_run_judge_trace(struct br_run *run, uint32_t node, const struct bruit_trace_record *record)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        struct br_run_statement *st = &run->statements[i];
        const struct br_statement *s = st->statement;
        if ((s->verb != BR_NEVER_TRACE && s->verb != BR_EXPECT_TRACE) || s->number != record->id ||
            !br_run_is_observer(st, node))
            continue;
        if (s->verb == BR_EXPECT_TRACE) {
            st->is_seen = st->is_seen || br_run_now(run) >= s->at;
        } else if (is_in_time(run, s)) {
            char text[200];
            st->has_effect = true;
            (void)bruit_trace_text(record, text, sizeof text);
            br_run_find_line(run, s, BR_OUTCOME_WRONG, "n%u wrote: %s", (unsigned)node, text);
        }
    }
}
