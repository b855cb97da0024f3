"""The stores and stored documents of whichever build is imported."""

from __future__ import annotations

import pkgutil

import msgspec

STORES = {
    "algos": "algos.archive",
    "audit": "audit.schema",
    "clearing": "clearing.books.tables",
    "consolidator": "consolidator.history",
    "fix": "fix.store",
    "funding": "funding.schema",
    "identity": "identity.schema",
    "orders": "orders.schema",
    "surveillance": "surveillance.schema",
    "webhooks": "runtime.webhooks",
}

DOCUMENTS = {
    "consolidator": "services.consolidator.supply:Seen",
    "algos": """services.algos.desk:Ticket services.algos.execution.parent:Child
        services.algos.making.obligations:Tally""",
    "audit": "services.audit.trail:Tip services.audit.blocks:Block",
    "clearing": """services.clearing.books.records:Head,Obligation,Effect,Action,Cover,Incident
        services.clearing.books.general_ledger:LedgerHead model.money.payments:PaymentPosting
        services.clearing.accounting.closing:StoredClosing
        services.clearing.books.records:StatedPrice,FixingSource,EngineView,EngineAccrual
        services.clearing.books.records:InterestDay,OrderFills,DeclaredReceivables,PendingExercise
        services.clearing.books.records:WarnedPool,DefaultCase
        model.money.valuation:ValuationChanged model.money.margin:MarginTerms,MarkChanged
        model.instrument:Instrument,Account""",
    "fix": "services.fix.session_commits:SessionCommit",
    "identity": "services.identity.notices.outbox:Notice",
    "surveillance": """services.surveillance.detection.state:Alert
        services.surveillance.ranking.case:RankedCase""",
    "orders": "services.orders.catalog:Version",
    "history": "feeds.public_market:MarketImage",
    "audit keys": "services.audit.keyring:_KeyFile",
    "records": """rpc.access.identities:User,Credential rpc.access.kyc_status:Gate
        rpc.held_requests:Held gateway.ouch.stream:Session sequencer.delay_line:Fairness
        model.shards:ShardEntry,Placement,Progress,Control model.shard_moves:Move,Debit
        feeds.adjustments:_Stored feeds.indices:Index services.algos.desk:Ticket
        services.surveillance.cases:Step services.surveillance.watch_lists:Entry
        model.payments:AssetTerms model.shard_moves:Total services.funding.payment:PaymentEntry
        services.funding.removals:Removal services.runtime.state.commit_count:Count
        feeds.refdata.brand:Brand rpc.access.credential_rule:Change
        services.identity.accounts.limits:Limit services.runtime.announcements:Announcement
        services.web.binance.listen_keys:Grant model.money.payments:Deficit
        services.funding.address_lists:Assignment services.funding.list_holds:ListState
        services.funding.restart_detection:Heartbeat services.funding.asset_terms:PaymentTerms
        services.funding.pause_after_restore:HandledForks model.money.payments:Shortfall
        model.store.shard_moves:MoveDrift
        services.fix.application.checkpoints:Checkpoint
        services.fix.application.parent_checkpoints:ParentNote""",
    "move records": "model.shard_moves:Step",
}
"""The types that are stored as JSON or MessagePack and cannot be rebuilt, by format."""


def module_of(store):
    return pkgutil.resolve_name(f"exchange.services.{STORES[store]}")


def shape(kind, within=()):
    """The stored form of a `msgspec.inspect` type, as `breaks` compares it."""
    if hasattr(kind, "fields") and kind.cls not in within:
        is_array = getattr(kind, "array_like", isinstance(kind, msgspec.inspect.NamedTupleType))
        return {
            field.encode_name: {
                "required": field.required,
                "position": number if is_array else None,
                "type": shape(field.type, (*within, kind.cls)),
            }
            for number, field in enumerate(kind.fields)
        }
    parts = [*getattr(kind, "types", ()), *getattr(kind, "item_types", ())]
    parts += [
        getattr(kind, f"{n}_type") for n in ("key", "value", "item") if hasattr(kind, f"{n}_type")
    ]
    return {type(kind).__name__: {str(n): shape(part, within) for n, part in enumerate(parts)}}


def document_shapes():
    """The form of each document, under `FORMAT VERSION: TYPE`."""
    shapes = {}
    for name, places in DOCUMENTS.items():
        version = len(module_of(name).MIGRATIONS) if name in STORES else 1
        for module, _, kinds in (place.partition(":") for place in places.split()):
            for kind in kinds.split(","):
                info = msgspec.inspect.type_info(pkgutil.resolve_name(f"exchange.{module}:{kind}"))
                shapes[f"{name} {version}: {kind}"] = shape(info)
    return shapes
