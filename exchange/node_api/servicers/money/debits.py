"""Log a cash debit, and explain a balance that does not cover it."""

from __future__ import annotations

from exchange.errors import ClientFault
from exchange.model.money.risk_command import AdjustCash
from exchange.model.reject import RejectReason
from exchange.model.store.shard_transfer import MoveFunds
from exchange.node_api.servicers.admin_submitter import Acknowledgement, AdminSubmitter
from exchange.rpc.ports import Core
from exchange.rpc.translate.risk import withdrawal_figures


async def answer_debit[A: Acknowledgement](
    core: Core, command: AdjustCash | MoveFunds, response: type[A]
) -> A:
    """Raises ClientFault, with the account's figures unless the engine names another cause."""
    try:
        return await AdminSubmitter(core).answer(command, response)
    except ClientFault as refused:
        is_short = refused.reason == RejectReason.INSUFFICIENT_BALANCE.name
        if not (is_short and refused.message.endswith(f"({command.currency})")):
            raise
        view = await core.query(lambda engine: engine.portfolio(command.account_id))
        figures = withdrawal_figures(view, command.currency, abs(command.amount))
        raise ClientFault(refused.reason, f"{refused.message}: {figures}") from refused
