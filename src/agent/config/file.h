/*
 * Configuration files: JSON or HCL, read into the same options as the flags.
 *
 * The caller's table defines the keys and their targets; the same table defines flags and help. The rules and error
 * messages are Serf's, which are those of Go's libraries (docs/spec/wire/serf-agent.md section 3.2): only the
 * first value counts, keys match in any case, null means absent, numbers are truncated to integers, nothing else is
 * converted, unknown keys are refused, and all errors of a file are reported together.
 */
#ifndef BR_AGENT_CONFIG_FILE_H
#define BR_AGENT_CONFIG_FILE_H

#include "text/flags.h"

#include <time.h>

/* What a key, token or certificate guards. Another secret of the same guard can stand in for it (ignored.h). */
enum br_guard {
    BR_GUARD_NONE, /* the option is no secret */
    BR_GUARD_OWN,  /* nothing stands in for it */
    BR_GUARD_GOSSIP,
    BR_GUARD_RPC,
    BR_GUARD_HTTP,
};

struct br_option {
    struct br_flag flag; /* without a name it is a key only; without a key it is a flag only */
    const char *key;     /* "group.key" is a key of an object of its own */
    bool is_map;         /* a list of name=value that is an object in a file */
    enum br_guard guard;
};

/* A text or a number from a file, with its origin. */
struct br_config_value {
    struct br_config_value *next;
    const struct br_option *option; /* NULL for the copy of a file's path */
    const char *path;
    int line;
    size_t size;
    char bytes[]; /* followed by a zero byte */
};

/* Owns the values of all files that were read. */
struct br_config_files {
    struct br_config_value *values; /* newest first */
    struct json_t *definitions;     /* the set of services and checks (definition.h) */
    void (*warn)(void *context, const char *sentence);
    void *context;
    struct timespec read_at; /* by the wall clock, just before the first file */
    struct json_t *inputs;   /* {path: whether it existed}, of each file and folder that was read or tried */
    struct json_t *ignored;  /* {name: sentence}, of each secret in text that is ignored (ignored.h) */
    bool has_ignored_flag;   /* one of those is on the command line, perhaps as the value of another flag */
    bool has_lost_ignored;   /* memory ran out for one of those */
};

/* Call it before reading a file or folder that a reload reads again. -auto-reload-config follows these paths. */
void br_config_note_input(struct br_config_files *files, const char *path);

/* Reads one file into `target`. Returns 0, or an error with a sentence in `why` that names file, line and key. */
int br_config_read(const struct br_option *options, size_t count, void *target, struct br_config_files *files,
                   const char *path, char why[BR_WHY_MAX]);

/* Finds the origin of `what`: a text, or the address of a number in `target`. NULL if it is not from a file. */
const struct br_config_value *br_config_origin(const struct br_config_files *files, const void *target,
                                               const void *what);

void br_config_release(struct br_config_files *files);

/* Formats a sentence, cut at BR_WHY_MAX, for a receiver of warnings. The macro takes that of a br_config_files. */
void br_tell(void (*receiver)(void *context, const char *sentence), void *context, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define BR_CONFIG_WARN(files, ...) br_tell((files).warn, (files).context, __VA_ARGS__)

/* A receiver for callers that want no warnings. */
void br_ignore_warning(void *context, const char *sentence);

#endif
