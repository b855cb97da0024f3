"""Read the commands of a manual page, and compare their output with what the page shows.

A ```console block holds `$ command`, then the lines that it prints on stdout and stderr. `...`
matches any text within a line, or any number of lines if it stands alone. Runs of blanks count as
one. The expected exit status is 0, unless the page goes on with `$ echo $?` and the status.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from textwrap import dedent
from typing import NamedTuple

BLOCK = re.compile(r"^ *```console\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)


class Shown(NamedTuple):
    """A command of the page, what it is said to print, and the exit status that it asks for."""

    command: str
    output: str
    status: int


def shown(page: str) -> Iterator[Shown]:
    """The commands of a page, in order."""
    found: list[Shown] = []
    for block in BLOCK.findall(page):
        for part in re.split(r"^\$ ", dedent(block), flags=re.MULTILINE)[1:]:
            command, _, output = part.partition("\n")
            if command == "echo $?":
                found[-1] = found[-1]._replace(status=int(output))
            else:
                found.append(Shown(command, output, 0))
    yield from found


def agrees(expected: str, printed: str) -> bool:
    """Whether the output is what the page shows."""

    def words(text: str) -> list[str]:
        return [" ".join(line.split()) for line in text.strip().splitlines()]

    pattern = "".join(
        r"(?:.*\n)*" if line == "..." else ".*".join(map(re.escape, line.split("..."))) + "\n"
        for line in words(expected)
    )
    return re.fullmatch(pattern, "".join(f"{line}\n" for line in words(printed))) is not None
