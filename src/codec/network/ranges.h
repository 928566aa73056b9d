/* Ranges of addresses: the private ones, and those that a setting names. <bruit/sources.h> says whom they admit. */
#ifndef BR_CODEC_NETWORK_RANGES_H
#define BR_CODEC_NETWORK_RANGES_H

#include <bruit/sources.h>

/* "10.0.0.0/8", or one address. Returns 0, or BRUIT_EINVAL. */
int br_range_parse(struct bruit_cidr *out, struct bruit_bytes text);

/* Whether one of the ranges has the address. Only a range of IPv4 has an IPv4 address, be that mapped or not. */
bool br_ranges_have(const struct bruit_cidr *ranges, size_t count, const struct bruit_addr *addr);

/* Whether the internet does not route the address. 0.0.0.0 and :: mean this host, and so are private. */
bool br_ranges_is_private(const struct bruit_addr *addr);

/*
 * Reads the ranges of `open_to` and `variable`. Returns their number, and fills `out` unless that is NULL; or returns
 * BRUIT_EINVAL with a sentence in `why`.
 */
int br_ranges_read(struct bruit_cidr *out, const struct bruit_sources *sources, char *why, size_t why_size);

/* Returns 0 if a member without a secret may advertise the address; else BRUIT_EINVAL with a sentence in `why`. */
int br_ranges_check_advertised(const struct bruit_cidr *opened, size_t count, const struct bruit_addr *addr, char *why,
                               size_t why_size);

#endif
