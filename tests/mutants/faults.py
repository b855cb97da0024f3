"""Find the small faults that fit into a source file, and draw some of them.

Each fault replaces one expression within a function: an operator or a constant changes, a condition
never holds, or a call or an assignment is left out. Log lines and error messages stay as they are.
"""

from __future__ import annotations

import ast
import copy
import random
import re
from itertools import accumulate, cycle
from typing import NamedTuple

AREAS = {
    "replication": "replication",
    "storage": "storage",
    "loop": "exchange/native/loop",
    "python-risk": "exchange/engine/reference/risk",
    "native-risk": "exchange/engine/native/src/risk",
    "clearing": "exchange/services/clearing",
    "funding": "exchange/services/funding",
}


class Fault(NamedTuple):
    """Replaces `text[start:end]` of a file. In C++, both sides are converted to `cast`, if any."""

    file: str
    start: int
    end: int
    wrong: str
    cast: str = ""

    def overlaps(self, other):
        return self.file == other.file and self.start < other.end and other.start < self.end


OPERATORS = {
    ast.Lt: ast.LtE,
    ast.LtE: ast.Lt,
    ast.Gt: ast.GtE,
    ast.GtE: ast.Gt,
    ast.Eq: ast.NotEq,
    ast.NotEq: ast.Eq,
    ast.In: ast.NotIn,
    ast.NotIn: ast.In,
    ast.Add: ast.Sub,
    ast.Sub: ast.Add,
    ast.Mult: ast.FloorDiv,
    ast.FloorDiv: ast.Mult,
    ast.Div: ast.Mult,
    ast.And: ast.Or,
    ast.Or: ast.And,
}
FUNCTIONS = {"min": "max", "max": "min", "any": "all", "all": "any"}
LOG_LEVELS = {"debug", "info", "warning", "error", "exception"}
PATH_NAME = re.compile(r"(?i)path|dir|folder|root")


def _changed(node, **fields):
    changed = copy.copy(node)
    vars(changed).update(fields)
    return ast.unparse(changed)


def _joins_text_or_paths(node):
    """Another operator would only raise TypeError, which says nothing about the tests."""
    if isinstance(node.op, ast.Div) and PATH_NAME.search(ast.unparse(node.left)):
        return True
    return any(
        isinstance(side, ast.JoinedStr | ast.List | ast.Tuple)
        or (isinstance(side, ast.Constant) and isinstance(side.value, str | bytes))
        for side in (node.left, node.right)
    )


def _python_variants(node, function):
    """Yield each expression of a node that can change, with what it becomes."""
    match node:
        case ast.BinOp() if _joins_text_or_paths(node):
            return
        case ast.Compare(ops=[first, *others]) if type(first) in OPERATORS:
            yield node, _changed(node, ops=[OPERATORS[type(first)](), *others])
        case ast.BinOp(op=operator) | ast.BoolOp(op=operator) if type(operator) in OPERATORS:
            yield node, _changed(node, op=OPERATORS[type(operator)]())
        case ast.UnaryOp(op=ast.Not() | ast.USub(), operand=operand):
            yield node, ast.unparse(operand)
        case ast.Constant(value=bool(value)):
            yield node, str(not value)
        case ast.Constant(value=int(value)):
            yield node, str(value + 1)
        case ast.Call(func=ast.Name(id=name)) if name in FUNCTIONS:
            yield node, _changed(node, func=ast.Name(FUNCTIONS[name]))
        case ast.If(test=condition) | ast.IfExp(test=condition):
            yield condition, "False"
        case ast.Expr(value=ast.Call() | ast.Await() as call):
            yield call, "None"
        case ast.AugAssign(op=ast.Add() | ast.Sub(), value=value):
            yield value, "0"
        case ast.Assign(targets=[ast.Attribute() as target]) if function != "__init__":
            yield node.value, ast.unparse(target)


def _is_wording(node):
    match node:
        case ast.Expr(value=ast.Call(func=ast.Attribute(attr=method))):
            return method in LOG_LEVELS
    return isinstance(node, ast.JoinedStr | ast.Raise | ast.Assert | ast.pattern)


def _nodes_in_functions(node, function=""):
    """Yield what runs when a function is called, with the function's name."""
    if _is_wording(node):
        return
    if function:
        yield node, function
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        function = node.name
        children = node.body
    else:
        annotation = getattr(node, "annotation", None)
        children = [child for child in ast.iter_child_nodes(node) if child is not annotation]
    for child in children:
        yield from _nodes_in_functions(child, function)


def python_faults(file, text):
    lines = text.split("\n")
    starts = [0, *accumulate(len(line) + 1 for line in lines)]

    def offset(line, column):
        return starts[line - 1] + len(lines[line - 1].encode()[:column].decode())

    return [
        Fault(file, offset(x.lineno, x.col_offset), offset(x.end_lineno, x.end_col_offset), wrong)
        for node, function in _nodes_in_functions(ast.parse(text))
        for x, wrong in _python_variants(node, function)
    ]


# clang-format puts spaces around a binary operator, and none inside a template's brackets.
CPP_OPERATORS = {
    " < ": " <= ",
    " <= ": " < ",
    " > ": " >= ",
    " >= ": " > ",
    " == ": " != ",
    " != ": " == ",
    " + ": " - ",
    " - ": " + ",
    " && ": " || ",
    " || ": " && ",
    "std::min": "std::max",
    "std::max": "std::min",
}
CPP_TEXT = re.compile(r'//.*|/\*(?s:.*?)\*/|"(?:\\.|[^"\\])*"')
CPP_CONDITION = re.compile(r"\bif \(")
CPP_VALUE = re.compile(r"(?:\breturn| [-+]?=) ([^;{}]+);")
CPP_STATEMENT = re.compile(r"[;{}]\s+(?!static_assert)((?:[\w:.]|->)+(?:\(| [-+]?= )[^;{}]*);")


def _closing_parenthesis(text, start):
    depth = 1
    for found in re.compile(r"[()]").finditer(text, start):
        depth += 1 if found[0] == "(" else -1
        if depth == 0:
            return found.start()
    raise ValueError(f"no closing parenthesis for {text[start : start + 40]!r}")


def _cpp_variants(expression):
    line = " ".join(expression.split())
    for right, wrong in CPP_OPERATORS.items():
        for found in re.finditer(re.escape(right), line):
            yield line[: found.start()] + wrong + line[found.end() :]


def cpp_faults(file, text):
    """Found by patterns, so a few do not compile."""
    code = CPP_TEXT.sub(lambda found: " " * len(found[0]), text)
    faults = [Fault(file, *found.span(1), "0", "void") for found in CPP_STATEMENT.finditer(code)]
    for found in CPP_VALUE.finditer(code):
        if found[1].count("(") == found[1].count(")"):  # else it starts inside a condition
            faults += [Fault(file, *found.span(1), wrong) for wrong in _cpp_variants(found[1])]
    for found in CPP_CONDITION.finditer(code):
        end = _closing_parenthesis(code, found.end())
        condition = code[found.end() : end]
        if not re.search(r"[;{]| = ", condition):
            wrongs = ["false", *_cpp_variants(condition)]
            faults += [Fault(file, found.end(), end, wrong, "bool") for wrong in wrongs]
    return [
        fault
        for fault in faults
        if fault.cast == "void" or code[fault.start : fault.end] == text[fault.start : fault.end]
    ]


FINDERS = {".py": python_faults, ".cpp": cpp_faults, ".hpp": cpp_faults}


def faults_in(root, folder):
    return [
        fault
        for path in sorted((root / folder).rglob("*"))
        if path.suffix in FINDERS and ".gen." not in path.name
        for fault in FINDERS[path.suffix](str(path.relative_to(root)), path.read_text("utf-8"))
    ]


def draw(root, folders, seed, count):
    """Faults that do not overlap, from each folder in turn. A larger count extends the list."""
    pools = [faults_in(root, folder) for folder in folders]
    for pool in pools:
        random.Random(seed).shuffle(pool)
    drawn = []
    for pool in cycle(pools):
        if len(drawn) == count or not any(pools):
            break
        while pool and any(map(pool[-1].overlaps, drawn)):
            pool.pop()
        drawn += pool[-1:]
    return drawn


def describe(root, fault):
    text = (root / fault.file).read_text("utf-8")
    line = text.count("\n", 0, fault.start) + 1
    right = " ".join(text[fault.start : fault.end].split())
    wrong = "nothing" if fault.cast == "void" else fault.wrong
    return f"{fault.file}:{line}: {right}  ->  {wrong}"
