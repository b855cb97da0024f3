"""What must hold of the general ledger, whatever has happened."""

from __future__ import annotations

from collections import Counter
from fractions import Fraction

from exchange.rpc.catalogue import request_for


async def sheet_of(client, asset, **period):
    """The lines, totals and income of one asset, by name."""
    (one,) = (await client.call(request_for("GetBalanceSheet", asset=asset, **period))).sheets
    totals = {name: getattr(one, name) for name in ("assets", "liabilities", "equity", "customers")}
    return {x.name: x.amount for x in one.lines}, totals, {x.name: x.amount for x in one.income}


async def check_ledger(client):
    """Each entry balances, the journal adds up to the sheet, and the sheet to the accounts."""
    entries, journal = Counter(), Counter()
    for line in await client.rows(request_for("ListJournalLines")):
        credit = Fraction(line.credit or 0) - Fraction(line.debit or 0)
        entries[line.entry] += credit
        journal[line.name, line.asset] += credit
    assert not any(entries.values())
    shown = Counter()
    for one in (await client.call(request_for("GetBalanceSheet"))).sheets:
        assert Fraction(one.assets) == Fraction(one.liabilities) + Fraction(one.equity)
        for line in one.lines:
            assert line.name != "due:unexplained", one
            sign = -1 if line.section == "assets" else 1
            shown[line.name, line.asset] = sign * Fraction(line.amount)
    assert journal == shown
