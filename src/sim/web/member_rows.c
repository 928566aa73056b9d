/* What an opened message does to the receiver's table of members, and by which rule; see open.c. */
#include "sim/web/bridge.h"

#include <bruit/heartbeat.h>

#include <string.h>

/* Up to this size, a table of heartbeats also shows the rows that the message leaves out. */
#define WHOLE_TABLE_MAX 12

struct cell {
    bool is_there;
    bool is_question;
    bool is_in_digest;
    enum bruit_state state;
    uint32_t incarnation; /* or the generation */
    uint64_t counter;
    struct br_shown meta;
};

static struct cell said[BR_WEB_NODES_MAX], before[BR_WEB_NODES_MAX];
static bool is_only_looked_at;

void br_web_member_rows_begin(void)
{
    memset(said, 0, sizeof said);
}

/* A message may speak of one member twice, as in a whole row and in a digest. Its one cell shows the newer claim. */
void br_web_member_rows_say(const struct br_news *news)
{
    struct cell *cell = &said[news->about];
    bool is_newer = news->incarnation != cell->incarnation ? news->incarnation > cell->incarnation
                                                           : news->number > cell->counter || news->state > cell->state;
    if (!cell->is_there || is_newer)
        *cell = (struct cell){.is_there = true,
                              .is_question = news->is_question,
                              .is_in_digest = news->is_in_digest,
                              .state = news->state,
                              .incarnation = news->incarnation,
                              .counter = news->number};
    if (news->incarnation == cell->incarnation && news->value.size > 0)
        cell->meta = br_shown(news->value);
}

static struct cell cell_of(uint32_t node, uint32_t about)
{
    const struct bruit_engine *engine = bruit_sim_engine(br_web.run->sim, node);
    bruit_node slot = bruit_sim_find(br_web.run->sim, node, about);
    struct bruit_member member;
    struct bruit_heartbeat_info info = {0};
    if (slot == 0 || bruit_member_get(engine, slot, &member) != 0)
        return (struct cell){0};
    (void)bruit_heartbeat_get(engine, slot, &info); /* SWIM has none */
    return (struct cell){.is_there = true,
                         .state = member.state,
                         .incarnation = member.incarnation,
                         .counter = info.heartbeat,
                         .meta = br_shown(member.meta)};
}

void br_web_member_rows_remember(uint32_t receiver, bool is_look)
{
    is_only_looked_at = is_look;
    for (uint32_t about = 0; about < br_web.run->count; about++)
        before[about] = cell_of(receiver, about);
}

static bool has_changed(const struct cell *old, const struct cell *now)
{
    return old->is_there != now->is_there || old->state != now->state || old->incarnation != now->incarnation ||
           old->counter != now->counter || strcmp(old->meta.text, now->meta.text) != 0;
}

/* This and the next name a rule only if the three cells prove it. web/src/rules.js explains each name. */
static const char *rule_of_change(const struct cell *old, const struct cell *news, const struct cell *now, bool is_own)
{
    if (!news->is_there || !now->is_there)
        return "row changes";
    if (is_own)
        return news->incarnation >= old->incarnation && now->incarnation > news->incarnation ? "refutation"
                                                                                             : "row changes";
    if (now->incarnation != news->incarnation)
        return "row changes";
    if (!old->is_there)
        return "new member";
    if (now->incarnation > old->incarnation)
        return now->counter > 0 ? "newer generation" : "higher incarnation";
    if (strcmp(now->meta.text, old->meta.text) != 0 && strcmp(now->meta.text, news->meta.text) == 0)
        return "newer metadata";
    if (now->state > old->state && now->state == news->state)
        return "graver state";
    if (now->counter > old->counter && now->counter == news->counter)
        return "higher counter";
    if (old->state == BRUIT_ALIVE && news->state == BRUIT_DEAD && now->state == BRUIT_SUSPECT)
        return "death at second hand";
    return "row changes";
}

/* Of an unchanged row. With the same checksum, the receiver would have this generation, and take a higher counter. */
static bool is_unread(const struct cell *old, const struct cell *news)
{
    return !old->is_there || news->incarnation != old->incarnation ||
           (old->state == BRUIT_ALIVE && news->counter > old->counter);
}

static const char *rule_of_rest(const struct cell *old, const struct cell *news)
{
    bool has_counter = news->counter > 0;
    bool has_other_meta = news->meta.text[0] != '\0' && strcmp(news->meta.text, old->meta.text) != 0;
    if (!news->is_there)
        return "not mentioned";
    if (news->is_question)
        return "only a question";
    if (is_only_looked_at)
        return "only a check";
    if (news->is_in_digest && is_unread(old, news))
        return "other checksum";
    if (!old->is_there)
        return news->state != BRUIT_ALIVE ? "unknown member" : "row stays";
    if (news->incarnation < old->incarnation)
        return has_counter ? "older generation" : "older incarnation";
    if (news->incarnation > old->incarnation || news->state > old->state || news->counter > old->counter)
        return "row stays";
    if (has_counter && news->counter < old->counter)
        return "lower counter";
    if (has_other_meta)
        return "row stays";
    if (has_counter)
        return "same counter";
    return news->state < old->state ? "milder state" : "known already";
}

static void tell_cell(const struct cell *cell)
{
    br_page_cell(cell->is_there ? (int)cell->state : -1, cell->incarnation, (double)cell->counter, cell->meta.text);
}

void br_web_member_rows_tell(uint32_t receiver)
{
    bool is_whole = false;
    for (uint32_t about = 0; about < br_web.run->count; about++)
        is_whole = is_whole || said[about].counter > 0;
    is_whole = is_whole && br_web.run->count <= WHOLE_TABLE_MAX;
    for (uint32_t about = 0; about < br_web.run->count; about++) {
        struct cell after = cell_of(receiver, about);
        const struct cell *old = &before[about], *news = &said[about];
        bool is_changed = has_changed(old, &after);
        if (!is_changed && !news->is_there && !(is_whole && after.is_there))
            continue;
        tell_cell(old);
        tell_cell(news);
        tell_cell(&after);
        br_page_member_row(about,
                           is_changed ? rule_of_change(old, news, &after, about == receiver) : rule_of_rest(old, news));
    }
}
