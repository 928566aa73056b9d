/* Keeps the records of flags (flags.h) in step with writes over RPC. */
#ifndef BR_AGENT_CONSUL_FLAG_RECORDS_H
#define BR_AGENT_CONSUL_FLAG_RECORDS_H

#include <bruit/kv.h>

/* As many as a key has concurrent values. */
#define BR_FLAG_RECORDS_MAX 64

/* The records of flags of the values that a key shows. */
struct br_flag_records {
    size_t count;
    struct br_flag_record {
        uint64_t actor, counter;             /* of the record */
        uint64_t value_actor, value_counter; /* of its value */
    } items[BR_FLAG_RECORDS_MAX];
};

void br_flag_records_find(const struct bruit_engine *engine, struct bruit_bytes key, struct br_flag_records *out);

/* Deletes the records whose values a write has just removed. Any other may belong to a value that is yet to show. */
void br_flag_records_drop(struct bruit_engine *engine, struct bruit_bytes key, const struct br_flag_records *records,
                          bruit_time now);

/*
 * Writes the flags of the value that was just put, so that no reader here sees it without them. `id` and the result are
 * those of bruit_kv_put(). Returns BRUIT_ENOENT if the value does not show.
 */
int br_flag_records_put(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value, uint64_t flags,
                        const struct bruit_kv_write *of_value, uint32_t *id, bruit_time now);

#endif
