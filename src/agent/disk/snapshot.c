/* When and how the snapshot file is written; see snapshot.h. lines.c has the format, and known.c the members. */
#include "agent/disk/snapshot.h"

#include "agent/common/text.h"
#include "agent/disk/lines.h"
#include "base/check.h"
#include "base/time.h"
#include "text/why.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* Serf's buffer: beyond this, lines do not wait. */
#define BUFFER_SIZE 4096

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
    struct br_snapshot_content content;
    uint64_t size;           /* of the file and of the waiting lines */
    uint64_t rewritten_size; /* of the file after the last rewrite */
    bruit_time now;          /* of the latest request */
    bruit_time flush_at;     /* before this time, new lines wait for more */
    bruit_time retry_at;     /* before this time, a failed disk gets no rewrite */
    bruit_time compaction_time;
    bool lacks_lines; /* only a rewrite makes the file complete again */
};

static void request_steps(struct br_snapshot *s, unsigned steps, bruit_time now);
static void write_batch(void *context);
static void on_batch_written(void *context);

/* ------------------------------------------------------------------ from start to end */

static int refuse(const struct br_snapshot *s, const char *what, const char *reason, char why[BR_WHY_MAX])
{
    return br_why(why, BRUIT_EIO, "Failed to setup snapshot: failed to open snapshot: %s %.400s: %.200s", what,
                  s->file.path, reason);
}

static int open_file(struct br_snapshot *s, char why[BR_WHY_MAX])
{
    struct stat status;
    s->file.fd = open(s->file.path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0644);
    if (s->file.fd < 0)
        return refuse(s, "open", errno == ENOENT ? "no such file or directory: its folder must exist" : strerror(errno),
                      why);
    if (fstat(s->file.fd, &status) != 0 || !S_ISREG(status.st_mode))
        return refuse(s, "open", "it is not a file", why);
    s->size = (uint64_t)status.st_size;
    return 0;
}

int br_snapshot_open(struct br_snapshot **out, const char *path, bool rejoin, struct br_log *log, char why[BR_WHY_MAX])
{
    struct br_snapshot *s = calloc(1, sizeof *s);
    if (s == NULL)
        return br_why(why, BRUIT_ENOMEM, "Failed to setup snapshot: out of memory");
    s->file.path = path;
    s->log = log;
    s->job = (struct br_job){.name = path, .work = write_batch, .done = on_batch_written, .context = s};
    s->content.rejoins = rejoin;
    br_known_init(&s->content.known);
    int error = open_file(s, why);
    int read_error = error == 0 ? br_lines_read(&s->content, &s->file, log) : 0;
    if (read_error != 0)
        error = refuse(s, "read", strerror(read_error), why);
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
    br_known_fini(&s->content.known);
    br_blob_release(&s->waiting);
    free(s);
}

struct br_snapshot_clocks br_snapshot_clocks(const struct br_snapshot *s)
{
    return s->content.clocks;
}

size_t br_snapshot_count(const struct br_snapshot *s)
{
    return s->content.known.count;
}

const struct br_known_member *br_snapshot_member(const struct br_snapshot *s, size_t index)
{
    BR_ASSERT(index < s->content.known.count);
    return s->content.known.members[index];
}

struct bruit_bytes br_snapshot_name(const struct br_snapshot *s, size_t index)
{
    return br_known_name(br_snapshot_member(s, index));
}

bruit_time br_snapshot_take_compaction_time(struct br_snapshot *s)
{
    bruit_time duration = s->compaction_time;
    s->compaction_time = 0;
    return duration;
}

/* Never 0, which would mean alive. */
static uint64_t wall_seconds(void)
{
    time_t now = time(NULL);
    return now > 0 ? (uint64_t)now : 1;
}

static uint64_t wall_seconds_before(bruit_time age)
{
    uint64_t now_s = wall_seconds(), age_s = age / BRUIT_SECOND;
    return now_s > age_s ? now_s - age_s : 1;
}

bruit_time br_snapshot_age(uint64_t failed_at_s)
{
    return br_time_mul(BRUIT_SECOND, br_time_since(failed_at_s, wall_seconds()));
}

void br_snapshot_reap(struct br_snapshot *s, bruit_time timeout)
{
    for (uint32_t i = s->content.known.count; i-- > 0;)
        if (br_snapshot_member(s, i)->failed_at_s != 0 &&
            br_snapshot_age(br_snapshot_member(s, i)->failed_at_s) > timeout &&
            !br_fate_counts(br_snapshot_member(s, i)->fate))
            br_known_forget(&s->content.known, br_snapshot_name(s, i));
}

/* ------------------------------------------------------------------ writing */

/* Runs on the job's thread. */
static void write_batch(void *context)
{
    struct br_snapshot *s = context;
    struct batch *batch = &s->batch;
    bool is_rewrite = (batch->steps & STEP_REWRITE) != 0;
    bruit_time start = uv_hrtime();
    if (is_rewrite)
        batch->rewrite_error =
            batch->everything.failed ? ENOMEM : br_journal_rewrite(&s->file, br_blob_bytes(&batch->everything));
    if (batch->lines.size > 0 && (!is_rewrite || batch->rewrite_error != 0))
        batch->append_error = br_journal_append(&s->file, br_blob_bytes(&batch->lines));
    if ((batch->steps & STEP_SYNC) != 0)
        (void)fsync(s->file.fd); /* there is no remedy, and the agent goes on in any case */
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
        br_log(s->log, BRUIT_TRACE_ERROR, "serf", "Failed to compact snapshot: %s", strerror(batch->rewrite_error));
        s->size = 0; /* try again when the file has grown by as much */
    } else if ((batch->steps & STEP_REWRITE) != 0) {
        s->lacks_lines &= (s->steps & STEP_REWRITE) != 0; /* more lines may have been dropped meanwhile */
        s->compaction_time = batch->duration;
    }
    s->lacks_lines |= batch->append_error != 0;
    if (batch->append_error != 0 && s->now >= s->retry_at) {
        br_log(s->log, BRUIT_TRACE_ERROR, "serf", "Failed to update snapshot: %s", strerror(batch->append_error));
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
        br_lines_add_everything(&s->batch.everything, &s->content);
        s->size = s->rewritten_size = s->batch.everything.size;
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
    uint64_t room = s->content.known.count * BR_SNAPSHOT_NODE_SIZE;
    if (room < 2 * s->rewritten_size) /* long names need more, and each line would cause a rewrite */
        room = 2 * s->rewritten_size;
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

/*
 * A crash must not hide a running member from us, or the next process misses a cut. Nor may it bring back one that has
 * left, or that process sees a cut where there is none. Lines that come during a write go into the next one together,
 * so thousands of them cost a few writes.
 */
static void write_at_once(struct br_snapshot *s, unsigned further_steps, bruit_time now)
{
    request_steps(s, (s->waiting.size > 0 ? STEP_APPEND : 0) | further_steps, now);
}

static void append_member(struct br_snapshot *s, struct bruit_bytes name, const struct bruit_addr *addr,
                          uint64_t failed_at_s, bruit_time now)
{
    struct br_blob line = BR_BLOB_EMPTY;
    const char *text = BR_ADDR_TEXT(*addr);
    if (s->content.has_left || !is_writable(name))
        return;
    struct br_known_member *known = br_known_find(&s->content.known, name);
    bool is_new = known == NULL;
    struct br_known_zone zone = is_new ? (struct br_known_zone){0} : known->zone;
    bool is_server = !is_new && known->is_server;
    bool is_back = !is_new && failed_at_s == 0 && (known->failed_at_s != 0 || known->fate.is_discounted);
    br_known_put(&s->content.known, name, text, failed_at_s);
    if (failed_at_s != 0)
        br_lines_add_not_alive(&line, name);
    br_lines_add_member(&line, name, text, failed_at_s);
    if (zone.size > 0) { /* in the same write, or a crash just after a member's failure would lose its zone */
        known->zone = zone;
        br_lines_add_zone(&line, known);
    }
    if (is_server) { /* likewise */
        known->is_server = true;
        br_lines_add_detail(&line, known, "server", 1);
    }
    append(s, &line, now);
    /* Without the first peer we would come back as a cluster of one. */
    if (is_new || is_back)
        write_at_once(s, is_new && s->content.known.count == 2 ? STEP_SYNC : 0, now);
}

void br_snapshot_alive(struct br_snapshot *s, struct bruit_bytes name, const struct bruit_addr *addr, bruit_time now)
{
    append_member(s, name, addr, 0, now);
}

void br_snapshot_failed(struct br_snapshot *s, struct bruit_bytes name, const struct bruit_addr *addr, bruit_time now)
{
    append_member(s, name, addr, wall_seconds(), now);
}

void br_snapshot_add_failed(struct br_snapshot *s, struct bruit_bytes name, const struct bruit_addr *addr,
                            bruit_time age, bruit_time now)
{
    if (br_known_find(&s->content.known, name) == NULL)
        append_member(s, name, addr, wall_seconds_before(age), now);
}

void br_snapshot_set_fate(struct br_snapshot *s, struct bruit_bytes name, struct br_fate fate, bruit_time now)
{
    struct br_blob line = BR_BLOB_EMPTY;
    struct br_known_member *member = s->content.has_left ? NULL : br_known_find(&s->content.known, name);
    if (member == NULL || br_fate_equal(member->fate, fate))
        return;
    member->fate = fate;
    br_lines_add_fate(&line, member);
    append(s, &line, now);
    if (member->failed_at_s == 0 && !fate.is_discounted) /* it is back from a restart that it had announced */
        write_at_once(s, 0, now);
}

static void append_detail(struct br_snapshot *s, const struct br_known_member *member, const char *word,
                          uint64_t number, bruit_time now)
{
    struct br_blob line = BR_BLOB_EMPTY;
    br_lines_add_detail(&line, member, word, number);
    append(s, &line, now);
}

void br_snapshot_set_status_time(struct br_snapshot *s, struct bruit_bytes name, uint64_t time, bruit_time now)
{
    struct br_known_member *member = s->content.has_left ? NULL : br_known_find(&s->content.known, name);
    if (member == NULL || member->status_time == time)
        return;
    member->status_time = time;
    append_detail(s, member, "joined", member->status_time, now);
}

void br_snapshot_set_timeout(struct br_snapshot *s, struct bruit_bytes name, uint32_t seconds, bruit_time now)
{
    struct br_known_member *member = s->content.has_left ? NULL : br_known_find(&s->content.known, name);
    if (member == NULL || member->timeout_s == seconds)
        return;
    member->timeout_s = seconds;
    append_detail(s, member, "timeout", member->timeout_s, now);
}

void br_snapshot_set_zone(struct br_snapshot *s, struct bruit_bytes name, struct bruit_bytes zone, bruit_time now)
{
    struct br_blob line = BR_BLOB_EMPTY;
    struct br_known_member *member = s->content.has_left ? NULL : br_known_find(&s->content.known, name);
    if (!is_writable(zone))
        zone.size = 0;
    if (member == NULL || br_bytes_equal(br_known_zone(member), zone))
        return;
    br_known_set_zone(member, zone);
    br_lines_add_zone(&line, member);
    append(s, &line, now);
    write_at_once(s, 0, now); /* like the line of the new member, which it follows */
}

void br_snapshot_set_server(struct br_snapshot *s, struct bruit_bytes name, bool is_server, bruit_time now)
{
    struct br_known_member *member = s->content.has_left ? NULL : br_known_find(&s->content.known, name);
    if (member == NULL || member->is_server == is_server)
        return;
    member->is_server = is_server;
    append_detail(s, member, "server", is_server, now);
    write_at_once(s, 0, now); /* like the line of the new member, which it follows */
}

void br_snapshot_set_loss(struct br_snapshot *s, struct bruit_bytes name, bruit_time age, bruit_time now)
{
    struct br_known_member *member = s->content.has_left ? NULL : br_known_find(&s->content.known, name);
    uint64_t lost_at_s = age == 0 ? 0 : wall_seconds_before(age);
    /* Both the clock and the age are rounded, so one time may come out as two neighbouring seconds. */
    if (member == NULL || (lost_at_s <= member->lost_at_s + 1 && member->lost_at_s <= lost_at_s + 1))
        return;
    member->lost_at_s = lost_at_s;
    append_detail(s, member, "lost", member->lost_at_s, now);
}

void br_snapshot_forget(struct br_snapshot *s, struct bruit_bytes name, bruit_time now)
{
    if (br_known_find(&s->content.known, name) != NULL)
        br_snapshot_not_alive(s, name, now);
}

void br_snapshot_not_alive(struct br_snapshot *s, struct bruit_bytes name, bruit_time now)
{
    struct br_blob line = BR_BLOB_EMPTY;
    if (s->content.has_left || !is_writable(name))
        return;
    br_known_forget(&s->content.known, name);
    br_lines_add_not_alive(&line, name);
    append(s, &line, now);
    write_at_once(s, 0, now);
}

static void append_clock(struct br_snapshot *s, const char *prefix, uint64_t *clock, uint64_t time, bruit_time now)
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
    append_clock(s, "clock: ", &s->content.clocks.member, time, now);
}

void br_snapshot_event_clock(struct br_snapshot *s, uint64_t time, bruit_time now)
{
    if (!s->content.has_left)
        append_clock(s, "event-clock: ", &s->content.clocks.event, time, now);
}

void br_snapshot_query_clock(struct br_snapshot *s, uint64_t time, bruit_time now)
{
    if (!s->content.has_left)
        append_clock(s, "query-clock: ", &s->content.clocks.query, time, now);
}

/* It must be on the disk: who comes back after all would be a member that had said goodbye. */
void br_snapshot_leave(struct br_snapshot *s, bruit_time now)
{
    struct br_blob line = BR_BLOB_EMPTY;
    if (s->content.has_left)
        return;
    s->content.has_left = true;
    if (!s->content.rejoins)
        br_known_forget_all(&s->content.known);
    br_blob_text(&line, "leave\n");
    append(s, &line, now);
    request_steps(s, STEP_APPEND | STEP_SYNC, now);
}
