// R20.7: a broker's commission counts from the trade, although clearing debits it at the close.
#pragma once

#include "control/instrument_fields.hpp"
#include "control/timers.hpp"
#include "emitter.hpp"
#include "risk/margin_requirements/position_margin.hpp"

namespace lockstep {

// A record of `clearing.commission`; exchange/model/money/commissions.py has the units.
struct CommissionTerms {
  uint64_t broker_account_id, rate, minimum, is_per_order, midnight_ns;

  // The next midnight, after which an order pays its minimum again.
  uint64_t day_end_ns(uint64_t now_ns) const {
    uint64_t since_midnight = (now_ns % kDayNs + kDayNs - midnight_ns % kDayNs) % kDayNs;
    return later(now_ns, kDayNs - since_midnight);
  }
};

// What an account pays its member, if anything.
[[gnu::noinline]] inline std::optional<CommissionTerms> commission_terms(const State& s, uint32_t account_id) {
  uint32_t member_id = s.account(account_id)->row.member_id;
  if (!s.member(member_id)->may_charge || s.rules_version < kRules12) return {};
  auto record = s.records.find(kCommissions, std::to_string(member_id));
  if (!record) return {};
  std::string_view rest = record->value;
  auto next_number = [&] {
    std::string_view word = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(word.size() + 1, rest.size()));
    return number_in(word);
  };
  CommissionTerms terms{next_number(), next_number(), next_number(), next_number(), next_number()};
  return terms.broker_account_id == account_id ? std::nullopt : std::optional(terms);
}

// The most that a number of orders pay on their total value, in whole minor units.
[[gnu::noinline]] inline Int256 commission_on(const CommissionTerms& terms, const Listing& l, const Int256& value,
                                              int64_t orders) {
  Int256 amount = ceil_div(times(value, terms.rate), kCommissionRateScale);
  if (orders) {
    Int256 minimum = l.fixed_fee(0, 0, terms.minimum);
    amount = max(amount, minimum) + Int256(orders - 1) * minimum;
  }
  return l.minor_unit ? times(ceil_div(amount, l.minor_unit), l.minor_unit) : amount;
}

// What the open buys of an account would pay. A sale pays from its proceeds.
[[gnu::noinline]] inline Int256 commission_reserve(State& s, uint32_t account_id, uint32_t currency,
                                                   const ExposureChange& c = {}) {
  std::optional<CommissionTerms> terms = commission_terms(s, account_id);
  if (!terms) return {};
  if (c.instrument_id) s.line(account_id, c.instrument_id);
  Int256 total;
  for (const Line* line : s.account(account_id)->lines()) {
    bool is_changed = line->instrument_id == c.instrument_id;
    if (!is_changed && !line->buy_qty) continue;
    const Listing& l = s.at(line->instrument_id);
    if (l.currency_id != currency || l.is_future()) continue;
    Int256 value = is_changed ? line->buy_value + c.value : line->buy_value;
    total += commission_on(*terms, l, min(value, Int256(kNotionalMax)), line->buy_orders + (is_changed ? c.orders : 0));
  }
  return total;
}

// Adds a signed amount to an account's accrued commissions, which stay a payable.
[[gnu::noinline]] inline void change_accrued(State& s, Emitter& out, const Obligation& change) {
  const AccountEntry& a = *s.account(change.account_id);
  auto owed = a.obligations.find({std::string(kAccruedCommission), std::string(change.currency)});
  Int256 total = owed == a.obligations.end() ? change.amount : owed->second + change.amount;
  ObligationChanged event{{change.account_id, max(min(total, 0), -Int256(kNotionalMax)), change.currency},
                          kAccruedCommission};
  s.put_obligation(event);
  out.emit(event);
}

// Adds the commission of one side of a trade to what its account owes.
[[gnu::noinline]] inline void accrue_commission(State& s, Emitter& out, const TradeRecord& r, const Order* o) {
  std::optional<CommissionTerms> terms = commission_terms(s, o->account_id);
  if (!terms) return;
  const Listing& l = s.at(r.instrument_id);
  Int256 value = min(l.traded_value(r.price, r.qty), Int256(kNotionalMax));
  bool has_accrued =
      s.account(o->account_id)->obligations.contains({std::string(kAccruedCommission), std::string(r.currency)});
  auto paid = s.paid_minimum.find(o->order_id);
  bool has_paid = has_accrued && paid != s.paid_minimum.end() && s.now_ns() < paid->second;
  bool pays_minimum = !(terms->is_per_order && has_paid);
  if (terms->is_per_order && o->leaves_qty) s.paid_minimum[o->order_id] = terms->day_end_ns(s.now_ns());
  if (Int256 amount = commission_on(*terms, l, value, pays_minimum))
    change_accrued(s, out, {o->account_id, -amount, r.currency});
}

}  // namespace lockstep
