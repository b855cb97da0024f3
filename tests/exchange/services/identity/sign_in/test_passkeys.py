"""Passkeys over REST. `tests/conformance/test_identity_pages.py` has them in Chromium."""

from __future__ import annotations

import json
import time

import pytest

from exchange.errors import ClientFault
from exchange.model.store.namespaces import CREDENTIAL_CHANGES, REMOVED
from exchange.rpc.catalogue import all_rpcs
from exchange.rpc.translate.field_checks import LONG_STRINGS
from exchange.services.identity.housekeeping import sweep
from exchange.services.identity.schema import LOGINS, PASSKEYS, USED_CHALLENGES
from exchange.services.identity.sign_in import challenges, passkeys
from exchange.services.identity.sign_in.relying_party import party_at
from tests.customer_rig import PASSWORD, enrolled
from tests.exchange.services.identity.passkey_device import PRESENT, Device
from tests.exchange.services.identity.public_rig import (
    EMAIL,
    OTHER,
    PROFILE,
    both_factors,
    call,
    decide,
    public_venue,
    token_in,
)


@pytest.fixture
async def v(tmp_path):
    async with public_venue(tmp_path) as v:
        yield v


@pytest.mark.parametrize(
    ("url", "party"),
    [
        ("https://Venue.test:443/console/", ("venue.test", "https://venue.test")),
        ("https://börse.test:8443", ("xn--brse-5qa.test", "https://xn--brse-5qa.test:8443")),
        ("http://127.0.0.1:8080", ("localhost", "http://localhost:8080")),
        ("http://[::1]:8080", ("localhost", "http://localhost:8080")),
    ],
)
def test_the_relying_party_is_the_host_of_the_console(url, party):
    assert party_at(url) == party


@pytest.mark.parametrize(
    ("url", "why"),
    [("https://192.0.2.1", "host name"), ("http://venue.test", "HTTPS"), ("https://a:b", "not an")],
)
def test_an_address_that_browsers_refuse_is_explained(url, why):
    with pytest.raises(ClientFault, match=f"{why}.*console_url"):
        party_at(url)


def test_every_field_for_a_second_factor_has_room_for_a_passkey():
    fields = (rpc.method.input_type.fields_by_name.get("code") for rpc in all_rpcs())
    short = {x.containing_type.name for x in fields if x and x.full_name not in LONG_STRINGS}
    assert short == {"EnrolRequest", "ConfirmAuthenticatorRequest"}  # these set up an app


async def sign_up_with(v, device):
    await v.guest.post("/auth/sign-up", {"email": OTHER})
    link = {"invitation": await token_in(v, OTHER, "Finish opening")}
    options = (await v.guest.post("/auth/enrolment", link))["passkeyOptions"]
    answer = await v.guest.post("/auth/enrol", link | {"passkey": device.create(options)})
    http = await v.http(token=answer["session"]["accessToken"])
    return http, answer["session"]["user"], answer["recoveryCodes"]


async def add(v, device):
    begun = await v.own.post("/me/passkeys/begin", await both_factors(v))
    await v.own.post("/me/passkeys", {"passkey": device.create(begun["options"]), "name": "Phone"})


async def sign_in(v, device, status=200):
    body = {"passkey": await device.proof(v.guest)}
    return await v.guest.post("/auth/passkey", body, status=status)


@pytest.mark.slow
async def test_a_customer_without_a_password_signs_in_withdraws_and_recovers(v):
    device, other = Device(), Device()
    own, name, codes = await sign_up_with(v, device)
    await add(v, other)
    assert (await sign_in(v, device))["session"]["user"] == name
    login = await own.get("/me/login")
    assert (login["hasPassword"], login["hasAuthenticator"]) == (False, False)
    for password in ("", "!"):
        body = {"user": OTHER, "password": password, "code": codes[0]}
        await v.guest.post("/auth/sign-in", body, status=401)
    await own.post("/kyc/profile", {"profile": PROFILE})
    await decide(v, "approved", name)
    await own.post("/deposits", {"asset": "USD", "amount": "100"})

    payout = {"asset": "USD", "amount": "1", "address": "home"}
    for _ in range(6):  # more than the wrong codes that are allowed
        asked = await own.post("/withdrawals", payout, status=403)
        assert (asked["code"], asked["field"]) == ("SECOND_FACTOR_REQUIRED", "code")
    await own.post("/withdrawals", payout | {"code": await other.proof(v.guest)}, status=400)
    payout["code"] = await device.proof(own)
    await own.post("/withdrawals", payout)
    assert "not accepted" in (await own.post("/withdrawals", payout, status=400))["detail"]
    await own.post("/api-keys", {"user": name}, status=403)
    await own.post("/me/confirm", {}, status=403)
    await own.post("/me/confirm", {"code": await device.proof(own)})
    await own.post("/api-keys", {"user": name})
    retried = {"user": name, "code": await device.proof(own), "action_id": "same"}
    for _ in range(2):
        await call(v.admin, "VerifySecondFactor", **retried)

    removal = f"/me/passkeys/{login['passkeys'][0]['id']}/removal"
    refused = await own.post(removal, {"code": await device.proof(own)}, status=422)
    assert "only passkey" in refused["detail"]
    await v.own.post(removal, await both_factors(v), status=404)

    await v.guest.post("/auth/reset/begin", {"email": OTHER})
    reset = {"link": await token_in(v, OTHER, "Reset"), "newPassword": PASSWORD, "code": codes[0]}
    await v.guest.post("/auth/reset", reset)
    body = {"user": OTHER, "password": PASSWORD, "code": codes[1]}
    own = await v.http(token=(await v.guest.post("/auth/sign-in", body))["session"]["accessToken"])
    begun = await own.post("/me/passkeys/begin", {"password": PASSWORD, "code": codes[2]})
    await own.post("/me/passkeys", {"passkey": (new := Device()).create(begun["options"])})
    await own.post(removal, {"code": await new.proof(own)})
    await sign_in(v, device, 401)
    await sign_in(v, new)


@pytest.mark.promise(
    "venue/security.md", "A passkey's challenge works once, and only at the venue's origin"
)
async def test_a_challenge_works_once_and_only_at_the_venue_also_after_a_restart(v, monkeypatch):
    device = Device()
    await add(v, device)
    used, unused = [{"passkey": await device.proof(v.guest)} for _ in range(2)]
    await v.guest.post("/auth/passkey", used)
    await v.restart("identity")
    await v.guest.post("/auth/passkey", used, status=401)
    await v.guest.post("/auth/passkey", unused)
    store = v.context("identity").stores[0]
    assert len(await store.rows(USED_CHALLENGES.select())) == 3
    await v.guest.post("/auth/passkey", {"passkey": await device.proof(v.own)}, status=401)

    for name, wrong in {"origin": "https://venue.test.example", "flags": PRESENT}.items():
        with monkeypatch.context() as patch:
            patch.setattr(device, name, wrong)
            await sign_in(v, device, 401)
    with monkeypatch.context() as patch:
        patch.setattr(challenges, "VALID_S", -1)
        await sign_in(v, device, 401)
    invented = device.sign(json.dumps({"rpId": "venue.test", "challenge": "f" * 75}))
    good = json.loads(await device.proof(v.guest))
    damaged = [
        json.dumps(good | {"response": good["response"] | {part: value}})
        for part in good["response"]
        for value in ("AAAA", "W10", "é")
    ]
    for text in (invented, "", "[]", "{", '{"id": 1}', "[" * 5000, *damaged):
        await v.guest.post("/auth/passkey", {"passkey": text}, status=401)
    device.count = 5
    await sign_in(v, device)
    await sign_in(v, device, 401)  # a copy of a device that counts

    monkeypatch.setattr(challenges, "USED_PER_USER_MAX", 4)
    device.count = 6
    await sign_in(v, device, 429)
    await sweep(v.context("identity"), store, time.time() + challenges.KEPT_S + 1)
    assert not await store.rows(USED_CHALLENGES.select())


async def test_only_the_session_that_showed_its_factors_adds_a_passkey(v, monkeypatch):
    await v.own.post("/me/passkeys/begin", {"password": PASSWORD}, status=400)
    options = (await v.own.post("/me/passkeys/begin", await both_factors(v)))["options"]
    session = await v.guest.post("/auth/sign-in", {"user": EMAIL, **await both_factors(v)})
    second, device = await v.http(token=session["session"]["accessToken"]), Device()
    await second.post("/me/passkeys", {"passkey": device.create(options)}, status=400)
    await v.own.post("/me/passkeys", {"passkey": "{}"}, status=400)
    assert not await v.admin.list_records(CREDENTIAL_CHANGES)
    await v.own.post("/me/passkeys", {"passkey": device.create(options)})
    await v.own.post("/me/passkeys", {"passkey": Device().create(options)}, status=400)
    monkeypatch.setattr(passkeys, "PASSKEYS_MAX", 1)
    full = await v.own.post("/me/passkeys/begin", await both_factors(v), status=422)
    assert "remove one first" in full["detail"]
    identity = v.context("identity")
    for host, days, is_raised in (("old.test", 0, 1), ("old.test", 31, 0), ("venue.test", 0, 0)):
        await identity.stores[0].execute(PASSKEYS.update().values(host=host))
        checker = passkeys.Passkeys(identity, identity.stores[0])
        await checker.check_host(time.time() + days * 86_400)
        assert identity.alarms.get("passkeys", "").count(host) == is_raised
    (passkey,) = (await v.staff.get(v.page))["users"][0]["passkeys"]
    await v.own.post(f"/me/passkeys/{passkey['id']}/removal", await both_factors(v))
    await second.get("/me", status=401)


@pytest.mark.long
async def test_a_reset_by_support_an_older_release_and_erasure_revoke_passkeys(v):
    store, devices = v.context("identity").stores[0], [Device() for _ in range(3)]
    await add(v, devices[0])
    await store.execute(LOGINS.update().values(has_passkeys=False))  # as in a login that it inserts
    await sign_in(v, devices[0], 401)
    await add(v, devices[1])
    await sign_in(v, devices[0], 401)

    await v.staff.post("/customers/login-resets", {"user": v.name}, status=422)
    (held,) = (await call(v.first, "ListApprovals")).approvals
    await call(v.second, "DecideApproval", id=held.id, approve=True)
    v.person = await enrolled(v, invitation=await token_in(v, EMAIL, "Set up your login again"))
    v.own = await v.http(token=v.person.token)
    await sign_in(v, devices[1], 401)

    await add(v, devices[2])
    await v.staff.post(f"{v.page}/closure", {"note": "asked for"})
    assert (await sign_in(v, devices[2], 422))["detail"].endswith("is closed")
    await v.staff.post("/kyc/erasures", v.names)
    assert not await store.rows(PASSKEYS.select())
    assert len(await v.admin.list_records(REMOVED)) == 2  # by the reset and the erasure
