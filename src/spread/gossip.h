/*
 * Gossip: news of members is sent to a few members at a time, until it has been sent often enough to reach everybody
 * (SWIM section 4.1; docs/spec/wire/memberlist.md 8.1, 8.3, 8.4).
 *
 * A *rumour* is an alive, suspect or dead message that waits to be sent. There is at most one about each member: a
 * newer one replaces the older. Only refutations, which are about ourselves, are kept apart, as memberlist does: a
 * refutation replaces an older refutation and nothing else. Rumours are sent in packets of their own, once a round, and
 * in whatever room other packets have left.
 *
 * Timer: the next round. Rounds are on a grid of config.gossip_interval with a random phase, and take place only while
 * there is something to tell and somebody to tell it to. Unlike memberlist's, our gossip is *eager*: news does not wait
 * for the grid but goes out within BR_GOSSIP_JITTER, as long as a budget of bytes a second lasts. After that it waits
 * for the grid. Each transmission counts towards the same limit, so the total stays as it is.
 */
#ifndef BR_SPREAD_GOSSIP_H
#define BR_SPREAD_GOSSIP_H

#include "base/ring.h"
#include "base/table.h"
#include "base/token_bucket.h"
#include "codec/packet.h"
#include "member/core.h"
#include "member/pick.h"
#include "member/send.h"
#include "spread/queue.h"
#include "spread/successors.h"

/* Eager news waits for a random part of this, so that what comes in one burst leaves in one packet. */
#define BR_GOSSIP_JITTER (20 * BRUIT_MILLISECOND)
/* The same for messages of modules, for which somebody may be waiting: seven hops of 2 ms reach 50 members. */
#define BR_GOSSIP_JITTER_MODULES (4 * BRUIT_MILLISECOND)
/* Successors that are told in turn, one a round (successors.h): ours, and its own in case ours has died. */
#define BR_GOSSIP_SUCCESSORS 2
/*
 * What eager rounds may cost in bytes a second, a megabit, and at once: some 30 full rounds a second at fan-out 3. With
 * 200 events of 128 bytes a second, ten agents miss none; with a quarter of this budget each missed 20 in 100.
 */
#define BR_GOSSIP_EAGER_RATE 131072
#define BR_GOSSIP_EAGER_BURST 131072
/* Bytes a second of the rounds of a burst (broadcast.h): 290 events of 450 bytes among 50 members. */
#define BR_GOSSIP_BURST_RATE 1048576
/*
 * The most rumours about new members that wait; a further one replaces an old one, and early syncs repair the gap with
 * the bytes that this saves. Sending so many takes over a minute. Without a limit, each of n members that start
 * together queues n rumours (docs/internals/decisions/0022).
 */
#define BR_GOSSIP_JOINS_MAX 2000
/* Joins are a *storm* once so many have come beyond the rate, and until they have kept below it for two seconds. */
#define BR_GOSSIP_CALM_JOINS 16
#define BR_GOSSIP_CALM_JOINS_RATE 2
/*
 * From so many members on, the joins of a storm wait for the grid, which widens by one interval for each so many: a
 * packet costs more than the joins in it.
 */
#define BR_GOSSIP_SLOW_MEMBERS 100
#define BR_GOSSIP_SLOWNESS_MAX 10
#define BR_GOSSIP_SLOW_FOR (2 * BRUIT_SECOND)

enum br_rumour_kind {
    BR_RUMOUR_FREE,
    BR_RUMOUR_ALIVE,
    BR_RUMOUR_SUSPECT,
    BR_RUMOUR_DEAD,
};

struct br_rumour {
    uint32_t name;   /* the subject's: held; of a free entry: next free */
    uint32_t record; /* ALIVE: held */
    uint32_t from;   /* SUSPECT, DEAD: the accuser's name, held; 0: none */
    uint32_t incarnation;
    uint32_t watch; /* the number that br_gossip_watch() gave; 0: nobody watches */
    uint8_t kind;   /* enum br_rumour_kind */
    bool is_join;   /* counts towards BR_GOSSIP_JOINS_MAX */
};

struct br_gossip {
    struct br_core *core;
    struct br_rng rng;
    struct br_queue queue;               /* items are indexes of `rumours` */
    struct br_rumour *rumours;           /* index 0 unused */
    struct br_table by_name;             /* name number -> index; the refutation is not in it */
    struct br_ring done;                 /* uint32_t: watches that have ended */
    bruit_time phase;                    /* of the grid */
    bruit_time next_round;               /* BRUIT_NEVER: there is nothing to tell, or nobody */
    bruit_time slow_until;               /* br_gossip_slow_down() */
    struct br_token_bucket eager_budget; /* bytes that eager rounds may cost */
    struct br_token_bucket calm_joins;
    uint64_t saved_bytes;                /* what dropped joins would still have cost; the engine takes it */
    uint32_t capacity;
    uint32_t used;
    uint32_t free;
    uint32_t join_count;
    uint32_t join_hand;  /* the index of the join that was dropped last */
    uint32_t refutation; /* its index, or 0 */
    uint32_t watch;      /* the last number given */
    uint32_t watching;   /* how many have not ended */
    uint32_t targets[BR_PICK_MAX];
    uint32_t target_count;
    uint32_t target_next;
    struct br_gossip_told {
        uint32_t slots[BR_PICK_MAX]; /* the targets of the last round */
        uint32_t count;
    } told[2]; /* by `round_peers` */
    struct br_successors successors;
    uint32_t limit; /* of transmissions, among `limit_members` */
    uint32_t limit_members;
    bool eager;         /* on by default; may be changed at any time */
    bool next_eager;    /* the next round comes before its time on the grid */
    bool round_eager;   /* so did this one */
    bool has_news;      /* something new has come since the last round */
    bool modules_wait;  /* broadcasts of modules are waiting: br_gossip_wake() */
    bool round_peers;   /* this round is for peers only: br_gossip_is_for_peers() */
    bool next_peers;    /* so is the next one, if both kinds of news are waiting */
    uint8_t peers_wait; /* the capabilities for which broadcasts to peers are waiting */
};

void br_gossip_init(struct br_gossip *g, struct br_core *core, bruit_time now);
void br_gossip_fini(struct br_gossip *g);

/*
 * Queues news to be told. Each returns 0; BRUIT_ENOMEM; or BRUIT_ETOOBIG for a message that is too long or an accuser
 * of more than BRUIT_NAME_MAX bytes. After an error nothing has changed, so call them before you change the view.
 * `record` and the member's name are held as long as needed. `name` is the number of the subject's name in the roster.
 */
int br_gossip_alive(struct br_gossip *g, uint32_t record, uint32_t incarnation, bruit_time now);
int br_gossip_suspect(struct br_gossip *g, uint32_t name, uint32_t incarnation, struct bruit_bytes from,
                      bruit_time now);
int br_gossip_dead(struct br_gossip *g, uint32_t name, uint32_t incarnation, struct bruit_bytes from,
                   bruit_time now);
/* An alive about a member that we did not know. It may be dropped: see BR_GOSSIP_JOINS_MAX. */
int br_gossip_join(struct br_gossip *g, uint32_t record, uint32_t incarnation, bruit_time now);
/* The same in a storm: it goes to the targets of one round, behind all other news. See br_gossip_is_small(). */
int br_gossip_join_once(struct br_gossip *g, uint32_t record, uint32_t incarnation, bruit_time now);
/* A refutation: an alive about ourselves that answers an accusation. */
int br_gossip_refute(struct br_gossip *g, uint32_t record, uint32_t incarnation, bruit_time now);

/*
 * In a small cluster the joins of a storm are eager too. There are too few of them to fill the packets of a round, so
 * waiting would save next to nothing, and cost an interval for each hop.
 */
static inline bool br_gossip_is_small(const struct br_core *core)
{
    return core->view.count < BR_GOSSIP_SLOW_MEMBERS;
}

/* Is there a storm of joins? The first function counts a join before it answers. */
bool br_gossip_count_join(struct br_gossip *g, bruit_time now);
bool br_gossip_is_storm(struct br_gossip *g, bruit_time now);
/* Widens the grid for BR_GOSSIP_SLOW_FOR. Eager news, other rumours and broadcasts to peers keep their pace. */
void br_gossip_slow_down(struct br_gossip *g, bruit_time now);
/* How many intervals the grid is wide. */
uint32_t br_gossip_slowness(const struct br_gossip *g, bruit_time now);

/* The next of these calls needs no more memory, unless the accuser's name is new: 0, or BRUIT_ENOMEM. */
int br_gossip_reserve(struct br_gossip *g);

/* Drops all rumours and ends their watches. For simulations, in which everybody already knows everybody. */
void br_gossip_forget(struct br_gossip *g);
/* Drops the rumour about `name`, if there is one. */
void br_gossip_drop(struct br_gossip *g, uint32_t name);

/*
 * Watches the rumour about `name`. Returns a number, which br_gossip_next_done() returns once the rumour has been told
 * as often as it will be, or was replaced. 0: there is no such rumour, or no memory.
 */
uint32_t br_gossip_watch(struct br_gossip *g, uint32_t name);
/* The next watch that has ended, or 0. */
uint32_t br_gossip_next_done(struct br_gossip *g);

/*
 * Tells whether broadcasts of modules are waiting (`wait`), and whether one of them is new and worth an eager round
 * (`fresh`). To be called whenever a module queues a broadcast, and when the last one has been told.
 */
void br_gossip_wake(struct br_gossip *g, bool wait, bool fresh, bruit_time now);

/*
 * The same for broadcasts that only members with a certain capability may be told, the *peers* (`peers`: these
 * capabilities; 0: none is waiting). If all members have them, such broadcasts travel in the same rounds as other news.
 * In a mixed cluster they have every other round for themselves, since their successors on the ring are others.
 */
void br_gossip_wake_peers(struct br_gossip *g, uint8_t peers, bool fresh, bruit_time now);

/* A round is over and a burst is not: the next round comes as soon as BR_GOSSIP_BURST_RATE allows. */
void br_gossip_hurry(struct br_gossip *g, bruit_time now);

/*
 * Is no news to be spent on this member? News is sent a few times only, and those that have announced a restart would
 * use all of them up. If all others have announced one, they are told after all: nobody is left to miss the news, and a
 * leave waits until its goodbye has been sent.
 */
bool br_gossip_passes_over(struct br_gossip *g, uint32_t slot);

/* Is this round for peers only? Then nothing else goes into its packets. */
static inline bool br_gossip_is_for_peers(const struct br_gossip *g);

bruit_time br_gossip_deadline(const struct br_gossip *g);
void br_gossip_tick(struct br_gossip *g, bruit_time now);

/*
 * The next target of the round (BR_SEND_GOSSIP); false when the round is over. If nothing fits into its packet, send
 * none and ask again.
 */
bool br_gossip_next(struct br_gossip *g, struct br_send *send);
/* A packet of `size` bytes was made for this round: it is paid from the budget when the round is eager. */
void br_gossip_sent(struct br_gossip *g, size_t size, bruit_time now);

/*
 * Puts rumours into a packet, as many as fit into `room` bytes, each with BR_PACKET_MESSAGE_OVERHEAD. That counts as
 * one more transmission of each. Returns how many bytes were used.
 */
size_t br_gossip_fill(struct br_gossip *g, struct br_packet_builder *builder, size_t room);

static inline bool br_gossip_is_for_peers(const struct br_gossip *g)
{
    return g->round_peers;
}

/* How many rumours wait. */
static inline uint32_t br_gossip_count(const struct br_gossip *g)
{
    return br_queue_count(&g->queue);
}

/* Asserts that the rumours, their queue and their index agree. */
void br_gossip_verify(const struct br_gossip *g);

#endif
