"""Count the native engine's instructions per plain command with callgrind.

    python -m tests.bench.instruction_count [--keep-ids] [--margin | --options] [CHECKOUT ...]

`--keep-ids` widens this checkout's id window, so that retirement is not counted. `--margin` counts
in 200 margin accounts instead, and `--options` in accounts with 500 option positions.
"""

from __future__ import annotations

import pickle
import re
import shutil
import subprocess
import sys
from pathlib import Path

from exchange.engine.build import BUILT_ENGINES
from exchange.engine.port import NATIVE
from exchange.model.orders.retirement import IdWindow, SetIdWindow
from exchange.model.wire.codec import command_records, decode_command, encode_command, encode_entry
from tests.bench.figures import Report
from tests.bench.option_workload import OptionWorkload
from tests.bench.risk_workload import RiskWorkload
from tests.bench.workload import PlainWorkload

COMMANDS = 50_000
PROFILE = Path("var/bench/callgrind.out").absolute()
REPLAY = """
import os, pickle, sys
from exchange.engine.build import build_engine
engine = build_engine("native")
for entries in pickle.load(sys.stdin.buffer):
    os.getppid()
    for entry in entries:
        engine.apply(entry)
"""


def count(checkout, setup, entries, profile=PROFILE):
    profile.parent.mkdir(parents=True, exist_ok=True)
    tool = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={profile}", "-q"]
    tool += ["--toggle-collect=lockstep::Engine::apply(*", "--dump-before=getppid"]
    tape = pickle.dumps([setup, entries])
    subprocess.run([*tool, sys.executable, "-c", REPLAY], input=tape, cwd=checkout, check=True)
    return int(re.search(r"totals: (\d+)", profile.read_text())[1])


def keeping_ids(first):
    commands = [decode_command(row) for row in command_records(first)]
    commands.append(SetIdWindow(IdWindow(0, 0, 10**6), "window", "bench"))
    return encode_entry(1, 1, 1, len(commands), b"".join(map(encode_command, commands)))


def workload(arguments):
    if "--options" in arguments:
        return OptionWorkload(1, 20)
    if "--margin" in arguments:
        return RiskWorkload(1, 100, 1_000, 200)
    return PlainWorkload(1, 100, 1_000)


def bench_instructions(report: Report, where: Path, quick: bool) -> None:
    """`core.native.plain.instructions_per_command`, which does not depend on the machine's load."""
    if NATIVE not in BUILT_ENGINES:
        report.skip("instructions", "the native engine is not built")
    elif shutil.which("valgrind") is None:
        report.skip("instructions", "valgrind is not installed")
    else:
        tape = PlainWorkload(1, 100, 10).tape(1_000) if quick else workload([]).tape(COMMANDS)
        total = count(".", tape.setup, tape.entries, where / PROFILE.name)
        report.value(
            "core.native.plain.instructions_per_command",
            [total // tape.commands],
            "instructions",
            note=f"callgrind, {tape.commands:,} commands",
        )


def main(arguments):
    tape = workload(arguments).tape(COMMANDS)
    for checkout in [*(word for word in arguments if not word.startswith("--")), "."]:
        first, *rest = tape.setup
        if checkout == "." and "--keep-ids" in arguments:
            first = keeping_ids(first)
        print(checkout, count(checkout, [first, *rest], tape.entries) // tape.commands)


if __name__ == "__main__":
    main(sys.argv[1:])
