/*
 * The file `key-in-use`; see key_record.h. Numbers are big-endian, and each list begins with its count in one byte.
 *
 *     "bruit keys 1\n"
 *     list of u64            the marks of the configured keys, in their order
 *     list of u64            the marks of the removed keys
 *     list of (u8, bytes)    the keyring, the key that encrypts first; empty while it is the configured one
 *     u32                    CRC-32 of all before
 */
#include "driver/disk/key_record.h"

#include "base/check.h"
#include "base/siphash.h"
#include "codec/crc32.h"
#include "driver/disk/commit.h"

#include <bruit/keys.h>
#include <bruit/tls.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define KEY_RECORD_MAGIC "bruit keys 1\n"
#define KEY_RECORD_MAX (32 + 2 * 8 * BR_KEY_MARKS_MAX + BR_KEYRING_MAX * (1 + BRUIT_KEY_MAX))

/* A file that was read. The keys point into `bytes`. */
struct stored_keys {
    uint8_t bytes[KEY_RECORD_MAX];
    struct br_key_marks configured;
    struct bruit_bytes keys[BR_KEYRING_MAX];
    size_t key_count;
};

/* ---- marks ---- */

/* The key is also the key of the hash, which makes the hash one-way. */
static uint64_t mark_of_key(struct bruit_bytes key)
{
    BR_ASSERT(key.size >= 16);
    return br_siphash24(key.data, key);
}

static bool has_key_mark(const struct br_key_marks *marks, uint64_t mark)
{
    for (size_t i = 0; i < marks->count; i++)
        if (marks->items[i] == mark)
            return true;
    return false;
}

static void add_key_mark(struct br_key_marks *marks, uint64_t mark)
{
    if (has_key_mark(marks, mark))
        return;
    if (marks->count == BR_KEY_MARKS_MAX)
        memmove(marks->items, marks->items + 1, --marks->count * sizeof mark);
    marks->items[marks->count++] = mark;
}

static bool are_key_marks_equal(const struct br_key_marks *a, const struct br_key_marks *b)
{
    return a->count == b->count && memcmp(a->items, b->items, a->count * sizeof a->items[0]) == 0;
}

static void mark_ring(struct br_key_marks *out, const struct bruit_engine *engine)
{
    out->count = 0;
    for (size_t i = 0; bruit_key_get(engine, i).size > 0; i++)
        add_key_mark(out, mark_of_key(bruit_key_get(engine, i)));
}

/* ---- the engine's keyring ---- */

/* Removes all keys but the one that encrypts. */
static void remove_spare_keys(struct bruit_engine *engine)
{
    uint8_t copy[BRUIT_KEY_MAX]; /* the removal overwrites the ring's own bytes */
    for (struct bruit_bytes key; (key = bruit_key_get(engine, 1)).size > 0;) {
        key.data = memcpy(copy, key.data, key.size);
        int error = bruit_key_remove(engine, key);
        BR_ASSERT(error == 0);
    }
    br_wipe(copy, sizeof copy);
}

/* The ring never lacks a key to encrypt with, and is cleared first, because it may be full. */
static int replace_engine_keys(struct br_key_record *record, const struct bruit_bytes *keys, size_t count, char *why)
{
    BR_ASSERT(count > 0);
    remove_spare_keys(record->engine);
    int error = bruit_key_add(record->engine, keys[0]);
    if (error == 0)
        error = bruit_key_use(record->engine, keys[0]);
    remove_spare_keys(record->engine);
    for (size_t i = 1; i < count && error == 0; i++)
        if (!has_key_mark(&record->removed, mark_of_key(keys[i])))
            error = bruit_key_add(record->engine, keys[i]);
    mark_ring(&record->ring, record->engine);
    if (error != 0)
        (void)snprintf(why, BR_WHY_MAX, "not all gossip keys could be set: %s", bruit_strerror(error));
    return error;
}

int br_key_record_configure(struct br_key_record *record, const struct bruit_bytes *keys, size_t count,
                            char why[BR_WHY_MAX])
{
    BR_ASSERT(count > 0 && count <= BR_KEYRING_MAX);
    if (has_key_mark(&record->removed, mark_of_key(keys[0]))) {
        (void)snprintf(why, BR_WHY_MAX,
                       "the configured gossip key was removed from the cluster: configure the key in use, which "
                       "\"bruit keys -list\" shows at another member. To return to the removed key, %s%.300s%s",
                       record->path[0] != 0 ? "delete " : "", record->path,
                       record->path[0] != 0 ? " and restart" : "restart");
        return BRUIT_EKEY;
    }
    record->configured.count = 0;
    for (size_t i = 0; i < count; i++)
        add_key_mark(&record->configured, mark_of_key(keys[i]));
    return replace_engine_keys(record, keys, count, why);
}

/* br_key_record_configure() with the keys that the engine has. */
static int configure_own_keys(struct br_key_record *record, char *why)
{
    uint8_t copies[BR_KEYRING_MAX][BRUIT_KEY_MAX];
    struct bruit_bytes keys[BR_KEYRING_MAX];
    size_t count = 0;
    for (struct bruit_bytes key; count < BR_KEYRING_MAX && (key = bruit_key_get(record->engine, count)).size > 0;
         count++)
        keys[count] = br_bytes(memcpy(copies[count], key.data, key.size), key.size);
    int error = br_key_record_configure(record, keys, count, why);
    br_wipe(copies, sizeof copies);
    return error;
}

void br_key_record_note_change(struct br_key_record *record)
{
    const struct br_key_marks before = record->ring;
    struct br_key_marks *removed = &record->removed;
    size_t count = 0;
    mark_ring(&record->ring, record->engine);
    for (size_t i = 0; i < removed->count; i++) /* a key that is installed again may stay */
        if (!has_key_mark(&record->ring, removed->items[i]))
            removed->items[count++] = removed->items[i];
    removed->count = count;
    for (size_t i = 0; i < before.count; i++)
        if (!has_key_mark(&record->ring, before.items[i]))
            add_key_mark(removed, before.items[i]);
}

bool br_key_record_is_outdated(const struct br_key_record *record)
{
    for (size_t i = 0; i < record->configured.count; i++)
        if (has_key_mark(&record->removed, record->configured.items[i]))
            return true;
    return false;
}

/* ---- the file ---- */

static void write_key_marks(struct br_writer *w, const struct br_key_marks *marks)
{
    br_write_u8(w, (uint8_t)marks->count);
    for (size_t i = 0; i < marks->count; i++)
        br_write_u64(w, marks->items[i]);
}

static void read_key_marks(struct br_reader *r, struct br_key_marks *marks)
{
    _Static_assert(BR_KEY_MARKS_MAX == UINT8_MAX, "every count fits");
    marks->count = br_read_u8(r);
    for (size_t i = 0; i < marks->count; i++)
        marks->items[i] = br_read_u64(r);
}

struct br_blob br_key_record_encode(const struct br_key_record *record)
{
    struct br_blob content = BR_BLOB_EMPTY;
    struct br_writer w;
    BR_ASSERT(record->ring.count > 0);
    uint8_t *place = br_blob_reserve(&content, KEY_RECORD_MAX);
    if (place == NULL)
        return content;
    bool has_ring = record->keeps_ring && !are_key_marks_equal(&record->ring, &record->configured);
    br_writer_init(&w, place, KEY_RECORD_MAX);
    br_write_bytes(&w, br_bytes_text(KEY_RECORD_MAGIC));
    write_key_marks(&w, &record->configured);
    write_key_marks(&w, &record->removed);
    br_write_u8(&w, has_ring ? (uint8_t)record->ring.count : 0);
    for (size_t i = 0; has_ring && i < record->ring.count; i++) {
        br_write_u8(&w, (uint8_t)bruit_key_get(record->engine, i).size);
        br_write_bytes(&w, bruit_key_get(record->engine, i));
    }
    br_write_u32(&w, br_crc32(br_writer_bytes(&w)));
    BR_ASSERT(!w.failed);
    content.size = br_writer_size(&w);
    return content;
}

static bool decode_key_record(struct stored_keys *stored, size_t size, struct br_key_marks *removed)
{
    struct br_reader r;
    br_reader_init(&r, br_bytes(stored->bytes, size));
    bool is_valid = br_bytes_equal(br_read_bytes(&r, strlen(KEY_RECORD_MAGIC)), br_bytes_text(KEY_RECORD_MAGIC));
    read_key_marks(&r, &stored->configured);
    read_key_marks(&r, removed);
    stored->key_count = br_read_u8(&r);
    is_valid &= stored->key_count <= BR_KEYRING_MAX;
    for (size_t i = 0; is_valid && i < stored->key_count; i++) {
        stored->keys[i] = br_read_bytes(&r, br_read_u8(&r));
        is_valid = stored->keys[i].size == 16 || stored->keys[i].size == 24 || stored->keys[i].size == 32;
    }
    uint32_t sum = br_read_u32(&r);
    return is_valid && !r.failed && sum == br_crc32(br_bytes(stored->bytes, size - sizeof sum));
}

/* Returns the size, or -1 with errno set. */
static ssize_t read_key_file(const char *path, uint8_t out[KEY_RECORD_MAX])
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return -1;
    ssize_t size = read(fd, out, KEY_RECORD_MAX);
    int reason = errno;
    (void)close(fd);
    errno = reason;
    return size;
}

int br_key_record_write(const char *path, struct bruit_bytes content, char why[BR_WHY_MAX])
{
    uint8_t old[KEY_RECORD_MAX];
    ssize_t size = read_key_file(path, old);
    bool is_there = size >= 0 && br_bytes_equal(br_bytes(old, (size_t)size), content);
    br_wipe(old, sizeof old);
    if (is_there || br_file_commit(path, content, 0600))
        return 0;
    (void)snprintf(why, BR_WHY_MAX, "cannot record the gossip keys in %.300s: %s", path, strerror(errno));
    return BRUIT_EIO;
}

/* ---- the start ---- */

int br_key_record_allow_keyless(const char *folder, char why[BR_WHY_MAX])
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" BR_KEY_RECORD_FILE, folder);
    if (access(path, F_OK) != 0)
        return 0;
    (void)snprintf(
        why, BR_WHY_MAX,
        "this data directory has run with a gossip key, and the configuration has neither a key nor required "
        "certificates: restart with the key. To run unencrypted and admit every host, delete %.300s",
        path);
    return BRUIT_EKEY;
}

static int load_key_record(struct br_key_record *record, struct stored_keys *stored, char *why)
{
    ssize_t size = read_key_file(record->path, stored->bytes);
    if (size < 0 ? errno == ENOENT : decode_key_record(stored, (size_t)size, &record->removed))
        return 0;
    (void)snprintf(why, BR_WHY_MAX,
                   "cannot read %.300s: %s. It tells which gossip keys were removed: make sure that the configuration "
                   "has only keys that the cluster uses, and delete that file",
                   record->path, size < 0 ? strerror(errno) : "it is damaged, or of a later release");
    return size < 0 ? BRUIT_EIO : BRUIT_EFORMAT;
}

int br_key_record_open(struct br_key_record *record, const char *folder, struct bruit_engine *engine, bool requires_tls,
                       char why[BR_WHY_MAX])
{
    struct stored_keys stored = {.key_count = 0};
    BR_ASSERT(record->engine == NULL);
    record->engine = engine;
    if (bruit_key_get(engine, 0).size == 0)
        return folder == NULL || requires_tls ? 0 : br_key_record_allow_keyless(folder, why);
    if (folder != NULL)
        (void)snprintf(record->path, sizeof record->path, "%s/" BR_KEY_RECORD_FILE, folder);
    mark_ring(&record->configured, engine);
    int error = folder == NULL ? 0 : load_key_record(record, &stored, why);
    record->has_restored = stored.key_count > 0 && are_key_marks_equal(&stored.configured, &record->configured);
    if (error == 0)
        error = record->has_restored ? replace_engine_keys(record, stored.keys, stored.key_count, why)
                                     : configure_own_keys(record, why);
    br_wipe(&stored, sizeof stored);
    return error;
}

static int save_key_record(void *context, char *why, size_t size)
{
    struct br_key_record *record = context;
    char reason[BR_WHY_MAX] = "out of memory";
    br_key_record_note_change(record);
    struct br_blob content = br_key_record_encode(record);
    int error = content.failed ? BRUIT_ENOMEM : br_key_record_write(record->path, br_blob_bytes(&content), reason);
    br_wipe(content.data, content.size);
    br_blob_release(&content);
    if (error != 0)
        (void)snprintf(why, size, "%s", reason); /* may be cut */
    return error;
}

int br_key_record_keep(struct br_key_record *record, const char *folder, struct bruit_engine *engine,
                       char why[BR_WHY_MAX])
{
    struct bruit_tls_status tls;
    BR_ASSERT(folder != NULL);
    bruit_tls_status_get(engine, &tls);
    record->keeps_ring = true;
    int error = br_key_record_open(record, folder, engine, tls.mode == BRUIT_TLS_REQUIRE, why);
    if (error != 0 || record->ring.count == 0)
        return error;
    (void)save_key_record(record, why, BR_WHY_MAX); /* a full disk does not prevent a start, and the store reports it */
    (void)bruit_keys_configure(engine, save_key_record, record); /* a member may lack the keys module */
    return 0;
}
