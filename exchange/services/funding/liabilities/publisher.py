"""Takes the balances of all shards, stores their sum trees, and signs the roots."""

from __future__ import annotations

import asyncio
import secrets
import time
from collections import Counter, defaultdict
from functools import partial
from typing import Any

import msgspec
import sqlalchemy as sa
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.client import ClientError
from exchange.engine.port import Engine
from exchange.errors import ClientFault
from exchange.ledger.claims import margin_pools
from exchange.model.money.payments import WITHDRAWAL
from exchange.model.store.namespaces import INBOX, MARKS, MOVES, OUTBOX, RECEIVED
from exchange.model.store.shard_moves import RUNNING, Move
from exchange.model.units import DAY_NS
from exchange.services.funding.accounts import refused, venue_accounts
from exchange.services.funding.books import Books
from exchange.services.funding.liabilities.sum_tree import (
    FORMAT,
    NODE_BYTES,
    Statement,
    Total,
    leaf,
    levels,
    total_of,
)
from exchange.services.funding.payment import OPEN
from exchange.services.funding.schema import KEYS, LEAVES, NODES, PAYMENTS, STATEMENTS
from exchange.services.runtime.lookups import account_names, timestamp

CHUNK_NODES = 64
CHECK_S = 60.0
LAST_NUMBER = "liabilities"
Balances = defaultdict[str, Counter[str]]
"""Cash units by asset and MEMBER/ACCOUNT."""


class Publisher:
    """Makes and reads proofs of liabilities."""

    def __init__(self, books: Books) -> None:
        self._books, self._ctx, self._store = books, books.ctx, books.store

    async def publish(self) -> pb.SignedLiabilities:
        """Sign the present balances. Payments wait meanwhile."""
        return await self._books.exclusively(self._publish)

    async def keep_publishing(self) -> None:
        """Publish whenever the newest statement is too old, until cancelled."""
        while True:
            ((newest,),) = await self._store.rows(sa.select(sa.func.max(STATEMENTS.c.created_ns)))
            try:
                if time.time_ns() - (newest or 0) >= self._ctx.config.proof_hours * DAY_NS // 24:
                    await self.publish()
                self._ctx.alarm("liabilities", "")
            except (ClientError, ClientFault) as error:
                self._ctx.alarm("liabilities", f"the proof is overdue: {error.message}")
            await asyncio.sleep(CHECK_S)

    async def signed(self, number: int) -> pb.SignedLiabilities | None:
        """A statement; the newest for 0."""
        row = await self._store.read(partial(_statement, number))
        return _message(row) if row else None

    async def proof(self, number: int, owner: str) -> pb.GetLiabilityProofResponse:
        """The leaves of an account, with their paths."""

        def read(db: sa.Connection) -> pb.GetLiabilityProofResponse:
            if (row := _statement(number, db)) is None:
                raise ClientFault("NOT_FOUND", "no proof of liabilities has been published yet")
            has_assets = msgspec.json.decode(row.statement, type=Statement).assets
            leaves = LEAVES.select().filter_by(statement=row.number)
            if has_assets and not db.execute(leaves.limit(1)).first():
                raise refused(f"the balances of statement {row.number} are no longer kept")
            proof = pb.GetLiabilityProofResponse(signed=_message(row), owner=owner)
            for one in db.execute(leaves.filter_by(owner=owner).order_by("asset")).all():
                proof.leaves.add(
                    asset=one.asset,
                    units=one.units,
                    salt=one.salt,
                    position=one.position,
                    path=_path(db, one),
                )
            return proof

        return await self._store.read(read)

    async def _publish(self) -> pb.SignedLiabilities:
        ctx, events = self._ctx, []
        balances: Balances = defaultdict(Counter)
        for one in await self._books.where(is_unbooked=True):
            await self._books.find(one.id)
        before = await self._traffic()
        for shard in ctx.shards:
            if (taken := await shard.if_up(shard.snapshot())) is None:
                raise shard.outage()
            events.append(str(taken[1].seq))
            await asyncio.to_thread(_add_cash, balances, taken[0])
        if before is None or before != await self._traffic():
            raise refused("funds or a symbol are moving between shards; try again")
        for one in await self._books.where(PAYMENTS.c.state.in_(OPEN), kind=WITHDRAWAL):
            balances[one.asset][one.owner] -= one.booked  # debited, but still owed
        own = ["/".join(account_names(ctx.directory, key)) for key in venue_accounts(ctx)]
        for owed in balances.values():
            for owner in own:
                del owed[owner]
        number = await self._next_number()
        if number > 1 and not await self._store.rows(sa.select(KEYS.c.public_key)):
            await ctx.notice(
                f"the store has no earlier key, so proof of liabilities {number} is signed with a "
                "new one. Publish it, or restore the store from a backup"
            )
        return await self._store.write(partial(self._save, number, balances, events))

    async def _next_number(self) -> int:
        """It is in the log before it is signed, so a store that goes back reuses none."""
        ((stored,),) = await self._store.rows(sa.select(sa.func.max(STATEMENTS.c.number)))
        logged = self._ctx.records.decoded_or(MARKS, LAST_NUMBER, int, 0)
        number = max(stored or 0, logged or 0) + 1
        await self._ctx.put_record(MARKS, LAST_NUMBER, msgspec.json.encode(number))
        return number

    async def _traffic(self) -> list[object] | None:
        """A value that changes when anything moves between shards; None while something does."""
        await self._ctx.sync()
        every = [shard.directory.records for shard in self._ctx.shards]
        moves = every[0].values(MOVES, Move)
        if any(x.count(OUTBOX) for x in every) or any(x.state == RUNNING for x in moves):
            return None
        return [list(x.items(space)) for x in every for space in (RECEIVED, INBOX, MOVES)]

    def _save(
        self, number: int, balances: Balances, events: list[str], db: sa.Connection
    ) -> pb.SignedLiabilities:
        now = time.time_ns()
        # Unary plus drops debts, which must not reduce what is owed to others.
        totals = {
            x: _save_tree(db, number, x, owed) for x in sorted(balances) if (owed := +balances[x])
        }
        moment = f"{timestamp(now).ToDatetime():%Y-%m-%dT%H:%M:%SZ}"
        text = msgspec.json.encode(
            Statement(FORMAT, number, moment, self._ctx.cluster_id, events, totals)
        )
        seed = db.scalar(sa.select(KEYS.c.seed))
        key = Ed25519PrivateKey.from_private_bytes(seed) if seed else Ed25519PrivateKey.generate()
        public = key.public_key().public_bytes_raw().hex()
        if not seed:
            db.execute(KEYS.insert().values(public_key=public, seed=key.private_bytes_raw()))
        signed = {
            "statement": text.decode(),
            "signature": key.sign(text).hex(),
            "public_key": public,
        }
        db.execute(STATEMENTS.insert().values(number=number, created_ns=now, **signed))
        for table in (LEAVES, NODES):
            db.execute(
                table.delete().where(table.c.statement <= number - self._ctx.config.proofs_kept)
            )
        return pb.SignedLiabilities(**signed)


def _add_cash(balances: Balances, engine: Engine) -> None:
    members = {one.member_id: one.name for one in engine.members()}
    owners = {x.account_id: f"{members[x.member_id]}/{x.name}" for x in engine.accounts()}
    for key, owner in owners.items():
        if held := engine.portfolio(key):
            for row in held.balances:
                balances[row.currency][owner] += row.cash
    for pool in margin_pools(engine):
        balances[pool.currency][owners[pool.account_id]] += pool.claim


def _save_tree(db: sa.Connection, number: int, asset: str, owed: Counter[str]) -> Total:
    """Each balance is split at random and shuffled, so that no sibling shows a whole one."""
    parts = []
    for owner, units in owed.items():
        cut = secrets.randbelow(units + 1)
        parts += [(secrets.token_hex(16), owner, part) for part in (cut, units - cut)]
    parts.sort()
    tree = {"statement": number, "asset": asset}
    db.execute(
        LEAVES.insert(),
        [
            {**tree, "owner": owner, "position": at, "units": str(units), "salt": salt}
            for at, (salt, owner, units) in enumerate(parts)
        ],
    )
    *below, (root,) = levels([leaf(salt, owner, asset, units) for salt, owner, units in parts])
    db.execute(
        NODES.insert(),
        [
            {
                **tree,
                "height": height,
                "chunk": at // CHUNK_NODES,
                "nodes": b"".join(nodes[at : at + CHUNK_NODES]),
            }
            for height, nodes in enumerate(below)
            for at in range(0, len(nodes), CHUNK_NODES)
        ],
    )
    return total_of(root)


def _path(db: sa.Connection, one: sa.Row[Any]) -> list[str]:
    tree = sa.select(NODES.c.nodes).filter_by(statement=one.statement, asset=one.asset)
    path: list[str] = []
    while True:
        chunk, at = divmod(one.position >> len(path) ^ 1, CHUNK_NODES)
        if not (nodes := db.scalar(tree.filter_by(height=len(path), chunk=chunk))):
            return path
        path.append(nodes[at * NODE_BYTES : (at + 1) * NODE_BYTES].hex())


def _statement(number: int, db: sa.Connection) -> sa.Row[Any] | None:
    query = STATEMENTS.select().order_by(STATEMENTS.c.number.desc()).limit(1)
    row = db.execute(query).first()
    if row and 0 < number < row.number:
        row = db.execute(query.filter_by(number=number)).first()
    if number and not (row and row.number == number):
        raise ClientFault("NOT_FOUND", f"there is no statement {number}; leave the number out")
    return row


def _message(row: sa.Row[Any]) -> pb.SignedLiabilities:
    return pb.SignedLiabilities(
        statement=row.statement, signature=row.signature, public_key=row.public_key
    )
