/* Consul's namespaces and partitions, of which bruit has only the default ones. */
#ifndef BR_AGENT_COMMON_SCOPE_H
#define BR_AGENT_COMMON_SCOPE_H

#include <stdbool.h>
#include <stddef.h>
#include <strings.h>

/* Whether the name of a namespace or partition, which may be NULL, means no other one. */
static inline bool br_is_default_scope(const char *name)
{
    return name == NULL || name[0] == 0 || strcasecmp(name, "default") == 0;
}

#endif
