"""An engine and the real clearing books in one process, without sockets or a clock."""

from __future__ import annotations

from contextlib import contextmanager
from functools import cache
from itertools import count

import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations
from msgspec.structs import replace

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.engine.build import build_engine
from exchange.errors import ClientFault
from exchange.model import command as cmd
from exchange.model.batches.batch import EventBatch
from exchange.model.enums import InstrumentStatus, KillScope
from exchange.model.event import AdminRejected
from exchange.model.market.corporate_action import ApplyExDate, ExerciseOption
from exchange.model.market.instrument import mask_of
from exchange.model.money.transfer import OUTSIDE, Obligation, SetObligations, Transfer, TransferLeg
from exchange.model.reject import RejectReason
from exchange.model.store.namespaces import CLEARING_REQUESTS, EX_DATES
from exchange.model.store.namespaces import CLEARING_RULES as RULES_NAMESPACE
from exchange.model.store.record_store import ANY_VERSION, DeleteRecord, PutRecord
from exchange.model.versions.rules_version import ActivateRules
from exchange.model.wire.codec import encode_command, encode_entry
from exchange.services.clearing import requests
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.tables import MIGRATIONS
from exchange.services.clearing.fold import fold


@cache
def _database():
    db = sa.create_engine("sqlite://").connect()
    for migration in MIGRATIONS:
        migration(Operations(MigrationContext.configure(db)))
    db.commit()
    return db


@contextmanager
def cleared_venue(engine, rules, now_ns, observe, *, has_books=True):
    """An empty venue. `observe` gets the events of each log entry. It is faster without books."""
    try:
        yield ClearedVenue(build_engine(engine), rules, now_ns, observe, has_books=has_books)
    finally:
        _database().rollback()


_MOOT = {"check_successor", "find_investors", "stop_payouts", "allow_payouts"}
"""There are no successor limits, users or payouts here."""


class ClearedVenue:
    """Stands in for the log, and for clearing's `ClearingAgent` and `EngineCommandSender`."""

    def __init__(self, engine, rules, now_ns, observe, *, has_books=True):
        self.engine, self.now_ns, self._observe = engine, now_ns, observe
        self.books = ClearingBooks(_database(), {}) if has_books else None
        self._ids = count(1)
        self.send(cmd.EpochStarted(1, "node"), ActivateRules(rules, *self.by()))
        assert engine.rules_version == rules
        self.must(PutRecord(ANY_VERSION, RULES_NAMESPACE, "0", b"%d" % rules, *self.by()))

    def by(self):
        """A new request id and an operator."""
        return f"r{next(self._ids)}", "operator"

    def send(self, *commands):
        """Apply one log entry and return its events."""
        body = b"".join(map(encode_command, commands))
        entry = encode_entry(self.engine.applied_index + 1, 1, self.now_ns, len(commands), body)
        batch = EventBatch(self.engine.apply(entry))
        events = [record.event for record in batch.events]
        self._observe(events)
        if self.books is not None:
            fold(self.books, [batch])
        return events

    def must(self, *commands):
        """Send operator commands that have to be accepted."""
        refused = [one for one in self.send(*commands) if isinstance(one, AdminRejected)]
        assert not refused, (refused, commands)

    def wait(self, ns):
        """Let time pass. The record moves clearing's clock, as the agent's own does."""
        self.now_ns += ns
        self.must(PutRecord(ANY_VERSION, "test", "clock", b"", *self.by()))
        self.drain()

    def request(self, request):
        """Submit a clearing request; returns why it was refused, or ""."""
        request.request_id = self.by()[0]
        try:
            requests.check(self.books, request)
        except ClientFault as fault:
            return fault.message
        self._log(request)
        self.drain()
        return self.books.history.request(request.request_id).reason

    def _log(self, request):
        name, value = request.DESCRIPTOR.name, request.SerializeToString()
        self.must(PutRecord(ANY_VERSION, CLEARING_REQUESTS, name, value, *self.by()))

    def drain(self):
        """Send the commands that clearing has queued."""
        while effects := {key: one for key, one in self.books.effects.items() if not one.error}:
            key = min(effects, key=lambda key: effects[key].number)
            effect = effects[key]
            if effect.action in _MOOT:
                self._log(pb.ClearingCommandOutcome(request_id=self.by()[0], command_id=key))
                continue
            send = self._attempt if effect.action in {"exercise", "retire"} else self.must
            send(*self._commands(effect, (f"{key}.{effect.attempt}", "clearing")))
            assert effect.error or key not in self.books.effects, f"not recognised: {effect}"

    def _attempt(self, command):
        for event in self.send(command):
            if isinstance(event, AdminRejected):
                why = {"reason": RejectReason(event.reason).name, "error": event.detail}
                assert isinstance(command, ExerciseOption) or why["reason"] == "STALE_PRICE", why
                key = command.request_id.partition(".")[0]
                self._log(pb.ClearingCommandOutcome(request_id=self.by()[0], command_id=key, **why))

    def _commands(self, effect, by):
        given, reason = effect.arguments, effect.reason
        key = given.get("instrument")
        match effect.action:
            case "transfer":
                return [Transfer(1, _balanced(effect.legs), *by, reason, given.get("settles", ""))]
            case "declare_owed":
                rows = tuple(Obligation(*row, given["currency"]) for row in given["rows"])
                return [SetObligations(rows, given["name"], *by, reason)]
            case "exercise":
                terms = given["account"], given["option"], given["qty"], int(given["cash_settled"])
                return [ExerciseOption(*terms, *by, reason)]
            case "hold_ex_date":
                name, due_ns = (ANY_VERSION, EX_DATES, str(given["held"])), given["due_ns"]
                return [
                    PutRecord(*name, b"%d" % due_ns, *by) if due_ns else DeleteRecord(*name, *by)
                ]
            case "lower_bids":
                return [ApplyExDate(key, 1, 1, given["dividend"], *by, reason)]
            case "split":
                return [ApplyExDate(key, *given["ratio"], 0, *by, reason)]
            case "suspend":
                member = self.books.market.member(given["member"])
                return [cmd.EngageKillSwitch(KillScope.MEMBER, member, *by, reason)]
            case "close":
                return [cmd.CloseSession(key, *by)]
            case "reopen":
                return [cmd.OpenSession(key, *by)]
            case "adjust_history":
                return [PutRecord(0, "test", by[0], b"", *by)]
            case "reprice_unless_stale" if self.engine.instrument_risk(key).valuation.is_stale:
                return [PutRecord(0, "test", by[0], b"", *by)]
            case "reprice" | "reprice_unless_stale":
                return [self._update(key, by, reference_price=given["price"])]
            case "retire":
                status = InstrumentStatus.RETIRED
                return [self._update(key, by, status=status, reference_price=given["price"])]
            case "adjust_option":
                terms = self.engine.instrument(key).instrument.option
                values = {
                    "option": replace(terms, strike_price=given["strike"]),
                    "contract_multiplier": given["size"],
                    "reference_price": given["price"],
                }
                cancel = cmd.OperatorCancel(0, 0, key, 0, *self.by(), reason)
                return [cancel, self._update(key, by, **values)]
        raise AssertionError(f"add the engine command of Sender.{effect.action} here")

    def _update(self, key, by, **values):
        values = {name: value for name, value in values.items() if value}
        changed = replace(self.engine.instrument(key).instrument, **values)
        return cmd.UpdateInstrument(changed, *by, mask_of(values))


def _balanced(legs):
    rest = {}
    for _, unit, amount, price in legs:
        rest[unit, price] = rest.get((unit, price), 0) - amount
    outside = [(OUTSIDE, unit, amount, price) for (unit, price), amount in rest.items() if amount]
    return tuple(
        TransferLeg(account, int(unit[1:]), amount, price, "")
        if unit.startswith("#")
        else TransferLeg(account, 0, amount, price, unit)
        for account, unit, amount, price in [*legs, *outside]
    )
