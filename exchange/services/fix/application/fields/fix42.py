"""Convert outgoing messages from FIX 4.4 to FIX 4.2.

FIX 4.2 has no ExecType for a trade, a bust, a correction or a status. It says those with
ExecTransType (20), as in its order state change matrices (appendix D).
"""

# ruff: noqa: PLR2004 - the numbers are FIX tags
from __future__ import annotations

from collections.abc import Container

from exchange.protocols.fix.codec import SOH
from exchange.services.fix.application.fields.parties import FIX42_ROLES

Fields = dict[int, str]

_LATER_TAGS = range(447, 5000)
_ASKED_FOR = frozenset({584, 790, 911, 912})
"""Later tags that answer only a client that has used a later tag or message itself."""
_LATER_MESSAGES = frozenset({"r", "y", "AE", "AM", "AO", "AP", "AQ", "AZ"})
_TAG_OF_ROLE = {role: tag for tag, role in FIX42_ROLES.items()}
_ENTERING_FIRM = "7"
_TRANS_TYPES = {"H": "1", "G": "2", "I": "3"}
_CODES = {
    102: {"6": "2", "99": "2"},  # broker option
    103: dict.fromkeys(("11", "13", "15", "99"), "0"),  # broker option
    300: {"99": ""},
    326: {"21": "4", "22": "5"},  # no open; price indication
    368: {"99": ""},
    378: {"8": "4"},  # broker option
}
_ON_CLOSE = {"1": "5", "2": "B"}


def convert(msg_type: str, body: str, *, is_copy: bool = False, echoed: Container[int] = ()) -> str:
    """Encoded fields as FIX 4.2 has them. `echoed` tags stay, whichever version defines them."""
    if msg_type in _LATER_MESSAGES:
        return body
    parts = (field.partition("=") for field in body.split(SOH)[:-1])
    pairs = [(int(tag), value) for tag, _, value in parts]
    if msg_type == "8":
        pairs = list(_execution_report(pairs, is_copy=is_copy).items())
    elif msg_type == "f":  # SecurityStatus has no Text yet
        pairs = [pair for pair in pairs if pair[0] != 58]
    written = []
    for tag, value in pairs:
        if tag == 541:  # MaturityDate becomes MaturityDay
            written.append(f"205={value[6:]}{SOH}")
        elif (tag not in _LATER_TAGS or tag in _ASKED_FOR or tag in echoed) and (
            code := _CODES[tag].get(value, value) if tag in _CODES else value
        ):
            written.append(f"{tag}={code}{SOH}")
    return "".join(written)


def _execution_report(pairs: list[tuple[int, str]], *, is_copy: bool) -> Fields:
    report, party, entered_by = dict(pairs), "", ""
    for tag, value in pairs:
        match tag:
            case 448:
                party = value
            case 452 if value in _TAG_OF_ROLE:
                report.setdefault(_TAG_OF_ROLE[value], party)
            case 452 if value == _ENTERING_FIRM:
                entered_by = party
    _set_exec_type(report)
    _set_order_terms(report)
    return {115: entered_by, **report} if is_copy else report


def _set_exec_type(report: Fields) -> None:
    kind, status = report[150], report[39]
    report[20] = _TRANS_TYPES.get(kind, "0")
    if kind == "I":
        report[150], report[17] = status, "0"
        return
    if kind in {"F", "G", "H"}:
        report[150] = "2" if status == "2" else "1"
    elif kind == "5" and status == "0":
        report[39] = "5"
    if kind not in {"F", "G"}:
        report[32] = report[31] = "0"


def _set_order_terms(report: Fields) -> None:
    ord_type = report.get(40, "")
    if ord_type == "K":
        ord_type = "2" if report.get(44) else "1"
    if report.get(59) == "7":
        report[59], ord_type = "0", _ON_CLOSE.get(ord_type, ord_type)
    report[40] = "" if ord_type == "J" else ord_type
    report[18] = " ".join(code for code in report.get(18, "").split() if code != "a")
    report[47] = report.get(528, "")
