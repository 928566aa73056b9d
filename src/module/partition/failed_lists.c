/*
 * The lists of failed members in a sync (docs/spec/wire/watch.md), which otherwise brings only the live ones.
 *
 *     key        sent                   names
 *     Unreached  by a minority          the failed members that count; after a restart, those presumed to (rejoin.c)
 *     Missing    always                 the members that have failed in silence, whether they count or not
 *     Fates      in the sync of a join  all failed members, with the time of their last join
 *
 * A newcomer in a minority would take the live members for the whole cluster, and deny the services of the others. So
 * it copies Unreached and Missing from its first sync (docs/internals/decisions/0101-newcomers-copy.md).
 *
 * A host that was down during a scale-in would count all removed members as just lost, and take itself for a
 * minority in a healthy cluster. Fates corrects that. It overrides only what our disk or a peer has said, and
 * nothing that this process has seen.
 */
#include "base/check.h"
#include "codec/serf.h"
#include "module/partition/core.h"

/* Every sync carries the list Missing, so it must stay small. */
#define MISSING_MAX 64

/* Iterates over the members of one list. Start with *position 0. */
typedef bool (*next_listed_fn)(const struct br_status *s, size_t *position, struct br_remembered *out);

/* ------------------------------------------------------------------ writing */

static bool next_failed(const struct br_status *s, size_t *position, struct br_remembered *out)
{
    while (*position < s->roll.used) {
        uint32_t entry = (uint32_t)(*position)++;
        if (s->roll.entries[entry].status == BRUIT_STATUS_FAILED && br_status_describe_remembered(s, entry, out))
            return true;
    }
    return false;
}

/* After the member table come the remembered members that rejoin.c has yet to add to it. */
static bool next_unreached(const struct br_status *s, size_t *position, struct br_remembered *out)
{
    while (next_failed(s, position, out))
        if (!out->fate.is_discounted)
            return true;
    size_t unlisted = *position - s->roll.used;
    bool is_found = br_rejoin_next_presumed(s, &unlisted, out);
    *position = s->roll.used + unlisted;
    return is_found;
}

/*
 * Leaves out members that have crashed or announced a restart. We saw their process end, so a refused connection
 * tells us that they are down; a newcomer could not conclude that.
 *
 * It also leaves out settled failures from before the start of our clock, whose age we would report too low. If
 * newcomers on fresh hosts passed such a failure on to each other, it would never get old enough to be reaped.
 */
static bool next_missing(const struct br_status *s, size_t *position, struct br_remembered *out)
{
    while (next_failed(s, position, out)) {
        const struct br_roll_entry *e = &s->roll.entries[*position - 1];
        bool is_undated = e->is_settled && e->leave_time <= 1;
        if (out->fate.cause != BRUIT_CAUSE_CRASHED && !e->has_announced && !is_undated)
            return true;
    }
    return false;
}

static int write_record(struct bruit_document *document, const struct br_remembered *member)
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

/* Missing and Unreached begin with our name, and leave the times of joins to the key StatusLTimes. */
static int write_failed_list(const struct br_status *s, struct bruit_document *document, next_listed_fn next,
                             uint32_t count_max, bool names_sender)
{
    uint8_t header[BRUIT_NAME_MAX + 8];
    struct br_remembered member;
    struct br_writer w;
    uint32_t count = 0;
    /* An engine that carries only Serf's modules writes what Serf does. */
    if (!br_host_has_capabilities(s->host))
        return 0;
    for (size_t position = 0; count < count_max && next(s, &position, &member);)
        count++;
    if (count == 0)
        return 0;
    br_writer_init(&w, header, sizeof header);
    br_mp_write_array(&w, 2 * count + names_sender);
    if (names_sender)
        br_mp_write_str(&w, br_host_self(s->host).name);
    BR_ASSERT(!w.failed);
    int status = bruit_document_write(document, br_writer_bytes(&w));
    for (size_t position = 0; status == 0 && count-- > 0 && next(s, &position, &member);) {
        if (names_sender)
            member.status_time = 0;
        status = write_record(document, &member);
    }
    return status;
}

int br_failed_lists_write(const struct br_status *s, struct bruit_document *document, const char *key, bool join)
{
    struct br_remembered member;
    size_t position = 0;
    if (strcmp(key, "Missing") == 0)
        return write_failed_list(s, document, next_missing, MISSING_MAX, true);
    if (strcmp(key, "Fates") == 0)
        return join ? write_failed_list(s, document, next_failed, UINT32_MAX, false) : 0;
    BR_ASSERT(strcmp(key, "Unreached") == 0);
    bool may_be_minority = s->reach.is_minority || br_rejoin_next_presumed(s, &position, &member);
    return may_be_minority ? write_failed_list(s, document, next_unreached, UINT32_MAX, true) : 0;
}

/* ------------------------------------------------------------------ reading */

/* Skips damaged records. The name points into the list. */
static bool next_failed_record(struct br_mp_list *records, struct br_remembered *out)
{
    struct bruit_bytes key, value;
    while (br_serf_next_name(records, &key) && br_serf_next_name(records, &value))
        if (br_remembered_read(out, key, value, BR_REMEMBERED_NO_WALL) && out->has_failed)
            return true;
    return false;
}

static void copy_failed(struct br_status *s, struct br_mp_list records)
{
    struct bruit_bytes sender;
    struct br_remembered member;
    if (!br_serf_next_name(&records, &sender))
        return;
    while (next_failed_record(&records, &member)) {
        if (br_status_list_failed(s, &member) != 0) /* already known, or no room: we count without it */
            continue;
        uint32_t entry = br_roll_find(&s->roll, member.name);
        br_tally_member_failed(s, entry);
        br_stored_note(s, entry);
        s->has_unannounced = true;
    }
}

/* We ignore the peer if it has not seen the member's last join: the failure that it reports is that of an earlier
 * process. */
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

void br_failed_lists_merge(struct br_status *s, const struct bruit_document *document)
{
    struct br_remembered word;
    for (struct br_mp_list fates = br_status_list_of(document, "Fates", false); next_failed_record(&fates, &word);) {
        uint32_t entry = br_roll_find(&s->roll, word.name);
        if (entry != BR_ROLL_NONE)
            take_fate(s, entry, &word);
        else
            br_rejoin_take_fate(s, &word);
    }
    if (!s->is_newcomer || br_status_knows_nobody(s)) /* a member among its own seeds also syncs with itself */
        return;
    s->is_newcomer = false;
    copy_failed(s, br_status_list_of(document, "Unreached", false));
    copy_failed(s, br_status_list_of(document, "Missing", false));
}
