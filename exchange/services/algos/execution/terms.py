"""What a member asks of a parent order, and the schedule that follows from it."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence

import msgspec

from exchange.errors import invalid
from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import PriceScale
from exchange.model.notation.spelling import folded, one_of
from exchange.model.units import NS_PER_S, PRICE_MAX
from exchange.schedule.faults import TimeFault
from exchange.schedule.moments import parse_length, show_length
from exchange.services.algos.units import largest_order, parse_qty, qty_text

DAY_NS = 86_400 * NS_PER_S
INTERVAL_MIN_NS = NS_PER_S // 10
SLICES_MAX = 10_000
CURVE_POINTS = 100
TEXT_MAX = 64
SCHEDULED = ("twap", "vwap", "shortfall")
IMMEDIATE = ("sweep", "route")
PARAMETERS = {  # required, optional
    "twap": (("duration",), ("interval", "passive")),
    "vwap": (("duration",), ("interval", "passive")),
    "pov": (("participation",), ("interval", "passive")),
    "shortfall": (("duration",), ("interval", "urgency", "passive")),
    "iceberg": (("limit", "display_qty"), ("variance",)),
    "sweep": (("limit",), ()),
    "route": ((), ("time_in_force",)),
}
_COMMON = ("strategy", "side", "qty", "limit", "duration")
_ALIASES = {"is": "shortfall", "implementationshortfall": "shortfall", "percentofvolume": "pov"}
_SIGNS = {"buy": 1, "sell": -1, "sell_short": -1}


class Terms(msgspec.Struct, frozen=True):
    """The validated parameters of a parent order: strategy, quantity, limit and duration.

    `curve` is the share of volume expected by evenly spaced times.
    """

    strategy: str
    sign: int
    is_short: bool
    qty: int
    limit: int
    duration_ns: int
    interval_ns: int
    participation: float
    urgency: float
    display_qty: int
    variance: float
    curve: tuple[float, ...] = ()
    passive: float = 0.0
    rests: bool = False

    @property
    def is_order(self) -> bool:
        """Whether it stands for an ordinary order, which ends where an algorithm would pause."""
        return self.strategy == "route"

    def share_by(self, elapsed_ns: int) -> float:
        """The share of the quantity that the schedule has done by then."""
        time = max(elapsed_ns, 0) / self.duration_ns
        if time >= 1:
            return 1.0
        if self.strategy == "shortfall" and self.urgency:
            return 1 - math.sinh(self.urgency * (1 - time)) / math.sinh(self.urgency)
        if self.curve:
            index, part = divmod(time * (len(self.curve) - 1), 1)
            return self.curve[int(index)] * (1 - part) + self.curve[int(index) + 1] * part
        return time

    def allows(self, price: int) -> bool:
        """Whether a price is within the limit."""
        return not self.limit or self.sign * price <= self.sign * self.limit


def parse_terms(
    instrument: Instrument, given: Mapping[str, str], start_ns: int, volumes: Sequence[float] = ()
) -> Terms:
    """Terms from displayed values. Raises ClientFault.

    `volumes` is the historical volume in equal buckets of the UTC day.
    """
    for name, text in given.items():
        if len(text) > TEXT_MAX:
            raise invalid(name, f"has {len(text)} characters; the limit is {TEXT_MAX}")
    strategy = strategy_of(given.get("strategy", ""))
    side = one_of(given.get("side", ""), _SIGNS, "side")
    required, optional = PARAMETERS[strategy]
    if missing := [name for name in ("qty", *required) if name not in given]:
        raise invalid(missing[0], f"is required for {strategy}")
    if extra := sorted(given.keys() - {*_COMMON, *required, *optional}):
        raise invalid(extra[0], f"does not apply to {strategy}; leave it out")
    if strategy == "route" and instrument.asset_class == AssetClass.BOND:
        raise invalid("symbol", f"{instrument.symbol} is a bond; send the order without routing")
    is_day = one_of(given.get("time_in_force", "day"), ("day", "ioc"), "time_in_force") == "day"
    rests = strategy == "route" and is_day and "limit" in given
    is_immediate = strategy in IMMEDIATE and not rests
    duration = _length(given, "duration", 5 * NS_PER_S if is_immediate else DAY_NS, DAY_NS)
    usual = max(duration // 100, NS_PER_S) if strategy in SCHEDULED else NS_PER_S
    display = given.get("display_qty")
    terms = Terms(
        strategy,
        _SIGNS[side],
        side == "sell_short",
        parse_qty(instrument, "qty", given["qty"]),
        _limit(instrument, given["limit"]) if "limit" in given else 0,
        duration,
        _length(given, "interval", min(usual, duration), duration),
        _number(given, "participation", "10", 0.01, 90) / 100,
        _number(given, "urgency", "2", 0, 50),
        parse_qty(instrument, "display_qty", display) if display else 0,
        _number(given, "variance", "30", 0, 90) / 100,
        _curve(volumes, start_ns, duration) if strategy == "vwap" else (),
        _number(given, "passive", "0", 0, 90) / 100,
        rests,
    )
    if terms.passive and terms.interval_ns < NS_PER_S:
        raise invalid("passive", "needs an interval of at least 1s")
    if 0 < instrument.expiry_ts_ns < start_ns + duration and strategy in SCHEDULED:
        raise invalid("duration", f"{given['duration']} ends after {instrument.symbol} expires")
    _check_slices(instrument, terms)
    return terms


def strategy_of(text: str) -> str:
    """The name of a strategy in any spelling. Raises ClientFault."""
    return one_of(_ALIASES.get(folded(text), text), PARAMETERS, "strategy")


def _check_slices(instrument: Instrument, terms: Terms) -> None:
    if terms.display_qty and terms.qty > terms.display_qty * SLICES_MAX:
        raise invalid("display_qty", f"gives more than {SLICES_MAX} tranches; raise it")
    if terms.strategy not in SCHEDULED:
        return
    starts = range(0, terms.duration_ns, terms.interval_ns)
    if len(starts) > SLICES_MAX:
        raise invalid("interval", f"gives {len(starts)} slices; the limit is {SLICES_MAX}")
    share = max(terms.share_by(at + terms.interval_ns) - terms.share_by(at) for at in starts)
    most = largest_order(instrument, terms.limit or instrument.reference_price)
    if (needed := round(share * terms.qty)) > most:
        raise invalid(
            "qty",
            f"needs a slice of {qty_text(instrument, needed)}, but the largest order is "
            f"{qty_text(instrument, most)}; lengthen the duration or shorten the interval",
        )


def _curve(volumes: Sequence[float], start_ns: int, duration_ns: int) -> tuple[float, ...]:
    if not volumes:
        return ()

    def volume_by(point: int) -> float:
        days, time = divmod(start_ns % DAY_NS + duration_ns * point // CURVE_POINTS, DAY_NS)
        index, part = divmod(time * len(volumes), DAY_NS)
        return days * sum(volumes) + sum(volumes[:index]) + volumes[index] * part / DAY_NS

    sums = [volume_by(point) for point in range(CURVE_POINTS + 1)]
    total = sums[-1] - sums[0]
    return tuple(round((each - sums[0]) / total, 5) for each in sums) if total else ()


def _limit(instrument: Instrument, text: str) -> int:
    scale = PriceScale.of(instrument)
    try:
        price = scale.units(text)
    except ValueError as error:
        raise invalid("limit", str(error)) from None
    tick = instrument.tick_at(price)
    if not 0 < price <= PRICE_MAX or price % tick:
        step = scale.steps.text(tick)
        raise invalid("limit", f"{text} must be a multiple of {step} above {scale.text(0)}")
    return price


def _length(given: Mapping[str, str], field: str, default: int, most: int) -> int:
    try:
        length = parse_length(given[field]) if field in given else default
    except TimeFault as fault:
        raise invalid(field, str(fault)) from None
    if not INTERVAL_MIN_NS <= length <= most:
        raise invalid(field, f"{given[field]} must be from 100ms to {show_length(most)}")
    return length


def _number(given: Mapping[str, str], field: str, default: str, least: float, most: float) -> float:
    text = given.get(field, default)
    try:
        value = float(text.strip().removesuffix("%"))
    except ValueError:
        value = math.nan
    if not least <= value <= most:
        raise invalid(field, f"{text!r} must be a number from {least} to {most}")
    return value
