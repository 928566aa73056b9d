/* When a cut begins and ends for the readers of services, and which members it hides. */
#include "base/bytes.h"
#include "member/reach.h"
#include "module/hearsay.h"
#include "module/service/presence.h"

/* Members return one by one. So a cut still counts for this time after half of them are back. */
#define HEALING_TIME (5 * BRUIT_SECOND)

/* Would we be cut off if all suspects failed too? The status module knows that only when the last one has. */
static bool is_cut_suspected(const struct br_services *services)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    struct bruit_member member;
    struct bruit_reach reach;
    uint32_t suspects = 0;
    bruit_reach_get(engine, &reach);
    if (reach.reached == reach.total || !br_is_majority(reach.reached, reach.total))
        return false;
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;)
        suspects += bruit_member_get(engine, node, &member) == 0 && member.state == BRUIT_SUSPECT &&
                    !br_host_is_restarting(services->host, node) && !bruit_status_is_out_of_reach(engine, member.name);
    return suspects >= reach.reached || !br_is_majority(reach.reached - suspects, reach.total);
}

static void begin_cut(struct br_services *services, bruit_time until)
{
    BR_ASSERT(until > bruit_host_now(services->host));
    if (br_status_is_never_cut_off(bruit_host_engine(services->host)))
        return;
    services->cut_since = br_time_min(services->cut_since, bruit_host_now(services->host));
    services->cut_until = until;
    services->review_at = br_time_min(services->review_at, until);
    for (uint32_t i = 0; i < services->absence_count; i++)
        services->absences[i].was_out_of_reach |=
            bruit_status_is_out_of_reach(bruit_host_engine(services->host), br_buf_bytes(services->absences[i].name));
    br_service_note_all_changed(services);
}

bool br_service_may_cut_explain(const struct br_services *services, const struct br_absence *absence)
{
    bool is_old =
        absence->witnessed_at != 0 && br_time_since(absence->witnessed_at, services->cut_since) > HEALING_TIME;
    return services->cut_since != BRUIT_NEVER && !absence->has_crashed && !is_old;
}

/* Without a roll call, the members behind a cut fail one by one, and the first must not pass for gone meanwhile. */
void br_service_anticipate_cut(struct br_services *services, struct bruit_bytes failed)
{
    if (services->cut_since == BRUIT_NEVER && bruit_status_is_in_doubt(bruit_host_engine(services->host), failed) &&
        is_cut_suspected(services))
        begin_cut(services, bruit_host_now(services->host) + HEALING_TIME);
}

void br_service_follow_suspicion(struct br_services *services)
{
    if (services->cut_since != BRUIT_NEVER || services->absence_count == 0 || !is_cut_suspected(services))
        return;
    for (uint32_t i = 0; i < services->absence_count; i++)
        br_service_anticipate_cut(services, br_buf_bytes(services->absences[i].name));
}

static void end_graces_of_restarts(struct br_services *services)
{
    struct bruit_status_member member;
    for (uint32_t i = 0; i < services->absence_count; i++) {
        struct br_absence *absence = &services->absences[i];
        if (absence->phase == BR_ABSENCE_GRACE &&
            bruit_status_find(bruit_host_engine(services->host), br_buf_bytes(absence->name), &member) == 0 &&
            member.status == BRUIT_STATUS_FAILED && member.cause != BRUIT_CAUSE_CRASHED) {
            br_service_enter_phase(services, absence, BR_ABSENCE_DOWN, BRUIT_NEVER);
            absence->was_out_of_reach = true;
        }
    }
}

/*
 * A restart that finds some of the remembered members missing is like the end of a cut: they may be on their way. Above
 * all those that have announced a restart, although they do not count as out of reach.
 */
void br_service_follow_cut(struct br_services *services)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    struct bruit_reach reach;
    bruit_reach_get(engine, &reach);
    if (reach.is_cut_off)
        end_graces_of_restarts(services);
    bool has_just_missed = br_remembered_has_just_missed(engine);
    bool has_timed_out = !reach.is_cut_off && !has_just_missed && br_service_is_minority(services);
    if (services->cut_until == BRUIT_NEVER && has_timed_out) /* no healing time: the lost members are written off */
        services->cut_until = services->review_at = bruit_host_now(services->host);
    else if (services->cut_until == BRUIT_NEVER || reach.reached < reach.total || has_just_missed)
        begin_cut(services, reach.is_cut_off ? BRUIT_NEVER : bruit_host_now(services->host) + HEALING_TIME);
}

bool br_service_is_awaited_after_cut(const struct br_absence *absence)
{
    return absence->is_back_from_cut && absence->phase >= BR_ABSENCE_RENEWING && absence->phase <= BR_ABSENCE_STALE;
}

void br_service_follow_return(struct br_services *services)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    struct bruit_status_counts counts;
    struct bruit_reach reach;
    bruit_status_counts(engine, &counts);
    if (services->cut_since == BRUIT_NEVER || services->cut_until == BRUIT_NEVER || counts.failed > 0)
        return;
    for (uint32_t i = 0; i < services->absence_count; i++)
        if (br_service_is_awaited_after_cut(&services->absences[i]))
            return;
    bruit_reach_get(engine, &reach);
    if (reach.reached == reach.total)
        services->cut_until = services->review_at = bruit_host_now(services->host);
}

void br_service_review_cut(struct br_services *services)
{
    bruit_time now = bruit_host_now(services->host);
    if (services->cut_since != BRUIT_NEVER && services->cut_until <= now && is_cut_suspected(services))
        services->cut_until = now + HEALING_TIME;
    if (services->cut_since != BRUIT_NEVER && services->cut_until <= now) {
        services->cut_since = BRUIT_NEVER;
        br_service_note_all_changed(services);
    }
}

/*
 * A member that witnesses had found dead before the cut is not merely out of reach. One that restarts or refuses during
 * the cut does not count for a majority, but may well run on the other side. Nobody tells us when a failure stops
 * counting, so it goes on to count here until the cut is over.
 */
bool br_service_is_hidden_by_cut(const struct br_services *services, const struct bruit_status_member *member,
                                 const struct br_absence *absence)
{
    BR_ASSERT(absence == NULL || br_bytes_equal(br_buf_bytes(absence->name), member->name));
    if (services->cut_since == BRUIT_NEVER || br_status_is_written_off(bruit_host_engine(services->host), member->name))
        return false;
    bool has_failed = member->status == BRUIT_STATUS_FAILED;
    bool is_old = has_failed && br_time_since(member->leave_time, services->cut_since) > HEALING_TIME;
    if (bruit_status_is_out_of_reach(bruit_host_engine(services->host), member->name) ||
        (has_failed && member->cause != BRUIT_CAUSE_CRASHED && absence != NULL && absence->was_out_of_reach))
        return !(is_old && member->evidence & BRUIT_EVIDENCE_WITNESSED);
    return has_failed && member->cause != BRUIT_CAUSE_CRASHED &&
           (member->leave_time >= services->cut_since ||
            br_status_is_beyond_cut(bruit_host_engine(services->host), member->name));
}

bruit_time bruit_service_cut_since(const struct bruit_engine *engine)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    return services == NULL ? BRUIT_NEVER : services->cut_since;
}
