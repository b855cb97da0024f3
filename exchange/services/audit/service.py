"""The `audit` service."""

from __future__ import annotations

from functools import partial

import msgspec

from exchange.services.runtime import Context, Service


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the audit trail service.

    Attributes:
        database: a PostgreSQL URL; "" = SQLite in the service's data directory.
        key_file: the signing keys, created at the first start; "" = in the data directory.
        pkcs11: RFC 7512 URI of a token that generates and holds the Ed25519 keys.
        segments_dir: where sealed daily segments go and stay; "" = in the data directory, and
            later in cold storage.
    """

    database: str = ""
    key_file: str = ""
    pkcs11: str = ""
    segments_dir: str = ""


async def run(ctx: Context[Config]) -> None:
    """Record and serve the trail. A configured database may be shared, so one copy writes."""
    from exchange.api.v1.audit_service_pb2 import DESCRIPTOR
    from exchange.services.audit.cold import move_old
    from exchange.services.audit.keyring import Keyring
    from exchange.services.audit.recorder import AuditRecorder, record_fork, record_loss
    from exchange.services.audit.schema import MIGRATIONS
    from exchange.services.audit.servicer import AuditServicer
    from exchange.services.audit.trail import TrailWriter
    from exchange.services.runtime.cold.mover import ColdMover
    from exchange.services.runtime.state.store_errors import BEHIND

    config = ctx.config
    if config.database:
        await ctx.lease()
    keys = ctx.path(config.key_file) if config.key_file else ctx.data_dir / "signing-keys.json"
    folder = ctx.path(config.segments_dir) if config.segments_dir else ctx.data_dir / "segments"
    store = await ctx.open_store(MIGRATIONS, config.database, rewind=None)
    mover = await ColdMover.open(ctx, store)
    writer = await store.write(lambda db: TrailWriter(db, Keyring(keys, config.pkcs11)))
    if BEHIND in store.marks:
        await store.write(partial(record_loss, ctx, store, writer))
    await ctx.rewind_store(store, partial(record_fork, ctx, writer))
    recorder = AuditRecorder(ctx, store, writer, folder)
    await ctx.serve_grpc(DESCRIPTOR.services_by_name["AuditService"], AuditServicer(ctx, recorder))
    await mover.start(partial(move_old, ctx, None if config.segments_dir else folder))
    ctx.ready()
    await recorder.run()


SERVICE = Service(
    run,
    Config,
    summary="the signed audit trail",
    default=True,
    extra="compliance",
    needs=("sqlalchemy", "alembic", "zstandard"),
)
