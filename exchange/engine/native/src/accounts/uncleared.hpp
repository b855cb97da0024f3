// R12.4: the proceeds of a trade stay in the account until clearing has set their hold.
#pragma once

#include "control/admin.hpp"

namespace lockstep {

// Refuses a withdrawal that may need what the trades ahead of clearing have brought.
[[gnu::noinline]] inline Verdict refuse_uncleared(State& s, uint32_t account_id, uint32_t asset, const Int256& amount) {
  auto record = s.records.find(kClearingProgress, kHeldThrough);
  if (!record || s.rules_version < kRules11) return permit();
  uint64_t last = s.head.last_trade_id, held_through = std::min(number_in(record->value), last);
  if (last - held_through > std::min<uint64_t>(s.trades.size(), kUnclearedMax))
    return refuse(R::INSUFFICIENT_BALANCE_, "clearing is too far behind to hold unsettled proceeds; try again when it has caught up");
  Int256 kept = s.withdrawal_hold(account_id, asset);
  s.trades.newest([&](const TradeRecord& r) {
    if (r.trade_id <= held_through) return true;
    const Listing& l = s.at(r.instrument_id);
    if (r.sell_account_id == account_id && !r.is_future && r.currency == s.currencies[asset])
      kept += product(i128{r.price} * r.qty, r.scale);
    if (r.buy_account_id == account_id && l.is_pair && l.base_id == asset) kept += product(r.qty, l.base_scale);
    return false;
  });
  if (amount + kept <= s.balance(account_id, asset)) return permit();
  return refuse(R::INSUFFICIENT_BALANCE_, "clearing has yet to see the account's last trades; try again when it has caught up");
}

}  // namespace lockstep
