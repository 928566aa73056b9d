/* The provider of the agent's TLS, and its settings; see feature.h. */
#include "agent/trust/state.h"

#include "agent/core/expiry.h"
#include "agent/disk/file.h"
#include "cipher/expiry.h"
#include "driver/disk/key_record.h"
#include "engine/tls/tokens.h"
#include "engine/tls/view.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* A member that is refused tries again at each -retry-interval, by default 30 s. */
#define REFUSAL_SHOWN_FOR (130 * BRUIT_SECOND)

/* An empty file in the data directory, while the mode is above `accept`. */
#define IN_USE_FILE "tls-in-use"

const struct br_trust_settings *br_trust_settings_of(const struct br_agent *agent)
{
    const struct br_trust_settings *settings = br_trust_of(agent)->settings;
    return settings != NULL && settings->mode != BRUIT_TLS_OFF ? settings : NULL;
}

const struct bruit_tls_provider *br_trust_provider(const struct br_agent *agent)
{
    return br_trust_settings_of(agent) != NULL ? &br_trust_of(agent)->provider : NULL;
}

uint64_t br_trust_seconds_left(const struct br_agent *agent)
{
    const struct bruit_tls_provider *provider = br_trust_provider(agent);
    struct bruit_tls_identity self;
    BR_ASSERT(provider != NULL);
    provider->self(provider->context, &self);
    return self.lasts / BRUIT_SECOND;
}

bool br_trust_is_due(const struct br_agent *agent)
{
    const struct br_expiry expiry = br_ssl_own_expiry(&br_trust_of(agent)->provider);
    return br_expiry_is_due(&expiry, time(NULL));
}

static void log_warning(void *agent, int level, const char *line)
{
    br_log(&((struct br_agent *)agent)->log, level, "agent", "TLS between members: %s", line);
}

void br_trust_warn(struct br_agent *agent)
{
    if (br_trust_provider(agent) != NULL)
        br_tls_warnings_log(&br_trust_of(agent)->warnings, br_trust_provider(agent),
                            br_tls_notes_percent(agent->engine), log_warning, agent);
}

static bruit_time expiry_notice_of(const struct br_trust *trust)
{
    const struct br_expiry expiry = br_ssl_own_expiry(&trust->provider);
    return br_expiry_notice(&expiry);
}

/* A file that has gone missing must not open the cluster, and one that has appeared must not split it. */
static int check_implied_step(const struct br_agent *agent, enum bruit_tls_mode from, enum bruit_tls_mode to, char *why)
{
    if (to == BRUIT_TLS_OFF && from > BRUIT_TLS_ACCEPT)
        return br_why(why, BRUIT_EINVAL,
                      "the configuration no longer has it. To switch it off, lower -tls-mode step by step");
    if (to > from && bruit_member_alive_count(agent->engine) > 1)
        return br_why(why, BRUIT_EINVAL,
                      "without -tls-mode this agent would require it at once, and lose the other members. Set it to "
                      "%s, the next step",
                      br_tls_mode_word(from + 1));
    return 0;
}

/* Returns whether the agent last ran with a mode above `accept`. */
static bool find_in_use_file(const struct br_options *options, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" IN_USE_FILE, options->data_dir);
    return access(path, F_OK) == 0;
}

/* The same rule holds for a start, which must know how the agent ran before. */
int br_trust_check_last_run(const struct br_options *options, char why[BR_WHY_MAX])
{
    char path[PATH_MAX];
    if (options->tls_step != BRUIT_TLS_OFF || options->tls_mode != NULL || !br_options_has_data(options) ||
        !find_in_use_file(options, path))
        return 0;
    return br_why(why, BRUIT_EINVAL,
                  "this agent last ran with it, and the configuration no longer has it. Restore the settings. To "
                  "run without, and admit revoked members again, start once with -tls-mode=off");
}

static void remember_mode(struct br_agent *agent, enum bruit_tls_mode mode)
{
    char path[PATH_MAX];
    bool is_in_use = mode > BRUIT_TLS_ACCEPT;
    if (br_options_has_data(&agent->options) && find_in_use_file(&agent->options, path) != is_in_use &&
        !(is_in_use ? br_file_commit(path, br_bytes(NULL, 0), 0600) : unlink(path) == 0))
        BR_LOG(agent, WARN, "Cannot record the mode of TLS in %s: %s", path, strerror(errno));
}

/* br_trust_files_try() cannot do this, because it runs on a thread without the engine. */
static int try_with_notes(const struct br_agent *agent, const struct bruit_tls_pem *pem, const char *pattern,
                          const char **wrong)
{
    struct bruit_tls_provider trial;
    struct br_tls_note_view first;
    if (!br_tls_note_at(agent->engine, 0, &first))
        return 0;
    int error = bruit_tls_openssl(&trial, pem, wrong);
    if (error != 0)
        return error;
    *wrong = bruit_tls_check_notes(agent->engine, &trial, pattern);
    bruit_tls_openssl_close(&trial);
    return *wrong == NULL ? 0 : BRUIT_EKEY;
}

static int give_provider_files(struct br_agent *agent, const struct br_trust_files *files, char *why)
{
    struct br_trust *trust = br_trust_of(agent);
    const struct bruit_tls_pem pem = br_trust_files_pem(files);
    const char *wrong;
    int error = try_with_notes(agent, &pem, files->settings.pattern, &wrong);
    if (error == 0)
        error = trust->provider.context == NULL ? bruit_tls_openssl(&trust->provider, &pem, &wrong)
                                                : bruit_tls_openssl_renew(&trust->provider, &pem, &wrong);
    if (error != 0)
        return br_why(why, error, "%s", wrong);
    trust->digest = files->digest;
    return 0;
}

static void log_trust(struct br_agent *agent, bool was_off)
{
    const struct br_trust_settings *settings = br_trust_settings_of(agent);
    if (settings == NULL) {
        BR_LOG(agent, INFO, "TLS between members: off");
        return;
    }
    const struct bruit_tls_provider *provider = br_trust_provider(agent);
    BR_LOG(agent, INFO, "TLS between members: %s; trusted authorities: %zu; days until the certificate expires: %llu",
           br_tls_mode_word(settings->mode), provider->authorities(provider->context).size / BRUIT_TLS_MARK_SIZE,
           (unsigned long long)(br_trust_seconds_left(agent) / 86400));
    if (was_off && !br_options_has_data(&agent->options))
        BR_LOG(agent, WARN,
               "Without a data directory this agent forgets all revocations at a restart, and admits a revoked member "
               "until another tells it");
}

bool br_trust_is_step_back(const struct br_agent *agent, const struct br_trust_files *files)
{
    const struct br_trust_settings *old = br_trust_settings_of(agent);
    return old != NULL && files->settings.mode < old->mode && files->digest == br_trust_of(agent)->digest &&
           strcmp(files->settings.pattern, old->pattern) == 0;
}

void br_trust_listen_for_tokens(struct br_agent *agent, void (*changed)(void *agent))
{
    br_trust_of(agent)->on_tokens = changed;
    if (br_trust_provider(agent) != NULL)
        br_tls_tokens_listen(agent->engine, changed, agent);
}

int br_trust_apply(struct br_agent *agent, const struct br_trust_files *files, char why[BR_WHY_MAX])
{
    struct br_trust *trust = br_trust_of(agent);
    const struct br_trust_settings *fresh = &files->settings;
    enum bruit_tls_mode old_mode = trust->settings != NULL ? trust->settings->mode : BRUIT_TLS_OFF;
    if (old_mode == BRUIT_TLS_OFF && fresh->mode == BRUIT_TLS_OFF)
        return 0;
    /* The running agent's key counts, because no reload switches encryption on. */
    if (agent->options.require_encryption && fresh->mode != BRUIT_TLS_REQUIRE &&
        bruit_key_get(agent->engine, 0).size == 0)
        return br_why(why, BRUIT_EINVAL,
                      "below require this agent would admit everybody, which -require-encryption forbids: first "
                      "restart it with a gossip key");
    int error = fresh->is_mode_given ? 0 : check_implied_step(agent, old_mode, fresh->mode, why);
    if (error == 0 && br_options_has_data(&agent->options) && fresh->mode != BRUIT_TLS_REQUIRE &&
        bruit_key_get(agent->engine, 0).size == 0)
        error = br_key_record_allow_keyless(agent->options.data_dir, why);
    if (error == 0 && trust->settings == NULL && (trust->settings = calloc(1, sizeof *trust->settings)) == NULL)
        error = br_why(why, BRUIT_ENOMEM, "out of memory");
    /* New files replace all links, which a reload for another reason should not. A new pattern does so anyway. */
    bool is_renewed = error == 0 && fresh->mode != BRUIT_TLS_OFF &&
                      (trust->digest != files->digest || strcmp(trust->settings->pattern, fresh->pattern) != 0);
    if (is_renewed)
        error = give_provider_files(agent, files, why);
    if (error != 0)
        return error;
    bool has_changed = is_renewed || old_mode != fresh->mode || strcmp(trust->settings->pattern, fresh->pattern) != 0;
    const struct bruit_tls_options options = {.mode = fresh->mode,
                                              .provider = &trust->provider,
                                              .pattern = fresh->pattern,
                                              .is_renewed = is_renewed,
                                              .expiry_notice = expiry_notice_of(trust)};
    error = has_changed ? bruit_tls_configure(agent->engine, &options, br_agent_now(agent)) : 0;
    if (error != 0)
        return br_why(why, error, "%s", br_agent_strerror(error));
    if (has_changed && fresh->mode != BRUIT_TLS_OFF)
        br_trust_take_notes_of_file(agent, files);
    if ((old_mode + 1 < fresh->mode || fresh->mode + 1 < old_mode) && bruit_member_alive_count(agent->engine) > 1)
        BR_LOG(agent, WARN, "tls_mode has skipped a step: this agent loses the members that are still at %s",
               br_tls_mode_word(old_mode));
    remember_mode(agent, fresh->mode);
    *trust->settings = *fresh;
    br_trust_listen_for_tokens(agent, trust->on_tokens);
    if (has_changed && trust->on_tokens != NULL)
        trust->on_tokens(agent);
    trust->revision++;
    trust->failure[0] = 0;
    agent->options.tls_step = fresh->mode;
    br_trust_poll(agent);
    if (has_changed)
        log_trust(agent, old_mode == BRUIT_TLS_OFF);
    br_trust_warn(agent);
    return 0;
}

void br_trust_write_stats(const struct br_agent *agent, struct br_blob *out)
{
    const struct br_trust_settings *settings = br_trust_settings_of(agent);
    struct bruit_tls_status status;
    struct br_tls_refusal_seen refusal = br_tls_latest_refusal(agent->engine);
    if (settings == NULL)
        return;
    bruit_tls_status_get(agent->engine, &status);
    size_t map = br_rpc_begin(out, "tls");
    br_rpc_write_expiry(out, br_ssl_own_expiry(&br_trust_of(agent)->provider));
    if (br_trust_of(agent)->failure[0] != 0)
        br_pack_string(out, "files_error", br_trust_of(agent)->failure);
    br_pack_string(out, "gossip_key", agent->options.key_size != 0 ? "true" : "false");
    br_rpc_write_decimal(out, "handshakes", status.handshakes);
    br_rpc_write_decimal(out, "key_generation", status.key_generation);
    br_rpc_write_decimal(out, "key_id", status.key_id);
    br_pack_string(out, "mode", br_tls_mode_word(settings->mode));
    br_pack_string(out, "name", settings->pattern);
    br_rpc_write_decimal(out, "notes", status.notes);
    br_rpc_write_decimal(out, "notes_percent", br_tls_notes_percent(agent->engine));
    br_pack_string(out, "notes_stored", br_options_has_data(&agent->options) ? "true" : "false");
    if (status.refusal != NULL && br_agent_now(agent) < refusal.at + REFUSAL_SHOWN_FOR) {
        br_pack_string(out, "refusal", status.refusal);
        br_pack_string(out, "refusal_addr", BR_ADDR_TEXT(refusal.addr));
    }
    int standing = bruit_tls_standing(agent->engine);
    if (standing != 0)
        br_pack_string(out, "shut_out", standing == BRUIT_EREVOKED ? "revoked" : "expired");
    br_pack_string(out, "signed_tokens",
                   br_tls_token_at(agent->engine, 0, &(struct br_token_record){0}) ? "true" : "false");
    br_rpc_end_map(out, map);
}

/* The stored notes are loaded by now, so no connection is made without them. */
static int open_trust(struct br_agent *agent)
{
    if (br_trust_check_last_run(&agent->options, agent->why) != 0)
        return BRUIT_EINVAL;
    if (agent->options.tls_step == BRUIT_TLS_OFF) {
        remember_mode(agent, BRUIT_TLS_OFF);
        return 0;
    }
    struct br_trust_files *files = calloc(1, sizeof *files);
    if (files == NULL)
        return BRUIT_ENOMEM;
    br_trust_settings_copy(&files->settings, &agent->options);
    int error = br_trust_files_read(files, agent->options.name, &agent->options.files, agent->why);
    if (error == 0)
        error = br_trust_apply(agent, files, agent->why);
    br_trust_files_release(files);
    free(files);
    return error;
}

static void fini_trust(struct br_agent *agent)
{
    bruit_tls_openssl_close(&br_trust_of(agent)->provider);
    free(br_trust_of(agent)->settings);
}

const struct br_feature br_feature_trust = {
    .state_size = sizeof(struct br_trust),
    .commands = br_trust_commands,
    .open = open_trust,
    .error_prefix = "Failed to start TLS between members: ",
    .fini = fini_trust,
};
