"""Options for the type, the instructions and the terms of an order (RULEBOOK R3)."""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from enum import IntEnum
from typing import TYPE_CHECKING, Any

import click

from cli.framework.params import NUMBER, Whole
from cli.framework.scales import InstrumentScale
from cli.framework.times import MOMENT
from exchange.model.enums import OrderFlag, OrdType, StpMode, TrailUnit
from exchange.model.orders.term_table import FLAGS, NAMED_TERMS, Term, TermUnit

if TYPE_CHECKING:
    from exchange.client import Terms
    from exchange.client.messages import Order

Decorated = Callable[..., Any]


def _choice(kind: type[IntEnum]) -> click.Choice[str]:
    return click.Choice([one.name.lower().replace("_", "-") for one in kind], case_sensitive=False)


def _term_option(term: Term) -> Decorated:
    forms: dict[TermUnit, dict[str, Any]] = {
        TermUnit.TRAIL: {"metavar": "PRICE|NNbp"},
        TermUnit.QUANTITY: {"metavar": "QTY"},
        TermUnit.ID: {"metavar": "ID", "default": "" if term.option == "oco" else None},
        TermUnit.CASH: {"type": NUMBER},
        TermUnit.COUNT: {"type": Whole(0), "default": 0},
        TermUnit.CHOICE: {"type": _choice(term.choices)},
    }
    form = forms.get(term.unit, {"metavar": "PRICE"})
    return click.option(f"--{term.option.replace('_', '-')}", help=term.summary, **form)


_FLAGS = [flag for flag in FLAGS if flag.summary]
_CHANGEABLE = [_term_option(term) for term in NAMED_TERMS if term.replace]
_CONVERSIONS = (
    click.option("--type", "ord_type", type=_choice(OrdType), help="New order type."),
    click.option("--tif", help="New time in force, as in `order submit`."),
    click.option("--expire", "expire_ns", type=MOMENT, help="New expiry of a GTD order."),
)
_OF_NEW_ORDERS = (
    click.option(
        "--type",
        "ord_type",
        type=_choice(OrdType),
        help="Order type. Default: limit with a price, market without.",
    ),
    *(_term_option(term) for term in NAMED_TERMS),
    click.option(
        "--trigger",
        type=click.Choice(["trade", "mark", "index"], case_sensitive=False),
        help="The price that --stop is compared with. Default: trade.",
    ),
    *(
        click.option(f"--{flag.option.replace('_', '-')}", is_flag=True, help=flag.summary)
        for flag in _FLAGS
    ),
    click.option(
        "--capacity",
        type=click.Choice(["agency", "principal", "riskless-principal"]),
        help="Whether the member trades for a client or for itself.",
    ),
    click.option(
        "--stp",
        type=_choice(StpMode),
        help="Self-trade prevention mode; the instrument's default if none is given.",
    ),
)


def new_order_options(command: Decorated) -> Decorated:
    """Add every option of a special order; the command takes them as keywords."""
    for option in reversed(_OF_NEW_ORDERS):
        command = option(command)
    return command


def changed_terms_options(command: Decorated) -> Decorated:
    """Add the options of the terms that a replace changes."""
    for option in reversed((*_CONVERSIONS, *_CHANGEABLE)):
        command = option(command)
    return command


def terms_of(given: dict[str, Any]) -> Terms | None:
    """The terms among the options; None if there are none."""
    from exchange.client import Terms

    found = {term.option: given[term.option] for term in NAMED_TERMS if given.get(term.option)}
    return Terms(**found) if found else None


def instructions_of(given: dict[str, Any]) -> dict[str, Any]:
    """Order type, flags and STP mode among the options, as `submit_order` takes them."""
    flags = OrderFlag(sum(flag.bit for flag in _FLAGS if given[flag.option]))
    if given["capacity"]:
        flags |= OrderFlag[given["capacity"].upper().replace("-", "_")]
    if given["trigger"] in {"mark", "index"}:
        flags |= OrderFlag[f"TRIGGER_ON_{given['trigger'].upper()}"]
    stp = given["stp"]
    return {
        "ord_type": given["ord_type"],
        "flags": flags,
        "stp_mode": StpMode[stp.upper().replace("-", "_")] if stp else None,
    }


def term_cells(order: Order, scale: InstrumentScale) -> dict[str, object]:
    """The terms and flags that an order has, under their `option` names in the term table."""
    cells: dict[str, object] = {}
    forms: dict[TermUnit, Callable[[Any], object]] = {TermUnit.ID: str, TermUnit.CHOICE: str.lower}
    for term in NAMED_TERMS:
        if value := getattr(order.terms, term.name):
            shown = term.shown(value, scale.prices, scale.qty_decimals)
            cells[term.option] = forms.get(term.unit, Decimal)(shown)
    if order.terms.trail_unit == int(TrailUnit.BASIS_POINTS):
        cells["trail"] = f"{order.terms.trail}bp"
    bits = order.flags | order.terms.more_flags
    if flags := [flag.option for flag in FLAGS if bits & flag.bit]:
        cells["flags"] = " ".join(flags)
    return cells
