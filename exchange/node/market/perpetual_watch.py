"""Alarms and metrics of perpetuals: stale indexes, and insurance funds that cannot pay."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import TYPE_CHECKING

from prometheus_client.core import GaugeMetricFamily

from exchange.engine.perpetual_views import PerpetualView
from exchange.model.enums import InstrumentStatus, Phase
from exchange.model.market.instrument import Instrument
from exchange.model.money.perpetual import RATE_SCALE
from exchange.model.units import CASH_DECIMALS
from exchange.node.market.core import MarketCore

if TYPE_CHECKING:
    from prometheus_client.metrics_core import Metric

PERIOD_S = 1.0
NAMES_SHOWN = 10
_STALE = (
    "no current index price for {}: funding and liquidation wait, and orders can only reduce; "
    "check `exctl consolidated sources SYMBOL`, then run `exctl marks set SYMBOL` "
    "with --from-sources or --index"
)
_EMPTY = (
    "the insurance fund in {} is empty or overdrawn, so traders bear further losses; "
    "pay into its account, which `exctl perpetual show` names"
)


class PerpetualWatch:
    """Raises alarms and keeps metrics for perpetuals: stale indexes and insurance funds.

    Event loop thread, except for `metrics`.
    """

    def __init__(self, core: MarketCore) -> None:
        self._core = core
        self._rows: list[tuple[Instrument, PerpetualView]] = []

    async def run(self) -> None:
        """Check until canceled."""
        try:
            while True:
                await self.check()
                await asyncio.sleep(PERIOD_S)
        except Exception as error:  # outermost: the node must not go on unwatched
            self._core.fail(error)

    async def check(self) -> None:
        """Read the perpetuals and set the alarms. One that is not in use yet raises none."""
        core = self._core
        known = map(core.directory.instrument, core.feeds.history.perpetuals.listed_at)
        active = [one for one in known if one and one.status == InstrumentStatus.ACTIVE]
        if active or self._rows:
            self._rows = await core.query(
                lambda engine: [
                    (x, view) for x in active if (view := engine.perpetual(x.instrument_id))
                ]
            )
        stale, empty = set(), set()
        for listed, view in self._rows:
            is_open = (
                view.index_price and core.directory.phase(listed.instrument_id) != Phase.CLOSED
            )
            if not view.valid_until_ns and (view.open_interest or is_open):
                stale.add(listed.symbol)
            if view.insurance_fund < 0 or (view.open_interest and not view.insurance_fund):
                empty.add(listed.currency)
        core.alarms.set("perpetual-index", _alarm(_STALE, stale))
        core.alarms.set("insurance-fund", _alarm(_EMPTY, empty))

    def metrics(self) -> Iterator[Metric]:
        """As of the last check."""
        if not (rows := self._rows):
            return
        stale, interest, rate = (
            GaugeMetricFamily(f"exchange_perpetual_{name}", text, labels=["symbol"])
            for name, text in (
                ("stale", "1 = no current index price"),
                ("open_interest", "The sum of the long positions"),
                ("funding_rate", "The next funding rate so far"),
            )
        )
        for listed, view in rows:
            stale.add_metric([listed.symbol], int(not view.valid_until_ns))
            interest.add_metric([listed.symbol], view.open_interest / 10**listed.qty_decimals)
            rate.add_metric([listed.symbol], view.funding_rate / RATE_SCALE)
        fund = GaugeMetricFamily("exchange_insurance_fund", "Its balance", labels=["currency"])
        for currency, balance in {x.currency: view.insurance_fund for x, view in rows}.items():
            fund.add_metric([currency], balance / 10**CASH_DECIMALS)
        yield from (stale, interest, rate, fund)
        text = "Margin pools below their maintenance margin"
        yield GaugeMetricFamily("exchange_liquidating_pools", text, value=rows[0][1].liquidating)


def _alarm(text: str, names: set[str]) -> str:
    more = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
    return text.format(", ".join(sorted(names)[:NAMES_SHOWN]) + more) if names else ""
