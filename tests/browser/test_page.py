#!/usr/bin/env python3
"""The agent's page in a real browser: tests/browser/test_page.py PROGRAM [PART OF A TEST'S NAME]"""
import re
import sys
from urllib.parse import quote

from browser import chromium, expect, tab
from crowd import Crowd, Node, open_lab, write_file


def card(page, title):
    return page.locator(f'section[aria-label="{title}"]')


def put_key(node, key, value):
    node.rpc().call("kv-put", {"Key": key.encode(), "Value": value.encode()}, has_answer=True)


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
        expect(card(page, "Events")).to_contain_text("Event deploy")

        page.keyboard.type("/GAM")
        expect(card(page, "Members").locator("a")).to_have_text(["gamma"])
        page.keyboard.press("Enter")
        page.keyboard.press("Enter")
        expect(page.locator("main h1")).to_have_text("gamma")
        gamma.put("agent/check/warn/service:web?note=slow%20disk")
        expect(card(page, "Services")).to_contain_text("slow disk")

        gamma.kill()
        expect(page.locator(".heading")).to_contain_text("failed since")
        expect(card(page, "Story")).to_contain_text(re.compile("gamma has failed: crashed, says (alpha|beta)"))
        page.locator(".brand").press("Enter")
        expect(page.locator("main h1")).to_have_text("gamma has failed, and web is down")
        expect(page.locator(".map .dot.failed")).to_have_count(1)
        expect(card(page, "Doctor")).to_contain_text("it failed and has not returned")


def test_user_text_stays_text_on_a_dark_phone(lab, browser):
    text = "<img/src=x><b>'\"&amp;?#%+\\éÜX" + "w" * 60
    node = Node(lab, text, tags={"zone": text, "__proto__": text})
    node.register(text, ID="one", Tags=[text], Check={"TTL": "1h", "Status": "passing"})
    node.put("agent/check/fail/service:one?note=" + quote("output " + text))
    put_key(node, text, "old")
    with tab(browser, viewport={"width": 400, "height": 800}, color_scheme="dark") as page:
        def shows(words):
            expect(page.locator("main")).to_contain_text(words)
            expect(page.locator("main img, main b")).to_have_count(0)
            assert page.evaluate("document.documentElement.scrollWidth") <= 400, page.url

        page.goto(node.url)
        shows(text + " is down")
        expect(page.locator("body")).to_have_css("background-color", "rgb(15, 18, 24)")
        node.put("bruit/event/" + quote(text), text.encode())
        node.put("bruit/topic/" + quote(text), b"")
        for section, in_list, in_detail in [("Members", "__proto__=" + text, text + " joined"),
                                            ("Services", text, "output " + text),
                                            ("Events", "Event " + text, "output " + text),
                                            ("Topics", text, "0 members"),
                                            ("Keys", text + "old", "3 bytes, written")]:
            page.locator("nav a", has_text=section).press("Enter")
            expect(page.locator("main h1")).to_have_text(section)
            shows(in_list)
            page.locator("main a").first.press("Enter")
            shows(in_detail)
        put_key(node, text, "new " + text)
        shows("new " + text)
        page.get_by_role("searchbox").fill(text)
        expect(page.locator("h2")).to_have_text(["Services", "Members", "Keys", "Events"])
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


def main(program, only=""):
    tests = [test for name, test in globals().items() if name.startswith("test_") and re.search(only, name)]
    with chromium() as browser:
        for test in tests:
            print(test.__name__, flush=True)
            with open_lab(program) as lab:
                test(lab, browser)
    print(f"{len(tests)} tests")


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) in (2, 3) else __doc__)
