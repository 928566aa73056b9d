/*
 * Lookups: from the texts of seeds to addresses, on threads (work.h). <bruit/uv.h> has the forms of a seed.
 *
 * The files are in lookup/:
 *
 *     lookup.c   a list of seeds, and its threads      host.c     literal addresses and host names
 *     srv.c      SRV names                             source.c   files and commands
 *     search.c, system.c, cares.c   one name; see resolver.h
 */
#ifndef BR_UV_LOOKUP_H
#define BR_UV_LOOKUP_H

#include "driver/uv/work.h"

#include <bruit/uv.h>

#define BR_JOIN_NAMES_MAX 1024
#define BR_JOIN_NAME_SIZE_MAX 512

/* The threads of one list. Each takes the next seed that no other has taken. */
#define BR_LOOKUP_THREADS_MAX 8

/* What stands between the slashes and colons of `NAME/host:port`; pointers into the text given. */
struct br_uv_target {
    struct bruit_bytes name; /* empty: none */
    struct bruit_bytes host; /* without brackets */
    uint16_t port;           /* 0: none given */
    uint16_t last_port;      /* of a range; else 0 */
};

/* One seed. A source may have both addresses and an error. */
struct br_uv_lookup {
    struct br_uv_lookups *list;
    char *text;
    struct bruit_bytes name;  /* before the slash */
    struct bruit_addr *addrs; /* with ports; at most BRUIT_SEEDS_MAX */
    size_t count;
    uint16_t first_port, last_port; /* of all ranges among them; else 0 */
    bool is_trusted;                /* it may be a file or a command; the caller sets it before the start */
    bool is_skipped;                /* it gets neither addresses nor an error; likewise */
    bool is_literal;
    bool needs_thread;
    bool is_unanswered; /* a resolver, file or command has not said which addresses there are, or that there are none */
    int error;          /* the first; never 0 without addresses */
    char reason[320];
};

struct br_uv_lookups {
    br_uv_work_fn *done;
    void *context;
    struct br_uv_work threads[BR_LOOKUP_THREADS_MAX];
    size_t thread_count;
    atomic_size_t pending; /* threads that have not ended */
    atomic_size_t next;    /* the first seed that no thread has taken */
    atomic_bool is_abandoned;
    uint16_t default_port;
    uint16_t default_last_port; /* of a range; the caller sets it before the start */
    size_t count;
    struct br_uv_lookup items[];
};

bool br_uv_seed_is_command(const char *text);

/* What a message may show of a seed: of a command only the first word, because its arguments may be credentials. */
struct bruit_bytes br_uv_seed_shown(const char *text);

/* NULL, or a static text that says why this seed can never be looked up. */
const char *br_uv_seed_check(const char *text, bool is_trusted);

/*
 * Of "host:7946-7953", writes "host:7946" to `first` and 7953 to `last_port`. Any other text is copied, with the last
 * port 0. Returns NULL, or a static text that says what is wrong with the range.
 */
const char *br_uv_range_split(const char *text, char first[BR_JOIN_NAME_SIZE_MAX + 1], uint16_t *last_port);

/* Are these 1 to BR_JOIN_NAMES_MAX texts of at most BR_JOIN_NAME_SIZE_MAX bytes? */
bool br_uv_names_fit(const char *const *names, size_t count);

/* Gives the seeds that are IP addresses, with any port, and returns their number. It never blocks. */
size_t br_uv_literal_seeds(const char *const *names, size_t count, struct bruit_addr *out, size_t out_max);

/* Copies names that fit. NULL without memory. */
struct br_uv_lookups *br_uv_lookups_new(const char *const *names, size_t count, uint16_t default_port);

/* False: all results are there already. True: `done` is called on a later turn of the loop when they are. */
bool br_uv_lookups_start(struct br_uv_lookups *list, uv_loop_t *loop, br_uv_work_fn *done, void *context);

/* At any time, on the loop; NULL is allowed. `done` is not called any more, and the loop does not wait for threads. */
void br_uv_lookups_free(struct br_uv_lookups *list);

/* ---- for the files of lookups; all may block ---- */

/* `port` 0: the default. */
void br_uv_lookup_add(struct br_uv_lookup *lookup, struct bruit_addr addr, uint16_t port);
/* Keeps the first error, with the reason `prefix`, `subject`, ": " and `why`; without a subject, `prefix` and `why`. */
void br_uv_lookup_fail(struct br_uv_lookup *lookup, int error, const char *prefix, struct bruit_bytes subject,
                       const char *why);
/* Adds the addresses of a host or an SRV name that a source lists. */
void br_uv_lookup_word(struct br_uv_lookup *lookup, const char *word);

/* NULL, or a static text that says what is wrong. */
const char *br_uv_target_parse(struct br_uv_target *out, const char *text);
bool br_uv_host_needs_resolver(const char *text);
void br_uv_host_resolve(struct br_uv_lookup *lookup, const struct br_uv_target *target);

void br_uv_srv_resolve(struct br_uv_lookup *lookup, const char *name);

void br_uv_source_read_file(struct br_uv_lookup *lookup, const char *path);
void br_uv_source_run(struct br_uv_lookup *lookup, const char *command);

#endif
