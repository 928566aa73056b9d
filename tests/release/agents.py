"""Today's agent has the released commands and routes."""
import functools
import json
import os
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from support import Case, output_of

import rig.agent
from rig.linux import inside
from rig.waiting import until

PATIENCE = 120  # seconds; ends only a test that hangs


@functools.cache
def flags_of(program, *command):
    text = subprocess.run([program, *command, "--help"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert re.match(rf"Usage: (bruit.)?{' '.join(command)}\b", text.stdout), f"no help for {command}: {text.stdout}"
    return re.findall(r"^  --?(\w[\w-]*)", text.stdout, re.M)


class Commands(Case):
    def test_released_commands_keep_their_flags(self):
        for line in (self.record / "flags.txt").read_text().splitlines():
            command, flags = line.split(":")
            with self.subTest(command=command):
                self.assertEqual(set(flags.split()) - set(flags_of(self.build / "bruit", *command.split())), set())


class Routes(Case):
    def test_released_routes_answer(self):
        # The routes install b's key and remove a's. Without a data directory, a reports that the removal will not last.
        a = Agent(self, self.build / "bruit", "a", 17001, "-http-addr", address(17201), "-data-dir=a",
                  "-encrypt=" + "AgIC" * 5 + "Ag==")
        Agent(self, self.build / "bruit", "b", 17002, "-encrypt=" + "AQEB" * 5 + "AQ==")
        for line in (self.record / "routes.txt").read_text().replace("{b}", address(17002)).splitlines():
            # Only the head is read, because the body of a stream has no end.
            with self.subTest(request=line), closing(a.send(*line.split(" ", 2)).connection) as connection:
                self.assertEqual(connection.getresponse().status, 200)


class DirectRoutes(Case):
    """These routes need two clients at once, so routes.txt cannot have them."""

    def test_request_gets_its_response(self):
        a = Agent(self, self.build / "bruit", "a", 17001, "-http-addr", address(17201))
        b = Agent(self, self.build / "bruit", "b", 17002, "-http-addr", address(17202), "-join", address(17001))
        a.wait("-node=b")

        def put(agent, path, body):
            answer = agent.request("PUT", "bruit/direct/" + path, body)
            return answer.status, answer.body

        def respond():
            message = json.loads(put(b, "receive", "")[1])
            return message["From"], message["Payload"], put(b, f"respond/{message['Handle']}", "red")[0]

        with ThreadPoolExecutor() as pool:
            responder = pool.submit(respond)
            while (answer := put(a, "send/b?request&timeout=60s", "colour"))[0] == 503 and not responder.done():
                time.sleep(0.1)  # b does not listen yet
            self.assertEqual(responder.result(), ("a", "colour", 200))
        self.assertEqual(answer[0], 200)
        self.assertIn(b"red", answer[1])


def wait_until(condition):
    until(condition, PATIENCE, "the condition at the end of this traceback")


# Each run has its own loopback address, so that several can run at once.
HOST = f"127.91.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 1}"


def address(port):
    return f"{HOST}:{port}"


class Agent(rig.agent.Agent):
    """An agent in the scratch folder of a test. It is asked with the commands of `client`, as scripts would."""

    http_timeout = PATIENCE

    def __init__(self, case, program, name, port, *flags, as_consul=False, **environment):
        super().__init__(program, name, HOST, flags, port, (HOST, port + 100))
        self.client, self.http_address = program, (HOST, port + 200)
        consul = [program, "consul", "agent", "-node", name, "-bind", HOST, "-client", HOST,
                  f"-serf-lan-port={port}", f"-http-port={port + 200}", "-dns-port=-1",
                  f'-hcl=rpc_addr = "{self.rpc_text}"', *flags]
        self.spawn(consul if as_consul else None, cwd=case.scratch,
                   env={**os.environ, "BRUIT_IN_MEMORY": "1", **environment})
        case.addCleanup(self.kill)
        self.wait("-node", name)

    def command(self, *words):
        with inside(self.namespace):
            return output_of(self.client, *words, SERF_RPC_ADDR=self.rpc_text)

    def json(self, *words):
        return json.loads(self.command(*words, "-format=json"))

    def wait(self, *condition):
        self.command("wait", f"-timeout={PATIENCE}s", *condition)

    def entries(self):
        return {entry["key"]: entry for entry in self.json("kv", "list", "-values")["entries"]}

    def wait_for_values(self, expected):
        def values():
            return {key: entry["value"] for key, entry in self.entries().items()}
        until(lambda: values() == expected, PATIENCE, lambda: f"{self} has {values()!r:.500}")
