// R6.2: the uncross price of an auction, from aggregated orders.
//
// Candidates are the limits in the book. The price maximises the executable volume; of those, it
// minimises the absolute surplus; of those it is the highest if all have buy surplus, the lowest if
// all have sell surplus, else the one closest to the reference price, the higher of two. Where only
// market orders meet it is the reference price, but never worse than a limit that is left over.
// Market orders count inside the static band only, and a price outside becomes the last tick inside,
// if as much executes there (R7.1).
#pragma once

#include "declarations.hpp"

namespace lockstep {

struct Quote {
  int64_t price;
  i128 qty;
};
using Quotes = std::vector<Quote>;

struct Candidate {
  int64_t price;
  i128 demand, supply;
  i128 volume() const { return std::min(demand, supply); }
  i128 surplus() const { return demand - supply; }
  i128 distance() const { return surplus() < 0 ? -surplus() : surplus(); }
};

// Walks the limits of a side, best first.
template <class F>
void each_quote(const BookSide& side, F&& f) {
  for (size_t i = side.rungs.size(); i-- > 0;) {
    Level* l = side.rungs[i].level;
    if (l->auction_qty && !f(l->price, l->auction_qty)) return;
  }
}

// Levels that can matter: up to the first beyond the best opposite limit, and further only while
// market orders of the other side are not filled.
inline Quotes reach(const BookSide& side, bool has_opposite, int64_t best_opposite, i128 own, i128 opposite) {
  Quotes taken;
  i128 filled = own;
  bool is_beyond = false, buying = side.side == Side::BUY_;
  each_quote(side, [&](int64_t price, i128 qty) {
    if (is_beyond && filled >= opposite) return false;
    taken.push_back({price, qty});
    filled += qty;
    is_beyond = !has_opposite || (buying ? price < best_opposite : price > best_opposite);
    return true;
  });
  return taken;
}

inline i128 sum_to(const BookSide& side, int64_t limit) {
  i128 total = 0;
  bool buying = side.side == Side::BUY_;
  each_quote(side, [&](int64_t price, i128 qty) {
    if (buying ? price < limit : price > limit) return false;
    total += qty;
    return true;
  });
  return total;
}

// Within `further`, market orders count whatever their own protection prices.
inline Uncross find_uncross(const BookSide& bids, const BookSide& asks, int64_t reference, const Instrument& i,
                            const Band& band, uint32_t rules_version, PriceRange further) {
  int64_t tick = i.tick_size;
  if (reference) reference = static_cast<int64_t>(on_tick_table(i, band.nearest(reference, tick), Side::BUY_));
  auto market = [&](const BookSide& side, int64_t price) {
    bool is_beyond = side.side == Side::BUY_ ? price > band.reference : price < band.reference;
    if (is_beyond && !band.holds(price)) return i128{0};
    bool all_count = side.side == Side::BUY_ ? price <= further.high : price >= further.low;
    return all_count ? side.market_qty : side.market_within(price);
  };
  int64_t best_bid = 0, best_ask = 0;
  each_quote(bids, [&](int64_t p, i128) {
    best_bid = p;
    return false;
  });
  each_quote(asks, [&](int64_t p, i128) {
    best_ask = p;
    return false;
  });
  // Market orders that count at a side's best limit count at all its others. Before version 11 this
  // engine alone ignored the band here, which a replay of its logs must repeat.
  auto at_every_limit = [&](const BookSide& side, int64_t best_limit) {
    return rules_version >= kRules11 ? market(side, best_limit) : side.unbounded_qty();
  };
  Quotes buys = reach(bids, best_ask != 0, best_ask, at_every_limit(bids, best_bid), asks.market_qty);
  Quotes sells = reach(asks, best_bid != 0, best_bid, at_every_limit(asks, best_ask), bids.market_qty);
  std::vector<Candidate> found;
  i128 demand = 0, supply = 0;
  for (auto& q : buys) demand += q.qty;
  size_t b = buys.size(), a = 0;  // buys stand best (highest) first: walked from the back
  while (b > 0 || a < sells.size()) {
    bool has_buy = b > 0, has_sell = a < sells.size();
    int64_t price = !has_sell  ? buys[b - 1].price
                    : !has_buy ? sells[a].price
                               : std::min(buys[b - 1].price, sells[a].price);
    if (has_sell && sells[a].price == price) supply += sells[a++].qty;
    found.push_back({price, market(bids, price) + demand, market(asks, price) + supply});
    if (has_buy && buys[b - 1].price == price) demand -= buys[--b].qty;
  }
  i128 volume = 0;
  for (auto& c : found) volume = std::max(volume, c.volume());
  // The reference price, on a tick and moved to where no limit crosses it.
  int64_t on_tick = reference / tick * tick, between = std::max(on_tick, best_bid);
  if (best_ask) between = std::min(between, best_ask);
  i128 buy = market(bids, between), sell = market(asks, between);
  bool is_crossed = best_bid && best_ask && best_bid >= best_ask;
  Candidate best{};
  if (on_tick && !is_crossed && volume <= std::min(buy, sell) && buy > 0 && sell > 0) {
    best = {between, buy + sum_to(bids, between), sell + sum_to(asks, between)};
  } else if (volume) {
    std::erase_if(found, [&](const Candidate& c) { return c.volume() != volume; });
    i128 least = found[0].distance();
    for (auto& c : found) least = std::min(least, c.distance());
    std::erase_if(found, [&](const Candidate& c) { return c.distance() != least; });
    bool all_buy = true, all_sell = true;
    for (auto& c : found) {
      all_buy &= c.surplus() > 0;
      all_sell &= c.surplus() < 0;
    }
    best = found[0];  // prices rise
    if (all_buy) {
      best = found.back();
    } else if (!all_sell) {
      auto away = [&](const Candidate& c) {
        i128 d = static_cast<i128>(c.price) - reference;
        return d < 0 ? -d : d;
      };
      for (auto& c : found)
        if (away(c) <= away(best)) best = c;
    }
  } else {
    return {};
  }
  auto at = [&](int64_t price) {
    return Candidate{price, market(bids, price) + sum_to(bids, price), market(asks, price) + sum_to(asks, price)};
  };
  if (rules_version >= kRules9 && on_tick) {
    // The reference price wins wherever it executes as much without a surplus.
    Candidate even = at(on_tick);
    // From version 10 on also further in the direction of the surplus, whose side would pay it.
    bool is_pushed = best.surplus() > 0 ? even.surplus() > 0 && even.price > best.price
                                        : best.surplus() < 0 && even.surplus() < 0 && even.price < best.price;
    if (even.volume() >= best.volume() && (!even.surplus() || (is_pushed && rules_version >= kRules10))) best = even;
  }
  int64_t end = band.nearest(best.price, tick);
  i128 on_table = on_tick_table(i, end, end < best.price ? Side::BUY_ : Side::SELL_);
  Candidate inside = at(on_table <= kPriceMax && band.holds(on_table) ? static_cast<int64_t>(on_table) : end);
  if (inside.volume() >= best.volume()) best = inside;
  int side = !best.surplus() ? 0 : best.surplus() > 0 ? int(Side::BUY_) : int(Side::SELL_);
  return {best.price, static_cast<u128>(best.volume()), static_cast<uint8_t>(side), static_cast<u128>(best.distance())};
}

}  // namespace lockstep
