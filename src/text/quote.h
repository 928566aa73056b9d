/*
 * Prints text from others on a terminal: in quotes with Go's notation, so that one line stays one line, or unchanged
 * where Serf has no quotes.
 */
#ifndef BR_TEXT_QUOTE_H
#define BR_TEXT_QUOTE_H

#include "text/blob.h"

/* What does not print is escaped, of characters beyond ASCII those of C1 alone; bytes that are no UTF-8 as \x00. */
void br_quote(struct br_blob *out, struct bruit_bytes text);

/* The text itself. Whoever chose a name could move the cursor with it and write over other lines: all that a terminal
 * obeys becomes a blank, but for tabs. */
void br_quote_plain(struct br_blob *out, struct bruit_bytes text);

#endif
