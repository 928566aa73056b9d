/*
 * How messages spell bruit's commands. They are written as "bruit doctor". But a host that got the program as `consul`
 * has no `bruit`, so under that name they are printed as "consul bruit doctor", and "bruit consul kv" as "consul kv".
 *
 * Pass only messages through this, never a user's data.
 */
#ifndef BR_TEXT_SPELLING_H
#define BR_TEXT_SPELLING_H

#include "text/blob.h"

/* Call this once, before any thread starts, if the program has the name `consul`. */
void br_spell_as_consul(bool (*is_command)(const char *word));

/* Spells the commands in the message for this program. Without memory, the message stays as it is. */
void br_spell(struct br_blob *message);

/* The same for a text in a buffer of `capacity` bytes, which cuts it. Returns its new size. */
size_t br_spell_in_place(char *text, size_t size, size_t capacity);

/* fprintf() for a message. */
void br_spell_print(FILE *file, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
