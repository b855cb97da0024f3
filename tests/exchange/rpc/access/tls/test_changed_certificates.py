"""A running node takes over certificate, key and authorities, and only what fits."""

from __future__ import annotations

import asyncio
import datetime as dt
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from grpc import aio

from cli.security import pki
from exchange.api.v1 import order_service_pb2 as orders
from exchange.config import watched_files
from tests.exchange.node_api.credential_desk import CredentialDesk
from tests.waiting import TIMEOUT_S, eventually


def _copy(source: Path, target: Path, *names: str) -> None:
    for name in names:
        shutil.copyfile(source / name, target / name)


async def test_new_connections_are_shown_the_new_certificate(tmp_path: Path) -> None:
    """It was read at the start only: each renewal was a round of restarts."""
    async with CredentialDesk(tmp_path, days=10) as desk:
        before = await asyncio.to_thread(desk.shown)
        assert "ends on" in desk.look()["api-certificate"]
        pki.renew(desk.pki, tmp_path / "new")
        _copy(tmp_path / "new", desk.pki, "n1.pem", "n1.key", "ca.pem")

        assert desk.look()["api-certificate"] == ""
        shown = [await asyncio.to_thread(desk.shown) for _ in range(2)]

        assert shown[0] == shown[1] != before
        assert await desk.open_orders() == set()  # on the connection from before


def _key_of_another(folder: Path) -> None:
    _copy(folder / "new", folder / "pki", "n1.pem")


def _half_a_certificate(folder: Path) -> None:
    whole = (folder / "new" / "n1.pem").read_text()
    (folder / "pki" / "n1.pem").write_text(whole[: len(whole) // 2])


def _no_key(folder: Path) -> None:
    (folder / "pki" / "n1.key").unlink()


def _no_authority(folder: Path) -> None:
    (folder / "pki" / "ca.pem").write_text("-----BEGIN")


def _ended(folder: Path) -> None:
    pki.init(folder / "ended", ["n1"], days=0)
    _copy(folder / "ended", folder / "pki", "n1.pem", "n1.key")


@pytest.mark.parametrize(
    ("spoil", "told"),
    [
        (_key_of_another, "KEY_VALUES_MISMATCH"),
        (_half_a_certificate, "n1.pem"),
        (_no_key, "n1.key' cannot be read"),
        (_no_authority, "ca.pem"),
        (_ended, "is not valid today"),
    ],
)
async def test_files_that_do_not_fit_change_nothing_and_are_an_alarm(
    tmp_path: Path, spoil: Callable[[Path], None], told: str
) -> None:
    async with CredentialDesk(tmp_path) as desk:
        before = await asyncio.to_thread(desk.shown)
        pki.renew(desk.pki, tmp_path / "new")
        trusted = (desk.pki / "ca.pem").read_bytes()
        spoil(tmp_path)

        alarm = desk.look()["api-certificate"]
        assert told in alarm
        assert "still in use" in alarm
        (desk.pki / "ca.pem").write_bytes(trusted)
        assert await asyncio.to_thread(desk.shown) == before

        _copy(tmp_path / "new", desk.pki, "n1.pem", "n1.key", "ca.pem")
        assert desk.look()["api-certificate"] == ""
        assert await asyncio.to_thread(desk.shown) != before


async def test_a_certificate_that_is_valid_only_later_is_taken_over_then(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The clock of who made it may be ahead."""
    async with CredentialDesk(tmp_path) as desk:
        before = await asyncio.to_thread(desk.shown)
        monkeypatch.setattr(watched_files, "AGAIN_S", 0.0)
        monkeypatch.setattr(pki, "CLOCK_SKEW", -dt.timedelta(seconds=3))
        pki.issue(desk.pki, pki.NODE, "later", addresses=["127.0.0.1"])
        for kind in ("pem", "key"):
            shutil.copyfile(desk.pki / f"later.{kind}", desk.pki / f"n1.{kind}")
        assert "is not valid today" in desk.look()["api-certificate"]

        await eventually(lambda: not desk.look()["api-certificate"])
        assert await asyncio.to_thread(desk.shown) != before


async def test_the_authority_of_the_clients_is_changed_without_a_restart(tmp_path: Path) -> None:
    async with CredentialDesk(tmp_path) as desk:
        pki.init(tmp_path / "next", ["n1"])
        pki.issue(tmp_path / "next", pki.MEMBER, "m1")
        own = (desk.pki / "ca.pem").read_bytes()

        async def is_let_in(folder: Path) -> bool:
            desk.speak_as("m1", folder)
            try:
                await desk.venue.orders.ListOrders(orders.ListOrdersRequest(), timeout=TIMEOUT_S)
            except aio.AioRpcError:
                return False
            return True

        async def counts(authorities: bytes) -> tuple[bool, bool]:
            (desk.pki / "ca.pem").write_bytes(authorities)
            assert desk.look()["api-certificate"] == ""
            (desk.pki / "ca.pem").write_bytes(own)  # what the clients here trust
            return await is_let_in(desk.pki), await is_let_in(tmp_path / "next")

        following = (tmp_path / "next" / "ca.pem").read_bytes()
        assert await counts(own) == (True, False)
        assert await counts(own + following) == (True, True)
        assert await counts(following) == (False, True)
