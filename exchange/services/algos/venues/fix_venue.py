"""An outside venue over FIX 4.4. Each logon resets the sequences, so no child is ever resent."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping

from exchange.client import new_id
from exchange.model.market.instrument import Instrument
from exchange.model.notation.decimals import parse_decimal
from exchange.model.notation.price_scale import shown_price
from exchange.protocols.fix.codec import Field, FixMessage, fields, timestamp
from exchange.protocols.fix.connection import FixConnection
from exchange.protocols.fix.session import FixSession
from exchange.services.algos.execution.parent import ChildOrder, ChildOutcome
from exchange.services.algos.execution.router import Levels
from exchange.services.algos.units import qty_text, qty_units, value_units
from exchange.services.algos.venues.connector import (
    DEPTH,
    TERMS_CHECKED_S,
    require_terms,
    well_formed,
)
from exchange.services.runtime.outbound.outside_venue import ANSWER_S, OutsideVenue

UNCHECKED_HINT = "if the venue sends none, compare the terms yourself and set check_terms = false"
_FINAL = frozenset("2348C")
_CANCEL_WAS_JUDGED = frozenset("016")
_UNKNOWN_ORDER = "5"


class FixVenue:
    """The order router's connector to a venue over FIX 4.4. It logs on when first needed."""

    def __init__(self, venue: OutsideVenue, symbols: Mapping[str, str]) -> None:
        self._venue, self._symbols = venue, symbols
        self._link: tuple[FixSession, FixConnection] | None = None
        self._connecting = asyncio.Lock()
        self._inboxes: dict[str, asyncio.Queue[FixMessage]] = {}
        self._checked_until: dict[str, float] = {}

    async def book(self, instrument: Instrument) -> tuple[Levels, Levels]:
        """Bids and asks from a snapshot request."""
        request: list[Field] = [
            (262, new_id()),
            (263, 0),
            (264, DEPTH),
            (267, 2),
            (269, 0),
            (269, 1),
        ]
        request += [(146, 1), self._symbol(instrument)]
        entries = (await self._ask("V", request, lambda _: True)).group(269, 270, 271)
        with well_formed():
            bids, asks = (
                sorted(
                    (value_units(instrument, row[270]), qty_units(instrument, row[271]))
                    for row in entries
                    if row[269] == side
                )
                for side in "01"
            )
        return bids[::-1], asks

    async def check_terms(self, instrument: Instrument) -> None:
        """Raises ConnectionError unless a SecurityDefinition has our currency and multiplier."""
        if time.monotonic() < self._checked_until.get(instrument.symbol, 0):
            return
        symbol = self._symbol(instrument)
        answer = await self._ask("c", [(320, new_id()), (321, 0), symbol], lambda _: True)
        if not (currency := answer.get(15)):
            raise ConnectionError(
                f"no SecurityDefinition gives the currency of {symbol[1]}; {UNCHECKED_HINT}"
            )
        with well_formed():
            multiplier = parse_decimal(answer.get(231, "1")) or 1
        require_terms(instrument, str(symbol[1]), currency, multiplier)
        self._checked_until[instrument.symbol] = time.monotonic() + TERMS_CHECKED_S

    async def send(self, instrument: Instrument, child: ChildOrder) -> ChildOutcome:
        """Enter an immediate-or-cancel order and wait for its last report."""
        order = [*self._order(instrument, child), (40, 2), (59, 3)]
        order.append((44, shown_price(instrument, child.price)))
        return _outcome(
            instrument,
            child,
            await self._ask(
                "D", order, lambda m: m[35] == "j" or (m[35] == "8" and m.get(39) in _FINAL)
            ),
        )

    async def resolve(self, instrument: Instrument, child: ChildOrder) -> ChildOutcome | None:
        """A child's state, or None if it has not arrived and now never can."""
        order = self._order(instrument, child)
        answer = await self._ask("F", [*order, (41, child.id)], lambda _: True)
        if answer[35] != "8" and answer.get(102) not in _CANCEL_WAS_JUDGED:
            raise ConnectionError(f"the cancel request was refused: {answer.get(58)}")
        report = await self._ask("H", order[:3], lambda message: message.get(150) == "I")
        return None if report.get(103) == _UNKNOWN_ORDER else _outcome(instrument, child, report)

    async def close(self) -> None:
        if self._link:
            self._link[1].close()

    def _symbol(self, instrument: Instrument) -> Field:
        return 55, self._symbols.get(instrument.symbol, instrument.symbol)

    def _order(self, instrument: Instrument, child: ChildOrder) -> list[Field]:
        side = 1 if child.sign > 0 else 5 if child.is_short else 2
        qty, now = qty_text(instrument, child.qty), timestamp(time.time())
        return [(11, child.id), self._symbol(instrument), (54, side), (38, qty), (60, now)]

    async def _ask(
        self, kind: str, body: list[Field], is_answer: Callable[[FixMessage], bool]
    ) -> FixMessage:
        """Send a request whose first field is its id."""
        key = str(body[0][1])
        inbox = self._inboxes[key] = asyncio.Queue()
        try:
            async with asyncio.timeout(ANSWER_S):
                (await self._session()).send(kind, fields(*body), resend=False)
                while True:
                    if is_answer(message := await inbox.get()):
                        return message
        finally:
            del self._inboxes[key]

    async def _session(self) -> FixSession:
        async with self._connecting:
            if self._link is None or self._link[1].closed.is_set():
                session = self._venue.fix_session("ROUTER")
                session.on_message = self._deliver
                self._link = session, await self._venue.fix_logon(session, heartbeat_s=10)
            return self._link[0]

    def _deliver(self, message: FixMessage) -> None:
        key = message.get(11) or message.get(262) or message.get(320) or message.get(379, "")
        if inbox := self._inboxes.get(key):
            inbox.put_nowait(message)


def _outcome(instrument: Instrument, child: ChildOrder, report: FixMessage) -> ChildOutcome:
    if report[35] == "j" or report.get(39) == "8":
        return ChildOutcome(reject=report.get(58, "rejected")[:100])
    with well_formed():
        filled = qty_units(instrument, report[14])
        if not 0 <= filled <= child.qty:
            raise ValueError(f"CumQty {report[14]} is outside the order's quantity")
        value = value_units(instrument, report[6], filled) if filled else 0
        return ChildOutcome(filled, value, is_final=report[39] in _FINAL)
