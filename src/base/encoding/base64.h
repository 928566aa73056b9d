/* Standard base64 with padding (RFC 4648, section 4), as Go reads and writes it. */
#ifndef BR_BASE_ENCODING_BASE64_H
#define BR_BASE_ENCODING_BASE64_H

#include <bruit/types.h>

/*
 * Line breaks are skipped. `*size` is the room in `out`, then the bytes written. Returns 0, BRUIT_ETOOBIG, or
 * BRUIT_EINVAL with the place in `*mistake`. br_base64_decode() of text/value.h puts the errors into words.
 */
int br_base64_read(const char *text, uint8_t *out, size_t *size, long *mistake);

/* `out` has room for 4 * ((size + 2) / 3) + 1 bytes. */
void br_base64_encode(struct bruit_bytes bytes, char *out);

#endif
