"""The product uses none of the asyncio forms that can lose a cancellation.

A line is exempt with `# cancellation: why`. `chaos` keeps asyncio's forms: a violation that it
finds while it stops must fail the run.
"""

from __future__ import annotations

import ast
import re

import pytest

from tests.tidy_source import parse, sources

BANNED = {
    "TaskGroup": "use exchange.cancellation.TaskGroup",
    "wait_for": "use asyncio.timeout",
}
EXEMPT_MODULES = {
    "exchange.cancellation",
    "exchange.backtest.live.trading",  # no retry loop: an error of its group ends the run
}
SUSPECT = re.compile(r"TaskGroup|wait_for|CancelledError|\.cancel\b(?!\(\w)")
STARTS_TASK = re.compile(
    r"([\w.]+)(?:: [^=\n]+)? :?= [\w.()]*(?:create_task|ensure_future|spawn)\("
)


def advice(node, task_names):
    match node:
        case ast.Attribute(value=ast.Name("asyncio"), attr=name):
            return BANNED.get(name)
        case ast.ImportFrom(module="asyncio", names=names):
            return next((BANNED[alias.name] for alias in names if alias.name in BANNED), None)
        case ast.Attribute(value=target, attr="cancel"):
            name = ast.unparse(target)
            if "task" in name or name in task_names:
                return "use exchange.cancellation.cancel_until_done"
        case ast.Call(func=ast.Name("suppress") | ast.Attribute(attr="suppress")):
            if "CancelledError" in ast.unparse(node):
                return "this also hides the caller's own cancellation; use asyncio.wait"
        case ast.ExceptHandler(type=ast.expr() as kind) if "CancelledError" in ast.unparse(kind):
            if not any(isinstance(part, ast.Raise) and not part.exc for part in ast.walk(node)):
                return "raise the cancellation again"
    return None


def violations(source):
    if source.module in EXEMPT_MODULES or not SUSPECT.search(source.text):
        return []
    task_names = set(STARTS_TASK.findall(source.text))
    return [
        f"{source.path}:{node.lineno}: {text}"
        for node in ast.walk(source.tree)
        if (text := advice(node, task_names)) and not source.waived(node.lineno, "cancellation")
    ]


def test_no_source_uses_a_form_that_loses_cancellations():
    product = sources("exchange", "storage", "replication", "cli")
    lines = [line for source in product for line in violations(source)]

    assert not lines, "\n".join(["", *lines])


@pytest.mark.parametrize(
    "text",
    [
        "asyncio.TaskGroup()",
        "asyncio.wait_for(work, 1)",
        "from asyncio import sleep, wait_for",
        "self._task.cancel()",
        "on_signal(task.cancel)",
        "reader = loop.create_task(read())\nreader.cancel()",
        "with contextlib.suppress(asyncio.CancelledError): work()",
        "try: work()\nexcept (OSError, asyncio.CancelledError): retry()",
    ],
)
def test_a_form_that_loses_cancellations_is_caught(text):
    assert len(violations(parse("cli/x.py", text))) == 1
    assert violations(parse("cli/x.py", f"{text}  # cancellation: it has a deadline")) == []


@pytest.mark.parametrize(
    "text",
    ["timer.cancel()", "condition.wait_for(ready)", "try: work()\nexcept CancelledError: raise"],
)
def test_a_safe_form_passes(text):
    assert violations(parse("cli/x.py", text)) == []
