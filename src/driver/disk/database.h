/* The open state.db, as the files of this folder share it. Other folders use sqlite.h. */
#ifndef BR_DRIVER_DISK_DATABASE_H
#define BR_DRIVER_DISK_DATABASE_H

#include "base/bytes.h"
#include "driver/disk/api.h"
#include "driver/disk/lock.h"
#include "driver/disk/seal.h"
#include "driver/disk/slices.h"
#include "driver/disk/sqlite.h"
#include "driver/disk/wal.h"

#include <limits.h>

#ifdef __APPLE__
#define BR_SQLITE_LIBRARY "libsqlite3.dylib" /* the system's has no version in its name */
#else
#define BR_SQLITE_LIBRARY BR_LIBRARY_FILE("sqlite3", "0")
#endif

/* The version of the tables, in the file's header. */
#define BR_DATABASE_FORMAT 2
#define BR_DATABASE_SET_FORMAT "PRAGMA user_version=2;"

/* clang-format off */
/* The functions in use, without "sqlite3_". The library is loaded at run time, so only a store needs it. */
#define BR_DATABASE_FUNCTIONS(X)                                                                             \
    X(open_v2) X(close) X(exec) X(prepare_v2) X(bind_text) X(bind_blob) X(bind_int) X(step) X(reset)         \
    X(finalize) X(column_int) X(column_int64) X(column_bytes) X(column_blob) X(errstr) X(db_config)          \
    X(file_control) X(wal_hook) X(bind_int64) X(backup_init) X(backup_step) X(backup_finish)
/* clang-format on */

struct br_sqlite {
    struct br_sqlite_words words;
#define MEMBER(name) __typeof__(sqlite3_##name) *(name);
    BR_DATABASE_FUNCTIONS(MEMBER)
#undef MEMBER
    sqlite3 *database;
    sqlite3_stmt *find, *put, *del, *append, *begin, *commit, *reseal;
    size_t log_size, log_ops; /* what the log holds */
    size_t record_size_max;   /* of the largest record that was read or written */
    size_t folded_count;      /* operations that the current fold has written to the table */
    size_t replaced_count;    /* records of the table that the current fold has found there */
    size_t distinct_size;     /* while filling: an estimate of the log's bytes without repeated keys */
    bool is_scattered;        /* the keys of the last fold were spread over the table */
    bool is_filling;          /* and most of them were new */
    bool is_in_use;           /* it was opened without an error */
    bool is_sealed;           /* false for a file that was stored without one, until its seal is written */
    bool is_unproven;         /* at the start: a file without a seal lay beside a write-ahead log */
    bool lacked_wal;          /* at the start, although the last user had not closed the file */
    bool had_damaged_wal;     /* at the start */
    bool may_have_waste;      /* after a start, an error or a long fold: the next write looks for room to give back */
    struct br_seal seal;      /* as of the last commit */
    struct br_slices fold;    /* with `has_more`: a long log that is partly in the table */
    int fold_error;           /* of the last fold of a long log */
    unsigned fold_pause;      /* the writes that get `fold_error` at once after the next such error */
    unsigned fold_pause_left; /* the same, for the last such error */
    struct br_wal wal;
    struct br_lock lock;
    dev_t device; /* of the file that is open: these two say which one it is */
    ino_t inode;
    char path[PATH_MAX];
    uint8_t sampled_keys[8192]; /* for `distinct_size`: a bit for each hash */
};

static inline int br_database_execute(struct br_sqlite *store, const char *sql)
{
    return store->exec(store->database, sql, NULL, NULL, NULL);
}

/* For statements of every commit, which take longer to compile than to run. The first call sets `*statement`. */
static inline int br_database_prepare(struct br_sqlite *store, const char *sql, sqlite3_stmt **statement)
{
    return *statement != NULL ? SQLITE_OK : store->prepare_v2(store->database, sql, -1, statement, NULL);
}

/* Runs a statement that gives no rows, unless `code`, the result of preparing and binding it, is an error. */
static inline int br_database_run(struct br_sqlite *store, sqlite3_stmt *statement, int code)
{
    if (code == SQLITE_OK)
        code = store->step(statement);
    int last = store->reset(statement);
    return code == SQLITE_DONE ? last : code;
}

/* The bytes are valid until the next step. */
static inline struct bruit_bytes br_database_column(struct br_sqlite *store, sqlite3_stmt *statement, int index)
{
    const void *data = store->column_blob(statement, index); /* before its size: it may change the form */
    return br_bytes(data, (size_t)store->column_bytes(statement, index));
}

/* Reads `count` numbers from the first row that `sql` gives. No row is SQLITE_CORRUPT. */
static inline int br_database_query(struct br_sqlite *store, const char *sql, int64_t *out, int count)
{
    sqlite3_stmt *statement;
    int code = store->prepare_v2(store->database, sql, -1, &statement, NULL);
    if (code != SQLITE_OK)
        return code;
    code = store->step(statement);
    for (int i = 0; i < count; i++)
        out[i] = code == SQLITE_ROW ? store->column_int64(statement, i) : 0;
    int last = store->finalize(statement);
    return code == SQLITE_ROW ? last : code == SQLITE_DONE ? SQLITE_CORRUPT : code;
}

#endif
