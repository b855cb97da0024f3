"""`exchange up --single` in a process that is forked with its modules already imported.

Imports are most of the cost of a start. Tests of starting and stopping use a new interpreter.
"""

from __future__ import annotations

import multiprocessing
import os
from contextlib import contextmanager

from cli.exchange import main
from cli.local.local_exchange import read_endpoint
from exchange.model.venue.editions import NEWEST_EDITION
from tests.waiting import TIMEOUT_S, until

PRELOADED = [
    __name__,
    "cli.commands.local.up",
    "cli.local.demo.simulation",
    "cli.local.up.shards",
    "cli.local.up.single_node",
    "exchange.node.composition",
]


@contextmanager
def forked_exchange(data, edition=NEWEST_EDITION):
    """Serve a new directory without services, and insist on a clean stop."""
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(PRELOADED)
    log = data.with_suffix(".log")
    log.touch()
    process = context.Process(target=_serve, args=(data, log, edition))
    process.start()
    try:
        until(lambda: read_endpoint(data) or not process.is_alive(), log.read_text)
        assert process.is_alive(), log.read_text()
        yield
    finally:
        process.terminate()
        process.join(TIMEOUT_S)
        process.kill()
    assert process.exitcode == 0, log.read_text()


def _serve(data, log, edition):
    with log.open("ab") as file:
        os.dup2(file.fileno(), 1)
        os.dup2(file.fileno(), 2)
    options = ["--port", "0", "--data", str(data), *(["--edition", edition] if edition else [])]
    main(["up", "--no-services", "--single", *options], "exchange")
