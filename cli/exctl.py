"""`exctl`: operate an exchange over gRPC, or read a data directory offline."""

from __future__ import annotations

import os

import click

from cli.framework.lazy_group import LazyCommand, LazyGroup
from cli.framework.verb import global_options

os.environ.setdefault("GRPC_VERBOSITY", "NONE")  # read at its import; errors are told by us

HERE = "cli.commands."
SECTIONS = {
    "Check health": {
        "status": LazyCommand(
            HERE + "operations.status", "status", "Nodes and services: health, progress."
        ),
        "doctor": LazyCommand(
            HERE + "operations.doctor", "doctor", "What to fix before production."
        ),
        "capacity": LazyCommand(
            HERE + "operations.capacity", "capacity", "Memory, tables and the id window."
        ),
        "latency": LazyCommand(HERE + "operations.latency", "latency", "Order latency by stage."),
        "fairness": LazyCommand(
            HERE + "operations.latency", "fairness", "Speed bump and delay per member."
        ),
    },
    "Trade": {
        "order": LazyCommand(
            HERE + "trading.order", "order", "Orders: submit, cancel, replace, show ..."
        ),
        "positions": LazyCommand(HERE + "trading.positions", "positions", "Open positions."),
        "algo": LazyCommand(
            HERE + "trading.algo",
            "algo",
            "Parent orders, routing, execution costs and designated makers.",
        ),
        "strategy": LazyCommand(
            HERE + "trading.strategy", "strategy", "Run a backtested strategy on this venue."
        ),
    },
    "Read market data": {
        "book": LazyCommand(HERE + "trading.book", "book", "The displayed book of an instrument."),
        "trades": LazyCommand(
            HERE + "trading.trades", "trades", "Trades of an instrument, newest first."
        ),
        "quote": LazyCommand(
            HERE + "data.products", "quote", "Best bid, best offer and last trade."
        ),
        "watch": LazyCommand(
            HERE + "trading.watch", "watch", "Follow a book, trades, status, executions."
        ),
        "stats": LazyCommand(HERE + "data.products", "stats", "Daily and rolling statistics."),
        "candles": LazyCommand(
            HERE + "data.products", "candles", "Candles from 1 second to 1 day."
        ),
        "queue": LazyCommand(HERE + "data.products", "queue", "The queue position of an order."),
        "quality": LazyCommand(
            HERE + "data.products", "quality", "Spreads, depth, impact and volatility."
        ),
        "history": LazyCommand(
            HERE + "data.history", "history", "Past data: export, query, replay."
        ),
        "itch": LazyCommand(HERE + "data.itch", "itch", "The multicast feed: instruments, listen."),
        "consolidated": LazyCommand(
            HERE + "data.consolidated",
            "consolidated",
            "Outside feeds, and the book and tape of all venues.",
        ),
    },
    "Set up the venue": {
        "apply": LazyCommand(
            HERE + "market.venue", "apply", "Make the exchange match a venue file."
        ),
        "export": LazyCommand(HERE + "market.venue", "export", "Write a venue file or a template."),
        "edition": LazyCommand(
            HERE + "operations.edition", "edition", "The venue's defaults: show, set."
        ),
        "instrument": LazyCommand(
            HERE + "market.instrument", "instrument", "Instruments: add, import, list ..."
        ),
        "perpetual": LazyCommand(
            HERE + "market.perpetual", "perpetual", "Perpetual futures: terms, leverage, funding."
        ),
        "index": LazyCommand(HERE + "data.index", "index", "Indices: define, list, delete."),
        "matching": LazyCommand(
            HERE + "market.matching", "matching", "Limit up-limit down and allocation."
        ),
        "dark": LazyCommand(
            HERE + "market.dark", "dark", "Dark midpoint books: rules, indications."
        ),
        "fees": LazyCommand(HERE + "accounts.fees", "fees", "Maker and taker fees: set, show."),
    },
    "Run the trading day": {
        "session": LazyCommand(
            HERE + "market.session", "session", "The trading session: open, close."
        ),
        "schedule": LazyCommand(
            HERE + "market.schedule", "schedule", "Schedules: generate, set, show, clear."
        ),
        "phase": LazyCommand(
            HERE + "market.phase", "phase", "Trading phases: set, show, wait; end-day."
        ),
        "auction": LazyCommand(
            HERE + "market.auction", "auction", "Auction calls: start, show, watch ..."
        ),
        "ipo": LazyCommand(HERE + "market.ipo", "ipo", "Open a new listing: start, show, release."),
        "marks": LazyCommand(HERE + "market.marks", "marks", "Mark and index prices: set, show."),
        "announcement": LazyCommand(
            HERE + "market.announcement", "announcement", "Announcements: publish, list, withdraw."
        ),
    },
    "Intervene in the market": {
        "halt": LazyCommand(HERE + "market.halt", "halt", "Halt trading."),
        "resume": LazyCommand(HERE + "market.halt", "resume", "Resume trading."),
        "kill": LazyCommand(
            HERE + "accounts.kill", "kill", "Kill switches: engage, release, status."
        ),
        "cancel-all": LazyCommand(
            HERE + "trading.cancel_all", "cancel_all", "Cancel any member's orders."
        ),
        "bust": LazyCommand(HERE + "trading.bust", "bust", "Undo a trade."),
        "correct": LazyCommand(HERE + "trading.bust", "correct", "Correct a trade."),
        "incident": LazyCommand(
            HERE + "trading.incident", "incident", "Undo the trades of a period."
        ),
        "emergency": LazyCommand(
            HERE + "market.emergency", "emergency", "The emergency market close."
        ),
    },
    "Control risk": {
        "limits": LazyCommand(
            HERE + "accounts.limits", "limits", "Limits of accounts, members, instruments."
        ),
        "margin": LazyCommand(
            HERE + "accounts.margin", "margin", "Margin of accounts and instruments."
        ),
        "band": LazyCommand(HERE + "market.band", "band", "Price bands: set, show."),
        "breaker": LazyCommand(
            HERE + "market.breaker", "breaker", "Circuit breakers: set, index, status."
        ),
        "runaway": LazyCommand(
            HERE + "accounts.runaway", "runaway", "Automatic kill switches and notices."
        ),
        "restrict": LazyCommand(HERE + "accounts.restrict", "restrict", "The restricted list."),
    },
    "Manage members and access": {
        "member": LazyCommand(
            HERE + "accounts.member", "member", "Trading firms: add, import, list ..."
        ),
        "account": LazyCommand(
            HERE + "accounts.account", "account", "Accounts of a member: add, list, show ..."
        ),
        "party": LazyCommand(HERE + "accounts.party", "party", "Names, addresses and identifiers."),
        "customer": LazyCommand(
            HERE + "access.customer", "customer", "Customers: search, show, close."
        ),
        "user": LazyCommand(HERE + "access.user", "user", "Users and their roles."),
        "apikey": LazyCommand(
            HERE + "access.apikey", "apikey", "API keys: create, list, rotate, revoke."
        ),
        "approval": LazyCommand(
            HERE + "access.approval", "approval", "Requests that need a second person."
        ),
    },
    "Move money and settle": {
        "cash": LazyCommand(HERE + "accounts.cash", "cash", "Deposits and withdrawals."),
        "deposit": LazyCommand(
            HERE + "accounts.payments", "deposit", "Deposit requests and addresses."
        ),
        "withdrawal": LazyCommand(
            HERE + "accounts.payments", "withdrawal", "Withdrawals and allow-lists."
        ),
        "funding": LazyCommand(
            HERE + "accounts.funding", "funding", "Payment terms and decisions of staff."
        ),
        "ledger": LazyCommand(HERE + "accounts.ledger", "ledger", "The ledger: entries, balances."),
        "liabilities": LazyCommand(
            HERE + "accounts.liabilities", "liabilities", "The proof of liabilities."
        ),
        "clearing": LazyCommand(
            HERE + "clearing.group", "clearing", "Obligations, settlement, margin and statements."
        ),
        "action": LazyCommand(
            HERE + "clearing.action", "action", "Corporate actions: dividends, splits, mergers."
        ),
    },
    "Supervise and report": {
        "kyc": LazyCommand(
            HERE + "access.kyc", "kyc", "Customer reviews, sanctions lists, AML alerts."
        ),
        "surveillance": LazyCommand(
            HERE + "compliance.surveillance", "surveillance", "Alerts and cases."
        ),
        "audit": LazyCommand(
            HERE + "compliance.audit", "audit", "The audit trail: search, prove, verify."
        ),
        "report": LazyCommand(HERE + "compliance.report", "report", "Regulatory reports."),
    },
    "Operate nodes and services": {
        "cluster": LazyCommand(
            HERE + "operations.cluster", "cluster", "Leadership, fencing and membership."
        ),
        "shard": LazyCommand(
            HERE + "operations.shard", "shard", "Shards: list, add, move, transfer."
        ),
        "service": LazyCommand(
            HERE + "operations.service", "service", "Running services: list, forget."
        ),
        "fix": LazyCommand(
            HERE + "operations.fix", "fix", "FIX sessions: sessions, reset, disconnect, log."
        ),
        "record": LazyCommand(
            HERE + "operations.record", "record", "Replicated key-value records."
        ),
        "pki": LazyCommand(
            HERE + "operations.pki",
            "pki",
            "Keys and certificates of a cluster: init, issue, revoke.",
        ),
        "encryption": LazyCommand(
            HERE + "operations.encryption",
            "encryption",
            "Encryption at rest: keygen, enable, rotate.",
        ),
    },
    "Back up, verify and recover": {
        "venue": LazyCommand(
            HERE + "operations.venue",
            "venue",
            "The whole venue: backup, restore, promote, failback.",
        ),
        "backup": LazyCommand(
            HERE + "operations.backup", "backup", "Online backups: create, verify, restore."
        ),
        "snapshot": LazyCommand(
            HERE + "operations.snapshot", "snapshot", "Snapshots: create, list, verify."
        ),
        "archive": LazyCommand(
            HERE + "operations.archive", "archive", "The log archive on S3: list, fetch."
        ),
        "journal": LazyCommand(
            HERE + "operations.journal", "journal", "The log of a data directory: verify, dump."
        ),
        "digest": LazyCommand(HERE + "operations.digest", "digest", "Compare all copies' digests."),
        "dr": LazyCommand(
            HERE + "operations.dr", "dr", "The disaster recovery node: status, test, promote."
        ),
    },
    "Configure exctl": {
        "context": LazyCommand(
            HERE + "local.context", "context", "Saved connections: add, list, show, use."
        ),
        "completion": LazyCommand(
            HERE + "local.completion", "completion", "Completion for bash, zsh or fish."
        ),
        "version": LazyCommand(
            HERE + "local.version", "version", "Version, engine and codec in use."
        ),
    },
}
"""The commands by task, as the help lists them."""

TABLE = {name: command for section in SECTIONS.values() for name, command in section.items()}


@click.group(
    "exctl",
    cls=LazyGroup,
    guesses="cli.exctl_guesses",
    table=TABLE,
    sections={heading: dict(sorted(section.items())) for heading, section in SECTIONS.items()},
    params=global_options(with_env=True),
    context_settings={"help_option_names": ["-h", "--help"]},
)
@click.version_option(package_name="lockstep-exchange", prog_name="exctl")
def main() -> None:
    """Operate an exchange.

    Each setting comes from a flag, else EXCTL_*, else the context in ~/.config/exctl/config.toml.
    --context overrides EXCTL_*. The default endpoint is the exchange in ./var/data, else
    127.0.0.1:7001. `exctl context show` prints the result. Global options may follow the command.

    \b
    Exit status: 0 done, 1 refused, 2 usage, 3 not reachable, 4 not allowed,
    5 unhealthy or damaged, 6 not confirmed, 74 output not written, 130 interrupted.

    \b
    Examples:
      exctl status
      exctl --endpoints 127.0.0.1:7001 -o json book ABC
      exctl order submit --member alice ABC buy 10 100.25
      exctl halt ABC --reason "news pending"
    """


if __name__ == "__main__":
    main()
