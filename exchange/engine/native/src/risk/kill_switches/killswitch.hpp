// The admin commands for kill switches (R9.1) and for the operator's mass cancel (R9.2).
#pragma once

#include "control/scope.hpp"
#include "orders/missed_cancels.hpp"
#include "orders/removal.hpp"
#include "risk/kill_switches/runaway_counters.hpp"

namespace lockstep {

template <class Command>
Verdict judge_switch(State& s, const Command& c, bool engaging) {
  if (c.reason.empty()) return refuse(R::REASON_REQUIRED_);
  if (!is_KillScope(c.scope)) return refuse(R::INVALID_FIELD_, "scope");
  bool engaged = s.kill_switches.contains({c.scope, c.target_id});
  bool known = c.scope == KillScope::SESSION_      ? s.sessions.contains(c.target_id)
               : c.scope == KillScope::ACCOUNT_    ? s.account(c.target_id) != nullptr
               : c.scope == KillScope::MEMBER_     ? s.member(c.target_id) != nullptr
               : c.scope == KillScope::INSTRUMENT_ ? s.listing(c.target_id) != nullptr
                                                   : c.target_id == 0;
  if (!engaged && !known) return refuse(R::UNKNOWN_TARGET_);
  if (c.scope == KillScope::INSTRUMENT_ && s.is_moved(c.target_id)) return refuse(R::SYMBOL_MOVED_);
  if (engaged && engaging) return refuse(R::ALREADY_ENGAGED_);
  if (!engaged && !engaging) return refuse(R::NOT_ENGAGED_);
  return permit(c.target_id);
}
inline Verdict judge(State& s, const EngageKillSwitch& c) { return judge_switch(s, c, true); }
inline Verdict judge(State& s, const ReleaseKillSwitch& c) { return judge_switch(s, c, false); }

// The open orders that a kill switch cancels. An account's switch includes the orders of its sub-accounts.
inline std::vector<Order*> ended_by(State& s, const EngageKillSwitch& c) {
  uint32_t id = c.target_id;
  switch (c.scope) {
    case KillScope::SESSION_: return s.of_session(id);
    case KillScope::ACCOUNT_: {
      std::vector<Order*> found;
      for (uint32_t covered : s.covered_by(id)) s.account(covered)->each_open([&](Order* o) { found.push_back(o); });
      return State::by_id(std::move(found));
    }
    case KillScope::MEMBER_: return s.select(id, 0, 0, 0);
    case KillScope::INSTRUMENT_: return s.select(0, 0, id, 0);
  }
  return s.select(0, 0, 0, 0);
}

// How many orders a kill switch would cancel, from counters where there are any.
inline uint64_t ended_count(State& s, const EngageKillSwitch& c) {
  uint32_t id = c.target_id;
  switch (c.scope) {
    case KillScope::SESSION_: return ended_by(s, c).size();
    case KillScope::ACCOUNT_: {
      uint64_t count = 0;
      for (uint32_t covered : s.covered_by(id)) count += s.account(covered)->open_count;
      return count;
    }
    case KillScope::MEMBER_: return s.open_within(id, 0);
    case KillScope::INSTRUMENT_: return s.open_within(0, id);
  }
  return s.open_count;
}
inline void effect(State& s, Emitter& out, const EngageKillSwitch& c) {
  s.kill_switches[{c.scope, c.target_id}] = {std::string(c.operator_), std::string(c.reason), s.now_ns()};
  out.emit(KillSwitchChanged{c.scope, c.target_id, 1, c.operator_, c.reason});
  cancel_all(s, out, ended_by(s, c), CancelReason::KILL_SWITCH_);
}
inline void effect(State& s, Emitter& out, const ReleaseKillSwitch& c) {
  s.kill_switches.erase({c.scope, c.target_id});
  if (c.scope == KillScope::MARKET_) s.is_emergency = 0;
  s.runaway.each_of({c.scope, c.target_id}, [&](RunawayGuard& guard) { start_window(s, guard); });
  out.emit(KillSwitchChanged{c.scope, c.target_id, 0, c.operator_, c.reason});
}
inline Verdict judge(State& s, const OperatorCancel& c) {
  if (c.reason.empty()) return refuse(R::REASON_REQUIRED_);
  if (c.side && !is_Side(c.side)) return refuse(R::INVALID_SIDE_, "side");
  if (c.member_id && !s.member(c.member_id)) return refuse(R::UNKNOWN_TARGET_, "member");
  if (c.account_id && !s.account(c.account_id)) return refuse(R::UNKNOWN_TARGET_, "account");
  if (c.instrument_id && !s.listing(c.instrument_id)) return refuse(R::UNKNOWN_TARGET_, "instrument");
  return s.is_moved(c.instrument_id) ? refuse(R::SYMBOL_MOVED_) : permit();
}
inline std::vector<Order*> ended_by(State& s, const OperatorCancel& c) {
  return s.select(c.member_id, c.account_id, c.instrument_id, c.side);
}
inline uint64_t ended_count(State& s, const OperatorCancel& c) {
  bool is_one = !c.account_id && !c.side && !(c.member_id && c.instrument_id);
  return is_one ? s.open_within(c.member_id, c.instrument_id) : ended_by(s, c).size();
}
inline void effect(State& s, Emitter& out, const OperatorCancel& c) {
  cancel_all(s, out, ended_by(s, c), CancelReason::CANCELED_BY_OPERATOR_);
  note_mass_cancel(s, c, false, CancelReason::CANCELED_BY_OPERATOR_);
}

}  // namespace lockstep
