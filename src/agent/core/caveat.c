/* Whether an agent can vouch for its store; see caveat.h. */
#include "agent/core/caveat.h"

#include "module/kv_hidden.h"

#include <bruit/tls.h>

static const struct {
    const char *word, *clause;
} caveats[] = {
    [BR_CAVEAT_NONE] = {"", "has the cluster's keys"},
    [BR_CAVEAT_CATCHING_UP] = {"catching-up", "is catching up with other members"},
    [BR_CAVEAT_CUT_OFF] = {"cut-off", "is cut off from most members"},
    [BR_CAVEAT_SHUT_OUT] = {"shut-out", "is shut out of its cluster, because it is expired or revoked"},
    [BR_CAVEAT_SEEDS_SILENT] = {"seeds-silent", "has not been synced by a member with the whole state (a seed was "
                                                "never heard, or a member has failed first)"},
    [BR_CAVEAT_FULL] = {"full", "has an incomplete store, because it has refused keys of other members"},
};

enum br_caveat br_caveat_of(struct bruit_engine *engine, bruit_time now)
{
    struct bruit_kv_stat stat;
    br_kv_compare_with_rest(engine, now);
    if (bruit_kv_stat(engine, &stat) != 0)
        return BR_CAVEAT_NONE;
    if (stat.is_incomplete)
        return BR_CAVEAT_FULL;
    if (stat.has_given_up)
        return BR_CAVEAT_SEEDS_SILENT;
    if (bruit_tls_standing(engine) != 0)
        return BR_CAVEAT_SHUT_OUT;
    if (br_kv_is_cut_off(engine))
        return BR_CAVEAT_CUT_OFF;
    return br_kv_is_catching_up(engine) ? BR_CAVEAT_CATCHING_UP : BR_CAVEAT_NONE;
}

const char *br_caveat_word(enum br_caveat caveat)
{
    return caveats[caveat].word;
}

enum br_caveat br_caveat_parse(struct bruit_bytes word)
{
    for (size_t i = 0; i < sizeof caveats / sizeof caveats[0]; i++)
        if (br_bytes_equal(word, br_bytes_string(caveats[i].word)))
            return (enum br_caveat)i;
    return BR_CAVEAT_CATCHING_UP;
}

const char *br_caveat_clause(enum br_caveat caveat)
{
    return caveats[caveat].clause;
}

const char *br_caveat_refuse_copy(enum br_caveat caveat, bool allows_stale)
{
    if (caveat == BR_CAVEAT_FULL)
        return "ask another agent, or raise the limit that \"bruit kv stat\" names";
    if (caveat == BR_CAVEAT_SEEDS_SILENT && !allows_stale)
        return "start the missing host or remove it from the seeds, ask another agent, or take what it has with -stale";
    return NULL;
}
