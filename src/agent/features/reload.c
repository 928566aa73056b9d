/*
 * Reloads the configuration after SIGHUP, PUT /v1/agent/reload or the RPC command (docs/spec/wire/serf-agent.md
 * section 4.3). A job reads the files; then they are validated, and only then applied.
 *
 *     reload   -> {Warnings: [...]}
 *
 * Tokens, certificates and gossip keys are each applied whatever becomes of the others and of the settings: a removed
 * token or an expiring certificate must not outlive a mistake in another file.
 *
 * A client gets the result of a reload that began after its request.
 */
#include "agent/features/reload.h"

#include "agent/api/command.h"
#include "agent/config/changes.h"
#include "agent/disk/saved.h"
#include "agent/dns/feature.h"
#include "agent/dns/zone.h"
#include "agent/dropin/feature.h"
#include "agent/features/list.h"
#include "agent/history/sources/feature.h"
#include "agent/http/feature.h"
#include "agent/http/server.h"
#include "agent/service/feature.h"
#include "agent/service/state.h"
#include "agent/trust/feature.h"
#include "text/libc.h"
#include "text/reply.h"

#include <limits.h>
#include <stdlib.h>

#define HTTP_TIMEOUT (30 * BRUIT_SECOND)
#define LEAVING "This agent is leaving the cluster"

/* A longer path names no file. */
struct br_https_paths {
    char certificate[PATH_MAX], key[PATH_MAX], authorities[PATH_MAX];
    bool has_authorities;
};

struct br_reload_attempt {
    struct br_job job;
    struct br_agent *agent;
    const char *token_file, *keyring_file; /* or NULL */
    bool is_automatic;
    struct br_options fresh;
    json_t *filed;                /* held: the services and checks of the last reload, or NULL */
    bool has_options;             /* `fresh` is whole, though it may be invalid */
    struct br_https_paths *https; /* those of `struct br_reload`, or NULL without HTTPS */
    struct br_tokens tokens;
    bool has_tokens;
    struct br_tls *tls; /* or NULL, with the reason in `tls_why` unless the files no longer ask for HTTPS */
    char tls_why[BR_WHY_MAX];
    bool has_set_certificate;
    struct br_trust_files trust;
    char trust_why[BR_WHY_MAX]; /* why TLS between members stays as it was, or empty */
    bool awaits_trust_files;    /* they are polled, so their failure is reported until they are mended, not as ours */
    struct br_keyring_file keys;
    bool has_keys;          /* else `keys_why` has the reason */
    bool keeps_keys;        /* the agent has not taken them, for the reason in `keys_why` */
    bool keeps_settings;    /* some valid ones could not be applied */
    char restart_keys[160]; /* the changed settings that need one, each after a blank; may be cut */
    char keys_why[BR_WHY_MAX];
    struct br_blob warnings; /* each ends with a zero byte */
    char why[BR_WHY_MAX];    /* the first failure, or empty */
};

/* The warning after `text`, or the first for NULL; NULL after the last. */
static const char *next_warning(const struct br_reload_attempt *attempt, const char *text)
{
    const char *all = (const char *)attempt->warnings.data;
    size_t at = text == NULL ? 0 : (size_t)(text - all) + strlen(text) + 1;
    return at < attempt->warnings.size ? all + at : NULL;
}

static void keep_warning(void *context, const char *sentence)
{
    struct br_reload_attempt *attempt = context;
    const char *key = strchr(sentence, '\''), *end = strstr(sentence, " " BR_NEEDS_RESTART);
    size_t size = strlen(attempt->restart_keys);
    if (key != NULL && end != NULL && key < end)
        (void)snprintf(attempt->restart_keys + size, sizeof attempt->restart_keys - size, " %.*s", (int)(end - key),
                       key);
    br_blob_add(&attempt->warnings, br_bytes(sentence, strlen(sentence) + 1));
}

static void keep_https_paths(struct br_reload_attempt *attempt, const struct br_options *options)
{
    struct br_https_paths *paths = attempt->https;
    const char *texts[] = {options->https_cert_file, options->https_key_file, options->https_client_ca_file};
    char *copies[] = {paths->certificate, paths->key, paths->authorities};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        (void)snprintf(copies[i], PATH_MAX, "%s", texts[i] != NULL ? texts[i] : "");
    paths->has_authorities = options->https_client_ca_file != NULL;
}

/* While the configuration cannot be read, the files are those that it named last. */
static void read_fresh_certificate(struct br_reload_attempt *attempt)
{
    const struct br_https_paths *paths = attempt->https;
    if (attempt->has_options && (attempt->fresh.https_addr == NULL || attempt->fresh.https_addr[0] == 0))
        return;
    if (attempt->has_options)
        keep_https_paths(attempt, &attempt->fresh);
    const struct br_options named = {.https_cert_file = paths->certificate,
                                     .https_key_file = paths->key,
                                     .https_client_ca_file = paths->has_authorities ? paths->authorities : NULL,
                                     .consul = attempt->agent->options.consul};
    if (br_tls_load(&attempt->tls, &named, &attempt->fresh.files, attempt->tls_why) == 0)
        attempt->tls_why[0] = 0;
}

/* Here too, the settings are those in force while the configuration cannot be read. */
static void read_fresh_trust(struct br_reload_attempt *attempt)
{
    if (attempt->has_options)
        br_trust_settings_copy(&attempt->trust.settings, &attempt->fresh);
    if (br_trust_files_read(&attempt->trust, attempt->agent->options.name, &attempt->fresh.files, attempt->trust_why) ==
        0)
        attempt->trust_why[0] = 0;
}

/* Keys among the settings need all files, because any of those may override them. */
static bool has_tried_keys(const struct br_reload_attempt *attempt)
{
    return attempt->has_options || attempt->keyring_file != NULL;
}

/* Reads the same command line and the same files again, on the job's thread. */
static void read_fresh_options(void *context)
{
    struct br_reload_attempt *attempt = context;
    const struct br_agent *agent = attempt->agent;
    char *why = attempt->why, tokens_why[BR_WHY_MAX];
    attempt->has_tokens =
        attempt->token_file != NULL && br_agent_read_tokens(&attempt->tokens, &agent->options, tokens_why) == 0;
    bool is_parsed = agent->parse_options(&attempt->fresh, agent->argc, agent->argv, why) == BR_FLAGS_OK;
    attempt->has_options = is_parsed && br_options_read(&attempt->fresh, keep_warning, attempt, why) == 0;
    attempt->has_keys = has_tried_keys(attempt) &&
                        br_keyring_read(attempt->keyring_file, &attempt->fresh, &attempt->keys, attempt->keys_why) == 0;
    if (attempt->https != NULL)
        read_fresh_certificate(attempt);
    read_fresh_trust(attempt);
    if (!attempt->has_options)
        return;
    br_local_share_unchanged(attempt->fresh.files.definitions, attempt->filed);
    if (attempt->token_file != NULL && !attempt->has_tokens)
        (void)br_why(why, BRUIT_EINVAL, "Keeping %s: %s",
                     agent->options.token_file != NULL ? "the old tokens" : "the old HTTP tokens", tokens_why);
    else
        why[0] = 0;
}

static int validate_fresh_options(struct br_agent *agent, const struct br_options *fresh, char why[BR_WHY_MAX])
{
    struct br_dns_zone zone;
    if (agent->state >= BR_AGENT_LEAVING)
        return br_why(why, BRUIT_ECLOSED, LEAVING);
    if (br_agent_dns_stats(agent) != NULL) {
        int error = br_dns_zone_init(&zone, fresh, why);
        if (error != 0)
            return br_why(why, error, "The DNS settings stay as they were: %s", why);
        br_dns_zone_fini(&zone);
    }
    int error = br_local_validate_options(br_agent_local(agent), fresh, why);
    return error == 0 ? 0 : br_why(why, error, "Failed to reload services: %s", why);
}

static void apply_fresh_certificate(struct br_agent *agent, struct br_reload_attempt *attempt)
{
    bool is_early = attempt->tls != NULL && time(NULL) < br_tls_valid_from(attempt->tls);
    br_auto_reload_at(agent, is_early ? br_tls_valid_from(attempt->tls) : 0);
    if (attempt->tls != NULL && br_tls_check_dates(attempt->tls, attempt->tls_why) == 0 &&
        br_tls_try_handshake(attempt->tls, attempt->tls_why) == 0) {
        bool was_open = br_agent_is_http_open(agent, (char[BRUIT_ADDR_TEXT_MAX]){0});
        br_http_set_tls(br_agent_http(agent), attempt->tls);
        if (!was_open) /* clients may need no certificate any more */
            (void)br_agent_warn_of_open_http(agent);
        /* The old CRL may lack a new revocation, so a damaged one is applied too, and shuts its CA's clients out. */
        if (br_tls_check_crls(attempt->tls, attempt->tls_why) != 0)
            br_reload_fail(agent, "%s", attempt->tls_why);
        attempt->tls = NULL;
        attempt->has_set_certificate = true;
        attempt->tls_why[0] = 0;
    } else if (attempt->tls_why[0] != 0) {
        br_reload_fail(agent, "Keeping the old HTTPS certificate and authorities: %s", attempt->tls_why);
    }
}

static void apply_fresh_trust(struct br_agent *agent, struct br_reload_attempt *attempt)
{
    /* An expired certificate is a reason to go back to the gossip key, so it must not bar the way. */
    if (attempt->trust_why[0] != 0 && br_trust_is_step_back(agent, &attempt->trust)) {
        BR_LOG(agent, WARN, "TLS between members takes the lower mode, but would not start so: %s", attempt->trust_why);
        attempt->trust_why[0] = 0;
    }
    if (attempt->trust_why[0] == 0 && br_trust_apply(agent, &attempt->trust, attempt->trust_why) == 0) {
        br_agent_kick(agent);
        return;
    }
    if (agent->options.dialect != NULL)
        agent->options.dialect->reword(attempt->trust_why);
    attempt->awaits_trust_files = br_trust_await_repair(agent, &attempt->trust.settings, attempt->trust_why);
    br_reload_fail(agent, "TLS between members stays as it was: %s", attempt->trust_why);
}

/* As in Serf, a wrong log level or too long tags do not keep the other settings from changing. */
static void apply_fresh_options(struct br_agent *agent, struct br_reload_attempt *attempt)
{
    struct br_options *fresh = &attempt->fresh;
    char why[BR_WHY_MAX];
    memcpy(attempt->why, agent->why, BR_WHY_MAX);
    agent->why[0] = 0;
    int level = br_options_level(fresh, why);
    if (level < 0)
        br_reload_fail(agent, "%s", why);
    else
        agent->log.level = level;
    agent->options.leave_on_terminate = fresh->leave_on_terminate;
    agent->options.skip_leave_on_interrupt = fresh->skip_leave_on_interrupt;
    BR_CALL_FEATURES(agent, reload, agent, fresh);
    attempt->keeps_settings = agent->why[0] != 0;
    if (attempt->why[0] == 0)
        memcpy(attempt->why, agent->why, BR_WHY_MAX);
}

static void answer_clients(struct br_reload *reload, struct br_reload_attempt *attempt)
{
    const char *failure = attempt->why[0] != 0 ? attempt->why : NULL;
    size_t warning_count = 0;
    for (const char *warning = NULL; (warning = next_warning(attempt, warning)) != NULL;)
        warning_count++;
    for (struct br_call *call; (call = br_calls_find(&reload->calls, NULL, reload->started_count)) != NULL;) {
        struct br_blob body = BR_BLOB_EMPTY;
        br_pack_map(&body, NULL, 1);
        br_pack_array(&body, "Warnings", warning_count);
        for (const char *warning = NULL; (warning = next_warning(attempt, warning)) != NULL;)
            br_pack_string(&body, NULL, warning);
        br_call_finish(call, failure, &body);
    }
}

/* Appends the parts that are not NULL: `first` before the first of them, and "and" between them. */
static void append_parts(struct br_reload *reload, const char *first, const char *const *parts, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        size_t size = strlen(reload->failure);
        if (parts[i] == NULL)
            continue;
        (void)snprintf(reload->failure + size, sizeof reload->failure - size, "%s%s", first, parts[i]); /* fits */
        first = " and ";
    }
}

/* Names what still is as before the reload. A reason might quote a secret, so only the log has it. */
static void describe_failure(struct br_reload *reload, const struct br_reload_attempt *attempt, bool is_valid)
{
    const char *tokens = attempt->agent->options.token_file != NULL ? "the tokens" : "the HTTP tokens";
    char restarts[sizeof attempt->restart_keys + 40] = "";
    if (attempt->restart_keys[0] != 0)
        (void)snprintf(restarts, sizeof restarts, "settings that need a restart (%s)", attempt->restart_keys + 1);
    const char *parts[] = {attempt->token_file != NULL && !attempt->has_tokens ? tokens : NULL,
                           attempt->tls_why[0] != 0 ? "the HTTPS certificate" : NULL,
                           attempt->trust_why[0] != 0 && !attempt->awaits_trust_files ? "TLS between members" : NULL,
                           attempt->keeps_keys ? "the gossip keys" : NULL,
                           attempt->keeps_settings ? "some settings"
                           : restarts[0] != 0      ? restarts
                                                   : NULL};
    const char *applied[] = {
        attempt->has_tokens ? tokens : NULL, attempt->has_set_certificate ? "the HTTPS certificate" : NULL,
        attempt->trust.settings.mode != BRUIT_TLS_OFF && attempt->trust_why[0] == 0 ? "TLS between members" : NULL,
        attempt->has_keys && attempt->keys.count > 0 && !attempt->keeps_keys ? "the gossip keys" : NULL};
    (void)snprintf(reload->failure, sizeof reload->failure, "%s", is_valid ? "" : "everything");
    if (is_valid)
        append_parts(reload, "", parts, sizeof parts / sizeof parts[0]);
    else if (attempt->agent->state < BR_AGENT_LEAVING)
        append_parts(reload, " except ", applied, sizeof applied / sizeof applied[0]);
}

/* The old tokens move into the attempt, and stay there until the servers have judged their clients again. */
static void apply_fresh_tokens(struct br_agent *agent, struct br_reload_attempt *attempt)
{
    struct br_blob auth = BR_BLOB_EMPTY;
    bool has_auth = attempt->has_options && br_options_reload_rpc_auth(&agent->options, &attempt->fresh);
    if (has_auth && attempt->fresh.rpc_auth != NULL)
        br_blob_text(&auth, attempt->fresh.rpc_auth);
    if (auth.failed)
        BR_LOG(agent, ERROR, "Keeping the old rpc_auth: out of memory");
    if (attempt->has_tokens) {
        struct br_tokens old = agent->access.tokens;
        br_access_inherit_uses(&agent->access, &attempt->tokens);
        agent->access.tokens = attempt->tokens;
        attempt->tokens = old;
        br_agent_warn_of_idle_scopes(agent);
        br_access_log_tokens(&agent->access, &old);
        br_history_note_token_file(agent, &old);
    }
    if (has_auth && !auth.failed)
        br_history_note_rpc_auth(agent, attempt->fresh.rpc_auth);
    br_rpc_review_clients(agent->rpc, has_auth && !auth.failed ? &auth : NULL);
    if (br_agent_http(agent) != NULL)
        br_http_review_requests(br_agent_http(agent));
}

static void apply_fresh_secrets(struct br_agent *agent, struct br_reload_attempt *attempt)
{
    apply_fresh_certificate(agent, attempt);
    attempt->keeps_keys = has_tried_keys(attempt) &&
                          br_keyring_reload(agent, attempt->has_keys ? &attempt->keys : NULL, attempt->keys_why) != 0;
    if (attempt->keeps_keys)
        br_reload_fail(agent, "%s", attempt->keys_why);
    apply_fresh_trust(agent, attempt);
}

static void on_options_read(void *context)
{
    struct br_reload_attempt *attempt = context;
    struct br_agent *agent = attempt->agent;
    struct br_reload *reload = br_feature_state(agent, &br_feature_signals);
    bool is_valid = attempt->why[0] == 0 && validate_fresh_options(agent, &attempt->fresh, attempt->why) == 0;
    agent->why[0] = 0;
    if (agent->state < BR_AGENT_LEAVING)
        apply_fresh_secrets(agent, attempt);
    if (is_valid) {
        attempt->why[0] = 0;
        br_options_note_restarts(&agent->options, &attempt->fresh, keep_warning, attempt);
        br_dropin_note_unapplied(agent, &attempt->fresh);
        const char *guard = br_options_pending_guard(&agent->options, &attempt->fresh);
        if (guard != NULL)
            br_reload_fail(agent, "The new '%s' protects nothing yet: restart the agent", guard);
    }
    for (const char *warning = NULL; (warning = next_warning(attempt, warning)) != NULL;)
        br_log_note(&agent->log, "%s", warning);
    if (is_valid) {
        apply_fresh_options(agent, attempt);
    } else {
        br_log_note(&agent->log, "%s", attempt->why);
        br_log_note(&agent->log, "Failed to reload configs");
        br_auto_reload_await_repair(agent, &attempt->fresh);
    }
    describe_failure(reload, attempt, is_valid);
    answer_clients(reload, attempt);
    if (agent->state < BR_AGENT_STOPPED) /* only now, so that a client hears of the reload that removes its token */
        apply_fresh_tokens(agent, attempt);
    br_systemd_reloaded(agent);
    reload->attempt = NULL;
    br_options_release(&attempt->fresh);
    json_decref(attempt->filed);
    br_tokens_release(&attempt->tokens);
    br_tls_release(attempt->tls);
    br_trust_files_release(&attempt->trust);
    br_blob_release(&attempt->warnings);
    explicit_bzero(&attempt->keys, sizeof attempt->keys);
    free(attempt);
    if (reload->must_repeat && agent->state < BR_AGENT_LEAVING)
        br_reload_start(agent, BR_RELOAD_AUTOMATIC);
}

bool br_reload_is_automatic(const struct br_agent *agent)
{
    const struct br_reload *reload = br_feature_state(agent, &br_feature_signals);
    BR_ASSERT(reload->attempt != NULL);
    return reload->attempt->is_automatic;
}

/* A job that hangs on its disk still uses the paths. */
void br_reload_fini(struct br_agent *agent)
{
    struct br_reload *reload = br_feature_state(agent, &br_feature_signals);
    if (reload->attempt == NULL)
        free(reload->https);
}

uint64_t br_reload_count(const struct br_agent *agent)
{
    return ((const struct br_reload *)br_feature_state(agent, &br_feature_signals))->started_count;
}

void br_reload_write_stats(const struct br_agent *agent, struct br_blob *out)
{
    const struct br_reload *reload = br_feature_state(agent, &br_feature_signals);
    if (reload->failure[0] == 0)
        return;
    br_pack_map(out, "reload", 1);
    br_pack_string(out, "not_applied", reload->failure);
}

/* Returns NULL without memory. */
static struct br_reload_attempt *new_attempt(struct br_agent *agent, struct br_reload *reload)
{
    struct br_reload_attempt *attempt = calloc(1, sizeof *attempt);
    if (attempt == NULL)
        return NULL;
    attempt->https = reload->https;
    if (attempt->https != NULL || agent->options.https_addr == NULL || agent->options.https_addr[0] == 0)
        return attempt;
    attempt->https = reload->https = malloc(sizeof *reload->https);
    if (attempt->https == NULL) {
        free(attempt);
        return NULL;
    }
    keep_https_paths(attempt, &agent->options);
    return attempt;
}

void br_reload_start(struct br_agent *agent, enum br_reload_cause cause)
{
    struct br_reload *reload = br_feature_state(agent, &br_feature_signals);
    BR_ASSERT(agent->state < BR_AGENT_LEAVING);
    reload->is_asked_for |= cause == BR_RELOAD_ASKED;
    reload->must_repeat = reload->attempt != NULL;
    if (reload->must_repeat)
        return;
    br_log_step(&agent->log, "Reloading configuration...");
    br_systemd_reloading(agent);
    struct br_reload_attempt *attempt = reload->attempt = new_attempt(agent, reload);
    reload->started_count++;
    if (attempt == NULL) {
        br_log_note(&agent->log, "Failed to reload configs: out of memory");
        (void)snprintf(reload->failure, sizeof reload->failure, "everything");
        while (reload->calls.first != NULL)
            br_call_finish(reload->calls.first, br_agent_strerror(BRUIT_ENOMEM), NULL);
        br_systemd_reloaded(agent);
        return;
    }
    attempt->agent = agent;
    attempt->filed = json_incref(br_agent_local(agent)->filed);
    attempt->token_file = br_options_token_file(&agent->options);
    attempt->keyring_file = agent->options.keyring_file;
    if (br_trust_settings_of(agent) != NULL)
        attempt->trust.settings = *br_trust_settings_of(agent);
    attempt->is_automatic = !reload->is_asked_for;
    reload->is_asked_for = false;
    attempt->job = (struct br_job){.disk = &agent->disk,
                                   .name = "the configuration",
                                   .work = read_fresh_options,
                                   .done = on_options_read,
                                   .context = attempt};
    br_job_start(&attempt->job);
}

static const char *execute_reload(struct br_request *request)
{
    struct br_reload *reload = request->state;
    if (request->agent->state >= BR_AGENT_LEAVING)
        return LEAVING;
    br_call_open(request, &reload->calls, BR_CALL_BLOCKING, reload->started_count + 1);
    br_log_file_reopen(request->agent->log.file);
    br_reload_start(request->agent, BR_RELOAD_ASKED);
    return NULL;
}

static void on_request_timeout(struct br_http_request *request)
{
    br_http_fail(request, 500, "The reload has not ended yet: check the disk of the configuration");
}

/* The warnings are the lines of the answer. */
static void write_warnings(struct br_http_request *request, const char *error, struct bruit_bytes body)
{
    struct br_decoder decoder = {.lists = NULL};
    if (error != NULL) {
        br_http_fail(request, request->agent->state >= BR_AGENT_LEAVING ? 503 : 500, "%s", error);
        return;
    }
    struct br_replies warnings = br_reply_list((struct br_reply){.decoder = &decoder, .encoded = body}, "Warnings");
    for (size_t i = 0; i < warnings.count; i++) {
        struct bruit_bytes warning = br_reply_text(warnings.items[i], NULL);
        request->content_type = BR_HTTP_TEXT;
        br_blob_printf(&request->json.out, "%.*s\n", BR_PRINT_BYTES(warning));
    }
    br_decoder_release(&decoder);
}

static void handle_reload(struct br_http_request *request)
{
    static const struct br_api_command command = {
        .name = "reload", .write_answer = write_warnings, .timeout = HTTP_TIMEOUT, .on_timeout = on_request_timeout};
    br_api_call(request, &command, br_bytes(NULL, 0));
}

const struct br_rpc_command br_reload_commands[] = {{"reload", execute_reload, BR_RPC_NO_BODY}, {0}};

const struct br_http_route br_reload_routes[] = {
    {.path = "/v1/agent/reload", .handle = handle_reload, .methods = BR_HTTP_PUT}, {0}};
