"""Requests for the list, definitions and status of securities, and for the market's status."""

from __future__ import annotations

import time

from exchange.model.enums import InstrumentStatus, Phase
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import PriceScale
from exchange.protocols.fix.codec import Field, FixMessage
from exchange.rpc.translate.instrument_terms import further_shares
from exchange.services.fix.application.execution_reports.rejects import new_report_id
from exchange.services.fix.application.fields.values import RefusalError, choice, decimal, scales
from exchange.services.fix.application.instruments.listings import KINDS
from exchange.services.fix.application.instruments.perpetuals import terms_text
from exchange.services.fix.application.peer import FixRequestHandler
from exchange.services.runtime import Permission

SECURITIES_PER_MESSAGE = 100
# SecurityTradingStatus (326) and TradSesStatus (340). The market as a whole has the status of the
# first of these phases that any instrument is in.
_STATUS: dict[int, tuple[int, int]] = {
    Phase.CONTINUOUS: (17, 2),
    Phase.VOLATILITY_AUCTION: (5, 2),
    Phase.CLOSING_AUCTION: (5, 5),
    Phase.OPENING_AUCTION: (22, 4),
    Phase.PRE_OPEN: (21, 4),
    Phase.HALTED: (2, 1),
    Phase.POST_CLOSE: (18, 3),
    Phase.CLOSED: (18, 3),
}


class ReferenceDataHandler(FixRequestHandler):
    """Answers FIX requests for security lists, definitions and status, and session status."""

    permissions = dict.fromkeys("xceg", Permission.PUBLIC)

    async def handle(self, message: FixMessage) -> None:
        """Answer a request, or start or end a subscription."""
        if message[35] == "x":
            await self._list(message)
            return
        if message[35] == "c":
            await self._define(message)
            return
        is_security = message[35] == "e"
        name = message[324 if is_security else 335]
        if message[263] == "2":
            self.peer.unsubscribe(message, name)
            return
        symbols = [(await self.peer.instrument(message)).symbol] if is_security else []
        if message[263] == "1":
            self.peer.subscribe(self, message, name, lambda: self._status(message, symbols))
        else:
            await self._status(message, symbols)

    async def _status(self, request: FixMessage, symbols: list[str]) -> None:
        phases: dict[str, int] = {}
        last: list[Field] = []
        bands: list[Field] = []
        async with self.peer.client.watch_trading_status(*symbols) as updates:
            async for update in updates:
                phases.update((status.symbol, status.phase) for status in update.statuses)
                for status in update.statuses if symbols else ():
                    px = PriceScale.of(self.peer.ctx.directory.instrument_by_symbol(status.symbol))
                    limits = ((332, status.limit_up_px), (333, status.limit_down_px))
                    bands = [(tag, px.text(units)) for tag, units in limits if units]
                if update.continues:
                    continue
                phase = next((each for each in _STATUS if each in phases.values()), Phase.CLOSED)
                security, market = _STATUS[phase]
                body: list[Field] = [(335, request.get(335)), (336, 1), (340, market)]
                if symbols:
                    body = [(324, request[324]), (55, symbols[0]), (326, security)]
                    body += [*bands, (58, Phase(phase).name)]
                if body != last:
                    self.peer.send("f" if symbols else "h", *body, (325, "Y" if last else "N"))
                    last = body
                await self.peer.pace()
                if request[263] == "0":
                    return

    async def _listed(self, security_type: str | None) -> list[Instrument]:
        await self.peer.ctx.sync()
        return [
            each
            for each in self.peer.ctx.directory.instruments()
            if each.status == InstrumentStatus.ACTIVE
            and security_type in {None, KINDS[each.asset_class].security_types[0]}
        ]

    async def _define(self, request: FixMessage) -> None:
        """One SecurityDefinition for the instrument that is named, or for each of a list."""
        peer = self.peer
        is_list = choice({"0": False, "1": False, "3": True}, 321, request[321])
        try:
            if is_list:
                root, symbol_of = request.get(55, "[N/A]"), peer.ctx.directory.symbol
                found = [
                    each
                    for each in await self._listed(request.get(167))
                    if root in {"[N/A]", each.symbol, symbol_of(each.option.underlying_id)}
                ]
            else:
                found = [await peer.instrument(request)]
            text = "no instrument fits"
        except RefusalError as error:
            found, text = [], str(error)
        total = (393, len(found) if peer.is_fix42 else None)
        if not found:
            peer.send("d", (320, request[320]), (322, new_report_id()), (323, 6), total, (58, text))
        kind = 4 if is_list and (peer.is_fix42 or not peer.is_fix44) else 1  # 4.4 has no 4
        asked_at = time.monotonic()
        for instrument in found:
            body = await self._security(instrument, asked_at, is_definition=True)
            peer.send("d", (320, request[320]), (322, new_report_id()), (323, kind), total, *body)
            await peer.pace()

    async def _list(self, request: FixMessage) -> None:
        peer, kind = self.peer, request[559]
        found = [
            each
            for each in await self._listed(request.get(167, "") if kind == "1" else None)
            if kind != "0" or request.get(55) in {None, "[N/A]", each.symbol}
        ]
        is_supported = kind in {"0", "1", "4"}
        if not (found and is_supported):
            peer.send(
                "y", (320, request[320]), (322, new_report_id()), (560, 2 if is_supported else 1)
            )
            return
        asked_at = time.monotonic()
        for start in range(0, len(found), SECURITIES_PER_MESSAGE):
            part = found[start : start + SECURITIES_PER_MESSAGE]
            peer.send(
                "y",
                *((320, request[320]), (322, new_report_id()), (560, 0), (393, len(found))),
                *((893, "Y" if part[-1] is found[-1] else "N"), (146, len(part))),
                *[field for each in part for field in await self._security(each, asked_at)],
            )
            await peer.pace()

    def _also_delivered(self, instrument: Instrument) -> str:
        directory = self.peer.ctx.shard_of(instrument.symbol).directory
        listed = directory.instrument_by_symbol(instrument.symbol)
        shares = (
            [f"{x.qty} {x.symbol}" for x in further_shares(listed, directory)] if listed else []
        )
        return f"also delivers {', '.join(shares)}" if shares else ""

    async def _security(
        self, instrument: Instrument, asked_at: float, *, is_definition: bool = False
    ) -> list[Field]:
        px, qty = scales(instrument)
        tick, lot = decimal(instrument.tick_size, px.decimals), decimal(instrument.lot_size, qty)
        least, most = decimal(instrument.min_order_qty, qty), decimal(instrument.max_order_qty, qty)
        series = self.peer.listings.series(instrument)
        right = [] if self.peer.is_fix44 else [series.pop(3)]  # FIX 5.0 has it further down
        terms = self._also_delivered(instrument)
        if perpetual := await self.peer.listings.perpetuals.of(instrument, asked_at):
            terms = terms_text(perpetual)
            series.insert(1, (762, "PERP"))
        head: list[Field] = [
            (55, instrument.symbol),
            *(((48, instrument.isin), (22, 4)) if instrument.isin else ()),
            *series,
            (231, instrument.contract_multiplier),
        ]
        venue, currency = (207, instrument.mic), (15, instrument.currency)
        if self.peer.is_fix44:  # which has no tag for the tick size
            text = f"tick {tick} {terms}".strip()
            return [*head, venue, currency, (561, lot), (562, least), (58, text)]
        head += [(969, tick), *right, venue]
        sizes: list[Field] = [(562, least), (1140, most), (561, lot)]
        if is_definition:  # which has them by market segment
            return [*head, currency, (58, terms), (1310, 1), (1301, instrument.mic), *sizes]
        return [*head, *sizes, currency, (58, terms)]
