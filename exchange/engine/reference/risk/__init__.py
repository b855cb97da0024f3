"""Risk management in the reference engine: pre-trade checks, limits, valuation and margin.

The topic folders, which the native engine has too:

- `order_checks`: the pre-trade checks of an order or replace, the reservations of open orders,
  protection prices, and the text of rejections.
- `account_limits`: the commands that set limits and fees, order rates, the restricted list, day
  trades, and the limits that sub-accounts share.
- `kill_switches`: kill switches, the operator's mass cancel, runaway limits and reduce-only
  accounts.
- `prices`: the valuation price and what guards it against manipulation, futures' settlement prices,
  and exchange rates between assets.
- `account_value`: an account's equity, exposure and collateral, its losses at unconfirmed prices,
  and the stress query.
- `margin_requirements`: the initial and maintenance margin of positions, offsets between hedges,
  portfolio margin, and the commands that set margin terms and supply marks.
- `margin_calls`: the margin sweep, margin calls, liquidation and variation margin.

`risk_state.py` has the state that they share, and `edition.py` reads the venue's edition. The
margin and liquidation of perpetuals are in `exchange.engine.reference.perpetuals`.
"""
