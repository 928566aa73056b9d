/* See puppet.h. */
#include "support/puppet.h"

#include <bruit/module.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

struct puppet {
    struct bruit_host *host;
    uint8_t *heard; /* owned; each message behind its size */
    size_t size, capacity, read;
};

static void puppet_on_message(void *self, bruit_node from, struct bruit_bytes message)
{
    struct puppet *p = self;
    size_t end = p->size + sizeof message.size + message.size;
    (void)from;
    if (end > p->capacity)
        p->heard = realloc(p->heard, p->capacity = 2 * end);
    assert_non_null(p->heard);
    memcpy(p->heard + p->size, &message.size, sizeof message.size);
    if (message.size > 0)
        memcpy(p->heard + end - message.size, message.data, message.size);
    p->size = end;
}

static void puppet_on_datagram(void *self, struct bruit_bytes message, struct bruit_bytes body,
                               const struct bruit_addr *from)
{
    (void)body;
    (void)from;
    puppet_on_message(self, 0, message);
}

static int puppet_init(void *self, struct bruit_host *host)
{
    ((struct puppet *)self)->host = host;
    return bruit_host_hooks(host, &(struct bruit_hooks){.struct_size = sizeof(struct bruit_hooks),
                                                        .link_message_max = BRUIT_LINK_MESSAGE_MAX,
                                                        .on_link_message = puppet_on_message});
}

static void puppet_fini(void *self)
{
    free(((struct puppet *)self)->heard);
}

static struct bruit_module puppet_module = {.struct_size = sizeof puppet_module,
                                            .state_size = sizeof(struct puppet),
                                            .on_message = puppet_on_datagram,
                                            .init = puppet_init,
                                            .fini = puppet_fini};

static struct puppet *puppet_of(const struct world *w, uint32_t node)
{
    return bruit_engine_module(w->nodes[node].engine, &puppet_module);
}

static bruit_node first_member(const struct world *w, uint32_t node)
{
    return bruit_member_find(w->nodes[node].engine, world_bytes("n0"));
}

void puppets_start(struct world *w, const struct bruit_module *module, uint32_t count)
{
    static const struct bruit_module *modules[2];
    modules[0] = module;
    modules[1] = &puppet_module;
    puppet_module.name = module->name;
    puppet_module.capability = module->capability;
    puppet_module.message_types = module->message_types;
    puppet_module.message_type_count = module->message_type_count;
    for (uint32_t i = w->count; i <= count; i++) {
        w->config.modules = modules + (i > 0);
        w->config.module_count = 1;
        assert_int_equal(world_start(w, world_add(w)), 0);
        assert_true(i == 0 || world_join(w, i, 0) == 0);
    }
    assert_true(world_wait_all_alive(w, 30 * BRUIT_SECOND));
    for (uint32_t i = 1; i <= count; i++) {
        bruit_host_input(puppet_of(w, i)->host, w->now);
        assert_int_equal(bruit_host_link_open(puppet_of(w, i)->host, first_member(w, i)), 0);
    }
    world_run(w, 10 * BRUIT_SECOND);
}

void puppet_say(struct world *w, uint32_t node, struct bruit_bytes message)
{
    bruit_host_input(puppet_of(w, node)->host, w->now);
    assert_int_equal(bruit_host_link_send(puppet_of(w, node)->host, first_member(w, node), message), 0);
    world_settle(w, node);
    world_run(w, 5 * BRUIT_MILLISECOND);
}

bool puppet_hear(const struct world *w, uint32_t node, struct bruit_bytes *message)
{
    struct puppet *p = puppet_of(w, node);
    if (p->read == p->size)
        return false;
    memcpy(&message->size, p->heard + p->read, sizeof message->size);
    message->data = p->heard + p->read + sizeof message->size;
    p->read += sizeof message->size + message->size;
    return true;
}

void puppet_pause(struct world *w, uint32_t node, bool is_paused)
{
    bruit_host_link_pause(puppet_of(w, node)->host, first_member(w, node), is_paused);
    world_settle(w, node);
}
