/* The query parameters that many of Consul's endpoints share. Errors begin with Consul's words. */
#include "agent/consul/consul.h"

#include "agent/core/gate.h"
#include "agent/http/scope.h"
#include "base/time.h"
#include "text/spelling.h"

/* The value of a parameter, or NULL if it is absent or empty. */
static const char *nonempty_param(const struct br_http_request *request, const char *name)
{
    const char *value = br_http_param(request, name);
    return value == NULL || *value == 0 ? NULL : value;
}

bool br_consul_check_scope(struct br_http_request *request)
{
    return br_http_check_scope(request);
}

/* Gives 0 for a parameter that is absent or negative. Returns false if it is no duration. */
static bool parse_duration_param(const struct br_http_request *request, const char *name, bruit_time *out)
{
    char why[BR_WHY_MAX];
    const char *text = nonempty_param(request, name);
    *out = 0;
    bool is_valid = text == NULL || br_duration_parse_signed(out, text, why) == 0;
    if (!is_valid || (text != NULL && text[0] == '-'))
        *out = 0;
    return is_valid;
}

bool br_consul_check_consistency(struct br_http_request *request)
{
    bruit_time max_stale;
    if (!parse_duration_param(request, "max_stale", &max_stale)) {
        br_http_fail(request, 400, "Invalid max_stale value: write a duration such as 5s");
        return false;
    }
    bool is_stale = max_stale > 0 || br_http_param(request, "stale") != NULL;
    if (br_http_param(request, "consistent") == NULL || (!is_stale && br_http_param(request, "cached") == NULL))
        return true;
    br_http_fail(request, 400, "Cannot specify ?%s with ?consistent, conflicting semantics.",
                 is_stale ? "stale" : "cached");
    return false;
}

bool br_consul_allows_stale(const struct br_http_request *request)
{
    bruit_time max_stale;
    if (!parse_duration_param(request, "max_stale", &max_stale) || max_stale == 0)
        return br_http_param(request, "stale") != NULL;
    return br_time_since(bruit_service_cut_since(request->agent->engine), br_agent_now(request->agent)) <= max_stale;
}

bool br_consul_pass_gate(struct br_http_request *request, enum bruit_read read, struct bruit_bytes name, uint32_t found)
{
    if (bruit_gate(request->agent->engine, read, name, found) == 0) /* the usual case needs no parameter */
        return true;
    const char *why =
        br_gate_why(request->agent, read, name, found | (br_consul_allows_stale(request) ? BRUIT_READ_STALE : 0));
    if (why != NULL && (found & BRUIT_READ_EMPTY))
        br_http_fail(request, 500, "No such key is known, but %s", BR_SPELLED(why));
    else if (why != NULL)
        br_http_fail(request, 500, "Only ?stale reads this here, since %s", BR_SPELLED(why));
    return why == NULL;
}

bool br_consul_read_wait(struct br_http_request *request, bruit_time *out)
{
    const struct br_options *options = &request->agent->options;
    if (!parse_duration_param(request, "wait", out)) {
        br_http_fail(request, 400, "Invalid wait time");
        return false;
    }
    *out = br_time_min(*out != 0 ? *out : options->default_query_time, options->max_query_time);
    /* Jitter keeps clients from returning together. They allow a sixteenth; half of that is left for delays. */
    *out += *out / 32 / 251 * (uv_hrtime() % 251);
    return true;
}

bool br_consul_read_flag(struct br_http_request *request, const char *name, bool *out)
{
    const char *text = br_http_param(request, name);
    *out = text != NULL;
    if (text == NULL || *text == 0 || br_switch_parse(text, out))
        return true;
    br_http_fail(request, 400, "Invalid value for ?%s", name);
    return false;
}

bool br_consul_begin_filter(struct br_http_request *request, const struct br_field *schema, struct br_filter **out)
{
    char why[BR_WHY_MAX];
    const char *text = nonempty_param(request, "filter");
    BR_ASSERT(schema != NULL);
    *out = NULL;
    if (text == NULL || br_filter_new(out, text, schema, why) == 0)
        return true;
    br_http_fail(request, 500, "Failed to create boolean expression evaluator: %s", why);
    return false;
}

void br_consul_end_filter(struct br_http_request *request, struct br_filter *filter)
{
    if (br_filter_is_exhausted(filter))
        br_http_fail(request, 400, "The filter takes too long for this much data: use fewer or simpler terms");
    br_filter_free(filter);
}
