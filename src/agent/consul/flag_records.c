/* Keeps the records of flags in step with writes over RPC; see flag_records.h. */
#include "agent/consul/flag_records.h"

#include "agent/consul/flags.h"
#include "base/bytes.h"

void br_flag_records_find(const struct bruit_engine *engine, struct bruit_bytes key, struct br_flag_records *out)
{
    struct bruit_bytes flags_key = BR_KV_FLAGS_KEY(key);
    struct bruit_kv_entry record, value;
    uint64_t flags;
    out->count = 0;
    for (uint32_t i = 0; bruit_kv_get(engine, flags_key, i, &record) == 0; i++)
        for (uint32_t k = 0; out->count < BR_FLAG_RECORDS_MAX && bruit_kv_get(engine, key, k, &value) == 0; k++)
            if (br_kv_flags_parse(record.value, value.actor, value.counter, &flags))
                out->items[out->count++] =
                    (struct br_flag_record){record.actor, record.counter, value.actor, value.counter};
}

void br_flag_records_drop(struct bruit_engine *engine, struct bruit_bytes key, const struct br_flag_records *records,
                          bruit_time now)
{
    uint8_t names[BR_FLAG_RECORDS_MAX][2 * sizeof(uint64_t)];
    size_t count = 0;
    for (const struct br_flag_record *record = records->items; record < records->items + records->count; record++) {
        struct bruit_kv_entry value;
        bool is_shown = false;
        for (uint32_t k = 0; !is_shown && bruit_kv_get(engine, key, k, &value) == 0; k++)
            is_shown = value.actor == record->value_actor && value.counter == record->value_counter;
        if (is_shown)
            continue;
        br_store_u64(names[count], record->actor);
        br_store_u64(names[count++] + sizeof(uint64_t), record->counter);
    }
    if (count == 0)
        return;
    /* Only a delete of all values also replaces the tombstones of earlier ones, which would fill the key otherwise. */
    struct bruit_kv_write how = {.struct_size = sizeof how};
    if (bruit_kv_get(engine, BR_KV_FLAGS_KEY(key), (uint32_t)count, &(struct bruit_kv_entry){0}) == 0) {
        how.mode = BRUIT_KV_SEEN;
        how.seen = br_bytes(names, count * sizeof names[0]);
    }
    (void)bruit_kv_delete(engine, BR_KV_FLAGS_KEY(key), &how, NULL, now); /* one that stays only takes room */
}

int br_flag_records_put(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value, uint64_t flags,
                        const struct bruit_kv_write *of_value, uint32_t *id, bruit_time now)
{
    bool is_ephemeral = of_value->lifetime == BRUIT_KV_OWNED; /* the record has no owner, but waits as its value does */
    struct bruit_kv_write how = {.struct_size = sizeof how,
                                 .policy = of_value->policy,
                                 .waited = BRUIT_NEVER,
                                 .ack = is_ephemeral && of_value->ack == 0 ? 1 : of_value->ack,
                                 .ack_zones = of_value->ack_zones,
                                 .ack_timeout = of_value->ack_timeout};
    struct bruit_kv_entry entry;
    char text[BR_KV_FLAGS_TEXT_MAX];
    uint32_t sibling = 0;
    do {
        if (bruit_kv_get(engine, key, sibling++, &entry) != 0)
            return BRUIT_ENOENT;
    } while (!br_bytes_equal(entry.value, value));
    if (of_value->mode == BRUIT_KV_SEEN) /* the values that stay keep their records */
        how.mode = BRUIT_KV_SEEN;
    bool is_short = br_kv_flags_must_be_short(engine, key, flags);
    return bruit_kv_put(engine, BR_KV_FLAGS_KEY(key),
                        br_kv_flags_record(entry.actor, entry.counter, flags, is_short, text), &how, id, now);
}
