"""The content of a sese.023, and how a depository's answers are matched with it."""

from __future__ import annotations

import pytest
from lxml import etree

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.api.v1.party_service_pb2 import Party
from exchange.services.clearing.books.records import HouseAccount
from exchange.services.clearing.settlement import advices
from exchange.services.clearing.settlement.depository import run_batch
from exchange.services.clearing.settlement.instructions import instruction
from exchange.services.runtime.peers.parties import CCP, DEPOSITORY, Parties
from tests.exchange.services.clearing.plain_books import PlainBooks, refused
from tests.exchange.services.clearing.service_fakes import ABC, ALICE, TODAY

ISIN = "US0378331005"
KNOWN = {
    "alice": {"bic": "ALICE", "safekeeping_account": "A1", "cash_account": "C1"},
    CCP: {"bic": "HOUSE", "safekeeping_account": "H1", "depository_bic": "OTHER"},
    DEPOSITORY: {"bic": "CSD"},
}


@pytest.fixture
def venue():
    venue = PlainBooks()
    venue.configure(depository="external")
    venue.change(ABC, isin=ISIN)
    return venue


def instruct(venue, qty, amount=None, **terms):
    one = venue.owe(ALICE, qty, amount, **terms)
    run_batch(venue.books)
    return one


def message(venue, one, known):
    parties = Parties()
    parties.update({name: Party(party=name, **values) for name, values in known.items()})
    return instruction(venue.books, one, parties)


def leaves(sent):
    """Each path with its text and attributes, in order."""
    found = []
    for node in etree.fromstring(sent.xml).iter():
        if not len(node):
            path = [etree.QName(one).localname for one in (node, *node.iterancestors())]
            found.append(" ".join(("/".join(path[-3::-1]), node.text, *node.attrib.values())))
    return found


def confirm(venue, qty, amount, **values):
    usual = {"obligation_id": 1, "reference": "R", "security": "ABC"}
    advice = pb.DepositoryAdvice(qty=str(qty), amount=str(amount), **usual | values)
    return advices.accept(venue.books, advice)()


def test_a_receipt_keeps_its_whole_amounts_after_a_part_has_settled(venue):
    one = instruct(venue, 10, "-1000.006")
    confirm(venue, 4, -400)
    sent = message(venue, one, KNOWN)
    assert (sent.id, sent.missing) == (1, [])
    assert leaves(sent) == [
        "TxId 1",
        "SttlmTpAndAddtlParams/SctiesMvmntTp RECE",
        "SttlmTpAndAddtlParams/Pmt APMT",
        f"TradDtls/TradDt/Dt/Dt {TODAY}",
        f"TradDtls/SttlmDt/Dt/Dt {TODAY}",
        "TradDtls/MtchgSts/Cd MACH",
        f"FinInstrmId/ISIN {ISIN}",
        "FinInstrmId/OthrId/Id ABC",
        "FinInstrmId/OthrId/Tp/Cd TIKR",
        "QtyAndAcctDtls/SttlmQty/Qty/Unit 10",
        "QtyAndAcctDtls/AcctOwnr/Id/AnyBIC ALICE",
        "QtyAndAcctDtls/SfkpgAcct/Id A1",
        "QtyAndAcctDtls/CshAcct/Prtry C1",
        "SttlmParams/SctiesTxTp/Cd NETT",
        "SttlmParams/PrtlSttlmInd PART",
        "DlvrgSttlmPties/Dpstry/Id/AnyBIC OTHER",
        "DlvrgSttlmPties/Pty1/Id/AnyBIC HOUSE",
        "DlvrgSttlmPties/Pty1/SfkpgAcct/Id H1",
        "RcvgSttlmPties/Dpstry/Id/AnyBIC CSD",
        "RcvgSttlmPties/Pty1/Id/AnyBIC ALICE",
        "RcvgSttlmPties/Pty1/SfkpgAcct/Id A1",
        "SttlmAmt/Amt 1000.01 USD",
        "SttlmAmt/CdtDbtInd DBIT",
    ]


@pytest.mark.parametrize(
    ("qty", "amount", "movement", "side", "end"),
    [
        (1, 0, "RECE", "Dlvrg", "DlvrgSttlmPties/Pty1/Id/PrtryId/Issr XLOC"),
        (0, 1, "DELI", "Rcvg", "SttlmAmt/CdtDbtInd CRDT"),
        (-1, -1, "DELI", "Rcvg", "SttlmAmt/CdtDbtInd DBIT"),
    ],
)
def test_the_direction_of_an_instruction(venue, *, qty, amount, movement, side, end):
    one = instruct(venue, qty, amount)
    found = leaves(message(venue, one, {}))
    assert [line.split()[1] for line in found[1:3]] == [movement, "APMT" if amount else "FREE"]
    assert {f"{side}SttlmPties/Pty1/Id/PrtryId/Id CCP", "QtyAndAcctDtls/SfkpgAcct/Id alice"} < {
        *found
    }
    assert found[-1] == end
    found = leaves(message(venue, one, KNOWN))
    assert f"{side}SttlmPties/Pty1/Id/AnyBIC HOUSE" in found
    assert ("QtyAndAcctDtls/CshAcct/Prtry C1" in found) == bool(amount)


def test_a_known_depository_gets_no_instruction_with_missing_parties(venue):
    sent = message(venue, instruct(venue, 1), KNOWN | {"alice": {"bic": "ALICE"}})
    assert (sent.xml, sent.missing) == ("", ["alice has no safekeeping_account"])


def test_a_bond_is_instructed_by_its_face_amount_and_confirmed_either_way(venue):
    one = instruct(venue, -3, 3000, key=venue.add_bond("BND"))
    assert "QtyAndAcctDtls/SttlmQty/Qty/FaceAmt 3000" in leaves(message(venue, one, KNOWN))
    with refused("'-1500', but instruction 1 expects up to -3000", "SttldQty"):
        confirm(venue, -1500, 1500, security="BND", is_face_amount=True)
    confirm(venue, -1000, 1000, security="BND", is_face_amount=True)
    assert confirm(venue, -2, 2000, security="BND", reference="S") == "instruction 1: settled"


@pytest.mark.parametrize(
    ("qty", "amount", "values", "problem"),
    [
        (10, -1000, {"security": "XYZ"}, "FinInstrmId: 'XYZ', but instruction 1 expects ABC"),
        (10, -1000, {"safekeeping_account": "bob"}, "expects alice; set it with"),
        (10, -1000, {"currency": "EUR"}, "Ccy: 'EUR', but instruction 1 expects USD"),
        (11, -1100, {}, "SttldQty: '11', but instruction 1 expects up to 10 "),
        (0, 0, {}, "SttldQty: '0'"),
        (-10, 1000, {}, "SttldQty: '-10'"),
        (4, "-400.01", {}, "SttldAmt: '-400.01', but instruction 1 expects -400"),
        (4, "-399.99", {}, "SttldAmt: '-399.99'"),
        (10, -1000, {"obligation_id": 2}, "unknown instruction 2"),
        (10, -1000, {"obligation_id": 0}, "unknown instruction 0"),
    ],
)
def test_a_confirmation_must_match_its_instruction(venue, qty, amount, values, problem):
    instruct(venue, 10)
    with refused(problem):
        confirm(venue, qty, amount, **values)


def test_a_confirmation_is_refused_before_the_instruction_and_before_its_date(venue):
    venue.owe(ALICE, 10, day="2040-01-10")
    with refused("unknown instruction 1"):
        confirm(venue, 10, -1000)
    run_batch(venue.books)
    with refused("early confirmation: instruction 1 is due on 2040-01-10"):
        confirm(venue, 10, -1000)


def test_the_house_bears_the_rounding_of_the_last_part(venue):
    instruct(venue, 10, "-1000.004")
    assert confirm(venue, 1, "-100.01", security=ISIN) == "instruction 1: partly settled"
    assert confirm(venue, 9, -900, reference="S") == "instruction 1: settled"
    assert venue.held(ALICE, settled=True) == {"ABC": "10", "USD": "-1000.004"}
    rows = [(HouseAccount.ROUNDING, "-0.006"), (HouseAccount.DEPOSITORY, "0.006")]
    assert venue.journal("rounding") == rows
    with refused("duplicate confirmation 'S'"):
        confirm(venue, 9, -900, reference="S")
    with refused("late message: instruction 1 is already settled"):
        confirm(venue, 9, -900, reference="T")


def test_a_payment_without_securities_is_confirmed_with_no_quantity(venue):
    instruct(venue, 0, 5)
    with refused("expects up to 0", "SttldQty"):
        confirm(venue, 1, 5)
    assert confirm(venue, 0, 5) == "instruction 1: settled"


@pytest.mark.parametrize(("status", "left"), [("rejected SAFE", ""), ("pending", "pending")])
def test_a_confirmed_part_ends_only_a_rejection(venue, status, left):
    one = instruct(venue, 10)
    assert confirm(venue, "", "", status=status) == f"instruction 1: {status}"
    confirm(venue, 1, -100)
    assert one.reason == left


@pytest.mark.parametrize(
    ("stored", "values", "name"),
    [
        ("R", {"message_id": "M2"}, "M2"),
        ("R M1", {}, "R"),
        ("R M1", {"message_id": "M2"}, ""),
        ("R M1", {"message_id": "M2", "may_be_duplicate": True}, "M2"),
        ("S M1", {"message_id": "M1"}, "M1"),
        ("S", {}, ""),
        ("OLD", {"transaction_id": "OLD"}, "OLD"),
        ("OLD", {"transaction_id": "OLD", "previously_settled_qty": "1"}, "OLD"),
        ("OLD", {"transaction_id": "OLD", "previously_settled_qty": "2"}, ""),
    ],
)
def test_which_further_parts_are_duplicates(venue, stored, values, name):
    one = instruct(venue, -10)
    confirm(venue, -2, 200)
    one.references = (stored,)
    if name:
        with refused(f"duplicate confirmation '{name}' of instruction 1"):
            confirm(venue, -2, 200, **values)
    else:
        confirm(venue, -2, 200, **values)
    assert one.qty == (-8 if name else -6)
