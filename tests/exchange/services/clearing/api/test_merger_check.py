"""The warning before a merger whose options and indices stay behind on their shard."""

from __future__ import annotations

from functools import partial

import pytest

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import ClientFault
from exchange.model.store.namespaces import INDICES
from exchange.services.clearing.api.merger_check import merger_warning
from tests.exchange.services.clearing.service_fakes import TODAY, FakeVenue, refusal

CLOSED = "the options on ABC are closed out"
UNLESS = "unless XYZ is on shard home by the ex-date, "


def with_options(shards=2):
    venue = FakeVenue(shards)
    venue.add_call("C", 95, days=90)
    return venue


async def warning(venue, **terms):
    usual = {"symbol": "abc", "kind": "merger", "new_symbol": "xyz", "ratio": "1:1"}
    action = usual | {"ex_date": "2040-02-01"} | terms
    return await merger_warning(venue.keeper, pb.AnnounceCorporateActionRequest(action=action))


async def test_only_a_merger_into_shares_on_a_sharded_venue_is_checked():
    assert await warning(with_options(shards=1)) == ""
    venue = with_options()
    assert await warning(venue, kind="spin_off") == ""
    assert await warning(venue, new_symbol="", ratio="", amount="5") == ""
    assert await warning(venue) == UNLESS + CLOSED


async def test_invalid_terms_are_refused_before_any_warning():
    with pytest.raises(ClientFault, match="a merger takes amount, or ratio and new_symbol"):
        await warning(with_options(), ratio="")


async def test_options_that_deliver_the_acquirer_are_not_closed_out():
    venue = with_options()
    venue.books.note_rules(0, 12)
    venue.books.head.has_occ_edition = True
    venue.configure(option_adjustment="deliverable")
    assert await warning(venue) == ""


@pytest.mark.parametrize(("edition", "verb"), [("0.4", "leaves"), ("0.5", "stays in")])
async def test_the_warning_names_the_targets_indices(edition, verb):
    venue = with_options()
    venue.home.directory.edition = edition
    venue.home.store(INDICES, "OTHER", b'{"shares": {"7": 1}}')
    venue.home.store(INDICES, "DAMAGED", b"junk")
    venue.answers["ctx.sync"] = partial(venue.home.store, INDICES, "TOP", b'{"shares": {"1": 1}}')
    assert await warning(venue) == f"{UNLESS}{CLOSED} and ABC {verb} TOP without a successor"


async def test_an_acquirer_on_the_same_shard_must_stay_until_the_ex_date():
    venue = with_options()
    venue.add("BIG")
    assert await warning(venue, new_symbol="BIG") == f"unless BIG stays on shard home, {CLOSED}"
    assert await warning(venue, new_symbol="BIG", ex_date=TODAY) == ""


async def test_from_edition_04_such_a_merger_cannot_go_ex_at_once():
    venue = with_options()
    advice = "; move it with `exctl shard move`, or accept this with a later ex-date"
    with refusal("FAILED_PRECONDITION", UNLESS + CLOSED + advice):
        await warning(venue, ex_date="today")
    venue.home.directory.edition = "0.3"
    assert await warning(venue, ex_date="today") == UNLESS + CLOSED
