"""R8.14: the limits of a sub-account are the tighter of its own and its main account's."""

from __future__ import annotations

from msgspec.structs import replace

from exchange.model.money.risk import RETAIL_COLLAR_BP, AccountFlag, AccountLimits


def within_main(own: AccountLimits, main: AccountLimits) -> AccountLimits:
    """All but the position limit, which the engine checks on the whole family."""
    own_collar, main_collar = (
        x.collar_bp or RETAIL_COLLAR_BP * bool(x.flags & AccountFlag.RETAIL) for x in (own, main)
    )
    return replace(
        _with_quantity(own, main, "max_order_qty", AccountFlag.DISPLAY_ORDER_QTY.value),
        credit_limit=_tighter(own.credit_limit, main.credit_limit),
        max_order_notional=_tighter(own.max_order_notional, main.max_order_notional),
        collar_bp=_tighter(own_collar, main_collar),
        concentration_bp=_tighter(own.concentration_bp, main.concentration_bp),
        adv_bp=_tighter(own.adv_bp, main.adv_bp),
    )


def shown_limits(own: AccountLimits, main: AccountLimits) -> AccountLimits:
    """A sub-account's limits as a portfolio shows them, with position limit and retail flag."""
    limits = within_main(own, main)
    limits = replace(limits, flags=limits.flags | main.flags & AccountFlag.RETAIL.value)
    return _with_quantity(limits, main, "max_position", AccountFlag.DISPLAY_POSITION.value)


def _with_quantity(own: AccountLimits, main: AccountLimits, field: str, unit: int) -> AccountLimits:
    """Limits in different units cannot be compared without an instrument, so its own stays."""
    other_unit = (own.flags ^ main.flags) & unit
    if other_unit and getattr(own, field):
        return own
    most = _tighter(getattr(own, field), getattr(main, field))
    return replace(own, flags=own.flags ^ other_unit, **{field: most})


def _tighter(one: int, other: int) -> int:
    return min(one or other, other or one)
