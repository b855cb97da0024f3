"""What all tests share: Hypothesis profiles and the seed.

Must not hold fixtures of one package: those live in that folder's own conftest.

- ``tests/tiers.py`` selects which tests run.
- ``LOCKSTEP_HYPOTHESIS`` picks the Hypothesis profile: ``dev`` (default), ``ci``, ``thorough``.
- ``seed`` differs from test to test and repeats with ``--randomly-seed=N``, which pytest prints
  at its head; a failed test shows its own.
"""

from __future__ import annotations

import fcntl
import gc
import hashlib
import os
from collections import Counter
from collections.abc import Generator, Iterator
from unittest import mock

import pytest
from hypothesis import HealthCheck, settings

import pytest_lockstep
from _lockstep_testing.venue import Venue
from tests.clock import Clock
from tests.effort import THOROUGH, often

pytest_plugins = ["tests.cpu_budget", "tests.deadline", "tests.empty_stores", "tests.tiers"]

SEED = pytest.StashKey[int]()
COLLECT_AFTER = (20_000, 5, 100)
"""Thresholds of the garbage collector: seldom, yet with pauses far shorter than a lease."""

gc.set_threshold(0)  # until the tests are collected: what that allocates stays alive

pytest.register_assert_rewrite("tests.properties")  # a judge that objects shows the values

# deadline: two shared cores stall any example for longer than it takes; pytest-timeout is the bound
settings.register_profile(
    "dev",
    deadline=None,
    max_examples=often(20, thorough=100),
    derandomize=True,
    print_blob=True,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.register_profile("ci", parent=settings.get_profile("dev"), max_examples=100)
settings.register_profile(
    "thorough", parent=settings.get_profile("ci"), max_examples=5_000, derandomize=False
)
settings.load_profile(os.environ.get("LOCKSTEP_HYPOTHESIS") or "dev")

if not THOROUGH:
    # Hypothesis parses every loaded module for constants to draw. That takes seconds, and makes
    # a test's examples depend on which tests ran before it. There is no setting for it.
    mock.patch(
        "hypothesis.internal.conjecture.providers.is_local_module_file", return_value=False
    ).start()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Generator[None, object, object]:
    """Let one worker compile a test module and its imports. The others then load the bytecode."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with collector.path.open("rb") as source:
        fcntl.flock(source, fcntl.LOCK_EX)
        return (yield)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """A thorough run repeats more, so it also gets longer time limits."""
    if not THOROUGH:
        return
    usual = pytest.mark.timeout(float(config.getini("timeout"))).mark
    for item in items:
        limit = item.get_closest_marker("timeout", usual)
        item.add_marker(pytest.mark.timeout(3 * limit.args[0], **limit.kwargs), append=False)


def pytest_timeout_set_timer(item: pytest.Item) -> bool | None:
    """`--timeout=0` also lifts the limits that tests set with a marker."""
    return True if item.config.getoption("timeout") == 0 else None


def pytest_collection_finish() -> None:
    """Tests and modules stay to the end: a collector that walks them holds nodes up for 0.3 s."""
    gc.freeze()
    gc.set_threshold(*COLLECT_AFTER)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Count the skipped tests by reason; `-rs` lists them."""
    reasons = Counter(report.longrepr[2] for report in terminalreporter.stats.get("skipped", ()))
    for reason, count in reasons.most_common():
        terminalreporter.line(f"{count:5} skipped: {reason.removeprefix('Skipped: ')}")


@pytest.fixture(autouse=True, scope="session")
def no_inherited_options() -> None:
    """A pytest that a test starts may lack the plugins that this run's options are for."""
    os.environ.pop("PYTEST_ADDOPTS", None)


@pytest.fixture(autouse=True, scope="session")
def stays_frozen() -> Iterator[None]:
    """Nodes of a test share its process: one that opens its market again must not thaw all tests.

    The collector would hold the others up for longer than a lease lasts.
    """
    with mock.patch("exchange.node.market.host.make_room", gc.collect):
        yield


@pytest.fixture(autouse=True, scope="session")
def lease_clock() -> Iterator[Clock]:
    """The clock of the service registry and of both ends of a service's lease in this process."""
    clock = Clock(longest_step_s=2.5)
    with (
        mock.patch("exchange.node_api.servicers.runtime.runtime_servicer.time", clock),
        mock.patch("exchange.services.runtime.cluster.lease.time", clock),
    ):
        yield clock


@pytest.fixture(autouse=True, scope="session")
def own_port_range() -> None:
    """Up to four workers draw from separate ranges, so none takes the port of a stopped node."""
    from cli.local.ports import LINK_OFFSET, RANGE_VARIABLE, port_range

    if (worker := os.environ.get("PYTEST_XDIST_WORKER")) and RANGE_VARIABLE not in os.environ:
        ports = port_range()
        share = len(ports) // 4
        first = ports[int(worker.removeprefix("gw")) % 4 * share]
        # A node also listens up to LINK_OFFSET above the port that it has drawn.
        os.environ[RANGE_VARIABLE] = f"{first}-{first + share - LINK_OFFSET - 1}"


@pytest.fixture(autouse=True, scope="session")
def own_ports() -> Iterator[None]:
    """Services in this process listen on reserved ports, unless a test names an address.

    While one restarts, another worker could take a usual port, and any socket an ephemeral one.
    The service would move, and its clients would reach the other test.
    """
    from cli.local.ports import free_port
    from exchange.services.runtime.access import listeners

    class OwnPorts(listeners.RememberedPorts):
        def _next_listener(self, usual_port: int) -> tuple[str, int]:
            key, _ = super()._next_listener(usual_port)
            return key, self._ports.get(key) or free_port()

    with mock.patch.object(listeners, "RememberedPorts", OwnPorts):
        yield


@pytest.fixture(autouse=True, scope="module")
def small_heap() -> None:
    """Free what earlier files left and freeze the rest, so that no collection is long."""
    gc.collect()
    gc.freeze()


@pytest.fixture(scope="module")
def lockstep_process(pytestconfig: pytest.Config) -> Iterator[Venue]:
    """The plugin's venue, for one file only. It would use CPU time through all later tests."""
    yield from pytest_lockstep.lockstep_process.__wrapped__(pytestconfig)


@pytest.fixture
def seed(request: pytest.FixtureRequest) -> int:
    """Return this test's seed, 64 bits, a function of the session's seed and the test's id."""
    session: int = request.config.getoption("randomly_seed", default=0)
    name = f"{session} {request.node.nodeid}".encode()
    value = int.from_bytes(hashlib.blake2b(name, digest_size=8).digest(), "big")
    request.node.stash[SEED] = value
    return value


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item,
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Show the seed of a failed test."""
    report = yield
    if report.failed and SEED in item.stash:
        report.sections.append(("seed", f"seed={item.stash[SEED]}"))
    return report
