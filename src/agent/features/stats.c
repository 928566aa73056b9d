/*
 * The command `stats`, behind `bruit info`: maps of texts. Five maps are Serf's. bruit's own appear only when they
 * have something to report, so a healthy agent answers as Serf does.
 */
#include "agent/catalog/feature.h"
#include "agent/config/cautions.h"
#include "agent/consul/feature.h"
#include "agent/core/gate.h"
#include "agent/dns/feature.h"
#include "agent/events/feature.h"
#include "agent/events/handler.h"
#include "agent/external/feature.h"
#include "agent/features/list.h"
#include "agent/features/reload.h"
#include "agent/history/journal.h"
#include "agent/http/feature.h"
#include "agent/http/renewal.h"
#include "agent/maintenance/report.h"
#include "agent/service/feature.h"
#include "agent/topic/feature.h"
#include "agent/trust/feature.h"
#include "agent/rpc/caller.h"
#include "driver/uv/driver.h"
#include "engine/progress.h"

#include <dirent.h>
#include <jansson.h>
#include <sys/utsname.h>
#include <unistd.h>

/* The number of threads of this process, or 1 without /proc. */
static uint64_t count_threads(void)
{
    uint64_t count = 0;
    DIR *tasks = opendir("/proc/self/task");
    if (tasks == NULL)
        return 1;
    for (struct dirent *entry; (entry = readdir(tasks)) != NULL;)
        count += entry->d_name[0] != '.';
    (void)closedir(tasks);
    return count;
}

/* Writes the map "runtime" with Go's keys and processor names. Threads stand in for goroutines. */
static void write_runtime_stats(struct br_blob *out)
{
    struct utsname system;
    const char *arch = uname(&system) == 0 ? system.machine : "?";
    long processors = sysconf(_SC_NPROCESSORS_ONLN);
    br_pack_map(out, "runtime", 6);
    br_pack_string(out, "arch", strcmp(arch, "x86_64") == 0 ? "amd64" : strcmp(arch, "aarch64") == 0 ? "arm64" : arch);
    br_rpc_write_decimal(out, "cpu_count", processors > 0 ? (uint64_t)processors : 1);
    br_rpc_write_decimal(out, "goroutines", count_threads());
    br_pack_string(out, "max_procs", "1");
    br_pack_string(out, "os", "linux");
    br_pack_string(out, "version", "bruit " BRUIT_VERSION);
}

/* Writes the map "serf": numbers of members, clocks and queues. */
static void write_serf_stats(struct br_blob *out, const struct br_agent *agent, const struct bruit_stats *stats)
{
    struct bruit_status_counts counts;
    struct bruit_coord_stats coord = {.resets = 0};
    bruit_status_counts(agent->engine, &counts);
    (void)bruit_coord_stats(agent->engine, &coord);
    br_pack_map(out, "serf", 12);
    br_rpc_write_decimal(out, "coordinate_resets", coord.resets);
    br_pack_string(out, "encrypted", br_options_is_encrypted(&agent->options) ? "true" : "false");
    br_rpc_write_decimal(out, "event_queue", bruit_event_queued(agent->engine));
    br_rpc_write_decimal(out, "event_time", bruit_event_time(agent->engine));
    br_rpc_write_decimal(out, "failed", counts.failed);
    br_rpc_write_decimal(out, "health_score", stats->health);
    br_rpc_write_decimal(out, "intent_queue", bruit_status_queued(agent->engine));
    br_rpc_write_decimal(out, "left", counts.left);
    br_rpc_write_decimal(out, "member_time", counts.member_time);
    br_rpc_write_decimal(out, "members", counts.members);
    br_rpc_write_decimal(out, "query_queue", bruit_query_queued(agent->engine));
    br_rpc_write_decimal(out, "query_time", bruit_query_time(agent->engine));
}

/* Writes the map "event_handlers", from EVENT:NAME to script. As in Serf, the last script of a filter wins. */
static void write_handler_stats(struct br_blob *out, const struct br_handlers *handlers, bool shows_arguments)
{
    size_t map = br_rpc_begin(out, "event_handlers");
    for (const struct br_script *script = NULL; (script = br_handlers_next(handlers, script)) != NULL;) {
        struct br_blob filter = BR_BLOB_EMPTY;
        bool is_last = true;
        for (const struct br_script *later = script; (later = br_handlers_next(handlers, later)) != NULL;)
            is_last &= !br_bytes_equal(script->event, later->event) || !br_bytes_equal(script->name, later->name);
        if (!is_last)
            continue;
        br_blob_add(&filter, script->event);
        br_blob_text(&filter, ":");
        br_blob_add(&filter, script->name);
        br_pack_text(out, NULL, br_blob_bytes(&filter));
        br_pack_text(out, NULL, shows_arguments ? br_bytes_string(script->command) : br_script_name(script->command));
        br_blob_release(&filter);
    }
    br_rpc_end_map(out, map);
}

/* Writes the map "rpc", once a client has been refused or disconnected, or has lost records. */
static void write_rpc_stats(struct br_blob *out, const struct br_rpc *server)
{
    struct br_rpc_stats rpc;
    br_rpc_stats_get(server, &rpc);
    if (rpc.refused + rpc.cut_malformed + rpc.cut_too_big + rpc.cut_output + rpc.records_dropped == 0)
        return;
    br_pack_map(out, "rpc", 9);
    br_rpc_write_decimal(out, "accepted", rpc.accepted);
    br_rpc_write_decimal(out, "clients", rpc.clients);
    br_rpc_write_decimal(out, "cut_malformed", rpc.cut_malformed);
    br_rpc_write_decimal(out, "cut_output", rpc.cut_output);
    br_rpc_write_decimal(out, "cut_slow", rpc.cut_slow);
    br_rpc_write_decimal(out, "cut_too_big", rpc.cut_too_big);
    br_rpc_write_decimal(out, "held_bytes", rpc.held);
    br_rpc_write_decimal(out, "records_dropped", rpc.records_dropped);
    br_rpc_write_decimal(out, "refused", rpc.refused);
}

/* Writes the map "dropped", once the engine has dropped a message: counts by the reasons of <bruit/stats.h>. */
static void write_drop_stats(struct br_blob *out, const struct bruit_stats *stats)
{
    size_t count = 0;
    for (int i = 0; i < BRUIT_DROP_COUNT; i++)
        count += stats->drops[i] > 0;
    if (count > 0)
        br_pack_map(out, "dropped", count);
    for (int i = 0; i < BRUIT_DROP_COUNT; i++)
        if (stats->drops[i] > 0)
            br_rpc_write_decimal(out, bruit_drop_name((enum bruit_drop)i), stats->drops[i]);
}

/* Writes the map "network", while the network drops datagrams of the configured size. */
static void write_network_stats(struct br_blob *out, const struct br_agent *agent, const struct bruit_stats *stats)
{
    if (stats->packet_size >= (uint64_t)agent->options.packet_size)
        return;
    br_pack_map(out, "network", 2);
    br_rpc_write_decimal(out, "packet_size", stats->packet_size);
    br_rpc_write_decimal(out, "packet_size_max", (uint64_t)agent->options.packet_size);
}

/* Writes the map "uplink", while the network is no full mesh. */
static void write_uplink_stats(struct br_blob *out, const struct bruit_engine *engine)
{
    struct br_uplink_info info = br_engine_uplink_info(engine);
    if (!info.has_tree && info.uplink == 0)
        return;
    br_pack_map(out, "uplink", info.has_tree ? 3 : 1);
    if (info.has_tree) {
        br_rpc_write_decimal(out, "level", info.depth + 1u);
        br_rpc_write_decimal(out, "levels", (info.height > info.depth ? info.height : info.depth) + 1u);
    }
    br_pack_text(out, "name", bruit_member_name(engine, info.uplink));
}

/* Writes the map "advertise", while our advertised address, or another member's, is known to be wrong. */
static void write_address_fault(struct br_blob *out, struct bruit_uv *uv)
{
    br_address_watch_diagnose(&uv->address, uv->engine);
    if (uv->address.fault[0] == 0)
        return;
    br_pack_map(out, "advertise", 1);
    br_pack_string(out, "fault", uv->address.fault);
}

/* Writes the map "http", while other hosts need no token. */
static void write_http_stats(struct br_blob *out, const struct br_agent *agent)
{
    char addr[BRUIT_ADDR_TEXT_MAX];
    if (!br_agent_is_http_open(agent, addr))
        return;
    br_pack_map(out, "http", 1);
    br_pack_string(out, "open_addr", addr);
}

/* Writes the map "open", while other hosts need no token for the RPC. */
static void write_open_rpc(struct br_blob *out, const struct br_options *options)
{
    if (!br_options_is_rpc_open(options))
        return;
    br_pack_map(out, "open", 1);
    br_pack_string(out, "rpc_addr", options->rpc_addr);
}

/* Writes the map "placeholder", with the first token that looks like one. */
static void write_placeholder(struct br_blob *out, const struct br_tokens *tokens)
{
    for (size_t i = 0; i < tokens->count; i++) {
        if (br_secret_is_placeholder(tokens->items[i].secret)) {
            br_pack_map(out, "placeholder", 1);
            br_pack_string(out, "token", tokens->items[i].label);
            return;
        }
    }
}

static void write_journal_stats(struct br_blob *out, const char *error)
{
    if (error[0] == 0)
        return;
    br_pack_map(out, "journal", 1);
    br_pack_string(out, "disk_error", error);
}

/* Writes the map "no_effect", with the reason for each setting that has none. */
static void write_ineffective_settings(struct br_blob *out, const struct br_options *options)
{
    const char *name;
    json_t *reason;
    if (json_object_size(options->ineffective) > 0)
        br_pack_map(out, "no_effect", json_object_size(options->ineffective));
    json_object_foreach(options->ineffective, name, reason) {
        br_pack_string(out, name, json_string_value(reason));
    }
}

/* A reload has warned of the settings as the files have them now. */
static void reload_ineffective_settings(struct br_agent *agent, struct br_options *fresh)
{
    json_decref(agent->options.ineffective);
    agent->options.ineffective = json_incref(fresh->ineffective);
}

/* `stats`: answers with all maps. */
static const char *execute_stats(struct br_request *request)
{
    const struct br_agent *agent = request->agent;
    struct br_blob *out = request->out;
    struct bruit_stats stats;
    BR_ASSERT(out->size == 0);
    /* The catalogue has the host names that DNS cannot resolve. */
    if (br_agent_dns_stats(agent) != NULL && !br_catalog_gate_command(request))
        return BR_GATE_UNSYNCED;
    bruit_stats_get(agent->engine, &stats);
    write_address_fault(out, agent->uv);
    br_pack_map(out, "agent", 1);
    br_pack_string(out, "name", agent->options.name);
    write_drop_stats(out, &stats);
    write_handler_stats(out, br_feature_state(agent, &br_feature_handlers), br_caller_writes_all(request->client));
    write_http_stats(out, agent);
    br_https_write_stats(agent, out);
    br_join_write_stats(agent, out);
    write_journal_stats(out, br_history_disk_error(agent));
    br_local_write_stats(br_agent_local(request->agent), out);
    br_marks_write_stats(agent, out);
    write_network_stats(out, agent, &stats);
    write_ineffective_settings(out, &agent->options);
    br_dns_write_stats(request->agent, out);
    write_open_rpc(out, &agent->options);
    write_placeholder(out, &agent->access.tokens);
    br_client_sources_write_stats(&agent->access.sources, out);
    br_reload_write_stats(agent, out);
    write_rpc_stats(out, agent->rpc);
    write_runtime_stats(out);
    write_serf_stats(out, agent, &stats);
    br_rpc_write_tags(out, "tags", br_agent_self(agent).meta);
    br_trust_write_stats(agent, out);
    br_topics_write_stats(agent, out);
    br_unapplied_write_stats(agent, out);
    br_external_checks_write_stats(agent, out);
    br_consul_write_stats(request->agent, out);
    write_uplink_stats(out, agent->engine);
    br_rpc_end_map(out, 0);
    return NULL;
}

static const struct br_rpc_command commands[] = {
    {"stats", execute_stats, BR_RPC_NO_BODY, .rule = {.right = BR_READ_ALL}}, {0}};

const struct br_feature br_feature_stats = {.commands = commands, .reload = reload_ineffective_settings};
