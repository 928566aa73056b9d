/*
 * The state that all parts of one engine share.
 *
 * It has the configuration, the time of the current input, memory, trace, counters, and the two member tables: the
 * roster (identities) and the view (states). detect/, spread/ and module/ each have a pointer to it and do not know
 * each other.
 */
#ifndef BR_MEMBER_CORE_H
#define BR_MEMBER_CORE_H

#include "base/alloc.h"
#include "base/rng.h"
#include "base/trace.h"
#include "member/counters.h"
#include "member/items.h"
#include "member/pulse.h"
#include "member/roster.h"
#include "member/view.h"

#include <bruit/config.h>
#include <bruit/stats.h>

struct br_core {
    struct bruit_config config; /* a copy; what it points to lives as long as the engine */
    const struct bruit_env *env; /* NULL without an engine */
    struct br_alloc alloc;
    struct br_tracer tracer;
    struct bruit_stats stats;
    struct br_roster *roster; /* our own, or shared with the other engines of a simulation */
    struct br_view view;
    struct br_pulse pulse; /* these two with heartbeats only */
    struct br_items items;
    bruit_time now;       /* of the input at hand; never decreases */
    uint32_t self;        /* our own slot in the view; stays ours even after we left */
    uint32_t incarnation; /* the highest number we ever used for ourselves */
    uint32_t life;        /* our own (codec/life.h); 0: we neither keep nor pass on those of others */
    uint32_t more;        /* our further traits, which we tell only beside a life */
    uint16_t more_heard;  /* all further traits that any other member has had */
    uint8_t capabilities; /* of our own modules; 0: it does not matter who else runs bruit */
    bool leaving;         /* we said goodbye: news that we are alive is not ours any more */
    bool is_address_gone; /* the host lacks ours at present, whether or not the program has given it up */
    struct br_counters counters;
};

/* The fragment and the name behind a slot: who that member is. The slot must be in use. */
static inline const struct br_fragment *br_core_fragment(const struct br_core *core, uint32_t slot);
static inline struct bruit_bytes br_core_name(const struct br_core *core, uint32_t slot);

/* The socket address of a member: IPv4 in 4 bytes whatever it advertises. */
struct bruit_addr br_core_addr(const struct br_core *core, uint32_t slot);

/* bruit_member_get() for a known member. */
int br_core_describe(const struct br_core *core, bruit_node node, struct bruit_member *out);

/* One of the six version bytes of a member (enum br_vsn_index). */
static inline uint8_t br_core_version(const struct br_core *core, uint32_t slot, unsigned index);

/* Do we have a life? Otherwise we neither keep nor pass on those of others. */
static inline bool br_core_keeps_lives(const struct br_core *core);
/* The life of a member, and our own, as we tell them; zeros if we tell none. */
static inline struct br_life br_core_life(const struct br_core *core, uint32_t slot);
static inline struct br_life br_core_own_life(const struct br_core *core);
/* Would we tell exactly this of the member? */
static inline bool br_core_tells_life(const struct br_core *core, uint32_t slot, struct br_life life);
/* The "Cause" that goes with an accusation of a member, or 0. */
static inline uint8_t br_core_cause(const struct br_core *core, uint32_t slot);
/* Do we take part in watching, or did we until we began to leave or restart? */
static inline bool br_core_watches(const struct br_core *core);

static inline void br_core_drop(struct br_core *core, enum bruit_drop reason);

/* ---- bodies ---- */

static inline const struct br_fragment *br_core_fragment(const struct br_core *core, uint32_t slot)
{
    return br_roster_fragment(core->roster, core->view.record[slot]);
}

static inline struct bruit_bytes br_core_name(const struct br_core *core, uint32_t slot)
{
    return br_fragment_name(br_core_fragment(core, slot));
}

static inline uint8_t br_core_version(const struct br_core *core, uint32_t slot, unsigned index)
{
    return br_fragment_vsn(br_core_fragment(core, slot)).data[index];
}

static inline bool br_core_keeps_lives(const struct br_core *core)
{
    return core->life != 0;
}

static inline struct br_life br_core_own_life(const struct br_core *core)
{
    return (struct br_life){core->life, core->life & BR_TRAIT_LINKS ? core->more : 0};
}

static inline struct br_life br_core_life(const struct br_core *core, uint32_t slot)
{
    if (core->life == 0 || slot == core->self)
        return br_core_own_life(core);
    if (!(core->view.life[slot] & BR_TRAIT_LINKS))
        return (struct br_life){0};
    return (struct br_life){core->view.life[slot], core->view.more[slot] & BR_MORE_KEPT};
}

static inline bool br_core_tells_life(const struct br_core *core, uint32_t slot, struct br_life life)
{
    struct br_life ours = br_core_life(core, slot);
    return core->life == 0 || (ours.word == life.word && ours.more == life.more);
}

static inline uint8_t br_core_cause(const struct br_core *core, uint32_t slot)
{
    return br_core_watches(core) ? br_cause_on_wire(core->view.cause[slot]) : 0;
}

/* The life that a verdict about this member names; 0 unless the verdict comes from an examination. */
static inline uint32_t br_core_examined_life(const struct br_core *core, uint32_t slot)
{
    return br_cause_is_examined(br_core_cause(core, slot)) ? core->view.life[slot] : 0;
}

/* The life that has said goodbye, or 0. The one in the view alone is no proof: it may be a later one. */
static inline uint32_t br_core_goodbye_life(const struct br_core *core, uint32_t slot)
{
    if (!br_view_is_known(&core->view, slot) || core->view.state[slot] != BRUIT_LEFT || !core->view.is_life_over[slot])
        return 0;
    return slot == core->self ? core->life : core->view.life[slot];
}

static inline bool br_core_watches(const struct br_core *core)
{
    return br_life_number(core->life) != 0;
}

/*
 * "Life" in a goodbye that we send. Without proof it is the bare number of the life that we take for left, as a sync
 * would tell it. That proves nothing either, but lets others see that it is not about the process that they know.
 */
static inline uint32_t br_core_life_in_goodbye(const struct br_core *core, uint32_t slot)
{
    if (!br_core_watches(core) || !br_view_is_known(&core->view, slot) || core->view.state[slot] != BRUIT_LEFT)
        return 0;
    uint32_t proven = br_core_goodbye_life(core, slot);
    return proven != 0 ? proven | BR_TRAIT_LINKS : br_core_life(core, slot).word & ~BR_TRAITS;
}

static inline void br_core_drop(struct br_core *core, enum bruit_drop reason)
{
    core->stats.drops[reason]++;
}

/* May confirmations act on silence? Otherwise they only prove crashes. In an uplink tree, the root judges silence. */
static inline bool br_core_watches_silence(const struct br_core *core)
{
    return core->config.watch != BRUIT_WATCH_CRASHES && !core->view.uplinks.is_tree;
}

#endif
