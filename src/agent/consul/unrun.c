/* Names the external checks that have a definition. Their clients expect consul-esm to run them, and nobody does. */
#include "agent/consul/consul.h"

#include "agent/catalog/feature.h"
#include "agent/consul/registration.h"

#define UNRUN_NAMES_MAX 5 /* a line of the doctor should stay readable */

/* A monitor may repeat a registration with each new status, so only the first gets a line. */
void br_consul_log_unrun_checks(struct br_agent *agent, json_t *changes)
{
    struct br_external_path path;
    struct bruit_kv_entry old;
    const char *key;
    json_t *change;
    json_object_foreach(changes, key, change) {
        if (br_external_asks_for_runs(br_registration_value(change)) &&
            br_external_parse_key(br_bytes_string(key), &path) &&
            (bruit_kv_get(agent->engine, br_bytes_string(key), 0, &old) != 0 || !br_external_asks_for_runs(old.value)))
            BR_LOG(agent, WARN,
                   "Nobody runs the check \"%s\" of the external node %s, so it keeps the status that was registered. "
                   "To have it run, define the service at an agent",
                   BR_ESCAPED(br_bytes_string(path.check)), BR_ESCAPED(br_bytes_string(path.node)));
    }
}

void br_consul_write_unrun_checks(struct br_agent *agent, struct br_blob *out)
{
    struct br_blob names = BR_BLOB_EMPTY;
    struct br_external_path path;
    if (!br_external_exists(agent->engine) || !br_agent_prepare_catalog(agent))
        return;
    const struct br_catalog *catalog = br_agent_catalog(agent);
    for (size_t i = 0; i < catalog->unrun_count && i < UNRUN_NAMES_MAX; i++)
        if (br_external_parse_key(br_bytes_string(catalog->unrun_keys[i]), &path))
            br_blob_printf(&names, "%s%s on %s", i == 0 ? "" : ", ", path.check, path.node);
    if (catalog->unrun_count > UNRUN_NAMES_MAX)
        br_blob_printf(&names, " and %zu more", catalog->unrun_count - UNRUN_NAMES_MAX);
    if (catalog->unrun_count > 0) {
        br_pack_map(out, "unrun", 1);
        br_pack_text(out, "checks", br_blob_bytes(&names));
    }
    br_blob_release(&names);
}
