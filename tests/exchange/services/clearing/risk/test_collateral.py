"""How much collateral can be posted and returned, and how that changes a margin call."""

from __future__ import annotations

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.model.units import NS_PER_S
from exchange.services.clearing.books.records import DefaultCase
from exchange.services.clearing.risk import margin
from tests.exchange.services.clearing.plain_books import PlainBooks, cash, refused
from tests.exchange.services.clearing.service_fakes import ALICE, BOB, NOW_NS


@pytest.fixture
def venue():
    """Alice has 1,400 USD, and has bought 10 ABC at 100. Her requirement is 15 % of that."""
    venue = PlainBooks()
    venue.give(ALICE, 1400)
    venue.owe(ALICE, 10)
    venue.owe(BOB, -10)
    return venue


def post(venue, amount, purpose="", **values):
    values = {"member": "alice", "currency": "usd"} | values
    request = pb.PostCollateralRequest(amount=str(amount), purpose=purpose, **values)
    return margin.post_collateral(venue.books, request)()


@pytest.mark.parametrize(
    ("amount", "values", "problem"),
    [
        (1, {"currency": "u s"}, "currency: 'U S' is not a code"),
        (1, {"member": ""}, "member: name one for margin"),
        (1, {"purpose": "capital"}, "member: name one for margin"),
        (0, {}, "cannot move 0 USD"),
        ("400.01", {}, "400 is available"),
        (1, {"member": "bob"}, ": 0 is available"),
        ("-1e-18", {}, ": 0 is available"),
    ],
)
def test_collateral_that_is_refused(venue, amount, values, problem):
    with refused(problem):
        post(venue, amount, **values)


@pytest.mark.parametrize(
    ("purpose", "member", "most"),
    [("margin", "alice", 250), ("default_fund", "alice", 400), ("capital", "", 400)],
)
def test_collateral_is_returned_down_to_the_requirement(venue, purpose, member, most):
    assert post(venue, 400, purpose, member=member) == f"posted 400 USD {purpose}"
    with refused(f": {most} is available"):
        post(venue, f"-{most}.01", purpose, member=member)
    assert post(venue, -most, purpose, member=member) == f"returned {most} USD {purpose}"


def test_a_defaulter_can_post_collateral_but_gets_none_back_until_it_has_paid(venue):
    case = venue.books.default_cases.put(1, DefaultCase())
    assert post(venue, "1e-18", "default_fund").startswith("posted")
    with refused("alice gets no collateral back"):
        post(venue, "-1e-18", "default_fund")
    case.is_settled = True
    assert post(venue, "-1e-18", "default_fund").startswith("returned")


def test_a_call_keeps_its_deadline_until_margin_meets_it(venue):
    books, deadline_ns = venue.books, NOW_NS + 3600 * NS_PER_S
    venue.configure(margin_calls=True)
    margin.run_calls(books)
    books.now_ns += NS_PER_S
    post(venue, 50, "default_fund")
    post(venue, 100)
    cover = books.covers[1, "USD"]
    assert (cover.call, margin.deadlines(books)[1, "USD"]) == (cash(50), deadline_ns)
    margin.mark_overdue(books, (1, "USD"))
    assert list(margin.deadlines(books)) == [(2, "USD")]
    post(venue, 60)
    assert (cover.call, cover.deadline_ns, cover.is_overdue) == (0, 0, False)
