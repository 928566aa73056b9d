/*
 * What bruit does not offer of Consul's API, and what to use instead. Clients show these sentences to their users.
 *
 * Many clients only retry in silence. So the log names the first client of each kind, and `bruit doctor` lists them.
 */
#include "agent/consul/consul.h"

#include "agent/http/target.h"
#include "base/time.h"
#include "text/spelling.h"

#include <inttypes.h>
#include <stdlib.h>

#define CLIENTS_MAX 3
#define CLIENT_TEXT_MAX 128

static const struct {
    const char *name, *reason;
} lacks[BR_LACK_COUNT] = {
    [BR_LACKS_LOCKS] = {"locks",
                        "sessions or locks: without consensus, both sides of a partition would get the lock. Use etcd "
                        "or your database, or `bruit owner` if two owners for a short time do no harm"},
    [BR_LACKS_CAS] = {"check-and-set",
                      "check-and-set: without consensus, two writers could both succeed. Use etcd or your "
                      "database, or write without cas"},
    [BR_LACKS_TRANSACTIONS] =
        {"transactions", "transactions: they need consensus. Use one key for values that belong together, or etcd"},
    [BR_LACKS_PREPARED_QUERIES] =
        {"prepared-queries",
         "prepared queries to store. Use /v1/query/SERVICE/execute, which gives the nearest instances of any service"},
    [BR_LACKS_MESH] = {"mesh", "service mesh. Use /v1/health/service/NAME, and connect to the instances directly"},
    [BR_LACKS_ACLS] = {"acls", "ACLs. Use -token-file for tokens with scopes"},
    [BR_LACKS_SERVERS] = {"servers", "servers to operate. Use `bruit doctor`, `bruit keys` and `bruit backup`"},
    [BR_LACKS_FEDERATION] = {"federation", "WAN pool. Use one cluster with -profile=wan, or one for each datacenter"},
    [BR_LACKS_CLEAN_KEYS] = {"key-path-cleaning",
                             "Consul redirects to the cleaned path, but in bruit this can be a key of its own"},
};

struct br_consul_refusals {
    uint64_t count;
    bruit_time last_at;
    char clients[CLIENTS_MAX][CLIENT_TEXT_MAX]; /* the latest different ones, the newest first; or "" */
};

static void describe_client(const struct br_http_request *request, char out[CLIENT_TEXT_MAX])
{
    const char *program = br_http_header(request, "User-Agent");
    (void)snprintf(out, CLIENT_TEXT_MAX, "%.60s at %.45s",
                   program == NULL || program[0] == 0 ? "a client" : BR_ESCAPED(br_bytes_string(program)),
                   BR_IP_TEXT(br_http_peer(request)));
}

static void remember_client(struct br_consul_refusals *refusals, const char client[CLIENT_TEXT_MAX])
{
    size_t place = 0;
    while (place < CLIENTS_MAX - 1 && strcmp(refusals->clients[place], client) != 0)
        place++;
    memmove(refusals->clients[1], refusals->clients[0], place * CLIENT_TEXT_MAX);
    memcpy(refusals->clients[0], client, CLIENT_TEXT_MAX);
}

/* The log shows the route and not the path, whose rest may be a token. */
static void record_refusal(struct br_http_request *request, enum br_consul_lack lack)
{
    struct br_consul *consul = request->state;
    char client[CLIENT_TEXT_MAX] = "";
    if (consul->refusals == NULL && (consul->refusals = calloc(BR_LACK_COUNT, sizeof *consul->refusals)) == NULL)
        return;
    struct br_consul_refusals *refusals = &consul->refusals[lack];
    describe_client(request, client);
    remember_client(refusals, client);
    refusals->last_at = br_agent_now(request->agent);
    if (refusals->count++ > 0)
        return;
    if (lack == BR_LACKS_CLEAN_KEYS)
        BR_LOG(request->agent, WARN,
               "Got a key with \"//\", \".\" or \"..\" in its path from %s: %s. \"bruit doctor\" counts further ones",
               client, BR_SPELLED(lacks[lack].reason));
    else
        BR_LOG(request->agent, WARN,
               "Answered 501 to %s for %s: bruit has no %s. \"bruit doctor\" counts further requests of this kind",
               client, request->route->path, BR_SPELLED(lacks[lack].reason));
}

void br_consul_refuse(struct br_http_request *request, enum br_consul_lack lack)
{
    BR_ASSERT(lack < BR_LACK_COUNT);
    br_http_fail(request, 501, "bruit has no %s", BR_SPELLED(lacks[lack].reason));
    record_refusal(request, lack);
}

void br_consul_refuse_route(struct br_http_request *request)
{
    br_consul_refuse(request, (enum br_consul_lack)request->route->variant);
}

bool br_consul_note_unclean_key(struct br_http_request *request)
{
    if (!br_http_has_unclean_path(request))
        return false;
    record_refusal(request, BR_LACKS_CLEAN_KEYS);
    return true;
}

void br_consul_write_refusals(const struct br_consul *consul, bruit_time now, struct br_blob *out)
{
    if (consul->refusals == NULL)
        return;
    size_t map = br_rpc_begin(out, "unsupported");
    for (size_t lack = 0; lack < BR_LACK_COUNT; lack++) {
        const struct br_consul_refusals *refusals = &consul->refusals[lack];
        struct br_blob text = BR_BLOB_EMPTY;
        if (refusals->count == 0)
            continue;
        br_blob_printf(&text, "%" PRIu64 " request%s, the last %s ago, from %s", refusals->count,
                       refusals->count == 1 ? "" : "s",
                       BR_DURATION_TEXT(br_time_since(refusals->last_at, now) / BRUIT_SECOND * BRUIT_SECOND),
                       refusals->clients[0]);
        for (size_t i = 1; i < CLIENTS_MAX && refusals->clients[i][0] != 0; i++)
            br_blob_printf(&text, " and %s", refusals->clients[i]);
        br_pack_text(out, lacks[lack].name, br_blob_bytes(&text));
        br_blob_release(&text);
    }
    br_rpc_end_map(out, map);
}
