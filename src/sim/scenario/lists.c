/* The expectations about what a user reads at a node: the list of members, and the health of services. */
#include "base/check.h"
#include "engine/engine.h"
#include "sim/scenario/run.h"

#include <bruit/service.h>
#include <bruit/status.h>

#include <string.h>

static const char *listed_status(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    struct bruit_status_member member;
    int status = bruit_status_find(bruit_sim_engine(run->sim, observer), bruit_sim_name(run->sim, subject), &member);
    return status == 0 ? bruit_status_text(member.status) : "gone";
}

static const char *service_health(const struct br_run *run, uint32_t observer, uint32_t subject)
{
    const struct bruit_instance *instance = br_offer_find(run, observer, subject);
    return instance != NULL ? bruit_health_text(instance->health) : "gone";
}

static bool has_input_at_this_moment(const struct br_run *run, uint32_t node)
{
    return bruit_sim_engine(run->sim, node)->core.now >= bruit_sim_clock(run->sim, node);
}

static bool do_lists_hold(const struct br_run_statement *st, bool is_only_moment, char *why, size_t why_size)
{
    const struct br_run *run = st->run;
    bool is_service = st->statement->verb == BR_EXPECT_SERVICE;
    const struct bruit_module *module = is_service ? &bruit_service_module : &bruit_status_module;
    BR_ASSERT(is_service || st->statement->verb == BR_EXPECT_LISTED);
    for (uint32_t observer = 0; observer < run->count; observer++) {
        if (!br_run_is_observer(st, observer) || !br_run_is_member(run, observer) ||
            !br_run_has_module(run, observer, module) || (is_only_moment && !has_input_at_this_moment(run, observer)))
            continue;
        for (uint32_t subject = 0; subject < run->count; subject++) {
            if (!st->subjects[subject] || br_run_have_one_name(run, subject, observer))
                continue;
            const char *found = (is_service ? service_health : listed_status)(run, observer, subject);
            if (strcmp(found, st->statement->word) == 0)
                continue;
            (void)snprintf(why, why_size, "at n%u, the %s of n%u is %s", (unsigned)observer,
                           is_service ? "service" : "status", (unsigned)subject, found);
            return false;
        }
    }
    return true;
}

bool br_run_lists_hold(const struct br_run_statement *st, char *why, size_t why_size)
{
    return do_lists_hold(st, false, why, why_size);
}

bool br_run_lists_still_hold(const struct br_run_statement *st)
{
    enum br_verb verb = st->statement->verb;
    return (verb == BR_EXPECT_SERVICE || verb == BR_EXPECT_LISTED) && st->held_since != BRUIT_NEVER &&
           do_lists_hold(st, true, NULL, 0);
}
