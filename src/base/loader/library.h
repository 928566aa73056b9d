/*
 * Loads a library when a feature first needs it: with all of them loaded, an idle agent takes twice the memory.
 *
 * Each library has one name, which the build fixes. A library is never unloaded, because OpenSSL and GnuTLS register
 * functions for the exit.
 */
#ifndef BR_BASE_LOADER_LIBRARY_H
#define BR_BASE_LOADER_LIBRARY_H

#include <dlfcn.h>
#include <stdbool.h>
#include <string.h>

#ifdef __APPLE__
#define BR_LIBRARY_FILE(name, version) "lib" name "." version ".dylib"
#else
#define BR_LIBRARY_FILE(name, version) "lib" name ".so." version
#endif

/* Ends a sentence such as "TLS needs ". */
#define BR_LIBRARY_MISSING(file, package) \
    file ", which is missing or too old: install it (on Debian and Ubuntu: apt-get install " package ")"

/* Open it, bind each function, and then look at `failed` once. If that is set, dlerror() has the reason. */
struct br_library {
    void *handle;
    bool failed;
};

#ifdef BRUIT_STATIC

/* A static program cannot load a library. The linker finds `symbol` instead, with the type that `pointer` says. */
#define BR_LIBRARY_OPEN(file) ((struct br_library){.failed = false})
#define BR_LIBRARY_BIND(library, pointer, symbol)                                      \
    {                                                                                  \
        extern __typeof__(*(pointer)) symbol; /* NOLINT(bugprone-macro-parentheses) */ \
        (pointer) = &(symbol);                                                         \
    }

#else

#define BR_LIBRARY_OPEN(file) ((struct br_library){.handle = dlopen(file, RTLD_LAZY | RTLD_LOCAL)})
#define BR_LIBRARY_BIND(library, pointer, symbol) br_library_bind(&(library), (void *)&(pointer), #symbol);

/* After a failure, `pointer` and all later ones stay as they were. */
__attribute__((noinline, unused)) static void br_library_bind(struct br_library *library, void *pointer,
                                                              const char *symbol)
{
    void *address = library->handle == NULL || library->failed ? NULL : dlsym(library->handle, symbol);
    library->failed = address == NULL;
    if (address != NULL) /* C has no cast to a function pointer; POSIX promises that the bytes are the same */
        memcpy(pointer, (const void *)&address, sizeof address);
}

#endif
#endif
