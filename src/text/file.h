/*
 * Reads a whole file. Each function appends to an empty blob, which the caller releases in any case. It returns 0, or
 * an error with a sentence in `why`: BRUIT_ENOENT, BRUIT_EIO, BRUIT_ETOOBIG, or for a text BRUIT_EINVAL.
 */
#ifndef BR_TEXT_FILE_H
#define BR_TEXT_FILE_H

#include "text/blob.h"
#include "text/why.h"

/* A larger file was given by mistake. */
#define BR_FILE_SIZE_MAX ((size_t)4 << 20)

/* For every file that people may save. text/decode.h says what becomes of its bytes. */
int br_read_text_file(struct br_blob *out, const char *path, char why[BR_WHY_MAX]);

/* The same, but it waits for a pipe however long that is silent. */
int br_await_text_file(struct br_blob *out, const char *path, char why[BR_WHY_MAX]);

/* For stored data, and for a file that must be written back unchanged. */
int br_read_raw_file(struct br_blob *out, const char *path, char why[BR_WHY_MAX]);

/* The bytes as they come, for the standard input or another limit. `name` is for the sentence. */
int br_read_descriptor(struct br_blob *out, int fd, size_t size_max, const char *name, char why[BR_WHY_MAX]);

#endif
