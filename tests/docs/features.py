#!/usr/bin/env python3
"""Checks the tables of features.md, http.md and rpc.md in docs/reference against the sources. It needs no build."""
import ast
import re
import unittest
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = (ROOT / "docs/reference/features.md").read_text()
TYPE_PARAMETERS = re.compile(r"\b((?:def|class) \w+)\[.*?\]")  # Python 3.11 cannot parse them
GAP = re.compile(r"no \((\d+)\)")


def read(pattern: str) -> str:
    return "\n".join(path.read_text() for path in sorted(ROOT.glob(pattern)) if not path.name.endswith("_test.go"))


def names_in_header(text: str, prefix: str) -> set[str]:
    """Functions, modules, and the fields of structs as `struct.field`."""
    text = re.sub(r"/\*.*?\*/", "", text, flags=re.DOTALL)
    names = set(re.findall(rf"BRUIT_API [^;(]*?\b{prefix}(\w+)[(;]", text))
    for struct, body in re.findall(rf"^struct {prefix}(\w+) {{(.*?)^}};", text, re.DOTALL | re.MULTILINE):
        names |= {f"{struct}.{field}" for field in re.findall(r"(\w+)(?:;|\)\()", body)}
    return names


def python_names() -> set[str]:
    classes = {node.name: node for path in ROOT.glob("python/src/bruit/*.py")
               for node in ast.parse(TYPE_PARAMETERS.sub(r"\1", path.read_text())).body
               if isinstance(node, ast.ClassDef)}

    def parts_of(name: str) -> Iterator[str]:
        for base in classes[name].bases:
            if isinstance(base, ast.Name) and base.id in classes:
                yield from parts_of(base.id)
        for node in classes[name].body:
            if isinstance(node, ast.AnnAssign):
                yield ast.unparse(node.target)
            elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
                yield node.name
                for argument in node.args.args + node.args.kwonlyargs:
                    yield f"{node.name}.{argument.arg}".removeprefix("__init__.")

    # What Member has counts only if BlockingMember has it too.
    of_member = set(parts_of("Member")) & set(parts_of("BlockingMember"))
    of_others = {f"{name}.{part}" for name in classes if name != "Member" for part in parts_of(name)}
    return set(classes) | of_others | of_member | {f"Member.{part}" for part in of_member}


def go_names() -> set[str]:
    text = read("golang/bruit/*.go")
    names = set(re.findall(r"^type ([A-Z]\w*)", text, re.MULTILINE))
    for receiver, method in re.findall(r"^func \(\w+ \*?(\w+)\) ([A-Z]\w*)", text, re.MULTILINE):
        names.add(f"{receiver}.{method}".removeprefix("Member."))
    for struct, body in re.findall(r"^type (\w+) struct {$(.*?)^}", text, re.DOTALL | re.MULTILINE):
        names |= {f"{struct}.{field}" for field in re.findall(r"^\t([A-Z]\w*)", body, re.MULTILINE)}
    return names


def command_names() -> set[str]:
    """Other tests compare these two pages with the program."""
    return {*re.findall(r"^## (.+)", read("docs/reference/commands.md"), re.MULTILINE),
            *re.findall(r"^\|.*?`(-[a-z-]+)", read("docs/reference/options.md"), re.MULTILINE)}


def tables_in(text: str, struct: str) -> list[str]:
    return re.findall(rf"struct {struct} \w+\[\] = {{(.*?)}};", text, re.DOTALL)


def route_names() -> set[str]:
    """A file writes its paths whole, or behind a prefix that its macro adds. A refused route does not count."""
    names = set()
    for path in ROOT.glob("src/agent/**/*.c"):
        text = re.sub(r"REFUSE\(.*", "", path.read_text())
        prefixes = re.findall(r'"/v1/([a-z/]*)" \w', text)
        for table in tables_in(text, "br_http_route"):
            rests = re.findall(r'\b[A-Z_]+\([^"()]*"([^"]*)"', table)
            names |= {prefix + rest for prefix in prefixes for rest in rests}
            names |= set(re.findall(r'(?:{|\.path = )"/v1/([^"]+)",', text))
    return names


def rpc_names() -> set[str]:
    return {name for table in tables_in(read("src/agent/**/*.c"), "br_rpc_command")
            for name in re.findall(r'(?:{|\.name =)\s*"([^"]+)"', table)}


def first_cells(page: str, head: str) -> Iterator[tuple[str, str]]:
    """The first cell of the head and of each row, for all tables whose head begins with `head`."""
    for table in re.findall(r"(?:^\|.*\n)+", read(page), re.MULTILINE):
        if table.startswith(head):
            title, _, *cells = (row.split("|")[1].strip() for row in table.splitlines())
            yield from ((title, cell) for cell in cells)


def documented_routes() -> set[str]:
    """The page writes a last part in capitals, such as NAME, where the source has a star."""
    return {title.split("`")[1].removeprefix("/v1/") + re.sub(r"[A-Z]+(/execute)?$", "*", path)
            for title, cell in first_cells("docs/reference/http.md", "| below `/v1/")
            for path in re.findall(r"`(.+?)`", cell)}


def documented_commands(page: str, head: str) -> set[str]:
    return {name.strip("`") for _, cell in first_cells(page, head) for name in cell.split(", ")}


class Interfaces(unittest.TestCase):
    def test_the_page_has_exactly_the_routes_of_the_agent(self) -> None:
        self.assertEqual(route_names(), documented_routes(), "first: src/agent, second: http.md")

    def test_the_page_has_exactly_the_commands_that_the_agent_adds_to_those_of_serf(self) -> None:
        of_serf = documented_commands("docs/spec/wire/serf-rpc.md", "| command | request body |")
        added = documented_commands("docs/reference/rpc.md", "| command | body |")
        self.assertEqual(rpc_names(), of_serf | added, "first: src/agent, second: rpc.md and serf-rpc.md")


class Features(unittest.TestCase):
    head, _, *rows = (line.strip("| ").split(" | ") for line in PAGE.splitlines() if line.startswith("|"))

    def test_each_cell_names_what_exists_or_is_a_gap(self) -> None:
        columns = [names_in_header(read("include/bruit/*.h"), "bruit_"),
                   names_in_header(read("include/bruit/thread.h"), "bruit_thread_"),
                   python_names(), go_names(), command_names(), route_names()]
        unknown = [f"{feature}, {column}: {name}" for feature, *cells in self.rows
                   for column, known, cell in zip(self.head[1:], columns, cells, strict=True) if not GAP.fullmatch(cell)
                   for name in cell.split(", ") if name.strip("`") not in known]
        self.assertEqual(unknown, [])

    def test_each_gap_has_a_reason_and_each_reason_a_gap(self) -> None:
        self.assertEqual(set(GAP.findall(PAGE)), set(re.findall(r"^(\d+)\. \w", PAGE, re.MULTILINE)))

    def test_each_public_module_has_a_row(self) -> None:
        listed = {name for row in self.rows for name in re.findall(r"`(.+?)`", row[1])}
        missing = [header.name for header in ROOT.glob("include/bruit/*.h")
                   if "extern const struct bruit_module" in (text := header.read_text())
                   and not listed & names_in_header(text, "bruit_")]
        self.assertEqual(missing, [])


if __name__ == "__main__":
    Features.maxDiff = None
    unittest.main()
