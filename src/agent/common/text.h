/* Small functions on texts that the agent and the commands share. */
#ifndef BR_AGENT_COMMON_TEXT_H
#define BR_AGENT_COMMON_TEXT_H

#include "codec/addr.h"
#include "text/blob.h"
#include "text/libc.h"
#include "text/value.h"

#include <errno.h>
#include <stdlib.h>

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

#endif
