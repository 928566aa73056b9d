/* Requests of the agent to itself; see local.h. */
#include "agent/http/local.h"

#include "agent/access/writable.h"
#include "agent/core/agent.h"
#include "agent/http/connection.h"
#include "agent/http/target.h"

static void find_local_route(struct br_http_request *request, const char *path)
{
    const struct br_agent *agent = request->agent;
    size_t best = 0;
    for (size_t i = 0; i < agent->feature_count; i++) {
        const struct br_http_route *route = agent->features[i]->routes;
        for (; route != NULL && route->path != NULL; route++) {
            size_t size = strcspn(route->path, "*");
            bool is_prefix = route->path[size] == '*';
            if ((route->methods & BR_HTTP_GET) == 0 || size <= best ||
                strncmp(route->path, path, size + !is_prefix) != 0)
                continue;
            best = size;
            request->route = route;
            request->state = agent->feature_states[i];
            request->rest = path + size;
        }
    }
}

unsigned br_http_get_local(struct br_agent *agent, const char *target, void *context, struct br_blob *body)
{
    struct br_http_connection connection = {.state = BR_HTTP_HANDLING, .fd = -1};
    struct br_http_request *request = &connection.request;
    *request = (struct br_http_request){.agent = agent,
                                        .method = BR_HTTP_GET,
                                        .status = 200,
                                        .content_type = BR_HTTP_JSON,
                                        .json.layout = BR_JSON_COMPACT,
                                        .context = context};
    br_writable_of_token(&request->writable_services, &br_token_unasked);
    if (br_http_target_parse(&connection.target, target))
        find_local_route(request, (const char *)connection.target.data);
    if (request->route != NULL)
        request->route->handle(request);
    BR_ASSERT(connection.state == BR_HTTP_HANDLING && connection.answer == NULL);
    br_json_close_all(&request->json);
    *body = request->json.out;
    br_blob_release(&request->writable_services);
    br_blob_release(&connection.target);
    br_blob_release(&connection.headers);
    return request->route == NULL || body->failed ? 500 : request->status;
}

bool br_http_is_local(const struct br_http_request *request)
{
    return BR_HTTP_CONNECTION_OF(request)->handle == NULL;
}
