/* Copies structs between the size of a program and the size of this library. */
#include "abi/convert.h"

#include "base/check.h"

void *br_abi_import(void *native, size_t native_size, const void *in, size_t size_min, size_t size_max)
{
    BR_ASSERT(size_min <= native_size);
    if (in == NULL)
        return NULL;
    BR_ASSERT(size_min <= size_max);
    size_t declared = *(const size_t *)in;
    bool is_valid = declared >= size_min && declared <= native_size;
    memcpy(native, in, is_valid ? br_abi_min(declared, size_max) : size_min);
    *(size_t *)native = is_valid ? native_size : 0;
    return native;
}

void br_abi_import_env(struct bruit_env *native, const struct bruit_env *env, size_t size)
{
    *native = (struct bruit_env){.struct_size = sizeof *native};
    if (env != NULL && env->struct_size == 0 && size <= sizeof *native) {
        memcpy(native, env, size);
        native->struct_size = sizeof *native;
    } else {
        br_abi_import(native, sizeof *native, env, BR_SIZE_MIN_env, size);
    }
#ifdef BRUIT_SLOW_CHECKS
    if (native->on_misuse == BRUIT_MISUSE_DEFAULT)
        native->on_misuse = BRUIT_MISUSE_ABORT;
#endif
}

void *br_abi_output_begin(void *out, size_t size, void *spare, size_t native_size)
{
    if (out == NULL || size == native_size)
        return out;
    if (size > native_size) {
        memset((uint8_t *)out + native_size, 0, size - native_size);
        return out;
    }
    /* A function that fails leaves its output unchanged, so the copy back must restore these bytes. */
    memset(spare, 0, native_size);
    return memcpy(spare, out, size);
}

void br_abi_output_end(void *out, size_t size, const void *filled)
{
    if (filled != out)
        memcpy(out, filled, size);
}
