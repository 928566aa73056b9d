/*
 * Reads a JSON file that a person may have edited, and remembers the line of each value for error messages.
 *
 * As in Go, bytes that are not UTF-8 and unpaired surrogates become U+FFFD, and every number is a double.
 */
#ifndef BR_AGENT_SYNTAX_JSON_H
#define BR_AGENT_SYNTAX_JSON_H

#include "text/file.h"

#include <jansson.h>

#define BR_JSON_FILE_MAX BR_FILE_SIZE_MAX

struct br_json_file {
    struct br_blob text;
    json_t *root; /* the first value; NULL if the file has only blanks */
    json_t *lines;
    bool skips_lines; /* set by a caller that needs none; all lines are then 0 */
    /* The lines of likely mistakes that Go accepts, or 0. */
    int replaced_line;    /* a character became U+FFFD */
    int repeated_line;    /* a key appears a second time, and overrides the first */
    int trailing_line;    /* more text follows the first value */
    size_t trailing_size; /* of that text, which ends `text` */
};

/* Both steps return 0, or an error with a sentence in `why`. Call br_json_file_release in any case. */
int br_json_file_read(struct br_json_file *file, const char *path, char why[BR_WHY_MAX]);
int br_json_file_parse(struct br_json_file *file, char why[BR_WHY_MAX]);
void br_json_file_release(struct br_json_file *file);

/* The line of a key of an object, or of an item of an array (`key` is NULL). */
int br_json_file_line(const struct br_json_file *file, const json_t *parent, const char *key, size_t index);

/* For the parser of another syntax: makes the text valid UTF-8, and records a line. */
int br_json_file_mend(struct br_json_file *file, char why[BR_WHY_MAX]);
void br_json_file_set_line(struct br_json_file *file, const json_t *parent, const char *key, size_t index, int line);

#endif
