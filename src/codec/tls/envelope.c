/* The envelope of a datagram between members with TLS; see envelope.h. */
#include "codec/tls/envelope.h"

#include "base/bytes.h"
#include "base/check.h"
#include "codec/addr.h"

#define ENVELOPE_AGE_SIZE 4
#define ENVELOPE_TAG_SIZE 16
#define ENVELOPE_AAD_MAX (5 + BRUIT_NAME_MAX)

struct bruit_bytes br_envelope_address(const struct bruit_addr *addr, uint8_t out[BR_ENVELOPE_ADDRESS_MAX])
{
    struct bruit_addr plain = br_addr_unmapped(addr);
    struct br_writer w;
    br_writer_init(&w, out, BR_ENVELOPE_ADDRESS_MAX);
    br_write_bytes(&w, br_addr_ip(&plain));
    br_write_u16(&w, plain.port);
    return br_writer_bytes(&w);
}

static struct bruit_bytes envelope_aad(const struct br_envelope *envelope, struct bruit_bytes addressee,
                                       uint8_t out[ENVELOPE_AAD_MAX])
{
    struct br_writer w;
    br_writer_init(&w, out, ENVELOPE_AAD_MAX);
    br_write_u8(&w, envelope->kind);
    br_write_u32(&w, envelope->key_id);
    br_write_bytes(&w, addressee);
    BR_ASSERT(!w.failed);
    return br_writer_bytes(&w);
}

int br_envelope_seal(const struct br_envelope *envelope, const struct bruit_cipher *cipher, void *key,
                     struct bruit_bytes addressee, uint8_t *buffer, size_t size)
{
    uint8_t aad[ENVELOPE_AAD_MAX];
    uint8_t *plain = buffer + BR_ENVELOPE_LEAD - ENVELOPE_AGE_SIZE;
    struct br_writer w;
    br_writer_init(&w, buffer, BR_ENVELOPE_LEAD);
    br_write_u8(&w, envelope->kind);
    br_write_u32(&w, envelope->key_id);
    br_write_bytes(&w, br_bytes(envelope->nonce, sizeof envelope->nonce));
    br_write_u32(&w, envelope->age_ms);
    BR_ASSERT(br_writer_room(&w) == 0);
    return cipher->seal(cipher->context, key, envelope->nonce, envelope_aad(envelope, addressee, aad), plain,
                        ENVELOPE_AGE_SIZE + size, plain);
}

int br_envelope_decode(struct br_envelope *out, struct bruit_bytes datagram)
{
    struct br_reader r;
    if (!br_envelope_begins(datagram) || datagram.size < BR_ENVELOPE_OVERHEAD)
        return BRUIT_EFORMAT;
    br_reader_init(&r, datagram);
    out->kind = br_read_u8(&r);
    out->key_id = br_read_u32(&r);
    for (size_t i = 0; i < sizeof out->nonce; i++)
        out->nonce[i] = br_read_u8(&r);
    out->age_ms = 0;
    out->sealed = br_reader_rest(&r);
    return 0;
}

int br_envelope_open(struct br_envelope *envelope, const struct bruit_cipher *cipher, void *key,
                     struct bruit_bytes addressee, uint8_t *buffer, struct bruit_bytes *plain)
{
    uint8_t aad[ENVELOPE_AAD_MAX];
    struct bruit_bytes sealed = envelope->sealed;
    BR_ASSERT(sealed.size >= ENVELOPE_AGE_SIZE + ENVELOPE_TAG_SIZE);
    if (cipher->open(cipher->context, key, envelope->nonce, envelope_aad(envelope, addressee, aad), sealed.data,
                     sealed.size, buffer) != 0)
        return BRUIT_EKEY;
    envelope->age_ms = br_load_u32(buffer);
    *plain = br_bytes(buffer + ENVELOPE_AGE_SIZE, sealed.size - ENVELOPE_AGE_SIZE - ENVELOPE_TAG_SIZE);
    return 0;
}
