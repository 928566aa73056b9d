/*
 * The whole-structure check of services: the tables are sorted, each grace has its timer, and our records equal our
 * services unless a repair is planned. It holds between any two calls of the engine.
 */
#include "module/service/core.h"

static void verify_absences(const struct br_services *services)
{
    for (uint32_t i = 0; i < services->absence_count; i++) {
        const struct br_absence *absence = &services->absences[i];
        BR_ASSERT(i == 0 || br_bytes_compare(br_buf_bytes(absence[-1].name), br_buf_bytes(absence->name)) < 0);
        BR_ASSERT(absence->grace_until == 0 || services->review_at <= absence->grace_until);
    }
    BR_ASSERT(services->cut_since == BRUIT_NEVER || services->review_at <= services->cut_until);
}

static void verify_changes(const struct br_services *services)
{
    const struct br_service_reader *reader = services->reader;
    uint32_t count = reader == NULL ? 0 : reader->changed_count;
    BR_ASSERT(services->is_tracking || count == 0);
    for (uint32_t i = 1; i < count; i++)
        BR_ASSERT(!br_bytes_equal(br_buf_bytes(reader->changed[i - 1]), br_buf_bytes(reader->changed[i])));
}

static void verify_own_records(const struct br_services *services)
{
    struct br_service_key key = {.size = 0};
    uint32_t count = 0;
    if (services->repair_at != BRUIT_NEVER || services->hold_until != 0)
        return;
    for (; br_service_key_next(services, br_service_own_name(services), &key); count++) {
        struct bruit_bytes id;
        (void)br_service_key_split(br_service_key_bytes(&key), &id);
        BR_ASSERT(count < services->own_count);
        const uint8_t *own = services->own[count]->data + BR_SERVICE_HEAD_SIZE;
        struct bruit_bytes record = br_service_record(services, br_service_key_bytes(&key));
        BR_ASSERT(br_bytes_equal(id, br_bytes_string(br_service_encoded_id(own))));
        BR_ASSERT(record.size <= services->own[count]->size - BR_SERVICE_HEAD_SIZE);
        BR_ASSERT(br_bytes_equal(record, br_bytes(own, record.size)));
    }
    BR_ASSERT(count == services->own_count);
}

size_t br_services_verify(const struct br_services *services)
{
    BR_ASSERT(!services->is_writing);
    BR_ASSERT(!services->is_leaving || services->own_count == 0);
    verify_absences(services);
    verify_changes(services);
    verify_own_records(services);
    return (size_t)services->absence_count + 4 * (size_t)services->own_count + br_service_names_verify(services);
}
