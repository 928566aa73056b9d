/* Patches at the end of a JSON file; see patch.h. */
#include "agent/disk/patch.h"

#include "agent/disk/file.h"
#include "base/check.h"
#include "codec/crc32.h"

#include <bruit/error.h>

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define DIGITS 8
#define HEAD_SIZE (1 + DIGITS)

/* A disk writes at least this much anyway, so a smaller file is always saved whole. */
#define DISK_BLOCK_SIZE 4096

/* About the size of a definition. Longer objects are compared member by member. */
#define PIECE_SIZE 256

/* ------------------------------------------------------------------ writing */

/* Texts are compared in pieces that end at a delimiter, so that an insertion leaves later pieces as they were. */
static struct bruit_bytes piece_at(struct bruit_bytes text, size_t offset)
{
    const uint8_t *start = text.data + offset;
    size_t left = text.size - offset;
    const uint8_t *last = memchr(start, '}', left < PIECE_SIZE ? left : PIECE_SIZE);
    if (last == NULL)
        last = memchr(start, ',', left);
    return br_bytes(start, last == NULL ? left : (size_t)(last - start) + 1);
}

static bool has_piece_at(struct bruit_bytes text, size_t offset, struct bruit_bytes piece)
{
    return piece.size <= text.size - offset && memcmp(text.data + offset, piece.data, piece.size) == 0;
}

/* A piece that loses its slot to another is at worst written again, so the table needs no probing. */
static void print_patch_steps(struct br_blob *out, struct bruit_bytes old, struct bruit_bytes fresh)
{
    size_t slot_count = old.size / 16 + 1;
    uint32_t *offsets = calloc(slot_count, sizeof *offsets);
    struct bruit_bytes piece;
    if (offsets == NULL) {
        out->failed = true;
        return;
    }
    for (size_t at = 0; at < old.size; at += piece.size) {
        piece = piece_at(old, at);
        offsets[br_crc32(piece) % slot_count] = (uint32_t)at;
    }
    for (size_t at = 0, offset = 0, next = 0; at < fresh.size; offset = next) {
        size_t count = 0, size = 0;
        for (; at < fresh.size; at += piece.size, count += piece.size) {
            piece = piece_at(fresh, at);
            if (!has_piece_at(old, offset + count, piece))
                break;
        }
        for (; at < fresh.size; at += piece.size, size += piece.size) {
            piece = piece_at(fresh, at);
            next = offsets[br_crc32(piece) % slot_count];
            if (has_piece_at(old, next, piece))
                break;
        }
        br_blob_printf(out, "%08zx%08zx%08zx", offset, count, size);
        br_blob_add(out, br_bytes(fresh.data + at - size, size));
    }
    free(offsets);
}

static struct bruit_bytes without_newline(const struct br_blob *content)
{
    BR_ASSERT(content->size > 0);
    BR_ASSERT(memchr(content->data, '\n', content->size) == content->data + content->size - 1);
    return br_bytes(content->data, content->size - 1);
}

void br_patches_release(struct br_patches *patches)
{
    br_blob_release(&patches->text);
    patches->bytes_left = 0;
}

void br_patches_restart(struct br_patches *patches, const struct br_blob *content)
{
    br_patches_release(patches);
    patches->count = 0;
    if (content->failed || content->size <= DISK_BLOCK_SIZE || content->size >= BR_JSON_FILE_MAX)
        return;
    br_blob_add(&patches->text, br_blob_bytes(content));
    patches->parent = br_crc32(without_newline(content));
    if (!patches->text.failed) /* the file may double, as long as every release can read it */
        patches->bytes_left = content->size < BR_JSON_FILE_MAX / 2 ? content->size : BR_JSON_FILE_MAX - content->size;
}

bool br_patches_next(struct br_patches *patches, struct br_blob *content)
{
    struct br_blob patch = BR_BLOB_EMPTY;
    char head[HEAD_SIZE + 1];
    if (patches->bytes_left == 0 || patches->count == BR_PATCHES_MAX || content->failed ||
        content->size <= DISK_BLOCK_SIZE || content->size > BR_JSON_FILE_MAX)
        return false;
    br_blob_printf(&patch, "%*s%08x", HEAD_SIZE, "", (unsigned)patches->parent);
    print_patch_steps(&patch, without_newline(&patches->text), without_newline(content));
    br_blob_text(&patch, "\n");
    if (patch.failed || patch.size > patches->bytes_left) {
        br_blob_release(&patch);
        return false;
    }
    patches->parent = br_crc32(br_bytes(patch.data + HEAD_SIZE, patch.size - HEAD_SIZE - 1));
    (void)snprintf(head, sizeof head, "@%08x", (unsigned)patches->parent);
    memcpy(patch.data, head, HEAD_SIZE);
    patches->count++;
    patches->bytes_left -= patch.size;
    br_blob_release(&patches->text);
    patches->text = *content;
    *content = patch;
    return true;
}

static int append_patch(const char *path, struct bruit_bytes patch, bool syncs, char *why)
{
    int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    bool is_written = fd >= 0 && br_file_write(fd, patch) && (!syncs || fsync(fd) == 0);
    return fd >= 0 && close(fd) == 0 && is_written ? 0 : br_why_errno(why, "write", path);
}

int br_patch_commit(const char *path, struct bruit_bytes patch, char why[BR_WHY_MAX])
{
    return append_patch(path, patch, true, why);
}

int br_patch_append(const char *path, struct bruit_bytes patch, char why[BR_WHY_MAX])
{
    return append_patch(path, patch, false, why);
}

/* ------------------------------------------------------------------ reading */

static uint32_t read_patch_number(struct br_reader *r)
{
    static const char digits[] = "0123456789abcdef";
    uint32_t number = 0;
    for (int i = 0; i < DIGITS; i++) {
        const char *digit = strchr(digits, br_read_u8(r));
        if (digit == NULL || *digit == 0)
            br_reader_fail(r);
        else
            number = number << 4 | (uint32_t)(digit - digits);
    }
    return number;
}

/* An editor may have changed the line ends. Neither a text nor a patch has a raw CR, or ends with a blank. */
static struct bruit_bytes read_patch_line(struct br_reader *r)
{
    struct bruit_bytes line = br_bytes(br_reader_rest(r).data, 0);
    for (uint8_t c; br_reader_left(r) > 0 && (c = br_read_u8(r)) != '\n' && c != '\r';)
        line.size++;
    while (line.size > 0 && (line.data[line.size - 1] == ' ' || line.data[line.size - 1] == '\t'))
        line.size--;
    return line;
}

static bool apply_patch_steps(struct br_reader *r, struct bruit_bytes old, struct br_blob *out)
{
    out->size = 0;
    while (br_reader_left(r) > 0) {
        size_t offset = read_patch_number(r), count = read_patch_number(r);
        struct bruit_bytes added = br_read_bytes(r, read_patch_number(r));
        if (r->failed || offset > old.size || count > old.size - offset ||
            count + added.size > BR_JSON_FILE_MAX - out->size)
            return false;
        br_blob_add(out, br_bytes(old.data + offset, count));
        br_blob_add(out, added);
    }
    return out->size > 0 && !out->failed;
}

int br_patches_apply(struct br_blob *content, bool *has_dropped, char why[BR_WHY_MAX])
{
    struct br_blob texts[2] = {BR_BLOB_EMPTY, BR_BLOB_EMPTY}; /* source and target, in turns */
    struct br_reader file, line;
    size_t count = 0;
    bool fits = true;
    *has_dropped = false;
    br_reader_init(&file, br_blob_bytes(content));
    struct bruit_bytes text = read_patch_line(&file);
    uint32_t parent = br_crc32(text);
    while (fits && br_reader_left(&file) > 0) {
        br_reader_init(&line, read_patch_line(&file));
        bool is_patch = br_read_u8(&line) == '@';
        *has_dropped |= is_patch || (count > 0 && !line.failed); /* JSON without patches may have many lines */
        uint32_t crc = read_patch_number(&line);
        if (!is_patch || br_reader_left(&line) < DIGITS || crc != br_crc32(br_reader_rest(&line)))
            continue; /* if this line is not the last, the next patch lacks its parent */
        struct br_blob *target = &texts[++count % 2];
        fits = count <= BR_PATCHES_MAX && read_patch_number(&line) == parent && apply_patch_steps(&line, text, target);
        text = br_blob_bytes(target);
        parent = crc;
        *has_dropped = false;
    }
    bool lacks_memory = texts[count % 2].failed;
    br_blob_release(&texts[(count + 1) % 2]);
    if (count > 0) {
        br_blob_release(content);
        *content = texts[count % 2];
    }
    if (lacks_memory)
        return br_why(why, BRUIT_ENOMEM, "out of memory");
    return fits ? 0 : br_why(why, BRUIT_EFORMAT, "it is damaged or was edited before its change number %zu", count);
}
