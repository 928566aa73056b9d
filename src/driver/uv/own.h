/* The public addresses of this host, which count as private sources (<bruit/sources.h>). It needs no libuv. */
#ifndef BR_UV_OWN_H
#define BR_UV_OWN_H

#include <bruit/sources.h>

/* Further public addresses of the host count as those of strangers. */
#define BR_OWN_ADDRS_MAX 32

/* A cache. All zero is valid. */
struct br_own_addrs {
    int64_t listed_in; /* the second of the monotonic clock, plus 1 */
    size_t count;
    struct bruit_addr items[BR_OWN_ADDRS_MAX];
};

/* A bruit_is_own_fn, whose context is a struct br_own_addrs. It asks the kernel once a second at most. */
bool br_own_addrs_have(void *own, const struct bruit_addr *addr);

/* The sources of a member on this host: the ranges of `open_to` and of the environment, and `own`. */
struct bruit_sources br_own_sources(struct br_own_addrs *own, const char *open_to, bool expects_tls);

#endif
