"""An independent sum of what each customer must own at the end of a week.

The outage search compares two runs of the same services, so it cannot see a fault that both have.
This judge imports nothing from the product. It takes the accepted requests, and the trades, closes,
supplied marks and guard prices that the venue published. It applies the rulebook and the manual in
exact fractions, and reads no fee, payment or balance until it compares the final ones.

For each account it compares every holding, and cash plus receivables less payables. They must be
equal, unless the account has a *bound*, which only interest gives it (`interest.py`).

Where the manual does not decide a result, or the judge lacks a rule, it leaves the affected
accounts out. `Judgement.coverage` counts each account as exact, bounded or left out, with the
reason. An unknown request or clearing rule leaves out everybody.

    facts.py      the inputs
    week.py       applies them in the order of time
    ledger.py     cash, holdings and what has yet to settle
    prices.py     last, closing and valuation prices
    trades.py     payments, fees, commissions and busts
    actions.py    dividends, splits, spin-offs and mergers
    options.py, futures.py, bonds.py, interest.py
    judge.py      the comparison
"""
