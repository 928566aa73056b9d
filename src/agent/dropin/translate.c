/* Turns Consul's settings into the options of the agent; see settings.h. The settings own all texts of the options. */
#include "agent/dropin/settings.h"

#include "agent/consul/servers.h"
#include "agent/definition/set.h"
#include "agent/disk/file.h"
#include "agent/dropin/template.h"
#include "base/check.h"
#include "codec/keyring.h"
#include "text/libc.h"
#include "text/spelling.h"

#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <strings.h>

#define ADDRESS_BLANKS " \t\r\n"

struct translation {
    struct br_options *options;
    json_t *settings;
    int error; /* the first */
    char *why;
};

#define FAIL_AT(t, name, ...) \
    ((t)->error = (t)->error != 0 ? (t)->error : br_setting_fail((t)->settings, name, (t)->why, __VA_ARGS__))

static void check_memory(struct translation *t, bool has_memory)
{
    if (!has_memory && t->error == 0)
        t->error = br_why(t->why, BRUIT_ENOMEM, "out of memory");
}

/* Returns a text that derives from a setting, and that lives as long as the settings. "" without memory. */
__attribute__((format(printf, 3, 4))) static const char *derive_text(struct translation *t, const char *name,
                                                                     const char *format, ...)
{
    struct br_blob text = BR_BLOB_EMPTY;
    json_t *setting = json_object_get(t->settings, name);
    BR_ASSERT(setting != NULL);
    BR_SPELL_FORMAT(&text, format);
    if (json_object_get(setting, "derived") == NULL)
        check_memory(t, json_object_set_new(setting, "derived", json_array()) == 0);
    json_t *kept = json_string_nocheck(br_blob_string(&text));
    bool is_kept = json_array_append_new(json_object_get(setting, "derived"), kept) == 0;
    check_memory(t, is_kept && !text.failed);
    br_blob_release(&text);
    return is_kept ? json_string_value(kept) : "";
}

static bool holds_text(const json_t *value, const void *text)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        if (holds_text(json_array_get(value, i), text))
            return true;
    return json_is_string(value) && json_string_value(value) == text;
}

int br_dropin_cite(const struct br_options *options, const void *what, int error, char why[BR_WHY_MAX])
{
    char place[BR_WHY_MAX];
    const char *name;
    json_t *setting;
    json_object_foreach(options->consul, name, setting) {
        if (!holds_text(json_object_get(setting, "value"), what) &&
            !holds_text(json_object_get(setting, "derived"), what))
            continue;
        (void)br_setting_fail(options->consul, name, place, "%s", "");
        return br_why(why, error, "%s: see %s", why, place);
    }
    return error;
}

/* ------------------------------------------------------------------ values that stay as they are */

static void copy_list(struct translation *t, const char *name, struct br_values *out)
{
    json_t *value = br_setting(t->settings, name), *item;
    const char *key;
    for (size_t i = 0; i < json_array_size(value); i++)
        check_memory(t, br_values_add(out, json_string_value(json_array_get(value, i))));
    json_object_foreach(value, key, item) {
        check_memory(t, br_values_add(out, derive_text(t, name, "%s=%s", key, json_string_value(item))));
    }
}

static void copy_setting(struct translation *t, const char *name, const char *target)
{
    const struct br_option *option;
    for (size_t i = 0; (option = br_option_at(i)) != NULL; i++)
        if (option->key != NULL && strcmp(option->key, target) == 0)
            break;
    BR_ASSERT(option != NULL);
    void *member = (char *)t->options + option->flag.offset;
    switch (option->flag.kind) {
    case BR_FLAG_SWITCH: *(bool *)member = br_setting_is_on(t->settings, name); break;
    case BR_FLAG_INT: *(int64_t *)member = br_setting_number(t->settings, name); break;
    case BR_FLAG_LIST: copy_list(t, name, member); break;
    case BR_FLAG_TEXT:
        if (br_setting_text(t->settings, name)[0] != 0)
            *(const char **)member = br_setting_text(t->settings, name);
        break;
    default:
        if (br_setting_duration(t->settings, name) != 0)
            *(bruit_time *)member = br_setting_duration(t->settings, name);
    }
}

static void copy_settings(struct translation *t)
{
    char name[BR_CONSUL_NAME_MAX];
    const struct br_consul_key *row;
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++)
        if (row->target != NULL && br_setting(t->settings, br_setting_among(t->settings, row->keys, name)) != NULL)
            copy_setting(t, name, row->target);
    t->options->has_datacenter = t->options->datacenter != NULL;
    if (!t->options->has_datacenter)
        FAIL_AT(t, "datacenter", " cannot be empty: write a name such as dc1");
}

/* ------------------------------------------------------------------ addresses */

/* Gives the result in `out`, which lives as long as the settings. Returns its number of addresses, or an error. */
static int run_template(struct translation *t, const char *name, const char *text, const char **out, char *why)
{
    struct br_interfaces host;
    struct br_blob result = BR_BLOB_EMPTY;
    int count = 0, error = br_interfaces_read(&host, why);
    if (error == 0)
        error = br_template_expand(text, &host, &result, why);
    *out = derive_text(t, name, "%s", error == 0 ? br_blob_string(&result) : "");
    for (const char *at = *out; *(at += strspn(at, ADDRESS_BLANKS)) != 0; at += strcspn(at, ADDRESS_BLANKS))
        count++;
    br_blob_release(&result);
    free(host.items);
    return error != 0 ? error : count;
}

/* Returns the text with its templates replaced, or "" after an error. */
static const char *expand_address(struct translation *t, const char *name, const char *text)
{
    char why[BR_WHY_MAX];
    const char *result;
    if (strstr(text, "{{") == NULL)
        return text;
    int count = run_template(t, name, text, &result, why);
    if (count < 0)
        FAIL_AT(t, name, ": invalid template %.200s: %s", text, why);
    else if (count == 0)
        FAIL_AT(t, name, ": no address of this host matches %.200s: \"ip address\" lists them", text);
    return result;
}

/* Returns 0 for a port that is turned off. */
static unsigned read_port(struct translation *t, const char *name)
{
    int64_t port = br_setting_number(t->settings, name);
    if (port > UINT16_MAX)
        FAIL_AT(t, name, ": a port is at most 65535, and -1 turns it off");
    return port < 0 || port > UINT16_MAX ? 0 : (unsigned)port;
}

static void take_socket_path(struct translation *t, const char *name, const char *path)
{
    if (strcmp(name, "addresses.http") != 0 || t->options->http_socket != NULL)
        FAIL_AT(t, name, ": only addresses.http may have a Unix socket, and only one");
    t->options->http_socket = path;
}

/* Joins each address of a setting with the port. Returns NULL for none. */
static const char *make_endpoints(struct translation *t, const char *name, unsigned port)
{
    struct br_blob out = BR_BLOB_EMPTY;
    const char *at = expand_address(t, name, br_setting_text(t->settings, name));
    while (*(at += strspn(at, ADDRESS_BLANKS)) != 0) {
        int size = (int)strcspn(at, ADDRESS_BLANKS);
        const char *colon = memchr(at, ':', (size_t)size);
        bool is_bare_ipv6 = colon != NULL && *at != '[';
        if (strncmp(at, "unix://", 7) == 0)
            take_socket_path(t, name, derive_text(t, name, "%.*s", size - 7, at + 7));
        else if (colon != NULL && memchr(colon + 1, ':', (size_t)(at + size - colon - 1)) == NULL)
            FAIL_AT(t, name, ": write '%.*s' without a port, which belongs into 'ports'", size, at);
        else
            br_blob_printf(&out, is_bare_ipv6 ? "%s[%.*s]:%u" : "%s%.*s:%u", out.size > 0 ? " " : "", size, at, port);
        at += size;
    }
    const char *endpoints = out.size == 0 ? NULL : derive_text(t, name, "%s", br_blob_string(&out));
    br_blob_release(&out);
    return endpoints;
}

static const char *make_gossip_endpoint(struct translation *t, const char *names, unsigned port)
{
    char name[BR_CONSUL_NAME_MAX];
    const char *endpoint = make_endpoints(t, br_setting_among(t->settings, names, name), port);
    if (endpoint != NULL && strchr(endpoint, ' ') != NULL)
        FAIL_AT(t, name, " gives multiple addresses (%.200s): gossip takes one", endpoint);
    return endpoint;
}

static const char *make_client_endpoints(struct translation *t, const char *names, const char *port_name)
{
    char name[BR_CONSUL_NAME_MAX];
    unsigned port = read_port(t, port_name);
    return port == 0 ? NULL : make_endpoints(t, br_setting_among(t->settings, names, name), port);
}

/* A template may give several addresses. Other seeds stay whole, because a command has blanks. */
static void expand_list(struct translation *t, const char *name, struct br_values *out)
{
    const json_t *list = br_setting(t->settings, name);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *item = json_string_value(json_array_get(list, i));
        const char *at = strncmp(item, "exec://", 7) == 0 ? item : expand_address(t, name, item);
        if (at == item) {
            check_memory(t, br_values_add(out, item));
            continue;
        }
        for (; *(at += strspn(at, ADDRESS_BLANKS)) != 0; at += strcspn(at, ADDRESS_BLANKS))
            check_memory(t, br_values_add(out, derive_text(t, name, "%.*s", (int)strcspn(at, ADDRESS_BLANKS), at)));
    }
}

static void translate_addresses(struct translation *t)
{
    struct br_options *options = t->options;
    unsigned port = read_port(t, "ports.serf_lan");
    if (port == 0)
        FAIL_AT(t, "ports.serf_lan", ": gossip needs a port from 1 to 65535");
    options->bind = make_gossip_endpoint(t, "serf_lan serf_lan_bind bind_addr", port);
    if (options->bind == NULL)
        options->bind = derive_text(t, "bind_addr", "0.0.0.0:%u", port);
    options->advertise = make_gossip_endpoint(t, "advertise_addr", port);
    options->http_addr = make_client_endpoints(t, "addresses.http client_addr", "ports.http");
    options->http_open = true;
    options->dns_addr = make_client_endpoints(t, "addresses.dns client_addr", "ports.dns");
    expand_list(t, "start_join", &options->join);
    expand_list(t, "retry_join", &options->retry_join);
    expand_list(t, "recursors", &options->recursors);
    expand_list(t, "recursor", &options->recursors);
}

/* Returns the most specific of the three keys for a setting of TLS, or "". */
static const char *tls_text(const struct translation *t, const char *key)
{
    char names[3 * BR_CONSUL_NAME_MAX], name[BR_CONSUL_NAME_MAX];
    (void)snprintf(names, sizeof names, "tls.https.%s tls.defaults.%s %s", key, key, key);
    return br_setting_text(t->settings, br_setting_among(t->settings, names, name));
}

static bool verifies_https_clients(const json_t *settings)
{
    if (br_setting(settings, "tls.https.verify_incoming") != NULL)
        return br_setting_is_on(settings, "tls.https.verify_incoming");
    return br_setting_is_on(settings, "verify_incoming_https") || br_setting_is_on(settings, "verify_incoming") ||
           br_setting_is_on(settings, "tls.defaults.verify_incoming");
}

/* Without a certificate, Consul starts too, and fails each handshake. */
static void skip_https(struct translation *t)
{
    if (br_setting_is_on(t->settings, "auto_encrypt.tls"))
        FAIL_AT(t, "ports.https",
                " is refused: there are no servers to issue the certificate of auto_encrypt. "
                "Give the agent a cert_file and a key_file.");
    if (t->error == 0)
        br_setting_warn_no_effect(t->options, "ports.https", "HTTPS needs a cert_file and a key_file.");
}

static void note_unused_verification(struct translation *t)
{
    char name[BR_CONSUL_NAME_MAX];
    for (const char *names = br_setting_row("verify_incoming_https")->keys; br_consul_next_name(&names, name);)
        if (br_setting_is_on(t->settings, name))
            br_setting_warn_no_effect(t->options, name, "HTTPS is off, and plain HTTP asks for no certificate.");
}

/* Whoever has misspelled tls13 must not get TLS 1.2. */
static void refuse_unknown_version(struct translation *t, const char *version)
{
    char name[BR_CONSUL_NAME_MAX];
    const char *words = "tls10 tls11 tls12 tls13 TLS_AUTO TLSv1_0 TLSv1_1 TLSv1_2 TLSv1_3";
    while (br_consul_next_name(&words, name))
        if (version[0] == 0 || strcasecmp(version, name) == 0)
            return;
    FAIL_AT(
        t,
        br_setting_among(t->settings, "tls.https.tls_min_version tls.defaults.tls_min_version tls_min_version", name),
        " is no version of TLS: write tls12 or tls13");
}

static void translate_https(struct translation *t)
{
    struct br_options *options = t->options;
    const char *authorities = tls_text(t, "ca_file")[0] != 0 ? tls_text(t, "ca_file") : tls_text(t, "ca_path");
    const char *version = tls_text(t, "tls_min_version");
    if (read_port(t, "ports.https") == 0) {
        note_unused_verification(t);
        return;
    }
    if (tls_text(t, "cert_file")[0] == 0) {
        skip_https(t);
        return;
    }
    options->https_addr = make_client_endpoints(t, "addresses.https client_addr", "ports.https");
    options->https_cert_file = tls_text(t, "cert_file");
    options->https_key_file = tls_text(t, "key_file");
    options->https_needs_tls13 = strcasecmp(version, "tls13") == 0 || strcasecmp(version, "TLSv1_3") == 0;
    refuse_unknown_version(t, version);
    options->https_client_ca_file = verifies_https_clients(t->settings) ? authorities : NULL;
    if (options->https_key_file[0] == 0)
        FAIL_AT(t, "ports.https", " needs a key_file beside the cert_file");
    if (options->https_client_ca_file != NULL && authorities[0] == 0)
        FAIL_AT(t, "ports.https", " with verify_incoming needs a ca_file or ca_path");
}

static const char *member_tls_text(const struct translation *t, const char *key)
{
    char names[3 * BR_CONSUL_NAME_MAX], name[BR_CONSUL_NAME_MAX];
    (void)snprintf(names, sizeof names, "tls.internal_rpc.%s tls.defaults.%s %s", key, key, key);
    const char *text = br_setting_text(t->settings, br_setting_among(t->settings, names, name));
    return text[0] != 0 ? text : NULL;
}

/* Only tls_mode switches it on: files with verify_incoming start without it, and their clients may have no key. */
static void translate_member_tls(struct translation *t)
{
    struct br_options *options = t->options;
    if (options->tls_mode == NULL) {
        if (options->tls_name != NULL)
            br_setting_warn_no_effect(options, "tls_name", "There is no tls_mode.");
        options->tls_name = NULL;
        return;
    }
    options->tls_ca_file = member_tls_text(t, member_tls_text(t, "ca_file") != NULL ? "ca_file" : "ca_path");
    options->tls_cert_file = member_tls_text(t, "cert_file");
    options->tls_key_file = member_tls_text(t, "key_file");
    if (strcmp(options->tls_mode, "off") != 0 &&
        (options->tls_ca_file == NULL || options->tls_cert_file == NULL || options->tls_key_file == NULL))
        FAIL_AT(t, "tls_mode",
                " needs a ca_file, a cert_file and a key_file, also on clients with auto_encrypt: "
                "\"consul tls cert create -client\" makes them");
    if (options->tls_name != NULL || !options->has_datacenter)
        return;
    int size = (int)strlen(options->domain) - (options->domain[strlen(options->domain) - 1] == '.');
    options->tls_name = derive_text(t, "tls_mode", "server.%s.%.*s,client.%s.%.*s", options->datacenter, size,
                                    options->domain, options->datacenter, size, options->domain);
}

/* Consul's files never name bruit's RPC, so it must neither collide nor give more than the HTTP API gives. */
static void translate_rpc(struct translation *t)
{
    struct br_options *options = t->options;
    if (br_setting_text(t->settings, "rpc_addr")[0] != 0)
        return;
    bool is_http_open =
        options->http_addr != NULL && options->http_token_file == NULL && options->http_writers.count == 0;
    options->rpc_use = is_http_open || br_options_guards_rpc(options) ? BR_RPC_ANY_PORT : BR_RPC_OFF;
}

/* ------------------------------------------------------------------ storage, keys and the log */

static void check_gossip_key(struct translation *t)
{
    char why[BR_WHY_MAX];
    uint8_t key[BRUIT_KEY_MAX];
    size_t size = sizeof key;
    if (t->options->encrypt != NULL &&
        (br_base64_decode(t->options->encrypt, key, &size, why) != 0 || !br_is_key_size(size)))
        FAIL_AT(t, "encrypt", " is no key: write 16, 24 or 32 bytes in base64, as \"consul keygen\" prints them");
    else if (t->options->encrypt != NULL && br_key_is_zeros(br_bytes(key, size)))
        FAIL_AT(t, "encrypt", " is a key of zeros, which is no secret: make one with \"consul keygen\"");
    explicit_bzero(key, sizeof key);
}

/* As in Consul, a stored keyring overrides `encrypt`, which may have been given only at the first start. */
static void translate_storage(struct translation *t)
{
    struct br_options *options = t->options;
    const char *folder = br_setting_text(t->settings, "data_dir");
    check_gossip_key(t);
    options->in_memory |= br_setting_is_on(t->settings, "-dev");
    if (folder[0] == 0 || br_setting_is_on(t->settings, "-dev"))
        return;
    options->data_dir = derive_text(t, "data_dir", "%s/" BR_DROPIN_FOLDER, folder);
    const char *ours = derive_text(t, "data_dir", "%s/" BR_DROPIN_OUR_KEYRING, folder);
    const char *theirs = derive_text(t, "data_dir", "%s/" BR_DROPIN_THEIR_KEYRING, folder);
    if (br_setting_is_on(t->settings, "disable_keyring_file") ||
        (options->encrypt == NULL && br_file_is_absent(ours) && br_file_is_absent(theirs)))
        return;
    options->keyring_file = ours;
    options->encrypt = NULL;
}

static void translate_log(struct translation *t)
{
    struct br_options *options = t->options;
    const char *level = br_setting_text(t->settings, "log_level"), *file = br_setting_text(t->settings, "log_file");
    int64_t bytes = br_setting_number(t->settings, "log_rotate_bytes");
    bruit_time age = br_setting_duration(t->settings, "log_rotate_duration");
    if (level[0] != 0)
        options->log_level = strcasecmp(level, "error") == 0     ? "err"
                             : strcasecmp(level, "warning") == 0 ? "warn"
                                                                 : level;
    options->log_json = br_setting_is_on(t->settings, "log_json");
    if (file[0] == 0)
        return;
    options->log_file = derive_text(t, "log_file", "%s%s", file, file[strlen(file) - 1] == '/' ? "consul.log" : "");
    options->log_rotation = (struct br_log_rotation){.age = age != 0 ? age : 24 * 3600 * BRUIT_SECOND,
                                                     .bytes = bytes > 0 ? (uint64_t)bytes : 0,
                                                     .kept = br_setting_number(t->settings, "log_rotate_max_files")};
}

/* Datadog's agent also listens on a Unix socket. */
static void skip_statsd_socket(struct translation *t)
{
    char name[BR_CONSUL_NAME_MAX];
    if (t->options->statsd_addr == NULL || strncmp(t->options->statsd_addr, "unix://", 7) != 0)
        return;
    t->options->statsd_addr = NULL;
    br_setting_warn_no_effect(t->options, br_setting_among(t->settings, br_setting_row("statsd_addr")->keys, name),
                              "Metrics go to statsd only by UDP. Write host:port.");
}

/* ------------------------------------------------------------------ servers and clients */

static bool switch_or(const json_t *settings, const char *name, bool fallback)
{
    return br_setting(settings, name) == NULL ? fallback : br_setting_is_on(settings, name);
}

static void add_consul_service(struct translation *t)
{
    json_t **set = &t->options->files.definitions;
    const struct br_json_file no_file = {.root = NULL};
    struct br_schema_reader reader = {.file = &no_file, .why = t->why};
    unsigned port = read_port(t, "ports.server");
    if (t->error != 0 || json_object_get(json_object_get(*set, "services"), BR_DROPIN_SERVICE) != NULL)
        return;
    json_t *service = json_pack("{sssi}", "name", BR_DROPIN_SERVICE, "port", (int)port);
    check_memory(t, service != NULL);
    br_definitions_add(set, &reader, "service", service);
    check_memory(t, reader.error == 0);
    json_decref(service);
    t->options->hidden_service = BR_DROPIN_SERVICE;
}

/* Members and clients act on these tags, so a user's value would make a client a server, or hide a server. */
static void refuse_reserved_tags(struct translation *t)
{
    char name[BR_CONSUL_NAME_MAX];
    const char *names = "role build vsn segment dc port rc_tm " BR_SERVER_EXPECT_TAG " " BR_SERVER_PORT_TAG;
    while (br_consul_next_name(&names, name))
        if (json_object_get(br_setting(t->settings, "tags"), name) != NULL)
            FAIL_AT(t, "tags", ": the tag '%s' has a meaning among Consul's agents: choose another name", name);
}

/* The tags are those that `consul members` shows. Without the tag "port", Consul takes no member for a server. */
static void translate_role(struct translation *t)
{
    struct br_options *options = t->options;
    bool is_server = br_setting_is_on(t->settings, "server");
    const char *tags[] = {is_server ? "role=consul" : "role=node", "build=" BR_DROPIN_BUILD, "vsn=2", "segment=",
                          derive_text(t, "datacenter", "dc=%s", br_setting_text(t->settings, "datacenter"))};
    for (char *at = (char *)tags[4]; *at != 0; at++)
        *at = (char)tolower((unsigned char)*at);
    for (size_t i = 0; i < sizeof tags / sizeof tags[0]; i++)
        check_memory(t, br_values_add(&options->tags, tags[i]));
    options->is_server = is_server;
    options->leave_on_terminate = switch_or(t->settings, "leave_on_terminate", !is_server);
    options->skip_leave_on_interrupt = switch_or(t->settings, "skip_leave_on_interrupt", is_server);
    if (!is_server)
        return;
    add_consul_service(t);
    long long expected = br_setting_number(t->settings, "bootstrap_expect");
    if (expected > 1)
        check_memory(t, br_values_add(&options->tags,
                                      derive_text(t, "bootstrap_expect", BR_SERVER_EXPECT_TAG "=%lld", expected)));
    unsigned port = read_port(t, "ports.server");
    if (port != BR_SERVER_PORT_DEFAULT)
        check_memory(t, br_values_add(&options->tags, derive_text(t, "ports.server", BR_SERVER_PORT_TAG "=%u", port)));
}

static void translate_advertised_timeout(struct translation *t)
{
    char why[BR_WHY_MAX];
    bruit_time timeout;
    const char *name = "advertise_reconnect_timeout", *text = br_setting_text(t->settings, name);
    if (br_setting(t->settings, name) == NULL)
        return;
    if (br_duration_parse(&timeout, text, why) != 0)
        br_setting_warn_no_effect(t->options, name, "Write a duration such as \"5m\".");
    else if (timeout > 0)
        check_memory(t, br_values_add(&t->options->tags, derive_text(t, name, "rc_tm=%s", text)));
}

static void translate_truncation(struct translation *t)
{
    const char *name = "dns_config.enable_truncate";
    json_t *value = br_setting(t->settings, name);
    if (value != NULL && (value = br_setting_convert_switch(value)) == NULL)
        br_setting_warn_no_effect(t->options, name, "Write true or false.");
    t->options->dns_samples_services = !json_is_true(value);
}

void br_dropin_translate(const struct br_settings_reader *reader, struct br_options *options)
{
    char why[BR_WHY_MAX];
    struct translation t = {.options = options, .settings = options->consul, .why = why};
    const struct br_option *option;
    for (size_t i = 0; (option = br_option_at(i)) != NULL; i++)
        br_flags_defaults(&option->flag, 1, options);
    copy_settings(&t);
    translate_storage(&t);
    translate_log(&t);
    skip_statsd_socket(&t);
    if (options->has_datacenter)
        br_dropin_judge(reader, options);
    translate_addresses(&t);
    translate_https(&t);
    translate_member_tls(&t);
    translate_rpc(&t);
    refuse_reserved_tags(&t);
    translate_role(&t);
    translate_advertised_timeout(&t);
    translate_truncation(&t);
    if (t.error != 0)
        br_settings_refuse(reader, why);
    if (reader->refusals->count == 0)
        br_dropin_note_needless(options);
}
