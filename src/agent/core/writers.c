/* Resolves the hashes of writers; see writers.h. */
#include "agent/core/writers.h"

#include "module/kv_observer.h"

#include <bruit/status.h>

#include <stdlib.h>

/* A table of this size takes some 50 kB. It grows further only for names that have written. */
#define SWEPT_CAPACITY_MIN 1024

struct br_writer_name {
    uint32_t hash;
    uint8_t size;
    bool is_ambiguous; /* two names have this hash, and we would rather name nobody than the wrong member */
    bool has_written;  /* only during a sweep */
    uint8_t *bytes;    /* owned. NULL: the member list was searched in vain */
};

_Static_assert(BRUIT_NAME_MAX <= UINT8_MAX, "`size` holds the longest name");

void br_writer_names_release(struct br_writer_names *names)
{
    for (size_t i = 0; i < names->count; i++)
        free(names->items[i].bytes);
    free(names->items);
    *names = (struct br_writer_names){0};
}

/* The place of the first item whose hash is not lower. */
static size_t find_writer_place(const struct br_writer_names *names, uint32_t hash)
{
    size_t low = 0, high = names->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (names->items[middle].hash < hash)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct br_writer_name *find_writer_item(const struct br_writer_names *names, uint32_t hash)
{
    size_t place = find_writer_place(names, hash);
    return place < names->count && names->items[place].hash == hash ? &names->items[place] : NULL;
}

/* Without this, a cluster that replaces its hosts every day would fill the table for ever. */
static void drop_names_without_writes(struct br_writer_names *names, const struct bruit_engine *engine)
{
    for (uint32_t position = 0, hash; (hash = br_kv_next_writer(engine, &position)) != 0;) {
        struct br_writer_name *item = find_writer_item(names, hash);
        if (item != NULL)
            item->has_written = true;
    }
    size_t kept = 0;
    for (size_t i = 0; i < names->count; i++) {
        struct br_writer_name item = names->items[i];
        if (!item.has_written) {
            free(item.bytes);
            continue;
        }
        item.has_written = false;
        names->items[kept++] = item;
    }
    names->count = kept;
}

/* A sweep must free half of the table, or the next one would follow at once. */
static bool reserve_writer_item(struct br_writer_names *names, const struct bruit_engine *engine)
{
    if (names->count < names->capacity)
        return true;
    if (names->capacity >= SWEPT_CAPACITY_MIN)
        drop_names_without_writes(names, engine);
    if (names->count < names->capacity / 2)
        return true;
    size_t capacity = names->capacity == 0 ? 8 : 2 * names->capacity;
    struct br_writer_name *items = realloc(names->items, capacity * sizeof *items);
    if (items == NULL)
        return false;
    names->items = items;
    names->capacity = capacity;
    return true;
}

/* Finds the item of a hash, or adds one without a name. Returns NULL without memory. */
static struct br_writer_name *ensure_writer_item(struct br_writer_names *names, const struct bruit_engine *engine,
                                                 uint32_t hash)
{
    struct br_writer_name *item = find_writer_item(names, hash);
    if (item != NULL || !reserve_writer_item(names, engine))
        return item;
    size_t place = find_writer_place(names, hash);
    item = &names->items[place];
    memmove(item + 1, item, (names->count++ - place) * sizeof *item);
    *item = (struct br_writer_name){.hash = hash};
    return item;
}

/* Without memory, the writer stays unknown. */
static void give_writer_name(struct br_writer_name *item, struct bruit_bytes name)
{
    if (item->bytes != NULL) {
        item->is_ambiguous |= !br_bytes_equal(name, br_bytes(item->bytes, item->size));
    } else if ((item->bytes = malloc(name.size)) != NULL) {
        memcpy(item->bytes, name.data, name.size);
        item->size = (uint8_t)name.size;
    }
}

void br_writer_names_note(struct br_writer_names *names, const struct bruit_engine *engine, struct bruit_bytes name)
{
    if (name.size == 0 || name.size > BRUIT_NAME_MAX)
        return;
    struct br_writer_name *item = ensure_writer_item(names, engine, br_kv_hash_writer(name));
    if (item != NULL)
        give_writer_name(item, name);
}

void br_writer_names_note_listed(struct br_writer_names *names, const struct bruit_engine *engine)
{
    struct bruit_status_member member;
    for (size_t at = 0; bruit_status_next(engine, &at, &member);)
        if (member.status != BRUIT_STATUS_ALIVE)
            br_writer_names_note(names, engine, member.name);
}

struct bruit_bytes br_writer_names_find(struct br_writer_names *names, const struct bruit_engine *engine,
                                        uint32_t writer)
{
    struct br_writer_name *item = find_writer_item(names, writer);
    if (item == NULL && writer != 0) {
        struct bruit_status_member member;
        item = ensure_writer_item(names, engine, writer);
        for (size_t at = 0; item != NULL && bruit_status_next(engine, &at, &member);)
            if (br_kv_hash_writer(member.name) == writer)
                give_writer_name(item, member.name);
    }
    return item == NULL || item->is_ambiguous ? br_bytes(NULL, 0) : br_bytes(item->bytes, item->size);
}
