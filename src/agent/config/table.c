/* The table of flags and keys, and the help that it gives; see options.h. */
#include "agent/config/options.h"

#include "text/blob.h"

#define OPTION(is_map, guard, flag, type, member, shown, initial, key, text) \
    {{.name = (flag),                                                        \
      .kind = (type),                                                        \
      .offset = offsetof(struct br_options, member),                         \
      .argument = (shown),                                                   \
      .fallback = (initial),                                                 \
      .help = (text)},                                                       \
     key,                                                                    \
     is_map,                                                                 \
     BR_GUARD_##guard}
/* A flag and its key (NULL: none); the same for name=value pairs, which are an object in a file; a key alone. */
#define FLAG(...) OPTION(false, NONE, __VA_ARGS__)
#define PAIRS(flag, member, shown, key, text) OPTION(true, NONE, flag, BR_FLAG_LIST, member, shown, NULL, key, text)
#define KEY(key, type, member, initial, text) OPTION(false, NONE, NULL, type, member, NULL, initial, key, text)
/* The flag of a key, token or certificate. It must not be empty, and is never ignored in silence (ignored.h). */
#define SECRET(guard, flag, member, shown, key, text) \
    OPTION(false, guard, flag, BR_FLAG_TEXT, member, shown, NULL, key, text)

const struct br_option br_option_table[] = {
    FLAG("advertise", BR_FLAG_TEXT, advertise, "addr[:port]", NULL, "advertise",
         "The address at which other members reach this one. Default: the address of -bind, or a "
         "private address of this host."),
    FLAG("alt-domain", BR_FLAG_TEXT, alt_domain, "name", NULL, "alt_domain",
         "With -dns-addr: a second domain with the same answers."),
    FLAG("auto-reload-config", BR_FLAG_SWITCH, auto_reload_config, NULL, NULL, "auto_reload_config",
         "Reload as at SIGHUP, within some seconds, when a file changes: one of the configuration, the "
         "tokens, the keyring or a certificate."),
    FLAG("bind", BR_FLAG_TEXT, bind, "addr[:port]", "0.0.0.0", "bind",
         "The address for gossip, by UDP and TCP. Default: 0.0.0.0:7946. Write IPv6 as [::1] or "
         "[::1]:7946. Of a range of ports, such as 0.0.0.0:7946-7953, the agent takes the first free one."),
    FLAG("broadcast-timeout", BR_FLAG_SIGNED_DURATION, broadcast_timeout, "5s", "5s", "broadcast_timeout",
         "How long a leave, a force-leave or a change of tags may wait until the others have been "
         "told."),
    FLAG("coalesce-period", BR_FLAG_DURATION, coalesce_period, "3s", "3s", "coalesce_period",
         "Handlers and RPC streams get events together: this long after the first, or a third of it after the "
         "latest. With 0s they get each at once."),
    FLAG("config-dir", BR_FLAG_LIST, config_paths, "path", NULL, NULL,
         "The same as -config-file. Of a directory, all *.json files are read in the order of their "
         "names, and the *.hcl files that are not another program's."),
    FLAG("config-file", BR_FLAG_LIST, config_paths, "path", NULL, NULL,
         "A JSON or HCL file with settings, or a directory of such files; may be repeated. Later files "
         "override earlier ones, flags override files, and lists are joined. SIGHUP reads the files "
         "again."),
    FLAG("data-dir", BR_FLAG_TEXT, data_dir, "path", NULL, "data_dir",
         "Store replicated state, registered services, the states of checks and the known members in this "
         "directory, so that they survive a crash. Needs the SQLite library. Without it, see -in-memory."),
    FLAG("datacenter", BR_FLAG_TEXT, datacenter, "name", NULL, "datacenter",
         "The name of the cluster, also in answers over HTTP and DNS. Agents that were given different "
         "ones refuse each other. Without it an agent joins any, and answers as dc1."),
    FLAG("detector", BR_FLAG_TEXT, detector, "swim|heartbeat", "swim", "detector",
         "How failed members are detected: with SWIM, as in Serf, or with heartbeats. All members of "
         "a cluster must use the same; Serf agents know only SWIM."),
    FLAG("disable-compression", BR_FLAG_SWITCH, disable_compression, NULL, NULL, "disable_compression",
         "Do not compress what is sent. What is received may be compressed."),
    FLAG("discover", BR_FLAG_TEXT, discover, "cluster", NULL, "discover",
         "Find the agents with this cluster name on the local network by multicast DNS, and join "
         "them."),
    FLAG("dns-addr", BR_FLAG_TEXT, dns_addr, "[addr]:port", NULL, "dns_addr",
         "Answer DNS questions about services and nodes here, by UDP and TCP. \":8600\" listens on "
         "loopback. May be repeated. Default: off."),
    FLAG("domain", BR_FLAG_TEXT, domain, "name", "consul", "domain",
         "With -dns-addr: the domain, as in web.service.consul. Default: consul."),
    FLAG("enable-local-script-checks", BR_FLAG_SWITCH, enable_local_script_checks, NULL, NULL,
         "enable_local_script_checks", "Allow health checks that run a program, in configuration files only."),
    FLAG("enable-script-checks", BR_FLAG_SWITCH, enable_script_checks, NULL, NULL, "enable_script_checks",
         "Allow health checks that run a program, also over HTTP and RPC. Every client that may write can "
         "then run any command as the agent's user."),
    SECRET(GOSSIP, "encrypt", encrypt, "key", "encrypt_key",
           "Encrypt all gossip with this key: 16, 24 or 32 bytes in base64. \"bruit keygen\" makes "
           "one. All members need the same key."),
    FLAG("event-handler", BR_FLAG_LIST, event_handlers, "script", NULL, "event_handlers",
         "A shell command to run at events, written as [filters=]command; may be repeated. Filters, "
         "with commas between: member-join, member-leave, member-failed, member-update, member-reap, "
         "user[:name], query[:name]."),
    FLAG("generation-file", BR_FLAG_TEXT, generation_file, "path", NULL, "generation_file",
         "With -detector=heartbeat: count the starts of this member in this file, so that the others "
         "accept it at once after a restart. Without the file, that takes some seconds longer."),
    FLAG("handler-timeout", BR_FLAG_DURATION, handler_timeout, "10m", "10m", "handler_timeout",
         "Kill an event handler that runs longer than this, and all processes that it started."),
    PAIRS("heartbeat", heartbeat, "name=value", "heartbeat",
          "A setting of -detector=heartbeat; may be repeated. interval=1s; nodes=2, the members contacted "
          "in each round; mode=push-pull, push or pull; rate=2000, in bytes a second; rule=phi with "
          "threshold=8000, which is phi 8, or rule=rounds with rounds=20."),
    FLAG("http-addr", BR_FLAG_TEXT, http_addr, "[addr]:port", NULL, "http_addr",
         "Serve Consul's discovery API, /metrics and the agent's web page here. \":8500\" listens on "
         "loopback. Other hosts need -token-file or -http-open. May be repeated. Default: off."),
    FLAG("http-allow-host", BR_FLAG_LIST, http_allow_hosts, "name", NULL, "http_allow_hosts",
         "With -http-addr: a host name by which clients reach this agent, besides localhost and IP "
         "addresses; may be repeated."),
    FLAG("http-open", BR_FLAG_SWITCH, http_open, NULL, NULL, "http_open",
         "Without a token file, let private hosts read and write over HTTP, as Consul does. Scripts and the "
         "keyring stay with loopback, and browsers need an address or -http-allow-host."),
    SECRET(HTTP, "http-token-file", http_token_file, "path", "http_token_file",
           "Like -token-file, but only HTTP asks for a token. RPC takes those with scopes, and asks for one only with "
           "-rpc-auth."),
    FLAG("http-writer", BR_FLAG_LIST, http_writers, "network", NULL, "http_writers",
         "Refuse writes over HTTP from outside this network, such as 10.0.0.0/8, even with a token or on "
         "loopback; may be repeated. Default: no limit."),
    FLAG("https-addr", BR_FLAG_TEXT, https_addr, "[addr]:port", NULL, "https_addr",
         "Like -http-addr, but with TLS; both may be given. Needs -https-cert-file and -https-key-file. "
         "May be repeated. Default: off."),
    SECRET(OWN, "https-cert-file", https_cert_file, "path", "https_cert_file",
           "The certificate of -https-addr in PEM, followed by its chain. The agent takes a renewed one by itself."),
    SECRET(OWN, "https-client-ca-file", https_client_ca_file, "path", "https_client_ca_file",
           "Admit over HTTPS only clients with a certificate of the CAs in this PEM file. Without "
           "a token file they need no token."),
    SECRET(OWN, "https-key-file", https_key_file, "path", "https_key_file",
           "The private key of -https-cert-file in PEM, without a passphrase."),
    FLAG("iface", BR_FLAG_TEXT, iface, "name", NULL, "interface",
         "Bind to the address of this network interface. With -bind, check that the interface has "
         "that address."),
    FLAG("in-memory", BR_FLAG_SWITCH, in_memory, NULL, NULL, "in_memory",
         "Accept that restarts lose data; so does BRUIT_IN_MEMORY=1. Otherwise an agent without -data-dir refuses "
         "registrations, and while no member has a disk, keys without TTL or owner."),
    FLAG("join", BR_FLAG_LIST, join, "addr", NULL, "start_join",
         "Join the cluster through this seed: host[:port], srv://NAME, file://PATH or exec://COMMAND. May "
         "be repeated. The agent exits if it can reach none of them."),
    SECRET(GOSSIP, "join-token", join_token, "@path", NULL,
           "A file with the line of \"bruit invite\". Default: the line in $BRUIT_JOIN_TOKEN. The first start unpacks "
           "it into the directory tls of -data-dir, which from then on has the name, seeds, certificate and token."),
    SECRET(GOSSIP, "keyring-file", keyring_file, "path", "keyring_file",
           "Read the encryption keys from this file, a JSON list. The first key encrypts, and all of "
           "them decrypt. Changes of keys are written to the file."),
    FLAG("kv-ack", BR_FLAG_INT, kv_ack, "1", "0", "kv_ack",
         "With 1, a write without -ack needs no second member, for sites that write while they are "
         "offline. So does BRUIT_KV_ACK=1."),
    FLAG("kv-memory", BR_FLAG_TEXT, kv_memory, "64MiB", NULL, "kv_memory",
         "The limit for the keys and values of replicated state. It allows one key for each 64 bytes, "
         "and each key needs about 150 bytes besides. Give all agents the same limit. "
         "Default: 64MiB, or less in a small container."),
    FLAG("kv-rate", BR_FLAG_TEXT, kv_rate, "size", NULL, "kv_rate",
         "The bytes a second that this agent sends for bursts and repairs of replicated state, such as "
         "500kB. Default: as fast as the receivers take them."),
    FLAG("label", BR_FLAG_TEXT, label, "text", NULL, "label",
         "A label that all members of the cluster must share, so that two clusters on one network "
         "never mix. Serf agents cannot join a cluster with a label."),
    FLAG("leave-on-terminate", BR_FLAG_SWITCH, leave_on_terminate, NULL, NULL, "leave_on_terminate",
         "Leave gracefully on SIGTERM too."),
    FLAG("log-file", BR_FLAG_TEXT, log_file, "path", NULL, "log_file",
         "Also append the log to this file. To rotate it, rename it and send SIGHUP."),
    FLAG("log-level", BR_FLAG_TEXT, log_level, "trace|debug|info|warn|err", "INFO", "log_level",
         "The lowest level to show, in upper or lower case. Default: info."),
    FLAG("mdns-disable-ipv4", BR_FLAG_SWITCH, mdns_disable_ipv4, NULL, NULL, "mdns.disable_ipv4",
         "With -discover: do not use IPv4."),
    FLAG("mdns-disable-ipv6", BR_FLAG_SWITCH, mdns_disable_ipv6, NULL, NULL, "mdns.disable_ipv6",
         "With -discover: do not use IPv6."),
    FLAG("mdns-iface", BR_FLAG_TEXT, mdns_iface, "name", NULL, "mdns.interface",
         "With -discover: the network interface to use. Default: that of -iface, or the system's "
         "choice."),
    FLAG("node", BR_FLAG_TEXT, node, "name", NULL, "node_name",
         "The name of this member, unique in the cluster. Default: the host name."),
    PAIRS("node-meta", node_meta, "key=value", "node_meta",
          "Metadata of this node in the catalogue of services; may be repeated. key:value works too."),
    FLAG("open-to", BR_FLAG_LIST, open_to, "range,...", NULL, "open_to",
         "Without a key, token or certificate, a listener serves only private addresses. This adds ranges, such as "
         "203.0.113.0/24, and so does $BRUIT_OPEN_TO. Every host in them is trusted. May be repeated."),
    FLAG("packet-size", BR_FLAG_INT, packet_size, "bytes", "1400", "packet_size",
         "The largest datagram to send, from 1152: the network's MTU less 60. The agent lowers it by itself "
         "when large datagrams vanish."),
    FLAG("profile", BR_FLAG_TEXT, profile, "lan|wan|local", "lan", "profile",
         "Set all timings for this kind of network. Default: lan."),
    FLAG("protocol", BR_FLAG_INT, protocol, "5", "5", "protocol",
         "The version of Serf's protocol to announce, 2 to 5."),
    FLAG("recursor", BR_FLAG_LIST, recursors, "addr[:port]", NULL, "recursors",
         "With -dns-addr: forward questions about other domains to this DNS server; may be repeated."),
    FLAG("rejoin", BR_FLAG_SWITCH, rejoin, NULL, NULL, "rejoin_after_leave",
         "With -snapshot or -data-dir: rejoin the cluster even if this member had left it."),
    FLAG("replay", BR_FLAG_SWITCH, replay, NULL, NULL, "replay_on_join",
         "When joining, receive the recent user events that other members still have."),
    FLAG("require-encryption", BR_FLAG_SWITCH, require_encryption, NULL, NULL, "require_encryption",
         "Refuse to start without a gossip key or -tls-mode=require, so that a file which has lost its key cannot "
         "open the cluster."),
    FLAG("retry-interval", BR_FLAG_SIGNED_DURATION, retry_interval, "30s", "30s", "retry_interval",
         "The time between two attempts of -retry-join, and between two lookups of its seeds."),
    FLAG("retry-join", BR_FLAG_LIST, retry_join, "addr", NULL, "retry_join",
         "As -join, but try again until it succeeds. Then look the seeds up again at each -retry-interval, "
         "or sooner while one has failed or left, and join those that are no members. May be repeated."),
    FLAG("retry-join-once", BR_FLAG_SWITCH, retry_join_once, NULL, NULL, "retry_join_once",
         "Forget the seeds of -retry-join after the first success, as Serf does."),
    FLAG("retry-max", BR_FLAG_INT, retry_max, "0", "0", "retry_max_attempts",
         "Exit after this many retries of -retry-join; 0 means never."),
    FLAG("role", BR_FLAG_TEXT, role, "text", NULL, "role", "Deprecated: the same as -tag role=text."),
    FLAG("rpc-addr", BR_FLAG_TEXT, rpc_addr, "addr:port", "127.0.0.1:7373", "rpc_addr",
         "The address for \"bruit\" and other RPC clients. \":7373\" listens on all addresses. "
         "Default: 127.0.0.1:7373."),
    SECRET(RPC, "rpc-auth", rpc_auth, "token", "rpc_auth",
           "A token for everything over RPC, which then asks for a token. Prefer -token-file."),
    FLAG("skip-leave-on-interrupt", BR_FLAG_SWITCH, skip_leave_on_interrupt, NULL, NULL, "skip_leave_on_interrupt",
         "Stop at once on SIGINT instead of leaving gracefully."),
    FLAG("service-grace", BR_FLAG_TEXT, service_grace, "5s", NULL, "service_grace",
         "How long this agent shows the services of other agents unchanged after those crash or restart. The "
         "value of the agent that is asked counts, so set the same on all agents: 0s if services die with theirs. "
         "Default: the shortest suspicion, and at least twice a -watch-window that you set."),
    FLAG("snapshot", BR_FLAG_TEXT, snapshot, "path", NULL, "snapshot_path",
         "Store the known members and the clocks in this file, and rejoin the cluster after a "
         "restart."),
    FLAG("start-empty", BR_FLAG_SWITCH, start_empty, NULL, NULL, "start_empty",
         "For the first start of a cluster: become ready with an empty store even though a seed refuses this agent, "
         "or the lookup of a seed gets no answer."),
    FLAG("stop-timeout", BR_FLAG_DURATION, stop_timeout, "30s", "30s", "stop_timeout",
         "How long a graceful shutdown may take to flush the last writes, messages and answers to another "
         "member. If some stay behind, the exit code is 69."),
    FLAG("syslog", BR_FLAG_SWITCH, syslog, NULL, NULL, "enable_syslog", "Also send the log to syslog."),
    PAIRS("tag", tags, "key=value", "tags",
          "A tag of this member; may be repeated. All tags together may have 512 bytes."),
    FLAG("tags-file", BR_FLAG_TEXT, tags_file, "path", NULL, "tags_file",
         "Store the tags in this file: changes are written to it, and the next start reads them."),
    SECRET(GOSSIP, "tls-ca-file", tls_ca_file, "path", "tls_ca_file",
           "For TLS between members: the trusted CAs in PEM, or a directory of such files. Needs "
           "-tls-cert-file, -tls-key-file and -tls-name. Changed files take effect by themselves."),
    SECRET(GOSSIP, "tls-cert-file", tls_cert_file, "path", "tls_cert_file",
           "The certificate of this member in PEM, followed by any intermediates. \"bruit tls\" makes one."),
    SECRET(GOSSIP, "tls-key-file", tls_key_file, "path", "tls_key_file",
           "The private key of -tls-cert-file in PEM, without a passphrase."),
    SECRET(GOSSIP, "tls-mode", tls_mode, "off|accept|send|require", "tls_mode",
           "The steps by which a running cluster moves to TLS. With accept, the agent also takes TLS; with send, "
           "it also uses it; with require, it takes nothing else. Default: require if there are certificates "
           "and no gossip key."),
    FLAG("tls-name", BR_FLAG_TEXT, tls_name, "pattern", NULL, "tls_name",
         "The DNS name or URI that the certificate of each member must have, such as {name}.prod.example, "
         "where {name} is the member's. Commas separate alternatives."),
    SECRET(RPC, "token-file", token_file, "path", "token_file",
           "Ask every client of RPC and HTTP for a token of this file. A line is \"write TOKEN\" or \"read TOKEN\", "
           "and may go on with name=NAME and the scopes key:PREFIX, topic:PREFIX and service:NAME. A reload reads "
           "the file again."),
    SECRET(OWN, "tls-notes-file", tls_notes_file, "path", "tls_notes_file",
           "Revocations to know before the first connection, as \"bruit revoke\" collects them in revocations.pem."),
    FLAG("topic-feeds", BR_FLAG_INT, topic_feeds, "count", "4096", "topic_feeds",
         "How many publishers' streams this agent carries. Each publisher of each topic needs one."),
    FLAG("topic-keep", BR_FLAG_DURATION, topic_keep, "2m", "2m", "topic_keep",
         "How long messages of topics are kept for replays, and for members that catch up: 1s to 30m."),
    FLAG("topic-memory", BR_FLAG_TEXT, topic_memory, "32MiB", NULL, "topic_memory",
         "The limit for kept messages; incomplete ones may take as much again. "
         "Default: 32MiB, or less in a small container."),
    FLAG("watch", BR_FLAG_TEXT, watch, "on|fast|off", "on", "watch",
         "Link monitoring: keep idle connections with four other agents, so that a crash is known in "
         "milliseconds and a dead host in 3 s. With fast, a dead host is known in under a second, and half a second "
         "of silence fails it. With off, SIGTERM announces no restart, so remove an agent for good with leave or "
         "force-leave."),
    FLAG("watch-window", BR_FLAG_DURATION, watch_window, "2s", "0s", "watch_window",
         "How long a host must be silent before it is unreachable. 0s: 2s; 5s with -profile=wan; "
         "300ms with -watch=fast."),
    KEY("check_deregister_interval_min", BR_FLAG_DURATION, check_deregister_interval_min, "1m",
        "A shorter deregister_critical_service_after counts as this long."),
    KEY("check_output_max_size", BR_FLAG_INT, check_output_max_size, "4096",
        "The bytes of a check's output that this agent keeps. Other agents get the first 256."),
    KEY("check_update_interval", BR_FLAG_DURATION, check_update_interval, "5m",
        "How long a check's new output may wait for gossip while its state stays the same."),
    KEY("cut_off_timeout", BR_FLAG_DURATION, cut_off_timeout, "15m",
        "How long an agent in the minority of a partition fails reads, rather than say that no instance is "
        "healthy; 0s: never."),
    KEY("decrypt_keys", BR_FLAG_LIST, decrypt_keys, NULL,
        "With encrypt_key: further keys that only decrypt, while the key of a cluster changes."),
    KEY("default_query_time", BR_FLAG_DURATION, default_query_time, "5m",
        "How long a blocking query without ?wait waits."),
    KEY("max_query_time", BR_FLAG_DURATION, max_query_time, "10m", "The longest wait of a blocking query."),
    KEY("discard_check_output", BR_FLAG_SWITCH, discard_check_output, NULL,
        "Keep the output of this agent's checks out of the catalogue, the log and the disk."),
    KEY("disable_name_resolution", BR_FLAG_SWITCH, disable_name_resolution, NULL,
        "Do not ask the cluster which of two members with one name may stay."),
    KEY("dns_config.a_record_limit", BR_FLAG_INT, dns_a_record_limit, "0",
        "The most A or AAAA records in an answer; 0 means all."),
    KEY("dns_config.node_ttl", BR_FLAG_DURATION, dns_node_ttl, "0s", "How long resolvers may cache a node."),
    KEY("dns_config.only_passing", BR_FLAG_SWITCH, dns_only_passing, NULL, "Also leave out instances with a warning."),
    KEY("dns_config.prefer_zone", BR_FLAG_SWITCH, dns_prefer_zone, NULL,
        "NAME.service.consul names only the nearest instances, as NAME.query.consul does."),
    KEY("dns_config.recursor_timeout", BR_FLAG_DURATION, dns_recursor_timeout, "2s",
        "How long to wait for a recursor before asking the next."),
    KEY("dns_config.serve_stale", BR_FLAG_SWITCH, dns_serve_stale, NULL,
        "In a partition or at a full store, name the last known instances of a service and do not fail."),
    PAIRS(NULL, dns_service_ttl, NULL, "dns_config.service_ttl",
          "How long resolvers may cache a service, by name, prefix* or *."),
    KEY("dns_config.soa.min_ttl", BR_FLAG_INT, dns_soa_min_ttl, "0",
        "The seconds for which resolvers may cache that a name does not exist."),
    KEY("dns_config.srv_record_limit", BR_FLAG_INT, dns_srv_record_limit, "0",
        "The most SRV records in an answer; 0 means all."),
    KEY("dns_config.udp_answer_limit", BR_FLAG_INT, dns_udp_answer_limit, "0",
        "The most records in an answer by UDP without EDNS; 0 means all that fit."),
    KEY("query_response_size_limit", BR_FLAG_INT, query_response_size_limit, "1024",
        "The largest response to a query, in bytes."),
    KEY("query_size_limit", BR_FLAG_INT, query_size_limit, "1024", "The largest query, in bytes."),
    KEY("reconnect_interval", BR_FLAG_SIGNED_DURATION, reconnect_interval, "30s",
        "The time between attempts to reach a failed member."),
    KEY("reconnect_timeout", BR_FLAG_SIGNED_DURATION, reconnect_timeout, "24h",
        "Forget a failed member after this time."),
    KEY("statsd_addr", BR_FLAG_TEXT, statsd_addr, NULL,
        "Send metrics to this statsd server, by UDP. The port is 8125 unless given."),
    KEY("statsite_addr", BR_FLAG_TEXT, statsite_addr, NULL,
        "Send metrics to this statsite server, by TCP. The port is 8125 unless given."),
    KEY("syslog_facility", BR_FLAG_TEXT, syslog_facility, "LOCAL0", "With -syslog: the facility."),
    KEY("tombstone_timeout", BR_FLAG_SIGNED_DURATION, tombstone_timeout, "24h",
        "Forget a member that left after this time."),
    KEY("user_event_size_limit", BR_FLAG_INT, user_event_size_limit, "512", "The largest user event, in bytes."),
    /* file.c collects these in `files`. */
    KEY("check", BR_FLAG_SWITCH, ignored, NULL, "A health check of this node, or with service_id of a service."),
    KEY("checks", BR_FLAG_SWITCH, ignored, NULL, "A list of health checks."),
    KEY("service", BR_FLAG_SWITCH, ignored, NULL, "A service of this node."),
    KEY("services", BR_FLAG_SWITCH, ignored, NULL, "A list of services."),
    /* Serf reads these and does nothing with them (docs/spec/wire/serf-agent.md section 3.3). */
    KEY("disable_coordinates", BR_FLAG_SWITCH, ignored, NULL, NULL),
    KEY("enable_compression", BR_FLAG_SWITCH, ignored, NULL, NULL),
    KEY("msgpackusenewtimeformat", BR_FLAG_SWITCH, ignored, NULL, NULL),
    KEY("validate_node_names", BR_FLAG_SWITCH, ignored, NULL, NULL),
    /* Consul has switches for these; bruit always does both. */
    KEY("dns_config.allow_stale", BR_FLAG_SWITCH, ignored, NULL, NULL),
    KEY("dns_config.enable_truncate", BR_FLAG_SWITCH, ignored, NULL, NULL),
};
#define TABLE_SIZE (sizeof br_option_table / sizeof br_option_table[0])
_Static_assert(TABLE_SIZE <= BR_OPTIONS_MAX, "raise BR_OPTIONS_MAX");

const size_t br_option_count = TABLE_SIZE;

const struct br_option *br_option_at(size_t index)
{
    return index < TABLE_SIZE ? &br_option_table[index] : NULL;
}

const struct br_option *br_option_of_flag(const char *name)
{
    for (size_t i = 0; i < TABLE_SIZE; i++)
        if (br_option_table[i].flag.name != NULL && strcmp(br_option_table[i].flag.name, name) == 0)
            return &br_option_table[i];
    return NULL;
}

size_t br_options_flags(struct br_flag *out, size_t room)
{
    size_t count = 0;
    BR_ASSERT(room >= TABLE_SIZE);
    for (size_t i = 0; i < TABLE_SIZE; i++)
        if (br_option_table[i].flag.name != NULL)
            out[count++] = br_option_table[i].flag;
    return count;
}

void br_options_help(struct br_blob *out)
{
    struct br_flag flags[TABLE_SIZE];
    br_blob_text(out, "Usage: bruit agent [options]\n\n"
                      "  Starts an agent, which is one member of a cluster. It runs until it is\n"
                      "  interrupted. It takes the flags of \"serf agent\" and can be in one cluster with\n"
                      "  Serf agents.\n\n"
                      "Example:\n\n"
                      "    bruit agent -node=web-4 -data-dir=data -retry-join=10.0.0.1\n\n"
                      "Options:\n\n");
    br_flags_help(flags, br_options_flags(flags, TABLE_SIZE), out);
    struct br_blob keys = BR_BLOB_EMPTY;
    for (size_t i = 0; i < TABLE_SIZE; i++)
        if (br_option_table[i].key != NULL && br_option_table[i].flag.help != NULL)
            br_blob_printf(&keys, "%s%s", keys.size == 0 ? "" : ", ", br_option_table[i].key);
    br_blob_text(out, "\nKeys of configuration files:\n\n  ");
    br_word_wrap(out, br_blob_string(&keys), 2, 78);
    br_blob_release(&keys);
}
