"""FIX order requests as commands of the API. Every function may raise RefusalError."""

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
from exchange.services.fix.application.listings import Listings
from exchange.services.fix.application.values import (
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
from exchange.services.fix.field_tables import AFTER_HOURS, SESSION_TAG

_TRIGGER_TERMS = frozenset({1101, 1102, 1107, 1109})
_TEMPLATE_TAGS = (1, 8, 15, 18, 40, 47, 54, 59, 100, 528, 1084, 2362, 2964)
_SPECIAL = _TRIGGER_TERMS.union(
    (126, 211, 432, 836, 1094, 1100, 1138, 20001, 20004), TERM_TAGS.keys() - _TEMPLATE_TAGS
)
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
    """An open order's status, and what a replace is compared with."""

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
        """OrderID (37)."""
        return self.first_order_id or self.order_id


def new_order(
    message: FixMessage, instrument: Instrument, listings: Listings
) -> PlainOrder | pb.NewOrder:
    """A NewOrderSingle. Ordinary ones start from a cached translation of their recurring tags."""
    get = message.get
    is_special = message[40] in {"P", "J"} or not _SPECIAL.isdisjoint(message.tags)
    if is_special or len(message.raw) > _TEMPLATE_BYTES_MAX:
        order = _translate(message, instrument)
        _add_expiry(order, message, listings.zone(instrument))
        return order
    key = (instrument.symbol, *map(get, _TEMPLATE_TAGS))
    template = _templates.get(key)
    if template is None or template.instrument != instrument:
        if len(_templates) >= _TEMPLATES_MAX:
            _templates.clear()
        template = _templates[key] = _template(instrument, key[1:])
    like = template.order
    plain = PlainOrder(
        message[11],
        like.symbol,
        like.side,
        like.ord_type,
        like.time_in_force,
        units(38, get(38), instrument.qty_decimals),
        price(44, get(44), template.scale),
        like.account,
        like.stp_mode,
        like.flags,
    )
    if template.terms is None:
        return plain
    order = plain.message()
    order.terms.CopyFrom(template.terms)
    return order


class _Template(msgspec.Struct):
    instrument: Instrument
    order: PlainOrder
    terms: api.OrderTerms | None
    scale: PriceScale


_templates: dict[tuple[str | None, ...], _Template] = {}  # an instrument is slow to hash


def _template(instrument: Instrument, texts: tuple[str | None, ...]) -> _Template:
    message = FixMessage(
        (tag, text) for tag, text in zip(_TEMPLATE_TAGS, texts, strict=True) if text
    )
    order = _translate(message, instrument)
    plain = PlainOrder(*(getattr(order, name) for name in PlainOrder.__struct_fields__))
    terms = order.terms if order.HasField("terms") else None
    return _Template(instrument, plain, terms, scales(instrument)[0])


def _translate(message: FixMessage, instrument: Instrument) -> pb.NewOrder:
    px, qty = scales(instrument)
    get = message.get
    ord_type, time_in_force = message[40], get(59, "0")
    if ord_type in _ON_CLOSE:
        choice(dict.fromkeys("07"), 59, time_in_force)
        ord_type, time_in_force = _ON_CLOSE[ord_type], "7"
    order = pb.NewOrder(
        cl_ord_id=get(11),
        symbol=instrument.symbol,
        side=choice(SIDES, 54, message[54]),
        ord_type=choice(ORD_TYPES, 40, ord_type),
        time_in_force=choice(TIMES_IN_FORCE, 59, time_in_force),
        order_qty=units(38, get(38), qty),
        price=price(44, get(44), px),
        account=get(1),
        flags=px.order_flags | SHORT_SALES.get(message[54], 0),
    )
    _add_instructions(order, message, instrument)
    terms = _terms(order, message, instrument)
    _add_trigger(order, terms, message, px)
    if closes(order.side, terms.position_side):  # as reports show it, so a replace can repeat it
        order.flags |= api.ORDER_FLAG_REDUCE_ONLY
    if terms.ByteSize():
        order.terms.CopyFrom(terms)
    return order


def _add_instructions(order: pb.NewOrder, message: FixMessage, instrument: Instrument) -> None:
    choice({instrument.currency: 0}, 15, message.get(15, instrument.currency))
    for code in message.get(18, "").split():
        order.flags |= choice(_INSTRUCTIONS, 18, code)
    if message.get(Tag.PostOnlyReprice) == "Y":
        order.flags = order.flags & ~api.ORDER_FLAG_POST_ONLY | api.ORDER_FLAG_POST_ONLY_REPRICE
    books = {"LIT": 0, instrument.mic: 0, "DARK": api.ORDER_FLAG_DARK_BOOK}
    order.flags |= choice(books, 100, message.get(100, "LIT").upper())
    order.flags |= choice({"1": 0, "4": api.ORDER_FLAG_HIDDEN}, 1084, message.get(1084, "1"))
    if capacity := message.get(528):
        order.flags |= choice(CAPACITIES, 528, capacity)
    elif (capacity := message.get(47)) and message[8] == FIX42:
        order.flags |= choice(_RULE_80A, 47, capacity)
    if mode := message.get(2964):
        order.stp_mode = choice(_STP_MODES, 2964, mode)


def _add_expiry(order: pb.NewOrder, message: FixMessage, zone: tzinfo) -> None:
    if text := message.get(432):
        expire_at(order, 432, text, end_of_day_ns(text, zone))
    if text := message.get(126):
        expire_at(order, 126, text, timestamp_ns(text))


def end_of_day_ns(day: str, zone: tzinfo) -> int | None:
    """The last millisecond of a LocalMktDate; None if it is no date."""
    try:
        last_second = datetime.combine(date.fromisoformat(day), time(23, 59, 59, fold=1), zone)
    except ValueError:
        return None
    return int(last_second.timestamp()) * 10**9 + 999_000_000


def expire_at(order: pb.NewOrder, tag: int, text: str, ns: int | None) -> None:
    """Set the expiry that a field gives."""
    if ns is None or not 0 < ns <= INT64_MAX:
        raise RefusalError(f"{named(tag)} {text} is not a date from 1970 to 2261")
    order.expire_time.FromNanoseconds(ns)


def _terms(order: pb.NewOrder, message: FixMessage, instrument: Instrument) -> api.OrderTerms:
    px, qty = scales(instrument)
    get = message.get
    terms = api.OrderTerms()
    for tag, term in TERM_TAGS.items():
        if tag in message:
            setattr(terms, term.name, _term_value(term, message, px, qty))
    if Tag.DisplayQty in message:
        shown = units(1138, message[1138], qty)
        if Tag.MaxFloor in message and shown != terms.display_qty:
            raise RefusalError(f"{named(111)} and {named(1138)} differ; send one of them")
        terms.display_qty = shown
    if (Tag.MaxFloor in message or Tag.DisplayQty in message) and not terms.display_qty:
        order.flags |= api.ORDER_FLAG_HIDDEN
    follows = {*get(18, "").split()} & {*PEGS, _TRAILING}
    if Tag.PegPriceType in message:
        follows.add(choice(_PEG_PRICE_TYPES, 1094, message[1094]))
    if len(follows) > 1:
        raise RefusalError(f"the order names the pegs {' '.join(sorted(follows))}; choose one")
    if _TRAILING in follows:
        choice(dict.fromkeys("P34"), 40, message[40])
        has_limit = Tag.Price in message or message[40] == "4"
        order.ord_type = (
            api.ORD_TYPE_TRAILING_STOP_LIMIT if has_limit else api.ORD_TYPE_TRAILING_STOP
        )
        terms.trail_unit = choice(_TRAIL_UNITS, 836, get(836, "0"))
        decimals = px.decimals if terms.trail_unit == api.TRAIL_UNIT_PRICE else 0
        terms.trail = abs(units(211, required(message, 211), decimals))
        return terms
    choice({"0": 0}, 836, get(836, "0"))
    terms.peg_offset = units(211, get(211), px.decimals)
    if follows:
        terms.peg = PEGS[follows.pop()]
    if order.ord_type == api.ORD_TYPE_PEGGED:
        terms.peg_limit, order.price = order.price, 0
    return terms


def _term_value(term: Term, message: FixMessage, px: PriceScale, qty: int) -> int | str:
    match term.unit:
        case TermUnit.PRICE:
            return price(term.fix, message[term.fix], px)
        case TermUnit.OFFSET | TermUnit.QUANTITY:
            return units(
                term.fix, message[term.fix], px.decimals if term.unit is TermUnit.OFFSET else qty
            )
        case TermUnit.CHOICE:
            return choice(
                {str(x.value): x.value for x in term.choices}, term.fix, message[term.fix]
            )
        case TermUnit.COUNT:
            return _number(message, term.fix, digits_max=9)
    return message[term.fix]


def _add_trigger(
    order: pb.NewOrder, terms: api.OrderTerms, message: FixMessage, px: PriceScale
) -> None:
    """Market-if-touched with a Price has a limit. TriggerType makes a plain order wait."""
    get = message.get
    order.flags |= choice(TRIGGER_SOURCES, 20004, get(20004, "T"))
    if order.ord_type == api.ORD_TYPE_MARKET_IF_TOUCHED and order.price:
        order.ord_type = api.ORD_TYPE_LIMIT_IF_TOUCHED
    if Tag.TriggerType not in message:
        if given := _TRIGGER_TERMS.intersection(message):
            raise RefusalError(f"{named(min(given))} needs {named(1100)}")
        return
    for tag, only in ((1100, "4"), (1101, "1"), (1107, "2")):  # price movement, activate, last
        choice({only: 0}, tag, get(tag, only))
    if Tag.StopPx in message:
        raise RefusalError(f"give {named(99)} or {named(1102)}, not both")
    rises = choice({"U": True, "D": False}, 1109, required(message, 1109))
    stop, if_touched = choice(_TRIGGERED_TYPES, 40, message[40])
    order.ord_type = stop if rises == (order.side == api.SIDE_BUY) else if_touched
    terms.stop_price = price(1102, required(message, 1102), px)


def cancel(message: FixMessage) -> PlainCancel:
    """An OrderCancelRequest."""
    return PlainCancel(message[11], *target(message, 41))


def target(message: FixMessage, tag: int) -> tuple[str, int]:
    """The order that a request names: by client order id in `tag`, else by OrderID."""
    if message.get(tag, "NONE") == "NONE" and Tag.OrderID in message:
        return "", _number(message, 37)
    return required(message, tag), 0


def replace(
    message: FixMessage, new: pb.NewOrder, order: LiveOrder, now: api.Order | None
) -> pb.ReplaceOrder:
    """An OrderCancelReplaceRequest, read as a `new` order. `now` is needed unless it `is_plain`."""
    old = now.terms if now else api.OrderTerms()
    for tag, is_same in (
        (55, message.get(55) == order.symbol),
        (54, new.side == order.side),
        (40, is_same_type(order.ord_type, new.ord_type, waits=bool(now and now.is_waiting))),
        (59, new.time_in_force == order.time_in_force),
        (1, new.account == order.account),
        (18, new.terms.peg == old.peg),
        (1094, new.terms.peg == old.peg),
        *((tag, _is_kept(t, old, new.terms)) for tag, t in TERM_TAGS.items() if not t.replace),
        (2964, now and new.stp_mode == now.stp_mode),
        (211, new.terms.trail_unit == old.trail_unit),
        *((tag, now and new.expire_time == now.expire_time) for tag in (126, 432)),
    ):
        if tag in message and not is_same:
            raise RefusalError(f"a replace cannot change {named(tag)}; cancel and enter the order")
    repriced = api.ORDER_FLAG_POST_ONLY if order.flags & api.ORDER_FLAG_POST_ONLY_REPRICE else 0
    if new.flags & ~(order.flags | old.more_flags | repriced):
        raise RefusalError("a replace cannot add an instruction; cancel and enter the order")
    for tag, value in ((38, new.order_qty), (44, new.price or new.terms.peg_limit)):
        if tag in message and not value:  # the API would take 0 for "unchanged"
            raise RefusalError(f"{named(tag)} must not be 0 in a replace")
    orig_cl_ord_id, order_id = target(message, 41)
    command = pb.ReplaceOrder(
        cl_ord_id=new.cl_ord_id,
        orig_cl_ord_id=orig_cl_ord_id,
        order_id=order_id,
        order_qty=new.order_qty,
        price=new.price,
    )
    for term in filter(attrgetter("replace"), NAMED_TERMS):
        value = getattr(new.terms, term.name)
        is_given = (
            (term.fix or Tag.PegOffsetValue) in message if term.unit is TermUnit.OFFSET else value
        )
        if is_given and value != getattr(old, term.name):
            setattr(command.terms, term.name, value)
    if new.flags & api.ORDER_FLAG_PRICE_SCALED:
        command.terms.price_scaled = True
    return command


def plain_replace(message: FixMessage, new: PlainOrder, order: LiveOrder) -> PlainReplace | None:
    """As `replace` for a request that `is_plain`; None unless it restates all the order's terms."""
    is_restated = _fixed_terms(new) == _fixed_terms(order) and new.account in {"", order.account}
    if not (is_restated and new.order_qty and new.price):
        return None
    return PlainReplace(
        new.cl_ord_id,
        *target(message, 41),
        order_qty=new.order_qty,
        price=new.price,
        price_scaled=bool(new.flags & api.ORDER_FLAG_PRICE_SCALED),
    )


_fixed_terms = attrgetter("symbol", "side", "ord_type", "time_in_force", "flags")


def is_same_type(old: int, new: int, *, waits: bool) -> bool:
    """Released stops and market-to-limit orders are limit orders; either type may be repeated."""
    becomes_limit = {old, new} in (
        {api.ORD_TYPE_LIMIT, api.ORD_TYPE_MARKET_TO_LIMIT},
        {api.ORD_TYPE_LIMIT, api.ORD_TYPE_STOP_LIMIT},
        {api.ORD_TYPE_LIMIT, api.ORD_TYPE_LIMIT_IF_TOUCHED},
    )
    return old == new or (becomes_limit and not waits)


def _is_kept(term: Term, old: api.OrderTerms, new: api.OrderTerms) -> bool:
    before = getattr(old, term.name)
    if term.unit is TermUnit.ID:  # the linked order's id may have changed
        return bool(before)
    return term.unit is not TermUnit.CASH and bool(before == getattr(new, term.name))


def check_restated(
    message: FixMessage, new: pb.NewOrder, order: LiveOrder, now: api.Order | None
) -> None:
    """Refuse a replace that leaves out an instruction, which in FIX means to remove it."""
    old = now.terms if now else api.OrderTerms()
    missing = (order.flags | old.more_flags) & ~new.flags
    if new.flags & api.ORDER_FLAG_POST_ONLY:  # as reports show a repricing order
        missing &= ~api.ORDER_FLAG_POST_ONLY_REPRICE
    for tag, is_left_out in (
        *((tag, missing & flags) for tag, flags in _FLAGS_BY_TAG.items()),
        (59, new.time_in_force != order.time_in_force),
        *(
            (tag, getattr(old, term.name) and not getattr(new.terms, term.name))
            for tag, term in REPORTED_TERMS.items()
            if tag != Tag.StopPx
        ),
        (211, old.peg_offset and Tag.PegOffsetValue not in message),
        (44, old.peg_limit and not new.terms.peg_limit),
    ):
        if is_left_out:
            text = f"a replace must repeat the order's {named(tag)}; to remove that, cancel"
            raise RefusalError(f"{text} and enter the order")


_FLAGS_BY_TAG = {
    18: sum(FLAGS.values()) | api.ORDER_FLAG_POST_ONLY_REPRICE,
    54: sum(SHORT_SALES.values()),
    111: api.ORDER_FLAG_HIDDEN,
    20004: sum(TRIGGER_SOURCES.values()),
}
_TERMS = frozenset({126, 211, 432, 1094, 1100, 1138, 2964, *TERM_TAGS})


def is_plain(message: FixMessage, order: LiveOrder) -> bool:
    """Whether a replace can be translated without the order's present terms."""
    if (codes := message.get(18)) and any(FLAGS.get(x, 0) > LOW_FLAGS for x in codes.split()):
        return False
    if SESSION_TAG in message and AFTER_HOURS in message.every(SESSION_TAG):
        return False
    return order.ord_type == api.ORD_TYPE_LIMIT and _TERMS.isdisjoint(message.tags)


def mass_cancel(message: FixMessage) -> pb.MassCancel:
    """An OrderMassCancelRequest."""
    by_symbol = choice({"1": True, "7": False}, 530, message[530])
    return pb.MassCancel(
        cl_ord_id=message[11],
        symbol=required(message, 55) if by_symbol else "",
        account=message.get(1),
        side=choice(SIDES, 54, message[54]) if Tag.Side in message else None,
    )


def _number(message: FixMessage, tag: int, digits_max: int = 18) -> int:
    value = whole_number(message.get(tag, "0"), digits_max)
    if value is None:
        text = f"{named(tag)} {message[tag][:50]!r} is not a number of up to {digits_max} digits"
        raise RefusalError(text)
    return value
