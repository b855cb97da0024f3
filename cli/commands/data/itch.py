"""`exctl itch`: the multicast feed."""

from __future__ import annotations

from contextlib import aclosing
from typing import TYPE_CHECKING, BinaryIO

import click

from cli.framework.params import Whole
from cli.framework.verb import App, Verb, noun, with_app
from exchange.errors import OperatorFault
from exchange.tls_trust import client_context

if TYPE_CHECKING:
    from exchange.client import AsyncClient

itch = noun("itch", "The ITCH 5.0 multicast feed.")


@itch.command("instruments", cls=Verb)
@with_app
def instruments(app: App) -> None:
    """Show which instruments fit the format, and why the others are refused.

    \b
    Examples:
      exctl itch instruments
    """
    from exchange.model.notation.nasdaq_limits import limits_refusal, refusal
    from exchange.services.itch.config import OLD_SESSION

    async def read(client: AsyncClient) -> list[dict[str, object]]:
        is_old = any(OLD_SESSION in one.notices for one in await client.services())
        why = limits_refusal if is_old else refusal
        listed = enumerate(await client.list_instruments(), 1)
        return [{"locate": n, "symbol": one.symbol, "refused": why(n, one)} for n, one in listed]

    rows = app.run(read)
    app.output.items("instruments", rows)


@itch.command("listen", cls=Verb)
@click.option("--start", type=Whole(1), help="First sequence number; default: a snapshot.")
@click.option("--out", type=click.File("wb"), help="Record an ITCH file instead of printing.")
@click.option("--limit", type=Whole(1), help="Stop after this many messages.")
@click.option(
    "--interface",
    default="127.0.0.1",
    show_default=True,
    help="Local IPv4 address. If no line is on loopback, it defaults to the one towards the first.",
)
@click.option("--tls-ca", type=click.Path(exists=True), help="CA of the service, if it uses TLS.")
@with_app
def listen(
    app: App,
    start: int | None,
    out: BinaryIO | None,
    limit: int | None,
    interface: str,
    tls_ca: str | None,
) -> None:
    """Receive all lines, repair gaps, and print or record each message once.

    \b
    Examples:
      exctl itch listen
      exctl itch listen --start 1 --out session.itch
    """
    from exchange.protocols.itch import decode
    from exchange.protocols.moldudp64 import join_messages
    from exchange.services.itch.receiver import Line, Receiver

    source = click.get_current_context().get_parameter_source("interface")
    is_default = source is click.core.ParameterSource.DEFAULT

    async def work(client: AsyncClient) -> None:
        running = (one.endpoints for one in await client.services() if one.state == "running")
        if not (lines := [Line.of(one) for one in running if "itch" in one]):
            raise OperatorFault("no line is running; start `exchange service run itch`")
        tls = client_context(cafile=tls_ca) if tls_ca else None
        is_on_network = not any(one.retransmit.startswith("127.") for one in lines)
        local = lines[0].interface() if is_on_network and is_default else interface
        receiver, left = Receiver(lines, start=start or 0, interface=local, tls=tls), limit
        async with aclosing(receiver.messages()) as stream:
            async for messages in stream:
                if out:
                    out.write(join_messages(messages[:left]))
                    out.flush()
                else:
                    for fields in map(decode, messages[:left]):
                        app.output.item(fields, " ".join(f"{k}={v}" for k, v in fields.items()))
                if left and (left := left - len(messages)) <= 0:
                    return

    app.run(work)
