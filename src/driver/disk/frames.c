/*
 * Checks the frames of a write-ahead log; see frames.h. It follows SQLite's "Database File Format", 4.1 and 4.2.
 * Each field has 32 bits, big-endian:
 *
 *     header   magic, version, page size, sequence, salt, salt, sum, sum
 *     frame    page number, pages after the commit (0: no commit), salt, salt, sum, sum; then the page
 *
 * Sums run on from the header through all frames. Frames with other salts are left from before a checkpoint.
 *
 * SQLite writes a frame's head before its page. So a kill can leave the head of a commit before no page, or before all
 * or the rest of a stale one. That commit was never confirmed, and the next start writes over only a part of it.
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
/* Each start commits the first page and the seal, and its checkpoint lets the next commit restart the log. */
#define START_FRAMES 2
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
 * Does at most one of the last `count` words that were added differ from those that gave the sums at `at`? Each word
 * adds one sum to the other, so a difference that one word has caused grows like Fibonacci's numbers. We count back to
 * the zero before it. A torn page differs in many words, and passes by chance about once in a million times.
 */
static bool is_nearly_whole(const struct sums *sums, const uint8_t *at, uint32_t count)
{
    uint32_t earlier = read_word(at, true) - sums->first, later = read_word(at + 4, true) - sums->second;
    for (uint32_t i = 0; i < count && later != 0 && earlier != 0; i++) {
        uint32_t before = later - earlier;
        later = earlier;
        earlier = before;
    }
    return later == 0 || earlier == 0;
}

/*
 * SQLite writes the head of a frame and its page in one call each, and a kill or a full disk can end such a call only
 * at a block. A log that ends anywhere else was cut. So was a restarted one that is shorter than the start has left it.
 */
static bool is_cut_short(long size, uint32_t page_size, bool was_restarted)
{
    uint64_t frame_size = FRAME_HEAD_SIZE + (uint64_t)page_size, rest = (uint64_t)(size - HEADER_SIZE) % frame_size;
    bool is_too_short = was_restarted && (uint64_t)(size - HEADER_SIZE) < START_FRAMES * frame_size;
    return rest != 0 && rest != FRAME_HEAD_SIZE && (size % BLOCK_SIZE_MIN != 0 || is_too_short);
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
    uint32_t word_count = 2 + 2 + page_size / 4; /* the sums before the frame, its first words, its page */
    bool is_readable = true, has_met_stale = false, is_torn = false;
    while (fread(frame, sizeof frame, 1, file) == 1) {
        if (read_word(frame, true) == 0) /* no page has this number, so SQLite has not written these zeros */
            return true;
        add_words(&sums, frame, 8);
        is_torn = false;
        if (!add_page(&sums, file, page_size))
            break;
        bool has_sums = are_sums_at(&sums, frame + 16), has_salts = memcmp(frame + 8, header + 16, 8) == 0;
        if (is_readable && has_sums && !has_salts)
            return true;
        is_readable &= has_sums && has_salts;
        has_met_stale |= !has_salts;
        is_torn = !is_readable && has_salts && read_word(frame + 4, true) != 0;
        if (is_torn && (has_met_stale || is_nearly_whole(&sums, frame + 16, word_count)))
            return true;
        sums.first = read_word(frame + 16, true); /* so that a whole commit behind a bad frame shows as one */
        sums.second = read_word(frame + 20, true);
    }
    /* The last frame of a file has hardly ever been written over a stale one, so no kill has torn it. */
    return is_torn || is_cut_short(ftell(file), page_size, read_word(header + 12, true) != 0);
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
