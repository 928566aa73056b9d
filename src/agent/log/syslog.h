/*
 * Writes the log to syslog (docs/spec/wire/serf-agent.md section 3.6).
 *
 * It writes to the socket without waiting. The C library's function may block, and peers accuse a blocked agent.
 * Lines that the socket does not accept are lost and counted.
 */
#ifndef BR_AGENT_LOG_SYSLOG_H
#define BR_AGENT_LOG_SYSLOG_H

#include "agent/log/console.h"
#include "text/value.h"

struct br_syslog {
    int fd; /* -1: not open */
    bool is_stream;
    int facility;
    const char *name; /* of the program in each line; "serf" after br_syslog_open */
    const char *path; /* of the socket that was found */
    uint64_t lost;
};

/*
 * `facility` is LOCAL0, DAEMON, ... in any case. `path` is the socket; NULL: where systems have it. Returns 0, or an
 * error with Serf's sentence behind "Syslog setup failed: " in `why`.
 */
int br_syslog_open(struct br_syslog *out, const char *facility, const char *path, char why[BR_WHY_MAX]);
void br_syslog_close(struct br_syslog *syslog);

/* The number of a facility, or BRUIT_EINVAL with a sentence in `why`. */
int br_syslog_facility(const char *name, char why[BR_WHY_MAX]);

/* One line of the log, in the shape of br_log.sink. */
void br_syslog_line(void *syslog, const struct br_log_line *line);

#endif
