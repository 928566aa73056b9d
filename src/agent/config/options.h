/*
 * The options of `bruit agent` from the command line and from configuration files.
 *
 * Flags and keys have Serf's names, meanings and rules for merging (docs/spec/wire/serf-agent.md sections 2 and
 * 3). Only table.c knows them. The checks and their order are those of section 3.4. Error messages begin
 * with Serf's words and add what to do.
 */
#ifndef BR_AGENT_CONFIG_OPTIONS_H
#define BR_AGENT_CONFIG_OPTIONS_H

#include "agent/common/host.h"
#include "agent/common/text.h"
#include "agent/config/file.h"
#include "agent/config/script.h"
#include "agent/config/tags.h"
#include "agent/log/rotation.h"
#include "text/blob.h"

#include <bruit/config.h>
#include <bruit/tls.h>

/* The port of gossip when none is given. */
#define BR_GOSSIP_PORT 7946

/* The settings that an invitation has left. Those in this folder of the data directory count without being named. */
#define BR_MEMBER_SETTINGS "member.json"
#define BR_MEMBER_FOLDER "tls"

/* The engine's limit: it tries every key on a packet that it cannot decrypt. */
#define BR_KEYRING_KEYS_MAX 64

#define BR_KEY_SIZES "key size must be 16, 24 or 32 bytes"

static inline bool br_is_key_size(size_t size)
{
    return size == 16 || size == 24 || size == 32;
}

struct br_keyring_file {
    size_t count;
    struct {
        size_t size;
        uint8_t bytes[BRUIT_KEY_MAX];
    } keys[BR_KEYRING_KEYS_MAX]; /* the first is the one in use */
};

struct br_options;

/* What differs if the options come from Consul's flags and files (agent/dropin). */
struct br_options_dialect {
    int (*merge)(struct br_options *options, char why[BR_WHY_MAX]);
    int (*cite)(const struct br_options *options, const void *what, int error, char why[BR_WHY_MAX]);
    void (*reword)(char why[BR_WHY_MAX]); /* replaces the flags of `bruit agent` in a sentence */
};

/* `validate` makes the checks of a start, but goes on after a refusal, and writes no file. */
struct br_rehearsal {
    bool is_here;            /* the agent would start on this host as this user; otherwise only its files are judged */
    struct br_blob refusals; /* their sentences, with a newline between two */
};

enum br_rpc_use { BR_RPC_AS_GIVEN, BR_RPC_ANY_PORT /* if the given one is taken */, BR_RPC_OFF };

struct br_options {
    /* Texts point into argv or `files`. After br_options_merge a text is never empty: NULL means not given. */
    const char *node, *bind, *advertise, *iface, *profile, *encrypt, *log_level, *role, *rpc_addr, *rpc_auth, *label,
        *tags_file, *keyring_file, *snapshot, *data_dir, *syslog_facility, *discover, *mdns_iface, *statsite_addr,
        *statsd_addr, *detector, *watch, *generation_file, *log_file, *kv_memory, *kv_rate;
    struct br_values join, retry_join, tags, event_handlers, config_paths, heartbeat, decrypt_keys;
    struct br_values open_to; /* see open_to.h */
    struct br_config_files files;
    int64_t packet_size, kv_ack;
    const char *topic_memory;
    int64_t topic_feeds;
    bruit_time topic_keep;
    int64_t protocol, retry_max, query_response_size_limit, query_size_limit, user_event_size_limit;
    bruit_time retry_interval, broadcast_timeout, reconnect_interval, reconnect_timeout, tombstone_timeout,
        handler_timeout, cut_off_timeout, stop_timeout;
    bool disable_compression, rejoin, replay, leave_on_terminate, skip_leave_on_interrupt, syslog,
        disable_name_resolution, mdns_disable_ipv4, mdns_disable_ipv6, retry_join_once, start_empty;
    bool in_memory; /* the user accepts that a restart loses keys and registrations */
    bool auto_reload_config, require_encryption;
    bool has_datacenter; /* it was given, and is not the default */

    /* TLS between members. */
    const char *tls_ca_file, *tls_cert_file, *tls_key_file, *tls_name, *tls_mode, *tls_notes_file;
    const char *join_token;       /* agent/invitation unpacks it before the options are merged */
    enum bruit_tls_mode tls_step; /* set by br_options_read; a reload keeps that of the agent up to date */

    /* Service discovery. */
    const char *token_file;
    const char *http_addr, *http_token_file, *dns_addr, *datacenter, *domain, *alt_domain;
    const char *https_addr, *https_cert_file, *https_key_file, *https_client_ca_file;
    bool http_open;
    struct br_values http_allow_hosts, http_writers, recursors;
    struct br_values node_meta, dns_service_ttl; /* name=value */
    int64_t dns_a_record_limit, dns_srv_record_limit, dns_udp_answer_limit, dns_soa_min_ttl;
    const char *service_grace; /* a duration, or NULL */
    bruit_time watch_window, coalesce_period;
    bruit_time dns_node_ttl, dns_recursor_timeout, check_update_interval, check_deregister_interval_min;
    bruit_time default_query_time, max_query_time;
    int64_t check_output_max_size;
    bool discard_check_output;
    bool dns_only_passing, dns_prefer_zone, dns_serve_stale, enable_script_checks, enable_local_script_checks;

    bool ignored;      /* the target of keys without effect */
    const char *stray; /* the first word on the command line that is not a flag; or NULL */

    char **flags;                   /* the words of the command line before `stray`; borrowed */
    int flag_count, word_count;     /* `word_count` includes `stray` and the words behind it */
    struct br_blob joined_addrs[3]; /* the texts of a repeated -http-addr, -dns-addr and -https-addr */
    bool is_strict;                 /* a file with any of our keys is never taken for another program's */
    struct br_rehearsal *rehearsal; /* NULL in an agent */

    /* Only `bruit consul agent` sets these. */
    const struct br_options_dialect *dialect;
    char **consul_flags; /* borrowed */
    int consul_flag_count;
    struct json_t *consul; /* the settings, which own the texts (agent/dropin/settings.h) */
    enum br_rpc_use rpc_use;
    struct br_log_rotation log_rotation;
    bool log_json, is_server;
    bool dns_samples_services; /* an answer that lacks instances does not get the flag TC */
    bool https_needs_tls13;
    const char *http_socket;    /* the path of a Unix socket for plain HTTP, or NULL */
    const char *hidden_service; /* in the catalogue, but not among the agent's own */

    /* Set by br_options_read. */
    char lower_datacenter[64];
    struct br_scripts scripts;
    struct json_t *ineffective; /* the reason for each setting without effect, by its name; or NULL */
    uint64_t kv_memory_bytes, kv_rate_bytes, topic_memory_bytes; /* 0: not given */

    /* Set by the checks. */
    char name[BRUIT_NAME_MAX + 1];
    struct bruit_addr bind_addr, advertise_addr; /* advertise_addr.size 0: not given */
    uint16_t bind_port_last;                     /* of a range; else 0 */
    struct bruit_addr rpc_bind;
    int level; /* enum bruit_trace_level */
    uint8_t key[BRUIT_KEY_MAX];
    size_t key_size;                 /* 0: no encryption */
    struct br_keyring_file *keyring; /* of keyring_file or decrypt_keys, or NULL */
    uint8_t meta[BRUIT_META_MAX];
    size_t meta_size;
};

/*
 * Parses the arguments of `bruit agent` without reading files. On failure `why` is the sentence; call
 * br_options_release in any case.
 */
enum br_flags_result br_options_parse(struct br_options *options, int argc, char **argv, char why[BR_WHY_MAX]);
typedef enum br_flags_result br_options_parse_fn(struct br_options *options, int argc, char **argv,
                                                 char why[BR_WHY_MAX]);
void br_options_release(struct br_options *options);

struct br_syslog;

/* Receives a warning. */
typedef void (*br_options_note_fn)(void *context, const char *sentence);

/*
 * A directory may also hold the HCL of other programs, which Serf ignores, and which shares keys such as data_dir with
 * ours. A file is ours if it has a vital key, or no key that we do not know. Warns of one that is not.
 */
bool br_hcl_is_foreign(const struct br_options *options, const char *path);

/* Reads the configuration files and merges defaults, files and flags. Part of br_options_read. */
int br_options_merge(struct br_options *options, char why[BR_WHY_MAX]);

/*
 * Merges the options, once after br_options_parse, and makes the checks that a reload repeats. Returns 0, or an error
 * with a sentence in `why`.
 */
int br_options_read(struct br_options *options, br_options_note_fn note, void *context, char why[BR_WHY_MAX]);

/* Returns `error`. If that is one and `what` is from a file (see br_config_origin), adds its place to `why`. */
int br_options_cite(const struct br_options *options, const void *what, int error, char why[BR_WHY_MAX]);

/* Returns `error`, which ends a start. A rehearsal keeps the sentence, and gets 0 if it may go on with its checks. */
int br_options_go_on(const struct br_options *options, int error, const char why[BR_WHY_MAX]);

/* Returns -log-level as enum bruit_trace_level, or an error with a sentence in `why`. */
int br_options_level(const struct br_options *options, char why[BR_WHY_MAX]);

/*
 * Reads (br_options_read), checks and completes; blocks while it resolves names. Returns 0, or an error with a
 * sentence in `why`. br_options_check stops before anything is opened; br_options_check_start makes the checks that
 * Serf makes after it has said that it starts. `syslog` is opened if that was asked for; NULL: it is not.
 */
int br_options_check(struct br_options *options, br_options_note_fn note, void *context, struct br_syslog *syslog,
                     char why[BR_WHY_MAX]);
int br_options_check_start(struct br_options *options, char why[BR_WHY_MAX]);

/* Resolves -rpc-addr into rpc_bind. Serf checks this address last. */
int br_options_check_rpc(struct br_options *options, char why[BR_WHY_MAX]);

/* Resolves host[:port]. An empty host is 0.0.0.0. Looking up a name may block for seconds. */
int br_options_resolve(const char *text, uint16_t port, struct bruit_addr *out, char why[BR_WHY_MAX]);

/* Whether -data-dir was given. */
bool br_options_has_data(const struct br_options *options);

/* Sets `tls_step`. Unless that is off, the three files and the pattern are given. Part of br_options_read. */
int br_options_check_trust(struct br_options *options, char why[BR_WHY_MAX]);

/* Lets a rehearsal go on as if it had good certificates, whose files it must not try: `tls_name` becomes NULL. */
static inline void br_options_assume_trust(struct br_options *options)
{
    options->tls_step = BRUIT_TLS_REQUIRE;
    options->tls_name = NULL;
}

/* The word of -tls-mode. */
const char *br_tls_mode_word(enum bruit_tls_mode mode);

/* Whether a gossip key or TLS protects all traffic between members. */
static inline bool br_options_is_encrypted(const struct br_options *options)
{
    return options->key_size != 0 || options->tls_step == BRUIT_TLS_REQUIRE;
}

/* The token file that the agent reads, or NULL. That of -http-token-file counts only beside an HTTP listener. */
const char *br_options_token_file(const struct br_options *options);

/* Whether RPC clients need a token. */
bool br_options_guards_rpc(const struct br_options *options);

/* Encodes the tags into `meta`, unless a tags file provides them. Part of br_options_check_start. */
int br_options_encode_tags(struct br_options *options, char why[BR_WHY_MAX]);

/* Fills the engine's configuration, or only its keys. It borrows from `options` and `keys`. */
void br_options_config(const struct br_options *options, struct bruit_config *config,
                       struct bruit_bytes keys[BR_KEYRING_KEYS_MAX]);
void br_options_config_keys(const struct br_options *options, struct bruit_config *config,
                            struct bruit_bytes keys[BR_KEYRING_KEYS_MAX]);

struct br_blob;
void br_options_help(struct br_blob *out);

/* The row of the option table with this index, or NULL. */
const struct br_option *br_option_at(size_t index);

/* The row of this flag, or NULL. */
const struct br_option *br_option_of_flag(const char *name);

/* All rows, their number, and a bound of it for arrays on the stack. */
extern const struct br_option br_option_table[];
extern const size_t br_option_count;
#define BR_OPTIONS_MAX 128

/* Copies all flags and returns their number. A `room` of BR_OPTIONS_MAX is enough. */
size_t br_options_flags(struct br_flag *out, size_t room);

/*
 * Is `value`, a text of `options` or NULL, from the file of `init` and `accept`? They only guess `iface`, so an address
 * of the operator's wins.
 */
bool br_options_is_from_invitation(const struct br_options *options, const char *value);

/* Do -bind or -advertise name a host, and not only a port? */
bool br_options_has_address(const struct br_options *options);

#endif
