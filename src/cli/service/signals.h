/* Which signals `service run` passes on to its command, and which of them drain first. */
#ifndef BR_CLI_SERVICE_SIGNALS_H
#define BR_CLI_SERVICE_SIGNALS_H

#include "text/flags.h"

#include <signal.h>

/* All signals but those that cannot be caught, or that are about the wrapper's own process. */
void br_signals_passed_on(sigset_t *set);

/* SIGTERM, SIGINT, and those of -stop-signal. Returns 0, or an error with a sentence in `why`. */
int br_signals_read_stops(sigset_t *set, const struct br_values *names, char why[BR_WHY_MAX]);

#endif
