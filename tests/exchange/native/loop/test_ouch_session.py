"""Which OUCH requests and reports the loop handles, and that it handles them as Python does."""

from __future__ import annotations

from itertools import cycle, product

import pytest
from msgspec import json, structs

from exchange.model import command as c
from exchange.model.batches.batch import EventBatch
from exchange.model.enums import OrderFlag, TimeInForce
from exchange.model.orders.terms import OrderTerms
from exchange.model.store.namespaces import SELF, SYMBOLS
from exchange.model.store.record_store import ANY_VERSION, PutRecord
from exchange.model.store.shards import SELF_KEY, Placement
from exchange.model.wire.codec import decode_command, decode_command_record
from exchange.native.loop import LOOP
from exchange.protocols.ouch import CAPACITIES, MARKET_HOURS, MARKET_PRICE
from tests.exchange.native.loop.login import PREFIX, Login
from tests.exchange.native.loop.primary import Primary, new_market
from tests.exchange.native.loop.sockets import needs_loop
from tests.ouch_rig import cancel, enter, frame, modify, replace

pytestmark = needs_loop
PRICE = 100_0000
HEARTBEAT = frame(b"", b"R")


def rest(market, token, flags=0, **terms):
    """Enter an order of Alice's with the capacity that `enter` gives."""
    terms |= {"cl_ord_id": PREFIX + token, "flags": flags | CAPACITIES[b"P"]}
    assert not market.submit("alice", "ABC", "buy", 10, 90, **terms).reason


@pytest.fixture
def primary(stack):
    """Alice has orders of several kinds, each with its token. Bob offers 4 shares at 101."""
    market = new_market()
    market.add_instrument("EIGHTCHR")
    market.add_instrument("FINE", "0.00001")
    for name, independent in (("sub", 0), ("four", 0), ("own", 1)):
        market.apply(c.CreateAccount(market.member_id("alice"), name, name, "op", independent))
    market.submit("bob", "ABC", "sell", 4, 101)
    for token in ("open", "done", "former"):
        rest(market, token)
    rest(market, "hidden", OrderFlag.HIDDEN)
    rest(market, "post", OrderFlag.POST_ONLY)
    rest(market, "gtc", tif="gtc")
    rest(market, "stop", stop_price=200)
    market.cancel("alice", PREFIX + "done")
    market.replace("alice", PREFIX + "former", 5, cl_ord_id=PREFIX + "present")
    return Primary(stack, market)


@pytest.fixture
def alice(primary):
    return Login(primary).lend()


def padded(*tokens):
    return sorted(token.encode().ljust(14) for token in tokens)


def test_requests_become_pythons_records_and_events_its_packets(primary, alice):
    rounds = [
        [
            enter("a"),
            enter("b", shares=4, price=101_0000),
            enter("fourteen-bytes", price=PRICE - 100),
        ],
        [replace("a", "c", 20, PRICE + 100), cancel("fourteen-bytes"), cancel("unknown")],
        [enter("off the tick", price=PRICE + 1), replace("c", "d", 5, PRICE + 1), enter("b")],
        [replace("unknown", "e", 5, PRICE), cancel("open")],
        [enter("f"), replace("f", "fourteen again", 5, PRICE), enter("rejected: 14 b", shares=0)],
    ]
    for packets in rounds:
        alice.send(HEARTBEAT.join(packets))
        assert primary.step() == alice.records(*packets)
    primary.step()
    page, received = primary.page(), alice.received()

    assert received == alice.expected(page)
    assert {packet[3:4] for packet in received} == {b"A", b"E", b"U", b"C", b"J"}
    assert (page.returned, page.packets_sent) == ([], [(alice.id, len(received))])


def with_capacity(packet, capacity):
    return packet[:44] + capacity.encode() + packet[45:]


@pytest.mark.parametrize("strict", [True, False])
def test_every_plain_order_is_native_from_the_first_and_as_in_python(stack, strict):
    market = new_market()
    market.add_instrument("EIGHTCHR", phase="pre_open")
    for name in ("sub", "four"):
        market.apply(c.CreateAccount(market.member_id("alice"), name, name, "op"))
    primary = Primary(stack, market)
    alice = Login(primary, strict=strict).lend()
    times = [
        *product((0, MARKET_HOURS, 99_999), "N "),
        *product([0] if strict else [0, 99_999], "OC"),
    ]
    names = cycle(product(("ABC", " ABC\0", "EIGHTCHR"), ("", "sub", "four", "\0sub", "\0 ")))
    received = []
    for side, display in product("BSTE", "YANP"):
        packets = []
        for capacity, (tif, cross) in product("APRO", times):
            stock, firm = next(names)
            terms = {"stock": stock, "firm": firm, "display": display, "tif": tif, "cross": cross}
            price = PRICE - 100 if side == "B" else PRICE + 100
            order = enter(f"{side}{display}{len(packets)}", side, 10, price, **terms)
            packets.append(with_capacity(order, capacity))
        alice.send(b"".join(packets))
        assert primary.step() == alice.records(*packets)
        received += alice.received()
    primary.step()
    page = primary.page()
    received += alice.received()

    assert page.returned == []
    assert received == alice.expected(page)
    accepted = [packet for packet in received if packet[3:4] == b"A"]
    for offset, codes in ((26, b"BSTE"), (51, b"YNP"), (60, b"APRO"), (66, b"NOC")):
        assert {packet[offset] for packet in accepted} == set(codes)
    primary.loop.recall(alice.id)
    assert set(alice.session.shapes()) == alice.requests.shapes


def test_a_strict_session_checks_replaces_from_its_second_shape_on(primary):
    alice = Login(primary, strict=True)
    alice.session.add_shape(0, TimeInForce.DAY)
    alice.lend().send(enter("a", tif=0, display="N") + replace("done", "used", 5, PRICE))
    assert len(primary.step()) == 2
    alice.send(enter("b", display="N") + replace("done", "unused", 5, PRICE))

    assert primary.step() == alice.records(enter("b", display="N"))


def test_a_symbol_is_left_to_python_once_another_shard_owns_it(primary, alice):
    def put(namespace, key, value):
        primary.step(PutRecord(ANY_VERSION, namespace, key, json.encode(value), key, "op"))
        primary.step()
        for batch in map(EventBatch, primary.page().batches):
            primary.directory.on_batch(batch)
            alice.names.on_batch(batch)

    put(SELF, SELF_KEY, "s1")
    put(SYMBOLS, "EIGHTCHR", Placement("s2"))
    moved = enter("b", stock="EIGHTCHR")
    alice.send(enter("a") + moved)

    assert primary.step() == alice.records(enter("a"))
    assert alice.session.take_back()[0] == moved


def test_a_packet_is_read_with_its_last_byte(primary, alice):
    packet = enter("a")
    for part in (packet[:1], packet[1:2], packet[2:-1]):
        alice.send(part)
        assert primary.step() == []
    alice.send(packet[-1:])

    assert primary.step() == alice.records(packet)


FOR_PYTHON = {
    "the head of a long packet": (51).to_bytes(2),
    "an empty packet": bytes(2),
    "a logout": frame(b"", b"O"),
    "another packet type": frame(cancel("open")[3:], b"+"),
    "a short message": frame(b"X"),
    "a long cancel": frame(cancel("open")[3:] + b"\0"),
    "a short replace": frame(replace("open", "new", 5, PRICE)[3:-1]),
    "another type with a cancel's size": frame(b"Z" + cancel("open")[4:]),
    "another type with a replace's size": frame(b"Z" + replace("open", "new", 5, PRICE)[4:]),
    "a blank token": cancel(""),
    "an unprintable token": cancel("a\x01"),
    "a reduction": cancel("open", 5),
    "a modify": modify("open", "B", 5),
    "a market order": enter("new", price=MARKET_PRICE),
    "an unknown symbol": enter("new", stock="XYZ"),
    "a blank symbol": enter("new", stock=""),
    "an unknown account": enter("new", firm="none"),
    "an unknown side": enter("new", "?"),
    "an unknown display": enter("new", display="?"),
    "an unknown cross": enter("new", cross="?"),
    "a tick that OUCH cannot hold": enter("new", stock="FINE"),
    "an independent account": enter("new", firm="own"),
    "a cancel of a replaced token": cancel("former"),
    "a replace without a new token": replace("open", "", 5, PRICE),
    "a replace without shares": replace("open", "new", 0, PRICE),
    "a replace without a price": replace("open", "new", 5, 0),
    "a replace at the market": replace("open", "new", 5, MARKET_PRICE),
}


@pytest.mark.parametrize("name", FOR_PYTHON)
def test_the_session_returns_to_python_with_an_unusual_packet_unread(primary, alice, name):
    alice.send(enter("first") + FOR_PYTHON[name])

    assert primary.step() == alice.records(enter("first"))
    assert primary.page().returned == [(1, alice.id, 1)]
    assert alice.session.take_back() == (FOR_PYTHON[name], 0, [])


@pytest.mark.parametrize(
    ("token", "terms", "is_native"),
    [
        ("open", {}, True),
        ("open", {"display": "A"}, True),
        ("open", {"tif": MARKET_HOURS}, True),
        ("hidden", {"display": "N"}, True),
        ("post", {"display": "P"}, True),
        ("unknown", {}, True),
        ("open", {"tif": MARKET_HOURS - 1}, False),
        ("open", {"min_qty": 1}, False),
        ("open", {"display": "N"}, False),
        ("unknown", {"display": "?"}, False),
        ("hidden", {}, False),
        ("gtc", {}, False),
        ("stop", {}, False),
    ],
)
def test_a_strict_session_leaves_a_replace_of_other_terms_to_python(
    primary, token, terms, is_native
):
    alice, packet = Login(primary, strict=True).lend(), replace(token, "new", 5, PRICE, **terms)
    alice.send(packet)

    assert primary.step() == alice.records(packet) * is_native
    assert bool(primary.page().returned) != is_native


CHANGE = replace("open", "new", 5, PRICE)
ENTER_AND_CHANGE = [enter("a"), replace("a", "b", 5, PRICE)]


@pytest.mark.parametrize(
    ("mode", "packets", "waits"),
    [
        ("plain", [CHANGE, cancel("new")], True),
        ("plain", [replace("open", "new", 5, PRICE + 1), cancel("open")], True),
        ("plain", [CHANGE, cancel("gtc")], False),
        ("plain", ENTER_AND_CHANGE, False),
        ("strict", ENTER_AND_CHANGE, True),
        ("checked", ENTER_AND_CHANGE, True),
        ("strict", [cancel("open"), CHANGE], True),
        ("strict", [enter("a"), cancel("a")], False),
        ("strict", [enter("a"), CHANGE], False),
    ],
)
def test_a_request_waits_for_an_earlier_one_that_could_change_its_lookup(
    primary, mode, packets, waits
):
    alice = Login(primary, strict=mode == "strict").lend(checks_replaces=mode == "checked")
    alice.send(b"".join(packets))
    first, second = alice.records(*packets)

    entries = [[first], [second]] if waits else [[first, second], []]
    assert [primary.step(), primary.step()] == entries


def test_a_checked_replace_is_ignored_only_if_its_order_is_gone(primary):
    alice = Login(primary).lend(checks_replaces=True)
    alice.send(replace("done", "unused", 5, PRICE) + CHANGE)

    assert primary.step() == alice.records(CHANGE)
    assert primary.in_flight.command_count == 1


def test_a_replace_of_a_token_whose_own_replace_failed_is_ignored_until_it_is_entered(
    primary, alice
):
    alice.send(replace("unknown", "a", 5, PRICE))
    primary.step()
    alice.send(replace("a", "ignored", 5, PRICE) + b"".join(ENTER_AND_CHANGE))

    first, second = alice.records(*ENTER_AND_CHANGE)
    assert [primary.step(), primary.step()] == [[first], [second]]


def test_python_gets_the_cancel_count_and_the_tokens_that_may_name_no_order(primary, alice):
    alice.send(CHANGE + replace("unknown", "refused", 5, PRICE) + cancel("gtc"))
    primary.step()
    primary.step(c.ReplaceOrder(alice.member_id, 0, 4, 0, PREFIX + "newer", PREFIX + "new"))
    primary.step()
    assert primary.page().returned == []
    primary.loop.recall(alice.id)
    _, cancels, doubtful = alice.session.take_back()

    assert (cancels, sorted(doubtful)) == (1, padded("open", "new", "unknown", "refused"))
    assert alice.session.take_back()[2] == []


def test_a_later_loan_goes_on_with_pythons_count_of_cancels(primary):
    alice = Login(primary)
    alice.requests.cancels = 7
    alice.session.prepare(cancel("open"), 7, False)
    assert primary.loop.lend(alice.session, alice.wire)

    assert primary.step() == alice.records(cancel("open"))


def test_python_reports_the_whole_entry_that_accepts_an_independent_accounts_order(primary, alice):
    [record] = alice.records(enter("a", firm="own"))
    alice.send(cancel("open") + cancel("gtc"))
    primary.step(decode_command(decode_command_record(record)))
    primary.step()

    assert (alice.received(), primary.page().returned) == ([], [(1, alice.id, 2)])


def renamed(order, cl_ord_id, **changes):
    return structs.replace(order, cl_ord_id=cl_ord_id, **changes)


LONG_ID = PREFIX + "x" * 15


@pytest.mark.parametrize(
    "name", ["renamed", "adopted", "long id", "long id, rejected", "with terms", "refused"]
)
def test_an_unusual_event_of_the_login_is_left_to_python(primary, alice, name):
    member_id = alice.member_id
    [record] = alice.records(enter("a"))
    plain = decode_command(decode_command_record(record))
    commands = {
        "renamed": [c.ReplaceOrder(member_id, 0, 5, 0, "from FIX", PREFIX + "open")],
        "adopted": [
            renamed(plain, "from FIX"),
            c.ReplaceOrder(member_id, 0, 5, 0, PREFIX + "a", "from FIX"),
        ],
        "long id": [renamed(plain, LONG_ID)],
        "long id, rejected": [renamed(plain, LONG_ID, order_qty=0)],
        "with terms": [c.NewOrderWithTerms(plain, OrderTerms(display_qty=1))],
        "refused": [c.ReplaceOrder(member_id, 0, -1, 0, "from FIX", PREFIX + "open")],
    }[name]
    primary.step(*commands)
    primary.step()

    assert (alice.received(), primary.page().returned) == ([], [(1, alice.id, 0)])


def test_the_replace_of_an_order_with_terms_is_left_to_python(stack):
    market = new_market()
    rest(market, "open", display_qty=2)
    primary = Primary(stack, market)
    alice = Login(primary).lend()
    alice.send(CHANGE)
    primary.step()
    primary.step()

    assert (alice.received(), primary.page().returned) == ([], [(1, alice.id, 1)])


def test_two_members_with_one_prefix_each_get_only_their_own_reports(primary, alice):
    bob = Login(primary, "bob").lend()
    rounds = [
        (alice, enter("a") + enter("bad", price=PRICE + 1)),
        (alice, replace("a", "b", 9, PRICE) + replace("open", "bad too", 5, PRICE + 1)),
        (bob, enter("a", "S", 4)),
        (alice, cancel("b") + cancel("unknown")),
    ]
    for login, packets in rounds:
        login.send(packets)
        primary.step()
    primary.step()
    page = primary.page()

    assert page.returned == []
    assert alice.received() == alice.expected(page)
    assert bob.messages() == [("A", "a"), ("E", "a")]


def test_a_session_is_not_for_python_to_use_while_it_is_lent(alice):
    with pytest.raises(RuntimeError, match="the session is lent"):
        alice.session.take_back()


def test_a_prefix_has_at_most_12_characters():
    LOOP.OuchSession().open(1, 1, "ouch:sixsix:", False)
    with pytest.raises(ValueError, match="at most 12"):
        LOOP.OuchSession().open(1, 1, "ouch:seven77:", False)
