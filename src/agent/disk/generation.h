/*
 * The generation counter for -detector=heartbeat: a number in a file.
 *
 * It is incremented and written to disk before the engine is created. So no two lives have the same number, however a
 * life ends.
 */
#ifndef BR_AGENT_DISK_GENERATION_H
#define BR_AGENT_DISK_GENERATION_H

#include "text/value.h"

#include <stdint.h>

/*
 * The next generation: one more than what stands in the file at `path` (nothing there: 1), which then says so. Returns
 * 0, or an error with a sentence in `why`: a file with something else in it is not touched.
 */
int br_generation_next(const char *path, uint64_t *out, char why[BR_WHY_MAX]);

/* Writes it, whole or not at all, and waits until it is on disk. 0, or an error with a sentence in `why`. */
int br_generation_write(const char *path, uint64_t generation, char why[BR_WHY_MAX]);

#endif
