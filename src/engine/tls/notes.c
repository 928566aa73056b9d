/*
 * The notes of a member. bans.c says whom they ban.
 *
 * Notes only accumulate, so two members can always unite theirs. All members agree on the exceptions:
 * an issuer's newest CRL replaces its older ones, so does the repeat of an order, and a note rests while its authority
 * is not trusted.
 *
 * A note is deleted only for one of the same authority, because a member that does not trust the other would keep it.
 * But what is banned does not depend on the authority that a CRL names: of all in force, the issuer's newest counts.
 */
#include "base/array.h"
#include "engine/tls/state.h"
#include "engine/tls/view.h"

#define NOTES_SAVE_RETRY (10 * BRUIT_SECOND)
#define NOTES_REVIEW_RETRY BRUIT_SECOND

static void free_kept_note(struct br_tls *tls, struct br_kept_note *note)
{
    br_buf_drop(&tls->core->alloc, note->bytes);
    br_buf_drop(&tls->core->alloc, note->serials);
}

void br_notes_fini(struct br_tls *tls)
{
    for (uint32_t i = 0; i < tls->note_count; i++)
        free_kept_note(tls, &tls->notes[i]);
    br_alloc_free(&tls->core->alloc, tls->notes, tls->note_capacity * sizeof *tls->notes);
    br_alloc_free(&tls->core->alloc, tls->stale, tls->stale_capacity * sizeof *tls->stale);
}

/* ---- the disk ---- */

static void save_notes_later(struct br_tls *tls)
{
    if (tls->save_at == BRUIT_NEVER)
        tls->save_at = br_time_add(tls->core->now, NOTES_SAVE_RETRY);
}

bool br_notes_are_unsaved(const struct br_tls *tls)
{
    return tls->save_at != BRUIT_NEVER ||
           tls->store_token > tls->engine->store_token - br_ring_count(&tls->engine->store);
}

static void store_note(struct br_tls *tls, const uint8_t *id, struct br_buf *bytes)
{
    int status = br_store_write(tls->engine, BR_STORE_OF_TLS, br_bytes(id, BRUIT_TLS_MARK_SIZE), bytes,
                                br_buf_bytes(bytes).size, &tls->store_token);
    if (status != 0 && status != BRUIT_ENOSYS)
        save_notes_later(tls);
}

void br_notes_save(struct br_tls *tls)
{
    tls->save_at = BRUIT_NEVER;
    for (uint32_t i = 0; i < tls->note_count; i++)
        store_note(tls, tls->notes[i].id, tls->notes[i].bytes);
}

/* ---- the table ---- */

static uint32_t place_of_note(const struct br_tls *tls, const uint8_t *id, bool *is_known)
{
    uint32_t place = 0;
    while (place < tls->note_count && memcmp(tls->notes[place].id, id, BRUIT_TLS_MARK_SIZE) < 0)
        place++;
    *is_known = place < tls->note_count && memcmp(tls->notes[place].id, id, BRUIT_TLS_MARK_SIZE) == 0;
    return place;
}

static bool has_room_for(const struct br_tls *tls, struct bruit_bytes bytes)
{
    return tls->note_count < BRUIT_TLS_NOTES_MAX && tls->notes_size + bytes.size <= BRUIT_TLS_NOTES_SIZE_MAX;
}

static void forget_note(struct br_tls *tls, uint32_t place)
{
    struct br_kept_note *note = &tls->notes[place];
    tls->notes_size -= note->bytes->size;
    free_kept_note(tls, note);
    memmove(note, note + 1, (--tls->note_count - place) * sizeof *note);
}

/* Without room in the list the note stays on the disk, which is safe: the next start finds that it is outdated. */
static void retire_note(struct br_tls *tls, uint32_t place)
{
    void *stale = tls->core->config.has_store && tls->stale_count < BRUIT_TLS_NOTES_MAX
                      ? br_array_reserve(&tls->core->alloc, tls->stale, &tls->stale_capacity, tls->stale_count + 1,
                                         sizeof *tls->stale)
                      : NULL;
    if (stale != NULL) {
        tls->stale = stale;
        memcpy(tls->stale[tls->stale_count++], tls->notes[place].id, BRUIT_TLS_MARK_SIZE);
    }
    forget_note(tls, place);
}

/* The disk loses a note only once it has all that we hold. Else a crash could leave it without the successor too. */
static void delete_stale_notes(struct br_tls *tls)
{
    for (; tls->stale_count > 0 && !br_notes_are_unsaved(tls); tls->stale_count--) {
        struct bruit_bytes id = br_bytes(tls->stale[tls->stale_count - 1], BRUIT_TLS_MARK_SIZE);
        uint64_t token;
        bool is_back;
        (void)place_of_note(tls, id.data, &is_back);
        if (!is_back && br_store_write(tls->engine, BR_STORE_OF_TLS, id, NULL, 0, &token) != 0)
            return; /* until the next result of the store */
    }
}

void br_tls_stored(struct br_tls *tls, int status)
{
    if (status != 0)
        save_notes_later(tls);
    delete_stale_notes(tls);
}

/* Takes over what `note` holds, also when it fails. */
static int insert_note(struct br_tls *tls, struct br_kept_note *note, struct bruit_bytes bytes)
{
    bool is_known;
    uint32_t place = place_of_note(tls, note->id, &is_known);
    /* The disk may have more than the limits, if it has failed to delete. We cannot tell yet which notes count. */
    bool is_full = is_known || (note->arrival != 0 ? !has_room_for(tls, bytes)
                                                   : tls->note_count >= 2 * BRUIT_TLS_NOTES_MAX ||
                                                         tls->notes_size >= 2 * (size_t)BRUIT_TLS_NOTES_SIZE_MAX);
    note->bytes = is_full ? NULL : br_buf_new(&tls->core->alloc, bytes);
    struct br_kept_note *notes =
        note->bytes == NULL
            ? NULL
            : br_array_reserve(&tls->core->alloc, tls->notes, &tls->note_capacity, tls->note_count + 1, sizeof *notes);
    if (notes == NULL) {
        free_kept_note(tls, note);
        return is_full ? BRUIT_EFULL : BRUIT_ENOMEM;
    }
    (void)br_tls_note_decode(&note->parts, br_buf_bytes(note->bytes)); /* a copy of what was decoded */
    memmove(notes + place + 1, notes + place, (tls->note_count++ - place) * sizeof *notes);
    notes[place] = *note;
    tls->notes = notes;
    tls->notes_size += bytes.size;
    return 0;
}

static int verify_note(struct br_tls *tls, struct br_kept_note *note)
{
    const struct bruit_tls_provider *provider = tls->provider;
    struct bruit_tls_crl crl = {0};
    int status = provider->verify(provider->context, &note->parts.proof, &crl);
    if (status != 0 || !note->parts.proof.is_crl)
        return status;
    if (memcmp(note->parts.crl.data, crl.issuer, sizeof crl.issuer) != 0)
        return BRUIT_EKEY;
    memcpy(note->issuer, crl.issuer, sizeof note->issuer);
    memcpy(note->number, crl.number, sizeof note->number);
    note->issued = crl.issued;
    br_buf_drop(&tls->core->alloc, note->serials);
    note->serials = br_buf_new(&tls->core->alloc, crl.marks);
    return note->serials == NULL ? BRUIT_ENOMEM : 0;
}

static bool are_crls_of_one_issuer(const struct br_kept_note *one, const struct br_kept_note *other)
{
    return one->parts.proof.is_crl && other->parts.proof.is_crl &&
           memcmp(one->issuer, other->issuer, sizeof one->issuer) == 0;
}

static bool is_newer_crl(const struct br_kept_note *one, const struct br_kept_note *other)
{
    if (!are_crls_of_one_issuer(one, other))
        return false;
    int order = memcmp(one->number, other->number, sizeof one->number);
    if (one->issued != other->issued)
        return one->issued > other->issued;
    return (order != 0 ? order : br_bytes_compare(one->parts.proof.text, other->parts.proof.text)) > 0;
}

static bool is_outdated_note(const struct br_tls *tls, const struct br_kept_note *note)
{
    for (uint32_t i = 0; i < tls->note_count; i++) {
        const struct br_kept_note *other = &tls->notes[i];
        if (other->arrival != 0 && (is_newer_crl(other, note) || br_tls_note_repeats(&other->parts, &note->parts)) &&
            memcmp(other->parts.proof.authority, note->parts.proof.authority, BRUIT_TLS_MARK_SIZE) == 0)
            return true;
    }
    return false;
}

static void remove_outdated_notes(struct br_tls *tls)
{
    for (uint32_t i = tls->note_count; i-- > 0;)
        if (tls->notes[i].arrival != 0 && is_outdated_note(tls, &tls->notes[i]))
            retire_note(tls, i);
    delete_stale_notes(tls);
}

static bool trusts_authority_of(const struct br_tls *tls, const struct br_kept_note *note)
{
    return br_marks_have(tls->provider->authorities(tls->provider->context), note->parts.proof.authority);
}

/* A resting note stays as long as there is room, because its authority may have been dropped by mistake. */
static void make_room_for(struct br_tls *tls, struct bruit_bytes bytes)
{
    for (uint32_t i = tls->note_count; i-- > 0 && !has_room_for(tls, bytes);)
        if (!trusts_authority_of(tls, &tls->notes[i]))
            retire_note(tls, i);
}

int br_notes_take(struct br_tls *tls, struct bruit_bytes bytes)
{
    struct br_kept_note note = {0};
    bool is_known;
    if (br_tls_note_decode(&note.parts, bytes) != 0)
        return BRUIT_EFORMAT;
    if (!trusts_authority_of(tls, &note))
        return BRUIT_ENOENT;
    tls->provider->sha256(tls->provider->context, note.parts.text, note.id);
    uint32_t place = place_of_note(tls, note.id, &is_known);
    if (is_known && tls->notes[place].arrival != 0)
        return 0;
    int status = verify_note(tls, &note);
    if (status != 0 || is_outdated_note(tls, &note)) {
        free_kept_note(tls, &note);
        return status;
    }
    if (is_known) /* our copy from the disk did not verify */
        forget_note(tls, place);
    make_room_for(tls, bytes);
    note.arrival = tls->arrivals + 1;
    status = insert_note(tls, &note, bytes);
    if (status != 0)
        return status;
    tls->arrivals++;
    store_note(tls, note.id, note.bytes);
    return 0;
}

int br_notes_load(struct br_tls *tls, struct bruit_bytes id, struct bruit_bytes bytes)
{
    struct br_kept_note note = {0};
    if (id.size != sizeof note.id || br_tls_note_decode(&note.parts, bytes) != 0)
        return BRUIT_EFORMAT;
    memcpy(note.id, id.data, sizeof note.id);
    return insert_note(tls, &note, bytes);
}

void br_notes_review(struct br_tls *tls)
{
    tls->review_at = BRUIT_NEVER;
    for (uint32_t i = 0; i < tls->note_count; i++) {
        struct br_kept_note *note = &tls->notes[i];
        if (!trusts_authority_of(tls, note)) {
            note->arrival = 0;
            continue;
        }
        if (note->arrival != 0)
            continue;
        int status = verify_note(tls, note);
        if (status == BRUIT_ENOMEM)
            tls->review_at = br_time_add(tls->core->now, NOTES_REVIEW_RETRY);
        if (status == 0)
            note->arrival = ++tls->arrivals;
        else
            BR_TRACE(&tls->core->tracer, module_error, .name = "tls",
                     .text = br_bytes_string("a stored revocation cannot be verified, and is not in force"));
    }
}

/* ---- summing up ---- */

/* Is `one` a newer CRL of the same issuer, or the same CRL under another authority, and undone there? */
static bool overrules_crl(const struct br_kept_note *one, const struct br_kept_note *crl)
{
    return one != crl && one->arrival != 0 && are_crls_of_one_issuer(one, crl) &&
           (is_newer_crl(one, crl) ||
            (one->lift == BR_LIFT_ALL && br_bytes_equal(one->parts.proof.text, crl->parts.proof.text)));
}

static void find_overruled_crls(struct br_tls *tls)
{
    for (uint32_t i = 0; i < tls->note_count; i++) {
        struct br_kept_note *note = &tls->notes[i];
        note->is_overruled = note->is_replaced = false;
        for (uint32_t k = 0; k < tls->note_count && note->parts.proof.is_crl; k++)
            if (overrules_crl(&tls->notes[k], note)) {
                note->is_overruled = true;
                note->is_replaced |= is_newer_crl(&tls->notes[k], note);
            }
    }
}

static void find_lifts(struct br_tls *tls)
{
    for (uint32_t i = 0; i < tls->note_count; i++)
        tls->notes[i].lift = 0;
    for (uint32_t i = 0; i < tls->note_count; i++) {
        const struct br_order *order = &tls->notes[i].parts.order;
        for (size_t at = 0; at < order->lifted.size && tls->notes[i].arrival != 0; at += BRUIT_TLS_MARK_SIZE) {
            bool is_known;
            uint32_t place = place_of_note(tls, order->lifted.data + at, &is_known);
            if (is_known && order->lift <= BR_LIFT_ALL && order->lift > tls->notes[place].lift)
                tls->notes[place].lift = order->lift;
        }
    }
    find_overruled_crls(tls);
}

bool br_tls_note_is_lifted_by(const struct bruit_engine *engine, size_t index, size_t by)
{
    BR_ASSERT(index < engine->tls->note_count && by < engine->tls->note_count);
    const struct br_kept_note *note = &engine->tls->notes[index], *other = &engine->tls->notes[by];
    return overrules_crl(other, note) || (other->arrival != 0 && other->parts.order.lift == note->lift &&
                                          br_marks_have(other->parts.order.lifted, note->id));
}

static void write_ledger(struct br_tls *tls)
{
    const struct bruit_tls_provider *provider = tls->provider;
    struct bruit_bytes authorities = provider->authorities(provider->context);
    BR_ASSERT(2 * authorities.size <= sizeof tls->ledger_bytes);
    tls->ledger = br_bytes(tls->ledger_bytes, 2 * authorities.size);
    for (size_t at = 0; at < authorities.size; at += BRUIT_TLS_MARK_SIZE)
        memcpy(tls->ledger_bytes + 2 * at, authorities.data + at, BRUIT_TLS_MARK_SIZE);
    for (uint8_t *entry = tls->ledger_bytes; entry < tls->ledger_bytes + tls->ledger.size; entry += BR_LEDGER_ENTRY) {
        uint8_t *digest = entry + BRUIT_TLS_MARK_SIZE, pair[2 * BRUIT_TLS_MARK_SIZE];
        memset(digest, 0, BRUIT_TLS_MARK_SIZE);
        for (uint32_t i = 0; i < tls->note_count; i++) {
            const struct br_kept_note *note = &tls->notes[i];
            if (note->arrival == 0 || memcmp(note->parts.proof.authority, entry, BRUIT_TLS_MARK_SIZE) != 0)
                continue;
            memcpy(pair, digest, BRUIT_TLS_MARK_SIZE);
            memcpy(pair + BRUIT_TLS_MARK_SIZE, note->id, BRUIT_TLS_MARK_SIZE);
            provider->sha256(provider->context, br_bytes(pair, sizeof pair), digest);
        }
    }
}

bool br_notes_match(const struct br_tls *tls, struct bruit_bytes ledger, struct bruit_bytes among)
{
    static const uint8_t none[BRUIT_TLS_MARK_SIZE];
    for (size_t at = 0; at < tls->ledger.size; at += BR_LEDGER_ENTRY) {
        const uint8_t *ours = tls->ledger.data + at, *theirs = br_ledger_find(ledger, ours);
        if ((among.size == 0 || br_ledger_find(among, ours) != NULL) &&
            memcmp(ours + BRUIT_TLS_MARK_SIZE, theirs != NULL ? theirs : none, sizeof none) != 0)
            return false;
    }
    return true;
}

void br_notes_confirm(struct br_tls *tls, struct bruit_bytes ledger)
{
    for (struct br_kept_note *note = tls->notes; note != NULL && note < tls->notes + tls->note_count; note++) {
        if (!note->is_only_here)
            continue;
        const uint8_t *ours = br_ledger_find(tls->ledger, note->parts.proof.authority);
        const uint8_t *theirs = br_ledger_find(ledger, note->parts.proof.authority);
        note->is_only_here = ours == NULL || theirs == NULL || memcmp(ours, theirs, BRUIT_TLS_MARK_SIZE) != 0;
    }
}

void br_notes_settle(struct br_tls *tls, uint32_t arrivals)
{
    remove_outdated_notes(tls);
    find_lifts(tls);
    write_ledger(tls);
    if (arrivals == tls->arrivals)
        return;
    tls->version++;
    tls->arrived_at = tls->core->now;
    br_keys_after_notes(tls);
    br_bans_shut_out(tls);
    if (tls->tokens.changed != NULL)
        tls->tokens.changed(tls->tokens.context);
}

/* ---- new files ---- */

/* Works on a copy of the table: other authorities put other notes in force, and at a start none is verified yet. */
static const char *check_own_marks(const struct br_tls *tls, const struct bruit_tls_provider *provider,
                                   const char *pattern)
{
    struct br_alloc *alloc = &tls->core->alloc;
    size_t size = sizeof *tls + tls->note_count * sizeof *tls->notes;
    struct br_tls *trial = br_alloc_new(alloc, size);
    struct bruit_tls_identity self;
    bool has_memory = true;
    if (trial == NULL)
        return "out of memory";
    *trial = (struct br_tls){.core = tls->core, .provider = provider, .notes = (struct br_kept_note *)(trial + 1)};
    trial->pattern = br_bytes_string(pattern);
    for (uint32_t i = 0; i < tls->note_count; i++) {
        struct br_kept_note note = tls->notes[i];
        if (!trusts_authority_of(trial, &note))
            continue;
        note.serials = note.serials != NULL ? br_buf_hold(note.serials) : NULL;
        int status = note.arrival != 0 ? 0 : verify_note(trial, &note);
        has_memory &= status != BRUIT_ENOMEM;
        note.arrival = status == 0;
        trial->notes[trial->note_count++] = note;
    }
    find_lifts(trial);
    provider->self(provider->context, &self);
    bool is_banned = br_bans_cover_marks(trial, self.marks);
    bool is_too_old = br_bans_cover_old_host(trial, tls->core->config.name, &self);
    for (uint32_t i = 0; i < trial->note_count; i++)
        br_buf_drop(alloc, trial->notes[i].serials);
    br_alloc_free(alloc, trial, size);
    if (has_memory && !is_banned && is_too_old)
        return "our certificate is older than the one with which our name was readmitted: it must be valid from that "
               "second or a later one";
    return !has_memory ? "out of memory"
           : is_banned ? "our certificate, its key or its issuer has been revoked: get a certificate with a new key"
                       : NULL;
}

/*
 * Only such a member has something to lose by new files. Any other may have missed the undo of a ban, and must run to
 * learn of it. If there is none, the others refuse it.
 */
static bool is_in_good_standing(const struct br_tls *tls)
{
    struct bruit_tls_identity self;
    if (tls->mode == BRUIT_TLS_OFF)
        return false;
    tls->provider->self(tls->provider->context, &self);
    return !br_bans_cover_marks(tls, self.marks) && !br_bans_cover_old_host(tls, tls->core->config.name, &self);
}

/* An intermediate of the dropped CA may stay as the anchor, and admit again those whom these notes have banned. */
static void warn_of_ending_notes(const struct br_tls *tls, const struct bruit_tls_provider *provider)
{
    bool is_ending = false;
    for (uint32_t i = 0; i < tls->note_count && tls->mode != BRUIT_TLS_OFF; i++) {
        const uint8_t *authority = tls->notes[i].parts.proof.authority;
        struct bruit_tls_identity self;
        if (tls->notes[i].arrival == 0 || br_marks_have(provider->authorities(provider->context), authority))
            continue;
        tls->provider->self(tls->provider->context, &self);
        is_ending |= br_marks_have(self.marks, authority);
    }
    if (is_ending)
        BR_TRACE(&tls->core->tracer, module_warning, .name = "tls",
                 .text = br_bytes_string("the revocations of the dropped authority end with it: repeat them, and give "
                                         "each CRL again"));
}

const char *bruit_tls_check_notes(const struct bruit_engine *engine, const struct bruit_tls_provider *provider,
                                  const char *pattern)
{
    if (engine->tls == NULL)
        return NULL;
    for (uint32_t i = 0; i < engine->tls->note_count; i++) {
        const uint8_t *authority = engine->tls->notes[i].parts.proof.authority;
        struct bruit_tls_identity self;
        if (br_marks_have(provider->authorities(provider->context), authority))
            continue;
        provider->self(provider->context, &self);
        if (br_marks_have(self.marks, authority))
            return "the file of authorities lacks the intermediate of our certificate, whose revocations would end: "
                   "list it for as long as members have its certificates";
    }
    const char *wrong = check_own_marks(engine->tls, provider, pattern);
    if (wrong == NULL)
        warn_of_ending_notes(engine->tls, provider);
    if (wrong == NULL || is_in_good_standing(engine->tls))
        return wrong;
    BR_TRACE(&engine->tls->core->tracer, module_warning, .name = "tls", .text = br_bytes_string(wrong));
    return NULL;
}
