/*
 * The records of remembered members in a library's state.db.
 *
 * The input is pairs of a key and a value, each behind a byte with its size. An engine loads them, tries to join these
 * members, and lists them as failed. All that it stores meanwhile must be readable, and no memory may be left.
 */
#include "fuzz.h"

#include "base/check.h"
#include "module/partition/remembered.h"
#include "support/memory.h"

#include <bruit/bruit.h>

#define WALL_MS UINT64_C(1700000000000)
#define RECORDS_MAX 16

static void pull(struct bruit_engine *engine, bruit_time now)
{
    uint8_t buffer[1500];
    struct bruit_datagram datagram;
    struct bruit_stream_op op;
    struct bruit_store_op write;
    struct bruit_event event;
    struct br_remembered member;
    while (bruit_next_datagram(engine, buffer, sizeof buffer, &datagram, now))
        continue;
    while (bruit_next_stream_op(engine, &op))
        if (op.type == BRUIT_STREAM_OPEN)
            (void)bruit_stream_closed(engine, op.stream, BRUIT_EREFUSED, now);
    while (bruit_next_store_op(engine, &write)) {
        BR_ASSERT(write.is_delete || br_remembered_read(&member, write.key, write.value, WALL_MS));
        (void)bruit_stored(engine, write.token, 0, now);
    }
    while (bruit_next_event(engine, &event))
        continue;
}

/* Programs use a cause as an index, so a damaged record must not hand them an unknown one. */
static void check_members(const struct bruit_engine *engine)
{
    struct bruit_status_member member;
    for (size_t position = 0; bruit_status_next(engine, &position, &member);) {
        BR_ASSERT(member.name.size > 0);
        BR_ASSERT(bruit_cause_text(member.cause) != NULL);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct bruit_module *const modules[] = {&bruit_status_module};
    struct test_memory memory;
    struct bruit_engine *engine;
    struct bruit_config config;
    struct br_reader r;
    bruit_time now = 10000 * BRUIT_SECOND;
    bruit_config_lan(&config);
    config.name = br_bytes_text("m");
    config.advertise = (struct bruit_addr){.ip = {10, 0, 0, 1}, .size = 4, .port = 7946};
    config.modules = modules;
    config.module_count = 1;
    config.has_store = true;
    test_memory_init(&memory);
    struct bruit_env env = test_memory_env(&memory);
    env.on_misuse = BRUIT_MISUSE_CONTINUE;
    int status = bruit_engine_new(&engine, &config, &env, now);
    BR_ASSERT(status == 0);
    status = bruit_status_keep(engine, WALL_MS * BRUIT_MILLISECOND, now);
    BR_ASSERT(status == 0);
    br_reader_init(&r, br_bytes(data, size));
    for (unsigned i = 0; i < RECORDS_MAX && br_reader_left(&r) > 0 && !r.failed; i++) {
        struct bruit_bytes key = br_read_bytes(&r, br_read_u8(&r));
        (void)bruit_status_load(engine, key, br_read_bytes(&r, br_read_u8(&r)));
    }
    for (unsigned i = 0; i < 40; i++, now += 250 * BRUIT_MILLISECOND) {
        (void)bruit_tick(engine, now);
        pull(engine, now);
    }
    check_members(engine);
    bruit_engine_free(engine);
    BR_ASSERT(memory.in_use == 0);
    return 0;
}
