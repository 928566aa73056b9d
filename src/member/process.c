/* Which process stands behind a member's name; see process.h. */
#include "member/process.h"

#include "base/check.h"

/* Quarters of a second since the start of 2026 last for thirty years. */
#define INCARNATION_EPOCH (UINT64_C(1767225600) * BRUIT_SECOND)
#define INCARNATION_STEP (BRUIT_SECOND / 4)
/* We ignore a clock so far in the future that it would leave fewer incarnations than this for refutations. */
#define INCARNATIONS_SPARE (UINT32_C(1) << 28)

/*
 * Only an alive can prove a restart, because only an alive is ordered by an incarnation. We ignore a late copy of
 * one unless it shows a restart: by then the member itself has told us its run ID.
 */
#define KEEP BR_PROCESS_KEEP
#define STORE BR_PROCESS_STORE
#define END BR_PROCESS_END
#define DOUBT BR_PROCESS_DOUBT
/* clang-format off */
static const uint8_t process_rules[5][5] = {
    /*                       unknown same   announced continued replaced */
    [BR_HEARD_ALIVE] =     { STORE,  STORE, STORE,    STORE,    END   },
    [BR_HEARD_COPY] =      { STORE,  STORE, STORE,    STORE,    END   },
    [BR_HEARD_LATE_COPY] = { KEEP,   KEEP,  STORE,    STORE,    END   },
    [BR_HEARD_MEMBER] =    { STORE,  STORE, STORE,    STORE,    KEEP  },
    [BR_HEARD_VERDICT] =   { KEEP,   KEEP,  KEEP,     DOUBT,    DOUBT },
};
/* clang-format on */
#undef KEEP
#undef STORE
#undef END
#undef DOUBT

enum br_kinship br_kinship_of(uint32_t known, uint32_t heard)
{
    if (br_life_number(known) == 0 || br_life_number(heard) == 0)
        return BR_KIN_UNKNOWN;
    if (br_life_number(known) == br_life_number(heard))
        return heard & ~known & BR_TRAIT_RESTARTING ? BR_KIN_ANNOUNCED : BR_KIN_SAME;
    bool was_announced = known & BR_TRAIT_RESTARTING || heard & (BR_TRAIT_RESTARTING | BR_TRAIT_CONTINUED);
    return was_announced ? BR_KIN_CONTINUED : BR_KIN_REPLACED;
}

static enum br_process_step process_rule(enum br_heard heard, enum br_kinship kinship)
{
    BR_ASSERT_SLOW(heard <= BR_HEARD_VERDICT);
    BR_ASSERT_SLOW(kinship <= BR_KIN_REPLACED);
    return (enum br_process_step)process_rules[heard][kinship];
}

/* Does this message about the same process have traits that a relay of 0.7 has kept from us? */
static bool restores_traits(struct br_life known, struct br_life life)
{
    return known.word == life.word && (life.more & BR_MORE_KEPT & ~BR_MORE_OF_0_7 & ~known.more) != 0;
}

/*
 * Can this message add to what the view has? A second copy of an alive may supply a run ID that the first lacked,
 * but never corrects one. The exception is a suspect's announcement of a restart: the suspicion may have brought
 * that incarnation first, so that the announcement looks like a copy.
 */
static bool is_process_news(const struct br_core *core, uint32_t slot, enum br_heard heard, struct br_life life)
{
    struct br_life known = br_core_life(core, slot);
    bool is_copy = heard == BR_HEARD_COPY || heard == BR_HEARD_LATE_COPY;
    if (is_copy && core->view.state[slot] == BRUIT_SUSPECT)
        return br_kinship_of(core->view.life[slot], life.word) == BR_KIN_ANNOUNCED;
    if (br_process_rests_on_link(core, slot) && life.word & BR_TRAIT_LINKS)
        return true;
    if (is_copy)
        return life.word & BR_TRAIT_LINKS && (known.word == 0 || restores_traits(known, life));
    if (heard == BR_HEARD_MEMBER)
        return br_view_is_live(&core->view, slot) &&
               ((known.word ^ life.word) & (BR_TRAIT_LINKS | BR_TRAIT_LARGE_VALUES) ||
                known.more != (life.more & BR_MORE_KEPT) || (life.word == 0 && core->view.life[slot] != 0));
    return true;
}

enum br_process_step br_process_step(const struct br_core *core, uint32_t slot, enum br_heard heard,
                                     struct br_life life)
{
    BR_ASSERT_SLOW(br_view_is_known(&core->view, slot));
    if (core->life == 0 || slot == core->self || !is_process_news(core, slot, heard, life))
        return BR_PROCESS_KEEP;
    enum br_kinship kinship = br_kinship_of(core->view.life[slot], life.word);
    /* A failure that names a run ID is about another process, if we know that the member's present one has none. */
    if (heard == BR_HEARD_VERDICT && br_life_number(life.word) != 0 && br_core_watches(core) &&
        br_process_succession(core, slot, br_life_number(life.word)) == BRUIT_PROCESS_UNNUMBERED)
        kinship = BR_KIN_REPLACED;
    if (heard == BR_HEARD_LATE_COPY && restores_traits(br_core_life(core, slot), life))
        heard = BR_HEARD_COPY; /* a member to which we have no path never tells us its traits itself */
    enum br_process_step step = process_rule(heard, kinship);
    bool can_end = br_core_watches(core) && br_view_is_live(&core->view, slot);
    return step == BR_PROCESS_END && !can_end ? BR_PROCESS_STORE : step;
}

/* ---- what the view holds of others ---- */

static void hold_life(struct br_core *core, uint32_t slot, uint32_t word, uint32_t more)
{
    BR_ASSERT(slot != core->self);
    if (word & ~core->view.life[slot] & BR_TRAIT_RESTARTING && br_view_is_live(&core->view, slot))
        BR_TRACE(&core->tracer, restart_announced, .node = br_core_name(core, slot));
    br_view_set_life(&core->view, slot, word);
    core->view.more[slot] = (uint16_t)(more & BR_MORE_KEPT);
    core->more_heard |= core->view.more[slot];
}

/*
 * One message without a run ID may have been relayed by Serf, or be a late one of an earlier process. So we drop
 * only the traits. If the member itself then names no run ID, it now runs Serf or memberlist: we drop the number
 * too, and any announced restart.
 */
static uint32_t life_after_none(uint32_t known, enum br_heard heard)
{
    bool is_in_doubt = !(known & BR_TRAIT_LINKS);
    return is_in_doubt && heard == BR_HEARD_MEMBER ? 0 : known & (~BR_TRAITS | BR_TRAIT_RESTARTING);
}

void br_process_store(struct br_core *core, uint32_t slot, enum br_heard heard, struct br_life life, bool has_link)
{
    if (core->life == 0 || slot == core->self)
        return;
    /* A relay of 0.7 drops newer bits of `more`. An equal word names the same process, so we keep those bits. */
    bool is_relayed = life.word == core->view.life[slot] && br_life_number(life.word) != 0 && heard != BR_HEARD_MEMBER;
    uint32_t kept = is_relayed ? core->view.more[slot] & ~BR_MORE_OF_0_7 : 0;
    if (life.word & BR_TRAIT_LINKS)
        hold_life(core, slot, life.word, life.more | kept);
    else if (life.word & BR_TRAIT_RESTARTING)
        br_process_expect_restart(core, slot);
    else if (!has_link)
        hold_life(core, slot, life_after_none(core->view.life[slot], heard), 0);
    else if (core->view.life[slot] & BR_TRAIT_LINKS)
        core->view.more[slot] |= BR_MORE_RESTS_ON_LINK;
}

bool br_process_rests_on_link(const struct br_core *core, uint32_t slot)
{
    return br_view_is_live(&core->view, slot) && core->view.more[slot] & BR_MORE_RESTS_ON_LINK;
}

void br_process_forget(struct br_core *core, uint32_t slot)
{
    uint32_t held = core->view.life[slot];
    if (slot == core->self)
        return;
    if (br_life_number(held) != 0)
        hold_life(core, slot, 0, 0);
    else if (held & BR_TRAIT_RESTARTING) /* Serf relays the announcement without the number. */
        hold_life(core, slot, held & ~(uint32_t)BR_TRAIT_RESTARTING, core->view.more[slot]);
}

void br_process_expect_restart(struct br_core *core, uint32_t slot)
{
    hold_life(core, slot, (core->view.life[slot] & ~(uint32_t)BR_TRAIT_WATCH) | BR_TRAIT_RESTARTING,
              core->view.more[slot]);
}

bool br_process_is_restarting(const struct br_core *core, uint32_t slot)
{
    BR_ASSERT_SLOW(br_view_is_known(&core->view, slot));
    return (slot == core->self ? core->life : core->view.life[slot]) & BR_TRAIT_RESTARTING;
}

bool br_process_is_last_word(uint32_t number, struct br_life heard)
{
    return heard.word & BR_TRAIT_RESTARTING && !br_process_is_another(number, heard);
}

bool br_process_follow_version(struct br_core *core, uint32_t slot)
{
    bool is_bruit = br_core_version(core, slot, BR_VSN_PMAX) >= BR_VERSION_BRUIT;
    uint32_t word = is_bruit ? BR_TRAIT_LINKS : 0, more = is_bruit ? BR_MORE_BRUIT : 0;
    if (core->life == 0 || slot == core->self ||
        (((core->view.life[slot] ^ word) & BR_TRAIT_LINKS) == 0 &&
         ((core->view.more[slot] ^ more) & BR_MORE_BRUIT) == 0))
        return false;
    hold_life(core, slot, word, more);
    return true;
}

uint32_t br_process_number(const struct br_core *core, uint32_t slot)
{
    BR_ASSERT_SLOW(slot == core->self || br_view_is_known(&core->view, slot));
    return br_life_number(br_core_life(core, slot).word);
}

uint32_t br_process_heard_number(const struct br_core *core, struct br_life heard)
{
    return br_core_watches(core) ? br_life_number(heard.word) : 0;
}

bool br_process_is_bruit(const struct br_core *core, uint32_t slot)
{
    uint8_t version = br_core_version(core, slot, BR_VSN_PMAX);
    return version == BR_VERSION_BRUIT || version == BR_VERSION_RESTARTING;
}

bool br_process_is_unmet(const struct br_core *core, uint32_t slot)
{
    BR_ASSERT_SLOW(br_view_is_known(&core->view, slot));
    return br_core_keeps_lives(core) && slot != core->self && br_view_is_live(&core->view, slot) &&
           !(core->view.life[slot] & BR_TRAIT_LINKS) && br_core_version(core, slot, BR_VSN_PMAX) == BR_VERSION_BRUIT;
}

bool br_process_is_unproven(const struct br_core *core, uint32_t slot, struct br_life heard)
{
    uint32_t known = core->view.life[slot];
    enum br_kinship kinship = br_kinship_of(known, heard.word);
    if (heard.word & BR_TRAIT_RESTARTING)
        return false;
    if (!(known & BR_TRAIT_RESTARTING)) /* We may have missed the announcement. */
        return kinship == BR_KIN_REPLACED || kinship == BR_KIN_CONTINUED;
    /* A successor without link monitoring never sets BR_TRAIT_CONTINUED. We recognise it by links without a run
     * ID. */
    return heard.word & BR_TRAIT_CONTINUED || (heard.word & BR_TRAIT_LINKS && br_life_number(heard.word) == 0);
}

bool br_process_is_another(uint32_t number, struct br_life heard)
{
    return number != 0 && br_life_number(heard.word) != 0 && br_life_number(heard.word) != number;
}

void br_process_note_goodbye(struct br_core *core, uint32_t slot, uint32_t heard)
{
    BR_ASSERT(core->view.state[slot] == BRUIT_LEFT);
    uint32_t held = br_life_number(slot == core->self ? core->life : core->view.life[slot]);
    bool is_proof = heard & BR_TRAIT_LINKS;
    core->view.is_life_over[slot] |= br_core_watches(core) && is_proof && held != 0 && held == br_life_number(heard);
}

enum bruit_succession br_process_succession(const struct br_core *core, uint32_t slot, uint32_t number)
{
    BR_ASSERT_SLOW(br_view_is_known(&core->view, slot));
    uint32_t held = slot == core->self ? core->life : core->view.life[slot];
    if (number == 0 || !br_core_watches(core))
        return BRUIT_PROCESS_UNNUMBERED;
    if (br_process_number(core, slot) != 0)
        return br_life_number(held) == number ? BRUIT_PROCESS_SAME : BRUIT_PROCESS_REPLACED;
    bool is_told = held & BR_TRAIT_LINKS || (core->view.has_answered[slot] && br_life_number(held) == 0);
    return is_told ? BRUIT_PROCESS_UNNUMBERED : BRUIT_PROCESS_UNKNOWN;
}

/* ---- our own process ---- */

void br_process_begin(struct br_core *core, bool watches)
{
    struct br_rng rng;
    BR_ASSERT(core->life == 0);
    core->more = BR_MORE_BRUIT | BR_MORE_ZONES | BR_MORE_DIGESTS | BR_MORE_COPIES;
    if (!watches)
        return;
    core->more |= br_core_watches_silence(core) ? BR_MORE_TREE : 0;
    br_rng_init(&rng, core->config.seed ^ core->now, "life"); /* A program may use one seed for every start. */
    core->life = (1 + br_rng_below(&rng, BR_LIFE_NUMBER_MAX)) << 8 | BR_TRAIT_LINKS | BR_TRAIT_WATCH;
}

void br_process_set_own(struct br_core *core, struct br_life life)
{
    BR_ASSERT(br_life_number(life.word) == br_life_number(core->life));
    if (core->life & BR_TRAIT_LINKS) /* Without links, br_core_own_life() has left `more` out of `life`. */
        core->more = life.more;
    core->life = life.word;
}

struct br_life br_process_restarting(const struct br_core *core)
{
    struct br_life life = br_core_own_life(core);
    life.word = (life.word & ~(uint32_t)BR_TRAIT_WATCH) | BR_TRAIT_RESTARTING;
    return life;
}

uint8_t br_process_version(const struct br_core *core, uint8_t plain)
{
    BR_ASSERT(plain < BR_VERSION_BRUIT);
    return core->life == 0 ? plain : BR_VERSION_BRUIT;
}

uint8_t br_process_version_with(struct br_life life, uint8_t plain)
{
    return life.word & BR_TRAIT_RESTARTING ? BR_VERSION_RESTARTING : plain;
}

bool br_process_is_mistaken(const struct br_core *core, uint32_t known)
{
    /* A relay that drops the run ID drops the traits too. So links without a run ID describe a process without
     * link monitoring. */
    bool is_complete = br_life_number(known) != 0 || known & BR_TRAIT_LINKS;
    return is_complete && br_life_number(known) != br_life_number(core->life);
}

void br_process_follow_restart(struct br_core *core, uint32_t number)
{
    BR_ASSERT(number <= BR_LIFE_NUMBER_MAX);
    if (br_core_watches(core))
        core->life = (number != 0 ? number << 8 | (core->life & BR_TRAITS) : core->life) | BR_TRAIT_CONTINUED;
}

bool br_process_meet_announcement(struct br_core *core, uint32_t known)
{
    if (!br_core_watches(core) || !(known & BR_TRAIT_RESTARTING) ||
        core->life & (BR_TRAIT_RESTARTING | BR_TRAIT_CONTINUED))
        return false;
    br_process_follow_restart(core, 0);
    return true;
}

uint32_t br_process_first_incarnation(uint64_t wall_clock)
{
    uint64_t steps = wall_clock < INCARNATION_EPOCH ? 0 : (wall_clock - INCARNATION_EPOCH) / INCARNATION_STEP;
    return steps < UINT32_MAX - INCARNATIONS_SPARE ? (uint32_t)steps + 1 : 1;
}
