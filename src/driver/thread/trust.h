/*
 * TLS as a member in C, Python or Go has it: three files that may be renewed, and the provider made of them.
 *
 * A *look* reads the files, which may block. Its owner then hands it to the member's *trust*, where the engine may be
 * used. The Go module compiles this file too, so it needs no libuv.
 */
#ifndef BR_DRIVER_THREAD_TRUST_H
#define BR_DRIVER_THREAD_TRUST_H

#include "driver/uv/tls_warnings.h"
#include "text/blob.h"

#include <bruit/thread.h>

#define BR_TRUST_LOOK_INTERVAL_MS 5000

struct br_member_look;

/* Zero at first, except for what its owner sets. */
struct br_member_trust {
    void (*log)(void *context, int level, const char *line); /* set by the owner, as the next two */
    void *context;
    bool has_gossip_key;

    struct bruit_tls_provider provider;
    struct br_member_look *in_force; /* NULL while TLS is off */
    uint64_t revision;               /* counts the program's changes of the settings */
    struct br_tls_warnings warnings;
    char failure[BRUIT_THREAD_TLS_WHY_MAX];
};

/* A look at the files of new settings, which are copied. NULL without memory. */
struct br_member_look *br_member_look_new(const struct bruit_thread_tls *tls);
/* Another look at the files in force. NULL while TLS is off, and without memory. */
struct br_member_look *br_member_look_again(const struct br_member_trust *trust);
/* Reads the files, on any thread. */
void br_member_look_read(void *look);
void br_member_look_free(struct br_member_look *look);

/*
 * Puts new settings in force, or with `look` NULL switches TLS off. Takes over `look`. Returns as
 * bruit_thread_tls_configure(), with a sentence in `why`.
 */
int br_member_trust_change(struct br_member_trust *trust, struct br_member_look *look, struct bruit_engine *engine,
                           bruit_time now, char why[BRUIT_THREAD_TLS_WHY_MAX]);

/* Takes over a look of br_member_look_again(). It puts renewed files in force, and logs what is wrong. */
void br_member_trust_follow(struct br_member_trust *trust, struct br_member_look *look, struct bruit_engine *engine,
                            bruit_time now);

void br_member_trust_status(const struct br_member_trust *trust, const struct bruit_engine *engine,
                            struct bruit_thread_tls_status *out);

/* The sentence for an error of bruit_tls_add_note(). */
const char *br_member_trust_explain_note(int error);

/* Free the engine first. */
void br_member_trust_fini(struct br_member_trust *trust);

#endif
