"""ListOrders and GetPositions of one account: whole, page by page, and refused by name."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from exchange.api.v1 import admin_service_pb2 as admin
from exchange.api.v1 import order_service_pb2 as pb
from exchange.engine.port import Engine, OrderView
from exchange.engine.reference.engine import ReferenceEngine
from exchange.node_api.servicers.orders import order_queries, order_scan, position_scan
from tests.exchange.node_api.venue import M1, M2, OPERATOR, Venue, instrument, refused


async def listed(venue: Venue, metadata: Any, **fields: Any) -> list[str]:
    """cl_ord_ids of all pages."""
    request = pb.ListOrdersRequest(**fields)
    found: list[str] = []
    while True:
        page = await venue.orders.ListOrders(request, metadata=metadata)
        found += [row.cl_ord_id for row in page.orders]
        assert len(page.orders) <= (request.page_size or 100)
        if not page.next_page_token:
            return found
        request.page_token = page.next_page_token


@pytest.mark.parametrize("page_size", [1, 2, 3, 100])
async def test_an_account_lists_its_own_orders(venue: Venue, page_size: int) -> None:
    await venue.admin.CreateAccount(
        admin.CreateAccountRequest(request_id="a", member="m1", name="m1-2"), metadata=OPERATOR
    )
    for number in range(7):
        account = "m1-2" if number % 3 == 0 else "m1"
        await venue.submit(f"o{number}", "buy", 1, 10 + number % 2, account=account)
    await venue.submit("z", "sell", 1, 11, M2)  # fills o1, of m1
    mine = {"page_size": page_size}
    assert await listed(venue, M1, account="m1-2", **mine) == ["o0", "o3", "o6"]
    assert await listed(venue, M1, account="m1", **mine) == ["o1", "o2", "o4", "o5"]
    assert await listed(venue, M1, account="m1", live_only=True, **mine) == ["o2", "o4", "o5"]
    assert await listed(venue, OPERATOR, member="m1", account="m1-2", **mine) == ["o0", "o3", "o6"]
    held = await venue.orders.GetPositions(pb.GetPositionsRequest(account="m1"), metadata=M1)
    assert [(row.account, row.qty) for row in held.positions] == [("m1", 1)]
    none = await venue.orders.GetPositions(pb.GetPositionsRequest(account="m1-2"), metadata=M1)
    assert not none.positions


async def test_a_list_leaves_the_engine_to_the_market(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    """However many orders are passed over, the engine is asked for a few at a time."""
    asked: list[int] = []
    orders = ReferenceEngine.orders

    def counted(*args: Any, **fields: Any) -> list[OrderView]:
        found = orders(*args, **fields)
        asked[-1] += len(found)
        return found

    async def query(read: Callable[[Engine], object]) -> object:
        asked.append(0)
        return await ask(read)

    await venue.admin.CreateAccount(
        admin.CreateAccountRequest(request_id="a", member="m1", name="m1-2"), metadata=OPERATOR
    )
    for number in range(60):
        await venue.submit(f"o{number}", "buy", 1, 10, account="m1" if number % 40 else "m1-2")
    ask = venue.core.query
    monkeypatch.setattr(venue.core, "query", query)
    monkeypatch.setattr(ReferenceEngine, "orders", counted)
    for module in (order_scan, order_queries):
        monkeypatch.setattr(module, "SLICE", 4)
    monkeypatch.setattr(order_queries, "SLICES_MAX", 3)

    assert await listed(venue, M1, account="m1-2") == ["o0", "o40"]
    assert await listed(venue, M1) == [f"o{number}" for number in range(60)]
    assert max(asked) == 4


async def test_accounts_that_are_nobodys_are_refused(venue: Venue) -> None:
    async def reason(metadata: Any, **fields: Any) -> str:
        request = pb.ListOrdersRequest(**fields)
        return (await refused(venue.orders.ListOrders(request, metadata=metadata))).reason

    assert await reason(M1, account="x") == "UNKNOWN_ACCOUNT"
    assert await reason(M1, account="\N{GRINNING FACE}" * 1000) == "UNKNOWN_ACCOUNT"
    assert await reason(M1, account="m2") == "UNKNOWN_ACCOUNT"
    assert await reason(OPERATOR, account="m1") == "INVALID_FIELD"


async def test_positions_come_page_by_page(venue: Venue, monkeypatch: pytest.MonkeyPatch) -> None:
    """Every page size gives the whole, however few accounts hold anything."""
    for name in ("XYZ", "DEF"):
        created = admin.CreateInstrumentRequest(request_id=name, instrument=instrument(name))
        await venue.admin.CreateInstrument(created, metadata=OPERATOR)
        opened = admin.OpenSessionRequest(request_id=f"open-{name}", symbol=name)
        await venue.admin.OpenSession(opened, metadata=OPERATOR)
    for number in range(9):
        request = admin.CreateAccountRequest(
            request_id=f"a{number}", member="m1", name=f"m1-{number}"
        )
        await venue.admin.CreateAccount(request, metadata=OPERATOR)
    for number, symbol in enumerate(("ABC", "XYZ", "DEF")):
        for account in ("m1", "m1-4", "m1-8"):
            await venue.submit(
                f"{symbol}{account}", "buy", number + 1, 10, account=account, symbol=symbol
            )
        await venue.submit(f"{symbol}s", "sell", 3 * number + 3, 10, M2, symbol=symbol)

    async def held(metadata: Any, **fields: Any) -> list[tuple[str, str, int]]:
        request = pb.GetPositionsRequest(**fields)
        found: list[tuple[str, str, int]] = []
        while True:
            page = await venue.orders.GetPositions(request, metadata=metadata)
            assert len(page.positions) <= (request.page_size or 100)
            found += [(row.account, row.symbol, row.qty) for row in page.positions]
            if not page.next_page_token:
                return found
            request.page_token = page.next_page_token

    bought = [("ABC", 1), ("XYZ", 2), ("DEF", 3)]
    mine = [(account, *row) for account in ("m1", "m1-4", "m1-8") for row in bought]
    sold = [("m2", symbol, -3 * qty) for symbol, qty in bought]
    monkeypatch.setattr(position_scan, "SLICE", 2)
    for slices in (1, 2, 32):
        monkeypatch.setattr(position_scan, "SLICES_MAX", slices)
        for size in (1, 2, 3, 4, 0):
            assert await held(M1, page_size=size) == mine
            assert await held(M2, page_size=size) == sold
            assert await held(M1, account="m1-4", page_size=size) == mine[3:6]
            assert sorted(await held(OPERATOR, page_size=size)) == sorted(mine + sold)
    first = await venue.orders.GetPositions(pb.GetPositionsRequest(page_size=1), metadata=M1)
    other = pb.GetPositionsRequest(page_token=first.next_page_token)
    got = await refused(venue.orders.GetPositions(other, metadata=M2))
    assert got.reason == "INVALID_PAGE_TOKEN"
