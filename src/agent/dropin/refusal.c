/* Refuses Consul's settings that bruit cannot keep, and names those without an effect; see settings.h. */
#include "agent/dropin/settings.h"

#include "agent/config/cautions.h"
#include "agent/definition/schema.h"
#include "text/spelling.h"

#include <strings.h>

static bool requires_member_tls(const struct br_options *options)
{
    return strcmp(br_setting_text(options->consul, "tls_mode"), "require") == 0;
}

/* Consul turns ACLs on for any acl_datacenter, also an empty one. "default" is a mere name, but for a partition. */
static bool asks_for_something(const char *name, const json_t *setting)
{
    const json_t *value = json_object_get(setting, "value");
    if (json_is_string(value) && strcmp(name, "acl_datacenter") == 0)
        return true;
    if (json_is_string(value) && strcmp(name, "partition") == 0 && strcmp(json_string_value(value), "default") == 0)
        return false;
    return json_is_true(value) || json_string_length(value) + json_array_size(value) + json_object_size(value) > 0;
}

/* Templating tools quote numbers and switches, and write durations in any unit. */
static bool has_default_value(const struct br_consul_key *row, const char *name, const json_t *setting)
{
    char text[40], why[BR_WHY_MAX];
    json_t *value = json_object_get(setting, "value");
    const json_t *on = br_setting_convert_switch(value);
    bruit_time given, usual;
    if (row->initial == NULL)
        return json_is_false(on) || !asks_for_something(name, setting);
    if (strcmp(row->initial, "true") == 0)
        return json_is_true(on);
    if (json_is_number(value))
        (void)snprintf(text, sizeof text, "%.15g", json_number_value(value));
    else
        (void)snprintf(text, sizeof text, "%s", br_schema_text(setting, "value"));
    return text[0] == 0 || strcasecmp(text, row->initial) == 0 ||
           (br_duration_parse(&given, text, why) == 0 && br_duration_parse(&usual, row->initial, why) == 0 &&
            given == usual);
}

/* A setting of internal_rpc overrides the same one of defaults. */
static bool is_overridden(const json_t *settings, const char *name)
{
    char specific[BR_CONSUL_NAME_MAX + 20];
    if (strncmp(name, "tls.defaults.", 13) != 0)
        return false;
    (void)snprintf(specific, sizeof specific, "tls.internal_rpc.%s", name + 13);
    return br_setting(settings, specific) != NULL;
}

static bool meets_condition(const struct br_options *options, const char *name)
{
    const json_t *settings = options->consul;
    if (strcmp(name, "acl_datacenter") == 0)
        return !json_is_false(br_setting(settings, "acl.enabled"));
    if (strcmp(name, "primary_datacenter") == 0)
        return strcasecmp(br_setting_text(settings, name), options->datacenter) != 0;
    return options->encrypt == NULL && options->keyring_file == NULL && !requires_member_tls(options) &&
           !is_overridden(settings, name);
}

/* The sentence shows no argument but the provider, because the others may be credentials. */
static void refuse_cloud_seeds(const struct br_settings_reader *reader, const char *name)
{
    char sentence[BR_WHY_MAX];
    const json_t *seeds = br_setting(reader->settings, name);
    for (size_t i = 0; i < json_array_size(seeds); i++) {
        const char *seed = json_string_value(json_array_get(seeds, i)), *provider = strstr(seed, "provider=");
        if (provider == NULL || strncmp(seed, "exec://", 7) == 0)
            continue;
        (void)br_setting_fail(reader->settings, name, sentence,
                              " is refused: bruit asks no cloud for addresses. Name a command that prints "
                              "them, such as go-discover's: \"exec://discover -q addrs %.*s ...\", with "
                              "the same arguments.",
                              (int)strcspn(provider, " "), provider);
        br_settings_refuse(reader, sentence);
    }
}

static void refuse_foreign_watches(const struct br_settings_reader *reader, const struct br_options *options)
{
    char sentence[BR_WHY_MAX];
    const json_t *watches = br_setting(options->consul, "watches");
    for (size_t i = 0; i < json_array_size(watches); i++) {
        const json_t *watch = json_array_get(watches, i);
        const char *datacenter = json_string_value(json_object_get(watch, "datacenter"));
        if (datacenter[0] == 0 || strcasecmp(datacenter, options->datacenter) == 0)
            continue;
        (void)br_why(sentence, BRUIT_EINVAL,
                     "The watch in %s is refused: it names another datacenter, and bruit has no federation.",
                     json_string_value(json_object_get(watch, "place")));
        br_settings_refuse(reader, sentence);
    }
}

static bool is_impossible(const struct br_options *options, const char *name, const json_t *setting)
{
    const struct br_consul_key *row = br_setting_row(name);
    if (!asks_for_something(name, setting))
        return false;
    return row->answer == BR_CONSUL_REFUSED || (row->answer == BR_CONSUL_REFUSED_IF && meets_condition(options, name));
}

/* Of the settings that share a row, and so a reason, the first stands for all. */
static void refuse_settings(const struct br_settings_reader *reader, const struct br_options *options)
{
    char sentence[BR_WHY_MAX];
    const struct br_consul_key *row;
    const char *name;
    json_t *setting;
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++) {
        if (row->answer != BR_CONSUL_REFUSED && row->answer != BR_CONSUL_REFUSED_IF)
            continue;
        json_object_foreach(options->consul, name, setting) {
            if (br_setting_row(name) != row || !is_impossible(options, name, setting))
                continue;
            (void)br_setting_fail(options->consul, name, sentence, " is refused: %s", row->text);
            br_settings_refuse(reader, sentence);
            break;
        }
    }
}

/* Whether the setting demands certificates between agents. Without a gossip key, most of these are refused. */
static bool asks_for_peer_tls(const json_t *settings, const char *name)
{
    return (br_setting_row(name) == br_setting_row("verify_outgoing") ||
            strcmp(name, "tls.https.verify_outgoing") == 0) &&
           br_setting_is_on(settings, name) && !is_overridden(settings, name);
}

/*
 * Consul keeps its data behind the servers' port, which verify_incoming closes to agents without a certificate. Here
 * the gossip port carries the data. Demanding certificates there unasked would shut out the clients that have none.
 */
static void refuse_undecided_tls(const struct br_settings_reader *reader, const struct br_options *options)
{
    char name[BR_CONSUL_NAME_MAX], sentence[BR_WHY_MAX];
    const char *names =
        "verify_incoming verify_incoming_rpc tls.defaults.verify_incoming tls.internal_rpc.verify_incoming";
    while (options->tls_mode == NULL && br_consul_next_name(&names, name)) {
        if (!asks_for_peer_tls(options->consul, name))
            continue;
        (void)br_setting_fail(
            options->consul, name, sentence,
            " needs a tls_mode, because the gossip port carries all keys and services here. Write "
            "tls_mode = \"require\" on all agents, if each has a certificate. Or write tls_mode = "
            "\"off\": then whoever has the gossip key may read and write everything. Consul itself refuses that key.");
        br_settings_refuse(reader, sentence);
        return;
    }
}

/* Whoever follows the warning and removes verify_incoming must not open HTTPS to all by that. */
static void note_peer_tls(struct br_options *options, const char *name)
{
    char place[BR_WHY_MAX], reason[BR_WHY_MAX];
    bool needs_key = (options->encrypt != NULL || options->keyring_file != NULL) &&
                     br_setting_is_on(options->consul, "encrypt_verify_incoming");
    bool guards_https = options->https_client_ca_file != NULL &&
                        br_word_is_one_of(name, "verify_incoming|tls.defaults.verify_incoming");
    (void)br_setting_fail(options->consul, name, place, "%s", guards_https ? ", except on HTTPS," : "");
    (void)snprintf(reason, sizeof reason,
                   "Until tls_mode is require, an agent needs no certificate: %s may join, and read and write all keys "
                   "and services.%s",
                   needs_key ? "whoever has the gossip key" : "every host",
                   guards_https ? " Do not just remove it: verify_incoming_https keeps HTTPS closed to clients without "
                                  "a certificate."
                                : "");
    br_options_note_no_effect(options, name, place, reason);
}

void br_dropin_note_needless(struct br_options *options)
{
    struct br_blob line = BR_BLOB_EMPTY;
    const char *name;
    json_t *setting;
    json_object_foreach(options->consul, name, setting) {
        const struct br_consul_key *row = br_setting_row(name);
        if (row->answer == BR_CONSUL_NEEDLESS || row->answer == BR_CONSUL_MISSED)
            br_blob_printf(&line, "%s%s", line.size == 0 ? "Not needed without servers: " : ", ", name);
        if (row->answer == BR_CONSUL_MISSED && !has_default_value(row, name, setting))
            br_setting_warn_no_effect(options, name, BR_SPELLED(row->text));
        if (asks_for_peer_tls(options->consul, name) && !requires_member_tls(options))
            note_peer_tls(options, name);
    }
    if (json_is_true(json_object_get(br_setting(options->consul, "tls.grpc"), "verify_incoming")))
        br_setting_warn_no_effect(options, "tls.grpc",
                                  "Nothing listens for gRPC, so its verify_incoming guards nothing.");
    if (line.size > 0)
        options->files.warn(options->files.context, br_blob_string(&line));
    br_blob_release(&line);
}

void br_dropin_judge(const struct br_settings_reader *reader, const struct br_options *options)
{
    refuse_settings(reader, options);
    refuse_undecided_tls(reader, options);
    refuse_cloud_seeds(reader, "retry_join");
    refuse_cloud_seeds(reader, "start_join");
    refuse_foreign_watches(reader, options);
}

void br_dropin_reword(char why[BR_WHY_MAX])
{
    static const char *const words[][2] = {
        {" -http-addr", " client_addr or ports.http"},
        {" -https-addr", " client_addr or ports.https"},
        {" -dns-addr", " client_addr and ports.dns"},
        {"-https-cert-file", "cert_file"},
        {"-https-key-file", "key_file"},
        {"-https-client-ca-file", "ca_file"},
        {"-tls-cert-file", "cert_file"},
        {"-tls-key-file", "key_file"},
        {"-tls-ca-file", "ca_file"},
        {"-tls-name", "tls_name"},
        {"-tls-mode", "tls_mode"},
        {"-http-token-file", "http_token_file"},
        {"-token-file", "token_file"},
        {" -kv-ack", " kv_ack"},
        {" -kv-memory", " kv_memory"},
        {"-rpc-addr", "rpc_addr"},
        {"-rpc-auth", "rpc_auth"},
    };
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        for (const char *at; (at = strstr(why, words[i][0])) != NULL;)
            (void)br_why(why, BRUIT_EINVAL, "%.*s%s%s", (int)(at - why), why, words[i][1], at + strlen(words[i][0]));
}
