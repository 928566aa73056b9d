/* The functions of <bruit/tls.h>, the timers, and the replacement of links whose TLS is out of date. */
#include "codec/tls/envelope.h"
#include "engine/tls/state.h"
#include "member/pick.h"

/* A handshake takes one side 1 to 3 ms, so each budget is a fifth of a core or less, and a burst stays below 100 ms. */
#define HANDSHAKES_A_SECOND 100
#define HANDSHAKES_AT_ONCE 32
#define REPAIRS_A_SECOND 2
/* Members that only accept TLS need this long to get a first key. */
#define FIRST_KEY_LEAD (2 * BRUIT_SECOND)
/* A link that is out of date is closed after this, even without a replacement. */
#define RENEWAL_GRACE (5 * BRUIT_SECOND)
#define MISSING_NOTES_WAIT (RENEWAL_GRACE + 3 * BRUIT_SECOND)
/* The age in a datagram wraps around after 49 days, and a recording would then be new again. */
#define KEY_LIFETIME_MAX (7 * 86400 * BRUIT_SECOND)
#define SPREAD_VISITS 3
#define HAND_OVER_PAUSE (250 * BRUIT_MILLISECOND)
/* Up to this many members, the ring of watch links alone carries a new key to all within 16 steps. */
#define RING_MEMBERS_MAX 64

static struct br_tls *tls_of(struct bruit_engine *engine)
{
    struct br_core *core = &engine->core;
    struct br_tls *tls = engine->tls != NULL ? engine->tls : br_alloc_new(&core->alloc, sizeof *tls);
    if (tls == NULL || tls == engine->tls)
        return tls;
    if (br_replay_init(&tls->replay, &core->alloc, (int64_t)(core->now / BRUIT_MILLISECOND)) != 0) {
        br_alloc_free(&core->alloc, tls, sizeof *tls);
        return NULL;
    }
    tls->engine = engine;
    tls->core = core;
    tls->wire = engine->wire;
    tls->wire.keyring = NULL;
    tls->version = 1;
    tls->narrowed_ms = INT64_MIN;
    tls->replace_at = tls->spread_at = tls->renew_at = tls->save_at = tls->wrap_at = tls->turn_at = BRUIT_NEVER;
    tls->review_at = BRUIT_NEVER;
    br_rng_init(&tls->rng, core->config.seed, "tls");
    br_token_bucket_init(&tls->strangers, HANDSHAKES_A_SECOND, HANDSHAKES_AT_ONCE, core->now);
    tls->members = tls->strangers;
    uint64_t repair_tokens = (uint64_t)REPAIRS_A_SECOND * BR_REPAIR_TOKENS;
    br_token_bucket_init(&tls->repairs, repair_tokens, repair_tokens, core->now);
    return engine->tls = tls;
}

void br_tls_free(struct br_tls *tls)
{
    br_tunnels_fini(tls);
    br_keys_clear(tls);
    br_notes_fini(tls);
    br_token_table_fini(tls);
    br_report_fini(tls);
    br_replay_fini(&tls->replay);
    br_alloc_free(&tls->core->alloc, tls, sizeof *tls);
}

/* ---- modes ---- */

const char *bruit_tls_check(const struct bruit_tls_options *options, struct bruit_bytes name)
{
    struct bruit_tls_identity self;
    if (options->mode == BRUIT_TLS_OFF)
        return NULL;
    if (options->mode > BRUIT_TLS_REQUIRE || options->provider == NULL || options->pattern == NULL)
        return "TLS needs a mode, a provider, and a pattern for the names in certificates";
    if (options->key_lifetime != 0 &&
        (options->key_lifetime < 60 * BRUIT_SECOND || options->key_lifetime > KEY_LIFETIME_MAX))
        return "the lifetime of the datagram key must be between a minute and a week";
    const char *wrong = br_tls_pattern_check(br_bytes_string(options->pattern));
    if (wrong != NULL)
        return wrong;
    options->provider->self(options->provider->context, &self);
    return br_tls_pattern_admits(br_bytes_string(options->pattern), self.names, name)
               ? NULL
               : "our own certificate lacks the name that the pattern gives this member";
}

static void set_wrapping(struct br_tls *tls, bool wraps)
{
    struct bruit_engine *engine = tls->engine;
    tls->wrap_at = BRUIT_NEVER;
    engine->wire.wrapping = wraps ? BR_ENVELOPE_OVERHEAD : 0;
    br_broadcast_set_room(&engine->broadcast, br_packet_budget(&engine->wire, tls->core->config.packet_size_max));
}

/* Broadcasts that are queued from now on must still fit when the wrapping begins. */
static void plan_wrapping(struct br_tls *tls)
{
    struct br_wire wire = tls->engine->wire;
    wire.wrapping = BR_ENVELOPE_OVERHEAD;
    tls->wrap_at = br_time_add(tls->core->now, FIRST_KEY_LEAD);
    br_broadcast_set_room(&tls->engine->broadcast, br_packet_budget(&wire, tls->core->config.packet_size_max));
}

static void end_plain_streams(struct br_tls *tls)
{
    struct bruit_engine *engine = tls->engine;
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        struct br_stream *stream = engine->streams.items[i];
        bool is_undecided =
            stream->connection == BR_CONNECTION_OWED ||
            (stream->purpose == BR_STREAM_THEIRS && stream->stage == BR_STREAM_READING && stream->in_size == 0);
        if (stream->reader.wire != &tls->wire && !is_undecided)
            br_stream_end(engine, stream, BRUIT_EKEY);
    }
    for (uint32_t i = 0; i < engine->links.count; i++)
        if (engine->links.items[i]->wire != &tls->wire && engine->links.items[i]->connection != BR_CONNECTION_OWED)
            br_link_retire(&engine->links, engine->links.items[i]);
}

static void change_mode(struct br_tls *tls, enum bruit_tls_mode mode)
{
    BR_ASSERT(mode != tls->mode);
    bool has_peers = br_is_anybody_else_live(tls->core);
    if (tls->mode == BRUIT_TLS_OFF)
        tls->started_ms = br_tls_now_ms(tls);
    tls->mode = mode;
    tls->last_plain = tls->engine->streams.last;
    if (mode == BRUIT_TLS_SEND && tls->engine->wire.wrapping == 0 && has_peers) {
        br_keys_before_sending(tls);
        plan_wrapping(tls);
    } else {
        set_wrapping(tls, mode >= BRUIT_TLS_SEND);
    }
    if (mode == BRUIT_TLS_REQUIRE)
        end_plain_streams(tls);
    if (mode == BRUIT_TLS_OFF) {
        br_keys_clear(tls);
        tls->review_at = BRUIT_NEVER;
    }
}

/*
 * The ledger still lists the authorities from before. Any other pattern counts: even a further alternative may put the
 * ban of a name in force again.
 */
static bool may_admit_fewer(const struct br_tls *tls, const struct bruit_tls_provider *provider,
                            struct bruit_bytes pattern)
{
    struct bruit_bytes authorities = provider->authorities(provider->context);
    for (size_t at = 0; at < tls->ledger.size; at += BR_LEDGER_ENTRY)
        if (!br_marks_have(authorities, tls->ledger.data + at))
            return true;
    return tls->pattern.size > 0 && !br_bytes_equal(pattern, tls->pattern);
}

/*
 * Ends the connections that a handshake would refuse now, and returns whether there were any. Another copy of an
 * intermediate can also bring a peer under an old CRL. That counts too, and br_bans_shut_out() ends it.
 */
static bool refuse_strangers(struct br_tls *tls)
{
    bool has_refused = false;
    for (uint32_t i = 0; i < tls->tunnel_count; i++)
        if (tls->tunnels[i]->stage >= BR_TUNNEL_HELLO && tls->tunnels[i]->stage != BR_TUNNEL_ENDING)
            has_refused |= br_opening_refuse_stranger(tls->tunnels[i]) || br_bans_cover_peer(tls->tunnels[i]);
    return has_refused;
}

/* New links bring the notes, if any member has them. */
static void await_missing_notes(struct br_tls *tls)
{
    tls->epoch++;
    br_keys_after_narrowing(tls, br_time_add(tls->core->now, MISSING_NOTES_WAIT));
}

/*
 * The old settings may be why links do not open, and without links we would notice a cut late. The others may also
 * have failed us, and then refuse our links until a sync has made us refute that.
 */
static void retry_refused(struct bruit_engine *engine)
{
    uint32_t slot = br_links_redial_all(&engine->links);
    if (slot != 0)
        (void)br_stream_sync_with(engine, slot); /* without memory, the next regular sync does it */
}

int bruit_tls_configure(struct bruit_engine *engine, const struct bruit_tls_options *options, bruit_time now)
{
    bool is_on = options->mode != BRUIT_TLS_OFF;
    br_engine_input(engine, now);
    if (!is_on && (engine->tls == NULL || engine->tls->mode == BRUIT_TLS_OFF))
        return 0;
    if (bruit_tls_check(options, engine->core.config.name) != NULL || engine->core.config.label_skip_inbound ||
        (is_on && engine->tls != NULL && engine->tls->provider != NULL && engine->tls->provider != options->provider))
        return BRUIT_EINVAL;
    if (engine->env.entropy == NULL)
        return BRUIT_ENOSYS;
    struct br_tls *tls = tls_of(engine);
    if (tls == NULL)
        return BRUIT_ENOMEM;
    uint32_t arrivals = tls->arrivals;
    bool is_outdating = !is_on || options->is_renewed;
    if (is_on) {
        struct bruit_bytes pattern = br_bytes_string(options->pattern);
        bool is_narrowing = may_admit_fewer(tls, options->provider, pattern);
        is_outdating |= is_narrowing || !br_bytes_equal(pattern, tls->pattern);
        BR_ASSERT(pattern.size <= sizeof tls->pattern_text); /* bruit_tls_check() has refused a longer one */
        memcpy(tls->pattern_text, pattern.data, pattern.size);
        tls->pattern = br_bytes(tls->pattern_text, pattern.size);
        tls->provider = options->provider;
        tls->key_lifetime = options->key_lifetime != 0 ? options->key_lifetime : 3600 * BRUIT_SECOND;
        tls->expiry_notice = options->expiry_notice;
        br_notes_review(tls);
        br_notes_settle(tls, arrivals);
        br_token_table_review(tls);
        /* Another certificate of the same authority may admit fewer too. Who is refused must also lose the key. */
        is_narrowing |= is_outdating && refuse_strangers(tls);
        if (is_narrowing)
            br_keys_after_narrowing(tls, engine->core.now);
        /* The key may name notes of a new authority that nobody has any more. Then no newcomer would take it. */
        else if (tls->newest != NULL && !br_notes_match(tls, br_buf_bytes(tls->newest->ledger), br_bytes(NULL, 0)))
            await_missing_notes(tls);
    }
    tls->epoch += is_outdating;
    bool has_changed = is_outdating || options->mode != tls->mode;
    if (has_changed)
        tls->renew_at = tls->changed_at = engine->core.now;
    if (options->mode != tls->mode)
        change_mode(tls, options->mode);
    if (is_on)
        br_bans_shut_out(tls);
    if (has_changed)
        retry_refused(engine);
    return 0;
}

static void put_stored_notes_in_force(struct br_tls *tls)
{
    uint32_t arrivals = tls->arrivals;
    br_notes_review(tls);
    br_notes_settle(tls, arrivals);
}

bool br_tls_is_required(const struct br_tls *tls)
{
    return tls != NULL && tls->mode == BRUIT_TLS_REQUIRE;
}

int bruit_tls_load(struct bruit_engine *engine, struct bruit_bytes key, struct bruit_bytes value)
{
    struct br_tls *tls = tls_of(engine);
    if (tls != NULL && key.size == sizeof(struct br_token_key))
        return br_token_table_load(tls, key, value);
    int status = tls == NULL ? BRUIT_ENOMEM : br_notes_load(tls, key, value);
    if (status == 0 && tls->mode != BRUIT_TLS_OFF)
        put_stored_notes_in_force(tls);
    return status;
}

int bruit_tls_add_note(struct bruit_engine *engine, struct bruit_bytes note, bruit_time now)
{
    struct br_tls *tls = engine->tls;
    br_engine_input(engine, now);
    if (tls == NULL || tls->mode == BRUIT_TLS_OFF)
        return BRUIT_ENOSYS;
    if (bruit_is_stopping(engine))
        return BRUIT_ECLOSED;
    uint32_t arrivals = tls->arrivals;
    int status = br_notes_take(tls, note);
    br_notes_settle(tls, arrivals);
    for (uint32_t i = 0; i < tls->note_count; i++)
        if (tls->notes[i].arrival > arrivals)
            tls->notes[i].is_given = tls->notes[i].is_only_here = true;
    if (tls->arrivals != arrivals)
        br_keys_ensure(tls, 1);
    return status == BRUIT_ENOENT ? BRUIT_EKEY : status;
}

void bruit_tls_status_get(const struct bruit_engine *engine, struct bruit_tls_status *out)
{
    const struct br_tls *tls = engine->tls;
    *out = (struct bruit_tls_status){0};
    if (tls == NULL)
        return;
    *out = (struct bruit_tls_status){
        .mode = tls->mode, .connections = tls->tunnel_count, .handshakes = tls->handshakes, .refusal = tls->refusal};
    for (uint32_t i = 0; i < tls->note_count; i++)
        out->notes += tls->notes[i].arrival != 0;
    if (tls->newest == NULL)
        return;
    out->has_key = true;
    out->key_id = tls->newest->id;
    out->key_generation = tls->newest->generation;
    out->key_age = (bruit_time)(br_tls_now_ms(tls) - tls->newest->born_ms) * BRUIT_MILLISECOND;
}

/* ---- time ---- */

/* The live member whose name follows ours, or else the first; 0 if we are alone. */
static uint32_t next_by_name(const struct br_core *core)
{
    uint32_t best[2] = {0, 0}; /* among the names before ours, and after it */
    for (uint32_t place = 0; place < core->view.count; place++) {
        uint32_t slot = core->view.order[place];
        if (!br_is_other_live(core, slot))
            continue;
        uint32_t *least = &best[br_bytes_compare(br_core_name(core, slot), core->config.name) > 0];
        if (*least == 0 || br_bytes_compare(br_core_name(core, slot), br_core_name(core, *least)) < 0)
            *least = slot;
    }
    return best[1] != 0 ? best[1] : best[0];
}

/* A visit that is under way tells the key that we have then. */
static bool is_being_visited(const struct br_tls *tls, uint32_t slot)
{
    for (uint32_t i = 0; i < tls->tunnel_count; i++) {
        const struct br_tunnel *tunnel = tls->tunnels[i];
        if (!tunnel->has_stream && tunnel->stage < BR_TUNNEL_OPEN &&
            br_bytes_equal(br_buf_bytes(tunnel->name), br_core_name(tls->core, slot)))
            return true;
    }
    return false;
}

/*
 * Random visits alone miss one member in twenty, so a key also goes round a ring. That is the ring of watch links,
 * which have heard of it already. Where those may lack TLS or be missing, one of the visits goes to the next name.
 */
static void spread_key(struct br_tls *tls)
{
    uint32_t slots[SPREAD_VISITS], links = 0, visits = 0;
    tls->spread_at = BRUIT_NEVER;
    for (uint32_t i = 0; i < tls->tunnel_count; i++) {
        links += tls->tunnels[i]->is_watched && tls->tunnels[i]->stage == BR_TUNNEL_OPEN;
        visits += !tls->tunnels[i]->has_stream && tls->tunnels[i]->stage < BR_TUNNEL_OPEN;
    }
    bool has_ring = tls->mode == BRUIT_TLS_REQUIRE && links >= 2;
    uint32_t next = has_ring ? 0 : next_by_name(tls->core);
    if (next != 0 && !is_being_visited(tls, next))
        br_tunnel_visit(tls, next);
    if (visits >= 2 * SPREAD_VISITS || (has_ring && br_view_live_count(&tls->core->view) <= RING_MEMBERS_MAX))
        return; /* a visit that is under way tells the key that we have then */
    uint32_t count = br_pick(&tls->core->view, &tls->rng, SPREAD_VISITS, br_is_other_live, tls->core, slots);
    for (uint32_t i = 0, left = SPREAD_VISITS - (next != 0); i < count && left > 0; i++) {
        if (slots[i] == next)
            continue;
        br_tunnel_visit(tls, slots[i]);
        left--;
    }
}

bool br_tls_has_notes(const struct br_tls *tls)
{
    for (uint32_t i = 0; i < tls->note_count; i++)
        if (tls->notes[i].arrival != 0)
            return true;
    return tls->tokens.count > 0;
}

/*
 * At `accept` joins and syncs have no TLS, so they bring no notes, and ours may have been lifted while we were away.
 * If neither side has notes we spare the visit, which a peer without TLS would log.
 */
void br_tls_synced(struct br_tls *tls, const struct bruit_addr *peer, bool is_join, bool peer_has_notes)
{
    bool may_ask_anybody = is_join && tls->note_count + tls->tokens.count > 0;
    if (tls->mode != BRUIT_TLS_ACCEPT || !(peer_has_notes || may_ask_anybody))
        return;
    uint32_t slot = br_engine_member_at(tls->engine, peer);
    if (slot == 0 &&
        (!may_ask_anybody || br_pick(&tls->core->view, &tls->rng, 1, br_is_other_live, tls->core, &slot) == 0))
        return;
    if (!is_being_visited(tls, slot))
        br_tunnel_visit(tls, slot);
}

/* One visit gives the notes to a member, and the hello of the next shows that it has them. */
uint32_t br_tls_hand_over(struct br_tls *tls)
{
    uint32_t count = tls->mode != BRUIT_TLS_OFF ? tls->tokens.only_here : 0, slot;
    for (uint32_t i = 0; i < tls->note_count && tls->mode != BRUIT_TLS_OFF; i++)
        count += tls->notes[i].is_only_here && tls->notes[i].arrival != 0;
    if (count > 0 && tls->hand_over_at <= tls->core->now &&
        br_pick(&tls->core->view, &tls->rng, 1, br_is_other_live, tls->core, &slot) == 1) {
        tls->hand_over_at = br_time_add(tls->core->now, HAND_OVER_PAUSE);
        br_tunnel_visit(tls, slot);
    }
    return count;
}

const char *br_tls_word_for_notes(const struct br_tls *tls)
{
    return tls != NULL && tls->tokens.only_here > 0 ? "changes of tokens or revocations" : "revocations";
}

bool br_tls_are_notes_on_disk(const struct br_tls *tls)
{
    return tls->core->config.has_store && !br_notes_are_unsaved(tls);
}

/* A link without TLS that came after our change of mode is the other side's choice. */
static bruit_time outdated_from(const struct br_tls *tls, const struct br_link *link)
{
    const struct br_tunnel *tunnel = br_tunnel_find(tls, link->number);
    if (tunnel != NULL)
        return tunnel->epoch != tls->epoch ? tls->changed_at : tunnel->expires_at;
    bool is_earlier = link->number != 0 && tls->last_plain - link->number < UINT32_MAX / 2;
    return tls->mode >= BRUIT_TLS_SEND && is_earlier ? tls->changed_at : BRUIT_NEVER;
}

static void renew_links(struct br_tls *tls)
{
    struct br_links *links = &tls->engine->links;
    bruit_time now = tls->core->now;
    tls->renew_at = BRUIT_NEVER;
    for (uint32_t i = 0; i < links->count; i++) {
        struct br_link *link = links->items[i];
        bruit_time from = link->stage > BR_LINK_UP ? BRUIT_NEVER : outdated_from(tls, link);
        tls->renew_at = br_time_min(tls->renew_at, from > now ? from : br_time_add(now, BRUIT_SECOND));
        if (br_time_add(from, RENEWAL_GRACE) <= now)
            br_link_retire(links, link);
        else if (from <= now && link->stage == BR_LINK_UP)
            br_link_renew(links, link);
    }
    for (uint32_t i = 0; i < tls->tunnel_count; i++) { /* one of them may become a link later */
        struct br_tunnel *tunnel = tls->tunnels[i];
        bruit_time from = tunnel->epoch != tls->epoch ? now : tunnel->expires_at;
        tls->renew_at = br_time_min(tls->renew_at, br_time_max(from, br_time_add(now, BRUIT_SECOND)));
    }
}

bruit_time br_tls_deadline(const struct br_tls *tls)
{
    bruit_time next = br_time_min(tls->replace_at, tls->spread_at);
    next = br_time_min(next, br_time_min(tls->renew_at, tls->save_at));
    next = br_time_min(next, br_time_min(tls->wrap_at, tls->turn_at));
    next = br_time_min(next, tls->review_at);
    for (uint32_t i = 0; i < tls->tunnel_count; i++)
        next = br_time_min(next, tls->tunnels[i]->is_broken ? tls->core->now : tls->tunnels[i]->deadline);
    return next;
}

void br_tls_tick(struct br_tls *tls)
{
    bruit_time now = tls->core->now;
    if (tls->review_at <= now)
        put_stored_notes_in_force(tls);
    if (tls->wrap_at <= now)
        set_wrapping(tls, true);
    if (tls->replace_at <= now)
        br_keys_replace(tls);
    if (tls->spread_at <= now)
        spread_key(tls);
    if (tls->renew_at <= now)
        renew_links(tls);
    if (tls->save_at <= now) {
        br_notes_save(tls);
        br_token_table_save(tls);
    }
    br_tunnels_tick(tls);
}
