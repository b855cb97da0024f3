"""The names and units of a market's members, accounts and instruments."""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache, partial
from typing import NamedTuple

from exchange.engine.port import Engine
from exchange.model.market.instrument import NAME_PATTERN, Account, Instrument, Member
from exchange.model.notation.price_scale import PriceScale
from exchange.model.notation.spelling import suggestion
from exchange.sim.arguments import Memo, positive


class UnitConverters(NamedTuple):
    """Converters between displayed and engine units, for the instruments of one scale.

    Native code reads them by position.
    """

    price: Memo
    qty: Memo
    shown_price: Memo
    shown_qty: Memo
    order_flags: int
    qty_decimals: int
    scale: PriceScale


class Listing(NamedTuple):
    """A simulated instrument's id, symbol and units. Native code reads them by position."""

    instrument_id: int
    symbol: str
    units: UnitConverters


@lru_cache(maxsize=64)
def units_of(scale: PriceScale, qty_decimals: int) -> UnitConverters:
    """The conversions for a price scale and a quantity precision."""
    lots = PriceScale(qty_decimals)
    return UnitConverters(
        Memo(partial(positive, "price", scale)),
        Memo(partial(positive, "qty", lots)),
        Memo(lambda units: scale.decimal(units) if units else None),
        Memo(lots.decimal if qty_decimals else int),
        scale.order_flags,
        qty_decimals,
        scale,
    )


def checked_name(argument: str, name: object) -> str:
    """A valid member or account name."""
    if not isinstance(name, str) or not NAME_PATTERN.fullmatch(name):
        raise ValueError(f"{argument}: {name!r:.80} must be a string of 1 to 32 of A-Z a-z 0-9 ._-")
    return str(name)


class SimDirectory:
    """A simulated market's members, accounts and instruments, by name and by id.

    Attributes:
        members: member id and default account id, by name.
        by_id: listings; key 0 holds one of them while all have the same units.
    """

    def __init__(self, engine: Engine) -> None:
        self.members: dict[str, tuple[int, int]] = {}
        self.member_names: dict[int, str] = {}
        self.accounts: dict[tuple[int, str], int] = {}
        self.by_symbol: dict[str, Listing] = {}
        self.by_id: dict[int, Listing] = {}
        instruments = (view.instrument for view in engine.instruments())
        self.update([*engine.members(), *engine.accounts(), *instruments])

    def update(self, rows: Iterable[Member | Account | Instrument]) -> None:
        """Take in new or changed reference data."""
        for row in rows:
            if isinstance(row, Member):
                self.member_names[row.member_id] = row.name
            elif isinstance(row, Account):
                self.accounts[row.member_id, row.name] = row.account_id
                ids = row.member_id, row.account_id
                self.members.setdefault(self.member_names[row.member_id], ids)
            else:
                self._list(row)

    def listing(self, symbol: str) -> Listing:
        """The instrument of a symbol, in either case."""
        found = self.by_symbol.get(str(symbol).upper())
        if found is None:
            hint = suggestion(str(symbol), self.by_symbol) or "; call add_instrument first"
            raise ValueError(f"symbol: {symbol!r:.80} is not listed{hint}")
        return found

    def find(self, member: str, account: str = "") -> tuple[int, int]:
        """Member id and account id; 0 for one that has not appeared yet."""
        ids = self.members.get(checked_name("member", member), (0, 0))
        if not account:
            return ids
        return ids[0], self.accounts.get((ids[0], checked_name("account", account)), 0)

    def _list(self, instrument: Instrument) -> None:
        units = units_of(PriceScale.of(instrument), instrument.qty_decimals)
        listing = Listing(instrument.instrument_id, instrument.symbol, units)
        if not self.by_id:
            self.by_id[0] = listing
        elif self.by_id.get(0, listing).units is not units:
            del self.by_id[0]
        if former := self.by_id.get(listing.instrument_id):
            del self.by_symbol[former.symbol]
        self.by_id[listing.instrument_id] = self.by_symbol[listing.symbol] = listing
