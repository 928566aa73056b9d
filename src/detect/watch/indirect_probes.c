/*
 * Whom a watcher asks to confirm a failure (confirm.c). Indirect probers, the *witnesses*, ping and dial the member
 * and report what they find. *Relays* only forward a ping.
 */
#include "base/check.h"
#include "detect/watch/parts.h"
#include "member/pick.h"

/* So many members are asked to relay before we declare a failure. Three at each step are enough for the default
 * window. */
#define RELAYS_WANTED 48
#define RELAYS_A_STEP 3
/* Confirmations that are short of time ask more relays at a step. They share this limit, or a large partition
 * would cause a flood. */
#define RELAYS_IN_HASTE 192
/* We ask our seeds only up to this step, because a whole side of a partition may have the same ones. */
#define SEED_STEPS_MAX 3

static const struct br_watch_prober *find_witness(const struct br_confirm *exam, uint32_t slot)
{
    for (unsigned i = 0; i < exam->witness_count; i++)
        if (exam->witnesses[i].slot == slot)
            return &exam->witnesses[i];
    return NULL;
}

struct witness_choice {
    const struct br_watch *watch;
    const struct br_confirm *exam;
};

static bool fits_witness(const void *context, uint32_t slot)
{
    const struct witness_choice *choice = context;
    const struct br_watch *w = choice->watch;
    return slot != choice->exam->slot && find_witness(choice->exam, slot) == NULL && br_watch_takes_part(w, slot) &&
           br_quorum_admits_prober(w, slot);
}

static bool fits_witness_and_has_answered(const void *context, uint32_t slot)
{
    const struct witness_choice *choice = context;
    return br_quorum_has_direct_answer(choice->watch, slot) && fits_witness(context, slot);
}

static void add_witnesses(struct br_watch *w, struct br_confirm *exam, const struct br_confirm *before,
                          br_pick_fits fits)
{
    uint32_t slots[BR_PROBERS], wanted = BR_PROBERS - (uint32_t)exam->witness_count;
    if (wanted == 0)
        return;
    uint32_t count = br_pick(&w->core->view, &w->rng, wanted, fits, &(struct witness_choice){w, exam}, slots);
    for (uint32_t i = 0; i < count; i++) {
        const struct br_watch_prober *earlier = find_witness(before, slots[i]);
        exam->witnesses[exam->witness_count++] =
            (struct br_watch_prober){.slot = slots[i], .asked_at = earlier != NULL ? earlier->asked_at : w->core->now};
    }
}

/* Keeps the witnesses that still report, and replaces the others. */
static void choose_witnesses(struct br_watch *w, struct br_confirm *exam)
{
    const struct br_confirm before = *exam;
    uint8_t kept = 0;
    for (unsigned i = 0; i < exam->witness_count; i++)
        if (exam->witnesses[i].finding != BR_FOUND_NO_REPORT &&
            exam->witnesses[i].reported_at >= br_confirm_reports_due(w))
            exam->witnesses[kept++] = exam->witnesses[i];
    exam->witness_count = kept;
    /* We prefer members that have answered our sample, because the others may be dead and would never report. */
    if (br_is_large_cluster(w->core) && w->roll.stage == BR_QUORUM_MAJORITY)
        add_witnesses(w, exam, &before, fits_witness_and_has_answered);
    add_witnesses(w, exam, &before, fits_witness);
    exam->asked_at = br_time_max(w->core->now, 1);
    exam->roll = w->roll.stage == BR_QUORUM_MAJORITY ? w->roll.number : 0;
}

/*
 * How many relays to ask at this step. The window of `fast` has few steps, and after a quorum check only one may
 * be left. If there is time, the first step asks none, because the witnesses nearly always settle the matter.
 */
static uint32_t relays_due(const struct br_watch *w, const struct br_confirm *exam)
{
    uint32_t wanted = w->core->view.count < RELAYS_WANTED ? w->core->view.count : RELAYS_WANTED;
    uint32_t left = wanted > exam->relay_place ? wanted - exam->relay_place : 0;
    bruit_time steps = br_time_since(w->core->now + 1, br_confirm_relays_due(w, exam)) / w->step + 1;
    if (exam->steps == 1 && steps > 1)
        return 0;
    uint32_t due = (uint32_t)((left + steps - 1) / steps), most = RELAYS_IN_HASTE / w->exam_count;
    due = due < most ? due : most;
    return due > RELAYS_A_STEP ? due : RELAYS_A_STEP;
}

/*
 * Few members may still reach the subject, and five witnesses easily miss them. So others relay pings in turn,
 * also those that take no part in link monitoring: they cannot report silence, but they can show that a member
 * lives.
 *
 * A witness pings by itself. But one that reports a whole window of silence may only be repeating its member list,
 * which may date from a partition that has healed. So it relays too.
 */
void br_confirm_ask_relays(struct br_watch *w, struct br_confirm *exam)
{
    const struct br_view *view = &w->core->view;
    uint32_t due = relays_due(w, exam);
    for (uint32_t seen = 0, asked = 0; seen < view->count && asked < due; seen++) {
        uint32_t slot = view->order[exam->relay_place++ % view->count];
        const struct br_watch_prober *witness = find_witness(exam, slot);
        if (slot == w->core->self || !br_view_is_live(view, slot) || slot == exam->slot ||
            (witness != NULL && witness->silence < w->window_min) || !br_quorum_admits_prober(w, slot))
            continue;
        br_watch_ping_through(w, exam->slot, slot, br_confirm_seq(w, exam));
        asked++;
    }
}

bool br_confirm_misses_probers(const struct br_confirm *exam)
{
    unsigned reporting = br_confirm_count_probers(exam, BR_FOUND_NOTHING_YET, 0);
    return exam->is_ours && exam->steps > 1 && 4 * reporting < 3 * exam->witness_count;
}

/* If many witnesses are out of reach, so are many random relays. Our seeds we have reached before. */
void br_confirm_ask_seeds(struct br_watch *w, const struct br_confirm *exam)
{
    if (exam->steps <= SEED_STEPS_MAX && br_confirm_misses_probers(exam) && br_tree_is_possible(w))
        (void)br_watch_act(w, (struct br_watch_act){
                                  .kind = BR_WATCH_ASK_SEEDS, .slot = exam->slot, .number = br_confirm_seq(w, exam)});
}

/* A site of a hub reaches no other site. Without its uplinks, it would report each of them as silent. */
void br_confirm_ask_uplinks(struct br_watch *w, const struct br_confirm *exam)
{
    BR_ASSERT(!exam->is_ours);
    for (unsigned i = 0; i < BR_UPLINKS; i++) {
        uint32_t uplink = w->core->view.uplinks.slots[i];
        if (uplink != 0 && uplink != exam->slot)
            br_watch_ping_through(w, exam->slot, uplink, br_confirm_seq(w, exam));
    }
}

static void send_ask(struct br_watch *w, const struct br_confirm *exam, uint32_t witness)
{
    bool has_sign_of_crash = exam->refused_at != 0 || exam->evidence & BRUIT_EVIDENCE_CLOSED;
    br_watch_send(w, (struct br_send){.kind = BR_SEND_WATCH_NOTE,
                                      .slot = witness,
                                      .about = exam->slot,
                                      .seq = exam->number,
                                      .token = br_note_token(BR_NOTE_ASK, has_sign_of_crash)});
}

void br_confirm_ask_probers(struct br_watch *w, struct br_confirm *exam)
{
    BR_ASSERT(exam->is_ours);
    if (exam->asked_at == 0 || (w->roll.stage == BR_QUORUM_MAJORITY && exam->roll != w->roll.number))
        choose_witnesses(w, exam);
    for (unsigned i = 0; i < exam->witness_count; i++)
        if (br_watch_takes_part(w, exam->witnesses[i].slot))
            send_ask(w, exam, exam->witnesses[i].slot);
}

/*
 * In a partial partition, gossip may never bring the suspicion to the suspect, which then cannot refute it. So we
 * tell a witness that reaches the suspect, and ask it once more: at the next ack it passes the suspicion on.
 */
void br_confirm_pass_suspicion_through(struct br_watch *w, const struct br_confirm *exam, uint32_t witness)
{
    BR_ASSERT(find_witness(exam, witness) != NULL);
    if (w->core->view.state[exam->slot] == BRUIT_SUSPECT && br_watch_takes_part(w, witness) &&
        br_watch_act(w, (struct br_watch_act){.kind = BR_WATCH_TELL, .slot = exam->slot, .witness = witness}))
        send_ask(w, exam, witness);
}
