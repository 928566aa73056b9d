/* What the tests of marks and of external nodes write, and how they read it. Node 0 writes, and node 1 reads. */
#ifndef BR_TEST_MODULE_SERVICE_RECORDS_H
#define BR_TEST_MODULE_SERVICE_RECORDS_H

#include "codec/catalog/mark.h"
#include "module/service/scene.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct world *w;
static struct bruit_engine *reader;

static inline int start_three(void **state)
{
    (void)state;
    w = service_world();
    world_cluster(w, 3);
    world_run(w, BRUIT_SECOND);
    reader = w->nodes[1].engine;
    return 0;
}

static inline int stop(void **state)
{
    (void)state;
    world_free(w);
    return 0;
}

static inline void spread(void)
{
    for (uint32_t node = 0; node < 3; node++)
        if (w->nodes[node].engine != NULL)
            world_settle(w, node);
    world_run(w, BRUIT_SECOND);
}

static inline void put_key(const char *key, struct bruit_bytes value, bruit_time ttl)
{
    struct bruit_kv_write how = {
        .struct_size = sizeof how, .lifetime = ttl != 0 ? BRUIT_KV_EXPIRES : BRUIT_KV_PERMANENT, .ttl = ttl};
    assert_int_equal(bruit_kv_put(w->nodes[0].engine, bruit_text(key), value, &how, NULL, w->now), 0);
    spread();
}

static inline void delete_key(const char *key)
{
    assert_int_equal(bruit_kv_delete(w->nodes[0].engine, bruit_text(key), NULL, NULL, w->now), 0);
    spread();
}

static inline void set_mark(struct br_mark mark, bruit_time ttl)
{
    uint8_t value[BR_MARK_SIZE_MAX];
    struct br_writer writer;
    br_writer_init(&writer, value, sizeof value);
    mark.by = "n0";
    br_mark_encode(&writer, &mark);
    put_key(BR_MARK_KEY(&mark), br_writer_bytes(&writer), ttl);
}

static inline void end_mark(struct br_mark mark)
{
    delete_key(BR_MARK_KEY(&mark));
}

static inline void offer(uint32_t node, struct bruit_service service)
{
    service.struct_size = sizeof service;
    assert_int_equal(bruit_service_put(w->nodes[node].engine, &service, w->now), 0);
    spread();
}

static inline void describe(char text[512], const struct bruit_instance *i)
{
    (void)snprintf(text + strlen(text), 512 - strlen(text), "%s%.*s/%s%s", text[0] != 0 ? " " : "", (int)i->member.size,
                   (const char *)i->member.data, i->service->id, i->health == BRUIT_HEALTH_CRITICAL ? "!" : "");
}

/* `expected` is such as "n0/web n2/web!", where "!" is critical. All three ways to read must agree on it. */
static inline void expect_instances(const char *name, const char *expected)
{
    char named[512] = "", all[512] = "", found[512] = "", members[16][32], ids[16][32];
    size_t count = 0;
    for (const struct bruit_instance *i = NULL; (i = bruit_service_next_named(reader, name, i)) != NULL; count++) {
        describe(named, i);
        (void)snprintf(members[count], sizeof *members, "%.*s", (int)i->member.size, (const char *)i->member.data);
        (void)snprintf(ids[count], sizeof *ids, "%s", i->service->id);
    }
    for (const struct bruit_instance *i = NULL; (i = bruit_service_next(reader, bruit_text(""), i)) != NULL;)
        if (strcmp(i->service->name, name) == 0)
            describe(all, i);
    for (size_t i = 0; i < count; i++)
        describe(found, bruit_service_find(reader, bruit_text(members[i]), ids[i]));
    assert_string_equal(named, expected);
    assert_string_equal(all, expected);
    assert_string_equal(found, expected);
}

/* Empties both lists of changes. Expects these names of services, and these members; "*" is any. */
static inline void expect_changes(const char *names, const char *members)
{
    bool (*const takes[])(struct bruit_engine *, struct bruit_bytes *) = {bruit_service_next_changed_name,
                                                                          bruit_service_next_change};
    const char *const expected[] = {names, members};
    for (size_t i = 0; i < 2; i++) {
        char text[512] = "";
        for (struct bruit_bytes name; takes[i](reader, &name);) {
            name = name.size == 0 ? bruit_text("*") : name;
            (void)snprintf(text + strlen(text), sizeof text - strlen(text), "%s%.*s", text[0] != 0 ? " " : "",
                           (int)name.size, (const char *)name.data);
        }
        assert_string_equal(text, expected[i]);
    }
}

#endif
