"""Services that are tied to their process: `bruit service run`, -pid and -pid-file."""
import errno
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from typing import Any

from harness import SECONDS, Node, becomes, cluster, discovery, folder, same, write_file
from processes import (
    PORT,
    Wrapped,
    await_passing,
    command,
    end,
    need_pid_namespaces,
    refused,
    restart,
    run,
    signal_first_process,
    sleeper,
    states,
    tie,
    write,
)
from programs import start
from support import Skip, until

# ---------------------------------------------------------------------------------------------------------- the wrapper


@discovery({"port": {"has_check": False}, "check": {"has_check": True}})
def test_run_registers_when_ready_and_reports_a_crash_with_its(lab: Any, has_check: bool) -> None:
    alpha, beta = cluster(lab, 2)
    flags = [f"-tcp={lab.block.address(9)}:{PORT}", "-interval=1h"] if has_check else []
    web = Wrapped(lab, alpha, *flags, listens=False)
    same(alpha.instances("web"), [])
    web.listen()
    await_passing(beta)
    os.kill(web.pid, signal.SIGKILL)
    becomes(lambda: tie(beta), ("critical", "The command was ended by signal 9"))
    same(web.wrapper.wait(SECONDS), -signal.SIGKILL)

    again = Wrapped(lab, alpha, *flags, listens=False)
    if has_check:   # its last result is not an hour old, but belongs to the process that is gone
        becomes(lambda: tie(alpha), ("passing", "The command runs"))
    same(alpha.instances("web?passing"), [])
    again.listen()
    await_passing(beta)


@discovery()
def test_run_takes_the_instance_out_before_it_passes_a_stop_on(lab: Any) -> None:
    node = Node(lab)
    for drain in ("1h", "50ms"):
        web = Wrapped(lab, node, "-drain=" + drain)
        await_passing(node)
        web.wrapper.send_signal(signal.SIGTERM)
        becomes(lambda: node.instances("web"), [])
        if drain == "1h":
            web.wrapper.send_signal(signal.SIGHUP)
            web.await_note("hangup")
            socket.create_connection((web.address, PORT)).close()
            web.wrapper.send_signal(signal.SIGINT)
        same(web.wrapper.wait(SECONDS), 7)
        same(int(web.read("signal")), signal.SIGINT if drain == "1h" else signal.SIGTERM)


@discovery()
def test_a_killed_wrapper_is_noticed_and_leaves_no_command(lab: Any) -> None:
    node = Node(lab)
    web = Wrapped(lab, node)
    await_passing(node)
    end(web.wrapper)
    becomes(lambda: tie(node), ("critical", '"bruit service run" has ended, or has lost its connection'))
    until(lambda: not os.path.exists(f"/proc/{web.pid}/fd/0"), SECONDS, "the command has ended")


@discovery()
def test_run_waits_for_an_agent_and_registers_again(lab: Any) -> None:
    node = Node(lab)
    node.agent.kill()
    web = Wrapped(lab, node)
    web.await_log("connection refused")
    node.start()
    await_passing(node)
    restart(node, signal.SIGKILL)
    await_passing(node)


@discovery()
def test_a_restart_of_the_agent_keeps_a_wrapped_service_in_but_no_dead_one(lab: Any) -> None:
    alpha = Node(lab, flags=["-data-dir=" + folder(lab)])
    beta = Node(lab, "beta", join=alpha)
    web = Wrapped(lab, alpha, f"-tcp={lab.block.address(9)}:{PORT}", "-interval=1h")
    await_passing(beta)
    index = beta.get("health/service/web?passing").index
    restart(alpha)
    until(lambda: web.read("log").count("is registered") == 2, SECONDS, "the wrapper registers again")
    alpha.put("kv/barrier", "1")
    becomes(lambda: beta.get("kv/barrier").status, 200)
    same(beta.get("health/service/web?passing").index, index)

    alpha.agent.stop(signal.SIGTERM)
    os.kill(web.pid, signal.SIGKILL)
    web.wrapper.wait(SECONDS)
    alpha.start()
    becomes(lambda: tie(beta), ("critical", "The command has ended while the agent was down"))


@discovery()
def test_a_restart_of_the_agent_keeps_a_check_that_was_added_to_a_wrapped_service(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node)
    await_passing(node)
    same(node.request("PUT", "agent/check/register", {"Name": "extra", "ServiceID": "web", "TTL": "1h"}).status, 200)
    restart(node)
    becomes(lambda: tie(node), ("passing", "The command runs"))
    node.put("agent/check/pass/extra")
    until(lambda: web.read("log").count("is registered") == 2, SECONDS, "the wrapper registers again")
    same(states(node), {"process": "passing", "ttl": "passing"})


@discovery({"deregistered": {"verb": ["deregister", "web"], "left": []},
            "replaced": {"verb": ["register", "-name=web"], "left": ["web"]}})
def test_a_wrapper_stays_out_if_meanwhile_its_service_was(lab: Any, verb: list[str], left: list[str]) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    web = Wrapped(lab, node)
    await_passing(node)
    web.wrapper.send_signal(signal.SIGSTOP)
    lab.cleanup.callback(web.wrapper.send_signal, signal.SIGCONT)
    restart(node)
    same(run(*command(node, verb[0]), verb[1])[0], 0)
    web.wrapper.send_signal(signal.SIGCONT)
    web.await_log("deregistered or replaced")
    same((list(node.read("agent/services")), states(node)), (left, {}))
    web.stop()
    Wrapped(lab, node, "-drain=0s")
    becomes(lambda: tie(node), ("passing", "The command runs"))
    restart(node, signal.SIGKILL)
    becomes(lambda: tie(node), ("passing", "The command runs"))


@discovery()
def test_a_wrapper_that_returns_renews_no_ttl(lab: Any) -> None:
    """The saved state is edited so that most of the hour is over."""
    data = folder(lab)
    node = Node(lab, flags=["-data-dir=" + data])
    web = Wrapped(lab, node, "-ttl=1h")
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})
    node.put("agent/check/pass/service:web")
    web.await_log("is registered")
    node.agent.stop(signal.SIGTERM)
    with open(data + "/checks.state", encoding="utf-8") as file:
        saved = json.load(file)
    saved["checks"]["service:web"]["valid_ms"] = 2500
    write(data + "/checks.state", json.dumps(saved))
    node.start()
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})


@discovery()
def test_run_starts_its_command_while_the_agent_stops(lab: Any) -> None:
    alpha, _ = cluster(lab, 2)
    start(lab, alpha.program, "leave", "-rpc-addr=" + alpha.rpc_text)
    until(lambda: run(*command(alpha, "register"), "-name=probe")[0] != 0, SECONDS, "the agent takes no services")
    same(run(*command(alpha, "run"), "-name=job", "--", "sh", "-c", "exit 3")[0], 3)


@discovery({"stderr": {"closing": "2>&-"}, "all": {"closing": "<&- >&- 2>&-"}})
def test_run_keeps_its_own_files_off_closed_descriptors(lab: Any, closing: str) -> None:
    node = Node(lab)
    web = Wrapped(lab, node, prefix=("sh", "-c", f'exec "$@" {closing}', "sh"))
    await_passing(node)
    if sys.platform == "linux":
        same(os.readlink(f"/proc/{web.wrapper.pid}/fd/2"), "/dev/null")
    os.kill(web.pid, signal.SIGTERM)
    same(web.wrapper.wait(SECONDS), 7)


@discovery()
def test_run_refuses_a_check_that_would_outlive_it(lab: Any) -> None:
    node = Node(lab)
    path = write_file(lab, "web.json", {"service": {"name": "web"}, "check": {"name": "disk", "ttl": "1h"}})
    refused([*command(node, "run"), "-file=" + path, "--", "true"], "would outlive the command")
    same(states(node), {})


@discovery()
def test_run_works_as_the_first_process_of_a_container(lab: Any) -> None:
    prefix = need_pid_namespaces()
    node = Node(lab)
    web = Wrapped(lab, node, "-drain=50ms", prefix=prefix)
    await_passing(node)
    signal_first_process(web.wrapper, signal.SIGTERM)
    same((web.wrapper.wait(SECONDS), node.instances("web")), (7, []))
    leaves_orphan = 'orphan=$(sh -c "true & echo \\$!"); while [ -e /proc/$orphan ]; do sleep 0.01; done; kill -9 $$'
    same(run(*prefix, *command(node, "run"), "-name=job", "--", "sh", "-c", leaves_orphan)[0], 128 + signal.SIGKILL)
    refused([*prefix, *command(node, "register"), "-name=web", "-pid=1"], "another container")


@discovery()
def test_run_as_the_first_process_heeds_a_stop_while_it_waits_for_the_agent(lab: Any) -> None:
    address, mark = lab.block.address(9), os.path.join(folder(lab), "started")
    with socket.create_server((address, 7373)) as silent_agent:
        silent_agent.settimeout(SECONDS)
        wrapper = start(lab, *need_pid_namespaces(), lab.binaries["ours"], "service", "run", "-name=web",
                        f"-rpc-addr={address}:7373", "--", "touch", mark)
        with silent_agent.accept()[0]:
            signal_first_process(wrapper, signal.SIGTERM)
    same((wrapper.wait(SECONDS), os.path.exists(mark)), (128 + signal.SIGTERM, False))


@discovery()
def test_run_refuses_mistakes_before_the_command_starts(lab: Any) -> None:
    node = Node(lab)
    web = Wrapped(lab, node)
    await_passing(node)
    touch = ["--", "touch", web.path("started")]
    refused([*command(node, "run"), "-name=web", *touch], "its own -id")
    refused([*command(node, "run"), "-name=api", "-tcp=nowhere", *touch], "not a host with a port")
    refused([*command(node, "run"), *touch], "-name=web")
    refused([*command(node, "run"), "-name=api"], "The command is missing")
    refused([*command(node, "run"), "-name=api", "--", "/no/such/program"], "Cannot start", 127)
    same(run(*command(node, "run"), "-name=api", "-port=1", "--", "sh", "-c", "exit 3", "-h", "-v")[0], 3)
    same(os.path.exists(web.path("started")), False)
    same(node.read("agent/checks")["service:api:process"]["Output"], "The command has exited with code 3")
    same(node.instances("api"), [])

    run(*command(node, "register"), "-name=web")    # the stop of the old wrapper must not remove its replacement
    web.await_log("deregistered or replaced")
    web.wrapper.send_signal(signal.SIGTERM)
    same((web.wrapper.wait(SECONDS), node.instances("web?passing")), (7, ["web"]))


# ---------------------------------------------------------------------------------------------------- numbers and files


@discovery()
def test_a_pid_is_followed_across_a_restart_of_the_agent(lab: Any) -> None:
    node = Node(lab, flags=["-data-dir=" + folder(lab)])
    process = sleeper(lab)
    same(run(*command(node, "register"), "-name=web", "-ttl=1h", f"-pid={process.pid}"), (0, ""))
    node.put("agent/check/pass/service:web")
    restart(node)
    same(node.instances("web?passing"), ["web"])
    process.kill()      # and not collected: a zombie serves nobody
    becomes(lambda: tie(node), ("critical", f"Process {process.pid} does not run"))
    for flag, words in ((f"-pid={process.pid}", "does not run"), ("-pid=", "Invalid -pid"), ("-pid=0", "Invalid -pid"),
                        ("-pid-file=", "Invalid -pid-file")):
        refused([*command(node, "register"), "-name=web", flag], words)
    for fields in ({"Pid": process.pid}, {"Pid": -1}, {"PidFile": "web.pid"}, {"Pid": 1, "PidFile": "/run/web.pid"}):
        same(node.request("PUT", "agent/service/register", {"Name": "web", **fields}).status, 400)


@discovery()
def test_a_pid_file_is_followed_through_folders_that_come_and_go(lab: Any) -> None:
    top = os.path.join(folder(lab), "run")
    path = os.path.join(top, "web", "web.pid")
    node = Node(lab, config={"service": {"name": "web", "pid_file": path}})
    for _ in range(2):
        becomes(lambda: tie(node), ("critical", f"Cannot read {path}: No such file or directory"))
        first, second = sleeper(lab), sleeper(lab)
        os.makedirs(os.path.dirname(path))
        write(path, "secret")
        becomes(lambda: tie(node), ("critical", path + " holds no process number"))
        write(path, f"{first.pid}\r\nmore\n")
        becomes(lambda: tie(node), ("passing", f"Process {first.pid} runs"))
        write(path + ".new", second.pid)
        os.rename(path + ".new", path)
        becomes(lambda: tie(node), ("passing", f"Process {second.pid} runs"))
        end(second)
        becomes(lambda: tie(node), ("critical", f"Process {second.pid} does not run"))
        shutil.rmtree(top)


@discovery()
def test_a_pid_file_is_followed_after_a_higher_folder_was_replaced(lab: Any) -> None:
    app = os.path.join(folder(lab), "app")
    os.makedirs(app + "/run")
    node = Node(lab, config={"service": {"name": "web", "pid_file": app + "/run/web.pid"}})
    becomes(lambda: tie(node), ("critical", f"Cannot read {app}/run/web.pid: No such file or directory"))
    os.rename(app, app + ".old")
    os.makedirs(app + "/run")
    process = sleeper(lab)
    write(app + "/run/web.pid", process.pid)
    becomes(lambda: tie(node), ("passing", f"Process {process.pid} runs"))


@discovery()
def test_a_pid_file_is_followed_through_symbolic_links(lab: Any) -> None:
    """As in a deployment: `current` leads to a release, whose PID file is a link into a folder that comes later."""
    top = folder(lab)
    for release in ("one", "two"):
        os.mkdir(f"{top}/{release}")
    os.symlink("../run/web.pid", top + "/one/web.pid")
    os.symlink(top + "/one", top + "/current")
    node = Node(lab, config={"service": {"name": "web", "pid_file": top + "/current/web.pid"}})
    os.mkdir(top + "/run")
    for process in (sleeper(lab), sleeper(lab)):
        write(top + "/run/web.pid", process.pid)
        becomes(lambda: tie(node), ("passing", f"Process {process.pid} runs"))
        end(process)
        becomes(lambda: tie(node), ("critical", f"Process {process.pid} does not run"))
    process = sleeper(lab)
    write(top + "/two/web.pid", process.pid)
    for target, state in (("current", f"Cannot read {top}/current/web.pid: {os.strerror(errno.ELOOP)}"),
                          ("two", f"Process {process.pid} runs")):
        os.symlink(target, top + "/next")
        os.rename(top + "/next", top + "/current")
        becomes(lambda: node.read("agent/checks")["service:web:process"]["Output"].replace(
            "Symbolic link loop", os.strerror(errno.ELOOP)), state)    # musl's words


@discovery({"file": {"has_file": True}, "number": {"has_file": False}})
def test_a_successor_does_not_pass_on_the_results_of_its_predecessor_by(lab: Any, has_file: bool) -> None:
    node, path = Node(lab, flags=["-data-dir=" + folder(lab)]), os.path.join(folder(lab), "web.pid")
    address = (lab.block.address(9), PORT)
    checks = [{"CheckID": "ttl", "TTL": "1h"}, {"TCP": f"{address[0]}:{PORT}", "Interval": "1h"}]
    unready = {"process": "passing", "ttl": "critical", "tcp": "critical"}

    def follow(process: Any) -> None:
        write(path, process.pid)
        node.register("web", Checks=checks, **({"PidFile": path} if has_file else {"Pid": process.pid}))

    def serve_briefly() -> None:
        with socket.create_server(address):
            node.put("agent/check/pass/ttl")
            await_passing(node)

    first, second, third = sleeper(lab), sleeper(lab), sleeper(lab)
    follow(first)
    serve_briefly()
    follow(first)
    same(node.instances("web?passing"), ["web"])
    follow(second)      # while the first still runs
    becomes(lambda: states(node), unready)
    serve_briefly()     # as the first would
    end(first)
    becomes(lambda: states(node), unready)
    serve_briefly()
    node.agent.stop(signal.SIGTERM)
    end(second)
    write(path, third.pid)
    node.start()
    follow(third)
    same(states(node), unready)
    serve_briefly()


@discovery()
def test_a_result_from_between_two_processes_does_not_count(lab: Any) -> None:
    node, path = Node(lab), os.path.join(folder(lab), "web.pid")
    with socket.create_server((lab.block.address(9), PORT)):
        node.register("web", PidFile=path, Check={"TCP": f"{lab.block.address(9)}:{PORT}", "Interval": "1h"})
        becomes(lambda: states(node), {"process": "critical", "tcp": "passing"})
    write(path, sleeper(lab).pid)
    becomes(lambda: states(node), {"process": "passing", "tcp": "critical"})


@discovery({"file": {"has_file": True}, "number": {"has_file": False}})
def test_a_report_counts_only_from_the_start_of_the_process_by(lab: Any, has_file: bool) -> None:
    node, path = Node(lab), os.path.join(folder(lab), "web.pid")
    for is_older, state in ((False, "critical"), (True, "critical"), (False, "passing")):
        if is_older:
            node.put("agent/check/pass/service:web")
            time.sleep(0.03)    # the kernel rounds the start of a process down to 10 ms
        process = sleeper(lab)
        if not is_older:
            node.request("PUT", "agent/check/pass/service:web")     # unknown in the first round
        write(path, process.pid)
        node.register("web", Check={"TTL": "1h", "Status": "passing"},
                      **({"PidFile": path} if has_file else {"Pid": process.pid}))
        becomes(lambda: states(node), {"process": "passing", "ttl": state})
        end(process)
        becomes(lambda: states(node), {"process": "critical", "ttl": "critical"})


@discovery()
def test_a_process_that_is_younger_than_its_file_counts_only_if_it_is_remembered(lab: Any) -> None:
    process = sleeper(lab)
    path = write_file(lab, "web.pid", str(process.pid))
    config = {"service": {"name": "web", "pid_file": path}}
    for flags, state in ((["-data-dir=" + folder(lab)], "passing"), ([], "critical")):
        os.utime(path)
        node = Node(lab, state, flags=flags, config=config)
        await_passing(node)
        node.agent.stop(signal.SIGTERM)
        os.utime(path, (1e9, 1e9))  # as if the clock had been set forward
        node.start()
        same(node.read("agent/checks")["service:web:process"]["Status"], state)


@discovery()
def test_a_remembered_process_needs_no_file_after_a_restart(lab: Any) -> None:
    process = sleeper(lab)
    path = write_file(lab, "web.pid", str(process.pid))
    node = Node(lab, flags=["-data-dir=" + folder(lab)], config={"service": {"name": "web", "pid_file": path}})
    await_passing(node)
    os.remove(path)
    restart(node)
    same(states(node), {"process": "passing"})
    end(process)
    becomes(lambda: states(node), {"process": "critical"})


@discovery({"reload": {"is_reload": True}, "client": {"is_reload": False}})
def test_a_process_needs_no_file_after_a_change_of_its_check_by(lab: Any, is_reload: bool) -> None:
    path, config = write_file(lab, "web.pid", str(sleeper(lab).pid)), write_file(lab, "web.json", {})
    node = Node(lab, flags=["-config-file=" + config])

    def define(**check: str) -> str:
        if is_reload:
            write(config, json.dumps({"service": {"name": "web", "check": check}}))
            node.put("agent/reload")
        else:
            node.register("web", Check=check)
        return states(node)["process"]

    same(define(pid_file=path), "passing")
    os.remove(path)
    same(define(pid_file=path, notes="changed"), "passing")
    same(define(pid_file=path + ".other"), "critical")


# A file whose time lies ahead is what a clock that was set back leaves behind.
CLOCK_BACK = """
start() { "$bruit" agent -node=a -bind=$ip -rpc-addr=$ip:7373 -data-dir=data >>log & agent=$!
          "$bruit" wait -members=1 >>log; }
bruit=$1 ip=$2
export BRUIT_RPC_ADDR=$ip:7373
sleep 1000 & old=$!
echo $old >web.pid; touch -d '1 hour' web.pid
start
"$bruit" service register -name=web -pid-file=$PWD/web.pid >>log
"$bruit" check list -format=json >before
kill -9 $old; wait $old
until "$bruit" check list | grep -q critical; do sleep 0.02; done
echo $((old - 1)) >/proc/sys/kernel/ns_last_pid
sleep 1000 &
[ $! = $old ] || exit 77
echo 1000 >/proc/sys/kernel/ns_last_pid
"$bruit" service register -name=web -pid-file=$PWD/web.pid -tag=changed >>log
"$bruit" check list -format=json >changed
kill $agent; wait $agent
start
"$bruit" check list -format=json >restarted
"""


@discovery()
def test_a_clock_that_is_set_back_revives_no_pid_file(lab: Any) -> None:
    prefix, place = need_pid_namespaces(), folder(lab)
    done = subprocess.run([*prefix, "sh", "-c", CLOCK_BACK, "sh", os.path.abspath(Node(lab).program),
                           lab.block.address(9)], cwd=place, capture_output=True, timeout=SECONDS, check=False)
    if done.returncode == 77:
        raise Skip("the next process number cannot be set")
    for name, state in (("before", "passing"), ("changed", "critical"), ("restarted", "critical")):
        with open(os.path.join(place, name), encoding="utf-8") as file:
            same((name, [check["status"] for check in json.load(file)["checks"]]), (name, [state]))


# In a PID namespace of its own, the script can choose the number of the next process.
REUSE = """
start() { "$bruit" agent -node=a -bind=$ip -rpc-addr=$ip:7373 -data-dir=data -config-file=a.json >>log & agent=$!
          "$bruit" wait -members=1 >>log; }
bruit=$1 ip=$2
export BRUIT_RPC_ADDR=$ip:7373
sleep 1000 & old=$!
echo $old >web.pid
echo '{"services": [{"name": "file", "pid_file": "'$PWD'/web.pid"}, {"name": "number", "pid": '$old'}]}' >a.json
start
"$bruit" service register -name=client -pid=$old >>log
"$bruit" check list -format=json >before
kill $agent; wait $agent
kill -9 $old; wait $old
echo $((old - 1)) >/proc/sys/kernel/ns_last_pid
sleep 1000 &
[ $! = $old ] || exit 77
echo 1000 >/proc/sys/kernel/ns_last_pid
start
"$bruit" check list -format=json >after
for round in 1 2; do    # the second start knows only what the first has saved of the end
    kill $agent; wait $agent
    touch a.json
    start
done
"$bruit" check list -format=json >touched
sed -i 's/"name": "number"/"id": "number", "name": "renamed"/' a.json
"$bruit" reload >>log
"$bruit" check list -format=json >edited
"""


@discovery()
def test_a_client_may_see_another_boot_id_than_the_agent(lab: Any) -> None:
    """In a container of systemd-nspawn, the sandbox of the agent's unit uncovers the boot ID of the kernel."""
    need_pid_namespaces()
    node, boot_id = Node(lab), os.path.join(folder(lab), "boot_id")
    write(boot_id, "00000000-0000-4000-8000-000000000000\n")
    same(run("unshare", "-rm", "sh", "-ec", 'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"', boot_id,
             *command(node, "register"), "-name=web", f"-pid={sleeper(lab).pid}"), (0, ""))
    await_passing(node)


@discovery()
def test_a_reused_number_is_not_taken_for_the_service(lab: Any) -> None:
    prefix, place = need_pid_namespaces(), folder(lab)
    done = subprocess.run([*prefix, "sh", "-c", REUSE, "sh", os.path.abspath(Node(lab).program), lab.block.address(9)],
                          cwd=place, capture_output=True, text=True, timeout=SECONDS, check=False)
    if done.returncode == 77:
        raise Skip("the next process number cannot be set")
    for name, state in (("before", "passing"), ("after", "critical"), ("touched", "critical"), ("edited", "critical")):
        with open(os.path.join(place, name), encoding="utf-8") as file:
            same([check["status"] for check in json.load(file)["checks"]], [state] * 3)


@discovery({"changed": {"is_moved": True}, "names_an_ended_process": {"is_moved": False}})
def test_the_old_process_is_dropped_after_a_restart_if_the_pid_file(lab: Any, is_moved: bool) -> None:
    place = folder(lab)

    def define(name: str) -> None:
        write(place + "/web.json", json.dumps({"service": {"name": "web", "pid_file": f"{place}/{name}"}}))
    write(place + "/old.pid", sleeper(lab).pid)
    define("old.pid")
    node = Node(lab, flags=["-data-dir=" + folder(lab), f"-config-file={place}/web.json"])
    await_passing(node)
    node.agent.stop(signal.SIGTERM)
    if is_moved:
        define("new.pid")
    else:
        successor = sleeper(lab)
        write(place + "/old.pid", successor.pid)
        end(successor)
    node.start()
    same(states(node), {"process": "critical"})


@discovery()
def test_a_service_that_a_full_store_has_dropped_is_reported(lab: Any) -> None:
    def unpublished() -> list[str]:
        return [found["who"] for found in node.read("bruit/doctor")["findings"] if found["id"] == "unpublished"]
    node = Node(lab, flags=["-kv-memory=128KiB"])
    node.register("large", Tags=[f"{i:0200}" for i in range(50)])   # it uses up the share of services
    node.register("web", Check={"TTL": "1h", "Status": "passing"})
    await_passing(node)
    for size in (100000, 10000, 1000, 100, 10, 0):
        count = 0
        while node.request("PUT", f"kv/{size}/{count}", "x" * size).status == 200:
            count += 1
    node.put("agent/check/fail/service:web?note=" + "x" * 250)
    becomes(unpublished, ["web"])
    node.request("DELETE", "kv/100000?recurse").expect(200)
    becomes(lambda: (unpublished(), node.instances("web")), ([], ["web"]))


@discovery({"another_check_id": {"is_removed": False}, "a_deregistration": {"is_removed": True}})
def test_a_predecessor_is_known_as_one_after(lab: Any, is_removed: bool) -> None:
    node, first, second = Node(lab), sleeper(lab), sleeper(lab)

    def register(name: str, process: Any) -> None:
        checks = [{"CheckID": "ttl", "TTL": "1h"}, {"CheckID": name, "Pid": process.pid}]
        node.put("agent/service/register?replace-existing-checks", {"Name": "web", "Checks": checks})

    register("old", first)
    node.put("agent/check/pass/ttl")
    if is_removed:
        node.put("agent/service/deregister/web")
    register("new", second)
    same(states(node), {"process": "passing", "ttl": "critical"})
    node.put("agent/check/pass/ttl")    # as the first would
    end(first)
    becomes(lambda: states(node), {"process": "passing", "ttl": "critical"})


def an_hour_before_deregistration(lab: Any) -> tuple[Node, str]:
    data, process = folder(lab), sleeper(lab)
    node = Node(lab, flags=["-data-dir=" + data])
    node.register("web", Check={"Pid": process.pid, "DeregisterCriticalServiceAfter": "1h"})
    end(process)
    becomes(lambda: states(node), {"process": "critical"})
    return node, data


@discovery()
def test_the_deadline_of_a_process_check_outlasts_a_restart(lab: Any) -> None:
    node, data = an_hour_before_deregistration(lab)
    for left in (60000, None):      # the first round moves the deadline near
        node.agent.stop(signal.SIGTERM)
        with open(data + "/checks.state", encoding="utf-8") as file:
            saved = json.load(file)
        state = saved["checks"]["service:web"]
        state["deregister_ms"] = left or state["deregister_ms"]
        write(data + "/checks.state", json.dumps(saved))
        node.start()
    same(state["deregister_ms"] <= 60000, True)


@discovery()
def test_a_clock_that_was_set_ahead_brings_no_deregistration_nearer(lab: Any) -> None:
    node, data = an_hour_before_deregistration(lab)
    for jump_ms in (7_200_000, 0):      # the second round reads what the start after the jump has made of it
        node.agent.stop(signal.SIGTERM)
        with open(data + "/checks.state", encoding="utf-8") as file:
            saved = json.load(file)
        write(data + "/checks.state", json.dumps({**saved, "wall_ms": saved["wall_ms"] - jump_ms}))
        node.start()
    same(saved["checks"]["service:web"]["deregister_ms"] > 3_000_000, True)


@discovery()
def test_a_process_that_its_file_has_replaced_does_not_return(lab: Any) -> None:
    node, first, second = Node(lab), sleeper(lab), sleeper(lab)
    path = write_file(lab, "web.pid", str(first.pid))
    node.register("web", Check={"PidFile": path})
    await_passing(node)
    end(second)
    write(path, second.pid)
    becomes(lambda: states(node), {"process": "critical"})
    os.remove(path)
    node.register("web", Check={"PidFile": path, "Notes": "changed"})
    same(states(node), {"process": "critical"})
