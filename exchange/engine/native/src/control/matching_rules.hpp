// R4.10, R6.7, R7.6: an operator sets matching rules, and runs an IPO.
#pragma once

#include "auctions/call_end.hpp"
#include "control/price_bands.hpp"
#include "control/scope.hpp"
#include "risk/prices/price_guard.hpp"

namespace lockstep {

inline const char* fault_of(const MatchingRules& r) {
  constexpr uint64_t window_max = 3'600 * kSecondNs;
  auto is_qty = [](int64_t qty) { return qty >= 0 && qty <= kLargeQtyMax; };
  if (r.limit_band_bp >= kBasisPoints) return "limit_band_bp";
  if (r.limit_window_ns > window_max) return "limit_window_ns";
  if (r.limit_state_ns > window_max) return "limit_state_ns";
  if (r.top_order > 1) return "top_order";
  if (!is_qty(r.top_min_qty)) return "top_min_qty";
  if (!is_qty(r.top_max_qty)) return "top_max_qty";
  if (!is_qty(r.min_allocation_qty)) return "min_allocation_qty";
  return r.lead_bp > kBasisPoints || !r.lead_bp != !r.lead_member_id ? "lead_bp" : nullptr;
}

[[gnu::cold]] inline Verdict judge(State& s, const SetMatchingRules& c) {
  const MatchingRules& r = c.rules;
  Verdict v = refuse_listing(s, r.instrument_id);
  if (v.reason) return v;
  const Listing& l = s.at(r.instrument_id);
  if (const char* fault = fault_of(r)) return refuse(R::INVALID_FIELD_, fault);
  if (r.lead_member_id && !s.member(r.lead_member_id)) return refuse(R::UNKNOWN_MEMBER_);
  if ((r.top_order || r.lead_bp || r.min_allocation_qty) && l.instrument.allocation != Allocation::PRO_RATA_)
    return refuse(R::INVALID_FIELD_, "allocation");
  return r == l.matching.rules ? refuse(R::NO_CHANGE_) : v;
}

[[gnu::cold]] inline void effect(State& s, Emitter& out, const SetMatchingRules& c) {
  Listing& l = s.at(c.rules.instrument_id);
  put_matching_rules(l, c.rules);
  restart_band(l);
  out.emit(MatchingRulesChanged{c.rules});
}

[[gnu::cold]] inline Verdict judge(State& s, const SetIpo& c) {
  Verdict v = refuse_listing(s, c.instrument_id);
  if (v.reason) return v;
  const Listing& l = s.at(c.instrument_id);
  if (c.collecting > 1) return refuse(R::INVALID_FIELD_, "collecting");
  if (c.collecting == l.matching.is_ipo) return refuse(R::NO_CHANGE_);
  bool is_early = l.phase == Phase::CLOSED_ || l.phase == Phase::PRE_OPEN_ || l.phase == Phase::OPENING_AUCTION_;
  bool may_begin = is_early && !l.last_price && !l.session.holds && !l.session.is_barred;
  return c.collecting && !may_begin ? refuse(R::WRONG_PHASE_, l.symbol) : v;
}

[[gnu::cold]] inline void effect(State& s, Emitter& out, const SetIpo& c) {
  Listing& l = s.at(c.instrument_id);
  l.matching.is_ipo = c.collecting;
  out.emit(IpoChanged{l.id(), c.collecting});
  l.discovery.is_unbanded = s.rules_version >= kRules12;
  l.derive_flags();
  if (c.collecting) {
    stop_call_timers(s, l);
    begin_call(s, out, l, Phase::OPENING_AUCTION_, {c.operator_, "IPO"});
  } else if (l.phase == Phase::OPENING_AUCTION_) {
    move_on(s, out, l, Phase::CONTINUOUS_, {c.operator_, "IPO released"});
    restart_guard(s, out, l, l.last_or_reference_price());
    if (l.discovery.is_unbanded && l.instrument.static_band_bp && l.last_price) {
      l.instrument.reference_price = l.last_price;  // the static band lies around the first price
      out.emit(InstrumentChanged{0, l.instrument});
    }
  }
  l.discovery.is_unbanded &= c.collecting;
  l.derive_flags();
}

}  // namespace lockstep
