/*
 * Settles failures. A failure counts towards a partition until a majority has answered us after it, which proves that
 * we did not lose the majority with it (docs/internals/decisions/0095-majority-by-sample.md).
 *
 * A *tally* collects these answers. It begins with a failure, and pings a sample of the members at once, so that the
 * next failure finds this one settled. Answers to probes count too: they may come by TCP or through a relay.
 *
 * Timer: the next sample. The pause doubles each time, so a tally that cannot succeed costs few pings.
 */
#include "base/check.h"
#include "module/partition/core.h"
#include "module/search.h"

/* In a smaller cluster, the sample is everybody. */
#define SAMPLE_SIZE 32
/* Up to so many pings count as a random sample. Later ones go again to members that have not answered, so we then
 * need answers from a real majority. */
#define SAMPLED_MAX (4 * SAMPLE_SIZE)
/* The least time between two tallies. The failures of a lost zone arrive in many packets, which must not cause a
 * sample each. */
#define TALLY_INTERVAL (100 * BRUIT_MILLISECOND)
/* In a mass failure we delay the sample by this time, in which the other failures arrive. An earlier one would
 * ping dead members, and settle only the first failures. */
#define MASS_FAILURE_TIME (2 * BRUIT_SECOND)

static bool has_acks(const struct br_status *s)
{
    return bruit_host_config(s->host)->detector == BRUIT_DETECTOR_SWIM;
}

/* An engine that carries only Serf's modules and does not watch sends what Serf does. */
static bool sends_samples(const struct br_status *s)
{
    return has_acks(s) && (br_host_has_capabilities(s->host) || bruit_host_config(s->host)->watch != BRUIT_WATCH_OFF);
}

static bool is_unsettled(const struct br_status *s, uint32_t entry)
{
    return s->roll.entries[entry].status == BRUIT_STATUS_FAILED && br_reach_standing(s, entry) == BR_OUT_OF_REACH &&
           !(s->reach.is_minority && br_reach_is_written_off(s, entry));
}

void br_tally_begin(struct br_status *s, bruit_time delay)
{
    struct br_tally *tally = &s->tally;
    for (uint32_t entry = 0; entry < s->roll.used; entry++)
        s->roll.entries[entry].has_answered = false;
    bruit_time earliest = tally->asked > 0 ? br_time_add(tally->since, TALLY_INTERVAL) : 0;
    bruit_time since = br_time_max(br_time_add(bruit_host_now(s->host), delay), earliest);
    *tally = (struct br_tally){.since = since, .sample_at = sends_samples(s) ? since : BRUIT_NEVER, .answers_owed = 1};
}

void br_tally_member_failed(struct br_status *s, uint32_t entry)
{
    if (s->tally.answers_owed == 0 && is_unsettled(s, entry))
        br_tally_begin(s, br_host_is_mass_failure(s->host) ? MASS_FAILURE_TIME : 0);
}

/*
 * Settles the failures up to `until`. Returns true if later ones still count.
 *
 * If we are a minority that has outlasted cut_off_timeout, the answers prove only a majority of our own side. We
 * then write the member off, but keep counting it for all that could destroy its data.
 */
static bool settle_failures(struct br_status *s, bruit_time until)
{
    bool has_later = false;
    for (uint32_t entry = 0; entry < s->roll.used; entry++) {
        struct br_roll_entry *e = &s->roll.entries[entry];
        if (!is_unsettled(s, entry))
            continue;
        if (e->leave_time > until) {
            has_later = true;
            continue;
        }
        if (s->reach.is_minority)
            br_reach_note_loss(s, entry, s->options.cut_off_timeout);
        else
            e->is_settled = true;
        br_stored_note(s, entry);
        br_host_tell_dismissal(s->host, br_roll_name(&s->roll, entry));
    }
    return has_later;
}

/*
 * How many others must answer. More than half of all is a proof. So is a sample that exceeds their share by a margin:
 * one half of a cluster gets 24 answers of 32 in one tally of 300, and a smaller side hardly ever.
 */
static uint32_t answers_needed(const struct br_status *s, const struct br_count *count)
{
    uint32_t total = count->total - (s->reach.is_minority ? count->written_off : 0);
    uint32_t asked = s->tally.asked, all = total / 2;
    if (asked < SAMPLE_SIZE || asked > SAMPLED_MAX || count->reached <= asked)
        return all;
    uint64_t of_sample = (uint64_t)asked * total / 2 / count->reached + asked / 8 + 4;
    return of_sample < all ? (uint32_t)of_sample : all;
}

static void count_tally(struct br_status *s)
{
    struct br_count count = br_reach_count(s);
    uint32_t needed = answers_needed(s, &count);
    s->tally.answers_owed = count.answered < needed ? needed - count.answered : 0;
    if (s->tally.answers_owed > 0)
        return;
    s->tally.sample_at = BRUIT_NEVER;
    /* While we are cut off, answers settle nothing: if the partition has moved, they come from both of its sides. */
    if (!s->reach.is_cut_off && settle_failures(s, s->tally.since))
        br_tally_begin(s, 0);
}

/* An answer through a relay counts too: it keeps its member from failing, so that member is on our side. */
void br_tally_member_answered(struct br_status *s, uint32_t entry)
{
    struct br_roll_entry *e = &s->roll.entries[entry];
    if (s->tally.answers_owed == 0 || e->has_answered || bruit_host_now(s->host) < s->tally.since)
        return;
    e->has_answered = true;
    if (--s->tally.answers_owed == 0)
        count_tally(s);
}

/* Draws at random among the `unheard` members, because neighbours in the member table may share a zone. */
static void ping_sample(struct br_status *s, uint32_t unheard)
{
    uint32_t wanted = s->tally.asked < SAMPLED_MAX ? SAMPLE_SIZE : SAMPLED_MAX;
    for (uint32_t entry = 0; entry < s->roll.used && wanted > 0 && unheard > 0; entry++) {
        const struct br_roll_entry *e = &s->roll.entries[entry];
        if (br_reach_standing(s, entry) != BR_REACHED || e->has_answered || br_status_is_self(s, entry))
            continue;
        if (wanted >= unheard || bruit_host_random_below(s->host, unheard) < wanted) {
            br_host_census_ping(s->host, e->node);
            s->tally.asked++;
            wanted--;
        }
        unheard--;
    }
}

void br_tally_tick(struct br_status *s)
{
    struct br_tally *tally = &s->tally;
    bruit_time now = bruit_host_now(s->host);
    if (tally->sample_at > now)
        return;
    BR_ASSERT(tally->answers_owed > 0);
    tally->sample_at = BRUIT_NEVER;
    if (s->reach.is_cut_off || s->leaving) { /* the end of the partition begins another tally */
        tally->answers_owed = 0;
        return;
    }
    struct br_count count = br_reach_count(s);
    ping_sample(s, count.reached > count.answered ? count.reached - count.answered - 1 : 0);
    bruit_time pause = br_time_max(bruit_host_config(s->host)->probe_timeout, TALLY_INTERVAL);
    tally->sample_at = br_time_add(now, br_time_max(br_time_since(tally->since, now), pause));
    count_tally(s);
}

/* Heartbeats have no acks to count, but all members behind a partition fail within seconds. So with them, a
 * failure is settled if we are not cut off a reap_interval later. */
void br_tally_review(struct br_status *s)
{
    if (s->roll.count[BRUIT_STATUS_FAILED] == 0)
        return;
    if (has_acks(s) && s->tally.answers_owed == 0 && settle_failures(s, 0))
        br_tally_begin(s, 0);
    else if (has_acks(s) && s->tally.answers_owed > 0)
        count_tally(s); /* Members may have left, so that the answers so far are enough. */
    else if (!has_acks(s) && !s->reach.is_cut_off)
        (void)settle_failures(s, br_time_since(s->options.reap_interval, bruit_host_now(s->host)));
}
