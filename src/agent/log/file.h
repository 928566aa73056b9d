/*
 * A log in a file. A thread writes it, because a write to a file may block however the file was opened.
 *
 * If the disk hangs or is full, lines are dropped. A line in the file reports their number later.
 */
#ifndef BR_AGENT_LOG_FILE_H
#define BR_AGENT_LOG_FILE_H

#include "agent/log/rotation.h"

/* Bytes that may wait for the disk: the lines of 10,000 members that join at once. */
#define BR_LOG_FILE_QUEUE_MAX ((size_t)1 << 20)

struct br_log_file;

/* Appends to `path` or its rotated files, or to the open `fd` if `path` is NULL. Returns NULL with errno set. */
struct br_log_file *br_log_file_new(const char *path, int fd, struct br_log_rotation rotation);

/* Queues one line. */
void br_log_file_add(struct br_log_file *file, const char *prefix, struct bruit_bytes text);

/* Opens the path again before the next line, because the file may have been rotated. NULL is allowed. */
void br_log_file_reopen(struct br_log_file *file);

/* Writes the queued lines and frees the file. If the disk hangs, it gives up after some seconds. NULL is allowed. */
void br_log_file_close(struct br_log_file *file);

#endif
