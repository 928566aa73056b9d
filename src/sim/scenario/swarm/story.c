/*
 * A story as a scenario: agents with default settings, the story's actions, and what their users do meanwhile.
 *
 * Every process owns a key. Just before a process ends, it accepts a write and a message, since that is the worst
 * moment. With TLS there is one member more, which the story leaves alone and the operator revokes.
 */
#include "sim/scenario/swarm/swarm.h"

#include "base/check.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

struct writer {
    char *text;
    size_t size;
};

__attribute__((format(printf, 2, 3))) static void write_line(struct writer *w, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(w->text + w->size, BR_SWARM_TEXT_MAX - w->size, format, arguments);
    va_end(arguments);
    BR_ASSERT(size >= 0);
    w->size += (size_t)size;
    BR_ASSERT(w->size < BR_SWARM_TEXT_MAX);
}

static unsigned in_ms(bruit_time time)
{
    return (unsigned)(time / BRUIT_MILLISECOND);
}

static void write_beginning(struct writer *w, uint32_t nodes)
{
    write_line(w, "at 0s seed all with all\n");
    for (unsigned node = 0; node < nodes; node++)
        write_line(w, "at 1s put n%u session-of-n%u x owned\n", node, node);
    write_line(w, "at 1s put n0 setting x\nat 1s put n0 token x ttl 1m\nat 2s publish all news 200\n");
    write_line(w, "at 8s put n%u job-for-n0 x owned by n0\n", (unsigned)nodes - 1);
}

static bool takes_requests(const struct bruit_sim_story *story, unsigned node, unsigned at_ms)
{
    bool runs = true, is_awake = true;
    for (unsigned i = 0; i < story->count && in_ms(story->steps[i].at) <= at_ms; i++) {
        const struct bruit_sim_step *step = &story->steps[i];
        bool is_about_process = step->action <= BRUIT_SIM_PAUSE && step->node == node;
        if (is_about_process)
            runs = step->action > BRUIT_SIM_POWER_OFF;
        if (is_about_process || step->action == BRUIT_SIM_HEAL)
            is_awake = step->action != BRUIT_SIM_PAUSE;
    }
    return runs && (is_awake || at_ms > in_ms(story->end));
}

/* The last node of the story that takes a request then, or BRUIT_SIM_NOBODY. */
static unsigned pick_member(const struct bruit_sim_story *story, unsigned at_ms)
{
    for (unsigned node = story->nodes; node-- > 0;)
        if (takes_requests(story, node, at_ms))
            return node;
    return BRUIT_SIM_NOBODY;
}

/*
 * The seed chooses the moment of the revocation: before the story, just before its first step, or just after its last.
 * It comes earlier if nobody would take it, or the secret a second later. All certificates are renewed at the last
 * step, and the revocation is undone at the end.
 */
static void write_tls(struct writer *w, const struct bruit_sim_story *story, uint64_t seed)
{
    unsigned thief = story->nodes, last = in_ms(story->steps[story->count - 1].at);
    const unsigned moments[] = {9000, in_ms(story->steps[0].at) - 1, last + 1};
    unsigned choice = (unsigned)(seed % 3), undone = in_ms(story->end) + 10000;
    while (choice > 0 && (pick_member(story, moments[choice]) == BRUIT_SIM_NOBODY ||
                          pick_member(story, moments[choice] + 1000) == BRUIT_SIM_NOBODY))
        choice--;
    unsigned revoked = moments[choice];
    write_line(w, "tls require lifetime 1m\n");
    write_line(w, "at %ums revoke n%u by all but n%u\n", revoked, thief, thief);
    write_line(w, "at %ums put n%u secret x\n", revoked + 1000, pick_member(story, revoked + 1000));
    write_line(w, "at %ums certify all\n", last);
    if (pick_member(story, undone) != BRUIT_SIM_NOBODY)
        write_line(w, "at %ums unrevoke n%u by all but n%u\n", undone, thief, thief);
}

/* Whether the node of step `index` is paused then. */
static bool is_paused(const struct bruit_sim_story *story, unsigned index)
{
    bool is = false;
    for (unsigned i = 0; i < index; i++) {
        const struct bruit_sim_step *step = &story->steps[i];
        bool is_same_node = step->node == story->steps[index].node;
        if (step->action == BRUIT_SIM_HEAL || (step->action <= BRUIT_SIM_PAUSE && is_same_node))
            is = step->action == BRUIT_SIM_PAUSE;
    }
    return is;
}

/* Statements of the same time happen in the order of their lines. */
size_t br_swarm_story_text(const struct bruit_sim_story *story, uint64_t seed, bool watches, bool has_tls,
                           char text[BR_SWARM_TEXT_MAX])
{
    struct writer w = {.text = text};
    char actions[BRUIT_SIM_STORY_TEXT_MAX];
    write_line(&w, "like agent\n%sseed %" PRIu64 "\n", watches ? "" : "watch off\n", seed);
    write_beginning(&w, story->nodes);
    for (unsigned i = 0; i < story->count; i++) {
        const struct bruit_sim_step *step = &story->steps[i];
        if (step->action <= BRUIT_SIM_POWER_OFF && !is_paused(story, i))
            write_line(&w, "at %ums put n%u last-%u x\nat %ums publish n%u news 200\n", in_ms(step->at),
                       (unsigned)step->node, i, in_ms(step->at), (unsigned)step->node);
    }
    (void)bruit_sim_story_text(story, actions);
    write_line(&w, "\nnodes %u%s\n", (unsigned)story->nodes + has_tls, strchr(actions, '\n')); /* but its own `nodes` */
    for (unsigned i = 0; i < story->count; i++) {
        const struct bruit_sim_step *step = &story->steps[i];
        if (step->action >= BRUIT_SIM_START && step->action <= BRUIT_SIM_START_ELSEWHERE)
            write_line(&w, "at %ums put n%u session-%u x owned\n", in_ms(step->at), (unsigned)step->node, i);
    }
    if (has_tls)
        write_tls(&w, story, seed);
    write_line(&w, "at %ums publish all news 200\n", in_ms(story->end));
    write_line(&w, "at %ums expect one view within 10m\nuntil decided\nsettle 100s\n", in_ms(story->end));
    return w.size;
}
