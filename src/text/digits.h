/* Numbers as text without printf(), which would take most of the time of a large answer, above all with musl. */
#ifndef BR_TEXT_DIGITS_H
#define BR_TEXT_DIGITS_H

#include "base/bytes.h"

#define BR_DIGITS_MAX 20

/* The result lies at the end of `space`. Zeros before it fill it to `size_min`. `base` is 10 or 16. */
static inline struct bruit_bytes br_digits(uint8_t space[BR_DIGITS_MAX], uint64_t number, unsigned base,
                                           size_t size_min)
{
    size_t size = 0;
    for (; number > 0 || size < size_min; number /= base)
        space[BR_DIGITS_MAX - ++size] = (uint8_t)"0123456789abcdef"[number % base];
    return br_bytes(space + BR_DIGITS_MAX - size, size);
}

/* As "%" PRIu64 and "%016" PRIx64. The result is valid until the end of the enclosing block. */
#define BR_DECIMAL(number) br_digits((uint8_t[BR_DIGITS_MAX]){0}, number, 10, 1)
#define BR_HEX64(number) br_digits((uint8_t[BR_DIGITS_MAX]){0}, number, 16, 16)

#endif
