"""The pytest plugin of lockstep-exchange. See docs/research/bot-testing.md.

It is that of lockstep-testing, but by default starts a venue without an edition from this
environment: the defaults of 0.4 on rules version 12.
pytest loads it in every project, so it imports nothing of the exchange.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from _lockstep_testing.control import NO_EDITION
from _lockstep_testing.launch import venue_of_this_environment
from _lockstep_testing.plugin import (
    lockstep_venue,
    pytest_addoption,
    pytest_configure,
    pytest_runtest_makereport,
    session_venue,
)
from _lockstep_testing.venue import Venue

__all__ = [
    "lockstep_process",
    "lockstep_venue",
    "pytest_addoption",
    "pytest_configure",
    "pytest_runtest_makereport",
]


@pytest.fixture(scope="session")
def lockstep_process(pytestconfig: pytest.Config) -> Iterator[Venue]:
    """The venue that the tests of one pytest process share, without a reset."""
    with session_venue(pytestconfig, NO_EDITION, venue_of_this_environment) as venue:
        yield venue
