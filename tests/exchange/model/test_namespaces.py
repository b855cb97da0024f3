"""The lists of record namespaces, pinned so that none changes by accident."""

from __future__ import annotations

from exchange.feeds.refdata.records import Records
from exchange.model.store.record_store import DeleteRecord, PutRecord
from exchange.model.store.shards import SHARED_NAMESPACES
from exchange.model.wire.codec import encode_command
from exchange.node.backup.cut import _NAMESPACES
from exchange.node.market.risk_reducing import passes_disk_reserve

RELEASED = """
algos.breaches algos.designations algos.parents announcement auth.approval auth.inherited_stops
auth.invitation auth.key auth.policy auth.session auth.sub_accounts auth.user clearing.engine
clearing.request fix.scope funding.asset funding.mark history identity.broker_limits
instrument.former kafka.sink kyc.status marketdata.adjustment marketdata.index ouch.session parties
runtime.consumer runtime.lease runtime.rebuild shard.compared shard.control shard.copied shard.drift
shard.inbox shard.map shard.move shard.outbox shard.parcel shard.problem shard.received
shard.repaired shard.self shard.sent shard.step shard.symbol shard.taking-back
surveillance.announcements surveillance.cases surveillance.insiders surveillance.owners venue.demo
venue.funding venue.listing venue.settings web.countdown web.listen_key web.order_list
"""
MIRRORED = """shard.map shard.symbol auth.user auth.sub_accounts auth.key auth.session auth.policy
kyc.status parties"""
IN_CUT = """shard.inbox shard.received shard.outbox shard.move shard.step shard.parcel shard.symbol
shard.map shard.self"""
WRITTEN_ON_A_FULL_DISK = """runtime.consumer runtime.lease fix.scope ouch.session shard.control
shard.copied shard.compared auth.inherited_stops web.countdown algos.breaches"""
DELETED_ON_A_FULL_DISK = """auth.key auth.session auth.user auth.invitation web.listen_key
runtime.consumer runtime.lease web.countdown"""


def passing(command):
    names = (*RELEASED.split(), "desk")
    return {x for x in names if passes_disk_reserve(encode_command(command(x)), Records())}


def test_the_mirror_copies_these_in_this_order():
    assert tuple(MIRRORED.split()) == SHARED_NAMESPACES


def test_the_backup_cut_follows_these():
    assert set(_NAMESPACES) == set(IN_CUT.split())


def test_these_pass_a_full_disk_whatever_their_value():
    written = passing(lambda name: PutRecord(-1, name, "key", b"?", "id", ""))
    deleted = passing(lambda name: DeleteRecord(-1, name, "key", "id", ""))

    assert written == set(WRITTEN_ON_A_FULL_DISK.split())
    assert deleted == set(DELETED_ON_A_FULL_DISK.split())
