"""`bruit history` among real agents: what it prints, whom it asks for tokens, and what it says that it lacks."""
import json
import os
import re
import select
import signal
import socket
import subprocess
from pathlib import Path
from typing import Any
from unittest import mock

from harness import SECONDS, Node, becomes, discovery, folder, same
from night import Host, secret_of, service
from processes import next_line
from programs import start
from support import Failure, skip_if_static, until
from test_marks import start_released

CLIENT = r"client 127\.\d+\.\d+\.\d+:\d+"


def pair(lab: Any) -> tuple[Host, Host]:
    alpha = Host(lab, "alpha")
    beta = Host(lab, "beta", join=alpha)
    becomes(lambda: (alpha.alive(), beta.alive()), (2, 2))
    beta.await_ready()
    return alpha, beta


def lacks(text: str, pattern: str) -> None:
    if re.search(pattern, text):
        raise Failure(f"{pattern!r} is in:\n{text}")


@discovery()
def test_the_agent_that_took_a_request_names_its_token(lab: Any) -> None:
    alpha, beta = pair(lab)
    beta.change("deploy", "PUT", "kv/app/web/colour", "red")
    beta.change("cleanup-cron", "DELETE", "kv/app/web/colour")
    beta.change("deploy", "PUT", "agent/service/register", service("web", "blue"))
    beta.change("admin", "PUT", "bruit/maintenance?node=alpha&reason=new+disk")
    story = [rf"key app/web/colour was written by beta \(token deploy, {CLIENT}\)",
             rf"key app/web/colour was deleted by beta \(token cleanup-cron, {CLIENT}\)",
             rf"instance blue of web on beta was registered.* \(token deploy, {CLIENT}\)",
             rf'node alpha was put into maintenance by beta: "new disk" \(token admin, {CLIENT}\)']
    alpha.tells((), *story)
    beta.tells((), *story)

    entry, = json.loads(alpha.history("-kind=delete", "-format=json"))["entries"]
    same([entry[key] for key in ("key", "by", "token")], ["app/web/colour", "beta", "cleanup-cron"])
    entry, = alpha.read("bruit/history?kind=delete")["Entries"]
    path = f"bruit/history/token?by=beta&action=deleted&name=app/web/colour&written={entry['Written']}"
    same(alpha.read(path)["Token"], "cleanup-cron")
    same(alpha.read(path + "0"), {"Remark": "beta has no record of the request", "Silent": False})

    alpha.get(path, {"X-Consul-Token": secret_of("web-team")}).expect(403)
    told = alpha.history("app/", token="web-team")
    same(told.count("by beta"), 2)
    lacks(told, "token|client")
    same("that this token's scopes may read" in alpha.history("pay/", token="web-team"), True)


@discovery()
def test_tokens_of_sums_and_of_a_recursive_delete(lab: Any) -> None:
    """The writer sums a key's changes for each token, and deletes a large tree in parts after the request."""
    alpha, beta = pair(lab)
    for number in range(20):
        beta.change("deploy", "PUT", "kv/app/web/counter", str(number))
    told = alpha.tells(("app/web/counter",), r"by beta, 15 times.*, the last time \(token deploy, ")
    same(told.count("(token deploy, "), 6)
    for token in "cleanup-cron", "deploy":
        beta.change(token, "PUT", "kv/app/web/counter", token)
    alpha.tells(("app/web/counter",), "17 times.*beta took such requests from several clients")

    beta.write_rows("import/row-", 1500)
    until(lambda: alpha.has("import/row-999"), SECONDS, "alpha has the rows")
    beta.change("importer", "DELETE", "kv/import/?recurse")
    for host in alpha, beta:
        host.tells(("import/row-999",), r"import/row-999 was deleted by beta \(token importer, ")
    same(beta.history("import/row-999").count("took the request DELETE"), 1)


@discovery()
def test_the_token_of_service_run_at_a_member_whose_clock_differs(lab: Any) -> None:
    alpha = Host(lab, "alpha")
    skip_if_static(alpha.program)
    library = Path(folder(lab), "wall_clock.so")
    subprocess.run(["cc", "-shared", "-fPIC", Path(__file__).parents[1] / "rig/wall_clock.c", "-o", library],
                   check=True)
    with mock.patch.dict(os.environ, LD_PRELOAD=str(library), WALL_CLOCK_SHIFT="-600",
                         ASAN_OPTIONS="verify_asan_link_order=0"):
        beta = Host(lab, "beta", join=alpha)
    beta.await_ready()
    start(lab, beta.program, *beta.words("service run", "-name=web", "--", "cat", token="deploy"),
          stdin=subprocess.PIPE)
    for host in alpha, beta:
        host.tells(("web",), r"service web on beta was registered.* \(token deploy, ")
    beta.change("admin", "PUT", "agent/service/register", {"Name": "web", "Port": 81})
    alpha.tells(("web",), r"registered anew.*port 81.* \(token admin, ")


@discovery()
def test_a_member_that_cannot_be_asked_gets_a_remark(lab: Any) -> None:
    alpha, beta = pair(lab)
    for key in "a", "b", "c", "d":
        beta.change("cleanup-cron", "PUT", "kv/app/" + key, "x")
    alpha.tells(("app/d",), "token cleanup-cron")
    beta.pause()
    told = alpha.history("app/")    # four waits would exceed the time for asking
    same(len(re.findall(r"\(token unknown: beta (does not answer|has failed)\)", told)), 4)
    beta.kill()
    alpha.tells(("app/d",), r"written by beta \(token unknown: beta has failed\)")
    beta.start()
    alpha.tells(("beta",), "member beta failed", r"failed.*\n(.*\n)*.*member beta joined")


@discovery()
def test_a_member_of_the_last_release_only_acknowledges(lab: Any) -> None:
    """So does a library member. Neither may log a complaint."""
    alpha = Node(lab)
    old = start_released(lab, "old", alpha)
    lab.meet()
    answer = alpha.read("bruit/history/token?by=old&action=written&name=k&written=1")
    same((answer["Remark"].partition(";")[0], answer["Silent"]), ("old does not say", True))
    same(old.log_since(0, "Unhandled"), [])
    code, _, errors = lab.command("ours", "history", "-rpc-addr=" + old.rpc_text)
    same((code, "an older bruit" in errors or errors), (1, True))


@discovery()
def test_a_flood_neither_fills_the_overview_nor_is_cut_short(lab: Any) -> None:
    alpha = Host(lab, "alpha")
    alpha.await_ready()
    alpha.put("kv/old", "x")
    alpha.change("admin", "DELETE", "kv/old")
    alpha.write_rows("import/row-", 2500)
    overview = alpha.tells((), "key old was deleted by alpha", "row-2499 ", "older writes of keys are left out")
    same(overview.count("was written"), 10)
    same(alpha.tells(("import/",), "older entries are left out").count("was written"), 200)
    same(re.findall(r"row-(\d+) was written", alpha.history("-since=1h", "import/")), [str(n) for n in range(2500)])
    alpha.change("importer", "DELETE", "kv/import/?recurse")
    for words in (), ("-since=1h",):
        overview = alpha.tells(words, "key old was deleted", "; 2499 more keys below import/ were deleted", "started")
        same(overview.count("was deleted"), 2)


@discovery()
def test_a_sum_that_grows_between_two_questions_is_printed_once(lab: Any) -> None:
    """A relay writes the key before it passes a question on. Later rows have put its sum on the second page."""
    alpha = Host(lab, "alpha")
    alpha.await_ready()
    for _ in range(7):
        alpha.put("kv/import/hot", "x")
    alpha.write_rows("import/row-", 500)
    alpha.change("admin", "DELETE", "kv/import/row-?recurse")
    alpha.write_rows("import/row-", 510)
    for words in ["-since=1h", "-kind=key"], ["-since=1h", "-kind=key"], ["import/hot"]:
        with socket.create_server((alpha.rpc_address[0], 0)) as relay, open(Path(folder(lab), "told"), "w+") as told:
            command = start(lab, alpha.program, "history", "-rpc-addr=%s:%d" % relay.getsockname(),
                            "-rpc-auth=" + secret_of("admin"), *words, stdout=told)
            relay.settimeout(SECONDS)
            with relay.accept()[0] as client, socket.create_connection(alpha.rpc_address) as agent:
                questions = 0
                while data := (source := select.select([client, agent], [], [], SECONDS)[0][0]).recv(1 << 16):
                    if source is client and b"history" in data and (questions := questions + 1) > 1:
                        alpha.put("kv/import/hot", "x")
                    (agent if source is client else client).sendall(data)
            same((command.wait(SECONDS), Path(told.name).read_text().count(" times")), (0, 1))


@discovery()
def test_following_prints_each_new_entry(lab: Any) -> None:
    node = Node(lab)
    node.put("kv/app/before", "x")
    follower = start(lab, node.program, "history", "-rpc-addr=" + node.rpc_text, "app/", "-follow",
                     "-kind=write,delete", "-format=json", stdout=subprocess.PIPE)
    same(json.loads(next_line(follower.stdout))["key"], "app/before")
    node.put("kv/other", "x")
    node.put("kv/app/after", "x")
    node.request("DELETE", "kv/app/before").expect(200)
    entries = [json.loads(next_line(follower.stdout)) for _ in range(2)]
    same([(entry["action"], entry["key"]) for entry in entries], [("written", "app/after"), ("deleted", "app/before")])
    node.agent.stop(signal.SIGTERM)
    same((list(json.loads(next_line(follower.stdout))), follower.wait(SECONDS)), (["error"], 1))


@discovery()
def test_mistakes_and_empty_answers_say_what_to_do(lab: Any) -> None:
    node = Node(lab)
    for words, code, remark in (
            (["-since=3"], 1, 'Invalid time "3" for -since: write how long ago'),
            (["-since", "2027-01-01", "03:00", "web"], 1, "Put a time with a blank in quotes"),
            (["-kind=keys"], 1, 'unknown kind "keys": use member, service, key'),
            (["-follow", "-until=1h"], 1, "cannot be used with -until"),
            ([""], 1, "The name is empty"),
            (["wbe"], 0, "alpha has no entry about wbe"),
            (["-until=2020-01-31"], 0, "alpha has no entry until 2020/01/31 23:59:59"),
            (["-since=2d"], 0, "reaches back only to"),
            (["-until=2d"], 0, "it has no data directory, and forgets at each restart")):
        got, _, errors = lab.command("ours", "history", "-rpc-addr=" + node.rpc_text, *words)
        if got != code or remark not in errors:
            raise Failure(f"{words} gives {got} and {errors!r}, wanted {code} and {remark!r}")
