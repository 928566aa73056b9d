/* Log files in Consul's manner: for the path DIR/consul.log they are DIR/consul-NANOSECONDS.log. All calls block. */
#ifndef BR_AGENT_LOG_ROTATION_H
#define BR_AGENT_LOG_ROTATION_H

#include "text/blob.h"

#include <bruit/types.h>

struct br_log_rotation {
    bruit_time age; /* of a file, before the next one begins; 0: no rotation, and the path is used as it is */
    uint64_t bytes; /* likewise; 0: no limit */
    int64_t kept;   /* old files; 0: all, and negative: none */
};

/* Appends the name of a new file for `path`. */
void br_log_rotation_name(const char *path, struct br_blob *out);

/* Removes the oldest files of `path`, so that the newest and `kept` others stay. */
void br_log_rotation_prune(const struct br_log_rotation *rotation, const char *path);

#endif
