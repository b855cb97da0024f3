"""Function length, module names, docstrings and honest ``except`` clauses.

Line length and everything else that a linter knows is ruff's. Import direction, determinism,
packaging and generated stubs have their own ``test_tidy_*.py``.
"""

from __future__ import annotations

import ast
from collections.abc import Callable

import pytest

from tests.tidy_source import PACKAGES, ROOT, Source, parse, sources

FUNCTION_LINES_MAX = 70
CPP_COLUMNS_MAX = 120
FORBIDDEN_NAMES = frozenset({"base", "common", "helpers", "manager", "misc", "util", "utils"})


def function_violations(source: Source) -> list[str]:
    """Return the functions over the limit; a docstring's lines are not counted."""
    found = []
    for node in source.statements:
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            count = (node.end_lineno or node.lineno) - node.lineno + 1
            if ast.get_docstring(node) is not None:
                first = node.body[0]
                count -= (first.end_lineno or first.lineno) - first.lineno + 1
            if count > FUNCTION_LINES_MAX:
                found.append(f"{source.path}:{node.lineno}: {node.name} has {count} lines")
    return found


def name_violations(source: Source) -> list[str]:
    """Return the file's path when a part of it names no thing."""
    parts = source.path.with_suffix("").parts
    return [f"{source.path}: name it by its noun"] if FORBIDDEN_NAMES & {*parts} else []


def docstring_violations(source: Source) -> list[str]:
    """Return the file's path when it does not begin with a docstring."""
    return [] if ast.get_docstring(source.tree) else [f"{source.path}: no module docstring"]


def except_violations(source: Source) -> list[str]:
    """Return the clauses that catch everything and keep it, without an ``# outermost: why``.

    A clause that ends in a bare ``raise`` keeps nothing; a bare ``except:`` never passes.
    """
    found = []
    may_suppress = "suppress" in source.text and "Exception" in source.text
    for node in ast.walk(source.tree) if may_suppress else source.statements:
        if isinstance(node, ast.ExceptHandler):
            last = node.body[-1]
            if node.type is not None and isinstance(last, ast.Raise) and last.exc is None:
                continue
            caught = [node.type] if not isinstance(node.type, ast.Tuple) else node.type.elts
        elif isinstance(node, ast.Call) and _name(node.func) == "suppress":
            caught = list(node.args)
        else:
            continue
        if any(part is None or _name(part) in {"Exception", "BaseException"} for part in caught):
            bare = isinstance(node, ast.ExceptHandler) and node.type is None
            if bare or not source.waived(node.lineno, "outermost"):
                found.append(f"{source.path}:{node.lineno}: catches everything")
    return found


def _name(node: ast.expr | None) -> str | None:
    if isinstance(node, ast.Name):
        return node.id
    return node.attr if isinstance(node, ast.Attribute) else None


RULES: list[Callable[[Source], list[str]]] = [
    function_violations,
    name_violations,
    docstring_violations,
    except_violations,
]


def test_the_tree_keeps_the_rules() -> None:
    found = []
    for source in sources(*PACKAGES, "_lockstep_testing", "tests"):
        found += [line for rule in RULES for line in rule(source)]

    assert not found, "\n".join(["", *found])


def test_handwritten_cpp_keeps_the_line_length() -> None:
    paths = [path for path in (ROOT / "exchange").rglob("*.[ch]pp") if ".gen" not in path.suffixes]
    too_long = [
        f"{path.relative_to(ROOT)}:{number}"
        for path in paths
        for number, line in enumerate(path.read_text("utf-8").splitlines(), 1)
        if len(line) > CPP_COLUMNS_MAX
    ]

    assert paths
    assert too_long == [], "run `make format`"


def test_a_long_function_is_caught() -> None:
    def function(lines: int) -> Source:
        return parse("exchange/x.py", 'def f():\n    """Doc."""\n' + "    x = 1\n" * (lines - 1))

    assert function_violations(function(FUNCTION_LINES_MAX)) == []
    assert len(function_violations(function(FUNCTION_LINES_MAX + 1))) == 1


@pytest.mark.parametrize("path", ["exchange/utils.py", "cli/common/x.py", "storage/base.py"])
def test_a_nameless_file_is_caught(path: str) -> None:
    assert len(name_violations(parse(path, ""))) == 1
    assert name_violations(parse("exchange/model/database.py", "")) == []


@pytest.mark.parametrize("text", ["", "x = 1", "x = 1\n'late'", "''"])
def test_a_missing_docstring_is_caught(text: str) -> None:
    assert len(docstring_violations(parse("storage/x.py", text))) == 1
    assert docstring_violations(parse("storage/x.py", '"""Room."""')) == []


@pytest.mark.parametrize(
    "clause",
    [
        "except:",
        "except:  # outermost: a bare one is never waived",
        "except Exception:",
        "except Exception as error:  # outermost:",
        "except (OSError, BaseException):",
        "except builtins.Exception:",
    ],
)
def test_a_clause_that_catches_everything_is_caught(clause: str) -> None:
    assert len(except_violations(parse("cli/x.py", f"try: f()\n{clause}\n    g()"))) == 1


def test_a_clause_that_raises_again_passes() -> None:
    def clause(line: str, body: str) -> Source:
        return parse("cli/x.py", f"try: f()\n{line}\n    {body}")

    assert except_violations(clause("except BaseException:", "g(); raise")) == []
    assert len(except_violations(clause("except BaseException:", "raise Other() from None"))) == 1
    assert len(except_violations(clause("except BaseException:", "raise; g()"))) == 1
    assert len(except_violations(clause("except:", "raise"))) == 1


def test_suppressing_everything_is_caught() -> None:
    text = "with contextlib.suppress(Exception):\n    f()"

    assert len(except_violations(parse("cli/x.py", text))) == 1


@pytest.mark.parametrize(
    "clause",
    ["except OSError:", "except Exception:  # outermost: the process ends here, with a dump"],
)
def test_a_narrow_or_explained_clause_passes(clause: str) -> None:
    assert except_violations(parse("cli/x.py", f"try: f()\n{clause}\n    g()")) == []
