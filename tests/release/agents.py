"""Today's agent has the released commands and routes."""
import http.client
import json
import os
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from support import Case, output_of, since

PATIENCE = 120  # seconds; ends only a test that hangs


def flags_of(program, command):
    text = subprocess.run([program, *command, "--help"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert re.match(rf"Usage: (bruit.)?{' '.join(command)}\b", text.stdout), f"no help for {command}: {text.stdout}"
    return re.findall(r"^  --?(\w[\w-]*)", text.stdout, re.M)


class Commands(Case):
    def test_released_commands_keep_their_flags(self):
        for line in (self.record / "flags.txt").read_text().splitlines():
            command, flags = line.split(":")
            with self.subTest(command=command):
                self.assertEqual(set(flags.split()) - set(flags_of(self.build / "bruit", command.split())), set())


class Routes(Case):
    releases = since("0.2")

    def test_released_routes_answer(self):
        Agent(self, self.build / "bruit", "a", 17001, "-http-addr", address(17201), "-encrypt=" + "A" * 22 + "==")
        Agent(self, self.build / "bruit", "b", 17002, "-encrypt=" + "AQEB" * 5 + "AQ==")  # the routes install this key
        for line in (self.record / "routes.txt").read_text().replace("{b}", address(17002)).splitlines():
            with self.subTest(request=line), closing(http.client.HTTPConnection(address(17201))) as connection:
                connection.request(*line.split(" ", 2))
                self.assertEqual(connection.getresponse().status, 200)


class DirectRoutes(Case):
    """These routes need two clients at once, so routes.txt cannot have them."""

    releases = since("0.3")

    def test_request_gets_its_response(self):
        a = Agent(self, self.build / "bruit", "a", 17001, "-http-addr", address(17201))
        b = Agent(self, self.build / "bruit", "b", 17002, "-http-addr", address(17202), "-join", address(17001))
        a.wait("-node=b")

        def put(agent, path, body):
            with closing(http.client.HTTPConnection(agent.http, timeout=PATIENCE)) as connection:
                connection.request("PUT", "/v1/bruit/direct/" + path, body)
                answer = connection.getresponse()
                return answer.status, answer.read()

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
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the time is up"
        time.sleep(0.1)


def address(port):
    """Each run has its own loopback address, so that several can run at once."""
    return f"127.91.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 1}:{port}"


class Agent:
    def __init__(self, case, program, name, port, *flags, as_consul=False, **environment):
        self.client, self.name = program, name
        self.rpc, self.http = address(port + 100), address(port + 200)
        host = self.rpc.split(":")[0]
        words = ["agent", "-bind", address(port), "-rpc-addr", self.rpc]
        if as_consul:
            words = ["consul", "agent", "-bind", host, "-client", host, f"-serf-lan-port={port}", "-dns-port=-1",
                     f"-http-port={port + 200}", f'-hcl=rpc_addr = "{self.rpc}"']
        self.process = subprocess.Popen([program, *words, "-node", name, *flags], cwd=case.scratch,
                                        env={**os.environ, **environment}, stdout=subprocess.DEVNULL)
        case.addCleanup(self.kill)
        self.wait("-node", name)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def command(self, *words):
        return output_of(self.client, *words, SERF_RPC_ADDR=self.rpc)

    def json(self, *words):
        return json.loads(self.command(*words, "-format=json"))

    def get(self, path):
        with closing(http.client.HTTPConnection(self.http, timeout=PATIENCE)) as connection:
            connection.request("GET", "/v1/" + path)
            answer = connection.getresponse()
            assert answer.status == 200, f"{path}: {answer.status} {answer.read()}"
            return json.load(answer)

    def wait(self, *condition):
        self.command("wait", f"-timeout={PATIENCE}s", *condition)

    def entries(self):
        return {entry["key"]: entry for entry in self.json("kv", "list", "-values")["entries"]}

    def wait_for_values(self, expected):
        deadline = time.monotonic() + PATIENCE
        while (values := {key: entry["value"] for key, entry in self.entries().items()}) != expected:
            assert time.monotonic() < deadline, f"{self.rpc} has {values!r:.500}"
            time.sleep(0.2)
