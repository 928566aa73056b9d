/*
 * Keeps the remembered members (remembered.h) in the engine's store, for programs that have asked for it with
 * bruit_status_keep(). Each member that is alive or has failed has one record, with big-endian numbers:
 *
 *     key     'm', name
 *     value   u8 version (1), u8 size of the IP address, the address, u16 port,
 *             u64 time of the failure in milliseconds since 1970 (0: it is alive),
 *             u8 cause, u8 evidence, u8 flags (1: it did not count as out of reach, or had announced a restart),
 *             u64 Lamport time of its last join,
 *             u64 time of the loss, if that came before the failure,
 *             u32 seconds of its tag rc_tm,
 *             u8 size of its tag zone, the zone; these four are left out at the end if they are 0 or empty
 *
 * Readers ignore further bytes and flags; release 0.7 sends the flag 2. Timer: the next save, at once after a
 * change, so that a list of failures costs one pass over the member table.
 */
#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "module/partition/core.h"

#define MEMBER_KEY 'm'
#define MEMBER_VERSION 1
#define MEMBER_IS_DISCOUNTED 1u
#define MEMBER_IS_SERVER 4u

/* The delay of the next save if the queue of writes is full, or there is no memory. */
#define SAVE_RETRY BRUIT_SECOND

/* ------------------------------------------------------------------ the format */

void br_remembered_write_key(struct br_writer *w, struct bruit_bytes name)
{
    br_write_u8(w, MEMBER_KEY);
    br_write_bytes(w, name);
}

/* Never 0, which stands for no time. */
static uint64_t wall_ms_before(uint64_t wall_ms, bruit_time age)
{
    uint64_t age_ms = age / BRUIT_MILLISECOND;
    return wall_ms > age_ms ? wall_ms - age_ms : 1;
}

void br_remembered_write_value(struct br_writer *w, const struct br_remembered *member, uint64_t wall_ms)
{
    br_write_u8(w, MEMBER_VERSION);
    br_write_u8(w, member->addr.size);
    br_write_bytes(w, br_addr_ip(&member->addr));
    br_write_u16(w, member->addr.port);
    br_write_u64(w, member->has_failed ? wall_ms_before(wall_ms, member->age) : 0);
    br_write_u8(w, member->fate.cause);
    br_write_u8(w, member->fate.evidence);
    br_write_u8(w, (uint8_t)((member->fate.is_discounted ? MEMBER_IS_DISCOUNTED : 0) |
                             (member->is_server ? MEMBER_IS_SERVER : 0)));
    bool writes_timeout = member->timeout_s != 0 || member->zone.size > 0;
    if (member->status_time != 0 || member->loss_age != 0 || writes_timeout)
        br_write_u64(w, member->status_time);
    if (member->loss_age != 0 || writes_timeout)
        br_write_u64(w, member->loss_age == 0 ? 0 : wall_ms_before(wall_ms, member->loss_age));
    if (writes_timeout)
        br_write_u32(w, member->timeout_s);
    if (member->zone.size > 0) {
        br_write_u8(w, (uint8_t)member->zone.size);
        br_write_bytes(w, member->zone);
    }
}

bool br_remembered_read(struct br_remembered *out, struct bruit_bytes key, struct bruit_bytes value, uint64_t wall_ms)
{
    struct br_reader r;
    if (key.size < 2 || key.size > BR_REMEMBERED_KEY_MAX || key.data[0] != MEMBER_KEY)
        return false;
    *out = (struct br_remembered){.name = br_bytes(key.data + 1, key.size - 1)};
    br_reader_init(&r, value);
    uint8_t version = br_read_u8(&r);
    struct bruit_bytes ip = br_read_bytes(&r, br_read_u8(&r));
    uint16_t port = br_read_u16(&r);
    uint64_t failed_ms = br_read_u64(&r);
    struct br_fate fate = {.cause = br_read_u8(&r)};
    fate.evidence = br_read_u8(&r);
    uint8_t flags = br_read_u8(&r);
    fate.is_discounted = (flags & MEMBER_IS_DISCOUNTED) != 0;
    out->is_server = (flags & MEMBER_IS_SERVER) != 0;
    if (br_reader_left(&r) >= sizeof out->status_time)
        out->status_time = br_read_u64(&r);
    bool has_timeout = br_reader_left(&r) >= sizeof(uint64_t) + sizeof out->timeout_s;
    uint64_t lost_ms = br_reader_left(&r) >= sizeof lost_ms ? br_read_u64(&r) : 0;
    out->timeout_s = has_timeout ? br_read_u32(&r) : 0;
    size_t zone_size = has_timeout && br_reader_left(&r) > 0 ? br_read_u8(&r) : 0;
    if (zone_size > 0 && zone_size <= BR_REMEMBERED_ZONE_MAX && zone_size <= br_reader_left(&r))
        out->zone = br_read_bytes(&r, zone_size);
    out->loss_age = lost_ms == 0 ? 0 : br_time_mul(BRUIT_MILLISECOND, br_time_since(lost_ms, wall_ms));
    if (r.failed || version != MEMBER_VERSION || port == 0 || br_addr_make(&out->addr, ip, port) != 0)
        return false;
    out->has_failed = failed_ms != 0;
    out->fate.is_discounted = fate.is_discounted;
    if (out->has_failed) {
        out->age = br_time_mul(BRUIT_MILLISECOND, br_time_since(failed_ms, wall_ms));
        out->fate = fate;
    }
    return true;
}

int br_remembered_load(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value)
{
    struct br_remembered member;
    if (br_status_of(engine) == NULL || !br_remembered_read(&member, key, value, BR_REMEMBERED_NO_WALL))
        return BRUIT_EFORMAT;
    int status = br_rejoin_add(br_status_of(engine), &member);
    return status == BRUIT_ECHANGED ? 0 : status;
}

/* ------------------------------------------------------------------ writing */

static uint64_t wall_ms_of(const struct br_status *s)
{
    return s->stored.wall_ms + br_time_since(s->stored.wall_at, bruit_host_now(s->host)) / BRUIT_MILLISECOND;
}

/* `member` NULL deletes the record. Returns the result of bruit_host_store(). */
static int store_member(struct br_status *s, struct bruit_bytes name, const struct br_remembered *member)
{
    uint8_t key_bytes[BR_REMEMBERED_KEY_MAX], value_bytes[BR_REMEMBERED_VALUE_MAX];
    struct br_writer key, value;
    uint64_t token;
    br_writer_init(&key, key_bytes, sizeof key_bytes);
    br_writer_init(&value, value_bytes, sizeof value_bytes);
    br_remembered_write_key(&key, name);
    if (member != NULL)
        br_remembered_write_value(&value, member, wall_ms_of(s));
    BR_ASSERT(!key.failed);
    BR_ASSERT(!value.failed);
    return bruit_host_store(s->host, br_writer_bytes(&key),
                            member == NULL ? (struct bruit_bytes){NULL, 0} : br_writer_bytes(&value), &token);
}

void br_stored_forget(struct br_status *s, struct bruit_bytes name)
{
    if (s->stored.is_on)
        (void)store_member(s, name, NULL); /* if the record stays, the next start tries one member too many */
}

static void widen_changed(struct br_stored *stored, uint32_t first, uint32_t end)
{
    bool is_empty = stored->changed_first == stored->changed_end;
    stored->changed_first = is_empty || first < stored->changed_first ? first : stored->changed_first;
    stored->changed_end = is_empty || end > stored->changed_end ? end : stored->changed_end;
}

bool br_remembered_next_changed(struct bruit_engine *engine, struct br_remembered *out)
{
    struct br_status *s = br_status_of(engine);
    while (s != NULL && s->stored.changed_first < s->stored.changed_end) {
        uint32_t entry = s->stored.changed_first++;
        bool may_differ = s->roll.entries[entry].is_unsaved || s->roll.entries[entry].status == BRUIT_STATUS_FAILED;
        s->roll.entries[entry].is_unsaved = false;
        if (may_differ && br_status_describe_remembered(s, entry, out))
            return true;
    }
    return false;
}

void br_stored_review_soon(struct br_status *s)
{
    if (s->roll.count[BRUIT_STATUS_FAILED] > 0)
        widen_changed(&s->stored, 0, s->roll.used);
    if (s->stored.is_on && s->roll.count[BRUIT_STATUS_FAILED] > 0)
        s->stored.save_at = 0;
}

void br_stored_note(struct br_status *s, uint32_t entry)
{
    if (br_status_is_self(s, entry))
        return;
    s->roll.entries[entry].is_unsaved = true;
    widen_changed(&s->stored, entry, entry + 1);
    if (s->stored.is_on)
        s->stored.save_at = 0;
}

void br_stored_save(struct br_status *s)
{
    BR_ASSERT(s->stored.is_on);
    s->stored.save_at = BRUIT_NEVER;
    for (uint32_t entry = 0; entry < s->roll.used; entry++) {
        struct br_roll_entry *e = &s->roll.entries[entry];
        struct br_remembered member = {.has_failed = false};
        if (!e->used || (!e->is_unsaved && e->status != BRUIT_STATUS_FAILED))
            continue;
        bool is_kept = br_status_describe_remembered(s, entry, &member);
        if (!e->is_unsaved && e->is_saved_discounted == member.fate.is_discounted)
            continue;
        if (store_member(s, br_roll_name(&s->roll, entry), is_kept ? &member : NULL) != 0) {
            s->stored.save_at = br_time_add(bruit_host_now(s->host), SAVE_RETRY);
            return;
        }
        e->is_unsaved = false;
        e->is_saved_discounted = member.fate.is_discounted;
    }
}

void br_stored_forget_all(struct br_status *s)
{
    struct br_remembered member;
    if (!s->stored.is_on)
        return;
    br_stored_save(s); /* deletes the records of members that have just left, which the loop skips */
    for (size_t position = 0; br_remembered_next(s->roll.engine, &position, &member);)
        br_stored_forget(s, member.name);
    s->stored = (struct br_stored){.save_at = BRUIT_NEVER};
}

/* ------------------------------------------------------------------ the program */

int bruit_status_keep(struct bruit_engine *engine, uint64_t unix_ns, bruit_time now)
{
    struct br_status *s = br_status_of(engine);
    if (s == NULL)
        return BRUIT_ENOENT;
    bruit_host_input(s->host, now);
    if (!bruit_host_config(s->host)->has_store)
        return BRUIT_ENOSYS;
    if (s->leaving)
        return BRUIT_ECLOSED;
    s->stored.is_on = true;
    s->stored.save_at = s->stored.changed_end > 0 ? 0 : s->stored.save_at; /* for members that we have met already */
    s->stored.wall_ms = unix_ns / BRUIT_MILLISECOND;
    s->stored.wall_at = bruit_host_now(s->host);
    return 0;
}

int bruit_status_load(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value)
{
    struct br_status *s = br_status_of(engine);
    struct br_remembered member;
    if (s == NULL || !s->stored.is_on)
        return BRUIT_ENOENT;
    if (!br_remembered_read(&member, key, value, wall_ms_of(s)))
        return BRUIT_EFORMAT;
    int status = br_rejoin_add(s, &member);
    if (status != BRUIT_ECHANGED)
        return status;
    br_stored_forget(s, member.name);
    return 0;
}
