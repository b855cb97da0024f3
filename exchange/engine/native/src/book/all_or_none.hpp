// R4.8: resting all-or-none orders are tried again.
#pragma once

#include "book/matching.hpp"
#include "orders/stale_orders.hpp"

namespace lockstep {

inline constexpr int kMetAgainMax = 100;  // everybody waits for these attempts

inline bool retry_all_or_none(State& s, Emitter& out, Listing& l) {
  if (l.whole_bids.empty() && l.whole_asks.empty()) return false;
  if (l.is_guarded) drop_crossing_orders(s, out, l);
  auto& within = s.chosen;
  within.clear();
  if (!l.whole_bids.empty() && !l.book.asks.rungs.empty()) {
    int64_t reach = l.book.asks.rungs.back().level->price;
    for (auto it = l.whole_bids.lower_bound({reach, 0, nullptr}); it != l.whole_bids.end(); ++it)
      within.push_back({it->order_id, it->order});
  }
  if (!l.whole_asks.empty() && !l.book.bids.rungs.empty()) {
    int64_t reach = l.book.bids.rungs.back().level->price;
    for (auto it = l.whole_asks.begin(); it != l.whole_asks.end() && it->price <= reach; ++it)
      within.push_back({it->order_id, it->order});
  }
  std::sort(within.begin(), within.end());
  bool executed = false;
  for (auto [id, o] : within) {
    if (!o->is_resting || o->is_parked || executable_qty(s, l, o, kMetAgainMax) < o->leaves_qty) continue;
    s.withdraw(o);
    match(s, out, l, o);
    if (o->leaves_qty) {
      if (l.phase == Phase::CONTINUOUS_) throw Invariant("all_or_none_is_whole order_id=" + std::to_string(id));
      s.rest(o);
    }
    executed = true;
  }
  return executed;
}

}  // namespace lockstep
