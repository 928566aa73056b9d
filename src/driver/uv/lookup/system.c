/* Lookups by the system's resolver, in every build but the static program; see resolver.h. */
#include "driver/uv/resolver.h"

#ifndef BRUIT_STATIC

#include "driver/uv/sock.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>
#include <string.h>

#define RCODE_OFFSET 3

static bool is_absence(int error)
{
#ifdef EAI_NODATA
    if (error == EAI_NODATA)
        return true;
#endif
#ifdef EAI_ADDRFAMILY
    if (error == EAI_ADDRFAMILY)
        return true;
#endif
    return error == EAI_NONAME;
}

enum br_name_status br_uv_name_look_up(const char *host, int family, br_name_found_fn *found, void *context)
{
    const struct addrinfo hints = {.ai_family = family, .ai_socktype = SOCK_STREAM};
    struct addrinfo *list;
    int error = getaddrinfo(host, NULL, &hints, &list);
    if (error != 0)
        return is_absence(error) ? BR_NAME_ABSENT : BR_NAME_FAILED;
    for (const struct addrinfo *at = list; at != NULL && found != NULL; at = at->ai_next) {
        union br_sockaddr address = {0};
        struct bruit_addr addr;
        memcpy(&address, at->ai_addr, at->ai_addrlen < sizeof address ? at->ai_addrlen : sizeof address);
        if (br_sockaddr_read(&addr, &address))
            found(context, addr);
    }
    freeaddrinfo(list);
    return BR_NAME_FOUND;
}

enum br_name_status br_uv_name_ask_srv(const char *absolute, struct br_srv_answer *answer)
{
    answer->message[RCODE_OFFSET] = 0; /* h_errno is the same after SERVFAIL and after a timeout; this byte is not */
    int size = res_query(absolute, ns_c_in, ns_t_srv, answer->message, sizeof answer->message);
    if (size >= 0) {
        answer->size = (size_t)size < sizeof answer->message ? (size_t)size : sizeof answer->message;
        return BR_NAME_FOUND;
    }
    if (h_errno == HOST_NOT_FOUND || h_errno == NO_DATA)
        return BR_NAME_ABSENT;
    return answer->message[RCODE_OFFSET] != 0 ? BR_NAME_FAILED : BR_NAME_SILENT;
}

#endif
