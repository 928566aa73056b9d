/* The frames inside a TLS connection between members; see control.h. */
#include "codec/tls/control.h"

#include "base/check.h"

#define KEY_EXPOSED 1
#define KEY_URGENT 2

struct bruit_bytes br_read_counted(struct br_reader *r, size_t item_size)
{
    return br_read_bytes(r, br_read_u8(r) * item_size);
}

void br_write_counted(struct br_writer *w, struct bruit_bytes items, size_t item_size)
{
    BR_ASSERT(items.size % item_size == 0);
    if (items.size / item_size > UINT8_MAX)
        br_writer_fail(w);
    br_write_u8(w, (uint8_t)(items.size / item_size));
    br_write_bytes(w, items);
}

static struct bruit_bytes read_ledger(struct br_reader *r)
{
    struct bruit_bytes ledger = br_read_counted(r, BR_LEDGER_ENTRY);
    if (ledger.size > BR_LEDGER_SIZE_MAX)
        br_reader_fail(r);
    return ledger;
}

const uint8_t *br_ledger_find(struct bruit_bytes ledger, const uint8_t *authority)
{
    for (size_t at = 0; at + BR_LEDGER_ENTRY <= ledger.size; at += BR_LEDGER_ENTRY)
        if (memcmp(ledger.data + at, authority, BRUIT_TLS_MARK_SIZE) == 0)
            return ledger.data + at + BRUIT_TLS_MARK_SIZE;
    return NULL;
}

int br_tls_hello_decode(struct br_tls_hello *out, struct bruit_bytes body)
{
    struct br_reader r;
    br_reader_init(&r, body);
    out->name = br_read_counted(&r, 1);
    out->label = br_read_counted(&r, 1);
    out->ledger = read_ledger(&r);
    out->pattern = br_read_counted(&r, 1);
    out->mode = br_read_u8(&r);
    out->sample = br_read_counted(&r, 1);
    if (r.failed || out->name.size == 0 || out->ledger.size == 0)
        return BRUIT_EFORMAT;
    out->token_sums = br_read_counted(&r, BR_TOKEN_SUM_SIZE);
    if (r.failed || out->token_sums.size > (size_t)BR_TOKEN_BUCKETS * BR_TOKEN_SUM_SIZE)
        out->token_sums = br_bytes(NULL, 0);
    return 0;
}

void br_tls_hello_encode(struct br_writer *w, const struct br_tls_hello *hello)
{
    br_write_counted(w, hello->name, 1);
    br_write_counted(w, hello->label, 1);
    br_write_counted(w, hello->ledger, BR_LEDGER_ENTRY);
    br_write_counted(w, hello->pattern, 1);
    br_write_u8(w, hello->mode);
    br_write_counted(w, hello->sample, 1);
    if (hello->token_sums.size > 0)
        br_write_counted(w, hello->token_sums, BR_TOKEN_SUM_SIZE);
}

int br_tls_update_decode(struct br_tls_update *out, struct bruit_bytes body)
{
    struct br_reader r;
    struct bruit_bytes note;
    br_reader_init(&r, body);
    out->key_count = br_read_u8(&r);
    if (out->key_count > BR_UPDATE_KEYS_MAX)
        return BRUIT_EFORMAT;
    for (struct br_tls_key *key = out->keys; key < out->keys + out->key_count; key++) {
        key->generation = br_read_u32(&r);
        key->id = br_read_u32(&r);
        key->age_ms = br_read_u64(&r);
        uint8_t flags = br_read_u8(&r);
        key->is_exposed = flags & KEY_EXPOSED;
        key->is_urgent = flags & KEY_URGENT;
        key->secret = br_read_bytes(&r, BR_KEY_SECRET_SIZE);
        key->ledger = read_ledger(&r);
        if (key->age_ms > BR_KEY_AGE_MAX_MS || flags > (KEY_EXPOSED | KEY_URGENT))
            return BRUIT_EFORMAT;
    }
    out->notes = br_reader_rest(&r);
    size_t count = 0;
    while (br_tls_update_next_note(&r, &note))
        count++;
    return r.failed || count > BRUIT_TLS_NOTES_MAX ? BRUIT_EFORMAT : 0;
}

void br_tls_update_encode(struct br_writer *w, const struct br_tls_update *update)
{
    BR_ASSERT(update->key_count <= BR_UPDATE_KEYS_MAX);
    br_write_u8(w, update->key_count);
    for (const struct br_tls_key *key = update->keys; key < update->keys + update->key_count; key++) {
        BR_ASSERT(key->secret.size == BR_KEY_SECRET_SIZE);
        br_write_u32(w, key->generation);
        br_write_u32(w, key->id);
        br_write_u64(w, key->age_ms < BR_KEY_AGE_MAX_MS ? key->age_ms : BR_KEY_AGE_MAX_MS);
        br_write_u8(w, (uint8_t)((key->is_exposed ? KEY_EXPOSED : 0) | (key->is_urgent ? KEY_URGENT : 0)));
        br_write_bytes(w, key->secret);
        br_write_counted(w, key->ledger, BR_LEDGER_ENTRY);
    }
}

bool br_tls_update_next_note(struct br_reader *r, struct bruit_bytes *note)
{
    if (br_reader_left(r) == 0)
        return false;
    *note = br_read_bytes(r, br_read_u32(r));
    return !r->failed;
}

void br_tls_update_write_note(struct br_writer *w, struct bruit_bytes note)
{
    br_write_u32(w, (uint32_t)note.size);
    br_write_bytes(w, note);
}
