"""A test waits for a condition until a deadline. It never sleeps in the hope that something has happened by then."""
import os
import time
from collections.abc import Callable
from typing import TypeVar

# Multiplies every deadline: a slow machine (sanitizers, a busy CI host) sets it above 1, a runner at a second try.
PATIENCE = float(os.environ.get("INTEROP_PATIENCE", "1"))

Answer = TypeVar("Answer")
now = time.monotonic


class Failure(AssertionError):
    """The thing under test did not hold."""


class Late(Failure):
    """Agents did not start or meet in time, which a busy machine can cause. Only this earns a test a second try.

    A wait for something that an agent has accepted must not raise it: a second try would hide the loss.
    """


class Skip(Exception):
    """This machine or this build cannot run the test; the text says why."""


def until(question: Callable[[], Answer], seconds: float, what: str | Callable[[], str],
          at_deadline: type[Failure] = Failure) -> Answer:
    """Asks until the answer is true, and returns it. `what` says what was awaited; callable for a late text."""
    started = now()
    while True:
        answer = question()
        if answer:
            return answer
        waited = now() - started
        if waited > seconds * PATIENCE:
            raise at_deadline(f"not within {seconds * PATIENCE:.0f} s: {what() if callable(what) else what}")
        # What takes long is asked for less often: six tests that ask six agents each would keep a slow machine busy.
        time.sleep(min(0.25, 0.05 + waited / 20))
