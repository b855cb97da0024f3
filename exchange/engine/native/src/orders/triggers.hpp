// R4.6-R4.8: what a command sets in motion, before its book events are told.
#pragma once

#include "book/all_or_none.hpp"
#include "orders/pegs.hpp"
#include "orders/reduce_only.hpp"
#include "orders/brackets.hpp"
#include "orders/quotes.hpp"

namespace lockstep {

[[gnu::noinline]] inline void follow_specials(State& s, Emitter& out, Listing& l) {
  take_prints(s, out, l);
  while (l.phase == Phase::CONTINUOUS_) {
    if (!(release_stops(s, out, l) || retry_all_or_none(s, out, l) || reprice_pegs(s, out, l) ||
          retry_dark(s, out, l)))
      break;
    take_prints(s, out, l);
  }
  if (l.phase != Phase::CONTINUOUS_) reprice_pegs(s, out, l);
  l.is_special = !l.stops.empty() || !l.whole_bids.empty() || !l.whole_asks.empty() ||
                 !l.pegs.empty() || l.peg_bid || l.peg_ask || !l.dark.is_empty();
}
inline void follow_listing(State& s, Emitter& out, Listing& l) {
  if (l.is_special) return follow_specials(s, out, l);
  l.prints.clear();
}
[[gnu::noinline]] inline void follow_many(State& s, Emitter& out) {
  std::set<uint32_t> touched = out.moved_instruments();
  touched.insert(s.dirty.begin(), s.dirty.end());
  touched.insert(s.dark_touched.begin(), s.dark_touched.end());
  for (uint32_t id : touched) follow_listing(s, out, *s.listing(id));
}
[[gnu::noinline]] inline void follow_positions(State& s, Emitter& out) {
  std::sort(s.moved.begin(), s.moved.end());
  s.moved.erase(std::unique(s.moved.begin(), s.moved.end()), s.moved.end());
  for (auto [account_id, instrument_id] : s.moved) {
    s.at(instrument_id).forget_idle(account_id);
    trim(s, out, account_id, instrument_id);
    s.calls_touched.insert(instrument_id);
  }
}
[[gnu::noinline]] inline void follow_quotes_and_brackets(State& s, Emitter& out) {
  pull_tripped_quotes(s, out);
  follow_brackets(s, out);
  follow_many(s, out);
}

[[gnu::always_inline]] inline void follow(State& s, Emitter& out) {
  if (!s.moved.empty()) [[unlikely]] follow_positions(s, out);
  if (!s.quotes.tripped.empty()) [[unlikely]] pull_tripped_quotes(s, out);
  bool is_alone = s.dark_touched.empty() && !out.holds_any();
  if (is_alone && s.dirty.is_single()) [[likely]]
    follow_listing(s, out, s.at(s.dirty.front()));
  else if (!is_alone || !s.dirty.empty())
    follow_many(s, out);
  while (s.brackets.touched.size() | s.quotes.tripped.size()) [[unlikely]]
    follow_quotes_and_brackets(s, out);
  if (!s.moved.empty()) [[unlikely]] s.moved.clear();
  if (!s.dark_touched.empty()) [[unlikely]] publish_interest(s, out);
}

}  // namespace lockstep
