/*
 * Command-line flags: one table with name, kind, default and help serves for parsing and for the help.
 *
 * A flag has one or two dashes, and its value follows '=' or is the next word. "--" ends the flags. The two styles:
 *
 *                      BR_FLAGS_GO (bruit)                        BR_FLAGS_GNU (bruit-sim)
 *     flags stand      before the first other word                anywhere
 *     a switch         takes a value as in -name=false            takes no value
 *     a text           may be empty                               must not be empty
 *     is shown as      -name=value                                --name VALUE
 *
 * bruit needs Go's style and error messages, because scripts for Serf use them (docs/spec/wire/serf-agent.md
 * section 1).
 */
#ifndef BR_TEXT_FLAGS_H
#define BR_TEXT_FLAGS_H

#include "text/value.h"

enum br_flag_kind {
    BR_FLAG_TEXT,            /* const char *, borrowed from argv */
    BR_FLAG_SWITCH,          /* bool */
    BR_FLAG_INT,             /* int64_t */
    BR_FLAG_DURATION,        /* bruit_time, in Go's syntax */
    BR_FLAG_SIGNED_DURATION, /* the same, and a negative one becomes BR_DURATION_NEGATIVE */
    BR_FLAG_LIST,            /* struct br_values; may be repeated */
    BR_FLAG_FILE,            /* const char *: a file that can be written, checked before a long run */
    BR_FLAG_FOLDER,          /* const char *: an existing folder in which files can be made */
    BR_FLAG_COUNT,           /* uint64_t: 20000, 20k, 1M, 1e6 */
    BR_FLAG_POSITIVE,        /* the same, at least 1 */
    BR_FLAG_MINUTES,         /* bruit_time: a number of minutes above 0, such as 5 or 0.5 */
    BR_FLAG_PART,            /* double: 0.02 or 2% */
    BR_FLAG_TIME,            /* bruit_time: one number with its unit, such as 200ms or 1e3s */
    BR_FLAG_COUNTS,          /* struct br_numbers: 10,1k,1M; may be repeated */
    BR_FLAG_PARTS,           /* struct br_numbers: 0,1%,0.02 */
    BR_FLAG_HEADING,         /* no flag: `name` is a heading in the help */
};

struct br_flag {
    const char *name;
    enum br_flag_kind kind;
    size_t offset;        /* of the member in the target */
    const char *argument; /* the name of the value in the help, or NULL */
    const char *fallback; /* the default as a user would type it; NULL leaves the member unchanged */
    const char *help;     /* a sentence or two */
};

struct br_values {
    const char **items;
    size_t count;
};

#define BR_NUMBERS_MAX 64

struct br_numbers {
    double items[BR_NUMBERS_MAX];
    size_t count;
};

/* Appends `text`, which is borrowed. Returns false when memory ran out. */
bool br_values_add(struct br_values *values, const char *text);

enum br_flags_style { BR_FLAGS_GO, BR_FLAGS_GNU };

struct br_flags_syntax {
    const struct br_flag *flags;
    size_t count;
    const char *command; /* "bruit agent": error messages point to its help */
    enum br_flags_style style;
};

enum br_flags_result {
    BR_FLAGS_OK = 0,
    BR_FLAGS_HELP = 1,       /* -h or -help was given */
    BR_FLAGS_BAD_USAGE = -1, /* an unknown flag, a missing or invalid value */
    BR_FLAGS_BAD_VALUE = -2, /* an invalid duration, which Serf reports in another way */
};

/*
 * The strings of a row are positional, so two swapped ones compile. Their shapes differ, however. Returns what the row
 * should have, such as "a sentence as the help", or NULL if each string has the shape for its place.
 */
const char *br_flag_mistake(const struct br_flag *flag);

/* Stores the defaults of the table in `target`. A row with a mistake fails an assertion that names the flag. */
void br_flags_defaults(const struct br_flag *flags, size_t count, void *target);

/*
 * Stores the flags of `argv` in `target`. Afterwards the other words are at the end of `argv`, from index `*rest` on.
 * With a negative result, `why` says what is wrong and what to do.
 */
enum br_flags_result br_flags_parse(const struct br_flags_syntax *syntax, void *target, int argc, char **argv,
                                    int *rest, char why[BR_WHY_MAX]);

/*
 * Whether one of the `words` behind the flags is one of the flags or -help, with or without a value. `why` then says
 * what to do. Other words with a dash, such as -5 or -h, may be data.
 */
bool br_flags_find_late(const struct br_flags_syntax *syntax, int count, char *const *words, char why[BR_WHY_MAX]);

/* Appends the lines that explain each flag. */
void br_flags_describe(const struct br_flags_syntax *syntax, struct br_blob *out);

/* br_flags_parse() and br_flags_describe() for a plain table in Go's style. */
enum br_flags_result br_flags_read(const struct br_flag *flags, size_t count, void *target, const char *command,
                                   int argc, char **argv, int *rest, char why[BR_WHY_MAX]);
void br_flags_help(const struct br_flag *flags, size_t count, struct br_blob *out);

/* Frees the lists that parsing filled. */
void br_flags_release(const struct br_flag *flags, size_t count, void *target);

/* Parses a truth value as Go does: true, True, TRUE, t or 1, and their opposites. Returns false for other texts. */
bool br_switch_parse(const char *text, bool *out);

#endif
