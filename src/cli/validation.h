/* Makes the checks of an agent's start on its options, without opening a port or a store. */
#ifndef BR_CLI_VALIDATION_H
#define BR_CLI_VALIDATION_H

#include "agent/config/options.h"

/* Reads the files of parsed options, and checks all. Returns 0, or an error with a sentence in `why`. */
int br_validate_options(struct br_options *options, br_options_note_fn note, void *context,
                        char why[BR_WHY_MAX]);

#endif
