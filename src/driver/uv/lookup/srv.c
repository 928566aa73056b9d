/* SRV records (RFC 2782), without their priorities; see lookup.h. */
#include "driver/uv/lookup.h"

#include "base/bytes.h"
#include "codec/addr.h"
#include "driver/uv/resolver.h"

#include <arpa/nameser.h>
#include <netinet/in.h>
#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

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

static bool is_in_hosts_file(const char *host)
{
    char line[1024], *rest;
    bool is_listed = false;
    FILE *file = fopen("/etc/hosts", "re");
    if (file == NULL)
        return false;
    while (!is_listed && fgets(line, sizeof line, file) != NULL) {
        line[strcspn(line, "#")] = 0;
        for (char *word = strtok_r(line, " \t\r\n", &rest); word != NULL; word = strtok_r(NULL, " \t\r\n", &rest))
            is_listed |= strcasecmp(word, host) == 0;
    }
    (void)fclose(file);
    return is_listed;
}

/*
 * The target of an SRV record is a complete name, and a final dot keeps the resolver from trying it with the search
 * domains. But with that dot the C library finds neither an address in its place nor a name of /etc/hosts. A target
 * without any dot can only be meant for the search domains.
 */
static bool needs_final_dot(const char *host)
{
    struct bruit_addr addr;
    return strchr(host, '.') != NULL && br_addr_parse_ip(&addr, host) != 0 && !is_in_hosts_file(host);
}

static void read_srv(struct br_uv_lookup *lookup, struct bruit_bytes message, struct bruit_bytes data)
{
    char host[BR_JOIN_NAME_SIZE_MAX + 1];
    struct br_reader r;
    br_reader_init(&r, data);
    (void)br_read_u32(&r); /* priority and weight */
    uint16_t port = br_read_u16(&r);
    read_dns_name(&r, message, host);
    if (r.failed || host[0] == 0) /* the root means that there is no such service */
        return;
    if (needs_final_dot(host))
        memcpy(host + strlen(host), ".", 2);
    br_uv_host_resolve(lookup, &(struct br_uv_target){.host = br_bytes_string(host), .port = port});
}

static void read_dns_answer(struct br_uv_lookup *lookup, struct bruit_bytes message)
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
        if (!r.failed && type == ns_t_srv)
            read_srv(lookup, message, data);
    }
    if (r.failed)
        br_uv_lookup_fail(lookup, BRUIT_ENOENT, "", br_bytes(NULL, 0), "the name server's answer is malformed");
}

static enum br_name_status ask_for_srv(void *answer, const char *absolute)
{
    return br_uv_name_ask_srv(absolute, answer);
}

void br_uv_srv_resolve(struct br_uv_lookup *lookup, const char *name)
{
    struct br_srv_answer *answer = malloc(sizeof *answer);
    if (answer == NULL) {
        br_uv_lookup_fail(lookup, BRUIT_ENOMEM, "", br_bytes(NULL, 0), "out of memory");
        return;
    }
    enum br_name_status status = br_uv_name_search(name, ask_for_srv, answer);
    lookup->is_unanswered |= status != BR_NAME_FOUND && status != BR_NAME_ABSENT;
    if (status == BR_NAME_FOUND)
        read_dns_answer(lookup, br_bytes(answer->message, answer->size));
    else
        br_uv_lookup_fail(lookup, BRUIT_ENOENT, "lookup ", br_bytes_string(name),
                          status == BR_NAME_ABSENT ? "no SRV record" : br_name_failure_text(status));
    free(answer);
}
