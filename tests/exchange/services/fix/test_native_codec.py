"""The native FIX codec gives what the Python codec gives."""

from __future__ import annotations

import random
from collections import Counter
from functools import partial
from types import SimpleNamespace

import pytest

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1.order_service_pb2 import ExecutionReport
from exchange.native.topics import FIX as NATIVE
from exchange.protocols.fix import codec, validation
from exchange.protocols.fix.codec import FIX44, FIXT11, SOH, FixDecoder, frame, to_wire
from exchange.protocols.gateway_link.reports import PlainReport
from exchange.services.fix.application.execution_reports import report_writer
from exchange.services.fix.application.peer import FixPeer
from exchange.services.fix.config import Config
from exchange.services.fix.store import SessionNotes
from tests.exchange.protocols.fix.test_protocol import PIECES, SEEDS, content

pytestmark = pytest.mark.skipif(NATIVE is None, reason="the native FIX codec is not built")

ROUNDS = [2500, pytest.param(200_000, marks=[pytest.mark.long, pytest.mark.timeout(600)])]
ORDER = "11=a=b|55=é|54=1|40=2|38=10|44=-.5|59=6|20001=N|432=20270229|126=20280229-23:59:60.123456"
ORDINARY = api.EXEC_TYPE_NEW, api.EXEC_TYPE_TRADE, api.EXEC_TYPE_CANCELED, api.EXEC_TYPE_REPLACED
VALUES = {
    60: "19700101-00:00:00 20270229-00:00:00 21000229-00:00:00 00000101-00:00:00 "
    "20271301-00:00:00 20270100-00:00:00 20270101-24:00:00 20270101-00:60:00 20270101-00:00:61 "
    "20270101-00:00:00. 20270101-00:00:00.123456789012 20270101-00:00:00.1234567890123",
    99: f". - -. 1. .1 +1 1e3 1.2.3 --1 ² {'9' * 40} {'9' * 41} .{'9' * 40} 1.{'9' * 41}",
    369: f"0 -1 {'9' * 18} {'9' * 19}",
    75: "2027011 20270115 202701150",
}


@pytest.fixture
def both(monkeypatch):
    """Calls a function with and without the extension. Counts the results of the extension."""
    taken = Counter()

    def counted(name):
        def call(*arguments):
            result = getattr(NATIVE, name)(*arguments)
            taken[name, bool(result)] += 1
            return result

        return call

    spy = SimpleNamespace(**{name: counted(name) for name in ("parse", "passes", "frame")})

    def run(function, *arguments):
        results = []
        for native in (spy, None):
            for module in (codec, validation, report_writer):
                monkeypatch.setattr(module, "NATIVE", native)
            results.append(function(*arguments))
        assert results[0] == results[1], arguments
        return results[0]

    run.taken = taken
    return run


def read(chunks, bytes_max):
    decoder, found = FixDecoder(bytes_max), []
    for chunk in chunks:
        decoder.feed(chunk)
        while True:
            try:
                if (message := decoder.next_message()) is None:
                    break
                found.append((type(message), {**message}, message.raw, message.tags, message.texts))
                validation.validate(message)
            except validation.SessionRejectError as error:
                found.append((error.reason, error.tag, str(error)))
            except codec.GarbledError as error:
                found.append(str(error))
            except codec.TooLargeError as error:
                return [*found, str(error)]
    return found


@pytest.mark.parametrize("rounds", ROUNDS)
def test_generated_and_mutated_messages(both, rounds):
    chance = random.Random(rounds)

    def mutate(text, times):
        for _ in range(times):
            at = chance.randrange(len(text))
            piece = chance.choice([*PIECES, "€", chr(chance.randrange(256))])
            text = text[:at] + piece + text[at + chance.randrange(3) :]
        return text

    for _ in range(rounds):
        frames = []
        for _ in range(2):
            text = mutate(
                content(2, *chance.choice([*SEEDS, *[("D", ORDER)] * 8])), chance.randrange(3)
            )
            text = both(frame, chance.choice((FIX44, FIXT11, "FIX", "FIX.4.4.4.4.4")), text)
            frames.append(mutate(text, chance.random() < 0.2))
        data = to_wire("".join(frames))
        cut = chance.randrange(len(data))
        both(read, [data[:cut], data[cut:]], chance.choice((100, 65_536, 65_536)))
    assert len(both.taken) == 6
    assert min(both.taken.values()) > rounds // 100


@pytest.mark.parametrize("tag", VALUES)
def test_values_at_the_edge_of_their_format(both, tag):
    results = set()
    for value in VALUES[tag].split():
        text = content(2, "D", f"{tag}={value}|{ORDER}")
        results.add(len(both(read, [to_wire(frame(FIX44, text))], 65_536)))
    assert results == {1, 2}  # accepted, and rejected


def random_report(chance):
    def amount():
        return chance.choice((0, 1, 10**9, -1500, 2**63 - 1, -(2**63), chance.getrandbits(40)))

    def rarely(usual, *others):
        return chance.choice(others) if chance.random() < 0.03 else usual

    report = ExecutionReport(
        exec_id=chance.getrandbits(64),
        order_id=rarely(chance.getrandbits(64), 0),
        first_order_id=rarely(0, 7),
        cl_ord_id=rarely("a|{}=1", "", f"a{SOH}", "é€"),
        exec_type=chance.choice(ORDINARY),
        ord_status=chance.choice(list(report_writer.ORD_STATUS)),
        symbol=rarely("ABC", "", "GONE"),
        account=rarely("main", ""),
        side=rarely(chance.choice((1, 2)), 0),
        ord_type=rarely(api.ORD_TYPE_LIMIT, *api.OrdType.values()),
        time_in_force=chance.choice(api.TimeInForce.values()),
        flags=chance.choice((0, 0, *api.OrderFlag.values())) | chance.choice((0, 1, 16)),
        log_index=chance.randrange(3),
        cum_notional="1500",
        book=chance.choice((0, api.BOOK_KIND_DARK)),
        source=chance.choice(("", "fix:A")),
        tags=chance.choice(("", "448=X,D,1|526=%C3%A9", "526=%E2%82%AC")),
        **{name: amount() for name in ("order_qty", "cum_qty", "leaves_qty", "price", "avg_px")},
    )
    report.transact_time.FromNanoseconds(chance.randrange(2**63))
    if rarely(0, 1):
        report.expire_time.FromSeconds(1_900_000_000)
    if report.exec_type == api.EXEC_TYPE_TRADE or rarely(0, 1):
        report.last_qty, report.last_px, report.trade_id = amount(), amount(), rarely(5, 0)
        report.liquidity = chance.randrange(3)
        report.commission, report.commission_currency = chance.choice((("", ""), ("-0.5", "USD")))
    if report.exec_type == api.EXEC_TYPE_CANCELED:
        report.cancel_reason = chance.choice(api.CancelReason.values())
    if report.exec_type in {api.EXEC_TYPE_CANCELED, api.EXEC_TYPE_REPLACED}:
        report.orig_cl_ord_id = chance.choice(("", "old"))
    return report


@pytest.mark.parametrize("rounds", ROUNDS)
def test_generated_reports(both, rounds):
    chance, native = random.Random(rounds), Counter()

    def written(report, instrument, is_fix44, drop_copy):
        sent = []
        peer = SimpleNamespace(
            write=lambda *message: sent.append(message),
            config=Config(),
            timestamp=lambda ns: codec.precise_timestamp(ns, 3),
            journal=SimpleNamespace(notes=lambda topic: SessionNotes(topic, {})),
            ctx=SimpleNamespace(instrument_at=lambda name, _: {"ABC": instrument}.get(name)),
            login=SimpleNamespace(drop_copy=drop_copy),
            is_fix44=is_fix44,
        )
        peer.parties = partial(FixPeer.parties, peer)
        native_body = report_writer.ExecutionReportWriter(peer)._native_body(report)  # noqa: SLF001
        native[type(report), report.exec_type] += bool(native_body)
        report_writer.ExecutionReportWriter(peer).report(report)
        return sent

    for _ in range(rounds):
        instrument = SimpleNamespace(
            symbol="FORMER",
            price_decimals=chance.choice((0, 2, 9, 18)),
            price_offset=chance.choice((0, 0, 10**12)),
            qty_decimals=chance.choice((0, 3, 18)),
        )
        choices = chance.random() < 0.5, chance.random() < 0.2
        report = random_report(chance)
        sent = both(written, report, instrument, *choices)
        assert sent
        if not (report.book or report.HasField("expire_time")):
            plain = PlainReport(*(getattr(report, x, 0) for x in PlainReport.__struct_fields__))
            plain.ts_ns = report.transact_time.ToNanoseconds()
            assert both(written, plain, instrument, *choices) == sent
    assert len(native) == 2 * len(ORDINARY)
    assert min(native.values()) > rounds // 20
