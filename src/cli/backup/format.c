/* The file of a backup; see format.h. */
#include "cli/backup/format.h"

#include "agent/consul/flags.h"
#include "codec/crc32.h"
#include "codec/tls/note.h"
#include "text/why.h"

#include <errno.h>

#define MAGIC "bruit backup\r\n\x1a\n" /* the last four bytes notice a transfer as text */
#define MAGIC_SIZE (sizeof MAGIC - 1)

#define RECORD_HEAD_SIZE 21
#define PART_SIZE_MAX (RECORD_HEAD_SIZE + BRUIT_KV_KEY_MAX + BRUIT_NAME_MAX + BRUIT_KV_LARGE_VALUE_MAX)
/* In `part`, the previous checksum and the size precede the body, because the checksum covers them. */
#define BODY_OFFSET 8
#define SIBLINGS_MAX 64

enum part_kind { PART_HEAD = 1, PART_RECORD, PART_END, PART_NOTE };

/* ------------------------------------------------------------------ the list of revocations */

void br_backup_add_note(struct br_blob *notes, struct br_backup_note note)
{
    uint8_t head[5] = {note.bans_name};
    br_store_u32(head + 1, (uint32_t)note.bytes.size);
    br_blob_add(notes, br_bytes(head, sizeof head));
    br_blob_add(notes, note.bytes);
}

bool br_backup_next_note(struct br_reader *notes, struct br_backup_note *out)
{
    out->bans_name = br_read_u8(notes) != 0;
    out->bytes = br_read_bytes(notes, br_read_u32(notes));
    return !notes->failed;
}

/* ------------------------------------------------------------------ writing */

static struct br_writer begin_part(struct br_backup_file *backup, enum part_kind kind, size_t size)
{
    backup->part.size = 0;
    struct br_writer w = br_blob_writer(&backup->part, BODY_OFFSET + size + 4);
    br_write_u32(&w, backup->checksum);
    br_write_u32(&w, (uint32_t)size);
    br_write_u8(&w, (uint8_t)kind);
    return w;
}

static bool end_part(struct br_backup_file *backup, struct br_writer *w)
{
    errno = ENOMEM;
    if (w->failed)
        return false;
    backup->checksum = br_crc32(br_writer_bytes(w));
    br_write_u32(w, backup->checksum);
    struct bruit_bytes bytes = br_writer_bytes(w);
    return fwrite(bytes.data + 4, bytes.size - 4, 1, backup->file) == 1;
}

static bool write_note(struct br_backup_file *backup, struct br_backup_note note)
{
    struct br_writer w = begin_part(backup, PART_NOTE, 2 + note.bytes.size);
    br_write_u8(&w, note.bans_name);
    br_write_bytes(&w, note.bytes);
    return end_part(backup, &w);
}

bool br_backup_write_head(struct br_backup_file *backup, uint64_t taken_ms)
{
    struct br_backup_note note;
    struct br_reader notes;
    uint32_t note_count = 0;
    uint8_t version = backup->notes.size > 0 ? 2 : 1;
    for (br_reader_init(&notes, br_blob_bytes(&backup->notes)); br_backup_next_note(&notes, &note); note_count++)
        if (br_token_record_decode(&(struct br_token_record){0}, note.bytes) == 0)
            version = 3;
    if (fwrite(MAGIC, MAGIC_SIZE, 1, backup->file) != 1 || fwrite(&version, 1, 1, backup->file) != 1)
        return false;
    struct br_writer w = begin_part(backup, PART_HEAD, note_count > 0 ? 13 : 9);
    backup->taken_ms = taken_ms;
    br_write_u64(&w, taken_ms);
    if (note_count > 0)
        br_write_u32(&w, note_count);
    bool is_written = end_part(backup, &w);
    for (br_reader_init(&notes, br_blob_bytes(&backup->notes)); is_written && br_backup_next_note(&notes, &note);)
        is_written = write_note(backup, note);
    return is_written;
}

bool br_backup_write_record(struct br_backup_file *backup, const struct br_backup_record *record)
{
    errno = EOVERFLOW;
    if (record->key.size > BRUIT_KV_KEY_MAX || record->owner.size > BRUIT_NAME_MAX ||
        record->value.size > BRUIT_KV_LARGE_VALUE_MAX)
        return false;
    struct br_writer w =
        begin_part(backup, PART_RECORD, RECORD_HEAD_SIZE + record->key.size + record->owner.size + record->value.size);
    br_write_u8(&w, (uint8_t)record->lifetime);
    br_write_u64(&w, record->flags);
    br_write_u64(&w, record->expires_ms);
    br_write_u16(&w, (uint16_t)record->key.size);
    br_write_u8(&w, (uint8_t)record->owner.size);
    br_write_bytes(&w, record->key);
    br_write_bytes(&w, record->owner);
    br_write_bytes(&w, record->value);
    backup->values++;
    return end_part(backup, &w);
}

bool br_backup_write_end(struct br_backup_file *backup)
{
    struct br_writer w = begin_part(backup, PART_END, 9);
    br_write_u64(&w, backup->values);
    return end_part(backup, &w) && fflush(backup->file) == 0;
}

/* ------------------------------------------------------------------ reading */

static int refuse_damage(const struct br_backup_file *backup, char *why)
{
    return br_why(why, BRUIT_EFORMAT, "it is damaged after %" PRIu64 " values", backup->values);
}

static int read_exactly(struct br_backup_file *backup, uint8_t *out, size_t size, char *why)
{
    if (fread(out, size, 1, backup->file) == 1) {
        backup->size += size;
        if (backup->copy != NULL)
            br_blob_add(backup->copy, br_bytes(out, size));
        return 0;
    }
    if (ferror(backup->file))
        return br_why(why, BRUIT_EIO, "it cannot be read: %s", strerror(errno));
    return br_why(why, BRUIT_EFORMAT, "it is cut short after %" PRIu64 " values", backup->values);
}

/* Reads one part, checks its checksum, and points `r` at its body. */
static int read_part(struct br_backup_file *backup, struct br_reader *r, char *why)
{
    uint8_t start[BODY_OFFSET];
    br_store_u32(start, backup->checksum);
    int error = read_exactly(backup, start + 4, 4, why);
    if (error != 0)
        return error;
    size_t size = br_load_u32(start + 4);
    if (size > PART_SIZE_MAX)
        return refuse_damage(backup, why);
    uint8_t *part = br_blob_reserve(&backup->part, BODY_OFFSET + size + 4);
    if (part == NULL)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    memcpy(part, start, sizeof start);
    error = read_exactly(backup, part + BODY_OFFSET, size + 4, why);
    if (error != 0)
        return error;
    backup->checksum = br_crc32(br_bytes(part, BODY_OFFSET + size));
    br_reader_init(r, br_bytes(part + BODY_OFFSET, size));
    return backup->checksum == br_load_u32(part + BODY_OFFSET + size) ? 0 : refuse_damage(backup, why);
}

bool br_backup_has_magic(struct bruit_bytes start)
{
    return start.size >= MAGIC_SIZE && memcmp(start.data, MAGIC, MAGIC_SIZE) == 0;
}

bool br_backup_is_at(const char *path)
{
    char start[MAGIC_SIZE];
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false;
    size_t size = fread(start, 1, sizeof start, file);
    bool is_empty = size == 0 && !ferror(file); /* as mktemp leaves it */
    (void)fclose(file);                         /* it was only read */
    return is_empty || br_backup_has_magic(br_bytes(start, size));
}

static int read_note(struct br_backup_file *backup, bool may_be_token, char *why)
{
    struct br_tls_note parts;
    struct br_reader r;
    int error = read_part(backup, &r, why);
    if (error != 0)
        return error;
    uint8_t kind = br_read_u8(&r), bans_name = br_read_u8(&r);
    struct bruit_bytes bytes = br_reader_rest(&r);
    bool is_token = may_be_token && br_token_record_decode(&(struct br_token_record){0}, bytes) == 0;
    if (kind != PART_NOTE || r.failed || bans_name > 1 || bytes.size > BRUIT_TLS_NOTE_SIZE_MAX ||
        (!is_token && br_tls_note_decode(&parts, bytes) != 0))
        return refuse_damage(backup, why);
    br_backup_add_note(&backup->notes, (struct br_backup_note){bytes, bans_name});
    return backup->notes.failed ? br_why(why, BRUIT_ENOMEM, "out of memory") : 0;
}

/* A snapshot of Consul is a tar archive in gzip, whose first file is meta.json. */
static const char *advice_for_other_file(const uint8_t start[MAGIC_SIZE])
{
    if (memcmp(start, "\x1f\x8b", 2) == 0 || memcmp(start, "meta.json", 9) == 0)
        return ". It looks like a snapshot of Consul, which only Consul reads. To move its keys, restore it in a "
               "Consul, run \"consul kv export > keys.json\" there, and \"bruit consul kv import @keys.json\" here. If "
               "it is a compressed backup of bruit, run gunzip first";
    return start[0] == '[' ? " (\"bruit consul kv import\" reads an export)" : "";
}

int br_backup_read_head(struct br_backup_file *backup, char why[BR_WHY_MAX])
{
    uint8_t start[MAGIC_SIZE + 1] = {0};
    struct br_reader r;
    *backup = (struct br_backup_file){
        .file = backup->file, .part = backup->part, .notes = backup->notes, .copy = backup->copy};
    backup->notes.size = 0;
    int error = read_exactly(backup, start, sizeof start, why);
    if (error != BRUIT_EIO && memcmp(start, MAGIC, MAGIC_SIZE) != 0)
        return br_why(why, BRUIT_EFORMAT, "it is no file of \"bruit backup\"%s",
                      BR_SPELLED(advice_for_other_file(start)));
    if (error == 0 && (start[MAGIC_SIZE] == 0 || start[MAGIC_SIZE] > BR_BACKUP_VERSION))
        return br_why(why, BRUIT_EFORMAT, "it has format %d, and this bruit reads 1 to %d: use the bruit that wrote it",
                      start[MAGIC_SIZE], BR_BACKUP_VERSION);
    if (error == 0)
        error = read_part(backup, &r, why);
    if (error != 0)
        return error;
    uint8_t kind = br_read_u8(&r);
    backup->taken_ms = br_read_u64(&r);
    bool has_notes = start[MAGIC_SIZE] >= 2, has_tokens = start[MAGIC_SIZE] >= 3;
    uint32_t note_count = has_notes ? br_read_u32(&r) : 0;
    if (kind != PART_HEAD || r.failed || br_reader_left(&r) > 0 || has_notes != (note_count > 0) ||
        note_count > 2 * BRUIT_TLS_NOTES_MAX + (has_tokens ? BR_TOKEN_RECORDS_MAX : 0u))
        return refuse_damage(backup, why);
    for (uint32_t i = 0; i < note_count && error == 0; i++)
        error = read_note(backup, has_tokens, why);
    return error;
}

static bool decode_record(struct br_reader *r, struct br_backup_record *out)
{
    uint8_t lifetime = br_read_u8(r);
    out->lifetime = (enum bruit_kv_lifetime)lifetime;
    out->flags = br_read_u64(r);
    out->expires_ms = br_read_u64(r);
    size_t key_size = br_read_u16(r);
    size_t owner_size = br_read_u8(r);
    out->key = br_read_bytes(r, key_size);
    out->owner = br_read_bytes(r, owner_size);
    out->value = br_read_bytes(r, br_reader_left(r));
    size_t key_size_max = BRUIT_KV_KEY_MAX - (out->flags == 0 ? 0 : BR_KV_FLAGS_PREFIX_SIZE);
    return !r->failed && lifetime <= BRUIT_KV_OWNED && key_size > 0 && key_size <= key_size_max &&
           out->value.size <= BRUIT_KV_LARGE_VALUE_MAX && (owner_size > 0) == (lifetime == BRUIT_KV_OWNED) &&
           (out->expires_ms > 0) == (lifetime == BRUIT_KV_EXPIRES);
}

/* A restore walks the file and the store side by side, so it relies on the order. */
static bool follows_last_key(struct br_backup_file *backup, struct bruit_bytes key)
{
    int order = br_bytes_compare(key, br_bytes(backup->last_key, backup->last_size));
    backup->last_count = order == 0 ? backup->last_count + 1 : 1;
    memcpy(backup->last_key, key.data, key.size);
    backup->last_size = key.size;
    return order >= 0 && backup->last_count <= SIBLINGS_MAX;
}

int br_backup_read_record(struct br_backup_file *backup, struct br_backup_record *out, char why[BR_WHY_MAX])
{
    struct br_reader r;
    int error = read_part(backup, &r, why);
    if (error != 0)
        return error;
    uint8_t kind = br_read_u8(&r);
    if (kind == PART_END) {
        bool is_whole = br_read_u64(&r) == backup->values && !r.failed && br_reader_left(&r) == 0;
        return is_whole && fgetc(backup->file) == EOF ? BRUIT_ENOENT : refuse_damage(backup, why);
    }
    if (kind != PART_RECORD || !decode_record(&r, out) || !follows_last_key(backup, out->key))
        return refuse_damage(backup, why);
    backup->values++;
    return 0;
}
