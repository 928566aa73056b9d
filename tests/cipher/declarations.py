#!/usr/bin/env python3
"""Compares bruit's own declarations of OpenSSL with OpenSSL's headers: declarations.py [COMPILER FLAGS...].

bruit loads OpenSSL at run time, so no compiler sees both. A wrong type or constant would go unnoticed until it corrupts
memory or switches a check off. This copies our lists into one C++ file, whose templates can take a prototype apart.
Give -I and a folder to try the headers of another release.
"""
import os
import re
import subprocess
import sys
from pathlib import Path

SOURCES = Path(__file__).resolve().parents[2] / "src"
FILES = sorted([*(SOURCES / "cipher").glob("*.[ch]"), SOURCES / "agent" / "invitation" / "issue.c"])

# The constants that have a name of ours.
RENAMED = {"CONTROL_GET_TAG": "EVP_CTRL_AEAD_GET_TAG", "CONTROL_SET_TAG": "EVP_CTRL_AEAD_SET_TAG",
           "VERSION_3": "X509_VERSION_3", "TEXT_UTF8": "MBSTRING_UTF8"}

PRELUDE = """
#include <cstdint>
#include <cstdio>
#include <type_traits>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include "cipher/types.h"
using namespace std;

/* Does our type `A` stand for OpenSSL's `B`? Numbers must have the same type. */
template <class A, class B> struct fits : is_same<A, B> {};
/* Pointers must point to what fits. OpenSSL's releases differ in `const`. */
template <class A, class B> struct fits<A *, B *> : fits<remove_cv_t<A>, remove_cv_t<B>> {};
template <> struct fits<void, pem_password_cb> : true_type {}; /* where we always pass NULL */
template <> struct fits<OPENSSL_STACK, STACK_OF(X509)> : true_type {};
template <> struct fits<OPENSSL_STACK, STACK_OF(X509_REVOKED)> : true_type {};
template <> struct fits<OPENSSL_STACK, STACK_OF(GENERAL_NAME)> : true_type {};
template <class... T> struct list;
template <class A, class... As, class B, class... Bs> struct fits<list<A, As...>, list<B, Bs...>>
    : conjunction<fits<A, B>, fits<list<As...>, list<Bs...>>> {};
template <class R, class... As, class S, class... Bs> struct fits<R(As...), S(Bs...)>
    : fits<list<R, As...>, list<S, Bs...>> {};
template <class R, class... As, class S, class... Bs> struct fits<R(As..., ...), S(Bs..., ...)>
    : fits<list<R, As...>, list<S, Bs...>> {};

/* The comparison can fail. */
static_assert(fits<int(const X509 *, const uint8_t **), int(X509 *, const unsigned char **)>::value);
static_assert(!fits<int(EVP_PKEY *), int(X509 *)>::value && !fits<int(void *), int(X509 *)>::value);
static_assert(!fits<int(int), int(long)>::value && !fits<int(int), int(unsigned)>::value);
static_assert(!fits<int(int), int(int, int)>::value && !fits<int(int), int(int, ...)>::value);
static_assert(!fits<int(void *), int(long)>::value && !fits<void(), int()>::value);
static_assert(!fits<int(int *), int(size_t *)>::value && !fits<int(int (*)(int)), int(int (*)(long))>::value);

/* agent/invitation/issue.c keeps one on the stack. */
static_assert(sizeof(X509V3_CTX) <= 32 * sizeof(void *));
"""


def fits(ours: str, name: str) -> str:
    return f'static_assert(fits<{ours}, decltype({name})>::value, "{name}");'


def equals(value: str, name: str) -> str:
    return f'static_assert(({value}) == ({name}), "{name}");'


def checks_of(text: str) -> list[str]:
    """Each row of a list must have one of three forms, so that a new list cannot escape."""
    checks = []
    for row in re.findall(r"^ +X\((.*)\) *\\?$", text, re.MULTILINE):
        if match := re.fullmatch(r"([^,]+), (\w+), (\(.*\))", row):
            checks.append(fits(f"{match[1]} {match[3]}", match[2]))
        elif match := re.fullmatch(r"(\w+_fn), \w+, (\w+)", row):
            checks.append(fits(match[1], match[2]))
        elif match := re.fullmatch(r"(\w+), (\w+)", row):
            checks.append(equals(match[2], match[1]))
        else:
            sys.exit(f"cannot read the row X({row})")
    return checks


def main() -> int:
    text = "\n".join(path.read_text(encoding="utf-8") for path in FILES)
    types = re.findall(r"^typedef [^;]*_fn\([^;]*;", text, re.MULTILINE)
    checks = checks_of(text)
    for ours, theirs in RENAMED.items():
        checks += [equals(value, theirs) for value in re.findall(rf"(?:#define {ours}|\b{ours} =) (\w+)", text)]
    if not any('"SSL_read"' in check for check in checks) or not any('"X509_sign"' in check for check in checks):
        sys.exit("the lists of functions have moved: correct FILES")
    command = [os.environ.get("CXX", "c++"), "-std=c++17", "-fsyntax-only", "-Werror=deprecated-declarations",
               f"-I{SOURCES}", *sys.argv[1:], "-x", "c++", "-"]
    status = subprocess.run(command, input="\n".join([PRELUDE, *types, *checks]), text=True, check=False).returncode
    print(f"{len(checks)} declarations: {'some differ' if status else 'all match'}")
    return status


if __name__ == "__main__":
    sys.exit(main())
