/*
 * Services that are bound to the process of their member, and end with it: *tied* services (BRUIT_SERVICE_TIED).
 *
 * The other services of a crashed member may still run, so the member stays present during its grace. A tied one
 * is critical meanwhile, and also afterwards, while its record names an earlier run ID. Consul's clients derive
 * the health of an instance from its checks, so the reader adds a check that says what has happened.
 */
#include "module/service/core.h"

bool br_service_is_tied(struct bruit_bytes record)
{
    struct bruit_service service;
    return br_service_decode(record, &service, NULL) && service.flags & BRUIT_SERVICE_TIED;
}

bool br_service_has_tied(const struct br_services *services, struct bruit_bytes name)
{
    struct br_service_key key;
    key.size = 0;
    while (name.size > 0 && br_service_key_next(services, name, &key))
        if (br_service_is_tied(br_service_record(services, br_service_key_bytes(&key))))
            return true;
    return false;
}

/* Called only for a member whose services count. If it has an absence all the same, its process has ended and it
 * is in its grace. */
static bool has_tied_process_ended(const struct br_services *services, struct bruit_bytes name)
{
    const struct bruit_engine *engine = bruit_host_engine(services->host);
    uint32_t life = br_service_decode_life(br_service_record(services, br_service_key_bytes(&services->reader->key)));
    return br_service_find_absence(services, name) != NULL ||
           bruit_member_succession(engine, bruit_member_find(engine, name), life) == BRUIT_PROCESS_REPLACED;
}

void br_service_judge_tie(struct br_services *services, struct bruit_bytes name)
{
    struct br_service_reader *reader = services->reader;
    struct bruit_service *service = &reader->service;
    BR_ASSERT(service->flags & BRUIT_SERVICE_TIED);
    BR_ASSERT(br_service_lists_size(service) + sizeof(struct bruit_check) <= reader->lists_size);
    if (!has_tied_process_ended(services, name))
        return;
    if (service->check_count == BRUIT_SERVICE_ITEMS_MAX) /* a longer list could not be encoded again */
        service->check_count--;
    const size_t prefix_size = sizeof BR_SERVICE_ENDED_PREFIX - 1;
    memcpy(reader->ended_id, BR_SERVICE_ENDED_PREFIX, prefix_size);
    memcpy(reader->ended_id + prefix_size, service->id, strlen(service->id) + 1);
    const struct bruit_check ended = {.id = reader->ended_id,
                                      .name = "Process",
                                      .type = "process",
                                      .interval = "",
                                      .timeout = "",
                                      .notes = "",
                                      .output = "The process of the member has ended",
                                      .health = BRUIT_HEALTH_CRITICAL};
    /* The checks are the last of the lists. */
    memcpy((uint8_t *)reader->lists + br_service_lists_size(service), &ended, sizeof ended);
    service->check_count++;
    reader->encoded = NULL;
}
