// R4.10: sharing an incoming order among the displayed orders of one price by size.
#pragma once

#include "book/self_trade.hpp"
#include "book/trade.hpp"

namespace lockstep {

// Executes each order's share of `qty`, in whole lots; says whether anything traded. What rounding
// leaves over is matched in time priority by the caller.
[[gnu::noinline]] inline bool share_level(State& s, Emitter& out, Order* incoming, const Level& level,
                                          int64_t qty) {
  bool must_fill = incoming->time_in_force == TimeInForce::FOK_ || incoming->is_whole() ||
                   incoming->terms().min_qty;
  std::vector<std::pair<Order*, i128>> sizes;
  i128 total = 0;
  for (Order* o = level.queue.head; o; o = o->next) {
    if (is_prevented(incoming, o)) continue;
    // Another execution could cancel this order, which would void the trial in time priority.
    if (must_fill && (o->linked_id() || o->flags & OrderFlag::REDUCE_ONLY_)) return false;
    total += sizes.emplace_back(o, o->meets_qty()).second;
  }
  if (qty >= total) return false;
  int64_t lot = s.at(incoming).instrument.lot_size, before = incoming->cum_qty;
  bool buying = incoming->is_buy();
  for (auto [o, size] : sizes) {
    int64_t part = static_cast<int64_t>(qty * size / total) / lot * lot;
    if (int64_t traded = std::min({part, o->meets_qty(), incoming->leaves_qty}))
      execute(s, out, buying ? incoming : o, buying ? o : incoming, o->price, traded, incoming->side);
  }
  return incoming->cum_qty > before;
}

}  // namespace lockstep
