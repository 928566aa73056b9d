/* What the files of module/topic/ do for each other. state.h has their state, and explains the words. */
#ifndef BR_MODULE_TOPIC_PARTS_H
#define BR_MODULE_TOPIC_PARTS_H

#include "module/topic/state.h"

/* ---- module.c ---- */

/* Makes a timer run at `time`, but not in the past, unless it is set to run earlier. */
void br_topic_set_timer(struct br_topic *t, enum br_topic_timer timer, int64_t time);
/* Emits one of our events if the program waits for it. */
void br_topic_emit(struct br_topic *t, uint32_t event);
void br_topic_arm(struct br_topic *t, uint32_t event);

/* ---- log.c ---- */

/* A pending entry for the next message of `feed`, with room in the log and the feed; NULL without memory. */
struct br_topic_entry *br_topic_entry_new(struct br_topic *t, struct br_topic_feed *feed, uint32_t size);
void br_topic_entry_free(struct br_topic *t, struct br_topic_entry *entry);
/* Replaces a pending message by BRUIT_GAP_IGNORED. Returns the entry, which may have moved. */
struct br_topic_entry *br_topic_entry_ignore(struct br_topic *t, struct br_topic_entry *entry);
bool br_topic_has_room(const struct br_topic *t, uint32_t size);
/* Moves a pending entry, which is the next message of its stream, into the log. */
void br_topic_deliver(struct br_topic *t, struct br_topic_entry *entry);
/*
 * Adds a gap in place of the next `lost` messages of `feed`, which may be NULL. The last of them was published at
 * `born`. False without memory.
 */
bool br_topic_log_gap(struct br_topic *t, struct br_topic_feed *feed, enum bruit_gap gap, uint64_t lost, int64_t born);
void br_topic_log_expire(struct br_topic *t);
/* The hook on_stall: this process was paused for `gap`, or its clock has jumped. */
void br_topic_on_stall(void *self, bruit_time gap);
/* When an entry was published, if all pauses of this process since it came were really jumps of the clock. */
int64_t br_topic_latest_birth(const struct br_topic *t, const struct br_topic_entry *entry);
void br_topic_log_fini(struct br_topic *t);
/* Must our publisher wait? Then BRUIT_EVENT_TOPIC_WRITABLE follows. */
bool br_topic_holds_back(struct br_topic *t);
/* A piece of `entry` has gone to a neighbour. */
void br_topic_taken(struct br_topic *t, struct br_topic_entry *entry, bool is_last);

/* ---- read.c ---- */

void br_topic_describe(const struct br_topic *t, const struct br_topic_entry *entry, struct bruit_topic_message *out);

/* ---- validation.c ---- */

bool br_topic_is_checked(const struct br_topic *t, struct bruit_bytes name);
/* Makes room for one more message that waits. */
bool br_topic_reserve_validation(struct br_topic *t, struct br_topic_feed *feed);
/* A message is whole: delivers it, or lets it wait. */
void br_topic_complete(struct br_topic *t, struct br_topic_entry *entry);
/* Frees the partial message and those that wait. */
void br_topic_drop_pending(struct br_topic *t, struct br_topic_feed *feed);
void br_topic_validations_expire(struct br_topic *t);

/* ---- feed.c ---- */

struct br_topic_feed *br_topic_feed_find(const struct br_topic *t, uint64_t id);
/* Adds the feed that a frame names. Returns 0, BRUIT_EBUSY if the table is full, or BRUIT_ENOMEM. */
int br_topic_feed_new(struct br_topic *t, const struct br_topic_frame *names, int64_t born, struct br_topic_feed **out);
void br_topic_feed_free(struct br_topic *t, struct br_topic_feed *feed);
/* A message of the feed was born at this time. */
void br_topic_feed_touch(struct br_topic_feed *feed, int64_t born);
bool br_topic_feed_is_ended(const struct br_topic *t, const struct br_topic_feed *feed);
/* Counts the feed towards feeds_max if it can. */
bool br_topic_feed_admit(struct br_topic *t, struct br_topic_feed *feed);
/* The publisher with the most admitted feeds, or with the most listed ones; NULL without any. */
const struct br_topic_publisher *br_topic_busiest(const struct br_topic *t, bool by_admitted);
/* Counts and logs a feed that found no room. */
void br_topic_note_refusal(struct br_topic *t, struct bruit_bytes topic, struct bruit_bytes publisher);
void br_topic_feeds_forget(struct br_topic *t);

/* ---- forgotten.c ---- */

/* Notes a feed as forgotten; asks whether we know a feed up to `head`, or lately did. */
void br_topic_note_forgotten(struct br_topic *t, uint64_t id, uint64_t head, int64_t born);
bool br_topic_has_known(const struct br_topic *t, uint64_t id, uint64_t head);
/* Notes a feed that we never knew as forgotten, and tells readers and neighbours. Its mark gets `marked_born`. */
void br_topic_note_missed(struct br_topic *t, uint64_t id, uint64_t head, int64_t born, int64_t marked_born);
/* May we have forgotten a message that was born at this time? */
bool br_topic_is_beyond_horizon(const struct br_topic *t, int64_t born);
struct br_topic_forgotten br_topic_tell_of(const struct br_topic *t, const struct br_topic_mark *mark);
/* Sends the latest marks but that of the horizon. Returns what bruit_host_link_send() does. */
int br_topic_send_marks(struct br_topic *t, bruit_node node);
/* These take what a neighbour has forgotten, and pass on what is new to us. */
void br_topic_take_forgotten(struct br_topic *t, struct br_topic_forgotten theirs);
void br_topic_take_marks(struct br_topic *t, struct bruit_bytes marks);

/* ---- receive.c ---- */

void br_topic_receive(struct br_topic *t, uint8_t peer, const struct br_topic_frame *frame);
/* A have from a datagram. It only says how far the feed goes, because `sender` may have no session with us. */
void br_topic_receive_count(struct br_topic *t, bruit_node sender, const struct br_topic_frame *frame,
                            bool follows_digest);

/* ---- tree.c ---- */

/* Compares our position with the neighbours', and takes another parent or reports a gap if it is time. */
void br_topic_review(struct br_topic *t, struct br_topic_feed *feed);
void br_topic_review_due(struct br_topic *t);
void br_topic_adopt(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer);
/* The pieces come through another entry now, which gets as much time as a new parent would. */
void br_topic_note_new_route(struct br_topic *t, struct br_topic_feed *feed);
/* Gives up the parent, and asks all neighbours for the next message. */
void br_topic_orphan(struct br_topic *t, struct br_topic_feed *feed);
/* Sends each neighbour a have that says what we ask of it now. */
void br_topic_ask_all(struct br_topic *t, struct br_topic_feed *feed);
/* Gives up the parent until a message of `size` bytes fits. */
void br_topic_hold(struct br_topic *t, struct br_topic_feed *feed, uint32_t size);
/* Gives up the messages up to `head`, of which the last was born at `born` at the latest. False: try again. */
bool br_topic_skip(struct br_topic *t, struct br_topic_feed *feed, uint64_t head, int64_t born, enum bruit_gap gap);

/* ---- send.c ---- */

/* We may owe this neighbour a frame about the feed. */
void br_topic_wake(struct br_topic *t, struct br_topic_feed *feed, uint8_t peer);
/* We can now send more of this stream. Wakes the neighbours that take it from us, and plans an announcement. */
void br_topic_spread(struct br_topic *t, struct br_topic_feed *feed);
/*
 * Call this when we publish, or begin to receive, the next message of this stream. If the message is large, we push it
 * to only a few neighbours at first and tell the others to get it elsewhere, or they would all share our bandwidth.
 */
void br_topic_begin_message(struct br_topic *t, struct br_topic_feed *feed, uint32_t size);
/* Tells all but `keep` children to find another parent. */
void br_topic_dismiss(struct br_topic *t, struct br_topic_feed *feed, unsigned keep);
bool br_topic_is_crowded(const struct br_topic *t, const struct br_topic_feed *feed);
/* A neighbour has announced: if our own turn is near, we take it now. */
void br_topic_join_round(struct br_topic *t);
void br_topic_announce(struct br_topic *t);
/* Sets `age` and `stalled`. */
void br_topic_date_have(const struct br_topic *t, const struct br_topic_feed *feed, struct br_topic_have *have);
/* Returns what bruit_host_link_send() does. */
int br_topic_send(struct br_topic *t, bruit_node node, const struct br_topic_frame *frame);
/* Sends what is owed, as far as the links have room. Each hook and request ends with it. */
void br_topic_flush(struct br_topic *t);

/* ---- session.c ---- */

struct br_topic_peer *br_topic_peer_find(const struct br_topic *t, bruit_node node);
/* NULL without a free slot or memory. */
struct br_topic_peer *br_topic_peer_new(struct br_topic *t, bruit_node node);
void br_topic_session_enter(struct br_topic_peer *peer, enum br_topic_session next);
/* Ends the session, and frees the slot unless we want the member. */
void br_topic_peer_reset(struct br_topic *t, struct br_topic_peer *peer);
/* What a hello and a digest tell everybody: the horizon, the notice and the alarm. */
struct br_topic_hello br_topic_news(const struct br_topic *t);
void br_topic_take_news(struct br_topic *t, const struct br_topic_hello *hello);
void br_topic_take_hello(struct br_topic *t, bruit_node node, const struct br_topic_hello *hello);
/* Returns what bruit_host_link_send() does. */
int br_topic_send_hello(struct br_topic *t, struct br_topic_peer *peer);
/* Our hello has news: sends it to all neighbours, also if we have no feed. */
void br_topic_greet_all(struct br_topic *t);
/* Messages of unknown feeds that were born up to `time` may be missing: tells readers and neighbours. */
void br_topic_raise_notice(struct br_topic *t, int64_t time);
void br_topic_report_notice(struct br_topic *t);

/* ---- anti_entropy.c ---- */

/* Starts the timer if there is a reason to compare. */
void br_topic_plan_comparison(struct br_topic *t);
void br_topic_compare(struct br_topic *t);
/*
 * The hook on_uplink, called each second if we reach most members only through a relay, our uplink. Sends that relay a
 * digest of our streams, to find messages that either side lacks. It ignores `node`, which may be our standby relay: if
 * each member kept a session with both, the relays would carry twice the load.
 */
void br_topic_ask_uplink(void *self, bruit_node node);
/* Our uplink has no room for us, because all sites of a hub have the same one. Sends its spare a digest. */
void br_topic_ask_spare(struct br_topic *t);
void br_topic_take_digest(struct br_topic *t, bruit_node sender, const struct br_topic_frame *digest);
/* `sender` has the feed up to this message. We visit it unless a neighbour brings the message soon. */
void br_topic_note_lead(struct br_topic *t, const struct br_topic_feed *feed, bruit_node sender, uint64_t number);
/* Visits this member if we have lacked such a message for a second. */
void br_topic_visit_if_stranded(struct br_topic *t, bruit_node node);

/* ---- rings.c ---- */

/* Wants the right neighbours, and no others. */
void br_topic_choose_neighbours(struct br_topic *t);
bool br_topic_stands_on_rings(const struct br_topic *t, bruit_node node);
/*
 * Do we depend on a relay, or has some member reported a neighbour that it cannot reach? Then the rings may not reach
 * everybody.
 */
bool br_topic_distrusts_rings(const struct br_topic *t);
/* Wants a session with this member too, until it ends the session or we trust the rings again. */
void br_topic_visit(struct br_topic *t, bruit_node node);
/* Raises the alarm for this time, here and at all members that our sessions lead to. */
void br_topic_raise_alarm(struct br_topic *t, int64_t duration);
/* The hooks. */
void br_topic_on_member(void *self, bruit_node node, uint32_t changes);
void br_topic_on_process(void *self, bruit_node node);
/* A hash of the member's zone; 0 if it has none. */
uint64_t br_topic_zone_of(const struct br_topic *t, bruit_node node);
void br_topic_set_lacks(struct br_topic *t, bruit_node node, bool lacks);

/* ---- shutdown.c ---- */

/* The hooks. */
void br_topic_on_stop(void *self, enum bruit_stop_kind kind);
void br_topic_on_flush(void *self);
void br_topic_hand_over(void *self, struct bruit_handover *out);
/* Remembers how much of the feed this neighbour has, beyond the end of its session. */
void br_topic_note_held(const struct br_topic *t, struct br_topic_feed *feed, uint8_t peer);
/* While we stop: has the feed reached its limit of children? And may we hold its only full copy? */
bool br_topic_stop_is_crowded(const struct br_topic *t, const struct br_topic_feed *feed);
bool br_topic_is_last_holder(const struct br_topic *t, const struct br_topic_feed *feed);
/* Must we flush the feed, and is no neighbour that may stay known to have all of it? */
bool br_topic_may_lack_heir(const struct br_topic *t, const struct br_topic_feed *feed);
/* Have we heard of messages that neither we nor a neighbour that may stay are known to have? */
bool br_topic_has_only_heard(const struct br_topic *t, const struct br_topic_feed *feed);
/* Takes what a hello says about a stop. */
void br_topic_take_stop_flags(struct br_topic *t, struct br_topic_peer *peer, const struct br_topic_hello *hello);

/* ---- stopped_peers.c ---- */

/* Takes a have of a neighbour that stops. */
void br_topic_note_last(struct br_topic *t, struct br_topic_feed *feed, bruit_node sender,
                        const struct br_topic_have *have);
/* `sender` says that its counts may not all arrive, or takes that back. */
void br_topic_note_warning(struct br_topic *t, bruit_node sender, bool stands);
/* Reports a gap for the messages that a stopped neighbour has announced and no member has received. */
void br_topic_review_lasts(struct br_topic *t);

/* ---- final_counts.c ---- */

/* Sends the counts that are due, and withdraws those of feeds that are flushed. br_topic_hand_over() calls it each
 * time. */
void br_topic_send_counts(struct br_topic *t);
/* A datagram of counts has at most so many bytes. Its buffer also holds one more have with both names. */
#define BR_TOPIC_COUNTS_SIZE_MAX 1400
#define BR_TOPIC_COUNT_SIZE_MAX (BRUIT_NAME_MAX + BRUIT_TOPIC_NAME_MAX + 64)
#define BR_TOPIC_COUNTS_BUFFER_SIZE (BR_TOPIC_COUNTS_SIZE_MAX + BR_TOPIC_COUNT_SIZE_MAX)
void br_topic_write_counts_head(const struct br_topic *t, struct br_writer *w);
void br_topic_write_count_frame(struct br_writer *w, const struct br_topic_frame *frame);
/* Writes a have, which withdraws an earlier one unless it `stands`. Returns whether it has `is_last`. */
bool br_topic_write_count(const struct br_topic *t, struct br_writer *w, const struct br_topic_feed *feed, bool stands);
bool br_topic_counts_fit(const struct br_topic *t, const struct br_writer *w);
/* The hook on_message. */
void br_topic_take_counts(void *self, struct bruit_bytes message, struct bruit_bytes body,
                          const struct bruit_addr *from);

/* ---- report.c ---- */

void br_topic_meter_add(struct br_topic_meter *meter, int64_t now, uint32_t bytes);

/* ---- verify.c ---- */

/* Asserts, and returns how many items it has visited. */
size_t br_topic_verify(const struct br_topic *t);

/*
 * Heartbeats carry no traits, so members of 0.7 that use them ignore zones and send no digests. We do as they do:
 * members must agree on the rings, or one might be nobody's neighbour. All members of a cluster have one detector.
 */
static inline bool br_topic_has_heartbeats(const struct br_topic *t)
{
    return bruit_host_config(t->host)->detector == BRUIT_DETECTOR_HEARTBEAT;
}

#endif
