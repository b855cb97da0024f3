"""Reading a depository's sese.024 and sese.025 messages."""

from __future__ import annotations

import pytest

from exchange.errors import ClientFault
from exchange.services.clearing.settlement.iso20022 import read_advices
from tests.exchange.services.clearing.rig import confirmation, status_advice

RECEIPT = confirmation(7, 10, -1000)
SIZE_LIMIT = 256 * 1024


def header(more=""):
    namespace = "urn:iso:std:iso:20022:tech:xsd:head.001.001.02"
    return f'<AppHdr xmlns="{namespace}"><BizMsgIdr>M1</BizMsgIdr>{more}</AppHdr>'.encode()


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (RECEIPT.ljust(SIZE_LIMIT + 1), "262,145 bytes exceed the limit of 262,144"),
        (RECEIPT.replace(b"sese.025", b"sese.023"), "expected sese.024 or sese.025, not"),
        (b"<Document/>", "expected one sese.024 or sese.025 or more, not Document"),
        (b"settled", "malformed XML"),
        (RECEIPT[:-3], "malformed XML"),
        (b"<!DOCTYPE Document>" + status_advice(7), "a DOCTYPE and entities are not allowed"),
        (confirmation("07", 10, -1000), "unknown instruction '07'"),
        (RECEIPT.replace(b"<Pmt>APMT</Pmt>", b""), "must appear once, not 0 times"),
        (RECEIPT.replace(b"<Pmt>APMT</Pmt>", b"<Pmt>APMT</Pmt>" * 2), "once, not 2 times"),
        (RECEIPT.replace(b"RECE", b"TAKE"), "'TAKE' does not match"),
        (RECEIPT.replace(b"RECE", b"RECE<More/>"), "'RECE' does not match"),
        (RECEIPT.replace(b"2040-01-11", b"soon"), "'soon' does not match"),
        (status_advice(7).replace(b"SttlmSts", b"Other"), "has none of PrcgSts"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_message_that_cannot_be_read_is_refused(content, problem):
    with pytest.raises(ClientFault, match=problem):
        read_advices(content)


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        (RECEIPT.ljust(SIZE_LIMIT), (7, "10", "-1000", "USD", False)),
        (confirmation(7, -10, 1000), (7, "-10", "1000", "USD", False)),
        (RECEIPT.replace(b"APMT", b"FREE"), (7, "10", "0", "", False)),
        (RECEIPT.replace(b"Unit>", b"FaceAmt>"), (7, "10", "-1000", "USD", True)),
    ],
    ids=["receipt at the size limit", "delivery", "free of payment", "face amount"],
)
def test_a_confirmation_is_signed_from_the_members_side(content, expected):
    [one] = read_advices(content)

    assert (one.obligation_id, one.qty, one.amount, one.currency, one.is_face_amount) == expected


@pytest.mark.parametrize(
    ("marks", "is_resent"),
    [
        ("", False),
        ("<PssblDplct>false</PssblDplct>", False),
        ("<PssblDplct>true</PssblDplct>", True),
        ("<PssblDplct>1</PssblDplct>", True),
        ("<CpyDplct>DUPL</CpyDplct>", True),
    ],
)
def test_a_header_speaks_only_for_the_confirmation_that_follows_it(marks, is_resent):
    first, second = read_advices(header(marks) + RECEIPT + RECEIPT)

    assert (first.message_id, first.may_be_duplicate) == ("M1", is_resent)
    assert (second.message_id, second.may_be_duplicate) == ("", False)


@pytest.mark.parametrize(
    ("code", "status"),
    [(b"LACK", "lacks securities"), (b"MONY", "lacks cash"), (b"LATE", "failing LATE")],
)
def test_a_status_advice_gives_its_reason(code, status):
    [one] = read_advices(status_advice(7).replace(b"LACK", code))

    assert one.status == status
