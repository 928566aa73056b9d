/*
 * The search for the cluster after a start. module/search.h has its services for modules.
 *
 *     search/attempts.c   joins that the program has not asked for: of remembered members, and of one that pings us
 *     search/obstacles.c  seeds that refuse us, and lookups without an answer
 *     search/unheard.c    which seeds have answered, and which have not
 *     search/founding.c   who may found a cluster
 *     search/census.c     finds the bruit members among those that a Serf agent has listed
 */
#ifndef BR_ENGINE_SEARCH_H
#define BR_ENGINE_SEARCH_H

#include "base/buf.h"
#include "engine/stream.h"
#include "member/send.h"
#include "module/search.h"

/* One obstacle is enough to wait. The others matter only when it ends, and are then found again by the next round. */
#define BR_OBSTACLES_MAX 8

struct br_noted_obstacle {
    uint64_t subject; /* a hash of the address or the seed */
    bruit_time until;
    struct br_buf *why; /* owned; NULL without memory */
    bool is_certain;
    bool is_refusal; /* until that address gives another answer, also beyond `until` */
};

/* As with obstacles, the next round finds those again that have no room. Each join of a member searches them. */
#define BR_ASKED_SEEDS_MAX 512

/* A seed that runs answers well within this, even if the first packet is lost and sent again after a second. */
#define BR_SEED_PATIENCE (2 * BRUIT_SECOND)

/* In the order of their weight: the first make way when there is no room. */
enum br_seed_state {
    BR_SEED_APART, /* it has answered, and is no live member */
    BR_SEED_MET,   /* it is a live member, or has led to one */
    BR_SEED_DOWN,  /* its port is closed */
    BR_SEED_ASKED, /* for the first time, and without a result so far */
    BR_SEED_SILENT,
};

struct br_asked_seed {
    struct bruit_addr addr;
    bruit_time since; /* its last result */
    enum br_seed_state state;
};

struct br_census {
    bool *has_answered; /* owned; by slot */
    uint32_t size;
    uint32_t cursor;     /* the slot that was pinged last */
    uint32_t slots_left; /* these two: of this round */
    uint32_t pings_left;
    uint32_t unanswered;
    bool has_found_peer;
};

struct br_search {
    const struct bruit_host *follower;
    br_search_fn listener;

    const struct bruit_host *asker; /* the module that makes attempts */
    br_attempt_fn attempt_done;
    uint32_t attempt_looks; /* under way */
    bruit_time caller_quiet_until;
    bruit_time started_at; /* of the engine */
    bool is_shut_out;      /* see br_search_is_shut_out() */

    struct br_noted_obstacle *obstacles; /* owned; BR_OBSTACLES_MAX of them, or NULL before the first */
    bool has_looked_up;                  /* some lookup has ended */

    struct br_asked_seed *asked; /* owned */
    uint32_t asked_count, asked_capacity;

    struct br_census census;
};

/* ---- search/attempts.c ---- */

void br_search_tell(struct bruit_engine *engine, enum br_search_news news);
/* Is a join or an attempt under way? */
bool br_search_is_asking(const struct bruit_engine *engine);
/*
 * Have we met nobody yet, and cannot join those who ping us: they are of another datacenter, or no connection reaches
 * them? We then take no datagram and answer no ping. Our acks would keep the member alive whose name and address we
 * have, and with it the services and values of a process that is gone.
 */
bool br_search_is_shut_out(const struct bruit_engine *engine);
/* A ping has come. A member that may not have found its cluster yet joins the sender, if that is a stranger. */
void br_attempts_note_caller(struct bruit_engine *engine, const struct br_ping *ping);
/* We have asked an address for its members, to check which cluster answers there. Joins it unless `error` is set. */
void br_attempts_looked(struct bruit_engine *engine, const struct br_stream *stream, int error);
/*
 * An attempt to join an address first checks which cluster answers there, and then joins. Attempt `number` has ended in
 * either step: passes `error`, or 0, to the module that asked for the attempt, if one did.
 */
void br_attempts_joined(struct bruit_engine *engine, uint32_t number, int error);

/* ---- search/obstacles.c ---- */

/* A join or a look has ended, or a sync has succeeded or was refused for the datacenter. */
void br_obstacles_note_contact(struct bruit_engine *engine, const struct br_stream *stream, int error,
                               struct bruit_bytes text);
void br_obstacles_fini(struct bruit_engine *engine);

/* ---- search/unheard.c ---- */

/* `addr` is unmapped. BR_SEED_ASKED replaces no earlier result. */
void br_unheard_note(struct bruit_engine *engine, const struct bruit_addr *addr, enum br_seed_state state);
/* A join or a look has ended. */
void br_unheard_note_contact(struct bruit_engine *engine, const struct br_stream *stream, int error);
/* We know of a live member by more than hearsay. */
void br_unheard_note_member(struct bruit_engine *engine, uint32_t slot);
/* A member has failed or left. */
void br_unheard_note_gone(struct bruit_engine *engine, uint32_t slot);
void br_unheard_fini(struct bruit_engine *engine);

/* ---- search/founding.c ---- */

bool br_founding_is_own_seed(const struct bruit_engine *engine);
/* A lookup of all seeds has answered, and has given no address. */
void br_founding_forget_addresses(struct bruit_engine *engine);

/* ---- search/census.c ---- */

/*
 * Do we know this member only by *hearsay*: neither has it answered us, nor has anybody told us its capabilities? Serf
 * agents list members in that way, dead ones too until their verdict.
 */
bool br_census_is_hearsay(const struct bruit_engine *engine, uint32_t slot);
bool br_census_next(struct bruit_engine *engine, struct br_send *send);
/* The member whose ping of the census has this sequence number; 0 if there is none. */
uint32_t br_census_target(const struct bruit_engine *engine, uint32_t seq);
/* That member has answered, and the view has its capabilities. */
void br_census_answered(struct bruit_engine *engine, uint32_t slot);
void br_census_fini(struct bruit_engine *engine);

#endif
