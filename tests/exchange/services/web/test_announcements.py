"""Announcements over REST, WebSocket and FIX."""

from __future__ import annotations

import json

from exchange.protocols.fix.codec import FIX42
from tests.exchange.services.fix.rig import Trader
from tests.web_rig import web_venue

NEWS = {"headline": "Early\nclose", "text": "At 13:00\x0155=X\n\nToday", "urgent": True}
AS_FIX = "35=B|61=1|148=Early close|33=2|58=At 13:00 55=X,Today"


async def test_an_announcement_reaches_every_protocol_once_until_it_ends(tmp_path):
    async with web_venue(tmp_path, "fix", secure=True, orders=False) as v:
        staff, guest, key = await v.http(operator="root"), await v.http(), await v.api_key("alice")
        early, socket = await Trader(v.endpoints["fix"], key).logon(), await guest.socket()
        assert (await socket.subscribe("announcements"))["data"] == []
        for bad in ({"headline": " "}, {"text": "x" * 2001}, {"hours": 0}):
            assert (await staff.post("/announcements", NEWS | bad, status=400))["field"] in bad
        for _ in range(2):
            first = await staff.post("/announcements", NEWS | {"requestId": "1"}, status=201)
        await staff.post("/announcements", {"headline": "Other", "requestId": "1"}, status=409)
        assert (await socket.next())["data"] == [first]
        late = await Trader(v.endpoints["fix"], key, "LATE", FIX42).logon()
        second = await staff.post("/announcements", {"headline": "Listing"}, status=201)
        for session in (early, late):
            await session.expect(AS_FIX)
            await session.expect("35=B|61=0|148=Listing")
            await session.logout()

        assert await staff.delete(f"/announcements/{first['id']}") == {"announcements": [second]}
        expired = json.dumps(second | {"expiresAt": "2020-01-01T00:00:00Z"}).encode()
        await v.admin.put_record("announcement", second["id"], expired)
        await socket.next(lambda message: message["data"] == [])
        assert await guest.get("/announcements") == {"announcements": []}
