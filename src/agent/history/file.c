/*
 * history.db; see file.h.
 *
 * A block's number is its share times 2^32, plus its place in the share. Only damage leaves holes. Its `sum` is the
 * SipHash-1-3 of its records, with the number as the salt. The table `shares` says what each share has dropped.
 */
#include "agent/history/file.h"

#include "agent/common/host.h"
#include "base/loader/library.h"
#include "base/siphash.h"
#include "driver/disk/database.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define PAGE_KIB 8
#define MIB (UINT64_C(1) << 20)

/* With less room on the volume, all shares shrink in proportion. So the journal takes at most an eighth of the room. */
#define ROOM_AMPLE (256 * MIB)
/* But a full volume is an incident, of which the last megabyte of the journal should tell. */
#define ROOM_FLOOR (8 * MIB)
/* The rest of the volume belongs to the keys. */
#define FREE_MIN (4 * MIB)

/* Our own results, beside those of SQLite. */
enum { FOREIGN_FORMAT = -1, VOLUME_SHORT = -2 };

#define NAME "history.db"
#define DAMAGED_NAME NAME ".damaged" /* only during salvage() */

#define FORMAT 1
/* The application is "bruh". Freed pages go back to the volume at each commit. */
#define CREATE                                                                                       \
    "PRAGMA page_size=8192; PRAGMA auto_vacuum=FULL; BEGIN IMMEDIATE;"                               \
    "PRAGMA application_id=0x62727568; PRAGMA user_version=1;"                                       \
    "CREATE TABLE blocks (number INTEGER PRIMARY KEY, sum INTEGER NOT NULL, records BLOB NOT NULL);" \
    "CREATE TABLE shares (share INTEGER PRIMARY KEY, dropped_until_ms INTEGER NOT NULL, dropped INTEGER NOT NULL);"
#define CONFIGURE                                                                                   \
    "PRAGMA busy_timeout=1000;" /* for somebody who copies the file with sqlite3 */                 \
    "PRAGMA mmap_size=0; PRAGMA cache_size=16; PRAGMA temp_store=MEMORY; PRAGMA secure_delete=OFF;" \
    "PRAGMA synchronous=NORMAL;"
#define SELECT_BLOCKS "SELECT number, sum, records FROM blocks WHERE number BETWEEN ? AND ? ORDER BY number "

struct file {
#define MEMBER(name) __typeof__(sqlite3_##name) *(name);
    BR_DATABASE_FUNCTIONS(MEMBER)
#undef MEMBER
    sqlite3 *database;
    int code;                            /* the first error; after one, the functions of this file do nothing */
    bool is_new;                         /* it has no tables yet */
    uint64_t damaged[BR_HISTORY_SHARES]; /* 1 more than the highest number of a block that was passed over, or 0 */
    const char *folder;
    char path[PATH_MAX];
};

struct block {
    uint64_t number;
    struct bruit_bytes records; /* valid until the next step */
};

static uint64_t first_number(size_t share)
{
    return (uint64_t)share << 32;
}

static uint64_t last_number(size_t share)
{
    return first_number(share + 1) - 1;
}

static void note(struct file *file, int code)
{
    if (file->code == SQLITE_OK && code != SQLITE_ROW && code != SQLITE_DONE)
        file->code = code;
}

static void execute(struct file *file, const char *sql)
{
    if (file->code == SQLITE_OK)
        note(file, file->exec(file->database, sql, NULL, NULL, NULL));
}

/* Prepares a statement, and binds its first `count` parameters. NULL after an error. */
static sqlite3_stmt *prepare(struct file *file, const char *sql, const uint64_t *numbers, int count)
{
    sqlite3_stmt *statement = NULL;
    if (file->code == SQLITE_OK)
        note(file, file->prepare_v2(file->database, sql, -1, &statement, NULL));
    for (int i = 0; i < count && file->code == SQLITE_OK; i++)
        note(file, file->bind_int64(statement, i + 1, (long long)numbers[i]));
    return statement;
}

#define PREPARE(file, sql, ...) \
    prepare(file, sql, (uint64_t[]){__VA_ARGS__}, (int)(sizeof((uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t)))

static bool next_row(struct file *file, sqlite3_stmt *statement)
{
    int code = file->code == SQLITE_OK ? file->step(statement) : file->code;
    note(file, code);
    return code == SQLITE_ROW;
}

static void finish(struct file *file, sqlite3_stmt *statement)
{
    if (statement != NULL)
        note(file, file->finalize(statement));
}

/* Runs and finishes a statement. Returns the first number of its first row, or 0. */
static uint64_t run(struct file *file, sqlite3_stmt *statement)
{
    uint64_t number = next_row(file, statement) ? (uint64_t)file->column_int64(statement, 0) : 0;
    finish(file, statement);
    return number;
}

/* Passes over damaged blocks. */
static bool next_block(struct file *file, sqlite3_stmt *statement, struct block *block)
{
    while (next_row(file, statement)) {
        block->number = (uint64_t)file->column_int64(statement, 0);
        block->records.data = file->column_blob(statement, 2);
        block->records.size = (size_t)file->column_bytes(statement, 2);
        if (block->records.size <= BR_HISTORY_BLOCK_MAX &&
            br_siphash13_salted(block->number, block->records) == (uint64_t)file->column_int64(statement, 1))
            return true;
        uint64_t *damaged = &file->damaged[(block->number >> 32) % BR_HISTORY_SHARES];
        *damaged = block->number >= *damaged ? block->number + 1 : *damaged;
    }
    return false;
}

/* The damaged blocks that were passed over count as one entry, and reach until the next sound block. */
static struct br_history_loss loss_by_damage(struct file *file, size_t share)
{
    struct block block;
    struct bruit_bytes record;
    if (file->damaged[share] == 0)
        return (struct br_history_loss){0};
    sqlite3_stmt *rows = PREPARE(file, SELECT_BLOCKS "ASC", file->damaged[share], last_number(share));
    bool has_next = next_block(file, rows, &block) && br_history_next_record(&block.records, &record);
    struct br_history_loss loss = {has_next ? br_history_record_time(record) : br_wall_ms(), 1};
    finish(file, rows);
    return loss;
}

/* Without `creates`, a file that does not exist is new. */
static void open_file(struct file *file, const char *folder, const char *name, bool creates)
{
    *file = (struct file){.is_new = true, .folder = folder};
    (void)snprintf(file->path, sizeof file->path, "%s/%s", folder, name); /* a cut path fails to open */
    struct br_library library = BR_LIBRARY_OPEN(BR_SQLITE_LIBRARY);
#define BIND(name) BR_LIBRARY_BIND(library, file->name, sqlite3_##name)
    BR_DATABASE_FUNCTIONS(BIND)
#undef BIND
    BR_ASSERT(!library.failed); /* state.db is open */
    int fd = open(file->path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | (creates ? O_CREAT : 0), 0600);
    if (fd < 0) {
        note(file, errno == ENOENT && !creates ? SQLITE_OK : errno == ENOSPC ? SQLITE_FULL : SQLITE_CANTOPEN);
        return;
    }
    (void)close(fd); /* nothing was written */
    note(file, file->open_v2(file->path, &file->database, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL));
    execute(file, CONFIGURE);
    uint64_t format = run(file, prepare(file, "PRAGMA user_version", NULL, 0));
    file->is_new = format == 0;
    if (format > FORMAT)
        note(file, FOREIGN_FORMAT);
}

/* SQLite rolls an open transaction back. */
static void close_database(struct file *file)
{
    if (file->database != NULL)
        (void)file->close(file->database); /* each statement is finished */
}

static bool salvage(const char *folder);

static bool close_file(struct file *file, char why[BR_WHY_MAX])
{
    const char *problem, *advice;
    close_database(file);
    switch (file->code < 0 ? file->code : file->code & 0xff) {
    case SQLITE_OK: return true;
    case FOREIGN_FORMAT:
        problem = "a later release has written it";
        advice = "run that release, or move the file away";
        break;
    case VOLUME_SHORT:
    case SQLITE_FULL:
        problem = "its volume is nearly full";
        advice = "make room";
        break;
    case SQLITE_ERROR: /* a table is missing */
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
        problem = "it was damaged";
        advice = salvage(file->folder) ? "a new file has what could be saved of it" : "delete it";
        break;
    default: problem = file->errstr(file->code), advice = "look at its disk and its owner"; break;
    }
    (void)snprintf(why, BR_WHY_MAX, "%.300s: %.60s: %s", file->path, problem, advice);
    return false;
}

/* ------------------------------------------------------------------ reading */

static void summarize(struct file *file, struct br_history_summary *summary)
{
    struct block block;
    struct bruit_bytes record;
    *summary = (struct br_history_summary){.last_id = 0};
    if (file->is_new)
        return;
    sqlite3_stmt *rows = PREPARE(file, "SELECT * FROM shares WHERE share BETWEEN ? AND ?", 0, BR_HISTORY_SHARES - 1);
    while (next_row(file, rows))
        summary->losses[(uint64_t)file->column_int64(rows, 0) % BR_HISTORY_SHARES] =
            (struct br_history_loss){(uint64_t)file->column_int64(rows, 1), (uint64_t)file->column_int64(rows, 2)};
    finish(file, rows);
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++) {
        rows = PREPARE(file, SELECT_BLOCKS "DESC", first_number(i), last_number(i));
        bool has_block = next_block(file, rows, &block);
        while (has_block && br_history_next_record(&block.records, &record)) {
            if (br_history_record_id(record) > summary->last_id && br_history_record_id(record) < BR_HISTORY_ID_END) {
                summary->last_id = br_history_record_id(record);
                summary->last_ms = br_history_record_time(record);
            }
        }
        finish(file, rows);
        br_history_add_loss(&summary->losses[i], loss_by_damage(file, i));
        summary->has_damage |= file->damaged[i] != 0;
    }
}

/* With a damaged row number or inner page, SQLite would end a scan early and without an error. */
static void check_pages(struct file *file)
{
    sqlite3_stmt *rows = prepare(file, "PRAGMA quick_check(1)", NULL, 0);
    if (next_row(file, rows) && file->column_bytes(rows, 0) != sizeof "ok" - 1)
        note(file, SQLITE_CORRUPT);
    finish(file, rows);
}

static void search_share(struct file *file, struct br_history_search *search, size_t share)
{
    struct block block;
    sqlite3_stmt *rows = PREPARE(file, search->is_forward ? SELECT_BLOCKS "ASC" : SELECT_BLOCKS "DESC",
                                 first_number(share), last_number(share));
    while (next_block(file, rows, &block) && br_history_search_block(search, share, block.records))
        continue;
    finish(file, rows);
}

bool br_history_file_search(const char *folder, struct br_history_search *search, struct br_history_summary *summary,
                            char why[BR_WHY_MAX])
{
    struct file file;
    open_file(&file, folder, NAME, false);
    if (!file.is_new)
        execute(&file, "BEGIN");
    if (!file.is_new && search == NULL)
        check_pages(&file);
    for (size_t i = 0; i < BR_HISTORY_SHARES && search != NULL && !file.is_new; i++)
        if (br_history_search_needs_disk(search, i))
            search_share(&file, search, i);
    summarize(&file, summary);
    return close_file(&file, why);
}

bool br_history_file_walk(const char *folder, size_t share, br_history_entry_fn *fn, void *context,
                          char why[BR_WHY_MAX])
{
    struct file file;
    struct block block;
    struct bruit_bytes record;
    struct br_history_entry entry;
    open_file(&file, folder, NAME, false);
    if (file.is_new)
        return close_file(&file, why);
    sqlite3_stmt *rows = PREPARE(&file, SELECT_BLOCKS "ASC", first_number(share), last_number(share));
    while (next_block(&file, rows, &block))
        while (br_history_next_record(&block.records, &record) && br_history_decode(record, &entry))
            fn(context, &entry);
    finish(&file, rows);
    return close_file(&file, why);
}

/* ------------------------------------------------------------------ writing */

static void note_loss(struct file *file, size_t share, struct br_history_loss loss)
{
    if (loss.until_ms > 0)
        (void)run(file, PREPARE(file,
                                "UPDATE shares SET dropped_until_ms = max(dropped_until_ms, ?), dropped = dropped + ? "
                                "WHERE share = ?",
                                loss.until_ms, loss.count, share));
}

/* Deletes blocks that the caller has read. The table `shares` must then tell of the damaged ones among them. */
static void delete_blocks(struct file *file, size_t share, uint64_t first, uint64_t last)
{
    if (file->damaged[share] > first && file->damaged[share] <= last + 1)
        note_loss(file, share, loss_by_damage(file, share));
    (void)run(file, PREPARE(file, "DELETE FROM blocks WHERE number BETWEEN ? AND ?", first, last));
}

/* Drops the oldest blocks of a share whose newest has the number `last`, so that it fits `room` on the volume. */
static void drop_old_blocks(struct file *file, size_t share, uint64_t last, uint64_t room)
{
    uint64_t kept = br_history_share_rules[share].disk_kib / PAGE_KIB * room / ROOM_AMPLE;
    struct br_history_loss loss = {0};
    struct bruit_bytes record;
    struct block block;
    if (last < first_number(share) + kept)
        return;
    sqlite3_stmt *rows = PREPARE(file, SELECT_BLOCKS "ASC", first_number(share), last - kept);
    while (next_block(file, rows, &block))
        while (br_history_next_record(&block.records, &record))
            br_history_add_loss(&loss, (struct br_history_loss){br_history_record_time(record), 1});
    finish(file, rows);
    if (loss.count > 0 || file->damaged[share] != 0)
        delete_blocks(file, share, first_number(share), last - kept);
    note_loss(file, share, loss);
}

/* Deletes the records from `id` on. Returns the number of the block to go on with, whose records `tail` gets. */
static uint64_t cut_share(struct file *file, size_t share, uint64_t id, struct br_writer *tail)
{
    struct block block = {.number = first_number(share)};
    struct bruit_bytes record;
    sqlite3_stmt *rows = PREPARE(file, SELECT_BLOCKS "DESC", first_number(share), last_number(share));
    while (br_writer_size(tail) == 0 && next_block(file, rows, &block))
        while (br_history_next_record(&block.records, &record) && br_history_record_id(record) < id)
            br_write_bytes(tail, record);
    finish(file, rows);
    delete_blocks(file, share, block.number, last_number(share));
    return block.number;
}

static void put_block(struct file *file, uint64_t number, struct bruit_bytes records)
{
    sqlite3_stmt *put =
        PREPARE(file, "INSERT OR REPLACE INTO blocks VALUES (?, ?, ?)", number, br_siphash13_salted(number, records));
    if (file->code == SQLITE_OK)
        note(file, file->bind_blob(put, 3, records.data, (int)records.size, SQLITE_STATIC));
    (void)run(file, put);
}

static void replace_records(struct file *file, size_t share, uint64_t id, struct bruit_bytes records, uint64_t room)
{
    uint8_t buffer[BR_HISTORY_BLOCK_MAX];
    struct bruit_bytes record;
    struct br_writer block;
    br_writer_init(&block, buffer, sizeof buffer);
    uint64_t number = cut_share(file, share, id, &block);
    while (br_history_next_record(&records, &record)) {
        if (record.size > br_writer_room(&block)) {
            put_block(file, number++, br_writer_bytes(&block));
            drop_old_blocks(file, share, number, room); /* now, so that the next block takes the page */
            br_writer_rewind(&block, 0);
        }
        br_write_bytes(&block, record);
    }
    put_block(file, number, br_writer_bytes(&block));
}

static void create_tables(struct file *file, uint64_t since_ms)
{
    execute(file, CREATE);
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++)
        (void)run(file, PREPARE(file, "INSERT INTO shares VALUES (?, ?, 0)", i, since_ms));
    file->is_new = false;
}

static uint64_t free_size_of(const char *folder)
{
    struct statvfs volume;
    bool is_measured = statvfs(folder, &volume) == 0 && volume.f_blocks > 0; /* some file systems do not say */
    return is_measured ? (uint64_t)volume.f_bavail * volume.f_frsize : ROOM_AMPLE;
}

/* SQLite stops at a damaged page, so this reads each share from both ends. */
static void copy_blocks(struct file *source, struct file *target)
{
    struct block block;
    for (size_t i = 0; i < 2 * BR_HISTORY_SHARES; i++) {
        source->code = SQLITE_OK;
        sqlite3_stmt *rows = PREPARE(source, i % 2 == 0 ? SELECT_BLOCKS "ASC" : SELECT_BLOCKS "DESC",
                                     first_number(i / 2), last_number(i / 2));
        while (next_block(source, rows, &block))
            put_block(target, block.number, block.records);
        finish(source, rows);
    }
}

static void remove_damaged_file(const char *folder)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" DAMAGED_NAME, folder);
    (void)unlink(path); /* usually there is none */
}

/*
 * Replaces a damaged file by one with its sound blocks, if the volume has room for both. Nobody knows what is missing,
 * so the new file calls its shares complete only from now on. Returns false if the damaged file is still in its place.
 */
static bool salvage(const char *folder)
{
    char path[PATH_MAX], damaged[PATH_MAX];
    struct file source, target;
    struct stat about;
    (void)snprintf(path, sizeof path, "%s/" NAME, folder);
    (void)snprintf(damaged, sizeof damaged, "%s/" DAMAGED_NAME, folder);
    if (stat(path, &about) != 0 || rename(path, damaged) != 0)
        return false;
    open_file(&source, folder, DAMAGED_NAME, false);
    if (source.code == SQLITE_OK && free_size_of(folder) > (uint64_t)about.st_size + FREE_MIN) {
        open_file(&target, folder, NAME, true);
        create_tables(&target, br_wall_ms());
        copy_blocks(&source, &target);
        execute(&target, "COMMIT");
        close_database(&target);
    }
    close_database(&source);
    remove_damaged_file(folder);
    return true;
}

bool br_history_file_write(const char *folder, const struct br_history_batch *batch, struct br_history_summary *summary,
                           char why[BR_WHY_MAX])
{
    struct file file;
    struct stat about;
    remove_damaged_file(folder); /* after a crash during salvage() */
    uint64_t free_size = free_size_of(folder);
    bool is_short = free_size < FREE_MIN;
    open_file(&file, folder, NAME, !is_short);
    uint64_t size = stat(file.path, &about) == 0 ? (uint64_t)about.st_size : 0, room = free_size + size;
    room = room > ROOM_AMPLE ? ROOM_AMPLE : room < ROOM_FLOOR ? ROOM_FLOOR : room;
    if (file.is_new && is_short)
        note(&file, VOLUME_SHORT);
    if (free_size < size + FREE_MIN && size > room / 8) /* the undo log of a shrinking file would fill the volume */
        execute(&file, "PRAGMA journal_mode=MEMORY");
    if (file.is_new)
        create_tables(&file, batch->since_ms);
    else
        execute(&file, "BEGIN IMMEDIATE");
    for (size_t i = 0; i < BR_HISTORY_SHARES; i++) {
        sqlite3_stmt *last = PREPARE(&file, SELECT_BLOCKS "DESC", first_number(i), last_number(i));
        drop_old_blocks(&file, i, run(&file, last), room);
    }
    for (size_t i = 0; i < BR_HISTORY_SHARES && !is_short; i++) {
        if (batch->shares[i].from_id != BR_HISTORY_NO_ID)
            replace_records(&file, i, batch->shares[i].from_id, br_blob_bytes(&batch->shares[i].records), room);
        note_loss(&file, i, batch->shares[i].loss);
    }
    summarize(&file, summary);
    execute(&file, "COMMIT");
    if (is_short)
        note(&file, VOLUME_SHORT);
    return close_file(&file, why);
}
