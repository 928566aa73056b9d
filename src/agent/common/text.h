/* Small functions on texts that the agent and the commands share. */
#ifndef BR_AGENT_COMMON_TEXT_H
#define BR_AGENT_COMMON_TEXT_H

#include "codec/addr.h"
#include "text/blob.h"
#include "text/libc.h"
#include "text/value.h"

#include <errno.h>
#include <stdlib.h>
#include <strings.h>

/* A value as a C string, which lives until the end of the enclosing block. A mapped IPv4 address shows as IPv4. */
#define BR_ADDR_TEXT(addr) br_addr_text(br_addr_format, addr, (char[BRUIT_ADDR_TEXT_MAX]){0})
#define BR_IP_TEXT(addr) br_addr_text(br_addr_format_ip, addr, (char[BRUIT_ADDR_TEXT_MAX]){0})
#define BR_DURATION_TEXT(duration) br_duration_format(duration, (char[32]){0})

static inline const char *br_addr_text(size_t (*format)(const struct bruit_addr *, char *), struct bruit_addr addr,
                                       char out[BRUIT_ADDR_TEXT_MAX])
{
    (void)format(&addr, out);
    return out;
}

/* For qsort(): the items are C strings, or structs that begin with one. */
static inline int br_compare_strings(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* The same for structs that begin with a struct bruit_bytes. */
static inline int br_compare_names(const void *a, const void *b)
{
    return br_bytes_compare(*(const struct bruit_bytes *)a, *(const struct bruit_bytes *)b);
}

/* `suffix` is such as ".hcl". Ignores case. */
static inline bool br_has_suffix(const char *path, const char *suffix)
{
    const char *dot = strrchr(path, '.');
    return dot != NULL && strcasecmp(dot, suffix) == 0;
}

static inline void br_add_utf8(struct br_blob *out, uint32_t rune)
{
    static const uint8_t leads[] = {0, 0xc0, 0xe0, 0xf0};
    size_t more = (size_t)(rune >= 0x80) + (rune >= 0x800) + (rune >= 0x10000);
    uint8_t bytes[4] = {(uint8_t)(leads[more] | rune >> (6 * more))};
    for (size_t i = 1; i <= more; i++)
        bytes[i] = (uint8_t)(0x80 | (rune >> (6 * (more - i)) & 0x3f));
    br_blob_add(out, br_bytes(bytes, more + 1));
}

/* Returns false unless all of `text` is a decimal number of 64 bits without a sign. */
static inline bool br_number_parse(const char *text, uint64_t *out)
{
    char *end;
    errno = 0;
    *out = strtoull(text, &end, 10);
    return text[0] >= '0' && text[0] <= '9' && *end == 0 && errno == 0;
}

/* Releases a blob that may hold a key or a token, which must not stay in freed memory. */
static inline void br_secret_release(struct br_blob *blob)
{
    if (blob->data != NULL)
        explicit_bzero(blob->data, blob->capacity);
    br_blob_release(blob);
}

/* The size of `text` if it is cut to at most `max` bytes, and not within a character of UTF-8. */
static inline size_t br_cut_size(struct bruit_bytes text, size_t max)
{
    if (text.size <= max)
        return text.size;
    size_t size = max;
    while (size > 0 && max - size < 3 && (text.data[size] & 0xc0) == 0x80)
        size--;
    return size;
}

#endif
