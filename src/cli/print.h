/*
 * Prints text that other members or their clients may have chosen. A terminal gets its control characters escaped, or
 * they could overwrite lines, set the window's title or fill the clipboard. Files and pipes get each byte unchanged.
 */
#ifndef BR_CLI_PRINT_H
#define BR_CLI_PRINT_H

#include "text/blob.h"

/* `file` is stdout or stderr. It remembers a write error. */
void br_print_bytes(FILE *file, struct bruit_bytes text);

/* Like br_blob_flush(). */
void br_print_blob(struct br_blob *blob, FILE *file);

/* Like printf(). */
void br_print(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
