/*
 * Starts a program, and reports its exit on the loop.
 *
 * uv_spawn() would fork, which copies the agent's page tables: 15 ms beside 400 MB of keys, while DNS waits.
 */
#ifndef BR_AGENT_EVENTS_SPAWN_H
#define BR_AGENT_EVENTS_SPAWN_H

#include "base/list.h"

#include <uv.h>

#define BR_SPAWN_DESCRIPTORS_MAX 4

/* All zero: not running. It must stay at its address while it runs. */
struct br_spawned {
    pid_t pid; /* stays after the exit */
    /* NULL unless the exit is awaited. One of the two numbers is 0. The function may free the struct. */
    void (*on_exit)(struct br_spawned *spawned, int status, int signal);
    struct br_list link;
};

struct br_spawn_options {
    const char *path;
    char *const *args, *const *env; /* `env` NULL: the agent's */
    /* These become the program's descriptors 0, 1 and so on; -1 is /dev/null for reading. It inherits no others. */
    int descriptors[BR_SPAWN_DESCRIPTORS_MAX];
    int descriptor_count;
    void (*on_exit)(struct br_spawned *spawned, int status, int signal);
};

/*
 * The program leads a new session, and has no blocked or ignored signals. It keeps the loop alive. All running programs
 * of one thread must have the same loop. Returns 0, or libuv's error, also if the program cannot be executed.
 */
int br_spawn(struct br_spawned *spawned, uv_loop_t *loop, const struct br_spawn_options *options);

/* Waits no longer for the exit, if it does. The program runs on. */
void br_spawn_forget(struct br_spawned *spawned);

/* Whether somebody waits for this process. Nobody else may then collect its exit. */
bool br_spawn_is_awaited(pid_t pid);

#endif
