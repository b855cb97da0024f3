"""Apply blocks of events to the engine, in native code if possible."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from exchange.backtest import messages as m
from exchange.backtest.events import blocks as b
from exchange.backtest.mirror import MAKER, TAKER, BookMirror
from exchange.backtest.readers.recording import Recording
from exchange.backtest.replay.recorded_orders import RecordedOrders
from exchange.backtest.simulated import Depth, SimulatedVenue
from exchange.model.notation.decimals import decimal_places
from exchange.model.notation.price_scale import PriceScale
from exchange.native.topics import REPLAY


class Player:
    """Replays blocks of recorded market data events into a backtest's engine.

    It is the Python specification of native/auxiliary/replay. Instruments are given by their
    number.
    """

    def __init__(self, venue: SimulatedVenue, instruments: Sequence[RecordedOrders]) -> None:
        self._venue, self._instruments = venue, instruments
        self._mirrors = [BookMirror(one, one.contract, one) for one in instruments]
        for orders, mirror in zip(instruments, self._mirrors, strict=True):
            if orders.ignores_unsided_trades:
                mirror.ignore_unsided_trades()
        self._arrivals = [(0, 0, 0)] * len(instruments)
        self._ids = [venue.market.instrument(x.contract.symbol).instrument_id for x in instruments]
        self._now_ns = 0

    def play(self, block: b.Block, move_to: Callable[[int, bool], int]) -> None:
        """Apply events whose SOURCE is their instrument.

        `move_to` gets the next time, and whether a book may have changed. It returns when it
        is due again; before that it is needed only for a watched book or a scheduled call.
        """
        more = block[b.ARRIVAL].tolist(), block[b.SOURCE].tolist()
        for message, arrival_ns, number in zip(b.to_messages(block), *more, strict=True):
            ts_ns, kind, _, _, price, qty, _ = message
            if ts_ns != self._now_ns:
                self._now_ns = ts_ns
                move_to(ts_ns, True)  # noqa: FBT003 - as native code calls it
            if arrival_ns and kind < m.OPEN:
                latest_ns = max(self._arrivals[number][0], arrival_ns)
                self._arrivals[number] = latest_ns, arrival_ns, arrival_ns - ts_ns
            one = self._instruments[number]
            if kind >= m.OPEN or (one.waiting and qty and kind in m.TRADES):
                one.follow(kind, price, qty // int(one.contract.lot * m.ONE))
            self._mirrors[number].apply(message)

    def prices(self, number: int) -> tuple[int, int, int]:
        """The midpoint, the last trade and the price of a book with one side, or 0."""
        mirror = self._mirrors[number]
        return mirror.midpoint(), mirror.last_price, mirror.lone_price()

    def arrivals(self, number: int) -> tuple[int, int, int]:
        """When all events so far had arrived, when the last one did, and its delay."""
        return self._arrivals[number]

    def unknown(self, number: int) -> int:
        return self._mirrors[number].unknown

    def depth(self, number: int, count: int) -> Depth | None:
        """The best levels, or all, including deferred orders."""
        return self._venue.log.engine.depth(self._ids[number], count)

    # Native code saves work by the following. Here no order is deferred.

    def watch(self, number: int, bid: int, ask: int) -> None:
        """Changes beyond these prices need not be reported; 0 is no limit."""

    def prepare(self, number: int, is_buy: bool, price: int) -> None:  # noqa: FBT001
        """Enter the deferred orders that one could meet or queue behind; 0 is a market order."""

    def stop_deferring(self) -> None:
        """Enter all deferred orders, and later ones at once."""

    def close(self) -> None:
        """Free the books."""
        self._mirrors.clear()


def player_for(venue: SimulatedVenue, instruments: Sequence[RecordedOrders]) -> Player:
    """The native player needs the native engine, and prices in the default scale."""
    market = venue.market
    (maker, account), taker = venue.log.ids_of(MAKER), venue.log.ids_of(TAKER)
    engine: Any = market.engine
    port = getattr(engine, "port", None)
    if not (REPLAY and port and venue.log.context):
        return Player(venue, instruments)
    if any(orders.ignores_unsided_trades for orders in instruments):
        return Player(venue, instruments)
    rows = []
    for one in instruments:
        listed, lot = market.instrument(one.contract.symbol), one.contract.lot
        lot_size = (lot * one.contract.unit).scaleb(listed.qty_decimals)
        if lot_size != listed.lot_size or not PriceScale.of(listed).is_default:
            return Player(venue, instruments)
        steps = one.contract.tick * m.ONE, lot.scaleb(decimal_places(lot)), lot_size
        query = engine.depth_query(listed.instrument_id)
        rows.append(
            (one, query, listed.instrument_id, 0 if one.new_account else account, *map(int, steps))
        )
    native = REPLAY.Player()
    native.attach(port(), venue.log.context, venue, maker, *taker)
    for row in rows:
        native.add(*row)
    player: Player = native
    return player


def blocks_of(recordings: Sequence[Recording]) -> Iterator[b.Block]:
    """The events of all recordings but their bars, for `Player.play`."""

    def numbered(number: int) -> Iterator[b.Block]:
        recording = recordings[number]
        for block in () if recording.has_only_bars else recording.in_lots():
            block[b.SOURCE] = number
            yield b.where(block, ~b.is_kind(block, m.BARS)) if recording.has_bars else block

    return b.merge([numbered(number) for number in range(len(recordings))])
