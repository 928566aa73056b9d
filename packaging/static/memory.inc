/*
 * memmove(), memcpy() and memcmp() for musl on x86-64. `libraries` puts this in place of musl's own.
 *
 * Those begin each copy with a string instruction, which takes as long as copying some hundred bytes, and they compare
 * byte by byte. Nearly all of our copies are names and keys.
 */
#include <stddef.h>
#include <stdint.h>

/* From here on, the string instruction is the faster. glibc has the same threshold. */
#define LONG_COPY_MIN 2048

/* Units that may lie at any address. */
typedef uint8_t unit16 __attribute__((vector_size(16), may_alias, aligned(1)));
typedef uint64_t unit8 __attribute__((may_alias, aligned(1)));
typedef uint32_t unit4 __attribute__((may_alias, aligned(1)));

/* Copies one to two units. It reads all before it writes, so the ranges may overlap. */
#define COPY_ENDS(unit)                                                                      \
    do {                                                                                     \
        unit head = *(const unit *)from, tail = *(const unit *)(from + size - sizeof(unit)); \
        *(unit *)to = head;                                                                  \
        *(unit *)(to + size - sizeof(unit)) = tail;                                          \
    } while (0)

void *memmove(void *target, const void *source, size_t size)
{
    uint8_t *to = target;
    const uint8_t *from = source;
    int overlaps_ahead = (uintptr_t)to - (uintptr_t)from < size;
    int overlaps_behind = (uintptr_t)from - (uintptr_t)to < size;
    if (size >= LONG_COPY_MIN && !overlaps_ahead && !overlaps_behind) {
        __asm__ volatile("rep movsb" : "+D"(to), "+S"(from), "+c"(size) : : "memory");
    } else if (size > 32 && overlaps_ahead) {
        unit16 head = *(const unit16 *)from;
        for (size_t end = size; end > 16; end -= 16)
            *(unit16 *)(to + end - 16) = *(const unit16 *)(from + end - 16);
        *(unit16 *)to = head;
    } else if (size > 32) {
        unit16 tail = *(const unit16 *)(from + size - 16);
        for (size_t at = 0; at < size - 16; at += 16)
            *(unit16 *)(to + at) = *(const unit16 *)(from + at);
        *(unit16 *)(to + size - 16) = tail;
    } else if (size >= 16) {
        COPY_ENDS(unit16);
    } else if (size >= 8) {
        COPY_ENDS(unit8);
    } else if (size >= 4) {
        COPY_ENDS(unit4);
    } else if (size > 0) {
        uint8_t first = from[0], middle = from[size / 2], last = from[size - 1];
        to[0] = first;
        to[size / 2] = middle;
        to[size - 1] = last;
    }
    return target;
}

void *memcpy(void *target, const void *source, size_t size)
{
    return memmove(target, source, size);
}

int memcmp(const void *left, const void *right, size_t size)
{
    const uint8_t *a = left, *b = right;
    size_t at = 0;
    while (size - at >= 8 && *(const unit8 *)(a + at) == *(const unit8 *)(b + at))
        at += 8;
    while (at < size && a[at] == b[at])
        at++;
    return at < size ? a[at] - b[at] : 0;
}
