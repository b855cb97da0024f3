"""Runs reconciliations, keeps their newest results, and records shortfalls in the log.

Payments go on meanwhile. Whatever changes between the two readings counts as in flight.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from functools import partial
from typing import Any, NamedTuple

import msgspec
import sqlalchemy as sa

from exchange.api.v1 import funding_service_pb2 as pb
from exchange.api.v1.accounting_service_pb2 import GetBalanceSheetRequest, ListHouseAccountsRequest
from exchange.client import ClientError, InvalidRequestError
from exchange.errors import ClientFault, invalid
from exchange.model.money.payments import (
    COSTS,
    UNASSIGNED,
    PaymentPosting,
    Shortfall,
    configured_name,
    ledger_name,
)
from exchange.model.notation.spelling import one_of
from exchange.model.store.namespaces import ASSETS, POSTINGS, SHORTFALLS
from exchange.model.units import DAY_NS
from exchange.model.venue.findings import some_of
from exchange.rpc.translate.money import cash_amount, cash_text
from exchange.schedule.moments import field_date
from exchange.services.funding.accounts import refused
from exchange.services.funding.books import RETRY_S, Books
from exchange.services.funding.config import MANUAL, SANDBOX
from exchange.services.funding.custody import Custodian, CustodyUnavailable
from exchange.services.funding.fork_pause import ForkPause
from exchange.services.funding.lost_payouts import LostPayouts
from exchange.services.funding.payment import APPROVED, REVIEW, UNKNOWN
from exchange.services.funding.reconciliation.in_flight import (
    CUSTODY,
    entries_between,
    flights_now,
    flights_on,
)
from exchange.services.funding.reconciliation.matching import Matches, match
from exchange.services.funding.reconciliation.statement_lines import size_problem
from exchange.services.funding.reconciliation.transactions import identify
from exchange.services.funding.reconciliation.unconfirmed import Unconfirmed
from exchange.services.funding.reconciliation.verdict import (
    EXPLAINED,
    MATCHED,
    SHORTFALL,
    SURPLUS,
    UNAVAILABLE,
    UNCLEAR,
    Flight,
    judge,
    rounding_of,
)
from exchange.services.funding.schema import PAYMENTS, RECONCILIATIONS
from exchange.services.funding.solvency import Solvency
from exchange.services.funding.stops import (
    LIVE,
    STATEMENT,
    shortfall,
    start_target,
)
from exchange.services.funding.terms import ASSETS_MAX, Terms, line, terms_of
from exchange.services.runtime.lookups import timestamp

LEDGER_S = 20.0
SHOWN_MAX = 20
SOON_S = 60.0
"""Until the first run, and between runs while something is wrong."""
UNCLEAR_RUNS = 3
"""This many unclear results in a row raise the alarm."""
STATEMENT_DAYS = 35
"""For how long a statement stands in for a custodian that has never reported a balance."""


class _Run(NamedTuple):
    """`today` is the business date, for a statement's rows that have none."""

    by_staff: bool = False
    needs_approval: bool = False
    today: str = ""


class Reconciler:
    """One run at a time."""

    def __init__(
        self,
        books: Books,
        custodians: dict[str, Custodian],
        unconfirmed: Unconfirmed,
        solvency: Solvency | None = None,
        lost: LostPayouts | None = None,
    ) -> None:
        self._solvency = solvency or Solvency(books)
        self._lost = lost or LostPayouts(books, ForkPause(books))
        self._books, self._ctx, self._unconfirmed = books, books.ctx, unconfirmed
        self._custodians = {ledger_name(name): one for name, one in custodians.items()}
        self._running = asyncio.Lock()
        self._costs: dict[str, int] = {}
        self._problems: dict[str, str] = {}
        self._unclear: dict[str, int] = {}

    async def start(self) -> None:
        """Hold the payouts of each custodian that has reported a balance before."""
        holdings = await self._holdings()
        for row in await self.results() if self._ctx.config.reconcile else ():
            place = row.asset, row.custodian
            if row.source == LIVE and row.custodian in self._custodians and place in holdings:
                self._unconfirmed.former[place] = row
        self.report()

    async def results(self) -> list[pb.Reconciliation]:
        """The newest of each asset, custodian and source. The log's shortfalls override them."""
        rows, records = await self._books.store.rows(RECONCILIATIONS.select()), self._ctx.records
        found = {row.key: pb.Reconciliation.FromString(row.result) for row in rows}
        for key, _ in records.items(SHORTFALLS):
            row, short = found.get(key), shortfall(records, key) or Shortfall()
            if not row or (row.result in {MATCHED, EXPLAINED} and not short.is_covered):
                result = MATCHED if short.is_insolvent and not short.amount else SHORTFALL
                found[key] = row = pb.Reconciliation(result=result, date=short.date)
                row.asset, _, rest = key.partition("/")
                row.custodian, _, row.source = rest.partition("/")
                row.unexplained = cash_text(-short.amount)
        for key, row in found.items():
            row.stop = self._solvency.stop_text(key)
        return [found[key] for key in sorted(found)]

    async def ask(self, only: str = "", *, by_staff: bool) -> list[pb.Reconciliation]:
        """Reconcile with the custodians' own answers, for one asset or all."""
        only, found = only and terms_of(self._ctx.records, only).asset, []
        holdings: dict[tuple[str, str], str | None] = {**await self._holdings()}
        if by_staff:  # show also what only a statement can check
            booked = await self._booked(only)
            holdings |= {key: holdings.get(key) for key in booked if key[1] != UNASSIGNED}
        for (asset, name), network in sorted(holdings.items()):
            if only in {"", asset}:
                found.append(row := pb.Reconciliation(asset=asset, custodian=name, source=LIVE))
                async with self._running:
                    await self._ask(row, network, by_staff=by_staff)
        async with self._running:
            answered = {row.asset for row in found if row.result != UNAVAILABLE}
            found += await self._check_unassigned(answered)
        return [row for row in found if only in {"", row.asset}]

    async def check(
        self, statement: Sequence[pb.StatedBalance], *, needs_approval: bool
    ) -> list[pb.Reconciliation]:
        """Reconcile with a statement. No result is kept unless every row is valid."""
        if len(statement) > ASSETS_MAX:
            raise invalid(
                "statement", f"has {len(statement)} rows; at most {ASSETS_MAX} are allowed"
            )
        if problem := size_problem(sum(len(stated.transactions) for stated in statement)):
            raise invalid("statement", problem)
        matched: list[tuple[pb.Reconciliation, Matches]] = []
        holdings, found = await self._holdings(), dict[str, pb.Reconciliation]()
        async with self._running:
            since_ns = await self._begin()
            names = {name for _, name in (*holdings, *await self._booked())} - {UNASSIGNED}
            today = ""
            if not all(stated.date for stated in statement):
                today = (await self._ledger(GetBalanceSheetRequest())).date
            for number, stated in enumerate(statement, 1):
                try:
                    row = self._stated(stated, names)
                    if (first := found.setdefault(_key(row), row)).date != row.date:
                        raise invalid(
                            "date", f"{row.asset} has two dates; import one day at a time"
                        )
                    if first is not row:
                        raise invalid("asset", f"{row.asset} is listed twice; give one total")
                    if network := holdings.get((row.asset, row.custodian)):
                        await self._balance(row, network)  # brings network fees up to date
                    is_itemized = stated.itemized or stated.transactions
                    listed = stated.transactions if is_itemized else None
                    matched.append((row, await self._compare(row, since_ns, listed, today)))
                except (ClientFault, InvalidRequestError) as error:
                    where = f"row {stated.row or number}"
                    raise invalid("statement", f"{where}, {error.message}") from error
            for row, matches in matched:
                await self._books.exclusively(partial(self._doubt, row, matches))
            for row in found.values():
                await self._keep(
                    row, _Run(by_staff=True, needs_approval=needs_approval, today=today)
                )
            assets = {row.asset for row in found.values()}
            by_hand = await self._check_unassigned(assets)
        return [*found.values(), *(row for row in by_hand if row.asset in assets)]

    async def keep_reconciling(self) -> None:
        """Follow the schedule until cancelled."""
        ctx, last, is_well = self._ctx, time.monotonic(), False
        began, problem = last, ""
        while True:
            self.report()
            period_s = ctx.config.reconcile_s
            if not is_well or "shortfall" in ctx.alarms:
                period_s = min(period_s, SOON_S)
            if self._unconfirmed.former:  # soon, and then at doubling intervals
                period_s = min(period_s, max(last - began, RETRY_S / 10))
            if not ctx.config.reconcile:
                problem = ""
            elif time.monotonic() >= last + period_s:
                try:
                    keys = map(_key, await self.ask(by_staff=False))
                    problem = next(filter(None, map(self._problems.get, keys)), "")
                except (ClientError, ClientFault) as error:
                    is_early = self._unconfirmed.former and time.monotonic() < began + LEDGER_S
                    problem = "" if is_early else error.message  # clearing may be starting too
                last, is_well = time.monotonic(), not problem
            text = f"custody is not reconciled: {problem}{self._unconfirmed.advice()}"
            ctx.alarm("reconciliation", problem and text)
            await asyncio.sleep(min(RETRY_S, period_s))

    def report(self) -> None:
        """Raise or clear the alarm."""
        self._solvency.report()

    async def _holdings(self) -> dict[tuple[str, str], str]:
        """The network of each asset and custodian. A former custodian may still hold money."""
        column, records = PAYMENTS.c, self._ctx.records
        newest = sa.select(sa.func.max(column.number)).group_by(column.asset, column.custodian)
        used = await self._books.where(column.number.in_(newest))
        terms = [records.decoded_or(ASSETS, key, Terms, None) for key, _ in records.items(ASSETS)]
        current = {(x.asset, ledger_name(x.custodian)): x.network for x in terms if x}
        return {(x.asset, ledger_name(x.custodian)): x.network for x in used} | current

    async def _ledger(self, request: Any) -> Any:
        """Call the clearing service. An outage is a refusal, which clients do not retry."""
        try:
            async with asyncio.timeout(LEDGER_S):
                return await self._ctx.client.call(request)
        except InvalidRequestError:
            raise
        except (ClientError, TimeoutError) as error:
            why = (
                error.message if isinstance(error, ClientError) else f"no answer in {LEDGER_S:g} s"
            )
            raise refused(
                f"the clearing service gave no ledger: {why}; see `exctl status`"
            ) from error

    async def _booked(self, asset: str = "", date: str = "") -> dict[tuple[str, str], int]:
        """What the ledger has, by asset and custodian."""
        ledger = await self._ledger(ListHouseAccountsRequest(asset=asset, date=date))
        return {
            (one.asset, one.name.removeprefix(CUSTODY)): cash_amount(one.amount, "books")
            for one in ledger.balances
            if one.name.startswith(CUSTODY)
        }

    async def _check_unassigned(self, assets: set[str]) -> list[pb.Reconciliation]:
        """Money booked by hand, beyond the venue's own, would be paid out of others' deposits."""
        assets = assets | {x.asset for x in await self.results() if x.custodian == UNASSIGNED}
        booked, found = await self._booked() if assets else {}, []
        for asset in assets:
            play = booked.get((asset, SANDBOX), 0)
            if play and terms_of(self._ctx.records, asset).custodian != SANDBOX:
                booked[asset, UNASSIGNED] = booked.get((asset, UNASSIGNED), 0) + play
        equities: dict[str, int] = {}
        if any(booked.get((asset, UNASSIGNED), 0) > 0 for asset in assets):
            sheets = (await self._ledger(GetBalanceSheetRequest())).sheets
            equities = {one.asset: cash_amount(one.equity, "equity") for one in sheets}
        for asset in sorted(assets):
            row = pb.Reconciliation(asset=asset, custodian=UNASSIGNED, source=LIVE, result=MATCHED)
            if (amount := booked.get((asset, UNASSIGNED), 0)) <= 0:
                await self._decide(row, _Run())
                await self._books.store.execute(RECONCILIATIONS.delete().filter_by(key=_key(row)))
                continue
            row.books, row.held, row.difference = cash_text(amount), "0", cash_text(-amount)
            row.result, row.unexplained = SHORTFALL, row.difference
            row.note = "booked by hand or in the sandbox, and at no custodian"
            if amount <= equities.get(asset, 0):
                row.result, row.unexplained = EXPLAINED, "0"
                row.note += "; the venue's equity covers it"
            row.time.CopyFrom(timestamp(time.time_ns()))
            await self._keep(row, _Run())
            found.append(row)
        self.report()
        return found

    def _stated(self, stated: pb.StatedBalance, used: set[str]) -> pb.Reconciliation:
        terms = terms_of(self._ctx.records, stated.asset)
        names = sorted({MANUAL, *self._custodians, *used})
        name = stated.custodian or terms.custodian
        return pb.Reconciliation(
            asset=terms.asset,
            custodian=one_of(
                ledger_name(name) if ledger_name(name) in names else name, names, "custodian"
            ),
            source=STATEMENT,
            date=stated.date and field_date(stated.date, "date").isoformat(),
            held=cash_text(cash_amount(line(stated.balance, "balance", required=True), "balance")),
        )

    async def _begin(self) -> int:
        """A time before which every change of a payment is in the log."""
        await self._books.post_all()  # a backlog must not count as time in flight
        since_ns = time.time_ns()
        await self._books.post_all()
        return since_ns

    async def _ask(self, row: pb.Reconciliation, network: str | None, *, by_staff: bool) -> None:
        since_ns = await self._begin()
        self._problems.pop(key := _key(row), None)
        place = row.asset, row.custodian
        may_accept = by_staff and place not in self._unconfirmed.start_held
        if network is not None and (held := await self._balance(row, network)) is not None:
            row.held = cash_text(held)
            await self._compare(row, since_ns)
            if not may_accept and self._unconfirmed.is_suspect(row):  # the former result must stay
                self._unconfirmed.differences[place] = row.difference
                row.stop = f"held until `exctl funding release {start_target(row.asset)}`"
                if row.result == SHORTFALL:
                    await self._decide(row, _Run())
                self._problems[key] = (
                    f"{row.custodian} differs by {row.difference} {row.asset} since the start, as "
                    "after going back to a disk snapshot; have it repeat its reports"
                )
                return
            await self._keep(row, _Run(by_staff))
            self._unconfirmed.confirm(row)
            self._unclear[key] = self._unclear.get(key, 0) + 1 if row.result == UNCLEAR else 0
            if self._unclear[key] >= UNCLEAR_RUNS:
                self._problems[key] = (
                    f"a difference of {row.difference} {row.asset} at {row.custodian} stays "
                    "unclear; settle the payments in `exctl funding reconciliations`"
                )
            return
        if may_accept:
            self._unconfirmed.confirm(row)
        if row.custodian in self._custodians and row.custodian != SANDBOX:
            self._problems[key] = await self._silence(row)
        row.result, row.note = UNAVAILABLE, row.note or "it reports no balance; import a statement"
        row.stop = self._solvency.stop_text(_key(row))

    async def _silence(self, row: pb.Reconciliation) -> str:
        """The alarm for a missing balance. The custodian may be older than the instruction."""
        place = row.asset, row.custodian
        earlier = {x.source: x for x in await self.results() if (x.asset, x.custodian) == place}
        if LIVE in earlier:
            return row.note or f"{row.custodian} no longer reports {row.asset}"
        stated_ns = earlier[STATEMENT].time.ToNanoseconds() if STATEMENT in earlier else 0
        is_stated = time.time_ns() < stated_ns + STATEMENT_DAYS * DAY_NS
        if is_stated or place not in await self._booked(row.asset):
            return ""
        return (
            f"{row.custodian} has never reported its {row.asset}; have it answer `balance.get`, "
            f"or import a statement every {STATEMENT_DAYS} days"
        )

    async def _balance(self, row: pb.Reconciliation, network: str) -> int | None:
        """Ask the custodian, and post its network fees. A failure becomes the row's note."""
        custodian, key = self._custodians.get(row.custodian), f"{row.custodian}/{row.asset}"
        try:
            answer = await custodian.balance(row.asset, network) if custodian else None
        except CustodyUnavailable as error:
            row.note, row.failed = error.message, row.source == LIVE
            return None
        if answer and self._costs.get(key) != answer.costs:
            self._costs.pop(key, None)
            spent = -answer.costs
            posting = PaymentPosting(key, COSTS, 0, row.asset, row.custodian, spent, fee=spent)
            await self._ctx.home.client.put_record(POSTINGS, COSTS, msgspec.json.encode([posting]))
            self._costs[key] = answer.costs
        return answer.balance if answer else None

    async def _compare(
        self,
        row: pb.Reconciliation,
        since_ns: int,
        listed: Sequence[pb.StatedTransaction] | None = None,
        today: str = "",
    ) -> Matches:
        """Fill in the result. Returns what the listed transactions come to."""
        books, name = self._books, row.custodian
        booked = (await self._booked(row.asset, row.date)).get((row.asset, name), 0)
        flights, held, is_live = [], cash_amount(row.held, "balance"), row.source == LIVE
        difference, matches = held - booked, Matches()
        if difference or listed:
            custodian = self._custodians.get(name) if is_live else None
            flights = await flights_now(
                books, configured_name(name), row.asset, since_ns, custodian
            )
            if row.date:
                flights = await flights_on(books, name, row.asset, row.date, flights)
        fees = -sum(one.amount for one in flights if one.id == f"{name}/{row.asset}")
        rounding = 0 if is_live else rounding_of(held)
        if listed is None:
            verdict = judge(difference, flights, is_live=is_live, rounding=rounding, fees=fees)
        else:
            matches = await self._match(row, listed, flights, row.date or today)
            verdict = matches.verdict(difference, rounding=rounding, fees=fees)
        row.result, row.books, row.difference = (
            verdict.result,
            cash_text(booked),
            cash_text(difference),
        )
        row.unexplained, row.in_flight_count = cash_text(verdict.unexplained), len(verdict.flights)
        for one in verdict.flights[:SHOWN_MAX]:
            row.in_flight.add(id=one.id, amount=cash_text(one.amount))
        row.time.CopyFrom(timestamp(time.time_ns()))
        return matches

    async def _match(
        self,
        row: pb.Reconciliation,
        listed: Sequence[pb.StatedTransaction],
        flights: list[Flight],
        last: str,
    ) -> Matches:
        transactions = await identify(self._books, row, listed)
        first = min([last, *(one.date for one in transactions if one.date)])
        entries = await entries_between(self._books, row.custodian, row.asset, first, last)
        matches = match(transactions, flights, entries, f"{row.custodian}/{row.asset}")
        row.unmatched_count = len(matches.unmatched)
        for one, reason in matches.unmatched[:SHOWN_MAX]:
            row.unmatched.add(row=one.row, amount=cash_text(one.amount), reason=reason)
        return matches

    async def _doubt(self, row: pb.Reconciliation, matches: Matches) -> None:
        """Keep the withdrawals that a statement shows as paid from being paid again or refunded."""
        for listed in matches.unclaimed:
            if (payment := await self._books.get(listed.id)).state in {REVIEW, APPROVED}:
                await self._books.change(payment, state=UNKNOWN)
        await self._lost.note(configured_name(row.custodian), matches.lost, row.asset)
        if lost := set(matches.lost).intersection(self._lost.in_force()):
            row.stop = f"all payouts are stopped, since the venue has not booked {some_of(lost)}"

    async def _keep(self, row: pb.Reconciliation, run: _Run) -> None:
        def save(db: sa.Connection) -> None:
            db.execute(RECONCILIATIONS.delete().filter_by(key=_key(row)))
            db.execute(
                RECONCILIATIONS.insert().values(key=_key(row), result=row.SerializeToString())
            )

        lost = row.stop
        await self._decide(row, run)
        row.stop = lost or self._solvency.stop_text(_key(row)) or row.stop
        self.report()
        await self._books.store.write(save)

    async def _decide(self, row: pb.Reconciliation, run: _Run) -> None:
        """Read what the stop depends on first, so that no payment waits for clearing."""
        losses = equity = 0
        if row.result == SHORTFALL:
            every = (await self._ledger(ListHouseAccountsRequest(asset=row.asset))).losses
            name = CUSTODY + row.custodian
            losses = sum(cash_amount(one.amount, "losses") for one in every if one.name == name)
        elif self._ctx.records.version(SHORTFALLS, _key(row)) and not self._solvency.is_on:
            sheets = (await self._ledger(GetBalanceSheetRequest(asset=row.asset))).sheets
            equity = sum(cash_amount(one.equity, "equity") for one in sheets)
        await self._books.exclusively(partial(self._stop_or_resume, row, run, losses, equity))
        if run.by_staff or row.result == SHORTFALL or self._solvency.is_stopped(row.asset):
            await self._solvency.assess(row.asset)

    async def _stop_or_resume(
        self, row: pb.Reconciliation, run: _Run, losses: int, equity: int
    ) -> None:
        ctx, key, date = self._ctx, _key(row), row.date or run.today
        await ctx.home.sync()
        new = old = shortfall(ctx.records, key)
        if old and row.date and row.date < old.date:
            return
        # Statements have no time of day, so another balance of that day may be the earlier one.
        may_be_older = bool(old and date == old.date and old.stated not in {"", row.held})
        needs_release = run.needs_approval or (may_be_older and ctx.config.check_solvency)
        # A surplus can be a deposit that is not reported yet, and that hides the shortfall.
        is_covered = row.result in {MATCHED, EXPLAINED} or (row.result == SURPLUS and run.by_staff)
        is_stopped = self._solvency.is_stopped(row.asset)
        # The solvency test counts every shortfall, even one that stops nothing now.
        is_in_force = self._solvency.is_on or (is_stopped and old and not old.is_accepted)
        if row.result == SHORTFALL:
            amount, is_accepted = -cash_amount(row.unexplained, "unexplained"), False
            balance = row.held if row.source == STATEMENT else ""
            if old and amount <= (left := old.unbooked(losses)):
                is_doubtful = row.in_flight or needs_release  # it may only look smaller
                amount, is_accepted = left if is_doubtful else amount, old.is_accepted
                balance = old.stated if is_doubtful and may_be_older else balance
            new = Shortfall(amount, date, is_accepted, losses=losses, stated=balance)
        elif old and is_covered and needs_release and is_in_force:
            stated = f"a statement of {row.held} against books of {row.books} ({row.result})"
            new = msgspec.structs.replace(
                old, is_accepted=False, covered_by=stated, is_insolvent=equity < 0
            )
        elif old and is_covered and equity < 0 and not old.is_accepted:
            new = Shortfall(0, old.date, is_insolvent=True)
        elif old and is_covered:
            await ctx.home.client.delete_record(SHORTFALLS, key)
            await ctx.home.sync()
            lacked = f"{cash_text(old.amount)} {row.asset}" if old.amount else row.asset
            row.stop = "the stop has ended" if is_stopped or old.is_accepted else ""
            await ctx.notice(f"the shortfall of {lacked} at custodian {row.custodian} is over")
        if old and may_be_older and (is_covered or row.result == SHORTFALL):
            row.note = (
                f"another statement of {date} had {old.stated} and a shortfall; check that this "
                "one is the newer"
            )
        if new != old:
            await ctx.put_record(SHORTFALLS, key, msgspec.json.encode(new))


def _key(row: pb.Reconciliation) -> str:
    return f"{row.asset}/{row.custodian}/{row.source}"
