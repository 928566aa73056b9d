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
 * Whether the "bruit " at `at` begins a command line. It does at the start of the text, and after a quote, a bracket,
 * a line end, "sudo ", or a blank that follows no small letter, as in "run: bruit doctor". After another word it does
 * not: "a bruit agent" is prose, and "consul bruit doctor" has been spelled already.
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
    bool is_filled_in = next[0] == '%' && (before == 0 || at[-1] == '"'); /* a format's "bruit %s" */
    return is_filled_in || next[0] == '<' || next[0] == '[' || is_own_command(word);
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

const char *br_spelled(const char *words, char out[BR_SPELLED_MAX])
{
    if (is_own_command == NULL || strstr(words, BRUIT) == NULL)
        return words;
    struct br_blob message = BR_BLOB_EMPTY;
    br_blob_text(&message, words);
    br_spell(&message);
    const char *spelled = br_blob_string(&message);
    if (!message.failed && message.size < BR_SPELLED_MAX) /* never cut: the words may be a format */
        words = memcpy(out, spelled, message.size + 1);
    br_blob_release(&message);
    return words;
}

void br_spell_print(FILE *file, const char *format, ...)
{
    struct br_blob message = BR_BLOB_EMPTY;
    BR_SPELL_FORMAT(&message, format);
    br_blob_flush(&message, file);
}
