/* The snapshot file; see snapshot.h. */
#include "agent/disk/snapshot.h"

#include "base/check.h"
#include "text/blob.h"
#include "agent/disk/journal.h"
#include "base/siphash.h"
#include "base/table.h"
#include "base/time.h"
#include "codec/addr.h"
#include "text/libc.h"

#include <bruit/cipher.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* A name, an address and a keyword need 320 bytes; what is much longer is none of our lines. */
#define LINE_MAX_SIZE 4096

/* Serf's buffer: beyond this, lines do not wait. */
#define BUFFER_SIZE 4096

struct node {
    char addr[BRUIT_ADDR_TEXT_MAX > 280 ? BRUIT_ADDR_TEXT_MAX : 280]; /* a host name may stand there, too */
    uint64_t failed_at_s;                                             /* 0: it is alive */
    struct br_fate fate;
    uint32_t index;
    size_t name_size;
    uint8_t name[];
};

/* The steps of one job, in their order. */
enum { STEP_REWRITE = 1, STEP_APPEND = 2, STEP_SYNC = 4, STEP_CLOSE = 8 };

struct batch {
    unsigned steps;
    struct br_blob everything; /* for STEP_REWRITE */
    struct br_blob lines;      /* appended unless the rewrite succeeds */
    int rewrite_error, append_error;
    bruit_time duration;
};

struct br_snapshot {
    struct br_job job;
    struct br_journal file; /* these two belong to the job while it runs */
    struct batch batch;
    unsigned steps;         /* for the next job */
    struct br_blob waiting; /* lines for the next job */
    struct br_log *log;
    bool rejoins;
    bool has_left;
    struct br_snapshot_clocks clocks;
    uint64_t size;       /* of the file and of the waiting lines */
    bruit_time now;      /* of the latest request */
    bruit_time flush_at; /* before this time, new lines wait for more */
    bruit_time retry_at; /* before this time, a failed disk gets no rewrite */
    bruit_time compaction_time;
    bool lacks_lines; /* only a rewrite makes the file complete again */
    struct br_alloc alloc;
    struct br_table table; /* names to indices of `nodes` */
    uint8_t hash_key[16];
    struct node **nodes;
    uint32_t count, capacity;
};

struct wanted {
    const struct br_snapshot *snapshot;
    struct bruit_bytes name;
};

static int read_file(struct br_snapshot *s, char why[BR_WHY_MAX]);
static void take_line(struct br_snapshot *s, struct bruit_bytes line);
static void append(struct br_snapshot *s, struct br_blob *line, bruit_time now);
static void request_steps(struct br_snapshot *s, unsigned steps, bruit_time now);
static void write_batch(void *context);
static void on_batch_written(void *context);
static void remember(struct br_snapshot *s, struct bruit_bytes name, const char *addr, uint64_t failed_at_s);
static void forget(struct br_snapshot *s, struct bruit_bytes name);
static void forget_all(struct br_snapshot *s);
static uint32_t find(const struct br_snapshot *s, struct bruit_bytes name);

/* ------------------------------------------------------------------ from start to end */

static int refuse(const struct br_snapshot *s, const char *what, const char *reason, char why[BR_WHY_MAX])
{
    (void)snprintf(why, BR_WHY_MAX, "Failed to setup snapshot: failed to open snapshot: %s %.400s: %.200s",
                   what, s->file.path, reason);
    return BRUIT_EIO;
}

static int open_file(struct br_snapshot *s, char why[BR_WHY_MAX])
{
    struct stat status;
    s->file.fd = open(s->file.path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0644);
    if (s->file.fd < 0)
        return refuse(s, "open",
                      errno == ENOENT ? "no such file or directory: its folder must exist" : strerror(errno),
                      why);
    if (fstat(s->file.fd, &status) != 0 || !S_ISREG(status.st_mode))
        return refuse(s, "open", "it is not a file", why);
    s->size = (uint64_t)status.st_size;
    return 0;
}

int br_snapshot_open(struct br_snapshot **out, const char *path, bool rejoin, struct br_log *log,
                     char why[BR_WHY_MAX])
{
    struct br_snapshot *s = calloc(1, sizeof *s);
    if (s == NULL) {
        (void)snprintf(why, BR_WHY_MAX, "Failed to setup snapshot: out of memory");
        return BRUIT_ENOMEM;
    }
    s->file.path = path;
    s->log = log;
    s->job = (struct br_job){.name = path, .work = write_batch, .done = on_batch_written, .context = s};
    s->rejoins = rejoin;
    br_alloc_init(&s->alloc, NULL, 0);
    br_table_init(&s->table, &s->alloc);
    (void)bruit_entropy_os(NULL, s->hash_key,
                           sizeof s->hash_key); /* without it names could be made to collide */
    int error = open_file(s, why);
    if (error == 0)
        error = read_file(s, why);
    if (error == 0) {
        *out = s;
        return 0;
    }
    br_snapshot_close(s);
    return error;
}

void br_snapshot_use_disk(struct br_snapshot *s, struct br_disk *disk)
{
    BR_ASSERT(s->job.state == BR_JOB_IDLE);
    s->job.disk = disk;
}

void br_snapshot_finish(struct br_snapshot *s)
{
    request_steps(s, (s->lacks_lines ? STEP_REWRITE : 0) | STEP_APPEND | STEP_SYNC | STEP_CLOSE, s->now);
}

void br_snapshot_close(struct br_snapshot *s)
{
    if (s == NULL)
        return;
    br_snapshot_use_disk(s, NULL);
    br_snapshot_finish(s);
    forget_all(s);
    free(s->nodes);
    br_table_fini(&s->table);
    br_blob_release(&s->waiting);
    free(s);
}

struct br_snapshot_clocks br_snapshot_clocks(const struct br_snapshot *s)
{
    return s->clocks;
}

size_t br_snapshot_count(const struct br_snapshot *s)
{
    return s->count;
}

struct bruit_bytes br_snapshot_name(const struct br_snapshot *s, size_t index)
{
    BR_ASSERT(index < s->count);
    return br_bytes(s->nodes[index]->name, s->nodes[index]->name_size);
}

bruit_time br_snapshot_take_compaction_time(struct br_snapshot *s)
{
    bruit_time duration = s->compaction_time;
    s->compaction_time = 0;
    return duration;
}

const char *br_snapshot_addr(const struct br_snapshot *s, size_t index)
{
    BR_ASSERT(index < s->count);
    return s->nodes[index]->addr;
}

uint64_t br_snapshot_failed_at(const struct br_snapshot *s, size_t index)
{
    BR_ASSERT(index < s->count);
    return s->nodes[index]->failed_at_s;
}

struct br_fate br_snapshot_fate(const struct br_snapshot *s, size_t index)
{
    BR_ASSERT(index < s->count);
    return s->nodes[index]->fate;
}

/* Never 0, which would mean alive. */
static uint64_t wall_seconds(void)
{
    time_t now = time(NULL);
    return now > 0 ? (uint64_t)now : 1;
}

bruit_time br_snapshot_age(uint64_t failed_at_s)
{
    return br_time_mul(BRUIT_SECOND, br_time_since(failed_at_s, wall_seconds()));
}

void br_snapshot_reap(struct br_snapshot *s, bruit_time timeout)
{
    for (uint32_t i = s->count; i-- > 0;)
        if (s->nodes[i]->failed_at_s != 0 && br_snapshot_age(s->nodes[i]->failed_at_s) > timeout &&
            !br_fate_counts(s->nodes[i]->fate))
            forget(s, br_snapshot_name(s, i));
}

/* ------------------------------------------------------------------ reading */

/* Whole lines only; of one that is too long the end is looked for, and nothing else. */
static void take_lines(struct br_snapshot *s, struct br_blob *text, bool *is_skipping)
{
    size_t done = 0;
    const uint8_t *end;
    while ((end = memchr(text->data + done, '\n', text->size - done)) != NULL) {
        struct bruit_bytes line = br_bytes(text->data + done, (size_t)(end - text->data) - done);
        if (!*is_skipping)
            take_line(s, line);
        *is_skipping = false;
        done += line.size + 1;
    }
    br_blob_consume(text, done);
    if (text->size > LINE_MAX_SIZE) {
        if (!*is_skipping)
            br_log(s->log, BRUIT_TRACE_WARN, "serf", "Unrecognized snapshot line: one of more than %d bytes",
                   LINE_MAX_SIZE);
        *is_skipping = true;
        br_blob_consume(text, text->size);
    }
}

static int read_file(struct br_snapshot *s, char why[BR_WHY_MAX])
{
    struct br_blob text = BR_BLOB_EMPTY;
    bool is_skipping = false;
    uint64_t done = 0;
    ssize_t size = -1;
    for (uint8_t *place; (place = br_blob_reserve(&text, BUFFER_SIZE)) != NULL;) {
        size = read(s->file.fd, place, BUFFER_SIZE);
        if (size < 0 && errno == EINTR)
            continue;
        if (size <= 0)
            break;
        const uint8_t *end = memrchr(place, '\n', (size_t)size);
        if (end != NULL)
            s->file.whole = done + (uint64_t)(end - place) + 1;
        done += (uint64_t)size;
        text.size += (size_t)size;
        take_lines(s, &text, &is_skipping);
    }
    s->file.is_cut = done > s->file.whole;
    br_blob_release(&text);
    return size == 0 ? 0 : refuse(s, "read", strerror(errno), why);
}

static bool take_prefix(struct bruit_bytes *line, const char *prefix)
{
    size_t size = strlen(prefix);
    if (line->size < size || memcmp(line->data, prefix, size) != 0)
        return false;
    *line = br_bytes(line->data + size, line->size - size);
    return true;
}

/* An unsigned decimal of 64 bits, with Go's sentence about anything else. */
static void take_clock(struct br_snapshot *s, struct bruit_bytes text, const char *what, uint64_t *clock)
{
    uint64_t value = 0;
    bool is_number = text.size > 0, is_too_large = false;
    char shown[BR_LOG_SHOWN_MAX];
    for (size_t i = 0; i < text.size && is_number; i++) {
        uint8_t digit = (uint8_t)(text.data[i] - '0');
        is_number = digit <= 9;
        if (is_number && value > (UINT64_MAX - digit) / 10)
            is_too_large = true;
        value = value * 10 + digit;
    }
    if (is_number && !is_too_large)
        *clock = value;
    else
        br_log(s->log, BRUIT_TRACE_WARN, "serf",
               "Failed to convert %s time: strconv.ParseUint: parsing \"%s\": %s", what,
               br_log_shown(text, shown), is_number ? "value out of range" : "invalid syntax");
}

static void take_member(struct br_snapshot *s, struct bruit_bytes line, struct bruit_bytes whole,
                        uint64_t failed_at_s)
{
    char shown[BR_LOG_SHOWN_MAX], addr[sizeof s->nodes[0]->addr];
    const uint8_t *blank = line.size == 0 ? NULL : memrchr(line.data, ' ', line.size);
    size_t name_size = blank == NULL ? 0 : (size_t)(blank - line.data);
    size_t addr_size = blank == NULL ? 0 : line.size - name_size - 1;
    if (blank == NULL || name_size > BRUIT_NAME_MAX || addr_size >= sizeof addr ||
        memchr(blank, 0, addr_size + 1) != NULL) {
        br_log(s->log, BRUIT_TRACE_WARN, "serf", "Failed to parse address: %s", br_log_shown(whole, shown));
        return;
    }
    memcpy(addr, blank + 1, addr_size);
    addr[addr_size] = 0;
    remember(s, br_bytes(line.data, name_size), addr, failed_at_s);
}

/* Without a time, the line is somebody's comment. */
static void take_failed(struct br_snapshot *s, struct bruit_bytes line, struct bruit_bytes whole)
{
    uint64_t seconds = 0;
    size_t size = 0;
    for (; size < line.size && size < 18 && line.data[size] >= '0' && line.data[size] <= '9'; size++)
        seconds = seconds * 10 + (uint64_t)(line.data[size] - '0');
    line = br_bytes(line.data + size, line.size - size);
    if (seconds != 0 && take_prefix(&line, " "))
        take_member(s, line, whole, seconds);
}

/* A decimal up to 255, and the space after it. */
static bool take_byte(struct bruit_bytes *line, uint8_t *out)
{
    unsigned value = 0;
    size_t size = 0;
    for (; size < line->size && size < 3 && line->data[size] >= '0' && line->data[size] <= '9'; size++)
        value = value * 10 + (unsigned)(line->data[size] - '0');
    *line = br_bytes(line->data + size, line->size - size);
    *out = (uint8_t)value;
    return size > 0 && value <= UINT8_MAX && take_prefix(line, " ");
}

static struct node *find_failed(const struct br_snapshot *s, struct bruit_bytes name)
{
    uint32_t index = find(s, name);
    return index == BR_TABLE_NONE || s->nodes[index]->failed_at_s == 0 ? NULL : s->nodes[index];
}

/* Anything else than three numbers and the name of a failed member is somebody's comment. */
static void take_fate(struct br_snapshot *s, struct bruit_bytes line)
{
    uint8_t cause, evidence, is_discounted;
    if (!take_byte(&line, &cause) || !take_byte(&line, &evidence) || !take_byte(&line, &is_discounted))
        return;
    struct node *node = find_failed(s, line);
    if (node != NULL)
        node->fate = (struct br_fate){cause, evidence, is_discounted != 0};
}

static void take_line(struct br_snapshot *s, struct bruit_bytes line)
{
    struct bruit_bytes whole = line;
    char shown[BR_LOG_SHOWN_MAX];
    if (take_prefix(&line, "alive: ")) {
        take_member(s, line, whole, 0);
    } else if (take_prefix(&line, "#failed: ")) {
        take_failed(s, line, whole);
    } else if (take_prefix(&line, "#fate: ")) {
        take_fate(s, line);
    } else if (take_prefix(&line, "not-alive: ")) {
        forget(s, line);
    } else if (take_prefix(&line, "clock: ")) {
        take_clock(s, line, "clock", &s->clocks.member);
    } else if (take_prefix(&line, "event-clock: ")) {
        take_clock(s, line, "event clock", &s->clocks.event);
    } else if (take_prefix(&line, "query-clock: ")) {
        take_clock(s, line, "query clock", &s->clocks.query);
    } else if (br_bytes_equal(line, br_bytes_text("leave"))) {
        if (s->rejoins) {
            br_log(s->log, BRUIT_TRACE_INFO, "serf", "Ignoring previous leave in snapshot");
            return;
        }
        forget_all(s);
        s->clocks = (struct br_snapshot_clocks){0};
    } else if (!take_prefix(&line, "coordinate: ") && !take_prefix(&line, "#")) {
        br_log(s->log, BRUIT_TRACE_WARN, "serf", "Unrecognized snapshot line: %s",
               br_log_shown(whole, shown));
    }
}

/* ------------------------------------------------------------------ writing */

static void add_name(struct br_blob *line, const char *prefix, struct bruit_bytes name)
{
    br_blob_text(line, prefix);
    br_blob_add(line, name);
}

static void add_member(struct br_blob *line, struct bruit_bytes name, const char *addr, uint64_t failed_at_s)
{
    if (failed_at_s != 0)
        br_blob_printf(line, "#failed: %llu ", (unsigned long long)failed_at_s);
    add_name(line, failed_at_s == 0 ? "alive: " : "", name);
    br_blob_printf(line, " %s\n", addr);
}

static bool is_same_fate(struct br_fate a, struct br_fate b)
{
    return a.cause == b.cause && a.evidence == b.evidence && a.is_discounted == b.is_discounted;
}

static void add_fate(struct br_blob *line, const struct node *node)
{
    br_blob_printf(line, "#fate: %u %u %u ", node->fate.cause, node->fate.evidence, node->fate.is_discounted);
    br_blob_add(line, br_bytes(node->name, node->name_size));
    br_blob_text(line, "\n");
}

static void write_everything(const struct br_snapshot *s, struct br_blob *out)
{
    for (uint32_t i = 0; i < s->count; i++) {
        add_member(out, br_snapshot_name(s, i), s->nodes[i]->addr, s->nodes[i]->failed_at_s);
        if (!is_same_fate(s->nodes[i]->fate, (struct br_fate){0}))
            add_fate(out, s->nodes[i]);
    }
    if (s->has_left)
        br_blob_text(out, "leave\n"); /* Serf forgets it here, and would come back as if it had not left */
    br_blob_printf(out, "clock: %llu\nevent-clock: %llu\nquery-clock: %llu\n",
                   (unsigned long long)s->clocks.member, (unsigned long long)s->clocks.event,
                   (unsigned long long)s->clocks.query);
}

/* Runs on the job's thread. */
static void write_batch(void *context)
{
    struct br_snapshot *s = context;
    struct batch *batch = &s->batch;
    bool is_rewrite = (batch->steps & STEP_REWRITE) != 0;
    bruit_time start = uv_hrtime();
    if (is_rewrite)
        batch->rewrite_error = batch->everything.failed
                                   ? ENOMEM
                                   : br_journal_rewrite(&s->file, br_blob_bytes(&batch->everything));
    if (batch->lines.size > 0 && (!is_rewrite || batch->rewrite_error != 0))
        batch->append_error = br_journal_append(&s->file, br_blob_bytes(&batch->lines));
    if ((batch->steps & STEP_SYNC) != 0)
        (void)fsync(s->file.fd); /* the agent leaves or stops in any case */
    if ((batch->steps & STEP_CLOSE) != 0) {
        (void)close(s->file.fd);
        s->file.fd = -1;
    }
    batch->duration = uv_hrtime() - start;
}

static void on_batch_written(void *context)
{
    struct br_snapshot *s = context;
    struct batch *batch = &s->batch;
    if (batch->rewrite_error != 0) {
        br_log(s->log, BRUIT_TRACE_ERROR, "serf", "Failed to compact snapshot: %s",
               strerror(batch->rewrite_error));
        s->size = 0; /* try again when the file has grown by as much */
    } else if ((batch->steps & STEP_REWRITE) != 0) {
        s->lacks_lines &= (s->steps & STEP_REWRITE) != 0; /* more lines may have been dropped meanwhile */
        s->compaction_time = batch->duration;
    }
    s->lacks_lines |= batch->append_error != 0;
    if (batch->append_error != 0 && s->now >= s->retry_at) {
        br_log(s->log, BRUIT_TRACE_ERROR, "serf", "Failed to update snapshot: %s",
               strerror(batch->append_error));
        s->retry_at = s->now + BR_SNAPSHOT_RETRY;
        s->steps |= STEP_REWRITE; /* a shorter file may still fit */
    }
    br_blob_release(&batch->everything);
    br_blob_release(&batch->lines);
    request_steps(s, 0, s->now);
}

/* Adds steps to the next job, and starts that job unless one is running. */
static void request_steps(struct br_snapshot *s, unsigned steps, bruit_time now)
{
    s->now = now;
    s->steps |= steps;
    if (s->steps == 0 || s->job.state != BR_JOB_IDLE || s->file.fd < 0)
        return;
    s->batch = (struct batch){.steps = s->steps, .lines = s->waiting};
    if ((s->steps & STEP_REWRITE) != 0) {
        write_everything(s, &s->batch.everything);
        s->size = s->batch.everything.size;
    }
    s->steps = 0;
    s->waiting = BR_BLOB_EMPTY;
    s->flush_at = now + BR_SNAPSHOT_FLUSH + 1;
    br_job_start(&s->job);
}

bool br_snapshot_flush(struct br_snapshot *s, bruit_time now)
{
    unsigned steps = s->waiting.size > 0 ? STEP_APPEND : 0;
    if (s->lacks_lines && now >= s->retry_at) {
        s->retry_at = now + BR_SNAPSHOT_RETRY;
        steps |= STEP_REWRITE;
    }
    request_steps(s, steps, now);
    return steps != 0;
}

static void append(struct br_snapshot *s, struct br_blob *line, bruit_time now)
{
    br_blob_add(&s->waiting, br_blob_bytes(line));
    s->size += line->size;
    s->waiting.failed = false; /* without memory the line is lost: the next life learns it from its peers */
    br_blob_release(line);
    size_t room = s->count * BR_SNAPSHOT_NODE_SIZE;
    if (s->waiting.size > BR_SNAPSHOT_SIZE_MIN) { /* the disk hangs; a rewrite does not need these lines */
        br_blob_release(&s->waiting);
        s->lacks_lines = true;
        request_steps(s, STEP_REWRITE, now);
    } else if (s->size > room && s->size > BR_SNAPSHOT_SIZE_MIN) {
        request_steps(s, STEP_REWRITE, now);
    } else if (now >= s->flush_at || s->waiting.size > BUFFER_SIZE) {
        (void)br_snapshot_flush(s, now);
    }
}

static bool is_writable(struct bruit_bytes name)
{
    return name.size > 0 && memchr(name.data, '\n', name.size) == NULL;
}

static void append_member(struct br_snapshot *s, struct bruit_bytes name, const struct bruit_addr *addr,
                          uint64_t failed_at_s, bruit_time now)
{
    struct br_blob line = BR_BLOB_EMPTY;
    struct bruit_addr shown = br_addr_unmapped(addr);
    char text[BRUIT_ADDR_TEXT_MAX];
    if (s->has_left || !is_writable(name))
        return;
    br_addr_format(&shown, text);
    remember(s, name, text, failed_at_s);
    if (failed_at_s != 0) {
        add_name(&line, "not-alive: ", name);
        br_blob_text(&line, "\n");
    }
    add_member(&line, name, text, failed_at_s);
    append(s, &line, now);
}

void br_snapshot_alive(struct br_snapshot *s, struct bruit_bytes name, const struct bruit_addr *addr,
                       bruit_time now)
{
    append_member(s, name, addr, 0, now);
}

void br_snapshot_failed(struct br_snapshot *s, struct bruit_bytes name, const struct bruit_addr *addr,
                        bruit_time now)
{
    append_member(s, name, addr, wall_seconds(), now);
}

void br_snapshot_set_fate(struct br_snapshot *s, struct bruit_bytes name, struct br_fate fate, bruit_time now)
{
    struct br_blob line = BR_BLOB_EMPTY;
    struct node *node = s->has_left ? NULL : find_failed(s, name);
    if (node == NULL || is_same_fate(node->fate, fate))
        return;
    node->fate = fate;
    add_fate(&line, node);
    append(s, &line, now);
}

void br_snapshot_forget(struct br_snapshot *s, struct bruit_bytes name, bruit_time now)
{
    if (find(s, name) != BR_TABLE_NONE)
        br_snapshot_not_alive(s, name, now);
}

void br_snapshot_not_alive(struct br_snapshot *s, struct bruit_bytes name, bruit_time now)
{
    struct br_blob line = BR_BLOB_EMPTY;
    if (s->has_left || !is_writable(name))
        return;
    forget(s, name);
    add_name(&line, "not-alive: ", name);
    br_blob_text(&line, "\n");
    append(s, &line, now);
}

static void append_clock(struct br_snapshot *s, const char *prefix, uint64_t *clock, uint64_t time,
                         bruit_time now)
{
    struct br_blob line = BR_BLOB_EMPTY;
    if (time <= *clock)
        return;
    *clock = time;
    br_blob_printf(&line, "%s%llu\n", prefix, (unsigned long long)time);
    append(s, &line, now);
}

void br_snapshot_member_clock(struct br_snapshot *s, uint64_t time, bruit_time now)
{
    append_clock(s, "clock: ", &s->clocks.member, time, now);
}

void br_snapshot_event_clock(struct br_snapshot *s, uint64_t time, bruit_time now)
{
    if (!s->has_left)
        append_clock(s, "event-clock: ", &s->clocks.event, time, now);
}

void br_snapshot_query_clock(struct br_snapshot *s, uint64_t time, bruit_time now)
{
    if (!s->has_left)
        append_clock(s, "query-clock: ", &s->clocks.query, time, now);
}

/* It must be on the disk: who comes back after all would be a member that had said goodbye. */
void br_snapshot_leave(struct br_snapshot *s, bruit_time now)
{
    struct br_blob line = BR_BLOB_EMPTY;
    if (s->has_left)
        return;
    s->has_left = true;
    if (!s->rejoins)
        forget_all(s);
    br_blob_text(&line, "leave\n");
    append(s, &line, now);
    request_steps(s, STEP_APPEND | STEP_SYNC, now);
}

/* ------------------------------------------------------------------ whom we know */

static bool is_wanted(const void *context, uint32_t index)
{
    const struct wanted *wanted = context;
    return br_bytes_equal(wanted->name, br_snapshot_name(wanted->snapshot, index));
}

static uint32_t find(const struct br_snapshot *s, struct bruit_bytes name)
{
    struct wanted wanted = {.snapshot = s, .name = name};
    return br_table_find(&s->table, br_siphash13(s->hash_key, name), is_wanted, &wanted);
}

static bool reserve_place(struct br_snapshot *s)
{
    if (s->count == s->capacity) {
        uint32_t capacity = s->capacity == 0 ? 8 : s->capacity * 2;
        struct node **nodes = realloc(s->nodes, capacity * sizeof *nodes);
        if (nodes == NULL)
            return false;
        s->nodes = nodes;
        s->capacity = capacity;
    }
    return br_table_reserve(&s->table, 1) == 0;
}

static void remember(struct br_snapshot *s, struct bruit_bytes name, const char *addr, uint64_t failed_at_s)
{
    uint32_t index = find(s, name);
    if (index == BR_TABLE_NONE && s->count < BR_SNAPSHOT_NODES_MAX && reserve_place(s)) {
        struct node *node = calloc(1, sizeof *node + name.size);
        if (node == NULL)
            return;
        index = node->index = s->count;
        node->name_size = name.size;
        if (name.size > 0)
            memcpy(node->name, name.data, name.size);
        s->nodes[s->count++] = node;
        br_table_insert(&s->table, br_siphash13(s->hash_key, name), index);
    }
    if (index == BR_TABLE_NONE)
        return;
    (void)snprintf(s->nodes[index]->addr, sizeof s->nodes[index]->addr, "%s", addr);
    s->nodes[index]->failed_at_s = failed_at_s;
    s->nodes[index]->fate = (struct br_fate){0};
}

/* The last one takes its place. */
static void forget(struct br_snapshot *s, struct bruit_bytes name)
{
    uint32_t index = find(s, name);
    if (index == BR_TABLE_NONE)
        return;
    struct node *node = s->nodes[index], *last = s->nodes[s->count - 1];
    (void)br_table_remove(&s->table, br_siphash13(s->hash_key, name), index);
    if (last != node) {
        struct bruit_bytes moved = br_bytes(last->name, last->name_size);
        (void)br_table_replace(&s->table, br_siphash13(s->hash_key, moved), last->index, index);
        last->index = index;
        s->nodes[index] = last;
    }
    s->count--;
    free(node);
}

static void forget_all(struct br_snapshot *s)
{
    for (uint32_t i = 0; i < s->count; i++)
        free(s->nodes[i]);
    s->count = 0;
    br_table_fini(&s->table);
    br_table_init(&s->table, &s->alloc);
}
