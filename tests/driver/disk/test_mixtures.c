/*
 * Somebody puts a data directory together from copies of different times: a state.db, and beside it the write-ahead log
 * of another time or another member, a part of one, or none. Other members take a record that is missing for a delete.
 * So the store must open with exactly what it held at some moment, or be refused with a remedy that works.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "codec/crc32.h"
#include "driver/disk/database.h"
#include "driver/disk/frames.h"
#include "driver/disk/sqlite.h"
#include "driver/disk/tables.h"
#include "support/memory.h"
#include "support/planted.h"
#include "text/blob.h"

#include <dlfcn.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define KEYS 120
#define LIVES 6
#define WRITES_OF_A_LIFE 12
#define STEADY_KEYS 40 /* their records fit into one page */
#define COPIES_MAX (MEMBERS * LIVES * (WRITES_OF_A_LIFE + 2))
#define MIXTURES 400
#define PAGE_BYTES 4096

/*
 * One member for each. SQLite itself refuses nearly all mixtures of files whose trees have changed their shape, and for
 * some seeds all. A steady member keeps each table in one page, so only the seal can refuse its mixtures.
 */
enum habit { SOME_LARGE_BATCHES, SMALL_BATCHES, STEADY, MEMBERS };

/* Both files at one moment, and the fingerprint of the records that they held. */
struct copy {
    struct br_blob database, log;
    uint64_t content;
};

static const struct br_sqlite_words words = {"-data-dir", "agent"};
static char folder[64], database_path[96], log_path[96], why[BR_WHY_MAX];
static struct copy copies[COPIES_MAX];
static size_t copy_count;
static uint64_t random_state;
static uint8_t noise[65536]; /* values are parts of it */
static bool had_damaged_log; /* at the last start */

static uint32_t below(size_t limit)
{
    random_state = random_state * UINT64_C(6364136223846793005) + 1442695040888963407;
    return (uint32_t)((random_state >> 33) % limit);
}

/* ------------------------------------------------------------------ files */

static struct br_blob read_file(const char *path)
{
    struct br_blob bytes = BR_BLOB_EMPTY;
    uint8_t block[65536];
    FILE *file = fopen(path, "r");
    for (size_t size; file != NULL && (size = fread(block, 1, sizeof block, file)) > 0;)
        br_blob_add(&bytes, br_bytes(block, size));
    if (file != NULL)
        assert_int_equal(fclose(file), 0);
    return bytes;
}

/* No bytes mean no file. */
static void put_file(const char *path, struct bruit_bytes bytes)
{
    (void)unlink(path);
    if (bytes.size == 0)
        return;
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_int_equal(fwrite(bytes.data, 1, bytes.size, file), bytes.size);
    assert_int_equal(fclose(file), 0);
}

static void put_files(struct bruit_bytes database, struct bruit_bytes log)
{
    put_file(database_path, database);
    put_file(log_path, log);
}

static void expect_file(const char *path, struct bruit_bytes expected)
{
    struct br_blob found = read_file(path);
    assert_true(br_bytes_equal(br_blob_bytes(&found), expected));
    br_blob_release(&found);
}

/* Release 0.3 wrote the same two tables, and nothing else. */
static void make_file_of_0_3(void)
{
    sqlite3 *database;
    void *library = dlopen("libsqlite3.so.0", RTLD_NOW);
    assert_non_null(library);
    __typeof__(sqlite3_open) *open_database;
    __typeof__(sqlite3_exec) *execute;
    __typeof__(sqlite3_close) *close_database;
    *(void **)&open_database = dlsym(library, "sqlite3_open");
    *(void **)&execute = dlsym(library, "sqlite3_exec");
    *(void **)&close_database = dlsym(library, "sqlite3_close");
    assert_int_equal(open_database(database_path, &database), SQLITE_OK);
    assert_int_equal(execute(database,
                             "PRAGMA application_id=1651668329; PRAGMA user_version=2; PRAGMA journal_mode=WAL;"
                             "CREATE TABLE state (space TEXT NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL,"
                             " sum INTEGER NOT NULL, PRIMARY KEY (space, key)) WITHOUT ROWID;"
                             "CREATE TABLE log (number INTEGER PRIMARY KEY, batch BLOB NOT NULL, sum INTEGER NOT NULL)",
                             NULL, NULL, NULL),
                     SQLITE_OK);
    assert_int_equal(close_database(database), SQLITE_OK);
    assert_int_equal(dlclose(library), 0);
}

/* ------------------------------------------------------------------ the history */

static uint64_t fingerprint(struct bruit_bytes key, struct bruit_bytes value)
{
    uint64_t mixed = ((uint64_t)br_crc32(key) << 32 | br_crc32(value)) * UINT64_C(0x9e3779b97f4a7c15);
    return mixed ^ mixed >> 29;
}

static int add_fingerprint(void *content, struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    (void)space;
    *(uint64_t *)content += fingerprint(key, value);
    return 0;
}

static const struct copy *take_copy(const uint64_t model[KEYS])
{
    struct copy *copy = &copies[copy_count++];
    *copy = (struct copy){.database = read_file(database_path), .log = read_file(log_path)};
    for (size_t i = 0; i < KEYS; i++)
        copy->content += model[i];
    return copy;
}

/* Most batches are a few small records, which go to the table `log`. Some are large, and go to the table `state`. */
static void write_records(struct br_sqlite *store, uint64_t model[KEYS], size_t count, uint32_t key_count,
                          bool is_large)
{
    static uint8_t keys[KEYS];
    struct bruit_store_op ops[20];
    for (size_t i = 0; i < count; i++) {
        uint32_t key = below(key_count);
        keys[key] = (uint8_t)key;
        ops[i] = (struct bruit_store_op){
            .space = br_bytes_text("kv"), .key = br_bytes(&keys[key], 1), .is_delete = below(5) == 0};
        if (!ops[i].is_delete)
            ops[i].value = br_bytes(noise + below(50000), is_large ? 4000 + below(2000) : 1 + key);
        model[key] = ops[i].is_delete ? 0 : fingerprint(ops[i].key, ops[i].value);
    }
    assert_int_equal(br_sqlite_write(store, ops, count, why), 0);
}

static void write_batch(struct br_sqlite *store, uint64_t model[KEYS], bool is_large)
{
    write_records(store, model, is_large ? 20 : 1 + below(12), KEYS, is_large);
}

/* Each life ends with a stop or with a crash. A steady member always stops, which moves its batches to `state`. */
static void play_member(enum habit habit)
{
    uint64_t model[KEYS] = {0};
    put_files(br_bytes(NULL, 0), br_bytes(NULL, 0));
    make_file_of_0_3();
    (void)take_copy(model);
    for (int life = 0; life < LIVES; life++) {
        struct br_sqlite *store;
        const struct copy *last = NULL;
        if (br_sqlite_open(&store, folder, words, why) != 0)
            fail_msg("%s", why);
        for (int i = 0; i < WRITES_OF_A_LIFE; i++) {
            if (habit == STEADY)
                write_records(store, model, 2, STEADY_KEYS, false);
            else
                write_batch(store, model, habit == SOME_LARGE_BATCHES && below(6) == 0);
            last = take_copy(model);
        }
        br_sqlite_close(store);
        if (habit != STEADY && below(3) == 0)
            put_files(br_blob_bytes(&last->database), br_blob_bytes(&last->log));
        else
            (void)take_copy(model);
    }
}

static int play_history(void **state)
{
    (void)state;
    /* Hundreds of starts sync their files, which takes no time in memory. */
    (void)snprintf(folder, sizeof folder, "%s/bruit-test-mixtures-XXXXXX",
                   access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    assert_non_null(mkdtemp(folder));
    (void)snprintf(database_path, sizeof database_path, "%s/state.db", folder);
    (void)snprintf(log_path, sizeof log_path, "%s/state.db-wal", folder);
    random_state = test_seed();
    for (size_t i = 0; i < sizeof noise; i++)
        noise[i] = (uint8_t)below(256);
    for (enum habit habit = 0; habit < MEMBERS; habit++)
        play_member(habit);
    return 0;
}

static int forget_history(void **state)
{
    (void)state;
    for (size_t i = 0; i < copy_count; i++) {
        br_blob_release(&copies[i].database);
        br_blob_release(&copies[i].log);
    }
    put_files(br_bytes(NULL, 0), br_bytes(NULL, 0));
    return rmdir(folder);
}

/* ------------------------------------------------------------------ the mixtures */

/* Opens and reads the files, as a start does. Returns 0, or the error with a sentence in `why`. */
static int start(uint64_t *content)
{
    struct br_sqlite *store;
    *content = 0;
    int error = br_sqlite_open(&store, folder, words, why);
    if (error == 0)
        error = br_sqlite_read(store, add_fingerprint, content, why);
    had_damaged_log = error == 0 && br_sqlite_had_damaged_wal(store);
    br_sqlite_close(store);
    return error;
}

static bool was_ever_held(uint64_t content)
{
    for (size_t i = 0; i < copy_count; i++)
        if (copies[i].content == content)
            return true;
    return false;
}

/* Near copies differ in few pages, so SQLite itself notices least there. */
static const struct copy *pick_near(const struct copy *copy)
{
    size_t reach = below(4) == 0 ? copy_count : 2 * WRITES_OF_A_LIFE;
    return &copies[((size_t)(copy - copies) + copy_count + below(2 * reach) - reach) % copy_count];
}

static void test_files_of_one_moment_open_whole(void **state)
{
    uint64_t content;
    (void)state;
    for (const struct copy *copy = copies; copy < copies + copy_count; copy++) {
        put_files(br_blob_bytes(&copy->database), br_blob_bytes(&copy->log));
        if (start(&content) != 0)
            fail_msg("copy %td: %s", copy - copies, why);
        assert_int_equal(content, copy->content);
        assert_false(had_damaged_log);
    }
}

/* After a crash, one byte of the log changes: each of its header and of the first frame's head, then any. */
static void test_a_changed_byte_in_the_log_loses_nothing_in_silence(void **state)
{
    uint64_t content;
    (void)state;
    for (size_t i = 0; i < 120;) {
        struct copy *copy = &copies[below(copy_count)];
        if (copy->log.size == 0)
            continue;
        size_t at = i < 56 ? i : below(copy->log.size);
        copy->log.data[at] ^= 0x40;
        put_files(br_blob_bytes(&copy->database), br_blob_bytes(&copy->log));
        copy->log.data[at] ^= 0x40;
        if (start(&content) == 0 && content != copy->content && !had_damaged_log)
            fail_msg("byte %zu of the log of copy %td has cost records in silence", at, copy - copies);
        i++;
    }
}

/* Starts with the first `size` bytes of the log, and returns whether that has cost records in silence. */
static bool loses_in_silence(struct copy *copy, size_t size)
{
    uint64_t content;
    put_files(br_blob_bytes(&copy->database), br_bytes(copy->log.data, size));
    return start(&content) == 0 && content != copy->content && !had_damaged_log;
}

/* After a crash, the log is cut where no write can have ended, or its tail becomes zeros. */
static void test_a_cut_or_zeroed_log_loses_nothing_in_silence(void **state)
{
    (void)state;
    for (int i = 0; i < 30;) {
        struct copy *copy = &copies[below(copy_count)];
        if (copy->log.size == 0)
            continue;
        size_t at = below(copy->log.size) | 1, tail_size = copy->log.size - at;
        assert_false(loses_in_silence(copy, at));
        assert_false(loses_in_silence(copy, 512)); /* within the first commit */
        uint8_t *tail = test_malloc(tail_size);
        memcpy(tail, copy->log.data + at, tail_size);
        memset(copy->log.data + at, 0, tail_size);
        assert_false(loses_in_silence(copy, copy->log.size));
        memcpy(copy->log.data + at, tail, tail_size);
        test_free(tail);
        i++;
    }
}

static struct copy copy_files(void)
{
    return (struct copy){.database = read_file(database_path), .log = read_file(log_path)};
}

static void release_copy(struct copy *copy)
{
    br_blob_release(&copy->database);
    br_blob_release(&copy->log);
}

/* SQLite writes the header, each frame's head and each page in one call, and a kill ends a call only at a block. */
static bool can_kill_end_at(size_t offset)
{
    size_t in_frame = (offset - 32) % (24 + PAGE_BYTES);
    return offset >= 32 && (in_frame == 0 || in_frame == 24 || offset % 4096 == 0);
}

/* The start after the kill is killed too, at rest, because it leaves the rest of the torn commit behind its own. */
static void expect_no_damage(struct bruit_bytes database, struct bruit_bytes log, size_t end)
{
    struct br_sqlite *store;
    put_files(database, log);
    assert_int_equal(br_sqlite_open(&store, folder, words, why), 0);
    if (br_sqlite_had_damaged_wal(store) || br_frames_are_damaged(database_path))
        fail_msg("a kill at byte %zu of a log of %zu looks like damage", end, log.size);
    br_sqlite_close(store);
}

/* Tries each log that a kill can leave on the way from one copy to the next. Returns their number. */
static size_t kill_everywhere(const struct copy *before, const struct copy *after)
{
    struct br_blob log = BR_BLOB_EMPTY;
    size_t count = 0, end = 0, last = after->log.size;
    while (end < before->log.size && before->log.data[end] == after->log.data[end])
        end++;
    while (last <= before->log.size && before->log.data[last - 1] == after->log.data[last - 1])
        last--;
    for (; end < last; end++) {
        if (!can_kill_end_at(end))
            continue;
        br_blob_add(&log, br_bytes(after->log.data, end));
        if (end < before->log.size)
            br_blob_add(&log, br_bytes(before->log.data + end, before->log.size - end));
        expect_no_damage(br_blob_bytes(&before->database), br_blob_bytes(&log), end);
        br_blob_release(&log);
        count++;
    }
    return count;
}

/* The first life appends its commits. The second restarts that log, and writes over the stale frames. */
static void test_a_kill_amid_a_commit_is_no_damage(void **state)
{
    uint64_t model[KEYS] = {0};
    struct copy steps[2][4];
    struct br_sqlite *store;
    (void)state;
    put_files(br_bytes(NULL, 0), br_bytes(NULL, 0));
    make_file_of_0_3();
    assert_int_equal(start(&(uint64_t){0}), 0);
    for (size_t life = 0; life < 2; life++) {
        assert_int_equal(br_sqlite_open(&store, folder, words, why), 0);
        for (size_t i = 0; i < 4; i++) {
            if (i > 0)
                write_batch(store, model, i == 2 - life);
            steps[life][i] = copy_files();
        }
        for (size_t i = 0; i < 2; i++) /* so that the second life stays within the stale frames */
            write_batch(store, model, true);
        struct copy crashed = copy_files();
        br_sqlite_close(store);
        put_files(br_blob_bytes(&crashed.database), br_blob_bytes(&crashed.log));
        release_copy(&crashed);
    }
    for (size_t life = 0; life < 2; life++)
        for (size_t i = 0; i < 4; i++) {
            assert_true(i == 3 || kill_everywhere(&steps[life][i], &steps[life][i + 1]) >= 4);
            release_copy(&steps[life][i]);
        }
}

/* After an orderly stop, the start makes a new log for its mark. */
static void test_a_kill_amid_a_start_is_no_damage(void **state)
{
    uint64_t content;
    struct br_sqlite *store;
    (void)state;
    put_files(br_blob_bytes(&copies[0].database), br_bytes(NULL, 0));
    assert_int_equal(start(&content), 0);
    struct copy before = copy_files();
    assert_int_equal(br_sqlite_open(&store, folder, words, why), 0);
    struct copy after = copy_files();
    br_sqlite_close(store);
    assert_true(kill_everywhere(&before, &after) >= 4);
    release_copy(&before);
    release_copy(&after);
}

/* The last page of the last commit is the one that a kill can tear. A changed byte there is still found. */
static void test_a_changed_byte_before_stale_frames_is_no_kill(void **state)
{
    struct br_sqlite *store;
    (void)state;
    const struct copy *longest = copies;
    for (size_t i = 0; i < copy_count; i++)
        longest = copies[i].log.size > longest->log.size ? &copies[i] : longest;
    put_files(br_blob_bytes(&longest->database), br_blob_bytes(&longest->log));
    assert_int_equal(br_sqlite_open(&store, folder, words, why), 0);
    write_batch(store, (uint64_t[KEYS]){0}, false);
    struct copy copy = copy_files();
    size_t end = 32 + (size_t)store->wal.frames * (24 + PAGE_BYTES), frame = end - 24 - PAGE_BYTES;
    br_sqlite_close(store);
    assert_true(end < copy.log.size);
    for (size_t at = frame; at < end; at += at < frame + 32 || at >= end - 128 ? 1 : 101) {
        copy.log.data[at] ^= 0x81;
        put_file(log_path, br_bytes(copy.log.data, end + 24 + PAGE_BYTES));
        copy.log.data[at] ^= 0x81;
        assert_true(br_frames_are_damaged(database_path));
    }
    release_copy(&copy);
}

/* A refusal changes no file, so the copy of state.db still opens once the log is out of the way. */
static void test_a_log_of_another_time_is_harmless_or_refused(void **state)
{
    unsigned refused = 0;
    uint64_t content;
    (void)state;
    for (int i = 0; i < MIXTURES; i++) {
        const struct copy *first = &copies[below(copy_count)], *second = pick_near(first);
        struct bruit_bytes database = br_blob_bytes(&first->database), log = br_blob_bytes(&second->log);
        log.size = below(4) == 0 ? below(log.size + 1) : log.size;
        put_files(database, log);
        int error = start(&content);
        if (error != 0) {
            refused++;
            assert_int_equal(error, BRUIT_EFORMAT);
            if (strstr(why, "remove state.db-wal") == NULL)
                fail_msg("\"%s\" lacks the remedy", why);
            expect_file(database_path, database);
            expect_file(log_path, log);
            assert_int_equal(unlink(log_path), 0);
            assert_int_equal(start(&content), 0);
        }
        if (!was_ever_held(content))
            fail_msg("state.db of copy %td beside the log of copy %td has records that never were together",
                     first - copies, second - copies);
    }
    print_message("%u of %d were refused\n", refused, MIXTURES);
    assert_in_range(refused, MIXTURES / 20, MIXTURES - MIXTURES / 20);
}

/* A copy of a file that changes meanwhile has pages of two times. */
static void test_pages_of_two_times_are_harmless_or_refused(void **state)
{
    uint64_t content;
    (void)state;
    for (int i = 0; i < MIXTURES; i++) {
        const struct copy *first = &copies[below(copy_count)], *second = pick_near(first);
        struct br_blob mixed = BR_BLOB_EMPTY;
        size_t size = first->database.size < second->database.size ? first->database.size : second->database.size;
        size_t pages = size / PAGE_BYTES, from = 1 + below(pages - 1), count = below(2) == 0 ? 1 : pages - from;
        br_blob_add(&mixed, br_blob_bytes(&first->database));
        memcpy(mixed.data + from * PAGE_BYTES, second->database.data + from * PAGE_BYTES, count * PAGE_BYTES);
        put_files(br_blob_bytes(&mixed), br_bytes(NULL, 0));
        br_blob_release(&mixed);
        if (first->database.size == copies[0].database.size)
            continue; /* the first page is that of 0.3, whose files carry no proof */
        int error = start(&content);
        if (error != 0 && (error != BRUIT_EFORMAT || strstr(why, "move it away") == NULL))
            fail_msg("\"%s\" lacks the remedy", why);
        if (error == 0 && !was_ever_held(content))
            fail_msg("copy %td with pages of copy %td has records that never were together", first - copies,
                     second - copies);
    }
}

/* ---- these tests can fail ---- */

enum bug { TRUSTS_ANY_LOG = 1 /* the store does not compare its rows with the seal */ };

PLANT(int, br_tables_walk, struct br_sqlite *store, br_sqlite_record_fn fn, void *context, int *error)
{
    bool is_sealed = store->is_sealed;
    store->is_sealed &= planted_bug != TRUSTS_ANY_LOG;
    int code = __real_br_tables_walk(store, fn, context, error);
    store->is_sealed = is_sealed;
    return code;
}

static void test_planted_bugs_are_found(void **state)
{
    (void)state;
    expect_test_finds(TRUSTS_ANY_LOG, test_a_log_of_another_time_is_harmless_or_refused, "never were together");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_files_of_one_moment_open_whole),
        cmocka_unit_test(test_a_changed_byte_in_the_log_loses_nothing_in_silence),
        cmocka_unit_test(test_a_cut_or_zeroed_log_loses_nothing_in_silence),
        cmocka_unit_test(test_a_kill_amid_a_commit_is_no_damage),
        cmocka_unit_test(test_a_kill_amid_a_start_is_no_damage),
        cmocka_unit_test(test_a_changed_byte_before_stale_frames_is_no_kill),
        cmocka_unit_test(test_a_log_of_another_time_is_harmless_or_refused),
        cmocka_unit_test(test_pages_of_two_times_are_harmless_or_refused),
        cmocka_unit_test(test_planted_bugs_are_found),
    };
    return cmocka_run_group_tests_name("mixtures", tests, play_history, forget_history);
}
