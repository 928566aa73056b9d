/* Words for the tests that read the disk of n0, or restart it alone. Each test program includes this once. */
#ifndef BR_TEST_ENGINE_KV_RECORDS_H
#define BR_TEST_ENGINE_KV_RECORDS_H

#include "engine/kv/puppets.h"

static inline const struct world_record *find_record(struct bruit_bytes key)
{
    world_run(w, 250 * MS);
    for (size_t i = 0; i < w->nodes[0].record_count; i++)
        if (br_bytes_equal(br_bytes(w->nodes[0].records[i].bytes, w->nodes[0].records[i].key_size), key))
            return &w->nodes[0].records[i];
    return NULL;
}

static inline bool is_recorded(const char *key)
{
    return find_record(bruit_text(key)) != NULL;
}

static inline unsigned count_records(char letter)
{
    unsigned count = 0;
    world_run(w, 250 * MS);
    for (size_t i = 0; i < w->nodes[0].record_count; i++)
        count += w->nodes[0].records[i].bytes[0] == (uint8_t)letter;
    return count;
}

static inline void restart(void)
{
    world_run(w, 250 * MS);
    world_kill(w, 0);
    kv_restart(w, 0, 0);
    engine = w->nodes[0].engine;
    world_settle(w, 0);
}

static inline bool has_seen(struct br_kv_dot dot)
{
    return br_kv_context_covers(&br_kv_of(engine)->store.context, dot);
}

static inline void tell(struct br_kv_write write)
{
    begin_message(BR_KV_WRITE);
    br_kv_write_tell(&out, &(struct br_kv_tell){0});
    br_kv_write_item(&out, &write, true);
    say(1);
}

static inline void tell_empty_delete(struct br_kv_dot dot)
{
    tell((struct br_kv_write){.key = bruit_text("nothing"), .dot = dot, .hlc = 1, .is_delete = true});
}

#endif
