"""BlockingMember, and members in the life of a process: threads, signals, fork and exit."""
import inspect
import itertools
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import HOST, PATIENCE, blocking_member, wait_until

import bruit
from bruit._unpatched import Handover


def start_script(text):
    head = f"import bruit, ctypes, os\nm = bruit.BlockingMember('script', bind='{HOST}:0')\n"
    return subprocess.Popen([sys.executable, "-u", "-W", "ignore::DeprecationWarning", "-c", head + text], text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


@pytest.mark.parametrize("model, twin", [
    (bruit.Member, bruit.BlockingMember), (bruit.Store, bruit.BlockingStore),
    (bruit.Counters, bruit.BlockingCounters),
    (bruit.Services, bruit.BlockingServices), (bruit.Keyring, bruit.BlockingKeyring),
    (bruit.Direct, bruit.BlockingDirect), (bruit.Topic, bruit.BlockingTopic), (bruit.Listener, bruit.BlockingListener),
])
def test_both_forms_have_the_same_parameters(model, twin):
    for name, method in inspect.getmembers(model, inspect.isfunction):
        if not name.startswith("_") or (model, name) == (bruit.Member, "__init__"):
            expected = list(inspect.signature(method).parameters.values())
            found = list(inspect.signature(getattr(twin, name)).parameters.values())
            assert [each for each in found if each in expected or each.name != "timeout"] == expected
            assert name == "__init__" or getattr(twin, name).__doc__, f"{name} needs a docstring"


def test_threads_share_a_member():
    with ThreadPoolExecutor(8) as pool, blocking_member("a") as a, blocking_member("b", join=a.addr) as b:
        a.wait(2, PATIENCE)
        responder = pool.submit(lambda: [e.respond("here") for e in b.events() if isinstance(e, bruit.Query)])
        list(pool.map(lambda number: a.kv.put(f"k{number}", "v", ack=2, timeout=PATIENCE), range(50)))
        assert len(list(b.kv)) == 50
        assert a.query("where", nodes=["b"], timeout=PATIENCE) == {"b": b"here"}
    assert responder.result() == [True]


def test_an_iterator_survives_its_timeout():
    with blocking_member("a") as a:
        watch = a.kv.watch(timeout=0)
        with pytest.raises(bruit.Timeout):
            next(watch)
        a.kv.put("k", "v")
        assert next(watch) == ("k", b"v")


def test_a_stop_during_calls_of_other_threads_is_safe():
    def read_forever(reader):
        while True:
            assert reader.owners("key")[0].name == "a"

    with ThreadPoolExecutor(4) as pool:
        for _ in range(10):
            a = blocking_member("a").start()
            readers = [pool.submit(read_forever, a) for _ in range(4)]
            a.close()
            assert [type(reader.exception(PATIENCE)) for reader in readers] == [bruit.Closed] * 4


def test_a_member_works_while_the_interpreter_is_locked():
    # Calls through PyDLL keep the interpreter's lock.
    with start_script("ctypes.PyDLL(None).system(f'echo {m.start().addr}; read line'.encode())") as script:
        with blocking_member("a", join=script.stdout.readline().strip()) as a:
            a.kv.put("k", "v", ack=2, timeout=PATIENCE)


def test_ctrl_c_ends_a_wait_and_the_member_leaves():
    with blocking_member("a") as a:
        with start_script("import signal; signal.signal(signal.SIGINT, signal.default_int_handler)\n"
                          f"with m: m.join('{a.addr}'); print(); m.wait(3, {PATIENCE})") as script:
            script.stdout.readline()
            script.send_signal(signal.SIGINT)
            assert "\nKeyboardInterrupt\n" in script.communicate()[0]   # a warning follows if the wait had not begun
        wait_until(lambda: a.members[1].state == "left")


@pytest.mark.parametrize("call", ["m.kv.get('k')", "m.kv.put('k', 'v')"])
def test_a_signal_handler_can_leave_in_the_middle_of_any_call(call):
    # A handler may run between any two lines. The trace function tries each line in turn.
    script = start_script(f"""
import contextlib, faulthandler, itertools, logging, sys
faulthandler.dump_traceback_later({PATIENCE}, exit=True)
logging.disable(logging.WARNING)  # of the key that ends with each member
def interrupt(frame, event, _):
    if frame.f_globals['__name__'].startswith(('bruit.', 'concurrent.')):
        if event == 'line' and next(lines) == chosen:
            m.leave()
        return interrupt
for chosen in itertools.count():
    with bruit.BlockingMember('a', bind='{HOST}:0') as m:
        lines = itertools.count()
        sys.settrace(interrupt)
        with contextlib.suppress(bruit.Closed):
            {call}
        sys.settrace(None)
    if next(lines) <= chosen:
        break
print(chosen > 5)
""")
    assert script.communicate()[0] == "True\n"


def test_a_forked_child_gets_an_error_and_can_start_its_own_member():
    script = start_script(f"""
with m:
    if os.fork() == 0:
        try:
            m.members
        except bruit.Closed as error:
            print(error)
        print(bruit.BlockingMember('child', bind='{HOST}:0').start().members[0].name)
    else:
        print(os.wait()[1], m.query('still works', timeout=0.01))
""")
    assert script.communicate(timeout=PATIENCE)[0].splitlines() == [
        "the member belongs to the parent process: start members after the fork", "child", "0 {}"]


@pytest.mark.parametrize("timeout", [None, PATIENCE])
def test_a_wait_that_is_interrupted_as_its_message_arrives_loses_nothing(monkeypatch, timeout):
    take = Handover.take

    def take_and_interrupt(handover):
        monkeypatch.undo()
        take(handover)
        raise KeyboardInterrupt

    with blocking_member("a") as a:
        topic = a.topic("t", timeout=timeout)
        for payload in "123":
            topic.publish(payload)
        monkeypatch.setattr(Handover, "take", take_and_interrupt)
        with pytest.raises(KeyboardInterrupt):
            next(topic)
        topic.publish("4")
        assert [next(topic).payload for _ in range(3)] == [b"1", b"2", b"3"]


def read_unless_interrupted(source, moment):
    """Raises KeyboardInterrupt at one of the moments at which Python handles signals: around calls."""
    moments = itertools.count()

    def interrupt(frame, event, argument):
        if event in ("call", "c_return") and "bruit" in frame.f_globals["__name__"] and next(moments) == moment:
            raise KeyboardInterrupt

    read = source.__next__
    sys.setprofile(interrupt)
    try:
        return [read()]
    except KeyboardInterrupt:
        return []
    finally:
        sys.setprofile(None)


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@pytest.mark.parametrize("is_fetched", [False, True])
def test_a_read_that_is_interrupted_at_any_moment_loses_nothing(is_fetched):
    with blocking_member("a") as a:
        for moment in itertools.count():
            with a.topic(f"t{moment}", timeout=PATIENCE) as topic:
                for payload in "1234":
                    topic.publish(payload)
                before = [next(topic)] if is_fetched else []
                during = read_unless_interrupted(topic, moment)
                items = [*before, *during, next(topic), next(topic)]
                assert [item.payload for item in items[:2]] == [b"1", b"2"], moment
            if during:
                break
        assert moment > 1


@pytest.mark.parametrize("order", ["patch(); m.start()", "m.start(); patch()"])
def test_waits_let_other_greenlets_run(order):
    pytest.importorskip("gevent")
    script = start_script(f"""
import asyncio, gevent, gevent.monkey
patch = gevent.monkey.patch_all
{order}
with bruit.BlockingMember('other', bind='{HOST}:0', join=m.addr) as other:
    checked = m.topic('t', check=lambda message: m.kv.put('k', 'v', ack=2, timeout={PATIENCE}) is None)
    reader = gevent.spawn(next, checked)
    gevent.sleep(0)
    other.topic('t').publish('hello')
    print(reader.get().payload, asyncio._get_running_loop())
    with gevent.Timeout(0.01, False):
        next(checked)
import logging
logging.disable(logging.WARNING)  # of the key that ends with the last member
m.leave()
""")
    assert script.communicate(timeout=PATIENCE)[0] == "b'hello' None\n"


@pytest.mark.parametrize("text", ["m.start()", "import atexit; atexit.register(m.start().leave)"])
def test_a_process_exits_quietly_with_a_running_member(text):
    script = start_script(text)
    assert (script.communicate(timeout=PATIENCE)[0], script.returncode) == ("", 0)
