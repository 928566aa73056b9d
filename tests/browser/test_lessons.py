"""The lessons in Chromium keep the reader's place, and their figures agree. Arguments choose tests by a word.

Needs `sh tools/web`, and build/release or $BRUIT_SIM.
"""
import base64
import json
import re
import subprocess
import sys

from browser import chromium, expect, tab
from test_simulator import BRUIT_SIM, FILE_URL, choose_tool, click_n0, copied_link, go_to, opened_message, run_step

WIDE = {"width": 1400, "height": 900}


def address_of(**state):
    """A link as the page makes it: JSON in base64url, and its FNV-1a in base 36."""
    data = base64.urlsafe_b64encode(json.dumps(state).encode()).decode().rstrip("=")
    checksum, digits = 0x811C9DC5, ""
    for byte in data.encode():
        checksum = (checksum ^ byte) * 0x01000193 % 2**32
    while checksum:
        checksum, digit = divmod(checksum, 36)
        digits = "0123456789abcdefghijklmnopqrstuvwxyz"[digit] + digits
    return f"{FILE_URL}#v1.{data}.{digits}"


def wait_for_address(page, condition):
    """`condition` is JavaScript about `state`. After many inputs in a row, the page delays its next write."""
    page.wait_for_function("""() => {
        const data = location.hash.split(".")[1]?.replaceAll("-", "+").replaceAll("_", "/");
        const state = data && JSON.parse(atob(data));
        return state && (%s);
    }""" % condition)


def open_anew(page, url):
    page.goto("about:blank")
    page.goto(url)


def assert_comes_back(page, *selectors):
    """These elements are the same after Reload, after another lesson and Back, and after another site and Back."""
    expect(page.locator("#hash")).to_have_text(re.compile("^[0-9a-f]{16}$"))
    texts = {selector: page.text_content(selector) for selector in ("#hash", "#clock", *selectors)}

    def visit_lesson():
        page.locator("#lessons a").nth(3).click()
        expect(page.locator("#lesson-number")).to_contain_text("Lesson 3 ")
        page.go_back()

    def visit_site():
        page.goto("about:blank")
        page.go_back()

    for leave_and_return in (page.reload, visit_lesson, visit_site):
        leave_and_return()
        for selector, text in texts.items():
            expect(page.locator(selector)).to_have_text(text)


def slide(page, name, *keys):
    for key in keys:
        page.locator("#lab").get_by_label(name).press(key)


def run_seeds(page):
    page.click("#seeds")
    expect(page.locator("#seeds-done")).to_have_text("100 of 100")


def test_a_lesson_keeps_its_step_results_and_answer(page):
    run_step(page, 1, 1)
    page.locator("#steps button").nth(1).click()
    expect(page.locator("#steps b")).to_have_text(["8 rounds", "4 rounds", ""])
    page.fill("#answer", "4")
    page.press("#answer", "Enter")
    expect(page.locator("#verdict")).to_contain_text("Right")
    assert_comes_back(page, "#steps", "#steps [aria-current=true]", "#verdict", "#runs", "#note")
    expect(page.locator("#answer")).to_have_value("4")


def test_a_guess_stays_unchecked_and_a_closed_message_closed(page):
    run_step(page, 13, 2)
    opened_message(page)
    page.fill("#answer", "16")
    assert_comes_back(page, "#merge-rows", "#verdict")
    expect(page.locator("#answer")).to_have_value("16")
    page.click("#message-close")
    assert_comes_back(page)
    expect(page.locator("#message")).to_be_hidden()


def test_the_last_lesson_keeps_its_sliders_curves_and_seeds(page):
    run_step(page, 15, 2)
    slide(page, "Members N", "Home")
    expect(page.locator("#runs")).to_contain_text(re.compile(r"N.=.10\d+ s"))
    run_seeds(page)
    wait_for_address(page, "state.surveys?.[0].seeds === 100")
    plot = page.locator("#plot").evaluate("canvas => canvas.toDataURL()")
    assert_comes_back(page, "#lab-controls", "#runs", "#surveys", "#seeds-done", "#steps")
    assert page.locator("#plot").evaluate("canvas => canvas.toDataURL()") == plot


def test_the_playground_keeps_its_clicks_and_can_undo_them(page):
    page.goto(FILE_URL)
    go_to(page, 1)
    click_n0(page)
    go_to(page, 18)
    expect(page.locator("#belief")).to_have_text("dead")
    assert_comes_back(page, "#up", "#evidence")
    page.click("#undo")
    expect(page.locator("#up")).to_have_text("12 of 12")


def test_the_address_follows_a_run_that_plays(page):
    page.emulate_media(reduced_motion="no-preference")
    page.goto(FILE_URL)
    wait_for_address(page, "state.time > 0")
    expect(page.locator("#play")).to_have_text("Pause")


def test_a_dragged_slider_stays_within_the_browsers_limit(page):
    """Chromium ignores more than 200 changes of the address in 10 s, and says so on the console."""
    run_step(page, 1, 2)
    page.locator("#time").evaluate("""slider => {
        for (let move = 0; move <= 300; move++) {
            slider.value = move < 300 ? move % 2 : 3;
            slider.dispatchEvent(new Event("input"));
        }
    }""")
    wait_for_address(page, "state.time === 3e9")


def test_a_reload_after_a_copied_link_shows_the_present(page):
    run_step(page, 7, 1)
    link = copied_link(page)
    page.locator("#steps button").nth(2).click()
    expect(page.locator("#steps b").nth(2)).to_have_text("4 s as suspect")
    page.reload()
    expect(page.locator("#clock")).to_have_text("7.00 s")
    open_anew(page, link)
    expect(page.locator("#clock")).to_have_text("2.00 s")


def test_the_first_click_in_a_shared_run_only_inspects(page):
    page.goto(FILE_URL)
    go_to(page, 2)
    page.select_option("#subject", "n4")
    choose_tool(page, "Tell")
    scenario = page.input_value("#scenario")
    open_anew(page, copied_link(page))
    expect(page.locator("#clock")).to_have_text("2.00 s")
    click_n0(page)
    expect(page.locator("#truth")).to_contain_text("n0 is running")
    assert page.input_value("#scenario") == scenario
    expect(page.locator("#tool-inspect")).to_be_checked()


def test_a_link_needs_only_a_run_and_its_text_stays_text(page):
    run = {"scenario": "nodes 5\nat 1s kill n3\n", "time": 2 * 10**9, "lesson": 1, "subject": 3, "observer": 0}
    page.goto(address_of(**run))
    expect(page.locator("#up")).to_have_text("4 of 5")
    open_anew(page, address_of(**run, results=["<img src=x>"], step=9, answer="<b>", isChecked=True))
    expect(page.locator("#steps b").first).to_have_text("<img src=x>")
    expect(page.locator("#problem")).to_be_hidden()

    damaged = address_of(**run, runs=[{}])
    open_anew(page, damaged)
    expect(page.locator("#problem")).to_contain_text("damaged")
    expect(page.locator("#up")).to_have_text("12 of 12")
    assert page.evaluate("location.href") == damaged
    page.click("#next")
    wait_for_address(page, "state.lesson === 0")


def test_next_leads_to_the_top_of_the_new_lesson(page):
    page.set_viewport_size({"width": 400, "height": 800})
    for lesson, title in ((1, "Push, pull, or both"), (15, "A cluster without a leader")):
        open_anew(page, f"{FILE_URL}#lesson={lesson}")
        page.get_by_role("link", name="Next:").press("Enter")
        heading = page.get_by_role("heading", name=title)
        expect(heading).to_be_focused()
        expect(heading).to_be_in_viewport(ratio=1)


def settings_of(page):
    return page.locator("#world").evaluate("form => Object.fromEntries(new FormData(form))")


def test_a_link_of_the_playground_shows_its_settings_and_speed(page):
    page.goto(FILE_URL)
    page.select_option("#detector", "heartbeat")
    for name, value in (("size", "6"), ("loss", "5"), ("fanout", "1"), ("seed", "42")):
        page.fill(f"#world [name={name}]", value)
    page.select_option("#interval", "2000")
    page.get_by_text("New cluster").click()
    page.select_option("#speed", "5")
    settings = settings_of(page)
    open_anew(page, copied_link(page))
    expect(page.locator("#up")).to_have_text("6 of 6")
    assert settings_of(page) == settings
    expect(page.locator("#speed")).to_have_value("5")


def test_another_detector_keeps_a_chosen_fanout(page):
    page.goto(FILE_URL)
    expect(page.locator("#up")).to_have_text("12 of 12")
    page.fill("#world [name=fanout]", "5")
    for detector, interval in (("heartbeat", "1000"), ("swim", "200")):
        page.select_option("#detector", detector)
        expect(page.locator("#interval")).to_have_value(interval)
        assert settings_of(page)["fanout"] == "5"


def test_the_partitioned_members_of_a_topic_wait_two_seconds(page):
    run_step(page, 12, 4)
    assert 1500 < int(page.locator("#steps b").nth(3).text_content().split()[0].replace(",", "")) < 2500


def test_a_member_that_is_alive_again_has_evidence_for_it(page):
    run_step(page, 6, 3)
    expect(page.locator("#belief")).to_have_text("alive")
    expect(page.locator("#evidence li")).to_contain_text(["It declares n3 dead", "believes it alive again"])


def test_the_table_of_rounds_says_when_it_is_cut(page):
    run_step(page, 15, 1)
    expect(page.locator("#spread tr")).to_have_count(12)
    expect(page.locator("#spread-card")).not_to_contain_text("only the first")
    slide(page, "Interval", "Home")
    expect(page.locator("#spread-card")).to_contain_text("only the first 12 rounds")


def test_the_cells_of_the_heartbeat_table_hold_their_text_on_a_small_phone(page):
    run_step(page, 6, 1)
    expect(page.locator("#counters tr")).to_have_count(8)
    for width in (320, 400, 480):
        page.set_viewport_size({"width": width, "height": 640})
        spills = page.locator("#counters td").evaluate_all("cells => cells.map((c) => c.scrollWidth - c.clientWidth)")
        assert max(spills) == 0, width
        assert page.evaluate("document.documentElement.scrollWidth") <= width


def test_the_last_lesson_names_each_figure_that_differs_and_why(page):
    run_step(page, 15, 2)
    text = " ".join(page.text_content("#lesson-text").split())
    run_seeds(page)
    words = page.text_content("#command").split()[2:]
    output = subprocess.run([BRUIT_SIM, *words], capture_output=True, text=True, check=True).stdout
    theory, totals = (line.split() for line in output.splitlines() if re.match(r" *push k=2 +\d", line))
    messages = page.locator("#surveys td").last.text_content()
    assert f"bruit averages {messages} messages, and the command {totals[-3]}." in text
    expect(page.locator("#surveys")).to_contain_text(f"the mean field says {theory[-3]}.")

    slide(page, "Interval", "Home")
    run_seeds(page)
    figures = re.search(r"took (\d+ to \d+) rounds; the mean field says (\d+)",
                        page.locator("#surveys th").last.text_content())
    assert f"bruit needs {figures[1]} rounds, and the mean field {figures[2]}." in text
    expect(page.locator("#lab").get_by_text("fixed neighbour")).to_be_visible()


def choose_message(page, name):
    option = page.locator("#message-choice option").filter(has_text=re.compile(name)).first
    page.select_option("#message-choice", option.get_attribute("value"))
    expect(page.locator("#message-fate")).to_contain_text(re.compile(f"sends it at {option.text_content()[:5]}"))
    expect(page.locator("#message")).to_have_attribute("aria-busy", "false")


def test_rows_that_the_receiver_does_not_merge_have_a_rule(page):
    for lesson, step, seconds, name, rule in ((14, 2, 33.95, "n4 → n3, over TCP", "only a check"),
                                              (2, 1, 2.5, r"^2\.010 s: n25 → n14", "other checksum")):
        run_step(page, lesson, step)
        go_to(page, seconds)
        choose_message(page, name)
        expect(page.locator("#merge-rules")).to_contain_text(f"{rule}: The")
        expect(page.locator("#merge-rules")).not_to_contain_text("does not tell why")


def test_a_window_without_room_keeps_the_run(page):
    run_step(page, 15, 3)
    page.set_viewport_size({"width": 1, "height": 1})
    page.wait_for_function("document.getElementById('stage').width === 0")
    page.set_viewport_size(WIDE)
    page.wait_for_function("document.getElementById('stage').width > 0")
    expect(page.locator("#problem")).to_be_hidden()
    wait_for_address(page, "state.step === 2")


def main():
    tests = [test for name, test in globals().items()
             if name.startswith("test_") and all(word in name for word in sys.argv[1:])]
    with chromium() as browser:
        for test in tests:
            with tab(browser, viewport=WIDE, reduced_motion="reduce") as page:
                test(page)
            print(test.__name__, flush=True)


if __name__ == "__main__":
    main()
