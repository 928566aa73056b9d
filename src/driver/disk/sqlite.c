/*
 * Opens, checks and closes state.db, and explains its errors; see sqlite.h. tables.c reads and writes the records. The
 * facts about SQLite are from its documentation of pragmas and WAL mode.
 */
#include "driver/disk/sqlite.h"

#include "base/bytes.h"
#include "base/loader/library.h"
#include "driver/disk/copy.h"
#include "driver/disk/database.h"
#include "driver/disk/folder.h"
#include "driver/disk/frames.h"
#include "driver/disk/tables.h"

#include <bruit/error.h>

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* In the file's header: whose it is ("brui"). */
#define APPLICATION 0x62727569
#define ROLLBACK_SUFFIX ".format-1"

static int load_library(struct br_sqlite *store, char *why);
static int explain_error(const struct br_sqlite *store, int code, char *why);
static int open_file(struct br_sqlite *store, char *why);

/* ------------------------------------------------------------------ opening */

int br_sqlite_open(struct br_sqlite **out, const char *folder, struct br_sqlite_words words, char why[BR_WHY_MAX])
{
    *out = NULL;
    struct br_sqlite *store = calloc(1, sizeof *store);
    if (store == NULL) {
        (void)snprintf(why, BR_WHY_MAX, "out of memory");
        return BRUIT_ENOMEM;
    }
    store->words = words;
    store->wal.file = -1;
    int size = snprintf(store->path, sizeof store->path, "%s/state.db", folder);
    int error = BRUIT_EINVAL;
    if (size < 0 || (size_t)size >= sizeof store->path)
        (void)snprintf(why, BR_WHY_MAX, "the path of the data directory is too long: name a shorter one with %s",
                       words.option);
    else
        error = load_library(store, why);
    if (error == 0)
        error = br_folder_prepare(folder, words.option, why);
    if (error == 0 && !br_lock_try(&store->lock, folder, store->path))
        error = explain_error(store, SQLITE_BUSY, why);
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
        if (store->is_in_use && br_sqlite_is_in_place(store) && br_wal_secure(store) == SQLITE_OK)
            br_tables_finish(store);
        br_tables_release(store);
        (void)store->close(store->database); /* moves the log into the file; what it cannot, the next start does */
    }
    br_wal_end(store);
    br_lock_release(&store->lock);
    free(store);
}

const char *br_sqlite_path(const struct br_sqlite *store)
{
    return store->path;
}

bool br_sqlite_lacked_wal(const struct br_sqlite *store)
{
    return store->lacked_wal;
}

bool br_sqlite_had_damaged_wal(const struct br_sqlite *store)
{
    return store->had_damaged_wal;
}

bool br_sqlite_was_unproven(const struct br_sqlite *store)
{
    return store->is_unproven;
}

static int load_library(struct br_sqlite *store, char *why)
{
    struct br_library library = BR_LIBRARY_OPEN(BR_SQLITE_LIBRARY);
#define BIND(name) BR_LIBRARY_BIND(library, store->name, sqlite3_##name)
    BR_DATABASE_FUNCTIONS(BIND)
#undef BIND
    if (!library.failed)
        return 0;
    (void)snprintf(why, BR_WHY_MAX, "%s needs SQLite's %s, or run without %s and keep the state in memory",
                   store->words.option, BR_LIBRARY_MISSING(BR_SQLITE_LIBRARY, "libsqlite3-0"), store->words.option);
    return BRUIT_ENOSYS;
}

/* ------------------------------------------------------------------ the file */

/* What SQLite says, as a sentence of ours with what to do. */
static int explain_error(const struct br_sqlite *store, int code, char *why)
{
    const char *path = store->path, *option = store->words.option, *user = store->words.user;
    switch (code & 0xff) { /* above are details */
    case SQLITE_BUSY:
        (void)snprintf(why, BR_WHY_MAX,
                       "%.300s is in use by another %s: end that one, or give each %s a data directory of its own",
                       path, user, user);
        return BRUIT_EBUSY;
    case SQLITE_NOTADB:
        (void)snprintf(
            why, BR_WHY_MAX,
            "%.300s is not a state file of bruit: move it away, or choose another directory with %s" BR_REVOCATIONS_GO,
            path, option);
        return BRUIT_EFORMAT;
    case SQLITE_ERROR: /* a table or a column is missing */
    case SQLITE_CORRUPT:
        (void)snprintf(why, BR_WHY_MAX,
                       "%.300s is damaged: move it away, and the other members give back what they "
                       "have" BR_REVOCATIONS_GO,
                       path);
        return BRUIT_EFORMAT;
    case SQLITE_FULL:
        (void)snprintf(why, BR_WHY_MAX, "%.300s cannot grow: make room on its disk, or delete keys", path);
        return BRUIT_EFULL;
    case SQLITE_PERM:
    case SQLITE_READONLY:
    case SQLITE_CANTOPEN: (void)snprintf(why, BR_WHY_MAX, BR_STATE_UNWRITABLE, path, option); return BRUIT_EIO;
    default:
        (void)snprintf(why, BR_WHY_MAX, "%.300s: %.100s: look at its disk", path, store->errstr(code));
        return code == SQLITE_NOMEM ? BRUIT_ENOMEM : BRUIT_EIO;
    }
}

/* With a write-ahead log beside the file, we cannot tell which of the two is at fault. */
static int explain_start(const struct br_sqlite *store, int code, bool has_wal, char *why)
{
    int error = explain_error(store, code, why);
    if (has_wal && error == BRUIT_EFORMAT && (code & 0xff) != SQLITE_NOTADB)
        (void)snprintf(why, BR_WHY_MAX,
                       "%.300s is damaged, or the state.db-wal beside it is from another time: if either is a copy, "
                       "remove state.db-wal; otherwise move both away, and the other members give back what they "
                       "have" BR_REVOCATIONS_GO,
                       store->path);
    return error;
}

/* Whose file is it? An empty one is ours to be: the start that made it was cut off, or somebody did touch(1). */
static int check_owner(struct br_sqlite *store, int64_t *format, bool has_wal, char *why)
{
    int64_t application = 0, tables = 0;
    int code = br_database_query(store, "PRAGMA application_id", &application, 1);
    if (code == SQLITE_OK)
        code = br_database_query(store, "PRAGMA user_version", format, 1);
    if (code == SQLITE_OK)
        code = br_database_query(store, "SELECT count(*) FROM sqlite_master", &tables, 1);
    if (code != SQLITE_OK)
        return explain_start(store, code, has_wal, why);
    bool is_new = application == 0 && *format == 0 && tables == 0;
    if (is_new || (application == APPLICATION && *format >= 1 && *format <= BR_DATABASE_FORMAT))
        return 0;
    if (application != APPLICATION)
        return explain_error(store, SQLITE_NOTADB, why);
    (void)snprintf(
        why, BR_WHY_MAX,
        "%.300s has format %d, and this bruit knows 1 to %d: run the one that wrote it, or name another directory "
        "with %s",
        store->path, (int)*format, BR_DATABASE_FORMAT, store->words.option);
    return BRUIT_EFORMAT;
}

#define QUOTE(x) #x
#define TEXT(x) QUOTE(x)

#define CREATE_STATE                                                                   \
    "CREATE TABLE state (space TEXT NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL," \
    " sum INTEGER NOT NULL, PRIMARY KEY (space, key)) WITHOUT ROWID;"
#define CREATE_LOG "CREATE TABLE log (number INTEGER PRIMARY KEY, batch BLOB NOT NULL, sum INTEGER NOT NULL);"
/* A record above a quarter of a page takes a further page of its own. With SQLite's 4 KiB, values of 1 kB did. */
#define SET_PAGE_SIZE "PRAGMA page_size=8192;"
/* Android's SQLite would give freed pages back to the volume, where other programs could take the store's room. */
#define KEEP_FREE_PAGES "PRAGMA auto_vacuum=NONE;"
#define SET_APPLICATION "PRAGMA application_id=" TEXT(APPLICATION) ";"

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
    int code = br_copy_write(store, unfinished);
    if (code == SQLITE_OK && (rename(unfinished, copy) != 0 || br_folder_sync(folder) != 0))
        code = SQLITE_IOERR;
    if (code != SQLITE_OK) {
        (void)unlink(unfinished);
        return code;
    }
    return br_database_execute(store, "BEGIN IMMEDIATE;" CREATE_LOG BR_DATABASE_SET_FORMAT "COMMIT");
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
        bool is_it = br_bytes_equal(br_bytes(text, (size_t)store->column_bytes(statement, 0)), br_bytes_string(word));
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

/* Each system builds SQLite with defaults of its own, so the store sets all that it relies on. */
static int configure_connection(struct br_sqlite *store)
{
    static const char pragmas[] =
        "PRAGMA locking_mode=EXCLUSIVE;" /* before the first read, so that no other process comes between */
        "PRAGMA busy_timeout=0;"         /* a second process on this folder fails at once */
        "PRAGMA mmap_size=0;"            /* in a mapped file, a failed read is a SIGBUS instead of an error */
        "PRAGMA journal_size_limit=-1;"  /* wal.c takes a log that has shrunk for damage */
        "PRAGMA wal_autocheckpoint=0;"   /* wal.c decides when */
        "PRAGMA fullfsync=ON;"           /* on macOS, fsync() leaves the data in the drive's cache */
        "PRAGMA temp_store=MEMORY;"      /* a container may have no other writable folder than ours */
        "PRAGMA cache_size=-1024;";      /* 1 MiB, since the store reads its file once */
    int keeps_wal = 0;                   /* the next start takes a log that is left over for a crash */
    int code = store->file_control(store->database, "main", SQLITE_FCNTL_PERSIST_WAL, &keeps_wal);
    return code == SQLITE_OK || code == SQLITE_NOTFOUND ? br_database_execute(store, pragmas) : code;
}

/* If a write-ahead log is there, SQLite must not copy it to the file before we trust both. */
static int connect_to_file(struct br_sqlite *store, bool has_wal)
{
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE;
    const char *vfs = br_lock_is_held(&store->lock) ? "unix-none" : NULL; /* our lock would refuse SQLite's */
    int code = store->open_v2(store->path, &store->database, flags, vfs);
    if (code == SQLITE_OK && access(store->path, R_OK | W_OK) != 0)
        code = SQLITE_PERM; /* SQLite would read it, and find an "I/O error" later */
    if (code == SQLITE_OK)
        code = br_wal_keep_at_close(store, has_wal);
    if (code == SQLITE_OK) /* see seal.h */
        code = store->db_config(store->database, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, (int *)NULL);
    if (code == SQLITE_OK)
        code = configure_connection(store);
    return code;
}

/* Checks a file of ours, and brings it to our format. `serial_min` is that of its seal without the write-ahead log. */
static int check_file(struct br_sqlite *store, int64_t format, uint64_t serial_min)
{
    /* What is kept may be secret; and before the log is made, which gets the file's mode. */
    if (format == 0 && chmod(store->path, 0600) != 0)
        return SQLITE_PERM;
    int code = format == 0 ? br_database_execute(store, SET_PAGE_SIZE KEEP_FREE_PAGES) : SQLITE_OK;
    if (code == SQLITE_OK) /* answers with the mode that it is in: another one when the file system cannot do it */
        code = expect_word(store, "PRAGMA journal_mode=WAL", "wal", SQLITE_READONLY);
    if (code == SQLITE_OK)
        code = br_database_execute(store, "PRAGMA synchronous=FULL");
    if (code == SQLITE_OK) /* a lost record would count as a delete */
        code = expect_word(store, "PRAGMA quick_check(1)", "ok", SQLITE_CORRUPT);
    if (code == SQLITE_OK)
        code = br_seal_read(store);
    if (code == SQLITE_OK && store->seal.serial < serial_min)
        code = SQLITE_CORRUPT; /* the log is older than the file */
    if (code == SQLITE_OK)
        code = note_file(store);
    if (code == SQLITE_OK) /* takes the lock, and finds out whether we may write */
        code = br_database_execute(store, "BEGIN IMMEDIATE; COMMIT");
    if (code == SQLITE_OK && format == 0)
        code = br_database_execute(
            store, "BEGIN IMMEDIATE;" SET_APPLICATION BR_DATABASE_SET_FORMAT CREATE_STATE CREATE_LOG "COMMIT");
    if (code == SQLITE_OK && format == 1)
        code = migrate_file(store);
    return code;
}

/* Until its first checkpoint a file has one page, and all records are in the log, which is then from one moment. */
static bool has_own_records(const struct br_sqlite *store)
{
    struct stat about;
    return stat(store->path, &about) != 0 || about.st_size > store->wal.page_size;
}

/*
 * Nothing is changed before the owner is known, so that somebody else's file stays as it is. A file that was closed
 * needs no walk here: br_sqlite_read() compares it with its seal.
 */
static int open_file(struct br_sqlite *store, char *why)
{
    int64_t format = 0;
    uint64_t receipt = 0;
    bool has_receipt = br_wal_read_receipt(store, &receipt);
    bool has_wal = !has_receipt && br_wal_exists(store);
    store->had_damaged_wal = has_wal && br_frames_are_damaged(store->path);
    uint64_t serial_min = has_wal ? br_seal_serial_without_wal(store) : 0;
    int code = connect_to_file(store, has_wal);
    if (code != SQLITE_OK)
        return explain_start(store, code, has_wal, why);
    int error = check_owner(store, &format, has_wal, why);
    if (error != 0)
        return error;
    code = check_file(store, format, serial_min);
    if (code == SQLITE_OK && (has_wal || !store->is_sealed))
        code = br_tables_walk(store, NULL, NULL, &error);
    store->lacked_wal = store->seal.is_open && !has_wal && !(has_receipt && receipt == store->seal.serial);
    if (code == SQLITE_OK)
        code = br_wal_begin(store);
    store->is_unproven = has_wal && !store->is_sealed && has_own_records(store);
    if (code == SQLITE_OK)
        code = br_tables_begin(store);
    if (code == SQLITE_OK)
        code = br_wal_keep_at_close(store, false);
    store->is_in_use = code == SQLITE_OK;
    store->may_have_waste = true;
    return code == SQLITE_OK ? 0 : explain_start(store, code, has_wal, why);
}

/* ------------------------------------------------------------------ reading and writing */

int br_sqlite_read(struct br_sqlite *store, br_sqlite_record_fn fn, void *context, char why[BR_WHY_MAX])
{
    int error = 0;
    int code = br_tables_walk(store, fn, context, &error);
    store->is_in_use &= code == SQLITE_OK; /* so closing does not fold a log that may be foreign */
    return code == SQLITE_OK ? error : explain_error(store, code, why);
}

/* What goes into a file that was deleted or emptied is written, synced, and gone. */
bool br_sqlite_is_in_place(const struct br_sqlite *store)
{
    struct stat about;
    return stat(store->path, &about) == 0 && about.st_dev == store->device && about.st_ino == store->inode &&
           about.st_size >= store->wal.size_min;
}

/* Checks that both files are still those that a start would find. Returns 0, or an error with a sentence in `why`. */
static int secure_files(struct br_sqlite *store, char *why)
{
    bool is_there = br_sqlite_is_in_place(store);
    int code = is_there ? br_wal_secure(store) : SQLITE_IOERR;
    if (is_there && !store->wal.is_cut)
        return code == SQLITE_OK ? 0 : explain_error(store, code, why);
    (void)snprintf(why, BR_WHY_MAX,
                   "%.300s%s while this %s uses it: restart the %s, and the other members give back what they have",
                   store->path, is_there ? "-wal was cut short" : " was cut short, moved away or deleted",
                   store->words.user, store->words.user);
    return BRUIT_EIO;
}

/* The files are checked afterwards too, because one may be removed while we write. */
int br_sqlite_write(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count, char why[BR_WHY_MAX])
{
    int error = secure_files(store, why);
    if (error == 0) {
        int code = br_tables_write(store, ops, count);
        if (code == SQLITE_OK && store->may_have_waste)
            br_copy_shrink(store);
        store->may_have_waste = code != SQLITE_OK;
        error = code == SQLITE_OK ? secure_files(store, why) : explain_error(store, code, why);
    }
    return error == 0 || error == BRUIT_EFULL ? error : BRUIT_EIO;
}
