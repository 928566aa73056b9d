/*
 * What the modules in this folder may use besides <bruit/module.h>. engine/host.c has the functions.
 */
#ifndef BR_MODULE_HOST_H
#define BR_MODULE_HOST_H

#include "base/trace.h"
#include "member/line.h"

#include <bruit/module.h>
#include <bruit/stats.h>

/* Ourselves as a member: always known. */
static inline struct bruit_member br_host_self(const struct bruit_host *host)
{
    const struct bruit_engine *engine = bruit_host_engine(host);
    struct bruit_member self = {0};
    (void)bruit_member_get(engine, bruit_member_self(engine), &self);
    return self;
}

/* The next member after `previous` (0: the first one) that is alive or suspect; 0: there is none. */
static inline bruit_node br_host_next_live(const struct bruit_host *host, bruit_node previous,
                                           struct bruit_member *out)
{
    const struct bruit_engine *engine = bruit_host_engine(host);
    bruit_node node = previous;
    while ((node = bruit_member_next(engine, node)) != 0)
        if (bruit_member_get(engine, node, out) == 0 &&
            (out->state == BRUIT_ALIVE || out->state == BRUIT_SUSPECT))
            break;
    return node;
}

const struct br_tracer *br_host_tracer(const struct bruit_host *host);
const struct bruit_env *br_host_env(const struct bruit_host *host);
struct br_alloc *br_host_alloc(struct bruit_host *host);

/* Does a bruit_join() that is under way name the address of this member? */
bool br_host_is_join_target(const struct bruit_host *host, bruit_node node);

/* Is a join under way, and no join or sync answered yet? Gossip may have told of some members, but not of all. */
bool br_host_awaits_members(const struct bruit_host *host);
/* Has no member given us its list yet? That can outlast all joins, as when the only seed stops. */
bool br_host_knows_only_rumours(const struct bruit_host *host);
/* Makes that true again, until any member answers that br_host_ask_for_list() has asked meanwhile. */
void br_host_require_list(struct bruit_host *host, bool is_required);
/* A member that still lacks the state of its cluster is a newcomer at any age: those that it has met may be new too. */
void br_host_set_awaits_state(struct bruit_host *host, bool awaits_state);
bool br_host_awaits_state(const struct bruit_host *host);
/* Syncs with this member for its list, unless it has just done that. The periodic sync may be a minute away. */
void br_host_ask_for_list(struct bruit_host *host, bruit_node node);

/* Do others list our name at another address? They then send their messages for us there. */
bool br_host_is_name_held(const struct bruit_host *host);
/* Has the latest answer to a sync listed a live member of our name at another address? It may be out of date. */
bool br_host_has_live_namesake(const struct bruit_host *host);
/*
 * `is_sole_keeper` is asked about a state that lists a live member of our name at another address. If it returns true,
 * the state is refused, so no vote can end this process. `has_dialled`: we have asked for that state.
 */
void br_host_set_is_sole_keeper(struct bruit_host *host, bool (*is_sole_keeper)(const void *self, bool has_dialled));
/* Has a vote given our name to another member, and no answer shown it free since? */
bool br_host_has_lost_name(const struct bruit_host *host);
/* Does our host lack the address that we advertise? A change is told as BRUIT_CHANGE_EVIDENCE of our own member. */
bool br_host_is_address_gone(const struct bruit_host *host);
/*
 * The cluster has decided for the member at `rival`, which may have ended during the vote. The name is lost once that
 * one answers again, and on_conflict() follows then. Heartbeats cannot ask, so with them it is lost at once. A leave
 * then says no goodbye, which would remove the rival.
 */
void br_host_note_vote_lost(struct bruit_host *host, const struct bruit_addr *rival);
/* If the member at `rival` still has our name, it hears of the conflict, and on_conflict() is called again here. */
void br_host_recheck_rival(struct bruit_host *host, const struct bruit_addr *rival);

/* As bruit_host_reconnect(), but the two sides merge only if the member of this name answers. */
int br_host_reconnect(struct bruit_host *host, struct bruit_bytes name, const struct bruit_addr *addr);

/*
 * Has a message been on its way in for long, on the link with this member (0: with any), or on a stream from its host?
 * A record tells its channel only at the end, and a stream its sender, so the message may be another's.
 */
bool br_host_is_receiving_slowly(const struct bruit_host *host, bruit_node node);
/*
 * What the last trial of the link with this member has shown (link/trial.c). 0: the line is wide, or no link is
 * possible. BRUIT_NEVER: no trial has ended. Else the line is thin, and has needed so long for 8 kB.
 */
bruit_time br_host_line_time(const struct bruit_host *host, bruit_node node, enum br_line_way way);
/* The same, and begins a trial if the result is missing or old. on_link_writable() follows each result. */
bruit_time br_host_try_line(struct bruit_host *host, bruit_node node, enum br_line_way way);
static inline bool br_host_is_line_thin(const struct bruit_host *host, bruit_node node, enum br_line_way way)
{
    bruit_time took = br_host_line_time(host, node, way);
    return took != 0 && took != BRUIT_NEVER;
}
/* As bruit_host_link_send(), with another limit than BRUIT_LINK_QUEUE_MAX. */
int br_host_link_send_within(struct bruit_host *host, bruit_node node, struct bruit_bytes message, size_t queue_max);

/* We have told or learnt something that may have been lost on its way to our successor: see br_sync_doubt(). */
void br_host_doubt(struct bruit_host *host);

/* `on_silence` is called when a member has not answered the ping of our probe in time. Relays may still reach it. */
void br_host_set_on_silence(struct bruit_host *host, void (*on_silence)(void *self, bruit_node node));
/* `on_reached` is called when a member has answered a probe, also late, through a relay, or by stream. */
void br_host_set_on_reached(struct bruit_host *host, void (*on_reached)(void *self, bruit_node node));
/* The program calls bruit_force_leave() for this name, and `on_force_leave` tells the other modules. */
void br_host_tell_force_leave(struct bruit_host *host, struct bruit_bytes name);
void br_host_set_on_force_leave(struct bruit_host *host, void (*on_force_leave)(void *self, struct bruit_bytes name));
/* A failed member is listed as left from now on, or no longer counts. That is no change of the view. */
void br_host_tell_dismissal(struct bruit_host *host, struct bruit_bytes name);
void br_host_set_on_dismissal(struct bruit_host *host, void (*on_dismissal)(void *self, struct bruit_bytes name));
/* For a module with a capability: the next peer on the ring of gossip (spread/successors.h), or 0. */
bruit_node br_host_peer_successor(struct bruit_host *host);

/* Broadcasts with order 0 what goes with the join of a new member. In a storm of joins it is sent less often. */
void br_host_broadcast_join(struct bruit_host *host, struct bruit_bytes message);
/* The factor by which a storm of joins lengthens the rounds of gossip: 1 without one. */
uint32_t br_host_slowness(const struct bruit_host *host);
/* During on_member() with BRUIT_CHANGE_JOINED: the member was here before, so one of us may have missed events. */
void br_host_member_returned(struct bruit_host *host);

/* The life of a member or of ourselves, to be noted for bruit_member_succession(); 0 while it is unknown or none. */
uint32_t br_host_life(const struct bruit_host *host, bruit_node node);
/* The life of a member that has left, if its goodbye has named that life; otherwise 0. */
uint32_t br_host_goodbye_life(const struct bruit_host *host, bruit_node node);
/* Has the member announced a restart, from which it has not returned yet? */
bool br_host_is_restarting(const struct bruit_host *host, bruit_node node);
/* The evidence about this known member and, if it is dead, the cause, as br_cause_make() packs them. */
uint8_t br_host_cause(const struct bruit_host *host, bruit_node node);
/* Before we meet anybody: our disk has an announced restart. We take that life, unless `number` is 0. */
void br_host_continue_life(struct bruit_host *host, uint32_t number);
/* Has this live member acked no ping of ours since its latest alive? Always false unless we watch. */
bool br_host_awaits_answer(const struct bruit_host *host, bruit_node node);
/* Pings such a member. Its ack tells its life, and calls on_process(). */
void br_host_ask_for_answer(struct bruit_host *host, bruit_node node);
/* Returns false if only Serf agents have told of this known member's process, and pings it then. */
bool br_host_meet(struct bruit_host *host, bruit_node node);
/* Is there such a member among the live ones? Cost: a pass over the view. */
bool br_host_is_anybody_unmet(const struct bruit_host *host);
/* Does this known member run bruit, with modules of bruit's own? Serf agents pass that much on. */
bool br_host_is_bruit(const struct bruit_host *host, bruit_node node);
/* Is it certain that this live member lacks our module? Gossip may have dropped the capability, so it must answer. */
bool br_host_lacks_module(const struct bruit_host *host, bruit_node node);
/* Announces a trait of ours, or its end (member/traits.h). Returns 0, or BRUIT_ENOMEM. Does nothing with heartbeats. */
int br_host_set_trait(struct bruit_host *host, enum bruit_trait trait, bool is_set);

/* What a member was when the view forgot it. */
struct br_former {
    uint32_t incarnation;
    uint32_t life; /* as in struct bruit_member */
    bool may_run;  /* we have lost it together with the majority, so the others know more than we do */
};
/* Returns true and fills `out` if the module remembers that this member has failed or left. */
typedef bool (*br_recall_fn)(const void *self, struct bruit_bytes name, struct br_former *out);
void br_host_set_recall(struct bruit_host *host, br_recall_fn recall);
/* Watching asks this module who counts (member/reach.h). `keeper` must outlive the engine. */
struct br_count_keeper;
void br_host_set_count_keeper(struct bruit_host *host, const struct br_count_keeper *keeper);
/* Makes watching count again. Call it when our cut has ended, because a force-leave ends one without any answer. */
void br_host_review_cut(struct bruit_host *host);
/* Has a note of <bruit/tls.h> revoked this name? `on_revocation` is called when that may have become true of some. */
bool br_host_is_revoked(const struct bruit_host *host, struct bruit_bytes name);
void br_host_set_on_revocation(struct bruit_host *host, void (*on_revocation)(void *self));
/* Does the engine carry a module that other members must know of, such as replicated state? */
bool br_host_has_capabilities(const struct bruit_host *host);

/* As bruit_host_store(), but holds the first `size` bytes of `value` instead of copying them. NULL deletes the key. */
struct br_buf;
int br_host_store_buf(struct bruit_host *host, struct bruit_bytes key, struct br_buf *value, size_t size,
                      uint64_t *token);

/*
 * Voids the module's writes that the host has not pulled yet. Each becomes a delete of its key with `first_byte` in
 * front instead of its own; the module must have no such keys.
 */
void br_host_void_stores(struct bruit_host *host, uint8_t first_byte);

/* For a module with a capability: ends its waiting broadcasts up to the one with the handle `last`. */
void br_host_cancel_broadcasts(struct bruit_host *host, bruit_handle last);
/* The same for a module that has the queue `order` to itself. */
void br_host_cancel_in_order(struct bruit_host *host, uint32_t order, bruit_handle last);

/* As bruit_host_send(), but as a datagram even to a member that datagrams do not reach: for tests of the network. */
int br_host_send_datagram(struct bruit_host *host, const struct bruit_addr *to, struct bruit_bytes message);

/*
 * During a hand-over: this member is out of reach, so we dial it if we find no taker. `silent_since` is BRUIT_NEVER
 * if we have seen its end, and 0 if we have never reached it.
 */
void br_host_note_failed(struct bruit_host *host, struct bruit_bytes name, const struct bruit_addr *addr,
                         bruit_time silent_since);
/* A member that stops hands over to us. */
void br_host_note_giver(struct bruit_host *host);
/* Does this member have seeds, and has it never met another member? */
bool br_host_is_unjoined(const struct bruit_host *host);
/* Does this member have seeds, and is it none of them? Cost: a pass over the seeds. */
bool br_host_is_no_seed(const struct bruit_host *host);
/* Has this member met nobody, while its first attempt to join is under way? */
bool br_host_is_about_to_join(const struct bruit_host *host);
/* `on_founding` is called when such a member proves to be the first of its cluster, before it answers the newcomer. */
void br_host_set_on_founding(struct bruit_host *host, void (*on_founding)(void *self));
/* For hand_over(): `has_unreached` means only that this member has not joined its seeds yet (H28). */
bool br_host_lacks_only_seeds(const struct bruit_host *host);
/* For hand_over() of a restart, or in that case: our disk keeps what the module counts, so that fails no stop. */
void br_host_note_kept(struct bruit_host *host);
/* During a flush or a stop: the time until its limit. */
bruit_time br_host_hand_over_time_left(const struct bruit_host *host);
/* For on_restart() in a stop: the stop lasts BRUIT_RESTART_LEAD more, in which the module can try its disk again. */
void br_host_note_disk_failed(struct bruit_host *host);
/* A member that fell silent is back. For a while, a stop does not count what it has missed as spread. */
void br_host_note_return(struct bruit_host *host, bruit_time failed_at);
/* Is bruit_host_is_staying() true for any member? */
bool br_host_does_anybody_stay(const struct bruit_host *host);
/* For hand_over() of a module without a peer that stays: a process that waits for its name may take over. */
void br_host_call_claimant(struct bruit_host *host);
/* For hand_over(): begins a sync with a member that stays. Returns 0 or BRUIT_ENOMEM. */
int br_host_ask_heir(struct bruit_host *host, bruit_node node);
/* During merge_sections(): that member, if the document is its answer; otherwise 0. */
bruit_node br_host_answerer(const struct bruit_host *host);

/* Calls on_member() of the other modules, for a change that only this module knows. */
void br_host_tell_modules(struct bruit_host *host, bruit_node node, uint32_t changes);

/*
 * Questions of modules to modules (<bruit/module.h>) are carried by the query module, which registers these functions
 * when it starts. `self` is its state, `asker` the number of the module that asks.
 */
struct br_carrier {
    void *self;
    int (*ask)(void *self, uint32_t asker, const char *name, struct bruit_bytes payload, bool until_all,
               uint32_t *ask);
    int (*answer)(void *self, uint64_t question, struct bruit_bytes payload);
    size_t (*answer_room)(void *self, uint64_t question);
};
void br_host_carry(struct bruit_host *host, const struct br_carrier *carrier);

/* For the carrier: hands a question to the module that claims its name (false: none does), an answer to who asked. */
bool br_host_question(struct bruit_host *host, const struct bruit_question *question);
void br_host_answered(struct bruit_host *host, uint32_t asker, const struct bruit_answer *answer);

/* Changes the keyring, as the functions of <bruit/engine.h> do, with their results. */
enum br_key_change { BR_KEY_ADD, BR_KEY_USE, BR_KEY_REMOVE };
int br_host_key(struct bruit_host *host, enum br_key_change change, struct bruit_bytes key);

/*
 * As bruit_host_emit(), for the result of a request of the program: it is queued however many events are waiting. 0, or
 * BRUIT_ENOMEM.
 */
int br_host_conclude(struct bruit_host *host, const struct bruit_event *event);

/* Reports that an event about `name` found no room, but only once until the program pulls again. */
void br_host_event_lost(struct bruit_host *host, struct bruit_bytes name);

/* For a request to a module that the engine lacks: reports it once, and returns BRUIT_ENOENT. */
int br_module_missing(struct bruit_engine *engine, const struct bruit_module *module);

#endif
