"""Find out whether staff have stated `option_adjustment`, which released books do not say."""

from __future__ import annotations

from contextlib import aclosing
from typing import Any

from exchange.api.v1.clearing_service_pb2 import SetClearingRulesRequest
from exchange.client import SeqNotAvailableError
from exchange.feeds.refdata.records import UnreadableRecord
from exchange.model.batches.event_scan import kinds_of
from exchange.model.store.namespaces import CLEARING_REQUESTS
from exchange.model.store.record_store import RecordChanged
from exchange.services.clearing.assets.adjustment_method import is_stated_after
from exchange.services.clearing.requests import decode_request
from exchange.services.runtime import Context

_RECORDS = kinds_of(RecordChanged)
_NAME = CLEARING_REQUESTS, SetClearingRulesRequest.DESCRIPTOR.name


async def was_stated(ctx: Context[Any], accepted: set[str], through_seq: int) -> bool:
    """Read the `accepted` changes of the rules from the log. If one is gone, it may have been."""
    left, is_stated = set(accepted), False
    if not left:
        return False
    ctx.log.info("reading %d earlier changes of the rules from the log", len(left))
    try:
        async with aclosing(ctx.home.events(0, kinds=_RECORDS)) as pages:
            async for page in pages:
                for one in (x for batch in page.batches for x in batch.of_kinds(_RECORDS)):
                    request = _request_in(one.event)
                    if request and request.request_id in left:
                        left.remove(request.request_id)
                        is_stated = is_stated_after(request.rules_json, was_stated=is_stated)
                if not left or page.position.seq >= through_seq:
                    break
    except SeqNotAvailableError:
        await ctx.notice(
            "the log no longer shows whether option_adjustment was set, so it keeps its value in "
            "edition 0.5; change it with `exctl clearing configure`"
        )
    return is_stated or bool(left)


def _request_in(event: object) -> SetClearingRulesRequest | None:
    if not isinstance(event, RecordChanged) or (event.record.namespace, event.record.key) != _NAME:
        return None
    try:
        request: SetClearingRulesRequest = decode_request(event.record.key, event.record.value)
    except UnreadableRecord:  # the books have skipped and reported it
        return None
    return request
