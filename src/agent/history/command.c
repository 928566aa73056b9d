/* The RPC command `history`, and GET /v1/bruit/history (docs/reference/journal.md). */
#include "agent/history/journal.h"

#include "agent/api/command.h"
#include "agent/common/host.h"
#include "agent/history/sentence.h"

#define LIMIT_DEFAULT 200
#define LIMIT_MAX 1000
#define WAIT_MAX (600 * BRUIT_SECOND)

struct history_args {
    struct bruit_bytes name;
    struct br_mp_list kinds;
    uint64_t since_ms, until_ms, after, before, limit, wait;
    bool is_exact;
};

#define FIELD(member, key, kind) BR_RPC_FIELD(history_args, member, key, kind, BR_MP_NO_PLACE)

static const struct br_mp_field fields[] = {
    FIELD(name, "Name", TEXT),     FIELD(is_exact, "Exact", FLAG), FIELD(kinds, "Kind", LIST),
    FIELD(since_ms, "Since", U64), FIELD(until_ms, "Until", U64),  FIELD(after, "After", U64),
    FIELD(before, "Before", U64),  FIELD(limit, "Limit", U64),     FIELD(wait, "Wait", U64),
};

static void write_number(struct br_blob *out, const char *key, uint64_t number)
{
    if (number != 0)
        br_pack_uint(out, key, number);
}

static void write_text(struct br_blob *out, const char *key, struct bruit_bytes text)
{
    if (text.size > 0)
        br_pack_text(out, key, text);
}

static void write_instances(struct br_blob *out, struct bruit_bytes list)
{
    struct bruit_bytes service, instance;
    size_t start = br_rpc_begin(out, "Instances");
    while (br_history_next_instance(&list, &service, &instance)) {
        br_pack_map(out, NULL, 2);
        br_pack_text(out, "Instance", instance);
        br_pack_text(out, "Service", service);
    }
    br_rpc_end_array(out, start);
}

/* `sentence` is only a buffer. */
static void write_entry(struct br_blob *out, const struct br_history_entry *entry, struct br_blob *sentence)
{
    size_t start = out->size;
    br_pack_uint(out, "ID", entry->id);
    br_pack_uint(out, "Time", entry->time_ms);
    write_number(out, "Earliest", entry->earliest_ms);
    write_number(out, "Written", entry->written_ms);
    br_pack_string(out, "Kind", br_history_kinds[entry->kind]);
    write_text(out, "Action", entry->action);
    write_text(out, "Member", entry->member);
    write_text(out, "Service", entry->service);
    write_text(out, "Instance", entry->instance);
    if (entry->key.size > 0)
        br_rpc_write_bytes(out, "Key", entry->key);
    if (entry->is_prefix)
        br_pack_bool(out, "Prefix", true);
    write_text(out, "Health", entry->health);
    write_text(out, "Was", entry->was);
    write_text(out, "By", entry->by);
    write_text(out, "Detail", entry->detail);
    if (entry->instances.size > 0)
        write_instances(out, entry->instances);
    write_number(out, "InstanceCount", entry->instance_count);
    write_number(out, "Count", entry->count > 1 ? entry->count : 0);
    write_number(out, "Replaces", entry->replaces);
    write_text(out, "Token", entry->token);
    write_text(out, "Client", entry->client);
    sentence->size = 0;
    br_history_sentence(entry, sentence);
    out->failed |= sentence->failed;
    write_text(out, "Text", br_blob_bytes(sentence));
    br_rpc_end_map(out, start);
}

static void write_history(struct br_agent *agent, const struct br_history_search *search, struct br_blob *out)
{
    struct br_blob sentence = BR_BLOB_EMPTY;
    const char *error = br_history_disk_error(agent);
    BR_ASSERT(out->size == 0);
    br_pack_array(out, "Entries", search->count);
    for (size_t i = 0; i < search->count; i++) {
        struct br_history_entry entry = br_history_search_entry(search, i);
        write_entry(out, &entry, &sentence);
    }
    br_blob_release(&sentence);
    br_pack_bool(out, "More", search->has_more);
    bool has_later = search->has_more && search->is_forward;
    br_pack_uint(out, "Last", has_later ? br_history_record_id(search->found[search->count - 1]) : search->last_id);
    br_pack_uint(out, "Now", br_wall_ms());
    br_pack_text(out, "Self", br_agent_self(agent).name);
    size_t start = br_rpc_begin(out, "Complete");
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++)
        if (br_history_search_covers(search, i))
            br_pack_uint(out, br_history_share_rules[i].name, search->losses[i].until_ms);
    br_rpc_end_map(out, start);
    br_pack_string(out, "Disk", !br_options_has_data(&agent->options) ? "none" : error[0] != 0 ? "failing" : "ok");
    if (search->reads_all)
        write_text(out, "DiskError", br_bytes_string(error));
    else
        br_pack_bool(out, "Scoped", true);
    br_rpc_end_map(out, 0);
}

#define KIND_WORDS \
    "member, service, key (or write, delete), request (or write-request, other-request), security, agent or evidence"

/* A bit for the share of this name, or for each share of the kind of this name. */
static unsigned shares_named(struct bruit_bytes word)
{
    unsigned shares = 0;
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++)
        if (br_bytes_equal(word, br_bytes_string(br_history_share_rules[i].name)) ||
            br_bytes_equal(word, br_bytes_string(br_history_kinds[br_history_share_rules[i].kind])))
            shares |= 1u << i;
    return shares;
}

static const char *execute_history(struct br_request *request)
{
    struct history_args *args = request->args;
    struct br_history_question question = {.wait = args->wait < WAIT_MAX ? args->wait : WAIT_MAX,
                                           .write_answer = write_history};
    struct br_history_query *query = &question.query;
    if (args->wait > 0 && args->after == 0)
        return "a question can wait only with After: take it from Last of an earlier answer";
    if (args->until_ms != 0 && args->until_ms < args->since_ms)
        return "Until is before Since: both are milliseconds since 1970";
    *query = (struct br_history_query){.is_exact = args->is_exact,
                                       .shares = args->kinds.count == 0 ? ~(1u << BR_HISTORY_EVIDENCE) : 0,
                                       .since_ms = args->since_ms,
                                       .until_ms = args->until_ms,
                                       .after = args->after,
                                       .before = args->before,
                                       .limit = args->limit < LIMIT_MAX ? (size_t)args->limit : LIMIT_MAX};
    if (query->limit == 0)
        query->limit = LIMIT_DEFAULT;
    br_history_query_name(query, args->name);
    for (struct bruit_bytes word; br_rpc_next_text(&args->kinds, &word);) {
        if (shares_named(word) == 0)
            return br_request_error(request, "unknown kind \"%s\": use " KIND_WORDS, BR_ESCAPED(word));
        query->shares |= shares_named(word);
    }
    return br_history_ask(request, &question);
}

static void serve_history(struct br_http_request *request)
{
    static const struct br_api_field params[] = {
        {"name", "Name", BR_API_TEXT, ""},       {"exact", "Exact", BR_API_FLAG, "false"},
        {"kind", "Kind", BR_API_LIST, NULL},     {"since", "Since", BR_API_COUNT, "0"},
        {"until", "Until", BR_API_COUNT, "0"},   {"after", "After", BR_API_COUNT, "0"},
        {"before", "Before", BR_API_COUNT, "0"}, {"limit", "Limit", BR_API_COUNT, "0"},
        {"wait", "Wait", BR_API_DURATION, "0"},  {0}};
    static const struct br_api_command command = {.name = "history", .error_status = 400, .fields = params};
    br_api_serve_command(request, &command);
}

static const struct br_rpc_command commands[] = {
    {"history", execute_history, BR_RPC_BODY(fields), .rule = {.right = BR_ANY_TOKEN}, .cancel = br_history_cancel},
    {0}};

static const struct br_http_route routes[] = {{"/v1/bruit/history", serve_history, BR_HTTP_GET,
                                               .rule.right = BR_ANY_TOKEN,
                                               .params = "name|exact|kind...|since|until|after|before|limit|wait"},
                                              {0}};

const struct br_feature br_feature_history_command = {.commands = commands, .routes = routes};
