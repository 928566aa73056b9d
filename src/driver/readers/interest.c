/* The index of waiting readers; see interest.h. */
#include "driver/readers/interest.h"

#include "base/check.h"

#include <bruit/kv.h>
#include <bruit/topic.h>
#include <ctype.h>

static struct br_interest **interests_of(const struct br_interests *index)
{
    return (void *)index->sorted.data;
}

static size_t count_interests(const struct br_interests *index)
{
    return index->sorted.size / sizeof(void *);
}

static int fold_byte(const struct br_interests *index, uint8_t byte)
{
    return index->ignores_case ? tolower(byte) : byte;
}

static size_t common_size(const struct br_interests *index, struct bruit_bytes a, struct bruit_bytes b)
{
    size_t size = 0;
    while (size < a.size && size < b.size && fold_byte(index, a.data[size]) == fold_byte(index, b.data[size]))
        size++;
    return size;
}

/* Places among the interests of one name. */
enum name_bound { BEFORE_PREFIXES, BEFORE_EXACT, BEHIND_EXACT };

static bool is_before_bound(const struct br_interests *index, const struct br_interest *interest,
                            struct bruit_bytes name, enum name_bound bound)
{
    size_t size = common_size(index, interest->name, name);
    if (size < interest->name.size)
        return size < name.size && fold_byte(index, interest->name.data[size]) < fold_byte(index, name.data[size]);
    return size < name.size || bound == BEHIND_EXACT || (bound == BEFORE_EXACT && interest->is_prefix);
}

static size_t find_bound(const struct br_interests *index, struct bruit_bytes name, enum name_bound bound)
{
    size_t low = 0, high = count_interests(index);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (is_before_bound(index, interests_of(index)[middle], name, bound))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct br_interest **find_first_equal(const struct br_interests *index, const struct br_interest *interest)
{
    enum name_bound bound = interest->is_prefix ? BEFORE_PREFIXES : BEFORE_EXACT;
    return interests_of(index) + find_bound(index, interest->name, bound);
}

static size_t size_behind(const struct br_interests *index, struct br_interest *const *place)
{
    return index->sorted.size - (size_t)(place - interests_of(index)) * sizeof(void *);
}

bool br_interests_add(struct br_interests *index, struct br_interest *interest)
{
    BR_ASSERT(interest->index == NULL);
    if (br_blob_reserve(&index->sorted, sizeof(void *)) == NULL) {
        index->sorted.failed = false; /* the array is intact, and the next reader may find memory */
        return false;
    }
    if (index->sorted.size == 0)
        br_list_init(&index->due);
    struct br_interest **place = find_first_equal(index, interest);
    memmove(place + 1, place, size_behind(index, place));
    *place = interest;
    index->sorted.size += sizeof(void *);
    interest->index = index;
    br_list_init(&interest->due_link);
    return true;
}

void br_interest_remove(struct br_interest *interest)
{
    struct br_interests *index = interest->index;
    if (index == NULL)
        return;
    br_interest_activate(interest);
    struct br_interest **place = find_first_equal(index, interest);
    while (*place != interest)
        place++;
    memmove(place, place + 1, size_behind(index, place + 1));
    index->sorted.size -= sizeof(void *);
    if (index->sorted.size == 0)
        br_blob_release(&index->sorted);
    interest->index = NULL;
}

void br_interest_activate(struct br_interest *interest)
{
    struct br_interests *index = interest->index;
    BR_ASSERT(index != NULL);
    if (interest->is_asleep && *interest->cursor < index->cursor)
        *interest->cursor = index->cursor;
    index->asleep_count -= interest->is_asleep;
    interest->is_asleep = false;
    br_list_remove(&interest->due_link);
}

void br_interest_make_due(struct br_interest *interest)
{
    br_interest_activate(interest);
    br_list_push_back(&interest->index->due, &interest->due_link);
}

void br_interest_sleep(struct br_interest *interest)
{
    BR_ASSERT(!interest->is_asleep);
    BR_ASSERT(br_list_is_empty(&interest->due_link));
    interest->is_asleep = true;
    if (interest->index->asleep_count++ == 0) /* the index reads no changes while no reader sleeps */
        interest->index->cursor = *interest->cursor;
}

/*
 * The prefixes of a name sort before it, so the walk goes backwards. At an interest that does not match, the remaining
 * matches are prefixes of what the two names have in common, and a search skips to those.
 */
void br_interests_wake(struct br_interests *index, struct bruit_bytes name)
{
    size_t end = find_bound(index, name, BEHIND_EXACT);
    while (end > 0) {
        struct br_interest *interest = interests_of(index)[--end];
        size_t size = common_size(index, interest->name, name);
        if (size < interest->name.size || (size < name.size && !interest->is_prefix))
            end = find_bound(index, br_bytes(name.data, size), BEFORE_EXACT);
        else if (interest->is_asleep)
            br_interest_make_due(interest);
    }
}

void br_interests_wake_all(struct br_interests *index)
{
    for (size_t i = 0; i < count_interests(index); i++)
        if (interests_of(index)[i]->is_asleep)
            br_interest_make_due(interests_of(index)[i]);
}

void br_interests_follow_topics(struct br_interests *index, struct bruit_engine *engine)
{
    struct bruit_topic_reader reader = {.flags = BRUIT_TOPIC_REPLAY};
    struct bruit_topic_message message;
    if (index->asleep_count == 0)
        return;
    /* Finds the start of the log first: the engine would count a read from before it as a slow subscriber. */
    bool has_oldest = bruit_topic_read(engine, &reader, &message, 0);
    if (index->cursor < reader.cursor - has_oldest)
        br_interests_wake_all(index);
    reader.cursor = index->cursor;
    while (index->asleep_count > 0 && bruit_topic_read(engine, &reader, &message, 0)) {
        if (message.topic.size == 0) /* a gap that may concern any topic */
            br_interests_wake_all(index);
        else
            br_interests_wake(index, message.topic);
        index->cursor = reader.cursor;
    }
}

void br_interests_follow_keys(struct br_interests *index, struct bruit_engine *engine, struct bruit_bytes alias)
{
    struct bruit_kv_change change;
    while (index->asleep_count > 0 && bruit_kv_next_change(engine, index->cursor, br_bytes(NULL, 0), &change)) {
        if (change.is_gap)
            br_interests_wake_all(index);
        else
            br_interests_wake(index, change.key);
        if (alias.size > 0 && common_size(index, change.key, alias) == alias.size)
            br_interests_wake(index, br_bytes(change.key.data + alias.size, change.key.size - alias.size));
        index->cursor = change.cursor;
    }
}

struct br_interest *br_interests_last(const struct br_interests *index)
{
    return index->sorted.size == 0 ? NULL : interests_of(index)[count_interests(index) - 1];
}

bool br_interests_have_due(const struct br_interests *index)
{
    return index->sorted.size > 0 && !br_list_is_empty(&index->due);
}

struct br_interest *br_interests_next(struct br_interests *index)
{
    if (!br_interests_have_due(index))
        return NULL;
    return BR_LIST_OF(br_list_pop_front(&index->due), struct br_interest, due_link);
}
