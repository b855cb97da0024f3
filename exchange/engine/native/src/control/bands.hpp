// R7.2: the dynamic band and the volatility interruption.
//
// The dynamic reference is the price of the last trade at or before `dynamic_window_ns` ago, else
// of the last auction, else the reference price.
#pragma once

#include "declarations.hpp"

namespace lockstep {

// The price of the last trade that is old enough, 0 = none.
inline int64_t trailed_price(const State& s, const SessionState& session) {
  int64_t found = 0;
  for (auto& [ts_ns, price] : session.trail) {
    if (static_cast<i128>(ts_ns) >
        static_cast<i128>(s.now_ns()) - static_cast<i128>(session.rules.dynamic_window_ns))
      break;
    found = price;
  }
  return found;
}
inline int64_t dynamic_reference(const State& s, const Listing& l) {
  if (int64_t found = trailed_price(s, l.session)) return found;
  return l.session.dynamic_base ? l.session.dynamic_base : l.instrument.reference_price;
}
// Before new trading rules: what counts where, under them, no trade is old enough.
inline void keep_reference(const State& s, Listing& l) {
  SessionState& session = l.session;
  if (!session.rules.dynamic_band_bp)
    session.dynamic_base = session.has_traded ? l.last_price : 0;
  else if (int64_t found = trailed_price(s, session))
    session.dynamic_base = found;
}
inline Band dynamic_band(const State& s, const Listing& l) {
  uint32_t bp = l.session.rules.dynamic_band_bp;
  return {bp ? dynamic_reference(s, l) : 0, bp};
}
inline bool interrupts(State& s, Emitter& out, Listing& l, int64_t price) {
  if (!l.session.rules.dynamic_band_bp) return false;
  if (dynamic_band(s, l).holds(price)) return false;
  uint64_t length = l.session.rules.volatility_call_ns;
  out.emit(VolatilityInterrupted{l.id(), price, dynamic_reference(s, l), later(s.now_ns(), length)});
  begin_call(s, out, l, Phase::VOLATILITY_AUCTION_, {kByEngine, "dynamic band"}, length);
  return true;
}

}  // namespace lockstep
