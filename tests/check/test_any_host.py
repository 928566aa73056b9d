#!/usr/bin/env python3
"""The build and ./check on hosts unlike the developers': another compiler, no apt, no root.

    tests/check/test_any_host.py build/release/bruit
"""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ONLY_THE_CORE = [f"-DBRUIT_{part}=OFF" for part in ("TESTS", "AGENT", "UV", "SIM", "OPENSSL", "INSTALL")]
AS_USER = ["unshare", "--map-user=1000", "--map-group=1000"]
# As under the AppArmor of Ubuntu 24.04, a user namespace comes without capabilities.
RESTRICTED_UNSHARE = """
#include <linux/capability.h>
#include <linux/sched.h>
#include <sys/syscall.h>
#include <unistd.h>

int unshare(int flags)
{
    struct __user_cap_header_struct self = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct nothing[_LINUX_CAPABILITY_U32S_3] = {0};
    if (syscall(SYS_unshare, flags) != 0)
        return -1;
    return flags & CLONE_NEWUSER ? (int)syscall(SYS_capset, &self, nothing) : 0;
}
"""


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.scratch = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.scratch)

    def output_of(self, *command: str | Path, code: int = 0, **environment: str) -> str:
        result = subprocess.run(command, cwd=ROOT, env={**os.environ, **environment}, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(result.returncode, code, result.stdout)
        return result.stdout


class Warnings(Case):
    def are_errors(self, *arguments: str) -> bool:
        self.output_of("cmake", "-S", ROOT, "-B", self.scratch, "-GNinja", *ONLY_THE_CORE, *arguments)
        return " -Werror " in (self.scratch / "build.ninja").read_text()

    def test_only_developers_get_errors(self) -> None:
        self.assertFalse(self.are_errors())
        self.assertTrue(self.are_errors("--preset=dev"))
        self.assertFalse(self.are_errors("--preset=release"))


class WithoutApt(Case):
    def needs(self, group: str, *programs: str, code: int) -> str:
        """pkg-config and the shell find only what the scratch folder has."""
        for program in ("sh", "cut", "grep", "sort", "tr", *programs):
            (self.scratch / program).symlink_to(shutil.which(program) or self.fail(f"needs {program}"))
        return self.output_of("sh", "tools/needs", group, code=code, PATH=str(self.scratch), CC="",
                              PKG_CONFIG_LIBDIR=str(self.scratch), PKG_CONFIG_PATH="")

    def test_each_package_has_its_name_on_other_systems(self) -> None:
        said = self.needs("check", code=1)
        for command in "dnf install .* libuv-devel ", "pacman -S .* libuv ", "apk add .* libuv-dev ":
            self.assertRegex(said, command)
        self.assertNotIn("Look for", said)

    def test_an_old_go_is_told_where_to_get_a_new_one(self) -> None:
        (self.scratch / "go").write_text("#!/bin/sh\necho '[go1.25 go1.26]'\n")
        (self.scratch / "go").chmod(0o755)
        self.assertRegex(self.needs("go", code=1), "Go 1.27 or later .*go.dev/dl")

    def test_the_demo_asks_for_nothing_that_only_the_tests_use(self) -> None:
        for module in "libuv", "libcurl", "jansson", "libmicrohttpd":
            (self.scratch / f"{module}.pc").write_text(f"Name: {module}\nDescription: present\nVersion: 1\n")
        self.assertEqual(self.needs("demo", "cc", "cmake", "ninja", "pkg-config", "python3", code=0), "")


class CompilerOfTheLessons(Case):
    """Without apt. The only clang is a script that links with one target and one sysroot, and refuses all others."""

    def setUp(self) -> None:
        super().setUp()
        self.bin = self.scratch / "a kit/bin"
        self.bin.mkdir(parents=True)
        for program in "sh", "cut", "dirname", "env", "grep", "mktemp", "rm", "sort", "tr":
            (self.scratch / program).symlink_to(shutil.which(program) or self.fail(f"needs {program}"))
        for program in "cmake", "ninja", "esbuild":
            (self.scratch / program).touch(0o755)
        (self.scratch / "tools").mkdir()    # away from the clang in this clone's build folder
        for name in "needs", "wasi-clang":
            shutil.copy(ROOT / "tools" / name, self.scratch / "tools")

    def add_clang(self, name: str, flags: str) -> None:
        (self.bin / name).write_text(f'#!/bin/sh\ncase "$*" in "{flags} -x c"*) ;; *) exit 1 ;; esac\n')
        (self.bin / name).chmod(0o755)

    def tool(self, *words: str, code: int = 0, **settings: str) -> str:
        environment = {"PATH": f"{self.scratch}:{self.bin}", "WASI_SDK_PATH": "", "WASI_SYSROOT": "", **settings}
        return self.output_of("sh", self.scratch / "tools" / words[0], *words[1:], code=code, **environment)

    def test_a_clang_that_cannot_link_gives_way_to_one_that_can(self) -> None:
        self.add_clang("clang", "never")
        self.add_clang("clang-21", "--target=wasm32-wasip1 --sysroot=/usr/share/wasi-sysroot")
        self.assertEqual(self.tool("wasi-clang"), f"{self.bin}/clang-21\nwasm32-wasip1\n/usr/share/wasi-sysroot\n")
        self.assertEqual(self.tool("needs", "web"), "")

    def test_a_named_sdk_and_sysroot_are_taken(self) -> None:
        self.add_clang("clang", "--target=wasm32-wasi --sysroot=/my root")
        found = self.tool("wasi-clang", PATH=str(self.scratch), WASI_SDK_PATH=str(self.bin.parent),
                          WASI_SYSROOT="/my root")
        self.assertEqual(found, f"{self.bin}/clang\nwasm32-wasi\n/my root\n")

    def test_a_wrong_setting_is_named_and_not_passed_over(self) -> None:
        self.add_clang("clang", "--target=wasm32-wasi")
        self.assertIn("WASI_SDK_PATH=/nowhere", self.tool("needs", "web", code=1, WASI_SDK_PATH="/nowhere"))

    def test_without_any_it_says_what_to_install(self) -> None:
        if Path("/opt/wasi-sdk").exists():
            self.skipTest("this host has a wasi-sdk")
        self.assertRegex(self.tool("needs", "web", code=1), "(?s)wasi-libc.*WASI_SDK_PATH")


class WithoutRoot(Case):
    program = ""

    def run_tests_with_networks(self, *settings: str) -> str:
        """One test gets its network from the runner. The other makes it after threads have started."""
        trial = subprocess.run([*AS_USER, "unshare", "-rn", "true"], capture_output=True, text=True, check=False)
        if trial.returncode != 0:
            self.skipTest("needs user namespaces: " + trial.stderr.strip())
        return self.output_of(*AS_USER, "env", *settings, sys.executable, "tests/interop/run.py", "--bruit",
                              self.program, "--only", r"before_their_network_meet\[retry|takes_no_reject_rule.*\[down")

    def test_a_user_runs_the_tests_in_a_user_namespace(self) -> None:
        self.assertIn("2 passed, 0 failed", self.run_tests_with_networks("INTEROP_PATIENCE=4"))

    def test_a_namespace_without_privileges_skips_them(self) -> None:
        (self.scratch / "restrict.c").write_text(RESTRICTED_UNSHARE)
        self.output_of("cc", "-shared", "-fPIC", self.scratch / "restrict.c", "-o", self.scratch / "restrict.so")
        said = self.run_tests_with_networks(f"LD_PRELOAD={self.scratch}/restrict.so")
        self.assertEqual(said.count("grants no privileges in a user namespace"), 2, said)


if __name__ == "__main__":
    WithoutRoot.program = os.path.abspath(sys.argv.pop(1))
    outcome = unittest.main(exit=False).result
    for _, reason in outcome.skipped:
        print(reason)
    sys.exit(1 if not outcome.wasSuccessful() else 77 if outcome.skipped else 0)
