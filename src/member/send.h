/*
 * A pending message, stored as an intention instead of a packet.
 *
 * The parts in detect/ and spread/ say what to send. The engine encodes it when the driver asks, and adds the newest
 * gossip that fits. These structures are small, because hundreds can be queued.
 */
#ifndef BR_MEMBER_SEND_H
#define BR_MEMBER_SEND_H

#include "member/ping.h"

#include <bruit/types.h>

enum br_send_kind {
    BR_SEND_NONE,
    BR_SEND_PING,     /* our own probe of `slot` (compound with a suspect message if it is suspect) */
    BR_SEND_INDIRECT, /* asks `slot` to probe `about` for us */
    BR_SEND_RELAYED,  /* a ping to `to` that we send for somebody else; `about` when we know who is meant */
    BR_SEND_ACK,      /* an answer to `to`; `payload`: with what the modules put into acks */
    BR_SEND_NACK,
    BR_SEND_GOSSIP,     /* rumours to `slot` */
    BR_SEND_USER,       /* a module's message to `to` */
    BR_SEND_HEARTBEAT,  /* a round of heartbeat gossip to `slot` */
    BR_SEND_PATH,       /* a ping that tests the path to `slot` (spread/path.h) */
    BR_SEND_CENSUS,     /* a ping that asks `slot` for its capabilities (engine/search.h) */
    BR_SEND_WATCH_PING, /* a ping to `slot` for watching (detect/watch/watch.h) */
    BR_SEND_WATCH_NOTE, /* a message of watching to `slot` */
    BR_SEND_OWN_ALIVE,  /* the alive that announces our restart, to `slot` alone */
    BR_SEND_INVITATION, /* asks `slot` to dial a data link (link/link.h) */
};

struct br_send {
    struct bruit_addr to; /* where the datagram goes, IPv4 in 4 bytes */
    uint64_t name_id;     /* without a slot: br_heartbeat_id() of whom we answer, or 0. TLS seals for it */
    uint32_t seq;         /* of the ping, indirect ping, ack or nack */
    uint32_t slot;        /* the member it goes to; 0 when it is not known as one */
    uint32_t about;       /* the member it is about, or 0 */
    uint32_t token;       /* the owner's own number for it */
    uint32_t silence_ms;  /* WATCH_NOTE */
    bool wants_refusal;   /* WATCH_PING */
    uint8_t kind;         /* enum br_send_kind */
    bool nack;            /* INDIRECT: a nack is wanted */
    bool payload;         /* ACK: direct answers carry a payload, relayed ones do not */
};

#endif
