"""Log the start and the end of an order session (R9.2), for gRPC and OUCH."""

from __future__ import annotations

import asyncio
import uuid

from exchange.errors import NotLeader, NotServing, OutcomeUnknown, Overloaded
from exchange.model.batches.batch import Outcome
from exchange.model.batches.event_scan import kinds_of
from exchange.model.command import SessionClosed, SessionOpened
from exchange.model.event import SessionChanged
from exchange.model.wire.codec import encode_command
from exchange.rpc.ports import Core
from exchange.rpc.shutdown import Shutdown
from exchange.rpc.translate.admin_outcome import raise_if_refused

_CHANGE = kinds_of(SessionChanged)

CLOSE_AGAIN_S = 0.25
"""Between attempts to log the end of a session while this node leads and takes no commands."""


async def open_session(
    core: Core, member_id: int, *, cancel_on_disconnect: bool
) -> tuple[int, Outcome]:
    """The new session's id, and the outcome that opened it."""
    command = SessionOpened(member_id, int(cancel_on_disconnect), str(uuid.uuid4()))
    outcome = await core.submit(encode_command(command), 1, owner=member_id)
    raise_if_refused(outcome)
    events = (record.event for record in outcome.of_kinds(_CHANGE))
    return next(one.session_id for one in events if isinstance(one, SessionChanged)), outcome


async def close_session(core: Core, shutdown: Shutdown, session_id: int, reason: str) -> None:
    """Retry while this node leads, because the member relies on its orders being canceled.

    The first entry of the next primary closes every session.
    """
    body = encode_command(SessionClosed(session_id=session_id, reason=reason))
    while True:
        try:
            await core.submit(body, 1)
        except Overloaded as error:
            await asyncio.sleep(error.retry_after_ms / 1000)
        except NotLeader, OutcomeUnknown:
            return
        except NotServing as error:  # else it has no lease, or no second copy, for a while
            if error.reason == "STOPPING" or shutdown.begun:
                return
            await asyncio.sleep(CLOSE_AGAIN_S)
        else:
            return
