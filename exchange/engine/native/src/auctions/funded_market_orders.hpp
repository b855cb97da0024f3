// R6.2, R6.4: the price at a call's end, with market orders as far as their funds go.
#pragma once

#include "auctions/calls.hpp"
#include "orders/further_reach.hpp"

namespace lockstep {

// The market orders that count at the price, but whose own protection price is nearer.
inline std::vector<Order*> short_of(const Listing& l, int64_t price, PriceRange further) {
  std::vector<Order*> found;
  auto add = [&](const BookSide& side) {
    for (Order* o = side.market.head; o; o = o->next)
      if (!is_in_reach(o->side, o->cap_price(), price)) found.push_back(o);
  };
  if (price && price <= further.high) add(l.book.bids);
  if (price && price >= further.low) add(l.book.asks);
  return found;
}

// A collar that was set for the account also holds in an auction, except for stops.
inline bool fits_collar(const State& s, const Listing& l, const Order* o, int64_t price) {
  const AccountLimits* limits = limits_of(s, o->account_id);
  if (!limits || !limits->collar_bp || is_market_stop(o)) return true;
  return l.collar_reference() &&
         is_in_reach(o->side, collar_limit(o->side, l.collar_reference(), limits->collar_bp), price);
}

// The order keeps its place among the market orders.
[[gnu::cold]] inline void set_reach(State& s, Listing& l, Order* o, OrderProtection to) {
  BookSide& side = l.book.side(o->side);
  side.gather_market(o, -i128{o->leaves_qty});
  s.amend(o, [&] { s.extras_of(o).set_reach(to); });
  side.gather_market(o, o->leaves_qty);
}

// Lets market orders reach a price, and notes their former reach; says whether all could.
[[gnu::cold]] inline bool extend_to(State& s, Listing& l, int64_t price, PriceRange further,
                                    std::vector<std::pair<Order*, OrderProtection>>& extended) {
  FurtherReach funds(s, l, price);
  bool is_complete = true;
  for (Order* o : short_of(l, price, further)) {
    if (fits_collar(s, l, o, price) && funds.is_funded(o)) {
      OrderProtection former{o->extras().worst_price, o->cap_price()};
      extended.emplace_back(o, former);
      set_reach(s, l, o, {std::max(former.worst, price), price});
    } else {
      is_complete = false;
    }
  }
  return is_complete;
}

// The uncross, and whether it may execute. If so, its market orders now reach its price.
[[gnu::cold]] inline std::pair<Uncross, bool> price_call(State& s, Listing& l, bool is_final) {
  Uncross found = uncross_within(s, l, kNoReach);
  if (s.rules_version < kRules12 || l.perpetual) return {found, true};
  PriceRange further = market_reach(s, l, found, is_final);
  std::vector<std::pair<Order*, OrderProtection>> extended;
  if (further != kNoReach) {
    found = uncross_within(s, l, further);
    if (!extend_to(s, l, found.price, further, extended)) found = uncross_within(s, l, kNoReach);
    for (const BookSide* side : {&l.book.asks, &l.book.bids}) {
      if (found.volume) break;
      extend_to(s, l, best_call_limit(*side), further, extended);  // the funds may reach the best opposite limit
      found = uncross_within(s, l, kNoReach);
    }
  }
  bool has_collar = !is_final && (!extended.empty() || has_moving_band(l));
  bool is_allowed = !found.price || !has_collar || call_collar(s, l).holds(found.price);
  if (!is_allowed || !found.volume) {
    std::ranges::reverse(extended);
    for (auto [o, former] : extended) set_reach(s, l, o, former);
  }
  return {found, is_allowed};
}

// Cancels short sales that lack margin at this price; says whether there were any.
// Market orders, and limits more than a width below, were checked at a lower price. The last in the queue go first.
[[gnu::cold]] inline bool cancel_unfunded_sales(State& s, Emitter& out, Listing& l, int64_t price) {
  int64_t mark = l.valuation_price();
  if (s.rules_version < kRules12 || l.perpetual || price <= mark) return false;
  std::vector<Order*> sales;
  auto add = [&](const Queue& queue) {
    for (Order* o = queue.head; o; o = o->next)
      if (s.margin_accounts.contains(o->account_id)) sales.push_back(o);
  };
  add(l.book.asks.market);
  for (size_t at = l.book.asks.rungs.size(); at-- > 0;) {
    const Level& level = *l.book.asks.rungs[at].level;
    if (price - std::max(level.price, mark) <= l.protection_width(mark)) break;
    add(level.queue);
    add(level.dark);
  }
  std::ranges::reverse(sales);
  auto lacks_margin = [&](uint32_t owner) {
    AssumeMark supposed(s, l, price);
    return value_collateral(s, owner, l.currency_id).spare(s.account(owner)->limits).negative();
  };
  bool has_canceled = false;
  for (Order* o : sales) {
    if (!o->is_resting) continue;
    if (is_exit_order(s, o->account_id, {l.id(), o->side, 0, {}}, o->leaves_qty) || !lacks_margin(o->account_id))
      continue;
    cancel(s, out, o, CancelReason::UNFUNDED_);
    has_canceled = true;
  }
  return has_canceled;
}

}  // namespace lockstep
