/* The duration of a blocking query; see value.h. */
#include "agent/consul/value.h"

#define WAIT_DEFAULT (300 * BRUIT_SECOND)
#define WAIT_MAX (600 * BRUIT_SECOND)

bool br_consul_parse_wait(const char *text, bruit_time *out)
{
    char why[BR_WHY_MAX];
    *out = 0;
    bool is_valid = text == NULL || br_duration_parse(out, text, why) == 0;
    *out = *out == 0 ? WAIT_DEFAULT : *out < WAIT_MAX ? *out : WAIT_MAX;
    return is_valid;
}
