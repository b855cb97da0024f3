// R18.7, R18.8: the fund's budget in a market, and the wait before deleveraging.
#pragma once

#include "perpetuals/insurance.hpp"

namespace lockstep::perp {

// The part of a pool's deficit that closed positions left, and that a budget has borne.
inline Int256 realised_deficit(const PoolWorth& w) { return max(-max(w.balance, w.equity), 0); }

// What the fund can pay in a market, including an amount that is `charged` but not paid yet.
[[gnu::noinline]] inline Int256 fund_cover(State& s, const Listing& l, const Int256& charged = {}) {
  Int256 means = fund_means(s, l);
  if (s.rules_version < kRules11) return means;
  const Perpetual& c = *l.perpetual;
  Int256 spent = s.now_ns() < c.backstop.spent_until_ns ? c.backstop.spent : Int256();
  bool is_shared = std::ranges::any_of(s.perpetuals.contracts, [&](auto& other) {
    return other.first != l.id() && other.second.wallet_id == c.wallet_id && !s.at(other.first).is_retired();
  });
  Int256 budget = c.terms.fund_budget ? Int256(c.terms.fund_budget) : floor_div(means + spent, is_shared ? 2u : 1u);
  return min(means, max(budget - spent, 0) + charged);
}

// Counts a loss against a market's budget.
inline void charge_budget(State& s, Backstop& b, const Int256& amount) {
  if (amount <= Int256()) return;
  if (s.now_ns() >= b.spent_until_ns) {
    b.spent = {};
    b.spent_until_ns = later(s.now_ns(), 86'400 * kSecondNs);
  }
  b.spent += amount;
}

[[gnu::noinline]] inline void wait_until(State& s, Backstop& b, uint64_t until_ns) {
  s.timers.erase({b.until_ns, TimerKind::BACKSTOP, b.instrument_id});
  if ((b.until_ns = until_ns)) s.timers.insert({until_ns, TimerKind::BACKSTOP, b.instrument_id});
}

// Whether the fund carries a pool's deficit, so that it waits for orders in the book.
inline bool carries(State& s, const Listing& l, const PoolWorth& w) {
  Backstop& b = l.perpetual->backstop;
  uint64_t wait_ns = l.perpetual->terms.backstop_ns;
  if (s.rules_version < kRules11 || !w.equity.negative() || !wait_ns) return false;
  Int256 carried = b.carried - w.equity;
  if (carried > fund_cover(s, l, realised_deficit(w))) {
    if (b.until_ns > s.now_ns()) wait_until(s, b, s.now_ns());  // those that wait are visited in the next round
    return false;
  }
  if (!b.until_ns) wait_until(s, b, std::max(later(s.now_ns(), wait_ns), b.back_ns));
  if (s.now_ns() >= b.until_ns) return false;
  b.carried = carried;
  return true;
}

// A carried pool has a position there, to which its largest loss may move back.
inline void keep_wait(Backstop& b) { b.carried = max(b.carried, 1); }

// A round is over. Where it left no deficit, the next one gets the whole time again.
inline void end_waits(State& s) {
  for (auto& [id, c] : s.perpetuals.contracts)
    if (c.backstop.until_ns && !c.backstop.carried) wait_until(s, c.backstop, 0);
}

// A failover has emptied the books.
inline void await_members(State& s, uint64_t back_ns) {
  if (s.rules_version < kRules11) return;
  for (auto& [id, c] : s.perpetuals.contracts) {
    c.backstop.back_ns = back_ns;
    if (c.backstop.until_ns && c.backstop.until_ns < back_ns) wait_until(s, c.backstop, back_ns);
  }
}

}  // namespace lockstep::perp
