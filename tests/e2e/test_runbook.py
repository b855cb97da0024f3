"""The walkthrough has its parts, and the reader of transcripts notices differences."""

from __future__ import annotations

import re

import pytest

from tests.manual.transcripts import Shown, agrees, shown
from tests.tidy_source import ROOT

PAGE = ROOT / "docs" / "tutorials/walkthrough.md"

WALKS = {
    "An opening auction": ("auction start", "auction uncross", "schedule set"),
    "A volatility interruption": ("band set", "auction show", "auction uncross"),
    "A kill switch": ("kill engage", "kill status", "kill release"),
    "The breaker of the whole market": ("breaker set", "breaker index", "phase end-day"),
    "Pruning the log": ("snapshot create", "journal prune", "journal dump", "journal verify"),
}


def test_the_page_has_its_five_walks() -> None:
    """A walk that was emptied would pass otherwise."""
    parts = re.split(r"^## ", PAGE.read_text("utf-8"), flags=re.MULTILINE)[1:]

    assert [part.partition(" (")[0] for part in parts] == list(WALKS)
    for part, verbs in zip(parts, WALKS.values(), strict=True):
        commands = [step.command for step in shown(part)]
        assert [v for v in verbs if not any(c.startswith(f"exctl {v}") for c in commands)] == []
        assert all(step.output.strip() for step in shown(part))


@pytest.mark.parametrize(
    ("expected", "printed", "same"),
    [
        ("phase   closed\n", "phase  closed\n", True),
        ("time ... x\n", "time 12:00 x\n", True),
        ("phase closed\n", "phase halted\n", False),
        ("phase closed\n", "phase closed\nmore\n", False),
        ("a\nb\n", "a\n", False),
        ("a ...\n", "a b\nc\n", False),
        ("...\nc\n...\n", "a\nb\nc\n", True),
        ("...\nc\n...\n", "a\nbc\n", False),
        ("1.5 (x)\n", "1x5 (x)\n", False),
    ],
)
def test_what_differs_is_noticed(expected: str, printed: str, *, same: bool) -> None:
    assert agrees(expected, printed) is same


def test_an_exit_status_is_read() -> None:
    page = "```console\n$ exctl book A\nexctl: no\n$ echo $?\n1\n$ exctl status\nup\n```\n"

    assert list(shown(page)) == [
        Shown("exctl book A", "exctl: no\n", 1),
        Shown("exctl status", "up\n", 0),
    ]
