"""Publishes proofs of liabilities: builds sum trees of all balances, and signs their roots."""

from __future__ import annotations

import asyncio
import secrets
import time
from collections import Counter, defaultdict
from functools import partial
from typing import Any, NamedTuple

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
from exchange.model.store.shard_moves import RUNNING, SymbolMove
from exchange.model.units import DAY_NS
from exchange.services.funding.account_checks import refused, venue_accounts
from exchange.services.funding.liabilities.sum_tree import (
    FORMAT,
    NODE_BYTES,
    AssetLiability,
    LiabilitiesStatement,
    leaf,
    levels,
    total_of,
)
from exchange.services.funding.payment import OPEN
from exchange.services.funding.payment_books import PaymentBooks
from exchange.services.funding.schema import KEYS, LEAVES, NODES, PAYMENTS, STATEMENTS
from exchange.services.runtime.lookups import account_names, timestamp

CHUNK_NODES = 64
CHECK_S = 60.0
LAST_NUMBER = "liabilities"
"""The key, in MARKS, of the newest statement's number."""
Balances = defaultdict[str, Counter[str]]
"""Cash units by asset and MEMBER/ACCOUNT."""


class _BalancePart(NamedTuple):
    """A random part of an account's balance, which is one leaf of the proof of liabilities."""

    salt: str
    owner: str
    units: int


class LiabilitiesPublisher:
    """Signs and stores proofs of liabilities, and gives each account its proof of inclusion."""

    def __init__(self, books: PaymentBooks) -> None:
        self._books = books
        self._ctx = books.ctx
        self._store = books.store

    async def publish(self) -> pb.SignedLiabilities:
        """Sign the present balances. Payments wait meanwhile."""
        return await self._books.exclusively(self._publish)

    async def keep_publishing(self) -> None:
        """Publish whenever the newest statement is too old, until cancelled."""
        while True:
            query = sa.select(sa.func.max(STATEMENTS.c.created_ns))
            ((newest_ns,),) = await self._store.rows(query)
            try:
                age_ns = time.time_ns() - (newest_ns or 0)
                if age_ns >= self._ctx.config.proof_hours * DAY_NS // 24:
                    await self.publish()
                self._ctx.alarm("liabilities", "")
            except (ClientError, ClientFault) as error:
                self._ctx.alarm("liabilities", f"the proof is overdue: {error.message}")
            await asyncio.sleep(CHECK_S)

    async def signed(self, number: int) -> pb.SignedLiabilities | None:
        """The signed statement with a number, or the newest for 0. None before the first."""
        row = await self._store.read(partial(_statement_row, number))
        return _signed_message(row) if row else None

    async def proof(self, number: int, owner: str) -> pb.GetLiabilityProofResponse:
        """An account's leaves in a statement, each with its path to the root."""

        def read(db: sa.Connection) -> pb.GetLiabilityProofResponse:
            row = _statement_row(number, db)
            if row is None:
                raise ClientFault("NOT_FOUND", "no proof of liabilities has been published yet")
            statement = msgspec.json.decode(row.statement, type=LiabilitiesStatement)
            leaves = LEAVES.select().filter_by(statement=row.number)
            if statement.assets and not db.execute(leaves.limit(1)).first():
                raise refused(f"the balances of statement {row.number} are no longer kept")
            proof = pb.GetLiabilityProofResponse(signed=_signed_message(row), owner=owner)
            for leaf_row in db.execute(leaves.filter_by(owner=owner).order_by("asset")).all():
                proof.leaves.add(
                    asset=leaf_row.asset,
                    units=leaf_row.units,
                    salt=leaf_row.salt,
                    position=leaf_row.position,
                    path=_merkle_path(db, leaf_row),
                )
            return proof

        return await self._store.read(read)

    async def _publish(self) -> pb.SignedLiabilities:
        ctx = self._ctx
        last_events = []
        balances: Balances = defaultdict(Counter)
        for payment in await self._books.where(is_unbooked=True):
            await self._books.find(payment.id)  # This finishes its booking.
        transfers_before = await self._shard_transfer_state()
        for shard in ctx.shards:
            snapshot = await shard.if_up(shard.snapshot())
            if snapshot is None:
                raise shard.outage()
            engine, position = snapshot
            last_events.append(str(position.seq))
            await asyncio.to_thread(_add_cash, balances, engine)
        # The shards are read one by one, so money that moved could count twice or not at all.
        if transfers_before is None or transfers_before != await self._shard_transfer_state():
            raise refused("funds or a symbol are moving between shards; try again")
        # An open withdrawal is debited, but still owed. Its `booked` is negative.
        for withdrawal in await self._books.where(PAYMENTS.c.state.in_(OPEN), kind=WITHDRAWAL):
            balances[withdrawal.asset][withdrawal.owner] -= withdrawal.booked
        house_owners = [
            "/".join(account_names(ctx.directory, account_id)) for account_id in venue_accounts(ctx)
        ]
        for owed in balances.values():
            for owner in house_owners:
                del owed[owner]
        number = await self._next_number()
        if number > 1 and not await self._store.rows(sa.select(KEYS.c.public_key)):
            await ctx.notice(
                f"the store has no earlier key, so proof of liabilities {number} is signed with a "
                "new one. Publish it, or restore the store from a backup"
            )
        return await self._store.write(partial(self._sign_and_save, number, balances, last_events))

    async def _next_number(self) -> int:
        """Reserve a statement number in the log, so that a store that goes back reuses none."""
        ((stored,),) = await self._store.rows(sa.select(sa.func.max(STATEMENTS.c.number)))
        logged = self._ctx.records.decoded_or(MARKS, LAST_NUMBER, int, 0)
        number = max(stored or 0, logged or 0) + 1
        await self._ctx.put_record(MARKS, LAST_NUMBER, msgspec.json.encode(number))
        return number

    async def _shard_transfer_state(self) -> list[object] | None:
        """A value that changes when anything moves between shards; None while something does."""
        await self._ctx.sync()
        shard_records = [shard.directory.records for shard in self._ctx.shards]
        home_records = shard_records[0]
        symbol_moves = home_records.values(MOVES, SymbolMove)
        is_sending_funds = any(records.count(OUTBOX) for records in shard_records)
        if is_sending_funds or any(move.state == RUNNING for move in symbol_moves):
            return None
        return [
            list(records.items(namespace))
            for records in shard_records
            for namespace in (RECEIVED, INBOX, MOVES)
        ]

    def _sign_and_save(
        self, number: int, balances: Balances, last_events: list[str], db: sa.Connection
    ) -> pb.SignedLiabilities:
        now_ns = time.time_ns()
        totals = {}
        for asset in sorted(balances):
            # Unary plus drops debts, which must not reduce what is owed to others.
            owed = +balances[asset]
            if owed:
                totals[asset] = _save_tree(db, number, asset, owed)
        moment = f"{timestamp(now_ns).ToDatetime():%Y-%m-%dT%H:%M:%SZ}"
        statement = LiabilitiesStatement(
            FORMAT, number, moment, self._ctx.cluster_id, last_events, totals
        )
        text = msgspec.json.encode(statement)
        seed = db.scalar(sa.select(KEYS.c.seed))
        key = Ed25519PrivateKey.from_private_bytes(seed) if seed else Ed25519PrivateKey.generate()
        public_key = key.public_key().public_bytes_raw().hex()
        if not seed:
            db.execute(KEYS.insert().values(public_key=public_key, seed=key.private_bytes_raw()))
        signed = {
            "statement": text.decode(),
            "signature": key.sign(text).hex(),
            "public_key": public_key,
        }
        db.execute(STATEMENTS.insert().values(number=number, created_ns=now_ns, **signed))
        newest_expired = number - self._ctx.config.proofs_kept
        for table in (LEAVES, NODES):
            db.execute(table.delete().where(table.c.statement <= newest_expired))
        return pb.SignedLiabilities(**signed)


def _add_cash(balances: Balances, engine: Engine) -> None:
    """Add one shard's cash balances, and its accounts' claims on margin pools."""
    member_names = {member.member_id: member.name for member in engine.members()}
    owners = {
        account.account_id: f"{member_names[account.member_id]}/{account.name}"
        for account in engine.accounts()
    }
    for account_id, owner in owners.items():
        if portfolio := engine.portfolio(account_id):
            for balance in portfolio.balances:
                balances[balance.currency][owner] += balance.cash
    for pool in margin_pools(engine):
        balances[pool.currency][owners[pool.account_id]] += pool.claim


def _save_tree(db: sa.Connection, number: int, asset: str, owed: Counter[str]) -> AssetLiability:
    """Build and store the sum tree of one asset.

    Each balance is split at random and shuffled, so that no sibling in a proof shows a whole one.
    """
    parts = []
    for owner, units in owed.items():
        first_part = secrets.randbelow(units + 1)
        parts.append(_BalancePart(secrets.token_hex(16), owner, first_part))
        parts.append(_BalancePart(secrets.token_hex(16), owner, units - first_part))
    parts.sort()  # Sorting by the random salts shuffles the parts.
    tree_key = {"statement": number, "asset": asset}
    leaf_rows = [
        {
            **tree_key,
            "owner": part.owner,
            "position": position,
            "units": str(part.units),
            "salt": part.salt,
        }
        for position, part in enumerate(parts)
    ]
    db.execute(LEAVES.insert(), leaf_rows)
    del leaf_rows  # There are two for each account, so free them before building the tree.
    leaves = [leaf(part.salt, part.owner, asset, part.units) for part in parts]
    *lower_levels, (root,) = levels(leaves)
    chunk_rows = [
        {
            **tree_key,
            "height": height,
            "chunk": start // CHUNK_NODES,
            "nodes": b"".join(nodes[start : start + CHUNK_NODES]),
        }
        for height, nodes in enumerate(lower_levels)
        for start in range(0, len(nodes), CHUNK_NODES)
    ]
    db.execute(NODES.insert(), chunk_rows)
    return total_of(root)


def _merkle_path(db: sa.Connection, leaf_row: sa.Row[Any]) -> list[str]:
    """The sibling of a leaf and of each of its ancestors below the root, in hex."""
    tree = sa.select(NODES.c.nodes).filter_by(statement=leaf_row.statement, asset=leaf_row.asset)
    path: list[str] = []
    while True:
        height = len(path)
        sibling_position = (leaf_row.position >> height) ^ 1
        chunk, index = divmod(sibling_position, CHUNK_NODES)
        nodes = db.scalar(tree.filter_by(height=height, chunk=chunk))
        if not nodes:
            return path
        path.append(nodes[index * NODE_BYTES : (index + 1) * NODE_BYTES].hex())


def _statement_row(number: int, db: sa.Connection) -> sa.Row[Any] | None:
    query = STATEMENTS.select().order_by(STATEMENTS.c.number.desc()).limit(1)
    row = db.execute(query).first()
    if row and 0 < number < row.number:
        row = db.execute(query.filter_by(number=number)).first()
    if number and not (row and row.number == number):
        raise ClientFault("NOT_FOUND", f"there is no statement {number}; leave the number out")
    return row


def _signed_message(row: sa.Row[Any]) -> pb.SignedLiabilities:
    return pb.SignedLiabilities(
        statement=row.statement, signature=row.signature, public_key=row.public_key
    )
