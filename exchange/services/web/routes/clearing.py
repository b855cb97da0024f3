"""Clearing statements as downloads."""

from __future__ import annotations

from typing import Literal

from aiohttp import web
from msgspec.structs import asdict

from exchange.client.clearing_calls import Clearing
from exchange.services.runtime import Permission
from exchange.services.web.decoding import Name, Params
from exchange.services.web.gateway import Call
from exchange.services.web.http.routing import route

STATEMENT_S = 60.0


class StatementQuery(Params, frozen=True):
    """A request for an account's statement or confirmations. Dates are YYYY-MM-DD."""

    member: Name | None = None
    account: Name | None = None
    start_date: str = ""
    end_date: str = ""
    format: Literal["pdf", "csv"] = "pdf"
    confirmations: bool = False


@route("GET", "/clearing/statement", Permission.ACCOUNT_READ)
async def get_statement(call: Call, params: StatementQuery) -> web.Response:
    """Download an account statement or trade confirmations."""
    client = call.client.for_gateway(STATEMENT_S)
    file = await Clearing(client).call("GetStatement", **asdict(params))
    headers = {"Content-Disposition": f'attachment; filename="{file.file_name}"'}
    return web.Response(body=file.content, content_type=file.media_type, headers=headers)
