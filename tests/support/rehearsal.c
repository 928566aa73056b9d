/*
 * A rehearsal of a restart; see rehearsal.h.
 */
#include "support/rehearsal.h"

#include "module/kv/core.h"

#include <stdlib.h>

/* The tests with more records are about bursts, and would take twice as long. */
#define RECORDS_MAX 3000

/* The bases may differ: a load leaves a run of dots beside the archive's, which the running store has joined. */
static bool has_same_dots(const struct br_kv_context *a, const struct br_kv_context *b, uint64_t id)
{
    uint64_t one = br_kv_context_base(a, id), other = br_kv_context_base(b, id);
    for (uint64_t counter = one < other ? one : other; counter < (one < other ? other : one); counter++) {
        struct br_kv_dot dot = {id, counter + 1};
        if (br_kv_context_covers(a, dot) != br_kv_context_covers(b, dot))
            return false;
    }
    return br_kv_context_last(a, id) == br_kv_context_last(b, id);
}

static const char *compare_contexts(const struct br_kv_context *running, const struct br_kv_context *loaded)
{
    for (uint32_t i = 0; i < running->actor_count; i++)
        if (!has_same_dots(running, loaded, running->actors[running->order[i]].id))
            return "after a restart the store would have seen other writes";
    if (running->archive.unsaved_count > 0 || loaded->archive.unsaved_count > 0)
        return "an idle disk lacks a part of the archive";
    return running->archive.sum != loaded->archive.sum ? "after a restart the store would have another archive" : NULL;
}

static const char *compare_key(const struct br_kv_store *running, uint32_t key, const struct br_kv_store *loaded,
                               struct bruit_bytes own_name)
{
    uint32_t twin = br_kv_store_find(loaded, br_kv_store_name(running, key));
    if (br_kv_store_live_count(running, key) > 0 && !br_kv_store_key(running, key)->is_recorded)
        return "the store does not know that a key has a record";
    for (uint32_t at = br_kv_store_first(running, key); at != BR_KV_NONE; at = br_kv_store_next(running, at)) {
        const struct br_kv_sibling *was = br_kv_store_sibling(running, at);
        uint32_t back = twin == BR_KV_NONE ? twin : br_kv_store_find_dot(loaded, twin, br_kv_store_dot(running, at));
        if (was->is_delete)
            continue;
        if (back == BR_KV_NONE)
            return "a restart would lose a value";
        const struct br_kv_sibling *is = br_kv_store_sibling(loaded, back);
        if (was->hlc != is->hlc || was->life != is->life ||
            !br_bytes_equal(br_kv_store_value(running, at), br_kv_store_value(loaded, back)) ||
            !br_bytes_equal(br_kv_store_owner(running, at), br_kv_store_owner(loaded, back)) ||
            br_kv_store_index(running, at) != br_kv_store_index(loaded, back))
            return "a restart would change a value";
        /* Each start decides anew about the values of its own member. */
        if (was->life == BR_KV_OWNED && !br_bytes_equal(br_kv_store_owner(running, at), own_name) &&
            !(br_kv_sibling_absence(was) & BR_KV_UNSAVED) && br_kv_sibling_absence(was) != br_kv_sibling_absence(is))
            return "a restart would forget that an owner is gone";
    }
    return NULL;
}

static const char *compare_stores(const struct br_kv *running, const struct br_kv *loaded)
{
    const struct br_kv_store *s = &running->store;
    const char *fault = compare_contexts(&s->context, &loaded->store.context);
    for (uint32_t key = br_kv_store_next_slot(s, 0); key != BR_KV_NONE && fault == NULL;
         key = br_kv_store_next_slot(s, key + 1))
        fault = compare_key(s, key, &loaded->store, br_kv_own_name(running));
    if (fault != NULL)
        return fault;
    if (s->live_siblings != loaded->store.live_siblings)
        return "a restart would bring a value back";
    if (running->disk.is_marked != loaded->disk.is_marked)
        return "the disk is wrong about whether the store is incomplete";
    if (running->disk.deltas != loaded->disk.deltas)
        return "the store has lost count of its records of dots";
    bool has_record = running->owned.record == BR_KV_RESTART_FOUND || running->owned.record == BR_KV_RESTART_WRITTEN;
    if (has_record != loaded->owned.is_continued)
        return "the disk is wrong about whether a restart was announced";
    return NULL;
}

static const char *load_and_compare(const struct world_node *node, const struct br_kv *kv, struct bruit_engine *next)
{
    struct bruit_kv_options options = kv->options;
    if (bruit_kv_configure(next, &options) != 0)
        return "a restart would refuse the options";
    for (size_t i = 0; i < node->record_count; i++) {
        const struct world_record *r = &node->records[i];
        if (r->is_of_kv &&
            bruit_kv_load(next, br_bytes(r->bytes, r->key_size), br_bytes(r->bytes + r->key_size, r->value_size)) != 0)
            return "a restart would refuse a record";
    }
    return compare_stores(kv, br_kv_of(next));
}

const char *rehearse_restart(const struct world_node *node)
{
    static const struct bruit_module *const modules[] = {&bruit_kv_module};
    const struct br_kv *kv = br_kv_of(node->engine);
    if (kv == NULL || !node->world->has_disks || node->loads_other_records || node->record_count > RECORDS_MAX)
        return NULL;
    const struct br_kv_disk *disk = &kv->disk;
    if (disk->state != BR_KV_DISK_WORKING || disk->stored < disk->token || disk->has_dropped_op)
        return NULL;
    /* Without memory the context may stay unsaved, and a test need not give a new engine what its disk has. */
    if (node->memory.has_failed || (node->had_records && !kv->is_loaded) || !kv->is_started)
        return NULL;
    struct test_memory memory = {0};
    struct bruit_env env = test_memory_env(&memory);
    struct bruit_config config;
    struct bruit_engine *next;
    bruit_config_lan(&config);
    config.name = node->config.name;
    config.advertise = node->addr;
    config.modules = modules;
    config.module_count = 1;
    config.has_store = true;
    if (bruit_engine_new(&next, &config, &env, node->world->now) != 0)
        abort();
    const char *fault = load_and_compare(node, kv, next);
    bruit_engine_free(next);
    return fault;
}
