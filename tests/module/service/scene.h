/* The world of the tests in this folder. */
#ifndef BR_TEST_ENGINE_SERVICE_SCENE_H
#define BR_TEST_ENGINE_SERVICE_SCENE_H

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

#endif
