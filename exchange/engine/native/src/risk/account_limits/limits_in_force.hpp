// An account's effective limits: its own, inherited from its main account (R8.14), and divided among shards (R8.15).
#pragma once

#include "risk/edition.hpp"
#include "risk/order_checks/price_protection.hpp"

namespace lockstep {

// Converts a quantity limit to base units of an instrument. A displayed limit counts millionths of a displayed unit.
inline i128 base_limit(int64_t limit, bool is_displayed, const Listing& l) {
  if (!is_displayed) return limit;
  i128 scaled = limit;
  for (int n = 0; n < l.instrument.qty_decimals; ++n) scaled *= 10;
  return scaled / 1'000'000;
}
[[gnu::always_inline]] inline i128 order_qty_limit(const AccountLimits& limits, const Listing& l) {
  return base_limit(limits.max_order_qty, limits.flags & AccountFlag::DISPLAY_ORDER_QTY_, l);
}
inline bool is_order_too_large(const AccountLimits& limits, const Listing& l, int64_t qty) {
  return limits.max_order_qty && qty > order_qty_limit(limits, l);
}

// An account's `max_position` in base units of an instrument, adjusted for its splits.
inline i128 position_limit(const AccountEntry& a, const Listing& l) {
  if (auto found = a.position_limits.find(l.id()); found != a.position_limits.end()) [[unlikely]]
    return found->second;
  return base_limit(a.limits.max_position, a.limits.flags & AccountFlag::DISPLAY_POSITION_, l);
}

// One shard's share of a limit. It is at least 1, because 0 means no limit.
template <class T>
T shard_share(const State& s, T limit) {
  return limit && s.shard_count > 1 ? std::max<T>(limit / s.shard_count, 1) : limit;
}

// A sub-account's limits, tightened by its main account's. Position limits, and order quantities in different units,
// are checked separately (sub_account_limits.hpp).
inline AccountLimits within_main(AccountLimits own, const AccountLimits& main) {
  auto tighter = [](auto one, auto other) { return one && other ? std::min(one, other) : std::max(one, other); };
  int other_unit = (own.flags ^ main.flags) & AccountFlag::DISPLAY_ORDER_QTY_;
  if (!(own.max_order_qty && other_unit)) {
    own.flags = static_cast<decltype(own.flags)>(own.flags ^ other_unit);
    own.max_order_qty = tighter(own.max_order_qty, main.max_order_qty);
  }
  own.credit_limit = tighter(own.credit_limit, main.credit_limit);
  own.max_order_notional = tighter(own.max_order_notional, main.max_order_notional);
  own.collar_bp = static_cast<decltype(own.collar_bp)>(tighter(collar_bp(own), collar_bp(main)));
  own.concentration_bp = tighter(own.concentration_bp, main.concentration_bp);
  own.adv_bp = tighter(own.adv_bp, main.adv_bp);
  return own;
}

// Computes one account's limits in force, and the flags that the pre-trade checks cache.
[[gnu::noinline]] inline void derive_account(State& s, AccountEntry& a) {
  AccountEntry& main = s.main_account(a.row.account_id);
  a.limits = a.row.parent_id ? within_main(a.stated, main.stated) : a.stated;
  a.limits.credit_limit = shard_share(s, a.limits.credit_limit);
  a.has_limits = a.row.parent_id || a.row.reduce_only || a.has_stated();
  a.has_owner_checks |= a.row.reduce_only || !main.sub_accounts.empty();
  a.is_disabled = a.row.standing == Standing::DISABLED_ || main.row.standing == Standing::DISABLED_;
  a.rate_bucket = main.row.independent ? &main.bucket : &s.member(a.row.member_id)->bucket;
  if (a.row.reduce_only || main.row.reduce_only)
    s.reduce_only_accounts.insert(a.row.account_id);
  else
    s.reduce_only_accounts.erase(a.row.account_id);
  s.stakes.forget(a);
}

// Updates the limits in force of an account and its sub-accounts.
inline void derive_limits(State& s, uint32_t account_id) {
  for (uint32_t id : s.covered_by(account_id)) derive_account(s, *s.account(id));
}

// Computes this shard's part of a member's order rate and burst.
inline void derive_rates(const State& s, MemberEntry& m) {
  m.limits = m.stated;
  m.limits.order_rate = shard_share(s, m.stated.order_rate);
  m.limits.order_burst = shard_share(s, m.stated.order_burst);
}

// Updates all limits in force after the shards, the edition or the rules version have changed.
[[gnu::cold]] inline void derive_all_limits(State& s) {
  uint32_t count = 0;
  if (has_edition(s, kDividingEditions)) s.records.each(kShardMap, "", 0, [&](const StoredRecord&) { ++count; });
  s.shard_count = std::max(count, 1u);
  for (auto& a : s.accounts) derive_account(s, *a);
  for (auto& m : s.members) derive_rates(s, *m);
}

// Stores an account's stated limits, and derives the limits in force.
inline void put_account_limits(State& s, const AccountLimits& limits) {
  s.account(limits.account_id)->stated = limits;
  derive_limits(s, limits.account_id);
  s.may_sweep |= limits.account_type == AccountType::MARGIN_;
  if (limits.account_type == AccountType::MARGIN_)
    s.margin_accounts.insert(limits.account_id);
  else
    s.margin_accounts.erase(limits.account_id);
}

}  // namespace lockstep
