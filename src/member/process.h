/*
 * Which process stands behind a member's name. Like transition.h, this has no timer and calls no other part of the
 * engine.
 *
 * A process with link monitoring draws a number at its start: its run ID, the *life* in identifiers
 * (codec/life.h). Another number under the same name shows a restart, however quick it was. After an announced
 * restart the successor continues the old number if its disk has it (module/kv/restart_record.c). It never adopts a
 * number that other members report.
 *
 * Run IDs have no order, but incarnations do: a process takes its first one from the wall clock. So the table of
 * transitions discards all news of earlier processes, also at Serf agents. If the clock is behind, or the last
 * process was ahead, the new one refutes what it hears, as in memberlist (decision 97).
 *
 * Serf agents drop the run ID when they pass an alive on. The view then keeps the number
 * without the traits, until a complete copy or the member itself tells them again. If the member itself names no
 * run ID either, the view forgets the number too.
 */
#ifndef BR_MEMBER_PROCESS_H
#define BR_MEMBER_PROCESS_H

#include "member/core.h"

/* The ways to hear of a process. */
enum br_heard {
    BR_HEARD_ALIVE,     /* an alive with a new incarnation, by gossip or in a sync */
    BR_HEARD_COPY,      /* another copy of the alive that the view has */
    BR_HEARD_LATE_COPY, /* the same after a probe round, in which the member itself has told us its run ID */
    BR_HEARD_MEMBER,    /* the member's own ping, ack or hello, which may be a late one of an earlier process */
    BR_HEARD_VERDICT,   /* a failure or a leave message, which names the run ID that has ended */
};

/* How the process that we hear of relates to the one that the view has. */
enum br_kinship {
    BR_KIN_UNKNOWN,   /* one of the two has no number */
    BR_KIN_SAME,      /* the numbers are equal */
    BR_KIN_ANNOUNCED, /* they are equal, and the process has announced a restart that is news to us */
    BR_KIN_CONTINUED, /* they differ across an announced restart, as the successor has not taken the old number */
    BR_KIN_REPLACED,  /* they differ, and nothing was announced */
};

enum br_process_step {
    BR_PROCESS_KEEP,  /* the view stays as it is */
    BR_PROCESS_STORE, /* the view takes the life */
    BR_PROCESS_END,   /* the known process has ended, so the member fails; then the view takes the life */
    BR_PROCESS_DOUBT, /* the failure may be that of another process, and counts only as a suspicion */
};

enum br_kinship br_kinship_of(uint32_t known, uint32_t heard);
/* What follows from hearing `life` of another member: the table's answer, or KEEP if that would change nothing. */
enum br_process_step br_process_step(const struct br_core *core, uint32_t slot, enum br_heard heard,
                                     struct br_life life);

/* ---- what the view holds of others ---- */

/* Stores `life`. If the message had none, we keep the known traits only with `has_link`: an open link shows that
 * the same process still runs. */
void br_process_store(struct br_core *core, uint32_t slot, enum br_heard heard, struct br_life life, bool has_link);
/* Is an open link our only reason to believe the member's run ID? That is weak, because in a partial partition we
 * do not see the link close when its process ends. */
bool br_process_rests_on_link(const struct br_core *core, uint32_t slot);
/* Forgets the run ID of a failed or left member that returns. If its alive lacks the new ID and we kept the old,
 * we would see a second restart when the new one arrives. */
void br_process_forget(struct br_core *core, uint32_t slot);
/* The member has said on a link that it restarts. The alive that announces this may arrive only after its process
 * has ended. */
void br_process_expect_restart(struct br_core *core, uint32_t slot);
bool br_process_is_restarting(const struct br_core *core, uint32_t slot);
/* Does `heard` announce the restart of the process with the run ID `number`? */
bool br_process_is_last_word(uint32_t number, struct br_life heard);
/* Heartbeats carry no life, so the member's protocol version tells its traits. Returns true if they have changed. */
bool br_process_follow_version(struct br_core *core, uint32_t slot);
/* The member's run ID; 0 if it has none, or if a later alive has come without one. */
uint32_t br_process_number(const struct br_core *core, uint32_t slot);
/* The run ID in a message, as bruit_member.life shows it. */
uint32_t br_process_heard_number(const struct br_core *core, struct br_life heard);
/* Does the version of this known member say that it has a life and modules? */
bool br_process_is_bruit(const struct br_core *core, uint32_t slot);
/*
 * A live member is *unmet* if its version says that it has a life and modules, but only alives without them have
 * reached us. We then know neither which process it is, nor whether it has a store.
 */
bool br_process_is_unmet(const struct br_core *core, uint32_t slot);
/* The member itself tells `heard`. Is that a later process than the one whose alive we have? */
bool br_process_is_unproven(const struct br_core *core, uint32_t slot, struct br_life heard);
/* Do both have a number, and is that of `heard` not `number`? */
bool br_process_is_another(uint32_t number, struct br_life heard);
/* The member has left, and the leave message names the run ID `heard`, or 0. We mark that process as ended only if
 * the ID comes with its traits; a bare number is no proof. */
void br_process_note_goodbye(struct br_core *core, uint32_t slot, uint32_t heard);
/*
 * Does the member in `slot`, which must be known, still have the run ID `number`, or has another process replaced that
 * one? The result may also say that we cannot tell. This implements bruit_member_succession().
 */
enum bruit_succession br_process_succession(const struct br_core *core, uint32_t slot, uint32_t number);

/* ---- our own process ---- */

/* Sets our traits, and draws our number if `watches`. */
void br_process_begin(struct br_core *core, bool watches);
void br_process_set_own(struct br_core *core, struct br_life life);
/* Our life once we have announced a restart. */
struct br_life br_process_restarting(const struct br_core *core);
/* The highest protocol version that we announce at first. */
uint8_t br_process_version(const struct br_core *core, uint8_t plain);
/* The same for a later alive that tells `life`. */
uint8_t br_process_version_with(struct br_life life, uint8_t plain);
/* Does `known`, the life that another member has for us, have another number than ours, or none where we have one? */
bool br_process_is_mistaken(const struct br_core *core, uint32_t known);
/* Says in our life that our predecessor has announced its restart, and takes its `number` unless that is 0. */
void br_process_follow_restart(struct br_core *core, uint32_t number);
/*
 * Other members list us with `known`. If that says that our predecessor announced a restart, we set
 * BR_TRAIT_CONTINUED, so that a member that has missed the announcement does not take the restart for a failure.
 * Returns true if our life has changed, so that the others need a new alive.
 */
bool br_process_meet_announcement(struct br_core *core, uint32_t known);
/* The incarnation with which a process begins at config.wall_clock; 1 if that is unknown or implausible. */
uint32_t br_process_first_incarnation(uint64_t wall_clock);

#endif
