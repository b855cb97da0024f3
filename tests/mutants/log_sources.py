"""The logs that `log_search.py` tries: those of other tests, and random variations of them."""

from __future__ import annotations

from contextlib import contextmanager, suppress
from unittest import mock

import msgspec

from exchange.engine.build import build_engine
from exchange.engine.native.engine import NativeEngine
from exchange.engine.port import NATIVE
from exchange.model.command import CommandKind
from exchange.model.layout import CodecError
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_9
from exchange.model.wire import codec
from exchange.scenario import parse, run
from tests.fuzz.course import run_course
from tests.fuzz.rare_paths import Log
from tests.fuzz.steps import Entry
from tests.properties.adversary import Adversary, play
from tests.properties.discovery_adversary import DiscoveryAdversary
from tests.properties.perpetual_adversary import PerpetualAdversary
from tests.properties.price_adversary import PriceAdversary
from tests.test_scenarios import FILES

PLAYERS = (Adversary, PerpetualAdversary, PriceAdversary, DiscoveryAdversary)
RECALLS = (CommandKind.RECALL_TRADE, CommandKind.RECALL_ORDER)
SECOND_NS = 10**9
DELAYS_NS = (1, SECOND_NS, 60 * SECOND_NS, 300 * SECOND_NS, 3600 * SECOND_NS, 86400 * SECOND_NS)


@contextmanager
def _first_engine_log():
    """Yields a list that gets the log of the first native engine that applies an entry."""
    engines, logs = [], []
    apply = NativeEngine.apply

    def noting(engine, entry):
        if not engines:
            engines.append(engine)
            logs.append(Log(engine.rules_version, []))
        if engine is engines[0]:
            records = codec.split_commands(entry[codec.ENTRY_HEAD_SIZE :])
            ts_ns = codec.decode_entry_head(entry).ts_ns
            logs[0].entries.append(Entry(ts_ns, tuple(record for _, record in records)))
        return apply(engine, entry)

    with mock.patch.object(NativeEngine, "apply", noting):
        yield logs


def scenario_logs():
    for path in FILES:
        with _first_engine_log() as logs:
            run(parse(path.name, path.read_text("utf-8")), (NATIVE,), rules=NEWEST_RULES)
        yield from logs


def adversary_logs(seed):
    for player in PLAYERS:
        with _first_engine_log() as logs:
            play(seed, engine=NATIVE, player=player)
        yield from logs


def without_recalls(log):
    """The engines trust a recalled trade or order, which is true only of the unchanged log."""

    def is_kept(record):
        return codec.decode_command_record(record).kind not in RECALLS

    entries = [Entry(ts_ns, tuple(filter(is_kept, records))) for ts_ns, records in log.entries]
    return Log(log.rules, entries)


def fuzzer_log(seed):
    steps = run_course(seed, make=lambda _: build_engine(NATIVE)).steps
    entries = [step for step in steps if isinstance(step, Entry)]
    return without_recalls(Log(build_engine(NATIVE).rules_version, entries))


def _fields(value):
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.astuple(value)
    return value if isinstance(value, tuple) else ()


def _numbers(value, path=()):
    """Yield each number in a command, with the positions that lead to it."""
    if isinstance(value, int):
        yield path, value
    for position, field in enumerate(_fields(value)):
        yield from _numbers(field, (*path, position))


def _replaced(value, path, number):
    if not path:
        return number
    fields = list(_fields(value))
    fields[path[0]] = _replaced(fields[path[0]], path[1:], number)
    return tuple(fields) if type(value) is tuple else type(value)(*fields)


def _last_digit(number):
    """The value of the last digit that is not 0. It is a guess at the tick or the lot."""
    return 10 ** (len(str(number)) - len(str(number).rstrip("0"))) if number else 1


def _decoded(record):
    framed = codec.decode_command_record(record)
    return codec.decode_command(framed), framed.session_id


def _with_other_number(chance, record, other_record):
    """One number changes a little, a lot, or to a number of the other command."""
    command, session_id = _decoded(record)
    numbers = list(_numbers(command)) or [((), 0)]
    path, old = chance.choice([x for x in numbers if x[1] or chance.random() < 0.4] or numbers)
    if not path:
        return record
    others = [number for _, number in _numbers(_decoded(other_record)[0]) if number] or [1]
    last_digit = _last_digit(old)
    near = (old + 1, old - 1, old + last_digit, old - last_digit, chance.choice(others))
    far = (0, 1, 2, 3, -old, old * 2, old // 2, old * 10, old // 10, 10 ** chance.randrange(13))
    new = chance.choice(chance.choice((near, far)))
    return codec.encode_command(_replaced(command, path, new), session_id)


def _with_new_ids(chance, record):
    """A copy would count as a retry."""
    command, session_id = _decoded(record)
    names = [name for name in ("cl_ord_id", "request_id") if hasattr(command, name)]
    ids = {name: f"v{chance.randrange(1000)}" for name in names}
    return codec.encode_command(msgspec.structs.replace(command, **ids), session_id)


def _delayed(entries, delay_ns):
    return [entry._replace(ts_ns=entry.ts_ns + delay_ns) for entry in entries]


def _change(chance, entries, other_log):
    at = chance.randrange(len(entries))
    ts_ns, records = entries[at]
    other_records = chance.choice(entries).records
    match chance.choice(("number",) * 5 + ("copy", "copy", "borrow", "drop", "delay")):
        case "number" if records and other_records:
            changed = list(records)
            position = chance.randrange(len(records))
            changed[position] = _with_other_number(chance, records[position], other_records[0])
            entries[at] = Entry(ts_ns, tuple(changed))
        case "copy" | "borrow" as kind:
            source = other_records if kind == "copy" else chance.choice(other_log.entries).records
            copies = [_with_new_ids(chance, record) for record in source]
            if copies and chance.random() < 0.6:
                copies[0] = _with_other_number(chance, copies[0], copies[0])
            entries.insert(at + 1, Entry(ts_ns, tuple(copies)))
        case "drop" if len(entries) > 1:
            del entries[at]
        case "delay":
            entries[at:] = _delayed(entries[at:], chance.choice(DELAYS_NS))


def variation(chance, log, other_log):
    """A log with a few changes. It may borrow commands from the other one."""
    entries = list(log.entries)
    for _ in range(chance.choice((1, 2, 3, 5, 8))):
        with suppress(CodecError):  # the number does not fit its field
            _change(chance, entries, other_log)
    is_older = chance.random() < 0.15
    return Log(chance.randint(RULES_9 - 1, NEWEST_RULES) if is_older else log.rules, entries)


def series(chance, log):
    """Logs that differ in one number or one time: a function of a step, and the last step.

    Step 0 gives `log`.
    """
    at = chance.randrange(len(log.entries))
    before, (entry, *after) = log.entries[:at], log.entries[at:]
    position = chance.randrange(len(entry.records) or 1)
    command, session_id = _decoded(entry.records[position]) if entry.records else (None, 0)
    numbers = [(path, old) for path, old in _numbers(command) if old and type(old) is int]

    def with_delay(step):
        return Log(log.rules, before + _delayed([entry, *after], step))

    if not numbers or chance.random() < 0.1:
        gap_ns = entry.ts_ns - before[-1].ts_ns if before else 0
        return with_delay, chance.choice((-gap_ns, *DELAYS_NS[1:]))
    path, old = chance.choice(numbers)
    unit = _last_digit(old) // chance.choice((1, 1, 10, 100, 10**4, 10**18)) or 1

    def with_number(step):
        records = list(entry.records)
        changed = _replaced(command, path, old + step * unit)
        records[position] = codec.encode_command(changed, session_id)
        return Log(log.rules, [*before, Entry(entry.ts_ns, tuple(records)), *after])

    steps = old // unit
    return with_number, chance.choice((1 - steps, 1 - steps, steps, 30 * steps, 10**6 * steps))
