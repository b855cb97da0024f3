"""Books without a venue, which a test fills and reads in whole units."""

from __future__ import annotations

from contextlib import contextmanager
from decimal import Decimal

import pytest
from msgspec.structs import replace

from exchange.errors import ClientFault
from exchange.model.enums import AssetClass
from exchange.model.versions.rules_version import RULES_12
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.books.history import HistoryFilter
from exchange.services.clearing.books.records import Leg
from exchange.services.clearing.settlement.netting import novate
from tests.exchange.services.clearing.service_fakes import ABC, PX, TODAY, FakeVenue


def cash(amount):
    return int(Decimal(amount) * ONE)


@contextmanager
def refused(part, field=""):
    """Expect a ClientFault whose message has this part, and that blames `field` if one is given."""
    with pytest.raises(ClientFault) as caught:
        yield
    assert part in caught.value.message
    if field:
        assert caught.value.message.startswith(f"{field}: ")


class PlainBooks(FakeVenue):
    """An asset is a currency, a coin or an instrument's id."""

    def __init__(self, shards=1, rules=RULES_12):
        super().__init__(shards)
        for shard in range(shards):
            self.books.note_rules(shard, rules)

    def add_pair(self, base, quote, price, **terms):
        terms = {"base_asset": base, "currency": quote, "reference_price": price * PX, **terms}
        return self.add(f"{base}{quote}", AssetClass.CRYPTO, **terms)

    def change(self, key, **terms):
        """Change an instrument, but not its mark."""
        self.market.instruments.put(key, replace(self.market.instruments[key], **terms))

    def give(self, account, amount, asset="USD", kind="deposit"):
        is_security = isinstance(asset, int)
        unit, size = (f"#{asset}", amount) if is_security else (asset, cash(amount))
        self.books.record(kind, "", Leg(account, unit, size))

    def owe(self, account, qty, amount=None, *, key=ABC, day=TODAY):
        """Add to an obligation, by default at a price of 100. A positive `qty` is received."""
        change = qty, cash(-100 * qty if amount is None else amount)
        return novate(self.books, self.market.instruments[key], day, account, change)

    def held(self, account, *, settled=False):
        """The balances other than 0, as displayed."""
        rows = self.books.settled if settled else self.books.totals([account])
        return {
            self.market.name(unit): self.market.text(unit, amount)
            for (key, unit), amount in rows.items()
            if key == account and amount
        }

    def journal(self, kind):
        """Account and displayed amount of each row of a kind."""
        rows = self.books.history.entries(HistoryFilter())
        return [(row.account, self.market.shown(row)[1]) for row in rows if row.kind == kind]
