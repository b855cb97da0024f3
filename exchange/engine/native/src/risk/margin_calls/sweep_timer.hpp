// The timer of the margin sweep, which runs one second after a change of marks, cash or limits.
#pragma once

#include "declarations.hpp"

namespace lockstep {

inline constexpr uint64_t kSweepDelay = 1'000'000'000;

// Sets the sweep's timer, unless it is set or there is no account or limit to check.
inline void schedule_sweep(State& s) {
  if (!s.may_sweep || s.sweep_ts_ns || (s.margin_accounts.empty() && s.calls.empty() && s.runaway.guards.empty()))
    return;
  s.sweep_ts_ns = s.now_ns() + kSweepDelay;
  s.timers.insert({s.sweep_ts_ns, TimerKind::MARGIN_SWEEP, 0});
}

// Drops an instrument's supplied prices, because they have lapsed or its units have changed.
inline void expire_supplied(State& s, Emitter& out, Listing& l) {
  if (!l.supplied.until_ts_ns) return;
  s.drop_supplied(l);
  out.emit(l.supplied);
  schedule_sweep(s);
}

}  // namespace lockstep
