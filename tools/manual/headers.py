"""Turns a public header into a page of the site: its comments become text, and its declarations code."""
import re
import textwrap
from collections.abc import Iterator

COMMENT = re.compile(r"/\*.*?\*/", re.DOTALL)
MARKUP = re.compile(r"(`[^`]*`|<bruit/\w+\.h>|docs/[\w/-]+\.md|\*\*\w[\w .,']*\*\*|\*[a-z]+\*)")
SECTION = re.compile(r"/\* -{3,} *(.*?)[ -]*\*/")
# The include guard and the lines for C++ tell a reader nothing.
FRAME = re.compile(r"^#ifdef __cplusplus\n.*\n#endif\n|^#ifndef (\w+_H)\n#define \1\n|^#endif.*\n\Z", re.MULTILINE)
NAMED = re.compile(r"^(?:BRUIT_API|static inline) [^;(]*?(\w+)(?:\(|\[\];|;)|^((?:struct|enum) \w+) \{"
                   r"|^typedef [^;(]*(?:\(\*(\w+)\)|\b(\w+);)", re.MULTILINE)
NAMES_MAX = 4   # in one heading


def escape(text: str) -> str:
    """Markdown that shows the text as it is, but for its code and emphasis, and with links to headers and pages."""
    parts = MARKUP.split(text)
    for index, part in enumerate(parts):
        if index % 2 == 0:
            parts[index] = re.sub(r"([\\*_\[\]#])", r"\\\1", part).replace("&", "&amp;").replace("<", "&lt;")
        elif part.startswith("<"):
            parts[index] = f"[`{part}`]({part.removeprefix('<bruit/').removesuffix('.h>')}.md)"
        elif part.startswith("docs/"):
            parts[index] = f"[{part}](../../{part.removeprefix('docs/')})"
    return "".join(parts)


def comment_text(comment: str) -> str:
    """Indented lines of a comment are tables or examples, and keep their layout."""
    lines = [re.sub(r"^ \*(?: |$)", "", line).rstrip() for line in comment[2:-2].strip(" ").splitlines()]
    parts = re.split(r"((?:^ +\S.*\n)+)", "\n".join(lines).strip("\n") + "\n", flags=re.MULTILINE)
    return "\n".join(f"```text\n{textwrap.dedent(part)}```\n" if index % 2 else escape(part)
                     for index, part in enumerate(parts))


def split_entries(text: str) -> Iterator[tuple[str, str]]:
    """Each comment at the margin with the code up to the next one, or up to an empty line outside braces."""
    for piece in re.split(r"^(?=/\*)|\n\n(?=[^\s/])", text, flags=re.MULTILINE):
        opening = COMMENT.match(piece)
        comment = opening[0] if opening else ""
        yield comment, piece[len(comment):].strip("\n")


def header_page(name: str, text: str) -> str:
    page = [f"# `<bruit/{name}>`\n"]
    for comment, code in split_entries(FRAME.sub("", text)):
        section = SECTION.fullmatch(comment)
        if section:
            page.append(f"## {escape(section[1][:1].upper() + section[1][1:])}\n")
        names = [next(filter(None, groups)) for groups in NAMED.findall(code)]
        if 0 < len(names) <= NAMES_MAX:
            page.append("### " + ", ".join(f"`{found}`" for found in names) + "\n")
        if comment and not section:
            page.append(comment_text(comment))
        if code.strip():
            page.append(f"```c\n{code}\n```\n")
    return "\n".join(page)
