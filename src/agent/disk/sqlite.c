/* The state on disk; see sqlite.h. The facts about SQLite are from its documentation of pragmas and WAL mode. */
#include "agent/disk/sqlite.h"

#include "agent/config/library.h"
#include "base/bytes.h"
#include "codec/crc32.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* In the file's header: whose it is ("brui"), and the version of its table. */
#define APPLICATION 0x62727569
#define FORMAT 1

/*
 * The pages of a smaller batch fit into the cache in any order. Its list would also be one of the small blocks of which
 * glibc keeps seven of each size for each thread, which adds up to half a megabyte.
 */
#define SORTED_MIN 272

/* The functions in use, without "sqlite3_". The library is loaded at run time, so only -data-dir needs it. */
#define FUNCTIONS(X)                                                                                       \
    X(open_v2)                                                                                             \
    X(close)                                                                                               \
    X(exec) X(prepare_v2) X(bind_text) X(bind_blob) X(bind_int) X(step) X(reset) X(finalize) X(column_int) \
        X(column_bytes) X(column_blob) X(errstr)

struct br_sqlite {
    void *handle;
#define MEMBER(name) __typeof__(sqlite3_##name) *(name);
    FUNCTIONS(MEMBER)
#undef MEMBER
    sqlite3 *database;
    sqlite3_stmt *put, *del;
    dev_t device; /* of the file that is open: these two say which one it is */
    ino_t inode;
    char path[PATH_MAX];
};

static int load_library(struct br_sqlite *store, char *why);
static int find_folder(const char *folder, char *why);
static int open_file(struct br_sqlite *store, char *why);

/* ------------------------------------------------------------------ opening */

int br_sqlite_open(struct br_sqlite **out, const char *folder, char why[BR_WHY_MAX])
{
    *out = NULL;
    struct br_sqlite *store = calloc(1, sizeof *store);
    if (store == NULL) {
        (void)snprintf(why, BR_WHY_MAX, "out of memory");
        return BRUIT_ENOMEM;
    }
    int size = snprintf(store->path, sizeof store->path, "%s/state.db", folder);
    int error = BRUIT_EINVAL;
    if (size < 0 || (size_t)size >= sizeof store->path)
        (void)snprintf(why, BR_WHY_MAX,
                       "the path of the data directory is too long: name a shorter one with -data-dir");
    else
        error = load_library(store, why);
    if (error == 0)
        error = find_folder(folder, why);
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
                   "-data-dir needs SQLite's library, which was not found: install it (on Debian and Ubuntu: "
                   "apt-get install libsqlite3-0), or run without -data-dir and keep the state in memory");
    return BRUIT_ENOSYS;
}
#endif

/* ------------------------------------------------------------------ the folder */

/* Syncs the parent too, so that the new directory survives a crash. */
static int sync_parent(const char *folder)
{
    char parent[PATH_MAX];
    (void)snprintf(parent, sizeof parent, "%s/..", folder); /* cut: it cannot be opened, and that is told */
    int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    int status = fsync(fd);
    (void)close(fd);
    return status;
}

static int find_folder(const char *folder, char *why)
{
    if (mkdir(folder, 0700) == 0 ? sync_parent(folder) != 0 : errno != EEXIST) {
        (void)snprintf(
            why, BR_WHY_MAX,
            "the data directory %.300s cannot be created: %s: create it for this user, or choose another with "
            "-data-dir",
            folder, strerror(errno));
        return BRUIT_EIO;
    }
    struct stat about;
    if (stat(folder, &about) == 0 && !S_ISDIR(about.st_mode)) {
        (void)snprintf(why, BR_WHY_MAX, "%.300s is a file: -data-dir wants the name of a directory", folder);
        return BRUIT_EIO;
    }
    if (access(folder, R_OK | W_OK | X_OK) == 0)
        return 0;
    (void)snprintf(
        why, BR_WHY_MAX,
        "the data directory %.300s cannot be written: %s: give it to this user, or name another with "
        "-data-dir",
        folder, strerror(errno));
    return BRUIT_EIO;
}

/* ------------------------------------------------------------------ the file */

/* What SQLite says, as a sentence of ours with what to do. */
static int explain_error(const struct br_sqlite *store, int code, char *why)
{
    const char *path = store->path;
    switch (code & 0xff) { /* above are details */
    case SQLITE_BUSY:
        (void)snprintf(
            why, BR_WHY_MAX,
            "%.300s is in use by another agent: end that one, or give each agent a data directory of its own",
            path);
        return BRUIT_EBUSY;
    case SQLITE_NOTADB:
        (void)snprintf(
            why, BR_WHY_MAX,
            "%.300s is not a state file of bruit: move it away, or choose another directory with -data-dir",
            path);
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
            "%.300s cannot be written: give it and its directory to this user, or name another directory with "
            "-data-dir",
            path);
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
static int check_owner(struct br_sqlite *store, bool *is_new, char *why)
{
    int application = 0, format = 0, tables = 0;
    int code = query_number(store, "PRAGMA application_id", &application);
    if (code == SQLITE_OK)
        code = query_number(store, "PRAGMA user_version", &format);
    if (code == SQLITE_OK)
        code = query_number(store, "SELECT count(*) FROM sqlite_master", &tables);
    if (code != SQLITE_OK)
        return explain_error(store, code, why);
    *is_new = application == 0 && format == 0 && tables == 0;
    if (*is_new || (application == APPLICATION && format == FORMAT))
        return 0;
    if (application != APPLICATION)
        return explain_error(store, SQLITE_NOTADB, why);
    (void)snprintf(
        why, BR_WHY_MAX,
        "%.300s has format %d, and this bruit knows %d: run the one that wrote it, or name another directory "
        "with -data-dir",
        store->path, format, FORMAT);
    return BRUIT_EFORMAT;
}

#define QUOTE(x) #x
#define TEXT(x) QUOTE(x)

static int make_table(struct br_sqlite *store)
{
    return execute_sql(
        store,
        "BEGIN IMMEDIATE;"
        "PRAGMA application_id=" TEXT(
            APPLICATION) ";"
                         "PRAGMA user_version=" TEXT(
                             FORMAT) ";"
                                     "CREATE TABLE state (space TEXT NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL,"
                                     " sum INTEGER NOT NULL, PRIMARY KEY (space, key)) WITHOUT ROWID;"
                                     "COMMIT");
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

/*
 * The order matters: exclusive locking before the first look, so that no other agent comes between; and the look
 * before anything is changed, so that somebody else's file stays as it is. A cache of 1 MiB, since we read once.
 */
static int open_file(struct br_sqlite *store, char *why)
{
    bool is_new = false;
    int code = store->open_v2(store->path, &store->database,
                              SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX, NULL);
    if (code == SQLITE_OK && access(store->path, R_OK | W_OK) != 0)
        code = SQLITE_PERM; /* SQLite would read it, and find an "I/O error" later */
    if (code == SQLITE_OK)
        code = execute_sql(store, "PRAGMA locking_mode=EXCLUSIVE; PRAGMA cache_size=-1024");
    if (code != SQLITE_OK)
        return explain_error(store, code, why);
    int error = check_owner(store, &is_new, why);
    if (error != 0)
        return error;
    /* What is kept may be secret; and before the log is made, which gets the file's mode. */
    if (is_new && chmod(store->path, 0600) != 0)
        return explain_error(store, SQLITE_PERM, why);
    /* It answers with the mode that it is in: another one when the file system cannot do it. */
    code = expect_word(store, "PRAGMA journal_mode=WAL", "wal", SQLITE_READONLY);
    if (code == SQLITE_OK)
        code = execute_sql(store, "PRAGMA synchronous=FULL");
    if (code == SQLITE_OK) /* a lost record would count as a delete */
        code = expect_word(store, "PRAGMA quick_check(1)", "ok", SQLITE_CORRUPT);
    if (code == SQLITE_OK)
        code = note_file(store);
    if (code == SQLITE_OK && is_new)
        code = make_table(store);
    if (code == SQLITE_OK) /* takes the lock, and finds out whether we may write */
        code = execute_sql(store, "BEGIN IMMEDIATE; COMMIT");
    if (code == SQLITE_OK)
        code = store->prepare_v2(store->database, "INSERT OR REPLACE INTO state VALUES (?1, ?2, ?3, ?4)", -1,
                                 &store->put, NULL);
    if (code == SQLITE_OK)
        code = store->prepare_v2(store->database, "DELETE FROM state WHERE space = ?1 AND key = ?2", -1,
                                 &store->del, NULL);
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

/* Sets *error to what `fn` says. SQLITE_CORRUPT, or SQLITE_ROW. */
static int read_record(struct br_sqlite *store, sqlite3_stmt *statement, br_sqlite_record_fn fn,
                       void *context, int *error)
{
    struct bruit_bytes space = column(store, statement, 0);
    struct bruit_bytes key = column(store, statement, 1);
    struct bruit_bytes value = column(store, statement, 2);
    if (store->column_int(statement, 3) != sum_of(space, key, value))
        return SQLITE_CORRUPT;
    *error = fn(context, space, key, value);
    return SQLITE_ROW;
}

int br_sqlite_read(struct br_sqlite *store, br_sqlite_record_fn fn, void *context, char why[BR_WHY_MAX])
{
    sqlite3_stmt *statement;
    int error = 0;
    int code =
        store->prepare_v2(store->database, "SELECT space, key, value, sum FROM state", -1, &statement, NULL);
    if (code != SQLITE_OK)
        return explain_error(store, code, why);
    while (code != SQLITE_CORRUPT && error == 0 && (code = store->step(statement)) == SQLITE_ROW)
        code = read_record(store, statement, fn, context, &error);
    (void)store->finalize(statement); /* says the same as the last step */
    return error != 0 || code == SQLITE_DONE ? error : explain_error(store, code, why);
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

/* Operations on one key keep their order. */
static int compare_ops(const void *left, const void *right)
{
    const struct bruit_store_op *a = *(const struct bruit_store_op *const *)left;
    const struct bruit_store_op *b = *(const struct bruit_store_op *const *)right;
    int order = br_bytes_compare(a->key, b->key);
    return order != 0 ? order : (a > b) - (a < b);
}

/* Writes in the order of keys, so that a page passes through the small cache once. Without memory any order does. */
static int write_transaction(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count)
{
    const struct bruit_store_op **sorted =
        count < SORTED_MIN ? NULL : calloc(count, sizeof(const struct bruit_store_op *));
    for (size_t i = 0; sorted != NULL && i < count; i++)
        sorted[i] = &ops[i];
    if (sorted != NULL)
        qsort(sorted, count, sizeof(const struct bruit_store_op *), compare_ops);
    int code = execute_sql(store, "BEGIN IMMEDIATE");
    for (size_t i = 0; i < count && code == SQLITE_OK; i++)
        code = write_op(store, sorted != NULL ? sorted[i] : &ops[i]);
    free(sorted);
    if (code == SQLITE_OK)
        code = execute_sql(store, "COMMIT");
    if (code != SQLITE_OK)
        (void)execute_sql(store, "ROLLBACK"); /* fails when the error has done it already */
    return code;
}

int br_sqlite_write(struct br_sqlite *store, const struct bruit_store_op *ops, size_t count,
                    char why[BR_WHY_MAX])
{
    if (!is_in_place(store)) {
        (void)snprintf(
            why, BR_WHY_MAX,
            "%.300s was moved away or deleted while this agent uses it: restart the agent, and the other "
            "members give back what they have",
            store->path);
        return BRUIT_EIO;
    }
    int code = write_transaction(store, ops, count);
    if (code == SQLITE_OK)
        return 0;
    return explain_error(store, code, why) == BRUIT_EFULL ? BRUIT_EFULL : BRUIT_EIO;
}
