/* The lines of a snapshot; see lines.h. */
#include "agent/disk/lines.h"

#include "text/libc.h"

#include <errno.h>
#include <unistd.h>

/* A name, an address and a keyword need 320 bytes; what is much longer is none of our lines. */
#define LINE_MAX_SIZE 4096
#define READ_SIZE 4096
#define TIME_DIGITS_MAX 18
/* The third number of a `#fate` line, for the owner of the disk. 1 and 2 mean a discounted member. */
#define FATE_OWN 4u

struct reader {
    struct br_snapshot_content *content;
    struct br_log *log;
};

static void take_line(struct reader *r, struct bruit_bytes line);

/* ------------------------------------------------------------------ reading */

/* Whole lines only; of one that is too long the end is looked for, and nothing else. */
static void take_lines(struct reader *r, struct br_blob *text, bool *is_skipping)
{
    size_t done = 0;
    const uint8_t *end;
    while ((end = memchr(text->data + done, '\n', text->size - done)) != NULL) {
        struct bruit_bytes line = br_bytes(text->data + done, (size_t)(end - text->data) - done);
        if (!*is_skipping)
            take_line(r, line);
        *is_skipping = false;
        done += line.size + 1;
    }
    br_blob_consume(text, done);
    if (text->size > LINE_MAX_SIZE) {
        if (!*is_skipping)
            br_log(r->log, BRUIT_TRACE_WARN, "serf", "Unrecognized snapshot line: one of more than %d bytes",
                   LINE_MAX_SIZE);
        *is_skipping = true;
        br_blob_consume(text, text->size);
    }
}

int br_lines_read(struct br_snapshot_content *content, struct br_journal *file, struct br_log *log)
{
    struct reader reader = {content, log};
    struct br_blob text = BR_BLOB_EMPTY;
    bool is_skipping = false;
    uint64_t done = 0;
    ssize_t size = -1;
    for (uint8_t *place; (place = br_blob_reserve(&text, READ_SIZE)) != NULL;) {
        size = read(file->fd, place, READ_SIZE);
        if (size < 0 && errno == EINTR)
            continue;
        if (size <= 0)
            break;
        const uint8_t *end = memrchr(place, '\n', (size_t)size);
        if (end != NULL)
            file->whole = done + (uint64_t)(end - place) + 1;
        done += (uint64_t)size;
        text.size += (size_t)size;
        take_lines(&reader, &text, &is_skipping);
    }
    int error = size == 0 ? 0 : errno;
    file->is_cut = done > file->whole;
    br_blob_release(&text);
    return error;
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
static void take_clock(struct reader *r, struct bruit_bytes text, const char *what, uint64_t *clock)
{
    uint64_t value = 0;
    bool is_number = text.size > 0, is_too_large = false;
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
        br_log(r->log, BRUIT_TRACE_WARN, "serf", "Failed to convert %s time: strconv.ParseUint: parsing \"%s\": %s",
               what, BR_ESCAPED(text), is_number ? "value out of range" : "invalid syntax");
}

static void take_member(struct reader *r, struct bruit_bytes line, struct bruit_bytes whole, uint64_t failed_at_s)
{
    char addr[sizeof r->content->known.members[0]->addr];
    const uint8_t *blank = line.size == 0 ? NULL : memrchr(line.data, ' ', line.size);
    size_t name_size = blank == NULL ? 0 : (size_t)(blank - line.data);
    size_t addr_size = blank == NULL ? 0 : line.size - name_size - 1;
    if (blank == NULL || name_size > BRUIT_NAME_MAX || addr_size >= sizeof addr ||
        memchr(blank, 0, addr_size + 1) != NULL) {
        br_log(r->log, BRUIT_TRACE_WARN, "serf", "Failed to parse address: %s", BR_ESCAPED(whole));
        return;
    }
    memcpy(addr, blank + 1, addr_size);
    addr[addr_size] = 0;
    br_known_put(&r->content->known, br_bytes(line.data, name_size), addr, failed_at_s);
}

/* A decimal of up to `digits_max` digits, and the space after it. */
static bool take_decimal(struct bruit_bytes *line, size_t digits_max, uint64_t *out)
{
    size_t size = 0;
    for (*out = 0; size < line->size && size < digits_max && line->data[size] >= '0' && line->data[size] <= '9'; size++)
        *out = *out * 10 + (uint64_t)(line->data[size] - '0');
    *line = br_bytes(line->data + size, line->size - size);
    return size > 0 && take_prefix(line, " ");
}

/* A decimal up to 255, and the space after it. */
static bool take_byte(struct bruit_bytes *line, uint8_t *out)
{
    uint64_t value;
    bool is_number = take_decimal(line, 3, &value);
    *out = (uint8_t)value;
    return is_number && value <= UINT8_MAX;
}

/* Reads "NUMBER NAME". Returns NULL for an unknown member, and for another form, which is somebody's comment. */
static struct br_known_member *take_detail(struct reader *r, struct bruit_bytes line, uint64_t *number)
{
    return take_decimal(&line, TIME_DIGITS_MAX, number) ? br_known_find(&r->content->known, line) : NULL;
}

/* Anything else than three numbers and the name of a known member is somebody's comment. */
static void take_fate(struct reader *r, struct bruit_bytes line)
{
    uint8_t cause, evidence, is_discounted;
    if (!take_byte(&line, &cause) || !take_byte(&line, &evidence) || !take_byte(&line, &is_discounted))
        return;
    struct br_known_member *member = br_known_find(&r->content->known, line);
    if (member != NULL)
        member->fate = (struct br_fate){cause, evidence, (is_discounted & ~FATE_OWN) != 0, is_discounted == FATE_OWN};
}

/* Reads "SIZE ZONE NAME". Both texts may have spaces, so only the size tells where the zone ends. */
static void take_zone(struct reader *r, struct bruit_bytes line)
{
    uint8_t size;
    if (!take_byte(&line, &size) || size > BR_REMEMBERED_ZONE_MAX || size > line.size)
        return;
    struct bruit_bytes name = br_bytes(line.data + size, line.size - size);
    struct br_known_member *member = take_prefix(&name, " ") ? br_known_find(&r->content->known, name) : NULL;
    if (member != NULL)
        br_known_set_zone(member, br_bytes(line.data, size));
}

static void take_line(struct reader *r, struct bruit_bytes line)
{
    struct bruit_bytes whole = line;
    struct br_known_member *member;
    uint64_t number;
    if (take_prefix(&line, "alive: ")) {
        take_member(r, line, whole, 0);
    } else if (take_prefix(&line, "#failed: ")) {
        /* Without a time, the line is somebody's comment. */
        if (take_decimal(&line, TIME_DIGITS_MAX, &number) && number != 0)
            take_member(r, line, whole, number);
    } else if (take_prefix(&line, "#fate: ")) {
        take_fate(r, line);
    } else if (take_prefix(&line, "#zone: ")) {
        take_zone(r, line);
    } else if (take_prefix(&line, "#joined: ")) {
        if ((member = take_detail(r, line, &number)) != NULL)
            member->status_time = number;
    } else if (take_prefix(&line, "#lost: ")) {
        if ((member = take_detail(r, line, &number)) != NULL)
            member->lost_at_s = number;
    } else if (take_prefix(&line, "#timeout: ")) {
        if ((member = take_detail(r, line, &number)) != NULL && number <= UINT32_MAX)
            member->timeout_s = (uint32_t)number;
    } else if (take_prefix(&line, "#server: ")) {
        if ((member = take_detail(r, line, &number)) != NULL)
            member->is_server = number != 0;
    } else if (take_prefix(&line, "not-alive: ")) {
        br_known_forget(&r->content->known, line);
    } else if (take_prefix(&line, "clock: ")) {
        take_clock(r, line, "clock", &r->content->clocks.member);
    } else if (take_prefix(&line, "event-clock: ")) {
        take_clock(r, line, "event clock", &r->content->clocks.event);
    } else if (take_prefix(&line, "query-clock: ")) {
        take_clock(r, line, "query clock", &r->content->clocks.query);
    } else if (br_bytes_equal(line, br_bytes_text("leave"))) {
        if (r->content->rejoins) {
            br_log(r->log, BRUIT_TRACE_INFO, "serf", "Ignoring previous leave in snapshot");
            return;
        }
        br_known_forget_all(&r->content->known);
        r->content->clocks = (struct br_snapshot_clocks){0};
    } else if (!take_prefix(&line, "coordinate: ") && !take_prefix(&line, "#")) {
        br_log(r->log, BRUIT_TRACE_WARN, "serf", "Unrecognized snapshot line: %s", BR_ESCAPED(whole));
    }
}

/* ------------------------------------------------------------------ writing */

void br_lines_add_member(struct br_blob *out, struct bruit_bytes name, const char *addr, uint64_t failed_at_s)
{
    if (failed_at_s != 0)
        br_blob_printf(out, "#failed: %llu ", (unsigned long long)failed_at_s);
    else
        br_blob_text(out, "alive: ");
    br_blob_add(out, name);
    br_blob_printf(out, " %s\n", addr);
}

void br_lines_add_not_alive(struct br_blob *out, struct bruit_bytes name)
{
    br_blob_text(out, "not-alive: ");
    br_blob_add(out, name);
    br_blob_text(out, "\n");
}

void br_lines_add_fate(struct br_blob *out, const struct br_known_member *member)
{
    br_blob_printf(out, "#fate: %u %u %u ", member->fate.cause, member->fate.evidence,
                   member->fate.is_own ? FATE_OWN : (unsigned)member->fate.is_discounted);
    br_blob_add(out, br_known_name(member));
    br_blob_text(out, "\n");
}

void br_lines_add_zone(struct br_blob *out, const struct br_known_member *member)
{
    br_blob_printf(out, "#zone: %u ", member->zone.size);
    br_blob_add(out, br_known_zone(member));
    br_blob_text(out, " ");
    br_blob_add(out, br_known_name(member));
    br_blob_text(out, "\n");
}

void br_lines_add_detail(struct br_blob *out, const struct br_known_member *member, const char *word, uint64_t number)
{
    br_blob_printf(out, "#%s: %llu ", word, (unsigned long long)number);
    br_blob_add(out, br_known_name(member));
    br_blob_text(out, "\n");
}

void br_lines_add_everything(struct br_blob *out, const struct br_snapshot_content *content)
{
    for (uint32_t i = 0; i < content->known.count; i++) {
        const struct br_known_member *member = content->known.members[i];
        br_lines_add_member(out, br_known_name(member), member->addr, member->failed_at_s);
        if (!br_fate_equal(member->fate, (struct br_fate){0}))
            br_lines_add_fate(out, member);
        if (member->zone.size > 0)
            br_lines_add_zone(out, member);
        if (member->is_server)
            br_lines_add_detail(out, member, "server", 1);
        if (member->status_time != 0)
            br_lines_add_detail(out, member, "joined", member->status_time);
        if (member->lost_at_s != 0)
            br_lines_add_detail(out, member, "lost", member->lost_at_s);
        if (member->timeout_s != 0)
            br_lines_add_detail(out, member, "timeout", member->timeout_s);
    }
    if (content->has_left)
        br_blob_text(out, "leave\n"); /* Serf forgets it here, and would come back as if it had not left */
    br_blob_printf(out, "clock: %llu\nevent-clock: %llu\nquery-clock: %llu\n",
                   (unsigned long long)content->clocks.member, (unsigned long long)content->clocks.event,
                   (unsigned long long)content->clocks.query);
}
