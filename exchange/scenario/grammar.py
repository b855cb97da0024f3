"""The grammar of scenario files as tables: which words a line may have.

The tables, and nothing that acts on them. A word that is in no table is an error; a word that is
here but that the engine has no meaning for is refused by name when the line is executed.
`docs/research/scenarios.md` says what each word means.
"""

from __future__ import annotations

from typing import NamedTuple

from exchange.scenario.statement import StatementKind
from exchange.scenario.terms import FLAG_WORDS, KEYS


class LineSyntax(NamedTuple):
    """The syntax of one kind of line in a scenario file.

    Args:
        usage: how it is written, for error messages.
        args: fewest and most words in fixed places.
        keys: allowed `key=value` parts.
        flags: allowed bare words after the fixed places.
        priced: whether `@ PRICE` may stand in it.
    """

    usage: str
    args: tuple[int, int]
    keys: frozenset[str] = frozenset()
    flags: frozenset[str] = frozenset()
    priced: bool = False


def _set(text: str) -> frozenset[str]:
    return frozenset(text.split())


INSTRUMENT_KEYS = _set(
    "tick lot ref static_band dynamic_band tick_size lot_size qty_decimals min_order_qty"
    " max_order_qty max_order_notional reference_price static_band_bp contract_multiplier"
    " stp_default asset_class currency mic status schedule base haircut min_order_notional"
    " tick_table allocation short_sales isin expiry underlying strike option_type style face_value"
    " coupon coupons_per_year day_count"
)

_NEW_KEYS = _set("type tif expire stp account").union(KEYS)
_REPLACE_KEYS = _set("qty price new min_qty expire type tif").union(
    k for k in KEYS if KEYS[k].replace
)
_OPERATOR = _set("reason request_id")
_LIMIT_KEYS = _set(
    "retail pdt type max_order_qty max_order_notional position_limit credit_limit collar"
    " concentration adv initial_margin maintenance_margin call_grace house_add_on"
    " portfolio_margin"
)

SETUP: dict[str, LineSyntax] = {
    "instrument": LineSyntax(
        "instrument SYMBOL tick=0.01 lot=1 [field=value ...]",
        (1, 1),
        INSTRUMENT_KEYS | {"request_id", "min_price", "price_decimals"},
    ),
    "member": LineSyntax(
        "member NAME [standing=active|disabled] [cancel_on_disconnect=yes|no] [limit=value ...]",
        (1, 1),
        _LIMIT_KEYS
        | _set(
            "standing cancel_on_disconnect request_id order_rate order_burst session_rate"
            " session_burst fee_tier restricted lei"
        ),
    ),
    "account": LineSyntax(
        "account MEMBER NAME [standing=active|disabled] [reduce_only=yes|no]",
        (2, 2),
        _set("standing reduce_only request_id"),
    ),
    "sub_account": LineSyntax("sub_account MEMBER MAIN.NAME", (2, 2)),
    "phase": LineSyntax("phase SYMBOL PHASE", (2, 2)),
    "time": LineSyntax("time +5m", (1, 1)),
    "venue": LineSyntax("venue [edition=0.6] [rules=13]", (0, 0), _set("edition rules")),
}

COMMANDS: dict[str, LineSyntax] = {
    "new": LineSyntax(
        "new MEMBER CL_ORD_ID SYMBOL buy|sell QTY [@ PRICE | market] [key=value ...] [flags]",
        (5, 5),
        _NEW_KEYS,
        _set("market more").union(FLAG_WORDS),
        priced=True,
    ),
    "replace": LineSyntax(
        "replace MEMBER CL_ORD_ID [qty=80] [price=10.01] [new=ID] [stop=10.5] ...",
        (2, 2),
        _REPLACE_KEYS,
    ),
    "cancel": LineSyntax("cancel MEMBER CL_ORD_ID [new=CL_ORD_ID]", (2, 2), _set("new")),
    "mass_cancel": LineSyntax(
        "mass_cancel MEMBER [symbol=ABC] [side=buy] [account=NAME] [new=CL_ORD_ID]",
        (1, 1),
        _set("symbol side account new"),
        _set("quotes"),
    ),
    "phase": LineSyntax("phase SYMBOL PHASE", (2, 2), _set("request_id")),
    "halt": LineSyntax(
        "halt SYMBOL|market|asset_class=CRYPTO [reason=NEWS] [cancel]",
        (0, 1),
        _OPERATOR | {"asset_class"},
        _set("cancel"),
    ),
    "resume": LineSyntax(
        "resume SYMBOL|market|asset_class=CRYPTO [reason=NEWS] [direct]",
        (0, 1),
        _OPERATOR | {"asset_class"},
        _set("direct"),
    ),
    "kill": LineSyntax(
        "kill session=M|account=A|member=M|instrument=SYMBOL|market",
        (0, 0),
        _OPERATOR | _set("session account member instrument"),
        _set("market"),
    ),
    "release": LineSyntax(
        "release session=M|account=A|member=M|instrument=SYMBOL|market",
        (0, 0),
        _OPERATOR | _set("session account member instrument"),
        _set("market"),
    ),
    "disconnect": LineSyntax("disconnect MEMBER", (1, 1)),
    "bust": LineSyntax("bust TRADE", (1, 1), _OPERATOR),
    "correct": LineSyntax(
        "correct TRADE [qty=50] [price=10.00]", (1, 1), _OPERATOR | _set("qty price")
    ),
    "repeat": LineSyntax("repeat [MEMBER CL_ORD_ID]", (0, 2)),
    "open_session": LineSyntax("open_session SYMBOL|market", (1, 1), _set("request_id")),
    "close_session": LineSyntax("close_session SYMBOL|market", (1, 1), _set("request_id")),
    "cancel_all": LineSyntax(
        "cancel_all [member=M] [account=A] [symbol=ABC] [side=buy] [reason=WHY]",
        (0, 0),
        _OPERATOR | _set("member account symbol side"),
    ),
    "rules": LineSyntax(
        "rules SYMBOL [dynamic_band=10%] [breaker=none|instrument|market] [random_end=+30s] ...",
        (1, 1),
        _set(
            "dynamic_band dynamic_window volatility_call random_end breaker breaker_levels"
            " breaker_halt breaker_cutoff min_closing request_id"
        ),
    ),
    "schedule": LineSyntax(
        "schedule SYMBOL|market|ASSET_CLASS [+10m:PHASE[:+5m] ...] "
        "[+10m:regular|extended[:200%][:no_cancels] ...]",
        (1, 64),
        _set("request_id"),
    ),
    "day_ends": LineSyntax("day_ends [+24h ...]", (0, 64), _set("request_id")),
    "dark": LineSyntax(
        "dark SYMBOL [block=200] [continuous=yes|no] [cross=+15m|none] [side=yes|no] [open=yes|no]",
        (1, 1),
        _set("block continuous cross side open request_id"),
    ),
    "index": LineSyntax("index SYMBOL VALUE", (2, 2), _set("request_id")),
    "update": LineSyntax(
        "update SYMBOL [field=value ...]", (1, 1), INSTRUMENT_KEYS | {"request_id", "symbol"}
    ),
    "failover": LineSyntax("failover [after=+5m]", (0, 0), _set("after")),
    "deposit": LineSyntax("deposit MEMBER CURRENCY AMOUNT", (3, 3), _set("account request_id")),
    "transfer": LineSyntax(
        "transfer FROM TO ASSET|SYMBOL AMOUNT [price=10.00] [overdraft]",
        (4, 4),
        _set("price settles"),
        _set("overdraft"),
    ),
    "hold": LineSyntax("hold MEMBER CURRENCY AMOUNT", (3, 3), _set("account")),
    "protect": LineSyntax(
        "protect MEMBER [window=+1s] [freeze=+5s] [trades=3] [qty=100] [net_qty=50]",
        (1, 1),
        _set("account window freeze trades qty net_qty"),
    ),
    "deliver": LineSyntax("deliver MEMBER SYMBOL QTY [cost=10.00]", (3, 3), _set("account cost")),
    "fees": LineSyntax(
        "fees SYMBOL|market [maker=-1bp] [taker=3bp]",
        (1, 1),
        _set("maker taker auction tier maker_per_unit taker_per_unit auction_per_unit per_order"),
        _set("round in_received_asset"),
    ),
    "split": LineSyntax("split SYMBOL NEW:OLD [reason=WHY]", (2, 2), _OPERATOR),
    "limits": LineSyntax(
        "limits MEMBER [account=NAME] [limit=value ...]",
        (1, 1),
        _LIMIT_KEYS | {"account", "request_id"},
    ),
    "restrict": LineSyntax(
        "restrict [member=M] [account=M:NAME] [symbol=ABC] [reason=WHY]",
        (0, 0),
        _OPERATOR | _set("member account symbol"),
    ),
    "unrestrict": LineSyntax(
        "unrestrict [member=M] [account=M:NAME] [symbol=ABC] [reason=WHY]",
        (0, 0),
        _OPERATOR | _set("member account symbol"),
    ),
    "adv": LineSyntax("adv SYMBOL QTY", (2, 2), _set("request_id")),
    "margin": LineSyntax(
        "margin SYMBOL [initial=50%] [maintenance=25%] [initial_amount=500] ...",
        (1, 1),
        _set(
            "initial maintenance initial_amount maintenance_amount group spread_initial"
            " spread_maintenance option option_floor scan"
        ),
    ),
    "mark": LineSyntax(
        "mark SYMBOL [price=10.00] [index=10.00] [valid=+1m]",
        (1, 1),
        _set("price index scenarios valid"),
    ),
    "owe": LineSyntax("owe MEMBER NAME CURRENCY AMOUNT", (4, 4), _set("account")),
    "exercise": LineSyntax(
        "exercise MEMBER SYMBOL QTY [cash]", (3, 3), _set("account"), _set("cash")
    ),
    "settle": LineSyntax("settle SYMBOL", (1, 1)),
    "dividend": LineSyntax("dividend SYMBOL AMOUNT", (2, 2)),
    "ex_date": LineSyntax("ex_date SYMBOL dividend=0.25|split=2:1", (1, 1), _set("dividend split")),
    "matching": LineSyntax(
        "matching SYMBOL [limit_band=5%] [top_order=yes] [lead=MEMBER lead_share=40%] ...",
        (1, 1),
        _set(
            "limit_band limit_window limit_state top_order top_min top_max min_allocation"
            " lead lead_share"
        ),
    ),
    "price_protection": LineSyntax("price_protection SYMBOL 10%", (2, 2)),
    "ipo": LineSyntax("ipo SYMBOL start|release", (2, 2)),
    "runaway": LineSyntax(
        "runaway MEMBER [account=NAME] [window=+1m] [loss=1000] [executions=50] ...",
        (1, 1),
        _set("account window loss notional executions rejections warning currency"),
    ),
    "perpetual": LineSyntax(
        "perpetual SYMBOL [fund=MEMBER] [tiers=50000:20:1%,...] [leverage=10] [interval=+8h] ...",
        (1, 1),
        _set(
            "fund tiers leverage interval interest interest_clamp funding_cap impact basis_window"
            " basis_cap price_band liquidation_fee premium_period open_interest_cap fund_budget"
            " backstop request_id"
        ),
    ),
    "leverage": LineSyntax(
        "leverage MEMBER SYMBOL LEVERAGE [mode=cross|isolated]",
        (3, 3),
        _set("mode account request_id"),
    ),
    "move_margin": LineSyntax(
        "move_margin MEMBER SYMBOL AMOUNT [isolated] [position_side=long|short]",
        (3, 3),
        _set("account position_side request_id"),
        _set("isolated"),
    ),
    "position_mode": LineSyntax(
        "position_mode MEMBER hedge|one_way", (2, 2), _set("account request_id")
    ),
    "emergency_close": LineSyntax("emergency_close [reason=WHY]", (0, 0), _set("reason")),
}

LOOKS: dict[str, LineSyntax] = {
    "book": LineSyntax("book SYMBOL", (1, 1)),
    "order": LineSyntax(
        "order CL_ORD_ID|MEMBER:CL_ORD_ID [status=NEW] [cum=50] [leaves=50] ...",
        (1, 1),
        _set("status cum leaves qty price reason stop display"),
    ),
    "position": LineSyntax("position MEMBER SYMBOL QTY [account=NAME]", (3, 3), _set("account")),
    "cash": LineSyntax(
        "cash MEMBER CURRENCY AMOUNT [reserved=..] [equity=..]",
        (3, 3),
        _set("account reserved equity power initial maintenance withdrawable"),
    ),
    "contract": LineSyntax(
        "contract SYMBOL [mark=100] [rate=0.01%] ...",
        (1, 1),
        _set("mark index stale rate open_interest fund"),
    ),
    "wallet": LineSyntax(
        "wallet MEMBER CURRENCY [balance=100] [available=50] ...",
        (2, 2),
        _set(
            "account balance isolated unrealised initial order maintenance available transferable"
        ),
    ),
    "exposure": LineSyntax(
        "exposure MEMBER SYMBOL [qty=10] [liquidation=90] ...",
        (2, 2),
        _set("account position_side qty leverage mode entry unrealised margin liquidation rank"),
    ),
    "stops": LineSyntax("stops SYMBOL COUNT", (2, 2)),
    "digest": LineSyntax("digest equal", (1, 1)),
    "interest": LineSyntax("interest SYMBOL none|buy|sell|both|either", (2, 2)),
    "last": LineSyntax("last SYMBOL PRICE|none [qty=50]", (2, 2), _set("qty")),
}

STATEMENTS: dict[StatementKind, dict[str, LineSyntax]] = {
    StatementKind.SETUP: SETUP,
    StatementKind.COMMAND: COMMANDS,
    StatementKind.LOOK: LOOKS,
}

_TERMS = _set("qty cum leaves price")
_REPEATED = _set("poss_dup")

EXPECTATIONS: dict[str, LineSyntax] = {
    "accepted": LineSyntax("accepted CL_ORD_ID", (1, 1), _TERMS, _REPEATED),
    "rejected": LineSyntax("rejected CL_ORD_ID reason=...", (1, 1), _TERMS | {"reason"}, _REPEATED),
    "trade": LineSyntax(
        "trade BUYER SELLER QTY @ PRICE",
        (3, 3),
        _set("id aggressor buy_leaves sell_leaves book buy_fee sell_fee"),
        priced=True,
    ),
    "canceled": LineSyntax(
        "canceled CL_ORD_ID [leaves=50] [reason=...]",
        (1, 1),
        _TERMS | {"reason"},
        _REPEATED,
    ),
    "replaced": LineSyntax(
        "replaced CL_ORD_ID [leaves=80]", (1, 1), _TERMS | {"orig", "priority"}, _REPEATED
    ),
    "cancel_rejected": LineSyntax(
        "cancel_rejected CL_ORD_ID reason=...", (1, 1), _set("reason status"), _REPEATED
    ),
    "expired": LineSyntax("expired CL_ORD_ID", (1, 1), _TERMS | {"reason"}),
    "triggered": LineSyntax("triggered CL_ORD_ID [by=10.50]", (1, 1), _TERMS | {"by"}),
    "restated": LineSyntax(
        "restated CL_ORD_ID [price=..] [leaves=..]", (1, 1), _TERMS | {"reason"}, _REPEATED
    ),
    "terms": LineSyntax(
        "terms CL_ORD_ID [stop=10.50] [price=..] [offset=..] [display=..]",
        (1, 1),
        _TERMS.union(KEYS),
    ),
    "phase": LineSyntax("phase SYMBOL PHASE", (2, 2), _set("previous reason")),
    "indicative": LineSyntax("indicative SYMBOL PRICE QTY", (3, 3), _set("imbalance")),
    "busted": LineSyntax("busted TRADE", (1, 1), _set("reason qty price")),
    "indication": LineSyntax("indication SYMBOL buy|sell|either QTY|gone", (3, 3)),
    "crossed": LineSyntax("crossed SYMBOL PRICE|none QTY", (3, 3)),
    "uncrossed": LineSyntax("uncrossed SYMBOL PRICE|none QTY", (3, 3), _set("imbalance")),
    "extended": LineSyntax("extended SYMBOL PRICE", (2, 2)),
    "interrupted": LineSyntax(
        "interrupted SYMBOL PRICE [reference=10.00]", (2, 2), _set("reference")
    ),
    "tripped": LineSyntax("tripped SYMBOL LEVEL [scope=market]", (2, 2), _set("scope")),
    "closing_price": LineSyntax("closing_price SYMBOL PRICE [source=...]", (2, 2), _set("source")),
    "split": LineSyntax("split SYMBOL NEW:OLD", (2, 2), _set("reference last positions")),
    "margin_call": LineSyntax(
        "margin_call MEMBER CALLED|MET|LIQUIDATED [equity=..] [required=..]",
        (2, 2),
        _set("account currency equity required"),
    ),
    "variation": LineSyntax("variation MEMBER SYMBOL AMOUNT", (3, 3), _set("account price qty")),
    "corrected": LineSyntax(
        "corrected TRADE [qty=50] [price=10.00]", (1, 1), _set("reason qty price")
    ),
    "mass_canceled": LineSyntax("mass_canceled MEMBER [count=2]", (1, 1), _set("count"), _REPEATED),
    "refused": LineSyntax(
        "refused STATEMENT reason=... [detail=...]", (1, 1), _set("reason detail"), _REPEATED
    ),
    "repeated": LineSyntax("repeated STATEMENT", (1, 1)),
    "band": LineSyntax("band SYMBOL LOW|none HIGH|none", (3, 3), _set("reference limit_state")),
    "liquidation": LineSyntax(
        "liquidation MEMBER SYMBOL QTY", (3, 3), _set("account equity required target")
    ),
    "exercised": LineSyntax("exercised MEMBER SYMBOL QTY", (3, 3), _set("account amount")),
    "runaway": LineSyntax("runaway MEMBER MEASURE warning|tripped", (3, 3), _set("value limit")),
    "perpetual": LineSyntax("perpetual SYMBOL [fund=MEMBER]", (1, 1), _set("fund")),
    "leverage": LineSyntax(
        "leverage MEMBER SYMBOL LEVERAGE [mode=cross]", (3, 3), _set("account mode")
    ),
    "margin_moved": LineSyntax(
        "margin_moved MEMBER SYMBOL AMOUNT", (3, 3), _set("account isolated")
    ),
    "funding": LineSyntax("funding SYMBOL RATE [mark=100]", (2, 2), _set("mark open_interest")),
    "payment": LineSyntax(
        "payment MEMBER SYMBOL AMOUNT [cause=FUNDING]", (3, 3), _set("account cause")
    ),
    "ignored": LineSyntax("ignored KIND", (1, 1)),
}

LISTED_ON_DEMAND = _set(
    "indicative mass_canceled terms uncrossed extended interrupted tripped closing_price"
    " margin_call variation split"
    " indication crossed band liquidation exercised runaway"
)
"""Events that are compared only where the command lists at least one of them."""

NEVER_SILENT = _set(
    "trade rejected cancel_rejected refused canceled expired triggered busted corrected ignored"
)
"""Events that a command without any `<` line must not cause."""
