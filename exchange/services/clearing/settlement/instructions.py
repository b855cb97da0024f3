"""Write sese.023 instructions, with the parties' standing settlement instructions."""

from __future__ import annotations

from collections.abc import Iterator

from lxml import etree

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.api.v1.party_service_pb2 import Party
from exchange.services.clearing.amounts import text
from exchange.services.clearing.books.open_state import ClearingBooks
from exchange.services.clearing.books.records import Obligation
from exchange.services.clearing.settlement.iso20022 import URN
from exchange.services.runtime.peers.parties import CCP, DEPOSITORY, Parties

_NAMESPACE = f"{URN}sese.023.001.11"
Elements = Iterator[tuple[str, str]]


def instruction(
    books: ClearingBooks, one: Obligation, parties: Parties
) -> pb.SettlementInstruction:
    """The member's side of an obligation; partial settlement leaves it as is."""
    member, depository = parties[books.market.members[one.member]], parties[DEPOSITORY]
    needed = [(p, name) for p in (member, parties[CCP]) for name in ("bic", "safekeeping_account")]
    missing = [
        f"{party.party} has no {name}"
        for party, name in [(depository, "bic"), *needed]
        if not getattr(party, name)
    ]
    if missing and depository.bic:
        return pb.SettlementInstruction(id=one.id, missing=missing)
    root = etree.Element(f"{{{_NAMESPACE}}}Document", nsmap={None: _NAMESPACE})
    for path, value in _elements(books, one, parties):
        if value:
            node = root
            for name in ("SctiesSttlmTxInstr", *path.split("/")):
                child = node.find(tag := f"{{{_NAMESPACE}}}{name}")
                node = etree.SubElement(node, tag) if child is None else child
            node.text = value
            if path == "SttlmAmt/Amt":
                node.set("Ccy", books.market.instruments[one.instrument].currency)
    xml = etree.tostring(root, encoding="unicode", pretty_print=True)
    return pb.SettlementInstruction(id=one.id, xml=xml, missing=missing)


def _elements(books: ClearingBooks, one: Obligation, parties: Parties) -> Elements:
    """Paths and values in schema order."""
    instrument = books.market.instruments[one.instrument]
    member, depository = parties[books.market.members[one.member]], parties[DEPOSITORY].bic
    qty, face = one.qty + one.settled_qty, instrument.bond.face_value
    amount = books.rounded(instrument.currency, one.amount + one.settled_amount)
    yield "TxId", str(one.id)
    yield "SttlmTpAndAddtlParams/SctiesMvmntTp", "RECE" if qty > 0 else "DELI"
    yield "SttlmTpAndAddtlParams/Pmt", "APMT" if amount else "FREE"
    yield "TradDtls/TradDt/Dt/Dt", one.trade_date
    yield "TradDtls/SttlmDt/Dt/Dt", one.date
    yield "TradDtls/MtchgSts/Cd", "MACH"
    yield "FinInstrmId/ISIN", instrument.isin
    yield "FinInstrmId/OthrId/Id", instrument.symbol
    yield "FinInstrmId/OthrId/Tp/Cd", "TIKR"
    size = text(abs(qty) * (face or 1), instrument.qty_decimals)
    yield f"QtyAndAcctDtls/SttlmQty/Qty/{'FaceAmt' if face else 'Unit'}", size
    yield "QtyAndAcctDtls/AcctOwnr/Id/AnyBIC", member.bic
    yield "QtyAndAcctDtls/SfkpgAcct/Id", member.safekeeping_account or member.party
    yield "QtyAndAcctDtls/CshAcct/Prtry", member.cash_account if amount else ""
    yield "SttlmParams/SctiesTxTp/Cd", "NETT"
    yield "SttlmParams/PrtlSttlmInd", "PART"
    if depository:
        deliverer, receiver = (parties[CCP], member) if qty > 0 else (member, parties[CCP])
        yield from _settlement_party("DlvrgSttlmPties", deliverer, depository)
        yield from _settlement_party("RcvgSttlmPties", receiver, depository)
    else:
        counterparty = f"{'Dlvrg' if qty > 0 else 'Rcvg'}SttlmPties/Pty1/Id/PrtryId"
        yield f"{counterparty}/Id", "CCP"
        yield f"{counterparty}/Issr", instrument.mic
    if amount:
        yield "SttlmAmt/Amt", text(abs(amount))
        yield "SttlmAmt/CdtDbtInd", "CRDT" if amount > 0 else "DBIT"


def _settlement_party(path: str, party: Party, depository: str) -> Elements:
    yield f"{path}/Dpstry/Id/AnyBIC", party.depository_bic or depository
    yield f"{path}/Pty1/Id/AnyBIC", party.bic
    yield f"{path}/Pty1/SfkpgAcct/Id", party.safekeeping_account
