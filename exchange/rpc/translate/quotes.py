"""Translate mass quotes and their protection into commands (R3.8)."""

from __future__ import annotations

import hashlib

from exchange.api.v1 import order_service_pb2 as pb
from exchange.errors import invalid
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import OrderFlag, OrdType, Side
from exchange.model.orders.quote_protection import QuoteProtection, SetQuoteProtection
from exchange.rpc.translate import field_checks as check
from exchange.rpc.translate.api_enum import api_enum
from exchange.rpc.translate.named import named_account
from exchange.rpc.translate.orders import OrderEntry, mass_cancel, new_order

ENTRIES_MAX = 200
QUOTE_ID_CHARS_MAX = 31
_SHORT_MARKS = (OrderFlag.SHORT_SELL | OrderFlag.SHORT_EXEMPT).value


def mass_quote(
    request: pb.MassQuoteRequest, member_id: int, directory: Directory, commands_max: int
) -> list[OrderEntry]:
    """One command per side: an order flagged QUOTE, or the cancel of that side's quote."""
    _check(request, min(ENTRIES_MAX, commands_max // 2))
    account = named_account(directory, member_id, request.account).name
    commands: list[OrderEntry] = []
    for n, entry in enumerate(request.entries):
        for side, size, price, flags in (
            (Side.BUY, entry.bid_size, entry.bid_px, entry.flags & ~_SHORT_MARKS),
            (Side.SELL, entry.offer_size, entry.offer_px, entry.flags),
        ):
            message = pb.NewOrder() if size else pb.MassCancel(quotes_only=True)
            message.cl_ord_id = f"{request.quote_id}.{n}{side.name[0]}"
            message.symbol, message.account, message.side = entry.symbol, account, api_enum(side)
            message.id_scope = request.id_scope
            if isinstance(message, pb.MassCancel):
                commands.append(mass_cancel(message, member_id, directory))
                continue
            message.ord_type, message.flags = api_enum(OrdType.LIMIT), flags | OrderFlag.QUOTE.value
            message.order_qty, message.price, message.source = size, price, request.source
            commands.append(new_order(message, member_id, directory))
    return commands


def _check(request: pb.MassQuoteRequest, entries_max: int) -> None:
    if not 1 <= len(request.quote_id) <= QUOTE_ID_CHARS_MAX:
        raise invalid(
            "quote_id", f"{len(request.quote_id)} characters; give 1 to {QUOTE_ID_CHARS_MAX}"
        )
    check.identifier(request.quote_id, "quote_id")
    if not 1 <= len(request.entries) <= entries_max:
        raise invalid("entries", f"{len(request.entries)} given; give 1 to {entries_max}")
    seen = set()
    for n, entry in enumerate(request.entries):
        if not entry.symbol or entry.symbol in seen:
            raise invalid(f"entries[{n}].symbol", f"{entry.symbol!r} is empty or repeated")
        seen.add(entry.symbol)
        for name in ("bid_size", "bid_px", "offer_size", "offer_px"):
            check.not_negative(getattr(entry, name), f"entries[{n}].{name}")
        if entry.bid_size and entry.offer_size and entry.bid_px >= entry.offer_px:
            raise invalid(f"entries[{n}].offer_px", f"must be above the bid in {entry.symbol}")


def quote_protection(
    request: pb.SetQuoteProtectionRequest, member_id: int, directory: Directory
) -> SetQuoteProtection:
    """The command. Request ids are venue-wide, so a member's is hashed with its id."""
    protection = QuoteProtection(
        named_account(directory, member_id, request.account).account_id,
        check.not_negative(request.window_ns, "window_ns"),
        check.not_negative(request.freeze_ns, "freeze_ns"),
        request.max_trades,
        check.not_negative(request.max_qty, "max_qty"),
        check.not_negative(request.max_net_qty, "max_net_qty"),
    )
    key = check.identifier(request.request_id, "request_id")
    if not key:
        raise invalid("request_id", "is required")
    hashed = hashlib.sha256(f"{member_id}:{key}".encode()).hexdigest()[:32]
    return SetQuoteProtection(protection, hashed, f"member-{member_id}")
