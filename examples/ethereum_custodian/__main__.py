"""Hold a Lockstep venue's ether and ERC-20 tokens in the accounts of an Ethereum node."""

from __future__ import annotations

import argparse
import logging
import os
import sqlite3
import sys
import threading
import time
from pathlib import Path

import msgspec

from .chain import FAILURES, Chain
from .instructions import Server
from .reporter import Reporter
from .scanner import begin, scan
from .sender import Sender
from .settings import Settings
from .signatures import Secret
from .store import SCHEMA, Store

log = logging.getLogger(__name__)


def serve(settings: Settings, *, report_again: bool) -> None:
    """Work until killed. A problem is logged when it appears and when it ends."""
    secret, chain = Secret(Path(settings.secret_file).read_text()), Chain(settings)
    server, store = Server(settings, chain, secret), Store(settings)
    store.db.executescript(SCHEMA)
    begin(chain, store, settings.confirmations)
    sender, reporter = Sender(settings, chain, store), Reporter(settings, store, secret)
    sender.next_nonce()  # an outdated database must not answer that a withdrawal is unpaid
    if report_again:
        reporter.repeat_all()
    threading.Thread(target=server.serve_forever, daemon=True).start()
    log.info("listening on 127.0.0.1:%d; the hot wallet is %s", settings.port, store.hot_wallet())
    steps = {
        "scan": lambda: scan(chain, store),
        "report": reporter.report,
        "sweep": sender.sweep,
        "pay": sender.pay,
    }
    problems = server.problems
    while True:
        for name, step in steps.items():
            if name in {"sweep", "pay"} and "scan" in problems:
                continue
            try:
                step()
                if problems.pop(name, None):
                    log.info("%s: works again", name)
            except FAILURES as error:
                if problems.get(name) != str(error):
                    log.warning("%s: %s", name, error)
                problems[name] = str(error)
        time.sleep(settings.poll_s)


def main() -> None:
    """Read the command line and the settings."""
    parser = argparse.ArgumentParser("ethereum_custodian", description=__doc__)
    parser.add_argument("settings", type=Path, help="a TOML file")
    parser.add_argument("--report-again", action="store_true", help="repeat all callbacks")
    options = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    try:
        settings = msgspec.toml.decode(options.settings.read_bytes(), type=Settings)
        os.chdir(options.settings.parent)
        serve(settings, report_again=options.report_again)
    except (*FAILURES, ValueError, msgspec.DecodeError, sqlite3.Error) as error:
        sys.exit(f"{options.settings}: {error}")
    except KeyboardInterrupt:
        sys.exit(130)


if __name__ == "__main__":
    main()
