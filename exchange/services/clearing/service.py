"""The clearing service."""

from __future__ import annotations

from collections.abc import Iterator

from exchange.errors import OperatorFault
from exchange.model.venue.findings import Finding
from exchange.services.clearing.config import Config
from exchange.services.runtime import Context, Service
from storage.presence import is_dir


async def run(ctx: Context[Config]) -> None:
    """Take the lease, follow the log, serve the API and act."""
    from exchange.api.v1.accounting_service_pb2 import DESCRIPTOR as ACCOUNTING
    from exchange.api.v1.clearing_service_pb2 import DESCRIPTOR
    from exchange.api.v1.incident_service_pb2 import DESCRIPTOR as INCIDENTS
    from exchange.services.clearing.agent import ClearingAgent
    from exchange.services.clearing.api.accounting_servicer import AccountingServicer
    from exchange.services.clearing.api.incident_servicer import IncidentServicer
    from exchange.services.clearing.api.servicer import ClearingServicer
    from exchange.services.clearing.bookkeeper import Bookkeeper
    from exchange.services.clearing.books.cold import move_old
    from exchange.services.clearing.books.rebuild import set_books_aside
    from exchange.services.clearing.books.tables import MIGRATIONS
    from exchange.services.clearing.mark_supply import supply_marks
    from exchange.services.clearing.notices import NoticeQueues
    from exchange.services.runtime.cold.mover import ColdMover

    for folder in ctx.config.font_dirs:
        if not is_dir(ctx.path(folder)):
            raise OperatorFault(f"clearing.font_dirs: {ctx.path(folder)} is not a folder")
    couriers = NoticeQueues(ctx)
    await ctx.lease()
    store = await ctx.open_store(MIGRATIONS, url=ctx.config.database, rewind=None)
    mover = await ColdMover.open(ctx, store)
    await ctx.rewind_store(store, set_books_aside)
    await store.guard()
    keeper = await Bookkeeper.start(ctx, store, couriers.channels)
    await keeper.rebuilt()
    couriers.start(keeper)
    agent = ClearingAgent(keeper)
    await agent.learn_rules()
    await ctx.serve_grpc(
        (DESCRIPTOR.services_by_name["ClearingService"], ClearingServicer(keeper)),
        (ACCOUNTING.services_by_name["AccountingService"], AccountingServicer(keeper)),
        (INCIDENTS.services_by_name["IncidentService"], IncidentServicer(keeper)),
    )
    if ctx.config.option_marks_s:
        ctx.spawn(supply_marks(keeper, ctx.config.option_marks_s))
    await agent.show_health()
    await mover.start(move_old)
    ctx.ready()
    await agent.run()


def review(ctx: Context[Config]) -> Iterator[Finding]:
    """What `exctl doctor` lists."""
    if ctx.config.sandbox:
        problem = "staff can move the business date of clearing ahead for good"
        yield Finding(
            "sandbox", problem, "remove clearing.sandbox from services.toml", serious=True
        )


SERVICE = Service(
    run,
    Config,
    summary="settlement, corporate actions and statements",
    default=True,
    spans=True,
    rebuilds=True,
    extra="clearing",
    needs=("sqlalchemy", "alembic", "aiohttp", "lxml", "typst", "exchange_calendars"),
    review=review,
    schema="exchange.services.clearing.books.tables",
)
