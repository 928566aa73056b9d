/* bruit service, service list and service show: read the catalogue. */
#include "cli/member.h"
#include "cli/service/commands.h"

struct options {
    bool is_local, only_passing, allows_stale;
    struct br_values tags;
};

static const struct br_flag list_flags[] = {
    {"local", BR_FLAG_SWITCH, offsetof(struct options, is_local), NULL, NULL,
     "List the services of this agent, with ID, name and state."},
};

static const struct br_flag show_flags[] = {
    {"passing", BR_FLAG_SWITCH, offsetof(struct options, only_passing), NULL, NULL,
     "Only instances whose checks all pass."},
    {"stale", BR_FLAG_SWITCH, offsetof(struct options, allows_stale), NULL, NULL,
     "Show what the agent last knew, instead of failing in a partition or at a full store."},
    {"tag", BR_FLAG_LIST, offsetof(struct options, tags), "text", NULL,
     "Only instances with this tag; may be repeated."},
};

/* Copies a text field into a cell of the table and into the JSON. */
static void write_cell(struct br_cli *cli, struct br_reply reply, const char *field, const char *key, const char *end)
{
    br_columns_add(&cli->table, br_reply_text(reply, field), "%s", end);
    br_json_text(&cli->json, key, br_reply_text(reply, field));
}

static void write_counts(struct br_cli *cli, struct br_reply service)
{
    static const char *const names[][2] = {{"Passing", "passing"}, {"Warning", "warning"}, {"Critical", "critical"}};
    for (size_t i = 0; i < 3; i++) {
        uint64_t count = br_reply_uint(service, names[i][0]);
        br_blob_printf(&cli->table.rows, "%" PRIu64 " %s%c", count, names[i][1], i < 2 ? '|' : '\n');
        br_json_uint(&cli->json, names[i][1], count);
    }
}

static void pass_on_warning(const struct br_cli *cli, struct br_reply reply)
{
    struct bruit_bytes warning = br_reply_text(reply, "Warning");
    if (warning.size > 0)
        br_cli_warn(cli, "%.*s", BR_PRINT_BYTES(warning));
}

static int list_services(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_reply reply;
    if (!br_cli_call(cli, options->is_local ? "service-local" : "service-list", &reply))
        return 1;
    if (br_reply_bool(reply, "CutOff"))
        br_cli_warn(cli, "this agent is cut off: the instances that it cannot reach count as critical");
    pass_on_warning(cli, reply);
    struct br_replies services = br_reply_list(reply, "Services");
    br_json_array(&cli->json, "services");
    for (size_t i = options->is_local; i < services.count; i++) { /* the first local one is the node */
        br_json_object(&cli->json, NULL);
        if (options->is_local)
            write_cell(cli, services.items[i], "ID", "id", "|");
        write_cell(cli, services.items[i], "Name", "name", "|");
        if (options->is_local)
            write_cell(cli, services.items[i], "Status", "status", "\n");
        else
            write_counts(cli, services.items[i]);
        br_json_close(&cli->json);
    }
    return 0;
}

static bool has_tag(struct br_replies tags, const char *wanted)
{
    for (size_t i = 0; i < tags.count; i++) {
        struct bruit_bytes tag = br_reply_text(tags.items[i], NULL);
        if (tag.size > 0 && tag.size == strlen(wanted) && strncasecmp((const char *)tag.data, wanted, tag.size) == 0)
            return true;
    }
    return false;
}

/* The last cell names the checks that do not pass. */
static void write_instance_checks(struct br_cli *cli, struct br_replies checks)
{
    const char *separator = "|";
    br_json_array(&cli->json, "checks");
    for (size_t i = 0; i < checks.count; i++) {
        br_json_object(&cli->json, NULL);
        br_cli_write_check(cli, checks.items[i]);
        br_json_close(&cli->json);
        if (br_reply_is(checks.items[i], "Status", "passing"))
            continue;
        br_blob_text(&cli->table.rows, separator);
        struct bruit_bytes summary = br_cli_check_summary(checks.items[i]);
        br_columns_add(&cli->table, br_reply_text(checks.items[i], "ID"), "%s", summary.size > 0 ? ": " : "");
        br_columns_add(&cli->table, summary, "%s", "");
        /* The output of a mark names who has set it, and its notes have the reason. */
        struct bruit_bytes reason = br_reply_text(checks.items[i], "Notes");
        if (br_reply_is(checks.items[i], "Type", "maintenance") && reason.size > 0 && reason.data != summary.data) {
            br_blob_text(&cli->table.rows, ": ");
            br_columns_add(&cli->table, reason, "%s", "");
        }
        separator = "; ";
    }
    br_json_close(&cli->json);
    br_blob_text(&cli->table.rows, "\n");
}

static void write_instance(struct br_cli *cli, struct br_reply instance, struct br_replies tags)
{
    struct bruit_bytes address = br_reply_text(instance, "Address");
    bool is_ipv6 = address.size > 0 && memchr(address.data, ':', address.size) != NULL;
    br_json_object(&cli->json, NULL);
    write_cell(cli, instance, "Node", "node", "|");
    write_cell(cli, instance, "ID", "id", is_ipv6 ? "|[" : "|");
    write_cell(cli, instance, "Address", "address", is_ipv6 ? "]" : "");
    br_blob_printf(&cli->table.rows, ":%" PRIu64 "|", br_reply_uint(instance, "Port"));
    br_json_uint(&cli->json, "port", br_reply_uint(instance, "Port"));
    write_cell(cli, instance, "Status", "status", "|");
    br_json_array(&cli->json, "tags");
    for (size_t i = 0; i < tags.count; i++)
        write_cell(cli, tags.items[i], NULL, NULL, i + 1 < tags.count ? "," : "");
    br_json_close(&cli->json);
    br_pairs_write_json(&cli->json, "meta", br_reply_pairs(instance, "Meta"));
    write_instance_checks(cli, br_reply_list(instance, "Checks"));
    br_json_close(&cli->json);
}

static int show_service(struct br_cli *cli)
{
    const struct options *options = cli->options;
    struct br_reply reply;
    BR_ASSERT(cli->word_count == 1);
    br_pack_map(&cli->request, NULL, 4);
    br_pack_string(&cli->request, "Name", cli->words[0]);
    br_pack_bool(&cli->request, "Passing", options->only_passing);
    br_pack_bool(&cli->request, "Stale", options->allows_stale);
    br_pack_strings(&cli->request, "Tags", options->tags.items, options->tags.count);
    if (!br_cli_call(cli, "service-show", &reply))
        return 1;
    pass_on_warning(cli, reply);
    struct br_replies instances = br_reply_list(reply, "Instances");
    br_json_array(&cli->json, "instances");
    for (size_t i = 0; i < instances.count; i++) {
        struct br_replies tags = br_reply_list(instances.items[i], "Tags");
        bool is_wanted = !options->only_passing || br_reply_is(instances.items[i], "Status", "passing");
        for (size_t j = 0; j < options->tags.count; j++)
            is_wanted &= has_tag(tags, options->tags.items[j]);
        if (is_wanted)
            write_instance(cli, instances.items[i], tags);
    }
    return 0;
}

const struct br_command br_command_service = {
    .name = "service",
    .synopsis = "Registers and finds services",
    .usage = "Usage: bruit service <command> [options] [arguments]\n\n"
             "  Each agent registers the services of its host and checks their health.\n"
             "  Every bruit agent knows the services of all others.\n",
    .completes = "deregister|list|register|show",
};

const struct br_command br_command_service_list = {
    .name = "service list",
    .synopsis = "Lists the services of the cluster",
    .usage = "Usage: bruit service list [options]\n\n"
             "  Lists the services of the cluster, and counts their instances by state.\n",
    .example = "bruit service list",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(list_flags),
    .arity = {.too_many = "Too many command line arguments: \"bruit service show\" shows one service."},
    .failure = "Error listing services",
    .run = list_services,
};

const struct br_command br_command_service_show = {
    .name = "service show",
    .synopsis = "Shows the instances of a service and their health",
    .usage = "Usage: bruit service show [options] name\n\n"
             "  Shows each instance of a service: node, ID, address, state, tags, and the\n"
             "  checks that do not pass. Exits with 1 if there is no such service.\n",
    .example = "bruit service show -passing web",
    .traits = BR_COMMAND_RPC | BR_COMMAND_DATA,
    BR_COMMAND_FLAGS(show_flags),
    .arity = {1, 1, "The name of a service must be specified.", "Too many command line arguments."},
    .completes = "service",
    .failure = "Error showing the service",
    .run = show_service,
};
