/*
 * The hand-over, with which every orderly stop begins, and which is all of a flush (flush.c). Modules do the work, and
 * say at each look how much would stay behind if the process ended now. This file decides how long they get, and keeps
 * what they said last for the report.
 *
 * All modules follow one rule (docs/spec/shutdown.md). A thing is handed over when a member that is not stopping
 * confirms it during the stop. Without that it is logged. It fails the stop only while a live member should take it,
 * or if we have accepted it or taken it over, and a member that has failed in silence may lack it. A member
 * that has not joined yet has one more reason (unjoined.c).
 *
 * For a module without the hook hand_over, the engine answers: what it still holds of that module's messages, on links
 * and on streams, would stay behind.
 */
#include "base/check.h"
#include "base/num.h"
#include "base/text.h"
#include "base/time.h"
#include "engine/engine.h"
#include "module/host.h"

/* A look is cheap, and a stop with little to do should cost little more than a round trip. */
#define HANDOVER_LOOK_EVERY (10 * BRUIT_MILLISECOND)
/* Time without progress after which we give up. It outlasts the replacement of a stalled link, which takes 5 s. */
#define HANDOVER_PATIENCE (8 * BRUIT_SECOND)
/* The same for a stop while nothing is known to be at stake, and modules only want to be sure. */
#define HANDOVER_SHORT_PATIENCE BRUIT_SECOND
/* After so long without progress, we ask whether those for whom we wait still run. */
#define HANDOVER_STANDSTILL (100 * BRUIT_MILLISECOND)
/* So many bytes of modules count as progress. The small frames that keep a link alive never add up to it in time. */
#define HANDOVER_BYTES_STEP 16384
/* A cut may have begun so long before the first failure that it causes, or longer: see spread_until(). */
#define HANDOVER_CUT_UNNOTICED (60 * BRUIT_SECOND)
#define HANDOVER_TRACE_EVERY (2 * BRUIT_SECOND)

bool bruit_host_is_staying(const struct bruit_host *host, bruit_node node)
{
    const struct br_core *core = &host->engine->core;
    return node != core->self && br_view_is_listed(&core->view, node) && br_view_is_live(&core->view, node) &&
           !br_process_is_restarting(core, node) && !br_ports_is_closed(host->engine, node);
}

void br_host_note_giver(struct bruit_host *host)
{
    if (!bruit_is_stopping(host->engine))
        host->engine->owes_others_at = br_time_max(host->engine->core.now, 1);
}

bool bruit_host_owes_others(const struct bruit_host *host)
{
    return host->engine->owes_others_at > host->handover.spread_until;
}

void bruit_host_note_held(struct bruit_host *host, uint64_t count, const char *what)
{
    BR_ASSERT(bruit_is_stopping(host->engine) || bruit_is_flushing(host->engine));
    host->held = count;
    host->held_what = what != NULL ? what : host->module->name;
}

void br_host_note_kept(struct bruit_host *host)
{
    BR_ASSERT(host->engine->stop.kind != BRUIT_STOP_LEAVE || br_is_unjoined(host->engine));
    host->is_kept = true;
}

bruit_time br_host_hand_over_time_left(const struct bruit_host *host)
{
    return br_time_since(host->engine->core.now, host->engine->stop.limit_at);
}

void br_host_note_return(struct bruit_host *host, bruit_time failed_at)
{
    struct bruit_engine *engine = host->engine;
    bool follows_another =
        engine->returned_at != 0 && br_time_since(engine->returned_at, engine->core.now) < 2 * HANDOVER_CUT_UNNOTICED;
    engine->returner_failed_at = follows_another ? br_time_min(engine->returner_failed_at, failed_at) : failed_at;
    engine->returned_at = br_time_max(engine->core.now, 1);
}

void br_host_note_disk_failed(struct bruit_host *host)
{
    BR_ASSERT(bruit_is_stopping(host->engine));
    host->has_failed_disk = true;
}

bool br_host_does_anybody_stay(const struct bruit_host *host)
{
    for (bruit_node node = 0; (node = bruit_member_next(host->engine, node)) != 0;)
        if (bruit_host_is_staying(host, node))
            return true;
    return false;
}

int br_host_ask_heir(struct bruit_host *host, bruit_node node)
{
    BR_ASSERT(bruit_is_flushing(host->engine));
    BR_ASSERT(bruit_host_is_staying(host, node));
    return br_stream_sync_for(host->engine, node, BR_SYNC_HEIR);
}

void br_host_call_claimant(struct bruit_host *host)
{
    br_claimant_call(host->engine);
}

bruit_node br_host_answerer(const struct bruit_host *host)
{
    return host->engine->stop.answerer;
}

/* Such a member may have any module, but no module can ask it to take over. */
static bool does_unmet_member_stay(struct bruit_engine *engine)
{
    const struct bruit_host host = {.engine = engine};
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;)
        if (br_process_is_unmet(&engine->core, node) && bruit_host_is_staying(&host, node))
            return true;
    return false;
}

/* An engine with notes may have no module, and this question needs only the engine of its host. */
static bool does_anybody_stay(struct bruit_engine *engine)
{
    return br_host_does_anybody_stay(&(struct bruit_host){.engine = engine});
}

/* Since when a member has been out of reach that may run; BRUIT_NEVER: there is none. */
static bruit_time unreached_since(struct bruit_engine *engine)
{
    return does_unmet_member_stay(engine) ? 0 : br_time_min(engine->stop.unreached_at, br_dials_silent_since(engine));
}

static bool is_anybody_restarting(const struct bruit_engine *engine)
{
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;)
        if (br_view_is_live(&engine->core.view, node) && br_process_is_restarting(&engine->core, node))
            return true;
    return false;
}

static bool is_alone_at_stop(struct bruit_engine *engine)
{
    return !does_anybody_stay(engine) && unreached_since(engine) == BRUIT_NEVER;
}

bool br_host_lacks_only_seeds(const struct bruit_host *host)
{
    return br_is_unjoined(host->engine) && is_alone_at_stop(host->engine);
}

/*
 * Writes and messages from before this time had spread when the cut began. A member that hears nobody needs the longest
 * suspicion for a verdict, and notices nothing while it sleeps. We keep only the sum of all stalls, which errs towards
 * a report.
 */
static bruit_time spread_until(const struct bruit_engine *engine, bruit_time silent_at)
{
    const struct bruit_config *config = &engine->core.config;
    bruit_time shortest =
        br_num_suspicion_timeout(config->suspicion_mult, engine->core.view.count, config->probe_interval);
    bruit_time unnoticed = br_time_max(HANDOVER_CUT_UNNOTICED, br_time_mul(shortest, 2 * config->suspicion_max_mult));
    bruit_time until = br_time_since(unnoticed, silent_at);
    return engine->stalled_until > until ? br_time_since(engine->stalled_for, until) : until;
}

void br_handover_begin(struct bruit_engine *engine)
{
    struct br_stop *stop = &engine->stop;
    stop->began_at = stop->progress_at = stop->traced_at = engine->core.now;
    stop->unreached_at = BRUIT_NEVER;
    br_dials_add_seeds(engine);
    br_absent_tell_stop(engine);
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;)
        br_life_meet(engine, node);
    for (size_t i = 0; i < engine->host_count; i++) {
        const struct bruit_host *host = &engine->hosts[i];
        if (bruit_is_stopping(engine) && host->hooks.on_stop != NULL)
            host->hooks.on_stop(host->state, stop->kind);
        else if (!bruit_is_stopping(engine) && host->hooks.on_flush != NULL)
            host->hooks.on_flush(host->state);
    }
}

/* ---- one look ---- */

static size_t queued_on_link(const struct br_link *link, unsigned index)
{
    return link->stage == BR_LINK_UP && link->common >> index & 1 ? link->channels[index].queued : 0;
}

static void answer_for_module(const struct bruit_engine *engine, unsigned index, struct bruit_handover *out)
{
    for (uint32_t i = 0; i < engine->links.count; i++) {
        const struct br_link *link = engine->links.items[i];
        if (queued_on_link(link, index) == 0)
            continue;
        out->count++;
        out->progress += link->bytes_out / HANDOVER_BYTES_STEP;
    }
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        const struct br_stream *stream = engine->streams.items[i];
        if (stream->origin != &engine->hosts[index] || stream->stage == BR_STREAM_CLOSED)
            continue;
        out->count++;
        out->progress += stream->out_sent;
    }
    out->what = "connections with messages of the program's modules";
    out->is_waiting = out->count > 0;
}

/* Datagrams and the courier's streams promise no delivery, but answers to queries travel so: let them get out. */
static bool has_unsent_messages(const struct bruit_engine *engine, uint64_t *progress)
{
    bool has = br_ring_count(&engine->user_sends) > 0 || engine->courier.count > 0;
    for (uint32_t i = 0; i < engine->streams.count; i++) {
        const struct br_stream *stream = engine->streams.items[i];
        if (stream->purpose == BR_STREAM_USER && stream->origin == NULL && stream->stage != BR_STREAM_CLOSED) {
            has = true;
            *progress += stream->out_sent;
        }
    }
    return has;
}

static uint64_t unsent_on_stream(const struct br_stream *stream)
{
    if (stream->origin == NULL || stream->stage == BR_STREAM_CLOSED)
        return 0;
    return stream->user != NULL ? stream->user->size : stream->out.bytes.size - stream->out_sent;
}

static uint64_t count_backlog(const struct bruit_engine *engine)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < engine->streams.count; i++)
        bytes += unsent_on_stream(engine->streams.items[i]);
    for (uint32_t i = 0; i < engine->links.count; i++)
        for (unsigned index = 0; index < engine->links.channel_count; index++)
            bytes += queued_on_link(engine->links.items[i], index);
    return bytes;
}

/*
 * Modules cannot see how the bytes move that they have given to a link or a stream. So the backlog of their last
 * progress counts while it drains. Later bytes do not, because a member that refuses a value fetches it again and
 * again.
 */
static bool has_backlog_moved(struct bruit_engine *engine)
{
    struct br_stop *stop = &engine->stop;
    uint64_t bytes = 0, before = stop->sent_bytes, backlog = stop->backlog;
    for (uint32_t i = 0; i < engine->links.count; i++)
        bytes += engine->links.items[i]->bytes_out;
    for (uint32_t i = 0; i < engine->streams.count; i++)
        bytes += engine->streams.items[i]->origin != NULL ? engine->streams.items[i]->out_sent : 0;
    bool has_moved = bytes >= before + HANDOVER_BYTES_STEP;
    if (has_moved || bytes < before) /* fewer if a link or a stream has ended */
        stop->sent_bytes = bytes;
    if (has_moved)
        stop->backlog -= bytes - before < backlog ? bytes - before : backlog;
    return has_moved && backlog > 0;
}

struct bruit_bytes br_handover_remains(const struct bruit_engine *engine, char buffer[BR_REMAINS_TEXT_MAX])
{
    (void)bruit_stop_remains(engine, buffer, BR_REMAINS_TEXT_MAX);
    return br_bytes_string(buffer);
}

/* A flush does not ask again once a module has held nothing, or it would never end while the program keeps sending. */
static void ask_module(struct bruit_engine *engine, unsigned index)
{
    struct bruit_host *host = &engine->hosts[index];
    bool is_stopping = bruit_is_stopping(engine);
    if (engine->stop.flushed >> index & 1)
        return;
    if (host->hooks.hand_over != NULL && (is_stopping || host->hooks.on_flush != NULL))
        host->hooks.hand_over(host->state, &host->handover);
    else
        answer_for_module(engine, index, &host->handover);
    if (!is_stopping && !host->handover.is_waiting && host->handover.count + host->held == 0)
        engine->stop.flushed |= UINT32_C(1) << index;
}

/* Returns whether a module waits. `*held` is what they hold without a receipt, whether it can fail the stop or not. */
static bool ask_modules(struct bruit_engine *engine, uint64_t *held, uint64_t *progress)
{
    struct br_stop *stop = &engine->stop;
    bruit_time unreached_at = br_is_unjoined(engine) ? 0 : unreached_since(engine);
    bruit_time silent_at = br_time_min(unreached_at, stop->began_at);
    bool is_waiting = false;
    if (engine->returned_at > spread_until(engine, silent_at)) /* it may not have caught up yet */
        silent_at = br_time_min(silent_at, engine->returner_failed_at);
    stop->notes = engine->tls != NULL ? br_tls_hand_over(engine->tls) : 0;
    *held = stop->remains = stop->notes;
    for (unsigned i = 0; i < engine->host_count; i++) {
        struct bruit_host *host = &engine->hosts[i];
        host->held = 0;
        host->is_kept = false;
        host->handover = (struct bruit_handover){.what = host->module->name,
                                                 .has_unreached = unreached_at != BRUIT_NEVER,
                                                 .spread_until = spread_until(engine, silent_at),
                                                 .away_since = BRUIT_NEVER};
        ask_module(engine, i);
        stop->remains += host->handover.count;
        *held += host->handover.count + host->held;
        *progress += host->handover.progress;
        is_waiting |= host->handover.is_waiting;
    }
    return is_waiting || (stop->notes > 0 && does_anybody_stay(engine));
}

bool br_handover_look(struct bruit_engine *engine)
{
    BR_ASSERT(bruit_is_flushing(engine));
    struct br_stop *stop = &engine->stop;
    bruit_time now = engine->core.now;
    bool stands_still = br_time_since(stop->progress_at, now) >= HANDOVER_STANDSTILL;
    uint64_t held, progress = engine->seeds.had_company; /* a late join leaves the flush all its patience */
    if (bruit_is_stopping(engine) && !does_anybody_stay(engine))
        br_claimant_call(engine);
    bool is_waiting = ask_modules(engine, &held, &progress);
    bool awaits_join = !bruit_is_stopping(engine) && held > 0 && br_is_unjoined(engine);
    is_waiting |= held > 0 && does_unmet_member_stay(engine);
    is_waiting |= has_unsent_messages(engine, &progress);
    if (awaits_join || (br_is_unjoined(engine) && stop->remains > 0))
        br_unjoined_ask_seeds(engine);
    bool needs_others = !is_waiting || stands_still;
    if (needs_others && held > 0)
        is_waiting |= br_dials_go_on(engine, &progress);
    if (stands_still || (needs_others && stop->remains > 0))
        is_waiting |= br_ports_go_on(engine) && stop->remains > 0;
    bool has_advanced = progress != stop->progress || now == stop->began_at;
    if (has_backlog_moved(engine) || has_advanced)
        stop->progress_at = now;
    if (has_advanced)
        stop->backlog = count_backlog(engine);
    stop->progress = progress;
    bool lacks_join = br_unjoined_would_fail(engine);
    bool is_at_stake = lacks_join || (stop->remains > 0 && !is_alone_at_stop(engine));
    bruit_time since = lacks_join ? stop->began_at : stop->progress_at;
    bruit_time patience = is_at_stake || !bruit_is_stopping(engine) ? HANDOVER_PATIENCE : HANDOVER_SHORT_PATIENCE;
    /* Unlike a stop, a flush can wait for the only other member to return from its restart. */
    is_waiting |= !bruit_is_stopping(engine) && held > 0 && !does_anybody_stay(engine) && is_anybody_restarting(engine);
    /* Without the seed's answer we would tell nobody of our stop, and the seed would report us as failed. */
    is_waiting |= bruit_is_stopping(engine) && stop->kind != BRUIT_STOP_FAIL &&
                  !br_is_anybody_else_live(&engine->core) && br_dials_is_join_unanswered(engine);
    is_waiting &= br_time_since(since, now) < patience;
    is_waiting |= awaits_join && !stop->dials.is_own_seed;
    if (!is_waiting || now >= stop->limit_at)
        return false;
    if (stop->remains > 0 && br_time_since(stop->traced_at, now) >= HANDOVER_TRACE_EVERY) {
        stop->traced_at = now;
        BR_TRACE(&engine->core.tracer, handing_over,
                 .what = br_handover_remains(engine, (char[BR_REMAINS_TEXT_MAX]){0}));
    }
    stop->deadline = br_time_min(br_time_add(now, HANDOVER_LOOK_EVERY), stop->limit_at);
    return true;
}

/* ---- the end ---- */

static void write_amount(struct br_text *t, const char *what, uint64_t count)
{
    if (count == 0)
        return;
    br_text_string(t, t->size > 0 ? "; " : "");
    br_text_string(t, what);
    br_text_string(t, ": ");
    br_text_u64(t, count);
}

static void write_remains(struct br_text *t, const struct bruit_host *host)
{
    write_amount(t, host->handover.what != NULL ? host->handover.what : host->module->name, host->handover.count);
}

/* Whatever we believe of the others may be wrong, so this is logged also when the stop succeeds. */
static void log_held(struct bruit_engine *engine)
{
    char buffer[BR_REMAINS_TEXT_MAX];
    struct br_text t;
    br_text_init(&t, buffer, sizeof buffer);
    for (size_t i = 0; i < engine->host_count; i++) {
        const struct bruit_host *host = &engine->hosts[i];
        if (host->held > 0)
            write_amount(&t, host->held_what, host->held);
        else
            write_remains(&t, host);
    }
    write_amount(&t, br_tls_word_for_notes(engine->tls), engine->stop.notes);
    (void)br_text_end(&t); /* cut is fine: it is for people */
    if (t.size > 0)
        BR_TRACE(&engine->core.tracer, stops_holding, .what = br_bytes_string(buffer));
}

void br_handover_end(struct bruit_engine *engine)
{
    struct br_stop *stop = &engine->stop;
    bool is_alone = is_alone_at_stop(engine), lacks_join = br_unjoined_would_fail(engine);
    if (bruit_is_stopping(engine))
        log_held(engine);
    if (is_alone || (stop->notes > 0 && stop->kind != BRUIT_STOP_LEAVE && br_tls_are_notes_on_disk(engine->tls)))
        stop->notes = 0;
    stop->remains = stop->notes;
    for (size_t i = 0; i < engine->host_count; i++) {
        struct bruit_host *host = &engine->hosts[i];
        if ((is_alone && !lacks_join && !host->handover.fails_alone) || host->is_kept)
            host->handover.count = 0;
        stop->remains += host->handover.count;
    }
    if (stop->remains > 0 && bruit_is_stopping(engine))
        BR_TRACE(&engine->core.tracer, stays_behind,
                 .what = br_handover_remains(engine, (char[BR_REMAINS_TEXT_MAX]){0}),
                 .why = engine->core.now >= stop->limit_at ? "the time for the stop is up"
                                                           : "no member that stays has taken it");
}

uint64_t bruit_stop_remains(const struct bruit_engine *engine, char *text, size_t size)
{
    struct br_text t;
    br_text_init(&t, text, size);
    for (size_t i = 0; i < engine->host_count; i++)
        write_remains(&t, &engine->hosts[i]);
    write_amount(&t, br_tls_word_for_notes(engine->tls), engine->stop.notes);
    if (br_unjoined_would_fail(engine))
        br_text_string(&t, "; this member could not join any of its seeds");
    (void)br_text_end(&t); /* cut is fine: it is for people */
    return engine->stop.remains;
}
