"""The home shard's directory, with the instruments of all shards."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from exchange.feeds.refdata.directory import Directory
from exchange.model.market.instrument import Instrument
from exchange.model.money.perpetual import PerpetualTerms
from exchange.services.runtime.cluster.shard_logs import ShardConnection

_LOCAL_BITS = 24


def venue_id(shard: int, instrument_id: int) -> int:
    """An instrument id of one shard, made unique in the venue. Home's stay as they are."""
    return shard << _LOCAL_BITS | instrument_id if instrument_id else 0


def local_id(instrument_id: int) -> tuple[int, int]:
    """The shard number and id that `venue_id` was given."""
    return divmod(instrument_id, 1 << _LOCAL_BITS)


class VenueDirectory(Directory):
    """The reference data of a whole sharded venue, with the instruments of all shards.

    Instruments have their `venue_id`, and the terms and phase of the shard that trades them.

    A moved symbol gets a new id, and the old one keeps working. Member and account ids are the
    same on all shards.
    """

    def __init__(self, logs: Sequence[ShardConnection]) -> None:
        vars(self).update(vars(logs[0].reference.directory))  # its tables change in place
        self._numbers = {log.name: log.number for log in logs}
        self._directories = {log.number: log.reference.directory for log in logs}
        self._renumbered: dict[int, tuple[Instrument, Instrument]] = {}

    def instrument(self, instrument_id: int) -> Instrument | None:
        found = self._listing(self.symbol(instrument_id))
        return self._as(instrument_id, *found) if found else None

    def instrument_by_symbol(self, symbol: str) -> Instrument | None:
        """The instrument with this symbol, retired ones too."""
        found = self._listing(symbol)
        return self._as(venue_id(found[0], found[1].instrument_id), *found) if found else None

    def symbol(self, instrument_id: int) -> str:
        """The symbol of an instrument; "" for id 0 or an unknown one."""
        shard, own_id = local_id(instrument_id)
        return self._directories[shard].symbol(own_id) if shard in self._directories else ""

    def instruments(self) -> list[Instrument]:
        """All instruments, each once."""
        listed = (one.symbol for each in self._directories.values() for one in each.instruments())
        return list(filter(None, map(self.instrument_by_symbol, dict.fromkeys(listed))))

    def phase(self, instrument_id: int) -> int:
        """The trading phase of a known instrument."""
        found = self._listing(self.symbol(instrument_id))
        if found is None:
            raise KeyError(instrument_id)
        return self._directories[found[0]].phase(found[1].instrument_id)

    def perpetual(self, instrument_id: int) -> PerpetualTerms | None:
        """The terms of a perpetual, with the ids of its own shard."""
        found = self._listing(self.symbol(instrument_id))
        return self._directories[found[0]].perpetual(found[1].instrument_id) if found else None

    def _listing(self, symbol: str) -> tuple[int, Instrument] | None:
        for shard in (self._numbers.get(self.shards.owner(symbol), 0), *self._directories):
            if found := self._directories[shard].instrument_by_symbol(symbol):
                return shard, found
        return None

    def _as(self, instrument_id: int, shard: int, listed: Instrument) -> Instrument:
        known = self._renumbered.get(instrument_id)
        if known is None or known[0] is not listed:
            underlying = venue_id(shard, listed.option.underlying_id)
            option = replace(listed.option, underlying_id=underlying)
            known = listed, replace(listed, instrument_id=instrument_id, option=option)
            self._renumbered[instrument_id] = known
        return known[1]
