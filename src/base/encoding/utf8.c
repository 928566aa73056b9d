/* The check of UTF-8; see utf8.h. */
#include "base/encoding/utf8.h"

size_t br_rune_size(struct bruit_bytes text)
{
    uint8_t first = text.data[0];
    size_t size = first < 0x80 ? 1 : first < 0xc2 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : first < 0xf5 ? 4 : 0;
    if (size == 0 || size > text.size)
        return 0;
    for (size_t i = 1; i < size; i++)
        if ((text.data[i] & 0xc0) != 0x80)
            return 0;
    bool is_overlong = (first == 0xe0 && text.data[1] < 0xa0) || (first == 0xf0 && text.data[1] < 0x90);
    bool is_beyond = (first == 0xed && text.data[1] >= 0xa0) || (first == 0xf4 && text.data[1] >= 0x90);
    return is_overlong || is_beyond ? 0 : size;
}

bool br_is_utf8(struct bruit_bytes text)
{
    while (text.size > 0) {
        size_t size = br_rune_size(text);
        if (size == 0)
            return false;
        text = (struct bruit_bytes){text.data + size, text.size - size};
    }
    return true;
}
