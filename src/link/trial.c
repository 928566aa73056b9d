/*
 * Finds out whether the line under a data link is *thin* (docs/internals/decisions/0187-slow-lines.md).
 *
 * In a *trial*, one side sends two records back to back, and the second is padded. The time between their arrivals is
 * what the narrowest part of the line needs for the padding. Distance and queues delay both alike, and a paused reader
 * gets both at once, so neither makes a line look thin. The reader reports that time, so both sides know it.
 *
 * A line that is not thin is *wide*, and counts so until the link ends. So does the line to a member of release 0.7,
 * which confirms our record and does not answer it.
 */
#include "base/check.h"
#include "base/time.h"
#include "link/parts.h"

/* With its head it fits into the first window of TCP. */
#define TRIAL_PADDING 8192
/* A line of 4 Mbit/s needs longer for the padding. */
#define TRIAL_WIDE (15 * BRUIT_MILLISECOND)
/* A kernel may spread its first window over the round trip. A longer round trip probably comes from a queue. */
#define TRIAL_PACING_MAX (45 * BRUIT_MILLISECOND)
/* A longer time comes from a stall, or from a peer that has sent no first record. */
#define TRIAL_TIME_MAX (2 * BRUIT_SECOND)
/* We believe a result for so many times its own length. The first may come from a lost packet or a busy host. */
#define TRIAL_KEPT_FIRST 8
#define TRIAL_KEPT 128

/* The first byte of the frame. We send them in this order, so that nothing comes between the two of a pair. */
enum trial_step { TRIAL_SECOND, TRIAL_RESULT, TRIAL_FIRST, TRIAL_ASK };

void br_link_try(struct br_links *links, struct br_link *link, unsigned channel, enum br_line_way way)
{
    struct br_link_trials *trials = &link->trials;
    BR_ASSERT(channel < links->channel_count);
    if (trials->until[way] > links->core->now)
        return;
    trials->users |= (uint16_t)(1u << channel);
    trials->until[way] = BRUIT_NEVER;
    trials->owed |= (uint8_t)(1u << (way == BR_LINE_OUT ? TRIAL_FIRST : TRIAL_ASK));
    links->may_owe = true;
}

static void end_trial(struct br_links *links, struct br_link *link, enum br_line_way way, bruit_time took)
{
    struct br_link_trials *trials = &link->trials;
    took = br_time_min(took, TRIAL_TIME_MAX);
    bool is_wide = took < TRIAL_WIDE + br_time_min(link->round_trip / 3, TRIAL_PACING_MAX);
    bruit_time kept = took * (trials->took[way] == BRUIT_NEVER ? TRIAL_KEPT_FIRST : TRIAL_KEPT);
    trials->took[way] = is_wide ? 0 : took;
    trials->until[way] = is_wide ? BRUIT_NEVER : br_time_add(links->core->now, kept);
    for (unsigned i = 0; i < links->channel_count && link->stage == BR_LINK_UP; i++)
        if (trials->users >> i & 1 && br_link_has_channel(link, i))
            links->listener->writable(links->context, link->slot, i);
}

size_t br_link_trial_size(const struct br_link *link)
{
    return link->trials.owed == 0 ? 0 : BR_LINK_HEAD_SIZE + TRIAL_PADDING;
}

void br_link_write_trial(struct br_link *link, struct br_writer *w)
{
    static const uint8_t padded[TRIAL_PADDING] = {TRIAL_SECOND};
    struct br_link_trials *trials = &link->trials;
    BR_ASSERT(trials->owed != 0);
    uint8_t small[5] = {0};
    while (!(trials->owed >> small[0] & 1))
        small[0]++;
    trials->owed ^= (uint8_t)(1u << small[0] | (unsigned)(small[0] == TRIAL_FIRST) << TRIAL_SECOND);
    br_store_u32(small + 1, (uint32_t)br_time_min(trials->took[BR_LINE_IN] / BRUIT_MICROSECOND, UINT32_MAX));
    struct bruit_bytes payload = small[0] == TRIAL_SECOND ? br_bytes(padded, sizeof padded) : br_bytes(small, 5);
    br_link_frame_write(w, &(struct br_link_frame){BR_LINK_TRIAL, 0, payload});
    if (!trials->is_understood && small[0] != TRIAL_FIRST) {
        trials->record = (uint32_t)link->sending.count + 1;
        link->receipt = BR_RECEIPT_ASKING;
    }
}

void br_link_take_trial(struct br_links *links, struct br_link *link, struct bruit_bytes payload)
{
    struct br_link_trials *trials = &link->trials;
    trials->is_understood = links->may_owe = true;
    switch (payload.size < 5 ? UINT8_MAX : payload.data[0]) {
    case TRIAL_ASK: trials->owed |= trials->owed >> TRIAL_SECOND & 1 ? 0 : 1u << TRIAL_FIRST; break;
    case TRIAL_FIRST: trials->first_at = links->core->now; break;
    case TRIAL_SECOND:
        trials->owed |= 1u << TRIAL_RESULT;
        end_trial(links, link, BR_LINE_IN, br_time_since(trials->first_at, links->core->now));
        break;
    case TRIAL_RESULT: end_trial(links, link, BR_LINE_OUT, br_load_u32(payload.data + 1) * BRUIT_MICROSECOND); break;
    default: break;
    }
}

void br_link_note_trial_receipt(struct br_links *links, struct br_link *link)
{
    struct br_link_trials *trials = &link->trials;
    if (trials->is_understood || trials->record == 0 || br_link_is_later(trials->record, link->receipted))
        return;
    trials->record = 0;
    end_trial(links, link, BR_LINE_IN, 0);
    end_trial(links, link, BR_LINE_OUT, 0);
}
