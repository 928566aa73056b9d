/* The broadcasts and the state of a plain memberlist program: see <bruit/delegate.h>. */
#include "base/bytes.h"

#include <bruit/delegate.h>

struct delegate {
    struct bruit_host *host;
    uint8_t *state; /* owned */
    size_t state_size;
    bool has_state;
};

static struct bruit_bytes delegate_export(void *self)
{
    const struct delegate *d = self;
    return br_bytes(d->state, d->state_size);
}

static void delegate_merge(void *self, struct bruit_bytes state, bool join)
{
    const struct delegate *d = self;
    struct bruit_event event = {.type = BRUIT_EVENT_DELEGATE_STATE, .changes = join, .data = state};
    if (d->has_state)
        (void)bruit_host_emit(d->host, &event); /* without room, a later sync brings the state again */
}

static int delegate_init(void *self, struct bruit_host *host)
{
    ((struct delegate *)self)->host = host;
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .export_state = delegate_export,
                                                        .merge_state = delegate_merge});
}

static void delegate_fini(void *self)
{
    struct delegate *d = self;
    if (d->state != NULL)
        (void)bruit_host_resize(d->host, d->state, d->state_size, 0); /* frees */
}

const struct bruit_module bruit_delegate_module = {
    .struct_size = sizeof(struct bruit_module),
    .name = "delegate",
    .state_size = sizeof(struct delegate),
    .init = delegate_init,
    .fini = delegate_fini,
};

int bruit_delegate_set_state(struct bruit_engine *engine, struct bruit_bytes state)
{
    struct delegate *d = bruit_engine_module(engine, &bruit_delegate_module);
    if (d == NULL)
        return BRUIT_ENOENT;
    if (state.size > BRUIT_DELEGATE_STATE_MAX)
        return BRUIT_ETOOBIG;
    uint8_t *copy = NULL;
    if (state.size > 0) {
        copy = bruit_host_resize(d->host, NULL, 0, state.size);
        if (copy == NULL)
            return BRUIT_ENOMEM;
        memcpy(copy, state.data, state.size);
    }
    delegate_fini(d);
    *d = (struct delegate){.host = d->host, .state = copy, .state_size = state.size, .has_state = true};
    return 0;
}

int bruit_delegate_broadcast(struct bruit_engine *engine, struct bruit_bytes message, bruit_time now)
{
    struct delegate *d = bruit_engine_module(engine, &bruit_delegate_module);
    if (d == NULL)
        return BRUIT_ENOENT;
    if (message.size == 0)
        return BRUIT_EINVAL;
    if (message.size > bruit_host_message_room(d->host))
        return BRUIT_ETOOBIG;
    if (bruit_host_queued(d->host, 0) >= BRUIT_QUEUE_MAX)
        return BRUIT_EFULL;
    bruit_host_input(d->host, now);
    return bruit_host_broadcast(d->host, message, 0) != 0 ? 0 : BRUIT_ENOMEM;
}
