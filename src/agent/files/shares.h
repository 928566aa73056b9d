/*
 * Divides the agent's limit of open files among its clients.
 *
 * Each kind of client has a share. Few agents fill all shares at once, so these may add up to more than the limit.
 * But no client is served on one of the last files, the *reserve*: it stays for members, checks, the disk, and for the
 * short connections of probes.
 */
#ifndef BR_AGENT_FILES_SHARES_H
#define BR_AGENT_FILES_SHARES_H

#include <stdbool.h>
#include <stddef.h>

/* Each is the divisor of the limit. */
enum br_files_share {
    BR_FILES_RPC = 2,
    BR_FILES_HTTP = 3,
    BR_FILES_DNS = 4,           /* once for connections, and once for queries to recursors */
    BR_FILES_GUARDED_RUNS = 32, /* runs of external checks, each with up to three files */
    BR_FILES_HTTP_SURPLUS = 64  /* eight times as many may be open for a moment, which the reserve has room for */
};

/* From 1 to `max`. */
size_t br_files_share(enum br_files_share share, size_t max);

/* Whether a descriptor that was just opened belongs to the reserve. */
bool br_files_is_reserved(int fd);

/* Closes `fd`, and returns a copy of it below the reserve, or -1 if no file is free there. */
int br_files_leave_reserve(int fd);

#endif
