"""Parse order terms such as `stop=` and `peg=`. The engine validates them."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from exchange.model.enums import TrailUnit
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.identity import REUSE_ID
from exchange.model.orders.term_table import FLAGS, NAMED_TERMS, Term, TermUnit
from exchange.model.orders.terms import ChangedTerms, OrderTerms
from exchange.model.units import CASH_DECIMALS
from exchange.scenario.decimals import to_integer, to_price
from exchange.scenario.faults import StatementFault
from exchange.scenario.instrument_fields import number_of

_BASIS_POINTS = re.compile(r"([0-9]{1,9})bp")
_COUNT = re.compile(r"[0-9]{1,9}")
KEYS = {"group" if term.name == "stp_group" else term.option: term for term in NAMED_TERMS}
FLAG_WORDS = {flag.option: flag.bit.value for flag in FLAGS} | {"reuse_id": REUSE_ID}


def order_terms(
    keys: Mapping[str, str],
    qty_decimals: int,
    scale: PriceScale,
    oco_cl_ord_id: str,
    parent_cl_ord_id: str,
) -> OrderTerms:
    """The terms that the keys of a `new` give; `oco_cl_ord_id` is the id that `oco=` means now."""
    terms = _given({**keys, "oco": oco_cl_ord_id, "parent": parent_cl_ord_id}, qty_decimals, scale)
    if "trail" in keys:
        in_points = _BASIS_POINTS.fullmatch(keys["trail"])
        terms["trail_unit"] = (TrailUnit.BASIS_POINTS if in_points else TrailUnit.PRICE).value
    return OrderTerms(**terms)


def changed_terms(keys: Mapping[str, str], qty_decimals: int, scale: PriceScale) -> ChangedTerms:
    """The terms that the keys of a `replace` change."""
    offsets = {
        f"{t.name}_given": 1 for k, t in KEYS.items() if k in keys and t.unit is TermUnit.OFFSET
    }
    terms = _given(keys, qty_decimals, scale)
    return ChangedTerms(**terms, **offsets, price_scaled=int(not scale.is_default))


def _given(keys: Mapping[str, str], decimals: int, scale: PriceScale) -> dict[str, Any]:
    return {t.name: _value(t, keys[k], decimals, scale) for k, t in KEYS.items() if k in keys}


def _value(term: Term, text: str, qty_decimals: int, scale: PriceScale) -> int | str:
    match term.unit:
        case TermUnit.TRAIL if points := _BASIS_POINTS.fullmatch(text):
            return int(points[1])
        case TermUnit.PRICE | TermUnit.TRAIL | TermUnit.OFFSET:
            return to_price(text, scale if term.unit is TermUnit.PRICE else scale.steps)
        case TermUnit.QUANTITY | TermUnit.CASH:
            return to_integer(text, CASH_DECIMALS if term.unit is TermUnit.CASH else qty_decimals)
        case TermUnit.CHOICE:
            return number_of(term.choices, text, term.option)
        case TermUnit.COUNT if not _COUNT.fullmatch(text):
            raise StatementFault(f"{text!r} is not a valid {term.name}; expected a number")
    return int(text) if term.unit is TermUnit.COUNT else text
