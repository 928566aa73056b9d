/*
 * Whether we are cut off: member/reach.h says who counts, and this file applies it to the roll.
 *
 * A failure counts until a tally settles it (tally.c). A minority can settle nothing, so a member that is out of reach
 * for cut_off_timeout is *written off*: we answer as if it had ended, and the survivors are a cluster of their own.
 * It may still run, so for whatever could destroy its data we stay a minority
 * (docs/internals/decisions/0096-writing-off.md).
 *
 * Timer: the next review. A change of members asks for one at once, so a list of verdicts costs one pass over the roll.
 */
#include "member/reach.h"

#include "base/check.h"
#include "base/num.h"
#include "base/siphash.h"
#include "base/time.h"
#include "module/hearsay.h"
#include "module/serf/status/core.h"

/* At the end of a cut, about this many members call each one that is still away, and give it this time to answer. */
#define STRAGGLER_CALLS 8
#define STRAGGLER_TIME (2 * BRUIT_SECOND)
/* Members that return to a minority are pinged in batches whose acks fit into a socket's default buffer. */
#define PROOF_BATCH 128
#define PROOF_INTERVAL (100 * BRUIT_MILLISECOND)

enum br_standing br_reach_standing(const struct br_status *s, uint32_t entry)
{
    struct bruit_status_member member;
    if (!s->roll.entries[entry].used)
        return BR_UNCOUNTED;
    br_roll_describe(&s->roll, entry, &member);
    enum bruit_state state = member.status == BRUIT_STATUS_ALIVE    ? BRUIT_ALIVE
                             : member.status == BRUIT_STATUS_FAILED ? BRUIT_DEAD
                                                                    : BRUIT_LEFT;
    bool is_settled = state == BRUIT_ALIVE
                          ? !member.is_self && br_host_is_restarting(s->host, s->roll.entries[entry].node)
                          : s->roll.entries[entry].is_settled;
    if (s->roll.entries[entry].is_refusal_void)
        member.evidence &= ~(uint32_t)BRUIT_EVIDENCE_REFUSED;
    enum br_standing standing = br_standing_of(state, br_cause_make(member.cause, member.evidence), is_settled);
    /* Our own probes may still be answered, by TCP or at another address. But gossip goes to the one that is gone. */
    return standing == BR_REACHED && !member.is_self && br_host_is_address_gone(s->host) ? BR_OUT_OF_REACH : standing;
}

bool br_reach_is_written_off(const struct br_status *s, uint32_t entry)
{
    bruit_time until = s->roll.entries[entry].counts_until;
    return until != 0 && until <= bruit_host_now(s->host) && br_reach_standing(s, entry) == BR_OUT_OF_REACH;
}

struct br_count br_reach_count(const struct br_status *s)
{
    struct br_count count = {0};
    for (uint32_t entry = 0; entry < s->roll.used; entry++) {
        enum br_standing standing = br_reach_standing(s, entry);
        count.reached += standing == BR_REACHED;
        count.total += standing != BR_UNCOUNTED;
        count.written_off += standing == BR_OUT_OF_REACH && br_reach_is_written_off(s, entry);
        count.answered += standing == BR_REACHED && s->roll.entries[entry].has_answered;
    }
    return count;
}

void br_reach_note_total(struct br_status *s, uint32_t unknown)
{
    uint32_t total = br_reach_count(s).total + unknown;
    if (s->reach.total_max < total)
        s->reach.total_max = total;
}

/* ---- losses ---- */

void br_reach_note_loss(struct br_status *s, uint32_t entry, bruit_time age)
{
    struct br_roll_entry *e = &s->roll.entries[entry];
    bruit_time left = br_time_since(age, s->options.cut_off_timeout);
    bruit_time until = br_time_max(br_time_add(bruit_host_now(s->host), left), 1);
    e->counts_until = e->counts_until == 0 ? until : br_time_min(e->counts_until, until);
}

bruit_time br_reach_loss_age(const struct br_status *s, uint32_t entry)
{
    bruit_time until = s->roll.entries[entry].counts_until;
    return until == 0 ? 0 : br_time_since(until, br_time_add(bruit_host_now(s->host), s->options.cut_off_timeout));
}

static void forget_loss(struct br_status *s, uint32_t entry)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    if (e->counts_until == 0 || e->status == BRUIT_STATUS_FAILED || br_reach_standing(s, entry) == BR_OUT_OF_REACH)
        return;
    s->roll.entries[entry].counts_until = 0;
    br_stored_note(s, entry);
}

/* A minority takes anybody's word that the lost are alive. Such word must not begin their time anew. */
void br_reach_member_listed(struct br_status *s, uint32_t entry)
{
    if (!s->reach.is_minority)
        forget_loss(s, entry);
}

/* A member is lost from the roll call that it misses, long before it fails. Returns when the next is written off. */
static bruit_time review_losses(struct br_status *s)
{
    bruit_time next = BRUIT_NEVER;
    for (uint32_t entry = 0; entry < s->roll.used; entry++) {
        const struct br_roll_entry *e = &s->roll.entries[entry];
        if (br_reach_standing(s, entry) != BR_OUT_OF_REACH)
            continue;
        if (e->counts_until == 0) {
            br_reach_note_loss(s, entry, 0);
            br_stored_note(s, entry);
        }
        if (e->counts_until > bruit_host_now(s->host))
            next = br_time_min(next, e->counts_until);
    }
    return next;
}

/*
 * A refusal may be a firewall, so only that of a majority settles a failure. Are we none? Or did the watcher find one
 * only because it leaves lost members out? It asks witnesses among the live, and its view lacks those on our disk.
 */
static bool is_refusal_of_false_majority(const struct br_status *s, uint32_t entry)
{
    struct bruit_status_member member;
    br_roll_describe(&s->roll, entry, &member);
    if (s->roll.entries[entry].is_settled || !(member.evidence & BRUIT_EVIDENCE_REFUSED) ||
        member.cause == BRUIT_CAUSE_CRASHED || member.cause == BRUIT_CAUSE_RESTARTED)
        return false;
    if (s->reach.is_minority)
        return true;
    struct br_count count = br_reach_count(s);
    bool is_sole_survivor = count.reached <= 1; /* its verdict rests on its closed links, not on a majority */
    return !is_sole_survivor && !br_is_majority(count.reached, count.total + 1);
}

void br_reach_member_failed(struct br_status *s, uint32_t entry)
{
    struct br_roll_entry *e = &s->roll.entries[entry];
    BR_ASSERT(e->status == BRUIT_STATUS_FAILED);
    e->is_settled = e->has_announced = br_host_is_restarting(s->host, e->node);
    e->is_beyond_cut = e->has_announced && s->reach.is_cut_off;
    e->is_refusal_void = false;
    e->is_refusal_void = is_refusal_of_false_majority(s, entry);
    br_reach_note_loss(s, entry, 0);
    br_tally_member_failed(s, entry);
}

void br_reach_member_answered(void *self, bruit_node node)
{
    struct br_status *s = self;
    uint32_t entry = br_roll_of_node(&s->roll, node);
    if (entry == BR_ROLL_NONE)
        return;
    forget_loss(s, entry);
    br_tally_member_answered(s, entry);
}

/* ---- the cut ---- */

void br_reach_review_soon(struct br_status *s)
{
    const uint32_t *count = s->roll.count;
    if (s->reach.is_minority || s->reach.is_unsure || s->reach.may_miss_live ||
        br_host_is_address_gone(s->host) || bruit_host_now(s->host) < s->reach.strangers_until ||
        count[BRUIT_STATUS_FAILED] >= count[BRUIT_STATUS_ALIVE])
        s->reach.review_at = 0;
}

bool br_remembered_is_unsure(const struct bruit_engine *engine)
{
    const struct br_status *s = br_status_of(engine);
    return s != NULL && s->reach.is_unsure && !s->leaving;
}

static void set_cut_off(struct br_status *s, bool is_cut_off, const struct br_count *count)
{
    if (is_cut_off == s->reach.is_cut_off)
        return;
    s->reach.is_cut_off = is_cut_off;
    if (is_cut_off)
        BR_TRACE(s->tracer, cut_off, .reached = count->reached, .total = count->total - count->written_off);
    else
        BR_TRACE(s->tracer, cut_ended,
                 .why = s->reach.is_minority ? "it has lasted too long" : "it reaches a majority");
    struct bruit_event event = {.type = BRUIT_EVENT_CUT_OFF, .changes = is_cut_off};
    if (br_host_conclude(s->host, &event) != 0)
        BR_TRACE(s->tracer, event_lost, .name = br_host_self(s->host).name);
    br_host_tell_modules(s->host, bruit_member_self(s->roll.engine), BRUIT_CHANGE_EVIDENCE);
}

/*
 * Members return from a cut one by one, and those that were alone wait for a reconnect. Answers from before they had
 * their chance say nothing of them. Only those whose cut ends with ours share the calls, and none makes many.
 */
static void call_stragglers(struct br_status *s, uint32_t stragglers)
{
    BR_ASSERT(stragglers > 0);
    uint32_t shares = s->reach.minority_size > stragglers ? s->reach.minority_size : stragglers;
    for (uint32_t entry = 0; entry < s->roll.used; entry++)
        if (s->roll.entries[entry].status == BRUIT_STATUS_FAILED && br_reach_standing(s, entry) == BR_OUT_OF_REACH &&
            bruit_host_random_below(s->host, shares) < STRAGGLER_CALLS)
            br_status_reconnect(s, entry);
    br_tally_begin(s, STRAGGLER_TIME);
}

/*
 * A minority takes anybody's word that the lost are alive, and that may be old. So a cut ends only when a majority has
 * answered. Some may answer only through relays: if a round of probes has found no absence, they count too.
 */
static bool awaits_proof(struct br_status *s, const struct br_count *count)
{
    const struct bruit_config *config = bruit_host_config(s->host);
    struct br_reach *reach = &s->reach;
    bruit_time now = bruit_host_now(s->host);
    bool is_due = reach->ask_at <= now;
    uint32_t unproven = 0;
    BR_ASSERT(reach->is_minority || reach->is_unsure);
    bruit_time round = br_time_mul(config->probe_interval, count->total + config->awareness_max);
    if (reach->proof_until == 0)
        reach->proof_until = br_time_add(now, round);
    if (is_due)
        reach->ask_at = br_time_add(now, PROOF_INTERVAL);
    for (uint32_t entry = 0; entry < s->roll.used; entry++) {
        bruit_node node = s->roll.entries[entry].node;
        if (br_reach_standing(s, entry) != BR_REACHED || !br_host_awaits_answer(s->host, node))
            continue;
        if (unproven++ < PROOF_BATCH && is_due)
            br_host_ask_for_answer(s->host, node);
    }
    return now < reach->proof_until && !br_is_majority(count->reached - unproven, count->total);
}

void br_status_set_grace(struct bruit_engine *engine, bruit_time grace)
{
    br_status_of(engine)->grace = grace;
}

/* The default outlasts the time in which a cut goes unnoticed (review_restarts()), and that grows with the window. */
bruit_time br_status_grace(const struct bruit_engine *engine)
{
    const struct br_status *s = br_status_of(engine);
    const struct bruit_config *config = bruit_host_config(s->host);
    uint32_t count = (uint32_t)bruit_member_count(engine);
    bruit_time suspicion = br_num_suspicion_timeout(config->suspicion_mult, count, config->probe_interval);
    return s->grace != BRUIT_NEVER ? s->grace : br_time_max(suspicion, 2 * config->watch_window);
}

/*
 * A member that fails in an announced restart does not count, but only the cut may have kept its successor from us.
 * Readers must not take it for gone then, nor must our own successor or a newcomer. A cut is noticed late, so failures
 * of the last grace count too. Services turn critical after that time, and a cut must not bring them back.
 */
static void review_restarts(struct br_status *s, bool is_cut_off)
{
    bruit_time grace = br_status_grace(s->roll.engine);
    bool has_cut_begun = is_cut_off && !s->reach.is_cut_off;
    for (uint32_t entry = 0; entry < s->roll.used && (has_cut_begun || !is_cut_off); entry++) {
        struct br_roll_entry *e = &s->roll.entries[entry];
        if (!e->used || e->status != BRUIT_STATUS_FAILED)
            continue;
        bool is_recent = e->has_announced && br_time_since(e->leave_time, bruit_host_now(s->host)) < grace;
        bool is_beyond_cut = is_cut_off && (e->is_beyond_cut || is_recent);
        if (is_beyond_cut != e->is_beyond_cut)
            br_stored_note(s, entry);
        e->is_beyond_cut = is_beyond_cut;
    }
}

bool br_status_is_never_cut_off(const struct bruit_engine *engine)
{
    const struct br_status *s = br_status_of(engine);
    return s != NULL && s->options.cut_off_timeout == 0;
}

bool br_status_is_beyond_cut(const struct bruit_engine *engine, struct bruit_bytes name)
{
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL || !s->reach.is_cut_off ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    return entry != BR_ROLL_NONE && s->roll.entries[entry].status == BRUIT_STATUS_FAILED &&
           s->roll.entries[entry].is_beyond_cut;
}

/* The size of the cluster by a minority's report, less the members that have left since. */
static uint32_t total_with_strangers(const struct br_status *s)
{
    uint32_t left = s->roll.count[BRUIT_STATUS_LEFT] + s->reach.pruned_since_report, before = s->reach.left_at_report;
    uint32_t gone = left > before ? left - before : 0;
    return s->reach.total_with_strangers > gone ? s->reach.total_with_strangers - gone : 0;
}

static uint32_t count_restarting(const struct br_status *s)
{
    uint32_t count = 0;
    for (uint32_t entry = 0; entry < s->roll.used; entry++)
        count += s->roll.entries[entry].status == BRUIT_STATUS_ALIVE && s->roll.entries[entry].used &&
                 br_reach_standing(s, entry) == BR_UNCOUNTED;
    return count;
}

/* We list as many members as the report had, and have a majority among them. Our own count is then enough. */
static bool have_strangers_become_known(const struct br_status *s, uint32_t reached)
{
    uint32_t total = total_with_strangers(s), rivals = br_host_rival_heard_at(s->host) != 0 || s->reach.has_rivals;
    return s->roll.count[BRUIT_STATUS_ALIVE] + s->roll.count[BRUIT_STATUS_FAILED] >= total &&
           br_is_majority(reached, total + rivals);
}

static void follow_count(struct br_status *s, const struct br_count *count, bool is_minority, bool is_cut_off)
{
    struct br_reach *reach = &s->reach;
    bool has_majority_returned = reach->is_minority && !is_minority;
    bool has_ended = has_majority_returned || (reach->is_cut_off && !is_cut_off);
    uint32_t stragglers = count->total - count->reached - (is_minority ? count->written_off : 0);
    if ((is_minority && !reach->is_minority) || (is_cut_off && !reach->is_cut_off))
        reach->since = bruit_host_now(s->host);
    if (has_ended && stragglers > 0)
        call_stragglers(s, stragglers);
    if (has_ended)
        br_host_review_cut(s->host);
    review_restarts(s, is_cut_off);
    reach->is_minority = is_minority;
    for (uint32_t entry = 0; entry < s->roll.used && !is_minority; entry++)
        forget_loss(s, entry);
    set_cut_off(s, is_cut_off, count);
}

void br_reach_review(struct br_status *s)
{
    struct br_reach *reach = &s->reach;
    bruit_time now = bruit_host_now(s->host);
    if (s->leaving) { /* we no longer count ourselves, and others cease to answer us: the last judgement stands */
        reach->review_at = BRUIT_NEVER;
        return;
    }
    bruit_time next_write_off = review_losses(s);
    struct br_count count = br_reach_count(s);
    /* The strangers have come, so that report is over. One that is away for a restart is no stranger either. */
    if (now < reach->strangers_until && (count.reached + count_restarting(s) >= total_with_strangers(s) ||
                                         have_strangers_become_known(s, count.reached)))
        reach->strangers_until = 0;
    bool is_minority = count.total > 0 && !br_is_majority(count.reached, count.total);
    bool was_minority = reach->is_minority || reach->is_unsure;
    bool is_unproven = !is_minority && was_minority && count.total > 0 && awaits_proof(s, &count);
    reach->is_unsure &= is_unproven;
    if (reach->is_unsure) {
        reach->review_at = reach->ask_at;
        return;
    }
    if (!is_unproven)
        reach->proof_until = 0;
    if (is_minority)
        reach->minority_size = count.reached;
    bool is_cut_off = is_minority ? !br_is_majority(count.reached, count.total - count.written_off)
                                  : is_unproven && reach->is_cut_off;
    reach->may_miss_live &= count.reached < s->roll.count[BRUIT_STATUS_ALIVE];
    reach->review_at = is_cut_off ? next_write_off : BRUIT_NEVER;
    if (is_unproven)
        reach->review_at = br_time_min(reach->review_at, reach->ask_at);
    follow_count(s, &count, is_minority || is_unproven, is_cut_off);
}

void bruit_reach_get(const struct bruit_engine *engine, struct bruit_reach *out)
{
    const struct br_status *s = br_status_of(engine);
    *out = (struct bruit_reach){0};
    if (s == NULL)
        return;
    struct br_count count = br_reach_count(s);
    out->reached = count.reached;
    out->total = count.total - count.written_off;
    out->is_cut_off = s->reach.is_cut_off;
    out->since = out->is_cut_off ? s->reach.since : 0;
}

bool bruit_is_cut_off(const struct bruit_engine *engine)
{
    const struct br_status *s = br_status_of(engine);
    return s != NULL && s->reach.is_cut_off;
}

bool bruit_status_is_out_of_reach(const struct bruit_engine *engine, struct bruit_bytes name)
{
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    return entry != BR_ROLL_NONE && br_reach_standing(s, entry) == BR_OUT_OF_REACH;
}

bool br_status_is_written_off(const struct bruit_engine *engine, struct bruit_bytes name)
{
    const struct br_status *s = br_status_of(engine);
    uint32_t entry = s == NULL ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    return entry != BR_ROLL_NONE && br_reach_is_written_off(s, entry);
}

/*
 * A failure is kept for as long as it counts. A minority that forgot the others, even before it knew that it is one,
 * would take itself for the cluster and delete what they own. An engine that carries only Serf's modules has nothing to
 * delete, and forgets as Serf does. A member that may have restarted beyond the cut matters only to readers, and so
 * only until `cut_off_timeout`.
 */
bool br_reach_must_remember(const struct br_status *s, uint32_t entry)
{
    const struct br_roll_entry *e = &s->roll.entries[entry];
    bool may_have_restarted = s->reach.is_cut_off && e->status == BRUIT_STATUS_FAILED && e->is_beyond_cut;
    return br_host_has_capabilities(s->host) && (may_have_restarted || br_reach_standing(s, entry) == BR_OUT_OF_REACH);
}

/* Without room the member is forgotten altogether, as in Serf. */
void br_reach_note_pruned(struct br_status *s, uint32_t entry)
{
    s->reach.pruned_since_report++;
    const struct br_roll_entry *e = &s->roll.entries[entry];
    struct bruit_member member = {.incarnation = e->copy == NULL ? 0 : e->copy->incarnation};
    BR_ASSERT(e->used);
    uint64_t ltime = e->status_time <= UINT32_MAX ? e->status_time : 0;
    if (e->copy != NULL || bruit_member_get(s->roll.engine, e->node, &member) == 0)
        (void)br_intents_put(&s->pruned, br_roll_name(&s->roll, entry), true, ltime << 32 | member.incarnation,
                             bruit_host_now(s->host));
    br_status_arm_timers(s);
}

bool br_reach_recall(const void *self, struct bruit_bytes name, struct br_former *out)
{
    const struct br_status *s = self;
    const struct br_intent *pruned = s->pruned.count == 0 ? NULL : br_intents_find(&s->pruned, name);
    if (pruned != NULL && br_roll_find(&s->roll, name) == BR_ROLL_NONE) {
        *out = (struct br_former){.incarnation = (uint32_t)pruned->time};
        return true;
    }
    uint32_t entry = br_roll_kept(&s->roll) == 0 ? BR_ROLL_NONE : br_roll_find(&s->roll, name);
    if (entry == BR_ROLL_NONE || !br_roll_is_kept(&s->roll, entry))
        return false;
    const struct br_roll_copy *copy = s->roll.entries[entry].copy;
    struct bruit_status_member member;
    br_roll_describe(&s->roll, entry, &member);
    /* In a large cluster a failure still counts when the view forgets it. But witnesses speak for a majority. */
    bool may_run = br_reach_standing(s, entry) != BR_UNCOUNTED && !(member.evidence & BRUIT_EVIDENCE_WITNESSED);
    *out = (struct br_former){copy->incarnation, copy->life, may_run};
    return true;
}

/* A minority has told us of members that we do not know. They matter only while we have no majority with them. */
bool br_reach_may_strangers_win(const struct br_status *s, uint32_t rivals)
{
    if (bruit_host_now(s->host) >= s->reach.strangers_until)
        return false;
    struct br_count count = br_reach_count(s);
    uint32_t total = total_with_strangers(s);
    return count.reached < total && !br_is_majority(count.reached, total + rivals);
}

/*
 * A host that returns late tells of its lost members for ever, so the doubt must be about those alone. The filter needs
 * no memory, and errs only by keeping the values of some other owner too.
 */
static void find_disputed_bits(const struct br_status *s, struct bruit_bytes name, size_t *word, uint64_t *bits)
{
    uint64_t hash = br_siphash13(s->intents.key, name);
    *word = (size_t)(hash >> 18) % (sizeof s->reach.disputed_names / sizeof s->reach.disputed_names[0]);
    *bits = UINT64_C(1) << (hash & 63) | UINT64_C(1) << (hash >> 6 & 63) | UINT64_C(1) << (hash >> 12 & 63);
}

void br_reach_note_disputed(struct br_status *s, struct bruit_bytes name)
{
    size_t word;
    uint64_t bits;
    find_disputed_bits(s, name, &word, &bits);
    s->reach.disputed_names[word] |= bits;
}

bool br_reach_is_disputed(const struct br_status *s, struct bruit_bytes name)
{
    size_t word;
    uint64_t bits;
    find_disputed_bits(s, name, &word, &bits);
    return (s->reach.disputed_names[word] & bits) == bits;
}

/* Such a member is not listed, but we know that it has left. */
static bool is_pruned(const struct br_status *s, struct bruit_bytes name)
{
    const struct br_intent *pruned = name.size > 0 && s->pruned.count > 0 ? br_intents_find(&s->pruned, name) : NULL;
    return pruned != NULL && pruned->is_leave;
}

bool br_status_is_pruned(const struct bruit_engine *engine, struct bruit_bytes name)
{
    const struct br_status *s = br_status_of(engine);
    return s != NULL && is_pruned(s, name);
}

static bool keeper_is_dismissed(const void *self, bruit_node node)
{
    const struct br_status *s = self;
    uint32_t entry = br_roll_of_node(&s->roll, node);
    if (entry == BR_ROLL_NONE)
        return is_pruned(s, bruit_member_name(s->roll.engine, node));
    return s->roll.entries[entry].status == BRUIT_STATUS_LEAVING || s->roll.entries[entry].status == BRUIT_STATUS_LEFT;
}

static bool keeper_is_settled(const void *self, bruit_node node)
{
    const struct br_status *s = self;
    uint32_t entry = br_roll_of_node(&s->roll, node);
    return entry == BR_ROLL_NONE || br_reach_standing(s, entry) == BR_UNCOUNTED || br_reach_is_written_off(s, entry);
}

static bool keeper_is_minority(const void *self)
{
    const struct br_status *s = self;
    return s->reach.is_cut_off;
}

const struct br_count_keeper br_reach_keeper = {keeper_is_dismissed, keeper_is_settled, keeper_is_minority};

/* With probes alone, an isolated member fails the others one by one, and is not yet a minority at the first of them. */
bool bruit_status_is_in_doubt(const struct bruit_engine *engine, struct bruit_bytes name)
{
    const struct br_status *s = br_status_of(engine);
    struct bruit_status_member member;
    if (s == NULL)
        return false;
    bool may_be_beyond_cut =
        s->reach.is_minority || (name.size > 0 && br_reach_is_disputed(s, name) && br_reach_may_strangers_win(s, 0));
    if (bruit_status_find(engine, name, &member) != 0)
        return !is_pruned(s, name) && may_be_beyond_cut;
    if (member.status != BRUIT_STATUS_FAILED || member.cause == BRUIT_CAUSE_CRASHED)
        return false;
    bool has_acks = bruit_host_config(s->host)->detector == BRUIT_DETECTOR_SWIM;
    if (may_be_beyond_cut || !has_acks || member.evidence & BRUIT_EVIDENCE_WITNESSED)
        return may_be_beyond_cut;
    return bruit_status_is_out_of_reach(engine, name);
}
