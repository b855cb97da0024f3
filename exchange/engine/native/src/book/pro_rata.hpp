// R4.10: sharing an incoming order among the displayed orders of one price by size.
#pragma once

#include "book/self_trade.hpp"
#include "book/trade.hpp"

namespace lockstep {

// An order is about to rest. If it improves its side's price, it is the top order.
[[gnu::noinline]] inline void note_top_order(Listing& l, const Order* o) {
  const MatchingRules& rules = l.matching.rules;
  TopOrder& top = l.top(o->side);
  if (!rules.top_order) return;
  if (top.order_id == o->order_id) top = {};
  if (l.phase != Phase::CONTINUOUS_ || o->time_in_force == TimeInForce::AT_THE_CLOSE_ || o->is_dark()) return;
  int64_t best = l.book.side(o->side).best_price();
  if (best && (o->is_buy() ? o->price <= best : o->price >= best)) return;
  int64_t shown = o->display_qty() ? std::min(o->display_qty(), o->leaves_qty) : o->leaves_qty;
  int64_t allowance = rules.top_max_qty ? std::min(shown, rules.top_max_qty) : shown;
  top = shown >= rules.top_min_qty ? TopOrder{o->order_id, allowance} : TopOrder{};
}

using Shares = std::vector<std::pair<Order*, int64_t>>;

// Shares out `qty` among orders that display `total`: first to the top order, then to the lead
// market maker in time priority, then to all by size.
inline void share_out(Listing& l, Shares& shares, int64_t qty, i128 total) {
  const MatchingRules& rules = l.matching.rules;
  int64_t lot = l.instrument.lot_size;
  auto give = [&](int64_t& part, int64_t more) {
    part += more;
    qty -= more;
    total -= more;
    return more;
  };
  if (l.has_matching_rules) {
    for (auto& [o, part] : shares)
      if (TopOrder& top = l.top(o->side); top.order_id == o->order_id)
        top.allowance -= give(part, std::min({qty, o->meets_qty(), top.allowance}) / lot * lot);
    int64_t lead_qty = static_cast<int64_t>(i128{qty} * rules.lead_bp / kBasisPoints) / lot * lot;
    for (auto& [o, part] : shares)
      if (o->member_id == rules.lead_member_id) lead_qty -= give(part, std::min(lead_qty, o->meets_qty() - part));
  }
  if (qty >= total) return;  // all are filled, in time priority
  for (auto& [o, part] : shares) {
    int64_t more = static_cast<int64_t>(i128{qty} * (o->meets_qty() - part) / total) / lot * lot;
    if (more >= rules.min_allocation_qty) part += more;
  }
}

// Executes each order's share of `qty`, in whole lots; says whether anything traded. What rounding
// leaves over is matched in time priority by the caller.
[[gnu::noinline]] inline bool share_level(State& s, Emitter& out, Order* incoming, const Level& level, int64_t qty) {
  bool must_fill = incoming->time_in_force == TimeInForce::FOK_ || incoming->is_whole() || incoming->terms().min_qty;
  bool may_vanish = false;  // by another execution, which would void the trial in time priority
  Shares shares;
  i128 total = 0;
  for (Order* o = level.queue.head; o; o = o->next) {
    if (is_prevented(incoming, o)) continue;
    may_vanish |= o->linked_id() || o->flags & OrderFlag::REDUCE_ONLY_;
    shares.emplace_back(o, 0);
    total += o->meets_qty();
  }
  share_out(s.at(incoming), shares, static_cast<int64_t>(std::min<i128>(qty, total)), total);
  if (qty >= total || (must_fill && may_vanish)) return false;
  int64_t before = incoming->cum_qty;
  bool buying = incoming->is_buy();
  for (auto [o, part] : shares)
    if (int64_t traded = std::min({part, o->meets_qty(), incoming->leaves_qty}))
      execute(s, out, buying ? incoming : o, buying ? o : incoming, o->price, traded, incoming->side);
  return incoming->cum_qty > before;
}

}  // namespace lockstep
