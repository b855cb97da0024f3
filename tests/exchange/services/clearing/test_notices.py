"""Notices reach their receivers, and their failures reach nobody else."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from aiosmtpd.smtp import SMTP, AuthResult

from exchange.errors import OperatorFault
from tests.exchange.services.clearing.rig import open_desk
from tests.service_rig import venue
from tests.waiting import eventually

PASSWORD = "Grüße-2030"


@pytest.mark.filterwarnings("ignore:Session.login_data")
async def test_a_password_beyond_ascii_and_a_correction_that_is_taken_back(tmp_path, monkeypatch):
    monkeypatch.setattr("exchange.services.clearing.notices.BACKOFF_S_MAX", 0.05)
    mails, hooks = [], {}

    async def on_mail(_server, _session, envelope):
        mails.append(envelope.content)
        return "250 OK"

    def authenticate(_server, _session, _envelope, _mechanism, login):
        quoted = f"535 no such password: {login.password!r}"
        is_right = login.password == PASSWORD.encode()
        return AuthResult(success=is_right, handled=False, message=None if is_right else quoted)

    async def on_hook(request):
        hooks[request.headers["webhook-id"]] = (await request.json())["data"]["price"]
        return web.Response(status=204)

    def session():
        handler = SimpleNamespace(handle_DATA=on_mail)
        return SMTP(handler, hostname="test", authenticator=authenticate, auth_require_tls=False)

    (tmp_path / "password").write_text("Füße-1999")
    (tmp_path / "secret").write_text("0123456789abcdef")
    smtp = await asyncio.get_running_loop().create_server(session, "127.0.0.1", 0)
    async with smtp, RawTestServer(on_hook) as http:
        server = {"host": "127.0.0.1", "port": smtp.sockets[0].getsockname()[1], "security": "none"}
        login = {"user": "ccp", "password_file": str(tmp_path / "password"), "sender": "c@a.test"}
        notify = [
            {
                "member": name,
                "webhook": str(http.make_url(name)),
                "secret_file": str(tmp_path / file),
            }
            for name, file in (("alice", "secret"), ("bob", "missing"))
        ]
        notify.append({"member": "alice", "email": "ops@alice.test"})
        config = {"clearing": {"smtp": server | login, "notify": notify}}
        async with open_desk(tmp_path, config=config) as desk:
            alarms = desk.venue.context("clearing").alarms
            await desk.trade("alice bob 10 ABC 100")
            await eventually(lambda: len(alarms) == 2)
            assert "no such password: b'***'" in " ".join(alarms.values())
            assert any("webhooks of bob wait" in text for text in alarms.values())
            (tmp_path / "password").write_text(PASSWORD)
            for price in ("99", "100", "99"):
                await desk.admin.correct_trade(1, "agreed", price=price)
            await eventually(lambda: len(hooks) == 4 and mails)
            assert list(hooks.values()) == ["100", "99", "100", "99"]
            assert "failed" not in alarms


MAIL = {"member": "bob", "email": "bob@example.com"}
HOOK = {"member": "bob", "webhook": "http://127.0.0.1:9/hook"}
SERVER = {"host": "127.0.0.1", "sender": "venue@example.com"}


@pytest.mark.parametrize(
    ("settings", "problem"),
    [
        ({"notify": [{"member": "bob"}]}, "needs email, or webhook and secret_file"),
        ({"notify": [HOOK]}, "needs email, or webhook and secret_file"),
        ({"notify": [MAIL | {"secret_file": "key"}]}, "needs email, or webhook and secret_file"),
        ({"notify": [MAIL], "smtp": {"host": "127.0.0.1"}}, "needs clearing.smtp.host and sender"),
        ({"smtp": SERVER | {"host": "mail.invalid", "security": "none"}}, "starttls or tls"),
        ({"font_dirs": ["absent"]}, "absent is not a folder"),
    ],
)
async def test_settings_that_cannot_work_stop_the_start(tmp_path, settings, problem):
    with pytest.raises(OperatorFault, match=problem):
        async with venue(tmp_path, "clearing", config={"clearing": settings}, demo=False):
            pass
