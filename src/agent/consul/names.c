/*
 * Does the end of a path name something that exists? The server asks before it redirects a path with "//", "." or ".."
 * to the cleaned one, because a service with the ID "/a/b/" could otherwise be neither read nor removed.
 */
#include "agent/consul/consul.h"

#include "agent/catalog/feature.h"

#include <strings.h>

static bool has_check(const struct bruit_service *service, const char *id)
{
    for (size_t i = 0; i < service->check_count; i++)
        if (strcmp(service->checks[i].id, id) == 0)
            return true;
    return false;
}

bool br_consul_names_local(const struct br_http_request *request)
{
    const struct br_consul *consul = request->state;
    const struct br_local *local = consul->get_local(request->agent);
    const struct bruit_service *service;
    for (size_t i = 0; (service = br_local_service_at(local, i)) != NULL; i++)
        if (strcmp(service->id, request->rest) == 0 || strcasecmp(service->name, request->rest) == 0 ||
            has_check(service, request->rest))
            return true;
    return false;
}

bool br_consul_names_member(const struct br_http_request *request)
{
    struct bruit_status_member member;
    return bruit_status_find(request->agent->engine, br_bytes_string(request->rest), &member) == 0;
}

bool br_consul_names_catalogued(const struct br_http_request *request)
{
    const struct br_catalog *catalog = br_agent_catalog(request->agent);
    return catalog->is_unsynced || br_catalog_find_service(catalog, request->rest) != NULL ||
           br_catalog_find_node(catalog, request->rest) != NULL;
}
