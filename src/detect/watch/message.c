/* The datagrams of link monitoring; see message.h. */
#include "detect/watch/message.h"

#include "base/check.h"
#include "codec/addr.h"

static void read_beacon(struct br_reader *r, struct br_beacon *out)
{
    out->flags = br_read_u8(r);
    out->route.lacks_majority = out->flags & BR_BEACON_MINORITY;
    out->route.root = br_read_u64(r);
    out->route.stamp = br_read_u32(r);
    out->route.rank = br_read_u16(r);
    out->route.hops = br_read_u8(r);
    out->route.height = br_read_u8(r);
    out->left = br_read_u8(r);
}

static void write_beacon(struct br_writer *w, const struct br_beacon *beacon)
{
    br_write_u8(w, beacon->flags | (beacon->route.lacks_majority ? BR_BEACON_MINORITY : 0));
    br_write_u64(w, beacon->route.root);
    br_write_u32(w, beacon->route.stamp);
    br_write_u16(w, beacon->route.rank);
    br_write_u8(w, beacon->route.hops);
    br_write_u8(w, beacon->route.height);
    br_write_u8(w, beacon->left);
}

int br_note_decode(struct br_note *out, struct bruit_bytes body)
{
    struct br_reader r;
    struct br_dead verdict;
    br_reader_init(&r, body);
    *out = (struct br_note){.kind = br_read_u8(&r)};
    out->number = br_read_u32(&r);
    out->from = br_read_name(&r);
    if (out->kind <= BR_NOTE_CALL || out->kind == BR_NOTE_COUNT)
        out->flag = br_read_u8(&r);
    if (out->kind <= BR_NOTE_REPORT)
        out->subject = br_read_name(&r);
    if (out->kind == BR_NOTE_REPORT)
        out->silence_ms = br_read_u32(&r);
    if (out->kind == BR_NOTE_REPORT && br_reader_left(&r) > 0) {
        uint16_t port = br_read_u16(&r);
        if (br_addr_make(&out->addr, br_read_name(&r), port) != 0)
            br_reader_fail(&r);
    }
    if (out->kind == BR_NOTE_VERDICTS) {
        out->verdicts = br_reader_rest(&r);
        while (br_verdict_read(&r, &verdict))
            continue;
    }
    if (out->kind == BR_NOTE_COUNT) {
        out->hashes = br_reader_rest(&r);
        if (out->number >= out->flag || out->hashes.size % 4 != 0 || out->hashes.size / 4 > BR_COUNT_HASHES_MAX)
            br_reader_fail(&r);
    }
    if (out->kind == BR_NOTE_BEACON) {
        read_beacon(&r, &out->beacon);
        out->vouches = br_reader_rest(&r);
        while (br_vouch_read(&r, &(struct br_vouch){0}))
            continue;
    }
    return r.failed ? BRUIT_EFORMAT : 0;
}

void br_note_encode(struct br_writer *w, const struct br_note *note)
{
    BR_ASSERT(note->kind <= BR_NOTE_BEACON);
    br_write_u8(w, BR_WATCH);
    br_write_u8(w, note->kind);
    br_write_u32(w, note->number);
    br_write_name(w, note->from);
    if (note->kind <= BR_NOTE_CALL || note->kind == BR_NOTE_COUNT)
        br_write_u8(w, note->flag);
    if (note->kind <= BR_NOTE_REPORT)
        br_write_name(w, note->subject);
    if (note->kind == BR_NOTE_REPORT)
        br_write_u32(w, note->silence_ms);
    if (note->kind == BR_NOTE_REPORT && note->addr.size != 0) {
        br_write_u16(w, note->addr.port);
        br_write_name(w, br_addr_ip(&note->addr));
    }
    if (note->kind == BR_NOTE_BEACON)
        write_beacon(w, &note->beacon);
}

bool br_verdict_read(struct br_reader *r, struct br_dead *out)
{
    if (br_reader_left(r) == 0)
        return false;
    out->incarnation = br_read_u32(r);
    out->life = br_read_u32(r);
    out->cause = br_read_u8(r);
    out->node = br_read_name(r);
    out->from = br_read_name(r);
    return !r->failed;
}

void br_verdict_write(struct br_writer *w, const struct br_dead *verdict)
{
    br_write_u32(w, verdict->incarnation);
    br_write_u32(w, verdict->life);
    br_write_u8(w, verdict->cause);
    br_write_name(w, verdict->node);
    br_write_name(w, verdict->from);
}

bool br_vouch_read(struct br_reader *r, struct br_vouch *out)
{
    if (br_reader_left(r) == 0)
        return false;
    out->name = br_read_name(r);
    out->age = br_read_u8(r);
    out->depth = br_read_u8(r);
    return !r->failed;
}

void br_vouch_write(struct br_writer *w, const struct br_vouch *vouch)
{
    br_write_name(w, vouch->name);
    br_write_u8(w, vouch->age);
    br_write_u8(w, vouch->depth);
}
