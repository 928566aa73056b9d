"""Drives the system's Chromium through Playwright, which is installed into build/ at the first use.

    with chromium() as browser, tab(browser, viewport={"width": 400, "height": 800}) as page:
        page.goto(url)
        expect(page.get_by_role("heading")).to_have_text("bruit")

$BRUIT_CHROMIUM names the browser if it is not in PATH. Without a browser, the import ends the program with the exit
code 77, or in CI with 1.
"""
import contextlib
import importlib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

PLAYWRIGHT_VERSION = "1.66.1"
PACKAGES = Path(__file__).resolve().parents[2] / "build" / f"playwright-{PLAYWRIGHT_VERSION}"
PATIENCE_MS = 90_000  # only ends a test that hangs
FLAGS = ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--no-proxy-server",
         "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*, EXCLUDE localhost"]
LOCAL_URL = re.compile(r"(file|data|blob|about):|http://(127[.0-9]+|localhost|\w+\.test)[:/]")


def find_chromium():
    for name in (os.environ.get("BRUIT_CHROMIUM"), "chromium", "chromium-browser", "google-chrome"):
        if name and shutil.which(name):
            return shutil.which(name)
    print("needs Chromium: run `sh tools/needs ci`, or set BRUIT_CHROMIUM")
    sys.exit(77 if os.environ.get("CI", "") in ("", "false", "0") else 1)


def import_playwright():
    if not (PACKAGES / "playwright").exists():
        subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--target", PACKAGES,
                        "--disable-pip-version-check", f"playwright=={PLAYWRIGHT_VERSION}"], check=True)
    sys.path.insert(0, str(PACKAGES))
    return importlib.import_module("playwright.sync_api")


CHROMIUM = find_chromium()
playwright = import_playwright()
expect = playwright.expect
expect.set_options(timeout=PATIENCE_MS)


@contextlib.contextmanager
def chromium():
    """A headless browser. Its start is costly, so the tests of a program should share one."""
    with playwright.sync_playwright() as driver:
        with contextlib.closing(driver.chromium.launch(executable_path=CHROMIUM, args=FLAGS)) as browser:
            yield browser


def resolving(browser, addresses):
    """Another browser, for which the names in `addresses` exist. They must end in .test."""
    rules = "".join(f"MAP {name} {address}, " for name, address in addresses.items())
    flags = [flag.replace("MAP *", rules + "MAP *") for flag in FLAGS]
    return contextlib.closing(browser.browser_type.launch(executable_path=CHROMIUM, args=flags))


@contextlib.contextmanager
def tab(browser, allowed=None, **options):
    """A page with its own storage; `options` are those of Playwright's new_context().

    The block fails if the page throws, asks for anything beyond this machine, or writes a line to the console that
    the regular expression `allowed` does not match.
    """
    complaints = []

    def note_message(message):
        if not (allowed and re.search(allowed, message.text)):
            complaints.append(f"console: {message.text} ({message.location['url']})")

    def note_request(request):
        if not LOCAL_URL.match(request.url):
            complaints.append(f"foreign request: {request.url}")

    with contextlib.closing(browser.new_context(**options)) as context:
        context.set_default_timeout(PATIENCE_MS)
        page = context.new_page()
        page.on("console", note_message)
        page.on("request", note_request)
        page.on("pageerror", lambda error: complaints.append(f"exception: {error.stack or error}"))
        try:
            yield page
        finally:
            assert not complaints, "\n".join(complaints)
