/* For the agent, which reads a large catalogue over many turns of its loop. */
#ifndef BR_MODULE_SERVICE_CURSOR_H
#define BR_MODULE_SERVICE_CURSOR_H

#include <bruit/service.h>

/* Begins an iteration of bruit_service_next() over one member, behind the ID `after`, which need not exist. */
const struct bruit_instance *br_service_first_after(struct bruit_engine *engine, struct bruit_bytes member,
                                                    const char *after);

#endif
