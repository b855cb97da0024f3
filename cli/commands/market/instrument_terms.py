"""Options and display of an instrument's optional terms (docs/venue/instruments.md)."""

from __future__ import annotations

from collections.abc import Callable
from datetime import date
from decimal import Decimal
from enum import IntEnum
from typing import TYPE_CHECKING, Any

import click

from cli.framework.output import enum_name
from cli.framework.params import CODE, NUMBER, Whole
from cli.framework.times import MOMENT_OR_DATE
from exchange.model.enums import Allocation, DayCount, ExerciseStyle, OptionType, ShortSaleRule
from exchange.model.notation.price_scale import PriceScale
from exchange.model.notation.spelling import choose

if TYPE_CHECKING:
    from exchange.client.messages import Instrument


class _Word(click.Choice[str]):
    """A click parameter type for a member of an enum in any spelling, such as ACT/360."""

    def __init__(self, kind: type[IntEnum]) -> None:
        super().__init__([one.name.lower() for one in kind], case_sensitive=False)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        try:
            return choose(value, self.choices)
        except ValueError as error:
            self.fail(str(error), param, ctx)


_OPTIONS: dict[str, tuple[Any, str]] = {
    "--base-asset": (CODE, "Make it a spot pair: trades move balances of this asset."),
    "--haircut-bp": (Whole(0, 10_000), "Discount on the base asset as collateral."),
    "--min-order-notional": (NUMBER, "Minimum order value, in the quote currency."),
    "--tick-table": (str, "Larger ticks from given prices: 1:0.01,100:0.05, or none."),
    "--allocation": (_Word(Allocation), "How one price level shares an incoming order."),
    "--short-sale-rule": (_Word(ShortSaleRule), "Which short sales are accepted."),
    "--isin": (CODE, "ISO 6166 identifier."),
    "--expiry --maturity expiry_time": (
        MOMENT_OR_DATE,
        "End of trading. A date means its end in UTC; for a bond, its start.",
    ),
    "--underlying": (str, "Option: symbol of the underlying."),
    "--strike strike_price": (NUMBER, "Option: strike price."),
    "--option-type": (_Word(OptionType), "Option: right to buy or to sell."),
    "--style": (_Word(ExerciseStyle), "Option: exercise style."),
    "--face-value": (Whole(100), "Bond: face value; prices are percent of it."),
    "--coupon": (NUMBER, "Bond: percent a year."),
    "--coupons-per-year": (Whole(0, 12), "Bond: 0, 1, 2, 4 or 12."),
    "--day-count": (_Word(DayCount), "Bond: convention for accrued interest."),
    "--issued issue_time": (MOMENT_OR_DATE, "Bond: when interest starts to accrue."),
}


def optional_term_options(function: Callable[..., Any]) -> Callable[..., Any]:
    """Add an option for each of the client's `InstrumentTerms`."""
    for names, (kind, text) in reversed(_OPTIONS.items()):
        function = click.option(*names.split(), type=kind, help=text)(function)
    return function


def with_times(given: dict[str, Any], *, is_bond: bool) -> dict[str, Any]:
    """The options, with a time for each that is a date."""
    from exchange.schedule.moments import expiry_on, parse_moment

    return {
        name: parse_moment(expiry_on(value, is_bond=is_bond), now_ns=0)
        if isinstance(value, date)
        else value
        for name, value in given.items()
    }


def optional_cells(row: Instrument) -> dict[str, object]:
    """The optional terms that are set."""
    scale, option, bond = PriceScale.of(row), row.option, row.bond
    bands = [f"{scale.text(x.from_price)}:{scale.steps.text(x.tick_size)}" for x in row.tick_table]
    cells: dict[str, object] = {
        "base asset": row.base_asset,
        "haircut bp": row.haircut_bp,
        "price decimals": not scale.is_default and str(scale.decimals),
        "min price": scale.offset and scale.text(row.tick_size),
        "min order notional": Decimal(row.min_order_notional or 0),
        "tick table": ",".join(bands),
        "allocation": enum_name(row, "allocation"),
        "short sale rule": enum_name(row, "short_sale_rule"),
        "isin": row.isin,
        "expiry": row.expiry_time.seconds and row.expiry_time.ToJsonString(),
        "underlying": option.underlying,
        "also delivers": ", ".join(f"{x.qty} {x.symbol}" for x in option.also_delivers),
        "strike": option.strike_price and scale.text(option.strike_price),
        "option type": enum_name(option, "option_type"),
        "style": enum_name(option, "style"),
        "face value": bond.face_value,
        "coupon %": Decimal(bond.coupon_ppm) / 10_000,
        "coupons per year": bond.coupons_per_year,
        "day count": enum_name(bond, "day_count"),
        "issued": bond.issue_time.seconds and bond.issue_time.ToJsonString(),
    }
    return {name: value for name, value in cells.items() if value}
