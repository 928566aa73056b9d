/*
 * See indexes.h. A run begins above the earlier ones by the higher of two numbers:
 *
 *     the file `consul-index`              which the earlier runs have kept ahead of what they showed
 *     the time plus the cluster's writes   for an agent without a disk, or with a new one
 *
 * Each change takes one index, and nearly each is a write of the cluster. The time covers the rest, such as failures.
 */
#include "agent/consul/indexes.h"

#include "agent/catalog/feature.h"
#include "agent/core/gate.h"
#include "agent/disk/file.h"
#include "base/time.h"
#include "module/kv_hidden.h"
#include "module/kv_version.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Some clients read an index into 31 bits. So neither a wrong clock nor a busy past may use them up. */
#define INDEX_EPOCH (UINT64_C(1767225600) * BRUIT_SECOND) /* 2026 */
#define INDEX_TICK (500 * BRUIT_MILLISECOND)
#define TICKS_MAX (UINT64_C(1) << 30) /* until 2043 */
#define WRITES_MAX (UINT64_C(1) << 28)
/* A write of a service can move the catalogue twice. */
#define INDEXES_PER_WRITE 2

/* A restart skips at most so many indexes, and the agent writes its file once for so many. */
#define RESERVED_AHEAD 32768

#define DELETES_KEPT 1024

struct br_delete {
    uint64_t index;
    uint8_t size;       /* of `start` */
    uint8_t start[119]; /* of the key. A longer prefix that begins so is taken to match */
};

static uint64_t higher(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* ------------------------------------------------------------------ earlier runs */

/* The caller releases the path, which is empty without a data directory. */
static struct br_blob path_of_reserve(const struct br_options *options)
{
    struct br_blob path = BR_BLOB_EMPTY;
    if (br_options_has_data(options))
        br_blob_printf(&path, "%s/consul-index", options->data_dir);
    return path;
}

/* Returns 0 for a file that is missing or damaged. The time and the writes stand in for it. */
static uint64_t read_reserve(const struct br_options *options)
{
    struct br_blob path = path_of_reserve(options);
    FILE *file = path.size == 0 ? NULL : fopen(br_blob_string(&path), "re");
    char line[16] = "";
    uint64_t reserved;
    br_blob_release(&path);
    if (file == NULL)
        return 0;
    bool is_read = fgets(line, sizeof line, file) != NULL;
    (void)fclose(file); /* it was only read */
    line[strcspn(line, "\n")] = 0;
    return is_read && br_number_parse(line, &reserved) ? reserved : 0;
}

void br_indexes_reserve(struct br_indexes *indexes, struct br_agent *agent)
{
    char line[24];
    if (agent->consul_index <= indexes->reserved)
        return;
    indexes->reserved = agent->consul_index + RESERVED_AHEAD;
    (void)snprintf(line, sizeof line, "%" PRIu64 "\n", indexes->reserved); /* fits */
    struct br_blob path = path_of_reserve(&agent->options);
    if (path.size > 0 && !br_file_commit(br_blob_string(&path), br_bytes_string(line), 0644))
        BR_LOG(agent, WARN, "Cannot write %s (%s): after a restart, Consul's clients may have to begin at index 0",
               br_blob_string(&path), strerror(errno));
    br_blob_release(&path);
}

static uint64_t index_of_cluster(const struct bruit_engine *engine)
{
    uint64_t ticks = br_time_since(INDEX_EPOCH, br_wall_time()) / INDEX_TICK, writes = br_kv_count_writes(engine);
    return (ticks < TICKS_MAX ? ticks : TICKS_MAX) + INDEXES_PER_WRITE * (writes < WRITES_MAX ? writes : WRITES_MAX);
}

/* All that the agent holds now gets at least this index. */
static void raise_floor(struct br_indexes *indexes, struct br_agent *agent, uint64_t floor)
{
    agent->consul_index = higher(agent->consul_index, floor);
    indexes->key_floor = higher(indexes->key_floor, floor);
    indexes->newest_key = higher(indexes->newest_key, floor);
    br_agent_raise_catalog(agent, floor);
}

void br_indexes_open(struct br_indexes *indexes, struct br_agent *agent)
{
    struct bruit_kv_change change;
    (void)bruit_kv_next_change(agent->engine, 0, br_bytes(NULL, 0), &change); /* a gap, with the newest cursor */
    indexes->cursor = change.cursor;
    indexes->reserved = read_reserve(&agent->options);
    raise_floor(indexes, agent, higher(indexes->reserved, index_of_cluster(agent->engine)) + 1);
}

/* No client has read the catalogue yet if the agent has never been synced. Afterwards a jump would wake them all. */
void br_indexes_settle(struct br_indexes *indexes, struct br_agent *agent)
{
    if (indexes->is_settled || !br_agent_is_synced(agent))
        return;
    indexes->is_settled = true;
    br_indexes_follow(indexes, agent); /* the floor covers the keys of the sync; above it they would count twice */
    raise_floor(indexes, agent, index_of_cluster(agent->engine) + 1);
}

void br_indexes_fini(struct br_indexes *indexes)
{
    free(indexes->by_slot);
    free(indexes->deletes);
}

/* ------------------------------------------------------------------ changes */

/* Returns false without memory. */
static bool note_key(struct br_indexes *indexes, uint32_t slot, uint64_t index)
{
    if (slot >= indexes->slot_count) {
        size_t count = (size_t)slot + slot / 2 + 256;
        uint64_t *more = realloc(indexes->by_slot, count * sizeof *more);
        if (more == NULL)
            return false;
        memset(more + indexes->slot_count, 0, (count - indexes->slot_count) * sizeof *more);
        indexes->by_slot = more;
        indexes->slot_count = count;
    }
    indexes->by_slot[slot] = index;
    return true;
}

/* Returns false without memory. */
static bool note_delete(struct br_indexes *indexes, struct bruit_bytes key, uint64_t index)
{
    if (indexes->deletes == NULL && (indexes->deletes = calloc(DELETES_KEPT, sizeof *indexes->deletes)) == NULL)
        return false;
    struct br_delete *place = &indexes->deletes[indexes->delete_count++ % DELETES_KEPT];
    indexes->forgotten_delete = place->index;
    place->index = index;
    place->size = (uint8_t)(key.size < sizeof place->start ? key.size : sizeof place->start);
    memcpy(place->start, key.data, place->size);
    return true;
}

/* After a gap we cannot tell which keys have changed. All then count as changed, so a client misses none. */
void br_indexes_follow(struct br_indexes *indexes, struct br_agent *agent)
{
    struct bruit_kv_change change = {.cursor = indexes->cursor};
    for (bool was_delete = false; bruit_kv_next_change(agent->engine, change.cursor, br_bytes(NULL, 0), &change);) {
        bool is_delete = !change.is_gap && br_kv_shown_version(agent->engine, change.key) == 0;
        /* Deletes in a row share an index, since the keys of a failed owner all go without a write. */
        uint64_t index = indexes->newest_key = agent->consul_index += !(is_delete && was_delete);
        was_delete = is_delete;
        bool is_noted = is_delete
                            ? note_delete(indexes, change.key, index)
                            : !change.is_gap && note_key(indexes, br_kv_slot_of(agent->engine, change.key), index);
        if (!is_noted)
            indexes->key_floor = index;
    }
    indexes->cursor = change.cursor;
}

/* ------------------------------------------------------------------ reading */

uint64_t br_index_of_key(const struct br_indexes *indexes, const struct bruit_engine *engine, struct bruit_bytes key)
{
    uint32_t slot = br_kv_slot_of(engine, key);
    return higher(slot < indexes->slot_count ? indexes->by_slot[slot] : 0, indexes->key_floor);
}

uint64_t br_index_with_deletes(const struct br_indexes *indexes, struct bruit_bytes prefix, uint64_t index)
{
    struct bruit_bytes start = prefix;
    start.size = prefix.size < sizeof indexes->deletes->start ? prefix.size : sizeof indexes->deletes->start;
    for (uint64_t age = 1; age <= indexes->delete_count && age <= DELETES_KEPT; age++) {
        const struct br_delete *delete = &indexes->deletes[(indexes->delete_count - age) % DELETES_KEPT];
        if (delete->index <= index || br_bytes_has_prefix(br_bytes(delete->start, delete->size), start))
            return higher(index, delete->index);
    }
    return higher(index, indexes->forgotten_delete);
}
