/* bruit reachability: checks whether all alive members answer a ping query (docs/spec/wire/serf-agent.md section
 * 7.6). */
#include "cli/command.h"

#include "agent/invitation/line.h"
#include "cli/member.h"
#include "cli/query.h"

struct options {
    bool verbose;
};

static const struct br_flag flags[] = {
    {"verbose", BR_FLAG_SWITCH, offsetof(struct options, verbose), NULL, NULL, "Show every answer, with times."},
};

enum name_list { ACKED, MISSING, UNEXPECTED, DUPLICATES, LIST_COUNT };

struct ping_result {
    struct br_members members;
    struct br_blob names[LIST_COUNT]; /* lists of agent/invitation/line.h */
    size_t alive_count, ack_count;
    bruit_time duration, last_ack; /* since the start of the query */
};

static bool has_name(const struct br_blob *names, struct bruit_bytes name)
{
    for (struct bruit_bytes rest = br_blob_bytes(names), item; br_items_take(&rest, &item);)
        if (br_bytes_equal(item, name))
            return true;
    return false;
}

/* Writes a line with a member's name, from which control characters are removed. */
static void write_name_line(struct br_cli *cli, const char *before, struct bruit_bytes name, const char *after)
{
    br_blob_text(&cli->text, before);
    br_quote_plain(&cli->text, name);
    br_cli_line(cli, "%s", after);
}

/* Sorts one acknowledgement into the lists of names. */
static void record_ack(struct br_cli *cli, struct ping_result *result, struct bruit_bytes from)
{
    struct br_member *member = br_members_find(&result->members, from, "alive");
    result->ack_count++;
    if (member != NULL ? member->has_acked : has_name(&result->names[UNEXPECTED], from)) {
        br_items_add(&result->names[DUPLICATES], from);
        write_name_line(cli, "Duplicate response from '", from, "'");
        return;
    }
    br_items_add(&result->names[ACKED], from);
    if (member != NULL)
        member->has_acked = true;
    else
        br_items_add(&result->names[UNEXPECTED], from);
}

/* Reads acknowledgements until the query ends, and then lists the alive members that sent none. */
static void collect_acks(struct br_cli *cli, struct ping_result *result)
{
    const struct options *options = cli->options;
    struct br_cli_answer answer;
    bruit_time start = br_clock_now();
    br_cli_print_progress(cli);
    while (br_cli_query_next(&cli->session, &answer)) {
        if (!answer.is_ack)
            continue;
        if (options->verbose)
            write_name_line(cli, "\tAck from '", answer.from, "'");
        record_ack(cli, result, answer.from);
        result->last_ack = br_clock_now() - start;
        br_cli_print_progress(cli);
    }
    result->duration = br_clock_now() - start;
    if (options->verbose)
        br_cli_line(cli, "Query time: %0.2f sec, time to last response: %0.2f sec", br_clock_seconds(result->duration),
                    br_clock_seconds(result->last_ack));
    for (size_t i = 0; i < result->members.count; i++)
        if (br_member_is(&result->members.items[i], "alive") && !result->members.items[i].has_acked)
            br_items_add(&result->names[MISSING], result->members.items[i].name);
}

/* Writes the verdict in Serf's words, which people search for. Returns the error, or NULL if all is well. */
static const char *write_verdict(struct br_cli *cli, const struct ping_result *result)
{
    const char *error = NULL;
    if (result->names[DUPLICATES].size > 0) {
        error = "Duplicate responses means there is a misconfiguration.";
        br_cli_line(cli, "%s Verify that node names are unique.", error);
    }
    /* Serf compares only the counts, so that an unexpected acknowledgement hides a missing one. */
    if (result->ack_count == result->alive_count && result->names[MISSING].size == 0) {
        br_cli_line(cli, "Successfully contacted all live nodes");
        return error;
    }
    bool has_extra = result->ack_count > result->alive_count;
    error = has_extra ? "Received more acks than live nodes!" : "Received less acks than live nodes!";
    br_cli_line(cli, "%s %s", error, has_extra ? "Acks from non-live nodes:" : "Missing acks from:");
    const struct br_blob *names = &result->names[has_extra ? UNEXPECTED : MISSING];
    for (struct bruit_bytes rest = br_blob_bytes(names), name; br_items_take(&rest, &name);)
        write_name_line(cli, "\t", name, "");
    br_cli_line(cli, "This could mean Serf %s due to a misconfiguration or network issue.",
                has_extra ? "is detecting false-failures" : "gossip packets are being lost");
    br_cli_line(cli, "\nTroubleshooting tips:\n"
                     "* Ensure that the bind addr:port is accessible by all other nodes\n"
                     "* If an advertise address is set, ensure it routes to the bind address\n"
                     "* Check that no nodes are behind a NAT\n"
                     "* If nodes are behind firewalls or iptables, check that Serf traffic is permitted (UDP and TCP)\n"
                     "* Verify networking equipment is functional");
    return error;
}

static void write_result_json(struct br_json *json, const struct ping_result *result, const char *error)
{
    static const char *const keys[LIST_COUNT] = {"acks", "missing", "unexpected", "duplicates"};
    if (error != NULL)
        br_json_string(json, "error", error);
    br_json_uint(json, "members", result->members.count);
    br_json_uint(json, "alive", result->alive_count);
    for (int i = 0; i < LIST_COUNT; i++) {
        br_json_array(json, keys[i]);
        for (struct bruit_bytes rest = br_blob_bytes(&result->names[i]), name; br_items_take(&rest, &name);)
            br_json_text(json, NULL, name);
        br_json_close(json);
    }
    br_json_printf(json, "seconds", "%.3f", br_clock_seconds(result->duration));
    br_json_printf(json, "last_ack_seconds", "%.3f", br_clock_seconds(result->last_ack));
}

/* Pings all members and compares the acknowledgements with the member list. Returns the exit code. */
static int ping_members(struct br_cli *cli, struct ping_result *result)
{
    br_exit_at_signal(SIGINT, 1);
    if (br_members_fetch(&cli->session, &result->members) != 0)
        return br_cli_session_error(cli);
    result->alive_count = br_members_count(&result->members, "alive");
    br_cli_line(cli, "Total members: %zu, live members: %zu", result->members.count, result->alive_count);
    br_cli_print_progress(cli);
    cli->failure = "Error sending query";
    if (br_cli_query_send(&cli->session, &(struct br_cli_query){.name = BR_QUERY_PING, .wants_acks = true}) != 0)
        return br_cli_session_error(cli);
    br_cli_line(cli, "Starting reachability test...");
    collect_acks(cli, result);
    const char *error = write_verdict(cli, result);
    write_result_json(&cli->json, result, error);
    return error == NULL ? 0 : 1;
}

static int test_reachability(struct br_cli *cli)
{
    struct ping_result result = {.ack_count = 0};
    int code = br_cli_connect(cli) ? ping_members(cli, &result) : 1;
    br_members_release(&result.members);
    for (int i = 0; i < LIST_COUNT; i++)
        br_blob_release(&result.names[i]);
    return code;
}

const struct br_command br_command_reachability = {
    .name = "reachability",
    .synopsis = "Tests whether all live members answer",
    .usage = "Usage: bruit reachability [options]\n\n"
             "  Asks every member to answer, and compares those that do with the list of alive\n"
             "  members.\n",
    .example = "bruit reachability -verbose",
    .traits = BR_COMMAND_RPC | BR_COMMAND_CLUSTER,
    BR_COMMAND_FLAGS(flags),
    .failure = "Error getting members",
    .run = test_reachability,
};
