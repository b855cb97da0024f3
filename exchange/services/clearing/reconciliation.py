"""Compare a member's file of obligations, trades or balances with the API's listings."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Mapping
from decimal import Decimal, localcontext
from pathlib import Path
from typing import Any, NamedTuple

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import ClientFault, OperatorFault, invalid
from exchange.files.tables import Table, read_table, refuse
from exchange.model.notation.currencies import MINOR_DECIMALS
from exchange.model.notation.decimals import trimmed_text
from exchange.model.notation.spelling import folded, one_of
from exchange.schedule import dates
from exchange.schedule.faults import TimeFault
from exchange.services.clearing import fields

Cells = dict[str, str]


class _FileLayout(NamedTuple):
    """The columns of one kind of member's reconciliation file, and the RPC to compare it with."""

    rpc: str
    listed: str
    required: str
    keys: str
    values: str


_LAYOUTS = (
    _FileLayout(
        "ListClearedTrades",
        "trades",
        "trade_id",
        "member trade_id side",
        "account symbol qty price fee commission accrued_interest net_amount currency "
        "trade_date settlement_date",
    ),
    _FileLayout(
        "ListObligations",
        "obligations",
        "symbol net_qty",
        "member symbol settlement_date",
        "net_qty net_amount currency",
    ),
    _FileLayout(
        "ListSettledBalances", "balances", "asset", "member account asset", "settled pending total"
    ),
)
_NUMBERS = (
    "trade_id",
    "qty",
    "price",
    "fee",
    "commission",
    "accrued_interest",
    "net_amount",
    "net_qty",
    "settled",
    "pending",
    "total",
)
_CASH = frozenset({"fee", "commission", "accrued_interest", "net_amount"})
_BALANCES = frozenset({"settled", "pending", "total"})
_SIDES = {
    **dict.fromkeys(("b", "bot", "bought", "buytocover"), "buy"),
    **dict.fromkeys(("s", "sld", "sold", "ss", "sellshort"), "sell"),
}
_IGNORED = ("section", "id", "settled_qty", "age", "reason", "trade_time")
_ALIASES = {
    "quantity": "qty",
    "net quantity": "net_qty",
    "ticker": "symbol",
    "settle date": "settlement_date",
    "value date": "settlement_date",
    "amount": "net_amount",
}


class MemberFile:
    """A member's file of obligations, trades or balances, to reconcile with clearing.

    Its columns say what it lists. It raises OperatorFault, naming rows and columns.
    """

    def __init__(self, path: Path | str, *, date_order: str | None = None, **reading: Any) -> None:
        """`reading` are options of `read_table`."""
        known = [name for one in _LAYOUTS for name in f"{one.keys} {one.values}".split()]
        reading["ignored"] = (*_IGNORED, *reading.get("ignored", ()))
        table = read_table(
            path, [*known, "status", "isin"], numbers=_NUMBERS, aliases=_ALIASES, **reading
        )
        refuse(path, table.errors)
        present = {name for row in table.rows for name in row.cells}
        empty = [name for name in table.columns if name not in {*present, "status"}]
        self.warnings = [f"column {name} is empty, so it is not compared" for name in empty]
        self._isin_as = ""
        if "isin" in present and present.isdisjoint({"symbol", "asset"}):
            self._isin_as = "symbol" if present & {"trade_id", "net_qty"} else "asset"
            present.add(self._isin_as)
        layout = next((one for one in _LAYOUTS if present >= {*one.required.split()}), None)
        if layout is None:
            raise OperatorFault(
                f"{path}: needs rows with symbol and net_qty, with trade_id, or with asset"
            )
        self._layout = layout
        self._keys = [name for name in layout.keys.split() if name in present]
        self._values = [name for name in layout.values.split() if name in present]
        if unused := present - {*self._keys, *self._values, "status", "isin"}:
            raise OperatorFault(f"{path}: {layout.listed} have no column {min(unused)}")
        self._rows = [row.cells for row in table.rows]
        days = (text for row in self._rows for name, text in row.items() if name.endswith("_date"))
        try:
            self._normalise(table, dates.date_order(days, date_order or ""))
        except TimeFault as fault:
            raise OperatorFault(str(fault)) from None
        refuse(path, table.errors)

    def _normalise(self, table: Table, order: str) -> None:
        for row in table.rows:
            if self._isin_as:
                row.cells[self._isin_as] = row.cells.get("isin", "")
            for name in (*self._keys, *self._values):
                try:
                    row.cells[name] = _normal(name, row.cells.get(name, ""), order)
                    if name in self._keys and not row.cells[name]:
                        raise invalid(name, "is empty")
                except ClientFault as fault:
                    table.errors.append(f"row {row.number}, column {fault.message}")

    async def breaks(
        self,
        call: Callable[[str, Any], Awaitable[Any]],
        owner: tuple[str, str],
        isins: Mapping[str, str],
        tolerance: str = "",
    ) -> list[pb.ClearingBreak]:
        """The differences. Only the members and trade dates that the file names are compared.

        Args:
            owner: member and account; "" = all.
            isins: by symbol.
            tolerance: by how much a cash amount may differ.
        """
        (member, account), allowed = owner, _tolerance(tolerance)
        ours: list[Cells] = []
        days = sorted({row.get("trade_date", "") for row in self._rows})
        span = {"start_date": days[0], "end_date": days[-1]} if days[0] else {}
        for name in sorted({member or row.get("member", "") for row in self._rows}):
            request = getattr(pb, f"{self._layout.rpc}Request")(
                member=name, account=account, page_size=10_000, **span
            )
            while True:
                page = await call(self._layout.rpc, request)
                ours += [
                    {field.name: str(value) for field, value in row.ListFields()}
                    for row in getattr(page, self._layout.listed)
                ]
                request.page_token = page.next_page_token
                if not request.page_token:
                    break
        if "member" not in self._keys and len({row["member"] for row in ours}) > 1:
            raise OperatorFault("the file has no member column; name the member (--member)")
        for row in ours if self._isin_as else ():
            row[self._isin_as] = isins.get(row[self._isin_as]) or row[self._isin_as]
        return self._compare(self._grouped(ours), self._grouped(self._rows), allowed)

    def _grouped(self, rows: Iterable[Cells]) -> dict[str, list[Cells]]:
        found = defaultdict(list)
        for row in rows:
            if row.get("status", "").lower() != "busted":
                found[" ".join(row[name] for name in self._keys)].append(row)
        return found

    def _compare(
        self, ours: dict[str, list[Cells]], theirs: dict[str, list[Cells]], tolerance: Decimal
    ) -> list[pb.ClearingBreak]:
        found = []
        for item in {**theirs, **ours}:
            both = ours.get(item, []), theirs.get(item, [])
            pairs = {name: [_total(name, rows) for rows in both] for name in self._values}
            if not all(both) or ("trade_id" in self._keys and len(both[0]) != len(both[1])):
                words = {0: "missing", 1: "present"}
                pairs = {"row": [words.get(len(rows), f"{len(rows)} times") for rows in both]}
            is_money = bool(both[0]) and both[0][0].get("asset") in MINOR_DECIMALS
            found += [
                pb.ClearingBreak(item=item, field=name, ours=own, theirs=other)
                for name, (own, other) in pairs.items()
                if own != other
                and not (
                    name in (_BALANCES if is_money else _CASH)
                    and abs(Decimal(own) - Decimal(other)) <= tolerance
                )
            ]
        return found


def _tolerance(text: str) -> Decimal:
    if fields.number(text or "0", "tolerance") < 0:
        raise invalid("tolerance", f"{text} must not be negative")
    return Decimal(text or 0)


def _normal(name: str, value: str, order: str) -> str:
    if name.endswith("_date"):
        return fields.day(value, name, order=order)
    if name == "side":
        return one_of(_SIDES.get(folded(value), value), ("buy", "sell"), name)
    if name == "trade_id" and value:
        return str(fields.number(value, name, 0))
    return value.upper() if name in {"symbol", "asset", "currency"} else value


def _total(name: str, rows: list[Cells]) -> str:
    if name not in _NUMBERS:
        return " ".join(sorted({row[name] for row in rows}))
    with localcontext(prec=80):
        return trimmed_text(sum((Decimal(row[name] or 0) for row in rows), Decimal(0)))
