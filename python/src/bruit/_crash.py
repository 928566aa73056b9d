"""Finds out whether an uncaught exception ends this process. In doubt it says no, and the members leave."""
import functools
import sys
import traceback
from typing import Any

worker_errors: list[BaseException | None] = []  # what has ended the target of this worker of multiprocessing


def has_crashed() -> bool:
    return any(error is not None and not is_ctrl_c(error) for error in (uncaught_error(), *worker_errors))


def is_ctrl_c(error: BaseException) -> bool:
    """Task groups may wrap it."""
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_ctrl_c, error.exceptions))
    return isinstance(error, KeyboardInterrupt)


def uncaught_error() -> BaseException | None:
    """Python keeps it in sys.last_exc. So do pytest, IPython and Tk with one that they catch, and Python's prompt.

    Only a traceback that nobody has caught begins in the program's outermost frame.
    """
    error: BaseException | None = getattr(sys, "last_exc", None)
    last = None if error is None else error.__traceback__
    if last is None or hasattr(sys, "ps1") or last.tb_frame.f_back is not None:
        return None
    place = last.tb_frame.f_globals.get("__name__"), last.tb_frame.f_code.co_name
    is_outermost = place in (("__main__", "<module>"), ("runpy", "_run_module_as_main"))
    return error if is_outermost else None


@functools.cache
def observe_worker() -> None:
    """multiprocessing catches the exception of a worker's target and has no hook for it. It only prints it."""
    print_exc = traceback.print_exc

    @functools.wraps(print_exc)
    def note_and_print(*arguments: Any, **options: Any) -> None:
        if sys._getframe(1).f_globals.get("__name__") == "multiprocessing.process":
            worker_errors.append(sys.exc_info()[1])
        print_exc(*arguments, **options)

    traceback.print_exc = note_and_print
