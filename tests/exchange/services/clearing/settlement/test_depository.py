"""Messages to and from an external depository, with standing settlement instructions."""

from __future__ import annotations

from exchange.api.v1.clearing_service_pb2 import DepositoryAdvice
from exchange.client import new_id
from exchange.model.store.namespaces import CLEARING_REQUESTS as NAMESPACE
from tests.exchange.services.clearing.rig import confirmation
from tests.waiting import eventually

RPC = "SubmitDepositoryMessage"


def advice(number, status):
    return f"""<Document xmlns="urn:iso:std:iso:20022:tech:xsd:sese.024.001.12">
<SctiesSttlmTxStsAdvc><TxId><AcctOwnrTxId>{number}</AcctOwnrTxId></TxId>
<PrcgSts>{status}</PrcgSts></SctiesSttlmTxStsAdvc></Document>""".encode()


def with_header(message, message_id, more=""):
    header = (
        '<AppHdr xmlns="urn:iso:std:iso:20022:tech:xsd:head.001.001.02">'
        f"<BizMsgIdr>{message_id}</BizMsgIdr>{more}</AppHdr>"
    )
    return b"<Msg>%b%b</Msg>" % (header.encode(), message.partition(b"?>")[2])


def with_details(message, details):
    return message.replace(b"</SttldQty>", b"</SttldQty>" + details.encode())


async def test_parts_of_one_transaction_and_rejections(desk):
    await desk.configure(depository="external")
    await desk.trade("alice bob 100 ABC 100")
    await desk.go(10)
    alarms = desk.venue.context("clearing").alarms
    await desk.do(RPC, content=advice(2, "<Rjctd><Rsn><Cd><Cd>SAFE</Cd></Cd></Rsn></Rjctd>"))
    assert await desk.obligations("status reason") == ["instructed ", "rejected rejected SAFE"]
    assert await desk.obligations("member", status="rejected") == ["bob"]
    await eventually(lambda: "depository" in alarms)
    await desk.do(RPC, content=advice(2, "<AckdAccptd/>"))
    await eventually(lambda: "depository" not in alarms)

    await desk.go(11)
    ten, thirty, five = (confirmation(1, qty, -100 * qty, "CSD-77") for qty in (10, 30, 5))
    assert (await desk.do(RPC, content=ten + thirty)).count("partly settled") == 2
    await desk.do(RPC, content=b"<File>%b%b</File>" % tuple(with_header(five, n) for n in "AB"))
    for repeated in (
        ten,
        five,
        with_header(ten, "C"),
        with_header(five, "A"),
        with_header(five, "D", "<PssblDplct>true</PssblDplct>"),
    ):
        await desk.refused("duplicate confirmation", RPC, content=repeated)
    again = with_details(ten, "<PrevslySttldQty><Unit>50</Unit></PrevslySttldQty>")
    await desk.refused("1 applied, 1 refused: message 1: duplicate", RPC, content=ten + again)
    assert await desk.balances("alice", "settled") == {"ABC": "60", "USD": "-6000"}

    of_0_2_0 = DepositoryAdvice(
        request_id=new_id(),
        obligation_id=2,
        reference="OLD",
        security="ABC",
        qty="-10",
        amount="1000",
    )
    await desk.admin.put_record(NAMESPACE, "DepositoryAdvice", of_0_2_0.SerializeToString())
    part = confirmation(2, -10, 1000, "OLD")
    await desk.refused("duplicate confirmation 'OLD'", RPC, content=part)
    second = with_details(part, "<PrevslySttldQty><Unit>10</Unit></PrevslySttldQty>")
    assert await desk.do(RPC, content=second) == "instruction 2: partly settled"
