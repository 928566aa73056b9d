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

    page.click("#share")
    expect(page).to_have_url(re.compile("#v1"))
    page.click("#undo")
    expect(page.locator("#truth")).to_contain_text("partitioned")
    go_to(page, 0)
    expect(page.locator("#up")).to_have_text("12 of 12")
    page.goto(FILE_URL + "#" + page.url.split("#")[1])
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
    expect(page.locator("#clock")).to_have_text("1.00 s")
    count = page.locator("#lessons a").count() - 1
    assert count >= 11
    for number in range(1, count + 1):
        page.locator("#lessons a").nth(number).press("Enter")
        expect(page.locator("#lesson-number")).to_have_text(f"Lesson {number} of {count}")
        page.locator("#steps button").last.press("Enter")
        expect(page.locator("#steps b").last).to_have_text(re.compile(r"^\d|^no result$"))
        assert page.evaluate("document.documentElement.scrollWidth") <= 400, f"lesson {number} is too wide"
    page.locator("#steps button").nth(1).press("Enter")  # the last lesson asks about its second step
    result = page.locator("#steps b").nth(1)
    expect(result).to_have_text(re.compile(r"^\d"))
    for answer, verdict in (("1", "No, more"), (result.text_content().split()[0], "Right")):
        page.fill("#answer", answer)
        page.press("#answer", "Enter")
        expect(page.locator("#verdict")).to_contain_text(verdict)


def main():
    with file_server() as url, chromium() as browser, tab(browser) as page:
        test_a_story_has_the_hash_of_bruit_sim(page, url)
        test_mistakes_get_a_sentence(page)
        test_lessons_on_a_dark_phone_by_keyboard_without_motion(page)
    print("story, mistakes and lessons")


if __name__ == "__main__":
    main()
