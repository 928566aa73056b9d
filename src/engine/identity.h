/*
 * Keeps addresses apart from identities: an address may go to a member of another cluster at any time, and a name may
 * come back at another address. docs/internals/decisions/0030-seeds-and-identity.md gives the reasons.
 *
 *     identity/look.c        asks an address for its members without telling ours; screens the states that others send
 *     identity/datacenter.c  refuses the states of another datacenter
 *     identity/name.c        waits while the cluster holds our name for another address
 *     identity/sources.c     keeps a member without a secret among private addresses
 *
 * A *look* is a push/pull with an empty state. Every peer answers it with its own state, and merges and logs nothing.
 */
#ifndef BR_ENGINE_IDENTITY_H
#define BR_ENGINE_IDENTITY_H

#include "codec/heartbeat.h"
#include "codec/pushpull.h"

#include <bruit/config.h>
#include <bruit/sources.h>

struct bruit_engine;
struct br_stream;
struct br_their_state;

/* A member in a fixed size. */
struct br_identity {
    uint64_t name;          /* a hash */
    struct bruit_addr addr; /* advertised, IPv4 in 4 bytes; size 0: nobody */
};

/* For bruit_address_evidence(). The engine decides nothing by it. */
struct br_address_evidence {
    struct bruit_addr peer, claimed;
    uint32_t accusations; /* since the last ping from another host */
    bool was_pinged;      /* ever, by another host */
};

/* A restart or a pause earns a member one accusation, and pings then follow. */
#define BR_ACCUSATIONS_UNREACHED 2

enum br_look_reason {
    BR_LOOK_RECONNECT, /* a sync follows */
    BR_LOOK_JOIN,      /* the join of a target follows */
    BR_LOOK_SEED,      /* seeds.c decides */
    BR_LOOK_ATTEMPT,   /* search/attempts.c decides */
    BR_LOOK_RIVAL,     /* does the other member of our name live? */
    BR_LOOK_STOP,      /* stop/dials.c decides */
    BR_LOOK_PORT,      /* stop/ports.c decides */
    BR_LOOK_DRIVER,    /* on_answer() decides: golang/memberlist */
};
#define BR_LOOK_REASON_COUNT (BR_LOOK_DRIVER + 1)

struct br_look {
    struct br_identity expected; /* nobody: any member may answer */
    uint32_t request;            /* JOIN: the request and the target's place in it */
    uint32_t index;              /* ATTEMPT and STOP: its number; PORT: the slot */
    uint32_t flags;              /* ATTEMPT: of the join; STOP: 1 for a seed */
    uint8_t reason;              /* enum br_look_reason */
    /* Only for BR_LOOK_DRIVER: br_look_read() calls it with the peer's state, unless another member has answered. */
    void (*on_answer)(const struct br_stream *stream, const struct br_their_state *state);
    /* From the answer: */
    bool has_news; /* they know a live member that we do not, or do not know us */
    bool lists_us; /* they list our name as live */
    struct br_identity answerer;
};

/* What a push/pull says of the member with our name. */
struct br_own_entry {
    struct bruit_addr holder; /* unless its address is ours, in our form; else size 0 */
    uint8_t state;            /* enum br_entry_state */
    bool is_listed;
    bool is_restarting;
};

/* A state that is all there: a push/pull, whose header the stream has, or with heartbeats one of ours. */
struct br_their_state {
    struct bruit_bytes body;
    const struct br_heartbeat_header *heartbeats; /* NULL: a push/pull */
    bool join;
};

struct br_datacenter {
    uint8_t name[BRUIT_DATACENTER_MAX];
    uint8_t size;
    bruit_time until; /* BRUIT_NEVER: it was given to us; else it is adopted until then */
};

struct br_name_wait {
    bruit_time since;          /* BRUIT_NEVER: our name is not held elsewhere */
    bruit_time retry_at;       /* likewise */
    struct bruit_addr former;  /* from which we have moved; empty once an answer shows another holder */
    uint8_t free_answers;      /* in a row */
    bool has_live_holder;      /* in the latest answer */
    bool has_holder_announced; /* a restart, in the same answer */
    bool is_lost;              /* by a vote, and no answer has shown it free since */
    bool is_logged;
    bool is_looking;  /* at a rival */
    bool is_outvoted; /* the name is lost if that look finds the rival */
};

/* ---- identity/look.c ---- */

struct br_identity br_identity_of(struct bruit_bytes name, const struct bruit_addr *addr);

/* The most bytes of br_look_write(). */
#define BR_EMPTY_STATE_SIZE_MAX 192
/* Writes a state without members: the request of a look, and the answer to a sync that was meant for somebody else. */
void br_look_write(const struct bruit_engine *engine, struct br_writer *w);
/* Reads the answer to a look into stream->look, and ends the stream. */
void br_look_read(struct bruit_engine *engine, struct br_stream *stream, const struct br_their_state *state);
/* Acts on the end of a look. `error` is 0 if the expected member has answered. */
void br_look_ended(struct bruit_engine *engine, const struct br_stream *stream, int error, struct bruit_bytes text);
/* Was this sync of theirs meant for another member, which had our address before us? */
bool br_look_is_misaddressed(const struct bruit_engine *engine, const struct br_stream *stream,
                             const struct br_their_state *state);

/* ---- identity/datacenter.c ---- */

void br_datacenter_init(struct bruit_engine *engine, struct bruit_bytes name);

/* What our states say of our datacenter: seconds for which it holds (u16, 0: given), and its name. Empty: none. */
#define BR_DATACENTER_MARK_MAX (2 + BRUIT_DATACENTER_MAX)
struct bruit_bytes br_datacenter_mark(const struct bruit_engine *engine, uint8_t buffer[BR_DATACENTER_MARK_MAX]);

/* False, with a sentence in `why`, if the state is of another datacenter. */
#define BR_DATACENTER_WHY_MAX 256
bool br_datacenter_admits(const struct bruit_engine *engine, const struct br_their_state *state,
                          char why[BR_DATACENTER_WHY_MAX]);
/* Is this a sentence of br_datacenter_admits(), ours or a peer's? */
bool br_datacenter_is_refusal(struct bruit_bytes why);
/* A member that was given no datacenter takes that of a state which it has merged. */
void br_datacenter_adopt(struct bruit_engine *engine, const struct br_their_state *state);

/* ---- identity/name.c ---- */

void br_name_init(struct bruit_engine *engine);
/* Fills `own` if this entry of a push/pull has our name. */
void br_name_note_entry(const struct bruit_engine *engine, struct br_own_entry *own, const struct br_entry *entry);
/* Does the entry show a live member of our name at another address? */
bool br_name_lists_namesake(const struct bruit_engine *engine, const struct br_own_entry *own);
/* False if this state could cost us the name, and with it data that no other member has. */
bool br_name_admits(const struct bruit_engine *engine, const struct br_stream *stream);
/* We have merged the answer to a sync or join of ours. */
void br_name_answered(struct bruit_engine *engine, const struct bruit_addr *peer, const struct br_own_entry *own);
/* Another address claims our name. Modules are told once the member there has answered. */
void br_name_claimed(struct bruit_engine *engine, const struct bruit_addr *rival);
void br_name_rival_seen(struct bruit_engine *engine, const struct bruit_addr *rival, bool lives);
/* Does the cluster know another, live member by our name? Our goodbye would then remove that one. */
bool br_name_is_anothers(const struct bruit_engine *engine);
void br_name_tick(struct bruit_engine *engine);

/* These collect struct br_address_evidence: from each state, and from each ping by datagram. */
void br_look_note_sender(struct bruit_engine *engine, const struct br_stream *stream,
                         const struct br_their_state *state);
void br_name_note_ping(struct bruit_engine *engine, struct bruit_bytes target);

/* ---- sources.c: whom a member without a secret talks with ---- */

struct br_sources {
    bool is_limited; /* the driver has switched the rule on */
    uint32_t opened_count;
    struct bruit_cidr *opened; /* owned; NULL if there are none */
    bruit_is_own_fn is_own;
    void *context;
    bruit_time quiet_until; /* a scanner must not fill the log, so refusals before this time are only counted */
};

/* bruit_sources_admit() for the packet path, where an engine without the rule makes no call. */
#define BR_SOURCES_ADMIT(engine, addr) (!(engine)->sources.is_limited || bruit_sources_admit(engine, addr))

/* Under which reason the engine counts an address that the rule has refused. */
enum bruit_drop br_sources_reason(const struct bruit_engine *engine);

void br_sources_fini(struct bruit_engine *engine);

#endif
