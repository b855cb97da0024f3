"""Start a test venue from this environment, and control it. Needs only the standard library."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from _lockstep_testing.control import ANSWER_S
from _lockstep_testing.launch import STOP_S, venue_of_this_environment
from _lockstep_testing.venue import Key, Levels, Number, Order, Venue

__all__ = ["ANSWER_S", "STOP_S", "Key", "Levels", "Number", "Order", "Venue", "lockstep_venue"]


@contextmanager
def lockstep_venue(**setup: Any) -> Iterator[Venue]:
    """A venue on free ports of this machine. `setup` is as for `Venue.set_up`."""
    with venue_of_this_environment(**setup) as venue:
        yield venue
