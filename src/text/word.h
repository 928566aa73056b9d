/* Words for people: finds the known word that a mistyped one was meant to be, and wraps words into lines. */
#ifndef BR_TEXT_WORD_H
#define BR_TEXT_WORD_H

#include "text/blob.h"

/* Returns the first of `known` with the fewest typing errors to `typed`, or NULL if none is a likely match. */
const char *br_word_nearest(const char *typed, const char *const *known, size_t count);

/*
 * The same search for words that are not in an array. Start with `best` from br_word_reach(), and offer each word.
 * br_word_is_nearer() returns true, and lowers `best`, if `known` is nearer than all words before it.
 */
unsigned br_word_reach(const char *typed);
bool br_word_is_nearer(const char *typed, const char *known, unsigned *best);

/* Whether `word` is one of `choices`, which are written as in "text|json". */
bool br_word_is_one_of(const char *word, const char *choices);

/* Ends a list that names at most `shown` of `count` things with " and N more". */
void br_word_count_rest(struct br_blob *out, size_t count, size_t shown);

/* Appends `text` as lines of at most `width` bytes. All lines but the first are indented by `indent` blanks. */
void br_word_wrap(struct br_blob *out, const char *text, int indent, size_t width);

#endif
