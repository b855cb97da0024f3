"""Write funded accounts and their users into a stopped venue.

The API takes one call for each of these commands, and hashes each password, which would take hours.
The nodes and services apply the entries at their next start, like any others.
"""

from __future__ import annotations

import sqlite3
from contextlib import ExitStack, closing
from itertools import islice

import msgspec

from exchange.engine.build import AUTO, build_engine
from exchange.model.batches.batch import EventBatch
from exchange.model.batches.event_scan import kinds_of
from exchange.model.command import CreateAccount
from exchange.model.event import AdminRejected
from exchange.model.money.risk_command import AdjustCash, AdjustPosition
from exchange.model.store.namespaces import USERS
from exchange.model.store.record_store import PutRecord
from exchange.model.units import CASH_SCALE, PRICE_SCALE
from exchange.model.wire.codec import decode_entry_head, encode_command, encode_entry
from exchange.rpc.access.identities import User
from exchange.services.identity.sign_in.factors import hash_password
from storage.data_directory import DataDirectory
from tests.bench.at_size.population import PRICE, broker_of, symbol_of

PASSWORD = "the same for every user"
TOTP_SECRET = bytes(20)
DEPOSIT = 1


def add_customers(data, size, setup):
    with ExitStack() as stack:
        nodes = (data / "nodes" / name / "data" for name in ("n1", "n2", "dr"))
        folders = [data] if setup.single else nodes
        logs = [stack.enter_context(DataDirectory.open(x, create=False)).journal for x in folders]
        longest, engine = max(logs, key=lambda log: log.last_index), build_engine(AUTO)
        entries = list(longest.scan(1))
        for log in logs:
            log.append(entries[log.last_index :])
        for _, entry in entries:
            engine.apply(entry)
        head, commands = decode_entry_head(entries[-1][1]), _commands(engine, size)
        while body := list(map(encode_command, islice(commands, 2000))):
            index = engine.applied_index + 1
            entry = encode_entry(index, head.epoch, head.ts_ns, len(body), b"".join(body))
            for _, _, refusal in EventBatch(engine.apply(entry)).of_kinds(kinds_of(AdminRejected)):
                raise RuntimeError(refusal)
            for log in logs:
                log.append([(index, entry)], committed=index)
    _add_logins(data, size)


def _commands(engine, size):
    members = {one.name: one.member_id for one in engine.members()}
    listed = {x.instrument.symbol: x.instrument.instrument_id for x in engine.instruments()}
    cash, price = 1_000_000 * CASH_SCALE, PRICE * PRICE_SCALE
    for key, n in enumerate(range(size.accounts), len(engine.accounts()) + 1):
        yield CreateAccount(members[broker_of(n)], f"c{n}", f"a{n}", "bench", 1, cash_only=1)
        yield AdjustCash(key, DEPOSIT, cash, f"c{n}", "bench", "USD", "opening")
        held = listed[symbol_of(n)]
        yield AdjustPosition(key, held, DEPOSIT, 10_000, price, f"p{n}", "bench", "opening")
        if n < size.users:
            user = msgspec.json.encode(User(f"{n:022x}", "investor", broker_of(n), f"c{n}"))
            yield PutRecord(0, USERS, f"user{n}", user, f"u{n}", "bench")


def _add_logins(data, size):
    hashed = hash_password(PASSWORD)
    with closing(sqlite3.connect(data / "services/identity/store.sqlite")) as db, db:
        db.executemany(
            "INSERT INTO identity_logins (user, uid, password_hash, totp_secret, totp_step) "
            "VALUES (?, ?, ?, ?, 0)",
            ((f"user{n}", f"{n:022x}", hashed, TOTP_SECRET) for n in range(size.users)),
        )
