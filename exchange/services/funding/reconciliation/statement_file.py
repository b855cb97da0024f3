"""Reads a custodian's statement file: camt.053, or a table of balances or of transactions."""

from __future__ import annotations

import re
from typing import Any

from exchange.api.v1.funding_service_pb2 import StatedBalance
from exchange.errors import OperatorFault
from exchange.files.text import decode, read_bytes
from exchange.services.funding.reconciliation.balance_table import read_statement
from exchange.services.funding.reconciliation.camt053 import read_camt053
from exchange.services.funding.reconciliation.statement_lines import size_problem
from exchange.services.funding.reconciliation.transaction_table import read_transactions

_XML = re.compile(r"\s*<([?!]|[\w:]+\s+xmlns|Document)")


def read_file(
    path: str,
    *,
    transactions: bool = False,
    balance: str | None = None,
    custodian: str = "",
    **reading: Any,
) -> list[StatedBalance]:
    """Read a statement in the format that its content and the options select.

    The arguments are the options of `exctl funding reconcile`. Raises OperatorFault.
    """
    raw = read_bytes(path)
    text = decode(raw, "cp1252")
    if _XML.match(text):
        if balance or any(reading.values()):
            raise OperatorFault(f"{path}: is XML, to which only the option --custodian applies")
        try:
            balances = read_camt053(text)
        except ValueError as error:
            raise OperatorFault(f"{path}: {error}") from error
    elif transactions or balance:
        balances = read_transactions(path, balance, raw=raw, **reading)
    else:
        balances = _read_balances(path, raw=raw, **reading)
    if problem := size_problem(sum(len(stated.transactions) for stated in balances)):
        raise OperatorFault(f"{path}: {problem}")
    for stated in balances:
        stated.custodian = stated.custodian or custodian
    return balances


def _read_balances(path: str, **reading: Any) -> list[StatedBalance]:
    try:
        return read_statement(path, **reading)
    except OperatorFault as error:
        raise OperatorFault(f"{error}\nIf it lists transactions, add --transactions") from error
