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
        bool is_down, is_powered_off, is_paused, is_cut_off;
        uint32_t cut_lines; /* to which nodes, one bit each */
        uint32_t history;   /* for each step, one bit if it concerned the node */
    } nodes[BRUIT_SIM_STORY_NODES_MAX];
    bool has_split, has_cut_line;
};

/* ---- what makes sense; <bruit/sim.h> and the manual list these rules ---- */

/* One that HEAL would end. A pause also ends with its process. */
static bool has_fault(const struct stage *stage)
{
    for (uint32_t i = 0; i < BRUIT_SIM_STORY_NODES_MAX; i++)
        if (stage->nodes[i].is_paused || stage->nodes[i].is_cut_off)
            return true;
    return stage->has_split || stage->has_cut_line;
}

/* Whether the set passes over a node for a later one that is alike. */
static bool skips_a_node(const struct stage *stage, uint32_t set)
{
    for (uint32_t node = 0; node < BRUIT_SIM_STORY_NODES_MAX; node++)
        for (uint32_t i = 0; i < node && (set >> node & 1u); i++)
            if (!(set >> i & 1u) && stage->nodes[i].history == stage->nodes[node].history)
                return true;
    return false;
}

/* It is the host that has a cable, whether its process runs or not. */
static bool is_connected(const struct stage *stage, uint32_t node)
{
    return !stage->nodes[node].is_cut_off && !stage->nodes[node].is_powered_off;
}

/* A side of one node is UNPLUG. Of two sides, the smaller one is named, or else that of the first node. */
static bool is_side(uint32_t side, uint32_t nodes)
{
    uint32_t size = 0;
    for (uint32_t i = 0; i < nodes; i++)
        size += side >> i & 1u;
    return size >= 2 && (2 * size < nodes || (2 * size == nodes && (side & 1u)));
}

static bool can_cut_line(const struct stage *stage, uint32_t node, uint32_t other)
{
    return !stage->has_split && node < other && is_connected(stage, node) && is_connected(stage, other) &&
           !(stage->nodes[node].cut_lines >> other & 1u);
}

static bool can_happen_to(const struct stage *stage, uint32_t node, enum bruit_sim_action action)
{
    bool is_down = stage->nodes[node].is_down;
    switch (action) {
    case BRUIT_SIM_CRASH:
    case BRUIT_SIM_POWER_OFF: return !is_down;
    case BRUIT_SIM_SIGTERM:
    case BRUIT_SIM_LEAVE:
    case BRUIT_SIM_PAUSE: return !is_down && !stage->nodes[node].is_paused;
    case BRUIT_SIM_UNPLUG:
    case BRUIT_SIM_REJECT: return is_connected(stage, node);
    default: return is_down;
    }
}

static bool makes_sense(const struct stage *stage, uint32_t nodes, const struct bruit_sim_step *step)
{
    if (skips_a_node(stage, br_story_nodes(step)))
        return false;
    switch (step->action) {
    case BRUIT_SIM_HEAL: return has_fault(stage);
    case BRUIT_SIM_SPLIT: return !stage->has_split && !stage->has_cut_line && is_side(step->side, nodes);
    case BRUIT_SIM_CUT_LINE: return nodes > 2 && can_cut_line(stage, step->node, step->other);
    default: return can_happen_to(stage, step->node, step->action);
    }
}

static void heal(struct stage *stage)
{
    for (uint32_t i = 0; i < BRUIT_SIM_STORY_NODES_MAX; i++) {
        stage->nodes[i].is_paused = stage->nodes[i].is_cut_off = false;
        stage->nodes[i].cut_lines = 0;
    }
    stage->has_split = stage->has_cut_line = false;
}

static void perform(struct stage *stage, const struct bruit_sim_step *step, uint32_t index)
{
    for (uint32_t i = 0; i < BRUIT_SIM_STORY_NODES_MAX; i++)
        stage->nodes[i].history |= (br_story_nodes(step) >> i & 1u) << index;
    switch (step->action) {
    case BRUIT_SIM_HEAL: heal(stage); break;
    case BRUIT_SIM_SPLIT: stage->has_split = true; break;
    case BRUIT_SIM_CUT_LINE:
        stage->has_cut_line = true;
        stage->nodes[step->node].cut_lines |= 1u << step->other;
        break;
    case BRUIT_SIM_UNPLUG:
    case BRUIT_SIM_REJECT: stage->nodes[step->node].is_cut_off = true; break;
    case BRUIT_SIM_PAUSE: stage->nodes[step->node].is_paused = true; break;
    default:
        stage->nodes[step->node].is_down = !br_story_is_start(step->action);
        stage->nodes[step->node].is_powered_off = step->action == BRUIT_SIM_POWER_OFF;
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
    for (size_t i = 0; i + 1 < PAUSES && (index + 1 < story->count || has_fault(&after)); i++)
        if (step->pause == pauses[i]) {
            step->pause = pauses[i + 1];
            return true;
        }
    return false;
}

/* Moves to the next nodes that the action could name. After the last, it returns false and is back at the first. */
static bool next_nodes(struct bruit_sim_step *step, uint32_t nodes)
{
    if (step->action == BRUIT_SIM_HEAL)
        return false;
    if (step->action == BRUIT_SIM_SPLIT) {
        step->side = (step->side + 1) % (1u << nodes);
        return step->side > 0;
    }
    if (step->action == BRUIT_SIM_CUT_LINE && ++step->other < nodes)
        return true;
    step->other = step->node = (step->node + 1) % nodes;
    return step->node > 0;
}

static bool next_action(struct bruit_sim_step *step, uint32_t nodes)
{
    if (next_nodes(step, nodes))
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
    /* With no story at all, the caller's loop would pass for a test that has found nothing. */
    if (story->nodes < 2 || story->nodes > BRUIT_SIM_STORY_NODES_MAX || steps_max == 0 ||
        steps_max > BRUIT_SIM_STORY_STEPS_MAX) {
        bool is_first = story->end != BRUIT_NEVER;
        *story = (struct bruit_sim_story){.nodes = story->nodes, .end = BRUIT_NEVER};
        return is_first;
    }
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
