/*
 * Tells newcomers whose services are in their grace (docs/internals/wire/watch.md, "The key Grace").
 *
 * A sync brings only the live members, and a disk does not say how the others have fared since. So a member that starts
 * would deny the services of one that restarts, while all others keep them in rotation. Each sync therefore carries
 * the absences in the phase GRACE. A newcomer takes those of which it has seen nothing itself.
 */
#include "codec/serf.h"
#include "module/remembered.h"
#include "module/service/core.h"

#define GRACE_SIZE 20

static bool describe_grace(const struct br_services *services, const struct br_absence *absence,
                           struct br_remembered *out)
{
    return absence->phase == BR_ABSENCE_GRACE &&
           br_remembered_find(bruit_host_engine(services->host), br_buf_bytes(absence->name), out) && out->has_failed;
}

int br_service_export_graces(void *self, struct bruit_document *document, const char *key, bool join)
{
    const struct br_services *services = self;
    struct br_remembered member;
    uint8_t piece[GRACE_SIZE + 8], grace[GRACE_SIZE];
    struct br_writer w;
    uint32_t count = 0;
    (void)key, (void)join;
    for (uint32_t i = 0; i < services->absence_count; i++)
        count += describe_grace(services, &services->absences[i], &member);
    if (count == 0)
        return 0;
    br_writer_init(&w, piece, sizeof piece);
    br_mp_write_array(&w, 3 * count);
    int status = bruit_document_write(document, br_writer_bytes(&w));
    for (uint32_t i = 0; i < services->absence_count && status == 0; i++) {
        const struct br_absence *absence = &services->absences[i];
        if (!describe_grace(services, absence, &member))
            continue;
        br_writer_init(&w, grace, sizeof grace);
        br_write_u64(&w, br_time_since(bruit_host_now(services->host), absence->until));
        br_write_u32(&w, absence->life);
        br_write_u64(&w, absence->horizon);
        br_writer_init(&w, piece, sizeof piece);
        br_mp_write_str(&w, br_bytes(grace, sizeof grace));
        BR_ASSERT(!w.failed);
        status = br_remembered_export(document, &member);
        if (status == 0)
            status = bruit_document_write(document, br_writer_bytes(&w));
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
        uint32_t life = br_read_u32(&r);
        uint64_t horizon = br_read_u64(&r);
        if (!r.failed && br_remembered_read(&member, key, value, BR_REMEMBERED_NO_WALL) && member.has_failed)
            br_service_adopt_grace(services, &member, left, life, horizon);
    }
}
