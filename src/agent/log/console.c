/* Console and log of the agent; see console.h. */
#include "agent/log/console.h"

#include "agent/common/host.h"
#include "base/check.h"
#include "text/blob.h"
#include "text/date.h"
#include "text/json.h"
#include "text/quote.h"
#include "text/spelling.h"
#include "text/value.h"
#include "base/text.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static void keep(struct br_log *log, struct br_log_line *line);
static void print_line(struct br_log *log, const struct br_log_line *line);

/* Children inherit the variable, so systemd.exec(5) asks to compare it with the descriptor. */
static bool is_journal(int fd)
{
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat status;
    char own[48];
    if (stream == NULL || fstat(fd, &status) != 0)
        return false;
    (void)snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)status.st_dev, (unsigned long long)status.st_ino);
    return strcmp(stream, own) == 0;
}

void br_log_init(struct br_log *log, int fd, int level)
{
    *log = (struct br_log){.fd = fd,
                           .level = level,
                           .is_held = true,
                           .is_journal = is_journal(fd),
                           .is_terminal = isatty(fd),
                           .second = -1};
}

bool br_log_open_files(struct br_log *log, const char *path, const struct br_log_rotation *rotation)
{
    struct stat status;
    BR_ASSERT(log->file == NULL && log->redirected == NULL);
    if (fstat(log->fd, &status) == 0 && S_ISREG(status.st_mode)) /* without a thread, the loop writes */
        log->redirected = br_log_file_new(NULL, log->fd, (struct br_log_rotation){0});
    if (path == NULL)
        return true;
    log->file = br_log_file_new(path, -1, *rotation);
    if (log->file == NULL)
        br_log_note(log, BR_LOG_FILE_REFUSED, path, strerror(errno));
    return log->file != NULL;
}

void br_log_fini(struct br_log *log)
{
    br_log_file_close(log->redirected);
    br_log_file_close(log->file);
    log->redirected = log->file = NULL;
    for (size_t i = 0; log->lines != NULL && i < BR_LOG_LINES; i++)
        free(log->lines[i]);
    free(log->lines);
    log->lines = NULL;
    log->count = 0;
}

/* ------------------------------------------------------------------ making lines */

/* Now, as text; made anew once a second at most. */
static const char *stamp(struct br_log *log)
{
    time_t now = time(NULL);
    struct tm parts;
    if (now != log->second && localtime_r(&now, &parts) != NULL) {
        log->second = now;
        (void)strftime(log->stamp, sizeof log->stamp, "%Y/%m/%d %H:%M:%S", &parts);
    }
    return log->stamp;
}

static void add(struct br_log *log, int level, const char *component, const char *text, size_t text_size)
{
    char head[96];
    int head_size = snprintf(head, sizeof head, "%s [%s] %.40s: ", stamp(log), br_level_name(level), component);
    if (head_size < 0)
        return;
    if (text_size > 0 && text[text_size - 1] == '\n')
        text_size--; /* the line has an end of its own */
    if (text_size > BR_LOG_LINE_MAX - (size_t)head_size)
        text_size = BR_LOG_LINE_MAX - (size_t)head_size;
    struct br_log_line *line = malloc(sizeof *line + (size_t)head_size + text_size);
    if (line == NULL)
        return;
    line->level = level;
    line->size = (uint32_t)head_size + (uint32_t)text_size;
    memcpy(line->text, head, (size_t)head_size);
    memcpy(line->text + head_size, text, text_size);
    if (log->listener != NULL)
        log->listener(log->listener_context, line);
    if (log->sink != NULL && level <= log->level)
        log->sink(log->sink_context, line);
    if (!log->is_held)
        print_line(log, line);
    keep(log, line);
}

/* Takes what snprintf() has returned for a buffer of `capacity` bytes. Returns the size of the text. */
static size_t written_size(size_t whole, size_t capacity)
{
    return whole < capacity ? whole : capacity - 1;
}

void br_log(struct br_log *log, int level, const char *component, const char *format, ...)
{
    char text[BR_LOG_LINE_MAX];
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(text, sizeof text, BR_SPELLED(format), arguments);
    va_end(arguments);
    if (size >= 0)
        add(log, level, component, text, written_size((size_t)size, sizeof text));
}

const char *br_log_shown(struct bruit_bytes bytes, char out[BR_LOG_SHOWN_MAX])
{
    struct br_text text;
    br_text_init(&text, out, BR_LOG_SHOWN_MAX);
    br_text_escaped(&text, bytes);
    (void)br_text_end(&text);
    return out;
}

void br_log_trace(void *context, const struct bruit_trace_record *record)
{
    struct br_log *log = context;
    char text[1024]; /* a sentence with a name or two of 255 bytes, escaped, fits nearly always */
    size_t size = written_size(bruit_trace_text(record, text, sizeof text), sizeof text);
    add(log, record->level, bruit_trace_component(record), text, size);
    if (log->on_trace != NULL)
        log->on_trace(log->on_trace_context, record, br_bytes(text, size));
}

static void keep(struct br_log *log, struct br_log_line *line)
{
    BR_ASSERT(log->held <= log->count);
    if (log->lines == NULL)
        log->lines = calloc(BR_LOG_LINES, sizeof *log->lines);
    if (log->lines == NULL) {
        free(line);
        return;
    }
    if (log->count == BR_LOG_LINES) {
        free(log->lines[log->first]);
        log->lines[log->first] = NULL;
        log->first = (log->first + 1) % BR_LOG_LINES;
        log->count--;
    }
    log->lines[(log->first + log->count) % BR_LOG_LINES] = line;
    log->count++;
    if (log->is_held && log->held < log->count)
        log->held++;
}

const struct br_log_line *br_log_kept(const struct br_log *log, size_t index)
{
    return index < log->count ? log->lines[(log->first + index) % BR_LOG_LINES] : NULL;
}

void br_log_release(struct br_log *log)
{
    log->is_held = false;
    for (; log->held > 0; log->held--)
        print_line(log, br_log_kept(log, log->count - log->held));
}

/* ------------------------------------------------------------------ the console */

/*
 * Poll says that a pipe is writable when a page of it is free, so a write of at most a page cannot block;
 * on a file it always says so. A line that cannot be written completely is lost and counted. Returns the
 * number of written bytes.
 */
static size_t write_out(struct br_log *log, struct bruit_bytes bytes)
{
    enum { PAGE = 4096 };
    size_t whole = bytes.size;
    while (bytes.size > 0) {
        struct pollfd console = {.fd = log->fd, .events = POLLOUT};
        if (poll(&console, 1, 0) != 1 || (console.revents & (POLLERR | POLLNVAL)) != 0)
            break;
        ssize_t size = write(log->fd, bytes.data, bytes.size < PAGE ? bytes.size : PAGE);
        if (size < 0 && errno == EINTR)
            continue;
        if (size <= 0)
            break;
        bytes = br_bytes(bytes.data + size, bytes.size - (size_t)size);
    }
    return whole - bytes.size;
}

/* The journal makes an entry of each line of a text, and gives one without a mark the priority info. */
static void add_marked(struct br_blob *out, const char *mark, const char *prefix, struct bruit_bytes text)
{
    br_blob_printf(out, "%s%s", mark, prefix);
    for (const uint8_t *end; (end = memchr(text.data, '\n', text.size)) != NULL;) {
        size_t size = (size_t)(end - text.data) + 1;
        br_blob_add(out, br_bytes(text.data, size));
        br_blob_text(out, mark);
        text = br_bytes(end + 1, text.size - size);
    }
    br_blob_add(out, text);
    br_blob_text(out, "\n");
}

static void print(struct br_log *log, int level, const char *prefix, const char *text, size_t size)
{
    static const char *const priorities[] = {[BRUIT_TRACE_OFF] = "",      [BRUIT_TRACE_ERROR] = "<3>",
                                             [BRUIT_TRACE_WARN] = "<4>",  [BRUIT_TRACE_INFO] = "",
                                             [BRUIT_TRACE_DEBUG] = "<7>", [BRUIT_TRACE_TRACE] = "<7>"};
    struct br_blob out = BR_BLOB_EMPTY;
    if (log->file != NULL) /* without the indent, so that log lines begin with their time */
        br_log_file_add(log->file, prefix + strspn(prefix, " "), br_bytes(text, size));
    if (log->redirected != NULL) {
        br_log_file_add(log->redirected, prefix, br_bytes(text, size));
        return;
    }
    if (log->is_cut)
        br_blob_text(&out, "\n");
    if (log->dropped > 0)
        br_blob_printf(&out, "==> %llu lines were lost: nobody read the console, or its disk was full\n",
                       (unsigned long long)log->dropped);
    add_marked(&out, log->is_journal ? priorities[level] : "", prefix, br_bytes(text, size));
    if (log->is_terminal) {
        struct br_blob raw = out;
        out = (struct br_blob){.failed = raw.failed};
        br_quote_lines(&out, br_blob_bytes(&raw));
        br_blob_release(&raw);
    }
    size_t written = out.failed ? 0 : write_out(log, br_blob_bytes(&out));
    bool is_whole = !out.failed && written == out.size;
    if (written > 0)
        log->is_cut = !is_whole;
    log->dropped = is_whole ? 0 : log->dropped + 1;
    br_blob_release(&out);
}

static void print_as_json(struct br_log *log, int level, struct bruit_bytes module, struct bruit_bytes message)
{
    static const char *const levels[] = {[BRUIT_TRACE_ERROR] = "error",
                                         [BRUIT_TRACE_WARN] = "warn",
                                         [BRUIT_TRACE_INFO] = "info",
                                         [BRUIT_TRACE_DEBUG] = "debug"};
    struct br_json json = {.layout = BR_JSON_COMPACT};
    bruit_time now = br_wall_time();
    const char *second = BR_UTC_TEXT("%Y-%m-%dT%H:%M:%S", now / BRUIT_SECOND);
    br_json_object(&json, NULL);
    br_json_string(&json, "@level", level > BRUIT_TRACE_DEBUG ? "trace" : levels[level]);
    br_json_text(&json, "@message", message);
    br_json_text(&json, "@module", module);
    br_json_printf(&json, "@timestamp", "\"%s.%06uZ\"", second, (unsigned)(now % BRUIT_SECOND / BRUIT_MICROSECOND));
    br_json_close(&json);
    if (!json.out.failed)
        print(log, level, "", (const char *)json.out.data, json.out.size);
    br_blob_release(&json.out);
}

static void print_line(struct br_log *log, const struct br_log_line *line)
{
    BR_ASSERT(line->size <= BR_LOG_LINE_MAX);
    if (line->level > log->level)
        return;
    if (!log->is_json) {
        print(log, line->level, "    ", line->text, line->size);
        return;
    }
    const char *end = line->text + line->size, *module = (const char *)memchr(line->text, ']', line->size) + 2;
    const char *message = (const char *)memchr(module, ':', (size_t)(end - module)) + 2;
    print_as_json(log, line->level, br_bytes(module, (size_t)(message - 2 - module)),
                  br_bytes(message, (size_t)(end - message)));
}

static void print_formatted(struct br_log *log, int level, const char *prefix, const char *format, va_list arguments)
{
    char text[BR_LOG_LINE_MAX];
    int whole = vsnprintf(text, sizeof text, BR_SPELLED(format), arguments);
    if (whole < 0)
        return;
    size_t size = written_size((size_t)whole, sizeof text);
    if (log->is_json)
        print_as_json(log, level, br_bytes_text("agent"), br_bytes_string(text + strspn(text, " ")));
    else
        print(log, level, prefix, text, size);
}

void br_log_step(struct br_log *log, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_formatted(log, BRUIT_TRACE_INFO, "==> ", format, arguments);
    va_end(arguments);
}

void br_log_note(struct br_log *log, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_formatted(log, BRUIT_TRACE_WARN, "==> ", format, arguments);
    va_end(arguments);
}

void br_log_detail(struct br_log *log, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_formatted(log, BRUIT_TRACE_INFO, "    ", format, arguments);
    va_end(arguments);
}

void br_log_blank(struct br_log *log)
{
    if (!log->is_json)
        print(log, BRUIT_TRACE_INFO, "", "", 0);
}
