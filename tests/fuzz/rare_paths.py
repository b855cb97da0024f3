"""Short logs that reach rare branches and exact boundaries of the risk code.

They hold no expected results: the two engines must agree on them. So a new rule needs no change
here. `tests/mutants/log_search.py` selects them, and writes the file.
"""

from __future__ import annotations

import lzma
from pathlib import Path
from typing import NamedTuple

import msgspec

from exchange.engine.build import build_engine, genesis_snapshot
from tests.fuzz.steps import Entry

FILE = Path(__file__).with_name("rare_paths.msgpack.xz")


class Log(NamedTuple):
    rules: int
    entries: list[Entry]

    def new_engine(self, name):
        engine = build_engine(name)
        engine.restore(genesis_snapshot(self.rules))
        return engine


def read_logs(path=FILE):
    return msgspec.msgpack.decode(lzma.decompress(path.read_bytes()), type=list[Log])


def write_logs(path, logs):
    path.write_bytes(lzma.compress(msgspec.msgpack.encode(logs), preset=9))
