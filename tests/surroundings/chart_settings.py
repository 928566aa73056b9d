"""The chart gives the agent its settings in the right types, and refuses what the agent refuses. It needs Helm."""
import json
import re
import subprocess
import tempfile
from typing import Any

from chart_values import render
from supplies import ROOT

CONVERTED = {
    "kv_memory: 256Mi": "256Mi",
    "kv_memory: 268435456": "268435456",
    "topic_memory: 1.5Gi": "1.5Gi",
    "service: {name: a, id: 1, Tags: ['1']}": {"name": "a", "id": "1", "Tags": ["1"]},
    "watch: off": "off",
    "Watch: on": "on",
    "tls_mode: off": "off",
    "datacenter: 2027": "2027",
    "service_grace: 0": "0",
    "packet_size: '1280'": 1280,
    "start_empty: 'true'": True,
    "http_allow_hosts: [1, a]": ["1", "a"],
    "tags: {spot: 'true', build: '20270102', text: 'a\"<b'}": {"spot": "true", "build": "20270102", "text": 'a"<b'},
    "dns_config: {service_ttl: {'*': 0}, soa: {min_ttl: '5'}}": {"service_ttl": {"*": "0"}, "soa": {"min_ttl": 5}},
    "services: [{name: web, port: 80, tags: ['1'], meta: {v: '2'}}]":
        [{"name": "web", "port": 80, "tags": ["1"], "meta": {"v": "2"}}],
}
REFUSED: list[dict[str, Any]] = [
    {"kv_memory": "lots"}, {"kv_memory": 256}, {"kv_memory": "1Ti"}, {"kv_memroy": "1Gi"}, {"watch": "maybe"},
    {"retry_interval": 10}, {"topic_keep": "1h"}, {"packet_size": 100}, {"start_empty": "perhaps"},
    {"retry_join": "a"}, {"tags": ["a"]}, {"label": {"a": 1}}, {"dns_config": {"node_ttl": "1d"}},
    {"dns_config.node_ttl": "1s"}, {"service": "web"}, {"protocol": 6}, {"user_event_size_limit": 9217},
    {"tags": {"version": 1.1}}, {"stop_timeout": "-5s"}, {"datacenter": "a b"}]


def settings_of(values: str) -> Any:
    done = render(f"settings: {values}")
    assert done.returncode == 0, done.stderr
    return json.JSONDecoder().raw_decode(done.stdout.split("settings.json: |")[1].lstrip())[0]


def is_valid(bruit: str, settings: Any) -> bool:
    with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
        print(json.dumps(settings), file=file, flush=True)
        return subprocess.run([bruit, "validate", file.name], capture_output=True, check=False).returncode == 0


def check_each_key_of_the_reference() -> None:
    page = (ROOT / "docs/reference/options.md").read_text()
    rows = re.findall(r"(?m)^\| `([\w.]+)` \|[^|]*\|[^|]*\| `(.*?)` \|", page)
    assert len(rows) > 90
    for key, example in rows:
        settings = json.loads(example)
        for part in reversed(key.split(".")):
            settings = {part: settings}
        if "must be removed" not in render(json.dumps({"settings": settings})).stderr:
            assert settings.items() <= settings_of(json.dumps(settings)).items(), key


def run(bruit: str) -> None:
    for line, wanted in CONVERTED.items():
        settings = settings_of(f"{{{line}}}")
        assert settings[line.split(":")[0]] == wanted and is_valid(bruit, settings), settings
    for settings in REFUSED:
        assert f"settings.{next(iter(settings))}" in render(json.dumps({"settings": settings})).stderr, settings
        assert not is_valid(bruit, settings), f"the agent takes {settings}"
    check_each_key_of_the_reference()
