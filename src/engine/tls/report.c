/*
 * What a member tells about its TLS: to the agent (engine/tls/view.h), and to other members (codec/tls/report.h).
 *
 * A revocation bans a public key, and the host that has it may be switched off, or lie. So each member remembers the
 * keys of its latest peers. A CRL has no names, so the same table tells which failed member it lists.
 */
#include "codec/tls/report.h"

#include "base/siphash.h"
#include "member/pick.h"
#include "engine/tls/state.h"
#include "engine/tls/view.h"

#include <bruit/status.h>

/* ---- trials: only a handshake shows all that would make members refuse each other ---- */

static void begin_trial(struct br_tls *tls, uint64_t id)
{
    struct br_tls_trial *trial = &tls->trial;
    uint32_t slots[BR_TRIAL_VISITS];
    memmove(trial->ids + 1, trial->ids, (BR_TRIAL_IDS - 1) * sizeof id);
    trial->ids[0] = id;
    trial->count = br_pick(&tls->core->view, &tls->rng, BR_TRIAL_VISITS, br_is_other_live, tls->core, slots);
    for (uint32_t i = 0; i < trial->count; i++) {
        uint32_t place = tls->tunnel_count;
        br_tunnel_visit(tls, slots[i]);
        trial->numbers[i] = place < tls->tunnel_count ? tls->tunnels[place]->number : 0; /* without memory it fails */
    }
}

static void pass_trial_visit(struct br_tls_trial *trial, uint32_t number)
{
    for (uint32_t i = 0; i < trial->count; i++)
        if (trial->numbers[i] == number)
            trial->numbers[i] = trial->numbers[--trial->count];
}

static bool is_trial_running(const struct br_tls *tls)
{
    for (uint32_t i = 0; i < tls->trial.count; i++) {
        const struct br_tunnel *tunnel = br_tunnel_find(tls, tls->trial.numbers[i]);
        if (tunnel != NULL && tunnel->stage != BR_TUNNEL_ENDING)
            return true;
    }
    return false;
}

/* Returns the flags for the trial that a question asks for, and begins it if it is new. */
static uint8_t answer_trial(struct br_tls *tls, const uint8_t *mark)
{
    static const uint8_t zeros[BR_TRIAL_ID_AT] = {0};
    uint64_t id = br_load_u64(mark + BR_TRIAL_ID_AT);
    if (id == 0 || memcmp(mark, zeros, sizeof zeros) != 0 || is_trial_running(tls))
        return 0;
    for (size_t i = 0; i < BR_TRIAL_IDS; i++)
        if (tls->trial.ids[i] == id)
            return tls->trial.count == 0 ? BR_REPORT_TRIAL_PASSED : BR_REPORT_TRIAL_FAILED;
    begin_trial(tls, id);
    return 0;
}

/* ---- the keys of peers ---- */

static uint64_t hash_peer_name(struct bruit_bytes name)
{
    return br_siphash13_salted(0, name) | 1; /* 0 is a free place */
}

static uint64_t hash_folded_name(struct bruit_bytes name)
{
    uint8_t folded[BRUIT_NAME_MAX];
    size_t size = name.size < sizeof folded ? name.size : sizeof folded;
    for (size_t i = 0; i < size; i++)
        folded[i] = br_tls_fold_name_byte(name.data[i]);
    return hash_peer_name(br_bytes(folded, size));
}

void br_report_fini(struct br_tls *tls)
{
    for (size_t place = 0; place < BR_TLS_SEEN_MAX; place++)
        br_buf_drop(&tls->core->alloc, tls->seen[place].marks);
}

/* The latest peer comes first, and the last is forgotten. */
void br_report_note_peer(const struct br_tunnel *tunnel)
{
    struct br_seen_peer peer = {.name_hash = hash_peer_name(br_buf_bytes(tunnel->name))}, *seen = tunnel->tls->seen;
    size_t place = 0;
    BR_ASSERT(tunnel->peer.marks.size >= sizeof peer.key);
    pass_trial_visit(&tunnel->tls->trial, tunnel->number);
    peer.folded_hash = hash_folded_name(br_buf_bytes(tunnel->name));
    memcpy(peer.key, tunnel->peer.marks.data, sizeof peer.key);
    peer.is_administrator =
        br_tls_pattern_admits(br_bytes_string(BRUIT_TLS_ADMIN_URI), tunnel->peer.names, br_buf_bytes(tunnel->name));
    while (place + 1 < BR_TLS_SEEN_MAX && seen[place].name_hash != 0 &&
           (seen[place].name_hash != peer.name_hash || memcmp(seen[place].key, peer.key, sizeof peer.key) != 0))
        place++;
    br_buf_drop(&tunnel->tls->core->alloc, seen[place].marks);
    peer.marks = br_buf_new(&tunnel->tls->core->alloc, tunnel->peer.marks);
    memmove(seen + 1, seen, place * sizeof *seen);
    seen[0] = peer;
}

bool br_report_knows_peer(const struct br_tunnel *tunnel)
{
    const struct br_tls *tls = tunnel->tls;
    uint64_t name_hash = hash_peer_name(br_buf_bytes(tunnel->name));
    for (const struct br_seen_peer *peer = tls->seen; peer < tls->seen + BR_TLS_SEEN_MAX; peer++)
        if (peer->name_hash == name_hash && memcmp(peer->key, tunnel->peer.marks.data, sizeof peer->key) == 0)
            return true;
    return false;
}

static bool has_other_name(const struct br_tls *tls, uint64_t folded_hash, const uint8_t *key)
{
    for (const struct br_seen_peer *other = tls->seen; other < tls->seen + BR_TLS_SEEN_MAX; other++)
        if (other->folded_hash != 0 && other->folded_hash != folded_hash &&
            memcmp(other->key, key, sizeof other->key) == 0)
            return true;
    return false;
}

static struct bruit_bytes list_seen_keys(struct br_tls *tls, struct bruit_bytes name, const uint8_t *asked_key,
                                         uint8_t buffer[BR_REPORT_SEEN_MAX * BR_REPORT_SEEN_SIZE])
{
    uint64_t folded_hash = hash_folded_name(name);
    struct br_writer w;
    for (uint32_t i = 0; i < tls->tunnel_count; i++) /* a link may be older than all that is remembered */
        if (tls->tunnels[i]->stage == BR_TUNNEL_OPEN && br_tls_names_equal(br_buf_bytes(tls->tunnels[i]->name), name))
            br_report_note_peer(tls->tunnels[i]);
    br_writer_init(&w, buffer, (size_t)BR_REPORT_SEEN_MAX * BR_REPORT_SEEN_SIZE);
    if (has_other_name(tls, folded_hash, asked_key)) {
        br_write_bytes(&w, br_bytes(asked_key, BRUIT_TLS_MARK_SIZE));
        br_write_u8(&w, BR_SEEN_SHARED);
    }
    /* Banned keys come last, so that the repeat of a revocation finds those that had no room. */
    for (int is_banned = 0; is_banned <= 1; is_banned++)
        for (const struct br_seen_peer *peer = tls->seen; peer < tls->seen + BR_TLS_SEEN_MAX; peer++)
            if (peer->folded_hash == folded_hash && br_writer_room(&w) > 0 &&
                br_bans_cover_marks(tls, br_bytes(peer->key, sizeof peer->key)) == is_banned) {
                br_write_bytes(&w, br_bytes(peer->key, sizeof peer->key));
                br_write_u8(&w, (uint8_t)((has_other_name(tls, folded_hash, peer->key) ? BR_SEEN_SHARED : 0) |
                                          (peer->is_administrator ? BR_SEEN_ADMINISTRATOR : 0)));
            }
    return br_writer_bytes(&w);
}

static bool was_last_seen_banned(const struct br_tls *tls, struct bruit_bytes name)
{
    uint64_t name_hash = hash_peer_name(name);
    for (const struct br_seen_peer *peer = tls->seen; peer < tls->seen + BR_TLS_SEEN_MAX; peer++)
        if (peer->name_hash == name_hash)
            return br_bans_cover_marks(tls, br_buf_bytes(peer->marks));
    return false;
}

/* ---- our own standing (docs/internals/decisions/0109-shut-out.md) ---- */

/* Members that were revoked together still admit each other, so in a minority only a peer from beyond it counts. */
static bool does_admission_count(const struct br_tunnel *tunnel)
{
    const struct br_view *view = &tunnel->tls->core->view;
    uint32_t slot = br_view_find_text(view, br_buf_bytes(tunnel->name));
    return slot == 0 || !br_view_is_live(view, slot) || !bruit_is_cut_off(tunnel->tls->engine);
}

void br_report_note_admission(const struct br_tunnel *tunnel)
{
    if (tunnel->tls->is_told_revoked && does_admission_count(tunnel))
        tunnel->tls->is_told_revoked = false;
}

/* A peer that has told us without a proof may have missed an undo. Then the others keep their connections with us. */
bool bruit_tls_is_revoked(const struct bruit_engine *engine)
{
    const struct br_tls *tls = engine->tls;
    if (tls == NULL || !(tls->is_banned || tls->is_told_revoked) || tls->mode < BRUIT_TLS_SEND)
        return false;
    for (uint32_t i = 0; i < tls->tunnel_count && !tls->is_banned; i++)
        if (tls->tunnels[i]->stage == BR_TUNNEL_OPEN && does_admission_count(tls->tunnels[i]))
            return false;
    return true;
}

int bruit_tls_standing(const struct bruit_engine *engine)
{
    struct bruit_tls_identity self;
    if (engine->tls == NULL || engine->tls->mode < BRUIT_TLS_SEND)
        return 0;
    engine->tls->provider->self(engine->tls->provider->context, &self);
    return bruit_tls_is_revoked(engine) ? BRUIT_EREVOKED : self.lasts == 0 ? BRUIT_EEXPIRED : 0;
}

/* ---- the answer to a member ---- */

static bool is_tls_settling(const struct br_tls *tls)
{
    const struct br_links *links = &tls->engine->links;
    for (uint32_t i = 0; i < links->count; i++) {
        const struct br_tunnel *tunnel = br_tunnel_find(tls, links->items[i]->number);
        if (links->items[i]->stage == BR_LINK_UP &&
            (tunnel != NULL ? tunnel->epoch != tls->epoch : tls->mode >= BRUIT_TLS_SEND))
            return true;
    }
    return tls->wrap_at != BRUIT_NEVER;
}

static uint32_t seconds_in_report(bruit_time lasts)
{
    return lasts / BRUIT_SECOND < UINT32_MAX ? (uint32_t)(lasts / BRUIT_SECOND) : UINT32_MAX;
}

static struct bruit_bytes list_expiries(const struct bruit_tls_provider *provider,
                                        uint8_t buffer[BRUIT_TLS_AUTHORITIES_MAX * BR_REPORT_EXPIRY_SIZE])
{
    uint8_t marks[BRUIT_TLS_AUTHORITIES_MAX * BRUIT_TLS_MARK_SIZE];
    struct bruit_bytes listed = provider->authorities(provider->context);
    struct br_writer w;
    BR_ASSERT(listed.size <= sizeof marks);
    memcpy(marks, listed.data, listed.size); /* the next call of the provider may overwrite them */
    br_writer_init(&w, buffer, (size_t)BRUIT_TLS_AUTHORITIES_MAX * BR_REPORT_EXPIRY_SIZE);
    for (size_t at = 0; at < listed.size && provider->authority_lasts != NULL; at += BRUIT_TLS_MARK_SIZE)
        br_write_u32(&w, seconds_in_report(provider->authority_lasts(provider->context, marks + at)));
    return br_writer_bytes(&w);
}

static void describe_own_tls(const struct br_tls *tls, struct br_tls_report *out, uint8_t *authorities)
{
    const struct bruit_tls_provider *provider = tls->provider;
    struct bruit_bytes marks = provider->authorities(provider->context);
    size_t count = marks.size / BRUIT_TLS_MARK_SIZE;
    struct bruit_tls_identity self;
    BR_ASSERT(count <= BRUIT_TLS_AUTHORITIES_MAX);
    for (size_t i = 0; i < count; i++)
        memcpy(authorities + i * BR_REPORT_AUTHORITY_SIZE, marks.data + i * BRUIT_TLS_MARK_SIZE,
               BR_REPORT_AUTHORITY_SIZE);
    out->authorities = br_bytes(authorities, count * BR_REPORT_AUTHORITY_SIZE);
    provider->self(provider->context, &self);
    memcpy(out->key, self.marks.data, sizeof out->key);
    for (size_t at = 0; at < self.marks.size; at += BRUIT_TLS_MARK_SIZE)
        for (size_t i = 0; i < count; i++)
            if (memcmp(authorities + i * BR_REPORT_AUTHORITY_SIZE, self.marks.data + at, BR_REPORT_AUTHORITY_SIZE) == 0)
                out->in_chain |= (uint16_t)(1u << i);
    out->mode = (uint8_t)tls->mode;
    out->seconds_left = seconds_in_report(self.lasts);
    out->flags = is_tls_settling(tls) ? BR_REPORT_SETTLING : 0;
    if (tls->core->config.has_store)
        out->flags |= br_notes_are_unsaved(tls) ? BR_REPORT_UNSAVED : BR_REPORT_STORES;
}

static const struct br_kept_note *find_verified_note(const struct br_tls *tls, const uint8_t *id)
{
    for (uint32_t i = 0; tls != NULL && i < tls->note_count; i++)
        if (tls->notes[i].arrival != 0 && memcmp(tls->notes[i].id, id, BRUIT_TLS_MARK_SIZE) == 0)
            return &tls->notes[i];
    return NULL;
}

/* Of several readmissions the latest date counts, so a later one shuts out the certificate that was asked for. */
static bool is_readmitted_as(const struct br_tls *tls, const struct br_order *asked)
{
    bool has_same_date = false;
    for (uint32_t i = 0; i < tls->note_count; i++) {
        const struct br_kept_note *note = &tls->notes[i];
        const struct br_order *order = &note->parts.order;
        if (note->arrival == 0 || note->lift != 0 || order->lift != BR_LIFT_NAME ||
            !br_tls_names_equal(order->name, asked->name) || !br_tls_patterns_meet(tls->pattern, order->pattern))
            continue;
        if (order->valid_from > asked->valid_from)
            return false;
        has_same_date |= order->valid_from == asked->valid_from;
    }
    return has_same_date && !br_tls_bans_name(tls, asked->name);
}

/* We may have another ban of such a name, under an authority that the asker has dropped. */
static bool are_names_freed_by(const struct br_tls *tls, const struct br_order *undo)
{
    for (size_t at = 0; at < undo->lifted.size; at += BRUIT_TLS_MARK_SIZE) {
        const struct br_kept_note *ended = find_verified_note(tls, undo->lifted.data + at);
        if (ended != NULL && ended->parts.order.lift == 0 && ended->parts.order.name.size > 0 &&
            br_tls_bans_name(tls, ended->parts.order.name))
            return false;
    }
    return true;
}

/* Our pattern and our authorities may differ from the asker's. Another note that does the same counts too. */
static bool does_note_hold(const struct br_tls *tls, const struct br_kept_note *note)
{
    const struct br_order *order = &note->parts.order;
    if (note->parts.proof.is_crl)
        return note->lift == 0 && !note->is_overruled;
    for (size_t at = 0; at < order->marks.size; at += BRUIT_TLS_MARK_SIZE)
        if (!br_bans_cover_marks(tls, br_bytes(order->marks.data + at, BRUIT_TLS_MARK_SIZE)))
            return false;
    if (order->name.size == 0)
        return are_names_freed_by(tls, order);
    return order->lift == BR_LIFT_NAME ? is_readmitted_as(tls, order) : br_tls_bans_name(tls, order->name);
}

bool br_tls_answer(struct bruit_host *host, const struct bruit_question *question)
{
    struct br_tls *tls = host->engine->tls;
    uint8_t authorities[BRUIT_TLS_AUTHORITIES_MAX * BR_REPORT_AUTHORITY_SIZE];
    uint8_t seen[BR_REPORT_SEEN_MAX * BR_REPORT_SEEN_SIZE], buffer[BR_REPORT_SIZE_MAX];
    uint8_t expiries[BRUIT_TLS_AUTHORITIES_MAX * BR_REPORT_EXPIRY_SIZE];
    struct br_tls_report report = {.mode = BRUIT_TLS_OFF};
    struct br_reader r;
    struct br_writer w;
    if (!br_bytes_equal(question->name, br_bytes_text(BR_TLS_QUESTION)))
        return false;
    if (tls != NULL && tls->mode != BRUIT_TLS_OFF && br_tls_asks_for_uses(question->payload)) {
        if (tls->tokens.changed == NULL) /* else the agent answers. A library has no clients */
            (void)bruit_host_answer(host, question->id, br_bytes(&(uint8_t){BR_USES_ANSWER}, 1)); /* or we are silent */
        return true;
    }
    br_reader_init(&r, question->payload);
    struct bruit_bytes mark = br_read_bytes(&r, BRUIT_TLS_MARK_SIZE);
    if (tls != NULL && tls->mode != BRUIT_TLS_OFF)
        describe_own_tls(tls, &report, authorities);
    if (report.mode != BRUIT_TLS_OFF && !r.failed) {
        if (br_tls_has_note(host->engine, mark.data) && !br_keys_are_narrowing(tls))
            report.flags |=
                does_note_hold(tls, find_verified_note(tls, mark.data)) ? BR_REPORT_HAS_NOTE : BR_REPORT_NOTE_VOID;
        struct bruit_bytes name = br_reader_rest(&r);
        if (name.size == 0) {
            report.flags |= answer_trial(tls, mark.data);
            report.pattern = tls->pattern;
            report.token_sum = br_token_table_sum_of(tls, mark.data);
            report.expiries = list_expiries(tls->provider, expiries);
            report.notice_seconds = seconds_in_report(tls->expiry_notice);
        } else {
            report.seen = list_seen_keys(tls, name, mark.data, seen);
            report.flags |= was_last_seen_banned(tls, name) ? BR_REPORT_SAW_BANNED : 0;
        }
    }
    br_writer_init(&w, buffer, sizeof buffer);
    br_tls_report_encode(&w, &report);
    BR_ASSERT(!w.failed);
    (void)bruit_host_answer(host, question->id, br_writer_bytes(&w)); /* the asker lists us as silent */
    return true;
}

/* ---- for the agent ---- */

bool br_tls_note_at(const struct bruit_engine *engine, size_t index, struct br_tls_note_view *out)
{
    if (engine->tls == NULL || index >= engine->tls->note_count)
        return false;
    const struct br_kept_note *note = &engine->tls->notes[index];
    *out = (struct br_tls_note_view){.id = note->id,
                                     .parts = &note->parts,
                                     .serial_count = br_buf_bytes(note->serials).size / BRUIT_TLS_MARK_SIZE,
                                     .arrival = note->arrival,
                                     .is_in_force = note->arrival != 0,
                                     .is_replaced = note->is_replaced,
                                     .is_given = note->is_given,
                                     .lift = note->is_overruled ? BR_LIFT_ALL : note->lift};
    return true;
}

uint32_t br_tls_notes_percent(const struct bruit_engine *engine)
{
    size_t count = 0, size = 0;
    for (uint32_t i = 0; engine->tls != NULL && i < engine->tls->note_count; i++) {
        const struct br_kept_note *note = &engine->tls->notes[i];
        count += note->arrival != 0;
        size += note->arrival != 0 ? note->bytes->size : 0;
    }
    size_t by_count = 100 * count / BRUIT_TLS_NOTES_MAX, by_size = 100 * size / BRUIT_TLS_NOTES_SIZE_MAX;
    return (uint32_t)(by_count > by_size ? by_count : by_size);
}

bool br_tls_has_revoked(const struct bruit_engine *engine, struct bruit_bytes name)
{
    return engine->tls != NULL && (br_tls_bans_name(engine->tls, name) || was_last_seen_banned(engine->tls, name));
}

bool br_tls_has_note(const struct bruit_engine *engine, const uint8_t *id)
{
    return find_verified_note(engine->tls, id) != NULL;
}

struct br_tls_refusal_seen br_tls_latest_refusal(const struct bruit_engine *engine)
{
    const struct br_tls *tls = engine->tls;
    return tls == NULL ? (struct br_tls_refusal_seen){.at = 0}
                       : (struct br_tls_refusal_seen){tls->refusal_addr, tls->refused_at};
}
