/*
 * Whether the services of a member count. That follows from its status, from a cut, and from its *absence*: an entry
 * that we keep for a member with records, from its failure until its records can be trusted again. A member without
 * records has one only for its grace.
 *
 * Services that have turned critical stay so while a record of the ended process is left. A record alone does not show
 * that, because a quick restart leaves the same ones, which pass. So a newcomer takes the word of its peers (grace.c).
 * A successor that continues a life counts as the same process. Stamps cannot tell its records from the old ones,
 * because we may have its new ones before we fail its predecessor.
 *
 *     from        to          when
 *     (none)      GRACE       it has crashed or announced a restart, so its host runs: the services keep their state
 *     (none)      GRACE       an early sync says so, and we have not seen the failure (grace.c); also from UNKNOWN
 *     (none)      DOWN        any other failure, or a leave
 *     (none)      DOWN        it joins a synced store that has its records, and so returns at once; also from UNKNOWN
 *     (none)      UNKNOWN     a sweep finds records of a member whose end we have not seen
 *     (none)      UNKNOWN     an early sync says that its services are critical, and we do not list it as live
 *     (none)      RENEWING    the same, and we list another life than the one that has ended; also from UNKNOWN
 *     DOWN        GRACE       the failure that has made them critical proves to be a crash; also from (none)
 *     GRACE       DOWN        the grace is over, a force-leave ends it, or a sync ends one that a sync began; to (none)
 *                             if it has no records
 *     GRACE       DOWN        we are cut off, and it has not crashed: its successor may run beyond the cut
 *     GRACE       RETURNED    it returns with tied services (tied.c), and we do not know its life yet
 *     RETURNED    (none)      we know it
 *     (none)      UNREACHED   we are cut off from it, and it has not failed yet
 *     UNREACHED   DOWN        it fails, for any cause: a grace keeps a state, and must not bring one back
 *     UNREACHED   UNHEARD     we have a majority again, which says nothing about this member; back with a new cut
 *     DOWN        UNHEARD     instead of STALE, if a cut had hidden it
 *     UNHEARD     STALE       it has answered, or is no suspect of a majority after UNHEARD_MAX; DOWN if it fails
 *     DOWN        RENEWING    it returns in a new life, or in one that we do not know yet: its services stay critical
 *     RENEWING    (none)      we are synced, and the new process has written all its records
 *     DOWN        STALE       it returns in the same life, or in one whose records we have had for a while. Those
 *                             may be outdated, so its services stay critical
 *     RENEWING    STALE       its life proves to be one of these two
 *     RENEWING    (none)      it has not told its life for BR_SERVICE_STALE_MAX, and has no tied services
 *     STALE       (none)      a comparison of stores has brought its records, or BR_SERVICE_STALE_MAX is over
 *     any other   (none)      it returns, or its records are gone
 */
#include "module/hearsay.h"
#include "module/service/presence.h"

/*
 * The records of release 0.3 name no life, so their stamps must tell old from new. That can err either way, so they
 * count after this time in any case.
 */
#define UNNAMED_RENEWAL_MAX (30 * BRUIT_SECOND)

/* Gossip keeps no order, so the records of a new process can come this long before its join. */
#define RECORD_LEAD_MAX BRUIT_SECOND
/* And the last records of one that has ended, this long after its end. */
#define RECORD_LAG_MAX (10 * BRUIT_SECOND)

/* So many rounds of gossip may lie between two copies of one verdict. */
#define COPY_ROUNDS_MAX 10

/* An empty name stands for all members. */
static bool may_have_records(const struct br_services *services, struct bruit_bytes name)
{
    return !bruit_kv_is_synced(bruit_host_engine(services->host)) ||
           (name.size == 0 ? br_kv_reserved_exists(services->kv) : br_service_has_records(services, name));
}

/* ------------------------------------------------------------------ members go and return */

void br_service_enter_phase(struct br_services *services, struct br_absence *absence, enum br_absence_phase phase,
                            bruit_time duration)
{
    absence->phase = (uint8_t)phase;
    absence->orphan_since = 0;
    absence->is_adopted = false;
    absence->until = br_time_add(bruit_host_now(services->host), duration);
    services->review_at = br_time_min(services->review_at, absence->until);
}

static bruit_time grace_of(const struct br_services *services)
{
    return br_status_grace(bruit_host_engine(services->host));
}

/* A force-leave may come before the verdict, or before its cause. */
static bruit_time grace_for(const struct br_services *services, struct bruit_bytes name)
{
    return br_service_is_listed_as_gone(services, name) ? 0 : grace_of(services);
}

static void on_member_gone(struct br_services *services, const struct bruit_member *member)
{
    uint32_t index;
    struct br_absence *absence = br_service_find_absence(services, member->name, &index);
    bool was_critical = absence != NULL && absence->phase != BR_ABSENCE_RETURNED;
    bool is_host_up = member->cause == BRUIT_CAUSE_CRASHED || member->cause == BRUIT_CAUSE_RESTARTED ||
                      (member->state == BRUIT_DEAD && br_host_is_restarting(services->host, member->node));
    /* Its successor joins in this same input. The records of that may be here already, so no stamp marks old ones. */
    if (member->cause == BRUIT_CAUSE_RESTARTED && !was_critical) {
        if (absence == NULL && br_service_has_records(services, member->name) &&
            (absence = br_service_add_absence(services, member->name, index)) != NULL)
            br_service_enter_phase(services, absence, BR_ABSENCE_GRACE, grace_of(services));
        return;
    }
    /* The check of any service may be an alias of this member. A cluster without services needs no grace. */
    bool needs_grace = is_host_up && may_have_records(services, br_bytes(NULL, 0));
    if (absence == NULL && (needs_grace || br_service_has_records(services, member->name)))
        absence = br_service_add_absence(services, member->name, index);
    if (absence == NULL)
        return;
    if (absence->phase != BR_ABSENCE_RENEWING) /* else an earlier process wrote the old records */
        absence->ended =
            (struct br_ended_process){.horizon = br_service_newest_stamp(services, member->name), .life = member->life};
    absence->has_crashed = member->cause == BRUIT_CAUSE_CRASHED;
    absence->outlived_at = 0;
    absence->is_belief = member->state == BRUIT_DEAD && !is_host_up && br_service_is_minority(services) &&
                         !(member->evidence & BRUIT_EVIDENCE_WITNESSED) &&
                         (absence->is_belief || absence->phase != BR_ABSENCE_RENEWING);
    absence->witnessed_at = member->evidence & BRUIT_EVIDENCE_WITNESSED ? bruit_host_now(services->host) : 0;
    absence->is_cause_awaited = !was_critical && member->state == BRUIT_DEAD && !is_host_up &&
                                member->cause != BRUIT_CAUSE_STALLED;
    bool may_run_beyond_cut = !absence->has_crashed && bruit_is_cut_off(bruit_host_engine(services->host));
    bruit_time grace = is_host_up && !was_critical && !may_run_beyond_cut ? grace_for(services, member->name) : 0;
    br_service_enter_phase(services, absence, grace > 0 ? BR_ABSENCE_GRACE : BR_ABSENCE_DOWN,
                           grace > 0 ? grace : BRUIT_NEVER);
    br_service_anticipate_cut(services, member->name);
}

/* Its services are hidden from now on, so its old records must not pass when it returns. */
void br_service_follow_dismissal(void *self, struct bruit_bytes name)
{
    struct br_services *services = self;
    struct br_absence *absence = br_service_find_absence(services, name, NULL);
    if (absence == NULL)
        return;
    absence->is_cause_awaited = false;
    absence->outlived_at = 0;
    if (absence->phase == BR_ABSENCE_GRACE)
        br_service_enter_phase(services, absence, BR_ABSENCE_GRACE, 0);
    br_service_note_change(services, name);
}

/*
 * Members that do not watch pass a verdict on without its cause, and their copy may be the first. A crash that comes
 * later than gossip takes, or after a cut, may also have followed the failure: a grace must not bring a state back.
 */
static void on_late_crash(struct br_services *services, const struct bruit_member *member)
{
    uint32_t index;
    struct br_absence *absence = br_service_find_absence(services, member->name, &index);
    bruit_time age = br_time_since(member->since, bruit_host_now(services->host));
    bool is_same_verdict = services->cut_since == BRUIT_NEVER &&
                           age <= COPY_ROUNDS_MAX * bruit_host_config(services->host)->gossip_interval;
    bruit_time left = is_same_verdict ? br_time_since(age, grace_for(services, member->name)) : 0;
    BR_ASSERT(member->state == BRUIT_DEAD && member->cause == BRUIT_CAUSE_CRASHED);
    bool gets_grace = left > 0 && (absence == NULL ? may_have_records(services, br_bytes(NULL, 0))
                                                   : absence->phase == BR_ABSENCE_DOWN && absence->is_cause_awaited);
    if (absence == NULL && gets_grace && (absence = br_service_add_absence(services, member->name, index)) != NULL)
        absence->ended.life = member->life;
    if (absence == NULL)
        return;
    absence->has_crashed = true;
    absence->is_cause_awaited = absence->is_belief = false;
    if (gets_grace)
        br_service_enter_phase(services, absence, BR_ABSENCE_GRACE, left);
}

/* All that we have missed is over one grace after our first sync. Later news is that of a member that has slept. */
static bool has_just_met(const struct br_services *services)
{
    return br_host_awaits_state(services->host) ||
           br_time_since(services->met_at, bruit_host_now(services->host)) <= grace_of(services);
}

/*
 * Our own grace holds too. The age alone would not do: no failure is dated before the start of the sender's clock.
 * A sleeper begins its grace late, and perhaps for an earlier life. So the word of an outage wins, in either order.
 */
void br_service_adopt_grace(struct br_services *services, const struct br_remembered *member, bruit_time left,
                            struct br_ended_process ended)
{
    uint32_t index;
    struct br_absence *absence = br_service_find_absence(services, member->name, &index);
    BR_ASSERT(member->has_failed);
    left = br_time_min(left, br_time_since(member->age, grace_of(services)));
    if (left == 0 || !has_just_met(services) ||
        (absence != NULL && (absence->phase != BR_ABSENCE_UNKNOWN || absence->ended.life != 0)) ||
        !br_remembered_adopt(bruit_host_engine(services->host), member))
        return;
    if (absence == NULL && (absence = br_service_add_absence(services, member->name, index)) == NULL)
        return;
    absence->ended = ended;
    br_service_enter_phase(services, absence, BR_ABSENCE_GRACE, left);
    absence->is_adopted = true;
    br_service_note_change(services, member->name);
}

static bool is_life_unknown(const struct br_services *services, const struct br_absence *absence, bruit_node node)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    return bruit_member_succession(engine, node, absence->ended.life) == BRUIT_PROCESS_UNKNOWN;
}

static void await_renewal(struct br_services *services, struct br_absence *absence, bruit_node node)
{
    br_service_enter_phase(services, absence, BR_ABSENCE_RENEWING, UNNAMED_RENEWAL_MAX);
    absence->life_due = is_life_unknown(services, absence, node)
                            ? br_time_add(bruit_host_now(services->host), BR_SERVICE_STALE_MAX)
                            : BRUIT_NEVER;
    services->awaits_sync |= br_service_awaits_first_records(services);
}

/* The member may be ourselves. We then keep the word only to pass it on, since others may join through us. */
void br_service_adopt_outage(struct br_services *services, struct bruit_bytes name, struct br_ended_process ended)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    uint32_t index;
    struct br_absence *absence = br_service_find_absence(services, name, &index);
    struct bruit_member member;
    BR_ASSERT(name.size > 0 && name.size <= BRUIT_NAME_MAX);
    if (absence != NULL && absence->is_adopted && ended.life != 0)
        br_service_enter_phase(services, absence, BR_ABSENCE_GRACE, 0);
    bool is_news = br_service_awaits_first_records(services) ||
                   (has_just_met(services) && br_service_has_records(services, name));
    if (!is_news || (absence != NULL && absence->phase != BR_ABSENCE_UNKNOWN) ||
        (absence == NULL && (absence = br_service_add_absence(services, name, index)) == NULL))
        return;
    absence->ended = ended;
    if (bruit_member_get(engine, bruit_member_find(engine, name), &member) != 0 ||
        (member.state != BRUIT_ALIVE && member.state != BRUIT_SUSPECT)) {
        absence->phase = BR_ABSENCE_UNKNOWN; /* its time begins with a sweep */
    } else if (br_service_needs_renewal(services, absence, &member)) {
        await_renewal(services, absence, member.node);
        services->review_at = 0; /* for ask_for_lives() */
        br_service_note_change(services, name);
    } else {
        br_service_remove_absence(services, absence);
    }
}

bool br_service_knows_outage(const struct br_services *services, const struct br_absence *absence)
{
    bool is_critical = absence->phase == BR_ABSENCE_DOWN || absence->phase == BR_ABSENCE_RENEWING ||
                       absence->phase == BR_ABSENCE_UNKNOWN;
    return is_critical && !absence->is_belief && absence->ended.life != 0 &&
           (br_service_awaits_first_records(services) || br_service_has_records(services, br_buf_bytes(absence->name)));
}

/* A new life may have run for long behind a cut. Only records that have just overtaken its join need no check. */
static bool may_records_be_outdated(const struct br_services *services, const struct br_absence *absence,
                                    const struct bruit_member *member)
{
    return !br_service_may_be_new_life(services, absence, member) ||
           (br_time_since(absence->record_at, bruit_host_now(services->host)) > RECORD_LEAD_MAX &&
            br_service_has_records(services, member->name));
}

void br_service_await_fresh_records(struct br_services *services, struct br_absence *absence)
{
    br_service_enter_phase(services, absence, BR_ABSENCE_STALE, BR_SERVICE_STALE_MAX);
    services->stale_since = br_time_min(services->stale_since, bruit_host_now(services->host));
}

/*
 * The absence of a member that joins, or NULL. If we have its records, it has been away, even if we have not seen it
 * go; they tell in which life. They have not passed until now, so nothing drops out. A store that is not synced meets
 * all members in this way, and its first sync brings their records.
 */
static struct br_absence *absence_at_return(struct br_services *services, const struct bruit_member *member)
{
    uint32_t index;
    struct br_absence *absence = br_service_find_absence(services, member->name, &index);
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    if (absence != NULL && absence->phase == BR_ABSENCE_UNKNOWN) {
        if (br_service_needs_renewal(services, absence, member))
            absence->phase = BR_ABSENCE_DOWN;
        else /* what a peer has told us is outdated */
            absence->ended = (struct br_ended_process){0};
    }
    if (absence != NULL &&
        (absence->phase < BR_ABSENCE_DOWN ||
         bruit_member_succession(engine, member->node, absence->ended.life) != BRUIT_PROCESS_UNNUMBERED))
        return absence;
    if (!bruit_kv_is_synced(engine) || !br_service_has_records(services, member->name) ||
        (absence == NULL && (absence = br_service_add_absence(services, member->name, index)) == NULL))
        return absence;
    absence->phase = BR_ABSENCE_DOWN;
    absence->ended.life = br_service_recorded_life(services, member);
    return absence;
}

static void on_member_back(struct br_services *services, const struct bruit_member *member)
{
    struct br_absence *absence = absence_at_return(services, member);
    if (absence == NULL)
        return;
    if (is_life_unknown(services, absence, member->node))
        services->review_at = 0; /* for ask_for_lives() */
    absence->is_back_from_cut = br_service_may_cut_explain(services, absence);
    absence->was_out_of_reach = false;
    if (absence->phase == BR_ABSENCE_DOWN && br_service_needs_renewal(services, absence, member))
        await_renewal(services, absence, member->node);
    else if (absence->phase <= BR_ABSENCE_RETURNED && is_life_unknown(services, absence, member->node) &&
             br_service_has_tied(services, member->name))
        br_service_enter_phase(services, absence, BR_ABSENCE_RETURNED, BRUIT_NEVER);
    else if (absence->phase != BR_ABSENCE_DOWN || !may_records_be_outdated(services, absence, member))
        br_service_remove_absence(services, absence);
    else if ((absence->is_back_from_cut || br_service_is_minority(services)) &&
             br_host_awaits_answer(services->host, member->node))
        br_service_await_answer(services, absence, member->node);
    else
        br_service_await_fresh_records(services, absence);
}

void br_service_follow_process(struct br_services *services, bruit_node node)
{
    struct bruit_member member;
    if (services->absence_count == 0 ||
        bruit_member_get(bruit_host_engine(services->host), node, &member) != 0)
        return;
    struct br_absence *absence = br_service_find_absence(services, member.name, NULL);
    if (absence != NULL && absence->phase == BR_ABSENCE_RETURNED && !is_life_unknown(services, absence, node)) {
        br_service_note_change(services, member.name);
        br_service_remove_absence(services, absence);
        return;
    }
    if (!br_host_awaits_answer(services->host, node))
        br_service_follow_answer(services, node);
    if (absence == NULL || absence->phase != BR_ABSENCE_RENEWING)
        return;
    br_service_note_change(services, member.name);
    if (!is_life_unknown(services, absence, node))
        absence->life_due = BRUIT_NEVER;
    if (br_service_needs_renewal(services, absence, &member))
        services->awaits_sync |= br_service_awaits_first_records(services);
    else if (may_records_be_outdated(services, absence, &member))
        br_service_await_fresh_records(services, absence);
    else
        br_service_remove_absence(services, absence);
}

/* A sweep can miss a running member in the list, between a prune and its refutation. That is no absence. */
static void drop_swept_absence(struct br_services *services, struct bruit_bytes name)
{
    struct br_absence *absence = br_service_find_absence(services, name, NULL);
    if (absence != NULL && absence->phase == BR_ABSENCE_UNKNOWN && absence->ended.life == 0)
        br_service_remove_absence(services, absence);
}

void br_service_follow_member(struct br_services *services, bruit_node node, uint32_t changes)
{
    struct bruit_member member;
    if (bruit_member_get(bruit_host_engine(services->host), node, &member) != 0)
        return;
    if (changes & BRUIT_CHANGE_FAILED || (member.state <= BRUIT_SUSPECT && !(changes & BRUIT_CHANGE_JOINED)))
        drop_swept_absence(services, member.name);
    if (member.is_self && changes & BRUIT_CHANGE_EVIDENCE)
        br_service_follow_cut(services);
    else if (!member.is_self && changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT))
        on_member_gone(services, &member);
    else if (!member.is_self && changes & BRUIT_CHANGE_JOINED)
        on_member_back(services, &member);
    else if (!member.is_self && changes & (BRUIT_CHANGE_EVIDENCE | BRUIT_CHANGE_CLEARED) &&
             (member.state == BRUIT_ALIVE || member.state == BRUIT_SUSPECT))
        br_service_follow_reach(services, &member);
    else if (changes & BRUIT_CHANGE_EVIDENCE && member.state == BRUIT_DEAD && member.cause == BRUIT_CAUSE_CRASHED)
        on_late_crash(services, &member);
    if (changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_EVIDENCE))
        br_service_follow_return(services);
    if (changes & BRUIT_CHANGE_SUSPECTED)
        br_service_follow_suspicion(services);
    /* During a cut a suspect can be out of reach, and is back when it refutes. */
    bool is_back = services->cut_since != BRUIT_NEVER && changes & BRUIT_CHANGE_CLEARED;
    if (is_back || changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT | BRUIT_CHANGE_EVIDENCE))
        br_service_note_change(services, member.name);
}

void br_service_follow_record(struct br_services *services, struct bruit_bytes name)
{
    struct br_absence *absence = br_service_find_absence(services, name, NULL);
    if (absence != NULL)
        absence->record_at = bruit_host_now(services->host);
    if (absence != NULL && absence->phase == BR_ABSENCE_RENEWING)
        services->review_at = 0; /* one review for all records of a message */
}

bruit_time br_service_review_deadline(const struct br_services *services)
{
    if (br_kv_reserved_fresh_since(services->kv) >= services->stale_since ||
        (services->awaits_sync && !br_service_awaits_first_records(services)))
        return 0;
    if (services->awaits_sync && bruit_kv_is_synced(bruit_host_engine(services->host)))
        return br_time_min(services->review_at, br_time_add(services->met_at, BR_SERVICE_STALE_MAX));
    return services->review_at;
}

/*
 * If only Serf agents reach a member, its life may never come, and nor may new records. We then go by its status, as
 * without watching. That would not do for a tied service, which promises to end with its process.
 */
static bool is_life_overdue(const struct br_services *services, const struct br_absence *absence)
{
    BR_ASSERT(absence->phase == BR_ABSENCE_RENEWING);
    return absence->life_due <= bruit_host_now(services->host) &&
           !br_service_has_tied(services, br_buf_bytes(absence->name));
}

/* Whether the records of a member that is back can be trusted. */
static bool are_records_current(const struct br_services *services, const struct br_absence *absence)
{
    if (absence->phase != BR_ABSENCE_STALE)
        return absence->phase == BR_ABSENCE_RENEWING &&
               (!br_service_has_old_records(services, absence) || is_life_overdue(services, absence));
    return absence->until <= bruit_host_now(services->host) ||
           absence->until - BR_SERVICE_STALE_MAX <= br_kv_reserved_fresh_since(services->kv);
}

static void ask_for_lives(struct br_services *services)
{
    bruit_time now = bruit_host_now(services->host);
    bool is_due = services->ask_at <= now;
    for (uint32_t i = 0; i < services->absence_count; i++) {
        const struct br_absence *absence = &services->absences[i];
        bruit_node node = bruit_member_find(bruit_host_engine(services->host), br_buf_bytes(absence->name));
        if (!br_host_awaits_answer(services->host, node) ||
            (absence->phase != BR_ABSENCE_UNHEARD && !is_life_unknown(services, absence, node)))
            continue;
        if (is_due) {
            br_host_ask_for_answer(services->host, node);
            if (absence->phase == BR_ABSENCE_UNHEARD)
                br_service_ask_around(services, absence, node);
            services->ask_at = br_time_add(now, BR_SERVICE_ASK_INTERVAL);
        }
        services->review_at = br_time_min(services->review_at, services->ask_at);
    }
}

void br_service_review_presence(struct br_services *services)
{
    bruit_time now = bruit_host_now(services->host);
    bool have_records_come = false;
    br_service_review_cut(services);
    services->review_at = services->cut_since == BRUIT_NEVER ? BRUIT_NEVER : services->cut_until;
    services->stale_since = BRUIT_NEVER;
    services->awaits_sync = false;
    for (uint32_t i = services->absence_count; i-- > 0;) {
        struct br_absence *absence = &services->absences[i];
        struct bruit_bytes name = br_buf_bytes(absence->name);
        bool is_due = absence->until <= now;
        absence->was_out_of_reach &= services->cut_since != BRUIT_NEVER;
        if (absence->phase == BR_ABSENCE_RENEWING && is_due) {
            absence->ended.horizon = 0;
            absence->until = BRUIT_NEVER;
        }
        if (absence->phase == BR_ABSENCE_UNHEARD && is_due)
            br_service_review_silence(services, absence);
        if (absence->phase == BR_ABSENCE_UNREACHED && services->cut_since == BRUIT_NEVER &&
            !br_service_is_written_off(services, name)) {
            br_service_remove_absence(services, absence);
        } else if (absence->phase == BR_ABSENCE_GRACE && is_due) {
            br_service_note_change(services, name);
            if (may_have_records(services, name))
                br_service_enter_phase(services, absence, BR_ABSENCE_DOWN, BRUIT_NEVER);
            else
                br_service_remove_absence(services, absence);
        } else if (are_records_current(services, absence)) {
            have_records_come = true;
            br_service_note_change(services, name);
            br_service_remove_absence(services, absence);
        } else if (absence->phase != BR_ABSENCE_UNKNOWN) {
            services->review_at = br_time_min(services->review_at, absence->until);
            services->awaits_sync |= absence->phase == BR_ABSENCE_RENEWING && br_service_awaits_first_records(services);
            if (absence->phase == BR_ABSENCE_STALE)
                services->stale_since = br_time_min(services->stale_since, absence->until - BR_SERVICE_STALE_MAX);
        }
    }
    ask_for_lives(services);
    if (have_records_come)
        br_service_follow_return(services);
}

/* ------------------------------------------------------------------ sweeps */

bool br_service_is_given_up(struct br_services *services, struct bruit_bytes name, enum bruit_status status)
{
    uint32_t index;
    struct br_absence *absence = br_service_find_absence(services, name, &index);
    bruit_time now = bruit_host_now(services->host);
    BR_ASSERT(status == BRUIT_STATUS_NONE || status == BRUIT_STATUS_FAILED);
    bool is_timed = absence != NULL && (absence->phase != BR_ABSENCE_UNKNOWN || absence->until != BRUIT_NEVER);
    if (is_timed && bruit_status_is_in_doubt(bruit_host_engine(services->host), name))
        return false;
    if (is_timed) /* one that we saw fail has been removed, after reconnect_timeout or by force */
        return status == BRUIT_STATUS_NONE && (absence->phase != BR_ABSENCE_UNKNOWN || absence->until <= now);
    /* We have not seen it fail. A disk may say when it did, but by the wall clock, so we count the time ourselves. */
    if (absence != NULL || (absence = br_service_add_absence(services, name, index)) != NULL) {
        absence->phase = BR_ABSENCE_UNKNOWN;
        absence->until = br_time_add(now, bruit_status_reconnect_timeout(bruit_host_engine(services->host)));
    }
    return false;
}

/* We may have slept through a return and a second end. The others then count reconnect_timeout from that one. */
void br_service_spare_later_process(struct br_services *services, struct bruit_bytes name)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    bruit_time now = bruit_host_now(services->host);
    struct bruit_status_member member;
    uint32_t index;
    struct br_absence *absence = br_service_find_absence(services, name, &index);
    if (!bruit_kv_is_synced(engine) ||
        (bruit_status_find(engine, name, &member) == 0 && br_time_since(member.leave_time, now) < RECORD_LAG_MAX))
        return;
    if (absence == NULL && (absence = br_service_add_absence(services, name, index)) != NULL)
        absence->phase = BR_ABSENCE_UNKNOWN;
    if (absence != NULL)
        absence->outlived_at = now;
}

bruit_time br_service_note_orphan(struct br_services *services, struct bruit_bytes name, bool is_orphan)
{
    uint32_t index;
    struct br_absence *absence = br_service_find_absence(services, name, &index);
    bruit_time now = bruit_host_now(services->host);
    if (absence == NULL && is_orphan && (absence = br_service_add_absence(services, name, index)) != NULL)
        absence->phase = BR_ABSENCE_UNKNOWN;
    if (absence == NULL)
        return 0;
    bruit_time kept = bruit_status_reconnect_timeout(bruit_host_engine(services->host));
    is_orphan &= absence->outlived_at == 0 || br_time_since(absence->outlived_at, now) >= kept;
    if (!is_orphan || absence->orphan_since == 0)
        absence->orphan_since = is_orphan ? now : 0;
    return is_orphan ? now - absence->orphan_since : 0;
}

void br_service_prune_absences(struct br_services *services)
{
    for (uint32_t i = services->absence_count; i-- > 0;)
        if (services->absences[i].phase >= BR_ABSENCE_DOWN &&
            !br_service_has_records(services, br_buf_bytes(services->absences[i].name)))
            br_service_remove_absence(services, &services->absences[i]);
}

/* ------------------------------------------------------------------ reading */

/* Its records are not those of the process that we list, and stay because their writer may run beyond a cut. */
static bool is_replaced_without_module(const struct br_services *services, struct bruit_bytes name)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    return br_status_is_name_contested(engine, name) &&
           br_host_lacks_module(services->host, bruit_member_find(engine, name)) &&
           br_service_has_records(services, name);
}

/* The absence that decides, or NULL. The reads that have waited for our first sync may come before its review. */
static const struct br_absence *absence_for_reads(const struct br_services *services, struct bruit_bytes name)
{
    const struct br_absence *absence = br_service_find_absence(services, name, NULL);
    if (absence == NULL || absence->phase != BR_ABSENCE_RENEWING)
        return absence;
    bool is_over = services->awaits_sync && !br_service_has_old_records(services, absence);
    return is_over || br_bytes_equal(name, br_service_own_name(services)) ? NULL : absence;
}

enum bruit_presence br_service_presence(const struct br_services *services,
                                        const struct bruit_status_member *member)
{
    BR_ASSERT(member->status != BRUIT_STATUS_LEFT);
    const struct br_absence *absence = absence_for_reads(services, member->name);
    if (absence != NULL && br_service_is_awaited_after_cut(absence))
        return BRUIT_OUT_OF_REACH;
    if (absence != NULL && absence->phase < BR_ABSENCE_DOWN)
        return absence->phase <= BR_ABSENCE_RETURNED ? BRUIT_PRESENT : BRUIT_ABSENT;
    if (br_service_is_hidden_by_cut(services, member, absence) || is_replaced_without_module(services, member->name))
        return BRUIT_OUT_OF_REACH;
    if (absence != NULL && absence->phase == BR_ABSENCE_UNREACHED && br_service_is_written_off(services, member->name))
        return BRUIT_ABSENT;
    return member->status >= BRUIT_STATUS_LEFT ? BRUIT_ABSENT : BRUIT_PRESENT;
}

bool br_service_is_between_processes(const struct br_services *services, struct bruit_bytes name)
{
    const struct br_absence *absence = br_service_find_absence(services, name, NULL);
    return absence != NULL && absence->phase <= BR_ABSENCE_RETURNED;
}

enum bruit_presence bruit_service_presence(const struct bruit_engine *engine, struct bruit_bytes member)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    struct bruit_status_member found;
    if (services == NULL || bruit_status_find(engine, member, &found) != 0 ||
        found.status == BRUIT_STATUS_LEFT)
        return BRUIT_ABSENT;
    return br_service_presence(services, &found);
}

int bruit_service_set_grace(struct bruit_engine *engine, bruit_time grace)
{
    if (bruit_engine_module(engine, &bruit_service_module) == NULL)
        return br_module_missing(engine, &bruit_service_module);
    br_status_set_grace(engine, grace);
    return 0;
}
