"""Tax lots, replayed from an account's history so that busts and corrections leave no trace."""

from __future__ import annotations

import heapq
import re
from collections import OrderedDict, defaultdict, deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction

from exchange.api.v1 import clearing_service_pb2 as pb
from exchange.errors import ClientFault, invalid
from exchange.model.market.instrument import Instrument
from exchange.model.notation.spelling import one_of
from exchange.services.clearing import fields
from exchange.services.clearing.amounts import unit_of, unit_size
from exchange.services.clearing.books.lot_sides import SIDE_MOVE, entry_side, trade_side
from exchange.services.clearing.books.market import ClearingMarket
from exchange.services.clearing.books.open_state import FLOWS, ClearingBooks, Plan
from exchange.services.clearing.books.records import AccountJournalRow, Leg, TradeRow
from exchange.services.clearing.books.views import sides

SELECTED_MAX = 100


@dataclass(slots=True)
class TaxLot:
    """A tax lot: a quantity with its acquisition date and cost, and its proceeds once closed.

    Quantity, cost and proceeds are negative for a short. A split can leave fractions.

    `terms` are a security's at the close. `side` is the `PositionSide` in hedge mode, else 0.
    """

    id: str
    unit: str
    open_date: str
    qty: Fraction | int
    cost: int
    currency: str
    close_date: str = ""
    proceeds: int = 0
    proceeds_currency: str = ""
    terms: Instrument | None = None
    side: int = 0


def note_conversion(
    books: ClearingBooks,
    account: int,
    units: tuple[str, str],
    ratio: Fraction,
    sold: tuple[Fraction, int] = (Fraction(0), 0),
) -> None:
    """Carry lots over from one unit to another. `sold` is the share paid out, and its cash."""
    books.record(
        "lot conversion", f"{units[1]} {ratio} {sold[0]}", Leg(account, units[0], 0), sold[1]
    )


def note_distribution(
    books: ClearingBooks, account: int, units: tuple[str, str], ratio: Fraction, moved: Fraction
) -> None:
    """Give each lot a lot of another unit, with its date and the `moved` share of its cost."""
    books.record("lot distribution", f"{units[1]} {ratio} {moved}", Leg(account, units[0], 0), 0)


def note_fraction(books: ClearingBooks, account: int, unit: str, cash: int, sale: str = "") -> None:
    """Sell the fraction of a share that a conversion left.

    Further notes that name the same `sale` add to its proceeds.
    """
    books.record("lot fraction", sale, Leg(account, unit, 0), cash)


def select(books: ClearingBooks, request: pb.SelectTaxLotsRequest) -> Plan:
    """Check a choice of method or of specific lots."""
    account, ids = books.market.account(request.member, request.account), request.lot_ids
    if bool(request.method) == bool(request.trade_id or ids):
        raise invalid("method", "give either a method, or a trade and its lots")
    if request.method:
        kind, detail = "lot method", one_of(request.method, ("fifo", "lifo"), "method")
    else:
        trade = books.history.trade(request.trade_id)
        if trade is None or account not in {trade.buyer, trade.seller}:
            raise ClientFault("NOT_FOUND", f"this account has no trade {request.trade_id}")
        if trade.settlement_date < books.head.date:
            raise fields.refused(
                f"the lots of trade {trade.id} became final on {trade.settlement_date}"
            )
        if not 0 < len(ids) <= SELECTED_MAX or not all(re.fullmatch(r"[TJ]\d+", i) for i in ids):
            raise invalid("lot_ids", f"give 1 to {SELECTED_MAX} ids such as T17, not {list(ids)}")
        kind, detail = "lot selection", " ".join((f"T{trade.id}", *ids))

    def apply() -> str:
        books.record(kind, detail, Leg(account, "", 0))
        return f"{kind}: {detail}"

    return apply


def sources(entries: Iterable[AccountJournalRow]) -> set[int]:
    """The accounts from which these rows receive lots."""
    moves = (entry.lots.split() for entry in entries if entry.lots)
    return {int(account) for word, _, *accounts in moves if word == "in" for account in accounts}


def replay(
    market: ClearingMarket,
    account: int,
    trades: Iterable[TradeRow],
    entries: Sequence[AccountJournalRow],
) -> TaxLots:
    """An account's lots. The rows include those of its `sources`, and of theirs."""
    moving: defaultdict[str, deque[TaxLot]] = defaultdict(deque)
    later = [entry for entry in entries if entry.kind in {"lot selection", "lot fraction"}]
    accounts = {
        key: TaxLots(market, key, [entry for entry in later if entry.account == key], moving)
        for key in {account, *sources(entries)}
    }
    rows: Iterable[TradeRow | AccountJournalRow] = heapq.merge(
        trades, sorted(entries, key=_order), key=_order
    )
    for row in rows:
        for key in {row.account} if isinstance(row, AccountJournalRow) else {row.buyer, row.seller}:
            if key in accounts:
                accounts[key].apply(row)
    return accounts[account]


class TaxLots:
    """An account's open and closed tax lots.

    `moving` has those between accounts, by their move.

    `notes` are the rows that may change how an earlier one is booked. `transferred` has the lots
    that were deposited or, with a negated cost, withdrawn, by the day and currency of that flow.
    """

    _row: TradeRow | AccountJournalRow

    def __init__(
        self,
        market: ClearingMarket,
        account: int,
        notes: Iterable[AccountJournalRow],
        moving: defaultdict[str, deque[TaxLot]],
    ) -> None:
        self.open: defaultdict[str, OrderedDict[str, TaxLot]] = defaultdict(OrderedDict)
        self.closed: list[TaxLot] = []
        self.transferred: defaultdict[tuple[str, str], list[TaxLot]] = defaultdict(list)
        self._market, self._account, self._moving = market, account, moving
        self._is_lifo, self._currency = False, ""
        self._fraction: Fraction | int = 0
        self._converted: list[str] = []
        self._selected: dict[str, list[str]] = {}
        self._sales: dict[str, int] = {}
        for note in notes:
            if note.kind == "lot selection":
                trade, *ids = note.detail.split()
                self._selected[trade] = ids
            elif note.detail:
                self._sales[note.detail] = self._sales.get(note.detail, 0) + (note.value or 0)

    def apply(self, row: TradeRow | AccountJournalRow) -> None:
        """Take the account's next trade or journal row."""
        self._row = row
        if isinstance(row, AccountJournalRow):
            self._entry(row)
        elif row.status != "busted":
            self._trade(row)

    def held(self, unit: str, side: int = 0) -> OrderedDict[str, TaxLot]:
        """The open lots that can close each other, by id."""
        return self.open[f"{unit} {side}" if side else unit]

    def _trade(self, trade: TradeRow) -> None:
        market, name = self._market, f"T{trade.id}"
        instrument = market.traded(trade)
        unit, currency = unit_of(instrument), trade.currency or instrument.currency
        self._currency = currency = market.rate(unit)[0] if trade.currency is None else currency
        rate = 1 if trade.worth == trade.value else Fraction(trade.worth, trade.value)
        for account, sign, fee, commission, cash in sides(market, trade):
            if account != self._account:
                continue
            if unit not in market.money:
                cost = sign * trade.worth + round((fee + commission) * rate)
                qty = sign * trade.qty * unit_size(instrument)
                side = trade_side(trade, sign)
                self._add(TaxLot(name, unit, trade.date, qty, cost, currency, side=side))
            if market.is_coin(instrument.currency):
                coins = cash + commission  # the commission has a journal row of its own
                cost = round(coins * rate)
                self._add(TaxLot(name, instrument.currency, trade.date, coins, cost, currency))

    def _entry(self, entry: AccountJournalRow) -> None:
        if entry.kind == "lot method":
            self._is_lifo = entry.detail == "lifo"
        if entry.value is None:
            return
        self._currency = entry.currency or self._market.rate(entry.unit)[0]
        new = TaxLot(
            f"J{entry.id}", entry.unit, entry.date, entry.amount, entry.value, self._currency
        )
        new.side = entry_side(entry)
        match entry.kind, (entry.lots or "").split():
            case "lot conversion", _:
                unit, ratio, sold = entry.detail.split()
                self._convert(entry.unit, unit, Fraction(ratio), Fraction(sold), entry.value)
            case "lot distribution", _:
                unit, ratio, moved = entry.detail.split()
                self._distribute(entry.unit, unit, Fraction(ratio), Fraction(moved))
            case "lot fraction", _:
                cash = self._sales.pop(entry.detail, None) if entry.detail else entry.value
                if cash is not None:
                    self._selected[new.id] = self._converted
                    self._add(replace(new, qty=-self._fraction, cost=-cash))
            case kind, _ if kind == SIDE_MOVE:
                source, target, qty = map(int, entry.detail.split())
                self._change_side(replace(new, qty=qty), source, target)
            case _, ["becomes", coin, size]:
                self._convert(entry.unit, coin, Fraction(size), Fraction(0), 0)
            case _, ["acquired", day]:
                self._deposit(replace(new, open_date=day))
                self._sort(new.unit)
            case _, ["in", move, *_]:
                self._receive(new, self._moving[move])
            case "withdrawal" | "collateral", words:  # leaves at cost
                count = len(self.closed)
                self._add(new)
                self._note_flow(new, *(replace(x, cost=-x.cost) for x in self.closed[count:]))
                if words:
                    self._moving[words[1]] += self.closed[count:]
                del self.closed[count:]
            case kind, _ if kind in FLOWS:
                self._deposit(new)
            case _:
                self._add(new)

    def _deposit(self, new: TaxLot) -> None:
        self._note_flow(new)
        self._add(new)

    def _note_flow(self, *lots: TaxLot) -> None:
        self.transferred[self._row.date, self._currency] += (replace(x) for x in lots if x.qty)

    def _receive(self, new: TaxLot, moving: deque[TaxLot]) -> None:
        """What the sources had no lots for is a new lot."""
        while new.qty and moving:
            lot = moving[0]
            qty = min(lot.qty, new.qty)
            _take(new, qty)
            self._deposit(
                TaxLot(lot.id, lot.unit, lot.open_date, qty, _take(lot, qty), lot.currency)
            )
            if not lot.qty:
                moving.popleft()
        self._deposit(new)
        self._sort(new.unit)

    def _change_side(self, rest: TaxLot, source: int, target: int) -> None:
        """Move long lots to the target, or short ones from it.

        If a later bust has removed them, both sides get a lot at the cost of `rest`.
        """
        for old, new, sign in ((source, target, 1), (target, source, -1)):
            lots = self.held(rest.unit, old)
            for lot in list(lots.values()):
                if (size := min(sign * lot.qty, rest.qty)) > 0:
                    _take(rest, size)
                    self._add(replace(lot, qty=sign * size, cost=_take(lot, sign * size), side=new))
                    if not lot.qty:
                        del lots[lot.id]
        self._add(replace(rest, qty=-rest.qty, cost=-rest.cost, side=source))
        self._add(replace(rest, side=target))
        for side in (source, target):
            self._sort(rest.unit, side)

    def _add(self, new: TaxLot) -> None:
        """Close opposite lots with it, and keep the rest open."""
        lots = self.held(new.unit, new.side)
        selected = (name for name in self._selected.get(new.id, ()) if name in lots)
        while new.qty and lots:
            lot = lots[next(selected, "") or next(reversed(lots) if self._is_lifo else iter(lots))]
            if (lot.qty > 0) == (new.qty > 0):
                break
            qty = min(lot.qty, -new.qty) if lot.qty > 0 else max(lot.qty, -new.qty)
            self._close(lot, qty, -_take(new, -qty), new.currency)
            if not lot.qty:
                del lots[lot.id]
        if new.qty and (part := lots.setdefault(new.id, new)) is not new:  # of a lot that was split
            part.qty += new.qty
            part.cost += new.cost

    def _close(self, lot: TaxLot, qty: Fraction | int, proceeds: int, currency: str) -> None:
        opening = lot.id, lot.unit, lot.open_date, qty, _take(lot, qty), lot.currency
        terms = self._market.security_of(self._row, lot.unit)
        self.closed.append(TaxLot(*opening, self._row.date, proceeds, currency, terms, lot.side))

    def _convert(self, old: str, new: str, ratio: Fraction, sold: Fraction, cash: int) -> None:
        lots = list(self.open.pop(old, OrderedDict()).values())
        self._converted = [lot.id for lot in lots]
        payment = TaxLot("", "", "", sum(lot.qty for lot in lots), cash, self._currency)
        self._fraction = payment.qty * ratio - int(payment.qty * ratio)
        for lot in lots:
            qty = lot.qty
            if sold:
                self._close(lot, qty * sold, _take(payment, qty), payment.currency)
            self._add(replace(lot, unit=new, qty=qty * ratio))
        self._sort(new)

    def _distribute(self, old: str, new: str, ratio: Fraction, moved: Fraction) -> None:
        lots = list(self.open[old].values())
        self._converted = [lot.id for lot in lots]
        received = sum(lot.qty for lot in lots) * ratio
        self._fraction = received - int(received)
        for lot in lots:
            cost = round(lot.cost * moved)
            lot.cost -= cost
            self._add(replace(lot, unit=new, qty=lot.qty * ratio, cost=cost))
        self._sort(new)

    def _sort(self, unit: str, side: int = 0) -> None:
        lots = self.held(unit, side)
        for lot in sorted(lots.values(), key=lambda lot: lot.open_date):
            lots.move_to_end(lot.id)


def _order(row: TradeRow | AccountJournalRow) -> tuple[int, int, int]:
    """The lots of a move leave before any arrive, whatever the order of its legs."""
    if not isinstance(row, AccountJournalRow):
        return row.number, 0, 0
    if row.lots and row.lots.startswith("out "):
        return row.after_trade, int(row.lots[4:]), 0
    return row.after_trade, row.id, 1


def _take(lot: TaxLot, qty: Fraction | int) -> int:
    """Remove a quantity from a lot, and return its share of the cost."""
    cost = lot.cost * qty // lot.qty
    lot.qty -= qty
    lot.cost -= cost
    return cost
