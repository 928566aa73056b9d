/* Creates, reads and compares instances; see instance.h. */
#include "agent/catalog/instance.h"

#include "agent/catalog/outage.h"
#include "base/check.h"

#include <stdlib.h>
#include <strings.h>

#define ASCII_CASE_BIT 0x20

const struct bruit_service *br_instance_decode(const struct br_catalog_instance *instance,
                                               struct br_decoded_service *space)
{
    bool is_valid = br_service_decode(br_instance_bytes(instance), &space->service, space->lists);
    BR_ASSERT(is_valid);
    return &space->service;
}

bool br_instance_has_tag(const struct br_catalog_instance *instance, const char *tag)
{
    size_t count;
    for (const char *own = br_instance_tags(instance, &count); count-- > 0; own = br_service_next_text(own))
        if ((own[0] | ASCII_CASE_BIT) == (tag[0] | ASCII_CASE_BIT) && strcasecmp(own, tag) == 0)
            return true;
    return false;
}

void br_instance_set_memo(const struct br_catalog_instance *instance, struct br_catalog_memo *memo)
{
    struct br_catalog_instance *holder = (struct br_catalog_instance *)instance;
    memo->service = br_instance_service(holder);
    free(br_instance_memo(holder));
    holder->link.memo = memo;
    holder->has_memo = true;
}

static struct br_buf *encode_record(struct br_alloc *alloc, const struct bruit_service *service)
{
    struct br_buf *record = br_buf_space(alloc, BR_SERVICE_HEAD_SIZE + br_service_encode(service, NULL));
    if (record != NULL)
        (void)br_service_encode(service, record->data + BR_SERVICE_HEAD_SIZE); /* the size is known */
    return record;
}

struct br_catalog_instance *br_instance_new(struct br_alloc *alloc, const struct br_catalog_node *node,
                                            const struct bruit_service *service, struct br_buf *stored,
                                            size_t extra_size)
{
    struct br_buf *record = stored != NULL ? br_buf_hold(stored) : encode_record(alloc, service);
    struct br_catalog_instance *instance = record != NULL ? malloc(sizeof *instance + extra_size) : NULL;
    if (instance == NULL) {
        br_buf_drop(alloc, record);
        return NULL;
    }
    const char *tags = br_service_encoded_tags(record->data + BR_SERVICE_HEAD_SIZE);
    BR_ASSERT(record->size <= 0xffffff);
    *instance = (struct br_catalog_instance){
        .node = node,
        .record = record,
        .own_health = br_checks_health(service->checks, service->check_count, BRUIT_HEALTH_PASSING) & 3,
        .is_drained = br_checks_have_maintenance(service->checks, service->check_count),
        .tags_offset = (size_t)(tags - (const char *)record->data) & 0xffffff};
    BR_ASSERT(stored == NULL || br_instance_id(instance) == service->id);
    return instance;
}

void br_instance_free(struct br_alloc *alloc, struct br_catalog_instance *instance)
{
    if (instance == NULL)
        return;
    br_buf_drop(alloc, instance->record);
    free(br_instance_memo(instance));
    free(instance);
}

struct encoded_parts {
    struct bruit_bytes definition, checks;
};

/* The run ID behind the checks is in neither part, or each restart of a member would wake blocking queries. */
static struct encoded_parts split_record(const struct br_catalog_instance *instance)
{
    struct br_decoded_service space;
    const uint8_t *bytes = br_instance_bytes(instance).data;
    size_t end = br_service_encode(br_instance_decode(instance, &space), NULL);
    space.service.check_count = 0;
    size_t middle = br_service_encode(&space.service, NULL);
    return (struct encoded_parts){br_bytes(bytes + 1, middle - 1), /* the first byte counts the checks */
                                  br_bytes(bytes + middle, end - middle)};
}

unsigned br_instance_compare(const struct br_catalog_instance *old, const struct br_catalog_instance *fresh)
{
    if (old == NULL)
        return BR_CHANGED_ALL;
    if (br_bytes_equal(br_instance_bytes(old), br_instance_bytes(fresh)))
        return 0;
    struct encoded_parts a = split_record(old), b = split_record(fresh);
    return (br_bytes_equal(a.definition, b.definition) ? 0u : BR_CHANGED_DEFINITION) |
           (br_bytes_equal(a.checks, b.checks) ? 0u : BR_CHANGED_CHECKS);
}

const struct bruit_check *br_worst_check(const struct bruit_check *checks, size_t count, const char *except,
                                         const struct bruit_check **maintenance)
{
    const struct bruit_check *worst = NULL;
    *maintenance = NULL;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(checks[i].type, "maintenance") == 0)
            *maintenance = &checks[i];
        else if ((worst == NULL || checks[i].health > worst->health) && strcmp(checks[i].id, except) != 0)
            worst = &checks[i];
    }
    return worst;
}
