/* Warns about files that the agent will not be able to read, although the one who validates them can. */
#ifndef BR_CLI_READABLE_H
#define BR_CLI_READABLE_H

#include "agent/config/options.h"

/*
 * Notes each file of the options that exists, but is closed to the agent's user. For root, that is the owner of the
 * data directory, or for files in /etc/bruit the user of the package; anybody else is taken for that user.
 *
 * Changes the supplementary groups of the process for good.
 */
void br_note_unreadable_files(const struct br_options *options, br_options_note_fn note, void *context);

#endif
