/*
 * The one way to look a name up: for seeds, checks, statsd and the commands. All functions block, on any thread.
 *
 * The build chooses who asks. The static program has c-ares (lookup/cares.c), because musl's resolver misses names
 * that every other program on the host finds. Any other build has the system's resolver (lookup/system.c).
 */
#ifndef BR_UV_RESOLVER_H
#define BR_UV_RESOLVER_H

#include <bruit/types.h>

enum br_name_status {
    BR_NAME_FOUND,
    BR_NAME_ABSENT, /* NXDOMAIN, or an empty answer */
    BR_NAME_FAILED, /* the name may exist */
    BR_NAME_SILENT, /* the same, after a timeout; the system's resolver may call this BR_NAME_FAILED */
};

typedef void br_name_found_fn(void *context, struct bruit_addr addr);

/*
 * Calls `found`, which may be NULL, with each address of `host`, the best first. `family` is AF_UNSPEC, AF_INET or
 * AF_INET6. The status stands for several queries, and one "does not exist" can hide the failure of another. So whoever
 * acts on BR_NAME_ABSENT must confirm it, as lookup/host.c does for seeds.
 */
enum br_name_status br_uv_name_look_up(const char *host, int family, br_name_found_fn *found, void *context);

/* In the words that Go has for it. */
static inline const char *br_name_failure_text(enum br_name_status status)
{
    return status == BR_NAME_ABSENT ? "no such host" : "temporary failure";
}

struct br_srv_answer {
    size_t size;
    uint8_t message[65535];
};

/* Sends one query, for the SRV records of a name that ends with a dot. */
enum br_name_status br_uv_name_ask_srv(const char *absolute, struct br_srv_answer *answer);

/* What resolv.conf(5) says, with its defaults and the variables that override it. */
struct br_resolver_config {
    char search[2048]; /* domains between blanks */
    int ndots, timeout_s, attempts;
};

void br_uv_resolver_config_read(struct br_resolver_config *out);

typedef enum br_name_status br_name_ask_fn(void *context, const char *absolute);

/*
 * Calls `ask` with each form of `name`, in glibc's order, until one is found: as it is, and under each search domain.
 * Returns BR_NAME_ABSENT only if every form is absent.
 */
enum br_name_status br_uv_name_search(const char *name, br_name_ask_fn *ask, void *context);

#endif
