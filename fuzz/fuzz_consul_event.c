/* A user event from the network, through Consul's filters and list. The first line of the input is its name. */
#include "fuzz.h"

#include "agent/consul/consul.h"
#include "agent/http/connection.h"
#include "agent/http/feature.h"
#include "agent/service/state.h"

#include <stdlib.h>

/* The node, and one service. */
static struct br_local *get_local(struct br_agent *agent)
{
    static const char *const tags[] = {"v1", ""};
    static struct br_local_service node, web = {.view = {.id = "web-1", .name = "web", .tags = tags, .tag_count = 2}};
    static struct br_local_service *services[] = {&node, &web};
    static struct br_local local = {.services = services, .service_count = 2};
    (void)agent;
    return &local;
}

static void check_list(struct br_consul *consul, struct br_agent *agent, bool is_plain)
{
    struct br_http_connection connection = {.state = BR_HTTP_HANDLING,
                                            .request = {.agent = agent, .state = consul, .status = 200}};
    struct br_json *json = &connection.request.json;
    br_consul_list_events(&connection.request);
    br_json_close_all(json);
    BR_ASSERT(connection.request.status == 200 && !json->out.failed);
    BR_ASSERT(!is_plain || strstr(br_blob_string(&json->out), "\"LTime\"") != NULL);
    br_blob_release(&json->out);
    br_blob_release(&connection.headers);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct br_options_dialect dialect;
    const uint8_t *end = size == 0 ? NULL : memchr(data, '\n', size);
    if (end == NULL)
        return 0;
    size_t name_size = (size_t)(end - data);
    struct bruit_user_event event = {
        .ltime = size, .name = br_bytes(data, name_size), .payload = br_bytes(end + 1, size - name_size - 1)};
    void *http = calloc(1, br_feature_http.state_size);
    struct br_agent agent = {.options = {.name = "alpha", .dialect = &dialect},
                             .features = (const struct br_feature *[]){&br_feature_http},
                             .feature_states = {http},
                             .feature_count = 1};
    struct br_consul consul = {.get_local = get_local};
    BR_ASSERT(http != NULL);
    br_list_init(&consul.event_queries);
    br_list_init(&consul.event_fires);
    br_consul_on_user_event(&consul, &agent, &event);
    check_list(&consul, &agent, data[0] != 'c' && size <= BRUIT_USER_EVENT_SIZE_MAX);
    br_consul_free_events(&consul);
    free(http);
    return 0;
}
