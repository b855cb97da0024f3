"""Lists of instruments and accounts: pages of any size are the whole."""

from __future__ import annotations

from typing import Any

import pytest

from exchange.api.v1 import admin_service_pb2 as admin
from exchange.api.v1 import market_data_service_pb2 as market_data
from exchange.api.v1 import reference_data_service_pb2 as reference
from exchange.api.v1 import risk_service_pb2 as risk
from exchange.api.v1.common_pb2 import KILL_SCOPE_ACCOUNT, KILL_SCOPE_MARKET
from exchange.node_api.servicers.money import risk_servicer
from exchange.rpc.market_data import trading_status
from exchange.rpc.translate import admin as translate_admin
from exchange.rpc.translate.page_token import encode_page_token
from tests.exchange.node_api.venue import M1, OPERATOR, Venue, instrument, refused


async def pages(method: Any, request: Any, field: str, metadata: Any = ()) -> list[list[Any]]:
    """What each page holds."""
    found: list[list[Any]] = []
    while True:
        page = await method(request, metadata=metadata)
        found.append(list(getattr(page, field)))
        if not page.next_page_token:
            return found
        request.page_token = page.next_page_token


def sizes(found: list[list[Any]]) -> list[int]:
    return [len(page) for page in found]


async def test_pages_of_instruments_and_statuses_have_each_one_once(venue: Venue) -> None:
    names = ["ABC", "XYZ", "DEF", "GHI", "AAA"]
    for name in names[1:]:
        request = admin.CreateInstrumentRequest(request_id=name, instrument=instrument(name))
        await venue.admin.CreateInstrument(request, metadata=OPERATOR)
    for method, make, field in (
        (venue.reference.ListInstruments, reference.ListInstrumentsRequest, "instruments"),
        (venue.market_data.GetTradingStatus, market_data.GetTradingStatusRequest, "statuses"),
    ):
        for size, expected in ((0, [5]), (1, [1] * 5), (2, [2, 2, 1]), (5, [5])):
            found = await pages(method, make(page_size=size), field)
            assert sizes(found) == expected
            assert [row.symbol for page in found for row in page] == names
    named = market_data.GetTradingStatusRequest(symbols=["GHI", "ABC", "XYZ"], page_size=2)
    found = await pages(venue.market_data.GetTradingStatus, named, "statuses")
    assert [[row.symbol for row in page] for page in found] == [["ABC", "XYZ"], ["GHI"]]
    named.symbols.pop()
    got = await refused(venue.market_data.GetTradingStatus(named))
    assert got.reason == "INVALID_PAGE_TOKEN"


async def test_pages_of_portfolios_have_each_account_once_and_so_many_holdings(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    for number in range(4):
        account = admin.CreateAccountRequest(request_id=f"{number}", member="m1", name=f"a{number}")
        await venue.admin.CreateAccount(account, metadata=OPERATOR)
    names = ["m1", "a0", "a1", "a2", "a3"]
    for size, expected in ((0, [5]), (1, [1] * 5), (2, [2, 2, 1]), (5, [5])):
        request = risk.GetPortfolioRequest(page_size=size)
        found = await pages(venue.risk.GetPortfolio, request, "portfolios", M1)
        assert sizes(found) == expected
        assert [row.account for page in found for row in page] == names
    for number in (0, 2, 3):
        await venue.submit(f"o{number}", "buy", 1, 10, account=f"a{number}")
    monkeypatch.setattr(risk_servicer, "HOLDINGS_A_PAGE", 2)
    found = await pages(venue.risk.GetPortfolio, risk.GetPortfolioRequest(), "portfolios", M1)
    assert sizes(found) == [4, 1]


async def test_kill_switches(venue: Venue) -> None:
    targets = [admin.KillTarget(scope=KILL_SCOPE_MARKET)]
    for number in range(3):
        name = f"a{number}"
        account = admin.CreateAccountRequest(request_id=name, member="m1", name=name)
        await venue.admin.CreateAccount(account, metadata=OPERATOR)
        targets.append(admin.KillTarget(scope=KILL_SCOPE_ACCOUNT, member="m1", account=name))
    for target in reversed(targets):
        key = f"kill {target.account}"
        engaged = admin.EngageKillSwitchRequest(request_id=key, reason="test", target=target)
        await venue.admin.EngageKillSwitch(engaged, metadata=OPERATOR)
    listed = venue.admin.ListKillSwitches
    whole = await pages(listed, admin.ListKillSwitchesRequest(), "kill_switches", OPERATOR)
    assert sizes(whole) == [4]
    assert sorted(map(str, targets)) == sorted(str(row.target) for row in whole[0])
    for size, expected in ((1, [1] * 4), (3, [3, 1]), (4, [4])):
        request = admin.ListKillSwitchesRequest(page_size=size)
        found = await pages(listed, request, "kill_switches", OPERATOR)
        assert sizes(found) == expected
        assert [row for page in found for row in page] == whole[0]


async def test_risk_settings_are_one_list_over_all_pages(venue: Venue) -> None:
    for number in range(3):
        name, key = f"a{number}", {"request_id": f"{number}"}
        account = admin.CreateAccountRequest(member="m2", name=name, **key)
        await venue.admin.CreateAccount(account, metadata=OPERATOR)
        limits = risk.AccountLimits(max_position=number + 1)
        bounds = risk.SetAccountLimitsRequest(member="m2", account=name, limits=limits, **key)
        bounds.request_id = f"limits {number}"
        await venue.risk.SetAccountLimits(bounds, metadata=OPERATOR)
        fees = risk.FeeSchedule(tier=number, taker_ppm=number + 1)
        schedule = risk.SetFeeScheduleRequest(request_id=f"fee {number}", schedule=fees)
        await venue.risk.SetFeeSchedule(schedule, metadata=OPERATOR)
        row = risk.Restriction(member="m2", account=name, symbol="ABC" if number else "")
        restriction = risk.AddRestrictionRequest(
            request_id=f"row {number}", restriction=row, reason="test"
        )
        await venue.risk.AddRestriction(restriction, metadata=OPERATOR)
    await venue.risk.SetMemberLimits(
        risk.SetMemberLimitsRequest(
            request_id="rate", member="m1", limits=risk.MemberLimits(order_rate=5)
        ),
        metadata=OPERATOR,
    )
    await venue.risk.SetAverageDailyVolume(
        risk.SetAverageDailyVolumeRequest(request_id="adv", symbol="ABC", adv_qty=9),
        metadata=OPERATOR,
    )
    ask = venue.risk.GetRiskSettings
    whole = await ask(risk.GetRiskSettingsRequest(), metadata=OPERATOR)
    lists = ["account_limits", "member_limits", "fee_schedules", "volumes", "restrictions"]
    assert [len(getattr(whole, name)) for name in lists] == [3, 1, 3, 1, 3]
    assert not whole.next_page_token
    for size in range(1, 12):
        request = risk.GetRiskSettingsRequest(page_size=size)
        found: dict[str, list[Any]] = {name: [] for name in lists}
        while True:
            page = await ask(request, metadata=OPERATOR)
            assert sum(len(getattr(page, name)) for name in lists) <= size
            for name in lists:
                found[name] += getattr(page, name)
            if not page.next_page_token:
                break
            request.page_token = page.next_page_token
        assert found == {name: list(getattr(whole, name)) for name in lists}
    token = encode_page_token(1, "risk settings", name="no such list")
    got = await refused(ask(risk.GetRiskSettingsRequest(page_token=token), metadata=OPERATOR))
    assert got.reason == "INVALID_PAGE_TOKEN"


async def test_accounts_and_a_member_with_many(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(translate_admin, "ACCOUNTS_SHOWN", 2)
    for number in range(3):
        name = f"a{number}"
        account = admin.CreateAccountRequest(request_id=name, member="m1", name=name)
        await venue.admin.CreateAccount(account, metadata=OPERATOR)
    (members,) = await pages(
        venue.admin.ListMembers, admin.ListMembersRequest(), "members", OPERATOR
    )
    shown = [([row.name for row in member.accounts], member.account_count) for member in members]
    assert shown == [(["m1", "a0"], 4), (["m2"], 1)]
    for member, names in (("", ["m1", "m2", "a0", "a1", "a2"]), ("m1", ["m1", "a0", "a1", "a2"])):
        for size in (0, 1, 2, 4, 5):
            request = admin.ListAccountsRequest(member=member, page_size=size)
            both = (*OPERATOR, *M1)
            found = await pages(venue.admin.ListAccounts, request, "accounts", both)
            assert len(found) == -(-len(names) // (size or 100))
            assert [row.name for page in found for row in page] == names
    got = await refused(venue.admin.ListAccounts(admin.ListAccountsRequest(member="m9")))
    assert got.reason == "UNKNOWN_MEMBER"


async def test_a_stream_tells_many_statuses_in_several_messages(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(trading_status, "STATUSES_A_MESSAGE", 2)
    for name in ("XYZ", "DEF"):
        request = admin.CreateInstrumentRequest(request_id=name, instrument=instrument(name))
        await venue.admin.CreateInstrument(request, metadata=OPERATOR)
    stream = venue.market_data.SubscribeTradingStatus(market_data.SubscribeTradingStatusRequest())
    first, last = await stream.read(), await stream.read()
    assert [row.symbol for row in (*first.statuses, *last.statuses)] == ["ABC", "XYZ", "DEF"]
    assert (first.snapshot, first.continues, first.seq) == (True, True, last.seq)
    assert (last.snapshot, last.continues) == (True, False)
    await venue.admin.OpenSession(admin.OpenSessionRequest(request_id="all"), metadata=OPERATOR)
    change = await stream.read()
    assert (len(change.statuses), len(change.notices), change.continues) == (2, 2, False)
    halt = admin.HaltTradingRequest(request_id="halt", reason="test")
    await venue.admin.HaltTrading(halt, metadata=OPERATOR)
    first, last = await stream.read(), await stream.read()
    assert (len(first.statuses), len(last.statuses)) == (2, 1)
    assert (len(first.notices), len(last.notices)) == (0, 3)
    assert (first.snapshot, first.continues, last.continues) == (False, True, False)
