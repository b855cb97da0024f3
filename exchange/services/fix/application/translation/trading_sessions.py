"""TradingSessionID (336) of an order, with which it opts in to extended hours.

Without `strict_fields`, release 0.4.0 ignored the field, and release 0.5.0 applies it from rules
version 12 under every edition. Each venue keeps the meaning that its clients know: one that never
ran version 12, but was upgraded past it, goes on ignoring the field until it selects edition 0.5.
"""

from __future__ import annotations

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.model.market.instrument import Instrument
from exchange.model.store.namespaces import SETTINGS
from exchange.model.venue.editions import is_at_least
from exchange.model.venue.venue_settings import SKIPPED_RULES_12
from exchange.protocols.fix.codec import FixMessage
from exchange.protocols.fix.tags import named
from exchange.protocols.gateway_link.commands import PlainOrder
from exchange.protocols.gateway_link.conversions import order_message
from exchange.services.fix.application.fields.values import RefusalError
from exchange.services.fix.application.peer import FixPeer
from exchange.services.fix.application.translation import commands
from exchange.services.fix.field_tables import AFTER_HOURS, SESSION_TAG


def new_order(
    peer: FixPeer, message: FixMessage, instrument: Instrument
) -> PlainOrder | pb.NewOrder:
    """Translate a NewOrderSingle, with its opt-in to extended hours. Raises RefusalError."""
    order = commands.new_order(message, instrument, peer.listings)
    if SESSION_TAG in message and AFTER_HOURS in _sessions(peer, message):
        order = order_message(order)
        order.flags |= api.ORDER_FLAG_EXTENDED_HOURS
    return order


def check_sessions_unchanged(peer: FixPeer, replace: FixMessage, terms: api.OrderTerms) -> None:
    """Raise RefusalError if a replace names other sessions than its order has."""
    sessions = _sessions(peer, replace)
    opted_in = bool(terms.more_flags & api.ORDER_FLAG_EXTENDED_HOURS)
    if sessions and opted_in != (AFTER_HOURS in sessions):
        text = f"a replace cannot change {named(SESSION_TAG)}; cancel and enter the order"
        raise RefusalError(text)


def _sessions(peer: FixPeer, message: FixMessage) -> list[str]:
    directory = peer.ctx.home.directory
    has_skipped = directory.records.version(SETTINGS, SKIPPED_RULES_12)
    if has_skipped and not (peer.config.strict_fields or is_at_least(directory.edition, "0.5")):
        return []
    return peer.policy.trading_sessions(message, directory.rules_version)
