/*
 * The mode, certificate and authorities of each host; see state.h.
 *
 * An action changes the files of a host. Its process reads them at once, as after SIGHUP; or when it can run again, or
 * has memory again, or starts.
 */
#include "base/check.h"
#include "base/time.h"
#include "sim/scenario/tls/state.h"

#include <stdlib.h>

#define DAY (86400 * BRUIT_SECOND)

/* ---- the provider's listener ---- */

static uint64_t read_wall_clock(void *context)
{
    const struct br_tls_host *host = context;
    return bruit_sim_wall_clock(host->run->sim, host->node);
}

static uint32_t on_key(void *context, struct bruit_bytes secret)
{
    const struct br_tls_host *host = context;
    return br_tls_note_key(host->run, host->node, secret);
}

static void on_seal(void *context, uint32_t key)
{
    const struct br_tls_host *host = context;
    br_tls_note_seal(host->run, host->node, key);
}

static void on_open(void *context, uint32_t key)
{
    const struct br_tls_host *host = context;
    br_tls_note_open(host->run, host->node, key);
}

static void on_write(void *context, const struct br_sim_certificate *peer, struct bruit_bytes plain)
{
    const struct br_tls_host *host = context;
    br_tls_note_write(host->run, host->node, peer, plain);
}

static const struct br_sim_tls_listener listener = {read_wall_clock, on_key, on_seal, on_open, on_write};

/* ---- files ---- */

/* Call it before any wall clock is made wrong. */
int br_run_tls_begin(struct br_run *run)
{
    if (!run->scenario->has_tls)
        return 0;
    struct br_run_tls *tls = run->tls = calloc(1, sizeof *tls + run->capacity * sizeof tls->hosts[0]);
    if (tls == NULL)
        return BRUIT_ENOMEM;
    tls->epoch = bruit_sim_wall_clock(run->sim, 0);
    tls->latest = (struct br_tls_files){.mode = (enum bruit_tls_mode)run->scenario->tls_mode, .trusted = 1};
    for (uint32_t node = 0; node < run->capacity; node++) {
        tls->hosts[node] =
            (struct br_tls_host){.run = run, .node = node, .revoked_at = BRUIT_NEVER, .renewed_at = BRUIT_NEVER};
        br_sim_provider_init(&tls->hosts[node].provider, &listener, &tls->hosts[node]);
    }
    for (uint32_t node = 0; node < run->count; node++)
        (void)br_tls_files_of(run, node);
    return 0;
}

/* Without a time of validity it is older and lasts longer than any clock of the swarm is wrong. */
static struct br_sim_certificate issue(struct br_run *run, uint32_t node, uint8_t authority, bruit_time validity)
{
    uint64_t now = run->tls->epoch + br_run_now(run);
    return (struct br_sim_certificate){.from = validity != 0 ? now : now - 30 * DAY,
                                       .until = br_time_add(now, validity != 0 ? validity : 365 * DAY),
                                       .node = bruit_sim_named(run->sim, bruit_sim_name(run->sim, node)),
                                       .serial = ++run->tls->serials,
                                       .authority = authority};
}

struct br_tls_files *br_tls_files_of(struct br_run *run, uint32_t node)
{
    BR_ASSERT(node < run->capacity);
    struct br_tls_files *files = &run->tls->hosts[node].files;
    if (files->certificate.serial == 0) {
        *files = run->tls->latest;
        files->certificate = issue(run, node, files->certificate.authority, 0);
    }
    return files;
}

void br_run_tls_cloned(struct br_run *run, uint32_t node, uint32_t copy)
{
    if (run->tls == NULL)
        return;
    struct br_tls_files *files = &run->tls->hosts[copy].files;
    *files = *br_tls_files_of(run, node);
    files->certificate = issue(run, copy, files->certificate.authority, 0);
}

/* ---- processes ---- */

/* Returns 0, or BRUIT_ENOMEM. Serf has no TLS. */
static int read_files(struct br_run *run, uint32_t node)
{
    struct br_tls_host *host = &run->tls->hosts[node];
    const struct br_tls_files *files = br_tls_files_of(run, node);
    struct bruit_tls_options options = {.mode = br_scenario_is_serf(run->scenario, node) ? BRUIT_TLS_OFF : files->mode,
                                        .provider = &host->provider.provider,
                                        .pattern = BR_SIM_TLS_PATTERN,
                                        .key_lifetime = run->scenario->key_lifetime,
                                        .is_renewed = host->mode != BRUIT_TLS_OFF &&
                                                      (host->provider.own.serial != files->certificate.serial ||
                                                       host->provider.trusted != files->trusted)};
    enum bruit_tls_mode before = host->mode;
    if (before != BRUIT_TLS_OFF && host->provider.trusted & ~files->trusted)
        br_tls_note_drop(run, node);
    host->provider.own = files->certificate;
    host->provider.trusted = files->trusted;
    host->mode = options.mode;
    br_tls_find_disputes(run);
    int status = bruit_tls_configure(bruit_sim_engine(run->sim, node), &options, bruit_sim_clock(run->sim, node));
    host->must_reload = status == BRUIT_ENOMEM;
    if (status != 0)
        host->mode = before;
    return host->must_reload ? BRUIT_ENOMEM : 0;
}

/* An agent would exit and be started again until it has the memory. Its engine had some, so this ends. */
void br_run_tls_started(struct br_run *run, uint32_t node)
{
    while (run->tls != NULL && read_files(run, node) != 0)
        ;
}

void br_run_tls_stopped(struct br_run *run, uint32_t node)
{
    if (run->tls != NULL)
        run->tls->hosts[node].mode = BRUIT_TLS_OFF;
}

static void reload(struct br_run *run, uint32_t node)
{
    if (!run->tls->hosts[node].must_reload || bruit_sim_condition(run->sim, node) != BRUIT_SIM_RUNNING)
        return;
    (void)read_files(run, node); /* the next look tries again */
    bruit_sim_kick(run->sim, node);
}

void br_run_tls_reload(struct br_run *run)
{
    for (uint32_t node = 0; run->tls != NULL && node < run->count; node++)
        reload(run, node);
}

static void change_files(struct br_run *run, const struct br_statement *s, uint32_t node)
{
    struct br_tls_files *files = br_tls_files_of(run, node), *latest = &run->tls->latest;
    if (s->verb == BR_ACT_TLS) {
        latest->mode = files->mode = (enum bruit_tls_mode)s->number;
    } else if (s->verb == BR_ACT_TRUST) {
        latest->trusted = files->trusted = (uint8_t)s->number;
    } else {
        BR_ASSERT(s->verb == BR_ACT_CERTIFY);
        latest->certificate.authority = s->number != 0 ? (uint8_t)(s->number - 1) : files->certificate.authority;
        files->certificate = issue(run, node, latest->certificate.authority, s->time);
        run->tls->hosts[node].renewed_at = br_run_now(run);
    }
    run->tls->hosts[node].must_reload = true;
    reload(run, node);
}

void br_run_tls_act(struct br_run_statement *st, uint32_t node)
{
    BR_ASSERT(st->run->tls != NULL);
    if (st->statement->verb == BR_ACT_REVOKE)
        br_tls_revoke(st, node);
    else if (st->statement->verb == BR_ACT_UNREVOKE)
        br_tls_unrevoke(st, node);
    else
        change_files(st->run, st->statement, node);
}
