/*
 * Tells newcomers whose services are in their grace, and whose are critical (docs/internals/wire/watch.md, "The key
 * Grace").
 *
 * A sync brings only the live members, and a disk does not say how the others have fared since. So a member that starts
 * would deny the services of one that restarts, while all others keep them in rotation. Each sync therefore carries
 * the absences in the phase GRACE. A newcomer takes those of which it has seen nothing itself.
 *
 * Nor does a sync say how long a member was away that is back, and holds the records of its predecessor. So the sync of
 * a join also carries the *outages*: the members whose services are critical, each with the process that has ended.
 */
#include "codec/serf.h"
#include "module/remembered.h"
#include "module/service/core.h"

#define GRACE_SIZE 21
#define GRACE_OUTAGE 2u
/* A member that wakes has failed the ended ones by then, also those that had announced a restart. */
#define CATCHING_UP (30 * BRUIT_SECOND)

void br_service_note_stall(struct br_services *services, bruit_time gap)
{
    bruit_time now = bruit_host_now(services->host);
    bool is_same_sleep = br_time_since(services->woke_at, br_time_since(gap, now)) < CATCHING_UP;
    services->slept = is_same_sleep ? br_time_max(services->slept, gap) : gap;
    services->woke_at = now;
}

/*
 * What we tell others is left of a grace; 0 if nothing is. An end of which we have learnt just after a sleep may be as
 * old as that sleep, and its services may long be critical at the others.
 */
static bruit_time describe_grace(const struct br_services *services, const struct br_absence *absence,
                                 struct br_remembered *out)
{
    bruit_time now = bruit_host_now(services->host);
    if (absence->phase != BR_ABSENCE_GRACE ||
        !br_remembered_find(bruit_host_engine(services->host), br_buf_bytes(absence->name), out) || !out->has_failed)
        return 0;
    bruit_time failed_at = br_time_since(out->age, now), left = br_time_since(now, absence->until);
    bool may_be_late = failed_at >= services->woke_at && failed_at - services->woke_at < CATCHING_UP;
    return may_be_late ? br_time_since(services->slept, left) : left;
}

static int export_string(struct bruit_document *document, struct bruit_bytes string)
{
    uint8_t piece[BRUIT_NAME_MAX + 8];
    struct br_writer w;
    br_writer_init(&w, piece, sizeof piece);
    br_mp_write_str(&w, string);
    BR_ASSERT(!w.failed);
    return bruit_document_write(document, br_writer_bytes(&w));
}

static int export_end(struct bruit_document *document, struct br_ended_process ended, bruit_time left, uint8_t flags)
{
    uint8_t grace[GRACE_SIZE];
    struct br_writer w;
    br_writer_init(&w, grace, sizeof grace);
    br_write_u64(&w, left);
    br_write_u32(&w, ended.life);
    br_write_u64(&w, ended.horizon);
    br_write_u8(&w, flags);
    return export_string(document, br_writer_bytes(&w));
}

static int export_outage(struct bruit_document *document, const struct br_absence *absence)
{
    int status = export_string(document, br_buf_bytes(absence->name));
    if (status == 0)
        status = export_string(document, br_bytes_text(""));
    return status != 0 ? status : export_end(document, absence->ended, 0, GRACE_OUTAGE);
}

int br_service_export_graces(void *self, struct bruit_document *document, const char *key, bool join)
{
    const struct br_services *services = self;
    struct br_remembered member;
    uint8_t piece[8];
    struct br_writer w;
    uint32_t count = 0;
    (void)key;
    for (uint32_t i = 0; i < services->absence_count; i++)
        count += describe_grace(services, &services->absences[i], &member) > 0 ||
                 (join && br_service_knows_outage(services, &services->absences[i]));
    if (count == 0)
        return 0;
    br_writer_init(&w, piece, sizeof piece);
    br_mp_write_array(&w, 3 * count);
    int status = bruit_document_write(document, br_writer_bytes(&w));
    for (uint32_t i = 0; i < services->absence_count && status == 0; i++) {
        const struct br_absence *absence = &services->absences[i];
        bruit_time left = describe_grace(services, absence, &member);
        if (join && br_service_knows_outage(services, absence))
            status = export_outage(document, absence);
        else if (left > 0 && (status = br_remembered_export(document, &member)) == 0)
            status = export_end(document, absence->ended, left, 0);
    }
    return status;
}

void br_service_merge_graces(void *self, const struct bruit_document *document, bool join, bool active)
{
    struct br_services *services = self;
    struct bruit_bytes key, value, grace;
    struct br_remembered member;
    struct br_reader r;
    (void)join, (void)active;
    if (bruit_member_alive_count(bruit_host_engine(services->host)) > 1)
        services->met_at = br_time_min(services->met_at, bruit_host_now(services->host));
    br_reader_init(&r, bruit_document_find(document, "Grace"));
    if (br_reader_left(&r) == 0)
        return;
    struct br_mp_list list = br_mp_read_list(&r);
    while (br_serf_next_name(&list, &key) && br_serf_next_name(&list, &value) && br_serf_next_name(&list, &grace)) {
        br_reader_init(&r, grace);
        bruit_time left = br_read_u64(&r);
        struct br_ended_process ended;
        ended.life = br_read_u32(&r);
        ended.horizon = br_read_u64(&r);
        uint8_t flags = br_reader_left(&r) > 0 ? br_read_u8(&r) : 0;
        if (r.failed)
            continue;
        if (flags & GRACE_OUTAGE && key.size > 0 && key.size <= BRUIT_NAME_MAX)
            br_service_adopt_outage(services, key, ended);
        else if (br_remembered_read(&member, key, value, BR_REMEMBERED_NO_WALL) && member.has_failed)
            br_service_adopt_grace(services, &member, left, ended);
    }
}
