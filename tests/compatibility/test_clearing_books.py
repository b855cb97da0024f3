"""For the logs of a release's own tests, clearing gives that release's commands and books."""

from __future__ import annotations

import json
import lzma
from functools import cache
from itertools import chain
from pathlib import Path

import msgspec
import pytest

from tests.compatibility.answers import differences
from tests.compatibility.clearing_books import outcome

HERE = Path(__file__).parent
PARTS = 8


@cache
def recorded(release):
    return msgspec.msgpack.decode(
        lzma.decompress((HERE / release / "clearing.msgpack.xz").read_bytes())
    )


@pytest.mark.parametrize("part", range(PARTS))
@pytest.mark.parametrize("release", sorted(x.parent.name for x in HERE.glob("*/clearing.*.xz")))
def test_a_recorded_log_gives_the_released_books(release, part):
    logs = recorded(release)[part::PARTS]
    assert len(logs) > 20
    for name, shards, pages, released in logs:
        changes = list(differences(json.loads(released), outcome(shards, pages), name))
        assert not changes, "\n".join(changes)


@pytest.mark.parametrize("part", range(2))
def test_the_books_do_not_depend_on_the_paging(part):
    """In a long page, the trades that follow each other take a faster path."""
    for name, shards, pages, released in recorded("0.5.0")[part::PARTS]:
        stored = outcome(shards, [list(chain(*pages))])["stored"]
        changes = list(differences(json.loads(released)["stored"], stored, name))
        assert not changes, "\n".join(changes)
