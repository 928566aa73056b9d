/*
 * The search for the cluster after a start, as modules see it. engine/search/ has the functions.
 *
 * The engine knows whom it has asked and what came of it. The status module asks the remembered members, and the kv
 * module decides from all this when an empty answer may be believed. The reasons are in
 * docs/internals/decisions/0085-below-the-driver.md.
 */
#ifndef BR_MODULE_SEARCH_H
#define BR_MODULE_SEARCH_H

#include <bruit/module.h>

enum br_search_news {
    BR_SEARCH_BEGUN,      /* the engine goes to join members that the program has not named */
    BR_SEARCH_SILENT,     /* each of them was asked once, and none has answered; it goes on asking */
    BR_SEARCH_FUTILE,     /* the same, but all had failed before our restart, so that no answer is to be expected */
    BR_SEARCH_ANSWERED,   /* all pings of a round of the census were answered */
    BR_SEARCH_NO_ADDRESS, /* the seeds had addresses, and have none now */
};

typedef void (*br_search_fn)(void *self, enum br_search_news news);
/* Sets the one listener, which gets the module's state. It must not change members. */
void br_host_follow_search(struct bruit_host *host, br_search_fn listener);
void br_host_tell_search(struct bruit_host *host, enum br_search_news news);

/* Is a join under way, or the look that precedes one? Or is a kept seed being asked, or about to be? */
bool br_host_is_asking_anybody(const struct bruit_host *host);

/* ---- attempts ---- */

/* `error` is 0 after the join, or says why there was none. */
typedef void (*br_attempt_fn)(void *self, uint32_t number, int error);

/* The `number` of an attempt that nobody waits for: a refusal is no obstacle, and `done` ignores the result. */
#define BR_ATTEMPT_UNAWAITED (UINT32_MAX - 1)

/*
 * Joins the member at `addr` if it has this name, with the `flags` of bruit_join() and without an event. All attempts
 * of an engine must come from one module, with the same `done`. That follows a result of 0, never within this call.
 * Returns 0, or BRUIT_ENOMEM.
 */
int br_host_attempt_join(struct bruit_host *host, const struct bruit_join_target *target, uint32_t flags,
                         br_attempt_fn done, uint32_t number);

/* ---- obstacles ---- */

/* A sign that a cluster may exist which we cannot ask: a seed refuses us, or the lookup of a seed gets no answer. */
struct br_obstacle {
    bruit_time until;       /* when the last one has ended, or ends unless it is seen again; 0: there was never one */
    struct bruit_bytes why; /* a clause for people; valid until the next input */
    bool is_certain;        /* else it may end by itself, as a lookup that is under way */
};
struct br_obstacle br_search_obstacle(const struct bruit_engine *engine);
/* How many addresses refuse us at present, as far as there is room to remember them. */
uint32_t br_search_refusal_count(const struct bruit_engine *engine);
struct br_obstacle br_host_obstacle(const struct bruit_host *host);
/*
 * The same, but a refusal does not end just because its seed is not asked any more: `until` is then BRUIT_NEVER. Nor
 * does the last answer that has shown a live holder of our name.
 */
struct br_obstacle br_host_lasting_obstacle(const struct bruit_host *host);

/* ---- founding ---- */

/* Has some seed an address, while none leads to this member itself? Cost: a pass over the seeds. */
bool br_host_leaves_founding_to_seeds(const struct bruit_host *host);
/* Has this process ever listed another member as alive? */
bool br_host_has_met_anybody(const struct bruit_host *host);

/* ---- reception ---- */

/* Whether what others send to our name can arrive, as far as we know. */
enum br_reception {
    BR_RECEPTION_NORMAL,
    BR_RECEPTION_NAME_HELD,    /* they list the name at another address */
    BR_RECEPTION_NAME_LOST,    /* the same, and a vote has decided for the process there */
    BR_RECEPTION_MOVING,       /* they list it at the address from which this process has moved */
    BR_RECEPTION_ADDRESS_GONE, /* our host lacks the address that we advertise */
};
enum br_reception br_reception_of(const struct bruit_engine *engine);

/* ---- seeds without an answer ---- */

enum br_unheard {
    BR_UNHEARD_NONE,   /* every seed has answered, or is a member */
    BR_UNHEARD_DOWN,   /* no process listens at some of them */
    BR_UNHEARD_SILENT, /* a process may run at one of them: it is silent, is an obstacle, or is being asked */
};
typedef bool (*br_seed_test_fn)(const struct bruit_engine *engine, const struct bruit_addr *seed);
/* Leaves out the seeds for which `is_given_up` is true. Cost: a pass over the seeds. */
enum br_unheard br_host_unheard(const struct bruit_host *host, br_seed_test_fn is_given_up);

/* The addresses of joins and of kept seeds, our own included. */
struct br_seed_tally {
    uint32_t count;        /* without those that are silent or closed in another network, such as the other IP family */
    uint32_t met;          /* they are live members, or have led to one */
    bruit_time settled_at; /* from then on each has answered, has a closed port, or was silent for 2 s */
};
/* Lookups get their 2 s from `since`. Cost: a pass over the seeds for each kept one. */
struct br_seed_tally br_host_tally_seeds(const struct bruit_host *host, bruit_time since);
/* When a seed that we had asked last became a member; 0 if none is one. Cost: a pass over the seeds. */
bruit_time br_host_seed_met_at(const struct bruit_host *host);

/* A kept seed whose last answer came from another member. */
struct br_answering_seed {
    struct bruit_addr addr;
    struct bruit_addr advertised; /* by that member */
    bruit_node node;              /* 0: we do not list it as live */
};
/* Start with *position 0, stop at false. Cost: a pass over the members for each. */
bool br_host_next_answering_seed(const struct bruit_host *host, uint32_t *position, struct br_answering_seed *out);

/* ---- the census ---- */

/*
 * Serf agents drop the capabilities from the members that they list, so a member without any may well be a bruit
 * member. Only its own ack tells. A round pings some of those that have not answered yet.
 */
void br_host_census_round(struct bruit_host *host);
/* Pings another live member, with or without capabilities. The engine calls `on_reached` (host.h) for the ack. */
void br_host_census_ping(struct bruit_host *host, bruit_node node);
/* Are so many members suspects that a sample would meet many of them, shortly before their verdicts? */
bool br_host_is_mass_failure(const struct bruit_host *host);
/* Has each live member whose capabilities we do not know answered our ping? Cost: a pass over the members. */
bool br_host_census_is_complete(const struct bruit_host *host);
/* Is the member known to run the caller's module? It may be a member that has just failed. */
bool br_host_has_module(const struct bruit_host *host, bruit_node node);
/*
 * Has the member never answered us, and has nobody told us its capabilities? It may then run the caller's module. It
 * may be a member that has just failed.
 */
bool br_host_is_hearsay(const struct bruit_host *host, bruit_node node);
/* Forgets which members have answered the pings of br_host_census_round(). */
void br_host_census_end(struct bruit_host *host);

#endif
