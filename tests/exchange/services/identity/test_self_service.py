"""Sign-up, logins, notices and customers' accounts, over REST and with a real mail server."""

from __future__ import annotations

import asyncio
import base64
import hmac
import json
import secrets
from decimal import Decimal

import pytest
from aiohttp import test_utils, web

from exchange.api.v1 import customer_service_pb2 as pb
from exchange.api.v1.policy_service_pb2 import SetAccountPolicyRequest
from exchange.api.v1.risk_service_pb2 import ACCOUNT_TYPE_CASH, ACCOUNT_TYPE_MARGIN, AccountLimits
from exchange.services.identity.schema import LINKS
from tests.customer_rig import PASSWORD, code_of, enrolled, mail_server
from tests.exchange.services.perpetuals.rig import fund, list_perpetual
from tests.perpetual_rig import PERP, set_index
from tests.service_rig import refusal
from tests.waiting import TIMEOUT_S, eventually
from tests.web_rig import web_venue

EMAIL, OTHER, NEW_PASSWORD = "first@example.test", "second@example.test", "another long password"


@pytest.fixture
async def v(tmp_path):
    (tmp_path / "personal.key").write_text(secrets.token_hex(32))
    async with mail_server() as mail:
        identity = {
            "smtp": mail.settings,
            "console_url": "https://venue.test",
            "sign_up": {"member": "alice"},
            "sub_accounts_max": 1,
            "webhooks": True,
            "webhook_networks": ["127.0.0.1/32"],
        }
        config = {"identity": identity, "personal_data_key_file": "personal.key"}
        async with web_venue(tmp_path, "identity", secure=True, orders=False, config=config) as v:
            await v.admin.call(SetAccountPolicyRequest(cash_only=True))
            v.mail, v.guest, v.staff = mail, await v.http(), await v.http(token="root-token")
            await v.guest.post("/auth/sign-up", {"email": f" {EMAIL.upper()} "})
            v.link = await token_in(v, EMAIL, "Finish opening")
            v.person = await enrolled(v, invitation=v.link)
            v.name, v.own = v.person.name, await v.http(token=v.person.token)
            yield v


async def token_in(v, to, subject):
    return (await v.mail.link(to, subject)).partition("=")[2]


def sign_in(v, code, password=PASSWORD, user=EMAIL, status=200):
    body = {"user": user, "password": password, "code": code}
    return v.guest.post("/auth/sign-in", body, status=status)


async def decide(v, status):
    details = {
        "member": "alice",
        "account": v.name,
        "profile": {"fullName": "Quillfeather Holdings"},
    }
    await v.staff.post("/kyc/profile", details)
    decision = {"member": "alice", "account": v.name, "status": status, "note": "saw Quillfeather"}
    await v.staff.post("/kyc/decisions", decision)


def move(http, source, target, amount, status=200, **more):
    body = {"source": source, "target": target, "asset": "usd", "amount": amount, **more}
    return http.post("/me/transfers", body, status=status)


async def cash(http):
    rows = (await http.get("/me/accounts"))["accounts"]
    return {row["name"]: Decimal(row["cash"].get("USD", 0)) for row in rows}


async def test_a_customer_is_reviewed_and_erased_and_no_file_shows_who_it_is(v):
    assert (await v.own.get("/kyc/status"))["status"] == "pending"
    await v.own.post("/kyc/profile", {"profile": {"fullName": "Quillfeather Holdings"}})
    await decide(v, "approved")
    assert "Quillfeather" not in await v.mail.take(EMAIL, "Identity check approved")
    assert "INSUFFICIENT_CASH" in str(await v.own.order("BUY", "1", "100", status=422))
    stored = b"".join(one.read_bytes() for one in v.path.glob("services/identity/store*"))
    assert v.name.encode() in stored
    for secret in (b"Quillfeather", EMAIL.encode(), base64.b32decode(v.person.secret)):
        assert secret not in stored
    await sign_in(v, await v.person.code())
    await v.staff.post(f"/customers/alice/{v.name}/closure", {"note": "asked"})
    await v.staff.post("/kyc/erasures", {"member": "alice", "account": v.name})
    await sign_in(v, await v.person.code(), status=401)
    await sign_in(v, await v.person.code(), user=v.name, status=401)


async def test_sign_up_and_reset_answer_alike_for_every_address(v):
    for path in ("/auth/reset/begin", "/auth/sign-up"):
        for email in (OTHER, EMAIL):
            assert await v.guest.post(path, {"email": email}) == {}
        for bad in ("", "a@b", f"{EMAIL}\nBcc: {OTHER}", f"{EMAIL},{OTHER}", "x" * 300 + EMAIL):
            assert (await v.guest.post(path, {"email": bad}, status=400))["field"] == "email"
    for email in (OTHER, EMAIL):
        for status in (200, 200, 429):
            await v.guest.post("/auth/reset/begin", {"email": email}, status=status)
    assert "#" not in await v.mail.take(EMAIL, "already have an account")
    unused, reset = await token_in(v, OTHER, "Finish"), await token_in(v, EMAIL, "Reset")
    assert not v.mail.matching(OTHER)
    for link, status in ((v.link, 401), (reset, 401), (unused, 200)):
        await v.guest.post("/auth/enrolment", {"invitation": link}, status=status)
    await v.context("identity").stores[0].execute(LINKS.update().values(expires=1))
    await v.guest.post("/auth/enrolment", {"invitation": unused}, status=401)
    assert [user.name for user in await v.admin.list_users()] == [v.name]
    await v.admin.call(SetAccountPolicyRequest(cash_only=False))
    await v.guest.post("/auth/sign-up", {"email": OTHER}, status=422)
    assert "require-cash" in v.context("identity").alarms["sign-up"]


async def test_a_lost_password_or_device_is_replaced_with_the_other_factor(v):
    first, second, *_ = v.person.recovery_codes
    await v.guest.post("/auth/reset/begin", {"email": EMAIL})
    reset = {"link": await token_in(v, EMAIL, "Reset"), "newPassword": NEW_PASSWORD}
    assert (await v.guest.post("/auth/reset", reset, status=400))["field"] == "code"
    for status in (200, 401):
        await v.guest.post("/auth/reset", reset | {"code": await v.person.code()}, status=status)
    await v.own.get("/me", status=401)
    await v.mail.take(EMAIL, "password was changed")
    await sign_in(v, first, status=401)
    session = (await sign_in(v, first.upper().replace("-", " "), NEW_PASSWORD))["session"]
    await sign_in(v, first, NEW_PASSWORD, status=401)
    own = await v.http(token=session["accessToken"])
    begun = await own.post("/me/authenticator/begin", {"password": NEW_PASSWORD, "code": second})
    await own.post("/me/authenticator", {"code": code_of(begun["totpSecret"])})
    await sign_in(v, await v.person.code(), NEW_PASSWORD, status=401)
    await sign_in(v, code_of(begun["totpSecret"]), NEW_PASSWORD)
    assert (await own.get("/me/login"))["recoveryCodesLeft"] == 8


async def test_changing_a_login_needs_a_session_and_both_factors(v):
    async def change(path, http=v.own, status=200, **fields):
        body = {"password": PASSWORD, "code": await v.person.code(), **fields}
        return await http.post(f"/me/{path}", body, status=status)

    await change("recovery-codes", await v.http(user=v.name), 403)
    for field in ("password", "code"):
        assert (await change("email", status=400, email=OTHER, **{field: "x"}))["field"] == field
    await change("email", email=OTHER)
    await v.guest.post("/auth/email", {"link": await token_in(v, OTHER, "Confirm")})
    await v.mail.take(EMAIL, "mail address was changed")
    codes = (await change("recovery-codes"))["recoveryCodes"]
    await sign_in(v, v.person.recovery_codes[0], user=OTHER, status=401)
    other = await v.http(token=(await sign_in(v, codes[0], user=OTHER))["session"]["accessToken"])
    await change("password", newPassword=NEW_PASSWORD)
    await other.get("/me", status=401)
    assert (await v.own.get("/me/login"))["email"] == OTHER


async def test_a_code_confirms_one_action(v):
    def verify(action, code, user=v.name):
        return v.admin.call(pb.VerifySecondFactorRequest(user=user, code=code, action_id=action))

    await verify("first", code := await v.person.code())
    await verify("first", code)
    for action, wrong in (
        ("second", code),
        ("", code),
        ("first", ""),
        ("x", v.person.recovery_codes[0]),
        ("x", "1"),
    ):
        assert await refusal(verify(action, wrong)) == "INVALID_FIELD"
    assert await refusal(verify("third", await v.person.code())) == "RATE_EXCEEDED"
    assert await refusal(verify("first", code, "nobody")) == "FAILED_PRECONDITION"


async def test_notices_follow_the_choice_and_outlast_an_outage(v):
    hooks = asyncio.Queue()

    async def receive(request):
        hooks.put_nowait((request.headers, await request.read()))
        return web.Response()

    def send(key, topic, account=v.name):
        words = {"subject": f"{key}\r\nBcc: {OTHER}", "text": "Paid 5 €", "topic": topic}
        return v.admin.call(pb.SendNoticeRequest(id=key, member="alice", account=account, **words))

    async with test_utils.RawTestServer(receive) as server:
        choice = {"mailTopics": ["account"], "webhookTopics": ["Funding"]}
        await v.own.post("/me/confirm", {"code": await v.person.code()})
        saved = await v.own.post("/me/notices", choice | {"webhookUrl": str(server.make_url("/"))})
        await v.mail.take(EMAIL, "webhook was changed")
        await v.mail.take(EMAIL, "funding, margin was switched off")
        await send("foreign", "funding", "alice")
        await send("hooked", "funding")
        headers, body = await asyncio.wait_for(hooks.get(), TIMEOUT_S)
        signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
        digest = hmac.digest(base64.b64decode(saved["webhookSecret"][6:]), signed, "sha256")
        assert headers["webhook-signature"] == f"v1,{base64.b64encode(digest).decode()}"
        assert json.loads(body)["id"] == "hooked"
        v.mail.reply = "451 try later"
        await send("mailed", "account")
        await v.restart("identity")
        await eventually(lambda: "451" in v.context("identity").alarms.get("mail", ""))
        v.mail.reply = "250 OK"
        await send("mailed", "account")
        assert "Paid 5 €" in await v.mail.take(EMAIL, "mailed Bcc:")
        await send("mailed", "account")
        await send("last", "security")
        await v.mail.take(EMAIL, "last")
        assert not v.mail.mails


async def test_a_margin_call_is_mailed(v):
    await v.admin.set_price_protection("ABC", 0)
    await decide(v, "approved")
    rates = {"initial_margin_bp": 1000, "maintenance_margin_bp": 1000}
    limits = AccountLimits(account_type=ACCOUNT_TYPE_MARGIN, **rates)
    await v.admin.set_account_limits("alice", v.name, limits)
    await v.admin.adjust_cash("alice", v.name, "USD", "1050", reason="wire")
    await v.own.order("BUY", "100", "100")
    await v.client("mm1").submit_order("ABC", "buy", 1, "98")
    await v.client("bob").submit_order("ABC", "sell", 101, "98")
    text = await v.mail.take(EMAIL, "Margin call")
    assert "equity of 850 USD and must keep 980" in text.replace(".00", "")


@pytest.mark.parametrize(
    ("index", "subject", "price"), [("80", "liquidated", 90), ("120", "deleveraged", 110)]
)
async def test_a_forced_close_of_a_perpetual_is_mailed(v, index, subject, price):
    await decide(v, "approved")
    await list_perpetual(v.admin)
    for member, account, side in (("alice", v.name, "buy"), ("bob", "", "sell")):
        await fund(v.admin, member, "100", account=account)
        await v.client(member).submit_order(PERP, side, 10, "100", account=account)
    await set_index(v.admin, "95")
    assert "Liquidation begins below 47.5" in await v.mail.take(EMAIL, "Margin warning")
    await set_index(v.admin, index)
    assert f"sold 10 {PERP} at {price}" in await v.mail.take(EMAIL, f"Position {subject}")


async def test_sign_up_is_off_and_webhooks_reach_no_private_address_by_default(tmp_path):
    calls, config = [], {"identity": {"webhooks": True}}

    async def receive(request):
        calls.append(request)
        return web.Response()

    async with (
        web_venue(tmp_path, "identity", secure=True, orders=False, config=config) as v,
        test_utils.RawTestServer(receive) as server,
    ):
        await (await v.http()).post("/auth/sign-up", {"email": EMAIL}, status=422)
        await v.admin.create_user("desk", "trader", member="alice")
        own = await v.http(token=(await enrolled(v, "desk")).token)
        for host, status in (("127.0.0.1", 400), ("localhost", 200)):
            choice = {"webhookUrl": f"http://{host}:{server.port}/", "webhookTopics": ["security"]}
            await own.post("/me/notices", choice, status=status)

        async def has_problem():
            problem = (await own.get("/me/notices"))["webhookProblem"]
            assert problem or not calls
            return problem

        await eventually(has_problem, every=0.05)


async def test_a_broker_opens_funds_and_limits_accounts_within_the_venues_limits(v):
    broker = await v.http(token=await v.user_token("desk", "broker", member="alice"))
    rival = await v.http(token=await v.user_token("rival", "broker", member="bob"))
    await broker.post("/me/accounts", {"name": "client"})
    await v.admin.adjust_cash("alice", "alice", "USD", "1000", reason="wire")
    await move(broker, "alice", "client", str((await cash(broker))["alice"] + 1), 422)
    for _ in range(2):
        await move(broker, "alice", "client", "600", requestId="once")
    for amount in ("-1", "0", "many"):
        assert (await move(broker, "alice", "client", amount, 400))["field"] == "amount"
    await move(rival, "client", "bob", "1", 400)
    await move(v.own, "client", v.name, "1", 400)
    await move(broker, "client", v.name, "100")
    assert "100 USD into" in (await v.mail.take(EMAIL, "Transfer")).replace(".00", "")
    assert (await move(broker, v.name, "client", "1", 422))["code"] == "KYC_REQUIRED"
    assert (await cash(broker))["client"] == 500

    venue = AccountLimits(account_type=ACCOUNT_TYPE_CASH, max_order_notional="300")
    await v.admin.set_account_limits("alice", "client", venue)
    for limit, status, largest in (("100", 200, 1), ("301", 400, 1), ("", 200, 3)):
        await broker.post("/me/accounts/client/limits", {"maxOrderNotional": limit}, status=status)
        for quantity, outcome in ((largest, 201), (largest + 1, 422)):
            order = {"account": "client", "timeInForce": "IOC", "status": outcome}
            await broker.order("BUY", str(quantity), "100", **order)
    await v.own.post(f"/me/accounts/{v.name}/limits", {}, status=403)


async def test_a_sub_account_has_its_own_cash_and_keys_and_follows_the_review(v):
    await v.own.post("/me/accounts", {"name": "bot"}, status=422)
    await decide(v, "approved")
    limits = AccountLimits(account_type=ACCOUNT_TYPE_CASH, max_order_notional="150")
    await v.admin.set_account_limits("alice", v.name, limits)
    await v.admin.create_account("alice", f"{v.name}.taken")
    for name, status in (("taken", 409), ("a.b", 400), ("bot", 200), ("bot", 200), ("more", 422)):
        await v.own.post("/me/accounts", {"name": name}, status=status)
    await v.admin.adjust_cash("alice", v.name, "USD", "1000", reason="wire")
    await move(v.own, v.name, sub := f"{v.name}.bot", "400")
    await v.own.post(f"/me/accounts/{v.name}.taken/session", {}, status=400)
    assert "for a sub-account" in (await v.own.get(f"/portfolio/{sub}", status=403))["detail"]
    switched = (await v.own.post(f"/me/accounts/{sub}/session", {}))["session"]
    own = await v.http(token=switched["accessToken"])
    assert await cash(own) == {v.name: 600, sub: 400}
    await own.post("/me/confirm", {"code": await v.person.code()})
    key = await own.post("/api-keys", {"user": v.name, "scopes": ["trade", "operate"]})
    bot = await v.http(token=f"{key['key']}:{key['secret']}")
    assert await cash(bot) == {sub: 400}
    assert (await bot.get(f"/portfolio/{sub}"))["limits"]["maxOrderNotional"] == "150"
    await move(bot, v.name, sub, "1", 400)
    await bot.order("BUY", "1", "100", account=v.name, status=403)
    await bot.order("BUY", "2", "100", status=422)
    for decision, status in (("suspended", 422), ("approved", 201)):
        await decide(v, decision)
        await bot.order("BUY", "1", "100", status=status)
    await move(own, sub, v.name, "400", 422)
    await v.admin.update_user(v.name, role="investor", account="alice")
    assert await refusal(v.client(token=bot.token).whoami()) == "INVALID_TOKEN"


async def test_stopping_an_account_stops_its_sub_accounts(v):
    async def kill(account, stops):
        target = {"scope": "KILL_SCOPE_ACCOUNT", "member": "alice", "account": account}
        path = "/operations/kill-switches" + ("" if stops else "/release")
        return await v.staff.post(path, {"target": target, "reason": "review"})

    async def disable(account, stops):
        await v.admin.update_account("alice", account, "disabled" if stops else "active")

    await decide(v, "approved")
    sub = (await v.own.post("/me/accounts", {"name": "bot"}))["account"]
    await v.admin.adjust_cash("alice", sub, "USD", "1000", reason="wire")
    session = (await v.own.post(f"/me/accounts/{sub}/session", {}))["session"]
    bot = await v.http(token=session["accessToken"])
    await bot.order("BUY", "1", "100")
    assert (await kill(v.name, True))["canceledCount"] == 1
    await kill(v.name, False)
    for stop in (kill, disable):
        for stopped in (v.name, sub):
            await stop(stopped, True)
            if stopped == sub:
                await stop(v.name, True)
                await stop(v.name, False)
            await bot.order("BUY", "1", "100", status=422)
            assert "blocked" in str(await bot.post("/me/accounts", {"name": "new"}, status=422))
            await stop(stopped, False)
            await bot.order("BUY", "1", "100")
    await v.admin.set_reduce_only("alice", v.name)
    assert "ACCOUNT_REDUCE_ONLY" in str(await bot.order("BUY", "1", "100", status=422))
    assert all(x["reduceOnly"] for x in (await bot.get("/me/accounts"))["accounts"])
    await v.admin.set_reduce_only("alice", v.name, False)
    await decide(v, "suspended")
    await disable(v.name, True)
    await decide(v, "approved")
    await bot.order("BUY", "1", "100", status=422)
