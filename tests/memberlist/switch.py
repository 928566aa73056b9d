#!/usr/bin/env python3
"""Three real Alertmanagers switch from memberlist to bruit's package one by one, and back.

A restarted one has an empty disk, so it must get the old silences from the others. After each step, new silences
reach all three, and an alert that all three receive is sent to the webhook once.
"""
import argparse
import collections
import http.server
import json
import re
import shutil
import subprocess
import sys
import threading
import urllib.request
from pathlib import Path
from typing import Any

import builds

sys.path.append(str(builds.HERE.parent))
from rig.waiting import until  # noqa: E402

MEMBERS = range(3)
WEBHOOK_PORT, HTTP_PORT, GOSSIP_PORT = 9000, 9100, 9200
SETTINGS = f"""
route: {{receiver: hook, group_by: [alertname], group_wait: 0s, group_interval: 1h}}
receivers: [{{name: hook, webhook_configs: [{{url: "http://127.0.0.1:{WEBHOOK_PORT}"}}]}}]
"""
TLS_SETTINGS = """
tls_server_config: {cert_file: cert.pem, key_file: key.pem}
tls_client_config: {ca_file: cert.pem}
"""
MAKE_CERTIFICATE = ("openssl req -x509 -newkey ed25519 -nodes -subj /CN=member -addext subjectAltName=IP:10.0.0.1 "
                    "-keyout key.pem -out cert.pem")

notified: collections.Counter[str] = collections.Counter()


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        notified[json.loads(self.rfile.read(int(self.headers["Content-Length"])))["groupLabels"]["alertname"]] += 1
        self.send_response_only(200)
        self.end_headers()


class Alertmanager:
    def __init__(self, index: int, program: Path, folder: Path, flags: list[str]) -> None:
        self.address = f"127.0.0.1:{HTTP_PORT + index}"
        shutil.rmtree(folder / f"disk-{index}", ignore_errors=True)
        # Without periodic syncs, nothing repairs what gossip or a direct message has lost.
        command = [str(program), *flags, f"--storage.path=disk-{index}", f"--web.listen-address={self.address}",
                   f"--cluster.listen-address=10.0.0.1:{GOSSIP_PORT + index}", "--cluster.pushpull-interval=99h",
                   "--cluster.peer-timeout=2s", "--cluster.settle-timeout=1s", "--log.level=debug",
                   *(f"--cluster.peer=10.0.0.1:{GOSSIP_PORT + other}" for other in MEMBERS)]
        with (folder / f"member-{index}.log").open("ab") as log:
            self.process = subprocess.Popen(command, cwd=folder, stderr=log)
        until(self.is_ready, 30, f"member {index} is ready")

    def is_ready(self) -> bool:
        assert self.process.poll() is None, "Alertmanager has ended"
        try:
            return bool(self.api("status")["cluster"]["status"] == "ready")
        except OSError:
            return False

    def request(self, path: str, body: bytes | None = None) -> str:
        request = urllib.request.Request(f"http://{self.address}/{path}", body, {"Content-Type": "application/json"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=10) as answer:
            return str(answer.read().decode())

    def api(self, path: str, body: object = None) -> Any:
        return json.loads(self.request("api/v2/" + path, json.dumps(body).encode() if body else None) or "null")

    def peers(self) -> set[str]:
        return {peer["name"] for peer in self.api("status")["cluster"]["peers"]}

    def silences(self) -> set[str]:
        return {silence["id"] for silence in self.api("silences")}

    def add_silence(self, size: int) -> str:
        return str(self.api("silences", {
            "matchers": [{"name": "alertname", "value": "other", "isRegex": False}], "createdBy": "test",
            "comment": "x" * size, "startsAt": "2000-01-01T00:00:00Z", "endsAt": "2100-01-01T00:00:00Z"})["silenceID"])

    def decisions(self) -> int:
        """How often this member has looked up whether another has already sent a notification."""
        return int(re.findall(r"(?m)^alertmanager_nflog_queries_total (\d+)", self.request("metrics"))[0])

    def stop(self) -> None:
        self.process.terminate()
        assert self.process.wait(30) == 0, "Alertmanager did not stop cleanly"


def check_step(members: list[Alertmanager], silences: set[str], alert: str) -> None:
    names = {member.api("status")["cluster"]["name"] for member in members}
    until(lambda: all(member.peers() == names for member in members), 30, "all list the three running members")
    until(lambda: all(member.silences() == silences for member in members), 20, "all have the old silences")

    # Alertmanager gossips a small silence, and sends a large one to each member on a stream.
    silences.update(member.add_silence(size) for member in members for size in (10, 5000))
    until(lambda: all(member.silences() == silences for member in members), 20, "all have the new silences")

    before = {member: member.decisions() for member in members}
    for member in members:
        member.api("alerts", [{"labels": {"alertname": alert}}])
    until(lambda: notified[alert] and all(member.decisions() > before[member] for member in members), 30,
          "the webhook is called, and all have decided about the alert")


def switch(old: Path, new: Path, has_tls: bool) -> None:
    folder = builds.BUILD / ("switch-tls" if has_tls else "switch")
    print("the logs are in", folder, flush=True)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    (folder / "alertmanager.yml").write_text(SETTINGS)
    flags = []
    if has_tls:
        subprocess.run(MAKE_CERTIFICATE.split(), cwd=folder, capture_output=True, check=True)
        (folder / "tls.yml").write_text(TLS_SETTINGS)
        flags.append("--cluster.tls-config=tls.yml")
    webhook = http.server.HTTPServer(("127.0.0.1", WEBHOOK_PORT), Webhook)
    threading.Thread(target=webhook.serve_forever, daemon=True).start()

    members = [Alertmanager(index, old, folder, flags) for index in MEMBERS]
    silences: set[str] = set()
    check_step(members, silences, "at first")
    for direction, program in ("over", new), ("back", old):
        for index in MEMBERS:
            print(step := f"member {index} switches {direction}", flush=True)
            members[index].stop()
            members[index] = Alertmanager(index, program, folder, flags)
            check_step(members, silences, step)
    for member in members:
        member.stop()
    assert set(notified.values()) == {1}, notified
    print(f"{len(silences)} silences reached all members, and each of {len(notified)} alerts was notified once")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tls", action="store_true", help="gossip over Alertmanager's own Transport")
    parser.add_argument("--original", action="store_true", help="use real memberlist throughout")
    parser.add_argument("--inside", nargs=2, type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        switch(options.inside[0], options.inside[1], options.tls)
        return 0
    builds.require_tools()
    new = builds.alertmanager(builds.ORIGINAL if options.original else builds.BRUIT)
    old = builds.alertmanager(builds.ORIGINAL)
    # The end of the PID namespace also ends the Alertmanagers that a failure leaves behind.
    return subprocess.call([*builds.ISOLATED, sys.executable, *sys.argv, "--inside", old, new])


if __name__ == "__main__":
    sys.exit(main())
