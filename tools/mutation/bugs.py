"""Lists the one-line bugs that a C file can get. tree-sitter parses the file; nothing here compiles it.

A bug has two forms. People read the plain one. The switched one lets one build hold all bugs of a run: it is the bug
while its switch is on (switch.c). Where it can, it asks the switch only if the bug would change the result.
"""
import re
from collections.abc import Iterator
from dataclasses import dataclass

import tree_sitter
import tree_sitter_c

# A bug in an assertion, in a whole-structure check or in a line of the log is no bug of a protocol.
SPARED_CALLS = (b"BR_ASSERT", b"BR_TRACE", b"_Static_assert")
SPARED_FUNCTIONS = re.compile(rb"\W*br_\w+_(verify|is_consistent)")
UNUSED_MARK = re.compile(rb"\(void\)\w+;")
OTHER_OPERATOR = {"==": "!=", "!=": "==", "<": "<=", "<=": "<", ">": ">=", ">=": ">", "&&": "||", "||": "&&"}
OTHER_TRUTH = {"true": "false", "false": "true"}


@dataclass(frozen=True)
class Bug:
    path: str
    line: int
    kind: str
    start: int  # the bytes of the file that are replaced
    end: int
    plain: str
    switched: str  # with IS_ON in the place of the switch


def with_bugs(source: bytes, bugs: dict[int, Bug]) -> bytes:
    """The file with the switched forms of these bugs, by their numbers. No line moves."""
    for number, bug in sorted(bugs.items(), key=lambda item: -item[1].start):
        switched = bug.switched.replace("IS_ON", f"br_bug_is_on({number})")
        source = source[:bug.start] + switched.encode() + source[bug.end:]
    return b"_Bool br_bug_is_on(long number); " + source


def text_of(node: tree_sitter.Node | None) -> bytes:
    return (node.text if node else None) or b""


def is_spared(node: tree_sitter.Node) -> bool:
    if node.type == "expression_statement" or node.type == "call_expression":
        return text_of(node).startswith(SPARED_CALLS) or UNUSED_MARK.fullmatch(text_of(node)) is not None
    if node.type == "array_declarator" or (node.type == "declaration" and text_of(node).startswith(b"static")):
        return True  # constants, which no switch can change
    return node.type == "if_statement" and b"BR_TRACE_IS_WANTED" in text_of(node.child_by_field_name("condition"))


def forgotten(kind: str, switched: str) -> tuple[str, str, str]:
    """A forgotten condition is still evaluated, and may have effects. So the plain form keeps it too.

    >>> bugs = bugs_in("a.c", b"int f(void) { if (a && g()) {} return b || h(); }")
    >>> [bug.plain for bug in bugs if "forgotten" in bug.kind]
    ['((a && g()) && false)', '(a && ((g()) || true))', '(b || ((h()) && false))']
    """
    return kind, switched.replace("!IS_ON", "false").replace("IS_ON", "true"), switched


def changes_of_operation(node: tree_sitter.Node) -> Iterator[tuple[str, str, str]]:
    left, operator, right = (text_of(node.child_by_field_name(part)).decode() for part in ("left", "operator", "right"))
    right_form, wrong_form = text_of(node).decode(), f"{left} {OTHER_OPERATOR.get(operator)} {right}"
    if operator == "&&" and node.parent and node.parent.type == "binary_expression":
        wrong_form = f"({wrong_form})"  # || binds less tightly, and people must read the bug that runs
    if operator in ("<", "<=", ">", ">="):  # the two differ only for equal operands
        yield "wrong operator", wrong_form, (
            f"({{ __auto_type bug_left = ({left}) + 0; __auto_type bug_right = ({right}) + 0; "
            f"(bug_left {operator} bug_right) != (bug_left == bug_right && IS_ON); }})")
    elif operator in ("+", "-"):
        yield "off by one", f"{right_form} + 1", f"({right_form} + IS_ON)"
    elif operator in OTHER_OPERATOR:
        yield "wrong operator", wrong_form, f"(IS_ON ? {wrong_form} : {right_form})"
    if operator == "&&":
        yield forgotten("condition forgotten", f"({left} && (({right}) || IS_ON))")
    elif operator == "||":
        yield forgotten("condition forgotten", f"({left} || (({right}) && !IS_ON))")


def changes_of(node: tree_sitter.Node) -> Iterator[tuple[str, str, str]]:
    """The kind of each mistake that fits this node, and the plain and the switched text that replace it."""
    text = text_of(node).decode()
    if node.type == "expression_statement" and node.named_children and text.endswith(";"):  # not a macro for a loop
        yield "statement forgotten", ";", f"{{ if (!IS_ON) {text} }}"
    elif node.type == "parenthesized_expression" and node.parent and node.parent.type == "if_statement":
        yield forgotten("case forgotten", f"({text} && !IS_ON)")
    elif node.type in OTHER_TRUTH:
        yield "wrong truth value", OTHER_TRUTH[node.type], f"(IS_ON != {text})"
    elif node.type == "binary_expression":
        yield from changes_of_operation(node)


def nodes_below(node: tree_sitter.Node) -> Iterator[tree_sitter.Node]:
    for child in node.named_children:
        if not is_spared(child):
            yield child
            yield from nodes_below(child)


def bugs_in(path: str, source: bytes) -> Iterator[Bug]:
    tree = tree_sitter.Parser(tree_sitter.Language(tree_sitter_c.language())).parse(source)
    bodies = (function.child_by_field_name("body") for function in tree.root_node.named_children
              if function.type == "function_definition" and "/verify" not in path
              and not SPARED_FUNCTIONS.match(text_of(function.child_by_field_name("declarator"))))
    for body in filter(None, bodies):
        for node in nodes_below(body):
            if b"\n" not in text_of(node):
                line = source.count(b"\n", 0, node.start_byte) + 1
                for kind, plain, switched in changes_of(node):
                    yield Bug(path, line, kind, node.start_byte, node.end_byte, plain, switched)
