"""What the program of the former snapshot format wrote of a market is the same market here."""

from __future__ import annotations

import pytest

from exchange.engine.build import BUILT_ENGINES, build_engine
from exchange.engine.port import Engine
from exchange.engine.reference.orders.idempotency import LATE_REQUESTS_NS
from exchange.engine.reference.snapshot.migration import in_this_format
from exchange.model.command import CloseSession, CreateMember
from exchange.model.event import AdminAccepted, AdminRejected
from exchange.model.layout import CodecError
from exchange.model.reject import RejectReason
from exchange.model.wire.codec import decode_batch, encode_command, encode_entry
from tests.golden.golden_file import GOLDEN

FORMER = (GOLDEN / "snapshots" / "format-1.snapshot").read_bytes()
ENTRY, NOW_NS = 205, 1_700_090_024_000_005_243  # of which it is


@pytest.fixture(params=BUILT_ENGINES)
def engine(request: pytest.FixtureRequest) -> Engine:
    """An engine that goes on from the former snapshot."""
    taken_over = build_engine(request.param)
    taken_over.restore(in_this_format(FORMER))
    return taken_over


def answer(engine: Engine, ts_ns: int, request_id: str) -> AdminAccepted | AdminRejected:
    """What becomes of a command that the market has not seen under this request_id."""
    body = encode_command(CreateMember("new", request_id, "op"))
    entry = encode_entry(engine.applied_index + 1, 2, ts_ns, 1, body)
    events = [record.event for record in decode_batch(engine.apply(entry))[1]]
    (found,) = [one for one in events if isinstance(one, AdminAccepted | AdminRejected)]
    return found


def test_the_market_is_the_one_it_was(engine: Engine) -> None:
    assert (engine.applied_index, engine.next_event_seq, engine.trading_day) == (ENTRY, 1274, 4)
    held = {view.instrument_id: view.qty for view in engine.positions(1)}
    assert held == {1: 1155, 2: 275, 4: 90, 6: 800, 7: 60}
    rules = engine.trading_rules(4)
    assert rules is not None
    assert (rules.dynamic_band_bp, rules.breaker_3_bp, rules.min_closing_qty) == (1000, 2000, 0)


def test_requests_of_before_are_known_as_if_of_the_last_moment(engine: Engine) -> None:
    refused = answer(engine, NOW_NS, "req-65")
    assert isinstance(refused, AdminRejected)
    assert refused.reason == RejectReason.DUPLICATE_REQUEST_ID

    for number, late_ns in enumerate((LATE_REQUESTS_NS, LATE_REQUESTS_NS + 1)):
        close = encode_command(CloseSession(0, f"close-{number}", "op"))
        at = engine.applied_index + 1
        engine.apply(encode_entry(at, 2, NOW_NS + late_ns, 1, close))
        is_free = isinstance(answer(engine, NOW_NS + late_ns, "req-66"), AdminAccepted)
        assert is_free == (number == 1)


def test_a_snapshot_of_today_stays_as_it_is(engine: Engine) -> None:
    snapshot = engine.snapshot()
    assert in_this_format(snapshot) is snapshot


def test_one_that_is_cut_off_is_refused(engine: Engine) -> None:
    digest = engine.digest()
    for size in range(0, len(FORMER), 101):
        with pytest.raises(CodecError):
            engine.restore(in_this_format(FORMER[:size]))
    assert engine.digest() == digest
