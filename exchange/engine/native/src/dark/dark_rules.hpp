// The dark rules of an instrument, set by an operator.
#pragma once

#include "control/scope.hpp"

namespace lockstep {

inline const char* fault_of(const DarkRules& r) {
  uint64_t interval = r.cross_interval_ns;
  if (r.is_open > 1) return "is_open";
  if (r.is_continuous > 1) return "is_continuous";
  if (r.shows_side > 1) return "shows_side";
  if (r.min_block_qty < 1 || r.min_block_qty > kQtyMax) return "min_block_qty";
  if (interval && (interval < 1'000'000'000ull || interval > 86'400'000'000'000ull)) return "cross_interval_ns";
  if (r.is_open && !r.is_continuous && !interval) return "is_continuous";
  return "";
}
inline Verdict judge(State& s, const SetDarkRules& c) {
  Verdict v = refuse_listing(s, c.rules.instrument_id);
  if (v.reason) return v;
  std::string fault = fault_of(c.rules);
  if (!fault.empty()) return refuse(R::INVALID_FIELD_, fault);
  if (c.rules == s.listing(c.rules.instrument_id)->dark.rules) return refuse(R::NO_CHANGE_);
  return v;
}
inline std::vector<Order*> ended_by(State& s, const SetDarkRules& c) {
  if (c.rules.is_open) return {};
  return State::by_id(s.listing(c.rules.instrument_id)->dark.by_place());
}
inline void effect(State& s, Emitter& out, const SetDarkRules& c) {
  Listing& l = *s.listing(c.rules.instrument_id);
  l.dark.rules = c.rules;
  l.dark.touch();
  out.emit(DarkRulesChanged{l.dark.rules});
  cancel_all(s, out, ended_by(s, c), CancelReason::DARK_BOOK_CLOSED_);
  begin_crossings(s, l);
}

}  // namespace lockstep
