// The fast path of checks R8.11 to R8.13, which uses an account's headroom instead of valuing it.
//
// True means that the exact check would pass, and false means that it has to run. A new rule in `refuse_money` or
// `judge_margin` needs its bound here.
#pragma once

#include "risk/account_value/collateral.hpp"

namespace lockstep {

inline constexpr uint64_t kDayTradesAllowed = 3;
inline constexpr i128 kDayTraderEquity = i128{25'000} * 1'000'000'000'000'000'000;

inline bool has_used_day_trades(const AccountEntry& a) {
  uint64_t count = 0;
  for (auto& [day, n] : a.day_trades) count += n;
  return count >= kDayTradesAllowed;
}

// Derives an account's bounds from an exact valuation. It gets none if its margin depends on an exchange rate, or is
// neither a rate nor an option's. Coins that it only holds count as nothing.
[[gnu::noinline]] inline void renew_headroom(State& s, AccountEntry& a) {
  valued(s, a.row.account_id);
  s.stakes.revoke(a);
  if (!a.written.empty()) return;
  for (auto& [asset, flow] : a.flows)
    if (flow.outgoing || flow.incoming) return;
  a.headroom.bounds.clear();
  for (auto& [currency, dues] : a.dues) a.total(currency);
  for (auto& [currency, sums] : a.totals) {
    if (sums.unbounded) return;
    if (root_currency(s, currency) != currency) {
      if (sums.exposure || sums.equity || a.dues.contains(currency)) return;
      continue;
    }
    Bounds b{currency,
             sums.shorts != 0,
             0,
             saturated(sums.equity),
             saturated(sums.exposure),
             saturated(sums.fees),
             saturated(sums.gross),
             saturated(sums.buys + sums.buy_fees),
             std::max(margin_bp(a.limits, kInitial), a.highest_bp[kInitial]),
             std::max(margin_bp(a.limits, kMaintenance), a.highest_bp[kMaintenance])};
    if (auto dues = a.dues.find(currency); dues != a.dues.end()) {
      b.equity = saturated(sums.equity + dues->second.receivable - dues->second.payable);
      b.reserved += saturated(dues->second.payable);
    }
    b.equity -= sums.slack;
    if (auto own = a.own_totals.find(currency); own != a.own_totals.end())
      b.equity -= own->second.legs * Stakes::kLegRounding;
    b.equity -= Corridor::drift(b.gross);
    b.gross += Corridor::drift(b.gross);
    b.exposure += Corridor::drift(b.exposure);
    if (!b.fits()) return;
    a.headroom.bounds.push_back(b);
  }
  a.headroom.era = s.stakes.era();
}

// Whether an account with headroom has no debt or margin shortfall in any currency.
[[gnu::noinline]] inline bool is_solvent(State& s, AccountEntry& a) {
  bool is_margin = a.limits.account_type == AccountType::MARGIN_;
  for (auto& [currency, amount] : a.cash)
    if (amount.negative() && !(is_margin && a.headroom.in(currency))) return false;
  for (const Bounds& b : a.headroom.bounds)
    if ((saturated(s.balance(a.row.account_id, b.currency)) + b.equity) * kBasisPoints <
        (is_margin ? b.gross * b.maintenance_bp : 0))
      return false;
  return true;
}

// Whether headroom proves that a margin account meets its maintenance margin until `Stakes` reports it again.
inline bool is_clear_of_margin_call(State& s, AccountEntry& a) {
  if (s.stakes.has_headroom(a) && is_solvent(s, a)) return true;
  renew_headroom(s, a);
  return s.stakes.has_headroom(a) && is_solvent(s, a);
}

// An upper bound on the worst-case exposure of one line.
[[gnu::noinline]] inline Int256 exposure_of(const Listing& l, const Line& line) {
  Int256 sold = max(line.sell_value, at_mark(line.sell_qty, l.corridor.high, l));
  Int256 at_cost = l.underlying ? abs(line.cost) : Int256();  // an option's corridor includes having no mark
  return abs(value_at(l.corridor.high, l, line)) + at_cost + max(line.buy_value, sold);
}

// Whether headroom proves that an account can afford a change. The caller must exclude a cash account's short sale.
[[gnu::always_inline]] inline bool fits_headroom(State& s, AccountEntry& a, Listing& l, Line& line,
                                                 const ExposureChange& c) {
  if (!s.stakes.has_headroom(a)) return false;
  bool is_buy = c.side == Side::BUY_;
  const Bounds* b = s.stakes.bounds_for(a, l, line, is_buy);
  if (!b || is_in_margin_call(s, a.row.account_id, l.currency_id)) return false;
  const AccountLimits& limits = a.limits;
  i128 more = Stakes::order_bound(l, is_buy, static_cast<int64_t>(c.qty), c.value);
  i128 cash = saturated(s.balance(a.row.account_id, l.currency_id)), equity = cash + b->equity;
  i128 ordered = b->ordered + more, worst = b->exposure + ordered;
  i128 fees = ordered >> 3;  // no fee exceeds 10 %
  if (!l.has_plain_bounds) [[unlikely]] {
    auto charge = Stakes::charge_of(a, l, is_buy, static_cast<int64_t>(c.qty), c.value);
    if (std::max(charge.margin, charge.fees) >= kBoundMax) return false;
    equity -= charge.margin;
    fees += charge.fees;
  }
  if (equity < 0 || ordered >= kBoundMax) return false;
  if (limits.credit_limit && limits.credit_limit < static_cast<u128>(worst)) return false;
  if (limits.account_type == AccountType::MARGIN_) {
    if ((equity - b->fees - fees) * kBasisPoints < worst * b->initial_bp) return false;
  } else if (limits.account_type && is_buy && (b->has_shorts || b->reserved + ordered + fees > cash)) {
    return false;
  }
  i128 allowed = equity * limits.concentration_bp;
  if (limits.concentration_bp && worst * kBasisPoints > allowed &&
      times(exposure_of(l, line) + more, kBasisPoints) > allowed)
    return false;
  if (limits.flags & AccountFlag::PATTERN_DAY_TRADER_ && equity < kDayTraderEquity && has_used_day_trades(a))
    return false;
  bool is_only_currency = a.headroom.bounds.size() == 1 && a.cash.size() == 1 && cash;
  return is_only_currency || !limits.account_type || is_solvent(s, a);
}

}  // namespace lockstep
