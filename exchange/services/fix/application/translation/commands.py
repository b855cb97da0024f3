"""Translate FIX orders, cancels, replaces and mass cancels to commands of the node's API.

Every function may raise RefusalError. In the functions for a replace, `new` is the request read as
a new order, `order` is the cached order, and `now` is the full order if it had to be queried.
"""

from __future__ import annotations

from datetime import date, datetime, time, tzinfo
from operator import attrgetter

import msgspec

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.client.decimals import INT64_MAX
from exchange.model.market.instrument import Instrument
from exchange.model.notation.price_scale import PriceScale
from exchange.model.orders.position_side import closes
from exchange.model.orders.term_table import LOW_FLAGS, NAMED_TERMS, Term, TermUnit
from exchange.protocols.fix.codec import FIX42, FixMessage, timestamp_ns, whole_number
from exchange.protocols.fix.tags import TERM_TAGS, Tag, named
from exchange.protocols.gateway_link.commands import PlainCancel, PlainOrder, PlainReplace
from exchange.services.fix.application.fields.values import (
    CAPACITIES,
    FLAGS,
    ORD_TYPES,
    PEGS,
    REPORTED_TERMS,
    SHORT_SALES,
    SIDES,
    TIMES_IN_FORCE,
    TRIGGER_SOURCES,
    RefusalError,
    choice,
    price,
    required,
    scales,
    units,
)
from exchange.services.fix.application.instruments.listings import ListingResolver
from exchange.services.fix.field_tables import AFTER_HOURS, SESSION_TAG

_TRIGGER_TAGS = frozenset({1101, 1102, 1107, 1109})
"""The fields that describe a TriggerType (1100)."""
_TEMPLATE_TAGS = (1, 8, 15, 18, 40, 47, 54, 59, 100, 528, 1084, 2362, 2964)
"""The fields whose values recur from order to order, so that their translation is cached."""
_NO_TEMPLATE_TAGS = _TRIGGER_TAGS.union(
    (126, 211, 432, 836, 1094, 1100, 1138, 20001, 20004), TERM_TAGS.keys() - _TEMPLATE_TAGS
)
"""An order with one of these fields is translated in full."""
_ON_CLOSE = {"5": "1", "B": "2"}
"""Market and limit on close, as FIX 4.2 writes what later versions put in TimeInForce."""
_RULE_80A = CAPACITIES | {"I": api.ORDER_FLAG_AGENCY}
_TEMPLATE_BYTES_MAX = 1024
_TEMPLATES_MAX = 32_768
_TRAILING = "a"
_INSTRUCTIONS: dict[str, int] = {**FLAGS, **dict.fromkeys((*PEGS, _TRAILING, "1", "5"), 0)}
_PEG_PRICE_TYPES = {"2": "M", "4": "P", "5": "R", "8": _TRAILING}
_TRAIL_UNITS = {"0": api.TRAIL_UNIT_PRICE, "1": api.TRAIL_UNIT_BASIS_POINTS}
_TRIGGERED_TYPES = {
    "1": (api.ORD_TYPE_STOP, api.ORD_TYPE_MARKET_IF_TOUCHED),
    "2": (api.ORD_TYPE_STOP_LIMIT, api.ORD_TYPE_LIMIT_IF_TOUCHED),
}
_STP_MODES = {
    "1": api.STP_MODE_CANCEL_INCOMING,
    "2": api.STP_MODE_CANCEL_RESTING,
    "3": api.STP_MODE_CANCEL_BOTH,
    "100": api.STP_MODE_ALLOW,
    "101": api.STP_MODE_DECREMENT_AND_CANCEL,
}


class LiveOrder(msgspec.Struct, frozen=True, gc=False):
    """A FIX session's cached open order: its status, and the fields a replace is compared with."""

    order_id: int
    symbol: str
    side: int
    ord_type: int
    time_in_force: int
    flags: int
    account: str
    ord_status: int
    first_order_id: int

    @property
    def identity(self) -> int:
        """OrderID (37): the id under which the order was first accepted."""
        return self.first_order_id or self.order_id


def new_order(
    message: FixMessage, instrument: Instrument, listings: ListingResolver
) -> PlainOrder | pb.NewOrder:
    """Translate a NewOrderSingle. An ordinary one starts from a cached template."""
    get = message.get
    # OrdType P is pegged, and J is market if touched.
    is_special = message[40] in {"P", "J"} or not _NO_TEMPLATE_TAGS.isdisjoint(message.tags)
    if is_special or len(message.raw) > _TEMPLATE_BYTES_MAX:
        order = _translate(message, instrument)
        _add_expiry(order, message, listings.zone(instrument))
        return order
    key = (instrument.symbol, *map(get, _TEMPLATE_TAGS))
    template = _templates.get(key)
    if template is None or template.instrument != instrument:
        if len(_templates) >= _TEMPLATES_MAX:
            _templates.clear()
        template = _make_template(instrument, key[1:])
        _templates[key] = template
    prototype = template.order
    plain = PlainOrder(
        message[11],
        prototype.symbol,
        prototype.side,
        prototype.ord_type,
        prototype.time_in_force,
        units(38, get(38), instrument.qty_decimals),
        price(44, get(44), template.scale),
        prototype.account,
        prototype.stp_mode,
        prototype.flags,
    )
    if template.terms is None:
        return plain
    order = plain.message()
    order.terms.CopyFrom(template.terms)
    return order


class _OrderTemplate(msgspec.Struct):
    """The cached translation of a NewOrderSingle's fields other than id, quantity and price."""

    instrument: Instrument
    order: PlainOrder
    terms: api.OrderTerms | None
    scale: PriceScale


# The key is the symbol, because an instrument is slow to hash, and the values of _TEMPLATE_TAGS.
_templates: dict[tuple[str | None, ...], _OrderTemplate] = {}


def _make_template(instrument: Instrument, texts: tuple[str | None, ...]) -> _OrderTemplate:
    message = FixMessage(
        (tag, text) for tag, text in zip(_TEMPLATE_TAGS, texts, strict=True) if text
    )
    order = _translate(message, instrument)
    field_values = [getattr(order, name) for name in PlainOrder.__struct_fields__]
    terms = order.terms if order.HasField("terms") else None
    price_scale, _ = scales(instrument)
    return _OrderTemplate(instrument, PlainOrder(*field_values), terms, price_scale)


def _translate(message: FixMessage, instrument: Instrument) -> pb.NewOrder:
    """Translate every field of an order except its expiry."""
    price_scale, qty_decimals = scales(instrument)
    get = message.get
    ord_type = message[40]
    time_in_force = get(59, "0")
    if ord_type in _ON_CLOSE:
        choice(dict.fromkeys("07"), 59, time_in_force)  # Only Day and At the Close agree with it.
        ord_type = _ON_CLOSE[ord_type]
        time_in_force = "7"
    order = pb.NewOrder(
        cl_ord_id=get(11),
        symbol=instrument.symbol,
        side=choice(SIDES, 54, message[54]),
        ord_type=choice(ORD_TYPES, 40, ord_type),
        time_in_force=choice(TIMES_IN_FORCE, 59, time_in_force),
        order_qty=units(38, get(38), qty_decimals),
        price=price(44, get(44), price_scale),
        account=get(1),
        flags=price_scale.order_flags | SHORT_SALES.get(message[54], 0),
    )
    _add_instructions(order, message, instrument)
    terms = _translate_terms(order, message, instrument)
    _add_trigger(order, terms, message, price_scale)
    # Reports show a closing order as reduce-only. With the same flag, a replace can repeat it.
    if closes(order.side, terms.position_side):
        order.flags |= api.ORDER_FLAG_REDUCE_ONLY
    if terms.ByteSize():
        order.terms.CopyFrom(terms)
    return order


def _add_instructions(order: pb.NewOrder, message: FixMessage, instrument: Instrument) -> None:
    """Apply ExecInst, ExDestination, DisplayMethod, the capacity and self-match prevention."""
    choice({instrument.currency: 0}, 15, message.get(15, instrument.currency))
    for code in message.get(18, "").split():
        order.flags |= choice(_INSTRUCTIONS, 18, code)
    if message.get(Tag.PostOnlyReprice) == "Y":
        order.flags &= ~api.ORDER_FLAG_POST_ONLY
        order.flags |= api.ORDER_FLAG_POST_ONLY_REPRICE
    books = {"LIT": 0, instrument.mic: 0, "DARK": api.ORDER_FLAG_DARK_BOOK}
    order.flags |= choice(books, 100, message.get(100, "LIT").upper())
    order.flags |= choice({"1": 0, "4": api.ORDER_FLAG_HIDDEN}, 1084, message.get(1084, "1"))
    if capacity := message.get(528):
        order.flags |= choice(CAPACITIES, 528, capacity)
    elif (rule_80a := message.get(47)) and message[8] == FIX42:
        order.flags |= choice(_RULE_80A, 47, rule_80a)
    if stp_code := message.get(2964):
        order.stp_mode = choice(_STP_MODES, 2964, stp_code)


def _add_expiry(order: pb.NewOrder, message: FixMessage, zone: tzinfo) -> None:
    if expire_date := message.get(432):
        expire_at(order, 432, expire_date, end_of_day_ns(expire_date, zone))
    if expire_time := message.get(126):
        expire_at(order, 126, expire_time, timestamp_ns(expire_time))


def end_of_day_ns(day: str, zone: tzinfo) -> int | None:
    """The last millisecond of a LocalMktDate; None if it is no date."""
    try:
        last_second = datetime.combine(date.fromisoformat(day), time(23, 59, 59, fold=1), zone)
    except ValueError:
        return None
    return int(last_second.timestamp()) * 10**9 + 999_000_000


def expire_at(order: pb.NewOrder, tag: int, text: str, ns: int | None) -> None:
    """Set an order's expiry to `ns`, which was parsed from the field `tag` with value `text`."""
    if ns is None or not 0 < ns <= INT64_MAX:
        raise RefusalError(f"{named(tag)} {text} is not a date from 1970 to 2261")
    order.expire_time.FromNanoseconds(ns)


def _translate_terms(
    order: pb.NewOrder, message: FixMessage, instrument: Instrument
) -> api.OrderTerms:
    """Build an order's terms. Hiding, pegging and trailing also change `order` itself."""
    price_scale, qty_decimals = scales(instrument)
    get = message.get
    terms = api.OrderTerms()
    for tag, term in TERM_TAGS.items():
        if tag in message:
            setattr(terms, term.name, _term_value(term, message, price_scale, qty_decimals))
    if Tag.DisplayQty in message:
        display_qty = units(1138, message[1138], qty_decimals)
        if Tag.MaxFloor in message and display_qty != terms.display_qty:
            raise RefusalError(f"{named(111)} and {named(1138)} differ; send one of them")
        terms.display_qty = display_qty
    if (Tag.MaxFloor in message or Tag.DisplayQty in message) and not terms.display_qty:
        order.flags |= api.ORDER_FLAG_HIDDEN
    # A peg may be named in ExecInst (18), in PegPriceType (1094), or in both.
    peg_codes = {*get(18, "").split()} & {*PEGS, _TRAILING}
    if Tag.PegPriceType in message:
        peg_codes.add(choice(_PEG_PRICE_TYPES, 1094, message[1094]))
    if len(peg_codes) > 1:
        raise RefusalError(f"the order names the pegs {' '.join(sorted(peg_codes))}; choose one")
    if _TRAILING in peg_codes:
        choice(dict.fromkeys("P34"), 40, message[40])  # It must be pegged, stop or stop limit.
        has_limit = Tag.Price in message or message[40] == "4"
        order.ord_type = (
            api.ORD_TYPE_TRAILING_STOP_LIMIT if has_limit else api.ORD_TYPE_TRAILING_STOP
        )
        terms.trail_unit = choice(_TRAIL_UNITS, 836, get(836, "0"))
        decimals = price_scale.decimals if terms.trail_unit == api.TRAIL_UNIT_PRICE else 0
        terms.trail = abs(units(211, required(message, 211), decimals))
        return terms
    choice({"0": 0}, 836, get(836, "0"))  # The offset of any other peg must be a price.
    terms.peg_offset = units(211, get(211), price_scale.decimals)
    if peg_codes:
        terms.peg = PEGS[peg_codes.pop()]
    if order.ord_type == api.ORD_TYPE_PEGGED:  # Its Price (44) is the limit of the peg.
        terms.peg_limit = order.price
        order.price = 0
    return terms


def _term_value(
    term: Term, message: FixMessage, price_scale: PriceScale, qty_decimals: int
) -> int | str:
    tag = term.fix
    text = message[tag]
    match term.unit:
        case TermUnit.PRICE:
            return price(tag, text, price_scale)
        case TermUnit.OFFSET:
            return units(tag, text, price_scale.decimals)
        case TermUnit.QUANTITY:
            return units(tag, text, qty_decimals)
        case TermUnit.CHOICE:
            values_by_code = {str(option.value): option.value for option in term.choices}
            return choice(values_by_code, tag, text)
        case TermUnit.COUNT:
            return _whole_number_field(message, tag, digits_max=9)
    return text


def _add_trigger(
    order: pb.NewOrder, terms: api.OrderTerms, message: FixMessage, price_scale: PriceScale
) -> None:
    """Apply the trigger fields.

    Market-if-touched with a Price becomes limit-if-touched. TriggerType (1100) turns a market or
    limit order into a stop or if-touched order, depending on its side and the trigger's direction.
    """
    get = message.get
    order.flags |= choice(TRIGGER_SOURCES, 20004, get(20004, "T"))
    if order.ord_type == api.ORD_TYPE_MARKET_IF_TOUCHED and order.price:
        order.ord_type = api.ORD_TYPE_LIMIT_IF_TOUCHED
    if Tag.TriggerType not in message:
        stray_tags = _TRIGGER_TAGS.intersection(message)
        if stray_tags:
            raise RefusalError(f"{named(min(stray_tags))} needs {named(1100)}")
        return
    # The only supported trigger is a price movement that activates the order at the last trade.
    for tag, supported_code in ((1100, "4"), (1101, "1"), (1107, "2")):
        choice({supported_code: 0}, tag, get(tag, supported_code))
    if Tag.StopPx in message:
        raise RefusalError(f"give {named(99)} or {named(1102)}, not both")
    triggers_on_rise = choice({"U": True, "D": False}, 1109, required(message, 1109))
    stop_type, if_touched_type = choice(_TRIGGERED_TYPES, 40, message[40])
    is_buy = order.side == api.SIDE_BUY
    order.ord_type = stop_type if triggers_on_rise == is_buy else if_touched_type
    terms.stop_price = price(1102, required(message, 1102), price_scale)


def cancel(message: FixMessage) -> PlainCancel:
    """Translate an OrderCancelRequest."""
    cl_ord_id = message[11]
    orig_cl_ord_id, order_id = target_order_ids(message, 41)
    return PlainCancel(cl_ord_id, orig_cl_ord_id, order_id)


def target_order_ids(message: FixMessage, tag: int) -> tuple[str, int]:
    """The client order id in `tag` that names a request's order, or else its OrderID (37).

    Returns both, with "" or 0 for the one that is not used.
    """
    if message.get(tag, "NONE") == "NONE" and Tag.OrderID in message:
        return "", _whole_number_field(message, 37)
    return required(message, tag), 0


def replace(
    message: FixMessage, new: pb.NewOrder, order: LiveOrder, now: api.Order | None
) -> pb.ReplaceOrder:
    """Translate an OrderCancelReplaceRequest. `now` may be None only if it `is_plain`."""
    old_terms = now.terms if now else api.OrderTerms()
    is_untriggered = bool(now and now.is_waiting)
    has_same_peg = new.terms.peg == old_terms.peg
    has_same_expiry = now and new.expire_time == now.expire_time
    # These fields cannot be replaced. The first one that differs is named in the rejection.
    fixed_fields = [
        (55, message.get(55) == order.symbol),
        (54, new.side == order.side),
        (40, is_same_type(order.ord_type, new.ord_type, waits=is_untriggered)),
        (59, new.time_in_force == order.time_in_force),
        (1, new.account == order.account),
        (18, has_same_peg),
        (1094, has_same_peg),
        *(
            (tag, _is_term_unchanged(term, old_terms, new.terms))
            for tag, term in TERM_TAGS.items()
            if not term.replace
        ),
        (2964, now and new.stp_mode == now.stp_mode),
        (211, new.terms.trail_unit == old_terms.trail_unit),
        (126, has_same_expiry),
        (432, has_same_expiry),
    ]
    for tag, is_same in fixed_fields:
        if tag in message and not is_same:
            raise RefusalError(f"a replace cannot change {named(tag)}; cancel and enter the order")
    allowed_flags = order.flags | old_terms.more_flags
    if order.flags & api.ORDER_FLAG_POST_ONLY_REPRICE:  # Reports show such an order as post-only.
        allowed_flags |= api.ORDER_FLAG_POST_ONLY
    if new.flags & ~allowed_flags:
        raise RefusalError("a replace cannot add an instruction; cancel and enter the order")
    for tag, value in ((38, new.order_qty), (44, new.price or new.terms.peg_limit)):
        if tag in message and not value:  # The API would take 0 for "unchanged".
            raise RefusalError(f"{named(tag)} must not be 0 in a replace")
    orig_cl_ord_id, order_id = target_order_ids(message, 41)
    command = pb.ReplaceOrder(
        cl_ord_id=new.cl_ord_id,
        orig_cl_ord_id=orig_cl_ord_id,
        order_id=order_id,
        order_qty=new.order_qty,
        price=new.price,
    )
    for term in NAMED_TERMS:
        if not term.replace:
            continue
        value = getattr(new.terms, term.name)
        is_stated = value
        if (
            term.unit is TermUnit.OFFSET
        ):  # An offset may be set to 0, so the tag's presence decides.
            is_stated = (term.fix or Tag.PegOffsetValue) in message
        if is_stated and value != getattr(old_terms, term.name):
            setattr(command.terms, term.name, value)
    if new.flags & api.ORDER_FLAG_PRICE_SCALED:
        command.terms.price_scaled = True
    return command


def plain_replace(message: FixMessage, new: PlainOrder, order: LiveOrder) -> PlainReplace | None:
    """Translate a replace that `is_plain`. Returns None unless it restates the whole order."""
    is_restated = _fixed_terms(new) == _fixed_terms(order) and new.account in {"", order.account}
    if not (is_restated and new.order_qty and new.price):
        return None
    orig_cl_ord_id, order_id = target_order_ids(message, 41)
    return PlainReplace(
        new.cl_ord_id,
        orig_cl_ord_id,
        order_id,
        order_qty=new.order_qty,
        price=new.price,
        price_scaled=bool(new.flags & api.ORDER_FLAG_PRICE_SCALED),
    )


_fixed_terms = attrgetter("symbol", "side", "ord_type", "time_in_force", "flags")


def is_same_type(old: int, new: int, *, waits: bool) -> bool:
    """Whether a replace repeats its order's type. `waits` says that the order is not yet released.

    Released stops and market-to-limit orders are limit orders, so either type may be repeated.
    """
    becomes_limit = {old, new} in (
        {api.ORD_TYPE_LIMIT, api.ORD_TYPE_MARKET_TO_LIMIT},
        {api.ORD_TYPE_LIMIT, api.ORD_TYPE_STOP_LIMIT},
        {api.ORD_TYPE_LIMIT, api.ORD_TYPE_LIMIT_IF_TOUCHED},
    )
    return old == new or (becomes_limit and not waits)


def _is_term_unchanged(term: Term, old: api.OrderTerms, new: api.OrderTerms) -> bool:
    old_value = getattr(old, term.name)
    if term.unit is TermUnit.ID:  # The linked order's id may have changed, so any id is accepted.
        return bool(old_value)
    return term.unit is not TermUnit.CASH and bool(old_value == getattr(new, term.name))


def check_restated(
    message: FixMessage, new: pb.NewOrder, order: LiveOrder, now: api.Order | None
) -> None:
    """Refuse a replace that leaves out an instruction, which in FIX means to remove it."""
    old_terms = now.terms if now else api.OrderTerms()
    missing_flags = (order.flags | old_terms.more_flags) & ~new.flags
    if new.flags & api.ORDER_FLAG_POST_ONLY:  # Reports show a repricing order as post-only.
        missing_flags &= ~api.ORDER_FLAG_POST_ONLY_REPRICE
    omitted_flags = ((tag, missing_flags & flags) for tag, flags in _FLAGS_BY_TAG.items())
    omitted_terms = (
        (tag, getattr(old_terms, term.name) and not getattr(new.terms, term.name))
        for tag, term in REPORTED_TERMS.items()
        if tag != Tag.StopPx
    )
    for tag, is_left_out in (
        *omitted_flags,
        (59, new.time_in_force != order.time_in_force),
        *omitted_terms,
        (211, old_terms.peg_offset and Tag.PegOffsetValue not in message),
        (44, old_terms.peg_limit and not new.terms.peg_limit),
    ):
        if is_left_out:
            raise RefusalError(
                f"a replace must repeat the order's {named(tag)}; to remove that, cancel "
                "and enter the order"
            )


_FLAGS_BY_TAG = {
    18: sum(FLAGS.values()) | api.ORDER_FLAG_POST_ONLY_REPRICE,
    54: sum(SHORT_SALES.values()),
    111: api.ORDER_FLAG_HIDDEN,
    20004: sum(TRIGGER_SOURCES.values()),
}
_UNCACHED_TAGS = frozenset({126, 211, 432, 1094, 1100, 1138, 2964, *TERM_TAGS})
"""Fields that a `LiveOrder` does not hold, so that a replace with one needs a query."""


def is_plain(message: FixMessage, order: LiveOrder) -> bool:
    """Whether a replace can be translated without the order's present terms."""
    exec_inst = message.get(18)
    # Flags above LOW_FLAGS are kept in the order's terms.
    if exec_inst and any(FLAGS.get(code, 0) > LOW_FLAGS for code in exec_inst.split()):
        return False
    if SESSION_TAG in message and AFTER_HOURS in message.every(SESSION_TAG):
        return False
    return order.ord_type == api.ORD_TYPE_LIMIT and _UNCACHED_TAGS.isdisjoint(message.tags)


def mass_cancel(message: FixMessage) -> pb.MassCancel:
    """Translate an OrderMassCancelRequest, for one security (530=1) or all orders (530=7)."""
    by_symbol = choice({"1": True, "7": False}, 530, message[530])
    return pb.MassCancel(
        cl_ord_id=message[11],
        symbol=required(message, 55) if by_symbol else "",
        account=message.get(1),
        side=choice(SIDES, 54, message[54]) if Tag.Side in message else None,
    )


def _whole_number_field(message: FixMessage, tag: int, digits_max: int = 18) -> int:
    value = whole_number(message.get(tag, "0"), digits_max)
    if value is None:
        text = f"{named(tag)} {message[tag][:50]!r} is not a number of up to {digits_max} digits"
        raise RefusalError(text)
    return value
