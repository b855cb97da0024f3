"""A market behind TLS, with the files of its node and clients to change."""

from __future__ import annotations

import socket
import ssl
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import grpc
from grpc import aio

from cli.security import pki
from exchange.api.v1 import order_service_pb2 as orders
from exchange.config.node_config import TlsConfig
from tests.exchange.node_api.venue import Venue, limit

OWN_CONNECTION = [
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.http2.bdp_probe", 0),  # takes 64 KiB unread, however quick the line is
]


class CredentialDesk:
    """`async with CredentialDesk(tmp_path) as desk:` serves; members m1 and m2 have certificates.

    Attributes:
        pki: the folder of all files, those of the node among them.
        alarms: what the node said when it looked last.
    """

    def __init__(self, folder: Path, *, days: int = 100, **more: Any) -> None:
        self.pki = folder / "pki"
        pki.init(self.pki, ["n1", "n2"], days=days)
        for name in ("m1", "m2"):
            pki.issue(self.pki, pki.MEMBER, name)
        files = ("n1.pem", "n1.key", "ca.pem", "crl.pem")
        self.venue = Venue(tls=TlsConfig(*(str(self.pki / file) for file in files)), **more)
        self.alarms: dict[str, str] = {}
        self._channels: list[aio.Channel] = []

    async def __aenter__(self) -> Self:
        await self.venue.__aenter__()
        self.speak_as("operator")
        await self.venue.set_up()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        for channel in self._channels:
            await channel.close()
        await self.venue.__aexit__(kind, error, trace)

    def speak_as(self, name: str, folder: Path | None = None) -> None:
        """Give the venue stubs of `name`, on a connection of its own."""
        folder = folder or self.pki
        pair = ((folder / f"{name}.key").read_bytes(), (folder / f"{name}.pem").read_bytes())
        trusted = (self.pki / "ca.pem").read_bytes()
        self._channels.append(
            aio.secure_channel(
                f"127.0.0.1:{self.venue.server.port}",
                grpc.ssl_channel_credentials(trusted, *pair),
                options=OWN_CONNECTION,
            )
        )
        self.venue.connect(self._channels[-1])

    def look(self) -> dict[str, str]:
        """Let the node look at its files twice, as it does within two seconds."""
        for _ in range(2):
            self.venue.server.look_at_files(self.alarms.__setitem__)
        return self.alarms

    def shown(self) -> str:
        """The serial number of the certificate that a new connection is shown."""
        asking = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        asking.load_verify_locations(self.pki / "ca.pem")
        asking.load_cert_chain(self.pki / "m1.pem", self.pki / "m1.key")
        address = ("127.0.0.1", self.venue.server.port)
        with (
            socket.create_connection(address, 10) as sock,
            asking.wrap_socket(sock, server_hostname=address[0]) as link,
        ):
            return str((link.getpeercert() or {})["serialNumber"])

    async def session(self, cl_ord_id: str, **call: Any) -> Any:
        """An order session with one open order, which is canceled when the session ends."""
        stream = self.venue.orders.OrderSession(**call)
        logon = orders.Logon(cancel_on_disconnect=True)
        await stream.write(orders.OrderSessionRequest(logon=logon))
        assert (await stream.read()).logon.session_id
        await self.trade_on(stream, cl_ord_id)
        return stream

    @staticmethod
    async def trade_on(stream: Any, cl_ord_id: str) -> None:
        """Enter one more order; the session answers."""
        command = orders.OrderCommand(request_no=1, submit=limit(cl_ord_id, "buy", 1, 10))
        await stream.write(orders.OrderSessionRequest(commands=[command]))
        (result,) = (await stream.read()).results
        assert result.reports[0].cl_ord_id == cl_ord_id

    async def open_orders(self, **call: Any) -> set[str]:
        """The cl_ord_ids of all open orders, for an operator."""
        request = orders.ListOrdersRequest(live_only=True)
        answer = await self.venue.orders.ListOrders(request, **call)
        return {order.cl_ord_id for order in answer.orders}
