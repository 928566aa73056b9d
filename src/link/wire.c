/* The bytes of a link; see wire.h. */
#include "link/wire.h"

#include "base/check.h"
#include "codec/msgpack.h"

/* ---- hello ---- */

#define HELLO_FIELD(member, key, kind) BR_MP_FIELD(struct br_link_hello, member, key, kind, BR_MP_NO_PLACE, true)

static const struct br_mp_field hello_fields[] = {
    HELLO_FIELD(addr, "Addr", BR_MP_BYTES),
    HELLO_FIELD(channels, "Channels", BR_MP_BYTES),
    HELLO_FIELD(from, "From", BR_MP_TEXT),
    HELLO_FIELD(known_incarnation, "KnownIncarnation", BR_MP_U32),
    HELLO_FIELD(known_life, "KnownLife", BR_MP_U32),
    HELLO_FIELD(life, "Life", BR_MP_U32),
    HELLO_FIELD(more, "More", BR_MP_U32),
    HELLO_FIELD(nonce, "Nonce", BR_MP_BYTES),
    HELLO_FIELD(port, "Port", BR_MP_U16),
    HELLO_FIELD(purpose, "Purpose", BR_MP_U8),
    HELLO_FIELD(receipts, "Receipts", BR_MP_U8),
    HELLO_FIELD(refusal, "Refusal", BR_MP_U8),
    HELLO_FIELD(to, "To", BR_MP_TEXT),
};

int br_link_hello_decode(struct br_link_hello *out, struct bruit_bytes body)
{
    struct br_reader r;
    struct bruit_bytes name;
    uint8_t number;
    if (br_mp_decode(body, hello_fields, BR_MP_COUNT(hello_fields), out) != 0 ||
        out->nonce.size != BR_LINK_NONCE_SIZE || out->from.size == 0 || out->from.size > BRUIT_NAME_MAX ||
        out->to.size > BRUIT_NAME_MAX || out->channels.size > BR_LINK_CHANNELS_SIZE_MAX)
        return BRUIT_EFORMAT;
    if (out->purpose == BR_LINK_DATA && out->receipts == 0) /* such a link would seem to stall after each message */
        return BRUIT_EFORMAT;
    br_reader_init(&r, out->channels);
    while (br_link_channel_read(&r, &number, &name))
        continue;
    return r.failed ? BRUIT_EFORMAT : 0;
}

void br_link_hello_encode(struct br_writer *w, const struct br_link_hello *hello)
{
    BR_ASSERT(hello->nonce.size == BR_LINK_NONCE_SIZE);
    br_write_u8(w, BR_LINK);
    br_mp_write_struct(w, hello_fields, BR_MP_COUNT(hello_fields), hello);
}

bool br_link_channel_read(struct br_reader *r, uint8_t *number, struct bruit_bytes *name)
{
    if (br_reader_left(r) == 0)
        return false;
    *number = br_read_u8(r);
    *name = br_read_short(r);
    if (*number >= BR_LINK_CHANNELS_MAX)
        br_reader_fail(r);
    return !r->failed;
}

void br_link_channel_write(struct br_writer *w, uint8_t number, struct bruit_bytes name)
{
    BR_ASSERT(number < BR_LINK_CHANNELS_MAX);
    BR_ASSERT(name.size <= BR_LINK_CHANNEL_NAME_MAX);
    br_write_u8(w, number);
    br_write_short(w, name);
}

/* ---- invitation ---- */

int br_link_invitation_decode(struct br_link_invitation *out, struct bruit_bytes body)
{
    struct br_reader r;
    br_reader_init(&r, body);
    out->stalled = br_read_u32(&r);
    out->from = br_read_short(&r);
    out->to = br_read_short(&r);
    return r.failed || out->from.size == 0 ? BRUIT_EFORMAT : 0;
}

void br_link_invitation_encode(struct br_writer *w, const struct br_link_invitation *invitation)
{
    BR_ASSERT(invitation->from.size <= UINT8_MAX);
    BR_ASSERT(invitation->to.size <= UINT8_MAX);
    br_write_u8(w, BR_LINK);
    br_write_u32(w, invitation->stalled);
    br_write_short(w, invitation->from);
    br_write_short(w, invitation->to);
}

/* ---- frames ---- */

bool br_link_frame_read(struct br_reader *r, struct br_link_frame *out)
{
    if (br_reader_left(r) == 0)
        return false;
    out->type = br_read_u8(r);
    out->channel = br_read_u8(r);
    out->payload = br_read_bytes(r, br_read_u16(r));
    return !r->failed;
}

void br_link_frame_write(struct br_writer *w, const struct br_link_frame *frame)
{
    BR_ASSERT(frame->payload.size <= UINT16_MAX);
    br_write_u8(w, frame->type);
    br_write_u8(w, frame->channel);
    br_write_u16(w, (uint16_t)frame->payload.size);
    br_write_bytes(w, frame->payload);
}

/* ---- records ---- */

#define RECORD_SEALED (UINT32_C(1) << 24)
#define RECORD_AAD_SIZE (BR_LINK_HEAD_SIZE + 2 * BR_LINK_NONCE_SIZE + 8)

static struct bruit_bytes record_aad(uint8_t aad[RECORD_AAD_SIZE], const uint8_t *head,
                                     const struct br_link_cipher *cipher)
{
    memcpy(aad, head, BR_LINK_HEAD_SIZE);
    memcpy(aad + BR_LINK_HEAD_SIZE, cipher->nonces, sizeof cipher->nonces);
    br_store_u64(aad + BR_LINK_HEAD_SIZE + sizeof cipher->nonces, cipher->count);
    return br_bytes(aad, RECORD_AAD_SIZE);
}

size_t br_link_record_size(const uint8_t *head)
{
    uint32_t size = br_load_u32(head) & ~RECORD_SEALED;
    return size == 0 || size > BR_LINK_RECORD_MAX - BR_LINK_HEAD_SIZE ? 0 : BR_LINK_HEAD_SIZE + size;
}

size_t br_link_record_lead(const struct br_wire *wire)
{
    return BR_LINK_HEAD_SIZE + (br_wire_seals(wire) ? BR_SEAL_HEAD : 0);
}

size_t br_link_record_finish(const struct br_wire *wire, struct br_link_cipher *cipher, uint8_t *record, size_t size)
{
    uint8_t aad[RECORD_AAD_SIZE];
    uint8_t nonce[BR_SEAL_NONCE];
    BR_ASSERT(size > 0);
    BR_ASSERT(size <= BR_LINK_FRAMES_MAX);
    bool seals = br_wire_seals(wire);
    size_t body_size = seals ? br_seal_size(1, size) : size;
    br_store_u32(record, (uint32_t)body_size | (seals ? RECORD_SEALED : 0));
    if (seals &&
        (wire->entropy(wire->entropy_context, nonce, sizeof nonce) != 0 ||
         br_seal(wire->keyring, 1, nonce, record_aad(aad, record, cipher), record + BR_LINK_HEAD_SIZE, size) != 0))
        return 0;
    cipher->count++;
    return BR_LINK_HEAD_SIZE + body_size;
}

static int refuse_record(enum bruit_drop *drop, enum bruit_drop reason)
{
    *drop = reason;
    return BRUIT_EKEY;
}

int br_link_record_open(const struct br_wire *wire, struct br_scratch *scratch, struct br_link_cipher *cipher,
                        struct bruit_bytes record, struct bruit_bytes *frames, enum bruit_drop *drop)
{
    BR_ASSERT(record.size > BR_LINK_HEAD_SIZE);
    bool is_sealed = br_load_u32(record.data) & RECORD_SEALED;
    *frames = br_bytes(record.data + BR_LINK_HEAD_SIZE, record.size - BR_LINK_HEAD_SIZE);
    if (!is_sealed && br_wire_has_keys(wire) && wire->verify_incoming)
        return refuse_record(drop, BRUIT_DROP_NOT_SEALED);
    if (is_sealed) {
        uint8_t aad[RECORD_AAD_SIZE];
        struct br_unsealed unsealed;
        if (!br_wire_has_keys(wire))
            return refuse_record(drop, BRUIT_DROP_SEALED_WITHOUT_KEYS);
        if (br_buffer_reserve(&scratch->opened, scratch->alloc, frames->size) != 0)
            return BRUIT_ENOMEM;
        if (br_unseal(wire->keyring, record_aad(aad, record.data, cipher), *frames, scratch->opened.data, &unsealed) !=
            0)
            return refuse_record(drop, BRUIT_DROP_UNDECRYPTABLE);
        *frames = unsealed.plain;
    }
    cipher->count++;
    return 0;
}
