/*
 * The pattern for the names in members' certificates, such as "{name}.prod.example" (<bruit/tls.h>).
 *
 * Case does not count in a DNS name, and does in a URI, which is an alternative with a colon. A wildcard in a
 * certificate is no name of a member.
 */
#ifndef BR_CODEC_TLS_PATTERN_H
#define BR_CODEC_TLS_PATTERN_H

#include <bruit/types.h>

#define BR_TLS_PATTERN_MAX 255

/* NULL if the pattern is valid, otherwise a static sentence. */
const char *br_tls_pattern_check(struct bruit_bytes pattern);

/*
 * May a certificate with `names` (struct bruit_tls_identity) be that of the member `name`? An empty name asks whether
 * it may be that of any member.
 */
bool br_tls_pattern_admits(struct bruit_bytes pattern, struct bruit_bytes names, struct bruit_bytes name);

/* Do the two patterns have an alternative in common? */
bool br_tls_patterns_meet(struct bruit_bytes a, struct bruit_bytes b);

/* Has `wide` every alternative of `narrow`? */
bool br_tls_pattern_covers(struct bruit_bytes wide, struct bruit_bytes narrow);

/* Makes an ASCII capital small. */
uint8_t br_tls_fold_name_byte(uint8_t c);

/* Compares two names without the case of ASCII letters. */
bool br_tls_names_equal(struct bruit_bytes a, struct bruit_bytes b);

#endif
