#!/usr/bin/env python3
"""The agent's page in a real browser: tests/browser/test_page.py PROGRAM [PART OF A TEST'S NAME]"""
import re
import signal
import sys
from pathlib import Path
from typing import Any
from urllib.parse import quote

from browser import chromium, expect, resolving, tab
from crowd import Crowd, Node, Pair, open_lab, settings_for, write_file

TOKENS = "read look\nwrite team key:app/web/ service:web\nread team key:shared/\n"


def card(page, title):
    return page.locator(f'section[aria-label="{title}"]')


def put_key(node, key, value, **fields):
    value = value.encode() if isinstance(value, str) else value
    node.rpc().call("kv-put", {"Key": key.encode(), "Value": value, **fields}, has_answer=True)


def press(scope, name):
    scope.get_by_role("button", name=name, exact=True).press("Enter")


def submit(page):
    page.locator("#submit:enabled").press("Enter")
    expect(page.locator("dialog")).to_be_hidden()


def force(page):
    """Submits a maintenance that takes out the last healthy instance of a service."""
    page.locator("#submit:enabled").press("Enter")
    press(page, "Go on anyway")
    submit(page)


def visit(page, section, name):
    page.evaluate("(hash) => location.hash = hash", f"#/{section}/{quote(name, safe='')}")
    expect(page.locator("main h1")).to_have_text(name)


def edit(page, text):
    press(page, "Edit")
    page.locator("textarea").fill(text)


def test_a_member_is_found_by_keyboard_and_seen_to_fail(lab, browser):
    alpha = Node(lab, tags={"zone": "west"})
    _, gamma = (Node(lab, name, join=alpha, tags={"zone": "east"}) for name in ("beta", "gamma"))
    with tab(browser) as page:
        page.goto(alpha.url)
        expect(card(page, "Members")).to_contain_text("3 alive")
        expect(page.locator("tr", has_text="east")).to_contain_text(re.compile(r"\d ms"))
        gamma.register("web", Port=80, Check={"TTL": "1h", "Status": "passing"})
        expect(card(page, "Services")).to_contain_text("1 passing")
        gamma.put("bruit/event/deploy", "v2")
        expect(card(page, "Latest changes")).to_contain_text("Event deploy")

        page.keyboard.type("/GAM")
        expect(card(page, "Members").locator("a")).to_have_text(["gamma"])
        page.keyboard.press("Enter")
        page.keyboard.press("Enter")
        expect(page.locator("main h1")).to_have_text("gamma")
        gamma.put("agent/check/warn/service:web?note=slow%20disk")
        expect(card(page, "Services")).to_contain_text("slow disk")

        expect(card(page, "Member")).to_contain_text("Release0.8+")
        expect(page.get_by_role("button", name="Start maintenance")).to_have_count(2)

        gamma.kill()
        expect(page.locator(".heading")).to_contain_text("failed since")
        expect(page.get_by_text("Its agent crashed or was killed")).to_be_visible()
        step = page.get_by_text(re.compile("gamma has failed: crashed, says (alpha|beta)"))
        expect(step).to_have_count(1)
        expect(step).to_be_hidden()
        page.get_by_text("Protocol details").press("Enter")
        expect(step).to_be_visible()
        page.locator(".brand").press("Enter")
        expect(page.locator("main h1")).to_have_text("gamma has failed, and web is down")
        expect(page.locator(".map .dot.failed")).to_have_count(1)
        expect(card(page, "Doctor")).to_contain_text("it failed and has not returned")
        expect(card(page, "What happened")).to_contain_text("This affects web.")


def test_instances_show_their_zone_and_a_lost_zone_is_named(lab, browser):
    alpha = Node(lab, tags={"zone": "west"})
    beta, gamma = (Node(lab, name, join=alpha, tags={"zone": "east"}) for name in ("beta", "gamma"))
    for node in beta, Node(lab, "delta", join=alpha), Node(lab, "omega", join=alpha, tags={"zone": "west"}):
        node.register("web", Port=80)
    with tab(browser) as page:
        page.goto(alpha.url)
        visit(page, "services", "web")
        expect(page.locator("main td:nth-child(2)")).to_have_text(["east", "–", "west"])
        page.locator(".brand").press("Enter")
        gamma.kill()
        expect(page.locator("main h1")).to_have_text("gamma has failed")
        beta.kill()
        expect(page.locator("main h1")).to_have_text("Zone east is lost, and 2 members have failed")
        expect(card(page, "Members").locator("tr", has_text="lost")).to_contain_text("east")


def test_user_text_stays_text_on_a_dark_phone(lab, browser):
    text = "<img/src=x><b>'\"&amp;?#%+\\éÜX" + "w" * 60
    node = Node(lab, text, tags={"zone": text, "__proto__": text})
    node.register(text, ID="one", Tags=[text], Check={"TTL": "1h", "Status": "passing"})
    node.put("agent/check/fail/service:one?note=" + quote("output " + text))
    put_key(node, text, "old")
    with tab(browser, viewport={"width": 400, "height": 800}, color_scheme="dark") as page:
        def shows(words):
            expect(page.locator("main")).to_contain_text(words)
            expect(page.locator("main img, dialog img, b")).to_have_count(0)
            assert page.evaluate("document.documentElement.scrollWidth") <= 400, page.url

        page.goto(node.url)
        shows(text + " is down")
        expect(page.locator("body")).to_have_css("background-color", "rgb(15, 18, 24)")
        node.put("bruit/event/" + quote(text), text.encode())
        node.put("bruit/topic/" + quote(text), b"")
        for section, in_list, in_detail in [("Members", "__proto__=" + text, " joined"),
                                            ("Services", text, "output " + text),
                                            ("Timeline", "Event " + text, "output " + text),
                                            ("Topics", text, "0 members"),
                                            ("Keys", "<img/folder", text[5:] + "old")]:
            page.locator("nav a", has_text=section).press("Enter")
            expect(page.locator("main h1")).to_have_text(section)
            shows(in_list)
            page.locator("main a").first.press("Enter")
            shows(in_detail)
        page.locator("td a").press("Enter")
        shows("3 bytes, written")
        press(page, "Edit")
        put_key(node, text, "new " + text)
        expect(page.locator("dialog")).to_contain_text("new " + text)
        shows("new " + text)
        press(page, "Cancel")
        expect(page.locator("dialog")).to_be_hidden()
        page.get_by_role("searchbox").fill(text)
        expect(page.locator("h2")).to_have_text(["Services", "Members", "Instances", "Keys", "Timeline"])
        shows(text)


def test_a_token_opens_the_page_which_survives_a_restart(lab, browser):
    node = Node(lab, flags=["-http-token-file=" + write_file(lab, "tokens", "read sesame\n")])
    with tab(browser, allowed="Failed to load resource") as page:
        urls = []
        page.on("request", lambda request: urls.append(request.url))
        page.goto(node.url)
        expect(page.get_by_label("Token")).to_be_focused()
        page.keyboard.type("x\n")
        expect(page.get_by_role("alert")).to_contain_text("Permission denied")
        page.keyboard.type("sesame\n")
        expect(page.locator("main h1")).to_have_text("This agent is alone")
        node.kill()
        expect(page.get_by_role("alert")).to_contain_text("does not answer")
        node.tags["zone"] = "reborn"
        node.start()
        expect(card(page, "Members")).to_contain_text("reborn")
        expect(page.get_by_role("status")).to_have_text("live")
        assert not any("sesame" in url for url in urls)


def test_a_page_of_another_origin_neither_reads_nor_writes(lab, browser):
    node, other = Node(lab), Node(lab, "other")
    attempts = """(url) => Promise.all([
        fetch(`${url}/v1/bruit/members`),
        fetch(`${url}/v1/bruit/event/sent`, {method: "PUT"}),
        fetch(`${url}/v1/bruit/event/sent`, {method: "POST", mode: "no-cors", body: "x"}),
    ].map((attempt) => attempt.then((answer) => answer.ok, () => false)))"""
    with tab(browser, allowed="Failed to load resource|CORS") as page:
        page.goto(other.url + "/metrics")  # a document without a policy that would stop the requests
        assert page.evaluate(attempts, other.url) == [True, True, False]
        assert page.evaluate(attempts, node.url) == [False, False, False]
    metrics = node.get("/metrics").text
    assert "bruit_http_refused_total 3" in metrics and '"sent"' not in metrics


def test_no_form_frame_or_rebound_name_writes_without_tokens(lab, browser):
    node, opened = Node(lab, flags=["-http-allow-host=ours.test"]), Node(lab, "open", flags=["-http-open"])
    names = {"ours.test": node.address, "rebound.test": node.address, "open.test": opened.address}
    attempts = """(url) => Promise.all(["bruit/key/k?version=0", "kv/l", "agent/maintenance?enable=true"].map((path) =>
        fetch(`${url}/v1/${path}`, {method: "PUT"}).then((answer) => answer.status, () => 0)))"""
    add = "([tag, fields]) => document.body.appendChild(Object.assign(document.createElement(tag), fields)).submit?.()"
    ours = node.url.replace(node.address, "ours.test")  # under a name, browsers send no Sec-Fetch-Site
    with resolving(browser, names) as named, tab(named, allowed="Failed to load resource|CORS|frame-ancestors") as page:
        for name in ("rebound.test", "open.test"):
            page.goto(ours.replace("ours.test", name))  # the refusal stands in for a page whose name has moved here
            assert page.evaluate(attempts, "") == [403] * 3
        assert page.evaluate(attempts, ours) == [0] * 3
        with page.expect_event("requestfailed", lambda request: "BLOCKED_BY_RESPONSE" in request.failure):
            page.evaluate(add, ["iframe", {"src": ours}])
        with page.expect_navigation() as sent:
            page.evaluate(add, ["form", {"method": "post", "action": ours + "/v1/bruit/event/sent"}])
        assert sent.value.status == 403
        assert not any(each.read("kv/?keys") or each.read("agent/checks") for each in (node, opened))
        page.goto(ours)
        assert page.evaluate(attempts, "") == [200] * 3


def test_keys_and_maintenance_change_without_tokens(lab, browser):
    node = Node(lab, config=settings_for(Pair(lab, days=41)), flags=["-kv-memory=1MiB"])
    node.register("web")
    for i in range(101):
        put_key(node, f"many/{i:03}", "x" * 5300)
    with tab(browser, allowed="status of 40[49]") as page:
        page.goto(node.url)
        expect(card(page, "This agent")).to_contain_text(re.compile("51 % full.*certificateends in 4[01] days"))
        visit(page, "members", "alpha")
        press(card(page, "Member"), "Start maintenance")
        page.get_by_label("Reason").fill("<b>disk & fan")
        force(page)
        assert node.instances("web?passing") == []
        expect(card(page, "Member")).to_contain_text("<b>disk & fan")
        press(page, "End maintenance")
        submit(page)
        assert node.instances("web?passing") == ["web"]

        visit(page, "folder", "many/")
        page.get_by_text("Next page").press("Enter")
        expect(page.locator("td a")).to_have_text(["100"])
        press(page, "New key")
        page.keyboard.type("100")
        page.locator("textarea").press_sequentially("a/b")
        page.locator("#submit:enabled").press("Enter")
        expect(page.locator("dialog")).to_contain_text("This key exists already")
        page.get_by_label("Key", exact=True).fill("many/../a+b?")
        submit(page)
        assert node.get("kv/many/../a+b%3F?raw").text == "a/b" and len(node.get("kv/many/100?raw").text) == 5300
        press(page, "Delete")
        submit(page)
        expect(page.locator("main")).to_contain_text("There are no keys here")


def test_an_edit_damages_nothing(lab, browser):
    node = Node(lab)
    values = {"binary": bytes(range(256)), "crlf": "\ufeffé\r\nb\r\n".encode(), "mixed": b"a\r\nb\n",
              "json": rb'{"Version":12345678901234567890,"2":[1.0,{}],"2":"\u0041\", {\\"}'}
    with tab(browser) as page:
        page.goto(node.url)
        for key, value in values.items():
            put_key(node, key, value, Flags=2**64 - 1, Lifetime="expires", TTL=9000 * 10**9)
            [old] = node.read("bruit/key/" + key)["Entries"]
            visit(page, "keys", key)
            expect(page.locator("main")).to_contain_text("flags 18446744073709551615, expires in 2 hours")
            press(page, "Edit")
            submit(page)
            [new] = node.read("bruit/key/" + key)["Entries"]
            assert new["Version"] != old["Version"] and new["Flags"] == old["Flags"] and 0 < new["TTL"] <= old["TTL"]
            assert node.get(f"kv/{key}?raw").body == value
        assert page.locator("main pre").first.text_content().split("\n") == [
            "{", '  "Version": 12345678901234567890,', '  "2": [', "    1.0,", "    {}", "  ],",
            r'  "2": "\u0041\", {\\"', "}"]


def test_an_edit_never_replaces_a_write_unseen(lab, browser):
    node = Node(lab)
    put_key(node, "k", "first")

    def overtake(route):
        put_key(node, "k", "sibling", Mode="seen")
        route.continue_()
    with tab(browser, allowed="status of 409") as page:
        page.goto(node.url + "/ui/#/keys/k")
        edit(page, "mine")
        put_key(node, "k", "theirs")
        expect(page.locator("dialog pre")).to_have_text(["theirs"])
        expect(page.locator("#submit")).to_be_disabled()
        press(page, "Go on anyway")
        page.route(re.compile("version="), overtake, times=1)
        page.locator("#submit:enabled").press("Enter")
        expect(page.locator("dialog pre")).to_have_text(["sibling", "theirs"])
        expect(page.locator("dialog")).to_contain_text("Nothing was written")
        press(page, "Go on anyway")
        submit(page)
        assert [entry["Value"] for entry in node.read("bruit/key/k")["Entries"]] == ["mine"]


def test_the_page_offers_what_the_token_allows(lab, browser):
    tokens = write_file(lab, "tokens", TOKENS)
    node = Node(lab, flags=["-http-token-file=" + tokens], config={"services": [{"name": "web"}, {"name": "web2"}]})
    for key in ("app/web/a", "app/db/a", "shared/a"):
        put_key(node, key, "old")
    attempt = """(key) => fetch(`/v1/bruit/key/${key}?version=0`,
        {method: "PUT", headers: {Authorization: `Bearer ${sessionStorage.token}`}}).then((answer) => answer.status)"""
    with tab(browser, allowed="status of 40[39]") as page:
        def sign_in(token):
            page.get_by_label("Token").fill(token)
            page.keyboard.press("Enter")

        def offers(section, name, words, buttons):
            visit(page, section, name)
            expect(page.locator("main")).to_contain_text(words)
            expect(page.locator("main button")).to_have_text(buttons)

        page.goto(node.url)
        assert page.evaluate(attempt, "app/web/b") == 403
        sign_in("team")
        page.locator("nav a", has_text="Keys").press("Enter")
        expect(page.locator("td a")).to_have_text(["app/web/", "shared/"])
        offers("keys", "shared/a", "old", [])
        offers("keys", "app/db/a", "do not cover", [])
        offers("members", "alpha", "web2", ["Start maintenance"])
        press(page, "Start maintenance")
        force(page)
        assert [mark["ID"] for mark in node.read("bruit/maintenance?token=look")["Marks"]] == ["web"]
        offers("keys", "app/web/a", "old", ["Edit", "Delete"])
        edit(page, "new")
        assert len(node.log_since(0, "Refused")) == 1 == len(node.log_since(0, "unknown token"))    # the first attempt
        assert page.evaluate(attempt, "shared/b") == 403

        submit(page)
        assert node.get("kv/app/web/a?raw&token=look").text == "new"

        with page.expect_navigation():
            press(page, "Sign out")
        sign_in("look")
        offers("keys", "app/db/a", "old", [])
        offers("folder", "app/", "web/", [])
        offers("members", "alpha", "web2", [])
        assert page.evaluate(attempt, "app/web/b") == 403


def test_the_page_forgets_what_an_earlier_token_has_read(lab: Any, browser: Any) -> None:
    tokens = write_file(lab, "tokens", "write admin\n" + TOKENS)
    node = Node(lab, flags=["-http-token-file=" + tokens])
    put_key(node, "tulip-key", "tulip-value")
    with tab(browser, allowed="Failed to load resource") as page:
        def sign_in(token: str) -> None:
            page.get_by_label("Token").fill(token)
            page.keyboard.press("Enter")

        def read_secrets() -> None:
            expect(page.get_by_role("status")).to_have_text("live")
            node.put("bruit/event/deploy?token=admin", "tulip-payload")
            page.evaluate("location.hash = '#/search/-payload'")
            expect(page.locator("main")).to_contain_text("tulip-payload")
            visit(page, "keys", "tulip-key")
            edit(page, "tulip-value and more")

        def change_tokens(text: str) -> None:
            Path(tokens).write_text(text)
            node.process.send_signal(signal.SIGHUP)
            expect(page.locator("dialog")).to_be_hidden()

        def has_forgotten(state: str) -> None:
            expect(page.get_by_role("status")).to_have_text(state)
            assert "tulip" not in page.url + page.content() + page.locator("textarea").input_value()
            page.evaluate("location.hash = '#/search/-payload'")
            expect(page.get_by_role("searchbox")).to_have_value("-payload")
            assert "tulip" not in page.content()

        page.goto(node.url)
        sign_in("admin")
        read_secrets()
        change_tokens(TOKENS)
        has_forgotten("locked")
        expect(page.get_by_role("button", name="Sign out")).to_be_visible()
        sign_in("team")
        has_forgotten("live")

        change_tokens("write admin\n")
        sign_in("admin")
        read_secrets()
        change_tokens("write admin key:pay/\n")
        has_forgotten("live")


def test_a_thousand_members_need_few_elements(lab, browser):
    crowd = Crowd(lab, 1000)
    with tab(browser) as page:
        page.goto(crowd.node.url)
        expect(card(page, "Members")).to_contain_text("1,000 alive")
        crowd.kill("node-777")
        expect(page.locator("main h1")).to_have_text("node-777 has failed")
        expect(page.locator(".map")).to_contain_text("node-777")
        assert page.locator("*").count() < 500
        page.locator("nav a", has_text="Members").press("Enter")
        expect(page.locator("td a").first).to_have_text("node-777")
        page.get_by_text("Show more").press("Enter")
        expect(page.locator("td a")).to_have_count(200)
        page.get_by_text("node-3", exact=True).focus()
        crowd.kill("node-500")
        expect(page.locator("td a").first).to_have_text("node-500")
        expect(page.locator(":focus")).to_have_text("node-3")
        page.get_by_role("searchbox").fill("rack=r1")
        expect(page.locator("td a")).to_have_count(25)
        page.locator("nav a", has_text="Timeline").press("Enter")
        expect(page.locator(".lane", has_text="node-777").locator(".summary")).to_contain_text("failed")
        assert page.locator(".lane").count() < 12


def test_an_external_service_comes_changes_and_goes(lab, browser):
    alpha = Node(lab)
    node = {"Node": "rds", "Address": "db.example.com"}
    with tab(browser) as page:
        page.goto(alpha.url)
        expect(card(page, "Members")).to_contain_text("1 alive")
        alpha.put("catalog/register", {**node, "Service": {"Service": "db", "Port": 5432}})
        expect(card(page, "Services")).to_contain_text("1 passing")
        visit(page, "services", "db")
        expect(page.locator("tr", has_text="db.example.com:5432")).to_contain_text("passing")
        page.locator("td a").press("Enter")
        expect(page.locator(".heading")).to_contain_text("An external node at db.example.com")
        alpha.put("catalog/register", {**node, "Check": {"Name": "ping", "Output": "no reply"}})
        expect(card(page, "Services")).to_contain_text("no reply")
        page.locator("nav a", has_text="Services").press("Enter")
        expect(page.locator("td a")).to_have_text(["db"])
        alpha.put("catalog/deregister", node)
        expect(page.locator("td a")).to_have_count(0)


def main(functions, program, only=""):
    tests = [test for name, test in functions.items() if name.startswith("test_") and re.search(only, name)]
    with chromium() as browser:
        for test in tests:
            print(test.__name__, flush=True)
            with open_lab(program) as lab:
                test(lab, browser)
    print(f"{len(tests)} tests")


if __name__ == "__main__":
    sys.exit(main(globals(), *sys.argv[1:]) if len(sys.argv) in (2, 3) else __doc__)
