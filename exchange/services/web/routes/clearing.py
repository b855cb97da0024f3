"""The clearing service's methods, and statements as downloads."""

from __future__ import annotations

from typing import Literal

from aiohttp import web
from msgspec.structs import asdict

from exchange.api.v1 import clearing_service_pb2
from exchange.client.clearing_calls import Clearing
from exchange.services.runtime import Permission
from exchange.services.web.decoding import Name, Params
from exchange.services.web.gateway import Call
from exchange.services.web.http.grpc_routes import expose
from exchange.services.web.http.routing import route

for _method, _path, _rpc in (
    ("GET", "status", "GetClearingStatus"),
    ("GET", "verification", "VerifyClearing"),
    ("GET", "rules", "GetClearingRules"),
    ("GET", "obligations", "ListObligations"),
    ("GET", "trades", "ListClearedTrades"),
    ("GET", "balances", "ListSettledBalances"),
    ("GET", "entries", "ListClearingEntries"),
    ("GET", "exposures", "ListExposures"),
    ("GET", "actions", "ListCorporateActions"),
    ("GET", "entitlements", "ListEntitlements"),
    ("GET", "lots", "ListTaxLots"),
    ("GET", "performance", "GetPerformance"),
    ("GET", "accrued-interest", "GetAccruedInterest"),
    ("GET", "instructions", "ListSettlementInstructions"),
    ("POST", "reconciliations", "ReconcileFile"),
    ("POST", "depository-messages", "SubmitDepositoryMessage"),
    ("POST", "rules", "SetClearingRules"),
    ("POST", "settlements", "RunSettlement"),
    ("POST", "buy-ins", "BuyIn"),
    ("POST", "compensations", "CompensateFail"),
    ("POST", "collateral", "PostCollateral"),
    ("POST", "defaults", "DeclareDefault"),
    ("POST", "actions", "AnnounceCorporateAction"),
    ("POST", "action-cancellations", "CancelCorporateAction"),
    ("POST", "final-prices", "SetFinalPrice"),
    ("POST", "exercises", "ExerciseOption"),
    ("POST", "lot-selections", "SelectTaxLots"),
    ("POST", "retries", "RetryClearingCommands"),
):
    expose(_method, f"/clearing/{_path}", clearing_service_pb2, _rpc, service="clearing")


class StatementQuery(Params, frozen=True):
    """Which document. Dates are YYYY-MM-DD."""

    member: Name | None = None
    account: Name | None = None
    start_date: str = ""
    end_date: str = ""
    format: Literal["pdf", "csv"] = "pdf"
    confirmations: bool = False


@route("GET", "/clearing/statement", Permission.ACCOUNT_READ)
async def get_statement(call: Call, params: StatementQuery) -> web.Response:
    """Download an account statement or trade confirmations."""
    file = await Clearing(call.client).call("GetStatement", **asdict(params))
    headers = {"Content-Disposition": f'attachment; filename="{file.file_name}"'}
    return web.Response(body=file.content, content_type=file.media_type, headers=headers)
