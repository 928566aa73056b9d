/*
 * The order of stories; see bruit_sim_story_next().
 *
 * A story is a number whose digits are steps, and the next story is the next number in which every step makes sense.
 * Nodes that the steps so far have treated alike are interchangeable, so a step takes only the first of them.
 */
#include "base/check.h"
#include "sim/world/story.h"

static const bruit_time pauses[] = {50 * BRUIT_MILLISECOND, 5 * BRUIT_SECOND, 70 * BRUIT_SECOND};
#define PAUSES (sizeof pauses / sizeof pauses[0])

/* By then all nodes have their links, and have exchanged what they wrote at their start. */
#define FIRST_STEP (12 * BRUIT_SECOND)

/* What the steps so far have done. */
struct stage {
    struct {
        bool is_down, is_paused, is_cut_off;
        uint32_t history; /* for each step, one bit if it concerned the node */
    } nodes[BRUIT_SIM_STORY_NODES_MAX];
    bool has_fault; /* that HEAL would end */
    bool has_split; /* or a line that is down: more than one of these is left to the swarm */
};

/* ---- what makes sense ---- */

static bool is_first_of_its_kind(const struct stage *stage, uint32_t node, uint32_t but)
{
    for (uint32_t i = 0; i < node; i++)
        if (i != but && stage->nodes[i].history == stage->nodes[node].history)
            return false;
    return true;
}

static bool is_up(const struct stage *stage, uint32_t node)
{
    return !stage->nodes[node].is_down && !stage->nodes[node].is_paused && !stage->nodes[node].is_cut_off;
}

/* A side of one node is UNPLUG. The nodes that earlier steps took are the first ones, so the side has them or not. */
static bool does_split_make_sense(const struct stage *stage, uint32_t nodes,
                                  const struct bruit_sim_step *step)
{
    if (stage->has_split || step->other <= step->node)
        return false;
    uint32_t size = step->other - step->node + 1;
    if (step->node == 0)
        return 2 * size <= nodes;
    return step->other == nodes - 1 && 2 * size < nodes && stage->nodes[0].history != 0;
}

static bool makes_sense(const struct stage *stage, uint32_t nodes, const struct bruit_sim_step *step)
{
    if (step->action == BRUIT_SIM_SPLIT)
        return does_split_make_sense(stage, nodes, step);
    if (step->action == BRUIT_SIM_HEAL)
        return stage->has_fault && step->node == 0 && step->other == 0;
    if (!is_first_of_its_kind(stage, step->node, BRUIT_SIM_NOBODY))
        return false;
    if (step->action == BRUIT_SIM_CUT_LINE)
        return nodes > 2 && !stage->has_split && step->other > step->node && is_up(stage, step->node) &&
               is_up(stage, step->other) && is_first_of_its_kind(stage, step->other, step->node);
    if (step->other != step->node || stage->nodes[step->node].is_down != br_story_is_start(step->action))
        return false;
    if (br_story_is_fault(step->action))
        return is_up(stage, step->node);
    return !stage->nodes[step->node].is_paused || step->action == BRUIT_SIM_CRASH;
}

static void perform(struct stage *stage, const struct bruit_sim_step *step, uint32_t index)
{
    for (uint32_t i = 0; i < BRUIT_SIM_STORY_NODES_MAX; i++) {
        bool is_between = step->action == BRUIT_SIM_SPLIT && i > step->node && i < step->other;
        if (step->action == BRUIT_SIM_HEAL)
            stage->nodes[i].is_paused = stage->nodes[i].is_cut_off = false;
        else if (i == step->node || i == step->other || is_between)
            stage->nodes[i].history |= 1u << index;
    }
    stage->has_fault =
        step->action != BRUIT_SIM_HEAL && (stage->has_fault || br_story_is_fault(step->action));
    switch (step->action) {
    case BRUIT_SIM_HEAL: stage->has_split = false; break;
    case BRUIT_SIM_SPLIT:
    case BRUIT_SIM_CUT_LINE: stage->has_split = true; break;
    case BRUIT_SIM_UNPLUG:
    case BRUIT_SIM_REJECT: stage->nodes[step->node].is_cut_off = true; break;
    case BRUIT_SIM_PAUSE: stage->nodes[step->node].is_paused = true; break;
    default:
        stage->nodes[step->node].is_down = !br_story_is_start(step->action);
        stage->nodes[step->node].is_paused = false;
        break;
    }
}

/* ---- counting ---- */

/* The pause after the last step only says how long the faults last. Without a fault, one length is enough. */
static bool next_pause(const struct stage *before, struct bruit_sim_story *story, uint32_t index)
{
    struct bruit_sim_step *step = &story->steps[index];
    struct stage after = *before;
    perform(&after, step, index);
    for (size_t i = 0; i + 1 < PAUSES && (index + 1 < story->count || after.has_fault); i++)
        if (step->pause == pauses[i]) {
            step->pause = pauses[i + 1];
            return true;
        }
    return false;
}

static bool next_action(struct bruit_sim_step *step, uint32_t nodes)
{
    if (++step->other < nodes)
        return true;
    step->other = step->node = (step->node + 1) % nodes;
    if (step->node > 0)
        return true;
    step->action = (enum bruit_sim_action)(step->action + 1);
    return step->action <= BRUIT_SIM_HEAL;
}

/* Moves one step to its next value; to its first, if its pause is 0. Returns false after the last. */
static bool next_step(struct bruit_sim_story *story, uint32_t index)
{
    struct bruit_sim_step *step = &story->steps[index];
    struct stage stage = {0};
    for (uint32_t i = 0; i < index; i++)
        perform(&stage, &story->steps[i], i);
    if (step->pause != 0 && next_pause(&stage, story, index))
        return true;
    bool has_more = step->pause == 0 || next_action(step, story->nodes);
    while (has_more && !makes_sense(&stage, story->nodes, step))
        has_more = next_action(step, story->nodes);
    step->pause = pauses[0];
    if (!has_more)
        *step = (struct bruit_sim_step){0};
    return has_more;
}

static void set_times(struct bruit_sim_story *story)
{
    story->end = FIRST_STEP;
    for (uint32_t i = 0; i < story->count; i++) {
        story->steps[i].at = story->end;
        story->end += br_story_duration(story->steps[i].action) + story->steps[i].pause;
    }
}

bool bruit_sim_story_next(struct bruit_sim_story *story, uint32_t steps_max)
{
    BR_ASSERT(story->nodes >= 2);
    BR_ASSERT(story->nodes <= BRUIT_SIM_STORY_NODES_MAX);
    BR_ASSERT(steps_max <= BRUIT_SIM_STORY_STEPS_MAX);
    uint32_t index = story->count; /* 1 + the step that moves next; those behind it have no value */
    for (;;) {
        if (index == 0) {
            if (story->count >= steps_max)
                return false;
            story->count++;
            index = 1;
        }
        if (!next_step(story, index - 1))
            index--;
        else if (index++ == story->count)
            break;
    }
    set_times(story);
    return true;
}
