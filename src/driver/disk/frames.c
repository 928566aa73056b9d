/*
 * Checks the frames of a write-ahead log; see frames.h. It follows SQLite's "Database File Format", 4.1 and 4.2.
 * Each field has 32 bits, big-endian:
 *
 *     header   magic, version, page size, sequence, salt, salt, sum, sum
 *     frame    page number, pages after the commit (0: no commit), salt, salt, sum, sum; then the page
 *
 * Sums run on from the header through all frames. Frames with other salts are left from before a checkpoint.
 */
#include "driver/disk/frames.h"

#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define HEADER_SIZE 32
#define FRAME_HEAD_SIZE 24
#define PAGE_SIZE_MIN 512
#define BLOCK_SIZE_MIN 512
/* Its lowest bit is set if the sums read words as big-endian. */
#define MAGIC 0x377f0682u

struct sums {
    uint32_t first, second;
    bool is_big_endian;
};

static uint32_t read_word(const uint8_t *at, bool is_big_endian)
{
    uint32_t word = 0;
    for (int i = 0; i < 4; i++)
        word = word << 8 | at[is_big_endian ? i : 3 - i];
    return word;
}

static void add_words(struct sums *sums, const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size; i += 8) {
        sums->first += read_word(bytes + i, sums->is_big_endian) + sums->second;
        sums->second += read_word(bytes + i + 4, sums->is_big_endian) + sums->first;
    }
}

static bool are_sums_at(const struct sums *sums, const uint8_t *at)
{
    return sums->first == read_word(at, true) && sums->second == read_word(at + 4, true);
}

/* Returns false if the file ends within the page. */
static bool add_page(struct sums *sums, FILE *file, uint32_t page_size)
{
    uint8_t block[PAGE_SIZE_MIN];
    for (uint32_t i = 0; i < page_size / sizeof block; i++) {
        if (fread(block, sizeof block, 1, file) != 1)
            return false;
        add_words(sums, block, sizeof block);
    }
    return true;
}

/*
 * SQLite writes the head of a frame and its page in one call each, and a kill or a full disk can end such a call only
 * at a block. A log that ends anywhere else was cut. So, most likely, was one that ends at a block before its first
 * commit: a kill would have to hit that one commit.
 */
static bool is_cut_short(long size, uint32_t page_size, bool has_commit)
{
    uint64_t rest = (uint64_t)(size - HEADER_SIZE) % (FRAME_HEAD_SIZE + (uint64_t)page_size);
    return rest != 0 && rest != FRAME_HEAD_SIZE && (size % BLOCK_SIZE_MIN != 0 || !has_commit);
}

static bool is_damaged(FILE *file)
{
    uint8_t header[HEADER_SIZE], frame[FRAME_HEAD_SIZE];
    if (fread(header, sizeof header, 1, file) != 1 || (read_word(header, true) & ~1u) != MAGIC)
        return true;
    struct sums sums = {.is_big_endian = header[3] & 1};
    add_words(&sums, header, 24);
    if (!are_sums_at(&sums, header + 24))
        return true;
    uint32_t page_size = read_word(header + 8, true);
    bool has_commit = false;
    for (bool is_readable = true; fread(frame, sizeof frame, 1, file) == 1;) {
        if (read_word(frame, true) == 0) /* no page has this number, so SQLite has not written these zeros */
            return true;
        add_words(&sums, frame, 8);
        bool has_sums = add_page(&sums, file, page_size) && are_sums_at(&sums, frame + 16);
        bool has_salts = memcmp(frame + 8, header + 16, 8) == 0, is_commit = read_word(frame + 4, true) != 0;
        is_readable &= has_sums && has_salts;
        if (!is_readable && is_commit && (has_sums || has_salts))
            return true;
        has_commit |= is_commit;
    }
    return is_cut_short(ftell(file), page_size, has_commit);
}

bool br_frames_are_damaged(const char *database_path)
{
    char path[PATH_MAX + 8];
    (void)snprintf(path, sizeof path, "%s-wal", database_path);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false; /* SQLite will say why */
    bool found = is_damaged(file);
    (void)fclose(file); /* it was only read */
    return found;
}
