/* The start of the agent, in Serf's order and with its messages (docs/spec/wire/serf-agent.md sections 3.4 and
 * 3.5). */
#include "agent/core/agent.h"

#include "agent/config/cautions.h"
#include "agent/config/open_to.h"
#include "agent/disk/saved.h"
#include "base/list.h"
#include "codec/addr.h"
#include "driver/uv/driver.h"

#include <stdlib.h>

/* Returns whether a step of the start succeeded. If not, prints the reason after `prefix`, which may be NULL. */
static bool check_step(struct br_agent *agent, int error, const char *prefix)
{
    if (error != 0 && agent->options.dialect != NULL)
        agent->options.dialect->reword(agent->why);
    if (error != 0)
        br_log_note(&agent->log, "%s%s",
                    prefix != NULL ? prefix : "Failed to start the Bruit agent: Error creating Serf: ",
                    agent->why[0] != 0 && error != BRUIT_ENOMEM ? agent->why : br_agent_strerror(error));
    agent->why[0] = 0;
    return error == 0;
}

static int allocate_feature_states(struct br_agent *agent)
{
    for (size_t i = 0; agent->features[i] != NULL; agent->feature_count = ++i) {
        size_t size = agent->features[i]->state_size;
        BR_ASSERT(i < BR_FEATURES_MAX);
        if (size > 0 && (agent->feature_states[i] = calloc(1, size)) == NULL)
            return BRUIT_ENOMEM;
    }
    return 0;
}

/* Reads the tags file and the keyring file into the options. */
static int load_saved_files(struct br_agent *agent)
{
    struct br_options_restored restored;
    int error = br_options_load(&agent->options, &restored, agent->why);
    if (error == 0 && restored.has_tags)
        BR_LOG(agent, INFO, "Restored %zu tag(s) from %s", restored.tags, agent->options.tags_file);
    if (error == 0 && restored.keys > 0)
        BR_LOG(agent, INFO, "Restored keyring with %zu keys from %s", restored.keys, agent->options.keyring_file);
    return error;
}

/* Passes an event of the engine to the features, unless one of them stops the agent. */
static void on_engine_event(struct bruit_uv *uv, void *context, const struct bruit_event *event)
{
    struct br_agent *agent = context;
    struct bruit_kv_done done;
    BR_ASSERT(uv == agent->uv);
    if (agent->state != BR_AGENT_STOPPED && bruit_kv_done_read(event, &done) == 0) {
        BR_CALL_FEATURES(agent, write_done, agent, &done);
        return;
    }
    for (size_t i = 0; i < agent->feature_count && agent->state != BR_AGENT_STOPPED; i++)
        if (agent->features[i]->engine_event != NULL)
            agent->features[i]->engine_event(agent, event);
}

/* The start waits for no lookup. If a name leads to a local bridge, the join moves the agent there. */
static int open_driver(struct br_agent *agent, struct bruit_uv_options *options, struct bruit_uv **out)
{
    struct br_blob open_to = BR_BLOB_EMPTY;
    struct bruit_addr seeds[BR_JOIN_ADDRESSES_MAX];
    size_t count = br_options_literal_seeds(&agent->options, seeds);
    br_options_join_open_to(&agent->options, &open_to);
    options->open_to = br_blob_string(&open_to);
    options->expects_tls = agent->options.tls_step == BRUIT_TLS_REQUIRE;
    int error = open_to.failed
                    ? BRUIT_ENOMEM
                    : br_client_sources_init(&agent->access.sources, &agent->log, options->open_to, agent->why);
    if (error == 0)
        error = br_uv_new_with_seeds(out, &agent->loop, options, seeds, count, agent->why, sizeof agent->why);
    br_blob_release(&open_to);
    return error;
}

/* Creates the engine with the modules and settings of all features, and opens its sockets. */
static bool create_engine(struct br_agent *agent)
{
    const struct bruit_module *modules[BR_FEATURES_MAX];
    struct bruit_bytes keys[BR_KEYRING_KEYS_MAX];
    struct br_engine_setup setup = {
        .env = {.struct_size = sizeof setup.env, .context = &agent->log, .trace = br_log_trace}};
    setup.env.trace_level = agent->options.level > BRUIT_TRACE_DEBUG ? agent->options.level : BRUIT_TRACE_DEBUG;
    br_options_config(&agent->options, &setup.config, keys);
    setup.config.modules = modules;
    setup.config.module_count = 0;
    bruit_uv_options_init(&setup.uv);
    setup.uv.bind = agent->options.bind_addr;
    setup.uv.bind_port_last = agent->options.bind_port_last;
    setup.uv.config = &setup.config;
    setup.uv.env = &setup.env;
    setup.uv.on_event = on_engine_event;
    setup.uv.context = agent;
    BR_LOG(agent, INFO, "Bruit agent starting");
    for (size_t i = 0; i < agent->feature_count; i++) {
        const struct br_feature *feature = agent->features[i];
        if (feature->module != NULL)
            modules[setup.config.module_count++] = feature->module;
        if (feature->prepare != NULL && !check_step(agent, feature->prepare(agent, &setup), feature->error_prefix))
            return false;
    }
    struct br_options *options = &agent->options;
    if (options->node == NULL && options->bind_port_last != 0 && options->tls_cert_file == NULL)
        setup.config.name.size = 0; /* the driver adds the port, or all agents of the range would have one name */
    struct bruit_uv *uv;
    if (!check_step(agent, open_driver(agent, &setup.uv, &uv), NULL))
        return false;
    agent->uv = uv;
    agent->engine = bruit_uv_engine(uv);
    (void)snprintf(options->name, sizeof options->name, "%.*s", BR_PRINT_BYTES(br_agent_self(agent).name)); /* fits */
    return true;
}

int br_agent_read_tokens(struct br_tokens *tokens, const struct br_options *options, char why[BR_WHY_MAX])
{
    bool is_for_http = options->token_file == NULL;
    BR_ASSERT(br_options_token_file(options) != NULL);
    return br_tokens_read(tokens, br_options_token_file(options), !is_for_http,
                          is_for_http ? "-http-token-file" : "-token-file", why);
}

void br_agent_warn_of_idle_scopes(struct br_agent *agent)
{
    if (agent->access.tokens.has_scopes && agent->options.rpc_use != BR_RPC_OFF &&
        !br_options_guards_rpc(&agent->options))
        BR_LOG(agent, WARN,
               "Tokens have scopes, but an RPC client without a token may do everything: write token_file in the "
               "place of http_token_file, and restart");
}

static int load_tokens(struct br_agent *agent)
{
    agent->access.log = &agent->log;
    if (br_options_token_file(&agent->options) == NULL)
        return 0;
    return br_agent_read_tokens(&agent->access.tokens, &agent->options, agent->why);
}

static bool open_features(struct br_agent *agent)
{
    for (const struct br_feature *const *each = agent->features; *each != NULL; each++)
        if ((*each)->open != NULL && !check_step(agent, (*each)->open(agent), (*each)->error_prefix))
            return false;
    return true;
}

/* Starts the RPC server with the commands of all features. */
static int start_rpc_server(struct br_agent *agent)
{
    struct br_rpc_options rpc = {.log = &agent->log, .agent = agent, .after_command = br_agent_kick};
    int error = br_options_check_rpc(&agent->options, agent->why);
    if (error != 0)
        return error;
    if (agent->options.rpc_use == BR_RPC_OFF)
        agent->options.rpc_bind = (struct bruit_addr){.size = 0};
    rpc.bind = agent->options.rpc_bind;
    rpc.auth = agent->options.rpc_auth;
    rpc.access = &agent->access;
    rpc.needs_token = br_options_guards_rpc(&agent->options);
    rpc.are_tokens_for_http = agent->options.token_file == NULL;
    for (size_t i = 0; i < agent->feature_count; i++) {
        struct br_rpc_group group = {agent->features[i]->commands, agent->feature_states[i]};
        BR_ASSERT(rpc.table.count < BR_RPC_GROUPS_MAX);
        if (group.commands != NULL)
            rpc.table.groups[rpc.table.count++] = group;
    }
    br_log_step(&agent->log, "Starting Bruit agent RPC...");
    error = br_rpc_new(&agent->rpc, &agent->loop, &rpc, agent->why);
    if (error == 0 || agent->options.rpc_use != BR_RPC_ANY_PORT)
        return error;
    rpc.bind.port = 0;
    return br_rpc_new(&agent->rpc, &agent->loop, &rpc, agent->why);
}

/* Prints a line of the banner with an address, unless the address is empty. */
static void print_address(struct br_log *log, const char *label, struct bruit_addr addr)
{
    if (addr.size != 0)
        br_log_detail(log, "%s: '%s'", label, BR_ADDR_TEXT(addr));
}

/* Prints the main settings with Serf's labels and alignment, which scripts parse. */
static void print_banner(struct br_agent *agent)
{
    const struct br_options *options = &agent->options;
    struct br_log *log = &agent->log;
    struct bruit_addr rpc_addr = br_addr_unmapped(&options->rpc_bind); /* the socket calls 0.0.0.0 "::" */
    rpc_addr.port = br_rpc_bound(agent->rpc).port;
    br_log_step(log, "Bruit agent running!");
    br_log_detail(log, "                  Node name: '%s'", options->name);
    print_address(log, "                  Bind addr", bruit_uv_bound(agent->uv));
    print_address(log, "Advertise addr", options->advertise_addr);
    print_address(log, "                   RPC addr", rpc_addr);
    br_log_detail(log, "                  Encrypted: %s", br_options_is_encrypted(options) ? "true" : "false");
    if (options->tls_step != BRUIT_TLS_OFF)
        br_log_detail(log, "        TLS between members: %s", br_tls_mode_word(options->tls_step));
    br_log_detail(log, "                   Snapshot: %s", options->snapshot != NULL ? "true" : "false");
    if (br_options_has_data(options))
        br_log_detail(log, "             Data directory: %s", options->data_dir);
    if (strcmp(options->detector, "swim") != 0)
        br_log_detail(log, "                   Detector: %s", options->detector);
    br_log_detail(log, "                    Profile: %s", options->profile);
    br_log_detail(log, "Message Compression Enabled: %s", options->disable_compression ? "false" : "true");
    if (options->discover != NULL)
        br_log_detail(log, "               mDNS cluster: %s", options->discover);
}

/* Ends the process if a stopped agent has waited long enough for a disk. */
static void on_disk_overdue(struct br_disk *disk)
{
    struct br_agent *agent = BR_LIST_OF(disk, struct br_agent, disk);
    if (agent->state == BR_AGENT_STOPPED && agent->uv == NULL &&
        (disk->vital_count == 0 || uv_now(disk->loop) - agent->stopped_at_ms >= BR_JOB_PATIENCE_MS))
        br_agent_abandon_disk(agent);
}

void br_agent_start(struct br_agent *agent, const struct br_feature *const *features)
{
    BR_ASSERT(agent->state == BR_AGENT_STARTING);
    agent->features = features;
    agent->disk = (struct br_disk){&agent->loop, &agent->log, on_disk_overdue, 0};
    br_log_step(&agent->log, "Starting Bruit agent...");
    if (!check_step(agent, allocate_feature_states(agent), NULL) ||
        !check_step(agent, load_saved_files(agent), "Failed to setup the Bruit agent: ") ||
        !check_step(agent, br_options_check_start(&agent->options, agent->why), NULL) ||
        !check_step(agent, load_tokens(agent), "Error reading the tokens: ") || !create_engine(agent) ||
        !open_features(agent) || !check_step(agent, start_rpc_server(agent), "Error starting RPC listener: ")) {
        br_agent_stop(agent, 1);
        return;
    }
    print_banner(agent);
    if (br_options_is_rpc_open(&agent->options))
        BR_LOG(agent, WARN, BR_OPEN_RPC_WARNING, agent->options.rpc_addr);
    br_agent_warn_of_idle_scopes(agent);
    br_access_log_tokens(&agent->access, NULL);
    BR_CALL_FEATURES(agent, start, agent);
}
