/* Name lookups outside libuv's thread pool; see lookup.h. */
#include "agent/check/lookup.h"

#include "driver/uv/resolver.h"

#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

struct lookup_request {
    int fd;
    char host[256];
};

static void keep_address(void *context, struct bruit_addr addr)
{
    struct br_lookup_result *result = context;
    if (result->count < BR_LOOKUP_ADDRS_MAX)
        result->addrs[result->count++] = addr;
}

static void *resolve_host(void *argument)
{
    struct lookup_request *request = argument;
    struct br_lookup_result result = {0};
    enum br_name_status status = br_uv_name_look_up(request->host, AF_UNSPEC, keep_address, &result);
    result.error = status == BR_NAME_FOUND ? 0 : status == BR_NAME_ABSENT ? EAI_NONAME : EAI_AGAIN;
    (void)send(request->fd, &result, sizeof result, MSG_NOSIGNAL); /* fails if the check has stopped */
    (void)close(request->fd);
    free(request);
    return NULL;
}

int br_lookup_start(const char *host)
{
    int ends[2];
    pthread_t thread;
    int error = uv_socketpair(SOCK_STREAM, 0, ends, 0, 0);
    if (error != 0)
        return error;
    error = ENOMEM;
    struct lookup_request *request = malloc(sizeof *request);
    if (request != NULL) {
        request->fd = ends[1];
        (void)snprintf(request->host, sizeof request->host, "%s", host);
        error = pthread_create(&thread, NULL, resolve_host, request);
    }
    if (error == 0) {
        (void)pthread_detach(thread);
        return ends[0];
    }
    free(request);
    (void)close(ends[0]);
    (void)close(ends[1]);
    return -error;
}
