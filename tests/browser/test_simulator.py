"""The page "see gossip" in Chromium, as a reader uses it. Needs `sh tools/web`, and build/release or $BRUIT_SIM."""
import contextlib
import functools
import http.server
import os
import random
import re
import subprocess
import threading
from pathlib import Path

from browser import chromium, expect, tab

ROOT = Path(__file__).resolve().parents[2]
FOLDER = ROOT / "build" / "web"
FILE_URL = (FOLDER / "index.html").as_uri()
BRUIT_SIM = os.environ.get("BRUIT_SIM", ROOT / "build" / "release" / "bruit-sim")


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


@contextlib.contextmanager
def file_server():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(QuietHandler, directory=FOLDER)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/"
        finally:
            server.shutdown()


def go_to(page, seconds):
    page.locator("#time").fill(f"{seconds:g}")
    expect(page.locator("#clock")).to_have_text(f"{seconds:.2f} s")
    expect(page.locator("#play")).to_have_text("Play")


def choose_tool(page, name):
    page.locator("#tools").get_by_text(name).click()


def click_n0(page):
    stage = page.locator("#stage")
    stage.click(position={"x": stage.bounding_box()["width"] / 2, "y": 50})


def copied_link(page):
    page.context.grant_permissions(["clipboard-read", "clipboard-write"])
    page.click("#share")
    expect(page.locator("#note")).to_contain_text("The link is copied")
    return page.evaluate("navigator.clipboard.readText()")


def test_a_story_has_the_hash_of_bruit_sim(page, url):
    """Start, kill, detect, cut, heal. The victim and the moment of its death differ from run to run."""
    victim = random.choice([1, 2, 3, 4, 5, 6, 8, 9, 10, 11])
    page.goto(url)
    expect(page.locator("#messages")).to_have_text(re.compile("[1-9]"))     # it plays by itself
    page.locator("#subject").select_option(f"n{victim}")
    go_to(page, random.randrange(1, 20) / 20)
    page.locator("#stage").press("Enter")
    expect(page.locator("#up")).to_have_text("11 of 12")
    print(page.locator("#scenario").input_value())
    go_to(page, 18)
    expect(page.locator("#belief")).to_have_text("dead")
    expect(page.locator("#evidence")).to_contain_text(re.compile(f"suspects n{victim}.*declare[sd] n{victim} dead"))
    expect(page.locator("#beliefs .dead")).to_have_count(11)

    choose_tool(page, "Partition")
    click_n0(page)
    go_to(page, 21)
    expect(page.locator("#truth")).to_contain_text("n0 is running and partitioned")
    expect(page.locator("#beliefs .suspect").first).to_be_visible()
    click_n0(page)
    go_to(page, 30)
    expect(page.locator("#truth")).to_have_text("In truth, n0 is running. It is alive to 10 of the others.")

    page.get_by_text("Scenario", exact=True).click()
    with page.expect_download() as download:
        page.click("#download")
    output = subprocess.run([BRUIT_SIM, "run", download.value.path()], capture_output=True, text=True, check=True)
    native_hash = re.search(r"Trace hash (\w+)", output.stdout)[1]
    expect(page.locator("#hash")).to_have_text(native_hash)

    link = copied_link(page)
    page.click("#undo")
    expect(page.locator("#truth")).to_contain_text("partitioned")
    go_to(page, 0)
    expect(page.locator("#up")).to_have_text("12 of 12")
    page.goto(FILE_URL + "#" + link.split("#")[1])
    expect(page.locator("#hash")).to_have_text(native_hash)


def test_mistakes_get_a_sentence(page):
    page.emulate_media(reduced_motion="reduce")
    for fragment, sentence in (("v1.abc.def", "damaged"), ("x" * 60000, "too long"), ("lesson=99", "no lesson 99")):
        page.goto(f"{FILE_URL}#{fragment}")
        expect(page.locator("#problem")).to_contain_text(sentence)
        expect(page.locator("#problem")).to_be_visible()
    page.get_by_text("Scenario", exact=True).click()
    page.fill("#scenario", "nodes 3\nat 1s <b>kill</b> n1")
    page.click("#run")
    expect(page.locator("#problem")).to_contain_text(re.compile("line 2: .*<b>kill</b>"))
    expect(page.locator("#up")).to_have_text("12 of 12")
    expect(page.locator("#scenario")).to_have_value(re.compile("<b>"))


def test_lessons_on_a_dark_phone_by_keyboard_without_motion(page):
    page.emulate_media(reduced_motion="reduce", color_scheme="dark")
    page.set_viewport_size({"width": 400, "height": 800})
    page.goto(FILE_URL)
    expect(page.locator("#clock")).to_have_text("0.00 s")
    expect(page.locator("#play")).to_have_text("Play")
    expect(page.locator("body")).to_have_css("background-color", "rgb(17, 20, 26)")
    for key in ("ArrowLeft", "Enter", "n"):
        page.locator("#stage").press(key)
    expect(page.locator("#truth")).to_contain_text("n11 is down")
    expect(page.locator("#clock")).to_have_text("0.20 s")
    count = page.locator("#lessons a").count() - 1
    assert count >= 15
    for number in range(1, count + 1):
        page.locator("#lessons a").nth(number).press("Enter")
        expect(page.locator("#lesson-number")).to_have_text(f"Lesson {number} of {count}")
        page.locator("#steps button").last.press("Enter")
        expect(page.locator("#steps b").last).to_have_text(re.compile(r"^\d|^nobody accused$"))
        expect(page.locator("#message")).to_have_attribute("aria-busy", "false")
        assert page.locator("#speed").input_value(), f"lesson {number} has a blank speed"
        assert page.evaluate("document.documentElement.scrollWidth") <= 400, f"lesson {number} is too wide"
    page.locator("#steps button").nth(2).press("Enter")  # the last lesson asks about its third step
    result = page.locator("#steps b").nth(2)
    expect(result).to_have_text(re.compile(r"^\d"))
    for answer, verdict in (("1", "No, more"), (result.text_content().split()[0], "Right")):
        page.fill("#answer", answer)
        page.press("#answer", "Enter")
        expect(page.locator("#verdict")).to_contain_text(verdict)


def run_step(page, lesson, step):
    page.goto("about:blank")
    page.goto(f"{FILE_URL}#lesson={lesson}")
    page.locator("#steps button").nth(step - 1).click()
    expect(page.locator("#steps b").nth(step - 1)).to_have_text(re.compile(r"\w"))


def cells_of(page, body):
    return [row.locator("th, td").all_text_contents() for row in page.locator(f"{body} tr").all()]


def opened_message(page):
    """Its bytes, and the lines of its contents."""
    expect(page.locator("#message-fate")).to_contain_text("sends it")
    return (bytes.fromhex(page.locator("#message-bytes").text_content()),
            page.locator("#message-parts li").all_text_contents())


def drop_and_run_natively(page):
    """Returns the bytes and the contents that bruit-sim finds in the datagram which the page's new line drops."""
    page.locator("#drop").press("Enter")
    expect(page.locator("#message-fate")).to_contain_text("You have dropped it")
    expect(page.locator("#hash")).to_have_text(re.compile("^[0-9a-f]{16}$"))
    page.get_by_text("Scenario", exact=True).press("Enter")
    with page.expect_download() as download:
        page.locator("#download").press("Enter")
    output = subprocess.run([BRUIT_SIM, "run", "--trace", download.value.path()], capture_output=True, text=True,
                            check=True).stdout
    expect(page.locator("#hash")).to_have_text(re.search(r"Trace hash (\w+)", output)[1])
    return bytes.fromhex(re.search(r"drop: .* bytes (\w+)", output)[1]), re.findall(r"drop:   (.*)", output)


def test_a_clicked_message_is_opened_and_dropped(page):
    """n0 tells one member in the first round. Without that message, nobody has heard after it."""
    page.set_viewport_size({"width": 1400, "height": 900})
    run_step(page, 1, 1)
    go_to(page, 1)
    expect(page.locator("#heard")).to_have_text("2")
    box = page.locator("#stage").bounding_box()
    for x in range(-40, 41, 8):     # the only arrow leaves n0, at the top, in some direction
        page.mouse.move(box["x"] + box["width"] / 2 + x, box["y"] + 84)
        if page.locator("#stage").evaluate("stage => stage.style.cursor") == "zoom-in":
            break
    page.mouse.down()
    page.mouse.up()
    datagram, parts = opened_message(page)
    assert parts == ["user event: rumour, Lamport time 1"]
    assert b"\xa4Name\xa6rumour" in datagram
    assert cells_of(page, "#merge-rows") == [["event", "–", "rumour", "rumour", "new rumour"]]
    assert drop_and_run_natively(page) == (datagram, parts)
    expect(page.locator("#heard")).to_have_text("1")

    link = copied_link(page)
    page.click("#undo")
    expect(page.locator("#heard")).to_have_text("2")
    expect(page.locator("#merge-rows")).to_contain_text("new rumour")
    page.goto("about:blank")
    page.goto(link)
    expect(page.locator("#message-fate")).to_contain_text("You have dropped it")
    expect(page.locator("#heard")).to_have_text("1")


def test_heartbeat_tables_merge_by_keyboard_on_a_phone(page):
    page.set_viewport_size({"width": 400, "height": 800})
    run_step(page, 13, 2)
    datagram, parts = opened_message(page)
    assert [[cell.replace("\xa0", "") for cell in row] for row in cells_of(page, "#merge-rows")[:2]] == [
        ["n0", "g1·27", "g1·28", "g1·28", "higher counter"], ["n1", "g1·17", "g1·16", "g1·17", "lower counter"]]
    assert bytes(int(counter) for counter in re.findall(r"n\d: (\d+)", parts[-1])) in datagram
    assert cells_of(page, "#counters")[3][:3] == ["n3", "28g1", "17g1"]
    assert drop_and_run_natively(page) == (datagram, parts)
    assert cells_of(page, "#counters")[3][:3] == ["n3", "27g1", "17g1"]

    page.locator("#message-close").press("Enter")
    expect(page.locator("#message")).to_be_hidden()
    page.keyboard.press("ArrowDown")    # in the list of messages, which has the focus now
    expect(page.locator("#message-fate")).to_contain_text("sends it at 30.31")
    page.locator("#message-close").press("Enter")
    page.locator("#stage").press("m")
    expect(page.locator("#message-fate")).to_contain_text("sends it at 29.")


def test_each_control_adds_a_curve_and_the_seeds_run(page):
    page.set_viewport_size({"width": 1400, "height": 900})
    run_step(page, 15, 2)
    titles = ["k = 2, N = 100"]
    for name, key, title in (("Members N", "ArrowLeft", "k = 2, N = 50"), ("Fan-out k", "ArrowRight", "k = 3, N = 50"),
                             ("Loss", "ArrowRight", "k = 3, N = 50, 10 % lost"),
                             ("Interval", "ArrowLeft", "k = 3, N = 50, every 0.5 s, 10 % lost")):
        page.locator("#lab").get_by_label(name).press(key)
        titles.append(title)
        expect(page.locator("#runs th")).to_contain_text(titles)
        expect(page.locator("#runs")).not_to_contain_text("…")
    expect(page.locator("#play")).to_have_text("Play")
    _, rounds, _, _, messages = cells_of(page, "#runs")[-1]
    assert (page.text_content("#round"), page.text_content("#messages")) == (rounds, messages)
    expect(page.locator("#up")).to_have_text("50 of 50")
    expect(page.locator("#round-length")).to_have_text("0.5 s")
    expect(page.locator("#scenario")).to_have_value(re.compile("gossip_nodes 3.*loss 10%", re.DOTALL))

    without_band = page.locator("#plot").screenshot()
    page.locator("#seeds").press("Enter")
    expect(page.locator("#seeds-done")).to_have_text("100 of 100")
    expect(page.locator("#surveys")).to_contain_text(re.compile(r"mean of 100 seeds.* mean field says \d"))
    assert page.locator("#plot").screenshot() != without_band

    page.locator("#lab").get_by_label("Members N").press("End")
    page.click("#seeds")
    expect(page.locator("#seeds-done")).to_have_text(re.compile(r"^[1-9]\d? of 100"))
    page.get_by_role("button", name="Stop").last.click()
    expect(page.locator("#seeds")).to_have_text("Run 100 seeds")


def test_the_playground_takes_each_parameter(page):
    page.goto(FILE_URL)
    page.select_option("#detector", "heartbeat")
    expect(page.locator("#interval")).to_have_value("1000")
    for name, value in (("size", "6"), ("loss", "5"), ("fanout", "1")):
        page.fill(f"#world [name={name}]", value)
    page.select_option("#interval", "2000")
    page.get_by_text("New cluster").click()
    expect(page.locator("#round-length")).to_have_text("2 s")
    expect(page.locator("#counters tr")).to_have_count(6)
    expect(page.locator("#scenario")).to_have_value(re.compile("loss 5%.*heartbeat_nodes 1", re.DOTALL))


def test_the_lessons_show_the_guide_on_real_systems(page):
    run_step(page, 10, 1)
    page.get_by_text("Which real systems do this?").click()
    markdown = (ROOT / "docs" / "simulator" / "real-systems.md").read_text()
    links = page.locator("#real a").evaluate_all("links => links.map((link) => link.getAttribute('href'))")
    assert links == re.findall(r"\]\((https://[^)]+)\)", markdown)
    text = page.locator("#real-text").text_content()
    assert "Cassandra" in text and not re.search(r"[*`|#]|\]\(|^- ", text, re.MULTILINE), "Markdown is left"
    lines = page.locator("#real code span").evaluate_all("words => words.map((word) => word.getClientRects().length)")
    assert set(lines) == {1}, "a line ends inside a word of a command"
    page.keyboard.press("Escape")
    expect(page.locator("#real")).to_be_hidden()


def test_the_controls_show_the_run_of_a_link(page):
    run_step(page, 15, 4)
    link, values = copied_link(page), page.locator("#lab-controls b")
    page.goto("about:blank")
    page.goto(link)
    expect(values).to_have_text(["4", "1 s", "50 %", "100"])
    page.locator("#lessons a").nth(15).click()
    expect(values).to_have_text(["1", "1 s", "0 %", "100"])
    page.go_back()
    expect(values).to_have_text(["4", "1 s", "50 %", "100"])
    page.click("#seeds")
    expect(page.locator("#surveys")).to_contain_text(re.compile(r"k.=.4, N.=.100, 50.% lost"))


def test_status_and_caption_follow_the_run(page):
    run_step(page, 13, 1)
    spoken, note = page.locator("#spoken"), page.locator("#note")
    expect(spoken).to_have_text("In truth, n3 is running. It is alive to 4 of the others.")
    choose_tool(page, "Kill")
    page.locator("#stage").press("Enter")
    expect(spoken).to_contain_text("n3 is down")
    page.locator("#steps button").nth(1).click()
    opened_message(page)
    page.click("#rewind")
    expect(note).to_have_text("")
    expect(page.locator("#message")).to_be_hidden()
    page.click("#share")
    expect(note).to_contain_text("The link")
    expect(note).to_have_text("")

    run_step(page, 15, 3)
    for name, key in (("Fan-out k", "End"), ("Members N", "Home")):
        page.locator("#lab").get_by_label(name).press(key)
    page.click("#seeds")
    expect(page.locator("#seeds-done")).to_have_text("100 of 100")
    expect(page.locator("#surveys")).to_contain_text("Each took 2 rounds")


def main():
    with file_server() as url, chromium() as browser, tab(browser) as page:
        test_a_story_has_the_hash_of_bruit_sim(page, url)
        test_mistakes_get_a_sentence(page)
        test_lessons_on_a_dark_phone_by_keyboard_without_motion(page)
        test_a_clicked_message_is_opened_and_dropped(page)
        test_heartbeat_tables_merge_by_keyboard_on_a_phone(page)
        test_each_control_adds_a_curve_and_the_seeds_run(page)
        test_the_playground_takes_each_parameter(page)
        test_the_lessons_show_the_guide_on_real_systems(page)
        test_the_controls_show_the_run_of_a_link(page)
        test_status_and_caption_follow_the_run(page)
    print("story, mistakes, lessons, messages, controls and seeds")


if __name__ == "__main__":
    main()
