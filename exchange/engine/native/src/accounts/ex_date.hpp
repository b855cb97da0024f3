// R1.2: a split or dividend that adjusts open orders, and cancels those that it cannot adjust.
#pragma once

#include "accounts/split.hpp"
#include "control/price_bands.hpp"
#include "risk/prices/price_guard.hpp"
#include "book/band_followers.hpp"

namespace lockstep {

inline SplitInstrument as_split(const ApplyExDate& c) {
  return {c.instrument_id, c.num, c.den, c.request_id, c.operator_, c.reason};
}
[[gnu::cold]] inline Verdict judge(State& s, const ApplyExDate& c) {
  bool is_split = c.num != 1 || c.den != 1;
  Verdict v = is_split ? refuse_ended(s, as_split(c)) : refuse_listing(s, c.instrument_id);
  if (v.reason) return v;
  if (is_split ? c.dividend != 0 : c.dividend < 1 || c.dividend > kPriceMax)
    return refuse(R::INVALID_FIELD_, "dividend");
  if (is_split) return judge(s, as_split(c));
  return c.reason.empty() ? refuse(R::REASON_REQUIRED_) : v;
}
// An order's price, open quantity, terms and filled quantity after the ex-date.
struct Adjusted {
  int64_t price, qty;
  OrderTerms terms;
  int64_t filled;
  bool operator==(const Adjusted&) const = default;
};

inline Adjusted unadjusted(const Order* o) { return {o->price, o->leaves_qty, o->terms(), o->cum_qty}; }

inline bool is_adjustable(const State& s, const Order* o) {
  if (o->time_in_force == TimeInForce::AT_THE_CLOSE_ || o->flags & (OrderFlag::DARK_BOOK_ | OrderFlag::QUOTE_))
    return false;
  if (s.rules_version >= kRules10) return o->ord_type != OrdType::PEGGED_ && (o->price || o->awaits_stop());
  return o->ord_type == OrdType::LIMIT_ && !o->has_terms() && !o->linked_id() &&
         !s.brackets.exits.contains(o->order_id) && !(o->flags & (OrderFlag::ALL_OR_NONE_ | OrderFlag::REDUCE_ONLY_));
}

inline i128 adjusted_qty(const Instrument& i, const ApplyExDate& c, i128 qty) {
  return qty + qty * (i128{c.num} - c.den) / c.den / i.lot_size * i.lot_size;
}

inline i128 filled_after(const State& s, const ApplyExDate& c, const Order* o) {
  return s.rules_version < kRules11 ? o->cum_qty : adjusted_qty(s.at(o).instrument, c, o->cum_qty);
}

// Rounded down for a buy and after a dividend; otherwise up.
inline i128 adjusted_price(const Instrument& i, const ApplyExDate& c, i128 price, bool is_buy, int64_t less) {
  i128 tick = i.tick_size;
  if (is_buy || less)
    return on_tick_table(i, std::max<i128>(price * c.den / c.num - less, 0) / tick * tick, Side::BUY_);
  return on_tick_table(i, ceil_div(price * c.den, c.num * tick) * tick, Side::SELL_);
}

// What becomes of an order; none if it is canceled.
[[gnu::cold]] inline std::optional<Adjusted> adjusted(const State& s, const ApplyExDate& c, const Order* o) {
  const Listing& l = s.at(o);
  const Instrument& i = l.instrument;
  int64_t least = std::min(i.tick_size, static_cast<int64_t>(power_of_ten(i.price_decimals) / 100));
  if (s.rules_version >= kRules10 && c.dividend && c.dividend < least) return unadjusted(o);
  if (c.num < c.den || (c.num > c.den && (i.price_offset || i.option.underlying_id)) || !is_adjustable(s, o)) return {};
  // The dividend comes off orders that wait for the price to fall: it will, by that much.
  bool falls = o->awaits_stop() ? !o->waits_for_rise() : o->is_buy();
  int64_t less = falls ? c.dividend : 0;
  i128 price = o->price ? adjusted_price(i, c, o->price, o->is_buy(), less) : 0,
       qty = adjusted_qty(i, c, o->leaves_qty);
  i128 filled = filled_after(s, c, o);
  if ((o->price && (price < 1 || price > o->price)) || filled + qty > l.qty_ceiling()) return {};
  OrderTerms t = o->terms();
  if (o->awaits_stop()) {
    i128 stop = adjusted_price(i, c, t.stop_price, falls, less), tick = i.tick_size;
    if (stop < 1 || stop > kPriceMax) return {};
    t.stop_price = static_cast<int64_t>(stop);
    if (t.activation_price)
      t.activation_price = static_cast<int64_t>(
          std::clamp<i128>(adjusted_price(i, c, t.activation_price, falls, less), tick, kPriceMax));
    if (t.trail_unit == TrailUnit::PRICE_)
      t.trail = static_cast<int64_t>(ceil_div(i128{t.trail} * c.den, c.num * tick) * tick);
  }
  t.display_qty = static_cast<int64_t>(std::min<i128>(adjusted_qty(i, c, t.display_qty), l.qty_ceiling()));
  return Adjusted{static_cast<int64_t>(price), static_cast<int64_t>(qty), t, static_cast<int64_t>(filled)};
}

[[gnu::cold]] inline void restate(State& s, Emitter& out, Listing& l, Order* o, const Adjusted& to) {
  bool was_resting = o->is_resting, has_new_terms = to.terms != o->terms();
  bool was_watched = o->is_waiting && !o->extras().trigger_price;
  if (was_resting || was_watched) s.withdraw(o);
  s.amend_any(o, [&] {
    o->price = to.price;
    o->leaves_qty = to.qty;
    o->cum_qty = to.filled;
    o->order_qty = o->cum_qty + to.qty;
    if (has_new_terms) s.extras_of(o).set_terms(to.terms);
    if (!o->price) s.extras_of(o).set_reach(order_protection(s, l, *o, o->terms()));
  });
  if (o->price && o->own_extras && s.rules_version >= kRules12 && !is_market_stop(o))
    o->own_extras->cap_price = 0;  // the limit that it followed the band to is in former units
  o->last_ts_ns = s.now_ns();
  out.emit(Restated{CancelReason::CORPORATE_ACTION_, o->state()});
  if (has_new_terms) out.emit(TermsChanged{o->state(), o->terms()});
  if (was_resting) s.rest(o);
  if (was_watched) l.stops.add(o, l.instrument.tick_size);
}

[[gnu::cold]] inline std::vector<Order*> ended_by(State& s, const ApplyExDate& c) {
  std::vector<Order*> orders = s.select(0, 0, c.instrument_id, 0);
  std::erase_if(orders, [&](const Order* o) { return adjusted(s, c, o).has_value(); });
  return orders;
}
// Today's prices included the dividend, which now counts as an obligation (R16.6).
inline void lower_prices(State& s, Emitter& out, Listing& l, int64_t dividend) {
  auto lowered = [&](int64_t price) { return price ? std::max(price - dividend, l.instrument.tick_size) : 0; };
  RemovedFromPnl aside = remove_from_runaway_pnl(s, l);
  if (l.session.has_traded) {
    l.session.dynamic_base = l.last_price;
    l.last_price = lowered(l.last_price);
    out.emit(LastPriceAdjusted{l.id(), l.last_price});
    convert_session(s, l, lowered);
  }
  // Clearing sends no reference price for a doubtful price, because it would be trusted.
  int64_t price = lowered(l.guard.valuation.price);
  auto set_reference = [&] {
    l.instrument.reference_price = price / l.instrument.tick_size * l.instrument.tick_size;
    s.stakes.prices_change(l);
    out.emit(InstrumentChanged{0, l.instrument});
  };
  bool is_stale = l.guard.valuation.is_stale;
  if (is_stale) set_reference();
  convert_guard(s, out, l, lowered);
  if (price && !is_stale && far_lending_price(s, l)) set_reference();
  restore_to_runaway_pnl(l, aside, 1, 1);
  restart_band(l);
  schedule_sweep(s);
}
[[gnu::cold]] inline void effect(State& s, Emitter& out, const ApplyExDate& c) {
  cancel_all(s, out, ended_by(s, c), CancelReason::CORPORATE_ACTION_);
  if (!c.dividend) split_holdings(s, out, as_split(c));
  Listing& l = *s.listing(c.instrument_id);
  bool is_doubtful = l.guard.valuation.is_stale || far_lending_price(s, l);
  if (c.dividend && (l.session.has_traded || is_doubtful) && s.rules_version >= kRules10)
    lower_prices(s, out, l, c.dividend);
  std::vector<Order*> orders = queued_orders(l.book);
  // Bids first, so that the book never crosses; best price first, so that priority is kept.
  std::ranges::stable_sort(orders, {}, [](const Order* o) { return o->is_buy() ? -o->price : o->price; });
  for (Order* o : s.select(0, 0, l.id(), 0))
    if (!o->is_resting) orders.push_back(o);
  for (Order* o : orders) {
    if (BracketExit* row = s.brackets.row_of(o)) {
      row->due_qty = within_position_max(adjusted_qty(l.instrument, c, row->due_qty));
      if (row->limit_qty > o->cum_qty)
        row->limit_qty =
            within_position_max(filled_after(s, c, o) + adjusted_qty(l.instrument, c, row->limit_qty - o->cum_qty));
    }
    std::optional<Adjusted> to = adjusted(s, c, o);
    bool converts = to && o->cum_qty && !c.dividend && s.rules_version >= kRules11;
    if (converts) {  // the average price stays exact, however the quantity is rounded
      Int256 value = Int256(u128{o->cum_notional}) * Int256(i128{to->filled} * c.den);
      o->cum_notional = floor_div(value, static_cast<u128>(o->cum_qty) * c.num).low();
    }
    if (to && (converts || *to != unadjusted(o))) restate(s, out, l, o, *to);
  }
}

}  // namespace lockstep
