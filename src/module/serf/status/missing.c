/*
 * Keeps the failed members that we have never listed, and that may still run (docs/internals/wire/watch.md, "The key
 * Missing").
 *
 * A sync brings only the live members, so a newcomer or a sleeper does not list one that has failed meanwhile. It may
 * inherit what the others hold, and be the last of them to leave. It would then take itself for alone, and report
 * nothing, although a member behind a cut lacks all that. So it keeps these members for its stop, for its disk, and for
 * its own syncs. They are not listed, and count for no majority.
 */
#include "base/buf.h"
#include "base/check.h"
#include "base/time.h"
#include "codec/serf.h"
#include "module/serf/status/core.h"

struct br_missing {
    struct br_buf *name; /* owned; NULL: this slot is free */
    struct bruit_addr addr;
    struct br_fate fate;
    bruit_time age;      /* of its failure, at `noted_at` */
    bruit_time noted_at; /* when we heard of it, or forgot it */
    bool is_forgotten;   /* it has returned or left, which a peer with older news must not undo */
};

static struct br_missing *find_missing(const struct br_status *s, struct bruit_bytes name)
{
    for (uint32_t i = 0; s->missing != NULL && i < BR_MISSING_MAX; i++)
        if (s->missing[i].name != NULL && br_bytes_equal(br_buf_bytes(s->missing[i].name), name))
            return &s->missing[i];
    return NULL;
}

static bool describe_heard(const struct br_status *s, const struct br_missing *heard, struct br_remembered *out)
{
    if (heard == NULL || heard->name == NULL || heard->is_forgotten)
        return false;
    *out = (struct br_remembered){
        .name = br_buf_bytes(heard->name),
        .addr = heard->addr,
        .has_failed = true,
        .age = br_time_add(heard->age, br_time_since(heard->noted_at, bruit_host_now(s->host))),
        .fate = heard->fate};
    return out->age < s->options.reconnect_timeout;
}

/* A member whose end we saw is down if its address refuses, which only we can test. */
static bool describe_failed(const struct br_status *s, uint32_t entry, struct br_remembered *out)
{
    return br_status_describe_remembered(s, entry, out) && out->has_failed &&
           out->fate.cause != BRUIT_CAUSE_CRASHED && !s->roll.entries[entry].has_announced;
}

/* Iterates over both kinds: start with *position 0. */
static bool next_missing(const struct br_status *s, uint32_t *position, struct br_remembered *out)
{
    while (*position < s->roll.used + (s->missing != NULL ? BR_MISSING_MAX : 0)) {
        uint32_t at = (*position)++;
        if (at < s->roll.used ? s->roll.entries[at].status == BRUIT_STATUS_FAILED && describe_failed(s, at, out)
                              : describe_heard(s, &s->missing[at - s->roll.used], out))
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
    while (count < BR_MISSING_MAX && next_missing(s, &position, &member))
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

/* ---- the disk ---- */

/* The next process lists what the disk has. A failure that still counts could so cut it off, on a peer's word alone. */
static bool describe_kept(const struct br_status *s, const struct br_missing *heard, struct br_remembered *out)
{
    return describe_heard(s, heard, out) && out->fate.is_discounted;
}

bool br_missing_find_kept(const struct br_status *s, struct bruit_bytes name, struct br_remembered *out)
{
    return describe_kept(s, find_missing(s, name), out);
}

bool br_missing_describe_kept(const struct br_status *s, size_t slot, struct br_remembered *out)
{
    BR_ASSERT(slot < BR_MISSING_MAX);
    return s->missing != NULL && describe_kept(s, &s->missing[slot], out);
}

/* ---- hearing and forgetting ---- */

static bool is_known_otherwise(const struct br_status *s, struct bruit_bytes name)
{
    struct br_remembered unlisted;
    for (size_t i = 0; br_rejoin_describe_unlisted(s, i, &unlisted); i++)
        if (br_bytes_equal(unlisted.name, name))
            return true;
    const struct br_intent *intent = br_intents_find(&s->intents, name);
    return br_roll_find(&s->roll, name) != BR_ROLL_NONE || br_intents_find(&s->pruned, name) != NULL ||
           (intent != NULL && intent->is_leave) || br_host_is_revoked(s->host, name);
}

/* A free slot, or else one that is missing no longer, with this name. NULL if there is none, or no memory. */
static struct br_missing *add_missing(struct br_status *s, struct bruit_bytes name)
{
    struct br_alloc *alloc = br_host_alloc(s->host);
    struct br_missing *slot = NULL;
    struct br_remembered member;
    if (s->missing == NULL)
        s->missing = br_alloc_new(alloc, BR_MISSING_MAX * sizeof *s->missing);
    for (uint32_t i = 0; s->missing != NULL && i < BR_MISSING_MAX && (slot == NULL || slot->name != NULL); i++)
        if (!describe_heard(s, &s->missing[i], &member))
            slot = &s->missing[i];
    struct br_buf *copy = slot != NULL ? br_buf_new(alloc, name) : NULL;
    if (copy == NULL)
        return NULL;
    if (slot->name != NULL)
        br_buf_drop(alloc, slot->name);
    *slot = (struct br_missing){.name = copy};
    return slot;
}

static bool is_news(const struct br_status *s, const struct br_missing *known, const struct br_remembered *member)
{
    if (member->age >= s->options.reconnect_timeout)
        return false;
    if (known != NULL && known->is_forgotten)
        return member->age < br_time_since(known->noted_at, bruit_host_now(s->host));
    return known == NULL || (member->fate.is_discounted && !known->fate.is_discounted);
}

void br_missing_merge(struct br_status *s, struct br_mp_list records)
{
    struct bruit_bytes sender;
    struct br_remembered member;
    if (!br_serf_next_name(&records, &sender))
        return;
    for (uint32_t i = 0; i < BR_MISSING_MAX && br_remembered_next_exported(&records, &member); i++) {
        if (br_roll_find(&s->roll, member.name) == BR_ROLL_NONE)
            br_pruned_remind(s, br_roll_find(&s->roll, sender), member.name);
        struct br_missing *heard = find_missing(s, member.name);
        if (!member.has_failed || !is_news(s, heard, &member) || is_known_otherwise(s, member.name))
            continue;
        if (heard == NULL && (heard = add_missing(s, member.name)) == NULL)
            continue; /* without room, a stop may report too little */
        *heard = (struct br_missing){heard->name, member.addr, member.fate, member.age, bruit_host_now(s->host), false};
        if (describe_kept(s, heard, &member)) {
            br_stored_put(s, &member);
            s->has_unannounced = true;
        }
    }
}

void br_missing_forget(struct br_status *s, struct bruit_bytes name)
{
    struct br_missing *heard = find_missing(s, name);
    if (heard == NULL || heard->is_forgotten)
        return;
    heard->is_forgotten = true;
    heard->noted_at = bruit_host_now(s->host);
    if (heard->fate.is_discounted && br_roll_find(&s->roll, name) == BR_ROLL_NONE) {
        br_stored_forget(s, name);
        s->has_unannounced = true;
    }
}

void br_missing_tell_stop(struct br_status *s)
{
    struct br_remembered member;
    for (uint32_t i = 0; s->missing != NULL && i < BR_MISSING_MAX; i++)
        if (describe_heard(s, &s->missing[i], &member))
            br_host_note_unreached(s->host, br_time_since(member.age, bruit_host_now(s->host)));
}

void br_missing_fini(struct br_status *s)
{
    struct br_alloc *alloc = br_host_alloc(s->host);
    if (s->missing == NULL)
        return;
    for (uint32_t i = 0; i < BR_MISSING_MAX; i++)
        if (s->missing[i].name != NULL)
            br_buf_drop(alloc, s->missing[i].name);
    br_alloc_free(alloc, s->missing, BR_MISSING_MAX * sizeof *s->missing);
}
