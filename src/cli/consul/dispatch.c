/* The commands and flags of `bruit consul`, and the choice of one by the command line; see invocation.h. */
#include "cli/consul/invocation.h"

#include "agent/agent.h"
#include "agent/config/consul_keys.h"
#include "cli/command.h"
#include "cli/print.h"

#include <ctype.h>
#include <stdlib.h>

#define EXIT_UNKNOWN_COMMAND 127
#define ANY_COUNT INT32_MAX

#define FLAG(name, kind, member, argument, initial, help) \
    {name, BR_FLAG_##kind, offsetof(struct br_invocation, member), argument, initial, help}
#define TEXT(name, member, argument, help) FLAG(name, TEXT, member, argument, "", help)
#define SWITCH(member, help) FLAG(#member, SWITCH, member, NULL, NULL, help)

/* clang-format off */
static const struct br_flag consul_flags[] = {
    SWITCH(acquire, "Refused by the agent: a lock needs consensus."),
    FLAG("additional-dnsname", LIST, dns_names, "name", NULL, "Another name in the certificate; may be repeated."),
    FLAG("additional-ipaddress", LIST, addresses, "ip", NULL, "Another address in it; may be repeated."),
    FLAG("additional-name-constraint", LIST, constraints, "domain", NULL,
         "With -name-constraint: another domain; may be repeated."),
    TEXT("address", address, "address", "The address of the service. Default: that of the node."),
    SWITCH(base64, "Values are in base64."),
    TEXT("ca", ca, "path", "The CA. Default: DOMAIN-agent-ca.pem."),
    SWITCH(cas, "Refused by the agent: check-and-set needs consensus."),
    SWITCH(cli, "A certificate for commands, which admits no member."),
    SWITCH(client, "A certificate for client.DC.DOMAIN."),
    TEXT("common-name", name, "name", "The start of the CA's name. Default: Consul Agent CA."),
    TEXT("config-format", config_format, "json|hcl", "Read all files in this format, whatever their names."),
    FLAG("days", INT, days, "days", NULL, "How long it is valid. Default: a year, and five for a CA."),
    FLAG("dc", TEXT, dc, "name", "dc1", "The datacenter."),
    SWITCH(detailed, "Show all fields."),
    SWITCH(disable, "End the maintenance."),
    FLAG("domain", TEXT, domain, "domain", "consul", "The domain of the cluster."),
    SWITCH(enable, "Begin a maintenance."),
    TEXT("filter", filter, "expression", "Only the entries for which this holds."),
    TEXT("flags", flags, "number", "A number that is stored with the value."),
    FLAG("format", TEXT, format, "pretty|json", "pretty", "The format of the output."),
    TEXT("id", id, "id", "The ID of the service. Default: its name."),
    TEXT("install", install, "key", "Add this key to the keyrings of all members."),
    TEXT("key", key, "key", "With -type=key: the key. For a certificate: the file of the CA's key."),
    SWITCH(keys, "List the keys with this prefix, up to the next separator."),
    TEXT("kind", kind, "kind", "Refused by the agent: kinds belong to a service mesh."),
    SWITCH(list, "List the installed keys."),
    FLAG("local-only", SWITCH, local_only, NULL, NULL, "With -list. Without effect: there is one datacenter."),
    FLAG("log-json", SWITCH, log_json, NULL, NULL, "Print each line as JSON."),
    TEXT("log-level", log_level, "info", "The lowest level to show."),
    FLAG("meta", LIST, meta, "key=value", NULL, "Metadata of the service; may be repeated."),
    TEXT("modify-index", modify_index, "index", "With -cas."),
    TEXT("name", name, "name", "The name."),
    FLAG("name-constraint", SWITCH, name_constraint, NULL, NULL, "It may sign only for the domain and localhost."),
    TEXT("near", near, "node", "Sort by the round-trip time from this node; _agent is the agent's own."),
    TEXT("node", node, "node", "Only for this node."),
    FLAG("node-meta", LIST, node_meta, "key=value", NULL, "Only for nodes with this metadata; may be repeated."),
    SWITCH(passingonly, "With -type=service: only healthy instances."),
    FLAG("port", INT, port, "port", NULL, "The port of the service."),
    TEXT("prefix", prefix, "prefix", "The prefix of the keys."),
    SWITCH(prune, "Also remove the node from the list of members."),
    SWITCH(start, "Rehearse a start on this host, with the flags of \"consul agent\" behind \"--\" in place of paths."),
    SWITCH(quiet, "Print nothing if the configuration is valid."),
    TEXT("reason", reason, "text", "With -enable: the reason."),
    SWITCH(recurse, "All keys with this prefix."),
    TEXT("relay-factor", relay_factor, "0", "Members also answer through this many others, at most 5."),
    SWITCH(release, "Refused by the agent: a lock needs consensus."),
    TEXT("remove", remove, "key", "Remove this key from the keyrings of all members."),
    TEXT("segment", segment, "name", "Without effect: there are no segments."),
    FLAG("separator", TEXT, separator, "/", "/", "With -keys: where a listed key is cut."),
    SWITCH(server, "A certificate for server.DC.DOMAIN."),
    TEXT("service", service, "service", "Only for this service."),
    TEXT("session", session, "id", "With -acquire or -release."),
    FLAG("shell", SWITCH, shell, NULL, "true", "Give the command to a shell; -shell=false runs it directly."),
    TEXT("socket", socket, "path", "The Unix socket of the service, in the place of an address and a port."),
    TEXT("state", state, "state", "With -type=checks: only those in this state."),
    TEXT("status", status, "regexp", "Only the members whose status matches."),
    FLAG("tag", LIST, tag, "tag", NULL, "A tag of the service."),
    FLAG("tagged-address", LIST, tagged_address, "name=address[:port]", NULL, "Another address; may be repeated."),
    SWITCH(tags, "Also show the tags."),
    TEXT("type", type, "type", "key, keyprefix, services, nodes, service, checks or event."),
    TEXT("use", use, "key", "Make all members encrypt with this installed key."),
    SWITCH(wan, "The WAN pool, which is empty."),

    TEXT("datacenter", datacenter, "name", "Fail unless the agent is in this datacenter."),
    TEXT("namespace", namespace, "default", "Fail unless it is the default one. Default: $CONSUL_NAMESPACE."),
    TEXT("partition", partition, "default", "Fail unless it is the default one. Default: $CONSUL_PARTITION."),
    SWITCH(stale, "Accept the last known state from an agent in the minority of a partition."),
    TEXT("http-addr", http_addr, "127.0.0.1:8500",
         "The agent, also as https://host:port or unix:///path. Default: $CONSUL_HTTP_ADDR."),
    TEXT("token", token, "token", "Default: $CONSUL_HTTP_TOKEN."),
    TEXT("token-file", token_file, "path", "A file with the token. Default: $CONSUL_HTTP_TOKEN_FILE."),
    TEXT("ca-file", ca_file, "path", "The CAs of the agent's certificate. Default: $CONSUL_CACERT."),
    TEXT("ca-path", ca_path, "path", "A directory of them, with any names. Default: $CONSUL_CAPATH."),
    TEXT("client-cert", client_cert, "path", "The certificate to show. Default: $CONSUL_CLIENT_CERT."),
    TEXT("client-key", client_key, "path", "Its private key. Default: $CONSUL_CLIENT_KEY."),
    TEXT("tls-server-name", tls_server_name, "name",
         "The name in the agent's certificate. Default: $CONSUL_TLS_SERVER_NAME."),
};
#define CONSUL_FLAG_COUNT (sizeof consul_flags / sizeof consul_flags[0])

#define AGENT "http-addr|token|token-file|ca-file|ca-path|client-cert|client-key|tls-server-name"
#define QUERY AGENT "|datacenter|stale"
#define SCOPED QUERY "|namespace|partition"

static const struct consul_command {
    const char *name, *arguments, *flags;
    int words_max;
    br_invocation_fn *run; /* NULL for the agent */
    const char *synopsis;
} consul_commands[] = {
    {"agent", "", "", 0, NULL, "Runs an agent with Consul's flags and files"},
    {"catalog datacenters", "", QUERY, 0, br_invoke_datacenters, "Lists the datacenter"},
    {"catalog export", "", QUERY, 0, br_invoke_catalog_export, "Prints external nodes and their services as JSON"},
    {"catalog import", "JSON|@FILE|-", QUERY, 1, br_invoke_catalog_import, "Registers exported external services"},
    {"catalog nodes", "", QUERY "|detailed|filter|near|node-meta|partition|service", 0, br_invoke_nodes, "Lists nodes"},
    {"catalog services", "", SCOPED "|node|node-meta|tags", 0, br_invoke_services, "Lists services"},
    {"event", "[PAYLOAD]", QUERY "|name|node|service|tag", 1, br_invoke_event, "Fires an event"},
    {"force-leave", "NODE", AGENT "|partition|prune", 1, br_invoke_force_leave, "Marks a failed node as left"},
    {"info", "", AGENT, 0, br_invoke_info, "Shows the agent's statistics"},
    {"join", "ADDRESS...", AGENT "|partition|wan", ANY_COUNT, br_invoke_join, "Makes the agent join others"},
    {"keygen", "", "", 0, br_invoke_keygen, "Prints a new gossip key"},
    {"keyring", "", AGENT "|install|list|local-only|relay-factor|remove|use", 0, br_invoke_keyring,
     "Changes the gossip keys"},
    {"kv delete", "KEY", SCOPED "|cas|modify-index|recurse", 1, br_invoke_kv_delete, "Deletes keys"},
    {"kv export", "[PREFIX]", SCOPED, 1, br_invoke_kv_export, "Prints keys as JSON"},
    {"kv get", "KEY", SCOPED "|base64|detailed|keys|recurse|separator", 1, br_invoke_kv_get, "Prints or lists keys"},
    {"kv import", "JSON|@FILE|-", SCOPED "|prefix", 1, br_invoke_kv_import, "Writes the keys of an export"},
    {"kv put", "KEY [DATA|@FILE|-]", SCOPED "|acquire|base64|cas|flags|modify-index|release|session", 2,
     br_invoke_kv_put, "Writes a key"},
    {"leave", "", AGENT, 0, br_invoke_leave, "Makes the agent leave and stop"},
    {"maint", "", AGENT "|disable|enable|reason|service", 0, br_invoke_maint, "Begins, ends or shows maintenance"},
    {"members", "", AGENT "|detailed|partition|segment|status|wan", 0, br_invoke_members, "Lists the members"},
    {"monitor", "", AGENT "|log-json|log-level", 0, br_invoke_monitor, "Follows the agent's log"},
    {"operator raft list-peers", "", QUERY, 0, br_invoke_peers, "Lists the live servers"},
    {"preflight", "[PATH...]", AGENT "|config-format", ANY_COUNT, br_invoke_preflight,
     "Asks a running Consul, and reads its files, whether it can move to bruit"},
    {"reload", "", AGENT, 0, br_invoke_reload, "Makes the agent read its files again"},
    {"services deregister", "[FILE...]", SCOPED "|id", ANY_COUNT, br_invoke_deregister, "Removes services"},
    {"services register", "[FILE...]", SCOPED "|address|id|kind|meta|name|port|socket|tag|tagged-address", ANY_COUNT,
     br_invoke_register, "Registers services"},
    {"snapshot inspect", "FILE", "format", 1, br_invoke_snapshot_inspect, "Checks and describes a backup"},
    {"snapshot restore", "FILE", QUERY, 1, br_invoke_snapshot_restore,
     "Makes the keys equal to a backup, and deletes all others"},
    {"snapshot save", "FILE", QUERY, 1, br_invoke_snapshot_save, "Saves all keys in a backup"},
    {"tls ca create", "", "additional-name-constraint|common-name|days|domain|name-constraint", 0, br_invoke_tls_ca,
     "Makes a certificate authority"},
    {"tls cert create", "", "additional-dnsname|additional-ipaddress|ca|cli|client|days|dc|domain|key|node|server", 0,
     br_invoke_tls_cert, "Makes a key and a certificate"},
    {"validate", "PATH...", "config-format|quiet|start", ANY_COUNT, br_invoke_validate, "Checks files of an agent"},
    {"version", "", "format", 0, br_invoke_version, "Prints the version"},
    {"watch", "[COMMAND...]", QUERY "|filter|key|name|passingonly|prefix|service|shell|state|tag|type", ANY_COUNT,
     br_invoke_watch, "Prints a result, or runs a command at each change"},
};
#define CONSUL_COMMAND_COUNT (sizeof consul_commands / sizeof consul_commands[0])

static const char *const absent_commands[][2] = {
    {"acl|login|logout", "bruit has no ACLs: token_file gives tokens with scopes"},
    {"config|connect|intention|peering|troubleshoot|resource", "bruit has no service mesh"},
    {"lock", "a lock needs consensus, and bruit has no servers"},
    {"operator", "there is no Raft, so only \"consul operator raft list-peers\" works"},
    {"exec", "bruit runs no remote commands: fire an event, and give the agents a watch"},
    {"rtt", "use \"bruit rtt\""},
    {"debug", "use \"bruit doctor\""},
};
/* clang-format on */

/* ------------------------------------------------------------------ for the commands */

int br_invocation_fail(const char *format, ...)
{
    struct br_blob line = BR_BLOB_EMPTY;
    BR_SPELL_FORMAT(&line, format);
    br_blob_text(&line, "\n");
    (void)fflush(stdout);
    br_print_blob(&line, stderr);
    return 1;
}

FILE *br_invocation_open_data(char *word)
{
    return strcmp(word, "-") == 0 ? stdin : word[0] == '@' ? fopen(word + 1, "re") : fmemopen(word, strlen(word), "r");
}

struct br_values br_invocation_sorted(json_t *value)
{
    struct br_values words = {calloc(json_object_size(value) + json_array_size(value) + 1, sizeof(char *)), 0};
    const char *key;
    json_t *item;
    if (words.items == NULL)
        exit(br_invocation_fail("out of memory"));
    json_object_foreach(value, key, item) {
        words.items[words.count++] = key;
    }
    for (size_t i = 0; i < json_array_size(value); i++)
        if (json_is_string(json_array_get(value, i)))
            words.items[words.count++] = json_string_value(json_array_get(value, i));
    qsort(words.items, words.count, sizeof words.items[0], br_compare_strings);
    return words;
}

/* ------------------------------------------------------------------ running */

/*
 * Consul's -passingonly takes a value, also as a word of its own, and ours is a switch. The parser stops at that word,
 * and the watch would take "true" for its handler.
 */
static enum br_flags_result parse_consul_flags(const struct br_flags_syntax *syntax, struct br_invocation *call,
                                               int argc, char **argv, int *rest)
{
    for (int at = 0;; at = *rest + 1) {
        enum br_flags_result result = br_flags_parse(syntax, call, argc - at, argv + at, rest, call->why);
        *rest += at;
        if (result != BR_FLAGS_OK || *rest == at || *rest == argc ||
            !br_word_is_one_of(argv[*rest - 1], "-passingonly|--passingonly") ||
            !br_word_is_one_of(argv[*rest], BR_GO_TRUE "|" BR_GO_FALSE))
            return result;
        call->passingonly = br_word_is_one_of(argv[*rest], BR_GO_TRUE);
    }
}

static int run_consul_command(const struct consul_command *command, int argc, char **argv)
{
    struct br_flag flags[CONSUL_FLAG_COUNT];
    struct br_invocation call = {.words = NULL};
    struct br_blob help = BR_BLOB_EMPTY;
    char name[40];
    size_t count = 0;
    int rest = 0, code = 0;
    for (size_t i = 0; i < CONSUL_FLAG_COUNT; i++)
        if (br_word_is_one_of(consul_flags[i].name, command->flags))
            flags[count++] = consul_flags[i];
    (void)snprintf(name, sizeof name, "consul %s", command->name);
    br_flags_defaults(consul_flags, CONSUL_FLAG_COUNT, &call);
    struct br_flags_syntax syntax = {flags, count, name, BR_FLAGS_GO};
    enum br_flags_result result = parse_consul_flags(&syntax, &call, argc, argv, &rest);
    call.words = argv + rest;
    call.word_count = argc - rest;
    /* The words of "watch" are the command line of another program. */
    bool may_look_like_flags = command->run == br_invoke_watch || (rest > 0 && strcmp(argv[rest - 1], "--") == 0);
    if (result == BR_FLAGS_HELP) {
        br_blob_printf(&help, "Usage: %s [options] %s\n\n  %s.\n%s", name, command->arguments, command->synopsis,
                       count > 0 ? "\nOptions:\n\n" : "");
        br_flags_help(flags, count, &help);
        br_blob_flush(&help, stdout);
    } else if (result != BR_FLAGS_OK) {
        code = br_invocation_fail("%s", call.why);
    } else if (call.word_count <= command->words_max && !may_look_like_flags &&
               br_flags_find_late(&syntax, call.word_count, call.words, call.why)) {
        code = br_invocation_fail("%s", call.why);
    } else if (call.word_count > command->words_max) {
        code = br_invocation_fail("Too many arguments (expected %d, got %d): write flags before other words",
                                  command->words_max, call.word_count);
    } else {
        if (command->run == br_invoke_watch || command->run == br_invoke_monitor) { /* as Consul's do */
            br_exit_at_signal(SIGINT, 0);
            br_exit_at_signal(SIGTERM, 0);
        }
        code = command->run(&call);
    }
    br_invocation_close(&call);
    br_flags_release(flags, count, &call);
    return code;
}

static bool is_in_group(const struct consul_command *command, const char *group)
{
    return strncmp(command->name, group, strlen(group)) == 0 && command->name[strlen(group)] == ' ';
}

/* Lists the commands of a group, or with "" all. */
static void print_consul_commands(const char *group, FILE *file)
{
    (void)fprintf(file, "Usage: consul %s%s<command> [<args>]\n\nAvailable commands are:\n", group,
                  group[0] == 0 ? "" : " ");
    for (size_t i = 0; i < CONSUL_COMMAND_COUNT; i++)
        if (group[0] == 0 || is_in_group(&consul_commands[i], group))
            (void)fprintf(file, "    %-24s %s\n", consul_commands[i].name, consul_commands[i].synopsis);
    br_spell_print(file, "\n\"consul <command> -help\" explains a command, and \"bruit help\" lists bruit's own.\n"
                         "This is bruit: see " BR_CONSUL_PAGE "\n");
}

/* Handles a command line that names no command. */
static int explain_consul_commands(const char *word, const char *next)
{
    bool is_group = false;
    for (size_t i = 0; i < sizeof absent_commands / sizeof absent_commands[0]; i++)
        if (br_word_is_one_of(word, absent_commands[i][0]))
            return br_invocation_fail("bruit has no \"consul %s\": %s.", word, BR_SPELLED(absent_commands[i][1]));
    for (size_t i = 0; i < CONSUL_COMMAND_COUNT; i++)
        is_group |= is_in_group(&consul_commands[i], word);
    const char *unknown = is_group ? next : word;
    bool wants_help = br_word_is_one_of(unknown, "help|-h|-help|--help");
    if (!wants_help && !is_group && br_command_exists(word))
        (void)br_invocation_fail("Consul has no command '%s': write \"bruit %s\".\n", word, word);
    else if (is_group && br_subcommand_exists(word, next))
        (void)br_invocation_fail("Consul has no command '%s %s': write \"bruit %s %s\".\n", word, next, word, next);
    else if (!wants_help && unknown[0] != 0)
        (void)br_invocation_fail("There is no command '%s'.\n", unknown);
    print_consul_commands(is_group ? word : "", wants_help ? stdout : stderr);
    return wants_help ? 0 : is_group ? 1 : EXIT_UNKNOWN_COMMAND;
}

/* ------------------------------------------------------------------ completion */

static void offer_word(const char *dash, const char *word, size_t size, const char *typed)
{
    char text[BR_CONSUL_NAME_MAX];
    (void)snprintf(text, sizeof text, "%s%.*s", dash, (int)size, word);
    if (strncmp(text, typed, strlen(typed)) == 0)
        (void)puts(text);
}

static void offer_flags(const struct consul_command *command, const char *typed)
{
    char name[BR_CONSUL_NAME_MAX];
    const struct br_consul_key *row;
    for (size_t i = 0; i < CONSUL_FLAG_COUNT; i++)
        if (br_word_is_one_of(consul_flags[i].name, command->flags))
            offer_word("-", consul_flags[i].name, strlen(consul_flags[i].name), typed);
    for (size_t i = 0; command->run == NULL && (row = br_consul_key_at(i)) != NULL; i++)
        for (const char *names = row->flags; br_consul_next_name(&names, name);)
            offer_word("-", name, strlen(name), typed);
}

/* After `complete -C`, a shell runs the program with the line in COMP_LINE, and takes each line of its output. */
static int complete_consul_line(const char *line)
{
    char text[1024];
    const char *point = getenv("COMP_POINT");
    long size = point == NULL ? 0 : strtol(point, NULL, 10);
    (void)snprintf(text, size > 0 && size < (long)sizeof text ? (size_t)size + 1 : sizeof text, "%s", line);
    const char *words = text + strcspn(text, " ") + strspn(text + strcspn(text, " "), " ");
    const char *typed = strrchr(text, ' ') == NULL ? words : strrchr(text, ' ') + 1;
    size_t done = (size_t)(typed - words);
    for (size_t i = 0; i < CONSUL_COMMAND_COUNT; i++) {
        const char *name = consul_commands[i].name;
        size_t group_size = strcspn(name, " ");
        bool repeats_group = done == 0 && i > 0 && strncmp(name, consul_commands[i - 1].name, group_size + 1) == 0;
        if (done > strlen(name) && strncmp(words, name, strlen(name)) == 0 && words[strlen(name)] == ' ')
            offer_flags(&consul_commands[i], typed[0] == '-' ? typed : " ");
        else if (strncmp(name, words, done) == 0 && !repeats_group)
            offer_word("", name + done, strcspn(name + done, " "), typed);
    }
    return 0;
}

/* Returns how many words at the front of `argv` name the command, or 0. */
static int count_name_words(const struct consul_command *command, int argc, char **argv)
{
    const char *rest = command->name;
    for (int i = 0; i < argc; i++) {
        size_t size = strcspn(rest, " ");
        if (strlen(argv[i]) != size || strncmp(rest, argv[i], size) != 0)
            break;
        if (rest[size] == 0)
            return i + 1;
        rest += size + 1;
    }
    return 0;
}

/* Like the parser, this stops at the first word that is neither a flag nor its value. */
static bool lacks_consul_flag(const struct consul_command *command, int argc, char **argv, char *why)
{
    char name[BR_CONSUL_NAME_MAX];
    for (int at = 0; at < argc && argv[at][0] == '-'; at++) {
        const char *word = argv[at] + strspn(argv[at], "-");
        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(word, "="), word);
        if (name[0] == 0 || br_word_is_one_of(name, "h|help"))
            return false;
        bool is_refused = br_word_is_one_of(name, "acquire|cas|kind|release");
        if (is_refused || !br_word_is_one_of(name, command->flags)) {
            (void)br_why(why, BRUIT_ENOSYS, "\"consul %s -%s\": bruit %s that flag", command->name, name,
                         is_refused ? "refuses" : "lacks");
            return true;
        }
        for (size_t i = 0; i < CONSUL_FLAG_COUNT && strchr(word, '=') == NULL; i++)
            at += strcmp(consul_flags[i].name, name) == 0 && consul_flags[i].kind != BR_FLAG_SWITCH;
    }
    return false;
}

bool br_invocation_is_lacking(int argc, char **argv, char why[BR_WHY_MAX])
{
    bool is_group = false;
    BR_ASSERT(argc > 0);
    for (size_t i = 0; i < CONSUL_COMMAND_COUNT; i++) {
        const struct consul_command *command = &consul_commands[i];
        int used = count_name_words(command, argc, argv);
        if (used > 0)
            return command->run != NULL && lacks_consul_flag(command, argc - used, argv + used, why);
        is_group |= is_in_group(command, argv[0]);
    }
    for (size_t i = 0; i < sizeof absent_commands / sizeof absent_commands[0]; i++) {
        if (br_word_is_one_of(argv[0], absent_commands[i][0])) {
            (void)br_why(why, BRUIT_ENOSYS, "\"consul %s\": %s", argv[0], absent_commands[i][1]);
            return true;
        }
    }
    if (!is_group || argc == 1 || !islower((unsigned char)argv[1][0])) /* it may be a variable of the shell */
        return false;
    (void)br_why(why, BRUIT_ENOSYS, "\"consul %s %.60s\": bruit lacks that command", argv[0], argv[1]);
    return true;
}

static int run_consul(int argc, char **argv)
{
    const char *word = argc > 0 ? argv[0] : "", *next = argc > 1 ? argv[1] : "";
    if (getenv("COMP_LINE") != NULL)
        return complete_consul_line(getenv("COMP_LINE"));
    if (br_word_is_one_of(word, "-v|-version|--version"))
        return br_invoke_version(&(struct br_invocation){.format = "pretty"});
    if (br_word_is_one_of(word + (strncmp(word, "--", 2) == 0), "-autocomplete-install|-autocomplete-uninstall"))
        return br_autocomplete_set(strstr(word, "uninstall") == NULL);
    for (size_t i = 0; i < CONSUL_COMMAND_COUNT; i++) {
        const struct consul_command *command = &consul_commands[i];
        int used = count_name_words(command, argc, argv);
        if (used > 0)
            return command->run == NULL ? br_agent_consul_main(argc - used, argv + used)
                                        : run_consul_command(command, argc - used, argv + used);
    }
    if (strcmp(word, "tls") == 0 && br_word_is_one_of(next, "ca|cert")) /* these are groups too */
        next = argc > 2 ? argv[2] : "";
    return explain_consul_commands(word, next);
}

const struct br_command br_command_consul = {
    .name = "consul",
    .synopsis = "Runs Consul's agent and commands, with Consul's flags and files",
    .usage = "Usage: bruit consul <command> [<args>]\n\n"
             "  Stands in for the program consul: \"bruit consul agent\" takes Consul's flags\n"
             "  and files, and members, catalog, kv, services and others print what Consul's\n"
             "  print. A link to bruit with the name consul does the same.\n"
             "  \"bruit consul -help\" lists the commands.\n",
    .example = "bruit consul members",
    .traits = BR_COMMAND_DATA,
    .run_unparsed = run_consul,
};
