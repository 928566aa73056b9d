/*
 * The engine: its state, and the routing between its parts.
 *
 *                         inputs                                  outputs
 *      input.c    datagrams -> leaf messages             output.c   owed sends -> datagrams
 *      stream*.c  stream bytes -> messages               stream.c   stream operations
 *      request.c  join, leave, metadata, keys            event.c    events
 *                       \                                   /
 *      claim.c     carries out what an alive, suspect or dead message says of a member
 *      swim.c      SWIM as a detector                   heartbeat/  the other detector; its core.h is the map
 *      exchange.c  writes and merges the push/pull message
 *      host.c      the functions of <bruit/module.h>    document.c  Serf's document of modules' sections
 *      store.c     what modules write to disk           config.c    profiles, and what is refused
 *      seeds.c     joins seeds again                    identity.h  looks, datacenters, our name elsewhere
 *      misuse.c    reports mistakes of the program      life.c      which process stands behind a name
 *      transport.c datagram or stream for a module's message
 *      stale_gossip.c  stale news of members that the view has forgotten
 *      search.h    the search for the cluster after a start
 *      tls.h       TLS around streams and links, and the key for datagrams
 *      verify/     whole-structure checks               link.c      links, for modules and for watching
 *
 * This layer routes: it knows all parts below it, and has no rule of the protocol that could be in one of them.
 */
#ifndef BR_ENGINE_ENGINE_H
#define BR_ENGINE_ENGINE_H

#include "base/buf.h"
#include "base/ring.h"
#include "codec/frame.h"
#include "codec/packet.h"
#include "detect/detector.h"
#include "detect/heartbeat/silence.h"
#include "detect/swim/answer.h"
#include "detect/swim/awareness.h"
#include "detect/swim/probe.h"
#include "detect/swim/suspicion.h"
#include "detect/watch/watch.h"
#include "engine/meter.h"
#include "engine/misuse.h"
#include "engine/search.h"
#include "engine/seeds.h"
#include "engine/stream.h"
#include "engine/tls.h"
#include "link/link.h"
#include "member/process.h"
#include "member/traits.h"
#include "module/host.h"
#include "spread/broadcast.h"
#include "spread/courier.h"
#include "spread/digest.h"
#include "spread/gossip.h"
#include "spread/join.h"
#include "spread/partial.h"
#include "spread/sync.h"

#include <bruit/engine.h>
#include <bruit/module.h>

#define BR_MODULES_MAX 16

/*
 * The most events that wait for the program. Not counted are news of members, of which each member has one at most, and
 * the results of the program's own requests.
 */
#define BR_EVENTS_MAX 4096

/* The most raw messages that wait to be sent. Drivers read all that is in their socket before they pull answers. */
#define BR_RAW_SENDS_MAX 256

/* A module's write to disk. It is kept until the driver has reported its result. */
struct br_store_write {
    struct br_buf *key;
    struct br_buf *value; /* NULL: the key is deleted */
    uint64_t token;
    uint32_t host; /* the module's index, or BR_STORE_OF_TLS */
    uint32_t size; /* the used bytes of `value` */
};

#define BR_STORE_OF_TLS BR_MODULES_MAX

/* The most writes that wait; BRUIT_STORE_QUEUE_MAX bounds their bytes. */
#define BR_STORE_WRITES_MAX 1048576

/* The most direct messages of modules that wait to be sent. */
#define BR_USER_SENDS_MAX 1024

enum br_leave_stage {
    BR_LEAVE_NOT,
    BR_LEAVE_HANDOVER,
    BR_LEAVE_ANNOUNCED, /* the news of our restart spreads */
    BR_LEAVE_MODULES, /* modules say goodbye */
    BR_LEAVE_MEMBER,  /* our death as a member is being told */
    BR_LEAVE_DONE,
};

/* stop/absent.c */
struct br_absent {
    struct br_absent_member *items; /* owned; empty with the status module */
    uint32_t count;
    uint32_t capacity;
    bruit_time dropped_at; /* when the first member found no room; 0: none has */
};

/* stop/claimant.c */
struct br_claimant {
    struct br_identity identity; /* with the new address; its size is 0 if there is no claim */
    uint32_t slot;               /* of the name */
    bruit_time heard_at;
    bool is_called; /* by our stop */
};

/* stop/dials.c */
struct br_dials {
    struct br_dial *items; /* owned */
    uint32_t count;
    uint32_t capacity;
    uint32_t open;        /* dials that are under way */
    bruit_time listed_by; /* the last member that has answered should be live by then */
    bool is_own_seed;     /* one of our seeds is this member */
};

/* stop/unjoined.c */
enum br_last_lookup { BR_LAST_LOOKUP_NONE, BR_LAST_LOOKUP_PROMISED, BR_LAST_LOOKUP_ASKED, BR_LAST_LOOKUP_DONE };

/* stop/ports.c */
struct br_ports {
    uint8_t *states; /* owned; by slot */
    uint32_t capacity;
    uint32_t next; /* where the next round begins */
    bruit_time round_at;
};

/* stop/ */
struct br_stop {
    enum bruit_stop_kind kind;
    bruit_time deadline;
    bruit_time limit_at; /* of the hand-over */
    bruit_time timeout;  /* of each stage of a goodbye */
    bruit_time end_at;   /* of the whole stop */
    br_ticket ticket;    /* of our goodbye, while it is being told */
    int remains_error;   /* of the event, if something stays behind */

    uint64_t remains;  /* the sum of the modules' counts at the last look */
    uint64_t progress; /* likewise */
    uint32_t notes;    /* of TLS, among `remains` */
    uint32_t flushed;  /* in bruit_flush(): by bit, the modules that have held nothing at some look */
    uint64_t sent_bytes;
    uint64_t backlog; /* what is left of the bytes that waited at the last progress of a module */
    bruit_time began_at;
    bruit_time progress_at;
    bruit_time traced_at;
    bruit_time unreached_at; /* the earliest failure of a member for which there was no room, or BRUIT_NEVER */
    struct br_dials dials;
    struct br_ports ports;
    bruit_node answerer; /* see br_host_answerer() */
};

/* stop/flush.c. Flushes are numbered from 1. */
struct br_flushes {
    uint32_t begun;
    uint32_t ended;
    bruit_time next_limit_at; /* of the requests that wait for the next flush; 0: none does */
};

struct bruit_host {
    struct bruit_engine *engine;
    const struct bruit_module *module;
    void *state;
    struct bruit_hooks hooks;
    struct br_rng rng;
    br_recall_fn recall;                /* or NULL */
    void (*on_revocation)(void *self);  /* or NULL */
    void (*on_silence)(void *self, bruit_node node); /* or NULL */
    void (*on_reached)(void *self, bruit_node node); /* or NULL */
    void (*on_force_leave)(void *self, struct bruit_bytes name); /* or NULL */
    void (*on_dismissal)(void *self, struct bruit_bytes name);   /* or NULL */
    void (*on_founding)(void *self);                             /* or NULL */
    bool (*is_sole_keeper)(const void *self, bool has_dialled);  /* or NULL */
    bool delays_leave;                  /* until its bruit_host_leave_ready() */
    struct bruit_handover handover;     /* at the last look */
    uint64_t held;                      /* likewise: bruit_host_note_held(), */
    const char *held_what;
    bool is_kept;                       /* and br_host_note_kept() */
    bool has_failed_disk;               /* br_host_note_disk_failed() */
    bruit_node recipient;               /* of bruit_host_pack(), for a checksum; 0 unless golang/memberlist sets it */
};

struct br_user_send {
    struct bruit_addr to;
    struct br_buf *message;
    uint64_t name_id;      /* as in struct br_send */
    size_t addressee_size; /* `message` begins with a name of so many bytes */
};

struct br_queued_event {
    struct bruit_event event;
    struct br_buf *data; /* what event.data points to, or NULL */
};

/* Events for which there was no memory, without any data: JOIN_DONE stays with its request. */
struct br_untold {
    uint32_t metas;
    bool has_generation;
    bool has_left;
    int leave_error;
    uint32_t flush; /* its number; 0: none */
    int flush_error;
};

struct bruit_engine {
    struct br_core core;
    struct br_misuse misuse;
    struct br_roster own_roster;
    struct bruit_env env;
    struct br_keyring keyring;
    struct br_wire wire;
    struct br_sources sources;
    struct br_scratch scratch;
    struct br_rng rng; /* for the places of new members in the probe round */
    uint8_t *strings;  /* copies of what the configuration points to */
    size_t strings_size;

    const struct br_detector *detector;
    bruit_time stall_threshold; /* the detector's */
    /* Of the heartbeat detector: */
    struct br_heartbeat heartbeat;
    struct br_digest digest;
    /* Of SWIM: */
    struct br_awareness awareness;
    struct br_suspicion suspicion;
    struct br_probe probe;
    struct br_answer answer;
    struct br_watch watch;
    bruit_time patient_until; /* when we stop asking for a longer window */

    struct br_gossip gossip;
    struct br_broadcast broadcast;
    struct br_path path;
    struct br_courier courier;
    struct br_ring own_sends; /* struct br_user_send: for ourselves, where no datagram would do */
    uint32_t courier_streams; /* streams.users after the courier's last turn; it has another when they are fewer */
    bool has_courier_news;    /* or when it has new deliveries */
    struct br_sync sync;
    struct br_partial partial;
    struct br_join join;
    struct br_seeds seeds;
    struct br_search search;
    struct br_datacenter datacenter;
    struct br_name_wait name_wait;
    struct br_streams streams;
    struct br_links links;
    struct br_tls *tls; /* NULL until TLS is first switched on, or a note is loaded */

    struct bruit_host hosts[BR_MODULES_MAX];
    size_t host_count;
    bool has_document;          /* some module claims a section */
    bool wants_payload;         /* some module puts something into acks */
    uint8_t message_owner[256]; /* by the first byte of a user message: module index + 1, or 0 */
    struct br_carrier carrier;  /* of modules' questions, or all zero */

    struct br_ring user_sends; /* struct br_user_send */
    struct br_ring raw_sends;  /* struct br_user_send, with whole messages of the detector */
    struct br_ring events;     /* struct br_queued_event */
    struct br_untold untold;   /* what found no place there */
    struct br_ring spent;      /* struct br_queued_event that were fetched; freed after the next input */
    uint32_t spent_before;     /* how many of them were fetched before the last input */
    struct br_ring store;      /* struct br_store_write; the first `store_fetched` were pulled */
    uint32_t store_fetched;
    size_t store_size;        /* bytes of keys and values that were not pulled yet */
    uint64_t store_token;     /* the last one given */
    struct br_ring forgotten; /* uint32_t slots whose last event was fetched, kept as long as `spent` */
    uint32_t forgotten_before;

    const struct bruit_addr *packet_from; /* of the datagram at hand, else NULL */
    bruit_time lossy_until;   /* a ping was not answered lately, so the network seems to lose packets */
    bool is_repairing;        /* a state is being merged that is not part of a join */
    bool is_catching_up;      /* a state is being merged that has many more members than ours */
    bool is_join_partial;     /* a partial sync follows the join at hand */
    bool is_address_lost;     /* so the program says, and no ping has come since */
    struct br_address_evidence address_evidence;
    bruit_time stalled_until; /* when the last stall was noticed; deadlines before it do not count again */
    bruit_time stalled_for;   /* in all stalls together */
    bruit_time owes_others_at; /* the last reason for bruit_host_owes_others(), or 0 */
    bruit_time returned_at;        /* when a member last came back from silence, or 0 */
    bruit_time returner_failed_at; /* the first failure of those that came back about then */
    /* When the log may be told again of a missing key, another detector, and a generation that is not believed. */
    bruit_time quiet_until;
    bruit_time differs_quiet_until;
    bruit_time refused_quiet_until;
    struct br_meter meter;

    size_t ticks_to_verify; /* with BRUIT_SLOW_CHECKS only */

    enum br_leave_stage leave_stage;
    struct br_flushes flushes;
    enum br_last_lookup last_lookup;
    struct br_stop stop;
    struct br_absent absent;
    struct br_claimant claimant;
    br_ticket meta_ticket; /* of our new metadata, while it is being told */
    uint32_t identity_version; /* heartbeats: our version at which our identity last changed */
};

/* Begins an input: takes over its time, and frees what the program has fetched before. */
void br_engine_input(struct bruit_engine *engine, bruit_time now);
/* The first half of that, for pulls. Notices when we were stalled. */
void br_engine_pass_time(struct bruit_engine *engine, bruit_time now);
/* Counts and logs that a packet or stream from `from`, or a part of it, was dropped. */
void br_engine_drop(struct bruit_engine *engine, const struct bruit_addr *from, bool is_stream,
                    enum bruit_drop reason);
/* The network loses datagrams: for a while, syncs follow news. */
void br_engine_lossy(struct bruit_engine *engine);
/* A message of the other detector came: counts it, and tells the log once a minute. */
void br_engine_other_detector(struct bruit_engine *engine, const struct bruit_addr *from, bool is_stream);

/* The state or the life of a member has changed: tells the parts of the engine that keep something for it. */
void br_engine_member_changed(struct bruit_engine *engine, uint32_t slot);

/* ---- config.c ---- */

/*
 * A released program may add its own modules to the standard ones, and these have grown since. So a module that is
 * listed again is left out.
 */
bool br_config_skips_module(const struct bruit_config *config, size_t index);

/* ---- swim.c ---- */

extern const struct br_detector br_swim_detector;

/* Begins a partial sync with an uplink. */
void br_engine_compare_members(struct bruit_engine *engine, uint32_t slot);

/* ---- joins.c ---- */

/* For the alive of a member that we did not know. */
enum br_join_kind br_joins_classify(struct bruit_engine *engine, const struct br_alive *alive);
/* As br_gossip_join(). */
int br_joins_gossip(struct bruit_engine *engine, enum br_join_kind kind, uint32_t record,
                    uint32_t incarnation);
/* Plans the syncs that follow a join or a return, which is BR_JOIN_PLAIN. */
void br_joins_repair(struct bruit_engine *engine, enum br_join_kind kind);

/* ---- transport.c ---- */

/* The longest message of a module that a datagram carries now. */
size_t br_carry_room(const struct bruit_engine *engine);
/* As br_broadcast_add(); BRUIT_EFULL or BRUIT_ENOENT as from the courier. */
int br_carry_broadcast(struct bruit_engine *engine, struct bruit_bytes message, uint32_t order,
                       uint8_t capability, bruit_handle *handle);
/* bruit_host_send() and br_host_send_datagram(). */
int br_carry_send(struct bruit_engine *engine, const struct bruit_addr *to, struct bruit_bytes message);
int br_carry_datagram(struct bruit_engine *engine, const struct bruit_addr *to, struct bruit_bytes message);
void br_carry_init(struct bruit_engine *engine);
void br_carry_fini(struct bruit_engine *engine);
bruit_time br_carry_deadline(const struct bruit_engine *engine);
void br_carry_tick(struct bruit_engine *engine);
/* If we suspect this member and no datagram reaches it, one sync tells it so, and a second fetches its answer. */
void br_carry_suspicion(struct bruit_engine *engine, uint32_t slot);
void br_carry_fetch_refutation(struct bruit_engine *engine, uint32_t slot);
/* Gives the free streams to the courier. */
void br_carry_open_streams(struct bruit_engine *engine);

/* ---- claim.c ---- */

/*
 * Claims about members: 0, or BRUIT_ENOMEM, when nothing has changed. A claim that has no effect is no error. The port
 * and the versions of `alive` may be corrected in place: copying a struct that was written a moment ago makes the
 * processor wait, and took as long as all the rest. `slot` is that of the member, or 0 when the name is new.
 */
int br_claim_alive_of(struct bruit_engine *engine, uint32_t slot, struct br_alive *alive);
/* A sync lists us as a suspect. That may be our predecessor, whose announced restart we continue as from an alive. */
void br_claim_suspected_predecessor(struct bruit_engine *engine, const struct br_alive *alive);
int br_claim_suspect(struct bruit_engine *engine, const struct br_suspect *suspect);
int br_claim_dead(struct bruit_engine *engine, const struct br_dead *dead);

/* What the others hear of a verdict of ours. */
enum br_telling {
    BR_TELL_DEAD,
    BR_TELL_SUSPECT, /* a quiet verdict: the member is dead for us alone, and may still refute */
    BR_TELL_NOTHING,
};

/* Our own verdict that a live member is dead: 0, or BRUIT_ENOMEM. `cause` 0 keeps what its suspicion has found. */
int br_claim_verdict(struct bruit_engine *engine, uint32_t slot, uint8_t cause, enum br_telling telling);
/* A member that a verdict has just ended is alive in a new process, with the same incarnation. */
void br_claim_revive(struct bruit_engine *engine, uint32_t slot);

/* Sets our identity, at the start and with new metadata. */
int br_claim_self(struct bruit_engine *engine, const struct br_alive *identity);
/* SWIM's way to do that: an alive with the next incarnation. */
int br_claim_alive_self(struct bruit_engine *engine, const struct br_alive *identity);

/* Forgets members that have been dead or left for long enough (section 9.3). */
void br_claim_reap(struct bruit_engine *engine);

/*
 * The capabilities of a member: as another member tells them, or as it tells them itself. What others tell is only
 * added to what is known, and counts only for a live member in the incarnation that we know.
 */
void br_claim_capabilities(struct bruit_engine *engine, uint32_t slot, uint32_t incarnation,
                           uint8_t capabilities);
void br_claim_own_capabilities(struct bruit_engine *engine, uint32_t slot, uint8_t capabilities);
/* We no longer know which process the member is. */
void br_claim_forget_capabilities(struct bruit_engine *engine, uint32_t slot);

/* The checks of an alive, for heartbeats: form, versions and address. False: it was counted and must not be used. */
bool br_claim_is_fit(struct bruit_engine *engine, struct br_alive *alive);
/* May the name of this member pass to another address? */
bool br_claim_may_move(const struct bruit_engine *engine, uint32_t slot);
/* Is this member failed, suspect, absent or restarting? A claim from another address is then an ordinary move. */
bool br_claim_may_have_ended(const struct bruit_engine *engine, uint32_t slot);
/* Somebody at another address claims the name of this member: tells modules and program. */
void br_claim_conflict(struct bruit_engine *engine, uint32_t slot, const struct br_alive *alive);
/*
 * Adds a member whose name is new to us, dead as yet, at a random place of the probe round (section 6.3 step 4). Takes
 * over the hold of `record`. Returns its slot, or 0 without memory.
 */
uint32_t br_claim_add(struct bruit_engine *engine, uint32_t record);

/* ---- stale_gossip.c ---- */

/* Does a module remember members that the view has forgotten? An engine without one does as memberlist does. */
bool br_engine_recalls_members(const struct bruit_engine *engine);

/*
 * Another member tells of one that is not live in the view. Returns true if we know of its end, so the alive must be
 * ignored. It may correct the alive as br_claim_alive_of() does. `partner` is the teller's address if we have begun a
 * sync with it, and otherwise NULL.
 */
bool br_hearsay_is_stale(struct bruit_engine *engine, struct br_alive *alive, const struct bruit_addr *partner);
/* The same for a member's word about itself. True if it would move a name with an incarnation that has not risen. */
bool br_hearsay_is_late_move(struct bruit_engine *engine, uint32_t slot, struct br_alive *alive);
/* A newer alive of a listed member at its address. True if that may be a late one of a process that has crashed. */
bool br_hearsay_may_precede_crash(struct bruit_engine *engine, uint32_t slot, const struct br_alive *alive);
/* A verdict that the view ignores. If a late alive may have outdated it, we examine the member ourselves. */
void br_hearsay_examine_outdated_crash(struct bruit_engine *engine, uint32_t slot, const struct br_dead *dead);
/* A third member tells of one that has announced a restart. If that runs elsewhere now, its old process ends. */
void br_hearsay_follow_move(struct bruit_engine *engine, uint32_t slot, struct br_alive *alive);
/* Sends a member a suspicion of itself. */
void br_hearsay_ask_to_refute(struct bruit_engine *engine, struct bruit_bytes name,
                              const struct bruit_addr *to, uint32_t incarnation);
/* If the subject of this suspicion has left or refuted it, tells the sender of the present packet. */
void br_hearsay_answer_suspicion(struct bruit_engine *engine, const struct br_suspect *suspect);
/* The same: tells the suspect of one that is news, if it comes from its accuser. */
void br_hearsay_pass_suspicion_on(struct bruit_engine *engine, const struct br_suspect *suspect);

/* ---- output.c ---- */

/*
 * Sends a copy of a message, which begins with its type byte, in a datagram of its own. Without room it is dropped.
 * News of a live member needs an `addressee`: another cluster may have the address by now, and would merge with ours.
 */
void br_engine_send_raw(struct bruit_engine *engine, const struct bruit_addr *to, uint64_t name_id,
                        struct bruit_bytes addressee, struct bruit_bytes message);
/* The other member that advertises this address and has not left, or 0. It looks at all members. */
uint32_t br_engine_member_at(const struct bruit_engine *engine, const struct bruit_addr *addr);

/* ---- watch.c ---- */

/* Carries out what watching has decided. Call it after each input to engine->watch. */
void br_engine_watch_settle(struct bruit_engine *engine);
/* A BR_WATCH message, without its type byte: 0, or BRUIT_ENOMEM. */
int br_engine_watch_take(struct bruit_engine *engine, struct bruit_bytes body);
void br_engine_watch_link_down(struct bruit_engine *engine, const struct br_link_report *report);
/* We have refuted an accusation with this cause. */
void br_engine_watch_refuted(struct bruit_engine *engine, uint8_t cause);
void br_engine_watch_tick(struct bruit_engine *engine);

/* ---- link.c ---- */

extern const struct br_link_listener br_engine_link_listener;
/* A stream that they dialled has brought a whole hello: hands it over to the links, or ends it. */
void br_engine_take_hello(struct bruit_engine *engine, struct br_stream *stream, struct bruit_bytes body);

/* ---- life.c ---- */

/* Looks up what hearing `life` of this member means, carries it out, and tells the modules. */
void br_life_heard(struct bruit_engine *engine, uint32_t slot, enum br_heard heard, struct br_life life);
/* The steps of that. For a new alive, claim.c takes them between its own. */
void br_life_end(struct bruit_engine *engine, uint32_t slot);
void br_life_store(struct bruit_engine *engine, uint32_t slot, enum br_heard heard, struct br_life life);
void br_life_tell_modules(struct bruit_engine *engine, uint32_t slot);
/* Does an open link show that the known process runs on, although we hear no `life` of it? */
bool br_life_is_kept_by_link(struct bruit_engine *engine, uint32_t slot, struct br_life life);
/* A link has ended without a word from the member. What rested only on that link is in doubt now. */
void br_life_on_link_lost(struct bruit_engine *engine, uint32_t slot);
/* Pings the member if it is unmet (member/process.h), or its life rests on a link. Its ack tells life and modules. */
void br_life_meet(struct bruit_engine *engine, uint32_t slot);
/* The member has acked a probe, so it has told us its life if it has one. */
void br_life_answered(struct bruit_engine *engine, uint32_t slot, uint32_t life);
/* The member has answered a ping, however late and by whichever way: see br_host_set_on_reached(). */
void br_life_reached(struct bruit_engine *engine, uint32_t slot);
/* For a detector without lives, after the identity of the member has changed. */
void br_life_follow_version(struct bruit_engine *engine, uint32_t slot);
/* Changes our traits and tells all members. Returns 0, or an error of br_claim_self(). */
int br_life_announce(struct bruit_engine *engine, struct br_life life);
/* At the start: a module needs links. */
void br_life_take_links(struct bruit_engine *engine);
/* Tells the modules and the cluster of our restart. Returns 0, or the errors of bruit_set_meta(). */
int br_life_announce_restart(struct bruit_engine *engine);

/* ---- engine/heartbeat/round.c ---- */

extern const struct br_detector br_heartbeat_detector;

void br_engine_heartbeat_init(struct bruit_engine *engine, bruit_time now);
void br_engine_heartbeat_fini(struct bruit_engine *engine);

/* ---- engine/heartbeat/input.c ---- */

/* The message of a datagram, without its type byte: 0, or BRUIT_ENOMEM. */
int br_heartbeat_take(struct bruit_engine *engine, struct bruit_bytes body);

/* ---- engine/heartbeat/exchange.c ---- */

/* Writes the message of a stream: with `join` all we know, else only the document of the modules. */
int br_heartbeat_state_write(struct bruit_engine *engine, bool join, struct br_buffer *out,
                             struct bruit_bytes *message);
/* Merges it. `rest` is what follows the header. 0, BRUIT_EFORMAT or BRUIT_ENOMEM. */
int br_heartbeat_state_merge(struct bruit_engine *engine, const struct br_heartbeat_header *header,
                             struct bruit_bytes rest, bool active);

/* ---- exchange.c ---- */

/* The push/pull message of our state, in `out` (freed by the caller): 0, or BRUIT_ENOMEM. */
int br_exchange_write(struct bruit_engine *engine, bool join, struct br_buffer *out,
                      struct bruit_bytes *message);

/*
 * Merges the body of a push/pull, which has been read to its end once: `header` and `versions` are from there.
 * `purpose` is that of its stream. 0, BRUIT_EVERSION, BRUIT_EFORMAT or BRUIT_ENOMEM.
 */
int br_exchange_merge(struct bruit_engine *engine, const struct bruit_addr *peer,
                      const struct br_pushpull_header *header, struct bruit_bytes body,
                      struct br_versions *versions, enum br_stream_purpose purpose);

/*
 * Writes the message of a partial sync (spread/partial.h) with `sum_count` sums, as br_exchange_write() does. `theirs`
 * and `addressee` are those of struct br_part.
 */
int br_exchange_write_part(struct bruit_engine *engine, uint32_t sum_count, struct bruit_bytes theirs,
                           uint32_t addressee, struct br_buffer *out, struct bruit_bytes *message);
/* The sums in the body of a push/pull that has been read to its end once; empty if it is no partial sync. */
struct bruit_bytes br_exchange_sums(struct bruit_bytes body);
/* The answer to the first stream of a partial sync has been merged: opens the second one if the views still differ. */
void br_exchange_follow_up(struct bruit_engine *engine, uint32_t slot, struct bruit_bytes theirs);

/* ---- store.c ---- */

int br_store_write(struct bruit_engine *engine, uint32_t host, struct bruit_bytes key, struct br_buf *value,
                   size_t size, uint64_t *token);
void br_store_fini(struct bruit_engine *engine);

/* ---- event.c ---- */

/* An event that others have caused: 0, BRUIT_ENOMEM, or BRUIT_EFULL when too many are waiting. */
int br_event_push(struct bruit_engine *engine, const struct bruit_event *event);
/* The result of a request of the program, which is queued however many events are waiting: 0, or BRUIT_ENOMEM. */
int br_event_conclude(struct bruit_engine *engine, const struct bruit_event *event);
/* The same for the engine's own requests and its generation: without memory it is told when the program pulls. */
void br_event_end(struct bruit_engine *engine, const struct bruit_event *event);
void br_event_release(struct bruit_engine *engine);

/* ---- host.c ---- */

void br_hosts_changed(struct bruit_engine *engine, uint32_t slot, uint32_t changes);
/* The same for modules only, when it is no news for the program. */
void br_hosts_told(struct bruit_engine *engine, uint32_t slot, uint32_t changes);
void br_hosts_conflict(struct bruit_engine *engine, uint32_t slot, const struct bruit_addr *claimant);
void br_hosts_user_message(struct bruit_engine *engine, struct bruit_bytes message,
                           const struct bruit_addr *from);
void br_hosts_tell_done(struct bruit_engine *engine, bruit_handle handle);
void br_hosts_broadcast_done(struct bruit_engine *engine);
/* Tells gossip which broadcasts of modules are waiting; `fresh`: there may be a new one. */
void br_hosts_wake(struct bruit_engine *engine, bool fresh);
bruit_time br_hosts_deadline(const struct bruit_engine *engine);
void br_hosts_tick(struct bruit_engine *engine);

/* ---- verify/ ---- */

/* Call it after each tick. It counts `*ticks_left` down, and at 0 asserts that all structures agree. */
void br_engine_verify_when_due(const struct bruit_engine *engine, size_t *ticks_left);
void br_engine_verify_parts(const struct bruit_engine *engine);

/* ---- stop/stages.c ---- */

/* Announces that we leave, as soon as no module delays it. */
void br_leave_go_on(struct bruit_engine *engine);
/* Reports to the stop that the news with this ticket has been told. */
void br_stop_told(struct bruit_engine *engine, br_ticket ticket);
/* Goes on to the next stage, if it is time. */
void br_stop_progress(struct bruit_engine *engine);

/* ---- stop/flush.c ---- */

/* Takes the next look at the modules for bruit_flush(), and begins the next flush when this one has ended. */
void br_flush_go_on(struct bruit_engine *engine);
/* A stop begins, and does the work of all requests that wait. br_flush_report() ends them after its hand-over. */
void br_flush_yield(struct bruit_engine *engine);
void br_flush_report(struct bruit_engine *engine);

/* ---- stop/handover.c ---- */

#define BR_REMAINS_TEXT_MAX 400
/* bruit_stop_remains(), in `buffer`. */
struct bruit_bytes br_handover_remains(const struct bruit_engine *engine, char buffer[BR_REMAINS_TEXT_MAX]);
void br_handover_begin(struct bruit_engine *engine);
/* Asks the modules how far they are. Returns whether the hand-over goes on, and then sets the next look. */
bool br_handover_look(struct bruit_engine *engine);
/* Settles what stays behind, and logs it. */
void br_handover_end(struct bruit_engine *engine);

/* ---- stop/absent.c ---- */

void br_absent_fini(struct bruit_engine *engine);
/* Has this member failed, and neither crashed nor announced a restart? */
bool br_absent_is_silent(const struct bruit_engine *engine, uint32_t slot);
/* The state or the process of this member may have changed. */
void br_absent_review(struct bruit_engine *engine, uint32_t slot);
/* A stop begins. */
void br_absent_tell_stop(struct bruit_engine *engine);

/* ---- stop/claimant.c ---- */

/* A process at `addr` has claimed the name of this member, and was refused. */
void br_claimant_note(struct bruit_engine *engine, uint32_t slot, const struct bruit_addr *addr);
/* The state or the process of this member may have changed. */
void br_claimant_review(struct bruit_engine *engine, uint32_t slot);
/* Nobody else stays at our stop, so that process gets its name, and is dialled. */
void br_claimant_call(struct bruit_engine *engine);

/* ---- stop/dials.c ---- */

void br_dials_fini(struct bruit_engine *engine);
/* As br_host_note_failed(). */
void br_dials_add(struct bruit_engine *engine, struct br_identity member, bruit_time silent_since);
void br_dials_add_seed(struct bruit_engine *engine, struct bruit_addr addr, struct br_identity last_seen);
void br_dials_add_seeds(struct bruit_engine *engine);
/* The state or the process of this member may have changed. */
void br_dials_review(struct bruit_engine *engine, uint32_t slot);
/* The earliest failure of those that are silent and have not refused, or BRUIT_NEVER. */
bruit_time br_dials_silent_since(const struct bruit_engine *engine);
/* Whether a join has sent our state, so that the other side may list us before we list it. */
bool br_dials_is_join_unanswered(const struct bruit_engine *engine);
/* Makes the next dials, and adds to `*progress`. Returns whether an answer to one, or to a join, is worth the wait. */
bool br_dials_go_on(struct bruit_engine *engine, uint64_t *progress);
void br_dials_looked(struct bruit_engine *engine, const struct br_look *look, int error);

/* ---- stop/unjoined.c ---- */

/* Does this member have seeds, and has it never met another member? */
bool br_is_unjoined(const struct bruit_engine *engine);
/* Begins the last attempt to join, unless it has begun. */
void br_unjoined_ask_seeds(struct bruit_engine *engine);
/* A member that knows nobody else joins us. Calls the hooks of br_host_set_on_founding() if we have met nobody. */
void br_unjoined_found_cluster(struct bruit_engine *engine);
/* Would the stop fail for want of a join, if it ended with the modules' last counts? */
bool br_unjoined_would_fail(const struct bruit_engine *engine);

/* ---- stop/ports.c ---- */

void br_ports_fini(struct bruit_engine *engine);
/* Has the port of this member refused during our stop, although we list it as live? */
bool br_ports_is_closed(const struct bruit_engine *engine, uint32_t slot);
/* The hand-over stands still, or is about to fail. Returns whether a member may soon turn out to have ended. */
bool br_ports_go_on(struct bruit_engine *engine);
void br_ports_looked(struct bruit_engine *engine, const struct br_look *look, int error);
/* The member has answered or has changed, so a refusal of its port says nothing any more. */
void br_ports_forget(struct bruit_engine *engine, uint32_t slot);

/* ---- request.c ---- */

bool br_is_anybody_else_live(const struct br_core *core);
/* Ends requests whose news has been told, or whose time is up. */
void br_requests_progress(struct bruit_engine *engine);
/* A target of a join was reached (`error` 0) or not. */
void br_requests_joined(struct bruit_engine *engine, uint32_t request, uint32_t index, int error,
                        struct bruit_bytes text);

#endif
