// Held orders (R16.10): waiting stops that reserve funds for orders at another venue.
//
// An obligation named hold:ORDER_ID:TEXT holds the stop. If the stop ends first, the account is frozen until the
// obligation ends too.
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

// The account's open order that an obligation of this name holds, if any.
inline Order* held_order(const State& s, uint32_t account_id, std::string_view name) {
  uint64_t id = held_order_id(name);
  Order* o = id ? s.orders.find(id) : nullptr;
  return o && o->leaves_qty && o->account_id == account_id ? o : nullptr;
}

// Whether `test` is true for the order of any of an account's holds. It gets null for an order that has ended.
template <class Test>
[[gnu::noinline]] bool any_hold(const State& s, const AccountEntry& a, Test test) {
  auto at = a.obligations.lower_bound({std::string(kHoldPrefix), ""});
  for (; at != a.obligations.end() && at->first.first.starts_with(kHoldPrefix); ++at)
    if (held_order_id(at->first.first) && test(held_order(s, a.row.account_id, at->first.first))) return true;
  return false;
}

// Whether an obligation holds the order.
[[gnu::always_inline]] inline bool is_held(const State& s, const Order* o) {
  return s.obligation_count && any_hold(s, *s.account(o->account_id), [o](const Order* held) { return held == o; });
}

// Whether a held order has ended, so that nothing is reserved for the order it stood for.
[[gnu::always_inline]] inline bool is_frozen(const State& s, uint32_t account_id) {
  return s.obligation_count && any_hold(s, *s.account(account_id), [](const Order* held) { return !held; });
}

// Whether any account has a hold in an instrument, or may have because its order has ended.
inline bool has_holds_in(const State& s, uint32_t instrument_id) {
  for (auto& a : s.accounts)
    if (any_hold(s, *a, [=](const Order* held) { return !held || held->instrument_id == instrument_id; })) return true;
  return false;
}

// The reject reason for a frozen account: that of an account of its type without funds.
inline Reason frozen_reason(const AccountLimits& limits, int side) {
  if (limits.account_type == AccountType::CASH_)
    return side == Side::BUY_ ? R::INSUFFICIENT_CASH_ : R::INSUFFICIENT_POSITION_;
  return limits.account_type ? R::INSUFFICIENT_MARGIN_ : R::CREDIT_LIMIT_EXCEEDED_;
}

}  // namespace lockstep
