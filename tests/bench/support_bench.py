"""Search and the customer page over REST, with 1,000 customers and with 100,000.

Each customer has an account, a user, a KYC status, an API key, cash, an order, a deposit, a mail
address, a profile and a sign-in. Names combine 30 first names with 30 surnames, so every word is
common, and one word fills a page at both sizes. Both venues run at once, and are asked in turns.
"""

from __future__ import annotations

import asyncio
import gc
import random
import statistics
import time
from contextlib import AsyncExitStack
from functools import partial

import msgspec

from exchange.api.v1.identity_service_pb2 import Profile
from exchange.client import new_order
from exchange.model.store.namespaces import GATES, KEYS, USERS
from exchange.rpc.access.identities import Credential, User
from exchange.services.funding.schema import PAYMENTS
from exchange.services.identity.kyc.name_search import terms_of
from exchange.services.identity.schema import ACTIVITY, CONTACTS, NAME_TERMS, PROFILES
from tests.exchange.services.identity.public_rig import deposit, public_venue

AT_ONCE, NAMES, SAMPLES = 100, 30, 20


def bench_support(report, where, *, quick):
    """Each `support.*.many_over_few` should be at most 2."""
    sizes, rounds = ((100, 200), 1) if quick else ((1000, 100_000), 7)
    asyncio.run(_measure(report, where, sizes, rounds))


def _name(number):
    return f"first{number % NAMES} last{number // NAMES % NAMES}"


async def _measure(report, where, sizes, rounds):
    async with AsyncExitStack() as cleanup:
        venues = {}
        for size in sizes:
            (path := where / str(size)).mkdir(parents=True)
            v = venues[size] = await cleanup.enter_async_context(public_venue(path, "orders"))
            await _fill(v, size)
        gc.collect()
        asks = {
            "mail": lambda v, n: _search(v, f"c{n}@example.test"),
            "surname": lambda v, n: _search(v, _name(n).split()[1]),
            "full_name": lambda v, n: _search(v, _name(n)),
            "account": lambda v, n: _search(v, f"c{n}"),
            "order": lambda v, n: _search(v, str(n + 1)),
            "payment": lambda v, n: _search(v, f"wire-{n}"),
            "page": _page,
        }
        for kind, ask in asks.items():
            times = {size: [] for size in sizes}
            for turn in range(rounds):
                for size, v in venues.items():
                    numbers = random.Random(turn).sample(range(size), SAMPLES)
                    times[size].append(statistics.median([await _ms(ask(v, n)) for n in numbers]))
            for size, values in times.items():
                report.value(f"support.{kind}.{size}_customers.ms", values, "ms")
            ratios = [many / few for few, many in zip(*times.values(), strict=True)]
            report.value(f"support.{kind}.many_over_few", ratios, "x")


async def _ms(request):
    began = time.perf_counter()
    await request
    return (time.perf_counter() - began) * 1e3


async def _search(v, query):
    page = await v.staff.post("/customers/search", {"query": query})
    assert page["customers"], query
    assert not page["warnings"], page["warnings"]


async def _page(v, number):
    """What the console asks for."""
    record, own = f"/customers/alice/c{number}", f"member=alice&account=c{number}"
    lists = (
        "orders?open=true&",
        "order-history?",
        "deposits?",
        "withdrawals?",
        "withdrawal-addresses?",
        "perpetuals/account?",
    )
    paths = [record, f"{record}/activity", f"/portfolio/c{number}?member=alice"]
    paths += (f"/{one}{own}" for one in lists)
    await asyncio.gather(*map(v.staff.get, paths))


async def _fill(v, size):
    await deposit(v, "100")
    identity, funding = (v.context(name).stores[0] for name in ("identity", "funding"))
    (payment,) = await funding.rows(PAYMENTS.select())
    async with v.client(token=":".join(await v.api_key("alice"))).order_session() as session:
        for first in range(0, size, AT_ONCE):
            numbers = range(first, first + AT_ONCE)
            ids = await asyncio.gather(*(_open(v, n) for n in numbers))
            await session.send([new_order("ABC", "buy", 1, "99", account=f"c{n}") for n in numbers])
            customers = dict(zip(numbers, ids, strict=True))
            await identity.write(partial(_store_identities, customers))
            await funding.write(partial(_store_deposits, customers, payment._asdict()))
    await v.caught_up()


async def _open(v, number):
    """Signing up would spend most of its time on password hashes."""
    name = f"c{number}"
    account = (await v.admin.create_account("alice", name, independent=True)).account
    for namespace, key, value in (
        (USERS, name, User(name, "investor", "alice", name)),
        (KEYS, f"LK{number:022x}", Credential("0" * 64, 0, user=name, uid=name)),
        (GATES, str(account.account_id), {"status": "approved"}),
    ):
        await v.admin.put_record(namespace, key, msgspec.json.encode(value))
    await v.admin.adjust_cash("alice", name, "USD", "100", reason="wire")
    return account.account_id


def _store_identities(customers, db):
    rows = {CONTACTS: [], PROFILES: [], NAME_TERMS: [], ACTIVITY: []}
    for number, account_id in customers.items():
        user, own = f"c{number}", {"account_id": account_id}
        place = dict.fromkeys(("uid", "user", "account"), user) | {"member": "alice"}
        rows[CONTACTS].append(place | {"email": f"{user}@example.test", "mail_topics": ""})
        profile = Profile(full_name=_name(number)).SerializeToString()
        rows[PROFILES].append(own | {"profile": profile, "is_screened": True})
        rows[NAME_TERMS] += [own | {"term": term} for term in terms_of(_name(number))]
        entry = {"kind": "sign-in", "text": "password", "ts_ns": time.time_ns()}
        rows[ACTIVITY].append(own | entry | {"uid": user, "actor": user})
    for table, values in rows.items():
        db.execute(table.insert(), values)


def _store_deposits(customers, model, db):
    del model["number"]
    rows = [
        model
        | {"id": f"D{n}", "request_id": f"r{n}", "reference": f"wire-{n}", "is_unnoticed": False}
        | {"account": f"c{n}", "account_id": account_id, "is_unposted": False}
        for n, account_id in customers.items()
    ]
    db.execute(PAYMENTS.insert(), rows)
