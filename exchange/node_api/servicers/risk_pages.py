"""What the lists of margin terms, marks, matching rules and account rows share."""

from __future__ import annotations

from bisect import bisect_right
from typing import Any

from exchange.engine.risk_views import InstrumentRiskView
from exchange.errors import invalid
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import InstrumentStatus
from exchange.model.market.instrument import Instrument
from exchange.rpc.access.principal import EVERY_MEMBER, readable_member_id
from exchange.rpc.call import Call
from exchange.rpc.ports import Core
from exchange.rpc.translate.field_checks import LISTED_MAX
from exchange.rpc.translate.named import named_account, named_instrument
from exchange.rpc.translate.page_token import decode_page_token, encode_page_token, page_size


def listed_page(directory: Directory, request: Any) -> tuple[list[Instrument], str]:
    """A page of the request's `symbols`, or of all active instruments, and the next token."""
    size, symbols = page_size(request.page_size), request.symbols
    if len(symbols) > LISTED_MAX:
        raise invalid("symbols", f"{len(symbols)} names, at most {LISTED_MAX} are allowed")
    after = decode_page_token(request.page_token, *symbols)
    named = [named_instrument(directory, symbol, "symbols") for symbol in set(symbols)]
    listed = sorted(named or directory.instruments(), key=_number)
    rest = listed[bisect_right(listed, after, key=_number) :]
    page = [one for one in rest[:size] if named or one.status == InstrumentStatus.ACTIVE]
    token = encode_page_token(_number(rest[size - 1]), *symbols) if len(rest) > size else ""
    return page, token


async def instrument_page(
    core: Core, request: Any
) -> tuple[list[tuple[Instrument, InstrumentRiskView]], str]:
    """As `listed_page`, with the engine's view of each instrument."""
    page, token = listed_page(core.directory, request)
    views = await core.query(lambda engine: [engine.instrument_risk(_number(x)) for x in page])
    return [(one, view) for one, view in zip(page, views, strict=True) if view], token


def readable(request: Any, call: Call, directory: Directory) -> tuple[int, int]:
    """The ids of the request's `member` and `account`, which the caller may read; 0 = all."""
    member_id = readable_member_id(call.principal, request.member, directory)
    if not request.account:
        return member_id, 0
    if member_id == EVERY_MEMBER:
        raise invalid("member", "an operator names the owner of the account")
    return member_id, named_account(directory, member_id, request.account).account_id


def _number(instrument: Instrument) -> int:
    return instrument.instrument_id
