/*
 * The interface between the simulator in WebAssembly and the page (web/src/engine.js).
 *
 * An instance holds one run. Times are nanoseconds in doubles, which are exact for a hundred days. Functions that can
 * refuse return NULL or a sentence. Native builds compile this room only to check it.
 */
#ifndef BR_SIM_WEB_BRIDGE_H
#define BR_SIM_WEB_BRIDGE_H

#include "sim/scenario/contents/contents.h"
#include "sim/scenario/run.h"
#include "sim/watch/message.h"

#ifdef __wasm__
#define BR_EXPORT(name) __attribute__((export_name(name)))
#define BR_IMPORT(name) __attribute__((import_module("page"), import_name(name)))
#else
#define BR_EXPORT(name)
#define BR_IMPORT(name)
#endif

#define BR_WEB_NODES_MAX 1000
#define BR_WEB_TEXT_MAX 16384
#define BR_WEB_STATEMENTS_MAX 500

struct br_web {
    struct br_scenario *scenario; /* owned */
    struct br_run *run;           /* owned */
    struct br_watch_reader reader;
    const struct br_statement *rumour; /* the latest `event` or `meta`, or NULL */
    bruit_time rumour_until;           /* when to look for a later one */
    uint32_t findings_told;
    double messages; /* datagrams and chunks so far; the first has the serial number 1 */
    struct {         /* the message that was published last, which also counts as a rumour */
        uint64_t feed, number;
        bruit_time since;
        uint32_t publisher;
    } message;
};

extern struct br_web br_web;

/* ---- control.c ---- */

/* Room for BR_WEB_TEXT_MAX bytes of scenario, which the next two functions read. */
BR_EXPORT("text") uint8_t *br_web_text(void);
/* Starts the scenario at time 0. After a refusal there is no run. */
BR_EXPORT("load") const char *br_web_load(uint32_t size);
/* The text is the running scenario and one more action, without a duration, at br_web_free_time(). */
BR_EXPORT("append") const char *br_web_append(uint32_t size);
/* The next whole millisecond at which no action is due. */
BR_EXPORT("freeTime") double br_web_free_time(void);
/* Advances towards `until` by a bounded amount of work, and returns the time reached. */
BR_EXPORT("advance") double br_web_advance(double until);

/* ---- inspect.c ---- */

BR_EXPORT("hash") uint64_t br_web_hash(void);
BR_EXPORT("isPaused") bool br_web_is_paused(uint32_t node);
/* Nodes on the same side of all partitions have the same number; 0: no partition names the node. */
BR_EXPORT("side") uint32_t br_web_side(uint32_t node);
/* As bruit_sim_belief(). */
BR_EXPORT("belief") int br_web_belief(uint32_t node, uint32_t about);
/* Negative without heartbeats. */
BR_EXPORT("phi") double br_web_phi(uint32_t node, uint32_t about);
/* Calls br_page_value() for each sibling of the node's first key, the winner first. */
BR_EXPORT("listValues") void br_web_list_values(uint32_t node);
/* One entry of the version vector of `node`: how many writes of `writer` it has seen. */
BR_EXPORT("writesSeen") uint32_t br_web_writes_seen(uint32_t node, uint32_t writer);
/* In the feed of the last message: the parent of `node`, or -1; and how many messages it has got or missed. */
BR_EXPORT("parent") int br_web_parent(uint32_t node);
BR_EXPORT("head") uint32_t br_web_head(uint32_t node);
BR_EXPORT("publisher") int br_web_publisher(void); /* -1: nothing was published */
/* What `node` knows of the heartbeats of `about`; 0 if it knows none. The limit is the silence that it tolerates. */
BR_EXPORT("counter") double br_web_counter(uint32_t node, uint32_t about);
BR_EXPORT("generation") double br_web_generation(uint32_t node, uint32_t about);
BR_EXPORT("silenceLimit") double br_web_silence_limit(uint32_t node, uint32_t about);

/* ---- open.c ---- */

struct br_sim_packet;

/*
 * Call it after br_web_load(). When the message with this serial number is sent, the page gets its bytes and parts.
 * If the receiver's engine takes it, the page gets rows, and then br_page_taken().
 */
BR_EXPORT("open") void br_web_open(double serial);
void br_web_open_sent(uint32_t sender, struct bruit_bytes bytes, bool is_datagram);
void br_web_open_launched(const struct br_sim_packet *packet); /* the network carries what was sent last */
void br_web_open_delivered(uint32_t node, struct bruit_bytes name, uint64_t ltime); /* any user event of the run */

/* ---- member_rows.c and data_rows.c: in this order, for one message ---- */

void br_web_member_rows_begin(void);
void br_web_member_rows_say(const struct br_news *news);
/* `is_look`: the receiver has asked for this member list only to see who is there (engine/identity.h). */
void br_web_member_rows_remember(uint32_t receiver, bool is_look);
void br_web_member_rows_tell(uint32_t receiver);

void br_web_data_rows_begin(void);
void br_web_data_rows_say(const struct br_news *news);
void br_web_data_rows_remember(uint32_t receiver);
void br_web_data_rows_tell(uint32_t receiver);
/* Before the receiver takes the message, for each event that any node delivers. */
void br_web_event_rows_note(uint32_t node, struct bruit_bytes name, uint64_t ltime);
/* Afterwards, for those of the receiver. `is_alone`: it has read no other message from which they might come. */
void br_web_event_rows_hear(struct bruit_bytes name, uint64_t ltime, bool is_alone);
void br_web_event_rows_tell(bool is_alone);

/* ---- observe.c ---- */

extern const struct br_run_observer br_web_observer;
void br_web_observe_network(struct bruit_sim *sim);

/* ---- the page ---- */

/* What spreads news, beside the `fanout` messages that a member sends in a round. */
enum br_web_pace {
    BR_WEB_PURE,   /* nothing */
    BR_WEB_PROBES, /* pings and acks */
    BR_WEB_EAGER,  /* fresh news does not wait for the round */
    BR_WEB_CALLS,  /* with heartbeats: answers, and news that is fetched */
};
/* What the kernel of a host says of its own accord. */
enum br_web_sign { BR_WEB_ACCEPTED, BR_WEB_CLOSED, BR_WEB_RESET, BR_WEB_REFUSED, BR_WEB_NO_PORT };

/* A round is the time in which each member gossips once. */
BR_IMPORT("begin")
void br_page_begin(uint32_t nodes, double round, double length, uint32_t fanout, enum br_web_pace pace);
BR_IMPORT("life") void br_page_life(uint32_t node, bool is_running);
BR_IMPORT("joined") void br_page_joined(void); /* all nodes know each other */
BR_IMPORT("belief") void br_page_belief(double time, uint32_t node, uint32_t about, int state);
/* `since` is the start of the rumour, and so tells it from earlier ones. */
BR_IMPORT("heard") void br_page_heard(double time, uint32_t node, double since);
BR_IMPORT("datagram")
void br_page_datagram(double time, uint32_t from, uint32_t to, uint32_t purpose, uint32_t cargo);
BR_IMPORT("arrival") void br_page_arrival(double time); /* of the last datagram; a lost one has none */
BR_IMPORT("stream") void br_page_stream(double time, uint32_t from, uint32_t to, double arrival);
BR_IMPORT("kernel") void br_page_kernel(double time, uint32_t from, uint32_t to, enum br_web_sign sign);
BR_IMPORT("evidence")
void br_page_evidence(double time, const char *kind, uint32_t node, uint32_t about, uint32_t source, double number);
BR_IMPORT("finding") void br_page_finding(uint32_t line, const char *text);
BR_IMPORT("value")
void br_page_value(const uint8_t *key, size_t key_size, const uint8_t *value, size_t value_size);

/* Of the opened message. */
BR_IMPORT("bytes") void br_page_bytes(const uint8_t *bytes, size_t size);
BR_IMPORT("part") void br_page_part(const char *name, const char *text);
/* Three cells come before each row of a member: before, in the message, after. State -1: the cell is empty. */
BR_IMPORT("cell") void br_page_cell(int state, uint32_t incarnation, double counter, const char *meta);
BR_IMPORT("memberRow") void br_page_member_row(uint32_t about, const char *rule);
BR_IMPORT("dataRow")
void br_page_data_row(const char *name, const char *before, const char *said, const char *after, const char *rule);
BR_IMPORT("rowsCut") void br_page_rows_cut(void);    /* some keys, events or feeds have got no row */
BR_IMPORT("corrupted") void br_page_corrupted(void); /* the network has flipped bits; no rows follow */
BR_IMPORT("taken") void br_page_taken(double time);

#endif
