// R16.5: the marks of options and of instruments with supplied prices.
#pragma once

#include <functional>

#include "control/listing.hpp"

namespace lockstep {

inline constexpr int64_t kNoSpot = -1;

// The option's price units per price unit of the underlying, as a fraction.
inline std::pair<u128, u128> price_ratio(const Listing& option, const Listing& underlying) {
  const OptionState& split = option.option_state;
  return {u128{power_of_ten(option.instrument.price_decimals)} * split.split_num,
          u128{power_of_ten(underlying.instrument.price_decimals)} * split.split_den};
}

// A price of the underlying, without its offset, in the option's price units.
inline int64_t spot_at(const Listing& option, const Listing& underlying, int64_t price) {
  if (option.instrument.price_decimals == underlying.instrument.price_decimals &&
      option.option_state.split_num == option.option_state.split_den)
    return std::min(price, kPriceMax);
  auto [num, den] = price_ratio(option, underlying);
  return static_cast<int64_t>(min(floor_div(Int256(price) * Int256(num), den), kPriceMax).w[0]);
}

using PriceOf = std::function<int64_t(const Listing&)>;

// R14.5: what a further share adds to the price of what an option delivers, in the option's price units.
[[gnu::cold]] inline int64_t extra_price(const Listing& option, const Extra& one, int64_t price) {
  return static_cast<int64_t>(
      min(floor_div(Int256(i128{one.qty} * price) * one.share->scale, option.scale64), kPriceMax).w[0]);
}

// `spot` with what all of them add.
[[gnu::cold, gnu::noinline]] inline int64_t with_extras(const Listing& option, int64_t spot,
                                                        const PriceOf& price_of = &Listing::quoted_mark) {
  i128 sum = spot;
  for (const Extra& one : option.extras) sum += extra_price(option, one, price_of(*one.share));
  return static_cast<int64_t>(std::min<i128>(sum, kPriceMax));
}

// The price of what it delivers if the underlying has this one; kNoSpot for 0.
template <class... Prices>
int64_t spot_by(const Listing& option, int64_t mark, const Prices&... of_extras) {
  if (!mark) return kNoSpot;
  const Listing& underlying = *option.underlying;
  int64_t spot = spot_at(option, underlying, std::max<int64_t>(mark - underlying.instrument.price_offset, 0));
  return option.extras.empty() ? spot : with_extras(option, spot, of_extras...);
}
inline int64_t spot_of(const Listing& l) { return l.underlying ? spot_by(l, l.underlying->quoted_mark()) : kNoSpot; }

// The strike in the underlying's price units, without its offset; it may be out of range.
inline Int256 strike_of(const Listing& option, const Listing& underlying, int64_t less = 0) {
  auto [num, den] = price_ratio(option, underlying);
  return floor_div(Int256(std::max<int64_t>(option.strike() - less, 0)) * Int256(den), num);
}

// What exercise pays with the underlying at `spot`.
inline i128 intrinsic(const Listing& option, i128 spot) {
  i128 gain = spot - option.strike();
  return std::max<i128>(option.is_call_option() ? gain : -gain, 0);
}

// How far from its mark an option can be closed without margin: a wide bid-ask spread.
inline int64_t closing_range(const Listing& option, int64_t mark) { return mark / 4 + option.strike() / 100; }

// How far the underlying has moved against the option since its reference price.
inline int64_t adverse_move(const Listing& option, int64_t spot) {
  auto reference = [](const Listing& l) { return l.instrument.reference_price; };
  int64_t close = spot == kNoSpot ? kNoSpot : spot_by(option, reference(*option.underlying), reference);
  return close == kNoSpot ? 0 : std::max<int64_t>(option.is_call_option() ? close - spot : spot - close, 0);
}

// A bid counts only up to what the option can ever pay: the underlying, or a put's strike. An offer
// counts only as far as that move: a writer must not free the time value of all contracts by offering one.
inline int64_t option_quote(const Listing& option, int64_t spot) {
  int64_t price = option.option_state.kept_quote ? option.option_state.kept_quote : option.mark();
  if (option.phase != Phase::CONTINUOUS_) return price;
  const Bbo& best = option.book.shown();
  if (best.bid > price)
    return std::max(price, std::min(best.bid, option.is_call_option() && spot > 0 ? spot : option.strike()));
  return best.ask && best.ask < price ? std::max(best.ask, price - adverse_move(option, spot)) : price;
}

// Continuous trading ends: two-sided quotes keep their hold on the mark until a trade.
inline void keep_quote(Listing& option) {
  if (!option.book.shown().bid || !option.book.shown().ask) return;
  int64_t price = option_quote(option, spot_of(option));
  option.option_state.kept_quote = price == option.mark() ? 0 : price;
}

inline int64_t option_mark(const Listing& option, int64_t spot) {
  int64_t given = option.supplied.mark.mark_price;
  int64_t price = given ? given : held_by(option.guard.valuation, option_quote(option, spot));
  return spot == kNoSpot ? price : std::max(price, static_cast<int64_t>(intrinsic(option, spot)));
}

inline int64_t modelled_mark(const Listing& l) {
  if (l.perpetual) return l.perpetual->mark;
  return l.underlying ? option_mark(l, spot_of(l)) : l.supplied.mark.mark_price;
}

// The PriceSource of the valuation price, and when it last gave a price; 0 = unknown.
[[gnu::cold]] inline std::pair<uint8_t, uint64_t> source_of(const Listing& l) {
  using namespace PriceSource;
  const ValuationChanged& v = l.guard.valuation;
  int64_t price = l.quoted_mark(), index = l.supplied.mark.index_price;
  if (!price) return {};
  if (l.perpetual) return {index ? INDEX_ : LAPSED_, l.perpetual->sampled_ns};
  if (l.supplied.mark.mark_price) return {SUPPLIED_, l.guard.supplied_ns};
  if (l.guard.supplied_ns && v.low && v.low == v.high) return {LAPSED_, l.guard.supplied_ns};
  uint64_t traded_ns = l.session.late.empty() ? 0 : l.session.late.back().minute * 60'000'000'000;
  if (price != l.mark() && (price == v.low || price == v.high))
    return {index ? INDEX_ : GUARD_, index ? l.guard.supplied_ns : traded_ns};
  return {!l.session.has_traded && price == l.instrument.reference_price ? REFERENCE_ : MARKET_, traded_ns};
}

// R19.3: the worst price, on a tick, at which an incoming order trades; 0 = any.
[[gnu::noinline]] inline int64_t protection_price(const Listing& l, int side) {
  int64_t price = l.guard.valuation.protection_bp ? l.quoted_mark() : 0;
  if (!price) return 0;
  int64_t width = l.width_at(price), tick = l.instrument.tick_size;
  i128 end = side == Side::BUY_ ? (price + std::min(width, kPriceMax - price)) / tick * tick
                                : i128{(std::max<int64_t>(price - width, 1) - 1) / tick + 1} * tick;
  return static_cast<int64_t>(on_tick_table(l.instrument, end, side));
}

// The valid prices within the protection width of a price.
inline PriceRange width_around(const Listing& l, int64_t price) {
  i128 width = l.width_at(price);
  return {valid_price(price - width), valid_price(price + width)};
}

}  // namespace lockstep
