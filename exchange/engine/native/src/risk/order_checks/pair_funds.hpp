// Pre-trade checks of funds, credit and margin for an order in a spot pair (R13.2, R13.3).
#pragma once

#include "risk/account_value/collateral.hpp"

namespace lockstep {

// Whether a cash account lacks the asset that a change would spend, or must first repay a debt.
inline bool lacks_pair_funds(State& s, uint32_t account_id, const Listing& l, const ExposureChange& c) {
  bool is_buy = c.side == Side::BUY_;
  if (is_buy ? c.value <= Int256() : c.qty <= 0) return false;
  uint32_t spent = is_buy ? l.currency_id : l.base_id;
  AccountValuation w = value_account(s, account_id, spent);
  Int256 more = flow_with(s, account_id, spent, c).outgoing - flow_with(s, account_id, spent).outgoing;
  if (w.reserved() + more + w.owed > w.cash) return true;
  if (!is_buy || !has_deficit_elsewhere(s, account_id, spent)) return false;
  // An account that a bust left owing the base asset may buy it back, rounded up to a lot.
  i128 bought = s.line(account_id, l.id()).buy_qty + c.qty;
  return bought - l.instrument.lot_size >= -held_qty(s, account_id, l);
}

// Checks whether an account can afford a change in a spot pair. Returns the reject reason or 0.
[[gnu::noinline]] inline Reason refuse_pair_funds(State& s, const AccountLimits& limits, const ExposureChange& c) {
  const Listing& l = s.at(c.instrument_id);
  uint32_t account_id = limits.account_id, quote = l.currency_id;
  bool is_margin = limits.account_type == AccountType::MARGIN_, is_buy = c.side == Side::BUY_;
  if (limits.account_type == AccountType::CASH_ && lacks_pair_funds(s, account_id, l, c))
    return is_buy ? R::INSUFFICIENT_CASH_ : R::INSUFFICIENT_POSITION_;
  if (!is_margin && !limits.credit_limit && !limits.concentration_bp) return 0;
  CollateralValuation now = value_collateral(s, account_id, quote, {l.id(), c.side, 0, {}});
  CollateralValuation then = value_collateral(s, account_id, quote, c);
  uint32_t received = is_buy ? l.base_id : quote;
  Int256 wanted = value_account(s, account_id, received).equity + flow_with(s, account_id, received).incoming;
  bool repays = received == root_currency(s, quote) || wanted.negative();
  if (then.worst > now.worst || (then.worst && !repays)) {
    if (is_margin && (is_in_margin_call(s, account_id, quote) || has_deficit_elsewhere(s, account_id, quote)))
      return R::ACCOUNT_IN_MARGIN_CALL_;
    if (limits.credit_limit && Int256(limits.credit_limit) < then.worst + max(-then.equity, 0))
      return R::CREDIT_LIMIT_EXCEEDED_;
    if (is_margin && then.spare(limits).negative()) return R::INSUFFICIENT_MARGIN_;
  }
  if (limits.concentration_bp && then.instrument_exposure > now.instrument_exposure &&
      times(then.instrument_exposure, kBasisPoints) > times(then.equity, limits.concentration_bp))
    return R::CONCENTRATION_EXCEEDED_;
  return 0;
}

}  // namespace lockstep
