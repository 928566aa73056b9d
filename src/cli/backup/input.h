/* The file that a backup is restored from. */
#ifndef BR_CLI_BACKUP_INPUT_H
#define BR_CLI_BACKUP_INPUT_H

#include <stdio.h>

/*
 * Opens `name`, or the standard input for "-", so that it can be read several times. A pipe is copied for that: to a
 * nameless file in $TMPDIR or /tmp, or to memory if that folder cannot be written. Returns NULL with errno set.
 */
FILE *br_backup_input_open(const char *name);

#endif
