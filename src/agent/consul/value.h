/* The duration of a blocking query. */
#ifndef BR_AGENT_CONSUL_VALUE_H
#define BR_AGENT_CONSUL_VALUE_H

#include "text/value.h"

/* The value of ?wait, which may be NULL: 5 minutes by default, and 10 at most. False if it is no duration. */
bool br_consul_parse_wait(const char *text, bruit_time *out);

#endif
