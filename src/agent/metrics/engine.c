/* The engine's counters for Prometheus, read at the time of the scrape. docs/operating/monitoring.md has Serf's
 * names. */
#include "agent/metrics/prometheus.h"

#include "base/check.h"
#include "engine/counters.h"

#include <bruit/bruit.h>

static void write_directions(struct br_prom *prom, const char *name, uint64_t in, uint64_t out,
                             const char *help)
{
    br_prom_family(prom, name, help);
    br_prom_sample(prom, "direction", "in", in);
    br_prom_sample(prom, "direction", "out", out);
}

static void write_member_metrics(struct br_prom *prom, const struct bruit_engine *engine)
{
    static const char *const states[] = {"alive", "suspect", "dead", "left"};
    uint64_t by_status[BRUIT_STATUS_FAILED + 1] = {0}, by_state[BRUIT_LEFT + 1] = {0}, suspects = 0;
    struct bruit_status_member entry;
    struct bruit_member member;
    for (size_t at = 0; bruit_status_next(engine, &at, &entry);)
        by_status[entry.status]++;
    for (bruit_node node = 0; (node = bruit_member_next(engine, node)) != 0;) {
        if (bruit_member_get(engine, node, &member) != 0)
            continue;
        by_state[member.state]++;
        suspects += member.state == BRUIT_SUSPECT && bruit_status_find(engine, member.name, &entry) == 0 &&
                    entry.status == BRUIT_STATUS_ALIVE;
    }
    BR_ASSERT(suspects <= by_status[BRUIT_STATUS_ALIVE]);
    by_status[BRUIT_STATUS_ALIVE] -= suspects;
    br_prom_family(prom, "bruit_members", "Members by state. Each member counts once.");
    br_prom_sample(prom, "state", "suspect", suspects);
    for (enum bruit_status status = BRUIT_STATUS_ALIVE; status <= BRUIT_STATUS_FAILED; status++)
        br_prom_sample(prom, "state", bruit_status_text(status), by_status[status]);
    br_prom_family(prom, "bruit_detector_members",
                   "Members in the failure detector, which soon forgets the dead.");
    for (enum bruit_state state = BRUIT_ALIVE; state <= BRUIT_LEFT; state++)
        br_prom_sample(prom, "state", states[state], by_state[state]);
}

static void write_detector_metrics(struct br_prom *prom, const struct bruit_stats *stats,
                                   const struct br_counters *counters)
{
    br_prom_single(prom, "bruit_health_score", stats->health, "Lifeguard's local health; 0 is best.");
    br_prom_single(prom, "bruit_stalls_total", stats->stalls, "Times that this process was stalled.");
    br_prom_single(prom, "bruit_degraded_probes_total", counters->degraded_probes,
                   "Probes that local health slowed down.");
    br_prom_single(prom, "bruit_degraded_timeouts_total", counters->degraded_timeouts,
                   "Suspicions that expired with too few confirmations.");
    br_prom_family(prom, "bruit_claims_total", "SWIM messages that changed the view of a member.");
    br_prom_sample(prom, "state", "alive", counters->alive);
    br_prom_sample(prom, "state", "suspect", counters->suspect);
    br_prom_sample(prom, "state", "dead", counters->dead);
}

static void write_traffic_metrics(struct br_prom *prom, const struct bruit_stats *stats,
                                  const struct br_counters *counters)
{
    write_directions(prom, "bruit_udp_packets_total", stats->datagrams_in, stats->datagrams_out,
                     "Gossip datagrams.");
    write_directions(prom, "bruit_udp_bytes_total", stats->bytes_in, stats->bytes_out,
                     "Bytes of gossip datagrams.");
    write_directions(prom, "bruit_tcp_connections_total", stats->streams_in, stats->streams_out,
                     "Gossip streams.");
    write_directions(prom, "bruit_tcp_bytes_total", stats->stream_bytes_in, stats->stream_bytes_out,
                     "Bytes of gossip streams.");
    write_directions(prom, "bruit_messages_total", counters->user_in, counters->user_out,
                     "Intents, events, queries and state messages that were received, or sent by gossip.");
    write_directions(prom, "bruit_message_bytes_total", counters->user_bytes_in, counters->user_bytes_out,
                     "Bytes of the messages in bruit_messages_total.");
    write_directions(prom, "bruit_sync_size_bytes", counters->remote_state, counters->local_state,
                     "Size of the state in the latest push/pull.");
    br_prom_single(prom, "bruit_send_failures_total", stats->send_failures,
                   "Datagrams that the kernel refused.");
    br_prom_family(prom, "bruit_dropped_total", "Dropped packets, messages and streams.");
    /* A zero for each reason would add half as many series again. A wrong key is the one to alert on. */
    for (enum bruit_drop drop = 0; drop < BRUIT_DROP_COUNT; drop++)
        if (stats->drops[drop] > 0 || drop == BRUIT_DROP_UNDECRYPTABLE)
            br_prom_sample(prom, "reason", bruit_drop_name(drop), stats->drops[drop]);
}

static void write_kv_metrics(struct br_prom *prom, const struct bruit_kv_stat *kv)
{
    br_prom_single(prom, "bruit_kv_keys", kv->keys, "Keys in replicated state.");
    br_prom_single(prom, "bruit_kv_size_bytes", kv->bytes, "Size of keys and values.");
    write_directions(prom, "bruit_kv_writes_total", kv->merged, kv->writes,
                     "Writes of other members and of this one.");
    br_prom_single(prom, "bruit_kv_behind", kv->actors > 0 && kv->sync == BRUIT_KV_BEHIND,
                   "1 if other members may have newer state.");
    br_prom_single(prom, "bruit_kv_full", kv->is_incomplete,
                   "1 if the store refuses writes of other members.");
    br_prom_single(prom, "bruit_kv_disk_failed", kv->is_failed, "1 if the disk refuses writes.");
}

void br_prom_write_engine(struct br_prom *prom, const struct bruit_engine *engine)
{
    struct bruit_stats stats;
    struct bruit_coord_stats coord;
    struct bruit_kv_stat kv;
    BR_ASSERT(engine != NULL);
    bruit_stats_get(engine, &stats);
    write_member_metrics(prom, engine);
    write_detector_metrics(prom, &stats, br_engine_counters(engine));
    write_traffic_metrics(prom, &stats, br_engine_counters(engine));
    br_prom_family(prom, "bruit_queue_messages", "Messages that wait for gossip.");
    br_prom_sample(prom, "queue", "member", stats.rumours);
    br_prom_sample(prom, "queue", "intent", bruit_status_queued(engine));
    br_prom_sample(prom, "queue", "event", bruit_event_queued(engine));
    br_prom_sample(prom, "queue", "query", bruit_query_queued(engine));
    br_prom_single(prom, "bruit_engine_memory_bytes", stats.memory, "Memory that the engine has allocated.");
    br_prom_single(prom, "bruit_engine_allocations_total", stats.allocations, "Allocations of the engine.");
    if (bruit_coord_stats(engine, &coord) == 0) {
        br_prom_single(prom, "bruit_coordinates_rejected_total", coord.rejected,
                       "Invalid network coordinates.");
        br_prom_single(prom, "bruit_coordinates_zero_rtt_total", coord.zero_rtt,
                       "Round trips that took no time.");
    }
    if (bruit_kv_stat(engine, &kv) == 0)
        write_kv_metrics(prom, &kv);
}
