"""What follows a customer from alice/client to bob/heir: controls, KYC status and users."""

from __future__ import annotations

from types import SimpleNamespace
from unittest.mock import call

import msgspec
import pytest
from msgspec.structs import replace

from exchange.api.v1 import risk_service_pb2 as risk
from exchange.api.v1.admin_service_pb2 import UpdateAccountRequest
from exchange.api.v1.policy_service_pb2 import SetKycStatusRequest
from exchange.client import kill_target
from exchange.model.enums import KillScope, Standing
from exchange.model.market.instrument import Account
from exchange.model.store import namespaces
from exchange.rpc.access.accounts.kyc_status import POLICY_KEY, KycRecord
from exchange.rpc.access.identities import User
from exchange.services.clearing.amounts import ONE
from exchange.services.clearing.succession import access
from tests.exchange.services.clearing.service_fakes import (
    ALICE,
    CLIENT,
    client_error,
    virtual_time,
)
from tests.exchange.services.clearing.succession.fake_engines import (
    HEIR,
    ISOLATED,
    VenueWithEngines,
    pool,
    view,
)

HEIR_NAMES = {"member": "bob", "account": "heir"}
STOPS = ("client.call", "update_account", "engage_kill_switch")
DISABLE = call.client.update_account("bob", "heir", Standing.DISABLED)
REDUCE = call.client.call(UpdateAccountRequest(request_id="id", reduce_only=True, **HEIR_NAMES))


def new_venue(shards):
    venue = VenueWithEngines(shards)
    venue.killed = set()
    venue.ctx.directory = SimpleNamespace(is_killed=lambda *target: target in venue.killed)
    venue.answers["client.whole"] = risk.GetRiskSettingsResponse()
    venue.answers["home.runaway_limits"] = []
    return venue


@pytest.fixture
def venue(monkeypatch):
    monkeypatch.setattr(access, "new_id", lambda: "id")
    return new_venue(1)


def store(venue, namespace, key, value):
    venue.home.store(namespace, str(key), msgspec.json.encode(value))


def change_client(venue, **fields):
    venue.market.put_account(replace(venue.market.accounts[CLIENT], **fields))


def set_kyc(status, state=""):
    return call.client.call(SetKycStatusRequest(status=status, state=state, **HEIR_NAMES))


async def copied(venue, *names):
    await access.copy_controls(venue.keeper, CLIENT, HEIR, "default of alice")
    return venue.calls.of(*names)


@virtual_time()
async def test_only_the_members_own_users_count_as_its_investors(venue):
    def add_users():
        store(venue, namespaces.USERS, "ivy", User("1", "investor", "alice", "client"))
        store(venue, namespaces.USERS, "joe", User("2", "investor", "bob", "alice"))
        store(venue, namespaces.USERS, "kim", User("3", "trader", "alice"))
        store(venue, namespaces.USERS, "damaged", 7)

    venue.answers["ctx.sync"] = add_users

    assert await access.with_investor(venue.keeper, 1) == [CLIENT]


@pytest.mark.parametrize(("shards", "waits"), [(1, []), (2, ["client.await_copies"])])
@virtual_time()
async def test_controls_are_read_once_they_are_up_to_date(shards, waits):
    names = [made[0] for made in await copied(new_venue(shards))]

    assert names[: names.index("home.portfolios")] == ["ctx.sync", *waits]


@pytest.mark.parametrize(("own", "expected"), [(None, 5), (7, 7)])
@virtual_time()
async def test_inherited_limits_do_not_replace_an_accounts_own(venue, own, expected):
    venue.views[0, CLIENT] = account = view(max_position=5)
    if own:
        account.portfolio.own_limits.max_position = own
    venue.answers["client.set_account_limits"] = client_error("NO_CHANGE")

    assert await copied(venue, "set_account_limits") == [
        call.client.set_account_limits("bob", "heir", risk.AccountLimits(max_position=expected))
    ]


@virtual_time()
async def test_restrictions_and_runaway_limits_of_the_whole_member_stay_behind(venue):
    names = ("client", "")
    rows = [risk.Restriction(member="alice", account=name, symbol="ABC") for name in names]
    limits = [SimpleNamespace(member="alice", account=name) for name in names]
    venue.answers |= {
        "client.whole": risk.GetRiskSettingsResponse(restrictions=rows),
        "client.add_restriction": client_error("ALREADY_RESTRICTED"),
        "home.runaway_limits": [SimpleNamespace(limits=one) for one in limits],
        "client.set_runaway_limits": client_error("NO_CHANGE"),
    }

    assert await copied(venue, "add_restriction", "set_runaway_limits") == [
        call.client.add_restriction(
            risk.Restriction(symbol="ABC", **HEIR_NAMES), "default of alice"
        ),
        call.client.set_runaway_limits(SimpleNamespace(**HEIR_NAMES)),
    ]


@virtual_time()
async def test_holds_of_staff_and_margin_settings_are_copied_on_their_shard():
    venue = new_venue(2)
    holds = venue.books.holds_on(1)
    holds.put((CLIENT, "USD"), (90 * ONE, 40 * ONE))
    holds.put((CLIENT, "EUR"), (90 * ONE, 0))
    holds.put((ALICE, "USD"), (90 * ONE, 90 * ONE))
    pools = pool("BTC", leverage=3, mode=ISOLATED), pool("ETH", leverage=50), pool("RETIRED")
    venue.views[1, CLIENT] = view(*pools, is_hedge=True)

    assert await copied(venue, "hold", "position_mode", "leverage") == [
        call.east.set_withdrawal_hold("bob", "USD", "40", account="heir"),
        call.east.set_position_mode("hedge", **HEIR_NAMES),
        call.east.set_leverage("BTC", 3, mode=ISOLATED, **HEIR_NAMES),
        call.east.set_leverage("ETH", 20, mode=0, **HEIR_NAMES),
    ]


@pytest.mark.parametrize(
    ("gate", "first_pending", "expected"),
    [
        (None, 0, []),
        (None, HEIR, [set_kyc("approved")]),
        (None, CLIENT, [set_kyc("pending")]),
        (KycRecord("suspended", state="closed"), 0, [set_kyc("suspended", "closed")]),
        ("damaged", 0, [set_kyc("suspended")]),
    ],
)
@virtual_time()
async def test_the_new_account_gets_the_kyc_status_of_the_old(venue, gate, first_pending, expected):
    store(venue, namespaces.POLICIES, POLICY_KEY, first_pending)
    if gate:
        store(venue, namespaces.GATES, CLIENT, gate)

    assert await copied(venue, *STOPS) == expected


@pytest.mark.parametrize(
    ("gate", "expected"),
    [
        (None, [DISABLE, REDUCE]),
        (KycRecord("pending"), [set_kyc("pending"), DISABLE, REDUCE]),
        (KycRecord("pending", reopens=True), [set_kyc("pending"), REDUCE]),
        (KycRecord("pending", reduces=True), [set_kyc("pending"), DISABLE]),
    ],
)
@virtual_time()
async def test_a_stop_is_copied_unless_only_kyc_keeps_it(venue, gate, expected):
    change_client(venue, standing=Standing.DISABLED, reduce_only=1)
    if gate:
        store(venue, namespaces.GATES, CLIENT, gate)

    assert await copied(venue, *STOPS) == expected


@virtual_time()
async def test_a_repeat_after_the_move_does_not_disable_the_new_account(venue):
    change_client(venue, standing=Standing.DISABLED)
    store(venue, namespaces.GATES, CLIENT, KycRecord("pending"))
    store(venue, namespaces.PORTED_TO, "alice/client", "bob/heir")

    assert await copied(venue, *STOPS) == []


@pytest.mark.parametrize(
    ("killed", "count"), [([], 0), ([CLIENT], 1), ([CLIENT, ALICE], 0), ([CLIENT, HEIR], 0)]
)
@virtual_time()
async def test_only_an_accounts_own_kill_switch_is_copied_and_only_once(venue, killed, count):
    change_client(venue, parent_id=ALICE)
    venue.killed.update((KillScope.ACCOUNT, key) for key in killed)
    target = kill_target("account", **HEIR_NAMES)
    engaged = call.client.engage_kill_switch(target, "engaged before the default of alice")

    assert await copied(venue, *STOPS) == [engaged] * count


@pytest.mark.parametrize(
    ("gates", "expected"),
    [
        ({}, []),
        ({CLIENT: "approved"}, []),
        ({CLIENT: "rejected", HEIR: "approved"}, [set_kyc("rejected")]),
        ({CLIENT: "rejected", HEIR: "pending"}, []),
    ],
)
@virtual_time()
async def test_linking_brings_a_block_that_came_after_the_controls(venue, gates, expected):
    for key, status in gates.items():
        store(venue, namespaces.GATES, key, KycRecord(status))

    await access.link_accounts(venue.keeper, CLIENT, HEIR)

    assert venue.calls.take() == [
        call.client.put_record(namespaces.PORTED_FROM, "bob/heir", b'"alice/client"'),
        call.client.put_record(namespaces.PORTED_TO, "alice/client", b'"bob/heir"'),
        *expected,
    ]


@virtual_time()
async def test_a_payout_stop_moves_to_the_new_account(venue):
    venue.home.store(namespaces.ACCOUNT_STOPS, "alice/client", b"stop")

    await access.link_accounts(venue.keeper, CLIENT, HEIR)

    assert venue.calls.take()[2:] == [
        call.client.put_record(namespaces.ACCOUNT_STOPS, "bob/heir", b"stop"),
        call.client.delete_record(namespaces.ACCOUNT_STOPS, "alice/client"),
    ]


@virtual_time()
async def test_investors_and_sub_accounts_move_and_the_old_accounts_are_disabled(venue):
    venue.market.put_account(Account(13, 1, "client.a", parent_id=CLIENT))
    venue.market.put_account(Account(23, 2, "heir.a", parent_id=HEIR))
    store(venue, namespaces.SUB_ACCOUNTS, "alice/client", ["client.a", "client.later"])
    venue.answers["client.update_account"] = client_error("NO_CHANGE")
    venue.answers["client.list_users"] = [
        SimpleNamespace(name="ivy", role="investor", account="client"),
        SimpleNamespace(name="kim", role="trader", account=""),
    ]

    await access.move_users(venue.keeper, {CLIENT: HEIR, 13: 23})

    assert venue.calls.take() == [
        call.ctx.sync(),
        call.client.put_record(namespaces.SUB_ACCOUNTS, "bob/heir", b'["heir.a"]'),
        call.client.update_account("alice", "client", Standing.DISABLED),
        call.client.update_account("alice", "client.a", Standing.DISABLED),
        call.client.list_users(member="alice"),
        call.client.update_user("ivy", role="investor", **HEIR_NAMES),
    ]
