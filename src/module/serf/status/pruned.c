/*
 * Tells a member that was down during a prune who is gone (docs/internals/wire/watch.md, "The key Pruned").
 *
 * A join names the members that have left, so the receiver does not list them from its disk. A pruned member is not
 * among those. The receiver would count it as lost, and enough of them would cut it off in a healthy cluster.
 *
 * The list has no times, so it only overrides the word of a disk or a minority, and nothing that this process has seen.
 * A member that ran and has missed the gossip gets the intent itself again, with its time, once it names the pruned
 * member as lost.
 */
#include "base/check.h"
#include "codec/serf.h"
#include "module/serf/status/core.h"

static bool describe_pruned(const struct br_status *s, uint32_t index, struct bruit_bytes *name)
{
    const struct br_intent *pruned = &s->pruned.items[index];
    if (pruned->name == NULL || !pruned->is_leave)
        return false;
    *name = br_bytes(pruned->name, pruned->name_size);
    return br_roll_find(&s->roll, *name) == BR_ROLL_NONE; /* else it has returned */
}

int br_pruned_write(const struct br_status *s, struct bruit_document *document, bool join)
{
    uint8_t piece[BRUIT_NAME_MAX + 8];
    struct bruit_bytes name;
    struct br_writer w;
    uint32_t count = 0;
    /* An engine that carries only Serf's modules writes what Serf does. */
    if (!join || !br_host_has_capabilities(s->host))
        return 0;
    for (uint32_t i = 0; i < s->pruned.used; i++)
        count += describe_pruned(s, i, &name);
    if (count == 0)
        return 0;
    br_writer_init(&w, piece, sizeof piece);
    br_mp_write_array(&w, count);
    int status = bruit_document_write(document, br_writer_bytes(&w));
    for (uint32_t i = 0; i < s->pruned.used && status == 0; i++) {
        if (!describe_pruned(s, i, &name))
            continue;
        br_writer_init(&w, piece, sizeof piece);
        br_mp_write_str(&w, name);
        BR_ASSERT(!w.failed);
        status = bruit_document_write(document, br_writer_bytes(&w));
    }
    return status;
}

/* We pass on only the names that we had, so a list does not go from member to member for ever. */
void br_pruned_merge(struct br_status *s, struct br_namelist *names)
{
    struct br_remembered member;
    struct bruit_bytes other;
    for (uint32_t entry = 0; entry < s->roll.used; entry++)
        if (br_roll_is_only_heard_of(&s->roll.entries[entry]) &&
            br_namelist_take(names, br_roll_name(&s->roll, entry)))
            br_status_apply_leave(s, entry, true);
    for (size_t i = 0; br_rejoin_describe_unlisted(s, i, &member); i++)
        if (br_roll_find(&s->roll, member.name) == BR_ROLL_NONE && br_namelist_take(names, member.name)) {
            (void)br_intents_put(&s->pruned, member.name, true, 0, bruit_host_now(s->host)); /* else it is listed */
            br_stored_forget(s, member.name);
        }
    while (br_namelist_take_any(names, &other)) {
        /* A peer that has missed the prune may name it later. Half of the room stays for prunes that we see. */
        if (br_roll_find(&s->roll, other) == BR_ROLL_NONE && s->pruned.count < BR_INTENTS_MAX / 2)
            (void)br_intents_put(&s->pruned, other, false, 0, bruit_host_now(s->host));
    }
    br_status_arm_timers(s);
}

void br_pruned_remind(struct br_status *s, uint32_t sender, struct bruit_bytes name)
{
    uint8_t buffer[BR_STATUS_INTENT_SIZE_MAX];
    struct bruit_status_member member;
    BR_ASSERT(br_roll_find(&s->roll, name) == BR_ROLL_NONE);
    const struct br_intent *pruned = s->pruned.count == 0 ? NULL : br_intents_find(&s->pruned, name);
    if (pruned == NULL || pruned->time >> 32 == 0 || sender == BR_ROLL_NONE)
        return;
    br_roll_describe(&s->roll, sender, &member);
    struct br_serf_leave leave = {.ltime = pruned->time >> 32, .node = name, .prune = true};
    (void)bruit_host_send(s->host, &member.addr, br_status_encode_leave(buffer, leave)); /* or at the next sync */
}
