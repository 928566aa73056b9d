/* Tells UTF-8 (RFC 3629) from other bytes. Overlong forms, surrogates and all beyond U+10FFFF are not UTF-8. */
#ifndef BR_BASE_ENCODING_UTF8_H
#define BR_BASE_ENCODING_UTF8_H

#include <bruit/types.h>

/* The size of the first character of `text`, which is not empty; 0 for a byte that is not UTF-8. */
size_t br_rune_size(struct bruit_bytes text);

bool br_is_utf8(struct bruit_bytes text);

#endif
