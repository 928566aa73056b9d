"""Python members among the agents of bruit and Serf. $BRUIT names the program bruit."""
import base64
import contextlib
import http.client
import json
import os
import shutil
import subprocess
import sysconfig
from pathlib import Path

import pytest
from support import PATIENCE, blocking_member, wait_until

import bruit

KEY = base64.b64encode(os.urandom(32)).decode()
HOST = f"127.61.{1 + os.getpid() // 250 % 250}.{1 + os.getpid() % 250}"
RPC = f"-rpc-addr={HOST}:17373"


def find_program(name):
    program = shutil.which(os.environ.get(name.upper(), name))
    if program is None:
        is_ci = os.environ.get("CI", "") not in ("", "0", "false")
        (pytest.fail if is_ci else pytest.skip)(f"there is no {name}: install it, or set ${name.upper()}")
    return program


@contextlib.contextmanager
def joined_with(name, *flags):
    """A Python member in an encrypted cluster with an agent, and a function that runs the agent's commands."""
    program = find_program(name)

    def command(words, *arguments):
        return subprocess.run([program, *words.split(), RPC, *arguments], stdout=subprocess.PIPE, text=True).stdout

    with subprocess.Popen([program, "agent", "-node=agent", f"-bind={HOST}:17946", RPC, f"-encrypt={KEY}",
                           "-tag=weight=3", *flags]) as agent:
        try:
            wait_until(lambda: "alive" in command("members"))
            with blocking_member("py", join=f"{HOST}:17946", key=KEY, tags={"role": "w" * 40}, config={}) as member:
                wait_until(lambda: "role=" + "w" * 40 in command("members"))
                yield member, command
        finally:
            agent.kill()


@pytest.mark.parametrize("name", ["bruit", "serf"])
def test_members_events_and_queries_cross_to_an_agent(name, tmp_path):
    heard = tmp_path / "heard"
    handlers = f"-event-handler=user:out=cat >{heard}", "-event-handler=query:shout=tr a-z A-Z"
    with joined_with(name, *handlers) as (member, command):
        assert member.members[0] == bruit.Peer("agent", f"{HOST}:17946", "alive", {"weight": "3"})
        member.send("out", "v1")
        wait_until(lambda: heard.exists() and heard.read_text() == "v1\n")
        command("event", "in", "v2")
        assert bruit.UserEvent("in", b"v2") in member.events(PATIENCE)
        assert member.query("shout", "hi", nodes="agent", timeout=PATIENCE) == {"agent": b"HI\n"}

        words = [os.environ.get(name.upper(), name), "query", RPC, f"-timeout={PATIENCE}s", "-node=py", "load"]
        with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as query:
            next(event for event in member.events(PATIENCE) if isinstance(event, bruit.Query)).respond("0.5")
            assert "Response from 'py': 0.5\n" in query.stdout
            query.kill()

        member.leave()
        wait_until(lambda: "py" in command("members", "-status=left"))


def test_state_owners_and_aggregates_are_those_of_the_agent():
    with joined_with("bruit") as (member, command):
        member.kv.put("color", "red", ack=2, timeout=PATIENCE)
        assert command("kv get", "color").strip() == "red"
        command("kv put", "size", "large")
        assert next(member.kv.watch("size", PATIENCE)) == ("size", b"large")

        keys = [f"user:{number}" for number in range(40)]
        owners = [line.split()[1] for line in command("owner", *keys).splitlines()]
        assert owners == [member.owners(key)[0].name for key in keys]
        assert member.owners("job", tags={"pool": "mail"}) == []
        with pytest.raises(bruit.Invalid, match="whole number"):
            member.set_tags({"weight": "0.0"})
        member.set_tags({"pool": "mail"})
        assert [peer.name for peer in member.owners("job", 2, tags={"pool": "mail"})] == [member.name]

        member.services.register("web", 80)
        wait_until(lambda: "web" in command("service list"))

        member.set_number("jobs", 42)
        wait_until(lambda: json.loads(command("agg sum", "-format=json", "jobs") or "{}").get("value") == 42)


def test_external_services_and_marks_are_those_of_the_agent():
    def register(**fields):
        body = {"Node": "RDS", "Address": "db.example", "Service": {"Service": "db", "Port": 5432}, **fields}
        with contextlib.closing(http.client.HTTPConnection(HOST, 18500, timeout=PATIENCE)) as connection:
            connection.request("PUT", "/v1/catalog/register", json.dumps(body))
            assert connection.getresponse().status == 200

    with joined_with("bruit", f"-http-addr={HOST}:18500") as (member, command):
        member.services.register("db", 5433)
        watch, keys = member.services.watch("db", timeout=PATIENCE), member.kv.watch("", PATIENCE)
        [own] = next(watch)
        register()
        external = bruit.Instance("db", "RDS", "db", "db.example", 5432, (), {}, "passing", external=True)
        assert next(watch) == [external, own]
        for target, rest in ("-node=rds", own), ("-node=py", external), ("-tag=role=" + "w" * 40, external):
            command("maintenance -enable -force", target)
            assert next(watch) == [rest]
            command("maintenance -disable", target)
            assert next(watch) == [external, own]
        register(Check={"CheckID": "up", "ServiceID": "db", "Status": "critical"})
        assert next(watch) == [own]
        command("kv put", "size", "large")
        assert next(keys) == ("size", b"large")
        assert dict(member.kv.items()) == {"size": b"large"}


def test_the_package_brings_the_command():
    program = Path(sysconfig.get_path("scripts")) / "bruit"
    assert bruit.__version__ in subprocess.check_output([program, "version"], text=True)
    assert "swarm" in subprocess.check_output([program, "sim", "--help"], text=True, env={})
