"""Tables on a terminal: every cell can be read and copied, however narrow the terminal is."""

from __future__ import annotations

import pytest

from cli.framework import output
from cli.framework.output import ROWS_AS_LINES, Output

ENDPOINT = "node-1.exchange.example:7001"
HEADINGS = ["node", "endpoint", "pid", "text"]


@pytest.fixture(autouse=True)
def terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(output, "is_fancy", lambda: True)
    monkeypatch.setenv("COLUMNS", "40")


def shown(capsys: pytest.CaptureFixture[str], rows: list[list[object]]) -> list[str]:
    Output("table").table(HEADINGS, rows)
    return [line.rstrip() for line in capsys.readouterr().out.splitlines()]


def test_what_fits_is_a_table(capsys: pytest.CaptureFixture[str]) -> None:
    head, _, first, second = shown(capsys, [["n1", "a:1", 12345, ""], ["n2", "b:1", None, "x"]])

    assert head.split() == HEADINGS
    assert first.split() == ["n1", "a:1", "12345"]
    assert second == "n2    b:1              x"


def test_people_read_yes_and_no(capsys: pytest.CaptureFixture[str]) -> None:
    """As all verbs say it; JSON has true and false."""
    Output("table").record({}, {"sent": True, "retail": False})

    assert capsys.readouterr().out == "sent    yes\nretail  no\n"


def test_a_list_without_rows_says_so(capsys: pytest.CaptureFixture[str]) -> None:
    Output("table").items("snapshots", [])

    assert capsys.readouterr() == ("", "exctl: no snapshots\n")


def test_a_few_wide_rows_are_lines(capsys: pytest.CaptureFixture[str]) -> None:
    lines = shown(capsys, [["n1", ENDPOINT, 12345, ""]])

    assert lines == ["", "node      n1", f"endpoint  {ENDPOINT}", "pid       12345"]


def test_many_wide_rows_are_a_table_with_whole_cells(capsys: pytest.CaptureFixture[str]) -> None:
    lines = shown(capsys, [["n1", ENDPOINT, 12345, "a long word"]] * (ROWS_AS_LINES + 1))

    assert [line.split()[:3] for line in lines[2:]] == [["n1", ENDPOINT, "12345"]] * 6
