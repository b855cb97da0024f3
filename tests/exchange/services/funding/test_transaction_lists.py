"""Statements that list their transactions, as CSV or camt.053."""

from __future__ import annotations

import pytest

from exchange.client import ClientError
from exchange.errors import OperatorFault
from exchange.services.funding.payment import Payment
from exchange.services.funding.reconciliation.matching import match_transactions
from exchange.services.funding.reconciliation.payment_lookup import BankTransaction
from exchange.services.funding.reconciliation.statement_file import read_file
from exchange.services.funding.reconciliation.verdict import InFlightPayment, judge_difference
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.funding.rig import funded
from tests.service_rig import refusal

A, B = "W" + "a1" * 12, "W" + "b2" * 12


def wire(number, amount, state="sending"):
    payment = Payment(f"W{number:024x}", "withdrawal", "m", "a", 1, "USD", amount, state=state)
    return BankTransaction(number, -amount, payment=payment)


def flight(line):
    return InFlightPayment(line.payment.id, line.amount)


@pytest.mark.promise(
    "back-office/reconciliation.md", "With a list of transactions, payments in flight hide no loss"
)
@pytest.mark.parametrize(("missing", "result"), [(0, "explained"), (234_567, "shortfall")])
def test_thirty_wires_in_flight_hide_no_loss(missing, result):
    wires = [wire(n, 10_000 + 7**n % 890_000) for n in range(30)]
    flights, paid = list(map(flight, wires)), wires[1::2]
    difference = sum(one.amount for one in paid) - missing
    assert judge_difference(difference, flights, is_live=False).result == "unclear"
    verdict = match_transactions(paid, flights, []).verdict(difference)
    assert verdict == (result, flights[1::2], -missing)


SENT = wire(1, 100)


@pytest.mark.parametrize(
    ("lines", "difference", "expected"),
    [
        ([SENT, SENT], -200, ("shortfall", -100, 1)),
        ([SENT, SENT._replace(amount=100)], 0, ("matched", 0, 0)),  # returned
        ([SENT, SENT._replace(amount=-15)], -100, ("explained", 0, 0)),  # its charge is booked
        ([BankTransaction(1, -100)], -100, ("shortfall", -100, 1)),
        ([BankTransaction(1, -15), BankTransaction(2, -15)], -15, ("shortfall", -15, 1)),
        ([BankTransaction(1, 5000), BankTransaction(2, -5000)], 0, ("shortfall", -5000, 1)),
        ([BankTransaction(1, 70), BankTransaction(2, -70)], 0, ("unclear", 0, 2)),
        ([wire(2, 30, "completed")], 0, ("matched", 0, 0)),
        ([wire(2, 30, "canceled")], -30, ("shortfall", -30, 1)),
    ],
)
def test_each_payment_or_entry_explains_one_transaction(lines, difference, expected):
    found = match_transactions(
        lines, [flight(SENT), InFlightPayment("D1", 5000)], [InFlightPayment("charge", -15)]
    )
    verdict = found.verdict(difference)
    assert (verdict.result, verdict.unexplained, len(found.unmatched)) == expected


def test_only_its_own_amount_shows_an_unclaimed_withdrawal_as_paid():
    line = wire(1, 100, "approved")
    assert match_transactions([line], [], []).unclaimed == [line.payment]
    assert not match_transactions([line._replace(amount=1)], [], []).unclaimed


def read(tmp_path, text, **options):
    (file := tmp_path / "statement").write_text(text)
    (one,) = read_file(str(file), transactions=True, **options)
    return one.date, one.balance, sorted((x.amount, x.payment_id) for x in one.transactions)


HEAD = "Booking date;Currency;Debit;Credit;Balance;Details\n"
ROWS = [
    f"29.01.2027;EUR;1.200,50;;799,50;Ann {A[:9]} {A[9:].upper()}\n",
    "29.01.2027;EUR;;1;800,50;\n",
]


def test_a_table_may_start_with_either_end(tmp_path):
    for rows in (ROWS, ROWS[::-1]):
        assert read(tmp_path, HEAD + "".join(rows)) == (
            "2027-01-29",
            "800.50",
            [("-1200.50", A), ("1", "")],
        )
    assert read(tmp_path, "date,asset,amount\n2027-01-29,EUR,-5", balance="7")[1] == "7"


def money(amount):
    side = "DBIT" if amount < 0 else "CRDT"
    return f'<Amt Ccy="USD">{abs(amount)}</Amt><CdtDbtInd>{side}</CdtDbtInd>'


def entry(amount, *details, status="BOOK"):
    parts = "".join(
        f"<TxDtls><Refs><EndToEndId>{key}</EndToEndId></Refs>{money(part)}</TxDtls>"
        for key, part in details
    )
    head = f"{money(amount)}<Sts><Cd>{status}</Cd></Sts><BkTxCd/>"
    return f"<Ntry>{head}<NtryDtls>{parts}</NtryDtls></Ntry>"


def statement(opening, closing, *entries, day="2027-01-29", account="1"):
    balances = "".join(
        f"<Bal><Tp><CdOrPrtry><Cd>{code}</Cd></CdOrPrtry></Tp>{money(amount)}"
        f"<Dt><Dt>{day}</Dt></Dt></Bal>"
        for code, amount in (("OPBD", opening), ("CLBD", closing))
    )
    owner = f"<Acct><Id><Othr><Id>{account}</Id></Othr></Id></Acct>"
    return f"<Stmt><Id>1</Id>{owner}{balances}{''.join(entries)}</Stmt>"


def camt(*statements):
    return (
        '<Document xmlns="urn:iso:std:iso:20022:tech:xsd:camt.053.001.08"><BkToCstmrStmt>'
        "<GrpHdr><MsgId>1</MsgId><CreDtTm>2027-01-30T06:00:00Z</CreDtTm></GrpHdr>"
        f"{''.join(statements)}</BkToCstmrStmt></Document>"
    )


BATCH = camt(
    statement(100, 28, entry(-72, (A, -30), (B, -40)), entry(-9, status="PDNG")),
    statement(95, 100, entry(5), day="2027-01-28"),
    statement(-8, -8, account="2"),
)


def test_camt_053_splits_batches_and_adds_up_accounts(tmp_path):
    lines = [("-2", ""), ("-30", A), ("-40", B), ("5", "")]
    assert read(tmp_path, BATCH) == ("2027-01-29", "20", lines)


BAD_FILES = {
    "row 3, column balance": HEAD + ROWS[0] * 2,
    "row 3, column debit": HEAD + "29.01.2027;EUR;5;;;\n29.01.2027;EUR;-5;;7;",
    "different days": camt(statement(1, 1), statement(2, 2, day="2027-01-28", account="2")),
    "only one of": HEAD + "29.01.2027;EUR;1;2;3;",
    "has no balance of EUR": HEAD + "29.01.2027;EUR;1;;;",
    "could close at 4 or 5": HEAD + "29.01.2027;EUR;1;;4;\n29.01.2027;EUR;;1;5;",
    "at most 5,000": camt(statement(0, 5001, entry(1) * 5001)),
    "do not give the closing": camt(statement(0, 5, entry(4))),
    "missing or repeated": camt(statement(0, 5, entry(5)) * 2),
    "entry 1: Amt '7,2'": BATCH.replace(">72<", ">7,2<"),
    "CLBD": BATCH.replace("CLBD", "CLAV"),
    "not camt.052": BATCH.replace("BkToCstmrStmt", "BkToCstmrAcctRpt"),
    "not complete XML": BATCH[:-5],
    "DOCTYPE": f"<!DOCTYPE x>{BATCH}",
}


@pytest.mark.parametrize("problem", BAD_FILES)
def test_an_incomplete_or_ambiguous_file_is_refused(tmp_path, problem):
    with pytest.raises(OperatorFault, match=problem):
        read(tmp_path, BAD_FILES[problem])


@pytest.mark.promise(
    "back-office/reconciliation.md", "A withdrawal that a list shows as paid cannot be claimed"
)
@pytest.mark.slow
async def test_a_list_shows_which_wires_were_paid(tmp_path):
    async with funded(tmp_path, "clearing") as d:

        async def run(text, *options, code=0):
            (file := tmp_path / "statement").write_text(text)
            return await exctl(d.v, "funding", "reconcile", file, *options, code=code)

        await d.terms(
            asset="USD",
            custodian="manual",
            deposit_address="Bank",
            withdrawal_fee="0",
            auto_limit="900",
        )
        await d.wire("1000")
        paid, unpaid, unclaimed = [await d.withdraw("100", asset="USD") for _ in range(3)]
        for key in (paid, unpaid):
            await d.review(key, "claim")
        day = (await d.staff("GetBalanceSheet")).date
        entries = entry(1000), entry(-200, (paid, -100), (unclaimed, -100))
        assert "explained" in await run(camt(statement(0, 800, *entries, day=day)))
        assert await refusal(d.review(unclaimed, "claim")) == "CONFLICT"

        rows = "".join(f"{day},USD,-100,{text}\n" for text in (paid, unclaimed, "cash"))
        shown = await run(f"date,asset,amount,memo\n{rows}", "--balance", "700", code=5)
        assert "row 4, -100: it names no payment" in shown
        assert "lacks 100 USD" in await exctl(d.v, "funding", "stops")
        stated = {"asset": "USD", "balance": "1", "transactions": [{"amount": "much"}]}
        with pytest.raises(ClientError, match="transaction 1"):
            await d.staff("ReconcileCustody", statement=[stated])
