"""The references match the code, and the commands in help and manual exist."""

from __future__ import annotations

import re
import shlex

import click
import pytest

from cli.exchange import main as exchange_main
from cli.exctl import main
from tests.reference_pages import PAGES, PROGRAMS, commands
from tests.tidy_source import ROOT


def looked_up(example: str) -> tuple[list[str], click.Command, list[str]]:
    """Program and verb, the command, and the words after it; UsageError if there is none."""
    program, *words = shlex.split(example)
    command: click.Command = main if program == "exctl" else exchange_main
    path = [program]
    while isinstance(command, click.Group):
        while words and words[0].startswith("-"):  # global options before the noun have a value
            del words[:2]
        found = command.get_command(click.Context(command), words[0]) if words else None
        if found is None:
            raise click.UsageError(f"{example}: no such verb")
        command = found
        path.append(words.pop(0))
    return path, command, words


def verb_of(example: str) -> str:
    """The verb that an example is of; its options and arguments are parsed, nothing is done."""
    path, command, words = looked_up(example)
    command.make_context(path[-1], words)
    return " ".join(path)


@pytest.mark.parametrize("page", PAGES)
def test_the_reference_is_current(page):
    current = (ROOT / "docs" / page).read_text("utf-8") == PAGES[page]()

    assert current, "run make docs"


def test_every_verb_has_an_example_in_its_help():
    """An example with an unknown option fails too."""
    lacking = []
    for program, group in PROGRAMS.items():
        for context in commands(group, program):
            if not isinstance(context.command, click.Group) and not context.command.hidden:
                text = context.command.help.partition("Example")[2].replace("\\\n", " ")
                lines = re.findall(
                    rf"(?:^ *|: +)({program} .*?)(?: [|>#].*|  .*)?$", text, re.MULTILINE
                )
                found = [looked_up(line) for line in lines]
                for _, command, words in found:
                    command.make_parser(
                        click.Context(command, **command.context_settings)
                    ).parse_args(words)
                if context.command not in [command for _, command, _ in found]:
                    lacking.append(context.command_path)

    assert lacking == []


def test_the_commands_of_the_front_page_are_commands(monkeypatch, tmp_path):
    page = (ROOT / "README.md").read_text("utf-8")
    commands = re.findall(r"(?:^|\$ |`)((?:exctl|exchange) [a-z][^`\n]*)", page, re.MULTILINE)

    assert commands
    monkeypatch.chdir(tmp_path)
    for name in ("dip.py", "quotes.csv"):
        (tmp_path / name).touch()
    for text in commands:
        verb_of(text)


@pytest.mark.parametrize("example", ["exctl phase sit ABC closed", "exctl book", "exctl book A -x"])
def test_an_example_that_is_none_is_caught(example: str) -> None:
    with pytest.raises(click.UsageError):
        verb_of(example)
