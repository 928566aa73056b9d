"""Lists the one-line bugs that a C file can get. tree-sitter parses the file; nothing here compiles it."""
import re
from collections.abc import Iterator
from dataclasses import dataclass

import tree_sitter
import tree_sitter_c

# A bug in an assertion or in a line of the log is no bug of a protocol.
SPARED_CALLS = (b"BR_ASSERT", b"BR_TRACE", b"_Static_assert")
UNUSED_MARK = re.compile(rb"\(void\)\w+;")
OTHER_OPERATOR = {"==": "!=", "!=": "==", "<": "<=", "<=": "<", ">": ">=", ">=": ">", "+": "-", "-": "+", "&&": "||",
                  "||": "&&"}
OTHER_TRUTH = {"true": "false", "false": "true"}


@dataclass(frozen=True)
class Bug:
    path: str
    line: int
    kind: str
    start: int  # the bytes of the file that are replaced
    end: int
    replacement: str

    def planted_in(self, source: bytes) -> bytes:
        return source[:self.start] + self.replacement.encode() + source[self.end:]


def text_of(node: tree_sitter.Node | None) -> bytes:
    return (node.text if node else None) or b""


def is_spared(node: tree_sitter.Node) -> bool:
    if node.type == "expression_statement" or node.type == "call_expression":
        return text_of(node).startswith(SPARED_CALLS) or UNUSED_MARK.fullmatch(text_of(node)) is not None
    return node.type == "if_statement" and b"BR_TRACE_IS_WANTED" in text_of(node.child_by_field_name("condition"))


def changes_of(node: tree_sitter.Node) -> Iterator[tuple[str, tree_sitter.Node, str]]:
    """The kind of each mistake that fits this node, what it replaces, and by what."""
    if node.type == "expression_statement" and node.named_children:
        yield "statement forgotten", node, "{}"
    elif node.type == "if_statement" and (condition := node.child_by_field_name("condition")):
        yield "case forgotten", condition, f"({text_of(condition).decode()} && 0)"
    elif node.type in OTHER_TRUTH:
        yield "wrong truth value", node, OTHER_TRUTH[node.type]
    elif node.type == "binary_expression" and (operator := node.child_by_field_name("operator")):
        if operator.type in OTHER_OPERATOR:
            yield "wrong operator", operator, OTHER_OPERATOR[operator.type]
        if operator.type in ("&&", "||") and (right := node.child_by_field_name("right")):
            yield "condition forgotten", right, "1" if operator.type == "&&" else "0"


def nodes_below(node: tree_sitter.Node) -> Iterator[tree_sitter.Node]:
    for child in node.named_children:
        if not is_spared(child):
            yield child
            yield from nodes_below(child)


def bugs_in(path: str, source: bytes) -> Iterator[Bug]:
    tree = tree_sitter.Parser(tree_sitter.Language(tree_sitter_c.language())).parse(source)
    bodies = (function.child_by_field_name("body") for function in tree.root_node.named_children
              if function.type == "function_definition")
    for body in filter(None, bodies):
        for node in nodes_below(body):
            for kind, place, replacement in changes_of(node):
                if b"\n" not in text_of(place):
                    line = source.count(b"\n", 0, place.start_byte) + 1
                    yield Bug(path, line, kind, place.start_byte, place.end_byte, replacement)
