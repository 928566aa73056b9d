/*
 * Whom a member without a secret serves and dials. Its secret is a key with config.verify_incoming, or TLS in the mode
 * BRUIT_TLS_REQUIRE. While it has none, anybody who reaches it could join, so it keeps to *private sources*:
 *
 *     the host's own addresses    127/8, ::1    169.254/16, fe80::/10
 *     10/8, 172.16/12, 192.168/16    100.64/10    198.18/15    240/4    fc00::/7
 *
 * config.cidrs replace these, if there are any. The engine drops the datagrams of all other addresses, answers their
 * streams with an error, ignores members that advertise them, and sends nothing to them.
 *
 * <bruit/uv.h> and <bruit/thread.h> switch this on. A driver of your own decides for itself, because only it knows what
 * its addresses mean.
 */
#ifndef BRUIT_SOURCES_H
#define BRUIT_SOURCES_H

#include <bruit/engine.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The variable of the environment whose ranges every driver of bruit adds. */
#define BRUIT_OPEN_TO_VARIABLE "BRUIT_OPEN_TO"
#define BRUIT_OPEN_TO_MAX 256

/* Whether this host has the address. It is asked only about public ones, and must not call the engine. */
typedef bool (*bruit_is_own_fn)(void *context, const struct bruit_addr *addr);

/* This struct does not grow. */
struct bruit_sources {
    /*
     * Further ranges, between commas or blanks: "203.0.113.0/24, 2001:db8::7". "0.0.0.0/0,::/0" opens all. Both texts
     * are borrowed for the call, may be NULL, and have BRUIT_OPEN_TO_MAX ranges at most between them.
     */
    const char *open_to;    /* the program's setting */
    const char *variable;   /* the value of BRUIT_OPEN_TO_VARIABLE */
    bruit_is_own_fn is_own; /* NULL: the host has no public address */
    void *context;
    bool expects_tls; /* the program switches to BRUIT_TLS_REQUIRE before the first input */
};

/*
 * Switches the rule on. Call it once, before the first input. Returns 0, or with a sentence in `why` (may be NULL)
 *   BRUIT_EINVAL   a range is invalid; or the member has no secret and advertises a public address outside its ranges,
 *                  so that no member with the same settings would talk to it
 *   BRUIT_ENOMEM
 */
BRUIT_API int bruit_sources_limit(struct bruit_engine *engine, const struct bruit_sources *sources, char *why,
                                  size_t why_size);

/*
 * Whether the rule lets the member talk with this address, for a driver that also dials or listens by itself. The
 * engine counts a refusal, and writes one a minute to the trace.
 */
BRUIT_API bool bruit_sources_admit(struct bruit_engine *engine, const struct bruit_addr *addr);

#ifdef __cplusplus
}
#endif

#endif
