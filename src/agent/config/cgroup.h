/* The memory that this process may use under control groups of version 2. */
#ifndef BR_AGENT_CONFIG_CGROUP_H
#define BR_AGENT_CONFIG_CGROUP_H

#include <stdint.h>

/*
 * The lowest memory.max or memory.high of a group and its ancestors, in bytes; 0 without a limit. `root` is where the
 * groups are mounted, and `membership` is a file like /proc/self/cgroup.
 */
uint64_t br_cgroup_memory_limit(const char *root, const char *membership);

#endif
