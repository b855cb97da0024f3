"""Clients on the operator's desk. Takes `trade`, `report` or `fill`, and endpoints."""

from __future__ import annotations

import json
import os
import sys
import time
from contextlib import ExitStack
from itertools import count
from pathlib import Path

from exchange.client import Client, OverloadedError, TlsFiles

PAUSE_S = 0.3


def connect(name):
    tls = TlsFiles("prod/pki/ca.pem", f"prod/pki/{name}.key", f"prod/pki/{name}.pem")
    return Client(sys.argv[2], tls=tls, timeout=600, units="display")


def trade(alice, bob):
    """Until the file `stop` exists. Lists each acknowledged order, and why others were refused."""
    numbers = count(1)

    def note(file, *words):
        with Path(file).open("a") as lines:
            print(*words, file=lines)

    def place(client, kind, side, price):
        while True:
            name = f"{kind}-{next(numbers)}"
            try:
                first = client.submit_order("ABC", side, "1", price, cl_ord_id=name).reports[0]
            except OverloadedError as error:
                note("refused", name, error.reason)
            else:
                if first.order_id:
                    return note("acknowledged", name, first.order_id)
                note("refused", name, first.text)
            time.sleep(PAUSE_S)

    while not Path("stop").exists():
        place(alice, "rest", "buy", "99")
        place(alice, "buy", "buy", "100")
        place(bob, "sell", "sell", "100")
        time.sleep(PAUSE_S)


def report(*members):
    """The accepted orders as the orders service has them, and the open ones as the primary has."""
    history = [one.order for member in members for one in member.order_history()]
    live = [one for member in members for one in member.list_orders(live_only=True)]
    rows = {"history": history, "live": live}
    print(
        json.dumps(
            {k: [(x.cl_ord_id, x.order_id) for x in v if x.order_id] for k, v in rows.items()}
        )
    )


def fill(operator):
    """Add 4 MiB to the log, unless the primary refuses."""
    for _ in range(256):
        operator.put_record("desk.filler", "key", os.urandom(16 << 10))


def main():
    members = "alice", "bob"
    work, names = {
        "trade": (trade, members),
        "report": (report, members),
        "fill": (fill, ["operator"]),
    }[sys.argv[1]]
    with ExitStack() as stack:
        work(*(stack.enter_context(connect(name)) for name in names))


if __name__ == "__main__":
    main()
