/* Requests that are meant for elsewhere; see scope.h. Errors begin with Consul's words. */
#include "agent/http/scope.h"

#include "agent/common/scope.h"
#include "agent/core/agent.h"

/* A client may add a parameter that its caller has given already, so each value counts. */
static bool check_datacenter(struct br_http_request *request, const char *param)
{
    for (const char *name = NULL; (name = br_http_next_param(request, param, name)) != NULL;) {
        if (name[0] != 0 && strcasecmp(name, request->agent->options.datacenter) != 0) {
            br_http_fail(request, 500, "No path to datacenter");
            return false;
        }
    }
    return true;
}

/* Consul's free edition refuses the parameter even with the value "default". */
static bool check_absent(struct br_http_request *request, const char *param, const char *lacking)
{
    for (const char *name = NULL; (name = br_http_next_param(request, param, name)) != NULL;) {
        if (name[0] != 0) {
            br_http_fail(request, 400, "Invalid query parameter: \"%s\" - bruit has no %s", param, lacking);
            return false;
        }
    }
    return true;
}

static bool check_header(struct br_http_request *request, const char *header, const char *lacking)
{
    if (br_is_default_scope(br_http_header(request, header)))
        return true;
    br_http_fail(request, 400, "Invalid header: \"%s\" - bruit has no %s", header, lacking);
    return false;
}

bool br_http_check_scope(struct br_http_request *request)
{
    return check_absent(request, "ns", "namespaces") && check_absent(request, "partition", "partitions") &&
           check_header(request, "X-Consul-Namespace", "namespaces") &&
           check_header(request, "X-Consul-Partition", "partitions") && check_datacenter(request, "dc") &&
           check_datacenter(request, "datacenter");
}
