"""No field of an order, replace, cancel or quote message is ignored unless the manual says so.

Each field of QuickFIX's dictionaries is added to a valid request. An applied one must change the
commands or reject them for some value, a harmless one must change nothing, and any other must
reject the request by name.
"""

from __future__ import annotations

import re
from functools import cache, partial
from pathlib import Path
from types import SimpleNamespace
from xml.etree import ElementTree as ET

import pytest

from exchange.api.v1 import common_pb2 as api
from exchange.feeds.refdata.directory import Directory
from exchange.model.enums import AssetClass
from exchange.model.market.instrument import Instrument, OptionTerms
from exchange.protocols.fix.codec import FIX42, FIX44, FIXT11, fields, frame, parse
from exchange.protocols.fix.validation import HEADER
from exchange.protocols.gateway_link.conversions import order_message
from exchange.services.fix.application.execution_reports.tracker import live_order
from exchange.services.fix.application.fields import parties, staleness
from exchange.services.fix.application.fields.field_policy import FieldPolicy
from exchange.services.fix.application.fields.values import RefusalError
from exchange.services.fix.application.instruments.listings import ListingResolver
from exchange.services.fix.application.peer import FixPeer
from exchange.services.fix.application.translation import commands
from exchange.services.fix.application.translation.order_ids import stated_order_id
from exchange.services.fix.application.translation.quotes import QuoteRequest
from exchange.services.fix.config import Config
from exchange.services.fix.field_tables import (
    APPLIED,
    HARMLESS,
    INSTRUMENT,
    ONLY,
    ONLY_IN_ORDERS,
    PLAIN_ORDER,
)
from tests.conformance.judges import public_data

pytestmark = pytest.mark.conformance

MANUAL = Path(__file__).parents[2] / "docs/trading/fix-fields.md"
VERSIONS = {"FIX42": FIX42, "FIX44": FIX44, "FIX50SP2": FIXT11}
DAY = api.TIME_IN_FORCE_DAY
ORDER = "11=a|55=ABC|54=1|38=10|40=2|44=100"
REQUESTS = {
    "D": ORDER,
    "G": f"41=z|{ORDER}",
    "F": "11=a|41=z|55=ABC|54=1",
    "q": "11=a|530=1|55=ABC",
    "i": "117=q|293=5|294=5|296=1|302=s|295=1|299=e|55=ABC|132=99|133=101",
    "Z": "117=q|298=1|295=1|55=ABC",
}
CANCEL_APPLIES = {1, 11, 37, 41, 54, 55} | INSTRUMENT
SAMPLES = {"UTCTIMESTAMP": "20200101-00:00:00", "LOCALMKTDATE": "20200101"}
OPTION = "167=OPT|200=203303|201=1|202=95"
CONTEXT = {
    **dict.fromkeys((447, 452, 523), "448=A"),
    803: "448=A|523=B",
    22: "48=ABC|22=8",
    456: "455=ABC|456=8",
    311: OPTION,
}
"""What a field needs before it to have a meaning."""
STRUCTURE = {117, 295, 296, 299, 302, 453, 454, 711, 802}
"""Counts, which the session layer checks, and ids that come back in the acknowledgement."""
OF_NEW_ORDERS = {76, 109, 439, 447, 448, 452, 523, 526, 803}
"""A replace keeps those of the order."""


@cache
def dictionary(name):
    """For each message type, the sample values of each of its tags."""
    root = ET.parse(public_data(f"fix/{name}.xml")).getroot()  # noqa: S314 - test data
    defined = {field.get("name"): field for field in root.find("fields")}
    components = {one.get("name"): one for one in root.findall("components/component")}

    def walk(element):
        for child in element:
            if child.tag != "component":
                yield defined[child.get("name")]
            yield from walk(components[child.get("name")] if child.tag == "component" else child)

    def samples(field):
        return [value.get("enum") for value in field] or [SAMPLES.get(field.get("type"), "7")]

    return {
        message.get("msgtype"): {
            int(field.get("number")): samples(field) for field in walk(message)
        }
        for message in root.find("messages")
        if message.get("msgtype") in REQUESTS
    }


class Session(FixPeer):
    """The part of a strict session that reads requests, for a share and a call on it."""

    def __init__(self):
        directory, terms = Directory(), ("USD", "XLOC", 10**7, 1, 0, 1, 10**6, 0, 0, 0, 1, 1)
        call = {"expiry_ts_ns": 1_995 * 10**15, "option": OptionTerms(1, 95 * 10**9, 1, 1)}
        for listing in (
            Instrument(1, "ABC", AssetClass.EQUITY, *terms),
            Instrument(2, "CALL", AssetClass.OPTION, *terms, **call),
        ):
            directory._put_instrument(listing, 1)  # noqa: SLF001 - no engine is needed
        self.config = Config(strict_fields=True, check_transact_time=True)
        self.ctx = SimpleNamespace(config=self.config, directory=directory, shards=[], sync=synced)
        self.listings, self.policy = ListingResolver(self.ctx), FieldPolicy((), is_strict=True)

    async def outcome(self, version, kind, *more):
        text = "|".join(filter(None, (f"35={kind}|52=20210101-00:00:00", REQUESTS[kind], *more)))
        body = dict(field.split("=") for field in text.split("|"))  # a later value replaces
        message = parse(frame(version, fields(*body.items())))
        try:
            return await self._translate(kind, message)
        except RefusalError as error:
            return str(error)

    async def _translate(self, kind, message):
        if kind != "F":
            staleness.check_age(message, self.config)
            self.policy.check(message)
        if kind in "iZ":
            found = await QuoteRequest(message).commands(self)
            for command in found:
                command.cl_ord_id = ""
            return found
        instrument = await self.instrument(message)
        if kind == "q":
            return commands.mass_cancel(message), instrument
        named = instrument, stated_order_id(message), message.get(1), message[54]
        if kind == "F":
            return commands.cancel(message), named
        new = order_message(commands.new_order(message, instrument, self.listings))
        if kind == "D":
            kept = parties.kept_tags((), routing=False, is_fix42=message[8] == FIX42)
            return new, parties.encode_order_tags(message, kept)
        now = api.Order(symbol="ABC", side=1, ord_type=2, time_in_force=DAY, order_id=1)
        return commands.replace(message, new, live_order(now), now), named

    def first_account(self):
        return "main"


async def synced():
    pass


def listed(heading):
    """The tags in the first column of the manual's table under a heading."""
    section = MANUAL.read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    cells = " ".join(re.findall(r"^\| ([^|]+)\|", section, re.MULTILINE))
    spans = re.findall(r"(?<![=\d])(\d+)(?: to (\d+))?", cells)
    return {tag for first, last in spans for tag in range(int(first), int(last or first) + 1)}


@pytest.mark.parametrize(
    ("name", "kind"),
    [(name, kind) for name in VERSIONS for kind in REQUESTS if (name, kind) != ("FIX42", "q")],
)
async def test_every_field_is_applied_rejected_or_harmless(name, kind):
    outcome = partial(Session().outcome, VERSIONS[name], kind)
    plain = await outcome()
    assert not isinstance(plain, str)
    applied = CANCEL_APPLIES if kind == "F" else APPLIED[kind]
    applied = applied - STRUCTURE - (OF_NEW_ORDERS if kind == "G" else set())
    for tag, values in dictionary(name)[kind].items():
        if tag in applied:
            before = await outcome(CONTEXT[tag]) if tag in CONTEXT else plain
            assert tag not in CONTEXT or not isinstance(before, str), (tag, before)
            after = [await outcome(CONTEXT.get(tag), f"{tag}={value}") for value in values]
            assert any(one != before for one in after), f"{tag} is ignored"
        elif tag in STRUCTURE and tag not in HARMLESS:
            assert kind == "F" or tag in APPLIED[kind]
        elif tag in HARMLESS or kind == "F":
            assert await outcome(f"{tag}={values[-1]}") == plain, tag
        else:
            for value in values if tag in ONLY else values[:1]:
                result = await outcome(f"{tag}={value}")
                if value in (ONLY_IN_ORDERS if kind in "DG" else ONLY).get(tag, ()):
                    assert result == plain, tag
                else:
                    assert re.match(rf"(tag {tag}|\w+ \({tag}\)) .*not supported", result), tag


def test_the_manual_lists_the_same_fields():
    assert listed("Harmless") == HARMLESS
    assert listed("Accepted with one meaning") == ONLY.keys()
    assert listed("Instrument") == INSTRUMENT | {15, 55}


def test_the_short_path_of_plain_orders_skips_no_check():
    assert PLAIN_ORDER - HEADER - {10, 89, 93} <= (APPLIED["D"] | HARMLESS) - INSTRUMENT
