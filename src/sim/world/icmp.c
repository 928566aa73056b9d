/*
 * ICMP's "port unreachable", for datagrams with `wants_refusal`. Packets do not carry tokens, so a *knock* travels
 * beside such a datagram. It comes back if no process listens, or if a rule refuses it.
 */
#include "base/time.h"
#include "sim/world/core.h"

/* Takes the packet over. */
static void send_icmp(struct br_sim_node *node, uint32_t to, struct br_sim_packet *packet)
{
    const struct br_sim_way *way = br_sim_way_of(node->sim, node->index, to);
    struct br_sim_effect effect;
    br_sim_effect_of(node, to, BRUIT_SIM_DATAGRAMS, &effect);
    packet->from = node->index;
    packet->to = to;
    if (effect.block && effect.refuse && packet->kind == BR_SIM_KNOCK) {
        packet->kind = BR_SIM_NO_PORT;
        packet->to = node->index;
        br_sim_launch(node, packet, node->index, node->shard->now + 1);
    } else if (effect.block || effect.lose || node->addr.size == 0 || br_sim_chance(&node->rng, way->loss)) {
        br_sim_packet_free(node->shard, packet);
    } else {
        bruit_time at = node->shard->now + br_sim_latency(node, to, way) + effect.delay;
        br_sim_launch(node, packet, to, br_time_max(effect.clog, at));
    }
}

void br_sim_knock(struct br_sim_node *node, uint32_t to, uint64_t token)
{
    struct br_sim_packet *packet = to == BRUIT_SIM_NOBODY ? NULL : br_sim_packet_new(node->shard, 0);
    if (packet == NULL)
        return;
    packet->kind = BR_SIM_KNOCK;
    packet->line = token;
    send_icmp(node, to, packet);
}

void br_sim_take_knock(struct br_sim_node *node, struct br_sim_packet *packet)
{
    packet->kind = BR_SIM_NO_PORT;
    if (node->engine == NULL)
        send_icmp(node, packet->from, packet);
    else
        br_sim_packet_free(node->shard, packet);
}
