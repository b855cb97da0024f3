"""An account's portfolios on several shards, added up."""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal, localcontext

from exchange.api.v1.risk_service_pb2 import Balance, Portfolio
from exchange.model.notation.decimals import trimmed_text

_AMOUNTS = [
    field.name
    for field in Balance.DESCRIPTOR.fields
    if field.type == field.TYPE_STRING and field.name != "currency"
]
_DIGITS = 100


def summed(portfolios: Iterable[Portfolio]) -> list[Portfolio]:
    """One portfolio per account, with all holdings and the earliest deadline of a margin call."""
    accounts: dict[tuple[str, str], Portfolio] = {}
    for part in portfolios:
        whole = accounts.setdefault((part.member, part.account), part)
        if whole is not part:
            whole.holdings.extend(part.holdings)
            whole.day_trades += part.day_trades
            known = {balance.currency: balance for balance in whole.balances}
            for balance in part.balances:
                if balance.currency in known:
                    _add(known[balance.currency], balance)
                else:
                    whole.balances.append(balance)
            whole.balances.sort(key=lambda balance: balance.currency)
    return list(accounts.values())


def _add(whole: Balance, part: Balance) -> None:
    with localcontext(prec=_DIGITS):
        for name in _AMOUNTS:
            if amount := Decimal(getattr(part, name) or 0):
                total = Decimal(getattr(whole, name) or 0) + amount
                setattr(whole, name, trimmed_text(total))
    if deadlines := [one.call_deadline for one in (whole, part) if one.HasField("call_deadline")]:
        whole.call_deadline.FromNanoseconds(min(one.ToNanoseconds() for one in deadlines))
