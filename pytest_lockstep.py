"""The pytest plugin of lockstep-exchange. See docs/research/bot-testing.md.

It is that of lockstep-testing, but by default starts edition 0.4 from this environment.
pytest loads it in every project, so it imports nothing of the exchange.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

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
    with session_venue(pytestconfig, "0.4", venue_of_this_environment) as venue:
        yield venue
