"""Passwords, TOTP, sessions, and what is accepted from an identity provider."""

from __future__ import annotations

import base64
import hashlib
import time
from types import SimpleNamespace
from urllib.parse import parse_qsl, urlsplit

import jwt
import pytest
from aiohttp import test_utils, web
from cryptography.hazmat.primitives.asymmetric import ec

from exchange.api.v1 import identity_service_pb2 as pb
from exchange.api.v1.identity_service_pb2_grpc import SignInServiceStub
from exchange.errors import ClientFault
from exchange.rpc.access import identities
from exchange.services.identity.housekeeping import sweep
from exchange.services.identity.sign_in.factors import code_step, totp
from exchange.services.identity.throttle import PAIR_MAX
from tests.service_rig import refusal, venue

PASSWORD = "correct horse é"


async def call(client, method, **fields):
    api = await client.service("identity", SignInServiceStub)
    return await getattr(api, method)(getattr(pb, f"{method}Request")(**fields))


@pytest.fixture
async def v(tmp_path):
    async with venue(tmp_path, "identity", secure=True, demo=False) as v:
        await v.admin.create_user("rita", "risk")
        v.guest, v.invitation = v.client(), await v.admin.invite_user("rita")
        begun = await call(v.guest, "BeginEnrolment", invitation=v.invitation)
        codes = totp(base64.b32decode(begun.totp_secret))
        v.used, v.fresh = (codes.generate(time.time() + ahead).decode() for ahead in (0, 30))
        enrolled = await call(
            v.guest, "Enrol", invitation=v.invitation, password=PASSWORD, code=v.used
        )
        v.session = enrolled.session
        yield v


def test_codes_follow_rfc_6238_with_one_step_of_drift():
    steps = [code_step(b"12345678901234567890", "287 082", now) for now in (59, 89, 90)]
    assert steps == [1, 1, 0]


@pytest.mark.promise("venue/security.md", "Sign-in needs TOTP, and is throttled")
async def test_both_factors_are_needed_once_and_failures_are_throttled(v):
    def sign_in(password=PASSWORD, code=v.fresh, user="rita"):
        return call(v.guest, "SignIn", user=user, password=password, code=code)

    await v.restart("identity")
    assert (
        await refusal(call(v.guest, "BeginEnrolment", invitation=v.invitation)) == "INVALID_TOKEN"
    )
    for wrong in ({"password": "guess"}, {"code": v.used}, {"code": ""}, {"user": "nobody"}):
        assert await refusal(sign_in(**wrong)) == "INVALID_TOKEN"
    client = v.client(token=(await sign_in("correct horse e\u0301")).session.access_token)
    assert (await client.create_api_key(user="rita")).secret
    assert [await refusal(sign_in()) for _ in range(3)] == [*["INVALID_TOKEN"] * 2, "RATE_EXCEEDED"]
    await call(client, "SignOut")
    assert await refusal(client.whoami()) == "INVALID_TOKEN"


async def test_failing_commits_lock_out_nobody_who_has_both_factors(v, monkeypatch):
    async def without_standby(*_):
        raise ClientFault("FAILED_PRECONDITION", "the commit was not confirmed")

    def sign_in():
        return call(v.guest, "SignIn", user="rita", password=PASSWORD, code=v.fresh)

    with monkeypatch.context() as outage:
        outage.setattr(v.context("identity").stores[0], "execute", without_standby)
        for _ in range(PAIR_MAX):
            assert await refusal(sign_in()) == "FAILED_PRECONDITION"
    assert (await sign_in()).session.user == "rita"


@pytest.mark.promise("venue/security.md", "A refresh token works once")
async def test_reusing_a_refresh_token_ends_the_session(v):
    session = v.session
    guess = session.access_token.partition(":")[0] + ":a:b"
    assert await refusal(call(v.guest, "RefreshSession", refresh_token=guess)) == "INVALID_TOKEN"
    for _ in range(2):
        session = (
            await call(v.guest, "RefreshSession", refresh_token=session.refresh_token)
        ).session
    client = v.client(token=session.access_token)
    assert (await client.whoami()).role == "risk"
    reuse = call(v.guest, "RefreshSession", refresh_token=v.session.refresh_token)
    assert await refusal(reuse) == await refusal(client.whoami()) == "INVALID_TOKEN"


async def test_a_session_expires_after_15_minutes_and_is_swept(v, monkeypatch):
    assert v.session.expires_in == 900
    monkeypatch.setattr(identities, "time", SimpleNamespace(time=lambda: time.time() + 900))
    assert await refusal(v.client(token=v.session.access_token).whoami()) == "INVALID_TOKEN"
    ctx = v.context("identity")
    for ahead_s, left in ((1000, 1), (86_400, 0)):
        await sweep(ctx, *ctx.stores, time.time() + ahead_s)
        assert len(await v.admin.list_records("auth.session")) == left


async def test_only_a_current_token_of_the_provider_signs_in(tmp_path):
    key, flow = ec.generate_private_key(ec.SECP256R1()), {}

    def token(signer=key, algorithm="ES256", **changed):
        claims = {"iss": url, "aud": "api", "sub": "1", "login": "rita", "pad": "x" * 2000}
        return jwt.encode(claims | {"exp": time.time() + 600} | changed, signer, algorithm)

    async def provider(request):
        if request.method == "POST":
            digest = hashlib.sha256((await request.post())["code_verifier"].encode()).digest()
            assert base64.urlsafe_b64encode(digest).decode() == flow["code_challenge"] + "="
            return web.json_response({"id_token": token(aud="console", nonce=flow["nonce"])})
        names = ("issuer", "authorization_endpoint", "token_endpoint", "jwks_uri")
        jwk = jwt.algorithms.ECAlgorithm.to_jwk(key.public_key(), as_dict=True)
        return web.json_response(dict.fromkeys(names, url) | {"keys": [jwk]})

    async with test_utils.RawTestServer(provider) as server:
        url = str(server.make_url(""))
        oidc = {"issuer": url, "redirect_url": url, "client_id": "console"}
        config = {"identity": {"oidc": oidc | {"user_claim": "login", "api_audience": "api"}}}
        async with venue(tmp_path, "identity", secure=True, demo=False, config=config) as v:
            guest = v.client()
            assert await refusal(call(guest, "ExchangeToken", jwt=token())) == "PERMISSION_DENIED"
            await v.admin.create_user("rita", "risk")
            assert (await call(guest, "ExchangeToken", jwt=token())).session.user == "rita"
            foreign = token(ec.generate_private_key(ec.SECP256R1()))
            for bad in (
                token(exp=1),
                token(aud="x"),
                token(iss="x"),
                token(None, "none"),
                foreign,
                "",
            ):
                assert await refusal(call(guest, "ExchangeToken", jwt=bad)) == "INVALID_TOKEN"

            begun = await call(guest, "BeginOidc")
            flow.update(parse_qsl(urlsplit(begun.url).query))

            def finish(state=flow["state"]):
                return call(guest, "FinishOidc", code="c", state=state, verifier=begun.verifier)

            assert (await finish()).session.user == "rita"
            assert await refusal(finish("another")) == "INVALID_TOKEN"
            flow["nonce"] = "another"
            assert await refusal(finish()) == "INVALID_TOKEN"
