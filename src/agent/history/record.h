/*
 * An entry as bytes, in memory and on disk.
 *
 *     u16 size of the rest | u64 ID | u64 time | u8 kind | u32 present | numbers | texts | instances
 *
 * Bit 0 of `present` is `is_prefix`. Each further bit stands for one field, in the order of the tables in record.c.
 * A number is a u64, and a text follows its size as a u16.
 */
#ifndef BR_AGENT_HISTORY_RECORD_H
#define BR_AGENT_HISTORY_RECORD_H

#include "agent/history/entry.h"

/* A record, and a block of records, fit one page of the file. */
#define BR_HISTORY_BLOCK_MAX 8120

/* JavaScript reads numbers below this exactly. */
#define BR_HISTORY_ID_END (UINT64_C(1) << 53)

/* Cuts the texts that are too long. */
struct bruit_bytes br_history_encode(const struct br_history_entry *entry, uint8_t buffer[BR_HISTORY_BLOCK_MAX]);

/* Removes the first record of `records`. Returns false at their end, and if they are malformed. */
bool br_history_next_record(struct bruit_bytes *records, struct bruit_bytes *record);

/* These take a record of the two functions above. The entry borrows from it. */
bool br_history_decode(struct bruit_bytes record, struct br_history_entry *entry);

/* False if the entry cannot be about `name`, which is not empty. It is several times as fast as decoding. */
bool br_history_record_may_name(struct bruit_bytes record, struct bruit_bytes name);

static inline uint64_t br_history_record_id(struct bruit_bytes record)
{
    return br_load_u64(record.data + 2);
}

static inline uint64_t br_history_record_time(struct bruit_bytes record)
{
    return br_load_u64(record.data + 10);
}

#endif
