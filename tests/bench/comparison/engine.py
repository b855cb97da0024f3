"""The native engine and CppTrader on one tape, encoded beforehand, without account limits."""

from __future__ import annotations

from functools import partial
from struct import pack

from exchange.model.enums import OrdType, TimeInForce
from exchange.model.wire.codec import encode_entry
from tests.bench.comparison.replay import replays, run_timed
from tests.bench.comparison.tape import CANCEL, NEW, read_tape
from tests.bench.workload import BATCH, NS_PER_ENTRY, START_NS, TICK, PlainWorkload, Tape

TITLE = "Engines: CPU nanoseconds per message"


def contenders(options, folder, _stack):
    messages = read_tape(options.tape)
    setup, entries = PlainWorkload(1, 1, 0, members=2).tape(0).setup, []
    for index, start in enumerate(range(0, len(messages), BATCH), len(setup) + 1):
        rows = messages[start : start + BATCH].tolist()
        body = b"".join(_record(number, row) for number, row in enumerate(rows, start))
        entries.append(encode_entry(index, 1, START_NS + index * NS_PER_ENTRY, len(rows), body))
    found = replays(Tape(setup, entries, len(messages)), folder / "tape")
    if options.cpptrader:
        found["CppTrader"] = partial(run_timed, (options.cpptrader, options.tape), len(messages))
    return found


def _record(number, row):
    """Packed directly: `encode_command` would take longer than all the measurements."""
    kind, sells, ioc, qty, order, ticks = row
    side = member = 1 + sells
    name, price = b"%08d" % number, ticks * TICK
    if kind == NEW:
        tif = TimeInForce.IOC if ioc else TimeInForce.GTC
        content = pack(
            "<3I3B3x2q8x9p", member, member, 1, side, OrdType.LIMIT, tif, qty, price, name
        )
    elif kind == CANCEL:
        content = pack("<IQ9px", member, order, name)
    else:
        content = pack("<IQ2q9px", member, order, qty, price, name)
    return pack("<HBB4x", 8 + len(content), kind + 1, 1) + content
