"""Under a released rules version both engines give that release's bytes, for its fuzzer's logs."""

from __future__ import annotations

import lzma
import subprocess
from pathlib import Path

import msgspec
import pytest
import xxhash

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.model.batches.batch import EventBatch
from tests.compatibility.fuzz_log import RECORDED_SEEDS
from tests.released_build import RELEASES, released_python

HERE = Path(__file__).parent


def check_replay(log, rules):
    rows = msgspec.msgpack.decode(log)
    assert len(rows) > 300
    for engine in map(build_engine, BUILT_ENGINES):
        for number, (entry, events, snapshot) in enumerate(rows, 1):
            given = engine.apply(entry)
            assert xxhash.xxh32_digest(given) == events, (number, EventBatch(given).events)
            if snapshot:
                state = engine.snapshot()
                assert xxhash.xxh3_128_digest(state) == snapshot, number
                engine.restore(state)
        assert engine.rules_version == rules


@pytest.mark.promise("README.md", "The engine is deterministic")
@pytest.mark.parametrize(
    ("release", "seed"),
    [
        pytest.param(name, seed, marks=[pytest.mark.slow] if number else [])
        for name, release in RELEASES.items()
        for number, seed in enumerate(RECORDED_SEEDS.get(release.rules, ()))
    ],
)
def test_a_recorded_log_gives_the_released_events_and_snapshots(release, seed):
    log = (HERE / release / f"rules-{seed}.msgpack.xz").read_bytes()
    check_replay(lzma.decompress(log), RELEASES[release].rules)


@pytest.mark.timeout(1200)
@pytest.mark.parametrize(
    ("release", "seed"),
    [
        pytest.param(release, seed, marks=getattr(pytest.mark, "slow" if is_slow else "long"))
        for release in RELEASES
        for seed in range(14)
        for is_slow in [release == "0.1.0" and seed < 2]
    ],
)
def test_events_and_snapshots_equal_those_of_the_built_release(release, seed):
    rules = RELEASES[release].rules
    command = [*released_python(release), HERE / "fuzz_log.py", str(rules), str(seed), "5000"]
    check_replay(subprocess.check_output(command), rules)
