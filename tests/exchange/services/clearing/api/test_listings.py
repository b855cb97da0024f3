"""Every filter and page of the listings that ClearingService reads from the books."""

from __future__ import annotations

import json
from decimal import Decimal

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import ClientFault
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.api import listings
from exchange.services.clearing.api.servicer import ClearingServicer
from exchange.services.clearing.books.records import (
    CorporateActionRecord,
    DefaultCase,
    HouseAccount,
    Incident,
    Leg,
    MemberCollateral,
    Obligation,
    WaterfallClaim,
)
from exchange.services.clearing.books.stored import json_text
from exchange.services.clearing.books.tables import CLOSED
from exchange.services.clearing.rules import Commission
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    ALICE,
    BOB,
    CAROL,
    CLIENT,
    STAFF,
    TODAY,
    XYZ,
    FakeVenue,
    as_member,
    refusal,
)

TUESDAY, WEDNESDAY = "2040-01-10", "2040-01-11"


@pytest.fixture
def venue():
    return FakeVenue(shards=2)


async def ask(venue, rpc, caller=STAFF, **values):
    request = getattr(pb, f"{rpc}Request")(**values)
    return await getattr(ClearingServicer(venue.keeper), rpc)(request, caller)


async def pages(venue, rpc, column, caller=STAFF, **values):
    """One column of each page, until there is no next one."""
    found, token = [], ""
    for _ in range(10):
        answer = await ask(venue, rpc, caller, page_token=token, **values)
        rows = getattr(answer, answer.DESCRIPTOR.fields[0].name)
        found.append([getattr(row, column) for row in rows])
        if not (token := answer.next_page_token):
            break
    return found


def add_obligations(venue):
    terms = [
        (ALICE, ABC, TUESDAY, {}),
        (BOB, ABC, TUESDAY, {"status": "failing"}),
        (CLIENT, XYZ, WEDNESDAY, {"status": "instructed", "is_external": True}),
        (BOB, XYZ, WEDNESDAY, {"status": "instructed", "is_external": True, "reason": "rejected"}),
        (ALICE, XYZ, TUESDAY, {"status": "failing", "is_external": True, "reason": "canceled"}),
        (CAROL, ABC, WEDNESDAY, {"is_external": True}),
        (CAROL, XYZ, WEDNESDAY, {"is_external": True}),
    ]
    for key, (account, instrument, date, values) in reversed(list(enumerate(terms, 1))):
        parts = {account: (key, -100 * key * ONE)}
        one = Obligation(key, account // 10, instrument, date, parts=parts, **values)
        venue.books.obligations.put(key, one)
        closed = Obligation(10 + key, one.member, instrument, date, "settled")
        venue.books.history.add(CLOSED, closed.id, one.member, instrument, date, json_text(closed))


@pytest.mark.parametrize(
    ("filters", "expected"),
    [
        ({}, [[1, 2, 3, 4, 5, 6, 7]]),
        ({"page_size": 3}, [[1, 2, 3], [4, 5, 6], [7]]),
        ({"page_size": 10_000, "member": "alice"}, [[1, 3, 5]]),
        ({"member": "alice", "account": "client"}, [[3]]),
        ({"symbol": "abc"}, [[1, 2, 6]]),
        ({"settlement_date": "10 Jan 2040"}, [[1, 2, 5]]),
        ({"status": "provisional"}, [[1, 6, 7]]),
        ({"status": "instructed"}, [[3]]),
        ({"status": "rejected"}, [[4, 5]]),
        ({"status": "failing"}, [[2, 5]]),
        ({"status": "closed", "page_size": 3}, [[11, 12, 13], [14, 15, 16], [17]]),
        ({"status": "closed", "member": "bob"}, [[12, 14]]),
        ({"status": "closed", "symbol": "ABC", "settlement_date": TUESDAY}, [[11, 12]]),
    ],
)
async def test_obligations_by_filter_and_page(venue, filters, expected):
    add_obligations(venue)
    assert await pages(venue, "ListObligations", "id", **filters) == expected


async def test_an_account_sees_its_part_of_an_open_obligation(venue):
    parts = {ALICE: (10, -1000 * ONE), CLIENT: (-3, 300 * ONE)}
    venue.books.obligations.put(1, Obligation(1, 1, ABC, TUESDAY, parts=parts))
    for account, expected in (("", "7"), ("client", "-3")):
        found = await pages(
            venue, "ListObligations", "net_qty", as_member("alice"), account=account
        )
        assert found == [[expected]]
    assert await pages(venue, "ListObligations", "id", as_member("bob")) == [[]]


@pytest.mark.parametrize(
    ("filters", "reason", "message"),
    [
        ({"page_size": 10_001}, "INVALID_FIELD", "page_size: 10001 is above 10,000"),
        ({"member": "bob"}, "NOT_YOURS", "a member can read only its own data"),
        (
            {"status": "closed", "account": "client"},
            "INVALID_FIELD",
            "account: closed obligations are kept per member; list the trades",
        ),
    ],
)
async def test_listings_that_are_refused(venue, filters, reason, message):
    with refusal(reason, message):
        await ask(venue, "ListObligations", as_member("alice"), **filters)


async def test_instructions_are_the_external_obligations_with_their_members_data(venue):
    add_obligations(venue)
    with pytest.raises(ClientFault, match="first run `exctl clearing configure depository="):
        await ask(venue, "ListSettlementInstructions")
    venue.configure(depository="external")
    found = await pages(venue, "ListSettlementInstructions", "id", page_size=3)
    assert found == [[3, 4, 5], [6, 7]]


async def test_trades_are_paged_by_their_place_in_the_books_not_by_id(venue):
    ids = [venue.add_trade(shard=number % 2) for number in range(7)]
    venue.add_trade(seller=CAROL)
    bob = as_member("bob")
    found = await pages(venue, "ListClearedTrades", "trade_id", bob, page_size=3)
    assert found == [ids[:3], ids[3:6], ids[6:]]
    found = await pages(venue, "ListClearedTrades", "trade_id", bob, page_size=4, newest_first=True)
    assert found == [ids[:2:-1], ids[2::-1]]


async def test_trades_by_account_and_period(venue):
    for date, buyer in ((TODAY, ALICE), (TUESDAY, CLIENT), (WEDNESDAY, CAROL)):
        venue.add_trade(date=date, buyer=buyer)
    for filters, expected in (
        ({"start_date": TUESDAY}, ["client", "bob", "carol", "bob"]),
        ({"start_date": TUESDAY, "end_date": TUESDAY}, ["client", "bob"]),
        ({"member": "alice"}, ["alice", "client"]),
        ({"member": "alice", "account": "client"}, ["client"]),
    ):
        assert await pages(venue, "ListClearedTrades", "account", **filters) == [expected]
    with refusal("INVALID_FIELD", f"end_date: {TODAY} is before the start, {TUESDAY}"):
        await ask(venue, "ListClearedTrades", start_date=TUESDAY, end_date=TODAY)


async def test_entries_are_the_movements_in_booking_order(venue):
    for amount in (1, 0, 2, 3, 4):
        venue.books.record("deposit", "wire", Leg(BOB, "USD", amount * ONE))
    found = await pages(venue, "ListClearingEntries", "amount", page_size=3)
    assert found == [["1", "2", "3"], ["4"]]


async def test_balances_are_split_into_settled_and_pending(venue):
    venue.books.settled.add((ALICE, "USD"), 5 * ONE)
    venue.books.settled.add((BOB, "USD"), ONE)
    venue.books.pending[ALICE, "USD"] -= 2 * ONE
    venue.books.pending[CLIENT, "#1"] += 4
    answer = await ask(venue, "ListSettledBalances", member="alice")
    assert [[value for _, value in row.ListFields()] for row in answer.balances] == [
        ["alice", "alice", "USD", "5", "-2", "3"],
        ["alice", "client", "ABC", "0", "4", "4"],
    ]
    found = await pages(venue, "ListSettledBalances", "account", page_size=2)
    assert found == [["alice", "client"], ["bob"]]


async def test_exposures_by_member_and_page(venue):
    for member in (3, 1, 2):
        venue.books.covers[member, "USD"] = MemberCollateral(margin=member * ONE)
    assert await pages(venue, "ListExposures", "collateral", page_size=2) == [["1", "2"], ["3"]]
    assert await pages(venue, "ListExposures", "member", as_member("bob")) == [["bob"]]


def add_dividend(venue, key, instrument=ABC, **values):
    dates = TODAY, TODAY, TUESDAY, WEDNESDAY
    action = CorporateActionRecord(key, "cash_dividend", instrument, "OLD", *dates, **values)
    venue.books.actions.put(key, action)


async def test_a_list_that_ends_with_a_full_page_has_no_further_token(venue):
    for key in range(6, 0, -1):
        add_dividend(venue, key)
    assert await pages(venue, "ListCorporateActions", "id", page_size=3) == [[1, 2, 3], [4, 5, 6]]


async def test_entitlements_show_claims_and_tax(venue):
    terms = {"amount": ONE // 8, "withholding_percent": "10", "claims": {ALICE: 30}}
    add_dividend(venue, 1, entitled={BOB: -101, ALICE: 101, CAROL: 0}, **terms)
    add_dividend(venue, 2, XYZ, amount=ONE, entitled={CLIENT: 2, CAROL: 3})
    same = {"action_id": 1, "symbol": "ABC", "currency": "USD", "pay_date": WEDNESDAY}
    answer = await ask(venue, "ListEntitlements", page_size=2)
    assert list(answer.entitlements) == [
        pb.Entitlement(
            member=name, account=name, qty=qty, claim_qty=claim, amount=amount, withheld=tax, **same
        )
        for name, qty, claim, amount, tax in (
            ("alice", "101", "30", "12.62", "1.26"),
            ("bob", "-101", "0", "-12.62", "0"),
        )
    ]
    found = await pages(venue, "ListEntitlements", "account", page_size=3)
    assert found == [["alice", "bob", "client"], ["carol"]]
    assert await pages(venue, "ListEntitlements", "amount", member="alice") == [["12.62", "2"]]


async def test_a_member_sees_only_its_own_commissions_and_tax_rates(venue):
    rates = dict.fromkeys(("alice", "alice/client", "bob"), Decimal(15))
    venue.configure(commissions=dict.fromkeys(("alice", "bob"), Commission()), withholding=rates)
    for caller, brokers, taxed in (
        (STAFF, ["alice", "bob"], list(rates)),
        (as_member("alice"), ["alice"], ["alice", "alice/client"]),
    ):
        rules = json.loads((await ask(venue, "GetClearingRules", caller)).rules_json)
        assert (list(rules["commissions"]), list(rules["withholding"])) == (brokers, taxed)


@pytest.mark.parametrize(
    ("values", "date", "amount"),
    [
        ({"symbol": "BND"}, WEDNESDAY, "28.67"),  # 1,000 at 6 % for 172 of 360 days
        ({"symbol": "BND", "qty": "6", "settlement_date": "18 Jan 2040"}, "2040-01-18", "179"),
        ({"trade_id": 1, "symbol": "ABC"}, "2040-01-13", "29"),
    ],
)
async def test_accrued_interest(venue, values, date, amount):
    venue.add_trade(venue.add_bond("BND"), settlement_date="2040-01-13")
    expected = pb.GetAccruedInterestResponse(settlement_date=date, amount=amount, currency="USD")
    assert await ask(venue, "GetAccruedInterest", **values) == expected


async def test_accrued_interest_needs_a_bond_or_a_known_trade(venue):
    with refusal("FAILED_PRECONDITION", "ABC has no bond terms"):
        await ask(venue, "GetAccruedInterest", symbol="ABC")
    with refusal("NOT_FOUND", "trade 7 is not in the books"):
        await ask(venue, "GetAccruedInterest", trade_id=7)


async def test_the_status_counts_open_work_and_lists_debts_and_house_balances(venue):
    books = venue.books
    add_obligations(venue)
    books.head.last_trade, books.head.last_trade_id = 4, 77
    books.command("close", "why")
    books.holds[BOB, "USD"], books.holds[BOB, "EUR"] = (5, 0), (5, 0)
    books.incidents["a"] = Incident("a", 1, TODAY, "", "", "", dict.fromkeys(range(4)))
    for account in (HouseAccount.ISSUERS, HouseAccount.CAPITAL, BOB):
        books.settled.add((account, "USD"), 2 * ONE)
    claim = WaterfallClaim("assessment", "USD", {0: ONE, 3: 2 * ONE})
    books.default_cases[2] = DefaultCase(claims=[claim])
    debt = {"defaulter": "bob", "layer": "assessment", "currency": "USD"}
    held = {"asset": "USD", "settled": "2", "pending": "0", "total": "2"}
    assert await ask(venue, "GetClearingStatus") == pb.GetClearingStatusResponse(
        business_date=TODAY,
        last_trade_id=77,
        open_obligations=7,
        fails=2,
        queued_commands=1 + 2 + 4,
        default_debts=[debt | {"amount": "1"}, debt | {"party": "carol", "amount": "2"}],
        house_balances=[held | {"account": "capital"}, held | {"account": "issuers"}],
    )


async def test_the_status_explains_refused_commands(venue):
    for count in (1, 5, 6):
        effect = venue.books.command("transfer", f"payment {count}")
        effect.error, effect.legs = "no", [Leg(CLIENT, "#1", -2)] * count
    retire = venue.books.command("retire", "expiry", instrument=XYZ)
    retire.error = "stale; state a reference price"
    five = ", ".join(["alice/client -2 ABC"] * 5)
    assert (await ask(venue, "GetClearingStatus")).refused_commands == [
        "payment 1: no (alice/client -2 ABC)",
        f"payment 5: no ({five})",
        f"payment 6: no ({five}, 1 more)",
        "expiry: stale; state it with `exctl clearing final-price XYZ PRICE`",
    ]


async def test_the_status_names_each_wait_once_and_a_standstill_first(venue, monkeypatch):
    books, east = venue.books, venue.shards[1]
    books.defaulted.update({1: ("close", 0), 2: ("close", 0), 3: ("done", 0)})
    books.default_cases[1] = DefaultCase()
    monkeypatch.setattr(listings, "customer_notes", lambda _, member: [f"unpaid of {member}"])
    assert (await ask(venue, "GetClearingStatus")).waits == ["unpaid of 1"]
    wait = "the close-out of {} waits, as shard east is down".format
    east.is_down, venue.keeper.outage = True, east.outage()
    books.price_waits["default", 2] = wait("bob")
    expected = [east.outage().message, wait("bob"), wait("alice"), "unpaid of 1"]
    assert (await ask(venue, "GetClearingStatus")).waits == expected
