// R18.5: what a margin pool is worth, and what its positions and open orders need.
#pragma once

#include "risk/account_value/valuation.hpp"

namespace lockstep::perp {

// The quotient rounded down, for a positive divisor of any size.
[[gnu::noinline]] inline Int256 quotient(const Int256& value, const Int256& divisor) {
  Int256 rest = abs(value), found;
  auto width = [](const Int256& n) {
    int word = 3;
    while (word && !n.w[word]) --word;
    return 64 * word + static_cast<int>(std::bit_width(n.w[word]));
  };
  if (width(divisor) <= 64) return floor_div(value, divisor.low());
  // Dividing by the divisor's leading bits, rounded up, never overshoots and gains 61 bits a round.
  int shift = width(divisor) - 63;
  auto shifted = [shift](const Int256& n) {
    Int256 high;
    for (int to = 0, from = shift / 64; from < 4; ++to, ++from)
      high.w[to] = static_cast<uint64_t>((u128{from < 3 ? n.w[from + 1] : 0} << 64 | n.w[from]) >> shift % 64);
    return high;
  };
  for (u128 leading = shifted(divisor).low() + 1; rest >= divisor;) {
    Int256 part = max(floor_div(shifted(rest), leading), 1);
    found += part;
    rest -= part * divisor;
  }
  return !value.negative() ? found : rest ? -found - 1 : -found;
}

inline int sign_of(int side) { return side == Side::BUY_ ? 1 : -1; }
inline Int256 signed_by(int sign, const Int256& amount) { return sign > 0 ? amount : -amount; }
inline int64_t as_price(const Int256& n) { return static_cast<int64_t>(max(min(n, kPriceMax), 1).w[0]); }
inline Int256 at_rate(const Int256& amount, uint32_t rate) { return floor_div(times(amount, rate), kWholeRate); }

// Each tier's rate applies to its part of the value.
inline Int256 maintenance_of(const PerpetualTerms& terms, const Int256& value) {
  Int256 total;
  MarginTier below;
  for (const MarginTier& tier : terms.tiers) {
    if (value <= Int256(below.notional_cap)) break;
    total += times(value - below.notional_cap, tier.maintenance_rate - below.maintenance_rate);
    below = tier;
  }
  return ceil_div(total, kWholeRate);
}

// An account's settings, or defaults that `spare` holds and that are not kept yet.
inline PositionEntry& position_or(State& s, uint32_t account_id, Listing& l, uint8_t side, PositionEntry& spare) {
  auto& positions = s.perpetuals.of(account_id).positions;
  if (auto found = positions.find(position_key(l.id(), side)); found != positions.end()) return found->second;
  spare = {{account_id, l.id(), l.perpetual->wallet_id, l.perpetual->terms.default_leverage, MarginMode::CROSS_},
           &l,
           &s.line(account_id, l.id())};
  spare.side = side;
  return spare;
}
// The two sides of a hedge are always kept together.
inline PositionEntry& kept_position(State& s, uint32_t account_id, Listing& l, uint8_t side) {
  PositionEntry spare;
  if (PositionEntry& found = position_or(s, account_id, l, side, spare); &found != &spare) return found;
  auto& positions = s.perpetuals.of(account_id).positions;
  PositionEntry& p = positions[position_key(l.id(), side)] = spare;
  if (side) {
    spare.side = side_holding(side == PositionSide::SHORT_);
    spare.other = &p;
    p.other = &(positions[position_key(l.id(), spare.side)] = spare);
  }
  return p;
}

// The side of the position that an order works on, in the account's present position mode.
inline uint8_t side_for(const State& s, uint32_t account_id, int side, int flags) {
  return s.account(account_id)->row.hedge_mode ? position_side_of(side, flags) : 0;
}
inline PositionEntry& kept_position(State& s, const Order* o) {
  return kept_position(s, o->account_id, s.at(o), side_for(s, o->account_id, o->side, o->flags));
}
// The position that holds an account's long or short quantities.
inline PositionEntry& position_holding(State& s, uint32_t account_id, Listing& l, bool is_long) {
  return kept_position(s, account_id, l, s.account(account_id)->row.hedge_mode ? side_holding(is_long) : 0);
}
// Visits an account's one position in a perpetual, or its long and its short, if they are kept.
inline void each_position(State& s, uint32_t account_id, uint32_t instrument_id, auto&& visit) {
  auto& positions = s.perpetuals.of(account_id).positions;
  for (auto at = positions.lower_bound(position_key(instrument_id, 0));
       at != positions.end() && at->second.instrument_id == instrument_id; ++at)
    visit(at->second);
}
// The open orders that work on a position.
inline std::vector<Order*> orders_for(State& s, const PositionEntry& p) {
  std::vector<Order*> orders = s.select(0, p.account_id, p.instrument_id, 0);
  if (p.side) std::erase_if(orders, [&](const Order* o) { return o->terms().position_side != p.side; });
  return orders;
}

inline Perpetual& contract_of(const PositionEntry& p) { return *p.listing->perpetual; }
inline Int256 size_of(const Listing& l, i128 qty) { return product(qty, l.scale64); }
inline Int256 marked_value(const PositionEntry& p) {
  return times(size_of(*p.listing, p.qty()), static_cast<uint64_t>(contract_of(p).mark));
}
inline Int256 unrealised_of(const PositionEntry& p) { return marked_value(p) - p.cost(); }
inline Int256 maintenance_of(const PositionEntry& p) {
  return maintenance_of(contract_of(p).terms, abs(marked_value(p)));
}
inline Int256 initial_for(const PerpetualPosition& p, const Int256& value) { return ceil_div(abs(value), p.leverage); }
// Funding that is fixed but not booked; positive = the account receives it.
inline Int256 funding_due(const PositionEntry& p) {
  Int256 per_unit = p.funding_index - contract_of(p).funding_index;
  return per_unit ? per_unit * p.qty() : per_unit;
}

// A pool at the marks. `funding_owed` is not in `equity`.
struct PoolWorth {
  Int256 balance, equity, gross, initial, maintenance, funding_owed;
  bool is_stale = false;
  Int256 doubt;  // the value and the maintenance margin of the positions whose index is stale

  // With less surplus than this, the owner is warned.
  Int256 cushion() const { return floor_div(max(initial - maintenance, 0), 4); }
  Int256 surplus() const { return equity - maintenance; }
  // How far from its mark a position can close if the pool may lose `amount` in all.
  Int256 distance(const Int256& amount, int64_t mark) const {
    Int256 most;
    most.w[2] = 1ull << 62;
    return quotient(max(-most, min(amount, most)) * mark, gross);
  }
};

[[gnu::noinline]] inline PoolWorth worth_of(State& s, const PoolId& pool) {
  PoolWorth w;
  w.equity = w.balance = s.perpetuals.balance(pool);
  for (auto& [id, p] : s.perpetuals.of(pool.account_id).positions) {
    if (p.pool() != pool || !p.qty()) continue;
    Int256 value = marked_value(p);
    w.equity += value - p.cost();
    w.gross += abs(value);
    w.initial += initial_for(p, value);
    w.maintenance += maintenance_of(contract_of(p).terms, abs(value));
    w.funding_owed += max(-funding_due(p), 0);
    if (p.listing->supplied.until_ts_ns) continue;
    w.is_stale = true;
    w.doubt += abs(value) + maintenance_of(p);
  }
  return w;
}

// The highest fee of one order.
[[gnu::noinline]] inline Int256 fee_for(const State& s, const PositionEntry& p, int64_t price, int64_t qty) {
  const FeeSchedule* f = schedule_of(s, p.instrument_id, s.account(p.account_id)->row.member_id);
  if (!f) return {};
  Int256 fee = fee_of(size_of(*p.listing, i128{price} * qty), worst_fee_ppm(f));
  return p.listing->has_fixed_fees ? fee + worst_fixed_fee(*f, *p.listing, qty, 1) : fee;
}

// A position with the resting orders of one side, counted in that side's direction. Reduce-only
// orders add to `cost`, the fees and open losses, but not to `qty` and `value`.
struct SideOrders {
  i128 qty;
  Int256 value, cost{};
  Int256 worst() const { return qty > 0 ? max(value, 0) : Int256(); }
};
struct Sides {
  SideOrders buys, sells;
  SideOrders& of(int sign) { return sign > 0 ? buys : sells; }
  Int256 worst() const { return max(buys.worst(), sells.worst()); }
};

[[gnu::noinline]] inline Sides orders_of(const State& s, const PositionEntry& p, uint64_t without = 0) {
  Int256 value = marked_value(p);
  Sides sides{{p.qty(), value}, {-p.qty(), -value}};
  int64_t mark = contract_of(p).mark;
  for (uint64_t id : p.order_ids) {
    const Order* o = s.orders.find(id);
    if (!o || !o->is_resting || id == without) continue;
    int sign = sign_of(o->side);
    int64_t price = o->price ? o->price : mark, through = std::max<int64_t>(sign * (o->limit() - mark), 0);
    SideOrders& side = sides.of(sign);
    side.cost += size_of(*p.listing, i128{through} * o->leaves_qty) + fee_for(s, p, price, o->leaves_qty);
    if (o->flags & OrderFlag::REDUCE_ONLY_) continue;
    side.qty += o->leaves_qty;
    side.value += size_of(*p.listing, i128{price} * o->leaves_qty);
  }
  return sides;
}

// What resting orders and unbooked funding ask of a pool, beyond its positions.
struct Commitments {
  Int256 cost, initial{}, maintenance{};
};

// An isolated position pays for the orders that close it; the wallet for all that can open.
[[gnu::noinline]] inline Commitments commitments_of(State& s, const PoolId& pool, const PoolWorth& w,
                                                    uint64_t without = 0) {
  Commitments c{w.funding_owed};
  for (auto& [id, p] : s.perpetuals.of(pool.account_id).positions) {
    if ((pool != p.pool() && pool != p.wallet()) || !(p.line->buy_qty || p.line->sell_qty)) continue;
    Sides sides = orders_of(s, p, without);
    for (int sign : {1, -1})
      if (pool.instrument_id ? sign * p.qty() < 0 : sides.of(sign).qty > 0 || !p.is_isolated())
        c.cost += sides.of(sign).cost;
    if (pool.instrument_id) continue;
    c.initial += initial_for(p, sides.worst()) - initial_for(p, marked_value(p));
    c.maintenance += maintenance_of(contract_of(p).terms, sides.worst()) - maintenance_of(p);
  }
  return c;
}

// Equity beyond initial margin and commitments; it can be negative.
inline Int256 available(State& s, const PoolId& pool, uint64_t without = 0) {
  PoolWorth w = worth_of(s, pool);
  Commitments c = commitments_of(s, pool, w, without);
  return w.equity - w.initial - c.cost - c.initial;
}

}  // namespace lockstep::perp
