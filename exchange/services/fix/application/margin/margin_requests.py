"""Set leverage or position mode (AL, answered by AM), and move margin (AY, answered by AZ)."""

from __future__ import annotations

import time
from decimal import Decimal
from hashlib import sha256
from typing import Any

from exchange.api.v1 import common_pb2 as api
from exchange.api.v1 import perpetual_service_pb2 as pb
from exchange.client import OutcomeUnknownError
from exchange.model.money.perpetual import LEVERAGE_MAX
from exchange.protocols.fix.codec import Field, FixMessage
from exchange.protocols.fix.tags import Tag, named
from exchange.services.fix.application.execution_reports.rejects import OTHER, new_report_id
from exchange.services.fix.application.fields.staleness import check_age
from exchange.services.fix.application.fields.values import RefusalError, choice
from exchange.services.fix.application.margin.positions import MODES, account_of, holder
from exchange.services.fix.application.peer import FixRequestHandler
from exchange.services.runtime import Permission

_ID_TAGS = {"AL": 710, "AY": 902}
_POSITION_SIDE = 20009
_SIGNS = {"0": "", "3": "-"}
_NOT_APPLIED = {
    "AL": (704, 705, 708, _POSITION_SIDE),
    "AY": (Tag.Leverage.value, Tag.PositionMode.value),
}
_POSITION_MODES = {"O": pb.POSITION_MODE_ONE_WAY, "H": pb.POSITION_MODE_HEDGE}
_SIDES = {
    "0": api.POSITION_SIDE_UNSPECIFIED,
    "1": api.POSITION_SIDE_LONG,
    "2": api.POSITION_SIDE_SHORT,
}


class MarginRequestHandler(FixRequestHandler):
    """Handles FIX requests that set leverage or position mode, or move margin.

    The exchange applies a request once, by its id.
    """

    permissions = dict.fromkeys(_ID_TAGS, Permission.ORDER_SESSION)

    async def handle(self, message: FixMessage) -> None:
        peer, kind = self.peer, message[35]
        check_age(message, peer.config)
        for tag in _NOT_APPLIED[kind]:
            if any(value.strip("0.") for value in message.every(tag)):
                raise RefusalError(f"{named(tag)} is not supported in {kind}; leave it out")
        own_id = message[_ID_TAGS[kind]]
        if kind == "AL" and Tag.PositionMode in message:
            request: Any = _position_mode(message)
        else:
            instrument = await peer.instrument(message)
            choice({instrument.currency: None}, 15, message.get(15, instrument.currency))
            request = _leverage(message) if kind == "AL" else _move(message)
            request.symbol = instrument.symbol
        request.account = account_of(peer, message)
        name = ascii((peer.session.identity.remote, kind, own_id))
        request.request_id = f"fix-{sha256(name.encode()).hexdigest()[:28]}"
        try:
            response = await peer.client.call(request)
        except OutcomeUnknownError:
            text = f"send request {own_id} again, with the same id"
            peer.send("B", (148, "Outcome unknown"), (33, 1), (58, text))
        else:
            self._answer(message, "applied before" if response.poss_dup else "", is_done=True)

    def refuse(self, message: FixMessage, error: RefusalError) -> None:
        """Answer that nothing was changed."""
        self._answer(message, str(error), is_done=False)

    def _answer(self, request: FixMessage, text: str, *, is_done: bool) -> None:
        peer = self.peer
        body: list[Field]
        if request[35] == "AL":
            kind, day = "AM", peer.listings.date(None, int(time.time()))
            body = [(721, new_report_id()), (709, request[709]), (710, request[710])]
            body += [(712, request[712]), (713, request[710]), (722, 3 if is_done else 2)]
            body += [(715, day)]
        else:
            kind = "AZ"
            body = [(904, new_report_id()), (902, request[902]), (895, request.get(895, 0))]
            body += [(903, request[903]), (53, request[53])]
            body += [(905, 1)] if is_done else [(905, 3), (906, OTHER)]
        body += [*holder(peer, request), (55, request.get(55, "[N/A]")), (60, peer.timestamp())]
        peer.reply(request, kind, *body, (58, text))


def _check_maintenance(message: FixMessage) -> None:
    choice({"3": None}, 709, message[709])
    choice(dict.fromkeys("12"), 712, message[712])


def _position_mode(message: FixMessage) -> pb.SetPositionModeRequest:
    _check_maintenance(message)
    if Tag.Leverage in message or Tag.MarginMode in message:
        raise RefusalError(f"send {named(Tag.PositionMode)} in a request of its own")
    mode = choice(_POSITION_MODES, Tag.PositionMode, message[Tag.PositionMode])
    return pb.SetPositionModeRequest(mode=mode)


def _leverage(message: FixMessage) -> pb.SetLeverageRequest:
    _check_maintenance(message)
    leverage, mode = message.get(Tag.Leverage), message.get(Tag.MarginMode)
    if not (leverage or mode):
        raise RefusalError(f"send {named(Tag.Leverage)}, {named(Tag.MarginMode)} or both")
    if leverage and not 1 <= int(leverage) <= LEVERAGE_MAX:
        raise RefusalError(f"{named(Tag.Leverage)} {leverage} is outside 1 to {LEVERAGE_MAX}")
    return pb.SetLeverageRequest(
        leverage=int(leverage or 0), mode=choice(MODES, Tag.MarginMode, mode) if mode else None
    )


def _move(message: FixMessage) -> pb.MoveMarginRequest:
    if (amount := Decimal(message[53])) <= 0:
        raise RefusalError(f"{named(53)} {message[53]} must be positive; 903=3 takes money out")
    mode = choice(MODES, Tag.MarginMode, message.get(Tag.MarginMode, "C"))
    return pb.MoveMarginRequest(
        amount=f"{choice(_SIGNS, 903, message[903])}{amount:f}",
        isolated=mode == pb.MARGIN_MODE_ISOLATED,
        position_side=choice(_SIDES, _POSITION_SIDE, message.get(_POSITION_SIDE, "0")),
    )
