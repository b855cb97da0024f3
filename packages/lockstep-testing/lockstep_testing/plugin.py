"""The pytest plugin with the fixture `lockstep_venue`."""

from __future__ import annotations

import os
import re
import warnings
from collections.abc import Callable, Generator, Iterator
from contextlib import AbstractContextManager, nullcontext
from http.client import HTTPException
from pathlib import Path
from typing import Any

import pytest

from . import launch
from .program import PROGRAM_VARIABLE, ProgramError
from .venue import Venue

CONTROL_VARIABLE = "LOCKSTEP_CONTROL"


def pytest_addoption(parser: pytest.Parser) -> None:
    """Register the settings."""
    parser.addini("lockstep_edition", "edition of lockstep_venue, unless a marker names one")
    parser.addini("lockstep_program", "the `exchange` program, or its environment's folder")
    parser.addini("lockstep_control", "control URLs of running `exchange test-venue` processes")


def pytest_configure(config: pytest.Config) -> None:
    """Register the marker."""
    config.addinivalue_line("markers", "lockstep(**setup): markets and funds of lockstep_venue")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    """Add the venue's transcript to the report of a failed test."""
    report = (yield).get_result()
    if report.failed and report.when != "teardown":
        venue = (getattr(item, "funcargs", None) or {}).get("lockstep_process")
        if hasattr(venue, "transcript"):
            report.sections.append(("Lockstep venue", _transcript(venue)))


def _transcript(venue: Any) -> str:
    try:
        return str(venue.transcript())
    except (OSError, HTTPException, RuntimeError, ValueError) as error:
        return f"the venue gave no transcript: {error!r:.200}"


def session_venue(
    config: pytest.Config, edition: str, start: Callable[..., AbstractContextManager[Venue]]
) -> AbstractContextManager[Venue]:
    """The venue that the settings name, or else one from `start`. Variables win over settings."""
    edition = config.getini("lockstep_edition") or edition
    if urls := _control_urls(config):
        worker = int(re.sub(r"\D", "", os.environ.get("PYTEST_XDIST_WORKER", "")) or 0)
        return nullcontext(launch.connect(urls[worker % len(urls)], edition))
    if program := os.environ.get(PROGRAM_VARIABLE):
        program = _placed(program, config.invocation_params.dir)
    elif program := config.getini("lockstep_program"):
        program = _placed(program, config.inipath.parent if config.inipath else config.rootpath)
    else:
        return start(edition=edition)
    return launch.lockstep_venue(program=program, edition=edition)


def _control_urls(config: pytest.Config) -> list[str]:
    given = os.environ.get(CONTROL_VARIABLE)
    if not given and not os.environ.get(PROGRAM_VARIABLE):
        given = config.getini("lockstep_control")
    return (given or "").replace(",", " ").split()


def _placed(program: str, folder: Path) -> str:
    """A relative path counts from `folder`. A bare name that is not there is looked up on PATH."""
    path = folder / Path(program).expanduser()
    is_name = Path(program).name == program and not (path / "bin").is_dir()
    return program if is_name else str(path)


@pytest.fixture(scope="session")
def lockstep_process(pytestconfig: pytest.Config) -> Iterator[Venue]:
    """The venue that the tests of one pytest process share, without a reset."""
    try:
        with session_venue(pytestconfig, launch.EDITION, launch.lockstep_venue) as venue:
            yield venue
            return
    except ProgramError as error:
        problem = str(error)
    pytest.fail(problem, pytrace=False)


@pytest.fixture
def lockstep_venue(lockstep_process: Venue, request: pytest.FixtureRequest) -> Iterator[Venue]:
    """A new Lockstep venue, set up as the test's `lockstep` markers say."""
    is_shared = _control_urls(request.config)  # with other processes
    markers = reversed(list(request.node.iter_markers("lockstep")))
    with lockstep_process.turn() if is_shared else nullcontext():
        _set_up(lockstep_process, {k: v for one in markers for k, v in one.kwargs.items()})
        yield lockstep_process


def _set_up(venue: Venue, setup: dict[str, Any]) -> None:
    """A process that has ended is replaced, so that it fails only one test."""
    try:
        venue.set_up(**setup)
    except ConnectionError:
        if not (isinstance(venue, launch.StartedVenue) and (ending := venue.ending())):
            raise
        venue.start_again()
        venue.set_up(**setup)
        warnings.warn(f"before this test, {ending}. A new one was started", stacklevel=1)
