// R9.3: emergency market close.
#pragma once

#include "control/phase_change.hpp"
#include "control/scope.hpp"

namespace lockstep {

inline Verdict judge(State& s, const EmergencyClose& c) {
  if (c.reason.empty()) return refuse(R::REASON_REQUIRED_);
  return s.is_emergency ? refuse(R::ALREADY_ENGAGED_) : permit();
}
inline std::vector<Order*> ended_by(State& s, const EmergencyClose&) { return s.select(0, 0, 0, 0); }
inline void effect(State& s, Emitter& out, const EmergencyClose& c) {
  s.is_emergency = 1;
  std::pair<uint8_t, uint32_t> market{KillScope::MARKET_, 0};
  if (!s.kill_switches.contains(market)) {
    s.kill_switches[market] = {std::string(c.operator_), std::string(c.reason), s.now_ns()};
    out.emit(KillSwitchChanged{KillScope::MARKET_, 0, 1, c.operator_, c.reason});
  }
  auto orders = ended_by(s, c);
  cancel_all(s, out, orders, CancelReason::EMERGENCY_CLOSE_);
  std::vector<SessionRow> sessions;
  for (auto& [id, session] : s.sessions) sessions.push_back({id, session.member_id, session.cancel_on_disconnect});
  for (auto& row : sessions) {
    s.sessions.erase(row.session_id);
    out.emit(SessionChanged{row.session_id, row.member_id, 0, row.cancel_on_disconnect, c.reason});
  }
  for (Listing* l : s.all_listings()) {
    if (!l->session.schedule.empty()) {
      drop_schedule(s, *l);
      out.emit(ScheduleChanged{l->id(), 0, 0, 0});
    }
    if (l->phase != Phase::CLOSED_ && !l->is_retired()) move(s, out, *l, Phase::CLOSED_, {c.operator_, c.reason});
  }
  out.emit_last(EmergencyClosed{s.head.applied_index + 1, orders.size(), sessions.size(), c.operator_, c.reason});
}

}  // namespace lockstep
