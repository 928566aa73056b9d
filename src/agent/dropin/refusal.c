/* Refuses Consul's settings that bruit cannot keep, and names those without an effect; see settings.h. */
#include "agent/dropin/settings.h"

#include <strings.h>

static bool asks_for_something(const json_t *value)
{
    if (json_is_string(value))
        return json_string_length(value) > 0 && strcmp(json_string_value(value), "default") != 0;
    return json_is_true(value) || json_array_size(value) + json_object_size(value) > 0;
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
    return options->encrypt == NULL && options->keyring_file == NULL && !is_overridden(settings, name);
}

/* The sentence shows no argument but the provider, because the others may be credentials. */
static int refuse_cloud_seeds(const json_t *settings, const char *name, char *why)
{
    const json_t *seeds = br_setting(settings, name);
    for (size_t i = 0; i < json_array_size(seeds); i++) {
        const char *seed = json_string_value(json_array_get(seeds, i)), *provider = strstr(seed, "provider=");
        if (provider != NULL && strncmp(seed, "exec://", 7) != 0)
            return br_setting_fail(
                settings, name, why,
                " is refused: bruit asks no cloud for addresses. Name a command that prints "
                "them, such as go-discover's: \"exec://discover -q addrs %.*s ...\", with "
                "the same arguments.",
                (int)strcspn(provider, " "), provider);
    }
    return 0;
}

static int refuse_foreign_watches(const struct br_options *options, char *why)
{
    const json_t *watches = br_setting(options->consul, "watches");
    for (size_t i = 0; i < json_array_size(watches); i++) {
        const json_t *watch = json_array_get(watches, i);
        const char *datacenter = json_string_value(json_object_get(watch, "datacenter"));
        if (datacenter[0] != 0 && strcasecmp(datacenter, options->datacenter) != 0)
            return br_why(
                why, BRUIT_EINVAL,
                "The watch in %s is refused: it names another datacenter, and bruit has no federation.",
                json_string_value(json_object_get(watch, "place")));
    }
    return 0;
}

/* Reports all refused rows at once, as far as they fit, so that one round of edits is enough. */
static int refuse_settings(const struct br_options *options, char *why)
{
    char sentence[BR_WHY_MAX];
    const struct br_consul_key *row;
    const char *name;
    json_t *setting;
    size_t size = 0;
    for (size_t i = 0; (row = br_consul_key_at(i)) != NULL; i++) {
        if (row->answer != BR_CONSUL_REFUSED && row->answer != BR_CONSUL_REFUSED_IF)
            continue;
        json_object_foreach(options->consul, name, setting)
        {
            if (br_setting_row(name) != row || !asks_for_something(json_object_get(setting, "value")) ||
                (row->answer == BR_CONSUL_REFUSED_IF && !meets_condition(options, name)))
                continue;
            (void)br_setting_fail(options->consul, name, sentence, " is refused: %s", row->text);
            if (size + strlen(sentence) + 6 < BR_WHY_MAX)
                size += (size_t)snprintf(why + size, BR_WHY_MAX - size, "%s%s", size > 0 ? "\n    " : "",
                                         sentence);
            break;
        }
    }
    return size > 0 ? BRUIT_EINVAL : 0;
}

static void note_needless_settings(const struct br_options *options)
{
    struct br_blob line = BR_BLOB_EMPTY;
    const char *name;
    json_t *setting;
    json_object_foreach(options->consul, name, setting)
    {
        const struct br_consul_key *row = br_setting_row(name);
        if (row->answer == BR_CONSUL_NEEDLESS || row->answer == BR_CONSUL_MISSED)
            br_blob_printf(&line, "%s%s", line.size == 0 ? "Not needed without servers: " : ", ", name);
        if (row->answer == BR_CONSUL_MISSED && asks_for_something(json_object_get(setting, "value")))
            br_setting_warn_no_effect(options, name, row->text);
    }
    if (line.size > 0)
        options->files.warn(options->files.context, br_blob_string(&line));
    br_blob_release(&line);
}

int br_dropin_judge(const struct br_options *options, char why[BR_WHY_MAX])
{
    int error = refuse_settings(options, why);
    if (error == 0)
        error = refuse_cloud_seeds(options->consul, "retry_join", why);
    if (error == 0)
        error = refuse_cloud_seeds(options->consul, "start_join", why);
    if (error == 0)
        error = refuse_foreign_watches(options, why);
    if (error == 0)
        note_needless_settings(options);
    return error;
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
        {"-http-token-file", "http_token_file"},
        {" -kv-memory", " kv_memory"},
        {"-rpc-addr", "rpc_addr"},
        {"-rpc-auth", "rpc_auth"},
    };
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        for (const char *at; (at = strstr(why, words[i][0])) != NULL;)
            (void)br_why(why, BRUIT_EINVAL, "%.*s%s%s", (int)(at - why), why, words[i][1],
                         at + strlen(words[i][0]));
}
