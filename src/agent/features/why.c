/* The command `why` (docs/reference/rpc.md): the evidence in the journal, and what the agent concludes from it now. */
#include "agent/features/list.h"

#include "agent/common/host.h"
#include "agent/history/journal.h"
#include "engine/progress.h"
#include "engine/tls/view.h"
#include "member/cause.h"

/* A link that fails less often may only have met a restart. */
#define LINK_FAILURES_MIN 3

struct why_args {
    struct bruit_bytes name;
    bool wants_earlier; /* the doctor does not, because it must not blame this run for the one before */
};

static const struct br_mp_field fields[] = {BR_RPC_FIELD(why_args, name, "Name", TEXT, 0),
                                            BR_RPC_FIELD(why_args, wants_earlier, "Earlier", FLAG, BR_MP_NO_PLACE)};

/* A member's status in Serf's word, or "suspect", which Serf hides; "" for an unknown member. */
static const char *member_status_text(const struct bruit_engine *engine, struct bruit_bytes name)
{
    struct bruit_status_member entry;
    struct bruit_member member;
    if (bruit_member_get(engine, bruit_member_find(engine, name), &member) == 0 && member.state == BRUIT_SUSPECT)
        return "suspect";
    return bruit_status_find(engine, name, &entry) == 0 ? bruit_status_text(entry.status) : "";
}

/* Ends the list whose key begins at `start`, or takes the key back if the list is empty. */
static void end_optional_list(struct br_blob *out, size_t start, size_t list)
{
    if (out->size == list)
        out->size = start;
    else
        br_rpc_end_array(out, list);
}

static void write_failures(struct br_blob *out, const struct bruit_engine *engine, struct bruit_bytes name)
{
    struct bruit_status_member member;
    char evidence[BR_EVIDENCE_TEXT_MAX];
    size_t start = out->size, list = br_rpc_begin(out, "Failures");
    for (size_t at = 0; bruit_status_next(engine, &at, &member);) {
        if (member.status != BRUIT_STATUS_FAILED || (name.size > 0 && !br_bytes_equal(name, member.name)))
            continue;
        br_pack_map(out, NULL, 3);
        br_pack_string(out, "Cause", bruit_cause_text(member.cause));
        br_pack_string(out, "Evidence", br_evidence_format(member.cause, member.evidence, evidence));
        br_pack_text(out, "Name", member.name);
    }
    end_optional_list(out, start, list);
}

static void write_reach(struct br_blob *out, const struct bruit_engine *engine)
{
    struct bruit_reach reach;
    bruit_reach_get(engine, &reach);
    br_pack_bool(out, "Majority", !bruit_status_is_in_doubt(engine, br_bytes_text(""))); /* counts the written off */
    if (reach.total == 1)
        br_pack_bool(out, "OnlyMember", true);
    if (!reach.is_cut_off)
        return;
    br_pack_map(out, "Reach", 2);
    br_pack_uint(out, "Reached", reach.reached);
    br_pack_uint(out, "Total", reach.total);
}

static void write_unwatched(struct br_blob *out, const struct bruit_engine *engine)
{
    struct bruit_link link;
    struct bruit_member member;
    size_t start = out->size, list = br_rpc_begin(out, "Unwatched");
    for (size_t i = 0; bruit_link_get(engine, i, &link); i++) {
        /*
         * The dial for a data link takes ten seconds to time out, and has invited the member meanwhile. A member that
         * declines a link, as while we wait for our name, has got the connection.
         */
        bool is_blocked = link.is_watch ? link.failures >= LINK_FAILURES_MIN && link.error != BRUIT_EREMOTE
                                        : link.error == BRUIT_ETIMEOUT ||
                                              (link.error == BRUIT_EREFUSED && link.failures >= LINK_FAILURES_MIN);
        if (link.is_up || !is_blocked || bruit_member_get(engine, link.node, &member) != 0 ||
            member.state != BRUIT_ALIVE || member.evidence & BRUIT_EVIDENCE_ABSENT ||
            br_engine_is_indirect(engine, link.node))
            continue;
        br_pack_map(out, NULL, 2);
        br_pack_string(out, "Error", bruit_strerror(link.error));
        br_pack_text(out, "Name", member.name);
    }
    end_optional_list(out, start, list);
}

static bool prevents_tree(const struct bruit_engine *engine, bruit_node node)
{
    struct br_uplink_info info = br_engine_uplink_info(engine);
    struct bruit_member member;
    return info.reaches_few && !info.has_tree && bruit_member_get(engine, node, &member) == 0 &&
           member.state == BRUIT_ALIVE && !bruit_member_has_trait(engine, node, BRUIT_TRAIT_UPLINK_TREE);
}

static void write_names(struct br_blob *out, const char *key, const struct bruit_engine *engine,
                        bool (*belongs)(const struct bruit_engine *, bruit_node))
{
    size_t start = out->size, list = br_rpc_begin(out, key);
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;)
        if (belongs(engine, node))
            br_pack_text(out, NULL, bruit_member_name(engine, node));
    end_optional_list(out, start, list);
}

/* We may remember an older certificate of a member that is alive, which has one that is not banned. */
static bool is_revoked(const struct br_agent *agent, struct bruit_bytes name)
{
    struct bruit_status_member member;
    if (br_bytes_equal(name, br_agent_self(agent).name))
        return bruit_tls_is_revoked(agent->engine);
    bool is_alive = bruit_status_find(agent->engine, name, &member) == 0 && member.status == BRUIT_STATUS_ALIVE;
    return name.size > 0 && !is_alive && br_tls_has_revoked(agent->engine, name);
}

static void write_why(struct br_agent *agent, const struct br_history_search *search, struct br_blob *out)
{
    struct bruit_bytes name = br_bytes(search->query.name, search->query.name_size);
    BR_ASSERT(out->size == 0);
    write_failures(out, agent->engine, name);
    br_pack_uint(out, "Forgotten", search->losses[BR_HISTORY_EVIDENCE].count + search->has_more);
    write_names(out, "Indirect", agent->engine, br_engine_is_indirect);
    br_pack_array(out, "Lines", search->count);
    for (size_t i = 0; i < search->count; i++) {
        struct br_history_entry line = br_history_search_entry(search, i);
        br_pack_map(out, NULL, 4);
        br_pack_string(out, "About", BR_ESCAPED(line.member));
        br_pack_text(out, "Kind", line.action);
        br_pack_text(out, "Text", line.detail);
        br_pack_uint(out, "Time", line.time_ms);
    }
    br_pack_uint(out, "Now", br_wall_ms());
    write_names(out, "PreventTree", agent->engine, prevents_tree);
    write_reach(out, agent->engine);
    if (is_revoked(agent, name))
        br_pack_bool(out, "Revoked", true);
    br_pack_string(out, "Status", member_status_text(agent->engine, name));
    write_unwatched(out, agent->engine);
    br_rpc_end_map(out, 0);
}

static const char *execute_why(struct br_request *request)
{
    const struct why_args *args = request->args;
    struct br_history_question question = {
        .query = {.shares = 1u << BR_HISTORY_EVIDENCE, .limit = BR_HISTORY_LIMIT_MAX},
        .is_only_memory = !args->wants_earlier,
        .write_answer = write_why};
    br_history_query_name(&question.query, args->name);
    return br_history_ask(request, &question);
}

static const struct br_rpc_command commands[] = {
    {"why", execute_why, BR_RPC_BODY(fields), .rule = {.right = BR_READ_ALL}, .cancel = br_history_cancel}, {0}};

const struct br_feature br_feature_why = {.commands = commands};
