#!/usr/bin/env python3
"""The agent's page never shows old data as current, and says why it cannot tell.

    tests/browser/test_old_data.py PROGRAM [PART OF A TEST'S NAME]

$BRUIT_SCREENSHOTS names a folder for pictures of the page in each of these states.
"""
import os
import re
import sys
from typing import Any

from browser import expect, tab
from crowd import Node, becomes, folder, write_file
from proxy import CUT_SHORT, HOLD, RESET, Proxy, reply
from test_page import card, main, put_key, visit

FAILED_LOADS = "Failed to load resource"
CERTAINTIES = ("are well|This agent is alone|No service is|0 services|no keys here|Nothing matches|no faults found|"
               "None\\.")


def shoot(page: Any, name: str) -> None:
    if "BRUIT_SCREENSHOTS" in os.environ:
        page.screenshot(path=f"{os.environ['BRUIT_SCREENSHOTS']}/{name}.png")


def go(page: Any, place: str) -> None:
    page.evaluate("(hash) => location.hash = hash", "#/" + place)


def has_state(page: Any, state: str) -> None:
    expect(page.get_by_role("status")).to_have_text(state)


def watch_for(page: Any, pattern: str) -> None:
    """Fails the test if the page shows such a text, however briefly, between its load and `watcher.disconnect()`."""
    page.add_init_script(f"""(window.watcher = new MutationObserver(() => {{
        const found = document.body?.textContent.match(/{pattern}/);
        if (found) console.error(`The page shows "${{found[0]}}" at ${{location.hash}}`);
    }})).observe(document, {{ subtree: true, childList: true, characterData: true }})""")


def cannot_tell(page: Any, reason: str, *places: str) -> None:
    for place in places:
        go(page, place)
        page.evaluate("new Promise((resolve) => setTimeout(resolve))")  # the view has changed by then
        expect(page.locator("main")).to_contain_text(re.compile("Cannot tell: .*" + reason))


def test_a_failed_read_drops_the_old_answer_and_is_repeated(lab: Any, browser: Any) -> None:
    node = Node(lab)
    node.register("web", Port=80)
    proxy = Proxy(lab.cleanup, node.http_address)
    with tab(browser, allowed=FAILED_LOADS) as page:
        page.goto(proxy.url + "/#/services/web")
        expect(page.locator("main tbody")).to_contain_text("passing")
        proxy.faults = {"/v1/": RESET}
        node.put("agent/service/maintenance/web?enable=true")
        expect(page.locator("main")).to_contain_text("Cannot tell: The agent does not answer")
        has_state(page, "in doubt")
        assert "passing" not in page.locator("main").inner_text()
        shoot(page, "reset")
        proxy.faults = {"/health/": reply(502, "text/html", "<h1>Bad Gateway</h1>")}
        expect(page.locator("main")).to_contain_text("A proxy answers in place of the agent, with status 502")
        proxy.faults = {}
        expect(page.locator("main tbody")).to_contain_text("Local maintenance")
        has_state(page, "live")


def test_an_answer_that_stalls_halfway_is_given_up(lab: Any, browser: Any) -> None:
    node = Node(lab)
    put_key(node, "k", "before")
    proxy = Proxy(lab.cleanup, node.http_address)
    with tab(browser) as page:
        page.goto(proxy.url + "/#/keys/k")
        expect(page.locator("main pre")).to_have_text("before")
        proxy.faults = {"/bruit/key/": CUT_SHORT}
        put_key(node, "k", "after")
        expect(page.locator("main")).to_contain_text("Cannot tell: The agent does not answer")
        proxy.faults = {}
        expect(page.locator("main pre")).to_have_text("after")


def test_a_quiet_stream_lasts_and_a_silent_one_ends(lab: Any, browser: Any) -> None:
    alpha = Node(lab)
    beta = Node(lab, "beta", join=alpha)
    proxy = Proxy(lab.cleanup, alpha.http_address)
    with tab(browser) as page:
        page.goto(proxy.url)
        expect(page.locator("main h1")).to_have_text("All 2 members are well")
        proxy.faults = {"/bruit/stream": HOLD}
        beta.kill()
        has_state(page, "offline")
        expect(page.locator("main h1")).to_have_text("Cannot tell: this page has lost its agent")
        expect(page.get_by_role("alert")).to_contain_text(re.compile(r"does not answer. This is the state at \d\d:"))
        shoot(page, "silent")
        proxy.faults = {}
        expect(page.locator("main h1")).to_have_text("beta has failed")
        has_state(page, "live")
        # Without the agent's comments the page would give a quiet stream up. Taking the shorter gap allows for a stall.
        gap_ms = page.evaluate("""async () => {
            const reader = (await fetch("v1/bruit/stream")).body.pipeThrough(new TextDecoderStream()).getReader();
            const times = [];
            while (times.length < 3) if ((await reader.read()).value.includes(":\\n\\n")) times.push(performance.now());
            await reader.cancel();
            return Math.min(times[1] - times[0], times[2] - times[1]);
        }""")
        assert gap_ms < 8000, gap_ms


def test_a_stopped_agent_is_offline_with_any_token(lab: Any, browser: Any) -> None:
    node = Node(lab, flags=["-http-token-file=" + write_file(lab, "tokens", "read all\nread some service:web\n")])
    with tab(browser) as streaming, tab(browser) as polling:
        for page, token in (streaming, "all"), (polling, "some"):
            page.add_init_script(f"sessionStorage.token = '{token}'")
            page.goto(node.url)
            expect(page.locator("main h1")).to_have_text("This agent is alone")
        node.pause()
        for page in streaming, polling:
            has_state(page, "offline")
        node.resume()
        for page in streaming, polling:
            has_state(page, "live")


def test_a_token_without_services_is_not_told_that_all_is_well(lab: Any, browser: Any) -> None:
    tokens = write_file(lab, "tokens", "read team key:app/\n")
    alpha = Node(lab, flags=["-http-token-file=" + tokens])
    Node(lab, "beta", join=alpha).register("web", Check={"TTL": "1h", "Status": "critical"})
    with tab(browser) as page:
        watch_for(page, CERTAINTIES)
        page.add_init_script("sessionStorage.token = 'team'")
        page.goto(alpha.url)
        expect(page.locator("main h1")).to_have_text("2 members alive, but this page cannot tell whether all is well")
        shoot(page, "scoped")
        cannot_tell(page, "scopes of this token", "", "services", "services/web", "members", "members/beta",
                    "members/rds", "search/web")


def test_an_agent_that_has_not_synced_says_so(lab: Any, browser: Any) -> None:
    seed = Node(lab, "seed")
    seed.register("web", Check={"TTL": "1h", "Status": "critical"})
    seed.pause()
    node = Node(lab, flags=["-retry-join=" + seed.gossip_address, "-retry-interval=1s"])
    with tab(browser, allowed=FAILED_LOADS) as page:
        watch_for(page, CERTAINTIES)
        page.goto(node.url)
        expect(page.locator("main h1")).to_have_text("Cannot tell: this agent is not ready")
        has_state(page, "not ready")
        expect(page.get_by_role("alert")).to_contain_text(re.compile(r"may be incomplete: \w"))
        cannot_tell(page, "has not got the state", "")
        shoot(page, "unsynced")
        cannot_tell(page, "has not got the state", "services", "keys")
        go(page, "services")
        page.evaluate("watcher.disconnect()")
        seed.resume()
        expect(page.locator("main tbody")).to_contain_text("1 critical")
        has_state(page, "live")


def test_a_read_that_is_refused_later_shows_the_reason(lab: Any, browser: Any) -> None:
    """No event announces the refusal. The proxy refuses, so that the test covers reads that no agent refuses yet."""
    node = Node(lab)
    node.register("web")
    put_key(node, "k", "old value")
    proxy = Proxy(lab.cleanup, node.http_address)
    with tab(browser, allowed=FAILED_LOADS) as page:
        page.goto(proxy.url)
        expect(card(page, "Services")).to_contain_text("1 passing")
        proxy.faults = {"/v1/(?!bruit/(ready|members|stream|token))": reply(503, "text/plain", "its own reason")}
        for title in "Services", "Doctor", "This agent":
            expect(card(page, title)).to_contain_text("Cannot tell: its own reason")
        expect(page.locator("main h1")).to_contain_text("cannot tell whether all is well")
        expect(page.locator("main button")).to_have_count(0)  # it may be in maintenance already
        shoot(page, "refused")
        for place in ("services", "services/web", "members", "members/alpha", "keys", "keys/k", "topics", "search/old"):
            cannot_tell(page, "its own reason", place)
            assert not re.search(CERTAINTIES + "|passing|old value", page.locator("main").inner_text()), place
        shoot(page, "search")
        proxy.faults = {}
        expect(card(page, "Keys")).to_contain_text("old value")
        assert "searched" not in page.locator("main").inner_text()


def test_a_store_that_fills_up_shows_no_short_list_of_services(lab: Any, browser: Any) -> None:
    large = Node(lab, "large")
    small = Node(lab, "small", ["-kv-memory=20kB"], join=large)
    with tab(browser, allowed=FAILED_LOADS) as page:
        page.goto(small.url)
        expect(page.locator("main h1")).to_have_text("All 2 members are well")
        for i in range(100):
            large.register("web", ID=f"web-{i}", Meta={"filler": "x" * 500})
        expect(card(page, "Services")).to_contain_text(re.compile("Cannot tell: .*(room|full)"))
        expect(page.locator("main h1")).not_to_contain_text("are well")
        shoot(page, "full")
        cannot_tell(page, "(room|full)", "services", "services/web", "members/large")


def test_a_store_that_is_too_small_denies_no_service_or_key(lab: Any, browser: Any) -> None:
    large = Node(lab, "large")
    small = Node(lab, "small", ["-kv-memory=20kB"], join=large)
    with tab(browser, allowed=FAILED_LOADS) as page:
        page.goto(small.url)
        expect(card(page, "Services")).to_contain_text("No service is registered")
        put_key(large, "huge", "x" * 30000)
        cannot_tell(page, "(room|full)", "services", "keys/huge")
        go(page, "keys")
        expect(page.locator("main h1")).to_have_text("Keys")
        expect(page.locator("main div.card")).to_contain_text(re.compile("room|full"))
        assert not re.search(CERTAINTIES, page.locator("main").inner_text())


def test_a_minority_says_so_in_each_view_and_to_each_token(lab: Any, browser: Any) -> None:
    alpha = Node(lab, flags=["-http-token-file=" + write_file(lab, "tokens", "read team key:app/\n")])
    others = [Node(lab, name, join=alpha) for name in ("beta", "gamma")]
    with tab(browser, allowed=FAILED_LOADS) as page:
        page.add_init_script("sessionStorage.token = 'team'")
        page.goto(alpha.url)
        expect(card(page, "Members")).to_contain_text("3 alive")
        for node in others:
            node.pause()
        expect(page.locator("main h1")).to_have_text("This agent is in the minority of a partition")
        visit(page, "folder", "app/")
        has_state(page, "in a minority")
        expect(page.get_by_role("alert")).to_contain_text("what it shows may be old")
        shoot(page, "minority")
        go(page, "members/alpha")
        expect(page.locator(".band .run").last).to_contain_text("not seen (the agent was in a minority)")
        for node in others:
            node.resume()
        has_state(page, "live")


def test_lost_zones_stay_lost_after_a_restart(lab: Any, browser: Any) -> None:
    alpha = Node(lab, flags=["-data-dir=" + folder(lab)], tags={"zone": "west"})
    zones = {"e1": "east", "n1": "far north", "w1": "west", "w2": "west"}
    others = [Node(lab, name, join=alpha, tags={"zone": zone}) for name, zone in zones.items()]
    becomes(lambda: len(alpha.members()), 5)
    for node in others[:2]:
        node.kill()
    becomes(lambda: sum(member["Status"] == "failed" for member in alpha.read("bruit/members")["Members"]), 2)
    for _ in range(2):
        alpha.kill()
        alpha.start()
        becomes(lambda: {each["Name"]: each["Tags"].get("zone") for each in alpha.read("bruit/members")["Members"]},
                {"alpha": "west", **zones})
    _, listed, _ = lab.command("ours", "members", "-rpc-addr=" + alpha.rpc_text)
    assert re.search("n1 .* failed +zone=far north", listed), listed
    with tab(browser, allowed=FAILED_LOADS) as page:
        page.goto(alpha.url)
        expect(card(page, "Members").locator("tr", has_text="lost")).to_contain_text(["east", "far north"])
        expect(page.locator("main h1")).to_contain_text("Zones east and far north are lost")
        shoot(page, "zones")


def test_events_outlive_a_restart_and_a_line_marks_the_gap(lab: Any, browser: Any) -> None:
    alpha = Node(lab)
    beta, gamma = (Node(lab, name, join=alpha) for name in ("beta", "gamma"))
    beta.register("web")
    becomes(lambda: alpha.instances("web"), ["web"])
    with tab(browser, allowed=FAILED_LOADS) as page:
        def lines(text: str) -> Any:
            return page.locator("main li:visible", has_text=text)

        page.goto(alpha.url + "/#/timeline")
        has_state(page, "live")
        gamma.kill()
        expect(lines("gamma failed")).to_have_count(1)
        alpha.kill()
        has_state(page, "offline")
        alpha.start(join=beta)
        expect(lines("this agent started")).to_have_count(2)
        expect(page.locator("main li:visible")).to_contain_text(["agent started", "gamma failed", "agent started"])
        expect(page.locator("main")).to_contain_text("Without -data-dir, it is lost at each restart")
        shoot(page, "gap")


if __name__ == "__main__":
    sys.exit(main(globals(), *sys.argv[1:]) if len(sys.argv) in (2, 3) else __doc__)
