/* The table of absences, sorted by name. presence.c says what they mean. */
#include "module/service/presence.h"

struct br_absence *br_service_find_absence(const struct br_services *services, struct bruit_bytes name,
                                           uint32_t *index)
{
    uint32_t low = 0, high = services->absence_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (br_bytes_compare(br_buf_bytes(services->absences[middle].name), name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (index != NULL)
        *index = low;
    bool is_found =
        low < services->absence_count && br_bytes_equal(br_buf_bytes(services->absences[low].name), name);
    return is_found ? &services->absences[low] : NULL;
}

struct br_absence *br_service_add_absence(struct br_services *services, struct bruit_bytes name, uint32_t index)
{
    BR_ASSERT(index <= services->absence_count);
    const size_t item = sizeof *services->absences;
    if (services->absence_count == services->absence_capacity) {
        uint32_t capacity = 2 * services->absence_capacity + 4;
        void *more = bruit_host_resize(services->host, services->absences, services->absence_capacity * item,
                                       capacity * item);
        if (more == NULL)
            return NULL;
        services->absences = more;
        services->absence_capacity = capacity;
    }
    struct br_buf *copy = br_buf_new(br_host_alloc(services->host), name);
    if (copy == NULL)
        return NULL;
    struct br_absence *absence = &services->absences[index];
    memmove(absence + 1, absence, (services->absence_count++ - index) * item);
    *absence = (struct br_absence){.name = copy, .until = BRUIT_NEVER, .phase = BR_ABSENCE_DOWN};
    return absence;
}

void br_service_remove_absence(struct br_services *services, struct br_absence *absence)
{
    BR_ASSERT(absence < services->absences + services->absence_count);
    br_buf_drop(br_host_alloc(services->host), absence->name);
    services->absence_count--;
    memmove(absence, absence + 1,
            (size_t)(services->absences + services->absence_count - absence) * sizeof *absence);
}

void br_service_absences_fini(struct br_services *services)
{
    while (services->absence_count > 0)
        br_service_remove_absence(services, &services->absences[services->absence_count - 1]);
    br_alloc_free(br_host_alloc(services->host), services->absences,
                  services->absence_capacity * sizeof *services->absences);
}
