/* The flag -heartbeat: see heartbeat.h. */
#include "agent/config/heartbeat.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum kind { TIME, NUMBER, MODE, RULE };

static const struct name {
    const char *text;
    enum kind kind;
    size_t offset;
} names[] = {
#define NAME(field, kind)                                            \
    {                                                                \
#field, kind, offsetof(struct bruit_heartbeat_config, field) \
    }
    NAME(interval, TIME), NAME(nodes, NUMBER),     NAME(mode, MODE),          NAME(rate, NUMBER),
    NAME(rule, RULE),     NAME(threshold, NUMBER), NAME(deviation_min, TIME), NAME(first_interval, TIME),
    NAME(window, NUMBER), NAME(rounds, NUMBER),
#undef NAME
};

static const char *const modes[] = {"push-pull", "push", "pull"};
static const char *const rules[] = {"phi", "rounds"};
_Static_assert(sizeof(enum bruit_heartbeat_mode) == sizeof(unsigned), "read as one");

static int read_word(const char *const *words, size_t count, const char *value, void *at, char *why)
{
    for (unsigned i = 0; i < count; i++)
        if (strcmp(value, words[i]) == 0) {
            memcpy(at, &i, sizeof i);
            return 0;
        }
    (void)snprintf(why, BR_WHY_MAX, "write %s%s%s or %s", words[0], count > 2 ? ", " : "",
                   count > 2 ? words[1] : "", words[count - 1]);
    return BRUIT_EINVAL;
}

static int read_number(const char *value, uint32_t *out, char *why)
{
    char *end;
    unsigned long number = strtoul(value, &end, 10);
    if (value[0] < '0' || value[0] > '9' || *end != 0 || number > UINT32_MAX) {
        (void)snprintf(why, BR_WHY_MAX, "write a whole number");
        return BRUIT_EINVAL;
    }
    *out = (uint32_t)number;
    return 0;
}

static int read_value(const struct name *name, const char *value, struct bruit_heartbeat_config *out,
                      char *why)
{
    void *at = (char *)out + name->offset;
    switch (name->kind) {
    case TIME: return br_duration_parse(at, value, why);
    case NUMBER: return read_number(value, at, why);
    case MODE: return read_word(modes, sizeof modes / sizeof modes[0], value, at, why);
    case RULE: break;
    }
    return read_word(rules, sizeof rules / sizeof rules[0], value, at, why);
}

static int read_one(const char *word, struct bruit_heartbeat_config *out, char *why)
{
    char reason[BR_WHY_MAX] = "";
    size_t size = strcspn(word, "=");
    for (size_t i = 0; i < sizeof names / sizeof names[0] && word[size] == '='; i++) {
        if (strlen(names[i].text) != size || memcmp(word, names[i].text, size) != 0)
            continue;
        int error = read_value(&names[i], word + size + 1, out, reason);
        if (error != 0)
            (void)snprintf(why, BR_WHY_MAX, "Invalid heartbeat setting %.100s: %.600s", word, reason);
        return error;
    }
    size_t used = (size_t)snprintf(why, BR_WHY_MAX,
                                   "Invalid heartbeat setting %.100s: write name=value, with one of", word);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        used += (size_t)snprintf(why + used, BR_WHY_MAX - used, "%s %s", i == 0 ? "" : ",", names[i].text);
    return BRUIT_EINVAL;
}

int br_heartbeat_read(const struct br_values *words, struct bruit_heartbeat_config *out, char why[BR_WHY_MAX])
{
    int error = 0;
    for (size_t i = 0; i < words->count && error == 0; i++)
        error = read_one(words->items[i], out, why);
    return error;
}
