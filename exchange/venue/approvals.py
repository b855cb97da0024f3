"""Plan the `approvals` of a venue file: the kinds of request that need a second person."""

from __future__ import annotations

from functools import partial

from exchange.model.venue.venue_settings import APPROVAL_KINDS
from exchange.rpc.catalogue import request_for
from exchange.venue.changes import ApplyStage, PlannedChange, VenuePlan
from exchange.venue.document import LoadedVenueFile


async def plan_approvals(changes: VenuePlan, source: LoadedVenueFile) -> None:
    """Add to the policy, after everything else in the file. Problems go to `source`."""
    given = source.venue.approvals
    wanted = {
        one.strip().lower() for one in (given.split(",") if isinstance(given, str) else given)
    }
    if unknown := wanted - {"all", *APPROVAL_KINDS}:
        source.errors.append(
            f"approvals: {min(unknown)[:40]!r} is not one of all, {', '.join(APPROVAL_KINDS)}"
        )
        return
    policy = await changes.client.call(request_for("ListApprovals", page_size=1))
    old = sorted(filter(None, policy.kinds.split(",")))
    if (new := sorted({*old, *(APPROVAL_KINDS if "all" in wanted else wanted)})) != old:
        send = partial(changes.client.require_approval, new)
        changes.items.append(
            PlannedChange(
                ApplyStage.APPROVALS, "policy", "approvals", {"kinds": old}, {"kinds": new}, send
            )
        )
