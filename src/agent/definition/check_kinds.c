/* The table of check kinds as an array, and as lists for messages; see check_kinds.h. */
#include "agent/definition/check_kinds.h"

#include "base/check.h"

#include <stdio.h>

#define TARGET_ROW(id, type, ...) \
    {#type, #type, .is_listed = true, .has_flag = true, .has_runner = true, .runner = BR_RUNNER_##id},
#define RUNNER_ROW(id, type, key) {#type, (key), .is_listed = true, .has_runner = true, .runner = BR_RUNNER_##id},
#define PASSIVE_ROW(type, key, listed) {#type, (key), .is_listed = (listed)},

const struct br_check_kind br_check_kinds[] = {BR_CHECK_KINDS(TARGET_ROW, RUNNER_ROW, PASSIVE_ROW){.type = NULL}};

static const char *list_kinds(char out[BR_CHECK_LIST_MAX], bool as_flags, const char *last_separator)
{
    const char *keys[sizeof br_check_kinds / sizeof br_check_kinds[0]];
    size_t count = 0, size = 0;
    for (const struct br_check_kind *kind = br_check_kinds; kind->type != NULL; kind++)
        if (as_flags ? kind->has_flag : kind->is_listed)
            keys[count++] = kind->key;
    for (size_t i = 0; i < count; i++) {
        const char *separator = i == 0 ? "" : i + 1 < count ? ", " : last_separator;
        int added = snprintf(out + size, BR_CHECK_LIST_MAX - size, "%s%s%s", separator, as_flags ? "-" : "", keys[i]);
        size += (size_t)added;
        BR_ASSERT(size < BR_CHECK_LIST_MAX);
    }
    return out;
}

const char *br_check_list_keys(char out[BR_CHECK_LIST_MAX])
{
    return list_kinds(out, false, " and ");
}

const char *br_check_list_flags(char out[BR_CHECK_LIST_MAX])
{
    return list_kinds(out, true, " or ");
}
