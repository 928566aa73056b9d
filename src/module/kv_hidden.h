/* For the agent, which must not pass over values that do not show: they are hidden, found no room, or are to come. */
#ifndef BR_MODULE_KV_HIDDEN_H
#define BR_MODULE_KV_HIDDEN_H

#include <bruit/counter.h>

/* Has the key a value that shows, or that may show again? */
bool br_kv_is_deletable(const struct bruit_engine *engine, struct bruit_bytes key);
/* The first such key that begins with `prefix` and is greater than `after`, until the next input. Empty: none. */
struct bruit_bytes br_kv_next_deletable(const struct bruit_engine *engine, struct bruit_bytes prefix,
                                        struct bruit_bytes after);
/* A small number that stays the same for as long as the key has a value. UINT32_MAX for a key that the store lacks. */
uint32_t br_kv_slot_of(const struct bruit_engine *engine, struct bruit_bytes key);
/* How many writes of its cluster the store has seen, since the cluster began. Cost: a pass over all their writers. */
uint64_t br_kv_count_writes(const struct bruit_engine *engine);
/* The number of hidden values of other owners. Cost: a walk over all values, if any is owned. */
uint64_t br_kv_count_hidden(const struct bruit_engine *engine);
/* The same below `prefix`, of owners that are alive again. Each of these values will soon show or end. */
uint64_t br_kv_count_returning(const struct bruit_engine *engine, struct bruit_bytes prefix);
/* The hidden values of owners that are not live, which force-leave would delete. Cost: a walk, if any is hidden. */
struct br_kv_abandoned {
    uint64_t count, bytes;
    struct bruit_bytes owner; /* of one of them, until the next input. The member list may have forgotten it */
};
struct br_kv_abandoned br_kv_count_abandoned(const struct bruit_engine *engine);
/* Makes bruit_kv_list() and bruit_kv_next_change() give the keys with br_kv_is_of_catalog() for any prefix. */
void br_kv_list_catalog_keys(struct bruit_engine *engine);
/* The keys of services, which bruit_kv_stat() leaves out. */
uint64_t br_kv_count_reserved(const struct bruit_engine *engine);
/* The entries and reset records of counters, which bruit_kv_stat() counts only among its bytes. */
void br_kv_count_counters(const struct bruit_engine *engine, uint64_t *keys, uint64_t *bytes);
/* What services use of their sixteenth on top of the limits. The engine must have the kv module. */
void br_kv_count_extra(const struct bruit_engine *engine, uint64_t *keys, uint64_t *bytes);
/* Has the store had no room for a write of others, which it still lacks? */
bool br_kv_is_too_small(const struct bruit_engine *engine);
/* The same for a write of a key that the store holds, and for a record of a service that a live peer can serve. */
bool br_kv_is_outdated(const struct bruit_engine *engine, struct bruit_bytes key);
bool br_kv_lacks_services(const struct bruit_engine *engine);
/* Does it hold more than its limits allow? That takes a call of bruit_kv_set_limits(). */
bool br_kv_is_overfull(const struct bruit_engine *engine);
/*
 * Are we in the minority of a partition? As in bruit_is_cut_off(), members that have left or crashed do not count, and
 * unreachable ones count for cut_off_timeout at most. False without the kv module.
 */
bool br_kv_is_cut_off(const struct bruit_engine *engine);
/* Is there a sign that peers have writes which we lack? Unlike BRUIT_KV_BEHIND, being ahead of them does not count. */
bool br_kv_is_catching_up(const struct bruit_engine *engine);
/* An input. Returns false, and hurries a comparison, if the store has had none since a stall or a minority. */
bool br_kv_make_up_for_absence(struct bruit_engine *engine, bruit_time now);
/* Has an empty store that founded a cluster met members that it has not compared with? They may be the real cluster. */
bool br_kv_may_lack_all(const struct bruit_engine *engine);
/* Restarts the 30 s of an unsynced store that has never had its cluster's state. Returns false for any other store. */
bool br_kv_prolong_wait(struct bruit_engine *engine, bruit_time now);
/*
 * Holds a store that has never been complete back until it has compared with a complete one, or br_kv_note_server().
 * Returns false for any other store. `has_served` overrides the mark on a loaded disk. Call it before the first
 * write, and not with config.start_empty. For both functions, the engine must have the kv module.
 */
bool br_kv_await_server(struct bruit_engine *engine, bool has_served, bruit_time now);
void br_kv_note_server(struct bruit_engine *engine, bruit_time now);
/* Has the store caught up with its cluster in this life? Beside busy peers, no comparison need have been complete. */
bool br_kv_has_caught_up(const struct bruit_engine *engine);
/* Of many members that came at once, the store has compared with a sample. It is catching up until this has run. */
void br_kv_compare_with_rest(struct bruit_engine *engine, bruit_time now);

/* As bruit_counter_add(), but an input that writes the entry at once. `how` and `request` are those of a reset. */
int br_counter_add_awaited(struct bruit_engine *engine, struct bruit_bytes name, int64_t amount, bruit_time ttl,
                           const struct bruit_kv_write *how, uint32_t *request, struct bruit_counter *out,
                           bruit_time now);
/* As bruit_counter_reset() without `how`, but also before the initial sync. Adds that the sync brings later count. */
int br_counter_reset_unsynced(struct bruit_engine *engine, struct bruit_bytes name, bruit_time now);
/* An input that sends the batch now if it begins a counter, so that bruit_counter_next() finds our own adds. */
void br_counter_send_new(struct bruit_engine *engine, bruit_time now);

/* options.ack. The engine must have the kv module. */
uint64_t br_kv_default_ack(const struct bruit_engine *engine);
/*
 * Would a safe write wait for earlier ones? `missing_key` is that of a delete which finds no value, and else empty. The
 * engine must have the kv module.
 */
bool br_kv_would_wait(struct bruit_engine *engine, struct bruit_bytes missing_key, bool is_plain);

/* The zones of the live members with a store, ours included, up to BRUIT_KV_ACK_MAX. Cost: parses all their tags. */
uint32_t br_kv_count_zones(const struct bruit_engine *engine);

#endif
