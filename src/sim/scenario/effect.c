/*
 * Finds statements that prove nothing: faults that hit no node, and expectations that no node could disappoint.
 *
 * They are warnings and not findings, because a set such as "20% but n1" may be empty for one seed only.
 */
#include "sim/scenario/faults.h"
#include "sim/scenario/run.h"

#include "base/bytes.h"
#include "base/check.h"
#include "sim/world/script.h"

#include <bruit/bruit.h>

/* Without this module a node can neither do nor observe what the statement says; or NULL. */
static const struct bruit_module *module_of(enum br_verb verb)
{
    switch (verb) {
    case BR_ACT_FORGET:
    case BR_EXPECT_LISTED: return &bruit_status_module;
    case BR_ACT_WITHDRAW:
    case BR_EXPECT_SERVICE: return &bruit_service_module;
    case BR_ACT_EVENT: return &bruit_event_module;
    case BR_ACT_QUERY: return &bruit_query_module;
    case BR_ACT_PUT:
    case BR_EXPECT_VALUES: return &bruit_kv_module;
    case BR_ACT_PUBLISH:
    case BR_EXPECT_MESSAGES:
    case BR_EXPECT_GAP: return &bruit_topic_module;
    default: return NULL;
    }
}

bool br_statement_is_void(const struct br_statement *s)
{
    switch (s->verb) {
    case BR_ACT_CPU: return s->time == 0;
    case BR_ACT_MEMORY: return s->number == 0;
    case BR_ACT_BANDWIDTH: return s->size == 0;
    case BR_ACT_CLOCK:
    case BR_ACT_WALL: return s->jump == 0 && s->drift == 0;
    default: return false;
    }
}

/* A fault of the size 0 does something only in the place of a larger one. */
static bool replaces_fault(const struct br_run_statement *st, uint32_t node)
{
    const struct br_scenario *scenario = st->run->scenario;
    enum br_verb verb = st->statement->verb;
    for (uint32_t i = 0; i < scenario->statement_count && (verb != BR_ACT_CLOCK || st->statement->sets_drift); i++) {
        const struct br_statement *s = &scenario->statements[i];
        if (s->verb != verb || br_statement_is_void(s))
            continue;
        if (verb == BR_ACT_WALL /* it never ends */
                ? s->at <= br_run_now(st->run) && br_scenario_has(scenario, &s->who, scenario->config.seed, node)
                : br_faults_lies_on(&st->run->statements[i], node))
            return true;
    }
    return verb == BR_ACT_BANDWIDTH && scenario->config.bandwidth_up != 0;
}

static bool names_other(const struct br_run_statement *st, uint32_t node)
{
    return br_run_first(st->run, &st->statement->whom, node) != BRUIT_SIM_NOBODY;
}

/* These also apply to later processes, so they ask nothing of the present one. But Serf knows none of them. */
static bool needs_bruit(enum br_verb verb)
{
    return verb == BR_ACT_KEEP || verb == BR_ACT_JUDGE || verb == BR_ACT_TLS || verb == BR_ACT_CERTIFY ||
           verb == BR_ACT_TRUST;
}

/* These lie on the machine, and are felt only by a process: the present one, or one that starts while they last. */
static bool needs_process(const struct br_statement *s)
{
    return !br_statement_is_void(s) &&
           (s->verb == BR_ACT_CPU || s->verb == BR_ACT_STARVE || s->verb == BR_ACT_MEMORY || s->verb == BR_ACT_CLOCK);
}

static bool is_request(enum br_verb verb)
{
    return module_of(verb) != NULL || verb == BR_ACT_META || verb == BR_ACT_THROW;
}

static bool act_has_effect(const struct br_run_statement *st, uint32_t node)
{
    const struct br_run *run = st->run;
    bool runs = bruit_sim_engine(run->sim, node) != NULL;
    bool is_awake = bruit_sim_condition(run->sim, node) == BRUIT_SIM_RUNNING;
    bool takes_requests = is_awake && br_run_is_member(run, node);
    switch (st->statement->verb) {
    case BR_ACT_START: return !runs;
    case BR_ACT_CLONE: return node == st->nodes[0];
    case BR_ACT_KILL:
    case BR_ACT_PAUSE:
    case BR_ACT_FLUSH: return runs;
    case BR_ACT_RESUME:
        return br_run_fault_of(run, BR_ACT_PAUSE, node) != NULL || br_run_fault_of(run, BR_ACT_SUSPEND, node) != NULL;
    case BR_ACT_THROW: return is_awake;
    case BR_ACT_LEAVE:
    case BR_ACT_STOP:
    case BR_ACT_META:
    case BR_ACT_WITHDRAW:
    case BR_ACT_EVENT:
    case BR_ACT_PUBLISH:
    case BR_ACT_QUERY: return takes_requests;
    case BR_ACT_PUT:
        return takes_requests && (!st->statement->has_whom ||
                                  br_run_first(run, &st->statement->whom, BRUIT_SIM_NOBODY) != BRUIT_SIM_NOBODY);
    case BR_ACT_JOIN: return br_run_is_member(run, node) && names_other(st, node); /* if paused, when it goes on */
    case BR_ACT_FORGET: return takes_requests && names_other(st, node);
    case BR_ACT_MOVE: return !st->statement->has_whom || names_other(st, node);
    case BR_ACT_REPLACE:
        return names_other(st, node) && !run->nodes[br_run_first(run, &st->statement->whom, node)].is_retired;
    case BR_ACT_KEY:
    case BR_ACT_REVOKE:
    case BR_ACT_UNREVOKE: return false; /* until a member has taken it */
    default:                            /* it changes the machine, also for a process that starts later */
        return !br_statement_is_void(st->statement) || replaces_fault(st, node);
    }
}

bool br_run_lacks_module_for(const struct br_run_statement *st, uint32_t node)
{
    const struct bruit_module *module = module_of(st->statement->verb);
    return module != NULL && !br_run_has_module(st->run, node, module);
}

void br_run_note_act(struct br_run_statement *st, uint32_t node)
{
    BR_ASSERT(node < st->run->count);
    if (st->has_effect)
        return;
    if (needs_bruit(st->statement->verb) && br_scenario_is_serf(st->run->scenario, node)) {
        st->hindrance = "its nodes are like Serf, which has neither topics nor TLS";
        return;
    }
    if (needs_process(st->statement) && bruit_sim_engine(st->run->sim, node) == NULL) {
        st->hindrance = "no process runs on its nodes while it lasts";
        return;
    }
    if (!act_has_effect(st, node)) {
        if (is_request(st->statement->verb) && bruit_sim_condition(st->run->sim, node) == BRUIT_SIM_PAUSED)
            st->hindrance = "its node is paused at that time, and takes no request";
        else if (is_request(st->statement->verb) && bruit_sim_engine(st->run->sim, node) != NULL &&
                 !br_run_is_member(st->run, node))
            st->hindrance = "its node is leaving or stopping at that time, and takes no request";
        return;
    }
    st->has_effect = !br_run_lacks_module_for(st, node);
    if (br_scenario_is_serf(st->run->scenario, node) && st->run->scenario->is_like_agent)
        st->hindrance = "its nodes lack the module for it, since they are like Serf";
    else
        st->hindrance = "its nodes lack the module for it; name that in \"modules\", or write \"like agent\"";
}

void br_run_note_faults_felt(struct br_run *run, uint32_t node)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++) {
        struct br_run_statement *st = &run->statements[i];
        if (br_faults_lies_on(st, node) && br_run_fault_of(run, st->statement->verb, node) != st->statement)
            continue; /* a later one applies */
        for (uint32_t place = st->undone; needs_process(st->statement) && place < st->next; place++)
            st->has_effect |= st->nodes[place] == node;
    }
}

void br_run_note_refusal(struct br_run_statement *st, uint32_t node, bool had_effect)
{
    const struct br_scenario *scenario = st->run->scenario;
    const struct br_statement *shortage = br_run_fault_of(st->run, BR_ACT_MEMORY, node);
    if (shortage != NULL && !br_statement_is_void(shortage))
        return; /* the scenario has asked for that */
    for (uint32_t i = 0; i < scenario->statement_count; i++)
        if (scenario->statements[i].verb == BR_EXPECT_REFUSED && st->run->statements[i].observers[node])
            return;
    bool names_owner = st->statement->verb == BR_ACT_PUT && st->statement->has_whom;
    uint32_t owner = names_owner ? br_run_first(st->run, &st->statement->whom, BRUIT_SIM_NOBODY) : node;
    st->has_effect = had_effect;
    st->shortfall = "the engines refused some of its requests; if that is meant, write \"expect refused\"";
    if (owner != node && bruit_sim_belief(st->run->sim, node, owner) < 0)
        st->hindrance = "its node does not know the owner, and refused it; if that is meant, write \"expect refused\"";
    else
        st->hindrance = "the engines refused it, for example for its size; if that is meant, write \"expect refused\"";
}

/* Has a replacement deleted all hosts on this side of a rule? */
static bool is_deleted(const struct br_run *run, const struct bruit_sim_set *side)
{
    uint32_t named = 0, all = 0;
    for (size_t i = 0; i < side->count; i++)
        named += !run->nodes[side->nodes[i]].is_retired;
    for (uint32_t node = 0; node < run->count && side->complement; node++)
        all += !run->nodes[node].is_retired;
    return side->complement ? named == all && side->count < run->count : named == 0 && side->count > 0;
}

void br_run_note_added_node(struct br_run *run)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++)
        run->statements[i].has_effect |= run->statements[i].has_rule && run->statements[i].covers_later_nodes;
}

void br_run_note_rule(struct br_run_statement *st, const struct bruit_sim_rule *rule, bool covers_later_nodes)
{
    const struct bruit_sim_set *from = &rule->from, *to = &rule->to;
    BR_ASSERT(!from->complement);
    bool harms_streams = rule->block || rule->loss > 0 || rule->delay > 0 || rule->jitter > 0 || rule->clog > 0;
    if (!harms_streams && rule->duplicate == 0 && rule->corrupt == 0 && rule->mtu == 0)
        st->hindrance = "a fault of the size 0 changes no packet";
    else if (!harms_streams && rule->traffic == BRUIT_SIM_STREAMS)
        st->hindrance = "simulated streams do not suffer from this fault; use \"lose\" or \"delay\" for them";
    else if (is_deleted(st->run, from) || is_deleted(st->run, to))
        st->hindrance = "its nodes were replaced for good; a new host has a number of its own";
    else if (rule->pairs == 0)
        st->hindrance = "it hits no link; the share of \"pairs\" is 0";
    if (st->hindrance != NULL || from->count == 0 || to->count == 0)
        return;
    st->covers_later_nodes = covers_later_nodes;
    if (to->complement)
        st->has_effect = to->count < st->run->count;
    else
        st->has_effect = from->count > 1 || to->count > 1 || from->nodes[0] != to->nodes[0];
    if (st->has_effect && rule->pairs < BRUIT_SIM_MILLION && !br_sim_rule_hits_link(st->run->sim, st->rule)) {
        st->has_effect = false;
        st->hindrance = "it hits no link; the share of \"pairs\" is drawn from the seed and may be empty";
    }
}

bool br_run_have_one_name(const struct br_run *run, uint32_t a, uint32_t b)
{
    uint32_t nodes = run->scenario->config.nodes; /* a clone is an added node */
    return a == b ||
           ((a >= nodes || b >= nodes) && br_bytes_equal(bruit_sim_name(run->sim, a), bruit_sim_name(run->sim, b)));
}

static bool has_name_run(const struct br_run *run, uint32_t node)
{
    bool has_run = bruit_sim_starts(run->sim, node) > 0;
    for (uint32_t i = 0; i < run->count && run->scenario->clones > 0 && !has_run; i++)
        has_run = br_run_have_one_name(run, i, node) && bruit_sim_starts(run->sim, i) > 0;
    return has_run;
}

bool br_run_has_subject(const struct br_run_statement *st, uint32_t observer)
{
    enum br_verb verb = st->statement->verb;
    bool names_subjects =
        verb == BR_EXPECT_STATE || verb == BR_EXPECT_LISTED || verb == BR_EXPECT_SERVICE || verb == BR_NEVER_CHANGE;
    if (verb == BR_EXPECT_ANSWERED)
        return !st->run->nodes[observer].is_asking || st->run->nodes[observer].has_asked_others;
    if (!names_subjects && verb != BR_EXPECT_ONE_VIEW)
        return true;
    /* Nobody is told anything of a node that has never run, unless it is forged. */
    bool needs_start = verb == BR_NEVER_CHANGE && !st->run->is_forgeable;
    for (uint32_t i = 0; i < st->run->count; i++)
        if ((names_subjects ? st->subjects[i] && !br_run_have_one_name(st->run, i, observer) : i != observer) &&
            (!needs_start || has_name_run(st->run, i)))
            return true;
    return false;
}

static bool is_witness(const struct br_run_statement *st, uint32_t node)
{
    /* `one view` is about all processes, and `memory` asks nothing of a process but its size. */
    bool is_asleep = bruit_sim_condition(st->run->sim, node) == BRUIT_SIM_PAUSED &&
                     st->statement->verb != BR_EXPECT_ONE_VIEW && st->statement->verb != BR_EXPECT_MEMORY;
    /* A prohibition also counts a process that is leaving or stopping. */
    bool is_there = st->statement->verb >= BR_NEVER_CHANGE ? bruit_sim_engine(st->run->sim, node) != NULL
                                                           : br_run_is_member(st->run, node);
    return (st->observers == NULL || st->observers[node]) && is_there && !is_asleep &&
           !br_run_lacks_module_for(st, node) && br_run_has_subject(st, node);
}

bool br_run_has_witness(const struct br_run_statement *st)
{
    if (st->is_seen || st->statement->verb == BR_EXPECT_DROP)
        return true; /* it is asked only after a record or a drop, whose process may have ended since */
    for (uint32_t i = 0; i < st->run->count; i++)
        if (is_witness(st, i))
            return true;
    return false;
}

static bool is_unobserved_prohibition(const struct br_run_statement *st)
{
    const struct br_statement *s = st->statement;
    bruit_time now = br_run_now(st->run);
    return s->verb >= BR_NEVER_CHANGE && !st->has_effect && now >= s->at && now < s->until;
}

void br_run_note_observers(struct br_run_statement *st)
{
    if (is_unobserved_prohibition(st))
        st->has_effect = br_run_has_witness(st);
}

static void note_all_observers(struct bruit_sim *sim, void *context)
{
    struct br_run *run = context;
    (void)sim;
    for (uint32_t i = 0; i < run->scenario->statement_count; i++)
        br_run_note_observers(&run->statements[i]);
}

void br_run_note_observers_after_moment(struct br_run *run)
{
    for (uint32_t i = 0; i < run->scenario->statement_count; i++)
        if (is_unobserved_prohibition(&run->statements[i])) {
            (void)bruit_sim_at(run->sim, br_run_now(run), note_all_observers, run); /* else the next look notes them */
            return;
        }
}

static bool has_turns_left(const struct br_run_statement *st)
{
    return st->statement->verb < BR_ACT_RULE && st->statement->every == 0 && st->next < st->count;
}

/* It expects that there is nothing, and no line could bring anything about: a typing error would pass. */
static bool expects_what_nobody_writes(const struct br_run_statement *st)
{
    const struct br_statement *s = st->statement;
    bool is_of_key = s->verb == BR_EXPECT_VALUES && s->number == 0;
    if (!is_of_key && (s->verb != BR_EXPECT_MESSAGES || s->size > 0))
        return false;
    for (uint32_t i = 0; i < st->run->scenario->statement_count; i++) {
        const struct br_statement *other = &st->run->scenario->statements[i];
        if (other->verb == (is_of_key ? BR_ACT_PUT : BR_ACT_PUBLISH) &&
            (!is_of_key || br_bytes_equal(br_bytes(other->text, (size_t)other->size), br_bytes(s->text, s->text_size))))
            return false;
    }
    return true;
}

const char *br_run_warning(const struct br_run_statement *st)
{
    const struct br_statement *s = st->statement;
    bool is_prohibition = s->verb >= BR_NEVER_CHANGE;
    bool is_expectation = s->verb >= BR_EXPECT_ONE_VIEW && !is_prohibition;
    if (s->at >= br_run_now(st->run) && !st->is_over && !(is_prohibition && st->has_effect))
        return st->run->was_decided_early ? "\"until decided\" ends the run by its time; expect something later"
                                          : "the run ends before its time, or at that instant; make \"for\" longer";
    if (is_expectation && !st->is_over && !st->has_effect)
        return "the run ends before it is judged; make \"for\" longer";
    if (is_prohibition && s->until <= s->at)
        return "\"until\" is not after \"from\", so it never applies";
    if (st->has_effect && expects_what_nobody_writes(st))
        return s->verb == BR_EXPECT_VALUES ? "no line writes that key" : "no line publishes a message";
    if (s->if_absent && st->has_effect && !st->has_written)
        return "the key has a value already, or the engines refused it";
    if (st->has_effect || has_turns_left(st))
        return NULL;
    if (st->hindrance != NULL)
        return st->hindrance;
    if (s->verb == BR_EXPECT_LISTED || s->verb == BR_EXPECT_SERVICE)
        return "it is about no other node, or at its deadline none of its observers runs and has the module for it";
    if (is_expectation && module_of(s->verb) != NULL)
        return "none of its observers runs and has the module for it at its deadline; a paused one does not count";
    if (s->verb == BR_NEVER_CHANGE)
        return "it is about no other node that has run, or none of its observers runs; a paused one does not count";
    if (is_expectation && s->verb != BR_EXPECT_STATE && s->verb != BR_EXPECT_ONE_VIEW && s->verb != BR_EXPECT_ANSWERED)
        return "none of its observers runs at its deadline; a paused one does not count";
    if (is_expectation || is_prohibition)
        return "it is about no other node, or none of its observers runs; a paused one does not count";
    if (s->verb == BR_ACT_RULE)
        return "it hits no link; each side needs a node that the other lacks";
    if (s->verb == BR_ACT_DROP)
        return "no such datagram is sent from its time on";
    if (s->verb > BR_ACT_RULE)
        return NULL; /* heal, network and calm name no nodes */
    if (st->count == 0)
        return "it names no node; a share is rounded, a zone may be empty, and what \"but\" leaves depends on "
               "the seed";
    if (br_statement_is_void(s))
        return "a fault of the size 0 changes nothing";
    if (s->verb == BR_ACT_REVOKE || s->verb == BR_ACT_UNREVOKE)
        return "no node has taken a note: one behind \"by\" must run with TLS, and only a revocation can be undone";
    if (s->verb == BR_ACT_REPLACE)
        return "it names no other node behind \"by\" that exists at that time";
    if (s->verb == BR_ACT_LEAVE || s->verb == BR_ACT_STOP)
        return "none of its nodes runs at that time; one that is paused or stops already does not take it";
    return s->verb == BR_ACT_START    ? "all of its nodes run already, or were replaced for good"
           : s->verb == BR_ACT_RESUME ? "none of its nodes is paused or suspended; \"heal\" ends a freeze"
                                      : "none of its nodes runs at that time, or it names no other one that exists";
}

/* The other side of these is one node. */
static bool takes_first(const struct br_statement *s)
{
    return s->has_whom &&
           (s->verb == BR_ACT_REPLACE || s->verb == BR_ACT_MOVE || s->verb == BR_ACT_THROW || s->verb == BR_ACT_PUT);
}

void br_run_count_named(struct br_run_statement *st)
{
    const struct br_scenario *scenario = st->run->scenario;
    const struct br_statement *s = st->statement;
    st->named = st->others = 0;
    for (uint32_t i = 0; i < st->count && st->nodes[i] < st->run->count; i++)
        st->named += !st->run->nodes[st->nodes[i]].is_retired;
    bool counts_itself = st->count > 1 || s->verb == BR_ACT_THROW || s->verb == BR_ACT_PUT || s->verb == BR_ACT_SEED;
    uint32_t end = s->verb == BR_ACT_SEED ? st->run->capacity : st->run->count; /* seeds are looked up again */
    for (uint32_t i = 0; i < end && st->count > 0; i++)
        st->others +=
            br_scenario_has(scenario, &s->whom, scenario->config.seed, i) && (counts_itself || i != st->nodes[0]);
}

const char *br_run_shortfall(const struct br_run_statement *st)
{
    const struct br_statement *s = st->statement;
    if (s->stays > 0 && !st->is_over)
        return "the run ends before \"stays\" is over; make \"for\" longer";
    if (st->was_unobserved)
        return "for some of \"stays\", none of its observers runs";
    if (st->shortfall != NULL)
        return st->shortfall;
    if (s->verb >= BR_NEVER_CHANGE && s->until == BRUIT_NEVER && st->run->was_decided_early)
        return "\"until decided\" ends the run without waiting for it; give it an \"until\"";
    if (s->verb >= BR_NEVER_CHANGE && s->until != BRUIT_NEVER && s->until > br_run_now(st->run))
        return "the run ends before \"until\"; make \"for\" longer";
    if (has_turns_left(st))
        return "the run ends before all its nodes have had their turn; make \"for\" longer";
    if (s->verb == BR_ACT_CLONE && st->named > 1)
        return "it copies only its first node; write a line for each";
    if (s->every > 0 && st->rounds * s->every < s->length)
        return "the run ends before its last repetition; make \"for\" longer";
    bool joins = s->verb == BR_ACT_JOIN || s->join == BR_JOIN_WHOM;
    if (st->count > 0 && (s->verb == BR_ACT_SEED || takes_first(s)) && st->others == 0)
        return "it names no other node; a share is rounded";
    if (st->count == 0 || !(joins || takes_first(s)) || st->others < 2)
        return NULL;
    if (takes_first(s))
        return "it takes only the first of the nodes behind \"by\", \"to\" or \"from\"; write a line for each";
    return "each node asks only the first of the others to let it join; write a line for each, or use \"seed\"";
}
