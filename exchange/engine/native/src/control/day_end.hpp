// R2, R6.6, R10.1: the end of the trading day.
#pragma once

#include "risk/prices/settlement_price.hpp"
#include "retirement/retire.hpp"

namespace lockstep {

inline std::vector<Order*> day_orders(State& s, const std::vector<Listing*>& scope) {
  return s.of_instruments(scope, [](const Order* o) {
    int tif = o->time_in_force;
    return tif == TimeInForce::DAY_ || tif == TimeInForce::AT_THE_OPENING_ || tif == TimeInForce::AT_THE_CLOSE_;
  });
}
// `spares`: DAY orders that opt in to extended hours stay.
inline void expire_day_orders(State& s, Emitter& out, const std::vector<Listing*>& scope, bool spares = false) {
  auto orders = day_orders(s, scope);
  auto goes_on = [](Order* o) {
    return o->terms().more_flags & OrderFlag::EXTENDED_HOURS_ && o->time_in_force == TimeInForce::DAY_;
  };
  if (spares) std::erase_if(orders, goes_on);
  Exodus exodus(s, orders);
  constexpr size_t kNear = 8, kFar = 16;  // how far ahead memory is fetched
  for (size_t at = 0; at < orders.size(); ++at) {
    if (at + kFar < orders.size()) {
      prefetch_whole(orders[at + kFar]);
      const Order* near = orders[at + kNear];
      prefetch(near->name + 1);
      near->next.prefetch(1);
      near->prev_open.prefetch(1);
    }
    expire(s, out, orders[at], CancelReason::END_OF_DAY_);
  }
}
// Begins an instrument's next day, from its closing price.
inline void roll_over(State& s, Emitter& out, Listing& l) {
  int64_t tick = l.instrument.tick_size;
  int64_t price = close_valuation_day(s, out, l) / tick * tick;
  if (price && price != l.instrument.reference_price && !l.is_retired()) {
    l.instrument.reference_price = price;
    out.emit(InstrumentChanged{0, l.instrument});
  }
  l.session.auction_close = 0;
  l.session.levels_tripped = 0;
  l.session.has_traded = l.session.is_barred = false;
  l.session.late.clear();
  s.note_halt(l);
  s.follow_band_soon(l);
  s.calls_touched.insert(l.id());
}
inline void end_trading_day(State& s, Emitter& out, uint64_t ended_ns) {
  expire_day_orders(s, out, s.all_listings());
  for (auto& l : s.listings) roll_over(s, out, *l);
  settle_variation(s, out);
  begin_trading_day(s, ended_ns);
  out.emit(TradingDayChanged{s.head.trading_day});
}

}  // namespace lockstep
