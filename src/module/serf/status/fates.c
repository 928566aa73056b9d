/*
 * Tells a process that has restarted what became of the members on its disk (docs/internals/wire/watch.md, "The key
 * Fates").
 *
 * A sync brings only the live members. A host that was down during a scale-in would count all the others as lost just
 * now, and be cut off in a healthy cluster. So a join also names the failed members: whether each still counts, and
 * since when. That only overrides the word of a disk, and nothing that this process has seen.
 */
#include "base/check.h"
#include "codec/serf.h"
#include "module/serf/status/core.h"

static bool describe_fate(const struct br_status *s, uint32_t entry, struct br_remembered *out)
{
    return s->roll.entries[entry].status == BRUIT_STATUS_FAILED && br_status_describe_remembered(s, entry, out);
}

int br_fates_write(const struct br_status *s, struct bruit_document *document, bool join)
{
    uint8_t header[8];
    struct br_remembered member;
    struct br_writer w;
    uint32_t count = 0;
    /* An engine that carries only Serf's modules writes what Serf does. */
    if (!join || !br_host_has_capabilities(s->host))
        return 0;
    for (uint32_t entry = 0; entry < s->roll.used; entry++)
        count += describe_fate(s, entry, &member);
    if (count == 0)
        return 0;
    br_writer_init(&w, header, sizeof header);
    br_mp_write_array(&w, 2 * count);
    int status = bruit_document_write(document, br_writer_bytes(&w));
    for (uint32_t entry = 0; entry < s->roll.used && status == 0; entry++)
        if (describe_fate(s, entry, &member))
            status = br_remembered_export_whole(document, &member);
    return status;
}

/* A peer that has not seen the last join that we know speaks of an earlier process. */
static void take_fate(struct br_status *s, uint32_t entry, const struct br_remembered *word)
{
    struct br_roll_entry *e = &s->roll.entries[entry];
    BR_ASSERT(e->used);
    if (!br_roll_is_only_heard_of(e) || word->status_time < e->status_time)
        return;
    if (word->fate.is_discounted)
        e->is_settled = true;
    else
        br_reach_note_loss(s, entry, br_time_max(word->age, word->loss_age));
    br_stored_note(s, entry);
    br_reach_review_soon(s);
}

void br_fates_merge(struct br_status *s, struct br_mp_list records)
{
    struct br_remembered word;
    while (br_remembered_next_exported(&records, &word)) {
        uint32_t entry = br_roll_find(&s->roll, word.name);
        if (entry != BR_ROLL_NONE)
            take_fate(s, entry, &word);
        else
            br_rejoin_take_fate(s, &word);
    }
}
