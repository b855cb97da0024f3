"""The requests of the market maker's mix over gRPC, OUCH and FIX."""

from __future__ import annotations

import struct
from decimal import Decimal
from functools import cached_property

import click

from cli.bench.gateways import (
    OUCH_DECIMALS,
    FixBenchSession,
    OuchBenchSession,
    fix_time,
    soup_packet,
)
from cli.bench.maker import Ask, MakerMixMarket, MakerRequest
from exchange.api.v1.common_pb2 import REJECT_REASON_TOO_LATE, REJECT_REASON_UNKNOWN_ORDER
from exchange.client import cancel_order, new_order, replace_order
from exchange.client.orders.commands import Command
from exchange.client.orders.session import OrderSession

OUCH_DAY = 99_999
FIX_TYPES = {"new": "D", "replace": "G", "cancel": "F"}
GONE = {REJECT_REASON_TOO_LATE, REJECT_REASON_UNKNOWN_ORDER}


def _disturbed(order: object) -> click.ClickException:
    return click.ClickException(
        f"stopped: order {order} was filled or canceled from outside this run; "
        "use a symbol that nobody else trades"
    )


def grpc_asker(session: OrderSession, market: MakerMixMarket) -> Ask:
    """A function that sends each request of the mix in a gRPC message of its own."""
    symbol, scale = market.listed.symbol, market.scale

    def command(request: MakerRequest) -> Command:
        kind, new_id, target, buys, price = request
        if kind == "cancel":
            return cancel_order(target, cl_ord_id=new_id)
        if kind == "replace":
            return replace_order(target, price=price, cl_ord_id=new_id, scale=scale)
        side = "buy" if buys else "sell"
        return new_order(symbol, side, market.qty, price, cl_ord_id=new_id, scale=scale)

    async def ask(request: MakerRequest) -> str:
        (result,) = await session.send([command(request)])
        if not result.reports:
            return result.fault.message
        last = result.reports[-1]
        if last.reject_reason in GONE or (last.cum_qty and last.avg_px != market.middle):
            raise _disturbed(request.target or request.cl_ord_id)
        return last.text if last.reject_reason else ""

    return ask


class OuchMaker(OuchBenchSession):
    """An OUCH session that sends the market maker mix of `exchange bench`.

    The price of its terms is the middle price.
    """

    async def ask(self, market: MakerMixMarket, request: MakerRequest) -> str:
        """Send a request. Returns why it was refused; "" if it was not."""
        token, target = request.cl_ord_id.ljust(14).encode(), request.target.ljust(14).encode()
        price = self._price(market.scale.text(request.price))
        if request.kind == "new":
            message = self._enter(token, b"B" if request.buys else b"S", price, OUCH_DAY)
        elif request.kind == "replace":
            terms = struct.pack(">III2sI", market.qty, price, OUCH_DAY, b"YN", 0)
            message = soup_packet(b"UU" + target + token + terms)
        else:
            message = soup_packet(b"UX" + target + bytes(4))
        return await self._ask(message)

    def _is_final(self, body: bytes) -> bool:
        kind, price = body[:2], Decimal(int.from_bytes(body[28:32])).scaleb(-OUCH_DECIMALS)
        is_hit = kind == b"SE" and price != Decimal(self._terms.price_text)
        if is_hit or (kind == b"SC" and not body.endswith(b"U")):
            raise _disturbed(body[10:24].decode().rstrip())
        return kind in {b"SA", b"SU", b"SC"}


class FixMaker(FixBenchSession):
    """A FIX session that sends the market maker mix of `exchange bench`.

    The price of its terms is the middle price.
    """

    _logon_fields = "8013=Y\x01"  # CancelOnDisconnect

    @cached_property
    def _unanswered(self) -> set[str]:
        return set()

    async def ask(self, market: MakerMixMarket, request: MakerRequest) -> str:
        """Send a request. Returns why it was refused; "" if it was not."""
        kind, new_id, target, buys, price = request
        tags = {11: new_id, 41: target, 55: self._terms.symbol, 54: "1" if buys else "2"}
        tags |= {38: self._terms.qty_text, 60: fix_time()}
        if kind != "cancel":
            tags |= {40: "2", 44: market.scale.text(price), 59: "0"}
        fields = "".join(f"{tag}={value}\x01" for tag, value in tags.items() if value)
        self._unanswered.add(new_id)
        try:
            return await self._ask(self._message(FIX_TYPES[kind], fields))
        finally:
            self._unanswered.remove(new_id)

    def _is_final(self, tags: dict[str, str]) -> bool:
        if tags.get("150") == "F" and Decimal(tags["31"]) != Decimal(self._terms.price_text):
            raise _disturbed(tags["11"])
        return tags.get("150") in {"0", "4", "5"} and tags["11"] in self._unanswered


MAKERS: dict[str, type[OuchMaker | FixMaker]] = {"ouch": OuchMaker, "fix": FixMaker}
