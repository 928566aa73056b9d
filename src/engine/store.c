/*
 * The store: writes of modules to the disk of the host (<bruit/engine.h>, "the store").
 *
 * A ring keeps the writes in order. A pulled write stays in it until the driver reports its result, so the driver needs
 * no copy.
 */
#include "engine/engine.h"

#include "base/check.h"
#include "module/host.h"

/* A ring that a burst has made larger is freed when it is empty. */
#define STORE_WRITES_KEPT 256

int br_store_write(struct bruit_engine *engine, uint32_t host, struct bruit_bytes key, struct br_buf *value,
                   size_t size, uint64_t *token)
{
    BR_ASSERT(size <= br_buf_bytes(value).size);
    if (!engine->core.config.has_store)
        return BRUIT_ENOSYS;
    if (key.size == 0 || key.size > BRUIT_STORE_KEY_MAX)
        return BRUIT_EINVAL;
    if (engine->store_size + key.size + size > BRUIT_STORE_QUEUE_MAX)
        return BRUIT_EFULL;
    int status = br_ring_reserve(&engine->store, 1);
    if (status != 0)
        return status;
    struct br_buf *name = br_buf_new(&engine->core.alloc, key);
    if (name == NULL)
        return BRUIT_ENOMEM;
    *token = ++engine->store_token;
    engine->store_size += key.size + size;
    *(struct br_store_write *)br_ring_push(&engine->store) = (struct br_store_write){
        .key = name, .value = br_buf_hold(value), .size = (uint32_t)size, .token = *token, .host = host};
    return 0;
}

/* The writes keep their places, because tokens have no gaps. */
void br_host_void_stores(struct bruit_host *host, uint8_t first_byte)
{
    struct bruit_engine *engine = host->engine;
    for (uint32_t i = engine->store_fetched; i < br_ring_count(&engine->store); i++) {
        struct br_store_write *write = br_ring_at(&engine->store, i);
        if (write->host != (uint32_t)(host - engine->hosts))
            continue;
        br_buf_drop(&engine->core.alloc, write->value);
        engine->store_size -= write->size;
        write->key->data[0] = first_byte;
        write->value = NULL;
        write->size = 0;
    }
}

static void drop_first(struct bruit_engine *engine)
{
    struct br_store_write *write = br_ring_front(&engine->store);
    br_buf_drop(&engine->core.alloc, write->key);
    br_buf_drop(&engine->core.alloc, write->value);
    br_ring_pop(&engine->store);
}

void br_store_fini(struct bruit_engine *engine)
{
    while (br_ring_front(&engine->store) != NULL)
        drop_first(engine);
    br_ring_fini(&engine->store);
}

bool bruit_next_store_op(struct bruit_engine *engine, struct bruit_store_op *out)
{
    const struct br_store_write *write = br_ring_at(&engine->store, engine->store_fetched);
    if (write == NULL)
        return false;
    const char *name = write->host == BR_STORE_OF_TLS      ? "tls"
                       : write->host == BR_STORE_OF_TOKENS ? "tokens"
                                                           : engine->hosts[write->host].module->name;
    engine->store_fetched++;
    engine->store_size -= write->key->size + write->size;
    *out = (struct bruit_store_op){
        .token = write->token,
        .space = br_bytes_string(name),
        .key = br_buf_bytes(write->key),
        .value = br_bytes(write->value == NULL ? write->key->data : write->value->data, write->size),
        .is_delete = write->value == NULL};
    return true;
}

int bruit_stored(struct bruit_engine *engine, uint64_t token, int status, bruit_time now)
{
    br_engine_input(engine, now);
    uint64_t reported = engine->store_token - br_ring_count(&engine->store);
    if (token > reported + engine->store_fetched)
        return BRUIT_EINVAL;
    for (; reported < token; reported++, engine->store_fetched--)
        drop_first(engine);
    br_ring_trim(&engine->store, STORE_WRITES_KEPT);
    if (engine->tls != NULL)
        br_tls_stored(engine->tls, status);
    for (size_t i = 0; i < engine->host_count; i++)
        if (engine->hosts[i].module->on_stored != NULL)
            engine->hosts[i].module->on_stored(engine->hosts[i].state, token, status);
    return 0;
}
