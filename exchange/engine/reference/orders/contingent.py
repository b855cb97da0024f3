"""R3.5: contingent orders, and how many of them an account may have in one instrument.

A plain order costs something when it comes in, executes or ends. These wait for something, and
others' commands make the engine turn to them:

| order                                   | is looked at                                    |
|-----------------------------------------|-------------------------------------------------|
| pegged                                  | when the best price changes (R4.6)              |
| stop                                    | when it is triggered, with all others (R4.7)    |
| trailing stop                           | at each new best print for it (R4.7)            |
| all-or-none                             | after each command that touches the book (R4.8) |
| reduce-only                             | at each execution of its account (R3.3)         |
| that names the other one of an OCO      | at each change of a call (R6.2)                 |
| with a minimum quantity, in a dark book | when the midpoint changes                       |

The limit keeps one account from slowing everyone down.
"""

from __future__ import annotations

from exchange.model.enums import OrderFlag, OrdType
from exchange.model.orders.terms import OrderTerms

_PLAIN_TYPES = frozenset({OrdType.LIMIT.value, OrdType.MARKET.value, OrdType.MARKET_TO_LIMIT.value})
_FLAGS = OrderFlag.ALL_OR_NONE.value | OrderFlag.REDUCE_ONLY.value | OrderFlag.QUOTE.value


def is_contingent(ord_type: int, flags: int, terms: OrderTerms) -> bool:
    """Whether an order of these terms is one, for as long as it lives."""
    if ord_type not in _PLAIN_TYPES or flags & _FLAGS:
        return True
    return bool(terms.min_qty or terms.oco_cl_ord_id or terms.parent_cl_ord_id)
