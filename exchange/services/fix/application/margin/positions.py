"""RequestForPositions: an account's positions and wallets in perpetuals."""

from __future__ import annotations

import time

from exchange.api.v1 import perpetual_service_pb2 as pb
from exchange.protocols.fix.codec import Field, FixMessage
from exchange.services.fix.application.execution_reports.rejects import new_report_id
from exchange.services.fix.application.fields.values import RefusalError, choice
from exchange.services.fix.application.instruments.perpetuals import pairs
from exchange.services.fix.application.peer import FixPeer, FixRequestHandler
from exchange.services.runtime import Permission

MODES = {"C": pb.MARGIN_MODE_CROSS, "I": pb.MARGIN_MODE_ISOLATED}
_CODES = {mode: code for code, mode in MODES.items()}
_VALID, _INVALID, _NONE_FOUND = range(3)
_COMPLETED, _REJECTED = 0, 2


def account_of(peer: FixPeer, request: FixMessage) -> str:
    """Account (1), or the login's default."""
    return request.get(1) or peer.login.principal.account or peer.first_account()


def holder(peer: FixPeer, request: FixMessage) -> list[Field]:
    """The member as the executing firm, and the account."""
    party = (448, peer.login.principal.member), (447, "D"), (452, 1)
    return [(453, 1), *party, (1, account_of(peer, request)), (581, 1)]


class PositionReportHandler(FixRequestHandler):
    """Answers a FIX RequestForPositions with an account's positions in perpetuals."""

    permissions = dict.fromkeys(["AN"], Permission.MEMBER_READ)

    async def handle(self, message: FixMessage) -> None:
        """Acknowledge, and send a PositionReport for each perpetual that the account has used."""
        peer, symbol = self.peer, ""
        for tag in (724, 263):
            choice({"0": None}, tag, message.get(tag, "0"))
        if message.get(55, "[N/A]") != "[N/A]" or peer.block(message):
            instrument = await peer.instrument(message)
            symbol = instrument.symbol
            if not await peer.listings.perpetuals.of(instrument, time.monotonic()):
                raise RefusalError(f"{symbol} is not a perpetual; only those have position reports")
        held = await peer.client.perpetual_account(
            account_of(peer, message), with_rank=bool(symbol)
        )
        found = [one for one in held.positions if symbol in {"", one.symbol}]
        wallets = {name: wallet for wallet in held.wallets for name in wallet.symbols}
        result = (727, len(found)), (728, _VALID if found else _NONE_FOUND)
        self._answer(message, "AO", *result, (729, _COMPLETED), (58, "perpetuals only"))
        day = peer.listings.date(None, int(time.time()))
        for position in found:
            body = _report(position, wallets.get(position.symbol, pb.PerpetualWallet()))
            self._answer(message, "AP", (724, 0), *result, (715, day), *body)
            await peer.pace()

    def refuse(self, message: FixMessage, error: RefusalError) -> None:
        """Answer with a rejecting acknowledgement."""
        self._answer(message, "AO", (728, _INVALID), (729, _REJECTED), (58, error))

    def _answer(self, request: FixMessage, msg_type: str, *body: Field) -> None:
        ids = (721, new_report_id()), (710, request[710])
        self.peer.reply(request, msg_type, *ids, *holder(self.peer, request), *body)


def _report(position: pb.PerpetualPosition, wallet: pb.PerpetualWallet) -> list[Field]:
    long, _, short = position.qty.partition("-")
    is_isolated = position.mode == pb.MARGIN_MODE_ISOLATED
    text = pairs(
        position_side=position.position_side,
        leverage=position.leverage,
        margin_mode=_CODES[position.mode],
        liquidation_price=position.liquidation_price,
        initial_margin=position.initial_margin,
        maintenance_margin=position.maintenance_margin,
        adl_rank=position.adl_rank,
        adl_count=position.adl_count,
        wallet=wallet.balance,
        available=wallet.available,
        transferable=wallet.transferable,
    )
    return [
        *((55, position.symbol), (15, position.currency)),
        *((730, position.mark_price or 0), (731, 2), (734, position.entry_price or 0)),
        *((702, 1), (703, "TOT"), (704, long or 0), (705, short or 0)),
        *((753, 2), (707, "FMTM"), (708, position.unrealised), (707, "CASH")),
        (708, position.isolated_margin if is_isolated else wallet.balance or 0),
        (58, text),
    ]
