"""The client order id scope, source and parties on a FIX session's commands (R10.3, R10.4).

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
from exchange.services.fix.application.fields.parties import (
    SOURCE_PREFIX,
    encode_order_tags,
    kept_tags,
)
from exchange.services.fix.application.fields.values import SIDES
from exchange.services.fix.application.peer import FixPeer
from exchange.services.fix.store import StoredJournal
from exchange.services.runtime import Shard

SOURCE_MAX = 32
# The topic and keys of the session's stored notes.
_TOPIC = "naming"
_FORM = 0
_HAS_CHANGED = 1


class CommandForm(NamedTuple):
    """Which optional identifying fields a FIX session puts on its commands.

    The default, with none of them, is the only form that rules versions 8 and 9 take.

    Attributes:
        has_identity: orders carry their source; cancels and replaces describe their order.
        has_own_ids: client order ids are unique per session, not per member.
        has_parties: orders carry their parties and echoed tags.
    """

    has_identity: bool = False
    has_own_ids: bool = False
    has_parties: bool = False


def may_lack_sources(journal: StoredJournal) -> bool:
    """Whether some orders of a stored session may have no `source`."""
    notes = journal.notes(_TOPIC)
    return _HAS_CHANGED in notes or not CommandForm(*notes.get(_FORM, ())).has_identity


def stated_order_id(message: FixMessage) -> int:
    """OrderID (37); 0 if it is absent or a placeholder such as NONE."""
    return whole_number(message.get(37, "0"), 18) or 0


class OrderIdScheme:
    """How a FIX session identifies its orders to the engine: ClOrdID scope, source and parties.

    Attributes:
        source: what the session's orders carry as their `source`, if its form has identity.
        form: the identifying fields that this connection's commands carry.
        scope: the scope of the session's client order ids; 0 is the member's or the account's.
        has_changed: some of the session's orders may have been entered in another form.
    """

    def __init__(self, peer: FixPeer) -> None:
        self._peer = peer
        self._notes = peer.journal.notes(_TOPIC)
        self._full_source = SOURCE_PREFIX + peer.session.identity.remote
        self.source = self._full_source
        if len(self.source) > SOURCE_MAX:
            suffix = f"~{session_scope(self._full_source):08x}"
            self.source = self._full_source[: SOURCE_MAX - 9] + suffix
        config = peer.config
        self._kept_tags = kept_tags(
            config.echo_tags, routing=config.routing_ids, is_fix42=peer.is_fix42
        )
        self.form = CommandForm()
        self.scope = 0
        self.has_changed = False

    async def choose(self, *, has_pending: bool) -> None:
        """Choose the connection's form, before its first command.

        `has_pending` says that requests of an earlier connection are unanswered.
        """
        ctx = self._peer.ctx
        notes = self._notes
        rules_versions = []  # of the shards that are up
        for shard in ctx.shards:
            version = await shard.if_up(shard.client.rules_version())
            if version:
                rules_versions.append(version)
        last_form = CommandForm(*notes.get(_FORM, ()))
        self.form = last_form
        if min(rules_versions, default=RULES_10) < RULES_10:
            self.form = CommandForm()
        elif rules_versions and not has_pending:
            has_own_ids = ctx.config.id_scope == "session"
            has_parties = ctx.config.keep_parties
            has_source = bool(default_of(ctx.home.directory.edition, "fix_order_source"))
            has_identity = has_source or has_own_ids or has_parties
            self.form = CommandForm(has_identity, has_own_ids, has_parties)
        if self.form != last_form:
            notes.put(_FORM, list(self.form))
            if self._peer.journal.notes("order_sessions"):
                notes.put(_HAS_CHANGED, 1)
        self.has_changed = _HAS_CHANGED in notes
        self.scope = session_scope(self._full_source) if self.form.has_own_ids else 0

    def note_other_form(self, *, has_source: bool, scope: int | None = None) -> None:
        """Take note of a recovered order, which may have been entered in another form."""
        is_same = has_source == self.form.has_identity and (scope is None or self.has_scope(scope))
        if not (is_same or self.has_changed):
            self._notes.put(_HAS_CHANGED, 1)
            self.has_changed = True

    @property
    def may_lack_sources(self) -> bool:
        """Whether some of the session's orders may have no `source`."""
        return self.has_changed or not self.form.has_identity

    async def register(self, shard: Shard, value: bytes = b"{}") -> None:
        """Let GetOrder find the session's orders by member and retired id. Raises ClientError."""
        member = self._peer.ctx.directory.member_by_name(self._peer.login.principal.member)
        if self.scope and member:
            key = f"{member.member_id}/{self.scope}"
            if not shard.directory.records.version(SESSION_SCOPES, key):
                await shard.client.put_record(SESSION_SCOPES, key, value)

    def complete(self, command: AnyCommand, message: FixMessage) -> None:
        """Add the id scope and the order's identifying fields to a command. Raises RefusalError."""
        if not self.form.has_identity:
            return
        command.id_scope = self.scope
        if isinstance(command, (PlainOrder, pb.NewOrder)):
            command.source = self.source
            must_fit = self._peer.ctx.config.reject_long_parties
            if self.form.has_parties:
                tags = encode_order_tags(message, self._kept_tags, must_fit=must_fit)
                if tags:
                    command.tags = tags
        elif not isinstance(command, pb.MassCancel):
            command.order_id = stated_order_id(message)
            command.account = self._independent_account(message)
            command.symbol = self.symbol(message)
            side = SIDES.get(message.get(54, ""))
            if side:
                command.side = side

    def lookup(self, cl_ord_id: str, order_id: int, message: FixMessage) -> pb.GetOrderRequest:
        """The query for the order that a request means."""
        account = self._independent_account(message) if self.form.has_identity else ""
        return pb.GetOrderRequest(
            cl_ord_id=cl_ord_id, order_id=order_id, id_scope=self.scope, account=account
        )

    @property
    def source_prefix(self) -> str:
        """What the `source` of all of the session's orders starts with; "" for a drop copy."""
        has_source = self.form.has_identity and not self.has_changed
        return SOURCE_PREFIX if has_source and not self._peer.login.drop_copy else ""

    def has_scope(self, scope: int) -> bool:
        """Whether client order ids of a scope can be this session's."""
        return scope == self.scope if self.scope else not is_session_scope(scope)

    def is_for(self, request: FixMessage, row: AnyReport | pb.MassCancelReport) -> bool:
        """Whether a report with a request's id is in the request's scope."""
        if row.id_scope == self.scope:
            return True
        if not self.has_scope(row.id_scope):
            return False
        return row.account == (request.get(1) or self._peer.first_account())

    def _independent_account(self, message: FixMessage) -> str:
        """Account (1) if that account is independent, or else "".

        Only an independent account limits a request to its own orders.
        """
        name = message.get(1, "")
        if not name:
            return ""
        directory = self._peer.ctx.directory
        member = directory.member_by_name(self._peer.login.principal.member)
        account = directory.account_by_name(member.member_id, name) if member else None
        return name if account and account.independent else ""

    def symbol(self, message: Mapping[int, str]) -> str:
        """Symbol (55), under the instrument's present name if it has been renamed."""
        symbol = message.get(55, "")
        ctx = self._peer.ctx
        if symbol in {"", "[N/A]"}:
            return ""
        instrument = ctx.directory.instrument_by_symbol(symbol)
        if instrument is None or instrument.status == InstrumentStatus.MOVED:
            for shard in ctx.shards:
                directory = shard.directory
                instrument_id = directory.versions.former_holder(symbol)
                present_symbol = directory.symbol(instrument_id)
                if present_symbol not in {"", symbol}:
                    return present_symbol
        return symbol


def fix_order_id(order: AnyReport | api.Order) -> int:
    """OrderID (37): the id under which an order was first accepted."""
    return order.first_order_id or order.order_id
