/* The members that a snapshot knows; see known.h. */
#include "agent/disk/known.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/siphash.h"

#include <bruit/cipher.h>

#include <stdio.h>
#include <stdlib.h>

struct wanted {
    const struct br_known *known;
    struct bruit_bytes name;
};

void br_known_init(struct br_known *known)
{
    *known = (struct br_known){0};
    br_alloc_init(&known->alloc, NULL, 0);
    br_table_init(&known->table, &known->alloc);
    /* Without a random key, names could be made to collide. */
    (void)bruit_entropy_os(NULL, known->hash_key, sizeof known->hash_key);
}

void br_known_fini(struct br_known *known)
{
    br_known_forget_all(known);
    br_alloc_free(&known->alloc, known->members, known->capacity * sizeof(void *));
    br_table_fini(&known->table);
}

static bool is_wanted(const void *context, uint32_t index)
{
    const struct wanted *wanted = context;
    return br_bytes_equal(wanted->name, br_known_name(wanted->known->members[index]));
}

static uint32_t find_index(const struct br_known *known, struct bruit_bytes name)
{
    struct wanted wanted = {.known = known, .name = name};
    return br_table_find(&known->table, br_siphash13(known->hash_key, name), is_wanted, &wanted);
}

struct br_known_member *br_known_find(const struct br_known *known, struct bruit_bytes name)
{
    uint32_t index = find_index(known, name);
    return index == BR_TABLE_NONE ? NULL : known->members[index];
}

static bool reserve_place(struct br_known *known)
{
    void *members = br_array_reserve(&known->alloc, known->members, &known->capacity, known->count + 1, sizeof(void *));
    if (members == NULL)
        return false;
    known->members = members;
    return br_table_reserve(&known->table, 1) == 0;
}

void br_known_put(struct br_known *known, struct bruit_bytes name, const char *addr, uint64_t failed_at_s)
{
    uint32_t index = find_index(known, name);
    if (index == BR_TABLE_NONE && known->count < BR_SNAPSHOT_NODES_MAX && reserve_place(known)) {
        struct br_known_member *member = calloc(1, sizeof *member + name.size);
        if (member == NULL)
            return;
        index = member->index = known->count;
        member->name_size = name.size;
        if (name.size > 0)
            memcpy(member->name, name.data, name.size);
        known->members[known->count++] = member;
        br_table_insert(&known->table, br_siphash13(known->hash_key, name), index);
    }
    if (index == BR_TABLE_NONE)
        return;
    (void)snprintf(known->members[index]->addr, sizeof known->members[index]->addr, "%s", addr);
    known->members[index]->failed_at_s = failed_at_s;
    known->members[index]->fate = (struct br_fate){0};
    known->members[index]->lost_at_s = known->members[index]->status_time = 0;
    known->members[index]->timeout_s = 0;
    known->members[index]->is_server = false;
    known->members[index]->zone.size = 0;
}

void br_known_set_zone(struct br_known_member *member, struct bruit_bytes zone)
{
    BR_ASSERT(zone.size <= sizeof member->zone.bytes);
    member->zone.size = (uint8_t)zone.size;
    if (zone.size > 0)
        memcpy(member->zone.bytes, zone.data, zone.size);
}

void br_known_forget(struct br_known *known, struct bruit_bytes name)
{
    uint32_t index = find_index(known, name);
    if (index == BR_TABLE_NONE)
        return;
    struct br_known_member *member = known->members[index], *last = known->members[known->count - 1];
    (void)br_table_remove(&known->table, br_siphash13(known->hash_key, name), index);
    if (last != member) {
        (void)br_table_replace(&known->table, br_siphash13(known->hash_key, br_known_name(last)), last->index, index);
        last->index = index;
        known->members[index] = last;
    }
    known->count--;
    free(member);
}

void br_known_forget_all(struct br_known *known)
{
    for (uint32_t i = 0; i < known->count; i++)
        free(known->members[i]);
    known->count = 0;
    br_table_fini(&known->table);
    br_table_init(&known->table, &known->alloc);
}
