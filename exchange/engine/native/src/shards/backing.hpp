// R15.3: the funds that go with a position and its orders to another shard.
#pragma once

#include "accounts/withdrawable.hpp"
#include "perpetuals/pools.hpp"

namespace lockstep {

// In proportion to initial margin, so that both shards are as far from a call as before.
inline Int256 share_of_spare(State& s, const AccountLimits& limits, uint32_t asset, const Int256& margin) {
  Int256 spare = link_of(s, asset) ? free_cash(s, limits.account_id, asset) : free_margin(s, limits, asset);
  Int256 moved = max(value_in_root(s, margin, asset), 1),
         kept = max(value_collateral(s, limits.account_id, asset).initial(limits), 0);
  return bp_rounded_up(spare, static_cast<int64_t>(perp::quotient(times(moved, kBasisPoints), moved + kept).w[0]));
}

// What leaves a balance now that they are gone; negative where a margin loan goes with them.
// Spare funds raise their equity to at most their value, or twice that for a short position.
[[gnu::cold]] inline Int256 backing(State& s, uint32_t account_id, uint32_t asset, const AccountValuation& before,
                                    bool is_long) {
  const AccountLimits* limits = limits_of(s, account_id);
  if (!limits || !limits->account_type) return {};
  AccountValuation after = value_account(s, account_id, asset);
  if (limits->account_type == AccountType::CASH_)
    return max(min(before.reserved() + before.owed - after.reserved() - after.owed, before.cash), Int256());
  Int256 rated = before.worst - before.own.worst - (after.worst - after.own.worst);
  Int256 margin = bp_rounded_up(rated, margin_bp(*limits, kInitial)) + before.own.initial - after.own.initial;
  Int256 needed = margin + before.fees - after.fees - (before.equity - after.equity);
  if (s.rules_version < kRules11 || margin <= Int256()) return needed;
  s.add_cash(account_id, asset, -needed);
  Int256 spare = share_of_spare(s, *limits, asset, margin);
  s.add_cash(account_id, asset, needed);
  return needed + max(min(spare, times(before.worst - after.worst, is_long ? 1u : 2u) - margin), 0);
}

}  // namespace lockstep
