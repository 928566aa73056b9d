/* Quoted texts of HCL; see hcl_text.h. */
#include "agent/syntax/hcl_text.h"

#include "agent/common/text.h"
#include "base/check.h"

#include <stdlib.h>

/* Returns the number that the first `count` digits spell, or -1 if there are fewer. */
static long long read_digits(const char *at, size_t count, int base)
{
    char digits[9] = "";
    BR_ASSERT(count < sizeof digits);
    (void)snprintf(digits, count + 1, "%.*s", (int)count, at);
    return strspn(digits, base == 8 ? "01234567" : "0123456789abcdefABCDEF") < count ? -1 : strtoll(digits, NULL, base);
}

/* `at` is at \u or \U. Returns the size of the escape, or 0. */
static size_t read_rune_escape(const char *at, struct br_blob *out)
{
    size_t size = at[1] == 'u' ? 6 : 10;
    long long rune = read_digits(at + 2, size - 2, 16);
    if (rune >= 0xd800 && rune < 0xdc00 && strncmp(at + size, "\\u", 2) == 0) {
        long long low = read_digits(at + size + 2, 4, 16);
        rune = low >= 0xdc00 && low < 0xe000 ? 0x10000 + ((rune - 0xd800) << 10) + (low - 0xdc00) : -1;
        size += 6;
    }
    if (rune <= 0 || rune > 0x10ffff)
        return 0;
    br_add_utf8(out, (uint32_t)rune);
    return size;
}

size_t br_hcl_escape_read(const char *at, struct br_blob *out)
{
    static const char letters[] = "abfnrtv\\\"/", meanings[] = "\a\b\f\n\r\t\v\\\"/";
    const char *letter = at[1] == 0 ? NULL : strchr(letters, at[1]);
    if (letter != NULL) {
        br_blob_add(out, br_bytes(&meanings[letter - letters], 1));
        return 2;
    }
    if (at[1] == 'u' || at[1] == 'U')
        return read_rune_escape(at, out);
    long long byte = at[1] == 'x' ? read_digits(at + 2, 2, 16) : read_digits(at + 1, 3, 8);
    if (byte <= 0 || byte > UINT8_MAX)
        return 0;
    br_blob_add(out, br_bytes(&(uint8_t){(uint8_t)byte}, 1));
    return 4;
}

/* `at` is at ${. Returns the size up to and with its }, or 0. */
static size_t measure_braces(const char *at)
{
    size_t depth = 1, size = 2;
    for (; depth > 0 && at[size] != 0; size++)
        depth = depth + (at[size] == '{') - (at[size] == '}');
    return depth == 0 ? size : 0;
}

size_t br_hcl_text_read(const char *text, struct br_blob *out)
{
    BR_ASSERT(text[0] == '"');
    const char *at = text + 1;
    while (*at != '"') {
        size_t size = *at == 0 || *at == '\n' ? 0 : 1;
        if (strncmp(at, "${", 2) == 0)
            size = measure_braces(at);
        if (*at == '\\')
            size = br_hcl_escape_read(at, out);
        else
            br_blob_add(out, br_bytes(at, size));
        if (size == 0)
            return 0;
        at += size;
    }
    return (size_t)(at + 1 - text);
}
