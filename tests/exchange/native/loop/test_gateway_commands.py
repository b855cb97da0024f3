"""Which of a gateway's frames the loop puts into an entry, and which it passes to Python."""

from __future__ import annotations

import time

import pytest

from exchange.api.v1 import order_service_pb2 as pb
from exchange.model import command as c
from exchange.model.store import namespaces as ns
from exchange.model.units import NS_PER_S
from exchange.model.wire.codec import decode_command, decode_command_record, encode_command
from exchange.protocols.gateway_link.commands import PlainCancel, PlainReplace
from exchange.protocols.gateway_link.frames import CHANNEL, HEAD, MESSAGE, RECORDS, frame
from exchange.rpc.access.access_log import ROW
from tests.exchange.native.loop.gateways import (
    ALICE,
    BOB,
    KEY,
    LANE,
    LIMIT_DAY,
    OTHER_LANE,
    Link,
    linked,
    message,
    order,
    records,
)
from tests.exchange.native.loop.primary import new_market
from tests.exchange.native.loop.sockets import KIB, needs_loop

pytestmark = needs_loop
HOUR_S = 3600


def commands(entry):
    return [decode_command(decode_command_record(record)) for record in entry]


def ids(entry):
    return [command.cl_ord_id for command in commands(entry)]


@pytest.mark.parametrize("framed", [records, message])
def test_commands_enter_the_log_with_the_member_and_session_of_the_permit(stack, framed):
    primary, link = linked(stack)
    link.permit(BOB, session_id=2)
    new = order("new", qty=3, price=5, source="fix", tags="1=2")
    change = PlainReplace("change", "new", order_qty=2, price=6)
    link.send(framed(new, change, PlainCancel("end", order_id=9)))

    ids_and_type = BOB, primary.copy.account_id("bob"), 1, new.side, *LIMIT_DAY
    expected = [
        c.NewOrder(*ids_and_type, 0, 0, 3, 5, 0, "new", source="fix", tags="1=2"),
        c.ReplaceOrder(BOB, 0, 2, 6, "change", "new"),
        c.CancelOrder(BOB, 9, "end", ""),
    ]
    assert primary.step() == [encode_command(command, 2) for command in expected]


RECORD = order("a").record()


def resized(record, size):
    return size.to_bytes(2, "little") + record[2:]


def request(**fields):
    return frame(MESSAGE, pb.OrderSessionRequest(**fields).SerializeToString(), LANE)


SUBMIT = {"request_no": 1, "submit": order("a").message()}
BAD_RECORDS = {
    "no record": b"",
    "a cut head": RECORD + RECORD[:10],
    "a size below the head": resized(RECORD, 10),
    "a size beyond the frame": resized(RECORD, len(RECORD) + 1),
    "a text too few": resized(RECORD[:-1], len(RECORD) - 1),
    "a text too many": resized(RECORD + b"\0", len(RECORD) + 1),
    "an unknown kind of record": RECORD + RECORD[:2] + b"\x09" + RECORD[3:],
}
FOR_PYTHON = {name: frame(RECORDS, content, LANE) for name, content in BAD_RECORDS.items()} | {
    "a text beyond ASCII": records(order("a", tags="é")),
    "an unknown symbol": records(order("a"), order("b", symbol="XYZ")),
    "an unknown symbol in a message": message(order("a"), order("b", symbol="XYZ")),
    "too many commands": records(*map(order, "abcd")),
    "another kind of frame": frame(CHANNEL, message(order("a"))[HEAD.size :], LANE),
    "a cut message": frame(MESSAGE, message(order("a"), order("b"))[HEAD.size : -1], LANE),
    "a logon": request(logon={}, commands=[SUBMIT]),
    "an invalid command": request(commands=[SUBMIT, {"request_no": 2}]),
    "a mass cancel": message(order("a"), pb.MassCancel(cl_ord_id="all")),
}


@pytest.mark.parametrize("name", FOR_PYTHON)
def test_an_unusual_frame_goes_to_python_with_the_rest_of_its_lane(stack, name):
    primary, link = linked(stack, session_commands=3)
    later = records(order("later"))
    link.send(FOR_PYTHON[name] + later + records(*map(order, "xyz"), lane=OTHER_LANE))

    assert ids(primary.step()) == ["x", "y", "z"]
    assert link.passed() == [FOR_PYTHON[name], later]


@pytest.mark.parametrize("reason", ["expired", "revoked", "unknown account"])
def test_a_lane_without_a_valid_permit_goes_to_python(stack, reason):
    primary, link = linked(stack)
    if reason == "revoked":
        link.gateways.revoke(link.id, LANE)
    else:
        link.permit(ALICE, **{"until_ns" if reason == "expired" else "account_id": 999})
    link.send(records(order("a")))

    assert (primary.step(), link.passed()) == ([], [records(order("a"))])


@pytest.mark.parametrize("session_id", [0, 1])
def test_without_a_session_python_checks_the_price_of_a_scaled_instrument(stack, session_id):
    primary, link = linked(stack)
    link.gateways.set_instrument(1, "ABC", True)
    link.permit(ALICE, session_id=session_id)
    link.send(records(order("a")))

    assert (len(primary.step()), len(link.passed())) == ((1, 0) if session_id else (0, 1))


@pytest.mark.parametrize(("namespace", "is_routine"), [(ns.MARKS, True), ("keys", False)])
def test_a_changed_record_ends_older_permits_unless_it_is_routine(stack, namespace, is_routine):
    primary, link = linked(stack)
    primary.step(c.PutRecord(0, namespace, "key", b"value", "request", "test"))
    index = primary.in_flight.log_index
    link.permit(ALICE, checked_index=index - 1)
    link.permit(ALICE, OTHER_LANE, checked_index=index)
    link.send(records(order("old")) + records(order("new"), lane=OTHER_LANE))

    assert ids(primary.step()) == ["old"] * is_routine + ["new"]


def test_every_frame_goes_to_python_while_it_has_yet_to_answer_an_earlier_entry(stack):
    primary, link = linked(stack)
    primary.step(c.CreateAccount(ALICE, "new", "request", "test"))
    link.send(records(order("a")))

    assert (primary.step(), link.passed()) == ([], [records(order("a"))])


def test_a_new_permit_lets_no_frame_overtake_those_that_wait_for_python(stack):
    primary, link = linked(stack)
    gateways = link.gateways
    gateways.revoke(link.id, LANE)
    link.send(records(order("a")))
    primary.step()
    assert not gateways.take_back_passed(link.id)
    link.permit(ALICE)
    link.send(records(order("b")) + records(order("c"))[:30])
    assert primary.step() == []

    assert gateways.take_back_passed(link.id)
    assert gateways.pending_lanes(link.id) == ([], [])
    assert ids(primary.step()) == ["a", "b"]
    link.send(records(order("c"))[30:])
    assert ids(primary.step()) == ["c"]


@pytest.mark.parametrize("event", ["revoked", "taken"])
def test_a_held_permit_ends_when_it_is_revoked_or_python_takes_its_frame(stack, event):
    primary, link = linked(stack)
    link.send(FOR_PYTHON["a logon"])
    primary.step()
    link.permit(ALICE)
    if event == "revoked":
        link.gateways.revoke(link.id, LANE)
    else:
        assert link.passed()

    assert not link.gateways.take_back_passed(link.id)


def test_python_gets_a_frame_only_after_the_results_of_its_lane(stack):
    primary, link = linked(stack)
    gateways, other = link.gateways, Link(stack, link.gateways, 2)
    link.send(records(order("a")) + FOR_PYTHON["a logon"])
    other.send(records(order("no permit")))
    primary.step()
    assert (link.passed(), other.passed()) == ([], [records(order("no permit"))])
    assert gateways.pending_lanes(link.id) == ([LANE], [LANE])
    assert gateways.pending_lanes(other.id) == ([], [])
    gateways.take_notifications()
    primary.step()

    assert gateways.take_notifications() == [(link.id, [], False)]
    assert (len(link.frames()), link.passed()) == (1, [FOR_PYTHON["a logon"]])


@pytest.mark.parametrize(("own", "count"), [(0, 5), (1, 5), (2, 4)])
def test_gateways_get_half_of_the_commands_that_python_leaves(stack, own, count):
    primary, link = linked(stack, entry_commands=10)
    link.send(b"".join(records(order(name)) for name in "abcdefg"))
    first = primary.step(*[c.CancelOrder(ALICE, 9, "", "")] * own)

    assert (ids(first[own:]), ids(primary.advance())) == (
        [*"abcdefg"[:count]],
        [*"abcdefg"[count:]],
    )


@pytest.mark.parametrize(("missing", "count"), [(0, 2), (1, 1)])
def test_gateways_get_half_of_the_bytes_that_python_leaves(stack, missing, count):
    command = c.CancelOrder(ALICE, 9, "a", "")
    primary, link = linked(stack, entry_bytes=5 * len(encode_command(command)) - missing)
    link.send(records(PlainCancel("a", order_id=9)) * 3)

    assert commands(primary.step(command)) == [command] * (1 + count)
    assert link.passed() == []


def test_a_frame_that_fits_no_entry_goes_to_python(stack):
    primary, link = linked(stack, entry_commands=4)
    link.send(data := records(*map(order, "abc")))

    assert (primary.step(), link.passed()) == ([], [data])


@pytest.mark.parametrize("excess", [0, 1])
def test_the_loop_translates_frames_of_up_to_64_kib(stack, excess):
    primary, link = linked(stack, entry_commands=4000, session_commands=2000)
    record = PlainCancel("a", order_id=9).record()
    count, rest = divmod(64 * KIB + excess, len(record))
    last = PlainCancel("a" * (1 + rest), order_id=9).record()
    link.send(frame(RECORDS, record * (count - 1) + last, LANE))
    primary.step()  # one read does not complete the frame

    assert len(primary.step()) == count * (not excess)
    assert len(link.passed()) == excess


def test_links_take_turns_to_be_first(stack):
    primary, first = linked(stack)
    links = [first, Link(stack, first.gateways, 2), Link(stack, first.gateways, 3)]
    entries = []
    for turn in range(3):
        for link in links:
            link.permit(ALICE)
            link.send(records(order(f"{link.id} in turn {turn}")))
        entries.append("".join(name[0] for name in ids(primary.step())))

    assert sorted(entries) == ["123", "231", "312"]


def test_a_link_is_not_read_while_its_frames_wait_for_an_entry(stack):
    primary, link = linked(stack, entry_commands=2)
    link.send(records(order("a")) + records(order("b")))
    primary.step()
    link.send(records(order("c")))

    assert ids(primary.advance()) == ["b"]
    assert link.wire.read() == (records(order("c")), True)


def test_python_leaves_the_input_to_a_loop_that_has_just_read(stack):
    primary, link = linked(stack)
    link.send(records(order("a")))
    before_ns = time.monotonic_ns()
    primary.step()
    link.send(records(order("b")))
    link.gateways.pass_input(before_ns)  # as long as the machine has been running

    assert ids(primary.advance()) == ["b"]


def market_with_accounts():
    """Alice has the accounts "own" and "other", with an order of that name in each."""
    market = new_market()
    for name in ("own", "other"):
        market.submit("alice", "ABC", "buy", 1, 90, cl_ord_id=name, account=name)
    return market


def test_an_account_has_a_rate_meter_beside_that_of_its_member(stack):
    market = market_with_accounts()
    own = market.account_id("alice", "own")
    primary, link = linked(stack, market, command_s=HOUR_S, burst_s=1.5 * HOUR_S)
    link.permit(ALICE, OTHER_LANE, account_id=own)
    over = records(order("over"))
    link.send(records(order("a"), order("b")) + over + records(order("c"), lane=OTHER_LANE))

    assert (ids(primary.step()), link.gateways.pending_lanes(link.id)[1]) == ([*"abc"], [LANE])
    ahead_s = [primary.context.charge(meter, time.monotonic(), 0) for meter in (ALICE, -own)]
    assert [round(seconds / HOUR_S) for seconds in ahead_s] == [2, 1]


@pytest.mark.parametrize(
    ("command", "is_native"),
    [
        (order("a"), True),
        (order("a", account="own"), True),
        (PlainCancel("a", "own"), True),
        (PlainCancel("a", order_id=1), True),
        (PlainReplace("a", "own", order_qty=2), True),
        (order("a", account="other"), False),
        (order("a", id_scope=1), False),
        (order("a", source="fix"), False),
        (pb.NewOrder(cl_ord_id="a", symbol="ABC", terms={"min_qty": 1}), False),
        (PlainCancel("a", "other"), False),
        (PlainCancel("a", order_id=2), False),
        (PlainCancel("a", "own", order_id=1), False),
        (PlainCancel("a", "own", account="other"), False),
    ],
)
def test_a_confined_caller_stays_in_its_account(stack, command, is_native):
    market = market_with_accounts()
    own = market.account_id("alice", "own")
    primary, link = linked(stack, market)
    link.permit(ALICE, account_id=own)
    link.send(message(command))

    assert [one.account_id for one in commands(primary.step())] == [own] * is_native
    assert len(link.passed()) == (not is_native)


def test_the_access_log_gets_each_frame_under_its_key_once_it_is_answered(stack):
    primary, link = linked(stack)
    primary.set_time(primary.copy.now_ns + HOUR_S * NS_PER_S)
    link.permit(BOB, OTHER_LANE, key=KEY + 1)
    for turn in "12":
        before_ns = time.monotonic_ns()
        link.send(
            records(order(f"a{turn}"), order(f"b{turn}")) + records(order(turn), lane=OTHER_LANE)
        )
        primary.step()
        head = primary.in_flight
        assert link.gateways.take_access_rows() == (b"", [KEY, KEY + 1])
        primary.step()
        rows, keys_in_flight = link.gateways.take_access_rows()

        waits_ns = {key: longest for key, *_, longest in primary.context.take_latencies()}
        assert 0 < waits_ns[ALICE] == waits_ns[BOB] < time.monotonic_ns() - before_ns
        times = head.log_index, head.ts_ns, head.ts_ns - waits_ns[ALICE]
        assert list(ROW.iter_unpack(rows)) == [(*times, KEY, 0, 2), (*times, KEY + 1, 2, 1)]
        assert (keys_in_flight, primary.page().access_rows) == ([], b"")
