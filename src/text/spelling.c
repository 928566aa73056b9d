/* How messages spell bruit's commands; see spelling.h. */
#include "text/spelling.h"

#include <ctype.h>
#include <string.h>

#define BRUIT "bruit "
#define CONSUL "consul "

/* NULL under any other name than `consul`. */
static bool (*is_own_command)(const char *word);

void br_spell_as_consul(bool (*is_command)(const char *word))
{
    is_own_command = is_command;
}

/*
 * Whether a command line begins at `at`. In a sentence it has quotes, so "a bruit agent" is none, and neither is
 * "consul bruit doctor" in a message that has passed here before.
 */
static bool begins_command(const char *text, const char *at)
{
    char word[24];
    const char *next = at + strlen(BRUIT);
    size_t before = (size_t)(at - text);
    bool follows_word = before >= 2 && at[-1] == ' ' && islower((unsigned char)at[-2]);
    bool follows_sudo = before >= 5 && strncmp(at - 5, "sudo ", 5) == 0;
    if ((before > 0 && strchr(" \n\"`(", at[-1]) == NULL) || (follows_word && !follows_sudo))
        return false;
    (void)snprintf(word, sizeof word, "%.*s", (int)strspn(next, "abcdefghijklmnopqrstuvwxyz-"), next);
    return next[0] == '<' || next[0] == '[' || is_own_command(word);
}

void br_spell(struct br_blob *message)
{
    if (is_own_command == NULL || message->failed)
        return;
    struct br_blob out = BR_BLOB_EMPTY;
    const char *text = br_blob_string(message), *rest = text;
    for (const char *at = text; (at = strstr(at, BRUIT)) != NULL; at++) {
        if (!begins_command(text, at))
            continue;
        bool names_consul = strncmp(at, BRUIT "consul", strlen(BRUIT "consul")) == 0;
        br_blob_add(&out, br_bytes(rest, (size_t)(at - rest)));
        br_blob_text(&out, names_consul ? "" : CONSUL);
        rest = names_consul ? at + strlen(BRUIT) : at;
    }
    if (message->failed)
        return;
    br_blob_add(&out, br_bytes(rest, message->size - (size_t)(rest - text)));
    br_blob_release(out.failed ? &out : message);
    if (out.size > 0)
        *message = out;
}

size_t br_spell_in_place(char *text, size_t size, size_t capacity)
{
    if (is_own_command == NULL)
        return size;
    struct br_blob message = BR_BLOB_EMPTY;
    br_blob_add(&message, br_bytes(text, size));
    br_spell(&message);
    if (!message.failed && message.size > 0) {
        size = message.size < capacity ? message.size : capacity - 1;
        memcpy(text, message.data, size);
        text[size] = 0;
    }
    br_blob_release(&message);
    return size;
}

void br_spell_print(FILE *file, const char *format, ...)
{
    struct br_blob message = BR_BLOB_EMPTY;
    BR_BLOB_FORMAT(&message, format);
    br_spell(&message);
    br_blob_flush(&message, file);
}
