/*
 * The file that a backup is written to. It has a temporary name until it is whole, so an error or a signal leaves an
 * earlier backup as it was. Pipes, devices and "-" are written directly. A process has one such file at a time.
 */
#ifndef BR_CLI_BACKUP_OUTPUT_H
#define BR_CLI_BACKUP_OUTPUT_H

#include "cli/backup/format.h"

bool br_backup_output_is_stdout(const char *name);

/* Is there a file that is no backup? A slip of the hand must not cost a database or a keyring. */
bool br_backup_output_is_other_file(const char *name);

/* Returns NULL with errno set. Unless the output is direct, the file can also be read. */
FILE *br_backup_output_open(const char *name);
bool br_backup_output_is_direct(void);

/*
 * At the end of `backup`: has it no keys, while the earlier file has some? An agent without seeds, or of an older
 * release, cannot tell that it has lost its keys. Its empty store must not replace the backup that would restore it.
 */
bool br_backup_output_would_empty(const struct br_backup_file *backup);

/* Gives the earlier file a new name beside its old one. Returns that name, or NULL with errno set. */
const char *br_backup_output_move_earlier(void);

/* Gives the flushed file its name. Returns false with errno set. */
bool br_backup_output_finish(FILE *file);

/* Also removes a file that was not finished. `file` may be NULL. */
void br_backup_output_close(FILE *file);

#endif
