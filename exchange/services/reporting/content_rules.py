"""Check a new transaction report against the content rules that need no outside register.

The rules are those of RTS 22 and ESMA's validation rules (CON-...). Identifiers, country codes
and CONCAT codes of party data are checked when they are entered.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from exchange.model.market.instrument import Instrument
from exchange.model.notation.currencies import MINOR_DECIMALS
from exchange.services.reporting.iso20022 import Tree

NO_VENUE = frozenset({"XXXX", "XOFF"})


def broken(
    report: Tree, member: str, instrument: Instrument, ccp_lei: str, *, is_away: bool = False
) -> Iterator[str]:
    """What is wrong with a report and how to correct it."""
    trade, symbol = report["Tx"], instrument.symbol
    country = f"give {member} a country with `exctl party set`"
    if trade["TradVn"] in NO_VENUE and not is_away:
        yield f"field 36: {symbol} has no venue's MIC; use `exctl instrument update --mic`"
    elif not (trade["CtryOfBrnch"] or is_away):
        yield f"field 37: {country}"
    if instrument.currency not in MINOR_DECIMALS:
        yield f"field 34: {symbol} is quoted in {instrument.currency}, not an ISO 4217 currency"
    if instrument.bond.face_value and not trade["NetAmt"]:
        yield f"field 35: the clearing service did not supply the accrued interest of {symbol}"
    if not (ccp_lei or is_away):
        yield "fields 7 and 16: the counterparty must be the CCP; give house:ccp an LEI"
    if trade["TradgCpcty"] == "DEAL" and not report["InvstmtDcsnPrsn"]:
        yield f"CON-570: give {member} a decision maker with `exctl party set`"
    for side in (report["Buyr"], report["Sellr"]):
        if side["AcctOwnr"].get("CtryOfBrnch") == "":
            yield f"fields 8 and 17: {country}"
        if side["AcctOwnr"]["Id"].get("Prsn", {}).get("BirthDt", "") > trade["TradDt"][:10]:
            yield f"CON-110: a client of {member} was born after the trade"
    for field, name in ((57, "InvstmtDcsnPrsn"), (59, "ExctgPrsn")):
        person: Any = report[name].get("Prsn")
        if person and not _starts_with_country(person["Othr"]["Id"]):
            yield f"field {field}: a national id at {member} does not start with a country"


def _starts_with_country(code: str) -> bool:
    return code[:2].isalpha() and code[:2].isupper()
