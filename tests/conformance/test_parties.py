"""Documents with party data, as judged by the ISO 20022 schemas and Poppler."""

from __future__ import annotations

import re

import pytest
from lxml import etree

from exchange.api.v1.party_service_pb2 import (
    ErasePartyRequest,
    ListPartiesRequest,
    Party,
    SetPartiesRequest,
)
from exchange.client import Terms
from exchange.model.enums import OrderFlag
from exchange.model.store.namespaces import CLEARING_REQUESTS as NAMESPACE
from exchange.services.runtime.peers.parties import load_parties
from tests.conformance.judges import public_data
from tests.conformance.postgres import postgres
from tests.conformance.test_clearing import pdf_text
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.clearing.accounts.test_statements import LATER, two_periods
from tests.exchange.services.clearing.rig import confirmation, january, open_desk
from tests.exchange.services.clearing.settlement.test_depository import RPC, with_details
from tests.exchange.services.reporting.test_regulatory import CONFIG
from tests.exchange.services.reporting.test_reports import ALICE, BOB, CLIENT
from tests.shard_rig import sharded
from tests.waiting import eventually

pytestmark = pytest.mark.conformance


async def test_standing_settlement_instructions(tmp_path):
    async with open_desk(tmp_path, "identity") as desk:

        async def run(line, code=0):
            return await exctl(desk.venue, *line.split(), code=code)

        await desk.configure(depository="external")
        await desk.trade("alice bob 100 ABC 100")
        await desk.go(11)
        await run("party set house:depository --bic CSDXDEFFXXX")
        await run("party set house:ccp --bic CCPXDEFF --safekeeping-account CCP-1")
        await run("party set alice --bic ALICDEFF --safekeeping-account ACCT123 --cash-account C9")
        assert "bob has no bic" in await run(f"clearing instructions {tmp_path}/out", code=1)
        (file,) = (tmp_path / "out").iterdir()
        root = etree.parse(file)
        etree.XMLSchema(file=str(public_data("iso20022/sese.023.001.11.xsd"))).assertValid(root)
        expected = {
            "TradDt/Dt/Dt": "2040-01-09",
            "QtyAndAcctDtls/SfkpgAcct/Id": "ACCT123",
            "CshAcct/Prtry": "C9",
            "DlvrgSttlmPties/Dpstry/Id/AnyBIC": "CSDXDEFFXXX",
            "DlvrgSttlmPties/Pty1/Id/AnyBIC": "CCPXDEFF",
            "RcvgSttlmPties/Pty1/Id/AnyBIC": "ALICDEFF",
        }
        assert {p: root.findtext(".//{*}" + p.replace("/", "/{*}")) for p in expected} == expected

        whole = with_details(
            confirmation(1, 100, -10_000), "<SfkpgAcct><Id>ACCT123</Id></SfkpgAcct>"
        )
        await desk.refused("expects ACCT123", RPC, content=whole.replace(b"T123", b"T124"))
        for _ in range(2):
            assert await desk.do(RPC, content=whole, request_id="r") == "instruction 1: settled"
        logged = desk.venue.context("clearing").records.get(NAMESPACE, "DepositoryAdvice")
        assert b"ACCT123" not in logged.value


@pytest.mark.covers("poppler-utils")
async def test_a_pdf_names_its_parties_in_any_script(tmp_path):
    config = {"clearing": {"statement_note": "Report errors within 30 days."}}
    async with open_desk(tmp_path, "identity", config=config) as desk:

        async def pdf(**fields):
            file = await desk.call("GetStatement", **LATER, **fields)
            (tmp_path / "statement.pdf").write_bytes(file.content)
            return re.sub(" +", " ", pdf_text(tmp_path / "statement.pdf")), file.warnings

        await two_periods(desk)
        text, warnings = await pdf(confirmations=True)
        assert "US0378331005 market agency" in text
        assert [one.split()[0] for one in warnings] == ["house:venue", "alice/ivy"]
        for party, name, address in (
            ("house:venue", "Example Börse AG", "Markt 1; 60311 Frankfurt am Main"),
            ("alice", "Παράδειγμα Брокер", "שדרות הדוגמה 12"),
            ("alice/ivy", "Przykład Sp. z o.o.", "ul. Długa 5; 00-238 Warszawa; \U00016e40"),
        ):
            await exctl(desk.venue, "party", "set", party, "--name", name, "--address", address)
        text, warnings = await pdf()
    for part in (
        *("Example Börse AG", "Παράδειγμα Брокер", "הדוגמה", "Przykład Sp. z o.o.", "#strong[$x$]"),
        "USD 20,390.00 500.00 391.60 24.00 30.00 0.00 0.00 21,335.60",
        "Total 21,335.60 USD",
        "Report errors within 30 days.",
    ):
        assert part in text
    is_missing = any("\U00016e40" in one for one in warnings)  # few systems have Medefaidrin
    assert ("\\U00016e40" if is_missing else "\U00016e40") in text


async def test_transactions_are_refused_until_they_pass_the_content_rules(tmp_path, monkeypatch):
    """The net amount is 7,000 at 99.5 % and 161 days (30/360, from 31 July) at 6 %."""
    async with open_desk(tmp_path, "history", "reporting", "identity", config=CONFIG) as desk:
        v = desk.venue
        monkeypatch.setattr("exchange.services.reporting.servicer.time", Clock)

        async def report(kind, *words, code=0):
            period = "--from", "2040-01-09T15:00Z", "--symbol", "BND"
            return await exctl(v, "report", kind, *period, *words, code=code)

        async def valid(kind, message, member):
            root = etree.fromstring((await report(kind, "--member", member)).encode())
            etree.XMLSchema(file=str(public_data(f"iso20022/{message}.xsd"))).assertValid(root)
            return lambda path: root.findtext(".//{*}" + path.replace("/", "/{*}"))

        for member, lei in (("alice", ALICE), ("bob", BOB)):
            await exctl(v, "member", "update", member, "--lei", lei)
        await desk.bond(january(31))
        await v.admin.create_account("alice", "ivy")
        await v.admin.adjust_cash("alice", "ivy", "USD", "10000", reason="wire")
        await desk.client("bob").submit_order(
            "BND", "sell", 9, "99.5", flags=OrderFlag.PRINCIPAL, terms=Terms(display=7)
        )
        await desk.client("alice").submit_order("BND", "buy", 7, "99.5", account="ivy")
        refusal = await report("transactions", code=1)
        assert all(rule in refusal for rule in ("CON-570", "field 37", "fields 7 and 16"))
        assert BOB in await report("transactions", "--member", "alice", "--profile", "basic")

        (tmp_path / "parties.csv").write_text(
            "party,country,lei,first name,surname,birth date,national id,decision maker,capacity\n"
            f"house:ccp,,{CLIENT},,,,,,\n"
            "alice,DE,,,,,,ALGO:HOUSE,\n"
            "alice/ivy,,,Ivy,Müller,25.10.1980,CONCAT:DE19801025IVY##MULLE,,agency\n"
            "bob,FR,,,,,,NIDN:ES99156722T,\n"
        )
        await exctl(v, "party", "import", tmp_path / "parties.csv")
        own = await valid("transactions", "auth.016.001.03", "bob")
        assert (own("Buyr/AcctOwnr/Id/LEI"), own("Sellr/AcctOwnr/Id/LEI")) == (CLIENT, BOB)
        assert (own("Tx/CtryOfBrnch"), own("NetAmt")) == ("FR", "7152.83")
        assert own("InvstmtDcsnPrsn/Prsn/Othr/SchmeNm/Cd") == "NIDN"
        agent = await valid("transactions", "auth.016.001.03", "alice")
        assert (agent("TradgCpcty"), agent("Prsn/Nm"), agent("Prtry")) == (
            "AOTC",
            "MÜLLER",
            "CONCAT",
        )
        assert (agent("AcctOwnr/CtryOfBrnch"), agent("InvstmtDcsnPrsn")) == ("DE", None)
        orders = await valid("orders", "auth.113.001.01", "alice")
        assert orders("ClntId/Prsn/Id") == "DE19801025IVY##MULLE"
        assert (await valid("orders", "auth.113.001.01", "bob"))("DispdQty/NmnlVal") == "7000"

        await v.stop("identity")
        assert "cannot read the party data" in await report("transactions", code=1)


async def test_a_further_shard_reads_parties_from_postgresql(tmp_path):
    with postgres() as url:
        config = {"identity": {"database": url}}
        async with sharded(tmp_path, "identity", config=config, secure=True) as v:
            far = v.shards["s2"]
            host = await far.start_services("reporting", config={"data_dir": "services-s2"})
            ctx = host.runners["reporting"].context
            assert not await load_parties(ctx)
            for name in ("Old", "New"):
                parties = [Party(party=party, name=name) for party in ("house:ccp", "alice")]
                await v.admin.call(SetPartiesRequest(parties=parties))
            assert list((await eventually(lambda: load_parties(ctx))).values()) == parties
            assert await v.admin.rows(ListPartiesRequest(page_size=1)) == parties
            assert (await v.admin.call(ErasePartyRequest(party="alice"))).erased
            assert not await load_parties(ctx, ["alice"])


class Clock:
    """The reporting service's, which must not be behind the log's."""

    @staticmethod
    def time_ns():
        return int(january(10).timestamp()) * 10**9
