/* The messages of heartbeat gossip; see heartbeat.h. Reader and writer of each part are next to each other. */
#include "codec/heartbeat.h"

#include "base/siphash.h"

#include <string.h>

/* Digits of e; no secret, since every member has to come to the same ids. */
static const uint8_t id_key[16] = {0xad, 0xf8, 0x54, 0x58, 0xa2, 0xbb, 0x4a, 0x9a,
                                   0xaf, 0xdc, 0x56, 0x20, 0x27, 0x3d, 0x3c, 0xf1};

uint64_t br_heartbeat_id(struct bruit_bytes name)
{
    return br_siphash13(id_key, name);
}

/* ---- numbers ---- */

/* Five bytes hold 32 bits; more is nothing that we wrote. */
static uint32_t read_number(struct br_reader *r)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 35; shift += 7) {
        uint8_t byte = br_read_u8(r);
        value |= (uint64_t)(byte & 0x7f) << shift;
        if ((byte & 0x80) == 0) {
            if (value > UINT32_MAX)
                br_reader_fail(r);
            return (uint32_t)value;
        }
    }
    br_reader_fail(r);
    return 0;
}

static size_t number_size(uint32_t value)
{
    size_t size = 1;
    for (; value >= 0x80; value >>= 7)
        size++;
    return size;
}

static void write_short(struct br_writer *w, struct bruit_bytes bytes)
{
    br_write_u8(w, (uint8_t)bytes.size);
    br_write_bytes(w, bytes);
}

static struct bruit_bytes read_long(struct br_reader *r)
{
    return br_read_bytes(r, br_read_u16(r));
}

static void write_long(struct br_writer *w, struct bruit_bytes bytes)
{
    br_write_u16(w, (uint16_t)bytes.size);
    br_write_bytes(w, bytes);
}

/* ---- items ---- */

static void read_heartbeat_item(struct br_reader *r, struct br_heartbeat_item *out)
{
    out->version = read_number(r);
    uint8_t deleted = br_read_u8(r);
    out->is_deleted = deleted == 1;
    out->ttl = read_number(r);
    out->key = br_read_short(r);
    out->value = read_long(r);
    if (deleted > 1 || out->key.size == 0 || out->key.size > BR_HEARTBEAT_KEY_MAX ||
        out->value.size > BR_HEARTBEAT_VALUE_MAX)
        br_reader_fail(r);
}

void br_heartbeat_item_encode(struct br_writer *w, const struct br_heartbeat_item *item)
{
    br_write_leb128(w, item->version);
    br_write_u8(w, item->is_deleted);
    br_write_leb128(w, item->ttl);
    write_short(w, item->key);
    write_long(w, item->value);
}

size_t br_heartbeat_item_size(const struct br_heartbeat_item *item)
{
    return number_size(item->version) + 1 + number_size(item->ttl) + 1 + item->key.size + 2 +
           item->value.size;
}

bool br_heartbeat_item_next(struct bruit_bytes *items, struct br_heartbeat_item *out)
{
    struct br_reader r;
    if (items->size == 0)
        return false;
    br_reader_init(&r, *items);
    read_heartbeat_item(&r, out);
    *items = br_reader_rest(&r);
    return !r.failed;
}

/* All of them in one slice; versions must rise. */
static struct bruit_bytes read_items(struct br_reader *r, uint8_t count)
{
    struct bruit_bytes from = br_reader_rest(r);
    struct br_heartbeat_item item;
    uint32_t last = 0;
    for (unsigned i = 0; i < count && !r->failed; i++) {
        read_heartbeat_item(r, &item);
        if (item.version <= last)
            br_reader_fail(r);
        last = item.version;
    }
    return br_bytes(from.data, from.size - br_reader_rest(r).size);
}

/* ---- entries ---- */

static void read_identity(struct br_reader *r, struct br_alive *out)
{
    out->incarnation = read_number(r);
    out->node = br_read_short(r);
    out->addr = br_read_short(r);
    out->port = br_read_u16(r);
    out->vsn = br_read_bytes(r, BR_VSN_SIZE);
    out->capabilities = br_read_u8(r);
    out->meta = read_long(r);
    if (out->node.size == 0 || out->meta.size > BRUIT_META_MAX)
        br_reader_fail(r);
}

static void write_identity(struct br_writer *w, const struct br_alive *identity)
{
    br_write_leb128(w, identity->incarnation);
    write_short(w, identity->node);
    write_short(w, identity->addr);
    br_write_u16(w, identity->port);
    br_write_bytes(w, br_bytes(identity->vsn.data, BR_VSN_SIZE));
    br_write_u8(w, identity->capabilities);
    write_long(w, identity->meta);
}

static void read_heartbeat_entry(struct br_reader *r, struct br_heartbeat_entry *out)
{
    *out = (struct br_heartbeat_entry){.id = br_read_u64(r), .flags = br_read_u8(r)};
    out->generation = read_number(r);
    out->heartbeat = read_number(r);
    out->version = read_number(r);
    out->tag = br_read_u16(r);
    if (out->flags & (BR_HEARTBEAT_WANTED | BR_HEARTBEAT_ITEMS))
        out->floor = read_number(r);
    if (out->flags & BR_HEARTBEAT_IDENTITY)
        read_identity(r, &out->identity);
    if (out->flags & BR_HEARTBEAT_ITEMS) {
        out->item_count = br_read_u8(r);
        if (out->item_count > BR_HEARTBEAT_ITEMS_MAX)
            br_reader_fail(r);
        out->items = read_items(r, out->item_count);
    }
    if (out->flags & ~BR_HEARTBEAT_FLAGS ||
        (out->flags & BR_HEARTBEAT_RESET && !(out->flags & BR_HEARTBEAT_ITEMS)))
        br_reader_fail(r);
}

static void write_entry(struct br_writer *w, const struct br_heartbeat_entry *entry)
{
    br_write_u64(w, entry->id);
    br_write_u8(w, entry->flags);
    br_write_leb128(w, entry->generation);
    br_write_leb128(w, entry->heartbeat);
    br_write_leb128(w, entry->version);
    br_write_u16(w, entry->tag);
    if (entry->flags & (BR_HEARTBEAT_WANTED | BR_HEARTBEAT_ITEMS))
        br_write_leb128(w, entry->floor);
    if (entry->flags & BR_HEARTBEAT_IDENTITY)
        write_identity(w, &entry->identity);
    if (entry->flags & BR_HEARTBEAT_ITEMS) {
        br_write_u8(w, entry->item_count);
        br_write_bytes(w, entry->items);
    }
}

void br_heartbeat_entry_encode(struct br_writer *w, const struct br_heartbeat_entry *entry)
{
    br_write_u8(w, BR_HEARTBEAT_BLOCK_ENTRY);
    write_entry(w, entry);
}

/* ---- headers ---- */

int br_heartbeat_header_decode(struct br_heartbeat_header *out, struct br_reader *r)
{
    *out = (struct br_heartbeat_header){0};
    uint8_t format = br_read_u8(r);
    uint8_t kind = br_read_u8(r);
    read_heartbeat_entry(r, &out->sender);
    out->kind = (enum br_heartbeat_kind)kind;
    bool is_plain =
        (out->sender.flags & (BR_HEARTBEAT_FLAGS & ~(BR_HEARTBEAT_LEFT | BR_HEARTBEAT_IDENTITY))) == 0;
    return r->failed || format != BR_HEARTBEAT_FORMAT || kind > BR_HEARTBEAT_PULL || !is_plain ? BRUIT_EFORMAT
                                                                                               : 0;
}

void br_heartbeat_header_encode(struct br_writer *w, enum br_heartbeat_kind kind,
                                const struct br_heartbeat_entry *sender)
{
    br_write_u8(w, BR_HEARTBEAT);
    br_write_u8(w, BR_HEARTBEAT_FORMAT);
    br_write_u8(w, (uint8_t)kind);
    write_entry(w, sender);
}

int br_heartbeat_state_decode(struct br_heartbeat_header *out, struct bruit_bytes growing, size_t *size)
{
    struct br_reader r;
    if (growing.size < BR_HEARTBEAT_STATE_HEADER - 1)
        return BR_MP_MORE;
    br_reader_init(&r, growing);
    uint8_t format = br_read_u8(&r);
    uint8_t kind = br_read_u8(&r);
    uint8_t join = br_read_u8(&r);
    *out = (struct br_heartbeat_header){.kind = BR_HEARTBEAT_STATE, .join = join == 1};
    out->blocks_size = br_read_u32(&r);
    out->document_size = br_read_u32(&r);
    *size = BR_HEARTBEAT_STATE_HEADER - 1;
    return format != BR_HEARTBEAT_FORMAT || kind != BR_HEARTBEAT_STATE || join > 1 ? BRUIT_EFORMAT : 0;
}

void br_heartbeat_state_encode(struct br_writer *w, const struct br_heartbeat_header *header)
{
    br_write_u8(w, BR_HEARTBEAT);
    br_write_u8(w, BR_HEARTBEAT_FORMAT);
    br_write_u8(w, BR_HEARTBEAT_STATE);
    br_write_u8(w, header->join);
    br_write_u32(w, header->blocks_size);
    br_write_u32(w, header->document_size);
}

/* MessagePack never uses the byte c1. */
#define MARK_END "\301BruitDC"
#define MARK_END_SIZE 8

uint32_t br_heartbeat_mark_size(struct bruit_bytes mark)
{
    return mark.size == 0 ? 0 : (uint32_t)mark.size + 1 + MARK_END_SIZE;
}

void br_heartbeat_mark_encode(struct br_writer *w, struct bruit_bytes mark)
{
    if (mark.size == 0)
        return;
    br_write_bytes(w, mark);
    br_write_u8(w, (uint8_t)mark.size);
    br_write_bytes(w, br_bytes(MARK_END, MARK_END_SIZE));
}

struct bruit_bytes br_heartbeat_mark_find(struct bruit_bytes document)
{
    if (document.size <= MARK_END_SIZE ||
        memcmp(document.data + document.size - MARK_END_SIZE, MARK_END, MARK_END_SIZE) != 0)
        return br_bytes(NULL, 0);
    size_t end = document.size - MARK_END_SIZE - 1, size = document.data[end];
    return size <= end ? br_bytes(document.data + end - size, size) : br_bytes(NULL, 0);
}

/* ---- buckets ---- */

/* In the byte of the depth: residues are wide. */
#define WIDE 0x80

static uint32_t modulus(const struct br_heartbeat_bucket *bucket)
{
    return bucket->is_wide ? UINT16_MAX : UINT8_MAX;
}

uint16_t br_heartbeat_residue(const struct br_heartbeat_bucket *bucket, uint32_t heartbeat)
{
    return (uint16_t)(heartbeat % modulus(bucket));
}

/* Of two that are as near the greater one; below 0 and beyond 32 bits there is nothing, and the checksum tells. */
uint32_t br_heartbeat_whole(const struct br_heartbeat_bucket *bucket, uint16_t residue, uint32_t near)
{
    uint32_t m = modulus(bucket);
    uint32_t above = (residue + m - near % m) % m;
    return above <= m / 2 ? near + above : near - (m - above);
}

static void read_place(struct br_reader *r, struct br_heartbeat_bucket *out)
{
    uint8_t depth = br_read_u8(r);
    out->is_wide = (depth & WIDE) != 0;
    out->depth = depth & (WIDE - 1);
    out->index = read_number(r);
    if (out->depth > BR_HEARTBEAT_DEPTH_MAX || out->index >> out->depth != 0)
        br_reader_fail(r);
}

static void write_place(struct br_writer *w, uint8_t type, const struct br_heartbeat_bucket *bucket)
{
    br_write_u8(w, type);
    br_write_u8(w, (uint8_t)(bucket->depth | (bucket->is_wide ? WIDE : 0)));
    br_write_leb128(w, bucket->index);
}

/* The modulus itself says that nothing is said; more than it nobody writes. */
static uint16_t read_residue(struct br_reader *r, const struct br_heartbeat_bucket *bucket)
{
    return bucket->is_wide ? br_read_u16(r) : br_read_u8(r);
}

static void write_residue(struct br_writer *w, const struct br_heartbeat_bucket *bucket, uint16_t residue)
{
    if (bucket->is_wide)
        br_write_u16(w, residue);
    else
        br_write_u8(w, (uint8_t)residue);
}

static size_t set_size(const struct br_heartbeat_bucket *bucket)
{
    return ((size_t)bucket->count + 7) / 8;
}

static void read_counters(struct br_reader *r, struct br_heartbeat_bucket *out)
{
    read_place(r, out);
    out->checksum = br_read_u32(r);
    out->count = br_read_u8(r);
    memset(out->set, 0, sizeof out->set);
    for (unsigned i = 0; i < out->count; i++) {
        uint16_t residue = read_residue(r, out);
        bool is_said = residue != modulus(out);
        out->residues[i] = is_said ? residue : 0;
        if (is_said)
            br_heartbeat_bucket_add(out, i);
    }
}

void br_heartbeat_counters_encode(struct br_writer *w, const struct br_heartbeat_bucket *bucket)
{
    write_place(w, BR_HEARTBEAT_BLOCK_COUNTERS, bucket);
    br_write_u32(w, bucket->checksum);
    br_write_u8(w, bucket->count);
    for (unsigned i = 0; i < bucket->count; i++)
        write_residue(w, bucket,
                      br_heartbeat_bucket_has(bucket, i) ? bucket->residues[i] : (uint16_t)modulus(bucket));
}

static void read_newer(struct br_reader *r, struct br_heartbeat_bucket *out)
{
    read_place(r, out);
    out->checksum = br_read_u32(r);
    out->count = br_read_u8(r);
    struct bruit_bytes set = br_read_bytes(r, set_size(out));
    memset(out->set, 0, sizeof out->set);
    if (set.size > 0)
        memcpy(out->set, set.data, set.size);
    for (unsigned i = 0; i < out->count; i++)
        out->residues[i] = br_heartbeat_bucket_has(out, i) ? read_residue(r, out) : 0;
}

void br_heartbeat_newer_encode(struct br_writer *w, const struct br_heartbeat_bucket *bucket)
{
    write_place(w, BR_HEARTBEAT_BLOCK_NEWER, bucket);
    br_write_u32(w, bucket->checksum);
    br_write_u8(w, bucket->count);
    br_write_bytes(w, br_bytes(bucket->set, set_size(bucket)));
    for (unsigned i = 0; i < bucket->count; i++)
        if (br_heartbeat_bucket_has(bucket, i))
            write_residue(w, bucket, bucket->residues[i]);
}

static void read_list(struct br_reader *r, struct br_heartbeat_bucket *out)
{
    read_place(r, out);
    out->count = br_read_u8(r);
}

void br_heartbeat_list_encode(struct br_writer *w, const struct br_heartbeat_bucket *bucket)
{
    write_place(w, BR_HEARTBEAT_BLOCK_LIST, bucket);
    br_write_u8(w, bucket->count);
}

/* ---- blocks ---- */

int br_heartbeat_block_decode(struct br_heartbeat_block *out, struct br_reader *r)
{
    if (br_reader_left(r) == 0 && !r->failed)
        return BR_HEARTBEAT_END;
    uint8_t type = br_read_u8(r);
    switch (type) {
    case BR_HEARTBEAT_BLOCK_ENTRY: read_heartbeat_entry(r, &out->entry); break;
    case BR_HEARTBEAT_BLOCK_COUNTERS: read_counters(r, &out->bucket); break;
    case BR_HEARTBEAT_BLOCK_NEWER: read_newer(r, &out->bucket); break;
    case BR_HEARTBEAT_BLOCK_LIST: read_list(r, &out->bucket); break;
    default: return BRUIT_EFORMAT;
    }
    return r->failed ? BRUIT_EFORMAT : type;
}

int br_heartbeat_check(struct br_reader r)
{
    struct br_heartbeat_block block;
    int type;
    unsigned listed = 0; /* entries that a list announced and that have not come */
    while ((type = br_heartbeat_block_decode(&block, &r)) > 0) {
        if (listed > 0 && type != BR_HEARTBEAT_BLOCK_ENTRY)
            return BRUIT_EFORMAT;
        listed = type == BR_HEARTBEAT_BLOCK_LIST ? block.bucket.count : listed > 0 ? listed - 1 : 0;
    }
    return type < 0 || listed > 0 ? BRUIT_EFORMAT : 0;
}
