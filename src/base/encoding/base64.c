/* Base64; see base64.h. */
#include "base/encoding/base64.h"

#include <bruit/error.h>

#include <string.h>

static const char base64_letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/* 0 to 63, or -1. */
static int base64_value(char c)
{
    const char *at = c == 0 ? NULL : strchr(base64_letters, c);
    return at == NULL ? -1 : (int)(at - base64_letters);
}

static void skip_line_breaks(const char *text, size_t *at)
{
    while (text[*at] == '\n' || text[*at] == '\r')
        (*at)++;
}

/*
 * One group of four letters from `*at`, with the number of letters before any padding in *count: 0 at the
 * end of the text. Returns -1, or the place of the mistake as Go counts it.
 */
static long read_four_letters(const char *text, size_t *at, uint32_t *bits, unsigned *count)
{
    *bits = 0;
    for (*count = 0; *count < 4; (*count)++) {
        skip_line_breaks(text, at);
        if (text[*at] == 0)
            return *count == 0 ? -1 : (long)(*at - *count);
        int value = base64_value(text[*at]);
        if (value < 0)
            break;
        *bits |= (uint32_t)value << (18 - 6 * *count);
        (*at)++;
    }
    if (*count == 4)
        return -1;
    if (text[*at] != '=' || *count < 2)
        return (long)*at;
    (*at)++;
    if (*count == 2) {
        skip_line_breaks(text, at);
        if (text[*at] != '=')
            return (long)(text[*at] == 0 ? *at : *at - 1);
        (*at)++;
    }
    skip_line_breaks(text, at);
    return text[*at] == 0 ? -1 : (long)*at;
}

int br_base64_read(const char *text, uint8_t *out, size_t *size, long *mistake)
{
    size_t room = *size, used = 0, at = 0;
    for (;;) {
        uint32_t bits;
        unsigned count;
        *mistake = read_four_letters(text, &at, &bits, &count);
        if (*mistake >= 0)
            return BRUIT_EINVAL;
        size_t bytes = count == 0 ? 0 : count - 1;
        if (bytes > room - used)
            return BRUIT_ETOOBIG;
        for (size_t i = 0; i < bytes; i++)
            out[used++] = (uint8_t)(bits >> (16 - 8 * i));
        if (count < 4)
            break;
    }
    *size = used;
    return 0;
}

void br_base64_encode(struct bruit_bytes bytes, char *out)
{
    for (size_t i = 0; i < bytes.size; i += 3) {
        size_t left = bytes.size - i;
        uint32_t bits = (uint32_t)bytes.data[i] << 16 | (left > 1 ? (uint32_t)bytes.data[i + 1] << 8 : 0) |
                        (left > 2 ? (uint32_t)bytes.data[i + 2] : 0);
        *out++ = base64_letters[bits >> 18];
        *out++ = base64_letters[bits >> 12 & 63];
        *out++ = (char)(left > 1 ? base64_letters[bits >> 6 & 63] : '=');
        *out++ = (char)(left > 2 ? base64_letters[bits & 63] : '=');
    }
    *out = 0;
}
