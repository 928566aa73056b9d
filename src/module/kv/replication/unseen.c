/* Compares what a flush owes with the context of a peer; see unseen.h. */
#include "module/kv/replication/unseen.h"

#include "base/check.h"

/* The dots of an actor (or NULL) as ascending runs, of which its base is the first. That one may be empty. */
static bool get_dots(const struct br_kv_actor *actor, uint32_t index, struct br_kv_run *out)
{
    if (actor == NULL || index > actor->runs.count)
        return false;
    *out = index == 0 ? (struct br_kv_run){1, actor->base} : *br_kv_runs_at(&actor->runs, index - 1);
    return true;
}

static uint64_t count_shared_dots(struct br_kv_run a, struct br_kv_run b)
{
    uint64_t from = a.from > b.from ? a.from : b.from, to = a.to < b.to ? a.to : b.to;
    return from <= to ? to - from + 1 : 0;
}

/* How many dots up to `last` are in `ours` and not in `theirs`, which may be NULL. */
static uint64_t count_lacking_dots(const struct br_kv_actor *ours, const struct br_kv_actor *theirs, uint64_t last)
{
    struct br_kv_run run, other;
    uint64_t count = 0;
    BR_ASSERT(ours != NULL);
    for (uint32_t i = 0, next = 0; get_dots(ours, i, &run) && run.from <= last; i++) {
        run.to = run.to < last ? run.to : last;
        count += count_shared_dots(run, run);
        for (; get_dots(theirs, next, &other); next++) {
            count -= count_shared_dots(run, other);
            if (other.to > run.to) /* it may reach into our next run */
                break;
        }
    }
    return count;
}

static const struct br_kv_actor *find_actor_of_context(const struct br_kv_context *context, uint64_t id)
{
    uint32_t slot = br_kv_context_find(context, id);
    return slot == BR_KV_ACTOR_NONE ? NULL : &context->actors[slot];
}

bool br_kv_shares_archive(const struct br_kv *kv, const struct br_kv_peer_context *theirs)
{
    return theirs->archive == kv->store.context.archive.sum;
}

/* The peer does not list this actor. Has it archived the actor? Otherwise it has never heard of it, and lacks its
 * deletes. */
static bool has_archived(const struct br_kv *kv, const struct br_kv_peer_context *theirs,
                         const struct br_kv_actor *ours)
{
    return br_kv_shares_archive(kv, theirs) && (ours == NULL || ours->is_archived);
}

uint64_t br_kv_count_unseen_of(const struct br_kv *kv, const struct br_kv_peer_context *theirs, struct br_kv_dot last)
{
    const struct br_kv_context *context = &kv->store.context;
    const struct br_kv_actor *ours = find_actor_of_context(context, last.actor),
                             *other = find_actor_of_context(&theirs->listed, last.actor);
    struct br_kv_actor archived = {.base = br_kv_context_base(context, last.actor)};
    if (last.actor == BR_KV_ATTRIBUTE_ACTOR || (other == NULL && has_archived(kv, theirs, ours)))
        return 0;
    return count_lacking_dots(ours != NULL ? ours : &archived, other, last.counter);
}

uint64_t br_kv_count_unseen(const struct br_kv *kv, const struct br_kv_peer_context *theirs)
{
    const struct br_kv_flush *h = &kv->handover;
    uint64_t missing =
        h->owed == NULL ? br_kv_count_unseen_of(kv, theirs, h->written) : 0; /* we had no memory for `owed` */
    for (uint32_t i = 0; i < h->owed_count; i++)
        missing += br_kv_count_unseen_of(kv, theirs, h->owed[i]);
    return missing > 0 ? missing : h->owes_archive && !br_kv_shares_archive(kv, theirs);
}
