/*
 * Leads libcurl's lookups in the static program to driver/uv/resolver.h. The consul commands let libcurl connect, to
 * the agent or to a proxy. It would ask musl's resolver, and miss names that the other commands find.
 *
 * The linker sends each call of getaddrinfo and freeaddrinfo here (--wrap in CMakeLists.txt).
 */
#include "driver/uv/resolver.h"

#ifdef BRUIT_STATIC

#include "agent/check/lookup.h"
#include "driver/uv/sock.h"

#include <netdb.h>
#include <stdlib.h>

/* In ai_flags: the list is a struct found_list. musl leaves that field 0. */
#define IS_OURS 0x40000000

typedef int getaddrinfo_fn(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out);
typedef void freeaddrinfo_fn(struct addrinfo *list);

getaddrinfo_fn br_musl_getaddrinfo __asm__("__real_getaddrinfo"), br_getaddrinfo __asm__("__wrap_getaddrinfo");
freeaddrinfo_fn br_musl_freeaddrinfo __asm__("__real_freeaddrinfo"), br_freeaddrinfo __asm__("__wrap_freeaddrinfo");

struct found_list {
    struct addrinfo items[BR_LOOKUP_ADDRS_MAX]; /* first, so that a pointer to the list frees all */
    union br_sockaddr addresses[BR_LOOKUP_ADDRS_MAX];
    size_t count;
    uint16_t port;
    int socket_type;
};

static void append_address(void *context, struct bruit_addr addr)
{
    struct found_list *list = context;
    if (list->count == BR_LOOKUP_ADDRS_MAX)
        return;
    union br_sockaddr *address = &list->addresses[list->count];
    struct addrinfo *item = &list->items[list->count];
    addr.port = list->port;
    item->ai_addrlen = br_sockaddr_write(address, &addr, AF_UNSPEC);
    item->ai_addr = &address->any;
    item->ai_family = address->any.sa_family;
    item->ai_socktype = list->socket_type;
    item->ai_flags = IS_OURS;
    if (list->count++ > 0)
        item[-1].ai_next = item;
}

/* libcurl gives hints, and the port as a number. */
int br_getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out)
{
    if (host == NULL || hints == NULL || (hints->ai_flags & AI_NUMERICHOST) != 0)
        return br_musl_getaddrinfo(host, port, hints, out);
    struct found_list *list = calloc(1, sizeof *list);
    if (list == NULL)
        return EAI_MEMORY;
    list->port = port != NULL ? (uint16_t)strtoul(port, NULL, 10) : 0;
    list->socket_type = hints->ai_socktype;
    enum br_name_status status = br_uv_name_look_up(host, hints->ai_family, append_address, list);
    if (list->count > 0) {
        *out = list->items;
        return 0;
    }
    free(list);
    return status == BR_NAME_ABSENT ? EAI_NONAME : EAI_AGAIN;
}

void br_freeaddrinfo(struct addrinfo *list)
{
    if (list->ai_flags == IS_OURS)
        free(list);
    else
        br_musl_freeaddrinfo(list);
}

#endif
