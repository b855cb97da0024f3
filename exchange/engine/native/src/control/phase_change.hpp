// R2: the step from one phase to another, and what always goes with it.
#pragma once

#include "orders/removal.hpp"
#include "control/phase_table.hpp"
#include "risk/prices/latest_prices.hpp"

namespace lockstep {

// Between protection calls, trading and liquidation get at least this much time.
inline constexpr uint64_t kCallGapNs = 60'000'000'000;

inline void stop_call_timers(State& s, Listing& l) {
  SessionState& session = l.session;
  s.timers.erase({session.call_end_ns, TimerKind::CALL_END, l.id()});
  s.timers.erase({session.uncross_ns, TimerKind::CALL_UNCROSS, l.id()});
  session.call_length_ns = session.call_end_ns = session.uncross_ns = 0;
  session.next_phase = 0;
}

// AT_THE_CLOSE orders are in the book during the closing call, else parked beside it.
inline void park_or_gather(State& s, Emitter& out, Listing& l, bool was_closing) {
  bool is_closing = is_in_closing_call(l);
  if (is_closing == was_closing) return;
  if (!is_closing) {
    for (Order* o : s.select(0, 0, l.id(), 0))
      if (o->time_in_force == TimeInForce::AT_THE_CLOSE_) {
        l.book.remove(o);
        l.book.park(o);
        out.requeued(o, true);
      }
    return;
  }
  std::vector<Order*> parked;
  for (Order* o = l.book.parked.head; o; o = o->next)
    if (!is_parked(l, o)) parked.push_back(o);
  for (Order* o : parked) {
    l.book.remove(o);
    l.book.add(o);
    out.requeued(o);
  }
}
inline bool is_close(int phase) { return phase == Phase::CLOSING_AUCTION_ || phase == Phase::POST_CLOSE_; }

// R7.3: once the close has begun, breaker levels 1 and 2 are spent for the day.
inline void note_close(const State& s, Listing& l, int phase) {
  if (is_close(phase) && s.rules_version >= kRules9 && l.session.rules.breaker_cutoff_ns)
    l.session.levels_tripped |= 0b111;
}

// Lets the reopening of a halted instrument lead to another phase.
inline void lead_to(State& s, Emitter& out, Listing& l, int phase) {
  bool was_closing = is_in_closing_call(l);
  l.session.halted_from = static_cast<uint8_t>(phase);
  note_close(s, l, phase);
  park_or_gather(s, out, l, was_closing);
}

// The breaker's halt holds an instrument no longer.
inline void forget_reopening(State& s, Listing& l) {
  SessionState& session = l.session;
  if (!session.reopen_ns) return;
  s.timers.erase({session.reopen_ns, TimerKind::REOPENING, l.id()});
  session.reopen_ns = 0;
  session.holds &= ~kBreakers;
  s.note_halt(l);
}

// A call inherits the collar of one that it takes over. Trading tests a far auction's price.
inline void note_discovery(State& s, Listing& l, int previous) {
  PriceDiscovery& seen = l.discovery;
  if (!is_call(l.phase) || !is_call(previous)) seen.widenings = 0;
  if (l.phase != Phase::CONTINUOUS_ && l.phase != Phase::VOLATILITY_AUCTION_) seen.called_id = 0;
  if (l.phase != Phase::CONTINUOUS_)
    seen.pause_price = 0;
  else if (previous == Phase::VOLATILITY_AUCTION_ && s.rules_version >= kRules12)
    seen.next_call_ns = later(s.now_ns(), kCallGapNs);
  update_former_price_expiry(s, l);
  s.note_lag(l);
}

// The one place that assigns a phase, and what always goes with it.
inline void move(State& s, Emitter& out, Listing& l, int phase, Why why) {
  int previous = l.phase;
  bool was_closing = is_in_closing_call(l);
  SessionState& session = l.session;
  if (l.underlying && previous == Phase::CONTINUOUS_) keep_option_quote(l);
  s.note_halt(l);
  stop_call_timers(s, l);
  session.indicated = {};
  l.forget_idle();
  session.is_extended = false;
  if (is_open_phase(phase)) forget_reopening(s, l);
  if (phase != Phase::HALTED_)
    session.halted_from = 0;
  else if (previous != Phase::HALTED_)
    session.halted_from = static_cast<uint8_t>(previous);
  l.phase = static_cast<uint8_t>(phase);
  note_close(s, l, phase);
  note_discovery(s, l, previous);
  if (is_open_phase(phase)) {
    l.guard.is_stated = 0;
    s.note_quotes(l);
  }
  if (phase == Phase::CONTINUOUS_ && !s.brackets.exits.empty()) l.each_open([&](Order* o) { s.brackets.note(o); });
  s.stakes.mark_may_move(l);
  if (phase == Phase::CONTINUOUS_ || previous == Phase::CONTINUOUS_) begin_crossings(s, l);
  park_or_gather(s, out, l, was_closing);
  out.emit_last(
      PhaseChanged{l.id(), static_cast<uint8_t>(phase), static_cast<uint8_t>(previous), why.first, why.second});
}
// R7.4: halts a closed instrument in the moment in which it would open into this phase.
inline void hold_back(State& s, Emitter& out, Listing& l, int phase, std::string_view by) {
  move(s, out, l, Phase::HALTED_, {by, "halted while closed"});
  lead_to(s, out, l, phase);
}

}  // namespace lockstep
