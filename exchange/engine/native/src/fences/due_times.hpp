// R20: when an event of clearing is due, as its records state it.
#pragma once

#include "state.hpp"

namespace lockstep {

inline bool has_come(uint64_t due_ns, uint64_t now_ns) { return due_ns && due_ns <= now_ns; }

// When an instrument's next coupon or final settlement is due; 0 = none is scheduled.
[[gnu::cold]] inline uint64_t payment_due(const State& s, const Listing& l) {
  if (l.is_retired()) return 0;
  if (auto stated = s.records.find(kClearingDue, std::to_string(l.id()))) return number_in(stated->value);
  auto delay = s.records.find(kClearingDue, kExpiryDelay);
  return delay && l.is_expired(s.now_ns()) ? later(l.instrument.expiry_ts_ns, number_in(delay->value)) : 0;
}

// The name of the event that is due on an instrument; "" if none is.
[[gnu::cold]] inline std::string due_event(const State& s, const Listing& l) {
  auto action = s.records.find(kExDates, std::to_string(l.id()));
  if (action && has_come(number_in(action->value), s.now_ns())) return "the corporate action on " + l.symbol;
  if (!has_come(payment_due(s, l), s.now_ns())) return "";
  return (l.is_expired(s.now_ns()) ? "the expiry of " : "the coupon of ") + l.symbol;
}

// The same for interest on loans.
inline std::string due_interest(const State& s) {
  auto record = s.records.find(kClearingDue, kInterestDue);
  return record && has_come(number_in(record->value), s.now_ns()) ? "the daily interest on loans" : "";
}

}  // namespace lockstep
