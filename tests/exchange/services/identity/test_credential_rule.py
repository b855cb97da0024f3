"""Each RPC that declares a credential needs a code or a second person, mails, and holds money."""

from __future__ import annotations

import time

import msgspec
import pytest

from exchange.model.store.namespaces import APPROVALS, CREDENTIAL_CHANGES, SESSIONS
from exchange.model.venue.venue_settings import APPROVAL_KINDS
from exchange.rpc.access.permissions import ADMIN, GRANTS, STAFF_ROLES
from exchange.rpc.catalogue import all_rpcs
from exchange.rpc.held_requests import is_repeated
from exchange.services.identity import throttle
from exchange.services.identity.schema import ACTIVITY
from tests.customer_rig import PASSWORD, code_of, enrolled
from tests.exchange.services.identity.passkey_device import Device
from tests.exchange.services.identity.public_rig import (
    EMAIL,
    NEW_PASSWORD,
    OTHER,
    both_factors,
    call,
    confirm,
    deposit,
    new_key,
    public_venue,
    token_in,
    withdraw,
)
from tests.service_rig import refusal
from tests.waiting import eventually

NEEDS_NO_SECOND_PERSON = {
    "it reads": "ReadAuditTrail StreamSnapshot SubscribeEvents ReplayEvents SubscribeAccessEvents "
    "SubscribeExecutions CreateReport",
    "it is about the caller's own login, or checks each command's permission": "ChangePassword "
    "RenewRecoveryCodes BeginAuthenticator ConfirmAuthenticator ChangeEmail ConfirmSession "
    "EndLoginSession AcceptTerms SetNoticeSettings OrderChannel BeginPasskeyRegistration "
    "AddPasskey RemovePasskey ChangePhone ConfirmPhone RemovePhone SetSmsTopics ChangeWatchlists",
    "it stops or resumes trading or access": "RevokeApiKey DeleteUser SignOut SignOutCustomer "
    "UpdateMember UpdateAccount OpenSession CloseSession HaltTrading ResumeTrading EmergencyClose "
    "EngageKillSwitch ReleaseKillSwitch CancelAllOrders AddRestriction RemoveRestriction "
    "SetRunawayLimits ResetFixSession DisconnectFixSession RemoveWithdrawalAddress CloseCustomer "
    "DecideReview SetKycPolicy",
    "it sets terms for the market": "CreateInstrument BatchCreateInstruments "
    "SetPhase SetTradingRules SetSchedule SetDayEnds SetIndex DesignateMaker SetDarkRules "
    "SetFairness DefineIndex DeleteIndex SetMatchingRules SetPriceProtection StartIpo ReleaseIpo "
    "SetAverageDailyVolume SetAccountPolicy",
    "it keeps records": "CreateMember CreateAccount SubmitProfile EraseProfile EraseParty "
    "ErasePaymentDetails ImportSanctions DeleteSanctionsList CloseAmlAlert UpdateCase "
    "ImportWatchList AddCustomerNote SealAuditSegment RotateAuditKey ReconcileCustody "
    "PublishLiabilities PutRecord DeleteRecord UploadKycDocument OpenKycDocument DeleteKycDocument "
    "UpdateRankedCase StartScoring PublishAnnouncement WithdrawAnnouncement",
    "it operates the cluster": "CreateSnapshot TransferPrimary FenceNode UnfenceNode Degrade "
    "SetOnSingleCopy PromoteDr UpgradeRules SetIdWindow JoinShard SetShard PlaceSymbols "
    "RequestMove",
    "the money stays the account's": "SendFunds CreateDeposit CancelDeposit CancelWithdrawal",
    "it is one of two steps that take two people": "CreateWithdrawal ReviewPayment DecideApproval",
}


@pytest.fixture
async def v(tmp_path):
    async with public_venue(tmp_path) as v:
        await deposit(v, "9000")
        yield v


def test_each_change_that_staff_can_make_waits_or_cannot_move_a_customers_money():
    staff = set(STAFF_ROLES) - {"service"}
    granted = {name for name, (_, roles) in GRANTS.items() if roles & staff}
    assert all(ADMIN in GRANTS[name][1] for name in granted)  # so the tests need only an admin
    changes = [one for one in all_rpcs() if one.rules.permission in granted and not one.rules.read]
    alone = {one.name for one in changes if not (one.rules.approval or one.rules.approval_case)}
    assert alone == set(" ".join(NEEDS_NO_SECOND_PERSON.values()).split())


async def held_and_mailed(v, subject):
    assert "contact" in await v.mail.take(EMAIL, subject)
    wallet = await call(v.admin, "ListWithdrawalAddresses", **v.names)
    assert wallet.hold_end_time.seconds == pytest.approx(time.time() + 86_400, abs=300)
    payout = call(v.admin, "CreateWithdrawal", asset="USD", amount="1", address="x", **v.names)
    assert await refusal(payout) == "WITHDRAWALS_HELD"
    await v.admin.delete_record(CREDENTIAL_CHANGES, f"alice/{v.name}")


async def with_second_person(v, rpc, **fields):
    assert await refusal(call(v.first, rpc, **fields)) == "APPROVAL_REQUIRED", rpc
    (held,) = (await call(v.first, "ListApprovals")).approvals
    decision = {"id": held.id, "approve": True}
    assert await refusal(call(v.first, "DecideApproval", **decision)) == "PERMISSION_DENIED"
    assert not await v.admin.list_records(CREDENTIAL_CHANGES)
    await call(v.second, "DecideApproval", **decision)
    if is_repeated(rpc):
        return await call(v.first, rpc, **fields)

    async def is_done():
        return not (await call(v.first, "ListApprovals")).approvals

    return await eventually(is_done)


@pytest.mark.promise(
    "back-office/funding.md",
    "Changed credentials hold withdrawals; a staff-added address takes two and is mailed",
)
async def test_every_credential_that_staff_change_takes_two_is_mailed_and_holds_withdrawals(v):
    key = (await new_key(v, "trade")).token.partition(":")[0]
    await held_and_mailed(v, "API key was created")
    await v.admin.create_user("spare", "auditor")
    investor = {"role": "investor", **v.names}
    party = {"party": f"alice/{v.name}", "cash_account": "PRIVATE-12345678"}
    cases = {
        "CreateApiKey": ("API key was created", {"user": v.name}),
        "RotateApiKey": ("API key was created", {"key": key}),
        "CreateUser": ("twin got access", {"user": {"name": "twin", **investor}}),
        "UpdateUser": ("spare got access", {"name": "spare", **investor}),
        "InviteUser": ("An invitation", {"user": v.name}),
        "ResetCustomerLogin": ("began to reset", {"user": v.name}),
        "SetCustomerEmail": ("began to change", {"user": v.name, "email": OTHER}),
        "SetParties": ("settlement account", {"parties": [party]}),
        "AddWithdrawalAddress": (
            "New withdrawal address",
            {"asset": "USD", "address": "PRIVATE-12345678", **v.names},
        ),
    }
    assert cases.keys() == {x.name for x in all_rpcs() if x.rules.credential and x.rules.approval}
    for rpc, (subject, fields) in cases.items():
        answer = await with_second_person(v, rpc, **fields)
        await held_and_mailed(v, subject)
        if rpc == "InviteUser":
            assert await refusal(enrolled(v, invitation=answer.invitation)) == "PERMISSION_DENIED"
    logged = str(await call(v.admin, "ListApprovals", all=True))
    assert "PRIVATE" not in logged
    assert OTHER not in logged
    notes = str(await v.staff.get(f"{v.page}/activity?kind=note"))
    assert all(proposal in notes for proposal in (OTHER, "USD to PRIVATE-12345678"))


@pytest.mark.promise("venue/security.md", "A changed credential is mailed and holds withdrawals")
@pytest.mark.slow
async def test_every_credential_that_a_customer_changes_needs_a_code_and_holds_withdrawals(
    v, monkeypatch
):
    monkeypatch.setattr(throttle, "PAIR_MAX", 10)  # each change is first tried with a wrong code

    async def change(path, http=v.own, **fields):
        wrong = await http.post(path, fields | {"code": "000000"}, status=400)
        assert wrong["field"] == "code"
        return await http.post(path, fields | {"code": await v.person.code()})

    own = {x.name for x in all_rpcs() if x.rules.credential and not x.rules.approval}
    assert own - {"Enrol", "FinishOidc"} == {  # these two follow a link from staff or a broker
        "RenewRecoveryCodes",
        "ConfirmAuthenticator",
        "ChangePassword",
        "ResetPassword",
        "ConfirmEmail",
        "AddPasskey",
        "RemovePasskey",
    }
    options = (await change("/me/passkeys/begin", password=PASSWORD))["options"]
    await v.own.post("/me/passkeys", {"passkey": Device().create(options)})
    await held_and_mailed(v, "passkey was added")
    (passkey,) = (await v.own.get("/me/login"))["passkeys"]
    await change(f"/me/passkeys/{passkey['id']}/removal", password=PASSWORD)
    await held_and_mailed(v, "passkey was removed")
    await change("/me/recovery-codes", password=PASSWORD)
    await held_and_mailed(v, "recovery codes was changed")
    v.person.secret = (await change("/me/authenticator/begin", password=PASSWORD))["totpSecret"]
    await v.own.post("/me/authenticator", {"code": code_of(v.person.secret)})
    await held_and_mailed(v, "authenticator was changed")
    await change("/me/password", password=PASSWORD, newPassword=NEW_PASSWORD)
    await held_and_mailed(v, "password was changed")
    key = await new_key(v, "read")
    assert not (await v.own.get("/withdrawal-addresses")).get("holdEndTime")
    await v.guest.post("/auth/reset/begin", {"email": EMAIL})
    await change(
        "/auth/reset", v.guest, link=await token_in(v, EMAIL, "Reset"), newPassword=PASSWORD
    )
    await held_and_mailed(v, "password was changed")
    await key.get("/me", status=401)
    session = await v.guest.post("/auth/sign-in", {"user": EMAIL, **await both_factors(v)})
    http = await v.http(token=session["session"]["accessToken"])
    await http.post("/me/email", {"email": OTHER, **await both_factors(v)})
    await v.guest.post("/auth/email", {"link": await token_in(v, OTHER, "Confirm")})
    await held_and_mailed(v, "mail address was changed")


@pytest.mark.promise("venue/security.md", "One admin cannot act for a customer or pay itself")
@pytest.mark.parametrize("edition", ["0.3", "0.4"])
async def test_one_admin_cannot_act_for_a_customer_or_pay_itself(v, edition):
    await v.admin.set_edition(edition)
    await v.admin.create_user("desk", "broker", member="alice")
    await v.admin.require_approval(APPROVAL_KINDS)
    for rpc, fields in (
        ("InviteUser", {"user": v.name}),
        ("InviteUser", {"user": "desk"}),
        ("InviteUser", {"user": "second"}),
        ("CreateApiKey", {"member": "alice"}),
        ("CreateApiKey", {"operator": "first"}),
        ("UpdateUser", {"name": "first", "role": "service"}),
        ("AddWithdrawalAddress", {"asset": "USD", "address": "mine", **v.names}),
        ("AdjustCash", {"currency": "USD", "amount": "-1", "reason": "x", **v.names}),
        ("SetParties", {"parties": [{"party": "alice", "cash_account": "1"}]}),
        ("SetParties", {"parties": [{"party": "house:ccp", "cash_account": "1"}]}),
        ("SetEdition", {"edition": "0.2"}),
        ("SetApprovalPolicy", {}),
    ):
        assert await refusal(call(v.first, rpc, **fields)) == "APPROVAL_REQUIRED", rpc
    for namespace in (CREDENTIAL_CHANGES, SESSIONS, APPROVALS):
        assert await refusal(v.first.put_record(namespace, "x", b"{}")) == "PERMISSION_DENIED"
    made = await call(v.first, "CreateWithdrawal", asset="USD", amount="1", address="x", **v.names)
    assert made.payment.state == "review"
    review = call(v.first, "ReviewPayment", id=made.payment.id, decision="approve")
    assert await refusal(review) == "PERMISSION_DENIED"


async def aged(v, namespace, key, field, seconds):
    value = msgspec.json.decode((await v.admin.get_record(namespace, key)).value)
    await v.admin.put_record(
        namespace, key, msgspec.json.encode(value | {field: value[field] - seconds})
    )
    await v.context("identity").sync()


@pytest.mark.promise("venue/security.md", "A session alone creates no key")
async def test_a_session_alone_makes_no_key_and_silences_no_withdrawal(v):
    await v.own.post("/me/confirm", {"code": v.person.recovery_codes[0]}, status=400)
    for _ in range(2):
        for path, body in (("/api-keys", {"user": v.name}), ("/me/notices", {"mailTopics": []})):
            assert (await v.own.post(path, body, status=403))["code"] == "SECOND_FACTOR_REQUIRED"
        await confirm(v)
        await aged(v, SESSIONS, v.person.token.partition(":")[0], "confirmed", 121)
    await confirm(v)
    await v.own.post("/me/notices", {"mailTopics": []})
    await v.mail.take(EMAIL, "switched off")

    key = (await withdraw(v, "6000"))["payment"]["id"]
    await new_key(v, "trade")
    await call(v.first, "ReviewPayment", id=key, decision="approve")

    async def waits():
        (one,) = (await v.own.get("/withdrawals"))["payments"]
        return one["state"] == "approved" and "held until" in one["note"]

    await eventually(waits)
    await aged(v, CREDENTIAL_CHANGES, f"alice/{v.name}", "held_since", 86_400)
    await v.mail.take(EMAIL, "Withdrawal of 6000 USD completed")


@pytest.mark.slow
async def test_support_replaces_a_lost_phone_without_seeing_a_secret(v):
    key = await new_key(v, "trade")
    await held_and_mailed(v, "API key")
    v.first, v.second = [v.client(token=await v.user_token(x, "support")) for x in ("s1", "s2")]
    await call(v.first, "SignOutCustomer", **v.names)
    await v.own.get("/me", status=401)
    await with_second_person(v, "ResetCustomerLogin", user=v.name)
    await held_and_mailed(v, "began to reset")
    link = await token_in(v, EMAIL, "Set up your login again")
    assert (await enrolled(v, invitation=link)).name == v.name
    await held_and_mailed(v, "login was replaced")
    assert await refusal(enrolled(v, invitation=link)) == "INVALID_TOKEN"
    await key.get("/me", status=401)
    await v.guest.post("/auth/sign-in", {"user": EMAIL, **await both_factors(v)}, status=401)


@pytest.mark.promise("venue/security.md", "Common passwords are refused")
@pytest.mark.slow
async def test_common_passwords_are_refused_and_sessions_are_listed(v):
    await v.guest.post("/auth/sign-up", {"email": OTHER})
    link = await token_in(v, OTHER, "Finish")
    for common in ("password1234", "qwertyuiop123", "a" * 200, OTHER, "Lockstep2026"):
        body = {"invitation": link, "password": common, "code": "1"}
        assert (await v.guest.post("/auth/enrol", body, status=400))["field"] == "password"
    body = {"newPassword": "password1234", **await both_factors(v)}
    assert "too common" in (await v.own.post("/me/password", body, status=400))["detail"]

    await v.context("identity").stores[0].execute(ACTIVITY.update().values(address="192.0.2.1"))
    session = await v.guest.post("/auth/sign-in", {"user": EMAIL, **await both_factors(v)})
    assert "127.0.0.1" in await v.mail.take(EMAIL, "New sign-in")
    new, old = (await v.own.get("/me/sessions"))["sessions"]
    assert (new["address"], new["current"], old["current"]) == ("127.0.0.1", False, True)
    stranger = await v.http(token=(await enrolled(v, invitation=link)).token)
    await stranger.delete(f"/me/sessions/{new['id']}", status=404)
    await v.own.delete(f"/me/sessions/{new['id']}")
    await (await v.http(token=session["session"]["accessToken"])).get("/me", status=401)


async def test_an_earlier_edition_keeps_its_keys_passwords_and_erasure(v):
    await v.admin.set_edition("0.3")
    await v.context("identity").sync()
    await v.own.post("/api-keys", {"user": v.name})
    await v.own.post("/me/password", {"newPassword": "password1234", **await both_factors(v)})
    await v.first.invite_user(v.name)
    await withdraw(v, "1")
    await v.mail.take(EMAIL, "Withdrawal of 1 USD completed")
    await v.staff.post("/kyc/erasures", v.names)
    assert (await v.own.get("/kyc/status"))["status"] == "approved"
