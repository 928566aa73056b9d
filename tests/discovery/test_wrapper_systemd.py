"""systemd's variables and messages pass through `bruit service run`. tests/surroundings has the real systemd."""
import os
import select
import shlex
import socket
import struct
import subprocess
import sys
from typing import Any

from harness import SECONDS, Node, becomes, discovery, folder, same, write_file
from processes import PORT, await_note, await_passing, next_line, run, wrap
from programs import missing, program
from support import Skip

PYTHON = (sys.executable, "-IS", "-c")
CONNECT = """
import os, socket
manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
manager.connect(os.environ["NOTIFY_SOCKET"].replace("@", "\\0"))
"""
NOTIFY = CONNECT + """
for text in b"", b"MAINPID=1", b"x" * 5000, b"READY=1\\nMAINPID=1\\nSTATUS=MAINPID=1":
    manager.send(text)
reader, writer = os.pipe()
socket.send_fds(manager, [b"BARRIER=1"], [writer])
os.close(writer)
os.read(reader, 1)
manager.send(b"STOPPING=1")
os._exit(0)
"""


def open_manager(lab: Any, path: str) -> Any:
    manager = lab.cleanup.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
    manager.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
    manager.settimeout(SECONDS)
    manager.bind(path.replace("@", "\0"))
    return manager


@discovery({"path": {"mark": ""}, "abstract": {"mark": "@"}})
def test_notifications_come_from_the_main_process_at_a_socket_that_is(lab: Any, mark: str) -> None:
    path = mark + folder(lab) + "/notify"
    manager = open_manager(lab, path)
    wrapper = wrap(lab, Node(lab), "--", *PYTHON, NOTIFY, prefix=("env", "NOTIFY_SOCKET=" + path))
    for wanted, file_count in (b"READY=1\nSTATUS=MAINPID=1", 0), (b"BARRIER=1", 1), (b"STOPPING=1", 0):
        text, control, _, _ = manager.recvmsg(8192, 256)
        sender, *files = (struct.unpack_from("i", data)[0] for _, _, data in control)
        same((text, sender, len(files)), (wanted, wrapper.pid, file_count))
        for file in files:
            os.close(file)
    same(wrapper.wait(SECONDS), 0)


@discovery()
def test_another_user_notifies_only_from_the_session_of_the_command(lab: Any) -> None:
    if os.getuid() != 0:
        raise Skip("only root can change its user")
    path, as_nobody = folder(lab) + "/notify", CONNECT + "os.setuid(65534)\n"
    manager = open_manager(lab, path)
    wrapper = wrap(lab, Node(lab), "--", "sh", "-c", 'echo "$NOTIFY_SOCKET"; read go; "$@"; exit', "sh", *PYTHON,
                   as_nobody + "manager.send(b'READY=1'); os.read(0, 1)", prefix=("env", "NOTIFY_SOCKET=" + path))
    subprocess.run([*PYTHON, as_nobody + "manager.send(b'STOPPING=1')"], check=True,
                   env={**os.environ, "NOTIFY_SOCKET": next_line(wrapper.stdout)})
    print(file=wrapper.stdin, flush=True)
    same(manager.recv(100), b"READY=1")


@discovery()
def test_another_user_reaches_the_relay_from_a_terminal_and_despite_a_private_tmpdir(lab: Any) -> None:
    """The first sender shares only the terminal's session. The second is a worker with a group of its own."""
    if os.getuid() != 0:
        raise Skip("only root can change its user")
    place, (keyboard, terminal) = folder(lab), os.openpty()
    lab.cleanup.callback(os.close, keyboard)
    lab.cleanup.callback(os.close, terminal)
    manager = open_manager(lab, place + "/notify")
    write_to = "import os, sys; os.setuid(65534); os.setpgid(0, 0)" + CONNECT + "manager.send(sys.argv[1].encode())"
    send = shlex.join((*PYTHON, "import socket; " + write_to + "; print(flush=True); os.read(4, 1)"))
    session = f'exec 3<>"$0" 4<&0; "$@" | {{ read NOTIFY_SOCKET; {send} STOPPING=1; }}'
    server = f'echo "$NOTIFY_SOCKET"; until [ -e {place}/go ]; do sleep 0.02; done; {send} READY=1; exit'
    shell = wrap(lab, Node(lab), "--", "sh", "-c", server, prefix=(
        "env", f"NOTIFY_SOCKET={place}/notify", "TMPDIR=" + place, "setsid", "sh", "-c", session, os.ttyname(terminal)))
    next_line(shell.stdout)
    os.mkdir(place + "/go")
    same(manager.recv(100), b"READY=1")


@discovery({"exit": {"is_killed": False}, "kill": {"is_killed": True}})
def test_the_relay_is_a_file_despite_a_long_tmpdir_and_is_gone_after(lab: Any, is_killed: bool) -> None:
    os.mkdir(long := folder(lab) + "/" + "x" * 100)
    os.chmod(os.path.dirname(long), 0o755)
    wrapper = wrap(lab, Node(lab), "--", "sh", "-c", 'echo "$NOTIFY_SOCKET"; exec cat',
                   prefix=("env", f"NOTIFY_SOCKET={folder(lab)}/notify", "TMPDIR=" + long))
    assert os.path.exists(path := next_line(wrapper.stdout)), path
    await_note(wrapper, "is registered")
    (wrapper.kill if is_killed else wrapper.stdin.close)()
    becomes(lambda: os.path.exists(path), False)


@discovery()
def test_the_relay_outlasts_a_script_that_clears_its_folder(lab: Any) -> None:
    os.chmod(own := folder(lab), 0o755)
    manager = open_manager(lab, path := folder(lab) + "/notify")
    script = '[ "${NOTIFY_SOCKET%/*}" = "$0" ] && rm -f "$0"/* && exec "$@"'
    wrap(lab, Node(lab), "--", "sh", "-c", script, own, *PYTHON, CONNECT + "manager.send(b'READY=1')",
         prefix=("env", "NOTIFY_SOCKET=" + path, "RUNTIME_DIRECTORY=" + own))
    same(manager.recv(100), b"READY=1")


@discovery()
def test_the_relay_is_abstract_without_a_writable_folder(lab: Any) -> None:
    script = 'for d in /run /tmp /dev/shm; do mount --rbind $d $d && mount -o remount,bind,ro $d || exit; done; "$@"'
    prefix = ("unshare", "-rm", "sh", "-c", script, "sh", "env", "-uTMPDIR", "-uRUNTIME_DIRECTORY", "-uXDG_RUNTIME_DIR")
    if (trial := run("env", *prefix, "true"))[0] != 0:
        raise Skip("cannot mount in a namespace: " + trial[1])
    manager = open_manager(lab, path := folder(lab) + "/notify")
    wrap(lab, Node(lab), "--", *PYTHON, CONNECT + "manager.send(os.environb[b'NOTIFY_SOCKET'])",
         prefix=(*prefix, "NOTIFY_SOCKET=" + path))
    same(manager.recv(100)[:1], b"@")


@discovery()
def test_a_command_behind_chroot_notifies(lab: Any) -> None:
    """The new root has the programs, but none of the folders in which the relay could be."""
    script = 'mount --rbind / "$0" && for d in run tmp dev/shm; do mount -t tmpfs none "$0/$d" || exit; done; exec "$@"'
    prefix = ("unshare", "-rm", "sh", "-c", script, "/mnt", "env", "-uTMPDIR", "-uRUNTIME_DIRECTORY")
    chroot = (program("chroot", "coreutils"), "/mnt")
    if (trial := run("env", *prefix, *chroot, *PYTHON, ""))[0] != 0:
        raise Skip("cannot change the root in a namespace: " + trial[1])
    manager = open_manager(lab, path := folder(lab) + "/notify")
    wrap(lab, Node(lab), "--", "sh", "-c", shlex.join((*chroot, *PYTHON, CONNECT + "manager.send(b'READY=1')")),
         prefix=(*prefix, "NOTIFY_SOCKET=" + path))
    same(manager.recv(100), b"READY=1")


@discovery(long=True)
def test_puma_reports_ready(lab: Any) -> None:
    puma, address = program("puma", "tools/needs all"), lab.block.address(9)
    if run("ruby", "-rsd_notify", "-e", "")[0] != 0:    # Puma 5 is silent without it
        raise missing("Ruby's sd_notify", "tools/needs all")
    node, manager = Node(lab), open_manager(lab, path := folder(lab) + "/notify")
    wrapper = wrap(lab, node, f"-address={address}", f"-port={PORT}", "-drain=0s", "--", puma,
                   f"--bind=tcp://{address}:{PORT}", write_file(lab, "config.ru", "run ->(_) { [200, {}, []] }"),
                   prefix=("env", "NOTIFY_SOCKET=" + path))
    while manager.recv(4096) != b"READY=1":
        pass
    await_passing(node)
    wrapper.terminate()
    wrapper.wait(SECONDS)


@discovery()
def test_the_command_alone_has_the_sockets_and_the_watchdog(lab: Any) -> None:
    """A variable that names another process stays as it is."""
    activate = 'LISTEN_FDS=9 LISTEN_PID=$$ WATCHDOG_PID=$$ SYSTEMD_EXEC_PID=1 exec "$@" 3>&1 >/dev/null'
    server = "echo $(($$ - LISTEN_PID)) $(($$ - WATCHDOG_PID)) $SYSTEMD_EXEC_PID >&3; exec cat 3>&-"
    wrapper = wrap(lab, Node(lab), "--", "sh", "-c", server, prefix=("sh", "-c", activate, "sh"))
    same(next_line(wrapper.stdout), "0 0 1")
    assert select.select([wrapper.stdout], [], [], SECONDS)[0], "the wrapper keeps the descriptor open"
    same(next_line(wrapper.stderr), "bruit service run: web is registered")
