/* The actions `revoke` and `unrevoke`, and what each engine knows of them; see state.h. */
#include "base/check.h"
#include "engine/tls/state.h"
#include "sim/scenario/tls/state.h"
#include "sim/scenario/truth.h"

#define NOTE_SIZE_MAX 2048
/* For a refused handshake, a refutation, and the urgent key that follows it. */
#define RENEWING (20 * BRUIT_SECOND)

/* ---- what engines know ---- */

static bool is_in_force(const struct br_tls *tls, const struct br_signed_note *note)
{
    for (uint32_t i = 0; i < tls->note_count; i++)
        if (memcmp(tls->notes[i].id, note->id, sizeof note->id) == 0)
            return tls->notes[i].arrival != 0;
    return false;
}

/* Goes from the newest note back, so that it knows which CRLs are replaced. */
static uint64_t read_notes(const struct br_run *run, uint32_t node, uint32_t *bans)
{
    const struct br_run_tls *tls = run->tls;
    const struct bruit_engine *engine = bruit_sim_engine(run->sim, node);
    uint64_t notes = 0;
    uint32_t lifted = 0, with_crl = 0;
    *bans = 0;
    if (tls->hosts[node].mode == BRUIT_TLS_OFF || engine->tls == NULL)
        return 0;
    for (uint32_t i = tls->note_count; i-- > 0;) {
        const struct br_signed_note *note = &tls->notes[i];
        bool is_replaced = note->is_crl && with_crl >> note->authority & 1;
        if (!is_replaced && !is_in_force(engine->tls, note))
            continue;
        notes |= UINT64_C(1) << i;
        with_crl |= (uint32_t)note->is_crl << note->authority;
        lifted |= note->lifts;
        *bans |= is_replaced ? 0 : note->bans & ~lifted;
    }
    return notes;
}

uint64_t br_tls_notes_of(const struct br_run *run, uint32_t node)
{
    uint32_t bans;
    return read_notes(run, node, &bans);
}

uint32_t br_tls_bans_of(const struct br_run *run, uint32_t node)
{
    uint32_t bans;
    (void)read_notes(run, node, &bans);
    return bans;
}

uint64_t br_tls_notes_signed_by(const struct br_run *run, uint8_t authorities)
{
    uint64_t notes = 0;
    for (uint32_t i = 0; i < run->tls->note_count; i++)
        notes |= (uint64_t)(authorities >> run->tls->notes[i].authority & 1) << i;
    return notes;
}

bool br_tls_is_banned(const struct br_run *run, uint32_t revocations, const struct br_sim_certificate *certificate)
{
    for (uint32_t i = 0; i < run->tls->revocation_count; i++) {
        const struct br_revocation *revocation = &run->tls->revocations[i];
        bool has_name = revocation->ban <= BR_BAN_NAME && revocation->certificate.node == certificate->node;
        if (revocations >> i & 1 && (has_name || revocation->certificate.serial == certificate->serial))
            return true;
    }
    return false;
}

bool br_tls_may_use_earlier_certificate(const struct br_run *run, uint32_t node)
{
    bruit_time renewed_at = run->tls->hosts[node].renewed_at;
    return renewed_at != BRUIT_NEVER && !br_truth_has_lasted(run, renewed_at, RENEWING);
}

void br_tls_find_disputes(struct br_run *run)
{
    struct br_run_tls *tls = run->tls;
    for (uint32_t i = 0; i < tls->note_count; i++)
        for (uint32_t node = 0; node < run->capacity; node++) {
            const struct br_tls_host *host = &tls->hosts[node];
            if (host->mode != BRUIT_TLS_OFF && !(host->provider.trusted >> tls->notes[i].authority & 1))
                tls->disputed |= tls->notes[i].bans | tls->notes[i].lifts;
        }
}

/* ---- signing ---- */

static void write_crl(const struct br_run_tls *tls, struct br_signed_note *note, struct br_writer *w)
{
    uint32_t serials[BR_SIM_CRL_MAX], count = 0;
    for (uint32_t i = 0; i < tls->revocation_count; i++) {
        const struct br_revocation *revocation = &tls->revocations[i];
        if (revocation->ban != BR_BAN_CRL || revocation->is_undone ||
            revocation->certificate.authority != note->authority)
            continue;
        note->bans |= 1u << i;
        serials[count++] = revocation->certificate.serial;
    }
    br_sim_write_crl(w, note->authority, tls->note_count, serials, count, note->id);
}

static void write_order(const struct br_run *run, uint32_t index, struct br_signed_note *note, struct br_writer *w)
{
    const struct br_run_tls *tls = run->tls;
    const struct br_revocation *revocation = &tls->revocations[index];
    uint8_t nonce[BR_ORDER_NONCE_SIZE] = {(uint8_t)tls->note_count}, mark[BRUIT_TLS_MARK_SIZE];
    struct br_order order = {.nonce = br_bytes(nonce, sizeof nonce), .pattern = br_bytes_string(BR_SIM_TLS_PATTERN)};
    br_store_u64(nonce + 8, run->scenario->config.seed); /* so that the IDs come in any order */
    br_sim_key_mark(revocation->certificate.serial, mark);
    if (revocation->is_undone) {
        note->lifts = 1u << index;
        order.lift = BR_LIFT_ALL;
        order.lifted = br_bytes(tls->notes[revocation->note].id, sizeof note->id);
    } else {
        note->bans = 1u << index;
        if (revocation->ban != BR_BAN_KEY)
            order.name = bruit_sim_name(run->sim, revocation->certificate.node);
        order.marks = br_bytes(mark, revocation->ban == BR_BAN_NAME ? 0 : sizeof mark);
    }
    br_sim_write_order(w, note->authority, &order, note->id);
}

/*
 * Signs what the revocation has become, and gives the note to `taker`. Returns whether that has taken it. A CRL is of
 * the certificate's authority, and an order of the taker's.
 */
static bool give_note(struct br_run *run, uint32_t index, uint32_t taker)
{
    struct br_run_tls *tls = run->tls;
    const struct br_revocation *revocation = &tls->revocations[index];
    uint8_t bytes[NOTE_SIZE_MAX];
    struct br_writer w;
    BR_ASSERT(tls->note_count < BR_SIGNED_NOTES_MAX);
    struct br_signed_note *note = &tls->notes[tls->note_count++];
    *note = (struct br_signed_note){.is_crl = revocation->ban == BR_BAN_CRL};
    note->authority = note->is_crl ? revocation->certificate.authority : tls->hosts[taker].provider.own.authority;
    br_writer_init(&w, bytes, sizeof bytes);
    if (note->is_crl)
        write_crl(tls, note, &w);
    else
        write_order(run, index, note, &w);
    BR_ASSERT(!w.failed);
    int status =
        bruit_tls_add_note(bruit_sim_engine(run->sim, taker), br_writer_bytes(&w), bruit_sim_clock(run->sim, taker));
    tls->note_count -= status != 0;
    run->nodes[taker].refused += status != 0 && tls->hosts[taker].mode != BRUIT_TLS_OFF;
    br_tls_find_disputes(run);
    return status == 0;
}

/* ---- the actions ---- */

/* The first node behind `by` that can take a request; BRUIT_SIM_NOBODY if none can. */
static uint32_t find_taker(const struct br_run_statement *st)
{
    const struct br_run *run = st->run;
    for (uint32_t node = 0; node < run->count; node++)
        if (br_scenario_has(run->scenario, &st->statement->whom, run->scenario->config.seed, node) &&
            br_run_is_member(run, node) && bruit_sim_condition(run->sim, node) == BRUIT_SIM_RUNNING)
            return node;
    return BRUIT_SIM_NOBODY;
}

/* No promise is made to a revoked member, so only the checks of TLS judge it from now on, also after an `unrevoke`. */
void br_tls_revoke(struct br_run_statement *st, uint32_t node)
{
    struct br_run *run = st->run;
    struct br_run_tls *tls = run->tls;
    uint32_t taker = find_taker(st), index = tls->revocation_count;
    if (taker == BRUIT_SIM_NOBODY)
        return;
    if (index == BR_REVOCATIONS_MAX) {
        br_run_find_line(run, st->statement, BR_OUTCOME_REFUSED, "a run has at most %d revocations",
                         BR_REVOCATIONS_MAX);
        return;
    }
    tls->revocations[tls->revocation_count++] =
        (struct br_revocation){.certificate = br_tls_files_of(run, node)->certificate,
                               .ban = (enum br_ban)st->statement->number,
                               .note = tls->note_count};
    if (give_note(run, index, taker)) {
        st->has_effect = run->nodes[node].is_odd = true;
        run->nodes[node].is_only_copied = false;
        tls->hosts[node].revoked_at = run->changed = br_run_now(run);
    } else {
        tls->revocation_count--;
    }
    /* A group is revoked at once. Else its later members would be told of the earlier ones, and refuse them. */
    if (st->next == st->count || st->nodes[st->next] >= run->count)
        bruit_sim_kick(run->sim, taker);
}

void br_tls_unrevoke(struct br_run_statement *st, uint32_t node)
{
    struct br_run *run = st->run;
    uint32_t taker = find_taker(st), named = bruit_sim_named(run->sim, bruit_sim_name(run->sim, node));
    if (taker == BRUIT_SIM_NOBODY)
        return;
    for (uint32_t i = 0; i < run->tls->revocation_count; i++) {
        struct br_revocation *revocation = &run->tls->revocations[i];
        if (revocation->certificate.node != named || revocation->is_undone)
            continue;
        revocation->is_undone = true;
        revocation->is_undone = give_note(run, i, taker);
        st->has_effect |= revocation->is_undone;
        run->changed = br_run_now(run);
    }
    bruit_sim_kick(run->sim, taker);
}
