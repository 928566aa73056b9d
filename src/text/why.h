/* Error messages for the user. A function that fails returns an error and writes one sentence into `why`. */
#ifndef BR_TEXT_WHY_H
#define BR_TEXT_WHY_H

#include "text/spelling.h"
#include "text/value.h"

/* Formats the sentence, cut if it is too long, and returns `error`. An argument may be `why`, to add context to it. */
int br_why(char why[BR_WHY_MAX], int error, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Spells the commands in a sentence of driver/disk, which cannot do that itself. Returns `error`, which may be 0. */
int br_why_spell(char why[BR_WHY_MAX], int error);

/* Reports errno in Go's words: "open x: no such file or directory". Returns BRUIT_ENOENT or BRUIT_EIO. */
int br_why_errno(char why[BR_WHY_MAX], const char *verb, const char *path);

#endif
