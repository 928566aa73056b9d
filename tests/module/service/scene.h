/* The world of the tests in this folder. */
#ifndef BR_TEST_ENGINE_SERVICE_SCENE_H
#define BR_TEST_ENGINE_SERVICE_SCENE_H

#include "codec/memberlist.h"
#include "support/peer.h"
#include "support/world.h"

#include <bruit/kv.h>
#include <bruit/service.h>
#include <bruit/status.h>

/* It has no members yet. Those that are added watch, and have the service module. */
static inline struct world *service_world(void)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module, &bruit_kv_module, &bruit_service_module};
    struct world *world = world_new(9);
    world->trace_level = BRUIT_TRACE_WARN;
    world->config.modules = modules;
    world->config.module_count = 3;
    world->config.watch = BRUIT_WATCH_ON;
    return world;
}

/* Kills `node`, and has `accuser` tell `listener` that it has crashed. */
static inline void crash_at(struct world *world, uint32_t node, uint32_t listener, const char *accuser)
{
    uint8_t bytes[64];
    struct br_writer out;
    world_kill(world, node);
    br_writer_init(&out, bytes, sizeof bytes);
    br_dead_encode(&out,
                   &(struct br_dead){.incarnation = world_incarnation_of(world, listener, world->nodes[node].name),
                                     .node = bruit_text(world->nodes[node].name),
                                     .from = bruit_text(accuser),
                                     .cause = br_cause_make(BRUIT_CAUSE_CRASHED, BRUIT_EVIDENCE_CLOSED)});
    struct peer *peer = peer_new(world, listener, "peer", 1);
    peer_raw(peer, br_writer_bytes(&out));
    int status = peer_send(peer);
    BR_ASSERT(status == 0);
    peer_free(peer);
}

#endif
