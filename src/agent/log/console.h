/*
 * The console output of the agent, and its last log lines.
 *
 * A line is `YYYY/MM/DD HH:MM:SS [LEVEL] component: text` in local time (docs/spec/wire/serf-agent.md section
 * 3.6). The lines of the engine are trace records as text; the agent adds its own. The last 512 lines of all levels are
 * kept for `monitor`. Lines that pass the configured level go to the console with four leading blanks. Messages of the
 * program itself begin with `==> `.
 *
 * Output is not buffered, so a line appears when it happens. If nobody reads the console (a full pipe, a stopped
 * terminal), lines are dropped and their number is reported later. The agent must never block, because its peers
 * would accuse it.
 */
#ifndef BR_AGENT_LOG_CONSOLE_H
#define BR_AGENT_LOG_CONSOLE_H

#include "agent/log/file.h"
#include "base/bytes.h"

#include <bruit/trace.h>

#include <time.h>

/* Serf's number. */
#define BR_LOG_LINES 512

/* Longer lines are cut. A failed join of many addresses is the longest there is, some 100 bytes for each. */
#define BR_LOG_LINE_MAX 8192

struct br_log_line {
    int level;
    uint32_t size;
    char text[];
};

struct br_log {
    int fd;
    int level;        /* enum bruit_trace_level: what the console shows */
    bool is_held;     /* until the program has told about itself, lines wait for br_log_release */
    uint64_t dropped; /* lines the console did not take, since it was told last */
    bool is_json;     /* each line is an object with Consul's fields */
    bool is_journal;  /* the console is systemd's journal, which takes a priority before each line */
    bool is_terminal; /* the console is one, and would obey the control characters of a name */
    bool is_cut;      /* the last line on the console is incomplete */
    size_t held;      /* how many of the kept lines wait */
    size_t first;     /* of the kept lines, the place of the oldest */
    size_t count;
    struct br_log_line **lines; /* BR_LOG_LINES places, or NULL while there is none */
    /* Hears each record of the engine's trace, with its sentence; NULL: nobody does. */
    void (*on_trace)(void *context, const struct bruit_trace_record *record, struct bruit_bytes text);
    void *on_trace_context;
    /* Hears every line as it is made; NULL: nobody does. */
    void (*listener)(void *context, const struct br_log_line *line);
    void *listener_context;
    /* Another console: hears the lines that pass the level. NULL: there is none. */
    void (*sink)(void *context, const struct br_log_line *line);
    void *sink_context;
    struct br_log_file *redirected; /* writes the console if that is a file, or NULL */
    struct br_log_file *file;       /* of -log-file, or NULL */
    time_t second;                  /* of `stamp` */
    char stamp[24];
};

/* Starts held. `level` as in enum bruit_trace_level. */
void br_log_init(struct br_log *log, int fd, int level);
void br_log_fini(struct br_log *log);

/*
 * Call this before the loop runs. From now on a thread writes the console if that is a file. Unless `path` is NULL, all
 * output is also appended there. Returns false after it has printed why `path` cannot be opened.
 */
bool br_log_open_files(struct br_log *log, const char *path, const struct br_log_rotation *rotation);
#define BR_LOG_FILE_REFUSED "Failed to open the log file '%s': %s: its folder must exist and be writable"

void br_log(struct br_log *log, int level, const char *component, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* Bytes that somebody else chose, cut and escaped for a line of the log. */
#define BR_LOG_SHOWN_MAX 320
const char *br_log_shown(struct bruit_bytes bytes, char out[BR_LOG_SHOWN_MAX]);
/* The same, with a buffer that lives until the end of the enclosing block. */
#define BR_ESCAPED(bytes) br_log_shown(bytes, (char[BR_LOG_SHOWN_MAX]){0})

/* In the shape of bruit_env.trace, with the log as context. */
void br_log_trace(void *log, const struct bruit_trace_record *record);

/* The held lines go out, and from now on every line does. */
void br_log_release(struct br_log *log);

/* The kept lines, oldest first: index 0, 1, ... until NULL. */
const struct br_log_line *br_log_kept(const struct br_log *log, size_t index);

/* `==> text`: a step of the program, or a note about a problem. A detail or an empty line may follow below it. */
void br_log_step(struct br_log *log, const char *format, ...) __attribute__((format(printf, 2, 3)));
void br_log_note(struct br_log *log, const char *format, ...) __attribute__((format(printf, 2, 3)));
void br_log_detail(struct br_log *log, const char *format, ...) __attribute__((format(printf, 2, 3)));
void br_log_blank(struct br_log *log);

#endif
