// The margin of one position and its open orders, before any offset (R16.2, R16.3).
//
// Most instruments need the account's margin rates on their value. Options, and instruments with margin terms, have
// their own margin instead.
#pragma once

#include "accounts/account.hpp"
#include "risk/prices/marks.hpp"

namespace lockstep {

inline constexpr u128 kMarginAmountMax = u128{kCashScale} * 1'000'000'000'000;

inline constexpr int64_t kBasisPoints = 10'000;

// The value of an order for which no price is available: more cash units than anybody has.
inline const Int256 kUnknownValue = Int256(i128{1} << 80) * Int256(i128{1} << 80);

// The kind of margin: initial covers positions and open orders, maintenance only positions.
enum MarginLevel { kInitial, kMaintenance };

// The value of a signed quantity at a price, in cash units.
inline Int256 at_mark(i128 qty, int64_t mark, const Listing& l) {
  return times(product(qty, static_cast<uint64_t>(mark)), l.scale64);
}

inline Int256 ceil_div(const Int256& value, u128 d) { return -floor_div(-value, d); }

// `bp` basis points of an amount. It is rounded up, so a requirement is never too low.
inline Int256 bp_rounded_up(const Int256& value, int64_t bp) {
  return ceil_div(times(value, static_cast<uint64_t>(bp)), static_cast<u128>(kBasisPoints));
}

// The house add-on: what an account's limits add to every margin rate.
inline int64_t add_on_bp(const AccountLimits& l, MarginLevel level) {
  if (!(l.flags & AccountFlag::HOUSE_ADD_ON_)) return 0;
  return level == kInitial ? l.initial_margin_bp : l.maintenance_margin_bp;
}

// An account's margin rate, for instruments without their own terms.
inline int64_t margin_bp(const AccountLimits& l, MarginLevel level) {
  int64_t own = level == kInitial ? l.initial_margin_bp : l.maintenance_margin_bp;
  int64_t usual = level == kInitial ? 5'000 : 2'500;
  if (l.flags & AccountFlag::HOUSE_ADD_ON_) return usual + own;
  return own ? own : usual;
}

// The lowest margin rate of an account in instruments with their own terms.
inline int64_t floor_bp(const AccountLimits& l, MarginLevel level) {
  return std::max(l.maintenance_margin_bp, level == kInitial ? l.initial_margin_bp : 0);
}

inline bool has_requirement(const MarginTerms& t) { return t.initial_bp || t.initial_amount; }
inline int64_t rate_bp(const MarginTerms& t, MarginLevel level) {
  return level == kInitial ? t.initial_bp : t.maintenance_bp;
}
inline int64_t option_bp(const MarginTerms& t) { return t.option_bp ? t.option_bp : kOptionBp; }
inline int64_t option_floor_bp(const MarginTerms& t) { return t.option_floor_bp ? t.option_floor_bp : kOptionFloorBp; }

// Whether an instrument's margin is so thin that orders must also cover their loss against the mark.
inline bool counts_slippage(const Listing& l) { return l.has_own_margin && (l.underlying || l.is_future()); }

// An account's position and open orders in one instrument, as the input of margin formulas. `value` is the signed
// position at the mark. `spot` is set only for an option.
struct MarginLeg {
  const Listing* listing;
  i128 position, buy_qty, sell_qty;
  int64_t mark, spot;
  Int256 value, buy_value, sell_value;

  // The lowest and highest position that a level of margin must cover.
  i128 low(MarginLevel level = kInitial) const { return level == kInitial ? position - sell_qty : position; }
  i128 high(MarginLevel level = kInitial) const { return level == kInitial ? position + buy_qty : position; }
  Int256 at_mark(i128 qty) const { return lockstep::at_mark(qty, mark, *listing); }
  // The value of a quantity at any price, in cash units.
  Int256 at_price(i128 qty, i128 price) const { return product(price, listing->scale64) * Int256(qty); }

  // The long exposure if open buys worth `buys` execute. Orders that only close are left out. Orders that reverse a
  // position count in full, because closing it may lose what the rest of them needs.
  Int256 long_case(const Int256& buys) const {
    if (position >= 0) return value + buys;
    return high() > 0 ? buys : Int256();
  }
  // The value of the open sells, which execute at the mark if that is higher.
  Int256 sold() const { return max(sell_value, at_mark(sell_qty)); }
  Int256 short_case(const Int256& sells) const {
    if (position <= 0) return sells - value;
    return low() < 0 ? sells : Int256();
  }
  // The worst-case exposure: the larger of the long and the short case.
  Int256 worst_case(const Int256& sells) const { return max(max(long_case(buy_value), short_case(sells)), 0); }
  Int256 worst_case() const { return worst_case(sold()); }
};

// The margin of an unhedged position in anything but an option (R16.2).
inline Int256 outright_margin(const AccountLimits& limits, const Listing& l, MarginLevel level, const Int256& value,
                              const Int256& qty) {
  const MarginTerms& t = l.margin;
  if (!has_requirement(t)) return bp_rounded_up(value, margin_bp(limits, level));
  Int256 amount(level == kInitial ? t.initial_amount : t.maintenance_amount);
  Int256 own =
      bp_rounded_up(value, rate_bp(t, level)) + ceil_div(amount * qty, power_of_ten(l.instrument.qty_decimals));
  if (limits.flags & AccountFlag::HOUSE_ADD_ON_) return own + bp_rounded_up(value, add_on_bp(limits, level));
  return max(own, bp_rounded_up(value, floor_bp(limits, level)));
}

// The outright margin as one rate, for an instrument without amounts per unit. Rounding adds at most 2 cash units.
inline int64_t outright_bp(const AccountLimits& limits, const Listing& l, MarginLevel level) {
  if (!has_requirement(l.margin)) return margin_bp(limits, level);
  return std::max(rate_bp(l.margin, level) + add_on_bp(limits, level), floor_bp(limits, level));
}

// `bp` basis points of a price, rounded down. It avoids a 128-bit division.
inline i128 part_of_price(int64_t price, int64_t bp) {
  return i128{price / kBasisPoints} * bp + price % kBasisPoints * bp / kBasisPoints;
}

// The margin of an uncovered short option beyond its premium, in its price units.
inline i128 naked_option_margin(const AccountLimits& limits, const Listing& option, int64_t spot, MarginLevel level) {
  const MarginTerms& t = option.underlying->margin;
  int64_t strike = option.strike(), more = add_on_bp(limits, level);
  if (spot <= 0) spot = strike;
  int64_t out_of_the_money = std::max<int64_t>(option.is_call_option() ? strike - spot : spot - strike, 0);
  return std::max(part_of_price(spot, option_bp(t) + more) - out_of_the_money,
                  part_of_price(option.is_call_option() ? spot : strike, option_floor_bp(t) + more));
}
inline i128 naked_option_margin(const AccountLimits& limits, const MarginLeg& leg, MarginLevel level) {
  return naked_option_margin(limits, *leg.listing, leg.spot, level);
}

// What open buys would lose against the mark. Buys that only close count nothing, except beyond the closing range of a
// written option.
inline Int256 buy_slippage(const MarginLeg& leg) {
  if (leg.high() > 0) return leg.mark ? max(leg.buy_value - leg.at_mark(leg.buy_qty), 0) : Int256();
  if (!leg.listing->underlying || !(leg.buy_qty || leg.buy_value)) return {};
  return max(leg.buy_value - leg.at_price(leg.buy_qty, i128{leg.mark} + closing_range(*leg.listing, leg.mark)), 0);
}

// What open sells that go short would lose against the mark.
inline Int256 sell_slippage(const MarginLeg& leg) {
  return leg.low() < 0 ? max(leg.at_mark(leg.sell_qty) - leg.sell_value, 0) : Int256();
}

// The initial margin of a leg that is no option: that of its worse side, plus slippage.
inline Int256 linear_initial_margin(const AccountLimits& limits, const MarginLeg& leg) {
  const Listing& l = *leg.listing;
  Int256 buys = leg.buy_value, slippage;
  if (l.is_future()) {
    buys = max(buys, leg.at_mark(leg.buy_qty));
    slippage = buy_slippage(leg) + sell_slippage(leg);
  }
  i128 long_qty = leg.high() > 0 ? std::max(leg.high(), leg.buy_qty) : 0;
  i128 short_qty = leg.low() < 0 ? std::max(-leg.low(), leg.sell_qty) : 0;
  return slippage + max(outright_margin(limits, l, kInitial, max(leg.long_case(buys), 0), long_qty),
                        outright_margin(limits, l, kInitial, max(leg.short_case(leg.sold()), 0), short_qty));
}

// The margin of a leg in an option, or in an instrument with margin terms.
inline Int256 own_margin(const AccountLimits& limits, const MarginLeg& leg, MarginLevel level) {
  Int256 margin;
  if (leg.listing->underlying) {
    margin = max(leg.value, 0);
    if (leg.low(level) < 0) margin += leg.at_price(-leg.low(level), naked_option_margin(limits, leg, level));
    if (level == kMaintenance) return margin;
    margin += sell_slippage(leg) + (leg.high() > 0 ? leg.buy_value : buy_slippage(leg));
  } else if (level == kMaintenance) {
    return outright_margin(limits, *leg.listing, level, abs(leg.value), abs(Int256(leg.position)));
  } else {
    margin = linear_initial_margin(limits, leg);
  }
  return leg.worst_case() >= kUnknownValue ? margin + kUnknownValue : margin;
}

// The margin of a leg before offsets, by its instrument's terms or the account's rates.
inline Int256 margin_of(const AccountLimits& limits, const MarginLeg& leg, MarginLevel level) {
  if (leg.listing->has_own_margin) return own_margin(limits, leg, level);
  return bp_rounded_up(level == kInitial ? leg.worst_case() : abs(leg.value), margin_bp(limits, level));
}

// The cash that secures a cash account's short puts: their strikes, less the buys that close them.
inline Int256 secured_cash(const MarginLeg& leg) {
  if (!leg.listing->is_put_option() || leg.low() >= 0) return {};
  auto at_strike = [&](i128 qty) { return at_mark(qty, leg.listing->strike(), *leg.listing); };
  Int256 closing = leg.high() <= 0 ? min(leg.buy_value, at_strike(-leg.position)) : Int256();
  return at_strike(-leg.low()) - min(closing, at_strike(leg.buy_qty));
}

}  // namespace lockstep
