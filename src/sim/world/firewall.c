/*
 * A stateful firewall or NAT in front of a node, after Linux's connection tracking. A *flow* is the datagrams between
 * the node and one peer. The node opens it, and each datagram in either direction keeps it open.
 *
 * stream.c stops the connections that others dial, because the dialler's kernel must try again.
 */
#include "base/check.h"
#include "sim/world/core.h"

#include <stdlib.h>
#include <string.h>

#define FLOW_LIFETIME (30 * BRUIT_SECOND) /* the default of nf_conntrack_udp_timeout */

static void forget_flows(struct br_sim_node *node)
{
    free(node->flows);
    node->flows = NULL;
    node->flow_count = 0;
}

void bruit_sim_set_firewall(struct bruit_sim *sim, uint32_t index, bool has_firewall)
{
    struct br_sim_node *node = br_sim_node(sim, index);
    node->has_firewall = has_firewall;
    if (!has_firewall)
        forget_flows(node);
}

void bruit_sim_forget_connections(struct bruit_sim *sim, uint32_t index, bool resets)
{
    struct br_sim_node *node = br_sim_node(sim, index);
    forget_flows(node);
    br_sim_streams_forget(node, resets ? BR_SIM_IS_RESET : BR_SIM_VANISHES);
}

void br_sim_firewall_note(struct br_sim_node *node, uint32_t peer)
{
    uint32_t count = node->sim->count;
    BR_ASSERT(peer < count);
    if (peer >= node->flow_count) {
        bruit_time *flows = realloc(node->flows, count * sizeof *flows);
        if (flows == NULL) {
            node->shard->stats.short_of_memory++;
            return;
        }
        memset(flows + node->flow_count, 0, (count - node->flow_count) * sizeof *flows);
        node->flows = flows;
        node->flow_count = count;
    }
    node->flows[peer] = node->shard->now + FLOW_LIFETIME;
}

bool br_sim_firewall_admits(struct br_sim_node *node, const struct br_sim_packet *packet)
{
    BR_ASSERT(node->has_firewall);
    if (packet->kind != BR_SIM_DATAGRAM && packet->kind != BR_SIM_KNOCK)
        return true;
    if (packet->from >= node->flow_count || node->flows[packet->from] <= node->shard->now)
        return false;
    br_sim_firewall_note(node, packet->from);
    return true;
}
