"""What the author of a custodian can rely on."""

from __future__ import annotations

import asyncio
import base64
import json
import shutil

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from exchange.errors import ClientFault, OperatorFault
from exchange.model.store.namespaces import ASSETS
from exchange.model.versions.rules_version import RULES_11, RULES_12
from exchange.services.funding.address_checksums import check_address
from exchange.services.funding.custodian_clients import CustodyUnavailable, HttpCustodian
from exchange.services.funding.payment import Payment
from exchange.services.runtime.outbound.webhooks import Signer
from tests.exchange.services.audit.rig import exctl
from tests.exchange.services.funding.rig import ANN, PLAY_NETWORK, SECRET, funded, incoming, signed
from tests.service_rig import refusal
from tests.waiting import eventually
from tests.web_rig import web_venue

KEY = "W" + "1" * 24


@pytest.mark.promise("back-office/custody.md", "A secret is text or `whsec_`, of 16 bytes or more")
def test_a_secret_is_text_or_base64_and_not_short():
    for secret in (SECRET, f"whsec_{base64.b64encode(SECRET.encode()).decode()}"):
        Signer(secret).verify(*signed({}).values())
    with pytest.raises(OperatorFault, match="at least 16 bytes"):
        Signer("fifteen letters")


@pytest.mark.promise("back-office/custody.md", "A wrong or missing answer is no outcome")
@pytest.mark.parametrize(
    "answer",
    [
        {"id": "W" + "2" * 24, "status": "failed"},
        {"id": KEY, "status": "absent"},
        {"id": KEY, "status": "refused"},
        {"id": KEY, "status": "failed", "padding": "x" * 16_384},
        None,
    ],
)
async def test_a_wrong_or_missing_answer_is_no_outcome(answer):
    ended = asyncio.Event()

    async def handle(_):
        if answer is None:
            await ended.wait()
        return web.json_response(answer)

    async with (
        RawTestServer(handle, host="127.0.0.1") as server,
        aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(None if answer else 0.05)) as http,
    ):
        vault = HttpCustodian("vault", str(server.make_url("/")), Signer(SECRET), http)
        with pytest.raises(CustodyUnavailable):
            await vault.withdrawal("send", Payment(KEY, "withdrawal", "alice", "ann", 1, "BTC", 1))
        ended.set()


@pytest.mark.promise(
    "back-office/custody.md", "Callbacks get 200, 401, 403 or 422, and have at most 16 KiB"
)
async def test_callbacks_get_their_http_status(tmp_path):
    async with funded(tmp_path, rig=web_venue) as d:
        guest = await d.v.http()
        for changes, signing, status in (
            ({}, {"age_s": 200}, 200),
            ({}, {}, 200),
            ({}, {"age_s": 301}, 401),
            ({}, {"secret": "another custodian's"}, 401),
            ({"asset": "USD"}, {}, 403),
            ({"amount": "6"}, {}, 422),
            ({"reference": "b", "padding": "x" * 16_384}, {}, 400),
        ):
            parts = signed(incoming("a", "5") | changes, **signing)
            body, headers = parts.pop("body"), {f"webhook-{x}": y for x, y in parts.items()}
            await guest.post("/custody/vault", data=body, headers=headers, status=status)
        await d.wire("100")
        manual = {"type": "withdrawal", "id": await d.withdraw("10", asset="USD")}
        assert await refusal(d.report(manual | {"status": "failed"})) == "NOT_YOURS"
        assert (await d.booked(), await d.cash("USD")) == ("5", "90")


@pytest.mark.promise(
    "back-office/custody.md", "A withdrawal paid after its refund is debited again"
)
async def test_a_withdrawal_that_is_paid_after_its_refund_is_debited_again(tmp_path):
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "10"))
        await d.reaches(key := await d.withdraw("2", address="bad"), "failed")
        assert await d.booked() == "10"
        for _ in range(2):
            await d.report({"type": "withdrawal", "id": key, "status": "completed"})
        assert await d.booked() == "8"
        assert any(key in one for one in d.v.context("funding").notices.current())


@pytest.mark.promise(
    "back-office/custody.md", "Instructions are signed, and `send` has the amount less the fee"
)
@pytest.mark.promise(
    "back-office/custody.md",
    "No `send` during a pause or shortfall, or for a blocked account; an HTTP error raises an "
    "alarm",
)
@pytest.mark.slow
@pytest.mark.parametrize("cause", ["pause", "shortfall", "kill switch", "disabled"])
async def test_send_is_not_repeated_during_a_pause_or_shortfall(tmp_path, cause):
    async with funded(tmp_path, "clearing") as d:
        wallet = d.wallet

        async def set_stop(*, is_on):
            if cause == "pause":
                await d.terms(withdrawals_paused=is_on)
            elif cause == "kill switch":
                call = "EngageKillSwitch" if is_on else "ReleaseKillSwitch"
                await d.staff(call, target={"scope": "KILL_SCOPE_ACCOUNT", **ANN}, reason="theft")
            elif cause == "disabled":
                await d.admin.update_account("alice", "ann", "disabled" if is_on else "active")
            else:
                stated = {"asset": "BTC", "balance": "1" if is_on else "10"}
                await d.staff("ReconcileCustody", statement=[stated])
                if not is_on:  # another balance of the same day needs a release
                    await exctl(d.v, "funding", "release", "BTC")

        await d.report(incoming("a", "10"))
        key = await d.withdraw_into_outage("2")
        await eventually(lambda: key in d.v.context("funding").alarms.get("custody-vault", ""))
        await set_stop(is_on=True)
        for wallet.is_down in (True, False):  # first outwait a `send` that is on its way
            await eventually(lambda n=wallet.calls: wallet.calls > n + 1 or wallet.orders)
        assert not wallet.orders
        if cause in {"kill switch", "disabled"}:
            assert cause in d.v.context("funding").alarms["custody-vault"]
        await set_stop(is_on=False)
        await d.reaches(key, "completed")
        assert wallet.orders[key] == {
            "type": "withdrawal.send",
            "id": key,
            "account": "alice/ann",
            "asset": "BTC",
            "network": "BTC",
            "amount": "1.9",
            "fee": "0.1",
            "address": "home",
            "memo": "",
        }


async def test_staff_hear_of_a_paid_withdrawal_that_then_fails(tmp_path):
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "10"))
        await d.reaches(key := await d.withdraw("2"), "completed")
        failure = {"type": "withdrawal", "id": key, "status": "failed"}
        for _ in range(2):
            assert await refusal(d.report(failure)) == "CONFLICT"
        assert await d.booked() == "8"
        assert sum(key in one for one in d.v.context("funding").notices.current()) == 1


@pytest.mark.promise("back-office/custody.md", "Staff settle for a removed custodian")
async def test_staff_settle_the_payments_of_a_removed_custodian(tmp_path):
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "10"))
        await d.reaches(key := await d.withdraw_into_outage("2"), "sending")
        await d.v.host.stop()
        settings = {"hold_hours": 0, "networks": [PLAY_NETWORK]}
        d.v.host = await d.v.start_services("funding", config={"funding": settings})
        await d.settle(key, "failed")
        assert await d.booked() == "10"
        assert await refusal(d.withdraw("2", d.admin, **ANN)) == "FAILED_PRECONDITION"


@pytest.mark.promise("back-office/custody.md", "The network decides which checksum applies")
@pytest.mark.parametrize(
    ("address", "checked", "unchecked"),
    [
        ("0x5Aaeb6053F3E94C9b9A09f33669435E7Ef1BeAed", "ETH", "RSK"),
        ("1NEDqZPvTWRaoho48qXuLLsrYomMXPAB7D", "TRC20", "SOL"),
    ],
)
def test_the_network_decides_which_checksum_applies(address, checked, unchecked):
    check_address(address, unchecked)
    with pytest.raises(ClientFault, match="checksum"):
        check_address(address, checked)


@pytest.mark.promise(
    "back-office/custody.md",
    "A completed withdrawal is refunded only if its custodian confirms a failure",
)
@pytest.mark.slow
async def test_a_completed_payout_is_refunded_once_its_custodian_confirms_a_failure(tmp_path):
    async with funded(tmp_path) as d:
        await d.report(incoming("a", "10"))
        await d.reaches(key := await d.withdraw("2"), "completed")
        assert await refusal(d.settle(key, "failed")) == "CONFLICT"
        del d.wallet.states[key]  # paid, but the custodian has lost its record
        assert await refusal(d.settle(key, "failed")) == "CONFLICT"
        d.wallet.states[key] = "failed"  # reorganised away, and then reverted
        directory = d.v.context("funding").directory
        directory.rules_version = RULES_11  # the venue could still go back to release 0.4.0
        assert await refusal(d.settle(key, "failed")) == "RULES_VERSION_TOO_OLD"
        directory.rules_version = RULES_12
        await d.settle(key, "failed")
        assert await d.booked() == "10"
        await d.v.stop("funding")
        shutil.rmtree(d.v.context("funding").data_dir)
        await d.v.restart("funding")
        assert await d.booked() == "10"


async def test_the_pause_after_a_fork_overwrites_no_newer_terms(tmp_path):
    async with funded(tmp_path) as d:
        ctx = d.v.context("funding")
        put = ctx.home.client.put_record
        repairs = [json.loads(ctx.records.get(ASSETS, "BTC").value) | {"confirmations": 7}]

        async def put_after_a_repair(namespace, key, value, **options):
            if (namespace, key) == (ASSETS, "BTC") and repairs:
                await put(ASSETS, key, json.dumps(repairs.pop()).encode())
            return await put(namespace, key, value, **options)

        ctx.home.client.put_record = put_after_a_repair
        await refusal(d.report({"type": "withdrawal", "id": KEY, "status": "completed"}))
        (terms,) = (await d.staff("ListFundingAssets", asset="BTC")).assets
        assert (terms.withdrawals_paused, terms.confirmations) == (True, 7)
