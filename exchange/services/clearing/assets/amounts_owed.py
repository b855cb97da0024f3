"""Send the engine what accounts will receive or pay, so that it counts before the pay date."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from fractions import Fraction

from exchange.model.market.instrument import Instrument
from exchange.model.money.transfer import LEGS_MAX
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import (
    DeclaredReceivables,
    HouseAccount,
    Leg,
    QueuedCommand,
)

Amounts = Mapping[int, Fraction | int]


def declare(books: ClearingBooks, name: str, instrument: Instrument, exact: Amounts) -> None:
    """Set the amounts owed under a name, rounded as they will be paid. Only changes are sent."""
    if not books.has_risk_model(instrument):
        return
    shard = books.shard_of(instrument.instrument_id)
    declare_on(books, name, shard, instrument.currency, exact)


def declare_on(books: ClearingBooks, name: str, shard: int, currency: str, exact: Amounts) -> None:
    """Set rounded amounts owed that belong to no instrument. Only changes are sent."""
    owed = books.owed.get(name) or DeclaredReceivables(shard, currency)
    rounded = {key: books.rounded(owed.currency, amount) for key, amount in exact.items()}
    _change(books, name, owed, {key: amount for key, amount in rounded.items() if amount})


def declare_exact(
    books: ClearingBooks, name: str, instrument: Instrument, amounts: dict[int, int]
) -> None:
    """Set amounts that accounts owe each other, without rounding. Only changes are sent."""
    new = DeclaredReceivables(books.shard_of(instrument.instrument_id), instrument.currency)
    _change(books, name, books.owed.get(name, new), dict(amounts))


def pay_declared(books: ClearingBooks, name: str, kind: str) -> None:
    """Pay those as they stand, and end them in the same command."""
    owed = books.owed[name]
    legs = [Leg(key, owed.currency, amount) for key, amount in sorted(owed.amounts.items())]
    where = books.paid_on(owed.shard)
    books.transfer(f"{kind} {name}", books.book(kind, name, legs), settles=name, **where)
    books.owed.drop(name)


@contextmanager
def declaring(
    books: ClearingBooks, name: str, instrument: Instrument, exact: Amounts
) -> Iterator[None]:
    """Declare payables before the commands that move the value, and receivables after them.

    No account is then ever worth more in the engine than it really is.
    """
    declare(books, name, instrument, {key: min(amount, 0) for key, amount in exact.items()})
    yield
    declare(books, name, instrument, exact)


def pay(
    books: ClearingBooks,
    name: str,
    label: tuple[str, str],
    currency: str,
    exact: Amounts,
    *,
    withheld: Mapping[int, int] | None = None,
    payer: HouseAccount = HouseAccount.ISSUERS,
    shard: int | None = None,
) -> None:
    """Pay, and end each account's amount owed in the same command. `label` is kind and detail.

    What was never declared is paid on `shard`.
    """
    owed = books.owed.get(name)
    if owed is None:
        where = books.paid_on(shard) if shard is not None and books.settles_by_shard else {}
        books.pay(*label, currency, exact, payer, withheld=withheld, **where)
        return
    where = books.paid_on(owed.shard)
    books.pay(*label, currency, exact, payer, withheld=withheld, settles=name, **where)
    owed.amounts = {
        key: amount
        for key, amount in owed.amounts.items()
        if books.rounded(currency, exact.get(key, 0)) == (withheld or {}).get(key, 0)
    }
    _change(books, name, owed, {})


def refresh(books: ClearingBooks, effect: QueuedCommand) -> None:
    """Bring a refused declaration up to date, since later ones or the payment have overtaken it."""
    owed = books.owed.get(effect.arguments["name"])
    amounts = owed.amounts if owed else {}
    effect.arguments["rows"] = [(key, amounts.get(key, 0)) for key, _ in effect.arguments["rows"]]


def _change(
    books: ClearingBooks, name: str, owed: DeclaredReceivables, amounts: dict[int, int]
) -> None:
    keys = sorted({*amounts, *owed.amounts})
    rows = [(key, amounts.get(key, 0)) for key in keys if amounts.get(key) != owed.amounts.get(key)]
    for start in range(0, len(rows), LEGS_MAX):
        books.command(
            "declare_owed",
            f"amounts owed for {name}",
            name=name,
            shard=owed.shard,
            currency=owed.currency,
            rows=rows[start : start + LEGS_MAX],
        )
    books.owed.put(name, owed).amounts = amounts
    if not amounts:
        books.owed.drop(name)
