/*
 * What a module and a program were told; see mirror.h.
 */
#include "support/mirror.h"

#include "engine/engine.h"
#include "module/kv/core.h"

#include <stdlib.h>
#include <string.h>

#define STATE_CHANGES \
    (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_SUSPECTED | BRUIT_CHANGE_CLEARED | BRUIT_CHANGE_FAILED | BRUIT_CHANGE_LEFT)

struct image {
    bool is_known;
    enum bruit_state state;
    enum bruit_cause cause;
    uint32_t evidence;
    uint64_t identity;
    uint8_t capabilities;
    uint32_t life;
    uint32_t traits;
    bool is_process_unknown;
};

struct mirror {
    struct bruit_engine *engine;
    const char *fault;

    /* As a module. */
    bool is_listening;
    struct image *images; /* by node */
    size_t image_count;
    bool knows_of_cut;

    /* As a program. */
    bool is_cut_off;
    bool is_synced;
};

static uint64_t hash_of(uint64_t hash, struct bruit_bytes bytes)
{
    for (size_t i = 0; i < bytes.size; i++)
        hash = (hash + bytes.data[i] + 1) * UINT64_C(0x100000001b3);
    return hash;
}

static struct image look_at(const struct bruit_engine *engine, bruit_node node)
{
    struct bruit_member m;
    if (!br_view_is_listed(&engine->core.view, node) || bruit_member_get(engine, node, &m) != 0)
        return (struct image){0};
    struct image image = {.is_known = true,
                          .state = m.state,
                          .cause = m.cause,
                          .evidence = m.evidence,
                          .identity = hash_of(0, m.meta),
                          .capabilities = engine->core.view.capabilities[node],
                          .life = m.life,
                          .is_process_unknown = bruit_member_succession(engine, node, 1) == BRUIT_PROCESS_UNKNOWN};
    for (unsigned trait = 0; trait <= BRUIT_TRAIT_UPLINK_TREE; trait++)
        image.traits |= (uint32_t)bruit_member_has_trait(engine, node, (enum bruit_trait)trait) << trait;
    return image;
}

static struct image *image_of(struct mirror *mirror, bruit_node node)
{
    if (node >= mirror->image_count) {
        size_t count = 2 * (size_t)node;
        mirror->images = realloc(mirror->images, count * sizeof *mirror->images);
        if (mirror->images == NULL)
            abort();
        memset(mirror->images + mirror->image_count, 0, (count - mirror->image_count) * sizeof *mirror->images);
        mirror->image_count = count;
    }
    return &mirror->images[node];
}

/* ---- as a module ---- */

static uint32_t change_between(const struct image *was, const struct image *now)
{
    bool was_live = was->is_known && was->state <= BRUIT_SUSPECT;
    if (was->is_known && was->state == now->state)
        return 0;
    switch (now->state) {
    case BRUIT_ALIVE: return was_live ? BRUIT_CHANGE_CLEARED : BRUIT_CHANGE_JOINED;
    case BRUIT_SUSPECT: return BRUIT_CHANGE_SUSPECTED;
    case BRUIT_DEAD: return BRUIT_CHANGE_FAILED;
    default: return BRUIT_CHANGE_LEFT;
    }
}

static void on_member(void *self, bruit_node node, uint32_t changes)
{
    struct mirror *mirror = self;
    struct image *told = image_of(mirror, node), now = look_at(mirror->engine, node);
    if (changes & STATE_CHANGES) {
        if ((changes & STATE_CHANGES) != change_between(told, &now))
            mirror->fault = "modules were told of another change of state than has happened";
        told->is_known = true;
        told->state = now.state;
    }
    if (changes & (STATE_CHANGES | BRUIT_CHANGE_EVIDENCE)) {
        told->cause = now.cause;
        told->evidence = now.evidence;
    }
    if (changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_UPDATED))
        told->identity = now.identity;
    if (changes & (BRUIT_CHANGE_JOINED | BRUIT_CHANGE_PEER))
        told->capabilities = now.capabilities;
    if (changes & BRUIT_CHANGE_EVIDENCE && node == bruit_member_self(mirror->engine))
        mirror->knows_of_cut = bruit_is_cut_off(mirror->engine);
    if (changes & BRUIT_CHANGE_FORGOTTEN)
        *told = (struct image){0};
}

static void on_process(void *self, bruit_node node)
{
    struct mirror *mirror = self;
    struct image *told = image_of(mirror, node), now = look_at(mirror->engine, node);
    told->life = now.life;
    told->traits = now.traits;
    told->is_process_unknown = now.is_process_unknown;
}

static const char *compare_member(struct mirror *mirror, bruit_node node)
{
    struct image *told = image_of(mirror, node), now = look_at(mirror->engine, node);
    if (!told->is_known && (!now.is_known || now.state == BRUIT_DEAD)) /* the first alive may have been refused */
        return NULL;
    if (told->is_known != now.is_known || told->state != now.state)
        return "modules were not told of a member's state";
    if (told->cause != now.cause || told->evidence != now.evidence)
        return "modules were not told of a cause or of evidence";
    if (now.state > BRUIT_SUSPECT)
        return NULL;
    if (told->identity != now.identity)
        return "modules were not told of new metadata";
    if (node == bruit_member_self(mirror->engine))
        return NULL;
    if (told->capabilities != now.capabilities)
        return "modules were not told which modules a member has";
    if (told->life != now.life)
        return "modules were not told of a member's life";
    if (told->traits != now.traits)
        return "modules were not told of a member's traits";
    if (told->is_process_unknown && !now.is_process_unknown)
        return "modules were not told that a member's process is known";
    return NULL;
}

const char *mirror_compare_hooks(struct mirror *mirror)
{
    const char *fault = mirror->fault;
    if (!mirror->is_listening)
        return NULL;
    for (bruit_node node = 1; node < mirror->engine->core.view.used && fault == NULL; node++)
        fault = compare_member(mirror, node);
    if (fault == NULL && mirror->knows_of_cut != bruit_is_cut_off(mirror->engine))
        return "modules were not told that a cut has begun or ended";
    return fault;
}

static const struct bruit_module mirror_module = {
    .struct_size = sizeof mirror_module, .name = "mirror", .on_member = on_member};

/* ---- as a program ---- */

void mirror_take_event(struct mirror *mirror, const struct bruit_event *event)
{
    if (event->type == BRUIT_EVENT_CUT_OFF)
        mirror->is_cut_off = event->changes != 0;
    mirror->is_synced |= event->type == BRUIT_EVENT_KV_SYNCED;
}

const char *mirror_compare_events(struct mirror *mirror)
{
    const struct br_kv *kv = br_kv_of(mirror->engine);
    if (kv != NULL && kv->is_started && !kv->is_loaded && !kv->is_change_notified &&
        br_kv_store_cursor(&kv->store) != kv->change_notified && kv->notify_at == BRUIT_NEVER)
        return "the program was not told that a key has changed";
    bool was_told_of_sync = mirror->is_synced;
    mirror->is_synced = bruit_kv_is_synced(mirror->engine);
    if (mirror->is_synced && !was_told_of_sync)
        return "the program was not told that the store is synced";
    if (bruit_engine_module(mirror->engine, &bruit_status_module) != NULL &&
        mirror->is_cut_off != bruit_is_cut_off(mirror->engine))
        return "the program was not told that a cut has begun or ended";
    return NULL;
}

/* ---- both ---- */

struct mirror *mirror_new(struct bruit_engine *engine)
{
    struct mirror *mirror = calloc(1, sizeof *mirror);
    if (mirror == NULL)
        abort();
    mirror->engine = engine;
    mirror->is_synced = bruit_kv_is_synced(engine);
    *image_of(mirror, bruit_member_self(engine)) = look_at(engine, bruit_member_self(engine));
    /* Behind the back of the configuration, so that no peer and no test sees a difference. */
    mirror->is_listening = engine->host_count < BR_MODULES_MAX;
    if (mirror->is_listening)
        engine->hosts[engine->host_count++] = (struct bruit_host){.engine = engine,
                                                                  .module = &mirror_module,
                                                                  .state = mirror,
                                                                  .hooks.on_process = on_process,
                                                                  .rng = engine->rng};
    return mirror;
}

void mirror_free(struct mirror *mirror)
{
    mirror->engine->host_count -= mirror->is_listening;
    free(mirror->images);
    free(mirror);
}
