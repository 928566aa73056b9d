/* The timings of gossip, the PID file, and the refusal to run beside Consul's servers; see feature.h. */
#include "agent/dropin/feature.h"

#include "agent/config/changes.h"
#include "agent/config/cautions.h"
#include "agent/disk/file.h"
#include "agent/disk/saved.h"
#include "agent/dropin/settings.h"
#include "agent/dropin/takeover.h"
#include "base/time.h"
#include "text/libc.h"
#include "text/spelling.h"

#include <unistd.h>

/* An agent that has run this long among others of its kind is not ended by a stray server of Consul. */
#define SETTLED_AFTER (60 * BRUIT_SECOND)

/* A shorter time in gossip_lan gets a warning. It is the shortest interval that the engine allows heartbeats. */
#define GOSSIP_TIME_MIN (10 * BRUIT_MILLISECOND)

#define KEY_OVERRIDDEN                                                                                         \
    "The keyring in data_dir overrides it. Change the key with \"consul keyring\", then write the key in use " \
    "here, and reload."

#define NO_RPC                                                                                                       \
    "bruit's own commands, such as \"bruit doctor\", cannot reach this agent, because they would bypass the limits " \
    "on HTTP. Set rpc_auth to admit them with that token, or rpc_addr to admit every local user"

struct dropin {
    bruit_time started_at;
    const char *pid_file; /* once it is written */
    json_t *encrypt;      /* the text of that setting at the start or at the last reload, or NULL */
    struct br_takeover takeover;
};

static void set_duration(const struct br_options *options, const char *name, bruit_time *out)
{
    char sentence[BR_WHY_MAX];
    bruit_time duration = br_setting_duration(options->consul, name);
    if (duration == 0)
        return;
    *out = duration;
    if (duration >= GOSSIP_TIME_MIN)
        return;
    (void)br_setting_fail(options->consul, name, sentence,
                          " is below 10ms, which floods the network or fails healthy nodes: check its unit");
    BR_CONFIG_WARN(options->files, "Warning: %s", sentence);
}

static void set_count(const json_t *settings, const char *name, uint32_t *out)
{
    int64_t count = br_setting_number(settings, name);
    if (count > 0)
        *out = count < UINT32_MAX ? (uint32_t)count : UINT32_MAX;
}

void br_dropin_read_gossip(const struct br_options *options, struct bruit_config *config)
{
    const json_t *settings = options->consul;
    set_duration(options, "gossip_lan.gossip_interval", &config->gossip_interval);
    set_duration(options, "gossip_lan.probe_interval", &config->probe_interval);
    set_duration(options, "gossip_lan.probe_timeout", &config->probe_timeout);
    set_count(settings, "gossip_lan.gossip_nodes", &config->gossip_nodes);
    set_count(settings, "gossip_lan.retransmit_mult", &config->retransmit_mult);
    set_count(settings, "gossip_lan.suspicion_mult", &config->suspicion_mult);
    /* Consul takes a timeout that fills the whole interval. The engine needs time for indirect probes. */
    if (config->probe_timeout >= config->probe_interval)
        config->probe_timeout = config->probe_interval / 2;
    config->verify_incoming = br_setting_is_on(settings, "encrypt_verify_incoming");
    config->verify_outgoing = br_setting_is_on(settings, "encrypt_verify_outgoing");
}

static int prepare_gossip(struct br_agent *agent, struct br_engine_setup *setup)
{
    if (agent->options.consul != NULL)
        br_dropin_read_gossip(&agent->options, &setup->config);
    return 0;
}

static void warn_of_gossip(const struct br_options *options)
{
    struct bruit_config config;
    bruit_config_lan(&config);
    config.name = br_bytes_text("any"); /* these two are known only at a start */
    config.advertise = (struct bruit_addr){.size = 4, .ip = {127, 0, 0, 1}, .port = 1};
    br_dropin_read_gossip(options, &config);
    const char *mistake = bruit_config_check(&config);
    if (mistake == NULL)
        return;
    BR_CONFIG_WARN(options->files, "Warning: the agent will not start with this 'gossip_lan': %s", mistake);
}

static bool is_key_in_use(struct bruit_bytes in_use, const char *text)
{
    char why[BR_WHY_MAX];
    uint8_t key[BRUIT_KEY_MAX];
    size_t size = sizeof key;
    bool is_used = br_base64_decode(text, key, &size, why) == 0 && size <= sizeof key &&
                   br_bytes_equal(br_bytes(key, size), in_use);
    explicit_bzero(key, sizeof key);
    return is_used;
}

/* For the start, a reload and `validate`. `running` are the settings in force. `in_use` is empty if it is not known. */
static void note_key_settings(struct br_options *options, const json_t *running, bool has_key,
                              struct bruit_bytes in_use)
{
    const char *key = br_setting_text(options->consul, "encrypt");
    bool is_other = !has_key || (in_use.size > 0 && !is_key_in_use(in_use, key));
    if (key[0] != 0 && options->keyring_file != NULL && is_other)
        br_setting_warn_no_effect(options, "encrypt",
                                  has_key ? KEY_OVERRIDDEN : "Only a restart switches encryption on.");
    if (has_key && !br_setting_is_on(running, "encrypt_verify_incoming"))
        br_options_note_no_effect(options, "encrypt, for what is received", "on incoming gossip, the key",
                                  "With encrypt_verify_incoming = false, every host may join without it. Remove "
                                  "that once all agents encrypt, and restart.");
    if (has_key && !br_setting_is_on(running, "encrypt_verify_outgoing"))
        br_options_note_no_effect(options, "encrypt, for what is sent", "on outgoing gossip, the key",
                                  "With encrypt_verify_outgoing = false, gossip is sent in the clear. Remove that "
                                  "once all agents have the key, and restart.");
}

/* Reads the keyring with which the agent would start: its own, or else Consul's. Returns whether there is one. */
static bool read_stored_keyring(const struct br_options *options, struct br_keyring_file *out)
{
    char theirs[PATH_MAX], why[BR_WHY_MAX];
    if (options->keyring_file == NULL)
        return false;
    (void)snprintf(theirs, sizeof theirs, "%s/" BR_DROPIN_THEIR_KEYRING, br_setting_text(options->consul, "data_dir"));
    const char *path = br_file_is_absent(options->keyring_file) ? theirs : options->keyring_file;
    return br_keyring_file_read(path, out, why) == 0;
}

void br_dropin_warn_like_start(struct br_options *options)
{
    struct br_keyring_file keyring;
    bool is_stored = read_stored_keyring(options, &keyring);
    warn_of_gossip(options);
    note_key_settings(options, options->consul, options->encrypt != NULL || options->keyring_file != NULL,
                      is_stored ? br_bytes(keyring.keys[0].bytes, keyring.keys[0].size) : br_bytes_text(""));
    explicit_bzero(&keyring, sizeof keyring);
    if (options->rpc_use == BR_RPC_OFF)
        options->files.warn(options->files.context, BR_SPELLED("Warning: " NO_RPC));
}

/* The rows, by one of their keys, that a reload applies, or whose value changes nothing. */
#define RELOADED_ROWS                                                                                        \
    "server ports.server leave_on_terminate skip_leave_on_interrupt cert_file key_file ca_file ca_path ui "  \
    "tls.internal_rpc.ca_file verify_incoming_https recursors service watches auto_reload_config log_level " \
    "telemetry.prometheus_retention_time advertise_reconnect_timeout dns_config.enable_truncate"

/* The rows that br_options_note_restarts() sees in the options, as it sees those with a target. */
#define OPTION_ROWS                                                                                               \
    "data_dir bind_addr serf_lan advertise_addr ports.serf_lan start_join retry_join client_addr addresses.http " \
    "addresses.https addresses.dns ports.http ports.https ports.dns log_file"

static bool is_row_among(const struct br_consul_key *row, const char *names)
{
    char name[BR_CONSUL_NAME_MAX];
    while (br_consul_next_name(&names, name))
        if (br_setting_row(name) == row)
            return true;
    return false;
}

/* A setting without a default may be absent or empty. */
static const json_t *effective_value(const json_t *settings, const char *name)
{
    const json_t *value = br_setting(settings, name);
    return json_is_true(value) || json_integer_value(value) != 0 || json_string_length(value) > 0 ? value : NULL;
}

static void note_restart(struct br_options *fresh, const char *name)
{
    BR_CONFIG_WARN(fresh->files, "Warning: the new '%s' " BR_NEEDS_RESTART, name);
}

/* A row that no list names needs a restart, so a new one cannot be ignored in silence. */
static void note_settings_of_start(const struct br_options *running, struct br_options *fresh)
{
    char name[BR_CONSUL_NAME_MAX];
    const struct br_consul_key *row;
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++) {
        if (row->answer != BR_CONSUL_SAME || row->target != NULL || is_row_among(row, RELOADED_ROWS " " OPTION_ROWS))
            continue;
        for (const char *names = row->keys; br_consul_next_name(&names, name);) {
            const json_t *before = effective_value(running->consul, name);
            const json_t *after = effective_value(fresh->consul, name);
            if (before != after && !json_equal(before, after))
                note_restart(fresh, name);
        }
    }
    const char *before = running->http_socket, *after = fresh->http_socket;
    if (before == NULL || after == NULL ? before != after : strcmp(before, after) != 0)
        note_restart(fresh, "addresses.http");
}

/* A reload applies the tags, but no new datacenter. So `consul members` must go on showing the old one. */
static void keep_datacenter_tag(const struct br_options *running, struct br_options *fresh)
{
    for (size_t i = 0; i < fresh->tags.count && i < running->tags.count; i++) /* optional tags come last */
        if (strncmp(fresh->tags.items[i], "dc=", 3) == 0)
            fresh->tags.items[i] = running->tags.items[i];
}

void br_dropin_note_unapplied(const struct br_agent *agent, struct br_options *options)
{
    const json_t *running = agent->options.consul;
    if (running == NULL)
        return;
    const char *key = br_setting_text(options->consul, "encrypt");
    struct dropin *dropin = br_feature_state(agent, &br_feature_dropin);
    json_decref(dropin->encrypt);
    dropin->encrypt = key[0] == 0 ? NULL : json_string(key); /* without memory, only a reload warns */
    if (options != &agent->options) {
        note_settings_of_start(&agent->options, options);
        keep_datacenter_tag(&agent->options, options);
    }
    note_key_settings(options, running, bruit_key_get(agent->engine, 0).size > 0, bruit_key_get(agent->engine, 0));
}

void br_dropin_note_keys(struct br_agent *agent)
{
    const struct dropin *dropin = br_feature_state(agent, &br_feature_dropin);
    if (dropin->encrypt == NULL)
        return;
    if (is_key_in_use(bruit_key_get(agent->engine, 0), json_string_value(dropin->encrypt)))
        (void)json_object_del(agent->options.ineffective, "encrypt"); /* or it had effect before */
    else if (json_object_get(agent->options.ineffective, "encrypt") == NULL)
        br_options_note_no_effect(&agent->options, "encrypt", "'encrypt'", KEY_OVERRIDDEN);
}

/* Written once the ports are ours, so that a second start by mistake leaves the file of the first alone. */
static int write_pid_file(struct br_agent *agent)
{
    struct dropin *dropin = br_feature_state(agent, &br_feature_dropin);
    const char *path = agent->options.consul == NULL ? "" : br_setting_text(agent->options.consul, "pid_file");
    if (path[0] == 0)
        return 0;
    FILE *file = fopen(path, "we");
    bool is_written = file != NULL && fprintf(file, "%ld", (long)getpid()) > 0;
    if (file == NULL || fclose(file) != 0 || !is_written)
        return br_why_errno(agent->why, "Error storing the PID: write", path);
    dropin->pid_file = path;
    return 0;
}

static int open_dropin(struct br_agent *agent)
{
    struct dropin *dropin = br_feature_state(agent, &br_feature_dropin);
    dropin->started_at = br_agent_now(agent);
    br_dropin_note_unapplied(agent, &agent->options);
    br_takeover_run(&dropin->takeover, agent);
    return write_pid_file(agent);
}

void br_dropin_note_start(struct br_agent *agent)
{
    struct dropin *dropin = br_feature_state(agent, &br_feature_dropin);
    br_takeover_note_start(&dropin->takeover);
}

/* The tags, the service of servers and the reaction to signals have followed `server` already. */
static void reload_role(struct br_agent *agent, struct br_options *fresh)
{
    agent->options.is_server = fresh->is_server;
    agent->options.hidden_service = fresh->hidden_service; /* a constant */
}

static void explain_missing_rpc(struct br_agent *agent)
{
    if (agent->options.rpc_use == BR_RPC_OFF)
        BR_LOG(agent, WARN, NO_RPC);
}

static void fini_dropin(struct br_agent *agent)
{
    const struct dropin *dropin = br_feature_state(agent, &br_feature_dropin);
    if (dropin->pid_file != NULL)
        (void)unlink(dropin->pid_file);
    json_decref(dropin->encrypt);
}

/* ------------------------------------------------------------------ Consul's own agents */

enum member_kind { OTHER_MEMBER, OUR_AGENT, CONSUL_CLIENT, CONSUL_SERVER };

static enum member_kind kind_of_member(const struct bruit_status_member *member)
{
    struct br_tag_set tags;
    if (member->is_self || member->status != BRUIT_STATUS_ALIVE)
        return OTHER_MEMBER;
    br_tag_set_read(&tags, member->meta);
    if (br_bytes_equal(br_tag_set_get(&tags, br_bytes_text("build")), br_bytes_text(BR_DROPIN_BUILD)))
        return OUR_AGENT;
    if (br_tag_set_get(&tags, br_bytes_text("vsn_min")).size == 0)
        return OTHER_MEMBER;
    return br_bytes_equal(br_tag_set_get(&tags, br_bytes_text("role")), br_bytes_text("consul")) ? CONSUL_SERVER
                                                                                                 : CONSUL_CLIENT;
}

static bool is_settled(const struct br_agent *agent)
{
    const struct dropin *dropin = br_feature_state(agent, &br_feature_dropin);
    struct bruit_status_member member;
    for (size_t at = 0; bruit_status_next(agent->engine, &at, &member);)
        if (kind_of_member(&member) == OUR_AGENT)
            return br_time_since(dropin->started_at, br_agent_now(agent)) > SETTLED_AFTER;
    return false;
}

static void meet_consul(struct br_agent *agent, const struct bruit_event *event)
{
    struct bruit_status_member member;
    if (agent->options.consul == NULL || bruit_status_event(event, &member) != 0)
        return;
    enum member_kind kind = kind_of_member(&member);
    if (kind == CONSUL_SERVER && !is_settled(agent)) {
        br_log_note(&agent->log,
                    "Error: '%s' is a server of Consul. bruit does not read Consul's servers, so beside them it "
                    "would serve an empty catalogue. Move the cluster as a whole, or side by side: see " BR_CONSUL_PAGE,
                    BR_ESCAPED(member.name));
        struct dropin *dropin = br_feature_state(agent, &br_feature_dropin);
        if (br_time_since(dropin->started_at, br_agent_now(agent)) <= SETTLED_AFTER) /* it is part of the start */
            br_takeover_revoke(&dropin->takeover);
        br_agent_give_up(agent);
    } else if (kind == CONSUL_SERVER || kind == CONSUL_CLIENT) {
        BR_LOG(agent, WARN, "'%s' still runs Consul, and shares no services or keys with bruit: see " BR_CONSUL_PAGE,
               BR_ESCAPED(member.name));
    }
}

const struct br_feature br_feature_dropin = {
    .state_size = sizeof(struct dropin),
    .prepare = prepare_gossip,
    .open = open_dropin,
    .error_prefix = "",
    .start = explain_missing_rpc,
    .engine_event = meet_consul,
    .reload = reload_role,
    .fini = fini_dropin,
};
