"""What a test venue starts with."""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal
from typing import TYPE_CHECKING, Annotated, Any

import msgspec

from exchange.backtest.instruments import Key, checked_terms, guess_terms
from exchange.backtest.live.paper import list_contracts, refuse_inverse
from exchange.backtest.live.traders import add_trader
from exchange.backtest.messages import Contract
from exchange.client import AsyncClient
from exchange.client.messages import FeeSchedule
from exchange.files.extras import install_hint

if TYPE_CHECKING:
    from exchange.backtest import Recording

USUAL_MARKETS = ("BTC-USDT", "ETH-USDT")
Ppm = Annotated[int, msgspec.Meta(ge=-100_000, le=100_000)]


class Setup(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """`markets` are symbols, or terms by symbol. `symbols` chooses among those of `replay`."""

    markets: dict[str, dict[str, Any]] | list[str] = []
    traders: Annotated[tuple[str, ...], msgspec.Meta(min_length=1, max_length=100)] = (
        "alice",
        "bob",
    )
    funds: dict[str, Decimal] | None = None
    replay: tuple[str, ...] = ()
    symbols: tuple[str, ...] = ()
    maker_ppm: Ppm = 0
    taker_ppm: Ppm = 0
    edition: str | float | None = None

    def web_settings(self) -> dict[str, Any]:
        """What the setup adds to the web service's configuration."""
        return {}

    def recordings(self) -> list[Recording]:
        """Raises ValueError."""
        if not self.replay:
            return []
        try:
            from exchange.backtest import open_recordings  # noqa: PLC0415 - loads NumPy and Arrow
        except ModuleNotFoundError as error:
            raise ValueError(f"a replay needs: {install_hint('data')}") from error
        return open_recordings(*self.replay, symbols=self.symbols)

    def listings(self, recordings: list[Recording]) -> dict[Contract, Decimal]:
        """Each instrument with its first price, or 0. Raises ValueError."""
        found = {one.contract: one.first_price for one in recordings}
        for name in self.markets or (() if found else USUAL_MARKETS):
            terms: dict[str, Any] = {"symbol": name.upper()} | guess_terms(Key("", name))
            terms |= checked_terms(
                self.markets[name] if isinstance(self.markets, dict) and self.markets else {}
            )
            lot = Decimal("0.00001" if terms.get("base_asset") else 1)
            terms = {"tick": Decimal("0.01"), "lot": lot} | terms
            found[Contract(**terms)] = Decimal(0)
        for contract in found:
            refuse_inverse(contract)
        self._check_funds(found)
        return found

    def _check_funds(self, contracts: Iterable[Contract]) -> None:
        assets = {x for one in contracts for x in (one.currency, one.base_asset) if x}
        for asset, amount in (self.funds or {}).items():
            if not amount.is_finite() or amount < 0:
                raise ValueError(f"funds: {amount} {asset} must be 0 or more")
        if self.funds and assets.isdisjoint(map(str.upper, self.funds)):
            given, used = ", ".join(self.funds), ", ".join(sorted(assets))
            raise ValueError(f"funds: no market uses {given}; name at least one of {used}")

    async def apply(
        self, operator: AsyncClient, listings: dict[Contract, Decimal]
    ) -> dict[str, dict[str, str]]:
        """Fill an empty venue, and return each trader's key."""
        await list_contracts(operator, listings)
        if self.maker_ppm or self.taker_ppm:
            await operator.set_fee_schedule(
                FeeSchedule(maker_ppm=self.maker_ppm, taker_ppm=self.taker_ppm)
            )
        keys, funds = {}, {k.upper(): f"{v:f}" for k, v in (self.funds or {}).items() if v}
        for name in self.traders:
            await add_trader(operator, name, listings, None if self.funds is None else funds)
            made = await operator.create_api_key(member=name)
            keys[name] = {"key": made.key, "secret": made.secret}
        return keys
