/*
 * A text as Consul's configuration (HCL or JSON, with watches), and the same text as an address template.
 *
 * Each either succeeds or fails with a sentence. Nothing is resolved, opened or run.
 */
#include "fuzz.h"

#include "agent/dropin/settings.h"
#include "agent/dropin/template.h"

#include <stdlib.h>

static void hear(void *context, const char *sentence)
{
    (void)context;
    if (sentence[0] == 0)
        abort();
}

static void read_as_configuration(char *text)
{
    struct br_options options;
    char why[BR_WHY_MAX] = "";
    char *argv[] = {"-hcl", text};
    if (br_dropin_parse(&options, 2, argv, why) != BR_FLAGS_OK)
        abort();
    int error = br_options_read(&options, hear, NULL, why);
    if (error == 0 ? options.bind == NULL || !options.has_datacenter : why[0] == 0)
        abort();
    br_options_release(&options);
}

static void read_as_template(const char *text)
{
    static struct br_interface items[] = {
        {"lo", {.ip = {127, 0, 0, 1}, .size = 4}, 8, IFF_UP | IFF_LOOPBACK, false},
        {"eth0", {.ip = {0xfd, [15] = 1}, .size = 16}, 64, IFF_UP, true},
        {"eth0", {.ip = {10, 0, 0, 1}, .size = 4}, 24, IFF_UP, true},
    };
    struct br_blob out = BR_BLOB_EMPTY;
    char why[BR_WHY_MAX] = "";
    int error = br_template_expand(text, &(struct br_interfaces){items, 3}, &out, why);
    if (error != 0 ? why[0] == 0 : strstr(text, "{{") == NULL && strcmp(br_blob_string(&out), text) != 0)
        abort();
    br_blob_release(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = strndup(size == 0 ? "" : (const char *)data, size);
    if (text == NULL)
        abort();
    read_as_configuration(text);
    read_as_template(text);
    free(text);
    return 0;
}
