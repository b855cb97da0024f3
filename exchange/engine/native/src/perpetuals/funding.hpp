// R18.3: fix the funding rate, and book the payments.
#pragma once

#include "perpetuals/insurance.hpp"

namespace lockstep::perp {

inline int64_t within(i128 value, int64_t bound) {
  return static_cast<int64_t>(std::clamp<i128>(value, -bound, bound));
}

// The rate that follows from the interval's premiums so far.
inline int64_t funding_rate(const Contract& c, uint32_t rules_version) {
  i128 premium = static_cast<i128>(c.premium_sum.low()) / std::max<uint64_t>(c.premium_ns, 1);
  if (rules_version >= kRules11) premium = premium * c.terms.funding_interval_ns / c.terms.premium_period_ns;
  return within(premium + within(c.terms.interest_rate - premium, c.terms.interest_clamp), c.terms.funding_cap);
}

// Sets the timer to the next multiple of the interval.
inline void schedule_funding(State& s, Contract& c) {
  s.timers.erase({c.next_funding_ns, TimerKind::FUNDING, c.terms.instrument_id});
  c.next_funding_ns = later(s.now_ns(), c.terms.funding_interval_ns - s.now_ns() % c.terms.funding_interval_ns);
  s.timers.insert({c.next_funding_ns, TimerKind::FUNDING, c.terms.instrument_id});
}

// If funding is due and the index is current, makes every position owe its payment.
[[gnu::noinline]] inline void fix_funding(State& s, Emitter& out, Listing& l) {
  Contract& c = *l.perpetual;
  if (c.next_funding_ns > s.now_ns() || !l.supplied.until_ts_ns) return;
  int64_t rate = c.last_funding_rate = funding_rate(c, s.rules_version);
  out.emit(FundingFixed{l.id(), c.next_funding_ns, rate, c.mark, c.open_interest});
  c.funding_index += signed_by(rate > 0 ? 1 : -1, at_rate(size_of(l, c.mark), static_cast<uint32_t>(std::abs(rate))));
  c.premium_sum = {};
  c.premium_ns = 0;
  schedule_funding(s, c);
  if (!rate || !c.open_interest) return;
  c.paying_from = 1;
  request_slice(s);
}

// Books what a position owes or is owed. This must precede any change of its quantity.
[[gnu::noinline]] inline void book_funding(State& s, Emitter& out, PositionEntry& p) {
  Int256 amount = funding_due(p);
  p.funding_index = contract_of(p).funding_index;
  if (!amount) return;
  s.perpetuals.add(p.pool(), amount);
  renew_side_warning(s, p.pool());
  report_payment(out, *p.listing, p.account_id, amount, PaymentCause::FUNDING_);
}

// Books one slice of payments; returns whether there were any to look at.
inline bool book_some_funding(State& s, Emitter& out) {
  for (auto& [id, c] : s.perpetuals.contracts) {
    if (!c.paying_from) continue;
    auto next = c.holders.lower_bound(c.paying_from);
    for (uint32_t n = 0; n < kSlicePayments && next != c.holders.end(); ++n, ++next)
      each_position(s, *next, id, [&](PositionEntry& p) {
        if (p.qty()) book_funding(s, out, p);
      });
    c.paying_from = next == c.holders.end() ? 0 : *next;
    return true;
  }
  return false;
}

}  // namespace lockstep::perp
