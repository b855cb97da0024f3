"""What the event index keeps of a batch gives the batch again, by the extension and without it."""

from __future__ import annotations

import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from exchange.engine.build import AUTO, build_engine
from exchange.model.batches import packed_batch
from exchange.model.batches.event_scan import NATIVE_SCAN
from exchange.model.batches.packed_batch import pack, unpack, unpack_plain
from exchange.model.event import Event, LevelChanged
from exchange.model.layout import CodecError
from exchange.model.wire.codec import encode_batch, encode_command, encode_entry, encode_event
from tests.exchange.engine.native.whole_market import WholeMarket
from tests.recorder import START_NS
from tests.strategies import wild_events

needs_native = pytest.mark.skipif(not NATIVE_SCAN, reason="nothing packs: no C++20 compiler")
ENTRIES = 200


def _batch(*events: Event, first_seq: int = 1) -> bytes:
    records = [encode_event(event, number) for number, event in enumerate(events)]
    return encode_batch(1, START_NS, first_seq, records)


def _outcome(stored: bytes, *, plain: bool) -> bytes | type[CodecError]:
    try:
        return unpack_plain(stored) if plain else unpack(stored)
    except CodecError:
        return CodecError


@needs_native
def test_batches_of_a_random_market_come_back_and_take_less_room(seed: int) -> None:
    """Entries of a hundred commands take about a third; from 28% to 37%, by the seed."""
    chance = random.Random(seed)
    market, engine, ts_ns = WholeMarket(chance), build_engine(AUTO), START_NS
    records = [encode_command(command) for command in market.desk.opening()]
    sizes = [0, 0]
    for index in range(1, ENTRIES):
        ts_ns += market.leap_ns()
        raw = engine.apply(encode_entry(index, 1, ts_ns, len(records), b"".join(records)))
        packed = pack(raw)
        assert unpack(packed) == unpack_plain(packed) == raw
        sizes = [sizes[0] + len(raw), sizes[1] + len(packed)]
        records = [market.record(ts_ns) for _ in range(100)]
    assert sizes[1] < sizes[0] * 0.45


@needs_native
@given(st.lists(wild_events(), max_size=8))
def test_any_events_come_back(events: list[Event]) -> None:
    """Records of one kind may have any lengths, one after the other."""
    raw = _batch(*events, *events[::-1], *events)
    packed = pack(raw)
    assert packed != raw
    assert unpack(packed) == unpack_plain(packed) == raw


@needs_native
@given(st.lists(wild_events(), max_size=3), st.data())
def test_damaged_bytes_mean_the_same_to_both(events: list[Event], data: st.DataObject) -> None:
    """The index is sealed; this is what stands behind the seal."""
    packed = bytearray(pack(_batch(*events, *events)))
    for _ in range(data.draw(st.integers(1, 3))):
        place = data.draw(st.integers(2, len(packed) - 1))
        packed[place] = data.draw(st.integers(0, 255))
    cut = bytes(packed[: data.draw(st.integers(2, len(packed)))])
    assert _outcome(cut, plain=False) == _outcome(cut, plain=True)


def test_a_batch_that_is_stored_as_it_is_stays_so() -> None:
    """Older nodes wrote such, and those without a compiler do."""
    raw = _batch(LevelChanged(1, 1, 5, 9, 2))
    assert unpack(raw) == raw
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(packed_batch, "NATIVE_SCAN", False)
        assert pack(raw) == raw


@pytest.mark.parametrize("cut", [2, 5, 6, 12, -1])
def test_a_packed_batch_that_ends_early_is_refused(cut: int) -> None:
    """Written out, so that the layout has a test where nothing packs."""
    head = _batch()
    groups = [head[at : at + 8] for at in range(0, 40, 8)]
    written = b"".join(
        bytes((sum(1 << i for i, byte in enumerate(group) if byte),)) + group.replace(b"\0", b"")
        for group in groups
    )
    packed = b"\x01\xff" + len(head).to_bytes(4, "little") + written
    assert unpack(packed) == unpack_plain(packed) == head
    for read in (unpack, unpack_plain):
        with pytest.raises(CodecError):
            read(packed[:cut])
        with pytest.raises(CodecError):
            read(packed + b"\0")
