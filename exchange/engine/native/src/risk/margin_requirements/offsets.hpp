// Margin offsets (R16.3): what covered options, spreads and straddles save in a risk group. The reference engine's
// offsets.py describes the matching.
//
// A weight is an amount of the underlying in 1e-9 of a share, so that contract sizes compare.
#pragma once

#include <functional>
#include <span>

#include "risk/margin_requirements/portfolio_margin.hpp"

namespace lockstep {

// Looks up an account's position and open orders in an instrument.
using LegOf = std::function<MarginLeg(const Listing&)>;

// The id of the underlying or spread group root that names an instrument's risk group.
inline uint32_t risk_group_of(const Listing& l) {
  const Listing& root = l.underlying ? *l.underlying : l;
  return root.margin.spread_group_id ? root.margin.spread_group_id : root.id();
}

// How much of the underlying one base unit stands for, in 1e-9 of a share; rounded up.
inline u128 underlying_weight(const Listing& l) {
  const OptionState& split = l.option_state;
  u128 weight = static_cast<uint64_t>(l.instrument.contract_multiplier) * power_of_ten(9 - l.instrument.qty_decimals);
  if (split.split_num == split.split_den) return weight;
  return (weight * split.split_num + split.split_den - 1) / split.split_den;
}

// How much of a share one base unit of an option delivers, in 1e-9 of a share.
inline u128 delivery_weight(const Listing& option, const Listing& of) {
  if (&of == option.underlying) return underlying_weight(option);
  return static_cast<u128>(std::ranges::find(option.extras, &of, &Extra::share)->qty) * underlying_weight(of);
}

// An option's underlying, and the further shares that it delivers.
[[gnu::cold]] inline std::vector<const Listing*> delivered_by(const Listing& option) {
  std::vector<const Listing*> found;
  if (option.underlying) found.push_back(option.underlying);
  for (const Extra& one : option.extras) found.push_back(one.share);
  return found;
}

inline int64_t within_position_max(i128 qty, int64_t least = -kPositionMax) {
  return static_cast<int64_t>(std::clamp<i128>(qty, least, kPositionMax));
}

// An account's leg in one option series, with the quantities that no offset has matched yet.
struct OptionSeries {
  const MarginLeg* leg;
  int64_t short_qty, long_qty;
  int64_t strike;  // negated for a put, so that a lower value is always further in the money
  int64_t unfilled;  // the part of `short_qty` that is open sales, which have earned no premium yet

  // The part of `short_qty` that is a position.
  int64_t held() const { return std::max<int64_t>(short_qty - unfilled, 0); }
  // Takes a quantity off `short_qty`, positions first; returns how much of it is a position.
  int64_t match(int64_t qty) {
    int64_t of_position = std::min(qty, held());
    short_qty -= qty;
    return of_position;
  }

  const Listing& option() const { return *leg->listing; }
  uint64_t expiry() const { return option().instrument.expiry_ts_ns; }
  // A key that is equal for options that can hedge each other one for one.
  auto contract() const {
    const Instrument& i = option().instrument;
    const OptionState& split = option().option_state;
    return std::tuple(i.option.underlying_id, i.option.style, option().scale64, i.price_decimals, split.split_num,
                      split.split_den, option().extras_kind);
  }
};

// The legs in active options, latest expiry first, and then furthest in the money.
inline std::vector<OptionSeries> option_series(const std::vector<MarginLeg>& legs, MarginLevel level) {
  std::vector<OptionSeries> found;
  for (const MarginLeg& leg : legs) {
    const Listing& l = *leg.listing;
    if (!l.underlying || l.is_retired() || !leg.low(level)) continue;
    int64_t short_qty = within_position_max(-leg.low(level), 0);
    found.push_back({&leg, short_qty, within_position_max(leg.low(level), 0),
                     l.is_call_option() ? l.strike() : -l.strike(), short_qty - within_position_max(-leg.position, 0)});
  }
  std::ranges::sort(found, {},
                    [](const OptionSeries& one) { return std::tuple(~one.expiry(), one.strike, one.option().id()); });
  return found;
}

// The weight of each instrument that already covers options, by id and whether they are calls.
using CoverUsed = std::map<std::pair<uint32_t, bool>, Int256>;

// How much of a short option its further shares cover, at most `qty`. Their weights are added to `used`. The short
// options of other risk groups get those shares first.
[[gnu::cold, gnu::noinline]] inline int64_t cover_extras(const Listing& option, int64_t qty, const LegOf& leg_of,
                                                         MarginLevel level, CoverUsed& used) {
  bool is_call = option.is_call_option();
  for (const Extra& one : option.extras) {
    const Listing& l = *one.share;
    if (l.is_retired() || l.is_pair) return 0;
    MarginLeg held = leg_of(l);
    Int256 spare =
        Int256(within_position_max(is_call ? held.low(level) : -held.high(level), 0)) * Int256(underlying_weight(l));
    spare -= used[{l.id(), is_call}];
    for (auto [id, other] : l.options)
      if (!other->is_retired() && other->is_call_option() == is_call && risk_group_of(*other) != risk_group_of(option))
        spare -= Int256(within_position_max(-leg_of(*other).low(level), 0)) * Int256(delivery_weight(*other, l));
    qty = static_cast<int64_t>(min(floor_div(max(spare, 0), delivery_weight(option, l)), qty).w[0]);
  }
  for (const Extra& one : option.extras)
    used[{one.share->id(), is_call}] += Int256(qty) * Int256(delivery_weight(option, *one.share));
  return qty;
}

// Covers short calls with a long underlying, and short puts with a short one. It calls `covered` with each series, the
// covered quantity, and the part of that which is a position.
template <class F>
void cover(std::vector<OptionSeries>& series, const LegOf& leg_of, MarginLevel level, CoverUsed& used, F&& covered) {
  std::optional<MarginLeg> held;
  for (OptionSeries& one : series) {
    const Listing &option = one.option(), &underlying = *option.underlying;
    if (!one.short_qty || underlying.is_retired() || underlying.is_pair || underlying.currency_id != option.currency_id)
      continue;
    if (!held || held->listing != &underlying) held = leg_of(underlying);
    int64_t size = within_position_max(option.is_call_option() ? held->low(level) : -held->high(level), 0);
    if (!size) continue;
    Int256& taken = used[{underlying.id(), option.is_call_option()}];
    u128 weight = underlying_weight(option);
    Int256 spare = Int256(size) * Int256(underlying_weight(underlying)) - taken;
    auto qty = static_cast<int64_t>(min(floor_div(spare, weight), one.short_qty).w[0]);
    if (!option.extras.empty()) qty = cover_extras(option, qty, leg_of, level, used);
    taken += Int256(qty) * Int256(weight);
    if (qty) covered(one, qty, one.match(qty));
  }
}

// What one written option takes off the margin of its cover: its time value, and for a call the margin on the cover's
// value above the strike.
inline Int256 cover_credit(const AccountLimits& limits, const OptionSeries& one, MarginLevel level) {
  const Listing &option = one.option(), &underlying = *option.underlying;
  const MarginLeg& leg = *one.leg;
  int64_t spot = std::max<int64_t>(leg.spot, 0);
  auto margin_at = [&](int64_t whole) {
    auto margin_of_part = [&](const Listing& l, i128 price) {
      return outright_margin(limits, l, level, leg.at_price(1, price),
                             delivery_weight(option, l) / underlying_weight(l));
    };
    if (option.extras.empty()) return margin_of_part(underlying, whole);
    Int256 margin;
    i128 rest = spot, divisor = std::max<int64_t>(spot, 1);
    for (const Extra& extra : option.extras) {
      i128 price = extra_price(option, extra, extra.share->valuation_price());
      margin += margin_of_part(*extra.share, price * whole / divisor);
      rest -= price;
    }
    return margin + margin_of_part(underlying, std::max<i128>(rest, 0) * whole / divisor);
  };
  Int256 of_cover = margin_at(spot),
         credit = leg.at_price(1, std::max<i128>(leg.mark - intrinsic_value(option, spot), 0));
  if (option.is_call_option()) credit += of_cover - margin_at(std::min(spot, one.strike));
  return min(credit, of_cover);
}

// What spreads save among options of one type. Each short is matched with a long that expires no earlier. It takes the
// nearest strike that is at least as far in the money, and otherwise the nearest strike.
inline Int256 spread_saving(const AccountLimits& limits, const std::vector<OptionSeries*>& series, MarginLevel level) {
  Int256 saved;
  std::vector<OptionSeries*> pool;
  auto after = [&](int64_t strike) { return std::ranges::upper_bound(pool, strike, {}, &OptionSeries::strike); };
  auto next = series.begin();
  for (OptionSeries* sold : series) {
    if (!sold->short_qty) continue;
    for (; next != series.end() && (*next)->expiry() >= sold->expiry(); ++next)
      if ((*next)->long_qty) pool.insert(after((*next)->strike), *next);
    while (sold->short_qty && !pool.empty()) {
      auto at = after(sold->strike);
      if (at != pool.begin()) --at;
      OptionSeries& bought = **at;
      i128 width = std::max<i128>(i128{bought.strike} - sold->strike, 0);
      i128 naked = naked_option_margin(limits, *sold->leg, level);
      i128 saving = naked - std::max<i128>(width - sold->leg->mark, -bought.leg->mark);
      if (saving <= 0) break;
      int64_t qty = std::min(sold->short_qty, bought.long_qty), held = sold->match(qty);
      saved += product(saving, static_cast<uint64_t>(held)) +
               product(std::min(saving, naked), static_cast<uint64_t>(qty - held));
      if (!(bought.long_qty -= qty)) pool.erase(at);
    }
  }
  return saved;
}

// What short straddles and strangles save. Of a short call and a short put, the one whose margin plus premium is less
// needs no margin.
inline Int256 straddle_saving(const AccountLimits& limits, const std::vector<OptionSeries*>& calls,
                              const std::vector<OptionSeries*>& puts, MarginLevel level) {
  auto needs = [&](const OptionSeries* one) {
    i128 naked = naked_option_margin(limits, *one->leg, level);
    return std::pair(naked + one->leg->mark, naked);
  };
  Int256 saved;
  auto next = puts.begin();
  for (OptionSeries* call : calls)
    while (call->short_qty && next != puts.end()) {
      OptionSeries* put = *next;
      if (int64_t qty = std::min(call->short_qty, put->short_qty)) {
        i128 saving = std::min(needs(call), needs(put)).second;
        for (const OptionSeries* one : {call, put})
          if (one->unfilled) saving = std::min(saving, needs(one).second);
        saved += product(saving, static_cast<uint64_t>(qty));
        call->short_qty -= qty;
        put->short_qty -= qty;
      }
      if (!put->short_qty) ++next;
    }
  return saved;
}

// What the legs save if together they need only their greatest loss, as a butterfly or condor does. That requires a
// long of the same type, which expires no earlier, for every short. The premium of a sale that is still open does not
// count.
inline Int256 one_spread_saving(const AccountLimits& limits, std::span<const OptionSeries> series, MarginLevel level) {
  auto net = [](const OptionSeries& one) { return one.long_qty - one.short_qty; };
  i128 spare_calls = 0, spare_puts = 0;
  for (auto at = series.begin(); at != series.end(); ++at) {
    (at->strike > 0 ? spare_calls : spare_puts) += net(*at);
    bool is_last = at + 1 == series.end() || at[1].expiry() != at->expiry();
    if (is_last && std::min(spare_calls, spare_puts) < 0) return {};
  }
  Int256 payoff, apart, longs, credit;
  std::vector<std::pair<int64_t, int64_t>> by_strike;
  for (const OptionSeries& one : series) {
    if (one.strike < 0) payoff -= i128{net(one)} * one.strike;
    by_strike.push_back({std::abs(one.strike), net(one)});
    apart += product(naked_option_margin(limits, *one.leg, level), static_cast<uint64_t>(one.short_qty));
    longs += i128{one.long_qty} * one.leg->mark;
    credit += i128{one.held()} * one.leg->mark;
  }
  std::ranges::sort(by_strike);
  Int256 worst = min(payoff, 0);
  i128 slope = -spare_puts;
  for (int64_t price = 0; auto [strike, qty] : by_strike) {
    payoff += product(slope, static_cast<uint64_t>(strike - std::exchange(price, strike)));
    slope += qty;
    worst = min(worst, payoff);
  }
  return apart + longs - max(longs - credit - worst, 0);
}

// What the options of each contract save, in pairs or as one spread, whichever is more.
inline Int256 pairing_saving(const AccountLimits& limits, std::vector<OptionSeries>& series, MarginLevel level) {
  if (!std::ranges::is_sorted(series, {}, &OptionSeries::contract))
    std::ranges::stable_sort(series, {}, &OptionSeries::contract);
  Int256 saved;
  for (auto at = series.begin(); at != series.end();) {
    auto first = at;
    std::vector<OptionSeries*> calls, puts;
    for (; at != series.end() && at->contract() == first->contract(); ++at)
      (at->strike > 0 ? calls : puts).push_back(&*at);
    Int256 whole = one_spread_saving(limits, {first, at}, level);
    Int256 saving = spread_saving(limits, calls, level) + spread_saving(limits, puts, level);
    saving += straddle_saving(limits, calls, puts, level);
    saved += times(max(saving, whole), first->option().scale64);
  }
  return saved;
}

// Signed quantities of futures, each with the margin of one base unit.
using Months = std::vector<std::pair<int64_t, Int256>>;

// The margin of futures positions. A spread needs the difference of its legs' margins plus the charge, and at most the
// larger leg.
inline Int256 margin_with_spreads(Months months, const Int256& charge) {
  Int256 margin;
  for (auto& [qty, unit] : months) margin += times(unit, static_cast<uint64_t>(std::abs(qty)));
  auto sold = months.begin();
  for (auto& [left, unit] : months)
    while (left > 0 && sold != months.end()) {
      if (sold->first >= 0) {
        ++sold;
        continue;
      }
      int64_t qty = std::min(left, -sold->first);
      Int256 smaller = min(unit, sold->second);
      margin -= times(smaller + smaller - min(charge, smaller), static_cast<uint64_t>(qty));
      left -= qty;
      sold->first += qty;
    }
  return margin;
}

// What calendar spreads save among the futures of one product. The group needs the worse of two cases: all its sells
// execute, or all its buys. Contracts that cover options are left out.
inline Int256 calendar_saving(const AccountLimits& limits, const Listing& root, const std::vector<MarginLeg>& legs,
                              CoverUsed& used, MarginLevel level) {
  Int256 charge(level == kInitial ? root.margin.spread_initial_amount : root.margin.spread_maintenance_amount);
  if (!charge) return {};
  Int256 whole;
  Months lows, highs;
  for (const MarginLeg& leg : legs) {
    const Listing& l = *leg.listing;
    bool is_alike = l.instrument.contract_multiplier == root.instrument.contract_multiplier &&
                    l.instrument.qty_decimals == root.instrument.qty_decimals;
    if (!l.is_future() || l.is_retired() || !leg.mark || !is_alike) continue;
    Int256 net =
        ceil_div(used[{l.id(), true}], underlying_weight(l)) - ceil_div(used[{l.id(), false}], underlying_weight(l));
    auto covering = static_cast<i128>(net.low());
    int64_t low = within_position_max(leg.low(level) - covering),
            high = within_position_max(leg.high(level) - covering);
    Int256 unit = outright_margin(limits, l, level, leg.at_mark(1), 1);
    whole += unit * Int256(std::max(-low, high));
    lows.push_back({low, unit});
    highs.push_back({high, unit});
  }
  charge = ceil_div(charge, power_of_ten(root.instrument.qty_decimals));
  return whole - max(margin_with_spreads(lows, charge), margin_with_spreads(highs, charge));
}

// By how much the margin of one risk group is less than the sum over its legs, which are sorted by id. It is never
// negative.
[[gnu::noinline]] inline Int256 margin_offset(const AccountLimits& limits, const Listing& root,
                                              const std::vector<MarginLeg>& legs, const LegOf& leg_of,
                                              MarginLevel level) {
  std::vector<OptionSeries> series = option_series(legs, level);
  CoverUsed used;
  Int256 saved;
  cover(series, leg_of, level, used, [&](const OptionSeries& one, int64_t qty, int64_t held) {
    saved += one.leg->at_price(qty, naked_option_margin(limits, *one.leg, level)) +
             cover_credit(limits, one, level) * Int256(held);
  });
  saved += pairing_saving(limits, series, level) + calendar_saving(limits, root, legs, used, level);
  if (!(limits.flags & AccountFlag::PORTFOLIO_MARGIN_)) return saved;
  std::optional<Int256> whole = portfolio_margin(legs, root.margin.scan_bp, level);
  if (!whole) return saved;
  Int256 apart;
  for (const MarginLeg& leg : legs) apart += own_margin(limits, leg, level);
  return max(saved, apart - *whole);
}

// The cost of the cover that a cash account's short calls lack, at least at their strikes.
[[gnu::noinline]] inline Int256 uncovered_call_value(const std::vector<MarginLeg>& legs, const LegOf& leg_of) {
  std::vector<OptionSeries> series = option_series(legs, kInitial);
  std::erase_if(series, [](const OptionSeries& one) { return !one.option().is_call_option(); });
  CoverUsed used;
  cover(series, leg_of, kInitial, used, [](const OptionSeries&, int64_t, int64_t) {});
  Int256 cost;
  for (const OptionSeries& one : series)
    cost += at_mark(one.short_qty, std::max(one.leg->spot, one.strike), one.option());
  return cost;
}

}  // namespace lockstep
