"""The engine's marks and margin rules, applied to clearing's positions (rules version 10)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from exchange.engine.reference.risk.margin_requirements.offsets import (
    margin_offset,
    risk_group_of,
    underlying_weight,
)
from exchange.engine.reference.risk.margin_requirements.position_margin import (
    MarginLeg,
    MarginLevel,
    has_own_margin,
    outright_margin,
    own_margin,
)
from exchange.engine.reference.risk.prices.marks import valuation_price
from exchange.engine.reference.state import Listing, State
from exchange.model.market.instrument import Instrument
from exchange.model.money.risk import AccountFlag, AccountLimits
from exchange.services.clearing.amounts import value_at
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.valuation_price import add_listing, link_options

_LEVEL = MarginLevel.MAINTENANCE


class EngineModel:
    """Values clearing's positions with the reference engine's own mark and margin rules.

    It sets up some instruments as a closed market, at the books' prices.
    """

    def __init__(self, books: ClearingBooks, instruments: Iterable[int]) -> None:
        self._books, self._state = books, State()
        for key in instruments:
            self._list(key)
        link_options(books, self._state)

    def _list(self, key: int) -> None:
        if not key or key in self._state.listings:
            return
        listing = add_listing(self._books, self._state, key)
        for share in self._books.market.delivered(listing.instrument):
            self._list(share)
        self._list(listing.margin.spread_group_id)

    def mark(self, key: int) -> int:
        """The price at which the engine values an instrument without quotes; 0 = none."""
        return valuation_price(self._state.listings[key])

    def unit_value(self, instrument: Instrument) -> int:
        """The cash value of one base unit at that price."""
        return value_at(instrument, self.mark(instrument.instrument_id) or instrument.price_offset)

    def group(self, key: int) -> int:
        """The instrument that names the risk group of another."""
        return risk_group_of(self._state.listings[key])

    def has_own_margin(self, key: int) -> bool:
        """Whether it is an option or has margin terms."""
        return has_own_margin(self._state.listings[key])

    def margin(self, member: int, positions: Mapping[int, int], rate_bp: int) -> int:
        """The maintenance margin of one risk group; `rate_bp` applies where no terms are set.

        Settled shares count only as cover for short calls.
        """
        listings, cover = self._state.listings, dict[int, int]()
        for key, qty in positions.items():
            option = listings[key]
            if qty < 0 and option.is_call and (asset := option.underlying) and not asset.is_future:
                number = asset.instrument.instrument_id
                cover[number] = cover.get(number, 0) - qty * underlying_weight(
                    option
                ) // underlying_weight(asset)
        covered, pledged = dict(positions), 0
        for key, needed in cover.items():
            accounts = self._books.market.accounts_of[member]
            held = sum(self._books.settled.get((account, f"#{key}"), 0) for account in accounts)
            qty = max(min(held, needed - positions.get(key, 0)), 0)
            covered[key] = covered.get(key, 0) + qty
            pledged += qty * self.unit_value(listings[key].instrument)
        margin = self._margin(positions, rate_bp)
        return min(margin, max(self._margin(covered, rate_bp) - pledged, 0)) if pledged else margin

    def _margin(self, positions: Mapping[int, int], rate_bp: int) -> int:
        def leg_of(listing: Listing) -> MarginLeg:
            qty, mark = positions.get(listing.instrument.instrument_id, 0), valuation_price(listing)
            return MarginLeg(listing, qty, mark, qty * mark * listing.scale, 0, 0, 0, 0)

        legs = [leg_of(self._state.listings[key]) for key in sorted(positions)]
        has_terms = any((x.listing.underlying or x.listing).margin.has_requirement for x in legs)
        bp = 0 if has_terms else max(rate_bp, 1)  # an account's rate is also a floor; this is not
        limits = AccountLimits(
            0, flags=AccountFlag.PORTFOLIO_MARGIN, initial_margin_bp=bp, maintenance_margin_bp=bp
        )
        own = [leg for leg in legs if has_own_margin(leg.listing)]
        margin = sum(
            own_margin(limits, leg, _LEVEL)
            if has_own_margin(leg.listing)
            else outright_margin(limits, leg.listing, _LEVEL, abs(leg.value), abs(leg.position))
            for leg in legs
        )
        return (
            max(margin - margin_offset(self._state, limits, own, leg_of, _LEVEL), 0)
            if own
            else margin
        )
