// R18.11: warn the owners of pools that are near their maintenance margin.
#pragma once

#include "perpetuals/review.hpp"

namespace lockstep::perp {

// Warns a pool that has positions.
[[gnu::noinline]] inline void warn(State& s, Emitter& out, const PoolId& pool) {
  PerpetualBooks& books = s.perpetuals;
  uint64_t again_ns = later(s.now_ns(), kWarningRepeatNs);
  books.warned[pool] = again_ns;
  if (Timer timer{again_ns, TimerKind::MARGIN_WARNING, pool.account_id}; again_ns > s.now_ns()) {
    s.timers.erase(timer);
    s.timers.insert(timer);
  }
  std::pair<Int256, uint32_t> largest;
  for (auto& [id, p] : books.of(pool.account_id).positions)
    if (p.pool() == pool && abs(marked_value(p)) > largest.first) largest = {abs(marked_value(p)), p.instrument_id};
  PoolWorth w = worth_of(s, pool);
  out.emit(MarginWarning{pool.account_id, largest.second, pool.instrument_id != 0, w.equity, w.maintenance,
                         s.at(pool.wallet_id).currency, pool.side});
}

// Sends one slice of warnings; returns whether there were any.
inline bool warn_some(State& s, Emitter& out) {
  PerpetualBooks& books = s.perpetuals;
  uint32_t count = 0;
  for (; count < kSliceWarnings && !books.unwarned.empty(); ++count) {
    PoolId pool = *books.unwarned.begin();
    warn(s, out, pool);
    classify(s, pool);
  }
  return count > 0;
}

// Timer MARGIN_WARNING: an account's pools can be warned again.
[[gnu::cold]] inline void warning_is_due(State& s, uint32_t account_id) {
  auto& warned = s.perpetuals.warned;
  for (auto at = warned.lower_bound({account_id, 0}); at != warned.end() && at->first.account_id == account_id;) {
    bool is_due = at->second <= s.now_ns();
    if (is_due) s.perpetuals.touched.insert(at->first);
    at = is_due ? warned.erase(at) : std::next(at);
  }
}

// A pool's equity no longer follows from its last warning and the events since.
inline void renew_warning(State& s, const PoolId& pool) {
  if (s.rules_version >= kRules12 && s.perpetuals.warned.erase(pool)) s.perpetuals.touched.insert(pool);
}

// Money of a pool has changed. Events do not say to which isolated side of a hedge it went.
inline void renew_side_warning(State& s, const PoolId& pool) {
  if (pool.side) renew_warning(s, pool);
}

}  // namespace lockstep::perp
