"""What ClearingService checks, logs and adds around a request, with a fake bookkeeper."""

from __future__ import annotations

from functools import partial
from types import SimpleNamespace
from unittest.mock import ANY, call

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.client import UnavailableError
from exchange.errors import ClientFault
from exchange.model.store.namespaces import CLEARING_DUE
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.api import servicer
from exchange.services.clearing.books.records import CorporateActionRecord, Leg, Obligation
from exchange.services.clearing.books.tables import REQUESTS
from exchange.services.clearing.config import Config
from exchange.services.runtime.peers.parties import CCP, DEPOSITORY, VENUE, Parties, Party
from tests.exchange.services.clearing.rig import confirmation
from tests.exchange.services.clearing.service_fakes import (
    ABC,
    ALICE,
    BOB,
    PX,
    STAFF,
    TODAY,
    FakeVenue,
    as_member,
    refusal,
)

BY_ALICE = as_member("alice")
SPLIT = {"symbol": "abc", "kind": "split", "ratio": "2:1", "ex_date": "2040-02-01"}
UNCONFIRMED = (
    "the engine has not confirmed the ex-date yet. If clearing is down on that day, halt ABC "
    "yourself, or it trades on the old terms"
)


class Rig(FakeVenue):
    def __init__(self, patch, shards=1):
        super().__init__(shards)
        self.servicer, self.parties = servicer.ClearingServicer(self.keeper), Parties()
        self.answers |= {
            "keeper.submit": "done",
            "merger_warning": "",
            "load_parties": self.parties,
        }
        for name in ("merger_warning", "require_at_home", "preview", "load_parties"):
            patch.setattr(servicer, name, self.calls.stub(name))
        patch.setattr(servicer.fence, "prepare", self.calls.stub("prepare"))

    async def ask(self, rpc, caller=STAFF, **values):
        request = getattr(pb, f"{rpc}Request")(**values)
        return await getattr(self.servicer, rpc)(request, caller)

    async def do(self, rpc, caller=STAFF, **values):
        return await self.ask(rpc, caller, **{"request_id": "r"} | values)

    async def summarize(self, rpc, **values):
        return await self.servicer.summarize(getattr(pb, f"{rpc}Request")(**values))

    def make_it_a_retry(self):
        """The log has the outcome of request "r" by staff, and the books have yet to read it."""
        self.keeper.unread.append(partial(self.books.history.add, REQUESTS, scoped(), "", "", ""))

    def submitted(self):
        return [one.args[0] for one in self.calls.take("keeper.submit")]


@pytest.fixture
def rig(monkeypatch):
    return Rig(monkeypatch)


def scoped(request_id="r", caller=STAFF):
    return servicer.scoped_id(SimpleNamespace(request_id=request_id), caller)


async def test_a_read_needs_current_books_unless_they_stand_still(rig):
    rig.keeper.unread.append(partial(setattr, rig.books.head, "last_trade", 4))
    assert (await rig.ask("GetClearingStatus")).last_trade_id == 4
    rig.answers["keeper.sync"] = rig.home.outage()
    with pytest.raises(UnavailableError):
        await rig.ask("GetClearingStatus")
    rig.keeper.outage = rig.home.outage()
    assert (await rig.ask("GetClearingStatus")).last_trade_id == 4


async def test_a_request_is_logged_with_its_callers_id_and_known_fields_and_audited(rig):
    known = pb.RunSettlementRequest(request_id="r", through_date=TODAY).SerializeToString()
    request = pb.RunSettlementRequest.FromString(known + b"\xf8\x07\x01")  # field 127
    assert await rig.servicer.RunSettlement(request, STAFF) == pb.RunSettlementResponse(
        summary="done"
    )
    details = f'request_id: "{scoped()}" through_date: "{TODAY}"'
    assert rig.calls.take() == [
        call.keeper.submit(pb.RunSettlementRequest(request_id=scoped(), through_date=TODAY)),
        call.ctx.audit("action", STAFF.principal, "RunSettlement", details),
    ]
    assert len({scoped(), scoped("s"), scoped(caller=BY_ALICE)}) == 3
    with refusal("INVALID_FIELD", "request_id: is required; use a new UUID"):
        await rig.ask("RunSettlement")


async def test_only_a_sandbox_advances_its_date_and_the_engines_then_learn_of_it(rig):
    with pytest.raises(ClientFault, match="only a sandbox may advance it"):
        await rig.do("AdvanceBusinessDate")
    rig.ctx.config = Config(sandbox=True)
    await rig.do("AdvanceBusinessDate")
    assert rig.calls.take_names() == ["keeper.submit", "ctx.audit", "keeper.acted"]


async def test_the_engine_learns_the_payoffs_before_a_final_price_is_logged(rig):
    rig.books.note_rules(0, 12)
    rig.keeper.unread.append(partial(rig.add_call, "C", 95))
    await rig.do("SetFinalPrice", symbol="C", price="99")
    assert rig.calls.take("put_record", "submit", "acted") == [
        call.home.put_record(CLEARING_DUE, "payoff 3", b"%d" % (4 * PX)),
        call.keeper.submit(ANY),
        call.keeper.acted(),
    ]


async def test_the_retry_of_a_final_price_is_not_checked_again(rig):
    rig.make_it_a_retry()
    assert (await rig.do("SetFinalPrice", symbol="EXPIRED", price="99")).summary == "done"


@pytest.mark.parametrize(
    ("merger", "unconfirmed", "rounds", "warnings"),
    [
        ("", [False, False], 1, []),
        ("", [True, False], 2, []),
        ("options close", [True, True], 2, ["options close", UNCONFIRMED]),
    ],
)
async def test_an_announcement_collects_its_warnings(
    rig, monkeypatch, *, merger, unconfirmed, rounds, warnings
):
    states = iter(unconfirmed)
    monkeypatch.setattr(servicer.ex_date_holds, "is_unconfirmed", lambda *_, **__: next(states))
    rig.answers["merger_warning"] = merger
    answer = await rig.do("AnnounceCorporateAction", action=SPLIT)
    assert answer.summary == "; warning: ".join(["done", *warnings])
    assert (answer.warning, len(rig.calls.of("acted"))) == ("; ".join(warnings), rounds)


async def test_the_retry_of_an_announcement_gets_the_stored_warning(rig):
    rig.make_it_a_retry()
    rig.answers |= {"keeper.submit": "action 1; warning: a holiday", "merger_warning": "new"}
    assert (await rig.do("AnnounceCorporateAction", action=SPLIT)).warning == "a holiday"


def previewed(**values):
    return SimpleNamespace(answer=pb.PreviewDefaultResponse(summary="carol pays", **values))


async def test_a_default_is_fenced_before_it_is_logged_and_each_note_appears_once(rig):
    found = previewed(notes=[servicer.NO_LOSS, "it waits", "a note"])
    rig.answers |= {"preview": found, "keeper.submit": "it waits"}
    answer = await rig.do("DeclareDefault", member="bob", successor="carol")
    assert answer == pb.DeclareDefaultResponse(summary="it waits. Note: a note")
    logged = pb.ClearingDefault(request_id=scoped(), member="bob", successor="carol")
    assert rig.calls.take("prepare", "submit") == [
        call.prepare(rig.keeper, logged, found),
        call.keeper.submit(logged),
    ]


async def test_a_default_that_the_successor_cannot_afford_is_refused_unless_it_is_a_retry(rig):
    rig.answers["preview"] = previewed(shortfall="carol lacks 5 USD")
    with refusal("FAILED_PRECONDITION", "bob was not stopped, as carol lacks 5 USD"):
        await rig.do("DeclareDefault", member="bob")
    assert (rig.submitted(), rig.keeper.changed.is_set()) == ([], True)
    rig.make_it_a_retry()
    assert (await rig.do("DeclareDefault", member="bob")).summary == "done"


async def test_the_approver_of_a_default_or_merger_reads_its_consequences(rig):
    rig.answers |= {"preview": previewed(), "merger_warning": "options close"}
    assert await rig.summarize("DeclareDefault", member="bob") == "carol pays"
    merger = {"symbol": "ABC", "new_symbol": "XYZ", "ratio": "2:1", "ex_date": TODAY}
    for amount, cash in (("", ""), ("5", " and 5 in cash")):
        summary = await rig.summarize("AnnounceCorporateAction", action=merger | {"amount": amount})
        assert summary == f"Merge ABC into XYZ at 2:1{cash}, ex {TODAY}. Warning: options close."


async def test_the_approver_reads_what_an_id_names(rig, monkeypatch):
    terms = {"amount": 5 * ONE, "ratio": (1, 2), "new_symbol": "XYZ"}
    action = CorporateActionRecord(4, "spin_off", ABC, "ABC", "", "2040-02-01", "", "", **terms)
    rig.keeper.unread.append(partial(rig.books.actions.put, 4, action))
    assert await rig.summarize("CancelCorporateAction", action_id=4) == (
        "Cancel corporate action 4, the spin off on ABC (5 and 1:2 and XYZ), ex 2040-02-01."
    )
    assert await rig.summarize("AnnounceCorporateAction", action=SPLIT) == ""
    with refusal("NOT_FOUND", "there is no corporate action 5"):
        await rig.summarize("CancelCorporateAction", action_id=5)
    monkeypatch.setattr(servicer, "check", lambda *_: None)
    rig.books.obligations[7] = Obligation(7, 2, ABC, TODAY, parts={BOB: (-10, 0)})
    what = "the failing obligation 7 of bob, 10 ABC, at"
    assert await rig.summarize("BuyIn", obligation_id=7, seller="carol", price="101") == (
        f"Buy in {what} 101 from carol."
    )
    assert await rig.summarize("CompensateFail", obligation_id=7) == (
        f"Settle in cash {what} the price that the rules give."
    )


async def test_a_depositorys_file_is_parsed_before_it_waits_for_approval(rig):
    assert await rig.summarize("SubmitDepositoryMessage", content=confirmation(1, 1, -1)) == ""
    with pytest.raises(ClientFault, match="content"):
        await rig.summarize("SubmitDepositoryMessage", content=b"<Document/>")


async def test_each_message_of_a_file_has_its_own_request_id(rig):
    content = b"".join(confirmation(number, 1, -1) for number in (1, 2, 3))
    assert (await rig.do("SubmitDepositoryMessage", content=content)).summary == "done; done; done"
    assert [one.request_id for one in rig.submitted()] == list(map(scoped, ("r", "r/2", "r/3")))
    with pytest.raises(ClientFault, match="0 applied, 3 refused: message 1: request_id: is"):
        await rig.ask("SubmitDepositoryMessage", content=content)


@pytest.mark.parametrize(("count", "more"), [(1, ""), (10, ""), (11, "; ...")])
async def test_refused_messages_do_not_hold_up_the_others(rig, count, more):
    def submit(advice):
        if advice.obligation_id <= count:
            raise ClientFault("NOT_FOUND", "unknown")
        return "done"

    rig.answers["keeper.submit"] = submit
    content = b"".join(confirmation(number, 1, -1) for number in range(1, count + 2))
    shown = "; ".join(f"message {number}: unknown" for number in range(1, min(count, 10) + 1))
    with refusal("FAILED_PRECONDITION", f"1 applied, {count} refused: {shown}{more}"):
        await rig.do("SubmitDepositoryMessage", content=content)
    with refusal("NOT_FOUND", "unknown"):
        await rig.do("SubmitDepositoryMessage", content=confirmation(1, 1, -1))


def confirmation_for(account, number=1):
    element = f"<SfkpgAcct><Id>{account}</Id></SfkpgAcct></QtyAndAcctDtls>"
    return confirmation(number, 1, -1).replace(b"</QtyAndAcctDtls>", element.encode())


@pytest.mark.parametrize(
    ("known", "stated", "number", "logged"),
    [("A-1", "A-1", 1, ""), ("A-1", "bob", 1, ""), ("A-1", "A-2", 2, ""), ("", "A-2", 1, "A-2")],
)
async def test_a_safekeeping_account_is_logged_only_for_the_books_to_refuse(
    rig, known, stated, number, logged
):
    rig.keeper.unread.append(partial(rig.books.obligations.put, 1, Obligation(1, 2, ABC, TODAY)))
    rig.parties["bob"] = Party(party="bob", safekeeping_account=known)
    await rig.do("SubmitDepositoryMessage", content=confirmation_for(stated, number))
    assert rig.calls.of("load_parties") == [call.load_parties(rig.ctx, [CCP, DEPOSITORY, "bob"])]
    assert [one.safekeeping_account for one in rig.submitted()] == [logged]


async def test_a_confirmation_for_another_safekeeping_account_is_refused(rig):
    rig.books.obligations[1] = Obligation(1, 2, ABC, TODAY)
    rig.parties["bob"] = Party(party="bob", safekeeping_account="A-1")
    with refusal("INVALID_FIELD", "SfkpgAcct: 'A-2', but instruction 1 expects A-1"):
        await rig.do("SubmitDepositoryMessage", content=confirmation_for("A-2"))


@pytest.mark.parametrize(
    ("member", "amount", "is_retry", "is_checked"),
    [
        ("bob", "0.000000000000000001", False, True),
        ("bob", "0", False, False),
        ("bob", "5", True, False),
        ("", "5", False, False),
    ],
)
async def test_only_a_members_new_deposit_of_collateral_must_be_withdrawable(
    rig, member, amount, is_retry, is_checked
):
    if is_retry:
        rig.make_it_a_retry()
    await rig.do("PostCollateral", member=member, currency="usd", amount=amount)
    check = call.require_at_home(rig.ctx, member, "USD", amount)
    assert rig.calls.take("require_at_home") == [check] * is_checked


@pytest.mark.parametrize("rpc", ["ExerciseOption", "SelectTaxLots", "SetReportingCurrency"])
async def test_a_member_acts_only_for_itself(rig, rpc):
    for member in ("", "alice"):
        await rig.do(rpc, BY_ALICE, member=member)
    with refusal("NOT_YOURS", "a member can act only for itself; leave `member` empty"):
        await rig.do(rpc, BY_ALICE, member="bob")
    assert [one.member for one in rig.submitted()] == ["alice", "alice"]


@pytest.mark.parametrize(
    ("shards", "reason", "message"),
    [
        (1, "INSUFFICIENT_CASH", "no"),
        (2, "NOT_FOUND", "no"),
        (
            2,
            "INSUFFICIENT_MARGIN",
            "no; only the funds on shard east count, so transfer them there first",
        ),
    ],
)
async def test_a_refused_exercise_says_where_the_funds_must_be(
    monkeypatch, shards, reason, message
):
    rig = Rig(monkeypatch, shards)
    rig.answers["keeper.submit"] = ClientFault(reason, "no")
    with refusal(reason, message):
        await rig.do("ExerciseOption", BY_ALICE, symbol="xyz")


async def test_a_comparison_needs_every_shard(monkeypatch):
    rig = Rig(monkeypatch, shards=2)
    rig.answers["keeper.verify"] = pb.VerifyClearingResponse(seq=5)
    assert (await rig.ask("VerifyClearing")).seq == 5
    rig.shards[1].is_down = True
    with refusal("FAILED_PRECONDITION", f"cannot compare: {rig.shards[1].outage().message}"):
        await rig.ask("VerifyClearing")


async def test_lots_are_listed_and_selected_from_the_callers_first_account(rig):
    for _ in range(4):
        rig.add_trade()
    sale = rig.add_trade(buyer=BOB, seller=ALICE)
    first = await rig.ask("ListTaxLots", BY_ALICE, page_size=2)
    rest = await rig.ask("ListTaxLots", BY_ALICE, page_token=first.next_page_token)
    closed = await rig.ask("ListTaxLots", member="alice", closed=True)
    found = [[lot.lot_id for lot in one.lots] for one in (first, rest, closed)]
    assert found == [["T2", "T3"], ["T4"], ["T1"]]
    await rig.do("SelectTaxLots", BY_ALICE, trade_id=sale, lot_ids=["t4"])
    assert rig.submitted()[0].lot_ids == ["T4"]
    with refusal("INVALID_FIELD", "lot_ids: trade 5 cannot close lot 'T8'"):
        await rig.do("SelectTaxLots", BY_ALICE, trade_id=sale, lot_ids=["T9", "T1", "T8"])


async def test_a_report_is_about_the_callers_member_unless_another_is_named(rig):
    rig.books.reporting_currencies[ALICE] = "EUR"
    both = STAFF._replace(principal=STAFF.principal._replace(member="alice"))
    assert (await rig.ask("GetPerformance", both)).reporting_currency == "EUR"
    assert (await rig.ask("GetPerformance", both, member="bob")).reporting_currency == ""
    name = (await rig.ask("GetStatement", both, format="csv")).file_name
    assert name == f"statement-alice-alice-{TODAY}.csv"
    with refusal("INVALID_FIELD", "member: name the member whose account to report"):
        await rig.ask("GetPerformance")


@pytest.mark.parametrize(
    ("values", "name", "holder"),
    [
        ({}, "statement-alice-alice", "alice"),
        (
            {"account": "client", "confirmations": True},
            "confirmations-alice-client",
            "alice/client",
        ),
    ],
)
async def test_a_csv_document_is_named_after_its_account(rig, monkeypatch, values, name, holder):
    reports = []

    def tabulate(report, *_):
        reports.append(report)
        return {}

    def begin(*_, is_statement):
        return SimpleNamespace(end=TODAY, is_statement=is_statement)

    monkeypatch.setattr(servicer, "AccountReport", begin)
    monkeypatch.setattr(servicer.statements, "tabulate", tabulate)
    answer = await rig.ask("GetStatement", BY_ALICE, format="csv", **values)
    assert (answer.file_name, answer.media_type) == (f"{name}-{TODAY}.csv", "text/csv")
    assert [one.is_statement for one in reports] == [not values]
    assert rig.calls.of("load_parties") == [call.load_parties(rig.ctx, [VENUE, "alice", holder])]


@pytest.mark.parametrize(
    ("named", "missing", "warnings"),
    [
        ([VENUE, "alice"], "", []),
        (["alice"], "", ["house:venue has no name; use `exctl party set`"]),
        (
            [VENUE],
            "abcdefghijk",
            [
                "alice has no name; use `exctl party set`",
                "no font has a b c d e f g h i j; install one, or set clearing.font_dirs",
            ],
        ),
    ],
)
async def test_a_pdf_warns_of_missing_names_and_glyphs(rig, monkeypatch, named, missing, warnings):
    rig.parties.update({party: Party(party=party, name="Ltd") for party in named})
    monkeypatch.setattr(servicer.pdf, "render", lambda *_: (b"%PDF", list(missing)))
    assert await rig.ask("GetStatement", BY_ALICE) == pb.GetStatementResponse(
        file_name=f"statement-alice-alice-{TODAY}.pdf",
        media_type="application/pdf",
        content=b"%PDF",
        warnings=warnings,
    )


async def test_an_uploaded_file_is_compared_with_what_its_sender_may_list(rig, monkeypatch):
    monkeypatch.setattr(servicer, "BREAKS_MAX", 2)
    for account, asset in ((ALICE, "USD"), (ALICE, "EUR"), (ALICE, "JPY"), (BOB, "CHF")):
        rig.books.record("deposit", "", Leg(account, asset, 5 * ONE))
    content = b"asset;total;pending\nUSD;5,5;\n"
    assert await rig.ask(
        "ReconcileFile", BY_ALICE, content=content, decimal_mark=","
    ) == pb.ReconcileFileResponse(
        breaks=[
            {"item": "USD", "field": "total", "ours": "5", "theirs": "5.5"},
            {"item": "EUR", "field": "row", "ours": "present", "theirs": "missing"},
        ],
        warnings=["column pending is empty, so it is not compared"],
    )
    with refusal("INVALID_FIELD", "decimal_mark: ';' must be . or ,"):
        await rig.ask("ReconcileFile", content=content, decimal_mark=";")
    problem = "content: needs rows with symbol and net_qty, with trade_id, or with asset"
    with refusal("INVALID_FIELD", problem):
        await rig.ask("ReconcileFile", content=b"symbol\nABC\n")
