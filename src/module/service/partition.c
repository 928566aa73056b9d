/*
 * When a partition, a *cut* in identifiers, begins and ends for the readers of services, and which members it
 * hides.
 */
#include "module/partition/lookup.h"
#include "module/service/core.h"

/*
 * Members return one by one, so a partition still counts for this time after half of them are back. We also blame
 * it for the failures within this time before we noticed it.
 */
#define HEALING_TIME (5 * BRUIT_SECOND)

static void begin_cut(struct br_services *services, bruit_time until)
{
    BR_ASSERT(until > bruit_host_now(services->host));
    if (br_status_is_never_cut_off(bruit_host_engine(services->host)))
        return;
    services->cut_since = br_time_min(services->cut_since, bruit_host_now(services->host));
    services->cut_until = until;
    services->review_at = br_time_min(services->review_at, until);
    br_service_note_all_changed(services);
}

/*
 * If remembered members are missing after our restart, we give them the healing time too, because they may be
 * starting as well. That includes members that have announced a restart, although they do not count as out of
 * reach.
 */
void br_service_follow_partition(struct br_services *services)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    struct bruit_reach reach;
    bruit_reach_get(engine, &reach);
    bool has_just_missed = br_remembered_has_just_missed(engine);
    bool has_timed_out = !reach.is_cut_off && !has_just_missed && br_kv_is_in_minority(services->kv);
    if (services->cut_until == BRUIT_NEVER && has_timed_out) /* no healing time: the lost members are written off */
        services->cut_until = services->review_at = bruit_host_now(services->host);
    else if (services->cut_until == BRUIT_NEVER || reach.reached < reach.total || has_just_missed)
        begin_cut(services, reach.is_cut_off ? BRUIT_NEVER : bruit_host_now(services->host) + HEALING_TIME);
}

void br_service_follow_return(struct br_services *services)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    struct bruit_status_counts counts;
    struct bruit_reach reach;
    bruit_status_counts(engine, &counts);
    if (services->cut_since == BRUIT_NEVER || services->cut_until == BRUIT_NEVER || counts.failed > 0)
        return;
    bruit_reach_get(engine, &reach);
    if (reach.reached == reach.total)
        services->cut_until = services->review_at = bruit_host_now(services->host);
}

void br_service_review_partition(struct br_services *services)
{
    if (services->cut_since != BRUIT_NEVER && services->cut_until <= bruit_host_now(services->host)) {
        services->cut_since = BRUIT_NEVER;
        br_service_note_all_changed(services);
    }
}

/*
 * The partition hides each member that failed around its beginning or later, unless it crashed. That includes one
 * that restarts or refuses connections, which may well run on the other side. An earlier failure is hidden only if
 * it still counts, and no indirect prober has confirmed it. A member that we have written off is never hidden.
 */
bool br_service_partition_hides(const struct br_services *services, const struct bruit_status_member *member)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    if (services->cut_since == BRUIT_NEVER || br_status_is_written_off(engine, member->name))
        return false;
    if (member->status != BRUIT_STATUS_FAILED)
        return bruit_status_is_out_of_reach(engine, member->name);
    return member->cause != BRUIT_CAUSE_CRASHED &&
           (br_time_since(member->leave_time, services->cut_since) <= HEALING_TIME ||
            (bruit_status_is_out_of_reach(engine, member->name) && !(member->evidence & BRUIT_EVIDENCE_WITNESSED)));
}

bruit_time bruit_service_cut_since(const struct bruit_engine *engine)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    return services == NULL ? BRUIT_NEVER : services->cut_since;
}
