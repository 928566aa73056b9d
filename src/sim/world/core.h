/*
 * The internal declarations of the simulation. <bruit/core.h> is the manual.
 *
 *     life.c     configuration, creation and end       node.c     nodes: identity, address, start and stop
 *     host.c     the driver loop of one engine         stream.c   connections between engines
 *     net.c      the way of a datagram                 rule.c     faults of the network
 *     fault.c    faults of nodes                       preload.c  gives all nodes the full view
 *     shard.c    time, on one or several threads       look.c     counters, hashes, events
 *     clock.h    the clock of a node                   packet.c   memory of packets
 *     store.c    the disk of a node                    slab.c     memory of the shared roster
 *     path.c     the truth about the network           firewall.c a node that can only dial out
 *     suspend.c  a host that sleeps                    process.c  what an agent does around its engine
 *
 * Nothing may depend on the distribution of nodes over shards. Each node has its own random stream and counts what it
 * sends. It learns of other nodes only through packets, whose order is time, sender, counter.
 */
#ifndef BR_SIM_WORLD_CORE_H
#define BR_SIM_WORLD_CORE_H

#include "base/rng.h"
#include "base/table.h"
#include "member/roster.h"
#include "sim/world/poll.h"
#include "sim/world/queue.h"
#include "sim/world/slab.h"
#include "sim/world/wheel.h"

#include <bruit/sim.h>
#include <bruit/trace.h>

#ifndef __wasi__ /* WebAssembly has no threads, and so one shard */
#include <pthread.h>
#endif
#include <stdatomic.h>

/* Largest datagram an engine may write (config.packet_size_max + 8), and then some. */
#define BR_SIM_BUFFER 65600

/* Nodes stand in blocks of this many, so that a node never moves. */
#define BR_SIM_BLOCK 1024u

/* An agent's snapshot names all members; a join takes at most this many of them. */
#define BR_SIM_DISK_MAX 64

#define BR_SIM_PACKET_CLASSES 6

/* Large blocks of engines that are kept for the next who wants one. */
#define BR_SIM_KEPT_MAX 16

enum br_sim_kind {
    BR_SIM_DATAGRAM,
    BR_SIM_CONNECT,
    BR_SIM_OPENED,
    BR_SIM_BYTES,
    BR_SIM_END,
    BR_SIM_SENT,      /* of our own kernel: it has taken a chunk */
    BR_SIM_RETRY,     /* a packet of a stream that has to be sent again */
    BR_SIM_KEEPALIVE, /* of our own kernel: it is time to probe a watched connection */
    BR_SIM_KNOCK,     /* goes with a datagram that wants a refusal */
    BR_SIM_NO_PORT,   /* ICMP; `line` is the token of the datagram */
    BR_SIM_WINDOW,    /* the peer's engine has read another step of the window */
};

struct br_sim_packet {
    struct br_sim_packet *next; /* in a pool or an inbox */
    uint64_t line;              /* number of the connection */
    struct bruit_addr from_addr;
    bruit_time born;     /* streams: when it was first tried */
    bruit_time released; /* streams: when the next may follow it */
    uint32_t from;
    uint32_t to;
    uint32_t size;
    int32_t error;      /* END */
    uint8_t kind;       /* enum br_sim_kind */
    uint8_t is;         /* RETRY: what it is */
    uint8_t size_class; /* of the pool; BR_SIM_PACKET_CLASSES: none */
    bool has_queued;    /* it has passed the receiver's line */
    uint8_t bytes[];
};

/* What a firewall on its way does to the segments of a connection. */
enum br_sim_passage { BR_SIM_PASSES, BR_SIM_VANISHES, BR_SIM_IS_RESET };

/* One end of a connection, at the node it belongs to. */
struct br_sim_line {
    uint64_t number; /* the dialler's number and count: the same at both ends */
    uint32_t stream; /* the engine's; 0: the engine is done with it */
    uint32_t peer;
    bruit_time last_arrival; /* of what we sent: nothing may overtake it */
    bruit_time retry_at;     /* what is sent before this waits for it */
    bruit_time idle_at;      /* no keepalive is sent before this */
    uint32_t unread;         /* of what we sent, as far as the peer has told us */
    uint32_t read;           /* by our engine, since we last told the peer */
    uint8_t tries;
    uint8_t passage; /* enum br_sim_passage */
    bool is_open;    /* the dialler has had an answer */
    bool is_doomed;  /* a segment has vanished, and the kernel will give up */
    bool is_full; /* the engine waits for the window to open */
    bool is_dialler;
    bool is_watched; /* it has keepalive */
    bool is_probe_lost;
};

/* What an agent's snapshot would tell it. */
struct br_sim_disk {
    uint8_t *remembered; /* owned; with the status module: for each member a key and a value, each after its size */
    size_t remembered_size;
    struct bruit_addr members[BR_SIM_DISK_MAX];
    uint32_t nodes[BR_SIM_DISK_MAX]; /* for their names; BRUIT_SIM_NOBODY: a name that no node has */
    uint32_t count;
    uint64_t member_time;
    uint64_t event_time;
};

struct br_sim_clock {
    bruit_time base;  /* what it showed at `since` */
    bruit_time since; /* true time */
    bruit_time shown; /* the latest it ever showed, as far as we know: it does not go back */
    int32_t drift;
};

struct br_sim_shard;
struct br_sim_store; /* store.c */
struct guests;

struct br_sim_node {
    struct bruit_sim *sim;
    struct bruit_engine *engine;
    struct br_sim_shard *shard;
    uint32_t index;
    uint32_t zone;
    bool is_paused;
    bool is_stolen; /* starving: somebody else has the CPU */
    bool is_told;   /* a callback of the program is running */
    bool is_moved;  /* its address is not the one its number says */
    bool is_astray; /* its engine advertises an address that it no longer has */
    bool is_disk_unread; /* its new process tells its first events, and has not got the members of `disk` yet */
    bool is_doomed; /* killed from one of its own callbacks: when that returns */
    bool is_suspended;
    bool has_firewall;
    uint8_t proxy;  /* enum bruit_sim_proxy */
    bruit_time due; /* when its engine wants its tick, in true time */
    bruit_time alarm;
    bruit_time busy_until; /* a slow CPU works on something; BRUIT_NEVER: it is idle */
    bruit_time starve_next;
    uint64_t order; /* of the next thing it sends */
    uint64_t hash;
    uint64_t events; /* told so far */
    struct br_sim_clock clock;
    struct br_rng rng; /* of the way of what it sends, and of its own faults */
    uint64_t bandwidth_up;
    uint64_t bandwidth_down;
    bruit_time up_free; /* when its line is free again */
    bruit_time down_free;
    bruit_time packet_cost; /* the share of a second that a datagram uses up; 0: no limit */
    bruit_time up_spent;    /* until when its allowance of datagrams is used up */
    bruit_time down_spent;
    bruit_time cpu;
    bruit_time starve_run;
    bruit_time starve_stall;
    struct br_sim_packet *inbox; /* what waits in its sockets */
    struct br_sim_packet *inbox_last;
    uint64_t inbox_size;
    uint32_t inbox_since_tick;
    uint32_t spins, spins_max; /* ticks in a row that have left the deadline in the past; the most of all processes */
    struct br_sim_line *lines;
    uint32_t line_count;
    uint32_t line_capacity;
    uint64_t line_next;
    struct bruit_addr addr;
    struct bruit_addr source; /* the same as packets show it: IPv4 in 4 bytes */
    bruit_time addr_since;
    bruit_time old_links_until; /* a link that it opens or accepts before then stands for one that is old */
    uint8_t *name;
    uint32_t name_size;
    uint32_t starts;
    struct br_sim_disk *disk;
    struct br_sim_store *store; /* NULL: nothing was ever written */
    bool has_store;             /* its engine has */
    uint64_t entropy_counter;
    uint32_t outputs_pulled; /* see recording.h */
    uint32_t fail_memory; /* threshold of a 32-bit draw */
    int send_error;       /* of each datagram; 0: none */
    struct br_rng fail_rng;
    int64_t wall_error;
    bruit_time *flows; /* owned; by peer: until when the firewall lets its datagrams in */
    uint32_t flow_count;
    struct br_sim_packet *held; /* owned: what came due while it was suspended */
    struct br_sim_packet *held_last;
};

/* A link, with its fractions as thresholds of a 32-bit draw. */
struct br_sim_way {
    struct bruit_sim_link link;
    uint64_t loss;
    uint64_t burst_loss;
    uint64_t duplicate;
    uint64_t reorder;
    uint64_t corrupt;
    bool is_plain; /* latency and jitter only */
};

struct br_sim_rule {
    struct br_sim_rule *next;
    uint32_t id;
    bruit_time added_at;
    struct bruit_sim_rule rule; /* without the sets */
    uint64_t *from;             /* one bit a node */
    uint64_t *to;
    size_t from_words;
    size_t to_words;
};

/* What all rules together do to one packet. */
struct br_sim_effect {
    bruit_time delay;
    bruit_time clog;
    uint64_t duplicate;
    uint64_t corrupt;
    uint32_t mtu;
    bool block;
    bool is_host_down; /* it sleeps, or a rule has begun to block in this very instant, as for a loss of power */
    bool refuse;
    bool lose;
};

struct br_sim_box {
    struct br_sim_item *items;
    size_t count;
    size_t capacity;
};

struct br_sim_kept {
    void *memory;
    size_t size;
};

/*
 * Some nodes and what is on its way to them, on one thread. Lines of the cache are not shared with the next.
 */
struct br_sim_shard {
    _Alignas(64) struct bruit_sim *sim;
    uint32_t index;
    bruit_time now;
    struct br_sim_queue queue;
    struct br_alloc alloc;     /* of the shard's own things */
    struct br_sim_wheel wakes; /* by node / shards: when the node has something to do of its own accord */
    struct br_alloc roster_alloc;
    struct br_sim_slab slab; /* of the roster */
    struct br_roster roster;
    struct br_sim_box *outbox[2]; /* by receiving shard: written in windows of this parity */
    bruit_time outbox_min[2];
    struct br_sim_packet *pool[BR_SIM_PACKET_CLASSES];
    struct bruit_sim_stats stats;
    uint64_t in_flight; /* modulo 2^64: sent by us less arrived at us */
    struct bruit_sim_event *told;
    uint64_t *told_order;
    size_t told_count;
    size_t told_capacity;
    struct br_sim_kept kept[BR_SIM_KEPT_MAX];
    uint32_t kept_count;
    size_t held;            /* bytes of its engines and of the roster */
    size_t ticks_to_verify; /* of any of its engines, so that short runs of large worlds check some too */
    uint8_t *buffer;
#ifndef __wasi__
    pthread_t thread;
#endif
    bool has_thread;
    int job_status;
};

struct br_sim_act {
    bruit_time time;
    uint64_t order;
    bruit_sim_act act;
    void *context;
};

struct bruit_sim {
    struct bruit_sim_config config;
    struct br_sim_node **blocks;
    uint32_t count;
    uint32_t block_count;
    bruit_time now;
    struct br_sim_shard *shards;
    uint32_t shard_count;
    bruit_time window; /* no way is shorter */
    struct br_sim_way *ways;
    uint8_t *places; /* by node: its zone; PLACE_MOVED when the address is not the number's */
    struct br_alloc alloc;
    struct br_table by_addr; /* of moved nodes */
    struct br_table by_name;
    bool has_chosen_names; /* some node is not called "n" and its number */
    struct br_sim_rule *rules;
    uint32_t rule_last;
    uint32_t suspended; /* nodes */
    struct br_sim_act *acts; /* a heap */
    size_t act_count;
    size_t act_capacity;
    uint64_t act_order;
    struct br_sim_act running_act;
    struct br_rng rng; /* the embedder's */
    struct bruit_sim_event *events;
    size_t event_count;
    size_t event_next;
    size_t held_peak;
    atomic_bool interrupted;
    bruit_sim_predicate poll; /* poll.h; or NULL */
    void *poll_context;
    bool is_running; /* time passes: shards may be at work */
    uint32_t parity;
    const struct guests *guests; /* preload.c */
    bruit_time window_end;
    /* Shows each packet that the network will deliver, for pictures of a world with one shard; or NULL. */
    void (*on_launch)(const struct br_sim_packet *packet, bruit_time arrival);
    /* Shows each event to the story that is being played, on the thread of its node; or NULL. */
    void (*on_story_event)(void *story, uint32_t node, const struct bruit_event *event);
    void *story;

    /* shard.c: work for all threads */
    void (*job)(struct br_sim_shard *shard);
    atomic_uint job_number;
    atomic_uint job_pending;
    atomic_bool is_ending;
#ifndef __wasi__
    pthread_mutex_t mutex;
    pthread_cond_t wake;
    pthread_cond_t done;
#endif
    bool has_mutex;
};

#define BR_SIM_PLACE_MOVED 0x80u
#define BR_SIM_PLACE_ZONE 0x3fu

static inline struct br_sim_node *br_sim_node(const struct bruit_sim *sim, uint32_t index)
{
    return &sim->blocks[index / BR_SIM_BLOCK][index % BR_SIM_BLOCK];
}

static inline uint32_t br_sim_wake_id(const struct br_sim_node *node)
{
    uint32_t shards = node->sim->shard_count;
    return shards == 1 ? node->index : node->index / shards;
}

/* A 64-bit number made of others: the finalizer of splitmix64. */
static inline uint64_t br_sim_mix(uint64_t x)
{
    x += UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
    return x ^ x >> 31;
}

/* A part of a million as what a 32-bit draw has to be below. */
static inline uint64_t br_sim_threshold(uint32_t fraction)
{
    return ((uint64_t)fraction << 32) / BRUIT_SIM_MILLION;
}

static inline bool br_sim_chance(struct br_rng *rng, uint64_t threshold)
{
    return threshold != 0 && br_rng_u64(rng) >> 32 < threshold;
}

/* Uniform in [0, most], cheap for what is below 4 s. */
bruit_time br_sim_up_to(struct br_rng *rng, bruit_time most);

/* ---- packet.c ---- */

/* Room for `size` bytes; NULL: no memory, which is noted. */
struct br_sim_packet *br_sim_packet_new(struct br_sim_shard *shard, size_t size);
void br_sim_packet_free(struct br_sim_shard *shard, struct br_sim_packet *packet);
void br_sim_packets_fini(struct br_sim_shard *shard);
/* Hands it to the shard of its receiver, or of `node` for what concerns the sender alone. Takes it over. */
void br_sim_launch(struct br_sim_node *sender, struct br_sim_packet *packet, uint32_t to, bruit_time at);

/* ---- net.c ---- */

void br_sim_way_init(struct br_sim_way *way, const struct bruit_sim_link *link);
const char *br_sim_link_check(const struct bruit_sim_link *link);
const struct br_sim_way *br_sim_way_of(const struct bruit_sim *sim, uint32_t from, uint32_t to);
/* The latency of one packet from `from` to `to`, drawn. */
bruit_time br_sim_latency(struct br_sim_node *from, uint32_t to, const struct br_sim_way *way);
/* When the last of `size` bytes has left; BRUIT_NEVER when too many wait already and `may_drop`. */
bruit_time br_sim_depart(struct br_sim_node *node, size_t size, bool may_drop);
/* The same for arrivals: BRUIT_NEVER when they do not fit; `now` when they are there. */
bruit_time br_sim_pass_line(struct br_sim_node *node, size_t size, bool may_drop);
/* Takes one datagram from an allowance of the node. False: it is used up. */
bool br_sim_spend_packet(const struct br_sim_node *node, bruit_time *spent);
void br_sim_send(struct br_sim_node *node, const struct bruit_datagram *datagram, const uint8_t *bytes);
void br_sim_lose(struct br_sim_shard *shard, enum bruit_sim_loss reason);

/* ---- path.c ---- */

/* Whether the rules let nothing of this traffic pass in this direction. Unlike br_sim_effect_of(), it draws nothing. */
bool br_sim_do_rules_block(const struct bruit_sim *sim, uint32_t from, uint32_t to, uint32_t traffic);

/* ---- rule.c ---- */

/* Whether the rule names this pair of nodes in this direction. The kind of traffic is not compared. */
bool br_sim_rule_applies(const struct bruit_sim *sim, const struct br_sim_rule *rule, uint32_t from,
                         uint32_t to);
void br_sim_effect_of(struct br_sim_node *from, uint32_t to, uint32_t traffic, struct br_sim_effect *effect);
void br_sim_rules_fini(struct bruit_sim *sim);
/* False: br_sim_effect_of() has nothing to say about any pair. */
static inline bool br_sim_has_effects(const struct bruit_sim *sim)
{
    return sim->rules != NULL || sim->suspended > 0;
}

/* ---- firewall.c ---- */

/* A datagram leaves a node that has a firewall; answers may follow. */
void br_sim_firewall_note(struct br_sim_node *node, uint32_t peer);
/* Whether the firewall of `node` lets a packet in that has come over the network. */
bool br_sim_firewall_admits(struct br_sim_node *node, const struct br_sim_packet *packet);

/* ---- suspend.c ---- */

/* Takes over a packet that has come due at a suspended node. */
void br_sim_hold(struct br_sim_node *node, struct br_sim_packet *packet);
void br_sim_held_clear(struct br_sim_node *node);

/* ---- stream.c ---- */

void br_sim_stream_op(struct br_sim_node *node, const struct bruit_stream_op *op);
/* Tells the engine what came over a connection. */
void br_sim_stream_arrive(struct br_sim_node *node, struct br_sim_packet *packet);
/* Sends it now or waits; takes it over. */
void br_sim_stream_transmit(struct br_sim_node *node, struct br_sim_packet *packet);
/* The kernel of a process that cannot run accepts a connection all the same. */
void br_sim_stream_queue(struct br_sim_node *node, const struct br_sim_packet *packet);
/* Takes the packet over. */
void br_sim_stream_keep_alive(struct br_sim_node *node, struct br_sim_packet *packet);
/* The same for the ICMP error that a datagram with `wants_refusal` may cause. */
void br_sim_take_knock(struct br_sim_node *node, struct br_sim_packet *packet);
/* Sends a companion of that datagram, which the kernel on the other side or a refusing rule sends back. */
void br_sim_knock(struct br_sim_node *node, uint32_t to, uint64_t token);
/* Nobody listens there any more. */
void br_sim_stream_refuse(struct br_sim_node *node, const struct br_sim_packet *packet);
/* The host has woken: its keepalive finds the connections that the other ends have given up meanwhile. */
void br_sim_streams_wake(struct br_sim_node *node);
/* Marks both ends of all open connections of `node`. */
void br_sim_streams_forget(struct br_sim_node *node, enum br_sim_passage passage);
/* The process is gone: its kernel resets what was open. */
void br_sim_streams_reset(struct br_sim_node *node);

/* ---- host.c ---- */

/* Something has arrived at `node`; takes it over. */
void br_sim_arrive(struct br_sim_node *node, struct br_sim_packet *packet);
/* It is time for what the node does of its own accord. */
void br_sim_wake(struct br_sim_node *node);
/* Pulls all outputs, and asks the engine when it wants to be called. */
void br_sim_settle(struct br_sim_node *node);
/* Puts it into its shard's wakes as it now is. */
void br_sim_rearm(struct br_sim_node *node);
void br_sim_inbox_clear(struct br_sim_node *node);
void br_sim_input(struct br_sim_node *node, struct bruit_sim_input input);
static inline void br_sim_note(struct br_sim_node *node, uint64_t what)
{
    node->hash = (node->hash ^ what ^ node->shard->now) * UINT64_C(0x9e3779b97f4a7c15);
    node->hash ^= node->hash >> 32;
}

/* ---- node.c ---- */

int br_sim_nodes_reserve(struct bruit_sim *sim, uint32_t count);
/* bruit_sim_start(), with what is on its disk or with an empty one. */
int br_sim_start(struct br_sim_node *node, bool has_state);
void br_sim_stop(struct br_sim_node *node);
/* Who has this address: BRUIT_SIM_NOBODY when nobody has. */
uint32_t br_sim_whose(const struct bruit_sim *sim, const struct bruit_addr *addr);
void br_sim_disk_write(struct br_sim_node *node);
void br_sim_disk_free(struct br_sim_node *node);

/* ---- store.c ---- */

void br_sim_disk_defaults(struct bruit_sim_config *config);
/* Takes over what the engine wants written, and begins to write it. */
void br_sim_store_pull(struct br_sim_node *node);
/* When br_sim_store_tell() has something to say. */
bruit_time br_sim_store_time(const struct br_sim_node *node);
void br_sim_store_tell(struct br_sim_node *node);
/* Hands everything to the program: 0, or its error. */
int br_sim_store_load(struct br_sim_node *node);
/* Replaces the records on one disk by those of another. Kill both nodes first. Returns 0, or BRUIT_ENOMEM. */
int br_sim_copy_disk(struct bruit_sim *sim, uint32_t from, uint32_t to);
/* New transactions of this disk wait until that true time. Returns 0, or BRUIT_ENOMEM. */
int br_sim_hang_disk(struct bruit_sim *sim, uint32_t index, bruit_time until);
void br_sim_store_crash(struct br_sim_node *node);
void br_sim_store_wipe(struct br_sim_node *node);
int br_sim_store_copy(struct br_sim_node *to, const struct br_sim_node *from);
void br_sim_store_free(struct br_sim_node *node);

/* ---- fault.c ---- */

/* Without a word to anybody but what its kernel says. */
void br_sim_die(struct br_sim_node *node);

/* ---- shard.c ---- */

const char *br_sim_shards_init(struct bruit_sim *sim);
void br_sim_shards_fini(struct bruit_sim *sim);
/* Advances to a later `time`, at which nothing has happened yet. That is the world as bruit_sim_at() shows it. */
void br_sim_run_to_start_of(struct bruit_sim *sim, bruit_time time);
/* Does `job` for all shards, on their threads, and waits until all are done. */
void br_sim_parallel(struct bruit_sim *sim, void (*job)(struct br_sim_shard *shard));

/* ---- memory of engines: packet.c ---- */

void br_sim_kept_fini(struct br_sim_shard *shard);
void *br_sim_node_resize(void *context, void *old, size_t old_size, size_t new_size);
void *br_sim_shard_resize(void *context, void *old, size_t old_size, size_t new_size);
void *br_sim_roster_resize(void *context, void *old, size_t old_size, size_t new_size);

/* ---- look.c ---- */

void br_sim_tell(struct br_sim_node *node, const struct bruit_event *event);
void br_sim_trace(void *context, const struct bruit_trace_record *record);

#endif
