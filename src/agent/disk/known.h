/* The members that a snapshot knows, by name. */
#ifndef BR_AGENT_DISK_KNOWN_H
#define BR_AGENT_DISK_KNOWN_H

#include "base/table.h"
#include "module/partition/remembered.h"

/* As many members as an engine may have; a file with more was not written by one. */
#define BR_SNAPSHOT_NODES_MAX 65536

struct br_known_zone {
    uint8_t size; /* 0: it has none */
    uint8_t bytes[BR_REMEMBERED_ZONE_MAX];
};

struct br_known_member {
    char addr[BRUIT_ADDR_TEXT_MAX > 280 ? BRUIT_ADDR_TEXT_MAX : 280]; /* a host name may stand there, too */
    uint64_t failed_at_s;                                             /* 0: it is alive */
    uint64_t lost_at_s;                                               /* see `loss_age` of struct br_remembered; or 0 */
    uint64_t status_time;                                             /* as in struct br_remembered */
    uint32_t timeout_s;                                               /* likewise */
    bool is_server;                                                   /* likewise */
    struct br_fate fate;
    struct br_known_zone zone;
    uint32_t index;
    size_t name_size;
    uint8_t name[];
};

struct br_known {
    struct br_alloc alloc;
    struct br_table table; /* names to indices of `members` */
    uint8_t hash_key[16];
    struct br_known_member **members; /* owned */
    uint32_t count, capacity;
};

void br_known_init(struct br_known *known);
void br_known_fini(struct br_known *known);

/* NULL if the name is unknown. */
struct br_known_member *br_known_find(const struct br_known *known, struct bruit_bytes name);

/* Adds or replaces a member, without a fate, zone or other times. Without room or memory a new one stays unknown. */
void br_known_put(struct br_known *known, struct bruit_bytes name, const char *addr, uint64_t failed_at_s);
/* `zone` has at most BR_REMEMBERED_ZONE_MAX bytes. */
void br_known_set_zone(struct br_known_member *member, struct bruit_bytes zone);
/* The last member takes the index of the forgotten one. */
void br_known_forget(struct br_known *known, struct bruit_bytes name);
void br_known_forget_all(struct br_known *known);

static inline struct bruit_bytes br_known_name(const struct br_known_member *member)
{
    return (struct bruit_bytes){member->name, member->name_size};
}

static inline struct bruit_bytes br_known_zone(const struct br_known_member *member)
{
    return (struct bruit_bytes){member->zone.bytes, member->zone.size};
}

#endif
