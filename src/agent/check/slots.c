/* The slots of guarded runs; see slots.h. */
#include "agent/check/slots.h"

#include "agent/files/shares.h"

#include <stdlib.h>

#define SLOTS_MAX 256

/* It exists while one of its runners has a slot or waits for one. */
struct br_slot_group {
    struct br_list link, queue;
    uint64_t key;
    size_t slot_count;
};

static bool may_take_slot(const struct br_runners *runners, const struct br_slot_group *group)
{
    return runners->slot_count + group->slot_count < br_files_share(BR_FILES_GUARDED_RUNS, SLOTS_MAX);
}

static struct br_runner *take_slot(struct br_runner *runner)
{
    br_list_remove(&runner->queue_link);
    runner->has_slot = true;
    runner->group->slot_count++;
    runner->runners->slot_count++;
    return runner;
}

static struct br_slot_group *make_group(struct br_runners *runners, uint64_t key)
{
    BR_LIST_EACH(link, &runners->groups)
        if (BR_LIST_OF(link, struct br_slot_group, link)->key == key)
            return BR_LIST_OF(link, struct br_slot_group, link);
    struct br_slot_group *group = calloc(1, sizeof *group);
    if (group != NULL) {
        group->key = key;
        br_list_init(&group->queue);
        br_list_push_back(&runners->groups, &group->link);
    }
    return group;
}

bool br_slot_request(struct br_runner *runner)
{
    BR_ASSERT(runner->group == NULL);
    runner->group = make_group(runner->runners, runner->config.group);
    if (runner->group == NULL)
        return false;
    br_list_push_back(&runner->group->queue, &runner->queue_link);
    if (may_take_slot(runner->runners, runner->group))
        (void)take_slot(runner);
    return true;
}

void br_slot_release(struct br_runner *runner)
{
    struct br_slot_group *group = runner->group;
    if (group == NULL)
        return;
    br_list_remove(&runner->queue_link);
    br_list_remove(&group->link);
    group->slot_count -= runner->has_slot;
    runner->runners->slot_count -= runner->has_slot;
    runner->has_slot = false;
    runner->group = NULL;
    if (group->slot_count == 0 && br_list_is_empty(&group->queue))
        free(group);
    else /* at the back, so that groups with equal counts take turns */
        br_list_push_back(&runner->runners->groups, &group->link);
}

struct br_runner *br_slot_grant(struct br_runners *runners)
{
    struct br_slot_group *least = NULL;
    BR_LIST_EACH(link, &runners->groups) {
        struct br_slot_group *group = BR_LIST_OF(link, struct br_slot_group, link);
        if (!br_list_is_empty(&group->queue) && (least == NULL || group->slot_count < least->slot_count))
            least = group;
    }
    if (least == NULL || !may_take_slot(runners, least))
        return NULL;
    return take_slot(BR_LIST_OF(br_list_front(&least->queue), struct br_runner, queue_link));
}
