/*
 * Tells a newcomer who failed before its join, and may still run (docs/internals/wire/watch.md, "The key Missing").
 *
 * A newcomer lists only the live members. It may inherit what they hold, and be the last of them to leave. It would
 * then take itself for alone, and report nothing, although a member behind a cut lacks all that. So it keeps these
 * names for its stop, and for later newcomers. They are not listed, and count for no majority.
 */
#include "base/check.h"
#include "base/time.h"
#include "codec/serf.h"
#include "module/serf/status/core.h"

/* One name is enough for a report. More only matter when that one returns. */
#define MISSING_MAX 64

/* The table keeps the time of the failure as `stored`. A leave there says that the name is missing no longer. */
static bool describe_heard(const struct br_status *s, uint32_t index, struct bruit_bytes *name, bruit_time *since)
{
    const struct br_intent *heard = &s->missing.items[index];
    if (heard->name == NULL || heard->is_leave)
        return false;
    *name = br_bytes(heard->name, heard->name_size);
    *since = heard->stored;
    return br_roll_find(&s->roll, *name) == BR_ROLL_NONE &&
           br_time_since(*since, bruit_host_now(s->host)) < s->options.reconnect_timeout;
}

/* A member whose end we saw is down if its address refuses, which only we can test. */
static bool describe_failed(const struct br_status *s, uint32_t entry, struct bruit_bytes *name, bruit_time *since)
{
    struct bruit_status_member member;
    if (!s->roll.entries[entry].used || s->roll.entries[entry].status != BRUIT_STATUS_FAILED)
        return false;
    br_roll_describe(&s->roll, entry, &member);
    *name = member.name;
    *since = member.leave_time;
    return member.cause != BRUIT_CAUSE_CRASHED && !s->roll.entries[entry].has_announced;
}

/* Iterates over both kinds: start with *position 0. */
static bool next_missing(const struct br_status *s, uint32_t *position, struct bruit_bytes *name, bruit_time *since)
{
    while (*position < s->roll.used + s->missing.used) {
        uint32_t at = (*position)++;
        if (at < s->roll.used ? describe_failed(s, at, name, since) : describe_heard(s, at - s->roll.used, name, since))
            return true;
    }
    return false;
}

int br_missing_write(const struct br_status *s, struct bruit_document *document, bool join)
{
    uint8_t piece[BRUIT_NAME_MAX + 16];
    struct bruit_bytes name;
    struct br_writer w;
    bruit_time since;
    uint32_t count = 0, position = 0;
    /* An engine that carries only Serf's modules writes what Serf does. */
    if (!join || !br_host_has_capabilities(s->host))
        return 0;
    while (count < MISSING_MAX && next_missing(s, &position, &name, &since))
        count++;
    if (count == 0)
        return 0;
    br_writer_init(&w, piece, sizeof piece);
    br_mp_write_map(&w, count);
    int status = bruit_document_write(document, br_writer_bytes(&w));
    for (position = 0; status == 0 && count-- > 0 && next_missing(s, &position, &name, &since);) {
        br_writer_init(&w, piece, sizeof piece);
        br_mp_write_str(&w, name);
        br_mp_write_uint(&w, br_time_since(since, bruit_host_now(s->host)) / BRUIT_SECOND + 1);
        BR_ASSERT(!w.failed);
        status = bruit_document_write(document, br_writer_bytes(&w));
    }
    return status;
}

void br_missing_merge(struct br_status *s, struct br_mp_list ages)
{
    bruit_time now = bruit_host_now(s->host);
    struct bruit_bytes name;
    uint64_t seconds;
    br_intents_expire(&s->missing, br_time_since(s->options.reconnect_timeout, now));
    while (s->missing.count < MISSING_MAX && br_serf_next_status(&ages, &name, &seconds)) {
        bruit_time since = br_time_since(br_time_mul(BRUIT_SECOND, seconds), now);
        if (br_roll_find(&s->roll, name) == BR_ROLL_NONE && br_intents_find(&s->pruned, name) == NULL)
            (void)br_intents_put(&s->missing, name, false, 0, since); /* without memory, a stop may report too little */
    }
}

void br_missing_forget(struct br_status *s, struct bruit_bytes name)
{
    if (s->missing.count > 0 && br_intents_find(&s->missing, name) != NULL)
        (void)br_intents_put(&s->missing, name, true, 0, bruit_host_now(s->host)); /* false if it was forgotten */
}

void br_missing_tell_stop(struct br_status *s)
{
    struct bruit_bytes name;
    bruit_time since;
    for (uint32_t i = 0; i < s->missing.used; i++)
        if (describe_heard(s, i, &name, &since))
            br_host_note_unreached(s->host, since);
}
