/*
 * Tells newcomers whom a minority has lost.
 *
 * A sync brings a newcomer only the live members. In a minority it would take those for the whole cluster, deny the
 * services of the others, and delete the keys that they own. So the syncs of a minority also carry the failed members
 * that count as out of reach, as the records of module/remembered.h. The receiver lists those that it does not know,
 * but only if it has come into the cluster through the sender, and if that leaves it without a majority. What a
 * minority believes must not reach the other side, and a host that returns late may miss members that were removed.
 */
#include "base/check.h"
#include "base/time.h"
#include "codec/serf.h"
#include "member/reach.h"
#include "module/serf/status/core.h"

/* The first sync brings its members at once. The joins of the other seeds end within stream_timeout. */
#define FIRST_SYNC_TIME BRUIT_SECOND

static bool describe_unreached(const struct br_status *s, uint32_t entry, struct br_remembered *out)
{
    return s->roll.entries[entry].status == BRUIT_STATUS_FAILED && br_status_describe_remembered(s, entry, out) &&
           !out->fate.is_discounted;
}

int br_remembered_export(struct bruit_document *document, const struct br_remembered *member)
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

int br_status_write_unreached(const struct br_status *s, struct bruit_document *document)
{
    struct br_remembered member;
    uint8_t header[BRUIT_NAME_MAX + 8];
    struct br_writer w;
    uint32_t count = 0;
    /* An engine that carries only Serf's modules has nothing to delete, and writes what Serf does. */
    if (!s->reach.is_minority || !br_host_has_capabilities(s->host))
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
    return status;
}

/* The next failed member of the list that is not on our roll. */
static bool next_unknown(const struct br_status *s, struct br_mp_list *records, struct br_remembered *out)
{
    struct bruit_bytes key, value;
    while (br_serf_next_name(records, &key) && br_serf_next_name(records, &value))
        if (br_remembered_read(out, key, value, BR_REMEMBERED_NO_WALL) && out->has_failed &&
            br_roll_find(&s->roll, out->name) == BR_ROLL_NONE)
            return true;
    return false;
}

/* The sender may have lost a process of our name together with the majority. */
static void look_for_rival(struct br_status *s, struct br_mp_list records)
{
    struct bruit_bytes key, value;
    struct br_remembered member;
    while (br_serf_next_name(&records, &key) && br_serf_next_name(&records, &value))
        if (br_remembered_read(&member, key, value, BR_REMEMBERED_NO_WALL) &&
            br_bytes_equal(member.name, br_host_self(s->host).name))
            br_host_note_rival(s->host, &member.addr);
}

static bool have_we_come_through(const struct br_status *s, struct bruit_bytes sender, bool is_our_join)
{
    struct bruit_member member;
    if (is_our_join && br_time_since(s->reach.company_since, bruit_host_now(s->host)) <=
                           bruit_host_config(s->host)->stream_timeout)
        return true;
    return bruit_member_get(s->roll.engine, bruit_member_find(s->roll.engine, sender), &member) == 0 &&
           br_time_since(s->reach.company_since, member.since) <= FIRST_SYNC_TIME;
}

void br_status_merge_unreached(struct br_status *s, struct br_mp_list records, bool is_our_join)
{
    struct bruit_bytes sender;
    struct br_remembered member;
    struct bruit_reach reach;
    uint32_t unknown = 0;
    if (!br_serf_next_name(&records, &sender))
        return;
    for (struct br_mp_list rest = records; next_unknown(s, &rest, &member);)
        unknown++;
    look_for_rival(s, records);
    br_reach_note_total(s, unknown);
    if (unknown == 0)
        return;
    bruit_reach_get(s->roll.engine, &reach);
    uint32_t rivals = br_host_rival_heard_at(s->host) != 0;
    if (br_is_majority(reach.reached, reach.total + unknown + rivals))
        return;
    if (!have_we_come_through(s, sender,
                              is_our_join)) { /* it may be right, so the values of those must stay */
        s->reach.strangers_until = br_time_add(bruit_host_now(s->host), s->options.cut_off_timeout);
        s->reach.total_with_strangers = reach.total + unknown;
        return;
    }
    while (next_unknown(s, &records, &member))
        if (br_status_list_failed(s, &member) == 0) /* else the next sync brings it again */
            br_stored_note(s, br_roll_find(&s->roll, member.name));
}
