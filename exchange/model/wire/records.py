"""The tables: which bytes each command and event has. This is the format of the log.

One table for commands, one for events, keyed by kind; every kind has record version 1. A change
here is a change of the log format: the steps are in `CONTRIBUTING.md`. How a row becomes bytes is
in `exchange.model.layout`.
"""

from __future__ import annotations

from typing import Any

from exchange.model import command as c
from exchange.model import event as e
from exchange.model.command import CommandKind as C
from exchange.model.event import EventKind as E
from exchange.model.layout import Layout
from exchange.model.market import auction_command as ac
from exchange.model.market import auction_event as ae
from exchange.model.market import corporate_action as ca
from exchange.model.market import dark as d
from exchange.model.market.instrument import (
    Account,
    BondTerms,
    Instrument,
    Member,
    OptionTerms,
    TickBand,
)
from exchange.model.market.trading_rules import DayEnd, ScheduleStep, SessionStep, TradingRules
from exchange.model.money.transfer import (
    SetWithdrawalHold,
    Transfer,
    TransferLeg,
    WithdrawalHold,
    WithdrawalHoldChanged,
)
from exchange.model.orders import retirement as rt
from exchange.model.orders.order_record import ORDER_STATE as ORDER_STATE  # noqa: PLC0414 - a table here
from exchange.model.orders.quote_protection import (
    QuoteProtection,
    QuoteProtectionChanged,
    SetQuoteProtection,
)
from exchange.model.orders.terms import CHANGED_TERMS, ORDER_TERMS
from exchange.model.orders.trade_record import TRADE_ROW
from exchange.model.store import histories
from exchange.model.store import shard_transfer as st
from exchange.model.store.record_store import DeleteRecord, PutRecord, RecordChanged, StoredRecord
from exchange.model.versions.rules_version import (
    NEWEST_RULES,
    RULES_10,
    RULES_11,
    RULES_12,
    ActivateRules,
    RulesActivated,
)
from exchange.model.wire.margin_records import MARGIN_COMMANDS, MARGIN_EVENTS
from exchange.model.wire.perpetual_records import PERPETUAL_COMMANDS, PERPETUAL_EVENTS
from exchange.model.wire.risk_records import RISK_COMMANDS, RISK_EVENTS

RECORD_VERSION = 1
"""Version written today, for every kind."""

INSTRUMENT = Layout(
    Instrument,
    "instrument_id u32, symbol name, asset_class u8, currency name, mic name, tick_size i64,"
    "lot_size i64, qty_decimals u8, min_order_qty i64, max_order_qty i64,"
    "max_order_notional u128, reference_price i64, static_band_bp u32, contract_multiplier i64,"
    "stp_default u8, status u8 | base_asset name, haircut_bp u32, price_decimals u8,"
    "price_offset i64, min_order_notional u128, allocation u8, short_sale_rule u8, isin name,"
    "expiry_ts_ns u64, option record, bond record, tick_table list, converted_at_trade_id u64",
    Layout(OptionTerms, "underlying_id u32, strike_price i64, option_type u8, style u8"),
    Layout(
        BondTerms,
        "face_value i64, coupon_ppm u32, coupons_per_year u32, day_count u8, issue_ts_ns u64",
    ),
    Layout(TickBand, "from_price i64, tick_size i64"),
)
MEMBER = Layout(Member, "member_id u32, name name, standing u8 | lei name")
ACCOUNT = Layout(
    Account,
    "account_id u32, member_id u32, name name, standing u8 | independent u8"
    "| parent_id u32, reduce_only u8 | hedge_mode u8",
    since=[RULES_10, RULES_11, RULES_12],
)
TRADING_RULES = Layout(
    TradingRules,
    "instrument_id u32, dynamic_band_bp u32, dynamic_window_ns u64, volatility_call_ns u64,"
    "random_end_max_ns u64, breaker_scope u8, breaker_1_bp u32, breaker_2_bp u32,"
    "breaker_3_bp u32, breaker_halt_ns u64, breaker_cutoff_ns u64, min_closing_qty i64",
)
SCHEDULE_STEP = Layout(ScheduleStep, "ts_ns u64, phase u8, call_ns u64")
SESSION_STEP = Layout(SessionStep, "ts_ns u64, is_extended u8, band_percent u16, no_cancels u8")
ID_WINDOW = Layout(rt.IdWindow, "ids_per_member u32, horizon_s u32, recent u32")
DAY_END = Layout(DayEnd, "ts_ns u64")
DARK_RULES = Layout(
    d.DarkRules,
    "instrument_id u32, is_open u8, is_continuous u8, shows_side u8, min_block_qty i64,"
    "cross_interval_ns u64",
)

_WRITE = "namespace name, key text, value blob, request_id id, operator name"
STORED_RECORD = Layout(StoredRecord, f"version u64, ts_ns u64, {_WRITE}")
TRANSFER_LEG = Layout(
    TransferLeg,
    "account_id u32, instrument_id u32, amount i256, price i64, currency name || position_side u8",
)
QUOTE_PROTECTION = Layout(
    QuoteProtection,
    "account_id u32, window_ns u64, freeze_ns u64, max_trades u64, max_qty u64, max_net_qty u64",
)
WITHDRAWAL_HOLD = Layout(WithdrawalHold, "account_id u32, amount u128, currency name")

_MEMBERSHIP = (
    "version u64, generation u32, epoch u64, primary name, on_single_copy name,"
    "in_sync text, what text"
)
_SCOPE = "scope u8, target_id u32, request_id id, operator name, reason text"
_TARGET = (
    "cl_ord_id id, orig_cl_ord_id id || id_scope u32, account_id u32, instrument_id u32, side u8"
)
_PER_CLASS = "request_id id, operator name, reason text"
_UNCROSS = "instrument_id u32, price i64, volume u128, imbalance_side u8, imbalance_qty u128"

COMMANDS: dict[int, Layout[Any]] = {
    C.NEW_ORDER: Layout(
        c.NewOrder,
        "member_id u32, account_id u32, instrument_id u32, side u8, ord_type u8,"
        "time_in_force u8, stp u8, flags u16, order_qty i64, price i64, expire_ts_ns u64,"
        "cl_ord_id id || id_scope u32, source name, tags text",
    ),
    C.CANCEL_ORDER: Layout(c.CancelOrder, f"member_id u32, order_id u64, {_TARGET}"),
    C.REPLACE_ORDER: Layout(
        c.ReplaceOrder,
        f"member_id u32, order_id u64, order_qty i64, price i64, {_TARGET}",
    ),
    C.MASS_CANCEL: Layout(
        c.MassCancel,
        "member_id u32, account_id u32, instrument_id u32, side u8, cl_ord_id id | quotes_only u8"
        "|| id_scope u32",
    ),
    C.SESSION_OPENED: Layout(
        c.SessionOpened, "member_id u32, cancel_on_disconnect u8, request_id id"
    ),
    C.SESSION_CLOSED: Layout(c.SessionClosed, "session_id u32, reason text"),
    C.CREATE_INSTRUMENT: Layout(
        c.CreateInstrument, "instrument record, request_id id, operator name", INSTRUMENT
    ),
    C.UPDATE_INSTRUMENT: Layout(
        c.UpdateInstrument, "instrument record, request_id id, operator name, mask u32", INSTRUMENT
    ),
    C.SPLIT_INSTRUMENT: Layout(
        ca.SplitInstrument, f"instrument_id u32, num u32, den u32, {_PER_CLASS}"
    ),
    C.CREATE_MEMBER: Layout(
        c.CreateMember, "name name, request_id id, operator name | lei name || cash_only u8"
    ),
    C.UPDATE_MEMBER: Layout(
        c.UpdateMember, "member_id u32, standing u8, request_id id, operator name | lei name"
    ),
    C.CREATE_ACCOUNT: Layout(
        c.CreateAccount,
        "member_id u32, name name, request_id id, operator name | independent u8, cash_only u8",
        since=RULES_10,
    ),
    C.UPDATE_ACCOUNT: Layout(
        c.UpdateAccount,
        "account_id u32, standing u8, request_id id, operator name | independent u8"
        "| reduce_only u8",
        since=[RULES_10, RULES_11],
    ),
    C.OPEN_SESSION: Layout(c.OpenSession, "instrument_id u32, request_id id, operator name"),
    C.CLOSE_SESSION: Layout(c.CloseSession, "instrument_id u32, request_id id, operator name"),
    C.HALT: Layout(c.Halt, f"instrument_id u32, asset_class u8, cancel u8, {_PER_CLASS}"),
    C.RESUME: Layout(c.Resume, f"instrument_id u32, asset_class u8, direct u8, {_PER_CLASS}"),
    C.ENGAGE_KILL_SWITCH: Layout(c.EngageKillSwitch, _SCOPE),
    C.RELEASE_KILL_SWITCH: Layout(c.ReleaseKillSwitch, _SCOPE),
    C.OPERATOR_CANCEL: Layout(
        c.OperatorCancel,
        "member_id u32, account_id u32, instrument_id u32, side u8, request_id id,"
        "operator name, reason text",
    ),
    C.SET_PHASE: Layout(c.SetPhase, "instrument_id u32, phase u8, request_id id, operator name"),
    C.EPOCH_STARTED: Layout(c.EpochStarted, "epoch u64, node name"),
    C.RECORD_MEMBERSHIP: Layout(c.RecordMembership, _MEMBERSHIP),
    C.ACTIVATE_RULES: Layout(ActivateRules, "version u32, request_id id, operator name"),
    C.SET_ID_WINDOW: Layout(
        rt.SetIdWindow, "window record, request_id id, operator name", ID_WINDOW
    ),
    C.RECALL_TRADE: Layout(rt.RecallTrade, "record record", TRADE_ROW),
    C.RECALL_ORDER: Layout(
        rt.RecallOrder,
        "order record, entry_ts_ns u64, last_ts_ns u64, terms record",
        ORDER_STATE,
        ORDER_TERMS,
    ),
    C.SET_TRADING_RULES: Layout(
        ac.SetTradingRules, "rules record, request_id id, operator name", TRADING_RULES
    ),
    C.SET_SCHEDULE: Layout(
        ac.SetSchedule,
        "instrument_id u32, asset_class u8, steps list, request_id id, operator name"
        "| sessions list",
        SCHEDULE_STEP,
        SESSION_STEP,
        since=RULES_12,
    ),
    C.SET_DAY_ENDS: Layout(ac.SetDayEnds, "ends list, request_id id, operator name", DAY_END),
    C.SET_INDEX: Layout(ac.SetIndex, "instrument_id u32, price i64, request_id id, operator name"),
    **RISK_COMMANDS,
    **MARGIN_COMMANDS,
    **PERPETUAL_COMMANDS,
    C.START_HISTORY: Layout(histories.StartHistory, "halted u8, given_up u32"),
    C.SET_DARK_RULES: Layout(
        d.SetDarkRules, "rules record, request_id id, operator name", DARK_RULES
    ),
    C.PUT_RECORD: Layout(PutRecord, f"expected_version i64, {_WRITE}"),
    C.DELETE_RECORD: Layout(
        DeleteRecord, "expected_version i64, namespace name, key text, request_id id, operator name"
    ),
    C.TRANSFER: Layout(
        Transfer,
        f"allow_overdraft u8, legs list, {_PER_CLASS} | settles id"
        "| unchanged_id u32, since_seq u64",
        TRANSFER_LEG,
        since=[RULES_10, RULES_12],
    ),
    C.SET_WITHDRAWAL_HOLD: Layout(
        SetWithdrawalHold, "hold record, request_id id, operator name", WITHDRAWAL_HOLD
    ),
    C.SET_QUOTE_PROTECTION: Layout(
        SetQuoteProtection, "protection record, request_id id, operator name", QUOTE_PROTECTION
    ),
}

COMMANDS[C.NEW_ORDER_WITH_TERMS] = Layout(
    c.NewOrderWithTerms, "order record, terms record", COMMANDS[C.NEW_ORDER], ORDER_TERMS
)
COMMANDS[C.NEW_ORDER_LIST] = Layout(
    c.NewOrderList,
    "orders list",
    Layout(c.ListedOrder, "order record, terms record, end id", COMMANDS[C.NEW_ORDER], ORDER_TERMS),
)
COMMANDS[C.REPLACE_ORDER_WITH_TERMS] = Layout(
    c.ReplaceOrderWithTerms,
    "replace record, terms record",
    COMMANDS[C.REPLACE_ORDER],
    CHANGED_TERMS,
)
COMMANDS[C.APPLY_EX_DATE] = Layout(
    ca.ApplyExDate, f"instrument_id u32, num u32, den u32, dividend i64, {_PER_CLASS}"
)
COMMANDS[C.SET_SHARD_NUMBER] = Layout(st.SetShardNumber, "number u32, request_id id, operator name")
COMMANDS[C.MOVE_FUNDS] = Layout(
    st.MoveFunds,
    f"account_id u32, amount i256, write record, currency name, {_PER_CLASS}",
    COMMANDS[C.PUT_RECORD],
)
COMMANDS[C.EXPORT_SYMBOL] = Layout(
    st.ExportSymbol,
    f"instrument_id u32, cancel_session_orders u8, write record, parcel id, {_PER_CLASS}",
    COMMANDS[C.PUT_RECORD],
)
COMMANDS[C.IMPORT_SYMBOL] = Layout(
    st.ImportSymbol,
    f"write record, parcel id, {_PER_CLASS} | halts u8, resumes u8, cancels u8",
    COMMANDS[C.PUT_RECORD],
    since=RULES_11,
)

_CLOSING_QTY_BYTES = 8


class _RulesChanged(Layout[ae.TradingRulesChanged]):
    """The byte layout of `TradingRulesChanged`, which also reads its older, shorter form.

    Events of before engine version 6 stay in the index; they end before `min_closing_qty`.
    """

    def decode(
        self, data: bytes, start: int = 0, end: int | None = None, rules: int = NEWEST_RULES
    ) -> ae.TradingRulesChanged:
        content = data[start:end]
        if len(content) == TRADING_RULES.fixed_size - _CLOSING_QTY_BYTES:
            content += bytes(_CLOSING_QTY_BYTES)
        return super().decode(content, rules=rules)


EVENTS: dict[int, Layout[Any]] = {
    E.ACCEPTED: Layout(e.Accepted, "order record", ORDER_STATE),
    E.REJECTED: Layout(
        e.Rejected, "reason u16, order record | detail text", ORDER_STATE, since=RULES_10
    ),
    E.TRADE: Layout(
        e.Trade,
        "trade_id u64, instrument_id u32, price i64, qty i64, aggressor u8, buy record,"
        "sell record | buy_fee i256, sell_fee i256, currency name",
        ORDER_STATE,
        ORDER_STATE,
    ),
    E.CANCELED: Layout(
        e.Canceled,
        "reason u8, canceled_qty i64, order record, request_cl_ord_id id",
        ORDER_STATE,
    ),
    E.REPLACED: Layout(
        e.Replaced, "kept_priority u8, order record, orig_cl_ord_id id", ORDER_STATE
    ),
    E.EXPIRED: Layout(e.Expired, "reason u8, expired_qty i64, order record", ORDER_STATE),
    E.RESTATED: Layout(e.Restated, "reason u8, order record", ORDER_STATE),
    E.REQUEUED: Layout(e.Requeued, "instrument_id u32, order_id u64, is_parked u8 | shown_qty i64"),
    E.TRIGGERED: Layout(e.Triggered, "trigger_price i64, order record", ORDER_STATE),
    E.TERMS_CHANGED: Layout(e.TermsChanged, "order record, terms record", ORDER_STATE, ORDER_TERMS),
    E.CANCEL_REJECTED: Layout(
        e.CancelRejected,
        "reason u16, is_replace u8, ord_status u8, member_id u32, instrument_id u32,"
        "order_id u64, cl_ord_id id, orig_cl_ord_id id | detail text"
        "|| id_scope u32, account_id u32",
        since=RULES_10,
    ),
    E.REPEATED: Layout(
        e.Repeated,
        "outcome u8, reason u16, order record, cl_ord_id id, orig_cl_ord_id id",
        ORDER_STATE,
    ),
    E.MASS_CANCELED: Layout(
        e.MassCanceled,
        "member_id u32, account_id u32, instrument_id u32, side u8, canceled_count u32,"
        "cl_ord_id id || id_scope u32",
    ),
    E.LEVEL_CHANGED: Layout(
        e.LevelChanged, "instrument_id u32, side u8, price i64, qty i64, order_count u32"
    ),
    E.BBO_CHANGED: Layout(
        e.BboChanged, "instrument_id u32, bid_price i64, bid_qty i64, ask_price i64, ask_qty i64"
    ),
    E.PHASE_CHANGED: Layout(
        e.PhaseChanged, "instrument_id u32, phase u8, previous u8, operator name, reason text"
    ),
    E.INSTRUMENT_CHANGED: Layout(e.InstrumentChanged, "created u8, instrument record", INSTRUMENT),
    E.MEMBER_CHANGED: Layout(e.MemberChanged, "created u8, member record", MEMBER),
    E.ACCOUNT_CHANGED: Layout(e.AccountChanged, "created u8, account record", ACCOUNT),
    E.KILL_SWITCH_CHANGED: Layout(
        e.KillSwitchChanged, "scope u8, target_id u32, engaged u8, operator name, reason text"
    ),
    E.SESSION_CHANGED: Layout(
        e.SessionChanged,
        "session_id u32, member_id u32, is_open u8, cancel_on_disconnect u8, reason text",
    ),
    E.TRADING_DAY_CHANGED: Layout(e.TradingDayChanged, "trading_day u32"),
    E.ADMIN_ACCEPTED: Layout(
        e.AdminAccepted,
        "command_kind u8, repeated u8, target_id u32, request_id id, operator name",
    ),
    E.ADMIN_REJECTED: Layout(
        e.AdminRejected,
        "command_kind u8, repeated u8, reason u16, request_id id, operator name, detail text",
    ),
    E.EPOCH_CHANGED: Layout(e.EpochChanged, "epoch u64, node name"),
    E.INSTRUMENT_SPLIT: Layout(
        ca.InstrumentSplit,
        "instrument_id u32, num u32, den u32, former_reference_price i64, reference_price i64,"
        "former_last_price i64, last_price i64, position_count u64, operator name, reason text",
    ),
    E.MEMBERSHIP_RECORDED: Layout(e.MembershipRecorded, _MEMBERSHIP),
    E.RULES_ACTIVATED: Layout(RulesActivated, "version u32, previous u32"),
    E.ID_WINDOW_CHANGED: Layout(rt.IdWindowChanged, "window record", ID_WINDOW),
    E.RETIRED_RETRY: Layout(
        rt.RetiredRetry,
        "outcome u8, reason u16, order record, cl_ord_id id, orig_cl_ord_id id",
        ORDER_STATE,
    ),
    E.TRADES_RETIRED: Layout(rt.TradesRetired, "first_trade_id u64, trades list", TRADE_ROW),
    E.COMMAND_IGNORED: Layout(e.CommandIgnored, "kind u8, detail text"),
    E.INDICATIVE: Layout(ae.Indicative, _UNCROSS),
    E.AUCTION_EXTENDED: Layout(ae.AuctionExtended, "instrument_id u32, price i64, until_ts_ns u64"),
    E.UNCROSSED: Layout(ae.Uncrossed, _UNCROSS),
    E.VOLATILITY_INTERRUPTED: Layout(
        ae.VolatilityInterrupted,
        "instrument_id u32, price i64, reference_price i64, until_ts_ns u64",
    ),
    E.BREAKER_TRIPPED: Layout(
        ae.BreakerTripped,
        "instrument_id u32, level u8, scope u8, price i64, reference_price i64,reopen_ts_ns u64",
    ),
    E.TRADING_RULES_CHANGED: _RulesChanged(ae.TradingRulesChanged, "rules record", TRADING_RULES),
    E.SCHEDULE_CHANGED: Layout(
        ae.ScheduleChanged, "instrument_id u32, step_count u32, next_ts_ns u64, next_phase u8"
    ),
    E.DAY_ENDS_CHANGED: Layout(ae.DayEndsChanged, "end_count u32, next_ts_ns u64"),
    E.INDEX_CHANGED: Layout(ae.IndexChanged, "instrument_id u32, price i64"),
    E.CLOSING_PRICE: Layout(ae.ClosingPrice, "instrument_id u32, price i64, source u8"),
    **RISK_EVENTS,
    **MARGIN_EVENTS,
    **PERPETUAL_EVENTS,
    E.HISTORY_STARTED: Layout(
        histories.HistoryStarted,
        "fork record",
        Layout(
            histories.Fork,
            "fork_seq u64, fork_index u64, fork_ts_ns u64, first_seq u64, last_order_id u64,"
            "last_trade_id u64, first_id u64, halted u8, given_up u32",
        ),
    ),
    E.DARK_RULES_CHANGED: Layout(d.DarkRulesChanged, "rules record", DARK_RULES),
    E.DARK_INDICATION: Layout(d.DarkIndication, "instrument_id u32, side u8, qty i64"),
    E.DARK_CROSSED: Layout(d.DarkCrossed, "instrument_id u32, price i64, volume u128"),
    E.RECORD_CHANGED: Layout(RecordChanged, "deleted u8, record record", STORED_RECORD),
    E.WITHDRAWAL_HOLD_CHANGED: Layout(WithdrawalHoldChanged, "hold record", WITHDRAWAL_HOLD),
    E.QUOTE_PROTECTION_CHANGED: Layout(
        QuoteProtectionChanged, "frozen_until_ns u64, protection record", QUOTE_PROTECTION
    ),
}

COMMAND_KIND: dict[type, C] = {row.record: C(kind) for kind, row in COMMANDS.items()}
EVENT_KIND: dict[type, E] = {row.record: E(kind) for kind, row in EVENTS.items()}
