"""How a session's commands name themselves and their orders (R10.3, R10.4).

The engine recognises a retry by its scope and content. So a connection has one form of commands,
and a session keeps its last form while requests of an earlier connection are unanswered.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import order_service_pb2 as pb
from exchange.model.enums import InstrumentStatus
from exchange.model.orders.identity import is_session_scope, session_scope
from exchange.model.store.namespaces import SESSION_SCOPES
from exchange.model.venue.editions import default_of
from exchange.model.versions.rules_version import RULES_10
from exchange.protocols.fix.codec import FixMessage, whole_number
from exchange.protocols.gateway_link.commands import AnyCommand, PlainOrder
from exchange.protocols.gateway_link.reports import AnyReport
from exchange.services.fix.application.parties import SOURCE_PREFIX, kept_tags, tags_of
from exchange.services.fix.application.peer import Peer
from exchange.services.fix.application.values import SIDES
from exchange.services.runtime import Shard

SOURCE_MAX = 32
_FORM, _HAS_CHANGED = range(2)


class Form(NamedTuple):
    """The default is all that rules versions 8 and 9 take."""

    has_identity: bool = False
    has_own_ids: bool = False
    has_parties: bool = False


def stated_order_id(message: FixMessage) -> int:
    """OrderID (37); 0 if it is absent or a placeholder such as NONE."""
    return whole_number(message.get(37, "0"), 18) or 0


class Naming:
    """See the module docstring.

    Attributes:
        scope: of the session's client order ids; 0 = the member's or the account's.
        has_changed: some of the session's orders may have been entered in another form.
    """

    def __init__(self, peer: Peer) -> None:
        self._peer, self._notes = peer, peer.journal.notes("naming")
        self._name = name = SOURCE_PREFIX + peer.session.identity.remote
        if len(name) > SOURCE_MAX:
            name = f"{name[: SOURCE_MAX - 9]}~{session_scope(name):08x}"
        self._source = name
        config = peer.config
        self._kept = kept_tags(config.echo_tags, routing=config.routing_ids, is_fix42=peer.is_fix42)
        self.form, self.scope, self.has_changed = Form(), 0, False

    async def choose(self, *, has_pending: bool) -> None:
        """Settle the connection's form, before its first command."""
        ctx, notes = self._peer.ctx, self._notes
        answers = [await shard.if_up(shard.client.rules_version()) for shard in ctx.shards]
        self.form = last = Form(*notes.get(_FORM, ()))
        versions = [version for version in answers if version]
        if min(versions, default=RULES_10) < RULES_10:
            self.form = Form()
        elif versions and not has_pending:
            has_own_ids, has_parties = ctx.config.id_scope == "session", ctx.config.keep_parties
            has_source = bool(default_of(ctx.home.directory.edition, "fix_order_source"))
            self.form = Form(has_source or has_own_ids or has_parties, has_own_ids, has_parties)
        if self.form != last:
            notes.put(_FORM, list(self.form))
            if self._peer.journal.notes("order_sessions"):
                notes.put(_HAS_CHANGED, 1)
        self.has_changed = _HAS_CHANGED in notes
        self.scope = session_scope(self._name) if self.form.has_own_ids else 0

    async def register(self, shard: Shard) -> None:
        """Let GetOrder find the session's orders by member and retired id. Raises ClientError."""
        member = self._peer.ctx.directory.member_by_name(self._peer.login.principal.member)
        if self.scope and member:
            key = f"{member.member_id}/{self.scope}"
            if not shard.directory.records.version(SESSION_SCOPES, key):
                await shard.client.put_record(SESSION_SCOPES, key, b"{}")

    def complete(self, command: AnyCommand, message: FixMessage) -> None:
        """Add the scope, and what identifies or describes the order. Raises RefusalError."""
        if not self.form.has_identity:
            return
        command.id_scope = self.scope
        if isinstance(command, (PlainOrder, pb.NewOrder)):
            command.source = self._source
            must_fit = self._peer.ctx.config.reject_long_parties
            if self.form.has_parties and (tags := tags_of(message, self._kept, must_fit=must_fit)):
                command.tags = tags
        elif not isinstance(command, pb.MassCancel):
            command.order_id = stated_order_id(message)
            command.account, command.symbol = self._account(message), self.symbol(message)
            if side := SIDES.get(message.get(54, "")):
                command.side = side

    def lookup(self, cl_ord_id: str, order_id: int, message: FixMessage) -> pb.GetOrderRequest:
        """The query for the order that a request means."""
        account = self._account(message) if self.form.has_identity else ""
        return pb.GetOrderRequest(
            cl_ord_id=cl_ord_id, order_id=order_id, id_scope=self.scope, account=account
        )

    @property
    def source_prefix(self) -> str:
        """What the `source` of all of the session's orders starts with; "" for a drop copy."""
        has_source = self.form.has_identity and not self.has_changed
        return SOURCE_PREFIX if has_source and not self._peer.login.drop_copy else ""

    def has_scope(self, scope: int) -> bool:
        """Whether ids of a scope can be this session's."""
        return scope == self.scope if self.scope else not is_session_scope(scope)

    def is_for(self, request: FixMessage, row: AnyReport | pb.MassCancelReport) -> bool:
        """Whether a report with a request's id is in the request's scope."""
        if row.id_scope == self.scope:
            return True
        if not self.has_scope(row.id_scope):
            return False
        return row.account == (request.get(1) or self._peer.first_account())

    def _account(self, message: FixMessage) -> str:
        """Account (1) limits a request to that account's orders only if it is independent."""
        if not (name := message.get(1, "")):
            return ""
        directory = self._peer.ctx.directory
        member = directory.member_by_name(self._peer.login.principal.member)
        account = directory.account_by_name(member.member_id, name) if member else None
        return name if account and account.independent else ""

    def symbol(self, message: Mapping[int, str]) -> str:
        """Symbol (55), under the instrument's present name."""
        symbol, ctx = message.get(55, ""), self._peer.ctx
        if symbol in {"", "[N/A]"}:
            return ""
        listed = ctx.directory.instrument_by_symbol(symbol)
        if listed is None or listed.status == InstrumentStatus.MOVED:
            for directory in (shard.directory for shard in ctx.shards):
                present = directory.symbol(directory.versions.former_holder(symbol))
                if present not in {"", symbol}:
                    return present
        return symbol


def identity(order: AnyReport | api.Order) -> int:
    """OrderID (37): the id under which an order was first accepted."""
    return order.first_order_id or order.order_id
