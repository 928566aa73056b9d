/* The offer of TLS in a stream without it; see offer.h. */
#include "link/offer.h"

#include "base/check.h"
#include "codec/heartbeat.h"
#include "codec/memberlist.h"

#include <string.h>

#define OFFER_BYTES "\243Tls\303"
#define OFFER_EMPTY_MAP 0x80
#define OFFER_FULL_MAP 0x8f /* the largest whose count is in its first byte */

size_t br_tls_offer_add(uint8_t *message, size_t size)
{
    size_t at = size;
    BR_ASSERT(size >= 2);
    if (message[0] != BR_HEARTBEAT) {
        BR_ASSERT(message[1] >= OFFER_EMPTY_MAP && message[1] < OFFER_FULL_MAP);
        message[1]++;
        at = 2;
    }
    memmove(message + at + BR_TLS_OFFER_SIZE, message + at, size - at);
    memcpy(message + at, OFFER_BYTES, BR_TLS_OFFER_SIZE); /* NOLINT(bugprone-not-null-terminated-result): no string */
    return size + BR_TLS_OFFER_SIZE;
}

enum br_tls_offer br_tls_offer_find(uint8_t type, struct bruit_bytes body)
{
    uint64_t at = 1;
    if (type == BR_HEARTBEAT) {
        struct br_heartbeat_header header;
        size_t head = 0;
        int step = br_heartbeat_state_decode(&header, body, &head);
        if (step != 0)
            return step == BR_MP_MORE ? BR_TLS_OFFER_MORE : BR_TLS_OFFER_MISSING;
        at = (uint64_t)head + header.blocks_size + header.document_size;
    }
    if (body.size < at + BR_TLS_OFFER_SIZE)
        return BR_TLS_OFFER_MORE;
    return memcmp(body.data + at, OFFER_BYTES, BR_TLS_OFFER_SIZE) == 0 ? BR_TLS_OFFER_MADE : BR_TLS_OFFER_MISSING;
}
