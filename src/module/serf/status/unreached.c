/*
 * Tells newcomers whom a minority has lost.
 *
 * A sync brings a newcomer only the live members. In a minority it would take those for the whole cluster, deny the
 * services of the others, and delete the keys that they own. So the syncs of a minority also carry the failed members
 * that count as out of reach, as the records of module/remembered.h. The receiver lists those that it does not know,
 * but only if it has come into the cluster through the sender, and if that leaves it without a majority. What a
 * minority believes must not reach the other side.
 *
 * A host that returns late sends the same list, of members that were removed meanwhile. What tells it from a minority
 * is that the members around it send none. So one list is enough only for a receiver that has no other knowledge.
 * Any other receiver asks around, and believes when most of those that it reaches have sent a list.
 *
 * While a name is contested (contested.c), the list also has the silent members that count for that, and the name
 * itself, as a record without a failure.
 *
 * A member that has just restarted sends those that it presumes out of reach (rejoin.c). A receiver without other
 * knowledge lists them, as the sender does after this very sync. Any other lists nobody on such a word, but deletes
 * nothing that they could dispute.
 */
#include "base/check.h"
#include "base/time.h"
#include "codec/serf.h"
#include "member/reach.h"
#include "module/serf/status/core.h"

/* The first sync brings its members at once. The joins of the other seeds end within stream_timeout. */
#define FIRST_SYNC_TIME BRUIT_SECOND

/* A report must outlast the syncs that repeat it. A short cut_off_timeout is about reads, and permits no delete. */
#define REPORT_TIME_MIN (900 * BRUIT_SECOND)

/* What a list has beside the members that are out of reach. */
struct contest {
    bool has_names;
    uint32_t silent_count; /* that are still to be listed */
};

static struct contest find_contest(const struct br_status *s)
{
    uint32_t silent_count;
    if (!s->reach.has_rivals || !br_contested_could_rival_win(s, &silent_count))
        return (struct contest){0};
    return (struct contest){.has_names = true, .silent_count = silent_count};
}

static bool describe_unreached(const struct br_status *s, uint32_t entry, struct contest *contest,
                               struct br_remembered *out)
{
    if (s->roll.entries[entry].status != BRUIT_STATUS_FAILED || !br_status_describe_remembered(s, entry, out))
        return false;
    if (!out->fate.is_discounted || out->fate.is_beyond_cut)
        return true;
    if (contest->silent_count == 0 || !br_contested_is_silent(s, entry))
        return false;
    contest->silent_count--;
    return true;
}

static bool describe_contested(const struct br_status *s, uint32_t entry, const struct contest *contest,
                               struct br_remembered *out)
{
    struct bruit_status_member member;
    if (!contest->has_names || !s->roll.entries[entry].used || !s->roll.entries[entry].has_rival)
        return false;
    br_roll_describe(&s->roll, entry, &member);
    *out = (struct br_remembered){.name = member.name, .addr = member.addr};
    return true;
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
    struct contest contest = find_contest(s), counted = contest;
    /* An engine that carries only Serf's modules has nothing to delete, and writes what Serf does. */
    if (!br_host_has_capabilities(s->host))
        return 0;
    for (size_t position = 0; br_rejoin_next_presumed(s, &position, &member);)
        count++;
    if (count == 0 && !s->reach.is_minority && !contest.has_names)
        return 0;
    for (uint32_t entry = 0; entry < s->roll.used; entry++) {
        count += describe_unreached(s, entry, &counted, &member);
        count += describe_contested(s, entry, &counted, &member);
    }
    br_writer_init(&w, header, sizeof header);
    br_mp_write_array(&w, 1 + 2 * count);
    br_mp_write_str(&w, br_host_self(s->host).name);
    BR_ASSERT(!w.failed);
    int status = bruit_document_write(document, br_writer_bytes(&w));
    for (uint32_t entry = 0; entry < s->roll.used && status == 0; entry++) {
        if (describe_unreached(s, entry, &contest, &member))
            status = br_remembered_export(document, &member);
        if (status == 0 && describe_contested(s, entry, &contest, &member))
            status = br_remembered_export(document, &member);
    }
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

/*
 * The sender may have lost a process of our name together with the majority, or know that a name is contested. Returns
 * how many of the silent members that it counts against a rival are silent here too.
 */
static uint32_t look_for_rivals(struct br_status *s, struct br_mp_list records)
{
    struct br_remembered member;
    uint32_t silent_count = 0;
    while (br_remembered_next_exported(&records, &member)) {
        uint32_t entry = br_roll_find(&s->roll, member.name);
        if (br_bytes_equal(member.name, br_host_self(s->host).name))
            br_host_note_rival(s->host, member.has_failed ? &member.addr : NULL);
        if (entry != BR_ROLL_NONE && !member.has_failed)
            br_contested_note_rival(s, entry);
        else if (entry != BR_ROLL_NONE && member.fate.is_discounted && !member.fate.is_beyond_cut)
            silent_count += br_contested_is_silent(s, entry);
    }
    return silent_count;
}

static bool have_we_come_through(const struct br_status *s, struct bruit_bytes sender, bool is_our_join)
{
    struct bruit_member member;
    if (br_host_awaits_state(s->host))
        return true;
    if (is_our_join && br_time_since(s->reach.company_since, bruit_host_now(s->host)) <=
                           bruit_host_config(s->host)->stream_timeout)
        return true;
    return bruit_member_get(s->roll.engine, bruit_member_find(s->roll.engine, sender), &member) == 0 &&
           br_time_since(s->reach.company_since, member.since) <= FIRST_SYNC_TIME;
}

/* We remember nobody, and the sync that is being merged is the first that we hear of its sender. */
static bool is_only_source(const struct br_status *s, uint32_t sender)
{
    struct bruit_member member;
    return !s->has_remembered && bruit_member_get(s->roll.engine, s->roll.entries[sender].node, &member) == 0 &&
           member.since == bruit_host_now(s->host);
}

/*
 * Counts the sender's list, and returns whether most other live members have sent one. If not, a new voice makes us
 * sync with one more member. So a minority is heard within a few round trips, and a healthy member ends the asking.
 * Remembered members that have had no time to answer count too, since the sender may only have been the fastest.
 */
static bool poll_members(struct br_status *s, uint32_t sender)
{
    struct bruit_status_member member;
    struct br_remembered remembered;
    bool is_new_poll = bruit_host_now(s->host) >= s->reach.strangers_until;
    bool is_new_voice = is_new_poll || !s->roll.entries[sender].has_sent_unreached;
    uint32_t others = 0, unheard = 0, next = BR_ROLL_NONE;
    for (uint32_t entry = 0; entry < s->roll.used; entry++) {
        struct br_roll_entry *e = &s->roll.entries[entry];
        e->has_sent_unreached = entry == sender || (e->has_sent_unreached && !is_new_poll);
        if (!e->used || e->status != BRUIT_STATUS_ALIVE || br_status_is_self(s, entry))
            continue;
        others++;
        if (!e->has_sent_unreached && bruit_host_random_below(s->host, ++unheard) == 0)
            next = entry;
    }
    uint32_t awaited = 0;
    for (size_t position = 0; br_rejoin_next_presumed(s, &position, &remembered);)
        awaited++;
    if (br_is_majority(others - unheard, others + awaited))
        return true;
    if (is_new_voice && next != BR_ROLL_NONE) {
        br_roll_describe(&s->roll, next, &member);
        (void)br_host_reconnect(s->host, member.name, &member.addr); /* else the periodic syncs bring the lists */
    }
    return false;
}

/* The sender may be right, so the values of the members that it names must stay. */
static void keep_in_doubt(struct br_status *s, struct br_mp_list records, uint32_t total)
{
    struct br_remembered member;
    bruit_time now = bruit_host_now(s->host);
    if (now >= s->reach.strangers_until)
        memset(s->reach.disputed_names, 0, sizeof s->reach.disputed_names);
    while (br_remembered_next_exported(&records, &member))
        br_reach_note_disputed(s, member.name);
    s->reach.strangers_until = br_time_add(now, br_time_max(s->options.cut_off_timeout, REPORT_TIME_MIN));
    s->reach.total_with_strangers = total;
    s->reach.left_at_report = s->roll.count[BRUIT_STATUS_LEFT];
    s->reach.pruned_since_report = 0;
}

/* The members that the sender has failed, and that we only suspect so far. */
static uint32_t count_lost_suspects(const struct br_status *s, struct br_mp_list records)
{
    struct br_remembered lost;
    struct bruit_member member;
    uint32_t count = 0;
    while (br_remembered_next_exported(&records, &lost))
        count += lost.has_failed &&
                 bruit_member_get(s->roll.engine, bruit_member_find(s->roll.engine, lost.name), &member) == 0 &&
                 member.state == BRUIT_SUSPECT;
    return count;
}

void br_status_merge_unreached(struct br_status *s, struct br_mp_list records, bool is_our_join)
{
    struct bruit_bytes sender;
    struct br_remembered member;
    uint32_t unknown = 0;
    bool is_presumed = false;
    if (!br_serf_next_name(&records, &sender))
        return;
    uint32_t entry = br_roll_find(&s->roll, sender);
    for (struct br_mp_list rest = records; next_unknown(s, &rest, &member);) {
        br_pruned_remind(s, entry, member.name);
        unknown += !member.fate.is_beyond_cut;
        is_presumed |= member.is_presumed;
    }
    br_reach_note_total(s, unknown + look_for_rivals(s, records));
    if (unknown == 0)
        return;
    struct br_count reach = br_reach_count(s);
    uint32_t rivals = br_host_rival_heard_at(s->host) != 0 || s->reach.has_rivals;
    uint32_t suspects = count_lost_suspects(s, records);
    if (br_is_majority(reach.reached > suspects ? reach.reached - suspects : 0, reach.total + unknown + rivals))
        return;
    bool is_believed = entry != BR_ROLL_NONE && !br_is_majority(reach.reached, reach.total + unknown + rivals) &&
                       have_we_come_through(s, sender, is_our_join) &&
                       (is_only_source(s, entry) || (!is_presumed && poll_members(s, entry)));
    if (!is_believed) {
        keep_in_doubt(s, records, reach.total + unknown);
        return;
    }
    while (next_unknown(s, &records, &member))
        (void)br_status_list_heard(s, &member); /* else the next sync brings it again */
}
