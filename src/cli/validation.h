/* Makes the checks of an agent's start on its options, without opening a port or a store. */
#ifndef BR_CLI_VALIDATION_H
#define BR_CLI_VALIDATION_H

#include "agent/config/options.h"

/*
 * Reads the files of parsed options, and checks all. Returns 0, or an error. The sentences are then in
 * `options->rehearsal`, or without one, the first is in `why`.
 */
int br_validate_options(struct br_options *options, br_options_note_fn note, void *context, char why[BR_WHY_MAX]);

/*
 * Returns the first file that the start needs and that cannot be read here, with the reason in errno; or NULL. The
 * checks pass over such a file, because it may exist where the agent runs.
 */
const char *br_validate_unread_file(const struct br_options *options);

#endif
