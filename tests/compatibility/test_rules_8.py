"""Under rules version 8 both engines give the bytes of release 0.1.0, for its own fuzzer's logs."""

from __future__ import annotations

import subprocess

import msgspec
import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.model.batch import EventBatch
from tests.released_build import released_python

RECORD = """
import sys, msgspec
from exchange.engine.build import build_engine
from exchange.model.codec import encode_command, encode_entry
from exchange.model.command import EpochStarted
from tests.fuzz.course import run_course
from tests.fuzz.steps import Entry

engine, rows = build_engine("auto"), []
steps = run_course(int(sys.argv[1]), make=lambda _: build_engine("auto")).steps
entries = [Entry(0, (encode_command(EpochStarted(1, "n1")),))]
for no, step in enumerate(entries + [one for one in steps if isinstance(one, Entry)], 1):
    entry = encode_entry(no, 1, step.ts_ns, len(step.records), b"".join(step.records))
    rows.append((entry, engine.apply(entry), engine.snapshot() if no % 200 == 0 else None))
sys.stdout.buffer.write(msgspec.msgpack.encode(rows))
"""


@pytest.mark.timeout(1200)
@pytest.mark.parametrize(
    "number",
    [pytest.param(n, marks=pytest.mark.slow if n < 2 else pytest.mark.long) for n in range(14)],
)
def test_events_and_snapshots_equal_those_of_the_release(number):
    recorded = subprocess.check_output([*released_python(), "-c", RECORD, str(number)])
    rows = msgspec.msgpack.decode(recorded)
    assert len(rows) > 600
    for engine in map(build_engine, BUILT_ENGINES):
        for entry, batch, snapshot in rows:
            given = engine.apply(entry)
            assert given == batch, set(EventBatch(given).events) ^ set(EventBatch(batch).events)
            if snapshot:
                assert engine.snapshot() == snapshot
                engine.restore(snapshot)
