"""The engine and the codec alone: one thread, no disk, no socket.

The tape is made before the clock starts. Setup entries, which bring the books to their size, are
applied unmeasured.
"""

from __future__ import annotations

import gc
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from exchange.engine.build import AUTO, BUILT_ENGINES, build_engine
from exchange.engine.port import NATIVE, REFERENCE
from exchange.model.wire.codec import (
    command_records,
    decode_batch,
    decode_command,
    encode_command,
    encode_entry,
    encode_event,
)
from tests.bench.figures import NS_PER_US, Report, percentile
from tests.bench.memory_bench import bench_resting_order
from tests.bench.mix_workload import mix_tape
from tests.bench.peers import measure_peers
from tests.bench.risk_workload import RiskWorkload
from tests.bench.workload import BATCH, PlainWorkload, Tape

SEED = 1
RUNS = 3
MOST_RESTING, MOST_INSTRUMENTS = 100_000, 1_000
"""More of them are measured once, or not at all, on the reference engine: it takes minutes."""


def bench_core(report: Report, *, quick: bool) -> None:
    """`core.*` and `codec.log.*`: plain workload and full mix, growth, memory, log codec."""
    instruments, resting, commands = (10, 100, 2_000) if quick else (100, 1_000, 50_000)
    tape = PlainWorkload(SEED, instruments, resting).tape(commands)
    mix = mix_tape(SEED, 1_000 if quick else 40_000)
    single = PlainWorkload(SEED, 10, 100).tape(200 if quick else 10_000)
    runs = 1 if quick else RUNS
    peers = measure_peers(report, quick=quick)
    for engine in BUILT_ENGINES:
        report.rate(
            f"core.{engine}.plain.commands_per_s",
            [_apply(engine, tape) for _ in range(runs)],
            note=f"{instruments} instruments, {resting} resting each, accounts without limits",
            peers=peers,
        )
        report.rate(
            f"core.{engine}.mix.commands_per_s",
            [_apply(engine, mix) for _ in range(runs)],
            note=f"all order types, replaces, halts, auctions, batches of {BATCH}",
        )
        latencies = _apply_singly(engine, single)
        report.latency(
            f"core.{engine}.plain.command", latencies, note="apply of one-command entries"
        )
        tail_us = percentile(sorted(latencies), 0.999) / NS_PER_US
        report.value(f"core.{engine}.plain.command.p999_us", [tail_us], "us")
    _growth(report, quick=quick)
    _log_codec(report, tape)


def bench_risk(report: Report, *, quick: bool) -> None:
    """`core.native.risk.*`: the plain workload with every check of R8, in several sizes."""
    if NATIVE not in BUILT_ENGINES:
        report.skip("risk", "the native engine is not built")
        return
    shapes = [(100, 1_000, 8), (1, 20, 8), (1_000, 20, 8), (10_000, 20, 8), (100, 1_000, 200)]
    for instruments, resting, members in [(100, 10, 8)] if quick else shapes:
        tape = RiskWorkload(SEED, instruments, resting, members).tape(1_000 if quick else 50_000)
        report.rate(
            f"core.native.risk.i{instruments}.m{members}.commands_per_s",
            [_apply(NATIVE, tape) for _ in range(RUNS)],
            note=f"{members} margin accounts in {instruments} instruments, {resting} resting each",
        )


def _growth(report: Report, *, quick: bool) -> None:
    commands, runs = (1_000, 1) if quick else (20_000, RUNS)
    sizes = (100, 1_000) if quick else (100, 1_000, 10_000, 100_000, 1_000_000)
    for resting in sizes:
        tape = PlainWorkload(SEED, 1, resting).tape(commands)
        for engine in BUILT_ENGINES:
            is_long = engine == REFERENCE and resting > MOST_RESTING
            rates = [_apply(engine, tape) for _ in range(1 if is_long else runs)]
            name = f"core.{engine}.resting_{resting}.commands_per_s"
            report.rate(name, rates, note="one instrument")
        if resting == sizes[-1] and NATIVE in BUILT_ENGINES:
            bench_resting_order(report, tape.setup, resting)
    for instruments in (1, 100) if quick else (1, 10, 100, 1_000, 10_000):
        tape = PlainWorkload(SEED, instruments, 20).tape(commands)
        for engine in BUILT_ENGINES:
            if engine == REFERENCE and instruments > MOST_INSTRUMENTS:
                continue
            rates = [_apply(engine, tape) for _ in range(runs)]
            name = f"core.{engine}.instruments_{instruments}.commands_per_s"
            report.rate(name, rates, note="20 resting orders each")


def _apply(name: str, tape: Tape) -> float:
    """Commands a second through a fresh engine."""
    engine = build_engine(name)
    for entry in tape.setup:
        engine.apply(entry)
    with _without_collector():
        began = time.perf_counter()
        for entry in tape.entries:
            engine.apply(entry)
        return tape.commands / (time.perf_counter() - began)


def _apply_singly(name: str, tape: Tape) -> list[int]:
    """Nanoseconds of each entry of one command."""
    engine = build_engine(name)
    for entry in tape.setup:
        engine.apply(entry)
    index, ts_ns = engine.applied_index, engine.now_ns
    singles = []
    for entry in tape.entries:
        for row in command_records(entry):
            index += 1
            body = encode_command(decode_command(row), row.session_id)
            singles.append(encode_entry(index, 1, ts_ns, 1, body))
    samples = []
    with _without_collector():
        for entry in singles:
            began = time.perf_counter_ns()
            engine.apply(entry)
            samples.append(time.perf_counter_ns() - began)
    return samples


def _log_codec(report: Report, tape: Tape) -> None:
    rows = [row for entry in tape.entries for row in command_records(entry)]
    commands = [decode_command(row) for row in rows]
    engine = build_engine(AUTO)
    batches = [engine.apply(entry) for entry in [*tape.setup, *tape.entries]]
    batches = batches[len(tape.setup) :]
    events = [record for batch in batches for record in decode_batch(batch)[1]]
    for name, count, work in (
        ("encode_command", len(commands), lambda: [encode_command(one) for one in commands]),
        ("decode_command", len(rows), lambda: [decode_command(row) for row in rows]),
        (
            "encode_event",
            len(events),
            lambda: [encode_event(one.event, one.command_no) for one in events],
        ),
        ("decode_event", len(events), lambda: [decode_batch(batch) for batch in batches]),
    ):
        report.rate(f"codec.log.{name}.records_per_s", [_rate(work, count) for _ in range(RUNS)])


def _rate(work: Callable[[], object], count: int) -> float:
    with _without_collector():
        began = time.perf_counter()
        work()
        return count / (time.perf_counter() - began)


@contextmanager
def _without_collector() -> Iterator[None]:
    """The garbage collector does not run inside; what was there before is frozen out of it."""
    gc.collect()
    gc.freeze()
    gc.disable()
    try:
        yield
    finally:
        gc.enable()
        gc.unfreeze()
