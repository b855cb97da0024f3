// R2: change between regular and extended sessions.
#pragma once

#include "auctions/calls.hpp"
#include "auctions/uncross.hpp"
#include "control/price_bands.hpp"

namespace lockstep {

// Applies a session's terms, and moves the orders that do not opt in out of the book or back.
[[gnu::cold]] inline void begin_session(State& s, Emitter& out, Listing& l, SessionStep session) {
  SessionStep former = std::exchange(l.hours.current, session);
  if (session.band_percent != former.band_percent) l.book.mark();
  if (session.is_extended == former.is_extended) return;
  l.hours.extended_from = session.is_extended ? s.head.last_trade_id + 1 : 0;
  if (!session.is_extended) l.session.late.clear();
  l.derive_flags();
  l.forget_idle();
  s.stakes.mark_may_move(l);
  for (Order* o : queued_orders(l.book)) {
    bool waits = is_parked(l, o);
    if (waits == o->is_parked) continue;
    s.withdraw(o);
    s.rest(o);
    out.emit(Requeued{l.id(), o->order_id, waits});
  }
  l.book.mark();
  schedule_repricing(s, l);
  s.expect_followers(l);
  s.note_quotes(l);
  update_former_price_expiry(s, l);
  if (l.phase == Phase::CONTINUOUS_ && (crossing_pair(l.book).first || l.book.has_market_orders()))
    begin_call(s, out, l, Phase::OPENING_AUCTION_, {kBySchedule, "regular session"},
               l.session.rules.volatility_call_ns);
  else if (l.phase == Phase::CONTINUOUS_ && l.matching.band.high)
    move_inside(s, out, l, l.matching.band);
}

// Whether an extended session follows the regular one after a short break.
inline bool goes_on_after_hours(const State& s, const Listing* l) {
  const auto& steps = l->session.schedule;
  if (l->hours.extended_from || steps.empty() || steps[0].ts_ns > later(s.now_ns(), kBreakMaxNs)) return false;
  return l->is_extended_by(steps[0].ts_ns);
}

}  // namespace lockstep
