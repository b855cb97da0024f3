"""Open the general ledger of books that were upgraded, or that began with a snapshot."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from exchange.engine.port import Engine
from exchange.ledger.accounts import LedgerAccountKind
from exchange.ledger.claims import insurance_accounts
from exchange.ledger.ledger import Ledger
from exchange.model.store.namespaces import OWN_ACCOUNTS
from exchange.model.store.record_store import record_limits
from exchange.services.clearing.accounting import closing, own_accounts
from exchange.services.clearing.books import chart_of_accounts
from exchange.services.clearing.books.general_ledger import OPENING
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.shard_events import book_id

_NAMES = {
    LedgerAccountKind.FEES: chart_of_accounts.FEES,
    LedgerAccountKind.CLEARING: chart_of_accounts.VARIATION,
}


def open_ledger(books: ClearingBooks, engines: Mapping[int, Engine]) -> None:
    """Book what is missing against UNASSIGNED. The engines have applied the same events."""
    general = books.general
    if general.head.is_open:
        return
    missing = Counter(
        {
            (general.name_of(account), unit): amount
            for (account, unit), amount in books.settled.items()
            if account < 0 and not unit.startswith("#")
        }
    )
    for record in engines[0].records(OWN_ACCOUNTS, "", record_limits(engines[0].rules_version)[0]):
        own_accounts.follow_record(books, record.key, is_own=True)
    for shard, engine in engines.items():
        for key, account in insurance_accounts(engine).items():
            own_accounts.follow_fund(books, book_id(books, shard, key), account)
        ledger = Ledger()
        ledger.load(engine)
        for (kind, _, unit), amount in ledger.balances_after((LedgerAccountKind.FEES, 0, (0, ""))):
            if kind in _NAMES:
                missing[_NAMES[kind], unit.currency] += amount
    counted = {chart_of_accounts.VARIATION, *chart_of_accounts.OF_HOUSE.values()}
    missing.subtract({key: x for key, x in general.balances.items() if key[0] in counted})
    missing.subtract(
        {key: x for key, x in general.earned.items() if key[0] == chart_of_accounts.FEES}
    )
    with general.entry(OPENING, ""):
        for (name, asset), amount in missing.items():
            general.post(OPENING, asset, amount, debit=chart_of_accounts.UNASSIGNED, credit=name)
        closing.revalue(books, OPENING, chart_of_accounts.UNASSIGNED)
    general.set_open(is_open=True)
