/*
 * A host that sleeps. Unlike in a pause, its kernel answers nothing. Its engine's clock goes on, because the drivers
 * count the time of a suspension.
 *
 * Nothing is sent to such a host (br_sim_effect_of). Segments that were on their way already, and the timers of its own
 * kernel, are held until it wakes, because a connection loses no byte from its middle.
 */
#include "base/check.h"
#include "sim/world/clock.h"

void br_sim_hold(struct br_sim_node *node, struct br_sim_packet *packet)
{
    BR_ASSERT(node->is_suspended);
    if (packet->kind == BR_SIM_DATAGRAM)
        br_sim_lose(node->shard, BRUIT_SIM_LOST_NOBODY);
    if (packet->kind == BR_SIM_DATAGRAM || packet->kind == BR_SIM_KNOCK) {
        br_sim_packet_free(node->shard, packet);
        return;
    }
    packet->next = NULL;
    if (node->held == NULL)
        node->held = packet;
    else
        node->held_last->next = packet;
    node->held_last = packet;
}

static struct br_sim_packet *take_held(struct br_sim_node *node)
{
    struct br_sim_packet *packet = node->held;
    if (packet != NULL)
        node->held = packet->next;
    return packet;
}

void br_sim_held_clear(struct br_sim_node *node)
{
    for (struct br_sim_packet *packet; (packet = take_held(node)) != NULL;)
        br_sim_packet_free(node->shard, packet);
}

static void wake(struct br_sim_node *node)
{
    for (struct br_sim_packet *packet; (packet = take_held(node)) != NULL;)
        br_sim_launch(node, packet, node->index, node->shard->now);
    br_sim_streams_wake(node);
    bruit_sim_kick(node->sim, node->index);
}

void bruit_sim_suspend(struct bruit_sim *sim, uint32_t index, bool is_suspended)
{
    struct br_sim_node *node = br_sim_node(sim, index);
    if (node->is_suspended == is_suspended)
        return;
    node->is_suspended = is_suspended;
    sim->suspended = is_suspended ? sim->suspended + 1 : sim->suspended - 1;
    if (!is_suspended)
        wake(node);
}
