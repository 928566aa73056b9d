/*
 * Tells newcomers whom a minority has lost.
 *
 * A sync brings a newcomer only the live members. In a minority it would take those for the whole cluster, and deny the
 * services of the others. So the syncs of a minority also carry the failed members that count as out of reach, as the
 * records of module/remembered.h. A newcomer copies them from its first sync, and ignores later lists
 * (docs/internals/decisions/0101-newcomers-copy.md).
 *
 * A member that has just restarted sends those that it presumes out of reach (rejoin.c), which it lists after this sync.
 */
#include "base/check.h"
#include "codec/serf.h"
#include "module/serf/status/core.h"

static bool describe_unreached(const struct br_status *s, uint32_t entry, struct br_remembered *out)
{
    return s->roll.entries[entry].status == BRUIT_STATUS_FAILED && br_status_describe_remembered(s, entry, out) &&
           !out->fate.is_discounted;
}

int br_remembered_export_whole(struct bruit_document *document, const struct br_remembered *member)
{
    uint8_t key_bytes[BR_REMEMBERED_KEY_MAX], value_bytes[BR_REMEMBERED_VALUE_MAX];
    uint8_t piece[sizeof key_bytes + sizeof value_bytes + 8];
    struct br_writer key, value, w;
    br_writer_init(&key, key_bytes, sizeof key_bytes);
    br_writer_init(&value, value_bytes, sizeof value_bytes);
    br_writer_init(&w, piece, sizeof piece);
    br_remembered_write_key(&key, member->name);
    br_remembered_write_value(&value, member, BR_REMEMBERED_NO_WALL);
    br_mp_write_str(&w, br_writer_bytes(&key));
    br_mp_write_str(&w, br_writer_bytes(&value));
    BR_ASSERT(!w.failed);
    return bruit_document_write(document, br_writer_bytes(&w));
}

int br_remembered_export(struct bruit_document *document, const struct br_remembered *member)
{
    struct br_remembered told = *member;
    told.status_time = 0; /* the key StatusLTimes has it */
    return br_remembered_export_whole(document, &told);
}

int br_status_write_unreached(const struct br_status *s, struct bruit_document *document)
{
    struct br_remembered member;
    uint8_t header[BRUIT_NAME_MAX + 8];
    struct br_writer w;
    uint32_t count = 0;
    /* An engine that carries only Serf's modules has nothing to delete, and writes what Serf does. */
    if (!br_host_has_capabilities(s->host))
        return 0;
    for (size_t position = 0; br_rejoin_next_presumed(s, &position, &member);)
        count++;
    if (count == 0 && !s->reach.is_minority)
        return 0;
    for (uint32_t entry = 0; entry < s->roll.used; entry++)
        count += describe_unreached(s, entry, &member);
    br_writer_init(&w, header, sizeof header);
    br_mp_write_array(&w, 1 + 2 * count);
    br_mp_write_str(&w, br_host_self(s->host).name);
    BR_ASSERT(!w.failed);
    int status = bruit_document_write(document, br_writer_bytes(&w));
    for (uint32_t entry = 0; entry < s->roll.used && status == 0; entry++)
        if (describe_unreached(s, entry, &member))
            status = br_remembered_export(document, &member);
    for (size_t position = 0; status == 0 && br_rejoin_next_presumed(s, &position, &member);)
        status = br_remembered_export(document, &member);
    return status;
}

bool br_remembered_next_exported(struct br_mp_list *records, struct br_remembered *out)
{
    struct bruit_bytes key, value;
    while (br_serf_next_name(records, &key) && br_serf_next_name(records, &value))
        if (br_remembered_read(out, key, value, BR_REMEMBERED_NO_WALL))
            return true;
    return false;
}

/* The next failed member of the list that is not on our roll. */
static bool next_unknown(const struct br_status *s, struct br_mp_list *records, struct br_remembered *out)
{
    while (br_remembered_next_exported(records, out))
        if (out->has_failed && br_roll_find(&s->roll, out->name) == BR_ROLL_NONE)
            return true;
    return false;
}

void br_status_copy_failed(struct br_status *s, struct br_mp_list records)
{
    struct bruit_bytes sender;
    struct br_remembered member;
    if (!br_serf_next_name(&records, &sender))
        return;
    while (next_unknown(s, &records, &member))
        if (br_status_list_heard(s, &member) == 0) /* else we count without it, as after a sync with Serf */
            br_tally_member_failed(s, br_roll_find(&s->roll, member.name));
}
