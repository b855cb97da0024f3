"""Turns commands into log entries for one engine, and keeps the simulated clock."""

from __future__ import annotations

from array import array
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from msgspec.structs import astuple, replace

from exchange.engine.port import Engine
from exchange.errors import check
from exchange.model.batches import event_scan
from exchange.model.batches.batch import EventBatch
from exchange.model.command import Command, CreateAccount, CreateMember
from exchange.model.event import AccountChanged, AdminRejected, InstrumentChanged, MemberChanged
from exchange.model.market.field_ranges import REQUIREMENTS
from exchange.model.reject import TEXT, RejectReason
from exchange.model.venue.editions import NEWEST_EDITION
from exchange.model.wire.codec import (
    ENTRY_COMMANDS_MAX,
    encode_command,
    encode_entry,
    newer_command,
)
from exchange.model.wire.records import COMMAND_KIND
from exchange.sim import native
from exchange.sim.arguments import FLAGS, SIDES, TIFS
from exchange.sim.directory import SimDirectory
from exchange.sim.results import REASONS, SIDE_NAMES, Result, Trade, fee_of, read_result

OPERATOR = "simulation"
_REFERENCE_DATA = event_scan.kinds_of(MemberChanged, AccountChanged, InstrumentChanged)


class EngineDriver:
    """Writes a simulated market's commands as log entries to its engine, and keeps its clock.

    `submit`, `cancel` and `replace` are native shortcuts. They return None, having done nothing,
    for arguments that need the general path.
    """

    def __init__(self, engine: Engine, *, record: bool) -> None:
        self.engine = engine
        self.directory = names = SimDirectory(engine)
        self.recorded: list[bytes] | None = [] if record else None
        self._position = array("Q", (engine.applied_index, engine.now_ns))
        self.submit: Callable[..., Result | None] = lambda *_: None
        self.cancel: Callable[..., Result | None] = self.submit
        self.replace: Callable[..., Result | None] = self.submit
        self.read: Callable[[tuple[bytes, ...]], Result] = partial(read_result, names)
        self.apply_rows: Callable[..., bytes] | None = None
        self.context: tuple[Any, ...] | None = None
        if native.CALLS is not None:
            apply = getattr(engine, "apply_directly", engine.apply)
            self.context = (  # in the order of native/auxiliary/sim/context.hpp
                *(apply, memoryview(self._position), self.recorded, names),
                *(names.members, names.member_names, names.by_symbol, names.by_id),
                *(SIDES, TIFS, FLAGS, SIDE_NAMES, REASONS, Result, Trade, fee_of),
            )
            calls = native.CALLS.bind(self.context)
            self.submit, self.cancel, self.replace, self.read, self.apply_rows = calls

    @property
    def now_ns(self) -> int:
        """The time of the next entry."""
        return self._position[1]

    def next_id(self, command_no: int = 0) -> str:
        """An unused client order or request id for a command of the next entry."""
        return f"#{self._position[0] + 1:x}" + (f".{command_no:x}" if command_no else "")

    def append(self, commands: Sequence[Command]) -> bytes:
        """Apply one entry and return its events. Empty ids are filled in."""
        if len(commands) > ENTRY_COMMANDS_MAX:
            raise ValueError(f"commands: {len(commands)} given, at most {ENTRY_COMMANDS_MAX} fit")
        body = b"".join(encode_command(self._named(one, no)) for no, one in enumerate(commands))
        if commands:
            self._refuse_newer_commands(body)
        index = self._position[0] + 1
        raw = self.engine.apply(encode_entry(index, 1, self.now_ns, len(commands), body))
        check(not raw[2], "entry_applied", status=raw[2])
        self._position[0] = index
        if self.recorded is not None:
            self.recorded.append(raw)
        if commands:
            changes = event_scan.select(EventBatch(raw), _REFERENCE_DATA)
            self.directory.update(astuple(change.event)[1] for change in changes)
        return raw

    def administer(self, command: Command) -> Result:
        """Apply an operator's command. Raises ValueError if it is rejected."""
        result = self.read((self.append([command]),))
        if result.reason in {"", RejectReason.NO_CHANGE.name}:
            return result
        event = next(one for one in result.events if isinstance(one, AdminRejected))
        text = TEXT[RejectReason(event.reason)]
        if event.reason == RejectReason.INVALID_FIELD:
            text = REQUIREMENTS.get(event.detail.rpartition(".")[2], text)
        elif " " in event.detail:  # figures, not a name
            raise ValueError(f"{result.reason}: {text}: {event.detail}")
        raise ValueError(f"{event.detail or result.reason}: {text}")

    def ids_of(self, member: str, account: str = "") -> tuple[int, int]:
        """Member id and account id; both are created on first use."""
        member_id, account_id = self.directory.find(member, account)
        if account_id:
            return member_id, account_id
        if member_id:
            self.administer(CreateAccount(member_id, account, "", OPERATOR))
        else:
            self.administer(CreateMember(member, "", OPERATOR))
        return self.ids_of(member, account)

    def run_timers(self, until_ns: int) -> list[bytes]:
        """Move the clock forward, firing each timer at its own time."""
        batches = []
        while (due := self.engine.next_timer_ns()) is not None and due <= until_ns:
            self._position[1] = max(due, self.now_ns)
            batches.append(self.append(()))
        self._position[1] = until_ns
        return batches

    def _refuse_newer_commands(self, body: bytes) -> None:
        """The engine would ignore what its rules version does not know."""
        version = self.engine.rules_version
        if newer := newer_command(body, version):
            kind, needed = newer
            raise ValueError(
                f"edition: this {kind.name} needs rules version {needed} and this market runs "
                f"version {version}; use edition {NEWEST_EDITION}, or rules={needed}"
            )

    def _named(self, command: Any, command_no: int) -> Any:
        if type(command) not in COMMAND_KIND:
            raise ValueError(f"commands: {command!r:.80} is not an exchange.model command")
        for field in ("cl_ord_id", "request_id"):
            if getattr(command, field, None) == "":
                return replace(command, **{field: self.next_id(command_no)})
        for field in ("order", "replace"):
            if type(inner := getattr(command, field, None)) in COMMAND_KIND:
                return replace(command, **{field: self._named(inner, command_no)})
        return command
