/* What bruit does not offer of Consul's API, and what to use instead. Clients show these sentences to their users. */
#include "agent/consul/consul.h"

static const char *const reasons[] = {
    [BR_LACKS_LOCKS] =
        "sessions or locks: without consensus, both sides of a partition would get the lock. Use etcd "
        "or your database, or `bruit owner` if two owners for a short time do no harm",
    [BR_LACKS_CAS] =
        "check-and-set: without consensus, two writers could both succeed. Use etcd or your database, "
        "or write without cas",
    [BR_LACKS_TRANSACTIONS] =
        "transactions: they need consensus. Use one key for values that belong together, or etcd",
    [BR_LACKS_EXTERNAL_NODES] = "nodes without an agent: each member owns its services. Use "
                                "/v1/agent/service/register with an Address",
    [BR_LACKS_PREPARED_QUERIES] =
        "prepared queries. Use /v1/health/service/NAME with ?passing, ?near and ?filter",
    [BR_LACKS_MESH] = "service mesh. Use /v1/health/service/NAME, and connect to the instances directly",
    [BR_LACKS_ACLS] = "ACLs. Use -http-token-file for read and write tokens",
    [BR_LACKS_SERVERS] = "servers to operate or back up. Use `bruit doctor`, `bruit keys` and -data-dir",
    [BR_LACKS_FEDERATION] = "WAN pool. Use one cluster with -profile=wan, or one for each datacenter",
};

void br_consul_refuse(struct br_http_request *request, enum br_consul_lack lack)
{
    BR_ASSERT(lack <= BR_LACKS_FEDERATION);
    br_http_fail(request, 501, "bruit has no %s", reasons[lack]);
}

void br_consul_refuse_route(struct br_http_request *request)
{
    br_consul_refuse(request, (enum br_consul_lack)request->route->variant);
}
