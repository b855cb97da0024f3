// What an instrument's terms set in motion: expiry, a new tick, conversion to a spot pair.
#pragma once

#include "fences/raising.hpp"
#include "accounts/trade_booking.hpp"
#include "control/deliverables.hpp"
#include "control/price_bands.hpp"
#include "control/schedule.hpp"
#include "risk/prices/price_guard.hpp"

namespace lockstep {

// The first field that does not fit the market or the instrument's past, or "".
inline const char* terms_fault(State& s, const Instrument& i, const Instrument* former) {
  if (former) {
    if (i.price_decimals != former->price_decimals) return "price_decimals";
    if (i.price_offset != former->price_offset) return "price_offset";
    if (!former->base_asset.empty() && i.base_asset != former->base_asset) return "base_asset";
  }
  if (i.expiry_ts_ns && i.expiry_ts_ns <= s.now_ns() && (!former || i.expiry_ts_ns != former->expiry_ts_ns))
    return "expiry_ts_ns";
  if (i.option.underlying_id && (!former || i.option != former->option)) {
    const Listing* l = s.listing(i.option.underlying_id);
    if (!l || l->perpetual || l->instrument.asset_class == AssetClass::OPTION_ || l->currency != i.currency)
      return "option";
    const Listing* own = former && s.rules_version >= kRules10 ? s.listing(former->instrument_id) : nullptr;
    if (own && (own == l || !own->options.empty())) return "option";
  }
  return "";
}

inline bool is_off_tick(const Instrument& i, const Order* o) {
  const OrderTerms& t = o->terms();
  if (!o->is_midpoint() && o->price % tick_at(i, o->price)) return true;
  if (t.peg_offset % i.tick_size || t.peg_limit % i.tick_size || t.activation_price % i.tick_size) return true;
  return (o->is_waiting || o->is_suspended()) &&
         (t.stop_price % i.tick_size || (t.trail_unit == TrailUnit::PRICE_ && t.trail % i.tick_size));
}

// Reads no text of `former`, which may be a copy that has outlived it.
inline bool converts(const Instrument& i, const Instrument& former) {
  return former.base_asset.empty() && !i.base_asset.empty();
}

// The open orders that changed terms no longer allow, by order id.
[[gnu::hot, gnu::noinline]] inline std::vector<Order*> outdated_orders(State& s, const Instrument& i,
                                                                       const Instrument& former) {
  bool reticks = i.tick_size != former.tick_size || i.tick_table != former.tick_table;
  if (!reticks && !converts(i, former)) return {};
  std::vector<Order*> orders = s.select(0, 0, i.instrument_id, 0);
  std::erase_if(orders, [&](Order* o) {
    return !(converts(i, former) && o->flags & OrderFlag::REDUCE_ONLY_) && !(reticks && is_off_tick(i, o));
  });
  return orders;
}

inline void schedule_expiry(State& s, const Instrument& i) {
  if (i.expiry_ts_ns > s.now_ns()) s.timers.insert({i.expiry_ts_ns, TimerKind::EXPIRY, i.instrument_id});
}

inline void convert_positions(State& s, Emitter& out, const Listing& l, const Why& why) {
  for (AccountEntry* a : s.holders(l.id())) {
    Line* held = a->find(l.id());
    if (!held || !held->qty) continue;
    uint32_t account_id = a->row.account_id;
    i128 qty = held->qty;
    held->has_holding = true;
    held->cost = held->opened_qty = 0;
    s.move_position(account_id, *held, -qty);
    out.emit(PositionAdjusted{account_id, l.id(), static_cast<int64_t>(-qty), 0, {}, why.first, why.second});
    book_cash(s, out, account_id, l.base_id, product(qty, l.base_scale), why);
  }
}

// R14.2: the trades so far were in another contract, so the reference price stands for them.
[[gnu::cold]] inline void replace_traded_prices(State& s, Listing& option) {
  int64_t reference = option.instrument.reference_price;
  if (s.rules_version < kRules12 || !option.underlying || !option.last_price || !reference) return;
  option.last_price = reference;
  convert_session(s, option, [&](int64_t price) { return price ? reference : 0; });
}

// Forgets the prices that new terms or a new reference price have made stale.
inline void follow_prices(State& s, Emitter& out, Listing& l, const Instrument& former, bool has_price) {
  const Instrument& i = l.instrument;
  if (!i.option.underlying_id != !former.option.underlying_id) s.link_options();
  s.link_option(l);
  link_extras(s);
  bool is_adjusted = i.option != former.option || i.contract_multiplier != former.contract_multiplier;
  if (is_adjusted) l.option_state = plain_option_state(l.id());
  if (is_adjusted && has_price) replace_traded_prices(s, l);
  if (is_adjusted || (i.reference_price != former.reference_price && !l.perpetual) || l.is_retired()) {
    l.option_state.kept_quote = 0;
    expire_supplied(s, out, l);
    restart_guard(s, out, l,
                  i.reference_price && i.reference_price != former.reference_price ? i.reference_price
                                                                                   : l.last_or_reference_price());
  }
  restart_band(l);
}

// Follows an update, which the listing already shows. It `has_price` for its new terms.
inline void apply_terms(State& s, Emitter& out, Listing& l, const Instrument& former, std::string_view by,
                        bool has_price) {
  const Instrument& i = l.instrument;
  s.timers.erase({former.expiry_ts_ns, TimerKind::EXPIRY, l.id()});
  schedule_expiry(s, i);
  if (s.rules_version >= kRules10) follow_prices(s, out, l, former, has_price);
  for (Order* o : outdated_orders(s, i, former))
    cancel(s, out, o, is_off_tick(i, o) ? CancelReason::TICK_SIZE_CHANGED_ : CancelReason::REDUCE_ONLY_POSITION_);
  if (i.tick_size != former.tick_size) {
    for (Order* o : s.select(0, 0, l.id(), 0)) {
      if (!o->is_waiting || o->extras().trigger_price) continue;
      l.stops.discard(o);
      l.stops.add(o, i.tick_size);
    }
  }
  if (converts(i, former)) convert_positions(s, out, l, {by, "converted to a spot pair"});
}

// R14.1: closes the instrument and expires its orders. Positions stay, for clearing.
inline void expire_instrument(State& s, Emitter& out, Listing& l) {
  if (!l.session.schedule.empty()) {
    drop_schedule(s, l);
    out.emit(ScheduleChanged{l.id(), 0, 0, 0});
  }
  if (l.phase != Phase::CLOSED_) close_listings(s, out, {&l}, {kByEngine, "expired"});
  for (Order* o : s.select(0, 0, l.id(), 0)) expire(s, out, o, CancelReason::INSTRUMENT_EXPIRED_);
  fence::note_expiry(s, out, l);
}

}  // namespace lockstep
