/* Small questions to the operating system that the agent and the commands share. */
#ifndef BR_AGENT_COMMON_HOST_H
#define BR_AGENT_COMMON_HOST_H

#include <bruit/types.h>

#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

/* The time since 1970, or 0 if this host has no clock. */
static inline bruit_time br_wall_time(void)
{
    struct timespec wall;
    if (clock_gettime(CLOCK_REALTIME, &wall) != 0 || wall.tv_sec <= 0)
        return 0;
    return (bruit_time)wall.tv_sec * BRUIT_SECOND + (bruit_time)wall.tv_nsec;
}

static inline uint64_t br_wall_ms(void)
{
    return br_wall_time() / BRUIT_MILLISECOND;
}

/* An empty variable counts as not set. */
static inline const char *br_getenv_or(const char *name, const char *fallback)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != 0 ? value : fallback;
}

/* Follows symbolic links. */
static inline bool br_is_folder(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

#endif
