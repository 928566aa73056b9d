/* An entry of the key-value store in an agent's reply (agent/features/kv.c), and its forms as text and JSON. */
#ifndef BR_CLI_KV_ENTRY_H
#define BR_CLI_KV_ENTRY_H

#include "cli/command.h"

/* One value of a key, borrowed from the reply. */
struct br_kv_entry {
    struct bruit_bytes key, value, owner, lifetime;
    struct bruit_bytes writer; /* its member; empty if the agent cannot tell */
    uint64_t actor, counter, stamp, ttl, version, size;
    uint32_t count; /* values of this key */
};

struct br_kv_entry br_kv_entry_decode(struct br_reply item);

/* Writes the entry's fields into the open object. Without `has_value` it has only the value's size. */
void br_kv_entry_write_json(struct br_json *json, const struct br_kv_entry *entry, bool has_value);

/* Writes the value as a line shows it, and how many values the key has if there are several. */
void br_kv_entry_write_value(struct br_blob *out, const struct br_kv_entry *entry);

/* Writes "  expires in 5s", "  dies with web1", or nothing. */
void br_kv_entry_write_lifetime(struct br_blob *out, const struct br_kv_entry *entry);

/* Writes a key; in quotes if it has blanks, quotes or control characters. */
void br_kv_quote_key(struct br_blob *out, struct bruit_bytes key);

/* Writes a value in quotes. A long value is cut, and its size is added. */
void br_kv_quote_value(struct br_blob *out, struct bruit_bytes value);

/* Formats nanoseconds after 1970 as 2026-11-28T12:00:00.000Z. Returns `out`. */
#define BR_KV_STAMP_TEXT_MAX 48
const char *br_kv_format_stamp(uint64_t stamp, char out[BR_KV_STAMP_TEXT_MAX]);

/* The JSON format for versions and actors. They are strings, because most readers keep only 53 bits of a number. */
#define BR_KV_JSON_HEX "\"%016" PRIx64 "\""

#endif
