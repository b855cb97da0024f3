"""Resolve names in queries. Commands leave unknown names for the engine to reject."""

from __future__ import annotations

from exchange.errors import ClientFault
from exchange.feeds.refdata.directory import Directory
from exchange.model.market.instrument import Account, Instrument, Member
from exchange.model.notation.price_scale import PRICE_SCALES_KEY

SHOWN = 50
"""Characters of a wrong name that the answer repeats."""


def named_instrument(directory: Directory, symbol: str, field: str = "symbol") -> Instrument:
    """The instrument with a symbol; ClientFault UNKNOWN_SYMBOL."""
    found = directory.instrument_by_symbol(symbol)
    if found is None:
        raise unknown_instrument(symbol, field)
    return found


def refuse_scaled(directory: Directory, symbol: str) -> None:
    """Raise ClientFault if a caller that assumes units of 1e-9 names a scaled instrument."""
    found = directory.instrument_by_symbol(symbol)
    if found is not None and found.is_scaled:
        raise ClientFault(
            "PRICE_SCALE_REQUIRED",
            f"prices of {symbol} are not in units of 1e-9 (price_decimals {found.price_decimals}, "
            f"price_offset {found.price_offset}); use that scale, flag orders PRICE_SCALED and "
            f"send the metadata `{PRICE_SCALES_KEY}: 1`",
        )


def named_member(directory: Directory, name: str) -> Member:
    """The member with a name; ClientFault UNKNOWN_MEMBER."""
    found = directory.member_by_name(name)
    if found is None:
        raise unknown("UNKNOWN_MEMBER", "member", name, "member")
    return found


def named_account(directory: Directory, member_id: int, name: str) -> Account:
    """The account of a member with a name, "" = its first one; ClientFault UNKNOWN_ACCOUNT."""
    found = directory.account_by_name(member_id, name)
    if found is None:
        raise unknown("UNKNOWN_ACCOUNT", "account", name, "account")
    return found


def unknown_instrument(symbol: str, field: str = "symbol") -> ClientFault:
    """What to raise where no instrument has this symbol."""
    return unknown("UNKNOWN_SYMBOL", "instrument", symbol, field)


def unknown(reason: str, kind: str, name: str, field: str) -> ClientFault:
    """What to raise where nothing of a kind has this name."""
    return ClientFault(reason, f"there is no {kind} {name[:SHOWN]!r}", field=field)
