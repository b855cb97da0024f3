// Money and securities that come to an account or leave it, other than by trading.
#pragma once

#include "accounts/uncleared.hpp"
#include "control/refdata.hpp"
#include "risk/order_checks/pre_trade.hpp"
#include "risk/account_value/assumed_trades.hpp"
#include "accounts/withdrawable.hpp"

namespace lockstep {

inline bool is_secured(State& s, const AccountLimits& limits, const Listing& l) {
  uint32_t account_id = limits.account_id;
  if (limits.account_type == AccountType::MARGIN_) return !free_margin(s, limits, l.currency_id).negative();
  AccountValuation w = value_account(s, account_id, l.currency_id);
  return (l.options.empty() || !missing_call_cover(s, account_id, l)) && !w.cash.negative() && !w.equity.negative();
}

// Whether an account may give away `qty` of a long position, which none of its orders offers.
inline bool is_secured_without(State& s, uint32_t account_id, Listing& l, int64_t qty) {
  const AccountLimits* limits = limits_of(s, account_id);
  if (l.is_retired() || !limits || !limits->account_type) return true;
  if (has_deficit_elsewhere(s, account_id, l.currency_id)) return false;
  if (s.rules_version >= kRules10 && l.valuation_price() && !l.is_future()) {
    AssumeTrades given(s, account_id, {{&l, -qty, 0}});
    return is_secured(s, *limits, l);
  }
  if (limits->account_type == AccountType::CASH_ && !l.options.empty()) {
    AssumeTrades given(s, account_id, {{&l, -qty, 0}});
    if (missing_call_cover(s, account_id, l)) return false;
  }
  AccountValuation w = value_account(s, account_id, l.currency_id);
  const Line& line = s.line(account_id, l.id());
  Int256 value = floor_div(position_value(l, line) * Int256(qty), static_cast<u128>(line.qty));
  if (limits->account_type == AccountType::CASH_) return !w.cash.negative() && w.equity >= value;
  CollateralValuation whole = value_collateral(s, account_id, l.currency_id);
  if (link_of(s, l.currency_id)) value = to_root(value, asset_rate(s, l.currency_id));
  if (!l.has_own_margin) whole.rated_worst -= value;
  return whole.spare(*limits) >= value;
}
// Whether `qty` of a long position is neither offered for sale nor needed as collateral.
inline bool can_deliver(State& s, uint32_t account_id, Listing& l, int64_t qty) {
  if (is_frozen(s, account_id)) return false;
  if (l.is_pair) return product(qty, l.base_scale) <= free_cash(s, account_id, l.base_id);
  const Line& line = s.line(account_id, l.id());
  return qty <= line.qty - line.sell_qty && is_secured_without(s, account_id, l, qty);
}

inline Verdict judge(State& s, const AdjustCash& c) {
  if (c.reason.empty()) return refuse(R::REASON_REQUIRED_);
  if (!s.account(c.account_id)) return refuse(R::UNKNOWN_ACCOUNT_);
  if (!is_CashDirection(c.direction)) return refuse(R::INVALID_FIELD_, "direction");
  if (c.amount < 1 || c.amount > kNotionalMax) return refuse(R::INVALID_FIELD_, "amount");
  if (!is_currency(c.currency, s.rules_version)) return refuse(R::INVALID_FIELD_, "currency");
  if (c.direction == CashDirection::WITHDRAWAL_) {
    Int256 free = free_cash(s, c.account_id, s.currency_id(c.currency));
    if (Int256(c.amount) > free) return refuse(R::INSUFFICIENT_BALANCE_, withdrawal_detail(s, c, free));
  }
  if (c.direction == CashDirection::WITHDRAWAL_)
    if (Verdict v = refuse_uncleared(s, c.account_id, s.currency_id(c.currency), Int256(c.amount)); v.reason) return v;
  return permit(c.account_id);
}
inline void effect(State& s, Emitter& out, const AdjustCash& c) {
  Int256 amount(c.amount);
  if (c.direction != CashDirection::DEPOSIT_) amount = -amount;
  book_cash(s, out, c.account_id, s.currency_id(c.currency), amount, {c.operator_, c.reason});
  schedule_sweep(s);
}
inline Verdict judge(State& s, const AdjustPosition& c) {
  if (c.reason.empty()) return refuse(R::REASON_REQUIRED_);
  if (!s.account(c.account_id)) return refuse(R::UNKNOWN_ACCOUNT_);
  Listing* l = s.listing(c.instrument_id);
  if (!l) return refuse(R::UNKNOWN_SYMBOL_);
  if (l->is_future()) return refuse(R::INVALID_FIELD_, "instrument");
  if (!is_CashDirection(c.direction)) return refuse(R::INVALID_FIELD_, "direction");
  i128 room = kPositionMax;
  if (c.direction == CashDirection::DEPOSIT_) room -= s.position(c.account_id, l->id());
  if (c.qty < 1 || c.qty > std::clamp<i128>(room, kQtyMax, l->qty_ceiling())) return refuse(R::INVALID_FIELD_, "qty");
  if (c.price < 0 || c.price > kPriceMax) return refuse(R::INVALID_FIELD_, "price");
  if (c.direction == CashDirection::WITHDRAWAL_ && !can_deliver(s, c.account_id, *l, c.qty))
    return refuse(R::INSUFFICIENT_BALANCE_, l->symbol);
  if (c.direction == CashDirection::WITHDRAWAL_)
    if (Verdict v = refuse_unsettled(s, c.account_id, *l, c.qty); v.reason) return v;
  return permit(c.account_id);
}
inline void effect(State& s, Emitter& out, const AdjustPosition& c) {
  if (const Listing& l = s.at(c.instrument_id); l.is_pair) {
    u128 amount = static_cast<u128>(c.qty) * l.base_scale;
    return effect(s, out, AdjustCash{c.account_id, c.direction, amount, "", c.operator_, l.base_asset, c.reason});
  }
  Line& held = s.holding(c.account_id, c.instrument_id);
  i128 position = held.qty;
  int64_t qty = c.qty;
  if (c.direction == CashDirection::DEPOSIT_) {
    Int256 value = Int256(static_cast<i128>(c.price) * c.qty) * s.listing(c.instrument_id)->scale;
    close_out(held, qty, c.price, s.listing(c.instrument_id)->scale64, value);
  } else {
    qty = -c.qty;
    held.cost -= floor_div(held.cost * Int256(c.qty), static_cast<u128>(position));
  }
  s.move_position(c.account_id, held, qty);
  out.emit(
      PositionAdjusted{c.account_id, c.instrument_id, qty, c.price, Int256(position + qty), c.operator_, c.reason});
  schedule_sweep(s);
}

}  // namespace lockstep
