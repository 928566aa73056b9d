/* Consul's short commands about an agent and its cluster. */
#include "cli/consul/invocation.h"

#include "agent/config/arguments.h"
#include "agent/config/changes.h"
#include "agent/dropin/feature.h"
#include "agent/dropin/settings.h"
#include "cli/print.h"
#include "cli/validation.h"
#include "text/json.h"

#include <bruit/cipher.h>
#include <bruit/version.h>

#include <stdlib.h>
#include <unistd.h>

static int put_and_say(struct br_invocation *call, const char *path, const char *failure, const char *success)
{
    br_invocation_begin(call, path, "");
    if (!br_invocation_send(call, "PUT", "%s", failure))
        return 1;
    /* The start has logged the other warnings already, and Consul prints none. */
    for (char *rest = (char *)br_blob_string(&call->text); rest != NULL;) {
        const char *line = strsep(&rest, "\n");
        if (strstr(line, BR_NEEDS_RESTART) != NULL)
            (void)br_invocation_fail("%s", line);
    }
    (void)puts(success);
    return 0;
}

int br_invoke_reload(struct br_invocation *call)
{
    return put_and_say(call, "agent/reload", "Error reloading", "Configuration reload triggered");
}

int br_invoke_leave(struct br_invocation *call)
{
    return put_and_say(call, "agent/leave", "Error leaving", "Graceful leave complete");
}

int br_invoke_join(struct br_invocation *call)
{
    int count = 0;
    if (call->word_count == 0)
        return br_invocation_fail("At least one address to join must be specified.");
    for (int i = 0; i < call->word_count; i++) {
        br_invocation_begin(call, "agent/join/", call->words[i]);
        br_invocation_param(call, "wan", call->wan ? "1" : "");
        count += br_invocation_send(call, "PUT", "Error joining address '%s'", call->words[i]);
    }
    if (count == 0)
        return br_invocation_fail("Failed to join any nodes.");
    (void)printf("Successfully joined cluster by contacting %d nodes.\n", count);
    return 0;
}

int br_invoke_force_leave(struct br_invocation *call)
{
    if (call->word_count == 0)
        return br_invocation_fail("A single node name must be specified to force leave.");
    br_invocation_begin(call, "agent/force-leave/", call->words[0]);
    br_invocation_param(call, "prune", call->prune ? "1" : "");
    return br_invocation_send(call, "PUT", "Error force leaving") ? 0 : 1;
}

int br_invoke_event(struct br_invocation *call)
{
    if (call->name[0] == 0)
        return br_invocation_fail("Event name must be specified");
    if (call->tag.count > 0 && call->service[0] == 0)
        return br_invocation_fail("Cannot provide tag filter without service filter.");
    br_invocation_begin(call, "event/fire/", call->name);
    br_invocation_param(call, "node", call->node);
    br_invocation_param(call, "service", call->service);
    br_invocation_param(call, "tag", call->tag.count > 0 ? call->tag.items[call->tag.count - 1] : "");
    br_blob_text(&call->body, call->word_count > 0 ? call->words[0] : "");
    if (!br_invocation_send(call, "PUT", "Error firing event"))
        return 1;
    br_print("Event ID: %s\n", br_schema_text(call->reply, "ID"));
    return 0;
}

int br_invoke_info(struct br_invocation *call)
{
    br_invocation_begin(call, "agent/self", "");
    if (!br_invocation_send(call, "GET", "Error querying agent"))
        return 1;
    json_t *stats = json_object_get(call->reply, "Stats");
    struct br_values groups = br_invocation_sorted(stats);
    for (size_t i = 0; i < groups.count; i++) {
        json_t *group = json_object_get(stats, groups.items[i]);
        struct br_values keys = br_invocation_sorted(group);
        br_print("%s:\n", groups.items[i]);
        for (size_t j = 0; j < keys.count; j++)
            br_print("\t%s = %s\n", keys.items[j], br_schema_text(group, keys.items[j]));
        free(keys.items);
    }
    free(groups.items);
    return 0;
}

int br_invoke_monitor(struct br_invocation *call)
{
    br_invocation_begin(call, "agent/monitor", "");
    br_invocation_param(call, "loglevel", call->log_level);
    br_invocation_param(call, "logjson", call->log_json ? "true" : "");
    call->prints_reply = true;
    if (!br_invocation_send(call, "GET", "Error starting monitor"))
        return 1;
    return br_invocation_fail("Remote side ended the monitor! The agent has stopped.");
}

/* ------------------------------------------------------------------ keys */

int br_invoke_keygen(struct br_invocation *call)
{
    uint8_t key[32];
    char text[48];
    (void)call;
    if (bruit_entropy_os(NULL, key, sizeof key) != 0)
        return br_invocation_fail("Error reading random data");
    br_base64_encode(br_bytes(key, sizeof key), text);
    (void)puts(text);
    return 0;
}

static void print_keyrings(const json_t *pools)
{
    for (size_t i = 0; i < json_array_size(pools); i++) {
        const json_t *pool = json_array_get(pools, i);
        const char *key;
        json_t *count;
        if (json_is_true(json_object_get(pool, "WAN")))
            (void)printf("\nWAN:\n");
        else
            br_print("\n%s (LAN):\n", br_schema_text(pool, "Datacenter"));
        json_object_foreach(json_object_get(pool, "Keys"), key, count) {
            br_print("  %s [%lld/%u]\n", key, (long long)json_integer_value(count), br_schema_number(pool, "NumNodes"));
        }
    }
}

int br_invoke_keyring(struct br_invocation *call)
{
    const char *const actions[][3] = {
        {call->list ? "all" : "", "GET", "Gathering installed encryption keys"},
        {call->install, "POST", "Installing new gossip encryption key"},
        {call->use, "PUT", "Changing primary gossip encryption key"},
        {call->remove, "DELETE", "Removing gossip encryption key"},
    };
    struct br_json body = {.layout = BR_JSON_COMPACT};
    const char *const *action = NULL;
    size_t count = 0;
    for (size_t i = 0; i < 4; i++) {
        action = actions[i][0][0] != 0 ? actions[i] : action;
        count += actions[i][0][0] != 0;
    }
    if (action == NULL || count > 1)
        return br_invocation_fail("Only a single action is allowed: give one of -list, -install, -use and -remove");
    br_print("==> %s...\n", action[2]);
    br_invocation_begin(call, "operator/keyring", "");
    br_invocation_param(call, "relay-factor", call->relay_factor);
    br_invocation_param(call, "local-only", call->local_only ? "true" : "");
    br_json_object(&body, NULL);
    br_json_string(&body, "Key", action[0]);
    br_json_close(&body);
    call->body = body.out;
    if (!br_invocation_send(call, action[1], "error"))
        return 1;
    print_keyrings(call->list ? call->reply : NULL);
    return 0;
}

/* ------------------------------------------------------------------ without an agent */

static void print_validation_note(void *call, const char *sentence)
{
    if (!((const struct br_invocation *)call)->quiet || strncmp(sentence, "Error: ", 7) == 0)
        (void)br_invocation_fail("%s", sentence);
}

bool br_invocation_validate(struct br_invocation *call, struct br_trial_start start)
{
    struct br_options options;
    struct br_values words = {.items = NULL};
    bool is_valid = br_values_add(&words, "-config-format") && br_values_add(&words, call->config_format) &&
                    (start.hcl == NULL || (br_values_add(&words, "-hcl") && br_values_add(&words, start.hcl)));
    for (size_t i = 0; i < start.paths.count; i++)
        is_valid = is_valid && br_values_add(&words, "-config-file") && br_values_add(&words, start.paths.items[i]);
    for (size_t i = 0; i < start.flags.count; i++)
        is_valid = is_valid && br_values_add(&words, start.flags.items[i]);
    (void)br_why(call->why, BRUIT_ENOMEM, "out of memory");
    if (is_valid) {
        is_valid = br_dropin_parse(&options, (int)words.count, (char **)words.items, call->why) == BR_FLAGS_OK;
        options.rehearsal = start.rehearsal;
        is_valid = is_valid && br_validate_options(&options, start.note, start.context, call->why) == 0;
        if (is_valid)
            br_dropin_warn_like_start(&options);
        if (is_valid && start.inspect != NULL)
            start.inspect(start.context, &options);
        if (start.settings != NULL)
            *start.settings = json_incref(options.consul);
        br_options_release(&options);
    }
    free(words.items);
    return is_valid;
}

int br_invoke_validate(struct br_invocation *call)
{
    struct br_rehearsal rehearsal = {.is_here = call->start};
    struct br_trial_start start = {.note = print_validation_note, .context = call, .rehearsal = &rehearsal};
    if (call->word_count == 0 && !call->start)
        return br_invocation_fail("Must specify at least one config file or directory");
    char **words = br_arguments_hide_secrets(call->word_count, call->words);
    if (words == NULL)
        return br_invocation_fail("out of memory");
    *(call->start ? &start.flags : &start.paths) = (struct br_values){(const char **)words, (size_t)call->word_count};
    bool is_valid = br_invocation_validate(call, start);
    if (!is_valid)
        (void)br_invocation_fail("Config validation failed: %s",
                                 rehearsal.refusals.size > 0 ? br_blob_string(&rehearsal.refusals) : call->why);
    br_blob_release(&rehearsal.refusals);
    free(words);
    if (!is_valid)
        return 1;
    if (!call->quiet)
        (void)puts("Configuration is valid!");
    /* Scripts get only Consul's sentence. A person may take it to mean that the cluster can move. */
    if (!call->quiet && isatty(STDERR_FILENO))
        br_spell_print(stderr, "No file shows whether programs need locks. Before a move, \"bruit consul preflight\" "
                               "asks the running Consul.\n");
    return 0;
}

/*
 * Scripts choose features by the first line, so it has the version of the API. Roles for Ansible compare that line to
 * decide on an upgrade, so it has bruit's version too.
 */
int br_invoke_version(struct br_invocation *call)
{
    if (!br_word_is_one_of(call->format, "pretty|json"))
        return br_invocation_fail("Unknown format: write -format=pretty or -format=json");
    (void)printf(strcmp(call->format, "json") == 0
                     ? "{\n   \"Version\": \"%.*s\",\n   \"Revision\": \"bruit." BRUIT_VERSION_STRING "\",\n"
                       "   \"Prerelease\": \"\",\n   \"RPC\": {\"Default\": 2, \"Min\": 2, \"Max\": 2}\n}\n"
                     : "Consul v%.*s+bruit." BRUIT_VERSION_STRING "\n"
                       "This is bruit v" BRUIT_VERSION_STRING ", in the place of Consul\n",
                 (int)strcspn(BR_DROPIN_BUILD, ":"), BR_DROPIN_BUILD);
    return 0;
}
