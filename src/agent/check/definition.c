/* From a definition to a runner; see definition.h. */
#include "agent/check/definition.h"

#include "text/why.h"

#include <stdlib.h>

/* The arguments of a script, or the header lines of a request. NULL without memory. */
static json_t *list_runner_texts(json_t *definition)
{
    const char *name;
    json_t *values, *texts = json_object_get(definition, "args");
    if (texts != NULL)
        return json_incref(texts);
    texts = json_array();
    json_object_foreach(json_object_get(definition, "header"), name, values) {
        for (size_t i = 0; i < json_array_size(values); i++) {
            if (json_array_append_new(
                    texts, json_sprintf("%s: %s", name, json_string_value(json_array_get(values, i)))) != 0) {
                json_decref(texts);
                return NULL;
            }
        }
    }
    return texts;
}

int br_runner_start_defined(struct br_runner **out, struct br_runners *runners, json_t *definition,
                            struct br_runner_config config, br_runner_fn *on_result, void *context,
                            char why[BR_WHY_MAX])
{
    const struct br_check_kind *kind = br_check_definition_kind(definition);
    if (kind == NULL || !kind->has_runner || (config.is_guarded && kind->runner == BR_RUNNER_SCRIPT))
        return br_why(why, BRUIT_EINVAL, "It has no target for HTTP, TCP or gRPC");
    json_t *texts = list_runner_texts(definition);
    const char **list = texts == NULL ? NULL : calloc(json_array_size(texts) + 1, sizeof *list);
    for (size_t i = 0; list != NULL && i < json_array_size(texts); i++)
        list[i] = json_string_value(json_array_get(texts, i));
    config.kind = kind->runner;
    config.timeout = br_schema_duration(definition, "timeout");
    config.target = br_schema_text(definition, kind->key);
    config.args = kind->runner == BR_RUNNER_SCRIPT ? list : NULL;
    config.method = br_schema_text(definition, "method");
    config.headers = kind->runner == BR_RUNNER_HTTP ? list : NULL;
    config.body = br_schema_text(definition, "body");
    config.disable_redirects = br_schema_has(definition, "disable_redirects");
    config.use_tls = br_schema_has(definition, kind->runner == BR_RUNNER_TCP ? "tcp_use_tls" : "grpc_use_tls");
    config.tls_skip_verify = br_schema_has(definition, "tls_skip_verify");
    config.tls_server_name = br_schema_text(definition, "tls_server_name");
    int error;
    if (list == NULL)
        error = br_why(why, BRUIT_ENOMEM, "out of memory");
    else if (out == NULL)
        error = br_runner_validate(&config, why);
    else
        error = br_runner_start(out, runners, &config, on_result, context, why);
    free(list);
    json_decref(texts);
    return error;
}
