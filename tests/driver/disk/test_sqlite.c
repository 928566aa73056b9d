/*
 * The state on disk: what was written is there after a restart, whole batches or nothing of them; and whatever is
 * wrong with the directory or the file is told in one sentence that says what to do.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/bytes.h"
#include "driver/disk/database.h"
#include "driver/disk/slices.h"

/* The compiler refuses a declaration of ours that differs from the real one. */
#include <sqlite3.h>
#include "driver/disk/api.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static const struct br_sqlite_words words = {"-data-dir", "agent"};
static char folder[64];
static char why[BR_WHY_MAX];

static int setup(void **state)
{
    (void)state;
    (void)snprintf(folder, sizeof folder, "/tmp/bruit-test-sqlite-XXXXXX");
    why[0] = 0;
    return mkdtemp(folder) == NULL;
}

/* For a thousand starts, each of which syncs its files. */
static int setup_in_memory(void **state)
{
    (void)snprintf(folder, sizeof folder, "/dev/shm/bruit-test-sqlite-XXXXXX");
    return mkdtemp(folder) == NULL ? setup(state) : 0;
}

static int teardown(void **state)
{
    char command[128];
    (void)state;
    (void)snprintf(command, sizeof command, "rm -rf %s", folder);
    return system(command);
}

static struct br_sqlite *open_store(void)
{
    struct br_sqlite *store;
    if (br_sqlite_open(&store, folder, words, why) != 0)
        fail_msg("%s", why);
    return store;
}

static struct bruit_store_op put(const char *space, const char *key, const char *value)
{
    struct bruit_store_op op = {
        .space = br_bytes_string(space), .key = br_bytes_string(key), .is_delete = value == NULL};
    if (value != NULL)
        op.value = br_bytes_string(value);
    return op;
}

static int add_record(void *context, struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    char *text = context;
    (void)sprintf(text + strlen(text), "%.*s.%.*s=%.*s ", (int)space.size, (const char *)space.data, (int)key.size,
                  (const char *)key.data, (int)value.size, (const char *)value.data);
    return 0;
}

static const char *all_of(struct br_sqlite *store)
{
    static char text[65536];
    text[0] = 0;
    if (br_sqlite_read(store, add_record, text, why) != 0)
        fail_msg("%s", why);
    return text;
}

/* Written, replaced and deleted in one life, read in the next; keys of different modules are different keys. */
static void test_what_was_written_is_read_after_a_restart(void **state)
{
    (void)state;
    struct br_sqlite *store = open_store();
    struct bruit_store_op first[] = {put("kv", "a", "1"), put("kv", "b", "2"), put("other", "a", "3")};
    struct bruit_store_op second[] = {put("kv", "a", "4"), put("kv", "b", NULL), put("kv", "c", "")};
    assert_int_equal(br_sqlite_write(store, first, 3, why), 0);
    assert_int_equal(br_sqlite_write(store, second, 3, why), 0);
    br_sqlite_close(store);
    store = open_store();
    assert_string_equal(all_of(store), "kv.a=4 kv.c= other.a=3 ");
    br_sqlite_close(store);
}

/* A batch is written in the order of its keys, but the last operation on each key still wins. */
static void test_the_last_operation_of_a_batch_wins(void **state)
{
    static const char *const keys[] = {"c", "a", "b"};
    struct bruit_store_op ops[303];
    (void)state;
    for (size_t i = 0; i < 300; i++)
        ops[i] = put("kv", keys[i % 3], i % 2 == 0 ? "old" : NULL);
    ops[300] = put("kv", "b", "new");
    ops[301] = put("kv", "a", NULL);
    ops[302] = put("kv", "c", "new");
    struct br_sqlite *store = open_store();
    assert_int_equal(br_sqlite_write(store, ops, 303, why), 0);
    assert_string_equal(all_of(store), "kv.b=new kv.c=new ");
    br_sqlite_close(store);
}

/* Many rounds over the same keys, so that the log is folded several times, and then hides rows of the table. */
static void test_the_log_wins_over_the_table(void **state)
{
    static char padding[900];
    (void)state;
    memset(padding, 'x', sizeof padding - 1);
    struct br_sqlite *store = open_store();
    struct bruit_store_op ops[1003] = {put("kv", "b", "old"), put("kv", "d", "old"), put("kv", "f", "old")};
    for (size_t i = 3; i < 1003; i++)
        ops[i] = put("kv", "padding", i == 1002 ? NULL : padding);
    for (int i = 0; i < 6; i++)
        assert_int_equal(br_sqlite_write(store, ops, 1003, why), 0);
    struct bruit_store_op last[] = {put("kv", "g", "1"), put("kv", "d", NULL), put("kv", "a", "2"),
                                    put("kv", "b", "3")};
    assert_int_equal(br_sqlite_write(store, last, 4, why), 0);
    assert_string_equal(all_of(store), "kv.a=2 kv.b=3 kv.f=old kv.g=1 ");
    br_sqlite_close(store);
    store = open_store();
    assert_string_equal(all_of(store), "kv.a=2 kv.b=3 kv.f=old kv.g=1 ");
    br_sqlite_close(store);
}

/* Writes 10,000 values of 1 kB, whose keys are `step` apart. Returns the most bytes that the log has held. */
static size_t write_round(struct br_sqlite *store, unsigned step)
{
    static char keys[100][8], value[1000];
    struct bruit_store_op ops[100];
    size_t most = 0;
    memset(value, 'a' + (int)(step % 26), sizeof value - 1);
    for (unsigned i = 0; i < 10000; i++) {
        (void)snprintf(keys[i % 100], sizeof keys[0], "%05u", i * step % 10000);
        ops[i % 100] = put("kv", keys[i % 100], value);
        if (i % 100 == 99)
            assert_int_equal(br_sqlite_write(store, ops, 100, why), 0);
        most = store->log_size > most ? store->log_size : most;
    }
    return most;
}

/* A fold of scattered keys rewrites the whole table, so fewer folds are worth the memory. */
static void test_only_scattered_keys_get_a_longer_log(void **state)
{
    (void)state;
    struct br_sqlite *store = open_store();
    assert_in_range(write_round(store, 1), 1 << 20, 2 << 20);
    assert_in_range(write_round(store, 1), 1 << 20, 2 << 20);
    assert_in_range(write_round(store, 6181), 3 << 20, 4 << 20);
    br_sqlite_close(store);
}

#define MODEL_KEYS 26000

/* What the store should have for each key: the number of its last write, or 0. */
static struct {
    unsigned versions[MODEL_KEYS], writes, next;
} model;

/* Writes `count` values of 1 kB, or deletes them, under keys that are `step` apart. Returns the number of folds. */
static unsigned write_modelled(struct br_sqlite *store, unsigned count, unsigned step, bool is_delete)
{
    static char keys[500][12];
    static unsigned values[500][240];
    struct bruit_store_op ops[500];
    unsigned folds = 0;
    for (unsigned i = 0; i < count; i++) {
        unsigned key = (12345 + i * step) % MODEL_KEYS, at = i % 500;
        (void)snprintf(keys[at], sizeof keys[0], "%08u", key);
        ops[at] = put("kv", keys[at], is_delete ? NULL : "");
        ops[at].value = br_bytes(values[at], is_delete ? 0 : sizeof values[0]);
        values[at][0] = model.versions[key] = is_delete ? 0 : ++model.writes;
        if (at < 499)
            continue;
        size_t before = store->log_size;
        assert_int_equal(br_sqlite_write(store, ops, 500, why), 0);
        folds += store->log_size <= before;
    }
    return folds;
}

static unsigned take_next_version(void)
{
    while (model.next < MODEL_KEYS && model.versions[model.next] == 0)
        model.next++;
    return model.next < MODEL_KEYS ? model.versions[model.next++] : 0;
}

static int expect_version(void *context, struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    unsigned version = take_next_version();
    (void)context;
    (void)space;
    (void)key;
    assert_memory_equal(value.data, &version, sizeof version);
    return 0;
}

static void expect_model(struct br_sqlite *store)
{
    model.next = 0;
    assert_int_equal(br_sqlite_read(store, expect_version, NULL, why), 0);
    assert_int_equal(take_next_version(), 0);
}

/* A newcomer gets 25 MB in the order of their hashes. It folds only until it has noticed that they are scattered. */
static struct br_sqlite *fill_newcomer(void)
{
    struct br_sqlite *store = open_store();
    assert_in_range(write_modelled(store, MODEL_KEYS, 16069, false), 1, 3);
    assert_true(store->log_size > 16u << 20);
    return store;
}

/* The long log also has replaced and deleted keys, and one key with a third of all writes. */
static void test_a_newcomers_log_outlasts_a_restart(void **state)
{
    struct br_slices log;
    (void)state;
    struct br_sqlite *store = fill_newcomer();
    assert_int_equal(write_modelled(store, 1000, 37, false), 0);
    assert_int_equal(write_modelled(store, 1000, 41, true), 0);
    assert_int_equal(write_modelled(store, 12000, 0, false), 0);
    assert_int_equal(br_slices_first(&log, store, NULL, 0), SQLITE_OK);
    while (log.rows.size <= 16u << 20 && log.has_more)
        assert_int_equal(br_slices_next(&log), SQLITE_OK);
    assert_true(log.rows.size <= 16u << 20);
    br_slices_release(&log);
    br_sqlite_close(store);
    store = open_store();
    expect_model(store);
    assert_int_equal(write_modelled(store, 500, 43, false), 0);
    assert_true(store->log_size > 16u << 20);
    br_sqlite_close(store);
}

static void test_a_newcomers_log_stops_growing_when_keys_repeat(void **state)
{
    (void)state;
    struct br_sqlite *store = fill_newcomer();
    while (write_modelled(store, 500, 79, false) == 0)
        assert_true(store->log_size < 46u << 20);
    expect_model(store);
    br_sqlite_close(store);
}

/* Deletes and writes come between the slices, for keys on both sides. A restart interrupts the first fold. */
static void test_no_write_waits_for_the_whole_fold_of_a_long_log(void **state)
{
    (void)state;
    struct br_sqlite *store = fill_newcomer();
    for (unsigned round = 0; round < 2; round++) {
        store->distinct_size = 0; /* the fold is due */
        assert_int_equal(write_modelled(store, 500, 53 + round, true), 0);
        assert_in_range(store->folded_count, 1, 16000);
        if (round == 1)
            assert_int_equal(write_modelled(store, 1000, 59, false), 1);
        expect_model(store);
        br_sqlite_close(store);
        store = open_store();
        expect_model(store);
    }
    br_sqlite_close(store);
}

static int (*real_step)(sqlite3_stmt *);
static struct br_sqlite *full_store;

static int refuse_to_append(sqlite3_stmt *statement)
{
    static bool has_put;
    has_put |= statement == full_store->put;
    assert_false(has_put && statement == full_store->del); /* a put may need the pages of any delete */
    return statement == full_store->append ? SQLITE_FULL : real_step(statement);
}

/* The log cannot take deletes of its own keys, so every slice is folded without these keys. */
static void test_a_newcomer_deletes_when_its_log_has_no_room(void **state)
{
    (void)state;
    full_store = fill_newcomer();
    assert_int_equal(write_modelled(full_store, 1000, 41, true), 0);
    real_step = full_store->step;
    full_store->step = refuse_to_append;
    assert_int_equal(write_modelled(full_store, 500, 79, true), 1);
    expect_model(full_store);
    br_sqlite_close(full_store);
}

static int (*real_exec)(sqlite3 *, const char *, int (*)(void *, int, char **, char **), void *, char **);
static const char *failing_sql;
static unsigned failed_count;

static int exec_or_fail(sqlite3 *database, const char *sql, int (*fn)(void *, int, char **, char **), void *context,
                        char **error)
{
    bool fails = failing_sql != NULL && strstr(sql, failing_sql) != NULL;
    failed_count += fails;
    return fails ? SQLITE_IOERR : real_exec(database, sql, fn, context, error);
}

static void fail_statements_with(struct br_sqlite *store, const char *sql)
{
    real_exec = store->exec;
    store->exec = exec_or_fail;
    failing_sql = sql;
    failed_count = 0;
}

static off_t size_of_files(void)
{
    static const char *const names[] = {"state.db", "state.db-wal", "state.db.tmp"};
    off_t size = 0;
    for (size_t i = 0; i < 3; i++) {
        char path[128];
        struct stat about;
        (void)snprintf(path, sizeof path, "%s/%s", folder, names[i]);
        size += stat(path, &about) == 0 ? about.st_size : 0;
    }
    return size;
}

/* A batch of 1 MB that leaves the records as they are. */
static int write_without_effect(struct br_sqlite *store)
{
    static const uint8_t value[1000000];
    struct bruit_store_op ops[] = {put("kv", "none", ""), put("kv", "none", NULL)};
    ops[0].value = br_bytes(value, sizeof value);
    return br_sqlite_write(store, ops, 2, why);
}

/* The last slice of a fold fails, and the driver repeats its write. Later the disk works again. */
static void test_a_fold_that_keeps_failing_backs_off_and_grows_no_file(void **state)
{
    (void)state;
    struct br_sqlite *store = fill_newcomer();
    fail_statements_with(store, "DELETE FROM log");
    store->distinct_size = 0; /* the fold is due */
    while (write_without_effect(store) == 0)
        assert_int_equal(failed_count, 0);
    off_t size = size_of_files();
    for (int i = 0; i < 7; i++)
        assert_int_equal(write_without_effect(store), BRUIT_EIO);
    assert_int_equal(failed_count, 4);
    assert_true(size_of_files() <= size);
    failing_sql = NULL;
    for (int i = 0; write_without_effect(store) != 0; i++)
        assert_true(i < 7);
    assert_true(size_of_files() < size - (12 << 20));
    expect_model(store);
    br_sqlite_close(store);
}

/* Only state.db refuses writes, so every commit would succeed and lengthen the write-ahead log. */
static void test_a_log_that_cannot_be_emptied_takes_no_more_commits(void **state)
{
    (void)state;
    struct br_sqlite *store = open_store();
    fail_statements_with(store, "wal_checkpoint");
    for (unsigned i = 0; failed_count == 0; i++)
        (void)write_modelled(store, 500, 37 + i, false);
    off_t size = size_of_files();
    assert_int_equal(write_without_effect(store), BRUIT_EIO);
    assert_int_equal(size_of_files(), size);
    failing_sql = NULL;
    assert_int_equal(write_without_effect(store), 0);
    br_sqlite_close(store);
}

/* Release 0.7 has appended the same keys again and again, while its folds failed. */
static void test_an_overgrown_file_gives_its_room_back_after_a_start(void **state)
{
    (void)state;
    memset(&model, 0, sizeof model);
    struct br_sqlite *store = open_store();
    assert_int_equal(write_modelled(store, 1000, 37, false), 0);
    for (int i = 0; i < 104; i++) {
        store->log_size = 0; /* no fold is due */
        store->distinct_size = 1;
        assert_int_equal(write_without_effect(store), 0);
    }
    store->log_size = 0;
    br_sqlite_close(store);
    assert_true(size_of_files() > 100000000);
    store = open_store();
    expect_model(store);
    assert_int_equal(write_modelled(store, 500, 43, false), 1);
    assert_true(size_of_files() < 4 << 20);
    (void)write_modelled(store, 500, 47, false);
    br_sqlite_close(store);
    store = open_store();
    assert_false(br_sqlite_lacked_wal(store));
    expect_model(store);
    br_sqlite_close(store);
}

static int expect_bytes(void *context, struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    const struct bruit_store_op *op = context;
    assert_true(br_bytes_equal(space, op->space));
    assert_true(br_bytes_equal(key, op->key));
    assert_true(br_bytes_equal(value, op->value));
    return 0;
}

/* Any bytes may be a key, and a value may be larger than any page. */
static void test_keeps_any_bytes(void **state)
{
    static uint8_t key[512], value[300000];
    (void)state;
    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (uint8_t)(i * i / 7);
    memset(key, 0, sizeof key);
    struct br_sqlite *store = open_store();
    struct bruit_store_op op = {
        .space = br_bytes_text("kv"), .key = br_bytes(key, sizeof key), .value = br_bytes(value, sizeof value)};
    assert_int_equal(br_sqlite_write(store, &op, 1, why), 0);
    br_sqlite_close(store);
    store = open_store();
    assert_int_equal(br_sqlite_read(store, expect_bytes, &op, why), 0);
    br_sqlite_close(store);
}

static int stop(void *context, struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    (void)space;
    (void)key;
    (void)value;
    ++*(int *)context;
    return BRUIT_EFORMAT;
}

/* Whoever reads a record that he does not understand ends the walk, and is told his own error. */
static void test_a_reader_may_refuse(void **state)
{
    int calls = 0;
    (void)state;
    struct br_sqlite *store = open_store();
    struct bruit_store_op ops[] = {put("kv", "a", "1"), put("kv", "b", "2")};
    assert_int_equal(br_sqlite_write(store, ops, 2, why), 0);
    assert_int_equal(br_sqlite_read(store, stop, &calls, why), BRUIT_EFORMAT);
    assert_int_equal(calls, 1);
    br_sqlite_close(store);
}

/* ------------------------------------------------------------------ crashes */

#define BATCH 10

/* Batches without end, each of the same number under ten keys; every one that is durable is told to the pipe. */
static void write_until_killed(int pipe_fd)
{
    struct br_sqlite *store;
    if (br_sqlite_open(&store, folder, words, why) != 0)
        _exit(1);
    for (uint32_t n = 1;; n++) {
        char keys[BATCH][16];
        struct bruit_store_op ops[BATCH];
        for (int i = 0; i < BATCH; i++) {
            (void)snprintf(keys[i], sizeof keys[i], "k%d", i);
            ops[i] = put("kv", keys[i], "");
            ops[i].value = br_bytes(&n, sizeof n);
        }
        if (br_sqlite_write(store, ops, BATCH, why) != 0 || write(pipe_fd, &n, sizeof n) != sizeof n)
            _exit(2);
    }
}

struct seen {
    uint32_t value;
    int records;
};

static int look(void *context, struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    struct seen *seen = context;
    uint32_t n;
    (void)space;
    (void)key;
    assert_int_equal(value.size, sizeof n);
    memcpy(&n, value.data, sizeof n);
    if (seen->records++ > 0)
        assert_int_equal(n, seen->value); /* of one batch, all of them */
    seen->value = n;
    return 0;
}

/*
 * Kills the writer after some milliseconds, from its start or from its first batch on: a slow disk may need longer for
 * that one. Checks what it left: at least what it said was durable.
 */
static uint32_t one_crash(useconds_t after, bool has_begun)
{
    int ends[2];
    uint32_t told = 0, n;
    struct seen seen = {.records = 0};
    assert_int_equal(pipe(ends), 0);
    pid_t child = fork();
    if (child == 0)
        write_until_killed(ends[1]);
    close(ends[1]);
    if (has_begun)
        assert_int_equal(read(ends[0], &told, sizeof told), sizeof told);
    usleep(after);
    assert_int_equal(kill(child, SIGKILL), 0);
    while (read(ends[0], &n, sizeof n) == sizeof n)
        told = n;
    close(ends[0]);
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status));
    struct br_sqlite *store = open_store();
    assert_int_equal(br_sqlite_read(store, look, &seen, why), 0);
    br_sqlite_close(store);
    if (told > 0)
        assert_int_equal(seen.records, BATCH);
    assert_true(seen.records == 0 || seen.value >= told);
    return told;
}

/* 30 times killed with SIGKILL while it writes: no batch that was confirmed is missing, and none is torn. */
static void test_a_kill_loses_nothing_and_tears_nothing(void **state)
{
    uint64_t confirmed = 0;
    (void)state;
    for (useconds_t i = 0; i < 30; i++)
        confirmed += one_crash(500 + i * i * 40, i % 2 == 1);
    print_message("%llu batches were confirmed\n", (unsigned long long)confirmed);
    assert_true(confirmed > 0);
}

/* No room: nothing is written behind what does not fit, and we are told; once there is room the store goes on. */
static void test_a_disk_without_room_is_told(void **state)
{
    static uint8_t value[60000];
    (void)state;
    struct br_sqlite *store = open_store();
    struct bruit_store_op small = put("kv", "a", "1");
    struct bruit_store_op large[] = {put("kv", "b", ""), put("kv", "a", "2")};
    large[0].value = br_bytes(value, sizeof value);
    assert_int_equal(br_sqlite_write(store, &small, 1, why), 0);
    struct rlimit before, tight = {.rlim_cur = 40000};
    (void)signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    tight.rlim_max = before.rlim_max;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &tight), 0);
    int error = br_sqlite_write(store, large, 2, why);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_true(error == BRUIT_EIO || error == BRUIT_EFULL);
    assert_non_null(strstr(why, "state.db"));
    assert_string_equal(all_of(store), "kv.a=1 ");
    large[0].value = br_bytes_text("3");
    assert_int_equal(br_sqlite_write(store, large, 2, why), 0);
    br_sqlite_close(store);
    store = open_store();
    assert_string_equal(all_of(store), "kv.a=2 kv.b=3 ");
    br_sqlite_close(store);
}

/* ------------------------------------------------------------------ what may be wrong */

static void expect_refusal(const char *path, int error, const char *first, const char *second)
{
    struct br_sqlite *store;
    why[0] = 0;
    assert_int_equal(br_sqlite_open(&store, path, words, why), error);
    assert_null(store);
    if (strstr(why, first) == NULL || strstr(why, second) == NULL)
        fail_msg("\"%s\" does not say \"%s\" and \"%s\"", why, first, second);
}

static void write_file(const char *name, const char *text)
{
    char path[128];
    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
}

static void test_two_agents_cannot_have_one_directory(void **state)
{
    (void)state;
    struct br_sqlite *store = open_store();
    expect_refusal(folder, BRUIT_EBUSY, "in use by another agent", "directory of its own");
    br_sqlite_close(store);
    br_sqlite_close(open_store());
}

static int open_database_file(void)
{
    char path[128];
    (void)snprintf(path, sizeof path, "%s/state.db", folder);
    return open(path, O_RDWR);
}

/* Takes the first lock of SQLite's own locking, which the sqlite3 program uses. It ends when `fd` is closed. */
static bool lock_as_sqlite(int fd)
{
    return fcntl(fd, F_SETLK, &(struct flock){.l_type = F_RDLCK, .l_start = 0x40000000, .l_len = 1}) == 0;
}

/* A program archives its data directory, and so closes a descriptor of the file. */
static void test_the_directory_stays_locked_after_it_was_read(void **state)
{
    int status;
    (void)state;
    struct br_sqlite *store = open_store();
    assert_int_equal(close(open_database_file()), 0);
    pid_t child = fork();
    if (child == 0) {
        struct br_sqlite *second;
        _exit(lock_as_sqlite(open_database_file()) || br_sqlite_open(&second, folder, words, why) != BRUIT_EBUSY);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    br_sqlite_close(store);
}

static void test_the_lock_of_sqlite_itself_is_respected(void **state)
{
    (void)state;
    br_sqlite_close(open_store());
    int fd = open_database_file();
    assert_true(lock_as_sqlite(fd));
    expect_refusal(folder, BRUIT_EBUSY, "in use by another agent", "directory of its own");
    assert_int_equal(close(fd), 0);
    br_sqlite_close(open_store());
}

/* A program forks a worker and crashes. Its successor starts while that worker still runs. */
static void test_a_forked_child_keeps_no_lock(void **state)
{
    int line[2], status;
    char byte = 0;
    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, line), 0);
    pid_t parent = fork();
    if (parent == 0) {
        struct br_sqlite *store;
        (void)close(line[0]);
        if (br_sqlite_open(&store, folder, words, why) != 0)
            _exit(1);
        _exit(fork() == 0 && write(line[1], &byte, 1) == 1 && read(line[1], &byte, 1) == 0);
    }
    assert_int_equal(close(line[1]), 0);
    assert_int_equal(waitpid(parent, &status, 0), parent);
    assert_int_equal(read(line[0], &byte, 1), 1);
    br_sqlite_close(open_store());
    assert_int_equal(close(line[0]), 0);
}

/* What is not ours stays as it is. */
static void test_refuses_what_is_no_store(void **state)
{
    char text[64], path[128], found[64] = "";
    (void)state;
    (void)snprintf(text, sizeof text, "%s", "These are somebody's notes and no database at all, is that so?");
    write_file("state.db", text);
    expect_refusal(folder, BRUIT_EFORMAT, "is not a state file of bruit", "move it away");
    (void)snprintf(path, sizeof path, "%s/state.db", folder);
    int fd = open(path, O_RDONLY);
    assert_int_equal(read(fd, found, sizeof found - 1), strlen(text));
    assert_string_equal(found, text);
    close(fd);
}

/* The header's bytes 60 to 63 are the format's version. */
static void test_refuses_what_a_newer_one_wrote(void **state)
{
    char path[128];
    (void)state;
    br_sqlite_close(open_store());
    (void)snprintf(path, sizeof path, "%s/state.db", folder);
    int fd = open(path, O_RDWR);
    assert_int_equal(pwrite(fd, "\0\0\0\3", 4, 60), 4);
    close(fd);
    expect_refusal(folder, BRUIT_EFORMAT, "has format 3", "run the one that wrote it");
}

/* Somebody else's SQLite file: bytes 68 to 71 say whose it is. */
static void test_refuses_the_database_of_another_program(void **state)
{
    char path[128];
    (void)state;
    br_sqlite_close(open_store());
    (void)snprintf(path, sizeof path, "%s/state.db", folder);
    int fd = open(path, O_RDWR);
    assert_int_equal(pwrite(fd, "mail", 4, 68), 4);
    close(fd);
    expect_refusal(folder, BRUIT_EFORMAT, "is not a state file of bruit", "move it away");
}

/* An empty file is a start that was cut off: it becomes a store. */
static void test_an_empty_file_is_a_new_store(void **state)
{
    (void)state;
    write_file("state.db", "");
    struct br_sqlite *store = open_store();
    assert_string_equal(all_of(store), "");
    br_sqlite_close(store);
}

static void test_says_what_is_wrong_with_the_directory(void **state)
{
    char path[160];
    (void)state;
    write_file("file", "");
    (void)snprintf(path, sizeof path, "%s/file", folder);
    expect_refusal(path, BRUIT_EIO, "is a file", "name of a directory");
    (void)snprintf(path, sizeof path, "%s/not/there", folder);
    expect_refusal(path, BRUIT_EIO, "cannot be created: No such file or directory", "choose another");
    expect_refusal("/proc", BRUIT_EIO, "cannot be written", "to this user");
}

/* Only the last part of the path is made; it and the file are for this user alone. */
static void test_makes_the_directory(void **state)
{
    struct br_sqlite *store;
    struct stat about;
    char path[128];
    (void)state;
    (void)snprintf(path, sizeof path, "%s/new", folder);
    assert_int_equal(br_sqlite_open(&store, path, words, why), 0);
    assert_int_equal(stat(path, &about), 0);
    assert_int_equal(about.st_mode & 0777, 0700);
    assert_int_equal(stat(br_sqlite_path(store), &about), 0);
    assert_int_equal(about.st_mode & 0777, 0600);
    (void)snprintf(path, sizeof path, "%s/new/state.db-wal", folder);
    assert_int_equal(stat(path, &about), 0);
    assert_int_equal(about.st_mode & 0777, 0600);
    br_sqlite_close(store);
}

/* ------------------------------------------------------------------ a disk that lies */

static size_t read_file(const char *path, uint8_t **bytes)
{
    struct stat about;
    int fd = open(path, O_RDONLY);
    assert_true(fd >= 0 && fstat(fd, &about) == 0);
    *bytes = malloc((size_t)about.st_size);
    assert_int_equal(read(fd, *bytes, (size_t)about.st_size), about.st_size);
    close(fd);
    return (size_t)about.st_size;
}

/* What a damaged store gives back: NULL when it is refused. */
static const char *read_damaged(void)
{
    static char text[65536];
    struct br_sqlite *store;
    text[0] = 0;
    if (br_sqlite_open(&store, folder, words, why) != 0)
        return NULL;
    int error = br_sqlite_read(store, add_record, text, why);
    br_sqlite_close(store);
    return error == 0 ? text : NULL;
}

/*
 * One byte of the file is not what was written, one after the other all over it. It is refused, or it did not matter:
 * never is a record missing or another one, which the cluster would take for a delete, or for the truth.
 */
static void test_a_changed_byte_is_found(void **state)
{
    char path[128], key[16], value[128], whole[65536];
    uint8_t *bytes;
    unsigned refused = 0;
    (void)state;
    (void)snprintf(path, sizeof path, "%s/state.db", folder);
    struct br_sqlite *store = open_store();
    for (int i = 0; i < 200; i++) {
        (void)snprintf(key, sizeof key, "key%d", i);
        (void)snprintf(value, sizeof value, "%0*d", i % 100 + 1, i);
        assert_int_equal(br_sqlite_write(store, (struct bruit_store_op[]){put("kv", key, value)}, 1, why), 0);
    }
    (void)strcpy(whole, all_of(store));
    br_sqlite_close(store);
    size_t size = read_file(path, &bytes);
    for (size_t at = 0; at < size; at += 37) {
        int fd = open(path, O_WRONLY | O_TRUNC);
        bytes[at] ^= 0x10;
        assert_int_equal(write(fd, bytes, size), size);
        bytes[at] ^= 0x10;
        close(fd);
        const char *found = read_damaged();
        refused += found == NULL;
        if (found != NULL)
            assert_string_equal(found, whole);
    }
    free(bytes);
    assert_true(refused > 100);
}

/* Somebody clears the directory under a running agent: what is written then is not durable, and nobody says it is. */
static void test_a_file_that_was_taken_away_is_missed(void **state)
{
    char path[128], other[128];
    (void)state;
    (void)snprintf(path, sizeof path, "%s/state.db", folder);
    (void)snprintf(other, sizeof other, "%s/backup.db", folder);
    struct br_sqlite *store = open_store();
    struct bruit_store_op op = put("kv", "a", "1");
    assert_int_equal(br_sqlite_write(store, &op, 1, why), 0);
    assert_int_equal(rename(path, other), 0);
    assert_int_equal(mkdir(path, 0700), 0);
    assert_int_equal(br_sqlite_write(store, &op, 1, why), BRUIT_EIO);
    assert_non_null(strstr(why, "moved away or deleted"));
    br_sqlite_close(store);
    expect_refusal(folder, BRUIT_EIO, "cannot be written", "name another directory");
}

/* ------------------------------------------------------------------ the write-ahead log */

static const char *wal_path(void)
{
    static char path[128];
    (void)snprintf(path, sizeof path, "%s/state.db-wal", folder);
    return path;
}

static int write_one(struct br_sqlite *store, const char *key)
{
    return br_sqlite_write(store, (struct bruit_store_op[]){put("kv", key, "1")}, 1, why);
}

/* A process writes "early", removes the log if told to, writes "late", and ends without closing the store. */
static void write_and_crash(bool removes_wal)
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        struct br_sqlite *store;
        _exit(br_sqlite_open(&store, folder, words, why) != 0 || write_one(store, "early") != 0 ||
              (removes_wal && unlink(wal_path()) != 0) || write_one(store, "late") != 0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

/* The log looks like litter to a cleaner. The next write makes a new one, and saves what the old one had. */
static void test_a_log_that_is_removed_in_use_is_replaced(void **state)
{
    (void)state;
    write_and_crash(true);
    struct br_sqlite *store = open_store();
    assert_false(br_sqlite_lacked_wal(store));
    assert_string_equal(all_of(store), "kv.early=1 kv.late=1 ");
    assert_int_equal(unlink(wal_path()), 0);
    assert_int_equal(write_one(store, "last"), 0);
    expect_refusal(folder, BRUIT_EBUSY, "in use by another agent", "directory of its own");
    br_sqlite_close(store);
}

static void test_a_log_that_is_removed_after_a_crash_is_missed(void **state)
{
    (void)state;
    write_and_crash(false);
    assert_int_equal(unlink(wal_path()), 0);
    struct br_sqlite *store = open_store();
    assert_true(br_sqlite_lacked_wal(store));
    br_sqlite_close(store);
    store = open_store();
    assert_false(br_sqlite_lacked_wal(store));
    br_sqlite_close(store);
}

/* A process writes "early", empties the log as on a full volume, and ends: killed, or orderly but unable to commit. */
static void empty_log_and_end(bool closes)
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        struct br_sqlite *store;
        if (br_sqlite_open(&store, folder, words, why) != 0 || write_one(store, "early") != 0 ||
            br_wal_checkpoint(store, true) != 0)
            _exit(1);
        (void)signal(SIGXFSZ, SIG_IGN);
        if (closes && setrlimit(RLIMIT_FSIZE, &(struct rlimit){4096, 4096}) == 0)
            br_sqlite_close(store);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void test_a_log_that_we_have_emptied_is_not_missed(void **state)
{
    (void)state;
    for (int closes = 0; closes < 2; closes++) {
        empty_log_and_end(closes);
        struct br_sqlite *store = open_store();
        assert_false(br_sqlite_lacked_wal(store));
        assert_false(br_sqlite_had_damaged_wal(store));
        assert_string_equal(all_of(store), "kv.early=1 ");
        br_sqlite_close(store);
    }
}

static void test_an_emptied_log_vouches_for_no_older_file(void **state)
{
    (void)state;
    uint8_t *old;
    char path[128];
    (void)snprintf(path, sizeof path, "%s/state.db", folder);
    empty_log_and_end(false);
    size_t size = read_file(path, &old);
    empty_log_and_end(false);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_int_equal(fwrite(old, 1, size, file), size);
    assert_int_equal(fclose(file), 0);
    free(old);
    struct br_sqlite *store = open_store();
    assert_true(br_sqlite_lacked_wal(store));
    br_sqlite_close(store);
}

/* A tool for log files empties it in place. Nothing is confirmed after that, and state.db stays sound. */
static void test_a_log_that_is_emptied_in_use_ends_all_writes(void **state)
{
    (void)state;
    struct br_sqlite *store = open_store();
    assert_int_equal(write_one(store, "early"), 0);
    br_sqlite_close(store);
    store = open_store();
    assert_int_equal(write_one(store, "late"), 0);
    assert_int_equal(truncate(wal_path(), 0), 0);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(write_one(store, "last"), BRUIT_EIO);
        assert_non_null(strstr(why, "state.db-wal was cut short"));
    }
    br_sqlite_close(store);
    store = open_store();
    assert_true(br_sqlite_lacked_wal(store));
    assert_string_equal(all_of(store), "kv.early=1 ");
    br_sqlite_close(store);
}

/* Commits go to the log, so SQLite does not notice that state.db is empty. A start would not find them. */
static void test_a_file_that_is_emptied_in_use_ends_all_writes(void **state)
{
    (void)state;
    struct br_sqlite *store = open_store();
    assert_int_equal(write_one(store, "early"), 0);
    assert_int_equal(truncate(br_sqlite_path(store), 0), 0);
    assert_int_equal(write_one(store, "late"), BRUIT_EIO);
    assert_non_null(strstr(why, "cut short"));
    assert_false(br_sqlite_is_in_place(store));
    br_sqlite_close(store);
}

static struct br_sqlite functions;

static int set_other_defaults(sqlite3 *database, char **error, const void *api)
{
    int keeps_wal = 1;
    (void)api;
    assert_int_equal(functions.file_control(database, "main", SQLITE_FCNTL_PERSIST_WAL, &keeps_wal), SQLITE_OK);
    return functions.exec(database, "PRAGMA journal_size_limit=32768; PRAGMA mmap_size=268435456", NULL, NULL, error);
}

/* The SQLite of macOS shortens its log after each checkpoint, and keeps it at the close. Others map the file. */
static void test_other_defaults_of_sqlite_change_nothing(void **state)
{
    static char value[60000];
    char path[128];
    int (*extend)(void (*)(void));
    void (*reset)(void);
    int64_t mapped;
    (void)state;
    struct br_sqlite *first = open_store(), *store;
    void *library = dlopen("libsqlite3.so.0", RTLD_LAZY | RTLD_NOLOAD);
    if (library == NULL) { /* a static program has its own SQLite */
        br_sqlite_close(first);
        skip();
    }
    functions = *first;
    *(void **)&extend = dlsym(library, "sqlite3_auto_extension");
    *(void **)&reset = dlsym(library, "sqlite3_reset_auto_extension");
    assert_int_equal(extend((void (*)(void))set_other_defaults), SQLITE_OK);
    (void)snprintf(path, sizeof path, "%s/second", folder);
    assert_int_equal(br_sqlite_open(&store, path, words, why), 0);
    reset();
    for (int i = 0; i < 150; i++) {
        memset(value, 'a' + i % 26, sizeof value - 1);
        struct bruit_store_op op = put("kv", "key", value);
        assert_int_equal(br_sqlite_write(store, &op, 1, why), 0);
    }
    assert_int_equal(br_database_query(store, "PRAGMA mmap_size", &mapped, 1), SQLITE_OK);
    assert_int_equal(mapped, 0);
    br_sqlite_close(store);
    br_sqlite_close(first);
    (void)snprintf(path, sizeof path, "%s/second/state.db-wal", folder);
    assert_int_equal(access(path, F_OK), -1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_what_was_written_is_read_after_a_restart),
        TEST(test_the_last_operation_of_a_batch_wins),
        TEST(test_the_log_wins_over_the_table),
        cmocka_unit_test_setup_teardown(test_only_scattered_keys_get_a_longer_log, setup_in_memory, teardown),
        TEST(test_a_newcomers_log_outlasts_a_restart),
        TEST(test_a_newcomers_log_stops_growing_when_keys_repeat),
        TEST(test_no_write_waits_for_the_whole_fold_of_a_long_log),
        TEST(test_a_newcomer_deletes_when_its_log_has_no_room),
        cmocka_unit_test_setup_teardown(test_other_defaults_of_sqlite_change_nothing, setup_in_memory, teardown),
        TEST(test_a_fold_that_keeps_failing_backs_off_and_grows_no_file),
        TEST(test_a_log_that_cannot_be_emptied_takes_no_more_commits),
        TEST(test_an_overgrown_file_gives_its_room_back_after_a_start),
        TEST(test_keeps_any_bytes),
        TEST(test_a_reader_may_refuse),
        TEST(test_a_kill_loses_nothing_and_tears_nothing),
        TEST(test_a_disk_without_room_is_told),
        TEST(test_two_agents_cannot_have_one_directory),
        TEST(test_the_directory_stays_locked_after_it_was_read),
        TEST(test_the_lock_of_sqlite_itself_is_respected),
        TEST(test_a_forked_child_keeps_no_lock),
        TEST(test_refuses_what_is_no_store),
        TEST(test_refuses_what_a_newer_one_wrote),
        TEST(test_refuses_the_database_of_another_program),
        TEST(test_an_empty_file_is_a_new_store),
        TEST(test_says_what_is_wrong_with_the_directory),
        TEST(test_makes_the_directory),
        cmocka_unit_test_setup_teardown(test_a_changed_byte_is_found, setup_in_memory, teardown),
        TEST(test_a_file_that_was_taken_away_is_missed),
        TEST(test_a_log_that_is_removed_in_use_is_replaced),
        TEST(test_a_log_that_is_removed_after_a_crash_is_missed),
        TEST(test_a_log_that_we_have_emptied_is_not_missed),
        TEST(test_an_emptied_log_vouches_for_no_older_file),
        TEST(test_a_log_that_is_emptied_in_use_ends_all_writes),
        TEST(test_a_file_that_is_emptied_in_use_ends_all_writes),
    };
    return cmocka_run_group_tests_name("sqlite", tests, NULL, NULL);
}
