/*
 * Events whose data has several parts, for example a struct and the texts that it points to.
 *
 * The parts are copied into the event one after the other, since they may be gone when the program reads it. When the
 * struct is read back, its pointers are set to the copies.
 */
#ifndef BR_MODULE_SERF_PARTS_H
#define BR_MODULE_SERF_PARTS_H

#include "module/host.h"

/*
 * Emits `event` with these parts as its data. If there is no room for it, the log says that an event about `name` is
 * lost.
 */
void br_parts_emit(struct bruit_host *host, struct bruit_event event, struct bruit_bytes name,
                   const struct bruit_bytes *parts, size_t part_count);

/*
 * Reads a struct and the texts that follow it. `texts` points to the members of the struct that are such texts. 0, or
 * BRUIT_EINVAL when the event has another type or is too short.
 */
int br_parts_read(const struct bruit_event *event, uint32_t type, void *head, size_t head_size,
                  struct bruit_bytes *const *texts, size_t text_count);

#endif
