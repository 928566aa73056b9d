/* The state on disk; see sqlite.h. The facts about SQLite are from its documentation of pragmas and WAL mode. */
#include "driver/disk/sqlite.h"

#include "base/bytes.h"
#include "codec/crc32.h"
#include "driver/disk/api.h"
#include "driver/disk/batch.h"
#include "driver/disk/folder.h"
#include "driver/disk/library.h"

#include <bruit/error.h>

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* In the file's header: whose it is ("brui"), and the version of its table. */
#define APPLICATION 0x62727569
#define FORMAT 2
#define ROLLBACK_SUFFIX ".format-1"

/*
 * The log is folded into the table at this size. A larger one shares more pages among scattered keys, but writes wait
 * while it is folded, and it is held in memory then.
 */
#define LOG_SIZE_MAX (2u << 20)
#define LOG_OPS_MAX 32768
/* A batch of so many bytes, with values this large on average, fills its pages itself. It skips the log. */
#define DIRECT_SIZE_MIN 65536
#define DIRECT_VALUE_MIN 1024

/* The functions in use, without "sqlite3_". The library is loaded at run time, so only a store needs it. */
#define FUNCTIONS(X)                                                                               \
    X(open_v2)                                                                                     \
    X(close)                                                                                       \
    X(exec)                                                                                        \
    X(prepare_v2) X(bind_text) X(bind_blob) X(bind_int) X(step) X(reset) X(finalize) X(column_int) \
        X(column_bytes) X(column_blob) X(errstr)

struct br_sqlite {
    struct br_sqlite_words words;
    void *handle;
#define MEMBER(name) __typeof__(sqlite3_##name) *(name);
    FUNCTIONS(MEMBER)
#undef MEMBER
    sqlite3 *database;
    sqlite3_stmt *put, *del, *append;
    size_t log_size, log_ops; /* what the log holds; the operations only since the start */
    dev_t device;             /* of the file that is open: these two say which one it is */
    ino_t inode;
    char path[PATH_MAX];
};

static int load_library(struct br_sqlite *store, char *why);
static int open_file(struct br_sqlite *store, char *why);
static bool is_in_place(const struct br_sqlite *store);
static int fold_log(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count);

/* ------------------------------------------------------------------ opening */

int br_sqlite_open(struct br_sqlite **out, const char *folder, struct br_sqlite_words words,
                   char why[BR_WHY_MAX])
{
    *out = NULL;
    struct br_sqlite *store = calloc(1, sizeof *store);
    if (store == NULL) {
        (void)snprintf(why, BR_WHY_MAX, "out of memory");
        return BRUIT_ENOMEM;
    }
    store->words = words;
    int size = snprintf(store->path, sizeof store->path, "%s/state.db", folder);
    int error = BRUIT_EINVAL;
    if (size < 0 || (size_t)size >= sizeof store->path)
        (void)snprintf(why, BR_WHY_MAX,
                       "the path of the data directory is too long: name a shorter one with %s",
                       words.option);
    else
        error = load_library(store, why);
    if (error == 0)
        error = br_folder_prepare(folder, words.option, why);
    if (error == 0)
        error = open_file(store, why);
    if (error != 0) {
        br_sqlite_close(store);
        return error;
    }
    *out = store;
    return 0;
}

void br_sqlite_close(struct br_sqlite *store)
{
    if (store == NULL)
        return;
    if (store->database != NULL) {
        if (store->append != NULL && store->log_size > 0 && is_in_place(store))
            (void)fold_log(store, NULL, 0); /* if not, the next start reads the log */
        (void)store->finalize(store->append);
        (void)store->finalize(store->put); /* NULL is fine, here and below */
        (void)store->finalize(store->del);
        (void)store->close(
            store->database); /* moves the log into the file; what it cannot, the next start does */
    }
    if (store->handle != NULL)
        (void)dlclose(store->handle);
    free(store);
}

const char *br_sqlite_path(const struct br_sqlite *store)
{
    return store->path;
}

#ifdef BRUIT_STATIC
static int load_library(struct br_sqlite *store, char *why)
{
    (void)why;
#define LINK(name) store->name = sqlite3_##name;
    FUNCTIONS(LINK)
#undef LINK
    return 0;
}
#else
#define ROW(name) {"sqlite3_" #name, offsetof(struct br_sqlite, name)},
static const struct br_library_function functions[] = {FUNCTIONS(ROW){0}};

static int load_library(struct br_sqlite *store, char *why)
{
    static const char *const names[] = {"libsqlite3.so.0", "libsqlite3.so", "libsqlite3.dylib"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        store->handle = dlopen(names[i], RTLD_NOW | RTLD_LOCAL);
        if (store->handle == NULL)
            continue;
        if (br_library_resolve(store->handle, functions, store))
            return 0;
        (void)dlclose(store->handle);
        store->handle = NULL;
    }
    (void)snprintf(why, BR_WHY_MAX,
                   "%s needs SQLite's library, which was not found: install it (on Debian and Ubuntu: "
                   "apt-get install libsqlite3-0), or run without %s and keep the state in memory",
                   store->words.option, store->words.option);
    return BRUIT_ENOSYS;
}
#endif

/* ------------------------------------------------------------------ the file */

/* What SQLite says, as a sentence of ours with what to do. */
static int explain_error(const struct br_sqlite *store, int code, char *why)
{
    const char *path = store->path, *option = store->words.option, *user = store->words.user;
    switch (code & 0xff) { /* above are details */
    case SQLITE_BUSY:
        (void)snprintf(
            why, BR_WHY_MAX,
            "%.300s is in use by another %s: end that one, or give each %s a data directory of its own", path,
            user, user);
        return BRUIT_EBUSY;
    case SQLITE_NOTADB:
        (void)snprintf(
            why, BR_WHY_MAX,
            "%.300s is not a state file of bruit: move it away, or choose another directory with %s", path,
            option);
        return BRUIT_EFORMAT;
    case SQLITE_CORRUPT:
        (void)snprintf(why, BR_WHY_MAX,
                       "%.300s is damaged: move it away, and the other members give back what they have",
                       path);
        return BRUIT_EFORMAT;
    case SQLITE_FULL:
        (void)snprintf(why, BR_WHY_MAX, "%.300s cannot grow: make room on its disk", path);
        return BRUIT_EFULL;
    case SQLITE_PERM:
    case SQLITE_READONLY:
    case SQLITE_CANTOPEN:
        (void)snprintf(
            why, BR_WHY_MAX,
            "%.300s cannot be written: give it and its directory to this user, or name another directory with %s",
            path, option);
        return BRUIT_EIO;
    default:
        (void)snprintf(why, BR_WHY_MAX, "%.300s: %.100s: look at its disk", path, store->errstr(code));
        return code == SQLITE_NOMEM ? BRUIT_ENOMEM : BRUIT_EIO;
    }
}

static int execute_sql(struct br_sqlite *store, const char *sql)
{
    return store->exec(store->database, sql, NULL, NULL, NULL);
}

/* The one number that `sql` gives. */
static int query_number(struct br_sqlite *store, const char *sql, int *out)
{
    sqlite3_stmt *statement;
    int code = store->prepare_v2(store->database, sql, -1, &statement, NULL);
    if (code != SQLITE_OK)
        return code;
    code = store->step(statement);
    *out = code == SQLITE_ROW ? store->column_int(statement, 0) : 0;
    int last = store->finalize(statement);
    return code == SQLITE_ROW || code == SQLITE_DONE ? last : code;
}

/* Whose file is it? An empty one is ours to be: the start that made it was cut off, or somebody did touch(1). */
static int check_owner(struct br_sqlite *store, int *format, char *why)
{
    int application = 0, tables = 0;
    int code = query_number(store, "PRAGMA application_id", &application);
    if (code == SQLITE_OK)
        code = query_number(store, "PRAGMA user_version", format);
    if (code == SQLITE_OK)
        code = query_number(store, "SELECT count(*) FROM sqlite_master", &tables);
    if (code != SQLITE_OK)
        return explain_error(store, code, why);
    bool is_new = application == 0 && *format == 0 && tables == 0;
    if (is_new || (application == APPLICATION && *format >= 1 && *format <= FORMAT))
        return 0;
    if (application != APPLICATION)
        return explain_error(store, SQLITE_NOTADB, why);
    (void)snprintf(
        why, BR_WHY_MAX,
        "%.300s has format %d, and this bruit knows 1 to %d: run the one that wrote it, or name another directory "
        "with %s",
        store->path, *format, FORMAT, store->words.option);
    return BRUIT_EFORMAT;
}

#define QUOTE(x) #x
#define TEXT(x) QUOTE(x)

#define CREATE_STATE                                                                   \
    "CREATE TABLE state (space TEXT NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL," \
    " sum INTEGER NOT NULL, PRIMARY KEY (space, key)) WITHOUT ROWID;"
#define CREATE_LOG "CREATE TABLE log (number INTEGER PRIMARY KEY, batch BLOB NOT NULL, sum INTEGER NOT NULL);"
#define SET_APPLICATION "PRAGMA application_id=" TEXT(APPLICATION) ";"
#define SET_FORMAT "PRAGMA user_version=" TEXT(FORMAT) ";"

/* Writes the whole database, with what its write-ahead log holds, to a new file. */
static int copy_database(struct br_sqlite *store, const char *path)
{
    sqlite3_stmt *statement;
    (void)unlink(path); /* of a migration that was interrupted */
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno == ENOSPC ? SQLITE_FULL : SQLITE_CANTOPEN;
    (void)close(fd);
    int code = store->prepare_v2(store->database, "VACUUM INTO ?1", -1, &statement, NULL);
    if (code != SQLITE_OK)
        return code;
    code = store->bind_text(statement, 1, path, -1, SQLITE_STATIC);
    if (code == SQLITE_OK)
        code = store->step(statement);
    (void)store->finalize(statement); /* says the same as the step */
    return code != SQLITE_DONE ? code : br_folder_sync(path) == 0 ? SQLITE_OK : SQLITE_IOERR;
}

/*
 * From format 1 to 2. The copy for a rollback is complete and durable before one transaction changes the format, so a
 * crash leaves the old format, or the new one and the copy.
 */
static int migrate_file(struct br_sqlite *store)
{
    char copy[PATH_MAX + 32], unfinished[PATH_MAX + 32], folder[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s" ROLLBACK_SUFFIX, store->path);
    (void)snprintf(unfinished, sizeof unfinished, "%s" ROLLBACK_SUFFIX ".tmp", store->path);
    (void)snprintf(folder, sizeof folder, "%s", store->path);
    strrchr(folder, '/')[1] = 0;
    int code = copy_database(store, unfinished);
    if (code == SQLITE_OK && (rename(unfinished, copy) != 0 || br_folder_sync(folder) != 0))
        code = SQLITE_IOERR;
    if (code != SQLITE_OK) {
        (void)unlink(unfinished);
        return code;
    }
    return execute_sql(store, "BEGIN IMMEDIATE;" CREATE_LOG SET_FORMAT "COMMIT");
}

/* SQLITE_OK if the one word that `sql` answers with is this one, else `otherwise`. */
static int expect_word(struct br_sqlite *store, const char *sql, const char *word, int otherwise)
{
    sqlite3_stmt *statement;
    int code = store->prepare_v2(store->database, sql, -1, &statement, NULL);
    if (code != SQLITE_OK)
        return code;
    code = store->step(statement);
    if (code == SQLITE_ROW) {
        const void *text = store->column_blob(statement, 0);
        bool is_it =
            br_bytes_equal(br_bytes(text, (size_t)store->column_bytes(statement, 0)), br_bytes_string(word));
        code = is_it ? SQLITE_OK : otherwise;
    }
    int last = store->finalize(statement);
    return code == SQLITE_OK ? last : code;
}

static int note_file(struct br_sqlite *store)
{
    struct stat about;
    if (stat(store->path, &about) != 0)
        return SQLITE_CANTOPEN;
    store->device = about.st_dev;
    store->inode = about.st_ino;
    return SQLITE_OK;
}

static int prepare_writes(struct br_sqlite *store)
{
    int size = 0;
    int code = query_number(store, "SELECT total(length(batch)) FROM log", &size);
    store->log_size = (size_t)size;
    if (code == SQLITE_OK)
        code = store->prepare_v2(store->database, "INSERT OR REPLACE INTO state VALUES (?1, ?2, ?3, ?4)", -1,
                                 &store->put, NULL);
    if (code == SQLITE_OK)
        code = store->prepare_v2(store->database, "DELETE FROM state WHERE space = ?1 AND key = ?2", -1,
                                 &store->del, NULL);
    if (code == SQLITE_OK)
        code = store->prepare_v2(store->database, "INSERT INTO log (batch, sum) VALUES (?1, ?2)", -1,
                                 &store->append, NULL);
    return code;
}

/*
 * The order matters: exclusive locking before the first look, so that no other process comes between; and the look
 * before anything is changed, so that somebody else's file stays as it is. A cache of 1 MiB, since we read once.
 */
static int open_file(struct br_sqlite *store, char *why)
{
    int format = 0;
    int code = store->open_v2(store->path, &store->database,
                              SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL);
    if (code == SQLITE_OK && access(store->path, R_OK | W_OK) != 0)
        code = SQLITE_PERM; /* SQLite would read it, and find an "I/O error" later */
    if (code == SQLITE_OK)
        code = execute_sql(store, "PRAGMA locking_mode=EXCLUSIVE; PRAGMA cache_size=-1024");
    if (code != SQLITE_OK)
        return explain_error(store, code, why);
    int error = check_owner(store, &format, why);
    if (error != 0)
        return error;
    /* What is kept may be secret; and before the log is made, which gets the file's mode. */
    if (format == 0 && chmod(store->path, 0600) != 0)
        return explain_error(store, SQLITE_PERM, why);
    /* It answers with the mode that it is in: another one when the file system cannot do it. */
    code = expect_word(store, "PRAGMA journal_mode=WAL", "wal", SQLITE_READONLY);
    if (code == SQLITE_OK)
        code = execute_sql(store, "PRAGMA synchronous=FULL");
    if (code == SQLITE_OK) /* a lost record would count as a delete */
        code = expect_word(store, "PRAGMA quick_check(1)", "ok", SQLITE_CORRUPT);
    if (code == SQLITE_OK)
        code = note_file(store);
    if (code == SQLITE_OK) /* takes the lock, and finds out whether we may write */
        code = execute_sql(store, "BEGIN IMMEDIATE; COMMIT");
    if (code == SQLITE_OK && format == 0)
        code = execute_sql(store,
                           "BEGIN IMMEDIATE;" SET_APPLICATION SET_FORMAT CREATE_STATE CREATE_LOG "COMMIT");
    if (code == SQLITE_OK && format == 1)
        code = migrate_file(store);
    if (code == SQLITE_OK)
        code = prepare_writes(store);
    return code == SQLITE_OK ? 0 : explain_error(store, code, why);
}

/* ------------------------------------------------------------------ reading and writing */

/* SQLite notices pages that make no sense, but not another letter in a value. */
static int sum_of(struct bruit_bytes space, struct bruit_bytes key, struct bruit_bytes value)
{
    return (int)(br_crc32(space) ^ br_crc32(key) ^ br_crc32(value));
}

static struct bruit_bytes column(struct br_sqlite *store, sqlite3_stmt *statement, int index)
{
    const void *data = store->column_blob(statement, index); /* before its size: it may change the form */
    return br_bytes(data, (size_t)store->column_bytes(statement, index));
}

/* Reads all rows of the log into `rows`, and merges them with `count` later operations. The caller releases both. */
static int read_log(struct br_sqlite *store, struct br_blob *rows, struct br_batch *merged,
                    const struct bruit_store_op *later, size_t count)
{
    sqlite3_stmt *statement;
    int code = store->prepare_v2(store->database, "SELECT number, batch, sum FROM log ORDER BY number", -1,
                                 &statement, NULL);
    if (code != SQLITE_OK)
        return code;
    (void)br_blob_reserve(rows, store->log_size);
    for (int number = 1; code != SQLITE_CORRUPT && (code = store->step(statement)) == SQLITE_ROW; number++) {
        struct bruit_bytes batch = column(store, statement, 1);
        if (store->column_int(statement, 0) != number ||
            store->column_int(statement, 2) != (int)br_crc32(batch))
            code = SQLITE_CORRUPT;
        br_blob_add(rows, batch);
    }
    (void)store->finalize(statement); /* says the same as the last step */
    if (code != SQLITE_DONE)
        return code;
    int error = rows->failed ? BRUIT_ENOMEM : br_batch_merge(merged, br_blob_bytes(rows), later, count);
    return error == 0 ? SQLITE_OK : error == BRUIT_ENOMEM ? SQLITE_NOMEM : SQLITE_CORRUPT;
}

/* A walk over the table and the log together, in the order of keys. */
struct walk {
    br_sqlite_record_fn fn;
    void *context;
    int error; /* of `fn` */
    struct br_batch log;
    size_t next;
};

/* Passes on the records of the log up to `record` (NULL: all), and that one unless the log has replaced it. */
static void walk_to(struct walk *walk, const struct bruit_store_op *record)
{
    int order = -1;
    while (walk->error == 0 && order < 0 && walk->next < walk->log.count) {
        const struct bruit_store_op *op = &walk->log.ops[walk->next];
        order = record == NULL ? -1 : br_batch_compare(op, record);
        if (order > 0)
            break;
        walk->next++;
        if (!op->is_delete)
            walk->error = walk->fn(walk->context, op->space, op->key, op->value);
    }
    if (walk->error == 0 && record != NULL && order != 0)
        walk->error = walk->fn(walk->context, record->space, record->key, record->value);
}

static int walk_table(struct br_sqlite *store, struct walk *walk)
{
    sqlite3_stmt *statement;
    int code =
        store->prepare_v2(store->database, "SELECT space, key, value, sum FROM state ORDER BY space, key", -1,
                          &statement, NULL);
    if (code != SQLITE_OK)
        return code;
    while (code != SQLITE_CORRUPT && walk->error == 0 && (code = store->step(statement)) == SQLITE_ROW) {
        struct bruit_store_op record = {.space = column(store, statement, 0),
                                        .key = column(store, statement, 1),
                                        .value = column(store, statement, 2)};
        if (store->column_int(statement, 3) == sum_of(record.space, record.key, record.value))
            walk_to(walk, &record);
        else
            code = SQLITE_CORRUPT;
    }
    (void)store->finalize(statement); /* says the same as the last step */
    if (code == SQLITE_DONE)
        walk_to(walk, NULL);
    return code == SQLITE_DONE || walk->error != 0 ? SQLITE_OK : code;
}

int br_sqlite_read(struct br_sqlite *store, br_sqlite_record_fn fn, void *context, char why[BR_WHY_MAX])
{
    struct br_blob rows = BR_BLOB_EMPTY;
    struct walk walk = {.fn = fn, .context = context};
    int code = read_log(store, &rows, &walk.log, NULL, 0);
    if (code == SQLITE_OK)
        code = walk_table(store, &walk);
    br_batch_release(&walk.log);
    br_blob_release(&rows);
    return code == SQLITE_OK ? walk.error : explain_error(store, code, why);
}

static int bind_bytes(struct br_sqlite *store, sqlite3_stmt *statement, int index, struct bruit_bytes bytes)
{
    const void *data =
        bytes.data == NULL ? (const void *)"" : bytes.data; /* a null pointer would bind NULL */
    if (bytes.size > INT_MAX)
        return SQLITE_NOMEM;
    return store->bind_blob(statement, index, data, (int)bytes.size, SQLITE_STATIC);
}

static int write_op(struct br_sqlite *store, const struct bruit_store_op *op)
{
    sqlite3_stmt *statement = op->is_delete ? store->del : store->put;
    int code =
        store->bind_text(statement, 1, (const char *)op->space.data, (int)op->space.size, SQLITE_STATIC);
    if (code == SQLITE_OK)
        code = bind_bytes(store, statement, 2, op->key);
    if (code == SQLITE_OK && !op->is_delete)
        code = bind_bytes(store, statement, 3, op->value);
    if (code == SQLITE_OK && !op->is_delete)
        code = store->bind_int(statement, 4, sum_of(op->space, op->key, op->value));
    if (code == SQLITE_OK)
        code = store->step(statement);
    int last = store->reset(statement);
    return code == SQLITE_DONE ? last : code;
}

/* What goes into a file that was deleted is written, synced, and gone. */
static bool is_in_place(const struct br_sqlite *store)
{
    struct stat about;
    return stat(store->path, &about) == 0 && about.st_dev == store->device && about.st_ino == store->inode;
}

/* Writes the log and `ops` to the table in the order of keys, so that a page passes through the small cache once. */
static int fold_log(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count)
{
    struct br_blob rows = BR_BLOB_EMPTY;
    struct br_batch merged = {0};
    int code = read_log(store, &rows, &merged, ops, count);
    if (code == SQLITE_OK)
        code = execute_sql(store, "BEGIN IMMEDIATE");
    for (size_t i = 0; i < merged.count && code == SQLITE_OK; i++)
        code = write_op(store, &merged.ops[i]);
    if (code == SQLITE_OK)
        code = execute_sql(store, rows.size > 0 ? "DELETE FROM log; COMMIT" : "COMMIT");
    if (code == SQLITE_OK)
        store->log_size = store->log_ops = 0;
    else
        (void)execute_sql(store, "ROLLBACK"); /* fails when the error has done it already */
    br_batch_release(&merged);
    br_blob_release(&rows);
    return code;
}

/* One statement is one transaction. */
static int append_to_log(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count, size_t size)
{
    struct br_blob row = BR_BLOB_EMPTY;
    (void)br_blob_reserve(&row, size);
    br_batch_encode(&row, ops, count);
    int code = row.failed ? SQLITE_NOMEM : bind_bytes(store, store->append, 1, br_blob_bytes(&row));
    if (code == SQLITE_OK)
        code = store->bind_int(store->append, 2, (int)br_crc32(br_blob_bytes(&row)));
    if (code == SQLITE_OK)
        code = store->step(store->append);
    int last = store->reset(store->append);
    br_blob_release(&row);
    store->log_size += size; /* also after an error: nobody knows then */
    store->log_ops += count;
    return code == SQLITE_DONE ? last : code;
}

static int write_transaction(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += BR_BATCH_HEAD_SIZE + ops[i].space.size + ops[i].key.size + ops[i].value.size;
    if (store->log_size + size > LOG_SIZE_MAX || store->log_ops + count > LOG_OPS_MAX ||
        (size >= DIRECT_SIZE_MIN && size >= count * DIRECT_VALUE_MIN))
        return fold_log(store, ops, count);
    return append_to_log(store, ops, count, size);
}

int br_sqlite_write(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count,
                    char why[BR_WHY_MAX])
{
    if (!is_in_place(store)) {
        (void)snprintf(
            why, BR_WHY_MAX,
            "%.300s was moved away or deleted while this %s uses it: restart the %s, and the other "
            "members give back what they have",
            store->path, store->words.user, store->words.user);
        return BRUIT_EIO;
    }
    int code = write_transaction(store, ops, count);
    if (code == SQLITE_OK)
        return 0;
    return explain_error(store, code, why) == BRUIT_EFULL ? BRUIT_EFULL : BRUIT_EIO;
}
