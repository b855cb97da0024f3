"""Perpetual futures of a market: terms, leverage, wallets and positions."""

from __future__ import annotations

from decimal import Decimal
from typing import Any, NamedTuple

from msgspec.structs import astuple, replace

from exchange.engine.perpetual_views import PerpetualView
from exchange.model.enums import PositionSide
from exchange.model.money import perpetual as p
from exchange.model.money.funding_defaults import scale_defaults
from exchange.model.notation.decimals import decimal_of
from exchange.sim import arguments as a
from exchange.sim.edition import edition_of
from exchange.sim.log import OPERATOR, EngineDriver
from exchange.sim.results import CASH, Quantity, Result

_TERMS = {
    x.removesuffix("_ns"): x for x in p.PerpetualTerms.__struct_fields__ if not x.endswith("_id")
}


class Perpetual(NamedTuple):
    """The present prices and funding of a simulated perpetual future.

    `funding_rate` is what the premiums so far would give.
    """

    mark: Decimal
    index_price: Decimal
    is_stale: bool
    funding_rate: Decimal
    next_funding_ns: int
    open_interest: Quantity
    insurance_fund: Decimal


class Wallet(NamedTuple):
    """An account's money for the perpetuals of one currency, as in `WalletView`."""

    balance: Decimal
    isolated_margin: Decimal
    unrealised: Decimal
    initial_margin: Decimal
    order_margin: Decimal
    maintenance_margin: Decimal
    available: Decimal
    transferable: Decimal


class PerpetualPosition(NamedTuple):
    """An open position in a perpetual. Rank 1 is the first of its side to be deleveraged."""

    qty: Quantity
    leverage: int
    mode: str
    entry_price: Decimal
    liquidation_price: Decimal | None
    unrealised: Decimal
    isolated_margin: Decimal
    adl_rank: int


class Perpetuals:
    """The methods of `Market` for perpetual futures. A refused command raises ValueError."""

    _log: EngineDriver

    def set_perpetual(self, symbol: str, *, fund: str = "", **terms: Any) -> Result:
        """Make a future a perpetual, or change the named fields of its `PerpetualTerms`.

        `fund` is the member whose cash is the insurance fund, at first "insurance". `tiers` are
        rows of largest value, leverage and maintenance rate. Rates are fractions, and
        `funding_interval`, `basis_window`, `premium_period` and `backstop` are durations.
        """
        a.check_names("argument", terms, _TERMS)
        number = self._log.directory.listing(symbol).instrument_id
        changes: dict[str, Any] = {
            _TERMS[name]: _term(name, value) for name, value in terms.items()
        }
        view = self._log.engine.perpetual(number)
        if view is None and "tiers" not in terms:
            raise ValueError("tiers: a new perpetual needs them, like [(50_000, 20, '0.01')]")
        if fund or view is None:
            changes["insurance_account_id"] = self._log.ids_of(fund or "insurance")[1]
        old = view.terms if view else p.PerpetualTerms(number, 0, ())
        if interval_ns := changes.get("funding_interval_ns"):
            old = scale_defaults(old, interval_ns, edition_of(self._log.engine))
        made = replace(old, **changes)
        return self._log.administer(p.SetPerpetual(made, "", OPERATOR))

    def set_leverage(
        self, member: str, symbol: str, leverage: int = 0, *, mode: str = "", account: str = ""
    ) -> Result:
        """Change an account's leverage, its mode ("cross" or "isolated") or both."""
        how = (
            a.unsigned("leverage", leverage, 16),
            a.word("mode", p.MarginMode, mode) if mode else 0,
        )
        return self._log.administer(
            p.SetLeverage(*self._stake(member, account, symbol), *how, "", OPERATOR)
        )

    def set_position_mode(self, member: str, mode: str, *, account: str = "") -> Result:
        """Switch to "hedge" mode, where orders name their `position_side`, or back to "one_way"."""
        hedges = a.word("mode", p.PositionMode, mode) == p.PositionMode.HEDGE
        account_id = self._log.ids_of(member, account)[1]
        return self._log.administer(p.SetPositionMode(account_id, int(hedges), "", OPERATOR))

    def move_margin(
        self,
        member: str,
        symbol: str,
        amount: a.Number,
        *,
        isolated: bool = False,
        position_side: str = "",
        account: str = "",
    ) -> Result:
        """Move cash into the wallet, or from there to an isolated position; negative = back."""
        what = int(bool(isolated)), a.scaled("amount", amount, CASH.decimals, 127)
        return self._log.administer(
            p.MoveMargin(
                *self._stake(member, account, symbol), *what, "", OPERATOR, _side(position_side)
            )
        )

    def perpetual(self, symbol: str) -> Perpetual:
        """A perpetual's prices, funding and open interest."""
        view, units = self._contract(symbol), self._log.directory.listing(symbol).units
        return Perpetual(
            units.scale.decimal(view.mark),
            units.scale.decimal(view.index_price),
            not view.valid_until_ns,
            decimal_of(view.funding_rate, p.RATE_DECIMALS),
            view.next_funding_ns,
            units.shown_qty[view.open_interest],
            CASH.decimal(view.insurance_fund),
        )

    def wallet(self, member: str, asset: str = "USD", *, account: str = "") -> Wallet:
        """An account's wallet. `cash` includes its balance and isolated margin."""
        account_id = self._log.directory.find(member, account)[1]
        wallets = self._log.engine.perpetual_account(account_id).wallets
        found = (astuple(x)[:-1] for x in wallets if x.currency == asset.upper())
        return Wallet(*map(CASH.decimal, next(found, (0,) * len(Wallet._fields))))

    def perpetual_position(
        self, member: str, symbol: str, *, position_side: str = "", account: str = ""
    ) -> PerpetualPosition | None:
        """An account's position in a perpetual, if it has one. In hedge mode, name its side."""
        log, terms = self._log, self._contract(symbol).terms
        number, _, units = log.directory.listing(symbol)
        held = log.engine.perpetual_account(log.directory.find(member, account)[1], ranked=True)
        sides = {x.position_side: x for x in held.positions if x.instrument_id == number}
        if (view := sides.get(_side(position_side))) is None and sides:
            raise ValueError('position_side: give "long" or "short" in hedge mode, and only there')
        if not (view and view.qty) or (listed := log.engine.instrument(number)) is None:
            return None
        scale = listed.instrument.cash_scale
        return PerpetualPosition(
            units.shown_qty[view.qty],
            view.leverage,
            p.MarginMode(view.mode).name.lower(),
            units.scale.decimal(view.entry_price(scale)),
            units.scale.decimal(view.liquidation_price(terms, scale, held.pooled_with(view)))
            or None,
            CASH.decimal(view.unrealised),
            CASH.decimal(view.isolated_margin),
            view.adl_rank,
        )

    def _contract(self, symbol: str) -> PerpetualView:
        view = self._log.engine.perpetual(self._log.directory.listing(symbol).instrument_id)
        if view is None:
            raise ValueError(f"symbol: {symbol!r} is not a perpetual; call set_perpetual first")
        return view

    def _stake(self, member: str, account: str, symbol: str) -> tuple[int, int]:
        instrument_id = self._contract(symbol).terms.instrument_id
        return self._log.ids_of(member, account)[1], instrument_id


def _side(name: str) -> int:
    return a.word("position_side", PositionSide, name) if name else 0


def _term(name: str, value: Any) -> object:
    match name:
        case "tiers":
            return tuple(map(_tier, value if isinstance(value, list | tuple) else [value]))
        case "default_leverage":
            return a.unsigned(name, value, 16)
        case "funding_interval" | "basis_window" | "premium_period" | "backstop":
            return a.nanoseconds(value)
        case "impact_notional" | "open_interest_cap" | "fund_budget":
            return a.money(name, value)
        case "interest_rate":
            return a.scaled(name, value, p.RATE_DECIMALS, 31)
        case _:
            return a.unsigned(name, value, 31, p.RATE_DECIMALS)


def _tier(row: object) -> p.MarginTier:
    match row:
        case [cap, leverage, rate]:
            maintenance = a.unsigned("tiers", rate, 31, p.RATE_DECIMALS)
            return p.MarginTier(
                a.money("tiers", cap), a.unsigned("tiers", leverage, 16), maintenance
            )
        case _:
            raise ValueError(
                f"tiers: {row!r:.80} must be (largest value, leverage, maintenance rate)"
            )
