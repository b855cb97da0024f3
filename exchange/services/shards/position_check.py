"""Check that the steps of each move add up to no position.

If the old shard loses trades along with its export, their cash goes back with its log, while the
new shard has their positions. Those are taken back on the shard that has the symbol now.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from functools import partial

from exchange.api.v1 import shard_transfer_service_pb2 as pb
from exchange.client import decimal_of
from exchange.feeds.refdata.records import decode_record
from exchange.model.store.namespaces import REPAIRED
from exchange.model.store.shard_moves import LostTransfer
from exchange.services.shards.findings import REASON, Discrepancy, Shards
from exchange.services.shards.move_history import TakenStep


async def check_positions(
    shards: Shards, symbol: str, holder: str, moves: Mapping[int, Sequence[TakenStep]]
) -> list[Discrepancy]:
    """One finding for each move and account whose position is not repaired yet."""
    left, prices = Counter[tuple[int, int]](), dict[int, int]()
    for number, steps in moves.items():
        for moved in (one for step in steps for one in step.positions):
            left[number, moved.account_id] += moved.qty
            prices[number] = moved.price
    totals = {
        (name, row.key): decode_record(REPAIRED, row.key, row.value, int)
        for name, shard in shards.items()
        for row in await shard.list_records(REPAIRED, f"{symbol}/")
    }
    if not totals and not any(left.values()):
        return []
    shard, findings = shards[holder], []
    accounts = {row.account_id: row for row in await shard.list_accounts()}
    decimals = (await shard.get_instrument(symbol)).qty_decimals
    for (number, account_id), qty in left.items():
        account = accounts[account_id]
        owner = f"{account.member}/{account.name}"
        key = f"{symbol}/{number}/{owner}"
        if excess := qty + sum(totals.get((name, key), 0) for name in shards):
            request = pb.RepairPositionRequest(
                symbol=symbol,
                number=number,
                member=account.member,
                account=account.name,
                qty=-excess,
                expected_total=totals.get((holder, key), 0),
                price=prices[number],
                reason=REASON,
            )
            what = f"{decimal_of(excess, decimals):+f} {symbol}"
            text = f"{owner} has {what} on {holder} from trades that were lost"
            book = partial(shard.transfer_call, "RepairPosition", request, key)
            findings.append(
                Discrepancy(key, LostTransfer(what, owner, "", holder, text), book, book)
            )
    return findings
