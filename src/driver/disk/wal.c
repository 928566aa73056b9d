/* SQLite's write-ahead log; see wal.h. It follows the pages "Write-Ahead Logging" and "Database File Format". */
#include "driver/disk/wal.h"

#include "base/bytes.h"
#include "driver/disk/database.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* SQLite's own default, 1,000 pages of 4 KiB. */
#define CHECKPOINT_SIZE 4096000

/* state.db grows by so many bytes more than it needs, so that few commits have to ask the volume. */
#define GROWTH_AHEAD 65536

/* The pages that a transaction changes besides those of its record: the seal, inner nodes, lists of free pages. */
#define RESERVE_MIN 131072
/* Enough to replace a value of BRUIT_KV_LARGE_VALUE_MAX. A volume below 10 MiB reserves an eighth of its size. */
#define RESERVE_USUAL 1310720

/* A receipt is this word, "bruit:ok", and the serial of the seal. SQLite takes a log without a header for empty. */
#define RECEIPT_MAGIC UINT64_C(0x62727569743a6f6b)
#define RECEIPT_SIZE 16

/* ------------------------------------------------------------------ the file */

static int open_wal(const struct br_sqlite *store, int flags)
{
    char path[PATH_MAX + 8];
    (void)snprintf(path, sizeof path, "%s-wal", store->path);
    return open(path, flags | O_CLOEXEC);
}

static bool stat_wal(const struct br_sqlite *store, struct stat *out)
{
    char path[PATH_MAX + 8];
    (void)snprintf(path, sizeof path, "%s-wal", store->path);
    return stat(path, out) == 0;
}

bool br_wal_exists(const struct br_sqlite *store)
{
    struct stat about;
    return stat_wal(store, &about) && about.st_size > 0;
}

bool br_wal_read_receipt(const struct br_sqlite *store, uint64_t *serial)
{
    uint8_t bytes[RECEIPT_SIZE + 1];
    int file = open_wal(store, O_RDONLY);
    if (file < 0)
        return false;
    ssize_t size = read(file, bytes, sizeof bytes);
    (void)close(file); /* it was only read */
    if (size != RECEIPT_SIZE)
        return false;
    struct br_reader r;
    br_reader_init(&r, br_bytes(bytes, RECEIPT_SIZE));
    bool is_receipt = br_read_u64(&r) == RECEIPT_MAGIC;
    *serial = br_read_u64(&r);
    return is_receipt;
}

/* It takes one of the blocks that the log has just given back. If it fails, a start warns without need. */
static void write_receipt(const struct br_sqlite *store)
{
    uint8_t bytes[RECEIPT_SIZE];
    struct stat about;
    br_store_u64(bytes, RECEIPT_MAGIC);
    br_store_u64(bytes + 8, store->seal.serial);
    int file = open_wal(store, O_WRONLY);
    if (file < 0)
        return;
    if (fstat(file, &about) == 0 && about.st_size == 0 && write(file, bytes, sizeof bytes) == RECEIPT_SIZE)
        (void)fsync(file);
    (void)close(file);
}

int br_wal_keep_at_close(struct br_sqlite *store, bool keeps)
{
    return store->db_config(store->database, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, (int)keeps, (int *)NULL);
}

static void note_database_size(struct br_sqlite *store)
{
    struct stat about;
    if (stat(store->path, &about) == 0)
        store->wal.size_min = about.st_size;
}

/* SQLite opens the log at the first read. */
static int note_wal(struct br_sqlite *store)
{
    struct stat about;
    int64_t tables;
    int code = br_database_query(store, "SELECT count(*) FROM sqlite_master", &tables, 1);
    if (code != SQLITE_OK || !stat_wal(store, &about))
        return code != SQLITE_OK ? code : SQLITE_CANTOPEN;
    store->wal.inode = about.st_ino;
    store->wal.size = about.st_size;
    note_database_size(store);
    return SQLITE_OK;
}

/*
 * SQLite still has the removed file open. Leaving WAL mode copies it to state.db, and entering that mode makes a new
 * one. The lock is held throughout. If a step fails, the next write finds no log and comes here again.
 */
static int replace_wal(struct br_sqlite *store)
{
    int code = br_wal_checkpoint(store, false);
    if (code != SQLITE_OK)
        return code;
    store->wal.inode = 0;
    code = br_database_execute(store, "PRAGMA journal_mode=MEMORY; PRAGMA journal_mode=WAL");
    return code != SQLITE_OK ? code : note_wal(store);
}

int br_wal_secure(struct br_sqlite *store)
{
    struct br_wal *wal = &store->wal;
    struct stat about;
    if (wal->is_cut)
        return SQLITE_CORRUPT;
    if (!stat_wal(store, &about) || about.st_ino != wal->inode)
        return replace_wal(store);
    wal->is_cut = about.st_size < wal->size;
    wal->size = about.st_size;
    if (!wal->is_cut)
        return SQLITE_OK;
    (void)br_wal_keep_at_close(store, true); /* it has worked at the start */
    return SQLITE_CORRUPT;
}

int br_wal_checkpoint(struct br_sqlite *store, bool truncates)
{
    store->wal.has_header = false; /* after a checkpoint, SQLite writes the log from its start */
    if (truncates)
        store->wal.size = 0;
    int code = br_database_execute(store, truncates ? "PRAGMA wal_checkpoint(TRUNCATE)" : "PRAGMA wal_checkpoint");
    if (truncates && code == SQLITE_OK)
        write_receipt(store);
    store->wal.is_stuck = code != SQLITE_OK;
    note_database_size(store);
    return code;
}

/* ------------------------------------------------------------------ room */

/* Replacing a record may write its size twice, because some builds of SQLite fill freed pages with zeros. */
static uint64_t size_of_reserve(const struct br_sqlite *store, uint64_t volume_size)
{
    uint64_t needed = RESERVE_MIN + 2 * (uint64_t)store->record_size_max;
    uint64_t usual = volume_size / 8 < RESERVE_USUAL ? volume_size / 8 : RESERVE_USUAL;
    return needed > usual ? needed : usual;
}

/* The free bytes of the volume, less the part of our reserve that the file of the write-ahead log does not hold yet. */
uint64_t br_wal_measure_room(const struct br_sqlite *store)
{
    struct statvfs volume;
    if (statvfs(store->path, &volume) != 0 || volume.f_blocks == 0)
        return UINT64_MAX; /* this file system does not say */
    uint64_t free_size = (uint64_t)(geteuid() == 0 ? volume.f_bfree : volume.f_bavail) * volume.f_frsize;
    uint64_t reserve = size_of_reserve(store, (uint64_t)volume.f_blocks * volume.f_frsize);
    uint64_t lacking = reserve > (uint64_t)store->wal.size ? reserve - (uint64_t)store->wal.size : 0;
    return free_size > lacking ? free_size - lacking : 0;
}

/* Most builds of SQLite get room by writing to each block, which costs as much as the pages that will fill it. */
static bool grow_file(struct br_sqlite *store, off_t from, long long size)
{
#ifdef __linux__
    if (store->wal.file >= 0 && posix_fallocate(store->wal.file, from, (off_t)size - from) == 0)
        return true;
#endif
    (void)from;
    return store->file_control(store->database, "main", SQLITE_FCNTL_SIZE_HINT, &size) == SQLITE_OK;
}

/* Gives state.db the room for all pages of the open transaction. */
static int allocate_pages(struct br_sqlite *store)
{
    struct br_wal *wal = &store->wal;
    struct stat about;
    int64_t pages = 0;
    int code = br_database_query(store, "PRAGMA page_count", &pages, 1);
    long long size = pages * wal->page_size;
    if (code != SQLITE_OK || size <= wal->size_min)
        return code;
    if (stat(store->path, &about) != 0)
        return SQLITE_IOERR;
    if (wal->size_min < about.st_size)
        wal->size_min = about.st_size;
    if (size <= about.st_size)
        return SQLITE_OK;
    uint64_t growth = (uint64_t)(size - about.st_size);
    wal->room = br_wal_measure_room(store);
    if (growth > wal->room)
        return SQLITE_FULL;
    wal->room -= growth;
    size += wal->room >= GROWTH_AHEAD ? GROWTH_AHEAD : 0;
    bool is_allocated = grow_file(store, about.st_size, size);
    /* SQLite gives one error for a quota and for a file system that cannot allocate in advance. */
    wal->can_allocate |= is_allocated;
    return is_allocated || !wal->can_allocate ? SQLITE_OK : SQLITE_FULL;
}

/* ------------------------------------------------------------------ commits */

static int on_wal_commit(void *context, sqlite3 *database, const char *name, int frames)
{
    (void)database;
    (void)name;
    struct br_wal *wal = context;
    int before = wal->has_header && frames > wal->frames ? wal->frames : 0;
    wal->commit_size = (uint64_t)((frames - before) * wal->page_size);
    wal->frames = frames;
    return SQLITE_OK;
}

/* SQLite follows a hint of the size only for a file that has a size of chunks. */
int br_wal_begin(struct br_sqlite *store)
{
    int code = br_database_query(store, "PRAGMA page_size", &store->wal.page_size, 1);
    int chunk_size = (int)store->wal.page_size;
    if (code == SQLITE_OK)
        code = store->file_control(store->database, "main", SQLITE_FCNTL_CHUNK_SIZE, &chunk_size);
    if (code == SQLITE_OK)
        code = note_wal(store);
    (void)store->wal_hook(store->database, on_wal_commit, &store->wal); /* returns the previous context */
    store->wal.room = br_wal_measure_room(store);
    store->wal.file = open(store->path, O_RDWR | O_CLOEXEC);
    return code;
}

void br_wal_end(struct br_sqlite *store)
{
    if (store->wal.file >= 0)
        (void)close(store->wal.file); /* nothing was written */
}

/*
 * The first page of a database lists its tables. Every log gets that page with its first commit, so that it shows the
 * seal even beside a state.db that has none.
 */
int br_wal_commit(struct br_sqlite *store)
{
    int code = allocate_pages(store);
    if (code == SQLITE_OK && !store->wal.has_header)
        code = br_database_execute(store, BR_DATABASE_SET_FORMAT);
    if (code == SQLITE_OK)
        code = br_database_prepare(store, "COMMIT", &store->commit);
    code = br_database_run(store, store->commit, code);
    if (code != SQLITE_OK)
        return code;
    store->wal.has_header = true;
    if (store->wal.frames * store->wal.page_size >= CHECKPOINT_SIZE)
        (void)br_wal_checkpoint(store, false); /* the commit is durable; the next one tries again */
    return SQLITE_OK;
}
