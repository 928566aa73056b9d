/*
 * Prints columns of text in the layout of Serf's command line (docs/wire/serf-agent.md section 7).
 *
 * A row is one text with '|' between its fields, so a '|' inside a field starts another column, as with Serf. Fields
 * are trimmed, separated by two blanks, and padded to the widest of their column, except the last of each row. The
 * whole text is trimmed too.
 */
#ifndef BR_TEXT_TABLE_H
#define BR_TEXT_TABLE_H

#include "text/blob.h"

struct br_columns {
    struct br_blob rows; /* each ended by a newline */
};

/* Ends the row that was written into `rows`. */
void br_columns_end_row(struct br_columns *columns);

/* Adds text from elsewhere to the row; newlines and all else that a terminal obeys become blanks. */
void br_columns_add(struct br_columns *columns, struct bruit_bytes text);

/* The same for what Serf has no column for: a '|' in it stays where it is. */
void br_columns_add_whole(struct br_columns *columns, struct bruit_bytes text);

/* Lays the rows out into `out`, without a final newline, and releases them. */
void br_columns_format(struct br_columns *columns, struct br_blob *out);

#endif
