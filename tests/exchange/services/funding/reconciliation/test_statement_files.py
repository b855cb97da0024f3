"""The fields that are read from a bank's file, and the errors that name what is wrong in it."""

from __future__ import annotations

import pytest

from exchange.errors import OperatorFault
from exchange.services.funding.address_file import read_addresses
from exchange.services.funding.reconciliation.statement_file import read_file
from exchange.services.funding.reconciliation.statement_lines import (
    quoted_id,
    short_reference,
    size_problem,
)

A, B, D = "W" + "a1" * 12, "W" + "b2" * 12, "D" + "c3" * 12
LIST = {"transactions": True}


@pytest.fixture
def read(tmp_path):
    def read(text, reader=read_file, **options):
        (file := tmp_path / "statement.csv").write_text(text)
        return reader(str(file), **options)

    return read


def money(amount, side="CRDT", currency="USD"):
    return f'<Amt Ccy="{currency}">{amount}</Amt><CdtDbtInd>{side}</CdtDbtInd>'


def balance(code, amount, day="2027-01-29", currency="USD"):
    kind = f"<Tp><CdOrPrtry><Cd>{code}</Cd></CdOrPrtry></Tp>"
    when = f"<Dt><DtTm>{day}T23:00:00</DtTm></Dt>" if day else ""
    return f"<Bal>{kind}{money(amount, currency=currency)}{when}</Bal>"


def entry(head, *details):
    parts = "".join(f"<TxDtls>{detail}</TxDtls>" for detail in details)
    return f"<Ntry>{head}<Sts>BOOK</Sts><NtryDtls>{parts}</NtryDtls></Ntry>"


def camt(*statements):
    body = "".join(f"<Stmt>{text}</Stmt>" for text in statements)
    return f"<Document><BkToCstmrStmt>{body}</BkToCstmrStmt></Document>"


def test_camt_053_gives_each_entrys_number_date_id_and_reference(read):
    head = "<BookgDt><Dt>2027-01-28</Dt></BookgDt><AcctSvcrRef>ref</AcctSvcrRef>"
    single = entry(money(7) + head, f"<EndToEndId>{A}</EndToEndId><Ustrd>{B}</Ustrd>")
    batch = entry(
        money(5, "DBIT"),
        f'<Amt Ccy="EUR">9</Amt><AmtDtls><TxAmt><Amt Ccy="USD">2</Amt></TxAmt></AmtDtls><X>{B}</X>',
        '<Amt Ccy="USD">3</Amt>',
    )
    text = camt(
        balance("CLBD", 10, "2027-01-28") + single,
        balance("CLBD", 5) + batch,
        balance("CLBD", 1, currency="EUR"),
    )
    usd, eur = read(text, custodian="bank")
    assert (usd.asset, usd.balance, usd.date, usd.custodian) == ("USD", "5", "2027-01-29", "bank")
    assert [(x.row, x.amount, x.date, x.payment_id, x.reference) for x in usd.transactions] == [
        (1, "7", "2027-01-28", A, "ref"),
        (2, "-2", "", B, ""),
        (2, "-3", "", "", ""),
    ]
    assert (eur.asset, eur.itemized) == ("EUR", True)


def test_a_table_gives_one_list_for_each_asset_and_custodian(read):
    bank, other = read(
        "date,asset,custodian,amount,balance,reference,description\n"
        f"2027-01-27,usd,Bank,5,,ref,{D}\n"
        "2027-01-28,usd,Bank,-1,9,,\n"
        "2027-01-29,usd,Bank,2,,,\n"
        "2027-01-31,usd,,,3,,\n",
        custodian="cold",
        **LIST,
    )
    assert (bank.asset, bank.custodian, bank.balance) == ("USD", "bank", "11")
    assert (bank.date, bank.row, bank.itemized) == ("2027-01-29", 2, True)
    first = bank.transactions[0]
    assert (first.row, first.date, first.payment_id, first.reference) == (2, "2027-01-27", D, "ref")
    assert (other.custodian, other.balance, list(other.transactions)) == ("cold", "3", [])


def test_the_order_of_day_and_month_can_be_given(read):
    for text, options in (
        ("asset,balance,date\nUSD,1,", {}),
        ("asset,amount,date\nUSD,1,", {"balance": "1"}),
    ):
        (stated,) = read(text + "01/02/2027", date_order="dmy", **options)
        assert stated.date == "2027-02-01"


@pytest.mark.parametrize(
    ("text", "options", "problem"),
    [
        (camt(balance("CLBD", 1)), {"balance": "1"}, "only the option --custodian"),
        (camt(balance("CLBD", 1)), {"date_order": "dmy", "ignored": ()}, "only the option"),
        (camt(balance("CLBD", 1), balance("CLBD", 1, "")), {}, "statement 2: has no dated closing"),
        (camt(balance("CLBD", 1) + balance("PRCD", 2)), {}, "do not give the closing"),
        (camt(balance("CLBD", 1) + f"<Ntry>{money(1)}</Ntry>"), {}, "entry 1: has no status"),
        (camt(balance("CLBD", 1) + entry(money(1, "BOTH"))), {}, "neither CRDT nor DBIT"),
        (camt(balance("CLBD", 1) + entry(money(1, currency="EUR"))), {}, "1 is in 'EUR'"),
        ("date,asset,amount\n2027-01-29,USD,1", {}, "add --transactions"),
        ("date,asset,balance\n2027-01-29,USD,1", LIST, "needs the column amount"),
        ("date,asset,amount\n", LIST, "has no rows below its header"),
        ("date,asset,amount\n2027-01-29,USD,much", LIST, r"\A(?!(?s:.*)no rows)(?s:.*)row 2"),
        ("date,asset,amount\n2027-01-29,USD,", LIST, "row 2, column amount: is empty"),
        ("date,asset,amount\n2027-02-30,USD,1", LIST, "row 2, column date"),
        (
            "date,asset,amount\n2027-01-29,USD,1\n2027-01-29,EUR,1",
            {"balance": "1"},
            "several assets",
        ),
        ("date,asset,debit\n2027-01-29,USD,-0.5\n2027-01-29,USD,0.5", {"balance": "1"}, "in row 2"),
        ("date,asset,debit\n2027-01-29,USD,0.5\n2027-01-29,USD,-0.5", {"balance": "1"}, "in row 2"),
        ("date,asset,debit\n2027-01-29,USD,0.5\n2027-01-29,USD,2", LIST, "has no balance of USD"),
        ("address\n", {"reader": read_addresses}, "has no rows below its header"),
    ],
)
def test_an_error_names_what_is_wrong_with_a_file(read, text, options, problem):
    with pytest.raises(OperatorFault, match=problem):
        read(text, **options)


@pytest.mark.parametrize(
    ("rows", "closing"),
    [
        (["2027-01-28,1,4", "2027-01-29,-1,3"], "3"),
        (["2027-01-29,1,4", "2027-01-28,-1,3"], "4"),
        (["2027-01-28,1,4", "2027-01-28,2,", "2027-01-29,-2,4"], "4"),
    ],
)
def test_dates_decide_the_order_if_the_balances_add_up_both_ways(read, rows, closing):
    text = "asset,date,amount,balance\n" + "".join(f"USD,{row}\n" for row in rows)
    assert read(text, **LIST)[0].balance == closing


def test_camt_053_keeps_cents_and_counts_a_detail_without_an_amount_in_the_rest(read):
    batch = entry(money("7.25", "DBIT"), '<Amt Ccy="USD">2.50</Amt>', "")
    (stated,) = read(camt(balance("CLBD", "0.10") + batch))
    assert (stated.balance, [x.amount for x in stated.transactions]) == ("0.10", ["-2.50", "-4.75"])


def test_a_wallets_export_may_have_other_columns(read):
    assert read("Index,Deposit address\n1,first\n2,second", read_addresses) == ["first", "second"]


def test_only_a_single_id_and_a_short_reference_are_taken():
    assert [quoted_id(text) for text in (f"{A} {A.lower()}", f"{A} {B}", D, f"0{D}")] == [
        A,
        "",
        D,
        "",
    ]
    assert [short_reference(x) for x in ("é" * 50, "é" * 50 + "x", "a\tb")] == ["é" * 50, "", ""]
    assert not size_problem(5000)
