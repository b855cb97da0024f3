"""FIX 4.4 market data: a snapshot (W), increments by price level (X) and trading status (f)."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from decimal import Decimal

from exchange.protocols.fix.codec import Field, FixMessage, fields
from exchange.protocols.fix.session import FixSession
from exchange.services.consolidator.feed import GapError, VenueFeed
from exchange.services.consolidator.sources import DEPTH, RETRY_S, SourceBook, number
from exchange.services.runtime.outbound.outside_venue import OutsideVenue

LEVELS_MAX = 10_000
_BID, _OFFER, _TRADE = "012"
_DELETE = "2"
_KINDS = {"0": "trade", "1": "correction", _DELETE: "bust"}
_TRADING = frozenset({"3", "17"})  # SecurityTradingStatus: resume, ready to trade
_NOT_TRADING = frozenset({"1", "2", "4", "5", "18", "19", "21", "22"})


class _WatchedSession(FixSession):
    """A FIX session that shows each message before it repairs a gap.

    Market data is not resent.
    """

    on_arrival: Callable[[FixMessage], None]

    def receive(self, message: FixMessage) -> None:
        self.on_arrival(message)
        super().receive(message)


async def follow(venue: OutsideVenue, feed: VenueFeed) -> None:
    """Log on and subscribe."""
    session = venue.fix_session("FEED", _WatchedSession)
    reader = _Reader(feed, session)
    connection = await venue.fix_logon(session, max(int(feed.config.stale_s / 3), 1))
    try:
        for book in reader.books.values():
            book.subscribe(session)
        await connection.closed.wait()
    finally:
        connection.close()
    raise reader.error or ConnectionError(session.close_reason)


class _Book:
    """One symbol's book, built from FIX market data snapshots and increments."""

    def __init__(self, key: str, source: SourceBook) -> None:
        self.key, self.source, self.is_open = key, source, True
        self.sides: dict[str, dict[Decimal, Decimal]] = {}

    def subscribe(self, session: FixSession) -> None:
        symbol = 55, self.source.name
        request: list[Field] = [(262, self.key), (263, 1), (264, DEPTH), (265, 1), (267, 3)]
        request += [(269, _BID), (269, _OFFER), (269, _TRADE), (146, 1), symbol]
        session.send("e", fields((324, f"s{self.key}"), symbol, (263, 1)), resend=False)
        session.send("V", fields(*request), resend=False)

    def apply(self, row: dict[int, str]) -> None:
        if row[269] == _TRADE and (action := row.get(279)):  # that of a snapshot is an old trade
            price, qty = (number(row[tag]) if tag in row else None for tag in (270, 271))
            self.source.trade(row.get(278), price, qty, kind=_KINDS[action])
        elif (side := self.sides.get(row[269])) is not None:
            if row.get(279) == _DELETE:
                side.pop(number(row[270]), None)
            else:
                side[number(row[270])] = number(row[271])
            if len(side) > LEVELS_MAX:
                raise ValueError(f"more than {LEVELS_MAX} levels")

    def publish(self) -> None:
        if self.sides:
            bids, asks = self.sides[_BID].items(), self.sides[_OFFER].items()
            self.source.set_book(bids, asks, is_open=self.is_open)


class _Reader:
    """Dispatches the market data messages of one FIX session to the symbols' books."""

    def __init__(self, feed: VenueFeed, session: _WatchedSession) -> None:
        self._feed, self._session = feed, session
        self.books = {str(n): _Book(str(n), x) for n, x in enumerate(feed.sources.values(), 1)}
        self.error: Exception | None = None
        session.on_arrival, session.on_message = self._check_sequence, self._deliver

    def _check_sequence(self, message: FixMessage) -> None:
        expected, seq = self._session.journal.next_in, message.get(34, "")[:18]
        if seq.isdecimal() and int(seq) > expected:
            self._end(GapError(f"MsgSeqNum {seq} came instead of {expected}"))
        else:
            self._feed.confirm()

    def _deliver(self, message: FixMessage) -> None:
        book = self.books.get(message.get(262) or message.get(324, "")[1:])
        try:
            if book and not self.error:
                self._apply(book, message)
        except KeyError as error:
            self._end(ValueError(f"a {message[35]} message lacks or misuses {error}"))
        except ValueError as error:
            self._end(ValueError(f"a {message[35]} message is malformed: {error}"))

    def _apply(self, book: _Book, message: FixMessage) -> None:
        match message[35]:
            case "W":
                book.sides = {_BID: {}, _OFFER: {}}
                for row in message.group(269, 270, 271):
                    book.apply(row)
            case "X":
                for row in message.group(279, 269, 270, 271, 278):
                    book.apply(row)
            case "f" if (status := message.get(326)) in _TRADING | _NOT_TRADING:
                book.is_open = status in _TRADING
            case "Y":
                book.sides = {}
                book.source.fail(f"the venue refused {book.source.name}: {message.get(58, '')}")
                asyncio.get_running_loop().call_later(RETRY_S, self._ask_again, book)
        book.publish()

    def _ask_again(self, book: _Book) -> None:
        if not self._session.close_reason:
            book.subscribe(self._session)

    def _end(self, error: Exception) -> None:
        self.error = self.error or error
        self._session.close(str(error))
