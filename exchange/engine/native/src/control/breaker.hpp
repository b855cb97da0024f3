// R7.3: the circuit breaker: declines below the reference price, three levels.
#pragma once

#include "control/phase_change.hpp"
#include "risk/edition.hpp"

namespace lockstep {

inline constexpr int kLastLevel = 3;
// A scheduled CLOSED that lasts no longer is a midday break, not the close.
inline constexpr uint64_t kBreakMaxNs = 4 * 60 * kMinuteNs;

inline void halt_by_breaker(State& s, Emitter& out, Listing& l, const BreakerTripped& tripped) {
  SessionState& session = l.session;
  uint64_t reopen_ns = tripped.reopen_ts_ns;
  if (is_open_phase(l.phase)) {
    std::string reason = "circuit breaker level " + std::to_string(tripped.level);
    move(s, out, l, Phase::HALTED_, {kByEngine, reason});
  }
  forget_reopening(s, l);
  s.note_halt(l);
  if (reopen_ns) {
    uint64_t call_ns = session.rules.volatility_call_ns;
    if (reopen_ns - s.now_ns() > call_ns && has_trading_edition(s, kCollectingEditions))
      reopen_ns -= call_ns;  // the reopening call is the last part of the halt
    session.reopen_ns = reopen_ns;
    s.timers.insert({reopen_ns, TimerKind::REOPENING, l.id()});
    bool is_alone = tripped.scope == BreakerScope::INSTRUMENT_;
    session.holds |= is_alone ? HaltScope::BREAKER_ : HaltScope::MARKET_BREAKER_;
  } else {
    session.is_barred = true;
  }
}
// R7.3: levels 1 and 2 halt nothing shortly before continuous trading ends, nor after it.
inline bool is_after_cutoff(const State& s, const Listing& l) {
  if (l.phase == Phase::CLOSING_AUCTION_ || l.phase == Phase::POST_CLOSE_) return true;
  const SessionState& session = l.session;
  if (s.rules_version >= kRules9) {
    uint64_t horizon = later(s.now_ns(), session.rules.breaker_cutoff_ns);
    if (l.is_extended_by(horizon)) return true;
    const auto& steps = session.schedule;
    for (size_t i = 0; i < steps.size() && steps[i].ts_ns <= horizon; ++i) {
      bool is_break = i + 1 < steps.size() && steps[i + 1].ts_ns - steps[i].ts_ns <= kBreakMaxNs;
      if (is_close(steps[i].phase) || (steps[i].phase == Phase::CLOSED_ && !is_break)) return true;
    }
    return false;
  }
  return l.phase == Phase::CONTINUOUS_ && !session.schedule.empty() &&
         static_cast<i128>(s.now_ns()) >=
             static_cast<i128>(session.schedule.front().ts_ns) - static_cast<i128>(session.rules.breaker_cutoff_ns);
}

// Whether the session is extended, or the schedule has not opened the regular one.
inline bool is_off_hours(const State& s, const Listing& l) {
  if (l.hours.extended_from) return true;
  if (s.rules_version < kRules12 || l.session.schedule.empty()) return false;
  return l.phase == Phase::CLOSED_ || l.phase == Phase::PRE_OPEN_ || l.phase == Phase::OPENING_AUCTION_;
}
// Trips the breaker if `price` is low enough for a level that did not trip today.
inline void watch_decline(State& s, Emitter& out, Listing& l, int64_t price) {
  const TradingRules& rules = l.session.rules;
  int64_t reference = l.instrument.reference_price;
  if (rules.breaker_scope == BreakerScope::NONE_ || price >= reference || is_off_hours(s, l)) return;
  i128 decline = (static_cast<i128>(reference) - price) * 10'000;
  int level = 0;
  for (uint32_t bp : {rules.breaker_1_bp, rules.breaker_2_bp, rules.breaker_3_bp})
    level += decline >= static_cast<i128>(reference) * bp;
  if (!level || l.session.levels_tripped >> level) return;
  if (level < kLastLevel && is_after_cutoff(s, l)) return;
  l.session.levels_tripped = static_cast<uint8_t>((2 << level) - 1);
  uint64_t reopen_ns = level < kLastLevel ? later(s.now_ns(), rules.breaker_halt_ns) : 0;
  BreakerTripped tripped{
      rules.instrument_id, static_cast<uint8_t>(level), rules.breaker_scope, price, reference, reopen_ns};
  out.emit(tripped);
  if (rules.breaker_scope == BreakerScope::INSTRUMENT_) return halt_by_breaker(s, out, l, tripped);
  for (Listing* each : s.all_listings())
    if (!each->is_retired()) halt_by_breaker(s, out, *each, tripped);
}

}  // namespace lockstep
