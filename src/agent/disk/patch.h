/*
 * Saves a change of a one-line JSON text by appending a patch to its file (decision 0143).
 *
 *     file   text "\n" patch*
 *     patch  "@" crc parent step* "\n"
 *     step   offset count size byte[size]    copies `count` bytes of the text before, and adds `size` new ones
 *
 * Each number is 8 hex digits. `crc` is the CRC-32 of the rest of its line. `parent` is the `crc` of the patch before,
 * or the CRC-32 of the first line.
 */
#ifndef BR_AGENT_DISK_PATCH_H
#define BR_AGENT_DISK_PATCH_H

#include "agent/syntax/json.h"

/* The reader copies the text once for each patch, so this bounds the time of a start. */
#define BR_PATCHES_MAX 1000

/* What the writer knows of its file. With all zero, the next save must be whole. */
struct br_patches {
    struct br_blob text; /* owned; with all patches applied; empty if the file takes none */
    size_t count;
    size_t bytes_left; /* for more patches */
    uint32_t parent;
};

/* Notes that `content`, a text with its newline, replaces the file. */
void br_patches_restart(struct br_patches *patches, const struct br_blob *content);

/* Replaces such a `content` with the patch to append. Returns false, and changes nothing, if the save must be whole. */
bool br_patches_next(struct br_patches *patches, struct br_blob *content);

/* Frees the text. Call it after a failed save too, because no patch may follow a torn one. */
void br_patches_release(struct br_patches *patches);

/*
 * Replaces the content of a file with its latest text, and sets `has_dropped` if the last patch is torn or damaged.
 * Returns 0, or an error with a sentence in `why`.
 */
int br_patches_apply(struct br_blob *content, bool *has_dropped, char why[BR_WHY_MAX]);

/* For br_save.write. The first function waits until the disk has the patch. */
int br_patch_commit(const char *path, struct bruit_bytes patch, char why[BR_WHY_MAX]);
int br_patch_append(const char *path, struct bruit_bytes patch, char why[BR_WHY_MAX]);

#endif
