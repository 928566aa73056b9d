/* Lets a watchdog see whether the failure detector makes progress. */
#ifndef BR_ENGINE_PROGRESS_H
#define BR_ENGINE_PROGRESS_H

#include <bruit/engine.h>

/* When the next step of the failure detector is due, or BRUIT_NEVER. */
bruit_time br_detector_deadline(const struct bruit_engine *engine);

#endif
