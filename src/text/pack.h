/*
 * Appends MessagePack values to a blob, in the forms of the RPC. The blob grows, so callers compute no sizes.
 *
 * With a `key`, each function writes one pair of a map. With NULL it writes the value alone.
 */
#ifndef BR_TEXT_PACK_H
#define BR_TEXT_PACK_H

#include "text/blob.h"

/* The caller then writes `count` pairs, or `count` items. */
void br_pack_map(struct br_blob *out, const char *key, size_t count);
void br_pack_array(struct br_blob *out, const char *key, size_t count);

void br_pack_nil(struct br_blob *out, const char *key);
void br_pack_bool(struct br_blob *out, const char *key, bool value);
void br_pack_uint(struct br_blob *out, const char *key, uint64_t value);
void br_pack_int(struct br_blob *out, const char *key, int64_t value);
void br_pack_float(struct br_blob *out, const char *key, double value);
void br_pack_text(struct br_blob *out, const char *key, struct bruit_bytes text);
void br_pack_string(struct br_blob *out, const char *key, const char *text);

/* Writes an array of strings. */
void br_pack_strings(struct br_blob *out, const char *key, const char *const *texts, size_t count);

/* Writes binary data, or nil if `bytes.data` is NULL. */
void br_pack_bin(struct br_blob *out, const char *key, struct bruit_bytes bytes);

#endif
