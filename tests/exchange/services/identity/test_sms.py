"""Notices by SMS, through Apprise to a server on loopback. The numbers are reserved for fiction."""

from __future__ import annotations

import logging
import secrets
from contextlib import asynccontextmanager

import pytest

from exchange.errors import ClientFault, OperatorFault
from exchange.services.identity.config import SmsConfig
from exchange.services.identity.notices import delivery, sms_limits
from exchange.services.identity.notices.sms_provider import SmsProvider
from exchange.services.identity.schema import CONTACTS, DELIVERIES, SMS_USAGE
from tests.customer_rig import SmsInbox, sms_provider
from tests.exchange.services.identity.public_rig import (
    EMAIL,
    OTHER,
    call,
    confirm,
    public_venue,
    sign_up,
)
from tests.waiting import eventually

PHONE, SECOND, THIRD = (f"+44770090012{digit}" for digit in "345")


@asynccontextmanager
async def sms_venue(path, **limits):
    async with sms_provider(path) as sms, public_venue(path, sms=sms.settings | limits) as v:
        v.sms = sms
        yield v


async def set_phone(v, phone):
    await confirm(v)
    await v.own.post("/me/phone", {"phone": phone})
    await v.own.post("/me/phone/confirm", {"smsCode": await v.sms.code(phone)})
    await v.mail.take(EMAIL, "phone number was changed")


async def notify(v, subject, topic="margin"):
    fields = {"id": secrets.token_hex(), "topic": topic, "subject": subject, "text": "details"}
    await call(v.admin, "SendNotice", **v.names, **fields)
    await v.mail.take(EMAIL, subject)


async def drained(v):
    """What has arrived by SMS once nothing waits."""
    store = v.context("identity").stores[0]

    async def is_empty():
        return not await store.rows(DELIVERIES.select().where(DELIVERIES.c.due.is_not(None)))

    await eventually(is_empty)
    return v.sms.messages


@pytest.mark.parametrize("text", ["+44 7700 900123", "0044 (0)7700-900.123"])
def test_a_number_is_read_as_people_write_it(text):
    assert sms_limits.checked_number(SmsConfig("", ("+44",)), text) == PHONE


@pytest.mark.parametrize(
    "text", ["07700900123", "+44", "+12025550100", f"{PHONE}?x", "+44" + "\u0667" * 9]
)
def test_other_numbers_are_refused(text):
    with pytest.raises(ClientFault, match="must begin with"):
        sms_limits.checked_number(SmsConfig("", ("+44",)), text)


@pytest.mark.parametrize("url", ["json://127.0.0.1/private", "nosuch://private/{number}", ""])
def test_a_wrong_url_is_refused_without_being_quoted(tmp_path, url):
    (file := tmp_path / "sms.url").write_text(url)
    with pytest.raises(OperatorFault, match=r"sms\.url") as refused:
        SmsProvider(file)
    assert "private" not in str(refused.value)


async def test_only_a_confirmed_number_gets_its_chosen_notices(tmp_path):
    async with sms_venue(tmp_path) as v:
        await v.own.post("/me/phone", {"phone": PHONE}, status=403)
        await confirm(v)
        await v.own.post("/me/phone", {"phone": PHONE})
        code = await v.sms.code(PHONE)
        await notify(v, "Too early")
        for given in (*["é"] * 5, code):
            await v.own.post("/me/phone/confirm", {"smsCode": given}, status=400)
        await set_phone(v, PHONE)
        await notify(v, "Margin call")
        assert await v.sms.take(PHONE, "Margin") == "Lockstep: Margin call"

        await v.own.post("/me/notices", {"mailTopics": ["funding", "account", "margin"]})
        await v.own.post("/me/notices/sms", {"topics": ["funding"]})
        await v.mail.take(EMAIL, "SMS about security, account, margin was switched off")
        await v.sms.take(PHONE, "switched off")
        await set_phone(v, SECOND)
        await notify(v, "Muted")
        await notify(v, "Deposit", "funding")
        assert await drained(v) == [(SECOND, "Lockstep: Deposit")]
        await v.own.delete("/me/phone")
        await v.mail.take(EMAIL, "phone number was removed")
        await notify(v, "Too late", "funding")
        assert len(await drained(v)) == 1

        await set_phone(v, THIRD)
        await v.staff.post(f"{v.page}/closure", {"note": "asked for"})
        await v.staff.post("/kyc/erasures", v.names)
        store = v.context("identity").stores[0]
        assert not await store.rows(CONTACTS.select())
        assert {row.phone for row in await store.rows(SMS_USAGE.select())} == {""}


@pytest.mark.promise("venue/security.md", "SMS is limited per user, number and venue")
@pytest.mark.long
async def test_limits_hold_per_user_number_and_venue_also_after_a_restart(tmp_path, monkeypatch):
    monkeypatch.setattr(sms_limits, "DAILY_CODES_MAX", 2)
    monkeypatch.setattr(delivery, "SMS_LIMIT_POLL_S", 0.05)
    async with sms_venue(tmp_path, daily_max=8, user_daily_max=4) as v:
        await set_phone(v, PHONE)
        await v.own.post("/me/phone", {"phone": PHONE})
        await v.restart("identity")
        refused = await v.own.post("/me/phone", {"phone": SECOND}, status=429)
        assert "too many codes" in refused["detail"]
        for number in range(3):
            await notify(v, f"Notice {number}")
        assert [text[-1] for _, text in await drained(v) if "Notice" in text] == ["0", "1"]

        async def ask(email, *phones):
            person = await sign_up(v, email)
            await person.http.post("/me/confirm", {"code": await person.code()})
            return [await person.http.post("/me/phone", {"phone": x}, status=y) for x, y in phones]

        await ask(OTHER, (PHONE, 429), (SECOND, 200), (SECOND, 200))
        (refused,) = await ask("third@example.test", (THIRD, 429))
        assert "all its codes" in refused["detail"]
        await eventually(lambda: "half" in v.context("identity").alarms.get("sms-limit", ""))
        store, day_ago = v.context("identity").stores[0], SMS_USAGE.c.created - sms_limits.DAY_S
        await store.execute(SMS_USAGE.update().values(created=day_ago))
        await eventually(lambda: "sms-limit" not in v.context("identity").alarms)
        usage = {"uid": "others", "phone": "", "is_code": False, "created": 2**40}
        await store.execute(SMS_USAGE.insert().values([usage] * 8))
        await notify(v, "Over the venue's limit")
        assert not [text for _, text in await drained(v) if "Over" in text]


@pytest.mark.long
async def test_an_outage_raises_an_alarm_delays_no_mail_and_logs_no_secret(tmp_path, caplog):
    async with sms_venue(tmp_path) as v:
        await set_phone(v, PHONE)
        caplog.set_level(logging.WARNING, "aiohttp.access")  # the provider's own log
        caplog.set_level(logging.DEBUG)
        alarms, v.sms.status = v.context("identity").alarms, 503
        v.sms.is_up.clear()
        for subject in ("First", "Second"):
            await notify(v, subject)  # waits for the mail
        v.sms.is_up.set()
        store = v.context("identity").stores[0]
        await eventually(lambda: store.rows(DELIVERIES.select().where(DELIVERIES.c.attempts > 0)))
        assert "sms" not in alarms  # it may be that number
        person = await sign_up(v, OTHER)
        await person.http.post("/me/confirm", {"code": await person.code()})
        await person.http.post("/me/phone", {"phone": SECOND})
        await eventually(lambda: "sms" in alarms)
        shown = alarms["sms"]
        v.sms.status = 200
        texts = {text for phone, text in await drained(v) if phone == PHONE}
        assert texts == {"Lockstep: First", "Lockstep: Second"}
        assert "sms" not in alarms
        assert shown in caplog.text
        assert SmsInbox.SECRET not in caplog.text
        assert PHONE[1:] not in caplog.text
