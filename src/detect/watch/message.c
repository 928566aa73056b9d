/* The datagrams of link monitoring; see message.h. */
#include "detect/watch/message.h"

#include "base/check.h"
#include "codec/addr.h"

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
    return r.failed ? BRUIT_EFORMAT : 0;
}

void br_note_encode(struct br_writer *w, const struct br_note *note)
{
    BR_ASSERT(note->kind <= BR_NOTE_COUNT);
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
