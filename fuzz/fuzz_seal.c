/*
 * A sealed state.db with damaged bytes. It opens with exactly its records, or is refused.
 *
 * The input is changes of four bytes: the number of a page, a u16 offset in it, and the new byte. Offsets count from
 * the end of the page, where its rows are. The file has records in the table `state` and in the table `log`.
 */
#include "fuzz.h"

#include "base/check.h"
#include "codec/crc32.h"
#include "driver/disk/database.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define FILE_PAGE_SIZE 8192
#define PAGES_MAX 16
/* With many, a fuzzer could remove the seal and a record at once, which makes it a sound file from before seals. */
#define CHANGES_MAX 3

static const struct br_sqlite_words words = {"-data-dir", "agent"};
static char folder[64], path[96], wal_path[96], why[BR_WHY_MAX];
static uint8_t sound[PAGES_MAX * FILE_PAGE_SIZE];
static size_t sound_size;
static uint64_t sound_content;

static int add_record(void *content, struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    *(uint64_t *)content += (uint64_t)(br_crc32(space) ^ br_crc32(key)) << 32 | br_crc32(value);
    return 0;
}

static void write_records(struct br_sqlite *store, const char *keys)
{
    for (const char *key = keys; *key != 0; key++) {
        struct bruit_store_op op = {
            .space = br_bytes_text("kv"), .key = br_bytes(key, 1), .value = br_bytes_string(keys)};
        if (br_sqlite_write(store, &op, 1, why) != 0)
            abort();
    }
}

static void remove_files(void)
{
    (void)unlink(path);
    (void)unlink(wal_path);
}

static void clean_up(void)
{
    remove_files();
    (void)rmdir(folder);
}

/* Closing folds the log, so the file is copied while it is open for the second time. */
static void make_sound_file(void)
{
    struct br_sqlite *store;
    (void)snprintf(folder, sizeof folder, "%s/bruit-fuzz-XXXXXX", access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    if (mkdtemp(folder) == NULL || atexit(clean_up) != 0 || br_sqlite_open(&store, folder, words, why) != 0)
        abort();
    (void)snprintf(path, sizeof path, "%s/state.db", folder);
    (void)snprintf(wal_path, sizeof wal_path, "%s/state.db-wal", folder);
    write_records(store, "abcdef");
    br_sqlite_close(store);
    if (br_sqlite_open(&store, folder, words, why) != 0)
        abort();
    write_records(store, "efgh");
    FILE *file = br_wal_checkpoint(store, false) == SQLITE_OK ? fopen(path, "r") : NULL;
    if (file == NULL || br_sqlite_read(store, add_record, &sound_content, why) != 0)
        abort();
    sound_size = fread(sound, 1, sizeof sound, file);
    (void)fclose(file); /* it was only read */
    br_sqlite_close(store);
}

static void write_damaged_file(struct br_reader *changes)
{
    static uint8_t bytes[sizeof sound];
    memcpy(bytes, sound, sound_size);
    for (unsigned i = 0; i < CHANGES_MAX && br_reader_left(changes) >= 4; i++) {
        size_t page = br_read_u8(changes) % (sound_size / FILE_PAGE_SIZE);
        size_t from_end = br_read_u16(changes) % FILE_PAGE_SIZE;
        bytes[(page + 1) * FILE_PAGE_SIZE - 1 - from_end] = br_read_u8(changes);
    }
    remove_files();
    FILE *file = fopen(path, "w");
    if (file == NULL || fwrite(bytes, sound_size, 1, file) != 1 || fclose(file) != 0)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct br_sqlite *store;
    struct br_reader changes;
    uint64_t content = 0;
    if (sound_size == 0)
        make_sound_file();
    br_reader_init(&changes, br_bytes(data, size));
    write_damaged_file(&changes);
    int error = br_sqlite_open(&store, folder, words, why);
    if (error == 0)
        error = br_sqlite_read(store, add_record, &content, why);
    br_sqlite_close(store);
    BR_ASSERT(error != 0 ? size >= 4 : content == sound_content);
    return 0;
}
