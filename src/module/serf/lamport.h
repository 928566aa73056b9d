/*
 * Lamport clocks (Lamport 1978) as in Serf (docs/spec/wire/serf.md, section 4): a counter that starts at 1 and
 * moves past every time that it sees.
 */
#ifndef BR_MODULE_SERF_LAMPORT_H
#define BR_MODULE_SERF_LAMPORT_H

#include <bruit/module.h>

struct br_lamport {
    uint64_t time;
};

static inline void br_lamport_init(struct br_lamport *clock)
{
    clock->time = 1;
}

/* A clock at its end stays there: what was forged just below 2^64 must not set us back with our own next message. */
static inline void br_lamport_increment(struct br_lamport *clock)
{
    if (clock->time != UINT64_MAX)
        clock->time++;
}

/*
 * Moves past `seen`. A forged 2^64 - 1 would wrap the clock to 0 and set all of us back for ever; upstream
 * does not guard against that, we do.
 */
static inline void br_lamport_witness(struct br_lamport *clock, uint64_t seen)
{
    if (seen >= clock->time && seen != UINT64_MAX)
        clock->time = seen + 1;
}

/* Writes the time as the value of a section: within export_section(). */
int br_lamport_export(const struct br_lamport *clock, struct bruit_document *document);

/*
 * Reads the peer's clock (section 6, step 2) and returns it; 0: there is none. A clock shows the time that
 * comes next, so what was seen is the one before.
 */
uint64_t br_lamport_merge(struct br_lamport *clock, const struct bruit_document *document, const char *key);

#endif
