"""What people type for an `exctl` command whose name and summary use other words.

Only suggestions come from this table; no guess is an alias.
"""

from __future__ import annotations

_ROWS = {
    "failover, switchover, takeover, stepdown, step-down, elect, cluster failover": (
        "exctl cluster transfer",
        "exctl dr promote",
    ),
    "leader, primary, master, standby, raft, epoch, quorum, replication, cluster leader": (
        "exctl cluster status",
        "exctl cluster transfer",
    ),
    "promote": ("exctl dr promote", "exctl cluster transfer", "exctl venue promote"),
    "nodes, cluster nodes, health, ping, ps, top, info, alarms, lag": (
        "exctl status",
        "exctl cluster status",
    ),
    "checksum, hash, compare, consistency": ("exctl digest", "exctl journal verify"),
    "verify": ("exctl digest", "exctl journal verify", "exctl backup verify", "exctl audit verify"),
    "service stop, service start, service restart": ("exchange service run", "exchange down"),
    "log, logs, wal, events": ("exctl journal dump", "exctl audit trail"),
    "metrics, perf, performance": ("exctl latency", "exctl capacity show"),
    "up, start, run, serve": ("exchange up", "exctl session open"),
    "down, stop, shutdown": ("exchange down", "exctl halt", "exctl session close"),
    "restart": ("exchange down", "exchange up"),
    "bench, benchmark": ("exchange bench",),
    "config, settings": ("exctl context show", "exctl export", "exctl edition show"),
    "login, connect, auth": ("exctl context add", "exctl apikey create"),
    "buy, sell, bid, ask, place, order buy, order sell": ("exctl order submit",),
    "trade": ("exctl order submit", "exctl trades"),
    "cancel": ("exctl order cancel", "exctl order mass-cancel"),
    "cancel all, order cancel-all, order cancel --all": (
        "exctl order mass-cancel",
        "exctl cancel-all",
    ),
    "amend, modify": ("exctl order replace",),
    "orders, open-orders": ("exctl order list", "exctl order history"),
    "fills, executions": ("exctl order fills", "exctl watch executions"),
    "balance, balances, funds, money, wallet, portfolio, account balance, cash balance, "
    "cash show, cash list": ("exctl account show", "exctl ledger balances"),
    "holdings": ("exctl positions", "exctl account show"),
    "fund, credit, topup, cash deposit, cash withdraw, cash add": ("exctl cash adjust",),
    "withdraw": ("exctl withdrawal request", "exctl cash adjust"),
    "profit": ("exctl clearing pnl",),
    "depth, orderbook, order-book, order book, l2": ("exctl book", "exctl watch book"),
    "price, prices, ticker, bbo, last": ("exctl quote", "exctl marks show"),
    "ohlc, ohlcv, klines, bars, chart": ("exctl candles",),
    "tail, stream, subscribe, follow": ("exctl watch",),
    "symbols, markets, list": ("exctl instrument list", "exctl order list", "exctl member list"),
    "delist": ("exctl instrument update",),
    "pause, suspend, freeze": ("exctl halt", "exctl kill engage"),
    "unhalt, unpause, unfreeze, continue": ("exctl resume", "exctl kill release"),
    "halt --all": ("exctl halt --market",),
    "resume --all": ("exctl resume --market",),
    "killswitch, kill-switch, panic": ("exctl kill engage", "exctl emergency close"),
    "ban, block": ("exctl member disable", "exctl restrict add", "exctl kill engage"),
    "stop trading, stop market": ("exctl halt", "exctl session close"),
    "market open, open market, start trading": ("exctl session open",),
    "twap, vwap": ("exctl algo submit", "exctl stats"),
    "eod": ("exctl phase end-day",),
    "risk": ("exctl limits", "exctl margin risk"),
    "cert, certs, tls, ssl": ("exctl pki",),
    "recover, rollback": ("exctl backup restore", "exctl venue restore", "exctl dr promote"),
}

GUESSES = {phrase: lines for phrases, lines in _ROWS.items() for phrase in phrases.split(", ")}
