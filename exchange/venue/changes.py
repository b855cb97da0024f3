"""The list of changes that brings an exchange to a venue file, and the checks its parts share."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Hashable, Mapping
from dataclasses import dataclass, field
from enum import IntEnum, auto
from typing import Any

from exchange.client import AsyncClient
from exchange.client.messages import Message
from exchange.errors import ClientFault
from exchange.model.market.field_ranges import REQUIREMENTS
from exchange.model.market.instrument import Instrument
from exchange.model.notation.spelling import suggestion
from exchange.model.versions.rules_version import RULES_10
from exchange.venue.fields import UNSCALED, FieldError, Scale, Values, differences, fill
from exchange.venue.listing_values import ListingValues
from exchange.venue.state import LiveSettings

Send = Callable[[], Awaitable[object]]
REASON = "venue file"


class ApplyStage(IntEnum):
    """The order in which a venue file's changes are applied.

    Changes of one stage are independent, and need only those of earlier stages.
    """

    POLICIES = auto()
    EDITION = auto()
    CREATE = auto()
    DEPENDENTS = auto()
    SETTINGS = auto()
    FUNDING = auto()
    SCHEDULES = auto()
    RETIRE = auto()
    APPROVALS = auto()


@dataclass(slots=True)
class PlannedChange:
    """One planned command that brings an exchange closer to its venue file.

    `before` is None for something new, else the old values of `after`'s keys.
    """

    stage: ApplyStage
    kind: str
    name: str
    before: Values | None
    after: Values
    send: Send
    is_done: bool = False


@dataclass
class VenuePlan:
    """Collects the commands that bring an exchange to its venue file.

    `state` is updated along the way, so later entries see earlier ones.
    """

    client: AsyncClient
    state: LiveSettings
    items: list[PlannedChange] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    unpaired: list[str] = field(default_factory=list)
    """New crypto instruments without a base asset."""
    shards: dict[str, str] = field(default_factory=dict)
    """The shards that the file names for new instruments."""
    funds: dict[tuple[str, str], tuple[str, str]] = field(default_factory=dict)
    """The insurance accounts that the file names, by shard and currency."""
    listing_values: ListingValues | None = None
    """Only for a venue file. A spreadsheet or form sets every value that it has."""
    confirms_far_prices: bool = True
    """Whoever sends the changes shows `preview_prices` first, or turns this off."""
    _seen: set[Hashable] = field(default_factory=set)

    def create(self, stage: ApplyStage, kind: str, name: str, values: Values, send: Send) -> None:
        """Add something new."""
        self.items.append(PlannedChange(stage, kind, name, None, values, send))

    def update[M: Message](
        self, kind: str, name: str, old: M, new: M, send: Send, *, scale: Scale = UNSCALED
    ) -> None:
        """Change a setting, if it differs."""
        if after := differences(old, new, scale):
            before = differences(new, old, scale)
            self.items.append(PlannedChange(ApplyStage.SETTINGS, kind, name, before, after, send))

    def needs_rules_10(self, key: str) -> None:
        """`needs_rules` for version 10."""
        self.needs_rules(RULES_10, key)

    def needs_rules(self, version: int, key: str) -> None:
        """Raise FieldError for a key that the market's rules do not know yet."""
        if self.state.rules_version < version:
            running = f"this market runs version {self.state.rules_version}"
            raise FieldError(
                {key: f"needs rules version {version} and {running}: run `exctl cluster upgrade`"}
            )

    def once(self, key: str, what: str) -> None:
        """Raise FieldError if the file has described `what` already."""
        if what in self._seen:
            raise FieldError({key: f"{what} appears twice"})
        self._seen.add(what)


def merged[M: Message](
    old: M, values: Mapping[str, Any], scale: Scale = UNSCALED, *, others: Collection[str] = ()
) -> M:
    """A copy of a message with the file's values on top. Raises FieldError."""
    new = type(old)()
    new.CopyFrom(old)
    fill(new, values, scale, others=others)
    return new


def table(entry: Values, key: str) -> Values:
    """Remove a nested table from an entry and return it. Raises FieldError."""
    found = entry.pop(key, {})
    if not isinstance(found, dict):
        raise FieldError({key: "must be a table"})
    return found


def existing(key: str, name: str, known: Collection[str]) -> str:
    """The name, if the exchange or the file has it. Raises FieldError."""
    if name not in known:
        raise FieldError({key: f"{name!r} does not exist{suggestion(name, known)}"})
    return name


def check(record: Callable[[], Any], values: Mapping[str, Any]) -> None:
    """Run the engine's own range check on a model record. Raises FieldError."""
    try:
        made = record()
        name = made.fault(RULES_10) if isinstance(made, Instrument) else made.fault()
    except ClientFault as fault:
        why = fault.message.removeprefix(f"{fault.field}: ")
        raise FieldError({fault.field.removesuffix("_display"): why}) from fault
    if name:
        key = name.replace("_ts_ns", "_time").removesuffix("_ns")
        value = f"{values[key]} " if key in values else ""
        raise FieldError({key: value + REQUIREMENTS.get(name, "is not valid")})


def record_of(kind: Any, message: Message, **others: int) -> Any:
    """A model record from the message's fields of the same names; ids are 0."""
    return kind(**{name: getattr(message, name, 0) for name in kind.__struct_fields__} | others)
