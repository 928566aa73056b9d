/* Compact copies of state.db; see copy.h. */
#include "driver/disk/copy.h"

#include "driver/disk/database.h"
#include "driver/disk/folder.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

/* We leave unused room below this size in a file, because ordinary folds of the table `log` would soon fill it. */
#define WASTE_SIZE_MIN (16 << 20)

int br_copy_write(struct br_sqlite *store, const char *path)
{
    sqlite3_stmt *statement;
    (void)unlink(path); /* of a copy that was interrupted */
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

/* One transaction that replaces all pages of the database by those of the file at `path`. */
static int replace_pages(struct br_sqlite *store, const char *path)
{
    sqlite3 *copy = NULL;
    int code = store->open_v2(path, &copy, SQLITE_OPEN_READONLY | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE, NULL);
    if (code == SQLITE_OK) {
        sqlite3_backup *backup = store->backup_init(store->database, "main", copy, "main");
        code = backup == NULL ? SQLITE_NOMEM : store->backup_step(backup, -1);
        (void)store->backup_finish(backup); /* says the same as the step */
    }
    (void)store->close(copy); /* it was only read */
    return code == SQLITE_DONE ? SQLITE_OK : code;
}

static bool is_worth_shrinking(struct br_sqlite *store)
{
    int64_t pages = 0, unused = 0;
    if (br_database_query(store, "PRAGMA page_count", &pages, 1) != SQLITE_OK ||
        br_database_query(store, "PRAGMA freelist_count", &unused, 1) != SQLITE_OK)
        return false;
    return unused > pages / 2 && unused * store->wal.page_size >= WASTE_SIZE_MIN &&
           br_wal_measure_room(store) / 2 > (uint64_t)((pages - unused) * store->wal.page_size);
}

/* SQLite's VACUUM takes the same steps, but would hold the copy in memory or in /tmp. */
void br_copy_shrink(struct br_sqlite *store)
{
    char path[PATH_MAX + 8];
    (void)snprintf(path, sizeof path, "%s.tmp", store->path);
    (void)unlink(path); /* of a process that was killed here */
    if (br_wal_secure(store) != SQLITE_OK)
        return;
    if (store->wal.size >= WASTE_SIZE_MIN && br_wal_checkpoint(store, true) != SQLITE_OK)
        return;
    if (!is_worth_shrinking(store))
        return;
    if (br_copy_write(store, path) == SQLITE_OK)
        (void)replace_pages(store, path); /* after an error the database is as it was */
    (void)unlink(path);
    (void)br_wal_checkpoint(store, true); /* shortens both files; after an error the next commit tries again */
}
