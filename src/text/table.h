/*
 * Aligns columns of text, in the layout of Serf's command line (docs/spec/wire/serf-agent.md section 7).
 *
 * Rows are written as text, with '|' between the cells and a newline at the end. Cells are trimmed, separated by two
 * blanks, and padded to the widest of their column; only the last cell of a row gets no blanks behind it.
 */
#ifndef BR_TEXT_TABLE_H
#define BR_TEXT_TABLE_H

#include "text/blob.h"

struct br_columns {
    struct br_blob rows;
    bool splits_at_bars;    /* a '|' in foreign text starts another column, as it does in Serf */
    int indent;             /* blanks before each row; with 0, the table as a whole is trimmed */
    uint64_t right_aligned; /* bit i stands for column i */
};

/*
 * Appends foreign `text`, in which control characters become blanks, and then our own formatted text:
 *
 *     br_columns_add(&table, name, "|%u\n", port);
 */
void br_columns_add(struct br_columns *columns, struct bruit_bytes text, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Appends the aligned rows to `out`, each with its newline, and releases them. */
void br_columns_format(struct br_columns *columns, struct br_blob *out);

/* The width of UTF-8 text in characters. */
size_t br_columns_width(struct bruit_bytes text);

#endif
