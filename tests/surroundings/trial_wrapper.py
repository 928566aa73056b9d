"""`bruit service run` between systemd and a server: socket activation, Type=notify, the watchdog, and stops."""
import shutil
from pathlib import Path

from lab import Host, Lab, say
from manual import section_blocks
from supplies import need

MODULES = Path("/usr/lib/python3/dist-packages")
WSGI = """
def application(request, respond):
    respond("200 OK", [])
    return [b"hello"]
"""
# Without the socket from systemd, gunicorn would listen at port 8000.
ACTIVATE = """
printf '[Socket]\\nListenStream=8080\\n' >/etc/systemd/system/web.socket
systemctl daemon-reload
systemctl start web.socket
curl -sS -m 60 10.0.0.1:8080                # prints hello
systemctl show -P SubState web              # prints running
systemctl show -P StatusText web            # prints Gunicorn arbiter booted
bruit service show web                      # prints passing
systemctl stop --no-block web
journalctl -u web                           # prints web is taken out
curl -sS -m 60 10.0.0.1:8080 | grep hello
systemctl is-active web || true             # prints inactive
systemctl show -P Result web | grep success
systemctl stop web.socket
rm /etc/systemd/system/web.socket
"""
# Speaks through the real libsystemd, and names itself as the main process, as HAProxy does.
WATCHED = """#!/usr/bin/python3
import ctypes, itertools, os, signal, socket, sys, time
systemd = ctypes.CDLL("libsystemd.so.0")
assert systemd.sd_watchdog_enabled(0, None) > 0
server = socket.socket(fileno=3) if systemd.sd_listen_fds(0) else socket.create_server(("", 8080))
systemd.sd_pid_notify_with_fds(0, 0, b"FDSTORE=1", ctypes.byref(ctypes.c_int(server.fileno())), 1)
signal.signal(signal.SIGUSR1, lambda *_: time.sleep(1000))
signal.signal(signal.SIGABRT, lambda *_: sys.exit("the server got SIGABRT"))
signal.signal(signal.SIGQUIT, lambda *_: sys.exit(print("the server got SIGQUIT")))
systemd.sd_notify(0, b"READY=1\\nMAINPID=%d" % os.getpid())
for second in itertools.count():
    systemd.sd_notify(0, b"WATCHDOG=1\\nSTATUS=%s" % (b"old" if second > 10 else b"young"))
    time.sleep(1)
"""
WATCH = """
systemctl start web
systemctl show -P NFileDescriptorStore web | grep -x 1
grep -x bruit "/proc/$(systemctl show -P MainPID web)/comm"
systemctl kill -s STOP bruit
systemctl show -P StatusText web            # prints old
systemctl kill -s CONT bruit
systemctl show -P NRestarts web | grep -x 0
kill -USR1 "$(systemctl show -P MainPID web)"
journalctl -u web                           # prints the server got SIGABRT
systemctl show -P NRestarts web             # prints 1
systemctl show -P SubState web              # prints running
bruit service show web                      # prints passing
systemctl stop web
journalctl -u web | grep -A3 'is taken out' # prints the server got SIGQUIT
"""
LAUNCHED = """#!/bin/sh
systemd-notify --ready
python3 -c '
import signal, socket, sys, time
signal.signal(signal.SIGTERM, lambda *_: (time.sleep(1), sys.exit("the server has finished")))
server = socket.create_server(("", 8080))
signal.pause()'
exit
"""
STOP_LAUNCHER = """
systemctl start web
bruit service show web                      # prints passing
systemctl stop web
journalctl -u web                           # prints the server has finished
"""


def install_unit(host: Host, server: str, *settings: str, flags: str = "") -> None:
    """The unit of the manual, with Type=notify."""
    unit = section_blocks("operating/processes.md", "Under systemd")[0].replace(" -- ", f" {flags} -- ")
    host.write("/etc/systemd/system/web.service", "\n".join([unit, "Type=notify", "User=www-data", *settings, ""]))
    host.write("/usr/local/bin/web", server)
    host.run("chmod +x /usr/local/bin/web; systemctl daemon-reload")


def run(lab: Lab) -> None:
    need("gunicorn")
    for module in ("gunicorn", "pkg_resources", "packaging"):   # which of the last two it needs depends on its release
        if (MODULES / module).exists():
            shutil.copytree(MODULES / module, lab.share / module)
    (lab.share / "web.py").write_text(WSGI)
    host = lab.new_host(1)
    host.run("apt install ./new/bruit_*.deb; systemctl start bruit; bruit wait -synced")
    install_unit(host, "#!/bin/sh\ncd /share; exec python3 -m gunicorn web\n")
    host.run(ACTIVATE)
    say("gunicorn takes its socket from systemd, says that it is ready, and serves during the drain")
    install_unit(host, WATCHED, "WatchdogSec=8", "FileDescriptorStoreMax=1", "Restart=on-watchdog",
                 "KillSignal=SIGQUIT", "ProtectSystem=strict", flags="-stop-signal=QUIT")
    host.run(WATCH)
    say("the watchdog spares a server whose agent hangs, and restarts a hanging server with its stored socket")
    install_unit(host, LAUNCHED, "NotifyAccess=all")
    host.run(STOP_LAUNCHER)
    say("systemd waits for the server behind a launcher")
