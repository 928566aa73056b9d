/*
 * One service on one node, as the catalogue has it: a small entry that shares the encoded record with the store.
 *
 * The record has a reference count and never changes, so its texts are valid for as long as the instance is, whatever
 * happens to the store. The ID, name and tags are read in place; a reader of other fields decodes the record.
 */
#ifndef BR_AGENT_CATALOG_INSTANCE_H
#define BR_AGENT_CATALOG_INSTANCE_H

#include "codec/service.h"
#include "module/service_cursor.h"

/* What a reader has derived from an instance and its node. */
struct br_catalog_memo {
    const void *kind;
    uint64_t node_index; /* the newer of the node's modify_index and checks_index */
    size_t size;
    struct br_catalog_service *service; /* private: the instance has room for one pointer only */
    uint8_t audience;                   /* which credentials the reader may see */
    uint8_t bytes[];
};

struct br_catalog_instance {
    const struct br_catalog_node *node;
    struct br_buf *record; /* held */
    union {                /* private */
        struct br_catalog_service *service;
        struct br_catalog_memo *memo;
    } link;
    uint64_t create_index;
    uint64_t modify_index;     /* of the definition */
    uint64_t checks_index;     /* of the definition and its own checks */
    uint32_t address_hash;     /* private: addresses.c */
    uint32_t own_health : 2;   /* enum bruit_health: the worst of its own checks */
    uint32_t health : 2;       /* the worst of its checks and its node's */
    uint32_t last_health : 2;  /* the same, if a node that is out of reach counts as alive */
    uint32_t is_drained : 1;   /* one of its own checks is that of a maintenance */
    uint32_t has_memo : 1;     /* private */
    uint32_t tags_offset : 24; /* private: in the record. A query with a tag reads those of a whole service */
};

_Static_assert(sizeof(struct br_catalog_instance) <= 56, "one more field costs each instance 16 bytes of the heap");

/* The service with its own checks only. It and its lists lie in `space`, and its texts in the record. */
const struct bruit_service *br_instance_decode(const struct br_catalog_instance *instance,
                                               struct br_decoded_service *space);

/* Whether the instance has the tag, without regard to case. */
bool br_instance_has_tag(const struct br_catalog_instance *instance, const char *tag);

/* Any reader may replace the memo of an instance. The instance frees it with free(). */
void br_instance_set_memo(const struct br_catalog_instance *instance, struct br_catalog_memo *memo);

/* ------------------------------------------------------------------ for the owner of the catalogue */

/*
 * Holds `stored`, which is the record of `service`; if that is NULL, encodes a record with `alloc`. `extra_size` bytes
 * follow the instance. Returns NULL without memory.
 */
struct br_catalog_instance *br_instance_new(struct br_alloc *alloc, const struct br_catalog_node *node,
                                            const struct bruit_service *service, struct br_buf *stored,
                                            size_t extra_size);
void br_instance_free(struct br_alloc *alloc, struct br_catalog_instance *instance); /* NULL is fine */

enum { BR_CHANGED_CHECKS = 1, BR_CHANGED_DEFINITION = 2, BR_CHANGED_ALL = 3 };

/* How two versions of an instance differ. `old` may be NULL. */
unsigned br_instance_compare(const struct br_catalog_instance *old, const struct br_catalog_instance *fresh);

/* ------------------------------------------------------------------ fields that need no decoding */

static inline struct bruit_bytes br_instance_bytes(const struct br_catalog_instance *instance)
{
    return br_bytes(instance->record->data + BR_SERVICE_HEAD_SIZE, instance->record->size - BR_SERVICE_HEAD_SIZE);
}

static inline const char *br_instance_id(const struct br_catalog_instance *instance)
{
    return br_service_encoded_id(br_instance_bytes(instance).data);
}

static inline const char *br_instance_name(const struct br_catalog_instance *instance)
{
    return br_service_next_text(br_instance_id(instance));
}

static inline const char *br_instance_address(const struct br_catalog_instance *instance)
{
    return br_service_next_text(br_instance_name(instance));
}

/* The first tag; br_service_next_text() gives the others. */
static inline const char *br_instance_tags(const struct br_catalog_instance *instance, size_t *count)
{
    *count = br_service_encoded_tag_count(br_instance_bytes(instance).data);
    return (const char *)instance->record->data + instance->tags_offset;
}

/* NULL if it has none. */
static inline struct br_catalog_memo *br_instance_memo(const struct br_catalog_instance *instance)
{
    return instance->has_memo ? instance->link.memo : NULL;
}

/* The service that lists the instance. A snapshot does not keep it. */
static inline struct br_catalog_service *br_instance_service(const struct br_catalog_instance *instance)
{
    return instance->has_memo ? instance->link.memo->service : instance->link.service;
}

/* Returns the worst check, or NULL. It leaves out the one with the ID `except`, and sets maintenance apart. */
const struct bruit_check *br_worst_check(const struct bruit_check *checks, size_t count, const char *except,
                                         const struct bruit_check **maintenance);

/* A health in the words of the journal and the page. `worst` may be NULL. */
static inline const char *br_health_word(bool is_in_maintenance, const struct bruit_check *worst)
{
    return is_in_maintenance ? "maintenance" : bruit_health_text(worst != NULL ? worst->health : BRUIT_HEALTH_PASSING);
}

#endif
