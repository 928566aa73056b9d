/*
 * The hooks of the service module, and the removal of records that their member cannot remove itself.
 *
 *     the member                        its records are    and are deleted
 *     is alive                          shown              only by itself
 *     has failed                        see presence.c     only on an operator's order
 *     has left                          hidden             by itself, or else by a sweep, unless it has joined since
 *     is not listed                     hidden             by a sweep, once it has been away for reconnect_timeout
 *     came back without this module     shown              by the first member that it answers
 *
 * A wrong deletion heals, because a live member restores its records (own.c). But no member finds its services
 * until then. So we delete nothing while we are in a minority, or just after a pause of this process. In a settled
 * cluster the module has no timer.
 */
#include "module/partition/lookup.h"
#include "module/service/core.h"

/* A sweep waits this long, and at random up to SWEEP_SPREAD more for each member. So one member usually deletes
 * the records before the others begin. */
#define SWEEP_DELAY (60 * BRUIT_SECOND)
#define SWEEP_SPREAD (10 * BRUIT_SECOND)

/* Gossip repeats a refutation for about this long, so we cannot miss it in a shorter pause of this process. */
#define SWEEP_STALL_MIN BRUIT_SECOND

/* Far from the low bits, which the modules of programs are likely to use. */
#define SERVICE_CAPABILITY 64

static enum bruit_status status_of_name(const struct br_services *services, struct bruit_bytes name)
{
    struct bruit_status_member member;
    return bruit_status_find(bruit_host_engine(services->host), name, &member) == 0 ? member.status : BRUIT_STATUS_NONE;
}

static void schedule_service_sweep(struct br_services *services)
{
    if (services->sweep_at != BRUIT_NEVER || !br_kv_reserved_exists(services->kv))
        return;
    bruit_time spread = SWEEP_SPREAD * bruit_member_alive_count(bruit_host_engine(services->host));
    services->sweep_at =
        br_time_add(bruit_host_now(services->host), SWEEP_DELAY + bruit_host_random_below(services->host, spread + 1));
}

/* Heartbeats have no acks, but each member's identity names its modules reliably. */
static bool beats_without_module(const struct br_services *services, struct bruit_bytes name)
{
    return bruit_host_config(services->host)->detector == BRUIT_DETECTOR_HEARTBEAT &&
           br_host_lacks_module(services->host, bruit_member_find(bruit_host_engine(services->host), name));
}

/* We may have missed the return of a member. The delay of the sweep begins anew, so that a sync can tell us before
 * we delete its records. */
static void postpone_service_sweep(struct br_services *services)
{
    if (services->sweep_at == BRUIT_NEVER)
        return;
    services->sweep_at = BRUIT_NEVER;
    schedule_service_sweep(services);
}

/* In a minority we do not even sweep members that have left: they may have refuted that on the other side. */
static bool may_be_in_a_minority(const struct br_services *services)
{
    return services->cut_since != BRUIT_NEVER || br_kv_is_in_minority(services->kv);
}

/*
 * The time counts from the first sweep that finds the member away. Its leave may be only a moment old, so it gets
 * SWEEP_DELAY to refute that. A member that has failed may return for as long as it is listed.
 */
static bool may_sweep_member(struct br_services *services, struct bruit_bytes name, enum bruit_status status)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    bruit_time now = bruit_host_now(services->host);
    if (status == BRUIT_STATUS_ALIVE || status == BRUIT_STATUS_LEAVING)
        return status == BRUIT_STATUS_ALIVE;
    struct br_absence *absence = br_service_note_absence(services, name);
    if (absence == NULL)
        return false;
    if (br_status_is_leave_outdated(engine, name))
        status = BRUIT_STATUS_FAILED;
    bool has_left = status == BRUIT_STATUS_LEFT || (status == BRUIT_STATUS_NONE && br_status_is_pruned(engine, name));
    bruit_time kept = has_left ? SWEEP_DELAY : br_time_max(absence->timeout, SWEEP_DELAY);
    absence->sweep_from = br_time_min(absence->sweep_from, br_time_add(now, kept));
    return absence->sweep_from <= now && status != BRUIT_STATUS_FAILED && !bruit_status_is_in_doubt(engine, name);
}

static void sweep_service_records(struct br_services *services)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    struct br_service_key key = {.size = 0};
    bool may_delete = bruit_member_alive_count(engine) > 1 && !may_be_in_a_minority(services);
    services->sweep_at = BRUIT_NEVER;
    while (br_service_key_next(services, br_bytes(NULL, 0), &key)) {
        struct bruit_bytes id, name = br_service_key_split(br_service_key_bytes(&key), &id);
        enum bruit_status status = status_of_name(services, name);
        if (status == BRUIT_STATUS_ALIVE && !beats_without_module(services, name))
            continue;
        if (!may_sweep_member(services, name, status) || !may_delete ||
            !br_service_delete(services, br_service_key_bytes(&key)))
            schedule_service_sweep(services);
    }
    services->review_at = 0; /* an absence ends with its last record */
}

bool br_service_remove_foreign(struct bruit_engine *engine, struct bruit_bytes member, const char *id, bruit_time now)
{
    struct br_services *services = bruit_engine_module(engine, &bruit_service_module);
    struct br_service_key key;
    BR_ASSERT(id[0] != 0); /* without the member's own record, which has its checks, the other services could pass */
    br_service_key_make(&key, member, id);
    bruit_host_input(services->host, now);
    return br_service_delete(services, br_service_key_bytes(&key));
}

static void on_catalog_key(struct br_services *services, struct bruit_bytes key)
{
    struct br_external_path path;
    services->catalog_keys |= BR_KEYS_CHANGED;
    br_service_follow_mark(services, key);
    if (br_is_external_key(key))
        services->catalog_keys |= BR_KEYS_EXTERNAL;
    if (services->catalog_keys & BR_KEYS_EXTERNAL && br_external_find_subject(key, &path))
        br_service_note_external(services, &path);
}

/* While all names are in lower case, one lookup tells whether a member hides an external node. */
static void note_capitals(struct br_services *services, struct bruit_bytes name)
{
    for (size_t i = 0; i < name.size; i++)
        services->has_met_capitals |= name.data[i] >= 'A' && name.data[i] <= 'Z';
}

static void on_service_record(void *self, struct bruit_bytes key)
{
    struct br_services *services = self;
    if (key.size == 0) {
        br_service_note_all_changed(services);
        return;
    }
    if (!br_kv_is_reserved(key)) {
        on_catalog_key(services, key);
        return;
    }
    struct bruit_bytes id, name = br_service_key_split(key, &id);
    note_capitals(services, name); /* a member that had failed before our start never joins */
    br_service_note_record(services, name, id);
    struct br_absence *absence = br_service_find_absence(services, name);
    if (absence != NULL)
        services->review_at = 0; /* one review for all records of a message */
    if (services->is_writing)
        return;
    if (br_bytes_equal(name, br_service_own_name(services))) {
        br_service_repair_soon(services);
        return;
    }
    /* A record of an absent member has changed: another member has swept it, or the member itself has been back.
     * We restart its time until the sweep, so that a sync can tell us which. */
    if (absence != NULL)
        absence->sweep_from = BRUIT_NEVER;
    if (status_of_name(services, name) != BRUIT_STATUS_ALIVE)
        schedule_service_sweep(services);
}

static void on_service_member(void *self, bruit_node node, uint32_t changes)
{
    struct br_services *services = self;
    if (changes & BRUIT_CHANGE_JOINED)
        note_capitals(services, bruit_member_name(bruit_host_engine(services->host), node));
    if (services->is_unannounced && (changes & BRUIT_CHANGE_PEER))
        services->repair_at = 0;
    /* This member may end a partition, or our time alone, and bring news of members that we take for gone. */
    if (changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_CLEARED) &&
        (may_be_in_a_minority(services) || bruit_member_alive_count(bruit_host_engine(services->host)) == 2))
        postpone_service_sweep(services);
    br_service_follow_member(services, node, changes);
    if (changes & (BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT | BRUIT_CHANGE_PEER))
        schedule_service_sweep(services);
}

static void on_service_process(void *self, bruit_node node)
{
    struct br_services *services = self;
    struct bruit_bytes name = bruit_member_name(bruit_host_engine(services->host), node);
    if (br_service_has_tied(services, name) || br_service_has_concurrent(services, name))
        br_service_note_change(services, name);
    /* The new process may be a Serf agent, which never deletes the old records. Its ack would show that to
     * on_serviceless(), so we ping it now; our next probe of it may be a whole round away. */
    struct br_service_key key;
    key.size = 0;
    if (!bruit_host_is_peer(services->host, node) && name.size > 0 && br_service_key_next(services, name, &key))
        br_host_ask_for_answer(services->host, node);
    if (node == bruit_member_self(bruit_host_engine(services->host)))
        br_service_follow_own_life(services);
    else
        br_service_follow_process(services, name);
}

/* Serf agents drop the capabilities from gossip, so only a member's own ack proves that it lacks the module. */
static void on_serviceless(void *self, bruit_node node)
{
    struct br_services *services = self;
    if (!br_kv_reserved_exists(services->kv))
        return;
    struct br_service_key key = {.size = 0};
    struct bruit_bytes name = bruit_member_name(bruit_host_engine(services->host), node);
    while (status_of_name(services, name) == BRUIT_STATUS_ALIVE && br_service_key_next(services, name, &key))
        (void)br_service_delete(services, br_service_key_bytes(&key)); /* the next ack repeats it */
}

static void on_service_stall(void *self, bruit_time gap)
{
    if (gap >= SWEEP_STALL_MIN)
        postpone_service_sweep(self);
}

static bruit_time service_repair_deadline(const struct br_services *services)
{
    bruit_time next = br_time_min(services->repair_at, services->hold_until != 0 ? services->hold_until : BRUIT_NEVER);
    return next != BRUIT_NEVER && br_service_may_write(services) ? next : BRUIT_NEVER;
}

static bruit_time service_deadline(const void *self)
{
    const struct br_services *services = self;
    bruit_time next =
        br_time_min(br_time_min(services->review_at, services->sweep_at), service_repair_deadline(services));
    return next <= bruit_host_now(services->host) ? 0 : next;
}

static void on_service_time(void *self)
{
    struct br_services *services = self;
    BR_ASSERT(!services->is_writing);
    if (service_repair_deadline(services) <= bruit_host_now(services->host))
        br_service_repair(services);
    if (services->sweep_at <= bruit_host_now(services->host))
        sweep_service_records(services);
    if (services->review_at <= bruit_host_now(services->host))
        br_service_review_presence(services);
}

/* A member that leaves removes its services at once, however long the flush of its writes lasts. */
static void remove_services_at_leave(struct br_services *services)
{
    services->is_leaving = true;
    services->hold_until = 0;
    br_service_own_fini(services);
    br_service_repair(services);
}

static void on_service_stop(void *self, enum bruit_stop_kind kind)
{
    struct br_services *services = self;
    uint32_t write_count = services->write_count;
    bool had_tied = br_service_has_tied(services, br_service_own_name(services));
    if (kind == BRUIT_STOP_LEAVE)
        remove_services_at_leave(services);
    else if (kind == BRUIT_STOP_RESTART) /* after a failure, readers make tied services critical, as after a crash */
        br_service_end_own_process(services);
    if (had_tied && services->write_count != write_count)
        br_kv_reserved_owe_removal(services->kv);
}

/* The run ID survives an announced restart, so other members would not see that this process has ended. We must
 * remove the services that are bound to it ourselves. */
static void on_service_restart(void *self)
{
    on_service_stop(self, BRUIT_STOP_RESTART);
}

static int init_services(void *self, struct bruit_host *host)
{
    struct br_services *services = self;
    services->host = host;
    services->alloc = br_host_alloc(host);
    services->kv = br_kv_of(bruit_host_engine(host));
    if (services->kv == NULL || bruit_engine_module(bruit_host_engine(host), &bruit_status_module) == NULL)
        return BRUIT_ENOENT;
    services->repair_at = services->sweep_at = services->review_at = services->cut_since = BRUIT_NEVER;
    services->grace = BRUIT_SERVICE_GRACE_DEFAULT;
    br_kv_reserved_listen(services->kv, on_service_record, services);
    br_host_set_on_dismissal(host, br_service_follow_dismissal);
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .on_restart = on_service_restart,
                                                        .on_stop = on_service_stop,
                                                        .on_stall = on_service_stall,
                                                        .on_non_peer = on_serviceless,
                                                        .on_process = on_service_process});
}

static void fini_services(void *self)
{
    struct br_services *services = self;
    if (services->kv == NULL)
        return;
    br_kv_reserved_listen(services->kv, NULL, NULL);
    br_service_own_fini(services);
    br_service_reader_fini(services);
    br_service_names_drop(services);
    br_service_absences_fini(services);
}

const struct bruit_module bruit_service_module = {
    .struct_size = sizeof bruit_service_module,
    .name = "service",
    .state_size = sizeof(struct br_services),
    .capability = SERVICE_CAPABILITY,
    .init = init_services,
    .fini = fini_services,
    .on_member = on_service_member,
    .deadline = service_deadline,
    .on_time = on_service_time,
};
