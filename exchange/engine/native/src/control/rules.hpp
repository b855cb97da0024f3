// R6, R7: the trading rules of an instrument, and the value of an index, set by an operator.
#pragma once

#include "control/bands.hpp"
#include "control/breaker.hpp"
#include "control/scope.hpp"
#include "risk/prices/price_guard.hpp"

namespace lockstep {

inline const char* fault_of(const TradingRules& r) {
  constexpr uint64_t minute = 60'000'000'000ull, call_max = 24 * 60 * minute;
  if (r.dynamic_band_bp > 100'000) return "dynamic_band_bp";
  if (r.dynamic_window_ns < 1 || r.dynamic_window_ns > 60 * minute) return "dynamic_window_ns";
  if (r.volatility_call_ns < 1 || r.volatility_call_ns > call_max) return "volatility_call_ns";
  if (r.random_end_max_ns > 5 * minute) return "random_end_max_ns";
  if (!is_BreakerScope(r.breaker_scope)) return "breaker_scope";
  if (r.breaker_1_bp < 1 || r.breaker_1_bp > 10'000) return "breaker_1_bp";
  if (r.breaker_2_bp <= r.breaker_1_bp || r.breaker_2_bp > 10'000) return "breaker_2_bp";
  if (r.breaker_3_bp <= r.breaker_2_bp || r.breaker_3_bp > 10'000) return "breaker_3_bp";
  if (r.breaker_halt_ns < 1 || r.breaker_halt_ns > call_max) return "breaker_halt_ns";
  if (r.breaker_cutoff_ns > call_max) return "breaker_cutoff_ns";
  if (r.min_closing_qty < 0 || r.min_closing_qty > kQtyMax) return "min_closing_qty";
  return "";
}
inline Verdict judge(State& s, const SetTradingRules& c) {
  Verdict v = refuse_listing(s, c.rules.instrument_id);
  if (v.reason) return v;
  std::string fault = fault_of(c.rules);
  if (!fault.empty()) return refuse(R::INVALID_FIELD_, fault);
  if (c.rules == s.listing(c.rules.instrument_id)->session.rules) return refuse(R::NO_CHANGE_);
  return v;
}
inline void effect(State& s, Emitter& out, const SetTradingRules& c) {
  Listing& l = *s.listing(c.rules.instrument_id);
  keep_reference(s, l);
  SessionState& session = l.session;
  session.rules = c.rules;
  if (!session.rules.dynamic_band_bp) session.trail.clear();
  out.emit(TradingRulesChanged{session.rules});
}
inline Verdict judge(State& s, const SetIndex& c) {
  Verdict v = refuse_listing(s, c.instrument_id);
  if (v.reason) return v;
  Listing& l = *s.listing(c.instrument_id);
  if (l.session.rules.breaker_scope != BreakerScope::MARKET_) return refuse(R::INVALID_FIELD_, "instrument_id");
  if (c.price < 1 || c.price > kPriceMax || c.price % l.instrument.tick_size) return refuse(R::INVALID_FIELD_, "price");
  return v;
}
inline void effect(State& s, Emitter& out, const SetIndex& c) {
  Listing& l = *s.listing(c.instrument_id);
  if (is_off_hours(s, l)) {  // the last regular value stays the close
    if (!l.session.auction_close) l.session.auction_close = l.last_or_reference_price();
  } else if (s.rules_version >= kRules12 && (is_open_phase(l.phase) || l.phase == Phase::HALTED_)) {
    l.session.auction_close = 0;
  }
  l.last_price = c.price;
  s.stakes.mark_may_move(l);
  l.session.has_traded = true;
  l.session.late.clear();
  out.emit(IndexChanged{c.instrument_id, c.price});
  follow_external_price(s, out, l, c.price);
  watch_decline(s, out, l, c.price);
}

}  // namespace lockstep
