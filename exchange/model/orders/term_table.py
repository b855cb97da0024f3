"""The one declaration of an order's terms and flags (R3.1, R3.3).

Each interface converts by unit, and takes names from here. `make proto` generates the typed forms:
`terms.py`, the protobuf messages, the native codec's part, and the arguments of REST, the client
and `exchange.sim`. CONTRIBUTING.md has the steps for a new row.
"""

from __future__ import annotations

from enum import Enum, IntEnum
from typing import Any, NamedTuple

from exchange.model.enums import OrderFlag, OrdType, PegType, PositionSide, TimeInForce, TrailUnit
from exchange.model.notation.decimals import decimal_text
from exchange.model.notation.price_scale import PriceScale
from exchange.model.units import CASH_DECIMALS
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_8, RULES_9, RULES_11, RULES_12


class TermUnit(Enum):
    """The unit of an order term, with its type in the log and in protobuf, and its description."""

    PRICE = "i64", "int64", "In price units."
    OFFSET = "i64", "int64", "In price units, signed."
    TRAIL = "i64", "int64", "In price units or basis points, as trail_unit says."  # only `trail`
    QUANTITY = "i64", "int64", "In smallest units."
    CASH = "u128", "string", "A decimal amount."
    COUNT = "u32", "uint32", ""
    CHOICE = "u8", "enum", ""
    SWITCH = "u8", "bool", ""  # internal only; use a Flag
    TIME = "u64", "uint64", "In nanoseconds since the Unix epoch."  # only `expire_ts_ns`
    ID = "id", "string", ""

    def __init__(self, layout: str, proto: str, description: str) -> None:
        self.layout, self.proto, self.description = layout, proto, description


class Term:
    """The declaration of one order term, such as a stop price, for all interfaces.

    Zero or "" means that it is not given.

    Args:
        name: in the model and in protobuf, and the default of the other names.
        proto: field number in the message OrderTerms; 0 = only a replace has it.
        summary: one sentence, for `--help` and docstrings.
        details: more of them, for the API reference.
        replace: field number in the message ChangedTerms; 0 = a replace cannot change it.
        option: in the client's `Terms`, `exctl` and scenarios; "" = these and REST derive it.
        rest: in REST, which writes it in camel case.
        fix: its FIX tag; 0 = the gateway derives it from several tags.
        choices: the values of a CHOICE.
        maximum: the largest number that a gateway admits; 0 = whatever the type holds.
        since: the rules version that added it. Rows are in the order of the log's bytes.
    """

    def __init__(
        self,
        name: str,
        unit: TermUnit,
        proto: int,
        summary: str,
        details: str = "",
        *,
        replace: int = 0,
        option: str | None = None,
        rest: str = "",
        fix: int = 0,
        choices: type[IntEnum] = IntEnum,
        maximum: int = 0,
        since: int = RULES_8,
    ) -> None:
        self.name, self.unit, self.summary, self.details = name, unit, summary, details
        self.proto, self.replace, self.fix = proto, replace, fix
        self.option, self.rest = name if option is None else option, rest or name
        self.sim = self.option if unit is TermUnit.ID else name
        self.camel = name[0] + name.title().replace("_", "")[1:]
        self.choices, self.maximum, self.since = choices, maximum, since

    def shown(self, value: Any, scale: PriceScale, qty_decimals: int) -> Any:
        """A value of the model or of the API in displayed units; a trail counts as a price."""
        match self.unit:
            case TermUnit.PRICE:
                return scale.text(value)
            case TermUnit.OFFSET | TermUnit.TRAIL:
                return scale.steps.text(value)
            case TermUnit.QUANTITY:
                return decimal_text(value, qty_decimals)
            case TermUnit.CASH if isinstance(value, int):
                return decimal_text(value, CASH_DECIMALS)
            case TermUnit.CHOICE:
                return self.choices(value).name
        return value


# fmt: off
ALL_TERMS = (
    Term("stop_price", TermUnit.PRICE, 1, "Stop price.",
         "A trade at or beyond it triggers the stop. A trailing stop without one begins `trail`"
         " away from the last trade, else from the reference price. A replace changes it while the"
         " stop waits.",
         replace=1, option="stop", fix=99),
    Term("trail", TermUnit.TRAIL, 2, "Distance of a trailing stop from the best price since entry.",
         "A replace keeps its unit.", replace=2, rest="trail_amount"),
    Term("trail_unit", TermUnit.CHOICE, 3, "Required with trail, not allowed otherwise.",
         option="", choices=TrailUnit),
    Term("peg", TermUnit.CHOICE, 4, "What a pegged order follows.",
         "Required with PEGGED, not allowed otherwise.", choices=PegType),
    Term("peg_offset", TermUnit.OFFSET, 5, "Added to the price that a peg follows.",
         replace=3, option="offset"),
    Term("peg_limit", TermUnit.PRICE, 6, "Worst price of a peg.", replace=4, option="cap"),
    Term("display_qty", TermUnit.QUANTITY, 7, "Displayed quantity of an iceberg order.",
         "A replace of it loses time priority.",
         replace=5, option="display", rest="display_quantity", fix=111),
    Term("min_qty", TermUnit.QUANTITY, 8, "Minimum fill, for IOC and dark orders.",
         "The order executes at least this much at once, or nothing.",
         rest="min_quantity", fix=110),
    Term("stp_group", TermUnit.COUNT, 9, "Prevent self-trades only within this group.",
         rest="self_trade_group", fix=2362),
    Term("oco_cl_ord_id", TermUnit.ID, 10, "Client order id of the other leg of an OCO pair.",
         "That live order of the member is canceled when this one executes, and vice versa.",
         option="oco", rest="oco_client_order_id", fix=20002),
    Term("cash_qty", TermUnit.CASH, 11, "Currency to trade at market, with a quantity of 0.",
         "The order trades as many lots as this pays for, before fees.",
         rest="cash_amount", fix=152, since=RULES_9),
    Term("parent_cl_ord_id", TermUnit.ID, 12, "Client order id of the entry of this bracket exit.",
         "The exit is SUSPENDED until the entry executes, and then follows its fills. A second"
         " exit names the first in oco_cl_ord_id.",
         option="parent", rest="parent_client_order_id", fix=20003, since=RULES_9),
    Term("price_scaled", TermUnit.SWITCH, 0, "The prices are in the instrument's own scale.",
         "See ORDER_FLAG_PRICE_SCALED.", replace=6, option="", since=RULES_9),
    Term("more_flags", TermUnit.COUNT, 13, "The order's OrderFlag bits from 65536 on.",
         "A new order may give them in `flags`; reports show them only here.",
         option="", since=RULES_11),
    Term("activation_price", TermUnit.PRICE, 14, "A trailing stop starts only at this price.",
         "Until a trade at or above it (for a buy, at or below), the stop neither moves nor"
         " triggers. That trade clears the term. Not allowed with stop_price.",
         option="activation", fix=20007, since=RULES_11),
    Term("trigger_protect_bp", TermUnit.COUNT, 15,
         "A stop ignores trades more than this many basis points from the mark.",
         "It applies while there is a current supplied mark, or a perpetual's index is current.",
         fix=20008, maximum=10_000, since=RULES_11),
    Term("ord_type", TermUnit.CHOICE, 0, "The order's new type.",
         "RULEBOOK R4.11 lists the changes. Prices that the new type does not take are dropped.",
         replace=7, option="", choices=OrdType, since=RULES_11),
    Term("time_in_force", TermUnit.CHOICE, 0, "The order's new time in force.",
         replace=8, option="", choices=TimeInForce, since=RULES_11),
    Term("expire_ts_ns", TermUnit.TIME, 0, "The new expiry of an order that is or becomes GTD.",
         replace=9, option="", since=RULES_11),
    Term("position_side", TermUnit.CHOICE, 16, "The position that an order in hedge mode is for.",
         "Required in the perpetuals of an account in hedge mode, not allowed otherwise. A sale of"
         " the long or a buy of the short is reduce-only.",
         fix=20009, choices=PositionSide, since=RULES_12),
)
# fmt: on
TERMS = tuple(term for term in ALL_TERMS if term.proto)
REPLACE_TERMS = tuple(term for term in ALL_TERMS if term.replace)
NAMED_TERMS = tuple(term for term in TERMS if term.option)


class FlagDeclaration(NamedTuple):
    """The declaration of one order flag, such as post-only, with its name in each interface.

    "" means that the interface lacks it or derives it.

    Attributes:
        option: in scenarios, and in `exctl` if there is a `summary`.
        fix: its code in ExecInst (18).
        since: for a bit from 65536 on, the rules version that added it.
    """

    bit: OrderFlag
    option: str
    rest: str = ""
    summary: str = ""
    fix: str = ""
    since: int = RULES_8


FLAGS = (
    FlagDeclaration(
        OrderFlag.POST_ONLY, "post_only", "post_only", "Reject instead of taking liquidity.", "6"
    ),
    FlagDeclaration(
        OrderFlag.POST_ONLY_REPRICE,
        "post_only_reprice",
        "post_only_reprice",
        "Move one tick away instead of taking liquidity.",
    ),
    FlagDeclaration(OrderFlag.HIDDEN, "hidden", "hidden", "Not displayed."),
    FlagDeclaration(
        OrderFlag.ALL_OR_NONE, "aon", "all_or_none", "All or none; may rest, is not displayed.", "G"
    ),
    FlagDeclaration(
        OrderFlag.REDUCE_ONLY, "reduce_only", "reduce_only", "May only reduce the position.", "E"
    ),
    FlagDeclaration(
        OrderFlag.DARK_BOOK, "dark", "dark", "Send to the dark book; PRICE limits the midpoint."
    ),
    FlagDeclaration(OrderFlag.SHORT_SELL, "short", "short_sell", "Mark as a short sale."),
    FlagDeclaration(
        OrderFlag.SHORT_EXEMPT, "short_exempt", "short_exempt", "Mark as an exempt short sale."
    ),
    FlagDeclaration(OrderFlag.AGENCY, "agency"),
    FlagDeclaration(OrderFlag.PRINCIPAL, "principal"),
    FlagDeclaration(OrderFlag.RISKLESS_PRINCIPAL, "riskless_principal"),
    FlagDeclaration(OrderFlag.QUOTE, "quote"),
    FlagDeclaration(OrderFlag.TRIGGER_ON_MARK, "on_mark", "trigger_on_mark"),
    FlagDeclaration(OrderFlag.TRIGGER_ON_INDEX, "on_index", "trigger_on_index"),
    FlagDeclaration(
        OrderFlag.AWAITS_POSITION,
        "awaits_position",
        "awaits_position",
        "A reduce-only stop in a perpetual may precede its position.",
        since=RULES_11,
    ),
    FlagDeclaration(
        OrderFlag.EXTENDED_HOURS,
        "extended_hours",
        "extended_hours",
        "Also trade and trigger before the open and after the close.",
        since=RULES_12,
    ),
)
LOW_FLAGS = 0xFFFF
"""The bits that an order's `flags` hold in the log. Later ones are its term `more_flags`."""
MORE_FLAGS = [
    sum(flag.bit for flag in FLAGS if flag.since <= version) & ~LOW_FLAGS
    for version in range(NEWEST_RULES + 1)
]
"""The bits of `more_flags` that each rules version knows."""
