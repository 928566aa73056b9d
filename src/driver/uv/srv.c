/* SRV names (RFC 2782), through the system's resolver; see lookup.h. The lookup ignores priorities. */
#include "driver/uv/lookup.h"

#include "base/bytes.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>
#include <stdlib.h>

#define MESSAGE_SIZE_MAX 65535
#define CLASS_INTERNET 1
#define TYPE_SRV 33

/* Reads a name that may point into the rest of `message`. The root is "". */
static void read_dns_name(struct br_reader *r, struct bruit_bytes message, char name[BR_JOIN_NAME_SIZE_MAX])
{
    int size = r->failed ? -1
                         : dn_expand(message.data, message.data + message.size, br_reader_rest(r).data, name,
                                     BR_JOIN_NAME_SIZE_MAX);
    if (size < 0)
        br_reader_fail(r);
    else
        (void)br_read_bytes(r, (size_t)size);
}

static void read_srv(struct br_uv_lookup *lookup, struct bruit_bytes message, struct bruit_bytes data)
{
    char host[BR_JOIN_NAME_SIZE_MAX];
    struct br_reader r;
    br_reader_init(&r, data);
    (void)br_read_u32(&r); /* priority and weight */
    uint16_t port = br_read_u16(&r);
    read_dns_name(&r, message, host);
    if (!r.failed && host[0] != 0) /* the root means that there is no such service */
        br_uv_host_resolve(lookup, &(struct br_uv_target){.host = br_bytes_string(host), .port = port});
}

void br_uv_srv_read(struct br_uv_lookup *lookup, struct bruit_bytes message)
{
    char owner[BR_JOIN_NAME_SIZE_MAX];
    struct br_reader r;
    br_reader_init(&r, message);
    (void)br_read_u32(&r); /* id and flags */
    uint16_t questions = br_read_u16(&r);
    uint16_t answers = br_read_u16(&r);
    (void)br_read_u32(&r); /* the counts of the other sections */
    for (; questions > 0 && !r.failed; questions--) {
        read_dns_name(&r, message, owner);
        (void)br_read_u32(&r); /* type and class */
    }
    for (; answers > 0 && !r.failed && !lookup->list->is_abandoned; answers--) {
        read_dns_name(&r, message, owner);
        uint16_t type = br_read_u16(&r);
        (void)br_read_bytes(&r, 6); /* class and TTL */
        struct bruit_bytes data = br_read_bytes(&r, br_read_u16(&r));
        if (!r.failed && type == TYPE_SRV)
            read_srv(lookup, message, data);
    }
    if (r.failed)
        br_uv_lookup_fail(lookup, BRUIT_ENOENT, "", br_bytes(NULL, 0),
                          "the name server's answer is malformed");
}

void br_uv_srv_resolve(struct br_uv_lookup *lookup, const char *name)
{
    uint8_t *message = malloc(MESSAGE_SIZE_MAX);
    if (message == NULL) {
        br_uv_lookup_fail(lookup, BRUIT_ENOMEM, "", br_bytes(NULL, 0), "out of memory");
        return;
    }
    int size = res_search(name, CLASS_INTERNET, TYPE_SRV, message, MESSAGE_SIZE_MAX);
    if (size >= 0)
        br_uv_srv_read(lookup, br_bytes(message, size < MESSAGE_SIZE_MAX ? (size_t)size : MESSAGE_SIZE_MAX));
    else
        br_uv_lookup_fail(lookup, BRUIT_ENOENT, "lookup ", br_bytes_string(name),
                          h_errno == HOST_NOT_FOUND || h_errno == NO_DATA ? "no SRV record"
                                                                          : "temporary failure");
    free(message);
}
