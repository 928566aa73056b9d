/*
 * Finds statements that prove nothing: faults that hit no node, and expectations that no node could disappoint.
 *
 * They are warnings and not findings, because a share such as 5% may be empty for one seed and not for the next.
 */
#include "sim/scenario/run.h"

#include "base/check.h"

#include <bruit/bruit.h>

/* Without this module a node can neither do nor observe what the statement says; or NULL. */
static const struct bruit_module *module_of(enum br_verb verb)
{
    switch (verb) {
    case BR_ACT_FORGET: return &bruit_status_module;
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

static bool act_has_effect(const struct br_run_statement *st, uint32_t node)
{
    const struct br_run *run = st->run;
    bool runs = bruit_sim_engine(run->sim, node) != NULL;
    bool is_awake = bruit_sim_condition(run->sim, node) == BRUIT_SIM_RUNNING;
    bool takes_requests = is_awake && br_run_is_member(run, node);
    switch (st->statement->verb) {
    case BR_ACT_START: return !runs;
    case BR_ACT_KILL:
    case BR_ACT_PAUSE:
    case BR_ACT_SUSPEND:
    case BR_ACT_FLUSH: return runs;
    case BR_ACT_RESUME: return runs && !is_awake;
    case BR_ACT_THROW: return is_awake;
    case BR_ACT_LEAVE:
    case BR_ACT_STOP:
    case BR_ACT_META:
    case BR_ACT_EVENT:
    case BR_ACT_PUT:
    case BR_ACT_PUBLISH:
    case BR_ACT_QUERY: return takes_requests;
    case BR_ACT_JOIN:
    case BR_ACT_FORGET:
        return takes_requests && br_run_first(run, &st->statement->whom, node) != BRUIT_SIM_NOBODY;
    case BR_ACT_KEY:
    case BR_ACT_REVOKE:
    case BR_ACT_UNREVOKE: return false; /* until a member has taken it */
    default: return true; /* it changes the machine, also for a process that starts later */
    }
}

void br_run_note_act(struct br_run_statement *st, uint32_t node)
{
    BR_ASSERT(node < st->run->count);
    const struct bruit_module *module = module_of(st->statement->verb);
    if (st->has_effect || !act_has_effect(st, node))
        return;
    st->has_effect = module == NULL || br_run_has_module(st->run, node, module);
    st->hindrance = "its nodes lack the module for it; name that in \"modules\", or write \"like agent\"";
}

void br_run_note_rule(struct br_run_statement *st, const struct bruit_sim_rule *rule)
{
    const struct bruit_sim_set *from = &rule->from, *to = &rule->to;
    BR_ASSERT(!from->complement);
    bool harms_streams = rule->block || rule->loss > 0 || rule->delay > 0 || rule->jitter > 0 || rule->clog > 0;
    if (!harms_streams && rule->duplicate == 0 && rule->corrupt == 0 && rule->mtu == 0)
        st->hindrance = "a fault of the size 0 changes no packet";
    else if (!harms_streams && rule->traffic == BRUIT_SIM_STREAMS)
        st->hindrance = "TCP hides this fault from streams; use \"lose\" or \"delay\" for them";
    if (st->hindrance != NULL || from->count == 0 || to->count == 0 || rule->pairs == 0)
        return;
    if (to->complement)
        st->has_effect = to->count < st->run->count;
    else
        st->has_effect = from->count > 1 || to->count > 1 || from->nodes[0] != to->nodes[0];
}

/* Some statements are about other nodes than the observer: is there one? */
static bool has_subject(const struct br_run_statement *st, uint32_t observer)
{
    enum br_verb verb = st->statement->verb;
    bool names_subjects = verb == BR_EXPECT_STATE || verb == BR_NEVER_CHANGE;
    if (verb == BR_EXPECT_ANSWERED)
        return bruit_member_alive_count(bruit_sim_engine(st->run->sim, observer)) > 1;
    if (!names_subjects && verb != BR_EXPECT_ONE_VIEW)
        return true;
    for (uint32_t i = 0; i < st->run->count; i++)
        if (i != observer && (!names_subjects || st->subjects[i]))
            return true;
    return false;
}

static bool is_witness(const struct br_run_statement *st, uint32_t node)
{
    const struct bruit_module *module = module_of(st->statement->verb);
    return (st->observers == NULL || st->observers[node]) && br_run_is_member(st->run, node) &&
           (module == NULL || br_run_has_module(st->run, node, module)) && has_subject(st, node);
}

bool br_run_has_witness(const struct br_run_statement *st)
{
    if (st->is_seen)
        return true; /* its writer may have ended since */
    for (uint32_t i = 0; i < st->run->count; i++)
        if (is_witness(st, i))
            return true;
    return false;
}

void br_run_note_observers(struct br_run_statement *st)
{
    const struct br_statement *s = st->statement;
    if (s->verb >= BR_NEVER_CHANGE && !st->has_effect && br_run_now(st->run) >= s->at)
        st->has_effect = br_run_has_witness(st);
}

const char *br_run_warning(const struct br_run_statement *st)
{
    const struct br_statement *s = st->statement;
    bool is_prohibition = s->verb >= BR_NEVER_CHANGE;
    bool is_expectation = s->verb >= BR_EXPECT_ONE_VIEW && !is_prohibition;
    if (s->at >= br_run_now(st->run) && !st->is_over)
        return "the run ends before its time; make \"for\" longer";
    if (is_expectation && !st->is_over)
        return "the run ends before \"stays\" is over; make \"for\" longer";
    if (is_prohibition && s->until <= s->at)
        return "\"until\" is not after \"from\", so it never applies";
    if (st->has_effect)
        return NULL;
    if (st->hindrance != NULL)
        return st->hindrance;
    if (is_expectation && module_of(s->verb) != NULL)
        return "none of its observers runs and has the module for it";
    if (is_expectation || is_prohibition)
        return "it is about no other node, or none of its observers runs";
    if (s->verb == BR_ACT_RULE)
        return "it hits no link; each side needs a node that the other lacks";
    if (s->verb > BR_ACT_RULE)
        return NULL; /* heal, network and calm name no nodes */
    if (st->count == 0)
        return "it names no node; a share is drawn from the seed and may be empty";
    if (s->verb == BR_ACT_REVOKE || s->verb == BR_ACT_UNREVOKE)
        return "no node has taken a note: one behind \"by\" must run with TLS, and only a revocation can be undone";
    return s->verb == BR_ACT_START    ? "all of its nodes run already"
           : s->verb == BR_ACT_RESUME ? "none of its nodes is paused"
                                      : "none of its nodes runs at that time, or it names no other node";
}
