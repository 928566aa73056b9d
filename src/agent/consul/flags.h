/*
 * Consul's flags of a key. Replicated state has no place for them, so flags other than 0 are kept under the key
 * BR_KV_FLAGS_PREFIX KEY, as the text "1 ACTOR COUNTER FLAGS": a version, and the write to which the flags belong. So
 * the flags of one writer never appear with the value of another.
 */
#ifndef BR_AGENT_CONSUL_FLAGS_H
#define BR_AGENT_CONSUL_FLAGS_H

#include "agent/access/tokens.h"
#include "agent/common/text.h"
#include "text/value.h"
#include "text/blob.h"

#include <bruit/kv.h>

#include <inttypes.h>
#include <stdlib.h>

#define BR_KV_FLAGS_PREFIX BR_RESERVED_KEY_PREFIX
#define BR_KV_FLAGS_PREFIX_SIZE (sizeof BR_KV_FLAGS_PREFIX - 1)
#define BR_KV_FLAGS_TEXT_MAX 64

/* The key of the flags of `key`. It lives until the end of the enclosing block. */
#define BR_KV_FLAGS_KEY(key) br_kv_flags_key(key, (uint8_t[BR_KV_FLAGS_PREFIX_SIZE + BRUIT_KV_KEY_MAX]){0})

static inline struct bruit_bytes br_kv_flags_key(struct bruit_bytes key, uint8_t *buffer)
{
    size_t size = key.size < BRUIT_KV_KEY_MAX ? key.size : BRUIT_KV_KEY_MAX;
    memcpy(buffer, BR_KV_FLAGS_PREFIX, BR_KV_FLAGS_PREFIX_SIZE);
    if (size > 0)
        memcpy(buffer + BR_KV_FLAGS_PREFIX_SIZE, key.data, size);
    return br_bytes(buffer, BR_KV_FLAGS_PREFIX_SIZE + size);
}

static inline bool br_kv_is_flags_key(struct bruit_bytes key)
{
    return key.size >= BR_KV_FLAGS_PREFIX_SIZE && memcmp(key.data, BR_KV_FLAGS_PREFIX, BR_KV_FLAGS_PREFIX_SIZE) == 0;
}

/* Writes the text that precedes the flags of this write, and returns its size. */
static inline size_t br_kv_flags_head(uint64_t actor, uint64_t counter, char text[BR_KV_FLAGS_TEXT_MAX])
{
    return (size_t)snprintf(text, BR_KV_FLAGS_TEXT_MAX, "1 %016" PRIx64 " %" PRIu64 " ", actor, counter);
}

/*
 * Writes a whole record. A restore gives a value another counter, and a full store must still fit. So zeros before the
 * flags make up for the digits that the counter lacks, unless `is_short`. All releases read both forms.
 */
static inline struct bruit_bytes br_kv_flags_record(uint64_t actor, uint64_t counter, uint64_t flags, bool is_short,
                                                    char text[BR_KV_FLAGS_TEXT_MAX])
{
    size_t size = br_kv_flags_head(actor, counter, text);
    while (!is_short && size < sizeof "1 0123456789abcdef 1234567890 " - 1)
        text[size++] = '0';
    (void)snprintf(text + size, BR_KV_FLAGS_TEXT_MAX - size, "%" PRIu64, flags);
    return br_bytes_string(text);
}

/* Is there room only for a short record, in the place of another one? */
static inline bool br_kv_flags_must_be_short(const struct bruit_engine *engine, struct bruit_bytes key, uint64_t flags)
{
    char text[BR_KV_FLAGS_TEXT_MAX];
    return bruit_kv_get(engine, BR_KV_FLAGS_KEY(key), 0, &(struct bruit_kv_entry){0}) == 0 &&
           bruit_kv_check(engine, BR_KV_FLAGS_KEY(key), br_kv_flags_record(0, 0, flags, false, text), NULL, 0) ==
               BRUIT_EFULL;
}

/* Reads a value of a key of flags. Returns false if it belongs to another write. */
static inline bool br_kv_flags_parse(struct bruit_bytes record, uint64_t actor, uint64_t counter, uint64_t *out)
{
    char text[BR_KV_FLAGS_TEXT_MAX];
    size_t size = br_kv_flags_head(actor, counter, text);
    if (record.size < size || memcmp(record.data, text, size) != 0)
        return false;
    (void)snprintf(text, sizeof text, "%.*s", BR_PRINT_BYTES(record));
    return br_number_parse(text + size, out);
}

/* Is this the record of flags of any write? RPC and programs can put other values below the prefix too. */
static inline bool br_kv_is_flags_record(struct bruit_bytes value)
{
    char text[BR_KV_FLAGS_TEXT_MAX] = {0}, *end;
    uint64_t flags;
    if (value.size < 2 || value.size >= sizeof text)
        return false;
    memcpy(text, value.data, value.size);
    uint64_t actor = strtoull(text + 2, &end, 16), counter = strtoull(end, NULL, 10);
    return br_kv_flags_parse(value, actor, counter, &flags);
}

/* The flags of a value in the engine's store, or 0. Like any read, it ends the life of `entry->seen`. */
static inline uint64_t br_kv_flags_of(const struct bruit_engine *engine, const struct bruit_kv_entry *entry)
{
    struct bruit_bytes key = BR_KV_FLAGS_KEY(entry->key);
    struct bruit_kv_entry record;
    uint64_t flags;
    for (uint32_t sibling = 0; bruit_kv_get(engine, key, sibling, &record) == 0; sibling++)
        if (br_kv_flags_parse(record.value, entry->actor, entry->counter, &flags))
            return flags;
    return 0;
}

#endif
