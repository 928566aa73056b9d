/*
 * How messages spell bruit's commands. They are written as "bruit doctor". But a host that got the program as `consul`
 * has no `bruit`, so under that name they are printed as "consul bruit doctor", and "bruit consul kv" as "consul kv".
 *
 * A user's text must stay as it is. So the functions that print errors and the log spell only their format, and a
 * caller that passes a sentence of ours as an argument wraps it in BR_SPELLED().
 */
#ifndef BR_TEXT_SPELLING_H
#define BR_TEXT_SPELLING_H

#include "text/blob.h"

/* Call this once, before any thread starts, if the program has the name `consul`. */
void br_spell_as_consul(bool (*is_command)(const char *word));

/* Spells the commands in the message for this program. Without memory, the message stays as it is. */
void br_spell(struct br_blob *message);

/* The same for a sentence or a format. Returns `out`, or `words` if nothing changes or they are too long. */
#define BR_SPELLED_MAX 1024
const char *br_spelled(const char *words, char out[BR_SPELLED_MAX]) __attribute__((format_arg(1)));
#define BR_SPELLED(words) br_spelled(words, (char[BR_SPELLED_MAX]){0})

/* BR_BLOB_FORMAT() for a message. */
#define BR_SPELL_FORMAT(blob, format)                         \
    do {                                                      \
        va_list arguments;                                    \
        va_start(arguments, format);                          \
        br_blob_vprintf(blob, BR_SPELLED(format), arguments); \
        va_end(arguments);                                    \
    } while (0)

/* fprintf() for a message. */
void br_spell_print(FILE *file, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
