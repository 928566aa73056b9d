/*
 * Takes renewed files without a reload: a certificate that expires because nobody sent a signal is an outage.
 *
 * The files change one after the other, so they are taken only when two looks have found the same texts.
 */
#include "agent/trust/state.h"

#include <stdlib.h>

/* A look starts a thread and reads three small files, which shows in the CPU time of an idle agent. */
#define LOOK_INTERVAL (10 * BRUIT_SECOND)
#define SECOND_LOOK_DELAY (500 * BRUIT_MILLISECOND)

struct look {
    struct br_job job;
    struct br_agent *agent;
    uint64_t revision, digest_in_force, last_digest; /* copies for the job's thread */
    struct br_trust_files files;
    bool is_tried;
    int error;
    char why[BR_WHY_MAX];
};

/* Files that fail are tried at each look, because a certificate may only be early. */
static void look_at_files(void *context)
{
    struct look *look = context;
    struct br_trust_files *files = &look->files;
    look->error = br_trust_files_load(files, NULL, look->why);
    look->is_tried = files->digest != look->digest_in_force && files->digest == look->last_digest;
    if (look->is_tried && look->error == 0)
        look->error = br_trust_files_try(files, look->agent->options.name, look->why);
}

static void on_look_timer(uv_timer_t *timer);

static void take_look(struct br_trust *trust, struct look *look)
{
    struct br_agent *agent = look->agent;
    trust->last_digest = look->files.digest;
    if (look->files.digest == trust->digest) {
        trust->failure[0] = 0;
    } else if (!look->is_tried) {
        br_agent_start_timer(agent, &trust->look_timer, on_look_timer, SECOND_LOOK_DELAY);
    } else if (look->error == 0 && br_trust_apply(agent, &look->files, look->why) == 0) {
        br_agent_kick(agent);
    } else {
        if (agent->options.dialect != NULL)
            agent->options.dialect->reword(look->why);
        if (strcmp(trust->failure, look->why) != 0)
            BR_LOG(agent, ERROR, "TLS between members keeps the old files: %s", look->why);
        memcpy(trust->failure, look->why, BR_WHY_MAX);
    }
}

static void on_looked(void *context)
{
    struct look *look = context;
    struct br_trust *trust = br_trust_of(look->agent);
    trust->is_looking = false;
    br_trust_poll(look->agent);
    if (look->agent->state < BR_AGENT_LEAVING && look->revision == trust->revision) /* else a reload came between */
        take_look(trust, look);
    if (look->agent->state < BR_AGENT_LEAVING)
        br_trust_warn(look->agent);
    br_trust_files_release(&look->files);
    free(look);
}

static void on_look_timer(uv_timer_t *timer)
{
    struct br_agent *agent = timer->data;
    struct br_trust *trust = br_trust_of(agent);
    if (trust->is_looking || br_trust_settings_of(agent) == NULL)
        return;
    struct look *look = calloc(1, sizeof *look);
    if (look == NULL) {
        br_trust_poll(agent);
        return;
    }
    look->agent = agent;
    look->revision = trust->revision;
    look->digest_in_force = trust->digest;
    look->last_digest = trust->last_digest;
    look->files.settings = *trust->settings;
    look->job = (struct br_job){.disk = &agent->disk,
                                .name = look->files.settings.certificate,
                                .work = look_at_files,
                                .done = on_looked,
                                .context = look};
    trust->is_looking = true;
    br_job_start(&look->job);
}

bool br_trust_await_repair(struct br_agent *agent, const struct br_trust_settings *settings, const char *why)
{
    struct br_trust *trust = br_trust_of(agent);
    const struct br_trust_settings *old = br_trust_settings_of(agent);
    if (old == NULL || old->mode != settings->mode || strcmp(old->pattern, settings->pattern) != 0 ||
        strcmp(old->authorities, settings->authorities) != 0 || strcmp(old->certificate, settings->certificate) != 0 ||
        strcmp(old->key, settings->key) != 0 || strcmp(old->notes, settings->notes) != 0)
        return false;
    trust->revision++; /* a look that is under way may have read the files before they changed */
    (void)br_why(trust->failure, BRUIT_EKEY, "%s", why);
    return true;
}

void br_trust_poll(struct br_agent *agent)
{
    br_agent_start_timer(agent, &br_trust_of(agent)->look_timer, on_look_timer, LOOK_INTERVAL);
}
