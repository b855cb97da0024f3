"""Map symbols, members and accounts to ids and back.

The node's API uses it to put ids into commands and names into reports. It is a projection of the
*_CHANGED events and decides nothing: an unknown name becomes id 0, which the engine rejects.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Iterable, Iterator, Sequence

from exchange.engine.port import Engine
from exchange.feeds.refdata.directory_parts import DirectoryPart, split
from exchange.feeds.refdata.instrument_versions import InstrumentVersions
from exchange.feeds.refdata.present_limits import UNKNOWN_SEQ, PresentLimits
from exchange.feeds.refdata.records import Record, Records, UnreadableRecord
from exchange.feeds.refdata.shard_map import ACCOUNT, MEMBER, RISK, ShardMap
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import Kinds, kinds_of
from exchange.model.enums import KillScope, Phase, Standing
from exchange.model.event import (
    AccountChanged,
    InstrumentChanged,
    KillSwitchChanged,
    MemberChanged,
    PhaseChanged,
)
from exchange.model.market.former_terms import reads_differently
from exchange.model.market.instrument import Account, Instrument, Member
from exchange.model.market.runaway import RunawayLimitsChanged
from exchange.model.money.perpetual import PerpetualChanged, PerpetualTerms
from exchange.model.money.risk_event import (
    AccountLimitsChanged,
    FeeScheduleChanged,
    MemberLimitsChanged,
    RestrictionChanged,
)
from exchange.model.store.histories import Fork
from exchange.model.store.namespaces import (
    FORMER_TERMS,
    HISTORIES,
    MAP,
    POLICIES,
    SELF,
    SHARED_NAMESPACES,
    SYMBOLS,
)
from exchange.model.store.record_store import RecordChanged
from exchange.model.venue.editions import EDITIONS, NEWEST_EDITION, default_of, implied_edition
from exchange.model.venue.venue_settings import EDITION
from exchange.model.versions.rules_version import NEWEST_RULES, RULES_11, RulesActivated

_RISK_SETTINGS = (
    AccountLimitsChanged,
    MemberLimitsChanged,
    FeeScheduleChanged,
    RestrictionChanged,
    RunawayLimitsChanged,
)
DIRECTORY_KINDS = kinds_of(
    RecordChanged,
    InstrumentChanged,
    MemberChanged,
    AccountChanged,
    PhaseChanged,
    KillSwitchChanged,
    PerpetualChanged,
    RulesActivated,
    *_RISK_SETTINGS,
)


class Directory:
    """The live reference data: instruments, members, accounts and records, by id and by name.

    Event loop thread only.

    Attributes:
        revision: grows with each change of an instrument, account, rules version or symbol's shard.
    """

    def __init__(self) -> None:
        self.revision = 0
        self.records = Records()
        self.shards = ShardMap(self.records)
        self.versions = InstrumentVersions()
        self.limits = PresentLimits()
        self.records.watch(HISTORIES, Fork)
        self.records.watch(FORMER_TERMS, Instrument)
        self.rules_version = NEWEST_RULES
        self.has_scaled = False  # whether any instrument has had its own price scale
        self._instruments: dict[int, Instrument] = {}
        self._phases: dict[int, int] = {}
        self._perpetuals: dict[int, PerpetualTerms] = {}
        self._members: dict[int, Member] = {}
        self._accounts: dict[int, Account] = {}
        self._account_ids: list[int] = []
        self._accounts_of: dict[int, list[int]] = {}
        self._by_symbol: dict[str, Instrument] = {}
        self._by_member_name: dict[str, Member] = {}
        self._by_account_name: dict[tuple[int, str], Account] = {}
        self._kill_switches: set[tuple[int, int]] = set()
        self._naming_order: list[Instrument | Account] = []

    @property
    def named_edition(self) -> str:
        """The edition that the venue names; "" for none, or one that this build cannot read."""
        name = self.records.decoded_or(POLICIES, EDITION, str, "")
        return name if name in EDITIONS else ""

    @property
    def edition(self) -> str:
        """The edition whose defaults apply. An unreadable record selects the newest and safest."""
        if self.records.version(POLICIES, EDITION):
            return self.named_edition or NEWEST_EDITION
        return implied_edition(self.rules_version)

    @property
    def limit_shares(self) -> int:
        """Among how many shards a limit is divided (R8.15)."""
        edition = self.named_edition if self.rules_version >= RULES_11 else ""
        if edition and default_of(edition, "venue_wide_limits"):
            return self.shards.count or 1
        return 1

    def load(self, engine: Engine) -> None:
        """Replace the contents with the engine's reference data."""
        self.restore([DirectoryPart.of(engine)], engine.next_event_seq)

    reload = load

    def restore(self, parts: Iterable[DirectoryPart], next_seq: int = UNKNOWN_SEQ) -> None:
        """Replace everything in place, since others hold references to the tables.

        `next_seq` is the first event after the state that the parts hold.
        """
        for table in vars(self).values():
            if isinstance(table, dict | list | set | Records):
                table.clear()
        self.revision += 1
        self.shards.forget_changes()
        self.limits.clear()
        for part in parts:
            self._load_part(part, next_seq)
        self.shards.reload()
        self.versions.load(self.records)

    def _load_part(self, part: DirectoryPart, next_seq: int) -> None:
        self.rules_version = part.rules_version
        for instrument, phase in part.instruments:
            self._put_instrument(instrument, next_seq)
            self._phases[instrument.instrument_id] = phase
        self._perpetuals.update((terms.instrument_id, terms) for terms in part.perpetuals)
        for member in part.members:
            self._put_member(member)
        for account in part.accounts:
            self._put_account(account)
        self._kill_switches.update(part.kill_switches)
        for namespace, key, value, version in part.records:
            self.records.put(namespace, key, Record(value, version))

    def parts(self) -> Iterator[DirectoryPart]:
        """A copy of the present contents, in parts. The caller may await while iterating."""
        return split(
            self.rules_version,
            instruments=[
                (instrument, self._phases[instrument_id])
                for instrument_id, instrument in self._instruments.items()
            ],
            perpetuals=list(self._perpetuals.values()),
            members=list(self._members.values()),
            accounts=list(self._accounts.values()),
            kill_switches=list(self._kill_switches),
            records=self.records.rows(),
        )

    def on_batch(self, batch: EventBatch, kinds: Kinds = DIRECTORY_KINDS) -> None:
        """Apply one batch. A copy that needs less passes a subset of DIRECTORY_KINDS."""
        for seq, _, event in batch.of_kinds(kinds):
            match event:
                case InstrumentChanged(instrument=instrument):
                    previous = self._instruments.get(instrument.instrument_id)
                    if previous and reads_differently(previous, instrument):
                        self.versions.add(seq, previous)
                    self._put_instrument(instrument, seq)
                case MemberChanged(member=member):
                    self._put_member(member)
                    self.shards.note(seq, MEMBER, member.member_id)
                case AccountChanged(account=account):
                    self._put_account(account)
                    self.shards.note(seq, ACCOUNT, account.account_id)
                case PhaseChanged(instrument_id=instrument_id, phase=phase):
                    self._phases[instrument_id] = phase
                case PerpetualChanged(terms=terms):
                    self._perpetuals[terms.instrument_id] = terms
                case RulesActivated(version=version):
                    self.rules_version = version
                    self.revision += 1
                case KillSwitchChanged(scope=scope, target_id=target_id, engaged=1):
                    self._kill_switches.add((scope, target_id))
                case KillSwitchChanged(scope=scope, target_id=target_id):
                    self._kill_switches.discard((scope, target_id))
                case RecordChanged(deleted=deleted, record=record):
                    value = None if deleted else Record(record.value, record.version)
                    self.records.put(record.namespace, record.key, value)
                    self.revision += record.namespace in {MAP, SYMBOLS}
                    if record.namespace in SHARED_NAMESPACES:
                        self.shards.note(seq, record.namespace, record.key)
                    elif record.namespace == SELF:
                        self.shards.reload()
                    elif record.namespace == FORMER_TERMS:
                        self.versions.add_record(self.records, record.key)
                case _:
                    self.shards.note(seq, RISK)

    def _put_instrument(self, instrument: Instrument, seq: int) -> None:
        self.revision += 1
        self.limits.put(instrument, seq)
        previous = self._instruments.get(instrument.instrument_id)
        if previous is None or previous.symbol != instrument.symbol:
            self._naming_order.append(instrument)
        if previous is not None:
            del self._by_symbol[previous.symbol]
        self._instruments[instrument.instrument_id] = instrument
        self._by_symbol[instrument.symbol] = instrument
        self.has_scaled |= instrument.is_scaled
        self._phases.setdefault(instrument.instrument_id, Phase.CLOSED)

    def _put_member(self, member: Member) -> None:
        self._members[member.member_id] = member
        self._by_member_name[member.name] = member

    def _put_account(self, account: Account) -> None:
        self.revision += 1
        if account.account_id not in self._accounts:
            self._naming_order.append(account)
            insort(self._account_ids, account.account_id)
            insort(self._accounts_of.setdefault(account.member_id, []), account.account_id)
        self._accounts[account.account_id] = account
        self._by_account_name[account.member_id, account.name] = account

    @property
    def named_count(self) -> int:
        """How many names there are in `named_from`."""
        return len(self._naming_order)

    def named_from(self, position: int) -> list[Instrument | Account]:
        """Instruments and accounts in the order in which they were named, from a position on.

        This keeps a name table elsewhere up to date: pass the `named_count` of the last update. A
        renamed instrument appears again.
        """
        return self._naming_order[position:]

    def instrument(self, instrument_id: int) -> Instrument | None:
        return self._instruments.get(instrument_id)

    def instrument_at(self, instrument_id: int, seq: int) -> Instrument | None:
        """An instrument with the names and units that it had at an event of this log."""
        return self.versions.at(instrument_id, seq) or self._instruments.get(instrument_id)

    def require_terms(self, instrument_id: int, seq: int) -> None:
        """Raise UnreadableRecord if the record of an instrument's terms at an event is lost.

        Instrument 0 stands for any: a former symbol is unknown without its record.
        """
        for last_seq, reason in self.lost_terms(instrument_id).items():
            if seq <= last_seq:
                raise UnreadableRecord(reason)

    def lost_terms(self, instrument_id: int) -> dict[int, str]:
        """Why former terms cannot be read, by their last event. Instrument 0 stands for any."""
        lost = {}
        for (namespace, key), reason in self.records.unreadable.items():
            id_text, _, seq_text = key.partition(".")
            is_for_instrument = not instrument_id or id_text == str(instrument_id)
            if namespace == FORMER_TERMS and is_for_instrument and seq_text.isdecimal():
                lost[min(int(seq_text), self.records.version(namespace, key))] = reason
        return lost

    def named_at(self, symbol: str, seq: int) -> Instrument | None:
        """The instrument that has a symbol, or had it last, with its terms at an event."""
        current_holder = self._by_symbol.get(symbol)
        instrument_id = (
            current_holder.instrument_id if current_holder else self.versions.former_holder(symbol)
        )
        return self.instrument_at(instrument_id, seq)

    def present_symbol(self, symbol: str) -> str:
        """The new symbol of a renamed instrument, unless another has the old one; else `symbol`."""
        if symbol in self._by_symbol:
            return symbol
        return self.symbol(self.versions.former_holder(symbol)) or symbol

    def instrument_by_symbol(self, symbol: str) -> Instrument | None:
        """The instrument with this symbol, retired ones too."""
        return self._by_symbol.get(symbol)

    def symbol(self, instrument_id: int) -> str:
        """The symbol of an instrument; "" for id 0 or an unknown one."""
        instrument = self._instruments.get(instrument_id)
        return instrument.symbol if instrument else ""

    def instruments(self) -> list[Instrument]:
        """All instruments, by id."""
        return [self._instruments[key] for key in sorted(self._instruments)]

    def phase(self, instrument_id: int) -> int:
        """The trading phase of a known instrument."""
        return self._phases[instrument_id]

    def perpetual(self, instrument_id: int) -> PerpetualTerms | None:
        """The terms of a perpetual; None for any other instrument."""
        return self._perpetuals.get(instrument_id)

    def insurance_accounts(self) -> set[int]:
        """The accounts that perpetuals name as their funds."""
        return {terms.insurance_account_id for terms in self._perpetuals.values()}

    def member(self, member_id: int) -> Member | None:
        return self._members.get(member_id)

    def member_by_name(self, name: str) -> Member | None:
        return self._by_member_name.get(name)

    def members(self) -> list[Member]:
        """All members, by id."""
        return [self._members[key] for key in sorted(self._members)]

    def account(self, account_id: int) -> Account | None:
        return self._accounts.get(account_id)

    def main_account(self, account: Account) -> Account:
        """The parent of a sub-account; any other account itself."""
        return self.account(account.parent_id) or account

    def standing_of(self, account: Account) -> int:
        """The standing in force: a disabled main account disables its sub-accounts."""
        is_active = account.standing == Standing.ACTIVE
        return self.main_account(account).standing if is_active else account.standing

    def account_by_name(self, member_id: int, name: str) -> Account | None:
        """The member's account with this name; "" names its first one."""
        if not name:
            account_ids = self._accounts_of.get(member_id)
            return self._accounts[account_ids[0]] if account_ids else None
        return self._by_account_name.get((member_id, name))

    def account_ids(self, member_id: int) -> Sequence[int]:
        """Ids of the accounts of a member (0 = of all), ascending; it grows with them."""
        return self._accounts_of.get(member_id, ()) if member_id else self._account_ids

    def accounts(self, member_id: int) -> list[Account]:
        """The accounts of a member (0 = of all), by id."""
        return [self._accounts[key] for key in self.account_ids(member_id)]

    def kill_switch_count(self) -> int:
        """How many kill switches are engaged."""
        return len(self._kill_switches)

    def is_killed(self, scope: int, target_id: int) -> bool:
        """Whether this kill switch is engaged."""
        account = self.account(target_id) if scope == KillScope.ACCOUNT else None
        if account and (scope, account.parent_id) in self._kill_switches:
            return True
        return (scope, target_id) in self._kill_switches

    def target_names(self, scope: int, target_id: int) -> tuple[str, str]:
        """The member and account names of a kill switch target. A member's account is empty."""
        account = self.account(target_id) if scope == KillScope.ACCOUNT else None
        member = self.member(account.member_id if account else target_id)
        return member.name if member else "", account.name if account else ""
