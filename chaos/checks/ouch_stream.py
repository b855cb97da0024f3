"""Check what an OUCH login received against its member's executions in the log."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from chaos.checks.checker import Violation
from chaos.checks.facts import ReportFacts
from exchange.model.enums import ExecType

PRICE_UNIT = 10**5
COMPARED = "kind", "token", "shares", "price", "reference", "match"
Row = tuple[str | int, ...]


@dataclass(slots=True)
class ReceivedMessages:
    """The OUCH messages that one login received during a chaos run.

    Attributes:
        runs: of decoded messages. A new run begins where a node said that it cannot resume.
        entered: tokens of the orders that the exchange must have taken.
    """

    runs: list[list[Any]] = field(default_factory=lambda: [[]])
    entered: list[str] = field(default_factory=list)


def check_stream(
    received: ReceivedMessages, executions: Iterable[ReportFacts], *, is_pruned: bool = False
) -> Iterator[Violation]:
    """Each run must be a gapless part of the log, and only pruning excuses a second run."""
    logged = list(filter(None, map(_of_fact, executions)))
    if len(received.runs) > 1 and not is_pruned:
        yield Violation("I8", "an OUCH session was not resumed, although the log is complete")
    places = {row: place for place, row in enumerate(logged)}
    for number, run in enumerate(received.runs):
        rows = list(map(_of_message, run))
        start = places.get(rows[0], 0) if number and rows else 0
        for place, row in enumerate(rows, start):
            if [row] != (due := logged[place : place + 1]):
                invariant = "I1" if row not in places else "I2" if places[row] < place else "I8"
                yield Violation(invariant, f"OUCH message {place + 1} is {row}, the log has {due}")
                break
    answers = Counter(row[1] for row in logged if row[0] in {"A", "J"})
    for token in received.entered:
        if (count := answers[token]) != 1:
            yield Violation("I2" if count else "I1", f"OUCH order {token} is logged {count} times")


def _of_fact(fact: ReportFacts) -> Row | None:
    token, former = (one.rpartition(":")[2] for one in (fact.cl_ord_id, fact.orig_cl_ord_id))
    price = fact.price // PRICE_UNIT
    canceled = "C", former or token, fact.order_qty - fact.cum_qty
    rows: dict[int, Row] = {
        ExecType.NEW: ("A", token, fact.leaves_qty, price, fact.order_id),
        ExecType.REPLACED: ("U", token, fact.leaves_qty, price, fact.order_id),
        ExecType.TRADE: ("E", token, fact.last_qty, fact.last_px // PRICE_UNIT, fact.trade_id),
        ExecType.CANCELED: canceled,
        ExecType.EXPIRED: canceled,
        ExecType.REJECTED: ("J", token),
    }
    return None if fact.poss_dup else rows.get(fact.exec_type)


def _of_message(message: Any) -> Row:
    return tuple(getattr(message, name) for name in COMPARED if hasattr(message, name))
