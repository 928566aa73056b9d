/*
 * Finds the cluster again after a restart, through the remembered members (remembered.h, and
 * docs/spec/wire/serf.md section 12.5).
 *
 * A *round* tries each member that we do not know as alive or left. It goes on after a success, because members that
 * restart together would otherwise form islands. Rounds are repeated while we are alone.
 *
 * Members that the first answer does not know are *listed* as failed, with the fate that they had. That must come
 * before the first sync: a minority would otherwise take itself for the whole cluster, and deny the services of the
 * others. Reconnects then go on trying them.
 *
 * Until then they are *presumed* out of reach. We show nothing of that, since most will answer. But our syncs tell it
 * (failed_lists.c), so that a newcomer lists them too.
 *
 * A *former self* is neither awaited, presumed nor listed: usually it has ended, and we have its disk. But the disk may
 * be a copy, so rounds go on trying it until the member table has it.
 *
 * Timers:
 *   attempt   the next attempt, or the next round
 *   listing   lists the unknown members if no answer has come
 */
#include "base/array.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/time.h"
#include "codec/addr.h"
#include "member/reach.h"
#include "module/partition/core.h"
#include "module/search.h"

#include <bruit/event.h>

/* The next attempt starts after this time, even if the previous one has not ended: a dead host answers nothing. */
#define REJOIN_PAUSE (100 * BRUIT_MILLISECOND)
/* Each attempt holds a descriptor. */
#define REJOIN_ATTEMPTS_MAX 32
/* The latest time for the listing. A silent host has had its whole stream_timeout by then. */
#define LISTING_DELAY (10 * BRUIT_SECOND)

struct br_previous {
    struct br_buf *texts;
    struct br_remembered member; /* its name and zone point into `texts`; its age is that at our start */
};

struct br_rejoin {
    struct br_previous *members; /* owned; in the order in which we try them */
    uint32_t count, capacity;
    uint32_t tried_count;   /* in this round */
    uint32_t attempt_count; /* under way */
    uint32_t flags;
    bruit_time started_at;
    bruit_time attempt_at;
    bruit_time listing_at; /* BRUIT_NEVER: it is done */
    bruit_time waited;     /* between the rounds so far */
    bool has_begun, has_joined;
};

/* ------------------------------------------------------------------ the list */

static struct br_rejoin *open_rejoin(struct br_status *s)
{
    if (s->rejoin == NULL && (s->rejoin = br_alloc_new(br_host_alloc(s->host), sizeof *s->rejoin)) != NULL)
        *s->rejoin = (struct br_rejoin){.flags = BRUIT_JOIN_IGNORE_OLD, .started_at = bruit_host_now(s->host)};
    return s->rejoin;
}

void br_rejoin_fini(struct br_status *s)
{
    struct br_alloc *alloc = br_host_alloc(s->host);
    struct br_rejoin *rejoin = s->rejoin;
    if (rejoin == NULL)
        return;
    for (uint32_t i = 0; i < rejoin->count; i++)
        br_buf_drop(alloc, rejoin->members[i].texts);
    br_alloc_free(alloc, rejoin->members, rejoin->capacity * sizeof *rejoin->members);
    br_alloc_free(alloc, rejoin, sizeof *rejoin);
    s->rejoin = NULL;
}

int br_remembered_begin(struct bruit_engine *engine, uint32_t join_flags, bruit_time now)
{
    struct br_status *s = br_status_of(engine);
    BR_ASSERT(s != NULL);
    bruit_host_input(s->host, now);
    if (open_rejoin(s) == NULL)
        return BRUIT_ENOMEM;
    s->rejoin->flags = join_flags;
    return 0;
}

static bool has_our_address(const struct br_status *s, const struct br_remembered *member)
{
    struct bruit_member self = br_host_self(s->host);
    struct bruit_addr ours = br_addr_unmapped(&self.addr), theirs = br_addr_unmapped(&member->addr);
    return br_addr_equal(&ours, &theirs);
}

static bool reserve_previous(struct br_alloc *alloc, struct br_rejoin *rejoin)
{
    struct br_previous *more =
        br_array_reserve(alloc, rejoin->members, &rejoin->capacity, rejoin->count + 1, sizeof *more);
    if (more == NULL)
        return false;
    rejoin->members = more;
    return true;
}

/* The agent's snapshot lists its own member too. Another name at our address is therefore our former name, and we
 * skip it. */
int br_remembered_add(struct bruit_engine *engine, const struct br_remembered *member)
{
    struct br_status *s = br_status_of(engine);
    BR_ASSERT(s != NULL);
    return has_our_address(s, member) ? BRUIT_ECHANGED : br_rejoin_add(s, member);
}

/* Returns the name followed by the zone, or NULL without memory. */
static struct br_buf *copy_name_and_zone(struct br_alloc *alloc, const struct br_remembered *member)
{
    uint8_t bytes[BRUIT_NAME_MAX + BR_REMEMBERED_ZONE_MAX];
    struct br_writer w;
    br_writer_init(&w, bytes, sizeof bytes);
    br_write_bytes(&w, member->name);
    br_write_bytes(&w, member->zone);
    BR_ASSERT(!w.failed);
    return br_buf_new(alloc, br_writer_bytes(&w));
}

int br_rejoin_add(struct br_status *s, const struct br_remembered *member)
{
    BR_ASSERT(member->name.size > 0 && member->name.size <= BRUIT_NAME_MAX);
    struct br_alloc *alloc = br_host_alloc(s->host);
    struct br_rejoin *rejoin = open_rejoin(s);
    if (rejoin == NULL)
        return BRUIT_ENOMEM;
    if (rejoin->has_begun)
        return BRUIT_EBUSY;
    bool is_too_old = member->age > s->options.reconnect_timeout && !br_fate_counts(member->fate);
    bool is_self = br_bytes_equal(member->name, br_host_self(s->host).name);
    is_self |= member->fate.is_own && has_our_address(s, member);
    if (is_self || is_too_old || rejoin->count / 2 >= bruit_host_config(s->host)->members_max)
        return BRUIT_ECHANGED;
    struct br_buf *texts = reserve_previous(alloc, rejoin) ? copy_name_and_zone(alloc, member) : NULL;
    if (texts == NULL)
        return BRUIT_ENOMEM;
    struct br_previous *previous = &rejoin->members[rejoin->count++];
    *previous = (struct br_previous){texts, *member};
    previous->member.name.data = br_buf_bytes(texts).data;
    previous->member.zone.data = br_buf_bytes(texts).data + member->name.size;
    previous->member.fate.is_discounted |= member->fate.is_own;
    if (member->fate.is_own)
        return 0;
    s->is_newcomer = false;
    br_host_tell_search(s->host, BR_SEARCH_BEGUN);
    return 0;
}

static struct br_remembered describe_previous(const struct br_status *s, size_t index)
{
    struct br_remembered member = s->rejoin->members[index].member;
    bruit_time elapsed = br_time_since(s->rejoin->started_at, bruit_host_now(s->host));
    if (member.has_failed)
        member.age = br_time_add(member.age, elapsed);
    if (member.loss_age != 0)
        member.loss_age = br_time_add(member.loss_age, elapsed);
    return member;
}

bool br_rejoin_describe_unlisted(const struct br_status *s, size_t index, struct br_remembered *out)
{
    if (s->rejoin == NULL || s->rejoin->listing_at == BRUIT_NEVER || index >= s->rejoin->count)
        return false;
    *out = describe_previous(s, index);
    return true;
}

/* The member as the member table will have it if it does not turn up. */
static struct br_remembered describe_as_failed(const struct br_status *s, size_t index)
{
    struct br_remembered member = describe_previous(s, index);
    if (!member.has_failed)
        member.fate.cause = BRUIT_CAUSE_SILENT;
    member.has_failed = true;
    return member;
}

/* May this remembered member still run, although the member table does not have it? */
static bool may_run_unseen(const struct br_status *s, const struct br_remembered *member)
{
    uint8_t cause = br_cause_make((enum bruit_cause)member->fate.cause, member->fate.evidence);
    return br_standing_of(BRUIT_DEAD, cause, member->fate.is_discounted) == BR_OUT_OF_REACH &&
           br_roll_find(&s->roll, member->name) == BR_ROLL_NONE;
}

bool br_rejoin_next_presumed(const struct br_status *s, size_t *position, struct br_remembered *out)
{
    while (br_rejoin_describe_unlisted(s, *position, out)) {
        *out = describe_as_failed(s, (*position)++);
        if (may_run_unseen(s, out))
            return true;
    }
    return false;
}

bool br_rejoin_seeks_former_self(const struct br_status *s, struct bruit_bytes name)
{
    for (uint32_t i = 0; s->rejoin != NULL && i < s->rejoin->count; i++)
        if (s->rejoin->members[i].member.fate.is_own && br_bytes_equal(s->rejoin->members[i].member.name, name))
            return true;
    return false;
}

/* Those that were alive go first, and former selves last. The order within each part is random, so a restarted cluster
 * spreads its joins. */
static void order_previous(struct br_status *s, struct br_rejoin *rejoin)
{
    struct br_previous *members = rejoin->members;
    uint32_t placed = 0;
    for (int part = 0; part <= 2; part++)
        for (uint32_t first = placed, i = placed; i < rejoin->count; i++) {
            if ((members[i].member.fate.is_own ? 2 : members[i].member.has_failed) != part)
                continue;
            struct br_previous next = members[i];
            uint32_t place = first + (uint32_t)bruit_host_random_below(s->host, placed - first + 1);
            members[i] = members[placed];
            members[placed++] = members[place];
            members[place] = next;
        }
    BR_ASSERT(placed == rejoin->count);
}

/* ------------------------------------------------------------------ the listing */

static void announce_listing(struct br_status *s, bool has_missed)
{
    br_status_announce_listing(s);
    s->reach.has_just_missed = has_missed;
    br_host_tell_modules(s->host, bruit_member_self(s->roll.engine), BRUIT_CHANGE_EVIDENCE);
    s->reach.has_just_missed = false;
}

static bool was_lost(const struct br_remembered *member)
{
    return member->loss_age != 0 || (member->has_failed && br_fate_counts(member->fate));
}

static void list_unknown_members(struct br_status *s, struct br_rejoin *rejoin)
{
    if (rejoin->listing_at == BRUIT_NEVER)
        return;
    rejoin->listing_at = BRUIT_NEVER;
    bool has_missed = false;
    for (uint32_t i = 0; i < rejoin->count && !rejoin->members[i].member.fate.is_own; i++) {
        struct br_remembered member = describe_as_failed(s, i);
        bool was_alive = !rejoin->members[i].member.has_failed;
        int status = br_status_list_failed(s, &member);
        uint32_t entry = br_roll_find(&s->roll, member.name);
        if (entry != BR_ROLL_NONE && was_lost(&rejoin->members[i].member)) /* a peer may still list it as alive */
            br_reach_note_loss(s, entry, br_time_max(member.age, member.loss_age));
        has_missed |= status == 0 && was_alive;
        if (entry == BR_ROLL_NONE && status == BRUIT_ECHANGED) /* it has left meanwhile */
            br_stored_forget(s, member.name);
        else if (status == 0 && was_alive)
            br_stored_note(s, entry);
    }
    br_reach_review(s);
    br_tally_review(s);
    announce_listing(s, has_missed);
}

void br_rejoin_list_early(struct br_status *s, struct bruit_bytes name)
{
    struct br_remembered member;
    BR_ASSERT(name.size > 0);
    for (size_t i = 0; br_rejoin_describe_unlisted(s, i, &member); i++)
        if (br_bytes_equal(member.name, name)) {
            member = describe_as_failed(s, i);
            (void)br_status_list_failed(s, &member); /* fails if it is listed already, or has left */
        }
}

void br_rejoin_take_fate(struct br_status *s, const struct br_remembered *word)
{
    struct br_remembered member;
    for (size_t i = 0; br_rejoin_describe_unlisted(s, i, &member); i++) {
        if (!br_bytes_equal(member.name, word->name) || word->status_time < member.status_time)
            continue;
        struct br_remembered *kept = &s->rejoin->members[i].member;
        bruit_time elapsed = br_time_since(s->rejoin->started_at, bruit_host_now(s->host));
        bruit_time loss_age = br_time_since(elapsed, br_time_max(word->age, word->loss_age));
        kept->fate.is_discounted |= word->fate.is_discounted;
        kept->loss_age = kept->fate.is_discounted ? 0 : br_time_max(kept->loss_age, loss_age);
    }
}

static bool is_in_company(const struct br_status *s)
{
    return bruit_member_alive_count(s->roll.engine) > 1;
}

void br_rejoin_note_sync(struct br_status *s)
{
    if (s->rejoin != NULL && s->rejoin->listing_at != BRUIT_NEVER && s->rejoin->has_begun && is_in_company(s))
        s->rejoin->listing_at = 0; /* not at once, because a hook must not call the other modules */
}

/* ------------------------------------------------------------------ rounds */

static void on_attempt_ended(void *self, uint32_t number, int error)
{
    struct br_status *s = self;
    struct br_rejoin *rejoin = s->rejoin;
    if (number == BR_ATTEMPT_UNAWAITED)
        return;
    BR_ASSERT(rejoin != NULL);
    BR_ASSERT(number < rejoin->count);
    BR_ASSERT(rejoin->attempt_count > 0);
    const struct br_remembered *member = &rejoin->members[number].member;
    rejoin->attempt_count--;
    rejoin->attempt_at = 0;
    if (error != 0 || !is_in_company(s))
        return;
    rejoin->has_joined = true;
    BR_TRACE(s->tracer, rejoined, .name = member->name, .addr = member->addr);
}

/* Once we have joined, reconnects are enough for the members that had failed, which may be many. */
static bool is_worth_an_attempt(const struct br_status *s, const struct br_remembered *member)
{
    uint32_t entry = br_roll_find(&s->roll, member->name);
    enum bruit_status status =
        entry == BR_ROLL_NONE ? BRUIT_STATUS_NONE : (enum bruit_status)s->roll.entries[entry].status;
    if (member->fate.is_own)
        return entry == BR_ROLL_NONE && br_intents_find(&s->pruned, member->name) == NULL;
    if (entry == BR_ROLL_NONE && s->rejoin->listing_at == BRUIT_NEVER) /* it has left, or was removed */
        return false;
    if (has_our_address(s, member)) /* we would only reach ourselves */
        return false;
    if (!s->rejoin->has_joined)
        return status != BRUIT_STATUS_LEFT;
    return !member->has_failed && (status == BRUIT_STATUS_NONE || status == BRUIT_STATUS_FAILED);
}

static void attempt_rejoin(struct br_status *s, struct br_rejoin *rejoin, uint32_t index)
{
    const struct br_remembered *member = &rejoin->members[index].member;
    struct bruit_join_target target = {.addr = member->addr, .name = member->name};
    uint32_t number = member->fate.is_own ? BR_ATTEMPT_UNAWAITED : index;
    if (number == index || rejoin->waited == 0) /* or a lone member would log it for ever */
        BR_TRACE(s->tracer, rejoining, .name = member->name, .addr = member->addr);
    int status = br_host_attempt_join(s->host, &target, rejoin->flags, on_attempt_ended, number);
    rejoin->attempt_count += status == 0 && number == index;
    rejoin->attempt_at = br_time_add(bruit_host_now(s->host), REJOIN_PAUSE);
}

/*
 * Drops all remembered members but our former selves. Reconnects go on trying the others, which are listed by now. A
 * former self is not listed, so our rounds dial it: for reconnect_timeout, or for as long as we are alone.
 */
static void keep_former_selves(struct br_status *s, struct br_rejoin *rejoin)
{
    bool is_overdue = is_in_company(s) && rejoin->waited >= s->options.reconnect_timeout;
    for (uint32_t i = rejoin->count; i-- > 0;) {
        struct br_previous *previous = &rejoin->members[i];
        if (previous->member.fate.is_own && !is_overdue && is_worth_an_attempt(s, &previous->member))
            continue;
        br_buf_drop(br_host_alloc(s->host), previous->texts);
        *previous = rejoin->members[--rejoin->count];
    }
}

/*
 * Another round may follow, because the network may come up later: after 1, 2, 4, ... seconds, and then once in each
 * retry_interval. Members are given up as late as failed ones are.
 */
static void end_rejoin_round(struct br_status *s, struct br_rejoin *rejoin)
{
    bruit_time interval = bruit_host_config(s->host)->retry_interval;
    list_unknown_members(s, rejoin);
    if (!rejoin->has_joined && !rejoin->members[0].member.fate.is_own) {
        BR_TRACE(s->tracer, rejoin_failed, .count = rejoin->count);
        br_host_tell_search(s->host, rejoin->members[0].member.has_failed ? BR_SEARCH_FUTILE : BR_SEARCH_SILENT);
    }
    if (rejoin->has_joined || is_in_company(s) || rejoin->waited >= s->options.reconnect_timeout)
        keep_former_selves(s, rejoin);
    if (rejoin->count == 0 || interval == 0) {
        br_rejoin_fini(s);
        return;
    }
    bruit_time delay = br_time_min(br_time_max(rejoin->waited, BRUIT_SECOND), interval);
    rejoin->waited = br_time_add(rejoin->waited, delay);
    rejoin->tried_count = 0;
    rejoin->attempt_at = br_time_add(bruit_host_now(s->host), delay);
}

static void continue_rejoin_round(struct br_status *s, struct br_rejoin *rejoin)
{
    rejoin->attempt_at = BRUIT_NEVER;
    if (rejoin->attempt_count == REJOIN_ATTEMPTS_MAX)
        return;
    while (rejoin->tried_count < rejoin->count && !is_worth_an_attempt(s, &rejoin->members[rejoin->tried_count].member))
        rejoin->tried_count++;
    if (rejoin->tried_count < rejoin->count)
        attempt_rejoin(s, rejoin, rejoin->tried_count++);
    else if (rejoin->attempt_count == 0)
        end_rejoin_round(s, rejoin);
}

bruit_time br_rejoin_deadline(const struct br_status *s)
{
    return s->rejoin == NULL || s->leaving ? BRUIT_NEVER : br_time_min(s->rejoin->attempt_at, s->rejoin->listing_at);
}

void br_rejoin_tick(struct br_status *s)
{
    struct br_rejoin *rejoin = s->rejoin;
    bruit_time now = bruit_host_now(s->host);
    if (br_rejoin_deadline(s) > now)
        return;
    if (rejoin->count == 0) {
        br_rejoin_fini(s);
        return;
    }
    if (!rejoin->has_begun) {
        rejoin->has_begun = true;
        rejoin->listing_at = is_in_company(s) ? now : br_time_add(now, LISTING_DELAY); /* a seed may have been faster */
        order_previous(s, rejoin);
    }
    if (rejoin->listing_at <= now)
        list_unknown_members(s, rejoin);
    if (rejoin->attempt_at <= now)
        continue_rejoin_round(s, rejoin);
}
