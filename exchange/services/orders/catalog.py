"""The terms that instruments have had, and which listings are the same instrument."""

from __future__ import annotations

import threading
from bisect import bisect_right
from collections import defaultdict
from typing import NamedTuple

import msgspec
import sqlalchemy as sa

from exchange.model.enums import InstrumentStatus
from exchange.model.market.instrument import Account, Instrument, Member
from exchange.model.store.shards import id_base, shard_number
from exchange.services.orders.schema import REFERENCE, insert
from exchange.services.runtime.cluster.venue_directory import local_id, venue_id

INSTRUMENT, MEMBER, ACCOUNT = 1, 2, 3


class InstrumentVersion(msgspec.Struct, frozen=True):
    """An instrument's symbol and scales during one period, to display its stored orders.

    `parcel` names the move that caused this version.
    """

    symbol: str = ""
    qty_decimals: int = 0
    price_decimals: int = 9
    price_offset: int = 0
    currency: str = ""
    contract_multiplier: int = 1
    is_moved: bool = False
    parcel: str = ""


UNKNOWN = InstrumentVersion()


class InstrumentListings(NamedTuple):
    """The listings that one instrument has had on different shards.

    `shard` trades it; None while a move is only half known.
    """

    listings: list[int]
    shard: int | None


class InstrumentCatalog:
    """The order store's history of instruments' symbols and scales, in memory.

    The store's writer changes it, and any thread may read it.
    """

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._versions: dict[int, list[tuple[int, InstrumentVersion]]] = {}
        self._by_symbol: defaultdict[str, set[int]] = defaultdict(set)
        self._by_parcel: defaultdict[str, list[int]] = defaultdict(list)

    def load(self, db: sa.Connection) -> None:
        """Replace the contents with what is stored."""
        rows = db.execute(REFERENCE.select().filter_by(kind=INSTRUMENT).order_by("place")).all()
        with self._lock:
            for table in (self._versions, self._by_symbol, self._by_parcel):
                table.clear()
            for row in rows:
                self._add(
                    row.place, row.number, msgspec.json.decode(row.doc, type=InstrumentVersion)
                )

    def put(self, db: sa.Connection, place: int, listed: Instrument, parcel: str = "") -> None:
        """Store an instrument's terms from a place on, if they differ from its last ones."""
        listing = venue_id(shard_number(place), listed.instrument_id)
        version = InstrumentVersion(
            listed.symbol,
            listed.qty_decimals,
            listed.price_decimals,
            listed.price_offset,
            listed.currency,
            listed.contract_multiplier,
            listed.status == InstrumentStatus.MOVED,
            parcel,
        )
        if version != self.at(listing):
            self.put_version(db, place, listing, version)

    def put_version(
        self, db: sa.Connection, place: int, listing: int, version: InstrumentVersion
    ) -> None:
        """Store a version that follows all others of its listing."""
        insert(db, REFERENCE, [(place, INSTRUMENT, listing, msgspec.json.encode(version))])
        with self._lock:
            self._add(place, listing, version)

    def at(self, listing: int, place: int = 1 << 63) -> InstrumentVersion:
        """The version in force at a place; by default the newest."""
        with self._lock:
            versions = self._versions.get(listing, [])
            count = bisect_right(versions, place, key=lambda one: one[0])
            return versions[count - 1][1] if count else UNKNOWN

    def family(self, symbol: str) -> InstrumentListings | None:
        """The instrument that has a symbol now, or else one that had it."""

        def rank(listing: int) -> tuple[bool, bool, int]:
            now = self.at(listing)
            return now.symbol == symbol, not now.is_moved, listing

        with self._lock:
            if symbol not in self._by_symbol:
                return None
            listings, is_whole = [max(self._by_symbol[symbol], key=rank)], True
            is_present = self.at(listings[0]).symbol == symbol
            for listing in listings:  # it grows
                for parcel in {one.parcel for _, one in self._versions[listing] if one.parcel}:
                    is_whole &= len(self._by_parcel[parcel]) > 1
                    listings.extend({*self._by_parcel[parcel]}.difference(listings))
            active = [one for one in listings if not self.at(one).is_moved]
        is_settled = is_whole and is_present and len(active) == 1
        return InstrumentListings(listings, local_id(active[0])[0] if is_settled else None)

    def _add(self, place: int, listing: int, version: InstrumentVersion) -> None:
        self._versions.setdefault(listing, []).append((place, version))
        self._by_symbol[version.symbol].add(listing)
        if version.parcel:
            self._by_parcel[version.parcel].append(listing)


def last_version_place(db: sa.Connection, shard: int) -> int:
    """The place of the newest version of any of a shard's instruments; 0 if there is none."""
    own = REFERENCE.c.place.between(id_base(shard), id_base(shard + 1) - 1)
    query = sa.select(REFERENCE.c.place).where(own).filter_by(kind=INSTRUMENT)
    return db.scalar(query.order_by(REFERENCE.c.place.desc()).limit(1)) or 0


def name_row(place: int, named: Member | Account) -> tuple[int, int, int, bytes]:
    """The row of REFERENCE with the name of a member or account."""
    if isinstance(named, Account):
        return place, ACCOUNT, named.account_id, named.name.encode()
    return place, MEMBER, named.member_id, named.name.encode()
