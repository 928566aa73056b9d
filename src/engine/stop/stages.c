/*
 * The orderly stop (docs/internals/decisions/0075-orderly-stop.md). It begins with the hand-over (handover.c), which is
 * the same for all kinds.
 *
 *     a leave      HANDOVER -> MODULES -> MEMBER -> DONE        docs/spec/wire/memberlist.md 6.9
 *     a restart    HANDOVER -> ANNOUNCED -> DONE
 *     a failure    HANDOVER -> DONE
 *
 * Timer: one deadline, for the next look of the hand-over or for the end of a later stage.
 */
#include "base/check.h"
#include "base/time.h"
#include "engine/engine.h"

static void end_stop(struct bruit_engine *engine, int error)
{
    struct br_stop *stop = &engine->stop;
    BR_ASSERT(engine->leave_stage != BR_LEAVE_NOT && engine->leave_stage != BR_LEAVE_DONE);
    if (stop->remains > 0)
        error = stop->remains_error;
    engine->leave_stage = BR_LEAVE_DONE;
    stop->ticket = 0;
    stop->deadline = BRUIT_NEVER;
    br_event_end(engine, &(struct bruit_event){.type = BRUIT_EVENT_STOP_DONE, .error = error});
}

/* ---- the goodbye of a leave ---- */

static void end_leave(struct bruit_engine *engine, int error)
{
    BR_ASSERT(engine->leave_stage == BR_LEAVE_MEMBER);
    br_digest_stop(&engine->digest);
    end_stop(engine, error);
}

static void leave_member(struct bruit_engine *engine)
{
    BR_ASSERT(engine->leave_stage == BR_LEAVE_MODULES);
    struct br_core *core = &engine->core;
    core->leaving = true;
    engine->leave_stage = BR_LEAVE_MEMBER;
    engine->stop.deadline = br_time_min(br_time_add(core->now, engine->stop.timeout), engine->stop.end_at);
    /* The name may have been lost while the modules said goodbye. */
    if (!br_name_is_anothers(engine) && engine->detector->leave(engine) == 0 && br_is_anybody_else_live(core))
        engine->stop.ticket = engine->detector->follow(engine);
    if (engine->stop.ticket == 0)
        end_leave(engine, 0);
}

void br_leave_go_on(struct bruit_engine *engine)
{
    if (engine->leave_stage != BR_LEAVE_MODULES)
        return;
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].delays_leave)
            return;
    leave_member(engine);
}

/* A module may be ready before its on_leave() returns: so all count as delaying until each has been asked. */
static void begin_goodbye(struct bruit_engine *engine)
{
    struct br_stop *stop = &engine->stop;
    bruit_time now = engine->core.now;
    if (br_name_is_anothers(engine)) { /* a leave names only the member, so it would remove the holder of the name */
        engine->core.leaving = true;
        engine->leave_stage = BR_LEAVE_MEMBER;
        br_watch_stop(&engine->watch, false);
        end_leave(engine, 0);
        return;
    }
    engine->leave_stage = BR_LEAVE_MODULES;
    stop->deadline = br_time_add(now, br_time_min(stop->timeout, br_time_since(now, stop->end_at) / 2));
    for (size_t i = 0; i < engine->host_count; i++)
        engine->hosts[i].delays_leave = engine->hosts[i].module->on_leave != NULL;
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].delays_leave && !engine->hosts[i].module->on_leave(engine->hosts[i].state))
            engine->hosts[i].delays_leave = false;
    br_leave_go_on(engine);
}

/* ---- the announcement of a restart ---- */

static bool has_any_disk_failed(const struct bruit_engine *engine)
{
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].has_failed_disk)
            return true;
    return false;
}

/* The lead is for the watchers to hear of it, and for a disk that has just refused it to try again. */
static void begin_announcement(struct bruit_engine *engine)
{
    const struct br_core *core = &engine->core;
    bool is_watched = br_core_watches(core) && br_is_anybody_else_live(core);
    engine->leave_stage = BR_LEAVE_ANNOUNCED;
    int status = br_life_announce_restart(engine);
    if (status == 0 && (is_watched || has_any_disk_failed(engine)))
        engine->stop.deadline = br_time_add(core->now, BRUIT_RESTART_LEAD);
    else
        end_stop(engine, status);
}

/* ---- the stages ---- */

static void end_handover(struct bruit_engine *engine)
{
    BR_ASSERT(engine->leave_stage == BR_LEAVE_HANDOVER);
    br_handover_end(engine);
    br_flush_report(engine);
    if (engine->stop.kind == BRUIT_STOP_LEAVE)
        begin_goodbye(engine);
    else if (engine->stop.kind == BRUIT_STOP_RESTART)
        begin_announcement(engine);
    else
        end_stop(engine, 0);
}

void br_stop_told(struct bruit_engine *engine, br_ticket ticket)
{
    if (ticket == engine->stop.ticket)
        end_leave(engine, 0);
}

void br_stop_progress(struct bruit_engine *engine)
{
    /* The last who could be told are gone: the rumour waits for others to come, and the program need not. */
    if (engine->leave_stage == BR_LEAVE_MEMBER && !br_is_anybody_else_live(&engine->core))
        end_leave(engine, 0);
    if (engine->stop.deadline > engine->core.now)
        return;
    if (engine->leave_stage == BR_LEAVE_NOT)
        br_flush_go_on(engine);
    else if (engine->leave_stage == BR_LEAVE_MODULES)
        leave_member(engine);
    else if (engine->leave_stage == BR_LEAVE_MEMBER)
        end_leave(engine, BRUIT_ETIMEOUT);
    else if (engine->leave_stage == BR_LEAVE_ANNOUNCED)
        end_stop(engine, 0);
    else if (!br_handover_look(engine))
        end_handover(engine);
}

/* ---- requests ---- */

static int begin_stop(struct bruit_engine *engine, struct br_stop stop)
{
    if (engine->leave_stage != BR_LEAVE_NOT)
        return engine->leave_stage == BR_LEAVE_DONE ? BRUIT_ECLOSED : BRUIT_EBUSY;
    if (stop.kind == BRUIT_STOP_LEAVE)
        br_misuse_check_leave(engine);
    br_flush_yield(engine);
    engine->leave_stage = BR_LEAVE_HANDOVER;
    engine->stop = stop;
    br_handover_begin(engine);
    if (!br_handover_look(engine))
        end_handover(engine);
    return 0;
}

int bruit_stop(struct bruit_engine *engine, enum bruit_stop_kind kind, bruit_time limit, bruit_time timeout,
               bruit_time now)
{
    br_engine_input(engine, now);
    if (kind != BRUIT_STOP_LEAVE && kind != BRUIT_STOP_RESTART && kind != BRUIT_STOP_FAIL)
        return BRUIT_EINVAL;
    return begin_stop(engine, (struct br_stop){.kind = kind,
                                               .limit_at = br_time_add(engine->core.now, limit),
                                               .timeout = timeout,
                                               .end_at = BRUIT_NEVER,
                                               .remains_error = BRUIT_EUNSENT});
}

/* Callers of bruit_leave() expect the end within twice the timeout, and know only one error. */
int bruit_leave(struct bruit_engine *engine, bruit_time timeout, bruit_time now)
{
    br_engine_input(engine, now);
    bruit_time limit_at = br_time_add(engine->core.now, timeout);
    return begin_stop(engine, (struct br_stop){.kind = BRUIT_STOP_LEAVE,
                                               .limit_at = limit_at,
                                               .timeout = timeout,
                                               .end_at = br_time_add(limit_at, timeout),
                                               .remains_error = BRUIT_ETIMEOUT});
}

void bruit_stop_hurry(struct bruit_engine *engine, bruit_time now)
{
    br_engine_input(engine, now);
    if (engine->leave_stage != BR_LEAVE_HANDOVER)
        return;
    (void)br_handover_look(engine); /* only to bring the counts up to date */
    end_handover(engine);
}

bool bruit_is_stopping(const struct bruit_engine *engine)
{
    return engine->leave_stage != BR_LEAVE_NOT;
}
