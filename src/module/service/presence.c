/*
 * Whether the services of a member count. The first row that applies decides:
 *
 *     the member                                                   its services
 *     is out of reach in a partition (partition.c), and has not crashed  are unknown
 *     has crashed or announced a restart, less than the grace ago  keep their state; tied ones are critical (tied.c)
 *     has failed or left                                           are critical, or gone
 *     is live, was critical, and an earlier run's record is left   are critical
 *     is live                                                      have their own state
 *
 * The member list alone cannot tell the second and the fourth row. A member that is back has the same old, passing
 * records after a quick restart as after a long outage. So we keep an *absence* for a member, from its failure
 * until neither row can apply.
 *
 * No reader can know whether a record is current: an instance that has ended behind a partition passes from its
 * member's return until the next anti-entropy. Waiting for that would take the member's healthy instances out as long.
 *
 * Timer: `review_at`, for the end of a grace, of the wait for a member's run ID (its *life*), and of a partition.
 */
#include "base/array.h"
#include "base/num.h"
#include "module/partition/lookup.h"
#include "module/service/core.h"

/*
 * How long we wait for the run ID of a member that has returned, before we trust its old records. Serf agents
 * relay a return without the ID. If only they reach the member, neither the ID nor new records may ever come.
 */
#define LIFE_WAIT_MAX (3 * BRUIT_SECOND)

/* ------------------------------------------------------------------ the table of absences */

/* The place that the name has, or would have. */
static uint32_t index_of_absence(const struct br_services *services, struct bruit_bytes name)
{
    uint32_t low = 0, high = services->absence_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (br_bytes_compare(br_buf_bytes(services->absences[middle].name), name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct br_absence *br_service_find_absence(const struct br_services *services, struct bruit_bytes name)
{
    uint32_t index = index_of_absence(services, name);
    bool is_found =
        index < services->absence_count && br_bytes_equal(br_buf_bytes(services->absences[index].name), name);
    return is_found ? &services->absences[index] : NULL;
}

struct br_absence *br_service_note_absence(struct br_services *services, struct bruit_bytes name)
{
    struct br_absence *absence = br_service_find_absence(services, name);
    if (absence != NULL)
        return absence;
    struct br_absence *items = br_array_reserve(services->alloc, services->absences, &services->absence_capacity,
                                                services->absence_count + 1, sizeof *items);
    if (items == NULL)
        return NULL;
    services->absences = items;
    struct br_buf *copy = br_buf_new(services->alloc, name);
    if (copy == NULL)
        return NULL;
    uint32_t index = index_of_absence(services, name);
    memmove(&items[index + 1], &items[index], (services->absence_count++ - index) * sizeof *items);
    items[index] = (struct br_absence){.name = copy, .sweep_from = BRUIT_NEVER};
    items[index].timeout = br_status_reconnect_timeout_of(bruit_host_engine(services->host), name);
    return &items[index];
}

static void remove_absence(struct br_services *services, struct br_absence *absence)
{
    struct br_absence *last = &services->absences[--services->absence_count];
    BR_ASSERT(absence <= last);
    br_buf_drop(services->alloc, absence->name);
    memmove(absence, absence + 1, (size_t)(last - absence) * sizeof *absence);
}

void br_service_absences_fini(struct br_services *services)
{
    while (services->absence_count > 0)
        remove_absence(services, &services->absences[services->absence_count - 1]);
    br_alloc_free(services->alloc, services->absences, services->absence_capacity * sizeof *services->absences);
}

/* ------------------------------------------------------------------ the end of an absence */

static void review_by(struct br_services *services, bruit_time time)
{
    services->review_at = br_time_min(services->review_at, time);
}

/* An empty name stands for all members. */
static bool may_have_records(const struct br_services *services, struct bruit_bytes name)
{
    struct br_service_key key;
    key.size = 0;
    return !bruit_kv_is_synced(bruit_host_engine(services->host)) || br_service_key_next(services, name, &key);
}

/* Has an earlier process of this live member written one of its records, or is it too early to tell? */
static bool has_old_records(struct br_services *services, const struct bruit_member *member)
{
    bruit_time wait_end = br_time_add(member->since, LIFE_WAIT_MAX);
    struct br_service_key key;
    key.size = 0;
    while (br_service_key_next(services, member->name, &key)) {
        struct bruit_bytes record = br_service_record(services, br_service_key_bytes(&key));
        enum bruit_succession succession =
            bruit_member_succession(bruit_host_engine(services->host), member->node, br_service_decode_life(record));
        if (succession == BRUIT_PROCESS_UNKNOWN && bruit_host_now(services->host) < wait_end) {
            review_by(services, wait_end);
            return true;
        }
        /* A service that is bound to its process must not outlive it, so it waits for the run ID without a time
         * limit. */
        if (succession == BRUIT_PROCESS_REPLACED || (succession == BRUIT_PROCESS_UNKNOWN && br_service_is_tied(record)))
            return true;
    }
    return false;
}

/* Does the absence of a live member go on? If its services had turned critical, it does until the old records are
 * replaced. If it is back within its grace, it does until we know its run ID, for the sake of the services that
 * are bound to its process. */
static bool lasts_after_return(struct br_services *services, struct br_absence *absence,
                               const struct bruit_member *member)
{
    if (absence->grace_until == 0)
        return has_old_records(services, member);
    absence->grace_until = BRUIT_NEVER;
    return bruit_member_succession(bruit_host_engine(services->host), member->node, absence->life) ==
           BRUIT_PROCESS_UNKNOWN;
}

/* May remove the absence. */
static void review_absence(struct br_services *services, struct br_absence *absence)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    struct bruit_bytes name = br_buf_bytes(absence->name);
    struct bruit_member member;
    if (bruit_member_get(engine, bruit_member_find(engine, name), &member) == 0 &&
        (member.state == BRUIT_ALIVE || member.state == BRUIT_SUSPECT)) {
        if (!lasts_after_return(services, absence, &member)) {
            br_service_note_change(services, name);
            remove_absence(services, absence);
        }
    } else if (absence->grace_until > bruit_host_now(services->host)) {
        review_by(services, absence->grace_until);
    } else {
        if (absence->grace_until != 0)
            br_service_note_change(services, name);
        absence->grace_until = 0;
        if (!may_have_records(services, name))
            remove_absence(services, absence);
    }
}

void br_service_review_presence(struct br_services *services)
{
    br_service_review_partition(services);
    services->review_at = services->cut_since == BRUIT_NEVER ? BRUIT_NEVER : services->cut_until;
    for (uint32_t i = services->absence_count; i-- > 0;)
        review_absence(services, &services->absences[i]);
}

/* ------------------------------------------------------------------ members go and return */

/* The default grace lasts longer than a partition can go unnoticed, which depends on the suspicion timeout and on
 * watch_window. */
static bruit_time service_grace(const struct br_services *services)
{
    const struct bruit_config *config = bruit_host_config(services->host);
    uint32_t count = (uint32_t)bruit_member_count(bruit_host_engine(services->host));
    bruit_time suspicion = br_num_suspicion_timeout(config->suspicion_mult, count, config->probe_interval);
    return services->grace != BRUIT_SERVICE_GRACE_DEFAULT ? services->grace
                                                          : br_time_max(suspicion, 2 * config->watch_window);
}

/* A member whose services are critical already gets no new grace, because that would make them pass again. */
static void on_member_gone(struct br_services *services, const struct bruit_member *member)
{
    struct br_absence *absence = br_service_find_absence(services, member->name);
    bool is_host_up = member->cause == BRUIT_CAUSE_CRASHED || member->cause == BRUIT_CAUSE_RESTARTED ||
                      (member->state == BRUIT_DEAD && br_host_is_restarting(services->host, member->node));
    bruit_time grace = is_host_up && (absence == NULL || absence->grace_until != 0) ? service_grace(services) : 0;
    /* The new process joins in this same input. Even with a grace of 0, its services must not turn critical in
     * between. */
    if (member->cause == BRUIT_CAUSE_RESTARTED && absence == NULL)
        grace = br_time_max(grace, 1);
    /* A member without records gets a grace too, because another member's service may have an alias check on it. */
    if (!may_have_records(services, grace > 0 ? br_bytes(NULL, 0) : member->name) && absence == NULL)
        return;
    if ((absence = br_service_note_absence(services, member->name)) == NULL)
        return;
    absence->life = member->life;
    absence->timeout = br_status_reconnect_timeout_of(bruit_host_engine(services->host), member->name);
    absence->grace_until = grace > 0 ? br_time_add(bruit_host_now(services->host), grace) : 0;
    if (grace > 0)
        review_by(services, absence->grace_until);
}

/*
 * If a member joins and we already have its records, it has been away, even if we have not seen it go. Its records
 * must not pass before we know that they are current; they have not passed until now either. A store that is not
 * synced skips this: it meets all members in this way, and its initial sync brings their current records.
 */
static void on_member_back(struct br_services *services, const struct bruit_member *member)
{
    bool was_away = bruit_kv_is_synced(bruit_host_engine(services->host)) && may_have_records(services, member->name);
    struct br_absence *absence =
        was_away ? br_service_note_absence(services, member->name) : br_service_find_absence(services, member->name);
    if (absence == NULL)
        return;
    absence->sweep_from = BRUIT_NEVER;
    review_absence(services, absence);
    if (br_service_find_absence(services, member->name) != NULL) /* its ack tells its run ID */
        br_host_ask_for_answer(services->host, member->node);
}

void br_service_follow_member(struct br_services *services, bruit_node node, uint32_t changes)
{
    struct bruit_member member;
    if (bruit_member_get(bruit_host_engine(services->host), node, &member) != 0)
        return;
    if (member.is_self && changes & BRUIT_CHANGE_EVIDENCE)
        br_service_follow_partition(services);
    else if (!member.is_self && changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT))
        on_member_gone(services, &member);
    else if (!member.is_self && changes & BRUIT_CHANGE_JOINED)
        on_member_back(services, &member);
    if (changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_EVIDENCE))
        br_service_follow_return(services);
    /* During a partition a suspect can be out of reach, and is back when it refutes. */
    bool is_back = services->cut_since != BRUIT_NEVER && changes & BRUIT_CHANGE_CLEARED;
    bool may_change_mark = changes & BRUIT_CHANGE_UPDATED && br_service_catalog_keys(services) & BR_KEYS_TAG_MARKS;
    if (is_back || may_change_mark ||
        changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT | BRUIT_CHANGE_EVIDENCE))
        br_service_note_change(services, member.name);
}

void br_service_follow_process(struct br_services *services, struct bruit_bytes name)
{
    struct br_absence *absence = br_service_find_absence(services, name);
    if (absence != NULL)
        review_absence(services, absence);
}

/* A failed member was forced out, or no longer counts for a majority. Its grace ends, so that its old records do
 * not pass when it returns. A partition no longer hides its services either. */
void br_service_follow_dismissal(void *self, struct bruit_bytes name)
{
    struct br_services *services = self;
    struct br_absence *absence = br_service_find_absence(services, name);
    if (absence != NULL)
        absence->grace_until = 0;
    if (absence != NULL || services->cut_since != BRUIT_NEVER)
        br_service_note_change(services, name);
}

/* ------------------------------------------------------------------ reading */

enum bruit_presence br_service_presence(const struct br_services *services, const struct bruit_status_member *member)
{
    BR_ASSERT(member->status != BRUIT_STATUS_LEFT);
    const struct br_absence *absence = br_service_find_absence(services, member->name);
    if (br_service_partition_hides(services, member))
        return BRUIT_OUT_OF_REACH;
    if (absence != NULL)
        return absence->grace_until != 0 ? BRUIT_PRESENT : BRUIT_ABSENT;
    return member->status == BRUIT_STATUS_FAILED ? BRUIT_ABSENT : BRUIT_PRESENT;
}

enum bruit_presence bruit_service_presence(const struct bruit_engine *engine, struct bruit_bytes member)
{
    const struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    struct bruit_status_member found;
    if (services == NULL || bruit_status_find(engine, member, &found) != 0 || found.status == BRUIT_STATUS_LEFT)
        return br_service_has_external_node(engine, member) ? BRUIT_PRESENT : BRUIT_ABSENT;
    return br_service_presence(services, &found);
}

int bruit_service_set_grace(struct bruit_engine *engine, bruit_time grace)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    if (services == NULL)
        return br_module_missing(engine, &bruit_service_module);
    services->grace = grace;
    return 0;
}
