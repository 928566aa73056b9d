/* SHA-256 (FIPS 180-4). libcrypto has one, but it is optional, and tokens must work on a host without it. */
#ifndef BR_AGENT_ACCESS_SHA256_H
#define BR_AGENT_ACCESS_SHA256_H

#include "base/bytes.h"

struct br_sha256 {
    uint8_t bytes[32];
};

struct br_sha256 br_sha256_of(struct bruit_bytes message);

#endif
