// Position and credit limits that a main account shares with its sub-accounts (R8.14).
//
// Together they form a family. Nothing is netted between its accounts, since each can close its side without the
// others. The position limit on each side in hedge mode (R18.13) is checked here too.
#pragma once

#include "number_text.hpp"
#include "risk/account_value/collateral.hpp"
#include "risk/account_value/lagging_positions.hpp"
#include "risk/account_limits/limits_in_force.hpp"

namespace lockstep {

// The position in a side's direction if all open orders of that side execute.
inline i128 worst_case_position(State& s, uint32_t account_id, const Listing& l, int side) {
  const Line* line = s.account(account_id)->find(l.id());
  i128 held = position_for_side(s, account_id, l, side);
  return (line ? open_qty(s, account_id, *line, side) : 0) + (side == Side::BUY_ ? held : -held);
}

// Whether an order exceeds the main account's maximum quantity, if that has another unit. A maximum in the same unit is
// already part of the sub-account's limits in force.
inline bool exceeds_main_order_qty(const State& s, uint32_t account_id, const Listing& l, int64_t qty) {
  const AccountLimits& main = s.main_account(account_id).stated;
  return (main.flags ^ s.account(account_id)->limits.flags) & AccountFlag::DISPLAY_ORDER_QTY_ &&
         is_order_too_large(main, l, qty);
}

// The rejection detail if buying the signed quantity `more` could break the family's position limit, or "".
inline std::string family_position_breach(State& s, uint32_t account_id, const Listing& l, i128 more) {
  const AccountEntry& main = s.main_account(account_id);
  if (!more || main.sub_accounts.empty() || !main.stated.max_position) return "";
  int side = more > 0 ? Side::BUY_ : Side::SELL_;
  i128 own = worst_case_position(s, account_id, l, side) + std::max(more, -more), total = own,
       most = position_limit(main, l);
  s.each_relative(account_id,
                  [&](uint32_t other) { total += std::max<i128>(worst_case_position(s, other, l, side), 0); });
  if (own <= 0 || total <= most) return "";
  size_t decimals = l.instrument.qty_decimals;
  return (main.name + " and its sub-accounts may hold " + number_text(most, decimals) + " " + l.symbol +
          ", positions and orders come to " + number_text(total, decimals))
      .substr(0, kTextMax);
}

// The rejection detail if buying the signed quantity `more` could take a side in hedge mode past the limit, or "".
inline std::string hedge_side_breach(State& s, const AccountEntry& a, const Listing& l, i128 more) {
  if (!more || !a.limits.max_position || !s.is_hedged(a.row.account_id, l.id())) return "";
  i128 total = worst_case_position(s, a.row.account_id, l, more > 0 ? Side::BUY_ : Side::SELL_) + std::max(more, -more);
  i128 most = position_limit(a, l);
  if (total <= most) return "";
  size_t decimals = l.instrument.qty_decimals;
  return (std::string(more > 0 ? "the long" : "the short") + " may be " + number_text(most, decimals) + " " + l.symbol +
          ", position and orders come to " + number_text(total, decimals))
      .substr(0, kTextMax);
}

// The exposure and the loss that make up the credit an account uses, for an order in an instrument (R8.11).
inline std::pair<Int256, Int256> exposure_and_loss(State& s, uint32_t account_id, const Listing& l,
                                                   const ExposureChange& c = {}) {
  const AccountEntry& a = *s.account(account_id);
  Int256 lag = a.has_limits ? price_lag_charge(s, a.limits, l.currency_id, c).credit : Int256();
  if (l.is_pair || a.limits.account_type == AccountType::MARGIN_) {
    CollateralValuation pool = value_collateral(s, account_id, l.currency_id, c);
    return {pool.worst, max(-pool.equity, 0) + lag};
  }
  AccountValuation w = value_account_with(s, account_id, l.currency_id, c, Offsets::ignored);
  return {w.worst, max(-w.equity, 0) + lag};
}

// The credit that a family's other accounts use, and its limit on this shard; zeros without a limit.
inline std::pair<Int256, Int256> family_credit(State& s, uint32_t account_id, const Listing& l) {
  Int256 used, limit = s.main_account(account_id).limits.credit_limit;
  if (limit)
    s.each_relative(account_id, [&](uint32_t other) {
      auto [worst, loss] = exposure_and_loss(s, other, l);
      used += worst + loss;
    });
  return {used, limit};
}

// Whether a change adds risk for which the family's other accounts leave no credit.
inline bool is_over_family_credit(State& s, uint32_t account_id, const Listing& l, const ExposureChange& c) {
  if (l.perpetual) return false;
  auto [used, limit] = family_credit(s, account_id, l);
  if (!used) return false;
  auto [worst, loss] = exposure_and_loss(s, account_id, l, c);
  if (used + worst + loss <= limit) return false;
  bool opens = c.qty > std::max<i128>(-worst_case_position(s, account_id, l, c.side), 0);
  return worst > exposure_and_loss(s, account_id, l).first || (opens && worst > Int256());
}

}  // namespace lockstep
