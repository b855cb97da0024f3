"""R11.4: the golden digests do not depend on the hash seed."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import msgspec

from tests.golden.test_golden_session import NAMES, SESSIONS, Expected

ROOT = Path(__file__).parents[2]
REPLAY = """
import sys
from pathlib import Path
from exchange.engine.reference.engine import ReferenceEngine
from tests.golden.golden_file import read_log
engine = ReferenceEngine()
for entry in read_log(Path(sys.argv[1])):
    engine.apply(entry)
print(engine.applied_index, engine.events_digest().hex(), engine.digest().hex())
"""


def test_the_digests_are_equal_under_each_hash_seed():
    for name in NAMES:
        raw = (SESSIONS / f"{name}.json").read_bytes()
        last = msgspec.json.decode(raw, type=Expected).checkpoints[-1]
        expected = f"{last.log_index} {last.events_digest} {last.state_digest}\n"
        told = {_replayed(name, hash_seed) for hash_seed in ("0", "1", "4242")}
        assert told == {expected}


def _replayed(name: str, hash_seed: str) -> str:
    environment = {**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(ROOT)}
    command = [sys.executable, "-c", REPLAY, str(SESSIONS / f"{name}.log")]
    done = subprocess.run(
        command, cwd=ROOT, env=environment, check=True, capture_output=True, text=True
    )
    return done.stdout
