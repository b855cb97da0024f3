// R16.10: a waiting stop that stands in for an order at another venue.
#pragma once

#include "declarations.hpp"

namespace lockstep {

inline constexpr std::string_view kHoldPrefix = "hold:";
inline constexpr size_t kHoldDigitsMax = 18;
inline constexpr const char* kFrozenDetail = "the account is frozen until its order at another venue is booked";

// The order id in an obligation's name of the form hold:ID:TEXT, else 0.
inline uint64_t held_order_id(std::string_view name) {
  if (!name.starts_with(kHoldPrefix)) return 0;
  name.remove_prefix(kHoldPrefix.size());
  size_t end = name.find_first_not_of("0123456789");
  if (end > kHoldDigitsMax || name[end] != ':') return 0;
  uint64_t id = 0;
  for (char digit : name.substr(0, end)) id = id * 10 + static_cast<uint64_t>(digit - '0');
  return id;
}

// The account's open order that a name holds, if any.
inline Order* held_order(const State& s, uint32_t account_id, std::string_view name) {
  uint64_t id = held_order_id(name);
  Order* o = id ? s.orders.find(id) : nullptr;
  return o && o->leaves_qty && o->account_id == account_id ? o : nullptr;
}

// Whether `test` is true of the order of any hold. It gets null for an order that is gone.
template <class Test>
[[gnu::noinline]] bool any_hold(const State& s, const AccountEntry& a, Test test) {
  auto at = a.obligations.lower_bound({std::string(kHoldPrefix), ""});
  for (; at != a.obligations.end() && at->first.first.starts_with(kHoldPrefix); ++at)
    if (held_order_id(at->first.first) && test(held_order(s, a.row.account_id, at->first.first))) return true;
  return false;
}

[[gnu::always_inline]] inline bool is_held(const State& s, const Order* o) {
  return s.obligation_count && any_hold(s, *s.account(o->account_id), [o](const Order* held) { return held == o; });
}

// Whether a held order is gone, so that nothing counts the order that it stood for.
[[gnu::always_inline]] inline bool is_frozen(const State& s, uint32_t account_id) {
  return s.obligation_count && any_hold(s, *s.account(account_id), [](const Order* held) { return !held; });
}

// Whether a hold is in the instrument, or may be because its order is gone.
inline bool has_holds_in(const State& s, uint32_t instrument_id) {
  for (auto& a : s.accounts)
    if (any_hold(s, *a, [=](const Order* held) { return !held || held->instrument_id == instrument_id; })) return true;
  return false;
}

// A frozen account is rejected as one without funds.
inline Reason frozen_reason(const AccountLimits& limits, int side) {
  if (limits.account_type == AccountType::CASH_)
    return side == Side::BUY_ ? R::INSUFFICIENT_CASH_ : R::INSUFFICIENT_POSITION_;
  return limits.account_type ? R::INSUFFICIENT_MARGIN_ : R::CREDIT_LIMIT_EXCEEDED_;
}

}  // namespace lockstep
