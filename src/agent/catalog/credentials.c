/* Hides the credentials of external checks; see credentials.h. */
#include "agent/catalog/credentials.h"

#include "agent/catalog/external.h"
#include "agent/common/public_url.h"
#include "agent/definition/set.h"
#include "base/check.h"

static bool hide_in_target(json_t *definition, const char *key)
{
    struct br_blob shown = BR_BLOB_EMPTY;
    const char *target = br_schema_text(definition, key);
    if (strpbrk(target, "@?#") == NULL)
        return false;
    br_url_write_public(&shown, target);
    bool has_some = strcmp(br_blob_string(&shown), target) != 0;
    if (has_some && json_object_set_new(definition, key, json_string(br_blob_string(&shown))) != 0)
        (void)json_object_del(definition, key);
    br_blob_release(&shown);
    return has_some;
}

/* Go's client sends an empty Header and Body with each check. They stay. */
bool br_credentials_hide(json_t *definition)
{
    static const char *const targets[] = {"HTTP", "TCP", "GRPC"};
    bool had_some = false;
    if (json_object_size(json_object_get(definition, "Header")) > 0)
        had_some |= json_object_del(definition, "Header") == 0;
    if (br_schema_text(definition, "Body")[0] != 0)
        had_some |= json_object_del(definition, "Body") == 0;
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++)
        had_some |= hide_in_target(definition, targets[i]);
    if (had_some)
        (void)json_object_set_new(definition, BR_CREDENTIALS_HIDDEN, json_true());
    return had_some;
}

bool br_credentials_hide_in_record(struct bruit_bytes value, struct br_blob *out)
{
    struct br_blob text = BR_BLOB_EMPTY;
    const char *stored = br_external_definition(value);
    BR_ASSERT(out->size == 0);
    if (stored[0] == 0)
        return false;
    json_t *definition = json_loads(stored, 0, NULL);
    bool is_hidden = definition == NULL || br_credentials_hide(definition); /* what we cannot read may have some */
    if (is_hidden && definition != NULL) {
        br_definitions_print(&text, definition);
        br_external_redefine(out, value, br_blob_string(&text));
    }
    json_decref(definition);
    br_blob_release(&text);
    return is_hidden;
}
