/*
 * Entries and reset records of counters from a hostile member, between our own calls. The input is a series of steps:
 * a byte that chooses the step and the time that passes, and the rest of a key and a value, each behind its size.
 * Whatever the store holds, a list and a get agree, an add changes the count by its amount, and a reset leaves 0.
 */
#include "fuzz.h"

#include "codec/counter/record.h"
#include "module/kv/core.h"

#include <bruit/bruit.h>

static void plant(struct bruit_engine *engine, struct bruit_bytes rest, struct bruit_bytes value, bruit_time ttl)
{
    uint8_t key[BR_KV_KEY_MAX];
    struct br_writer w;
    struct bruit_kv_write how = {
        .struct_size = sizeof how, .lifetime = ttl == 0 ? BRUIT_KV_PERMANENT : BRUIT_KV_EXPIRES, .ttl = ttl};
    br_writer_init(&w, key, sizeof key);
    br_write_bytes(&w, br_bytes_text(BR_KV_COUNTERS));
    br_write_bytes(&w, rest);
    int status = br_kv_write_key(br_kv_of(engine), br_writer_bytes(&w), value, value.size == 0, &how, NULL);
    BR_ASSERT(status == 0 || status == BRUIT_ENOENT);
}

static void add(struct bruit_engine *engine, struct bruit_bytes name, int64_t amount, bruit_time now)
{
    struct bruit_counter before = {0}, after;
    int read = bruit_counter_get(engine, name, &before, now);
    int status = bruit_counter_add(engine, name, amount, BRUIT_SECOND, &after, now);
    BR_ASSERT(status == read || status == BRUIT_ETOOBIG);
    if (status == 0 && before.count != INT64_MAX && before.count != INT64_MIN)
        BR_ASSERT(after.count == before.count + amount && after.ttl > 0);
}

static void reset(struct bruit_engine *engine, struct bruit_bytes name, bruit_time now)
{
    struct bruit_counter counter;
    if (bruit_counter_reset(engine, name, NULL, NULL, now) == 0)
        BR_ASSERT(bruit_counter_get(engine, name, &counter, now) == 0 && counter.count == 0);
}

static void list(const struct bruit_engine *engine, bruit_time now)
{
    struct bruit_counter listed, read;
    for (struct bruit_bytes last = {0}, name = {0};
         bruit_counter_next(engine, br_bytes(NULL, 0), &name, &listed, now) == 0; last = name) {
        BR_ASSERT(br_bytes_compare(last, name) < 0 && listed.ttl > 0);
        BR_ASSERT(bruit_counter_get(engine, name, &read, now) == 0 && read.count == listed.count);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct bruit_module *const modules[] = {&bruit_kv_module};
    static const bruit_time ttls[] = {0, BRUIT_SECOND, 3600 * BRUIT_SECOND, BR_KV_TTL_MAX};
    struct bruit_engine *engine;
    struct bruit_config config;
    struct br_reader r;
    bruit_time now = BRUIT_SECOND;
    bruit_config_lan(&config);
    config.name = br_bytes_text("A");
    config.advertise = (struct bruit_addr){.ip = {127, 0, 0, 1}, .size = 4, .port = 1};
    config.seed = 1;
    config.modules = modules;
    config.module_count = 1;
    BR_ASSERT(bruit_engine_new(&engine, &config, &(struct bruit_env){.struct_size = sizeof(struct bruit_env)}, now) ==
              0);
    for (br_reader_init(&r, br_bytes(data, size < 4096 ? size : 4096)); br_reader_left(&r) > 0;) {
        uint8_t step = br_read_u8(&r);
        struct bruit_bytes rest = br_read_short(&r), value = br_read_short(&r);
        now += (bruit_time)(step >> 3) * 50 * BRUIT_MILLISECOND;
        bruit_tick(engine, now);
        if (step % 8 < 4)
            plant(engine, rest, value, ttls[step % 8]);
        else if (step % 8 < 7)
            add(engine, rest, value.size < 8 ? (int64_t)value.size - 3 : (int64_t)br_load_u64(value.data), now);
        else
            reset(engine, rest, now);
        list(engine, now);
    }
    bruit_engine_free(engine);
    return 0;
}
