/* The setting `kv_ack` of the agent and the libraries, which the environment can give too. It needs no libuv. */
#ifndef BR_DRIVER_UV_KV_ACK_H
#define BR_DRIVER_UV_KV_ACK_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define BR_UV_KV_ACK_RANGE "kv_ack and BRUIT_KV_ACK are 1, for writes that need no second member, or else 0"

/* Returns `given` unless that is 0, and else the variable. A result above 1 is out of range. */
static inline uint64_t br_uv_kv_ack(uint64_t given)
{
    const char *text = getenv("BRUIT_KV_ACK");
    if (given != 0 || text == NULL || text[0] == 0 || strcmp(text, "0") == 0)
        return given;
    return strcmp(text, "1") == 0 ? 1 : UINT64_MAX;
}

#endif
