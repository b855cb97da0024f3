"""Start-up and configuration review of the `fix` service, the FIX gateway."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import closing

from exchange.model.venue.editions import DEFAULTS, keys_of_table
from exchange.model.venue.findings import Finding, some_of
from exchange.services.fix.config import RESTORED_FILE, Config
from exchange.services.runtime import Context, Service
from exchange.services.runtime.moving.source import MovingStore
from exchange.services.runtime.state.store_errors import BEHIND
from storage.durable import fsync_directory
from storage.presence import exists

TIME_SLICE_NS = 700_000
"""Just above the slice of a node's native loop, which should still run first."""


async def run(ctx: Context[Config]) -> None:
    """Accept FIX sessions until cancelled."""
    from exchange.api.v1.fix_service_pb2 import DESCRIPTOR
    from exchange.services.fix.application.checkpoints import (
        note_uncheckpointed_loss,
        write_missing_checkpoints,
    )
    from exchange.services.fix.application.execution_reports.quiet_ranges import QuietRangeScanner
    from exchange.services.fix.buffered_store import BufferedStore, refuse_unapplied
    from exchange.services.fix.gateway import FixGateway
    from exchange.services.fix.restores import RestoreWatch
    from exchange.services.fix.servicer import FixServicer
    from exchange.services.fix.store import MIGRATIONS, SessionStore

    url, fsync, timeout_s = ctx.config.database, ctx.config.fsync, ctx.config.database_timeout_s
    database = await ctx.open_store(MIGRATIONS, url=url, timeout_s=timeout_s)
    engine, commits = database.engine, database.commits
    if url:  # other gateways may share it
        refuse_unapplied(ctx.data_dir)
        store = SessionStore(engine, fsync=fsync, timeout_s=timeout_s, commits=commits)
    else:
        store = BufferedStore(
            engine, ctx.data_dir, fsync=fsync, timeout_s=timeout_s, commits=commits
        )
    soon = asyncio.get_running_loop().call_soon_threadsafe
    store.on_problem = lambda text: soon(ctx.alarm, "store", text)
    store.on_timeout = lambda error: soon(ctx.fail, error)

    async def follow_edition(gateway: FixGateway) -> None:
        while await ctx.reconfigured.wait():
            ctx.reconfigured.clear()
            store.set_fsync(fsync=ctx.config.fsync)
            gateway.native.forget_templates()

    with closing(store):
        went_back = exists(marker := ctx.data_dir / RESTORED_FILE) or BEHIND in database.marks
        note_uncheckpointed_loss(ctx, store, went_back=went_back)
        if went_back:
            store.mark_outdated()
            await ctx.notice(
                "the store is empty, from a backup, or went back; sessions must reset their numbers"
            )
            await database.write(lambda db: database.save_mark(db, BEHIND, 0))
            marker.unlink(missing_ok=True)
            fsync_directory(ctx.data_dir)
        gateway = FixGateway(ctx, store)
        for shard in ctx.shards:
            watch = RestoreWatch(ctx, shard, store, database)
            await shard.if_up(watch.check())
            ctx.spawn(watch.run())
            ctx.spawn(write_missing_checkpoints(ctx, store, shard))
            ctx.spawn(QuietRangeScanner(ctx, store, shard).run())
        gateway.lost_orders.start()
        ctx.spawn(gateway.lost_orders.retry())
        listener = ctx.listen(ctx.config.listen, usual_port=9878)
        await ctx.serve_grpc(DESCRIPTOR.services_by_name["FixService"], FixServicer(gateway))
        ctx.spawn(gateway.prune())
        ctx.spawn(follow_edition(gateway))
        ctx.spawn(store.maintain())
        _shorten_time_slice(ctx)
        ctx.publish("fix", ctx.address_of(listener))
        ctx.ready()
        await gateway.acceptor.serve(listener)


def _shorten_time_slice(ctx: Context[Config]) -> None:
    """Let the event loop run first when it wakes on a shared core, until the service ends."""
    from exchange.native.loop import LOOP

    if bool(LOOP):
        ctx.cleanup.callback(LOOP.set_time_slice, LOOP.set_time_slice(TIME_SLICE_NS))


def before_move(moving: MovingStore) -> None:
    """Prepare the store for `exchange service move-stores`."""
    from exchange.services.fix.moving import settle_for_move

    settle_for_move(moving)


def review(ctx: Context[Config]) -> Iterator[Finding]:
    """What `exctl doctor` lists."""
    config = ctx.config
    for name, key in keys_of_table("fix").items():
        off = [
            comp_id for comp_id, own in config.sessions.items() if getattr(own, name, 0) is False
        ]
        if off and DEFAULTS[key].is_safeguard:
            yield Finding(
                "fix-sessions",
                f"{key} is off for {some_of(off)}",
                f"remove {name} from [fix.sessions.NAME] once those clients are ready",
            )
    if not (config.fsync or config.database.startswith("postgres")):
        yield Finding(
            "fix-durability",
            "a power cut can lose FIX sequence numbers and messages",
            "set fix.fsync = true in services.toml",
        )


SERVICE = Service(
    run,
    Config,
    summary="FIX 4.2, 4.4 and 5.0 SP2 gateway",
    default=True,
    spans=True,
    companions=("orders",),
    survives_forks=True,
    extra="sql",
    needs=("sqlalchemy", "alembic"),
    rereads_config=True,
    review=review,
    store_moves=True,
    schema="exchange.services.fix.store",
    before_move=before_move,
)
