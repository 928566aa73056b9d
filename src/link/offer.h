/*
 * The *offer*: the first message of a stream or link without TLS says that its sender would accept TLS. So a member
 * at `send` can tell one at `accept` from one at `off`. Other members ignore the offer (docs/spec/wire/tls.md). In
 * the answer to a sync that had an offer, the offer says that the sender has revocation records.
 *
 * It is the first entry of the message's map, "Tls": true. The same bytes follow a heartbeat state, which has none.
 */
#ifndef BR_LINK_OFFER_H
#define BR_LINK_OFFER_H

#include "link/link.h"

#define BR_TLS_OFFER_SIZE 5

enum br_tls_offer {
    BR_TLS_OFFER_MORE, /* too few bytes have come to tell */
    BR_TLS_OFFER_MADE,
    BR_TLS_OFFER_MISSING,
};

/* `message` begins with its type, and has room for BR_TLS_OFFER_SIZE more bytes. Returns its new size. */
size_t br_tls_offer_add(uint8_t *message, size_t size);
/* `body` is what has come after the type. */
enum br_tls_offer br_tls_offer_find(uint8_t type, struct bruit_bytes body);

#endif
