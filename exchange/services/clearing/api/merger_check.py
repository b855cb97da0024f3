"""Warn before a merger whose options and indices cannot follow it to another shard."""

from __future__ import annotations

from functools import partial

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.model.notation.spelling import one_of
from exchange.model.store.index_members import IndexMembers, indices_with
from exchange.model.store.namespaces import INDICES
from exchange.model.venue.editions import default_of
from exchange.model.venue.findings import some_of
from exchange.services.clearing import fields
from exchange.services.clearing.assets import announcements, options
from exchange.services.clearing.assets.adjustment_method import is_occ
from exchange.services.clearing.bookkeeper import Bookkeeper
from exchange.services.clearing.books.open_state import ClearingBooks


async def merger_warning(keeper: Bookkeeper, request: pb.AnnounceCorporateActionRequest) -> str:
    """The warning, or "". Raises ClientFault if it would come too late to cancel the action."""
    ctx, terms = keeper.ctx, request.action
    if not (ctx.is_sharded and terms.new_symbol):
        return ""
    if one_of(terms.kind, announcements.TERMS, "kind") != "merger":
        return ""
    await ctx.sync()
    target, acquirer, has_options, is_due = await keeper.look(partial(_facts, request))
    shard = ctx.shard_of(target)
    losses = [f"the options on {target} are closed out"] if has_options else []
    records, listed = shard.directory.records, shard.directory.instrument_by_symbol(target)
    known = {
        x: records.decoded_or(INDICES, x, IndexMembers, None) for x, _ in records.items(INDICES)
    }
    if listed and (indices := indices_with(known, listed.instrument_id)):
        waits = default_of(shard.directory.edition, "indices_await_acquirer")
        losses.append(
            f"{target} {'stays in' if waits else 'leaves'} {some_of(indices)} without a successor"
        )
    if not (loss := " and ".join(losses)):
        return ""
    if ctx.shard_of(acquirer) is shard:
        return "" if is_due else f"unless {acquirer} stays on shard {shard.name}, {loss}"
    warning = f"unless {acquirer} is on shard {shard.name} by the ex-date, {loss}"
    if is_due and default_of(ctx.home.directory.edition, "guard_mergers"):
        raise fields.refused(
            f"{warning}; move it with `exctl shard move`, or accept this with a later ex-date"
        )
    return warning


def _facts(
    request: pb.AnnounceCorporateActionRequest, books: ClearingBooks
) -> tuple[str, str, bool, bool]:
    announcements.announce(books, request)  # validates only
    terms, today = request.action, books.head.date
    target, acquirer = map(books.market.instrument, (terms.symbol, terms.new_symbol))
    is_due = fields.day(terms.ex_date, "ex_date", today) == today
    closes_options = bool(options.written_on(books, target)) and not is_occ(books, target)
    return target.symbol, acquirer.symbol, closes_options, is_due
