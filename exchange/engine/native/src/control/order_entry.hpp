// R2, R7.5: how halts and sessions change what the table of phases permits.
#pragma once

#include "control/phase_table.hpp"
#include "risk/edition.hpp"

namespace lockstep {

// The phase whose orders an instrument takes: in a halt, that in which it will reopen.
inline int entry_phase(const State& s, const Listing& l) {
  const SessionState& session = l.session;
  if (l.phase != Phase::HALTED_ || !has_trading_edition(s, kCollectingEditions)) return l.phase;
  int holds = session.holds | (l.underlying ? l.underlying->session.holds : 0);
  for (const Extra& one : l.extras) holds |= one.share->session.holds;
  if (session.is_barred || holds & HaltScope::EX_DATE_) return l.phase;
  bool is_early = session.halted_from == Phase::PRE_OPEN_ || session.halted_from == Phase::OPENING_AUCTION_;
  return is_early ? Phase::OPENING_AUCTION_ : Phase::VOLATILITY_AUCTION_;
}

// R8.2: why an order with these flags is not taken now, or 0.
[[gnu::noinline]] inline Reason refuse_in_session(State& s, const Listing& l, const NewOrder& o, const OrderTerms& t,
                                                  int flags) {
  int tif = o.time_in_force;
  Reason reason = refuse_new_in(entry_phase(s, l), tif, flags);
  if (reason == R::AUCTION_MISSED_ && l.hours.extended_from) return 0;
  if (reason && l.session.is_barred && s.rules_version >= kRules12)
    s.perpetuals.refusal = "the circuit breaker has ended trading until the next trading day";
  if (reason) return l.phase == Phase::HALTED_ ? R::INSTRUMENT_HALTED_ : reason;
  bool is_immediate = t.cash_qty || tif == TimeInForce::IOC_ || tif == TimeInForce::FOK_;
  if (!is_immediate || !awaits_regular_hours(l, o, t)) return 0;
  s.perpetuals.refusal =
      "an extended session is running: set extended_hours, or send an order with a quantity that can wait for the "
      "regular session";
  return R::TIME_IN_FORCE_NOT_IN_PHASE_;
}

// Whether an order takes part in a call that takes no more cancels or replaces.
[[gnu::always_inline]] inline bool is_firm(const Listing& l, const Order* o) {
  if (!l.hours.current.no_cancels) [[likely]]
    return false;
  bool is_scheduled_call = l.phase == Phase::OPENING_AUCTION_ || l.phase == Phase::CLOSING_AUCTION_;
  if (!is_scheduled_call || !l.session.call_length_ns || l.session.is_extended) return false;
  bool is_exempt = o->flags & (OrderFlag::QUOTE_ | OrderFlag::DARK_BOOK_) || o->is_parked;
  return o->is_resting && o->is_auctioned() && !is_exempt;
}

}  // namespace lockstep
