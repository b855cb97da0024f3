"""MassQuote and QuoteCancel: one command per quote side, and one acknowledgement for all."""

from __future__ import annotations

import base64
import hashlib
from contextlib import suppress

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.model.market.instrument import Instrument
from exchange.protocols.fix.codec import Field, FixMessage, timestamp_ns
from exchange.protocols.fix.tags import Tag
from exchange.services.fix.application.fields.values import (
    RefusalError,
    choice,
    price,
    required,
    scales,
    units,
)
from exchange.services.fix.application.instruments.listings import BLOCK_TAGS, Block, entry_blocks
from exchange.services.fix.application.peer import FixPeer
from exchange.services.fix.application.translation.commands import expire_at

QUOTE_TYPES = frozenset("iZ")
ENTRIES_MAX = 500
_SET_VALID_UNTIL = 367
# Suffix of the client order id, side, and the tags of price, size and default size.
_SIDES = (("B", api.SIDE_BUY, 132, 134, 293), ("S", api.SIDE_SELL, 133, 135, 294))


class QuoteRequest:
    """A FIX MassQuote or QuoteCancel in flight: its commands and their results so far.

    Attributes:
        open: the entry behind each client order id that awaits its result. The ids follow from the
            message alone, so they are the same after a restart.
    """

    def __init__(self, message: FixMessage) -> None:
        self._message = message
        self._problems: list[tuple[dict[int, str], str]] = []
        digest = base64.urlsafe_b64encode(hashlib.sha256(message.raw.encode()).digest())
        prefix = f"{message.get(117, 'Q')[:20]}.{digest[:10].decode()}"
        if message[35] == "Z":
            entries = message.group(55) if message[298] == "1" else [{}]
            self.open = {f"{prefix}.{n}": entry for n, entry in enumerate(entries, 1)}
        else:
            entries = message.group(299, 15, 55, 62, 132, 133, 134, 135)
            for entry, quote_set in zip(entries, _quote_sets(message), strict=True):
                entry.update(quote_set)
            self.open = {
                f"{prefix}.{n}{suffix}": entry
                for n, entry in enumerate(entries, 1)
                for suffix, _, price_tag, size_tag, _ in _SIDES
                if price_tag in entry or size_tag in entry
            }
        self._entries, self._command_count = entries, len(self.open)

    def identify(self, peer: FixPeer) -> None:
        """Give the entries their listings' symbols, as far as the gateway knows them."""
        for entry, block in self._blocks(peer):
            with suppress(RefusalError):  # `commands` refuses it
                entry[55] = peer.resolve_now(block).symbol

    def _blocks(self, peer: FixPeer) -> list[tuple[dict[int, str], Block]]:
        message = self._message
        if BLOCK_TAGS.isdisjoint(message.tags) or message.get(298, "1") != "1":
            return []
        blocks = entry_blocks(message, 55 if message[35] == "Z" else 299, peer.policy.ignored)
        return [pair for pair in zip(self._entries, blocks, strict=True) if pair[1]]

    async def commands(self, peer: FixPeer) -> list[pb.NewOrder | pb.MassCancel]:
        """The commands for the exchange. Raises RefusalError if any entry cannot be translated."""
        message, account = self._message, self._message.get(1)
        if not self.open or len(self._entries) > ENTRIES_MAX:
            raise RefusalError(f"NoQuoteEntries (295) must hold 1 to {ENTRIES_MAX} quotes")
        for entry, block in self._blocks(peer):
            entry[55] = (await peer.resolve(block)).symbol
        if message[35] == "Z":
            choice(dict.fromkeys("14"), 298, message[298])
            return [
                pb.MassCancel(
                    cl_ord_id=key, symbol=entry.get(55), account=account, quotes_only=True
                )
                for key, entry in self.open.items()
            ]
        found = []
        for key, entry in self.open.items():
            instrument = await peer.instrument(entry)
            px, qty = scales(instrument)
            _, side, price_tag, size_tag, default_tag = _SIDES[key[-1] == "S"]
            size = entry.get(size_tag) or message.get(default_tag) or required(entry, size_tag)
            command: pb.NewOrder | pb.MassCancel = pb.MassCancel(quotes_only=True)
            if order_qty := units(size_tag, size, qty):
                command = pb.NewOrder(
                    ord_type=api.ORD_TYPE_LIMIT,
                    order_qty=order_qty,
                    price=price(price_tag, required(entry, price_tag), px),
                    flags=api.ORDER_FLAG_QUOTE | px.order_flags,
                )
                _add_terms(command, entry, instrument)
            command.cl_ord_id, command.symbol, command.side = key, instrument.symbol, side
            command.account = account or peer.first_account()
            found.append(command)
        return found

    def settle(self, key: str, problem: str) -> None:
        """Note the result of one command."""
        entry = self.open.pop(key)
        if problem:
            side = {"B": " bid", "S": " offer"}.get(key[-1], "")
            self._problems.append((entry, f"{entry.get(55, 'quotes')}{side}: {problem}"))

    def acknowledge(self, peer: FixPeer) -> None:
        """Send the MassQuoteAcknowledgement, which lists the entries with a rejected side."""
        message = self._message
        status: list[Field] = [(297, message[298] if message[35] == "Z" else 0)]
        if len(self._problems) == self._command_count:
            status = [(297, 5), (300, 99)]
        sets: dict[str, dict[str, str]] = {}
        for entry, _ in self._problems:
            if Tag.QuoteEntryID in entry:
                sets.setdefault(entry[302], {})[entry[299]] = entry.get(55, "")
        groups: list[Field] = [(296, len(sets) or None)]
        for quote_set, entries in sets.items():
            groups += [(302, quote_set), (295, len(entries))]
            for entry_id, symbol in entries.items():
                groups += [(299, entry_id), (55, symbol), (368, 99)]
        text = "; ".join(problem for _, problem in self._problems[:5])
        peer.reply(message, "b", (117, message.get(117)), *status, (58, text), *groups)


def _add_terms(order: pb.NewOrder, entry: dict[int, str], instrument: Instrument) -> None:
    if currency := entry.get(15):
        choice({instrument.currency: 0}, 15, currency)
    for tag in (_SET_VALID_UNTIL, 62):  # the entry's own time overrides
        if text := entry.get(tag):
            order.time_in_force = api.TIME_IN_FORCE_GTD
            expire_at(order, tag, text, timestamp_ns(text))


def _quote_sets(message: FixMessage) -> list[dict[int, str]]:
    """The QuoteSetID and QuoteSetValidUntilTime of each entry."""
    found, current = [], {302: "1"}
    for tag, text in zip(message.tags, message.texts, strict=True):
        if tag == Tag.QuoteSetID:
            current = {302: text}
        elif tag == _SET_VALID_UNTIL:
            current[tag] = text
        elif tag == Tag.QuoteEntryID:
            found.append(current)
    return found
