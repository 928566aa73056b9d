/* The entry points of <bruit/uv.h> that take growing structs; see abi/convert.h. */
#include "abi/convert.h"

#include <bruit/uv.h>

BR_ABI_DEFAULTS(uv_options_init, uv_options, options, (struct bruit_uv_options * options), (options))

int bruit_uv_new_sized(struct bruit_uv **out, uv_loop_t *loop, const struct bruit_uv_options *options, char *why,
                       size_t why_size, size_t config_size, size_t env_size)
{
    struct bruit_uv_options native;
    struct bruit_config config;
    struct bruit_env env;
    bruit_uv_options_init(&native);
    BR_ABI_IMPORT(uv_options, &native, options);
    if (native.struct_size != 0 && native.config != NULL) {
        br_abi_import_config(&config, native.config, config_size);
        br_abi_import_env(&env, native.env, env_size);
        native.config = &config;
        native.env = &env;
    }
    return bruit_uv_new(out, loop, &native, why, why_size);
}

BR_ABI_OUTPUT_VOID(uv_stats_get, uv_stats, out, (const struct bruit_uv *uv, struct bruit_uv_stats *out), (uv, out))
