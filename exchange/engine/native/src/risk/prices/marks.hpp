// Valuation prices of options and of instruments with supplied prices (R16.5), and protection prices (R19.3). The
// ordinary mark is computed by `Listing`.
//
// An option's spot is the price of what it delivers, in the option's own price units.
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

// Converts a price of the underlying, without its offset, to the option's price units.
inline int64_t to_option_units(const Listing& option, const Listing& underlying, int64_t price) {
  if (option.instrument.price_decimals == underlying.instrument.price_decimals &&
      option.option_state.split_num == option.option_state.split_den)
    return std::min(price, kPriceMax);
  auto [num, den] = price_ratio(option, underlying);
  return static_cast<int64_t>(min(floor_div(Int256(price) * Int256(num), den), kPriceMax).w[0]);
}

using PriceOf = std::function<int64_t(const Listing&)>;

// What delivering one further share at `price` adds to an option's spot (R14.5).
[[gnu::cold]] inline int64_t extra_price(const Listing& option, const Extra& one, int64_t price) {
  return static_cast<int64_t>(
      min(floor_div(Int256(i128{one.qty} * price) * one.share->scale, option.scale64), kPriceMax).w[0]);
}

// Adds all of an option's further shares to a spot that has only its underlying.
[[gnu::cold, gnu::noinline]] inline int64_t with_extras(const Listing& option, int64_t spot,
                                                        const PriceOf& price_of = &Listing::valuation_price) {
  i128 sum = spot;
  for (const Extra& one : option.extras) sum += extra_price(option, one, price_of(*one.share));
  return static_cast<int64_t>(std::min<i128>(sum, kPriceMax));
}

// An option's spot if its underlying is at `mark`; kNoSpot if that is 0. `of_extras` may price its further shares.
template <class... Prices>
int64_t spot_with_prices(const Listing& option, int64_t mark, const Prices&... of_extras) {
  if (!mark) return kNoSpot;
  const Listing& underlying = *option.underlying;
  int64_t spot = to_option_units(option, underlying, std::max<int64_t>(mark - underlying.instrument.price_offset, 0));
  return option.extras.empty() ? spot : with_extras(option, spot, of_extras...);
}

// An option's spot at the valuation prices; kNoSpot if it is no option or its underlying has no price.
inline int64_t spot_of(const Listing& l) {
  return l.underlying ? spot_with_prices(l, l.underlying->valuation_price()) : kNoSpot;
}

// The strike minus `less`, in the underlying's price units and without its offset. The result may be outside the range
// of valid prices.
inline Int256 strike_in_underlying(const Listing& option, const Listing& underlying, int64_t less = 0) {
  auto [num, den] = price_ratio(option, underlying);
  return floor_div(Int256(std::max<int64_t>(option.strike() - less, 0)) * Int256(den), num);
}

// What exercising an option pays with the underlying at `spot`.
inline i128 intrinsic_value(const Listing& option, i128 spot) {
  i128 gain = spot - option.strike();
  return std::max<i128>(option.is_call_option() ? gain : -gain, 0);
}

// How far from its mark an option can be closed without margin. It allows for a wide spread.
inline int64_t closing_range(const Listing& option, int64_t mark) { return mark / 4 + option.strike() / 100; }

// How far the underlying has moved against the option since its reference price.
inline int64_t adverse_move(const Listing& option, int64_t spot) {
  auto reference = [](const Listing& l) { return l.instrument.reference_price; };
  int64_t close = spot == kNoSpot ? kNoSpot : spot_with_prices(option, reference(*option.underlying), reference);
  return close == kNoSpot ? 0 : std::max<int64_t>(option.is_call_option() ? close - spot : spot - close, 0);
}

// An option's own mark: its last price, moved by a higher bid or a lower offer.
//
// A bid counts only up to what the option can ever pay: the spot, or a put's strike. An offer counts only as far as the
// underlying has moved against the option today. Otherwise a writer could withdraw the time value of all its contracts
// by offering one.
inline int64_t option_quote(const Listing& option, int64_t spot) {
  int64_t price = option.option_state.kept_quote ? option.option_state.kept_quote : option.last_or_reference_price();
  if (option.phase != Phase::CONTINUOUS_) return price;
  const Bbo& best = option.book.shown();
  if (best.bid > price)
    return std::max(price, std::min(best.bid, option.is_call_option() && spot > 0 ? spot : option.strike()));
  return best.ask && best.ask < price ? std::max(best.ask, price - adverse_move(option, spot)) : price;
}

// When continuous trading ends, keeps two-sided quotes' effect on an option's mark until a trade.
inline void keep_option_quote(Listing& option) {
  if (!option.book.shown().bid || !option.book.shown().ask) return;
  int64_t price = option_quote(option, spot_of(option));
  option.option_state.kept_quote = price == option.last_or_reference_price() ? 0 : price;
}

// An option's valuation price at a given spot. It is at least the intrinsic value.
inline int64_t option_mark(const Listing& option, int64_t spot) {
  int64_t given = option.supplied.mark.mark_price;
  int64_t price = given ? given : held_by(option.guard.valuation, option_quote(option, spot));
  return spot == kNoSpot ? price : std::max(price, static_cast<int64_t>(intrinsic_value(option, spot)));
}

// The valuation price of a perpetual, an option, or an instrument with a supplied mark.
inline int64_t modelled_mark(const Listing& l) {
  if (l.perpetual) return l.perpetual->mark;
  return l.underlying ? option_mark(l, spot_of(l)) : l.supplied.mark.mark_price;
}

// The PriceSource of the valuation price, and when it last gave a price; 0 = unknown.
[[gnu::cold]] inline std::pair<uint8_t, uint64_t> valuation_source(const Listing& l) {
  using namespace PriceSource;
  const ValuationChanged& v = l.guard.valuation;
  int64_t price = l.valuation_price(), index = l.supplied.mark.index_price;
  if (!price) return {};
  if (l.perpetual) return {index ? INDEX_ : LAPSED_, l.perpetual->sampled_ns};
  if (l.supplied.mark.mark_price) return {SUPPLIED_, l.guard.supplied_ns};
  if (l.guard.supplied_ns && v.low && v.low == v.high) return {LAPSED_, l.guard.supplied_ns};
  uint64_t traded_ns = l.session.late.empty() ? 0 : l.session.late.back().minute * 60'000'000'000;
  if (price != l.last_or_reference_price() && (price == v.low || price == v.high))
    return {index ? INDEX_ : GUARD_, index ? l.guard.supplied_ns : traded_ns};
  return {!l.session.has_traded && price == l.instrument.reference_price ? REFERENCE_ : MARKET_, traded_ns};
}

// The worst price, on a tick, at which an incoming order may trade (R19.3); 0 = any.
[[gnu::noinline]] inline int64_t protection_price(const Listing& l, int side) {
  int64_t price = l.guard.valuation.protection_bp ? l.valuation_price() : 0;
  if (!price) return 0;
  int64_t width = l.protection_width(price), tick = l.instrument.tick_size;
  i128 end = side == Side::BUY_ ? (price + std::min(width, kPriceMax - price)) / tick * tick
                                : i128{(std::max<int64_t>(price - width, 1) - 1) / tick + 1} * tick;
  return static_cast<int64_t>(on_tick_table(l.instrument, end, side));
}

// The range of valid prices within one protection width of a price.
inline PriceRange protection_range(const Listing& l, int64_t price) {
  i128 width = l.protection_width(price);
  return {valid_price(price - width), valid_price(price + width)};
}

}  // namespace lockstep
