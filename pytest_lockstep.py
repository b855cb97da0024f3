"""The pytest plugin with the fixture `lockstep_venue`. See docs/research/bot-testing.md.

pytest loads it in every project, so it imports nothing of the exchange until a test asks for it.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from exchange.testing import Venue


def pytest_addoption(parser: pytest.Parser) -> None:
    """Register the setting."""
    parser.addini("lockstep_edition", "edition of lockstep_venue, unless a marker names one")


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line("markers", "lockstep(**setup): markets and funds of lockstep_venue")


@pytest.fixture(scope="session")
def lockstep_process(pytestconfig: pytest.Config) -> Iterator[Venue]:
    """The venue that the tests of one pytest process share, without a reset."""
    from exchange import testing  # noqa: PLC0415

    edition = pytestconfig.getini("lockstep_edition") or None
    with testing.lockstep_venue(edition=edition) as venue:
        yield venue


@pytest.fixture
def lockstep_venue(lockstep_process: Venue, request: pytest.FixtureRequest) -> Venue:
    """A new Lockstep venue, set up as the test's `lockstep` markers say."""
    markers = reversed(list(request.node.iter_markers("lockstep")))
    lockstep_process.set_up(**{k: v for one in markers for k, v in one.kwargs.items()})
    return lockstep_process
