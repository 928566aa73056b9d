/* Services without an instance; see vanished.h. */
#include "agent/catalog/vanished.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

static void forget_service(struct br_vanished *vanished, size_t index)
{
    struct br_vanished_service *service = &vanished->services[index];
    free(service->name);
    memmove(service, service + 1, (--vanished->count - index) * sizeof *service);
}

void br_vanished_add(struct br_vanished *vanished, const char *name)
{
    if (vanished->services == NULL)
        vanished->services = calloc(BR_VANISHED_MAX, sizeof *vanished->services);
    char *copy = vanished->services != NULL ? strdup(name) : NULL;
    if (copy == NULL)
        return;
    for (size_t i = vanished->count; i-- > 0;)
        if (strcasecmp(vanished->services[i].name, name) == 0)
            forget_service(vanished, i);
    if (vanished->count == BR_VANISHED_MAX)
        forget_service(vanished, 0);
    vanished->services[vanished->count++] = (struct br_vanished_service){copy, vanished->now};
}

void br_vanished_expire(struct br_vanished *vanished)
{
    while (vanished->count > 0 && vanished->now - vanished->services[0].at >= BR_VANISHED_FOR)
        forget_service(vanished, 0);
}

void br_vanished_fini(struct br_vanished *vanished)
{
    while (vanished->count > 0)
        forget_service(vanished, vanished->count - 1);
    free(vanished->services);
}
