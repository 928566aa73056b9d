/* The table of Consul's keys and flags; see consul_keys.h. */
#include "agent/config/consul_keys.h"

#include "base/check.h"

#include <strings.h>

#define ROW(answer, keys, flags, type, initial, target, text)                    \
    {                                                                            \
        keys, flags, BR_CONSUL_##type, BR_CONSUL_##answer, initial, target, text \
    }
#define SAME(...) ROW(SAME, __VA_ARGS__)
#define NEEDLESS(keys, flags, type, text) ROW(NEEDLESS, keys, flags, type, NULL, NULL, text)
#define MISSED(keys, flags, text) ROW(MISSED, keys, flags, ANY, NULL, NULL, text)
#define REFUSED(keys, flags, type, text) ROW(REFUSED, keys, flags, type, NULL, NULL, text)
#define REFUSED_IF(keys, type, text) ROW(REFUSED_IF, keys, "", type, NULL, NULL, text)
#define OWN(key, type, text) ROW(OWN, key, "", type, NULL, key, text)

#define NO_ACLS                                                                                        \
    "bruit has no ACL policies, so every client could do everything. Turn ACLs off, and give clients " \
    "read and write tokens with http_token_file."
#define NO_FEDERATION                                                                                 \
    "bruit has no federation, so other datacenters would be out of reach. Remove the setting to run " \
    "this datacenter alone."

/* clang-format off */
static const struct br_consul_key consul_keys[] = {
    /* Flags without a key. */
    SAME("", "config-dir", LIST, NULL, NULL,
         "Read all *.json and *.hcl files of this directory, in the order of their names. May be repeated."),
    SAME("", "config-file", LIST, NULL, NULL, "Read this file. May be repeated."),
    SAME("", "config-format", TEXT, NULL, NULL, "Read all files as json or as hcl, whatever their names."),
    SAME("", "dev", SWITCH, NULL, NULL,
         "A server on 127.0.0.1 that logs at debug level and stores nothing."),
    SAME("", "hcl", LIST, NULL, NULL, "Settings in HCL, which override files and flags. May be repeated."),

    /* The node and its cluster. */
    SAME("node_name", "node", TEXT, NULL, "node_name", "The name of this node. Default: the host name."),
    SAME("node_meta", "node-meta", MAP, NULL, "node_meta", "Metadata of this node; as a flag, key:value."),
    SAME("datacenter", "dc datacenter", TEXT, "dc1", "datacenter", "Agents of other datacenters are refused."),
    SAME("data_dir", "data-dir", TEXT, NULL, NULL,
         "Keys, registrations and members are stored in its folder bruit. Without it, nothing is stored."),
    SAME("server", "server", SWITCH, NULL, NULL,
         "The node is listed as a server, has the service consul, and does not leave at a signal. Every agent "
         "holds all data."),
    SAME("bind_addr", "bind", TEXT, "0.0.0.0", NULL, "The address for gossip. May be a template."),
    SAME("serf_lan serf_lan_bind", "serf-lan-bind", TEXT, NULL, NULL, "Overrides bind_addr."),
    SAME("advertise_addr", "advertise", TEXT, NULL, NULL,
         "The address at which other agents reach this one. May be a template."),
    SAME("ports.serf_lan", "serf-lan-port", NUMBER, "8301", NULL, "The port for gossip, by UDP and TCP."),
    SAME("ports.server", "server-port", NUMBER, "8300", NULL,
         "The port of the service consul in the catalogue. Nothing listens there."),
    SAME("start_join", "join", LIST, NULL, NULL, "Join these agents, or exit. May be templates."),
    SAME("retry_join", "retry-join", LIST, NULL, NULL,
         "Join these agents, and try again until it succeeds. May be templates, srv://NAME, file://PATH or "
         "exec://COMMAND. provider=... is refused: say it as a command."),
    SAME("retry_interval", "retry-interval", DURATION, "30s", "retry_interval", "The time between attempts."),
    SAME("retry_max", "retry-max", NUMBER, NULL, "retry_max_attempts", "Exit after this many attempts."),
    SAME("rejoin_after_leave", "rejoin", SWITCH, NULL, "rejoin_after_leave",
         "Rejoin the remembered members also after a leave."),
    SAME("reconnect_timeout", "", DURATION, "72h", "reconnect_timeout", "Forget a failed node after this time."),
    SAME("leave_on_terminate", "", SWITCH, NULL, NULL, "Leave at SIGTERM. Default: only clients do."),
    SAME("skip_leave_on_interrupt", "", SWITCH, NULL, NULL, "Do not leave at SIGINT. Default: only clients leave."),
    SAME("gossip_lan.gossip_interval", "", DURATION, NULL, NULL, "The time between rounds of gossip."),
    SAME("gossip_lan.gossip_nodes", "", NUMBER, NULL, NULL, "The targets of each round."),
    SAME("gossip_lan.probe_interval", "", DURATION, NULL, NULL, "The time between probes."),
    SAME("gossip_lan.probe_timeout", "", DURATION, NULL, NULL, "The wait for the answer to a probe."),
    SAME("gossip_lan.retransmit_mult", "", NUMBER, NULL, NULL, "Scales how often a message is repeated."),
    SAME("gossip_lan.suspicion_mult", "", NUMBER, NULL, NULL, "Scales how long a node is only suspected."),
    SAME("encrypt", "encrypt", TEXT, NULL, "encrypt_key",
         "The key for all traffic between agents. A keyring in data_dir overrides it."),
    SAME("encrypt_verify_incoming", "", SWITCH, "true", NULL, "Refuse gossip that is not encrypted."),
    SAME("encrypt_verify_outgoing", "", SWITCH, "true", NULL, "Encrypt the gossip that is sent."),
    SAME("disable_keyring_file", "disable-keyring-file", SWITCH, NULL, NULL, "Keep no keyring in data_dir."),

    /* Clients. */
    SAME("client_addr", "client", TEXT, "127.0.0.1", NULL,
         "The addresses for HTTP, HTTPS and DNS, with blanks between them. May be a template."),
    SAME("addresses.http", "", TEXT, NULL, NULL, "Overrides client_addr for HTTP."),
    SAME("addresses.https", "", TEXT, NULL, NULL, "Overrides client_addr for HTTPS."),
    SAME("addresses.dns", "", TEXT, NULL, NULL, "Overrides client_addr for DNS."),
    SAME("ports.http", "http-port", NUMBER, "8500", NULL, "-1 turns HTTP off."),
    SAME("ports.https", "https-port", NUMBER, "-1", NULL, "A port above 0 turns HTTPS on."),
    SAME("ports.dns", "dns-port", NUMBER, "8600", NULL, "-1 turns DNS off."),
    SAME("cert_file tls.defaults.cert_file tls.https.cert_file", "", TEXT, NULL, NULL,
         "The certificate for HTTPS. A reload reads it again."),
    SAME("key_file tls.defaults.key_file tls.https.key_file", "", TEXT, NULL, NULL, "Its private key."),
    SAME("ca_file tls.defaults.ca_file tls.https.ca_file", "", TEXT, NULL, NULL,
         "The authorities of client certificates."),
    SAME("ca_path tls.defaults.ca_path tls.https.ca_path", "", TEXT, NULL, NULL, "A directory of such files."),
    SAME("verify_incoming_https tls.https.verify_incoming", "", SWITCH, NULL, NULL,
         "HTTPS demands a client certificate."),
    SAME("tls_min_version tls.defaults.tls_min_version tls.https.tls_min_version", "", TEXT, NULL, NULL,
         "The oldest version of TLS for HTTPS. Versions before 1.2 are never accepted."),
    SAME("ui ui_config.enabled", "ui", SWITCH, NULL, NULL, "/ui/ leads to bruit's page, which is always there."),
    SAME("domain", "domain", TEXT, "consul", "domain", "The domain of DNS answers."),
    SAME("alt_domain", "alt-domain", TEXT, NULL, "alt_domain", "A second domain with the same answers."),
    SAME("recursors recursor", "recursor", LIST, NULL, NULL, "DNS servers for other domains. May be templates."),
    SAME("dns_config.a_record_limit", "", NUMBER, NULL, "dns_config.a_record_limit",
         "The most A or AAAA records in an answer."),
    SAME("dns_config.udp_answer_limit", "", NUMBER, NULL, "dns_config.udp_answer_limit",
         "The most records in an answer by UDP without EDNS."),
    SAME("dns_config.node_ttl", "", DURATION, NULL, "dns_config.node_ttl", "How long resolvers may cache a node."),
    SAME("dns_config.service_ttl", "", MAP, NULL, "dns_config.service_ttl", "The same for services, by name."),
    SAME("dns_config.soa.min_ttl", "", NUMBER, NULL, "dns_config.soa.min_ttl", "The same for unknown names."),
    SAME("dns_config.only_passing", "", SWITCH, NULL, "dns_config.only_passing",
         "Also leave out instances with a warning."),
    SAME("dns_config.recursor_timeout", "", DURATION, NULL, "dns_config.recursor_timeout",
         "The wait for a recursor."),

    /* Services, checks and watches. */
    SAME("service services check checks", "", BLOCKS, NULL, NULL,
         "Services and health checks. Those for a mesh, and Docker, UDP and HTTP/2 checks, are refused."),
    SAME("watches", "", BLOCKS, NULL, NULL,
         "Run a program or call a URL when a key, a prefix, services, nodes or checks change, or at an event."),
    SAME("enable_script_checks", "enable-script-checks", SWITCH, NULL, "enable_script_checks",
         "Allow checks that run a program. Other hosts need a token to register one."),
    SAME("enable_local_script_checks", "enable-local-script-checks", SWITCH, NULL, "enable_local_script_checks",
         "Allow them in files only."),
    SAME("check_update_interval", "", DURATION, NULL, "check_update_interval",
         "How long a check's new output may wait while its state stays the same."),
    SAME("check_deregister_interval_min", "", DURATION, NULL, "check_deregister_interval_min",
         "The least deregister_critical_service_after."),

    /* The process. */
    SAME("pid_file", "pid-file", TEXT, NULL, NULL, "Holds the process ID while the agent runs."),
    SAME("auto_reload_config", "auto-reload-config", SWITCH, NULL, NULL,
         "Reload when a file of the configuration or a certificate changes."),
    SAME("log_level", "log-level", TEXT, "info", NULL, "trace, debug, info, warn or err."),
    SAME("log_json", "log-json", SWITCH, NULL, NULL, "Write each line of the log as a JSON object."),
    SAME("log_file", "log-file", TEXT, NULL, NULL,
         "Also write the log to files with this name and a time in it. A directory ends with a slash."),
    SAME("log_rotate_bytes", "log-rotate-bytes", NUMBER, NULL, NULL, "Begin a new file at this size."),
    SAME("log_rotate_duration", "log-rotate-duration", DURATION, "24h", NULL, "Begin a new file at this age."),
    SAME("log_rotate_max_files", "log-rotate-max-files", NUMBER, NULL, NULL,
         "Keep this many old files. 0 keeps all, and -1 none."),
    SAME("enable_syslog", "syslog", SWITCH, NULL, "enable_syslog", "Also send the log to syslog."),
    SAME("syslog_facility", "", TEXT, NULL, "syslog_facility", "Default: LOCAL0."),
    SAME("telemetry.statsd_address telemetry.dogstatsd_addr statsd_addr dogstatsd_addr", "", TEXT, NULL,
         "statsd_addr", "Send bruit's metrics to this statsd server."),
    SAME("telemetry.statsite_address statsite_addr", "", TEXT, NULL, "statsite_addr", "The same for statsite."),
    SAME("telemetry.prometheus_retention_time", "", DURATION, NULL, NULL,
         "Metrics for Prometheus are always there."),

    NEEDLESS("bootstrap non_voting_server read_replica", "bootstrap non-voting-server read-replica", SWITCH,
             "There is no election."),
    NEEDLESS("bootstrap_expect", "bootstrap-expect", NUMBER, "There is no quorum: an agent also answers alone."),
    NEEDLESS("raft_* autopilot performance server_rejoin_age_max snapshot_agent session_ttl_min", "raft-protocol",
             ANY, "There is no Raft."),
    NEEDLESS("limits rpc ports.rpc addresses.rpc server_name use_streaming_backend cache discovery_max_stale "
             "ae_interval check_reap_interval sync_coordinate_*", "", ANY,
             "Every agent answers from its own copy, within bruit's own limits."),
    NEEDLESS("default_query_time max_query_time", "default-query-time max-query-time", ANY,
             "A blocking query waits 5 minutes, and 10 at most."),
    NEEDLESS("dns_config.allow_stale dns_config.max_stale dns_config.use_cache dns_config.cache_max_age "
             "dns_config.enable_truncate dns_config.disable_compression dns_config.prefer_namespace "
             "dns_config.recursor_strategy dns_config.enable_additional_node_meta_txt dns_config.soa.expire "
             "dns_config.soa.refresh dns_config.soa.retry http_config.use_cache http_config.max_header_bytes "
             "disable_http_unprintable_char_filter", "", ANY, "Answers come from the agent's own copy."),
    NEEDLESS("node_id", "node-id", ANY, "A node's ID derives from its name."),
    NEEDLESS("disable_host_node_id", "disable-host-node-id", SWITCH, "A node's ID derives from its name."),
    NEEDLESS("protocol", "protocol", ANY, "Agents agree on their protocol."),
    NEEDLESS("disable_update_check disable_anonymous_signature reporting license_path atlas_* "
             "disable_remote_exec enable_debug reap", "", ANY,
             "bruit calls no vendor, runs no remote commands and has no profiler."),
    NEEDLESS("disable_coordinates discard_check_output check_output_max_size advertise_reconnect_timeout "
             "auto_reload_config_coalesce_interval", "check_output_max_size", ANY,
             "These spare the servers. The catalogue has 256 bytes of a check's output."),
    NEEDLESS("advertise_addr_wan advertise_addr_wan_ipv4 advertise_addr_wan_ipv6 serf_wan serf_wan_bind "
             "serf_wan_allowed_cidrs ports.serf_wan gossip_wan retry_interval_wan retry_max_wan "
             "reconnect_timeout_wan translate_wan_addrs primary_gateways_interval peering locality",
             "advertise-wan serf-wan-bind serf-wan-port serf-wan-allowed-cidrs retry-interval-wan retry-max-wan",
             ANY, "There is no WAN pool."),
    NEEDLESS("ports.grpc ports.grpc_tls addresses.grpc addresses.grpc_tls ports.sidecar_* ports.expose_* "
             "ports.proxy_* tls.grpc xds enable_central_service_config connect.ca_provider connect.ca_config "
             "connect.proxy connect.proxy_defaults connect.enable_serverless_plugin enable_xds_load_balancing",
             "grpc-port grpc-tls-port", ANY, "Only a mesh uses these. Nothing listens on their ports."),
    NEEDLESS("auto_encrypt tls.internal_rpc.ca_* tls.internal_rpc.cert_file tls.internal_rpc.key_file "
             "tls.internal_rpc.tls_* tls.https.verify_outgoing tls_prefer_server_cipher_suites "
             "tls.defaults.tls_prefer_server_cipher_suites", "", ANY,
             "No agent calls a server. The key of encrypt protects the traffic between agents."),
    NEEDLESS("acl.default_policy acl.down_policy acl.tokens acl.policy_ttl acl.role_ttl acl.token_ttl "
             "acl.disabled_ttl acl.enable_* acl.msp_disable_bootstrap acl_agent_master_token acl_agent_token "
             "acl_default_policy acl_disabled_ttl acl_down_policy acl_enable_key_list_policy "
             "acl_enforce_version_8 acl_master_token acl_replication_token acl_token acl_ttl "
             "enable_acl_replication", "", ANY, "Without ACLs they do nothing in Consul either."),
    NEEDLESS("auto_config.intro_token* auto_config.server_addresses auto_config.dns_sans auto_config.ip_sans "
             "auto_config.authorization audit.sink audit.rpc_enabled experiments segment_limit "
             "segment_name_limit", "", ANY, "They belong to features of servers."),
    NEEDLESS("telemetry.disable_hostname telemetry.disable_compat_1.9 telemetry.enable_host_metrics "
             "telemetry.retry_failed_connection telemetry.disable_per_tenancy_usage_metrics "
             "ui_config.metrics_* ui_config.dashboard_url_templates ui_config.hcp_enabled", "", ANY,
             "Metrics and page are bruit's own."),

    MISSED("telemetry.metrics_prefix telemetry.statsite_prefix telemetry.prefix_filter telemetry.filter_default "
           "telemetry.dogstatsd_tags telemetry.circonus_* statsite_prefix dogstatsd_tags", "",
           "Metrics have bruit's names, and go to Prometheus, statsd or statsite without a filter."),
    MISSED("ui_dir ui_content_path ui_config.dir ui_config.content_path", "ui-dir ui-content-path",
           "The page is bruit's own, at / and /ui/."),
    MISSED("http_config.response_headers http_api_response_headers", "",
           "Answers have no additional headers, and pages of other sites stay out."),
    MISSED("tagged_addresses advertise_addr_ipv4 advertise_addr_ipv6 advertise_addrs", "",
           "A node has one address, that of advertise_addr."),
    MISSED("enable_agent_tls_for_checks", "",
           "HTTPS checks trust the system's authorities or $SSL_CERT_FILE, and show no certificate."),
    MISSED("tls_cipher_suites tls.defaults.tls_cipher_suites tls.https.tls_cipher_suites", "",
           "HTTPS uses the ciphers that the system's GnuTLS allows."),
    MISSED("unix_sockets", "", "A socket has the agent's user and umask."),

    REFUSED("acl.enabled", "", SWITCH, NO_ACLS),
    REFUSED_IF("acl_datacenter", TEXT, "Unless acl.enabled is false, it turns ACLs on. " NO_ACLS),
    REFUSED("connect.enabled", "", SWITCH,
            "bruit has no service mesh, so sidecars would get no certificates. If no service has a sidecar, "
            "turn it off."),
    REFUSED("config_entries.bootstrap", "", BLOCKS,
            "Configuration entries steer a service mesh, and bruit has none. If no service has a sidecar, "
            "remove them."),
    REFUSED("retry_join_wan start_join_wan primary_gateways", "retry-join-wan join-wan primary-gateway", LIST,
            NO_FEDERATION),
    REFUSED("connect.enable_mesh_gateway_wan_federation", "", SWITCH, NO_FEDERATION),
    REFUSED_IF("primary_datacenter", TEXT, "It differs from datacenter. " NO_FEDERATION),
    REFUSED_IF("verify_incoming verify_incoming_rpc verify_outgoing verify_server_hostname "
               "tls.defaults.verify_incoming tls.defaults.verify_outgoing tls.defaults.verify_server_hostname "
               "tls.internal_rpc.verify_*", SWITCH,
               "There is no gossip key, so services and keys would travel in the clear: bruit protects them "
               "with that key, not with TLS. Give all agents the same encrypt, from \"consul keygen\"."),
    REFUSED("auto_config.enabled", "", SWITCH,
            "There are no servers to hand out the gossip key and other settings. Put them into this agent's "
            "files."),
    REFUSED("retry_join_ec2 retry_join_gce retry_join_azure", "", ANY,
            "bruit asks no cloud for addresses. Name a command that prints them: retry_join = "
            "[\"exec://COMMAND\"]."),
    REFUSED("http_config.allow_write_http_from http_config.block_endpoints", "allow-write-http-from", LIST,
            "bruit limits clients by tokens, not by address or path, so more would be allowed than this says. "
            "Remove it, and set http_token_file."),
    REFUSED("serf_lan_allowed_cidrs", "serf-lan-allowed-cidrs", LIST,
            "bruit limits members by the gossip key, not by address, so more could join than this says. "
            "Remove it, and set encrypt."),
    REFUSED("segment segments partition", "segment partition", ANY,
            "bruit has no segments or partitions, so agents that this keeps apart would mix. Run a cluster for "
            "each."),
    REFUSED("audit.enabled", "", SWITCH, "bruit writes no audit log. Turn it off, and audit in a proxy."),
    REFUSED("cloud", "", ANY, "It fetches settings and secrets from a vendor's cloud. Put them into files."),

    OWN("http_allow_hosts", LIST, "Host names under which browsers may reach the page."),
    OWN("http_token_file", TEXT, "A file with read and write tokens. With it, every client needs one."),
    OWN("rpc_addr", TEXT,
        "The address for bruit's own commands. Default: 127.0.0.1:7373, or a free port if that is taken. "
        "Without plain HTTP, or with tokens, there is none by default."),
    OWN("rpc_auth", TEXT, "The token for these commands."),
    OWN("kv_memory", TEXT, "The limit for keys, values and services."),
    OWN("label", TEXT, "Keeps this cluster apart from others on its network, also from Consul's."),
    OWN("watch", TEXT, "How fast a crash is known: on, fast or off."),
};
/* clang-format on */

const struct br_consul_key *br_consul_key_at(size_t index)
{
    return index < sizeof consul_keys / sizeof consul_keys[0] ? &consul_keys[index] : NULL;
}

bool br_consul_next_name(const char **names, char out[BR_CONSUL_NAME_MAX])
{
    *names += strspn(*names, " ");
    size_t size = strcspn(*names, " ");
    BR_ASSERT(size < BR_CONSUL_NAME_MAX);
    memcpy(out, *names, size);
    out[size] = 0;
    *names += size;
    return size > 0;
}

const struct br_consul_key *br_consul_key_find(const char *key)
{
    char name[BR_CONSUL_NAME_MAX];
    const struct br_consul_key *row;
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++) {
        for (const char *names = row->keys; br_consul_next_name(&names, name);) {
            size_t size = strlen(name);
            if (strncasecmp(name, key, name[size - 1] == '*' ? size - 1 : size + 1) == 0)
                return row;
        }
    }
    return NULL;
}

const struct br_consul_key *br_consul_flag_find(const char *flag)
{
    char name[BR_CONSUL_NAME_MAX];
    const struct br_consul_key *row;
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++)
        for (const char *names = row->flags; br_consul_next_name(&names, name);)
            if (strcmp(name, flag) == 0)
                return row;
    return NULL;
}

bool br_consul_key_is_group(const char *key)
{
    char name[BR_CONSUL_NAME_MAX];
    const struct br_consul_key *row;
    size_t size = strlen(key);
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++)
        for (const char *names = row->keys; br_consul_next_name(&names, name);)
            if (strncasecmp(name, key, size) == 0 && name[size] == '.')
                return true;
    return false;
}

bool br_consul_has_key(const char *key)
{
    const struct br_consul_key *row = br_consul_key_find(key);
    return row != NULL ? row->answer != BR_CONSUL_OWN : br_consul_key_is_group(key);
}
