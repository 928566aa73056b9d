"""Replays the recorded requests of tests/vectors/consul/http, and compares each answer with Consul's, field by field.

Every exception below is an intended difference of docs/spec/wire/consul-http.md.
"""
import base64
import glob
import http.server
import json
import os
import re
import threading

from harness import SECONDS, VECTORS, Node, discovery, folder, same
from support import step, until

HEADERS = ("Content-Type", "Allow", "X-Consul-Reason", "Content-Security-Policy")
VARYING_HEADERS = ("X-Consul-Index", "X-Consul-Knownleader", "X-Consul-Lastcontact", "X-Consul-Contenthash", "X-Cache")

# Fields of which only the type is compared, as "PATH /FIELD/FIELD".
VARYING = re.compile(r"/(CreateIndex|ModifyIndex|ContentHash|Coord/.*|Stats|Config/(Version|Revision))$"
                     r"|^(agent/members /\d|agent/self /Member)/(Port|Tags|DelegateCur)$"
                     r"|^(status/|coordinate/nodes)")
# Fields that one side lacks. Consul leaves a check's type empty in agent/health.
OMITTED = re.compile(r"/(consul-network-segment|BuildDate)$|^catalog/services.* /consul$"
                     r"|^agent/health/.*/(Definition|Type|Interval|Timeout)$")
# Checks whose output depends on the time of the request, or has the words of a library.
PROBED_CHECK = re.compile(r"service:(web-2:2|cache-1)|c-(?!script-\d|ttl|tcp-ok)")
# In these fields bruit always has the first value, and Consul sometimes the second.
FORMS = {"Interval": ("", "0s"), "Timeout": ("", "0s"), "ServiceTags": ([], None), "Services": ([], None),
         "Type": ("ttl", "")}
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$")

# Errors in which only this beginning is Consul's. bruit's own words follow.
ERROR_HEADS = re.compile(r"Invalid URL path|Request decode failed|Failed to create boolean expression evaluator"
                         r'|Invalid query parameter: "\w+"|Conflicting flags|Request body|Invalid check')
NEEDS_CONSENSUS = re.compile(r"session/(?!list)|txn|kv/.*\?(cas|acquire|release)=[^&]*$")
OTHER_STATUS = {"put-bad-flags": 400, "get-lock": 404, "register-port-range": 400, "deregister-odd2": 404}
NOT_COMPARED = ("/", "/v1/health/service/consul", "/v1/agent/version")   # Consul has the last from 1.16 on


def in_order(items):
    """Consul's order of tags, members and checks varies."""
    def key(item):
        if not isinstance(item, dict):
            return str(item)
        if isinstance(item.get("Node"), dict):
            return key(item["Node"])
        return str([item.get(name) for name in ("Node", "CheckID", "Name") if isinstance(item.get(name), str)])
    return sorted(items, key=key)


def differences(place, ours, theirs):
    if OMITTED.search(place):
        return
    if VARYING.search(place) and type(ours) in (type(theirs), int if "/Coord/" in place else None):
        return
    if (ours, theirs) == FORMS.get(place.rpartition("/")[2]):
        return
    if isinstance(ours, dict) and isinstance(theirs, dict):
        for key in sorted(ours.keys() | theirs.keys()):
            if key == "Output" and key in ours and PROBED_CHECK.match(theirs["CheckID"]):
                continue
            yield from differences(place + "/" + key, ours.get(key, ...), theirs.get(key, ...))
    elif isinstance(ours, list) and isinstance(theirs, list) and len(ours) == len(theirs):
        for index, pair in enumerate(zip(in_order(ours), in_order(theirs), strict=True)):
            yield from differences("%s/%d" % (place, index), *pair)
    elif (type(ours), ours) != (type(theirs), theirs) and not (UUID.match(str(ours)) and UUID.match(str(theirs))):
        yield "%s: %.200r, not %.200r" % (place, ours, theirs)


def replay(node, entry):
    """Sends one request and yields what differs."""
    request, wanted = entry["request"], entry["response"]
    path = request["path"][len("/v1/"):]
    body = "x" * 524289 if entry["name"] == "put-too-large" else request.get("body")
    answer = node.request(request["method"], request["path"], body, request.get("headers"))
    status = 501 if NEEDS_CONSENSUS.match(path) else OTHER_STATUS.get(entry["name"], wanted["status"])
    yield from differences("status of %r" % answer.text[:200], answer.status, status)
    if answer.status != wanted["status"]:
        return
    headers = dict(wanted["headers"])
    for name in HEADERS:
        if name in headers and not (status == 404 and name == "X-Consul-Reason"):
            yield from differences(name, answer.headers[name], headers[name])
    if status in (200, 404):
        yield from ("no " + name for name in VARYING_HEADERS if name in headers and name not in answer.headers)
    if "json" in wanted or "pretty" in path:
        yield from differences(path + " ", answer.json, wanted["json"] if "json" in wanted else
                               json.loads(wanted["text"]))
    elif "base64" in wanted:
        yield from differences("body", answer.body, base64.b64decode(wanted["base64"]))
    elif status >= 400 and wanted["text"]:
        head = match[0] if (match := ERROR_HEADS.match(wanted["text"])) else wanted["text"]
        yield from differences("text", answer.text[:len(head)], head)
    else:
        yield from differences("text", answer.text, wanted["text"])


def expect_answer(node, entry):
    found = []

    def agrees():
        found[:] = replay(node, entry)
        return not found
    # Only reads are repeated while gossip is under way.
    until(agrees, SECONDS if entry["request"]["method"] == "GET" else 0,
          lambda: "%s, %s:\n    %s" % (entry["state"], entry["name"], "\n    ".join(found[:10])))


def load(lab, path):
    with open(path, encoding="utf-8") as file:
        return json.loads(file.read().replace("127.60.0.", lab.block.prefix))


def play(lab, nodes, pattern, before):
    """`before` has what happened ahead of an entry without being recorded there. None skips the entry."""
    count = 0
    for path in sorted(glob.glob(os.path.join(VECTORS, "http", pattern))):
        for entry in load(lab, path):
            action = before.get(entry["name"], lambda: None)
            if entry["name"] == "back":     # Consul's checks are critical after a restart; ours keep their state
                for check in entry["response"]["json"][1]["Checks"]:
                    check["Status"] = "passing"
            if action is not None and entry["request"]["path"] not in NOT_COMPARED:
                action()
                expect_answer(nodes[entry["agent"]], entry)
                count += 1
        step(os.path.basename(path))
    return count


class CheckedService(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response_only({"/ok": 200, "/busy": 429, "/bad": 503, "/redir": 302}[self.path])
        self.send_header("Location", "/ok")
        self.end_headers()


def start_checked_service(lab):
    server = http.server.ThreadingHTTPServer((lab.block.address(8), 8080), CheckedService)
    threading.Thread(target=server.serve_forever, daemon=True).start()


@discovery()
def test_http_23_28_32_34_35_38_39_40_44_46_51_recorded_story(lab):
    start_checked_service(lab)
    alpha = Node(lab)
    beta = Node(lab, "beta", join=alpha, config={"node_meta": {"rack": "r1"}})
    gamma = Node(lab, "gamma", join=alpha, config={"node_meta": {"rack": "r2"}}, flags=["-data-dir=" + folder(lab)])
    same(play(lab, {"alpha": alpha, "beta": beta, "gamma": gamma}, "0[1-8]-*", {
        "nodes": None,  # recorded before gamma had told the server its addresses; step 03 asks again
        "fires-on-check-change": lambda: beta.put("agent/check/warn/web-1-ttl?note=slow"),
        "unknown-service-appears": lambda: gamma.register("later", Port=9),
        "service-disappears": lambda: gamma.put("agent/service/deregister/later"),
        "deregister-later": None,
        "services-fires-on-new-service": lambda: gamma.register("later", Port=9),
        "get-index-state": lambda: gamma.put("agent/service/deregister/later"),
        "state-fires": lambda: beta.put("agent/check/warn/web-1-ttl"),
        "fires-on-node-failure": gamma.kill,
        "back": lambda: gamma.start(join=alpha),
    }), 245)


@discovery()
def test_http_52_recorded_definition_file(lab):
    start_checked_service(lab)
    alpha = Node(lab)
    gamma = Node(lab, "gamma", join=alpha, address=lab.block.address(2), flags=["-enable-local-script-checks"],
                 config=load(lab, os.path.join(VECTORS, "definition-example.json")))
    same(play(lab, {"alpha": alpha, "gamma": gamma}, "09-*", {}), 5)


@discovery()
def test_http_63_65_68_recorded_keys(lab):
    alpha = Node(lab)
    same(play(lab, {"alpha": alpha}, "10-*", {
        "block-fires": lambda: alpha.put("kv/app/colour", "white"),
        "block-on-missing-key": lambda: alpha.put("kv/gone", "x"),
    }), 61)
