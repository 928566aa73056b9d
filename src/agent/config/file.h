/*
 * Configuration files: JSON, read into the same options as the flags.
 *
 * The caller's table defines the keys and their targets; the same table defines flags and help. The rules and error
 * messages are Serf's, which are those of Go's libraries (docs/wire/serf-agent.md section 3.2): only the first value
 * counts, keys match in any case, null means absent, numbers are truncated to integers, nothing else is converted,
 * unknown keys are refused, and all errors of a file are reported together.
 */
#ifndef BR_AGENT_CONFIG_FILE_H
#define BR_AGENT_CONFIG_FILE_H

#include "text/flags.h"

/* A larger file was given by mistake. */
#define BR_CONFIG_FILE_MAX ((size_t)4 << 20)

struct br_option {
    struct br_flag flag; /* without a name it is a key only; without a key it is a flag only */
    const char *key;     /* "group.key" is a key of an object of its own */
    bool is_map;         /* a list of name=value that is an object in a file */
};

/*
 * Reads one file into `target`, on top of what is there. Texts are copied and the copies added to `owned`. Returns 0,
 * or an error with the sentence in `why`.
 */
int br_config_read(const struct br_option *options, size_t count, void *target, struct br_values *owned,
                   const char *path, char why[BR_WHY_MAX]);

/* Reports errno in Go's words: "open x: no such file or directory". Returns BRUIT_ENOENT or BRUIT_EIO. */
int br_file_error(const char *verb, const char *path, char why[BR_WHY_MAX]);

/* A whole file, at most BR_CONFIG_FILE_MAX; the reason in Go's words: "open x: no such file or directory". */
struct br_blob;
int br_file_read(const char *path, struct br_blob *out, char why[BR_WHY_MAX]);

#endif
