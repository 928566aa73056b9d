/* Which reads a member answers in which state; see <bruit/gate.h>. docs/concepts/partitions.md shows this table. */
#include "base/check.h"
#include "module/aggregate_hidden.h"
#include "module/kv_hidden.h"
#include "module/search.h"

#include <bruit/gate.h>
#include <bruit/service.h>
#include <bruit/tls.h>

/* When a read in some state gets no answer. */
enum gate_cell { NEVER, IF_EMPTY, IF_OUT_OF_REACH, UNLESS_STALE, ALWAYS };

/* The first row that stops a read gives its error, so a read waits before it fails. */
enum gate_state { UNSYNCED, NAME_LOST, FULL, OUTDATED, MINORITY, SHUT_OUT, GATE_STATE_COUNT };

/* clang-format off */
static const uint8_t gate_table[GATE_STATE_COUNT][BRUIT_READ_AGGREGATE + 1] = {
    /*             a key         keys          services         members   an aggregate */
    [UNSYNCED]  = {ALWAYS,       ALWAYS,       ALWAYS,          ALWAYS,   ALWAYS},
    [NAME_LOST] = {ALWAYS,       ALWAYS,       ALWAYS,          ALWAYS,   ALWAYS},
    [FULL]      = {IF_EMPTY,     UNLESS_STALE, IF_EMPTY,        NEVER,    NEVER},
    [OUTDATED]  = {UNLESS_STALE, NEVER,        UNLESS_STALE,    NEVER,    NEVER},
    [MINORITY]  = {NEVER,        NEVER,        IF_OUT_OF_REACH, NEVER,    IF_EMPTY},
    [SHUT_OUT]  = {IF_EMPTY,     IF_EMPTY,     IF_EMPTY,        IF_EMPTY, IF_EMPTY},
};
/* clang-format on */

static bool does_cell_stop(enum gate_cell cell, uint32_t flags)
{
    switch (cell) {
    case NEVER: return false;
    case IF_EMPTY: return flags & BRUIT_READ_EMPTY;
    case IF_OUT_OF_REACH: return (flags & BRUIT_READ_OUT_OF_REACH) && !(flags & BRUIT_READ_STALE);
    case UNLESS_STALE: return (flags & BRUIT_READ_EMPTY) || !(flags & BRUIT_READ_STALE);
    default: return true;
    }
}

/* A restarted member serves the keys on its disk before the sync, or its programs could not start without the seeds. */
static bool is_unsynced_for(const struct bruit_engine *engine, enum bruit_read read, struct bruit_bytes name,
                            uint32_t flags)
{
    if (read == BRUIT_READ_SERVICES)
        return !bruit_service_is_synced(engine);
    if (bruit_kv_is_synced(engine))
        return read == BRUIT_READ_AGGREGATE && br_aggregate_awaits_comparison(engine);
    bool has_found_keys = read <= BRUIT_READ_KEYS && !(flags & BRUIT_READ_EMPTY);
    return !has_found_keys || !bruit_kv_can_answer(engine, name, read == BRUIT_READ_KEYS);
}

/* Returns 0 if the member is not in that state. */
static int error_of_state(const struct bruit_engine *engine, enum gate_state state, enum bruit_read read,
                          struct bruit_bytes name, uint32_t flags)
{
    switch (state) {
    case UNSYNCED: return is_unsynced_for(engine, read, name, flags) ? BRUIT_EBUSY : 0;
    case NAME_LOST: return br_reception_of(engine) == BR_RECEPTION_NAME_LOST ? BRUIT_EBUSY : 0;
    case FULL: return br_kv_is_too_small(engine) ? BRUIT_EFULL : 0;
    case OUTDATED:
        return (read == BRUIT_READ_KEY ? br_kv_is_outdated(engine, name) : br_kv_lacks_services(engine)) ? BRUIT_EFULL
                                                                                                         : 0;
    /* Instances are out of reach only in a minority, and for a moment after it. */
    case MINORITY: return read == BRUIT_READ_SERVICES || br_kv_is_cut_off(engine) ? BRUIT_EUNREACHABLE : 0;
    default: return bruit_tls_standing(engine);
    }
}

int bruit_gate(const struct bruit_engine *engine, enum bruit_read read, struct bruit_bytes name, uint32_t flags)
{
    BR_ASSERT((unsigned)read <= BRUIT_READ_AGGREGATE);
    int error = 0;
    for (unsigned state = 0; error == 0 && state < GATE_STATE_COUNT; state++)
        if (does_cell_stop((enum gate_cell)gate_table[state][read], flags))
            error = error_of_state(engine, (enum gate_state)state, read, name, flags);
    return error;
}
