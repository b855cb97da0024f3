// R9.2: client sessions; the loss of one is an entry in the log.
#pragma once

#include "control/admin.hpp"
#include "auctions/calls.hpp"
#include "orders/removal.hpp"
#include "perpetuals/backstop.hpp"

namespace lockstep {

// Members are back so long after another node took the lead.
inline constexpr uint64_t kReturnNs = 60ull * 1'000'000'000;

inline Verdict judge(State& s, const SessionOpened& c) {
  if (s.member(c.member_id)->row.standing != Standing::ACTIVE_) return refuse(R::MEMBER_DISABLED_);
  if (s.is_emergency) return refuse(R::KILL_SWITCH_ENGAGED_);
  if (static_cast<uint64_t>(s.head.last_session_id) + 1 >= kUnknownId) return refuse(R::LIMIT_REACHED_, "sessions");
  return permit(s.head.last_session_id + 1);
}
inline void effect(State& s, Emitter& out, const SessionOpened& c) {
  uint32_t id = ++s.head.last_session_id;
  uint8_t cancels = c.cancel_on_disconnect != 0;
  s.sessions[id] = {id, c.member_id, cancels, {}};
  out.emit(SessionChanged{id, c.member_id, 1, cancels, ""});
}
inline void close_session(State& s, Emitter& out, uint32_t session_id, std::string_view reason) {
  SessionEntry& e = *s.session(session_id);
  uint32_t member_id = e.member_id;
  uint8_t cancels = e.cancel_on_disconnect;
  std::vector<Order*> orders;
  if (cancels) orders = s.of_session(session_id);
  s.sessions.erase(session_id);
  cancel_all(s, out, orders, CancelReason::CANCEL_ON_DISCONNECT_);
  out.emit(SessionChanged{session_id, member_id, 0, cancels, reason});
}
inline void session_closed(State& s, Emitter& out, const SessionClosed& c, const Origin& origin) {
  if (s.session(c.session_id)) return close_session(s, out, c.session_id, c.reason);
  std::string detail = std::to_string(c.session_id);
  out.emit(AdminRejected{origin.kind, 0, R::UNKNOWN_SESSION_, "", "", detail});
}
inline void epoch_started(State& s, Emitter& out, const EpochStarted& c) {
  s.head.epoch = c.epoch;
  s.node = c.node;
  out.emit(EpochChanged{c.epoch, c.node});
  std::vector<uint32_t> ids;
  for (auto& [id, session] : s.sessions) ids.push_back(id);
  std::string reason = "epoch " + std::to_string(c.epoch) + " started";
  for (uint32_t id : ids) close_session(s, out, id, reason);
  uint64_t back_ns = later(s.now_ns(), kReturnNs);
  prolong_calls(s, out, back_ns);
  postpone_liquidations(s, back_ns);
  perp::await_members(s, back_ns);
}

}  // namespace lockstep
