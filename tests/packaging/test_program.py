#!/usr/bin/env python3
"""The release build of the program can be debugged, and an idle agent is small.

    tests/packaging/test_program.py build/release/bruit
"""
import mmap
import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from rig.agent import Agent

# A lone agent has about 380 KiB. The rest leaves room for another C library.
IDLE_KIB_MAX = 640


def output_of(*command):
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


class Program(unittest.TestCase):
    path = ""

    def test_a_debugger_can_name_and_unwind_each_function(self):
        symbols = output_of("nm", "--defined-only", self.path)
        functions = {int(address, 16): name
                     for address, name in re.findall(r"^(\w+) [tT] (main|br_\w+|bruit_\w+)$", symbols, re.MULTILINE)}
        frames = output_of("readelf", "--debug-dump=frames", self.path)
        unwound = {int(address, 16) for address in re.findall(r" FDE .* pc=(\w+)\.\.", frames)}
        self.assertIn("main", functions.values())
        self.assertEqual([name for address, name in functions.items() if address not in unwound][:10], [])

    @unittest.skipUnless(mmap.PAGESIZE == 4096, "the limit of idle memory holds only for pages of 4 KiB")
    @unittest.skipUnless(Path("/proc/self/smaps_rollup").exists(), "this kernel has no smaps_rollup in /proc")
    def test_an_idle_agent_has_little_memory_of_its_own(self):
        agent = Agent(self.path, "idle", "127.79.5.1")
        agent.spawn()
        self.addCleanup(agent.kill)
        agent.wait_ready()
        self.assertEqual(list(agent.members()), ["idle"])
        # Pages of the program and its libraries do not count: agents share them, and the kernel can drop them.
        rollup = Path(f"/proc/{agent.process.pid}/smaps_rollup").read_text()
        if re.search(r"^AnonHugePages: +[1-9]", rollup, re.MULTILINE):
            self.skipTest("this kernel rounds the agent's memory up to huge pages")
        kib = int(re.search(r"^Anonymous: +(\d+) kB", rollup, re.MULTILINE)[1])
        print(f"an idle agent has {kib} KiB of its own")
        self.assertLessEqual(kib, IDLE_KIB_MAX)


if __name__ == "__main__":
    Program.path = sys.argv.pop(1)
    result = unittest.main(exit=False).result
    for _, reason in result.skipped:
        print(reason)
    sys.exit(1 if not result.wasSuccessful() else 77 if result.skipped else 0)
