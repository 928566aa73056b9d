"""The rows of matrix.py. bench/README.md says how to add one."""
from . import keys, members, messages, services

ROWS = [*members.ROWS, *messages.ROWS, *keys.ROWS, *services.ROWS]

SETTING = "It is a setting, and no call."

# The cells of docs/reference/features.md that have no row: by feature, the interfaces (None: all) and the reason.
UNTIMED: dict[str, tuple[tuple[str, ...] | None, str]] = {
    "join in the background": (None, "A timer begins the join that the row of `join` times."),
    "link monitoring": (None, SETTING + " detect.py measures it."),
    "heartbeats as the detector": (None, SETTING),
    "conflicts of names": (("C", "thread", "Python", "Go"), "It is one event, with which the member ends."),
    "encryption": (None, SETTING + " packets.py measures it."),
    "public addresses without a secret": (None, SETTING),
    "certificates": (None, SETTING + " tls.py measures it."),
    "limits of state and topics": (None, SETTING),
    "join plain memberlist": (None, SETTING + " memberlist.py measures it."),
    "count": (None, "counters.py measures the C function through Python and Go. At an agent an add is one write."),
    "mark for maintenance": (None, "It is one write of a key. marks.py measures it."),
    "check external services": (None, "A run needs a target on another host. external_checks.py measures it."),
    "modules of your own": (None, "The code is the program's own."),
}
