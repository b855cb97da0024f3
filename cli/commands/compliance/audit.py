"""`exctl audit`: search the audit trail, and get and verify its proofs."""

from __future__ import annotations

import importlib.util
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from operator import attrgetter, itemgetter
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from cli.commands.compliance.calls import (
    IN,
    download,
    filter_options,
    limit_option,
    newest_rows,
    out_option,
    output_file,
    timed_request,
)
from cli.framework import exit_codes
from cli.framework.output import warn
from cli.framework.params import Whole
from cli.framework.times import show_time
from cli.framework.verb import App, Verb, noun, request_id_option, with_app
from exchange.errors import OperatorFault
from exchange.files.extras import install_hint

if TYPE_CHECKING:
    from exchange.client import AsyncClient
    from exchange.services.audit.heads import PublicKey, SignedTreeHead
    from exchange.services.audit.proofs import Document

audit = noun("audit", "The audit trail: search, receipts, verification.")

ID = Whole(1, 2**63 - 1)
COLUMNS = (
    *("kind", "member", "account", "symbol", "order_id", "cl_ord_id", "algo_id", "trade_id"),
    *("side", "qty", "price", "principal", "address", "gateway", "action", "detail"),
)
keys_option = click.option(
    "--key", "keys", type=IN, required=True, help="Trusted public keys, from `exctl audit key`."
)
since_option = click.option("--since", type=IN, help="An earlier head, receipt or segment.")


@audit.command(cls=Verb)
@click.option("--order", "order_id", type=ID, help="Only this exchange order id.")
@click.option("--cl-ord-id", metavar="ID", help="Only this client order id.")
@click.option("--trade", "trade_id", type=ID, help="Only this trade.")
@click.option("--kind", "kinds", multiple=True, help="Such as trade, login or clock; repeatable.")
@click.option("--principal", metavar="NAME", help="Only what this user or operator did.")
@click.option("--lost", "include_lost", is_flag=True, help="Include events lost in a recovery.")
@filter_options
@limit_option
@click.option("--all", "everything", is_flag=True, help="Stream every match as JSON lines.")
@with_app
def trail(app: App, /, limit: int, everything: bool, **filters: Any) -> None:
    """Search order events, operator actions, logins and refusals. Shows the oldest first.

    \b
    Examples:
      exctl audit trail --member alice --symbol ABC --from -1h
      exctl audit trail --kind trade --all
    """
    from cli.framework.output import Output

    async def stream(client: AsyncClient) -> None:
        async for page in client.pages(timed_request("SearchAuditTrail", **filters)):
            Output("jsonl").rows("records", page.records, {})

    if everything:
        app.run(stream)
        return
    rows = newest_rows(app, timed_request("SearchAuditTrail", newest_first=True, **filters), limit)
    columns: dict[str, Any] = {"time": lambda row: show_time(row.time.ToNanoseconds())}
    for name in COLUMNS:
        if app.output.form == "csv" or not rows or any(map(attrgetter(name), rows)):
            columns[name] = lambda row, name=name: getattr(row, name) or None
    if any(row.lost for row in rows):
        columns["lost"] = lambda row: "LOST" if row.lost else None
    rows.reverse()
    rows.sort(key=lambda row: row.time.ToNanoseconds())
    app.output.rows("records", rows, columns)


@audit.command(cls=Verb)
@out_option
@with_app
def key(app: App, /, out: Path | None) -> None:
    """Print the public keys. Keep them where the exchange cannot change them.

    \b
    Examples:
      exctl audit key > keys.json
    """
    _write(app, out, app.call("GetAuditKeys").document)


@audit.command(cls=Verb)
@request_id_option
@with_app
def rotate(app: App, /, request_id: str | None) -> None:
    """Replace the signing keys. Saved public keys and receipts stay valid.

    \b
    Examples:
      exctl audit rotate
    """
    response = app.call("RotateAuditKey", request_id=request_id)
    app.output.record(response, {"key_id": response.key_id})


@audit.command(cls=Verb)
@click.option("--trade", "trade_id", type=ID, required=True, help="Trade id.")
@out_option
@click.option("--own", is_flag=True, help="As a party to the trade: its side only.")
@with_app
def receipt(app: App, /, trade_id: int, own: bool, out: Path | None) -> None:
    """Prove one trade without revealing any other record.

    \b
    Examples:
      exctl audit receipt --trade 1 --out receipt.json
    """
    rpc = "GetOwnReceipt" if own else "GetTradeReceipt"
    _write(app, out, app.call(rpc, trade_id=trade_id).document)


@audit.command(cls=Verb)
@click.option("--since-size", type=ID, help="Add a consistency proof from a head of this size.")
@out_option
@with_app
def head(app: App, /, since_size: int | None, out: Path | None) -> None:
    """Print the signed tree head. A saved head exposes any later rewriting.

    \b
    Examples:
      exctl audit head --out monday.json
    """
    _write(app, out, app.call("GetAuditHead", since_size=since_size).document)


@audit.command(cls=Verb)
@click.argument("files", type=IN, nargs=-1, required=True)
@keys_option
@since_option
@with_app
def verify(app: App, /, files: tuple[Path, ...], keys: Path, since: Path | None) -> None:
    """Verify receipts, heads or consecutive segments offline. Exits with 1 if one fails.

    \b
    Examples:
      exctl audit verify receipt.json --key keys.json
      exctl audit verify tuesday.json --since monday.json --key keys.json
    """
    trusted = _trusted(keys)
    from exchange.services.audit.proofs import OwnReceipt, Receipt, SegmentHeader

    earlier = _read(since, trusted).head if since else None
    for path in files:
        document = _read(path, trusted)
        result = {"file": str(path), **_verdict(document.head)}
        if isinstance(document, Receipt | OwnReceipt):
            if since:
                raise click.UsageError("--since applies to heads and segments, not to a receipt")
            result |= max(((one.index, one.trade) for one in document.records), key=itemgetter(0))[
                1
            ]
            result |= {"lost": True} if document.lost else {}
        elif earlier:
            with _verifying(path):
                document.verify_extends(earlier)
            result["consistent_with_size"] = earlier.size
        if isinstance(document, SegmentHeader):
            earlier = document.head
            result |= {"segment": earlier.segment, "first_index": earlier.first}
        app.output.record(result, result)


@audit.command(cls=Verb)
@keys_option
@since_option
@click.option("--allow-gaps", is_flag=True, help="List missing events instead of failing.")
@with_app
def check(app: App, /, keys: Path, since: Path | None, allow_gaps: bool) -> None:
    """Download the whole trail and verify it here. Exits with 1 if it is altered or omits events.

    \b
    Examples:
      exctl audit check --key keys.json --since monday.json
    """
    trusted = _trusted(keys)
    from exchange.services.audit import proofs
    from exchange.services.audit.forks import ContinuityCheck
    from exchange.services.audit.heads import NotAuthentic

    earlier, events = _read(since, trusted).head if since else None, ContinuityCheck()
    with tempfile.TemporaryFile() as file, _verifying("the audit trail"):
        download(app, timed_request("ReadAuditTrail"), file)
        file.seek(0)
        result = _verdict(proofs.verify_trail(file, trusted, earlier, events))
        if events.problems and not allow_gaps:
            raise NotAuthentic(f"it is authentic, but {'; '.join(events.problems)}")
    if events.problems:
        result["gaps"] = "; ".join(events.problems)
    if events.forks:
        result["forks"] = ", ".join(f"{one.fork_seq} to {one.first_seq}" for one in events.forks)
    if earlier:
        result["consistent_with_size"] = earlier.size
    app.output.record(result, result)


@audit.command(cls=Verb)
@with_app
def seal(app: App, /) -> None:
    """Seal the open segment now. Otherwise that happens at midnight UTC.

    \b
    Examples:
      exctl audit seal
    """
    response = app.call("SealAuditSegment")
    app.output.record(response, {"segment": response.name})


@audit.command(cls=Verb)
@with_app
def segments(app: App, /) -> None:
    """List the sealed segments, newest first.

    \b
    Examples:
      exctl audit segments
    """
    columns = {name: attrgetter(name) for name in ("name", "first_index", "tree_size", "root")}
    app.output.rows("segments", app.call("ListAuditSegments").segments, columns)


def _write(app: App, out: Path | None, document: str) -> None:
    with output_file(out) as file:
        file.write(f"{document}\n".encode())
    if out and str(out) != "-":
        app.output.record({"file": str(out)}, {"file": out})


def _trusted(path: Path) -> list[PublicKey]:
    if not importlib.util.find_spec("zstandard"):
        raise OperatorFault(f"verification needs: {install_hint('compliance')}")
    from exchange.files.documents import load
    from exchange.services.audit.heads import KeyList

    return load(path, KeyList).keys


@contextmanager
def _verifying(what: object) -> Iterator[None]:
    from exchange.services.audit.heads import NotAuthentic

    try:
        yield
    except NotAuthentic as error:
        warn(f"{what} FAILS verification: {error}")
        sys.exit(exit_codes.REFUSED)


def _read(path: Path, trusted: list[PublicKey]) -> Document:
    from exchange.services.audit import proofs

    with path.open("rb") as file, _verifying(path):
        return proofs.verify(file, trusted)


def _verdict(signed: SignedTreeHead) -> dict[str, Any]:
    return {"valid": True, "tree_size": signed.size, "signed": signed.time, "key_id": signed.key_id}
