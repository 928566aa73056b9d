/*
 * The envelope of a datagram between members with TLS (docs/spec/wire/tls.md), AES-GCM:
 *
 *     kind:u8  key_id:u32  nonce[12]  sealed( age:u32  datagram )  tag[16]
 *
 * `age` is that of the key in milliseconds, so no wall clock matters. The additional data is the kind, the key's ID and
 * the addressee: its name, the id of its name, or its address if the sender knows neither. So a recording is of no use
 * at another member, and replay.h makes it useless at the same one.
 */
#ifndef BR_CODEC_TLS_ENVELOPE_H
#define BR_CODEC_TLS_ENVELOPE_H

#include <bruit/env.h>
#include <bruit/error.h>

/* No other datagram begins with these: messages have small types, and a label has 0xf4. */
enum br_envelope_kind { BR_ENVELOPE_NAMED = 0xf5, BR_ENVELOPE_ADDRESSED = 0xf6, BR_ENVELOPE_NAME_ID = 0xf7 };

#define BR_ENVELOPE_NONCE 12
#define BR_ENVELOPE_LEAD 21 /* the bytes before the datagram */
#define BR_ENVELOPE_OVERHEAD 37
#define BR_ENVELOPE_ADDRESS_MAX 18

struct br_envelope {
    uint8_t kind;
    uint32_t key_id;
    uint8_t nonce[BR_ENVELOPE_NONCE];
    uint32_t age_ms;           /* it wraps around; known only after br_envelope_open() */
    struct bruit_bytes sealed; /* from the age to the tag; set by br_envelope_decode() */
};

static inline bool br_envelope_begins(struct bruit_bytes datagram)
{
    return datagram.size > 0 && datagram.data[0] >= BR_ENVELOPE_NAMED && datagram.data[0] <= BR_ENVELOPE_NAME_ID;
}

/* An address as an addressee, written into `out`. Both forms of an IPv4 address give the same bytes. */
struct bruit_bytes br_envelope_address(const struct bruit_addr *addr, uint8_t out[BR_ENVELOPE_ADDRESS_MAX]);

/*
 * Seals the `size` bytes at buffer + BR_ENVELOPE_LEAD in place. The result has BR_ENVELOPE_OVERHEAD more. Returns 0, or
 * BRUIT_EIO.
 */
int br_envelope_seal(const struct br_envelope *envelope, const struct bruit_cipher *cipher, void *key,
                     struct bruit_bytes addressee, uint8_t *buffer, size_t size);

/* Reads what is not sealed. Returns 0, or BRUIT_EFORMAT. */
int br_envelope_decode(struct br_envelope *out, struct bruit_bytes datagram);

/* Opens it into `buffer`, which has room for `sealed`. Returns 0 with the datagram in *plain, or BRUIT_EKEY. */
int br_envelope_open(struct br_envelope *envelope, const struct bruit_cipher *cipher, void *key,
                     struct bruit_bytes addressee, uint8_t *buffer, struct bruit_bytes *plain);

#endif
