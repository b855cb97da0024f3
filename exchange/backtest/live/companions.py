"""Second listings, with which a paper venue serves a recorded perpetual to spot and futures bots.

Release 0.3.0 listed a recorded perpetual as a spot pair, and 0.4.0 as a perpetual. The recording's
symbol keeps the kind that it has on the venue, and the companion is the other kind.
"""

from __future__ import annotations

from collections.abc import Sequence
from copy import copy

from msgspec.structs import replace

from exchange.backtest.readers.recording import Recording
from exchange.client import AsyncClient
from exchange.model.units import SYMBOL_MAX
from exchange.model.venue.editions import default_of
from exchange.model.venue.venue_settings import PERPETUAL_SUFFIX, SPOT_SUFFIX


async def companions_of(
    operator: AsyncClient, recordings: Sequence[Recording], edition: str
) -> list[Recording]:
    """The companions of listed recordings: those that the edition adds or the venue already has."""
    listed = {row.symbol for row in await operator.list_instruments()}
    perpetuals = {row.symbol for row in await operator.perpetuals()}
    companions = []
    for recording in recordings:
        if recording.contract.kind != "perpetual":
            continue
        is_perpetual = recording.contract.symbol in perpetuals
        companion = _as_spot(recording) if is_perpetual else _as_perpetual(recording)
        symbol = companion.contract.symbol
        is_wanted = "kind" in recording.guessed and not default_of(edition, "paper_single_listing")
        if symbol in listed or (is_wanted and len(symbol) <= SYMBOL_MAX):
            companions.append(companion)
    return companions


def _as_spot(recording: Recording) -> Recording:
    companion = copy(recording)
    released = recording.for_edition("0.3").contract
    companion.contract = replace(released, symbol=released.symbol + SPOT_SUFFIX, kind="spot")
    return companion


def _as_perpetual(recording: Recording) -> Recording:
    companion = copy(recording)
    symbol = recording.contract.symbol + PERPETUAL_SUFFIX
    companion.contract = replace(recording.contract, symbol=symbol)
    return companion
