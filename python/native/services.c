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
    br_pack_text(out, NULL, instance->member);
    br_pack_string(out, NULL, service->id);
    br_pack_string(out, NULL, service->name);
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
    br_pack_bool(out, NULL, instance->is_external);
}

/* `tag` has its zero byte, because a tag may be empty. Without any byte, it admits all. */
static bool has_tag(const struct bruit_service *service, struct bruit_bytes tag)
{
    for (size_t i = 0; tag.size > 0 && i < service->tag_count; i++)
        if (br_bytes_equal(br_bytes(service->tags[i], strlen(service->tags[i]) + 1), tag))
            return true;
    return tag.size == 0;
}

static int list_instances(struct br_py_context *c)
{
    const struct br_py_call *call = c->call;
    char name[BRUIT_SERVICE_ID_MAX + 1] = ""; /* stays so for a name that no service can have */
    bool is_healthy = false, was_healthy = false;
    if (call->name.size < sizeof name && memchr(call->name.data, 0, call->name.size) == NULL)
        memcpy(name, call->name.data, call->name.size);
    for (const struct bruit_instance *i = NULL; (i = bruit_service_next_named(c->engine, name, i)) != NULL;) {
        if (!has_tag(i->service, call->value))
            continue;
        is_healthy |= i->health <= call->number;
        was_healthy |= i->last_health <= call->number;
        if (i->health <= call->number)
            pack_instance(c->out, i);
    }
    uint32_t found = is_healthy ? 0 : was_healthy ? BRUIT_READ_OUT_OF_REACH : BRUIT_READ_EMPTY;
    return br_thread_gate(c->engine, BRUIT_READ_SERVICES, br_bytes(NULL, 0), found, c->why);
}

static int list_service_names(struct br_py_context *c)
{
    struct bruit_bytes all = {0};
    uint32_t found = BRUIT_READ_EMPTY;
    for (const struct bruit_instance *i = NULL; (i = bruit_service_next(c->engine, all, i)) != NULL;) {
        if (i->service->name[0] == 0) /* the member's own checks */
            continue;
        br_pack_string(c->out, NULL, i->service->name);
        found = 0;
    }
    return br_thread_gate(c->engine, BRUIT_READ_SERVICES, all, found, c->why);
}

const struct br_py_operation br_py_service_operations[] = {
    {"put service", put_service, &bruit_service_module, BR_PY_QUICK},       /* options: bruit_service */
    {"remove service", remove_service, &bruit_service_module, BR_PY_INPUT}, /* options: the ID -> whether it existed */
    {"service grace", set_grace, &bruit_service_module, BR_PY_INPUT},       /* number: duration */
    /* name, value: a tag, number: the worst health -> instances */
    {"instances", list_instances, &bruit_service_module, BR_PY_READ},
    {"service names", list_service_names, &bruit_service_module, BR_PY_READ}, /* -> the name of each instance */
    {0},
};
