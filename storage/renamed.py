"""The present names of released definitions and class members. `moved.py` has the moves.

`RENAMED` has the classes, functions and constants that were renamed within their module:

    "module": "Old:New other:another"

`MEMBERS` has the methods, properties and attributes that left a class:

    "module:Class.old": "new"            a member that was renamed
    "module:Class.old": "other:function" a method that is now a function of the instance

An alias serves callers. A subclass that overrides the old name is not called under the new one.
"""

from __future__ import annotations

RENAMED: dict[str, str] = {}

MEMBERS = {
    "exchange.backtest.simulated:SimulatedVenue.follow_bar": (
        "exchange.backtest.released_names:follow_bar"
    ),
    "exchange.engine.reference.state:State.begin_trading_day": (
        "exchange.engine.reference.retirement.retire:begin_trading_day"
    ),
    "exchange.services.fix.store:SessionStore.keep_checkpointing": "maintain",
    "exchange.services.web.binance.selection:Symbols.markets": "pairs",
    "exchange.services.web.market.generated:Amendable.term_units": (
        "exchange.services.web.market.order_requests:amendable_term_units"
    ),
}
