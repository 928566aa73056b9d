/* A definition file: JSON if it begins with a brace, and otherwise HCL. */
#include "definitions.h"

#include "agent/syntax/hcl.h"
#include "agent/syntax/skim.h"

static void check_skimmed(void *context, const struct br_skimmed *setting)
{
    const struct bruit_bytes *text = context;
    BR_ASSERT(setting->key.data >= text->data);
    BR_ASSERT(setting->value.data >= setting->key.data + setting->key.size);
    BR_ASSERT(setting->value.data + setting->value.size <= text->data + text->size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char why[BR_WHY_MAX] = "";
    struct br_json_file file = {.root = NULL};
    struct br_schema_reader reader = {.file = &file, .path = "web.hcl", .why = why};
    json_t *set = NULL;
    struct bruit_bytes text = br_bytes(data, size);
    br_skim(text, 1, check_skimmed, &text);
    br_blob_add(&file.text, br_bytes(data, size));
    reader.error = br_hcl_file_parse(&file, why);
    br_definitions_add_file(&set, &reader);
    assert_definitions(set, &reader);
    json_decref(set);
    br_json_file_release(&file);
    return 0;
}
