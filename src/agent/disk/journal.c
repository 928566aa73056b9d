/* A file of lines; see journal.h. */
#include "agent/disk/journal.h"

#include "agent/disk/file.h"
#include "base/check.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/*
 * Removes the incomplete last line that a kill or a full disk has left: half of `not-alive: n12` would be about `n1`.
 * If the file cannot be truncated, the line is at least ended.
 */
static bool cut_torn_line(struct br_journal *journal)
{
    if (!journal->is_cut)
        return true;
    off_t end = lseek(journal->fd, 0, SEEK_END);
    uint64_t size = end < 0 ? 0 : (uint64_t)end;
    if (size <= journal->whole) { /* not a byte of it was written, or somebody else has emptied the file */
        journal->whole = size;
        return true;
    }
    if (ftruncate(journal->fd, (off_t)journal->whole) == 0)
        return true;
    if (!br_file_write(journal->fd, br_bytes_text("\n")))
        return false;
    journal->whole = size + 1;
    return true;
}

/* Writes and syncs a new file, and renames it. Its descriptor stays open for appending. */
static bool replace_file(struct br_journal *journal, struct bruit_bytes text, const char *beside)
{
    int fd = open(beside, O_RDWR | O_APPEND | O_CREAT | O_TRUNC | O_CLOEXEC, 0755);
    if (fd < 0)
        return false;
    if (!br_file_write(fd, text) || fsync(fd) != 0 || rename(beside, journal->path) != 0) {
        (void)close(fd);
        (void)unlink(beside);
        return false;
    }
    (void)close(journal->fd);
    journal->fd = fd;
    return true;
}

/*
 * A file that is mounted alone, or is in a read-only directory, cannot be replaced. It is overwritten, or it would grow
 * for ever. After a kill in the middle, the rest of the old lines follows the new ones. Both describe the same members,
 * so the next start misses a few at most: in a test 3 of 2,000.
 */
static bool write_over(const struct br_journal *journal, struct bruit_bytes text)
{
    int fd = open(journal->path, O_WRONLY | O_CLOEXEC | O_NONBLOCK);
    bool is_written = fd >= 0 && br_file_replace(fd, text);
    int reason = errno;
    if (fd >= 0)
        (void)close(fd); /* journal->fd stays open and reports late errors */
    errno = reason;
    return is_written;
}

int br_journal_append(struct br_journal *journal, struct bruit_bytes lines)
{
    BR_ASSERT(journal->fd >= 0);
    journal->is_cut = !cut_torn_line(journal) || !br_file_write(journal->fd, lines);
    if (journal->is_cut)
        return errno;
    journal->whole += lines.size;
    return 0;
}

int br_journal_rewrite(struct br_journal *journal, struct bruit_bytes lines)
{
    char beside[PATH_MAX + sizeof ".compact"];
    BR_ASSERT(journal->fd >= 0);
    (void)snprintf(beside, sizeof beside, "%s.compact", journal->path);
    if (!replace_file(journal, lines, beside) && !write_over(journal, lines))
        return errno;
    journal->whole = lines.size;
    journal->is_cut = false;
    return 0;
}
