/* The flag -heartbeat: see heartbeat.h. */
#include "agent/config/heartbeat.h"

#include "agent/common/text.h"
#include "base/check.h"
#include "text/why.h"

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
    BR_ASSERT(count == 2 || count == 3);
    for (unsigned i = 0; i < count; i++)
        if (strcmp(value, words[i]) == 0) {
            memcpy(at, &i, sizeof i);
            return 0;
        }
    return br_why(why, BRUIT_EINVAL, "write %s%s%s or %s", words[0], count > 2 ? ", " : "",
                  count > 2 ? words[1] : "", words[count - 1]);
}

static int read_number(const char *value, uint32_t *out, char *why)
{
    uint64_t number;
    if (!br_number_parse(value, &number) || number > UINT32_MAX)
        return br_why(why, BRUIT_EINVAL, "write a whole number");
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

int br_heartbeat_read(const char *pair, struct bruit_heartbeat_config *out, char why[BR_WHY_MAX])
{
    const size_t count = sizeof names / sizeof names[0];
    struct bruit_bytes name, value;
    int error = br_why(why, BRUIT_EINVAL, "write name=value, with one of %s", names[0].text);
    for (size_t i = 1; i < count; i++)
        error = br_why(why, error, "%s, %s", why, names[i].text);
    for (size_t i = 0; i < count && br_pair_split(pair, &name, &value); i++)
        if (br_bytes_equal(name, br_bytes_string(names[i].text)))
            error = read_value(&names[i], (const char *)value.data, out, why);
    return error == 0 ? 0 : br_why(why, error, "Invalid heartbeat setting %.100s: %s", pair, why);
}
