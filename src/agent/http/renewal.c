/*
 * Follows the files of HTTPS as agent/trust/poll.c follows those of members; see renewal.h.
 *
 * The files change one after the other, so they are taken only when two looks have found the same texts.
 */
#include "agent/http/renewal.h"

#include "agent/core/expiry.h"
#include "agent/http/feature.h"
#include "agent/http/server.h"

#include <stdlib.h>

#define LOOK_INTERVAL (10 * BRUIT_SECOND)
#define SECOND_LOOK_DELAY (500 * BRUIT_MILLISECOND)

struct renewal {
    uv_timer_t look_timer;
    uint64_t last_digest;     /* of the files at the last look */
    uint64_t failed_beside;   /* the digest of the files that were in force at `failure` */
    char failure[BR_WHY_MAX]; /* why the new ones are not, or empty */
    struct br_expiry_log told;
};

struct https_look {
    struct br_job job;
    struct br_agent *agent;
    struct br_tls *in_force; /* a reference, which keeps the paths for the job's thread */
    struct br_tls *fresh;    /* if the files have been tried, and are good */
    uint64_t digest;         /* of the last look, and then of this one */
    bool is_tried;
    char why[BR_WHY_MAX];
};

struct br_tls *br_agent_https(const struct br_agent *agent)
{
    return br_agent_http(agent) != NULL ? br_http_tls(br_agent_http(agent)) : NULL;
}

static struct renewal *renewal_of(const struct br_agent *agent)
{
    return br_feature_state(agent, &br_feature_https_renewal);
}

/* A reload that has put other files in force ends a failure too. */
static const char *failure_of(const struct br_agent *agent)
{
    const struct renewal *renewal = renewal_of(agent);
    return renewal->failed_beside == br_tls_digest(br_agent_https(agent)) ? renewal->failure : "";
}

void br_https_write_stats(const struct br_agent *agent, struct br_blob *out)
{
    if (br_agent_https(agent) == NULL)
        return;
    size_t map = br_rpc_begin(out, "https");
    br_rpc_write_expiry(out, *br_tls_expiry(br_agent_https(agent)));
    if (failure_of(agent)[0] != 0)
        br_pack_string(out, "files_error", failure_of(agent));
    if (br_tls_check_crls(br_agent_https(agent), (char[BR_WHY_MAX]){0}) != 0)
        br_pack_string(out, "crl", "damaged");
    br_rpc_end_map(out, map);
}

static void warn_of_expiry(struct br_agent *agent)
{
    char line[BR_EXPIRY_LINE_MAX];
    int level = br_expiry_tell(&renewal_of(agent)->told, br_tls_expiry(br_agent_https(agent)), time(NULL),
                               br_tls_verifies_clients(br_agent_https(agent))
                                   ? "our certificate, one above it, or the CA of clients"
                                   : "our certificate, or one above it,",
                               line);
    if (level >= 0)
        br_log(&agent->log, level, "agent", "HTTPS: %s", line);
}

/* Files that fail are tried at each look, because a certificate may only be early. */
static void look_at_files(void *context)
{
    struct https_look *look = context;
    uint64_t last_digest = look->digest;
    look->digest = br_tls_digest_now(look->in_force);
    look->is_tried = look->digest != br_tls_digest(look->in_force) && look->digest == last_digest;
    if (!look->is_tried || br_tls_load_again(&look->fresh, look->in_force, look->why) != 0)
        return;
    if (br_tls_check_dates(look->fresh, look->why) == 0 && br_tls_try_handshake(look->fresh, look->why) == 0)
        return;
    br_tls_release(look->fresh);
    look->fresh = NULL;
}

/* Returns the time until the next look. */
static bruit_time take_look(struct br_agent *agent, struct https_look *look)
{
    struct renewal *renewal = renewal_of(agent);
    renewal->last_digest = look->digest;
    if (look->digest == br_tls_digest(look->in_force)) {
        renewal->failure[0] = 0;
    } else if (!look->is_tried) {
        return SECOND_LOOK_DELAY;
    } else if (look->fresh != NULL) {
        br_http_set_tls(br_agent_http(agent), look->fresh);
        look->fresh = NULL;
        renewal->failure[0] = 0;
        BR_LOG(agent, INFO, "HTTPS: renewed files are in force");
        if (br_tls_check_crls(br_agent_https(agent), look->why) != 0)
            BR_LOG(agent, ERROR, "%s", look->why);
    } else {
        if (agent->options.dialect != NULL)
            agent->options.dialect->reword(look->why);
        if (strcmp(failure_of(agent), look->why) != 0)
            BR_LOG(agent, ERROR, "HTTPS keeps the old files: %s", look->why);
        memcpy(renewal->failure, look->why, BR_WHY_MAX);
        renewal->failed_beside = br_tls_digest(look->in_force);
    }
    return LOOK_INTERVAL;
}

static void on_look_timer(uv_timer_t *timer);

static void on_looked(void *context)
{
    struct https_look *look = context;
    struct br_agent *agent = look->agent;
    if (br_agent_https(agent) != NULL) {
        bool has_reloaded = br_agent_https(agent) != look->in_force;
        br_agent_start_timer(agent, &renewal_of(agent)->look_timer, on_look_timer,
                             has_reloaded ? LOOK_INTERVAL : take_look(agent, look));
        warn_of_expiry(agent);
    }
    br_tls_release(look->fresh);
    br_tls_release(look->in_force);
    free(look);
}

static void on_look_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    if (br_agent_https(agent) == NULL)
        return;
    struct https_look *look = calloc(1, sizeof *look);
    if (look == NULL) {
        br_agent_start_timer(agent, timer, on_look_timer, LOOK_INTERVAL);
        return;
    }
    look->agent = agent;
    look->in_force = br_tls_hold(br_agent_https(agent));
    look->digest = renewal_of(agent)->last_digest;
    look->job = (struct br_job){.disk = &agent->disk,
                                .name = "the certificate of HTTPS",
                                .work = look_at_files,
                                .done = on_looked,
                                .context = look};
    br_job_start(&look->job);
}

static void start_renewal(struct br_agent *agent)
{
    if (br_agent_https(agent) == NULL)
        return;
    warn_of_expiry(agent);
    br_agent_start_timer(agent, &renewal_of(agent)->look_timer, on_look_timer, LOOK_INTERVAL);
}

const struct br_feature br_feature_https_renewal = {.state_size = sizeof(struct renewal), .start = start_renewal};
