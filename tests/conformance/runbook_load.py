"""Trades until the file `stop` exists, then checks every acknowledged order. Takes endpoints."""

from __future__ import annotations

import sys
import time
from pathlib import Path

from exchange.client import Client, TlsFiles

ROUNDS_MAX = 5000


def connect(name):
    tls = TlsFiles("prod/pki/ca.pem", f"prod/pki/{name}.key", f"prod/pki/{name}.pem")
    return Client(sys.argv[1], tls=tls, timeout=120, units="display")


def main():
    with connect("alice") as alice, connect("bob") as bob, Path("rounds").open("ab", 0) as rounds:
        resting = set()
        while not Path("stop").exists() and len(resting) < ROUNDS_MAX:
            resting.add(alice.submit_order("ABC", "buy", "1", "99").reports[0].order_id)
            alice.submit_order("ABC", "buy", "1", "100")
            bob.submit_order("ABC", "sell", "1", "100")
            rounds.write(b".")
            time.sleep(0.2)
        assert {one.order_id for one in alice.list_orders(live_only=True)} == resting
        assert not list(bob.list_orders(live_only=True))


if __name__ == "__main__":
    main()
