"""A customer's lifecycle, and what the support desk finds."""

from __future__ import annotations

from contextlib import nullcontext

import msgspec
import pytest

from exchange.api.v1.risk_service_pb2 import ACCOUNT_TYPE_CASH, AccountLimits
from exchange.feeds.refdata.brand import KEY
from exchange.model.store.namespaces import BRAND
from exchange.services.identity.housekeeping import sweep
from exchange.services.identity.kyc.lifecycle import ADOPTED
from exchange.services.identity.schema import NAME_TERMS, PARTIES
from exchange.services.identity.support import search as searching
from tests.conformance.postgres import postgres
from tests.customer_rig import PASSWORD, code_of
from tests.exchange.services.audit.rig import audit_records
from tests.exchange.services.funding.rig import signed
from tests.exchange.services.identity.public_rig import (
    EMAIL,
    OTHER,
    PROFILE,
    both_factors,
    call,
    decide,
    deposit,
    new_key,
    public_venue,
    sign_up,
    token_in,
    withdraw,
)
from tests.exchange.services.perpetuals.rig import fund, list_perpetual
from tests.perpetual_rig import PERP
from tests.service_rig import refusal
from tests.waiting import eventually


@pytest.fixture(params=["sqlite", pytest.param("pg", marks=pytest.mark.conformance)])
async def v(tmp_path, request):
    with postgres() if request.param == "pg" else nullcontext("") as url:
        async with public_venue(tmp_path, database=url) as v:
            yield v


def submit(http, status=200, **changes):
    return http.post("/kyc/profile", {"profile": PROFILE | changes}, status=status)


async def state(v):
    return (await v.staff.get(v.page))["customer"]["state"]


async def search(http, query, **more):
    page = await http.post("/customers/search", {"query": query, **more})
    return [(one["account"], one["matched"]) for one in page["customers"]]


async def address_on_documents(v):
    return [(x.name, x.address, x.country) for x in (await call(v.admin, "ListParties")).parties]


async def test_a_customer_who_reports_a_new_address_can_still_close_a_position(v):
    async def order(side, quantity, status=201):
        return await v.own.order(side, quantity, "100", symbol=PERP, status=status)

    await list_perpetual(v.admin)
    for member, account, side in (("alice", v.name, "buy"), ("bob", "", "sell")):
        await fund(v.admin, member, "500", account=account)
        await v.client(member).submit_order(PERP, side, 10, "100", account=account)
    await v.client("bob").submit_order(PERP, "buy", 10, "100")
    await submit(v.own, address="2 New Street")
    await sweep(ctx := v.context("identity"), ctx.stores[0], 0)
    assert await state(v) == "in_review"
    assert "address was '1 Sample Street" in str(await v.staff.get(f"{v.page}/activity"))
    assert (await order("BUY", "1", 422))["code"] == "ACCOUNT_REDUCE_ONLY"
    assert (await order("SELL", "4"))["status"] == "FILLED"
    assert (await withdraw(v, "1", 422))["code"] == "KYC_REQUIRED"
    assert (
        await refusal(call(v.admin, "UpdateAccount", reduce_only=False, **v.names))
        == "KYC_REQUIRED"
    )
    assert await address_on_documents(v) == [(PROFILE["fullName"], PROFILE["address"], "DE")]
    await decide(v, "suspended")
    assert await state(v) == "restricted"
    assert (await order("SELL", "1", 422))["code"] == "ACCOUNT_DISABLED"
    for decision in ("pending", "rejected"):
        await decide(v, decision)
        await order("SELL", "1")
    refused = await v.staff.post(f"{v.page}/closure", {"note": "asked"}, status=422)
    assert f"a position in {PERP}" in refused["detail"]
    await decide(v, "approved")
    await order("BUY", "1")
    assert await address_on_documents(v) == [(PROFILE["fullName"], "2 New Street", "DE")]

    await submit(v.own)
    await call(v.admin, "UpdateAccount", reduce_only=True, **v.names)
    await decide(v, "approved")
    assert (await order("BUY", "1", 422))["code"] == "ACCOUNT_REDUCE_ONLY"


async def test_the_queue_holds_what_awaits_a_decision(v):
    async def queue():
        page = await v.staff.get("/kyc/reviews?awaitingDecision=true&pageSize=1")
        return [one["account"] for one in page["reviews"]]

    silent, new = await sign_up(v, "third@example.test"), await sign_up(v, OTHER)
    assert "no details" in (await decide(v, "approved", silent.name, 422))["detail"]
    for field, value in (
        ("birth_date", "2019-05-01"),
        ("birth_date", "1066-10-14"),
        ("country", "Atlantis"),
    ):
        assert (await submit(new.http, 400, **{field: value}))["field"] == field
    for decision in ("suspended", "pending"):
        await decide(v, decision, silent.name)
    assert (await silent.http.get("/kyc/status"))["state"] == "applied"
    assert await queue() == []
    await submit(new.http, country="U.K.")
    assert await queue() == [new.name]
    await decide(v, "rejected", new.name, message="The street is missing.")
    assert "The street is missing." in await v.mail.take(OTHER, "rejected")
    shown = await new.http.get("/kyc/status")
    assert (shown["message"], shown["profile"]["country"]) == ("The street is missing.", "GB")
    await submit(new.http, 400, country="GB")
    assert await queue() == []
    assert await submit(new.http, address="3 Other Street") == {"status": "pending"}
    assert await queue() == [new.name]
    assert (await new.http.get("/kyc/status"))["state"] == "applied"
    assert "profile" not in await (await new_key(v, "read")).get("/kyc/status")


async def test_only_an_empty_closed_account_is_erased(v):
    async def close(status=422):
        return str(
            await v.staff.post(f"{v.page}/closure", {"note": "by Quillfeather"}, status=status)
        )

    async def has_paid():
        return not (await v.own.get("/withdrawals?states=open"))["payments"]

    key, sub = await new_key(v, "read"), f"{v.name}.bot"
    await deposit(v, "6000")
    await v.own.post("/me/accounts", {"name": "bot"})
    move = {"source": v.name, "target": sub, "asset": "USD", "amount": "6000"}
    await v.own.post("/me/transfers", move)
    assert "is not closed" in str(await v.staff.post("/kyc/erasures", v.names, status=422))
    assert f"a balance of 6000 USD in {sub}" in await close()
    await v.own.post("/me/transfers", move | {"source": sub, "target": v.name})
    payment = (await withdraw(v, "6000"))["payment"]["id"]
    assert f"the open withdrawal {payment}" in await close()
    await call(v.first, "ReviewPayment", id=payment, decision="approve")
    await eventually(has_paid)
    await v.staff.post(f"{v.page}/notes", {"text": "Quillfeather wants to leave"})
    for _ in range(2):
        await close(200)
    assert await state(v) == "closed"
    await v.mail.take(EMAIL, "account is closed")
    for http in (v.own, key):
        await http.get("/me", status=401)

    await v.admin.update_user(v.name, disabled=False)
    await v.guest.post("/auth/sign-in", {"user": EMAIL, **await both_factors(v)}, status=422)
    await v.admin.adjust_cash("alice", v.name, "USD", "5", reason="late deposit")
    assert "5 USD" in str(await v.staff.post("/kyc/erasures", v.names, status=422))
    await v.first.adjust_cash("alice", v.name, "USD", "-5", reason="returned")
    assert "returned" not in await v.mail.take(EMAIL, "Debit of 5 USD")
    await v.staff.post("/kyc/erasures", v.names)
    assert await state(v) == "erased"
    left = str([await v.staff.get(v.page), await v.staff.get(f"{v.page}/activity")])
    assert not any(word in left for word in ("Quillfeather", EMAIL, "127.0.0.1", "passport"))
    assert await search(v.staff, "quillfeather") == await address_on_documents(v) == []
    await decide(v, "pending", status=422)
    await v.staff.post(f"{v.page}/notes", {"text": "more"}, status=422)
    await sign_up(v, EMAIL)


async def test_support_finds_a_customer_by_whatever_it_quotes(tmp_path, monkeypatch):
    async with public_venue(tmp_path, "orders", "audit") as v:
        desk = await v.http(token=await v.user_token("desk", "support"))
        other = await sign_up(v, OTHER)
        await submit(other.http, fullName="Other Sample")
        payment, order = await deposit(v, "500"), await v.own.order("BUY", "1", "99")
        for matched, queries in {
            "mail address": (EMAIL.upper(), f"Zoë <{EMAIL}>\u200b"),
            "name": ("QUILLFEATHER", "zoe saemple", "sample, zoe", "Zoë Quillfeather Sample"),
            "account": (v.name.upper(), f" alice/{v.name}"),
            "order": (f"#{order['orderId']}",),
            "deposit": (payment["id"].lower(), payment["requestId"]),
        }.items():
            for query in queries:
                assert await search(desk, query) == [(v.name, matched)], query
        for query in ("%", "' OR 1=1 --", "other sample zoe", "9" * 30, "77", "²", "a/b/c", "x\0"):
            page = await desk.post("/customers/search", {"query": query})
            assert page["customers"] == page["warnings"] == [], query
        for query in ("sample", ""):
            page = await desk.post("/customers/search", {"query": query, "pageSize": 1})
            assert [one["email"] for one in page["customers"]] == [OTHER]
            assert [x[0] for x in await search(desk, query, pageToken=page["nextPageToken"])] == [
                v.name
            ]

        for _ in range(2):
            await desk.post(f"{v.page}/notes", {"text": "Quillfeather rang", "requestId": "n"})
        rows = (await desk.get(f"{v.page}/activity"))["activity"]
        assert [one["text"] for one in rows] == ["Quillfeather rang", "approved", "enrolment"]
        assert "saw the passport" in str(await v.staff.get(f"{v.page}/activity?kind=state"))
        (user,) = (await desk.get(v.page))["users"]
        assert (user["email"], len(user["sessions"])) == (EMAIL, 1)
        for outsider in (
            other.http,
            await v.http(token=await v.user_token("m", "market-operator")),
        ):
            await outsider.get(v.page, status=403)

        async def is_audited():
            texts = [str(one) for one in await audit_records(v.admin)]
            assert EMAIL not in str(texts)
            return any(all(x in text for x in ("GetCustomer", "desk", v.name)) for text in texts)

        await eventually(is_audited)
        stored = b"".join(one.read_bytes() for one in tmp_path.glob("services/identity/store*"))
        assert v.name.encode() in stored
        assert b"quillfeather" not in stored.lower()
        monkeypatch.setattr(searching, "PEER_S", 0.1)
        await v.stop("funding")
        page = await desk.post("/customers/search", {"query": "zoe"})
        assert len(page["customers"]) == 1
        assert "Deposits were not searched" in str(page["warnings"])


@pytest.mark.slow
async def test_a_profile_of_an_earlier_release_is_indexed_and_reaches_documents(v):
    for table in (NAME_TERMS, PARTIES):
        await v.context("identity").stores[0].execute(table.delete())
    store = v.context("identity").stores[0]
    await store.write(lambda db: store.save_mark(db, ADOPTED, 0))
    await v.restart("identity")
    assert await eventually(lambda: search(v.staff, "zoe")) == [(v.name, "name")]
    assert await eventually(lambda: address_on_documents(v)) == [
        (PROFILE["fullName"], PROFILE["address"], "DE")
    ]


@pytest.mark.slow
async def test_a_sign_up_accepts_the_terms_and_gets_the_templates_limits(v):
    async def publish(revision):
        brand = {"name": "Sample Markets", "support_email": "help@venue.test"}
        terms = {"terms_url": "https://venue.test/terms", "terms_revision": revision}
        await v.admin.put_record(BRAND, KEY, msgspec.json.encode(brand | terms))
        await v.context("web").sync()
        return (await v.guest.get("/brand"))["termsVersion"]

    await v.admin.create_account("alice", "sign-up-template")
    limits = AccountLimits(account_type=ACCOUNT_TYPE_CASH, retail=True, max_order_notional="700")
    await v.admin.set_account_limits("alice", "sign-up-template", limits)
    first = await publish("1")
    await v.guest.post("/auth/sign-up", {"email": OTHER})
    (mail,) = await eventually(lambda: v.mail.matching(OTHER, "Sample Markets: Finish"))
    assert "Support: help@venue.test" in mail.get_content()
    body = {"invitation": await token_in(v, OTHER, "Finish")}
    secret = (await v.guest.post("/auth/enrolment", body))["totpSecret"]
    body |= {"password": PASSWORD, "code": code_of(secret)}
    assert (await v.guest.post("/auth/enrol", body, status=400))["field"] == "accept_terms"
    session = (await v.guest.post("/auth/enrol", body | {"acceptTerms": first}))["session"]
    (held,) = await v.admin.portfolios("alice", session["user"])
    assert (held.limits.retail, held.limits.max_order_notional) == (True, "700")
    own, second = await v.http(token=session["accessToken"]), await publish("2")
    for version, status in ((first, 400), (second, 200), (second, 200)):
        await own.post("/me/terms", {"acceptTerms": version}, status=status)
    page = await v.staff.get(f"/customers/alice/{session['user']}/activity?kind=terms")
    assert [one["text"] for one in page["activity"]] == [second, first]
    await v.guest.get("/mailbox", status=404)
    typo = await call(v.admin, "SetFundingAsset", terms={"asset": "USDD", "custodian": "sandbox"})
    assert typo.warning == "no instrument trades USDD; did you mean USD?"


@pytest.mark.slow
async def test_corrected_details_do_not_let_a_provider_lift_a_rejection(v):
    await decide(v, "rejected")
    await call(v.admin, "ImportSanctions", list="own", total=1, names=[{"name": "Listed Holder"}])
    await submit(v.own, fullName="Listed Holder")
    (alert,) = (await call(v.admin, "ListAmlAlerts")).alerts
    await call(v.admin, "CloseAmlAlert", id=alert.id, note="somebody else")
    answer = await call(v.admin, "ApplyProviderResult", **signed({"status": "approved", **v.names}))
    assert (answer.status, await state(v)) == ("pending", "restricted")


@pytest.mark.slow
async def test_a_review_that_a_restore_has_lost_is_reduce_only_again(v):
    await v.caught_up()
    point = v.fork_point()
    await submit(v.own, address="2 New Street")
    await v.caught_up()
    await v.fork(point)
    await v.rewound()
    assert (await call(v.admin, "GetCustomer", **v.names)).customer.state == "in_review"
    assert (await v.admin.portfolios(**v.names))[0].reduce_only


@pytest.mark.slow
async def test_a_rejected_applicants_money_is_returned_unless_it_is_on_a_sanctions_list(v):
    def book(amount):
        return v.first.adjust_cash("alice", new.name, "USD", amount, reason="wire")

    async def is_suspended():
        return (await new.http.get("/kyc/status"))["status"] == "suspended"

    await submit((new := await sign_up(v, OTHER)).http, fullName="Listed Holder")
    await book("10")
    await decide(v, "rejected", new.name)
    await book("-1")
    await call(v.admin, "ImportSanctions", list="own", total=1, names=[{"name": "Listed Holder"}])
    await eventually(is_suspended)
    await decide(v, "rejected", new.name)
    assert await refusal(book("-1")) == "KYC_REQUIRED"
