/*
 * Prints text from others on a terminal: in quotes with Go's notation, so that one line stays one line, or unchanged
 * where Serf has no quotes.
 */
#ifndef BR_TEXT_QUOTE_H
#define BR_TEXT_QUOTE_H

#include "text/blob.h"

/* Escapes control characters, and writes bytes that are not UTF-8 as \x00. */
void br_quote(struct br_blob *out, struct bruit_bytes text);

/* Replaces control characters except tabs by blanks, because a name could otherwise overwrite lines on a terminal. */
void br_quote_plain(struct br_blob *out, struct bruit_bytes text);

/* Escapes as br_quote() does, but leaves tabs, line ends, quotes and backslashes. Valid JSON keeps its meaning. */
void br_quote_lines(struct br_blob *out, struct bruit_bytes text);

#endif
