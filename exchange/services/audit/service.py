"""The `audit` service."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING

import msgspec

from exchange.files.postgres import is_postgres
from exchange.model.venue.findings import Finding
from exchange.services.runtime import Context, Service
from exchange.services.runtime.moving.source import MovingStore

if TYPE_CHECKING:
    from exchange.services.audit.trail import TrailWriter
    from exchange.services.runtime.state.store import Store


class Config(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Settings of the audit trail service.

    Attributes:
        database: a PostgreSQL URL; "" = SQLite in the service's data directory.
        key_file: the signing keys, created at the first start; "" = in the data directory, or
            with PostgreSQL and a personal-data key, encrypted in the database.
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
    from exchange.services.audit.integrity import watch_integrity
    from exchange.services.audit.recorder import AuditRecorder, record_fork, record_loss
    from exchange.services.audit.schema import MIGRATIONS
    from exchange.services.audit.servicer import AuditServicer
    from exchange.services.runtime.cold.mover import ColdMover
    from exchange.services.runtime.state.store_errors import BEHIND

    config = ctx.config
    if config.database:
        await ctx.lease()
    folder = ctx.path(config.segments_dir) if config.segments_dir else ctx.data_dir / "segments"
    store = await ctx.open_store(MIGRATIONS, config.database, rewind=None)
    mover = await ColdMover.open(ctx, store)
    writer = await _open_trail(ctx, store)
    if BEHIND in store.marks:
        await store.write(partial(record_loss, ctx, store, writer))
    await ctx.rewind_store(store, partial(record_fork, ctx, writer))
    recorder = AuditRecorder(ctx, store, writer, folder)
    watch_integrity(ctx, recorder)
    await ctx.serve_grpc(DESCRIPTOR.services_by_name["AuditService"], AuditServicer(ctx, recorder))
    await mover.start(partial(move_old, ctx, None if config.segments_dir else folder))
    ctx.ready()
    await recorder.run()


async def _open_trail(ctx: Context[Config], store: Store) -> TrailWriter:
    """Find the signing keys, and verify the stored head with them."""
    from exchange.services.audit.keyring import KEY_FILE, Keyring
    from exchange.services.audit.shared_keyring import SharedKeyring, open_keyring
    from exchange.services.audit.trail import TrailWriter
    from exchange.services.runtime.personal_data import Sealer

    config = ctx.config
    path = ctx.path(config.key_file) if config.key_file else ctx.data_dir / KEY_FILE
    if not store.is_shared:
        return await store.write(lambda db: TrailWriter(db, Keyring(path, config.pkcs11)))
    sealer = Sealer(ctx.settings, ctx.path)
    shares = bool(ctx.settings.personal_data_key_file) and not config.key_file
    writer = await store.write(
        lambda db: TrailWriter(db, open_keyring(db, path, config.pkcs11, sealer, shares=shares))
    )
    if isinstance(writer.keyring, SharedKeyring):
        await asyncio.to_thread(writer.keyring.refresh_file)
    return writer


def before_move(moving: MovingStore) -> None:
    """Carry the signing keys along in `exchange service move-stores`."""
    from exchange.services.audit.keyring import KEY_FILE, Keyring
    from exchange.services.runtime.personal_data import Sealer

    settings = moving.settings
    config: Config = getattr(settings, moving.name)
    if config.key_file:
        moving.notes.append(f"every host needs the signing keys in {config.key_file}")
    elif not settings.personal_data_key_file:
        moving.notes.append(
            "the signing keys stay on this host until personal_data_key_file is set"
        )
    elif (keyring := Keyring(moving.folder / KEY_FILE)).public:
        moving.files[KEY_FILE] = Sealer(settings, moving.base.joinpath).seal(keyring.content)


def review(ctx: Context[Config]) -> Iterator[Finding]:
    """What `exctl doctor` lists."""
    config = ctx.config
    has_safe_place = config.key_file or ctx.settings.personal_data_key_file
    if is_postgres(config.database) and not has_safe_place:
        yield Finding(
            "audit-keys",
            "the audit trail's signing keys are on one host only, so no other can continue it",
            "set personal_data_key_file in services.toml; they then move into the database",
        )


SERVICE = Service(
    run,
    Config,
    summary="the signed audit trail",
    default=True,
    extra="compliance",
    needs=("sqlalchemy", "alembic", "zstandard"),
    review=review,
    schema="exchange.services.audit.schema",
    before_move=before_move,
)
