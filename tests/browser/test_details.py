#!/usr/bin/env python3
"""Checks, the search, long lists and odd keys on the agent's page.

tests/browser/test_details.py PROGRAM [PART OF A TEST'S NAME]
"""

import re
import signal
import sys
from pathlib import Path
from typing import Any

from browser import expect, tab
from crowd import Node, becomes, write_file
from test_page import card, main, press, put_key, submit, visit

CHECK = {"TTL": "1h", "Status": "passing"}


def report(node: Any, instance: str, status: str, output: str) -> None:
    node.put(f"agent/check/update/service:{instance}", {"Status": status, "Output": output})


def test_a_local_output_is_whole_and_new_and_a_remote_one_says_that_it_is_cut(lab: Any, browser: Any) -> None:
    alpha = Node(lab)
    beta = Node(lab, "beta", join=alpha)
    for node in alpha, beta:
        node.register("web", Check=CHECK)
        report(node, "web", "warning", "é" * 200 + " the end")
    with tab(browser) as page:
        page.goto(alpha.url + "/#/services/web")
        own, other = (page.locator("tr", has_text=name) for name in ("alpha", "beta"))
        expect(own.locator("pre")).to_have_text("é" * 200 + " the end")
        expect(own).to_contain_text(re.compile(r"\d+ seconds? ago"))
        expect(other.locator("pre")).to_have_text("é" * 128 + "…")
        expect(other).to_contain_text("only its start")
        expect(page.locator("main")).to_contain_text("may be minutes old")
        report(alpha, "web", "warning", "another text")
        visit(page, "members", "alpha")
        expect(card(page, "Services").locator("pre")).to_have_text("another text")
        assert alpha.read("health/node/alpha")[1]["Output"].startswith("é")  # the catalogue still has the old one


def test_the_search_finds_instances_and_external_nodes_or_says_what_it_lacks(lab: Any, browser: Any) -> None:
    node = Node(lab)
    node.register("web", ID="blue-7", Address="10.9.8.7", Port=8443, Tags=["Canary", "track=beta"])
    node.register("web", ID="green-1", Address="fd00::5", Port=80, Tags=["track=beta2"])
    node.put("catalog/register", {"Node": "rds", "Address": "db.example.com", "Service": {"Service": "sql"}})
    put_key(node, "k", "needle")
    with tab(browser) as page:
        page.goto(node.url)
        search = page.get_by_role("searchbox")
        for query, found in [
            ("BLUE-7", "blue-7"),
            ("[fd00::5]:80", "green-1"),
            ("10.9.8.7:8443", "blue-7"),
            ("db.example", "sql"),
            ("web canary", "blue-7"),
            ("green passing", "green-1"),
            ("track=beta", "blue-7"),
        ]:
            search.fill(query)
            expect(card(page, "Instances").locator("td:nth-child(2)")).to_have_text([found])
        search.fill("rds")
        expect(card(page, "External nodes")).to_contain_text("db.example.com")

        held: list[Any] = []
        page.route(re.compile("bruit/keys"), lambda route: held.append(route))
        search.fill("needle")
        expect(page.locator("main")).to_contain_text("Keys – Loading…")
        assert "Nothing matches" not in page.locator("main").inner_text()
        for route in held:
            route.continue_()
        page.unroute_all()
        expect(card(page, "Keys")).to_contain_text("needle")


def test_long_lists_begin_with_critical_and_local_instances_and_have_a_filter(lab: Any, browser: Any) -> None:
    services = [{"name": "web", "id": f"web-{i:03}", "port": 1000 + i} for i in range(400)]
    alpha = Node(lab, config={"services": services})
    zulu = Node(lab, "zulu", join=alpha, config={"services": [{"name": "web", "id": "mine"}]})
    alpha.register("web", ID="worst", Check={**CHECK, "Status": "critical"})
    becomes(lambda: len(zulu.instances("web")), 402)
    with tab(browser) as page:
        page.goto(zulu.url + "/#/members/alpha")
        expect(card(page, "Services").locator("td a").first).to_have_text("worst")
        visit(page, "services", "web")
        ids = page.locator("main td:nth-child(3)")
        expect(ids).to_have_count(50)
        assert ids.all_inner_texts()[:3] == ["worst", "mine", "web-000"]
        page.get_by_label("Filter the instances").press_sequentially("alpha :1399")
        expect(ids).to_have_text(["web-399"])
        page.reload()
        expect(ids).to_have_text(["web-399"])
        visit(page, "members", "alpha")
        expect(page.get_by_label("Filter the instances")).to_have_value("")


def test_binary_values_and_keys_that_are_no_text(lab: Any, browser: Any) -> None:
    node = Node(lab)
    for key in b" ", b"f\xff/\xc3\xa9\xed\xb0\x80+%":
        node.rpc().call("kv-put", {"Key": key, "Value": b"old"}, has_answer=True)
    with tab(browser, allowed="status of 404") as page:
        page.goto(node.url + "/#/keys")
        page.get_by_role("table").get_by_role("link", name="␣").click()
        expect(page.locator("main pre")).to_have_text("old")
        page.go_back()
        page.get_by_role("table").get_by_role("link", name=r"f\xff/").click()
        page.locator("td a", has_text="é").click()
        expect(page.locator("main h1")).to_have_text(r"f\xff/é\xed\xb0\x80+%")
        press(page, "Edit")
        press(page, "Edit as base64")
        expect(page.get_by_label("Value in base64")).to_have_value("b2xk")
        page.locator("textarea").fill("AP8=")
        submit(page)
        assert node.get("kv/f%ff/%c3%a9%ed%b0%80%2b%25?raw").body == b"\0\xff"

        visit(page, "folder", "bin/")
        press(page, "New key")
        page.get_by_label("Key", exact=True).fill("bin/a")
        press(page, "Edit as base64")
        page.locator("textarea").fill("!")
        page.locator("#submit:enabled").press("Enter")
        expect(page.locator("dialog")).to_contain_text("this is not base64")
        page.locator("textarea").fill("gAE=")
        submit(page)
        assert node.get("kv/bin/a?raw").body == b"\x80\x01"


def test_edit_goes_when_the_token_becomes_a_read_token(lab: Any, browser: Any) -> None:
    tokens = write_file(lab, "tokens", "write admin\n")
    node = Node(lab, flags=["-http-token-file=" + tokens])
    put_key(node, "k", "v")
    with tab(browser) as page:
        page.add_init_script("sessionStorage.token = 'admin'")
        page.goto(node.url + "/#/keys/k")
        expect(page.get_by_role("button", name="Edit")).to_be_visible()
        Path(tokens).write_text("read admin\n")
        node.process.send_signal(signal.SIGHUP)
        expect(page.locator("main")).to_contain_text("This token may only read this key")
        expect(page.get_by_role("button", name="Edit")).to_have_count(0)


def test_the_focus_follows_an_instance_and_no_address_breaks(lab: Any, browser: Any) -> None:
    node = Node(lab)
    for name in "abc":
        node.register("web", ID=name, Address="192.168.100.200", Port=54321, Tags=["a long tag " * 20])
    with tab(browser, viewport={"width": 700, "height": 800}) as page:
        page.goto(node.url + "/#/services/web")
        press(page.locator("tbody tr").last, "Start maintenance")
        submit(page)
        expect(page.locator("main td:nth-child(3)")).to_have_text(["c", "a", "b"])
        expect(page.locator(":focus")).to_have_text("End maintenance")
        address = page.get_by_text("192.168.100.200:54321").first
        assert address.evaluate("(node) => node.getClientRects().length") == 1


if __name__ == "__main__":
    sys.exit(main(globals(), *sys.argv[1:]) if len(sys.argv) in (2, 3) else __doc__)
