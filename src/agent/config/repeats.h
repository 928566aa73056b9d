/* Settings that are given more than once, or that have no effect. */
#ifndef BR_AGENT_CONFIG_REPEATS_H
#define BR_AGENT_CONFIG_REPEATS_H

#include "agent/config/options.h"

/*
 * Looks at the command line once more, after it was parsed without an error. Joins the values of a repeated -http-addr
 * or -dns-addr. Returns false without memory.
 */
bool br_options_join_repeats(struct br_options *options);

/* Warns about each value that the merged options do not have, although it was the last word on its setting. */
void br_options_note_lost_values(const struct br_options *options, br_options_note_fn note, void *context);

/* Asks br_ignored_swallows_secret() about each flag of the command line. */
bool br_options_swallow_secret(const struct br_options *options, char why[BR_WHY_MAX]);

/* Shows each word of the command line to ignored.h. Returns 0, or an error with a sentence in `why`. */
int br_options_check_words(struct br_options *options, char why[BR_WHY_MAX]);

/* The last flag of the command line, or the last before a word that is none. NULL if there is no flag. */
const struct br_option *br_options_last_given(const struct br_options *options);

/* What an error may print for a word that is no flag. Behind the flag of a secret, it may be a part of that secret. */
const char *br_options_show_stray(const struct br_option *before, const char *word);

#endif
