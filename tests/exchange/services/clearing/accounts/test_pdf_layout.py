"""What the typesetter is given, and how its failures are reported. It does not run here."""

from __future__ import annotations

import json
import subprocess
from decimal import Decimal
from types import SimpleNamespace

import pytest

from exchange.api.v1.party_service_pb2 import Party
from exchange.feeds.refdata.brand import Brand
from exchange.services.clearing.accounts import pdf, statements
from exchange.services.clearing.accounts.client_document import Letterhead, compose, issuer_of
from exchange.services.clearing.accounts.pdf import PdfDocument, PdfTable
from exchange.services.clearing.accounts.report import AccountReport
from tests.exchange.services.clearing.plain_books import PlainBooks, refused
from tests.exchange.services.clearing.service_fakes import ALICE

EMPTY = PdfDocument("", "", "", [], [], [])


@pytest.fixture
def typesetter(monkeypatch):
    """It returns its input as the PDF, unless it has an `error`."""
    state = SimpleNamespace(error=None)

    def run(_, **options):
        assert (options["check"], options["capture_output"]) == (True, True)
        if state.error:
            raise state.error
        return SimpleNamespace(stdout=b'["x"]\n' + options["input"])

    monkeypatch.setattr(pdf, "subprocess", SimpleNamespace(**vars(subprocess) | {"run": run}))
    return state


def given(font="", **parts):
    content, missing = pdf.render(EMPTY._replace(**parts), font, [])
    assert missing == ["x"]
    return json.loads(content)


def layout(*rows, totals=()):
    return given(sections=[PdfTable("T", rows, totals)])["sections"][0]


@pytest.mark.usefixtures("typesetter")
@pytest.mark.parametrize(
    ("value", "shown"),
    [
        ("a\nb\0", "a\\nb\\x00"),
        ("é\u00a0\u200d\u202e", "é\u00a0\u200d\\u202e"),
        ("a \u05d0", "\u2068a \u05d0\u2069"),
        (Decimal("-1234.50"), "-1,234.50"),
        (("a", "b"), "a\nb"),
        ("x" * 39, "x" * 39),
        ("x" * 40, "x" * 30 + "\n" + "x" * 10),
    ],
)
def test_the_text_of_a_cell(value, shown):
    assert layout({"A": value})["rows"] == [[shown]]


@pytest.mark.usefixtures("typesetter")
def test_a_column_is_as_wide_as_its_longest_line_or_word_of_the_heading():
    rows = (
        {"Net amount": "", "B": ("1", "123"), "C": "x " * 40},
        {"Net amount": Decimal(1), "B": "", "C": ""},
    )
    table = layout(*rows, totals=[{"B": "1234"}])
    assert (table["size"], table["totals"]) == (8, [["", "1234", ""]])
    assert table["widths"] == pytest.approx([8 + 5.28 * length for length in (7, 4, 60)])
    assert table["numeric"] == [True, False, False]


@pytest.mark.usefixtures("typesetter")
def test_a_wide_table_gets_a_smaller_font_to_fill_the_page():
    assert sum(layout(dict.fromkeys("ABCD", "x " * 30))["widths"]) == pytest.approx(770)
    assert (layout()["size"], layout()["headings"]) == (8, [])
    assert [given(font)["fonts"] for font in ("", "Serif")] == [[], ["Serif"]]


def test_a_failure_of_the_typesetter_is_a_refusal(typesetter):
    typesetter.error = subprocess.TimeoutExpired("typeset", 50)
    with refused("the PDF took over 50 s"):
        given()
    typesetter.error = subprocess.CalledProcessError(3, "typeset", stderr=b"Traceback\nno room\n")
    with refused("typesetting ended with status 3: no room"):
        given()


@pytest.mark.parametrize(
    ("venue", "brand", "expected"),
    [
        ({"name": "Own"}, {"issuer": "Firm; Road"}, {"name": "Own"}),
        ({}, {}, {}),
        ({"lei": "L"}, {"name": "Brand"}, {"name": "Brand", "lei": "L"}),
        ({}, {"name": "B", "issuer": "F ;Road;Town"}, {"name": "F", "address": "Road; Town"}),
        ({"address": "Lane"}, {"issuer": "F; Road"}, {"name": "F", "address": "Lane"}),
    ],
)
def test_the_brand_names_the_issuer_if_the_venues_party_does_not(venue, brand, expected):
    found = issuer_of(Party(**venue), Brand(**brand))
    assert {field.name: value for field, value in found.ListFields() if value} == expected


def report_of(venue, **options):
    report = AccountReport(venue.books, ALICE, **options)
    report.history = venue.books.history
    return report


def test_confirmations_name_the_broker_and_the_brand():
    venue = PlainBooks()
    venue.add_trade()
    report = report_of(venue)
    holder = Party(party="alice/x", first_name="Ann", surname="Lee", address="Road; Town", lei="L")
    brand = Brand(name="Brand", support_email="help@example.com")
    head = Letterhead(Party(party="venue"), Party(party="alice"), holder, "One\nTwo", brand)

    document = compose(report, statements.tabulate(report, "pdf", ""), head)

    assert (document.title, document.author) == ("Brand: Trade confirmations", "Lockstep")
    assert document.addresses == [
        ["Account holder", "Ann Lee", "Road", "Town", "LEI L"],
        ["Broker", "alice"],
    ]
    assert document.notes[2:] == [
        "Write to help@example.com if anything here is wrong.",
        "One",
        "Two",
    ]
    assert document.sections[0].rows[0]["Venue\nOrder"] == ("Brand", "")


@pytest.mark.parametrize(("is_statement", "rows"), [(False, 2), (True, 7)])
def test_a_document_may_have_as_many_rows_as_its_limit(monkeypatch, is_statement, rows):
    venue = PlainBooks()
    venue.give(ALICE, 5)
    venue.add_trade()
    venue.add_trade(qty=2)
    venue.give(ALICE, 5)
    report = report_of(venue, is_statement=is_statement)
    monkeypatch.setitem(statements.ROWS_MAX, "csv", rows)
    assert sum(map(len, statements.tabulate(report, "csv", "").values())) == rows
    for most in (rows - 1, min(rows - 1, 2)):
        monkeypatch.setitem(statements.ROWS_MAX, "csv", most)
        with refused(f"a csv document holds {most} rows"):
            statements.tabulate(report, "csv", "")


def test_newer_csv_columns_come_last():
    trade = dict.fromkeys(("position_side", "forced", "isin", "qty"), "t")
    sections = {"Empty": [], "Trades": [trade], "Other": [{"kind": "k", "qty": Decimal("1.50")}]}
    assert statements.as_csv(sections).decode().split("\r\n") == [
        "section,qty,kind,isin,forced,position_side",
        "Trades,t,,t,t,t",
        "Other,1.50,k,,,",
        "",
    ]
