/*
 * Datagrams with `wants_refusal`. Only a connected socket learns of ICMP's "port unreachable" without disturbing other
 * traffic, so each gets one of its own for a moment. The peer answers to the address in the ping, not to this socket.
 */
#ifndef BR_UV_REFUSAL_H
#define BR_UV_REFUSAL_H

#include <bruit/engine.h>

struct br_uv_refusal;
struct bruit_uv;

struct br_uv_refusals {
    struct br_uv_refusal *newest;
    unsigned count;
};

/* Sends the datagram. If that fails, it is lost like any other. */
void br_uv_refusal_send(struct bruit_uv *uv, const struct bruit_datagram *datagram, const uint8_t *bytes);
/* Closes the sockets that have waited long enough; with BRUIT_NEVER, all. */
void br_uv_refusals_expire(struct bruit_uv *uv, bruit_time now);

#endif
