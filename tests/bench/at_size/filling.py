"""Fill a data directory. An interrupted fill continues where it was."""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from itertools import islice

from cli.local.cluster_files import read_nodes
from cli.local.config_edits import edited
from exchange.client import instrument
from tests.bench.at_size.customers import add_customers
from tests.bench.at_size.kept_venue import CALL_S, READERS, started
from tests.bench.at_size.population import BROKERS, MESSAGE, PRICE, message, readers_trade

STEPS = 100
"""The reader trades once in each, so one page of its orders spans the whole history."""


def fill(data, size, setup):
    bare, readers = setup._replace(services=False), READERS if setup.services else ()
    progress = data.with_suffix(".steps")
    if not progress.exists():
        if data.exists():
            raise FileExistsError(f"{data} has no complete set of customers; delete it")
        _create(data, size, bare)
        progress.write_text("0")
    if (done := int(progress.read_text())) == STEPS + len(readers):
        return
    with started(data, bare) as venue:
        messages = size.orders // MESSAGE
        with trading(venue, size) as trade:
            for step in range(done, STEPS):
                trade(range(messages * step // STEPS, messages * (step + 1) // STEPS))
                progress.write_text(str(step + 1))
        for step, name in enumerate(readers, STEPS):  # one at a time, which needs less memory
            if step >= done:
                print(f"  {name} has caught up in {venue.run_alone(name):,.0f} CPU s")
                progress.write_text(str(step + 1))


def _create(data, size, setup):
    terms = {"currency": "USD", "mic": "XLCK", "tick_size": "0.01", "reference_price": str(PRICE)}
    with started(data, setup) as venue:
        for name in BROKERS:
            venue.client.create_member(name)
        listed = (instrument(f"I{n}", "equity", **terms) for n in range(size.instruments))
        while some := list(islice(listed, 200)):
            if refused := venue.client.create_instruments(some):
                raise RuntimeError(refused[0])
        venue.client.open_session("")
        venue.run_alone("identity")  # creates its tables
    for node in () if setup.single else read_nodes(data):
        with edited(node.config) as document:
            document["limits"] = {"member_rate": 0}
    add_customers(data, size, setup)


@contextmanager
def trading(venue, size):
    """A function that sends a trade of the reader, and the messages with some numbers."""
    with ExitStack() as stack:
        clients = map(venue.client_of, BROKERS)
        sessions = [stack.enter_context(client.order_session()) for client in clients]
        pool = stack.enter_context(ThreadPoolExecutor(4))

        def trade(numbers):
            _send(sessions[0], readers_trade())
            list(pool.map(lambda n: _send(sessions[n % len(BROKERS)], message(size, n)), numbers))

        yield trade


def _send(session, orders):
    """Orders that the node does not admit, because it is behind, are sent again."""
    deadline = time.monotonic() + CALL_S
    while True:
        results = session.send(orders)
        for result in results:
            if result.reports[0].reject_reason if result.reports else time.monotonic() > deadline:
                raise RuntimeError(f"not accepted: {result}")
        orders = [one for one, result in zip(orders, results, strict=True) if not result.reports]
        if not orders:
            return
        time.sleep(0.2)
