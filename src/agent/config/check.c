/*
 * Checks the options and converts them for the engine; see options.h.
 *
 * The order of the checks is Serf's (docs/spec/wire/serf-agent.md section 3.4), so both report the same first
 * error.
 */
#include "agent/config/options.h"

#include "agent/common/host.h"
#include "agent/config/cautions.h"
#include "agent/config/heartbeat.h"
#include "agent/config/ignored.h"
#include "agent/config/network.h"
#include "agent/config/open_to.h"
#include "agent/config/repeats.h"
#include "agent/definition/set.h"
#include "agent/log/syslog.h"
#include "base/check.h"
#include "codec/addr.h"
#include "driver/uv/advertise.h"
#include "driver/uv/lookup.h"
#include "driver/uv/kv_ack.h"
#include "driver/uv/memory.h"
#include "driver/uv/sock.h"
#include "text/weight.h"
#include "text/why.h"

#include <bruit/event.h>
#include <bruit/uv.h>

#include <ctype.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdlib.h>
#include <unistd.h>

/* The versions of Serf's protocol that its agents speak (docs/spec/wire/serf.md section 14). */
#define PROTOCOL_MIN 2
#define PROTOCOL_MAX 5

#define ADDRESS_ADVICE ": write address or address:port, such as 10.0.0.1:7946"
#define INTERFACE_ADVICE " does not exist: \"ip link\" lists those that do"
#define KEY_ADVICE ": \"bruit keygen\" makes a good one"

/* Like br_why, and names the origin of the wrong value. */
#define REFUSE(what, error, ...) br_options_cite(options, what, br_why(why, error, __VA_ARGS__), why)

int br_options_cite(const struct br_options *options, const void *what, int error, char why[BR_WHY_MAX])
{
    if (error != 0 && options->dialect != NULL)
        return options->dialect->cite(options, what, error, why);
    const struct br_config_value *origin = error == 0 ? NULL : br_config_origin(&options->files, options, what);
    if (origin == NULL)
        return error;
    return br_why(why, error, "%s: see '%s' in line %d of '%.300s'", why, origin->option->key, origin->line,
                  origin->path);
}

int br_options_go_on(const struct br_options *options, int error, const char why[BR_WHY_MAX])
{
    if (error == 0 || options->rehearsal == NULL)
        return error;
    struct br_blob *refusals = &options->rehearsal->refusals;
    if (strstr(br_blob_string(refusals), why) == NULL) /* two checks may meet the same mistake */
        br_blob_printf(refusals, "%s%s", refusals->size > 0 ? "\n" : "", why);
    /* Once a word has slipped to the wrong flag, any value may be a secret, and a further sentence could quote it. */
    return options->stray != NULL || options->files.has_ignored_flag ? error : 0;
}

#define GO_ON(error) br_options_go_on(options, error, why)

/* ------------------------------------------------------------------ at the start and at each reload */

static int check_interface_names(const struct br_options *options, char *why)
{
    if (options->iface != NULL && if_nametoindex(options->iface) == 0)
        return REFUSE(options->iface, BRUIT_ENOENT, "Invalid network interface: '%.60s'" INTERFACE_ADVICE,
                      options->iface);
    if (options->mdns_iface != NULL && options->discover == NULL)
        return REFUSE(options->mdns_iface, BRUIT_EINVAL, "mDNS interface specified without enabling mDNS discovery");
    if (options->mdns_iface != NULL && if_nametoindex(options->mdns_iface) == 0)
        return REFUSE(options->mdns_iface, BRUIT_EINVAL, "Invalid mDNS network interface: '%.60s'" INTERFACE_ADVICE,
                      options->mdns_iface);
    if (options->discover != NULL && options->mdns_disable_ipv4 && options->mdns_disable_ipv6)
        return br_why(why, BRUIT_EINVAL,
                      "Invalid mDNS configuration: both IPv4 and IPv6 are disabled: leave one of them on");
    return 0;
}

static int check_http_writers(const struct br_options *options, char *why)
{
    for (size_t i = 0; i < options->http_writers.count; i++) {
        const char *network = options->http_writers.items[i];
        if (br_network_has(br_bytes_string(network), &(struct bruit_addr){.size = 4}) < 0)
            return REFUSE(network, BRUIT_EINVAL, "Invalid network '%.60s': write it like 10.0.0.0/8", network);
    }
    return 0;
}

/* Warns about options that have no effect, and raises intervals that would flood the network. */
static void warn_about_options(struct br_options *options, br_options_note_fn note, void *context)
{
    if (options->role != NULL)
        note(context, "Deprecation warning: 'Role' has been replaced with 'Tags'");
    if (options->retry_interval < BRUIT_SECOND) {
        note(context, "Warning: 'RetryInterval' is too low. Setting to 1s");
        options->retry_interval = BRUIT_SECOND;
    }
    if (options->broadcast_timeout < BRUIT_SECOND) {
        note(context, "Warning: 'BroadcastTimeout' is too low. Setting to 1s");
        options->broadcast_timeout = BRUIT_SECOND;
    }
    if (options->reconnect_interval == BR_DURATION_NEGATIVE) {
        note(context, "Warning: 'ReconnectInterval' is too low. Setting to 1s");
        options->reconnect_interval = BRUIT_SECOND;
    }
    br_options_note_ineffective(options);
    br_definitions_warn(options->files.definitions, note, context);
}

/* Parses the value of a flag such as "64MiB". Without a value, `out` stays as it is. */
static int read_size(const struct br_options *options, const char *flag, const char *text, uint64_t *out,
                     char why[BR_WHY_MAX])
{
    static const struct {
        const char *name;
        uint32_t bytes;
    } units[] = {{"", 1},           {"B", 1},          {"kB", 1000},      {"MB", 1000000},  {"GB", 1000000000},
                 {"KiB", 1u << 10}, {"MiB", 1u << 20}, {"GiB", 1u << 30}, {"Ki", 1u << 10}, {"Mi", 1u << 20},
                 {"Gi", 1u << 30}};
    char *unit;
    if (text == NULL)
        return 0;
    double number = strtod(text, &unit);
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        double bytes = number * units[i].bytes;
        if (strcasecmp(unit, units[i].name) == 0 && bytes >= 1e3 && bytes <= 64.0 * (1u << 30)) {
            *out = (uint64_t)bytes;
            return 0;
        }
    }
    int error =
        br_why(why, BRUIT_EINVAL,
               "Invalid size for -%s: '%.120s': write 1kB to 64GiB, with kB, MB, GB, KiB, MiB or GiB", flag, text);
    return br_options_cite(options, text, error, why);
}

/* Whether the text has only labels of 1 to 63 letters, digits, dashes and underscores, each but the last with a dot. */
static bool is_dns_name(const char *text)
{
    size_t label = 0;
    for (const char *at = text; *at != 0; at++) {
        if (*at == '.' ? label == 0 : label == 63 || !(isalnum((unsigned char)*at) || *at == '-' || *at == '_'))
            return false;
        label = *at == '.' ? 0 : label + 1;
    }
    return strlen(text) <= 128;
}

/* As in Consul, whose clients compare the name with their own in lower case. */
static void lower_datacenter(struct br_options *options)
{
    BR_ASSERT(strlen(options->datacenter) < sizeof options->lower_datacenter);
    for (size_t i = 0; options->datacenter[i] != 0; i++)
        options->lower_datacenter[i] = (char)tolower((unsigned char)options->datacenter[i]);
    options->datacenter = options->lower_datacenter;
}

static int check_discovery(struct br_options *options, char *why)
{
    const char *domains[] = {options->domain, options->alt_domain};
    const int64_t *numbers[] = {&options->dns_a_record_limit, &options->dns_udp_answer_limit, &options->dns_soa_min_ttl,
                                &options->dns_srv_record_limit};
    if (!is_dns_name(options->datacenter) || strchr(options->datacenter, '.') != NULL)
        return REFUSE(options->datacenter, BRUIT_EINVAL,
                      "Invalid datacenter '%.100s': write at most 63 letters, digits, dashes and underscores",
                      options->datacenter);
    for (size_t i = 0; i < 2; i++)
        if (domains[i] != NULL && !is_dns_name(domains[i]))
            return REFUSE(domains[i], BRUIT_EINVAL,
                          "Invalid domain '%.130s': write a name of at most 128 bytes, such as consul", domains[i]);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        if (*numbers[i] < 0 || *numbers[i] > INT32_MAX)
            return REFUSE(numbers[i], BRUIT_EINVAL, "Invalid number for DNS: write 0 to %d", INT32_MAX);
    if (options->check_output_max_size < 1 || options->check_output_max_size > INT32_MAX)
        return REFUSE(&options->check_output_max_size, BRUIT_EINVAL,
                      "Invalid check_output_max_size: write 1 to %d, or set discard_check_output", INT32_MAX);
    for (size_t i = 0; i < options->dns_service_ttl.count; i++) {
        const char *pair = options->dns_service_ttl.items[i];
        bruit_time ttl;
        if (br_duration_parse(&ttl, pair + strcspn(pair, "=") + 1, why) != 0)
            return REFUSE(pair, BRUIT_EINVAL, "%s: write a duration such as \"10s\"", why);
    }
    lower_datacenter(options);
    return 0;
}

int br_options_read(struct br_options *options, br_options_note_fn note, void *context, char why[BR_WHY_MAX])
{
    struct bruit_bytes key, value;
    BR_ASSERT(note != NULL);
    for (size_t i = 0; i < options->tags.count; i++)
        if (!br_pair_split(options->tags.items[i], &key, &value))
            return br_why(why, BRUIT_EINVAL, "Error: Invalid tag: '%.120s': write NAME=VALUE", options->tags.items[i]);
    /* Most empty flags count as absent. Here an unset shell variable would silently keep the state in memory. */
    if (options->data_dir != NULL && options->data_dir[0] == 0)
        return br_why(why, BRUIT_EINVAL, "The data directory is empty: name one, or leave -data-dir out");
    options->files = (struct br_config_files){.warn = note, .context = context};
    (void)timespec_get(&options->files.read_at, TIME_UTC);
    int error = br_options_check_words(options, why);
    if (error == 0)
        error = (options->dialect != NULL ? options->dialect->merge : br_options_merge)(options, why);
    if (error != 0)
        return error;
    bool is_switched_on = false;
    options->in_memory |= br_switch_parse(br_getenv_or("BRUIT_IN_MEMORY", ""), &is_switched_on) && is_switched_on;
    error = GO_ON(read_size(options, "kv-memory", options->kv_memory, &options->kv_memory_bytes, why));
    if (error == 0)
        error = GO_ON(read_size(options, "kv-rate", options->kv_rate, &options->kv_rate_bytes, why));
    if (error == 0)
        error = GO_ON(read_size(options, "topic-memory", options->topic_memory, &options->topic_memory_bytes, why));
    for (size_t i = 0; i < options->event_handlers.count && error == 0; i++) {
        const char *handler = options->event_handlers.items[i];
        error = GO_ON(br_options_cite(options, handler, br_scripts_add(&options->scripts, handler, why), why));
    }
    if (error == 0)
        error = GO_ON(check_interface_names(options, why));
    if (error == 0)
        error = GO_ON(check_discovery(options, why));
    if (error == 0)
        error = GO_ON(check_http_writers(options, why));
    if (error == 0)
        error = GO_ON(br_options_check_open_to(options, why));
    if (error == 0 && (error = br_options_check_trust(options, why)) != 0) {
        br_options_assume_trust(options);
        error = GO_ON(error);
    }
    br_ignored_note_join_token(options);
    if (error == 0)
        error = GO_ON(br_ignored_judge(options, why));
    if (error == 0 && options->stray != NULL) /* second, because the error above names a secret that was dropped */
        error = br_why(why, BRUIT_EINVAL,
                       "'%.100s' is not a flag, and would end the flags: repeat a flag for each value, and write "
                       "switches as -name=true",
                       br_options_show_stray(br_options_last_given(options), options->stray));
    if (GO_ON(error) != 0)
        return error;
    warn_about_options(options, note, context);
    if (options->dialect == NULL)
        br_options_note_lost_values(options, note, context);
    return 0;
}

int br_options_level(const struct br_options *options, char why[BR_WHY_MAX])
{
    char upper[60] = "";
    BR_ASSERT(options->log_level != NULL);
    int level = br_level_parse(options->log_level, strlen(options->log_level));
    if (level >= 0)
        return level;
    for (size_t i = 0; i + 1 < sizeof upper && options->log_level[i] != 0; i++)
        upper[i] = (char)toupper((unsigned char)options->log_level[i]);
    return REFUSE(options->log_level, BRUIT_EINVAL,
                  "Invalid log level: %s. Valid log levels are: [TRACE DEBUG INFO WARN ERR]", upper);
}

int br_options_encode_tags(struct br_options *options, char why[BR_WHY_MAX])
{
    struct br_tag_set set = {.count = 0};
    struct bruit_bytes key, value;
    int error = 0;
    if (options->tags_file != NULL)
        return 0;
    for (size_t i = 0; i < options->tags.count && error == 0; i++) {
        const struct br_config_value *origin = br_config_origin(&options->files, options, options->tags.items[i]);
        bool is_pair = br_pair_split(options->tags.items[i], &key, &value);
        BR_ASSERT(is_pair);
        if (origin != NULL) /* a value from a file may contain zero bytes */
            value.size = origin->size - key.size - 1;
        error = br_tag_set_put(&set, key, value);
        if (br_bytes_equal(key, br_bytes_text(BR_WEIGHT_TAG)) && !br_weight_is_valid(value))
            return REFUSE(options->tags.items[i], BRUIT_EINVAL, BR_WEIGHT_INVALID);
    }
    if (error == 0 && options->role != NULL)
        error = br_tag_set_put(&set, br_bytes_text("role"), br_bytes_string(options->role));
    if (error == 0)
        error = br_tag_set_encode(&set, (unsigned)options->protocol, options->meta, &options->meta_size);
    const char *first = options->tags.count > 0 ? options->tags.items[0] : options->role;
    return error == 0 ? 0 : REFUSE(first, error, BR_TAGS_TOO_LONG);
}

/* ------------------------------------------------------------------ addresses */

int br_options_resolve(const char *text, uint16_t port, struct bruit_addr *out, char why[BR_WHY_MAX])
{
    char host[256];
    int error = br_endpoint_parse(text, host, &port, why);
    if (error == 0 && bruit_uv_resolve(host[0] == 0 ? "0.0.0.0" : host, port, out, NULL, 0) != 0)
        return br_why(why, BRUIT_ENOENT, "lookup %.200s: no such host", host);
    return error;
}

static bool is_link_local(const struct bruit_addr *addr)
{
    BR_ASSERT(addr->size == 4 || addr->size == 16);
    return addr->size == 4 ? addr->ip[0] == 169 && addr->ip[1] == 254
                           : addr->ip[0] == 0xfe && (addr->ip[1] & 0xc0) == 0x80;
}

/* Finds `wanted` on the interface. If `wanted` is 0.0.0.0 or ::, any address that is not link-local will do. */
static bool find_on_interface(const char *name, const struct bruit_addr *wanted, struct bruit_addr *out)
{
    struct ifaddrs *list;
    bool found = false;
    if (getifaddrs(&list) != 0)
        return false;
    for (const struct ifaddrs *entry = list; entry != NULL && !found; entry = entry->ifa_next)
        if (entry->ifa_addr != NULL && strcmp(entry->ifa_name, name) == 0 &&
            br_sockaddr_read(out, (const void *)entry->ifa_addr))
            found = br_addr_is_unspecified(wanted) ? !is_link_local(out) : br_addr_same_host(wanted, out);
    freeifaddrs(list);
    return found;
}

/* If `advertise` is an address of this host, the agent must listen there. It still must not listen everywhere. */
static bool bind_advertised(struct br_options *options)
{
    struct br_candidate all[BR_CANDIDATES_MAX];
    struct bruit_addr addr;
    char why[BR_WHY_MAX];
    if (options->advertise == NULL || br_options_resolve(options->advertise, BR_GOSSIP_PORT, &addr, why) != 0 ||
        br_candidates_find(all, br_candidates_list(all), &addr) == NULL)
        return false;
    addr.port = options->bind_addr.port;
    options->bind_addr = addr;
    return true;
}

static int check_bind(struct br_options *options, br_options_note_fn note, void *context, char *why)
{
    char host[BRUIT_ADDR_TEXT_MAX];
    struct bruit_addr found;
    char first[BR_JOIN_NAME_SIZE_MAX + 1];
    const char *wrong = br_uv_range_split(options->bind, first, &options->bind_port_last);
    if (wrong != NULL)
        return REFUSE(options->bind, BRUIT_EINVAL, "Invalid bind address: %s", wrong);
    int error = br_options_resolve(first, BR_GOSSIP_PORT, &options->bind_addr, why);
    if (error != 0)
        return REFUSE(options->bind, error, "Invalid bind address: %s" ADDRESS_ADVICE, why);
    if (options->iface == NULL || (br_options_is_from_invitation(options, options->iface) && bind_advertised(options)))
        return 0;
    bool is_found = find_on_interface(options->iface, &options->bind_addr, &found);
    br_addr_format_ip(is_found ? &found : &options->bind_addr, host);
    if (!br_addr_is_unspecified(&options->bind_addr))
        return is_found
                   ? 0
                   : REFUSE(options->iface, BRUIT_ENOENT, "Interface '%s' has no '%s' address", options->iface, host);
    if (!is_found)
        return REFUSE(options->iface, BRUIT_ENOENT, "Interface '%s' has no addresses", options->iface);
    found.port = options->bind_addr.port;
    options->bind_addr = found;
    br_tell(note, context, "Using interface '%.60s' address '%s'", options->iface, host);
    return 0;
}

static int check_advertise(struct br_options *options, br_options_note_fn note, void *context, char *why)
{
    uint16_t port = options->bind_port_last != 0 ? 0 : BR_GOSSIP_PORT; /* for 0, the driver takes the bound port */
    int error = br_options_resolve(options->advertise, port, &options->advertise_addr, why);
    if (error != 0)
        return REFUSE(options->advertise, error, "Invalid advertise address: %s" ADDRESS_ADVICE, why);
    if (br_addr_is_unspecified(&options->advertise_addr))
        return REFUSE(options->advertise, BRUIT_EINVAL,
                      "Invalid advertise address: nobody can reach %.60s: "
                      "give one that the other members can send to",
                      options->advertise);
    if (!br_addr_is_unspecified(&options->bind_addr) &&
        br_addr_unmapped(&options->bind_addr).size != br_addr_unmapped(&options->advertise_addr).size)
        note(context, "Warning: one of -bind and -advertise is IPv4 and the other IPv6: "
                      "bind to 0.0.0.0, or other members may not reach this one");
    return 0;
}

int br_options_check_rpc(struct br_options *options, char why[BR_WHY_MAX])
{
    BR_ASSERT(options->rpc_addr != NULL);
    const char *text = options->rpc_addr, *colon = strrchr(text, ':');
    bool has_port = colon != NULL && (text[0] != '[' || colon[-1] == ']');
    int error = has_port ? br_options_resolve(text, 0, &options->rpc_bind, why)
                         : br_why(why, BRUIT_EINVAL, "address %.200s: missing port in address", text);
    return error == 0 ? 0 : REFUSE(text, error, "listen tcp: %s: write host:port", why);
}

/* ------------------------------------------------------------------ at the start only */

static int decode_key(struct br_options *options, char *why)
{
    options->key_size = sizeof options->key;
    int error = br_base64_decode(options->encrypt, options->key, &options->key_size, why);
    if (error == 0)
        return 0;
    /* A rehearsal goes on with a dummy key. Without one, it would also report that the agent has no secret. */
    options->key_size = sizeof options->key;
    memset(options->key, 1, sizeof options->key);
    return REFUSE(options->encrypt, error, "Invalid encryption key: %s" KEY_ADVICE, why);
}

/* Fills `config` from -profile, -detector, -packet-size and -heartbeat. */
static int read_timings(const struct br_options *options, struct bruit_config *config, char *why)
{
    if (strcmp(options->profile, "lan") == 0)
        bruit_config_lan(config);
    else if (strcmp(options->profile, "wan") == 0)
        bruit_config_wan(config);
    else if (strcmp(options->profile, "local") == 0)
        bruit_config_local(config);
    else
        return REFUSE(options->profile, BRUIT_EINVAL, "Unknown profile: %.60s: write lan, wan or local",
                      options->profile);
    if (strcmp(options->detector, "heartbeat") == 0)
        config->detector = BRUIT_DETECTOR_HEARTBEAT;
    else if (strcmp(options->detector, "swim") != 0)
        return REFUSE(options->detector, BRUIT_EINVAL, "Unknown detector: %.60s: write swim or heartbeat",
                      options->detector);
    if (strcmp(options->watch, "on") == 0)
        config->watch = BRUIT_WATCH_ON;
    else if (strcmp(options->watch, "fast") == 0)
        config->watch = BRUIT_WATCH_FAST;
    else if (strcmp(options->watch, "off") != 0)
        return REFUSE(options->watch, BRUIT_EINVAL, "Unknown way to watch: %.60s: write on, fast or off",
                      options->watch);
    config->watch_window = options->watch_window;
    if (config->watch_window != 0 &&
        (config->watch_window < 100 * BRUIT_MILLISECOND || config->watch_window > 3600 * BRUIT_SECOND))
        return REFUSE(&options->watch_window, BRUIT_EINVAL, "Invalid watch window: write 100ms to 1h, such as 2s");
    if (br_uv_kv_ack((uint64_t)options->kv_ack) > 1)
        return REFUSE(&options->kv_ack, BRUIT_EINVAL, "Invalid -kv-ack: " BR_UV_KV_ACK_RANGE);
    if (options->topic_feeds < 1 || options->topic_feeds > 1048576)
        return REFUSE(&options->topic_feeds, BRUIT_EINVAL, "Invalid -topic-feeds: write 1 to 1048576");
    if (options->topic_keep < BRUIT_SECOND || options->topic_keep > 1800 * BRUIT_SECOND)
        return REFUSE(&options->topic_keep, BRUIT_EINVAL, "Invalid -topic-keep: write 1s to 30m");
    if (options->topic_memory != NULL && options->topic_memory_bytes < 65536)
        return REFUSE(options->topic_memory, BRUIT_EINVAL, "Invalid -topic-memory: write at least 64KiB");
    if (options->packet_size < 1152 || options->packet_size > 65507)
        return REFUSE(&options->packet_size, BRUIT_EINVAL,
                      "Invalid packet size: write 1152 to 65507; the agent finds a smaller one by itself");
    config->packet_size_max = (uint32_t)options->packet_size;
    int error = 0;
    for (size_t i = 0; i < options->heartbeat.count && error == 0; i++) {
        const char *pair = options->heartbeat.items[i];
        error = br_options_cite(options, pair, br_heartbeat_read(pair, &config->heartbeat, why), why);
    }
    return error;
}

/* The later checks of a rehearsal need an address in the place of a refused one. */
static int go_on_at_loopback(const struct br_options *options, int error, struct bruit_addr *addr, char *why)
{
    if (error != 0)
        *addr = (struct bruit_addr){.size = 4, .ip = {127, 0, 0, 1}, .port = BR_GOSSIP_PORT};
    return GO_ON(error);
}

int br_options_check(struct br_options *options, br_options_note_fn note, void *context, struct br_syslog *syslog,
                     char why[BR_WHY_MAX])
{
    struct bruit_config config;
    int error = br_options_read(options, note, context, why);
    if (error != 0)
        return error;
    options->level = br_options_level(options, why);
    error = GO_ON(options->level < 0 ? options->level : 0);
    if (error == 0 && options->syslog && syslog != NULL &&
        br_syslog_open(syslog, options->syslog_facility, NULL, why) != 0)
        error = GO_ON(REFUSE(options->syslog_facility, BRUIT_EIO, "Syslog setup failed: %s", why));
    if (error == 0)
        error = go_on_at_loopback(options, check_bind(options, note, context, why), &options->bind_addr, why);
    if (error == 0 && options->advertise != NULL)
        error = go_on_at_loopback(options, check_advertise(options, note, context, why), &options->advertise_addr, why);
    if (error == 0 && options->encrypt != NULL)
        error = GO_ON(decode_key(options, why));
    return error != 0 ? error : GO_ON(read_timings(options, &config, why));
}

static int choose_name(struct br_options *options, char *why)
{
    if (options->node != NULL && strlen(options->node) > BRUIT_NAME_MAX)
        return REFUSE(options->node, BRUIT_EINVAL,
                      "Node name is %zu characters. Valid length is between 1 and %d characters", strlen(options->node),
                      BRUIT_NAME_MAX);
    if (options->node != NULL)
        memcpy(options->name, options->node, strlen(options->node) + 1);
    else if (gethostname(options->name, BRUIT_NAME_MAX) != 0 || options->name[0] == 0)
        return br_why(why, BRUIT_ENOENT, "this host has no name: give one with -node");
    return 0;
}

const char *br_options_token_file(const struct br_options *options)
{
    bool has_http = options->http_addr != NULL || options->https_addr != NULL || options->http_socket != NULL;
    return options->token_file != NULL ? options->token_file : has_http ? options->http_token_file : NULL;
}

bool br_options_guards_rpc(const struct br_options *options)
{
    return options->token_file != NULL || (options->rpc_auth != NULL && options->rpc_auth[0] != 0);
}

/* Without tokens, HTTP would give every local user the rights that rpc_auth withholds. */
static bool is_rpc_auth_bypassed(const struct br_options *options)
{
    bool has_http = (options->http_addr != NULL && options->http_addr[0] != 0) ||
                    (options->https_addr != NULL && options->https_addr[0] != 0);
    return options->rpc_auth != NULL && options->rpc_auth[0] != 0 && has_http && br_options_token_file(options) == NULL;
}

int br_options_check_start(struct br_options *options, char why[BR_WHY_MAX])
{
    BR_ASSERT(options->bind_addr.size != 0); /* br_options_check came first */
    if (options->user_event_size_limit > BRUIT_USER_EVENT_SIZE_MAX)
        return REFUSE(&options->user_event_size_limit, BRUIT_EINVAL, "user event size limit exceeds limit of %d bytes",
                      BRUIT_USER_EVENT_SIZE_MAX);
    if (options->token_file != NULL && options->http_token_file != NULL &&
        strcmp(options->token_file, options->http_token_file) != 0)
        return REFUSE(options->http_token_file, BRUIT_EINVAL,
                      "An agent has one token file: move the tokens of http_token_file into token_file, and "
                      "remove http_token_file");
    if (is_rpc_auth_bypassed(options))
        return REFUSE(options->http_addr != NULL ? options->http_addr : options->https_addr, BRUIT_EINVAL,
                      "-rpc-auth does not protect HTTP, so any local user could write: set -http-token-file too");
    int error = choose_name(options, why);
    if (error == 0 && (options->protocol < PROTOCOL_MIN || options->protocol > PROTOCOL_MAX))
        return REFUSE(&options->protocol, BRUIT_EINVAL, "Protocol version '%lld' too %s. Must be in range: [%d, %d]",
                      (long long)options->protocol, options->protocol < PROTOCOL_MIN ? "low" : "high", PROTOCOL_MIN,
                      PROTOCOL_MAX);
    if (error == 0)
        error = br_options_encode_tags(options, why);
    if (error == 0 && options->key_size != 0 && !br_is_key_size(options->key_size))
        return REFUSE(options->encrypt, BRUIT_EINVAL, "Failed to create memberlist: " BR_KEY_SIZES KEY_ADVICE);
    if (error == 0 && options->label != NULL && strlen(options->label) > BRUIT_LABEL_MAX)
        return REFUSE(options->label, BRUIT_EINVAL, "a label may have at most %d bytes", BRUIT_LABEL_MAX);
    return error;
}

/* The engine takes no longer times; the option takes any. */
#define RETRY_INTERVAL_MAX (BRUIT_SECOND * 3600 * 24 * 365)

void br_options_config(const struct br_options *options, struct bruit_config *config,
                       struct bruit_bytes keys[BR_KEYRING_KEYS_MAX])
{
    char why[BR_WHY_MAX];
    int error = read_timings(options, config, why);
    BR_ASSERT(error == 0); /* br_options_check has read the same */
    config->name = br_bytes_string(options->name);
    config->advertise = options->advertise_addr;
    config->meta = br_bytes(options->meta, options->meta_size);
    config->delegate_min = PROTOCOL_MIN;
    config->delegate_max = PROTOCOL_MAX;
    config->delegate_current = (uint8_t)options->protocol;
    config->compression = !options->disable_compression;
    config->retry_interval =
        options->retry_interval < RETRY_INTERVAL_MAX ? options->retry_interval : RETRY_INTERVAL_MAX;
    config->start_empty = options->start_empty;
    br_uv_fit_memory(config, options->kv_memory_bytes, options->topic_memory_bytes, (uint32_t)options->topic_feeds);
    if (options->has_datacenter)
        config->datacenter = br_bytes_string(options->datacenter);
    if (options->label != NULL)
        config->label = br_bytes_string(options->label);
    br_options_config_keys(options, config, keys);
}

void br_options_config_keys(const struct br_options *options, struct bruit_config *config,
                            struct bruit_bytes keys[BR_KEYRING_KEYS_MAX])
{
    const struct br_keyring_file *keyring = options->keyring;
    if (options->key_size == 0)
        return;
    config->keys = keys;
    config->key_count = keyring == NULL ? 1 : keyring->count;
    BR_ASSERT(config->key_count <= BR_KEYRING_KEYS_MAX);
    keys[0] = br_bytes(options->key, options->key_size);
    for (size_t i = 1; i < config->key_count; i++)
        keys[i] = br_bytes(keyring->keys[i].bytes, keyring->keys[i].size);
}
