// R1.2: a split or dividend that adjusts open limit orders and cancels the others.
#pragma once

#include "accounts/split.hpp"

namespace lockstep {

inline SplitInstrument as_split(const ApplyExDate& c) {
  return {c.instrument_id, c.num, c.den, c.request_id, c.operator_, c.reason};
}
[[gnu::cold]] inline Verdict judge(State& s, const ApplyExDate& c) {
  bool is_split = c.num != 1 || c.den != 1;
  Verdict v = refuse_listing(s, c.instrument_id);
  if (v.reason) return v;
  if (is_split ? c.dividend != 0 : c.dividend < 1 || c.dividend > kPriceMax)
    return refuse(R::INVALID_FIELD_, "dividend");
  if (is_split) return judge(s, as_split(c));
  return c.reason.empty() ? refuse(R::REASON_REQUIRED_) : v;
}
// The order's new price and open quantity; a price of 0 if it is canceled.
[[gnu::cold]] inline std::pair<int64_t, int64_t> adjusted(State& s, const ApplyExDate& c, const Order* o) {
  constexpr int not_adjusted =
      OrderFlag::ALL_OR_NONE_ | OrderFlag::DARK_BOOK_ | OrderFlag::QUOTE_ | OrderFlag::REDUCE_ONLY_;
  const Listing& l = *s.listing(c.instrument_id);
  i128 num = c.num, den = c.den, tick = l.instrument.tick_size, lot = l.instrument.lot_size;
  if (num < den || (num > den && l.instrument.price_offset) || o->ord_type != OrdType::LIMIT_ ||
      o->time_in_force == TimeInForce::AT_THE_CLOSE_ || (o->flags & not_adjusted) || o->has_terms() ||
      o->linked_id() || s.brackets.exits.contains(o->order_id))
    return {};
  i128 price = o->is_buy() ? std::max<i128>(o->price * den / num - c.dividend, 0) / tick * tick
                           : ceil_div(o->price * den, num * tick) * tick;
  price = on_tick_table(l.instrument, price, o->side);
  i128 qty = o->leaves_qty + o->leaves_qty * (num - den) / den / lot * lot;
  if (price < 1 || price > o->price || o->cum_qty + qty > l.qty_ceiling()) return {};
  return {static_cast<int64_t>(price), static_cast<int64_t>(qty)};
}
[[gnu::cold]] inline std::vector<Order*> ended_by(State& s, const ApplyExDate& c) {
  std::vector<Order*> orders = s.select(0, 0, c.instrument_id, 0);
  std::erase_if(orders, [&](const Order* o) { return adjusted(s, c, o).first != 0; });
  return orders;
}
[[gnu::cold]] inline void effect(State& s, Emitter& out, const ApplyExDate& c) {
  cancel_all(s, out, ended_by(s, c), CancelReason::CORPORATE_ACTION_);
  if (!c.dividend) split_holdings(s, out, as_split(c));
  Listing& l = *s.listing(c.instrument_id);
  std::vector<Order*> orders;
  for (BookSide* side : {&l.book.bids, &l.book.asks})
    for (auto& rung : side->rungs)
      for (const Queue* queue : {&rung.level->queue, &rung.level->dark})
        for (Order* o = queue->head; o; o = o->next) orders.push_back(o);
  // Bids first, so that the book never crosses; best price first, so that priority is kept.
  std::ranges::stable_sort(orders, {}, [](const Order* o) { return o->is_buy() ? -o->price : o->price; });
  for (Order* o : orders) {
    std::pair<int64_t, int64_t> terms = adjusted(s, c, o);
    if (!terms.first || terms == std::pair{o->price, o->leaves_qty}) continue;
    s.withdraw(o);
    s.amend(o, [&] {
      std::tie(o->price, o->leaves_qty) = terms;
      o->order_qty = o->cum_qty + o->leaves_qty;
    });
    o->last_ts_ns = s.now_ns();
    out.emit(Restated{CancelReason::CORPORATE_ACTION_, o->state()});
    s.rest(o);
  }
}

}  // namespace lockstep
