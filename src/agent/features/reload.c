/*
 * Reloads the configuration after SIGHUP, PUT /v1/agent/reload or the RPC command (docs/internals/wire/serf-agent.md
 * section 4.3). A job reads the files; then they are validated, and only then applied.
 *
 *     reload   -> {Warnings: [...]}
 *
 * A client gets the result of a reload that began after its request.
 */
#include "agent/features/reload.h"

#include "agent/api/command.h"
#include "agent/config/changes.h"
#include "agent/disk/saved.h"
#include "agent/dns/feature.h"
#include "agent/dns/zone.h"
#include "agent/features/list.h"
#include "agent/http/feature.h"
#include "agent/http/server.h"
#include "agent/service/feature.h"
#include "agent/service/state.h"
#include "text/libc.h"
#include "text/reply.h"

#include <stdlib.h>

#define HTTP_TIMEOUT (30 * BRUIT_SECOND)
#define LEAVING "This agent is leaving the cluster"

struct br_reload_attempt {
    struct br_job job;
    struct br_agent *agent;
    const char *token_file, *keyring_file; /* or NULL */
    struct br_options fresh;
    struct br_blob tokens;
    bool has_tokens;
    bool has_https;
    struct br_tls *tls; /* or NULL, with the reason in `tls_why` unless the files no longer ask for HTTPS */
    char tls_why[BR_WHY_MAX];
    struct br_keyring_file keys;
    bool has_keys; /* else `keys_why` has the reason */
    bool keeps_keys; /* the agent has not taken them, for the reason in `keys_why` */
    char keys_why[BR_WHY_MAX];
    struct br_blob warnings; /* each ends with a zero byte */
    char why[BR_WHY_MAX]; /* the first failure, or empty */
};

/* The warning after `text`, or the first for NULL; NULL after the last. */
static const char *next_warning(const struct br_reload_attempt *attempt, const char *text)
{
    const char *all = (const char *)attempt->warnings.data;
    size_t at = text == NULL ? 0 : (size_t)(text - all) + strlen(text) + 1;
    return at < attempt->warnings.size ? all + at : NULL;
}

static void keep_warning(void *attempt, const char *sentence)
{
    br_blob_add(&((struct br_reload_attempt *)attempt)->warnings, br_bytes(sentence, strlen(sentence) + 1));
}

/* Reads the same command line and the same files again, on the job's thread. */
static void read_fresh_options(void *context)
{
    struct br_reload_attempt *attempt = context;
    char *why = attempt->why, tokens_why[BR_WHY_MAX];
    attempt->has_tokens = attempt->token_file != NULL &&
                          br_read_http_tokens(attempt->token_file, &attempt->tokens, tokens_why) == 0;
    if (attempt->agent->parse_options(&attempt->fresh, attempt->agent->argc, attempt->agent->argv, why) !=
            BR_FLAGS_OK ||
        br_options_read(&attempt->fresh, keep_warning, attempt, why) != 0)
        return;
    attempt->has_keys =
        br_keyring_read(attempt->keyring_file, &attempt->fresh, &attempt->keys, attempt->keys_why) == 0;
    if (attempt->has_https && attempt->fresh.https_addr != NULL && attempt->fresh.https_addr[0] != 0)
        (void)br_tls_load(&attempt->tls, &attempt->fresh, attempt->tls_why);
    if (attempt->token_file != NULL && !attempt->has_tokens)
        (void)br_why(why, BRUIT_EINVAL, "Keeping the old HTTP tokens: %s", tokens_why);
    else
        why[0] = 0;
}

static int validate_fresh_options(struct br_agent *agent, const struct br_options *fresh,
                                  char why[BR_WHY_MAX])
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
        br_http_set_tls(br_agent_http(agent), attempt->tls);
        attempt->tls = NULL;
        attempt->tls_why[0] = 0;
    } else if (attempt->tls_why[0] != 0) {
        br_reload_fail(agent, "Keeping the old HTTPS certificate and authorities: %s", attempt->tls_why);
    }
}

/* As in Serf, a wrong log level or too long tags do not keep the other settings from changing. */
static void apply_fresh_options(struct br_agent *agent, struct br_reload_attempt *attempt)
{
    struct br_options *fresh = &attempt->fresh;
    char why[BR_WHY_MAX];
    int level = br_options_level(fresh, why);
    agent->why[0] = 0;
    if (level < 0)
        br_reload_fail(agent, "%s", why);
    else
        agent->log.level = level;
    agent->options.leave_on_terminate = fresh->leave_on_terminate;
    agent->options.skip_leave_on_interrupt = fresh->skip_leave_on_interrupt;
    apply_fresh_certificate(agent, attempt);
    BR_CALL_FEATURES(agent, reload, agent, fresh);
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

/* Names what still is as before the reload, or returns NULL. A reason might quote a secret, so only the log has it. */
static const char *describe_failure(const struct br_reload_attempt *attempt, bool is_valid)
{
    if (!is_valid)
        return attempt->token_file != NULL && !attempt->has_tokens ? "the HTTP tokens and all settings"
                                                                   : "all settings";
    if (attempt->tls_why[0] != 0)
        return "the HTTPS certificate";
    if (attempt->keeps_keys)
        return "the gossip keys";
    return attempt->why[0] != 0 ? "some settings" : NULL;
}

static void on_options_read(void *context)
{
    struct br_reload_attempt *attempt = context;
    struct br_agent *agent = attempt->agent;
    struct br_reload *reload = br_feature_state(agent, &br_feature_signals);
    bool is_valid = attempt->why[0] == 0 && validate_fresh_options(agent, &attempt->fresh, attempt->why) == 0;
    if (is_valid) {
        attempt->why[0] = 0;
        br_options_note_restarts(&agent->options, &attempt->fresh, keep_warning, attempt);
        attempt->keeps_keys =
            br_keyring_reload(agent, attempt->has_keys ? &attempt->keys : NULL, attempt->keys_why) != 0;
        if (attempt->keeps_keys)
            keep_warning(attempt, attempt->keys_why);
    }
    for (const char *warning = NULL; (warning = next_warning(attempt, warning)) != NULL;)
        br_log_note(&agent->log, "%s", warning);
    /* A removed token must not outlive a mistake in another file. */
    if (attempt->has_tokens && agent->state < BR_AGENT_LEAVING)
        br_http_set_tokens(br_agent_http(agent), &attempt->tokens);
    if (is_valid) {
        apply_fresh_options(agent, attempt);
    } else {
        br_log_note(&agent->log, "%s", attempt->why);
        br_log_note(&agent->log, "Failed to reload configs");
        br_auto_reload_await_repair(agent, &attempt->fresh);
    }
    reload->failure = describe_failure(attempt, is_valid);
    answer_clients(reload, attempt);
    br_systemd_reloaded(agent);
    reload->attempt = NULL;
    br_options_release(&attempt->fresh);
    br_blob_release(&attempt->tokens);
    br_tls_release(attempt->tls);
    br_blob_release(&attempt->warnings);
    explicit_bzero(&attempt->keys, sizeof attempt->keys);
    free(attempt);
    if (reload->must_repeat && agent->state < BR_AGENT_LEAVING)
        br_reload_start(agent);
}

uint64_t br_reload_count(const struct br_agent *agent)
{
    return ((const struct br_reload *)br_feature_state(agent, &br_feature_signals))->started_count;
}

void br_reload_write_stats(const struct br_agent *agent, struct br_blob *out)
{
    const struct br_reload *reload = br_feature_state(agent, &br_feature_signals);
    if (reload->failure == NULL)
        return;
    br_pack_map(out, "reload", 1);
    br_pack_string(out, "not_applied", reload->failure);
}

void br_reload_start(struct br_agent *agent)
{
    struct br_reload *reload = br_feature_state(agent, &br_feature_signals);
    BR_ASSERT(agent->state < BR_AGENT_LEAVING);
    reload->must_repeat = reload->attempt != NULL;
    if (reload->must_repeat)
        return;
    br_log_step(&agent->log, "Reloading configuration...");
    br_systemd_reloading(agent);
    struct br_reload_attempt *attempt = reload->attempt = calloc(1, sizeof *attempt);
    reload->started_count++;
    if (attempt == NULL) {
        br_log_note(&agent->log, "Failed to reload configs: out of memory");
        reload->failure = "all settings";
        while (reload->calls.first != NULL)
            br_call_finish(reload->calls.first, br_agent_strerror(BRUIT_ENOMEM), NULL);
        br_systemd_reloaded(agent);
        return;
    }
    attempt->agent = agent;
    attempt->token_file = br_agent_http(agent) != NULL ? agent->options.http_token_file : NULL;
    attempt->keyring_file = agent->options.keyring_file;
    attempt->has_https = agent->options.https_addr != NULL && agent->options.https_addr[0] != 0;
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
    br_reload_start(request->agent);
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
    struct br_replies warnings =
        br_reply_list((struct br_reply){.decoder = &decoder, .encoded = body}, "Warnings");
    for (size_t i = 0; i < warnings.count; i++) {
        struct bruit_bytes warning = br_reply_text(warnings.items[i], NULL);
        request->content_type = BR_HTTP_TEXT;
        br_blob_printf(&request->json.out, "%.*s\n", BR_PRINT_BYTES(warning));
    }
    br_decoder_release(&decoder);
}

static void handle_reload(struct br_http_request *request)
{
    static const struct br_api_command command = {.name = "reload",
                                                  .write_answer = write_warnings,
                                                  .timeout = HTTP_TIMEOUT,
                                                  .on_timeout = on_request_timeout};
    br_api_call(request, &command, br_bytes(NULL, 0));
}

const struct br_rpc_command br_reload_commands[] = {{"reload", execute_reload, BR_RPC_NO_BODY}, {0}};

const struct br_http_route br_reload_routes[] = {
    {.path = "/v1/agent/reload", .handle = handle_reload, .methods = BR_HTTP_PUT}, {0}};
