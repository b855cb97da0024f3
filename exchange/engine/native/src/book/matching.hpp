// R4.1, R4.2, R4.5: continuous matching.
#pragma once

#include "book/availability.hpp"
#include "control/bands.hpp"
#include "control/breaker.hpp"
#include "book/trade.hpp"

namespace lockstep {

[[gnu::noinline]] inline void match_reached(State& s, Emitter& out, Listing& l, Order* incoming) {
  if (incoming->is_whole() && executable_qty(s, l, incoming) < incoming->leaves_qty) return;
  BookSide& opposite = l.book.opposite(incoming->side);
  int64_t bound = bound_of(l, incoming), lowest = 0;
  Approach approach = approach_of(s, l, incoming->side, bound);
  while (incoming->leaves_qty && opposite.is_reached(bound)) {
    Order* resting = opposite.next_resting(incoming->leaves_qty, approach);
    if (!resting || !is_in_reach(incoming->side, bound, resting->price)) break;
    if (is_prevented(incoming, resting)) {
      prevent_self_trade(s, out, incoming, resting);
      continue;
    }
    int64_t price = approach.price_of(resting);
    if (interrupts(s, out, l, price)) break;
    int64_t qty = std::min(incoming->leaves_qty, resting->meets_qty());
    bool buying = incoming->is_buy();
    execute(s, out, buying ? incoming : resting, buying ? resting : incoming, price, qty,
            incoming->side);
    lowest = lowest ? std::min(lowest, price) : price;
  }
  if (lowest) watch_decline(s, out, l, lowest);
}
// Trades a live incoming order that is not in the book until it is done or does not cross.
[[gnu::always_inline]]
inline void match(State& s, Emitter& out, Listing& l, Order* incoming) {
  if (l.phase != Phase::CONTINUOUS_ || incoming->time_in_force == TimeInForce::AT_THE_CLOSE_)
    return;
  if (l.book.opposite(incoming->side).is_reached(incoming->limit()))
    match_reached(s, out, l, incoming);
}

}  // namespace lockstep
