// R4.6-R4.8: what a command sets in motion, before its book events are told.
#pragma once

#include "control/halts.hpp"
#include "risk/kill_switches/runaway_limits.hpp"
#include "book/all_or_none.hpp"
#include "orders/pegs.hpp"
#include "orders/reduce_only.hpp"
#include "orders/brackets.hpp"
#include "orders/quotes.hpp"
#include "perpetuals/review.hpp"

namespace lockstep {

// Says whether brackets were followed, which may have touched any book.
inline bool follow_listing(State& s, Emitter& out, Listing& l) {
  if (!l.is_special && !are_exits_due(s)) {
    l.prints.clear();
    return false;
  }
  bool again = false;
  if (l.underlying) schedule_sweep(s);  // its mark follows its quotes
  s.follow_band_soon(l);
  while (true) {
    take_prints(s, out, l);
    if (l.has_limit_band()) review_band(s, out, l);
    if (l.phase != Phase::CONTINUOUS_) break;
    if (are_exits_due(s)) {
      follow_brackets(s, out);
      again = true;
    } else if (!(release_stops(s, out, l) || retry_all_or_none(s, out, l) || reprice_pegs(s, out, l) ||
                 retry_dark(s, out, l))) {
      break;
    }
  }
  if (l.phase != Phase::CONTINUOUS_) reprice_pegs(s, out, l);
  l.is_special = !l.stops.empty() || !l.whole_bids.empty() || !l.whole_asks.empty() || !l.pegs.empty() || l.peg_bid ||
                 l.peg_ask || !l.dark.is_empty() || l.underlying || l.option_state.kept_quote || l.has_limit_band() ||
                 l.discovery.has_followers;
  return again;
}

[[gnu::noinline]] inline bool follow_books(State& s, Emitter& out) {
  if (s.dirty.is_single() && s.dark_touched.empty() && !out.holds_any())
    return follow_listing(s, out, s.at(s.dirty.front()));
  std::set<uint32_t> touched = out.moved_instruments();
  touched.insert(s.dirty.begin(), s.dirty.end());
  touched.insert(s.dark_touched.begin(), s.dark_touched.end());
  bool again = false;
  for (uint32_t id : touched) again |= follow_listing(s, out, s.at(id));
  return again;
}

[[gnu::noinline]] inline void follow_positions(State& s, Emitter& out) {
  std::sort(s.moved.begin(), s.moved.end());
  s.moved.erase(std::unique(s.moved.begin(), s.moved.end()), s.moved.end());
  for (auto [account_id, instrument_id] : s.moved) {
    s.at(instrument_id).forget_idle(account_id);
    trim(s, out, account_id, instrument_id);
    trim_reduce_only_account(s, out, account_id, instrument_id);
    s.calls_touched.insert(instrument_id);
  }
}
[[gnu::always_inline]] inline size_t protections_due(const State& s) {
  return s.quotes.tripped.size() | s.runaway.touched.size() | s.halts_touched.size() | s.perpetuals.touched.size();
}

[[gnu::noinline]] inline void protect(State& s, Emitter& out) {
  pull_tripped_quotes(s, out);
  review_runaway_counts(s, out);
  follow_underlyings(s, out);
  if (!s.perpetuals.touched.empty()) perp::review_pools(s, out);
}

[[gnu::noinline]] inline void follow_fully(State& s, Emitter& out) {
  if (!s.moved.empty()) follow_positions(s, out);
  if (protections_due(s)) protect(s, out);
  for (bool again = follow_books(s, out); again || s.brackets.touched.size() | protections_due(s);) {
    protect(s, out);
    follow_brackets(s, out);
    again = follow_books(s, out);
  }
  s.moved.clear();
  if (!s.dark_touched.empty()) publish_interest(s, out);
}

// Most commands change one book at most, and set nothing in motion.
[[gnu::always_inline]] inline void follow(State& s, Emitter& out) {
  if (protections_due(s) | s.brackets.touched.size() | s.dark_touched.size() || !s.moved.empty() || out.holds_any())
      [[unlikely]]
    return follow_fully(s, out);
  if (s.dirty.is_single()) [[likely]] {
    Listing& l = s.at(s.dirty.front());
    if (!l.is_special) [[likely]]
      return l.prints.clear();
  }
  if (!s.dirty.empty()) follow_fully(s, out);
}

}  // namespace lockstep
