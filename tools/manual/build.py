"""Builds the manual as a site in build/site, which works from any file server and from the disk.

It fails if a link is broken, if docs/README.md lacks a page, or if the site would load anything from the network.
It warns if a page of the guide or a release in the changelog is too long.
MkDocs is installed into build/site-tools.
"""
import argparse
import json
import re
import shutil
import subprocess
import sys

from lengths import length_warnings
from links import broken_links
from pages import ROOT, copy_pages, navigation

PYTHON_TOOLS = ["mkdocs==1.6.1", "mkdocs-material==9.8.4", "Markdown==3.11.5", "pymdown-extensions==14.1.1",
                "Pygments==3.0.0"]
JAVASCRIPT_TOOL = "iframe-worker@1.0.4"
TOOLS = ROOT / "build/site-tools"
SOURCE = ROOT / "build/site-source"
SITE = ROOT / "build/site"


def install_tools() -> None:
    stamp = TOOLS / " ".join([*PYTHON_TOOLS, JAVASCRIPT_TOOL])
    if stamp.exists():
        return
    subprocess.run([sys.executable, "-m", "venv", TOOLS], check=True)
    subprocess.run([str(TOOLS / "bin/pip"), "install", "--quiet", "--no-compile", "--disable-pip-version-check",
                    *PYTHON_TOOLS], check=True)
    subprocess.run(["npm", "install", "--silent", "--no-audit", "--no-fund", "--ignore-scripts",
                    "--prefix", str(TOOLS), JAVASCRIPT_TOOL], check=True)
    stamp.touch()


def version() -> str:
    found = re.search(r'#define BRUIT_VERSION_STRING "(.+)"', (ROOT / "include/bruit/version.h").read_text())
    assert found, "version.h has no BRUIT_VERSION_STRING"
    return found[1]


def gather_sources() -> None:
    shutil.rmtree(SOURCE, ignore_errors=True)
    pages = SOURCE / "pages"
    copy_pages(pages)
    shutil.copytree(ROOT / "build/web", pages / "simulator/page")
    (pages / "assets").mkdir()
    shutil.copy(ROOT / "tools/manual/style.css", pages / "assets")
    shutil.copy(TOOLS / "node_modules/iframe-worker/shim/index.js", pages / "assets/iframe-worker.js")
    shutil.copy(TOOLS / "node_modules/iframe-worker/LICENSE", pages / "assets/iframe-worker.LICENSE")
    settings = {"site_name": f"bruit {version()}", "nav": navigation(),
                "not_in_nav": "/source/\n/spec/\n/internals/decisions/"}
    (SOURCE / "navigation.yml").write_text(json.dumps(settings))


def check_offline() -> None:
    remote = re.compile(r"<(?:script|link|img|iframe)\b[^>]*\b(?:src|href)=[\"']?(?:https?:)?//[^>]*>")
    for page in SITE.rglob("*.html"):
        found = remote.search(page.read_text())
        if found:
            sys.exit(f"{page.relative_to(ROOT)} loads from the network: {found[0]}")


def check_search() -> None:
    """The exact rules use the guide's words more often than the guide does, so they would bury it in the results."""
    for entry in json.loads((SITE / "search/search_index.json").read_text())["docs"]:
        if entry["location"].startswith("spec/"):
            sys.exit(f"The search finds {entry['location']}, which belongs to the specification.")


def check_markdown() -> None:
    for warning in length_warnings(ROOT):
        print(warning, file=sys.stderr)
    broken = broken_links(ROOT)
    if broken:
        sys.exit("\n".join(broken))


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/site", description=__doc__)
    parser.add_argument("--keep-web", action="store_true", help="take the simulator in build/web as it is")
    parser.add_argument("--links", action="store_true",
                        help="only check the links, anchors and lengths of the Markdown files; build nothing")
    options = parser.parse_args()
    check_markdown()
    if options.links:
        print("No link is broken.")
        return
    if not options.keep_web or not (ROOT / "build/web").exists():
        subprocess.run(["sh", "tools/web"], cwd=ROOT, check=True)
    if not shutil.which("npm"):
        sys.exit("The site needs npm and Python's venv: on Debian, apt install npm python3-venv.")
    install_tools()
    gather_sources()
    subprocess.run([TOOLS / "bin/mkdocs", "build"], cwd=ROOT, check=True)
    check_offline()
    check_search()
    print("open build/site/index.html")


if __name__ == "__main__":
    try:
        main()
    except subprocess.CalledProcessError as error:
        sys.exit(error.returncode)
