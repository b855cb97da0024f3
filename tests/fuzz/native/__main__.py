"""`python -m tests.fuzz.native` (`make fuzz-native`): libFuzzer on the engine and the parsers.

    python -m tests.fuzz.native                       each target for a minute
    python -m tests.fuzz.native --seconds 600 apply   one for longer

Builds the targets beside it with clang, AddressSanitizer and UBSan into `build/fuzz`, begins their
corpora in `var/fuzz/corpus` with the golden sessions and random messages, runs them. An input that
breaks one is kept in `var/fuzz` and named; the exit status is then 1, and 2 without clang.
"""

from __future__ import annotations

import argparse
import os
import random
import shutil
import struct
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from msgspec import msgpack

from exchange.api.v1 import order_service_pb2 as pb
from exchange.engine.build import build_engine
from exchange.engine.port import REFERENCE
from exchange.model.wire.codec import ENTRY_HEAD_SIZE, decode_entry_head
from exchange.native.built_from import LOOP_SOURCES
from exchange.protocols.fix.codec import FIX44, SOH, to_wire
from exchange.protocols.fix.codec import frame as frame_fix
from exchange.protocols.gateway_link import frames
from replication.protocol.messages import Ack, Append
from tests.golden.golden_file import read_log
from tests.ouch_rig import cancel, enter, replace

HERE = Path(__file__).parent
ROOT = HERE.parents[2]
BUILT, KEPT = Path("build/fuzz"), Path("var/fuzz")
SESSIONS = ROOT / "tests/golden/sessions"
SOURCE = {
    "apply": "engine",
    "restore": "engine",
    "request": "request",
    "filter": "filter",
    "fix": "fix",
    "fix_path": "fix_path",
    "link": "link",
    "ouch": "ouch",
    "events": "events",
}
ROOMS = ("engine/native/src", "native/auxiliary", "native/include")
FLAGS = (
    "-std=c++20",
    "-O1",
    "-g1",
    "-fno-sanitize-recover=undefined",
    "-fsanitize=fuzzer,address,undefined",
    "-D_GLIBCXX_ASSERTIONS",
)
INPUT_BYTES_MAX = 1 << 14
COMPILERS = [f"clang++-{version}" for version in range(30, 15, -1)]
"""Before 16, clang cannot compile libstdc++'s views, or capture a structured binding."""


def main(arguments: list[str] | None = None) -> int:
    """Build and run; the exit status."""
    options = _parse(arguments)
    compiler = os.environ.get("CLANG") or next(filter(None, map(shutil.which, COMPILERS)), None)
    if compiler is None:
        print("make fuzz-native needs clang 16 or newer: apt install clang-16 libclang-rt-16-dev")
        print("If yours has no version in its name, set CLANG=clang++")
        return 2
    programs = {target: build(compiler, target) for target in options.targets or SOURCE}
    if options.build_only:
        return 0
    broken = []
    for target, program in programs.items():
        if run(program, target, begin_corpus(target), options.seconds):
            broken.append(target)
    print(f"broken: {', '.join(broken)}" if broken else "nothing was broken")
    return 1 if broken else 0


def build(compiler: str, target: str) -> Path:
    """The program of a target; built only when a source is newer."""
    source = HERE / f"{SOURCE[target]}_target.cpp"
    names = LOOP_SOURCES if target in {"link", "ouch", "events"} else ROOMS
    rooms = [ROOT / "exchange" / room for room in names]
    sources = [
        source,
        *HERE.glob("*.hpp"),
        *(path for room in rooms for path in room.rglob("*.?pp")),
    ]
    newest = max(path.stat().st_mtime for path in sources)
    built = BUILT / f"{SOURCE[target]}_target"
    if not built.exists() or built.stat().st_mtime < newest:
        BUILT.mkdir(parents=True, exist_ok=True)
        includes = [f"-I{room}" for room in rooms]
        print(f"building {built} ...", flush=True)
        subprocess.run([compiler, *FLAGS, *includes, source, "-o", built], check=True)
    program = BUILT / target
    shutil.copy2(built, program)
    return program


def run(program: Path, target: str, corpus: Path, seconds: int) -> int:
    """Run a target; its exit status, other than 0 when something broke."""
    print(f"{target}: {seconds} s from {len(list(corpus.iterdir()))} inputs", flush=True)
    command: list[str | Path] = [
        program,
        f"-max_total_time={seconds}",
        f"-max_len={INPUT_BYTES_MAX}",
        f"-artifact_prefix={KEPT}/{target}-",
        "-print_final_stats=1",
        "-verbosity=1",
        corpus,
    ]
    settings = {"ASAN_OPTIONS": "detect_leaks=1", "UBSAN_OPTIONS": "print_stacktrace=1"}
    return subprocess.run(command, env=os.environ | settings, check=False).returncode


def begin_corpus(target: str) -> Path:
    """The folder of a target's inputs, with what it begins with."""
    folder = KEPT / "corpus" / target
    folder.mkdir(parents=True, exist_ok=True)
    for number, data in enumerate(_SEEDS[target]()):
        (folder / f"begin-{number}").write_bytes(data)
    return folder


def frame(entry: bytes, *, is_raw: bool = False) -> bytes:
    """An entry as `apply` reads it (`engine_target.cpp`)."""
    ts_ns = decode_entry_head(entry).ts_ns
    content = entry if is_raw else entry[ENTRY_HEAD_SIZE:]
    return struct.pack("<BQI", is_raw, ts_ns, len(content)) + content


def _sessions() -> Iterator[bytes]:
    for path in sorted(SESSIONS.glob("*.log")):
        framed = [frame(entry) for entry in read_log(path)]
        # Whole sessions are long; their beginnings, of all lengths, are quick to change.
        for size in (4, 8, 16, 32, 64):
            data = b"".join(framed[:size])
            if len(data) <= INPUT_BYTES_MAX:
                yield data
        yield frame(read_log(path)[0], is_raw=True)


def _snapshots() -> Iterator[bytes]:
    for path in sorted(SESSIONS.glob("*.log")):
        engine = build_engine(REFERENCE)
        for number, entry in enumerate(read_log(path)):
            engine.apply(entry)
            if number % 16 == 0 and len(engine.snapshot()) <= INPUT_BYTES_MAX:
                yield engine.snapshot()


def _batches() -> Iterator[bytes]:
    chance = random.Random(1)
    for path in sorted(SESSIONS.glob("*.log")):
        batches = map(build_engine(REFERENCE).apply, read_log(path)[:20])
        yield from (chance.randbytes(32) + raw for raw in batches if len(raw) < INPUT_BYTES_MAX)


def _messages() -> Iterator[bytes]:
    chance = random.Random(1)
    for _ in range(200):
        request = pb.OrderSessionRequest()
        request.logon.cancel_on_disconnect = chance.random() < 0.5
        for number in range(chance.randint(0, 4)):
            command = request.commands.add(request_no=number)
            part = getattr(command, chance.choice(("submit", "cancel", "replace", "mass_cancel")))
            part.SetInParent()
            for field in part.DESCRIPTOR.fields:
                if field.type == field.TYPE_STRING and chance.random() < 0.7:
                    setattr(part, field.name, chance.choice(("ABC", "main", "c1", "")))
                elif field.type in {field.TYPE_INT64, field.TYPE_UINT64} and chance.random() < 0.7:
                    setattr(part, field.name, chance.choice((1, 10, 1 << 40)))
        yield request.SerializeToString()


def _fix_inputs() -> Iterator[bytes]:
    order = "35=D|34=2|49=C|52=20270115-08:00:00.123|56=S|11=a|38=1.5|44=-.25|75=20270115|"
    yield to_wire(frame_fix(FIX44, order.replace("|", SOH)))
    report = pb.ExecutionReport(exec_id=1, order_id=2, cl_ord_id="a", order_qty=-5, price=10**11)
    report.transact_time.FromNanoseconds(18 * 10**17 + 5)
    yield report.SerializeToString()


def _fix_path_inputs() -> Iterator[bytes]:
    head = "34=2|49=C|52=20270115-08:00:00.123|56=S|11=b|60=20270115-08:00:00|"
    for text in (f"35=D|{head}38=1.5|44=-.25|", f"35=G|{head}41=a|37=7|38=10|44=9.50|58=x|"):
        yield to_wire(text.replace("|", SOH))
    texts = b"b\0a\0ABC\0main\0" + b"15\0-0.5\0USD\0fix:C\0"
    numbers = struct.pack("<6Q8q2IH7B", *range(1, 25))
    yield struct.pack("<HH", 1, 2 + len(numbers) + len(texts)) + numbers + texts


def _step(kind: int, data: bytes = b"") -> bytes:
    return bytes([kind, len(data)]) + data


def _link_inputs() -> Iterator[bytes]:
    body, sound, receive, flush = range(1, 5)
    zero, turn = bytes(16), _step(sound, b"entry") + _step(receive) + _step(flush)
    appends = [Append(7, 0, zero, entries, zero, 300) for entries in ([], [b"a", b"bc"])]
    for message in (*appends, Ack(7, 0, zero, 1 << 40, 70_000)):
        for leads in (b"\0", b"\1"):
            yield leads + _step(body, b"head" + msgpack.encode(message)) + 3 * turn


def _ouch_inputs() -> Iterator[bytes]:
    turn, lend = _step(2), _step(6) + _step(7)
    changes = replace("a", "b", 5, 99_0000) + cancel("b") + replace("b", "c", 5, 1)
    script = enter("a"), enter("ouch:b:") + b"\0\1R", changes, enter("d", "S", 1, 0), cancel("a")
    steps = b"".join(_step(0, one) + _step(1, one) + 3 * (lend + turn) for one in script)
    for settings in range(16):
        yield bytes([settings]) + steps


def _event_inputs() -> Iterator[bytes]:
    for path in sorted(SESSIONS.glob("*.log")):
        engine, data = build_engine(REFERENCE), b"\x40"
        for entry in read_log(path):
            data += frames.frame(frames.EVENTS, engine.apply(entry))
            if len(data) > INPUT_BYTES_MAX:
                break
            yield data


_SEEDS: dict[str, Callable[[], Iterator[bytes]]] = {
    "apply": _sessions,
    "restore": _snapshots,
    "request": _messages,
    "filter": _batches,
    "fix": _fix_inputs,
    "fix_path": _fix_path_inputs,
    "link": _link_inputs,
    "ouch": _ouch_inputs,
    "events": _event_inputs,
}


def _parse(arguments: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m tests.fuzz.native", description=__doc__)
    parser.add_argument("--seconds", type=int, default=60, help="of each target (60)")
    parser.add_argument("--build-only", action="store_true")
    parser.add_argument("targets", nargs="*", default=[], help="all, unless named")
    return parser.parse_args(arguments)


if __name__ == "__main__":
    sys.exit(main())
