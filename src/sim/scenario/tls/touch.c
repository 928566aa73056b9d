/*
 * What TLS does to the truth of a run (truth.h): who can still talk to whom.
 *
 * A renewal, a new datagram key and the steps between modes are no faults, and neither is a revocation for anybody but
 * its subject. So the other checks take none of these as an excuse. It is a fault that one member refuses another's
 * certificate, or that their modes are two steps apart.
 */
#include "sim/scenario/tls/state.h"
#include "sim/scenario/truth.h"

/* The truth is read once a second, so it looks ahead for an expiry. */
#define LOOK_AHEAD (2 * BRUIT_SECOND)
/* A revocation has this long to spread, and its subject must harm nobody meanwhile. */
#define SPREADING BRUIT_SECOND

static bool has_flaw_for(const struct br_run *run, uint32_t node, uint32_t judge)
{
    const struct br_sim_certificate *certificate = &run->tls->hosts[node].provider.own;
    uint8_t trusted = run->tls->hosts[judge].provider.trusted;
    uint64_t wall = bruit_sim_wall_clock(run->sim, judge);
    return br_sim_certificate_flaw(certificate, trusted, wall) != BR_SIM_NO_FLAW ||
           br_sim_certificate_flaw(certificate, trusted, wall + LOOK_AHEAD) != BR_SIM_NO_FLAW;
}

static bool is_unfit_for(const struct br_run *run, uint32_t node, uint32_t judge)
{
    enum bruit_tls_mode ours = run->tls->hosts[node].mode, theirs = run->tls->hosts[judge].mode;
    if (!br_truth_runs(run, node) || !br_truth_runs(run, judge) || (ours < BRUIT_TLS_SEND && theirs < BRUIT_TLS_SEND))
        return false;
    return ours + 2 <= theirs || (ours != BRUIT_TLS_OFF && theirs != BRUIT_TLS_OFF && has_flaw_for(run, node, judge));
}

static bool bans(const struct br_run *run, uint32_t judge, uint32_t node)
{
    const struct br_tls_host *hosts = run->tls->hosts;
    return hosts[judge].bans != 0 && hosts[node].provider.own.serial != 0 &&
           br_tls_is_banned(run, hosts[judge].bans, &hosts[node].provider.own);
}

bool br_tls_shuts_out(const struct br_run *run, uint32_t judge, uint32_t node)
{
    return run->tls->hosts[judge].mode == BRUIT_TLS_REQUIRE && bans(run, judge, node);
}

enum bruit_sim_path br_run_tls_path(const struct br_run *run, uint32_t a, uint32_t b)
{
    if (run->tls == NULL)
        return BRUIT_SIM_PATH_CLEAR;
    if (br_tls_shuts_out(run, a, b) || br_tls_shuts_out(run, b, a))
        return BRUIT_SIM_PATH_BLOCKED;
    bool is_impaired = bans(run, a, b) || bans(run, b, a) || is_unfit_for(run, a, b) || is_unfit_for(run, b, a);
    return is_impaired ? BRUIT_SIM_PATH_IMPAIRED : BRUIT_SIM_PATH_CLEAR;
}

static void review_fitness(struct br_run *run, uint32_t node)
{
    struct br_tls_host *host = &run->tls->hosts[node];
    bool is_unfit = false;
    for (uint32_t judge = 0; judge < run->count && !is_unfit; judge++)
        is_unfit = !run->nodes[judge].is_banned && is_unfit_for(run, node, judge);
    if (is_unfit != host->is_unfit)
        (is_unfit ? br_run_trouble : br_run_relief)(run, node);
    host->is_unfit = is_unfit;
}

static bool is_shut_out_by_all(const struct br_run *run, uint32_t node)
{
    for (uint32_t judge = 0; judge < run->count; judge++)
        if (br_truth_runs(run, judge) && !run->nodes[judge].is_banned && !br_tls_shuts_out(run, judge, node))
            return false;
    return true;
}

void br_run_tls_review(struct br_run *run)
{
    if (run->tls == NULL)
        return;
    for (uint32_t node = 0; node < run->count; node++)
        run->tls->hosts[node].bans = br_tls_bans_of(run, node);
    for (uint32_t node = 0; node < run->count; node++) {
        run->nodes[node].is_banned = false;
        for (uint32_t judge = 0; judge < run->count && run->tls->hosts[node].revoked_at != BRUIT_NEVER; judge++)
            run->nodes[node].is_banned |= bans(run, judge, node);
    }
    for (uint32_t node = 0; node < run->count; node++) {
        review_fitness(run, node);
        run->nodes[node].is_silenced =
            run->nodes[node].is_banned &&
            (!br_truth_has_lasted(run, run->tls->hosts[node].revoked_at, SPREADING) || is_shut_out_by_all(run, node));
    }
}
