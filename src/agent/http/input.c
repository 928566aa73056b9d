/* Refuses input that a route would drop; see input.h. */
#include "agent/http/input.h"

#include "agent/http/connection.h"
#include "agent/http/target.h"
#include "text/word.h"

#define OWN_PREFIX "/v1/bruit/"
#define COMMON_PARAMS "_|pretty|token" /* browsers' libraries add `_` to get past caches */
#define REPEATS "..."

/* One name of a list such as "count|key...". */
struct param {
    char name[24];
    bool repeats;
};

/* Takes the first name off `*list`. Returns false at its end. */
static bool take_param(const char **list, struct param *out)
{
    if (*list == NULL || **list == 0)
        return false;
    size_t size = strcspn(*list, "|.");
    BR_ASSERT(size < sizeof out->name);
    *out = (struct param){.repeats = strncmp(*list + size, REPEATS, strlen(REPEATS)) == 0};
    memcpy(out->name, *list, size);
    *list += strcspn(*list, "|");
    *list += **list == '|';
    return true;
}

static bool find_param(const char *list, const char *name, struct param *out)
{
    while (take_param(&list, out))
        if (strcmp(out->name, name) == 0)
            return true;
    return false;
}

bool br_http_is_own_route(const struct br_http_route *route)
{
    return strncmp(route->path, OWN_PREFIX, strlen(OWN_PREFIX)) == 0;
}

bool br_http_route_takes(const struct br_http_route *route, const char *name)
{
    return find_param(route->params, name, &(struct param){.repeats = false});
}

/* Answers with 400, `problem`, and the parameters that the route does take. Releases `problem`. */
static void refuse_input(struct br_http_request *request, struct br_blob *problem)
{
    const char *list = request->route->params, *separator = " This route takes the parameters ";
    if (list == NULL)
        br_blob_text(problem, " This route takes no parameters");
    for (struct param param; take_param(&list, &param); separator = ", ")
        br_blob_printf(problem, "%s%s", separator, param.name);
    br_http_fail(request, 400, "%s", br_blob_string(problem));
    br_blob_release(problem);
}

static void refuse_unknown_param(struct br_http_request *request, const char *name)
{
    const char *lists[] = {request->route->params, COMMON_PARAMS};
    struct br_blob problem = BR_BLOB_EMPTY;
    struct param nearest = {.name = ""};
    unsigned best = br_word_reach(name);
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        for (struct param param; take_param(&lists[i], &param);)
            if (param.name[0] != '_' && br_word_is_nearer(name, param.name, &best))
                nearest = param;
    br_blob_printf(&problem, "Unknown parameter '%.60s'", name);
    if (nearest.name[0] != 0)
        br_blob_printf(&problem, ": did you mean '%s'?", nearest.name);
    else
        br_blob_text(&problem, ".");
    refuse_input(request, &problem);
}

bool br_http_check_params(struct br_http_request *request)
{
    const struct br_blob *target = &BR_HTTP_CONNECTION_OF(request)->target;
    const char *value = NULL;
    BR_ASSERT(request->route != NULL);
    if (!br_http_is_own_route(request->route))
        return true;
    for (const char *name; (name = br_http_target_next(target, &value)) != NULL;) {
        struct param param;
        if ((name[0] == 0 && value[0] == 0) || br_word_is_one_of(name, COMMON_PARAMS)) /* a spare '?' or '&' */
            continue;
        if (!find_param(request->route->params, name, &param)) {
            refuse_unknown_param(request, name);
            return false;
        }
        if (!param.repeats && strcmp(value, br_http_param(request, name)) != 0) {
            br_http_fail(request, 400, "The parameter '%s' has two values: give it once", name);
            return false;
        }
    }
    return true;
}

bool br_http_check_body(struct br_http_request *request)
{
    struct br_blob problem = BR_BLOB_EMPTY;
    BR_ASSERT(request->route != NULL);
    /* Some libraries cannot send a PUT without a body. An empty object has nothing that we would drop. */
    if (request->body.size == 0 || request->route->takes_body || !br_http_is_own_route(request->route) ||
        br_bytes_equal(request->body, br_bytes_text("{}")))
        return true;
    br_blob_text(&problem, "Unexpected body: parameters belong in the URL, and not in JSON or a form.");
    refuse_input(request, &problem);
    return false;
}

const char *br_http_name(struct br_http_request *request, const char *param)
{
    const char *given = br_http_param(request, param);
    if (request->rest[0] == 0)
        return given;
    if (given != NULL && strcmp(given, request->rest) != 0)
        br_http_fail(request, 400, "The parameter '%s' differs from the end of the path: give only one of them", param);
    return request->rest;
}
