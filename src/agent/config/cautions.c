/* Settings that are unsafe or have no effect; see cautions.h. */
#include "agent/config/cautions.h"
#include "codec/addr.h"

#include <jansson.h>

static void keep_no_effect(struct br_options *options, const char *name, const char *reason)
{
    if (options->ineffective == NULL)
        options->ineffective = json_object();
    (void)json_object_set_new(options->ineffective, name, json_string(reason)); /* the warning is out already */
}

void br_options_note_no_effect(struct br_options *options, const char *name, const char *place, const char *reason)
{
    BR_CONFIG_WARN(options->files, "Warning: %s has no effect: %s", place, reason);
    keep_no_effect(options, name, reason);
}

/* A text from a flag or a file lies elsewhere than the default, even if it reads the same. */
static bool is_watch_given(const struct br_options *options)
{
    return options->watch != br_option_of_flag("watch")->flag.fallback;
}

/* Returns the last value that -heartbeat gives to this name, or NULL. */
static const char *heartbeat_setting(const struct br_options *options, const char *name)
{
    const char *value = NULL;
    size_t size = strlen(name);
    for (size_t i = 0; i < options->heartbeat.count; i++)
        if (strncmp(options->heartbeat.items[i], name, size) == 0 && options->heartbeat.items[i][size] == '=')
            value = options->heartbeat.items[i] + size + 1;
    return value;
}

static bool has_dns_config(const struct br_options *options)
{
    return options->dns_only_passing || options->dns_serve_stale || options->dns_service_ttl.count > 0 ||
           options->dns_prefer_zone || options->dns_node_ttl != 0 ||
           options->dns_recursor_timeout != 2 * BRUIT_SECOND ||
           (options->dns_a_record_limit | options->dns_srv_record_limit | options->dns_udp_answer_limit |
            options->dns_soa_min_ttl) != 0;
}

void br_options_note_ineffective(struct br_options *options)
{
    static const char no_watching[] = "Only SWIM watches. With -detector=heartbeat, a crash is known after seconds.";
    static const char no_heartbeats[] = "SWIM has no heartbeats or generations. It needs -detector=heartbeat.";
    static const char no_https[] = "There is no -https-addr, and plain HTTP uses no certificates.";
    static const char no_http[] = "There is no -http-addr or -https-addr. For the RPC, set -token-file.";
    static const char no_address[] = "There is no -http-addr or -https-addr.";
    static const char no_dns[] = "There is no -dns-addr.";
    const char *rule = heartbeat_setting(options, "rule");
    bool counts_rounds = rule != NULL && strcmp(rule, "rounds") == 0;
    bool is_own = options->consul == NULL; /* under Consul's keys, the names of our flags would mislead */
    bool is_swim = strcmp(options->detector, "swim") == 0, beats = strcmp(options->detector, "heartbeat") == 0;
    bool is_watch_off = strcmp(options->watch, "off") == 0;
    bool has_https = options->https_addr != NULL;
    bool has_http = has_https || options->http_addr != NULL || options->http_socket != NULL;
    bool lacks_dns = is_own && options->dns_addr == NULL;
    const struct {
        bool applies;
        const char *flag, *reason;
    } rules[] = {
        {beats && !is_watch_off && is_watch_given(options), "-watch", no_watching},
        {beats && options->watch_window != 0, "-watch-window", no_watching},
        {beats && options->service_grace != NULL, "-service-grace",
         "Heartbeats cannot tell a crash or a restart from a dead host."},
        {is_swim && is_watch_off && options->service_grace != NULL, "for this agent's own services, -service-grace",
         "Without watching, the others cannot tell its crash or restart from a dead host."},
        {is_swim && options->generation_file != NULL, "-generation-file", no_heartbeats},
        {is_swim && options->heartbeat.count > 0, "-heartbeat", no_heartbeats},
        {beats && !counts_rounds && heartbeat_setting(options, "rounds") != NULL, "-heartbeat rounds",
         "It needs -heartbeat rule=rounds."},
        {beats && counts_rounds && heartbeat_setting(options, "threshold") != NULL, "-heartbeat threshold",
         "It needs -heartbeat rule=phi."},
        {!has_https && options->https_cert_file != NULL, "-https-cert-file", no_https},
        {!has_https && options->https_cert_file == NULL && options->https_key_file != NULL, "-https-key-file",
         no_https},
        {!has_https && options->https_client_ca_file != NULL, "-https-client-ca-file", no_https},
        {!has_http && options->http_token_file != NULL, "-http-token-file", no_http},
        {!has_http && options->http_writers.count > 0, "-http-writer", no_http},
        {is_own && !has_http && options->http_open, "-http-open", no_address},
        {is_own && has_http && options->http_open && br_options_token_file(options) != NULL, "-http-open",
         "With a token file, every client needs a token."},
        {!has_http && options->http_allow_hosts.count > 0, "-http-allow-host", no_address},
        {lacks_dns && options->recursors.count > 0, "-recursor", no_dns},
        {lacks_dns && options->alt_domain != NULL, "-alt-domain", no_dns},
        {lacks_dns && strcmp(options->domain, "consul") != 0, "-domain", no_dns},
        {lacks_dns && has_dns_config(options), "dns_config", no_dns},
        {!options->syslog && strcmp(options->syslog_facility, "LOCAL0") != 0, "syslog_facility", "It needs -syslog."},
        {options->retry_max > 0 && options->retry_join.count == 0, "-retry-max", "There is no -retry-join."},
    };
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++)
        if (rules[i].applies)
            br_options_note_no_effect(options, rules[i].flag, rules[i].flag, rules[i].reason);
    if (options->rejoin && options->snapshot == NULL && !br_options_has_data(options)) { /* in Serf's words */
        options->files.warn(options->files.context, "Warning: 'RejoinAfterLeave' enabled without snapshot file");
        keep_no_effect(options, "-rejoin", "There is no -data-dir or -snapshot.");
    }
}

bool br_options_is_rpc_open(const struct br_options *options)
{
    return options->rpc_use != BR_RPC_OFF && !br_options_guards_rpc(options) &&
           !br_addr_is_loopback(&options->rpc_bind);
}
