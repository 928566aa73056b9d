"""Takes from a queue so that a signal handler's exception, such as that of Ctrl-C, loses no item."""
from collections import deque
from collections.abc import Callable


def take_first[T, R](items: deque[T], convert: Callable[[T], R]) -> R:
    """Raises IndexError if there is none. Python handles signals at calls, so the caller must make none with it."""
    taken: list[T] = []
    try:
        taken.extend(map(deque.popleft, [items]))  # one call, so that the item is never in neither place
        return convert(taken[0])
    except BaseException:
        items.extendleft(taken)
        raise
