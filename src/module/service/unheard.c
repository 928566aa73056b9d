/*
 * The members that a cut has hidden, until each has answered again: the phases UNREACHED and UNHEARD of presence.c.
 * The end of a cut says only that a majority is back. So the services of each member wait for its own answer.
 */
#include "module/hearsay.h"
#include "module/remembered.h"
#include "module/service/presence.h"

/* A member that has stayed beyond a cut is a suspect by then. It ends the wait if pings keep getting lost. */
#define UNHEARD_MAX (10 * BRUIT_SECOND)

/* The empty name is in doubt in any minority, also after cut_off_timeout. */
bool br_service_is_minority(const struct br_services *services)
{
    return bruit_status_is_in_doubt(bruit_host_engine(services->host), br_bytes(NULL, 0));
}

bool br_service_is_listed_as_gone(const struct br_services *services, struct bruit_bytes name)
{
    struct bruit_status_member member;
    if (bruit_status_find(bruit_host_engine(services->host), name, &member) != 0)
        return br_status_is_pruned(bruit_host_engine(services->host), name);
    return member.status == BRUIT_STATUS_LEAVING || member.status == BRUIT_STATUS_LEFT;
}

/* Are we still a minority after cut_off_timeout? Short timeouts end before the verdicts. */
static bool is_cut_overdue(const struct br_services *services)
{
    return services->cut_since == BRUIT_NEVER && br_service_is_minority(services);
}

/* The services of a member that we do not reach turn critical before its verdict then, and after a force-leave. */
bool br_service_is_written_off(const struct br_services *services, struct bruit_bytes name)
{
    return is_cut_overdue(services) || br_status_is_written_off(bruit_host_engine(services->host), name) ||
           br_service_is_listed_as_gone(services, name);
}

/* The comparison that a join has begun may be over by now. */
static void accept_return(struct br_services *services, struct br_absence *absence, bruit_node node)
{
    BR_ASSERT(absence->phase == BR_ABSENCE_UNHEARD);
    br_kv_reserved_refresh(services->kv, node);
    br_service_await_fresh_records(services, absence);
}

/* A third member may bring old word of one that is still beyond the cut, and a majority says nothing of it at all. */
void br_service_await_answer(struct br_services *services, struct br_absence *absence, bruit_node node)
{
    br_service_enter_phase(services, absence, BR_ABSENCE_UNHEARD, UNHEARD_MAX);
    if (br_host_awaits_answer(services->host, node))
        services->review_at = services->ask_at = 0; /* for ask_for_lives() */
    else
        accept_return(services, absence, node);
}

/* A cut that ends before its verdicts has hidden as much as one that has failed the member. */
void br_service_follow_reach(struct br_services *services, const struct bruit_member *member)
{
    uint32_t index;
    struct br_absence *absence = br_service_find_absence(services, member->name, &index);
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    bool is_out_of_reach = bruit_status_is_out_of_reach(engine, member->name) && !br_status_is_never_cut_off(engine);
    BR_ASSERT(member->state == BRUIT_ALIVE || member->state == BRUIT_SUSPECT);
    if (is_out_of_reach && absence == NULL && br_service_has_records(services, member->name) &&
        (absence = br_service_add_absence(services, member->name, index)) != NULL) {
        absence->ended.life = member->life;
        br_service_enter_phase(services, absence, BR_ABSENCE_UNREACHED, BRUIT_NEVER);
    } else if (is_out_of_reach && absence != NULL && absence->phase == BR_ABSENCE_UNHEARD) {
        br_service_enter_phase(services, absence, BR_ABSENCE_UNREACHED, BRUIT_NEVER);
    } else if (!is_out_of_reach && absence != NULL && absence->phase == BR_ABSENCE_UNREACHED) {
        absence->is_back_from_cut = !br_service_is_written_off(services, member->name);
        br_service_await_answer(services, absence, member->node);
        br_service_note_change(services, member->name);
    }
}

void br_service_follow_answer(void *self, bruit_node node)
{
    struct br_services *services = self;
    if (services->absence_count == 0)
        return;
    struct br_absence *absence =
        br_service_find_absence(services, bruit_member_name(bruit_host_engine(services->host), node), NULL);
    if (absence != NULL && absence->phase == BR_ABSENCE_UNHEARD)
        accept_return(services, absence, node);
}

/* A suspect either fails or refutes, but that can take long. So can the probes of a minority. */
void br_service_review_silence(struct br_services *services, struct br_absence *absence)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    bruit_node node = bruit_member_find(engine, br_buf_bytes(absence->name));
    struct bruit_member member;
    if (br_service_is_minority(services) ||
        (bruit_member_get(engine, node, &member) == 0 && member.state == BRUIT_SUSPECT))
        absence->until = br_time_add(bruit_host_now(services->host), BR_SERVICE_ASK_INTERVAL);
    else
        accept_return(services, absence, node);
}

/* The first ping went only to the member itself, because few lines are broken. */
void br_service_ask_around(struct br_services *services, const struct br_absence *absence, bruit_node node)
{
    BR_ASSERT(absence->phase == BR_ABSENCE_UNHEARD);
    if (bruit_host_now(services->host) + UNHEARD_MAX >= absence->until + BR_SERVICE_ASK_INTERVAL)
        br_host_ask_through_relay(services->host, node);
}
