"""The member behind a bruit:// URL, which bruit.limits and bruit.socketio share."""
import contextlib
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import PATIENCE

import bruit
from bruit._url import parse, process_member


@pytest.mark.parametrize("url, join, bind", [
    ("bruit://", ["127.0.0.1:7960-7999"], "127.0.0.1:7960-7999"),
    ("bruit://localhost/", ["localhost:7960-7999"], "127.0.0.1:7960-7999"),
    ("bruit://:7700-7710", ["127.0.0.1:7700-7710"], "127.0.0.1:7700-7710"),
    ("bruit://10.0.0.1, web-2.internal", ["10.0.0.1:7960-7999", "web-2.internal:7960-7999"], "0.0.0.0:7960-7999"),
    ("bruit://[fd00::1]:7700-7710", ["[fd00::1]:7700-7710"], "[::]:7700-7710"),
    ("bruit://localhost:7946", ["localhost:7946"], "0.0.0.0:0"),
])
def test_a_url_gives_the_seeds_and_the_ports(url, join, bind):
    assert parse(url) == {"join": join, "bind": bind}


@pytest.mark.parametrize("url", ["", "bruit", "redis://a", "bruit://:secret@a", "bruit://a/0", "bruit://a?key=secret",
                                 "bruit://a,", "bruit://a:port"])
def test_a_wrong_url_is_refused_without_showing_it(url):
    with pytest.raises(bruit.Invalid, match="bruit://HOST,HOST") as refusal:
        parse(url)
    assert "secret" not in str(refusal.value)


@pytest.mark.parametrize("options, message", [({"name": "web"}, "omit the option name"), ({"key": "x"}, "keygen")])
def test_a_wrong_option_is_refused_each_time(options, message):
    for _ in range(2):
        with pytest.raises(bruit.Invalid, match=message):
            process_member("bruit://127.61.11.1", options).get()


def test_threads_get_one_member_and_a_worker_beyond_the_range_still_joins(caplog):
    url = "bruit://127.61.11.2:7700-7701"
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(8) as pool:
        members = []
        for worker in "abc":
            [member] = set(pool.map(lambda tags: process_member(url, {"tags": tags}).get(), [{"worker": worker}] * 8))
            members.append(stack.enter_context(contextlib.closing(member)))
        members[0].wait(3, PATIENCE)
    assert caplog.text.count("all ports of 7700-7701 are in use") == 1


@pytest.mark.parametrize("fork", ["os.fork()", "ctypes.PyDLL(None).fork()"], ids=["gunicorn", "uWSGI"])
def test_a_forked_process_gets_a_member_of_its_own(fork):
    program = f"""
import ctypes, os, sys, time
from bruit._url import process_member
members = process_member("bruit://127.61.11.3", {{}})
members.get().kv.put("from", "parent")
time.sleep(0.1)  # in a fork without Python's handlers, no other thread may be waiting for the interpreter
if {fork} == 0:
    members.get().kv.wait_synced({PATIENCE})
    print(members.get().kv.get("from"), str(os.getpid()) in members.get().name, flush=True)
    os._exit(0)
os.wait()
"""
    output = subprocess.check_output([sys.executable, "-c", program], text=True, timeout=PATIENCE)
    assert output == "b'parent' True\n"
