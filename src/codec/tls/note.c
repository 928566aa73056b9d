/* The bytes of a note; see note.h. */
#include "codec/tls/note.h"

#include "codec/tls/control.h"

/* Nothing else that an authority or a member signs begins like this: DER begins with 0x30, and TLS with spaces. */
#define NOTE_MAGIC "bruit note 1\n"

enum note_kind { NOTE_ORDER, NOTE_CRL, NOTE_TOKEN, NOTE_INVALID };

static void write_note_head(struct br_writer *w, uint8_t kind, const uint8_t *authority, size_t body_size)
{
    br_write_bytes(w, br_bytes_string(NOTE_MAGIC));
    br_write_u8(w, kind);
    br_write_bytes(w, br_bytes(authority, BRUIT_TLS_MARK_SIZE));
    br_write_u32(w, (uint32_t)body_size);
}

void br_tls_note_write_order(struct br_writer *w, const uint8_t *authority, const struct br_order *order)
{
    write_note_head(w, NOTE_ORDER, authority,
                    order->nonce.size + order->pattern.size + order->name.size + order->marks.size +
                        order->lifted.size + 5 + (order->lift == BR_LIFT_NAME ? 8 : 0));
    br_write_bytes(w, order->nonce);
    br_write_counted(w, order->pattern, 1);
    br_write_counted(w, order->name, 1);
    br_write_counted(w, order->marks, BRUIT_TLS_MARK_SIZE);
    br_write_u8(w, order->lift);
    br_write_counted(w, order->lifted, BRUIT_TLS_MARK_SIZE);
    if (order->lift == BR_LIFT_NAME)
        br_write_u64(w, order->valid_from);
}

static bool read_order(struct br_order *out, struct bruit_bytes body)
{
    struct br_reader r;
    br_reader_init(&r, body);
    out->nonce = br_read_bytes(&r, BR_ORDER_NONCE_SIZE);
    out->pattern = br_read_counted(&r, 1);
    out->name = br_read_counted(&r, 1);
    out->marks = br_read_counted(&r, BRUIT_TLS_MARK_SIZE);
    out->lift = br_read_u8(&r);
    out->lifted = br_read_counted(&r, BRUIT_TLS_MARK_SIZE);
    out->valid_from = out->lift == BR_LIFT_NAME ? br_read_u64(&r) : 0;
    return !r.failed;
}

void br_tls_note_write_crl(struct br_writer *w, const uint8_t *authority, const uint8_t *issuer, struct bruit_bytes crl)
{
    write_note_head(w, NOTE_CRL, authority, BRUIT_TLS_MARK_SIZE + crl.size);
    br_write_bytes(w, br_bytes(issuer, BRUIT_TLS_MARK_SIZE));
    br_write_bytes(w, crl);
}

static bool read_crl_body(struct br_tls_note *out, struct bruit_bytes body)
{
    struct br_reader r;
    br_reader_init(&r, body);
    (void)br_read_bytes(&r, BRUIT_TLS_MARK_SIZE);
    out->crl = body;
    out->proof.text = br_reader_rest(&r);
    return !r.failed;
}

void br_tls_note_finish(struct br_writer *w, struct bruit_bytes signature, struct bruit_bytes chain)
{
    if (signature.size > UINT16_MAX)
        br_writer_fail(w);
    br_write_u16(w, (uint16_t)signature.size);
    br_write_bytes(w, signature);
    br_write_bytes(w, chain);
}

/* Returns the kind, which may be one that we do not know. */
static uint8_t read_signed_note(struct bruit_tls_proof *proof, struct bruit_bytes *body, struct bruit_bytes bytes)
{
    struct br_reader r;
    br_reader_init(&r, bytes);
    struct bruit_bytes magic = br_read_bytes(&r, sizeof NOTE_MAGIC - 1);
    uint8_t kind = br_read_u8(&r);
    proof->authority = br_read_bytes(&r, BRUIT_TLS_MARK_SIZE).data;
    *body = br_read_bytes(&r, br_read_u32(&r));
    proof->text = br_bytes(bytes.data, bytes.size - br_reader_left(&r));
    proof->signature = br_read_bytes(&r, br_read_u16(&r));
    proof->chain = br_reader_rest(&r);
    proof->is_crl = kind == NOTE_CRL;
    if (r.failed || !br_bytes_equal(magic, br_bytes_string(NOTE_MAGIC)) ||
        bytes.size > (proof->is_crl ? BRUIT_TLS_NOTE_SIZE_MAX : BR_ORDER_NOTE_SIZE_MAX))
        return NOTE_INVALID;
    return kind;
}

int br_tls_note_decode(struct br_tls_note *out, struct bruit_bytes bytes)
{
    struct bruit_bytes body;
    *out = (struct br_tls_note){0};
    uint8_t kind = read_signed_note(&out->proof, &body, bytes);
    out->text = out->proof.text;
    if (kind > NOTE_CRL)
        return BRUIT_EFORMAT;
    return (kind == NOTE_CRL ? read_crl_body(out, body) : read_order(&out->order, body)) ? 0 : BRUIT_EFORMAT;
}

void br_token_record_write(struct br_writer *w, const uint8_t *authority, const struct br_token_record *record)
{
    write_note_head(w, NOTE_TOKEN, authority, BRUIT_TLS_MARK_SIZE + 1 + record->name.size + record->rights.size);
    br_write_bytes(w, br_bytes(record->hash, BRUIT_TLS_MARK_SIZE));
    br_write_counted(w, record->name, 1);
    br_write_bytes(w, record->rights);
}

int br_token_record_decode(struct br_token_record *out, struct bruit_bytes bytes)
{
    struct bruit_bytes body;
    struct br_reader r;
    uint8_t kind = read_signed_note(&out->proof, &body, bytes);
    br_reader_init(&r, body);
    out->bytes = bytes;
    out->hash = br_read_bytes(&r, BRUIT_TLS_MARK_SIZE).data;
    out->name = br_read_counted(&r, 1);
    out->rights = br_reader_rest(&r);
    return kind == NOTE_TOKEN && !r.failed ? 0 : BRUIT_EFORMAT;
}

bool br_tls_note_repeats(const struct br_tls_note *one, const struct br_tls_note *other)
{
    if (one->proof.is_crl || other->proof.is_crl || one->text.size != other->text.size)
        return false;
    const uint8_t *ours = one->text.data, *theirs = other->text.data;
    size_t nonce = (size_t)(one->order.nonce.data - ours), rest = nonce + BR_ORDER_NONCE_SIZE;
    return memcmp(ours, theirs, nonce + BR_ORDER_SERIES_SIZE) == 0 &&
           memcmp(ours + rest, theirs + rest, one->text.size - rest) == 0 && memcmp(ours, theirs, rest) > 0;
}

bool br_marks_have(struct bruit_bytes marks, const uint8_t *mark)
{
    for (size_t at = 0; at + BRUIT_TLS_MARK_SIZE <= marks.size; at += BRUIT_TLS_MARK_SIZE)
        if (memcmp(marks.data + at, mark, BRUIT_TLS_MARK_SIZE) == 0)
            return true;
    return false;
}
