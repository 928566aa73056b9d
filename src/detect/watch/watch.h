/*
 * Link monitoring, *watching* in identifiers: failure detection by evidence, beside SWIM
 * (docs/internals/decisions/0024-watching.md).
 *
 * Each member keeps watch links with the next two members on a ring, so it has four watchers. The end of a link,
 * or a failed probe, is only a *hint*. The watcher then confirms the failure with pings and connections, which is
 * an *exam*. It asks indirect probers, the *witnesses*, to do the same. If they do not answer, it runs a quorum
 * check, the *roll call*, to learn whether it is in the minority of a partition, or *cut off*. Members that do not
 * answer that check are *absent*. A *verdict* declares a member failed.
 *
 *     ring.c             whom we watch; hints; pings that find a healed partition; what is sent
 *     confirm.c          confirms a failure, as watcher and as indirect prober
 *     indirect_probes.c  chooses and asks the indirect probers
 *     evidence.c         what the evidence proves
 *     failure_log.c      passes failures on until they are received
 *     quorum_check.c     the quorum check
 *     minority.c         what a member does without a majority
 *     restarts.c         waits for announced restarts
 *     tree.h             what takes the place of confirmations where the network is no full mesh
 *     message.c          the bytes
 *     verify.c           the whole-structure check
 *
 * Nothing here changes the state of a member. After each input, the engine carries out br_watch_next_act().
 * At rest there is no timer, except for the ping of BRUIT_WATCH_FAST.
 */
#ifndef BR_DETECT_WATCH_WATCH_H
#define BR_DETECT_WATCH_WATCH_H

#include "base/ring.h"
#include "base/token_bucket.h"
#include "detect/watch/message.h"
#include "detect/watch/tree.h"
#include "link/link.h"
#include "member/send.h"

#define BR_PROBERS 5
/* For how many watchers at a time we probe one member. A member has four watchers. */
#define BR_ASKERS_MAX 6
#define BR_CONFIRMS_MAX 256
/* The window follows the round trips of so many probes. With fewer, it would often forget a distant zone. */
#define BR_ROUND_TRIPS_KEPT 8
#define BR_WATCH_DIALS_MAX 160 /* open at once; processes commonly have 1,024 descriptors */

/* Our connection to the subject of a confirmation. */
enum br_confirm_dial { BR_CONFIRM_NO_DIAL, BR_CONFIRM_DIALLING, BR_CONFIRM_OPEN };

struct br_confirm {
    bruit_time started;      /* reset when we turn from indirect prober into watcher */
    bruit_time silent_since; /* not counting the time in which we were stalled */
    bruit_time lead;         /* added to the window, if the hint came before any silence was noticed */
    bruit_time step_at;
    bruit_time ends; /* when we give up without a result */
    bruit_time dial_at;
    bruit_time asked_at;   /* when the witnesses were chosen; 0: not yet */
    bruit_time refused_at; /* the first refusal since a connection did anything else; or 0 */
    uint32_t slot;         /* 0: the examination is over */
    uint32_t number;
    uint32_t steps;
    uint32_t relay_place; /* of the next relay, in the order of the view */
    uint32_t roll;        /* the number of the quorum check after which the witnesses were chosen */
    struct br_watch_prober {
        bruit_time asked_at; /* for the first time */
        bruit_time reported_at;
        bruit_time silence;
        uint32_t slot;
        uint8_t finding;
    } witnesses[BR_PROBERS];
    struct br_asker {
        uint32_t slot;
        uint32_t number;
    } askers[BR_ASKERS_MAX];
    uint8_t witness_count;
    uint8_t asker_count;
    uint8_t evidence; /* enum bruit_evidence */
    uint8_t dial;     /* enum br_confirm_dial */
    uint8_t redials;
    bool is_ours; /* we decide; otherwise we only probe for other watchers */
    bool has_dialled;
    bool has_report;
    bool is_slow;         /* the first report took longer than a connection may */
    bool doubts_old_word; /* we or an asker have a sign of a crash: only the ack of a later ping counts */
};

enum br_quorum_stage {
    BR_QUORUM_IDLE,
    BR_QUORUM_SAMPLE,
    BR_QUORUM_ALL,
    BR_QUORUM_MAJORITY,
    BR_QUORUM_SHARE,
    BR_QUORUM_LISTEN,
    BR_QUORUM_CHECK,
};

struct br_quorum_check {
    bruit_time started;
    bruit_time step_at;
    bruit_time open_until;     /* until then, we wait for answers through relays */
    bruit_time deferred_until; /* until then, we leave the quorum check to `caller` */
    bruit_time rest_until;     /* no new check before this */
    bruit_time fail_at;        /* in a minority: when the absent fail; else BRUIT_NEVER */
    bruit_time sparse_at;      /* when we begin an uplink tree, unless `bridged` answers us directly; or 0 */
    uint32_t bridged;
    uint8_t *marks; /* by slot: quorum.h */
    uint32_t mark_capacity;
    uint32_t caller; /* the member that we defer to; of several, the last one that was no suspect */
    uint32_t number;
    uint32_t passes;
    uint32_t cursor;       /* the slot at which this pass goes on */
    uint32_t dial_cursor;  /* the same for connections */
    uint32_t relay;        /* the member that has relayed last */
    uint32_t first_relay;  /* `relay` at the beginning of this round of turns */
    uint8_t stage;         /* enum br_quorum_stage */
    bool is_follower;      /* we check only to learn whether we are in the minority */
    bool is_leader;        /* we check for our whole side of a large cluster */
    uint32_t late_answers; /* members that have missed the first ping of our call as a leader */
};

#define BR_FAILURE_TARGETS 3 /* both successors, and a random member */

struct br_failure_log {
    struct br_ring entries; /* failure_log.c */
    bruit_time resend_at;
    uint32_t first; /* the number of the first entry */
    struct br_failure_target {
        uint32_t slot;
        uint32_t received; /* the target has the entries before this number */
        uint8_t tries;
        bool is_owed;
    } targets[BR_FAILURE_TARGETS];
};

enum br_watch_act_kind {
    BR_WATCH_DIAL,        /* ping `slot` over a stream; report to br_watch_dial_opened() and _ended() */
    BR_WATCH_SUSPECT,     /* `slot` is silent, and shall get the chance to refute that */
    BR_WATCH_OVERDUE,     /* the same, for the shortest suspicion at most: it is not back from its restart */
    BR_WATCH_TELL,        /* tell `witness` that `slot` is suspected */
    BR_WATCH_DECLARE,     /* `slot` is dead, for `cause` */
    BR_WATCH_MOVED,       /* `slot` is dead at the address that we know, and others reach its name elsewhere */
    BR_WATCH_SYNC,        /* `slot` can be reached again */
    BR_WATCH_COMPARE,     /* `slot`, our uplink, may list other members than we do */
    BR_WATCH_ASK_SEEDS,   /* give `slot` and `number` to br_watch_ping_through(), with our seeds as relays */
    BR_WATCH_ABSENCE,     /* BRUIT_EVIDENCE_ABSENT has changed for some members: see br_watch_next_absence() */
    BR_WATCH_FAIL_ABSENT, /* we list the absent as failed, and do not gossip that */
};

struct br_watch_act {
    bruit_time until; /* DIAL */
    uint32_t slot;
    uint32_t number;  /* DIAL, ASK_SEEDS */
    uint32_t witness; /* TELL */
    uint8_t kind;     /* enum br_watch_act_kind */
    uint8_t cause;
    bool is_private; /* DECLARE: the engine records the failure, and does not gossip it */
};

struct br_count_keeper;

struct br_watch {
    struct br_core *core;
    struct br_links *links;
    const struct br_count_keeper *keeper; /* the status module, or NULL */
    const void *keeper_state;
    struct br_rng rng;
    bruit_time window;                           /* window_min, or more on slow links */
    bruit_time window_min;                       /* from the settings */
    bruit_time round_trips[BR_ROUND_TRIPS_KEPT]; /* the latest first */
    bruit_time step;                             /* between two pings of a confirmation */
    bruit_time deadline;                         /* no timer is earlier */
    uint32_t seq;                                /* our pings have this number plus the slot of their target */
    uint32_t last_number;
    uint32_t dials;

    uint32_t successors[2];
    bruit_time relink_at;
    bruit_time second_at; /* when the link with the second successor is dialled */
    bruit_time beat_at;   /* the next ping of BRUIT_WATCH_FAST */
    uint32_t beaten;      /* the member that has not answered the last such ping */
    bruit_time recall_at;
    bruit_time recall_until;
    uint32_t recall_turn;
    uint32_t returner;      /* the member that has last come back to us after it was unreachable */
    uint8_t returner_syncs; /* that we still owe it */
    bruit_time sync_after;
    bruit_time crash_until; /* a link was closed: until then, a refused connection also counts as a crash */

    struct br_confirm *exams;
    uint32_t exam_count;
    uint32_t exam_capacity;
    struct br_token_bucket asks; /* limits the indirect probes that others may ask of us */
    struct br_quorum_check roll;
    struct br_failure_log log;
    struct br_tree tree;
    struct br_ring restarts; /* restarts.c */

    struct br_ring acts;  /* struct br_watch_act */
    struct br_ring sends; /* struct br_send */
};

void br_watch_init(struct br_watch *w, struct br_core *core, struct br_links *links);
void br_watch_fini(struct br_watch *w);
/* We leave or restart: ends the links with a bye, and declares no member failed any more. */
void br_watch_stop(struct br_watch *w, bool restarts);

static inline bool br_watch_is_on(const struct br_watch *w)
{
    return br_has_own_trait(w->core, BRUIT_TRAIT_WATCHING) && !w->core->leaving;
}

static inline bool br_watch_is_absent(const struct br_watch *w, uint32_t slot)
{
    return br_cause_evidence(w->core->view.cause[slot]) & BRUIT_EVIDENCE_ABSENT;
}

/* Do we know that we are a minority? That lasts after the absent have failed, when the view alone looks whole. */
bool br_watch_is_minority(const struct br_watch *w);
/* In a minority, repeats the quorum check if most of the members that count are no longer absent. */
void br_watch_review_cut(struct br_watch *w);

/* Is this another live member that takes part in link monitoring? */
bool br_watch_takes_part(const struct br_watch *w, uint32_t slot);
/* The window for a member: ours, doubled as often as it asks, up to the shortest suspicion. */
bruit_time br_watch_window_for(const struct br_watch *w, unsigned doublings);

/* ---- inputs ---- */

void br_watch_member_changed(struct br_watch *w, uint32_t slot);
/* Link monitoring, ours or another member's, has declared this member failed. We pass that on. */
void br_watch_failure_taken(struct br_watch *w, uint32_t slot, struct bruit_bytes accuser);

/* Pings another member, unless the queue is full. Its ack comes to br_watch_ack(). */
void br_watch_ping(struct br_watch *w, uint32_t slot);
/*
 * Should the engine ignore an alive message of this member? If it has just been found crashed, the message may
 * have been sent before the crash. We then return true and ping it, also through `relay` unless that is 0. Once it
 * has answered, its alive messages count again.
 */
bool br_watch_doubts_alive(struct br_watch *w, uint32_t slot, uint32_t relay);
/* Queues a ping whose ack is for another part of the engine (member/ping.h). That works without watching too. */
void br_watch_ping_as(struct br_watch *w, uint32_t slot, uint32_t seq);
/* A sign that a member may have failed, which we then confirm. `evidence` is BRUIT_EVIDENCE_CLOSED or 0, and `why`
 * is for the trace. */
void br_watch_hint(struct br_watch *w, uint32_t slot, uint32_t evidence, const char *why);
void br_watch_probe_failed(struct br_watch *w, uint32_t slot);
/* We may lack paths to many members. Begins a quorum check that accuses nobody, if a tree could follow. */
void br_watch_check_paths(struct br_watch *w);
/* Another address claims the name of this member, which may have moved. */
void br_watch_name_claimed(struct br_watch *w, uint32_t slot);
/* Ends the confirmation for this member, if there is one, without a finding. */
void br_watch_abandon_confirm(struct br_watch *w, uint32_t slot);
/* Hints: a watch link has ended without a bye. The member's kernel has closed it, or it broke after `age`. */
void br_watch_link_closed(struct br_watch *w, uint32_t slot);
void br_watch_link_broken(struct br_watch *w, uint32_t slot, bruit_time age);
/* A member that had failed as unreachable has told us itself that it lives. */
void br_watch_note_return(struct br_watch *w, uint32_t slot);
/* Asks `relay` to ping `slot`. The ack will show that it was relayed. */
void br_watch_ping_through(struct br_watch *w, uint32_t slot, uint32_t relay, uint32_t seq);
/* Returns the member that has answered, or 0 if the ack is for no ping of ours. */
uint32_t br_watch_ack(struct br_watch *w, uint32_t seq);
/* A member has answered a probe itself, after this time. On slow links, that makes the window longer. */
void br_watch_probe_answered(struct br_watch *w, bruit_time round_trip);
/* How long an answer takes, as our latest probes show; 0 until two have been answered. */
bruit_time br_watch_round_trip(const struct br_watch *w);
/* How long we wait for the answer to one datagram: a step, or more on slow links. */
bruit_time br_watch_answer_time(const struct br_watch *w);
/* Our ping `seq` has come back with "port unreachable". */
void br_watch_no_port(struct br_watch *w, uint32_t seq);
void br_watch_dial_opened(struct br_watch *w, uint32_t slot, uint32_t number);
/* `error` 0: the member has answered. */
void br_watch_dial_ended(struct br_watch *w, uint32_t slot, uint32_t number, int error, bool was_open);
/* Returns true if the note lists failed members, which the caller must apply. */
bool br_watch_note(struct br_watch *w, const struct br_note *note);
void br_watch_tick(struct br_watch *w);

/* ---- outputs ---- */

bool br_watch_next_act(struct br_watch *w, struct br_watch_act *out);
/* Finds the next member after `previous` whose BRUIT_EVIDENCE_ABSENT differs from the result of the quorum check,
 * and corrects it in the view. Returns the member, or 0. */
uint32_t br_watch_next_absence(struct br_watch *w, uint32_t previous);
/* A ping, an indirect one, a refutation, or a BR_SEND_WATCH_NOTE, which br_watch_write() writes in `room` bytes. */
bool br_watch_next_send(struct br_watch *w, struct br_send *out);
void br_watch_write(struct br_watch *w, const struct br_send *send, struct br_writer *writer, size_t room);

/* ---- verify.c ---- */

void br_watch_verify(const struct br_watch *w);

#endif
