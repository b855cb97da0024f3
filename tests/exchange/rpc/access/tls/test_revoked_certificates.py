"""Whose certificate is revoked or token struck out is refused, and cut off within seconds."""

from __future__ import annotations

import asyncio
import datetime as dt
import hashlib
from pathlib import Path

import grpc
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from cli.security import pki
from exchange.api.v1 import order_service_pb2 as orders
from exchange.config.node_config import AuthConfig, LimitsConfig, TlsConfig
from exchange.errors import ClientFault, OperatorFault
from exchange.rpc.access.auth import CertificateAuthenticator
from exchange.rpc.access.principal import Principal
from exchange.rpc.access.tls.revoked_certificates import RevocationAuthenticator
from tests.exchange.node_api.credential_desk import CredentialDesk
from tests.exchange.node_api.venue import limit, refused
from tests.waiting import eventually

DAY = dt.timedelta(days=1)


def _bearer(token: str) -> tuple[tuple[str, str], ...]:
    return (("authorization", f"Bearer {token}"),)


def _write_tokens(path: Path, **owners: str) -> None:
    path.write_text(
        "\n".join(
            f'[[token]]\nname = "{name}"\nrole = "{"operator" if name == "ann" else "member"}"\n'
            f'sha256 = "{hashlib.sha256(token.encode()).hexdigest()}"\n'
            for token, name in owners.items()
        )
    )


async def test_a_revoked_certificate_ends_its_streams_and_no_others(tmp_path: Path) -> None:
    """Without a list a certificate that got out was good until it ended."""
    async with CredentialDesk(tmp_path) as desk:
        operator = desk.venue.orders
        desk.speak_as("m1")
        revoked = desk.venue.orders
        session = await desk.session("a1")
        reports = revoked.SubscribeExecutions(orders.SubscribeExecutionsRequest())
        await reports.read()
        desk.speak_as("m2")
        other = await desk.session("b1")

        pki.revoke(desk.pki, "m1")
        assert desk.look()["api-revocations"] == ""

        for call in (session, reports, revoked.ListOrders(orders.ListOrdersRequest())):
            got = await refused(call)
            assert (got.code, got.reason) == (
                grpc.StatusCode.UNAUTHENTICATED,
                "CERTIFICATE_REVOKED",
            )
        await desk.trade_on(other, "b2")
        desk.venue.orders = operator
        assert await desk.open_orders() == {"b1", "b2"}


async def test_a_token_that_is_struck_out_ends_its_streams_and_no_others(tmp_path: Path) -> None:
    path = tmp_path / "tokens.toml"
    _write_tokens(path, secret1="m1", secret2="m2", secret3="m1", boss="ann")
    auth = AuthConfig(mode="token", token_file=str(path))
    async with CredentialDesk(tmp_path, auth=auth) as desk:
        struck, kept, given = [
            await desk.session(name, metadata=_bearer(token))
            for name, token in (("a1", "secret1"), ("b1", "secret2"), ("c1", "secret3"))
        ]
        _write_tokens(path, secret2="m2", secret3="m2", boss="ann")
        desk.look()

        assert (await refused(struck)).reason == "INVALID_TOKEN"
        got = await refused(given)
        assert (got.reason, "another's now" in got.message) == ("INVALID_TOKEN", True)
        await desk.trade_on(kept, "b2")
        assert await desk.open_orders(metadata=_bearer("boss")) == {"b1", "b2"}


async def test_who_does_not_read_is_cut_off_too(tmp_path: Path) -> None:
    """The server waits for that client to read; its orders must not wait with it."""
    async with CredentialDesk(tmp_path, limits=LimitsConfig(member_rate=0)) as desk:
        operator = desk.venue.orders
        desk.speak_as("m1")
        session = await desk.session("a0")
        for message in range(4):
            commands = [
                orders.OrderCommand(request_no=1, submit=limit(f"a{message}-{n}", "buy", 1, 10))
                for n in range(1000)
            ]
            await session.write(orders.OrderSessionRequest(commands=commands))
        desk.venue.orders = operator
        await eventually(lambda: desk.venue.core.statistics.open_orders == 4 * 1000 + 1)
        await asyncio.sleep(0.5)  # the answers fill what the client takes unread

        pki.revoke(desk.pki, "m1")
        desk.look()

        await eventually(lambda: not desk.venue.core.statistics.open_orders)
        assert (await refused(session)).reason == "CERTIFICATE_REVOKED"


class Lists:
    """An authenticator with a list of revocations, as a node has it; no server."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder / "pki"
        pki.init(self.folder, ["n1"])
        pki.issue(self.folder, pki.MEMBER, "m1")
        self.tls = TlsConfig("", "", str(self.folder / "ca.pem"), str(self.folder / "crl.pem"))
        self.changes: list[None] = []
        self.authenticator = RevocationAuthenticator(
            CertificateAuthenticator(), self.tls, lambda: self.changes.append(None)
        )

    def write(self, *, until: dt.datetime, signer: Path, **more: x509.ExtensionType) -> None:
        """A list of another program: m1 is revoked."""
        folder = self.folder
        key = serialization.load_pem_private_key((signer / "ca.key").read_bytes(), None)
        assert isinstance(key, ec.EllipticCurvePrivateKey)
        authority = x509.load_pem_x509_certificate((signer / "ca.pem").read_bytes())
        revoked = x509.load_pem_x509_certificate((folder / "m1.pem").read_bytes())
        row = x509.RevokedCertificateBuilder().serial_number(revoked.serial_number)
        builder = (
            x509.CertificateRevocationListBuilder()
            .issuer_name(authority.subject)
            .last_update(until - 2 * DAY)
            .next_update(until)
            .add_revoked_certificate(row.revocation_date(until - 2 * DAY).build())
        )
        for extension in more.values():
            builder = builder.add_extension(extension, critical=True)
        pem = builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
        (folder / "crl.pem").write_bytes(pem)

    def alarm(self, now: dt.datetime) -> str:
        """What the node says after a look."""
        return self.authenticator.alarm(now.timestamp())

    def caller(self) -> Principal:
        """Whom m1's certificate proves; ClientFault if it is revoked."""
        peer = {
            "x509_pem_cert": [(self.folder / "m1.pem").read_bytes()],
            "x509_common_name": [b"member:m1"],
        }
        return self.authenticator.principal({}, peer, is_operator_call=False)


def test_who_was_revoked_stays_so_when_the_list_was_not_renewed(tmp_path: Path) -> None:
    """And nobody else is refused: the market goes on, and the operators hear of it."""
    lists, now = Lists(tmp_path), dt.datetime.now(dt.UTC)
    assert (lists.caller(), lists.alarm(now)) == (Principal(member="m1"), "")
    lists.write(until=now + DAY, signer=lists.folder)

    for later, told in ((0 * DAY, ""), (2 * DAY, "should have been renewed by")):
        alarm = lists.alarm(now + later)
        assert told in alarm
        assert bool(alarm) == bool(told)
        with pytest.raises(ClientFault) as refusal:
            lists.caller()
        assert refusal.value.reason == "CERTIFICATE_REVOKED"
    assert len(lists.changes) == 1


def test_a_list_that_cannot_be_used_changes_nothing_and_is_an_alarm(tmp_path: Path) -> None:
    lists, now = Lists(tmp_path), dt.datetime.now(dt.UTC)
    pki.init(tmp_path / "other", ["n1"])
    path = lists.folder / "crl.pem"
    whole = path.read_bytes()

    def told() -> str:
        alarm = lists.alarm(now)
        assert lists.caller() == Principal(member="m1")
        return alarm

    lists.write(until=now + DAY, signer=tmp_path / "other")
    assert "no authority of tls.client_ca_file signed" in told()
    lists.write(until=now + DAY, signer=lists.folder, delta=x509.DeltaCRLIndicator(1))
    assert "is not a complete list" in told()
    path.write_bytes(whole[: len(whole) // 2])
    assert "holds no revocation list" in told()
    path.write_bytes(whole.replace(b"M", b"!"))
    assert "cannot be used" in told()
    path.unlink()
    assert "cannot be read" in told()
    assert not lists.changes
    with pytest.raises(OperatorFault, match="cannot be read"):
        RevocationAuthenticator(CertificateAuthenticator(), lists.tls, lambda: None)


def test_a_certificate_that_cannot_be_compared_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ClientFault, match="status is unknown"):
        Lists(tmp_path).authenticator.principal(
            {}, {"x509_pem_cert": [b"nonsense"]}, is_operator_call=False
        )
