/*
 * The parts of RPC answers that several commands write, on top of text/pack.h (docs/spec/wire/serf-rpc.md section
 * 1).
 *
 * The blob remembers a failed allocation, and the server checks that before it sends. Serf writes keys in alphabetical
 * order: do the same.
 */
#ifndef BR_AGENT_RPC_WRITE_H
#define BR_AGENT_RPC_WRITE_H

#include "text/pack.h"

#include <bruit/status.h>

/* Begins a map or an array whose size is not known yet: writes its key, and returns the offset of its content. */
size_t br_rpc_begin(struct br_blob *out, const char *key);

/* Makes a map, or an array, of all values from the offset `start` on. */
void br_rpc_end_map(struct br_blob *out, size_t start);
void br_rpc_end_array(struct br_blob *out, size_t start);

/* The same if the caller knows their number, which saves reading them again. */
void br_rpc_end_counted_array(struct br_blob *out, size_t start, size_t count);

/* Binary data, which is never nil. */
void br_rpc_write_bytes(struct br_blob *out, const char *key, struct bruit_bytes bytes);

/* A number as text: in decimal, or in 16 hexadecimal digits. */
void br_rpc_write_decimal(struct br_blob *out, const char *key, uint64_t number);
void br_rpc_write_hex(struct br_blob *out, const char *key, uint64_t number);

/* The tags in a member's metadata, as a map. */
void br_rpc_write_tags(struct br_blob *out, const char *key, struct bruit_bytes meta);

/* "Payload". An empty one is nil, as Go writes it. */
void br_rpc_write_payload(struct br_blob *out, struct bruit_bytes payload);

/* The header that precedes each answer and record. `error` is "" for success. */
void br_rpc_write_header(struct br_blob *out, uint64_t seq, const char *error);

/* A member, as `members` and member events list it. */
void br_rpc_write_member(struct br_blob *out, const struct bruit_status_member *member);

#endif
