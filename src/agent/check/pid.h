/*
 * A handle for one process of this host, which need not be our child. A process number is used again after its process
 * has ended; a handle and an identity are not.
 */
#ifndef BR_AGENT_CHECK_PID_H
#define BR_AGENT_CHECK_PID_H

#include "text/value.h"

#include <sys/stat.h>

#define BR_PID_IDENTITY_MAX 96

/* The kernel stamps files with a clock that lags by up to 10 ms. */
#define BR_FILE_CLOCK_LAG (10 * BRUIT_MILLISECOND)

struct br_pid {
    int fd;                /* becomes readable when the process ends; the caller closes it */
    bruit_time started_at; /* by the wall clock as it is set now; rounded down by at most 10 ms */
    bruit_time age;        /* the time since `started_at` */
    /* Differs between any two processes of one host, also across boots. */
    char identity[BR_PID_IDENTITY_MAX];
};

/*
 * Returns 0, or an error with a sentence in `why`:
 *   BRUIT_ENOENT  no process with this number runs; a zombie does not
 *   BRUIT_EIO     the system hides the process, or cannot watch it
 */
int br_pid_open(struct br_pid *out, int number, char why[BR_WHY_MAX]);

/*
 * Whether `claimed` is the identity that another program has just seen of this process. The boot does not count: in
 * a container of systemd-nspawn, a sandboxed unit sees another boot ID than the programs outside its sandbox.
 */
bool br_pid_matches_claim(const struct br_pid *pid, const char *claimed);

/* The latest time at which a file can have been written. A number in it means no process that started later. */
bruit_time br_pid_latest_write(const struct stat *file);

/* Reads a process number, with optional blanks around it. Returns 0 if `text` is something else. */
int br_pid_parse(const char *text);

#endif
