/*
 * The key "Missing" of a sync: the members that have failed in silence (docs/internals/wire/watch.md).
 *
 * A sync brings only the live members. A newcomer copies these too, and the stop of release 0.4 reckons with them.
 */
#include "base/check.h"
#include "module/serf/status/core.h"

/* Release 0.4 reads no more. */
#define MISSING_MAX 64

/*
 * A member whose end we saw is down if its address refuses, which only we can test. A failure from before our clock
 * began seems younger than it is. If newcomers on fresh hosts passed it on to each other, nobody would ever reap it.
 */
static bool describe_failed(const struct br_status *s, uint32_t entry, struct br_remembered *out)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    if (e->has_announced || (e->is_settled && e->leave_time <= 1))
        return false;
    return br_status_describe_remembered(s, entry, out) && out->fate.cause != BRUIT_CAUSE_CRASHED;
}

/* Start with *entry 0. */
static bool next_missing(const struct br_status *s, uint32_t *entry, struct br_remembered *out)
{
    while (*entry < s->roll.used) {
        uint32_t at = (*entry)++;
        if (s->roll.entries[at].status == BRUIT_STATUS_FAILED && describe_failed(s, at, out))
            return true;
    }
    return false;
}

int br_missing_write(const struct br_status *s, struct bruit_document *document)
{
    uint8_t header[BRUIT_NAME_MAX + 8];
    struct br_remembered member;
    struct br_writer w;
    uint32_t count = 0, position = 0;
    /* An engine that carries only Serf's modules writes what Serf does. */
    if (!br_host_has_capabilities(s->host))
        return 0;
    while (count < MISSING_MAX && next_missing(s, &position, &member))
        count++;
    if (count == 0)
        return 0;
    br_writer_init(&w, header, sizeof header);
    br_mp_write_array(&w, 1 + 2 * count);
    br_mp_write_str(&w, br_host_self(s->host).name);
    BR_ASSERT(!w.failed);
    int status = bruit_document_write(document, br_writer_bytes(&w));
    for (position = 0; status == 0 && count-- > 0 && next_missing(s, &position, &member);)
        status = br_remembered_export(document, &member);
    return status;
}
