/* Error messages for the user; see why.h. */
#include "text/why.h"

#include "base/check.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

int br_why(char why[BR_WHY_MAX], int error, const char *format, ...)
{
    char sentence[BR_WHY_MAX] = "";
    va_list arguments;
    BR_ASSERT(error < 0);
    va_start(arguments, format);
    (void)vsnprintf(sentence, sizeof sentence, BR_SPELLED(format), arguments);
    va_end(arguments);
    memcpy(why, sentence, strlen(sentence) + 1);
    return error;
}

int br_why_spell(char why[BR_WHY_MAX], int error)
{
    return error < 0 ? br_why(why, error, "%s", BR_SPELLED(why)) : error;
}

/* Go's messages are those of the C library without the capital letter. */
int br_why_errno(char why[BR_WHY_MAX], const char *verb, const char *path)
{
    const char *text = strerror(errno);
    return br_why(why, errno == ENOENT ? BRUIT_ENOENT : BRUIT_EIO, "%s %.300s: %c%s", verb, path, text[0] | 0x20,
                  text + 1);
}
