"""Links one party's trading across its accounts, and across an underlying and its derivatives."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from typing import NamedTuple

from msgspec.structs import replace

from exchange.model.enums import OptionType, Side
from exchange.model.market.instrument import Instrument
from exchange.services.surveillance.detection.state import Act, Market, Trader

DESKS_MAX = 8
"""The most recently active accounts that are linked: in the underlying, and in its derivatives."""


def direction_of(instrument: Instrument) -> int:
    """-1 if it gains when its underlying falls, else 1."""
    return -1 if instrument.option.option_type == OptionType.PUT else 1


def underlying_of(symbol: str, underlyings: Mapping[str, str]) -> str:
    """The symbol that the thresholds name as this one's underlying; itself if none."""
    return next((to for one, to in underlyings.items() if fnmatchcase(symbol, one)), symbol)


class RelatedTrader(NamedTuple):
    """A trader's own party in another account or a related instrument, for surveillance.

    `is_inverse`: a put against the rest.
    """

    market: Market
    trader: Trader
    is_inverse: bool

    def side(self, side: int) -> int:
        """The side there that means the same."""
        return Side.BUY + Side.SELL - side if self.is_inverse else side


def foreign(act: Act, source: Market, alerted: Market) -> Act:
    """An act as evidence in another market's alert."""
    return act if source is alerted else replace(act, instrument_id=source.instrument_id)


class RelatedTraders:
    """Finds a party's trading in its other accounts and in related instruments.

    It looks them up in the markets' `desks`.
    """

    def __init__(self, markets: dict[int, Market], underlyings: Mapping[str, str]) -> None:
        self._markets, self._underlyings = markets, underlyings
        self._roots: dict[int, int] = {}

    def forget(self) -> None:
        """Call when the instruments change."""
        self._roots.clear()

    def note(self, market: Market, trader: Trader, party: int) -> None:
        """Make an active trader known to the others of its party."""
        root, own = self._root(market), (market.instrument_id, trader.owner)
        known = [*(desk for desk in root.desks.get(party, ()) if desk != own), own]
        in_root = [desk for desk in known if desk[0] == root.instrument_id]
        others = [desk for desk in known if desk[0] != root.instrument_id]
        root.desks[party] = in_root[-DESKS_MAX:] + others[-DESKS_MAX:]
        relatives = list(self.of(market, trader, party))
        trader.has_relatives = bool(relatives)
        for relative in relatives:
            relative.trader.has_relatives = True

    def of(self, market: Market, trader: Trader, party: int) -> Iterator[RelatedTrader]:
        """Other accounts in this instrument, and all in its underlying or its derivatives."""
        root = self._root(market)
        for instrument_id, owner in root.desks.get(party, ()):
            other = self._markets[instrument_id]
            found = other.traders.get(owner)
            if (
                found
                and found is not trader
                and (market is root or other is root or other is market)
            ):
                yield RelatedTrader(other, found, other.direction != market.direction)

    def prune(self, market: Market) -> None:
        """Drop the parties that have no trader left."""
        market.desks = {
            party: desks
            for party, desks in market.desks.items()
            if any(owner in self._markets[number].traders for number, owner in desks)
        }

    def _root(self, market: Market) -> Market:
        if market.instrument_id not in self._roots:
            root = self._markets.get(market.underlying_id, market)
            if (symbol := underlying_of(root.symbol, self._underlyings)) != root.symbol:
                root = next((one for one in self._markets.values() if one.symbol == symbol), root)
            self._roots[market.instrument_id] = root.instrument_id
        return self._markets[self._roots[market.instrument_id]]
