#!/usr/bin/env python3
"""The timelines of the agent's page, and its switches for maintenance.

tests/browser/test_timeline.py PROGRAM [PART OF A TEST'S NAME]
"""

import math
import re
import sys
import time
from typing import Any

from browser import expect, tab
from crowd import Node, becomes, folder, write_file
from test_details import CHECK, report
from test_old_data import go, shoot
from test_page import card, main, press, put_key, submit, visit


def band(page: Any, name: str) -> Any:
    return page.locator(".lane", has=page.locator(".name").get_by_text(name, exact=True))


def lines(page: Any, text: str) -> Any:
    return page.locator("main li:visible", has_text=text)


def entries(node: Any, query: str, action: str) -> list[Any]:
    return [entry for entry in node.read("bruit/history?" + query)["Entries"] if entry["Action"] == action]


def pass_a_whole_second() -> int:
    """Returns its end, in the form that the page's address takes."""
    end = math.ceil(time.time() + 0.1) + 1
    time.sleep(end + 0.1 - time.time())
    return end


def test_a_host_with_twenty_instances_is_one_line_and_two_bands(lab: Any, browser: Any) -> None:
    alpha = Node(lab)
    Node(lab, "gamma", join=alpha).register("other")
    beta = Node(lab, "beta", join=alpha, config={"services": [{"name": f"job{i}"} for i in range(20)]})
    becomes(lambda: len(alpha.read("catalog/services")), 21)
    with tab(browser, viewport={"width": 400, "height": 800}) as page:
        page.goto(alpha.url + "/#/timeline")
        expect(lines(page, "beta joined")).to_have_count(1)
        beta.kill()
        failure = lines(page, "beta").filter(has_text="failed")
        expect(failure).to_have_text([re.compile("20 instances")])
        expect(lines(page, "critical")).to_have_count(0)
        expect(band(page, "beta").locator(".summary")).to_contain_text("failed")
        expect(page.locator(".lane", has=page.locator(".run.down")).locator("summary")).to_have_text(["20 services"])
        expect(band(page, "other").locator(".summary")).to_have_text("healthy when seen")
        assert page.evaluate("document.documentElement.scrollWidth") <= 400
        shoot(page, "timeline")

        failure.get_by_role("link", name="job0").click()
        expect(band(page, "job0").locator(".summary")).to_contain_text("down")
        expect(failure).to_have_count(1)
        band(page, "job0").locator(".band").click(position={"x": 5, "y": 20})
        expect(page.locator("main")).to_contain_text("has recorded nothing in this period")
        expect(page.locator(".run:not(.unseen)")).to_have_count(0)
        page.get_by_role("link", name="Now").click()
        expect(failure).to_have_count(1)


def test_time_that_the_journal_has_not_seen_is_not_healthy(lab: Any, browser: Any) -> None:
    tokens = write_file(lab, "tokens", "read team service:web\n")
    flags = ["-data-dir=" + folder(lab), "-http-token-file=" + tokens]
    node = Node(lab, flags=flags, config={"service": {"name": "web"}})
    before, seen = int(time.time()) - 60, pass_a_whole_second()
    node.pause()
    time.sleep(1)  # a stall begins when a timer is missed
    stalled = pass_a_whole_second()
    node.resume()
    becomes(lambda: len(entries(node, "kind=agent&token=team", "stalled")), 1)
    node.leave("signal")
    down = pass_a_whole_second()
    node.start()
    with tab(browser, allowed="Failed to load resource") as page:
        page.add_init_script("sessionStorage.token = 'team'")
        page.goto(node.url)
        for place in "timeline", "members/alpha", "services/web":
            for until, why in (before, "not in the journal"), (stalled, "was stalled"), (down, "did not run"):
                go(page, f"{place}?span=1&until={seen}")
                expect(page.locator(".band").first.locator(".run")).to_have_class(["run passing"])
                go(page, f"{place}?span=1&until={until}")
                expect(page.locator(".band .run.unseen").first).to_contain_text(why)
                expect(page.locator(".run:not(.unseen)")).to_have_count(0)

        go(page, "services/web")
        expect(page.locator("main")).to_contain_text("This agent's journal begins at")
        refusal = {"status": 503, "content_type": "text/plain", "body": "no"}
        page.route(re.compile("bruit/history"), lambda route: route.fulfill(**refusal))
        expect(card(page, "Timeline")).to_contain_text("Cannot tell: no")
        expect(page.locator(".band")).to_have_count(0)


def test_a_service_is_down_only_without_any_instance_and_maintenance_is_no_failure(lab: Any, browser: Any) -> None:
    node = Node(lab)
    for name in "abcd":
        node.register("web", ID=name, Check=CHECK)
    for name in "ab":  # both within one column of a band
        report(node, name, "critical", "<b>refused")
        time.sleep(0.01)
        report(node, name, "passing", "ok")
    node.put("bruit/maintenance?node=alpha&id=c&reason=leak")
    with tab(browser) as page:
        page.goto(node.url + "/#/services/web")
        whole = page.locator(".lane", has=page.locator("strong"))
        expect(whole.locator(".summary")).to_contain_text("degraded")
        expect(whole.locator(".run.down")).to_have_count(0)
        expect(lines(page, "<b>refused")).to_have_count(2)
        expect(page.locator(".lane", has_text="c on alpha").locator(".summary")).to_contain_text("in maintenance")
        for _ in range(8):
            for status in "critical", "passing":
                report(node, "d", status, "")
                becomes(lambda wanted=status: len(node.instances("web?passing")) == 2 + (wanted == "passing"), True)
        expect(page.locator(".lane", has_text="d on alpha").locator(".summary")).to_contain_text("flapping")
        expect(lines(page, "times")).to_have_count(2)
        for name in "abd":
            report(node, name, "critical", "")
        expect(whole.locator(".run.down")).to_have_count(1)

        # The end of this maintenance does not name the service, which has no instance then.
        node.register("db")
        becomes(lambda: node.instances("db"), ["db"])
        node.put("agent/maintenance?enable=true")
        becomes(lambda: node.instances("db?passing"), [])
        time.sleep(0.01)
        node.put("agent/service/deregister/db")
        becomes(lambda: node.instances("db"), [])
        node.put("agent/maintenance?enable=false")
        becomes(lambda: len(entries(node, "kind=service", "maintenance-ended")), 1)
        node.register("db")
        visit(page, "services", "db")
        expect(lines(page, "was registered")).to_have_count(2)
        expect(whole.locator(".summary")).to_have_text(re.compile(r"^in maintenance for \d+\ss$"))


def test_a_key_names_its_writer_and_no_flood_hides_its_delete(lab: Any, browser: Any) -> None:
    alpha = Node(lab)
    beta = Node(lab, "beta", join=alpha)
    put_key(beta, "app/config", "secret")
    with tab(browser, allowed="status of 404") as page:
        page.goto(alpha.url + "/#/keys/app%2Fconfig")
        expect(card(page, "Value")).to_contain_text(re.compile("written at .* by beta"))
        beta.request("DELETE", "kv/app/config").expect(200)
        expect(page.locator("main li")).to_contain_text(["was deleted by beta", "was written by beta"])
        expect(page.locator(".mark.delete")).to_have_count(1)
        press(lines(page, "was deleted"), "Who?")
        expect(lines(page, "was deleted")).to_contain_text("(no token, client 127.")
        assert "secret" not in card(page, "Changes in this period").inner_html()

        page.goto("about:blank")
        client = alpha.rpc()
        for i in range(1500):
            client.call("kv-put", {"Key": f"tmp/{i}".encode(), "Value": b"", "Ack": 1}, has_answer=True)
        page.goto(alpha.url + "/#/timeline")
        expect(lines(page, "app/config was deleted by beta")).to_have_count(1)
        expect(page.locator("main")).to_contain_text(re.compile(r"Some changes before \S+ are forgotten"))
        expect(page.locator("main")).to_contain_text(re.compile(r"(1,\d|[6-9])\d\d more like this"))  # beyond one page
        page.get_by_role("searchbox").fill("app/con")
        expect(card(page, "Timeline")).to_contain_text("app/config was deleted")


def test_any_page_sets_and_ends_the_mark_of_any_instance(lab: Any, browser: Any) -> None:
    alpha = Node(lab)
    beta = Node(lab, "beta", join=alpha, tags={"zone": "b"})
    beta.register("web", ID="one")
    alpha.put("catalog/register", {"Node": "rds", "Address": "192.0.2.1", "Service": {"ID": "two", "Service": "web"}})
    with tab(browser, allowed="status of 409") as page:
        one, two = (page.locator("tr", has=page.get_by_text(name, exact=True)) for name in ("one", "two"))
        page.goto(alpha.url + "/#/services/web")
        press(one, "Start maintenance")
        page.get_by_label("Reason").fill("<b>leak & more")
        page.get_by_label("Duration").select_option("2 hours")
        submit(page)
        becomes(lambda: beta.instances("web?passing"), ["two"])
        expect(one).to_contain_text(re.compile(r"<b>leak & more.*Set at \d\d:.* by alpha, ends in 1\d\d minutes"))

        press(two, "Start maintenance")
        page.locator("#submit:enabled").press("Enter")
        expect(page.locator("dialog .conflict")).to_contain_text("healthy instance")
        expect(page.locator("#submit")).to_be_disabled()
        assert alpha.instances("web?passing") == ["two"]
        press(page, "Go on anyway")
        submit(page)
        becomes(lambda: beta.instances("web?passing"), [])

        page.goto(beta.url + "/#/services/web")
        press(two, "End maintenance")
        submit(page)
        becomes(lambda: alpha.instances("web?passing"), ["two"])

        alpha.put("bruit/maintenance?tag=zone=b&reason=power&force")
        beta.put("agent/service/maintenance/one?enable=true&reason=mine")
        expect(one).to_contain_text(re.compile("node is in maintenance: power.*Local maintenance: mine.*leak"))
        for verb in "End local maintenance", "End maintenance":
            assert alpha.instances("web?passing") == ["two"]
            press(one, verb)
            submit(page)
        visit(page, "members", "beta")
        expect(card(page, "Member")).to_contain_text("Maintenance of zone=b: power")
        page.locator(".brand").click()
        expect(card(page, "Maintenance").locator(".hold")).to_have_text([re.compile("All members with zone=b")])
        press(card(page, "Maintenance"), "End maintenance")
        submit(page)
        becomes(lambda: alpha.instances("web?passing"), ["one", "two"])


if __name__ == "__main__":
    sys.exit(main(globals(), *sys.argv[1:]) if len(sys.argv) in (2, 3) else __doc__)
