/* A story happens to a simulation, or becomes the text of a scenario in which the same happens. */
#include "base/check.h"
#include "base/text.h"
#include "sim/world/story.h"

#include <stdio.h>

#define LEAVE_TIMEOUT (5 * BRUIT_SECOND)
#define RETRY_JOIN (10 * BRUIT_SECOND)
/* Members that have failed each other try again every 30 s, and by chance. */
#define AGREEMENT_MAX (600 * BRUIT_SECOND)
/* Owned values end up to three periods of grace after their owner. */
#define AFTERWARDS (100 * BRUIT_SECOND)

/* When the fault of step `index` ends. A dead host returns only with a start. */
static bruit_time end_of_fault(const struct bruit_sim_story *story, uint32_t index)
{
    const struct bruit_sim_step *fault = &story->steps[index];
    bool is_dead_host = fault->action == BRUIT_SIM_POWER_OFF;
    for (uint32_t i = index + 1; i < story->count; i++) {
        const struct bruit_sim_step *step = &story->steps[i];
        bool is_same_node = step->node == fault->node;
        if (is_dead_host ? br_story_is_start(step->action) && is_same_node : step->action == BRUIT_SIM_HEAL)
            return step->at;
        if (fault->action == BRUIT_SIM_PAUSE && step->action == BRUIT_SIM_CRASH && is_same_node)
            return step->at;
    }
    return is_dead_host ? BRUIT_NEVER : story->end;
}

/* ---- playing ---- */

struct play {
    struct bruit_sim *sim;
    const struct bruit_sim_story *story;
    bruit_sim_predicate holds;
    void *context;
    uint32_t rules[BRUIT_SIM_STORY_STEPS_MAX];
    int error;
};

static void join_the_others(const struct play *play, uint32_t node)
{
    uint32_t others[BRUIT_SIM_STORY_NODES_MAX], count = 0;
    for (uint32_t i = 0; i < play->story->nodes; i++)
        if (i != node && bruit_sim_engine(play->sim, i) != NULL)
            others[count++] = i;
    if (count > 0)
        (void)bruit_sim_join(play->sim, node, others, count, NULL); /* it tries again while it is alone */
}

static void join_if_alone(const struct play *play)
{
    for (uint32_t i = 0; i < play->story->nodes; i++)
        if (bruit_sim_condition(play->sim, i) == BRUIT_SIM_RUNNING &&
            bruit_member_alive_count(bruit_sim_engine(play->sim, i)) == 1)
            join_the_others(play, i);
}

/* Asks the predicate at each whole second. */
static void pass_until(struct play *play, bruit_time time)
{
    while (play->error == 0 && bruit_sim_now(play->sim) < time) {
        bruit_time second = (bruit_sim_now(play->sim) / BRUIT_SECOND + 1) * BRUIT_SECOND;
        bruit_sim_run_until(play->sim, second < time ? second : time);
        if (second > time)
            return;
        if (second % RETRY_JOIN == 0)
            join_if_alone(play);
        if (play->holds != NULL && !play->holds(play->sim, play->context))
            play->error = BRUIT_ECHANGED;
    }
}

static int block(struct play *play, uint32_t index)
{
    const struct bruit_sim_step *step = &play->story->steps[index];
    uint32_t side[BRUIT_SIM_STORY_NODES_MAX] = {step->node}, count = 1;
    struct bruit_sim_rule rule;
    for (; step->action == BRUIT_SIM_SPLIT && step->node + count <= step->other; count++)
        side[count] = step->node + count;
    bruit_sim_rule_default(&rule);
    rule.from = (struct bruit_sim_set){side, count, false};
    rule.to = step->action == BRUIT_SIM_CUT_LINE ? (struct bruit_sim_set){&step->other, 1, false}
                                                 : (struct bruit_sim_set){side, count, true};
    rule.both_ways = rule.block = true;
    rule.refuse = step->action == BRUIT_SIM_REJECT;
    return bruit_sim_rule_add(play->sim, &rule, &play->rules[index]);
}

static int start(const struct play *play, uint32_t index)
{
    const struct bruit_sim_step *step = &play->story->steps[index];
    struct bruit_addr elsewhere = {.ip = {172, 16, 0, (uint8_t)index}, .size = 4, .port = 7946};
    int error =
        step->action == BRUIT_SIM_START_ELSEWHERE ? bruit_sim_set_addr(play->sim, step->node, &elsewhere) : 0;
    if (error == 0)
        error = bruit_sim_restart(play->sim, step->node, step->action != BRUIT_SIM_START_EMPTY);
    if (error == 0)
        join_the_others(play, step->node);
    return error;
}

static int act(struct play *play, uint32_t index)
{
    const struct bruit_sim_step *step = &play->story->steps[index];
    switch (step->action) {
    case BRUIT_SIM_CRASH:
    case BRUIT_SIM_HEAL: return 0;
    case BRUIT_SIM_SIGTERM: return bruit_sim_announce_restart(play->sim, step->node);
    case BRUIT_SIM_LEAVE: return bruit_sim_leave(play->sim, step->node, LEAVE_TIMEOUT);
    case BRUIT_SIM_PAUSE: bruit_sim_pause(play->sim, step->node); return 0;
    default: return br_story_is_start(step->action) ? start(play, index) : block(play, index);
    }
}

static void end_faults(const struct play *play, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct bruit_sim_step *step = &play->story->steps[i];
        bool is_fault = br_story_is_fault(step->action) || step->action == BRUIT_SIM_POWER_OFF;
        if (!is_fault || end_of_fault(play->story, i) != bruit_sim_now(play->sim))
            continue;
        if (step->action == BRUIT_SIM_PAUSE)
            bruit_sim_resume(play->sim, step->node);
        else
            (void)bruit_sim_rule_remove(play->sim, play->rules[i]); /* block() has added it */
    }
}

static void play_step(struct play *play, uint32_t index)
{
    const struct bruit_sim_step *step = &play->story->steps[index];
    pass_until(play, step->at);
    if (play->error != 0)
        return;
    end_faults(play, index);
    play->error = act(play, index);
    pass_until(play, step->at + br_story_duration(step->action));
    if (play->error == 0 && step->action <= BRUIT_SIM_POWER_OFF)
        bruit_sim_kill(play->sim, step->node);
}

int bruit_sim_story_play(struct bruit_sim *sim, const struct bruit_sim_story *story,
                         bruit_sim_predicate holds, void *context)
{
    struct play play = {.sim = sim, .story = story, .holds = holds, .context = context};
    if (story->count == 0 || bruit_sim_count(sim) != story->nodes || bruit_sim_now(sim) > story->steps[0].at)
        return BRUIT_EINVAL;
    for (uint32_t i = 0; i < story->count; i++)
        play_step(&play, i);
    pass_until(&play, story->end);
    if (play.error == 0)
        end_faults(&play, story->count);
    while (play.error == 0 && !bruit_sim_all_agree(sim, NULL) &&
           bruit_sim_now(sim) < story->end + AGREEMENT_MAX)
        pass_until(&play, bruit_sim_now(sim) + BRUIT_SECOND);
    pass_until(&play, bruit_sim_now(sim) + AFTERWARDS);
    return play.error;
}

/* ---- telling ---- */

static void tell_action(const struct bruit_sim_step *step, char *text, size_t size)
{
    /* The second node is used only by the two actions that have one. */
    static const char *const words[][3] = {
        [BRUIT_SIM_CRASH] = {"kill", NULL, ""},
        [BRUIT_SIM_SIGTERM] = {"stop", NULL, ""},
        [BRUIT_SIM_LEAVE] = {"leave", NULL, ""},
        [BRUIT_SIM_POWER_OFF] = {"partition", NULL, ""},
        [BRUIT_SIM_START] = {"restart", NULL, ""},
        [BRUIT_SIM_START_EMPTY] = {"restart", NULL, " without state"},
        [BRUIT_SIM_START_ELSEWHERE] = {"restart", NULL, " at new address"},
        [BRUIT_SIM_PAUSE] = {"pause", NULL, ""},
        [BRUIT_SIM_UNPLUG] = {"partition", NULL, ""},
        [BRUIT_SIM_REJECT] = {"cut refusing of", NULL, ""},
        [BRUIT_SIM_SPLIT] = {"partition", "..", ""},
        [BRUIT_SIM_CUT_LINE] = {"cut between", " and ", ""},
    };
    BR_ASSERT(step->action < BRUIT_SIM_HEAL);
    const char *const *word = words[step->action];
    if (word[1] == NULL)
        (void)snprintf(text, size, "%s n%u%s", word[0], (unsigned)step->node, word[2]);
    else
        (void)snprintf(text, size, "%s n%u%sn%u", word[0], (unsigned)step->node, word[1],
                       (unsigned)step->other);
}

static unsigned milliseconds(bruit_time time)
{
    return (unsigned)(time / BRUIT_MILLISECOND);
}

/* HEAL needs no line: each fault says how long it lasts. */
static void tell_step(const struct bruit_sim_story *story, uint32_t index, struct br_text *text)
{
    const struct bruit_sim_step *step = &story->steps[index];
    char action[48], line[128];
    if (step->action == BRUIT_SIM_HEAL)
        return;
    bool is_fault = br_story_is_fault(step->action) || step->action == BRUIT_SIM_POWER_OFF;
    bruit_time end = is_fault ? end_of_fault(story, index) : BRUIT_NEVER;
    tell_action(step, action, sizeof action);
    if (end == BRUIT_NEVER)
        (void)snprintf(line, sizeof line, "at %ums %s\n", milliseconds(step->at), action);
    else
        (void)snprintf(line, sizeof line, "at %ums %s for %ums\n", milliseconds(step->at), action,
                       milliseconds(end - step->at));
    br_text_string(text, line);
    (void)snprintf(line, sizeof line, "at %ums kill n%u\n", milliseconds(step->at), (unsigned)step->node);
    if (step->action == BRUIT_SIM_POWER_OFF)
        br_text_string(text, line);
}

size_t bruit_sim_story_text(const struct bruit_sim_story *story, char text[BRUIT_SIM_STORY_TEXT_MAX])
{
    struct br_text out;
    char line[32];
    br_text_init(&out, text, BRUIT_SIM_STORY_TEXT_MAX);
    (void)snprintf(line, sizeof line, "nodes %u\n", (unsigned)story->nodes);
    br_text_string(&out, line);
    for (uint32_t i = 0; i < story->count; i++)
        tell_step(story, i, &out);
    return br_text_end(&out);
}
