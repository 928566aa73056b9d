/* The operations on services. */
#include "operations.h"

#include "base/check.h"
#include "driver/thread/modules.h"

static int put_service(struct br_py_context *c)
{
    BR_ASSERT(c->call->options != NULL);
    const struct bruit_service *service = c->call->options;
    int error = br_thread_check_service(c->engine, service->id);
    if (error == 0)
        error = bruit_service_put(c->engine, service, c->now);
    if (error == BRUIT_ETOOBIG)
        (void)snprintf(c->why, sizeof c->why,
                       "a service has at most %d bytes of name or ID, %d tags or pairs, and %d bytes in all",
                       BRUIT_SERVICE_ID_MAX, BRUIT_SERVICE_ITEMS_MAX, BRUIT_SERVICE_SIZE_MAX);
    if (error == BRUIT_EFULL)
        (void)snprintf(c->why, sizeof c->why, "replicated state is full: delete keys, or raise kv_memory");
    return error;
}

static int remove_service(struct br_py_context *c)
{
    BR_ASSERT(c->call->options != NULL);
    br_pack_bool(c->out, NULL, bruit_service_remove(c->engine, c->call->options, c->now) == 0);
    return 0;
}

static int set_grace(struct br_py_context *c)
{
    return bruit_service_set_grace(c->engine, c->call->number);
}

static void pack_instance(struct br_blob *out, const struct bruit_instance *instance)
{
    const struct bruit_service *service = instance->service;
    br_pack_array(out, NULL, 10);
    br_pack_string(out, NULL, service->name);
    br_pack_text(out, NULL, instance->member);
    br_pack_string(out, NULL, service->id);
    br_py_pack_addr(out, &instance->member_addr);
    br_pack_string(out, NULL, service->address);
    br_pack_uint(out, NULL, service->port);
    br_pack_array(out, NULL, service->tag_count);
    for (size_t i = 0; i < service->tag_count; i++)
        br_pack_string(out, NULL, service->tags[i]);
    br_pack_map(out, NULL, service->meta_count);
    for (size_t i = 0; i < service->meta_count; i++) {
        br_pack_string(out, NULL, service->meta[i].key);
        br_pack_string(out, NULL, service->meta[i].value);
    }
    br_pack_string(out, NULL, bruit_health_text(instance->health));
    br_pack_string(out, NULL, bruit_health_text(instance->last_health));
}

static int list_instances(struct br_py_context *c)
{
    struct bruit_bytes changed, all = {0};
    while (bruit_service_next_change(c->engine, &changed))
        continue; /* only then does the next change cause an event */
    for (const struct bruit_instance *i = NULL; (i = bruit_service_next(c->engine, all, i)) != NULL;) {
        struct bruit_bytes name = bruit_text(i->service->name); /* empty for the member's own checks */
        if (name.size > 0 && (c->call->name.size == 0 || br_bytes_equal(name, c->call->name)))
            pack_instance(c->out, i);
    }
    return br_thread_gate(c->engine, BRUIT_READ_SERVICES, all, 0, c->why);
}

const struct br_py_operation br_py_service_operations[] = {
    {"put service", put_service, &bruit_service_module},       /* options: bruit_service */
    {"remove service", remove_service, &bruit_service_module}, /* options: the ID -> whether it existed */
    {"service grace", set_grace, &bruit_service_module},       /* number: duration */
    {"instances", list_instances, &bruit_service_module},      /* name, or all -> instances */
    {0},
};
