/* SHA-256 (FIPS 180-4). libcrypto has one, but it is optional, and tokens must work on a host without it. */
#ifndef BR_AGENT_ACCESS_SHA256_H
#define BR_AGENT_ACCESS_SHA256_H

#include "base/bytes.h"

struct br_sha256 {
    uint8_t bytes[32];
};

struct br_sha256 br_sha256_of(struct bruit_bytes message);

/* For qsort() and bsearch(): the items are hashes, or structs that begin with one. */
static inline int br_sha256_compare(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct br_sha256));
}

/* The 32 bytes at `hash` in hexadecimal. The macro's text lives until the end of the enclosing block. */
const char *br_sha256_text(const uint8_t *hash, char out[65]);
#define BR_SHA256_TEXT(hash) br_sha256_text(hash, (char[65]){0})

#endif
