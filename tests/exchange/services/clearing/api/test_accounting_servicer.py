"""What AccountingService brings up to date and checks before it answers or logs."""

from __future__ import annotations

from contextlib import nullcontext
from functools import partial
from types import SimpleNamespace
from unittest.mock import ANY, call

import pytest

from exchange.api.v1 import accounting_service_pb2 as pb
from exchange.model.store.namespaces import CLEARING_REQUESTS, OWN_ACCOUNTS
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.api import accounting_servicer
from exchange.services.clearing.api.servicer import scoped_id
from exchange.services.clearing.books.tables import REQUESTS
from tests.exchange.services.clearing.service_fakes import (
    BOB,
    STAFF,
    TODAY,
    FakeVenue,
    refusal,
)

MOVE = {"source": "bob", "target": "capital", "asset": "usd", "amount": "5", "reason": "a gift"}


class Rig(FakeVenue):
    def __init__(self, patch):
        super().__init__(shards=2)
        self.servicer = accounting_servicer.AccountingServicer(self.keeper)
        self.answers |= {"keeper.submit": "moved", "withdrawable": 5 * ONE}
        self.keeper.engines = lambda: nullcontext({0: ["a"], 1: ["b"]})
        patch.setattr(accounting_servicer, "margin_pools", list)
        patch.setattr(accounting_servicer, "withdrawable", self.calls.stub("withdrawable"))
        for module, names in {
            accounting_servicer.reports: "house_accounts balance_sheet journal",
            accounting_servicer.moves: "require_funds",
            accounting_servicer.solvency: "read_custody",
        }.items():
            for name in names.split():
                patch.setattr(module, name, partial(self.calls.note, name))

    async def ask(self, rpc, **values):
        return await getattr(self.servicer, rpc)(getattr(pb, f"{rpc}Request")(**values), STAFF)


@pytest.fixture
def rig(monkeypatch):
    return Rig(monkeypatch)


@pytest.mark.parametrize(
    ("rpc", "field", "report", "valuation"),
    [
        ("ListHouseAccounts", "date", "house_accounts", []),
        ("ListJournalLines", "end_date", "journal", []),
        ("GetBalanceSheet", "date", "balance_sheet", ["home.sync", "read_custody"]),
    ],
)
async def test_only_a_report_of_today_needs_every_shard(rig, rpc, field, report, valuation):
    rig.answers[report] = "the report"
    assert await rig.ask(rpc, **{field: TODAY}) == "the report"
    assert rig.calls.take_names() == ["keeper.sync", "keeper.open_ledger", *valuation, report]
    rig.shards[1].is_down = True
    assert await rig.ask(rpc, **{field: "yesterday"}) == "the report"
    assert rig.calls.take_names() == ["keeper.sync", report]
    problem = f"today's ledger is incomplete: {rig.shards[1].outage().message}"
    with refusal("FAILED_PRECONDITION", problem):
        await rig.ask(rpc)


@pytest.mark.parametrize(("liquidating", "pools"), [([0, 0], None), ([0, 1], ["a", "b"])])
async def test_the_engines_pools_are_read_only_during_a_liquidation(rig, liquidating, pools):
    rig.market.perpetuals[3] = 0
    rig.answers["client.perpetuals"] = [SimpleNamespace(liquidating_pools=n) for n in liquidating]
    rig.answers["balance_sheet"] = lambda _, pools, **__: pools and list(pools)
    assert await rig.ask("GetBalanceSheet", asset=" usd") == pools
    assert rig.calls.of("read_custody") == [call.read_custody(rig.ctx.records, "USD")]


async def test_a_move_is_logged_only_if_no_other_was_since_its_check(rig):
    versions = iter([7, 8])
    rig.answers["home.sync"] = lambda: rig.home.store(
        CLEARING_REQUESTS, "MoveHouseFundsRequest", b"", next(versions)
    )
    request = pb.MoveHouseFundsRequest(request_id="r", **MOVE)
    logged = pb.MoveHouseFundsRequest(request_id=scoped_id(request, STAFF), **MOVE)
    request.MergeFromString(b"\xf8\x07\x01")  # field 127
    assert (await rig.servicer.MoveHouseFunds(request, STAFF)).summary == "moved"
    assert rig.calls.take("open_ledger", "require_funds", "withdrawable", "submit", "audit") == [
        call.keeper.open_ledger(),
        call.require_funds(rig.books, move=ANY, custody=None, pools=None),
        call.withdrawable(rig.ctx, {"member": "bob", "account": "bob"}, "USD"),
        call.keeper.submit(logged, expected_version=7),
        call.ctx.audit("action", STAFF.principal, "MoveHouseFunds", ANY),
    ]


async def test_a_move_from_an_account_must_be_withdrawable_unless_it_is_a_retry(rig):
    rig.answers["withdrawable"] = 4 * ONE
    request = pb.MoveHouseFundsRequest(request_id="r", **MOVE)
    problem = "cannot move 5 USD from bob/bob to house:capital: 4 is withdrawable"
    with refusal("FAILED_PRECONDITION", problem):
        await rig.ask("MoveHouseFunds", request_id="r", **MOVE)
    outcome = scoped_id(request, STAFF), "", "", "moved"
    rig.keeper.unread.append(partial(rig.books.history.add, REQUESTS, *outcome))
    assert (await rig.ask("MoveHouseFunds", request_id="r", **MOVE)).summary == "moved"


async def test_the_approver_reads_the_move_or_the_accounts_holdings(rig):
    rig.keeper.unread.append(partial(rig.books.settled.add, (BOB, "USD"), 3 * ONE))
    summary = await rig.servicer.summarize(pb.SetOwnAccountRequest(owner="bob"))
    assert summary == "Count bob/bob, which holds 3 USD, as the venue's own."
    summary = await rig.servicer.summarize(pb.MoveHouseFundsRequest(**MOVE | {"source": "fees"}))
    assert summary == "Move 5 USD from house:fees to house:capital. Reason: a gift"
    assert rig.calls.of("withdrawable") == []


async def test_an_own_account_is_a_record_that_is_removed_only_if_it_exists(rig):
    answer = await rig.ask("SetOwnAccount", owner="bob")
    assert answer.summary == "the ledger counts bob/bob, which holds nothing, as the venue's own"
    assert rig.calls.take("keeper.sync", "_record", "audit") == [
        call.keeper.sync(),
        call.client.put_record(OWN_ACCOUNTS, str(BOB), b""),
        call.ctx.audit("action", STAFF.principal, "SetOwnAccount", 'owner: "bob"'),
    ]
    for _ in range(2):
        answer = await rig.ask("SetOwnAccount", owner="bob", remove=True)
    assert answer.summary == "the ledger counts bob/bob, which holds nothing, as a customer's"
    assert rig.calls.of("_record") == [call.client.delete_record(OWN_ACCOUNTS, str(BOB))]
    assert rig.calls.of("audit")[0].args[3] == 'owner: "bob" remove: true'


async def test_a_customers_account_stays_a_customers_and_an_insurance_fund_the_venues(rig):
    rig.books.general.set_fund(3, BOB)
    problem = "alice/client is an independent account, so its money is a customer's"
    with refusal("FAILED_PRECONDITION", problem):
        await rig.ask("SetOwnAccount", owner="alice/client")
    problem = "bob/bob is the venue's while a perpetual names it as its fund"
    with refusal("FAILED_PRECONDITION", problem):
        await rig.ask("SetOwnAccount", owner="bob", remove=True)
    await rig.ask("SetOwnAccount", owner="alice/client", remove=True)
    await rig.ask("SetOwnAccount", owner="bob")
    assert rig.home.stored(OWN_ACCOUNTS) == {str(BOB): b""}
