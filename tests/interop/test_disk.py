"""An agent whose disk hangs, and its log file."""
import json
import os
import pathlib
import signal
import subprocess

from support import Rpc, RpcError, Skip, interop, random_key, skip_if_static, until
from test_files import Folder

# Preloaded into the agent. While the file $HUNG_DISK/hang exists, calls on other files of that folder wait. Each
# waiting call creates NAME.waits beside its file. With NAME.hang, only the calls on NAME wait.
HUNG_DISK = r"""
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static long call_late(long number, int fd, const void *bytes, size_t size)
{
    char name[512], path[512] = "";
    const char *folder = getenv("HUNG_DISK");
    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    if (readlink(name, path, 500) > 0 && strncmp(path, folder, strlen(folder)) == 0) {
        snprintf(name, sizeof name, "%.500s.hang", path);
        if (access(name, F_OK) != 0)
            snprintf(name, sizeof name, "%s/hang", folder);
        for (strcat(path, ".waits"); access(name, F_OK) == 0; usleep(20000))
            close(creat(path, 0600));
    }
    return syscall(number, fd, bytes, size);
}

ssize_t read(int fd, void *bytes, size_t size) { return call_late(SYS_read, fd, bytes, size); }
ssize_t write(int fd, const void *bytes, size_t size) { return call_late(SYS_write, fd, bytes, size); }
int fdatasync(int fd) { return call_late(SYS_fdatasync, fd, NULL, 0); }
int fsync(int fd) { return call_late(SYS_fsync, fd, NULL, 0); }
"""


def agent_with_files(lab, key, has_data=False):
    """Starts an agent whose files and console are all on the disk that can hang. Returns its folder and the agent."""
    skip_if_static(lab.binaries["ours"])
    folder = Folder(lab)
    if os.statvfs(folder.path).f_flag & os.ST_NOEXEC:
        raise Skip("the temporary folder is mounted with noexec: set TMPDIR to another one")
    library = folder.file("disk.so")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, folder.file("disk.c", HUNG_DISK)], check=True,
                   env=dict(os.environ, TMPDIR=folder.path))
    program = folder.file("bruit", f"""#!/bin/sh
        export HUNG_DISK={os.path.realpath(folder.path)} LD_PRELOAD={library} ASAN_OPTIONS=verify_asan_link_order=0
        exec "{lab.binaries["ours"]}" "$@" >{folder.file("console")} 2>{folder.file("stderr")}""")
    os.chmod(program, 0o700)
    lab.binaries = dict(lab.binaries, hung=program)
    if has_data:
        return folder, lab.agent("hung", flags=["-data-dir=" + folder.file("data")])
    return folder, lab.agent("hung", tags={}, flags=[
        "-snapshot=" + folder.file("snapshot"), "-tags-file=" + folder.file("tags"),
        "-keyring-file=" + folder.file("keyring", json.dumps([key])), "-config-file=" + folder.file("config", "{}")])


def await_text(folder, name, text):
    until(lambda: text in folder.text(name), 60, f"{text!r} in the file {name}")


def await_waiting(folder, *names):
    until(lambda: all(os.path.exists(folder.file(name + ".waits")) for name in names), 60, f"{names} wait for the disk")


# Every file of the agent hangs. It still serves members and clients, and all changes are written afterwards.
@interop(needs_serf=False)
def test_an_agent_works_while_its_disk_hangs(lab):
    old, new = random_key(16), random_key(16)
    folder, agent = agent_with_files(lab, old)
    hang = folder.file("hang", "")
    peer = lab.agent("ours", flags=["-encrypt=" + old], join=agent)
    clients = [Rpc(agent.rpc_address) for _ in range(3)]
    clients[0].send("tags", {"Tags": {"a": "1"}})
    clients[1].send("tags", {"Tags": {"b": "2"}})
    clients[2].send("install-key", {"Key": new})
    agent.process.send_signal(signal.SIGHUP)
    await_waiting(folder, "snapshot", "tags", "keyring", "console", "config")
    lab.agree(what="both are alive, and the unsaved tags are not published")

    os.remove(hang)
    agent.tags = {"a": "1", "b": "2"}
    lab.agree(what="the saved tags")
    assert json.loads(folder.text("tags")) == agent.tags
    await_text(folder, "keyring", new)
    await_text(folder, "snapshot", "alive: " + peer.name)
    await_text(folder, "console", "the tags stay as they are")


# The disk never returns. Clients get errors, no key is confirmed, and the agent can still be stopped.
@interop(needs_serf=False, long=True)
def test_a_hung_disk_confirms_nothing_and_lets_the_agent_end(lab):
    folder, agent = agent_with_files(lab, random_key(16))
    folder.file("hang", "")
    for command, body, expected in (("tags", {"Tags": {"a": "1"}}, "tags file"),
                                    ("install-key", {"Key": random_key(16)}, "0/1")):
        try:
            error = agent.rpc().call(command, body, has_answer=command != "tags")
        except RpcError as refusal:
            error = refusal
        assert expected in str(error), error
    agent.process.terminate()
    assert agent.process.wait(60) == 1


# One agent stops during a write to its data directory, the other when only closing the database is left.
@interop(needs_serf=False, long=True)
def test_a_hung_data_directory_lets_the_agent_end(lab):
    agents = []
    for is_writing in (True, False):
        folder, agent = agent_with_files(lab, random_key(16), has_data=True)
        put = ["kv", "put", "-rpc-addr={}:{}".format(*agent.rpc_address)]
        assert lab.command("ours", *put, "a", "1")[0] == 0
        folder.file("hang", "")
        if is_writing:
            writer = subprocess.Popen([lab.binaries["ours"], *put, "b", "2"],
                                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            data = pathlib.Path(folder.file("data"))
            until(lambda data=data: any(data.glob("*.waits")), 60, "the write waits for the disk")
        agent.process.terminate()
        agents.append(agent)
    assert [agent.process.wait(60) for agent in agents] == [1, 1]
    assert writer.wait(60) != 0


@interop(needs_serf=False, long=True)
def test_a_hung_history_alone_is_no_failure_of_the_agent(lab):
    folder, agent = agent_with_files(lab, random_key(16), has_data=True)
    folder.file("data/history.db.hang", "")
    agent.process.send_signal(signal.SIGINT)
    assert agent.process.wait(60) == 0
    await_waiting(folder, "data/history.db")
    assert "entries of the history may not be saved" in folder.text("console") + folder.text("stderr")


# The agent has left and stopped, but its files are late. Signals must not cost it the leave or the last log lines.
@interop(needs_serf=False)
def test_signals_do_not_cut_off_the_last_writes(lab):
    folder, agent = agent_with_files(lab, random_key(16))
    hang = folder.file("hang", "")
    agent.process.send_signal(signal.SIGINT)
    status = pathlib.Path(f"/proc/{agent.process.pid}/status")
    until(lambda: int(status.read_text().split("SigIgn:")[1].split()[0], 16) & 1 << signal.SIGHUP - 1,
          60, "the agent has stopped and ignores signals")
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        agent.process.send_signal(number)
    os.remove(hang)
    assert agent.process.wait(60) >= 0
    assert "leave\n" in folder.text("snapshot")
    assert "shutdown complete" in folder.text("console")


@interop(needs_serf=False)
def test_an_idle_agent_has_one_thread(lab):
    folder = Folder(lab)
    agent = lab.agent("ours", flags=["-snapshot=" + folder.file("snapshot")])
    await_text(folder, "snapshot", "alive: ")
    until(lambda: len(os.listdir(f"/proc/{agent.process.pid}/task")) == 1, 60, "one thread")


# logrotate renames the file and sends SIGHUP. The second time the new file cannot be created.
@interop(needs_serf=False)
def test_the_log_file_rotates(lab):
    folder = Folder(lab)
    log = pathlib.Path(folder.file("log", "earlier\n"))
    agent = lab.agent("ours", flags=[f"-log-file={log}"])
    await_text(folder, "log", "EventMemberJoin")
    log.rename(folder.file("log.1"))
    agent.process.send_signal(signal.SIGHUP)
    await_text(folder, "log", "Reloading configuration")
    assert folder.text("log.1").startswith("earlier\n==> Starting")

    log.rename(folder.file("log.2"))
    log.mkdir()
    agent.process.send_signal(signal.SIGHUP)
    await_text(folder, "log.2", "Failed to reopen")
    agent.leave("rpc")
    assert "shutdown complete" in folder.text("log.2")

    code, output, _ = lab.command("ours", *agent.argv(None)[1:])
    assert code == 1 and f"Failed to open the log file '{log}'" in output, output


# The generation file is lost, and a peer remembers a higher number. The agent takes one above that, and saves it.
@interop(needs_serf=False, long=True)
def test_a_raised_generation_is_saved(lab):
    folder = Folder(lab)
    peer = lab.agent("ours", flags=["-detector=heartbeat"])
    agent = lab.agent("ours", join=peer, flags=["-detector=heartbeat", "-generation-file=" + folder.file("g", "40")])
    lab.agree()
    agent.kill()
    os.remove(folder.file("g"))
    agent.start(join=peer)
    until(lambda: int(folder.text("g")) > 41, 60, "a generation above 41 in the file")
