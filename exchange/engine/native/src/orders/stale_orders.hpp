// R18.4, R19.4: without a trustworthy price, no resting order opens a leveraged position.
//
// Orders are canceled only when they are about to trade, so a short outage empties no book.
#pragma once

#include "book/availability.hpp"
#include "risk/valuation.hpp"

namespace lockstep {

// How much an account can trade on a side without opening a position; it can be negative.
inline i128 closable(State& s, uint32_t account_id, const Listing& l, int side) {
  return side == Side::BUY_ ? -held_qty(s, account_id, l) : held_qty(s, account_id, l);
}

// Cancels those that an incoming order of this side and limit (0 = none) could meet.
[[gnu::noinline]] inline void drop_opening_orders(State& s, Emitter& out, Listing& l, int side, int64_t limit) {
  if (l.perpetual ? l.supplied.until_ts_ns || s.rules_version < kRules11 : !l.guard.valuation.is_stale) return;
  BookSide& opposite = l.book.opposite(side);
  std::vector<Order*> met;
  auto meet = [&](const Queue& queue) {
    for (Order* o = queue.head; o; o = o->next)
      if (l.perpetual || s.margin_accounts.contains(o->account_id)) met.push_back(o);
  };
  meet(opposite.market);
  for (size_t i = opposite.rungs.size(); i-- > 0 && is_in_reach(side, limit, opposite.rungs[i].level->price);) {
    meet(opposite.rungs[i].level->queue);
    meet(opposite.rungs[i].level->dark);
  }
  std::map<uint32_t, i128> rooms;
  for (Order* o : met) {
    i128& room = rooms.try_emplace(o->account_id, closable(s, o->account_id, l, o->side)).first->second;
    if (o->leaves_qty <= room || o->flags & OrderFlag::REDUCE_ONLY_)
      room -= o->leaves_qty;
    else
      cancel(s, out, o, CancelReason::STALE_PRICE_);
  }
}

// The same before an uncross.
inline void drop_crossing_orders(State& s, Emitter& out, Listing& l) {
  for (BookSide* side : {&l.book.bids, &l.book.asks})
    if (size_t levels = side->rungs.size(); levels || side->market.head)
      drop_opening_orders(s, out, l, side->side, side->market.head ? 0 : side->rungs[levels - 1].level->price);
}

}  // namespace lockstep
