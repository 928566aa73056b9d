/*
 * Converts between the structs of a program and those of this library, which may be newer and larger
 * (docs/internals/decisions/0011-growing-abi.md). A function with such a struct has two symbols:
 *
 *     br_native_member_get     the implementation; in src/, `bruit_member_get(...)` means this one
 *     bruit_member_get_sized   converts by the size that the macro in the public header passes
 *
 * A function whose struct begins with `struct_size` may have no macro. Its public symbol then has the plain name.
 *
 * Each module has its own file of wrappers, so that a static link takes only the modules in use.
 */
#ifndef BR_ABI_CONVERT_H
#define BR_ABI_CONVERT_H

#include "abi/sizes.h"

#include <bruit/config.h>
#include <bruit/env.h>

/* ---- inputs ---- */

/*
 * Copies the caller's struct `in`, which begins with `struct_size`, over the defaults in `native`. Reads `size_min`
 * to `size_max` bytes. An invalid `struct_size` becomes 0, which the native function refuses with its own error.
 * Returns `native`, or NULL if `in` is NULL.
 */
void *br_abi_import(void *native, size_t native_size, const void *in, size_t size_min, size_t size_max);
#define BR_ABI_IMPORT(type, native, in) \
    br_abi_import(native, sizeof(struct bruit_##type), in, BR_SIZE_MIN_##type, SIZE_MAX)

/* `env` may be NULL, and its `struct_size` may be 0. */
void br_abi_import_env(struct bruit_env *native, const struct bruit_env *env, size_t size);

/* `struct_size` alone is not enough: a program may have copied it from the library's struct (bruit_host_config). */
static inline void br_abi_import_config(struct bruit_config *native, const struct bruit_config *config, size_t size)
{
    bruit_config_lan(native);
    br_abi_import(native, sizeof *native, config, BR_SIZE_MIN_config, size);
}

/* ---- outputs ---- */

/*
 * Returns the struct that the native function shall fill: `out` if it is NULL or large enough, otherwise `spare` with
 * the contents of `out`. Zeroes the fields that this library does not know.
 */
void *br_abi_output_begin(void *out, size_t size, void *spare, size_t native_size);

/* Copies the result to `out` if it is not there already. */
void br_abi_output_end(void *out, size_t size, const void *filled);

static inline size_t br_abi_min(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* ---- definitions of entry points ---- */

/* Begins the definition of the public symbol. The parentheses keep the macro of the same name from expanding. */
#define BR_ABI_PUBLIC(result, name, parameters) \
    BRUIT_API result(bruit_##name) parameters;  \
    result(bruit_##name) parameters

/* Keeps the stack frame of a conversion out of the usual case, which is on the packet path. */
#define BR_ABI_RARE __attribute__((noinline))

#define BR_ABI_LIST(...) __VA_ARGS__

/* Defines the entry point of a function that fills the struct bruit_`type` in its parameter `out`. */
#define BR_ABI_OUTPUT(result, name, type, out, parameters, arguments)             \
    BR_ABI_RARE static result convert_##name(BR_ABI_LIST parameters, size_t size) \
    {                                                                             \
        struct bruit_##type spare;                                                \
        void *target = (out);                                                     \
        (out) = br_abi_output_begin(target, size, &spare, sizeof spare);          \
        result returned = br_native_##name arguments;                             \
        br_abi_output_end(target, size, out);                                     \
        return returned;                                                          \
    }                                                                             \
    result bruit_##name##_sized(BR_ABI_LIST parameters, size_t size)              \
    {                                                                             \
        if (size == sizeof *(out))                                                \
            return br_native_##name arguments;                                    \
        return convert_##name(BR_ABI_LIST arguments, size);                       \
    }

/* The same for a function without a result, and for one that fills a struct with defaults and its `struct_size`. */
#define BR_ABI_OUTPUT_VOID(name, type, out, parameters, arguments) \
    BR_ABI_FILL(name, type, out, parameters, arguments, (void)0)
#define BR_ABI_DEFAULTS(name, type, out, parameters, arguments) \
    BR_ABI_FILL(name, type, out, parameters, arguments, (out)->struct_size = size)

#define BR_ABI_FILL(name, type, out, parameters, arguments, afterwards)  \
    void bruit_##name##_sized(BR_ABI_LIST parameters, size_t size)       \
    {                                                                    \
        struct bruit_##type spare;                                       \
        void *target = (out);                                            \
        (out) = br_abi_output_begin(target, size, &spare, sizeof spare); \
        br_native_##name arguments;                                      \
        (afterwards);                                                    \
        br_abi_output_end(target, size, out);                            \
    }

#endif
